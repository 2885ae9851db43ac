/* The table of claims: for each child, the pairs that may hold its latest value. */
#include "hub/internal.h"

/* ---- Epochs */

uint64_t ph__next_counter(ph_hub *h) {
  uint64_t *last = &h->durable.registers.counter, wall = ph_wall(h->env) << 16;
  return *last = wall > *last && wall < PH_COUNTER_MOST / 2 ? wall : *last + 1;
}

int ph__r_counter(ph_hub *h, ph_reader *r, uint64_t *out) {
  if (ph_r_uint(r, out) || *out > PH_COUNTER_MOST) return PH_EMALFORMED;
  /* No clock gives the upper half, and following it would use up the counters. */
  if (*out > h->durable.registers.counter && *out < PH_COUNTER_MOST / 4 * 3)
    h->durable.registers.counter = *out;
  return 0;
}

void ph__w_epoch(ph_buf *b, ph_epoch e) {
  ph_w_uint(b, e.counter);
  ph_w_uint(b, e.owner);
  ph_w_uint(b, e.second);
}

int ph__r_epoch(ph_hub *h, ph_reader *r, ph_epoch *out) {
  if (ph__r_counter(h, r, &out->counter) || ph_r_uint(r, &out->owner) || ph_r_uint(r, &out->second))
    return PH_EMALFORMED;
  return 0;
}

/* ---- Registers */

ph_reg *ph__register_find(ph_hub *h, ph_key id) {
  const ph_row *r = ph__row_find(h, id.p, id.n);
  return r ? r->reg : NULL;
}

ph_reg *ph__register_get(ph_hub *h, ph_key id) {
  ph_row *r = ph__row_get(h, id.p, id.n);
  if (!r || r->reg) return r ? r->reg : NULL;
  ph__row_dirty(h, r); /* so that both are released if they stay empty */
  if (!(r->reg = ph_zalloc(h->env, sizeof *r->reg))) return NULL;
  r->reg->row = r;
  ph_list_init(&r->reg->list);
  h->durable.registers.count++;
  return r->reg;
}

void ph__register_list(ph_hub *h, ph_reg *reg, ph_register_list list) {
  ph_registers *all = &h->durable.registers;
  if (reg->listed == list) return;
  all->tombstones += (size_t)(list == PH_TOMBSTONES) - (size_t)(reg->listed == PH_TOMBSTONES);
  reg->listed = list;
  reg->age = 0;
  ph_list_remove(&reg->list);
  if (list != PH_UNLISTED) ph_list_push(&all->lists[list], &reg->list);
}

void ph__register_clear(ph_hub *h, ph_reg *reg) {
  while (reg->copies) ph__copy_drop(h, reg->copies);
  while (reg->claims) ph__claim_drop(h, reg, reg->claims);
}

void ph__register_release(ph_hub *h, ph_reg *reg) {
  if (reg->claims || reg->copies || reg->writer) return;
  ph__register_list(h, reg, PH_UNLISTED);
  reg->row->reg = NULL;
  h->durable.registers.count--;
  ph_free(h->env, reg);
}

ph_reg *ph__register_next(const ph_hub *h, const ph_reg *prev) {
  if (h->durable.registers.count == 0) return NULL;
  size_t bucket = prev ? ph__bucket(prev->row->hash) : 0;
  const ph_list *l = prev ? &prev->row->bucket : &h->registry.buckets[0];
  for (;;) {
    l = l->next;
    if (l != &h->registry.buckets[bucket]) {
      ph_reg *reg = PH_CONTAINER(l, ph_row, bucket)->reg;
      if (reg) return reg;
    } else if (++bucket < PH_BUCKETS) {
      l = &h->registry.buckets[bucket];
    } else {
      return NULL;
    }
  }
}

/* ---- How many claims name each member */

typedef struct tally {
  uint64_t member;
  size_t claims;
} tally;

static bool is_tally_of(const void *item, const void *member) {
  return ((const tally *)item)->member == *(const uint64_t *)member;
}

static tally *tally_of(const ph_hub *h, uint64_t member) {
  return ph_index_find(&h->durable.registers.tallies, ph_hash64(member ^ h->seed), is_tally_of,
                       &member);
}

size_t ph__claims_naming(const ph_hub *h, uint64_t member) {
  const tally *t = tally_of(h, member);
  return t ? t->claims : 0;
}

static int tally_add(ph_hub *h, uint64_t member) {
  tally *t = tally_of(h, member);
  if (!t) t = ph_index_new(&h->durable.registers.tallies, ph_hash64(member ^ h->seed), sizeof *t);
  if (!t) return PH_ENOMEM;
  t->member = member;
  t->claims++;
  return 0;
}

static void tally_remove(ph_hub *h, uint64_t member) {
  tally *t = tally_of(h, member);
  if (--t->claims > 0) return;
  ph_index_remove(&h->durable.registers.tallies, ph_hash64(member ^ h->seed), t);
  ph_free(h->env, t);
}

static ph_claim *claim_new(ph_hub *h, const ph_claim *c) {
  ph_claim *copy = ph_alloc(h->env, sizeof *copy);
  if (copy && tally_add(h, c->epoch.owner) == 0) {
    *copy = *c;
    bool is_tallied = tally_add(h, c->epoch.second) == 0;
    h->durable.registers.claims += is_tallied;
    if (is_tallied) return copy;
    tally_remove(h, c->epoch.owner);
  }
  ph_free(h->env, copy);
  return NULL;
}

static void claim_free(ph_hub *h, ph_claim *c) {
  h->durable.registers.claims--;
  tally_remove(h, c->epoch.owner);
  tally_remove(h, c->epoch.second);
  ph_free(h->env, c);
}

/* ---- Claims */

ph_claim *ph__claim_find(const ph_reg *reg, ph_epoch e) {
  ph_claim *c = reg->claims;
  while (c && ph__epoch_compare(c->epoch, e) != 0) c = c->next;
  return c;
}

ph_claim *ph__highest_committed(const ph_reg *reg) {
  ph_claim *c = reg->claims;
  while (c && !(c->flags & PH_CLAIM_COMMITTED)) c = c->next;
  return c;
}

/* Adds the claim to the digests, or takes it out. */
static void flip(ph_hub *h, const ph_reg *reg, const ph_claim *c) {
  ph_registers *all = &h->durable.registers;
  uint64_t x = ph_hash64(ph_hash64(reg->row->hash ^ c->epoch.counter) + c->epoch.owner);
  x = ph_hash64(ph_hash64(x ^ c->epoch.second) + (c->flags & PH_CLAIM_SHARED));
  all->digest[ph__bucket(reg->row->hash)] ^= x;
  all->top ^= x;
}

static void claims_changed(ph_hub *h, ph_reg *reg) {
  ph__unstored(h, PH_RECORD_CLAIMS, reg->row->id, reg->row->id_len);
  ph__row_dirty(h, reg->row);
}

int ph__claim_insert(ph_hub *h, ph_reg *reg, const ph_claim *c) {
  ph__zones_note_pair(h, &c->epoch);
  ph_claim **at = &reg->claims;
  while (*at && ph__epoch_compare((*at)->epoch, c->epoch) > 0) at = &(*at)->next;
  ph_claim *known = *at && ph__epoch_compare((*at)->epoch, c->epoch) == 0 ? *at : NULL;
  if (known && (known->flags | c->flags) == known->flags) return 0;
  if (known) {
    flip(h, reg, known);
    known->flags |= c->flags;
  } else {
    if (!(known = claim_new(h, c))) return PH_ENOMEM;
    known->next = *at;
    *at = known;
  }
  flip(h, reg, known);
  claims_changed(h, reg);
  if (c->flags & PH_CLAIM_COMMITTED) ph__cluster_use(h);
  return 0;
}

int ph__claim_learn(ph_hub *h, ph_reg *reg, const ph_claim *c) {
  bool retires = ph__has_voters(h); /* an empty roster may have forks: see first_roster.c */
  const ph_claim *floor = retires ? ph__highest_committed(reg) : NULL;
  if (floor && ph__epoch_compare(c->epoch, floor->epoch) < 0) return 0;
  int err = ph__claim_insert(h, reg, c);
  if (err || !retires || !(c->flags & PH_CLAIM_COMMITTED)) return err;
  ph_claim *kept = ph__claim_find(reg, c->epoch);
  if (kept->next) reg->was_ruined = false;
  while (kept->next) ph__claim_drop(h, reg, kept->next);
  return 0;
}

void ph__claim_drop(ph_hub *h, ph_reg *reg, ph_claim *c) {
  ph_copy *copy = ph__copy_find(reg, c->epoch);
  if (copy) ph__copy_retire(h, copy);
  ph_claim **at = &reg->claims;
  while (*at != c) at = &(*at)->next;
  *at = c->next;
  flip(h, reg, c);
  claim_free(h, c);
  claims_changed(h, reg);
}

/* ---- In rows */

void ph__w_claim(ph_batch *b, const ph_claim *c, unsigned flags) {
  ph__w_epoch(&b->body, c->epoch);
  ph__w_number(b, c->num);
  ph_w_uint(&b->body, c->flags & flags);
}

int ph__r_claim(ph_hub *h, ph_rows *in, ph_claim *out) {
  uint64_t flags;
  *out = (ph_claim){0};
  if (ph__r_epoch(h, &in->r, &out->epoch) || ph__r_number(in, &out->num) ||
      ph_r_uint(&in->r, &flags))
    return PH_EMALFORMED;
  out->flags =
      flags & (PH_CLAIM_SHARED | PH_CLAIM_WITNESSED | PH_CLAIM_REMAINS | PH_CLAIM_SIZE_FIRST);
  return 0;
}

void ph__w_claims(ph_batch *b, const ph_reg *reg, const ph_claim *except, unsigned flags) {
  uint32_t count = 0;
  for (const ph_claim *c = reg->claims; c; c = c->next) count += c != except;
  ph_w_uint(&b->body, count);
  for (const ph_claim *c = reg->claims; c; c = c->next)
    if (c != except) ph__w_claim(b, c, flags);
}

void ph__refuse_claim(ph_hub *h, const ph_peer *to, ph_key id, uint64_t counter) {
  ph_batch *b = ph__register_row(h, to, PH_R_REFUSE, id);
  if (b) ph_w_uint(&b->body, counter);
  if (b) ph_w_uint(&b->body, h->durable.registers.counter);
}

/* ---- What the table says about a child */

bool ph__is_claimed_for(const ph_row *r, ph_number num) {
  const ph_claim *c = r->reg ? ph__highest_committed(r->reg) : NULL;
  return c && ph_number_eq(c->num, num);
}

bool ph__has_copy(const ph_row *r) {
  const ph_copy *c = r->reg ? r->reg->copies : NULL;
  while (c && !ph__has_state(c)) c = c->next;
  return c != NULL;
}

bool ph__has_register(const ph_hub *h, const ph_row *r) {
  if (ph__has_replicas(h, r)) return false;
  if (h->session) return true;
  bool saves = ph__has_claims(r) || (r->reg && r->reg->writer) || r->format_1;
  for (const ph_intent *in = r->live; in; in = in->next) saves |= in->spec->durable;
  return saves;
}

bool ph__claimed_start(const ph_row *r, ph_number *num) {
  if (!ph__has_claims(r)) return false;
  *num = r->reg->claims ? r->reg->claims->num : r->reg->copies->num;
  return true;
}

bool ph__is_frozen(const ph_hub *h) {
  if (h->durable.registers.format_1_rows) return true; /* they have yet to be imported */
  return (h->durable.roster.promised.counter && !PH_BROKEN(FREEZE)) || ph__is_behind(h);
}
