/* A child that has blocked its node for the whole stall_timeout is not started on another one. */
#include "hub/test/hubsim.h"

enum { KIDS = 30, STALLED = 2, DOWN_MS = 75000, BLOCK_MS = 200000 };

static int child_on(const hs *s, int node) {
  int id = 0;
  while (id < KIDS && !s->live[node][id]) id++;
  assert_true(id < KIDS);
  return id;
}

/* Returns the child that blocks the node STALLED, which the others then take for down. */
static int block(hs *s) {
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_rest(s, KIDS);
  int id = child_on(s, STALLED);
  hs_block(s, STALLED, id, BLOCK_MS);
  hs_ms(s, DOWN_MS);
  return id;
}

static int runs_elsewhere(const hs *s, int id) {
  return (int)s->runs[id] - s->live[STALLED][id];
}

static void assert_waits(hs *s, int node, int id) {
  assert_string_equal(ph_row_waiting(s->n[node].hub, hs_row(s, node, id)), "blocked");
  assert_string_equal(ph_row_awaited_node(s->n[node].hub, hs_row(s, node, id)), s->n[STALLED].name);
}

static void assert_no_marks(const hs *s) {
  for (int i = 0; i < s->count; i++)
    assert_true(!s->n[i].up || ph_list_empty(&s->n[i].node.blockers));
}

static void check_only_it_waits(hs *s) {
  hs_form(s, 3);
  int blocker = block(s);
  for (int id = 0; id < KIDS; id++) assert_int_equal(runs_elsewhere(s, id), id != blocker);
  assert_waits(s, 0, blocker);
  assert_waits(s, 1, blocker);
  hs_ms(s, BLOCK_MS);
  hs_rest(s, KIDS);
  assert_no_marks(s);
  hs_free(s);
}

static void it_waits_until_its_node_resumes_and_the_others_fail_over(void **) {
  check_only_it_waits(hs_new(1));
}

static void so_does_a_child_with_a_directory(void **) {
  hs *s = hs_new(2);
  s->durable = s->disks = true;
  check_only_it_waits(s);
}

static void so_does_a_sleeping_kind_of_child_in_a_database(void **) {
  hs *s = hs_new(3);
  hs_database(s, 3);
  s->durable = true;
  s->sleep_after = 10 * BLOCK_MS;
  check_only_it_waits(s);
}

static void its_state_gets_a_second_copy_meanwhile(void **) {
  hs *s = hs_new(4);
  s->durable = s->disks = true;
  hs_form(s, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  for (int id = 0; id < KIDS; id++) hs_cast(s, 0, id, 1);
  hs_rest(s, KIDS);
  int id = child_on(s, STALLED);
  hs_block(s, STALLED, id, 2 * BLOCK_MS);
  hs_ms(s, BLOCK_MS);
  assert_waits(s, 0, id);
  for (int i = 0; i < STALLED; i++) {
    assert_int_equal(ph_hub_single_copies(s->n[i].hub), 0);
    assert_int_equal(ph_hub_readiness(s->n[i].hub), PH_READY);
  }
  hs_free(s);
}

static void it_gets_no_new_replica(void **) {
  hs *s = hs_new(5);
  hs_strategy(s, PH_REDUNDANCY, "replication replication_factor=2");
  hs_form(s, 3);
  hs_op start;
  assert_int_equal(hs_start(s, 0, &start, 0, KIDS, "ok", "permanent"), 0);
  hs_op_wait(s, &start, 10000);
  hs_op_end(&start);
  hs_ms(s, 10000);
  int blocker = child_on(s, STALLED);
  hs_block(s, STALLED, blocker, BLOCK_MS);
  hs_ms(s, DOWN_MS);
  for (int id = 0; id < KIDS; id++) assert_int_equal(runs_elsewhere(s, id), id == blocker ? 1 : 2);
  hs_free(s);
}

static void a_stall_without_a_child_keeps_none_waiting(void **) {
  hs *s = hs_world(6, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_block(s, STALLED, child_on(s, STALLED), 30000);
  hs_ms(s, 31000);
  hs_away(s, STALLED, BLOCK_MS);
  hs_ms(s, DOWN_MS);
  for (int id = 0; id < KIDS; id++) assert_int_equal(runs_elsewhere(s, id), 1);
  hs_free(s);
}

static void it_waits_for_a_killed_node_and_starts_when_that_returns(void **) {
  hs *s = hs_world(7, 3);
  int id = block(s);
  hs_crash(s, STALLED);
  hs_ms(s, BLOCK_MS);
  assert_waits(s, 0, id);
  hs_restart(s, STALLED);
  hs_join(s, STALLED, 0);
  hs_rest(s, KIDS);
  assert_int_equal(s->starts[id], 2);
  assert_no_marks(s);
  hs_free(s);
}

static void it_starts_when_its_node_is_forgotten(void **) {
  hs *s = hs_world(8, 3);
  int id = block(s);
  const char *name = s->n[STALLED].name;
  assert_int_equal(ph_node_forget(&s->n[0].node, name, strlen(name)), 0);
  hs_ms(s, 5000);
  assert_int_equal(runs_elsewhere(s, id), 1);
  hs_free(s);
}

/* The stalled node goes on reporting it. */
static void it_starts_on_request_and_then_fails_over_as_usual(void **) {
  hs *s = hs_world(9, 3);
  int id = block(s);
  for (int i = 0; i < STALLED; i++) ph_hub_unblock(s->n[i].hub, hs_row(s, i, id));
  hs_ms(s, 5000);
  assert_int_equal(runs_elsewhere(s, id), 1);
  hs_add(s);
  hs_ms(s, 10000);
  assert_no_marks(s);
  hs_crash(s, 0);
  hs_crash(s, 1);
  hs_ms(s, 15000);
  assert_int_equal(runs_elsewhere(s, id), 1);
  hs_free(s);
}

static void a_hub_that_begins_later_keeps_it_waiting(void **) {
  hs *s = hs_world(10, 3);
  int id = block(s), late = hs_add_bare(s);
  hs_join(s, late, 0);
  hs_ms(s, 5000);
  hs_hub(s, late);
  hs_ms(s, 5000);
  for (int i = 0; i < STALLED; i++) hs_leave(s, i);
  hs_ms(s, 15000);
  assert_int_equal(hs_live_on(s, late, KIDS), KIDS - 1);
  assert_waits(s, late, id);
  hs_free(s);
}

static void a_new_start_of_its_id_does_not_wait(void **) {
  hs *s = hs_world(11, 3);
  int id = block(s);
  hs_op stop, start;
  assert_int_equal(hs_stop(s, 0, &stop, id, 1), 0);
  hs_op_wait(s, &stop, 5000);
  assert_int_equal(hs_start(s, 0, &start, id, 1, "ok", "permanent"), 0);
  hs_op_wait(s, &start, 5000);
  assert_int_equal(stop.stopped + start.started, 2);
  assert_int_equal(runs_elsewhere(s, id), 1);
  hs_op_end(&stop);
  hs_op_end(&start);
  hs_free(s);
}

static void the_end_of_a_grace_period_does_not_start_it(void **) {
  hs *s = hs_new(12);
  s->config.grace = 30000;
  hs_form(s, 3);
  int blocker = block(s);
  assert_int_equal(s->running, KIDS);
  assert_waits(s, 0, blocker);
  hs_ms(s, s->config.grace);
  for (int id = 0; id < KIDS; id++) assert_int_equal(runs_elsewhere(s, id), id != blocker);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(it_waits_until_its_node_resumes_and_the_others_fail_over),
      cmocka_unit_test(so_does_a_child_with_a_directory),
      cmocka_unit_test(so_does_a_sleeping_kind_of_child_in_a_database),
      cmocka_unit_test(its_state_gets_a_second_copy_meanwhile),
      cmocka_unit_test(it_gets_no_new_replica),
      cmocka_unit_test(a_stall_without_a_child_keeps_none_waiting),
      cmocka_unit_test(it_waits_for_a_killed_node_and_starts_when_that_returns),
      cmocka_unit_test(it_starts_when_its_node_is_forgotten),
      cmocka_unit_test(it_starts_on_request_and_then_fails_over_as_usual),
      cmocka_unit_test(a_hub_that_begins_later_keeps_it_waiting),
      cmocka_unit_test(a_new_start_of_its_id_does_not_wait),
      cmocka_unit_test(the_end_of_a_grace_period_does_not_start_it),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
