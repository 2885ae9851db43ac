/* Under the default strategy saved states need a majority, and plain children do not. */
#include "scenario.h"

enum { MINUTE_MS = 60000, NO_WAITER = 0 /* the test polls */, SAVED = 5 };

static void a_minority_commits_nothing(void **) {
  for (sc_storage storage = SC_MEMORY; storage <= SC_ALWAYS; storage++) {
    sc *s = sc_new(3, SC_DEFAULT, storage);
    sc_start(s, 0);
    sc_count_to(s, 0, 0, 2);
    sc_partition(s, "0|12");
    sc_await_view(s, "0");
    assert_int_equal(sc_call(s, 0, SC_INCREMENT, SC_SILENCE_MS), SC_NO_ANSWER);
    sc_count_to(s, 1, 2, 4);
    assert_int_equal(sc_read(s, 0, SC_SILENCE_MS), SC_NO_ANSWER);
    sc_heal(s);
    sc_await_view(s, "012");
    assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 4);
    assert_int_equal(s->conflicts + s->replicas_lost + s->errors, 0);
    sc_free(s);
  }
}

static void one_of_two_waits_until_the_crashed_one_is_forgotten(void **) {
  sc *s = sc_new(2, SC_DEFAULT, SC_ALWAYS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  sc_crash(s, "0");
  assert_int_equal(sc_read(s, 1, SC_SILENCE_MS), SC_NO_ANSWER);
  assert_true(sc_awaits(s, 1, 0));
  sc_forget(s, 1, "0");
  sc_count_to(s, 1, 2, 3);
  assert_int_equal(s->replicas_lost + s->majority_lost, 0);
  sc_free(s);
}

static void the_last_member_goes_on_after_graceful_leaves(void **) {
  sc *s = sc_new(3, SC_DEFAULT, SC_ALWAYS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  sc_leave(s, "0");
  sc_count_to(s, 2, 1, 2);
  sc_leave(s, "1");
  sc_count_to(s, 2, 2, 3);
  sc_free(s);
}

/* Node 0 misses the leaves, and takes their new runs for the loss of a majority. Node 4 has joined
 * the later rosters, so the writes on the side of node 0 give way. */
static void writes_under_a_roster_that_gives_way_are_reported(void **) {
  sc *s = sc_new(5, SC_DEFAULT, SC_MEMORY);
  sc_partition(s, "0123|4");
  sc_await_view(s, "0123");
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  sc_partition(s, "0|1234");
  sc_await_view(s, "1234");
  sc_count_to(s, 4, 1, 2);
  sc_leave(s, "123");
  sc_partition(s, "0123|4");
  sc_restart(s, "123");
  hs_ms(s->w, 2 * MINUTE_MS);
  sc_count_to(s, 0, 1, 5);
  int reports = s->majority_lost;
  sc_heal(s);
  sc_await_view(s, "01234");
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 2);
  assert_int_equal(s->majority_lost - reports, 4);
  sc_free(s);
}

/* Node 2 learns that the start has ended, but not why: the others have forgotten the cause. */
static void a_stop_that_has_missed_the_end_of_its_child_does_not_succeed(void **) {
  hs_op stop;
  sc *s = sc_new(3, SC_DEFAULT, SC_MEMORY);
  sc_start(s, 0);
  sc_partition(s, "01|2");
  hs_stop_all(s->w, 0, s->id, 1);
  hs_ms(s->w, 2 * MINUTE_MS);
  assert_int_equal(hs_stop(s->w, 2, &stop, s->id, 1), 0);
  sc_heal(s);
  hs_op_wait(s->w, &stop, 2 * MINUTE_MS);
  assert_int_equal(stop.stopped, 0);
  hs_op_end(&stop);
  sc_free(s);
}

/* The operator cannot forget a name that is in use. */
static void a_member_that_returns_as_an_observer_is_not_awaited(void **) {
  sc *s = sc_new(2, SC_DEFAULT, SC_MEMORY);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  sc_crash(s, "1");
  s->w->config.observes = true;
  sc_restart(s, "1");
  sc_count_to(s, 0, 2, 3);
  sc_free(s);
}

/* ---- Plain children beside a roster */

/* The counter is a plain child from now on. */
static sc *with_a_roster(int nodes) {
  sc *s = sc_new(nodes, SC_DEFAULT, SC_MEMORY);
  sc_found(s);
  s->w->durable = false;
  return s;
}

static void a_minority_runs_and_denies_plain_children(void **) {
  hs_op stop;
  sc *s = with_a_roster(3);
  sc_partition(s, "0|12");
  sc_await_view(s, "0");
  assert_int_equal(sc_call(s, 0, SC_READ, 1000), PH_ENOCHILD);
  assert_int_equal(hs_stop(s->w, 0, &stop, s->id, 1), 0);
  hs_op_wait(s->w, &stop, 1000);
  assert_int_equal(stop.err[0], PH_ENOTFOUND);
  hs_op_end(&stop);
  sc_start(s, 0);
  assert_int_equal(s->w->live[0][s->id], 1);
  hs_stop_all(s->w, 0, s->id, 1);
  sc_free(s);
}

/* The instance of the counter on one of these nodes. */
static ph_child *child_on(sc *s, const char *nodes) {
  for (; *nodes; nodes++)
    if (s->w->live[*nodes - '0'][s->id]) return hs_row(s->w, *nodes - '0', s->id)->child;
  fail_msg("the counter does not run there");
  return NULL;
}

/* As process.saved. 0: nothing was saved. */
static int saved_value(sc *s, const char *nodes) {
  ph_bytes *value = NULL;
  int err = PH_EAGAIN;
  for (int ms = 0; err == PH_EAGAIN && ms < SC_PATIENCE_MS; ms += 10) {
    hs_ms(s->w, 10);
    err = ph_child_saved(child_on(s, nodes), NO_WAITER, &value);
  }
  assert_int_equal(err, 0);
  return value ? value->data[0] : 0;
}

static void save(sc *s, const char *nodes) {
  assert_int_equal(saved_value(s, nodes), 0);
  ph_child *c = child_on(s, nodes);
  assert_int_equal(ph_child_save(c, NO_WAITER, &(uint8_t){SAVED}, 1), 0);
  hs_ms(s->w, 1000);
  assert_true(ph_hub_is_committed(c->proc));
}

static bool drop_pull(void *, hs_node *, uint64_t, const uint8_t *p, size_t len) {
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  ph_reader_init(&r, p, len);
  return !ph_r_array(&r, &fields) && !ph_r_uint(&r, &type) && type == PH_H_PULL;
}

/* Node 0 is the arbiter, and gets the claims late. Either start may be the one that the registry
 * prefers. */
static void of_two_starts_the_one_that_has_saved_stays(void **) {
  for (int is_minority_younger = 0; is_minority_younger < 2; is_minority_younger++) {
    sc *s = with_a_roster(3);
    sc_crash(s, is_minority_younger ? "0" : "1"); /* a younger hub has higher numbers */
    sc_restart(s, is_minority_younger ? "0" : "1");
    hs_ms(s->w, SC_SILENCE_MS);
    sc_partition(s, "0|12");
    sc_await_view(s, "0");
    sc_await_view(s, "12");
    sc_start(s, 0);
    sc_start(s, 1);
    save(s, "12");
    s->w->hooks.frame = drop_pull;
    sc_heal(s);
    hs_ms(s->w, 1000);
    s->w->hooks.frame = NULL;
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(saved_value(s, "012"), SAVED);
    assert_int_equal(s->conflicts, 0);
    sc_free(s);
  }
}

static void a_stop_by_a_minority_that_has_missed_the_first_save_is_reported(void **) {
  sc *s = with_a_roster(3);
  sc_start(s, 0);
  sc_partition(s, "0|12");
  hs_ms(s->w, SC_SILENCE_MS);
  hs_stop_all(s->w, 0, s->id, 1);
  save(s, "12");
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(s->w->runs[s->id], 0);
  assert_int_equal(s->conflicts, 1);
  sc_free(s);
}

static void a_stop_that_commits_its_tombstone_reports_nothing(void **) {
  sc *s = with_a_roster(3);
  sc_start(s, 0);
  sc_partition(s, "0|12");
  hs_ms(s->w, SC_SILENCE_MS);
  save(s, "12");
  hs_stop_all(s->w, 1, s->id, 1);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(s->w->runs[s->id], 0);
  assert_int_equal(s->conflicts + s->errors, 0);
  sc_free(s);
}

/* Node 4 has asked for the start, and node 3 misses the stop. */
static void forgetting_a_node_during_a_partition_brings_no_stopped_child_back(void **) {
  for (int is_durable = 0; is_durable < 2; is_durable++) {
    sc *s = with_a_roster(5);
    s->w->durable = is_durable;
    sc_start(s, 4);
    sc_partition(s, "0124|3");
    sc_crash(s, "4");
    sc_await_view(s, "012");
    hs_stop_all(s->w, 0, s->id, 1);
    sc_forget(s, 0, "4");
    hs_ms(s->w, 3 * MINUTE_MS);
    sc_heal(s);
    sc_await_view(s, "0123");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(s->w->runs[s->id], 0);
    sc_free(s);
  }
}

static void meet_again(sc *s) {
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
}

static void a_stop_reports_no_copy_that_is_only_old(void **) {
  sc *s = sc_new(3, SC_DEFAULT, SC_ALWAYS);
  for (int node = 0; node < 2; node++) {
    const char *name = node ? "1" : "0";
    sc_start(s, 2);
    sc_count_to(s, 2, 0, 1);
    sc_crash(s, name);
    sc_await_view(s, node ? "02" : "12");
    hs_stop_all(s->w, 2, s->id, 1);
    sc_restart(s, name);
    meet_again(s);
    assert_int_equal(s->w->runs[s->id], 0);
  }
  assert_int_equal(s->conflicts + s->errors, 0);
  sc_free(s);
}

/* A pair that has answered a later claim is not needed again. */
static void crashes_one_at_a_time_report_no_loss(void **) {
  sc *s = sc_new(5, SC_DEFAULT, SC_MEMORY);
  sc_found(s);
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

/* A change reaches the disk of only one node of the pair. That node is down while the child
 * continues from the other node's copy. */
static void an_unacknowledged_write_is_dropped_without_a_report(void **) {
  for (int writer = 0; writer < 2; writer++) {
    sc *s = sc_new(3, SC_DEFAULT, SC_ALWAYS);
    sc_found(s);
    sc_start(s, 0);
    sc_count_to(s, 0, 0, 1);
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

static bool is_being_deleted(hs *w, void *id) {
  const ph_row *r = hs_row(w, 0, *(int *)id);
  return r && r->child && r->child->state == PH_CH_COMMITTING;
}

static void a_start_that_the_other_side_may_have_deleted_is_not_acknowledged(void **) {
  hs_op start;
  sc *s = sc_new(3, SC_DEFAULT, SC_MEMORY);
  sc_found(s);
  s->w->n[0].refuses = HS_KIND('o');
  assert_int_equal(hs_start(s->w, 2, &start, s->id, 1, "ok", "permanent"), 0);
  assert_true(hs_until(s->w, is_being_deleted, &s->id, SC_PATIENCE_MS));
  sc_blackhole(s, "01|2");
  hs_op_wait(s->w, &start, SC_PATIENCE_MS);
  assert_int_equal(start.started, 0);
  hs_op_end(&start);
  sc_free(s);
}

static bool has_entered_the_cluster(hs *w, void *) {
  return w->n[2].hub->durable.cluster.id != 0;
}

static bool knows_the_child(hs *w, void *arg) {
  const sc *s = arg;
  return ph_hub_find(w->n[2].hub, s->name, strlen(s->name)) != NULL;
}

/* Node 2 has restarted, and is cut off before it has copied the tables of the cluster. */
static void a_node_that_is_cut_off_while_it_joins_commits_nothing(void **) {
  sc *s = sc_new(3, SC_DEFAULT, SC_MEMORY);
  sc_found(s);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, SAVED);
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
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SC_NO_ANSWER);
  meet_again(s);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SAVED);
  assert_int_equal(s->conflicts, 0);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_minority_commits_nothing),
      cmocka_unit_test(one_of_two_waits_until_the_crashed_one_is_forgotten),
      cmocka_unit_test(the_last_member_goes_on_after_graceful_leaves),
      cmocka_unit_test(writes_under_a_roster_that_gives_way_are_reported),
      cmocka_unit_test(a_stop_that_has_missed_the_end_of_its_child_does_not_succeed),
      cmocka_unit_test(a_member_that_returns_as_an_observer_is_not_awaited),
      cmocka_unit_test(a_minority_runs_and_denies_plain_children),
      cmocka_unit_test(of_two_starts_the_one_that_has_saved_stays),
      cmocka_unit_test(a_stop_by_a_minority_that_has_missed_the_first_save_is_reported),
      cmocka_unit_test(a_stop_that_commits_its_tombstone_reports_nothing),
      cmocka_unit_test(forgetting_a_node_during_a_partition_brings_no_stopped_child_back),
      cmocka_unit_test(a_stop_reports_no_copy_that_is_only_old),
      cmocka_unit_test(crashes_one_at_a_time_report_no_loss),
      cmocka_unit_test(an_unacknowledged_write_is_dropped_without_a_report),
      cmocka_unit_test(a_start_that_the_other_side_may_have_deleted_is_not_acknowledged),
      cmocka_unit_test(a_node_that_is_cut_off_while_it_joins_commits_nothing),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
