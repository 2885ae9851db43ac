/* Lists of static children with a version: what changes when nodes come with another one. */
#include "hubsim.h"

/* all nodes know these children and no others, and each of them runs once */
static bool is(hs *s, void *what) {
  const char *w = what;
  if (!hs_quiet(s, NULL)) return false;
  for (int node = 0; node < s->count; node++)
    for (int i = 0; s->n[node].up && s->n[node].hub && w[i]; i++) {
      const ph_row *r = hs_row(s, node, i);
      const ph_spec *spec = r && r->live ? r->live->spec : NULL;
      if ((spec ? *spec->function : '-') != w[i] || s->runs[i] != (w[i] != '-')) return false;
    }
  return true;
}

static void expect(hs *s, const char *what) {
  char copy[16];
  snprintf(copy, sizeof copy, "%s", what);
  bool ok = hs_until(s, is, copy, 20000);
  if (!ok) hs_dump(s);
  assert_true(ok);
  hs_ms(s, 40000); /* and so it stays */
  assert_true(is(s, copy));
}

static void a_higher_list_changes_the_children(void **) {
  for (int nodes = 1; nodes <= 4; nodes++) {
    hs *s = hs_world(10 + (uint64_t)nodes, nodes);
    for (int i = 0; i < nodes; i++) hs_release(s, i, 0, 0, "oooo--");
    expect(s, "oooo--");
    hs_release(s, nodes - 1, 0, 3, "ol-ol-");
    expect(s, "ol-ol-");
    assert_int_equal(s->starts[0], 1); /* what has not changed goes on */
    assert_int_equal(s->starts[3], 1);
    hs_release(s, 0, 0, 7, "------");
    expect(s, "------");
    hs_free(s);
  }
}

static void a_lower_list_changes_nothing(void **) {
  hs *s = hs_world(20, 3);
  hs_release(s, 0, 0, 2, "ol--");
  expect(s, "ol--");
  hs_release(s, 1, 0, 1, "looo");
  hs_release(s, 2, 0, 0, "looo");
  expect(s, "ol--");
  hs_crash(s, 0); /* the only one that came with it */
  expect(s, "ol--");
  hs_restart(s, 0);
  hs_release(s, 0, 0, 1, "looo"); /* alone, it goes by its own list */
  hs_ms(s, 1000);
  hs_join(s, 0, 1);
  expect(s, "ol--");
  hs_free(s);
}

static void a_rollback_has_a_higher_number(void **) {
  hs *s = hs_world(30, 2);
  hs_release(s, 0, 0, 1, "oo-");
  expect(s, "oo-");
  hs_release(s, 1, 0, 2, "l-o");
  expect(s, "l-o");
  hs_release(s, 0, 0, 3, "oo-");
  expect(s, "oo-");
  hs_free(s);
}

static void a_stop_lasts_until_the_spec_changes(void **) {
  hs *s = hs_world(40, 3);
  hs_release(s, 0, 0, 1, "oooo");
  expect(s, "oooo");
  for (int i = 1; i < 4; i++) hs_stop_all(s, i - 1, i, 1);
  expect(s, "o---");
  hs_release(s, 1, 0, 2, "ool-"); /* 1 as it was, 2 changed, 3 dropped */
  expect(s, "o-l-");
  hs_release(s, 2, 0, 3, "oooo"); /* back again: those stops are over */
  expect(s, "o-oo");
  hs_crash(s, 1);
  hs_restart(s, 1);
  hs_release(s, 1, 0, 3, "oooo");
  hs_join(s, 1, 0);
  expect(s, "o-oo");
  hs_free(s);
}

static void a_late_stop_ends_no_child_of_a_later_list(void **) {
  hs *s = hs_world(45, 3);
  hs_op o;
  int arbiter = hs_home(s, "c0", 2, 0), asks = (arbiter + 1) % 3, other = (arbiter + 2) % 3;
  hs_release(s, 0, 0, 1, "o");
  expect(s, "o");
  hs_cut_way(s, asks, arbiter, true);
  hs_options.timeout = 100;
  assert_int_equal(hs_stop(s, asks, &o, 0, 1), 0);
  hs_op_wait(s, &o, 1000);
  hs_options.timeout = 10000;
  assert_int_equal(o.failed, 1); /* so the arbiter has not heard of it */
  hs_op_end(&o);
  hs_release(s, other, 0, 2, "l");
  hs_ms(s, 1000);
  hs_cut_way(s, asks, arbiter, false);
  expect(s, "l");
  hs_free(s);
}

/* The node that was cut off has neither seen the stop end nor the list that ended it. */
static void a_stop_that_is_over_does_not_come_back(void **) {
  hs *s = hs_world(50, 4);
  hs_release(s, 0, 0, 1, "oo");
  expect(s, "oo");
  hs_stop_all(s, 0, 1, 1);
  expect(s, "o-");
  for (int i = 0; i < 3; i++) hs_cut(s, 3, i, true);
  hs_ms(s, 20000);
  hs_release(s, 0, 0, 2, "ol");
  hs_ms(s, 5000);
  hs_release(s, 1, 0, 3, "oo");
  hs_ms(s, 5000);
  assert_int_equal(s->runs[1], 1);
  for (int i = 0; i < 3; i++) hs_cut(s, 3, i, false);
  expect(s, "oo");
  hs_free(s);
}

static void lists_of_two_sides_meet(void **) {
  hs *s = hs_world(60, 4);
  hs_release(s, 0, 0, 1, "ooo-");
  expect(s, "ooo-");
  for (int a = 0; a < 2; a++)
    for (int b = 2; b < 4; b++) hs_cut(s, a, b, true);
  hs_ms(s, 20000);
  hs_release(s, 0, 0, 2, "lo--");
  hs_release(s, 2, 0, 3, "ol-o");
  hs_ms(s, 5000);
  for (int a = 0; a < 2; a++)
    for (int b = 2; b < 4; b++) hs_cut(s, a, b, false);
  expect(s, "ol-o");
  hs_free(s);
}

static void count_warning(void *ctx, hs_node *, int level, const char *line) {
  *(int *)ctx += level == PH_LOG_WARN && strstr(line, "child_specs_version 1;") != NULL;
}

static void another_list_of_one_version_is_logged(void **) {
  hs *s = hs_world(70, 3);
  int warnings = 0;
  s->hooks.ctx = &warnings;
  s->hooks.log = count_warning;
  for (int i = 0; i < 3; i++) hs_release(s, i, 0, 1, "oo-");
  expect(s, "oo-");
  assert_int_equal(warnings, 0);
  hs_release(s, 1, 0, 1, "ol-");
  expect(s, "oo-"); /* the first one stays */
  assert_int_equal(warnings, 1);
  hs_free(s);
}

/* What a program has started itself is its own, whatever a list says of that id. */
static void lists_leave_other_children_alone(void **) {
  hs *s = hs_world(80, 2);
  hs_start_all(s, 0, 0, 2, "ok");
  hs_release(s, 0, 0, 1, "l-l");
  expect(s, "ool");
  hs_stop_all(s, 1, 0, 1); /* it is in the list: so it stays stopped */
  expect(s, "-ol");
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_higher_list_changes_the_children),
      cmocka_unit_test(a_lower_list_changes_nothing),
      cmocka_unit_test(a_rollback_has_a_higher_number),
      cmocka_unit_test(a_stop_lasts_until_the_spec_changes),
      cmocka_unit_test(a_late_stop_ends_no_child_of_a_later_list),
      cmocka_unit_test(a_stop_that_is_over_does_not_come_back),
      cmocka_unit_test(lists_of_two_sides_meet),
      cmocka_unit_test(another_list_of_one_version_is_logged),
      cmocka_unit_test(lists_leave_other_children_alone),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
