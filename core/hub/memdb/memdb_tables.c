#include "hub/memdb/memdb_tables.h"

#include <stdlib.h>

#include "base/broken.h"
#include "hub/durable/value/keyed.h"
#include "wire/writer.h"

/* Smaller than in PostgreSQL, so that simulations need several pages. */
enum { FREED_ROWS = 16, LOADED_RECORDS = 16, MOST_PAGES = 64 };

typedef struct session {
  ph_list list;
  uint64_t hub;
  int64_t id, started, batch;
  ph_bytes *node, *outcome;
} session;

typedef struct entry { /* a row of phub.child, and one of phub.static; without an id, of phub.uptime
                        */
  ph_list list;
  uint64_t hub;
  ph_bytes *id;
  ph_bytes *spec; /* NULL: there is no child */
  ph_bytes *meta, *state;
  int64_t start, owner, due, version;
  bool lingers;
  bool is_saved;    /* by the last operation, so that its records are written too */
  bool is_imported; /* its save is the next operation */
  ph_keyed records;
  bool was_listed;
  int64_t listed_version, listed_hash;
  int64_t uptime_ms;
  ph_bytes *uptime;
} entry;

typedef struct call { /* a request that is being executed */
  ph_memdb_tables *t;
  uint64_t hub;
  int64_t me;
  int64_t op; /* the number of the current one */
  ph_buf rows;
  uint32_t row_count;
  bool is_full; /* a load has filled the reply */
} call;

/* A transaction cannot be undone here, and a simulation with half of one would mislead. */
static void *must(void *p) {
  if (!p) abort();
  return p;
}

static ph_key key_of(const ph_bytes *b) {
  return b ? (ph_key){b->data, b->len} : (ph_key){"", 0};
}

static void assign(const call *c, ph_bytes **field, ph_key value) {
  ph_bytes_unref(c->t->env, *field);
  *field = value.n ? must(ph_bytes_new(c->t->env, value.p, value.n)) : NULL;
}

static void emit(call *c, ph_db_row row) {
  row.op = c->op;
  ph_db_w_row(&c->rows, &row);
  c->row_count++;
}

static bool contains(ph_key bytes, ph_key text) {
  return memmem(bytes.p, bytes.n, text.p, text.n) != NULL;
}

bool ph__memdb_contains(const ph_memdb_tables *t, ph_key text) {
  PH_EACH(const entry, e, &t->entries, list) {
    ph_index_iter it = {0};
    if (contains(key_of(e->state), text)) return true;
    for (const ph_keyed_record *x; (x = ph__keyed_next(&e->records, &it));)
      if (contains((ph_key){x->key, x->key_len}, text) || contains(ph__record_value(x), text))
        return true;
  }
  return false;
}

/* ---- Faults */

bool ph_memdb_set_row(ph_memdb_faults *faults, ph_key id, ph_memdb_row condition) {
  uint64_t hash = ph_hash(id.p, id.n, 0);
  int unused = -1;
  for (int i = 0; i < PH_MEMDB_BAD_ROWS; i++) {
    if (faults->rows[i].id_hash == hash) faults->rows[i].condition = PH_MEMDB_HEALTHY;
    if (faults->rows[i].condition == PH_MEMDB_HEALTHY) unused = i;
  }
  if (unused < 0) return condition == PH_MEMDB_HEALTHY;
  faults->rows[unused].id_hash = hash;
  faults->rows[unused].condition = condition;
  return true;
}

static ph_memdb_row condition_of(const call *c, ph_key id) {
  const ph_memdb_faults *faults = c->t->faults;
  for (int i = 0; i < PH_MEMDB_BAD_ROWS; i++)
    if (faults->rows[i].condition && faults->rows[i].id_hash == ph_hash(id.p, id.n, 0))
      return faults->rows[i].condition;
  return PH_MEMDB_HEALTHY;
}

static bool is_rejected(const call *c, const ph_db_op *op) {
  ph_memdb_row condition = condition_of(c, op->id);
  bool reads_row = op->kind == PH_DB_FIND || op->kind == PH_DB_LOAD || op->kind == PH_DB_SEGMENT;
  if (reads_row) return condition == PH_MEMDB_UNREADABLE;
  bool is_save = op->kind == PH_DB_SAVE || op->kind == PH_DB_KEEP;
  if (is_save && condition == PH_MEMDB_UNSAVABLE) return true;
  return op->kind < PH_DB_FIND && condition == PH_MEMDB_FAILING;
}

/* ---- Rows */

static session *find_session(const call *c, int64_t id) {
  PH_EACH(session, s, &c->t->sessions, list)
    if (s->id == id) return s;
  return NULL;
}

static void session_free(const ph_env *env, session *s) {
  ph_list_remove(&s->list);
  ph_bytes_unref(env, s->node);
  ph_bytes_unref(env, s->outcome);
  ph_free(env, s);
}

typedef struct name {
  uint64_t hub;
  ph_key id;
} name;

static bool has_name(const void *item, const void *key) {
  const entry *e = item;
  const name *n = key;
  return e->hub == n->hub && ph_key_is(&n->id, e->id->data, e->id->len);
}

static entry *find(const call *c, ph_key id) {
  return ph_index_find(&c->t->by_id, ph_hash(id.p, id.n, c->hub), has_name, &(name){c->hub, id});
}

static entry *get(const call *c, ph_key id) {
  entry *e = find(c, id);
  if (e) return e;
  e = must(ph_index_new(&c->t->by_id, ph_hash(id.p, id.n, c->hub), sizeof *e));
  e->hub = c->hub;
  e->id = must(ph_bytes_new(c->t->env, id.p, id.n));
  ph_list_push(&c->t->entries, &e->list);
  return e;
}

static void insert(const call *c, entry *e, const ph_db_op *op) {
  assign(c, &e->spec, op->a);
  assign(c, &e->meta, op->b);
  e->start = e->owner = e->due = 0;
  e->version = PH_DB_DYNAMIC;
  e->lingers = false;
}

static void erase(const ph_env *env, entry *e) {
  ph_bytes_unref(env, e->spec);
  ph_bytes_unref(env, e->meta);
  ph_bytes_unref(env, e->state);
  ph__keyed_clear(env, &e->records);
  e->spec = e->meta = e->state = NULL;
}

static bool is_held(const call *c, const entry *e) {
  return e->spec && e->owner == c->me && e->due != PH_DB_NEW;
}

static bool is_free_or_own(const call *c, const entry *e) {
  return e->spec && (e->owner == 0 || e->owner == c->me);
}

static void release(const call *c, entry *e, int64_t due) {
  if ((e->due == PH_DB_STOPPED && !e->lingers) || (e->due == PH_DB_WITHDRAWN && !e->state))
    erase(c->t->env, e);
  e->owner = 0;
  if (e->due != PH_DB_STOPPED) e->due = due;
}

/* ---- Writes */

static bool is_retired(const entry *e) {
  return e->spec && e->version == 0 && e->due == PH_DB_NEVER;
}

static void renew(const call *c, entry *e, const ph_db_op *op) {
  bool lingers = e->lingers;
  insert(c, e, op);
  e->start = op->n;
  e->lingers = lingers;
}

static ph_db_outcome create(const call *c, entry *e, const ph_db_op *op) {
  bool is_unlisted = op->m == 1 && e->spec && e->version == 0 && e->due == PH_DB_RUNS;
  if (is_unlisted && e->owner) return PH_DB_BUSY;
  if (is_retired(e) || is_unlisted) {
    if (e->listed_version == 0) e->listed_hash = 0;
    renew(c, e, op);
    return PH_DB_DONE;
  }
  if (e->spec && e->due > 0) return PH_DB_ASLEEP;
  if (e->spec)
    return e->due == 0 || (e->due == PH_DB_WITHDRAWN && e->state) ? PH_DB_NO : PH_DB_BUSY;
  insert(c, e, op);
  e->start = op->n;
  e->owner = c->me;
  e->due = PH_DB_NEW;
  return PH_DB_DONE;
}

static void abandon(const call *c, entry *e, const ph_db_op *op) {
  if (!e->spec || e->start != op->n) return;
  if (op->m == 0 && e->due == PH_DB_NEW) e->owner = e->due = 0;
  if (op->m == 0 || e->state) return;
  if (e->due == PH_DB_NEW || e->owner == 0)
    erase(c->t->env, e);
  else if (e->due == PH_DB_RUNS)
    e->due = PH_DB_WITHDRAWN;
}

static int64_t token_of(const entry *e) {
  return e->start ? e->start : -1;
}

static ph_db_outcome stop(const call *c, entry *e, const ph_db_op *op) {
  if (!e->spec || (op->n && op->n != token_of(e))) return PH_DB_NO;
  if (e->due == PH_DB_NEW || (e->owner == 0 && !e->lingers)) {
    erase(c->t->env, e);
    return PH_DB_DONE;
  }
  if (e->due == PH_DB_STOPPED) return PH_DB_BUSY;
  e->due = PH_DB_STOPPED;
  return PH_DB_MARKED;
}

static ph_db_outcome claim(const call *c, entry *e) {
  if (!e->spec) return PH_DB_NO;
  bool is_held = !is_free_or_own(c, e) && find_session(c, e->owner);
  if (is_held && e->due != PH_DB_NEW) return PH_DB_BUSY;
  e->owner = c->me;
  if (e->due != PH_DB_STOPPED) e->due = PH_DB_RUNS;
  return PH_DB_DONE;
}

static ph_db_outcome take(const call *c, entry *e, const ph_db_op *op) {
  if (!e->spec) {
    create(c, e, op);
    e->due = PH_DB_WITHDRAWN;
    return PH_DB_CREATED;
  }
  bool is_free = e->owner == 0 && e->due >= PH_DB_RUNS;
  is_free |= PH_BROKEN(SECOND_CLAIM) && is_held(c, e);
  is_free |= PH_BROKEN(EARLY_START) && e->due == PH_DB_NEW;
  return is_free ? claim(c, e) : PH_DB_BUSY;
}

static void propose(const call *c, entry *e, const ph_db_op *op) {
  bool replaces_equal = op->m < 0 && (!e->spec || is_free_or_own(c, e));
  int64_t hash = llabs(op->m), replaces_below = op->n + replaces_equal;
  bool is_later = !e->was_listed || e->listed_version < replaces_below;
  if (is_later && (!e->was_listed || e->listed_hash != hash) && !e->spec) {
    insert(c, e, op);
    e->version = op->n;
  }
  if (is_later) {
    e->was_listed = true;
    e->listed_version = op->n;
    e->listed_hash = hash;
  }
  if (!is_free_or_own(c, e) || e->version == PH_DB_DYNAMIC || e->version >= replaces_below) return;
  e->version = op->n;
  assign(c, &e->spec, op->a);
  assign(c, &e->meta, op->b);
}

static void unlist(entry *e, int64_t version) {
  if (!e->was_listed || e->listed_version >= version) return;
  e->listed_version = version;
  e->listed_hash = 0;
}

static void retire(entry *e) {
  if (e->listed_version == 0) e->listed_hash = 0;
  if (e->spec && e->version == 0 && e->owner == 0 && e->due == PH_DB_RUNS) e->due = PH_DB_NEVER;
}

/* Keys and values are wrapped, so they may be any bytes. */
static void put_record(const call *c, entry *e, const ph_db_op *op) {
  ph_buf change;
  ph_buf_init(&change, c->t->env);
  ph_w_bin(&change, op->a.p, op->a.n);
  op->b.n ? ph_w_bin(&change, op->b.p, op->b.n) : ph_w_nil(&change);
  ph_key bytes = {ph_buf_at(&change), ph_buf_size(&change)};
  if (change.oom || ph__keyed_apply(c->t->env, &e->records, bytes, NULL, NULL) < 0) abort();
  ph_buf_deinit(&change);
}

static ph_db_outcome close_session(const call *c, const ph_db_op *op) {
  session *s = find_session(c, op->n);
  if (!s) return PH_DB_DONE;
  bool is_expected = op->m == -1 || op->m == s->batch || s->batch == PH_DB_CLOSED;
  if (s->hub != c->hub || !is_expected) return PH_DB_NO;
  s->batch = PH_DB_CLOSED;
  size_t room = FREED_ROWS + ph_index_count(&c->t->by_id) / MOST_PAGES;
  ph_db_outcome outcome = PH_DB_DONE;
  PH_EACH(entry, e, &c->t->entries, list) {
    if (!e->spec || e->owner != op->n) continue;
    ph_memdb_row condition = condition_of(c, key_of(e->id));
    if (condition == PH_MEMDB_LOCKED || condition == PH_MEMDB_FAILING)
      outcome = PH_DB_MARKED;
    else if (room-- == 0)
      return PH_DB_BUSY;
    else
      release(c, e, PH_DB_RUNS);
  }
  if (outcome == PH_DB_DONE) session_free(c->t->env, s);
  return outcome;
}

static ph_db_outcome save(const call *c, entry *e, const ph_db_op *op) {
  e->is_saved = is_held(c, e) || e->is_imported;
  e->is_imported = false;
  if (!e->is_saved) return PH_DB_NO;
  if (op->kind == PH_DB_SAVE) assign(c, &e->state, op->a);
  e->lingers = op->m == 1;
  return PH_DB_DONE;
}

static ph_db_outcome change_child(const call *c, entry *e, const ph_db_op *op) {
  bool held = is_held(c, e);
  switch (op->kind) {
  case PH_DB_CREATE:
    return create(c, e, op);
  case PH_DB_ABANDON:
    abandon(c, e, op);
    return PH_DB_NO;
  case PH_DB_STOP:
    return stop(c, e, op);
  case PH_DB_PROPOSE:
    propose(c, e, op);
    return claim(c, e);
  case PH_DB_DECLARE:
    propose(c, e, op);
    return PH_DB_NO;
  case PH_DB_CLAIM:
    return claim(c, e);
  case PH_DB_TAKE:
    return take(c, e, op);
  case PH_DB_RESPEC:
    if (!is_free_or_own(c, e)) return PH_DB_NO;
    assign(c, &e->spec, op->a);
    if (op->m == 1) assign(c, &e->meta, op->b);
    return PH_DB_DONE;
  case PH_DB_SAVE:
  case PH_DB_KEEP:
    return save(c, e, op);
  case PH_DB_IMPORT:
    insert(c, e, op);
    e->due = op->n;
    e->start = op->m;
    e->is_imported = true;
    return PH_DB_NO;
  case PH_DB_RENEW:
    if (held) renew(c, e, op);
    break;
  case PH_DB_RELEASE:
    if (held) release(c, e, op->n);
    break;
  case PH_DB_DELETE:
    if (held) erase(c->t->env, e);
    unlist(e, op->n);
    if (held && e->due == PH_DB_STOPPED) return PH_DB_MARKED;
    break;
  case PH_DB_SET_UPTIME:
    if (op->n < e->uptime_ms) return PH_DB_NO;
    e->uptime_ms = op->n;
    assign(c, &e->uptime, op->a);
    return PH_DB_NO;
  case PH_DB_CONVERT: /* All sessions belong to this release. */
  case PH_DB_AUDIT:   /* No commit is ever lost. */
  case PH_DB_ACCEPT:
    return PH_DB_DONE;
  case PH_DB_UNLIST:
    op->n == 0 && op->m == 1 ? retire(e) : unlist(e, op->n);
    return PH_DB_NO;
  default:
    return PH_DB_NO;
  }
  return held ? PH_DB_DONE : PH_DB_NO;
}

/* Fields are not kept, because a find derives them from the states. */
static ph_db_outcome write_child(const call *c, entry *e, const ph_db_op *op) {
  if (op->kind == PH_DB_RECORD && e->is_saved) put_record(c, e, op);
  if (op->kind == PH_DB_RECORD || op->kind == PH_DB_FIELDS) return PH_DB_NO;
  e->is_saved = false;
  bool is_locked = e->spec && condition_of(c, op->id) == PH_MEMDB_LOCKED;
  if (is_locked && op->kind == PH_DB_TAKE) return PH_DB_BUSY;
  return is_locked && op->kind != PH_DB_CREATE ? PH_DB_LOCKED : change_child(c, e, op);
}

/* Sessions are closed first. */
static void write_batch(call *c, ph_reader ops, size_t count, const ph_db_head *head) {
  uint8_t *outcomes = must(ph_zalloc(c->t->env, count + 1));
  for (int closes = 1; closes >= 0; closes--) {
    ph_reader r = ops;
    ph_db_op op;
    for (size_t i = 0; i < count && ph_db_r_op(&r, &op) == 0; i++)
      if ((op.kind == PH_DB_CLOSE) == closes)
        outcomes[i] = closes ? close_session(c, &op) : write_child(c, get(c, op.id), &op);
  }
  session *s = find_session(c, c->me);
  if (s && s->batch != PH_DB_CLOSED) {
    s->batch = head->batch;
    assign(c, &s->node, head->node);
    assign(c, &s->outcome, (ph_key){outcomes, count});
  }
  emit(c, (ph_db_row){.kind = PH_DB_OPEN, .a = {outcomes, count}});
  ph_free(c->t->env, outcomes);
}

static void execute_write(call *c, ph_reader ops, size_t count, const ph_db_head *head) {
  session *s = find_session(c, c->me);
  if (head->batch == 0 && !s) {
    s = must(ph_zalloc(c->t->env, sizeof *s));
    *s = (session){.hub = c->hub, .id = c->me, .started = head->started};
    assign(c, &s->node, head->node);
    ph_list_push(&c->t->sessions, &s->list);
  }
  if (head->batch == 0)
    emit(c, (ph_db_row){.kind = PH_DB_OPEN});
  else if (s && s->batch == head->batch)
    emit(c, (ph_db_row){.kind = PH_DB_OPEN, .a = key_of(s->outcome)});
  else if (s && s->batch == head->batch - 1)
    write_batch(c, ops, count, head);
}

/* ---- Reads */

static ph_key unwrap(const uint8_t *p, size_t n) {
  ph_reader r;
  ph_token t;
  ph_reader_init(&r, p, n);
  return ph_r_next(&r, &t) ? key_of(NULL) : (ph_key){t.ptr, t.len};
}

static bool is_in_extent(ph_key packed, int64_t extent) {
  uint8_t tag = packed.n ? *(const uint8_t *)packed.p : 0;
  bool is_binary = tag >= 0xc4 && tag <= 0xc6;
  if (extent == PH_DB_ALL_RECORDS || (extent == PH_DB_TIMERS && !is_binary)) return true;
  return ph_key_is(&packed, "\xc4\x01W", 3) || ph_key_is(&packed, "\xc4\x01I", 3);
}

/* A position is 1 + the top 56 bits of the key's hash, and a page is a range of positions. */
static void read_records(call *c, const entry *e, const ph_db_op *op) {
  const int64_t last = INT64_C(1) << 56;
  int64_t pages = (int64_t)ph__keyed_count(&e->records) / LOADED_RECORDS + 1;
  int64_t end = op->n + last / (pages < MOST_PAGES ? pages : MOST_PAGES) + 1;
  ph_index_iter it = {0};
  if (op->m != PH_DB_ALL_RECORDS) end = last + 1;
  for (const ph_keyed_record *x; (x = ph__keyed_next(&e->records, &it));) {
    ph_key key = unwrap(x->key, x->key_len), value = ph__record_value(x);
    int64_t position = 1 + (int64_t)(ph_hash(key.p, key.n, 0) >> 8);
    if (position < op->n || position >= end || !is_in_extent(key, op->m)) continue;
    uint8_t stub[PH_SEGMENT_STUB];
    value = unwrap(value.p, value.n);
    if (ph_is_segment_key(key)) value = ph_segment_stub(value.n, stub);
    emit(c, (ph_db_row){.kind = PH_DB_KEYED, .a = key, .b = value});
  }
  c->is_full = end <= last;
  if (c->is_full) emit(c, (ph_db_row){.kind = PH_DB_MORE, .x = end});
}

static void read_child(call *c, const ph_db_op *op) {
  const entry *e = find(c, op->id);
  if (!e || !e->spec) return;
  if (op->kind == PH_DB_TOKEN)
    emit(c, (ph_db_row){.kind = PH_DB_ID, .x = token_of(e), .a = op->id});
  else if (op->n == 0)
    emit(c, (ph_db_row){0, PH_DB_CHILD, e->due, e->version, e->owner, key_of(e->spec),
                        key_of(e->meta)});
  if (op->kind != PH_DB_LOAD || !e->state) return;
  if (op->n == 0) emit(c, (ph_db_row){.kind = PH_DB_STATE, .a = key_of(e->state)});
  read_records(c, e, op);
}

static void read_segment(call *c, const ph_db_op *op) {
  uint8_t wrapped[2 + PH_SEGMENT_KEY] = {0xc4, PH_SEGMENT_KEY};
  ph_segment_key((ph_segment_name){(uint64_t)op->n, (uint64_t)op->m}, wrapped + 2);
  const entry *e = find(c, op->id);
  const ph_keyed_record *x =
      e ? ph__keyed_get(&e->records, (ph_key){wrapped, sizeof wrapped}) : NULL;
  if (!x) return;
  ph_key value = ph__record_value(x);
  emit(c, (ph_db_row){.kind = PH_DB_STATE, .a = unwrap(value.p, value.n)});
}

static int compare_ids(ph_key a, ph_key b) {
  int order = memcmp(a.p, b.p, a.n < b.n ? a.n : b.n);
  return order ? order : (a.n > b.n) - (a.n < b.n);
}

static int by_id(const void *a, const void *b) {
  return compare_ids(((const ph_db_row *)a)->a, ((const ph_db_row *)b)->a);
}

static int by_due(const void *a, const void *b) {
  int64_t x = ((const ph_db_row *)a)->x, y = ((const ph_db_row *)b)->x;
  return x != y ? (x > y) - (x < y) : by_id(a, b);
}

static bool is_selected(const call *c, const entry *e, const ph_db_op *op) {
  if (e->hub != c->hub || !e->spec) return false;
  if (op->kind == PH_DB_MARKS) return e->owner == c->me && e->due == PH_DB_STOPPED;
  bool has_later_id = compare_ids(key_of(e->id), op->id) > 0;
  if (op->kind == PH_DB_LIST) return has_later_id && !is_retired(e);
  return e->owner == 0 && e->due != PH_DB_NEVER && e->due <= op->m &&
         (e->due > op->n || (e->due == op->n && has_later_id));
}

enum { LIST_BYTES = 4 << 20 };

static void list_children(call *c, const ph_db_row *ids, size_t count, size_t most) {
  size_t bytes = 0;
  for (size_t i = 0; i < count && i < most && bytes < LIST_BYTES; i++) {
    const entry *e = find(c, ids[i].a);
    emit(c, ids[i]);
    read_child(c, &(ph_db_op){.kind = PH_DB_FIND, .id = ids[i].a});
    bytes += key_of(e->spec).n + key_of(e->meta).n;
  }
}

static void read_ids(call *c, const ph_db_op *op) {
  ph_db_row *rows = must(ph_alloc(c->t->env, (ph_index_count(&c->t->by_id) + 1) * sizeof *rows));
  size_t count = 0;
  PH_EACH(const entry, e, &c->t->entries, list)
    if (is_selected(c, e, op))
      rows[count++] = (ph_db_row){.kind = PH_DB_ID, .x = e->due, .a = key_of(e->id)};
  qsort(rows, count, sizeof *rows, op->kind == PH_DB_LIST ? by_id : by_due);
  if (op->kind == PH_DB_LIST && op->n > 0)
    list_children(c, rows, count, (size_t)op->n);
  else
    for (size_t i = 0; i < count && (i < PH_DB_PAGE || op->kind == PH_DB_MARKS); i++)
      emit(c, rows[i]);
  ph_free(c->t->env, rows);
}

static void read_stops(call *c, const ph_db_op *op) {
  PH_EACH(const entry, e, &c->t->entries, list)
    if (e->hub == c->hub && e->was_listed && e->listed_version < op->n && e->listed_hash &&
        !e->spec)
      emit(c, (ph_db_row){.kind = PH_DB_ID, .x = e->listed_version, .a = key_of(e->id)});
}

static void read_sessions(call *c) {
  PH_EACH(const session, s, &c->t->sessions, list)
    if (s->hub == c->hub)
      emit(c, (ph_db_row){0, PH_DB_SESSION, s->id, s->batch, s->started, key_of(s->node), {0}});
}

static void read_uptime(call *c) {
  const entry *e = find(c, key_of(NULL));
  if (e && e->uptime) emit(c, (ph_db_row){.kind = PH_DB_STATE, .a = key_of(e->uptime)});
}

static void execute_read(call *c, ph_reader r, const ph_db_head *head) {
  const session *s = find_session(c, c->me);
  if (c->me && (!s || s->batch != head->batch)) return;
  emit(c, (ph_db_row){.kind = PH_DB_OPEN});
  for (ph_db_op op; ph_reader_left(&r) && ph_db_r_op(&r, &op) == 0;) {
    c->op++;
    if (op.kind == PH_DB_LOAD && c->is_full)
      emit(c, (ph_db_row){.kind = PH_DB_MORE, .x = op.n});
    else if (op.kind == PH_DB_FIND || op.kind == PH_DB_LOAD || op.kind == PH_DB_TOKEN)
      read_child(c, &op);
    if (op.kind == PH_DB_STOPS) read_stops(c, &op);
    if (op.kind == PH_DB_SESSIONS) read_sessions(c);
    if (op.kind == PH_DB_UPTIME) read_uptime(c);
    if (op.kind == PH_DB_LOSSES) emit(c, (ph_db_row){.kind = PH_DB_ID});
    if (op.kind == PH_DB_SEGMENT) read_segment(c, &op);
    if (op.kind >= PH_DB_MARKS && op.kind <= PH_DB_LIST) read_ids(c, &op);
  }
}

static bool can_load_claimed(const call *c, ph_reader r, const ph_db_head *head) {
  const session *s = find_session(c, c->me);
  if (!c->row_count || !s || s->batch != head->batch || c->t->faults->is_pooled) return false;
  for (ph_db_op op; ph_reader_left(&r) && ph_db_r_op(&r, &op) == 0;) {
    bool is_unreadable = condition_of(c, op.id) == PH_MEMDB_UNREADABLE;
    if (ph_db_is_claim_with_load(op.kind, op.m) && is_unreadable) return false;
  }
  return true;
}

/* The second transaction of a write. */
static void load_claimed(call *c, ph_reader r) {
  for (ph_db_op op; ph_reader_left(&r) && ph_db_r_op(&r, &op) == 0;) {
    c->op++;
    if (!ph_db_is_claim_with_load(op.kind, op.m)) continue;
    if (c->is_full)
      emit(c, (ph_db_row){.kind = PH_DB_MORE});
    else
      read_child(c, &(ph_db_op){.kind = PH_DB_LOAD, .id = op.id, .m = PH_DB_ALL_RECORDS});
  }
}

/* ---- Requests */

bool ph__memdb_preview(ph_memdb_tables *t, uint64_t hub, ph_key request, ph_buf *outcomes) {
  const call c = {.t = t, .hub = hub};
  ph_reader r;
  ph_db_head head;
  bool creates = false;
  ph_reader_init(&r, request.p, request.n);
  ph_buf_reset(outcomes);
  if (ph_db_r_head(&r, &head) || head.type != PH_DB_WRITE) return false;
  for (ph_db_op op; ph_reader_left(&r) && ph_db_r_op(&r, &op) == 0;) {
    const entry *e = op.kind == PH_DB_TAKE ? find(&c, op.id) : NULL;
    bool is_missing = op.kind == PH_DB_TAKE && !(e && e->spec);
    uint8_t outcome = is_missing ? PH_DB_CREATED : PH_DB_NO;
    ph_w_raw(outcomes, &outcome, 1);
    creates |= is_missing;
  }
  return creates && !outcomes->oom;
}

int ph__memdb_execute(ph_memdb_tables *t, uint64_t hub, ph_key request, ph_buf *reply) {
  ph_reader r;
  ph_db_head head;
  ph_db_op op;
  size_t count = 0;
  ph_reader_init(&r, request.p, request.n);
  if (ph_db_r_head(&r, &head)) return PH_EMALFORMED;
  call c = {.t = t, .hub = hub, .me = head.session};
  for (ph_reader rest = r; ph_reader_left(&rest); count++) {
    if (ph_db_r_op(&rest, &op)) return PH_EMALFORMED;
    if (is_rejected(&c, &op)) return PH_EREFUSED;
  }
  ph_buf_init(&c.rows, t->env);
  head.type == PH_DB_WRITE ? execute_write(&c, r, count, &head) : execute_read(&c, r, &head);
  if (head.type == PH_DB_WRITE && can_load_claimed(&c, r, &head)) load_claimed(&c, r);
  ph_w_array(reply, c.row_count);
  if (c.row_count) ph_w_raw(reply, ph_buf_at(&c.rows), ph_buf_size(&c.rows));
  if (reply->oom || c.rows.oom) abort();
  ph_buf_deinit(&c.rows);
  return 0;
}

void ph__memdb_tables_init(ph_memdb_tables *t, const ph_env *env) {
  t->env = env;
  ph_list_init(&t->sessions);
  ph_list_init(&t->entries);
  ph_index_init(&t->by_id, env);
}

void ph__memdb_tables_deinit(ph_memdb_tables *t) {
  for (session *s; (s = PH_FIRST(session, &t->sessions, list));) session_free(t->env, s);
  for (entry *e; (e = PH_POP(entry, &t->entries, list)); ph_free(t->env, e)) {
    erase(t->env, e);
    ph_bytes_unref(t->env, e->uptime);
    ph_bytes_unref(t->env, e->id);
  }
  ph_index_deinit(&t->by_id);
}
