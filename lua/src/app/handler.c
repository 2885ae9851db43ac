/* Passes the scheduler's calls on to lua/phub/app/once, whose modules are loaded when first needed.
 */
#include "app/app.h"
#include "hub/host/hub.h"
#include "hub/host/once.h"
#include "hubs/hubs.h"
#include "process/once.h"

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

/* ---- Messages to a server */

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

static int push_dispatch(lua_State *L, lph_task *t, int module, int state, int value) {
  enum { ARGUMENTS = 9 };
  ph_msg *m = t->request;
  push_function(L, "phub.app.once", "dispatch");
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
    lph_slot_push(t->ctx, L, lph_rare_of(t->proc)->instance);
  else
    lua_pushnil(L);
  lua_rotate(L, state + 1, 1 + ARGUMENTS);
  lua_settop(L, state + 1 + ARGUMENTS);
  t->dispatched = true;
  return ARGUMENTS;
}

static int push_interruption(lua_State *L, lph_task *t) {
  t->proc->intercepted = false;
  push_function(L, "phub.app.once", "interrupted");
  lph_unpack_bytes(t->ctx, L, t->stop);
  ph_bytes_unref(t->ctx->env, t->stop);
  t->stop = NULL;
  return 1;
}

static int keep_args(lua_State *L, lph_proc *lp, int idx) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  const ph_child *c = lph_child_self(ctx);
  ph_buf *b = &ctx->packed;
  if (!c || !ph_child_spec(c)->exactly_once) return 0;
  ph_buf_reset(b);
  int err = lph_foreign(ctx, lp) ? lph_pack(ctx, L, idx, b, NULL, 0) : PH_ENOMEM;
  if (err) return err;
  lph_rare_of(lp)->args = b->oom ? NULL : ph_bytes_new(ctx->env, ph_buf_at(b), ph_buf_size(b));
  return lph_rare_of(lp)->args ? 0 : PH_ENOMEM;
}

/* ---- Functions that a callback calls */

static int returned(lua_State *L, int, lua_KContext) {
  return lua_gettop(L);
}

static int intercept(lua_State *L, const char *name, lua_CFunction f) {
  int nargs = lua_gettop(L);
  push_function(L, "phub.app.once.effects.intercept", name);
  f ? lph_pushfunction(lph_get(L), L, f) : lua_pushnil(L);
  lua_rotate(L, 1, 2);
  lua_callk(L, nargs + 1, LUA_MULTRET, 0, returned);
  return returned(L, LUA_OK, 0);
}

/* Completes the timeout on the top if the child is suspended. The module that knows is loaded only
 * after some child was. */
static void explain_timeout(lua_State *L, const ph_hub *h, int child) {
  size_t n;
  const char *id = ph_hub_id(h, &n);
  int err = lua_gettop(L);
  if (lua_checkstack(L, 6) && lua_getfield(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE) == LUA_TTABLE &&
      lua_getfield(L, -1, "phub.app.once.suspensions") == LUA_TTABLE) {
    lua_getfield(L, -1, "explain");
    lua_pushvalue(L, err);
    lua_pushlstring(L, id, n);
    lua_pushvalue(L, child);
    lua_call(L, 3, 0);
  }
  lua_settop(L, err);
}

const lph_once_handler lph_app_handler = {.push_dispatch = push_dispatch,
                                          .push_interruption = push_interruption,
                                          .keep_args = keep_args,
                                          .intercept = intercept,
                                          .explain_timeout = explain_timeout};
