/* States that have to wait: for a stalled node, or in the queue of starts. */
#include "hub/test/counters.h"

enum { SEEDS = 8, STALL_MS = 20000 };
enum { LEAVER, STALLED, UNABLE };

/* The third node lacks the children's module. It takes part in the view while the second stalls. */
static hs *stop_beside_stalled_node(uint64_t seed, const char *redundancy) {
  hs *s = ct_new(seed, seed % 2);
  if (redundancy) hs_strategy(s, PH_REDUNDANCY, redundancy);
  ct_form(s, 2);
  assert_int_equal(ct_add(s), UNABLE);
  s->n[UNABLE].lacks = HS_KIND('r');
  hs_ms(s, 3000);
  ct_all_send(s, 1, 0);
  hs_ms(s, 100);
  assert_int_equal(ct_on_node(UNABLE), 0);
  assert_true(ct_on_node(LEAVER) > 0);
  hs_away(s, STALLED, STALL_MS);
  hs_leave(s, LEAVER);
  hs_ms(s, STALL_MS / 2);
  assert_true(ph__some_sealed(s->n[UNABLE].hub));
  return s;
}

static void a_stop_waits_for_the_only_node_with_the_module(void **) {
  const char *redundancies[] = {NULL, CT_ONE_ACTIVE, CT_ACTIVE_PASSIVE};
  for (uint64_t seed = 0; seed < 3 * SEEDS; seed++) {
    hs *s = stop_beside_stalled_node(seed, redundancies[seed % 3]);
    hs_ms(s, STALL_MS);
    assert_true(s->n[LEAVER].stopped);
    ct_expect(s, 1, 1);
    hs_free(s);
  }
}

static void a_stop_ends_when_that_node_dies(void **) {
  for (uint64_t seed = 0; seed < SEEDS; seed++) {
    hs *s = stop_beside_stalled_node(seed, NULL);
    hs_crash(s, STALLED);
    hs_ms(s, STALL_MS);
    assert_true(s->n[LEAVER].stopped);
    hs_free(s);
  }
}

static void children_without_a_state_do_not_wait_for_that_node(void **) {
  ct.stateless = true;
  hs *s = stop_beside_stalled_node(0, NULL);
  ct.stateless = false;
  assert_true(s->n[LEAVER].stopped);
  hs_free(s);
}

static int count_queued_states(const ph_hub *h) {
  int count = 0;
  PH_EACH(const ph_child, c, &h->children.queue, list) count += ph__owns_state(ph__move_of(c));
  return count;
}

/* After a failed cold swap, children queue at node 0 with their states. Node 1 starts them during a
 * partition. If they stayed in the queue after the heal, they would start beside those. */
static void a_queued_state_goes_to_the_instance_that_runs_after_a_heal(void **) {
  for (uint64_t seed = 0; seed < SEEDS; seed++) {
    hs *s = ct_world(seed, 1, false);
    ph_hub *h = s->n[0].hub;
    ct_all_send(s, 1, 0);
    hs_ms(s, 10);
    h->cfg.max_concurrent_starts = 0;
    ct.refuses = true;
    ct.refusing = ct_add(s);
    hs_ms(s, 3000);
    ct.refuses = false;
    hs_cut(s, 0, 1, true);
    hs_ms(s, 20000);
    assert_int_equal(ct_on_node(1), CT_KIDS);
    assert_true(count_queued_states(h) > 0);
    hs_cut(s, 0, 1, false);
    hs_ms(s, 20000);
    assert_int_equal(count_queued_states(h), 0);
    ct_expect(s, 1, 1);
    hs_free(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_stop_waits_for_the_only_node_with_the_module),
      cmocka_unit_test(a_stop_ends_when_that_node_dies),
      cmocka_unit_test(children_without_a_state_do_not_wait_for_that_node),
      cmocka_unit_test(a_queued_state_goes_to_the_instance_that_runs_after_a_heal),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
