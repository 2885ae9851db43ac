/* Stops local children: sends the exit signal, and limits the time until the process is killed.
 * child.c takes over when the process has exited. */
#include "hub/children/child_stop.h"

#include "hub/internal.h"

enum { KILL_AGAIN_MS = 500 }; /* if there was no memory for a signal */

/* Without a quorum another node may run the child: no callback may begin here any more. */
static bool has_lapsed(const ph_hub *h) {
  return ph__partitioned(&h->self) && ph__uses_leases(h);
}

void ph__child_allow_time(ph_child *c, uint64_t ms) {
  int err = ph__child_set_timer(c, c->reads ? PH_USE_READING : PH_USE_SHUTDOWN, ms);
  if (err && c->reads) ph__child_read(c, false);
}

static int ask_to_end(ph_hub *h, ph_child *c) {
  static const char sleep[] = "\x92\xa8shutdown\xa5sleep"; /* { "shutdown", "sleep" }, packed */
  ph_bytes *reason = c->then == PH_THEN_SLEEP
                         ? ph_bytes_new(h->env, sleep, sizeof sleep - 1)
                         : ph_bytes_ref(ph_reason_get(h->sys, PH_REASON_SHUTDOWN));
  int err = reason ? ph__instance_signal(c, reason) : PH_ENOMEM;
  ph_bytes_unref(h->env, reason);
  return err;
}

void ph__child_signal(ph_hub *h, ph_child *c) {
  uint64_t ms = c->spec->shutdown, left = ph__leave_left(h);
  /* What `terminate` does with a state must not be done without it. */
  bool brutal = ms == PH_SHUTDOWN_BRUTAL || has_lapsed(h) || (c->blank && !PH_BROKEN(BLANK));
  brutal |= c->proc->trap_exit && ph__once_is_suspended(c); /* it would not read the signal */
  if (h->self.leaving && left < ms) ms = left; /* the rest of a leave needs some time, too */
  int err = brutal ? ph__child_kill(h, c) : ph__once_delays_signal(c) ? 0 : ask_to_end(h, c);
  if (err) ms = KILL_AGAIN_MS; /* no memory for a signal: it is killed soon */
  if ((!brutal || err) && ms != PH_SHUTDOWN_INFINITY && ph__child_set_timer(c, PH_USE_SHUTDOWN, ms))
    (void)ph__child_kill(h, c);
}

static void hurry_shutdown(ph_hub *h, ph_child *c) {
  uint64_t left = ph__leave_left(h), due = PH_NEVER;
  if (ph__timer_use(c) == PH_USE_SHUTDOWN) due = ph_timer_due(&h->sys->timers, &c->extra->timer);
  if (ph_due(h->env, left) < due) ph__child_allow_time(c, left);
}

void ph__children_hurry(ph_hub *h) {
  PH_EACH_SAFE(ph_child, c, &h->children.all, list) {
    if (c->state != PH_CH_STOPPING || c->reads) continue;
    if (ph__timer_use(c) == PH_USE_CALLBACK)
      ph__last_callback_review(h, c);
    else
      hurry_shutdown(h, c);
  }
}

/* A server's due timers and published messages go with its state, to the next instance. */
static void drop_moved_messages(ph_hub *h, ph_proc *p) {
  ph_msg *prev = NULL;
  for (ph_msg *m; (m = prev ? prev->next : p->mailbox.head);) {
    if (m->cls == PH_C_TIMER || m->form == PH_F_SHARED) {
      p->taken++;
      ph_msg_free(h->sys, ph_recv_at(p, prev));
    } else {
      prev = m;
    }
  }
}

void ph__child_ends(ph_hub *h, ph_child *c) {
  bool has_handed_over = c->proc->held && c->stage == PH_INSTANCE_NONE && !c->proc->saves;
  if (has_handed_over && c->proc->handover == PH_HANDS_CALLS) drop_moved_messages(h, c->proc);
  /* Unread messages return to their senders during a handover, and while there is no quorum. */
  if (c->proc->held || ph__partitioned(&h->self)) ph__mail_back(h, c, ph__partitioned(&h->self));
  if (has_handed_over) ph__child_read(c, true);
  ph_hold(c->proc, false);
  ph__child_becomes(c, PH_CH_STOPPING);
  bool is_delayed = !has_handed_over && (ph__child_reads(h, c) || ph__last_callback_await(h, c));
  if (!is_delayed) ph__child_signal(h, c);
}

static void drop_move(ph_child *c) {
  if (!c->extra) return;
  ph__move_free(c->extra->move);
  c->extra->move = NULL;
}

void ph__child_restart(ph_hub *h, ph_child *c, ph_restart_manner manner) {
  PH_ASSERT(c->proc && c->state != PH_CH_STOPPING);
  if (manner == PH_MANNER_OUTDATED) c->blank = true;
  ph_move *m = ph__move_of(c);
  if (m && ph__is_departing(m)) ph__move_says(m, PH_MOVE_ABORT, NULL);
  drop_move(c);
  ph__child_then(c, manner == PH_MANNER_SLEEP ? PH_THEN_SLEEP : PH_THEN_HERE);
  ph__child_ends(h, c);
}

void ph__child_stop(ph_hub *h, ph_child *c) {
  if (c->extra) c->extra->has_hung = false; /* the abandoned start is not to be retried */
  if (ph__restarts_here(c)) ph__child_then(c, PH_THEN_OPEN);
  if (c->state != PH_CH_COMMITTING) drop_move(c);
  switch ((ph_child_state)c->state) {
  case PH_CH_STOPPING: /* it may have been given time */
    ph__last_callback_review(h, c);
    if (c->proc && has_lapsed(h) && ph__child_kill(h, c)) ph__child_allow_time(c, KILL_AGAIN_MS);
    return;
  case PH_CH_STARTING:
    ph__child_abandon_start(h, c);
    return;
  case PH_CH_QUEUED:
  case PH_CH_BACKOFF:
  case PH_CH_FAILED:
  case PH_CH_COMMITTING:
  case PH_CH_ASLEEP:
    ph__child_gone(c);
    return;
  case PH_CH_RUNNING:
  case PH_CH_HOLDING:
  case PH_CH_PARKED:
    c->proc ? ph__child_ends(h, c) : ph__child_gone(c);
  }
}

void ph__children_stop(ph_hub *h) {
  PH_EACH(const ph_move, m, &h->moves.all, all)
    if (ph__owns_state(m)) ph__state_lost(h, m->child, "its node may not run children");
  for (ph_child *c; (c = PH_FIRST(ph_child, &h->children.queue, list));) ph__child_stop(h, c);
  ph_list all; /* a stopped one goes to the end of the list */
  ph_list_init(&all);
  ph_list_move(&all, &h->children.all);
  ph_list_move(&all, &h->moves.holding);
  while (!ph_list_empty(&all)) {
    ph_list *l = ph_list_pop(&all);
    ph_list_push(&h->children.all, l);
    ph__child_stop(h, PH_CONTAINER(l, ph_child, list));
  }
}
