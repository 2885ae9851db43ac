/* The main chunk as a process, phub.run and phub.halt, and how a program ends. */
#include <string.h>
#include <unistd.h>

#include "process/exit_group.h"
#include "process/lsched.h"
#include "process/reclaim.h"
#include "values/advice.h"

static const char os_exit_key = 0, leave_key = 0, trace_key = 0, ending_key = 0,
                  ending_meta_key = 0;

/* ---- The main chunk's process -------------------------------------------------------------------
 */

static ph_run main_run(ph_sys *, ph_proc *p) {
  lph_proc *lp = p->data;
  if (lp->listens) lph_tell_listeners(lp);
  if (lp->task->state == LPH_RECEIVING) lph_main_woken(lph_proc_ctx(lp));
  return PH_RUN_WAIT;
}

/* An exit signal has ended it. The main chunk itself cannot be stopped from outside: its next wait
 * raises. */
static void main_ended(ph_sys *, ph_proc *p, ph_bytes *reason) {
  lph_proc *lp = p->data;
  lph_ctx *ctx = lph_proc_ctx(lp);
  lph_proc_release(lp);
  lp->p = NULL;
  if (!ctx->closing && !ctx->main_ended) ctx->main_ended = ph_bytes_ref(reason);
  lph_main_woken(ctx);
}

static const ph_behaviour main_bh = {"main", main_run, main_ended};

void lph_main_start(lph_ctx *ctx, lua_State *L) {
  lph_task *t = &ctx->main_task;
  lph_proc *lp = &ctx->main_proc;
  ph_proc *p = ph_spawn(ctx->sys, &main_bh, lp);
  if (!p) luaL_error(L, "not enough memory");
  *lp = (lph_proc){.p = p, .task = t, .parent = p->pid, .foreign = lp->foreign};
  if (!t->ctx) {
    t->ctx = ctx;
    t->L = ctx->main;
    t->kind = LPH_T_MAIN;
    t->proc = lp;
    ph_list_init(&t->list);
    lph_task_becomes(t, LPH_READY);
    lph_task_becomes(t, LPH_RUNNING);
  }
  t->scan = NULL;
  t->self = p->pid;
}

void lph_main_check(lph_ctx *ctx, lua_State *L) {
  ph_bytes *reason = ctx->main_ended;
  if (!reason) return;
  lph_main_start(ctx, L);
  ctx->main_ended = NULL;
  lph_take_reason(ctx, L, reason);
  lph_push_error(L, PH_EEXIT, "the process of the main chunk was ended");
  lua_insert(L, -2);
  lua_setfield(L, -2, "reason");
  lua_error(L);
}

/* ---- The end of the program
 * ----------------------------------------------------------------------
 */

bool lph_drive_ends(lph_ctx *ctx) {
  return ctx->exits;
}

void lph_os_exit(lph_ctx *ctx, lua_State *L, int code) {
  ctx->ran = true; /* it ends on purpose */
  luaL_checkstack(L, 4, NULL);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &os_exit_key);
  lua_pushinteger(L, code);
  lua_pushboolean(L, 1);
  lph_exit_group_note_exit(ctx);
  lua_call(L, 2, 0);
}

/* on any thread: Lua may be away for long */
static void on_signal(void *p, int signum) {
  lph_ctx *ctx = p;
  if (atomic_exchange(&ctx->has_caught, true)) _exit(128 + signum);
  ctx->signal = signum;
}

/* A program with a loop of its own may never turn phub's. As the stand-alone interpreter does for
 * SIGINT, a hook then stops its main chunk. Closing the state makes the node leave gracefully. */

static lph_ctx *_Atomic exiting;

static bool is_signal_ignored(void *p) {
  const lph_ctx *ctx = p;
  return !ctx->driving && !ctx->signal_seen;
}

static void prepare_exit(void *ctx) {
  exiting = ctx;
}

static void exit_hook(lua_State *L, lua_Debug *) {
  lph_ctx *ctx = lph_of(L);
  lua_sethook(L, NULL, 0, 0);
  if (is_signal_ignored(ctx)) lph_os_exit(ctx, L, 128 + ctx->signal);
}

static void exit_soon(int) {
  const lph_ctx *ctx = exiting;
  lua_sethook(ctx->main, exit_hook, LUA_MASKCOUNT, 1);
}

int lph_signals(lph_ctx *ctx) {
  static const ph_signal_fallback fallback = {is_signal_ignored, prepare_exit, exit_soon};
  if (ctx->signals_off) return 0;
  lph_exit_group_join(ctx);
  if (ctx->signals_on) return 0;
  ph_loop_signal_fallback(ph_rt_loop(ctx->rt), &fallback);
  int rc = ph_rt_signals(ctx->rt, on_signal, ctx);
  ctx->signals_on = rc == 0;
  if (rc < 0) lph_exit_group_quit(ctx);
  return rc;
}

/* Where no loop runs nobody would hear of them. */
void lph_signals_rest(lph_ctx *ctx) {
  if (!ctx->signals_on || ph_rt_started(ctx->rt)) return;
  int rc = ph_rt_signals(ctx->rt, NULL, NULL);
  ctx->signals_on = rc < 0;
  if (rc == 0) lph_exit_group_quit(ctx);
}

static void shut_down_run(lph_ctx *ctx) {
  ph_bytes *reason = ph_reason_get(ctx->sys, PH_REASON_SHUTDOWN);
  if (!ctx->leaves || !ctx->run_proc || !ctx->run_proc->p) return;
  ctx->run_proc->p->displaced = true;
  (void)ph_signal(ctx->sys, ctx->main_task.self, ctx->run_proc->p->pid, reason, true);
}

/* The end of the last hub or of the last function of node.before_stop does it, whichever is later,
 * so that the function gets one signal. */
void lph_run_leave(lph_ctx *ctx) {
  if (!ctx->prepares_stop && !ph_node_hub_next(ctx->node, NULL)) shut_down_run(ctx);
}

/* node.stop, in a process of its own */
static int start_leaver(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, 1);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &leave_key) == LUA_TFUNCTION)
    ctx->leaver = lph_spawn(ctx, L, 0);
  return 0;
}

/* Ends the program with that code once the leaver has ended. */
static void leave_program(lph_ctx *ctx, int code) {
  if (ctx->leaves) return;
  ctx->leaves = true;
  ctx->exit_code = code;
  lph_run_leave(ctx);
  (void)lph_protected(ctx, start_leaver, ctx); /* a failure is logged, and the program ends */
}

uint64_t lph_away(lph_ctx *ctx) {
  return ph_rt_away(ctx->rt, ctx->owed_count ? lph_due(ctx, LPH_OWED_MS) : PH_NEVER);
}

/* The cluster machine never sees the requests that were still in the runtime's outbox. */
static void fail_connects(lph_ctx *ctx) {
  while (ctx->nconnects) {
    ph_waiter *w = ph_waiter_find(ctx->sys, ctx->connects[--ctx->nconnects].ref);
    if (w) ph_wake(w, PH_ECLOSED, NULL);
  }
}

void lph_drive_turn(lph_ctx *ctx) {
  if (ctx->main_proc.foreign) ++*lph_slice_of(&ctx->main_proc);
  if (ctx->end_node) {
    ctx->end_node = false;
    ph_rt_node_end(ctx->rt);
    fail_connects(ctx);
    for (ph_list *l; (l = ph_list_pop(&ctx->enders));)
      ph_wake(PH_CONTAINER(l, ph_waiter, blocked), 0, NULL);
  }
  if (ctx->signal) {
    ctx->signal_seen = true;
    lph_exit_group_note_turn(ctx);
    leave_program(ctx, 128 + ctx->signal);
  }
  if (ctx->sys->began >= ctx->memory_due) ctx->check_memory(ctx, false);
  if (ctx->reclaim && !ctx->leaves) lph_reclaim_check(ctx->reclaim);
  bool has_left = ctx->leaves && !ctx->leaver;
  if (has_left && lph_exit_group_may_close(ctx)) ctx->exits = true;
}

/* ---- ... without a signal
 *
 * Nothing tells that the main chunk is over but lua_close, which finalizes the newest object first.
 * So phub makes such an object each time that the loop has run: the children may use all that is
 * older. While it is finalized Lua collects no garbage. */

static bool needs_leaver(const lph_ctx *ctx) {
  return ctx->prepares_stop || ph_rt_started(ctx->rt) || ph_node_hub_next(ctx->node, NULL);
}

/* A script may well end with a hub that it has waited for. */
static void say_if_not_run(const lph_ctx *ctx) {
  const char *ended = NULL;
  if (ph_rt_started(ctx->rt))
    ended = "its node has ended";
  else if (!ctx->driven && ph_node_hub_next(ctx->node, NULL))
    ended = "its hubs have started nothing";
  else if (!ctx->driven && ctx->sys->runnable)
    ended = "its processes have not run";
  if (ended && !ctx->ran)
    ph_logf(ctx->env, PH_LOG_WARN, "the program did not call phub.run, so %s", ended);
}

/* expect_run(): a launcher calls phub.run for the program, so the advice above would be wrong. */
static int expect_run(lua_State *L) {
  lph_get(L)->ran = true;
  return 0;
}

static int ending_gc(lua_State *L) {
  void **ending = lua_touserdata(L, 1);
  lph_ctx *ctx = *ending;
  bool ends = ctx->ending == ending && !ctx->closing && !ctx->leaves && lph_is_own(ctx);
  /* os.exit in a process has interrupted the loop, which cannot go on. */
  if (ends) say_if_not_run(ctx);
  if (!ends || ctx->driving || !needs_leaver(ctx)) return 0;
  ctx->exits_in_task = ctx->cur != &ctx->main_task;
  ctx->cur = &ctx->main_task;
  ctx->driving = L;
  ctx->exit_member.is_turned = false;
  leave_program(ctx, 0);
  for (lph_drive_turn(ctx); !ctx->exits; lph_drive_turn(ctx)) {
    (void)lph_futures_settle(ctx);
    ph_rt_step(ctx->rt, PH_NEVER);
  }
  ctx->driving = NULL;
  return 0;
}

static int make_ending(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, 1);
  void **ending = lua_newuserdatauv(L, sizeof *ending, 0);
  *ending = ctx;
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &ending_meta_key) != LUA_TTABLE) {
    lua_pop(L, 1);
    lua_createtable(L, 0, 1);
    lua_pushcfunction(L, ending_gc);
    lua_setfield(L, -2, "__gc");
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &ending_meta_key);
  }
  lua_setmetatable(L, -2);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &ending_key);
  ctx->ending = ending;
  return 0;
}

void lph_end_later(lph_ctx *ctx) {
  if (needs_leaver(ctx))
    (void)lph_protected(ctx, make_ending, ctx); /* else the one before does it */
}

static int core_handle_signals(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  luaL_checktype(L, 1, LUA_TBOOLEAN);
  ctx->signals_off = !lua_toboolean(L, 1);
  int rc = 0;
  if (!ctx->signals_off) {
    rc = lph_signals(ctx);
  } else if (ctx->signals_on) {
    rc = ph_rt_signals(ctx->rt, NULL, NULL);
    ctx->signals_on = false;
    lph_exit_group_quit(ctx);
  }
  if (rc < 0) return lph_error(L, rc, NULL);
  lua_pushboolean(L, 1);
  return 1;
}

/* leave_program(code): as after a signal, with another exit code */
static int core_leave_program(lua_State *L) {
  leave_program(lph_get(L), (int)luaL_checkinteger(L, 1));
  return 0;
}

/* leave_with(fn): what runs first, in a process, when a signal or leave_program ends the program */
static int core_leave_with(lua_State *L) {
  lph_get(L);
  luaL_checktype(L, 1, LUA_TFUNCTION);
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &leave_key);
  return 0;
}

/* prepare_stop(bool): whether functions of node.before_stop have yet to end. Once the program is
 * ending, run's function may have been told so, and a new one holds back nothing. */
static int core_prepare_stop(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  bool prepares = lua_toboolean(L, 1);
  if (prepares == ctx->prepares_stop || (prepares && ctx->leaves)) return 0;
  ctx->prepares_stop = prepares;
  if (prepares)
    lph_end_later(ctx);
  else
    lph_run_leave(ctx);
  return 0;
}

/* ---- run and halt
 * -----------------------------------------------------------------------------------
 */

void lph_run_over(lph_proc *lp, lua_State *co, int n, ph_bytes *reason) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  if (!ctx->run_over && !ctx->closing) {
    lua_State *L = ctx->driving;
    ctx->run_over = true;
    ctx->run_n = n;
    if (!co || !L) {
      ctx->run_n = -2;
      ctx->run_reason = ph_bytes_ref(reason);
    } else if (n < 0) { /* its traceback, and the error value itself, which lph_failure kept */
      bool described = lua_istable(co, -1);
      if (described)
        lua_rawgeti(co, -1, 3);
      else
        lua_pushnil(co);
      if (described)
        lua_rawgeti(co, -2, 0);
      else
        lua_pushvalue(co, -2);
      lua_xmove(co, L, 2);
    } else if (lua_checkstack(L, n)) {
      lua_xmove(co, L, n);
    } else {
      ctx->run_n = -1;
      lua_pushnil(L);
      lua_pushliteral(L, "too many results");
    }
    lph_main_woken(ctx);
  }
  if (!co) ctx->run_proc = NULL;
}

static bool run_is_over(lph_ctx *ctx, void *) {
  return ctx->run_over || ctx->halted;
}

static int run_ended(lph_ctx *ctx, lua_State *L) {
  ph_bytes *reason = ctx->run_reason;
  ctx->run_reason = NULL;
  lua_pushnil(L);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &trace_key);
  bool normal = !reason || ph_reason_is(reason, "normal") || ph_reason_is(reason, "shutdown");
  lph_take_reason(ctx, L, reason);
  if (normal) return 0;
  lph_push_error(L, PH_EEXIT, "the function given to run ended its process");
  lua_insert(L, -2);
  lua_setfield(L, -2, "reason");
  return lua_error(L);
}

/* stack: fn, args -> [+0], or a process to wait for; returns 0, or the number of results */
static int run_spawn(lph_ctx *ctx, lua_State *L) {
  int n = lua_gettop(L);
  if (n == 0) return 0;
  lph_check_callable(L, 1);
  luaL_checkstack(L, n + 4, "too many arguments");
  lua_pushvalue(L, 1);
  for (int i = 2; i <= n; i++) {
    char path[LPH_PATH];
    lua_pushfstring(L, "args[%d]", i - 1);
    strncpy(path, lua_tostring(L, -1), sizeof path - 1);
    path[sizeof path - 1] = '\0';
    lua_pop(L, 1);
    int rc = lph_copy(ctx, L, i, path, sizeof path);
    if (rc < 0) return lph_error(L, rc, "%s", path);
  }
  ctx->run_proc = lph_spawn(ctx, L, n - 1);
  return ctx->run_proc ? 0 : lph_error(L, PH_ENOMEM, NULL);
}

static int core_run(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ctx->ran = true;
  if (lua_gettop(L) == 0) lph_advise(L, "run_has_no_arguments", 0);
  if (lua_gettop(L) == 1 && lua_isnil(L, 1))
    luaL_argerror(L, 1, "function expected, got nil; to only serve processes, pass no argument");
  if (!lph_may_drive(ctx)) return luaL_error(L, "phub.run: the loop runs already");
  lph_main_check(ctx, L);
  ctx->run_over = false;
  ctx->run_n = 0;
  int failed = run_spawn(ctx, L);
  if (failed) return failed;
  int rc = lph_signals(ctx);
  if (rc < 0) return lph_error(L, rc, "signals cannot be handled: %s", ph_err_text(rc));
  ph_loop_recheck_thread(ctx->loop);
  ctx->exit_member.is_turned = false;
  lph_drive(ctx, L, run_is_over, NULL);
  ph_rt_rest(ctx->rt);
  ctx->halted = false;
  ctx->run_proc = NULL;
  if (ctx->main_ended) lph_main_check(ctx, L);
  if (!ctx->run_over) return 0;
  if (ctx->run_n == -1) {
    lua_pushvalue(L, -2);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &trace_key);
    lua_pushvalue(L, -1);
    lua_pushvalue(L, -3);
    lph_consult(L, "run_failed", 2);
    if (lua_isnil(L, -1)) lua_pop(L, 1);
    return lua_error(L);
  }
  if (ctx->run_n == -2) return run_ended(ctx, L);
  return ctx->run_n;
}

/* run_trace(): where the last error of run was raised, a traceback or nil */
static int core_run_trace(lua_State *L) {
  lph_get(L);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &trace_key);
  return 1;
}

static int core_halt(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  bool coded = !lua_isnoneornil(L, 1);
  int code = (int)luaL_optinteger(L, 1, 0);
  if (!coded) {
    ctx->halted = true;
  } else if (!ctx->driving) {
    lph_os_exit(ctx, L, code);
  } else {
    leave_program(ctx, code);
  }
  lph_main_woken(ctx);
  return 0;
}

/* run_process(): the pid of run's function, which has been told to end, or nil */
static int core_run_process(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (ph_node_hub_next(ctx->node, NULL)) shut_down_run(ctx); /* started meanwhile */
  if (!ctx->leaves || !ctx->run_proc || !ctx->run_proc->p) return 0;
  lph_push_pid(L, ctx->run_proc->p->pid);
  return 1;
}

static const luaL_Reg functions[] = {{"run", core_run},
                                     {"run_trace", core_run_trace},
                                     {"run_process", core_run_process},
                                     {"halt", core_halt},
                                     {"handle_signals", core_handle_signals},
                                     {"leave_program", core_leave_program},
                                     {"leave_with", core_leave_with},
                                     {"prepare_stop", core_prepare_stop},
                                     {"expect_run", expect_run},
                                     {NULL, NULL}};

void lph_open_run(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  lua_pushcfunction(L, make_ending); /* for a program that never waits */
  lua_pushlightuserdata(L, ctx);
  lua_call(L, 1, 0);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &os_exit_key) == LUA_TNIL) {
    lua_getfield(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
    if (lua_getfield(L, -1, "os") != LUA_TTABLE) luaL_error(L, "phub needs the os library");
    lua_getfield(L, -1, "exit");
    lua_rawsetp(L, LUA_REGISTRYINDEX, &os_exit_key);
    lua_pop(L, 2);
  }
  lua_pop(L, 1);
}
