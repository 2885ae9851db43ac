/* Nodes that cannot start some children: they lack the start function, or it fails there. */
#include "hub/test/hubsim.h"

static hs *world_with(int nodes, ph_kind kind, const char *strategy) {
  hs *s = malloc(sizeof *s);
  assert_non_null(s);
  hs_init(s, 1);
  if (strategy) hs_strategy(s, kind, strategy);
  for (int i = 0; i < nodes; i++) hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  return s;
}

static hs *world(int nodes) {
  return world_with(nodes, PH_MIGRATION, NULL);
}

static void end(hs *s) {
  hs_end(s);
  free(s);
}

static int count_on(const hs *s, int host, int ids) {
  int n = 0;
  for (int i = 0; i < ids; i++) n += s->live[host][i];
  return n;
}

static void first_starts_go_where_they_can(void **) {
  hs *s = world(4);
  s->n[1].lacks = s->n[2].lacks = HS_KIND('o');
  hs_start_all(s, 0, 0, 100, "ok");
  assert_true(hs_until(s, hs_quiet, NULL, 1000));
  assert_int_equal(count_on(s, 1, 100) + count_on(s, 2, 100), 0);
  for (int i = 0; i < 100; i++) assert_int_equal(s->starts[i], 1);
  hs_start_all(s, 1, 100, 100, "lazy"); /* they have this one */
  assert_true(hs_until(s, hs_quiet, NULL, 1000));
  end(s);
}

/* For a while no child needs the start function. What the nodes lack must not be forgotten by some
 * of them alone: then two nodes would send the next child back and forth. */
static void what_is_lacking_is_known_to_all_or_to_none(void **) {
  hs *s = world(3);
  for (int i = 0; i < 3; i++) {
    hs_ms(s, 300); /* each looks at another time for what it can forget */
    hs_add(s);
  }
  assert_true(hs_until(s, hs_formed, NULL, 5000));
  s->n[1].lacks = s->n[2].lacks = s->n[4].lacks = HS_KIND('o');
  for (uint64_t gap = 100; gap < 4000; gap += 100) {
    hs_start_all(s, 0, 0, 40, "ok");
    assert_true(hs_until(s, hs_quiet, NULL, 2000));
    hs_stop_all(s, 0, 0, 40);
    hs_ms(s, gap);
  }
  end(s);
}

/* There was no memory for the timer by which it looks again. */
static void what_is_lacking_is_looked_for_again(void **) {
  hs *s = world(2);
  ph_hub *h = s->n[1].hub;
  s->n[1].lacks = HS_KIND('o');
  hs_start_all(s, 0, 0, 40, "ok");
  ph_able *a = PH_CONTAINER(h->self.able.next, ph_able, list);
  assert_int_equal(a->err, PH_ENOMODULE);
  ph_timer_stop(&h->sys->timers, &a->timer);
  s->n[1].lacks = 0;
  hs_ms(s, 40000);
  assert_int_equal(a->err, 0);
  assert_true(hs_until(s, hs_quiet, NULL, 2000));
  end(s);
}

static bool second_forgets(hs *s, void *) {
  return ph_list_empty(&s->n[1].hub->self.able);
}

/* The second node has said that it forgets what it lacked, and its link breaks before that has
 * arrived. By the next start it has the function. */
static void what_was_lacking_is_forgotten_with_the_link(void **) {
  hs *s = world_with(2, PH_DISTRIBUTION, "guided");
  s->n[1].lacks = HS_KIND('o');
  hs_start_all(s, 0, 0, 40, "ok");
  assert_int_equal(count_on(s, 1, 40), 0);
  hs_stop_all(s, 0, 0, 40);
  assert_true(hs_until(s, second_forgets, NULL, 60000));
  const ph_member *second = PH_CONTAINER(s->n[0].hub->members.all.next, ph_member, all);
  assert_false(ph_list_empty(&second->able));
  ph_memnet_break(s->net, 0, 1);
  s->n[1].lacks = 0;
  hs_ms(s, 1000);
  hs_guide(s, (int[]){1}, 1);
  hs_start_all(s, 0, 0, 40, "ok");
  assert_int_equal(count_on(s, 1, 40), 40);
  end(s);
}

/* Else a holder would stop its child for a node that cannot start it. */
static void without_memory_children_belong_where_they_can_run(void **) {
  hs *s = world(4);
  s->n[1].lacks = s->n[2].lacks = HS_KIND('o');
  hs_start_all(s, 0, 0, 40, "ok");
  assert_true(hs_until(s, hs_quiet, NULL, 1000));
  s->n[0].mem.fail_rest = true;
  te_fail_in(&s->n[0].mem, 1);
  for (int i = 0; i < 40; i++) {
    const ph_row *r = hs_row(s, 0, i);
    assert_ptr_equal(ph__home_of(s->n[0].hub, r), r->facts->owner);
  }
  s->n[0].mem.fail_rest = false;
  te_fail_in(&s->n[0].mem, 0);
  end(s);
}

static void a_start_that_no_node_can_run_is_answered(void **) {
  for (int nodes = 1; nodes <= 4; nodes++) {
    hs *s = world(nodes);
    hs_op o;
    for (int i = 0; i < nodes; i++) s->n[i].lacks = HS_KIND('o');
    assert_int_equal(hs_start(s, 0, &o, 0, 20, "ok", "permanent"), 0);
    hs_op_wait(s, &o, 1000);
    assert_int_equal(o.failed, 20);
    for (int i = 0; i < 20; i++) assert_int_equal(o.err[i], PH_ENOMODULE);
    hs_op_end(&o);
    for (int i = 0; i < nodes; i++) s->n[i].lacks = 0;
    hs_ms(s, 60000);
    assert_true(hs_quiet(s, NULL)); /* and nothing has begun */
    assert_int_equal(s->running, 0);
    end(s);
  }
}

/* A newcomer that lacks the start function stops nothing, and takes its share once it has it. */
static void newcomer_lacks(const char *migration) {
  hs *s = world_with(3, PH_MIGRATION, migration);
  hs_start_all(s, 0, 0, 200, "ok");
  int i = hs_add_alone(s);
  s->n[i].lacks = HS_KIND('o');
  hs_join(s, i, 0);
  hs_ms(s, 5000);
  assert_true(hs_until(s, hs_quiet, NULL, 1000));
  for (int k = 0; k < 200; k++) assert_int_equal(s->starts[k], 1);
  s->n[i].lacks = 0;
  assert_true(hs_until(s, hs_quiet, NULL, 31000));
  assert_true(count_on(s, i, 200) > 20);
  end(s);
}

static void running_children_stay_where_they_can_run(void **) {
  newcomer_lacks("cold_swap");
  newcomer_lacks("hot_swap");
  newcomer_lacks("hot_swap handover=true");
}

/* ---- Several instances */

static bool has_two_of_each(hs *s, void *ids) {
  for (int i = 0; i < *(int *)ids; i++)
    if (s->runs[i] != 2) return false;
  return hs_formed(s, NULL);
}

static void instances_run_where_they_can(void **) {
  int ids = 60;
  hs *s = world_with(4, PH_REDUNDANCY, "replication replication_factor=2");
  s->n[1].lacks = HS_KIND('o');
  hs_start_all(s, 0, 0, ids, "ok");
  assert_true(hs_until(s, has_two_of_each, &ids, 5000));
  assert_int_equal(count_on(s, 1, ids), 0);
  int i = hs_add_alone(s);
  s->n[i].lacks = HS_KIND('o');
  hs_join(s, i, 0);
  hs_ms(s, 5000);
  for (int k = 0; k < ids; k++) assert_int_equal(s->starts[k], 2);
  hs_crash(s, 2);
  hs_ms(s, 30000);
  assert_true(has_two_of_each(s, &ids));
  s->n[1].lacks = s->n[i].lacks = 0;
  hs_ms(s, 60000);
  assert_true(has_two_of_each(s, &ids));
  assert_true(count_on(s, 1, ids) > 0 && count_on(s, i, ids) > 0);
  end(s);
}

/* Those of an earlier start end first, wherever they are. */
static void instances_wait_for_those_of_an_earlier_start(void **) {
  hs_op stop, again;
  hs *s = world_with(2, PH_REDUNDANCY, "replication replication_factor=2");
  s->n[1].lacks = HS_KIND('d');
  hs_start_all(s, 0, 0, 1, "deaf");
  assert_int_equal(s->runs[0], 1);
  assert_int_equal(hs_stop(s, 0, &stop, 0, 1), 0);
  hs_ms(s, 10);
  assert_int_equal(hs_start(s, 0, &again, 0, 1, "ok", "permanent"), 0);
  hs_ms(s, 1000);
  assert_int_equal(s->live[0][0], 1); /* it does not end before it is killed */
  assert_int_equal(s->runs[0], 1);
  hs_op_wait(s, &again, 10000);
  hs_op_wait(s, &stop, 0);
  assert_int_equal(again.started, 1);
  assert_int_equal(s->runs[0], 2);
  hs_op_end(&stop);
  hs_op_end(&again);
  end(s);
}

/* ---- Static children */

static void a_static_child_runs_on_until_its_new_function_is_there(void **) {
  for (int nodes = 1; nodes <= 3; nodes++) {
    hs *s = world(nodes);
    for (int i = 0; i < nodes; i++) s->n[i].lacks = HS_KIND('l');
    hs_release(s, 0, 0, 1, "oo");
    assert_true(hs_until(s, hs_quiet, NULL, 5000));
    hs_release(s, nodes - 1, 0, 2, "lo");
    hs_ms(s, 20000);
    assert_int_equal(s->starts[0], 1);
    assert_int_equal(s->runs[0], 1);
    s->n[0].lacks = 0;
    hs_ms(s, 32000);
    assert_int_equal(s->runs[0], 1);
    assert_int_equal(s->live[0][0], 1);
    assert_int_equal(s->starts[0], 2);
    assert_int_equal(s->starts[1], 1);
    end(s);
  }
}

/* ---- Nodes that go */

static void a_lost_nodes_children_go_where_they_can(void **) {
  hs *s = world(4);
  hs_start_all(s, 0, 0, 200, "ok");
  s->n[1].lacks = HS_KIND('o'); /* what runs there goes on */
  hs_crash(s, 2);
  assert_true(hs_until(s, hs_formed, NULL, 20000));
  hs_ms(s, 100);
  for (int i = 0; i < 200; i++) assert_int_equal(s->runs[i], 1);
  end(s);
}

static void children_wait_while_no_node_can_run_them(void **) {
  hs *s = world(3);
  s->n[1].lacks = s->n[2].lacks = HS_KIND('o');
  hs_start_all(s, 1, 0, 10, "ok");
  assert_int_equal(count_on(s, 0, 10), 10);
  hs_crash(s, 0);
  hs_ms(s, 20000);
  assert_int_equal(s->running, 0);
  for (int i = 1; i < 3; i++)
    assert_string_equal(ph_row_waiting(s->n[i].hub, hs_row(s, i, 0)), "backoff");
  hs_op o; /* nobody waits for them */
  hs_options.check_existing = false;
  assert_int_equal(hs_start(s, 1, &o, 0, 10, "ok", "permanent"), 0);
  hs_options.check_existing = true;
  hs_op_wait(s, &o, 1000);
  for (int i = 0; i < 10; i++) assert_int_equal(o.err[i], PH_EALREADY);
  hs_op_end(&o);
  s->n[2].lacks = 0;
  assert_true(hs_until(s, hs_quiet, NULL, 31000));
  assert_int_equal(count_on(s, 2, 10), 10);
  end(s);
}

static void count_message(void *ctx, hs_kid *, ph_msg *) {
  ++*(int *)ctx;
}

static bool has_left(hs *, void *arg) {
  return ((hs_node *)arg)->stopped;
}

/* It goes at once all the same, and the message waits on another node. */
static void a_leaver_has_a_message_for_a_child_that_no_node_can_run(void **) {
  int heard = 0;
  hs *s = world(3);
  s->hooks = (hs_hooks){.ctx = &heard, .message = count_message};
  s->n[1].lacks = s->n[2].lacks = HS_KIND('o');
  hs_start_all(s, 1, 0, 1, "ok");
  hs_crash(s, 0);
  assert_true(hs_until(s, hs_formed, NULL, 20000));
  hs_ms(s, 1000);
  ph_msg *m = ph_msg_bytes(&s->n[1].node.sys, PH_C_CAST, "\x01", 1);
  assert_int_equal(ph_hub_cast(s->n[1].hub, "c0", 2, 0, m, true), 0);
  hs_leave(s, 1);
  assert_true(hs_until(s, has_left, &s->n[1], 5000));
  s->n[2].lacks = 0;
  assert_true(hs_until(s, hs_quiet, NULL, 31000));
  hs_ms(s, 100);
  assert_int_equal(heard, 1);
  end(s);
}

/* ---- A start function that fails on one node */

static void kill_all_on(hs *s, int host, int ids) {
  for (int i = 0; i < ids; i++)
    if (s->live[host][i]) hs_kill_child(s, i, "oops");
}

static void a_child_that_cannot_start_again_goes_elsewhere(void **) {
  hs *s = world(3);
  hs_start_all(s, 0, 0, 60, "ok");
  s->n[1].refuses = HS_KIND('o');
  int there = count_on(s, 1, 60);
  assert_true(there > 0);
  kill_all_on(s, 1, 60);
  hs_ms(s, 10000);
  assert_int_equal(count_on(s, 1, 60), 0);
  for (int i = 0; i < 60; i++) assert_int_equal(s->runs[i], 1);
  s->n[1].refuses = 0; /* they stay */
  uint32_t starts[60];
  memcpy(starts, s->starts, sizeof starts);
  int i = hs_add(s); /* what a newcomer does not take */
  hs_ms(s, 20000);
  assert_int_equal(count_on(s, 1, 60), 0);
  assert_true(count_on(s, i, 60) > 0);
  for (int k = 0; k < 60; k++) assert_int_equal(s->starts[k], starts[k] + s->live[i][k]);
  hs_crash(s, i); /* until that place is lost */
  hs_ms(s, 30000);
  for (int k = 0; k < 60; k++) assert_int_equal(s->runs[k], 1);
  end(s);
}

/* Passing a child round does not make its starts more frequent. */
static void a_child_that_starts_nowhere_waits_longer_and_longer(void **) {
  hs *s = world(3);
  hs_start_all(s, 0, 0, 1, "ok");
  for (int i = 0; i < 3; i++) s->n[i].refuses = HS_KIND('o');
  hs_kill_child(s, 0, "oops");
  hs_ms(s, 600000);
  assert_int_equal(s->runs[0], 0);
  for (int i = 0; i < 3; i++) s->n[i].refuses = 0;
  hs_ms(s, 31000);
  assert_int_equal(s->runs[0], 1);
  end(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(first_starts_go_where_they_can),
      cmocka_unit_test(what_is_lacking_is_known_to_all_or_to_none),
      cmocka_unit_test(what_is_lacking_is_looked_for_again),
      cmocka_unit_test(what_was_lacking_is_forgotten_with_the_link),
      cmocka_unit_test(without_memory_children_belong_where_they_can_run),
      cmocka_unit_test(a_start_that_no_node_can_run_is_answered),
      cmocka_unit_test(running_children_stay_where_they_can_run),
      cmocka_unit_test(instances_run_where_they_can),
      cmocka_unit_test(instances_wait_for_those_of_an_earlier_start),
      cmocka_unit_test(a_static_child_runs_on_until_its_new_function_is_there),
      cmocka_unit_test(a_lost_nodes_children_go_where_they_can),
      cmocka_unit_test(children_wait_while_no_node_can_run_them),
      cmocka_unit_test(a_leaver_has_a_message_for_a_child_that_no_node_can_run),
      cmocka_unit_test(a_child_that_cannot_start_again_goes_elsewhere),
      cmocka_unit_test(a_child_that_starts_nowhere_waits_longer_and_longer),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
