/* Segments in the register: see hub/host/segment.h and store/segments.h. */
#include "hub/host/backup.h"
#include "hub/host/once.h"
#include "hub/host/verify.h"
#include "hub/reports/copies.h"
#include "scenario.h"

enum {
  SLEEP_AFTER_MS = 1000,
  SETTLE_MS = 10000,
  SEGMENTS = 400,
  BODY = 10000,
  MOST = 2 * SEGMENTS
};
enum { FIRST = 1, LAST = SEGMENTS };

static bool exists[MOST + 1]; /* by number */
static size_t received[SC_NODES], most_in_memory[SC_NODES];
static int count; /* of the counter */

static ph_hub *hub(const sc *s, int node) {
  return s->w->n[node].hub;
}

static ph_copy *copy_at(const sc *s, int node) {
  const ph_reg *reg = ph__register_find(hub(s, node), (ph_key){s->name, strlen(s->name)});
  return reg ? reg->copies : NULL;
}

static bool watch_frame(void *, hs_node *n, uint64_t, const uint8_t *, size_t len) {
  size_t node = (size_t)(n - n->s->n), bytes = n->keys.bytes;
  received[node] += len;
  if (bytes > most_in_memory[node]) most_in_memory[node] = bytes;
  return false;
}

static ph_key body_of(int number) {
  static uint8_t bytes[BODY] = {0xc5, (BODY - 3) >> 8, (BODY - 3) & 255};
  memcpy(bytes + 3, &number, sizeof number);
  return (ph_key){bytes, sizeof bytes};
}

static ph_key key_of(int number) {
  static uint8_t bytes[PH_SEGMENT_KEY];
  return ph_segment_key(ph_segment_name_for((uint64_t)number, body_of(number)), bytes);
}

static void increment(sc *s, int node) {
  sc_count_to(s, node, count, count + 1);
  count++;
}

/* Adds or removes these segments through the child, which runs on that node. */
static void change(sc *s, int node, int first, int last, bool adds) {
  increment(s, node); /* which wakes it */
  ph_proc *proc = hs_row(s->w, node, s->id)->child->proc;
  for (int i = first; i <= last; i++) {
    assert_int_equal(ph_hub_record(proc, key_of(i), adds ? body_of(i) : (ph_key){0}), 0);
    exists[i] = adds;
  }
  increment(s, node);
}

static void settle(sc *s) {
  memset(received, 0, sizeof received);
  memset(most_in_memory, 0, sizeof most_in_memory);
  hs_ms(s->w, SETTLE_MS);
}

static sc *begin(int nodes, const char *strategy, bool sleeps) {
  sc *s = sc_new(nodes, strategy, SC_ALWAYS);
  memset(exists, 0, sizeof exists);
  count = 0;
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  s->w->sleep_after = sleeps ? SLEEP_AFTER_MS : 0;
  s->w->hooks.frame = watch_frame;
  sc_start(s, 0);
  change(s, 0, FIRST, LAST, true);
  settle(s);
  return s;
}

static size_t on_disk(const sc *s, int node) {
  return hs_disk_count(&s->w->n[node].disk, PH_RECORD_SEGMENT);
}

/* Exactly the expected bodies are on the node's disk, and none is in its memory. */
static void check_copy_but(sc *s, int node, int lost) {
  ph_copy *c = copy_at(s, node);
  size_t expected = 0;
  assert_non_null(c);
  assert_null(c->next);
  assert_false(ph__has_bodies(&c->records));
  assert_int_equal(ph__copy_load(hub(s, node), c), 0);
  for (int i = FIRST; i <= MOST; i++) {
    ph_bytes *body = NULL;
    assert_int_equal(ph__segment_read(hub(s, node), c, key_of(i), &body),
                     exists[i] ? 0 : PH_ENOTFOUND);
    ph_key wanted = i == lost ? PH_LOST_SEGMENT : body_of(i);
    assert_true(!body || ph_key_is(&wanted, body->data, body->len));
    ph_bytes_unref(hub(s, node)->env, body);
    expected += exists[i];
  }
  assert_int_equal(on_disk(s, node), expected);
}

static void check_copy(sc *s, int node) {
  check_copy_but(s, node, 0);
}

static bool has_stopped(hs *w, void *node) {
  return w->n[*(int *)node].stopped;
}

static void leave(sc *s, int node) {
  hs_leave(s->w, node);
  assert_true(hs_until(s->w, has_stopped, &node, SC_PATIENCE_MS));
  hs_crash(s->w, node);
  settle(s);
}

static void verify(sc *s, int node) {
  ph_hub_verify(hub(s, node));
  settle(s);
  assert_false(ph_hub_verify_status(hub(s, node)).is_running);
}

/* ---- Storing */

static void bodies_leave_memory_on_both_nodes_and_survive_a_crash_of_all(void **) {
  for (int sleeps = 0; sleeps < 2; sleeps++) {
    sc *s = begin(3, SC_TWO_OF_THREE, sleeps);
    change(s, 0, FIRST, 10, false);
    settle(s);
    for (int node = 0; node < 2; node++) check_copy(s, node);
    sc_crash(s, "012");
    sc_restart(s, "012");
    settle(s);
    increment(s, 0);
    for (int node = 0; node < 2; node++) check_copy(s, node);
    assert_int_equal(s->errors, 0);
    sc_free(s);
  }
}

static void the_storage_of_every_node_takes_segments(void **) {
  sc *s = begin(3, SC_TWO_OF_THREE, false);
  for (int node = 0; node < 3; node++) {
    assert_int_equal(s->w->n[node].disk.store.format, PH_SEGMENTS_FORMAT);
  }
  sc_free(s);
}

static void bodies_stay_in_memory_while_the_disk_fails(void **) {
  sc *s = begin(3, SC_TWO_OF_THREE, false);
  s->w->n[0].disk.fails = PH_EDISKFULL;
  change(s, 0, LAST + 1, LAST + 3, true);
  settle(s);
  assert_true(ph__has_bodies(&copy_at(s, 0)->records));
  s->w->n[0].disk.fails = 0;
  settle(s);
  check_copy(s, 0);
  sc_free(s);
}

static void a_rewrite_keeps_the_segments_and_drops_removed_ones(void **) {
  for (int sleeps = 0; sleeps < 2; sleeps++) {
    sc *s = begin(3, SC_TWO_OF_THREE, sleeps);
    ph__unstored_all(hub(s, 1));
    settle(s);
    check_copy(s, 1);
    s->w->n[0].disk.fails = PH_ESTORAGE;
    change(s, 0, FIRST, 3, false);
    change(s, 0, LAST + 1, LAST + 3, true);
    ph__unstored_all(hub(s, 0));
    s->w->n[0].disk.fails = 0;
    settle(s);
    check_copy(s, 0);
    sc_free(s);
  }
}

static void a_stop_deletes_the_segments(void **) {
  for (int sleeps = 0; sleeps < 2; sleeps++) {
    sc *s = begin(3, SC_TWO_OF_THREE, sleeps);
    hs_stop_all(s->w, 0, s->id, 1);
    settle(s);
    for (int node = 0; node < 3; node++) assert_int_equal(on_disk(s, node), 0);
    sc_free(s);
  }
}

/* ---- Copying */

static void a_new_replica_gets_the_segments_without_holding_them_all(void **) {
  for (int i = 0; i < 4; i++) {
    sc *s = begin(3, SC_TWO_OF_THREE, i & 1);
    int survivor = i & 2 ? 0 : 1;
    change(s, 0, LAST + 1, MOST, true);
    settle(s);
    sc_crash(s, survivor ? "0" : "1");
    settle(s);
    check_copy(s, survivor);
    check_copy(s, 2);
    for (int node = 0; node < 3; node++) assert_in_range(most_in_memory[node], 0, MOST * BODY / 2);
    increment(s, 2);
    sc_free(s);
  }
}

static bool has_some_on_disk(hs *, void *s) {
  return on_disk(s, 2) > 0;
}

static void an_interrupted_copy_leaves_no_segment_behind(void **) {
  for (int i = 0; i < 2; i++) {
    sc *s = begin(3, SC_TWO_OF_THREE, false);
    sc_crash(s, "1");
    assert_true(hs_until(s->w, has_some_on_disk, s, SC_PATIENCE_MS));
    assert_in_range(on_disk(s, 2), 1, SEGMENTS - 1);
    sc_crash(s, i ? "0" : "2");
    sc_restart(s, i ? "0" : "2");
    settle(s);
    check_copy(s, 2);
    sc_free(s);
  }
}

static void a_move_goes_on_when_segments_expire_during_its_feed(void **) {
  sc *s = begin(3, SC_TWO_OF_THREE, false);
  hs_leave(s->w, 0);
  assert_true(hs_until(s->w, has_some_on_disk, s, SC_PATIENCE_MS));
  assert_in_range(on_disk(s, 2), 1, SEGMENTS - 1);
  change(s, 0, FIRST, 100, false);
  assert_true(hs_until(s->w, has_stopped, &(int){0}, 4000)); /* before the feed would be given up */
  hs_crash(s->w, 0);
  settle(s);
  check_copy(s, 2);
  sc_free(s);
}

static void a_returning_node_is_sent_only_the_segments_that_it_lacks(void **) {
  for (int sleeps = 0; sleeps < 2; sleeps++) {
    sc *s = begin(3, SC_TWO_OF_THREE, sleeps);
    leave(s, 0);
    change(s, 1, FIRST, 20, false);
    change(s, 1, LAST + 1, LAST + 20, true);
    settle(s);
    sc_restart(s, "0");
    settle(s);
    check_copy(s, 0);
    assert_in_range(received[0], 20 * BODY, 60 * BODY);
    sc_free(s);
  }
}

static void a_delta_with_the_stub_of_an_unknown_segment_is_refused(void **) {
  sc *s = begin(3, SC_TWO_OF_THREE, false);
  change(s, 0, FIRST, FIRST, false);
  leave(s, 0);
  change(s, 1, FIRST, FIRST, true); /* with a lower number than the cache has */
  sc_restart(s, "0");
  settle(s);
  settle(s);
  check_copy(s, 0);
  sc_free(s);
}

/* ---- Damage */

static void verification_replaces_a_copy_that_lacks_a_segment(void **) {
  for (int i = 0; i < 8; i++) {
    sc *s = begin(3, i & 4 ? SC_DEFAULT : SC_TWO_OF_THREE, i & 1);
    int node = i >> 1 & 1;
    hs_disk_lose_segment(&s->w->n[node].disk, body_of(7));
    verify(s, node);
    settle(s);
    assert_false(ph_hub_verify_status(hub(s, node)).is_damaged);
    increment(s, 0);
    check_copy(s, 0);
    check_copy(s, 1);
    assert_int_equal(s->replicas_lost, 0);
    sc_free(s);
  }
}

static void a_move_does_not_spread_a_damaged_segment(void **) {
  for (int sleeps = 0; sleeps < 2; sleeps++) {
    sc *s = begin(3, SC_TWO_OF_THREE, sleeps);
    hs_disk_lose_segment(&s->w->n[0].disk, body_of(7));
    leave(s, 0);
    increment(s, 1);
    settle(s);
    check_copy(s, 1);
    check_copy(s, 2);
    assert_int_equal(s->replicas_lost, 0);
    sc_free(s);
  }
}

static void a_segment_that_all_copies_lack_is_a_reported_loss_and_spares_the_state(void **) {
  for (int i = 0; i < 8; i++) {
    sc *s = begin(3, i & 4 ? SC_DEFAULT : SC_TWO_OF_THREE, i & 1);
    for (int node = 0; node < 2; node++) hs_disk_lose_segment(&s->w->n[node].disk, body_of(7));
    if (i & 2) {
      sc_crash(s, "1");
      sc_await_view(s, "02");
      sc_forget(s, 0, "1");
    } else {
      verify(s, 0);
    }
    settle(s);
    settle(s);
    assert_true(s->replicas_lost > 0);
    increment(s, 0);
    settle(s);
    check_copy_but(s, 0, 7);
    check_copy_but(s, i & 2 ? 2 : 1, 7);
    sc_free(s);
  }
}

static void an_older_copy_gives_way_to_one_that_lacks_a_segment(void **) {
  for (int i = 0; i < 8; i++) {
    bool returns_before_loss = i & 2;
    sc *s = begin(4, SC_DEFAULT, i & 1);
    sc_crash(s, "1");
    sc_await_view(s, "023");
    increment(s, 0);
    settle(s);
    hs_disk_lose_segment(&s->w->n[0].disk, body_of(7));
    sc_crash(s, "2");
    sc_await_view(s, "03");
    verify(s, 0);
    if (returns_before_loss) sc_restart(s, "1");
    settle(s);
    s->w->n[0].disk.unreadable = i & 4;
    sc_forget(s, 0, "2");
    hs_ms(s->w, 1000);
    s->w->n[0].disk.unreadable = false;
    settle(s);
    if (!returns_before_loss) sc_restart(s, "1");
    settle(s);
    increment(s, 0);
    settle(s);
    assert_true(s->replicas_lost > 0);
    assert_int_equal(s->conflicts, 0);
    check_copy_but(s, 0, 7);
    sc_free(s);
  }
}

static void a_single_node_marks_a_damaged_segment_as_lost(void **) {
  sc *s = begin(1, SC_ANY_SIDE, false);
  hs_disk_lose_segment(&s->w->n[0].disk, body_of(7));
  verify(s, 0);
  assert_int_equal(s->replicas_lost, 1);
  assert_false(ph_hub_verify_status(hub(s, 0)).is_damaged);
  increment(s, 0);
  check_copy_but(s, 0, 7);
  sc_free(s);
}

/* ---- Standing caches */

enum { ALL = SEGMENTS * BODY, LARGE = 20 * BODY, LITTLE = 15 * BODY };

static ph_cache_stats caches(const sc *s, int node) {
  return ph_hub_cache_stats(hub(s, node));
}

static void restart(sc *s, const char *nodes) {
  sc_restart(s, nodes);
  for (; *nodes; nodes++) s->w->n[*nodes - '0'].node.large_bytes = LARGE;
}

/* The caches have yet to be filled. */
static sc *begin_large(int nodes, const char *strategy, bool sleeps) {
  sc *s = begin(nodes, strategy, sleeps);
  for (int node = 0; node < nodes; node++) s->w->n[node].node.large_bytes = LARGE;
  change(s, 0, LAST + 1, LAST + 1, true);
  change(s, 0, LAST + 1, LAST + 1, false);
  return s;
}

static sc *begin_cached(bool sleeps) {
  sc *s = begin_large(3, SC_TWO_OF_THREE, sleeps);
  settle(s);
  assert_int_equal(on_disk(s, 2), SEGMENTS);
  return s;
}

static void check_failover(sc *s, const char *crashed, int successor, size_t most) {
  sc_crash(s, crashed);
  settle(s);
  check_copy(s, successor);
  assert_in_range(received[successor], 0, most);
}

static void an_idle_cache_leaves_memory_and_lasts_also_through_restarts(void **) {
  for (int i = 0; i < 8; i++) {
    sc *s = begin_cached(i & 1);
    change(s, 0, LAST + 1, LAST + 100, true);
    change(s, 0, FIRST, 50, false);
    settle(s);
    sc_crash(s, i & 2 ? "012" : "2");
    restart(s, i & 2 ? "012" : "2");
    settle(s);
    hs_ms(s->w, 2 * PH_CACHE_MS);
    int third = copy_at(s, 2) ? 1 : 2;
    assert_in_range(received[third], 0, ALL / 8);
    assert_int_equal(s->w->n[third].keys.bytes, 0);
    if (i & 1) assert_true(copy_at(s, 0)->evicted.bytes > 0);
    check_failover(s, i & 4 ? "0" : third == 2 ? "1" : "2", third, LITTLE);
    sc_free(s);
  }
}

static int refuse_whole_read(ph_store *, uint64_t, ph_key, int (*)(void *ctx, ph_key value),
                             void *ctx) {
  (void)ctx;
  fail_msg("all records are read in one turn");
  return 0;
}

static void an_idle_cache_is_read_in_slices_for_the_next_change(void **) {
  sc *s = begin_cached(false);
  hs_ms(s->w, PH_CACHE_MS);
  assert_int_equal(s->w->n[2].keys.bytes, 0);
  ph_store *store = hub(s, 2)->cfg.store, real = *store;
  store->get_keyed = refuse_whole_read;
  s->w->n[2].node.piece_bytes = 256; /* so that one request is not enough */
  change(s, 0, LAST + 1, LAST + 1, true);
  settle(s);
  assert_int_equal(on_disk(s, 2), SEGMENTS + 1);
  store->get_keyed = real.get_keyed;
  sc_free(s);
}

static bool has_part_on_disk(hs *, void *s) {
  return on_disk(s, 2) >= SEGMENTS / 4;
}

static void claims_and_feeds_resume_from_a_partial_cache(void **) {
  for (int i = 0; i < 3; i++) {
    sc *s = begin_large(3, SC_TWO_OF_THREE, false);
    s->w->n[2].disk.least_ms = 20;
    change(s, 0, LAST + 1, MOST, true);
    assert_true(hs_until(s->w, has_part_on_disk, s, SC_PATIENCE_MS));
    size_t missing = (MOST - on_disk(s, 2)) * BODY;
    assert_true(missing > 4 << 20);
    if (i < 2) {
      check_failover(s, i ? "0" : "1", 2, missing + LITTLE);
    } else {
      sc_crash(s, "2");
      restart(s, "2");
      settle(s);
      assert_in_range(received[2], 0, missing + LITTLE);
      check_failover(s, "0", 2, LITTLE);
    }
    sc_free(s);
  }
}

static void a_resumed_fill_needs_free_space_for_its_rest(void **) {
  enum { RESERVE = 100 << 20 };
  sc *s = begin_large(3, SC_TWO_OF_THREE, false);
  hs_disk *disk = &s->w->n[2].disk;
  disk->least_ms = 20;
  change(s, 0, LAST + 1, MOST, true);
  assert_true(hs_until(s->w, has_part_on_disk, s, SC_PATIENCE_MS));
  sc_crash(s, "2");
  disk->total = 10 * RESERVE;
  disk->available = RESERVE + BODY;
  restart(s, "2");
  size_t stored = on_disk(s, 2);
  settle(s);
  assert_int_equal(on_disk(s, 2), stored);
  assert_true(caches(s, 2).lacks_space);
  disk->available = 2 * RESERVE;
  settle(s);
  assert_int_equal(on_disk(s, 2), MOST);
  assert_in_range(received[2], 0, (MOST - stored) * BODY + LITTLE);
  sc_free(s);
}

static void a_slow_cache_delays_no_write(void **) {
  sc *s = begin_large(3, SC_TWO_OF_THREE, false);
  s->w->n[2].disk.least_ms = 3000;
  assert_true(hs_until(s->w, has_some_on_disk, s, SC_PATIENCE_MS));
  size_t before = on_disk(s, 2);
  for (int i = 1; i <= 10; i++) change(s, 0, LAST + i, LAST + i, true);
  assert_int_equal(on_disk(s, 2), before);
  hs_ms(s->w, 60000);
  assert_int_equal(on_disk(s, 2), SEGMENTS + 10);
  sc_free(s);
}

static void verification_drops_a_damaged_cache_which_is_filled_again(void **) {
  for (int sleeps = 0; sleeps < 2; sleeps++) {
    sc *s = begin_cached(sleeps);
    verify(s, 2);
    assert_int_equal(s->errors, 0);
    hs_disk_lose_segment(&s->w->n[2].disk, body_of(7));
    verify(s, 2);
    hs_ms(s->w, 30000);
    assert_false(ph_hub_verify_status(hub(s, 2)).is_damaged);
    check_failover(s, "0", 2, LITTLE);
    sc_free(s);
  }
}

static void check_reserve(uint64_t total, uint64_t reserve) {
  sc *s = begin_cached(true);
  hs_disk *disk = &s->w->n[2].disk;
  disk->total = total;
  disk->available = reserve * 9 / 10;
  hs_ms(s->w, 30000);
  assert_int_equal(on_disk(s, 2), 0);
  disk->available = reserve * 12 / 10;
  hs_ms(s->w, PH_CACHE_MS);
  assert_int_equal(on_disk(s, 2), 0);
  assert_true(caches(s, 2).lacks_space);
  disk->available = reserve * 2;
  hs_ms(s->w, 40000);
  assert_int_equal(on_disk(s, 2), SEGMENTS);
  assert_false(caches(s, 2).lacks_space);
  sc_free(s);
}

static void a_node_drops_and_declines_caches_below_its_reserve(void **) {
  check_reserve(1000 << 20, 100 << 20);
  check_reserve(50 << 20, 16 << 20);
}

static void set_ended(sc *s, const char *record) {
  ph_proc *proc = hs_row(s->w, 0, s->id)->child->proc;
  assert_int_equal(ph_hub_record(proc, (ph_key){"\xc4\001E", 3}, (ph_key){record, strlen(record)}),
                   0);
  increment(s, 0);
}

static void a_cache_is_neither_fed_nor_confirmed_during_an_erasure(void **) {
  sc *s = begin_cached(false);
  set_ended(s, "\x81\247erasure\x80");
  change(s, 0, LAST + 1, LAST + 100, true);
  settle(s);
  assert_int_equal(on_disk(s, 2), SEGMENTS);
  hs_ms(s->w, PH_CACHE_MS - SETTLE_MS);
  assert_int_equal(on_disk(s, 2), 0);
  set_ended(s, "\x81\246reason\x01");
  settle(s);
  assert_int_equal(on_disk(s, 2), SEGMENTS + 100);
  sc_free(s);
}

static int find_owner(sc *s, int nodes) {
  for (int node = 0; node < nodes; node++)
    if (hub(s, node) && copy_at(s, node) && copy_at(s, node)->reg->writer) return node;
  fail();
  return 0;
}

static void play_history(int number) {
  int nodes = number & 1 ? 5 : 3, oldest = FIRST, newest = LAST + 1;
  const char *quorum = nodes == 5 ? SC_THREE_OF_FIVE : SC_TWO_OF_THREE;
  sc *s = begin_large(nodes, number & 4 ? SC_DEFAULT : quorum, number & 2);
  for (uint64_t round = 0; round < te_size(3, 8); round++) {
    int node = (int)te_below(&s->w->te, (uint64_t)nodes);
    const char name[] = {(char)('0' + node), 0};
    change(s, find_owner(s, nodes), oldest, oldest + 39, false);
    oldest += 40;
    hs_ms(s->w, te_below(&s->w->te, 1200));
    te_below(&s->w->te, 2) ? sc_crash(s, name) : leave(s, node);
    settle(s);
    change(s, find_owner(s, nodes), newest + 1, newest + 40, true);
    newest += 40;
    restart(s, name);
    hs_ms(s->w, te_below(&s->w->te, 2000));
    if (round % 3 == 0) ph__unstored_all(hub(s, node));
    verify(s, (int)te_below(&s->w->te, (uint64_t)nodes));
  }
  hs_ms(s->w, 2 * PH_CACHE_MS);
  int cached = 0;
  for (int node = 0; node < nodes; node++) {
    bool has_cache = caches(s, node).bytes > 0;
    cached += has_cache;
    assert_int_equal(on_disk(s, node), has_cache || copy_at(s, node) ? SEGMENTS : 0);
  }
  assert_in_range(cached, 1, 2);
  sc_crash(s, "0");
  settle(s);
  for (int node = 1; node < nodes; node++) {
    if (!copy_at(s, node)) continue;
    check_copy(s, node);
    assert_in_range(received[node], 0, ALL / 8);
  }
  assert_int_equal(s->errors, 0);
  sc_free(s);
}

static void caches_end_up_on_the_successors_after_random_faults(void **) {
  for (int number = 0; number < 8; number++) play_history(number);
}

/* ---- Restores */

enum { IDENTITY = 1 << 30 };

static void write_segments(sc *s, bool has_stubs, ph_buf *out) {
  uint8_t stub[PH_SEGMENT_STUB];
  for (int i = FIRST; i <= LAST; i++) {
    ph_backup_entry e = {.kind = 'R', .id = {s->name, strlen(s->name)}, .a = key_of(i)};
    e.n = has_stubs ? PH_ENTRY_HAS_STUB : 0;
    e.b = has_stubs ? ph_segment_stub(BODY, stub) : body_of(i);
    ph_backup_write_entry(out, e);
  }
}

static void stage(sc *s, uint64_t identity) {
  ph_buf bodies;
  ph_buf_init(&bodies, hub(s, 0)->env);
  write_segments(s, false, &bodies);
  ph_key entries = {ph_buf_at(&bodies), ph_buf_size(&bodies)};
  assert_int_equal(ph_hub_stage_bodies(hub(s, 0), entries, identity), 0);
  ph_buf_deinit(&bodies);
  settle(s);
}

static void a_restore_takes_its_own_staged_bodies_also_after_a_rewrite(void **) {
  sc *s = begin(1, SC_DEFAULT, false);
  const ph_copy *c = copy_at(s, 0);
  ph_key id = {s->name, strlen(s->name)}, spec = {c->spec->blob, c->spec->blob_len};
  ph_buf file;
  ph_buf_init(&file, hub(s, 0)->env);
  ph_backup_write_entry(&file, (ph_backup_entry){.kind = 'C', .id = id, .a = spec});
  ph_backup_write_entry(&file,
                        (ph_backup_entry){.kind = 'S', .id = id, .a = ph__bytes_key(c->state)});
  write_segments(s, true, &file);
  ph_key entries = {ph_buf_at(&file), ph_buf_size(&file)};
  hs_stop_all(s->w, 0, s->id, 1);
  hs_ms(s->w, 10 * SC_SILENCE_MS);
  assert_null(ph__register_find(hub(s, 0), id));
  stage(s, IDENTITY + 2);
  assert_int_equal(ph_hub_restore(hub(s, 0), entries, IDENTITY, true), PH_EMALFORMED);
  stage(s, IDENTITY);
  assert_true(ph_hub_is_empty(hub(s, 0)));
  ph_hub_discard_bodies(hub(s, 0), IDENTITY + 2);
  ph__unstored_all(hub(s, 0));
  ph__kick(hub(s, 0));
  settle(s);
  assert_int_equal(ph_hub_restore(hub(s, 0), entries, IDENTITY, true), 0);
  ph_buf_deinit(&file);
  stage(s, IDENTITY + 4); /* which the crash discards */
  sc_crash(s, "0");
  sc_restart(s, "0");
  increment(s, 0);
  settle(s);
  check_copy(s, 0);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(bodies_leave_memory_on_both_nodes_and_survive_a_crash_of_all),
      cmocka_unit_test(the_storage_of_every_node_takes_segments),
      cmocka_unit_test(bodies_stay_in_memory_while_the_disk_fails),
      cmocka_unit_test(a_rewrite_keeps_the_segments_and_drops_removed_ones),
      cmocka_unit_test(a_stop_deletes_the_segments),
      cmocka_unit_test(a_new_replica_gets_the_segments_without_holding_them_all),
      cmocka_unit_test(an_interrupted_copy_leaves_no_segment_behind),
      cmocka_unit_test(a_move_goes_on_when_segments_expire_during_its_feed),
      cmocka_unit_test(a_returning_node_is_sent_only_the_segments_that_it_lacks),
      cmocka_unit_test(a_delta_with_the_stub_of_an_unknown_segment_is_refused),
      cmocka_unit_test(verification_replaces_a_copy_that_lacks_a_segment),
      cmocka_unit_test(a_move_does_not_spread_a_damaged_segment),
      cmocka_unit_test(a_segment_that_all_copies_lack_is_a_reported_loss_and_spares_the_state),
      cmocka_unit_test(an_older_copy_gives_way_to_one_that_lacks_a_segment),
      cmocka_unit_test(a_single_node_marks_a_damaged_segment_as_lost),
      cmocka_unit_test(an_idle_cache_leaves_memory_and_lasts_also_through_restarts),
      cmocka_unit_test(an_idle_cache_is_read_in_slices_for_the_next_change),
      cmocka_unit_test(claims_and_feeds_resume_from_a_partial_cache),
      cmocka_unit_test(a_resumed_fill_needs_free_space_for_its_rest),
      cmocka_unit_test(a_slow_cache_delays_no_write),
      cmocka_unit_test(verification_drops_a_damaged_cache_which_is_filled_again),
      cmocka_unit_test(a_node_drops_and_declines_caches_below_its_reserve),
      cmocka_unit_test(a_cache_is_neither_fed_nor_confirmed_during_an_erasure),
      cmocka_unit_test(caches_end_up_on_the_successors_after_random_faults),
      cmocka_unit_test(a_restore_takes_its_own_staged_bodies_also_after_a_rewrite),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
