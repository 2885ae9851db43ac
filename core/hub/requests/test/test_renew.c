/* skip: valgrind (too slow there) */
/* A node that was started again while its clock had been set back takes a later incarnation before
 * anyone knows it: what it has started alone by then goes on under that. */
#include "hub/test/hubsim.h"

/* false: fewer allocations than n were made */
static bool scenario(uint64_t seed, long n) {
  hs *s = hs_world(seed, 3);
  hs_op b, c;
  hs_start_all(s, 1, 0, 20, "ok");
  uint64_t before = s->n[1].incarnation;
  hs_crash(s, 1);
  s->n[1].incarnation -= 10;
  hs_restart(s, 1);
  assert_int_equal(hs_start(s, 1, &b, 20, 20, "ok", "permanent"), 0);
  hs_op_wait(s, &b, 20000);
  assert_int_equal(b.started, 20);
  assert_int_equal(hs_start(s, 1, &c, 40, 20, "slow", "permanent"), 0); /* under way */
  te_fail_in(&s->n[1].mem, n);
  hs_join(s, 1, 0);
  hs_op_wait(s, &c, 70000);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  bool tripped = te_tripped(&s->n[1].mem);
  te_fail_in(&s->n[1].mem, 0);
  assert_true(s->n[1].incarnation > before);
  if (!hs_until(s, hs_quiet, NULL, 30000)) {
    hs_dump(s);
    fail_msg("n = %ld: not quiet", n);
  }
  for (int i = 0; i < 60; i++) assert_int_equal(s->runs[i], i < 40 || c.ok[i - 40] == 1);
  assert_int_equal(hs_known(s, 0), 40 + c.started);
  hs_op_end(&b);
  hs_op_end(&c);
  hs_free(s);
  return tripped;
}

static void what_it_runs_goes_on(void **) {
  for (uint64_t seed = 1; seed <= 20; seed++) (void)scenario(seed, 0);
}

static void without_memory_for_it_too(void **) {
  for (long n = 1; n < 200 && scenario(1, n); n++) {
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(what_it_runs_goes_on),
      cmocka_unit_test(without_memory_for_it_too),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
