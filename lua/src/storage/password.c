#include "storage/password.h"

#include <lauxlib.h>

#include "storage/postgres/libpq.h"

int lph_storage_has_password(lua_State *L) {
  PQconninfoOption *options = PQconninfoParse(luaL_checkstring(L, 1), NULL);
  if (!options) return 0;
  bool has_password = false;
  for (const PQconninfoOption *o = options; o->keyword; o++) {
    bool is_secret = o->dispchar[0] == '*'; /* such as password and sslpassword */
    if (is_secret && o->val && o->val[0]) has_password = true;
  }
  PQconninfoFree(options);
  lua_pushboolean(L, has_password);
  return 1;
}
