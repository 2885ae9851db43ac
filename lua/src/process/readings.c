#include "process/readings.h"

#include "process/once.h"

/* Lua's own functions run in the wrapper's frame, so that they cost no second call, and their
 * errors name the caller's line. math.random then finds its generator in the upvalue SHARED. */
enum { SHARED = 1, FORMER, HOOKS, NAME, CONTEXT, SHARES_FRAME };

static int returned(lua_State *L, int, lua_KContext) {
  return lua_gettop(L);
}

/* [-0, +1] if true */
static bool push_hook(lua_State *L) {
  const lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(CONTEXT));
  if (!ctx->has_once || ctx->closing || !lph_is_intercepted(ctx)) return false;
  if (!lph_is_journalled(ctx) && !ctx->cur->proc->is_reader) return false;
  lua_pushvalue(L, lua_upvalueindex(NAME));
  if (lua_rawget(L, lua_upvalueindex(HOOKS)) != LUA_TNIL) return true;
  lua_pop(L, 1);
  return false;
}

static int reading(lua_State *L) {
  bool has_hook = push_hook(L);
  if (!has_hook && lua_toboolean(L, lua_upvalueindex(SHARES_FRAME)))
    return lua_tocfunction(L, lua_upvalueindex(FORMER))(L);
  lua_pushvalue(L, lua_upvalueindex(FORMER));
  lua_rotate(L, 1, 1 + has_hook);
  lua_callk(L, lua_gettop(L) - 1, LUA_MULTRET, 0, returned);
  return returned(L, LUA_OK, 0);
}

int lph_wrap_reading(lua_State *L) {
  luaL_checktype(L, 2, LUA_TTABLE);
  if (lua_tocfunction(L, 1) == reading) { /* phub is loaded again */
    lua_getupvalue(L, 1, FORMER);
    lua_replace(L, 1);
  }
  bool shares_frame = lua_iscfunction(L, 1) && !lua_getupvalue(L, 1, SHARED + 1);
  lua_settop(L, 3);
  if (!shares_frame || !lua_getupvalue(L, 1, SHARED)) lua_pushnil(L);
  lua_insert(L, SHARED);
  lua_pushlightuserdata(L, lph_get(L));
  lua_pushboolean(L, shares_frame);
  lua_pushcclosure(L, reading, SHARES_FRAME);
  return 1;
}
