/* Children whose rows the database cannot write or read for now.
 *
 * All writes of such a child wait in its setback, so they keep their order and delay no other
 * child. The first of them is retried after a delay that doubles. A read does not wait: it fails,
 * and its setback only keeps the reason for a few seconds. */
#include "hub/internal.h"

enum { LASTING = 8, SLOWEST = 9, READS = PH_SETBACK_LEVELS - 1 }; /* levels */
enum { RETRY_MS = 2, RETRY_MAX_MS = RETRY_MS << SLOWEST, READ_REASON_MS = 5000, LOG_MS = 1000 };

typedef struct setback {
  ph_list list;   /* of its level, which is in the order of `due` */
  ph_list writes; /* ph_query.list */
  uint64_t hash, due;
  ph_bytes *why; /* the server's error. NULL: the row is locked */
  unsigned level;
  size_t id_len;
  char id[];
} setback;

static bool has_id(const void *item, const void *id) {
  const setback *x = item;
  return ph_key_is(id, x->id, x->id_len);
}

static uint64_t hash_of(const ph_hub *h, ph_key id, ph_db_type type) {
  return ph_hash(id.p, id.n, h->seed) ^ type;
}

static setback *find(const ph_hub *h, ph_key id, ph_db_type type) {
  const ph_index *all = &h->session->setbacks.by_id;
  return ph_index_count(all) && id.n ? ph_index_find(all, hash_of(h, id, type), has_id, &id) : NULL;
}

static setback *setback_new(ph_hub *h, ph_key id, ph_db_type type) {
  uint64_t hash = hash_of(h, id, type);
  setback *x = ph_index_new(&h->session->setbacks.by_id, hash, sizeof *x + id.n);
  if (!x) return NULL;
  ph_list_init(&x->list);
  ph_list_init(&x->writes);
  x->hash = hash;
  x->level = type == PH_DB_READ ? READS : 0;
  memcpy(x->id, id.p, x->id_len = id.n);
  return x;
}

static void setback_free(ph_hub *h, setback *x) {
  ph_list_move(h->session->writes.next, &x->writes); /* to the front */
  ph_list_remove(&x->list);
  ph_index_remove(&h->session->setbacks.by_id, x->hash, x);
  ph_bytes_unref(h->env, x->why);
  ph_free(h->env, x);
}

static void schedule(ph_hub *h, setback *x) {
  uint64_t ms = x->level == READS ? READ_REASON_MS : ph_backoff(RETRY_MS, x->level, RETRY_MAX_MS);
  x->due = ph_due(h->env, ms);
  ph_list_remove(&x->list);
  ph_list_push(&h->session->setbacks.levels[x->level], &x->list);
}

/* ---- Reasons */

static const char *reason(const setback *x) {
  return x->why ? (const char *)x->why->data : "its row is locked by another transaction";
}

static void record_failure(ph_hub *h, setback *x, const char *why, bool logs) {
  ph_setbacks *all = &h->session->setbacks;
  ph_bytes_unref(h->env, x->why);
  x->why = why ? ph_bytes_new(h->env, why, strlen(why)) : NULL;
  schedule(h, x);
  if (!logs || ph_now(h->env) < all->log_at) return;
  all->log_at = ph_due(h->env, LOG_MS);
  ph_logf(h->env, x->why ? PH_LOG_ERROR : PH_LOG_WARN,
          "hub %s: child %.*s waits for the database: %s", h->id, (int)x->id_len, x->id, reason(x));
}

const char *ph_hub_row_problem(const ph_hub *h, ph_key id) {
  const setback *x = find(h, id, PH_DB_WRITE);
  if (!x) x = find(h, id, PH_DB_READ);
  return x ? reason(x) : NULL;
}

void ph__setback_note_read(ph_hub *h, ph_key id, const char *why) {
  setback *known = find(h, id, PH_DB_READ), *x = known ? known : setback_new(h, id, PH_DB_READ);
  if (x) record_failure(h, x, why, !known);
}

/* ---- Writes */

ph_list *ph__setback_queue(const ph_hub *h, ph_key id) {
  setback *x = find(h, id, PH_DB_WRITE);
  return x ? &x->writes : NULL;
}

/* No queued write depends on these, and a stop must get past a state that the server rejects. */
static bool may_be_overtaken(const ph_query *q) {
  return q->op.kind == PH_DB_SAVE || q->op.kind == PH_DB_KEEP || q->op.kind == PH_DB_CLAIM;
}

void ph__setback_add(ph_hub *h, ph_query *q, const char *why) {
  setback *known = find(h, q->op.id, PH_DB_WRITE);
  setback *x = known ? known : setback_new(h, q->op.id, PH_DB_WRITE);
  if (!x) {
    ph_list_push(h->session->writes.next, &q->list);
    return;
  }
  ph_note(h->env, "a write waits for its row", x->id, x->id_len);
  x->level += known && x->level < SLOWEST;
  record_failure(h, x, why, x->level == LASTING);
  if (x->level >= LASTING) ph__types_note_bad_row(h, q->op.id);
  ph_list_push(may_be_overtaken(q) ? &x->writes : x->writes.next, &q->list);
  PH_EACH_SAFE(ph_query, waiting, &x->writes, list)
    if (waiting->postponed) waiting->postponed(h, waiting, x->level >= LASTING);
}

void ph__setback_clear(ph_hub *h, ph_key id, ph_db_type type) {
  setback *x = find(h, id, type);
  if (x) setback_free(h, x);
}

/* Drops the setbacks that are due and have no write left. During a request, that would include the
 * ones being retried, whose delays would then never grow. */
static setback *earliest(ph_hub *h, uint64_t now) {
  setback *first = NULL, *x;
  PH_ASSERT(h->session->step == PH_SESSION_IDLE);
  if (!ph_index_count(&h->session->setbacks.by_id)) return NULL;
  for (int i = 0; i < PH_SETBACK_LEVELS; i++) {
    const ph_list *level = &h->session->setbacks.levels[i];
    while ((x = PH_FIRST(setback, level, list)) && x->due <= now && ph_list_empty(&x->writes))
      setback_free(h, x);
    if (x && (!first || x->due < first->due)) first = x;
  }
  return first;
}

uint64_t ph__setbacks_due(ph_hub *h, uint64_t now) {
  const setback *x = earliest(h, now);
  uint64_t not_before = h->session->setbacks.not_before;
  return !x ? PH_NEVER : x->due > not_before ? x->due : not_before;
}

/* A write that the server has rejected goes alone, because it would fail the others. */
void ph__setbacks_retry(ph_hub *h, bool (*add)(ph_hub *h, ph_query *q)) {
  uint64_t now = ph_now(h->env);
  for (bool is_first = true;; is_first = false) {
    setback *x = earliest(h, now);
    if (!x || x->due > now || (x->why && !is_first)) return;
    schedule(h, x);
    if (!add(h, PH_CONTAINER(x->writes.next, ph_query, list)) || x->why) return;
  }
}

bool ph__setbacks_are_recent(const ph_hub *h) {
  for (int i = 0; i < LASTING; i++)
    if (!ph_list_empty(&h->session->setbacks.levels[i])) return true;
  return false;
}

/* ---- Beginning and end */

void ph__setbacks_begin(ph_hub *h) {
  ph_setbacks *all = &h->session->setbacks;
  ph_index_init(&all->by_id, h->env);
  for (int i = 0; i < PH_SETBACK_LEVELS; i++) ph_list_init(&all->levels[i]);
}

void ph__setbacks_end(ph_hub *h) {
  ph_setbacks *all = &h->session->setbacks;
  for (int i = 0; i < PH_SETBACK_LEVELS; i++)
    PH_EACH_SAFE(setback, x, &all->levels[i], list) setback_free(h, x);
  ph_index_deinit(&all->by_id);
}
