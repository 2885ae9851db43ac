/* quick: zones */
/* Pairs span two zones, and a cluster survives the loss of one. A layout has a letter for the zone
 * of each node, or '-'. PHUB_ZONE_SEEDS=n runs more seeds, from PHUB_SPEC_SEED on. */
#include "hub/test/hubsim.h"

enum { NODES = 9, COUNTERS = 24, PATIENCE_MS = 120000, CALL_TICKS = 50, TICK_MS = 100, SEEDS = 12 };

typedef struct counter {
  hs_call call;
  uint64_t acknowledged;
  int ticks; /* of the call under way */
} counter;

typedef struct world {
  hs *s;
  char layout[NODES + 1];
  counter counters[COUNTERS];
  uint64_t random;
} world;

static int pick(world *w, int n) {
  return (int)(ph_hash64(++w->random) % (uint64_t)n);
}

/* ---- Load */

static void on_message(void *, hs_kid *k, ph_msg *m) {
  if (m->cls != PH_C_CALL) return;
  ph_hub_reply(k->proc, m->ref, hs_number_msg(k->proc->sys, PH_C_REPLY, ++k->heard));
}

static void on_reply(hs_call *call) {
  counter *c = call->ctx;
  if (call->err) return;
  assert_true(call->result > c->acknowledged);
  c->acknowledged = call->result;
}

static void tick(world *w) {
  for (int id = 0; id < COUNTERS; id++) {
    counter *c = &w->counters[id];
    int node = pick(w, w->s->count);
    if (c->ticks++ > CALL_TICKS) hs_call_cancel(&c->call);
    const ph_hub *h = w->s->n[node].hub;
    if (c->call.busy || !h || h->self.leaving || pick(w, 1 + id) != 0) continue;
    c->call = (hs_call){.s = w->s, .node = node, .id = id, .number = 1, .over = on_reply, .ctx = c};
    c->ticks = 0;
    hs_call_begin(&c->call);
  }
  hs_ms(w->s, TICK_MS / 2 + (uint64_t)pick(w, TICK_MS));
}

static void load(world *w, int ms) {
  for (; ms > 0; ms -= TICK_MS) tick(w);
}

#define LOAD_UNTIL(w, condition)                                                                   \
  for (int ms_ = 0; !(condition); ms_ += TICK_MS, tick(w)) assert_true(ms_ < PATIENCE_MS)

/* The first reply may have been on its way. */
static void write_all(world *w) {
  uint64_t wanted[COUNTERS];
  for (int id = 0; id < COUNTERS; id++) wanted[id] = w->counters[id].acknowledged + 2;
  for (int id = 0; id < COUNTERS; id++) LOAD_UNTIL(w, w->counters[id].acknowledged >= wanted[id]);
}

/* ---- Nodes */

static void join(world *w, int i) {
  ph_node_set_zone(&w->s->n[i].node, w->layout[i] == '-' ? NULL : &w->layout[i], 1);
  for (int other = 0; other < w->s->count; other++)
    if (other != i) hs_join(w->s, i, other);
}

static void cancel_calls(world *w, int node) {
  for (counter *c = w->counters; c < w->counters + COUNTERS; c++)
    if (c->call.node == node) hs_call_cancel(&c->call);
}

static void crash(world *w, int i) {
  cancel_calls(w, i);
  if (w->s->n[i].up) hs_crash(w->s, i);
}

static void stop(world *w, int i) {
  cancel_calls(w, i);
  hs_leave(w->s, i);
  LOAD_UNTIL(w, w->s->n[i].stopped && hs_depart(w->s, i));
}

static void start(world *w, int i) {
  hs_restart(w->s, i);
  join(w, i);
}

static bool is_ready(world *w, int i) {
  ph_hub *h = w->s->n[i].hub;
  return !ph_hub_partitioned(h) && ph_hub_readiness(h) == PH_READY && !ph_hub_single_copies(h);
}

/* quorum 0: the default strategy */
static world *begin(const char *layout, size_t quorum, uint64_t seed) {
  char strategy[80];
  world *w = calloc(1, sizeof *w);
  hs *s = w->s = malloc(sizeof *s);
  w->random = seed << 32;
  snprintf(w->layout, sizeof w->layout, "%s", layout);
  snprintf(strategy, sizeof strategy, "static_quorum quorum_size=%zu startup_confirm=true", quorum);
  hs_init_sized(s, seed, NODES, COUNTERS);
  if (quorum) hs_strategy(s, PH_PARTITION_TOLERANCE, strategy);
  s->hooks.message = on_message;
  s->hb_timeout = 2000;
  s->sleep_after = 1000;
  s->durable = s->disks = s->always = s->config.waives_leases = true;
  while (layout[s->count]) join(w, hs_add_alone(s));
  assert_true(hs_until(s, hs_formed, NULL, PATIENCE_MS));
  hs_ms(s, 4000);
  hs_start_all(s, 0, 0, COUNTERS, "ok");
  load(w, 2000);
  return w;
}

static void end(world *w) {
  for (int i = 0; i < w->s->count; i++) {
    cancel_calls(w, i);
    if (w->s->n[i].hub) assert_int_equal(w->s->n[i].hub->stats.lost_states, 0);
  }
  hs_free(w->s);
  free(w);
}

/* By the layout, not by what the hubs know of zones. */
static int pairs_in_one_zone(world *w) {
  int count = 0;
  const ph_hub *h = w->s->n[0].hub;
  for (int id = 0; id < COUNTERS; id++) {
    ph_epoch e = ph__highest_committed(hs_row(w->s, 0, id)->reg)->epoch;
    char zone = w->layout[atoi(ph__peer(h, e.owner)->name + 1)];
    count += zone != '-' && zone == w->layout[atoi(ph__peer(h, e.second)->name + 1)];
  }
  return count;
}

static void on_drained(ph_drain *d) {
  d->done = NULL;
}

static void drain(world *w, int node) {
  ph_drain d = {.done = on_drained};
  assert_int_equal(ph_hub_drain(w->s->n[node].hub, PH_NEVER, &d), 0);
  LOAD_UNTIL(w, !d.done);
  assert_int_equal(d.err, 0);
}

/* ---- Tests */

static void the_rule_follows_the_layout(void **) {
  static const struct {
    const char *layout;
    ph_zone_rule rule;
  } cases[] = {{"---", PH_ZONES_IGNORED},   {"aaa", PH_ZONES_IGNORED},
               {"aab", PH_ZONES_PREFERRED}, {"aabb-", PH_ZONES_PREFERRED},
               {"aabb", PH_ZONES_REQUIRED}, {"aabbc", PH_ZONES_REQUIRED}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    world *w = begin(cases[i].layout, strlen(cases[i].layout) / 2 + 1, 1);
    assert_int_equal(w->s->n[0].hub->durable.zones.rule, cases[i].rule);
    assert_int_equal(pairs_in_one_zone(w), strcmp(w->layout, "aaa") == 0 ? COUNTERS : 0);
    end(w);
  }
}

static void a_preferred_zone_is_given_up_while_it_is_down(void **) {
  world *w = begin("aab", 2, 1);
  assert_int_equal(ph__same_zone_states(w->s->n[0].hub), 0);
  crash(w, 2);
  write_all(w);
  assert_int_equal(ph__same_zone_states(w->s->n[0].hub), COUNTERS);
  start(w, 2);
  hs_ms(w->s, 10000);
  assert_int_equal(pairs_in_one_zone(w), 0);
  assert_int_equal(ph__same_zone_states(w->s->n[0].hub), 0);
  end(w);
}

static void a_required_zone_is_used_although_it_is_slow_or_drained(void **) {
  for (int is_slow = 0; is_slow < 2; is_slow++) {
    world *w = begin("aabc", 3, 1);
    for (int i = 2; i < 4; i++)
      if (is_slow)
        w->s->n[i].disk.least_ms = 700;
      else
        drain(w, i);
    write_all(w);
    assert_int_equal(pairs_in_one_zone(w), 0);
    end(w);
  }
}

static void states_of_sleeping_and_homeless_children_are_repaired(void **) {
  for (int is_homeless = 0; is_homeless < 2; is_homeless++) {
    world *w = begin("------", 4, 1);
    hs_ms(w->s, 3000);
    memcpy(w->layout, "aabbcc", 6);
    assert_true(pairs_in_one_zone(w) > 0);
    for (int i = 0; i < 6; i++) crash(w, i);
    for (int i = 0; i < 6; i++) {
      w->s->n[i].lacks = is_homeless ? HS_KIND('o') : 0;
      start(w, i);
    }
    for (int ms = 0; ms < PATIENCE_MS && !is_ready(w, 0); ms += 5) hs_ms(w->s, 5);
    assert_true(is_ready(w, 0));
    assert_int_equal(pairs_in_one_zone(w), 0);
    end(w);
  }
}

static void absent_voters_stay_only_if_a_zone_would_gain_too_much(void **) {
  static const struct {
    const char *layout;
    size_t voters;
  } cases[] = {{"aabc", 4}, {"aabbc", 5}, {"aabbcc", 5}, {"aaaa", 3}, {"----", 3}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    world *w = begin(cases[i].layout, 2, 1);
    int last = w->s->count - 1;
    ph_zone_rule rule = w->s->n[0].hub->durable.zones.rule;
    stop(w, last);
    load(w, 3000);
    assert_int_equal(ph__roster_size(w->s->n[0].hub), cases[i].voters);
    for (int n = 0; n < last; n++) crash(w, n);
    for (int n = 0; n < last; n++) start(w, n);
    load(w, 3000);
    assert_int_equal(w->s->n[0].hub->durable.zones.rule,
                     rule); /* the absent one's zone is stored */
    end(w);
  }
}

static void no_zone_gets_a_majority_while_another_is_replaced(void **) {
  for (uint64_t seed = 1; seed <= 4; seed++) {
    world *w = begin("aaabbcc", seed % 2 ? 4 : 0, seed);
    for (int i = 5; i < 7; i++) {
      crash(w, i);
      hs_disk_wipe(&w->s->n[i].disk);
    }
    write_all(w);
    for (int i = 5; i < 7; i++) start(w, i);
    for (int ms = 0; !is_ready(w, 5) || !is_ready(w, 6); ms++) {
      assert_true(ms < PATIENCE_MS);
      hs_ms(w->s, 1);
      assert_int_equal(ph__roster_size(w->s->n[0].hub), 7);
      assert_int_equal(w->s->n[0].hub->durable.zones.rule, PH_ZONES_REQUIRED);
    }
    end(w);
  }
}

static void no_node_waits_for_a_replacement_that_has_crashed(void **) {
  world *w = begin("aaabbcc", 4, 1);
  ph_hub *h = w->s->n[0].hub;
  const ph_peer *old = ph__peer(h, w->s->n[6].hub->durable.peers.self->status.id);
  crash(w, 6);
  hs_disk_wipe(&w->s->n[6].disk);
  write_all(w);
  start(w, 6);
  for (int ms = 0; !ph__is_dead(old); ms++, hs_ms(w->s, 1)) assert_true(ms < PATIENCE_MS);
  crash(w, 6);
  stop(w, 3);
  start(w, 3);
  LOAD_UNTIL(w, is_ready(w, 3));
  write_all(w);
  assert_true(old->voter);
  start(w, 6);
  LOAD_UNTIL(w, is_ready(w, 6));
  assert_int_equal(ph__roster_size(h), 7);
  end(w);
}

static void disturb(world *w) {
  int node = pick(w, w->s->count);
  w->s->n[pick(w, w->s->count)].disk.least_ms = (uint64_t)pick(w, 900);
  load(w, pick(w, 2000));
  pick(w, 4) ? stop(w, node) : crash(w, node);
  start(w, node);
  LOAD_UNTIL(w, is_ready(w, node));
}

static void lose_a_zone(uint64_t seed, bool has_quorum) {
  static const char *const layouts[] = {"abcabc", "aaabbcc", "abcabcab", "abcabcabc"};
  const char *layout = layouts[seed % 4];
  int nodes = (int)strlen(layout);
  world *w = begin(layout, has_quorum ? (size_t)nodes / 2 + 1 : 0, seed);
  for (int i = 0; i < nodes; i++) w->s->n[i].disk.ms = (uint64_t)pick(w, 30);
  for (int n = pick(w, 4); n > 0; n--) disturb(w);

  char zone = layout[pick(w, nodes)];
  if (pick(w, 2)) { /* the only fast replicas are in the zone that will be lost */
    for (int i = 0; i < nodes; i++) w->s->n[i].disk.least_ms = layout[i] == zone ? 0 : 700;
    load(w, 4000);
  }
  int deployed = pick(w, 2) ? pick(w, nodes) : -1;
  if (deployed >= 0) {
    cancel_calls(w, deployed);
    hs_leave(w->s, deployed);
  }
  load(w, pick(w, 600));
  for (int i = 0; i < nodes; i++) {
    if (layout[i] != zone) continue;
    crash(w, i);
    hs_disk_wipe(&w->s->n[i].disk);
  }
  if (deployed >= 0 && layout[deployed] != zone) {
    LOAD_UNTIL(w, w->s->n[deployed].stopped && hs_depart(w->s, deployed));
    start(w, deployed);
  }
  if (pick(w, 4)) write_all(w); /* otherwise the empty nodes return before the repair */
  for (int i = 0; i < nodes; i++)
    if (layout[i] == zone) start(w, i);
  for (int i = 0; i < nodes; i++) LOAD_UNTIL(w, is_ready(w, i));
  write_all(w);
  assert_int_equal(pairs_in_one_zone(w), 0);
  end(w);
}

static uint64_t variable(const char *name, uint64_t normal) {
  const char *text = getenv(name);
  return text && *text ? strtoull(text, NULL, 10) : normal;
}

static void no_write_is_lost_with_a_zone_despite_slow_disks_and_deploys(void **) {
  uint64_t first = variable("PHUB_SPEC_SEED", 1);
  uint64_t count = variable("PHUB_ZONE_SEEDS", te_size(4, SEEDS)); /* one for each layout */
  for (uint64_t seed = first; seed < first + count; seed++) {
    print_message("seed %llu\n", (unsigned long long)seed);
    lose_a_zone(seed, true);
    lose_a_zone(seed, false);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_rule_follows_the_layout),
      cmocka_unit_test(a_preferred_zone_is_given_up_while_it_is_down),
      cmocka_unit_test(a_required_zone_is_used_although_it_is_slow_or_drained),
      cmocka_unit_test(states_of_sleeping_and_homeless_children_are_repaired),
      cmocka_unit_test(absent_voters_stay_only_if_a_zone_would_gain_too_much),
      cmocka_unit_test(no_zone_gets_a_majority_while_another_is_replaced),
      cmocka_unit_test(no_node_waits_for_a_replacement_that_has_crashed),
      cmocka_unit_test(no_write_is_lost_with_a_zone_despite_slow_disks_and_deploys),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
