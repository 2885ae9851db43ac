/* What tells the stored data of one cluster from that of another: see phub/inspect/identity.lua. */
#ifndef LPH_IDENTITY_H
#define LPH_IDENTITY_H

#include <lua.h>

/* storage_identity(hub) -> the id of the data, and a text for its location. Nothing unless the hub
 * has a real database, or a directory of a founded cluster. */
int lph_storage_identity(lua_State *L);

#endif
