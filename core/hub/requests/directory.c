/* Starts and stops pass through the directory (durable/directory.h) on their way to the arbiter.
 * A directory that stores a start lets it go on afterwards. One that stores a stop completes it. */
#include "hub/internal.h"

static uint64_t start_of(const ph_req *q) {
  if (q->op->undoes) return ph__req_number(ph__op_req(q->op->undoes, q->id, q->id_len)).counter;
  return q->op->kind == PH_OP_START ? ph__req_number(q).counter : 0;
}

bool ph__directory_passes(ph_hub *h, ph_req *q) {
  if (q->op->proposal || q->is_created) return true;
  if (q->filing && q->met) return false;
  ph_change change = {.request = q,
                      .row = q->row,
                      .spec = q->op->kind == PH_OP_START ? q->spec : NULL,
                      .meta = q->meta,
                      .start = start_of(q),
                      .is_impatient = q->op->for_messages};
  return h->directory->file(h, &change, &q->filing);
}

static void fail(ph_hub *h, ph_req *q, int err) {
  /* Without memory the request runs into its timeout. */
  (void)ph__req_error(h, q, err);
}

/* Ending the start number only keeps the registry from lagging behind the directory. */
static void deleted(ph_hub *h, ph_req *q, const ph_number *ended, bool by_other) {
  uint64_t cause = ph__stop_cause(h->self.node, ph__req_number(q).counter);
  bool is_live = ended && ph__intent_find(q->row, *ended);
  if (is_live && ph__end_start(h, q->row, *ended, cause)) ph__oom(h);
  q->answered = !by_other;
  ph__row_dirty(h, q->row);
  if (by_other) fail(h, q, PH_ENOTFOUND);
}

void ph__req_filed(ph_hub *h, ph_req *q, int result, const ph_number *ended) {
  ph_row *r = q->row;
  switch (result) {
  case PH_FILED_CREATED:
    q->is_created = true;
    ph__req_send(h, q);
    return;
  case PH_FILED_EXISTS:
    r->live ? ph__req_meet(h, q) : fail(h, q, PH_EALREADY);
    return;
  case PH_FILED_MARKED:
    if (r->live) ph__stop_start(h, r, r->live->num, PH_CAUSE_MARKED);
    return;
  case PH_FILED_DELETED:
  case PH_FILED_DELETED_BY_OTHER:
    deleted(h, q, ended, result == PH_FILED_DELETED_BY_OTHER);
    return;
  default:
    PH_ASSERT(result < 0);
    fail(h, q, result);
  }
}

void ph__directory_forget(ph_hub *h, ph_req *q) {
  ph_filing *filing = q->filing;
  if (!filing) return;
  ph_start_outcome outcome =
      q->stays || q->err == PH_EALREADY ? PH_START_STAYS : PH_START_WITHDRAWN;
  q->filing = NULL;
  q->is_created = false;
  h->directory->forget(h, filing, q->has_run ? PH_START_RAN : outcome);
}
