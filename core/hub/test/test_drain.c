/* Draining a node, and what becomes of its children. */
#include "hubsim.h"
#include "wire/proto.h"

enum { KIDS = 60, TIME = 10000 };

typedef struct drain {
  ph_drain d;
  bool done;
} drain;

static void on_done(ph_drain *d) {
  PH_CONTAINER(d, drain, d)->done = true;
}

static int begin(hs *s, int node, drain *x) {
  *x = (drain){.d.done = on_done};
  return ph_hub_drain(s->n[node].hub, ph_due(&s->n[node].env, TIME), &x->d);
}

static bool is_done(hs *, void *x) {
  return ((drain *)x)->done;
}

static void await(hs *s, drain *x, int err) {
  assert_true(hs_until(s, is_done, x, 2 * TIME));
  assert_int_equal(x->d.err, err);
}

static hs *world(const char *migration) {
  hs *s = hs_new(5);
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  return s;
}

static void gives_all_away(const char *migration) {
  hs *s = world(migration);
  drain x;
  int had = hs_live_on(s, 1, HS_IDS);
  assert_int_equal(begin(s, 1, &x), 0);
  await(s, &x, 0);
  assert_int_equal(x.d.moved, had);
  assert_int_equal(x.d.forced + x.d.kept, 0);
  assert_int_equal(hs_live_on(s, 1, HS_IDS), 0);
  for (int id = 0; id < KIDS; id++) assert_int_equal(s->runs[id], 1); /* at once */
  hs_start_all(s, 1, KIDS, KIDS, "ok");
  assert_int_equal(hs_live_on(s, 1, HS_IDS), 0);
  hs_rest(s, 2 * KIDS);
  ph_hub_undrain(s->n[1].hub);
  hs_rest(s, 2 * KIDS);
  assert_true(hs_live_on(s, 1, HS_IDS) > KIDS / 6);
  hs_free(s);
}

static void a_drained_node_gives_all_away_and_gets_nothing_new(void **) {
  gives_all_away("cold_swap");
  gives_all_away("cold_swap handover=true");
  gives_all_away("hot_swap");
  gives_all_away("hot_swap handover=true");
}

static void children_that_stay_are_moved_when_the_time_is_over(void **) {
  hs *s = world("cold_swap");
  drain x;
  size_t stay = 0, had = (size_t)hs_live_on(s, 1, HS_IDS);
  PH_EACH(hs_kid, k, &s->n[1].kids, list)
    if (k->id % 2) {
      ph_stay(k->proc, true);
      stay++;
    }
  assert_int_equal(begin(s, 1, &x), 0);
  hs_ms(s, TIME / 2);
  assert_false(x.done);
  assert_int_equal(hs_live_on(s, 1, HS_IDS), stay);
  await(s, &x, 0);
  assert_int_equal(x.d.forced, stay);
  assert_int_equal(x.d.moved, had - stay);
  hs_rest(s, KIDS);
  hs_free(s);
}

static void a_child_that_no_other_node_can_run_is_kept(void **) {
  hs *s = hs_world(6, 3);
  drain x;
  s->n[0].lacks = s->n[2].lacks = HS_KIND('o');
  hs_start_all(s, 0, 0, 5, "ok");
  hs_start_all(s, 0, 5, KIDS, "slow");
  size_t had = (size_t)hs_live_on(s, 1, HS_IDS);
  assert_int_equal(begin(s, 1, &x), 0);
  await(s, &x, 0);
  assert_int_equal(x.d.kept, 5);
  assert_int_equal(x.d.moved, had - 5);
  hs_kill_child(s, 3, "error"); /* and it begins again here */
  hs_ms(s, 1000);
  assert_int_equal(hs_live_on(s, 1, HS_IDS), 5);
  hs_free(s);
}

static void the_last_nodes_run_all_though_they_are_drained(void **) {
  hs *s = world("cold_swap");
  drain x, y, z;
  assert_int_equal(begin(s, 1, &x), 0);
  assert_int_equal(begin(s, 2, &y), 0);
  await(s, &x, 0);
  await(s, &y, 0);
  assert_int_equal(hs_live_on(s, 0, HS_IDS), KIDS);
  assert_int_equal(begin(s, 0, &z), PH_ENOTARGET);
  hs_crash(s, 0);
  hs_rest(s, KIDS);
  assert_true(hs_live_on(s, 1, HS_IDS) > 0 && hs_live_on(s, 2, HS_IDS) > 0);
  hs_join(s, hs_add_alone(s), 1);
  hs_ms(s, 1000);
  hs_rest(s, KIDS);
  assert_int_equal(hs_live_on(s, 3, HS_IDS), KIDS);
  hs_free(s);
}

static void a_drain_ends_when_nobody_is_left_to_take_the_children(void **) {
  hs *s = hs_world(7, 2);
  drain x;
  hs_start_all(s, 0, 0, KIDS, "ok");
  PH_EACH(hs_kid, k, &s->n[1].kids, list) ph_stay(k->proc, true);
  assert_int_equal(begin(s, 1, &x), 0);
  hs_ms(s, 1000);
  hs_crash(s, 0);
  await(s, &x, PH_ENOTARGET);
  assert_false(ph__drained(&s->n[1].hub->self));
  hs_rest(s, KIDS);
  hs_free(s);
}

static void a_drain_waits_for_its_only_target_while_that_is_stalled(void **) {
  hs *s = hs_world(7, 2);
  drain x;
  hs_start_all(s, 0, 0, KIDS, "ok");
  int had = hs_live_on(s, 1, HS_IDS);
  hs_away(s, 0, TIME / 2);
  assert_int_equal(begin(s, 1, &x), 0);
  await(s, &x, 0);
  assert_int_equal(x.d.moved, had);
  assert_int_equal(hs_live_on(s, 0, HS_IDS), KIDS);
  hs_free(s);
}

static void a_drain_can_be_called_off(void **) {
  hs *s = world("hot_swap handover=true");
  drain x;
  assert_int_equal(begin(s, 1, &x), 0);
  hs_ms(s, 1);
  ph_hub_undrain(s->n[1].hub);
  await(s, &x, PH_EUNDRAINED);
  hs_rest(s, KIDS);
  assert_int_equal(begin(s, 1, &x), 0);
  hs_hub_free(s, 1);
  await(s, &x, PH_ENOTALIVE);
  hs_free(s);
}

/* What members have said of the view before counts for no later one, or a child could begin twice.
 */
static void no_view_comes_back(void **) {
  hs *s = world("cold_swap");
  drain x;
  uint64_t before = s->n[0].hub->view.hash;
  assert_int_equal(begin(s, 1, &x), 0);
  ph_hub_undrain(s->n[1].hub);
  await(s, &x, PH_EUNDRAINED);
  hs_rest(s, KIDS);
  assert_true(s->n[0].hub->view.hash != before);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_drained_node_gives_all_away_and_gets_nothing_new),
      cmocka_unit_test(children_that_stay_are_moved_when_the_time_is_over),
      cmocka_unit_test(a_child_that_no_other_node_can_run_is_kept),
      cmocka_unit_test(the_last_nodes_run_all_though_they_are_drained),
      cmocka_unit_test(a_drain_ends_when_nobody_is_left_to_take_the_children),
      cmocka_unit_test(a_drain_waits_for_its_only_target_while_that_is_stalled),
      cmocka_unit_test(a_drain_can_be_called_off),
      cmocka_unit_test(no_view_comes_back),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
