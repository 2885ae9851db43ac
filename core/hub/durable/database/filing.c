/* Starts, stops and new specs as changes of rows.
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
  WITHDRAWS, /* the request waits for that */
  WITHDRAWN,
  ABANDONS, /* the request is over, and its row was not seen to be claimed */
  STOPS,
  DECLARES, /* a static child that was never claimed gets the row that the stop is to delete */
  AWAITS_DELETION,
  STOPPED
} step;

struct ph_filing {
  ph_query query;
  ph_change change; /* zero once the request is over: see ABANDONS */
  step step;
  uint8_t tries;
  bool was_sent, has_declared;
  bool is_second;  /* another stop has marked the row */
  bool is_marked;  /* by the last read */
  bool has_target; /* a start was live before the stop was sent, so it is not a later child's */
  ph_number target;
  char id[];
};

static ph_filing *filing_of(ph_query *q) {
  return PH_CONTAINER(q, ph_filing, query);
}

static int64_t token_of(const ph_hub *h, const ph_filing *f) {
  return f->change.start ? (int64_t)(ph_hash64(h->seed ^ f->change.start) >> 1 | 1)
                         : f->change.token;
}

static void submit(ph_hub *h, ph_filing *f, step next, ph_db_op op) {
  op.id = f->query.op.id;
  f->query.op = op;
  f->step = next;
  ph_hub_query(h, &f->query);
}

static void report(ph_hub *h, const ph_filing *f, int result) { /* all but MARKED may free f */
  h->directory_calls->filed(h, f->change.request, result, NULL);
}

/* ---- Starts */

static void create(ph_hub *h, ph_filing *f) {
  const ph_change *c = &f->change;
  ph_key meta = c->meta ? (ph_key){c->meta->data, c->meta->len} : (ph_key){0};
  ph_key spec = {c->spec->blob, c->spec->blob_len};
  bool is_unlisted = ph__listings_are_complete(h) && ph__is_unlisted(h, f->query.op.id);
  submit(h, f, CREATES,
         (ph_db_op){
             .kind = PH_DB_CREATE, .n = token_of(h, f), .m = is_unlisted, .a = spec, .b = meta});
}

/* Messages that need the child ask its arbiter again, whatever has become of their start. */
static void created(ph_hub *h, ph_filing *f, int outcome) {
  f->was_sent = outcome < 0;
  if (outcome == PH_DB_DONE) {
    f->step = CREATED;
    report(h, f, PH_FILED_CREATED);
  } else if (outcome == PH_DB_BUSY && !f->change.is_impatient) {
    ph__query_later(h, &f->query, &f->tries, RETRY_MS);
  } else if (outcome < 0) {
    report(h, f, f->change.is_impatient ? PH_EALREADY : outcome);
  } else {
    f->step = REFUSED;
    report(h, f, outcome == PH_DB_NO ? PH_FILED_EXISTS : PH_EALREADY);
  }
}

static bool may_own_row(const ph_filing *f) {
  return f->step == CREATED || f->step == WITHDRAWS || (f->step == CREATES && f->was_sent);
}

bool ph__filing_withdraw(ph_hub *h, ph_filing *f) {
  if (!may_own_row(f)) return false;
  if (f->step != WITHDRAWS)
    submit(h, f, WITHDRAWS, (ph_db_op){.kind = PH_DB_ABANDON, .n = token_of(h, f), .m = 1});
  return true;
}

static void withdrawn(ph_hub *h, ph_filing *f, int result) {
  if (result == PH_ESTORAGE) ph_hub_query(h, &f->query);
  if (result < 0) return;
  f->step = WITHDRAWN;
  report(h, f, PH_FILED_WITHDRAWN);
}

/* ---- Stops */

static void stop(ph_hub *h, ph_filing *f) {
  submit(h, f, STOPS, (ph_db_op){.kind = PH_DB_STOP, .n = token_of(h, f)});
}

static void deleted(ph_hub *h, ph_filing *f) {
  f->step = STOPPED;
  h->directory_calls->filed(h, f->change.request,
                            f->is_second ? PH_FILED_DELETED_BY_OTHER : PH_FILED_DELETED,
                            f->has_target ? &f->target : NULL);
}

/* The holder reads its marks each second. The report becomes a hint, which spares it that wait. */
static void await_deletion(ph_hub *h, ph_filing *f) {
  if (f->tries % 4 == 0) report(h, f, PH_FILED_MARKED);
  ph__row_dirty(h, f->change.row);
  f->step = AWAITS_DELETION;
  f->is_marked = false;
  f->query.op = (ph_db_op){.kind = PH_DB_FIND, .id = f->query.op.id};
  ph__query_later(h, &f->query, &f->tries, RETRY_MS);
}

static int take_child(ph_hub *h, ph_query *query, const ph_db_row *row) {
  ph_filing *f = filing_of(query);
  f->is_marked = row->x == PH_DB_STOPPED;
  if (f->is_marked && !row->z) h->directory_calls->wake(h, f->id, query->op.id.n);
  return 0;
}

static void stopped(ph_hub *h, ph_filing *f, int outcome) {
  const ph_intent *in = f->change.row->live;
  f->is_second = outcome == PH_DB_BUSY;
  if (outcome == PH_DB_DONE) {
    deleted(h, f);
  } else if (outcome == PH_DB_MARKED || outcome == PH_DB_BUSY) {
    await_deletion(h, f);
  } else if (outcome == PH_DB_NO && in && in->proposed && !f->has_declared) {
    f->has_declared = true;
    submit(h, f, DECLARES, (ph_db_op){.kind = PH_DB_DECLARE});
  } else {
    report(h, f, outcome < 0 ? outcome : PH_ENOTFOUND);
  }
}

/* ---- Queries */

static void prepare(ph_hub *h, ph_query *query, ph_buf *) {
  ph_filing *f = filing_of(query);
  const ph_row *r = f->change.row;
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
  case WITHDRAWS:
    withdrawn(h, f, result);
    return;
  case STOPS:
    stopped(h, f, result);
    return;
  case DECLARES:
    stop(h, f);
    return;
  case AWAITS_DELETION:
    f->is_marked || result == PH_ESTORAGE ? await_deletion(h, f) : deleted(h, f);
    return;
  default:
    PH_ASSERT(f->step == ABANDONS);
    result == PH_ESTORAGE ? ph_hub_query(h, query) : ph_free(h->env, f);
  }
}

static ph_filing *filing_new(ph_hub *h, const ph_change *change) {
  const ph_row *r = change->row;
  ph_filing *f = ph_zalloc(h->env, sizeof *f + r->id_len);
  if (!f) return NULL;
  memcpy(f->id, r->id, r->id_len);
  f->change = *change;
  f->query =
      (ph_query){.op.id = {f->id, r->id_len}, .row = take_child, .done = done, .prepare = prepare};
  return f;
}

bool ph__filing_submit(ph_hub *h, const ph_change *change, ph_filing **filing) {
  if (*filing && (*filing)->step != REFUSED) return false;
  if (!*filing) *filing = filing_new(h, change);
  if (*filing) change->spec ? create(h, *filing) : stop(h, *filing);
  return false;
}

int ph__filing_timeout_error(const ph_hub *h, const ph_filing *f) {
  const ph_session *s = h->session;
  bool awaits_database =
      f && (f->query.place || s->silent_ticks > 1 || ph_hub_row_problem(h, f->query.op.id));
  if (s->err == PH_EDISKFULL) return s->err;
  return s->err || awaits_database ? PH_ESTORAGE : PH_ENODETIMEOUT;
}

void ph__filing_forget(ph_hub *h, ph_filing *f, ph_start_outcome outcome) {
  ph_db_op op = {.kind = PH_DB_ABANDON, .n = token_of(h, f), .m = outcome == PH_START_WITHDRAWN};
  f->change = (ph_change){0};
  ph_hub_query_cancel(h, &f->query);
  if (may_own_row(f) && outcome != PH_START_RAN)
    submit(h, f, ABANDONS, op);
  else
    ph_free(h->env, f);
}

/* ---- New specs */

typedef struct respec {
  ph_query query;
  ph_spec *spec;
  ph_bytes *meta;
  char id[];
} respec;

ph_db_op ph__respec_op(ph_key id, const ph_spec *spec, const ph_bytes *meta) {
  ph_db_op op = {.kind = PH_DB_RESPEC, .id = id, .m = 1, .a = {spec->blob, spec->blob_len}};
  if (meta) op.b = (ph_key){meta->data, meta->len};
  return op;
}

static void respecced(ph_hub *h, ph_query *query, int outcome) {
  respec *x = PH_CONTAINER(query, respec, query);
  ph_row *r = outcome == PH_DB_DONE ? ph_hub_find(h, x->id, query->op.id.n) : NULL;
  bool follows = r && !r->child && !r->live->proposed;
  if (follows && h->directory_calls->respecced(h, r, x->spec, x->meta)) ph__oom(h);
  ph_spec_unref(&h->specs, x->spec);
  ph_bytes_unref(h->env, x->meta);
  ph_free(h->env, x);
}

/* The registry follows the row, since a claim would restore the stored spec. */
int ph__respec_store(ph_hub *h, ph_row *r, ph_spec *spec, ph_bytes *meta) {
  respec *x = ph_zalloc(h->env, sizeof *x + r->id_len);
  if (!x) return PH_ENOMEM;
  memcpy(x->id, r->id, r->id_len);
  x->spec = ph_spec_ref(spec);
  x->meta = ph_bytes_ref(meta);
  x->query.op = ph__respec_op((ph_key){x->id, r->id_len}, spec, meta);
  x->query.done = respecced;
  ph_hub_query(h, &x->query);
  return 0;
}
