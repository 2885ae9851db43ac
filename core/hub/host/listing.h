/* For lists of children that must be complete, or in order. */
#ifndef PH_HUB_HOST_LISTING_H
#define PH_HUB_HOST_LISTING_H

#include "hub/host/hub.h"

/* True once the hub has learnt what the other nodes run, or has found none. Starts wait for it. */
bool ph_hub_has_met(const ph_hub *h);

/* Visits the rows whose ids sort after `after`, also those without a live child, until `visit`
 * returns false. It must not change the hub. PH_EAGAIN: the rows are still being sorted, and none
 * was visited. PH_ENOMEM */
[[nodiscard]] int ph_hub_walk(ph_hub *h, ph_key after, bool (*visit)(void *ctx, const ph_row *r),
                              void *ctx);

#endif
