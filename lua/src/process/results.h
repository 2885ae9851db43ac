/* The results of callbacks that may return a new state, where they need a closer look. Their rules
 * are in lua/phub/internal/server_results.lua, which phub.app.once follows too. */
#ifndef LPH_RESULTS_H
#define LPH_RESULTS_H

#include "context/context.h"

enum { LPH_RESULTS = 3 }; /* of a callback: `nil, reason, details` has the most */

/* Replaces the results that follow the index `state` by what they mean: a reply, which may be a
 * refusal, and a new state. Returns the status of a protected call with the message handler at
 * `msgh`. After an error, the callback has failed. */
int lph_interpret_results(lua_State *L, const lph_task *t, const char *callback, int msgh,
                          int module, int state);

void lph_open_results(lph_ctx *ctx, lua_State *L);

#endif
