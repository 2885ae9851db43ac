/* Sleeping children: their marks, their states on disk, and forks. */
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

static void a_state_leaves_memory_once_it_is_stored(void **state) {
  (void)state;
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

static void a_node_keeps_no_sleeping_state_that_it_reads_at_its_start(void **state) {
  (void)state;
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

static void a_read_of_a_sleeper_writes_nothing(void **state) {
  (void)state;
  sc *s = with_a_sleeper(SC_TWO_OF_THREE, SC_ALWAYS);
  uint64_t version = copy_at(s, 1)->version;
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 3);
  hs_ms(s->w, 2 * SLEEP_AFTER_MS);
  assert_int_equal(copy_at(s, 1)->version, version);
  assert_true(copy_at(s, 0)->is_evicted);
  sc_free(s);
}

static void an_unreadable_state_is_taken_from_the_other_replica(void **state) {
  (void)state;
  for (int node = 0; node < 2; node++) {
    sc *s = with_a_sleeper(SC_TWO_OF_THREE, SC_ALWAYS);
    s->w->n[node].disk.unreadable = true;
    assert_int_equal(sc_call(s, 2, SC_INCREMENT, SC_PATIENCE_MS), 4);
    assert_true(s->errors > 0);
    assert_int_equal(s->replicas_lost, 0);
    sc_free(s);
  }
}

static int get_damaged(ph_store *store, ph_key key, ph_key *value) {
  (void)store, (void)key, (void)value;
  return PH_EDAMAGED;
}

static void a_damaged_state_is_taken_from_the_other_replica(void **state) {
  (void)state;
  for (int i = 0; i < 8; i++) {
    int node = i & 1;
    sc *s = with_a_sleeper(i & 2 ? SC_TWO_OF_THREE : SC_NO_QUORUM, SC_ALWAYS);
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

static void damage_to_both_replicas_is_reported_as_a_loss(void **state) {
  (void)state;
  sc *s = with_a_sleeper(SC_TWO_OF_THREE, SC_ALWAYS);
  s->w->n[0].disk.store.get = s->w->n[1].disk.store.get = get_damaged;
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 0);
  assert_true(s->replicas_lost > 0);
  sc_free(s);
}

static void a_side_without_a_copy_starts_a_sleeper_only_for_a_message(void **state) {
  (void)state;
  for (int is_called = 0; is_called < 2; is_called++) {
    sc *s = with_a_sleeper(SC_NO_QUORUM, SC_MEMORY);
    sc_partition(s, "01|2");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(s->w->starts[s->id], 1);
    if (is_called) sc_count_to(s, 2, 0, 1);
    sc_heal(s);
    sc_await_view(s, "012");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 3 + is_called);
    assert_int_equal(s->replicas_lost, is_called);
    sc_free(s);
  }
}

/* Node 3 has last seen the child running. Its next holder, node 2, has seen it fall asleep. */
static void a_caller_that_has_missed_the_sleep_starts_a_child_without_replicas(void **state) {
  (void)state;
  sc *s = sc_new(4, SC_NO_QUORUM, SC_MEMORY);
  sc_found(s);
  s->w->sleep_after = SLEEP_AFTER_MS;
  sc_start(s, 0);
  sc_count_to(s, 3, 0, 3);
  hs_cut(s->w, 0, 3, true);
  hs_ms(s->w, SLEEP_AFTER_MS * 3 / 2);
  assert_int_equal(s->w->runs[s->id], 0);
  sc_crash(s, "01");
  sc_await_view(s, "23");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(s->w->runs[s->id], 0);
  sc_count_to(s, 3, 0, 1);
  assert_true(s->replicas_lost > 0);
  sc_free(s);
}

static void a_sleeper_waits_while_no_replica_is_readable(void **state) {
  (void)state;
  sc *s = with_a_sleeper(SC_TWO_OF_THREE, SC_ALWAYS);
  s->w->n[0].disk.unreadable = s->w->n[1].disk.unreadable = true;
  assert_int_equal(sc_call(s, 2, SC_READ, SC_SILENCE_MS), SC_NO_ANSWER);
  s->w->n[0].disk.unreadable = s->w->n[1].disk.unreadable = false;
  assert_int_equal(sc_read(s, 2, 2 * SC_PATIENCE_MS), 3);
  sc_free(s);
}

/* The counter merges by adding. */
static void a_fork_wakes_a_sleeper(void **state) {
  (void)state;
  sc *s = with_a_sleeper(SC_NO_QUORUM, SC_ALWAYS);
  sc_partition(s, "02|1");
  sc_await_view(s, "1");
  sc_count_to(s, 0, 3, 10);
  sc_count_to(s, 1, 3, 4);
  hs_ms(s->w, 2 * SLEEP_AFTER_MS);
  unsigned starts = s->w->starts[s->id];
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(s->w->starts[s->id], starts + 1);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 10 + 4);
  sc_free(s);
}

static void a_sleeper_does_not_fork_in_a_partition(void **state) {
  (void)state;
  sc *s = with_a_sleeper(SC_NO_QUORUM, SC_MEMORY);
  sc_partition(s, "02|1");
  sc_await_view(s, "1");
  sc_count_to(s, 1, 3, 4);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 3);
  hs_ms(s->w, 2 * SLEEP_AFTER_MS);
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 4);
  assert_int_equal(s->conflicts, 0);
  sc_free(s);
}

/* Node 0 writes the mark before it notices that its replica is unreachable. */
static void a_child_that_falls_asleep_in_a_partition_does_not_fork(void **state) {
  (void)state;
  sc *s = sc_new(3, SC_NO_QUORUM, SC_MEMORY);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  s->w->sleep_after = 1000;
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 3);
  sc_blackhole(s, "02|1");
  sc_await_view(s, "1");
  sc_await_view(s, "02");
  sc_count_to(s, 1, 3, 4);
  hs_ms(s->w, 3000);
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 4);
  assert_int_equal(s->conflicts, 0);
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
      cmocka_unit_test(a_side_without_a_copy_starts_a_sleeper_only_for_a_message),
      cmocka_unit_test(a_caller_that_has_missed_the_sleep_starts_a_child_without_replicas),
      cmocka_unit_test(a_sleeper_waits_while_no_replica_is_readable),
      cmocka_unit_test(a_fork_wakes_a_sleeper),
      cmocka_unit_test(a_sleeper_does_not_fork_in_a_partition),
      cmocka_unit_test(a_child_that_falls_asleep_in_a_partition_does_not_fork),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
