/* Guards: tickets (preempt/suspended.h) that notice when a waiting coroutine is collected.
 *
 * phub does not keep a coroutine alive if only the program or another library's loop can continue
 * it. On its stack stands a userdata with a finalizer, which in turn refers to the coroutine. So
 * that exists until the finalizer has run. */
#include "process/lsched.h"

/* The task anchors the guard from now on, since another finalizer may have kept the coroutine.
 * Somebody may be going through the list that the task is in, so it is released in the next turn.
 */
static int guard_gc(lua_State *L) {
  lph_task *t = *(lph_task **)lua_touserdata(L, 1);
  if (!t) return 0;
  /* An error, or Lua's own functions, may have taken the coroutine out of its wait. */
  bool still_waits = lph_waiting_task(t->L) == t;
  if (lph_is_plain(t) && still_waits) return 0; /* it is anchored, so the Lua state is closing */
  if (!lph_is_plain(t) && !lph_is_stepped(t) && !lph_is_looped(t)) {
    lph_void_ticket(t);
    return 0;
  }
  lph_proc *lp = t->proc;
  lua_settop(L, 1);
  lph_slot_set(t->ctx, L, t->slot);
  lph_task_becomes(t, still_waits ? LPH_CANCELLED : LPH_FINISHED);
  lph_wait_drop(t);
  if (lph_put_off(t) < 0) return 0; /* no memory: it is freed when the process ends */
  if (lp && lp->p && lp->listens) ph_ready(lp->p); /* t may have been woken for a message */
  return 0;
}

/* stack: task */
static int make_guard(lua_State *L) {
  lph_task *t = lua_touserdata(L, 1);
  lph_task **guard = lua_newuserdatauv(L, sizeof(lph_task *), 1);
  *guard = NULL;
  lua_pushthread(t->L);
  lua_xmove(t->L, L, 1);
  lua_setiuservalue(L, -2, 1);
  if (luaL_newmetatable(L, LPH_GUARD)) {
    lua_pushcfunction(L, guard_gc);
    lua_setfield(L, -2, "__gc");
  }
  lua_setmetatable(L, -2);
  lph_void_ticket(t);
  *guard = t;
  t->guard = guard;
  return 1;
}

void lph_push_guard(lua_State *L, lph_task *t) {
  luaL_checkstack(L, 2, NULL);
  luaL_checkstack(t->L, 1, NULL);
  lua_pushcfunction(L, make_guard);
  lua_pushlightuserdata(L, t);
  if (lua_pcall(L, 1, 1, 0) == LUA_OK) return;
  lph_wait_drop(t);
  lua_error(L);
}
