/* The choice of a second. It affects only speed and availability, since each pair needs a claim. */
#include "hub/durable/paxos/writer.h"
#include "hub/internal.h"

/* How well a peer would serve in a pair. */
enum { UNFIT, LEAVING, FAILING, SLOW, DRAINED, SAME_ZONE, FIT };

/* By what the peer says of itself, so all nodes agree. */
static int announced_fitness(const ph_peer *p) {
  if (!p->voter || ph__is_dead(p) || !ph__is_responsive(p)) return UNFIT;
  if (p->member->leaving || ph__partitioned(p->member)) return LEAVING;
  if (p->status.flags & PH_IS_FAILING) return FAILING;
  return ph__drained(p->member) ? DRAINED : FIT;
}

/* As this node's second, if it answers in time. */
static int prompt_fitness(const ph_hub *h, const ph_peer *p) {
  int announced = announced_fitness(p);
  if (!p->status.zone || !ph__is_same_zone(h, p, h->durable.peers.self)) return announced;
  if (h->durable.zones.rule == PH_ZONES_REQUIRED) return UNFIT;
  return announced == FIT ? SAME_ZONE : announced;
}

/* As this node's second. */
static int fitness(const ph_hub *h, const ph_peer *p) {
  if (!p || p == h->durable.peers.self) return UNFIT;
  int prompt = prompt_fitness(h, p);
  return p->paxos.lag.is_slow && prompt > SLOW ? SLOW : prompt;
}

bool ph__has_two_fit_zones(const ph_hub *h) {
  const ph_peer *first = NULL;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (announced_fitness(p) != FIT) continue;
    if (first && !ph__is_same_zone(h, first, p)) return true;
    first = p;
  }
  return false;
}

bool ph__has_undrained_pair(const ph_hub *h) {
  if (h->durable.zones.rule == PH_ZONES_REQUIRED) return ph__has_two_fit_zones(h);
  size_t fit = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) fit += announced_fitness(p) == FIT;
  return fit >= 2;
}

/* Without a second, nothing is acknowledged while a second could be had. */
bool ph__may_be_alone(const ph_hub *h) {
  if (ph__roster_size(h) > 1 || !h->durable.peers.self->voter) return false;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    bool is_reachable = m->phase == PH_INCLUDED && m->standing != PH_SEALED && !ph__partitioned(m);
    if (is_reachable && !m->leaving && !ph__is_guest(m)) return false;
  }
  return true;
}

/* The next node in the strategy's order, so that a child mostly restarts where its state is. */
ph_peer *ph__best_second(ph_hub *h, const ph_row *r) {
  size_t n = r->live && ph__ring_ready(h) ? h->placement.ring.node_count : 0;
  for (size_t most = n < 2 ? n : 2, tried = 0; tried < n; tried = most, most = n) {
    size_t found = ph__homes_of(h, r, most, h->placement.homes);
    for (size_t i = tried; i < found; i++)
      if (fitness(h, h->placement.homes[i]->peer) == FIT) return h->placement.homes[i]->peer;
  }
  ph_peer *best = NULL;
  size_t homes = n ? ph__homes_of(h, r, n, h->placement.homes) : 0;
  for (size_t i = 0; i < homes && !best; i++) /* the one that ph__successors expects */
    if (fitness(h, h->placement.homes[i]->peer) == SAME_ZONE) best = h->placement.homes[i]->peer;
  PH_EACH(ph_peer, p, &h->durable.peers.all, all)
    if (fitness(h, p) > fitness(h, best)) best = p;
  bool releases_leaver = fitness(h, best) == LEAVING && !h->self.leaving && ph__may_be_alone(h);
  return releases_leaver ? NULL : best;
}

uint8_t ph__lazy_flags(ph_hub *h, const ph_peer *second) {
  bool own = h->cfg.store && (!h->cfg.store->always || ph__disk(h) < 0);
  bool other = second && second->status.flags & PH_IS_LAZY;
  return (own ? PH_CLAIM_LAZY_OWNER : 0) | (other ? PH_CLAIM_LAZY_SECOND : 0);
}

bool ph__pair_is_broken(const ph_hub *h, const ph_writer *w) {
  if (!w->epoch.second) return !ph__may_be_alone(h);
  const ph_peer *second = ph__peer(h, w->epoch.second);
  return !second || second->run != w->second_run || ph__is_dead(second) ||
         !ph__is_responsive(second);
}

bool ph__has_better_pair(ph_hub *h, const ph_writer *w) {
  const ph_peer *second = w->epoch.second ? ph__peer(h, w->epoch.second) : NULL;
  const ph_row *r = w->reg->row;
  if (w->lazy != ph__lazy_flags(h, second)) return true;
  if (!second || fitness(h, second) == FIT || PH_BROKEN(LEAVE)) return false;
  const ph_peer *best = ph__best_second(h, r);
  if (!best) return ph__may_be_alone(h);
  /* Slowness counts only for a writer that waits. */
  if (ph__is_held_up(h, w)) return fitness(h, best) > fitness(h, second);
  return fitness(h, best) > prompt_fitness(h, second);
}

const ph_peer *ph__planned_second(ph_hub *h, const ph_writer *w) {
  const ph_peer *second = w->epoch.second ? ph__peer(h, w->epoch.second) : NULL;
  if (fitness(h, second) == UNFIT || w->lazy != ph__lazy_flags(h, second)) return NULL;
  if (second->paxos.lag.is_slow || ph__partitioned(second->member)) return NULL;
  return second->status.flags & PH_IS_FAILING ? NULL : ph__best_second(h, w->reg->row);
}

/* The first fit node in the strategy's order but `owner` and `absent`, in another zone than the
 * owner if possible. Both may be NULL. */
static const ph_peer *next_in_order(ph_hub *h, const ph_row *r, const ph_peer *owner,
                                    const ph_peer *absent) {
  if (!ph__ring_ready(h)) return NULL;
  const ph_peer *in_same_zone = NULL;
  size_t found = ph__homes_of(h, r, h->placement.ring.node_count, h->placement.homes);
  for (size_t i = 0; i < found; i++) {
    const ph_peer *p = h->placement.homes[i]->peer;
    if (!p || p == owner || p == absent || announced_fitness(p) != FIT) continue;
    if (!owner || !p->status.zone || !ph__is_same_zone(h, p, owner)) return p;
    if (!in_same_zone) in_same_zone = p;
  }
  return in_same_zone;
}

const ph_peer *ph__likely_second(ph_hub *h, const ph_row *r, const ph_peer *owner) {
  return next_in_order(h, r, owner, NULL);
}

/* A strategy may offer a child too few nodes. ph__best_second then takes any. */
static const ph_peer *next_second(ph_hub *h, const ph_row *r, const ph_peer *second) {
  const ph_peer *best = next_in_order(h, r, h->durable.peers.self, second);
  if (best) return best;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (p != second && fitness(h, p) >= SAME_ZONE && fitness(h, p) > fitness(h, best)) best = p;
  return best;
}

size_t ph__successors(ph_hub *h, const ph_writer *w, const ph_peer *out[PH_SUCCESSORS]) {
  const ph_row *r = w->reg->row;
  const ph_peer *self = h->durable.peers.self, *second = ph__peer(h, w->epoch.second);
  const ph_peer *owner = next_in_order(h, r, NULL, self);
  const ph_peer *candidates[] = {owner, next_in_order(h, r, owner, self),
                                 next_second(h, r, second)};
  size_t count = 0;
  for (size_t i = 0; i < 3 && count < PH_SUCCESSORS; i++) {
    const ph_peer *p = candidates[i];
    bool is_listed = count > 0 && out[0] == p;
    if (p && p != second && !is_listed) out[count++] = p;
  }
  return count;
}

static bool stays(const ph_hub *h, uint64_t id) {
  const ph_peer *p = ph__peer(h, id);
  if (!p || ph__is_dead(p) || !p->member || p->member->leaving) return false;
  return !ph__drained(p->member) || !ph__has_undrained_pair(h);
}

bool ph__is_replicated(const ph_hub *h, const ph_row *r) {
  const ph_claim *c = r->reg->claims;
  if (!c || !(c->flags & PH_CLAIM_COMMITTED) || !stays(h, c->epoch.owner)) return false;
  if (ph__is_pair_in_one_zone(h, &c->epoch) && ph__has_two_fit_zones(h)) return false;
  return c->epoch.second ? stays(h, c->epoch.second) : !ph__other_residents_stay(h);
}
