/* What the event loop does with the coroutines that run beside a process: those of the user's whose
 * wait is over, and callbacks of other libraries' loops. */
#include "process/lsched.h"
#include "process/save.h"

enum { HELD_POLL_MS = 20 };

/* Nobody but the loop has resumed it, so nobody can catch the error: it ends the process. The main
 * chunk and a hub go on. */
static void foreign_died(lph_task *t, int status) {
  lph_proc *lp = t->proc;
  ph_pid self = t->self;
  bool ends = lp && lp != &t->ctx->main_proc;
  if (!ends) t->self = 0; /* the log names no process */
  ph_bytes *reason = lph_dead_reason(t, status);
  t->self = self;
  lph_close(t);
  if (ends && !lp->exit_reason)
    lp->exit_reason = reason;
  else
    ph_bytes_unref(t->ctx->env, reason);
}

lph_task *lph_task_more(lph_ctx *ctx, lph_proc *lp, ph_pid self) {
  if (lp && !lph_foreign(ctx, lp)) return NULL;
  lph_task *t = lph_task_get(ctx, LPH_T_CALLBACK);
  if (!t) return NULL;
  t->proc = lp;
  t->self = self;
  ph_list_push(lp ? lp->foreign : &ctx->orphans, &t->list);
  return t;
}

static bool is_process_ending(const lph_task *t) {
  const lph_proc *lp = t->proc;
  return lp && lp->p && (lp->exit_reason || lp->p->killed);
}

/* True if its process has just resumed it, and is only preempted or polling: the next resume may be
 * near. The limit is for a process that never resumes it again. */
static bool is_left_to_caller(const lph_task *t) {
  enum { MAX_SLICES = 2 };
  const lph_proc *lp = t->proc;
  if (t->state != LPH_PLAIN_WOKEN || !t->resumed_in) return false;
  bool is_busy = lp == &t->ctx->main_proc ? t->ctx->polls : lp->computes;
  return is_busy && *lph_slice_of(lp) - t->resumed_in <= MAX_SLICES;
}

/* A process and its callbacks take turns only where they wait. */
static bool must_stand_back(const lph_task *t) {
  if (t->kind == LPH_T_FOREIGN) return is_left_to_caller(t);
  return t->state != LPH_PREEMPTED && t->proc && t->proc->computes;
}

/* True while the hub holds the coroutine's server: the state may be on another node, so a change
 * would be lost. False while a callback runs, because it may be waiting for the coroutine. */
static bool is_server_held(const lph_task *t) {
  const lph_proc *lp = t->proc;
  if (t->state != LPH_PLAIN_WOKEN || !lp || !lp->module || lp->task) return false;
  const ph_msg *next = lp->p->mailbox.head;
  bool is_about_to_end = next && next->cls == PH_C_EXIT && next->ref == PH_FINAL_SIGNAL;
  return lp->p->held || is_about_to_end;
}

/* Lua's own functions, which a library may have kept, can close a coroutine or move it on unseen.
 */
static bool is_where_it_stopped(const lph_task *t) {
  if (lua_status(t->L) != LUA_YIELD) return false;
  if (t->state == LPH_PREEMPTED || t->ticket) return true;
  return lph_waiting_task(t->L) == t;
}

/* A message names the wait after which the event loop has taken the coroutine over. That place is
 * looked up beforehand, since the frames are gone when the values come. */
static lph_outcome resume_foreign(lph_task *t) {
  lph_wait_place place;
  place.line = 0;
  if (!t->place) lph_find_wait(t, &place);
  lph_outcome o = lph_resume(t, lph_resumer(t->ctx));
  bool goes_on = o.why == LPH_WAITS || o.why == LPH_GIVES_WAY;
  const lph_wait_place *first_wait = t->place ? t->place : &place;
  if (o.why == LPH_RETURNS) lph_drop_results(t, o.count, first_wait);
  int status = o.why == LPH_YIELDS ? lph_refuse_yield(t, o.count, first_wait) : LUA_OK;
  if (status != LUA_OK) return (lph_outcome){.why = LPH_DIES, .status = (uint16_t)status};
  if (goes_on && !t->place) {
    t->place = ph_alloc(t->ctx->env, sizeof place);
    if (t->place) *t->place = place;
  }
  return o;
}

static void run(lph_task *t) {
  lph_ctx *ctx = t->ctx;
  bool is_callback = t->kind == LPH_T_CALLBACK;
  lph_outcome o = is_callback ? lph_resume(t, lph_resumer(ctx)) : resume_foreign(t);
  if (o.why == LPH_DIES) foreign_died(t, o.status);
  if (is_process_ending(t)) ph_ready(t->proc->p);
  if (!is_callback && o.why != LPH_GIVES_WAY) lph_save_background_work(t->proc);
  switch (o.why) {
  case LPH_WAITS:
    return;
  case LPH_GIVES_WAY:
    if (lph_put_off(t) < 0)
      ph_logf(ctx->env, PH_LOG_ERROR, "out of memory: a coroutine does not go on");
    return;
  case LPH_EXITS:
    if (t->proc) return; /* it is closed when its process ends */
    ph_bytes_unref(ctx->env, t->exit_reason);
    t->exit_reason = NULL; /* <close> variables may use coroutines */
    lph_close(t);
    break;
  default:
    break;
  }
  lph_task_put(t, is_callback && o.why == LPH_RETURNS);
}

static void run_when_due(lph_task *t) {
  PH_ASSERT(lph_may_resume(t, LPH_BY_SCHEDULER));
  if (is_process_ending(t)) return; /* it is closed then */
  if (is_server_held(t) && lph_put_off_until(t, lph_due(t->ctx, HELD_POLL_MS)) == 0) return;
  if (must_stand_back(t) && lph_put_off(t) == 0) return;
  if (t->kind == LPH_T_CALLBACK || is_where_it_stopped(t))
    run(t);
  else
    lph_task_put(t, false);
}

void lph_extra_go_on(lph_task *t) {
  switch (t->state) {
  case LPH_LOOPED_WOKEN:
    lph_wake_loop(t);
    break;
  case LPH_STEPPED_WOKEN:
    lph_wake_joiner(t);
    break;
  case LPH_CANCELLED: /* the program has dropped it */
    lph_close(t);
    lph_task_put(t, false);
    break;
  case LPH_FINISHED: /* its loop has, or it has left its wait */
    lph_task_put(t, false);
    break;
  default:
    run_when_due(t);
  }
}
