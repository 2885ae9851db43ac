/* Decides when a rolling upgrade may end: see hub/host/release.h. */
#include <string.h>

#include "hub/host/release.h"
#include "hub/internal.h"

static bool knows_cluster(const ph_hub *h) {
  if (ph__observes(h)) return h->members.hellos > 0;
  return h->view.settled && !ph__partitioned(&h->self);
}

/* Other members may report that a storage was replaced before this node has met the successor,
 * which may still run the same release. */
static bool has_met_successor(const ph_hub *h, const ph_peer *old) {
  if (!ph__is_dead(old)) return false;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    bool was_met = p->member || p->last_release;
    if (was_met && !ph__is_dead(p) && strcmp(p->name, old->name) == 0) return true;
  }
  return false;
}

/* A member with a storage is expected back, also after a graceful stop, until it is forgotten. */
static bool misses_peer_before(const ph_hub *h, uint64_t release) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    bool is_expected =
        !p->member && p->life != PH_PEER_FORGOTTEN && ph__id_has_storage(p->status.id);
    bool was_older = p->last_release && p->last_release < release;
    if (is_expected && was_older && !has_met_successor(h, p)) return true;
  }
  return false;
}

bool ph_hub_expects_members_before(const ph_hub *h, uint64_t release) {
  if (ph_hub_refuses_before(h, release)) return false;
  return ph_hub_has_members_before(h, release) || misses_peer_before(h, release);
}

bool ph_hub_require_release(ph_hub *h, uint64_t release) {
  PH_ASSERT(release <= PH_RELEASE);
  if (ph_hub_refuses_before(h, release)) return true;
  if (!knows_cluster(h) || ph_hub_expects_members_before(h, release)) return false;
  ph__refuse_before(h, release);
  return true;
}
