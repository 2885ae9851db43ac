#include "process/outbox.h"

#include <string.h>

#include "process/once.h"
#include "topic/topic.h"

enum { MAX_HELD_BYTES = 8 << 20 }; /* of one server */

static lph_rare *rare_of(const lph_proc *lp) {
  return lp && lp->foreign ? PH_CONTAINER(lp->foreign, lph_rare, foreign) : NULL;
}

bool lph_has_held_effects(const lph_proc *lp) {
  return rare_of(lp) && rare_of(lp)->held_bytes > 0;
}

static void kill_process(ph_sys *sys, ph_pid pid) { /* of this node, which takes no memory */
  (void)ph_signal(sys, pid, pid, ph_reason_get(sys, PH_REASON_KILL), true);
}

static void commit_done(ph_commit *commit, int err) {
  lph_effect *e = PH_CONTAINER(commit, lph_effect, commit);
  lph_ctx *ctx = e->ctx;
  const ph_proc *p = ph_proc_find(ctx->sys, e->server);
  lph_rare *rare = p ? rare_of(p->data) : NULL;
  if (rare) rare->held_bytes -= e->cost;
  if (err && p && !p->killed) {
    char name[PH_PROC_TEXT];
    ph_logf(ctx->env, PH_LOG_WARN, "%s is killed, and its held messages are dropped: %s",
            ph_proc_show(ctx->sys, p->pid, name), ph_err_text(err));
    kill_process(ctx->sys, p->pid);
  }
  e->end(e, err == 0);
  ph_free(ctx->env, e);
}

void *lph_hold(lph_ctx *ctx, size_t size, size_t payload, lph_effect_end *end) {
  lph_proc *lp = ctx->cur->proc;
  lph_effect *e = lph_foreign(ctx, lp) ? ph_zalloc(ctx->env, size) : NULL;
  if (!e) return NULL;
  *e = (lph_effect){{commit_done}, ctx, lp->p->pid, size + payload, end};
  if (ph_hub_await_commit(lp->p, &e->commit)) {
    ph_free(ctx->env, e);
    return NULL;
  }
  rare_of(lp)->held_bytes += e->cost;
  return e;
}

/* ---- Messages */

typedef struct message {
  lph_effect effect;
  ph_msg *m;
  ph_pid pid; /* 0: it goes to `name` on `node` */
  ph_nodeent *node;
  size_t name_len;
  char name[];
} message;

/* There was room when the message was accepted, so flow control does not refuse it now. */
static void send_message(lph_effect *e, bool committed) {
  message *x = (message *)e;
  ph_sys *sys = e->ctx->sys;
  int err = !committed ? PH_EEXIT
            : x->pid   ? ph_send(sys, x->pid, x->m, true)
                       : ph_send_named(sys, x->name, x->name_len, x->node, x->m, true);
  if (err == PH_ENOMEM) ph_logf(sys->env, PH_LOG_ERROR, "out of memory: a message is lost");
  if (err) ph_msg_free(sys, x->m);
}

int lph_hold_message(lph_ctx *ctx, const lph_dest *to, ph_msg *m) {
  ph_sys *sys = ctx->sys;
  ph_pid pid = to->name && !to->remote ? ph_whereis(sys, to->name, to->len) : to->pid;
  if (!pid && !to->remote) return PH_ENOPROC;
  if (pid == ctx->cur->self) return ph_send(sys, pid, m, false);
  if (!pid && !to->node->peer) return PH_ENOCONN;
  if (pid ? !ph_has_room(sys, pid) : !ph_has_room_named(sys, to->name, to->len, to->node))
    return PH_EBUSY;
  size_t name_len = pid ? 0 : to->len;
  message *x = lph_hold(ctx, sizeof *x + name_len, sizeof *m + m->len, send_message);
  if (!x) return PH_ENOMEM;
  x->m = m;
  x->pid = pid;
  x->node = to->node;
  x->name_len = name_len;
  if (name_len) memcpy(x->name, to->name, name_len);
  return 0;
}

/* ---- Publications */

typedef struct publication {
  lph_effect effect;
  size_t topic_len, message_len;
  char bytes[]; /* the topic, then the message */
} publication;

static void publish(lph_effect *e, bool committed) {
  const publication *x = (publication *)e;
  const uint8_t *packed = (const uint8_t *)x->bytes + x->topic_len;
  if (committed) ph_publish(&e->ctx->node->topics, x->bytes, x->topic_len, packed, x->message_len);
}

int lph_hold_publication(lph_ctx *ctx, const char *topic, size_t len, const ph_buf *packed) {
  publication *x = lph_hold(ctx, sizeof *x + len + ph_buf_size(packed), 0, publish);
  if (!x) return PH_ENOMEM;
  x->topic_len = len;
  x->message_len = ph_buf_size(packed);
  memcpy(x->bytes, topic, len);
  memcpy(x->bytes + len, ph_buf_at(packed), x->message_len);
  return 0;
}

/* ---- Spawned processes */

typedef struct spawn {
  lph_effect effect;
  ph_pid pid;
} spawn;

static void start_process(lph_effect *e, bool committed) {
  ph_proc *p = ph_proc_find(e->ctx->sys, ((spawn *)e)->pid);
  if (!p) return;
  if (!committed) {
    kill_process(p->sys, p->pid);
    return;
  }
  lph_task_becomes(((lph_proc *)p->data)->task, LPH_READY);
  ph_ready(p);
}

int lph_hold_process(lph_ctx *ctx, lph_proc *spawned) {
  spawn *x = lph_hold(ctx, sizeof *x, 0, start_process);
  if (!x) return PH_ENOMEM;
  x->pid = spawned->p->pid;
  lph_task_becomes(spawned->task, LPH_HELD);
  return 0;
}

/* ---- Waits */

typedef struct wakeup {
  lph_effect effect;
  ph_ref waiter;
} wakeup;

static void wake(lph_effect *e, bool committed) {
  ph_waiter *w = ph_waiter_find(e->ctx->sys, ((wakeup *)e)->waiter);
  if (w) ph_wake(w, committed ? 0 : PH_EEXIT, NULL);
}

int lph_await_commit(lua_State *L, lph_ctx *ctx, uint64_t due, lua_KFunction k) {
  lph_task *t = lph_wait_begin(L, ctx);
  t->user = (void *)(uintptr_t)due;
  t->err = ph_wait(&t->w, due);
  wakeup *x = t->err ? NULL : lph_hold(ctx, sizeof *x, 0, wake);
  if (x) {
    x->waiter = t->w.obj.ref;
    return lph_wait(L, t, k);
  }
  lph_wait_drop(t);
  t->err = PH_ENOMEM;
  return k(L, LUA_OK, (lua_KContext)t);
}

/* stack: the arguments, the function */
static int call_committed(lua_State *L, int, lua_KContext k) {
  const lph_task *t = (lph_task *)k;
  lua_CFunction f = lua_tocfunction(L, -1);
  lua_pop(L, 1);
  return t->err ? lph_error(L, t->err, NULL) : f(L);
}

int lph_after_commit(lua_State *L, lua_CFunction f) {
  lph_ctx *ctx = lph_get(L);
  if (lph_is_journalled(ctx)) return lph_intercept(L, "effect", f);
  if (!lph_must_hold(ctx) || !lph_can_wait(L, ctx)) return f(L);
  lua_pushcfunction(L, f);
  return lph_await_commit(L, ctx, PH_NEVER, call_committed);
}

int lph_when_room(lua_State *L, const char *name, lua_CFunction f) {
  const lph_ctx *ctx = lph_get(L);
  if (lph_is_intercepted(ctx)) return lph_intercept(L, name, f);
  const lph_rare *rare = rare_of(ctx->cur->proc);
  return rare && rare->held_bytes >= MAX_HELD_BYTES ? lph_after_commit(L, f) : f(L);
}
