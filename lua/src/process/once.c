#include "process/once.h"

#include <string.h>

#include "hub/host/hub.h"

/* ---- Without the application layer. No child has `exactly_once` then, but another node may send a
 * call with a key. */

static int ignore_message(lua_State *L, lph_task *t, int, int state, int) {
  ph_logf(t->ctx->env, PH_LOG_WARN, "a message is ignored: %s", LPH_NO_APP);
  lua_settop(L, state);
  return -1;
}

static int refuse_call(lua_State *L, const char *, lua_CFunction) {
  return luaL_error(L, "%s", LPH_NO_APP);
}

static void leave_timeout(lua_State *, const ph_hub *, int) {}

static const lph_once_handler absent = {
    .push_dispatch = ignore_message, .intercept = refuse_call, .explain_timeout = leave_timeout};

const lph_once_handler *lph_once = &absent;

void lph_once_register(const lph_once_handler *handler) {
  lph_once = handler;
}

bool lph_once_is_registered(void) {
  return lph_once != &absent;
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

/* Without memory nothing is kept, and the next flush fails. */
void lph_once_saved(lph_proc *lp, const void *state, size_t n) {
  const ph_env *env = lph_proc_ctx(lp)->env;
  lph_rare *rare = lph_rare_of(lp);
  if (rare->saved && ph_same(rare->saved->data, rare->saved->len, state, n)) return;
  ph_bytes_unref(env, rare->saved);
  rare->saved = ph_bytes_new(env, state, n);
}

void lph_once_release(lph_proc *lp) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  lph_rare *rare = lph_rare_of(lp);
  if (!rare) return;
  ph_bytes_unref(ctx->env, rare->saved);
  lph_slot_drop(ctx, rare->instance);
  ph_bytes_unref(ctx->env, rare->args);
  rare->saved = rare->args = NULL;
  rare->instance = 0;
  lp->has_records = false;
}

/* ---- Functions that a callback calls */

int lph_unordered_next(lua_State *L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 2);
  if (lua_next(L, 1)) return 2;
  lua_pushnil(L);
  return 1;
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

void lph_once_begin(lph_ctx *ctx) {
  ctx->has_once = true;
  ctx->sys->interrupt = interrupt;
}
