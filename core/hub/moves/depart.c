/* The old place of a child that moves with its state (handover.h). It keeps the child until the new
 * place is ready to run it.
 *
 * A move that fails ends in `fails`, whatever the step. `outcome_of` alone decides what then
 * becomes of the child and its state. */
#include "hub/internal.h"

enum { AGAIN_MS = 1000, LEAVE_TRIES = 3, BUSY_TRIES = 7 };

static const char NOT_READY[] = "the new place is not ready in time";

static bool is_merge(const ph_move *m) {
  return m->kind == PH_MV_MERGE;
}

/* An instance with an outdated spec gives way to the next one on this node. The move finds no peer,
 * and so the child restarts here with its state. */
static bool is_in_place(const ph_move *m) {
  return m->peer == m->hub->self.node;
}

/* ---- Where to
 *
 * After a cut two nodes may have a child that is to run once. They merge before the one that stays
 * moves on. Where a child has several instances, each moves by itself. */

/* A leaver does not wait for a stalled old place, which reads TAKEN before it acts again. */
static bool is_only(const ph_child *c) {
  const ph_hub *h = c->hub;
  for (const ph_fact *f = h->placement.copies == 1 ? c->row->facts : NULL; f; f = f->next) {
    bool has_gone = h->self.leaving && f->state == PH_FACT_STOPPING && ph__is_silent(f->owner);
    if (f->owner != &h->self && !has_gone) return false;
  }
  return true;
}

/* The node that is to have this instance, which may be this one; NULL: there is none. */
static ph_member *destination(ph_hub *h, const ph_child *c) {
  if (h->placement.copies == 1) return ph__home_of(h, c->row);
  return ph__copy_goes(h, c->row) ? ph__copy_target(h, c->row) : &h->self;
}

static bool is_active_replica(const ph_child *c) {
  return c->hub->placement.copies > 1 && ph__own_fact(c)->role;
}

/* The active one of several instances ends, and its state goes to the one that is active next. If
 * that node is stalled or leaves too, a new instance elsewhere gets it. */
static ph_member *heir(ph_hub *h, const ph_child *c) {
  if (!is_active_replica(c)) return NULL;
  ph_member *next = ph__role_heir(h, c->row);
  bool is_unfit = next && (ph__left_out(next) || next->leaving);
  return is_unfit && destination(h, c) ? NULL : next;
}

/* A standby that is still starting refuses the state, and is asked again. */
static ph_member *future_heir(const ph_hub *h, const ph_child *c) {
  if (!ph__leave_left(h)) return NULL;
  for (const ph_fact *f = c->row->facts; f; f = f->next) {
    bool can_take = !f->owner->leaving && !ph__left_out(f->owner);
    bool will_start = f->state == PH_FACT_STARTING || f->state == PH_FACT_BACKOFF;
    if (will_start && can_take) return f->owner;
  }
  return NULL;
}

static bool awaits_standby(ph_hub *h, const ph_child *c) {
  return is_active_replica(c) && future_heir(h, c) && !heir(h, c);
}

/* Half of a leaver's time is kept for the process to end. Only its state can wait longer. */
static bool must_end(const ph_child *c) {
  return c->proc && ph__leave_left(c->hub) <= c->hub->cfg.shutdown_timeout / 2;
}

bool ph__runs_until_standby(ph_hub *h, const ph_child *c) {
  return awaits_standby(h, c) && !must_end(c) && !destination(h, c);
}

ph_member *ph__move_goal(ph_hub *h, const ph_child *c) {
  ph_member *to = destination(h, c);
  if (to || !is_active_replica(c)) return to;
  to = heir(h, c);
  return to ? to : future_heir(h, c);
}

/* Has it the state of another instance, which may not know that yet? */
static bool is_heir(const ph_child *c) {
  for (const ph_fact *f = ph__own_fact(c)->role ? c->row->facts : NULL; f; f = f->next)
    if (f->owner != &c->hub->self && f->role && f->state == PH_FACT_STOPPING) return true;
  return false;
}

/* Returns another node that also runs this unreplicated child after a partition, or NULL. */
static ph_member *working_rival(const ph_child *c) {
  const ph_hub *h = c->hub;
  for (const ph_fact *f = h->placement.copies == 1 ? c->row->facts : NULL; f; f = f->next) {
    bool runs_elsewhere = f->state == PH_FACT_RUNNING && f->owner != &h->self;
    if (runs_elsewhere && ph_number_eq(f->num, ph__child_num(c))) return f->owner;
  }
  return NULL;
}

/* ---- Words to the new place
 *
 * One that is silent obeys neither COMMIT nor MERGE when it wakes. It does take a STATE, also into
 * an instance that runs. */

static bool can_commit_early(const ph_move *m) {
  const ph_member *to = ph__move_peer(m);
  return to && !ph__is_silent(to) && !is_merge(m) && !ph__runs_before(to, PH_RELEASE_0_6);
}

/* This node has no time left to wait, or to try a better place. */
static bool must_commit(const ph_move *m) {
  return m->hub->self.leaving && !ph__leave_left(m->hub) && can_commit_early(m);
}

/* A leaving node keeps time to capture the state, and to commit early. */
static uint64_t time_to_spare(const ph_move *m) {
  uint64_t left = ph__leave_left(m->hub);
  if (!m->hub->self.leaving) return UINT64_MAX;
  if (m->step != PH_AWAITS_READY) return can_commit_early(m) ? left + 1 : UINT64_MAX;
  if (!m->how.handover) return UINT64_MAX;
  return left / 2 > m->how.data_wait ? left - m->how.data_wait : left / 2;
}

/* How long the new place may take. With the state it can go on alone when this node leaves. */
static uint64_t patience(const ph_move *m) {
  bool silent = ph__is_silent(ph__move_peer(m));
  if (m->step == PH_AWAITS_TAKEN) return silent && m->hub->view.agreed ? 0 : AGAIN_MS;
  if (silent && (m->hub->self.leaving || !is_merge(m))) return 0;
  bool brief = m->step == PH_AWAITS_PREPARED && (m->how.hot || m->hub->self.leaving);
  uint64_t ms = brief ? m->how.retention : m->how.start_wait, most = time_to_spare(m);
  return ms < most ? ms : most;
}

/* That time began when the new place was ready. A node that leaves gives it all of it again. */
static bool retains(const ph_move *m) {
  bool hands = m->step == PH_AWAITS_PREPARED && m->how.hot && !is_merge(m);
  return hands && !m->hub->self.leaving && ph_timer_armed(&m->timer);
}

/* After COMMIT the new instance runs while the old one is still ending. Messages of a late observer
 * must not wait for that end, because the observer would send later ones to the new instance. */
static void commit(ph_move *m) {
  const ph_child *c = m->child;
  if (c->proc && m->hub->members.observers) {
    c->proc->replaced = true;
    ph__mail_back(m->hub, c, false);
  }
  ph__move_says(m, PH_MOVE_COMMIT, NULL);
}

/* Enters a step in which the new place hears something; also for saying it again. */
static void speak(ph_move *m, ph_move_step step) {
  ph__move_awaits(m, step);
  m->said = m->hub->acks.flush;
  if (!retains(m)) ph__move_timer(m, patience(m));
  if (step == PH_AWAITS_READY) ph__move_says(m, PH_MOVE_BEGIN, NULL);
  m->insists = is_merge(m) && ph__is_silent(ph__move_peer(m));
  bool merge = is_merge(m) && !m->insists;
  if (step == PH_AWAITS_PREPARED) ph__move_says(m, merge ? PH_MOVE_MERGE : PH_MOVE_STATE, m->state);
  if (step == PH_AWAITS_TAKEN) commit(m);
}

/* ---- It begins */

static void begin(ph_hub *h, ph_move *m) {
  ph__child_then(m->child, PH_THEN_THERE);
  m->number = h->requests.next_other++;
  if (m->how.hot && !is_merge(m)) {
    speak(m, PH_AWAITS_READY);
    return;
  }
  ph__move_awaits(m, PH_AWAITS_BARRIER);
  ph__move_timer(m, m->how.start_wait);
  ph__move_cold(h, m->child);
}

/* The state of a child with exactly_once belongs to its records, and comes from the register. */
static bool has_state(const ph_child *c, const ph_move_how *how) {
  return how->handover && !c->spec->exactly_once && c->proc->handover != PH_HANDS_NOTHING;
}

/* Can the state of this child go there, or does it only part from here? */
static bool can_hand_over(const ph_child *c, const ph_member *to, const ph_move_how *how) {
  return to && (how->hot || how->parts || has_state(c, how));
}

/* false: its state cannot go there */
static bool with_state(ph_hub *h, ph_child *c, ph_member *to, const ph_move_how *how,
                       ph_move_kind kind) {
  if (!can_hand_over(c, to, how)) return false;
  ph_move *m = ph__move_new(c, kind, to->node);
  if (!m) { /* reconcile.c looks at it again */
    ph__oom(h);
    return true;
  }
  m->how = *how;
  if (ph__may_save(c)) m->how.hot = false; /* the next instance reads what this one saves last */
  begin(h, m);
  return true;
}

void ph__move_with_state(ph_hub *h, ph_child *c, const ph_move_how *how) {
  if (!is_only(c) || is_heir(c)) return;
  ph_member *to = destination(h, c), *next = to ? NULL : ph__move_goal(h, c);
  bool several = h->placement.copies > 1; /* the others work meanwhile */
  if (!to && !next && is_active_replica(c)) ph__state_lost(h, c, "no other node can have it");
  if (next)
    ph__merge_with_state(h, c, next, how);
  else if ((several && !how->handover) || !with_state(h, c, to, how, PH_MV_DEPARTURE))
    ph__move_cold(h, c);
}

void ph__merge_with_state(ph_hub *h, ph_child *c, ph_member *to, const ph_move_how *how) {
  if (c->state != PH_CH_RUNNING || !has_state(c, how) || !with_state(h, c, to, how, PH_MV_MERGE))
    ph__end_cold(h, c);
}

/* ---- It fails */

typedef enum problem {
  GONE,    /* the new place is not there, has no room now, or is no longer the right one */
  REFUSES, /* the child cannot start there, or take its state in */
  LATE
} problem;

typedef enum outcome {
  ASKED_AGAIN,  /* the new place may have taken it: only its answer ends this */
  COMMITS,      /* the new place takes the child over while it is still starting */
  GOES_AHEAD,   /* the child ends here; its state waits at the new place, or is of no use there */
  OVER,         /* its start has ended */
  ENDS_FIRST,   /* it ends here, and only then begins there */
  WORKS_ON,     /* this instance does */
  BEGINS_AGAIN, /* here, with its state */
  STATE_STAYS   /* here, without the child, until another node takes it */
} outcome;

/* A node that leaves does not wait for a place that is late, for that one goes on without it.
 * It tries a few times if the new instance fails to start, or to take the state. */
static bool gives_up(const ph_move *m, problem p) {
  if (!m->hub->self.leaving || p == GONE) return false;
  bool retry_is_too_late = m->step == PH_AWAITS_READY && ph__leave_left(m->hub) <= AGAIN_MS;
  bool needs_new_instance = !heir(m->hub, m->child) && !ph__is_standby(m->child);
  if (retry_is_too_late && !needs_new_instance) return true;
  return p == LATE || m->failed_starts > LEAVE_TRIES;
}

/* Has the new place what it was told last? */
static bool has_heard(const ph_move *m) {
  const ph_member *to = ph__move_peer(m);
  return !to || to->acked >= m->said;
}

/* Is its new place still the right one? */
static bool is_bound_there(ph_hub *h, const ph_move *m) {
  const ph_member *to = destination(h, m->child);
  return !to || to->node == m->peer;
}

/* A silent instance was to be the next active one, has not become that, and another one can. */
static bool has_other_heir(ph_hub *h, const ph_move *m) {
  const ph_member *to = is_merge(m) && !m->insists ? ph__move_peer(m) : NULL;
  const ph_fact *f = ph__is_silent(to) ? ph__fact_find(m->child->row, to) : NULL;
  return f && !f->role && h->placement.copies > 1 && heir(h, m->child) != to;
}

/* Its new place is silent, and the child or its state can go to another one. */
static bool has_other_place(ph_hub *h, const ph_move *m) {
  if (is_merge(m)) return has_other_heir(h, m);
  return ph__is_silent(ph__move_peer(m)) && !is_bound_there(h, m);
}

/* True if the state of this active replica can wait for a standby that is starting. */
static bool has_starting_successor(const ph_move *m) {
  const ph_child *c = m->child;
  return m->state && is_active_replica(c) && future_heir(m->hub, c) && !must_end(c);
}

/* The new place has the state, and this leaving node does not wait for the start there. */
static outcome outcome_of_slow_start(const ph_move *m) {
  const ph_member *to = ph__move_peer(m);
  bool answers = to && !ph__is_silent(to);
  if (can_commit_early(m)) return COMMITS;
  if (!has_starting_successor(m)) return GOES_AHEAD;
  if (!answers) return STATE_STAYS;
  bool has_time_to_ask = ph__leave_left(m->hub) > m->how.retention + AGAIN_MS;
  return has_time_to_ask ? ASKED_AGAIN : GOES_AHEAD;
}

static outcome outcome_of(ph_hub *h, const ph_move *m, problem p) {
  const ph_child *c = m->child;
  bool hands = m->step == PH_AWAITS_PREPARED;
  if (p == LATE && m->step == PH_AWAITS_TAKEN) return ASKED_AGAIN;
  if (p == LATE && hands && is_merge(m) && !has_other_heir(h, m))
    return h->self.leaving && m->insists ? GOES_AHEAD : ASKED_AGAIN;
  if (ph__is_over(c)) return OVER;
  if (m->step == PH_AWAITS_READY) return gives_up(m, p) ? ENDS_FIRST : WORKS_ON;
  if (p == LATE && hands && must_commit(m)) return COMMITS;
  bool ends = h->self.leaving || !c->proc;
  if (ends && m->state && heir(h, c)) return STATE_STAYS; /* for that one */
  if (hands && gives_up(m, p) && p == REFUSES)
    return has_starting_successor(m) ? STATE_STAYS : GOES_AHEAD;
  if (hands && gives_up(m, p) && is_bound_there(h, m)) return outcome_of_slow_start(m);
  if (c->proc) return WORKS_ON;
  if (!h->self.leaving) return BEGINS_AGAIN;
  return m->state ? STATE_STAYS : GOES_AHEAD;
}

/* The new place does not start the child while it runs here. */
static void end_first(ph_hub *h, ph_move *m) {
  ph_child *c = m->child;
  ph_move_how how = m->how;
  ph_member *next = heir(h, c);
  how.hot = false;
  ph__child_then(c, PH_THEN_OPEN);
  ph__move_end(h, m);
  if (next)
    ph__merge_with_state(h, c, next, &how);
  else
    ph__move_with_state(h, c, &how);
}

static void works_on(ph_hub *h, ph_move *m) {
  ph__move_state(m, NULL);
  if (m->step == PH_AWAITS_READY)
    ph__child_then(m->child, PH_THEN_OPEN);
  else
    ph__move_resume(h, m->child);
}

/* The new place hears that it does not get the child now. */
static void call_off(ph_move *m, const char *why) {
  if (why) ph__move_logs(m, why);
  ph__move_says(m, PH_MOVE_ABORT, NULL);
  ph__state_cancel(m);
  m->committed_early = false;
  if (m->tries < UINT8_MAX) m->tries++;
}

static void adopt_spec(ph_hub *h, ph_move *m) {
  ph_child *c = m->child;
  ph_spec *old = c->spec;
  c->spec = ph_spec_ref(c->row->live->spec);
  ph_spec_unref(&h->specs, old);
  ph__saved_respec(c);
  m->peer = NULL; /* nothing is to be retried */
}

static void fails(ph_hub *h, ph_move *m, problem p, const char *why) {
  ph_child *c = m->child;
  switch (outcome_of(h, m, p)) {
  case ASKED_AGAIN:
    speak(m, m->step);
    return;
  case COMMITS:
    m->committed_early = true;
    speak(m, PH_AWAITS_TAKEN);
    return;
  case GOES_AHEAD:
    if (p == REFUSES && m->state) ph__state_logs(m, why);
    ph__child_stop(h, c);
    return;
  case OVER:
    call_off(m, NULL);
    ph__move_awaits(m, PH_AWAITS_RETRY);
    ph__child_over(h, c);
    return;
  case ENDS_FIRST:
    call_off(m, NULL);
    end_first(h, m);
    return;
  case WORKS_ON:
    call_off(m, why);
    works_on(h, m);
    ph__move_rests(m);
    return;
  case BEGINS_AGAIN:
    call_off(m, why);
    ph__child_then(c, PH_THEN_OPEN);
    if (is_in_place(m)) adopt_spec(h, m);
    ph__move_turns_local(m, PH_AWAITS_START);
    c->blank = m->state != NULL;
    ph__child_again(c);
    return;
  case STATE_STAYS:
    call_off(m, why);
    ph__move_rests(m);
    return;
  }
}

/* ---- Its steps */

/* The new place hears the state; one that was only to begin may run at once. */
static void hand(ph_hub *h, ph_move *m) {
  bool has_parted = !m->how.hot && !is_merge(m) && !m->state; /* it restarts without a state */
  if (has_parted || ph__is_surplus(m->child))
    ph__child_stop(h, m->child);
  else if (!ph__move_peer(m) || has_other_heir(h, m))
    fails(h, m, GONE, NULL);
  else if (m->how.hot && !is_merge(m) && !m->state)
    speak(m, PH_AWAITS_TAKEN);
  else
    speak(m, PH_AWAITS_PREPARED);
}

/* Nobody sends to it any more, and it handles nothing. */
static void stand_still(ph_child *c) {
  ph__child_becomes(c, PH_CH_PARKED);
}

static void ends(ph_hub *h, ph_move *m) {
  ph_timer_stop(&h->sys->timers, &m->timer);
  ph__move_awaits(m, PH_AWAITS_EXIT);
  ph__child_ends(h, m->child);
}

void ph__departure_lets_go(ph_move *m) {
  m->how.parts = false;
  ph__move_wake(m);
}

void ph__departure_goes(ph_hub *h, ph_move *m) {
  ph_child *c = m->child;
  stand_still(c); /* all its messages have gone back */
  ph__move_awaits(m, PH_AWAITS_CAPTURE);
  if (has_state(c, &m->how)) {
    ph__state_ask(m);
    return;
  }
  if (m->how.parts) {
    ends(h, m);
    return;
  }
  ph_hold(c->proc, true);
  hand(h, m);
}

static void captured(ph_hub *h, ph_move *m) {
  ph_child *c = m->child;
  if (!is_merge(m) && ph__child_stays(h, c)) { /* as it finished its last callback */
    fails(h, m, GONE, NULL);
    return;
  }
  bool leaves = h->self.leaving, early = ph__move_is_early(m) && (!leaves || ph__leave_left(h));
  bool ignores_request = c->proc->handover == PH_HANDS_MESSAGES && c->proc->held;
  bool may_be_busy = m->err == PH_ETIMEOUT && (!ignores_request || is_in_place(m));
  bool can_wait = !leaves && (!is_merge(m) || (may_be_busy && m->tries < BUSY_TRIES));
  if (m->err && (early || can_wait)) {
    fails(h, m, GONE, m->err == PH_EAGAIN ? NULL : "its state cannot be handed over");
    return;
  }
  if (m->err) ph__state_logs(m, "it cannot be handed over");
  if (!m->state && !m->how.parts && (is_merge(m) || !m->how.hot)) { /* as without a state */
    ph__child_stop(h, c);
    return;
  }
  bool will_be_refused = is_merge(m) && awaits_standby(h, c);
  bool ends_first = is_in_place(m) || (will_be_refused && must_end(c));
  if ((m->how.hot || is_merge(m)) && !ends_first) {
    hand(h, m);
    return;
  }
  ends(h, m);
}

/* Only its state is left here. */
static void state_goes_on(ph_hub *h, ph_move *m) {
  const ph_member *next = h->placement.copies == 1 ? working_rival(m->child) : heir(h, m->child);
  const ph_member *to = next ? next : destination(h, m->child);
  if (!to && has_starting_successor(m)) {
    ph__move_rests(m);
    return;
  }
  bool has_tried_enough = m->tries >= LEAVE_TRIES || (is_merge(m) && !ph__leave_left(h));
  if (!to && h->self.leaving && has_tried_enough) {
    ph__state_logs(m, "no other node can have it");
    ph__child_stop(h, m->child);
    return;
  }
  if (to) m->peer = to == &h->self ? NULL : to->node;
  ph__move_enters(m, next ? PH_MV_MERGE : PH_MV_DEPARTURE, PH_AWAITS_RETRY);
  m->number = h->requests.next_other++;
  hand(h, m);
}

static void taken(ph_hub *h, ph_move *m) {
  if (!is_merge(m)) m->child->extra->taken_by = m->peer;
  ph__child_stop(h, m->child);
}

/* In an agreed view all members have what a silent place has reported. If that is not the child, it
 * has only its state, as before COMMIT. If a third node has the child, the silent place may have
 * run it and passed it on, so that counts as taken, too. */
static void commit_ends(ph_hub *h, ph_move *m) {
  if (ph__fact_find(m->child->row, ph__move_peer(m)) || !is_only(m->child)) {
    taken(h, m);
    return;
  }
  ph__move_awaits(m, PH_AWAITS_PREPARED);
  fails(h, m, LATE, NOT_READY);
}

static void heard(ph_hub *h, ph_fence *f) {
  ph_move *m = PH_CONTAINER(f, ph_move, fence);
  (void)h;
  if (m->step == PH_AWAITS_PREPARED && ph__is_silent(ph__move_peer(m))) ph__move_timer(m, 0);
}

static void times_out(ph_hub *h, ph_move *m, const char *why) {
  ph__move_reason(m, NULL);
  fails(h, m, LATE, why);
}

/* The timer of the current step has fired. A leaving node cannot keep the child, so it waits on. */
static void late(ph_hub *h, ph_move *m) {
  m->late = false;
  switch (m->step) {
  case PH_AWAITS_BARRIER:
    h->self.leaving ? ph__move_wake(m) : times_out(h, m, "another node is busy");
    return;
  case PH_AWAITS_CAPTURE:
    h->self.leaving ? ph__move_wake(m) : times_out(h, m, NOT_READY);
    return;
  case PH_AWAITS_PREPARED:
    if (h->self.leaving && !has_heard(m) && !has_other_place(h, m) && !must_commit(m)) {
      ph__fence(h, &m->fence, PH_ALL, heard);
      ph__move_timer(m, AGAIN_MS);
    } else {
      times_out(h, m, NOT_READY);
    }
    return;
  case PH_AWAITS_TAKEN:
    if (h->view.agreed && ph__is_silent(ph__move_peer(m)))
      commit_ends(h, m);
    else
      times_out(h, m, NOT_READY);
    return;
  case PH_AWAITS_RETRY:
    m->child->state == PH_CH_PARKED ? state_goes_on(h, m) : ph__row_dirty(h, m->child->row);
    return;
  default:
    times_out(h, m, NOT_READY);
  }
}

void ph__departure_look(ph_hub *h, ph_move *m) {
  ph_child *c = m->child;
  switch (m->step) {
  case PH_AWAITS_READY:
    if (c->state != PH_CH_RUNNING) {
      ph__move_says(m, PH_MOVE_ABORT, NULL);
      ph__child_then(c, PH_THEN_OPEN);
      ph__move_end(h, m);
    } else if (m->late) {
      late(h, m);
    }
    return;
  case PH_AWAITS_CAPTURE:
    if (!c->proc)
      ph__child_stop(h, c); /* crashed: the child restarts on its next node */
    else if (m->late)
      late(h, m);
    else if (m->answered)
      captured(h, m);
    return;
  case PH_AWAITS_EXIT:
    if (c->proc) return; /* an exiting process cannot work on: a failure waits for its exit */
    if (m->late)
      late(h, m);
    else if (!m->how.parts)
      hand(h, m);
    return;
  case PH_AWAITS_BARRIER:  /* ended by ph__departure_goes */
  case PH_AWAITS_PREPARED: /* ended by the peer's answer: see `told` */
  case PH_AWAITS_TAKEN:
  case PH_AWAITS_RETRY:
    if (m->late) late(h, m);
    return;
  default:
    PH_ASSERTF(false, "an outgoing move is in step %d", m->step);
  }
}

/* ---- What reconcile.c asks */

/* Its new place may run the child, and has to say so before it ends here. */
static bool is_committed(const ph_move *m) {
  return m && m->step == PH_AWAITS_TAKEN && ph__move_peer(m);
}

/* A list has given a static child another spec, or the row in the directory has another waking
 * period. The new instance reads what this one has not. */
static void replaced(ph_hub *h, ph_child *c, ph_move *m) {
  if (m && (c->state == PH_CH_RUNNING || c->state == PH_CH_HOLDING)) ph__move_end(h, m);
  ph__end_cold(h, c);
}

/* What it has not read ends with its process, or here if it has none. */
static void ended(ph_hub *h, ph_child *c) {
  if (!c->proc) ph__mail_drop(h, c->row);
  ph__child_stop(h, c);
}

void ph__child_over(ph_hub *h, ph_child *c) {
  ph_move *m = ph__move_of(c);
  const ph_intent *next = c->row->live;
  if (is_committed(m))
    speak(m, PH_AWAITS_TAKEN);
  else if (next && h->directory->continues(next) && !ph__is_ending(c))
    replaced(h, c, m);
  else
    ended(h, c);
}

/* The child begins again here, with its state. If it cannot, or this node leaves, its state goes to
 * where it belongs, or to an instance that runs. */
static bool begins_here(ph_hub *h, ph_move *m) {
  ph_child *c = m->child;
  const ph_member *home = destination(h, c);
  bool has_heir = heir(h, c) != NULL;
  bool is_urgent = h->self.leaving || ph__delays_replica(c);
  bool waits = c->state == PH_CH_BACKOFF || (is_urgent && c->state == PH_CH_QUEUED);
  if (is_urgent && c->state == PH_CH_STARTING) ph__child_hurry(h, c);
  if (!waits) return true;
  bool stays = home == &h->self || (!home && !h->self.leaving);
  if (stays && !has_heir && !working_rival(c)) {
    (void)ph__restart_outdated(h, c);
    return true;
  }
  if (!m->state || c->spec->durable) {
    ph__move_end(h, m);
    return false;
  }
  ph__child_then(c, PH_THEN_THERE);
  ph__move_rests(m);
  stand_still(c);
  return true;
}

/* Does another node have it, too, and not only the rest of an instance that is about to end? */
static bool has_rival(const ph_child *c) {
  for (const ph_fact *f = is_only(c) ? NULL : c->row->facts; f; f = f->next)
    if (f->owner != &c->hub->self && f->state != PH_FACT_STOPPING) return true;
  return false;
}

/* True if the instance that was to get the state of this merge can still have it. */
static bool can_merge_again(ph_hub *h, const ph_move *m) {
  const ph_child *c = m->child;
  const ph_member *to = is_merge(m) && !h->self.leaving ? ph__move_peer(m) : NULL;
  if (!to) return false;
  if (h->placement.copies == 1) return to == ph__other_stays(h, c->row);
  const ph_fact *f = ph__fact_find(c->row, to);
  if (!f || f->state != PH_FACT_RUNNING || to->leaving || ph__left_out(to)) return false;
  for (const ph_fact *x = f->role ? NULL : c->row->facts; x; x = x->next)
    if (x->role && x->owner != &h->self) return false; /* a third replica has become active */
  return true;
}

/* The child works, and its move has failed before. Does the move wait, or begin again? False: it
 * ends, and reconcile.c decides anew. */
static bool tries_again(ph_hub *h, ph_move *m) {
  const ph_child *c = m->child;
  ph_member *home = destination(h, c);
  bool waits = ph_timer_armed(&m->timer);
  bool restarts_here = is_in_place(m) && home == &h->self && is_only(c);
  bool was_busy = m->err == PH_ETIMEOUT && can_merge_again(h, m);
  if (!waits && (restarts_here || was_busy)) { /* the same move goes on, and counts its tries */
    if (was_busy || !ph__move_waits(h, m->child)) begin(h, m);
    return true;
  }
  if (!home) return h->placement.copies == 1 ? !h->self.leaving : is_merge(m) && waits;
  if (is_merge(m)) return waits;
  if (!has_rival(c) && (!is_only(c) || (waits && home->node == m->peer))) return true;
  if (home == &h->self || !is_only(c) || !can_hand_over(c, home, &m->how)) return false;
  if (!ph__has(h, home, c->row) || ph__move_waits(h, m->child)) return true;
  m->peer = home->node;
  begin(h, m);
  return true;
}

/* The new instance works, and some member may be too busy to acknowledge that. Messages go there
 * without waiting for it. */
static void let_read(ph_child *c, const ph_move *m) {
  const ph_member *to = ph__move_peer(m);
  const ph_fact *f = to ? ph__fact_find(c->row, to) : NULL;
  ph_fact *own = ph__own_fact(c);
  if (!f || f->state != PH_FACT_RUNNING || own->serial != PH_GIVES_BACK) return;
  for (const ph_fact *x = c->row->facts; x; x = x->next)
    if (x != f && x != own) return; /* after a cut, messages to that one may still come back */
  ph__fact_update(own, PH_FACT_STOPPING, 0);
  ph__own_fact_changed(c);
  ph__row_dirty(c->hub, c->row); /* for the messages that wait here */
}

/* True if the child has lost its state, so that there is nothing left to hand over. */
static bool has_crashed(const ph_child *c) {
  return c->state == PH_CH_BACKOFF ||
         (c->hub->self.leaving && !c->proc && c->state != PH_CH_PARKED);
}

bool ph__move_decides(ph_hub *h, ph_child *c) {
  ph_move *m = ph__move_of(c);
  if (!m) return false;
  switch (m->step) {
  case PH_AWAITS_READY:
  case PH_AWAITS_BARRIER:
    if (!is_merge(m) && (!is_bound_there(h, m) || ph__child_stays(h, c))) fails(h, m, GONE, NULL);
    return true;
  case PH_AWAITS_PREPARED:
    if (!ph__is_surplus(c)) return true;
    call_off(m, NULL); /* the active instance cannot move while this one exists */
    ph__child_stop(h, c);
    return true;
  case PH_AWAITS_TAKEN:
    let_read(c, m);
    return true;
  case PH_AWAITS_RETRY:
    if (has_crashed(c) || (c->state == PH_CH_RUNNING && !tries_again(h, m))) {
      ph__move_end(h, m);
      return false;
    }
    return true;
  case PH_AWAITS_START:
    return begins_here(h, m);
  case PH_AWAITS_ACKS:
    return c->state == PH_CH_RUNNING;
  default:
    return true;
  }
}

/* ---- Words of the new place */

static void refused(ph_hub *h, ph_move *m, const ph_moving *x) {
  if (m->step == PH_AWAITS_EXIT) return; /* the peer has not been asked anything yet */
  bool may_have_run = m->step == PH_AWAITS_TAKEN && !x->value && !m->committed_early;
  if (may_have_run && !is_only(m->child)) {
    ph__child_stop(h, m->child); /* it has run there, and goes on elsewhere */
    return;
  }
  if (x->value && h->self.leaving && m->failed_starts < UINT8_MAX) m->failed_starts++;
  ph__move_reason(m, x->value ? ph_bytes_new(h->env, x->value, x->len) : NULL);
  fails(h, m, x->value ? REFUSES : GONE, x->value ? "it could not start at its new place" : NULL);
}

static void told(ph_hub *h, ph_member *from, const ph_moving *x) {
  const ph_row *r = ph__row_find(h, x->id, x->id_len);
  ph_move *m = r && r->child ? ph__move_of(r->child) : NULL;
  if (!m || m->number != x->number || m->peer != from->node || !ph__is_departing(m)) {
    bool waits = x->word == PH_MOVE_READY || x->word == PH_MOVE_PREPARED;
    /* That it stays here may have been lost. If it ends here, the new place goes on alone, unless a
     * later move is under way. */
    bool stays = r && r->child && (m || r->child->state != PH_CH_STOPPING);
    if (waits && stays) ph__move_answer(h, from, x, PH_MOVE_ABORT);
    return;
  }
  ph_child *c = m->child;
  switch ((ph_move_word)x->word) {
  case PH_MOVE_READY:
    if (m->step != PH_AWAITS_READY || c->state != PH_CH_RUNNING) return;
    ph__move_awaits(m, PH_AWAITS_BARRIER);
    ph__move_timer(m, m->how.retention);
    ph__move_cold(h, c);
    return;
  case PH_MOVE_PREPARED:
    if (m->step == PH_AWAITS_PREPARED) speak(m, PH_AWAITS_TAKEN);
    return;
  case PH_MOVE_TAKEN:
    if (m->step == PH_AWAITS_PREPARED || m->step == PH_AWAITS_TAKEN) taken(h, m);
    return;
  case PH_MOVE_REFUSED:
    refused(h, m, x);
    return;
  default:
    return;
  }
}

int ph__on_move(ph_hub *h, ph_member *from, ph_rows *in) {
  ph_moving x;
  if (ph__r_moving(in, &x)) return PH_EMALFORMED;
  if (x.word == PH_MOVE_READY || x.word == PH_MOVE_PREPARED || x.word == PH_MOVE_TAKEN ||
      x.word == PH_MOVE_REFUSED) {
    told(h, from, &x);
    return 0;
  }
  return ph__arrival_told(h, from, &x);
}

/* ---- In another view */

void ph__departure_says(ph_hub *h, ph_move *m) {
  bool waits =
      m->step == PH_AWAITS_READY || m->step == PH_AWAITS_PREPARED || m->step == PH_AWAITS_TAKEN;
  m->committed_early = false;
  if (m->step == PH_AWAITS_RETRY && h->self.leaving)
    ph__move_timer(m, 0); /* it may have failed for long, and has to go */
  else if (waits && ph__move_peer(m) && !has_other_heir(h, m))
    speak(m, m->step);
  else if (waits && (m->step != PH_AWAITS_TAKEN || ph__is_free(h))) /* else it may run there */
    fails(h, m, GONE, NULL);
}
