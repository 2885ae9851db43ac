/* Two running nodes with the same storage id: one of them has a copy of the other's storage.
 *
 * The members rely on what that storage has acknowledged, so they admit only one of the two at a
 * time. The other node waits, for the first may be dead, and its storage may have been moved. The
 * two nodes settle it between themselves. A greeting that answers this node's own greeting proves
 * that both run. The node with the copy then marks its storage, and ends its hub. */
#include <string.h>

#include "hub/durable/membership/private.h"
#include "hub/internal.h"

uint64_t ph__clone_flags(const ph_hub *h, const ph_member *to) {
  return (to->twin ? PH_HAS_TWIN : 0) | (h->stats.has_agreed ? 0 : PH_IS_STARTING) |
         (ph__is_renamed(h) ? PH_IS_RENAMED : 0);
}

/* A hub that has worked goes before one that is starting, then the name that wrote the storage
 * last, then the older hub. None of these changes once the two have met, so both decide alike. */
static bool has_copy(const ph_hub *h, const ph_member *twin, uint64_t flags) {
  static const uint64_t signs[] = {PH_IS_STARTING, PH_IS_RENAMED};
  uint64_t own = ph__clone_flags(h, twin);
  for (size_t i = 0; i < sizeof signs / sizeof *signs; i++)
    if ((own ^ flags) & signs[i]) return own & signs[i];
  if (h->started != twin->started) return h->started > twin->started;
  return strcmp(h->self.node->name, twin->node->name) > 0;
}

static void mark_as_copy(ph_hub *h, const ph_member *original) {
  if (h->durable.identity.is_clone) return;
  ph_logf(
      h->env, PH_LOG_ERROR,
      "hub %s ends: its storage is a copy of that of %s, which is running. Start this node with "
      "an empty storage directory",
      h->id, original->node->name);
  h->durable.identity.is_clone = true;
  h->cfg.store->mark_copy(h->cfg.store, original->node->name);
  ph__kick(h);
}

static void meet_twin(ph_hub *h, ph_member *m, const ph_status *theirs) {
  bool is_fresh = theirs->flags & PH_HAS_TWIN;
  bool is_copy = has_copy(h, m, theirs->flags);
  if (!m->twin && !is_copy)
    ph_logf(h->env, PH_LOG_WARN, "hub %s: %s has a copy of this node's storage, and is refused",
            h->id, m->node->name);
  m->twin = is_copy ? PH_TWIN_HAS_ORIGINAL : PH_TWIN_HAS_COPY;
  if (is_fresh && is_copy) mark_as_copy(h, m);
}

bool ph__is_duplicate(ph_hub *h, ph_member *m, const ph_status *theirs) {
  const ph_peer *p = ph__id_has_storage(theirs->id) ? ph__peer(h, theirs->id) : NULL;
  if (PH_BROKEN(CLONE)) return false;
  if (p && p == h->durable.peers.self && h->cfg.store)
    meet_twin(h, m, theirs);
  else
    m->twin = PH_NO_TWIN;
  return p && p->member && p->member != m;
}

bool ph__awaits_twin(const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->twin == PH_TWIN_HAS_ORIGINAL) return true;
  return false;
}
