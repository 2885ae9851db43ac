/* Chooses the node that gets a departing child or its state, without side effects.
 *
 * After a partition two nodes may hold a child that is to run once. These rivals merge before the
 * survivor moves on. Replicas move one by one. If no node is free for the active replica, its state
 * goes to its successor: the standby that becomes active next. */
#ifndef PH_HUB_MOVES_DESTINATION_H
#define PH_HUB_MOVES_DESTINATION_H

#include "hub/moves/moves.h"

bool ph__is_only_holder(const ph_child *c);
ph_member *ph__destination(ph_hub *h, const ph_child *c);
bool ph__is_active_replica(const ph_child *c);
ph_member *ph__successor(ph_hub *h, const ph_child *c);
bool ph__awaits_standby(ph_hub *h, const ph_child *c);
bool ph__must_end_process(const ph_child *c);
bool ph__is_new_successor(const ph_child *c);
ph_member *ph__running_rival(const ph_child *c);
bool ph__is_peer_destination(ph_hub *h, const ph_move *m);
bool ph__has_other_successor(ph_hub *h, const ph_move *m);
bool ph__has_other_place(ph_hub *h, const ph_move *m);
bool ph__has_starting_successor(const ph_move *m);
bool ph__has_other_holder(const ph_child *c);
bool ph__can_merge_again(ph_hub *h, const ph_move *m);
bool ph__can_await_destination(ph_hub *h, const ph_child *c);

#endif
