/* A further connection to a hub's PostgreSQL database, for lua/phub/hub/connection.lua. */
#ifndef LPH_STORAGE_CONNECTION_H
#define LPH_STORAGE_CONNECTION_H

#include "lphub.h"

void lph_open_connection(lph_ctx *ctx, lua_State *L);

#endif
