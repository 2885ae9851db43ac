/* A move lets the running callback of a server that saves end, so that its change is saved and its
 * caller gets the reply. The server gets a mark at the front of its mailbox, and reads it as soon
 * as that callback has ended.
 *
 * A move that nothing forces does not begin before then. The child stays RUNNING, and accepts
 * messages, for however long the callback takes. At the mark the server is held, so that it begins
 * no other callback, and its row's next check either begins the move or releases the server.
 *
 * A leave, an overdue drain and a second holder force the child out. It becomes STOPPING at once,
 * and the hub's exit signal follows at the mark, or when the timer PH_USE_CALLBACK fires.
 *
 * A server that hands its state over does so between two callbacks anyway. once.c has the rules for
 * moves with exactly_once.
 *
 * The exit signal of a linked process that is only displaced waits for the mark too, also with
 * exactly_once. The callback may be waiting for that very process, so this wait has a limit in
 * every state of the child. */
#include "hub/internal.h"

enum { GRACE_MS = 3000 }; /* less than an overdue drain waits for its last moves */

static ph_callback_wait wait_of(const ph_child *c) {
  return c->extra ? (ph_callback_wait)c->extra->instance.callback_wait : PH_CALLBACK_IGNORED;
}

/* An instance that is stopped, or cannot commit any more, has nothing to finish. */
static bool can_commit(const ph_hub *h, const ph_child *c) {
  const ph_saver *s = ph__saver_of(c);
  bool holds_register = s && s->handle.state == PH_HANDLE_OPEN && !c->blank;
  bool is_stopped = ph__is_over(c) || ph__is_ending(c);
  return holds_register && !is_stopped && !ph__partitioned(&h->self);
}

static bool has_callback_to_finish(const ph_hub *h, const ph_child *c) {
  const ph_hub_host *host = &h->node->hub_host;
  const ph_proc *p = c->proc;
  if (!p || !ph__may_save(c) || p->exactly_once || p->killed) return false;
  bool hands_over = !p->saves && ph__keeps_state_of(h, c);
  if (hands_over || wait_of(c) == PH_CALLBACK_ENDED) return false;
  return host->is_in_callback && host->is_in_callback(p) && can_commit(h, c);
}

/* False: no memory. */
static bool mark(ph_hub *h, ph_child *c) {
  if (wait_of(c) == PH_CALLBACK_AWAITED) return true;
  ph_msg *m = ph_msg_bytes(h->sys, PH_C_MARK, NULL, 0);
  if (!m) return false;
  ph_unrecv(c->proc, m);
  c->extra->instance.callback_wait = PH_CALLBACK_AWAITED;
  return true;
}

/* ---- Moves that nothing forces */

bool ph__are_moves_forced(const ph_hub *h) {
  PH_EACH(const ph_drain, d, &h->moves.drains, list)
    if (ph_now(h->env) >= d->due) return true;
  return h->self.leaving;
}

bool ph__last_callback_defers(ph_hub *h, ph_child *c) {
  if (!has_callback_to_finish(h, c)) return false;
  if (ph__are_moves_forced(h)) {
    c->urged |= !h->self.leaving; /* for the result of the drain */
    return false;
  }
  if (!mark(h, c)) ph__oom(h);
  return true;
}

bool ph__last_callback_is_awaited(const ph_child *c) {
  return c->state == PH_CH_RUNNING && wait_of(c) == PH_CALLBACK_AWAITED;
}

void ph__last_callback_release(ph_child *c) {
  if (wait_of(c) != PH_CALLBACK_ENDED || c->state != PH_CH_RUNNING) return;
  c->extra->instance.callback_wait = PH_CALLBACK_IGNORED;
  ph_hold(c->proc, false);
}

/* ---- Forced moves */

/* A leaving node keeps half of its time to hand the register over. */
static uint64_t time_limit(const ph_hub *h, const ph_child *c) {
  uint64_t ms = h->self.leaving ? ph__leave_left(h) / 2 : GRACE_MS;
  return c->spec->has_shutdown && c->spec->shutdown < ms ? c->spec->shutdown : ms;
}

/* A server that traps exits outlives the signal by its `shutdown`. */
static bool needs_more_time(const ph_hub *h, const ph_child *c) {
  if (c->spec->shutdown == PH_SHUTDOWN_BRUTAL) return false;
  return !c->proc->trap_exit || (h->self.leaving && !c->spec->has_shutdown);
}

bool ph__last_callback_await(ph_hub *h, ph_child *c) {
  if (!ph__moves_on(c) || !has_callback_to_finish(h, c) || !needs_more_time(h, c)) return false;
  return mark(h, c) && ph__child_set_timer(c, PH_USE_CALLBACK, time_limit(h, c)) == 0;
}

static void end_wait(ph_hub *h, ph_child *c) {
  ph__child_stop_timer(c);
  ph__child_signal(h, c);
}

void ph__last_callback_review(ph_hub *h, ph_child *c) {
  if (ph__timer_use(c) != PH_USE_CALLBACK) return;
  uint64_t ms = time_limit(h, c);
  if (!can_commit(h, c))
    end_wait(h, c);
  else if (ph_due(h->env, ms) < ph_timer_due(&h->sys->timers, &c->extra->timer))
    (void)ph__child_set_timer(c, PH_USE_CALLBACK, ms); /* moving an armed timer cannot fail */
}

void ph__last_callback_timeout(ph_hub *h, ph_child *c) {
  const char *what =
      c->proc->trap_exit ? "may move from its last commit" : "moves from its last commit";
  ph__move_log(c, PH_LOG_WARN, what, "a callback has not ended in time");
  ph__child_signal(h, c);
}

/* ---- Signals of displaced processes */

typedef struct ph_deferred_exit {
  ph_timer limit;
  ph_child *child;
  ph_bytes *reason;
} ph_deferred_exit;

static void deferral_expires(ph_timer *t) {
  const ph_deferred_exit *x = PH_CONTAINER(t, ph_deferred_exit, limit);
  if (x->child->proc->killed) return;
  ph__move_log(x->child, PH_LOG_WARN, "restarts from its last commit",
               "a callback has not ended in time after the exit of a linked process");
  ph_displace(x->child->proc, x->reason);
}

/* False: no memory. */
static bool defer_exit(ph_hub *h, ph_child *c, ph_bytes *reason) {
  ph_deferred_exit *x = ph_alloc(h->env, sizeof *x);
  if (!x) return false;
  ph_timer_init(&x->limit, deferral_expires);
  if (ph_timer_start(&h->sys->timers, &x->limit, ph_due(h->env, h->cfg.shutdown_timeout / 2))) {
    ph_free(h->env, x);
    return false;
  }
  x->child = c;
  x->reason = ph_bytes_ref(reason);
  c->extra->instance.deferred_exit = x;
  return true;
}

bool ph__last_callback_defers_exit(void *child, ph_bytes *reason) {
  ph_child *c = child;
  ph_hub *h = c->hub;
  const ph_hub_host *host = &h->node->hub_host;
  if (c->stage != PH_INSTANCE_RUNS || !ph__may_save(c) || !can_commit(h, c)) return false;
  if (c->extra->instance.deferred_exit) return true;
  /* The hub's own signal is due, after the work that the instance is still allowed to do. */
  if (c->state == PH_CH_STOPPING) return defer_exit(h, c, reason);
  if (wait_of(c) == PH_CALLBACK_ENDED) return false;
  bool is_in_callback = host->is_in_callback && host->is_in_callback(c->proc);
  return is_in_callback && mark(h, c) && defer_exit(h, c, reason);
}

void ph__last_callback_forget_exit(ph_child *c) {
  ph_deferred_exit *x = c->extra->instance.deferred_exit;
  if (!x) return;
  ph_timer_stop(&c->hub->sys->timers, &x->limit);
  ph_bytes_unref(c->hub->env, x->reason);
  ph_free(c->hub->env, x);
  c->extra->instance.deferred_exit = NULL;
}

/* ---- The mark */

/* Other marks go to the end of the mailbox, so this one is the first that the server reads. */
bool ph__last_callback_marked(ph_child *c) {
  if (wait_of(c) != PH_CALLBACK_AWAITED) return false;
  c->extra->instance.callback_wait = PH_CALLBACK_IGNORED;
  const ph_deferred_exit *deferred = c->extra->instance.deferred_exit;
  if (ph__timer_use(c) == PH_USE_CALLBACK) {
    end_wait(c->hub, c);
  } else if (deferred && c->state != PH_CH_STOPPING) {
    ph_displace(c->proc, deferred->reason);
  } else if (c->state == PH_CH_RUNNING) {
    c->extra->instance.callback_wait = PH_CALLBACK_ENDED;
    ph_hold(c->proc, true);
    ph__row_dirty(c->hub, c->row);
    ph__row_called(c->hub, c->row); /* ahead of the sleepers' rows */
  }
  return true;
}
