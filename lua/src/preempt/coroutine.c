/* coroutine.resume, wrap, close and status, pcall and xpcall, with the semantics they have in Lua,
 * and some things more.
 *
 * When a process ends itself (process.exit) inside a coroutine of the user's, what resumed that
 * gives way too, level by level, innermost first, until the scheduler ends the process.
 *
 * Where it ends itself and cannot give way (below a sort, say), that is an error, which pcall and
 * xpcall do not keep: they give way, or raise it again.
 *
 * Where a coroutine that a generic `for` has resumed waits, or one of process.wrap or
 * phub.coroutine, the same happens: the loop gets its values alone, and the whole process waits.
 *
 * Any other coroutine that waits cannot take arguments: a resume that has some fails, and
 * future.resume ignores them.
 *
 * When a process is preempted there, its coroutines stop in the same way and go on in the opposite
 * order, and none of them notices. Meanwhile they look suspended to Lua, but other processes must
 * not resume or close them: they are still what they were, running or normal. */
#include <lualib.h>
#include <string.h>

#include "preempt/guest.h"
#include "preempt/preempt.h"

static lua_State *getco(lua_State *L) {
  lua_State *co = lua_tothread(L, 1);
  luaL_argexpected(L, co, 1, "thread");
  return co;
}

static const char catch_observer_key = 0;

/* Shows the error on the top to lua/phub/app/once/replay/caught.lua, if a callback or a reader is
 * catching it. A lack of memory or stack there must not replace the error [-0, +0]. */
static void report_catch(lua_State *L, const lph_ctx *ctx) {
  if (!ctx->has_once || ctx->closing || !lph_is_intercepted(ctx) || !lua_checkstack(L, 2)) return;
  int top = lua_gettop(L);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &catch_observer_key) == LUA_TFUNCTION) {
    lua_pushvalue(L, top);
    (void)lua_pcall(L, 1, 0, 0);
  }
  lua_settop(L, top);
}

/* set_catch_observer(fn) */
static int set_catch_observer(lua_State *L) {
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &catch_observer_key);
  return 0;
}

/* ---- Waits that pass through -------------------------------------------------------------------
 */

static int co_resume(lua_State *L);
static int co_resume_along(lua_State *L);
static int co_step(lua_State *L);
static int wrapped(lua_State *L);
static int wrapped_along(lua_State *L);
enum { CONTEXT = 1, COROUTINE }; /* upvalues; only the wrapped functions have COROUTINE */

static bool is_resume(lua_CFunction f) {
  return f == co_resume || f == co_resume_along || f == co_step;
}

static bool is_wrapped(lua_CFunction f) {
  return f == wrapped || f == wrapped_along;
}

lua_State *lph_resumed_by(lua_State *co) {
  lua_CFunction f = lph_innermost_function(co);
  if (is_resume(f)) return lua_tothread(co, 1);
  return is_wrapped(f) ? lua_tothread(co, lua_upvalueindex(COROUTINE)) : NULL;
}

lua_State *lph_resumed_by_thread(lua_State *co) {
  enum { PAUSE_FRAMES = 16 };
  lua_Debug ar;
  if (!lua_checkstack(co, 2)) return NULL;
  int top = lua_gettop(co);
  lua_State *inner = NULL;
  for (int level = 0; !inner && level < PAUSE_FRAMES && lua_getstack(co, level, &ar); level++) {
    lua_getinfo(co, "f", &ar);
    lua_CFunction f = lua_tocfunction(co, -1);
    if (is_resume(f) && lua_getlocal(co, &ar, 1)) inner = lua_tothread(co, -1);
    if (is_wrapped(f) && lua_getupvalue(co, -1, COROUTINE)) inner = lua_tothread(co, -1);
    lua_settop(co, top);
  }
  return inner;
}

/* A tail call erases the name "for iterator". But only while a loop calls its iterator is the
 * loop's hidden state the last local variable in scope. */
static bool calls_iterator(lua_State *L, int level) {
  lua_Debug ar;
  bool is_loop_state = false;
  if (!lua_getstack(L, level, &ar) || !lua_checkstack(L, 1)) return false;
  const char *name;
  for (int i = 1; (name = lua_getlocal(L, &ar, i)); i++) {
    lua_pop(L, 1);
    if (strstr(name, "temporary)")) break;
    is_loop_state = strcmp(name, "(for state)") == 0;
  }
  return is_loop_state;
}

/* A function of coroutine.wrap serves a `for` at any depth. A coroutine.resume does so only from
 * the iterator itself: one that is further down may be a scheduler's. */
static bool is_in_iterator(lua_State *L, lph_manner manner) {
  enum { RESUME_FRAMES = 2 };
  lua_Debug ar;
  for (int level = 0; manner == LPH_WRAP || level < RESUME_FRAMES; level++) {
    if (!lua_getstack(L, level, &ar) || !lua_getinfo(L, "nt", &ar)) return false;
    if (ar.namewhat[0] == 'f' && strcmp(ar.namewhat, "for iterator") == 0) return true;
    if (manner == LPH_WRAP && ar.istailcall && calls_iterator(L, level + 1)) return true;
  }
  return false;
}

bool lph_waits_along(lua_State *L, lph_manner manner) {
  if (manner == LPH_RESUME || manner == LPH_WRAP) return is_in_iterator(L, manner);
  return manner == LPH_ALONG || manner == LPH_POLL_HELD;
}

/* ---- resume and wrap --------------------------------------------------------------------------
 */

enum { FAILED = -1, YIELDS = -2 };

typedef struct resumed {
  int n; /* the number of results on L; FAILED, with the error there; YIELDS: L has to */
  lph_manner manner; /* YIELDS: of the next resume */
  lph_task *waits;   /* YIELDS: the task whose wait that is; NULL: it is a preemption */
} resumed;

static resumed fail(lua_State *L, const char *message) {
  lua_pushstring(L, message);
  return (resumed){.n = FAILED};
}

/* What L has resumed yields for a reason of phub's. */
static int yield_too(lua_State *L, resumed r, lua_KFunction again) {
  bool tells_caller = r.waits && r.waits->L == L && r.waits->kind == LPH_T_FOREIGN;
  if (tells_caller) return lph_yield_waiting(L, r.waits, r.manner, again);
  return lua_yieldk(L, 0, r.manner, again);
}

static resumed resume(lua_State *L, lph_ctx *ctx, lua_State *co, int nargs, lph_manner manner) {
  int n;
  lph_level level;
  lph_level_enter(ctx, &level, co, L);
  lph_level_inherit_search(ctx, &level);
  level.manner = manner;
  int status = lua_resume(co, L, nargs, &n);
  if (lph_level_leave(ctx, &level)) {
    lua_pop(co, n);
    if (level.waits) lph_mark_in_use(co);
    return (resumed){YIELDS, (lph_manner)level.manner, level.waits};
  }
  if (status != LUA_OK && status != LUA_YIELD) {
    lua_xmove(co, L, 1);
    return (resumed){.n = FAILED};
  }
  if (!lua_checkstack(L, n + 1)) {
    lua_pop(co, n);
    return fail(L, "too many results to resume");
  }
  lua_xmove(co, L, n);
  return (resumed){.n = n};
}

/* after YIELDS */
static resumed resume_stopped(lua_State *L, lph_ctx *ctx, lua_State *co, lph_manner manner) {
  if (lua_status(co) == LUA_YIELD) lph_unmark_in_use(co);
  return resume(L, ctx, co, 0, manner);
}

static const char loses_message[] =
    "cannot resume with arguments: the coroutine waits in phub, and they would be lost";

/* Do the nargs values on the top matter? Those of a generic `for` and of future.resume do not. */
static bool passes_values(lua_State *L, int nargs, lph_manner manner) {
  while (nargs > 0 && lua_isnil(L, -nargs)) nargs--;
  return nargs > 0 && manner != LPH_POLL && !lph_waits_along(L, manner);
}

/* True if the main chunk has resumed co before, and the event loop has had no turn since. */
static bool is_spinning_on(const lph_ctx *ctx, lua_State *co) {
  const lph_task *t = lph_waiting_task(co);
  return t && t->proc == &ctx->main_proc && t->resumed_in == *lph_slice_of(t->proc);
}

/* The coroutine continues if its state permits that, and otherwise yields phub.future.waiting
 * again. Nothing preempts the main chunk, so there such a poll may give the event loop a turn. */
static resumed poll_waiting(lua_State *L, lph_ctx *ctx, lua_State *co, int nargs,
                            lph_manner manner) {
  if (passes_values(L, nargs, manner)) return fail(L, loses_message);
  bool is_main = ctx->cur == &ctx->main_task && !ctx->closing;
  bool wants_turn = is_main && (manner == LPH_POLL || is_spinning_on(ctx, co));
  resumed r = resume(L, ctx, co, 0, manner);
  bool waits = wants_turn && r.n == 1 && lua_status(co) == LUA_YIELD &&
               lph_suspension_of(ctx, co) == LPH_CO_WAITS;
  if (waits) ctx->poll_turn(ctx, L);
  return r;
}

/* A coroutine that the event loop has continued, and that is preempted, still seems to wait for its
 * own process. As during a wait, any resume but a plain one takes it from the event loop. */
static resumed resume_busy(lua_State *L, lph_ctx *ctx, lua_State *co, int nargs,
                           lph_manner manner) {
  lph_task *t = lph_preempted_task(ctx, co);
  if (!t) return fail(L, "cannot resume non-suspended coroutine");
  if (manner == LPH_POLL || lph_waits_along(L, manner)) {
    lph_take_over(t, L);
    return resume(L, ctx, co, 0, manner);
  }
  if (passes_values(L, nargs, manner)) return fail(L, loses_message);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &lph_waiting_key);
  return (resumed){.n = 1};
}

/* with the nargs values on the top as arguments */
static resumed resume_first(lua_State *L, lph_ctx *ctx, lua_State *co, int nargs,
                            lph_manner manner) {
  lph_suspension why = lua_status(co) == LUA_YIELD ? lph_suspension_of(ctx, co) : LPH_CO_YIELDED;
  if (why == LPH_CO_WAITS) return poll_waiting(L, ctx, co, nargs, manner);
  if (why == LPH_CO_EXITED) return fail(L, "cannot resume dead coroutine");
  if (why != LPH_CO_YIELDED) return resume_busy(L, ctx, co, nargs, manner);
  if (nargs) {
    if (!lua_checkstack(co, nargs)) return fail(L, "too many arguments to resume");
    lua_xmove(L, co, nargs);
  }
  return resume(L, ctx, co, nargs, manner);
}

static bool is_suspended(const lph_ctx *ctx, lua_State *co) { /* its status is LUA_YIELD */
  lph_suspension why = lph_suspension_of(ctx, co);
  return why == LPH_CO_PREEMPTED ? lph_preempted_task(ctx, co) != NULL : why != LPH_CO_IN_USE;
}

/* Ends the wait of co as well, and the coroutines that wait with it. */
static int close_with_task(lua_State *L, lph_ctx *ctx, lua_State *co) {
  lph_level level;
  lph_task *t = ctx->closing ? NULL : lph_waiting_task(co);
  if (!t && lph_is_preempted(ctx, co)) t = lph_preempted_task(ctx, co);
  if (t) lph_begin_close(t);
  lph_level_enter(ctx, &level, co, L);
  int status = lph_close_chain(ctx, co, L);
  (void)lph_level_leave(ctx, &level);
  if (t) lph_task_put(t, false);
  return status;
}

/* What runs now has to end: closes the coroutine where it stands. The marks are unset meanwhile, so
 * that <close> variables can use coroutines. */
static int leave(lua_State *L, lph_ctx *ctx, lua_State *co) {
  lph_task *t = ctx->cur;
  ph_proc *p = t->proc ? t->proc->p : NULL;
  ph_bytes **mark = t->proc ? &t->proc->exit_reason : &t->exit_reason, *reason = *mark;
  ph_bytes *killed = p ? p->killed : NULL;
  *mark = NULL;
  if (killed) p->killed = NULL;
  int status = lua_status(co);
  if (status == LUA_YIELD ? is_suspended(ctx, co) : status != LUA_OK) close_with_task(L, ctx, co);
  ph_bytes_unref(ctx->env, *mark);
  *mark = reason;
  if (killed) {
    ph_bytes_unref(ctx->env, p->killed);
    p->killed = killed;
  }
  return lph_yield_exit(L);
}

static int resume_over(lua_State *L, lph_ctx *ctx, resumed r);

static int resume_again(lua_State *L, int, lua_KContext k) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(CONTEXT));
  lua_settop(L, 1); /* without lph_yield_waiting's mark */
  return resume_over(L, ctx, resume_stopped(L, ctx, lua_tothread(L, 1), (lph_manner)k));
}

static int resume_over(lua_State *L, lph_ctx *ctx, resumed r) {
  if (r.n == YIELDS) return yield_too(L, r, resume_again);
  if (lph_exiting(ctx)) return leave(L, ctx, lua_tothread(L, 1));
  if (r.n < 0) report_catch(L, ctx);
  lua_pushboolean(L, r.n >= 0);
  if (r.n < 0) {
    lua_insert(L, -2);
    return 2;
  }
  lua_insert(L, -(r.n + 1));
  return r.n + 1;
}

static int resume_argument(lua_State *L, lph_manner manner) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(CONTEXT));
  lua_State *co = getco(L);
  return resume_over(L, ctx, resume_first(L, ctx, co, lua_gettop(L) - 1, manner));
}

static int co_resume(lua_State *L) {
  return resume_argument(L, LPH_RESUME);
}

/* phub.coroutine.resume */
static int co_resume_along(lua_State *L) {
  return resume_argument(L, LPH_ALONG);
}

/* future.resume */
static int co_step(lua_State *L) {
  return resume_argument(L, LPH_POLL);
}

/* Up to Lua 5.4.2, coroutine.wrap ignores errors of the <close> variables that it closes. */
static bool keeps_first_error(void) {
  extern const char lua_ident[] __attribute__((weak));
  if (!lua_ident) return LUA_VERSION_RELEASE_NUM <= 50402;
  return strstr(lua_ident, "Lua 5.4.0 ") || strstr(lua_ident, "Lua 5.4.1 ") ||
         strstr(lua_ident, "Lua 5.4.2 ");
}

static int raise_of(lua_State *L, lph_ctx *ctx, lua_State *co) {
  int status = lua_status(co);
  if (status != LUA_OK && status != LUA_YIELD) { /* it died: its <close> variables run */
    lph_level level;
    lph_level_enter(ctx, &level, co, L);
    int closed = lph_closethread(co, L);
    (void)lph_level_leave(ctx, &level);
    if (closed != LUA_OK && !keeps_first_error()) { /* the first error is on L already */
      status = closed;
      lua_xmove(co, L, 1);
    }
  }
  if (status != LUA_ERRMEM && lua_type(L, -1) == LUA_TSTRING) {
    luaL_where(L, 1);
    lua_insert(L, -2);
    lua_concat(L, 2);
  }
  return lua_error(L);
}

static int wrapped_over(lua_State *L, lph_ctx *ctx, lua_State *co, resumed r);

static int wrapped_again(lua_State *L, int, lua_KContext k) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(CONTEXT));
  lua_State *co = lua_tothread(L, lua_upvalueindex(COROUTINE));
  lua_settop(L, 0); /* without lph_yield_waiting's mark */
  return wrapped_over(L, ctx, co, resume_stopped(L, ctx, co, (lph_manner)k));
}

static int wrapped_over(lua_State *L, lph_ctx *ctx, lua_State *co, resumed r) {
  if (r.n == YIELDS) return yield_too(L, r, wrapped_again);
  if (lph_exiting(ctx)) return leave(L, ctx, co);
  return r.n >= 0 ? r.n : raise_of(L, ctx, co);
}

static int resume_upvalue(lua_State *L, lph_manner manner) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(CONTEXT));
  lua_State *co = lua_tothread(L, lua_upvalueindex(COROUTINE));
  return wrapped_over(L, ctx, co, resume_first(L, ctx, co, lua_gettop(L), manner));
}

static int wrapped(lua_State *L) {
  return resume_upvalue(L, LPH_WRAP);
}

static int wrapped_along(lua_State *L) {
  return resume_upvalue(L, LPH_ALONG);
}

static int wrap(lua_State *L, lua_CFunction resumes) {
  luaL_checktype(L, 1, LUA_TFUNCTION);
  lua_pushvalue(L, lua_upvalueindex(CONTEXT));
  lua_State *co = lua_newthread(L);
  lua_pushvalue(L, 1);
  lua_xmove(L, co, 1);
  lua_pushcclosure(L, resumes, COROUTINE);
  return 1;
}

static int co_wrap(lua_State *L) {
  return wrap(L, wrapped);
}

int lph_wrap(lua_State *L) {
  return wrap(L, wrapped_along);
}

/* ---- close and status -------------------------------------------------------------------------
 */

static const char *state_of(lua_State *L, lph_ctx *ctx, lua_State *co) {
  lua_Debug ar;
  if (L == co) return "running";
  if (lua_status(co) == LUA_YIELD) {
    if (lph_suspension_of(ctx, co) == LPH_CO_EXITED) return "dead";
    return is_suspended(ctx, co) ? "suspended" : "normal";
  }
  if (lua_status(co) != LUA_OK) return "dead";
  if (lua_getstack(co, 0, &ar)) return "normal";
  return lua_gettop(co) == 0 ? "dead" : "suspended";
}

static int co_status(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(1));
  lua_pushstring(L, state_of(L, ctx, getco(L)));
  return 1;
}

/* Since Lua 5.5 a coroutine can close itself: then it ends here, and this does not return. */
static int close_itself(lua_State *L) {
  if (lua_pushthread(L)) return luaL_error(L, "cannot close main thread");
  return lph_closethread(L, L);
}

static int co_close(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(1));
  bool may = LUA_VERSION_NUM >= 505;
  lua_State *co = may && lua_isnone(L, 1) ? L : getco(L);
  if (may && co == L) return close_itself(L);
  const char *state = state_of(L, ctx, co);
  if (state[0] != 's' && state[0] != 'd')
    return luaL_error(L, "cannot close a %s coroutine", state);
  int status = close_with_task(L, ctx, co);
  if (lph_exiting(ctx)) return lph_yield_exit(L);
  if (status == LUA_OK) {
    lua_pushboolean(L, 1);
    return 1;
  }
  lua_pushboolean(L, 0);
  lua_xmove(co, L, 1);
  return 2;
}

/* ---- pcall and xpcall -------------------------------------------------------------------------
 */

static bool went_wrong(int status) {
  return status != LUA_OK && status != LUA_YIELD;
}

/* stack: true, results; or ..., error */
static int pcall_over(lua_State *L, int status, lua_KContext k) {
  lph_ctx *ctx = (lph_ctx *)k;
  if (!went_wrong(status)) return lua_gettop(L);
  if (lph_exiting(ctx) && lph_has_code(L, -1, PH_EEXIT)) return lph_yield_exit(L);
  report_catch(L, ctx);
  lua_pushboolean(L, 0);
  lua_insert(L, -2);
  return 2;
}

static int safe_pcall(lua_State *L) {
  lua_KContext k = (lua_KContext)lua_touserdata(L, lua_upvalueindex(1));
  luaL_checkany(L, 1);
  lua_pushboolean(L, 1);
  lua_insert(L, 1);
  return pcall_over(L, lua_pcallk(L, lua_gettop(L) - 2, LUA_MULTRET, 0, k, pcall_over), k);
}

/* stack: function, handler, true, results; or ..., what the handler made of the error */
static int xpcall_over(lua_State *L, int status, lua_KContext k) {
  lph_ctx *ctx = (lph_ctx *)k;
  if (!went_wrong(status)) return lua_gettop(L) - 2;
  if (lph_exiting(ctx)) return lph_yield_exit(L);
  report_catch(L, ctx);
  lua_pushboolean(L, 0);
  lua_insert(L, -2);
  return 2;
}

static int safe_xpcall(lua_State *L) {
  lua_KContext k = (lua_KContext)lua_touserdata(L, lua_upvalueindex(1));
  int n = lua_gettop(L);
  luaL_checktype(L, 2, LUA_TFUNCTION);
  lua_pushboolean(L, 1);
  lua_pushvalue(L, 1);
  lua_rotate(L, 3, 2);
  return xpcall_over(L, lua_pcallk(L, n - 2, LUA_MULTRET, 2, k, xpcall_over), k);
}

bool lph_is_xpcall(lua_CFunction f) {
  return f == safe_xpcall;
}

static const luaL_Reg base_functions[] = {
    {"pcall", safe_pcall}, {"xpcall", safe_xpcall}, {NULL, NULL}};

static const luaL_Reg functions[] = {{"resume", co_resume},
                                     {"wrap", co_wrap},
                                     {"close", co_close},
                                     {"status", co_status},
                                     {NULL, NULL}};

/* hold_callers(holds): each future.resume that has led to the running coroutine waits along with it
 * from now on, or no longer does. */
static int hold_callers(lua_State *L) {
  lph_manner from = lua_toboolean(L, 1) ? LPH_POLL : LPH_POLL_HELD;
  lph_manner to = from == LPH_POLL ? LPH_POLL_HELD : LPH_POLL;
  for (lph_level *v = lph_get(L)->level; v && v->from; v = v->up) {
    bool is_plain = v->manner != LPH_POLL && !lph_waits_along(v->from, v->manner);
    if (is_plain) break; /* a wait goes no further */
    if (v->manner == from) v->manner = (uint8_t)to;
  }
  return 0;
}

static const luaL_Reg core_functions[] = {{"hold_callers", hold_callers},
                                          {"resume_along", co_resume_along},
                                          {"resume_step", co_step},
                                          {"set_catch_observer", set_catch_observer},
                                          {NULL, NULL}};

void lph_open_coroutine(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, core_functions);
  lph_replace(ctx, L, LUA_COLIBNAME, functions);
  lph_replace(ctx, L, LUA_GNAME, base_functions);
  lph_open_modules(ctx, L);
}
