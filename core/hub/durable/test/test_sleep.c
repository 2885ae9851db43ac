/* Sleeping children: their marks, and their states on disk. */
#include "scenario.h"

enum { SLEEP_AFTER_MS = 1000 };

static sc *with_a_sleeper(const char *strategy, sc_storage storage) {
  sc *s = sc_new(3, strategy, storage);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  s->w->sleep_after = SLEEP_AFTER_MS;
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 3);
  hs_ms(s->w, 2 * SLEEP_AFTER_MS);
  assert_int_equal(s->w->runs[s->id], 0);
  return s;
}

static const ph_copy *copy_at(const sc *s, int node) {
  return hs_row(s->w, node, s->id)->reg->copies;
}

static void a_state_leaves_memory_once_it_is_stored(void **) {
  sc *s = with_a_sleeper(SC_TWO_OF_THREE, SC_INTERVAL);
  for (int node = 0; node < 2; node++)
    assert_true(copy_at(s, node)->is_evicted && !copy_at(s, node)->state);
  s->w->n[0].disk.fails = PH_EDISKFULL;
  sc_count_to(s, 2, 3, 5);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(s->w->runs[s->id], 0);
  assert_non_null(copy_at(s, 0)->state);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 5);
  sc_free(s);
}

static void a_node_keeps_no_sleeping_state_that_it_reads_at_its_start(void **) {
  sc *s = with_a_sleeper(SC_TWO_OF_THREE, SC_ALWAYS);
  sc_crash(s, "012");
  sc_restart(s, "0");
  assert_true(copy_at(s, 0)->is_evicted);
  sc_restart(s, "12");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(s->w->starts[s->id], 1);
  assert_true(copy_at(s, 0)->is_evicted && copy_at(s, 1)->is_evicted);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 3);
  sc_free(s);
}

static void a_read_of_a_sleeper_writes_nothing(void **) {
  sc *s = with_a_sleeper(SC_TWO_OF_THREE, SC_ALWAYS);
  uint64_t version = copy_at(s, 1)->version;
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 3);
  hs_ms(s->w, 2 * SLEEP_AFTER_MS);
  assert_int_equal(copy_at(s, 1)->version, version);
  assert_true(copy_at(s, 0)->is_evicted);
  sc_free(s);
}

static void an_unreadable_state_is_taken_from_the_other_replica(void **) {
  for (int node = 0; node < 2; node++) {
    sc *s = with_a_sleeper(SC_TWO_OF_THREE, SC_ALWAYS);
    s->w->n[node].disk.unreadable = true;
    assert_int_equal(sc_call(s, 2, SC_INCREMENT, SC_PATIENCE_MS), 4);
    assert_true(s->errors > 0);
    assert_int_equal(s->replicas_lost, 0);
    sc_free(s);
  }
}

static int get_damaged(ph_store *, ph_key, ph_key *) {
  return PH_EDAMAGED;
}

static void a_damaged_state_is_taken_from_the_other_replica(void **) {
  for (int i = 0; i < 8; i++) {
    int node = i & 1;
    sc *s = with_a_sleeper(i & 2 ? SC_TWO_OF_THREE : SC_DEFAULT, SC_ALWAYS);
    s->w->n[node].disk.store.get = get_damaged;
    if (i & 4) {
      sc_crash(s, node ? "0" : "1");
      hs_ms(s->w, SC_SILENCE_MS);
      assert_int_equal(ph_hub_storage_error(s->w->n[node].hub), 0);
      assert_int_equal(sc_call(s, 2, SC_READ, SC_SILENCE_MS), SC_NO_ANSWER);
      sc_restart(s, node ? "0" : "1");
    }
    assert_int_equal(sc_call(s, 2, SC_INCREMENT, 2 * SC_PATIENCE_MS), 4);
    assert_int_equal(s->replicas_lost, 0);
    sc_free(s);
  }
}

static void damage_to_both_replicas_is_reported_as_a_loss(void **) {
  sc *s = with_a_sleeper(SC_TWO_OF_THREE, SC_ALWAYS);
  s->w->n[0].disk.store.get = s->w->n[1].disk.store.get = get_damaged;
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 0);
  assert_true(s->replicas_lost > 0);
  sc_free(s);
}

static void a_side_without_a_copy_starts_no_sleeper(void **) {
  for (int is_called = 0; is_called < 2; is_called++) {
    sc *s = with_a_sleeper(SC_DEFAULT, SC_MEMORY);
    sc_partition(s, "01|2");
    hs_ms(s->w, SC_SILENCE_MS);
    if (is_called) assert_int_equal(sc_call(s, 2, SC_READ, SC_SILENCE_MS), SC_NO_ANSWER);
    assert_int_equal(s->w->starts[s->id], 1);
    sc_heal(s);
    sc_await_view(s, "012");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 3);
    assert_int_equal(s->replicas_lost, 0);
    sc_free(s);
  }
}

/* Node 3 has last seen the child running. Its next holder, node 2, has seen it fall asleep. */
static void a_caller_that_has_missed_the_sleep_starts_a_child_without_replicas(void **) {
  sc *s = sc_new(5, SC_DEFAULT, SC_MEMORY);
  sc_found(s);
  s->w->sleep_after = SLEEP_AFTER_MS;
  sc_start(s, 0);
  sc_count_to(s, 3, 0, 3);
  hs_cut(s->w, 0, 3, true);
  hs_ms(s->w, SLEEP_AFTER_MS * 3 / 2);
  assert_int_equal(s->w->runs[s->id], 0);
  sc_crash(s, "01");
  sc_await_view(s, "234");
  sc_forget(s, 2, "01");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(s->w->runs[s->id], 0);
  sc_count_to(s, 3, 0, 1);
  assert_true(s->replicas_lost > 0);
  sc_free(s);
}

static void a_sleeper_waits_while_no_replica_is_readable(void **) {
  sc *s = with_a_sleeper(SC_TWO_OF_THREE, SC_ALWAYS);
  s->w->n[0].disk.unreadable = s->w->n[1].disk.unreadable = true;
  assert_int_equal(sc_call(s, 2, SC_READ, SC_SILENCE_MS), SC_NO_ANSWER);
  s->w->n[0].disk.unreadable = s->w->n[1].disk.unreadable = false;
  assert_int_equal(sc_read(s, 2, 2 * SC_PATIENCE_MS), 3);
  sc_free(s);
}

/* Node 0 writes the mark before it notices that its replica is unreachable. */
static void a_mark_from_behind_a_partition_costs_no_write(void **) {
  sc *s = sc_new(3, SC_DEFAULT, SC_MEMORY);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  s->w->sleep_after = 1000;
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 3);
  sc_blackhole(s, "0|12");
  sc_await_view(s, "0");
  sc_await_view(s, "12");
  sc_count_to(s, 1, 3, 4);
  hs_ms(s->w, 3000);
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 4);
  assert_int_equal(s->conflicts, 0);
  sc_free(s);
}

/* ---- Keys and rows */

enum { BULK = 40 };

static sc *with_a_bulk(int nodes, const char *strategy) {
  uint8_t value[2 + 20] = {0xc4, 20};
  sc *s = sc_new(nodes, strategy, SC_ALWAYS);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  s->w->sleep_after = SLEEP_AFTER_MS;
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  PH_EACH(const hs_kid, k, &s->w->n[0].kids, list)
    for (uint8_t i = 0; k->id == s->id && i <= BULK; i++) {
      uint8_t key[] = {0xc4, 2, i == BULK ? 'r' : i % 2 ? 'k' : 'w', i};
      assert_int_equal(
          ph_hub_record(k->proc, (ph_key){key, sizeof key}, (ph_key){value, sizeof value}), 0);
    }
  sc_count_to(s, 0, 1, 2);
  hs_ms(s->w, 3 * SLEEP_AFTER_MS);
  return s;
}

static size_t in_memory(const sc *s, int node) {
  return ph__keyed_count(&copy_at(s, node)->records);
}

static size_t on_disk(const sc *s, int node) {
  return hs_disk_count(&s->w->n[node].disk, PH_RECORD_KEYED);
}

/* Wakes the child, which has to find all records. */
static void increment_with_bulk(sc *s, int to) {
  assert_int_equal(sc_call(s, 0, SC_INCREMENT, 2 * SC_PATIENCE_MS), to);
  int holder = 0;
  while (!hs_row(s->w, holder, s->id)->child) holder++;
  assert_int_equal(in_memory(s, holder), BULK + 1);
  hs_ms(s->w, SC_SILENCE_MS);
}

static int get_no_keyed(ph_store *, uint64_t, ph_key, int (*)(void *, ph_key), void *) {
  fail();
  return PH_ESTORAGE;
}

static void keys_and_rows_leave_memory_and_are_not_read_at_a_start(void **) {
  sc *s = with_a_bulk(3, SC_TWO_OF_THREE);
  assert_int_equal(in_memory(s, 0) + in_memory(s, 1), 2);
  increment_with_bulk(s, 3);
  sc_crash(s, "012");
  sc_restart(s, "0");
  assert_int_equal(in_memory(s, 0), 1);
  assert_false(ph__needs_keyed(s->w->n[0].hub, (ph_key){s->name, strlen(s->name)}));
  sc_restart(s, "12");
  s->w->n[0].disk.store.get_keyed = s->w->n[1].disk.store.get_keyed = get_no_keyed;
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(in_memory(s, 0) + in_memory(s, 1), 2);
  assert_true(ph__handle_is_committed(&ph__saver_of(hs_row(s->w, 0, s->id)->child)->handle));
  for (int i = 0; i < 2; i++) s->w->n[i].disk.store.get_keyed = s->w->n[2].disk.store.get_keyed;
  increment_with_bulk(s, 4);
  assert_int_equal(on_disk(s, 1), BULK + 1);
  sc_free(s);
}

static void evicted_records_survive_a_rewrite_and_end_with_their_child(void **) {
  for (int is_unreadable = 0; is_unreadable < 2; is_unreadable++) {
    sc *s = with_a_bulk(3, SC_TWO_OF_THREE);
    ph__unstored_all(s->w->n[0].hub);
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(in_memory(s, 0), 1);
    increment_with_bulk(s, 3);
    s->w->n[1].disk.unreadable = is_unreadable;
    hs_stop_all(s->w, 0, s->id, 1);
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(on_disk(s, 0) + on_disk(s, 1), 0);
    sc_free(s);
  }
}

static void a_missing_record_is_taken_from_the_other_replica(void **) {
  for (int i = 0; i < 8; i++) {
    int node = i & 1;
    sc *s = with_a_bulk(3, i & 2 ? SC_TWO_OF_THREE : SC_DEFAULT);
    if (i & 4) sc_crash(s, "012");
    hs_disk_lose(&s->w->n[node].disk, "\xc4\x02k\x01");
    if (i & 4) sc_restart(s, "012");
    hs_ms(s->w, SC_SILENCE_MS);
    increment_with_bulk(s, 3);
    assert_int_equal(on_disk(s, 0) + on_disk(s, 1) + on_disk(s, 2), 2 * (BULK + 1));
    increment_with_bulk(s, 4);
    assert_true(s->errors > 0);
    assert_int_equal(s->replicas_lost, 0);
    sc_free(s);
  }
}

static void a_child_whose_only_copy_lacks_a_record_does_not_start(void **) {
  sc *s = with_a_bulk(1, SC_DEFAULT);
  hs_disk_lose(&s->w->n[0].disk, "\xc4\x02k\x01");
  for (int i = 0; i < 3; i++) {
    assert_true(sc_call(s, 0, SC_READ, SC_SILENCE_MS) < 0);
    assert_int_equal(s->w->starts[s->id], 1);
    if (i == 1) ph__unstored_all(s->w->n[0].hub);
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(ph_hub_storage_error(s->w->n[0].hub), 0);
    sc_crash(s, "0");
    sc_restart(s, "0");
  }
  assert_true(s->errors > 0);
  hs_stop_all(s->w, 0, s->id, 1);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(on_disk(s, 0), 0);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_state_leaves_memory_once_it_is_stored),
      cmocka_unit_test(a_node_keeps_no_sleeping_state_that_it_reads_at_its_start),
      cmocka_unit_test(a_read_of_a_sleeper_writes_nothing),
      cmocka_unit_test(an_unreadable_state_is_taken_from_the_other_replica),
      cmocka_unit_test(a_damaged_state_is_taken_from_the_other_replica),
      cmocka_unit_test(damage_to_both_replicas_is_reported_as_a_loss),
      cmocka_unit_test(a_side_without_a_copy_starts_no_sleeper),
      cmocka_unit_test(a_caller_that_has_missed_the_sleep_starts_a_child_without_replicas),
      cmocka_unit_test(a_sleeper_waits_while_no_replica_is_readable),
      cmocka_unit_test(a_mark_from_behind_a_partition_costs_no_write),
      cmocka_unit_test(keys_and_rows_leave_memory_and_are_not_read_at_a_start),
      cmocka_unit_test(evicted_records_survive_a_rewrite_and_end_with_their_child),
      cmocka_unit_test(a_missing_record_is_taken_from_the_other_replica),
      cmocka_unit_test(a_child_whose_only_copy_lacks_a_record_does_not_start),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
