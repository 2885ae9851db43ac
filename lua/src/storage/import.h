/* Moves a hub from SQLite to PostgreSQL. */
#ifndef LPH_IMPORT_H
#define LPH_IMPORT_H

#include "lphub.h"

/* storage_import(folder, connection string) -> the hub's id, and how many children and states it
 * has; or nil, err. It blocks. */
int lph_storage_import(lua_State *L);

#endif
