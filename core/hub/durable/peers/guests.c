/* Guests: members that keep no saved states, such as a script that joins a server for a moment.
 *
 * A member that has neither a storage nor the wish to keep states in memory is a guest, if another
 * member has a storage. It gets no vote, no copies and no saving children, and counts for no
 * founding. So no state waits for it after it has exited without a leave.
 *
 * Safety does not depend on this. While the nodes disagree, a guest that holds a saving child
 * claims without a vote, as a leaver does. */
#include "hub/internal.h"
#include "wire/proto.h"

/* The roster is the same on all nodes, unlike their memory of other absent peers. */
static bool counts_as_storage(const ph_peer *p) {
  return ph__id_has_storage(p->status.id) && !ph__is_dead(p) && (p->member || p->voter);
}

/* A node of 0.10.0 would keep sending saving children to a guest. */
static bool may_have_guests(const ph_hub *h) {
  bool has_storage = false;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (p->member && ph__runs_before(p->member, PH_RELEASE_0_11)) return false;
    has_storage |= counts_as_storage(p);
  }
  return has_storage && !PH_BROKEN(GUESTS);
}

static bool needs_storage(const ph_hub *h, const ph_peer *p) {
  return p == h->durable.peers.self ? h->cfg.needs_storage : p->status.flags & PH_NEEDS_STORAGE;
}

void ph__guests_update(ph_hub *h) {
  bool admits_guests = may_have_guests(h);
  h->durable.peers.has_guests = false;
  PH_EACH(ph_peer, p, &h->durable.peers.all, all) {
    bool is_guest = admits_guests && p->member && !p->voter && needs_storage(h, p);
    if (is_guest != p->is_guest && p->member) h->reconcile.all_due = true;
    p->is_guest = is_guest;
    h->durable.peers.has_guests |= is_guest;
  }
}

size_t ph__count_residents(const ph_hub *h) {
  size_t count = h->members.others + !ph__is_guest(&h->self);
  if (!h->durable.peers.has_guests) return count;
  PH_EACH(const ph_member, m, &h->members.all, all)
    count -= m->phase == PH_INCLUDED && ph__is_guest(m);
  return count;
}

bool ph__other_residents_stay(const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && !m->leaving && !ph__is_guest(m)) return true;
  return false;
}
