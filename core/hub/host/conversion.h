/* A plain child becomes durable while it runs, and keeps its process.
 *
 * Its node opens the child's register, and gives the start a durable version of its own spec. A
 * server does that between two callbacks, once it has packed its state, and then saves that state.
 * So no node sees the durable spec before the instance saves, and a failure changes nothing.
 * A durable version of a start outranks all plain ones (ph__row_compare), so there is no way back.
 *
 * After a partition, another node may still run a plain instance of that start. It ends the
 * instance as soon as it learns of the durable spec. Callers wait until it has: see
 * ph_row_may_lose_call.
 *
 * The host finds the child's node: lua/phub/hub/conversion.lua. */
#ifndef PH_HUB_CONVERSION_H
#define PH_HUB_CONVERSION_H

#include "hub/host/hub.h"

/* ---- On the node that sends a message with a durable spec */

/* True if that instance of the child may not be durable, so that it must not get the call yet. */
bool ph_row_may_lose_call(ph_row *r, ph_pid pid);
/* A child cannot wait for its own conversion. */
bool ph_child_has_id(const ph_child *c, const ph_hub *h, const char *id, size_t len);
/* Every node that has the child has said that its instance is durable. */
void ph_hub_trust_holders(ph_hub *h, const char *id, size_t len);

/* ---- On a node that has the child
 *
 * The errors are: PH_EALREADY: it is durable. PH_EAGAIN: the child starts, ends or moves, another
 * node has it, or its register is not open yet. PH_EPARTITIONED, PH_ENOMEM. With the reason in
 * *why: PH_ESPEC, PH_EINCOMPATIBLE. */

/* The child, if ph_child_convert is worth a try. *server is its gen_server, or 0. */
[[nodiscard]] int ph_hub_find_convertible(ph_hub *h, const char *id, size_t len, ph_child **c,
                                          ph_pid *server, const char **why);
/* A gen_server calls this itself, and then has to save its state before its next callback. */
[[nodiscard]] int ph_child_convert(ph_child *c, const char **why);

#endif
