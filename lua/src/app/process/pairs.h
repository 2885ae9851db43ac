/* The globals `pairs` and `next`, which visit keys in sorted order inside the callbacks of
 * exactly_once children. Lua's own order differs between nodes, so a replay would differ as well.
 *
 * They are installed when phub is loaded, so that a module which keeps one in a local has it too.
 * Outside such callbacks they do what the former functions do. */
#ifndef LPH_PAIRS_H
#define LPH_PAIRS_H

#include "lphub.h"

/* Also installs `table.sort`, and adds its own functions to the module on the top. */
void lph_pairs_open(lph_ctx *ctx, lua_State *L);

#endif
