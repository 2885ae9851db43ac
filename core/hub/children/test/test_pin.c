/* Children that are moved to a node of the user's choice. */
#include "hub/test/hubsim.h"
#include "wire/proto.h"

enum { KIDS = 30, TIME = 10000 };

typedef struct pin {
  ph_pin p;
  int err;
  char why[32];
  bool done;
} pin;

static void on_done(ph_pin *p) {
  pin *x = PH_CONTAINER(p, pin, p);
  x->err = p->err;
  x->done = true;
  if (p->why) snprintf(x->why, sizeof x->why, "%.*s", (int)p->why->len - 1, p->why->data + 1);
}

static bool is_done(hs *, void *x) {
  return ((pin *)x)->done;
}

/* node `by` asks for it; to -1: the strategy is to choose again */
static void begin_within(hs *s, int by, int id, int to, uint64_t ms, pin *x) {
  char text[16];
  const char *name = to < 0 ? "" : s->n[to].name;
  *x = (pin){.p.done = on_done};
  assert_int_equal(ph_hub_pin(s->n[by].hub, text, (size_t)snprintf(text, sizeof text, "c%d", id),
                              name, strlen(name), ph_due(&s->n[by].env, ms), &x->p),
                   0);
}

static void begin(hs *s, int by, int id, int to, pin *x) {
  begin_within(s, by, id, to, TIME, x);
}

static int give(hs *s, int by, int id, int to) {
  pin x;
  begin(s, by, id, to, &x);
  assert_true(hs_until(s, is_done, &x, 2 * TIME));
  return x.err;
}

static int home_of(hs *s, int id) {
  char text[16];
  return hs_home(s, text, (size_t)snprintf(text, sizeof text, "c%d", id), 0);
}

static int elsewhere(hs *s, int id) {
  return (home_of(s, id) + 1) % 3;
}

static hs *world(const char *migration) {
  hs *s = hs_new(11);
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 3);
  hs_start_all(s, 0, 0, KIDS, "ok");
  return s;
}

static void goes_there_and_stays(const char *migration) {
  hs *s = world(migration);
  int to[KIDS], by_strategy[KIDS];
  for (int id = 0; id < KIDS; id++) {
    by_strategy[id] = home_of(s, id);
    to[id] = elsewhere(s, id);
    assert_int_equal(give(s, id % 3, id, to[id]), 0); /* asked by each node */
    assert_int_equal(s->live[to[id]][id], 1);
    assert_int_equal(s->runs[id], 1);
  }
  hs_add(s);
  hs_rest(s, KIDS);
  for (int id = 0; id < KIDS; id++) assert_int_equal(s->live[to[id]][id], 1);
  hs_kill_child(s, 3, "error"); /* and it begins again there */
  hs_rest(s, KIDS);
  assert_int_equal(s->live[to[3]][3], 1);
  hs_crash(s, 3);
  hs_rest(s, KIDS);
  for (int id = 0; id < KIDS; id++) assert_int_equal(give(s, 0, id, -1), 0);
  hs_rest(s, KIDS);
  for (int id = 0; id < KIDS; id++) assert_int_equal(s->live[by_strategy[id]][id], 1);
  hs_free(s);
}

static void a_child_goes_to_the_chosen_node_and_stays(void **) {
  goes_there_and_stays("cold_swap");
  goes_there_and_stays("cold_swap handover=true");
  goes_there_and_stays("hot_swap handover=true");
}

static void the_last_choice_counts(void **) {
  hs *s = world("cold_swap");
  int home = home_of(s, 1), first = (home + 1) % 3, second = (home + 2) % 3;
  assert_int_equal(give(s, 0, 1, first), 0);
  assert_int_equal(give(s, 1, 1, second), 0);
  hs_rest(s, KIDS);
  assert_int_equal(s->live[second][1], 1);
  assert_int_equal(give(s, 2, 1, home), 0);
  hs_crash(s, home); /* and no earlier choice comes back */
  hs_rest(s, KIDS);
  PH_EACH(const ph_fact, f, &s->n[first].hub->self.facts, in_owner)
    assert_int_equal(f->state, PH_FACT_RUNNING);
  hs_free(s);
}

/* Each chosen node has the child only for a moment, while the other choice is the later one. */
static void two_choices_at_once_move_the_child_twice_at_most(void **) {
  for (uint64_t gap = 0; gap < 60; gap += 3) {
    hs *s = world("cold_swap");
    pin first, second;
    hs_start_all(s, 0, KIDS, 1, "slow");
    int home = home_of(s, KIDS);
    begin(s, home, KIDS, (home + 1) % 3, &first);
    hs_ms(s, gap);
    begin(s, home, KIDS, (home + 2) % 3, &second);
    hs_ms(s, 2 * TIME);
    assert_true(first.done && second.done);
    assert_int_equal(first.err, 0);
    assert_int_equal(second.err, 0);
    assert_in_range(s->starts[KIDS], 3, 4); /* an instance may end before it is ready */
    hs_free(s);
  }
}

static void ignore(ph_drain *) {}

static void the_choice_ends_with_a_drain_and_with_the_start(void **) {
  hs *s = world("cold_swap");
  int home = home_of(s, 2), to = elsewhere(s, 2);
  assert_int_equal(give(s, 0, 2, to), 0);
  hs_stop_all(s, 0, 2, 1);
  hs_start_all(s, 0, 2, 1, "ok");
  assert_int_equal(s->live[home][2], 1);
  assert_int_equal(give(s, 0, 2, to), 0);
  ph_drain d = {.done = ignore};
  assert_int_equal(ph_hub_drain(s->n[to].hub, ph_due(&s->n[to].env, TIME), &d), 0);
  hs_rest(s, KIDS);
  ph_hub_undrain(s->n[to].hub);
  hs_rest(s, KIDS);
  assert_int_equal(s->live[home][2], 1);
  hs_free(s);
}

static void an_error_leaves_the_child_where_it_was(void **) {
  hs *s = world("hot_swap handover=true");
  int home = home_of(s, 5), to = elsewhere(s, 5);
  pin x;
  assert_int_equal(give(s, 0, KIDS, to), PH_ENOCHILD);
  s->n[to].refuses = HS_KIND('o');
  begin(s, home, 5, to, &x);
  assert_true(hs_until(s, is_done, &x, 2 * TIME));
  assert_int_equal(x.err, PH_ESTARTFAILED);
  assert_true(x.why[0]);
  hs_rest(s, KIDS);
  assert_int_equal(s->live[home][5], 1);
  s->n[to].refuses = 0;
  s->n[to].lacks = HS_KIND('o');
  assert_int_equal(give(s, home, 5, to), PH_ENOMODULE);
  assert_int_equal(s->live[home][5], 1);
  s->n[to].lacks = 0;
  PH_EACH(hs_kid, k, &s->n[home].kids, list) ph_stay(k->proc, true);
  assert_int_equal(give(s, to, 5, to), PH_ETIMEOUT);
  PH_EACH(hs_kid, k, &s->n[home].kids, list) ph_stay(k->proc, false);
  hs_ms(s, TIME);
  assert_int_equal(s->live[home][5], 1);
  hs_crash(s, to);
  assert_int_equal(give(s, home, 5, to), PH_ENOMEMBER);
  hs_free(s);
}

/* ---- A request that fails undoes what it has done, and nothing else */

enum { NODES = 4, NOWHERE = -1 };

static const char *const distributions[] = {"consistent_hashing", "centralized_load_balancer"};
static const char *const migrations[] = {"cold_swap", "cold_swap handover=true",
                                         "hot_swap handover=true"};

static hs *world_of_one_child(uint64_t seed) {
  hs *s = hs_new(seed);
  hs_strategy(s, PH_DISTRIBUTION, distributions[seed % 2]);
  hs_strategy(s, PH_MIGRATION, migrations[seed / 2 % 3]);
  hs_form(s, NODES - 1);
  hs_start_all(s, 0, 0, 1, "ok");
  hs_add(
      s); /* so that the balancer would now choose another node than the one that has the child */
  hs_ms(s, TIME);
  return s;
}

static int node_of_child(const hs *s) {
  for (int i = 0; i < NODES; i++)
    if (s->live[i][0]) return i;
  return NOWHERE;
}

static void expect_place(hs *s, int node, int pinned) {
  hs_ms(s, 2 * TIME);
  assert_int_equal(node_of_child(s), node);
  for (int i = 0; i < NODES; i++) {
    ph_hub *h = s->n[i].hub;
    const ph_row *r = h ? ph_hub_find(h, "c0", 2) : NULL;
    assert_int_equal(r && ph__pinned(r, &h->self), i == pinned);
  }
}

/* Returns the node to which the child is pinned. */
static int maybe_pin(hs *s, bool pins) {
  int node = (node_of_child(s) + 1) % NODES;
  if (pins) assert_int_equal(give(s, 0, 0, node), 0);
  hs_ms(s, 1000);
  return pins ? node : NOWHERE;
}

static void a_failed_start_brings_the_child_back(void **) {
  for (uint64_t seed = 0; seed < 24; seed++) {
    hs *s = world_of_one_child(seed);
    int pinned = maybe_pin(s, seed / 6 % 2), before = node_of_child(s), to = (before + 1) % NODES;
    s->n[to].refuses = HS_KIND('o');
    assert_int_equal(give(s, (int)(seed % NODES), 0, to), PH_ESTARTFAILED);
    expect_place(s, before, pinned);
    hs_free(s);
  }
}

/* The time ends before, during and just after the move. */
static void a_timeout_leaves_the_place_and_the_pin(void **) {
  int timeouts = 0, successes = 0;
  for (uint64_t seed = 0; seed < 12 * 16; seed++) {
    hs *s = world_of_one_child(seed);
    int pinned = maybe_pin(s, seed / 6 % 2), before = node_of_child(s), to = (before + 1) % NODES;
    pin x;
    for (int a = 0; a < NODES; a++)
      for (int b = a + 1; b < NODES; b++) ph_memnet_delay(s->net, a, b, 5000, 20000);
    begin_within(s, (before + 2) % NODES, 0, to, seed / 12 * 20, &x);
    assert_true(hs_until(s, is_done, &x, TIME));
    timeouts += x.err == PH_ETIMEOUT;
    successes += x.err == 0;
    expect_place(s, x.err ? before : to, x.err ? pinned : to);
    hs_free(s);
  }
  assert_true(timeouts > 0 && successes > 0);
}

static void a_failed_repetition_keeps_the_pin(void **) {
  hs *s = world_of_one_child(0);
  int pinned = maybe_pin(s, true);
  pin x;
  for (int crashes = 0; crashes < 4; crashes++) { /* until it backs off */
    hs_kill_child(s, 0, "error");
    hs_ms(s, 10);
  }
  begin_within(s, (pinned + 1) % NODES, 0, pinned, 300, &x);
  assert_true(hs_until(s, is_done, &x, TIME));
  assert_int_equal(x.err, PH_ETIMEOUT);
  expect_place(s, pinned, pinned);
  hs_free(s);
}

static void a_request_ends_with_the_hub_that_has_made_it(void **) {
  hs *s = world_of_one_child(0);
  int before = node_of_child(s), to = (before + 1) % NODES, by = (before + 2) % NODES;
  pin x;
  PH_EACH(hs_kid, k, &s->n[before].kids, list) ph_stay(k->proc, true);
  begin(s, by, 0, to, &x);
  hs_ms(s, 500);
  hs_hub_free(s, by);
  assert_int_equal(x.err, PH_ENOTALIVE);
  hs_ms(s, 500);
  PH_EACH(hs_kid, k, &s->n[before].kids, list) ph_stay(k->proc, false);
  expect_place(s, before, NOWHERE);
  hs_free(s);
}

static void some_strategies_have_no_place_for_it(void **) {
  static const int at[] = {0};
  hs *s = hs_new(12);
  hs_strategy(s, PH_DISTRIBUTION, "guided");
  hs_form(s, 3);
  hs_guide(s, at, 1);
  hs_start_all(s, 0, 0, 1, "ok");
  assert_int_equal(give(s, 0, 0, 1), PH_EINCOMPATIBLE);
  assert_int_equal(s->live[0][0], 1);
  hs_free(s);
  s = hs_new(13);
  hs_strategy(s, PH_REDUNDANCY, "replication replication_factor=2");
  hs_form(s, 3);
  hs_start_all(s, 0, 0, 1, "ok");
  assert_int_equal(give(s, 0, 0, 1), PH_EINCOMPATIBLE);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_child_goes_to_the_chosen_node_and_stays),
      cmocka_unit_test(the_last_choice_counts),
      cmocka_unit_test(two_choices_at_once_move_the_child_twice_at_most),
      cmocka_unit_test(the_choice_ends_with_a_drain_and_with_the_start),
      cmocka_unit_test(an_error_leaves_the_child_where_it_was),
      cmocka_unit_test(a_failed_start_brings_the_child_back),
      cmocka_unit_test(a_timeout_leaves_the_place_and_the_pin),
      cmocka_unit_test(a_failed_repetition_keeps_the_pin),
      cmocka_unit_test(a_request_ends_with_the_hub_that_has_made_it),
      cmocka_unit_test(some_strategies_have_no_place_for_it),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
