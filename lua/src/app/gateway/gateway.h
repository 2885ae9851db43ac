/* What only phub.gateway needs from C. None of these functions waits. */
#ifndef LPH_GATEWAY_H
#define LPH_GATEWAY_H

#include "context/context.h"

/* gateway.c */
void lph_open_gateway(lph_ctx *ctx, lua_State *L);

/* fingerprint.c, frames.c */
extern const luaL_Reg lph_fingerprint_functions[], lph_frame_functions[];

/* poll_set.c, target.c */
extern const luaL_Reg lph_poll_set_functions[], lph_target_functions[];

#endif
