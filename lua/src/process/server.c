/* gen_servers as processes: between messages a server holds the slots of its state and its module,
 * and no coroutine. A turn takes one from the pool and handles messages in it until the mailbox is
 * empty or the turn's time is over; it keeps it only while a callback waits. */
#include <string.h>

#include "hub/host/state.h"
#include "process/callback_timeout.h"
#include "process/conversion.h"
#include "process/gate.h"
#include "process/handover.h"
#include "process/migrate.h"
#include "process/observe.h"
#include "process/once.h"
#include "process/outbox.h"
#include "process/reply.h"
#include "process/results.h"
#include "process/save.h"
#include "values/advice.h"

enum { TURN_US = 500, UNTIMED = 8 };

/* the stack of a server's coroutine */
enum { AT_MSGH = 1, AT_TASK, AT_MODULE, AT_STATE };

const char lph_noreply_key = 0;
static const char modules_key = 0;

static int serve(lua_State *L, lph_task *t);
static const char *callback_of(lph_proc *lp, const ph_msg *m);

/* ---- Modules
 * -------------------------------------------------------------------------------------- */

static lph_module *module_new(lph_ctx *ctx, lua_State *L, int idx, uint32_t version) {
  lua_pushvalue(L, idx);
  uint32_t slot = lph_slot_new(ctx, L);
  lph_module *m = ph_alloc(ctx->env, sizeof *m);
  if (!m) {
    lph_slot_drop(ctx, slot);
    luaL_error(L, "not enough memory");
  }
  *m = (lph_module){.slot = slot, .version = version};
  return m;
}

/* The record of the module table at idx, a reference more; raises. If the table's state_version has
 * changed, servers that run keep the old record, since their states have the old version. */
static lph_module *module_get(lph_ctx *ctx, lua_State *L, int idx) {
  const void *ptr = lua_topointer(L, idx);
  uint32_t version = lph_module_version(L, idx);
  if (ctx->module && ctx->module_ptr == ptr && ctx->module->version == version) {
    ctx->module->refs++;
    return ctx->module;
  }
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &modules_key) != LUA_TTABLE) {
    lua_pop(L, 1);
    lua_newtable(L);
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &modules_key);
  }
  lua_pushvalue(L, idx);
  if (lua_rawget(L, -2) != LUA_TLIGHTUSERDATA ||
      ((const lph_module *)lua_touserdata(L, -1))->version != version) {
    lua_pop(L, 1);
    lua_pushvalue(L, idx);
    lua_pushboolean(L, 0);
    lua_rawset(L, -3); /* room for the key: from here on nothing fails half-way */
    lua_pushlightuserdata(L, module_new(ctx, L, idx, version));
    lua_pushvalue(L, idx);
    lua_pushvalue(L, -2);
    lua_rawset(L, -4);
  }
  ctx->module = lua_touserdata(L, -1);
  ctx->module_ptr = ptr;
  lua_pop(L, 2);
  ctx->module->refs++;
  return ctx->module;
}

static void module_put(lph_ctx *ctx, lph_module *m) {
  if (--m->refs) return;
  if (ctx->module == m) ctx->module = NULL;
  if (!ctx->closing) {
    lua_State *L = ctx->service;
    lua_checkstack(L, 4);
    lua_rawgetp(L, LUA_REGISTRYINDEX, &modules_key);
    lph_slot_push(ctx, L, m->slot);
    lua_pushvalue(L, -1);
    bool is_current = lua_rawget(L, -3) != LUA_TNIL && lua_touserdata(L, -1) == m;
    lua_pop(L, 1);
    lua_pushnil(L);
    is_current ? lua_rawset(L, -3) : lua_pop(L, 2);
    lua_pop(L, 1);
    lph_slot_drop(ctx, m->slot);
  }
  ph_free(ctx->env, m);
}

void lph_server_release(lph_proc *lp) {
  lph_timers_end(lp);
  lph_timeout_release(lp);
  if (lp->foreign) lph_once_release(lp);
  module_put(lph_proc_ctx(lp), lp->module);
  lph_slot_drop(lph_proc_ctx(lp), lp->state);
  lp->module = NULL;
  lp->state = 0;
}

/* ---- What a callback returned
 * ----------------------------------------------------------------------- */

static bool is_stopping(lph_ctx *ctx, lua_State *L, int idx) {
  if (!lua_istable(L, idx) || !lua_getmetatable(L, idx)) return false;
  bool yes = lua_topointer(L, -1) == ctx->stopping;
  lua_pop(L, 1);
  return yes;
}

/* What init ends with is the result of `start`, if that waits still. */
static bool starter_waits(const lph_task *t) {
  if (t->proc->phase != LPH_G_INIT) return false;
  return !t->starter || ph_waiter_find(t->ctx->sys, t->starter);
}

/* An error of phub's about what a callback did; becomes the reason it stops with. */
static void fail(lua_State *L, lph_task *t, const char *where, const char *what) {
  lua_createtable(L, 3, 0);
  lua_pushliteral(L, "error");
  lua_rawseti(L, -2, 1);
  lua_pushfstring(L, "%s: %s", where, what);
  lua_rawseti(L, -2, 2);
  lua_pushliteral(L, "");
  lua_rawseti(L, -2, 3);
  t->stop = lph_error_reason(t->ctx, L, t->self, starter_waits(t));
  lua_pop(L, 1);
}

/* The reason at idx; one that cannot travel is an error at `where`, the name of what gave it. */
static void stop_with(lua_State *L, lph_task *t, int idx, const char *where) {
  char path[LPH_PATH] = "reason";
  int err;
  t->stop = lph_pack_reason(t->ctx, L, idx, path, sizeof path, &err);
  if (!t->stop) fail(L, t, where, path);
}

/* One that cannot travel is the caller's to hear of: the server has done nothing wrong yet. */
static void send_reply(lua_State *L, const lph_task *t, int idx) {
  if (lph_reply(t->ctx, L, idx, t->request->ref)) lua_pop(L, 1);
}

/* gen_server.stopping's result at idx */
static void take_stopping(lua_State *L, lph_task *t, int idx, bool may_reply) {
  if (may_reply) {
    lua_rawgeti(L, idx, 3);
    bool replies = lua_toboolean(L, -1);
    lua_rawgeti(L, idx, 2);
    replies = replies && lua_touserdata(L, -1) != &lph_noreply_key;
    if (replies) send_reply(L, t, lua_gettop(L));
    lua_pop(L, 2);
  }
  lua_rawgeti(L, idx, 1);
  stop_with(L, t, lua_gettop(L), "gen_server.stopping");
  lua_pop(L, 1);
}

static void set_state(lua_State *L, const lph_task *t, int idx) {
  lua_copy(L, idx, AT_STATE);
  lua_pushvalue(L, idx);
  lph_slot_set(t->ctx, L, t->proc->state);
}

static void take_state(lua_State *L, lph_task *t, int idx) {
  if (lua_isnil(L, idx) || lua_rawequal(L, idx, AT_STATE)) return;
  if (is_stopping(t->ctx, L, idx))
    take_stopping(L, t, idx, false);
  else
    set_state(L, t, idx);
}

/* What is to outlive this instance is at idx. Nobody may hear of a state that is not kept. */
static void save(lua_State *L, lph_task *t, int idx) {
  char path[LPH_PATH] = "state";
  if (lph_is_conversion(t->request) && !lph_convert(L, t, idx)) return;
  t->proc->unsaved = lph_save(L, t->proc, idx, path, sizeof path) != 0;
  if (!t->proc->unsaved) return;
  ph_bytes_unref(t->ctx->env, t->stop);
  fail(L, t, "a durable child cannot save its state", path);
}

/* True if the value at idx is the work of the module's alter_handover_state. One that it may only
 * have passed on is a saved state, which must not be ignored even if it is no table. */
static bool is_altered(lua_State *L, const lph_task *t, int idx) {
  if (!lua_istable(L, idx) && lua_type(L, idx) == t->given_type) return false;
  bool has_callback = lph_get_callback(L, AT_MODULE, "alter_handover_state");
  lua_pop(L, 1);
  return has_callback;
}

/* True if a callback of the module has returned another value than the state in the place of a new
 * one. */
static bool has_new_state(lua_State *L, const lph_task *t) {
  const ph_msg *m = t->request;
  int at = m->cls == PH_C_CALL ? AT_STATE + 2 : AT_STATE + 1;
  if (t->dispatched || lua_isnil(L, at) || lua_rawequal(L, at, AT_STATE)) return false;
  if (m->cls == PH_C_SAVE || m->cls == PH_C_CAPTURE) return false;
  return !ph_msg_hands_over(m) || is_altered(L, t, at);
}

/* The string at idx if it is a tag that OTP's callbacks return, and this one may have meant so. */
static const char *otp_tag(lua_State *L, const lph_task *t, int idx) {
  const char *tag = lua_type(L, idx) == LUA_TSTRING ? lua_tostring(L, idx) : "";
  bool is_tag = strcmp(tag, "noreply") == 0 ||
                strcmp(tag, t->request->cls == PH_C_CALL ? "reply" : "ok") == 0;
  return is_tag ? tag : NULL;
}

/* True for a list of the shape { tag, state }, or { tag, reply, new state } after a call. */
static bool is_tuple(lua_State *L, const lph_task *t, int idx) {
  lua_Unsigned length = lua_rawlen(L, idx);
  if (length != 2) return length == 3 && t->request->cls == PH_C_CALL;
  lua_rawgeti(L, idx, 2);
  bool ends_with_state = lua_rawequal(L, -1, AT_STATE);
  lua_pop(L, 1);
  return ends_with_state;
}

/* Warns of `return "reply", value` and `return { "noreply", state }`, which may be meant. `type`:
 * of the first result. */
static void check_for_tag(lua_State *L, const lph_task *t, int type) {
  int first = AT_STATE + 1, second = AT_STATE + 2;
  const char *tag = NULL;
  if (type == LUA_TSTRING) {
    if (!lua_isnil(L, second)) tag = otp_tag(L, t, first);
  } else if (is_tuple(L, t, first)) {
    lua_rawgeti(L, first, 1);
    tag = otp_tag(L, t, -1); /* anchored by the table */
    lua_pop(L, 1);
  }
  if (!tag) return;
  lua_pushvalue(L, AT_MODULE);
  lua_pushstring(L, callback_of(t->proc, t->request));
  lua_pushstring(L, tag);
  lph_advise(L, "server_returns_tag", 3);
}

/* Those of handle_call, handle_cast and handle_info. */
static void take_own_results(lua_State *L, lph_task *t, bool has_state) {
  int first = AT_STATE + 1, second = AT_STATE + 2;
  if (t->request->cls != PH_C_CALL && !has_state) return;
  int type = lua_type(L, first);
  if (type == LUA_TSTRING || type == LUA_TTABLE) check_for_tag(L, t, type);
  if (t->request->cls != PH_C_CALL) {
    take_state(L, t, first);
  } else if (type == LUA_TTABLE && is_stopping(t->ctx, L, first)) {
    take_stopping(L, t, first, true);
  } else {
    bool is_noreply = type == LUA_TLIGHTUSERDATA && lua_touserdata(L, first) == &lph_noreply_key;
    if (!is_noreply) send_reply(L, t, first);
    if (has_state) take_state(L, t, second);
  }
}

/* At least two results follow AT_STATE. has_state: what has_new_state has returned for them. */
static void take_results(lua_State *L, lph_task *t, bool has_state) {
  int first = AT_STATE + 1, second = AT_STATE + 2;
  if (t->dispatched) {
    take_state(L, t, first);
    take_state(L, t, second);
  } else if (t->request->cls == PH_C_SAVE) {
    save(L, t, first);
  } else if (t->request->cls == PH_C_CAPTURE) {
    lph_hand_over(t->proc, L, first, t->request->ref);
  } else if (ph_msg_hands_over(t->request)) {
    take_state(L, t, first);
    if (t->stop) {
      lph_handover_failed(t->ctx, t->request->ref, ph_bytes_ref(t->stop));
      lph_report_refusal(t->proc, t->request);
    } else {
      lph_timers_take(L, t->proc, t->request);
      lph_handed_over(t->proc, t->request);
    }
  } else {
    take_own_results(L, t, has_state);
  }
}

/* ---- Callbacks */

static bool failed(int status) {
  return status != LUA_OK && status != LUA_YIELD;
}

/* the reason for the error that a callback's pcall has returned, on the top; owned */
static ph_bytes *reason_of_failure(lua_State *L, const lph_task *t, int status) {
  lph_failure(L, status);
  return lph_error_reason(t->ctx, L, t->self, starter_waits(t));
}

/* upvalues: the callback's name, the module */
static int no_callback(lua_State *L) {
  char place[LPH_PLACE] = "?";
  int module = lua_upvalueindex(2);
  if (lua_getfield(L, module, "init") == LUA_TFUNCTION) lph_place(L, -1, place);
  lph_push_module_name(L, module);
  return luaL_error(L, "the module%s has no function %s (its init is at %s)", lua_tostring(L, -1),
                    lua_tostring(L, lua_upvalueindex(1)), place);
}

static int end_process(lua_State *, int, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  ph_bytes_unref(t->ctx->env, t->proc->exit_reason);
  t->proc->exit_reason = t->stop;
  t->stop = NULL;
  return 0;
}

/* Links and monitors hear of the end only after the messages that the server has sent. */
static int terminated(lua_State *L, int status, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  lph_proc *lp = t->proc;
  lph_callback_ends(t);
  if (failed(status)) {
    ph_bytes_unref(t->ctx->env, t->stop);
    t->stop = reason_of_failure(L, t, status);
  } else if (lp->p->saves && !lp->unsaved) {
    ph_hub_replied(lp->p);
  }
  if (lph_has_held_effects(lp) && lph_must_hold(t->ctx) && !lph_exiting(t->ctx))
    return lph_await_commit(L, t->ctx, PH_NEVER, end_process);
  return end_process(L, status, k);
}

/* t->stop says why; it ends once terminate has returned */
static int terminate(lua_State *L, lph_task *t) {
  lph_proc *lp = t->proc;
  lp->phase = LPH_G_TERM;
  ph_ending(lp->p, t->stop, false);
  lua_settop(L, AT_STATE);
  int status = LUA_OK;
  if (!lp->ended && lph_get_callback(L, AT_MODULE, "terminate")) {
    lua_pushvalue(L, AT_STATE);
    lph_unpack_bytes(t->ctx, L, t->stop);
    int nargs = t->ctx->taps ? lph_tap_callback(L, t, 2) : 2;
    lph_callback_begins(t);
    status = lua_pcallk(L, nargs, 0, AT_MSGH, (lua_KContext)t, terminated);
  }
  return terminated(L, status, (lua_KContext)t);
}

static int terminate_body(lua_State *L) {
  return terminate(L, lua_touserdata(L, AT_TASK));
}

static void drop_message(lph_task *t) {
  ph_msg_free(t->ctx->sys, t->request);
  t->request = NULL;
  t->dispatched = false;
  lph_callback_ends(t);
}

static int went_on(lua_State *L, int status, lua_KContext k);

/* Whatever the callback has changed is saved, by the function that a move would call. true: that
 * has run, and *status says how. */
static bool saves(lua_State *L, lph_task *t, int *status) {
  lua_settop(L, AT_STATE);
  if (!lph_get_callback(L, AT_MODULE, "prepare_handover_state")) {
    save(L, t, AT_STATE);
    return false;
  }
  t->request = ph_msg_bytes(t->ctx->sys, PH_C_SAVE, NULL, 0);
  if (!t->request) luaL_error(L, "not enough memory");
  lua_pushvalue(L, AT_STATE);
  lph_callback_begins(t);
  *status = lua_pcallk(L, 1, 2, AT_MSGH, (lua_KContext)t, went_on);
  return true;
}

/* The callback has raised the error on the top. The server goes on with the state that it has. */
static void handover_raised(lua_State *L, lph_task *t, int status) {
  ph_ref from = t->request->ref; /* 0: no caller waits, as in a merge after a partition */
  bool needs_other_code = t->proc->p->saves && lph_needs_migration(t->proc, t->request);
  bool is_awaited = from && ph_is_awaited(t->ctx->sys, from);
  lph_failure(L, status);
  ph_bytes *reason = lph_error_reason(t->ctx, L, 0, is_awaited || needs_other_code);
  if (needs_other_code)
    ph_hub_cannot_migrate(t->proc->p, reason, lph_is_state_newer(t->proc, t->request));
  lph_handover_failed(t->ctx, from, reason);
  lph_report_refusal(t->proc, t->request);
}

/* An earlier callback may have replaced the state by accident. The error is on the top. */
static void check_failed_state(lua_State *L, const lph_task *t) {
  if (!lua_checkstack(L, 4)) return;
  lua_pushvalue(L, AT_MODULE);
  lua_pushstring(L, callback_of(t->proc, t->request));
  lua_pushvalue(L, AT_STATE);
  lua_pushvalue(L, -4);
  lph_advise(L, "server_fails", 4);
}

/* true: the next message; false: the turn is over (then *out is what the body returns) */
static bool handled(lua_State *L, lph_task *t, int status, int *out) {
  lph_proc *lp = t->proc;
  bool has_state = !failed(status) && has_new_state(L, t);
  if (has_state)
    status = lph_interpret_results(L, t, callback_of(lp, t->request), AT_MSGH, AT_MODULE, AT_STATE);
  bool changes = lp->p->saves && !failed(status) && t->request->cls != PH_C_SAVE && !t->dispatched;
  if (failed(status)) lp->unsaved = true;
  if (failed(status) && lp->exit_reason) { /* process.exit, where it could only raise */
    t->stop = lp->exit_reason;
    lp->exit_reason = NULL;
  } else if (failed(status) && lp->p->killed) { /* so has process.kill of itself */
    drop_message(t);
    *out = 0;
    return false;
  } else if (failed(status) && ph_msg_hands_over(t->request)) {
    handover_raised(L, t, status);
  } else if (failed(status) && lph_is_conversion(t->request) && !lp->p->saves) {
    lph_conversion_raised(L, t, status);
  } else if (failed(status)) {
    check_failed_state(L, t);
    t->stop = reason_of_failure(L, t, status);
  } else {
    take_results(L, t, has_state);
  }
  /* An instance that refuses the saved state must not replace it with the state from `init`. */
  if (t->stop && t->request->ref && ph_msg_hands_over(t->request)) changes = false;
  drop_message(t);
  if (changes && t->stop) ph_ending(lp->p, t->stop, true);
  if (changes && saves(L, t, &status)) return handled(L, t, status, out);
  lua_settop(L, AT_STATE);
  if (!t->stop) return true;
  *out = terminate(L, t);
  return false;
}

static int went_on(lua_State *L, int status, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  int out;
  return handled(L, t, status, &out) ? serve(L, t) : out;
}

/* A link that a detached server has made to its starter is like any other. */
static bool is_parents_signal(const lph_proc *lp, const ph_msg *exit) {
  if (exit->from != lp->parent) return false;
  return !lp->detached || lp->attached || exit->ref == PH_SENT_SIGNAL;
}

/* the callback's name, or NULL for messages that are not for callbacks */
static const char *callback_of(lph_proc *lp, const ph_msg *m) {
  switch ((ph_class)m->cls) {
  case PH_C_CALL:
    return "handle_call";
  case PH_C_CAST:
    return "handle_cast";
  case PH_C_STOP:
    return lp->p->exactly_once ? "terminate" : NULL;
  case PH_C_EXIT:
    return m->ref == PH_FINAL_SIGNAL || is_parents_signal(lp, m) ? NULL : "handle_info";
  case PH_C_CAPTURE:
  case PH_C_SAVE:
    return "prepare_handover_state";
  case PH_C_ALTER:
  case PH_C_MERGE:
    return "alter_handover_state";
  default:
    return "handle_info";
  }
}

/* The module has no callback for it: the whole state is handed over, and takes the place of that of
 * the next instance. One that has worked, too, keeps its own. */
static void hand_over_whole(lua_State *L, lph_task *t) {
  ph_msg *m = t->request;
  int top = lua_gettop(L);
  if (m->cls == PH_C_CAPTURE) {
    lph_hand_over(t->proc, L, AT_STATE, m->ref);
    return;
  }
  bool takes = m->cls == PH_C_ALTER;
  if (takes && lph_msg_push(t->ctx, L, m, true)) {
    t->proc->unsaved = true;
    lph_handover_failed(t->ctx, m->ref, ph_bytes_ref(ph_reason_get(t->ctx->sys, PH_REASON_NOMEM)));
  } else {
    if (takes) lph_take_sharing(L, t->proc, m);
    if (takes) take_state(L, t, top + 1);
    if (takes) lph_timers_take(L, t->proc, m);
    lph_handed_over(t->proc, m);
  }
  lua_settop(L, top);
}

static bool is_for_dispatcher(lua_State *L, const lph_task *t) {
  return t->proc->p->exactly_once ||
         (t->request->cls == PH_C_TIMER && lph_is_keys_timer(t->ctx, L, t->request));
}

/* Pushes the callback for t->request and its arguments. Their number, or -1: nothing to call. */
static int push_callback(lua_State *L, lph_task *t, const char *name) {
  lph_ctx *ctx = t->ctx;
  ph_msg *m = t->request;
  bool request = m->cls == PH_C_CALL || m->cls == PH_C_CAST;
  if (m->cls == PH_C_CAPTURE && !t->proc->p->held) return -1; /* nobody waits for it any more */
  if (m->cls == PH_C_MARK) {
    ph_marked(t->proc->p);
    return -1;
  }
  if (m->cls == PH_C_TIMER && !lph_timer_fires(L, t->proc, m)) return -1;
  if (ph_msg_hands_over(m)) {
    if (lph_declines_state(t->proc, m)) return -1;
    lph_timers_alter(t->proc);
    if (lph_is_ended_state(t->proc, m)) {
      hand_over_whole(L, t);
      return -1;
    }
  } else if (t->proc->p->saves && is_for_dispatcher(L, t)) {
    return lph_once->push_dispatch(L, t, AT_MODULE, AT_STATE, 0);
  }
  if (!lph_push_migration(L, t) && !lph_get_callback(L, AT_MODULE, name)) {
    lua_pop(L, 1);
    if (m->cls == PH_C_SAVE) {
      save(L, t, AT_STATE);
      return -1;
    }
    if (ph_msg_hands_over(m)) {
      hand_over_whole(L, t);
      return -1;
    }
    if (!request) {
      ph_logf(ctx->env, PH_LOG_DEBUG, "a gen_server without handle_info ignores a message");
      if (m->cls != PH_C_INFO && m->cls != PH_C_TIMER) return -1;
      lua_pushvalue(L, AT_MODULE);
      lph_advise(L, "server_drops", 1);
      return -1;
    }
    lua_pushstring(L, name);
    lua_pushvalue(L, AT_MODULE);
    lua_pushcclosure(L, no_callback, 2);
  }
  lua_pushvalue(L, AT_STATE);
  if (m->cls == PH_C_CAPTURE || m->cls == PH_C_SAVE) return 1;
  bool ok = request ? lph_msg_push(ctx, L, m, true) == 0 : lph_push_event(ctx, L, m, true);
  if (!ok) {
    ph_logf(ctx->env, PH_LOG_WARN, "a malformed message from another node is ignored");
    lua_pop(L, 2);
    return -1;
  }
  if (ph_msg_hands_over(m)) {
    lph_take_sharing(L, t->proc, m);
    t->given_type = (int8_t)lua_type(L, -1);
  }
  if (request && m->by_id && lph_is_envelope(ctx, L, -1) && !lph_take_state_request(ctx, L))
    return lph_once->push_dispatch(L, t, AT_MODULE, AT_STATE, lua_gettop(L));
  if (m->cls != PH_C_CALL) return 2;
  lph_push_pid(L, m->ref);
  return 3;
}

/* The clock costs a tenth of a quick callback. So in a flood of published messages it is read after
 * the 1st, 2nd, 4th and every 8th one. A child reads it each time: its lease may be over. */
static bool turn_is_over(const lph_task *t, unsigned count) {
  const ph_proc *p = t->proc->p;
  const ph_msg *next = ph_unread(p, NULL);
  if (!next) return false;
  bool looks = count <= 2 || count == 4 || count % UNTIMED == 0;
  if (!looks && next->form == PH_F_SHARED && !p->parent) return false;
  return ph_now(t->ctx->env) >= t->until;
}

static int serve_committed(lua_State *L, int, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  if (t->err == PH_ENOMEM) return luaL_error(L, "not enough memory");
  return serve(L, t);
}

/* After a message that needed no callback. Without a ref, another instance's state has replaced the
 * saved one. Saved subscriptions name the instance that relays their messages at the next move. */
static bool has_changed_saved_state(const lph_proc *lp, const ph_msg *m) {
  return lp->p->saves && m->cls == PH_C_ALTER &&
         (!m->ref || (ph_is_subscriber(lp->p) && !lp->unsaved));
}

/* The next instance reads its keys from the register, so they have to be there before the state is
 * handed over. */
static bool awaits_commit(lua_State *L, lph_proc *lp, ph_msg *m) {
  if (m->cls == PH_C_TIMER) return lph_timer_awaits_commit(L, lp, m);
  return m->cls == PH_C_CAPTURE && lp->has_records && lph_must_hold(lph_proc_ctx(lp));
}

/* Handles messages; in the coroutine, after each wait of a callback too. */
static int serve(lua_State *L, lph_task *t) {
  lph_proc *lp = t->proc;
  lph_ctx *ctx = t->ctx;
  unsigned count = 0;
  for (ph_msg *m; !lp->exit_reason && !lp->p->killed && (m = ph_unread(lp->p, NULL));) {
    if (lp->is_gated && !lph_gate_admit(lp)) break;
    if (lp->p->saves && awaits_commit(L, lp, m))
      return lph_await_commit(L, ctx, PH_NEVER, serve_committed);
    t->request = ph_recv(lp->p);
    if (lp->listens) lph_mail_taken(lp, t->request, NULL);
    const char *name = callback_of(lp, t->request);
    if (!name) {
      ph_bytes *reason = t->request->reason;
      t->stop = ph_bytes_ref(reason ? reason : ph_reason_get(ctx->sys, PH_REASON_NORMAL));
      drop_message(t);
      return terminate(L, t);
    }
    int nargs = push_callback(L, t, name), out, status;
    if (nargs >= 0) {
      if (ctx->taps) nargs = lph_tap_callback(L, t, nargs);
      lph_callback_begins(t);
      status = lua_pcallk(L, nargs, LPH_RESULTS, AT_MSGH, (lua_KContext)t, went_on);
      if (!handled(L, t, status, &out)) return out;
    } else {
      bool changed = has_changed_saved_state(lp, t->request);
      drop_message(t);
      if (changed && saves(L, t, &status) && !handled(L, t, status, &out)) return out;
      lua_settop(L, AT_STATE);
      if (t->stop) return terminate(L, t);
    }
    if (turn_is_over(t, ++count)) break;
  }
  return 0;
}

static int serve_body(lua_State *L) {
  return serve(L, lua_touserdata(L, AT_TASK));
}

/* ---- init
 * ------------------------------------------------------------------------------------------------
 */

static void place_of_init(lua_State *L, char place[LPH_PLACE]) {
  memcpy(place, "?", sizeof "?");
  if (lua_getfield(L, AT_MODULE, "init") == LUA_TFUNCTION) lph_place(L, -1, place);
  lua_pop(L, 1);
}

static void log_no_state(lua_State *L, const lph_task *t) {
  char place[LPH_PLACE];
  place_of_init(L, place);
  ph_logf(t->ctx->env, PH_LOG_WARN,
          "the function init at %s returned nothing; expected is a state, or nil and a reason",
          place);
}

/* What init has returned at idx in place of a state, if that is a habit from OTP. Else NULL. */
static const char *mistaken_state(lua_State *L, int idx) {
  if (lua_touserdata(L, idx) == &lph_noreply_key)
    return "init has returned gen_server.noreply. It returns the state, or nil and a reason";
  bool is_ok = lua_type(L, idx) == LUA_TSTRING && strcmp(lua_tostring(L, idx), "ok") == 0;
  if (!is_ok || lua_isnil(L, idx + 1)) return NULL;
  return "init has returned the tag \"ok\" before its state. It returns only the state";
}

/* results after AT_STATE, where init's arguments stand */
static int initialised(lua_State *L, int status, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  lph_proc *lp = t->proc;
  int first = AT_STATE + 1, second = AT_STATE + 2;
  if (failed(status)) { /* unless it is by process.exit or kill, where these could only raise */
    if (!lp->exit_reason && !lp->p->killed) t->stop = reason_of_failure(L, t, status);
  } else if (is_stopping(t->ctx, L, first)) {
    take_stopping(L, t, first, false);
  } else if (lph_is_refusal(L, first)) {
    lua_rawgeti(L, first, 1);
    stop_with(L, t, lua_gettop(L), "init");
  } else if (lua_isnil(L, first)) {
    if (lua_isnil(L, second)) {
      log_no_state(L, t);
      lua_pushstring(L, ph_err_code(PH_EBADRESULT));
      lua_replace(L, second);
    }
    stop_with(L, t, second, "init");
  } else if (mistaken_state(L, first)) {
    char place[LPH_PLACE];
    place_of_init(L, place);
    fail(L, t, place, mistaken_state(L, first));
  } else {
    lua_settop(L, first);
    lp->began_table = lua_istable(L, first);
    lp->state = lph_slot_new(t->ctx, L);
    lp->phase = LPH_G_RUN;
  }
  return 0;
}

/* stack: msgh, task, module, args */
static int init_body(lua_State *L) {
  lua_KContext k = (lua_KContext)lua_touserdata(L, AT_TASK);
  lua_getfield(L, AT_MODULE, "init");
  lua_pushvalue(L, AT_STATE);
  return initialised(L, lua_pcallk(L, 1, 2, AT_MSGH, k, initialised), k);
}

lph_proc *lph_server_new(lph_ctx *ctx, lua_State *L, ph_pid parent) {
  lph_module *m = module_get(ctx, L, 1);
  if (m->refs == 1) {
    m->implies_handover = lph_implies_handover(L, 1);
    lua_pushvalue(L, 1);
    lph_advise(L, "server_starts", 1);
  }
  lph_task *t = lph_task_get(ctx, LPH_T_PROC);
  lph_proc *lp = t ? lph_proc_new(ctx, &lph_server_bh, parent) : NULL;
  if (!lp) {
    if (t) lph_task_put(t, true);
    module_put(ctx, m);
    return NULL;
  }
  lp->module = m;
  lp->task = t;
  t->proc = lp;
  t->self = lp->p->pid;
  t->nargs = 4;
  lua_pushcfunction(t->L, init_body);
  lua_pushcfunction(t->L, lph_msgh);
  lua_pushlightuserdata(t->L, t);
  lph_slot_push(ctx, t->L, m->slot);
  lua_xmove(L, t->L, 1);
  return lp;
}

/* The task's coroutine has returned: between messages there is none. */
static void release_task(lph_proc *lp) {
  lph_task *t = lp->task;
  lp->task = NULL;
  lp->idle_since = (uint32_t)(lp->p->sys->began >> LPH_IDLE_TICK_BITS);
  lp->p->waiting_msg = !lp->p->mailbox.head; /* for topic/deliver.c */
  lph_task_put(t, true);
}

static void tell_starter(lph_task *t, ph_bytes *failure) {
  ph_sys *s = t->ctx->sys;
  ph_waiter *w = t->starter ? ph_waiter_find(s, t->starter) : NULL;
  t->starter = 0;
  if (!w) return;
  ph_msg *m = failure ? ph_msg_bytes(s, PH_C_REPLY, failure->data, failure->len) : NULL;
  ph_wake(w, failure && !m ? PH_ENOMEM : 0, m);
}

/* The reason for which init refused or died, once; owned. */
static ph_bytes *init_failure(lph_proc *lp, lph_outcome o) {
  if (lp->p->killed) return ph_bytes_ref(lp->p->killed);
  ph_bytes *reason = o.why == LPH_DIES ? lph_dead_reason(lp->task, o.status) : lp->exit_reason;
  if (o.why != LPH_DIES) lp->exit_reason = NULL;
  if (!reason) {
    reason = lp->task->stop;
    lp->task->stop = NULL;
  }
  return reason;
}

/* init has given way or returned: 1, 0, -1 as lph_server_init */
static int after_init(lph_proc *lp, lph_outcome o, ph_bytes **reason) {
  lph_task *t = lp->task;
  bool ends = lp->exit_reason || lp->p->killed;
  if (o.why == LPH_GIVES_WAY) ph_ready(lp->p);
  if (o.why == LPH_GIVES_WAY || o.why == LPH_WAITS) return 0;
  if (o.why == LPH_RETURNS && lp->phase == LPH_G_RUN && !ends) {
    lp->linked = false;
    tell_starter(t, NULL);
    release_task(lp);
    return 1;
  }
  *reason = init_failure(lp, o);
  return -1;
}

int lph_server_init(lph_proc *lp, lua_State *L, ph_bytes **reason) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  lph_task *t = lp->task;
  if (ctx->depth >= LPH_MAX_NEST) {
    ph_ready(lp->p);
    return 0;
  }
  t->hold = !lph_can_wait(L, ctx);
  bool was_running = lph_enter_process(lp->p);
  lph_outcome o = lph_resume(t, L);
  t->hold = false;
  int rc = after_init(lp, o, reason);
  lph_leave_process(lp->p, was_running);
  if (rc < 0) ph_exit(lp->p, *reason);
  return rc;
}

/* ---- The behaviour
 * ------------------------------------------------------------------------------------------ */

static ph_run resume(lph_proc *lp);

/* a fresh body on the server's coroutine: module and state go onto its stack */
static bool begin(lph_proc *lp, lua_CFunction body) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  if (!lp->task) {
    lph_task *t = lph_task_get(ctx, LPH_T_PROC);
    if (!t) return false;
    t->proc = lp;
    t->self = lp->p->pid;
    lp->task = t;
  } else {
    lph_task_becomes(lp->task, LPH_READY);
  }
  lp->task->nargs = 4;
  lua_State *L = lp->task->L;
  lua_pushcfunction(L, body);
  lua_pushcfunction(L, lph_msgh);
  lua_pushlightuserdata(L, lp->task);
  lph_slot_push(ctx, L, lp->module->slot);
  lph_slot_push(ctx, L, lp->state);
  return true;
}

/* takes the reason */
static ph_run terminate_with(lph_proc *lp, ph_bytes *reason) {
  if (!begin(lp, terminate_body)) return lph_end(lp, reason);
  lp->task->stop = reason;
  return resume(lp);
}

/* A callback has called process.exit, or died outside its pcall: terminate runs on a coroutine that
 * was closed, or on a new one. */
static ph_run terminate_anew(lph_proc *lp, ph_bytes *reason, bool dead) {
  lph_task *t = lp->task;
  lp->exit_reason = NULL;
  lph_close(t);
  drop_message(t);
  if (dead) {
    lp->task = NULL;
    lph_task_put(t, false);
  }
  ph_bytes_unref(lph_proc_ctx(lp)->env, lp->exit_reason); /* of a <close> variable */
  lp->exit_reason = NULL;
  lp->phase = LPH_G_TERM;
  lp->unsaved = true;
  return terminate_with(lp, reason);
}

static int interrupted_body(lua_State *L) {
  lph_task *t = lua_touserdata(L, AT_TASK);
  int nargs = lph_once->push_interruption(L, t);
  return went_on(L, lua_pcallk(L, nargs, 2, AT_MSGH, (lua_KContext)t, went_on), (lua_KContext)t);
}

/* A linked process has exited in a callback with exactly_once, which fails as if it had raised an
 * error. The request stays with the task. Takes the reason. */
static ph_run fail_callback(lph_proc *lp, ph_bytes *reason) {
  lp->exit_reason = NULL;
  lph_close(lp->task);
  if (!begin(lp, interrupted_body)) return lph_end(lp, reason);
  lp->task->stop = reason;
  return resume(lp);
}

static ph_run after(lph_proc *lp, lph_outcome o) {
  lph_task *t = lp->task;
  ph_bytes *reason = lp->exit_reason;
  if (o.why == LPH_WAITS || o.why == LPH_GIVES_WAY) {
    if (ph_list_empty(&t->list)) ph_list_push(&t->ctx->busy_servers, &t->list);
    return o.why == LPH_WAITS ? PH_RUN_WAIT : PH_RUN_AGAIN;
  }
  if (o.why == LPH_EXITS && !reason) return PH_RUN_WAIT; /* it was killed, and ends now */
  if (o.why == LPH_DIES) {
    ph_bytes_unref(lph_proc_ctx(lp)->env, reason);
    reason = lp->exit_reason = lph_dead_reason(t, o.status);
  }
  if (o.why == LPH_EXITS && lp->p->interrupted && lp->intercepted) return fail_callback(lp, reason);
  if (reason) {
    if (lp->phase == LPH_G_RUN) return terminate_anew(lp, reason, o.why == LPH_DIES);
    lp->exit_reason = NULL;
    return lph_end(lp, reason);
  }
  release_task(lp);
  return ph_unread(lp->p, NULL) ? PH_RUN_AGAIN : PH_RUN_WAIT;
}

static ph_run resume(lph_proc *lp) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  lph_task *t = lp->task;
  lp->p->waiting_msg = false;
  t->until = ctx->sys->began + TURN_US * 1000;
  bool init = lp->phase == LPH_G_INIT;
  lph_outcome o = lph_resume(t, lph_resumer(ctx));
  if (!init) return after(lp, o);
  ph_bytes *reason;
  int rc = after_init(lp, o, &reason);
  if (rc < 0) return lph_end(lp, reason);
  if (rc == 0) return o.why == LPH_WAITS ? PH_RUN_WAIT : PH_RUN_AGAIN;
  return ph_unread(lp->p, NULL) ? PH_RUN_AGAIN : PH_RUN_WAIT;
}

static ph_run server_run(ph_sys *, ph_proc *p) {
  lph_proc *lp = p->data;
  lph_task *t = lp->task;
  lp->held = false;
  if (lp->exit_reason && !t) { /* a coroutine of the user's called process.exit in its name */
    ph_bytes *reason = lp->exit_reason;
    lp->exit_reason = NULL;
    return terminate_with(lp, reason);
  }
  if (lp->listens) lph_tell_listeners(lp);
  if (t) {
    if (lp->exit_reason) return after(lp, (lph_outcome){.why = LPH_EXITS});
    if (!lph_is_runnable(lp, t)) return PH_RUN_WAIT;
    return lph_another_computes(lp) ? PH_RUN_AGAIN : resume(lp);
  }
  if (!ph_unread(p, NULL) || (lp->is_gated && !lph_gate_admit(lp))) return PH_RUN_WAIT;
  if (lph_another_computes(lp)) return PH_RUN_AGAIN;
  /* without memory for a coroutine the messages wait */
  return begin(lp, serve_body) ? resume(lp) : PH_RUN_AGAIN;
}

static void server_ended(ph_sys *, ph_proc *p, ph_bytes *reason) {
  lph_proc *lp = p->data;
  /* the starter hears of a failed start by its result, not by its link */
  if (lp->linked) ph_unlink(p, lp->parent);
  if (lp->task) tell_starter(lp->task, reason);
  lph_proc_release(lp);
}

const ph_behaviour lph_server_bh = {"gen_server", server_run, server_ended};
