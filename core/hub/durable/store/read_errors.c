/* Decides whether the store may give up pages that the system refuses to read.
 *
 * Such an error may pass, and the store cannot tell whose records a page has. So it needs another
 * copy of every state that it holds, on a reachable node without damage.
 *
 * Disks that share a network or a controller fail together. A node therefore first announces that
 * it may lack copies, and waits for a barrier. Each answer follows its sender's own announcement,
 * so of two nodes at least one sees the other's. That node withdraws, and keeps its files until the
 * other one is repaired. A node that has been allowed to discard cannot withdraw. The random delay
 * only keeps both from withdrawing every time. */
#include "hub/host/verify.h"
#include "hub/internal.h"

enum {
  ANNOUNCE_MS = 500, /* and as much again at random */
  CHECK_NS = 4000    /* for each register, between two decisions */
};

bool ph__may_lack_copies(const ph_hub *h) {
  const ph_damage *damage = &h->durable.damage;
  if (!damage->is_present) return false;
  if (damage->has_discarded) return true;
  return damage->read_error != PH_READ_ERROR_WAITS || h->storage.verifier.bad.missing;
}

static bool is_intact_peer(const ph_hub *h, uint64_t id, bool is_lazy) {
  const ph_peer *p = id ? ph__peer(h, id) : NULL;
  if (!p || p == h->durable.peers.self || ph__is_dead(p) || !ph__is_responsive(p)) return false;
  if (is_lazy && p->status.flags & PH_IS_FAILING) return false; /* it has the copy only in memory */
  return !(p->status.flags & PH_MAY_LACK_COPIES);
}

static bool has_copy_elsewhere(const ph_hub *h, const ph_copy *c) {
  const ph_claim *last = ph__highest_committed(c->reg);
  if (!last && ph__is_import(c)) return false;
  ph_epoch pair = last ? last->epoch : c->epoch;
  unsigned flags = last ? last->flags : 0;
  return is_intact_peer(h, pair.owner, flags & PH_CLAIM_LAZY_OWNER) ||
         is_intact_peer(h, pair.second, flags & PH_CLAIM_LAZY_SECOND);
}

static bool has_only_copy(const ph_hub *h) {
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    for (const ph_copy *c = reg->copies; c; c = c->next)
      if (!has_copy_elsewhere(h, c)) return true;
  return false;
}

static bool has_all_in_memory(const ph_hub *h) {
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    for (const ph_copy *c = reg->copies; c; c = c->next)
      if (c->is_evicted || c->evicted.bytes || ph__evicted_body_bytes(&c->records)) return false;
  return true;
}

static ph_read_error_step next_step(const ph_hub *h) {
  if (has_only_copy(h)) return PH_READ_ERROR_WAITS;
  const ph_damage *damage = &h->durable.damage;
  if (damage->read_error < PH_READ_ERROR_ANNOUNCED) return PH_READ_ERROR_ANNOUNCED;
  return ph__fence_waits(&damage->announced) ? PH_READ_ERROR_ANNOUNCED : PH_READ_ERROR_DISCARDS;
}

/* After an error late in a turn, the first barrier overtakes the status. */
static void repeat_barrier(ph_hub *h, ph_fence *f) {
  ph__fence(h, f, PH_ALL, NULL);
}

static void decide(ph_hub *h) {
  ph_damage *damage = &h->durable.damage;
  ph_read_error_step step = next_step(h);
  if (step == PH_READ_ERROR_WAITS && damage->read_error != step)
    ph_logf(
        h->env, PH_LOG_ERROR,
        "hub %s: its unreadable pages may have the only copy of a state, so the node keeps them "
        "and tries again. If the error stays although all members run, stop the node and copy its "
        "files with ddrescue",
        h->id);
  if (step == PH_READ_ERROR_WAITS && has_all_in_memory(h)) ph__unstored_all(h);
  if (step == PH_READ_ERROR_ANNOUNCED && damage->read_error != step)
    ph__fence(h, &damage->announced, PH_ALL, repeat_barrier);
  if (step == PH_READ_ERROR_DISCARDS) damage->has_discarded = true;
  damage->read_error = step;
  damage->decide_at = ph_due(h->env, ANNOUNCE_MS + ph_random64(h->env) % ANNOUNCE_MS);
  damage->decide_at += h->durable.registers.count * CHECK_NS;
  ph__kick(h); /* for the status */
}

bool ph_hub_read_error(ph_hub *h) {
  ph_damage *damage = &h->durable.damage;
  if (!damage->is_present) ph__damage_note(h, "the disk refuses a read");
  if (ph_now(h->env) >= damage->decide_at) decide(h);
  return damage->read_error == PH_READ_ERROR_DISCARDS;
}
