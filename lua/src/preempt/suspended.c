/* The marks and tickets on the stacks of suspended coroutines. */
#include "preempt/preempt.h"

/* ---- Marks */

static const char in_use_key = 0;
static const char exited_key = 0;

lua_CFunction lph_innermost_function(lua_State *co) {
  lua_Debug ar;
  if (!lua_checkstack(co, 1) || !lua_getstack(co, 0, &ar)) return NULL;
  lua_getinfo(co, "f", &ar);
  lua_CFunction f = lua_tocfunction(co, -1);
  lua_pop(co, 1);
  return f;
}

bool lph_is_active(lua_State *co) {
  lua_Debug ar;
  return lua_status(co) == LUA_OK && lua_getstack(co, 0, &ar);
}

/* Where a hook has stopped a Lua function, the top is an unused register that may hold an old mark.
 */
static const void *mark_of(lua_State *co) {
  if (lua_gettop(co) == 0) return NULL;
  const void *top = lua_touserdata(co, -1);
  bool is_mark = top == &lph_waiting_key || top == &in_use_key || top == &exited_key;
  return is_mark && lph_innermost_function(co) ? top : NULL;
}

void lph_mark_in_use(lua_State *co) {
  lua_pushlightuserdata(co, (void *)&in_use_key);
}

void lph_unmark_in_use(lua_State *co) {
  if (mark_of(co) == &in_use_key) lua_pop(co, 1);
}

void lph_mark_exited(lua_State *co) {
  lua_pushlightuserdata(co, (void *)&exited_key);
}

int lph_yield_waiting(lua_State *L, const lph_task *t, lua_KContext ctx, lua_KFunction k) {
  if (!lph_is_looped(t)) {
    lua_pushlightuserdata(L, (void *)&lph_waiting_key); /* stays, as the mark */
    lua_rawgetp(L, LUA_REGISTRYINDEX, &lph_waiting_key);
    return lua_yieldk(L, 1, ctx, k);
  }
  lph_slot_push(t->ctx, L, t->loop);
  lua_getfield(L, -1, "pause");
  lua_remove(L, -2);
  lua_callk(L, 0, 0, ctx, k);
  return k(L, LUA_OK, ctx);
}

/* Coroutines yield inside C functions, except the one that a hook has stopped. They yield inside
 * resume and wrap only to pass on a preemption or a wait. */
bool lph_is_preempted(const lph_ctx *ctx, lua_State *co) {
  if (!ctx->preempted || lua_status(co) != LUA_YIELD) return false;
  if (!lph_innermost_function(co)) return true;
  lua_State *inner = lph_resumed_by(co);
  return inner && !mark_of(co) && lph_is_preempted(ctx, inner);
}

lph_suspension lph_suspension_of(const lph_ctx *ctx, lua_State *co) {
  const void *mark = mark_of(co);
  if (mark == &lph_waiting_key) return LPH_CO_WAITS;
  if (mark == &in_use_key) return LPH_CO_IN_USE;
  if (ctx->some_known && lph_is_task(ctx, co)) return LPH_CO_IN_USE;
  if (mark == &exited_key) return LPH_CO_EXITED;
  return ctx->preempted && lph_is_preempted(ctx, co) ? LPH_CO_PREEMPTED : LPH_CO_YIELDED;
}

/* ---- Tickets */

lph_task *lph_ticket_task(lua_State *L, int idx) {
  void *ticket = lua_touserdata(L, idx);
  return lua_islightuserdata(L, idx) ? ticket : *(lph_task **)ticket;
}

static bool is_guard(lua_State *L, int idx) {
  return luaL_testudata(L, idx, LPH_GUARD) != NULL;
}

static bool has_light_ticket(const lph_task *t) {
  if (!t->ticket || t->ctx->closing || lua_status(t->L) != LUA_YIELD) return false;
  return lua_gettop(t->L) > t->ticket && lua_touserdata(t->L, t->ticket) == t;
}

void lph_void_ticket(lph_task *t) {
  if (t->guard) {
    *t->guard = NULL;
    t->guard = NULL;
  } else if (has_light_ticket(t)) {
    lua_pushlightuserdata(t->L, NULL);
    lua_replace(t->L, t->ticket);
  }
  t->ticket = 0;
}

void lph_wake_joiner(lph_task *t) {
  if (!t->joiner || t->ctx->closing) return;
  ph_waiter *w = ph_waiter_find(t->ctx->sys, t->joiner);
  t->joiner = 0;
  if (w) ph_wake(w, 0, NULL);
}

lph_task *lph_waiting_task(lua_State *co) {
  if (lua_status(co) != LUA_YIELD || mark_of(co) != &lph_waiting_key) return NULL;
  lua_State *last = co;
  for (lua_State *inner; (inner = lph_resumed_by(last)); last = inner)
    if (lua_status(inner) != LUA_YIELD || mark_of(inner) != &in_use_key) return NULL;
  /* Lua's own resume may have moved an inner coroutine on, into another wait. */
  bool has_ticket = last == co || (lua_gettop(last) > 1 && is_guard(last, -2));
  lph_task *t = has_ticket ? lph_ticket_task(last, -2) : NULL;
  return t && t->L == co ? t : NULL;
}

lph_task *lph_preempted_task(const lph_ctx *ctx, const lua_State *co) {
  const lph_proc *lp = ctx->cur->proc;
  if (!lp || !lp->foreign) return NULL;
  PH_EACH(lph_task, t, lp->foreign, list) {
    if (t->L == co && t->kind == LPH_T_FOREIGN && t->state == LPH_PREEMPTED) return t;
  }
  return NULL;
}
