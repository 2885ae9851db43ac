/* Plain processes, and work in the name of other processes. */
#include <string.h>

#include "proc/inspect.h"
#include "process/async.h"
#include "process/gate.h"
#include "process/handover.h"
#include "process/lsched.h"
#include "process/sleep.h"

/* For handing on the results of a start: the call cannot fail for want of stack, and lose them. */
enum { START_STACK = 3 * LUA_MINSTACK };

/* ---- Processes ---------------------------------------------------------------------------------
 */

/* A replay of a callback starts its processes again, and those start theirs. */
static bool is_repeatable(const lph_proc *starter) {
  return starter && starter->p && starter->intercepted &&
         (starter->p->exactly_once || !starter->has_records);
}

lph_proc *lph_proc_new(lph_ctx *ctx, const ph_behaviour *bh, ph_pid parent) {
  ph_proc *p = ph_spawn_with(ctx->sys, bh, sizeof(lph_proc));
  if (!p) return NULL;
  lph_proc *lp = p->data;
  lp->p = p;
  lp->parent = parent;
  if (ctx->has_once && is_repeatable(ctx->cur->proc)) {
    lp->intercepted = true;
    lp->is_respawned = ctx->cur->proc->is_respawned && bh != &lph_server_bh;
  }
  p->handover = bh == &lph_server_bh ? PH_HANDS_CALLS : PH_HANDS_MESSAGES;
  if (ctx->slices) ph_rt_standby(ctx->rt); /* there is somebody to give way to */
  return lp;
}

static void free_rare(lph_ctx *ctx, lph_proc *lp) {
  if (!lp->foreign) return;
  lph_rare *rare = PH_CONTAINER(lp->foreign, lph_rare, foreign);
  lph_slot_drop(ctx, rare->cursors);
  ph_free(ctx->env, rare->begun);
  ph_free(ctx->env, rare);
  lp->foreign = NULL;
}

void lph_proc_release(lph_proc *lp) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  lph_task *t = lp->task;
  if (lp->module) lph_keep_subscriptions(lp);
  if (lp->foreign) lph_close_foreign(lp->foreign);
  if (t && t != &ctx->main_task) {
    bool clean = !ctx->closing && lua_status(t->L) <= LUA_YIELD;
    lph_close(t);
    ph_msg_free(ctx->sys, t->request);
    ph_bytes_unref(ctx->env, t->stop);
    lph_task_put(t, clean);
    lp->task = NULL;
  }
  if (lp->module) lph_server_release(lp);
  ph_bytes_unref(ctx->env, lp->exit_reason);
  lp->exit_reason = NULL;
  if (lp->foreign) lph_drop_foreign(lp->foreign); /* what <close> variables have left */
  free_rare(ctx, lp);
}

/* Ends the process of its own accord, unless a signal was first; takes the reference to reason. */
ph_run lph_end(lph_proc *lp, ph_bytes *reason) {
  const ph_env *env = lph_proc_ctx(lp)->env;
  ph_exit(lp->p, lp->p->killed ? lp->p->killed : reason);
  ph_bytes_unref(env, reason);
  return PH_RUN_WAIT;
}

/* It has called process.exit. The mark goes first: <close> variables that run now may use
 * coroutines, which must not take them for a part of what ends. */
static ph_run end_exit(lph_proc *lp) {
  ph_bytes *reason = lp->exit_reason;
  lp->exit_reason = NULL;
  return lph_end(lp, reason);
}

static int plain_over(lua_State *L, int status, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  t->failed = status != LUA_OK && status != LUA_YIELD;
  if (!t->failed) return lua_gettop(L) - 2;
  lph_failure(L, status);
  return 1;
}

/* stack: msgh, task, function, arguments */
static int plain_body(lua_State *L) {
  lph_task *t = lua_touserdata(L, 2);
  int status = lua_pcallk(L, lua_gettop(L) - 3, LUA_MULTRET, 1, (lua_KContext)t, plain_over);
  return plain_over(L, status, (lua_KContext)t);
}

/* phub.run raises the error of its function, unless the program ends first. */
static bool run_raises(const lph_ctx *ctx, const lph_proc *lp) {
  return lp == ctx->run_proc && !ctx->run_over && !ctx->main_ended && !ctx->leaves && !ctx->exits;
}

static ph_run plain_done(lph_proc *lp, lph_outcome o) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  lph_task *t = lp->task;
  bool received = run_raises(ctx, lp);
  if (o.why == LPH_DIES) return lph_end(lp, lph_dead_reason(t, o.status));
  if (lp == ctx->run_proc) lph_run_over(lp, t->L, t->failed ? -1 : o.count, NULL);
  if (t->failed) return lph_end(lp, lph_error_reason(ctx, t->L, t->self, received));
  lph_warn_unfinished(ctx, lp);
  if (lp->p->ties) lph_async_note_return(lp->p);
  return lph_end(lp, ph_bytes_ref(ph_reason_get(ctx->sys, PH_REASON_NORMAL)));
}

bool lph_unseen(lph_proc *lp) {
  return ph_unread(lp->p, lph_scanned(lp, lp->task)) != NULL;
}

static ph_run plain_run(ph_sys *, ph_proc *p) {
  lph_proc *lp = p->data;
  lph_task *t = lp->task;
  lp->held = false;
  if (lp->exit_reason) return end_exit(lp);
  if (lp->listens) lph_tell_listeners(lp);
  if (!lph_is_runnable(lp, t)) return PH_RUN_WAIT;
  p->waiting_msg = false;
  if (lph_another_computes(lp)) return PH_RUN_AGAIN;
  lph_outcome o = lph_resume(t, lph_resumer(lph_proc_ctx(lp)));
  if (o.why == LPH_WAITS) return PH_RUN_WAIT;
  if (o.why == LPH_GIVES_WAY) return PH_RUN_AGAIN;
  if (lp->exit_reason) return end_exit(lp);
  /* A killed process ends when this returns. Where it could not yield, it could only raise. */
  if (p->killed && (o.why != LPH_RETURNS || t->failed)) return PH_RUN_WAIT;
  return plain_done(lp, o);
}

static void plain_ended(ph_sys *, ph_proc *p, ph_bytes *reason) {
  lph_proc *lp = p->data;
  if (lp == lph_proc_ctx(lp)->run_proc) lph_run_over(lp, NULL, 0, reason);
  if (lp == lph_proc_ctx(lp)->leaver) {
    lph_proc_ctx(lp)->leaver = NULL;
    lph_main_woken(lph_proc_ctx(lp));
  }
  lph_proc_release(lp);
  if (p->ties) lph_async_note_exit(p, reason);
}

const ph_behaviour lph_plain_bh = {"lua", plain_run, plain_ended};

lph_proc *lph_spawn(lph_ctx *ctx, lua_State *L, int nargs) {
  lph_task *t = lph_task_get(ctx, LPH_T_PROC);
  lph_proc *lp =
      t && lua_checkstack(t->L, nargs + 8) ? lph_proc_new(ctx, &lph_plain_bh, lph_self(ctx)) : NULL;
  if (!lp) {
    if (t) lph_task_put(t, true);
    lua_pop(L, nargs + 1);
    return NULL;
  }
  lp->task = t;
  t->proc = lp;
  t->self = lp->p->pid;
  lua_pushcfunction(t->L, plain_body);
  lua_pushcfunction(t->L, lph_msgh);
  lua_pushlightuserdata(t->L, t);
  lua_xmove(L, t->L, nargs + 1);
  t->nargs = nargs + 3;
  ph_ready(lp->p);
  (void)lph_gate_add(ctx, lp->p); /* without memory it counts as an outsider */
  return lp;
}

/* ---- Work in the name of another process -------------------------------------------------------
 */

static int start_over(lua_State *L, int status, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  t->failed = status != LUA_OK && status != LUA_YIELD;
  if (!t->failed) {
    lua_rotate(L, 3, -1);
    return lua_gettop(L) - 2;
  }
  lph_failure(L, status);
  return 1;
}

/* stack: msgh, task, what `prepare` has returned. Behind the results comes what gave them: the
 * function, or nil when these are `prepare`'s own. */
static int start_prepared(lua_State *L, int status, lua_KContext k) {
  bool failed = status != LUA_OK && status != LUA_YIELD, calls = lph_is_callable(L, 3);
  if (failed) return start_over(L, status, k);
  if (calls)
    lua_pushvalue(L, 3);
  else
    lua_pushnil(L);
  lua_insert(L, 3);
  if (calls) status = lua_pcallk(L, lua_gettop(L) - 4, LUA_MULTRET, 1, k, start_over);
  return start_over(L, status, k);
}

/* stack: msgh, task, prepare, arg */
static int start_body(lua_State *L) {
  lua_KContext k = (lua_KContext)lua_touserdata(L, 2);
  return start_prepared(L, lua_pcallk(L, 1, LUA_MULTRET, 1, k, start_prepared), k);
}

typedef struct outcome {
  lph_task *task;
  int status, n;
} outcome;

/* stack: outcome, results */
static int hand_over(lua_State *L) {
  outcome *o = lua_touserdata(L, 1);
  lph_task *t = o->task;
  lua_remove(L, 1);
  if (o->status == LPH_FAILED && t->exit_reason) {
    lua_settop(L, 0);
    lph_unpack_bytes(t->ctx, L, t->exit_reason);
    o->n = 1;
  }
  t->done(t->ctx, t->arg, L, o->status, o->n);
  return 0;
}

int lph_made_new(lph_ctx *ctx, ph_proc *p, bool link) {
  lph_task *t = ctx->cur;
  if (t->kind == LPH_T_START) {
    lph_made *m = ph_alloc(ctx->env, sizeof *m);
    if (!m) return PH_ENOMEM;
    *m = (lph_made){t->made, p->pid, link};
    t->made = m;
  }
  if (lph_gate_add(ctx, p) || lph_note_begun(ctx, p->pid)) return PH_ENOMEM;
  return link ? ph_link_procs(p, lph_self(ctx)) : 0;
}

static bool in_init(const ph_proc *p) {
  return p->bh == &lph_server_bh && ((const lph_proc *)p->data)->phase == LPH_G_INIT;
}

/* Ends p now, or in its next turn if its code is on the stack. The next start may want its names,
 * so those are free at once. */
static void kill_now(ph_proc *p) {
  ph_bytes *killed = ph_reason_get(p->sys, PH_REASON_KILLED);
  if (!p->running) {
    ph_exit(p, killed);
    return;
  }
  for (ph_key name; ph_name_at(p, 0, &name);) (void)ph_unregister(p->sys, name.p, name.n);
  if (!p->killed) p->killed = ph_bytes_ref(killed);
  ph_ready(p);
}

/* A start that gives no process leaves none behind. */
static void end_made(const lph_task *t) {
  lph_ctx *ctx = t->ctx;
  for (const lph_made *m = t->made; m; m = m->next) {
    ph_proc *p = ph_proc_find(ctx->sys, m->pid);
    if (!p || p->parent || !(m->linked || in_init(p))) continue;
    kill_now(p);
  }
}

ph_pid lph_start_child(const lph_task *t) {
  for (lph_made *m = t->made; m; m = m->next) {
    const ph_proc *p = ph_proc_find(t->ctx->sys, m->pid);
    if (!p || p->parent || p->killed || !m->linked || in_init(p)) continue;
    m->linked = false; /* end_made leaves it alone */
    return m->pid;
  }
  return 0;
}

/* The work is over: n results stand on its stack, and behind them what gave them. */
static void start_end(lph_task *t, int status, int n, bool clean) {
  lph_ctx *ctx = t->ctx;
  lua_State *L = t->L;
  outcome o = {t, status, n};
  lua_settop(L, n + 1);
  ph_list_remove(&t->list);
  if (status != LPH_DONE || n == 0 || !lua_isuserdata(L, 1)) end_made(t);
  if (lua_checkstack(L, 8)) {
    lua_pushcfunction(L, hand_over);
    lua_insert(L, 1);
    lua_pushlightuserdata(L, &o);
    lua_insert(L, 2);
    if (lua_pcall(L, n + 2, 0, 0) != LUA_OK) lph_log_error(ctx, L, -1, 0, false);
  } else {
    t->done(ctx, t->arg, L, LPH_ABANDONED, 0);
  }
  lph_task_put(t, clean);
}

/* true while it goes on later */
static bool start_run(lph_task *t) {
  lph_outcome o = lph_resume(t, lph_resumer(t->ctx));
  if (o.why == LPH_WAITS || (o.why == LPH_GIVES_WAY && lph_put_off(t) == 0)) return true;
  if (o.why == LPH_DIES) {
    ph_bytes_unref(t->ctx->env, t->exit_reason);
    t->exit_reason = lph_dead_reason(t, o.status);
    lph_close(t);
    start_end(t, LPH_FAILED, 0, false);
  } else if (o.why != LPH_RETURNS || t->exit_reason) {
    ph_bytes *reason = t->exit_reason; /* unset while <close> variables run */
    t->exit_reason = NULL;
    lph_close(t);
    ph_bytes_unref(t->ctx->env, t->exit_reason);
    t->exit_reason = reason;
    start_end(t, reason ? LPH_FAILED : LPH_ABANDONED, 0, true);
  } else {
    start_end(t, t->failed ? LPH_FAILED : LPH_DONE, t->failed ? 1 : o.count - 1, true);
  }
  return false;
}

int lph_start(lph_ctx *ctx, ph_pid in_name_of, lua_CFunction prepare, void *arg, lph_done done,
              lph_task **task) {
  if (task) *task = NULL;
  if (!ph_proc_find(ctx->sys, in_name_of)) return PH_ENOPROC;
  lph_task *t = lph_task_get(ctx, LPH_T_START);
  if (!t) return PH_ENOMEM;
  if (!lua_checkstack(t->L, START_STACK)) {
    lph_task_put(t, true);
    return PH_ENOMEM;
  }
  t->self = in_name_of;
  t->done = done;
  t->arg = arg;
  ph_list_push(&ctx->starts, &t->list);
  lua_pushcfunction(t->L, start_body);
  lua_pushcfunction(t->L, lph_msgh);
  lua_pushlightuserdata(t->L, t);
  lua_pushcfunction(t->L, prepare);
  lua_pushlightuserdata(t->L, arg);
  t->nargs = 4;
  if (task) *task = t;
  bool waits = start_run(t);
  if (task && !waits) *task = NULL;
  return 0;
}

void lph_start_abandon(lph_task *t) {
  if (t->state == LPH_RUNNING) lph_task_becomes(t, LPH_CANCELLED); /* until it returns, or yields */
  bool is_ending = t->state == LPH_CANCELLED || t->state == LPH_CLOSING || t->state == LPH_FINISHED;
  if (is_ending) return;
  lph_close(t);
  start_end(t, LPH_ABANDONED, 0, true);
}

void lph_go_on(lph_task *t) {
  if (t->kind == LPH_T_START) {
    (void)start_run(t);
    return;
  }
  ph_proc *p = t->proc ? t->proc->p : NULL;
  bool was_running = lph_enter_process(p);
  lph_extra_go_on(t);
  lph_leave_process(p, was_running);
}
