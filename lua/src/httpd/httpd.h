/* The HTTP server of the gateway and the console. None of its functions waits. */
#ifndef LPH_HTTPD_H
#define LPH_HTTPD_H

#include "context/context.h"

/* httpd.c */
void lph_open_httpd(lph_ctx *ctx, lua_State *L);

/* detached.c: a socket that has left the HTTP server. The userdata is pushed closed [-0, +1], and
 * then takes a descriptor, or -1. */
typedef struct lph_detached lph_detached;
lph_detached *lph_detached_push(lua_State *L);
void lph_detached_adopt(lph_detached *socket, int fd);

#endif
