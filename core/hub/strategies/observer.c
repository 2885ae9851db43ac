/* What an observer goes by: a hub that runs no children, and has no say.
 *
 * It needs to know how many instances children have, and where they belong. Its other strategies
 * are these, whatever those of the members are. Where it lacks one of the host's, the default one
 * takes its place, for it decides nothing. */
#include "hub/internal.h"

/* Nothing can be started while no member that it sees has a quorum. */
static bool may_run(void *, ph_hub *h) {
  bool any = false;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    if (m->phase != PH_INCLUDED) continue;
    if (!ph__partitioned(m)) return true;
    any = true;
  }
  return !any;
}

static const ph_partition_tolerance as_members = {
    .is = {.name = "as_members", .version = 1},
    .may_run = may_run,
};

const ph_strategy *ph__observers_own(ph_kind kind) {
  if (kind == PH_PARTITION_TOLERANCE) return &as_members.is;
  return kind == PH_MIGRATION || kind == PH_SYNCHRONIZATION ? ph_strategy_at(kind, 0) : NULL;
}
