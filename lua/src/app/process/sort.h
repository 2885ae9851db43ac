/* `table.sort`, which is stable inside the callbacks of exactly_once children. Lua's own takes
 * pivots from the clock, so that a replay could order equal elements differently.
 *
 * It is installed when phub is loaded. Outside such callbacks it runs Lua's own. */
#ifndef LPH_SORT_H
#define LPH_SORT_H

#include "lphub.h"

void lph_sort_open(lph_ctx *ctx, lua_State *L);

#endif
