/* Cached records, and copies that arrive as deltas: see cache.h. */
#include "hub/durable/paxos/writer.h"
#include "scenario.h"

enum { SLEEP_AFTER_MS = 1000, SETTLE_MS = 10000, RECORDS = 200, VALUE = 5000, REMOVED = 0 };
enum { ALL_BYTES = RECORDS * VALUE, FEW_BYTES = ALL_BYTES / 5 };

static uint8_t expected[RECORDS]; /* the first byte of each value */
static size_t received[SC_NODES]; /* bytes */

static bool count_frame(void *, hs_node *n, uint64_t, const uint8_t *, size_t len) {
  received[n - n->s->n] += len;
  return false;
}

static ph_hub *hub(const sc *s, int node) {
  return s->w->n[node].hub;
}

static ph_key id_of(const sc *s) {
  return (ph_key){s->name, strlen(s->name)};
}

static ph_reg *register_at(const sc *s, int node) {
  return ph__register_find(hub(s, node), id_of(s));
}

static bool has_cache(const sc *s, int node) {
  return ph__has_cache(hub(s, node), id_of(s));
}

static size_t on_disk(const sc *s, int node) {
  return hs_disk_count(&s->w->n[node].disk, PH_RECORD_KEYED);
}

/* Rows and idempotency keys, but for record 0, which is read with the state. */
static ph_key key_of(int i, uint8_t room[4]) {
  uint8_t section = i % 2 ? 'k' : 'w';
  memcpy(room, (uint8_t[]){0xc4, 2, i ? section : 't', (uint8_t)i}, 4);
  return (ph_key){room, 4};
}

/* The record is saved with the next call of the child, which runs on that node. */
static void put_record(sc *s, int node, int i, uint8_t first) {
  uint8_t bytes[3 + VALUE] = {0xc5, VALUE >> 8, VALUE & 255, first};
  ph_key value = first == REMOVED ? (ph_key){"\xc0", 1} : (ph_key){bytes, sizeof bytes};
  ph_proc *proc = hs_row(s->w, node, s->id)->child->proc;
  assert_int_equal(ph_hub_record(proc, key_of(i, (uint8_t[4]){0}), value), 0);
  expected[i] = first;
}

static sc *begin(int nodes, const char *strategy, sc_storage storage, uint64_t sleep_after) {
  sc *s = sc_new(nodes, strategy, storage);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  s->w->sleep_after = sleep_after;
  s->w->hooks.frame = count_frame;
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  for (int i = 0; i < RECORDS; i++) put_record(s, 0, i, i == RECORDS - 1 ? REMOVED : 1);
  sc_count_to(s, 0, 1, 2);
  hs_ms(s->w, SETTLE_MS);
  return s;
}

static sc *with_a_sleeper(void) {
  return begin(3, SC_TWO_OF_THREE, SC_ALWAYS, SLEEP_AFTER_MS);
}

static bool has_stopped(hs *w, void *node) {
  return w->n[*(int *)node].stopped;
}

static void leave(sc *s, int node) {
  hs_leave(s->w, node);
  assert_true(hs_until(s->w, has_stopped, &node, SC_PATIENCE_MS));
  hs_crash(s->w, node);
  hs_ms(s->w, SETTLE_MS);
}

static void come_back(sc *s, int node) {
  memset(received, 0, sizeof received);
  sc_restart(s, (char[]){(char)('0' + node), 0});
  hs_ms(s->w, SETTLE_MS);
}

/* The node has a copy with exactly the expected records, and its disk has nothing else. */
static void check_copy(sc *s, int node) {
  ph_copy *c = register_at(s, node)->copies;
  size_t count = 0;
  assert_non_null(c);
  assert_int_equal(ph__copy_load(hub(s, node), c), 0);
  for (int i = 0; i < RECORDS; i++) {
    const ph_keyed_record *x = ph__keyed_get(&c->records, key_of(i, (uint8_t[4]){0}));
    assert_int_equal(x ? ((const uint8_t *)ph__record_value(x).p)[3] : REMOVED, expected[i]);
    count += x != NULL;
  }
  assert_int_equal(on_disk(s, node), count);
  assert_false(has_cache(s, node));
}

static void check_reuse(sc *s, int node) {
  check_copy(s, node);
  for (int i = 0; i < s->w->count; i++) assert_in_range(received[i], 0, FEW_BYTES);
  assert_int_equal(s->errors, 0);
}

/* ---- Reuse */

static void a_returning_owner_is_not_sent_its_records(void **) {
  static const char *const strategies[] = {SC_TWO_OF_THREE, SC_DEFAULT, SC_THREE_OF_FIVE};
  for (int i = 0; i < 12; i++) {
    sc_storage storage = i & 1 ? SC_ALWAYS : SC_INTERVAL;
    sc *s = begin(i < 8 ? 3 : 5, strategies[i / 4], storage, i & 2 ? SLEEP_AFTER_MS : 0);
    for (int deploy = 0; deploy < 2; deploy++) {
      leave(s, 0);
      come_back(s, 0);
      check_reuse(s, 0);
    }
    sc_free(s);
  }
}

static void a_former_second_is_not_sent_its_records(void **) {
  sc *s = with_a_sleeper();
  leave(s, 1);
  come_back(s, 1);
  leave(s, 2);
  check_reuse(s, 1);
  sc_free(s);
}

static void a_node_that_has_crashed_is_not_sent_its_records(void **) {
  for (int i = 0; i < 2; i++) {
    sc *s = begin(3, i ? SC_DEFAULT : SC_TWO_OF_THREE, SC_ALWAYS, SLEEP_AFTER_MS);
    sc_crash(s, "0");
    hs_ms(s->w, SC_PATIENCE_MS);
    come_back(s, 0);
    check_reuse(s, 0);
    sc_free(s);
  }
}

static bool drop_pulls(void *ctx, hs_node *n, uint64_t peer, const uint8_t *p, size_t len) {
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  ph_reader_init(&r, p, len);
  if (ph_r_array(&r, &fields) || ph_r_uint(&r, &type)) return false;
  return type == PH_H_PULL || count_frame(ctx, n, peer, p, len);
}

static void a_claimant_with_a_stale_table_is_not_sent_its_records(void **) {
  sc *s = with_a_sleeper();
  hs_ms(s->w, 10 * SC_PATIENCE_MS); /* the purge of the founding child changes the roster */
  sc_crash(s, "0");
  hs_ms(s->w, SC_PATIENCE_MS);
  s->w->hooks.frame = drop_pulls;
  come_back(s, 0);
  assert_non_null(register_at(s, 0)->writer);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 2);
  check_reuse(s, 0);
  sc_free(s);
}

static void put_all_records(sc *s, int node, int count, uint8_t first) {
  sc_count_to(s, node, count, count + 1);
  for (int i = 0; i < RECORDS; i++) put_record(s, node, i, first);
  sc_count_to(s, node, count + 1, count + 2);
  hs_ms(s->w, SETTLE_MS);
}

/* Node 2 offers a small, retired copy, and the claimant then asks again for the large one. */
static void a_voter_with_a_stale_table_holds_up_no_claim(void **) {
  sc *s = begin(5, SC_THREE_OF_FIVE, SC_ALWAYS, SLEEP_AFTER_MS);
  hs_ms(s->w, 10 * SC_PATIENCE_MS);
  put_all_records(s, 0, 2, REMOVED);
  sc_crash(s, "0");
  hs_ms(s->w, SC_PATIENCE_MS);
  sc_crash(s, "2");
  hs_ms(s->w, SC_PATIENCE_MS);
  put_all_records(s, 1, 4, 2);
  s->w->hooks.frame = drop_pulls;
  come_back(s, 2);
  assert_non_null(register_at(s, 2)->copies);
  s->w->n[1].disk.least_ms = s->w->n[3].disk.least_ms = 100; /* so node 2 answers first */
  come_back(s, 0);
  check_copy(s, 0);
  sc_free(s);
}

static void only_changed_records_are_sent(void **) {
  sc *s = with_a_sleeper();
  leave(s, 0);
  sc_count_to(s, 1, 2, 3);
  put_record(s, 1, 0, 2);
  put_record(s, 1, 1, 2);
  put_record(s, 1, 2, REMOVED);
  put_record(s, 1, RECORDS - 1, 2);
  sc_count_to(s, 1, 3, 4);
  hs_ms(s->w, SETTLE_MS);
  come_back(s, 0);
  check_reuse(s, 0);
  sc_crash(s, "012");
  sc_restart(s, "0");
  check_copy(s, 0);
  sc_free(s);
}

static void a_whole_copy_replaces_a_cache_that_is_mostly_stale(void **) {
  sc *s = with_a_sleeper();
  leave(s, 0);
  sc_count_to(s, 1, 2, 3);
  for (int i = 0; i < RECORDS; i++) put_record(s, 1, i, 2);
  sc_count_to(s, 1, 3, 4);
  come_back(s, 0);
  check_copy(s, 0);
  sc_free(s);
}

/* ---- Safety */

static sc *with_a_cache_on_node_1(void) {
  sc *s = with_a_sleeper();
  leave(s, 1);
  come_back(s, 1);
  assert_true(has_cache(s, 1));
  assert_null(register_at(s, 1)->copies);
  return s;
}

static void an_inventory_ends_when_its_sender_restarts(void **) {
  sc *s = with_a_cache_on_node_1();
  ph_peer *owner = ph__peer(hub(s, 1), hub(s, 0)->durable.peers.self->status.id);
  const ph_peer *sender = ph__peer(hub(s, 0), hub(s, 1)->durable.peers.self->status.id);
  ph__inventory_send(hub(s, 1), register_at(s, 1), owner);
  hs_ms(s->w, SETTLE_MS);
  assert_true(ph__has_inventory(hub(s, 0), sender, id_of(s)));
  sc_crash(s, "1");
  come_back(s, 1);
  assert_false(ph__has_inventory(hub(s, 0), sender, id_of(s)));
  sc_free(s);
}

static void a_cache_settles_no_claim(void **) {
  sc *s = begin(5, SC_THREE_OF_FIVE, SC_ALWAYS, SLEEP_AFTER_MS);
  leave(s, 1);
  come_back(s, 1);
  sc_count_to(s, 0, 2, 3);
  sc_crash(s, "02");
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), SC_NO_ANSWER);
  assert_true(has_cache(s, 1));
  sc_restart(s, "2");
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 3);
  sc_free(s);
}

/* The node becomes the second or the owner. It loses the record before its inventory, or after. */
static void damaged_cached_records_never_become_a_copy(void **) {
  for (int i = 0; i < 4; i++) {
    sc *s = with_a_cache_on_node_1();
    if (i & 1) ph_bytes_unref(hub(s, 1)->env, ph__cache_inventory(hub(s, 1), id_of(s)));
    hs_disk_lose(&s->w->n[1].disk, "\xc4\x02k\x01");
    leave(s, i & 2 ? 0 : 2);
    check_copy(s, 1);
    sc_free(s);
  }
}

static void a_rewrite_of_the_storage_ends_a_cache_in_memory(void **) {
  sc *s = begin(3, SC_TWO_OF_THREE, SC_ALWAYS, 0);
  ph_hub *h = hub(s, 2);
  ph_copy *c = ph__copy_new(h);
  ph_buf all;
  ph_buf_init(&all, h->env);
  ph__keyed_write(&register_at(s, 0)->copies->records, &all);
  ph_key changes = {ph_buf_at(&all), ph_buf_size(&all)};
  assert_int_equal(ph__copy_update(h, c, (ph_key){0}, changes), 1);
  ph_buf_deinit(&all);
  assert_true(ph__cache_put(h, register_at(s, 2), c));
  hs_ms(s->w, SETTLE_MS);
  ph__unstored_all(h);
  hs_ms(s->w, SETTLE_MS);
  sc_crash(s, "1");
  hs_ms(s->w, SC_PATIENCE_MS);
  check_copy(s, 2);
  sc_free(s);
}

/* ---- Removal */

static void an_unused_cache_is_removed(void **) {
  sc *s = with_a_cache_on_node_1();
  hs_ms(s->w, PH_CACHE_MS);
  assert_int_equal(on_disk(s, 1), 0);
  sc_free(s);
}

static void a_full_disk_gives_up_its_cache(void **) {
  sc *s = with_a_cache_on_node_1();
  s->w->n[1].disk.fails = PH_EDISKFULL;
  ph__cluster_unstored(hub(s, 1));
  hs_ms(s->w, SETTLE_MS);
  s->w->n[1].disk.fails = 0;
  hs_ms(s->w, SETTLE_MS);
  assert_int_equal(on_disk(s, 1), 0);
  sc_free(s);
}

static void a_cache_ends_with_its_child(void **) {
  for (int is_away = 0; is_away < 2; is_away++) {
    sc *s = with_a_cache_on_node_1();
    if (is_away) leave(s, 1);
    hs_stop_all(s->w, 0, s->id, 1);
    hs_ms(s->w, SETTLE_MS);
    if (is_away) come_back(s, 1);
    assert_int_equal(on_disk(s, 0) + on_disk(s, 1) + on_disk(s, 2), 0);
    sc_free(s);
  }
}

static void a_new_start_gets_no_record_of_a_stopped_one(void **) {
  sc *s = with_a_sleeper();
  leave(s, 0);
  hs_stop_all(s->w, 1, s->id, 1);
  sc_start(s, 1);
  sc_count_to(s, 1, 0, 1);
  for (int i = 0; i < RECORDS; i++) put_record(s, 1, i, i % 10 ? 1 : REMOVED);
  sc_count_to(s, 1, 1, 2);
  come_back(s, 0);
  check_copy(s, 0);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_returning_owner_is_not_sent_its_records),
      cmocka_unit_test(a_former_second_is_not_sent_its_records),
      cmocka_unit_test(a_node_that_has_crashed_is_not_sent_its_records),
      cmocka_unit_test(a_claimant_with_a_stale_table_is_not_sent_its_records),
      cmocka_unit_test(a_voter_with_a_stale_table_holds_up_no_claim),
      cmocka_unit_test(only_changed_records_are_sent),
      cmocka_unit_test(a_whole_copy_replaces_a_cache_that_is_mostly_stale),
      cmocka_unit_test(an_inventory_ends_when_its_sender_restarts),
      cmocka_unit_test(a_cache_settles_no_claim),
      cmocka_unit_test(damaged_cached_records_never_become_a_copy),
      cmocka_unit_test(a_rewrite_of_the_storage_ends_a_cache_in_memory),
      cmocka_unit_test(an_unused_cache_is_removed),
      cmocka_unit_test(a_full_disk_gives_up_its_cache),
      cmocka_unit_test(a_cache_ends_with_its_child),
      cmocka_unit_test(a_new_start_gets_no_record_of_a_stopped_one),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
