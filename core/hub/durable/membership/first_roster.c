/* The first roster of directories whose roster is empty, as releases before 0.10.0 have left it.
 *
 * Those releases let both sides of a partition write, and took the end of a start for its
 * tombstone. With voters, the highest epoch wins in silence, and only a tombstone ends a durable
 * state. So an empty roster takes no claims, and each table is converted when it gets voters:
 *
 *  1. A majority of the members votes for the first roster.
 *  2. Its proposer drops the claims that are retired, or whose start has ended.
 *  3. Every other node replaces its table with that one, however late it returns.
 *  4. A node reports each dropped copy that may have acknowledged writes.
 *
 * To report a copy, its node makes it a contested import: see tidy_import in store/retention.c. */
#include "hub/durable/membership/private.h"
#include "hub/internal.h"
#include "wire/proto.h"

/* If both sides of a partition voted, one cluster would have two rosters. */
bool ph__delays_first_roster(const ph_hub *h) {
  return ph__has_empty_roster(h) && !ph__outnumbers_absent(h) && !PH_BROKEN(FIRST_MAJORITY);
}

/* ---- Copies that lose their claim */

/* The other node of a pair has every acknowledged write of that claim. If it has voters, it has
 * merged or reported them. */
static bool has_partner_with_voters(const ph_hub *h, const ph_claim *c) {
  uint64_t self = h->durable.peers.self->status.id;
  uint64_t other = c->epoch.owner == self ? c->epoch.second : c->epoch.owner;
  const ph_peer *p = other ? ph__peer(h, other) : NULL;
  return p && !ph__is_dead(p) && p->status.flags & PH_HAS_VOTERS;
}

/* The state of a stopped child is a loss only if the stop may have missed its last writes. */
static bool may_be_loss(const ph_hub *h, const ph_reg *reg, const ph_copy *copy) {
  if (!ph__is_obsolete(h, reg, copy->num)) return true;
  return copy->may_be_fork || ph__is_superseded(reg->row, copy->num);
}

void ph__contest_unknown_copy(ph_hub *h, const ph_reg *reg, const ph_claim *c, bool is_retired) {
  ph_copy *copy = ph__copy_find(reg, c->epoch);
  if (!copy || !ph__has_state(copy) || !may_be_loss(h, reg, copy)) return;
  bool is_outdated = is_retired || ph__is_ended(h, c->num);
  if (is_outdated && has_partner_with_voters(h, c)) return;
  if (!PH_BROKEN(FIRST_FORKS)) ph__copy_set_kind(h, copy, PH_COPY_CONTESTED);
}

/* ---- The proposer's table */

static void drop_claim(ph_hub *h, ph_reg *reg, ph_claim *c) {
  ph__contest_unknown_copy(h, reg, c, true);
  ph__claim_drop(h, reg, c);
}

/* A claim that stayed would bring the stopped child back. */
static void drop_ended(ph_hub *h, ph_reg *reg) {
  for (ph_claim *c = reg->claims, *next; c; c = next) {
    next = c->next;
    if (ph__is_obsolete(h, reg, c->num)) drop_claim(h, reg, c);
  }
}

void ph__give_up_forks(ph_hub *h) {
  for (ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    if (!PH_BROKEN(FIRST_ENDS)) drop_ended(h, reg);
    const ph_claim *last = ph__highest_committed(reg);
    while (last && last->next) drop_claim(h, reg, last->next);
  }
}

/* ---- Nodes of 0.10.0, which still write under an empty roster */

/* A node that has only missed the first roster copies it, and reports its forks. */
bool ph__writes_without_voters(const ph_hub *h, const ph_member *m, const ph_status *theirs) {
  const ph_durable *d = &h->durable;
  bool has_empty_roster = theirs->roster && !(theirs->flags & PH_HAS_VOTERS);
  if (!has_empty_roster || !ph__runs_before(m, PH_RELEASE_0_11)) return false;
  bool is_behind = theirs->cluster == d->cluster.id && theirs->roster < d->roster.number;
  return !(is_behind && ph__has_voters(h));
}

ph_admission ph__refuse_unfinished_upgrade(ph_hub *h, ph_member *m) {
  if (!m->lacks_voters)
    ph_logf(h->env, PH_LOG_ERROR,
            "hub %s: %s is refused, because its saved states need no majority yet. Stop this node, "
            "and finish the upgrade to 0.10.0 until `phub status` no longer has no_majority_rule",
            h->id, m->node->name);
  m->lacks_voters = true;
  return PH_REFUSE;
}

/* Its own first roster or founding would compete with the writes of that member. */
bool ph_hub_awaits_upgrade(const ph_hub *h) {
  if (ph__has_voters(h)) return false;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->lacks_voters) return true;
  return false;
}
