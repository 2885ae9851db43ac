/* Faults, as a history draws them. */
#include "sim.h"

/* until a leaver's children are on their way, all have noticed a cut, what has ended is forgotten
 */
enum { MOVED_MS = 20, NOTICED_MS = 12000, FORGOTTEN_MS = 100000 };

static int any(sim *s) {
  return sim_below(s, s->w->count);
}

/* the history goes on: some node is always there, and can be asked */
static bool spare(const sim *s, int i) {
  return sim_able(s, i) && sim_ables(s) >= 3;
}

static void crash(sim *s) {
  int i = any(s);
  if (spare(s, i)) sim_crash(s, i);
}

static bool name_is_up(const sim *s, int i) {
  for (int k = 0; k < s->w->count; k++)
    if (s->w->n[k].up && strcmp(s->w->n[k].name, s->w->n[i].name) == 0) return true;
  return false;
}

static void back(sim *s) {
  int first = any(s), to = sim_some(s);
  for (int k = 0; k < s->w->count && to >= 0; k++) {
    int i = (first + k) % s->w->count;
    const hs_node *n = &s->w->n[i];
    if (n->up && !n->hub && !n->paused && !n->replaced && !s->n[i].leave_at) {
      sim_hub_new(s, i);
      return;
    }
    if (n->up || name_is_up(s, i)) continue;
    sim_restart(s, i, to);
    return;
  }
}

static void join(sim *s) {
  int n = sim_below(s, 4) ? 1 : 2 + sim_below(s, 3);
  for (int to = sim_some(s); n-- > 0 && to >= 0;) (void)sim_join(s, to);
}

/* Some node speaks to a child that is about to move, one that reads late if there is such, and goes
 * on while it moves. */
static void speak_to_mover(sim *s, int i) {
  const hs_kid *best = NULL;
  for (const ph_list *l = s->w->n[i].kids.next; l != &s->w->n[i].kids; l = l->next) {
    const hs_kid *k = PH_CONTAINER(l, hs_kid, list);
    if (k->id < SIM_IDS && (!best || k->kind == 'l')) best = k;
  }
  int node = sim_some(s);
  if (!best || node < 0) return;
  s->talker = node;
  s->talks_to = best->id;
  for (int n = 0; n < 5; n++) sim_cast(s, node, best->id, 8);
  sim_run(s, 1);
}

static bool has_mail(hs *w, void *arg) {
  int *at = arg;
  for (*at = 0; *at < w->count; ++*at) {
    ph_index_iter it = {0};
    const ph_pending *p;
    while (w->n[*at].up && w->n[*at].hub && (p = ph_index_next(&w->n[*at].hub->mail.pendings, &it)))
      if (!ph_list_empty(&p->mail)) return true;
  }
  return false;
}

/* who is about to start a leaver's child, and has its mail */
static void receiver_goes(sim *s) {
  int at;
  if (!sim_until(s, has_mail, &at, MOVED_MS) || !spare(s, at)) return;
  if (s->weather & SIM_CRASHES && sim_below(s, 2))
    sim_crash(s, at);
  else
    sim_leave(s, at, sim_below(s, 2));
}

static void leave(sim *s) {
  int i = any(s);
  if (!spare(s, i)) return;
  speak_to_mover(s, i);
  if (!spare(s, i)) return;
  sim_leave(s, i, sim_below(s, 2));
  if (sim_below(s, 4) == 0) receiver_goes(s);
}

static void new_seed(sim *s) {
  if (sim_new_seed(s) >= 0) sim_count(s, "a new seed node is to be found by the others");
}

static void hub_ends(sim *s) {
  int i = any(s);
  if (spare(s, i)) sim_hub_free(s, i);
}

/* a new node, or one that was down; -1: neither is there */
static int comes(sim *s, int to) {
  int new = sim_join(s, to);
  for (int i = 0; i < s->w->count && new < 0; i++) {
    if (s->w->n[i].up || name_is_up(s, i)) continue;
    sim_restart(s, i, to);
    new = i;
  }
  return new;
}

/* One is cut off as another one comes, and then all others leave: who stays has never met the one
 * that comes back. */
static void succession(sim *s) {
  int off = any(s);
  if (!(s->weather & SIM_CUTS) || !spare(s, off)) return;
  int to = sim_some(s), heir = to < 0 || to == off ? -1 : comes(s, to);
  if (heir < 0) return;
  for (int i = 0; i < s->w->count; i++) sim_cut(s, off, i, true), sim_cut(s, i, off, true);
  sim_run(s, NOTICED_MS);
  if (sim_able(s, heir)) sim_stop(s, heir, sim_below(s, SIM_IDS - 20), 20);
  sim_run(s, 1000);
  for (int i = 0; i < s->w->count; i++)
    if (i != off && i != heir && sim_able(s, heir) && sim_able(s, i)) sim_leave(s, i, true);
  sim_run(s, FORGOTTEN_MS);
  sim_count(s, "a cluster changes hands while one is cut off");
}

static void observer(sim *s) {
  int to = sim_some(s);
  int (*add)(sim *, int) = s->weather & SIM_QUORUM ? sim_add_observer : comes;
  s->w->config.observes = true;
  if (to >= 0 && add(s, to) >= 0) sim_count(s, "a hub without children comes");
  s->w->config.observes = false;
}

static void breaks(sim *s) {
  int a = any(s), b = any(s);
  if (a == b || !s->w->n[a].up || !s->w->n[b].up) return;
  TELL(s, a, "its link to %d breaks", b);
  sim_fault(s);
  ph_memnet_break(s->w->net, a, b);
}

static void pause_one(sim *s) {
  static const int most[] = {300, 3000, 12000, 40000};
  int i = any(s);
  if (spare(s, i) && !s->n[i].leave_at)
    sim_pause(s, i, 1 + (uint64_t)sim_below(s, most[sim_below(s, 4)]));
}

static void away(sim *s) {
  static const int most[] = {5000, 5000, 60000};
  int i = any(s);
  if (!spare(s, i)) return;
  if (sim_below(s, 2)) {
    uint64_t ms = 1 + (uint64_t)sim_below(s, most[sim_below(s, 3)]);
    TELL(s, i, "does not run its upper half for %.3f s", (double)ms / 1e3);
    hs_away(s->w, i, ms);
  } else {
    s->w->n[i].slowness = PH_MS(1 + (uint64_t)sim_below(s, 100));
    TELL(s, i, "is slow: %.3f s", (double)s->w->n[i].slowness / 1e9);
  }
  sim_fault(s);
}

static void delays(sim *s) {
  static const int most[] = {300, 3000, 30000, 300000};
  int a = any(s), b = any(s), us = 50 + sim_below(s, most[sim_below(s, 4)]);
  TELL(s, a, "is %.3f ms from %d", us / 1e3, b);
  if (us > s->delayed_us) s->delayed_us = us;
  sim_fault(s);
  ph_memnet_delay(s->w->net, a, b, (uint64_t)us / 4, (uint64_t)us);
}

static void skew(sim *s) {
  int i = any(s), ms = sim_below(s, 20000) - 10000;
  TELL(s, i, "its clock is off by %.3f s", ms / 1e3);
  ph_memnet_skew(s->w->net, i, ms);
}

static void twin(sim *s) {
  int of = any(s);
  if (s->w->n[of].up && sim_twin(s, of, false) >= 0) sim_count(s, "two processes under one name");
}

static void refused(sim *s) {
  int of = any(s);
  if (sim_able(s, of) && sim_twin(s, of, true) >= 0)
    sim_count(s, "a process comes under a name in use, and waits");
}

static void no_memory(sim *s) {
  int i = any(s), n = 1 + sim_below(s, 200);
  if (!sim_able(s, i)) return;
  te *t = sim_below(s, 3) ? &s->w->n[i].mem : &s->w->n[i].te;
  TELL(s, i, "has no memory for its %dth allocation%s", n, t == &s->w->n[i].te ? " below" : "");
  s->oom = true;
  sim_fault(s);
  te_fail_in(t, n);
}

static void flood(sim *s) {
  int node = sim_some(s), id = sim_running(s);
  if (node < 0) return;
  TELL(s, node, "floods c%d", id);
  for (int i = 0; i < 40; i++) sim_cast(s, node, id, 4000);
  s->talker = node; /* and goes on */
  s->talks_to = id;
}

void sim_draw_cut(sim *s) {
  hs *w = s->w;
  int a = any(s), b = any(s), how = sim_below(s, 6);
  if (how == 0) { /* one from all others */
    for (int i = 0; i < w->count; i++) sim_cut(s, a, i, true), sim_cut(s, i, a, true);
  } else if (how == 1) { /* two parts */
    bool side[SIM_HOSTS];
    for (int i = 0; i < w->count; i++) side[i] = sim_below(s, 2);
    for (int i = 0; i < w->count; i++)
      for (int k = 0; k < w->count; k++)
        if (side[i] != side[k]) sim_cut(s, i, k, true);
  } else if (how == 2) { /* a star: all see one only */
    for (int i = 0; i < w->count; i++)
      for (int k = 0; k < w->count; k++)
        if (i != a && k != a) sim_cut(s, i, k, true);
  } else { /* one link, both ways or one */
    sim_cut(s, a, b, true);
    if (how < 5) sim_cut(s, b, a, true);
  }
}

static void heal_some(sim *s) {
  if (sim_below(s, 2)) {
    sim_heal(s);
    return;
  }
  int a = any(s);
  for (int i = 0; i < s->w->count; i++) sim_cut(s, a, i, false), sim_cut(s, i, a, false);
}

typedef struct kind {
  unsigned weather; /* 0: always */
  int weight;
  void (*fault)(sim *s);
} kind;

static const kind kinds[] = {
    {SIM_CRASHES, 3, crash},      {SIM_CRASHES, 4, back},
    {SIM_LEAVES, 2, leave},       {SIM_HUBS, 1, hub_ends},
    {SIM_BREAKS, 2, breaks},      {SIM_PAUSES, 2, pause_one},
    {SIM_AWAY, 2, away},          {SIM_DELAYS, 2, delays},
    {SIM_SKEW, 1, skew},          {SIM_TWINS, 1, twin},
    {SIM_OOM, 2, no_memory},      {SIM_FLOODS, 1, flood},
    {SIM_CUTS, 4, sim_draw_cut},  {SIM_CUTS, 3, heal_some},
    {SIM_LEAVES, 1, succession},  {0, 2, join},
    {0, 3, sim_child_ends},       {SIM_LEAVES | SIM_HUBS, 3, back},
    {SIM_SEEDS, 2, new_seed},     {SIM_LACKS, 1, sim_file_comes},
    {SIM_REFUSED, 2, refused},    {SIM_SHORT_CUTS, 2, sim_short_cut},
    {SIM_OBSERVERS, 4, observer}, {SIM_DRAINS, 4, sim_drain},
    {SIM_DRAINS, 8, sim_migrate}, {SIM_GRACE, 1, sim_child_blocks},
};

void sim_draw_fault(sim *s) {
  int sum = 0;
  size_t n = sizeof kinds / sizeof *kinds;
  for (size_t i = 0; i < n; i++)
    if (!kinds[i].weather || (s->weather & kinds[i].weather)) sum += kinds[i].weight;
  int at = sim_below(s, sum);
  for (size_t i = 0; i < n; i++) {
    if (kinds[i].weather && !(s->weather & kinds[i].weather)) continue;
    at -= kinds[i].weight;
    if (at >= 0) continue;
    kinds[i].fault(s);
    return;
  }
}

void sim_end_faults(sim *s, bool heal) {
  hs *w = s->w;
  if (heal) sim_heal(s);
  for (int i = 0; i < w->count; i++) {
    hs_node *n = &w->n[i];
    if (s->delayed_us) sim_place(s, i);
    if (!n->up) continue;
    if (n->paused) {
      s->n[i].wake = 0;
      hs_pause(w, i, false);
    }
    n->away = n->slowness = 0;
    te_fail_in(&n->mem, 0);
    te_fail_in(&n->te, 0);
  }
  s->delayed_us = 0;
  sim_fault(s);
}
