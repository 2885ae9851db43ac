/* node.forget: a node that has gone for good costs nothing more. */
#include "hub/test/hubsim.h"

static int forget(hs *s, int node, const char *name) {
  return ph_node_forget(&s->n[node].node, name, strlen(name));
}

/* Does the hub of that node keep ended numbers of starts that this name has asked for? */
static bool keeps(const hs *s, int node, const char *name) {
  const ph_hub *h = s->n[node].hub;
  for (const ph_requester *q = NULL; (q = ph__requester_after(h, q));)
    if (!q->forgotten && q->name_len == strlen(name) && memcmp(q->name, name, q->name_len) == 0 &&
        ph_ranges_count(&q->ended) > 0)
      return true;
  return false;
}

static void run(hs *s, int node, int from, int n, bool stops) {
  hs_op o;
  if (stops)
    assert_int_equal(hs_stop(s, node, &o, from, n), 0);
  else
    assert_int_equal(hs_start(s, node, &o, from, n, "ok", "permanent"), 0);
  hs_op_wait(s, &o, 10000);
  assert_int_equal(o.failed, 0);
  hs_op_end(&o);
}

/* three nodes, of which the last one has started 100 children that have ended, and crashed */
static hs *world(void) {
  hs *s = hs_new(1);
  hs_form(s, 3);
  run(s, 2, 0, 100, false);
  run(s, 2, 0, 100, true);
  run(s, 0, 200, 10, false);
  hs_crash(s, 2);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  return s;
}

static void all_forget(void **) {
  hs *s = world();
  for (int i = 0; i < 2; i++) assert_true(keeps(s, i, "n2@sim"));
  assert_int_equal(forget(s, 0, "n2@sim"), 0);
  hs_ms(s, 100);
  int i = hs_add(s);
  hs_ms(s, 200000);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  assert_false(keeps(s, 0, "n2@sim"));
  assert_false(keeps(s, 1, "n2@sim"));
  assert_false(keeps(s, i, "n2@sim"));
  assert_true(s->n[0].hub->registry.ended_top == s->n[i].hub->registry.ended_top);
  hs_free(s);
}

/* one that does not read at the moment, and tells the others what it has when it does */
static void a_late_member_brings_nothing_back(void **) {
  hs *s = world();
  hs_away(s, 1, 3000);
  assert_int_equal(forget(s, 0, "n2@sim"), 0);
  int i = hs_add_alone(s);
  hs_join(s, i, 1);
  hs_ms(s, 200000);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  for (int k = 0; k < s->count; k++)
    if (s->n[k].up) assert_false(keeps(s, k, "n2@sim"));
  hs_free(s);
}

/* What is said while a link is made anew is lost. */
static void a_member_whose_link_breaks_forgets_too(void **) {
  hs *s = world();
  const ph_port *port = &s->n[0].node.sys.port;
  const ph_nodeent *n1 = ph_sys_node_named(&s->n[0].node.sys, "n1@sim", 6);
  assert_int_equal(port->command(port->ctx, PH_CMD_RESET, n1->peer, 0, NULL, 0), 0);
  assert_int_equal(forget(s, 0, "n2@sim"), 0);
  hs_ms(s, 200000);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  for (int i = 0; i < 2; i++) assert_false(keeps(s, i, "n2@sim"));
  hs_free(s);
}

/* It knows no hub, and so nothing of what has ended there. */
static void a_node_without_a_hub_tells_the_others(void **) {
  hs *s = world();
  int bare = hs_add_bare(s);
  hs_join(s, bare, 0);
  hs_ms(s, 1000);
  assert_int_equal(forget(s, bare, "n2@sim"), 0);
  hs_ms(s, 200000);
  for (int i = 0; i < 2; i++) assert_false(keeps(s, i, "n2@sim"));
  hs_free(s);
}

static void who_is_there_stays(void **) {
  hs *s = world();
  assert_int_equal(forget(s, 0, "n0@sim"), PH_EINVIEW);
  assert_int_equal(forget(s, 0, "n1@sim"), PH_EINVIEW);
  assert_int_equal(forget(s, 0, "nobody@sim"), 0);
  assert_true(keeps(s, 0, "n2@sim"));
  hs_free(s);
}

/* Nobody dials it, but it may come back all the same, and is a member like any other then. */
static void one_that_was_forgotten_may_come_back(void **) {
  hs *s = world();
  assert_int_equal(forget(s, 1, "n2@sim"), 0);
  hs_ms(s, 1000);
  hs_restart(s, 2);
  hs_ms(s, 30000);
  assert_int_equal(s->n[2].hub->members.others, 0);
  hs_join(s, 2, 0);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  run(s, 2, 0, 10, false);
  run(s, 0, 0, 10, true);
  hs_ms(s, 100);
  for (int i = 0; i < 3; i++) assert_true(keeps(s, i, "n2@sim"));
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(all_forget),
      cmocka_unit_test(a_late_member_brings_nothing_back),
      cmocka_unit_test(a_member_whose_link_breaks_forgets_too),
      cmocka_unit_test(a_node_without_a_hub_tells_the_others),
      cmocka_unit_test(who_is_there_stays),
      cmocka_unit_test(one_that_was_forgotten_may_come_back),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
