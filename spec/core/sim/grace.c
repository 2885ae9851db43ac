/* SIM_GRACE: hubs have a nodedown_grace_period, and children block their nodes beyond
 * stall_timeout. Both keep a child waiting for a node. The other checks find a wait that never
 * ends, and these find one that is missing. */
#include "sim.h"

enum { STALL_MS = 60000, MARGIN_MS = 1000, SETTLE_MS = 20000 };

void sim_grace_enable(sim *s) {
  static const uint64_t periods[] = {500, 25000, 40000};
  s->w->config.grace = periods[sim_below(s, 3)];
  TELL(s, -1, "the grace period is %d ms", (int)s->w->config.grace);
}

uint64_t sim_grace_ms(const sim *s) {
  for (int i = 0; i < s->w->count; i++)
    if (!sim_member(s, i)) return s->w->config.grace;
  return 0;
}

/* Some child that runs there, and does not end by itself; -1: there is none. */
static int steady_child(const sim *s, int node) {
  PH_EACH(const hs_kid, k, &s->w->n[node].kids, list)
    if (k->id < SIM_IDS && k->kind == 'o' && s->w->runs[k->id] == 1) return k->id;
  return -1;
}

static void block(sim *s, int node, int id, uint64_t ms) {
  TELL(s, node, "is blocked by c%d for %.3f s", id, (double)ms / 1e3);
  hs_block(s->w, node, id, ms);
  sim_fault(s);
}

void sim_child_blocks(sim *s) {
  int node = sim_some(s), id = node < 0 ? -1 : steady_child(s, node);
  if (id < 0 || sim_ables(s) < 3) return;
  block(s, node, id, STALL_MS + (uint64_t)sim_below(s, 2 * SETTLE_MS));
  if (sim_below(s, 2)) sim_run(s, STALL_MS + s->w->hb_timeout);
}

static bool has_member_named(const sim *s, const char *name) {
  for (int i = 0; i < s->w->count; i++)
    if (sim_member(s, i) && strcmp(s->w->n[i].name, name) == 0) return true;
  return false;
}

void sim_restart_blockers(sim *s) {
  for (int i = 0; i < s->w->count; i++) {
    ph_hub *h = sim_hub(s, i);
    for (int id = 0; h && !ph_list_empty(&h->node->blockers) && id < SIM_IDS; id++) {
      const ph_row *r = hs_row(s->w, i, id);
      const char *stalled = r ? ph__blocked_node(h, r) : NULL;
      if (!stalled || has_member_named(s, stalled)) continue;
      ph_hub_unblock(h, r);
      s->w->touched = true;
    }
  }
}

/* ---- At rest */

/* Lets that time pass, in which no steady child of that node, or (-1) of any, may start. */
static void expect_no_starts(sim *s, const int *hosts, int node, uint64_t ms) {
  uint32_t before[SIM_IDS];
  memcpy(before, s->w->starts, sizeof before);
  sim_run(s, ms);
  for (int id = 0; id < SIM_IDS; id++) {
    bool is_concerned = hosts[id] >= 0 && (node < 0 || hosts[id] == node);
    if (is_concerned && s->w->starts[id] != before[id])
      sim_fail(s, "c%d of node %d starts within the grace period", id, hosts[id]);
  }
}

/* A child that is not at its home may move at any change of the view. */
static void find_hosts(const sim *s, int *hosts) {
  for (int id = 0; id < SIM_IDS; id++) {
    const hs_kid *k = s->w->runs[id] == 1 ? sim_kid_of(s, id) : NULL;
    const ph_row *r = k && k->kind == 'o' ? hs_row(s->w, k->n->host, id) : NULL;
    bool is_at_home = r && !r->passes && ph__home_of(k->n->hub, r) == &k->n->hub->self;
    hosts[id] = is_at_home ? k->n->host : -1;
  }
}

static void is_cut_off(sim *s, int node, const int *hosts) {
  for (int i = 0; i < s->w->count; i++) sim_cut(s, node, i, true), sim_cut(s, i, node, true);
  expect_no_starts(s, hosts, -1, s->w->config.grace - MARGIN_MS);
  sim_heal(s);
  sim_count(s, SIM_CUT_IN_GRACE);
}

static void crashes(sim *s, int node, const int *hosts) {
  sim_crash(s, node);
  expect_no_starts(s, hosts, node, s->w->config.grace - MARGIN_MS);
  sim_run(s, MARGIN_MS + s->w->hb_timeout + SETTLE_MS);
  for (int id = 0; id < SIM_IDS; id++) {
    const ph_row *r = hosts[id] == node ? hs_row(s->w, sim_some(s), id) : NULL;
    if (r && r->live && !r->facts) sim_fail(s, "c%d waits beyond the grace period", id);
  }
}

static void is_blocked(sim *s, int node) {
  int id = steady_child(s, node);
  if (id < 0) return;
  uint32_t starts = s->w->starts[id];
  uint64_t ms = STALL_MS + s->w->config.grace + SETTLE_MS;
  block(s, node, id, ms + MARGIN_MS);
  sim_run(s, ms);
  if (s->w->starts[id] != starts) sim_fail(s, "c%d has blocked node %d, and starts", id, node);
  sim_count(s, SIM_BLOCKER_WAITS);
}

/* Nobody waits for a drained node, and the strategies may change with the oldest node. */
static bool keeps_placement(const sim *s) {
  for (int i = 0; i < s->w->count; i++)
    if (sim_hub(s, i) && ph__drained(&sim_hub(s, i)->self)) return false;
  return !(s->weather & SIM_OPTIONS) && !s->balanced;
}

void sim_grace(sim *s) {
  int hosts[SIM_IDS], node = sim_some(s), scenario = sim_below(s, 4);
  if (node < 0 || !sim_member(s, node) || sim_ables(s) < 3) return;
  bool has_grace = s->w->config.grace > MARGIN_MS && !s->w->durable && keeps_placement(s);
  find_hosts(s, hosts);
  if (!has_grace || scenario == 0)
    is_blocked(s, node);
  else if (scenario == 1)
    crashes(s, node, hosts);
  else
    is_cut_off(s, node, hosts);
}
