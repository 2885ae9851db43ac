/* Early claims: the arbiter's lookup of an actor claims and loads its row, before any handle
 * exists. The handle that opens next for that id inherits the claim, and so saves a commit.
 *
 * A missing row is reserved: it is created as held and withdrawn, so that it vanishes with its
 * release unless it has a state by then. A reservation starts nothing. The asker starts the child
 * as usual, and receives the error if that fails. If no message waits for the child any more, the
 * asker declines the reservation instead.
 *
 * A session has at most one claim for an id, because the release of one would free the other's row.
 * So a lookup does not claim beside a handle, and a handle inherits an early claim or releases it.
 */
#include "hub/internal.h"

enum { WAIT_MS = 1000 }; /* for a handle */

typedef enum step {
  TAKES,    /* PH_DB_TAKE is under way */
  CREATES,  /* the same, and a preview has announced a reservation */
  LOADS,    /* the row is held, but the reply had no load */
  TAKEN,    /* the row is held and loaded, and the child's start awaits placement */
  RESERVED, /* the new row is held, and waits for the asker's start */
  RELEASES,
  STEPS
} step;

typedef struct early {
  ph_list list; /* in one of the lists of ph_early_claims, unless it RELEASES */
  ph_query query;
  step step;
  bool may_hold;
  int64_t session;
  ph_question question; /* number 0: it is answered */
  ph_question promised; /* the last question that was answered with PH_RESERVED */
  ph_query *heir;       /* the claim of a handle; NULL: none has opened */
  ph_found offer;       /* what a missing row is created from */
  ph_found found;
  ph_buf rows; /* of the load, for the heir */
  uint64_t expires_at;
  char id[];
} early;

static early *early_of(ph_query *q) {
  return PH_CONTAINER(q, early, query);
}

static void enter(early *e, step next) {
  enum { ENDS = 1 << RELEASES, ANSWERS = 1 << LOADS | 1 << TAKEN | 1 << RESERVED };
  static const uint8_t permitted[STEPS] = {[TAKES] = 1 << CREATES | ANSWERS | ENDS,
                                           [CREATES] = ANSWERS | ENDS,
                                           [LOADS] = 1 << TAKEN | ENDS,
                                           [TAKEN] = ENDS,
                                           [RESERVED] = ENDS};
  PH_ASSERT(permitted[e->step] >> next & 1);
  e->step = next;
}

static void move_to(early *e, ph_list *list) {
  ph_list_remove(&e->list);
  ph_list_push(list, &e->list);
}

static bool has_id(const void *item, const void *id) {
  const early *e = item;
  return ph_key_is(id, e->id, e->query.op.id.n);
}

static uint64_t hash_of(const ph_hub *h, ph_key id) {
  return ph_hash(id.p, id.n, h->seed);
}

static early *find(const ph_hub *h, ph_key id) {
  const ph_index *all = &h->session->early.by_id;
  return ph_index_count(all) ? ph_index_find(all, hash_of(h, id), has_id, &id) : NULL;
}

/* ---- Ends */

static void unlist(ph_hub *h, early *e) {
  ph_hub_query_cancel(h, &e->query);
  ph_index_remove(&h->session->early.by_id, hash_of(h, e->query.op.id), e);
  ph_list_remove(&e->list);
  ph__found_end(h, &e->offer);
  ph__found_end(h, &e->found);
}

static ph_question take_question(early *e) {
  ph_question question = e->question;
  e->question.number = 0;
  return question;
}

/* The claim has erased a sleeper's timer, so the child must run once. A plain lookup answers the
 * question, and a handle claims by itself. */
static void give_up(ph_hub *h, early *e) {
  ph_key id = e->query.op.id;
  ph_query *heir = e->heir;
  unlist(h, e);
  ph_buf_deinit(&e->rows);
  enter(e, RELEASES);
  if (e->may_hold) {
    int64_t due = PH_BROKEN(EARLY_TIMER) ? PH_DB_NEVER : PH_DB_RUNS;
    ph_note(h->env, "an early claim is released", id.p, id.n);
    e->query.op = (ph_db_op){.kind = PH_DB_RELEASE, .id = id, .n = due};
    ph_hub_query(h, &e->query);
  }
  if (e->question.number) ph__lookup_repeat(h, id, take_question(e));
  if (!e->may_hold) ph_free(h->env, e);
  if (heir) heir->done(h, heir, PH_DB_BUSY);
}

static void hand_over(ph_hub *h, early *e) {
  ph_query *heir = e->heir;
  ph_reader r;
  PH_ASSERT(e->may_hold && e->session == h->session->id && !e->question.number);
  ph_note(h->env, "a handle inherits an early claim", e->id, e->query.op.id.n);
  unlist(h, e);
  ph_reader_init(&r, ph_buf_at(&e->rows), ph_buf_size(&e->rows));
  heir->err = 0;
  for (ph_db_row row; !heir->err && ph_reader_left(&r) && ph_db_r_row(&r, &row) == 0;)
    heir->err = heir->row(h, heir, &row);
  ph_buf_deinit(&e->rows);
  ph_free(h->env, e);
  heir->done(h, heir, PH_DB_DONE);
}

/* ---- Results */

static void drop_rows(ph_hub *h, early *e) {
  ph__found_end(h, &e->found);
  ph_buf_deinit(&e->rows);
  e->rows.oom = false;
}

static int take_row(ph_hub *h, ph_query *q, const ph_db_row *row) {
  early *e = early_of(q);
  ph_db_w_row(&e->rows, row);
  if (e->rows.oom) return PH_ENOMEM;
  return row->kind == PH_DB_CHILD ? ph__found_read(h, q->op.id, row, &e->found) : 0;
}

static void await_handle(ph_hub *h, early *e, step next) {
  ph_early_claims *all = &h->session->early;
  enter(e, next);
  e->expires_at = ph_due(h->env, WAIT_MS);
  move_to(e, e->heir ? &all->inherited : next == TAKEN ? &all->taken : &all->reserved);
}

static void promise(ph_hub *h, early *e, ph_question question) {
  e->promised = question;
  ph__lookup_answer(h, e->query.op.id, question, PH_RESERVED);
}

static void answer_reserved(ph_hub *h, early *e) {
  if (e->question.number) promise(h, e, take_question(e));
}

/* The new row is known without a load. */
static void reserved(ph_hub *h, early *e) {
  const ph_db_op *op = &e->query.op;
  ph_db_row row = {0, PH_DB_CHILD, PH_DB_WITHDRAWN, PH_DB_DYNAMIC, e->session, op->a, op->b};
  if (!e->found.spec || e->query.err) {
    drop_rows(h, e);
    if (take_row(h, &e->query, &row)) drop_rows(h, e);
  }
  await_handle(h, e, RESERVED);
  answer_reserved(h, e);
}

static void taken(ph_hub *h, early *e) {
  await_handle(h, e, TAKEN);
  ph__lookup_conclude(h, e->query.op.id, take_question(e), &e->found);
}

static void load(ph_hub *h, early *e) {
  drop_rows(h, e);
  enter(e, LOADS);
  e->query.op = (ph_db_op){.kind = PH_DB_LOAD, .id = e->query.op.id, .m = PH_DB_ALL_RECORDS};
  ph_hub_query(h, &e->query);
}

static void done(ph_hub *h, ph_query *q, int result) {
  early *e = early_of(q);
  bool is_loaded = e->found.spec && !q->err;
  if (e->step == RELEASES) {
    ph_free(h->env, e);
  } else if (e->step == LOADS) {
    is_loaded ? taken(h, e) : give_up(h, e);
  } else if (result == PH_DB_CREATED) {
    reserved(h, e);
  } else if (result == PH_DB_DONE) {
    is_loaded ? taken(h, e) : load(h, e);
  } else {
    e->may_hold = false;
    give_up(h, e);
  }
}

static void prepare(ph_hub *, ph_query *q, ph_buf *) {
  early_of(q)->may_hold = true;
}

/* The row is locked or fails, so the claim has had no effect. */
static void postponed(ph_hub *h, ph_query *q, bool) {
  early *e = early_of(q);
  if (e->step == RELEASES) return;
  e->may_hold = false;
  give_up(h, e);
}

/* The asker's start overlaps the commit. If the preview is wrong, that start meets another row or
 * none, as it may after any stale answer. */
static void previewed(ph_hub *h, ph_query *q, int outcome) {
  early *e = early_of(q);
  if (outcome != PH_DB_CREATED || e->step != TAKES) return;
  enter(e, CREATES);
  answer_reserved(h, e);
}

/* ---- Lookups */

static bool reserves_for(const early *e, const ph_spec *spec, const ph_bytes *meta) {
  const ph_bytes *own = e->offer.meta;
  bool has_meta = own && meta ? ph_same(own->data, own->len, meta->data, meta->len) : own == meta;
  return (e->step == CREATES || e->step == RESERVED) && e->offer.spec == spec && has_meta;
}

static bool may_claim(ph_hub *h, ph_key id) {
  const ph_session *s = h->session;
  const ph_row *r = ph__row_find(h, id.p, id.n);
  bool is_in_use = r && (r->live || r->child || r->facts || r->reqs);
  bool has_database = s->id && !s->closes && !ph__session_error(h);
  if (is_in_use && !PH_BROKEN(SECOND_CLAIM)) return false;
  return has_database && !ph_hub_row_problem(h, id);
}

static early *early_new(ph_hub *h, ph_key id, const ph_origin *offer) {
  early *e = ph_index_new(&h->session->early.by_id, hash_of(h, id), sizeof *e + id.n);
  if (!e) return NULL;
  memcpy(e->id, id.p, id.n);
  ph_list_push(&h->session->early.under_way, &e->list);
  ph_buf_init(&e->rows, h->env);
  e->session = h->session->id;
  e->offer = (ph_found){.spec = ph_spec_ref(offer->spec), .meta = ph_bytes_ref(offer->meta)};
  e->query = (ph_query){.op = {.kind = PH_DB_TAKE, .id = {e->id, id.n}, .m = PH_DB_AND_LOAD},
                        .row = take_row,
                        .done = done,
                        .prepare = prepare,
                        .postponed = postponed,
                        .previewed = previewed};
  ph__origin_op(h, offer, &e->query.op);
  return e;
}

bool ph__early_claim(ph_hub *h, ph_key id, ph_question question, const ph_origin *offer) {
  early *e = find(h, id);
  if (e) {
    bool is_reserved = reserves_for(e, offer->spec, offer->meta) && !e->heir;
    if (is_reserved) promise(h, e, question);
    return is_reserved;
  }
  if (!may_claim(h, id) || !(e = early_new(h, id, offer))) return false;
  e->question = question;
  ph_hub_query(h, &e->query);
  return true;
}

bool ph__reservation_decline(ph_hub *h, ph_key id, ph_question question) {
  early *e = question.number ? find(h, id) : NULL;
  if (!e || e->promised.number != question.number || e->promised.asker != question.asker)
    return false;
  if (!ph_hub_find(h, id.p, id.n)) give_up(h, e);
  return true;
}

/* ---- Handles */

/* A static child needs PH_DB_PROPOSE instead. A reservation suits only a start that a requester
 * still waits for: any other start is stale if its row was missing. */
static bool suits(const early *e, const ph_intent *in) {
  if (!in || in->proposed) return false;
  return e->step == TAKEN || (!in->confirmed && reserves_for(e, in->spec, in->meta));
}

bool ph__early_claim_inherit(ph_hub *h, const ph_intent *in, ph_query *heir) {
  early *e = find(h, heir->op.id);
  if (!e) return false;
  PH_ASSERT(!e->heir);
  if (!suits(e, in)) {
    give_up(h, e);
    return false;
  }
  e->heir = heir;
  if (e->step != CREATES) move_to(e, &h->session->early.inherited);
  ph__kick(h);
  return true;
}

void ph__early_claim_renounce(ph_hub *h, const ph_query *heir) {
  early *e = find(h, heir->op.id);
  if (!e || e->heir != heir) return;
  e->heir = NULL;
  give_up(h, e);
}

/* ---- Turns */

static bool awaits_placement(ph_hub *h, const early *e) {
  const ph_row *r = ph__row_find(h, e->id, e->query.op.id.n);
  return r && r->dirty;
}

/* For example, this node has found that it lacks the child's code. */
static bool is_placed_elsewhere(ph_hub *h, const early *e) {
  const ph_row *r = ph_hub_find(h, e->id, e->query.op.id.n);
  return r && ph__home_of(h, r) != &h->self;
}

static uint64_t expire(ph_hub *h, const ph_list *list) {
  early *e;
  while ((e = PH_FIRST(early, list, list)) && e->expires_at <= ph_now(h->env)) give_up(h, e);
  return e ? e->expires_at : PH_NEVER;
}

uint64_t ph__early_claims_run(ph_hub *h) {
  ph_early_claims *all = &h->session->early;
  if (!ph_index_count(&all->by_id)) return PH_NEVER;
  for (early *e; (e = PH_FIRST(early, &all->inherited, list));) hand_over(h, e);
  PH_EACH_SAFE(early, e, &all->taken, list)
    if (!awaits_placement(h, e)) give_up(h, e);
  PH_EACH_SAFE(early, e, &all->reserved, list)
    if (is_placed_elsewhere(h, e)) give_up(h, e);
  uint64_t taken_at = expire(h, &all->taken), reserved_at = expire(h, &all->reserved);
  return taken_at < reserved_at ? taken_at : reserved_at;
}

void ph__reservations_drop(ph_hub *h) {
  for (early *e; (e = PH_FIRST(early, &h->session->early.reserved, list));) give_up(h, e);
}

/* Handles are fenced too, so no heir claims by itself. */
void ph__early_claims_fence(ph_hub *h) {
  ph_early_claims *all = &h->session->early;
  const ph_list *lists[] = {&all->under_way, &all->taken, &all->reserved, &all->inherited};
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
    for (early *e; (e = PH_FIRST(early, lists[i], list));) {
      e->may_hold = false;
      e->heir = NULL;
      give_up(h, e);
    }
}

void ph__early_claims_begin(ph_hub *h) {
  ph_early_claims *all = &h->session->early;
  ph_list *lists[] = {&all->under_way, &all->taken, &all->reserved, &all->inherited};
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) ph_list_init(lists[i]);
  ph_index_init(&all->by_id, h->env);
}

void ph__early_claims_end(ph_hub *h) {
  PH_EACH(early, e, &h->session->early.under_way, list) e->question.number = 0;
  ph__early_claims_fence(h);
  ph_index_deinit(&h->session->early.by_id);
}
