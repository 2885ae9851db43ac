/* An observer forgets all children when it loses its last member. The starts that it has
 * acknowledged before must survive that, and the stops that are under way must still take effect.
 */
#include "hub/test/sides.h"

enum { SEEDS = 10, OBSERVER = 2, KIDS = 8 };

static hs *two_members_and_an_observer(uint64_t seed) {
  hs *s = hs_world(seed, 2);
  assert_int_equal(hs_observer(s), OBSERVER);
  hs_rest(s, 0);
  return s;
}

static void isolate(hs *s, int node, bool on) {
  sides_cut(s, 1u << node, on);
  hs_ms(s, SIDES_SEEN_MS);
}

static void an_acknowledged_start_wins_against_an_older_one(void **) {
  for (uint64_t seed = 1; seed <= SEEDS; seed += te_stride()) {
    hs *s = two_members_and_an_observer(seed);
    isolate(s, 0, true);
    hs_start_all(s, 0, 0, KIDS, "lazy");
    hs_ms(s, 10);
    hs_start_all(s, OBSERVER, 0, KIDS, "ok");
    isolate(s, OBSERVER, true);
    assert_int_equal(hs_known(s, OBSERVER), 0);
    hs_cut(s, 0, 1, false);
    if (seed % 2) hs_ms(s, SIDES_SEEN_MS); /* The members meet first, or all at once. */
    isolate(s, OBSERVER, false);
    hs_rest(s, KIDS);
    for (int id = 0; id < KIDS; id++)
      assert_int_equal(hs_row(s, 0, id)->live->spec->function[0], 'o');
    hs_free(s);
  }
}

/* A new holder reports that the child has failed, before the observer has the registry again. */
static void an_acknowledged_start_outlives_a_later_failure(void **) {
  for (uint64_t seed = 1; seed <= SEEDS; seed += te_stride()) {
    hs *s = two_members_and_an_observer(seed);
    isolate(s, 0, true);
    hs_start_all(s, OBSERVER, 0, KIDS, "ok");
    isolate(s, OBSERVER, true);
    assert_int_equal(hs_known(s, OBSERVER), 0);
    ph_answer failure = {.counter = hs_row(s, 1, 0)->live->num.counter,
                         .id = "c0",
                         .id_len = 2,
                         .code = PH_EBADRESULT,
                         .failed = true,
                         .from = s->n[OBSERVER].hub->self.node};
    ph__req_result(s->n[OBSERVER].hub, &failure);
    sides_cut(s, 1u << 0, false);
    isolate(s, OBSERVER, false);
    hs_rest(s, KIDS);
    hs_free(s);
  }
}

/* The observer sees only node 1, and asks for a stop just as the link to that node breaks. Node 0
 * has never heard of the children. */
static hs *stop_and_lose_the_last_member(uint64_t seed, hs_op *stop, uint64_t timeout) {
  hs *s = two_members_and_an_observer(seed);
  isolate(s, 0, true);
  hs_start_all(s, OBSERVER, 0, KIDS, "ok");
  hs_cut(s, OBSERVER, 1, true);
  ph_op_options usual = hs_options;
  hs_options.timeout = hs_options.await_timeout = timeout;
  assert_int_equal(hs_stop(s, OBSERVER, stop, 0, KIDS), 0);
  hs_options = usual;
  hs_ms(s, SIDES_SEEN_MS);
  assert_int_equal(s->n[OBSERVER].hub->members.others, 0);
  return s;
}

static void a_stop_under_way_ends_the_child_through_another_member(void **) {
  for (uint64_t seed = 1; seed <= SEEDS; seed += te_stride()) {
    hs_op stop;
    hs *s = stop_and_lose_the_last_member(seed, &stop, 60000);
    hs_cut(s, OBSERVER, 0, false);
    hs_op_wait(s, &stop, 40000);
    assert_int_equal(stop.stopped, KIDS);
    hs_op_end(&stop);
    isolate(s, 1, false);
    hs_rest(s, 0);
    hs_free(s);
  }
}

static void the_children_are_forgotten_when_their_stop_times_out(void **) {
  hs_op stop;
  hs *s = stop_and_lose_the_last_member(1, &stop, 2 * SIDES_SEEN_MS);
  hs_op_wait(s, &stop, 2 * SIDES_SEEN_MS);
  assert_int_equal(stop.err[0], PH_ENODETIMEOUT);
  assert_int_equal(hs_known(s, OBSERVER), 0);
  hs_op_end(&stop);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(an_acknowledged_start_wins_against_an_older_one),
      cmocka_unit_test(an_acknowledged_start_outlives_a_later_failure),
      cmocka_unit_test(a_stop_under_way_ends_the_child_through_another_member),
      cmocka_unit_test(the_children_are_forgotten_when_their_stop_times_out),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
