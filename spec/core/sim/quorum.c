/* Hubs that run children only with a quorum. All nodes come back before all comes to rest, so that
 * there is one then.
 *
 *  - Leases: an instance of a child handles no message once a later one has begun. If the child is
 * a program, and its node is stopped, it has ended by then.
 *  - After a cut the side with most nodes runs all children that it knows, and the others run none.
 *    At most heartbeat_timeout + 2 s pass between the end there and the beginning here. A durable
 *    child waits if both nodes that have its state are on the other side. */
#include "sim.h"

enum { TAKEOVER_MS = 2000, STEP_MS = 100, TALK = 3, MESH_MS = 30000, BACK_MS = 30000 };

typedef struct side {
  bool most[SIM_HOSTS]; /* the nodes of the side with a quorum */
  bool any;             /* there is such a side */
} side;

static int needed(const sim *s) {
  return s->nodes / 2 + 1;
}

bool sim_quorum_has_spare(const sim *s) {
  int members = 0;
  for (int i = 0; i < s->w->count; i++) members += sim_member(s, i) && !s->n[i].leave_at;
  return members > needed(s);
}

/* Does it move to that node, or has it? */
static bool gives_way(const ph_child *c, const hs_node *to) {
  const ph_move *m = ph__move_of(c);
  const ph_nodeent *at = c->extra && c->extra->taken_by ? c->extra->taken_by : m ? m->peer : NULL;
  return at && at->incarnation == to->incarnation && strcmp(at->name, to->name) == 0;
}

void sim_quorum_heard(sim *s, const hs_kid *k) {
  if (!s->leases || s->copies > 1 || s->oom) return;
  for (int i = 0; i < s->w->count; i++) {
    /* One that is stopped handles nothing: what it has taken over may go on where it was. */
    if (!sim_hub(s, i) || !s->w->live[i][k->id] || s->w->n[i].paused) continue;
    const ph_row *r = hs_row(s->w, i, k->id);
    /* One that is on its way there, or ends as its move is off, has handled nothing. One that has
     * crashed and begun again while it moves is younger than the instance that takes its place. */
    if (r && r->child && (!r->child->ran || gives_way(r->child, k->n))) continue;
    PH_EACH(const hs_kid, x, &s->w->n[i].kids, list)
      if (x->id == k->id && x->serial > k->serial)
        sim_fail(s, "c%d hears a message on node %d after a later instance has begun on node %d",
                 k->id, k->n->host, i);
  }
}

/* A hot swap has started it beside the old instance, and was called off meanwhile. */
static bool is_abandoned_arrival(const sim *s, const hs_kid *k) {
  const ph_row *r = hs_row(s->w, k->n->host, k->id);
  const ph_child *c = r ? r->child : NULL;
  return c && c->blank && !c->spec->durable && c->then == PH_THEN_NONE;
}

void sim_quorum_begins(sim *s, const hs_kid *k) {
  if (!s->leases || s->copies > 1 || s->oom || is_abandoned_arrival(s, k)) return;
  if (k->n->until <= sim_now(s)) return; /* a keeper starts no program after its hub's deadline */
  for (int i = 0; i < s->w->count; i++) {
    const hs_node *n = &s->w->n[i];
    if (!n->paused || !sim_hub(s, i) || !s->w->live[i][k->id] || n->until <= sim_now(s)) continue;
    const ph_row *r = hs_row(s->w, i, k->id);
    if (r && r->child && (!r->child->ran || gives_way(r->child, k->n))) continue;
    sim_fail(s, "c%d begins on node %d while its program runs on node %d", k->id, k->n->host, i);
  }
}

static bool may_run(hs *w, void *arg) {
  for (int i = 0; i < w->count; i++)
    if (!sim_hub(arg, i) || ph_hub_partitioned(sim_hub(arg, i))) return false;
  return hs_formed(w, NULL);
}

void sim_quorum_wait(sim *s) {
  if (s->weather & SIM_QUORUM && !sim_until(s, may_run, s, BACK_MS))
    sim_fail(s, "all nodes are there, and have no quorum");
}

/* ---- A cut, from rest to rest */

static void reach(const sim *s, int from, bool *seen) {
  seen[from] = true;
  for (int i = 0; i < s->w->count; i++)
    if (!seen[i] && !s->cut[from][i] && !s->cut[i][from]) reach(s, i, seen);
}

static side largest(const sim *s) {
  side x = {.any = false};
  for (int i = 0; i < s->w->count && !x.any; i++) {
    bool seen[SIM_HOSTS] = {false};
    int n = 0;
    if (s->w->n[i].paused) continue;
    reach(s, i, seen);
    for (int k = 0; k < s->w->count; k++) {
      seen[k] &= !s->w->n[k].paused;
      n += seen[k] && sim_member(s, k);
    }
    if (n < needed(s)) continue;
    x.any = true;
    memcpy(x.most, seen, sizeof seen);
  }
  return x;
}

static void cut_apart(sim *s) {
  int n = s->w->count, one = sim_below(s, n), how = sim_below(s, 4);
  bool left[SIM_HOSTS];
  for (int i = 0; i < n; i++) left[i] = sim_below(s, 2);
  if (how == 0) {
    sim_pause(s, one, 4 * s->w->hb_timeout);
    return;
  }
  for (int a = 0; a < n; a++)
    for (int b = 0; b < n; b++) {
      if (a == b) continue;
      if (how == 1 && (a == one || b == one)) sim_cut(s, a, b, true);
      if (how == 1 && a != one && b == one) ph_memnet_reject(s->w->net, a, b);
      if (how == 2 && left[a] != left[b]) sim_cut(s, a, b, true);
      if (how == 3 && sim_below(s, 2)) sim_cut(s, a, b, true);
    }
}

/* Clients on each node speak to its children, as long as these are there. */
static void talk(sim *s) {
  for (int i = 0; i < s->w->count; i++) {
    int left = sim_able(s, i) ? TALK : 0, id = sim_below(s, SIM_IDS);
    for (int k = 0; k < SIM_IDS && left > 0; k++, id = (id + 1) % SIM_IDS)
      if (s->w->live[i][id]) sim_cast(s, i, id, 8), left--;
  }
}

/* Does no other node run anything? Those that are stopped do not count. */
static bool others_rest(const sim *s, const side *x) {
  for (int i = 0; i < s->w->count; i++) {
    if (x->most[i] || s->w->n[i].paused) continue;
    for (int id = 0; id < SIM_IDS + SIM_STATIC; id++)
      if (s->w->live[i][id] && !sim_is(s, id, 'd')) return false;
  }
  return true;
}

/* Can this node start children that begin at once, and end only if they are stopped? */
static bool can_start(const sim *s, const side *x, int host) {
  return x->most[host] && sim_member(s, host) && !(s->w->n[host].lacks & HS_KIND('o'));
}

static bool sleeps_at(const sim *s, int host, int id) {
  const ph_row *r = sim_hub(s, host) ? hs_row(s->w, host, id) : NULL;
  return r && r->child && r->child->state == PH_CH_ASLEEP;
}

/* Do all of these run or sleep that can? One that is guided needs its own node. -1, or one that
 * does not */
static int missing(const sim *s, const side *x) {
  bool any = false;
  for (int i = 0; i < s->w->count; i++) any |= can_start(s, x, i);
  for (int id = 0; id < SIM_IDS; id++) {
    int runs = 0;
    const sim_num *num = s->nums[id];
    if (!num || num->next || num->kind != 'o' || sim_pair_is_outside(s, x->most, id)) continue;
    if (num->has_finished) continue;
    for (int i = 0; i < s->w->count; i++)
      runs += x->most[i] && (s->w->live[i][id] || sleeps_at(s, i, id));
    if (runs != (s->guided ? can_start(s, x, num->guided[0]) : any)) return id;
  }
  return -1;
}

static bool is_one_way(const sim *s) {
  for (int a = 0; a < s->w->count; a++)
    for (int b = 0; b < a; b++)
      if (s->cut[a][b] != s->cut[b][a]) return true;
  return false;
}

static void check_sides(sim *s) {
  side x = largest(s);
  uint64_t hb = PH_MS(s->w->hb_timeout), from = sim_now(s), lapsed = 0;
  uint64_t takeover = hb + PH_MS(TAKEOVER_MS) + 20 * PH_MS((uint64_t)s->far_us / 1000);
  /* A node that hears nobody is heard until it has given up the others. */
  uint64_t heard = is_one_way(s) ? hb : 0;
  for (;;) {
    uint64_t now = sim_now(s);
    talk(s);
    if (!lapsed && others_rest(s, &x)) lapsed = now;
    if (!lapsed && now > from + hb + takeover)
      sim_fail(s, "children go on without a quorum %.1f s after a cut", (double)(now - from) / 1e9);
    int id = lapsed && x.any && sim_roomy(s) && s->copies == 1 ? missing(s, &x) : -1;
    if (lapsed && id < 0) break;
    if (lapsed && now > lapsed + heard + takeover + PH_MS(sim_extra_start_ms(s)))
      sim_fail(s, "c%d has ended without a quorum, and runs nowhere %.1f s later", id,
               (double)(now - lapsed) / 1e9);
    sim_run(s, STEP_MS);
  }
  sim_run(s, (uint64_t)sim_below(s, 10000));
  talk(s);
  x = largest(s); /* one that was stopped may have woken */
  /* Their children may all have waited to start again, until they knew of the cut. */
  if (sim_now(s) > from + hb + takeover && !others_rest(s, &x))
    sim_fail(s, "children begin without a quorum");
  sim_why_sides(s, x.most);
}

static bool is_meshed(hs *w, void *) {
  for (int i = 0; i < w->count; i++) {
    ph_cluster_stats x;
    ph_cluster_stats_get(w->n[i].c, &x);
    if ((int)x.links != w->count - 1) return false;
  }
  return true;
}

void sim_quorum_cut(sim *s) {
  if (!(s->weather & SIM_QUORUM) || !sim_until(s, is_meshed, s, MESH_MS)) return;
  cut_apart(s);
  check_sides(s);
  sim_end_faults(s, true);
  for (int i = 0; i < 10; i++) { /* some may have just woken */
    talk(s);
    sim_run(s, (uint64_t)i);
  }
}
