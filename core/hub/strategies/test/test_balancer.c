/* centralized_load_balancer: which children a node gets that joins, and how busy nodes count. */
#include "hub/test/hubsim.h"

enum { KIDS = 240 };

#define SHARES "centralized_load_balancer push_interval=1000 nodeup_redistribution=true"

static bool at_rest(hs *s, void *arg) {
  if (!hs_formed(s, arg) || s->running != *(int *)arg) return false;
  for (int i = 0; i < s->count; i++) {
    const ph_hub *h = s->n[i].up ? s->n[i].hub : NULL;
    if (h && (h->moves.count || h->children.starting || h->registry.dirty || h->reconcile.scan.at ||
              !ph_list_empty(&h->permits.all)))
      return false;
  }
  return true;
}

static void rest(hs *s, int children) {
  assert_true(hs_until(s, at_rest, &children, 60000));
  hs_ms(s, 100);
  assert_true(hs_until(s, at_rest, &children, 60000));
}

static hs *world(const char *distribution, const char *migration, int nodes, int children,
                 const char *fn) {
  hs *s = hs_new(1);
  hs_strategy(s, PH_DISTRIBUTION, distribution);
  if (migration) hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, nodes);
  if (children) hs_start_all(s, 0, 0, children, fn);
  rest(s, children);
  return s;
}

static int on(const hs *s, int node) {
  int n = 0;
  for (int id = 0; id < KIDS; id++) n += s->live[node][id];
  return n;
}

static int starts(const hs *s) {
  int n = 0;
  for (int id = 0; id < KIDS; id++) n += (int)s->starts[id];
  return n;
}

static double score(const hs *s, int of, int at) { /* as that node knows it */
  ph_hub *h = s->n[at].hub;
  return ph_hub_score(h, ph_sys_node_named(h->sys, s->n[of].name, strlen(s->n[of].name)));
}

static const char *const migrations[] = {NULL, "cold_swap handover=true", "hot_swap handover=true"};

/* One node after another leaves and comes back: only its children move, and then its share. */
static void a_restart_moves_the_children_of_one_node_and_its_share(void **) {
  for (size_t m = 0; m < sizeof migrations / sizeof *migrations; m++) {
    hs *s = world(SHARES, migrations[m], 5, KIDS, "ok");
    for (int i = 0; i < 3; i++) {
      int before = starts(s), had = on(s, i);
      hs_leave(s, i);
      rest(s, KIDS);
      assert_int_equal(starts(s) - before, had);
      before = starts(s);
      int new = hs_add(s);
      rest(s, KIDS);
      assert_int_equal(starts(s) - before, on(s, new));
      assert_in_range(on(s, new), KIDS / 10, KIDS / 3);
    }
    hs_free(s);
  }
}

/* A node leaves while the newcomer is to get its share, and a busy one holds that up. */
static void children_that_were_to_move_stay_after_a_leave(void **) {
  hs *s = world(SHARES, NULL, 5, KIDS, "ok");
  int before = starts(s), had = on(s, 4);
  hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  hs_away(s, 3, 1000);
  hs_ms(s, 100);
  assert_true(s->n[0].hub->moves.count > 0);
  hs_leave(s, 4);
  rest(s, KIDS);
  assert_int_equal(starts(s) - before, had);
  hs_free(s);
}

/* Another node gets busy while they start at their new places. */
static void children_of_a_leaver_start_once(void **) {
  hs *s = world("centralized_load_balancer push_interval=20 max_history_size=1",
                "hot_swap handover=true", 4, KIDS, "slow");
  int before = starts(s), had = on(s, 3);
  hs_leave(s, 3);
  hs_busy(s, 1, 1);
  rest(s, KIDS);
  assert_int_equal(starts(s) - before, had);
  hs_free(s);
}

/* The joins come together, or while the children of earlier ones are still moving. */
static void each_of_several_newcomers_gets_its_share(void **) {
  for (uint64_t pause = 0; pause <= 300; pause += 60)
    for (size_t i = 0; i < 3; i++) {
      hs *s = world(SHARES, migrations[i], 1, KIDS, "slow");
      for (int joins = 0; joins < 4; joins++) {
        hs_add(s);
        if (pause) hs_ms(s, pause);
      }
      rest(s, KIDS);
      for (int node = 0; node < 5; node++) assert_in_range(on(s, node), KIDS / 8, KIDS * 3 / 10);
      hs_free(s);
    }
}

static void a_newcomer_without_their_module_moves_no_children(void **) {
  hs *s = world(SHARES, NULL, 4, KIDS, "ok");
  int before = starts(s), i = hs_add_bare(s);
  s->n[i].lacks = HS_KIND('o');
  hs_hub(s, i);
  hs_join(s, i, 0);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  hs_ms(s, 10000);
  assert_int_equal(starts(s), before);
  hs_free(s);
}

static void the_newest_node_gets_fewer_children_if_it_is_busy(void **) {
  hs *s = world(SHARES, NULL, 1, 0, NULL);
  hs_add(s);
  hs_busy(s, 1, 1);
  hs_ms(s, 60000);
  hs_start_all(s, 0, 0, KIDS, "ok");
  rest(s, KIDS);
  assert_in_range(on(s, 1), KIDS / 10, KIDS / 3); /* a quarter of what the other gets: 48 */
  hs_free(s);
}

static void a_busy_node_that_returns_does_not_count_as_idle(void **) {
  hs *s = world("centralized_load_balancer", NULL, 3, 0, NULL);
  hs_busy(s, 2, 1);
  hs_ms(s, 300000);
  for (int i = 0; i < 2; i++) hs_cut(s, i, 2, true);
  hs_ms(s, 20000);
  for (int i = 0; i < 2; i++) hs_cut(s, i, 2, false);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  hs_ms(s, 1000);
  for (int i = 0; i < 3; i++) assert_true(score(s, 2, i) > 40);
  hs_free(s);
}

/* A node whose clock is an hour ahead has come and gone. The next one gets its share all the same.
 */
static void a_newcomer_gets_its_share_after_one_with_a_wrong_clock(void **) {
  hs *s = world(SHARES, NULL, 4, KIDS, "ok");
  int i = hs_add_bare(s);
  ph_memnet_skew(s->net, i, 3600000);
  hs_hub(s, i);
  hs_join(s, i, 0);
  rest(s, KIDS);
  assert_in_range(on(s, i), KIDS / 10, KIDS / 3);
  hs_leave(s, i);
  rest(s, KIDS);
  hs_ms(s, 60000);
  int new = hs_add(s);
  rest(s, KIDS);
  assert_in_range(on(s, new), KIDS / 10, KIDS / 3);
  hs_free(s);
}

/* It ran alone before it joined, with its clock an hour ahead. Later newcomers get a share of its
 * children, too. */
static void a_node_with_a_wrong_clock_shares_its_children(void **) {
  hs *s = world(SHARES, NULL, 4, KIDS, "ok");
  int i = hs_add_bare(s);
  ph_memnet_skew(s->net, i, 3600000);
  hs_hub(s, i);
  hs_ms(s, 5000);
  hs_join(s, i, 0);
  rest(s, KIDS);
  int had = on(s, i);
  hs_add(s);
  rest(s, KIDS);
  assert_true(on(s, i) < had);
  hs_free(s);
}

static void run_for_a_day(hs *s) {
  for (int i = 0; i < s->count; i++) s->n[i].hub->born -= UINT64_C(86400) * PH_MS(1000);
}

/* The first node is a second older than the next one, and its clock runs slower by 20 ppm: that
 * makes 1.7 s a day. Then the link between them breaks, for a moment or for longer: nobody joins.
 */
static void a_link_that_breaks_changes_neither_leader_nor_places(void **) {
  for (int cut = 0; cut < 2; cut++) {
    hs *s = hs_new(1);
    hs_strategy(s, PH_DISTRIBUTION, SHARES);
    hs_add(s);
    hs_ms(s, 1000);
    hs_form(s, 3);
    hs_start_all(s, 0, 0, KIDS, "ok");
    rest(s, KIDS);
    run_for_a_day(s);
    const char *leader = ph__leader(s->n[3].hub)->node->name;
    s->n[0].hub->born += PH_MS(1700);
    for (int i = 1; cut && i < 4; i++) hs_cut(s, 0, i, true);
    if (cut) hs_ms(s, 30000);
    int before = starts(s);
    for (int i = 1; cut && i < 4; i++) hs_cut(s, 0, i, false);
    if (!cut) ph_memnet_break(s->net, s->n[0].host, s->n[1].host);
    hs_ms(s, 10000);
    rest(s, KIDS);
    assert_int_equal(starts(s), before);
    assert_string_equal(ph__leader(s->n[3].hub)->node->name, leader);
    hs_free(s);
  }
}

/* A node is cut off for a while, and both sides start what they lack. When it is back nobody has
 * joined: copies end, no child starts anywhere, and each is where it was before. */
static void the_end_of_a_cut_moves_no_children(void **) {
  for (int away = 0; away < 4; away++) {
    hs *s = world(SHARES, NULL, 3, KIDS, "ok");
    hs_ms(s, 1000);
    hs_add(s);
    rest(s, KIDS);
    uint8_t at[4][KIDS];
    for (int i = 0; i < 4; i++) memcpy(at[i], s->live[i], KIDS);
    for (int i = 0; i < 4; i++)
      if (i != away) hs_cut(s, i, away, true);
    hs_ms(s, 30000);
    assert_int_equal(s->running, 2 * KIDS);
    int before = starts(s);
    for (int i = 0; i < 4; i++)
      if (i != away) hs_cut(s, i, away, false);
    hs_ms(s, 10000);
    rest(s, KIDS);
    assert_int_equal(starts(s), before);
    for (int i = 0; i < 4; i++) assert_memory_equal(at[i], s->live[i], KIDS);
    hs_free(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_restart_moves_the_children_of_one_node_and_its_share),
      cmocka_unit_test(children_that_were_to_move_stay_after_a_leave),
      cmocka_unit_test(children_of_a_leaver_start_once),
      cmocka_unit_test(each_of_several_newcomers_gets_its_share),
      cmocka_unit_test(a_newcomer_without_their_module_moves_no_children),
      cmocka_unit_test(the_newest_node_gets_fewer_children_if_it_is_busy),
      cmocka_unit_test(a_busy_node_that_returns_does_not_count_as_idle),
      cmocka_unit_test(a_newcomer_gets_its_share_after_one_with_a_wrong_clock),
      cmocka_unit_test(a_node_with_a_wrong_clock_shares_its_children),
      cmocka_unit_test(a_link_that_breaks_changes_neither_leader_nor_places),
      cmocka_unit_test(the_end_of_a_cut_moves_no_children),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
