/* The records that storage format 2 adds. Each value is one message, of a type that only storages
 * have. Later releases must go on reading them: see doc/operations/storage.md. */

#include "hub/internal.h"

/* States of format 1 stay as they are until the cluster is founded: see format_1.h. */
unsigned ph__storage_format(const ph_hub *h) {
  /* 0.10.0 ignores a required release above its own. It would take newer records for damage. */
  if (ph_hub_refuses_before(h, PH_RELEASE_0_11)) return PH_LABELS_FORMAT;
  return h->durable.cluster.id ? PH_SEGMENTS_FORMAT : 1;
}

/* ---- Names */

static size_t name_record(const ph_copy *c, uint64_t hash, char out[PH_RECORD_NAME]) {
  return ph__name_keyed(c->records.seed, hash, ph__register_id(c->reg), out);
}

void ph__record_unstored(ph_hub *h, ph_key id, uint64_t seed, const ph_keyed_record *x) {
  char name[PH_RECORD_NAME];
  if (!h->registry.unstored.noted) return;
  size_t n = ph__name_keyed(seed, x->hash, id, name);
  ph__unstored(h, PH_RECORD_KEYED, name, n);
  if (x->section != PH_SECTION_SEGMENTS) return;
  h->durable.registers.has_segments = true;
  if (!x->used || ph__segment_body(x)) ph__unstored(h, PH_RECORD_SEGMENT, name, n);
}

ph_keyed *ph__records_by_seed(ph_hub *h, ph_key id, uint64_t seed) {
  ph_copy *c = ph__copy_by_seed(ph__register_find(h, id), seed);
  ph_keyed *records = c ? &c->records : ph__cached_records(h, id, seed);
  if (!records) (void)ph__loose_records(h, seed, &records);
  return records;
}

void ph__each_segment(const ph_keyed *k, ph_key id, ph_record_fn *each, void *ctx) {
  char name[PH_RECORD_NAME];
  ph_index_iter it = {0};
  for (const ph_keyed_record *x; (x = ph__section_next(k, PH_SECTION_SEGMENTS, &it));) {
    ph_record_kind kind = ph__segment_body(x) ? PH_RECORD_SEGMENT : PH_RECORD_EVICTED_SEGMENT;
    each(ctx, kind, name, ph__name_keyed(k->seed, x->hash, id, name));
  }
}

/* The store carries an evicted bulk over, since all bulks may not fit into memory. It leaves out
 * damaged records, which the copy's summary then shows. */
static void each_keyed(ph_copy *c, ph_record_fn *each, void *ctx) {
  char name[PH_RECORD_NAME];
  ph_index_iter it = {0};
  if (c->evicted.bytes) {
    c->keeps_summary = true;
    each(ctx, PH_RECORD_EVICTED, name, name_record(c, 0, name));
  }
  for (const ph_keyed_record *x; (x = ph__keyed_next(&c->records, &it));)
    each(ctx, PH_RECORD_KEYED, name, name_record(c, x->hash, name));
  ph__each_segment(&c->records, ph__register_id(c->reg), each, ctx);
}

void ph__durable_each_record(ph_hub *h, ph_record_fn *each, void *ctx) {
  if (!PH_BROKEN(CACHE_REWRITE)) ph__caches_forget(h); /* the new files leave them out */
  if (!h->durable.cluster.id) return;
  each(ctx, PH_RECORD_CLUSTER, "", 0);
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    for (ph_copy *c = reg->copies; c; c = c->next) each_keyed(c, each, ctx);
    if (reg->claims) each(ctx, PH_RECORD_CLAIMS, reg->row->id, reg->row->id_len);
    if (reg->copies) each(ctx, PH_RECORD_COPIES, reg->row->id, reg->row->id_len);
  }
  ph__loose_each(h, each, ctx);
  ph__discarded_each(h, each, ctx);
}

/* ---- Summaries
 *
 * A stored copy's map of records is empty, since each has a record of its own. A sleeper with a
 * sizeable bulk has a summary there instead: all of its other records, and one that describes the
 * bulk. A node that starts then needs none of the copy's keyed records. */

enum { SUMMARY_LEAST_BULK = 256, SUMMARY_MOST = 4096 }; /* bytes */
static const ph_key BULK_KEY = {"\xc4\x01#", 3};

static ph_bulk bulk_to_summarise(const ph_hub *h, const ph_copy *c) {
  if (c->keeps_summary) return c->evicted;
  if (!c->wake_at || h->cfg.store->format < 3) return (ph_bulk){0};
  ph_bulk bulk = c->evicted.bytes ? c->evicted : ph__bulk_of(&c->records);
  bool pays = bulk.bytes >= SUMMARY_LEAST_BULK && ph__records_size(c) - bulk.bytes <= SUMMARY_MOST;
  return pays ? bulk : (ph_bulk){0};
}

static void write_summary(const ph_hub *h, const ph_copy *c, ph_buf *b) {
  ph_bulk bulk = bulk_to_summarise(h, c);
  ph_w_map(b, bulk.bytes ? 1 + (uint32_t)ph__count_without_bulk(&c->records) : 0);
  if (!bulk.bytes) return;
  ph__write_without_bulk(&c->records, b);
  ph_w_raw(b, BULK_KEY.p, BULK_KEY.n);
  ph_w_array(b, 2);
  ph_w_uint(b, bulk.bytes);
  ph_w_uint(b, bulk.digest);
}

/* Gives a copy that was just read its stored seed, and the records of its summary. */
static int take_summary(ph_hub *h, ph_copy *c, uint64_t seed) {
  ph_keyed summary = c->records;
  const ph_keyed_record *bulk = ph__keyed_get(&summary, BULK_KEY);
  ph_buf *changes = &h->durable.registers.scratch;
  ph_reader r;
  uint32_t fields;
  int err = 0;
  c->records = (ph_keyed){.seed = seed};
  ph_buf_reset(changes);
  if (bulk) {
    ph_reader_init(&r, ph__record_value(bulk).p, ph__record_value(bulk).n);
    if (ph_r_array(&r, &fields) || ph_r_uint(&r, &c->evicted.bytes) ||
        ph_r_uint(&r, &c->evicted.digest))
      err = PH_EMALFORMED;
    ph__write_without_bulk(&summary, changes);
    ph_w_raw(changes, BULK_KEY.p, BULK_KEY.n);
    ph_w_nil(changes);
  }
  c->keeps_summary = c->evicted.bytes != 0;
  ph__keyed_clear(h->env, &summary);
  ph_key packed = {ph_buf_at(changes), ph_buf_size(changes)};
  if (changes->oom || ph__keyed_apply(h->env, &c->records, packed, NULL, NULL) < 0)
    return PH_ENOMEM;
  return err;
}

bool ph__needs_keyed(ph_hub *h, ph_key id) {
  const ph_reg *reg = ph__register_find(h, id);
  for (const ph_copy *c = reg ? reg->copies : NULL; c; c = c->next)
    if (!c->keeps_summary && !c->is_loose) return true;
  if (!reg || !reg->copies) return true;
  ph__note(h, "a start leaves out a sleeper's records", reg->row);
  return false;
}

/* ---- Written */

void ph__stored_head(const ph_hub *h, ph_buf *b, uint64_t type, uint32_t fields) {
  ph_w_array(b, 2 + fields);
  ph_w_uint(b, type);
  ph_w_str(b, h->id, h->id_len);
}

/* False: its state cannot be read. An evicted state does not stay, since all may be written. */
static bool pack_copy(ph_hub *h, ph_batch *b, ph_copy *c) {
  bool was_evicted = c->is_evicted;
  if (ph__copy_load_state(h, c)) return false;
  ph_w_str(&b->body, c->reg->row->id, c->reg->row->id_len);
  ph_w_uint(&b->body, c->records.seed);
  ph__w_copy_fields(h, b, c);
  write_summary(h, c, &b->body);
  if (was_evicted) ph__copy_evict_state(h, c);
  return true;
}

static void pack_rows(ph_hub *h, const ph_reg *reg, uint64_t type, ph_buf *value) {
  ph_batch *b = ph__batch(h, &h->durable.registers.stored_rows, type);
  if (!b) {
    value->oom = true;
    return;
  }
  b->type = type;
  if (type == PH_S_CLAIMS) {
    ph_w_str(&b->body, reg->row->id, reg->row->id_len);
    ph__w_claims(b, reg, NULL, PH_CLAIM_SHARED | PH_CLAIM_WITNESSED);
  }
  for (ph_copy *c = type == PH_S_COPIES ? reg->copies : NULL; c; c = c->next)
    value->oom |= !pack_copy(h, b, c);
  ph__w_batch(h, b, value);
  ph__batch_reset(h, b);
}

static void pack_mark(const ph_hub *h, ph_key id, uint64_t seed, bool is_cache, ph_buf *b) {
  ph__stored_head(h, b, PH_S_LOOSE, 2 + (is_cache ? PH_CACHE_MARK_FIELDS : 0));
  ph_w_str(b, id.p, id.n);
  ph_w_uint(b, seed);
  if (is_cache) ph__w_cache_mark(h, id, b);
}

static void pack_keyed(ph_hub *h, const char *name, size_t n, ph_buf *b) {
  ph_key id = {name + 2 * PH_SERIAL, n - 2 * PH_SERIAL};
  uint64_t seed = ph__named_serial(name), hash = ph__named_serial(name + PH_SERIAL);
  const ph_copy *c = ph__copy_by_seed(ph__register_find(h, id), seed);
  if (hash == PH_LOOSE_MARK) {
    bool is_cache = !c && ph__cached_records(h, id, seed);
    bool is_loose = is_cache || (!c && ph__loose_records(h, seed, &(ph_keyed *){NULL}));
    if (is_loose) pack_mark(h, id, seed, is_cache, b);
    return;
  }
  const ph_keyed *records = c ? &c->records : ph__records_by_seed(h, id, seed);
  const ph_keyed_record *x = records ? ph__keyed_by_hash(records, hash) : NULL;
  PH_ASSERT(x || !c || !c->evicted.bytes); /* or this would delete an evicted record */
  if (!x) return;
  ph__stored_head(h, b, PH_S_KEYED, 4);
  ph_w_str(b, id.p, id.n);
  ph_w_uint(b, seed);
  ph_w_raw(b, x->key, x->key_len);
  ph_w_raw(b, ph__record_value(x).p, ph__record_value(x).n);
}

void ph__store_pack(ph_hub *h, ph_record_kind kind, const char *name, size_t n, ph_buf *value) {
  bool by_id = kind == PH_RECORD_CLAIMS || kind == PH_RECORD_COPIES;
  const ph_reg *reg = by_id ? ph__register_find(h, (ph_key){name, n}) : NULL;
  const ph_bytes *state = kind == PH_RECORD_DISCARDED ? ph__discarded_state(h, name, n) : NULL;
  if (kind == PH_RECORD_CLAIMS && reg && reg->claims) pack_rows(h, reg, PH_S_CLAIMS, value);
  if (kind == PH_RECORD_COPIES && reg && reg->copies) pack_rows(h, reg, PH_S_COPIES, value);
  if (kind == PH_RECORD_KEYED) pack_keyed(h, name, n, value);
  if (kind == PH_RECORD_SEGMENT) ph__segment_pack(h, name, n, value);
  if (state) ph_w_raw(value, state->data, state->len);
}

/* ---- Read, in any order */

static int read_register(ph_hub *h, ph_reader *r, ph_reg **out) {
  const char *id;
  size_t n;
  if (ph_r_str(r, &id, &n, PH_MAX_ID) || n == 0) return PH_EMALFORMED;
  *out = ph__register_get(h, (ph_key){id, n});
  return *out ? 0 : PH_ENOMEM;
}

static int read_claims(ph_hub *h, ph_member *, ph_rows *in) {
  ph_reg *reg;
  uint32_t count;
  int err = read_register(h, &in->r, &reg);
  if (!err && ph_r_u32(&in->r, &count)) err = PH_EMALFORMED;
  for (ph_claim c; !err && count-- > 0;)
    err = ph__r_claim(h, in, &c) ? PH_EMALFORMED : ph__claim_insert(h, reg, &c);
  return err;
}

/* Records that were read before their copy wait in one that has nothing else. */
static int read_copy(ph_hub *h, ph_member *, ph_rows *in) {
  ph_reg *reg;
  ph_copy *c;
  uint64_t seed;
  int err = read_register(h, &in->r, &reg);
  if (err || (err = ph_r_uint(&in->r, &seed)) || (err = ph__r_copy(h, in, &c))) return err;
  ph_copy *early = ph__copy_by_seed(reg, seed);
  if ((err = take_summary(h, c, seed))) {
    ph__copy_free(h, c);
    return err;
  }
  if (early && !c->keeps_summary) {
    c->records = early->records;
    c->evicted = early->evicted;
    early->records = (ph_keyed){0};
  }
  if (early) ph__copy_drop(h, early);
  ph__copy_keep(h, reg, c);
  ph__copy_evict_state(h, c);
  return 0;
}

/* A backup reads each bulk when it needs it, also that of a child that is awake. */
static int add_without_bulk(ph_hub *h, ph_copy *c, ph_key change) {
  if (c->keeps_summary) return 0;
  if (!ph__is_in_bulk(change))
    return ph__keyed_apply(h->env, &c->records, change, NULL, NULL) < 0 ? PH_ENOMEM : 0;
  ph__bulk_add(&c->evicted, c->records.seed, change);
  return 0;
}

static int read_keyed(ph_hub *h, ph_reader *r, bool is_mark) {
  ph_reg *reg;
  uint64_t seed;
  int err = read_register(h, r, &reg);
  if (err || (err = ph_r_uint(r, &seed))) return err;
  ph_key change = {r->p, ph_reader_left(r)};
  ph_copy *c = ph__copy_by_seed(reg, seed);
  if (ph__keyed_check(change)) return PH_EMALFORMED;
  if (!c) {
    if (!(c = ph__copy_new(h))) return PH_ENOMEM;
    c->records.seed = seed;
    ph__copy_keep(h, reg, c);
  }
  if (is_mark && c->epoch.owner) return PH_EMALFORMED;
  if (is_mark) ph__r_cache_mark(h, ph__register_id(reg), seed, change);
  c->is_loose |= is_mark;
  bool ignores_seed = PH_BROKEN(CACHE_BACKUP) && h->cfg.store->is_snapshot && !is_mark;
  while (ignores_seed && c->next) c = c->next;
  if (c->is_loose) return 0; /* an erasure needs only the seed */
  if (h->cfg.store->is_snapshot && h->cfg.store->get) return add_without_bulk(h, c, change);
  if (c->evicted.bytes) return 0; /* its summary stands for the record */
  return ph__copy_update(h, c, (ph_key){0}, change) < 0 ? PH_ENOMEM : 0;
}

int ph__store_read(ph_hub *h, uint64_t type, ph_reader *r) {
  switch (type) {
  case PH_S_CLAIMS:
    return ph__rows_each(h, &h->self, read_claims, r);
  case PH_S_COPIES:
    return ph__rows_each(h, &h->self, read_copy, r);
  case PH_S_KEYED:
  case PH_S_LOOSE:
    return read_keyed(h, r, type == PH_S_LOOSE);
  default:
    return PH_EMALFORMED;
  }
}

/* ---- Read again */

/* 1: the next row is the wanted copy, and *out is its state. */
static int read_state(ph_hub *h, ph_rows *in, const ph_copy *wanted, ph_bytes **out) {
  uint64_t seed;
  ph_copy *c;
  if (ph_r_skip(&in->r) || ph_r_uint(&in->r, &seed)) return PH_EMALFORMED;
  int err = ph__r_copy(h, in, &c);
  if (err) return err;
  bool has_state = seed == wanted->records.seed && c->state;
  *out =
      has_state && ph__state_hash(c->state) == wanted->state_hash ? ph_bytes_ref(c->state) : NULL;
  ph__copy_free(h, c);
  return *out != NULL;
}

static int state_in(ph_hub *h, ph_store *store, const ph_copy *c, ph_bytes **out) {
  char key[1 + PH_RECORD_NAME];
  ph_key id = ph__register_id(c->reg), value;
  ph_reader r;
  ph_rows in;
  uint32_t fields;
  int found = store->get(store, ph__record_key(PH_RECORD_COPIES, id.p, id.n, key), &value);
  if (found <= 0) return found ? found : PH_EDAMAGED;
  ph_reader_init(&r, value.p, value.n);
  if (ph_r_array(&r, &fields) || ph_r_skip(&r) || ph_r_skip(&r)) return PH_EDAMAGED;
  found = ph__rows_read(h, &r, &in);
  while (!found && ph__rows_next(&in) > 0) found = read_state(h, &in, c, out);
  ph__rows_free(h, &in);
  return found > 0 ? 0 : found == PH_ENOMEM ? found : PH_EDAMAGED;
}

int ph__stored_state(ph_hub *h, const ph_copy *c, ph_bytes **out) {
  int err = h->cfg.store ? PH_EDAMAGED : PH_ENOTALIVE;
  for (ph_store *store = h->cfg.store; store && err == PH_EDAMAGED; store = store->next)
    err = state_in(h, store, c, out);
  return err;
}

typedef struct bulk_reader {
  const ph_env *env;
  uint64_t seed;
  ph_bulk found;
  ph_keyed *out;    /* NULL: the records are only checked */
  ph_buf *segments; /* gets their keys; may be NULL */
} bulk_reader;

int ph__stored_change(ph_key value, ph_key *change) {
  enum { FIELDS_BEFORE_KEY = 4 }; /* type, hub, child and seed */
  ph_reader r;
  uint32_t fields;
  ph_reader_init(&r, value.p, value.n);
  int err = ph_r_array(&r, &fields);
  for (int i = 0; i < FIELDS_BEFORE_KEY && !err; i++) err = ph_r_skip(&r);
  *change = (ph_key){r.p, ph_reader_left(&r)};
  return err || ph__keyed_check(*change) ? PH_EDAMAGED : 0;
}

static int read_into_bulk(void *ctx, ph_key value) {
  bulk_reader *x = ctx;
  ph_key change;
  if (ph__stored_change(value, &change)) return PH_EDAMAGED;
  if (!ph__is_in_bulk(change)) return 0;
  ph__bulk_add(&x->found, x->seed, change);
  ph_keyed_change record;
  if (x->segments && ph__keyed_take_change(&(ph_key){change.p, change.n}, &record) &&
      ph_is_segment_key(record.key))
    return ph_buf_append(x->segments, record.key.p, record.key.n);
  if (!x->out) return 0;
  return ph__keyed_apply(x->env, x->out, change, NULL, NULL) < 0 ? PH_ENOMEM : 0;
}

static int bulk_in(ph_hub *h, ph_store *store, const ph_copy *c, ph_keyed *out, ph_buf *segments) {
  bulk_reader x = {.env = h->env, .seed = c->records.seed, .out = out, .segments = segments};
  if (out) ph__release_records(h, out);
  int err = store->get_keyed(store, x.seed, ph__register_id(c->reg), read_into_bulk, &x);
  if (err || !c->evicted.bytes) return err;
  return x.found.bytes == c->evicted.bytes && x.found.digest == c->evicted.digest ? 0 : PH_EDAMAGED;
}

int ph__stored_keyed_check(ph_hub *h, const ph_copy *c, ph_buf *segments) {
  return bulk_in(h, h->cfg.store, c, NULL, segments);
}

int ph__stored_bulk(ph_hub *h, const ph_copy *c, ph_keyed *out) {
  int err = h->cfg.store ? PH_EDAMAGED : PH_ENOTALIVE;
  for (ph_store *store = h->cfg.store; store && err == PH_EDAMAGED; store = store->next)
    err = bulk_in(h, store, c, out, NULL);
  return err;
}

/* ---- All is read */

/* After a crash, the disk of a lazy node may lack writes that the node had acknowledged. */
static void forget_witness(ph_hub *h, ph_reg *reg) {
  for (ph_claim *c = reg->claims; c; c = c->next) {
    if (!(c->flags & PH_CLAIM_WITNESSED)) continue;
    c->flags &= (uint8_t)~PH_CLAIM_WITNESSED;
    if (c->flags & (PH_CLAIM_LAZY_OWNER | PH_CLAIM_LAZY_SECOND))
      ph__unstored(h, PH_RECORD_CLAIMS, reg->row->id, reg->row->id_len);
  }
}

static void drop_loose(ph_hub *h, const ph_reg *reg) {
  for (ph_copy *c = reg->copies, *next; c; c = next) {
    next = c->next;
    if (!c->is_loose) continue;
    ph__note(h, "a storage has loose records", reg->row);
    ph__copy_drop(h, c);
  }
}

int ph__store_loaded(ph_hub *h) {
  h->durable.registers.horizon = PH_NO_HORIZON; /* copies may have been read before their starts */
  for (ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    if (!h->durable.cluster.id) return PH_EDAMAGED;
    drop_loose(h, reg);
    for (const ph_copy *c = reg->copies; c; c = c->next)
      if (!c->epoch.owner || (!ph__is_import(c) && !ph__claim_find(reg, c->epoch)))
        return PH_EDAMAGED;
    for (ph_copy *c = reg->copies; c; c = c->next) {
      ph__horizon_cover(h, c);
      ph__copy_evict_bulk(h, c);
    }
    if (!h->durable.cluster.was_closed && !h->cfg.store->is_snapshot) forget_witness(h, reg);
  }
  return 0;
}
