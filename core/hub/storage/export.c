/* Copies a hub from its storages into a database, with the same batches that a running hub sends.
 * The hub has read the storages of one or more nodes, and has merged them as it does its peers. */
#include <stdio.h>

#include "hub/internal.h"
#include "hub/storage/evidence.h"

enum { PAGE_BYTES = 2 << 20, RECORD_BYTES = 1 << 20 };

/* One batch for each step, as a batch has one operation for each child. A stopped static child is
 * declared and stopped, so that its entry stays. */
enum { DECLARES, STOPS, CREATES, CLAIMS, SAVES, RELEASES, STEPS };

typedef struct exporter {
  ph_hub *h;
  ph_export *to;
  int64_t session, batch;
  ph_buf steps[STEPS], request;
  size_t waiting; /* children in `steps` */
  size_t stubbed; /* bytes of the bodies whose stubs are in `steps` */
  int64_t format; /* that the database was asked for; 0: none */
} exporter;

typedef struct saved { /* a child as it is to be imported; spec NULL: there is none */
  ph_spec *spec;
  ph_bytes *meta;
  bool is_static;
  ph_copy *copy;
} saved;

static int refuse(const exporter *x, const ph_row *r, const char *problem) {
  snprintf(x->to->why, sizeof x->to->why, "child %.*s %s", r->id_len < 200 ? r->id_len : 200, r->id,
           problem);
  return PH_ECONFLICT;
}

/* ---- What the storage says of a child */

static bool counts(const ph_hub *h, const ph_copy *c) {
  return !ph__is_obsolete(h, c->reg, c->num);
}

static bool is_later(const ph_copy *a, const ph_copy *b) {
  if (ph__is_import(a) != ph__is_import(b)) return ph__is_import(b);
  return ph__copy_compare(a, b) > 0;
}

/* With voters, lower copies of a start are its ancestors. */
static bool is_fork(const ph_hub *h, const ph_copy *c, const ph_copy *latest) {
  ph_lineage included;
  bool is_same_pair = ph__epoch_compare(c->epoch, latest->epoch) == 0;
  if (is_same_pair || !ph__has_state(c) || (ph__is_import(c) && !ph__is_import(latest)))
    return false;
  ph__lineage_of(latest->lineage, &included);
  return (!ph__has_voters(h) || ph__is_import(c)) && !ph__lineage_includes(&included, c);
}

/* Of equal copies, the last one is from the first storage, where a lookup begins. */
static int choose_copy(const exporter *x, const ph_row *r, ph_copy **out) {
  const ph_hub *h = x->h;
  ph_copy *latest = NULL;
  for (ph_copy *c = r->reg->copies; c; c = c->next)
    if (counts(h, c) && (!latest || !is_later(latest, c))) latest = c;
  int err = ph__evidence_check_copy(h, r->reg, latest, x->to);
  if (err) return err;
  for (const ph_copy *c = r->reg->copies; c; c = c->next)
    if (counts(h, c) && is_fork(h, c, latest))
      return refuse(x, r, "has states from both sides of a partition that are not merged yet");
  *out = latest;
  return 0;
}

static bool is_deleted(const ph_row *r, const ph_intent *in, const ph_copy *c) {
  const ph_claim *last = r->reg ? r->reg->claims : NULL;
  if (last && last->flags & PH_CLAIM_DELETED && ph_number_eq(last->num, in->num)) return true;
  return c && c->kind == PH_COPY_TOMBSTONE && ph_number_eq(c->num, in->num);
}

/* A register may know a start that the registry has lost. */
static int read_child(const exporter *x, const ph_row *r, saved *out) {
  const ph_intent *in = r->live;
  *out = (saved){0};
  if (in && in->next) return refuse(x, r, "has two starts that are not merged yet");
  int err = r->reg ? choose_copy(x, r, &out->copy) : 0;
  if (err) return err;
  const ph_copy *c = out->copy;
  if (in && !is_deleted(r, in, c) && !(in->proposed && ph__is_stopped(r)))
    *out = (saved){in->spec, in->meta, in->proposed, out->copy};
  else if (!in && c && ph__has_state(c) && ph__has_claims(r))
    *out = (saved){c->spec, c->meta, ph__is_retired(r), out->copy};
  return 0;
}

/* True if the child has failed with `err` because it is ruined, and the export goes on without it.
 */
static bool may_omit(const exporter *x, const ph_row *r, int err) {
  bool lacks_copy = err == PH_ECONFLICT || err == PH_EDAMAGED;
  return lacks_copy && x->to->omit && r->reg && ph__evidence_shows_ruin(x->h, r->reg);
}

static int check_child(const exporter *x, const ph_row *r) {
  int err = read_child(x, r, &(saved){0});
  return may_omit(x, r, err) ? 0 : err;
}

static int check_storages(const exporter *x) {
  const ph_hub *h = x->h;
  const char *problem = NULL;
  for (const ph_store *a = h->cfg.store; a; a = a->next)
    for (const ph_store *b = a->next; b; b = b->next)
      if (a->id == b->id) problem = "two of the folders are copies of the same storage";
  if (h->cfg.store->next && ph__durable_format_1_rows(&h->durable))
    problem =
        "folders with states in format 1 cannot be combined; start the hub once to convert them";
  if (problem) snprintf(x->to->why, sizeof x->to->why, "%s", problem);
  return problem ? PH_ECONFLICT : 0;
}

static int check(const exporter *x) {
  ph_hub *h = x->h;
  while (ph__ended_sweep(h)) continue;
  int err = ph__evidence_check_hub(h, x->to);
  if (err || (err = check_storages(x))) return err;
  err = h->turns.lossy ? PH_ENOMEM : ph__format_1_import(h);
  for (size_t i = 0; i < PH_BUCKETS; i++)
    PH_EACH(const ph_row, r, &h->registry.buckets[i], bucket)
      if (!err) err = check_child(x, r);
  return err;
}

/* ---- Batches */

static int send(exporter *x, ph_buf *ops) {
  ph_db_head head = {.type = PH_DB_WRITE, .session = x->session, .batch = x->batch++};
  ph_buf_reset(&x->request);
  ph_db_w_head(&x->request, &head);
  if (ph_buf_size(ops)) ph_w_raw(&x->request, ph_buf_at(ops), ph_buf_size(ops));
  if (ops->oom || x->request.oom) return PH_ENOMEM;
  ph_buf_reset(ops);
  return x->to->write(x->to, (ph_key){ph_buf_at(&x->request), ph_buf_size(&x->request)});
}

static int send_page(exporter *x) {
  int err = 0;
  for (int i = 0; i < STEPS && !err; i++)
    if (ph_buf_size(&x->steps[i]) || x->steps[i].oom) err = send(x, &x->steps[i]);
  x->waiting = 0;
  x->stubbed = 0;
  return err;
}

static size_t size_of_saves(const exporter *x) {
  return ph_buf_size(&x->steps[SAVES]) + x->stubbed;
}

static ph_key key_of(const ph_bytes *b) {
  return b ? (ph_key){b->data, b->len} : (ph_key){0};
}

static void add_stop(exporter *x, const ph_row *r) {
  ph_key id = {r->id, r->id_len}, nil = {"\xc0", 1};
  const ph_stopped *s = r->stopped;
  ph_db_op op = {PH_DB_DECLARE, id, (int64_t)s->version, ph__static_hash(s->spec), nil, {0}};
  ph_db_w_op(&x->steps[DECLARES], &op);
  ph_db_w_op(&x->steps[STOPS], &(ph_db_op){.kind = PH_DB_STOP, .id = id});
}

static bool has_state(const saved *s) {
  return s->copy && ph__has_state(s->copy);
}

/* Records beyond one page go with further saves, for which the row has to be held. */
static bool is_paged(const saved *s) {
  return has_state(s) && s->copy->records.bytes > RECORD_BYTES;
}

/* A key names one body, so any copy can give it. */
static int find_other_body(ph_hub *h, const ph_copy *damaged, ph_key key, ph_key *body) {
  ph_key id = ph__register_id(damaged->reg);
  for (const ph_copy *c = damaged->reg->copies; c; c = c->next) {
    int err = c == damaged ? PH_EDAMAGED : ph__segment_recall(h, id, c->records.seed, key, body);
    if (err != PH_EDAMAGED && err != PH_ENOTFOUND) return err;
  }
  ph_logf(h->env, PH_LOG_WARN,
          "child %.*s has idempotency keys whose replies are damaged in every copy that was read. "
          "Their repetitions will fail",
          (int)id.n, (const char *)id.p);
  *body = (ph_key){"\xc4\x01?", 3}; /* unlike a lost one, it shows that the loss is new */
  return 0;
}

static int add_record(exporter *x, ph_key id, ph_copy *c, const ph_keyed_record *record) {
  ph_db_op op = {.kind = PH_DB_RECORD, .id = id, .a = {record->key, record->key_len}};
  ph_bytes *body = NULL;
  bool is_segment = record->section == PH_SECTION_SEGMENTS;
  /* A restore has no storage to read from, and uses ph_backup_fill_request. */
  bool keeps_stub = is_segment && !ph__segment_body(record) && !x->h->cfg.store->get;
  if (keeps_stub) x->stubbed += ph_segment_length(ph__record_value(record));
  int err = is_segment && !keeps_stub ? ph__segment_read(x->h, c, op.a, &body) : 0;
  op.b = body ? key_of(body) : ph__record_value(record);
  if (err == PH_EDAMAGED) err = find_other_body(x->h, c, op.a, &op.b);
  if (!err) ph_db_w_op(&x->steps[SAVES], &op);
  ph_bytes_unref(x->h->env, body);
  return err;
}

static int add_state(exporter *x, ph_key id, const saved *s) {
  ph_buf *saves = &x->steps[SAVES];
  ph_db_op save = {
      .kind = PH_DB_SAVE, .id = id, .m = s->spec->exactly_once, .a = key_of(s->copy->state)};
  ph_index_iter it = {0};
  const ph_keyed_record *record = ph__keyed_next(&s->copy->records, &it);
  int err = 0;
  do {
    ph_db_w_op(saves, &save);
    ph__fields_write(x->h, &save, s->spec, 0, saves);
    size_t limit = is_paged(s) ? size_of_saves(x) + RECORD_BYTES : SIZE_MAX;
    while (record && !err && size_of_saves(x) < limit) {
      err = add_record(x, id, s->copy, record);
      record = ph__keyed_next(&s->copy->records, &it);
    }
    if (record && !err) err = send_page(x);
  } while (record && !err);
  x->to->states++;
  return err;
}

/* Takes the steps of a running hub. `import` is the operation that this replaces. */
static int add_held_child(exporter *x, const ph_db_op *import, const saved *s) {
  ph_db_op op = {PH_DB_CREATE, import->id, import->m, 0, import->a, import->b};
  if (s->is_static) {
    op.kind = PH_DB_DECLARE;
    op.n = ph__list_version(x->h);
    op.m = ph__static_hash(ph__spec_hash(s->spec));
  }
  ph_db_w_op(&x->steps[CREATES], &op);
  ph_db_w_op(&x->steps[CLAIMS], &(ph_db_op){.kind = PH_DB_CLAIM, .id = op.id});
  int err = has_state(s) ? add_state(x, op.id, s) : 0;
  ph_db_w_op(&x->steps[RELEASES], &(ph_db_op){.kind = PH_DB_RELEASE, .id = op.id, .n = import->n});
  return err;
}

static int add_free_child(exporter *x, const ph_db_op *import, const saved *s) {
  ph_db_w_op(&x->steps[SAVES], import);
  if (has_state(s)) return add_state(x, import->id, s);
  ph_db_w_op(&x->steps[SAVES], &(ph_db_op){.kind = PH_DB_SAVE, .id = import->id});
  return 0;
}

static bool is_replica_of(const ph_copy *c, const ph_copy *other) {
  return c != other && c->kind == other->kind && ph_number_eq(c->num, other->num) &&
         ph__copy_compare(c, other) == 0;
}

/* A sleeper's damage may stay unnoticed until it wakes, so an equal copy from another storage
 * replaces a damaged one. */
static int load_copy(const exporter *x, const ph_row *r, saved *s) {
  const ph_copy *chosen = s->copy;
  int err = ph__copy_load(x->h, s->copy);
  for (ph_copy *c = r->reg->copies; c && err == PH_EDAMAGED; c = c->next)
    if (is_replica_of(c, chosen)) err = ph__copy_load(x->h, s->copy = c);
  if (err == PH_EDAMAGED)
    (void)refuse(x, r,
                 "has damaged records, and no intact replica. If `phub status` reports that too, "
                 "restore a backup, or give the child up with `phub stop ID`");
  return err;
}

static int convert(exporter *x, int64_t format) {
  if (x->format >= format) return 0;
  x->format = format;
  int err = send_page(x);
  ph_db_w_op(&x->steps[0], &(ph_db_op){.kind = PH_DB_CONVERT, .n = format, .m = 1});
  return err ? err : send(x, &x->steps[0]);
}

static int add_child(exporter *x, const ph_row *r, saved *s) {
  int err = has_state(s) ? load_copy(x, r, s) : 0;
  if (!err && has_state(s) && ph__section_count(&s->copy->records, PH_SECTION_SEGMENTS))
    err = convert(x, PH_DB_SEGMENTS_FORMAT);
  if (!err && s->spec->required.p) err = convert(x, PH_DB_LABELS_FORMAT);
  if (err) return err;
  const ph_copy *c = has_state(s) ? s->copy : NULL;
  ph_db_op import = {.kind = PH_DB_IMPORT,
                     .id = {r->id, r->id_len},
                     .n = c && !s->is_static ? ph__due_of(c->wake_at) : PH_DB_RUNS,
                     .m = -x->session,
                     .a = {s->spec->blob, s->spec->blob_len},
                     .b = key_of(s->meta)};
  x->to->children++;
  return s->is_static || is_paged(s) ? add_held_child(x, &import, s)
                                     : add_free_child(x, &import, s);
}

/* The rows may exceed the memory. This hub has no turn in which it would free them. */
static void unload_copy(const exporter *x, ph_copy *c) {
  ph__copy_evict_state(x->h, c);
  ph__copy_evict_bulk(x->h, c);
  ph__sweeps_end(x->h);
}

static int add_row(exporter *x, const ph_row *r) {
  saved s;
  int err = read_child(x, r, &s);
  if (!err && ph__is_stopped(r)) add_stop(x, r);
  if (!err && s.spec) err = add_child(x, r, &s);
  if (may_omit(x, r, err)) return x->to->omit(x->to, (ph_key){r->id, r->id_len});
  if (!err && s.spec && has_state(&s)) unload_copy(x, s.copy);
  bool is_full = ++x->waiting == PH_DB_PAGE ||
                 size_of_saves(x) + ph_buf_size(&x->steps[CREATES]) >= PAGE_BYTES;
  return !err && is_full ? send_page(x) : err;
}

static int send_all(exporter *x) {
  int err = send(x, &x->steps[0]); /* opens the session */
  for (size_t i = 0; i < PH_BUCKETS; i++)
    PH_EACH(const ph_row, r, &x->h->registry.buckets[i], bucket)
      if (!err) err = add_row(x, r);
  if (err || (err = send_page(x))) return err;
  ph_db_w_op(&x->steps[0], &(ph_db_op){.kind = PH_DB_CLOSE, .n = x->session, .m = -1});
  return send(x, &x->steps[0]);
}

int ph_hub_export(ph_hub *h, ph_export *to) {
  exporter x = {.h = h, .to = to, .session = (int64_t)(h->seed >> 2 | 1)};
  for (int i = 0; i < STEPS; i++) ph_buf_init(&x.steps[i], h->env);
  ph_buf_init(&x.request, h->env);
  int err = check(&x);
  if (!err) err = send_all(&x);
  for (int i = 0; i < STEPS; i++) ph_buf_deinit(&x.steps[i]);
  ph_buf_deinit(&x.request);
  return err;
}
