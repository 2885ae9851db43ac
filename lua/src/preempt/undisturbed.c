/* process.undisturbed(fn, ...): no other process runs until fn has returned, but while it waits.
 *
 * How many such calls a coroutine is inside stands in a weak table, so that it holds again after a
 * wait, or whenever the coroutine goes on. Preemption looks there before it stops anything. */
#include "preempt/preempt.h"

static const char inside_key = 0, leave_key = 0;

/* of co, whose table the caller has pushed on L [-0, +0] */
static lua_Integer count_of(lua_State *L, lua_State *co) {
  lua_pushthread(co);
  lua_xmove(co, L, 1);
  lua_rawget(L, -2);
  lua_Integer n = lua_tointeger(L, -1);
  lua_pop(L, 1);
  return n;
}

bool lph_undisturbed(lph_ctx *ctx, lua_State *co) {
  lua_State *L = ctx->service;
  if (!ctx->undisturbed || !lua_checkstack(co, 1) || !lua_checkstack(L, 2)) return false;
  lua_rawgetp(L, LUA_REGISTRYINDEX, &inside_key);
  bool yes = count_of(L, co) > 0;
  lua_pop(L, 1);
  return yes;
}

/* the new count */
static lua_Integer add(lua_State *L, lua_Integer change) {
  lua_rawgetp(L, LUA_REGISTRYINDEX, &inside_key);
  lua_Integer n = count_of(L, L) + change;
  lua_pushthread(L);
  if (n > 0)
    lua_pushinteger(L, n);
  else
    lua_pushnil(L);
  lua_rawset(L, -3);
  lua_pop(L, 1);
  return n;
}

/* __close of the call, which comes after an error too */
static int leave(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(1));
  if (add(L, -1) <= 0 && !ctx->closing) lph_undisturbed_over(ctx, L);
  return 0;
}

static int returned(lua_State *L, int, lua_KContext) {
  return lua_gettop(L) - 1;
}

static int undisturbed(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_check_callable(L, 1);
  ctx->undisturbed = true;
  lua_rawgetp(L, LUA_REGISTRYINDEX, &leave_key);
  lua_insert(L, 1);
  lua_toclose(L, 1);
  (void)add(L, 1);
  lua_callk(L, lua_gettop(L) - 2, LUA_MULTRET, 0, returned);
  return returned(L, LUA_OK, 0);
}

/* a table with a metatable that has `key` = the value on the top, for the registry [-1, +0] */
static void keep(lua_State *L, const char *key, const void *at) {
  lua_createtable(L, 0, 0);
  lua_createtable(L, 0, 1);
  lua_rotate(L, -3, -1);
  lua_setfield(L, -2, key);
  lua_setmetatable(L, -2);
  lua_rawsetp(L, LUA_REGISTRYINDEX, at);
}

void lph_open_undisturbed(lph_ctx *ctx, lua_State *L) {
  lph_pushfunction(ctx, L, undisturbed);
  lua_setfield(L, -2, "undisturbed");
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &inside_key) == LUA_TNIL) {
    lua_pushliteral(L, "k");
    keep(L, "__mode", &inside_key);
    lph_pushfunction(ctx, L, leave);
    keep(L, "__close", &leave_key);
  }
  lua_pop(L, 1);
}
