/* The nodes that may be running behind a partition, for decisions that have no roster to count. */
#include <string.h>

#include "hub/internal.h"

static bool has_lost_peer_named(const ph_hub *h, const char *name) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (ph__is_lost(p) && strcmp(p->name, name) == 0) return true;
  return false;
}

/* With `founding_size = 1` the operator has said that `join` may name nodes which do not exist yet.
 * That says nothing about a member which this hub has met and lost. */
static size_t count_silent_targets(const ph_hub *h) {
  if (h->cfg.founding_size == 1 || PH_BROKEN(SILENT_TARGETS)) return 0;
  size_t count = 0;
  const char *target;
  for (size_t i = 0; (target = ph_node_silent_target(h->node, i)); i++)
    count += !has_lost_peer_named(h, target);
  return count;
}

/* Each side of a partition counts the other one as absent, so this holds on at most one side. */
bool ph__outnumbers_absent(const ph_hub *h) {
  size_t absent = count_silent_targets(h);
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    absent += ph__is_lost(p) && !PH_BROKEN(LOST_MEMBERS);
  return h->members.others + 1 > absent;
}

/* A peer that has just returned may yet bring the end of the copy's start. Under a quorum strategy,
 * a minority ends no start. */
bool ph__may_be_split(const ph_hub *h, const ph_copy *c) {
  bool misses_peer = h->durable.peers.may_be_split || (c->may_be_fork && !ph__all_met(h));
  return misses_peer && !(ph__is_strict(h) && ph__quorum_size(h));
}
