/* What phub.gateway and `phub serve` need from C. None of these functions waits. */
#ifndef LPH_GATEWAY_H
#define LPH_GATEWAY_H

#include "context/context.h"

/* httpd.c */
void lph_open_gateway(lph_ctx *ctx, lua_State *L);

/* detached.c: a socket that has left the HTTP server. The userdata is pushed closed [-0, +1], and
 * then takes a descriptor, or -1. */
typedef struct lph_detached lph_detached;
lph_detached *lph_detached_push(lua_State *L);
void lph_detached_adopt(lph_detached *socket, int fd);

/* crypto.c, fingerprint.c, system.c */
extern const luaL_Reg lph_crypto_functions[], lph_fingerprint_functions[], lph_system_functions[];

/* charset.c, frames.c, poll_set.c */
extern const luaL_Reg lph_charset_functions[], lph_frame_functions[], lph_poll_set_functions[];

/* encodings.c, target.c */
extern const luaL_Reg lph_encoding_functions[], lph_target_functions[];

#endif
