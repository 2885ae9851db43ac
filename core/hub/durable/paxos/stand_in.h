/* A node that has just started is busy with repairs, so it gets its awake children only when it has
 * caught up. Until then their holder keeps them. If the holder leaves, is drained or crashes, the
 * next node in the strategy's order is the *stand-in*.
 *
 * Nodes need not agree on any of this: the arbiter alone decides where a child starts. */
#ifndef PH_HUB_STAND_IN_H
#define PH_HUB_STAND_IN_H

#include "hub/durable/store/store.h"

/* True while this node keeps its child, which belongs elsewhere. All children are looked at again
 * when a node has caught up. */
bool ph__awaits_catch_up(ph_hub *h, const ph_row *r);
/* Where the child would start next: its home or a stand-in. NULL: it has no home. */
ph_member *ph__next_holder(ph_hub *h, const ph_row *r);
/* For the arbiter, which is about to start the child: `home` or a stand-in. A stand-in may decline,
 * and the home may wait for this child's repair, so there is only one attempt. */
ph_member *ph__choose_holder(ph_hub *h, ph_row *r, ph_member *home);

#endif
