/* The common case of a measurement, for phub/meter/series.lua. Lua would need five calls for it. */
#include <float.h>

#include "node/node.h"

enum { INDEX = 1, LABELS, VALUE, LEAST, NODE };

/* Replaces the node of the index by its entry for the key at `key`. False: there is none. */
static bool descend(lua_State *L, int key) {
  lua_pushvalue(L, key);
  if (lua_rawget(L, NODE) != LUA_TTABLE) return false;
  lua_replace(L, NODE);
  return true;
}

/* The last node of a path has its series under itself, a key that no table of labels can have. */
static bool find_series(lua_State *L) {
  if (lua_isnil(L, LABELS)) return descend(L, NODE);
  if (!lua_istable(L, LABELS)) return false;
  for (lua_pushnil(L); lua_next(L, LABELS); lua_pop(L, 1))
    if (!descend(L, -2) || !descend(L, -1)) return false;
  return descend(L, NODE);
}

/* meter_find(index, labels, value, least) -> the series, or false if the index lacks it; whether
 * the value is a finite number of at least `least`; whether the caller may be a callback */
static int meter_find(lua_State *L) {
  luaL_checktype(L, INDEX, LUA_TTABLE);
  lua_settop(L, LEAST);
  lua_pushvalue(L, INDEX);
  if (find_series(L))
    lua_settop(L, NODE);
  else
    lua_pushboolean(L, false);
  lua_Number value = lua_tonumber(L, VALUE);
  bool is_in_range = value >= lua_tonumber(L, LEAST) && value <= DBL_MAX;
  lua_pushboolean(L, lua_type(L, VALUE) == LUA_TNUMBER && is_in_range);
  lua_pushboolean(L, lph_is_intercepted(lph_get(L)));
  return 3;
}

static const luaL_Reg functions[] = {{"meter_find", meter_find}, {NULL, NULL}};

void lph_open_series(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
