/* Children that end by themselves while they move.
 *
 * Each transient or temporary instance has a plan, which follows from the seed without a draw. An
 * end of its own must end its start (sim_own_end). An exit that obeys the hub, or follows the
 * handover of its state, must not: the checks of ops.c and state.c then miss the child. */
#include "sim.h"

typedef enum plan {
  ENDS_BEFORE_CAPTURE,   /* while it waits for the barrier, or for the new node */
  ENDS_BEFORE_SIGNAL,    /* with the hub's signal unread */
  IS_KILLED_TERMINATING, /* the same, but its shutdown time is over before it has exited */
  EXITS_AFTER_HANDOVER,
  OBEYS, /* it exits with "normal" once it has read the signal */
  PLANS = 8
} plan;

static plan plan_of(const sim *s, const hs_kid *k) {
  bool has_own_history = s->weather & (SIM_DISKS | SIM_LINEARIZABLE);
  if (has_own_history || k->id >= SIM_IDS || k->restart == PH_RESTART_PERMANENT) return PLANS;
  return (plan)(ph_hash64(ph_hash64(s->seed) + k->serial) % PLANS);
}

static ph_bytes *normal(const hs_kid *k) {
  return ph_reason_get(k->proc->sys, PH_REASON_NORMAL);
}

/* A lazy instance leaves its signal unread for a while. A deaf one reads it at once. */
void sim_endings_begins(sim *s, hs_kid *k) {
  plan p = plan_of(s, k);
  bool needs_signal = p == ENDS_BEFORE_SIGNAL || p == IS_KILLED_TERMINATING || p == OBEYS;
  if (needs_signal && k->kind == 'l') k->proc->trap_exit = true;
}

void sim_endings_reads(sim *s, hs_kid *k, const ph_msg *m) {
  if (m->cls != PH_C_EXIT || !k->proc->trap_exit) return;
  if (k->kind != 'l' && plan_of(s, k) != OBEYS) return;
  sim_count(s, SIM_OBEYS);
  k->exits = true;
}

static bool has_unread_signal(const hs_kid *k) {
  const ph_msg *m = k->proc->mailbox.head;
  while (m && m->cls != PH_C_EXIT) m = m->next;
  return m != NULL;
}

static void end(sim *s, hs_kid *k, const char *what) {
  TELL(s, k->n->host, "c%d: %s", k->id, what);
  sim_count(s, what);
  k->ends = true;
  s->finishing = k;
  ph_exit(k->proc, normal(k));
  s->finishing = NULL;
}

/* True if the instance has exited. */
static bool follow_plan(sim *s, hs_kid *k) {
  const ph_child *c = ph_child_of(k->proc);
  if (!c || c->then != PH_THEN_THERE || k->proc->killed || ph__is_over(c)) return false;
  const ph_move *m = ph__move_of(c);
  bool has_state = ph__keeps_state(c->hub) && !c->spec->durable;
  bool may_have_handed_over = has_state && (c->state == PH_CH_PARKED || c->state == PH_CH_STOPPING);
  switch (plan_of(s, k)) {
  case ENDS_BEFORE_CAPTURE:
    if (may_have_handed_over || c->state == PH_CH_STOPPING) return false;
    end(s, k, SIM_ENDS_MOVING);
    return true;
  case ENDS_BEFORE_SIGNAL:
    if (may_have_handed_over || !has_unread_signal(k)) return false;
    end(s, k, SIM_ENDS_SIGNALLED);
    return true;
  case IS_KILLED_TERMINATING:
    if (may_have_handed_over || !has_unread_signal(k)) return false;
    ph_ending(k->proc, normal(k), false);
    k->proc->killed = ph_bytes_ref(ph_reason_get(k->proc->sys, PH_REASON_KILLED));
    end(s, k, SIM_ENDS_CUT_SHORT);
    return true;
  case EXITS_AFTER_HANDOVER:
    if (!m || !m->state) return false;
    TELL(s, k->n->host, "c%d: %s", k->id, SIM_EXITS_HANDED_OVER);
    sim_count(s, SIM_EXITS_HANDED_OVER);
    ph_exit(k->proc, normal(k));
    return true;
  default:
    return false;
  }
}

void sim_endings_step(sim *s) {
  for (int i = 0; i < s->w->count && !s->start_blocks; i++) {
    const ph_hub *h = sim_hub(s, i);
    if (!h || h->moves.count == 0 || s->w->n[i].paused || s->w->n[i].away > sim_now(s)) continue;
    PH_EACH_SAFE(hs_kid, k, &s->w->n[i].kids, list) s->w->touched |= follow_plan(s, k);
  }
}
