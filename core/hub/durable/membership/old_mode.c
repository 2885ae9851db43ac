/* The switch from the old mode, in which the roster is empty, to a roster with voters.
 *
 * In the old mode both sides of a partition write, and their forks are merged later. With a roster
 * the highest epoch wins, and all other copies are dropped in silence. So no fork may cross the
 * switch unreported:
 *
 *  1. The switch waits for lost members, which may still be writing, and then for the merges.
 *  2. A node that votes for it reports the forks that could not be merged.
 *  3. A node that has missed it reports the copies that no other node has accounted for.
 *  4. If both sides of a partition have switched, one of them reports a loss when they meet.
 *
 * To report a copy, its node makes it a contested import: see tidy_import in store/retention.c. */
#include "hub/durable/membership/private.h"
#include "hub/internal.h"
#include "wire/proto.h"

enum {
  MERGE_MS = 60000, /* without progress, after which the remaining forks are given up */
  COUNT_NS = 4000   /* for each register, between two counts */
};

bool ph__awaits_switch(const ph_hub *h) {
  return h->durable.roster.number && !ph__is_strict(h) && ph__wants_roster(h);
}

/* ---- When to switch */

/* If both sides of a partition switched, one cluster would have two rosters. A quorum strategy
 * keeps the minority from proposing by itself. */
bool ph__has_majority_for_switch(const ph_hub *h) {
  return ph__quorum_size(h) || ph__outnumbers_absent(h) || PH_BROKEN(SWITCH_MAJORITY);
}

/* The sweep drops a lost peer after ten minutes, unless a claim names it. */
static bool misses_member(const ph_hub *h) {
  if (PH_BROKEN(SWITCH_LOST)) return false;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (ph__is_lost(p)) return true;
  return ph__some_sealed(h);
}

/* A merge retires the lower claim. The claim of an ended start goes once its copy is reported or
 * dropped, and with a roster it would bring the child back. */
static size_t count_unsettled(const ph_hub *h) {
  size_t count = 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    if (!reg->claims) continue;
    count += reg->row->live ? reg->claims->next != NULL : ph__is_ended(h, reg->claims->num);
  }
  return count;
}

/* A child that cannot start never merges, and must not keep all others without a majority. */
static bool awaits_merges(ph_hub *h) {
  ph_switch *s = &h->durable.founding.to_roster;
  uint64_t now = ph_now(h->env);
  if (PH_BROKEN(SWITCH_MERGES)) return false;
  if (now < s->count_at) return true;
  size_t unsettled = count_unsettled(h);
  if (!s->gives_up_at || unsettled < s->unsettled) {
    s->unsettled = unsettled;
    s->gives_up_at = ph_due(h->env, MERGE_MS);
  }
  if (unsettled == 0 || now >= s->gives_up_at) return false;
  s->count_at = now + h->durable.registers.count * COUNT_NS;
  return true;
}

void ph__switch_look(ph_hub *h) {
  ph_switch *s = &h->durable.founding.to_roster;
  s->is_ready = ph__awaits_switch(h) && !misses_member(h) && ph__has_majority_for_switch(h);
}

/* A node that has just restarted without a storage does not know who is lost, so all must agree. */
static bool are_all_ready(const ph_hub *h) {
  if (ph__quorum_size(h)) return true;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    bool is_asked = p != h->durable.peers.self && p->member && !PH_BROKEN(SWITCH_AGREED);
    if (is_asked && !(p->status.flags & PH_MAY_SWITCH)) return false;
  }
  return h->durable.founding.to_roster.is_ready;
}

bool ph__may_switch(ph_hub *h) {
  if (are_all_ready(h)) return ph__has_all_claims(h) && !awaits_merges(h);
  h->durable.founding.to_roster.gives_up_at = 0;
  return false;
}

/* ---- Forks that are left */

static void contest(ph_hub *h, const ph_reg *reg, const ph_claim *c) {
  ph_copy *copy = ph__copy_find(reg, c->epoch);
  if (copy && ph__has_state(copy)) ph__copy_set_kind(h, copy, PH_COPY_CONTESTED);
}

void ph__give_up_forks(ph_hub *h) {
  h->durable.founding.to_roster.gives_up_at = 0;
  ph_note(h->env, "a node votes for the switch to a roster", NULL, 0);
  if (PH_BROKEN(SWITCH_FORKS)) return;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    const ph_claim *last = ph__highest_committed(reg);
    for (const ph_claim *c = last ? last->next : NULL; c; c = c->next) contest(h, reg, c);
  }
}

/* The other node of a pair has every acknowledged write of that claim. If it has a roster, it has
 * merged or reported them. */
static bool has_partner_with_roster(const ph_hub *h, const ph_claim *c) {
  uint64_t self = h->durable.peers.self->status.id;
  uint64_t other = c->epoch.owner == self ? c->epoch.second : c->epoch.owner;
  const ph_peer *p = other ? ph__peer(h, other) : NULL;
  return p && !ph__is_dead(p) && p->status.flags & PH_IS_STRICT;
}

void ph__contest_unknown_copy(ph_hub *h, const ph_reg *reg, const ph_claim *c, bool is_retired) {
  bool has_voted = h->durable.round.accepted.counter != 0;
  bool is_accounted_for = has_voted || has_partner_with_roster(h, c) || PH_BROKEN(SWITCH_MISSED);
  bool is_outdated = is_retired || ph__is_ended(h, c->num);
  if (!is_outdated || !is_accounted_for) contest(h, reg, c);
}

/* Release 0.9.0 drops its retired copies in silence when it takes a roster, and reports them only
 * if it learns that it was forgotten. */
bool ph__has_missed_switch(const ph_hub *h, const ph_peer *p, const ph_status *s) {
  bool is_in_old_mode = s->roster && !(s->flags & PH_IS_STRICT);
  bool is_behind = s->cluster == h->durable.cluster.id && s->roster < h->durable.roster.number;
  bool is_old = ph__runs_before(p->member, PH_RELEASE_0_10) && !PH_BROKEN(SWITCH_MISSED_OLD);
  return is_old && is_in_old_mode && is_behind && ph__is_strict(h) && !p->voter;
}

/* ---- Two switches
 *
 * The id of a switch is the number of its roster, followed by a digest of the members. So competing
 * proposers derive the same id. Later rosters inherit it, until one is empty. */

enum { NUMBER_BITS = 24, DIGEST_BITS = 24 };

uint64_t ph__switch_id(uint64_t number, const ph_buf *members) {
  if (number >> NUMBER_BITS) return 0;
  uint64_t digest = ph_hash(ph_buf_at(members), ph_buf_size(members), 0);
  return number << DIGEST_BITS | digest >> (64 - DIGEST_BITS);
}

/* The node with the lower id reports, and takes the other id so that it reports only once. */
void ph__compare_switches(ph_hub *h, const ph_status *theirs) {
  const ph_roster *own = &h->durable.roster;
  bool has_lower_id = own->switch_id && own->switch_id < theirs->switch_id;
  if (!has_lower_id || theirs->cluster != h->durable.cluster.id || PH_BROKEN(SWITCH_TWICE)) return;
  /* A node that has missed a rollback has missed the empty roster before the next switch too. */
  bool may_follow_rollback = theirs->switch_id >> DIGEST_BITS > own->number + 1;
  if (may_follow_rollback) return;
  ph__report_two_switches(h);
  ph__roster_take_switch_id(h, theirs->switch_id);
  ph__cluster_unstored(h);
  ph__peers_signal(h, PH_SIGNAL_ANNOUNCE);
}

/* ---- The way back */

/* Nobody purges tombstones any more. The look at its row drops the claim of an ended start. */
void ph__return_to_old_mode(ph_hub *h) {
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) ph__row_dirty(h, reg->row);
}
