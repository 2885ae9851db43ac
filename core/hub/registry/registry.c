/* The registry: rows by child id, their intents, tombstones and running facts, and the digests. */
#include <string.h>

#include "hub/internal.h"
#include "hub/registry/sorted.h"

enum { FIRST_OWNERS = 8, FAR_AHEAD_MS = 24 * 3600 * 1000 };

static bool same_id(const void *item, const void *key) {
  const ph_spot *s = item;
  return ph_key_is(key, s->id, s->id_len);
}

static uint64_t slot_of(const ph_hub *h, uint64_t hash) {
  return ph_hash64(hash ^ h->seed);
}

static ph_spot *spot_at(const ph_hub *h, uint64_t hash, const char *id, size_t n) {
  ph_key k = {id, n};
  return ph_index_find(&h->registry.rows, slot_of(h, hash), same_id, &k);
}

ph_spot *ph__spot_find(const ph_hub *h, const char *id, size_t n) {
  return spot_at(h, ph_ring_hash(id, n), id, n);
}

void ph__registry_begin(ph_hub *h) {
  ph_registry *g = &h->registry;
  for (size_t i = 0; i < PH_BUCKETS; i++) ph_list_init(&g->buckets[i]);
  ph_list_init(&g->undecided);
  ph_list_init(&g->cursors);
  ph_list_init(&g->tombs);
  ph_list_init(&g->stops);
  ph_index_init(&g->rows, h->env);
  ph_index_init(&g->tags, h->env);
  ph_index_init(&g->unstored.keys, h->env);
  g->after_urgent = g->last_dirty = &g->dirty;
  for (size_t i = 0; i < PH_SPOT_POOLS; i++)
    ph_pool_init(&g->spots[i], h->env, (size_t)PH_SPOT_LEAST << i, sizeof(ph_row));
  ph__ended_init(h);
}

/* for ids of that length; NULL: they are too long */
static ph_pool *pool_of(ph_hub *h, size_t id_len) {
  size_t size = offsetof(ph_spot, id) + id_len + 1, i = 0;
  while (i < PH_SPOT_POOLS && size > (size_t)PH_SPOT_LEAST << i) i++;
  return i < PH_SPOT_POOLS ? &h->registry.spots[i] : NULL;
}

ph_row *ph__spot_row(ph_hub *h, const ph_spot *s) {
  const ph_pool *pool = pool_of(h, s->id_len);
  return pool ? ph_pool_rest(pool, s, s->place) : (ph_row *)(uintptr_t)s - 1;
}

static ph_spot *spot_of(const ph_row *r) {
  return (ph_spot *)(void *)((char *)(uintptr_t)r->id - offsetof(ph_spot, id));
}

ph_row *ph__row_find(ph_hub *h, const char *id, size_t n) {
  ph_spot *s = ph__spot_find(h, id, n);
  return s ? ph__spot_row(h, s) : NULL;
}

static ph_spot *spot_new(ph_hub *h, const char *id, size_t n) {
  ph_pool *pool = pool_of(h, n);
  uint8_t place = 0;
  ph_spot *s = pool ? ph_pool_get(pool, &place) : NULL;
  if (!pool) {
    ph_row *r = ph_zalloc(h->env, sizeof *r + sizeof *s + n + 1);
    if (r) s = (ph_spot *)(void *)(r + 1);
  }
  if (!s) return NULL;
  s->place = place & (PH_POOL_ITEMS - 1);
  s->id_len = n & 2047;
  memcpy(s->id, id, n);
  return s;
}

static void spot_free(ph_hub *h, ph_spot *s) {
  ph_pool *pool = pool_of(h, s->id_len);
  if (pool)
    ph_pool_put(pool, s, s->place);
  else
    ph_free(h->env, ph__spot_row(h, s));
}

/* the one that most reads are about */
static const ph_fact *main_fact(const ph_row *r) {
  const ph_fact *best = r->facts;
  for (const ph_fact *f = best ? best->next : NULL; f; f = f->next) {
    if (f->state != PH_FACT_RUNNING) continue;
    if (best->state != PH_FACT_RUNNING || f->owner->node->index == PH_SELF) best = f;
  }
  return best;
}

/* the row's intents or facts have changed */
static void spot_update(const ph_row *r) {
  const ph_fact *f = main_fact(r);
  ph_spot *s = spot_of(r);
  s->several = f && r->facts->next;
  s->spec = r->live ? r->live->spec : NULL;
  s->owner = f ? f->owner->node->index : 0;
  s->serial = f ? f->serial : 0;
  s->state = f ? f->state & 7 : 0;
}

ph_row *ph__row_get(ph_hub *h, const char *id, size_t n) {
  uint64_t hash = ph_ring_hash(id, n);
  ph_spot *s = spot_at(h, hash, id, n);
  if (s) return ph__spot_row(h, s);
  s = spot_new(h, id, n);
  if (!s) return NULL;
  if (ph_index_put(&h->registry.rows, slot_of(h, hash), s)) {
    spot_free(h, s);
    return NULL;
  }
  ph_row *r = ph__spot_row(h, s);
  r->hash = hash;
  r->id = s->id;
  r->id_len = (uint16_t)n;
  ph_list_push(&h->registry.buckets[ph__bucket(hash)], &r->bucket);
  ph_list_init(&r->undecided);
  if (h->registry.sorted_buckets) ph__sorted_add(h, r);
  return r;
}

void ph__row_release(ph_hub *h, ph_row *r) {
  if (r->passes || r->permits || r->format_1 || r->reg || r->live || r->ended || r->stopped ||
      r->facts || r->child || r->reqs || r->dirty || !ph_list_empty(&r->undecided))
    return;
  ph_index_remove(&h->registry.rows, slot_of(h, r->hash), spot_of(r));
  ph_list_remove(&r->bucket);
  if (h->registry.sorted_buckets) ph__sorted_remove(h, r);
  spot_free(h, spot_of(r));
}

void ph__row_decided(ph_hub *h, ph_row *r) {
  bool undecided = (r->live && (!r->facts || r->live->next)) || ph__static_differs(h, r) ||
                   ph__listing_differs(h, r);
  if (undecided != ph_list_empty(&r->undecided)) return;
  if (undecided) {
    ph_list_push(&h->registry.undecided, &r->undecided);
    h->registry.undecided_count++;
  } else {
    ph_list_remove(&r->undecided);
    h->registry.undecided_count--;
  }
}

/* ---- Clock: hybrid logical, wall milliseconds above 16 bits of counter (Kulkarni et al., 2014) */

uint64_t ph__clock(ph_hub *h) {
  uint64_t wall = ph_wall(h->env) << 16;
  h->registry.clock = h->registry.clock + 1 > wall ? h->registry.clock + 1 : wall;
  return h->registry.clock;
}

/* a peer's clock is followed, but not a day ahead */
void ph__clock_saw(ph_hub *h, uint64_t clock) {
  if (clock > h->registry.clock && (clock >> 16) < ph_wall(h->env) + FAR_AHEAD_MS)
    h->registry.clock = clock;
}

/* ---- Intents */

/* the same on every node: the numbers' nodes enter by name and incarnation, not by local index */
uint64_t ph__intent_hash(const ph_hub *h, const ph_row *r, const ph_intent *in) {
  const ph_nodeent *a = h->sys->nodes[in->num.node], *w = h->sys->nodes[in->writer];
  uint64_t x = r->hash;
  x = ph_hash64(x ^ ph_ring_hash(a->name, a->name_len)) + a->incarnation;
  x = ph_hash64(x ^ in->num.counter);
  x = ph_hash64(x ^ in->clock);
  x = ph_hash64(x ^ ph_ring_hash(w->name, w->name_len)) + w->incarnation;
  return ph_hash64(x);
}

void ph__digest_flip(ph_hub *h, const ph_row *r, uint64_t x) {
  h->registry.digest[ph__bucket(r->hash)] ^= x;
  h->registry.top ^= x;
  ph__row_unstored(h, r); /* the digests cover all that is stored of it */
}

static int by_node(const ph_hub *h, uint32_t a, uint32_t b) {
  if (a == b) return 0;
  const ph_nodeent *x = h->sys->nodes[a], *y = h->sys->nodes[b];
  int c = strcmp(x->name, y->name);
  return c ? c : (x->incarnation > y->incarnation) - (x->incarnation < y->incarnation);
}

static int by_number(uint64_t a, uint64_t b) {
  return (a > b) - (a < b);
}

int ph__number_compare(const ph_hub *h, ph_number a, ph_number b) {
  int c = by_number(a.counter, b.counter);
  return c ? c : by_node(h, a.node, b.node);
}

/* Of one start, by version. Of two, by their numbers, which two arbiters in two views give no other
 * order: so whoever decides which of them stays comes to the same. Proposals stand behind all
 * others, and the later behind the earlier: a node that was alone, and comes with its own, restarts
 * none that run. So it is among durable children, which stand before all others: a state ends with
 * its start, and such a node must not end those that the cluster has stored. */
int ph__row_compare(const ph_hub *h, const ph_intent *a, const ph_intent *b) {
  int c;
  if (ph_number_eq(a->num, b->num)) {
    c = a->spec->durable - b->spec->durable; /* a child never becomes plain again */
    if (!c) c = by_number(a->clock, b->clock);
    return c ? c : by_node(h, a->writer, b->writer);
  }
  if (a->proposed && b->proposed) return -ph__number_compare(h, a->num, b->num);
  c = b->proposed - a->proposed;
  if (!c) c = a->spec->durable - b->spec->durable;
  return c ? c : ph__number_compare(h, a->num, b->num) * (a->spec->durable ? -1 : 1);
}

static ph_intent *intent_new(ph_hub *h, ph_row *r, const ph_intent *from) {
  ph_tag *tag;
  if (ph__tag_of(h, from->meta, &tag)) return NULL;
  bool here = !tag && !r->first_intent_used;
  ph_intent *in =
      here ? &r->first_intent : ph_alloc(h->env, sizeof *in + (tag ? sizeof(ph_tagged) : 0));
  if (!in) {
    ph__tag_unref(h, tag);
    return NULL;
  }
  if (here) r->first_intent_used = true;
  *in = *from;
  ph_spec_ref(in->spec);
  ph_bytes_ref(in->meta);
  ph__tag_put(in, r, tag);
  return in;
}

static void intent_free(ph_hub *h, ph_row *r, ph_intent *in) {
  ph__tag_drop(h, in);
  ph_spec_unref(&h->specs, in->spec);
  ph_bytes_unref(h->env, in->meta);
  if (in == &r->first_intent)
    r->first_intent_used = false;
  else
    ph_free(h->env, in);
}

ph_intent *ph__intent_find(ph_row *r, ph_number num) {
  ph_intent *in = r->live;
  while (in && !ph_number_eq(in->num, num)) in = in->next;
  return in;
}

static void intent_insert(ph_hub *h, ph_row *r, ph_intent *in) {
  ph_intent **at = &r->live;
  if (!*at) h->registry.live_count++;
  ph__tag_show(r->live, false);
  while (*at && ph__row_compare(h, *at, in) > 0) at = &(*at)->next;
  in->next = *at;
  *at = in;
  ph__tag_show(r->live, true);
  ph__digest_flip(h, r, ph__intent_hash(h, r, in));
  spot_update(r);
}

static void intent_unlink(ph_hub *h, ph_row *r, ph_intent *in) {
  ph_intent **at = &r->live;
  ph__tag_show(in, false);
  while (*at != in) at = &(*at)->next;
  *at = in->next;
  ph__tag_show(r->live, true);
  ph__digest_flip(h, r, ph__intent_hash(h, r, in));
  if (!r->live) h->registry.live_count--;
  spot_update(r);
}

/* takes it out of the row and frees it */
void ph__intent_drop(ph_hub *h, ph_row *r, ph_intent *in) {
  intent_unlink(h, r, in);
  intent_free(h, r, in);
  r->awaits = 0;
  ph__row_decided(h, r);
  ph__row_dirty(h, r);
}

void ph__intent_confirm(ph_hub *h, ph_row *r, ph_intent *in) {
  if (!in->confirmed && r->live->next) ph__row_dirty(h, r); /* the other start can end now */
  in->confirmed = true;
}

int ph__intent_add(ph_hub *h, ph_row *r, const ph_intent *in) {
  if (ph__is_ended(h, in->num) && !PH_BROKEN(ENDED)) return 0;
  ph_intent *old = ph__intent_find(r, in->num);
  bool confirmed = in->confirmed || (old && old->confirmed);
  if (old && ph__row_compare(h, old, in) >= PH_BROKEN(EQUAL)) {
    if (old->confirmed == confirmed) return 0;
    old->confirmed = true;
    ph__row_dirty(h, r);
    return 1;
  }
  ph_intent *x = intent_new(h, r, in);
  if (!x) return PH_ENOMEM;
  x->confirmed = confirmed;
  x->is_new = old ? old->is_new : !in->confirmed;
  x->is_converted = old && (old->is_converted || old->spec->durable != in->spec->durable);
  x->has_run = old && old->has_run;
  if (old) { /* new metadata leaves the instance as it is */
    x->awake = old->awake;
    x->is_active = old->is_active;
    x->left = old->left;
  }
  x->unrun = old ? old->unrun : in->unrun && !r->facts;
  if (h->env->note && !old && in->writer != PH_SELF && !h->sys->nodes[in->writer]->peer)
    ph__note(h, "a start is learnt whose writer is not in view", r);
  if (old) ph__intent_drop(h, r, old);
  intent_insert(h, r, x);
  while (PH_BROKEN(TWO_STARTS) && r->live->next) ph__intent_drop(h, r, r->live->next);
  ph__clock_saw(h, in->clock);
  ph__row_decided(h, r);
  ph__row_dirty(h, r);
  return 1;
}

/* names enter the digests: they are made anew */
void ph__digests_renew(ph_hub *h) {
  ph__unstored_all(h);
  ph__ended_rename(h);
  memset(h->registry.digest, 0, sizeof h->registry.digest);
  h->registry.top = ph__statics_digest(h->statics.highest);
  for (size_t b = 0; b < PH_BUCKETS; b++)
    PH_EACH(ph_row, r, &h->registry.buckets[b], bucket) {
      ph_intent *all = r->live, *in;
      r->live = NULL; /* their order depends on names, too */
      while ((in = all)) {
        ph_intent **at = &r->live;
        all = in->next;
        while (*at && ph__row_compare(h, *at, in) > 0) at = &(*at)->next;
        in->next = *at;
        *at = in;
        ph__digest_flip(h, r, ph__intent_hash(h, r, in));
      }
      if (r->stopped) ph__digest_flip(h, r, ph__stopped_hash(h, r));
    }
}

/* ---- Running facts */

ph_fact *ph__fact_find(const ph_row *r, const ph_member *owner) {
  ph_fact *f = r->facts;
  while (f && f->owner != owner) f = f->next;
  return f;
}

/* Spots know the owner of their fact by its node's index, which is half of a pointer. */
static int owner_keep(ph_hub *h, ph_member *m) {
  uint32_t i = m->node->index, cap = h->registry.owner_cap ? h->registry.owner_cap : FIRST_OWNERS;
  while (cap <= i) cap *= 2;
  if (cap > h->registry.owner_cap) {
    ph_member **owners = ph_realloc(h->env, h->registry.owners, cap * sizeof *owners);
    if (!owners) return PH_ENOMEM;
    h->registry.owners = owners;
    h->registry.owner_cap = cap;
  }
  h->registry.owners[i] = m;
  return 0;
}

static ph_fact *fact_new(ph_hub *h, ph_row *r) {
  if (r->first_fact_used) return ph_zalloc(h->env, sizeof(ph_fact));
  r->first_fact_used = true;
  memset(&r->first_fact, 0, sizeof r->first_fact);
  return &r->first_fact;
}

static void fact_free(ph_hub *h, ph_row *r, ph_fact *f) {
  if (f->state == PH_FACT_PASSED) ph_bytes_unref(h->env, ph__pass_of(f)->reason);
  if (f == &r->first_fact)
    r->first_fact_used = false;
  else
    ph_free(h->env, f);
}

/* How certain is it that the child is, or will be, there? 0: it ends. One that is about to move may
 * stay after all: were that less certain, its own move could make room, or take it. */
static int certainty(const ph_fact *f) {
  if (f->moves_in) return 3;
  if (f->state == PH_FACT_STOPPING) return f->serial == PH_GIVES_BACK ? 2 : 0;
  return f->state == PH_FACT_RUNNING ? 2 : f->state != 0;
}

/* The old place keeps its fact for a while after the new process has started. If the child counted
 * there again, this node would give its room away twice. */
static bool is_moving_in(const ph_fact *f) {
  if (f->state == PH_FACT_ARRIVING) return true;
  return f->moves_in && f->state != PH_FACT_STOPPING && f->row->facts->next;
}

/* A child counts at one node. After a cut several may have it, and all but one are about to end it.
 * All nodes go by the facts alone: if they counted differently, each could take another one for the
 * node that has room. The exception is a child that moves in, which only its new node knows. */
static void count(const ph_row *r) {
  ph_fact *at = NULL;
  for (ph_fact *f = r->facts; f; f = f->next) {
    f->owner->held -= f->held;
    f->held = false;
    f->moves_in = is_moving_in(f);
    if (certainty(f) > (at ? certainty(at) : 0)) at = f;
  }
  if (!at) return;
  at->held = true;
  at->owner->held++;
}

/* An instance that the hub ends is STOPPING first, unless a flush has skipped that. */
static bool shows_crash(const ph_fact *f, uint8_t state, uint64_t serial) {
  if (f->state != PH_FACT_RUNNING) return false;
  if (state == PH_FACT_RUNNING) return serial != f->serial;
  return state == PH_FACT_STARTING || (state == PH_FACT_BACKOFF && serial != PH_ASLEEP);
}

static void note_crash(ph_fact *f) {
  ph_row *r = f->row;
  f->has_crashed = r->has_crashed = true;
  if (r->live && f->owner != &f->owner->hub->self)
    r->live->spec->entry->has_crashed_elsewhere = true;
}

bool ph__has_restarted_within(const ph_hub *h, const ph_fact *f, uint64_t ms) {
  uint64_t restarted_at = f->owner->restarted_at[f->row->hash % PH_RESTART_SLOTS];
  return (ph_now(h->env) - restarted_at) / PH_MS(1) < ms;
}

bool ph__is_crashing(const ph_fact *f) {
  if (!f->row->has_crashed) return false;
  return !ph__has_run(f) || ph__has_restarted_within(f->owner->hub, f, PH_SETTLED_MS);
}

void ph__fact_update(ph_fact *f, uint8_t state, uint64_t serial) {
  if (f->row->has_crashed && !ph__is_crashing(f)) f->row->has_crashed = false;
  if (shows_crash(f, state, serial)) note_crash(f);
  bool begins_to_run = state == PH_FACT_RUNNING && (f->state != state || f->serial != serial);
  if ((f->has_crashed || f->row->has_crashed) && begins_to_run)
    f->owner->restarted_at[f->row->hash % PH_RESTART_SLOTS] = ph_now(f->owner->hub->env);
  if (f->owner->hub->events.wanted) ph__event_pid(f, state == PH_FACT_RUNNING ? serial : 0);
  f->state = state;
  f->serial = serial;
  count(f->row);
  if (state == PH_FACT_RUNNING) f->last = serial & PH_LAST;
  for (ph_intent *in = ph__has_run(f) ? f->row->live : NULL; in; in = in->next) {
    in->unrun = false;
    in->tried_stand_in = false;
    if (ph_number_eq(in->num, f->num)) in->fresh = false; /* another arbiter may have started it */
    in->awake = state == PH_FACT_RUNNING;
    if (in->awake && ph_number_eq(in->num, f->num)) in->has_run = true;
    if (in->awake) in->is_active = true;
  }
  if (state != PH_FACT_RUNNING && state != PH_FACT_STOPPING) f->role = PH_STANDS_BY;
  spot_update(f->row);
}

int ph__fact_set(ph_hub *h, ph_row *r, ph_member *owner, ph_number num, uint8_t state,
                 uint64_t serial) {
  ph_fact *f = ph__fact_find(r, owner);
  if (!f) {
    int err = owner_keep(h, owner);
    if (err) return err;
    f = fact_new(h, r);
    if (!f) return PH_ENOMEM;
    f->row = r;
    f->owner = owner;
    r->awaits = 0;
    ph_list_push(&owner->facts, &f->in_owner);
    ph_fact **at = &r->facts;
    while (*at && strcmp((*at)->owner->node->name, owner->node->name) < 0) at = &(*at)->next;
    f->next = *at;
    *at = f;
    if (r->live && owner != &h->self) r->live->source = PH_SELF;
    ph__row_decided(h, r);
  }
  if (!ph_number_eq(f->num, num)) f->last = 0;
  f->num = num;
  ph__fact_update(f, state, serial);
  f->gen = owner->gen;
  ph__row_dirty(h, r);
  return 0;
}

ph_fact *ph__pass_find(const ph_row *r, const ph_member *owner) {
  ph_fact *f = r->passes;
  while (f && f->owner != owner) f = f->next;
  return f;
}

int ph__pass_set(ph_hub *h, ph_row *r, ph_member *owner, ph_number num, uint64_t times,
                 uint64_t since) {
  ph_fact *f = ph__pass_find(r, owner);
  if (!f) {
    f = ph_zalloc(h->env, sizeof(ph_pass));
    if (!f) return PH_ENOMEM;
    f->row = r;
    f->owner = owner;
    f->state = PH_FACT_PASSED;
    ph_list_push(&owner->facts, &f->in_owner);
    f->next = r->passes;
    r->passes = f;
  }
  f->num = num;
  f->serial = times;
  f->since = since;
  f->gen = owner->gen;
  ph__row_dirty(h, r);
  return 0;
}

/* ---- Cursors over this node's own facts */

static ph_fact *own_after(ph_hub *h, const ph_fact *f) {
  ph_list *next = f ? f->in_owner.next : h->self.facts.next;
  return next == &h->self.facts ? NULL : PH_CONTAINER(next, ph_fact, in_owner);
}

void ph__cursor_end(ph_cursor *c) {
  if (c->at) ph_list_remove(&c->all);
  c->at = NULL;
}

void ph__cursor_next(ph_hub *h, ph_cursor *c) {
  ph_fact *next = own_after(h, c->at);
  if (!next) ph__cursor_end(c);
  c->at = next;
}

void ph__cursor_begin(ph_hub *h, ph_cursor *c) {
  ph__cursor_end(c);
  c->at = own_after(h, NULL);
  if (c->at) ph_list_push(&h->registry.cursors, &c->all);
}

/* a fact goes: those that stand on it go on */
static void cursors_pass(ph_hub *h, const ph_fact *f) {
  PH_EACH_SAFE(ph_cursor, c, &h->registry.cursors, all)
    if (c->at == f) ph__cursor_next(h, c);
}

ph_move_cause ph__cause_of_departure(const ph_row *r, const ph_member *from) {
  const ph_fact *pass = ph__pass_find(r, from);
  if (from->leaving) return PH_MOVED_BY_STOP;
  if (from->phase == PH_UNKNOWN || ph__left_out(from)) return PH_MOVED_BY_LOSS;
  if (ph__partitioned(from)) return PH_MOVED_BY_PARTITION;
  if (ph__drained(from)) return PH_MOVED_BY_DRAIN;
  return pass && pass->serial ? PH_MOVED_BY_FAILURE : PH_MOVED_BY_PLACEMENT;
}

/* The index of a node that is `known` is never given to another one. */
static void note_source(const ph_hub *h, const ph_fact *f) {
  ph_intent *in = f->row->live;
  in->source = PH_SELF;
  if (f->owner == &h->self || !f->owner->node->known) return;
  in->source = f->owner->node->index & ((1u << PH_NODE_BITS) - 1);
  in->source_cause = ph__cause_of_departure(f->row, f->owner) & 7;
}

void ph__fact_drop(ph_hub *h, ph_fact *f) {
  ph_row *r = f->row;
  if (r->live && f->state != PH_FACT_PASSED) note_source(h, f);
  ph_fact **at = f->state == PH_FACT_PASSED ? &r->passes : &r->facts;
  if (h->events.wanted) ph__event_pid(f, 0);
  while (*at != f) at = &(*at)->next;
  *at = f->next;
  if (f->owner == &h->self) cursors_pass(h, f);
  f->owner->held -= f->held;
  ph_list_remove(&f->in_owner);
  fact_free(h, r, f);
  count(r);
  spot_update(r);
  ph__row_decided(h, r);
  ph__row_dirty(h, r); /* reconcile.c releases the row when nothing is left */
}

void ph__facts_drop_all(ph_hub *h, ph_member *m) {
  for (ph_fact *f; (f = PH_FIRST(ph_fact, &m->facts, in_owner));) ph__fact_drop(h, f);
}

/* nothing lives any more as far as this hub is concerned; what runs here is stopped */
void ph__registry_forget(ph_hub *h) {
  for (size_t b = 0; b < PH_BUCKETS; b++)
    PH_EACH(ph_row, r, &h->registry.buckets[b], bucket)
      while (r->live) ph__intent_drop(h, r, r->live);
}

void ph__registry_end(ph_hub *h) {
  ph__sorted_drop(h);
  for (size_t b = 0; b < PH_BUCKETS; b++)
    for (ph_row *r; (r = PH_FIRST(ph_row, &h->registry.buckets[b], bucket));) {
      h->registry.dirty = NULL; /* the row before may have been the last one, and is freed */
      h->registry.after_urgent = h->registry.last_dirty = &h->registry.dirty;
      while (r->facts) ph__fact_drop(h, r->facts);
      while (r->passes) ph__fact_drop(h, r->passes);
      while (r->ended) ph__ended_free(h, r->ended);
      ph__stopped_free(h, r);
      while (r->live) {
        ph_intent *in = r->live;
        r->live = in->next;
        intent_free(h, r, in);
      }
      r->child = NULL;
      r->reqs = NULL;
      r->dirty = false;
      ph_list_remove(&r->undecided);
      ph__row_release(h, r);
    }
  ph_index_deinit(&h->registry.rows);
  ph_free(h->env, h->registry.owners);
  h->registry.owners = NULL;
  h->registry.owner_cap = 0;
  ph__meta_forget(h);
  ph_index_deinit(&h->registry.tags);
  ph__ended_deinit(h);
  ph__record_keys_free(&h->registry.unstored.keys);
}
