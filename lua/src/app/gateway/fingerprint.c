/* Lets the gateway recognise a text again without keeping it. */
#include "app/gateway/gateway.h"
#include "base/index.h"

/* fingerprint(text, seed) -> a hash of 64 bits. Clients must not know the seed. */
static int fingerprint(lua_State *L) {
  size_t n;
  const char *text = luaL_checklstring(L, 1, &n);
  lua_pushinteger(L, (lua_Integer)ph_hash(text, n, (uint64_t)luaL_checkinteger(L, 2)));
  return 1;
}

const luaL_Reg lph_fingerprint_functions[] = {{"fingerprint", fingerprint}, {NULL, NULL}};
