/* One request, at the node that asks. It goes to the arbiter of its id, again after every change of
 * view and every few seconds, until its answer is known:
 *
 *  - A start has its answer when its intent is here, and a running fact that serves its number.
 *  - A start that meets another one of its id waits until that one runs, and is answered with its
 *    pid. If the other one ends before it has run, this one is asked for again.
 *  - A stop has its answer when the arbiter has said so, and no running fact of an ended number is
 *    left in view. If the child has a register, the stop is first bound to one start, and waits for
 *    that start's end (stop.c).
 *
 * An error withdraws the number first, so that what is reported as failed never runs later. The
 * exception is a durable start, which only the holder of its register may delete. No answer goes
 * out before a second node has what it says (ph__op_rests). */
#include "hub/internal.h"

/* ---- Numbers */

/* this node's unsettled request for an id, by its number */
static ph_req *req_of(const ph_row *r, uint64_t counter) {
  ph_req *q = r ? r->reqs : NULL;
  while (q && ph__req_number(q).counter != counter) q = q->next_of_row;
  return q;
}

/* ---- Settling */

void ph__forget_unless_stopping(ph_hub *h, ph_row *r) {
  for (const ph_req *q = r->reqs; q; q = q->next_of_row)
    if (q->op->kind == PH_OP_STOP) return;
  while (r->live) ph__intent_drop(h, r, r->live);
}

void ph__req_forget(ph_hub *h, ph_req *q) {
  ph_row *r = q->row;
  if (!r) return;
  ph__directory_forget(h, q);
  ph_req **at = &r->reqs;
  while (*at != q) at = &(*at)->next_of_row;
  *at = q->next_of_row;
  q->row = NULL;
  if (ph__observes(h) && h->members.hellos == 0) ph__forget_unless_stopping(h, r);
  if (r != h->requests.looked || r->reqs) ph__row_dirty(h, r); /* others may have waited for it */
}

/* Its answer is known, which may end its operation. */
static void settle(ph_hub *h, ph_req *q, ph_op_status status) {
  if (!q->row) h->mail.own_answered = true; /* messages may wait for a row to change */
  ph__req_forget(h, q);
  q->status = (uint8_t)status;
  q->phase = PH_REQ_FINAL;
  q->op->unsettled--;
  ph__op_check(q->op);
}

ph_nodeent *ph__req_node(ph_hub *h, const ph_req *q) {
  ph_nodeent *node = q->pid ? ph_sys_node_at(h->sys, ph_id_node(q->pid)) : NULL;
  if (!node) node = q->node;
  if (node) return node;
  ph_member *m = ph__arbiter_of(h, ph_ring_hash(q->id, q->id_len));
  return m ? m->node : h->self.node;
}

static const char *withdrawn_from(const ph_req *q) {
  for (const ph_fact *f = q->row->facts; f; f = f->next)
    if (ph_number_eq(f->num, ph__req_number(q)))
      return f->state == PH_FACT_RUNNING ? "a start is withdrawn while its child runs"
                                         : "a start is withdrawn while it is under way";
  return "a start is withdrawn that nobody serves";
}

static void forget_failure(ph_hub *h, ph_req *q) {
  if (!q->has_failed) return;
  ph_bytes_unref(h->env, q->reason);
  q->reason = NULL;
  q->has_failed = false;
}

/* The start has failed on a node that is lost since. Without a roster, that node may have deleted
 * it behind a partition, which would end the instance that has been started in its place. */
static bool may_be_deleted(ph_hub *h, const ph_req *q) {
  const ph_member *m = q->has_failed && q->node ? ph__member(h, q->node) : NULL;
  bool is_lost = q->has_failed && (!m || m->phase != PH_INCLUDED);
  return q->is_in_doubt || (is_lost && !q->op->for_messages && !ph__has_roster(h));
}

/* Its child runs, and is seen to. */
static bool start_runs(ph_hub *h, ph_req *q, ph_row *r) {
  ph_number num = ph__req_number(q);
  ph_intent *in = ph__intent_find(r, num);
  for (ph_fact *f = in ? r->facts : NULL; f; f = f->next) {
    if (f->state != PH_FACT_RUNNING || !ph_number_eq(f->num, num)) continue;
    ph__intent_confirm(h, r, in);
    q->has_run = true;
    if (r->live->next)
      ph__tell_row(h, r); /* other nodes have two starts, and wait for this one to be confirmed */
    q->stays = may_be_deleted(h, q);
    q->node = f->owner->node;
    forget_failure(h, q);
    if (q->stays)
      q->err = PH_ENODETIMEOUT; /* the error that says that a durable child may exist */
    else
      q->pid = ph_pid_make(f->owner->node->index, f->serial);
    if (in->writer == PH_SELF || ph__observes(h) || h->cfg.store) ph__op_rests(q->op);
    settle(h, q, q->stays ? PH_ROW_ERROR : PH_ROW_DONE);
    return true;
  }
  return false;
}

/* of several instances */
static bool is_several(const ph_hub *h, const ph_req *q) {
  return h->placement.copies > 1 && q->phase == PH_REQ_ASKED && ph__op_is_start(q->op);
}

bool ph__req_must_stay(const ph_req *q) {
  if (!q->spec || !q->sent_to || q->met || PH_BROKEN(START_STAYS)) return false;
  bool is_known = q->row && ph__intent_find(q->row, ph__req_number(q));
  const ph_hub *h = q->op->hub;
  if (is_known && h->directory->risks_state(h, q->row)) return true;
  return q->spec->durable && !q->op->opt.rollback;
}

int ph__req_withdraw(ph_hub *h, const ph_req *q, bool gives_up) {
  bool may_have_saved = gives_up && q->sent_to && !q->met && !q->op->opt.rollback;
  uint64_t cause = may_have_saved ? PH_CAUSE_WITHDRAWN : PH_CAUSE_PLAIN;
  return ph__end_for(h, q->row, ph__req_number(q), cause);
}

/* Has this node been asked to stop the child since it was asked for that start? */
static bool stop_behind(const ph_req *start) {
  for (const ph_req *q = start->row->reqs; q; q = q->next_of_row)
    if (q->op->kind == PH_OP_STOP && !q->op->undoes && q->op->order > start->op->order) return true;
  return false;
}

/* True if the child's live start may still be withdrawn without having taken effect. With a roster,
 * already_started would then not be linearizable. */
static bool is_undecided(const ph_hub *h, const ph_row *r) {
  if (h->session || !r->live || r->live->confirmed || !ph__has_roster(h)) return false;
  for (const ph_fact *f = r->facts; f; f = f->next)
    if ((f->last || ph__has_run(f)) && ph_number_eq(f->num, r->live->num)) return false;
  if (!ph__has_register(h, r)) return false;
  /* An observer has no claims, and goes by whether it has seen the start from its beginning. */
  return ph__observes(h) ? r->live->unrun : !ph__is_claimed_for(r, r->live->num);
}

bool ph__req_error(ph_hub *h, ph_req *q, int err) {
  if (err) forget_failure(h, q);
  bool has_waited = err == PH_ENODETIMEOUT && q->met && q->row->live && !q->is_created;
  bool is_unknown = has_waited && is_undecided(h, q->row);
  if (has_waited) err = PH_EALREADY;
  if (err == PH_ENODETIMEOUT && is_several(h, q) && !ph__instances_check(h, q, true) &&
      start_runs(h, q, q->row))
    return true;
  q->stays = err && err == q->op->over && ph__req_must_stay(q);
  bool is_unseen = err == PH_EALREADY && q->is_created; /* the child is this start's own */
  if (is_unseen) err = PH_ENOTFOUND;
  if (ph__op_is_start(q->op) && q->phase == PH_REQ_ASKED && !q->stays) {
    /* A start that was asked for once and refused has nothing to withdraw. Its number ends all the
     * same: a gap among ended numbers would take memory on every node. */
    bool sure = (err == PH_EALREADY && !q->again) || PH_BROKEN(WITHDRAWAL);
    int failed = PH_BROKEN(WITHDRAWAL) ? 0 : ph__req_withdraw(h, q, err && err == q->op->over);
    if (failed && !sure) {
      ph__oom(h);
      return false;
    }
    if (!sure) {
      ph__note(h, withdrawn_from(q), q->row);
      ph__op_rests(q->op);
    }
  }
  q->stays |= is_unseen;
  if (is_unknown) err = PH_ENODETIMEOUT;
  q->err = err == PH_ENODETIMEOUT ? h->directory->timeout_error(h, q->filing) : err;
  q->node = ph__req_node(h, q);
  settle(h, q, PH_ROW_ERROR);
  return true;
}

static bool serves_ended(const ph_hub *h, const ph_row *r) {
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (ph__is_ended(h, f->num)) return true;
  return false;
}

/* Is there a child that should run, and no node that can start it? A first start would be withdrawn
 * for that: see ph__report_lacking. */
static bool has_no_place(ph_hub *h, const ph_row *r) {
  const ph_intent *in = r->live;
  bool stays = in && (in->confirmed || ph__requester_gone(h, in->num));
  return stays && !r->facts && h->view.agreed && !ph__home_of(h, r);
}

/* The arbiter has another start of this id. Messages wait for that one by themselves. */
static void meet(ph_hub *h, ph_req *q, ph_pid pid) {
  const ph_row *r = q->row;
  bool soon = !q->op->for_messages && !has_no_place(h, r);
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (f->state == PH_FACT_BACKOFF && !is_undecided(h, r)) soon = false; /* it may take long */
  q->pid = pid ? pid : ph_row_pid(h, r);
  q->met = !q->pid && soon && !stop_behind(q);
  if (!q->is_created) {
    if (!q->met) (void)ph__req_error(h, q, PH_EALREADY);
    return;
  }
  /* The other start either serves this request's row, or finds no row of its own and ends. */
  q->met = true;
  if (!q->pid) return;
  q->stays = true;
  q->node = ph__req_node(h, q);
  if (ph__end(h, q->row, ph__req_number(q))) ph__oom(h);
  settle(h, q, PH_ROW_DONE);
}

void ph__req_meet(ph_hub *h, ph_req *q) {
  meet(h, q, 0);
}

static void send_out(ph_hub *h, ph_req *q);

static void check_start(ph_hub *h, ph_req *q, ph_row *r) {
  ph_number num = ph__req_number(q);
  if (q->op->proposal) {
    if (r->live || ph__is_stopped(r)) settle(h, q, PH_ROW_DONE);
    return;
  }
  if (ph__is_ended(h, num)) {
    /* Another start has the register, or this one was stopped before it was seen to run. */
    const ph_ended *e = ph__ended_find(r, num);
    bool has_lost = e && e->cause == PH_CAUSE_SUPERSEDED;
    if (has_lost && r->live && q->is_created) {
      meet(h, q, 0);
      return;
    }
    if (has_lost) q->pid = ph_row_pid(h, r);
    if (q->has_failed && !has_lost)
      (void)ph__req_error(h, q, q->reason ? 0 : PH_EBADRESULT);
    else
      (void)ph__req_error(h, q, has_lost ? PH_EALREADY : PH_ENOTFOUND);
    return;
  }
  if (q->follows) {
    send_out(h, q);
    return;
  }
  if (q->met && !ph__intent_find(r, num)) {
    if (r->live) {
      meet(h, q, 0);
    } else {
      q->met = false;
      send_out(h, q);
    }
    return;
  }
  int some = is_several(h, q) ? ph__instances_check(h, q, false) : 0;
  if (some == PH_ENOTFOUND) {
    ph_instance *p = q->instances;
    q->node = p->node;
    q->reason = ph_bytes_ref(p->reason);
    int err = p->err;
    ph__instances_free(h->env, q);
    (void)ph__req_error(h, q, err);
  } else if (some == 0 && !start_runs(h, q, r)) {
    (void)ph__wake(h, r); /* it may have run and fallen asleep while this node was cut off */
  }
}

static bool stop_ready(ph_hub *h, ph_req *q);
static void check_target(ph_hub *h, ph_req *q);

/* A durable start that outlives its request is confirmed once its child is seen to run. */
static void confirm_without_request(ph_row *r) {
  ph_intent *in = r->live;
  if (!in || in->next || in->num.node != PH_SELF || !in->spec->durable) return;
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (ph__has_run(f) && ph_number_eq(f->num, in->num)) in->confirmed = true;
}

void ph__req_row_changed(ph_hub *h, ph_row *r) {
  h->requests.looked = r;
  for (ph_req *q = r->reqs, *next; q; q = next) {
    next = q->next_of_row;
    if (q->phase == PH_REQ_WAITS) {
      /* That may free it and others. What its arbiter answers makes the row dirty again. */
      if (stop_ready(h, q)) next = r->reqs;
      continue;
    }
    if (q->phase != PH_REQ_ASKED) continue;
    if (q->op->kind == PH_OP_START)
      check_start(h, q, r);
    else if (q->binding == PH_BOUND)
      check_target(h, q);
    else if (q->answered && !serves_ended(h, r)) {
      if (q->sent_to == h->self.node || ph__observes(h) || h->cfg.store) ph__op_rests(q->op);
      settle(h, q, PH_ROW_DONE);
    }
  }
  h->requests.looked = NULL;
  confirm_without_request(r);
}

/* ---- Stops of children that have a register */

static uint64_t cause_of(const ph_hub *h, const ph_req *q) {
  return ph__stop_cause(h->self.node, ph__req_number(q).counter);
}

static void bind_to(ph_hub *h, ph_req *q, ph_number target) {
  q->binding = PH_BOUND;
  q->target = target;
  if (!q->node && q->row->facts) q->node = q->row->facts->owner->node;
  ph__stop_start(h, q->row, target, cause_of(h, q));
  ph__row_dirty(h, q->row);
}

/* With a roster, a stop that may have taken effect is never bound again. It waits to learn the
 * cause, or fails with an unknown outcome. */
static void check_target(ph_hub *h, ph_req *q) {
  if (!ph__is_ended(h, q->target)) return;
  const ph_ended *e = ph__ended_find(q->row, q->target);
  bool is_unknown = !e || e->cause == PH_CAUSE_UNKNOWN;
  if (is_unknown && ph__has_roster(h) && !q->op->undoes) return;
  q->has_stopped |= is_unknown || e->cause == cause_of(h, q);
  q->binding = PH_WAS_BOUND;
  send_out(h, q);
}

/* Without a roster, a partition may have left several starts, and the stop ends the older ones. */
static bool is_to_end(const ph_hub *h, const ph_req *q, const ph_intent *in) {
  return in && (!q->has_stopped || (!ph__has_roster(h) && in->clock <= q->op->clock));
}

static bool is_behind_stop(const ph_req *start) {
  for (const ph_req *q = start->row->reqs; q; q = q->next_of_row)
    if (q->op->kind == PH_OP_STOP && !q->answered && q->op->order < start->op->order) return true;
  return false;
}

/* ---- Asking */

/* Rollback ends the numbers of its own starts: what others have started under these ids since goes
 * on, and no arbiter is needed. */
static void undo(ph_hub *h, ph_req *q) {
  ph_number num = ph__req_number(ph__op_req(q->op->undoes, q->id, q->id_len));
  ph_intent *in = ph__intent_find(q->row, num);
  if (in && ph__has_register(h, q->row)) {
    bind_to(h, q, num);
    return;
  }
  if (ph__end(h, q->row, num)) {
    ph__oom(h); /* tried again by the repeat timer */
    return;
  }
  ph__op_rests(q->op);
  q->answered = true;
  ph__row_dirty(h, q->row);
}

/* A stop ends no start with a later clock than this. Where the id is not known here, it may end
 * nothing at first (0): the stop may be answered before a silent arbiter hears of it, and the child
 * that others start then must live. If the arbiter knows the child after all, it says so. */
static uint64_t stop_clock(const ph_req *q) {
  return (q->row->live || q->known_alive) && !q->has_stopped ? q->op->clock : 0;
}

static void tell_ends(ph_hub *h, ph_member *to, const ph_row *r) {
  ph_batch *b = to != &h->self ? ph__out(h, to, PH_OUT_CHANGES) : NULL;
  if (!b) return;
  ph__w_row(h, b, r, false, true);
  ph__flush(h);
}

static void send_out(ph_hub *h, ph_req *q) {
  if (q->op->kind == PH_OP_STOP && !ph__directory_passes(h, q)) return;
  if (q->op->undoes) {
    undo(h, q);
    return;
  }
  const ph_row *r = q->row;
  bool stops = q->op->kind == PH_OP_STOP;
  if (q->binding == PH_BOUND || (stops && is_to_end(h, q, r->live) && ph__has_register(h, r))) {
    bind_to(h, q, q->binding == PH_BOUND ? q->target : r->live->num);
    return;
  }
  q->follows = ph__op_is_start(q->op) && !q->sent_to && is_behind_stop(q);
  if (!stops && !q->follows && !ph__directory_passes(h, q)) return;
  ph_member *to = h->view.agreed && !q->follows ? ph__arbiter_of(h, r->hash) : NULL;
  if (!to) return;
  if (q->binding == PH_WAS_BOUND) tell_ends(h, to, r);
  if (q->sent_to) q->again = true;
  if (!q->sent_to) q->was_alive = q->row->live != NULL;
  if (q->sent_to && q->sent_to != to->node)
    ph__note(h, "a request goes to another arbiter", q->row);
  q->sent_to = to->node;
  ph_request ask = {.kind = q->op->kind,
                    .proposal = q->op->proposal,
                    .num = ph__req_number(q),
                    .id = q->id,
                    .id_len = q->id_len,
                    .spec = q->spec,
                    .meta = q->meta,
                    .clock = stop_clock(q),
                    .from = &h->self};
  if (to == &h->self) {
    ph__request_arrived(h, &ask);
    return;
  }
  ph_batch *b = ph__out(h, to, q->op->kind == PH_OP_START ? PH_OUT_START : PH_OUT_STOP);
  if (b) ph__w_request(h, b, &ask); /* else asked again by the repeat timer */
}

void ph__req_send(ph_hub *h, ph_req *q) {
  send_out(h, q);
}

/* True if the stop could overtake an earlier start of this node. A bound stop does not pass the
 * arbiter, which keeps the order of other requests. */
static bool start_before(const ph_hub *h, ph_row *r, const ph_req *stop) {
  for (const ph_req *q = r->reqs; q; q = q->next_of_row) {
    if (!ph__op_is_start(q->op) || q->op->order > stop->op->order) continue;
    bool is_decided = q->met || ph__intent_find(r, ph__req_number(q));
    if (q->follows || !r->live || (!is_decided && ph__has_register(h, r))) return true;
  }
  return false;
}

/* A start that this node was asked for before that stop, and has not begun, begins now. */
static void hurry_start(ph_hub *h, const ph_req *stop) {
  PH_EACH(ph_op, op, &h->requests.work, work) {
    if (!ph__op_is_start(op) || op->cursor == op->count || op->order > stop->op->order) continue;
    ph_req *q = ph__op_req(op, stop->id, stop->id_len);
    if (!q || q->phase != PH_REQ_NEW) continue;
    ph__req_begin(h, q);
    return;
  }
}

/* Starts that this node was asked for before that stop do not begin once it has ended the one that
 * they have met. */
static void answer_met(ph_hub *h, const ph_req *stop) {
  for (ph_req *q = stop->row->reqs, *next; q; q = next) {
    next = q->next_of_row;
    bool waits = q->phase == PH_REQ_ASKED && q->met; /* not for a second node */
    if (waits && q->op->order < stop->op->order) (void)ph__req_error(h, q, PH_EALREADY);
  }
}

/* An id that is not known here may have been started elsewhere a moment ago: its arbiter knows.
 * false: the stop waits for a start that has no answer yet. */
static bool stop_ready(ph_hub *h, ph_req *q) {
  if (start_before(h, q->row, q)) return false;
  answer_met(h, q);
  if (q->row->facts) q->node = q->row->facts->owner->node;
  if (q->row->facts && q->row->facts->next && ph__instances_where(h, q)) ph__oom(h);
  q->phase = PH_REQ_ASKED;
  send_out(h, q);
  return true;
}

void ph__req_begin(ph_hub *h, ph_req *q) {
  bool undoes = q->op->undoes != NULL, stops = q->op->kind == PH_OP_STOP && !undoes;
  if (q->phase != PH_REQ_NEW) return;
  ph_row *r = stops || undoes ? ph__row_find(h, q->id, q->id_len) : NULL;
  if (stops && (!r || !r->live)) hurry_start(h, q);
  if (!r && !undoes) r = ph__row_get(h, q->id, q->id_len);
  if (!r) { /* what it undoes ended so long ago that nobody remembers it, or there is no memory */
    (void)ph__req_error(h, q, undoes ? PH_ENOTFOUND : PH_ENOMEM);
    return;
  }
  q->row = r;
  q->next_of_row = r->reqs;
  r->reqs = q;
  q->phase = stops ? PH_REQ_WAITS : PH_REQ_ASKED;
  if (q->spec) ph__able_look(h, q->spec->entry);
  if (stops)
    (void)stop_ready(h, q);
  else
    send_out(h, q);
}

/* ---- Answers */

/* This node knows no such start, or withdrew it: whoever runs it has to end it. */
static void deny(ph_hub *h, const char *id, size_t n, ph_number num) {
  ph_row *r = ph__row_get(h, id, n);
  if (!r || ph__end(h, r, num)) {
    ph__oom(h);
    return;
  }
  ph__note(h, "a number is denied by its requester", r);
}

/* True if this hub asked for the start and has not withdrawn it. The registry cannot tell: an
 * observer forgets all children when it loses its last member, but it keeps the ended numbers. */
static bool still_stands(const ph_hub *h, ph_number num) {
  bool asked = num.counter >= ph__first_number(h) && num.counter < h->requests.next_start;
  return asked && !ph__is_ended(h, num);
}

/* The holder of a start that was answered has yet to hear that, and reports a failure. */
static void confirm_to_holder(ph_hub *h, const ph_answer *a, ph_number num) {
  ph_row *r = ph__row_get(h, a->id, a->id_len);
  if (!r) {
    ph__oom(h);
    return;
  }
  ph__settled_send(h, a->from, r, num);
  ph__row_dirty(h, r); /* frees the row if it was made only for this */
}

/* A new arbiter may not have heard of a start that is known here. Such a start is ended here,
 * unless it needs a tombstone, and the stop is sent again. False: there was one. */
static bool nothing_left(ph_hub *h, ph_req *q) {
  bool left = false;
  for (;;) {
    const ph_intent *in = q->row->live;
    while (in && in->clock > q->op->clock) in = in->next;
    if (!in) break;
    left = true;
    if (ph__has_register(h, q->row)) break;
    if (ph__end_intent(h, q->row, in, PH_CAUSE_PLAIN)) {
      ph__oom(h);
      return false;
    }
  }
  if (left) ph__note(h, "a stop ends what its arbiter did not know", q->row);
  if (left) send_out(h, q);
  return !left;
}

/* May an arbiter have ended the child since the stop was asked for? */
static bool ended_since(const ph_req *q) {
  for (const ph_ended *e = q->row->ended; e; e = e->next)
    if (e->at >= q->op->began && e->cause == PH_CAUSE_PLAIN &&
        (e->lived || !ph__has_roster(q->op->hub)))
      return true;
  return false;
}

/* A start was accepted after the stop was asked for, which ends it, too: it has no answer yet. */
static void meet_younger(ph_hub *h, ph_req *q, uint64_t clock) {
  ph__note(h, "a stop meets a younger start", q->row);
  ph__clock_saw(h, clock);
  if (clock > q->op->clock) q->op->clock = clock;
  q->known_alive = true;
  send_out(h, q);
}

/* Is there a start that this node has not asked for after that stop? */
static bool other_start(const ph_req *stop) {
  const ph_intent *in = stop->row->live;
  return in && (in->num.node != PH_SELF || in->num.counter < ph__req_number(stop).counter);
}

/* The arbiter of a stop knows no such child. If it was asked more than once, it may have ended the
 * child the first time. Or a new arbiter has accepted the start anew, which is known here by now:
 * it may have heard the stop first. */
static void not_there(ph_hub *h, ph_req *q) {
  if (!nothing_left(h, q)) return;
  if ((q->again || q->was_alive) && other_start(q)) {
    meet_younger(h, q, q->row->live->clock);
    return;
  }
  if (!q->again || !ended_since(q) || PH_BROKEN(AGAIN)) {
    (void)ph__req_error(h, q, PH_ENOTFOUND);
    return;
  }
  q->answered = true;
  ph__row_dirty(h, q->row);
}

/* A stop that its arbiter has answered is not sent again: it would end what was started since. A
 * request whose answer follows from this node's registry does not wait for a silent arbiter, for
 * all that the others know has come by now. With a roster, only the arbiter may refuse. */
void ph__req_again(ph_hub *h, ph_req *q) {
  if (q->phase != PH_REQ_ASKED || q->answered) return;
  if ((ph__observes(h) && h->members.others == 0) || ph__restores(h))
    return; /* nobody is there to know */
  bool live = q->row->live != NULL;
  if (q->binding != PH_UNBOUND || q->follows || ph__has_roster(h)) {
    send_out(h, q);
  } else if (q->op->kind == PH_OP_STOP && !q->op->undoes && !live && !ended_since(q)) {
    (void)ph__req_error(h, q, PH_ENOTFOUND);
  } else if (ph__op_is_start(q->op) && live && !ph__intent_find(q->row, ph__req_number(q))) {
    q->again = true; /* The arbiter may still accept this start, so withdraw it. */
    meet(h, q, 0);
  } else {
    send_out(h, q);
  }
}

/* A reason speaks for itself, unless the code says more than that the start failed. */
static int error_of(const ph_answer *a) {
  return a->reason_len && a->code == PH_EBADRESULT ? 0 : (int)a->code;
}

/* of several instances: the others may run */
static void instance_failed(ph_hub *h, ph_req *q, const ph_answer *a) {
  if (ph__instance_failed(h, q, a->where, error_of(a), q->reason)) ph__oom(h);
  ph_bytes_unref(h->env, q->reason);
  q->reason = NULL;
  ph__row_dirty(h, q->row);
}

/* Another instance may have acknowledged writes since, which only the register can tell. */
static void delete_failed(ph_hub *h, ph_req *q) {
  q->has_failed = true;
  ph__stop_start(h, q->row, ph__req_number(q), PH_CAUSE_FAILED);
  ph__row_dirty(h, q->row);
}

void ph__req_result(ph_hub *h, const ph_answer *a) {
  ph_number num = {.node = PH_SELF, .counter = a->counter};
  ph_row *r = ph__row_find(h, a->id, a->id_len);
  ph_req *q = req_of(r, a->counter);
  if (!q || q->phase != PH_REQ_ASKED) { /* it has its answer */
    ph_intent *in = r ? ph__intent_find(r, num) : NULL;
    /* A confirmed start that fails waits in backoff; any other number is ended. */
    if (!a->failed || (!in && ph__requester_gone(h, num))) return; /* an earlier hub's */
    if ((!in && !still_stands(h, num)) || PH_BROKEN(SETTLED))
      deny(h, a->id, a->id_len, num);
    else if (!PH_BROKEN(CONFIRMED))
      confirm_to_holder(h, a, num);
    return;
  }
  if (q->answered || q->binding == PH_BOUND) return; /* This answers an earlier repetition. */
  if (q->op->undoes) {
    undo(h, q);
  } else if (a->code == PH_NEEDS_TOMBSTONE && q->op->kind == PH_OP_STOP && !q->has_stopped) {
    q->binding = PH_WAS_BOUND; /* the arbiter may lack an end that is known here */
    r->live ? bind_to(h, q, r->live->num) : send_out(h, q);
  } else if (q->has_stopped) {
    q->answered = true;
    ph__row_dirty(h, r);
  } else if (a->code == 0) { /* a stop: done by the arbiter */
    /* The news of what has ended may have been lost for lack of memory: it is asked again. */
    if (r->live && h->turns.lossy) return;
    if (!nothing_left(h, q)) return;
    if (!q->node && a->pid) q->node = ph_sys_node_at(h->sys, ph_id_node(a->pid));
    q->answered = true;
    ph__row_dirty(h, q->row);
  } else if (a->code == PH_ENOTFOUND && q->op->kind == PH_OP_STOP) {
    not_there(h, q);
  } else if (a->code > 0) { /* a stop */
    meet_younger(h, q, a->clock);
  } else if (q->op->proposal) {
    settle(h, q, PH_ROW_DONE);
  } else if (a->code == PH_ENOTFOUND && q->has_failed) { /* its holder has deleted it */
    (void)ph__req_error(h, q, q->reason ? 0 : PH_EBADRESULT);
  } else if (a->code == PH_EALREADY) {
    q->node = a->where;
    meet(h, q, a->pid);
  } else {
    q->pid = a->pid || !r->live ? a->pid : ph_row_pid(h, r);
    q->is_in_doubt = may_be_deleted(h, q);
    q->node = a->where;
    ph_bytes_unref(h->env, q->reason);
    q->reason = a->reason_len ? ph_bytes_new(h->env, a->reason, a->reason_len) : NULL;
    if (a->reason_len && !q->reason)
      ph__oom(h);
    else if (a->failed && is_several(h, q))
      instance_failed(h, q, a);
    else if (a->failed && a->code == PH_EBADRESULT && q->spec && ph__has_register(h, r))
      delete_failed(h, q);
    else
      (void)ph__req_error(h, q, error_of(a));
  }
}

/* Another node has two starts of this id, and asks whether this one was answered. */
void ph__req_unsure(ph_hub *h, const char *id, size_t n, uint64_t counter) {
  ph_number num = {.node = PH_SELF, .counter = counter};
  ph_row *r = ph__row_find(h, id, n);
  ph_intent *in = r ? ph__intent_find(r, num) : NULL;
  ph_req *q = req_of(r, counter);
  if (ph__requester_gone(h, num)) return; /* an earlier hub's */
  if (in && in->confirmed) {
    ph__tell_row(h, r);
  } else if (q && q->phase == PH_REQ_ASKED) {
    return;
  } else if (!still_stands(h, num) || (in && in->unrun && !in->spec->durable)) {
    deny(h, id, n, num);
  } else if (in) { /* else this hub asks itself again when it has learnt both starts */
    in->confirmed = true;
    ph__tell_row(h, r);
    ph__row_dirty(h, r);
  }
}
