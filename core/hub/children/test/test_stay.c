/* Processes that ask not to be moved. */
#include "hub/test/hubsim.h"

enum { KIDS = 60, PATIENCE = 30000 };

static void all_stay(hs *s, int node, bool on) {
  PH_EACH(hs_kid, k, &s->n[node].kids, list) ph_stay(k->proc, on);
}

/* Two nodes whose children all stay, and a third one that has joined. */
static hs *with_newcomer(const char *migration) {
  hs *s = hs_new(7);
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 2);
  hs_start_all(s, 0, 0, KIDS, "ok");
  for (int i = 0; i < 2; i++) all_stay(s, i, true);
  hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  hs_ms(s, PATIENCE / 2);
  assert_int_equal(hs_live_on(s, 2, KIDS), 0);
  return s;
}

static void until_it_is_let_go(const char *migration) {
  hs *s = with_newcomer(migration);
  all_stay(s, 0, false);
  hs_ms(s, PATIENCE / 4);
  int from_first = hs_live_on(s, 2, KIDS);
  assert_true(from_first > 0);
  for (int id = 0; id < KIDS; id++) assert_int_equal(s->runs[id], 1);
  hs_ms(s, PATIENCE / 2); /* the other node has waited for long enough */
  assert_true(hs_live_on(s, 2, KIDS) > from_first);
  hs_rest(s, KIDS);
  hs_free(s);
}

static void a_child_that_stays_moves_when_it_is_let_go_or_patience_ends(void **) {
  until_it_is_let_go("cold_swap max_defer_time=30000");
  until_it_is_let_go("cold_swap handover=true max_defer_time=30000");
  until_it_is_let_go("hot_swap max_defer_time=30000");
  until_it_is_let_go("hot_swap handover=true max_defer_time=30000");
}

static bool some_hold(hs *s, void *) {
  return !ph_list_empty(&s->n[1].hub->moves.holding);
}

/* They ask for it in a callback that still runs as they are about to go. */
static void a_move_that_has_begun_is_called_off(const char *migration) {
  hs *s = hs_new(8);
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 2);
  hs_start_all(s, 0, 0, KIDS, "ok");
  int before = hs_live_on(s, 1, KIDS);
  hs_add(s);
  assert_true(hs_until(s, some_hold, NULL, 5000));
  all_stay(s, 1, true);
  hs_ms(s, 5000);
  assert_int_equal(hs_live_on(s, 1, KIDS), before);
  all_stay(s, 1, false);
  hs_rest(s, KIDS);
  hs_free(s);
}

static void a_child_that_is_about_to_go_can_still_stay(void **) {
  a_move_that_has_begun_is_called_off("cold_swap");
  a_move_that_has_begun_is_called_off("cold_swap handover=true");
  a_move_that_has_begun_is_called_off("hot_swap handover=true");
}

/* It is needed there no longer, so its next move has all of the patience again. */
static void patience_begins_anew_with_each_move(void **) {
  hs *s = with_newcomer("cold_swap max_defer_time=30000");
  hs_crash(s, 2);
  hs_ms(s, PATIENCE);
  int third = hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  hs_ms(s, PATIENCE / 2);
  assert_int_equal(hs_live_on(s, third, KIDS), 0);
  hs_rest(s, KIDS);
  hs_free(s);
}

static void a_node_that_leaves_asks_nobody(void **) {
  hs *s = hs_world(9, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  all_stay(s, 1, true);
  hs_leave(s, 1);
  hs_ms(s, 5000);
  assert_true(s->n[1].stopped);
  hs_rest(s, KIDS);
  hs_free(s);
}

static void cut_in_halves(hs *s, bool cut) {
  for (int a = 0; a < 2; a++)
    for (int b = 2; b < 4; b++) hs_cut(s, a, b, cut);
}

/* Each side of a partition has a full set of replicas. */
static void surplus_temporary_replicas_end_after_a_partition(void **) {
  hs *s = hs_new(10);
  hs_op o;
  hs_strategy(s, PH_REDUNDANCY, "replication replication_factor=2");
  hs_form(s, 4);
  assert_int_equal(hs_start(s, 0, &o, 0, KIDS, "ok", "temporary"), 0);
  hs_op_wait(s, &o, 10000);
  hs_op_end(&o);
  cut_in_halves(s, true);
  hs_ms(s, 30000);
  assert_int_equal(s->running, 4 * KIDS);
  cut_in_halves(s, false);
  hs_join(s, 2, 0);
  hs_ms(s, 60000);
  for (int id = 0; id < KIDS; id++) assert_int_equal(s->runs[id], 2);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_child_that_stays_moves_when_it_is_let_go_or_patience_ends),
      cmocka_unit_test(a_child_that_is_about_to_go_can_still_stay),
      cmocka_unit_test(patience_begins_anew_with_each_move),
      cmocka_unit_test(a_node_that_leaves_asks_nobody),
      cmocka_unit_test(surplus_temporary_replicas_end_after_a_partition),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
