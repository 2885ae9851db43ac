/* The topic subscriptions of children that move or restart. A relay keeps their messages meanwhile
 * (topic/move.h). Its owner is the child, so it is needed until the next instance runs. */
#ifndef PH_HUB_SUBSCRIPTIONS_H
#define PH_HUB_SUBSCRIPTIONS_H

#include "hub/children/handover.h"
#include "topic/topic.h"

extern const ph_relay_owners ph__relay_owners;

/* The child's process is about to run. It takes over the subscriptions in the move's state. */
void ph__subscriptions_install(const ph_move *m);
/* This node now owns the state of the move, and the old node leaves: the relay comes here too. */
void ph__subscriptions_adopt(ph_move *m);
/* True if this node keeps messages for a durable child that is about to run on another node. Its
 * register names the relay, which therefore cannot move. */
bool ph__has_relay_for_successor(ph_hub *h);

#endif
