/* Which Lua values can be the keys of a table that is copied or packed. */
#ifndef LPH_VALUES_KEYS_H
#define LPH_VALUES_KEYS_H

#include "values/values.h"

static inline bool lph_is_id(lua_State *L, int idx) {
  return (uint64_t)(uintptr_t)lua_touserdata(L, idx) >> 63;
}

static inline bool lph_is_key(lua_State *L, int idx, int type) {
  return type == LUA_TSTRING || type == LUA_TNUMBER || type == LUA_TBOOLEAN || lph_is_id(L, idx);
}

#endif
