/* Starts and stops in a hub whose directory says which children exist (ph__has_directory).
 *
 * Only the requester of a start creates a row, and then asks the arbiter as usual. A claim never
 * creates one, since the registry may be stale. A stop bypasses the arbiter: it deletes a free row,
 * or marks a held one and waits until that row is gone. */
#include "hub/internal.h"

enum { RETRY_MS = 200 };

typedef enum step {
  CREATES,
  REFUSED, /* the child exists; the request may ask again if the child ends before it has run */
  CREATED,
  ABANDONS, /* the request is over, and its row was not seen to be claimed */
  STOPS,
  DECLARES, /* a static child that was never claimed gets the row that the stop is to delete */
  AWAITS_DELETION,
  STOPPED
} step;

typedef struct ph_filing {
  ph_query query;
  ph_req *req; /* NULL: see ABANDONS */
  step step;
  uint8_t tries;
  bool was_sent, has_declared;
  bool is_second;  /* another stop has marked the row */
  bool is_marked;  /* by the last read */
  bool has_target; /* a start was live before the stop was sent, so it is not a later child's */
  ph_number target;
  char id[];
} ph_filing;

static ph_filing *filing_of(ph_query *q) {
  return PH_CONTAINER(q, ph_filing, query);
}

static int64_t token_of(const ph_hub *h, const ph_req *start) {
  return (int64_t)(ph_hash64(h->seed ^ ph__req_number(start).counter) >> 1 | 1);
}

static void submit(ph_hub *h, ph_filing *f, step next, ph_db_op op) {
  op.id = f->query.op.id;
  f->query.op = op;
  f->step = next;
  ph_hub_query(h, &f->query);
}

static void fail(ph_hub *h, ph_filing *f, int err) {
  /* Without memory the request runs into its timeout. */
  (void)ph__req_error(h, f->req, err);
}

/* ---- Starts */

static void create(ph_hub *h, ph_filing *f) {
  const ph_req *q = f->req;
  ph_key meta = q->meta ? (ph_key){q->meta->data, q->meta->len} : (ph_key){0};
  ph_key spec = {q->spec->blob, q->spec->blob_len};
  submit(h, f, CREATES,
         (ph_db_op){.kind = PH_DB_CREATE, .n = token_of(h, q), .a = spec, .b = meta});
}

/* Messages that need the child ask its arbiter again, whatever has become of their start. */
static void created(ph_hub *h, ph_filing *f, int outcome) {
  ph_req *q = f->req;
  f->was_sent = outcome < 0;
  if (outcome == PH_DB_DONE) {
    f->step = CREATED;
    ph__req_send(h, q);
  } else if (outcome == PH_DB_BUSY && !q->op->for_messages) {
    ph__query_later(h, &f->query, &f->tries, RETRY_MS);
  } else if (outcome < 0) {
    fail(h, f, q->op->for_messages ? PH_EALREADY : outcome);
  } else {
    f->step = REFUSED;
    q->row->live &&outcome == PH_DB_NO ? ph__req_meet(h, q) : fail(h, f, PH_EALREADY);
  }
}

/* ---- Stops */

static void stop(ph_hub *h, ph_filing *f) {
  const ph_req *q = f->req;
  const ph_op *undone = q->op->undoes;
  int64_t token = undone ? token_of(h, ph__op_req(undone, q->id, q->id_len)) : 0;
  submit(h, f, STOPS, (ph_db_op){.kind = PH_DB_STOP, .n = token});
}

/* Ending a start number never changes a row. It only keeps the registry from lagging behind. */
static void deleted(ph_hub *h, ph_filing *f) {
  ph_req *q = f->req;
  uint64_t cause = ph__stop_cause(h->self.node, ph__req_number(q).counter);
  bool is_live = f->has_target && ph__intent_find(q->row, f->target);
  if (is_live && ph__end_start(h, q->row, f->target, cause)) ph__oom(h);
  f->step = STOPPED;
  q->answered = !f->is_second;
  ph__row_dirty(h, q->row);
  if (f->is_second) fail(h, f, PH_ENOTFOUND);
}

/* The holder reads its marks each second. The hint spares it that wait. */
static void await_deletion(ph_hub *h, ph_filing *f) {
  ph_row *r = f->req->row;
  if (r->live && f->tries % 4 == 0) ph__stop_start(h, r, r->live->num, PH_CAUSE_MARKED);
  ph__row_dirty(h, r);
  f->step = AWAITS_DELETION;
  f->is_marked = false;
  f->query.op = (ph_db_op){.kind = PH_DB_FIND, .id = f->query.op.id};
  ph__query_later(h, &f->query, &f->tries, RETRY_MS);
}

static int take_child(ph_hub *h, ph_query *query, const ph_db_row *row) {
  ph_filing *f = filing_of(query);
  f->is_marked = row->x == PH_DB_STOPPED;
  if (f->is_marked && !row->z) ph__wake_row(h, f->id, query->op.id.n);
  return 0;
}

static void stopped(ph_hub *h, ph_filing *f, int outcome) {
  const ph_intent *in = f->req->row->live;
  f->is_second = outcome == PH_DB_BUSY;
  if (outcome == PH_DB_DONE) {
    deleted(h, f);
  } else if (outcome == PH_DB_MARKED || outcome == PH_DB_BUSY) {
    await_deletion(h, f);
  } else if (outcome == PH_DB_NO && in && in->proposed && !f->has_declared) {
    f->has_declared = true;
    submit(h, f, DECLARES, (ph_db_op){.kind = PH_DB_DECLARE});
  } else {
    fail(h, f, outcome < 0 ? outcome : PH_ENOTFOUND);
  }
}

/* ---- Queries */

static void prepare(ph_hub *h, ph_query *query, ph_buf *records) {
  ph_filing *f = filing_of(query);
  const ph_row *r = f->req ? f->req->row : NULL;
  (void)records;
  f->was_sent = true;
  if (f->step == STOPS && (f->has_target = r->live != NULL)) f->target = r->live->num;
  if (f->step != DECLARES) return;
  query->op = (ph_db_op){.kind = PH_DB_DECLARE, .id = query->op.id};
  if (!r->live || !ph__static_op(h, r, r->live, &query->op))
    query->op.kind = PH_DB_UNLIST; /* of version 0, which changes nothing */
}

static void done(ph_hub *h, ph_query *query, int result) {
  ph_filing *f = filing_of(query);
  switch (f->step) {
  case CREATES:
    created(h, f, result);
    return;
  case STOPS:
    stopped(h, f, result);
    return;
  case DECLARES:
    stop(h, f);
    return;
  case AWAITS_DELETION:
    f->is_marked ? await_deletion(h, f) : deleted(h, f);
    return;
  default:
    PH_ASSERT(f->step == ABANDONS);
    result == PH_ESTORAGE ? ph_hub_query(h, query) : ph_free(h->env, f);
  }
}

static ph_filing *filing_new(ph_hub *h, ph_req *q) {
  ph_filing *f = ph_zalloc(h->env, sizeof *f + q->id_len);
  if (!f) return NULL;
  memcpy(f->id, q->id, q->id_len);
  f->req = q;
  f->query =
      (ph_query){.op.id = {f->id, q->id_len}, .row = take_child, .done = done, .prepare = prepare};
  return q->filing = f;
}

bool ph__directory_passes(ph_hub *h, ph_req *q) {
  ph_filing *f = q->filing;
  if (!ph__has_directory(h) || q->op->proposal) return true;
  if (f && (f->step != REFUSED || q->met)) return f->step == CREATED;
  if (!f && !(f = filing_new(h, q))) return false; /* the request is repeated */
  q->op->kind == PH_OP_START ? create(h, f) : stop(h, f);
  return false;
}

bool ph__has_created(const ph_req *q) {
  return q->filing && q->filing->step == CREATED;
}

int ph__directory_error(const ph_hub *h, const ph_req *q, int err) {
  const ph_session *s = h->session;
  if (!s || err != PH_ENODETIMEOUT) return err;
  bool awaits_database = q->filing && (q->filing->query.place || s->silent_ticks > 1);
  return s->err == PH_EDISKFULL ? s->err : s->err || awaits_database ? PH_ESTORAGE : err;
}

void ph__directory_forget(ph_hub *h, ph_req *q) {
  ph_filing *f = q->filing;
  if (!f) return;
  q->filing = NULL;
  f->req = NULL;
  ph_hub_query_cancel(h, &f->query);
  bool may_own_row = f->step == CREATED || (f->step == CREATES && f->was_sent);
  if (!may_own_row || q->has_run) {
    ph_free(h->env, f);
    return;
  }
  bool withdraws = !q->stays && q->err != PH_EALREADY;
  submit(h, f, ABANDONS, (ph_db_op){.kind = PH_DB_ABANDON, .n = token_of(h, q), .m = withdraws});
}

/* ---- New specs */

typedef struct respec {
  ph_query query;
  ph_spec *spec;
  char id[];
} respec;

static void respecced(ph_hub *h, ph_query *query, int outcome) {
  respec *x = PH_CONTAINER(query, respec, query);
  ph_row *r = outcome == PH_DB_DONE ? ph_hub_find(h, x->id, query->op.id.n) : NULL;
  if (r && !r->child && !r->live->proposed && ph__change_spec(h, r, x->spec)) ph__oom(h);
  ph_spec_unref(&h->specs, x->spec);
  ph_free(h->env, x);
}

int ph__directory_respec(ph_hub *h, const ph_row *r, ph_spec *spec) {
  respec *x = ph_zalloc(h->env, sizeof *x + r->id_len);
  if (!x) return PH_ENOMEM;
  memcpy(x->id, r->id, r->id_len);
  x->spec = ph_spec_ref(spec);
  x->query.op =
      (ph_db_op){.kind = PH_DB_RESPEC, .id = {x->id, r->id_len}, .a = {spec->blob, spec->blob_len}};
  x->query.done = respecced;
  ph_hub_query(h, &x->query);
  return 0;
}

ph_respec ph_hub_respec_progress(ph_op *op, ph_key stored) {
  ph_hub *h = op->hub;
  const ph_req *q = &op->rows[0];
  const ph_row *r = h ? ph_hub_find(h, q->id, q->id_len) : NULL;
  uint64_t hash = h ? ph_value_hash(q->spec->blob, q->spec->blob_len) : 0;
  bool is_live = r && ph__spec_hash(r->live->spec) == ph__spec_hash(q->spec);
  bool is_stored = h && stored.n && ph_value_check(stored.p, stored.n) == 0 &&
                   ph_value_hash(stored.p, stored.n) == hash;
  ph_op_free(op);
  return is_stored && (is_live || !r) ? PH_RESPEC_STORED
         : is_live                    ? PH_RESPEC_PENDING
                                      : PH_RESPEC_ABSENT;
}
