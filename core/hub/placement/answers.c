/* Distribution strategies that are asked about many children at once: those of the host, which are
 * costly to ask.
 *
 * An answer is kept while the view lasts, so the strategy hears of each child once in a view. Only
 * when many children have ended are all answers dropped. With the child that is looked at the
 * strategy is asked about those that placement looks at next. A sticky one is asked only about
 * children that have fewer instances than they should.
 *
 * A child whose answer is wrong has no place: a first start fails, a child that runs stays. The
 * strategy is asked again a little later, or much later if it took long. An answer without nodes
 * means nowhere, also on a leaving node. But if the strategy has failed there, it has not answered.
 * That node cannot keep a state, so it chooses a node by hashing, which passes the child on.
 *
 * Nodes may have different answers, when these rest on something that is not the same everywhere.
 * Then a child stays where one of them has put it, for they would pass it on for ever. This node
 * asks again about it after 1 s, then 2, up to 16 s while the view lasts, and the child moves if
 * the answer is still another node. */
#include <string.h>

#include "hub/internal.h"

enum { AT_ONCE = 64, SPARE = 1024, WRONG_MS = 1000, PATIENCE = 10 };
enum { DOUBT_MS = 1000, DOUBTS = 4, DOUBT_MAX_MS = DOUBT_MS << DOUBTS, SLICE = 2048 };

typedef struct answer {
  uint64_t id;    /* hash of the child's id */
  uint64_t start; /* ... and which start and spec of it: see start_of */
  uint64_t until; /* PH_NEVER, or when to ask again, ns */
  ph_bytes *why;  /* it has no place: a packed text, or NULL */
  size_t n;
  bool has_failed; /* the strategy has not answered at all */
  uint16_t at[];   /* places in ring->nodes */
} answer;

/* Each node counts its own starts, and a new spec raises the clock of a start. */
static uint64_t start_of(const ph_row *r) {
  const ph_intent *in = r->live;
  if (!in) return 0;
  const uint64_t parts[] = {in->num.node, in->num.counter, in->clock};
  return ph_hash(parts, sizeof parts, 0);
}

static bool is_of(const void *item, const void *row) {
  const answer *a = item;
  const ph_row *r = row;
  return a->id == r->hash && a->start == start_of(r);
}

static void drop(ph_hub *h, answer *a) {
  ph_bytes_unref(h->env, a->why);
  ph_free(h->env, a);
}

static void drop_all(ph_hub *h, ph_index *answers) {
  ph_index_iter it = {0};
  for (answer *a; (a = ph_index_next(answers, &it));) drop(h, a);
  ph_index_deinit(answers);
  ph_index_init(answers, h->env);
}

void ph__answers_free(ph_hub *h) {
  drop_all(h, &h->placement.answers);
  drop_all(h, &h->placement.reserve.answers);
}

static answer *find(ph_hub *h, const ph_row *r) {
  if (h->placement.answers_view != h->view.hash) {
    ph__answers_free(h);
    h->placement.doubts = 0;
  }
  h->placement.answers_view = h->view.hash;
  answer *a = ph_index_find(&h->placement.answers, r->hash, is_of, r);
  if (!a || ph_now(h->env) < a->until) return a;
  ph_index_remove(&h->placement.answers, r->hash, a);
  drop(h, a);
  return NULL;
}

static void keep(ph_hub *h, const ph_ask *ask, bool has_failed, uint64_t took) {
  size_t n = ask->wrong ? 0 : ask->n;
  answer *a = ph_index_new(&h->placement.answers, ask->hash, sizeof *a + n * sizeof *a->at);
  if (!a) {
    ph__oom(h);
    return;
  }
  *a = (answer){.id = ask->hash, .start = ask->start, .until = PH_NEVER, .n = n};
  memcpy(a->at, ask->at, n * sizeof *a->at);
  if (n > 0) return;
  a->has_failed = has_failed;
  a->why = ph_bytes_ref(ask->why);
  a->until = ph_due(h->env, WRONG_MS) + PATIENCE * took;
}

/* ---- Which nodes have it already */

/* True if the fact belongs to a local instance that is handing its state to another instance. The
 * child may restart here afterwards, so this node still counts as a holder. */
static bool merges_here(const ph_hub *h, const ph_fact *f) {
  const ph_move *m = f->owner == &h->self && f->row->child ? ph__move_of(f->row->child) : NULL;
  return m && ph__is_merge(m);
}

/* Another start's instance is about to end, and so is one that a new spec bars from its node. */
static bool holds(const ph_hub *h, const ph_fact *f) {
  const ph_intent *in = f->row->live;
  bool goes = f->state == PH_FACT_STOPPING && !merges_here(h, f);
  bool ends =
      goes || (in && (!ph_number_eq(f->num, in->num) || !ph__qualifies(f->owner, in->spec)));
  return !ends && ph__takes_children(h, f->owner);
}

static size_t holders(const ph_hub *h, const ph_row *r) {
  size_t n = 0;
  for (const ph_fact *f = r->facts; f; f = f->next) n += holds(h, f);
  return n;
}

/* The node gets the place `to` < max, and those from there on follow. Returns how many there are.
 */
static size_t put(ph_member *m, size_t to, size_t n, size_t max, ph_member **out) {
  size_t i = to;
  while (i < n && out[i] != m) i++;
  if (i == n && n < max) n++;
  if (i == max) i--;
  for (; i > to; i--) out[i] = out[i - 1];
  out[to] = m;
  return n;
}

/* ---- Asking */

static bool needs(ph_hub *h, const ph_row *r) {
  const ph_distribution *d = ph__distribution(h);
  if (!r->live || find(h, r)) return false;
  return !d->sticky || d->on_join || holders(h, r) < ph__instances_of(h, r);
}

static void add(ph_ask *asks, size_t *n, const ph_row *r) {
  for (size_t i = 0; i < *n; i++)
    if (asks[i].hash == r->hash) return;
  asks[(*n)++] = (ph_ask){.id = r->id, .id_len = r->id_len, .hash = r->hash, .start = start_of(r)};
}

/* the child, and those that placement is about to look at */
static size_t collect(ph_hub *h, const ph_row *r, ph_ask *asks) {
  size_t n = 0;
  int left = 4 * AT_ONCE;
  add(asks, &n, r);
  if (h->placement.reserve.is_asked) return n; /* few children need the reserve */
  for (const ph_row *x = h->registry.dirty; x && n < AT_ONCE && left-- > 0; x = x->next_dirty)
    if (needs(h, x)) add(asks, &n, x);
  if (!h->reconcile.scan.at) return n;
  for (ph_list *l = &h->reconcile.scan.at->in_owner;
       l != &h->self.facts && n < AT_ONCE && left-- > 0; l = l->next) {
    const ph_row *x = PH_CONTAINER(l, ph_fact, in_owner)->row;
    if (needs(h, x)) add(asks, &n, x);
  }
  return n;
}

bool ph_ask_node(ph_hub *h, ph_ask *a, const char *name, size_t n) {
  for (size_t i = 0; i < h->placement.ring.node_count; i++) {
    const ph_member *m = h->placement.ring.nodes[i].user;
    if (!ph_same(m->node->name, m->node->name_len, name, n)) continue;
    for (size_t k = 0; k < a->n; k++)
      if (a->at[k] == i) return true;
    if (a->n < a->room) a->at[a->n++] = (uint16_t)i;
    return true;
  }
  return false;
}

void ph_ask_refuse(ph_hub *h, ph_ask *a, const char *why) {
  ph_buf b;
  ph_buf_init(&b, h->env);
  ph_w_cstr(&b, why);
  ph_bytes_unref(h->env, a->why);
  a->why = b.oom ? NULL : ph_bytes_new(h->env, ph_buf_at(&b), ph_buf_size(&b));
  a->wrong = true;
  ph_buf_deinit(&b);
}

ph_bytes *ph__refused_for(ph_hub *h, const ph_row *r) {
  const answer *a = find(h, r);
  return a ? a->why : NULL;
}

static void ask(ph_hub *h, const ph_row *r) {
  const ph_distribution *d = ph__distribution(h);
  void *self = ph__self(h, PH_DISTRIBUTION);
  ph_ask asks[AT_ONCE];
  bool has_failed[AT_ONCE] = {};
  if (ph_index_count(&h->placement.answers) >= 2 * ph_index_count(&h->registry.rows) + SPARE)
    ph__answers_free(h); /* most of them are about children that have ended */
  size_t n = collect(h, r, asks), nodes = h->placement.ring.node_count;
  uint16_t *at = ph_alloc(h->env, n * nodes * sizeof *at);
  if (!at) {
    ph__oom(h);
    return;
  }
  for (size_t i = 0; i < n; i++) {
    asks[i].at = at + i * nodes;
    asks[i].room = nodes;
  }
  uint64_t began = ph_now(h->env);
  h->placement.asking = true;
  /* What it says of one child is no reason for the others to have no place. */
  has_failed[0] = !d->ask(self, h, asks, n);
  if (has_failed[0] && n > 1)
    for (size_t i = 0; i < n; i++) {
      asks[i].n = 0;
      asks[i].wrong = false;
      has_failed[i] = !d->ask(self, h, &asks[i], 1);
    }
  h->placement.asking = false;
  uint64_t took = ph_now(h->env) - began;
  for (size_t i = 0; i < n; i++) {
    keep(h, &asks[i], has_failed[i], took);
    ph_bytes_unref(h->env, asks[i].why);
  }
  ph_free(h->env, at);
}

/* ---- Other nodes' answers */

/* Has it come here since this hub last looked at all children? */
static bool is_fresh(const ph_hub *h, const ph_row *r) {
  const ph_child *c = !ph__has_replicas(h, r) && r->live ? r->child : NULL;
  return c && c->fresh && !h->placement.reserve.is_asked && holds(h, ph__own_fact(c));
}

static void doubt(ph_hub *h, const ph_row *r) {
  if (h->placement.doubt_at != PH_NEVER) return;
  h->placement.doubt_at = ph_due(h->env, ph_backoff(DOUBT_MS, h->placement.doubts, DOUBT_MAX_MS));
  const ph_spec *spec = r->live->spec;
  bool others_cannot = r->passes || spec->entry->lacking || spec->required.p; /* so it is here */
  if (others_cannot || h->placement.doubts == DOUBTS || ++h->placement.doubts < DOUBTS) return;
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: nodes disagree about where children belong (%s.belongs_to), for example %.*s",
          h->id, ph__distribution(h)->is.name, (int)r->id_len, r->id);
}

bool ph__answers_look(ph_hub *h) {
  if (h->placement.doubt_at != PH_NEVER && ph_now(h->env) >= h->placement.doubt_at) {
    h->placement.doubt_at = PH_NEVER;
    ph__cursor_begin(h, &h->placement.doubted);
  }
  if (h->placement.doubted.at && !ph__ring_ready(h)) return false; /* for lack of memory */
  for (int i = 0; i < SLICE && h->placement.doubted.at; i++) {
    ph_row *r = h->placement.doubted.at->row;
    ph__cursor_next(h, &h->placement.doubted);
    answer *a = is_fresh(h, r) ? find(h, r) : NULL;
    if (!a || a->n == 0 || h->placement.ring.nodes[a->at[0]].user == &h->self) continue;
    ph_index_remove(&h->placement.answers, r->hash, a);
    drop(h, a);
    r->child->fresh = false;
    ph__row_dirty(h, r);
  }
  return h->placement.doubted.at != NULL;
}

static bool must_pass_state_on(const ph_hub *h, const ph_row *r) {
  const ph_child *c = r->child;
  if (!h->self.leaving || !c || c->spec->durable || PH_BROKEN(NO_ANSWER)) return false;
  const ph_move *m = ph__move_of(c);
  if (m && m->state) return true;
  return c->proc && c->proc->handover != PH_HANDS_NOTHING && ph__keeps_state_of(h, c);
}

size_t ph__place_asked(void *, ph_hub *h, const ph_row *r, size_t max, ph_member **out) {
  const ph_distribution *d = ph__distribution(h);
  size_t n = 0, had = 0, copies = ph__instances_of(h, r);
  if (!ph__ring_ready(h) || h->placement.ring.node_count == 0 || max == 0) return 0;
  bool stay = d->sticky && r->facts;
  if (!stay || d->on_join || max > copies || holders(h, r) < copies) {
    const answer *a = find(h, r);
    if (!a && !h->placement.asking) {
      ask(h, r);
      a = find(h, r);
    }
    for (; a && n < a->n && n < max; n++) out[n] = h->placement.ring.nodes[a->at[n]].user;
    bool is_unanswered = !a || a->has_failed || PH_BROKEN(NOWHERE);
    if (n == 0 && is_unanswered && must_pass_state_on(h, r))
      n = ph_ring_firsts(&h->placement.ring, r->hash, max, (void **)out);
  }
  if (!stay && n > 0 && out[0] != &h->self && is_fresh(h, r)) {
    doubt(h, r);
    return put(&h->self, 0, n, max, out);
  }
  if (!stay) return n;
  for (size_t i = 0; d->on_join && i < n && i < copies; i++)
    if (ph__is_owed(h, r, out[i])) n = put(out[i], had++, n, max, out);
  for (int waits = 0; waits < 2; waits++) /* those that run it go first */
    for (const ph_fact *f = r->facts; f && had < max; f = f->next)
      if (holds(h, f) && !ph__is_among(f->owner, had, out) &&
          waits == (f->state != PH_FACT_RUNNING))
        n = put(f->owner, had++, n, max, out);
  return n;
}
