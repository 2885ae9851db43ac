/* Decides when a node that leaves, or is drained, has handed over its copies and its vote. */
#include "hub/durable/membership/private.h"
#include "hub/internal.h"

enum {
  LEAVE_PATIENCE_MS = 3000, /* for the next replica to move away from a leaver */
  LEAVE_STALLED_MS = 500,   /* the same while a member is stalled, which may be what it waits for */
  LEAVE_FEED_MS = 30000,    /* more for a feed, which may be queued, and then time out */
  LEAVE_COPY_BYTES = 1000,  /* in a ms: records take no longer than that to reach another disk */
  LEAVE_COUNT_FEW = 1024,   /* registers that can be counted without a noticeable pause */
  LEAVE_COUNT_NS = 4000     /* a register: counting takes a small part of a leaver's time */
};

/* A stalled owner chooses another second when it runs again, and nobody waits for that. */
static bool has_stalled_owner(const ph_reg *reg) {
  for (const ph_fact *f = reg->row->facts; f; f = f->next)
    if (ph__left_out(f->owner)) return true;
  return false;
}

/* The claims that name this node and could do without it. `partner` is the only node that stays,
 * if that one cannot be alone. */
static size_t count_needs(const ph_hub *h, uint64_t partner) {
  uint64_t self = h->durable.peers.self->status.id;
  size_t count = h->durable.registers.imports;
  if (count == 0 && ph__claims_naming(h, self) == 0) return 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    if (ph__is_known_ruined(reg->row)) { /* no other node takes its remains */
      for (const ph_copy *c = reg->copies; c; c = c->next) count -= ph__is_import(c);
      continue;
    }
    for (const ph_claim *c = reg->claims; c && !(c->flags & PH_CLAIM_DELETED); c = c->next) {
      bool names_self = c->epoch.owner == self || c->epoch.second == self;
      bool names_partner = partner && (c->epoch.owner == partner || c->epoch.second == partner);
      count += names_self && !has_stalled_owner(reg) &&
               !(names_partner && c->flags & PH_CLAIM_COMMITTED && !c->next);
    }
  }
  return count;
}

/* All members go by the strategies of the oldest one that stays. So a member with other strategies
 * may get its quorum through this leave, and that of the nodes which leave at the same time. */
static bool may_have_quorum(const ph_hub *h, const ph_member *m) {
  if (!ph__partitioned(m)) return true;
  const ph_bytes *own = h->self.strategies, *theirs = m->strategies;
  return theirs && !ph_same(own->data, own->len, theirs->data, theirs->len);
}

/* What this node is still needed for: replicas, and its vote for a roster without it. */
static size_t needs(ph_hub *h) {
  const ph_peer *stayer = NULL;
  size_t stayers = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (ph__is_responsive(p) && !p->member->leaving && may_have_quorum(h, p->member) &&
        !ph__is_dead(p) && !p->is_guest) {
      stayer = p;
      stayers++;
    }
  ph_buf next;
  ph_buf_init(&next, h->env);
  int err = stayer ? ph__roster_propose(h, &next) : 0;
  bool votes =
      h->durable.peers.self->voter && !ph__ids_have(&next, h->durable.peers.self->status.id);
  bool may_be_alone = ph_buf_size(&next) <= sizeof(uint64_t);
  ph_buf_deinit(&next);
  if (!stayer || err) return err != 0;
  return votes + count_needs(h, stayers == 1 && !may_be_alone ? stayer->status.id : 0);
}

/* A leaver sees no progress while two other nodes copy a child with many records. */
static uint64_t longest_copy_ms(const ph_hub *h) {
  if (ph__partitioned(&h->self)) return 0;
  bool can_be_replaced = ph__has_undrained_pair(h) && !ph__some_sealed(h);
  uint64_t longest = 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    for (const ph_copy *c = reg->copies; c; c = c->next) {
      uint64_t ms = ph__records_size(c) / LEAVE_COPY_BYTES;
      if (can_be_replaced && ph__may_await_feed(h, c)) ms += LEAVE_FEED_MS;
      if (ms > longest) longest = ms;
    }
  return longest;
}

/* No node takes a state over while a lost node may have leases. A leaver waits for them only if
 * they expire before its stop deadline. Without a quorum, `free_at` is PH_NEVER. */
static bool awaits_end_of_leases(const ph_hub *h) {
  return !ph__is_free(h) && h->quorum.free_at < h->life.stop_deadline && !PH_BROKEN(LEAVE_LEASES);
}

/* What has held the handover up may be gone, such as an owner that was silent and is now down. */
static bool has_new_view(const ph_hub *h) {
  return h->durable.leave.view != h->view.hash && !PH_BROKEN(LEAVE_VIEW);
}

bool ph__durable_resumes_handover(const ph_hub *h) {
  return h->durable.leave.needed > 0 && has_new_view(h);
}

bool ph__durable_handed_over(ph_hub *h) {
  ph_durable *d = &h->durable;
  uint64_t now = ph_now(h->env);
  if (!d->cluster.id || PH_BROKEN(LEAVE)) return true;
  if (now < d->leave.count_at)
    return d->leave.needed == 0; /* only a count shows a lack of progress */
  size_t named = ph__claims_naming(h, d->peers.self->status.id);
  bool is_moving = named > 0 && named != d->leave.named && d->registers.count > LEAVE_COUNT_FEW;
  size_t needed = is_moving ? named : needs(h); /* which looks at every register */
  d->leave.named = named;
  bool has_moved = needed != d->leave.needed;
  if (has_moved || has_new_view(h) || awaits_end_of_leases(h)) d->leave.patient_from = now;
  d->leave.needed = needed;
  d->leave.view = h->view.hash;
  d->leave.count_at = now + d->registers.count * LEAVE_COUNT_NS;
  uint64_t patience = ph__some_sealed(h) ? LEAVE_STALLED_MS : LEAVE_PATIENCE_MS;
  uint64_t due = d->leave.patient_from + PH_MS(patience);
  return needed == 0 || (now >= due && now >= due + PH_MS(longest_copy_ms(h)));
}

static bool will_move_copy(const ph_hub *h, const ph_reg *reg) {
  const ph_row *r = reg->row;
  if (r->child || has_stalled_owner(reg) || ph__is_known_ruined(r)) return false;
  uint64_t self = h->durable.peers.self->status.id;
  for (const ph_claim *c = reg->claims; c && !(c->flags & PH_CLAIM_DELETED); c = c->next)
    if (c->epoch.owner == self || c->epoch.second == self) return true;
  return false;
}

bool ph__durable_is_drained(const ph_hub *h) {
  if (ph__claims_naming(h, h->durable.peers.self->status.id) == 0) return true;
  if (!ph__has_undrained_pair(h)) return true;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    if (will_move_copy(h, reg)) return false;
  return true;
}
