/* The state machine of a stop, at the node that asks.
 *
 * The arbiter ends a child that has no register. A child that has one ends through a tombstone: the
 * stop is bound to one start, and waits for the end of that start (remove.c). With a database, the
 * directory completes the stop. In each case the stop succeeds only when no running fact of an
 * ended number is left in view. */
#include "hub/host/once.h"
#include "hub/internal.h"

#define TO(state) (1u << PH_STOP_##state)
#define ENDS      (TO(DRAINING) | 1u << PH_REQ_DONE)

static const ph_req_state states[] = {
    [PH_REQ_NEW] = {"new", TO(QUEUED) | TO(FILING) | TO(ASKING) | TO(BOUND) | ENDS},
    [PH_STOP_QUEUED] = {"queued", TO(FILING) | TO(ASKING) | TO(BOUND) | ENDS},
    [PH_STOP_FILING] = {"filing", ENDS},
    [PH_STOP_ASKING] = {"asking", TO(BOUND) | TO(SEARCHING) | ENDS},
    [PH_STOP_BOUND] = {"bound", TO(SEARCHING) | TO(CONFIRMING) | ENDS},
    [PH_STOP_SEARCHING] = {"searching", TO(BOUND) | ENDS},
    [PH_STOP_CONFIRMING] = {"confirming", TO(SWEEPING) | ENDS},
    [PH_STOP_SWEEPING] = {"sweeping", TO(CONFIRMING) | ENDS},
    [PH_STOP_DRAINING] = {"draining", 1u << PH_REQ_DONE},
    [PH_REQ_DONE] = {"done", 0},
};

static uint64_t cause_of(const ph_req *q) {
  return ph_hash64(ph_hash64(q->op->requester) ^ ph__req_number(q).counter) | PH_CAUSE_STOP;
}

static bool is_bound(const ph_req *q) {
  return q->state == PH_STOP_BOUND || q->state == PH_STOP_SWEEPING;
}

void ph_op_bind(ph_op *op, uint64_t tag) {
  op->rows[op->count - 1].tag = tag;
}

/* ---- Results */

/* A rollback or a bound stop ends only one start, and so no message for a later child. */
static void end_earlier_mail(ph_hub *h, const ph_req *q) {
  if (!q->op->undoes && !q->tag) ph__after_stop_done(h, q->id, q->id_len, q->op->order);
}

static void finish(ph_hub *h, ph_req *q, int err) {
  if (err == PH_ENOTFOUND) end_earlier_mail(h, q);
  if (err == PH_ENOTFOUND && q->tag & 1 && q->op->opt.is_repetition) err = 0;
  q->err = ph__req_timeout_error(h, q, err);
  if (q->row) ph__starts_resolve(q);
  ph__req_settle(h, q, err ? PH_ROW_ERROR : PH_ROW_DONE);
}

static void drain(ph_hub *h, ph_req *q) {
  ph__req_enter(q, PH_STOP_DRAINING);
  end_earlier_mail(h, q);
  ph__row_dirty(h, q->row);
}

static void finish_if_drained(ph_hub *h, ph_req *q) {
  for (const ph_fact *f = q->row->facts; f; f = f->next)
    if (ph__is_ended(h, f->num)) return;
  if (q->sent_to == h->self.node || ph__observes(h) || h->cfg.store) ph__op_rests(q->op);
  finish(h, q, q->err);
}

/* ---- Asking */

static void bind_to(ph_hub *h, ph_req *q, ph_stop_state state, ph_number target) {
  ph__req_enter(q, state);
  q->target = target;
  if (!q->node && q->row->facts) q->node = q->row->facts->owner->node;
  ph__remove_start(h, q->row, target, cause_of(q));
  ph__row_dirty(h, q->row);
}

static ph_number undone_start(const ph_req *q) {
  return ph__req_number(ph__op_req(q->op->undoes, q->id, q->id_len));
}

/* A rollback ends the numbers of its own starts. What others have started under these ids since
 * goes on, and no arbiter is needed. */
static void undo(ph_hub *h, ph_req *q) {
  ph_number num = undone_start(q);
  if (ph__intent_find(q->row, num) && ph__has_register(h, q->row)) {
    bind_to(h, q, PH_STOP_BOUND, num);
  } else if (ph__end(h, q->row, num)) {
    ph__oom(h); /* tried again by the repeat timer */
  } else {
    ph__op_rests(q->op);
    drain(h, q);
  }
}

/* The caller has seen the start in this registry, so the start has ended if it is missing. */
static void bind_to_tag(ph_hub *h, ph_req *q) {
  const ph_intent *in = q->row->live;
  while (in && ph__start_tag(h, in->num) != q->tag) in = in->next;
  if (!in) q->err = PH_ENOTFOUND;
  in ? bind_to(h, q, PH_STOP_BOUND, in->num) : drain(h, q);
}

/* A stop ends no start with a later clock than this. Where the id is not known here, it may end
 * nothing at first (0): the stop may be answered before a silent arbiter hears of it, and the child
 * that others start then must live. If the arbiter knows the child after all, it says so. */
static uint64_t clock_of(const ph_req *q) {
  bool is_known = q->row->live || q->seen == PH_SEEN_BY_ARBITER;
  return is_known && q->state != PH_STOP_CONFIRMING ? q->op->clock : 0;
}

/* Later refusals come from the arbiter, so it gets the ends that are known here before it answers.
 */
static void send(ph_hub *h, ph_req *q) {
  ph_member *to = ph__req_arbiter(h, q);
  if (!to) return;
  bool tells_ends = q->state != PH_STOP_ASKING && to != &h->self;
  ph_batch *b = tells_ends ? ph__out(h, to, PH_OUT_CHANGES) : NULL;
  if (b) ph__w_row(h, b, q->row, false);
  if (b) ph__flush(h);
  if (!q->sent_to && q->row->live) q->seen = PH_SEEN_HERE;
  ph__req_send(h, q, to, clock_of(q));
}

/* Goes on from ASKING, SEARCHING or CONFIRMING. Without linearizable registers, a partition may
 * have left several starts, and the stop ends all that are older than itself. */
static void ask(ph_hub *h, ph_req *q) {
  const ph_intent *in = q->row->live;
  bool needs_tombstone = in && ph__has_register(h, q->row);
  if (q->op->undoes)
    undo(h, q);
  else if (q->tag)
    q->state == PH_STOP_CONFIRMING ? send(h, q) : bind_to_tag(h, q);
  else if (needs_tombstone && q->state != PH_STOP_CONFIRMING)
    bind_to(h, q, PH_STOP_BOUND, in->num);
  else if (needs_tombstone && !ph__has_exact_stops(h) && in->clock <= q->op->clock)
    bind_to(h, q, PH_STOP_SWEEPING, in->num);
  else
    send(h, q);
}

static void file_or_ask(ph_hub *h, ph_req *q) {
  bool is_filed = ph__req_file(h, q, q->op->undoes ? undone_start(q).counter : 0);
  ph__req_enter(q, is_filed ? PH_STOP_FILING : PH_STOP_ASKING);
  if (!is_filed) ask(h, q);
}

/* ---- The order of this node's requests */

static bool is_earlier(const ph_req *q, const ph_req *stop) {
  return q && q->op->order < stop->op->order;
}

/* True if the stop could overtake that start. A bound stop does not pass the arbiter, which keeps
 * the order of other requests. */
static bool could_overtake(const ph_hub *h, const ph_req *start) {
  ph_row *r = start->row;
  if (start->state == PH_START_OVERTAKEN) return false;
  if (start->state == PH_START_ENDED && !start->filing) return false;
  if (start->state == PH_START_QUEUED || start->state == PH_START_WITHDRAWING) return true;
  bool is_decided = start->state == PH_START_MEETING || ph__intent_find(r, ph__req_number(start));
  return !r->live || (!is_decided && ph__has_register(h, r));
}

void ph__stop_dequeue(ph_hub *h, ph_req *stop) {
  const ph_row *r = stop->row;
  ph_req *oldest = r->reqs->line.oldest_start;
  for (const ph_req *q = oldest; is_earlier(q, stop); q = ph__next_start(q))
    if (ph__op_is_start(q->op) && could_overtake(h, q)) return;
  for (ph_req *q = oldest, *next; is_earlier(q, stop); q = next) {
    next = ph__next_start(q);
    if (q->state == PH_START_MEETING) ph__start_yield(h, q);
  }
  if (r->facts) stop->node = r->facts->owner->node;
  if (r->facts && r->facts->next && ph__instances_where(h, stop)) ph__oom(h);
  file_or_ask(h, stop);
}

static void begin(ph_hub *h, ph_req *q) {
  if (q->tag == PH_TAG_IN_DOUBT) {
    finish(h, q, PH_ETIMEOUT);
    return;
  }
  bool undoes = q->op->undoes != NULL;
  ph_row *r = (undoes ? ph__row_find : ph__row_get)(h, q->id, q->id_len);
  if (!r) { /* what it undoes ended so long ago that nobody remembers it, or there is no memory */
    finish(h, q, undoes ? PH_ENOTFOUND : PH_ENOMEM);
    return;
  }
  ph__line_join(q, r);
  if (undoes) {
    file_or_ask(h, q);
    return;
  }
  ph__req_enter(q, PH_STOP_QUEUED);
  ph__stop_dequeue(h, q);
}

/* ---- Answers of the arbiter */

/* A new arbiter may not have heard of a start that is known here. Such a start is ended here,
 * unless it needs a tombstone, and the stop is sent again. False: there was one. */
static bool is_nothing_left(ph_hub *h, ph_req *q) {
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
  if (left) ask(h, q);
  return !left;
}

/* True if an arbiter may have ended the child since the stop was asked for. */
static bool has_ended_since(const ph_hub *h, const ph_req *q) {
  for (const ph_ended *e = q->row->ended; e; e = e->next)
    if (e->at >= q->op->began && e->cause == PH_CAUSE_PLAIN &&
        (e->lived || !ph__is_linearizable(h)))
      return true;
  return false;
}

/* A start was accepted after the stop was asked for. The stop has no result yet, so it ends that
 * start too. */
static void meet_younger(ph_hub *h, ph_req *q, uint64_t clock) {
  ph__note(h, "a stop meets a younger start", q->row);
  ph__clock_saw(h, clock);
  if (clock > q->op->clock) q->op->clock = clock;
  q->seen = PH_SEEN_BY_ARBITER;
  ask(h, q);
}

/* The arbiter knows no such child. If it was asked more than once, it may have ended the child the
 * first time. Or a new arbiter has accepted the start anew, which is known here by now: it may have
 * heard the stop first. A later start of this node is still queued behind the stop. */
static void not_found(ph_hub *h, ph_req *q) {
  if (!is_nothing_left(h, q)) return;
  if ((q->is_repeated || q->seen) && q->row->live)
    meet_younger(h, q, q->row->live->clock);
  else if (q->is_repeated && has_ended_since(h, q) && !PH_BROKEN(AGAIN))
    drain(h, q);
  else
    finish(h, q, PH_ENOTFOUND);
}

/* The news of what has ended may have been lost for lack of memory. The stop is then repeated. */
static void stopped_by_arbiter(ph_hub *h, ph_req *q, ph_pid pid) {
  if ((q->row->live && h->turns.lossy) || !is_nothing_left(h, q)) return;
  if (!q->node && pid) q->node = ph_sys_node_at(h->sys, ph_id_node(pid));
  drain(h, q);
}

/* In other states, the answer is that of an earlier repetition. */
static void answered(ph_hub *h, ph_req *q, const ph_answer *a) {
  if (q->state == PH_STOP_CONFIRMING) drain(h, q);
  if (q->op->undoes || (q->state != PH_STOP_ASKING && q->state != PH_STOP_SEARCHING)) return;
  if (a->code == PH_NEEDS_TOMBSTONE) {
    ph__req_enter(q, PH_STOP_SEARCHING); /* the arbiter may lack an end that is known here */
    q->row->live ? bind_to(h, q, PH_STOP_BOUND, q->row->live->num) : send(h, q);
  } else if (a->code == 0) {
    stopped_by_arbiter(h, q, a->pid);
  } else if (a->code > 0) {
    meet_younger(h, q, a->clock);
  } else if (a->code == PH_ENOTFOUND) {
    not_found(h, q);
  }
}

/* ---- Other events */

/* With linearizable registers, a stop that may have taken effect is never bound again. It waits to
 * learn the cause of its target's end, or fails with an unknown outcome. */
static void look_at_target(ph_hub *h, ph_req *q) {
  if (!ph__is_ended(h, q->target)) return;
  const ph_ended *e = ph__ended_find(q->row, q->target);
  bool is_unknown = !e || e->cause == PH_CAUSE_UNKNOWN;
  if (is_unknown && ph__has_exact_stops(h) && !q->op->undoes) return;
  bool has_stopped = q->state == PH_STOP_SWEEPING || is_unknown || e->cause == cause_of(q);
  ph__req_enter(q, has_stopped ? PH_STOP_CONFIRMING : PH_STOP_SEARCHING);
  ask(h, q);
}

static void look(ph_hub *h, ph_req *q) {
  if (is_bound(q))
    look_at_target(h, q);
  else if (q->state == PH_STOP_DRAINING)
    finish_if_drained(h, q);
}

/* A stop that its arbiter has answered is not sent again: it would end what was started since.
 * Without linearizable registers, a stop of an unknown id does not wait for a silent arbiter. */
static void repeat(ph_hub *h, ph_req *q) {
  if (q->state == PH_STOP_QUEUED || q->state == PH_STOP_DRAINING) return;
  bool is_absent = q->state == PH_STOP_ASKING && !q->op->undoes && !ph__is_linearizable(h) &&
                   !q->row->live && !has_ended_since(h, q);
  if (q->state == PH_STOP_FILING)
    file_or_ask(h, q);
  else if (is_bound(q))
    bind_to(h, q, (ph_stop_state)q->state, q->target);
  else if (is_absent)
    finish(h, q, PH_ENOTFOUND);
  else
    ask(h, q);
}

static void expire(ph_hub *h, ph_req *q) {
  finish(h, q, q->op->over);
}

/* Ending the start number only keeps the registry from lagging behind the directory. */
static void filed(ph_hub *h, ph_req *q, int result, const ph_number *ended) {
  ph_row *r = q->row;
  if (ended && ph__intent_find(r, *ended) && ph__end_start(h, r, *ended, cause_of(q))) ph__oom(h);
  if (result == PH_FILED_DELETED)
    drain(h, q);
  else if (result != PH_FILED_MARKED)
    finish(h, q, result == PH_FILED_DELETED_BY_OTHER ? PH_ENOTFOUND : result);
  else if (r->live)
    ph__remove_start(h, r, r->live->num, PH_CAUSE_MARKED);
}

const ph_req_machine ph__stop_machine = {states, begin, repeat, look, expire, filed, answered};
