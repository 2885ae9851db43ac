/* Samples of Lua's stacks for `phub profile`. A signal arms the hook of preemption, and the hook
 * passes the running coroutines to a function of Lua, which can neither yield nor raise there. */
#ifndef LPH_SAMPLER_H
#define LPH_SAMPLER_H

#include "preempt/preempt.h"

/* In the hook of the innermost level: takes the sample that a signal has asked for, if any. */
void lph_take_sample(lph_ctx *ctx, const lph_level *v);
extern const luaL_Reg lph_sampler_functions[];

/* preempt.c, for the signal's handler. False if no process runs Lua code now. */
bool lph_arm_for_sample(lph_ctx *ctx);

#endif
