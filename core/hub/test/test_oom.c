/* Hubs without memory: whatever fails, nothing crashes, nothing leaks, and once there is memory
 * again all is as it should be, within about a second. */
#include "hubsim.h"
#include "net/test/netenv.h"

enum { FEW = 5 };

static hs *world(uint64_t seed, int nodes) {
  hs *s = hs_new(seed);
  s->hb_timeout = 2000;
  hs_form(s, nodes);
  return s;
}

/* from its n-th allocation on, node 0 has no memory for a while */
static void starve(hs *s, long n, bool rest) {
  s->n[0].mem.fail_rest = rest;
  te_fail_in(&s->n[0].mem, n);
}

static bool heal(hs *s) {
  bool tripped = te_tripped(&s->n[0].mem);
  te_fail_in(&s->n[0].mem, 0);
  return tripped;
}

static int started(hs_op *o, int err) {
  if (err) assert_int_equal(err, PH_ENOMEM);
  return err ? 0 : o->started;
}

static void quiet(hs *s, long n, uint64_t ms) {
  if (hs_until(s, hs_quiet, NULL, ms)) return;
  hs_dump(s);
  fail_msg("n = %ld: not quiet", n);
}

/* one scenario, in which node 0's n-th allocation (and, if `rest`, all those after it) fails: both
 * nodes start children, a third comes, the second dies */
static bool scenario(long n, bool rest) {
  hs *s = world(1, 2);
  hs_op a, b;
  hs_options.check_existing = false;
  starve(s, n, rest);
  int err_a = hs_start(s, 0, &a, 0, 20, n % 2 ? "ok" : "slow", "permanent");
  int err_b = hs_start(s, 1, &b, 20, 20, "ok", "permanent");
  assert_int_equal(err_b, 0);
  hs_ms(s, 150);
  int third = hs_add_alone(s);
  hs_join(s, third, 1);
  hs_ms(s, 150);
  hs_kill_child(s, 25, "oops");
  hs_ms(s, 100);
  if (rest) (void)heal(s);
  if (!err_a) hs_op_wait(s, &a, 70000);
  hs_op_wait(s, &b, 70000);
  int n_a = started(&a, err_a), n_b = b.started;
  bool tripped = rest ? n < 2000 && s->n[0].mem.failed > 0 : heal(s);
  quiet(s, n, 5000);
  for (int i = 0; i < 40; i++) {
    bool ok = i < 20 ? !err_a && a.ok[i] == 1 : b.ok[i - 20] == 1;
    if (s->runs[i] != ok) fail_msg("n = %ld: %d runs %d times", n, i, (int)s->runs[i]);
  }
  hs_crash(s, 1);
  quiet(s, n, 20000);
  assert_int_equal(hs_known(s, 0), n_a + n_b);
  hs_op_end(&a);
  hs_op_end(&b);
  hs_free(s);
  hs_options.check_existing = true;
  return tripped;
}

static void each_allocation_may_fail(void **) {
  const char *from = getenv("OOM_FROM");
  long step = te_slower() > 3 ? 7 : 1; /* valgrind sees a part of them */
  for (long n = from ? atol(from) : 1; scenario(n, false); n += step) {
  }
}

/* and all those after it, for a while */
static void there_may_be_no_memory_at_all_for_a_while(void **) {
  for (long n = 1; scenario(n, true); n += 7) {
  }
}

/* Node 0 asks for what does not start, or too late, and its n-th allocation fails: what was
 * answered as an error is withdrawn everywhere, though the node that asked dies next. */
static bool refusals(long n, bool rest) {
  hs *s = world(2, 3);
  hs_op a, b;
  hs_options.timeout = 30; /* less than a slow start takes */
  starve(s, n, rest);
  int err_a = hs_start(s, 0, &a, 0, 12, "fail", "permanent");
  int err_b = hs_start(s, 0, &b, 12, 12, "slow", "permanent");
  hs_options.timeout = 10000;
  hs_ms(s, 100);
  if (rest) (void)heal(s);
  if (!err_a) hs_op_wait(s, &a, 70000);
  if (!err_b) hs_op_wait(s, &b, 70000);
  int n_a = started(&a, err_a), n_b = started(&b, err_b);
  bool tripped = rest ? n < 2000 && s->n[0].mem.failed > 0 : heal(s);
  assert_int_equal(n_a, 0);
  hs_crash(s, 0);
  quiet(s, n, 20000);
  assert_int_equal(hs_known(s, 1), n_b);
  hs_op_end(&a);
  hs_op_end(&b);
  hs_free(s);
  return tripped;
}

static void what_was_refused_is_withdrawn_whatever_fails(void **) {
  long step = te_slower() > 3 ? 7 : 1;
  for (long n = 1; refusals(n, false); n += step) {
  }
  for (long n = 1; refusals(n, true); n += 7) {
  }
}

static bool all_are_read(hs *s, void *) {
  for (int id = 0; id < FEW; id++) {
    char text[16];
    ph_pid pid;
    int len = snprintf(text, sizeof text, "c%d", id);
    if (ph_hub_where(s->n[0].hub, text, (size_t)len, &pid)) return false;
  }
  return true;
}

/* One hub is alone, so no link is made again that would make it look at its children. */
static bool lone_hub(long n) {
  hs *s = hs_new(5);
  hs_op o;
  hs_strategy(s, PH_REDUNDANCY,
              "replication replication_model=active_passive redundancy_signal=all");
  hs_form(s, 1);
  starve(s, n, false);
  int err = hs_start(s, 0, &o, 0, FEW, "ok", "permanent");
  hs_ms(s, 100);
  bool tripped = heal(s);
  if (!err) hs_op_wait(s, &o, 70000);
  if (started(&o, err) == FEW && !hs_until(s, all_are_read, NULL, 5000))
    fail_msg("n = %ld: messages do not reach all children", n);
  hs_op_end(&o);
  hs_free(s);
  return tripped;
}

static void a_lone_hub_finds_its_active_instances(void **) {
  for (long n = 1; lone_hub(n); n++) {
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_lone_hub_finds_its_active_instances),
      cmocka_unit_test(each_allocation_may_fail),
      cmocka_unit_test(there_may_be_no_memory_at_all_for_a_while),
      cmocka_unit_test(what_was_refused_is_withdrawn_whatever_fails),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
