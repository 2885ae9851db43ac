/* phub.process, but for messages (mailbox.c). */
#include <stdio.h>
#include <string.h>

#include "hub/host/hub.h"
#include "process/heritage.h"
#include "process/once.h"
#include "process/outbox.h"
#include "process/sleep.h"
#include "values/loaded.h"

/* the record of the process in whose name L runs; raises when it has ended */
static ph_proc *self_proc(lua_State *L, lph_ctx *ctx) {
  lph_task *t = ctx->cur;
  ph_proc *p = t->proc ? t->proc->p : ph_proc_find(ctx->sys, t->self);
  if (!p && t->proc == &ctx->main_proc) lph_main_check(ctx, L);
  if (!p) lph_raise(L, PH_ENOPROC, "the process in whose name this runs has ended");
  return p;
}

static int result(lua_State *L, int rc) {
  if (rc < 0) return lph_error(L, rc, NULL);
  lua_pushboolean(L, 1);
  return 1;
}

/* ---- spawn
 * ----------------------------------------------------------------------------------------
 */

/* what was spawned is not wanted after all: it has not run yet */
static int unspawn(lua_State *L, lph_proc *lp, int rc) {
  ph_exit(lp->p, ph_reason_get(lph_proc_ctx(lp)->sys, PH_REASON_KILLED));
  return lph_error(L, rc, NULL);
}

static const char heritages_key = 0, inherit_key = 0;

/* set_inheritance(heritages, inherit): a process with a value in that table, under its pid, calls
 * inherit(pid, value) for each process that it spawns. See lua/phub/internal/senders.lua. */
static int set_inheritance(lua_State *L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 2);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &inherit_key);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &heritages_key);
  return 0;
}

bool lph_bequeath(lua_State *L, lph_ctx *ctx, ph_pid child) {
  int top = lua_gettop(L), status = LUA_OK;
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &heritages_key) == LUA_TTABLE) {
    lph_push_pid(L, lph_self(ctx));
    if (lua_rawget(L, -2) != LUA_TNIL) {
      lua_rawgetp(L, LUA_REGISTRYINDEX, &inherit_key);
      lph_push_pid(L, child);
      lua_pushvalue(L, -3);
      status = lua_pcall(L, 2, 0, 0);
    }
  }
  lua_settop(L, top);
  return status == LUA_OK;
}

/* stack: fn, args... -> the process, or NULL with nil, err on the stack */
static lph_proc *spawn(lua_State *L, lph_ctx *ctx) {
  lph_check_callable(L, 1);
  int n = lua_gettop(L);
  luaL_checkstack(L, n + 8, "too many arguments");
  lua_pushvalue(L, 1);
  for (int i = 2; i <= n; i++) {
    char path[LPH_PATH];
    snprintf(path, sizeof path, "args[%d]", i - 1);
    int rc = lph_copy(ctx, L, i, path, sizeof path);
    if (rc < 0) {
      lph_error(L, rc, "%s", path);
      return NULL;
    }
  }
  lph_proc *lp = lph_spawn(ctx, L, n - 1);
  if (!lp) {
    lph_error(L, PH_ENOMEM, NULL);
    return NULL;
  }
  bool is_ready = lph_bequeath(L, ctx, lp->p->pid) && lph_note_begun(ctx, lp->p->pid) == 0;
  if (is_ready && (!lph_must_hold(ctx) || lph_hold_process(ctx, lp) == 0)) return lp;
  (void)unspawn(L, lp, PH_ENOMEM);
  return NULL;
}

static int spawn_now(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_proc *lp = spawn(L, ctx);
  if (!lp) return 2;
  lph_push_pid(L, lp->p->pid);
  return 1;
}

/* spawn_unheld(fn): for phub's own processes that wait for a durable server's commit themselves. */
static int spawn_unheld(lua_State *L) {
  luaL_checktype(L, 1, LUA_TFUNCTION);
  lua_settop(L, 1);
  const lph_proc *lp = lph_spawn(lph_get(L), L, 0);
  if (!lp) return lph_error(L, PH_ENOMEM, NULL);
  lph_push_pid(L, lp->p->pid);
  return 1;
}

static int spawn_link_now(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  (void)self_proc(L, ctx);
  lph_proc *lp = spawn(L, ctx);
  if (!lp) return 2;
  int rc = lph_made_new(ctx, lp->p, true);
  if (rc < 0) return unspawn(L, lp, rc);
  lph_push_pid(L, lp->p->pid);
  return 1;
}

static int spawn_monitor_now(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_proc *self = self_proc(L, ctx);
  lph_proc *lp = spawn(L, ctx);
  ph_ref ref;
  if (!lp) return 2;
  int rc = ph_monitor(self, lp->p->pid, &ref);
  if (rc < 0) return unspawn(L, lp, rc);
  lph_push_pid(L, lp->p->pid);
  lph_push_pid(L, ref);
  return 2;
}

/* A callback with a journal commits that first. */
static int journal_first(lua_State *L, lua_CFunction f) {
  return lph_is_journalled(lph_get(L)) ? lph_intercept(L, "effect", f) : f(L);
}

static int process_spawn(lua_State *L) {
  return journal_first(L, spawn_now);
}

static int process_spawn_link(lua_State *L) {
  return journal_first(L, spawn_link_now);
}

static int process_spawn_monitor(lua_State *L) {
  return journal_first(L, spawn_monitor_now);
}

/* ---- ends
 * -------------------------------------------------------------------------------------------
 */

static int process_self(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (ctx->main_ended && ctx->cur == &ctx->main_task) lph_main_check(ctx, L);
  lph_push_pid(L, lph_self(ctx));
  return 1;
}

/* The main chunk's process is the program. */
static int exit_main(lph_ctx *ctx, lua_State *L, ph_bytes *reason) {
  bool well = ph_reason_is(reason, "normal") || ph_reason_is(reason, "shutdown");
  ph_bytes_unref(ctx->env, reason);
  if (!well) {
    luaL_tolstring(L, 1, NULL);
    ph_logf(ctx->env, PH_LOG_ERROR, "the main chunk ended itself: %s", lua_tostring(L, -1));
  }
  lph_os_exit(ctx, L, well ? 0 : 1);
  return 0;
}

static int exit_now(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_task *t = ctx->cur;
  int err;
  char path[LPH_PATH];
  memcpy(path, "reason", sizeof "reason");
  lua_settop(L, 1);
  ph_bytes *reason = lph_pack_reason(ctx, L, 1, path, sizeof path, &err);
  if (!reason) return lph_raise(L, err, "%s", path);
  if (t->proc == &ctx->main_proc) return exit_main(ctx, L, reason);
  ph_bytes **mark = t->proc ? &t->proc->exit_reason : &t->exit_reason;
  ph_bytes_unref(ctx->env, *mark);
  *mark = reason;
  return lph_yield_exit(L);
}

static int process_exit(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (ctx->is_offloaded) /* a thread has no process to end, and must not end the program */
    return luaL_error(L, "process.exit cannot be called in a function that process.offload runs");
  if (lph_is_journalled(ctx))
    return lph_raise(L, PH_EINVAL,
                     "a callback of an exactly_once child ends it with gen_server.stopping");
  return exit_now(L);
}

static int send_signal(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_pid pid = lph_check_pid(L, 1);
  int err;
  char path[LPH_PATH];
  memcpy(path, "reason", sizeof "reason");
  ph_bytes *reason = lph_pack_reason(ctx, L, 2, path, sizeof path, &err);
  if (!reason) return lph_error(L, err, "%s", path);
  err = ph_signal(ctx->sys, lph_self(ctx), pid, reason, true);
  ph_bytes_unref(ctx->env, reason);
  /* a signal to itself has come when this returns: as after exit, nothing else runs */
  if (err >= 0 && pid == lph_self(ctx) && lph_exiting(ctx)) return lph_yield_exit(L);
  return result(L, err);
}

static int process_kill(lua_State *L) {
  bool to_self = lph_check_pid(L, 1) == lph_self(lph_get(L));
  return to_self ? send_signal(L) : lph_after_commit(L, send_signal);
}

/* ---- links and monitors
 * --------------------------------------------------------------------------------
 */

/* Notes whether a server has a link that the process which started it has made. */
static void set_attached(const lph_ctx *ctx, ph_pid server, ph_pid starter, bool attached) {
  const ph_proc *p = ph_proc_find(ctx->sys, server);
  lph_proc *lp = p && p->bh == &lph_server_bh ? p->data : NULL;
  if (lp && lp->parent == starter) lp->attached = attached;
}

static int process_link(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_pid pid = lph_check_pid(L, 1);
  int rc = ph_link_procs(self_proc(L, ctx), pid);
  if (rc == 0) set_attached(ctx, pid, lph_self(ctx), true);
  return result(L, rc);
}

static int process_unlink(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_pid pid = lph_check_pid(L, 1);
  ph_unlink(self_proc(L, ctx), pid);
  set_attached(ctx, pid, lph_self(ctx), false);
  set_attached(ctx, lph_self(ctx), pid, false);
  return result(L, 0);
}

static int process_monitor(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_dest to;
  ph_ref ref;
  lph_check_dest(ctx, L, 1, &to);
  ph_proc *p = self_proc(L, ctx);
  int rc = to.err    ? ph_monitor_unseen(p, &ref)
           : to.name ? ph_monitor_named(p, to.name, to.len, to.node, &ref)
                     : ph_monitor(p, to.pid, &ref);
  if (rc < 0) return lph_error(L, rc, NULL);
  lph_push_pid(L, ref);
  return 1;
}

static int process_demonitor(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_ref ref;
  if (!lph_to_ref(L, 1, &ref)) lph_type_error(L, 1, "ref");
  ph_msg *before = NULL, *down = ph_demonitor(self_proc(L, ctx), ref, &before);
  /* The process may be receiving: a coroutine of the user's, a match function or a finalizer may
   * call this meanwhile. */
  lph_task *t = down && ctx->cur->proc ? ctx->cur->proc->task : NULL;
  if (t && t->proc->listens) lph_mail_taken(t->proc, down, before);
  if (t && t->scan == down) t->scan = before;
  if (t && t->asked == down) {
    t->asked = NULL;
    t->msg = down;
  } else {
    ph_msg_free(ctx->sys, down);
  }
  return result(L, 0);
}

static int process_trap_exit(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (!lua_isboolean(L, 1)) lph_type_error(L, 1, "boolean");
  ph_proc *p = self_proc(L, ctx);
  bool before = p->trap_exit;
  p->trap_exit = lua_toboolean(L, 1);
  lua_pushboolean(L, before);
  return 1;
}

/* Whoever calls it need not be a hub's child yet: init runs before the hub knows the process. */
static int process_stay(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (!lua_isboolean(L, 1)) lph_type_error(L, 1, "boolean");
  ph_stay(self_proc(L, ctx), lua_toboolean(L, 1));
  lua_pushboolean(L, true);
  return 1;
}

/* ---- names
 * -------------------------------------------------------------------------------------------------
 */

static const char *check_name(lua_State *L, int arg, size_t *n) {
  if (lua_type(L, arg) != LUA_TSTRING) lph_type_error(L, arg, "string");
  const char *name = lua_tolstring(L, arg, n);
  luaL_argcheck(L, *n > 0 && *n <= 255, arg, "a name has 1 to 255 bytes");
  return name;
}

static int process_register(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *name = check_name(L, 1, &n);
  ph_proc *p;
  if (lua_isnoneornil(L, 2)) {
    p = self_proc(L, ctx);
  } else {
    ph_pid pid = lph_check_pid(L, 2);
    if (ph_id_node(pid) != PH_SELF)
      return lph_error(L, PH_EINVAL, "a name stands for a process of its own node");
    p = ph_proc_find(ctx->sys, pid);
    if (!p) return lph_error(L, PH_ENOPROC, NULL);
  }
  int rc = ph_register(p, name, n);
  if (rc == PH_EREGISTERED) return lph_error(L, rc, "the name '%s' is in use", name);
  return result(L, rc);
}

static int process_unregister(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *name = check_name(L, 1, &n);
  int rc = ph_unregister(ctx->sys, name, n);
  if (rc == PH_ENOPROC) return lph_error(L, rc, "no process is registered as '%s'", name);
  return result(L, rc);
}

static int process_whereis(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  if (lua_type(L, 1) != LUA_TSTRING) lph_type_error(L, 1, "string");
  const char *name = lua_tolstring(L, 1, &n);
  lph_main_turn(ctx, L);
  lph_push_pid(L, ph_whereis(ctx->sys, name, n));
  return 1;
}

/* ---- time
 * ----------------------------------------------------------------------------------------------------------
 */

static int slept(lua_State *, int, lua_KContext) {
  return 0;
}

static int wait_until(lua_State *L, lph_ctx *ctx, uint64_t due, lua_KFunction then) {
  lph_task *t = lph_wait_begin(L, ctx);
  int rc = ph_wait(lph_waiter(t), due);
  if (rc < 0) {
    lph_wait_drop(t);
    return lph_raise(L, rc, NULL);
  }
  return lph_wait(L, t, then);
}

static int give_way_again(lua_State *L, int, lua_KContext then) {
  return lph_give_way(L, lph_of(L), (lua_KFunction)then);
}

int lph_give_way(lua_State *L, lph_ctx *ctx, lua_KFunction then) {
  lph_task *t = ctx->cur;
  ph_yield(ctx->sys);
  if (t->L != L || t->kind != LPH_T_PROC) return wait_until(L, ctx, 0, then);
  /* A message to itself has already queued the process, perhaps ahead of others. */
  if (ph_wants_turn(t->proc->p)) return lua_yieldk(L, 0, (lua_KContext)then, give_way_again);
  return lua_yieldk(L, 0, 0, then);
}

/* ---- state
 * -----------------------------------------------------------------------------------------------------
 */

static int not_here(lua_State *L) {
  return lph_error(L, PH_ENOTSUP, "a process of another node: monitor it instead");
}

static int dead(lua_State *L, int, lua_KContext) {
  lua_pushboolean(L, 0);
  return 1;
}

/* alive(pid) for phub's own code: no other process runs, so a shared table may be traversed. A
 * process that has been killed is dead, although its <close> variables may not have run yet. */
static int process_alive(lua_State *L) {
  ph_pid pid = lph_check_pid(L, 1);
  if (ph_id_node(pid) != PH_SELF) return not_here(L);
  const ph_proc *p = ph_proc_find(lph_get(L)->sys, pid);
  lua_pushboolean(L, p && !p->killed);
  return 1;
}

/* process.alive lets a killed process end first. The caller then finds its name free and has its
 * DOWN, unless that process's <close> variables wait. */
static int program_alive(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_pid pid = lph_check_pid(L, 1);
  if (ph_id_node(pid) != PH_SELF) return not_here(L);
  lph_main_turn(ctx, L);
  const ph_proc *p = ph_proc_find(ctx->sys, pid);
  if (p && p->killed && !p->running && ctx->cur->L == L && lph_can_wait(L, ctx) &&
      !lph_undisturbed(ctx, L))
    return lph_give_way(L, ctx, dead);
  return process_alive(L);
}

static const char *state_of(lph_ctx *ctx, const ph_proc *p) {
  if (p->pid == lph_self(ctx) || p->running) return "running";
  return p->queued ? "runnable" : "waiting";
}

/* child = { hub = , id = } of the table on the top, if it is one [-0, +0] */
static void set_child(lua_State *L, const ph_proc *p) {
  ph_child_name name;
  if (!ph_child_name_of(p, &name)) return;
  lua_createtable(L, 0, 2);
  lua_pushlstring(L, name.hub, name.hub_len);
  lua_setfield(L, -2, "hub");
  lua_pushlstring(L, name.id, name.id_len);
  lua_setfield(L, -2, "id");
  lua_setfield(L, -2, "child");
}

static lph_estimate memory_of(lph_ctx *ctx, lua_State *L, const ph_proc *p, int modules,
                              int counts) {
  if (!lph_is_lua(p)) return (lph_estimate){ph_proc_memory(p), false};
  const lph_proc *lp = p->data;
  lph_estimate memory = lph_size(ctx, L, p, modules, counts);
  memory.bytes += ph_proc_memory(p) + sizeof *lp + (lp->task ? sizeof *lp->task : 0);
  return memory;
}

/* busy(pid) and memory(pid, modules()): these fields of `info` alone, for whoever asks many; nil:
 * it is not here */
static int process_busy(lua_State *L) {
  const ph_proc *p = ph_proc_find(lph_get(L)->sys, lph_check_pid(L, 1));
  if (!p) return 0;
  lua_pushnumber(L, (lua_Number)ph_proc_busy(p) / 1e6);
  return 1;
}

static int process_modules(lua_State *L) {
  lph_loaded_push(L);
  return 1;
}

/* A third argument is the `counts` of size.c. A second result says if this is a lower bound. */
static int process_memory(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  luaL_checktype(L, 2, LUA_TTABLE);
  lua_settop(L, 3);
  const ph_proc *p = ph_proc_find(ctx->sys, lph_check_pid(L, 1));
  if (!p) return 0;
  lph_estimate memory = memory_of(ctx, L, p, 2, lua_istable(L, 3) ? 3 : 0);
  lua_pushinteger(L, (lua_Integer)memory.bytes);
  lua_pushboolean(L, memory.is_lower_bound);
  return 2;
}

static int process_info(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_pid pid = lph_check_pid(L, 1);
  if (ph_id_node(pid) != PH_SELF) return not_here(L);
  lph_main_turn(ctx, L);
  lph_loaded_push(L);
  const ph_proc *p = ph_proc_find(ctx->sys, pid);
  if (!p) return lph_error(L, PH_ENOPROC, NULL);
  size_t memory = memory_of(ctx, L, p, lua_gettop(L), 0).bytes;
  lua_createtable(L, 0, 7);
  set_child(L, p);
  lua_Integer age = (lua_Integer)(ph_now(ctx->env) / PH_MS(1000)) - p->born;
  lua_pushinteger(L, (lua_Integer)(ph_wall(ctx->env) / 1000) - age);
  lua_setfield(L, -2, "started");
  lua_pushnumber(L, (lua_Number)ph_proc_busy(p) / 1e6);
  lua_setfield(L, -2, "busy");
  lua_pushinteger(L, (lua_Integer)p->received);
  lua_setfield(L, -2, "received");
  lua_pushinteger(L, (lua_Integer)p->mailbox.count);
  lua_setfield(L, -2, "mailbox");
  lua_pushinteger(L, (lua_Integer)memory);
  lua_setfield(L, -2, "memory");
  lua_pushstring(L, state_of(ctx, p));
  lua_setfield(L, -2, "state");
  return 1;
}

static int process_sleep(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (lua_isnoneornil(L, 1)) luaL_typeerror(L, 1, "number of milliseconds");
  return wait_until(L, ctx, lph_due(ctx, lph_check_ms(L, 1, 0)), slept);
}

/* process.sleep. Unlike phub's own sleeps, it advances the time that a journal records. */
static int program_sleep(lua_State *L) {
  if (!lph_is_journalled(lph_get(L)) || lua_isnoneornil(L, 1)) return process_sleep(L);
  bool is_negative = lua_type(L, 1) == LUA_TNUMBER && lua_tonumber(L, 1) < 0; /* valid in actors */
  if (!is_negative) (void)lph_check_ms(L, 1, 0);
  return lph_intercept(L, "sleep", process_sleep);
}

/* wall() -> ms since 1970 */
static int process_wall(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_pushinteger(L, ctx->stopped_wall ? ctx->stopped_wall : (lua_Integer)ph_wall(ctx->env));
  return 1;
}

/* Gives way to what is runnable now. */
static int process_yield(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (!lph_can_wait(L, ctx)) lph_cannot_wait(L);
  return lph_give_way(L, ctx, slept);
}

static int process_now(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_pushnumber(L, (lua_Number)ph_now(ctx->env) / 1e6);
  return 1;
}

static const luaL_Reg functions[] = {{"spawn", process_spawn},
                                     {"spawn_unheld", spawn_unheld},
                                     {"spawn_link", process_spawn_link},
                                     {"spawn_monitor", process_spawn_monitor},
                                     {"set_inheritance", set_inheritance},
                                     {"self", process_self},
                                     {"exit", process_exit},
                                     {"kill", process_kill},
                                     {"link", process_link},
                                     {"unlink", process_unlink},
                                     {"monitor", process_monitor},
                                     {"demonitor", process_demonitor},
                                     {"trap_exit", process_trap_exit},
                                     {"stay", process_stay},
                                     {"register", process_register},
                                     {"unregister", process_unregister},
                                     {"whereis", process_whereis},
                                     {"alive", process_alive},
                                     {"program_alive", program_alive},
                                     {"info", process_info},
                                     {"busy", process_busy},
                                     {"memory", process_memory},
                                     {"modules", process_modules},
                                     {"sleep", process_sleep},
                                     {"program_sleep", program_sleep},
                                     {"wall", process_wall},
                                     {"yield", process_yield},
                                     {"wrap", lph_wrap},
                                     {"now", process_now},
                                     {NULL, NULL}};

void lph_open_process(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  lph_open_undisturbed(ctx, L);
}
