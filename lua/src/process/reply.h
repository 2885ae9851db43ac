/* Answers to calls. */
#ifndef LPH_REPLY_H
#define LPH_REPLY_H

#include "lphub.h"

/* True for a result of gen_server.refusing (lua/phub/internal/refusal.lua). Its first item is the
 * caller's error. */
bool lph_is_refusal(lua_State *L, int idx);

/* Answers the call that `from` stands for with the value at idx. Where that cannot travel, the
 * caller gets the error that says so, and the same error is pushed here. Raises for lack of memory.
 * [-0, +0], or its code [-0, +1] */
int lph_reply(lph_ctx *ctx, lua_State *L, int idx, ph_ref from);

#endif
