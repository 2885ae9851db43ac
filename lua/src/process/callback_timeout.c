#include "process/callback_timeout.h"

#include "preempt/stack_text.h"

enum { STALLED_MS = 100 }; /* a timer that is later than this has found the node stalled */

/* The timer is not moved for each callback. When it fires, it looks at the callback of that moment.
 * So it is never armed for later than `due`. */
typedef struct lph_timeout {
  lph_proc *server;
  ph_timer timer;
  uint64_t ms;
  uint64_t due;     /* of the last callback that has begun, ns */
  bool is_extended; /* ... because of a stall */
} lph_timeout;

uint64_t lph_module_timeout(lua_State *L, int idx) {
  uint64_t ms = 0;
  bool is_given = lua_getfield(L, idx, "callback_timeout") != LUA_TNIL;
  if (is_given && (lph_to_ms(L, -1, &ms) || ms == 0))
    luaL_argerror(L, idx, "the module's callback_timeout must be milliseconds, above 0");
  lua_pop(L, 1);
  return ms;
}

static lph_timeout *find_timeout(const lph_proc *server) {
  return server->foreign ? lph_rare_of(server)->timeout : NULL;
}

uint64_t lph_timeout_of(const lph_proc *server) {
  const lph_timeout *timeout = find_timeout(server);
  return timeout ? timeout->ms : 0;
}

/* Without memory, this callback has no limit. */
static void arm(lph_timeout *timeout) {
  (void)!ph_timer_start(&timeout->server->p->sys->timers, &timeout->timer, timeout->due);
}

void lph_timeout_start(lph_timeout *timeout) {
  timeout->due = ph_due(timeout->server->p->sys->env, timeout->ms);
  timeout->is_extended = false;
  if (!ph_timer_armed(&timeout->timer)) arm(timeout);
}

/* stack: timeout. The callback is suspended, so its coroutines show where it is. */
static int crash(lua_State *L) {
  const lph_timeout *timeout = lua_touserdata(L, 1);
  lph_task *t = timeout->server->task;
  lph_wait_place place = {0};
  luaL_checkstack(L, 8, NULL);
  lua_pushliteral(L, ""); /* the tracebacks, the innermost first */
  for (lua_State *co = t->L; co && lua_status(co) == LUA_YIELD; co = lph_resumed_by(co)) {
    lph_find_line(t->ctx, co, &place);
    lph_traceback(L, co, 0);
    lua_pushstring(L, co == t->L ? "" : "\n");
    lua_rotate(L, -3, -1);
    lua_concat(L, 3);
  }
  lua_pushfstring(L, place.line ? "%s:%d: " : "", place.source, place.line);
  lua_pushfstring(L, "the callback has exceeded the callback_timeout of %I ms",
                  (LUAI_UACINT)timeout->ms);
  lua_concat(L, 2);
  lua_insert(L, -2);
  lph_make_failure(L);
  t->proc->exit_reason = lph_error_reason(t->ctx, L, t->self, false);
  return 0;
}

/* A callback is RUNNING here only inside os.exit. A child keeps `exactly_once` for a while after
 * its spec has lost it, and would only replay the callback. */
static bool may_crash(const lph_proc *lp) {
  if (!lph_is_in_callback(lp->task) || lp->task->state == LPH_RUNNING) return false;
  return !lp->exit_reason && !lp->p->killed && !lp->p->exactly_once;
}

/* After a stall of the whole node, the reply that a callback waits for may still be unread. So the
 * time starts again, but only once, because the callback may be the cause of the stalls. */
static void check(ph_timer *timer) {
  lph_timeout *timeout = PH_CONTAINER(timer, lph_timeout, timer);
  lph_proc *lp = timeout->server;
  lph_ctx *ctx = lph_proc_ctx(lp);
  if (!may_crash(lp)) return;
  uint64_t now = ph_now(ctx->env);
  if (now > ph_after(timeout->due, STALLED_MS) && !timeout->is_extended) {
    timeout->is_extended = true;
    timeout->due = ph_after(now, timeout->ms);
  }
  if (now < timeout->due) {
    arm(timeout);
    return;
  }
  if (lph_protected(ctx, crash, timeout))
    lp->exit_reason = ph_bytes_ref(ph_reason_get(ctx->sys, PH_REASON_NOMEM));
  ph_ready(lp->p);
}

int lph_timeout_set(lph_proc *server, uint64_t ms) {
  lph_ctx *ctx = lph_proc_ctx(server);
  PH_ASSERT(!find_timeout(server));
  if (!ms) return 0;
  lph_timeout *timeout = lph_foreign(ctx, server) ? ph_alloc(ctx->env, sizeof *timeout) : NULL;
  if (!timeout) return PH_ENOMEM;
  *timeout = (lph_timeout){.server = server, .ms = ms};
  ph_timer_init(&timeout->timer, check);
  lph_rare_of(server)->timeout = timeout;
  if (lph_is_in_callback(server->task)) lph_timeout_start(timeout);
  return 0;
}

void lph_timeout_release(lph_proc *server) {
  lph_timeout *timeout = find_timeout(server);
  if (!timeout) return;
  ph_timer_stop(&server->p->sys->timers, &timeout->timer);
  ph_free(server->p->sys->env, timeout);
  lph_rare_of(server)->timeout = NULL;
}
