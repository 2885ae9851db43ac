/* Decides whether the exit of an instance ends its child for good.
 *
 * A child that ends by itself has ended, wherever it was about to go: its `restart` decides, as it
 * does without a move. Two exits are not the child's own. An instance that has read the hub's
 * signal only obeys, whatever its reason. One that has handed over its state, or has neither run
 * as the child nor taken its state, does not speak for it.
 *
 * The end of a child that saves deletes its state. So for such a child a third exit is not its own:
 * that by the signal of a process which is only displaced (ph_is_displaced). */
#include "hub/internal.h"

#define TO(name) (1u << PH_INSTANCE_##name)

static const unsigned transitions[] = {
    [PH_INSTANCE_NONE] = TO(DISMISSED) | TO(RUNS) | TO(COMMITS_END),
    [PH_INSTANCE_DISMISSED] = TO(NONE) | TO(SIGNALLED) | TO(COMMITS_END),
    [PH_INSTANCE_RUNS] = TO(NONE) | TO(SIGNALLED) | TO(TERMINATES) | TO(COMMITS_END),
    [PH_INSTANCE_SIGNALLED] = TO(NONE) | TO(DISMISSED) | TO(HURRIED) | TO(COMMITS_END),
    [PH_INSTANCE_TERMINATES] = TO(NONE) | TO(HURRIED) | TO(COMMITS_END),
    [PH_INSTANCE_HURRIED] = TO(NONE) | TO(COMMITS_END),
    [PH_INSTANCE_COMMITS_END] = TO(NONE),
};

static void enter(ph_child *c, ph_instance_stage stage) {
  PH_ASSERTF(stage == c->stage || transitions[c->stage] & 1u << stage,
             "instance of child %.*s: %d -> %d", (int)c->row->id_len, c->row->id, c->stage, stage);
  c->stage = stage & 7;
}

/* ---- Events */

/* A process that is linked to the hub's present process has had no signal from an earlier one. */
void ph__instance_started(ph_child *c) {
  if (!c->proc || c->proc->tied) enter(c, PH_INSTANCE_NONE);
}

void ph__instance_runs(ph_child *c) {
  if (c->stage == PH_INSTANCE_NONE) enter(c, PH_INSTANCE_RUNS);
  if (c->stage == PH_INSTANCE_DISMISSED) enter(c, PH_INSTANCE_SIGNALLED);
}

/* Only the hub's first signal counts. An instance that obeys it may leave later ones unread, and a
 * hook's handler sends signals under the hub's pid too. So that message is marked. */
static const ph_ref FIRST_SIGNAL = 1;

/* Returns the end of the mailbox if the signal will be the first, and otherwise NULL. */
static ph_msg **begin_signal(ph_child *c) {
  if (c->proc->killed) return NULL; /* its exit has another cause */
  if (c->stage == PH_INSTANCE_TERMINATES) enter(c, PH_INSTANCE_HURRIED);
  if (c->stage == PH_INSTANCE_SIGNALLED && PH_BROKEN(FIRST_SIGNAL)) return c->proc->mailbox.tail;
  if (c->stage != PH_INSTANCE_RUNS && c->stage != PH_INSTANCE_NONE) return NULL;
  enter(c, c->stage == PH_INSTANCE_RUNS ? PH_INSTANCE_SIGNALLED : PH_INSTANCE_DISMISSED);
  return c->proc->mailbox.tail;
}

static void mark_signal(ph_msg **at) {
  if (at && *at && (*at)->cls == PH_C_EXIT) (*at)->ref = FIRST_SIGNAL;
}

static bool speaks_for_child(const ph_child *c) {
  return c->stage != PH_INSTANCE_NONE && c->stage != PH_INSTANCE_DISMISSED;
}

static void put_last_first(ph_proc *p) {
  ph_msg *previous = NULL;
  for (ph_msg *m = p->mailbox.head; m->next; m = m->next) previous = m;
  p->taken++;
  ph_unrecv(p, ph_recv_at(p, previous));
}

static bool has_next_instance(const ph_child *c) {
  return c->row->live && !ph__is_about_to_end(c);
}

/* An instance that does not own the state reads the signal next. Any other message could make it
 * acknowledge a change that is lost with it. */
int ph__instance_signal(ph_child *c, ph_bytes *reason) {
  ph_proc *p = c->proc;
  size_t unread = p->mailbox.count;
  bool is_urgent = !speaks_for_child(c);
  if (!p->killed && has_next_instance(c)) p->displaced = true;
  ph_msg **at = begin_signal(c);
  int err = ph_signal(c->hub->sys, c->hub->pid, p->pid, reason, true);
  mark_signal(at);
  if (!is_urgent || p->mailbox.count == unread) return err;
  put_last_first(p);
  if (p->handover == PH_HANDS_CALLS) p->mailbox.head->ref = PH_FINAL_SIGNAL;
  return err;
}

/* A process whose start function has yet to return gets the signal through its link. */
void ph__instance_loses_parent(ph_child *c, ph_bytes *reason) {
  bool is_starting = c->state == PH_CH_STARTING && !c->proc;
  if (is_starting && !PH_BROKEN(KILLED_HUB)) enter(c, PH_INSTANCE_DISMISSED);
  if (!c->proc || !c->proc->tied) return;
  ph_msg **at = begin_signal(c);
  ph_parent_ended(c->proc, reason);
  mark_signal(at);
}

void ph__instance_handed_over(ph_child *c) {
  if (PH_BROKEN(HANDED_OVER) || c->stage == PH_INSTANCE_DISMISSED) return;
  enter(c, c->stage == PH_INSTANCE_SIGNALLED ? PH_INSTANCE_DISMISSED : PH_INSTANCE_NONE);
}

void ph__instance_commits_end(ph_child *c) {
  enter(c, PH_INSTANCE_COMMITS_END);
}

static bool has_unread_signal(const ph_child *c) {
  for (const ph_msg *m = c->proc->mailbox.head; m; m = m->next)
    if (m->cls == PH_C_EXIT && m->ref == FIRST_SIGNAL) return true;
  return false;
}

/* In this stage the hub has sent no signal, so another one has set the flag. */
static bool is_dragged_along(const ph_child *c) {
  return c->stage == PH_INSTANCE_RUNS && c->proc->killed && c->proc->displaced;
}

/* True if the instance ends of its own accord, and is not to be restarted for this reason. */
static bool is_own_end(const ph_child *c, const ph_bytes *reason) {
  if (!speaks_for_child(c) || ph__restarts(c->spec, reason)) return false;
  if (is_dragged_along(c) && ph__may_save(c)) return false;
  if (c->stage != PH_INSTANCE_SIGNALLED || PH_BROKEN(OBEYS)) return true;
  return !c->proc->killed && has_unread_signal(c);
}

void ph__instance_ending(void *child, const ph_bytes *reason, bool is_final) {
  ph_child *c = child;
  if (ph__is_about_to_end(c) || ph__restarts(c->spec, reason)) return;
  if (is_final) ph__instance_commits_end(c);
  if (!is_own_end(c, reason) || PH_BROKEN(TERMINATES)) return;
  if (c->stage == PH_INSTANCE_RUNS) enter(c, PH_INSTANCE_TERMINATES);
  if (c->stage == PH_INSTANCE_SIGNALLED) enter(c, PH_INSTANCE_HURRIED);
}

/* ---- The exit */

static bool has_open_register(const ph_child *c) {
  const ph_saver *s = ph__saver_of(c);
  return s && s->handle.state == PH_HANDLE_OPEN;
}

/* A child that has arrived with its state runs before its old node has released the claim. */
static bool awaits_first_claim(const ph_child *c) {
  const ph_saver *s = ph__saver_of(c);
  if (!s) return ph__move_of(c) && ph__arrives(ph__move_of(c));
  return s->handle.state == PH_HANDLE_OPENING && !s->was_open;
}

/* An instance that is being stopped may have lost its start, or its register, to another one. */
static bool may_end_start(const ph_child *c) {
  if (c->proc->exactly_once || ph__is_fenced(c)) return false;
  if (c->state != PH_CH_STOPPING && c->state != PH_CH_PARKED) return true;
  if (ph__is_over(c) || ph__is_ending(c) || PH_BROKEN(OWN_END)) return false;
  return !ph__has_register(c->hub, c->row) || has_open_register(c) || awaits_first_claim(c);
}

static bool has_ended_child(ph_child *c, const ph_bytes *reason) {
  if (c->stage == PH_INSTANCE_COMMITS_END && !ph__is_ending(c)) {
    if (has_open_register(c) && !ph__is_over(c)) return true;
    ph__saver_release(ph__saver_of(c), PH_EEXIT);
  }
  if (ph__has_sent_state(c) || !may_end_start(c)) return false;
  bool is_cut_short = c->stage == PH_INSTANCE_HURRIED && c->proc->killed;
  return is_cut_short || is_own_end(c, reason);
}

/* Decides what the links of the process learn. A crash is no displacement, although a restart
 * follows. A child that ends because it was dragged along passes the cause on. */
static void judge_displacement(ph_child *c, const ph_bytes *reason, bool has_ended) {
  if (is_dragged_along(c)) return;
  if (has_ended || !has_next_instance(c))
    c->proc->displaced = false;
  else if (ph_reason_clean(reason))
    c->proc->displaced = true;
}

/* ph__mail_ends answers the calls that need their child. */
void ph__return_unread_calls(const ph_proc *p) {
  for (const ph_msg *m = p->mailbox.head; m; m = m->next)
    if (m->cls == PH_C_CALL && m->by_id && !m->needs)
      ph_refuse(p->sys, m->ref, PH_ENOPROC, ph_reason_get(p->sys, PH_REASON_NOPROC));
}

bool ph__instance_exited(ph_child *c, const ph_bytes *reason) {
  ph__saved_exited(c);
  /* A plain process cannot be held until its move is over. A crash still refuses the state. */
  bool has_finished_on_arrival = ph_reason_clean(reason) && ph__has_taken_state(c);
  if (has_finished_on_arrival && !PH_BROKEN(END_BEFORE_COMMIT)) ph__instance_runs(c);
  bool has_ended = has_ended_child(c, reason);
  judge_displacement(c, reason, has_ended);
  if (is_dragged_along(c) && ph__may_save(c)) {
    c->proc->served = true; /* waiting messages must not count this instance as a failed one */
    ph__return_unread_calls(c->proc);
  }
  enter(c, PH_INSTANCE_NONE);
  return has_ended;
}
