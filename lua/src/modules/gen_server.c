/* phub.gen_server: starting servers, calling them, stopping them. */
#include <stdio.h>
#include <string.h>

#include "modules/modules.h"
#include "process/async.h"
#include "process/callback_timeout.h"
#include "process/heritage.h"
#include "process/once.h"
#include "process/outbox.h"
#include "process/reply.h"
#include "process/results.h"

enum { CALL_TIMEOUT = 5000 };

static const char stopping_key = 0;

/* ---- start
 * ------------------------------------------------------------------------------------------
 */

typedef struct options {
  const char *name; /* to register */
  size_t name_len;
} options;

static int bad_option(lua_State *L, const char *key, const char *what) {
  lph_error(L, PH_EOPTION, "%s: %s", key, what);
  lua_pushstring(L, key);
  lua_setfield(L, -2, "key");
  return 2;
}

/* 0, or 2 with nil, err on the stack; the strings stay in the table */
static int read_options(lua_State *L, int arg, options *o) {
  *o = (options){0};
  if (lua_isnoneornil(L, arg)) return 0;
  luaL_checktype(L, arg, LUA_TTABLE);
  for (lua_pushnil(L); lua_next(L, arg); lua_pop(L, 1)) {
    const char *key = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "?";
    if (strcmp(key, "name") != 0) return bad_option(L, key, "unknown option");
    if (lua_type(L, -1) != LUA_TSTRING) return bad_option(L, key, "a string expected");
    o->name = lua_tolstring(L, -1, &o->name_len);
    if (o->name_len == 0 || o->name_len > 255)
      return bad_option(L, key, "a name has 1 to 255 bytes");
  }
  return 0;
}

static int taken(lua_State *L, lph_ctx *ctx, const options *o) {
  lph_error(L, PH_EREGISTERED, "the name '%s' is in use", o->name);
  lph_push_pid(L, ph_whereis(ctx->sys, o->name, o->name_len));
  lua_setfield(L, -2, "pid");
  return 2;
}

/* Links and registers it before init runs. */
static int prepare(lph_ctx *ctx, lph_proc *lp, const options *o, bool link) {
  ph_proc *self = link ? ph_proc_find(ctx->sys, lph_self(ctx)) : NULL;
  if (o->name) {
    int rc = ph_register(lp->p, o->name, o->name_len);
    if (rc < 0) return rc;
  }
  int rc = lph_made_new(ctx, lp->p, self != NULL);
  lp->linked = self && rc == 0;
  return rc;
}

static int refused(lua_State *L, lph_ctx *ctx, ph_bytes *reason) {
  lua_pushnil(L);
  lph_take_reason(ctx, L, reason);
  return 2;
}

static int started(lua_State *L, int, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  if (t->err < 0) return lph_error(L, t->err, NULL);
  if (!t->msg) {
    lph_push_pid(L, (ph_pid)(uintptr_t)*lph_wait_user(t));
    return 1;
  }
  lua_pushnil(L);
  if (lph_msg_push(t->ctx, L, t->msg, true) < 0) lua_pushnil(L);
  return 2;
}

/* init waits: so does whoever starts the server */
static int await_init(lua_State *L, lph_ctx *ctx, lph_proc *lp) {
  ph_pid pid = lp->p->pid;
  int rc = PH_ECANNOTWAIT;
  lph_task *t = NULL;
  if (lph_can_wait(L, ctx)) {
    t = lph_wait_begin(L, ctx);
    rc = ph_wait(lph_waiter(t), PH_NEVER);
  }
  if (rc < 0) {
    ph_bytes *kill = ph_reason_get(ctx->sys, PH_REASON_KILL);
    int killed = ph_signal(ctx->sys, lph_self(ctx), pid, kill, true);
    return lph_raise(L, killed < 0 ? killed : rc, NULL);
  }
  lp->task->starter = t->w.obj.ref;
  *lph_wait_user(t) = (void *)(uintptr_t)pid;
  return lph_wait(L, t, started);
}

/* stack: module, args, opts */
static int start(lua_State *L, bool link) {
  lph_ctx *ctx = lph_get(L);
  options o;
  char path[LPH_PATH];
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 3);
  if (!lph_get_callback(L, 1, "init")) {
    lph_check_dot(L, 1);
    luaL_argerror(L, 1, "the module has no function init");
  }
  lua_pop(L, 1);
  uint64_t callback_timeout = lph_module_timeout(L, 1);
  int n = read_options(L, 3, &o);
  if (n) return n;
  if (o.name && ph_whereis(ctx->sys, o.name, o.name_len)) return taken(L, ctx, &o);
  memcpy(path, "args", sizeof "args");
  int rc = lph_copy(ctx, L, 2, path, sizeof path);
  if (rc < 0) return lph_error(L, rc, "%s", path);
  lph_proc *lp = lph_bequeath(L, ctx, 0) ? lph_server_new(ctx, L, lph_self(ctx)) : NULL;
  if (!lp) return lph_error(L, PH_ENOMEM, NULL);
  lp->detached = !link && ctx->cur->kind != LPH_T_START;
  /* the main chunk's process stands for the OS process: it is linked to nothing by a start */
  rc = prepare(ctx, lp, &o, link && ctx->cur->proc != &ctx->main_proc);
  if (rc == 0) rc = lph_timeout_set(lp, callback_timeout);
  if (rc == 0 && ctx->has_once) rc = lph_once->keep_args(L, lp, 2);
  if (rc < 0) {
    ph_exit(lp->p, ph_reason_get(ctx->sys, PH_REASON_KILLED));
    return lph_error(L, rc, NULL);
  }
  ph_pid pid = lp->p->pid;
  ph_bytes *reason = NULL;
  rc = lph_server_init(lp, L, &reason);
  if (rc < 0) return refused(L, ctx, reason);
  if (rc == 0) return await_init(L, ctx, lp);
  lph_push_pid(L, pid);
  return 1;
}

static int start_unlinked(lua_State *L) {
  return start(L, false);
}

static int start_linked(lua_State *L) {
  return start(L, true);
}

static int server_start(lua_State *L) {
  return lph_after_commit(L, start_unlinked);
}

static int server_start_link(lua_State *L) {
  return lph_after_commit(L, start_linked);
}

/* ---- destinations by child id
 * --------------------------------------------------------------------------
 */

/* { hub =, child = } at index 1: the two take its place [+1]. `spec`: the child may be one. */
static bool by_child(lua_State *L, bool spec) {
  if (lua_type(L, 1) != LUA_TTABLE) return false;
  if (lua_getfield(L, 1, "hub") == LUA_TNIL) {
    lua_pop(L, 1);
    return false;
  }
  lua_getfield(L, 1, "child");
  bool hub = lua_type(L, -2) == LUA_TSTRING || lph_hub_is(L, -2);
  bool child = lua_type(L, -1) == LUA_TSTRING || (spec && lua_istable(L, -1));
  if (!hub || !child)
    luaL_argerror(L, 1,
                  spec ? "{ hub, child } must hold a hub or its id, and a child's id or spec"
                       : "{ hub, child } must hold a hub or its id, and the id of a child");
  lua_remove(L, 1);
  lua_insert(L, 1); /* child */
  lua_insert(L, 1); /* hub */
  return true;
}

/* ---- call
 * ------------------------------------------------------------------------------------------------
 */

static int call(lua_State *L, lph_ctx *ctx, uint64_t since, uint64_t due);

/* stack: dest */
static int no_process(lua_State *L) {
  char dest[LPH_ID_TEXT];
  lph_text(L, 1, dest, sizeof dest);
  return lph_error(L, PH_ENOPROC, "%s: %s", ph_err_text(PH_ENOPROC), dest);
}

static int answered(lua_State *L, int, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  return t->err == PH_ENOPROC && !t->reason ? no_process(L) : lph_wait_reply(L, t);
}

static bool is_remote(lua_State *L, lph_ctx *ctx) {
  lph_dest to;
  lph_check_dest(ctx, L, 1, &to);
  return to.remote;
}

static int call_xon(lua_State *L, int, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  if (t->err == PH_ETIMEOUT && is_remote(L, t->ctx)) return lph_error(L, PH_EBUSY, NULL);
  if (t->err < 0) return lph_error(L, t->err, NULL);
  return call(L, t->ctx, t->call.since, (uint64_t)lua_tointeger(L, 4));
}

/* The mailbox, or the way to its node, is full: the stack keeps the due time meanwhile. */
static int call_later(lua_State *L, lph_ctx *ctx, const lph_dest *to, lph_call noted,
                      uint64_t due) {
  lua_settop(L, 3);
  lua_pushinteger(L, (lua_Integer)due);
  lph_task *t = lph_wait_begin(L, ctx);
  t->call = noted;
  int rc = to->name ? ph_wait_room_named(lph_waiter(t), to->name, to->len, to->node, due)
                    : ph_wait_room(lph_waiter(t), to->pid, due);
  if (rc < 0) return lph_error(L, rc, NULL);
  return lph_wait(L, t, call_xon);
}

/* Nobody else reads the mailbox of what runs now. */
static bool is_own(const lph_ctx *ctx, const lph_dest *to) {
  ph_pid pid = to->name && !to->remote ? ph_whereis(ctx->sys, to->name, to->len) : to->pid;
  return pid && pid == ctx->cur->self;
}

/* stack: dest, message, timeout, [due] */
static int call_to(lua_State *L, lph_ctx *ctx, const lph_dest *to, uint64_t since, uint64_t due) {
  int rc;
  char path[LPH_PATH];
  if (to->err) return lph_error(L, to->err, NULL);
  lph_task *t = lph_wait_begin(L, ctx);
  if (lph_waits_itself(t) && is_own(ctx, to)) return lph_calling_self(L);
  memcpy(path, "message", sizeof "message");
  ph_msg *m = lph_weighed_msg(ctx, L, 2, PH_C_CALL, to->remote, path, &rc);
  if (!m) return lph_error(L, rc, "%s", path);
  ph_pid from = lph_call_sender(t, to->remote, due);
  if (to->name)
    rc = ph_call_named(ctx->sys, from, to->name, to->len, to->node, m, &t->w, due);
  else
    rc = ph_call(ctx->sys, from, to->pid, m, &t->w, due);
  t->call = (lph_call){.active = true, .since = since, .name = to->name};
  if (rc == 0 && due == PH_NEVER) lph_circle_log(t);
  if (rc == 0) return lph_wait(L, t, answered);
  ph_msg_free(ctx->sys, m);
  if (rc == PH_ENOPROC) return no_process(L);
  return rc == PH_EBUSY ? call_later(L, ctx, to, t->call, due) : lph_error(L, rc, NULL);
}

/* After a wait, in which the destination's node may have come or gone. */
static int call(lua_State *L, lph_ctx *ctx, uint64_t since, uint64_t due) {
  lph_dest to;
  lph_check_dest(ctx, L, 1, &to);
  return call_to(L, ctx, &to, since, due);
}

static int call_committed(lua_State *L, int, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  if (t->err) return lph_error(L, t->err, NULL);
  return call(L, t->ctx, ph_now(t->ctx->env), (uint64_t)(uintptr_t)t->user);
}

static int call_now(lua_State *L, int, lua_KContext) {
  lph_ctx *ctx = lph_get(L);
  uint64_t now = ph_now(ctx->env), due = ph_after(now, lph_check_ms(L, 3, CALL_TIMEOUT));
  return lph_must_hold(ctx) ? lph_await_commit(L, ctx, due, call_committed)
                            : call(L, ctx, now, due);
}

static int call_dest(lua_State *L, lph_ctx *ctx) {
  lph_dest to;
  lph_check_dest(ctx, L, 1, &to);
  bool may_wait_first = to.remote || to.err || lph_must_hold(ctx);
  if (may_wait_first) return lph_when_seen(L, ctx, &to, call_now);
  uint64_t now = ph_now(ctx->env);
  return call_to(L, ctx, &to, now, ph_after(now, lph_check_ms(L, 3, CALL_TIMEOUT)));
}

static int call_directly(lua_State *L) {
  return call_dest(L, lph_get(L));
}

static int server_call(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (lua_isnoneornil(L, 2)) luaL_argerror(L, 2, "a message cannot be nil");
  bool has_options = lua_istable(L, 3);
  if (!has_options) (void)lph_check_ms(L, 3, CALL_TIMEOUT);
  lua_settop(L, 3);
  if (by_child(L, true)) return lph_hub_call(L);
  if (has_options) (void)lph_check_ms(L, 3, CALL_TIMEOUT); /* they are for children of a hub */
  if (lph_is_intercepted(ctx)) return lph_intercept(L, "server_call", call_directly);
  return call_dest(L, ctx);
}

static int cast(lua_State *L) {
  lph_get(L);
  if (lua_isnoneornil(L, 2)) luaL_argerror(L, 2, "a message cannot be nil");
  lua_settop(L, 3);
  if (by_child(L, true)) return lph_hub_cast(L);
  return lph_send(L, PH_C_CAST);
}

static int server_cast(lua_State *L) {
  return lph_when_room(L, "server_cast", cast);
}

static int reply_to_ref(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_ref ref;
  if (!lph_to_ref(L, 1, &ref)) lph_type_error(L, 1, "from (of handle_call)");
  lua_settop(L, 2);
  lua_pushnil(L);
  if (lph_reply(ctx, L, 2, ref)) return 2;
  lua_pushboolean(L, 1);
  return 1;
}

/* The `from` of a call that has a receipt is a table. */
static int server_reply(lua_State *L) {
  if (lua_gettop(L) > 2) lph_check_dot(L, 1);
  if (lph_is_intercepted(lph_get(L)) || lua_istable(L, 1))
    return lph_intercept(L, "reply", reply_to_ref);
  return reply_to_ref(L);
}

/* ---- stop
 * --------------------------------------------------------------------------------------------------
 */

static int stop_now(lua_State *L, int, lua_KContext) {
  return lph_stop(L, lph_get(L));
}

static int stop_committed(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_settop(L, 2);
  if (by_child(L, false)) return lph_hub_stop(L);
  lph_dest to;
  lph_check_dest(ctx, L, 1, &to);
  return lph_when_seen(L, ctx, &to, stop_now);
}

static int server_stop(lua_State *L) {
  if (lph_is_journalled(lph_get(L))) return lph_intercept(L, "server_stop", stop_committed);
  return lph_after_commit(L, stop_committed);
}

/* stopping(reason[, reply]): { reason, reply, is there a reply } */
static int server_stopping(lua_State *L) {
  lph_get(L);
  bool replies = lua_gettop(L) >= 2;
  lua_settop(L, 2);
  lua_createtable(L, 3, 0);
  lua_pushvalue(L, 1);
  lua_rawseti(L, 3, 1);
  lua_pushvalue(L, 2);
  lua_rawseti(L, 3, 2);
  lua_pushboolean(L, replies);
  lua_rawseti(L, 3, 3);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &stopping_key);
  lua_setmetatable(L, 3);
  return 1;
}

static const luaL_Reg functions[] = {
    {"server_start", server_start}, {"server_start_link", server_start_link},
    {"server_call", server_call},   {"server_cast", server_cast},
    {"server_reply", server_reply}, {"server_stop", server_stop},
    {"stopping", server_stopping},  {NULL, NULL}};

void lph_open_gen_server(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  lph_open_results(ctx, L);
  lua_pushlightuserdata(L, (void *)&lph_noreply_key);
  lua_setfield(L, -2, "noreply");
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &stopping_key) == LUA_TNIL) {
    lua_pop(L, 1);
    lua_newtable(L);
    lua_pushliteral(L, "phub.gen_server.stopping");
    lua_setfield(L, -2, "__name");
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &stopping_key);
  }
  ctx->stopping = lua_topointer(L, -1);
  lua_pop(L, 1);
}
