/* Gates for rolling upgrades: which releases of phub do the other nodes of a hub run?
 *
 * A gate names the release that introduced its feature, such as PH_RELEASE_0_11, and never
 * PH_RELEASE. So it keeps its meaning in the next release, and can be found and deleted then.
 * Observers count like members. Nodes that are down or unreachable do not count. */
#ifndef PH_HUB_RELEASE_H
#define PH_HUB_RELEASE_H

#include "hub/host/hub.h"
#include "wire/proto.h"

/* True if a reachable node of the hub runs a release before this one. Such a node may still join
 * later, so this gate suits messages, and not what is stored. */
bool ph_hub_has_members_before(const ph_hub *h, uint64_t release);

/* The same for the node of that name. */
bool ph_hub_member_runs_before(ph_hub *h, const char *name, size_t n, uint64_t release);

/* True if such a node is reachable, or has a storage and was seen to go down. */
bool ph_hub_expects_members_before(const ph_hub *h, uint64_t release);

/* The hub refuses nodes of earlier releases, and its greeting makes other nodes refuse them too. */
uint64_t ph_hub_oldest_admitted(const ph_hub *h);

/* True if the upgrade to `release` has ended, so that the hub may hold what older nodes misread. */
bool ph_hub_refuses_before(const ph_hub *h, uint64_t release);

/* Ends the upgrade to `release`: the hub refuses older nodes from now on, and so do all nodes that
 * meet this one. Call it before storing what older nodes would misread. False, without an effect,
 * while such a node is reachable, or has a storage and was seen to go down, or while this node
 * cannot tell because it has not met its cluster or has no quorum. */
bool ph_hub_require_release(ph_hub *h, uint64_t release);

#endif
