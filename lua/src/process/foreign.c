/* What coroutines that phub has not made do while they wait.
 *
 * Such a coroutine yields phub.future.waiting to whoever resumed it, and phub resumes it when the
 * wait is over. The loops of other libraries (cqueues, copas) do not know that value. So a module
 * that knows a loop adds a function with core.add_loop. The function is called in each coroutine
 * that is about to wait. For a thread of its loop it answers { pause = function, wake = function }:
 * pause yields to the loop, and wake makes the loop resume the thread. */
#include "process/lsched.h"

/* stack: context */
static int ask(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, 1);
  lph_slot_push(ctx, L, ctx->loops);
  for (lua_Integer i = 1; lua_rawgeti(L, 2, i) != LUA_TNIL; i++) {
    lua_call(L, 0, 1);
    if (lua_istable(L, -1)) break;
    lua_pop(L, 1);
  }
  return 1;
}

bool lph_ask_loops(lua_State *L, lph_task *t) {
  lph_ctx *ctx = t->ctx;
  lua_State *co = t->L;
  luaL_checkstack(co, 4, NULL);
  if (!t->loop) {
    lua_pushboolean(L, 0);
    t->loop = lph_slot_new(ctx, L);
  }
  lua_pushcfunction(co, ask);
  lua_pushlightuserdata(co, ctx);
  if (lua_pcall(co, 1, 1, 0) != LUA_OK) {
    lph_wait_drop(t);
    if (co != L) lua_xmove(co, L, 1);
    lua_error(L);
  }
  bool is_thread = lua_istable(co, -1);
  lph_slot_set(ctx, co, t->loop);
  return is_thread;
}

static int call_wake(lua_State *L) {
  const lph_task *t = lua_touserdata(L, 1);
  lph_slot_push(t->ctx, L, t->loop);
  lua_getfield(L, -1, "wake");
  lua_call(L, 0, 0);
  return 0;
}

void lph_wake_loop(lph_task *t) {
  lph_ctx *ctx = t->ctx;
  if (lph_protected(ctx, call_wake, t) != PH_ENOMEM) return;
  if (lph_put_off(t) < 0)
    ph_logf(ctx->env, PH_LOG_ERROR, "out of memory: a coroutine does not go on");
}

/* add_loop(fn) */
static int core_add_loop(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  luaL_checktype(L, 1, LUA_TFUNCTION);
  if (!ctx->loops) {
    lua_newtable(L);
    ctx->loops = lph_slot_new(ctx, L);
  }
  lph_slot_push(ctx, L, ctx->loops);
  lua_pushvalue(L, 1);
  lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
  return 0;
}

static const luaL_Reg functions[] = {{"add_loop", core_add_loop}, {NULL, NULL}};

void lph_open_foreign(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
