/* Keeps saved states from living only in memory by accident.
 *
 * A hub on a node takes a new saving child only if it has a storage, or if its program has chosen
 * memory (lua/phub/hub/in_memory.lua). Children that already save go on, because they may have
 * begun on other nodes. */
#ifndef LPH_IN_MEMORY_H
#define LPH_IN_MEMORY_H

#include "arguments/arguments.h"

bool lph_refuses_savers(const lph_hub *hub);
/* Pushes nil and the error that names the remedies, and returns 2. Logs a hub's first refusal. */
int lph_refuse_saver(lua_State *L, lph_hub *hub);

extern const luaL_Reg lph_in_memory_functions[];

#endif
