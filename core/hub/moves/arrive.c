/* The new place of a child that moves with its state.
 *
 * The child is started here while the old place still has it. Nobody is told of this instance: it
 * gets no messages by id, and takes no part in merges. It waits for the word COMMIT. When the old
 * place no longer has the child without having said so, it has crashed. Then this instance runs, if
 * the child belongs here, and otherwise ends.
 *
 * A leaving node does not wait for a slow start. It commits early, and this node then has the child
 * as if it restarted here with its state. */
#include "hub/children/subscriptions.h"
#include "hub/internal.h"
#include "hub/moves/defaults.h"

/* True if this node owns the child for start `num`, even while it is starting. */
static bool has(const ph_row *r, ph_number num) {
  const ph_child *c = r ? r->child : NULL;
  return c && ph_number_eq(ph__child_num(c), num) && ph__own_fact(c)->state != PH_FACT_ARRIVING;
}

/* The child is this node's own. A place that has not taken it is tried again later. */
static void keep(ph_hub *h, ph_move *m) {
  m->peer = m->failed;
  if (m->peer)
    ph__move_rests(m);
  else
    ph__move_end(h, m);
}

/* A durable child never begins without its state: it tries again, here or on another node. */
static void saved_state_fails(ph_hub *h, ph_move *m) {
  ph_child *c = m->child;
  ph_bytes *reason = ph_bytes_ref(m->reason);
  ph__move_end(h, m);
  ph__restore_failed(h, c, reason);
  ph_bytes_unref(h->env, reason);
  if (!c->proc) {
    ph__child_failed(h, c);
    return;
  }
  ph__child_restart(h, c, PH_MANNER_OUTDATED);
}

static void keep_reason(ph_hub *h, const ph_move *m) {
  ph_extra *extra = m->child->extra;
  ph_bytes_unref(h->env, extra->reason);
  extra->reason = ph_bytes_ref(m->reason);
}

/* If the old place leaves, is drained, or cannot start the child either, a third node must get its
 * turn. */
static void pass_over(ph_hub *h, const ph_move *m) {
  ph_child *c = m->child;
  const ph_member *from = ph__move_peer(m);
  const ph_fact *pass = from ? ph__pass_find(c->row, from) : NULL;
  bool fails_there = pass && pass->serial;
  bool fails_leaver = from && from->leaving && m->step == PH_AWAITS_START;
  bool fails_drain = from && !from->leaving && ph__drained(from) && h->placement.reserve.size > 0;
  if (!fails_drain && !(m->state && (fails_there || fails_leaver))) return;
  keep_reason(h, m);
  (void)ph__own_pass(c); /* without memory, the old place asks this one again */
}

/* The process is killed. Its state waits for the next instance, here or on another node.
 * A standby restarts without its state instead, so that it is free to take the active one. */
static void abandon_install(ph_hub *h, ph_move *m) {
  ph_child *c = m->child;
  if (ph__delays_active(m)) {
    ph__state_lost(h, c, "the active replica leaves");
    ph__state_release(m);
  }
  m->err = 0;
  ph__state_cancel(m);
  ph__move_reason(m, NULL);
  ph__move_awaits(m, PH_AWAITS_START);
  if (!c->proc) {
    ph__child_failed(h, c);
    return;
  }
  ph__child_then(c, PH_THEN_NONE);
  ph__child_ends(h, c);
}

/* An instance has refused the state that this node owns. False: the time for retries is over. */
static bool retry_install(ph_hub *h, ph_move *m) {
  enum { MOST_BACKOFFS = 1 }; /* the child is down meanwhile, so it pauses for at most 2 s */
  ph_extra *extra = m->child->extra;
  if (!m->state) return false;
  if (!m->install_due) {
    m->install_due = ph_due(h->env, PH_INSTALL_MS);
    ph__move_log(m->child, PH_LOG_WARN, "is started again", "it has refused its state");
  }
  if (ph_now(h->env) >= m->install_due) return false;
  if (extra->backoffs > MOST_BACKOFFS) extra->backoffs = MOST_BACKOFFS;
  keep_reason(h, m);
  abandon_install(h, m);
  return true;
}

static void refuse(ph_hub *h, ph_move *m) {
  if (m->kind == PH_MV_RESTORE) {
    saved_state_fails(h, m);
  } else if (m->kind == PH_MV_RESTART) { /* its state may be the reason */
    ph_child *c = m->child;
    if (retry_install(h, m)) return;
    ph__state_lost(h, c, "its process has ended");
    ph__state_release(m);
    c->blank = false;
    keep(h, m);
    ph__child_again(c);
  } else {
    ph__note(h, "a child that was to move here cannot", m->child->row);
    ph__move_says(m, PH_MOVE_REFUSED, m->reason);
    if (m->reason) ph__pin_fails(h, m->child->row, m->reason);
    if (m->reason) pass_over(h, m);
    ph__child_stop(h, m->child);
  }
}

/* Of several instances the one that comes here may be the active one. */
static bool was_active(const ph_move *m) {
  const ph_member *from = ph__move_peer(m);
  const ph_fact *f = from ? ph__fact_find(m->child->row, from) : NULL;
  if (f && f->role) return true;
  if (m->from_standby) return false;
  if (!ph__has_replicas(m->hub, m->child->row) || !ph__one_active(m->hub) ||
      m->kind == PH_MV_RESTORE)
    return false;
  /* The only instance has no role if its move began before the hub had replicas. */
  for (const ph_fact *x = m->child->row->facts; x; x = x->next)
    if (x != f && x->owner != &m->hub->self) return false;
  return true;
}

/* It has a process, and is the one that works from now on. */
static void run(ph_hub *h, ph_move *m) {
  ph_child *c = m->child;
  if (!m->state || m->err) ph__own_fact(c)->since = ph__clock(h);
  ph__subscriptions_install(m);
  ph__state_release(m);
  ph_hold(c->proc, false);
  if (ph__own_fact(c)->role || was_active(m))
    ph__role_comes(h, c->row);
  else if (m->from_standby)
    ph__role_mark_standby(c);
  m->from_standby = false; /* the record may serve further moves */
  ph__event_started(c, NULL);
  ph__child_runs(h, c);
  ph__is_local(m) ? keep(h, m) : ph__move_takes(h, m);
}

static void adopted(ph_hub *h, ph_fence *f) {
  ph_move *m = PH_CONTAINER(f, ph_move, fence);
  ph__move_says(m, PH_MOVE_TAKEN, NULL);
  m->peer = NULL;
  ph__move_wake(m);
  ph__row_dirty(h, m->child->row);
}

/* An early COMMIT. The move pauses until every member knows, and the old place has its answer. */
static void adopt(ph_hub *h, ph_move *m) {
  if (was_active(m))
    ph__own_fact(m->child)->role = PH_CLAIMS;
  else if (m->from_standby)
    ph__role_mark_standby(m->child);
  ph__move_enters(m, PH_MV_RESTART, m->step);
  ph__subscriptions_adopt(m);
  ph__child_tell(m->child);
  ph__fence(h, &m->fence, PH_ACTORS, adopted);
}

static void alter(ph_move *m) {
  const ph_child *c = m->child;
  ph__move_awaits(m, PH_AWAITS_ALTER);
  m->version = PH_VERSION_SAME;
  /* Other processes than gen_servers read by themselves what was saved. */
  bool reads = c->spec->durable && c->proc->handover != PH_HANDS_CALLS;
  if (reads || PH_BROKEN(STATE)) {
    m->answered = true;
    ph__move_wake(m);
    return;
  }
  ph__state_give(m);
}

static void started(ph_hub *h, ph_move *m) {
  ph__move_awaits(m, PH_AWAITS_STATE);
  if (m->state)
    alter(m);
  else if (m->kind == PH_MV_ARRIVAL)
    ph__move_says(m, PH_MOVE_READY, NULL);
  else
    run(h, m);
}

static bool must_give_way(ph_hub *h, const ph_move *m) {
  const ph_child *c = m->child;
  return ph__delays_replica(c) || ph__delays_active(m) || (h->self.leaving && ph__move_goal(h, c));
}

/* A child that begins again here does so without its state if it must. */
static void altered(ph_hub *h, ph_move *m) {
  ph__rejection_installed(m->child);
  if (m->err && m->kind == PH_MV_ARRIVAL) {
    if (ph__move_is_early(m)) ph__move_reason(m, NULL); /* the old place tries again */
    refuse(h, m);
    return;
  }
  if (m->err && m->kind == PH_MV_RESTORE) {
    saved_state_fails(h, m);
    return;
  }
  bool is_late = m->err == PH_ETIMEOUT || m->err == PH_EAGAIN;
  if (is_late && ph__is_installing(m) && must_give_way(h, m)) {
    abandon_install(h, m);
    return;
  }
  if (m->err && !is_late) {
    if (retry_install(h, m)) return;
    ph__state_lost(h, m->child, "it cannot take it over");
  } else if (is_late && !ph__is_standby(m->child)) {
    ph__move_log(m->child, PH_LOG_WARN, "may lose its state", "it has not finished taking it over");
  }
  ph__move_awaits(m, PH_AWAITS_COMMIT);
  if (m->kind == PH_MV_ARRIVAL)
    ph__move_says(m, PH_MOVE_PREPARED, NULL);
  else
    run(h, m);
}

void ph__arrival_look(ph_hub *h, ph_move *m) {
  const ph_child *c = m->child;
  if (c->state != PH_CH_PARKED) return; /* its start is under way */
  if (ph__is_adopting(m)) return;
  if (!c->proc) {
    ph__rejection_exited(c);
    refuse(h, m);
    return;
  }
  switch (m->step) {
  case PH_AWAITS_START:
    started(h, m);
    return;
  case PH_AWAITS_STATE:
    if (m->state)
      alter(m);
    else if (ph__is_local(m)) /* the old place has gone */
      run(h, m);
    return;
  case PH_AWAITS_ALTER:
    if (m->answered) altered(h, m);
    return;
  case PH_AWAITS_COMMIT:
    if (ph__is_local(m)) run(h, m);
    return;
  default:
    PH_ASSERTF(false, "an incoming child is parked in step %d", m->step);
  }
}

/* Its old place has gone. Is it to run here? */
static bool belongs_here(ph_hub *h, const ph_row *r) {
  if (ph__has_replicas(h, r)) return ph__copy_fits(h, r);
  return !r->facts->next && ph__home_of(h, r) == &h->self;
}

static bool has_active_instance(const ph_row *r) {
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (f->role) return true;
  return false;
}

/* A node leaves without COMMIT if this one is stalled. */
static void log_unused_state(const ph_move *m) {
  bool was_needed =
      m->from_active || (!ph__has_replicas(m->hub, m->child->row) && !m->from_standby);
  if (m->from_leaver && was_needed)
    ph__state_lost(m->hub, m->child,
                   "its old node has left, and this node is not the successor any more");
}

bool ph__arrival_decides(ph_hub *h, ph_row *r) {
  ph_move *m = ph__move_of(r->child);
  if (!m || !ph__arrives(m)) return false;
  if (ph__is_adopting(m)) return true;
  if (ph__is_local(m)) return m->step != PH_AWAITS_START; /* it is this node's own */
  const ph_member *from = ph__move_peer(m);
  const ph_fact *old = from ? ph__fact_find(r, from) : NULL;
  if (old) { /* the old place has it, */
    /* The child may have crashed and restarted there, which has ended the move. So this node
     * repeats its last message, and the old node answers ABORT in that case. */
    if (old->state != PH_FACT_STOPPING && !PH_BROKEN(ARRIVAL_ASKS)) ph__arrival_says(m);
    bool in_vain = h->self.leaving && from->standing == PH_SEALED;
    if (in_vain)
      ph__child_stop(h, r->child); /* and will go on with it when it is back */
    else if (h->self.leaving && r->child->state == PH_CH_STARTING)
      ph__child_hurry(h, r->child);
    return true;
  }
  if (!belongs_here(h, r)) {
    log_unused_state(m);
    ph__child_stop(h, r->child);
    return true;
  }
  if (!ph__may_begin(h, false) || (!ph__has_replicas(h, r) && !ph__permitted(h, r)))
    return true; /* looked at again later */
  ph__note(h, "a child on its way runs, as its old place has gone", r);
  bool inherits_role = m->from_active && !has_active_instance(r);
  if (inherits_role || was_active(m))
    ph__own_fact(r->child)->role = PH_CLAIMS;
  else if (m->from_standby)
    ph__role_mark_standby(r->child);
  else if (ph__has_replicas(h, r))
    log_unused_state(m);
  ph__move_turns_local(m, m->step);
  ph__child_tell(r->child);
  ph__move_wake(m);
  return true;
}

void ph__arrival_says(ph_move *m) {
  if (m->step == PH_AWAITS_COMMIT) ph__move_says(m, PH_MOVE_PREPARED, NULL);
  if (m->step == PH_AWAITS_STATE) ph__move_says(m, PH_MOVE_READY, NULL);
}

/* ---- Words of the old place */

/* An instance gives way to that of a leaver if its old place is silent and still has the child.
 * A standby that is still starting gives way to a leaver's active instance. */
static void make_room(ph_hub *h, ph_child *c, const ph_fact *leaver) {
  const ph_member *old = ph__is_secret(c) ? ph__move_peer(ph__move_of(c)) : NULL;
  const ph_fact *f = old ? ph__fact_find(c->row, old) : NULL;
  if (!f || (f->state != PH_FACT_RUNNING && f->serial != PH_GIVES_BACK)) return;
  bool delays_active = leaver->role && !f->role && c->state == PH_CH_STARTING;
  if (delays_active) ph__move_says(ph__move_of(c), PH_MOVE_REFUSED, NULL);
  if (delays_active || ph__is_silent(old)) ph__child_stop(h, c);
}

/* false: it cannot come here now */
static bool begin(ph_hub *h, ph_member *from, ph_row *r, const ph_moving *x) {
  if (!r || !r->live) return false;
  /* Invariant: a refusal is final for its move. A repeated BEGIN or STATE may have crossed it, and
   * the old place restarts the child as soon as it is refused. Its next try has another number. */
  if (ph__has_refused_move(from, x->number)) return false;
  if (r->live->spec->durable) return false; /* the old place has missed the child's conversion */
  if (!ph__takes_children(h, &h->self) && !ph__is_home(h, r)) return false;
  if (!ph_number_eq(r->live->num, x->num) || !ph__fact_find(r, from)) return false;
  if (r->child && from->leaving) make_room(h, r->child, ph__fact_find(r, from));
  if (r->child || ph__declines(h, r)) return false;
  ph_move *m = ph__child_arrives(h, r, from->node);
  if (!m) return false;
  m->number = x->number;
  m->how.confirm = x->confirm;
  m->how.data_wait = x->data_wait;
  /* The state may have to go on from here, if the old place is lost and the start fails. */
  m->how.start_wait = PH_START_WAIT_MS;
  m->how.retention = PH_RETENTION_MS;
  r->child->blank = x->hands;
  ph__note(h, "a child is on its way here", r);
  return true;
}

/* A leaver that has no other place leaves its state with a stalled node, and reads no answer. */
static void turn_down(ph_hub *h, ph_member *from, const ph_moving *x) {
  ph__move_answer(h, from, x, PH_MOVE_REFUSED);
  bool was_left_here = x->word == PH_MOVE_STATE && from->leaving && from->standing != PH_AWAKE;
  if (!was_left_here || x->stands_by || !ph_hub_find(h, x->id, x->id_len)) return;
  h->stats.lost_handovers++;
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: child %.*s may lose its state: it arrived while this node was stalled, and "
          "cannot be taken over",
          h->id, (int)x->id_len, x->id);
}

/* 0, or an error: there is no memory for it */
static int take_state(ph_hub *h, const ph_member *from, ph_move *m, const ph_moving *x) {
  m->from_leaver = from->leaving;
  if (m->state || m->step == PH_AWAITS_ACKS) return 0; /* a repetition */
  m->state = ph__moved_state(h, x);
  if (!m->state) return PH_ENOMEM;
  m->state_at = ph_now(h->env);
  ph__own_fact(m->child)->since = x->since;
  const ph_fact *given = ph__fact_find(m->child->row, from);
  m->from_active = given && given->role;
  m->from_standby = x->stands_by;
  ph__move_wake(m);
  return 0;
}

static bool give(ph_hub *h, const ph_member *from, ph_child *c, const ph_moving *x) {
  ph_bytes *state = ph__moved_state(h, x);
  bool done = state && !ph__child_merges(c, from->node, x->number, state->data, state->len);
  ph_bytes_unref(h->env, state);
  return done;
}

/* The state of a holder that gives way reaches the instance here. One that only stood by has none.
 * If this one stood by, and the other one was active, it takes over: see ph__move_takes.
 *
 * A sender that follows another leader may have a strategy without roles, and so work without one.
 * It is refused, and offers the state again when it has this hub's strategies. */
static void merge(ph_hub *h, ph_member *from, const ph_row *r, const ph_moving *x) {
  ph_child *c = has(r, x->num) && r->child->state == PH_CH_RUNNING ? r->child : NULL;
  const ph_fact *given = c ? ph__fact_find(r, from) : NULL;
  bool lacks_role = given && !given->role && ph__one_active(h);
  bool stood_by = x->stands_by || (lacks_role && from->rule == h->rules.leader);
  bool active = c && ph__own_fact(c)->role;
  bool done = c && (stood_by || (!lacks_role && give(h, from, c, x)));
  bool takes_over = done && !active && ph__own_fact(c)->role;
  ph_move *m = takes_over && !ph__move_of(c) ? ph__move_new(c, PH_MV_TAKEOVER, from->node) : NULL;
  if (m) {
    m->number = x->number;
    ph__move_takes(h, m);
  } else if (done) {
    ph__move_answer(h, from, x, PH_MOVE_TAKEN);
  } else {
    turn_down(h, from, x);
  }
}

static void commit(ph_hub *h, ph_move *m) {
  const ph_child *c = m->child;
  bool is_parked = c->state == PH_CH_PARKED;
  if (!ph__is_secret(c) || (is_parked && !c->proc)) return; /* TAKEN or REFUSED follows */
  if (m->state && m->step != PH_AWAITS_COMMIT)
    adopt(h, m);
  else if (is_parked)
    run(h, m);
}

int ph__arrival_told(ph_hub *h, ph_member *from, const ph_moving *x) {
  if ((x->word == PH_MOVE_MERGE || x->word == PH_MOVE_STATE) && !x->value) return PH_EMALFORMED;
  ph_row *r = ph__row_find(h, x->id, x->id_len);
  ph_move *m = r && r->child ? ph__move_of(r->child) : NULL;
  if (m && (m->number != x->number || m->peer != from->node || ph__is_outgoing(m))) m = NULL;
  /* After a seal the old place may have gone, or have given the move up. Else it speaks again. */
  bool holds = from->standing == PH_AWAKE;
  switch ((ph_move_word)x->word) {
  case PH_MOVE_MERGE:
    if (!m && holds) merge(h, from, r, x); /* with a record the answer follows */
    return 0;
  case PH_MOVE_BEGIN:
  case PH_MOVE_STATE:
    if (!m && x->word == PH_MOVE_STATE && has(r, x->num)) { /* after a heal */
      merge(h, from, r, x);
      return 0;
    }
    if (!m && !begin(h, from, r, x)) {
      turn_down(h, from, x);
      return 0;
    }
    if (m) ph__arrival_says(m);
    return x->word == PH_MOVE_STATE ? take_state(h, from, ph__move_of(r->child), x) : 0;
  case PH_MOVE_COMMIT:
    if (!m)
      ph__move_answer(h, from, x, has(r, x->num) ? PH_MOVE_TAKEN : PH_MOVE_REFUSED);
    else if (holds)
      commit(h, m);
    return 0;
  case PH_MOVE_ABORT:
    if (!m || !ph__arrives(m)) return 0;
    ph__state_release(m);
    ph__child_stop(h, m->child);
    return 0;
  default: /* of a newer release */
    return 0;
  }
}
