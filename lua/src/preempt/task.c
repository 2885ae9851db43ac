/* Tasks: coroutines that phub runs, the pool of idle ones, and how one is resumed and closed.
 *
 * A coroutine from the pool is new to whoever gets it. One that the user's code may know (a table
 * may have it as a key) or that has a debug hook is therefore never pooled. Code gets to know it by
 * coroutine.running and, as Lua's registry anchors it, by debug.getregistry. */
#include <lualib.h>

#include "preempt/guest.h"
#include "preempt/preempt.h"

static int make_thread(lua_State *L) {
  lph_task *t = lua_touserdata(L, 1);
  t->L = lua_newthread(L);
  t->slot = lph_slot_new(t->ctx, L);
  return 0;
}

static lph_task *task_new(lph_ctx *ctx) {
  lph_task *t = ph_alloc(ctx->env, sizeof *t);
  if (!t) return NULL;
  *t = (lph_task){.ctx = ctx};
  if (lph_protected(ctx, make_thread, t) == 0) return t;
  ph_free(ctx->env, t);
  return NULL;
}

lph_task *lph_task_get(lph_ctx *ctx, lph_kind kind) {
  lph_task *t = ctx->pool;
  if (t) {
    ctx->pool = t->next;
    ctx->pooled--;
    *t = (lph_task){.ctx = ctx, .L = t->L, .slot = t->slot};
  } else if (!(t = task_new(ctx))) {
    return NULL;
  }
  t->kind = kind;
  lph_task_becomes(t, LPH_READY);
  ph_list_init(&t->list);
  if (!lua_gethook(ctx->main) && !lua_gethook(t->L)) return t;
  if (lph_hook_copy(ctx, ctx->main, t->L) == 0) return t;
  lph_task_put(t, false);
  return NULL;
}

void lph_task_clear(lph_task *t) {
  lph_ctx *ctx = t->ctx;
  ph_msg_free(ctx->sys, t->msg);
  ph_bytes_unref(ctx->env, t->reason);
  t->msg = NULL;
  t->reason = NULL;
  if (t->job) t->ctx->drop_job(t);
}

static void task_free(lph_task *t) {
  lph_slot_drop(t->ctx, t->slot);
  lph_slot_drop(t->ctx, t->loop);
  lph_slot_drop(t->ctx, t->match);
  ph_free(t->ctx->env, t->place);
  ph_free(t->ctx->env, t);
}

/* Can nobody tell its coroutine from a new one? */
static bool as_new(const lph_task *t) {
  return !t->known && !t->spoiled && !t->ctx->all_known && !lua_gethook(t->L);
}

/* Between its callbacks a server has no coroutine. So the last one keeps the debug hook that the
 * server has set itself, in the list of coroutines that end with the process. */
static lph_task *hook_keeper(const lph_proc *lp) {
  for (ph_list *l = lp->foreign ? lp->foreign->next : NULL; l && l != lp->foreign; l = l->next) {
    lph_task *t = PH_CONTAINER(l, lph_task, list);
    if (t->hooked) return t;
  }
  return NULL;
}

ph_list *lph_foreign(lph_ctx *ctx, lph_proc *lp) {
  lph_rare *rare = lp->foreign ? NULL : ph_zalloc(ctx->env, sizeof *rare);
  if (rare) {
    ph_list_init(&rare->foreign);
    rare->slice = 1;
    lp->foreign = &rare->foreign;
  }
  return lp->foreign;
}

/* false: no memory */
static bool keep_hook(lph_task *t) {
  lph_proc *lp = t->proc;
  lph_task *last = hook_keeper(lp);
  if (last) {
    ph_list_remove(&last->list);
    task_free(last);
  }
  if (!lph_foreign(t->ctx, lp)) return false;
  ph_list_push(lp->foreign, &t->list);
  return true;
}

/* The server's next callback is about to run in t. */
static void take_hook(lph_task *t) {
  const lph_task *last = hook_keeper(t->proc);
  t->hooked = last && lph_hook_copy(t->ctx, last->L, t->L) == 0;
}

/* Nothing continues the wait of t, or what its preemption has stopped. */
static inline void cut_off(lph_task *t) {
  ph_wait_cancel(&t->w);
  lph_task_clear(t);
  lph_task_thaw(t);
  if (t->kind != LPH_T_FOREIGN) return;
  lph_void_ticket(t);
  lph_wake_joiner(t);
}

void lph_task_put(lph_task *t, bool clean) {
  lph_ctx *ctx = t->ctx;
  cut_off(t);
  ph_bytes_unref(ctx->env, t->exit_reason);
  t->exit_reason = NULL;
  ph_list_remove(&t->list);
  for (lph_made *m; (m = t->made); ph_free(ctx->env, m)) t->made = m->next;
  lph_task_becomes(t, LPH_IDLE);
  if (clean && t->hooked && keep_hook(t)) return;
  if (clean && ctx->pooled < LPH_MAX_POOL && !ctx->closing && as_new(t)) {
    PH_ASSERT(t->kind != LPH_T_FOREIGN);
    lua_settop(t->L, 0);
    t->next = ctx->pool;
    ctx->pool = t;
    ctx->pooled++;
    return;
  }
  task_free(t);
}

lua_State *lph_resumer(lph_ctx *ctx) {
  return ctx->driving ? ctx->driving : ctx->main;
}

static bool has_to_end(const lph_task *t) {
  const lph_proc *lp = t->proc;
  if (t->state == LPH_CANCELLED) return true;
  if (!lp) return t->exit_reason != NULL;
  return lp->exit_reason || (lp->p && lp->p->killed);
}

/* The one function that interprets a yield. A wait has changed the state before it yielded, so a
 * task that is still RUNNING was preempted, exits, or has called coroutine.yield. */
static lph_why interpret_yield(lph_task *t) {
  bool is_running = t->state == LPH_RUNNING;
  if (has_to_end(t)) {
    lph_task_thaw(t);
    if (is_running) lph_task_becomes(t, LPH_CANCELLED);
    return LPH_EXITS;
  }
  if (!is_running) {
    t->since = t->ctx->sys->began;
    return LPH_WAITS;
  }
  if (t->stopped) {
    lph_task_becomes(t, LPH_PREEMPTED);
    return LPH_GIVES_WAY;
  }
  bool is_foreign = t->kind == LPH_T_FOREIGN;
  lph_task_becomes(t, is_foreign ? LPH_FINISHED : LPH_READY);
  return is_foreign ? LPH_YIELDS : LPH_GIVES_WAY;
}

lph_outcome lph_resume(lph_task *t, lua_State *from) {
  lph_ctx *ctx = t->ctx;
  lph_task *cur = ctx->cur;
  lph_level level;
  int count, nargs = t->nargs;
  PH_ASSERTF(lph_may_resume(t, LPH_BY_SCHEDULER), "the scheduler resumes a task that is %s",
             lph_state_rules[t->state].name);
  if (t->kind == LPH_T_PROC && t->proc->hooked && !t->hooked) take_hook(t);
  t->nargs = 0;
  ctx->cur = t;
  ctx->depth++;
  if (t->state != LPH_PREEMPTED) t->since = ctx->sys->began;
  lph_task_enter(t, &level, t->hold);
  lph_task_becomes(t, LPH_RUNNING);
  int status = lua_resume(t->L, from, nargs, &count);
  lph_task_leave(t, &level);
  ctx->depth--;
  ctx->cur = cur;
  lph_why why = status == LUA_OK ? LPH_RETURNS : LPH_DIES;
  if (status == LUA_YIELD) {
    why = interpret_yield(t);
    if (count && why != LPH_YIELDS) lua_pop(t->L, count);
  } else {
    lph_task_becomes(t, LPH_FINISHED);
  }
  return (lph_outcome){(uint16_t)why, (uint16_t)status, count};
}

void lph_begin_close(lph_task *t) {
  cut_off(t);
  ph_list_remove(&t->list); /* the end of its process must not release it meanwhile */
  lph_task_becomes(t, LPH_CLOSING);
}

/* The program may have dropped the coroutine, whose <close> variables may collect garbage. */
static void anchor(const lph_task *t) {
  if (!lua_checkstack(t->L, 3)) return;
  lua_pushthread(t->L);
  lph_slot_set(t->ctx, t->L, t->slot);
}

/* True if the program is running the coroutine, or a caller has joined its wait. */
static bool has_caller(const lph_task *t) {
  if (lua_status(t->L) != LUA_YIELD) return lph_is_active(t->L);
  return lph_suspension_of(t->ctx, t->L) == LPH_CO_IN_USE;
}

void lph_close(lph_task *t) {
  lph_ctx *ctx = t->ctx;
  cut_off(t);
  if (ctx->closing) return;
  if (t->state == LPH_RUNNING || t->state == LPH_CLOSING) {
    PH_ASSERTF(ctx->exits_in_task, "a process is released while its coroutine is on the stack");
    t->spoiled = true; /* os.exit never returns to it */
    return;
  }
  if (t->kind == LPH_T_FOREIGN && has_caller(t)) return; /* it finds its ticket void, and raises */
  if (t->kind == LPH_T_FOREIGN) anchor(t);
  lph_task_becomes(t, LPH_CLOSING);
  if (lua_status(t->L) != LUA_OK) {
    lph_task *cur = ctx->cur;
    lph_level level;
    ctx->cur = t;
    lph_task_enter(t, &level, true);
    if (!lph_close_and_log(ctx, t->L, lph_resumer(ctx))) t->spoiled = true;
    lph_task_leave(t, &level);
    ctx->cur = cur;
  }
  lua_settop(t->L, 0);
  lph_task_becomes(t, LPH_FINISHED);
}

bool lph_exiting(lph_ctx *ctx) {
  lph_task *t = ctx->cur;
  if (!t->proc) return t->exit_reason != NULL;
  if (t->proc->exit_reason) return true;
  const ph_proc *p = t->proc->p;
  /* the main chunk hears of it at its next wait; once a process has ended, its <close> variables
   * run as anything does */
  return p && p->killed && t->proc != &ctx->main_proc && ph_proc_find(ctx->sys, p->pid);
}

static int raise_exit(lua_State *L, int, lua_KContext) {
  return lph_raise(L, PH_EEXIT, "the process has to end");
}

/* From here on the coroutine is dead to the program, although it is closed only later.
 * Lua's own resume ignores the mark, and then unwinds the coroutine. */
int lph_yield_exit(lua_State *L) {
  if (!lua_isyieldable(L) || !lua_checkstack(L, 1)) return raise_exit(L, LUA_OK, 0);
  lph_mark_exited(L);
  return lua_yieldk(L, 0, 0, raise_exit);
}

/* ---- What makes coroutines known --------------------------------------------------------------
 */

/* Coroutines of tasks that the program may know, as keys: nobody else may resume them. */
static const char known_key = 0;

static void remember(lua_State *L, lph_ctx *ctx) {
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &known_key) != LUA_TTABLE) {
    lua_pop(L, 1);
    lua_newtable(L);
    lua_createtable(L, 0, 1);
    lua_pushliteral(L, "k");
    lua_setfield(L, -2, "__mode");
    lua_setmetatable(L, -2);
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &known_key);
  }
  lua_pushthread(L);
  lua_pushboolean(L, 1);
  lua_rawset(L, -3);
  lua_pop(L, 1);
  ctx->some_known = true;
}

bool lph_is_task(const lph_ctx *ctx, lua_State *co) {
  if (!ctx->some_known || !lua_checkstack(co, 2)) return false;
  lua_rawgetp(co, LUA_REGISTRYINDEX, &known_key);
  lua_pushthread(co);
  bool is = lua_rawget(co, -2) != LUA_TNIL;
  lua_pop(co, 2);
  return is;
}

static int co_running(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(1));
  if (ctx->cur->L == L && !ctx->cur->known) {
    ctx->cur->known = true;
    if (ctx->cur->kind != LPH_T_MAIN && ctx->cur->kind != LPH_T_FOREIGN) remember(L, ctx);
  }
  lua_pushboolean(L, lua_pushthread(L));
  return 2;
}

static int debug_getregistry(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(1));
  ctx->all_known = true;
  for (lph_task *t; !ctx->closing && (t = ctx->pool); task_free(t)) ctx->pool = t->next;
  if (!ctx->closing) ctx->pooled = 0;
  lua_pushvalue(L, LUA_REGISTRYINDEX);
  return 1;
}

static const luaL_Reg coroutine_functions[] = {{"running", co_running}, {NULL, NULL}};
static const luaL_Reg debug_functions[] = {{"getregistry", debug_getregistry}, {NULL, NULL}};

void lph_open_task(lph_ctx *ctx, lua_State *L) {
  lph_replace(ctx, L, LUA_COLIBNAME, coroutine_functions);
  lph_replace(ctx, L, LUA_DBLIBNAME, debug_functions);
}
