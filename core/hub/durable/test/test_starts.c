/* Where the registry meets the register: a state ends with its own start, and only then. */
#include "scenario.h"

static void with_each_strategy(void (*scenario)(sc *s)) {
  for (int kind = 0; kind < SC_KINDS; kind++) {
    sc *s = sc_new(3, sc_kinds[kind], SC_ALWAYS);
    scenario(s);
    sc_free(s);
  }
}

#define SCENARIO(name)                                                                             \
  static void name##_in(sc *s);                                                                    \
  static void name(void **state) {                                                                 \
    (void)state;                                                                                   \
    with_each_strategy(name##_in);                                                                 \
  }                                                                                                \
  static void name##_in(sc *s)

static void expect_a_fresh_state(sc *s) {
  sc_start(s, 2);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 0);
}

SCENARIO(a_stop_deletes_the_state) {
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  hs_stop_all(s->w, 2, s->id, 1);
  expect_a_fresh_state(s);
}

SCENARIO(the_end_of_a_child_deletes_its_state) {
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  assert_int_equal(sc_call(s, 2, SC_FINISH, SC_PATIENCE_MS), 2);
  hs_ms(s->w, 100);
  expect_a_fresh_state(s);
}

SCENARIO(a_changed_static_spec_keeps_the_state) {
  hs_release(s->w, 0, s->id, 1, "o");
  hs_ms(s->w, 1000);
  sc_count_to(s, 0, 0, 2);
  hs_release(s->w, 2, s->id, 2, "s");
  hs_ms(s->w, 1000);
  assert_int_equal(PH_FIRST(hs_kid, &s->w->n[0].kids, list)->kind, 's');
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 2);
}

/* When clusters merge, two starts can end each other. Under a quorum only a tombstone ends a child,
 * so the child returns from its register. */
static void a_static_child_that_returns_from_its_register_stays_static(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  for (int node = 0; node < 3; node++) hs_release(s->w, node, s->id, 0, "o");
  hs_ms(s->w, 1000);
  sc_count_to(s, 0, 0, 2);
  ph_row *row = hs_row(s->w, 0, s->id);
  assert_int_equal(ph__end(s->w->n[0].hub, row, row->live->num), 0);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 2);
  hs_stop_all(s->w, 0, s->id, 1);
  hs_release(s->w, 1, s->id, 0, "o");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(s->w->runs[s->id], 0);
  sc_free(s);
}

/* A storage that lacks writes turns its copies into imports, which end with their start. */
static void a_changed_static_spec_keeps_an_imported_state(void **) {
  sc *s = sc_new(1, SC_DEFAULT, SC_ALWAYS);
  hs_release(s->w, 0, s->id, 1, "o");
  hs_ms(s->w, 1000);
  sc_count_to(s, 0, 0, 2);
  sc_crash(s, "0");
  s->w->n[0].disk.store.is_incomplete = true;
  sc_restart(s, "0");
  hs_release(s->w, 0, s->id, 2, "s");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(PH_FIRST(hs_kid, &s->w->n[0].kids, list)->kind, 's');
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 2);
  sc_free(s);
}

/* The requester hears nothing, while the child answers another caller. */
SCENARIO(a_start_that_times_out_is_not_withdrawn) {
  hs_op op;
  const ph_op_options usual = hs_options;
  sc_found(s);
  for (int node = 0; node < 2; node++) hs_cut_way(s->w, node, 2, true);
  hs_options.timeout = hs_options.await_timeout = 1000;
  assert_int_equal(hs_start(s->w, 2, &op, s->id, 1, "ok", "permanent"), 0);
  hs_options = usual;
  hs_ms(s->w, 100);
  sc_count_to(s, 1, 0, 2);
  hs_op_wait(s->w, &op, SC_PATIENCE_MS);
  assert_int_equal(op.failed, 1);
  hs_op_end(&op);
  sc_heal(s);
  hs_ms(s->w, 100);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 2);
}

/* ---- Rollbacks */

static void note_done(void *done, ph_op *) {
  *(bool *)done = true;
}

static bool is_done(hs *, void *done) {
  return *(bool *)done;
}

/* Node 2 starts the counter together with a child that never answers, and so rolls both back. */
static ph_op *start_in_vain(sc *s, bool *done) {
  ph_hub *h = s->w->n[2].hub;
  ph_op *op = ph_op_new(h, PH_OP_START, 2);
  ph_op_options options = {.timeout = 5000, .await_timeout = 60000, .rollback = true};
  ph_spec *counter = hs_spec(s->w, h, "ok", "permanent");
  assert_int_equal(ph_op_add(op, s->name, strlen(s->name), counter, NULL), 0);
  assert_int_equal(ph_op_add(op, "c0", 2, hs_spec(s->w, h, "never", "permanent"), NULL), 0);
  *done = false;
  assert_int_equal(ph_op_submit(op, &options, note_done, done), 0);
  hs_ms(s->w, 500);
  return op;
}

static void await_rollback(sc *s, ph_op *op, bool *done) {
  assert_false(*done);
  assert_true(hs_until(s->w, is_done, done, SC_PATIENCE_MS));
  assert_true(ph_op_rolled_back(op));
  ph_op_free(op);
  hs_ms(s->w, 3000);
}

SCENARIO(a_rollback_deletes_the_state_of_its_own_start) {
  bool done;
  ph_op *op = start_in_vain(s, &done);
  sc_count_to(s, 1, 0, 2);
  await_rollback(s, op, &done);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), PH_ENOCHILD);
  expect_a_fresh_state(s);
}

SCENARIO(a_rollback_spares_the_state_of_an_earlier_start) {
  bool done;
  sc_start(s, 0);
  sc_count_to(s, 1, 0, 2);
  await_rollback(s, start_in_vain(s, &done), &done);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 2);
}

SCENARIO(a_rollback_spares_the_state_of_a_later_start) {
  bool done;
  ph_op *op = start_in_vain(s, &done);
  sc_count_to(s, 1, 0, 5);
  hs_stop_all(s->w, 1, s->id, 1);
  sc_start(s, 1);
  sc_count_to(s, 1, 0, 2);
  await_rollback(s, op, &done);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 2);
}

/* Each side of a partition has started the child. That of the minority is rolled back. */
static void a_rollback_spares_the_start_from_another_side(void **) {
  bool done;
  sc *s = sc_new(3, SC_DEFAULT, SC_MEMORY);
  sc_partition(s, "01|2");
  sc_await_view(s, "01");
  sc_await_view(s, "2");
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  ph_op *op = start_in_vain(s, &done);
  assert_non_null(hs_row(s->w, 2, s->id)->live);
  sc_heal(s);
  sc_await_view(s, "012");
  await_rollback(s, op, &done);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 2);
  sc_free(s);
}

/* Node 0 has missed the start, and has a quorum only with a stalled node. When that node resumes,
 * its running instances are known before its registry has been compared. */
static void a_node_that_has_missed_a_start_does_not_deny_the_child(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  hs_pause(s->w, 0, true);
  sc_await_view(s, "12");
  sc_start(s, 1);
  sc_count_to(s, 1, 0, 2);
  hs_away(s->w, 2, SC_SILENCE_MS);
  hs_ms(s->w, 500);
  hs_pause(s->w, 1, true);
  hs_ms(s->w, SC_SILENCE_MS / 3);
  hs_pause(s->w, 0, false);
  hs_ms(s->w, SC_SILENCE_MS / 2);
  assert_int_equal(sc_call(s, 0, SC_READ, SC_PATIENCE_MS), 2);
  sc_free(s);
}

static void choose_id_for_nodes_1_2_0(sc *s) {
  for (int homes[3] = {0}; homes[0] != 1 || homes[1] != 2 || homes[2] != 0;) {
    snprintf(s->name, sizeof s->name, "c%d", ++s->id);
    hs_homes(s->w, s->name, strlen(s->name), 0, 3, homes);
  }
}

/* The news of the start has not reached node 0 when its sender crashes. Only node 2 has it. */
static void read_after_missed_news(bool second_stalls) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  choose_id_for_nodes_1_2_0(s);
  hs_ms(s->w, SC_SILENCE_MS);
  hs_cut(s->w, 0, 1, true);
  sc_start(s, 1);
  sc_count_to(s, 1, 0, 2);
  assert_null(ph_hub_find(s->w->n[0].hub, s->name, strlen(s->name)));
  if (second_stalls) hs_away(s->w, 2, SC_SILENCE_MS);
  sc_crash(s, "1");
  while (s->w->n[0].hub->members.others == 2) hs_ms(s->w, 1);
  assert_int_equal(sc_call(s, 0, SC_READ, SC_PATIENCE_MS), 2);
  sc_free(s);
}

static void a_node_that_lacks_the_news_of_a_start_does_not_deny_the_child(void **) {
  read_after_missed_news(false);
  read_after_missed_news(true);
}

/* Node 0 becomes the arbiter. Only nodes 3 and 4 can tell it of the child. */
static sc *with_child_unknown_to_node_0(void) {
  sc *s = sc_new(5, SC_THREE_OF_FIVE, SC_ALWAYS);
  sc_found(s);
  choose_id_for_nodes_1_2_0(s);
  hs_ms(s->w, SC_SILENCE_MS);
  for (int i = 1; i <= 2; i++) hs_cut(s->w, 0, i, true);
  sc_start(s, 1);
  sc_count_to(s, 1, 0, 2);
  assert_null(ph_hub_find(s->w->n[0].hub, s->name, strlen(s->name)));
  return s;
}

static void a_new_arbiter_compares_its_registry_before_it_denies_a_child(void **) {
  sc *s = with_child_unknown_to_node_0();
  sc_crash(s, "12");
  assert_int_equal(sc_call(s, 0, SC_READ, SC_SILENCE_MS), SC_NO_ANSWER);
  sc_restart(s, "2");
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 2);
  sc_free(s);
}

static void so_does_the_successor_of_a_stalled_arbiter(void **) {
  for (uint64_t ms = 0; ms < 3000; ms += 250) {
    sc *s = with_child_unknown_to_node_0();
    hs_ms(s->w, ms);
    for (int i = 1; i <= 2; i++) hs_away(s->w, i, 2 * SC_SILENCE_MS);
    assert_int_not_equal(sc_call(s, 0, SC_READ, SC_SILENCE_MS), PH_ENOCHILD);
    sc_free(s);
  }
}

/* The quorum is lost at some moment of a stop, but the roster keeps a majority that can purge. */
static void a_tombstone_is_kept_until_its_start_has_ended(void **) {
  for (uint64_t us = 0; us < 1000; us += 200) {
    sc *s = sc_new(3, "static_quorum quorum_size=3 startup_confirm=true", SC_MEMORY);
    hs_op stop;
    sc_found(s);
    sc_start(s, 0);
    sc_count_to(s, 0, 0, 3);
    ph_memnet_delay(s->w->net, 0, 1, 400, 400);
    assert_int_equal(hs_stop(s->w, 0, &stop, s->id, 1), 0);
    for (uint64_t end = ph_memnet_now(s->w->net) + 1000 * us; ph_memnet_now(s->w->net) < end;) {
      hs_ms(s->w, 0);
      ph_memnet_advance(s->w->net, ph_memnet_now(s->w->net) + 10000);
    }
    hs_away(s->w, 0, 100); /* it then learns of the commit and of the crash in one turn */
    sc_crash(s, "2");
    hs_ms(s->w, 4 * SC_SILENCE_MS);
    sc_restart(s, "2");
    sc_await_view(s, "012");
    int64_t count = sc_read(s, 0, SC_PATIENCE_MS);
    if (count != PH_ENOCHILD) assert_int_equal(count, 3);
    hs_op_end(&stop);
    sc_free(s);
  }
}

/* Node 0 returns from a pause with an instance that is still starting, and has been replaced. */
static void a_child_ends_although_an_outdated_instance_is_starting(void **) {
  sc *s = sc_new(3, SC_ANY_SIDE, SC_ALWAYS);
  hs_op start;
  sc_found(s);
  s->w->slow_start_ms = 2 * SC_PATIENCE_MS;
  assert_int_equal(hs_start(s->w, 1, &start, s->id, 1, "slow", "transient"), 0);
  hs_ms(s->w, 500);
  hs_pause(s->w, 0, true);
  s->w->slow_start_ms = 1;
  sc_await_view(s, "12");
  sc_count_to(s, 1, 0, 2);
  hs_pause(s->w, 0, false);
  sc_await_view(s, "012");
  PH_EACH_SAFE(hs_kid, k, &s->w->n[1].kids, list)
    if (k->id == s->id) hs_kid_end(k, "normal");
  hs_ms(s->w, 3 * SC_PATIENCE_MS);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), PH_ENOCHILD);
  hs_op_end(&start);
  sc_free(s);
}

/* The first start waits for its claim, because no disk can store that. It may never take effect. */
static void a_start_that_waits_for_an_undecided_one_times_out(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  hs_op first, second;
  sc_found(s);
  hs_ms(s->w, SC_SILENCE_MS);
  for (int i = 0; i < 3; i++) s->w->n[i].disk.fails = PH_EDISKFULL;
  assert_int_equal(hs_start(s->w, 1, &first, s->id, 1, "ok", "permanent"), 0);
  hs_ms(s->w, 1);
  hs_options.check_existing = false;
  assert_int_equal(hs_start(s->w, 2, &second, s->id, 1, "ok", "permanent"), 0);
  hs_options.check_existing = true;
  hs_op_wait(s->w, &second, SC_PATIENCE_MS);
  ph_op_row row;
  ph_op_row_get(second.op, 0, &row);
  assert_int_equal(s->w->starts[s->id], 0);
  assert_int_equal(row.err, PH_ENODETIMEOUT);
  hs_op_end(&first);
  hs_op_end(&second);
  sc_free(s);
}

static void fill_disk(sc *s, int node) {
  s->w->n[node].disk.fails = PH_EDISKFULL;
  ph__cluster_unstored(s->w->n[node].hub); /* a write, by which the node notices */
  hs_ms(s->w, 1000);
}

/* The pair's disks fill last, so no majority can store a claim for another pair.
 * Only the requester's disk records the stop. */
static void stop_with_a_full_pair(const char *strategy, const char *crashing) {
  sc *s = sc_new(5, strategy, SC_ALWAYS);
  sc_found(s);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 3);
  hs_ms(s->w, SC_SILENCE_MS);
  for (int node = 3; node >= 0; node--) fill_disk(s, node);
  hs_stop_all(s->w, 4, s->id, 1);
  sc_crash(s, crashing);
  for (int node = 0; node < 4; node++) s->w->n[node].disk.fails = 0;
  sc_restart(s, crashing);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 4, SC_PATIENCE_MS), PH_ENOCHILD);
  assert_int_equal(s->w->starts[s->id], 1);
  expect_a_fresh_state(s);
  sc_free(s);
}

static void a_stop_lasts_although_no_disk_has_its_tombstone(void **) {
  const char *const strategies[] = {SC_THREE_OF_FIVE, SC_DEFAULT};
  for (size_t i = 0; i < sizeof strategies / sizeof *strategies; i++) {
    stop_with_a_full_pair(strategies[i], "01234");
    stop_with_a_full_pair(strategies[i], "01");
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_stop_deletes_the_state),
      cmocka_unit_test(the_end_of_a_child_deletes_its_state),
      cmocka_unit_test(a_changed_static_spec_keeps_the_state),
      cmocka_unit_test(a_static_child_that_returns_from_its_register_stays_static),
      cmocka_unit_test(a_changed_static_spec_keeps_an_imported_state),
      cmocka_unit_test(a_start_that_times_out_is_not_withdrawn),
      cmocka_unit_test(a_rollback_deletes_the_state_of_its_own_start),
      cmocka_unit_test(a_rollback_spares_the_state_of_an_earlier_start),
      cmocka_unit_test(a_rollback_spares_the_state_of_a_later_start),
      cmocka_unit_test(a_rollback_spares_the_start_from_another_side),
      cmocka_unit_test(a_node_that_has_missed_a_start_does_not_deny_the_child),
      cmocka_unit_test(a_node_that_lacks_the_news_of_a_start_does_not_deny_the_child),
      cmocka_unit_test(a_new_arbiter_compares_its_registry_before_it_denies_a_child),
      cmocka_unit_test(so_does_the_successor_of_a_stalled_arbiter),
      cmocka_unit_test(a_tombstone_is_kept_until_its_start_has_ended),
      cmocka_unit_test(a_child_ends_although_an_outdated_instance_is_starting),
      cmocka_unit_test(a_start_that_waits_for_an_undecided_one_times_out),
      cmocka_unit_test(a_stop_lasts_although_no_disk_has_its_tombstone),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
