/* When the registry may answer in place of a register.
 *
 * The results no_child, not_found and already_started come from the arbiter's registry. A majority
 * of the roster knows every start that has taken effect, so the registry of an agreed view is
 * complete if that view contains a majority, and is still the current one. */
#include "hub/internal.h"

bool ph__has_roster(const ph_hub *h) {
  if (h->session) return true;
  if (h->durable.roster.number) return ph__roster_size(h) > 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (p->member && p->status.flags & PH_IS_STRICT) return true;
  return false;
}

/* A lease from a member that is not in the roster does not keep a majority of voters from claiming.
 */
bool ph__holds_leases(const ph_hub *h) {
  const ph_leases *l = h->quorum.by;
  if (h->durable.peers.has_non_voter) return false;
  if (!l || 2 * l->needed <= ph__roster_size(h) || 2 * l->needed <= h->members.others + 1)
    return false;
  return ph_now(h->env) < l->until;
}

static bool views_majority(const ph_hub *h) {
  size_t voters = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    voters += p->voter && !p->dead && ph__is_responsive(p);
  return 2 * voters > ph__roster_size(h);
}

/* Leases show only that the view is current. A stalled voter still grants them, but does not pass
 * on the starts that it knows, so it does not count towards the majority.
 *
 * A node that is still copying its first roster cannot count voters. */
ph_certainty ph__certainty(const ph_hub *h) {
  if (h->session || !ph__has_roster(h)) return PH_CERTAIN;
  if (ph__roster_size(h) == 0 || !views_majority(h)) return PH_UNCERTAIN;
  return h->members.others > 0 && !ph__holds_leases(h) ? PH_NEEDS_BARRIER : PH_CERTAIN;
}
