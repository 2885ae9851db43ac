/* What nodes say of a child, as `phub why` shows it, against what the world knows of its processes.
 *
 *  - At any time a node is right about itself, and names no instance that there never was. A
 *    failure that it names is the last one of the child there.
 *  - Once the last fault must have been noticed, it is right about all nodes in its view, but for
 *    what has just happened.
 *  - At rest each node is right about all, and says what each child waits for.
 *
 * That there is no such child is the word of the arbiter, which messages.c checks. Nothing here
 * draws or allocates, so histories are the same without it. */
#include "sim.h"

/* how long news takes at most: at rest, and while links are slow and full */
enum { WAY_MS = 200, NEWS_MS = 3000 };
enum { CHECKED = SIM_IDS + SIM_STATIC }; /* guests are not */

static uint64_t hash_of(const ph_bytes *reason) {
  return ph_ring_hash((const char *)reason->data, reason->len) | 1;
}

/* By the name of its node: that may take another incarnation while the process runs. */
static size_t bit_of(const sim *s, const char *node, int id, ph_pid pid) {
  return ph_hash64(ph_hash64(ph_ring_hash(node, strlen(node)) + (uint64_t)id) ^ ph_id_serial(pid)) %
         (8 * sizeof s->instances);
}

static uint64_t refusal(void) { /* of the start functions in hubkids.c */
  static const char packed[] = "\xa8will not";
  return ph_ring_hash(packed, strlen(packed)) | 1;
}

/* If no process follows, the start has failed. */
void sim_why_begins(sim *s, const hs_node *n, int id) {
  if (id < CHECKED) s->last_event[n->host][id] = (sim_event){sim_now(s), refusal(), false};
}

void sim_why_put_off(sim *s, const hs_node *n, int id) {
  if (id < CHECKED) s->last_event[n->host][id].put_off = true;
}

void sim_why_kid(sim *s, const hs_kid *k, const ph_bytes *ended) {
  if (k->id >= CHECKED) return;
  size_t bit = bit_of(s, k->n->name, k->id, k->proc->pid);
  s->instances[bit / 8] |= (uint8_t)(1 << bit % 8);
  s->last_event[k->n->host][k->id] = (sim_event){sim_now(s), ended ? hash_of(ended) : 0, false};
}

static bool is(const char *said, const char *word) {
  return said && strcmp(said, word) == 0;
}

static bool is_old(const sim *s, uint64_t at) {
  return sim_now(s) > at + PH_MS(NEWS_MS);
}

/* A node that hears nobody is heard for one timeout more. Then the news of it has to spread. */
static bool is_noticed(const sim *s) {
  return !s->oom && sim_now(s) > s->fault_at + PH_MS(2 * s->w->hb_timeout + NEWS_MS);
}

/* It has read and told all but the latest. */
static bool keeps_up(const sim *s, int host) {
  const hs_node *n = &s->w->n[host];
  return !n->up || (!n->paused && !n->slowness && is_old(s, n->away));
}

static bool is_instance(const sim *s, int host, int id, ph_pid pid) {
  if (!s->w->live[host][id]) return false;
  PH_EACH(const hs_kid, k, &s->w->n[host].kids, list)
    if (k->id == id && ph_id_serial(k->proc->pid) == ph_id_serial(pid)) return true;
  return false;
}

/* ---- One node that has the child; NULL: what is said of it is right */

static const char *running_wrong(const sim *s, int asked, int host, int id, const ph_holder *x,
                                 bool rests) {
  size_t bit = bit_of(s, x->node->name, id, x->pid);
  if (!(s->instances[bit / 8] >> bit % 8 & 1)) return "runs as a process that there never was";
  uint64_t at = s->last_event[host][id].at;
  bool told = is_noticed(s) && keeps_up(s, asked) && keeps_up(s, host) && is_old(s, at);
  bool knows = asked == host || told || (rests && sim_now(s) > at + PH_MS(WAY_MS));
  return knows && !is_instance(s, host, id, x->pid) ? "runs, and has ended" : NULL;
}

/* Without memory a child waits for reasons of the hub's own, also beyond the next quiet time. */
static const char *waiting_wrong(sim *s, int host, const ph_row *r, const ph_holder *x,
                                 bool rests) {
  int id = hs_id_of(r->id, r->id_len);
  const sim_event *last = &s->last_event[host][id];
  if (s->w->live[host][id]) return "waits, and runs";
  if (s->weather & SIM_OOM) return NULL;
  if (!x->reason)
    return rests && is(x->state, "backoff") && !last->put_off ? "waits for no reason" : NULL;
  bool passed = ph__pass_find(r, &sim_hub(s, host)->self) && hash_of(x->reason) == refusal();
  return passed || hash_of(x->reason) == last->failure ? NULL : "has failed otherwise";
}

static const char *holder_wrong(sim *s, int asked, int host, const ph_row *r, const ph_holder *x,
                                bool rests) {
  int id = hs_id_of(r->id, r->id_len);
  if (host < 0) /* a process that has ended, and another one has followed */
    return rests || (is_noticed(s) && keeps_up(s, asked)) ? "is on a node that is no more" : NULL;
  if (is(x->state, "running")) return running_wrong(s, asked, host, id, x, rests);
  if (is(x->state, "backoff") || is(x->state, "state"))
    return asked == host ? waiting_wrong(s, host, r, x, rests) : NULL;
  if (is(x->state, "asleep"))
    return asked == host && s->w->live[host][id] ? "sleeps, and runs" : NULL;
  bool hangs = is(x->state, "starting") && r->live->spec->function[0] == 'n';
  return rests && !hangs ? "starts or stops, and is at rest" : NULL;
}

/* ---- All that a node says of a child */

static bool shares_view(const sim *s, int a, int b) {
  const ph_hub *x = sim_hub(s, a), *y = sim_hub(s, b);
  return x && y && x->view.agreed && y->view.agreed && x->view.hash == y->view.hash;
}

/* Is there an instance on that host that the node must know of? */
static bool must_know(const sim *s, int asked, int host, int id) {
  if (!s->w->live[host][id] || !sim_hub(s, host)) return false;
  if (asked == host) return true;
  if (!is_noticed(s) || !keeps_up(s, asked) || !keeps_up(s, host)) return false;
  const ph_row *r = hs_row(s->w, host, id);
  return shares_view(s, asked, host) && is_old(s, s->last_event[host][id].at) && r && r->child &&
         !ph__is_secret(r->child);
}

static bool is_named(const sim *s, const sim_num *x, int host) {
  if (!s->guided || !x) return true;
  for (int i = 0; i < SIM_COPIES_MOST && x->guided[i] >= 0; i++)
    if (strcmp(s->w->n[host].name, s->w->n[x->guided[i]].name) == 0) return true;
  return false;
}

/* No node has it. Which of those in view may run it, and do they have its start function? */
static const char *homeless_wrong(sim *s, int asked, const ph_row *r, int id, bool rests) {
  ph_hub *h = sim_hub(s, asked);
  const sim_num *x = id < SIM_IDS ? sim_num_of(s, &s->w->n[asked], id, r->live->num) : NULL;
  size_t places = 0, able = 0, others = 0;
  /* The question would make a ring, or be remembered. */
  bool leaves_traces = h->placement.ring_due || ph__distribution(h)->place == ph__place_asked;
  if (!rests && (!is_noticed(s) || leaves_traces || ph_hub_partitioned(h))) return NULL;
  for (int i = 0; i < s->w->count; i++) {
    if (!rests && !keeps_up(s, i)) return NULL;
    if (!shares_view(s, asked, i) || !sim_member(s, i)) continue;
    others += i != asked;
    if (sim_hub(s, i)->self.leaving || ph_hub_partitioned(sim_hub(s, i)) || !is_named(s, x, i))
      continue;
    places++;
    able += !(s->w->n[i].lacks & HS_KIND(r->live->spec->function[0]));
  }
  if (others != h->members.others) return NULL; /* the view is about to change */
  const char *waiting = ph_row_waiting(h, r);
  if (is(waiting, "moving")) return rests ? "moves, and is at rest" : NULL;
  const char *awaited = ph_row_awaited_node(h, r);
  if (awaited) {
    const ph_member *m = ph__member_named(h, awaited, strlen(awaited));
    if (rests || (m && m->phase == PH_INCLUDED)) return "waits for a node in vain";
    return is(waiting, r->awaits ? "node_down" : "blocked") ? NULL : "waits for no node";
  }
  sim_count(s, SIM_HOMELESS);
  int lacks = ph_row_lacks(h, r);
  if (!places)
    return !lacks && is(waiting, s->guided && x ? "node_down" : "backoff") ? NULL : "has a place";
  if (!is(waiting, "backoff") || lacks != PH_ENOMODULE) return "has no place";
  return able && sim_now(s) > s->came_at + PH_MS(SIM_LOOK_MS) ? "lacks its module" : NULL;
}

static const char *child_wrong(sim *s, int asked, const ph_row *r, int id, bool rests) {
  ph_hub *h = sim_hub(s, asked);
  bool named[SIM_HOSTS] = {false}, fails = false;
  uint32_t running = 0;
  ph_holder x;
  for (size_t i = 0; ph_row_holder(h, r, i, &x); i++) {
    int host =
        x.node->index == PH_SELF ? asked : hs_node_at(s->w, x.node->name, x.node->incarnation);
    const char *wrong = holder_wrong(s, asked, host, r, &x, rests);
    if (wrong) return wrong;
    if (host >= 0) named[host] = true;
    running += is(x.state, "running");
    fails |= is(x.state, "backoff") || is(x.state, "state");
  }
  for (int host = 0; host < s->w->count; host++)
    if (!named[host] && must_know(s, asked, host, id)) return "is not on a node where it runs";
  if (rests && running != s->w->runs[id]) return "has not as many instances as run";
  if (!r->facts) return homeless_wrong(s, asked, r, id, rests);
  const char *waiting = ph_row_waiting(h, r);
  if (running ? waiting && rests : !waiting) return "runs and waits, or does neither";
  if (!running && fails != (is(waiting, "backoff") || is(waiting, "state")))
    return "fails on no node";
  return NULL;
}

/* Most rounds end in the middle of a fault. Then the nodes take turns, which saves time. */
void sim_why(sim *s, bool rests) {
  for (int i = 0; i < s->w->count; i++) {
    if (!rests && !is_noticed(s) && s->events % (uint64_t)s->w->count != (uint64_t)i) continue;
    ph_index_iter it = {0};
    for (ph_looked c; sim_hub(s, i) && ph_hub_next(sim_hub(s, i), &it, &c);) {
      int id = hs_id_of(c.id, c.id_len);
      const char *wrong = id < CHECKED ? child_wrong(s, i, c.row, id, rests) : NULL;
      if (wrong) sim_fail(s, "node %d says that c%d %s", i, id, wrong);
    }
  }
}

void sim_why_sides(sim *s, const bool *has_quorum) {
  sim_why(s, false);
  for (int i = 0; i < s->w->count && is_noticed(s); i++) {
    ph_index_iter it = {0};
    for (ph_looked c; sim_hub(s, i) && keeps_up(s, i) && ph_hub_next(sim_hub(s, i), &it, &c);) {
      const char *waiting = ph_row_waiting(sim_hub(s, i), c.row);
      if (is(waiting, "partitioned") == has_quorum[i])
        sim_fail(s, "node %d has %s quorum, and says that %.*s is: %s", i,
                 has_quorum[i] ? "a" : "no", (int)c.id_len, c.id, waiting ? waiting : "running");
    }
  }
}
