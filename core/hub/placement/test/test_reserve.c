/* Drained nodes as the last resort of each child, in generated histories. */
#include "hub/test/hubsim.h"

enum { NODES = 4, KIDS = 24, STEPS = 12, SEEDS = 6 };
enum { DRAIN_MS = 4000, SETTLE_MS = 100000, SAMPLE_MS = 500, SAMPLES = 80 };

/* Even ids use the first start function, and odd ids the second. Both start at once. */
static const char *const FUNCTIONS[] = {"ok", "quick"};

typedef struct history {
  hs *s;
  bool is_drained[NODES];
  ph_drain drain;
  bool has_drain_ended;
  bool has_handover;
} history;

static uint32_t kind_of(int id) {
  return HS_KIND(FUNCTIONS[id % 2][0]);
}

static bool can_start(const history *w, int node, int id) {
  const hs_node *n = &w->s->n[node];
  return !((n->lacks | n->refuses) & kind_of(id));
}

/* The rule: a child runs on an undrained node that can start it, or else on a drained one. */
static bool is_right_place(const history *w, int node, int id) {
  for (int other = 0; w->is_drained[node] && other < NODES; other++)
    if (!w->is_drained[other] && can_start(w, other, id)) return false;
  return true;
}

static bool runs_in_right_place(const history *w, int id) {
  for (int node = 0; node < NODES; node++)
    if (w->s->live[node][id] && is_right_place(w, node, id)) return true;
  return false;
}

static bool are_all_placed(hs *, void *w) {
  for (int id = 0; id < KIDS; id++)
    if (!runs_in_right_place(w, id)) return false;
  return true;
}

/* A child on a drained node is down for a moment whenever it tries the others. */
static void check_availability(history *w) {
  int missed[KIDS] = {0};
  for (int sample = 0; sample < SAMPLES; sample++) {
    hs_ms(w->s, SAMPLE_MS + te_below(&w->s->te, 7));
    for (int id = 0; id < KIDS; id++) missed[id] += !runs_in_right_place(w, id);
  }
  for (int id = 0; id < KIDS; id++) assert_in_range(missed[id], 0, 2);
}

static void on_drained(ph_drain *d) {
  PH_CONTAINER(d, history, drain)->has_drain_ended = true;
}

static bool has_drain_ended(hs *, void *w) {
  return ((history *)w)->has_drain_ended;
}

static void drain(history *w, int node) {
  hs *s = w->s;
  int had = hs_live_on(s, node, KIDS), to_keep = 0;
  w->drain = (ph_drain){.done = on_drained};
  w->has_drain_ended = false;
  if (ph_hub_drain(s->n[node].hub, ph_due(&s->n[node].env, DRAIN_MS), &w->drain)) return;
  w->is_drained[node] = true;
  bool may_get_others = false; /* a child that no undrained node can start may go to any drained */
  for (int id = 0; id < KIDS; id++) {
    bool has_no_place = is_right_place(w, node, id);
    to_keep += has_no_place && s->live[node][id];
    for (int other = 0; has_no_place && other < NODES; other++)
      may_get_others |= other != node && w->is_drained[other] && can_start(w, other, id);
  }
  assert_true(hs_until(s, has_drain_ended, w, 3 * DRAIN_MS));
  assert_int_equal(w->drain.err, 0);
  assert_int_equal(w->drain.kept, hs_live_on(s, node, KIDS));
  if (may_get_others) return;
  assert_int_equal(w->drain.kept, to_keep);
  assert_int_equal(w->drain.moved, had - to_keep);
}

/* Without handover, a kept child tries the repaired node only then. */
static void repeat_drains(history *w) {
  for (int node = 0; node < NODES; node++) {
    const hs_node *n = &w->s->n[node];
    if (!w->is_drained[node]) continue;
    w->drain = (ph_drain){.done = on_drained};
    w->has_drain_ended = false;
    if (ph_hub_drain(n->hub, ph_due(&n->env, DRAIN_MS), &w->drain) == 0)
      assert_true(hs_until(w->s, has_drain_ended, w, 3 * DRAIN_MS));
  }
}

static void step(history *w) {
  int node = (int)te_below(&w->s->te, NODES);
  hs_node *n = &w->s->n[node];
  if (te_below(&w->s->te, 6) == 0) {
    n->lacks = n->refuses = 0;
    hs_ms(w->s, 31000); /* until it has looked for its modules again */
    if (!w->has_handover) repeat_drains(w);
  } else if (w->is_drained[node]) {
    w->is_drained[node] = false;
    ph_hub_undrain(n->hub);
  } else {
    drain(w, node);
  }
}

/* Each start function works on at least one node. */
static void break_nodes(hs *s) {
  for (int id = 0; id < 2; id++) {
    int works = (int)te_below(&s->te, NODES);
    for (int node = 0; node < NODES; node++) {
      uint64_t fault = node == works ? 0 : te_below(&s->te, 5);
      if (fault == 1) s->n[node].lacks |= kind_of(id);
      if (fault > 1) s->n[node].refuses |= kind_of(id);
    }
  }
}

static void play(uint64_t seed, const char *migration, const char *distribution) {
  history w = {.s = hs_new(seed), .has_handover = strstr(migration, "handover") != NULL};
  hs_strategy(w.s, PH_MIGRATION, migration);
  hs_strategy(w.s, PH_DISTRIBUTION, distribution);
  for (int node = 0; node < NODES; node++) hs_add_bare(w.s);
  break_nodes(w.s);
  for (int node = 0; node < NODES; node++) {
    hs_hub(w.s, node);
    if (node > 0) hs_join(w.s, node, 0);
  }
  assert_true(hs_until(w.s, hs_formed, NULL, 30000));
  for (int id = 0; id < KIDS; id++) hs_propose(w.s, 0, id, 1, FUNCTIONS[id % 2], "permanent");
  for (int i = 0; i < STEPS; i++) {
    if (!hs_until(w.s, are_all_placed, &w, SETTLE_MS))
      fail_msg("seed %d, %s, %s, step %d", (int)seed, migration, distribution, i);
    if (i % 4 == 3) check_availability(&w);
    assert_true(hs_until(w.s, are_all_placed, &w, SETTLE_MS));
    step(&w);
  }
  hs_free(w.s);
}

static void children_run_on_drained_nodes_only_if_they_must(void **) {
  static const char *const migrations[] = {"cold_swap", "cold_swap handover=true", "hot_swap",
                                           "hot_swap handover=true"};
  for (uint64_t seed = 1; seed <= SEEDS; seed++)
    for (size_t i = 0; i < sizeof migrations / sizeof *migrations; i++)
      play(4 * seed + i, migrations[i],
           seed % 2 ? "consistent_hashing" : "centralized_load_balancer");
}

/* ---- Two drained nodes, and an undrained one that lacks the start function */

enum { UNDRAINED, FIRST_DRAINED, KEEPER };

static bool do_all_run_on_keeper(hs *s, void *arg) {
  return hs_formed(s, arg) && hs_live_on(s, KEEPER, KIDS) == KIDS;
}

static bool is_in_backoff(hs *s, int id) {
  const ph_child *c = hs_row(s, KEEPER, id)->child;
  assert_non_null(c);
  return c->state == PH_CH_BACKOFF;
}

/* Every other instance runs for a while: a child that always crashes early is passed on. */
static void crash_until_backoff(hs *s, int id) {
  enum { LIFETIME_MS = 2100 };
  for (int crashes = 0; !is_in_backoff(s, id); crashes++) {
    assert_in_range(crashes, 0, 10);
    if (crashes % 2 == 0) hs_ms(s, LIFETIME_MS);
    hs_kill_child(s, id, "error");
    hs_ms(s, 10);
  }
}

static void start_drain(hs *s, int node, history *w) {
  *w = (history){.drain.done = on_drained};
  assert_int_equal(ph_hub_drain(s->n[node].hub, ph_due(&s->n[node].env, DRAIN_MS), &w->drain), 0);
}

/* The hash order of some children has FIRST_DRAINED before KEEPER. */
static void a_child_in_backoff_does_not_move_between_drained_nodes(void **) {
  history first, second;
  hs *s = hs_world(1, 3);
  s->n[UNDRAINED].lacks = HS_KIND('o');
  start_drain(s, FIRST_DRAINED, &first);
  assert_true(hs_until(s, has_drain_ended, &first, 3 * DRAIN_MS));
  hs_start_all(s, UNDRAINED, 0, KIDS, "ok");
  start_drain(s, KEEPER, &second);
  assert_true(hs_until(s, has_drain_ended, &second, 3 * DRAIN_MS));
  assert_int_equal(second.drain.kept, KIDS);

  for (int id = 0; id < KIDS; id++) {
    crash_until_backoff(s, id);
    const ph_row *r = hs_row(s, KEEPER, id);
    assert_true(ph__is_home(s->n[KEEPER].hub, r));
    assert_int_equal(hs_home(s, r->id, r->id_len, 'o'), KEEPER); /* the simulator's model */
  }
  assert_true(hs_until(s, do_all_run_on_keeper, NULL, SETTLE_MS));
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(children_run_on_drained_nodes_only_if_they_must),
      cmocka_unit_test(a_child_in_backoff_does_not_move_between_drained_nodes),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
