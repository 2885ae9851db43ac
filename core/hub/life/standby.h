/* What is answered for the hubs of a node while its Lua does not come back.
 *
 * Other hubs may ask two things of a hub that is silent: to promise that it does nothing more under
 * the view that it knows (SEAL), and what it has been told (ACKREQ). Whoever holds the event loop
 * can answer both: the first by core/base/seal.h, the second since all that has come waits in this
 * node's memory, and its hubs read it before they act again. */
#ifndef PH_HUB_STANDBY_H
#define PH_HUB_STANDBY_H

#include "base/buf.h"
#include "base/seal.h"

typedef struct ph_standby {
  ph_seal *seal; /* the node's */
  ph_buf asked;  /* questions that wait for the next turn: see standby.c */
} ph_standby;

void ph_standby_init(ph_standby *s, const ph_env *env, ph_seal *seal);
void ph_standby_deinit(ph_standby *s);
/* A message from this peer, while nobody reads it. */
void ph_standby_hears(ph_standby *s, uint64_t peer, const void *p, size_t n);
/* Answers, once all that the hubs had sent before is on its way: `send` gets messages. */
void ph_standby_turn(ph_standby *s, uint64_t now,
                     void (*send)(void *ctx, uint64_t peer, const void *p, size_t n), void *ctx);

#endif
