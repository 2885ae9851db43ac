/* A gen_server's answers to the hub that moves it. */
#ifndef LPH_HANDOVER_H
#define LPH_HANDOVER_H

#include "lphub.h"

/* True if the module at idx has a handover callback. Those of phub's own modules that only keep a
 * state from moving are marked with `_implies_handover = false`. */
bool lph_implies_handover(lua_State *L, int idx);
/* If m brings a state that the server does not expect, answers m and returns true. After a rollback
 * to a module without callbacks, the result of prepare_handover_state must not become its state. */
bool lph_declines_state(lph_proc *lp, const ph_msg *m);
/* The value at idx is the state to hand over; the server's timers and subscriptions go with it. One
 * that cannot travel is refused, which is logged by the hub. */
void lph_hand_over(lph_proc *lp, lua_State *L, int idx, ph_ref from);
/* Puts or removes the keyed record with a durable server's subscriptions. */
[[nodiscard]] int lph_save_subscriptions(lph_proc *lp);
/* A server ends. If it is durable, what is published to it is kept for its next instance. */
void lph_keep_subscriptions(const lph_proc *lp);
/* The state that came with m is in place. Takes the subscriptions over, and answers the hub. */
void lph_handed_over(lph_proc *lp, const ph_msg *m);
void lph_handover_failed(lph_ctx *ctx, ph_ref from, ph_bytes *why); /* takes the reason */
/* The callback for m has failed. Tells the hub, which may not be waiting for the answer. */
void lph_report_refusal(const lph_proc *lp, const ph_msg *m);

#endif
