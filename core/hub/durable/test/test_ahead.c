/* Planned moves of an awake child with many records: what its callers wait for, and what is sent.
 */
#include "hub/durable/paxos/feed.h"
#include "hub/reports/copies.h"
#include "scenario.h"

enum {
  RECORDS = 2000,
  VALUE = 100,
  COPY_BYTES = RECORDS * VALUE,
  PIECE_BYTES = 512, /* so a copy takes 60 writes to the disk */
  DISK_MS = 10,
  CHANGES_PER_CALL = 4,
  CALLS = 100 /* last longer than two copies */
};

static int count;
static struct { int deltas, reuses, failed_feeds; } seen;

static void on_note(void *, hs_node *, const char *what, const char *, size_t) {
  seen.deltas += strcmp(what, "a delta changes cached records") == 0;
  seen.reuses += strcmp(what, "cached records become a copy") == 0;
  seen.failed_feeds += strcmp(what, "a feed is given up") == 0;
}

static void put_record(const hs_kid *k, uint64_t i, uint64_t content) {
  uint8_t key[] = {0xc4, 3, 'w', (uint8_t)(i >> 8), (uint8_t)i};
  uint8_t value[2 + VALUE] = {0xc4, VALUE};
  memcpy(value + 2, &content, sizeof content);
  assert_int_equal(ph_hub_record(k->proc, (ph_key){key, sizeof key}, (ph_key){value, sizeof value}),
                   0);
}

static unsigned records; /* that the child has */

/* The first increment writes all records, and each later one changes a few. */
static void on_message(void *, hs_kid *k, ph_msg *m) {
  if (m->cls != PH_C_CALL) return;
  if (hs_number_of(m) == SC_INCREMENT) {
    unsigned changes = k->heard++ ? CHANGES_PER_CALL : records;
    for (unsigned i = 0; i < changes; i++)
      put_record(k, (k->heard * CHANGES_PER_CALL + i) % records, k->heard);
  }
  ph_hub_reply(k->proc, m->ref, hs_number_msg(k->proc->sys, PH_C_REPLY, k->heard));
}

/* Returns the longest wait, in simulated ms. */
static uint64_t call(sc *s, int node, int calls) {
  const ph_env *env = &s->w->n[node].env;
  uint64_t longest = 0;
  for (; calls > 0; calls--) {
    uint64_t began = ph_now(env);
    assert_int_equal(sc_call(s, node, SC_INCREMENT, SC_PATIENCE_MS), ++count);
    if (ph_now(env) - began > longest) longest = ph_now(env) - began;
  }
  return longest / PH_MS(1);
}

static sc *begin(int nodes, unsigned size) {
  sc *s = sc_new(nodes, nodes == 3 ? SC_TWO_OF_THREE : SC_THREE_OF_FIVE, SC_ALWAYS);
  hs_ms(s->w, SC_SILENCE_MS);
  sc_found(s);
  sc_start(s, 0);
  s->w->hooks.message = on_message;
  s->w->hooks.note = on_note;
  s->w->piece_bytes = PIECE_BYTES;
  count = 0;
  records = size;
  call(s, 0, 1);
  for (int i = 0; i < nodes; i++) {
    s->w->n[i].node.piece_bytes = PIECE_BYTES;
    s->w->n[i].disk.least_ms = DISK_MS;
  }
  memset(&seen, 0, sizeof seen);
  return s;
}

static const ph_copy *copy_on(sc *s, int node) {
  return hs_row(s->w, node, s->id)->reg->copies;
}

static void assert_equal_copies(sc *s, int one, int other) {
  const ph_copy *a = copy_on(s, one), *b = copy_on(s, other);
  assert_true(a && b);
  assert_int_equal(ph__keyed_count(&a->records), records);
  assert_int_equal(ph__keyed_count(&b->records), records);
  ph_index_iter it = {0};
  for (const ph_keyed_record *x; (x = ph__keyed_next(&a->records, &it));) {
    const ph_keyed_record *y = ph__keyed_get(&b->records, (ph_key){x->key, x->key_len});
    assert_memory_equal(ph__record_value(x).p, ph__record_value(y).p, ph__record_value(x).n);
  }
}

/* Also on their disks. */
static void end_with_pair(sc *s, int owner, int second) {
  assert_int_equal(s->w->live[owner][s->id], 1);
  assert_equal_copies(s, owner, second);
  const char pair[] = {(char)('0' + owner), (char)('0' + second), 0};
  sc_crash(s, pair);
  sc_restart(s, pair);
  assert_equal_copies(s, owner, second);
  assert_int_equal(s->errors, 0);
  sc_free(s);
}

static void depart(sc *s, int node) {
  assert_true(s->w->n[node].stopped);
  while (!hs_depart(s->w, node)) hs_ms(s->w, 10);
}

/* ---- Waits. Each scenario returns the longest one. */

static uint64_t owner_leaves(unsigned size) {
  sc *s = begin(3, size);
  hs_leave(s->w, 0);
  uint64_t wait = call(s, 2, CALLS);
  depart(s, 0);
  end_with_pair(s, 1, 2);
  return wait;
}

static uint64_t second_leaves(unsigned size) {
  sc *s = begin(3, size);
  hs_leave(s->w, 1);
  uint64_t wait = call(s, 2, CALLS);
  depart(s, 1);
  end_with_pair(s, 0, 2);
  return wait;
}

static uint64_t owner_returns(unsigned size) {
  sc *s = begin(3, size);
  hs_leave(s->w, 0);
  call(s, 2, CALLS);
  depart(s, 0);
  hs_ms(s->w, SC_SILENCE_MS);
  sc_restart(s, "0");
  uint64_t wait = call(s, 2, 3 * CALLS);
  end_with_pair(s, 0, 1);
  return wait;
}

static void drained(ph_drain *d) {
  assert_int_equal(d->err, 0);
}

static uint64_t pair_is_drained(unsigned size) {
  sc *s = begin(5, size);
  ph_drain drains[] = {{.done = drained}, {.done = drained}};
  for (int i = 0; i < 2; i++)
    assert_int_equal(ph_hub_drain(s->w->n[i].hub, PH_NEVER, &drains[i]), 0);
  uint64_t wait = call(s, 4, 2 * CALLS);
  assert_true(drains[0].over && drains[1].over);
  end_with_pair(s, 2, 3);
  return wait;
}

static void assert_same_wait(uint64_t (*scenario)(unsigned size)) {
  uint64_t small = scenario(1);
  assert_in_range(scenario(RECORDS), 0, 2 * small);
}

static void callers_do_not_wait_for_records_when_the_owner_leaves(void **) {
  assert_same_wait(owner_leaves);
}

static void callers_do_not_wait_for_records_when_the_second_leaves(void **) {
  assert_same_wait(second_leaves);
}

static void callers_do_not_wait_for_records_when_the_owner_returns(void **) {
  assert_same_wait(owner_returns);
}

static void callers_do_not_wait_for_records_when_both_nodes_are_drained(void **) {
  assert_same_wait(pair_is_drained);
}

/* ---- During a feed */

static sc *begin_feed(int nodes) {
  sc *s = begin(nodes, RECORDS);
  hs_leave(s->w, 0);
  call(s, 1, 10);
  assert_int_equal(s->w->n[0].hub->durable.feeds.under_way, 1);
  assert_equal_copies(s, 0, 1);
  assert_null(copy_on(s, 2));
  return s;
}

static void changes_follow_the_records_that_were_copied_ahead(void **) {
  sc *s = begin_feed(3);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(seen.reuses, 1);
  assert_int_equal(seen.deltas, 0);
  end_with_pair(s, 1, 2);
}

static void an_erasure_ends_a_feed_on_both_nodes(void **) {
  sc *s = begin(3, RECORDS);
  ph_hub *owner = s->w->n[0].hub, *receiver = s->w->n[2].hub;
  ph_row *row = hs_row(s->w, 0, s->id);
  ph_writer *w = row->reg->writer;
  /* No claim follows this feed, as when its move is called off. */
  const ph_peer *to = ph__peer(owner, receiver->durable.peers.self->status.id);
  ph_feed *f = ph__feed_new(owner, w, to, PH_PART_OFFER);
  ph_list_init(&f->list);
  ph__feed_begin(owner, f);
  hs_ms(s->w, 10 * DISK_MS);
  assert_false(ph_list_empty(&owner->durable.pieces.shipments));
  assert_false(ph_list_empty(&receiver->durable.pieces.deliveries));
  ph_key ended = {"\xc4\001E", 3}, erasure = {"\x81\247erasure\x80", 10};
  assert_int_equal(ph_hub_record(row->child->proc, ended, erasure), 0);
  call(s, 0, 1);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(ph_hub_cache_stats(receiver).bytes, 0);
  assert_true(ph_list_empty(&receiver->durable.pieces.deliveries));
  assert_int_equal(hs_disk_count(&s->w->n[2].disk, PH_RECORD_KEYED), 0);
  sc_free(s);
}

static void the_owner_crashes_during_a_feed(void **) {
  sc *s = begin_feed(3);
  sc_crash(s, "0");
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), count);
  end_with_pair(s, 1, 2);
}

static void the_receiver_crashes_during_a_feed(void **) {
  sc *s = begin_feed(5);
  sc_crash(s, "2");
  hs_ms(s->w, SC_PATIENCE_MS);
  depart(s, 0);
  call(s, 1, 1);
  end_with_pair(s, 1, 3);
}

static void a_move_stops_waiting_for_a_feed_that_takes_too_long(void **) {
  sc *s = begin_feed(3);
  s->w->n[2].disk.least_ms = 400;
  hs_ms(s->w, SC_SILENCE_MS / 2);
  assert_int_equal(seen.failed_feeds, 1);
  assert_int_equal(s->w->live[0][s->id], 0);
  s->w->n[2].disk.least_ms = DISK_MS;
  call(s, 1, 1);
  end_with_pair(s, 1, 2);
}

static bool has_stopped(hs *w, void *node) {
  return w->n[*(int *)node].stopped;
}

static void a_leaving_second_outlasts_a_feed_that_hangs(void **) {
  sc *s = begin(5, RECORDS);
  s->w->n[2].disk.least_ms = SC_PATIENCE_MS;
  hs_leave(s->w, 1);
  assert_true(hs_until(s->w, has_stopped, &(int){1}, SC_PATIENCE_MS));
  assert_equal_copies(s, 0, 3);
  sc_free(s);
}

static void a_drain_that_times_out_waits_for_no_feed(void **) {
  enum { TIMEOUT_MS = 100 };
  sc *s = begin(3, RECORDS);
  ph_hub *h = s->w->n[0].hub;
  ph_drain drain = {.done = drained};
  assert_int_equal(ph_hub_drain(h, ph_due(h->env, TIMEOUT_MS), &drain), 0);
  hs_ms(s->w, 3 * TIMEOUT_MS);
  assert_int_equal(s->w->live[0][s->id], 0);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_true(drain.over);
  end_with_pair(s, 1, 2);
}

static void feeds_to_a_late_peer_are_given_up_together(void **) {
  enum { CHILDREN = 100, MORE_THAN_THE_BUDGET = 100 };
  sc *s = begin(3, MORE_THAN_THE_BUDGET);
  for (int i = 0; i < CHILDREN; i++) {
    s->id++;
    sc_start(s, 0);
    sc_count_to(s, 0, 0, 1);
  }
  s->w->n[2].disk.least_ms = SC_PATIENCE_MS;
  ph_hub *h = s->w->n[0].hub;
  ph_drain drain = {.done = drained};
  assert_int_equal(ph_hub_drain(h, PH_NEVER, &drain), 0);
  hs_ms(s->w, SC_SILENCE_MS / 2);
  assert_true(seen.failed_feeds > 1);
  assert_int_equal(h->durable.feeds.under_way, 0);
  s->w->n[2].disk.least_ms = DISK_MS;
  hs_ms(s->w, 2 * SC_PATIENCE_MS);
  assert_true(drain.over);
  sc_free(s);
}

static void pinned(ph_pin *p) {
  assert_int_equal(p->err, 0);
}

static void a_requested_move_does_not_wait_for_background_copies(void **) {
  enum { LESS_THAN_A_STALL_MS = 5000 };
  sc *s = begin(3, RECORDS);
  ph_hub *h = s->w->n[0].hub;
  ph_job copy = {0};
  ph__job_hold(h, &copy, ph__budget_bytes(h));
  const ph_row *r = hs_row(s->w, 0, s->id);
  const ph_nodeent *to = s->w->n[2].hub->self.node;
  ph_pin pin = {.done = pinned};
  uint64_t due = ph_due(h->env, SC_PATIENCE_MS);
  assert_int_equal(ph_hub_pin(h, r->id, r->id_len, to->name, to->name_len, due, &pin), 0);
  hs_ms(s->w, LESS_THAN_A_STALL_MS);
  assert_int_equal(s->w->live[2][s->id], 1);
  assert_int_equal(seen.failed_feeds, 0);
  ph__job_release(h, &copy);
  sc_free(s);
}

/* ---- A returning node */

static bool runs_on_first_node(hs *w, void *s) {
  return w->live[0][((sc *)s)->id];
}

static void a_returning_node_gets_an_awake_child_once_it_has_caught_up(void **) {
  sc *s = begin(3, 1);
  sc_crash(s, "0");
  hs_ms(s->w, SC_PATIENCE_MS);
  sc_restart(s, "0");
  ph_hub *h = s->w->n[0].hub;
  h->durable.repair.check_at = ph_due(h->env, SC_SILENCE_MS); /* as if repairs took so long */
  assert_true(hs_until(s->w, runs_on_first_node, s, SC_PATIENCE_MS));
  assert_int_equal(ph_hub_readiness(h), PH_READY);
  sc_free(s);
}

/* Node 1 runs the child, and its home catches up for a long time. */
static sc *begin_catch_up(void) {
  sc *s = begin(3, RECORDS);
  sc_crash(s, "0");
  hs_ms(s->w, SC_PATIENCE_MS);
  sc_restart(s, "0");
  ph_hub *h = s->w->n[0].hub;
  h->durable.repair.check_at = ph_due(h->env, 2 * SC_PATIENCE_MS);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(s->w->live[1][s->id], 1);
  return s;
}

static void another_node_stands_in_for_a_home_that_catches_up(void **) {
  enum { LEAVES, IS_DRAINED, CRASHES };
  for (int holder = LEAVES; holder <= CRASHES; holder++) {
    sc *s = begin_catch_up();
    ph_drain drain = {.done = drained};
    if (holder == LEAVES) hs_leave(s->w, 1);
    if (holder == IS_DRAINED) assert_int_equal(ph_hub_drain(s->w->n[1].hub, PH_NEVER, &drain), 0);
    if (holder == CRASHES) sc_crash(s, "1");
    assert_false(hs_until(s->w, runs_on_first_node, s, SC_PATIENCE_MS));
    assert_int_equal(drain.over, holder == IS_DRAINED);
    if (holder == LEAVES) depart(s, 1);
    call(s, 0, 1);
    assert_int_equal(s->w->live[2][s->id], 1);
    assert_true(hs_until(s->w, runs_on_first_node, s, SC_PATIENCE_MS));
    call(s, 0, 1);
    end_with_pair(s, 0, 2);
  }
}

static void a_child_goes_home_if_its_stand_in_gives_it_back(void **) {
  sc *s = begin_catch_up();
  sc_crash(s, "1");
  hs_row(s->w, 2, s->id)->live->awake = false; /* as if it had missed the news */
  assert_true(hs_until(s->w, runs_on_first_node, s, SC_PATIENCE_MS));
  call(s, 0, 1);
  end_with_pair(s, 0, 2);
}

static void a_home_that_catches_up_gets_a_child_that_no_other_node_can_take(void **) {
  sc *s = begin_catch_up();
  ph_drain drains[] = {{.done = drained}, {.done = drained}};
  for (int i = 0; i < 2; i++)
    assert_int_equal(ph_hub_drain(s->w->n[1 + i].hub, PH_NEVER, &drains[i]), 0);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_true(runs_on_first_node(s->w, s));
  call(s, 0, 1);
  sc_free(s);
}

typedef int each_record(void *ctx, ph_key value);

static const uint8_t DELETED_KEY[] = {0xc4, 3, 'w', 1, 0};
static struct {
  ph_store real;
  each_record *each;
  int slices, whole_reads;
  bool misses;
} spy;

static int pass_record(void *ctx, ph_key value) {
  bool is_missed = spy.misses && memmem(value.p, value.n, DELETED_KEY, sizeof DELETED_KEY);
  return is_missed ? 0 : spy.each(ctx, value);
}

static int get_slice(ph_store *store, uint64_t seed, ph_key id, uint64_t *cursor, size_t bytes,
                     each_record *each, void *ctx) {
  spy.slices++;
  spy.each = each;
  return spy.real.get_keyed_slice(store, seed, id, cursor, bytes, pass_record, ctx);
}

static int get_all(ph_store *store, uint64_t seed, ph_key id, each_record *each, void *ctx) {
  spy.whole_reads++;
  return spy.real.get_keyed(store, seed, id, each, ctx);
}

/* Returns how often the returning node has read all of its cache at once. */
static int return_after_deletion(bool misses) {
  sc *s = begin_feed(3);
  hs_ms(s->w, SC_SILENCE_MS);
  depart(s, 0);
  ph_key key = {DELETED_KEY, sizeof DELETED_KEY};
  PH_EACH(const hs_kid, k, &s->w->n[1].kids, list)
    if (k->id == s->id) assert_int_equal(ph_hub_record(k->proc, key, (ph_key){"\xc0", 1}), 0);
  call(s, 1, 1);
  records--;
  sc_restart(s, "0");
  ph_store *store = &s->w->n[0].disk.store;
  spy.real = *store;
  spy.slices = spy.whole_reads = 0;
  spy.misses = misses;
  store->get_keyed_slice = get_slice;
  store->get_keyed = get_all;
  assert_true(hs_until(s->w, runs_on_first_node, s, SC_PATIENCE_MS));
  assert_true(spy.slices > 1);
  assert_int_equal(seen.reuses, 2);
  int whole_reads = spy.whole_reads;
  call(s, 1, 1);
  end_with_pair(s, 0, 1);
  return whole_reads;
}

static void a_returning_node_reads_its_cache_in_slices(void **) {
  assert_int_equal(return_after_deletion(false), 0);
}

static void a_deleted_record_that_the_slices_miss_stays_deleted(void **) {
  return_after_deletion(true);
}

/* ---- A claim without a feed */

static sc *begin_closed_register(void) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  sc_handle *x = sc_put(s, 0, 1, 1, SC_PATIENCE_MS);
  for (unsigned i = 0; i < RECORDS; i++) {
    uint8_t change[5 + VALUE] = {0xcd, (uint8_t)(i >> 8), (uint8_t)i, 0xc4, VALUE};
    ph_write write = {.state = {"\1", 1}, .changes = {change, sizeof change}};
    assert_int_equal(x->handle.backend->write(&x->handle, &write), 0);
  }
  assert_true(sc_commits(s, x, SC_PATIENCE_MS));
  sc_close(x);
  return s;
}

static bool has_copy_of_last_claim(hs *, void *s) {
  const ph_copy *c = copy_on(s, 1);
  return ph__epoch_compare(c->epoch, c->reg->claims->epoch) == 0;
}

static void the_owner_of_an_uncommitted_claim_gets_a_copy_only_if_it_lacks_it(void **) {
  for (uint64_t lacks = 0; lacks < 2; lacks++) {
    sc *s = begin_closed_register();
    s->w->n[0].disk.least_ms = 10 * DISK_MS;
    sc_handle *x = sc_open(s, 0, 1);
    assert_true(sc_opens(s, x, SC_PATIENCE_MS));
    assert_true(sc_until(s, has_copy_of_last_claim, s, SC_PATIENCE_MS));
    sc_close(x);
    ph_reg *old = copy_on(s, 0)->reg;
    uint64_t before = s->w->sent;
    x = sc_open(s, 1, 0);
    assert_true(sc_opens(s, x, SC_PATIENCE_MS));
    assert_false(old->claims->next->flags & PH_CLAIM_COMMITTED);
    if (lacks) { /* the refusal fences a handle without a process */
      ph__copy_drop(s->w->n[0].hub, old->copies);
      assert_false(sc_commits(s, x, SC_PATIENCE_MS));
      sc_close(x);
      x = sc_open(s, 1, 0);
      assert_true(sc_opens(s, x, SC_PATIENCE_MS));
    }
    assert_true(sc_commits(s, x, SC_PATIENCE_MS));
    assert_in_range(s->w->sent - before, lacks * COPY_BYTES, lacks * COPY_BYTES + COPY_BYTES / 2);
    records = RECORDS;
    assert_equal_copies(s, 1, 0);
    sc_free(s);
  }
}

static void a_new_owner_gets_one_copy_and_sends_none_back(void **) {
  sc *s = begin_closed_register();
  uint64_t before = s->w->sent;
  assert_non_null(sc_put(s, 2, 1, 2, SC_PATIENCE_MS));
  assert_in_range(s->w->sent - before, COPY_BYTES, COPY_BYTES * 3 / 2);
  records = RECORDS;
  assert_equal_copies(s, 2, 1);
  sc_free(s);
}

static bool is_fetching(hs *w, void *) {
  return !ph_list_empty(&w->n[0].hub->durable.pieces.deliveries);
}

static void the_other_node_sends_the_copy_if_the_source_breaks_off(void **) {
  sc *s = begin(3, RECORDS);
  hs_stop_all(s->w, 0, s->id, 1);
  s->w->sleep_after = 1000;
  sc_crash(s, "0");
  hs_ms(s->w, SC_PATIENCE_MS);
  sc_start(s, 1);
  sc_count_to(s, 1, 0, 1);
  hs_ms(s->w, SC_SILENCE_MS);
  sc_restart(s, "0");
  assert_true(hs_until(s->w, is_fetching, NULL, SC_PATIENCE_MS));
  s->w->n[1].disk.unreadable = true;
  hs_ms(s->w, SC_SILENCE_MS);
  assert_non_null(copy_on(s, 0));
  sc_count_to(s, 0, 1, 2);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(callers_do_not_wait_for_records_when_the_owner_leaves),
      cmocka_unit_test(callers_do_not_wait_for_records_when_the_second_leaves),
      cmocka_unit_test(callers_do_not_wait_for_records_when_the_owner_returns),
      cmocka_unit_test(callers_do_not_wait_for_records_when_both_nodes_are_drained),
      cmocka_unit_test(changes_follow_the_records_that_were_copied_ahead),
      cmocka_unit_test(an_erasure_ends_a_feed_on_both_nodes),
      cmocka_unit_test(the_owner_crashes_during_a_feed),
      cmocka_unit_test(the_receiver_crashes_during_a_feed),
      cmocka_unit_test(a_move_stops_waiting_for_a_feed_that_takes_too_long),
      cmocka_unit_test(a_returning_node_gets_an_awake_child_once_it_has_caught_up),
      cmocka_unit_test(a_returning_node_reads_its_cache_in_slices),
      cmocka_unit_test(a_deleted_record_that_the_slices_miss_stays_deleted),
      cmocka_unit_test(the_owner_of_an_uncommitted_claim_gets_a_copy_only_if_it_lacks_it),
      cmocka_unit_test(a_new_owner_gets_one_copy_and_sends_none_back),
      cmocka_unit_test(another_node_stands_in_for_a_home_that_catches_up),
      cmocka_unit_test(a_child_goes_home_if_its_stand_in_gives_it_back),
      cmocka_unit_test(a_leaving_second_outlasts_a_feed_that_hangs),
      cmocka_unit_test(a_drain_that_times_out_waits_for_no_feed),
      cmocka_unit_test(feeds_to_a_late_peer_are_given_up_together),
      cmocka_unit_test(a_requested_move_does_not_wait_for_background_copies),
      cmocka_unit_test(the_other_node_sends_the_copy_if_the_source_breaks_off),
      cmocka_unit_test(a_home_that_catches_up_gets_a_child_that_no_other_node_can_take),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
