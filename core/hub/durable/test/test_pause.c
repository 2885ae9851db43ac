/* The pause of a backup, beside a stalled member. */
#include "hub/host/backup.h"
#include "scenario.h"

enum { SAVED = 3 };

/* The owner of the counter stalls for SC_SILENCE_MS. */
static sc *with_stalled_owner(const char *strategy) {
  sc *s = sc_new(3, strategy, SC_ALWAYS);
  sc_found(s);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, SAVED);
  hs_away(s->w, 0, SC_SILENCE_MS);
  hs_ms(s->w, 3000);
  for (int i = 1; i < 3; i++) ph_hub_seal_stalled(s->w->n[i].hub);
  hs_ms(s->w, 2000);
  return s;
}

static void a_stalled_member_is_not_needed(void **) {
  for (int kind = 0; kind < SC_KINDS; kind++) {
    sc *s = with_stalled_owner(sc_kinds[kind]);
    ph_pause_status status = ph_hub_pause_status(s->w->n[1].hub);
    uint64_t stalled = ph_hub_pause_status(s->w->n[0].hub).id;
    assert_true(status.is_ready && status.is_current);
    assert_int_equal(status.members - status.needed, stalled);
    sc_free(s);
  }
}

static void a_pause_is_void_once_a_stalled_member_has_written(void **) {
  sc *s = with_stalled_owner(SC_TWO_OF_THREE);
  ph_hub *replica = s->w->n[1].hub;
  uint64_t pause = ph_hub_pause(replica, SC_PATIENCE_MS);
  hs_ms(s->w, 1000);
  assert_true(ph_hub_resume(replica, pause));
  pause = ph_hub_pause(replica, SC_PATIENCE_MS);
  hs_ms(s->w, SC_SILENCE_MS);
  sc_count_to(s, 0, SAVED, SAVED + 1);
  assert_true(replica->durable.writers.pause.is_bypassed); /* A write may precede the greeting. */
  assert_false(ph_hub_resume(replica, pause));
  assert_true(ph_hub_resume(replica, ph_hub_pause(replica, SC_PATIENCE_MS)));
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_stalled_member_is_not_needed),
      cmocka_unit_test(a_pause_is_void_once_a_stalled_member_has_written),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
