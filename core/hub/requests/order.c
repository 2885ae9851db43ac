/* Requests of this node for one id begin in the order in which they were made.
 *
 * Operations take turns in slices, so a later request may have its turn first. The requests that
 * have yet to begin are therefore indexed by id, and the later one lets them begin ahead of it.
 * From then on they are in the list of their row, where start.c and stop.c keep the order. */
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

int ph__order_add(ph_hub *h, ph_req *q) {
  return ph_index_put(&h->requests.unbegun, hash_of(h, q->id, q->id_len), q);
}

void ph__order_remove(ph_hub *h, const ph_req *q) {
  if (q->state != PH_REQ_NEW) return;
  (void)ph_index_remove(&h->requests.unbegun, hash_of(h, q->id, q->id_len), q);
}

void ph__order_begins(ph_hub *h, const ph_req *q) {
  ph_index *unbegun = &h->requests.unbegun;
  uint64_t hash = hash_of(h, q->id, q->id_len);
  query x = {q, q->id, q->id_len, STARTS | STOPS};
  (void)ph_index_remove(unbegun, hash, q);
  if (!keeps_order(q->op) || PH_BROKEN(REQUEST_ORDER)) return;
  for (ph_req *earlier; (earlier = ph_index_find(unbegun, hash, matches, &x));)
    ph__req_begin(h, earlier);
}

static bool has_unbegun(const ph_hub *h, const char *id, size_t n, unsigned kinds) {
  query x = {NULL, id, n, kinds};
  return ph_index_find(&h->requests.unbegun, hash_of(h, id, n), matches, &x) != NULL;
}

bool ph__is_starting(ph_hub *h, const char *id, size_t n) {
  const ph_row *r = ph__row_find(h, id, n);
  for (const ph_req *q = r ? r->reqs : NULL; q; q = q->next_of_row)
    if (ph__op_is_start(q->op)) return true;
  return has_unbegun(h, id, n, STARTS);
}

bool ph__is_stopping(const ph_hub *h, const ph_row *r) {
  for (const ph_req *q = r->reqs; q; q = q->next_of_row)
    if (q->op->kind == PH_OP_STOP && q->state != PH_STOP_DRAINING) return true;
  return has_unbegun(h, r->id, r->id_len, STOPS);
}
