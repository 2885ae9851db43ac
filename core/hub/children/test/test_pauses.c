/* How soon a child that ends again and again is started again. */
#include "hub/test/hubsim.h"

static bool runs(hs *s, void *) {
  return s->runs[0] == 1;
}

/* It ends right after each start. How long is each pause, in ms? */
static void pauses(hs *s, uint64_t *out, int n) {
  for (int i = 0; i < n; i++) {
    hs_ms(s, 10);
    uint64_t from = ph_memnet_now(s->net);
    hs_kill_child(s, 0, "again");
    assert_true(hs_until(s, runs, NULL, 60000));
    out[i] = (ph_memnet_now(s->net) - from) / PH_MS(1);
  }
}

static void pauses_only_grow(void **) {
  enum { N = 12 };
  uint64_t at[N];
  hs *s = hs_world(1, 1);
  hs_start_all(s, 0, 0, 1, "ok");
  pauses(s, at, N);
  assert_in_range(at[0], 0, 10); /* at once, at first */
  for (int i = 1; i < N; i++) assert_true(at[i] >= at[i - 1]);
  assert_in_range(at[N - 1], 30000, 30010);
  hs_ms(s, 31000); /* it works again */
  pauses(s, at, 1);
  assert_in_range(at[0], 0, 10);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(pauses_only_grow)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
