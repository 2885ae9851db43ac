/* States that have only one copy, or both in one zone, and the readiness of a new hub.
 *
 * Every member has the table of claims, so it can tell by itself where the copies of each state
 * are. An operator goes on to the next node as soon as this one is ready. Until then the roster has
 * to include this node, and the states that lost a copy with its predecessor need a second one
 * again. Whatever waits for an absent node or a failing disk is not waited for here, because the
 * remedy may be the start of that next node. That is no remedy for a voter whose name is taken. */
#include <string.h>

#include "hub/durable/membership/private.h"
#include "hub/host/verify.h"
#include "hub/internal.h"

enum {
  CHECK_MS = 20,
  COUNT_NS = 4000 /* for each register, between two counts: so counting takes little of the time */
};

/* ---- One state */

typedef enum replication {
  REPLICATED, /* or there is no state */
  REPAIRABLE, /* it has fewer than two copies, and a new claim will change that */
  BLOCKED     /* it has one, and waits for an absent node or a failing disk */
} replication;

typedef struct pair {
  int present, absent, failing; /* nodes; the others are dead, or the owner was alone */
} pair;

static bool is_present(const ph_peer *p) {
  return p && p->member && !ph__is_dead(p);
}

static bool is_healthy(const ph_peer *p) {
  return is_present(p) && !(p->status.flags & PH_IS_FAILING);
}

static pair pair_of(const ph_hub *h, const ph_claim *c) {
  const uint64_t ids[] = {c->epoch.owner, c->epoch.second};
  pair x = {0};
  for (size_t i = 0; i < 2 && ids[i]; i++) {
    const ph_peer *p = ph__peer(h, ids[i]);
    x.present += is_present(p);
    x.absent += !p || (!p->member && !ph__is_dead(p));
    x.failing += is_present(p) && !is_healthy(p);
  }
  return x;
}

static bool holds_state(const ph_hub *h, const ph_reg *reg) {
  if (!reg->claims || !ph__has_claims(reg->row) || ph__is_known_ruined(reg->row)) return false;
  return reg->row->live || (ph__has_voters(h) && !ph__is_obsolete(h, reg, reg->claims->num));
}

/* Its holder reports that the child cannot get its state. Without a holder nobody reports that, and
 * a lazy node may be unable to settle the claim. */
static bool waits_for_state(ph_hub *h, const ph_reg *reg, const ph_claim *c) {
  const ph_row *r = reg->row;
  if (ph__is_unattended(r)) return c->flags & (PH_CLAIM_LAZY_OWNER | PH_CLAIM_LAZY_SECOND);
  const char *reason = r->live ? ph_row_waiting(h, r) : NULL;
  return reason && strcmp(reason, "state") == 0;
}

/* Any claim down to the highest committed one may have the latest write. */
static replication replication_of(ph_hub *h, const ph_reg *reg) {
  replication worst = REPLICATED;
  if (!holds_state(h, reg)) return REPLICATED;
  for (const ph_claim *c = reg->claims; c; c = c->flags & PH_CLAIM_COMMITTED ? NULL : c->next) {
    pair x = pair_of(h, c);
    if (x.absent == 2) return REPLICATED; /* both copies are out of reach: see ph_hub_awaited */
    if (x.present == 2) {
      if (x.failing && worst == REPLICATED) worst = BLOCKED;
      continue;
    }
    bool has_new_pair = pair_of(h, reg->claims).present == 2;
    if (x.absent && !x.present) return BLOCKED;
    if ((x.absent || has_new_pair) && waits_for_state(h, reg, c)) return BLOCKED;
    worst = REPAIRABLE;
  }
  return worst;
}

/* ---- All states */

static bool can_have_replicas(const ph_hub *h) {
  return h->durable.roster.number && ph__count_residents(h) > 1;
}

/* The usual case, which takes no look at the registers. */
static bool are_all_pairs_healthy(const ph_hub *h) {
  size_t healthy = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (is_healthy(p)) healthy += ph__claims_naming(h, p->status.id);
  return healthy == 2 * h->durable.registers.claims;
}

static uint64_t after_count(const ph_hub *h) {
  return ph_now(h->env) + h->durable.registers.count * COUNT_NS;
}

size_t ph__single_copies(ph_hub *h) {
  ph_repair *r = &h->durable.repair;
  if (!can_have_replicas(h) || are_all_pairs_healthy(h)) return 0;
  if (ph_now(h->env) < r->count_at) return r->single_copies;
  r->single_copies = 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    r->single_copies += replication_of(h, reg) != REPLICATED;
  r->count_at = after_count(h);
  return r->single_copies;
}

bool ph_hub_lacks_states(const ph_hub *h) {
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    if (!holds_state(h, reg)) continue;
    for (const ph_claim *c = reg->claims; c; c = c->flags & PH_CLAIM_COMMITTED ? NULL : c->next) {
      pair x = pair_of(h, c);
      if (x.absent && x.present == 0) return true;
    }
  }
  return false;
}

/* Without absent nodes or better disks, can the voters store a claim or the next roster? */
static bool can_vote(const ph_hub *h) {
  size_t healthy = 0, dead = 0, voters = ph__roster_size(h);
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    healthy += p->voter && is_healthy(p);
    dead += p->voter && ph__is_dead(p);
  }
  return 2 * healthy > voters || healthy + dead == voters;
}

/* A member without a quorum counts, because it may be about to get one through this node. */
static bool has_two_disks(const ph_hub *h) {
  size_t fit = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    fit += is_healthy(p) && !p->member->leaving && !p->is_guest;
  return fit >= 2;
}

static bool has_repairable_state(ph_hub *h) {
  if (!can_have_replicas(h) || are_all_pairs_healthy(h) || !can_vote(h) || !has_two_disks(h))
    return false;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    if (replication_of(h, reg) == REPAIRABLE) return true;
  return false;
}

/* ---- Pairs within one zone. Their owners repair them: see ph__has_better_pair. */

static const ph_claim *claim_in_one_zone(const ph_hub *h, const ph_reg *reg) {
  if (!holds_state(h, reg)) return NULL;
  for (const ph_claim *c = reg->claims; c; c = c->flags & PH_CLAIM_COMMITTED ? NULL : c->next)
    if (ph__is_pair_in_one_zone(h, &c->epoch)) return c;
  return NULL;
}

size_t ph__same_zone_states(ph_hub *h) {
  const ph_zones *z = &h->durable.zones;
  if (!z->needs_count || !can_have_replicas(h)) return 0;
  if (z->same_zone_states && ph_now(h->env) < z->count_at) return z->same_zone_states;
  size_t count = 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    count += claim_in_one_zone(h, reg) != NULL;
  ph__zones_counted(h, count, after_count(h));
  return count;
}

static bool awaits_zone_repair(ph_hub *h) {
  if (h->durable.zones.rule != PH_ZONES_REQUIRED || ph__same_zone_states(h) == 0) return false;
  if (!can_vote(h) || !ph__has_two_fit_zones(h)) return false;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    const ph_claim *c = claim_in_one_zone(h, reg);
    if (c && pair_of(h, c).present == 2 && !waits_for_state(h, reg, c)) return true;
  }
  return false;
}

/* ---- Readiness */

/* For the balance of zones, a dead voter may stay in the roster until its successor is back. */
static bool has_absent_successor(const ph_hub *h, const ph_peer *p) {
  bool is_replaced = p->life != PH_PEER_FORGOTTEN && ph__id_has_storage(p->status.id);
  if (h->durable.zones.rule == PH_ZONES_IGNORED || !is_replaced) return false;
  PH_EACH(const ph_peer, next, &h->durable.peers.all, all)
    if (ph__is_responsive(next) && strcmp(next->name, p->name) == 0) return false;
  return true;
}

static bool is_name_taken(const ph_hub *h, const ph_peer *p) {
  PH_EACH(const ph_peer, other, &h->durable.peers.all, all)
    if (other != p && is_present(other) && strcmp(other->name, p->name) == 0) return true;
  return false;
}

const char *ph_hub_displaced_voter(const ph_hub *h) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (!p->voter || p->member || ph__is_dead(p) || !is_name_taken(h, p)) continue;
    return !can_vote(h) || ph_hub_lacks_states(h) ? p->name : NULL;
  }
  return NULL;
}

/* With a dead voter in the roster, the next replacement could leave a dead majority. */
static bool is_roster_current(const ph_hub *h) {
  const ph_peer *self = h->durable.peers.self;
  if (ph__has_empty_roster(h)) return false;
  if (!ph__has_voters(h) || !can_vote(h)) return true;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (!p->voter) continue;
    if (ph__is_dead(p) && !has_absent_successor(h, p)) return false;
    if (ph__is_responsive(p) && !ph__is_ready(h, p)) return false;
  }
  return self->voter || self->is_guest;
}

bool ph__has_all_claims(const ph_hub *h) {
  const ph_durable *d = &h->durable;
  PH_EACH(const ph_peer, p, &d->peers.all, all) {
    if (p == d->peers.self || !ph__is_responsive(p) || !ph__peer_of(h, p->member)) continue;
    bool is_due = p->pull_due && p->status.roster && p->status.roster == d->roster.number;
    if (is_due || p->status.roster > d->roster.number) return false;
  }
  return !d->transfer.source;
}

/* Until this node has its vote, the stop of the next one could leave too few voters. */
static bool expects_vote(const ph_hub *h) {
  const ph_partition_tolerance *t = ph__partition_tolerance(h);
  return t->expects_vote && t->expects_vote(ph__self(h, PH_PARTITION_TOLERANCE), h);
}

bool ph__is_synchronised(const ph_hub *h) {
  return h->view.agreed && ph__all_met(h) && !ph__partitioned(&h->self) && ph__has_all_claims(h) &&
         is_roster_current(h) && !expects_vote(h) && !ph_hub_displaced_voter(h);
}

static void caught_up(ph_hub *h, ph_fence *) {
  h->durable.repair.step = PH_CATCH_UP_DONE;
}

void ph__catch_up_again(ph_hub *h) {
  ph__fence_end(&h->durable.repair.stored);
  h->durable.repair.step = PH_CATCH_UP_CHECKS;
}

uint64_t ph__catch_up_run(ph_hub *h) {
  ph_repair *r = &h->durable.repair;
  if (r->step != PH_CATCH_UP_CHECKS || !h->view.agreed || ph__partitioned(&h->self))
    return PH_NEVER;
  if (ph_now(h->env) < r->check_at) return r->check_at;
  if (!ph__is_synchronised(h)) return r->check_at = ph_due(h->env, CHECK_MS);
  if ((has_repairable_state(h) || awaits_zone_repair(h)) && !PH_BROKEN(REPAIRED))
    return r->check_at = after_count(h) + PH_MS(CHECK_MS);
  bool stores_roster = h->cfg.store && ph__roster_size(h) > 1;
  r->step = stores_roster ? PH_CATCH_UP_STORES : PH_CATCH_UP_DONE;
  if (stores_roster) ph__fence(h, &r->stored, PH_DISK, caught_up);
  ph__kick(h); /* for the status */
  return PH_NEVER;
}

/* ---- For operators */

/* Where the copies of a claim are, in the order of the damage that the loss of one node does. */
typedef enum holders {
  HELD_ELSEWHERE,    /* not on that node, or also on a present one */
  HELD_WITH_ABSENT,  /* on that node, and on another one that is absent */
  HELD_BY_NODE_ALONE /* the other node is dead, or there was none */
} holders;

static holders holders_of(const ph_hub *h, const ph_claim *c, ph_key name) {
  const uint64_t ids[] = {c->epoch.owner, c->epoch.second};
  bool names_node = false;
  bool has_absent = false;
  for (size_t i = 0; i < 2 && ids[i]; i++) {
    const ph_peer *p = ph__peer(h, ids[i]);
    if (p && ph__is_dead(p)) continue;
    if (p && ph_key_is(&name, p->name, strlen(p->name)))
      names_node = true;
    else if (is_present(p))
      return HELD_ELSEWHERE;
    else
      has_absent = true;
  }
  if (!names_node) return HELD_ELSEWHERE;
  return has_absent ? HELD_WITH_ABSENT : HELD_BY_NODE_ALONE;
}

ph_last_copies ph_hub_last_copies(const ph_hub *h, const char *name, size_t len) {
  ph_last_copies count = {.is_known = !ph__observes(h) && !ph__is_behind(h)};
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    if (!holds_state(h, reg)) continue;
    holders worst = HELD_ELSEWHERE;
    for (const ph_claim *c = reg->claims; c; c = c->flags & PH_CLAIM_COMMITTED ? NULL : c->next) {
      holders found = holders_of(h, c, (ph_key){name, len});
      if (found > worst) worst = found;
    }
    count.only += worst == HELD_BY_NODE_ALONE;
    count.with_absent += worst == HELD_WITH_ABSENT;
  }
  return count;
}

bool ph_hub_zone_stats(ph_hub *h, ph_zone_stats *out) {
  const ph_peer *self = h->durable.peers.self;
  if (h->durable.zones.rule == PH_ZONES_IGNORED || ph__observes(h)) return false;
  size_t voters = ph__roster_size(h), majority = voters ? voters / 2 + 1 : 0;
  *out = (ph_zone_stats){.is_strict = h->durable.zones.rule == PH_ZONES_REQUIRED,
                         .same_zone_states = ph__same_zone_states(h),
                         .voters = voters,
                         .majority = majority,
                         .quorum = voters ? ph__quorum_size(h) : 0};
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (!p->voter) continue;
    if (p == self || ph__is_same_zone(h, p, self))
      out->own_voters++;
    else if (p->member && !ph__is_dead(p))
      out->present_elsewhere++;
  }
  return true;
}
