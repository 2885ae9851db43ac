/* What starts and stops have in common at the node that asks. A request waits in the line of its
 * row, passes through the directory (durable/backend/directory.h), and goes to the arbiter of its
 * id. It is repeated after every change of view and every few seconds, until it has a result. */
#include "hub/internal.h"
#include "hub/reports/blockage.h"

static const ph_req_machine *machine_of(const ph_req *q) {
  return q->op->kind == PH_OP_START ? &ph__start_machine : &ph__stop_machine;
}

void ph__req_enter(ph_req *q, unsigned state) {
  const ph_req_state *states = machine_of(q)->states;
  PH_ASSERTF(state == q->state || states[q->state].next >> state & 1, "request for %.*s: %s -> %s",
             (int)q->id_len, q->id, states[q->state].name, states[state].name);
  bool was_queued = ph__req_is_queued(q);
  q->state = (uint8_t)state;
  if (q->row) q->row->reqs->line.unqueued += (uint32_t)was_queued - ph__req_is_queued(q);
}

/* ---- The beginning and the end */

void ph__forget_unless_stopping(ph_hub *h, ph_row *r) {
  if (r->reqs && r->reqs->line.oldest_stop) return;
  while (r->live) ph__intent_drop(h, r, r->live);
}

static void detach(ph_hub *h, ph_req *q) {
  ph_row *r = q->row;
  ph_filing *filing = q->filing;
  q->filing = NULL;
  ph__fence_end(&q->reports);
  if (filing) h->directory->forget(h, filing, (ph_start_outcome)q->outcome);
  ph__line_leave(q);
  if (ph__observes(h) && h->members.hellos == 0) ph__forget_unless_stopping(h, r);
  if (r != h->requests.looked || r->reqs) ph__row_dirty(h, r); /* others may have waited for it */
}

/* Only the result of a successful start of replicas lists the instances that have run. */
static void drop_reported_runs(const ph_hub *h, ph_req *q, ph_op_status status) {
  if (q->op->kind != PH_OP_START || (status == PH_ROW_DONE && ph__has_replicas(h, q->row))) return;
  const ph_instance *p = q->instances;
  while (p && !p->pid) p = p->next;
  if (p) ph__instances_free(h->env, q);
}

/* Gives a timeout the message that says for which nodes the child waits. */
static void explain_timeout(ph_hub *h, ph_req *q) {
  ph_blockage b;
  bool has_reader = !q->op->for_messages && !q->op->proposal;
  if (q->err != PH_ENODETIMEOUT || q->reason || !has_reader) return;
  if (ph_child_blockage(h, (ph_key){q->id, q->id_len}, q->spec && q->spec->durable, &b))
    q->reason = ph_reason_str(h->sys, b.text, strlen(b.text));
}

void ph__req_end(ph_hub *h, ph_req *q, ph_op_status status) {
  ph__order_remove(h, q);
  drop_reported_runs(h, q, status);
  if (status == PH_ROW_ERROR) q->node = ph__req_node(h, q);
  if (status == PH_ROW_ERROR) explain_timeout(h, q);
  if (q->row)
    detach(h, q);
  else
    h->mail.own_answered = true; /* messages may wait for a row to change */
  ph__req_enter(q, PH_REQ_DONE);
  q->status = status;
  q->op->unsettled--;
}

void ph__req_settle(ph_hub *h, ph_req *q, ph_op_status status) {
  ph__req_end(h, q, status);
  ph__op_check(q->op);
}

int ph__req_timeout_error(const ph_hub *h, const ph_req *q, int err) {
  return err == PH_ENODETIMEOUT ? h->directory->timeout_error(h, q->filing) : err;
}

ph_nodeent *ph__req_node(ph_hub *h, const ph_req *q) {
  ph_nodeent *node = q->pid ? ph_sys_node_at(h->sys, ph_id_node(q->pid)) : NULL;
  if (!node) node = q->node;
  if (node) return node;
  ph_member *m = ph__arbiter_of(h, ph_ring_hash(q->id, q->id_len));
  return m ? m->node : h->self.node;
}

/* ---- Sending */

bool ph__req_file(ph_hub *h, ph_req *q, uint64_t start) {
  ph_change change = {.request = q,
                      .row = q->row,
                      .spec = q->spec,
                      .meta = q->meta,
                      .start = start,
                      .token = (int64_t)q->tag,
                      .is_impatient = q->op->for_messages};
  return !h->directory->file(h, &change, &q->filing);
}

ph_member *ph__req_arbiter(ph_hub *h, const ph_req *q) {
  return h->view.agreed ? ph__arbiter_of(h, q->row->hash) : NULL;
}

void ph__req_send(ph_hub *h, ph_req *q, ph_member *to, uint64_t clock) {
  if (q->sent_to) q->is_repeated = true;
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
                    .clock = clock,
                    .from = &h->self};
  if (to == &h->self) {
    ph__request_arrived(h, &ask);
    return;
  }
  ph_batch *b = ph__out(h, to, q->op->kind == PH_OP_START ? PH_OUT_START : PH_OUT_STOP);
  if (b) ph__w_request(h, b, &ask); /* else asked again by the repeat timer */
}

/* ---- Events */

void ph__req_begin(ph_hub *h, ph_req *q) {
  if (q->state != PH_REQ_NEW) return;
  ph__order_begins(h, q);
  machine_of(q)->begin(h, q);
}

void ph__req_repeat(ph_hub *h, ph_req *q) {
  bool has_nobody_to_ask = (ph__observes(h) && h->members.others == 0) || ph__restores(h);
  if (q->row && !has_nobody_to_ask) machine_of(q)->repeat(h, q);
}

void ph__req_expire(ph_hub *h, ph_req *q) {
  if (q->state != PH_REQ_DONE) machine_of(q)->expire(h, q);
}

void ph__req_filed(ph_hub *h, ph_req *q, int result, const ph_number *ended) {
  machine_of(q)->filed(h, q, result, ended);
}

void ph__req_result(ph_hub *h, const ph_answer *a) {
  ph_req *q = ph__req_find(ph__row_find(h, a->id, a->id_len), a->counter);
  if (q)
    machine_of(q)->answered(h, q, a);
  else if (a->failed)
    ph__late_failure(h, a);
}

void ph__req_row_changed(ph_hub *h, ph_row *r) {
  h->requests.looked = r;
  for (ph_req *q = ph__line_last_affected(r), *next; q; q = next) {
    next = ph__req_older(q);
    if (q->op->kind != PH_OP_STOP || q->state != PH_STOP_QUEUED) {
      machine_of(q)->look(h, q);
      continue;
    }
    uint32_t count = r->reqs->line.count;
    ph__stop_dequeue(h, q);
    bool may_have_ended_next = !r->reqs || r->reqs->line.count != count;
    if (may_have_ended_next) next = ph__line_last_affected(r);
  }
  h->requests.looked = NULL;
  ph__confirm_without_request(r);
}
