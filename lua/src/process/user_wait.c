/* Waits in coroutines of the user's that do not take their caller along.
 *
 * Such a coroutine gets a FOREIGN task for the wait, and yields phub.future.waiting. Whatever has
 * resumed it last decides the state of the task, and so who may continue it. Each resume during the
 * wait comes to `resumed`, which continues the coroutine if the state permits that, and otherwise
 * yields again. phub keeps no values: they go to whoever has continued the coroutine. */
#include "process/lsched.h"

/* ---- Spare records
 *
 * A record is spare until its wait yields, so raising before that leaks nothing. It is spare again,
 * and RUNNING, while t->k runs for a resume of the program's: t->k may raise, or wait again. */

/* True if the record may be serving a coroutine that runs now, which a finalizer has interrupted.
 */
static bool is_in_use(const lph_ctx *ctx, const lph_task *t) {
  if (t->state == LPH_RUNNING) return lph_is_active(t->L);
  const lph_level *v = ctx->level;
  while (v && v->L != t->L) v = v->up;
  return v != NULL;
}

static void set_anchor(lph_task *t, lua_State *L, bool is_anchored) {
  if (is_anchored) {
    lua_pushthread(t->L);
    lua_xmove(t->L, L, 1);
  } else {
    lua_pushboolean(L, 0);
  }
  lph_slot_set(t->ctx, L, t->slot);
}

static void make_idle(lua_State *L, lph_task *t) {
  set_anchor(t, L, false);
  lph_task_becomes(t, LPH_IDLE);
}

static lph_task *new_spare(lph_ctx *ctx, lua_State *L) {
  lua_pushboolean(L, 0);
  uint32_t slot = lph_slot_new(ctx, L);
  lph_task *t = ph_zalloc(ctx->env, sizeof *t);
  if (!t) {
    lph_slot_drop(ctx, slot);
    luaL_error(L, "not enough memory");
  }
  t->ctx = ctx;
  t->slot = slot;
  t->kind = LPH_T_FOREIGN;
  ph_list_init(&t->list);
  t->next = ctx->spare;
  ctx->spare = t;
  return t;
}

lph_task *lph_spare_task(lph_ctx *ctx, lua_State *L, lua_State *waits) {
  lph_task *t = ctx->spare;
  while (t && t->L != waits && is_in_use(ctx, t)) t = t->next;
  if (!t) t = new_spare(ctx, L);
  if (t->state != LPH_IDLE) make_idle(L, t);
  t->L = waits;
  t->self = ctx->cur->self;
  t->proc = ctx->cur->proc;
  if (t->proc && !lph_foreign(ctx, t->proc)) luaL_error(L, "not enough memory");
  return t;
}

static void take_spare(lph_ctx *ctx, lph_task *t) {
  lph_task **at = &ctx->spare;
  while (*at != t) at = &(*at)->next;
  *at = t->next;
  ph_list_push(t->proc ? t->proc->foreign : &ctx->orphans, &t->list);
}

/* One record that is not in use makes room for t, so the list stays short. */
static void make_spare(lph_ctx *ctx, lph_task *t) {
  lph_task **at = &ctx->spare;
  while (*at && is_in_use(ctx, *at)) at = &(*at)->next;
  lph_task *unused = *at;
  if (unused) {
    *at = unused->next;
    lph_task_put(unused, false);
  }
  ph_free(ctx->env, t->place);
  t->place = NULL;
  ph_list_remove(&t->list);
  t->next = ctx->spare;
  ctx->spare = t;
}

/* ---- Waiting */

static int resumed(lua_State *L, int status, lua_KContext ticket);

/* stack: ..., ticket */
static int tell_waiting(lua_State *L, lph_task *t) {
  if (L == t->L) return lph_yield_waiting(L, t, lua_gettop(L), resumed);
  return lph_yield_inside(L, t, lua_gettop(L), resumed);
}

static bool is_polled(const lph_ctx *ctx, const lua_State *co) {
  const lph_level *v = ctx->level;
  while (v && v->L != co) v = v->up;
  return v && v->manner == LPH_POLL;
}

static void note_plain_resume(lph_task *t) {
  const lph_task *cur = t->ctx->cur;
  bool is_by_owner = t != cur && t->proc && t->proc == cur->proc;
  t->resumed_in = is_by_owner ? *lph_slice_of(t->proc) : 0;
}

int lph_user_wait(lua_State *L, lph_task *t, lph_state looped) {
  lph_ctx *ctx = t->ctx;
  lph_state state = is_polled(ctx, t->L) ? LPH_STEPPED_WAITING : LPH_PLAIN_WAITING;
  if (ctx->loops && lph_ask_loops(L, t)) state = looped;
  bool is_plain = state == LPH_PLAIN_WAITING;
  if (is_plain && L == t->L) {
    if (t->guard) lph_void_ticket(t);
    lua_pushlightuserdata(L, t);
    t->ticket = lua_gettop(L);
  } else {
    lph_push_guard(L, t);
  }
  if (t->state == LPH_IDLE) { /* otherwise the event loop has continued t, which waits again */
    take_spare(ctx, t);
    if (is_plain) set_anchor(t, L, true);
  }
  note_plain_resume(t);
  lph_task_becomes(t, state);
  return tell_waiting(L, t);
}

/* ---- Resumes during the wait */

/* Only the program continues the coroutine from now on, so it is garbage once the program drops it.
 * stack: ..., ticket */
static void become_stepped(lua_State *L, lph_task *t) {
  if (!t->guard) {
    lph_push_guard(L, t);
    lua_replace(L, -2);
  }
  set_anchor(t, L, false);
  lph_task_becomes(t, t->state == LPH_PLAIN_WOKEN ? LPH_STEPPED_WOKEN : LPH_STEPPED_WAITING);
}

static void become_plain(lua_State *L, lph_task *t) {
  set_anchor(t, L, true);
  lph_task_becomes(t, LPH_PLAIN_WAITING);
}

static bool may_continue(const lph_task *t) {
  return lph_may_resume(t, t->self == t->ctx->cur->self ? LPH_BY_OWNER : LPH_BY_OTHERS);
}

/* The event loop has resumed the coroutine. stack: ..., ticket */
static int continue_for_loop(lua_State *L, lph_task *t) {
  lph_void_ticket(t);
  lua_pop(L, 1);
  int n = t->k(L, LUA_OK, (lua_KContext)t);
  lph_task_clear(t);
  return n;
}

/* The program has, so the coroutine runs in the name of its caller. stack: ..., ticket */
static int continue_for_caller(lua_State *L, lph_task *t) {
  PH_ASSERT(may_continue(t));
  ph_wait_cancel(&t->w); /* of lph_put_off */
  lph_void_ticket(t);
  lua_pop(L, 1);
  if (!lph_is_plain(t)) set_anchor(t, L, true); /* for is_in_use */
  lph_task_becomes(t, LPH_RUNNING);
  make_spare(t->ctx, t);
  int n = t->k(L, LUA_OK, (lua_KContext)t);
  lph_task_clear(t);
  if (t->state == LPH_RUNNING && lua_checkstack(L, 2)) make_idle(L, t);
  return n;
}

static int joined(lua_State *L, int status, lua_KContext) {
  return resumed(L, status, lua_gettop(L));
}

/* A caller that waits along has resumed the coroutine, whose wait had begun without it. The caller
 * gets a wait of its own, which ends with that of t. */
static int join(lua_State *L, lph_task *t) {
  lph_task *caller = lph_wait_begin(L, t->ctx);
  int rc = ph_wait(lph_waiter(caller), PH_NEVER);
  if (rc < 0) return lph_raise(L, rc, NULL);
  t->joiner = caller->w.obj.ref;
  return lph_wait(L, caller, joined);
}

/* The last resume decides who continues the coroutine. stack: ..., ticket */
static int answer_poll(lua_State *L, lph_task *t) {
  lph_ctx *ctx = t->ctx;
  if (!lph_is_plain(t) && !lph_is_stepped(t)) return tell_waiting(L, t);
  bool joins = lph_waits_as(L, ctx) != t->L && lph_can_wait(L, ctx);
  bool steps = joins || is_polled(ctx, t->L);
  if (steps && lph_is_plain(t)) become_stepped(L, t);
  if (may_continue(t)) return continue_for_caller(L, t);
  if (joins) return join(L, t);
  if (!steps && lph_is_stepped(t)) become_plain(L, t);
  note_plain_resume(t);
  return tell_waiting(L, t);
}

static int resumed(lua_State *L, int, lua_KContext ticket) {
  lua_settop(L, (int)ticket); /* without the mark, and what it was resumed with */
  const lph_ctx *ctx = lph_of(L);
  lph_task *t = ctx->closing ? NULL : lph_ticket_task(L, -1);
  if (!t) return luaL_error(L, "cannot continue a wait whose process has ended");
  if (L != t->L && !lph_runs_inside(ctx, L, t->L)) return lph_refuse_resume(L);
  if (t->state == LPH_RUNNING) return continue_for_loop(L, t);
  return may_continue(t) ? continue_for_caller(L, t) : answer_poll(L, t);
}
