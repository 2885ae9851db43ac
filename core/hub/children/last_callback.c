/* A move lets the running callback of a durable server end, so that its change is saved and its
 * caller gets the reply.
 *
 * The hub's exit signal would kill a server that does not trap exits. So such a server gets a mark
 * at the front of its mailbox, and the signal follows when it reads that mark. Meanwhile the child
 * is STOPPING, and its timer has the use PH_USE_CALLBACK.
 *
 * A server that traps exits reads the signal between two callbacks anyway, and so does one that
 * hands its state over. once.c has the rules for exactly_once. */
#include "hub/internal.h"

enum { MAX_WAIT_MS = 10000 };

/* An instance that is stopped, or cannot commit any more, has nothing to finish. */
static bool can_commit(const ph_hub *h, const ph_child *c) {
  const ph_saver *s = ph__saver_of(c);
  bool holds_register = s && s->handle.state == PH_HANDLE_OPEN && !c->blank;
  bool is_stopped = ph__is_over(c) || ph__is_ending(c);
  return holds_register && !is_stopped && !ph__partitioned(&h->self);
}

static bool would_be_interrupted(const ph_hub *h, const ph_proc *p) {
  const ph_hub_host *host = &h->node->hub_host;
  if (!p->saves || p->exactly_once || p->trap_exit || p->killed) return false;
  return host->is_in_callback && host->is_in_callback(p);
}

/* A leaving node keeps half of its time to hand the register over. */
static uint64_t time_limit(const ph_hub *h, const ph_child *c) {
  uint64_t ms = c->spec->shutdown < MAX_WAIT_MS ? c->spec->shutdown : MAX_WAIT_MS;
  uint64_t spare = ph__leave_left(h) / 2;
  return h->self.leaving && spare < ms ? spare : ms;
}

bool ph__last_callback_await(ph_hub *h, ph_child *c) {
  if (!ph__moves_on(c) || c->spec->shutdown == PH_SHUTDOWN_BRUTAL) return false;
  if (!would_be_interrupted(h, c->proc) || !can_commit(h, c)) return false;
  ph_msg *mark = ph_msg_bytes(h->sys, PH_C_MARK, NULL, 0);
  if (!mark || ph__child_set_timer(c, PH_USE_CALLBACK, time_limit(h, c))) {
    ph_msg_free(h->sys, mark);
    return false;
  }
  ph_unrecv(c->proc, mark);
  return true;
}

bool ph__last_callback_end_wait(ph_child *c) {
  if (ph__timer_use(c) != PH_USE_CALLBACK) return false;
  ph__child_stop_timer(c);
  ph__child_signal(c->hub, c);
  return true;
}

void ph__last_callback_review(ph_hub *h, ph_child *c) {
  if (ph__timer_use(c) != PH_USE_CALLBACK) return;
  uint64_t ms = time_limit(h, c);
  if (!can_commit(h, c))
    (void)ph__last_callback_end_wait(c);
  else if (ph_due(h->env, ms) < ph_timer_due(&h->sys->timers, &c->extra->timer))
    (void)!ph__child_set_timer(c, PH_USE_CALLBACK, ms); /* moving an armed timer cannot fail */
}

void ph__last_callback_timeout(ph_hub *h, ph_child *c) {
  ph__move_log(c, PH_LOG_WARN, "moves from its last commit", "a callback has not ended in time");
  ph__child_signal(h, c);
}
