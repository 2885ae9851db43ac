/* Tells whether a connection string holds a password, by the rules of libpq's own parser. */
#ifndef LPH_PASSWORD_H
#define LPH_PASSWORD_H

#include <lua.h>

/* storage_has_password(text) -> boolean, or nil if libpq cannot read the text */
int lph_storage_has_password(lua_State *L);

#endif
