#include "process/observe.h"

#include <string.h>

#include "hub/host/hub.h"
#include "process/once.h"

/* ---- Taps ------------------------------------------------------------------------------------ */

/* Is the value on the top a key of the table below it? [-1, +0] */
static bool is_target(lua_State *L) {
  bool is_key = lua_rawget(L, -2) != LUA_TNIL;
  lua_pop(L, 1);
  return is_key;
}

/* The table of targets is on the top. */
static bool is_tapped(lua_State *L, const ph_proc *p) {
  ph_child_name child;
  lph_push_pid(L, p->pid);
  if (is_target(L)) return true;
  if (!ph_child_name_of(p, &child)) return false;
  lua_pushlstring(L, child.id, child.id_len);
  return is_target(L);
}

/* The same by its names. The table's list has the wanted ones. */
static bool has_tapped_name(lua_State *L, const ph_proc *p) {
  bool is_named = false;
  for (lua_Integer i = 1; p->ties && !is_named && i <= (lua_Integer)lua_rawlen(L, -1); i++) {
    size_t n;
    lua_rawgeti(L, -1, i);
    const char *name = lua_tolstring(L, -1, &n);
    is_named = ph_whereis(p->sys, name, n) == p->pid;
    lua_pop(L, 1);
  }
  return is_named;
}

int lph_tap_callback(lua_State *L, const lph_task *t, int nargs) {
  lph_ctx *ctx = t->ctx;
  int callback = lua_gettop(L) - nargs;
  if (t->dispatched || !lua_checkstack(L, 4))
    return nargs; /* phub.app.once reports its own callbacks */
  if (nargs >= 2 && lph_is_envelope(ctx, L, callback + 2)) return nargs;
  lph_slot_push(ctx, L, ctx->taps);
  bool is_wanted = has_tapped_name(L, t->proc->p) || is_tapped(L, t->proc->p);
  if (is_wanted) {
    lua_rawgeti(L, -1, 0);
    lua_insert(L, callback);
  }
  lua_pop(L, 1);
  return nargs + is_wanted;
}

/* set_taps(targets): its keys are pids and ids of children, and its list has registered names. The
 * callbacks of these servers run as targets[0](callback, ...). nil: no server is tapped. */
static int set_taps(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_settop(L, 1);
  uint32_t slot = lua_istable(L, 1) ? lph_slot_new(ctx, L) : 0;
  lph_slot_drop(ctx, ctx->taps);
  ctx->taps = slot;
  return 0;
}

/* ---- get_state ------------------------------------------------------------------------------- */

/* Replaces the value on the top by a copy in which objects are plain tables. The table at `copies`
 * has the copy of each table so far. What cannot be sent, such as a cycle, is left to the reply to
 * refuse. [-1, +1] */
static void drop_metatables(lph_ctx *ctx, lua_State *L, int copies, int depth) {
  if (!lua_istable(L, -1) || depth > PH_MAX_DEPTH) return;
  luaL_checkstack(L, 6, NULL);
  int original = lua_gettop(L);
  bool keeps_methods = lph_table_kind(ctx, L, original) > LPH_KIND_PLAIN;
  if (keeps_methods) return;
  lua_pushvalue(L, original);
  if (lua_rawget(L, copies) == LUA_TNIL) {
    lua_pop(L, 1);
    lua_newtable(L);
    int copy = lua_gettop(L);
    lua_pushvalue(L, original);
    lua_pushvalue(L, copy);
    lua_rawset(L, copies);
    for (lua_pushnil(L); lua_next(L, original); lua_rawset(L, copy)) {
      drop_metatables(ctx, L, copies, depth + 1);
      lua_pushvalue(L, -2);
      lua_insert(L, -2);
    }
  }
  lua_replace(L, original);
}

/* (state) -> { state = state } */
static int reply_with_state(lua_State *L) {
  lua_newtable(L);
  int copies = lua_gettop(L);
  lua_createtable(L, 0, 1);
  lua_pushvalue(L, 1);
  drop_metatables(lph_get(L), L, copies, 0);
  lua_setfield(L, -2, "state");
  return 1;
}

bool lph_take_state_request(lph_ctx *ctx, lua_State *L) {
  bool has_op = lua_getfield(L, -1, "op") == LUA_TSTRING;
  bool wants_state = has_op && strcmp(lua_tostring(L, -1), "state") == 0;
  lua_pop(L, 1);
  if (!wants_state) return false;
  lph_pushfunction(ctx, L, reply_with_state);
  lua_replace(L, -4);
  return true;
}

static int answered(lua_State *L, int, lua_KContext k) {
  return lph_wait_reply(L, (lph_task *)k);
}

/* call_with_envelope(pid, envelope, timeout) -> as gen_server.call. A server looks for envelopes
 * only in messages by id, so that other calls cost nothing more. */
static int call_with_envelope(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_pid pid = lph_check_pid(L, 1);
  uint64_t due = lph_due(ctx, lph_check_ms(L, 3, UINT64_MAX));
  int err;
  lph_task *t = lph_wait_begin(L, ctx);
  if (lph_waits_itself(t) && pid == lph_self(ctx)) return lph_calling_self(L);
  ph_msg *m = lph_msg(ctx, L, 2, PH_C_CALL, ph_id_node(pid) != PH_SELF, NULL, 0, &err);
  if (!m) return lph_error(L, err, NULL);
  m->by_id = true;
  err = ph_call(ctx->sys, lph_self(ctx), pid, m, &t->w, due);
  if (err) {
    ph_msg_free(ctx->sys, m);
    return lph_error(L, err, NULL);
  }
  t->call = (lph_call){.active = true, .since = ph_now(ctx->env)};
  return lph_wait(L, t, answered);
}

const luaL_Reg lph_observe_functions[] = {
    {"set_taps", set_taps}, {"call_with_envelope", call_with_envelope}, {NULL, NULL}};
