/* Without a quorum strategy both sides of a partition write. The counter merges by adding. */
#include "hub/durable/paxos/writer.h"
#include "scenario.h"

/* Both sides continue from the count 1. Nodes 0 and 2 count to 10, and node 1 to 3. */
static sc *with_a_fork(sc_storage storage) {
  sc *s = sc_new(3, SC_OLD_MODE, storage);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  sc_partition(s, "02|1");
  sc_await_view(s, "1");
  sc_count_to(s, 0, 1, 10);
  sc_count_to(s, 1, 1, 3);
  return s;
}

static void meet_again(sc *s) {
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
}

static void both_sides_of_a_partition_are_merged_once(void **state) {
  (void)state;
  sc *s = with_a_fork(SC_MEMORY);
  meet_again(s);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 10 + 3);
  assert_int_equal(s->conflicts + s->errors, 0);
  sc_free(s);
}

static void a_fork_that_is_not_merged_is_reported_and_kept(void **state) {
  (void)state;
  sc *s = with_a_fork(SC_ALWAYS);
  s->w->declines_forks = true;
  meet_again(s);
  int64_t count = sc_read(s, 2, SC_PATIENCE_MS);
  assert_true(count == 10 || count == 3);
  assert_int_equal(s->conflicts, 1);
  assert_int_equal(s->errors, 1);
  assert_int_equal(s->w->n[0].hub->stats.dropped_states, 1);
  sc_crash(s, "0");
  sc_restart(s, "0");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_discarded(s, 0), 10 + 3 - count);
  sc_free(s);
}

static void a_stop_reports_the_fork_of_a_node_that_was_down(void **state) {
  (void)state;
  sc *s = with_a_fork(SC_ALWAYS);
  sc_crash(s, "1");
  hs_stop_all(s->w, 0, s->id, 1);
  sc_heal(s);
  sc_restart(s, "1");
  meet_again(s);
  assert_int_equal(s->w->runs[s->id], 0);
  assert_int_equal(s->conflicts, 1);
  assert_int_equal(sc_discarded(s, 1), 3);
  sc_free(s);
}

static void a_stop_reports_no_copy_that_is_only_old(void **state) {
  (void)state;
  sc *s = with_a_fork(SC_ALWAYS);
  meet_again(s);
  for (int node = 0; node < 2; node++) {
    const char *name = node ? "1" : "0";
    if (node) sc_start(s, 2);
    assert_true(sc_call(s, 2, SC_INCREMENT, SC_PATIENCE_MS) > 0);
    sc_crash(s, name);
    sc_await_view(s, node ? "02" : "12");
    hs_stop_all(s->w, 2, s->id, 1);
    sc_restart(s, name);
    meet_again(s);
  }
  assert_int_equal(s->conflicts + s->errors, 0);
  sc_free(s);
}

static bool is_merging(hs *w, void *arg) {
  const ph_reg *reg = hs_row(w, 0, ((sc *)arg)->id)->reg;
  return reg->writer && reg->writer->forks;
}

/* Node 1 has the only copy of the fork, and becomes the second of the new claim. */
static void a_fork_survives_an_owner_that_crashes_before_merging_it(void **state) {
  (void)state;
  sc *s = with_a_fork(SC_MEMORY);
  PH_EACH(hs_kid, k, &s->w->n[0].kids, list) k->kind = 'h'; /* it reads no message any more */
  sc_heal(s);
  assert_true(hs_until(s->w, is_merging, s, SC_PATIENCE_MS));
  hs_ms(s->w, 100);
  sc_crash(s, "0");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 10 + 3);
  sc_free(s);
}

/* Slow links are no partition, so the two halves must not diverge. */
static void a_claim_waits_for_all_members_in_view(void **state) {
  (void)state;
  sc *s = sc_new(4, SC_OLD_MODE, SC_MEMORY);
  sc_found(s);
  for (int a = 0; a < 2; a++)
    for (int b = 2; b < 4; b++) ph_memnet_delay(s->w->net, a, b, 50000, 50000);
  sc_handle *owner = sc_put(s, 0, 1, 1, SC_PATIENCE_MS);
  assert_non_null(owner);
  sc_close(owner);
  assert_int_equal(sc_get(s, 2, 3, SC_PATIENCE_MS), 1);
  sc_free(s);
}

/* A pair that has answered a later claim is not needed again. */
static void crashes_one_at_a_time_report_no_loss(void **state) {
  (void)state;
  sc *s = sc_new(4, SC_OLD_MODE, SC_MEMORY);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  sc_start(s, 0);
  for (int node = 0; node < 2; node++) {
    sc_count_to(s, 3, node, node + 1);
    hs_crash(s->w, node);
    hs_ms(s->w, 20);
  }
  assert_int_equal(sc_read(s, 3, SC_PATIENCE_MS), 2);
  assert_int_equal(s->replicas_lost + s->errors, 0);
  sc_free(s);
}

/* Of node 0. A write that is under way would otherwise survive the crash by chance. */
static void crash_without_last_write(sc *s, const char *nodes) {
  hs_disk *disk = &s->w->n[0].disk;
  disk->fails = PH_ESTORAGE;
  sc_crash(s, nodes);
  disk->fails = 0;
  disk->least_ms = 0;
}

/* The first change under an epoch reaches the disk of only one node of the pair. That node is down
 * while the child continues from the other node's copy. */
static void an_unacknowledged_write_is_no_fork(void **state) {
  (void)state;
  for (int writer = 0; writer < 2; writer++) {
    sc *s = sc_new(3, SC_OLD_MODE, SC_ALWAYS);
    sc_found(s);
    sc_start(s, 0);
    sc_count_to(s, 0, 0, 1);
    sc_crash(s, "012"); /* for an epoch without a change */
    sc_restart(s, "012");
    meet_again(s);
    if (writer == 0) sc_blackhole(s, "0|12");
    if (writer == 1) s->w->n[0].disk.least_ms = 1000;
    assert_int_equal(sc_call(s, 0, SC_INCREMENT, 50), SC_NO_ANSWER);
    crash_without_last_write(s, writer ? "10" : "0");
    if (writer == 1) sc_restart(s, "0");
    sc_await_view(s, writer ? "02" : "12");
    sc_count_to(s, 2, 1, 5);
    sc_heal(s);
    sc_restart(s, writer ? "1" : "0");
    meet_again(s);
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 5);
    assert_int_equal(s->conflicts + s->errors, 0);
    sc_free(s);
  }
}

/* Both sides often notice a partition in the same millisecond, and then claim with the same
 * counter. Only the second of the shorter fork is there when the partition heals. */
static void a_fork_with_the_same_counter_is_merged(void **state) {
  (void)state;
  sc *s = sc_new(4, SC_OLD_MODE, SC_ALWAYS);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  for (int node = 0; node < 4; node++)
    s->w->n[node].hub->durable.registers.counter = PH_COUNTER_MOST / 2; /* ahead of all clocks */
  sc_partition(s, "02|13");
  sc_await_view(s, "02");
  sc_await_view(s, "13");
  sc_count_to(s, 0, 1, 10);
  sc_count_to(s, 1, 1, 3);
  assert_int_equal(hs_row(s->w, 0, s->id)->reg->writer->epoch.counter,
                   hs_row(s->w, 1, s->id)->reg->writer->epoch.counter);
  hs_pause(s->w, 1, true);
  sc_heal(s);
  sc_await_view(s, "023");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_crash(s, "1");
  sc_restart(s, "1");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 10 + 3);
  assert_int_equal(s->conflicts + s->errors, 0);
  sc_free(s);
}

/* A copy has a change that one node acknowledged alone, and then an unacknowledged one. The entry
 * for the latter does not show that the former is included. */
static void a_forgotten_change_before_an_unacknowledged_one_is_reported(void **state) {
  (void)state;
  sc *s = sc_new(1, SC_OLD_MODE, SC_MEMORY);
  const ph_env *env = s->w->n[0].hub->env;
  ph_epoch alone = {1, 7, 0}, unacknowledged = {2, 7, 8};
  for (int is_included = 0; is_included < 2; is_included++) {
    ph_lineage old = {0}, current = {0};
    ph__lineage_add_change(&old, alone);
    ph__lineage_add_change(&old, unacknowledged);
    ph_copy copy = {.kind = PH_COPY_VALUE, .epoch = unacknowledged};
    assert_int_equal(ph__lineage_pack(env, &old, &copy.lineage), 0);
    if (is_included) ph__lineage_add_change(&current, unacknowledged);
    ph__lineage_add_unchanged(&current, unacknowledged, false);
    for (uint64_t counter = 3; current.count < PH_LINEAGE_MOST; counter++)
      ph__lineage_add_change(&current, (ph_epoch){counter, 8, 9});
    assert_true(ph__lineage_includes(&current, &copy));
    assert_int_equal(ph__lineage_has_forgotten(&current, &copy), !is_included);
    ph_bytes_unref(env, copy.lineage);
  }
  sc_free(s);
}

/* The increment to 2 reaches the disk of one node of the pair, whose side continues from it. */
static void an_unacknowledged_write_that_one_side_has_answered_from_is_a_fork(void **state) {
  (void)state;
  for (int variant = 0; variant < 4; variant++) {
    int writer = variant % 2;
    sc *s = sc_new(4, SC_OLD_MODE, SC_ALWAYS);
    sc_found(s);
    hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
    sc_start(s, 0);
    sc_count_to(s, 0, 0, 1);
    if (variant >= 2) { /* for an epoch without a change */
      sc_crash(s, "0123");
      sc_restart(s, "0123");
      sc_await_view(s, "0123");
      hs_ms(s->w, SC_SILENCE_MS);
    }
    if (writer == 0) sc_blackhole(s, "03|12");
    if (writer == 1) s->w->n[0].disk.least_ms = 1000;
    assert_int_equal(sc_call(s, 0, SC_INCREMENT, 50), SC_NO_ANSWER);
    sc_blackhole(s, "03|12");
    crash_without_last_write(s, "0");
    sc_restart(s, "0");
    sc_await_view(s, "12");
    assert_int_equal(sc_read(s, writer ? 2 : 3, 4 * SC_PATIENCE_MS), 2);
    assert_int_equal(sc_read(s, writer ? 3 : 2, 4 * SC_PATIENCE_MS), 1);
    sc_count_to(s, writer ? 3 : 2, 1, 5);
    sc_heal(s);
    sc_await_view(s, "0123");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 5 + 2);
    sc_free(s);
  }
}

static bool is_deleted(hs *w, void *handle) {
  (void)w;
  return ((const ph_handle *)handle)->state == PH_HANDLE_DELETED;
}

/* Each handle has a start of its own, as when both sides of a partition have started the child. */
static void a_stop_keeps_the_state_of_a_start_that_it_does_not_end(void **state) {
  (void)state;
  sc *s = sc_new(3, SC_OLD_MODE, SC_MEMORY);
  sc_found(s);
  sc_close(sc_put(s, 1, 0, 7, SC_PATIENCE_MS));
  sc_handle *stopped = sc_open(s, 0, 1);
  ph__handle_remove(&stopped->handle, PH_CAUSE_STOP);
  assert_true(sc_until(s, is_deleted, &stopped->handle, SC_PATIENCE_MS));
  sc_close(stopped);
  assert_int_equal(sc_get(s, 2, 1, SC_PATIENCE_MS), 7);
  sc_free(s);
}

static void a_stop_reports_the_state_that_it_has_taken_from_a_live_start(void **state) {
  (void)state;
  sc *s = sc_new(3, SC_OLD_MODE, SC_MEMORY);
  sc_found(s);
  sc_close(sc_put(s, 1, 0, 7, SC_PATIENCE_MS));
  sc_handle *stopped = sc_put(s, 0, 1, 8, SC_PATIENCE_MS);
  ph__handle_remove(&stopped->handle, PH_CAUSE_STOP);
  assert_true(sc_until(s, is_deleted, &stopped->handle, SC_PATIENCE_MS));
  sc_close(stopped);
  sc_ms(s, 100);
  assert_int_equal(s->conflicts, 1);
  sc_free(s);
}

static bool is_being_deleted(hs *w, void *id) {
  const ph_row *r = hs_row(w, 0, *(int *)id);
  return r && r->child && r->child->state == PH_CH_COMMITTING;
}

static void a_start_that_the_other_side_may_have_deleted_is_not_acknowledged(void **state) {
  (void)state;
  hs_op start;
  sc *s = sc_new(3, SC_OLD_MODE, SC_MEMORY);
  sc_found(s);
  s->w->n[0].refuses = HS_KIND('o');
  assert_int_equal(hs_start(s->w, 2, &start, s->id, 1, "ok", "permanent"), 0);
  assert_true(hs_until(s->w, is_being_deleted, &s->id, SC_PATIENCE_MS));
  sc_blackhole(s, "01|2");
  hs_op_wait(s->w, &start, SC_PATIENCE_MS);
  assert_int_equal(s->w->live[2][s->id], 1);
  assert_int_equal(start.started, 0);
  hs_op_end(&start);
  sc_free(s);
}

static bool has_entered_the_cluster(hs *w, void *arg) {
  (void)arg;
  return w->n[2].hub->durable.cluster.id != 0;
}

static bool knows_the_child(hs *w, void *arg) {
  const sc *s = arg;
  return ph_hub_find(w->n[2].hub, s->name, strlen(s->name)) != NULL;
}

/* Node 2 has restarted, and is cut off before it has copied the tables of the cluster. It founds
 * the cluster again, and runs the child that it has learnt of. */
static void the_state_of_a_node_that_is_cut_off_while_it_joins_is_merged(void **state) {
  (void)state;
  sc *s = sc_new(3, SC_OLD_MODE, SC_MEMORY);
  sc_found(s);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 10);
  sc_crash(s, "2");
  sc_await_view(s, "01");
  ph_memnet_delay(s->w->net, 1, 2, 5000, 5000);
  sc_restart(s, "2");
  assert_true(hs_until(s->w, has_entered_the_cluster, NULL, SC_PATIENCE_MS));
  hs_cut(s->w, 0, 2, true); /* it copies the tables from node 0, and the registry from node 1 */
  assert_true(hs_until(s->w, knows_the_child, s, SC_PATIENCE_MS));
  assert_int_equal(s->w->n[2].hub->durable.roster.number, 0);
  sc_partition(s, "01|2");
  sc_await_view(s, "2");
  sc_count_to(s, 2, 0, 3);
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 10 + 3);
  assert_int_equal(s->conflicts, 0);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(both_sides_of_a_partition_are_merged_once),
      cmocka_unit_test(a_fork_that_is_not_merged_is_reported_and_kept),
      cmocka_unit_test(a_stop_reports_the_fork_of_a_node_that_was_down),
      cmocka_unit_test(a_stop_reports_no_copy_that_is_only_old),
      cmocka_unit_test(a_fork_survives_an_owner_that_crashes_before_merging_it),
      cmocka_unit_test(a_claim_waits_for_all_members_in_view),
      cmocka_unit_test(a_stop_keeps_the_state_of_a_start_that_it_does_not_end),
      cmocka_unit_test(a_stop_reports_the_state_that_it_has_taken_from_a_live_start),
      cmocka_unit_test(a_start_that_the_other_side_may_have_deleted_is_not_acknowledged),
      cmocka_unit_test(crashes_one_at_a_time_report_no_loss),
      cmocka_unit_test(an_unacknowledged_write_is_no_fork),
      cmocka_unit_test(an_unacknowledged_write_that_one_side_has_answered_from_is_a_fork),
      cmocka_unit_test(a_fork_with_the_same_counter_is_merged),
      cmocka_unit_test(a_forgotten_change_before_an_unacknowledged_one_is_reported),
      cmocka_unit_test(the_state_of_a_node_that_is_cut_off_while_it_joins_is_merged),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
