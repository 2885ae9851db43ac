/* Hubs hold back while this node looks for others, and never longer than they should, whatever
 * allocation fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "phub.h"
#include "test/oomenv.h"

enum { TARGETS = 9, FOREVER_MS = 1000000, SHORT_MS = 5 };

static void no_start(void *, struct ph_hub *, const char *, size_t, const struct ph_spec *,
                     uint64_t) {}

static void no_abandon(void *, struct ph_hub *, uint64_t) {}

static int start(ph_rt **rt) {
  ph_sys_host sys_host = {0};
  ph_hub_host hub_host = {.start = no_start, .abandon = no_abandon};
  ph_cluster_config c = {.name = "join-a@127.0.0.1",
                         .listen = "127.0.0.1:0",
                         .cookie = "secret",
                         .cookie_len = 6,
                         .heartbeat_interval = 100,
                         .heartbeat_timeout = 1000,
                         .stall_timeout = 60000,
                         .max_message = 1024 * 1024};
  *rt = NULL;
  int err = ph_rt_new(&sys_host, &hub_host, rt);
  return err ? err : ph_rt_start(*rt, &c);
}

static int join(ph_rt *rt, const char *target, uint64_t ms) {
  int err = ph_rt_join(rt, target);
  return err ? err : ph_rt_join_wait(rt, target, ms);
}

static bool held(ph_rt *rt) {
  return ph_rt_node(rt)->join_count > 0;
}

static void await_free(ph_rt *rt) {
  uint64_t until = ne_now(NULL) + PH_MS(10000) * (uint64_t)te_slower();
  while (held(rt)) {
    assert_true(ne_now(NULL) < until);
    ph_rt_step(rt, until);
  }
}

static void only_as_long_as_it_may(void **) {
  ph_rt *rt;
  assert_int_equal(start(&rt), 0);
  assert_int_equal(join(rt, "join-nobody@127.0.0.1", 0), 0);
  assert_false(held(rt));
  assert_int_equal(join(rt, "join-nobody@127.0.0.1", SHORT_MS), 0);
  assert_true(held(rt));
  await_free(rt);
  assert_int_equal(join(rt, "join-a@127.0.0.1", FOREVER_MS), 0); /* itself */
  assert_int_equal(join(rt, ph_rt_address(rt), FOREVER_MS), 0);
  assert_true(held(rt));
  await_free(rt);
  assert_int_equal(join(rt, "join-nobody@127.0.0.1", FOREVER_MS), 0);
  assert_true(held(rt));
  ph_rt_node_end(rt);
  assert_false(held(rt));
  assert_int_equal(ph_rt_join_wait(rt, "join-nobody@127.0.0.1", FOREVER_MS), PH_ENONODE);
  ph_rt_free(rt);
  TE_END(&mem);
}

static int join_many(ph_rt *rt) {
  int err = 0;
  for (int i = 0; i < TARGETS && !err; i++) {
    char target[32];
    snprintf(target, sizeof target, "join-nobody%d@127.0.0.1", i);
    err = join(rt, target, SHORT_MS);
  }
  return err;
}

static void each_allocation_may_fail(void **) {
  long n = 1;
  for (bool tripped = true; tripped; n++) {
    ph_rt *rt;
    assert_int_equal(start(&rt), 0);
    te_fail_in(&mem, n);
    int err = join_many(rt);
    tripped = te_tripped(&mem);
    if (err != (tripped ? PH_ENOMEM : 0)) fail_msg("n = %ld: %d", n, err);
    te_fail_in(&mem, 0);
    await_free(rt); /* also where it was told of an error */
    ph_rt_free(rt);
    TE_END(&mem);
  }
  assert_true(n > 3);
}

static int setup(void **) {
  return oom_init();
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(only_as_long_as_it_may),
      cmocka_unit_test(each_allocation_may_fail),
  };
  return cmocka_run_group_tests(tests, setup, NULL);
}
