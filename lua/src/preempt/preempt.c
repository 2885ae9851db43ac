/* Preemption, the part that knows Lua. A permanent debug hook would slow down all Lua code, so the
 * standby thread sends a signal instead when a time slice is over (core/net/tcp/preempt.c).
 *
 * Levels. Each coroutine that runs by phub's doing (lph_resume, coroutine.resume and wrap, a close)
 * has a record on the C stack; ctx->level is the innermost. `base` is the level of the task that a
 * level belongs to, if there is an unbroken chain of them up to it and the task may be preempted:
 * Lua code in the name of the main chunk, and callbacks of the core, have none.
 *
 * The hook. The handler of the signal arms a count hook on the innermost level's coroutine, and
 * nothing else: from there on all happens inside that hook, between two instructions of Lua. It
 * gives way at the next switch point if somebody waits and every level up to the base can yield.
 * Each level then yields in turn (coroutine.c), and on its next turn the task resumes its way back
 * in. No hook is armed normally, and none stays armed past the resume of its coroutine.
 *
 * The search. Until a switch point (switch_point.h), each instruction of the program is hooked. In
 * code that cannot give way only calls and returns are, to notice where that code ends. The search
 * passes into the coroutines that the task resumes, and back.
 *
 * Stretches. Where Lua cannot yield (below a sort, a gsub, a metamethod called by C) a task gets
 * unyieldable_timeout of CPU time, then an error. What is looked at now and then is always below
 * some sort in a task that sorts small tables one after the other, so from WATCH_MS on the ends of
 * functions are hooked too: a stretch that has ended since does not count. Errors may be caught:
 * from the RELENTLESS-th on the hook strikes at each instruction until Lua can yield again, or the
 * resume is over.
 *
 * The user's own hook stays: it is called from phub's for the few instructions that this is armed,
 * and hears of each event once. With a count hook phub's is there all the time (userhook.c); what
 * is asked of it then takes effect when a step of the count is over, as setting it begins a new
 * one.
 *
 * Below process.undisturbed (undisturbed.c) a task is treated as where Lua cannot yield. It gives
 * way at the end of the call if others wait by then.
 *
 * phub's own Lua code gives way only where it waits: its functions rely on that. So do
 * the libraries that core.never_preempt names.
 *
 * Simulated nodes have no thread that sends signals. There a hook is always armed, and strikes each
 * STRETCH instructions: these take simulated time, and then the task gives way, so that others may
 * go on: all nodes share this thread. */
#include <string.h>

#include "net/tcp/loop.h"
#include "preempt/pieces.h"
#include "preempt/preempt.h"
#include "preempt/sampler.h"
#include "preempt/stack_text.h"
#include "preempt/switch_point.h"
#include "preempt/work.h"

enum { DEFAULT_TIMEOUT_MS = 4000, WATCH_MS = 500, RELENTLESS = 3 };
enum { STRETCH = 100000, INSTRUCTION_NS = 10 };

/* ---- Hooks of a level -------------------------------------------------------------------------
 */

static bool is_set(const lph_level *v) {
  return v->counts || v->watched || v->searches;
}

/* The events that phub hooks besides counts. */
static int events_of(const lph_level *v) {
  return (v->watched ? LUA_MASKRET : 0) | (v->searches ? LUA_MASKCALL | LUA_MASKRET : 0);
}

static const lph_userhook *user_of(const lph_level *v) {
  return v->counted ? v->counted : &v->user;
}

/* The signal's handler finds done what stands before this, and nothing of what follows. */
#define HANDLER() atomic_signal_fence(memory_order_seq_cst)

/* Between these two the handler leaves hooks alone. */
static void keep_out(lph_ctx *ctx) {
  ctx->arming = true;
  HANDLER();
}

static void let_in(lph_ctx *ctx) {
  HANDLER();
  ctx->arming = false;
}

/* Sets what v->counts and events_of say. The handler keeps out meanwhile. */
static void set_hook(lph_ctx *ctx, lph_level *v) {
  const lph_userhook *u = &v->user;
  int mask = (v->counts ? LUA_MASKCOUNT : 0) | events_of(v);
  if (v == ctx->level) ph_slice_armed(ctx->loop, v->counts != 0);
  if (v->counted) return;
  if (mask)
    lua_sethook(v->L, lph_on_hook, u->mask | mask, v->counts ? v->counts : 1);
  else
    lua_sethook(v->L, u->fn, u->mask, u->count);
}

/* Before the first set_hook. */
static void keep_user(lph_level *v) {
  bool ours = lua_gethook(v->L) == lph_on_hook;
  if (is_set(v) && ours) return;
  if (!ours) v->counted = NULL; /* C has set another hook */
  v->counts = 0;
  v->watched = v->searches = false;
  if (v->counted) return;
  v->user.fn = lua_gethook(v->L);
  v->user.mask = lua_gethookmask(v->L);
  v->user.count = lua_gethookcount(v->L);
}

/* Strikes after that many instructions. */
static void arm(lph_ctx *ctx, lph_level *v, int count) {
  keep_out(ctx);
  keep_user(v);
  v->counts = count;
  set_hook(ctx, v);
  let_in(ctx);
}

static void watch(lph_ctx *ctx, lph_level *v) {
  keep_out(ctx);
  keep_user(v);
  v->watched = true;
  set_hook(ctx, v);
  let_in(ctx);
}

/* Searches for a switch point. With a count of 1, it sees each instruction. */
static void search(lph_ctx *ctx, lph_level *v, int count) {
  keep_out(ctx);
  keep_user(v);
  v->searches = true;
  v->counts = count;
  lph_search_lose_track(v);
  set_hook(ctx, v);
  let_in(ctx);
}

static void disarm_to(lph_ctx *ctx, lph_level *v, int counts, bool watches) {
  if (lua_gethook(v->L) != lph_on_hook) return; /* it was not armed, or the user has set another */
  keep_out(ctx);
  v->counts = counts;
  v->searches = false;
  if (!watches) v->watched = false;
  set_hook(ctx, v);
  let_in(ctx);
}

static int always_armed(const lph_ctx *ctx, const lph_level *v) {
  return ctx->simulated && v->base ? STRETCH : 0;
}

static void disarm(lph_ctx *ctx, lph_level *v, bool watches) {
  disarm_to(ctx, v, always_armed(ctx, v), watches);
}

/* the level has begun */
static void arm_always(lph_ctx *ctx, lph_level *v) {
  if (always_armed(ctx, v) && !v->counts) arm(ctx, v, STRETCH);
}

/* For a signal's handler. Up to Lua 5.4.3 a coroutine that is closed keeps its status meanwhile,
 * and takes what a hook returns from for a yield: there it gets none. */
static bool may_arm(const lph_ctx *ctx, const lph_level *v) {
  return v && v->base && !ctx->arming && lua_status(v->L) == LUA_OK;
}

/* The signal has come. */
static void interrupt(void *p) {
  lph_ctx *ctx = p;
  lph_level *v = ctx->level;
  if (!may_arm(ctx, v)) return;
  ctx->wanted = ph_slice_number(ctx->loop);
  arm(ctx, v, 1);
}

/* Returns are hooked too: after a tail call of C, the caller runs no further instruction. */
bool lph_arm_for_sample(lph_ctx *ctx) {
  lph_level *v = ctx->level;
  if (!may_arm(ctx, v)) return false;
  arm(ctx, v, 1);
  if (!v->counted) lua_sethook(v->L, lph_on_hook, lua_gethookmask(v->L) | LUA_MASKRET, 1);
  return true;
}

/* ---- Levels ------------------------------------------------------------------------------------
 */

static bool may_preempt(lph_ctx *ctx, const lph_task *t) {
  if (lph_is_extra(t)) return t->proc && t->proc != &ctx->main_proc;
  return t->kind != LPH_T_MAIN;
}

/* A coroutine that was made where phub's hook stood in for the user's has a copy of it. It gets the
 * user's, as it would without phub. */
static void replace_copy(lph_level *v) {
  const lph_level *up = v->up;
  const lph_userhook *u = up && (up->counted || is_set(up)) ? user_of(up) : &(lph_userhook){0};
  lua_sethook(v->L, u->fn, u->mask, u->count);
}

/* The rest means something at a base, or once a hook is set. */
static void set_up(lph_ctx *ctx, lph_level *v, lua_State *L) {
  v->L = L;
  v->up = ctx->level;
  v->counted = NULL;
  v->waits = NULL;
  v->manner = LPH_NOT_RESUMED;
  v->stopped_in = NULL;
  v->counts = 0;
  v->fixed = v->watched = v->searches = false;
  v->raises = 0;
  if (lua_gethook(L) != lph_on_hook) return;
  v->counted = lph_hook_counted(ctx, L);
  if (!v->counted) replace_copy(v);
}

/* Lua marks the function that a hook has stopped, and passes over the next event there, as one that
 * it has told already. So the next one is phub's: it is armed for the innermost coroutine of those
 * that go on. */
static void take_mark(lph_ctx *ctx, lph_level *v) {
  lua_Debug ar;
  if (!ctx->marked || --ctx->marked) return;
  arm(ctx, v, 1);
  if (lua_getstack(v->L, 0, &ar)) v->stopped_in = ar.i_ci;
}

static void push(lph_ctx *ctx, lph_level *v) {
  HANDLER();
  ctx->level = v;
}

static void pop(lph_ctx *ctx, lph_level *v) {
  ctx->level = v->up;
  HANDLER();
  if (!is_set(v)) return;
  disarm_to(ctx, v, 0, false);
  ph_slice_armed(ctx->loop, false);
}

void lph_level_enter(lph_ctx *ctx, lph_level *v, lua_State *L, lua_State *from) {
  const lph_level *up = ctx->level;
  set_up(ctx, v, L);
  v->base = up && up->L == from ? up->base : NULL;
  v->from = from;
  push(ctx, v);
  take_mark(ctx, v);
  arm_always(ctx, v);
}

void lph_level_inherit_search(lph_ctx *ctx, lph_level *v) {
  if (v->base && v->up->searches) search(ctx, v, 1);
}

bool lph_level_leave(lph_ctx *ctx, lph_level *v) {
  bool searches = v->searches;
  pop(ctx, v);
  if (searches && !v->up->searches) search(ctx, v->up, 1);
  if (v->base && v->base->raises >= RELENTLESS) arm(ctx, v->up, 1);
  if (v->waits) return true;
  if (!ctx->gives_way) return false;
  ctx->unwound++;
  return true;
}

void lph_task_enter(lph_task *t, lph_level *v, bool fixed) {
  lph_ctx *ctx = t->ctx;
  bool may = may_preempt(ctx, t);
  set_up(ctx, v, t->L);
  v->base = may ? v : NULL;
  v->fixed = fixed;
  v->from = NULL;
  v->stuck_cpu = v->watch_cpu = 0;
  let_in(ctx); /* an error may have left it out */
  ctx->marked = fixed ? 0 : t->stopped;
  lph_task_thaw(t);
  if (may && ctx->slices++ == 0) ph_rt_slice_begin(ctx->rt);
  push(ctx, v);
  take_mark(ctx, v);
  arm_always(ctx, v);
}

static void set_computes(const lph_task *t, bool computes) {
  if (!t->proc || !ph_proc_find(t->ctx->sys, t->self)) return;
  if (t->kind == LPH_T_FOREIGN) return;
  t->proc->computes = computes;
  if (computes && t->proc->foreign) ++*lph_slice_of(t->proc);
}

void lph_task_leave(lph_task *t, lph_level *v) {
  lph_ctx *ctx = t->ctx;
  pop(ctx, v);
  if (v->base && --ctx->slices == 0) ph_slice_end(ctx->loop);
  ctx->sent = 0;
  ctx->loses = false;
  if (!ctx->gives_way) return;
  ctx->gives_way = false;
  t->stopped = ctx->unwound + 1;
  ctx->unwound = 0;
  ctx->preempted += t->stopped;
  set_computes(t, true);
}

void lph_task_thaw(lph_task *t) {
  if (!t->stopped) return;
  t->ctx->preempted -= t->stopped;
  t->stopped = 0;
  set_computes(t, false);
}

void lph_take_over(lph_task *t, const lua_State *L) {
  const lph_level *v = t->ctx->level;
  bool may_be_preempted = v && v->L == L && v->base;
  PH_ASSERT(t->kind == LPH_T_FOREIGN && t->state == LPH_PREEMPTED);
  t->ctx->marked = may_be_preempted ? t->stopped : 0;
  lph_task_put(t, false);
}

/* Lua 5.4.3 loses count of what a function with variable arguments returns when a <close> variable
 * of its yields: no such variable is to, there. (Interpreters export the name of their release.) */
static bool is_closing(lua_State *L) {
  extern const char lua_ident[] __attribute__((weak));
  enum { FRAMES = 100 };
  lua_Debug ar;
  if (!lua_ident || !strstr(lua_ident, "Lua 5.4.3 ")) return false;
  for (int i = 0; i < FRAMES && lua_getstack(L, i, &ar); i++) {
    lua_getinfo(L, "n", &ar);
    if (ar.name && strcmp(ar.name, "close") == 0 && strcmp(ar.namewhat, "metamethod") == 0)
      return true;
  }
  return false;
}

static bool can_yield(const lph_level *v) {
  for (;; v = v->up) {
    if (v->fixed || !lua_isyieldable(v->L) || is_closing(v->L)) return false;
    if (v == v->base) return true;
  }
}

/* ... and does the program let it? */
bool lph_may_stop(lph_ctx *ctx, const lph_level *v) {
  if (!can_yield(v)) return false;
  while (!lph_undisturbed(ctx, v->L)) {
    if (v == v->base) return true;
    v = v->up;
  }
  return false;
}

void lph_undisturbed_over(lph_ctx *ctx, lua_State *L) {
  lph_level *v = ctx->level;
  if (v && v->L == L && v->base && ctx->wanted == ph_slice_number(ctx->loop)) arm(ctx, v, 1);
}

bool lph_preempt_again(lph_ctx *ctx, lua_State *L) {
  lph_level *v = ctx->level;
  if (ctx->wanted != ph_slice_number(ctx->loop)) return false;
  if (!v || v->L != L || !v->base || !lph_may_stop(ctx, v)) return false;
  arm(ctx, v, 1);
  return true;
}

/* ---- The hook ----------------------------------------------------------------------------------
 */

static uint64_t cpu(const lph_ctx *ctx) {
  return ctx->simulated ? ph_now(ctx->env) : ph_slice_cpu();
}

static void watch_all(lph_ctx *ctx, lph_level *v) {
  v->base->watch_cpu = cpu(ctx);
  for (;; v = v->up) {
    if (!lua_isyieldable(v->L)) watch(ctx, v);
    if (v == v->base) return;
  }
}

/* Lua can yield: what it spent where it could not is forgiven. */
static void out_of_stretch(lph_ctx *ctx, lph_level *v) {
  lph_level *base = v->base;
  base->stuck_cpu = 0;
  base->raises = 0;
  if (!base->watch_cpu) return;
  base->watch_cpu = 0;
  for (;; v = v->up) {
    if (v->watched) {
      keep_out(ctx);
      v->watched = false;
      if (lua_gethook(v->L) == lph_on_hook) set_hook(ctx, v);
      let_in(ctx);
    }
    if (v == base) return;
  }
}

static void in_stretch(lph_ctx *ctx, lua_State *L, lph_level *v) {
  lph_level *base = v->base;
  uint64_t now = cpu(ctx), limit = ctx->unyieldable;
  uint64_t watch_from = limit / 2 < PH_MS(WATCH_MS) ? limit / 2 : PH_MS(WATCH_MS);
  if (!base->stuck_cpu) base->stuck_cpu = now;
  if (now - base->stuck_cpu < watch_from) return;
  if (!base->watch_cpu) watch_all(ctx, v);
  if (now - base->stuck_cpu < limit || now - base->watch_cpu < (limit - watch_from) / 2) return;
  if (base->raises < RELENTLESS) base->raises++;
  if (base->raises == RELENTLESS) arm(ctx, v, 1);
  lph_raise(L, PH_EUNYIELDABLE, can_yield(v) ? "ran too long in process.undisturbed" : NULL);
}

/* The allocator has asked for a check, and the task cannot give way to the event loop for it. */
static void check_memory(lph_ctx *ctx, lua_State *L) {
  ctx->check_memory(ctx, true);
  if (lph_exiting(ctx)) lph_raise(L, PH_EEXIT, "the process has to end");
}

static const char libraries_key = 0; /* the set of prefixes of core.never_preempt */

static bool has_prefix(const lua_Debug *ar, const char *prefix, size_t n) {
  return n > 0 && ar->srclen >= n && memcmp(ar->source, prefix, n) == 0;
}

/* Is this a function of phub's own, or of such a library? */
static bool own_code(lph_ctx *ctx, lua_State *L, lua_Debug *ar) {
  if (!lua_getinfo(L, "S", ar)) return false;
  if (has_prefix(ar, ctx->own, ctx->own_len)) return true;
  int top = lua_gettop(L);
  bool is_found = false;
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &libraries_key) == LUA_TTABLE)
    for (lua_pushnil(L); !is_found && lua_next(L, -2); lua_pop(L, 1))
      is_found = has_prefix(ar, lua_tostring(L, -2), lua_rawlen(L, -2));
  lua_settop(L, top);
  return is_found;
}

/* The hook sees each instruction. Where the user has a count, that begins with the next step. */
static bool is_stepping(const lph_level *v) {
  return v->searches && v->counts == 1 && (!v->counted || v->counted->step == 1);
}

/* The search passes over code that cannot give way. */
static void pass_over(lph_ctx *ctx, lph_level *v) {
  search(ctx, v, always_armed(ctx, v));
}

/* At a call or return in such code. True if the program's own code runs next, and can give way. */
static bool returns_to_program(lph_ctx *ctx, lph_level *v, int event) {
  lua_Debug next;
  if (!lph_may_stop(ctx, v) || !lua_getstack(v->L, event == LUA_HOOKRET, &next)) return false;
  return !own_code(ctx, v->L, &next) && next.what[0] != 'C';
}

static void follow_search(lph_ctx *ctx, lph_level *v, lua_Debug *ar) {
  bool changes_function = ar->event != LUA_HOOKCOUNT && ar->event != LUA_HOOKLINE;
  if (v->counts != 1 && changes_function && returns_to_program(ctx, v, ar->event))
    search(ctx, v, 1);
  if (is_stepping(v))
    lph_search_follow(ctx, v, ar);
  else
    lph_search_lose_track(v);
}

static bool is_awaited(const lph_ctx *ctx) {
  return ctx->loses || ctx->blocks || ctx->simulated || ph_rt_wanted(ctx->rt);
}

/* Lua can yield, and the time slice is over. True if the task gives way at this instruction. */
static bool is_at_switch_point(lph_ctx *ctx, lph_level *v, lua_Debug *ar) {
  if (!v->searches) lph_search_begin(ctx, v);
  if (!v->searches || v->counts != 1) search(ctx, v, 1);
  if (!own_code(ctx, v->L, ar)) return v->search.is_found || lph_is_pause(ar);
  if (!v->counted) pass_over(ctx, v); /* a count of the user's could not be shortened at a return */
  return false;
}

static void struck(lph_ctx *ctx, lua_State *L, lph_level *v, lua_Debug *ar) {
  lph_level *base = v->base;
  bool relentless = base && base->raises >= RELENTLESS, loses = ctx->loses;
  bool wanted = ctx->wanted == ph_slice_number(ctx->loop);
  if (!base || !(wanted || loses || relentless)) {
    disarm(ctx, v, true);
    return;
  }
  /* An exiting process is never resumed, so its <close> variables get one stretch to finish. */
  bool is_unwinding = !base->raises && lph_exiting(ctx);
  if (is_unwinding || !lph_may_stop(ctx, v)) {
    ctx->loses = false;
    if (!relentless) v->searches ? pass_over(ctx, v) : disarm(ctx, v, true);
    if (ctx->memory_due == 0 && !is_unwinding) check_memory(ctx, L);
    if (wanted || relentless) in_stretch(ctx, L, v);
    return;
  }
  out_of_stretch(ctx, v);
  bool is_needless = !v->searches && !is_awaited(ctx);
  if (!is_needless && !is_at_switch_point(ctx, v, ar)) return;
  disarm(ctx, v, false);
  ctx->wanted = 0;
  ctx->loses = false;
  if (is_needless) {
    ph_slice_renew(ctx->loop);
    return;
  }
  ctx->gives_way = true;
  lua_yield(L, 0);
}

/* A function has ended in a coroutine that could not yield. */
static void ended(lph_ctx *ctx, lph_level *v) {
  if (!v->watched || !lph_may_stop(ctx, v)) return;
  out_of_stretch(ctx, v);
  if (!ph_rt_wanted(ctx->rt)) return;
  ctx->wanted = ph_slice_number(ctx->loop);
  arm(ctx, v, 1);
}

/* May Lua yield at this event?
 *
 * Where the user hooks lines, the hook for a line comes after that for a count, even if that has
 * yielded; and what it calls would then yield too, inside the hook. Loops pass a line each time.
 * A count goes on as it stood only if it was full as well. */
static bool strikes_at(const lph_level *v, int event) {
  const lph_userhook *u = user_of(v);
  if (!(u->mask & LUA_MASKLINE)) return event == LUA_HOOKCOUNT;
  return event == LUA_HOOKLINE && (!v->counted || u->step == 1);
}

/* Calls the user's hook for an event that it is meant to hear of. */
static void tell(lua_State *L, lph_userhook *u, lua_Debug *ar) {
  int event = ar->event;
  int bit = event == LUA_HOOKTAILCALL ? LUA_MASKCALL : 1 << event;
  if (u->mask & bit && (event != LUA_HOOKCOUNT || lph_hook_counts(u))) u->fn(L, ar);
}

/* The user's hook in L, which this one stands in for; NULL: this one is a copy. */
static lph_userhook *told(lph_ctx *ctx, lua_State *L, lph_level *v) {
  if (!v) return lph_hook_counted(ctx, L);
  if (v->counted || !is_set(v)) return v->counted;
  if (v->user.mask & LUA_MASKCOUNT) { /* C has set it, so it is seen only now */
    keep_out(ctx);
    lua_sethook(L, v->user.fn, v->user.mask, v->user.count);
    v->counted = lph_hook_stand_in(L, L);
    v->counted->step = 0; /* none of it is over */
    let_in(ctx);
    return v->counted;
  }
  return &v->user;
}

void (*lph_on_simulated_work)(lua_State *L, uint64_t instructions);

/* A simulated node has worked: that takes time, and is a reason to give way. */
static void worked(lph_ctx *ctx, lph_level *v) {
  uint64_t n = v->counted ? (uint64_t)v->counted->step : STRETCH;
  ph_world_spend(ctx->simulated->world, ctx->simulated->host, n * INSTRUCTION_NS);
  ctx->wanted = ph_slice_number(ctx->loop);
  if (v->counted && v->counted->mask & LUA_MASKLINE) arm(ctx, v, 1); /* see strikes_at */
  if (lph_on_simulated_work) lph_on_simulated_work(v->L, n);
}

/* Has somebody armed it for now? */
static bool is_due(const lph_ctx *ctx, const lph_level *v) {
  if (!v->counts) return false;
  return v->counts != always_armed(ctx, v) || ctx->wanted == ph_slice_number(ctx->loop);
}

/* Lua up to 5.4.6 reports a call again if its first instruction is the one that yielded. No switch
 * point is itself a tail call, so a call in that frame cannot be a new one. */
static bool is_repeated_call(lph_level *v, const lua_Debug *ar) {
  bool is_call = ar->event == LUA_HOOKCALL || ar->event == LUA_HOOKTAILCALL;
  bool is_repeated = is_call && ar->i_ci == v->stopped_in;
  v->stopped_in = NULL;
  return is_repeated;
}

void lph_on_hook(lua_State *L, lua_Debug *ar) {
  lph_ctx *ctx = lph_of(L);
  lph_level *v = ctx->level && ctx->level->L == L ? ctx->level : NULL;
  int event = ar->event;
  lph_userhook *u = told(ctx, L, v);
  if (!u) {
    lua_sethook(L, NULL, 0, 0);
    return;
  }
  if (v && is_repeated_call(v, ar)) return;
  tell(L, u, ar);
  if (lua_gethook(L) != lph_on_hook) return; /* the user's has set another */
  if (v && v->counts) lph_take_sample(ctx, v);
  if (v && v->searches) follow_search(ctx, v, ar);
  if (v && event == LUA_HOOKRET) ended(ctx, v);
  if (v && event == LUA_HOOKCOUNT && v->counts && v->counts == always_armed(ctx, v)) worked(ctx, v);
  if (v && is_due(ctx, v) && strikes_at(v, event)) struck(ctx, L, v, ar);
  u = v ? v->counted : lph_hook_counted(ctx, L);
  if (u && event == LUA_HOOKCOUNT) lph_hook_step(u, L, v ? v->counts : 0, v ? events_of(v) : 0);
}

/* ---- For debug.gethook and sethook (userhook.c) ------------------------------------------------
 */

lph_level *lph_hook_aside(lph_ctx *ctx, lua_State *L) {
  lph_level *v = ctx->level;
  while (v && v->L != L) v = v->up;
  keep_out(ctx);
  if (v && is_set(v) && !v->counted) lua_sethook(L, v->user.fn, v->user.mask, v->user.count);
  return v;
}

void lph_hook_back(lph_ctx *ctx, lph_level *v) {
  let_in(ctx);
  if (!v || !is_set(v)) return;
  int counts = v->counts;
  bool searches = v->searches;
  if (v->watched) watch(ctx, v);
  if (counts) arm(ctx, v, counts);
  if (searches) search(ctx, v, counts);
}

/* ---- For the rest of the binding --------------------------------------------------------------
 */

void lph_lose_slice(lph_ctx *ctx, lua_State *L) {
  lph_level *v = ctx->level;
  if (!v || v->L != L || !v->base || v->counts != always_armed(ctx, v) || !can_yield(v)) return;
  ctx->loses = true;
  arm(ctx, v, 1);
}

void lph_interrupt(lph_ctx *ctx) {
  lph_level *v = ctx->level;
  if (!may_arm(ctx, v)) return;
  ctx->loses = true;
  arm(ctx, v, 1);
}

void lph_keep_slice(lph_ctx *ctx) {
  if (ctx->level && ctx->level->base) ctx->level->base->fixed = true;
}

int lph_slice_rest(lph_ctx *ctx) {
  int slices = ctx->slices;
  if (slices) ph_slice_end(ctx->loop);
  ctx->slices = 0;
  return slices;
}

void lph_slice_again(lph_ctx *ctx, int slices) {
  ctx->slices = slices;
  if (slices) ph_rt_slice_begin(ctx->rt);
}

bool lph_has_code(lua_State *L, int idx, int err) {
  lph_ctx *ctx = lph_of(L);
  idx = lua_absindex(L, idx);
  if (!lua_istable(L, idx) || lph_table_kind(ctx, L, idx) != LPH_KIND_ERROR) return false;
  lua_pushliteral(L, "code");
  lua_rawget(L, idx);
  const char *code = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
  bool yes = strcmp(code, ph_err_code(err)) == 0;
  lua_pop(L, 1);
  return yes;
}

void lph_mark_unyieldable(lua_State *L, int idx, int t) {
  if (!lph_has_code(L, idx, PH_EUNYIELDABLE)) return;
  lua_pushboolean(L, 1);
  lua_rawseti(L, t, LPH_UNYIELDABLE);
}

/* own(prefix): chunks whose source begins with prefix are phub's. nil: none are known to be. */
static int core_own(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *prefix = luaL_optlstring(L, 1, "", &n);
  if (n == 0 || n > sizeof ctx->own) return 0;
  memcpy(ctx->own, prefix, n);
  ctx->own_len = n;
  return 0;
}

/* never_preempt(prefix): chunks whose source begins with prefix give way only where they wait */
static int core_never_preempt(lua_State *L) {
  luaL_checktype(L, 1, LUA_TSTRING);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &libraries_key) == LUA_TNIL) {
    lua_newtable(L);
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &libraries_key);
  }
  lua_pushvalue(L, 1);
  lua_pushboolean(L, 1);
  lua_rawset(L, -3);
  return 0;
}

static const luaL_Reg functions[] = {
    {"own", core_own}, {"never_preempt", core_never_preempt}, {NULL, NULL}};

void lph_open_preempt(lph_ctx *ctx, lua_State *L) {
  lph_check_call_info(L);
  lph_setfuncs(ctx, L, functions);
  lph_setfuncs(ctx, L, lph_sampler_functions);
  lph_setfuncs(ctx, L, lph_stack_text_functions);
  lph_open_userhook(ctx, L);
  lph_open_task(ctx, L);
}

void lph_preempt_start(lph_ctx *ctx) {
  ctx->unyieldable = PH_MS(DEFAULT_TIMEOUT_MS);
  ctx->loop = ph_rt_loop(ctx->rt);
  ph_loop_preempt(ctx->loop, interrupt, ctx);
  ctx->stir = ph_slice_stir(ctx->loop);
}
