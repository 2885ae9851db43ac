/* Of two nodes with read errors, at most one gives up its pages. */
#include "hub/host/verify.h"
#include "scenario.h"

enum { POLL_MS = 50, POLLS = 50 };

static sc *new_pair(void) {
  sc *s = sc_new(2, "static_quorum quorum_size=2", SC_ALWAYS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  hs_ms(s->w, 2000);
  for (int i = 0; i < 2; i++) { /* A verification would find the simulated disk intact. */
    s->w->n[i].hub->storage.verifier.is_urgent = true;
    s->w->n[i].hub->storage.verifier.due = PH_NEVER;
  }
  return s;
}

/* The argument and the result are sets of nodes, as bits. Returns those that may discard. */
static unsigned report_errors(sc *s, unsigned nodes) {
  unsigned discarding = 0;
  for (int poll = 0; poll < POLLS; poll++) {
    for (int i = 0; i < 2; i++) {
      if (!(nodes & 1u << i)) continue;
      if (ph_hub_read_error(s->w->n[i].hub)) discarding |= 1u << i;
    }
    hs_ms(s->w, POLL_MS);
  }
  return discarding;
}

static void no_node_discards_before_its_peer_has_answered(void **) {
  sc *s = new_pair();
  hs_cut(s->w, 0, 1, true);
  assert_int_equal(report_errors(s, 3), 0);
  hs_cut(s->w, 0, 1, false);
  unsigned discarding = 0;
  for (int i = 0; i < 10; i++) discarding |= report_errors(s, 3);
  assert_in_range(discarding, 1, 2);
  sc_free(s);
}

static void a_node_that_may_be_discarding_never_yields_to_its_peer(void **) {
  sc *s = new_pair();
  assert_int_equal(report_errors(s, 1), 1);
  hs_cut(s->w, 0, 1, true);
  for (int i = 0; i < 10; i++) report_errors(s, 1);
  assert_int_equal(report_errors(s, 1), 0);
  assert_true(ph__may_lack_copies(s->w->n[0].hub));
  hs_cut(s->w, 0, 1, false);
  for (int i = 0; i < 10; i++) assert_in_range(report_errors(s, 3), 0, 1);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(no_node_discards_before_its_peer_has_answered),
      cmocka_unit_test(a_node_that_may_be_discarding_never_yields_to_its_peer)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
