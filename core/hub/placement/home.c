/* Two questions about a child id, asked in the view that this hub acts on:
 *
 *  - Who is its arbiter? The first node of the ring, whatever the distribution strategy. All starts
 *    and stops of the id go through it.
 *  - Where does its child belong? The distribution strategy puts the nodes into an order. The child
 *    goes to the first of them that can start it.
 *
 * Both are NULL when there is no node to name: all leave or are partitioned, there is no memory for
 * the ring, or no node has the child's start function. */
#include "hub/internal.h"

void ph__placement_begin(ph_hub *h) {
  ph_ring_init(&h->placement.ring, h->env);
  h->placement.ring.pool = h->node->rings;
  ph_index_init(&h->placement.answers, h->env);
  h->placement.doubt_at = PH_NEVER;
}

void ph__placement_end(ph_hub *h) {
  ph__answers_free(h);
  ph__able_forget(h, &h->self);
  ph_free(h->env, h->placement.homes);
  ph_ring_deinit(&h->placement.ring);
}

static bool can_run(const ph_hub *h, const ph_member *m) {
  bool stays = PH_BROKEN(LEAVER_STAYS) && m != &h->self;
  return m->phase == PH_INCLUDED && !ph__left_out(m) && !ph__partitioned(m) &&
         (!m->leaving || stays);
}

bool ph__others_take_children(const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (can_run(h, m) && !ph__drained(m)) return true;
  return false;
}

void ph__placement_view(ph_hub *h) {
  bool self = can_run(h, &h->self) && !ph__drained(&h->self);
  h->placement.spares_drained = self || ph__others_take_children(h);
}

bool ph__takes_children(const ph_hub *h, const ph_member *m) {
  return can_run(h, m) && !(ph__drained(m) && h->placement.spares_drained);
}

ph_member *ph__runner_named(ph_hub *h, const char *name, size_t n) {
  if (!ph__ring_ready(h)) return NULL;
  ph_member *m = ph_ring_named(&h->placement.ring, name, n);
  if (m) return m;
  m = ph__member_named(h, name, n);
  return m && ph__drained(m) && can_run(h, m) ? m : NULL;
}

static int make_ring(ph_hub *h) {
  size_t n = 0, cap = ph_index_count(&h->members.by_node) + 1;
  ph_ring_node *nodes = ph_alloc(h->env, cap * sizeof *nodes);
  ph_member **room = ph_alloc(h->env, 2 * cap * sizeof(ph_member *));
  if (!nodes || !room) {
    ph_free(h->env, nodes);
    ph_free(h->env, room);
    return PH_ENOMEM;
  }
  if (ph__takes_children(h, &h->self)) nodes[n++] = (ph_ring_node){h->self.node->name, &h->self};
  PH_EACH(ph_member, m, &h->members.all, all)
    if (ph__takes_children(h, m)) nodes[n++] = (ph_ring_node){m->node->name, m};
  int err = ph_ring_set(&h->placement.ring, nodes, n);
  ph_free(h->env, nodes);
  ph_free(h->env, err ? room : h->placement.homes);
  if (err) return err;
  h->placement.homes = room;
  h->placement.order = room + cap;
  return 0;
}

/* A ring with a member that has gone must not be used: without memory for another one the hub acts
 * on nothing. The ring is made when it is first asked, for views may follow one another fast. */
bool ph__ring_ready(ph_hub *h) {
  if (!h->placement.ring_due) return !h->placement.ring_stale;
  h->placement.ring_due = false;
  h->placement.ring_stale = make_ring(h) != 0;
  if (!h->placement.ring_stale) return true;
  ph_ring_deinit(&h->placement.ring);
  ph__oom(h);
  return false;
}

ph_member *ph__arbiter_of(ph_hub *h, uint64_t hash) {
  return ph__ring_ready(h) ? ph_ring_first(&h->placement.ring, hash) : NULL;
}

static ph_member *newest(const ph_hub *h) {
  const ph_ring *ring = &h->placement.ring;
  ph_member *last = ring->node_count ? ring->nodes[0].user : NULL;
  for (size_t i = 1; i < ring->node_count; i++) {
    ph_member *m = ring->nodes[i].user;
    if (m->since >= last->since) last = m;
  }
  return last;
}

ph_member *ph__newcomer(const ph_hub *h) {
  return h->placement.joined == h->view.hash ? newest(h) : NULL;
}

/* Old nodes see a node that is younger than all before, and that node sees older ones. So all of
 * them find the same, and neither a node that leaves nor the end of a cut counts. */
void ph__newcomer_look(ph_hub *h) {
  uint64_t first = h->placement.first_since, last = h->placement.last_since;
  for (size_t i = 0; i < h->placement.ring.node_count; i++) {
    uint64_t since = ((const ph_member *)h->placement.ring.nodes[i].user)->since;
    if (since > last) last = since;
    if (since < first || !first) first = since;
  }
  if (first != h->placement.first_since || last != h->placement.last_since)
    h->placement.joined = h->view.hash;
  else if (h->placement.joined != h->view.hash)
    h->placement.joined = 0; /* after a cut the view may be the same as before */
  h->placement.first_since = first;
  h->placement.last_since = last;
}

/* After a cut there may be two: the one that stays, by the order of ph__other_stays */
static bool is_better(const ph_fact *f, const ph_fact *than) {
  bool runs = f->state == PH_FACT_RUNNING, other = than->state == PH_FACT_RUNNING;
  if (runs != other) return runs;
  return runs && f->since < than->since;
}

ph_member *ph__holder_of(const ph_hub *h, const ph_row *r) {
  const ph_fact *best = NULL;
  for (const ph_fact *f = r->facts; f; f = f->next) {
    bool ends = f->state == PH_FACT_STOPPING || (r->live && !ph_number_eq(f->num, r->live->num));
    if (ends || !ph__takes_children(h, f->owner)) continue;
    if (!best || is_better(f, best)) best = f;
  }
  return best ? best->owner : NULL;
}

bool ph__declines(ph_hub *h, const ph_row *r) {
  const ph_distribution *d = ph__distribution(h);
  return d->declines && d->declines(ph__self(h, PH_DISTRIBUTION), h, r);
}

static size_t order(ph_hub *h, const ph_row *r, size_t max, ph_member **out) {
  return ph__distribution(h)->place(ph__self(h, PH_DISTRIBUTION), h, r, max, out);
}

/* How often has this node passed the child over? */
static uint64_t passes(const ph_row *r, const ph_member *m) {
  const ph_fact *f = ph__pass_find(r, m);
  return f && ph_number_eq(f->num, r->live->num) ? f->serial : 0;
}

uint64_t ph__pinned(const ph_row *r, const ph_member *m) {
  const ph_fact *f = ph__pass_find(r, m);
  return f && !f->serial && ph_number_eq(f->num, r->live->num) ? f->since : 0;
}

static bool goes_before(const ph_row *r, const ph_member *m, const ph_member *than) {
  uint64_t pinned = ph__pinned(r, m), other = ph__pinned(r, than);
  return pinned != other ? pinned > other : passes(r, m) < passes(r, than);
}

/* Of n nodes in the strategy's order, those that have the start function: first the one that has
 * the child by choice, then the ones that have passed it over least often. */
static size_t choose(const ph_row *r, size_t n, ph_member *const *from, size_t max,
                     ph_member **out) {
  size_t count = 0;
  for (size_t i = 0; i < n; i++) {
    ph_member *m = from[i];
    if (ph__lacks(m, r->live->spec->entry)) continue;
    size_t at = count < max ? count++ : max;
    for (; at > 0 && goes_before(r, m, out[at - 1]); at--)
      if (at < max) out[at] = out[at - 1];
    if (at < max) out[at] = m;
  }
  return count;
}

size_t ph__homes_of(ph_hub *h, const ph_row *r, size_t max, ph_member **out) {
  size_t n = order(h, r, max, out), all = h->placement.ring.node_count;
  bool plain = !r->live || (!r->passes && !r->live->spec->entry->lacking);
  if (n == 0 || plain) return n;
  return choose(r, order(h, r, all, h->placement.order), h->placement.order, max, out);
}

ph_member *ph__home_of(ph_hub *h, const ph_row *r) {
  ph_member *home;
  return ph__homes_of(h, r, 1, &home) ? home : NULL;
}

ph_member *ph__first_place(ph_hub *h, const ph_row *r) {
  ph_member *first;
  return order(h, r, 1, &first) ? first : NULL;
}

ph_member *ph__next_home(ph_hub *h, const ph_row *r) {
  ph_member *home = ph__home_of(h, r);
  bool runs = r->child && r->child->proc;
  return home && home != &h->self && (!runs || ph__has(h, home, r)) ? home : NULL;
}

bool ph__has_stalled_home(const ph_hub *h, const ph_row *r) {
  if (!r->live) return false;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    bool is_stalled = m->phase == PH_INCLUDED && ph__left_out(m);
    bool takes_none = m->leaving || ph__partitioned(m) || ph__drained(m);
    if (is_stalled && !takes_none && !ph__lacks(m, r->live->spec->entry)) return true;
  }
  return false;
}

bool ph__is_homeless(ph_hub *h, const ph_row *r) {
  if (!h->self.leaving || ph__home_of(h, r)) return false;
  return h->placement.ring.node_count >
         0; /* else one comes that may take it, or this is the last */
}
