/* Removes the claims and tombstones of deleted children. The roster's leader does that in batches.
 *
 * A node that has missed a tombstone may still have the child's last state. So the tombstones are
 * first stored by a majority, and then the roster changes, if only its number. Every table of the
 * new roster has the tombstones, and an absent node will replace its table before it takes part
 * again. After that nothing needs them. */
#include "hub/durable/membership/private.h"
#include "hub/internal.h"

enum {
  EVERY_MS = 15000,
  EVERY_MS_A_VOTER = 500, /* a round costs more in a large cluster */
  STEP_MS = 10000,
  BATCH = 32768
};

static ph_list *batch(ph_hub *h) {
  return &h->durable.registers.lists[PH_PURGING];
}

static void enter(ph_hub *h, ph_purge_step step) {
  ph_purge *p = &h->durable.purge;
  PH_ASSERT(step == PH_PURGE_IDLE || step == p->step + 1);
  p->step = step;
  p->due = step == PH_PURGE_IDLE ? 0 : ph_due(h->env, STEP_MS);
  for (ph_reg *reg; step == PH_PURGE_IDLE && (reg = PH_FIRST(ph_reg, batch(h), list));)
    ph__register_list(h, reg, PH_TOMBSTONES);
  ph__peers_signal(h, PH_SIGNAL_REVIEW);
  ph__kick(h);
}

static bool is_other(const ph_hub *h, const ph_peer *p) {
  return p != h->durable.peers.self && ph__is_ready(h, p);
}

static void spread(ph_hub *h) {
  ph_purge *purge = &h->durable.purge;
  ph_reg *reg;
  for (int i = 0;
       i < BATCH && (reg = PH_FIRST(ph_reg, &h->durable.registers.lists[PH_TOMBSTONES], list));
       i++) {
    bool is_deleted = reg->claims && reg->claims->flags & PH_CLAIM_DELETED;
    ph__register_list(h, reg, is_deleted ? PH_PURGING : PH_UNLISTED);
    if (is_deleted) ph__send_retire(h, reg, reg->claims, NULL);
  }
  purge->roster = h->durable.roster.number;
  purge->token++;
  purge->counter = h->durable.registers.counter;
  PH_EACH(ph_peer, p, &h->durable.peers.all, all) {
    p->membership.has_tombstones = false;
    p->membership.barrier_generation = p->generation;
    ph_batch *b = is_other(h, p) ? ph__register_row(h, p, PH_R_BARRIER, (ph_key){"-", 1}) : NULL;
    if (b) ph_w_uint(&b->body, purge->roster);
    if (b) ph_w_uint(&b->body, purge->token);
  }
  enter(h, PH_PURGE_SPREADS);
}

/* This node's own copy is on disk before its next promise is. */
static bool majority_has_them(const ph_hub *h) {
  size_t votes = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    votes += p->voter && (p->membership.has_tombstones || p == h->durable.peers.self);
  return 2 * votes > ph__roster_size(h) && !h->turns.lossy;
}

int ph__on_stored(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  const ph_purge *p = &h->durable.purge;
  uint64_t roster, token;
  if (ph_r_uint(&in->r, &roster) || ph_r_uint(&in->r, &token)) return PH_EMALFORMED;
  if (from && ph_key_is(&id, PH_PROBE_ID, 1)) {
    ph__lag_answered(h, from, token);
    return 0;
  }
  if (!from || roster != p->roster || token != p->token) return 0;
  from->membership.has_tombstones =
      from->generation == from->membership.barrier_generation; /* else rows may be lost */
  ph__peers_signal(h, PH_SIGNAL_REVIEW);
  ph__kick(h);
  return 0;
}

static void drop_tombstone(ph_hub *h, ph_reg *reg, uint64_t counter) {
  ph_claim *c = reg->claims;
  while (c && c->epoch.counter > counter) c = c->next;
  if (!c || c->epoch.counter != counter || !(c->flags & PH_CLAIM_DELETED)) return;
  while (c->next) ph__claim_drop(h, reg, c->next);
  ph__claim_drop(h, reg, c);
}

int ph__on_purge(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  uint64_t roster, counter;
  if (ph_r_uint(&in->r, &roster) || ph__r_counter(h, &in->r, &counter)) return PH_EMALFORMED;
  ph_reg *reg = from ? ph__register_find(h, id) : NULL;
  if (reg && roster < h->durable.roster.number) drop_tombstone(h, reg, counter);
  return 0;
}

/* A register may have been opened and deleted again meanwhile: that tombstone stays. So does the
 * tombstone of a start that the registry still has, or that start would run with no state. */
static void purge_batch(ph_hub *h) {
  const ph_purge *purge = &h->durable.purge;
  for (ph_reg *reg; (reg = PH_FIRST(ph_reg, batch(h), list));) {
    ph__register_list(h, reg, PH_UNLISTED);
    ph__row_dirty(h, reg->row);
    if (!reg->claims || reg->claims->epoch.counter > purge->counter) continue;
    if (ph__intent_find(reg->row, reg->claims->num)) continue;
    uint64_t counter = reg->claims->epoch.counter;
    PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
      ph_batch *b =
          is_other(h, p) ? ph__register_row(h, p, PH_R_PURGE, ph__register_id(reg)) : NULL;
      if (b) ph_w_uint(&b->body, purge->roster);
      if (b) ph_w_uint(&b->body, counter);
    }
    drop_tombstone(h, reg, counter);
  }
  enter(h, PH_PURGE_IDLE);
}

static bool all_have_rotated(const ph_hub *h) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (ph__is_responsive(p) && !ph__is_dead(p) && !ph__is_ready(h, p)) return false;
  return h->durable.roster.number > h->durable.purge.roster;
}

bool ph__purge_needs_round(const ph_hub *h) {
  const ph_purge *p = &h->durable.purge;
  return p->step == PH_PURGE_ROTATES && p->roster == h->durable.roster.number;
}

static void begin_when_due(ph_hub *h) {
  ph_purge *p = &h->durable.purge;
  size_t count = h->durable.registers.tombstones;
  if (count == 0 || !ph__has_voters(h))
    p->due = 0;
  else if (!p->due)
    p->due = ph_due(h->env, EVERY_MS + EVERY_MS_A_VOTER * ph__roster_size(h));
  if (!p->due || (ph_now(h->env) < p->due && count < BATCH)) return;
  if (h->view.agreed && !ph__is_frozen(h) && !h->self.leaving && ph__leads_roster(h))
    spread(h);
  else if (ph_now(h->env) >= p->due)
    p->due = ph_due(h->env, EVERY_MS);
}

uint64_t ph__purge_look(ph_hub *h) {
  ph_purge *p = &h->durable.purge;
  bool same_roster = p->roster == h->durable.roster.number;
  if (p->step == PH_PURGE_IDLE)
    begin_when_due(h);
  else if (ph_now(h->env) >= p->due || h->durable.roster.number < p->roster)
    enter(h, PH_PURGE_IDLE);
  else if (p->step == PH_PURGE_SPREADS && !same_roster)
    enter(h, PH_PURGE_IDLE);
  else if (p->step == PH_PURGE_SPREADS && majority_has_them(h))
    enter(h, PH_PURGE_ROTATES);
  else if (p->step == PH_PURGE_ROTATES && all_have_rotated(h))
    purge_batch(h);
  return p->due ? p->due : PH_NEVER;
}
