/* An idle hub does not keep the memory of a burst for each of its members. */
#include "hub/test/hubsim.h"

enum { NODES = 3, CHILDREN = 300, PURGE_MS = 120000, KEPT_BYTES = 4096 };

static void assert_batches_are_small(const hs *s) {
  for (int node = 0; node < s->count; node++) {
    PH_EACH(const ph_member, m, &s->n[node].hub->members.all, all) {
      for (int i = 0; i < PH_OUT_COUNT; i++) {
        const ph_batch *b = m->out[i];
        if (!b) continue;
        assert_in_range(b->body.cap, 0, KEPT_BYTES);
        assert_in_range(b->more.cap, 0, KEPT_BYTES);
        assert_in_range(b->specs.cap, 0, KEPT_BYTES);
      }
    }
  }
}

static bool is_purged(hs *s, void *) {
  for (int node = 0; node < s->count; node++)
    if (s->n[node].hub->durable.registers.tombstones) return false;
  return true;
}

/* The purge of tombstones sends a burst to every member, and no small batch follows it. */
static void a_burst_that_nothing_follows_is_released(void **) {
  hs *s = hs_world(1, NODES);
  s->durable = true;
  hs_start_all(s, 0, 0, CHILDREN, "ok");
  hs_stop_all(s, 0, 0, CHILDREN);
  assert_false(is_purged(s, NULL));
  assert_true(hs_until(s, is_purged, NULL, PURGE_MS));
  assert_batches_are_small(s);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_burst_that_nothing_follows_is_released),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
