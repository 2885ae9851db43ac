/* What has ended: numbers of starts that never live again.
 *
 * Numbers are kept as long as the hub has a node, because a node may come back from behind a cut
 * after any time, with all that lived there. They are dense: a node counts its starts, and most of
 * these end. So they are kept as ranges, by the node that asked for the start, and their memory
 * grows with the starts that still live, not with those that have ended. Only numbers that somebody
 * has ended are in them: what else a dead node has asked for may live.
 *
 * A tombstone has the id as well. It is kept for a minute, which is longer than a request is
 * repeated. */
#include <string.h>

#include "hub/internal.h"

enum { KEEP_MS = 60000, SLICE = 512 };

/* ---- Numbers, by requester */

typedef struct node_key {
  const char *name;
  size_t n;
  uint64_t incarnation;
} node_key;

static node_key key_of(const ph_nodeent *n) {
  return (node_key){n->name, n->name_len, n->incarnation};
}

static bool same_node(const void *item, const void *key) {
  const ph_requester *q = item;
  const node_key *k = key;
  return q->incarnation == k->incarnation && ph_same(q->name, q->name_len, k->name, k->n);
}

static uint64_t slot_of(const ph_hub *h, const node_key *k) {
  return ph_hash(k->name, k->n, h->seed ^ ph_hash64(k->incarnation));
}

/* NULL: it has asked for nothing that has ended */
static ph_requester *find(const ph_hub *h, const node_key *k) {
  if (same_node(&h->registry.own, k)) return (ph_requester *)(uintptr_t)&h->registry.own;
  return ph_index_find(&h->registry.requester_at, slot_of(h, k), same_node, k);
}

static void identify(ph_requester *q, const node_key *k, const char *name) {
  q->name = name;
  q->name_len = k->n;
  q->incarnation = k->incarnation;
  q->hash = ph_hash64(ph_ring_hash(k->name, k->n)) + k->incarnation;
}

static ph_requester *get(ph_hub *h, const node_key *k) { /* NULL: no memory */
  ph_requester *q = find(h, k);
  if (q) return q;
  q = ph_index_new(&h->registry.requester_at, slot_of(h, k), sizeof *q + k->n);
  if (!q) return NULL;
  memcpy(q + 1, k->name, k->n);
  identify(q, k, (const char *)(q + 1));
  ph_ranges_init(&q->ended, h->env);
  ph_list_push(&h->registry.requesters, &q->list);
  return q;
}

size_t ph__ended_bucket(const ph_requester *q, uint64_t counter) {
  return ph_hash64(q->hash ^ counter >> 12) % PH_ENDED_BUCKETS;
}

/* its first number and the requester's incarnation, 8 bytes each and the highest first; its name */
size_t ph__ended_name(const ph_requester *q, ph_range r, char out[PH_ENDED_NAME]) {
  for (int i = 0; i < 16; i++)
    out[i] = (char)((i < 8 ? r.first : q->incarnation) >> (56 - i % 8 * 8));
  memcpy(out + 16, q->name, q->name_len);
  return 16 + q->name_len;
}

bool ph__ended_named(const ph_hub *h, const char *name, size_t n, const ph_requester **q,
                     ph_range *r) {
  uint64_t x[2] = {0};
  for (int i = 0; i < 16; i++) x[i / 8] = x[i / 8] << 8 | (uint8_t)name[i];
  *q = find(h, &(node_key){name + 16, n - 16, x[1]});
  return *q && ph_ranges_next(&(*q)->ended, x[0], r) && r->first == x[0];
}

typedef struct change {
  ph_hub *h;
  const ph_requester *q;
} change;

static void digest_flip(void *ctx, ph_range r) {
  const change *c = ctx;
  uint64_t x = ph_hash64(ph_hash64(c->q->hash ^ r.first) + r.last);
  char name[PH_ENDED_NAME];
  if (c->h->registry.unstored.noted && !PH_BROKEN(ENDS_STORED))
    ph__unstored(c->h, PH_RECORD_ENDED, name, ph__ended_name(c->q, r, name));
  if (c->q->forgotten) return;
  c->h->registry.ended_digest[ph__ended_bucket(c->q, r.first)] ^= x;
  c->h->registry.ended_top ^= x;
}

static int add(ph_hub *h, ph_requester *q, ph_range r) {
  change c = {h, q};
  return ph_ranges_add(&q->ended, r, digest_flip, &c);
}

bool ph__is_ended(const ph_hub *h, ph_number num) {
  node_key k = key_of(h->sys->nodes[num.node]);
  const ph_requester *q = num.node == PH_SELF ? &h->registry.own : find(h, &k);
  return q && ph_ranges_has(&q->ended, num.counter);
}

void ph__ended_init(ph_hub *h) {
  node_key self = key_of(h->sys->nodes[PH_SELF]);
  identify(&h->registry.own, &self, self.name);
  ph_ranges_init(&h->registry.own.ended, h->env);
  ph_list_init(&h->registry.requesters);
  ph_list_push(&h->registry.requesters, &h->registry.own.list);
  ph_index_init(&h->registry.requester_at, h->env);
  h->registry.sweep = PH_BUCKETS;
}

static void flip_all(ph_hub *h, const ph_requester *q) {
  change c = {h, q};
  ph_range r;
  for (uint64_t from = 0; ph_ranges_next(&q->ended, from, &r); from = r.last + 1)
    digest_flip(&c, r);
}

void ph__ended_rename(ph_hub *h) {
  node_key self = key_of(h->self.node);
  flip_all(h, &h->registry.own);
  identify(&h->registry.own, &self, self.name);
  flip_all(h, &h->registry.own);
}

ph_requester *ph__requester_after(const ph_hub *h, const ph_requester *q) {
  ph_list *l = q ? q->list.next : h->registry.requesters.next;
  return l == &h->registry.requesters ? NULL : PH_CONTAINER(l, ph_requester, list);
}

static void requester_free(ph_hub *h, ph_requester *q) {
  ph_list_remove(&q->list);
  ph_ranges_deinit(&q->ended);
  if (q != &h->registry.own) ph_free(h->env, q);
}

/* Members forget one after the other, and those that have yet to do so may tell the others the same
 * numbers again. So a requester is forgotten in two steps. At first its numbers are not compared,
 * told or learnt any more. A minute later, when all members have got that far, they are dropped. */
int ph__ended_forget(ph_hub *h, const char *name, size_t n, uint64_t incarnation) {
  node_key newest = {name, n, incarnation};
  if (incarnation == 0) return 0; /* it has asked for nothing that has ended */
  if (!get(h, &newest)) return PH_ENOMEM;
  for (ph_requester *q = NULL; (q = ph__requester_after(h, q));) {
    node_key k = {name, n, q->incarnation};
    if (q == &h->registry.own || q->forgotten || q->incarnation > incarnation || !same_node(q, &k))
      continue;
    flip_all(h, q);
    q->forgotten = ph_due(h->env, KEEP_MS);
  }
  return 0;
}

/* An exchange that has come to this one goes on with the next. */
static void exchanges_pass(ph_hub *h, const ph_requester *q) {
  PH_EACH(ph_member, m, &h->members.all, all) {
    ph_ended_told *x = &m->sync.ended;
    if (x->next != q) continue;
    x->next = ph__requester_after(h, q);
    x->from = 0;
  }
}

void ph__ended_tick(ph_hub *h) {
  for (ph_requester *q = ph__requester_after(h, NULL), *next; q; q = next) {
    node_key k = {q->name, q->name_len, q->incarnation};
    next = ph__requester_after(h, q);
    if (!q->forgotten || ph_now(h->env) < q->forgotten) continue;
    exchanges_pass(h, q);
    (void)ph_index_remove(&h->registry.requester_at, slot_of(h, &k), q);
    requester_free(h, q);
  }
}

void ph__ended_deinit(ph_hub *h) {
  for (ph_requester *q; (q = PH_FIRST(ph_requester, &h->registry.requesters, list));)
    requester_free(h, q);
  ph_index_deinit(&h->registry.requester_at);
}

/* ---- Tombstones */

static ph_ended *tomb_new(ph_hub *h, ph_row *r, ph_number num) {
  ph_ended *e = ph_zalloc(h->env, sizeof *e);
  if (!e) return NULL;
  e->row = r;
  e->num = num;
  e->at = ph_now(h->env);
  e->next = r->ended;
  e->prev = &r->ended;
  if (e->next) e->next->prev = &e->next;
  r->ended = e;
  ph_list_push(&h->registry.tombs, &e->tombs);
  h->registry.bucket_tombs[ph__bucket(r->hash)]++;
  return e;
}

void ph__ended_free(ph_hub *h, ph_ended *e) {
  *e->prev = e->next;
  if (e->next) e->next->prev = e->prev;
  ph_list_remove(&e->tombs);
  h->registry.bucket_tombs[ph__bucket(e->row->hash)]--;
  ph_free(h->env, e);
}

ph_ended *ph__ended_find(const ph_row *r, ph_number num) {
  ph_ended *e = r->ended;
  while (e && !ph_number_eq(e->num, num)) e = e->next;
  return e;
}

bool ph__is_withdrawn(const ph_row *r, ph_number num) {
  const ph_ended *e = ph__ended_find(r, num);
  return e && e->cause == PH_CAUSE_WITHDRAWN;
}

bool ph__is_superseded(const ph_row *r, ph_number num) {
  const ph_ended *e = ph__ended_find(r, num);
  return e && e->cause == PH_CAUSE_SUPERSEDED;
}

static void learn_cause(ph_hub *h, ph_row *r, ph_number num, uint64_t cause) {
  ph_ended *e = cause == PH_CAUSE_PLAIN ? NULL : ph__ended_find(r, num);
  if (!e || e->cause >= cause) return;
  e->cause = cause;
  ph__row_dirty(h, r);
}

/* Others may tell again what has no tombstone here any more: only what lived until now gets one. */
int ph__ended_add(ph_hub *h, ph_row *r, ph_number num, uint64_t cause) {
  ph_intent *in = ph__intent_find(r, num);
  if (!in && ph__is_ended(h, num)) {
    learn_cause(h, r, num, cause);
    return 0;
  }
  node_key k = key_of(h->sys->nodes[num.node]);
  ph_requester *q = get(h, &k);
  ph_ended *e = q ? tomb_new(h, r, num) : NULL;
  int err = e ? add(h, q, (ph_range){num.counter, num.counter}) : PH_ENOMEM;
  if (err < 0) {
    if (e) ph__ended_free(h, e);
    return err;
  }
  e->cause = cause;
  e->lived = in != NULL;
  if (in) ph__intent_drop(h, r, in);
  ph__row_dirty(h, r);
  return 1;
}

/* ---- Numbers that were learnt without their ids */

int ph__ended_learn(ph_hub *h, const char *name, size_t n, uint64_t incarnation, ph_range r) {
  node_key k = {name, n, incarnation};
  ph_requester *q = get(h, &k);
  if (q && q->forgotten) return 0;
  int err = q ? add(h, q, r) : PH_ENOMEM;
  if (err > 0 && h->registry.live_count > 0) h->registry.sweep = 0;
  return err;
}

int ph__row_sweep(ph_hub *h, ph_row *r) {
  if (h->registry.sweep == PH_BUCKETS) return 0;
  for (ph_intent *in = r->live, *next; in; in = next) {
    next = in->next;
    uint64_t cause = in->spec->durable || r->reg ? PH_CAUSE_UNKNOWN : PH_CAUSE_PLAIN;
    if (ph__is_ended(h, in->num) && ph__ended_add(h, r, in->num, cause) < 0) return PH_ENOMEM;
  }
  return 0;
}

bool ph__ended_sweep(ph_hub *h) {
  for (size_t rows = 0; h->registry.sweep < PH_BUCKETS && rows < SLICE; h->registry.sweep++)
    PH_EACH(ph_row, r, &h->registry.buckets[h->registry.sweep], bucket) {
      rows++;
      if (ph__row_sweep(h, r) == 0) continue;
      ph__oom(h); /* its turn comes again when there is memory */
      return false;
    }
  return h->registry.sweep < PH_BUCKETS;
}

/* ---- Purging */

bool ph__tombs_slice(ph_hub *h) {
  uint64_t now = ph_now(h->env);
  for (int i = 0; i < SLICE && !ph_list_empty(&h->registry.tombs); i++) {
    ph_ended *e = PH_CONTAINER(h->registry.tombs.next, ph_ended, tombs);
    ph_row *r = e->row;
    if (now - e->at < PH_MS(KEEP_MS) && !PH_BROKEN(TOMBSTONE)) return false;
    ph__ended_free(h, e);
    ph__row_release(h, r);
  }
  return !ph_list_empty(&h->registry.tombs);
}
