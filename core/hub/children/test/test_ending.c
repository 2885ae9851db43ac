/* Which exits end a child for good. spec/core/sim/endings.c has those during moves. */
#include <string.h>

#include "hub/test/hubsim.h"

static void an_instance_obeys_although_it_leaves_a_second_signal_unread(void **) {
  hs *s = hs_world(1, 2);
  hs_op op;
  assert_int_equal(hs_start(s, 0, &op, 0, 1, "deaf", "temporary"), 0);
  hs_op_wait(s, &op, 5000);
  hs_op_end(&op);
  int home = s->live[0][0] ? 0 : 1;
  ph_hub *h = s->n[home].hub;
  hs_kid *k = PH_FIRST(hs_kid, &s->n[home].kids, list);
  k->proc->tied = 1;
  ph_exit(h->proc, ph_reason_get(h->sys, PH_REASON_KILLED));
  hs_ms(s, 100);
  assert_null(k->proc->mailbox.head);
  k->kind = 'h';
  hs_leave(s, home);
  hs_ms(s, 100);
  assert_int_equal(k->proc->mailbox.head->cls, PH_C_EXIT);
  ph_exit(k->proc, ph_reason_get(h->sys, PH_REASON_NORMAL));
  hs_ms(s, 10000);
  assert_int_equal(s->live[1 - home][0], 1);
  hs_free(s);
}

static void a_child_obeys_a_hub_that_was_killed_during_its_start(void **) {
  hs *s = hs_world(3, 1);
  hs_op op;
  ph_hub *h = s->n[0].hub;
  assert_int_equal(hs_start(s, 0, &op, 0, 1, "slow", "temporary"), 0);
  hs_ms(s, s->slow_start_ms / 2);
  ph_exit(h->proc, ph_reason_get(h->sys, PH_REASON_KILLED));
  hs_op_wait(s, &op, 5000);
  hs_op_end(&op);
  hs_kid *k = PH_FIRST(hs_kid, &s->n[0].kids, list);
  ph_exit(k->proc, ph_reason_get(h->sys, PH_REASON_NORMAL));
  hs_ms(s, 10000);
  assert_int_equal(s->running, 1);
  hs_free(s);
}

static void an_end_in_a_database_counts_although_the_quorum_is_lost(void **) {
  hs *s = hs_new(2);
  hs_op op;
  hs_database(s, 2);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=2");
  hs_form(s, 2);
  assert_int_equal(hs_start(s, 0, &op, 0, 1, "hung", "temporary"), 0);
  hs_op_wait(s, &op, 10000);
  hs_op_end(&op);
  int home = s->live[0][0] ? 0 : 1;
  hs_ms(s, 1000);
  ph_hub *h = s->n[home].hub;
  hs_kid *k = PH_FIRST(hs_kid, &s->n[home].kids, list);
  ph__instance_ending(ph_child_of(k->proc), ph_reason_get(h->sys, PH_REASON_NORMAL), false);
  hs_leave(s, 1 - home); /* the child is killed during its `terminate` */
  hs_ms(s, 10000);
  assert_true(ph__partitioned(&h->self));
  assert_int_equal(s->running, 0);
  hs_join(s, hs_add_alone(s), home);
  hs_ms(s, 30000);
  assert_false(ph__partitioned(&h->self));
  assert_int_equal(s->starts[0], 1);
  hs_free(s);
}

enum { MOVER = 5 }; /* the id of a child that belongs on the second of two nodes */

static bool has_fact_on_node_1(hs *s, void *state) {
  const ph_row *r = hs_row(s, 1, MOVER);
  return r && r->child && ph__own_fact(r->child)->state == *(const ph_fact_state *)state;
}

/* A transient child in a database moves from node 0, until its fact on node 1 has this state. */
static hs *move_until(const char *migration, ph_fact_state state) {
  hs *s = hs_new(4);
  hs_op op;
  hs_database(s, 4);
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 1);
  assert_int_equal(hs_start(s, 0, &op, MOVER, 1, "slow", "transient"), 0);
  hs_op_wait(s, &op, 10000);
  hs_op_end(&op);
  hs_add(s);
  assert_true(hs_until(s, has_fact_on_node_1, &state, 10000));
  return s;
}

static void finish_on(hs *s, int node) {
  assert_non_null(ph__move_of(hs_row(s, node, MOVER)->child));
  hs_kid_end(PH_FIRST(hs_kid, &s->n[node].kids, list), "normal");
  hs_ms(s, 500); /* no node waits until a message is repeated */
  assert_int_equal(s->running, 0);
  assert_int_equal(hs_known(s, 0), 0);
  hs_ms(s, 60000);
  assert_int_equal(s->running, 0);
  hs_free(s);
}

static void a_child_that_ends_as_it_arrives_has_ended(void **) {
  finish_on(move_until("hot_swap handover=true", PH_FACT_RUNNING), 1);
}

static bool has_two_instances(hs *s, void *) {
  return s->running == 2;
}

static void a_process_that_ends_with_its_new_state_has_ended(void **) {
  hs *s = move_until("hot_swap handover=true", PH_FACT_ARRIVING);
  assert_true(hs_until(s, has_two_instances, NULL, 10000));
  hs_kid *k = PH_FIRST(hs_kid, &s->n[1].kids, list);
  k->proc->handover = PH_HANDS_MESSAGES;
  ph_hold(k->proc, false);
  k->exits = true; /* after its first message */
  hs_ms(s, 60000);
  assert_int_equal(s->running, 0);
  assert_int_equal(s->starts[MOVER], 2);
  hs_free(s);
}

static void ignore_drain(ph_drain *) {}

static bool has_sent_state(hs *s, void *node) {
  const ph_move *m = ph__move_of(hs_row(s, *(const int *)node, 0)->child);
  return m && m->step == PH_AWAITS_PREPARED;
}

/* The busy node delays TAKEN beyond `retention`. The old node must not resume the child then. */
static void a_process_that_ends_with_its_new_state_has_ended_beside_a_busy_node(void **) {
  hs *s = hs_new(4);
  hs_op op;
  int homes[3];
  hs_database(s, 4);
  hs_strategy(s, PH_MIGRATION, "hot_swap handover=true retention=100");
  hs_form(s, 3);
  assert_int_equal(hs_homes(s, "c0", 2, 0, 3, homes), 3);
  assert_int_equal(hs_start(s, 0, &op, 0, 1, "slow", "transient"), 0);
  hs_op_wait(s, &op, 10000);
  hs_op_end(&op);
  ph_drain drain = {.done = ignore_drain};
  assert_int_equal(ph_hub_drain(s->n[homes[0]].hub, PH_NEVER, &drain), 0);
  assert_true(hs_until(s, has_sent_state, &homes[0], 10000));

  hs_kid *k = PH_FIRST(hs_kid, &s->n[homes[1]].kids, list);
  k->proc->handover = PH_HANDS_MESSAGES;
  ph_hold(k->proc, false);
  k->exits = true;
  hs_away(s, homes[2], 500);
  hs_ms(s, 60000);
  assert_int_equal(s->running, 0);
  assert_int_equal(s->starts[0], 2);
  hs_free(s);
}

static void a_child_that_ends_as_it_departs_has_ended(void **) {
  hs *s = move_until("hot_swap handover=true", PH_FACT_ARRIVING);
  hs_ms(s, s->slow_start_ms / 2);
  finish_on(s, 0);
}

/* The instance on that node does not react to a signal, as in a long `terminate`. */
static hs_kid *hang_on(hs *s, int node) {
  hs_kid *k = PH_FIRST(hs_kid, &s->n[node].kids, list);
  k->kind = 'h';
  k->proc->trap_exit = true;
  return k;
}

static hs_kid *begin_to_end_on(hs *s, int node) {
  hs_kid *k = hang_on(s, node);
  ph__instance_ending(ph_child_of(k->proc), ph_reason_get(k->proc->sys, PH_REASON_NORMAL), false);
  return k;
}

static void a_child_that_holds_its_row_ends_although_its_next_instance_runs(void **) {
  hs *s = move_until("hot_swap", PH_FACT_ARRIVING);
  hs_kid *k = begin_to_end_on(s, 0);
  hs_ms(s, 2 * s->slow_start_ms);
  assert_int_equal(s->running, 2);
  hs_kid_end(k, "normal");
  hs_ms(s, 60000);
  assert_int_equal(s->running, 0);
  hs_free(s);
}

static void ignore_pin(ph_pin *) {}

static void pin_to(hs *s, int node, ph_pin *pin) {
  ph_hub *h = s->n[node].hub;
  const ph_row *r = hs_row(s, node, MOVER);
  const char *name = s->n[node].name;
  *pin = (ph_pin){.done = ignore_pin};
  uint64_t due = ph_due(h->env, 10000);
  assert_int_equal(ph_hub_pin(h, r->id, r->id_len, name, strlen(name), due, pin), 0);
}

/* The second move begins when the first instance has exited, which is `delay` ms after the pin. */
static void end_during_second_move(uint64_t delay) {
  hs *s = move_until("hot_swap", PH_FACT_ARRIVING);
  hs_kid *holder = hang_on(s, 0);
  hs_ms(s, 2 * s->slow_start_ms);
  hs_kid *k = begin_to_end_on(s, 1);
  int third = hs_add(s);
  hs_ms(s, 1000);
  ph_pin pin;
  pin_to(s, third, &pin);
  hs_ms(s, delay);
  ph_exit(holder->proc, ph_reason_get(holder->proc->sys, PH_REASON_KILLED));
  hs_ms(s, 2 * s->slow_start_ms);
  ph_exit(k->proc, ph_reason_get(k->proc->sys, PH_REASON_NORMAL));
  hs_ms(s, 60000);
  assert_int_equal(s->running, 0);
  hs_free(s);
}

/* A refused claim is repeated within a second, so one of these delays meets its pause. */
static void a_child_that_moves_on_before_it_holds_its_row_ends(void **) {
  for (uint64_t delay = 0; delay < 1000; delay += 200) end_during_second_move(delay);
}

static void crash_on(hs *s, int node) {
  ph_proc *p = PH_FIRST(hs_kid, &s->n[node].kids, list)->proc;
  ph_exit(p, ph_reason_get(p->sys, PH_REASON_KILLED));
}

/* The paused node hears of the crash and of the new start at once. */
static void an_arrival_ends_if_its_child_crashes_and_begins_anew(void **) {
  hs *s = move_until("hot_swap handover=true", PH_FACT_RUNNING);
  ph_pin there, back;
  hs_ms(s, 2000);
  hang_on(s, 1);
  pin_to(s, 0, &there);
  hs_ms(s, 2 * s->slow_start_ms);
  assert_int_equal(s->running, 2);
  pin_to(s, 1, &back);
  hs_ms(s, 100);
  hs_away(s, 0, 500);
  crash_on(s, 1);
  hs_ms(s, 30000);
  assert_int_equal(s->running, 1);
  hs_free(s);
}

static bool is_node_0_alone(hs *s, void *) {
  return s->n[0].hub->members.others == 0;
}

static void a_crashed_child_releases_its_row_to_a_waiting_holder(void **) {
  hs *s = move_until("cold_swap handover=true", PH_FACT_RUNNING);
  ph_pin pin;
  hs_ms(s, 2000);
  pin_to(s, 0, &pin);
  hs_ms(s, s->slow_start_ms / 2);
  hs_cut(s, 0, 1, true);
  hs_ms(s, s->hb_timeout - 1000);
  hs_away(s, 1, 2000); /* so that node 0 claims the row first */
  assert_true(hs_until(s, is_node_0_alone, NULL, 2000));
  hs_ms(s, 20000);
  while (s->live[0][MOVER]) {
    crash_on(s, 0);
    hs_ms(s, s->slow_start_ms + 50);
  }
  hs_cut(s, 0, 1, false);
  hs_ms(s, 60000);
  assert_int_equal(s->running, 1);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(an_instance_obeys_although_it_leaves_a_second_signal_unread),
      cmocka_unit_test(a_child_obeys_a_hub_that_was_killed_during_its_start),
      cmocka_unit_test(an_end_in_a_database_counts_although_the_quorum_is_lost),
      cmocka_unit_test(a_child_that_ends_as_it_arrives_has_ended),
      cmocka_unit_test(a_process_that_ends_with_its_new_state_has_ended),
      cmocka_unit_test(a_process_that_ends_with_its_new_state_has_ended_beside_a_busy_node),
      cmocka_unit_test(a_child_that_ends_as_it_departs_has_ended),
      cmocka_unit_test(a_child_that_holds_its_row_ends_although_its_next_instance_runs),
      cmocka_unit_test(a_child_that_moves_on_before_it_holds_its_row_ends),
      cmocka_unit_test(an_arrival_ends_if_its_child_crashes_and_begins_anew),
      cmocka_unit_test(a_crashed_child_releases_its_row_to_a_waiting_holder),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
