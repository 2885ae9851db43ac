/* Starts of children that messages need (mail/need.c), and what they came to. */
#include <string.h>

#include "hub/internal.h"

enum { START_MS = 60000 }; /* whoever waits for the child has a time of its own */

/* What those that wait for the child are told: 0 if it runs, or ran. PH_EALREADY: another start
 * was first. */
static int outcome(const ph_hub *h, const ph_op_row *r) {
  bool ended = r->err == PH_ENOTFOUND; /* before it was seen to run */
  if (r->status == PH_ROW_DONE || ended) return 0;
  if (r->err == PH_EALREADY || r->err == PH_ENOTSUP) return r->err;
  bool hub = r->err == PH_EPARTITIONED || r->err == PH_ENOTALIVE || r->err == PH_ENOMEM;
  return hub || (r->err && r->err == ph__refusal(h)) ? r->err : PH_ESTARTFAILED;
}

/* NULL: those that it was for have gone on, or given up. */
static ph_pending *waits_for(const ph_op *op) {
  ph_pending *p = ph__pending_find(op->hub, op->rows->id, op->rows->id_len);
  return p && p->starts && p->start == op->base ? p : NULL;
}

static void done(void *ctx, ph_op *op) {
  ph_hub *h = ctx;
  ph_op_row r;
  ph_op_row_get(op, 0, &r);
  const char *code = ph_err_code(r.err);
  ph_bytes *why = r.err ? ph_reason_str(h->sys, code, strlen(code)) : ph_bytes_ref(r.reason);
  ph_pending *p = waits_for(op);
  if (p) ph__need_started(h, p, outcome(h, &r), why);
  ph_bytes_unref(h->env, why);
  ph_op_free(op);
}

int ph__need_submit(ph_hub *h, ph_pending *p, const ph_origin *origin) {
  ph_op_options o = {.timeout = START_MS, .await_timeout = START_MS};
  ph_op *op = ph_op_new(h, PH_OP_START, 1);
  if (!op) return PH_ENOMEM;
  ph_origin by = ph__origin_ref(origin);
  int err = ph_op_add(op, p->id, p->id_len, by.spec, by.meta);
  if (!err) by.spec = NULL; /* the operation's */
  ph__origin_end(h, &by);
  op->for_messages = true;
  if (!err) op->rows->has_row = p->is_reserved && h->directory->take;
  if (!err) err = ph_op_submit(op, &o, done, h);
  p->start = op->base;
  if (err) ph_op_free(op);
  return err;
}

bool ph__need_is_over(const ph_op *op) {
  return op->for_messages && !waits_for(op);
}

static ph_pending *pending_of(const ph_op *op) {
  return op->hub ? ph__pending_find(op->hub, op->rows->id, op->rows->id_len) : NULL;
}

void ph_hub_need(ph_op *op) {
  ph_pending *p = pending_of(op);
  if (p) ph__need_spec(p, &(ph_origin){op->rows->spec, op->rows->meta});
  ph_op_free(op);
}

void ph_hub_need_again(ph_op *op) {
  ph_pending *p = pending_of(op);
  if (p && !p->previous.spec) ph__previous_set(p, &(ph_origin){op->rows->spec, op->rows->meta}, 0);
  ph_op_free(op);
}
