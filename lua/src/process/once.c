#include "process/once.h"

#include <string.h>

#include "hub/host/hub.h"

static void push_function(lua_State *L, const char *module, const char *name) {
  luaL_checkstack(L, 14, NULL);
  lua_getfield(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
  if (lua_getfield(L, -1, module) != LUA_TTABLE) {
    lua_pop(L, 1);
    lua_getglobal(L, "require");
    lua_pushstring(L, module);
    lua_call(L, 1, 1);
  }
  lua_getfield(L, -1, name);
  lua_replace(L, -3);
  lua_pop(L, 1);
}

static lph_rare *rare_of(const lph_proc *lp) {
  return lp->foreign ? PH_CONTAINER(lp->foreign, lph_rare, foreign) : NULL;
}

/* ---- Messages to a server */

bool lph_is_keys_timer(lph_ctx *ctx, lua_State *L, ph_msg *m) {
  size_t n;
  if (lph_msg_push(ctx, L, m, false)) return false;
  const char *name = lua_tolstring(L, -1, &n);
  bool is_it = ph_same(name, n, LPH_KEYS_TIMER, sizeof LPH_KEYS_TIMER - 1);
  lua_pop(L, 1);
  return is_it;
}

bool lph_is_ended_state(const lph_proc *lp, const ph_msg *m) {
  const uint8_t nil = 0xc0;
  return lp->p->exactly_once && m->cls == PH_C_ALTER && m->len > 0 && m->data[0] == nil;
}

static const char *name_of(const ph_msg *m) {
  switch ((ph_class)m->cls) {
  case PH_C_CALL:
    return "handle_call";
  case PH_C_CAST:
    return "handle_cast";
  case PH_C_TIMER:
    return "timer";
  case PH_C_SAVE:
    return "save";
  case PH_C_STOP:
    return "stop";
  default:
    return "handle_info";
  }
}

/* gen_server.stop has a reason. The hub's stop has its cause as the value. */
static bool push_stop(lph_ctx *ctx, lua_State *L, ph_msg *m) {
  if (m->len > 0 && !m->reason) {
    lua_pushliteral(L, "shutdown");
    return lph_msg_push(ctx, L, m, true) == 0;
  }
  lph_unpack_bytes(ctx, L, m->reason ? m->reason : ph_reason_get(ctx->sys, PH_REASON_NORMAL));
  lua_pushnil(L);
  return true;
}

/* Pushes `value` and `from`. */
static bool push_request(lph_proc *lp, lua_State *L, ph_msg *m, int value) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  if (m->cls == PH_C_STOP) return push_stop(ctx, L, m);
  if (value) {
    lua_pushvalue(L, value);
  } else if (m->cls == PH_C_SAVE) {
    lua_pushnil(L);
  } else if (m->cls == PH_C_CALL || m->cls == PH_C_CAST) {
    if (lph_msg_push(ctx, L, m, true)) return false;
  } else if (!lph_push_event(ctx, L, m, true)) {
    return false;
  }
  if (m->cls == PH_C_TIMER) lph_timer_add_note(L, lp);
  lph_push_pid(L, m->cls == PH_C_CALL ? m->ref : 0);
  return true;
}

int lph_push_dispatch(lua_State *L, lph_task *t, int module, int state, int value) {
  enum { ARGUMENTS = 9 };
  ph_msg *m = t->request;
  push_function(L, "phub.once", "dispatch");
  lua_pushstring(L, name_of(m));
  lua_pushvalue(L, module);
  lua_pushvalue(L, state);
  if (!push_request(t->proc, L, m, value)) {
    ph_logf(t->ctx->env, PH_LOG_WARN, "a malformed message from another node is ignored");
    lua_settop(L, state);
    return -1;
  }
  bool is_envelope = lph_is_envelope(t->ctx, L, -2);
  lua_pushboolean(L, m->needs);
  lua_pushboolean(L, m->by_id);
  lua_pushboolean(L, is_envelope);
  if (t->proc->has_records)
    lph_slot_push(t->ctx, L, rare_of(t->proc)->instance);
  else
    lua_pushnil(L);
  lua_rotate(L, state + 1, 1 + ARGUMENTS);
  lua_settop(L, state + 1 + ARGUMENTS);
  t->dispatched = true;
  return ARGUMENTS;
}

/* Without memory nothing is kept, and the next flush fails. */
void lph_once_saved(lph_proc *lp, const void *state, size_t n) {
  const ph_env *env = lph_proc_ctx(lp)->env;
  lph_rare *rare = rare_of(lp);
  if (rare->saved && ph_same(rare->saved->data, rare->saved->len, state, n)) return;
  ph_bytes_unref(env, rare->saved);
  rare->saved = ph_bytes_new(env, state, n);
}

void lph_once_release(lph_proc *lp) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  lph_rare *rare = rare_of(lp);
  if (!rare) return;
  ph_bytes_unref(ctx->env, rare->saved);
  lph_slot_drop(ctx, rare->instance);
  ph_bytes_unref(ctx->env, rare->args);
  rare->saved = rare->args = NULL;
  rare->instance = 0;
  lp->has_records = false;
}

/* ---- Functions that a callback calls */

static int returned(lua_State *L, int status, lua_KContext k) {
  (void)status, (void)k;
  return lua_gettop(L);
}

int lph_intercept(lua_State *L, const char *name, lua_CFunction f) {
  int nargs = lua_gettop(L);
  push_function(L, "phub.once.effects.intercept", name);
  f ? lph_pushfunction(lph_get(L), L, f) : lua_pushnil(L);
  lua_rotate(L, 1, 2);
  lua_callk(L, nargs + 1, LUA_MULTRET, 0, returned);
  return returned(L, LUA_OK, 0);
}

/* ---- Links */

/* The hub's own exit is no failure of the callback. Further exits must not kill the process while
 * it records the first one. */
static bool interrupt(ph_proc *p, ph_pid from, ph_bytes *reason) {
  lph_proc *lp = p->data;
  if (from == lp->parent || p->killed || lp->phase != LPH_G_RUN) return false;
  if (p->interrupted) return true;
  if (!lp->intercepted || lp->exit_reason) return false;
  lp->exit_reason = ph_bytes_ref(reason);
  p->interrupted = true;
  ph_ready(p);
  return true;
}

int lph_push_interruption(lua_State *L, lph_task *t) {
  t->proc->intercepted = false;
  push_function(L, "phub.once", "interrupted");
  lph_unpack_bytes(t->ctx, L, t->stop);
  ph_bytes_unref(t->ctx->env, t->stop);
  t->stop = NULL;
  return 1;
}

void lph_once_begin(lph_ctx *ctx) {
  ctx->has_once = true;
  ctx->sys->interrupt = interrupt;
}
