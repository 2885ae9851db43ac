#include "values/loaded.h"

static const char index_key = 0, checksum_key = 0;

static lua_Integer checksum(lua_State *L, int loaded) {
  uintptr_t sum = 0;
  for (lua_pushnil(L); lua_next(L, loaded); lua_pop(L, 1)) sum += (uintptr_t)lua_topointer(L, -1);
  return (lua_Integer)sum;
}

/* index[the value on the top] = the value at `key` */
static void add(lua_State *L, int index, int key) {
  lua_pushvalue(L, -1);
  lua_pushvalue(L, key);
  lua_rawset(L, index);
}

static void push_new_index(lua_State *L, int loaded) {
  lua_newtable(L);
  int index = lua_gettop(L), key = index + 1, module = index + 2;
  lua_createtable(L, 0, 1);
  lua_pushliteral(L, "k");
  lua_setfield(L, -2, "__mode");
  lua_setmetatable(L, index);
  for (lua_pushnil(L); lua_next(L, loaded); lua_pop(L, 1)) {
    if (lua_istable(L, module) || lua_isfunction(L, module)) add(L, index, key);
    if (!lua_istable(L, module)) continue;
    for (lua_pushnil(L); lua_next(L, module); lua_pop(L, 1))
      if (lua_isfunction(L, -1)) add(L, index, key);
  }
  lua_pushvalue(L, loaded);
  lua_pushboolean(L, true);
  lua_rawset(L, index);
}

void lph_loaded_push(lua_State *L) {
  luaL_checkstack(L, 10, NULL);
  luaL_getsubtable(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
  int loaded = lua_gettop(L);
  lua_Integer sum = checksum(L, loaded);
  bool is_current = lua_rawgetp(L, LUA_REGISTRYINDEX, &checksum_key) == LUA_TNUMBER &&
                    lua_tointeger(L, -1) == sum;
  if (!is_current) {
    push_new_index(L, loaded);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &index_key);
    lua_pushinteger(L, sum);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &checksum_key);
  }
  lua_settop(L, loaded - 1);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &index_key);
}
