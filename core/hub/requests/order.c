/* Requests of this node for one id begin in the order in which they were made.
 *
 * Operations take turns in slices, so a later request may have its turn first. The requests that
 * have yet to begin are therefore indexed by id, and the later one lets them begin ahead of it.
 * From then on they are in the line of their row, where start.c and stop.c keep the order.
 *
 * The index has only the oldest start and the oldest stop of an id. The others follow these in
 * their rings of `peers`.
 *
 * Most operations are alone. So one operation is left out of the index, and its own ids are
 * searched. */
#include "hub/internal.h"

typedef struct query {
  const ph_req *later; /* NULL: any request counts */
  const char *id;
  size_t id_len;
  ph_op_kind kind;
  bool has_requirements; /* only a start whose spec has `requires` counts */
} query;

/* Static children are only proposed, and a rollback ends only its own starts. */
static bool keeps_order(const ph_op *op) {
  return !op->proposal && !op->undoes;
}

static bool is_of_kind_and_id(const void *item, const void *key) {
  const ph_req *q = item;
  const query *x = key;
  return q->op->kind == x->kind && ph_same(q->id, q->id_len, x->id, x->id_len);
}

static bool is_earlier(const ph_req *q, const ph_req *later) {
  const ph_op *op = q->op;
  return op->submitted && !op->over && keeps_order(op) && (!later || op->order < later->op->order);
}

static bool counts(const ph_req *q, const query *x) {
  return is_earlier(q, x->later) && (!x->has_requirements || q->spec->required.p);
}

static uint64_t hash_of(const ph_hub *h, const char *id, size_t n) {
  return ph_hash(id, n, h->seed);
}

static ph_req *next_of(const ph_req *q) {
  return PH_CONTAINER(q->peers.next, ph_req, peers);
}

void ph__order_op_new(ph_hub *h, ph_op *op) {
  const ph_op *last = h->requests.unindexed;
  if (!last || (last->submitted && last->cursor == last->count)) h->requests.unindexed = op;
}

void ph__order_op_ends(ph_hub *h, ph_op *op) {
  for (size_t i = 0; i < op->count; i++) ph__order_remove(h, &op->rows[i]);
  if (h->requests.unindexed == op) h->requests.unindexed = NULL;
}

int ph__order_add(ph_hub *h, ph_req *q) {
  if (q->op == h->requests.unindexed) return 0;
  uint64_t hash = hash_of(h, q->id, q->id_len);
  query x = {NULL, q->id, q->id_len, q->op->kind, false};
  ph_req *oldest = ph_index_find(&h->requests.unbegun, hash, is_of_kind_and_id, &x);
  q->added_at = h->requests.op_count;
  if (!oldest) return ph_index_put(&h->requests.unbegun, hash, q);
  ph_list_push(&oldest->peers, &q->peers);
  return 0;
}

void ph__order_remove(ph_hub *h, ph_req *q) {
  if (q->state != PH_REQ_NEW || q->row || q->op == h->requests.unindexed) return;
  uint64_t hash = hash_of(h, q->id, q->id_len);
  if (ph_list_empty(&q->peers)) {
    (void)ph_index_remove(&h->requests.unbegun, hash, q);
    return;
  }
  ph_index_replace(&h->requests.unbegun, hash, q, next_of(q));
  ph_list_remove(&q->peers);
}

static ph_req *find(const ph_hub *h, const query *x) {
  const ph_op *op = h->requests.unindexed;
  bool is_own = x->later && x->later->op == op;
  ph_req *q = op && !is_own && op->kind == x->kind ? ph__op_req(op, x->id, x->id_len) : NULL;
  if (q && q->state == PH_REQ_NEW && counts(q, x)) return q;
  if (ph_index_count(&h->requests.unbegun) == 0) return NULL;
  ph_req *oldest =
      ph_index_find(&h->requests.unbegun, hash_of(h, x->id, x->id_len), is_of_kind_and_id, x);
  if (!oldest) return NULL;
  /* A request that was made after the submission of `later` is not earlier, nor is any behind it.
   */
  for (q = oldest; !x->later || q->added_at <= x->later->op->order;) {
    if (counts(q, x)) return q;
    if ((q = next_of(q)) == oldest) break;
  }
  return NULL;
}

static ph_req *find_earlier(const ph_hub *h, const ph_req *q) {
  ph_req *start = find(h, &(query){q, q->id, q->id_len, PH_OP_START, false});
  ph_req *stop = find(h, &(query){q, q->id, q->id_len, PH_OP_STOP, false});
  return !start || (stop && stop->op->order < start->op->order) ? stop : start;
}

void ph__order_begins(ph_hub *h, ph_req *q) {
  ph__order_remove(h, q);
  bool is_alone = q->op == h->requests.unindexed && ph_index_count(&h->requests.unbegun) == 0;
  if (is_alone || !keeps_order(q->op) || PH_BROKEN(REQUEST_ORDER)) return;
  for (ph_req *earlier; (earlier = find_earlier(h, q));) ph__req_begin(h, earlier);
}

bool ph__order_follows_requires(const ph_hub *h, const ph_req *q) {
  return keeps_order(q->op) && find(h, &(query){q, q->id, q->id_len, PH_OP_START, true});
}

bool ph__is_starting(ph_hub *h, const char *id, size_t n) {
  const ph_row *r = ph__row_find(h, id, n);
  const ph_req *oldest = r && r->reqs ? r->reqs->line.oldest_start : NULL;
  for (const ph_req *q = oldest; q; q = ph__next_start(q))
    if (ph__op_is_start(q->op)) return true;
  return find(h, &(query){NULL, id, n, PH_OP_START, false}) != NULL;
}

bool ph_hub_is_placing(ph_hub *h, const char *id, size_t n) {
  const ph_row *r = ph__row_find(h, id, n);
  bool is_held = r && r->live && (r->child || r->facts);
  return !is_held && ph__is_starting(h, id, n);
}

bool ph__is_stopping(ph_hub *h, const char *id, size_t n) {
  if (ph__line_has_stop_before(ph__row_find(h, id, n), UINT64_MAX)) return true;
  return find(h, &(query){NULL, id, n, PH_OP_STOP, false}) != NULL;
}
