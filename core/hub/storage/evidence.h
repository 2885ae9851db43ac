/* Whether the storages that an export has read have every acknowledged write.
 *
 * The rules are those of a claim (durable/paxos/choose.c), with a storage in place of a node's
 * answer. Each check returns 0, or PH_ECONFLICT with the missing nodes in `to->why`. */
#ifndef PH_HUB_EVIDENCE_H
#define PH_HUB_EVIDENCE_H

#include "hub/durable/durable.h"
#include "hub/host/database.h"

/* Do the storages know of all children and claims? */
[[nodiscard]] int ph__evidence_check_hub(const ph_hub *h, ph_export *to);
/* Can no other node have a later copy than `latest`, which may be NULL? */
[[nodiscard]] int ph__evidence_check_copy(const ph_hub *h, const ph_reg *reg, const ph_copy *latest,
                                          ph_export *to);
/* True if the storages have copies that the child could continue from, and all are damaged. */
bool ph__evidence_shows_ruin(ph_hub *h, const ph_reg *reg);

#endif
