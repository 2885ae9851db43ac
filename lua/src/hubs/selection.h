/* The C side of lua/phub/hub/selection.lua, which is loaded when it is first needed. */
#ifndef LPH_SELECTION_H
#define LPH_SELECTION_H

#include "hubs/hubs.h"

extern const luaL_Reg lph_selection_functions[];

/* Calls that function of the module with the whole stack, and may wait. Its result must be the
 * calling function's own. */
int lph_selection_call(lua_State *L, const char *name);

#endif
