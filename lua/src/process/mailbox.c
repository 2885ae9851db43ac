/* Sending and receiving. */
#include <math.h>
#include <string.h>

#include "preempt/pieces.h"
#include "process/gate.h"
#include "process/once.h"
#include "process/outbox.h"
#include "process/sleep.h"
#include "values/advice.h"

enum {
  SEND_TIMEOUT = 5000,
  LOOK_EACH = 256, /* messages of one slice after which the receiver's mailbox is looked at */
  LONG_MAILBOX = 1000
};

/* ---- send
 * ----------------------------------------------------------------------------------------
 */

static int send_to(lph_ctx *ctx, const lph_dest *to, ph_msg *m) {
  if (to->err) return to->err;
  if (lph_must_hold(ctx)) return lph_hold_message(ctx, to, m);
  if (!to->name) return ph_send(ctx->sys, to->pid, m, false);
  return ph_send_named(ctx->sys, to->name, to->len, to->node, m, false);
}

static int unsent(lua_State *L, const lph_dest *to, int rc) {
  if (rc == PH_ENOPROC) return lph_error(L, rc, "no process is registered as '%s'", to->name);
  if (!to->err) return lph_error(L, rc, NULL);
  lua_rawgeti(L, 1, 2); /* of { name, node } */
  lph_error(L, rc, "%s: %.255s", ph_err_text(rc), lua_tostring(L, -1));
  lph_note_failure(L, rc);
  return 2;
}

/* The stack of one that waits: dest, message, -, sender. The message is packed again when there is
 * way. */
typedef struct sender {
  ph_class cls;
  uint64_t due;
} sender;

static int try_send(lph_ctx *ctx, lua_State *L, const lph_dest *to, ph_class cls, uint64_t due);

static int sent_xon(lua_State *L, int, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  sender *s = lua_touserdata(L, 4);
  if (t->err == PH_ETIMEOUT) return lph_error(L, PH_EBUSY, NULL);
  if (t->err < 0) return lph_error(L, t->err, NULL);
  lph_dest to;
  lph_check_dest(t->ctx, L, 1, &to);
  return try_send(t->ctx, L, &to, s->cls, s->due);
}

/* A sender on this node never waits for a receiver, but whoever is ahead of it gives way. A sender
 * to another node sees between its messages that the way is full; the main chunk, which never loses
 * its slice, looks here. */
static void give_way(lph_ctx *ctx, lua_State *L, const lph_dest *to) {
  if (to->remote) {
    lph_main_turn(ctx, L);
    return;
  }
  ph_pid pid = to->name ? ph_whereis(ctx->sys, to->name, to->len) : to->pid;
  const ph_proc *p = ph_proc_find(ctx->sys, pid);
  if (p && p->mailbox.count >= LONG_MAILBOX) lph_lose_slice(ctx, L);
}

void lph_sent(lph_ctx *ctx, lua_State *L, ph_pid pid) {
  lph_dest to = {.pid = pid, .remote = ph_id_node(pid) != PH_SELF};
  if (++ctx->sent % LOOK_EACH == 0) give_way(ctx, L, &to);
}

/* stack: dest, message, -, [sender] */
static int wait_for_way(lph_ctx *ctx, lua_State *L, const lph_dest *to, ph_class cls,
                        uint64_t due) {
  if (!lph_can_wait(L, ctx) || due <= ph_now(ctx->env)) return lph_error(L, PH_EBUSY, NULL);
  if (lua_gettop(L) < 4) {
    sender *s = lua_newuserdatauv(L, sizeof *s, 0);
    *s = (sender){cls, due};
  }
  lph_task *t = lph_wait_begin(L, ctx);
  int rc = to->name ? ph_wait_room_named(lph_waiter(t), to->name, to->len, to->node, due)
                    : ph_wait_room(lph_waiter(t), to->pid, due);
  if (rc < 0) return lph_error(L, rc, NULL);
  return lph_wait(L, t, sent_xon);
}

static int try_send(lph_ctx *ctx, lua_State *L, const lph_dest *to, ph_class cls, uint64_t due) {
  int rc;
  char path[LPH_PATH];
  memcpy(path, "message", sizeof "message");
  ph_msg *m = lph_msg(ctx, L, 2, cls, to->remote, path, sizeof path, &rc);
  if (!m) return lph_error(L, rc, "%s", path);
  m->from = lph_gate_sender(ctx->cur);
  rc = send_to(ctx, to, m);
  if (rc == 0) {
    if (++ctx->sent % LOOK_EACH == 0) give_way(ctx, L, to);
    lua_pushboolean(L, 1);
    return 1;
  }
  ph_msg_free(ctx->sys, m);
  return rc == PH_EBUSY ? wait_for_way(ctx, L, to, cls, due) : unsent(L, to, rc);
}

/* stack: dest, message, timeout */
static int send_now(lua_State *L, ph_class cls) {
  lph_ctx *ctx = lph_get(L);
  lph_dest to;
  lph_check_dest(ctx, L, 1, &to);
  /* the clock is read only where the way is full: for almost all sends it is not */
  return try_send(ctx, L, &to, cls,
                  to.remote ? lph_due(ctx, lph_check_ms(L, 3, SEND_TIMEOUT)) : PH_NEVER);
}

static int info_now(lua_State *L, int, lua_KContext) {
  return send_now(L, PH_C_INFO);
}

static int cast_now(lua_State *L, int, lua_KContext) {
  return send_now(L, PH_C_CAST);
}

/* stack: dest, message[, timeout] */
int lph_send(lua_State *L, ph_class cls) {
  lph_ctx *ctx = lph_get(L);
  if (lua_isnoneornil(L, 2)) luaL_argerror(L, 2, "a message cannot be nil");
  (void)lph_check_ms(L, 3, SEND_TIMEOUT);
  lua_settop(L, 3);
  lph_dest to;
  lph_check_dest(ctx, L, 1, &to);
  if (!to.remote && !to.err) return try_send(ctx, L, &to, cls, PH_NEVER);
  return lph_when_seen(L, ctx, &to, cls == PH_C_CAST ? cast_now : info_now);
}

static int send_info(lua_State *L) {
  return lph_send(L, PH_C_INFO);
}

static int process_send(lua_State *L) {
  return lph_when_room(L, "send", send_info);
}

/* ---- receive
 * ---------------------------------------------------------------------------------------
 */

static int receive(lua_State *L, lph_task *t);

/* stack: match or nil, timeout */
static int receive_goes_on(lua_State *L, int, lua_KContext k) {
  return receive(L, (lph_task *)k);
}

static int received(lph_ctx *ctx, lua_State *L, lph_task *t, ph_msg *m, bool pushed) {
  ph_wait_cancel(&t->w);
  t->scan = NULL;
  t->msg = m; /* the task's until it is freed: pushing may raise */
  bool ok = pushed || lph_push_event(ctx, L, m, true);
  lph_task_clear(t);
  if (!ok) return lph_error(L, PH_EMALFORMED, "a message from another node is malformed");
  return 1;
}

/* Asks match about the message [-0, +1: the message's value when it answers true]. While it runs
 * nothing may wait or receive: but for demonitor the mailbox stands still, up to its tail. */
static bool matches(lph_ctx *ctx, lua_State *L, lph_task *t, ph_msg *m) {
  if (!lph_push_event(ctx, L, m, false)) return false;
  lua_pushvalue(L, 1);
  lua_pushvalue(L, -2);
  t->proc->answers = true;
  int status = lua_pcall(L, 1, 1, 0);
  t->proc->answers = false;
  if (status != LUA_OK) {
    t->asked = NULL;
    lph_wait_drop(t);
    lua_error(L);
  }
  bool yes = lua_toboolean(L, -1);
  lua_pop(L, yes ? 1 : 2);
  return yes;
}

/* A gen_server.stop for a process that is no gen_server is an exit signal that it can trap. */
static bool stops(lph_proc *lp, ph_msg *m) {
  return m->cls == PH_C_STOP && !lp->p->trap_exit && lp != &lph_proc_ctx(lp)->main_proc;
}

static int stop_now(lua_State *L, lph_proc *lp, ph_msg *m) {
  lp->exit_reason =
      ph_bytes_ref(m->reason ? m->reason : ph_reason_get(lph_proc_ctx(lp)->sys, PH_REASON_NORMAL));
  ph_msg_free(lph_proc_ctx(lp)->sys, m);
  return lph_yield_exit(L);
}

ph_msg *lph_scanned(const lph_proc *lp, lph_task *t) {
  if (t->taken != lp->p->taken) t->scan = NULL;
  t->taken = lp->p->taken;
  return t->scan;
}

/* the message after those that t has looked at */
static ph_msg *take(const lph_proc *lp, const lph_task *t) {
  ph_msg *m = ph_recv_at(lp->p, t->scan);
  if (lp->listens) lph_mail_taken(lp, m, t->scan);
  return m;
}

static bool waits_for_callback(const lph_proc *lp, const ph_msg *m) {
  if (m->cls == PH_C_STOP) return lp->module != NULL;
  return m->cls == PH_C_MARK || m->cls == PH_C_TIMER || m->cls == PH_C_SAVE || ph_msg_hands_over(m);
}

/* What a hub asks of a server, its timers and its stop wait until the callback that receives here
 * is over. Another process has handled all that it has looked at when it receives again. */
static ph_msg *next_message(lph_proc *lp, lph_task *t) {
  ph_msg *m;
  while ((m = ph_unread(lp->p, lph_scanned(lp, t)))) {
    if (m->cls == PH_C_MARK && !lp->module) {
      ph_msg_free(lp->p->sys, take(lp, t));
      ph_marked(lp->p);
    } else if (waits_for_callback(lp, m)) {
      t->scan = m;
    } else {
      break;
    }
  }
  return m;
}

/* True for a message of the exactly-once protocol, which only the server's dispatcher may take. */
static bool is_envelope(lua_State *L, lph_ctx *ctx, ph_msg *m) {
  bool may_be_one = m->cls == PH_C_INFO || m->cls == PH_C_CALL || m->cls == PH_C_CAST;
  if (!may_be_one || lph_msg_push(ctx, L, m, false)) return false;
  bool is_one = lph_is_envelope(ctx, L, -1);
  lua_pop(L, 1);
  return is_one;
}

/* True for a call or cast that an actor's receive must leave alone. Those for its methods are sent
 * to its id. A match function may still ask for one that the program has sent to the process. */
static bool is_for_method(const lph_proc *lp, const ph_msg *m, bool has_match) {
  bool is_request = m->cls == PH_C_CALL || m->cls == PH_C_CAST;
  if (!is_request || !PH_CONTAINER(lp->foreign, lph_rare, foreign)->is_actor) return false;
  return m->by_id || !has_match;
}

enum { NO_MESSAGE = -1, SLICE_OVER = -2 };

/* The number of results, or one of the above. Preemption cannot stop a match function, so it takes
 * effect between two of them (if `pauses`), or when receive has returned. */
static int scan_mailbox(lua_State *L, lph_ctx *ctx, lph_task *t, bool pauses) {
  lph_proc *lp = t->proc;
  bool match = !lua_isnil(L, 1);
  for (ph_msg *m; lp->p && (m = next_message(lp, t));) {
    if (stops(lp, m)) return stop_now(L, lp, take(lp, t));
    if (lp->has_records && (is_for_method(lp, m, match) || is_envelope(L, ctx, m))) {
      t->scan = m;
      continue;
    }
    if (!match) return received(ctx, L, t, take(lp, t), false);
    t->asked = m;
    bool yes = matches(ctx, L, t, m), gone = !t->asked;
    t->asked = NULL;
    bool slice_over = lph_preempt_again(ctx, L);
    if (lp->p->taken != t->taken) { /* while match ran; perhaps this one, too */
      if (yes) lua_pop(L, 1);
      if (gone) lph_task_clear(t);
      continue;
    }
    if (yes) return received(ctx, L, t, gone ? m : take(lp, t), true);
    if (gone)
      lph_task_clear(t);
    else
      t->scan = m;
    if (slice_over && pauses) return SLICE_OVER;
  }
  return NO_MESSAGE;
}

/* Lets others run in the middle of a scan. Stack: match, timeout[, size of the mailbox]. */
static void pause_scan(lua_State *L, lph_task *t) {
  lua_settop(L, 2);
  lua_pushinteger(L, (lua_Integer)t->proc->p->mailbox.count);
  lph_push_pause(L);
  lua_callk(L, 0, 0, (lua_KContext)t, receive_goes_on);
}

static bool has_timed_out(const lph_task *t) {
  return t->err != 0;
}

/* After its timeout a scan must end, even if senders add messages during each pause. */
static bool may_pause(lua_State *L, const lph_task *t) {
  if (!has_timed_out(t) || lua_gettop(L) < 3 || !t->proc->p) return true;
  return (lua_Integer)t->proc->p->mailbox.count <= lua_tointeger(L, 3);
}

static bool main_received(lph_ctx *ctx, void *arg) {
  lph_task *t = arg;
  return has_timed_out(t) || (ctx->main_proc.p && next_message(&ctx->main_proc, t));
}

static int receive(lua_State *L, lph_task *t) {
  lph_ctx *ctx = t->ctx;
  for (;;) {
    int n = scan_mailbox(L, ctx, t, may_pause(L, t));
    if (n >= 0) return n;
    if (n == SLICE_OVER) {
      pause_scan(L, t);
      continue;
    }
    if (has_timed_out(t)) break;
    const lph_proc *lp = t->proc;
    if (lp->p && t == lp->task) lp->p->waiting_msg = lua_isnil(L, 1); /* for topic/deliver.c */
    if (t->kind != LPH_T_MAIN) return lph_wait_for_mail(L, t, receive_goes_on);
    (void)lph_drive_waiting(ctx, L, LPH_RECEIVING, main_received);
    if (lp->p) lp->p->waiting_msg = false;
    if (ctx->main_ended) {
      lph_wait_drop(t);
      lph_main_check(ctx, L);
    }
  }
  t->scan = NULL;
  return lph_error(L, t->err, NULL);
}

/* ---- receive in the thread of another library's loop --------------------------------------------
 *
 * The process itself waits in that loop meanwhile. So the thread looks at the mailbox with the
 * process's own task, and waits for new messages with one of its own: LOOPED_RECEIVING. The
 * `scan` of that is the last message that the thread has refused.
 *
 * New messages wake one thread. Having looked for itself, it asks the match functions of the others
 * and wakes the first one that accepts something, which does the same. */

void lph_tell_listeners(lph_proc *lp) {
  PH_EACH(lph_task, t, lp->foreign, list) {
    if (t->state != LPH_LOOPED_RECEIVING || !next_message(lp, t)) continue;
    ph_wake(&t->w, 0, NULL);
    return;
  }
}

static void refused_taken(lph_task *t, const ph_msg *m, ph_msg *before) {
  if (t->scan == m) t->scan = before;
}

void lph_mail_taken(const lph_proc *lp, const ph_msg *m, ph_msg *before) {
  PH_EACH(lph_task, t, lp->foreign, list) refused_taken(t, m, before);
  for (lph_task *t = lph_proc_ctx(lp)->spare; t; t = t->next) /* one that is about to wait */
    if (t->proc == lp) refused_taken(t, m, before);
}

/* Does the thread of t accept m? Where its match function raises, the thread shall see that. */
static bool accepts(lua_State *L, lph_task *t, ph_msg *m) {
  lph_ctx *ctx = t->ctx;
  lph_task *cur = ctx->cur;
  lph_slot_push(ctx, L, t->match);
  if (!lua_toboolean(L, -1)) {
    lua_pop(L, 1);
    return true;
  }
  if (!lph_push_event(ctx, L, m, false)) { /* malformed */
    lua_pop(L, 1);
    t->scan = m;
    return false;
  }
  cur->asked = m;
  cur->proc->answers = true;
  int status = lua_pcall(L, 1, 1, 0);
  cur->proc->answers = false;
  bool gone = !cur->asked;
  cur->asked = NULL;
  if (gone) lph_task_clear(cur);
  if (status != LUA_OK && lph_exiting(ctx)) lua_error(L);
  bool yes = status != LUA_OK || lua_toboolean(L, -1);
  lua_pop(L, 1);
  if (!yes && !gone && t->taken == cur->proc->p->taken) t->scan = m;
  return yes;
}

/* stack: process. Wakes the next thread that accepts a message. */
static int wake_next(lua_State *L) {
  lph_proc *lp = lua_touserdata(L, 1);
  PH_EACH(lph_task, t, lp->foreign, list) {
    if (t->state != LPH_LOOPED_RECEIVING) continue;
    for (ph_msg *m; (m = next_message(lp, t));) {
      if (!accepts(L, t, m)) continue;
      ph_wake(&t->w, 0, NULL);
      return 0;
    }
  }
  return 0;
}

/* Raises nothing: the caller may have taken a message. Without memory the process's next turn wakes
 * a thread. */
static void pass_on(lua_State *L, lph_proc *lp) {
  if (lua_checkstack(L, 2)) {
    lua_pushcfunction(L, wake_next);
    lua_pushlightuserdata(L, lp);
    if (lua_pcall(L, 1, 0, 0) == LUA_OK) return;
    lua_pop(L, 1);
  }
  if (lp->p) ph_ready(lp->p);
}

static int listen(lua_State *L, lph_ctx *ctx, bool last);

static int mail_came(lua_State *L, int, lua_KContext k) {
  const lph_task *t = (const lph_task *)k;
  return listen(L, t->ctx, t->err != 0);
}

static void refuse_coroutine(lua_State *L) {
  lph_raise(L, PH_ECANNOTWAIT,
            "cannot receive in a coroutine that waits apart from its caller: resume it with "
            "process.wrap or phub.coroutine");
}

/* Start functions and callbacks run in the name of a process whose messages are not theirs. */
static void check_has_mailbox(lua_State *L, const lph_task *t) {
  if (t->proc && !lph_is_extra(t)) return;
  lph_raise(L, PH_ECANNOTWAIT,
            "cannot receive here: this code has no mailbox of its own, so spawn a process");
}

/* The next wait of L, in a thread that a loop resumes; raises in other coroutines. */
static lph_task *begin_listening(lua_State *L, lph_ctx *ctx) {
  lph_task *t = lph_wait_begin(L, ctx);
  if (!ctx->loops || !lph_ask_loops(L, t)) {
    lph_wait_drop(t);
    refuse_coroutine(L);
  }
  return t;
}

/* stack: match or nil, when the time is over */
static int listen(lua_State *L, lph_ctx *ctx, bool last) {
  lph_proc *lp = ctx->cur->proc;
  uint64_t due = (uint64_t)lua_tointeger(L, 2);
  ctx->cur->scan = NULL;
  int n = scan_mailbox(L, ctx, ctx->cur, false);
  if (lp->listens && lp->p) pass_on(L, lp);
  if (n < 0) n = scan_mailbox(L, ctx, ctx->cur, false); /* what has come meanwhile */
  if (n >= 0) return n;
  if (last || due <= ph_now(ctx->env)) return lph_error(L, PH_ETIMEOUT, NULL);
  lph_task *t = begin_listening(L, ctx);
  lua_pushvalue(L, 1);
  if (t->match)
    lph_slot_set(ctx, L, t->match);
  else
    t->match = lph_slot_new(ctx, L);
  int rc = ph_wait(lph_waiter(t), due);
  if (rc < 0) return lph_error(L, rc, NULL);
  t->scan = lph_scanned(lp, ctx->cur);
  t->taken = ctx->cur->taken;
  lp->listens = true;
  return lph_wait_for_mail(L, t, mail_came);
}

/* stack: match or nil, timeout */
static int receive_in_thread(lua_State *L, lph_ctx *ctx, uint64_t ms) {
  const lph_task *t = ctx->cur;
  check_has_mailbox(L, t);
  if (!t->proc->p) lph_cannot_wait(L);
  lph_wait_drop(begin_listening(L, ctx));
  lua_settop(L, 1);
  lua_pushinteger(L, (lua_Integer)lph_due(ctx, ms));
  return listen(L, ctx, false);
}

static int process_receive(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (!lph_is_callable(L, 1) && lua_gettop(L) < 2) {
    uint64_t check = lph_check_ms(L, 1, 0); /* receive(timeout) */
    (void)check;
    lua_settop(L, 1);
    lua_pushnil(L);
    lua_insert(L, 1);
  } else if (!lua_isnil(L, 1)) {
    lph_check_callable(L, 1);
  }
  uint64_t ms = lph_check_ms(L, 2, UINT64_MAX);
  lua_settop(L, 2);
  lph_task *t = ctx->cur;
  if (t->L != lph_waits_as(L, ctx)) return receive_in_thread(L, ctx, ms);
  check_has_mailbox(L, t);
  if (ms == 0) lph_main_turn(ctx, L);
  t = lph_wait_begin(L, ctx);
  t->scan = NULL;
  int n = scan_mailbox(L, ctx, t, true);
  if (n >= 0) return n;
  if (n == NO_MESSAGE && ms == 0) return lph_error(L, PH_ETIMEOUT, NULL);
  int rc = ms == UINT64_MAX ? 0 : ph_wait(lph_waiter(t), lph_due(ctx, ms));
  if (rc < 0) return lph_error(L, rc, NULL);
  if (n == SLICE_OVER) pause_scan(L, t);
  return receive(L, t);
}

/* ---- timers
 * -----------------------------------------------------------------------------------------
 */

static bool is_caller(lph_ctx *ctx, const lph_dest *to) {
  if (to->remote) return false;
  return (to->name ? ph_whereis(ctx->sys, to->name, to->len) : to->pid) == lph_self(ctx);
}

static int send_after(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_dest to;
  ph_ref ref;
  int rc;
  char path[LPH_PATH] = "message";
  if (lua_isnoneornil(L, 1)) luaL_typeerror(L, 1, "number of milliseconds");
  uint64_t ms = lph_check_ms(L, 1, 0);
  lph_check_dest(ctx, L, 2, &to);
  if (lua_isnoneornil(L, 3)) luaL_argerror(L, 3, "a message cannot be nil");
  if (to.err) return lph_error(L, to.err, NULL);
  ph_msg *m = lph_msg(ctx, L, 3, PH_C_INFO, to.remote, path, sizeof path, &rc);
  if (!m) return lph_error(L, rc, "%s", path);
  m->from = lph_gate_sender(ctx->cur);
  uint64_t due = lph_due(ctx, ms);
  if (to.name)
    rc = ph_send_after_named(ctx->sys, due, to.name, to.len, to.node, m, &ref);
  else
    rc = ph_send_after(ctx->sys, due, to.pid, m, &ref);
  if (rc < 0) {
    ph_msg_free(ctx->sys, m);
    return lph_error(L, rc, NULL);
  }
  if (!to.name && to.pid == lph_self(ctx)) ph_tie_timer(ctx->sys, ref);
  bool is_housekeeping = lph_is_envelope(ctx, L, 3); /* phub's own, which keeps no child awake */
  if (is_caller(ctx, &to) && !is_housekeeping && lph_note_begun(ctx, ref)) {
    (void)ph_cancel_timer(ctx->sys, ref, NULL);
    return lph_error(L, PH_ENOMEM, NULL);
  }
  lph_push_pid(L, ref);
  return 1;
}

static int process_send_after(lua_State *L) {
  ph_pid pid;
  bool to_self = lph_to_pid(L, 2, &pid) && pid == lph_self(lph_get(L));
  return to_self ? send_after(L) : lph_after_commit(L, send_after);
}

static int cancel_timer(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_ref ref;
  uint64_t left;
  if (!lph_to_ref(L, 1, &ref)) lph_type_error(L, 1, "timer");
  if (!ph_cancel_timer(ctx->sys, ref, &left))
    lua_pushboolean(L, 0);
  else if (left == UINT64_MAX)
    lua_pushnumber(L, (lua_Number)HUGE_VAL);
  else
    lua_pushinteger(L, (lua_Integer)left);
  return 1;
}

/* phub's own timers are no part of a replay, so its modules use cancel_timer. */
static int process_cancel_timer(lua_State *L) {
  ph_ref ref;
  bool is_recorded = lph_is_journalled(lph_get(L)) && lph_to_ref(L, 1, &ref);
  return is_recorded ? lph_intercept(L, "cancel_message", cancel_timer) : cancel_timer(L);
}

static const luaL_Reg functions[] = {{"send", process_send},
                                     {"receive", process_receive},
                                     {"send_after", process_send_after},
                                     {"cancel_timer", cancel_timer},
                                     {"process_cancel_timer", process_cancel_timer},
                                     {NULL, NULL}};

void lph_open_mailbox(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
