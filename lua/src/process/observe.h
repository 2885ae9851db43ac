/* Ways to observe a gen_server from outside: the tap of `phub tail`, and gen_server.get_state. */
#ifndef LPH_OBSERVE_H
#define LPH_OBSERVE_H

#include "process/lsched.h"

/* A callback and its arguments are on the top. If the server is tapped, the callback becomes the
 * first argument of the tap's function. Returns the number of arguments. ctx->taps must be set. */
int lph_tap_callback(lua_State *L, const lph_task *t, int nargs);

/* The callback, the state and an envelope are on the top. If the envelope is that of get_state,
 * replaces the callback by one that replies with the state, and returns true. */
bool lph_take_state_request(lph_ctx *ctx, lua_State *L);

extern const luaL_Reg lph_observe_functions[];

#endif
