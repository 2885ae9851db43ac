/* Children that have blocked a node for its whole stall_timeout. Such a child would block the next
 * node too, so this node does not start it, and permits no other node to.
 *
 * A mark belongs to the node, because a hub may begin after the report has arrived. It names one
 * start, so a child that is stopped and started again is not affected. It ends when
 *
 *  - the stalled node, or its successor of the same name, enters the hub's view;
 *  - that node is forgotten;
 *  - the child is restarted on request;
 *  - another node has the only instance, so that the mark is outdated.
 *
 * A mark only delays a start, so nodes need not agree on it, and it is not stored. */
#ifndef PH_HUB_PLACEMENT_BLOCKERS_H
#define PH_HUB_PLACEMENT_BLOCKERS_H

#include "hub/members/members.h"

/* Without memory the child is placed as usual. */
void ph__blocker_add(ph_node *n, ph_blocker blocker, ph_key stalled);
const char *ph__blocked_node(const ph_hub *h, const ph_row *r); /* NULL: the child has no mark */
void ph__blocker_look(ph_hub *h, const ph_row *r);              /* ends an outdated mark */
void ph__blockers_forget(ph_hub *h, ph_key stalled);
void ph__blockers_end(ph_node *n);

#endif
