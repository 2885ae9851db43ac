/* The lists are in a table with weak keys, so that the objects keep their shared metatables. */
#include "values/nulls.h"

static const char lists_key = 0;

uint32_t lph_nulls_push(lua_State *L, int idx) {
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &lists_key) == LUA_TTABLE) {
    lua_pushvalue(L, idx);
    bool has_list = lua_rawget(L, -2) == LUA_TTABLE;
    lua_remove(L, -2);
    if (has_list) return (uint32_t)lua_rawlen(L, -1);
  }
  lua_pop(L, 1);
  return 0;
}

static void push_lists(lua_State *L) {
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &lists_key) == LUA_TTABLE) return;
  lua_pop(L, 1);
  lua_newtable(L);
  lua_createtable(L, 0, 1);
  lua_pushliteral(L, "k");
  lua_setfield(L, -2, "__mode");
  lua_setmetatable(L, -2);
  lua_pushvalue(L, -1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &lists_key);
}

void lph_nulls_set(lua_State *L, int idx) {
  luaL_checkstack(L, 3, NULL);
  push_lists(L);
  lua_pushvalue(L, idx);
  lua_pushvalue(L, -3);
  lua_rawset(L, -3);
  lua_pop(L, 2);
}

void lph_nulls_unpack(lua_State *L, ph_reader pairs, uint32_t count) {
  int object = lua_gettop(L);
  for (uint32_t i = 0; i < count; i++) {
    ph_token name, value;
    if (ph_r_next(&pairs, &name) || name.type != PH_T_STR) break;
    if (ph_r_next(&pairs, &value) || value.type != PH_T_NIL) break;
    if (i == 0) lua_newtable(L);
    lua_pushlstring(L, (const char *)name.ptr, name.len);
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  if (lua_gettop(L) > object) lph_nulls_set(L, object);
}
