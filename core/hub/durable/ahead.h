/* Copies a child's records ahead of a planned claim, while the child still serves.
 *
 * A *feed* ships the owner's copy into the cache of a node that is about to join the pair, and then
 * forwards every change of the records. The move, or the claim for a new second, waits until that
 * node has caught up, so the claim finds next to nothing to send.
 *
 * A feed only saves time. The old pair keeps both copies, no write waits for a feed, and the cache
 * is checked against the owner's digest like any other. So a feed that fails is simply given up. */
#ifndef PH_HUB_AHEAD_H
#define PH_HUB_AHEAD_H

#include "hub/durable/register.h"

/* True while the writer's claim for a better pair should wait. Begins a feed if one is needed. When
 * the wait ends, the writer is woken. For moves, see ph__durable_delays_move. */
bool ph__feeds_delay_claim(ph_hub *h, ph_writer *w);
/* For a second: its owner may be feeding the node that is to take this copy over. */
bool ph__may_await_feed(const ph_hub *h, const ph_copy *c);
void ph__feeds_add(ph_hub *h, const ph_writer *w, ph_key changes); /* which the owner has applied */
void ph__feeds_end(ph_hub *h, ph_writer *w);                       /* its claim writes no more */
uint64_t ph__feeds_run(ph_hub *h);                                 /* when to call again, ns */
ph_on_register_row ph__on_feed, ph__on_fed;

#endif
