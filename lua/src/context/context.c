/* Access to the context of a Lua state. */
#include "context/context.h"

#include <string.h>

const char lph_context_key = 0, lph_waiting_key = 0, lph_simulated_key = 0;
int lph_fork_generation;

lph_ctx *lph_of(lua_State *L) {
  lua_rawgetp(L, LUA_REGISTRYINDEX, &lph_context_key);
  lph_ctx *ctx = lua_touserdata(L, -1);
  lua_pop(L, 1);
  return ctx;
}

bool lph_is_own(const lph_ctx *ctx) {
  return ctx->fork_gen == lph_fork_generation;
}

void lph_check_fork(lua_State *L, lph_ctx *ctx) {
  if (ctx->fork_gen != lph_fork_generation) luaL_error(L, "phub cannot be used after a fork");
  if (ctx->closing) luaL_error(L, "phub is closed");
}

lph_ctx *lph_get(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(1));
  if (ctx->fork_gen != lph_fork_generation || ctx->closing) lph_check_fork(L, ctx);
  atomic_store_explicit(ctx->stir, true, memory_order_relaxed);
  return ctx;
}

ph_node *lph_node(lph_ctx *ctx) {
  return ctx->node;
}

ph_sys *lph_sys(lph_ctx *ctx) {
  return ctx->sys;
}

const ph_env *lph_env(lph_ctx *ctx) {
  return ctx->env;
}

lua_State *lph_main(lph_ctx *ctx) {
  return ctx->main;
}

bool lph_closing(lph_ctx *ctx) {
  return ctx->closing;
}

ph_pid lph_self(lph_ctx *ctx) {
  return ctx->cur->self;
}

void lph_pushfunction(lph_ctx *ctx, lua_State *L, lua_CFunction fn) {
  lua_pushlightuserdata(L, ctx);
  lua_pushcclosure(L, fn, 1);
}

void lph_setfuncs(lph_ctx *ctx, lua_State *L, const luaL_Reg *fns) {
  lua_pushlightuserdata(L, ctx);
  luaL_setfuncs(L, fns, 1);
}

void lph_new_class(lph_ctx *ctx, lua_State *L, const char *name, const luaL_Reg *methods) {
  luaL_newmetatable(L, name);
  lph_setfuncs(ctx, L, methods);
  lua_pushvalue(L, -1);
  lua_setfield(L, -2, "__index");
  lua_pop(L, 1);
}

bool lph_is_callable(lua_State *L, int idx) {
  int type = lua_type(L, idx);
  if (type != LUA_TTABLE) return type == LUA_TFUNCTION;
  if (luaL_getmetafield(L, idx, "__call") == LUA_TNIL) return false;
  lua_pop(L, 1);
  return true;
}

void lph_check_callable(lua_State *L, int arg) {
  if (lph_is_callable(L, arg)) return;
  lph_type_error(L, arg, "function");
}

void lph_type_error(lua_State *L, int arg, const char *expected) {
  lph_check_dot(L, arg);
  luaL_typeerror(L, arg, expected);
}

void lph_check_dot(lua_State *L, int arg) {
  lua_Debug ar;
  if (!lua_istable(L, 1) || !lua_getstack(L, 0, &ar)) return;
  lua_getinfo(L, "n", &ar);
  if (strcmp(ar.namewhat, "method") != 0) return;
  bool is_object = arg > 1 && luaL_getmetafield(L, 1, "__name") != LUA_TNIL; /* a future, say */
  if (!is_object) luaL_argerror(L, 1, "call this function with a dot, not a colon");
  lua_pop(L, 1);
}
