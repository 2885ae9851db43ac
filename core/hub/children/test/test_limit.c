/* The supervisor's limit of restarts, and what happens past it. */
#include "hub/test/hubsim.h"

static hs *world(int nodes, bool restart_all, uint32_t max_restarts) {
  hs *s = hs_new(1);
  s->config.restart_all = restart_all;
  s->config.max_restarts = max_restarts;
  hs_form(s, nodes);
  hs_start_all(s, 0, 0, 60, "ok");
  hs_ms(s, 100);
  return s;
}

static void crash(hs *s, int id, int times) {
  for (int i = 0; i < times; i++) {
    hs_kill_child(s, id, "oops");
    hs_ms(s, 10);
  }
}

static bool here(hs *s, int host, int id) {
  return s->live[host][id];
}

static void a_child_past_its_own_limit_waits_alone(void **) {
  hs *s = world(1, false, 100);
  crash(s, 0, 4);
  assert_int_equal(s->runs[0], 0);
  for (int i = 1; i < 60; i++) assert_int_equal(s->starts[i], 1);
  assert_true(hs_until(s, hs_quiet, NULL, 10000));
  assert_int_equal(s->starts[0], 5);
  hs_free(s);
}

static void a_child_past_the_supervisors_limit_waits_alone(void **) {
  hs *s = world(1, false, 5);
  for (int i = 0; i < 6; i++) crash(s, i, 1);
  for (int i = 0; i < 5; i++) assert_int_equal(s->runs[i], 1);
  assert_int_equal(s->runs[5], 0);
  hs_ms(s, 500);
  assert_int_equal(s->runs[5], 0);
  assert_true(hs_until(s, hs_quiet, NULL, 10000));
  for (int i = 6; i < 60; i++) assert_int_equal(s->starts[i], 1);
  hs_ms(s, 5000);
  crash(s, 7, 1); /* its time is over: the count begins anew */
  assert_int_equal(s->runs[7], 1);
  hs_free(s);
}

static void restart_all_starts_all_of_that_node_again(void **) {
  for (int nodes = 1; nodes <= 3; nodes += 2) {
    hs *s = world(nodes, true, 5);
    int id = 0, host = 0;
    while (!here(s, host, id)) host++;
    bool there[60];
    for (int i = 0; i < 60; i++) there[i] = here(s, host, i);
    crash(s, id, 5); /* no quick limit of its own */
    for (int i = 1; i < 60; i++) assert_int_equal(s->starts[i], 1);
    assert_int_equal(s->runs[id], 1);
    crash(s, id, 1);
    assert_true(hs_until(s, hs_quiet, NULL, 10000));
    for (int i = 1; i < 60; i++) assert_int_equal(s->starts[i], there[i] ? 2 : 1);
    for (int i = 0; i < 60; i++) assert_int_equal(here(s, host, i), there[i]);
    assert_int_equal(s->starts[id], 7);
    hs_free(s);
  }
}

static size_t all_wait(void *, ph_hub *h) {
  return h->children.starting;
}

static void no_answer(ph_route *, int, ph_pid) {}

static bool has_run(hs *s, void *arg) {
  return s->runs[*(int *)arg] > 0;
}

static bool all_begun(hs *s, void *) {
  return s->n[0].hub->children.starting == 10;
}

static void starts_that_wait_for_a_child_do_not_count(void **) {
  for (int called = 0; called < 2; called++) {
    hs *s = world(1, false, 100);
    ph_hub *h = s->n[0].hub;
    hs_op never, ok;
    ph_route route = {.done = no_answer};
    ph_pid pid;
    int last = 119;
    h->cfg.max_concurrent_starts = 3;
    assert_int_equal(hs_start(s, 0, &never, 70, 10, "never", "permanent"), 0);
    assert_int_equal(hs_start(s, 0, &ok, last, 1, "ok", "permanent"), 0);
    hs_ms(s, 1000);
    assert_int_equal(h->children.starting, 3); /* without a host to ask all count */
    if (called) assert_int_equal(ph_hub_route(h, "c119", 4, 0, PH_NEVER, &route, &pid), PH_EAGAIN);
    s->n[0].node.hub_host.waiting = all_wait;
    assert_true(hs_until(s, has_run, &last, 3000));
    if (called) assert_int_equal(h->children.starting, 3); /* it begins alone; */
    assert_true(h->children.starting < 6);                 /* others not all at once, */
    assert_true(hs_until(s, all_begun, NULL, 3000));       /* but in the end */
    s->n[0].node.hub_host.waiting = NULL;
    hs_op_wait(s, &ok, 1000);
    hs_op_wait(s, &never, 20000);
    hs_op_end(&ok);
    hs_op_end(&never);
    hs_free(s);
  }
}

/* A start function has asked for more children than are looked at at once. */
static void many_children_that_are_waited_for_begin(void **) {
  enum { MANY = 15000 };
  hs *s = world(1, false, 100);
  ph_hub *h = s->n[0].hub;
  hs_op never, ok;
  ph_op_options before = hs_options;
  h->cfg.max_concurrent_starts = 100;
  s->n[0].node.hub_host.waiting = all_wait;
  assert_int_equal(hs_start(s, 0, &never, 100, 100, "never", "permanent"), 0);
  hs_ms(s, 5);
  hs_options.asker = 1;
  hs_options.timeout = 60000;
  assert_int_equal(hs_start(s, 0, &ok, 200, MANY, "ok", "permanent"), 0);
  hs_options = before;
  hs_ms(s, 20);
  assert_in_range(ok.op->looked, 1, MANY - 1);
  hs_op_wait(s, &ok, 10000);
  assert_int_equal(ok.started, MANY);
  assert_int_equal(h->children.starting, 100);
  s->n[0].node.hub_host.waiting = NULL;
  hs_op_wait(s, &never, 20000);
  hs_op_end(&ok);
  hs_op_end(&never);
  hs_free(s);
}

static void a_child_for_which_a_message_waits_overtakes_the_queue(void **) {
  enum { FIRST = 60, SLOW = 60 };
  for (int sender = 0; sender < 2; sender++) {
    hs *s = world(2, false, 100);
    hs_op op;
    for (int i = 0; i < 2; i++) s->n[i].hub->cfg.max_concurrent_starts = 2;
    assert_int_equal(hs_start(s, 0, &op, FIRST, SLOW, "slow", "permanent"), 0);
    hs_ms(s, 10);
    const ph_child *last = PH_CONTAINER(s->n[0].hub->children.queue.prev, ph_child, list);
    int id = FIRST;
    while (hs_row(s, 0, id) != last->row) id++;
    hs_cast(s, sender, id, 1);
    assert_true(hs_until(s, has_run, &id, 10000));
    int started = 0;
    for (int i = FIRST; i < FIRST + SLOW; i++) started += s->live[0][i];
    assert_in_range(started, 1, 4);
    hs_op_wait(s, &op, 20000);
    hs_op_end(&op);
    hs_free(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(starts_that_wait_for_a_child_do_not_count),
      cmocka_unit_test(many_children_that_are_waited_for_begin),
      cmocka_unit_test(a_child_for_which_a_message_waits_overtakes_the_queue),
      cmocka_unit_test(a_child_past_its_own_limit_waits_alone),
      cmocka_unit_test(a_child_past_the_supervisors_limit_waits_alone),
      cmocka_unit_test(restart_all_starts_all_of_that_node_again),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
