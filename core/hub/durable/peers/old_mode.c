/* Decides whether a hub needs the old mode, in which the roster is empty. Release 0.9.0 runs that
 * mode under every strategy without a quorum, and would empty any roster. */
#include "hub/internal.h"
#include "wire/proto.h"

/* A member with a storage is expected back even after a graceful leave. Once there is a roster, an
 * absent member can no longer write without it. */
bool ph__needs_old_mode(const ph_hub *h, const ph_peer *p) {
  if (p == h->durable.peers.self) return h->node->release < PH_RELEASE_0_10;
  if (p->member) return ph__runs_before(p->member, PH_RELEASE_0_10);
  bool was_old = p->last_release && p->last_release < PH_RELEASE_0_10;
  bool may_return = !ph__is_dead(p) && (p->lost || ph__id_has_storage(p->status.id));
  return was_old && may_return && !ph__is_strict(h) && !PH_BROKEN(OLD_ABSENT);
}

bool ph__wants_roster(const ph_hub *h) {
  if (ph__quorum_size(h)) return true;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (ph__needs_old_mode(h, p)) return false;
  return !PH_BROKEN(DEFAULT_ROSTER);
}
