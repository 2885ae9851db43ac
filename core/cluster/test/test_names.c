/* Who has a name: processes that are started again while the clock goes back, and namesakes. */
#include "sim.h"

enum { BEFORE = 100, SET_BACK = 50, RENEWED = BEFORE + 1 + SET_BACK };

static void pair(sim *s, uint64_t seed) {
  sim_world(s, seed, 2);
  sim_ms(s, 2000);
}

static int answer(sim *s, int i, uint64_t request) {
  for (size_t k = 0; k < s->n[i].event_count; k++) {
    const sim_event *e = &s->n[i].events[k];
    if (e->type == PH_EV_CONNECTED && e->a == request) return -(int)e->b;
  }
  return 1; /* none yet */
}

static bool both_talk(sim *s) {
  const sim_peer *p = sim_peer_of(s, 0, "n1@sim");
  return p && p->incarnation == RENEWED && sim_mesh(s);
}

static void again_in(sim *s, int i, uint64_t ms) {
  assert_true(sim_until(s, both_talk, ms));
  assert_int_equal(sim_told(s, i, PH_EV_RENEWED, NULL), 1);
  assert_int_equal(sim_told(s, i, PH_EV_NODE_UP, NULL), 2); /* in either of its lives */
  assert_int_equal(sim_told(s, 0, PH_EV_NODE_UP, "n1@sim"), 2);
  assert_int_equal(sim_told(s, 0, PH_EV_NODE_DOWN, "n1@sim"), 1);
  assert_int_equal(s->n[0].warnings, 0);
  sim_talk(s);
  sim_ms(s, 60000);
  assert_true(both_talk(s));
  sim_end(s);
}

static void joins_with_its_clock_set_back(void **) {
  for (int later = 0; later < 2; later++) { /* at once, or long after all know that it is down */
    sim s;
    pair(&s, 1);
    sim_crash(&s, 1);
    if (later) sim_ms(&s, 60000);
    sim_restart(&s, 1, "n1@sim", SET_BACK);
    sim_join(&s, 1, 0);
    sim_connect(&s, 1, 7, 0, 5000);
    assert_true(sim_until(&s, both_talk, 1000));
    sim_ms(&s, 10);
    assert_int_equal(answer(&s, 1, 7), 0);
    again_in(&s, 1, 1000);
  }
}

/* It joins nobody: those that lost it dial it. */
static void is_found_with_its_clock_set_back(void **) {
  sim s;
  pair(&s, 2);
  sim_crash(&s, 1);
  sim_restart(&s, 1, "n1@sim", SET_BACK);
  again_in(&s, 1, 2000);
}

/* The host is gone without a word, its successor has another address. */
static void comes_from_elsewhere_with_its_clock_set_back(void **) {
  sim s;
  pair(&s, 3);
  sim_pause(&s, 1, true);
  int other = sim_host(&s);
  assert_int_equal(sim_start(&s, other, "n1@sim", SET_BACK, NULL), 0);
  sim_join(&s, other, 0);
  sim_ms(&s, 5000); /* a probe's wait, and another try */
  assert_int_equal(sim_told(&s, other, PH_EV_RENEWED, NULL), 1);
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, RENEWED);
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_DOWN, "n1@sim"), 1);
  sim_pause(&s, 1, false); /* the former one is told */
  sim_ms(&s, 20000);
  assert_int_equal(sim_told(&s, 1, PH_EV_REPLACED, NULL), 1);
  assert_int_equal(sim_told(&s, 1, PH_EV_RENEWED, NULL), 0);
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, RENEWED);
  sim_end(&s);
}

static void older_namesake_of_a_live_node_stays_out(void **) {
  sim s;
  pair(&s, 4);
  int other = sim_host(&s);
  assert_int_equal(sim_start(&s, other, "n1@sim", SET_BACK, NULL), 0);
  sim_connect(&s, other, 1, 0, 5000);
  sim_ms(&s, 2000);
  assert_int_equal(answer(&s, other, 1), PH_ECONFLICT);
  sim_join(&s, other, 0);
  sim_ms(&s, 40000);
  assert_int_equal(s.n[other].event_count, 1);
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, BEFORE);
  assert_int_equal(sim_told(&s, 0, PH_EV_LINK_RESET, NULL), 0);
  sim_end(&s);
}

/* Who was known takes no other incarnation, though its successor is gone too. */
static void known_node_is_replaced_for_good(void **) {
  sim s;
  pair(&s, 5);
  sim_pause(&s, 1, true);
  int other = sim_host(&s);
  assert_int_equal(sim_start(&s, other, "n1@sim", 200, NULL), 0);
  sim_join(&s, other, 0);
  sim_ms(&s, 5000);
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, 200);
  sim_crash(&s, other);
  sim_ms(&s, 5000);
  assert_int_equal(sim_ups(&s, 0), 0);
  sim_pause(&s, 1, false);
  sim_ms(&s, 20000);
  assert_int_equal(sim_told(&s, 1, PH_EV_REPLACED, NULL), 1);
  assert_int_equal(sim_told(&s, 1, PH_EV_RENEWED, NULL), 0);
  assert_int_equal(sim_ups(&s, 0), 0);
  sim_end(&s);
}

static void three_meet(sim *s, int at, uint64_t incarnation) {
  assert_true(sim_until(s, sim_mesh, 20000));
  for (int i = 0; i < s->count; i++) {
    assert_int_equal(sim_told(s, i, PH_EV_REPLACED, NULL), 0);
    if (i != at && s->n[i].c)
      assert_int_equal(sim_peer_of(s, i, "n1@sim")->incarnation, incarnation);
  }
  sim_talk(s);
  sim_ms(s, 60000);
  assert_true(sim_mesh(s));
}

/* Started again with its clock set back, n1 meets n2, which has never heard of it, and n0, which
 * remembers the former one, only then: on a link that it makes, or n0, or by what n2 says. */
static void known_node_meets_who_remembers(void **) {
  for (int how = 0; how < 4; how++) {
    sim s;
    pair(&s, 2);
    sim_crash(&s, 1);
    if (how == 3) sim_ms(&s, 60000);
    int i = sim_add(&s);
    sim_cut(&s, 0, 1, true);
    sim_cut(&s, 0, i, true);
    sim_restart(&s, 1, "n1@sim", SET_BACK);
    sim_join(&s, 1, i);
    sim_ms(&s, 1000);
    assert_non_null(sim_peer_of(&s, i, "n1@sim"));
    sim_cut(&s, 0, 1, false);
    sim_cut(&s, 0, i, false);
    if (how == 0) sim_join(&s, 1, 0);
    if (how == 1) sim_join(&s, 0, 1);
    if (how >= 2) sim_join(&s, i, 0);
    three_meet(&s, 1, SET_BACK);
    assert_int_equal(sim_told(&s, 1, PH_EV_RENEWED, NULL), 0);
    sim_crash(&s, 1); /* the next one is a newer one to all */
    sim_restart(&s, 1, "n1@sim", 200);
    sim_join(&s, 1, 0);
    three_meet(&s, 1, 200);
    sim_end(&s);
  }
}

/* n1 meets both at once: what it said to n0 before n2 knew it does not count. */
static void becomes_known_while_it_meets_who_remembers(void **) {
  for (uint64_t seed = 0; seed < 300; seed += te_stride()) {
    sim s;
    pair(&s, seed);
    sim_crash(&s, 1);
    int i = sim_add(&s);
    for (int a = 0; a < 3; a++)
      for (int b = 0; b < a; b++) ph_memnet_delay(s.net, a, b, 50, 20000);
    sim_restart(&s, 1, "n1@sim", SET_BACK);
    sim_join(&s, 1, 0);
    sim_join(&s, 1, i);
    if (seed % 2) sim_join(&s, i, 1);
    assert_true(sim_until(&s, sim_mesh, 10000));
    uint64_t now = s.n[1].incarnation;
    assert_true(now == SET_BACK || now == RENEWED);
    sim_join(&s, i, 0);
    three_meet(&s, 1, now);
    sim_end(&s);
  }
}

/* A newer one that lives takes the place of the one that is known, when their groups meet. */
static void living_newer_one_replaces_the_known(void **) {
  sim s;
  pair(&s, 9);
  int i = sim_add(&s), other = sim_host(&s);
  assert_int_equal(sim_start(&s, other, "n1@sim", SET_BACK, NULL), 0);
  sim_join(&s, other, i);
  sim_ms(&s, 1000);
  assert_non_null(sim_peer_of(&s, i, "n1@sim"));
  sim_join(&s, i, 0);
  sim_ms(&s, 5000);
  assert_int_equal(sim_told(&s, other, PH_EV_REPLACED, NULL), 1);
  assert_int_equal(sim_told(&s, 1, PH_EV_REPLACED, NULL), 0);
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, BEFORE);
  assert_int_equal(sim_peer_of(&s, i, "n1@sim")->incarnation, BEFORE);
  sim_end(&s);
}

/* The older one connects to n0 while the link of the newer one is being made again. */
static void older_one_does_not_get_in_during_a_redial(void **) {
  sim s;
  pair(&s, 11);
  int i = sim_add(&s), other = sim_host(&s);
  assert_int_equal(sim_start(&s, other, "n1@sim", SET_BACK, NULL), 0);
  sim_join(&s, other, i);
  sim_ms(&s, 1000);
  ph_memnet_delay(s.net, 0, 1, 50000, 50000);
  ph_memnet_break(s.net, 0, 1);
  sim_ms(&s, 60);
  sim_join(&s, other, 0);
  sim_ms(&s, 10000);
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_DOWN, NULL), 0);
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, BEFORE);
  sim_end(&s);
}

/* n2 has lost the newer n1 behind a cut, and meets the older one, which n0 knows, before the newer
 * one comes back. This one has to wait until the older one is gone. */
static void older_one_that_is_met_first_keeps_its_name(void **) {
  sim s;
  pair(&s, 10);
  int i = sim_add(&s), other = sim_host(&s);
  assert_int_equal(sim_start(&s, other, "n1@sim", 200, NULL), 0);
  sim_join(&s, other, i);
  sim_ms(&s, 1000);
  assert_int_equal(sim_peer_of(&s, i, "n1@sim")->incarnation, 200);
  sim_cut(&s, i, other, true);
  sim_ms(&s, 20000);
  assert_null(sim_peer_of(&s, i, "n1@sim"));
  sim_join(&s, i, 0);
  sim_ms(&s, 1000);
  assert_int_equal(sim_peer_of(&s, i, "n1@sim")->incarnation, BEFORE);
  sim_cut(&s, i, other, false);
  sim_ms(&s, 40000);
  assert_int_equal(sim_peer_of(&s, i, "n1@sim")->incarnation, BEFORE);
  assert_int_equal(sim_told(&s, i, PH_EV_NODE_UP, "n1@sim"), 2);
  assert_int_equal(sim_ups(&s, other), 0);
  sim_crash(&s, 1);
  sim_ms(&s, 40000);
  for (int k = 0; k <= i; k += i) assert_int_equal(sim_peer_of(&s, k, "n1@sim")->incarnation, 200);
  for (int k = 1; k <= other; k++) assert_int_equal(sim_told(&s, k, PH_EV_REPLACED, NULL), 0);
  sim_end(&s);
}

/* n2 lives, and n0 reaches it by n1 alone: n0 cannot probe it, and gives its name to nobody. */
static void relayed_node_keeps_its_name(void **) {
  sim s;
  sim_world(&s, 6, 3);
  sim_cut(&s, 0, 2, true);
  sim_ms(&s, 20000);
  assert_true(sim_view(&s));
  uint64_t newcomers[] = {200, SET_BACK};
  int other[2];
  for (int k = 0; k < 2; k++) {
    other[k] = sim_host(&s);
    assert_int_equal(sim_start(&s, other[k], "n2@sim", newcomers[k], NULL), 0);
    sim_connect(&s, other[k], 1, 0, 5000);
    sim_ms(&s, 2000);
    assert_int_equal(answer(&s, other[k], 1), PH_ECONFLICT);
    assert_int_equal(s.n[other[k]].event_count, 1);
  }
  for (int i = 0; i < 2; i++) assert_int_equal(sim_peer_of(&s, i, "n2@sim")->incarnation, BEFORE);
  assert_int_equal(sim_told(&s, 2, PH_EV_REPLACED, NULL), 0);
  sim_crash(&s, 2); /* now those that lost it find one of the two by its name */
  sim_ms(&s, 20000);
  uint64_t now = sim_peer_of(&s, 0, "n2@sim")->incarnation;
  assert_true(now == 200 || now == RENEWED);
  assert_int_equal(sim_peer_of(&s, 1, "n2@sim")->incarnation, now);
  sim_end(&s);
}

/* n2 is killed and started again while its end does not reach n1, which goes on linking it for n0:
 * but n0 has seen that nothing listens at its address. */
static void killed_node_is_back_before_all_know(void **) {
  sim s;
  sim_world(&s, 7, 3);
  sim_ms(&s, 5000);
  ph_memnet_cut(s.net, 2, 1); /* n1 hears nothing of n2 any more */
  sim_crash(&s, 2);
  sim_ms(&s, 500);
  assert_non_null(sim_peer_of(&s, 0, "n2@sim")); /* in view by n1's word */
  sim_restart(&s, 2, "n2@sim", 200);
  sim_join(&s, 2, 0);
  sim_ms(&s, 1000);
  assert_int_equal(sim_peer_of(&s, 0, "n2@sim")->incarnation, 200);
  ph_memnet_heal(s.net, 2, 1);
  assert_true(sim_until(&s, sim_mesh, 20000));
  sim_end(&s);
}

static void nobody_is_replaced(sim *s) {
  for (int i = 0; i < s->count; i++) assert_int_equal(sim_told(s, i, PH_EV_REPLACED, NULL), 0);
}

/* n0 is paused while n1 and n2 restart, and afterwards still reports the former n1. */
static void a_report_of_a_dead_predecessor_replaces_nobody(void **) {
  for (uint64_t seed = 0; seed < 40; seed += te_stride()) {
    sim s;
    sim_world(&s, seed, 3);
    sim_pause(&s, 0, true);
    for (int i = 1; i <= 2; i++) {
      if (seed % 2) ph_memnet_cut(s.net, i, 0); /* n0 will find its links silent, and not closed */
      sim_crash(&s, i);
    }
    int other = sim_host(&s), fresh = sim_add(&s);
    assert_int_equal(sim_start(&s, other, "n1@sim", SET_BACK, NULL), 0);
    sim_join(&s, other, fresh);
    sim_ms(&s, 1000);
    sim_join(&s, seed % 4 < 2 ? fresh : other, 0);
    sim_pause(&s, 0, false);
    three_meet(&s, other, SET_BACK);
    assert_int_equal(sim_told(&s, fresh, PH_EV_NODE_DOWN, "n1@sim"), 0);
    sim_end(&s);
  }
}

/* n0 remembers the former n1, and reaches the new one only through n2. */
static void a_successor_with_a_lower_incarnation_is_reached_by_relay(void **) {
  sim s;
  pair(&s, 12);
  sim_crash(&s, 1);
  sim_cut(&s, 0, 1, true);
  int i = sim_add(&s);
  sim_restart(&s, 1, "n1@sim", SET_BACK);
  sim_join(&s, 1, i);
  sim_ms(&s, 1000);
  sim_join(&s, i, 0);
  assert_true(sim_until(&s, sim_view, 40000));
  sim_ms(&s, 40000);
  assert_true(sim_view(&s));
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, SET_BACK);
  nobody_is_replaced(&s);
  sim_end(&s);
}

static int start_namesake(sim *s, uint64_t incarnation, int joins, bool is_cut_from_n0) {
  int host = sim_host(s);
  for (int i = is_cut_from_n0 ? 0 : 1; i <= 2; i++) sim_cut(s, host, i, true);
  assert_int_equal(sim_start(s, host, "n1@sim", incarnation, NULL), 0);
  sim_join(s, host, joins);
  return host;
}

/* In a partition, n0 sees a successor of n1 alive. Afterwards n2 reports the former n1, which
 * cannot reach n0 itself. is_relayed: n0 has no link to the successor. has_third: n0 also receives
 * a report of a third process, which never answers. */
static void replaced_node_stays_out(bool is_relayed, bool has_third) {
  sim s;
  sim_world(&s, 13, 3);
  int relay = sim_add(&s);
  for (int i = 1; i <= 2; i++) {
    sim_cut(&s, 0, i, true);
    sim_cut(&s, relay, i, true);
  }
  sim_ms(&s, 20000);
  sim_join(&s, relay, 0);
  int successor = start_namesake(&s, 200, relay, is_relayed);
  sim_ms(&s, 5000);
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, 200);
  sim_crash(&s, successor);
  sim_ms(&s, 5000);
  if (has_third) {
    int third = start_namesake(&s, 300, relay, true);
    sim_ms(&s, 200);
    assert_int_equal(sim_node_at(&s, 0, 1)->incarnation, 300);
    sim_crash(&s, third);
  }
  sim_crash(&s, relay);
  sim_cut(&s, 0, 2, false);
  sim_ms(&s, 40000);
  assert_non_null(sim_peer_of(&s, 0, "n2@sim"));
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, "n1@sim"), 2);
  sim_cut(&s, 0, 1, false);
  sim_ms(&s, 40000);
  assert_int_equal(sim_told(&s, 1, PH_EV_REPLACED, NULL), 1);
  assert_int_equal(sim_told(&s, 0, PH_EV_NODE_UP, "n1@sim"), 2);
  sim_end(&s);
}

static void a_report_does_not_bring_back_a_replaced_node(void **) {
  replaced_node_stays_out(false, false);
}

static void a_successor_that_answers_by_relay_replaces_a_node(void **) {
  replaced_node_stays_out(true, false);
}

static void a_report_of_a_third_process_does_not_undo_a_replacement(void **) {
  replaced_node_stays_out(false, true);
}

/* n0 admits a namesake because its link to n1 has just been cut. n2 still links the former n1,
 * which can learn of its replacement only through that relay. */
static void a_replaced_node_is_notified_by_relay(void **) {
  sim s;
  sim_world(&s, 14, 3);
  sim_ms(&s, 2000);
  sim_cut(&s, 0, 1, true);
  int successor = sim_host(&s);
  assert_int_equal(sim_start(&s, successor, "n1@sim", 200, NULL), 0);
  sim_join(&s, successor, 0);
  sim_ms(&s, 1500);
  assert_int_equal(sim_peer_of(&s, 0, "n1@sim")->incarnation, 200);
  assert_int_equal(sim_peer_of(&s, 2, "n1@sim")->incarnation, BEFORE);
  sim_ms(&s, 20000);
  assert_int_equal(sim_told(&s, 1, PH_EV_REPLACED, NULL), 1);
  assert_int_equal(sim_ups(&s, 1), 0);
  assert_int_equal(sim_ups(&s, successor), 2);
  assert_int_equal(sim_peer_of(&s, 2, "n1@sim")->incarnation, 200);
  sim_end(&s);
}

enum { NODES = 4, STEPS = 30 };

static void restart_with_any_clock(sim *s, int i, int step) {
  if (s->n[i].paused) sim_pause(s, i, false);
  sim_crash(s, i);
  sim_restart(s, i, sim_name(i), 1000 * (1 + te_below(&s->te, 1000)) + 10 * (uint64_t)step);
  for (int k = 0; k < NODES; k++)
    if (k != i) sim_join(s, i, k);
}

/* Each name has one process at a time, so none of them may ever give up. */
static void restarts_with_random_clocks_replace_nobody(void **) {
  for (uint64_t seed = 0; seed < 100; seed += te_stride()) {
    sim s;
    sim_world(&s, seed, NODES);
    for (int step = 0; step < STEPS; step++) {
      int i = (int)te_below(&s.te, NODES), k = (i + 1 + (int)te_below(&s.te, NODES - 1)) % NODES;
      uint64_t what = te_below(&s.te, 4);
      if (what == 0) sim_pause(&s, i, !s.n[i].paused);
      if (what == 1) sim_cut(&s, i, k, te_below(&s.te, 2));
      if (what >= 2) restart_with_any_clock(&s, i, step);
      sim_ms(&s, te_below(&s.te, step % 3 ? 300 : 5000));
      nobody_is_replaced(&s);
    }
    for (int i = 0; i < NODES; i++) {
      if (s.n[i].paused) sim_pause(&s, i, false);
      for (int k = 0; k < i; k++) sim_cut(&s, i, k, false);
    }
    sim_ms(&s, 60000);
    nobody_is_replaced(&s);
    assert_true(sim_mesh(&s));
    sim_end(&s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(joins_with_its_clock_set_back),
      cmocka_unit_test(is_found_with_its_clock_set_back),
      cmocka_unit_test(comes_from_elsewhere_with_its_clock_set_back),
      cmocka_unit_test(older_namesake_of_a_live_node_stays_out),
      cmocka_unit_test(known_node_is_replaced_for_good),
      cmocka_unit_test(known_node_meets_who_remembers),
      cmocka_unit_test(becomes_known_while_it_meets_who_remembers),
      cmocka_unit_test(living_newer_one_replaces_the_known),
      cmocka_unit_test(older_one_does_not_get_in_during_a_redial),
      cmocka_unit_test(older_one_that_is_met_first_keeps_its_name),
      cmocka_unit_test(relayed_node_keeps_its_name),
      cmocka_unit_test(killed_node_is_back_before_all_know),
      cmocka_unit_test(a_report_of_a_dead_predecessor_replaces_nobody),
      cmocka_unit_test(a_successor_with_a_lower_incarnation_is_reached_by_relay),
      cmocka_unit_test(a_report_does_not_bring_back_a_replaced_node),
      cmocka_unit_test(a_successor_that_answers_by_relay_replaces_a_node),
      cmocka_unit_test(a_report_of_a_third_process_does_not_undo_a_replacement),
      cmocka_unit_test(a_replaced_node_is_notified_by_relay),
      cmocka_unit_test(restarts_with_random_clocks_replace_nobody),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
