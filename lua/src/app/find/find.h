/* What lua/phub/app/find needs from C: selections and scans. */
#ifndef LPH_FIND_H
#define LPH_FIND_H

#include "lphub.h"

void lph_open_find(lph_ctx *ctx, lua_State *L);

#endif
