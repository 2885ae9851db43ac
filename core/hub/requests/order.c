/* Requests of this node for one id begin in the order in which they were made.
 *
 * Operations take turns in slices, so a later request may have its turn first. The requests that
 * have yet to begin are therefore indexed by id, and the later one lets them begin ahead of it.
 * From then on they are in the list of their row, where start.c and stop.c keep the order.
 *
 * Most operations are alone. So one operation is left out of the index, and its own ids are
 * searched. */
#include "hub/internal.h"

typedef struct query {
  const ph_req *later; /* NULL: any request counts */
  const char *id;
  size_t id_len;
  unsigned kinds; /* a bit for each ph_op_kind */
} query;

enum { STARTS = 1 << PH_OP_START, STOPS = 1 << PH_OP_STOP };

/* Static children are only proposed, and a rollback ends only its own starts. */
static bool keeps_order(const ph_op *op) {
  return !op->proposal && !op->undoes;
}

static bool matches(const void *item, const void *key) {
  const ph_req *q = item;
  const query *x = key;
  const ph_op *op = q->op;
  if (!op->submitted || op->over || !keeps_order(op) || !(x->kinds & 1u << op->kind)) return false;
  if (x->later && op->order >= x->later->op->order) return false;
  return ph_same(q->id, q->id_len, x->id, x->id_len);
}

static uint64_t hash_of(const ph_hub *h, const char *id, size_t n) {
  return ph_hash(id, n, h->seed);
}

void ph__order_op_new(ph_hub *h, ph_op *op) {
  const ph_op *last = h->requests.unindexed;
  if (!last || (last->submitted && last->cursor == last->count)) h->requests.unindexed = op;
}

void ph__order_op_ends(ph_hub *h, const ph_op *op) {
  for (size_t i = 0; i < op->count; i++) ph__order_remove(h, &op->rows[i]);
  if (h->requests.unindexed == op) h->requests.unindexed = NULL;
}

int ph__order_add(ph_hub *h, ph_req *q) {
  if (q->op == h->requests.unindexed) return 0;
  return ph_index_put(&h->requests.unbegun, hash_of(h, q->id, q->id_len), q);
}

void ph__order_remove(ph_hub *h, const ph_req *q) {
  if (q->state != PH_REQ_NEW || q->op == h->requests.unindexed) return;
  (void)ph_index_remove(&h->requests.unbegun, hash_of(h, q->id, q->id_len), q);
}

static ph_req *find(const ph_hub *h, const query *x) {
  const ph_op *op = h->requests.unindexed;
  bool is_own = x->later && x->later->op == op;
  ph_req *q = op && !is_own ? ph__op_req(op, x->id, x->id_len) : NULL;
  if (q && q->state == PH_REQ_NEW && matches(q, x)) return q;
  if (ph_index_count(&h->requests.unbegun) == 0) return NULL;
  return ph_index_find(&h->requests.unbegun, hash_of(h, x->id, x->id_len), matches, x);
}

void ph__order_begins(ph_hub *h, const ph_req *q) {
  query x = {q, q->id, q->id_len, STARTS | STOPS};
  ph__order_remove(h, q);
  if (!keeps_order(q->op) || PH_BROKEN(REQUEST_ORDER)) return;
  for (ph_req *earlier; (earlier = find(h, &x));) ph__req_begin(h, earlier);
}

bool ph__is_starting(ph_hub *h, const char *id, size_t n) {
  const ph_row *r = ph__row_find(h, id, n);
  for (const ph_req *q = r ? r->reqs : NULL; q; q = q->next_of_row)
    if (ph__op_is_start(q->op)) return true;
  return find(h, &(query){NULL, id, n, STARTS}) != NULL;
}

bool ph_hub_is_placing(ph_hub *h, const char *id, size_t n) {
  const ph_row *r = ph__row_find(h, id, n);
  bool is_held = r && r->live && (r->child || r->facts);
  return !is_held && ph__is_starting(h, id, n);
}

bool ph__is_stopping(ph_hub *h, const char *id, size_t n) {
  const ph_row *r = ph__row_find(h, id, n);
  for (const ph_req *q = r ? r->reqs : NULL; q; q = q->next_of_row)
    if (q->op->kind == PH_OP_STOP && q->state != PH_STOP_DRAINING) return true;
  return find(h, &(query){NULL, id, n, STOPS}) != NULL;
}
