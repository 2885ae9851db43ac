/* Copies of a register's value: how they change, and how they are sent. */
#include "hub/host/fields.h"
#include "hub/internal.h"

/* Each change of a spec adds one to its start's clock. A horizon leaves room for this many. */
enum { SPEC_CHANGES = 1 << 16 };

uint64_t ph__next_seed(ph_hub *h) {
  return ph_hash64(h->seed + ++h->durable.registers.next_seed);
}

ph_copy *ph__copy_new(ph_hub *h) {
  ph_copy *c = ph_zalloc(h->env, sizeof *c);
  if (c) c->records.seed = ph__next_seed(h);
  return c;
}

void ph__copy_free(ph_hub *h, ph_copy *c) {
  if (!c) return;
  PH_ASSERT(!c->reg);
  if (c->is_loose) ph__staging_end(h, c);
  ph_spec_unref(&h->specs, c->spec);
  ph_bytes_unref(h->env, c->meta);
  ph_bytes_unref(h->env, c->delta);
  ph_bytes_unref(h->env, c->state);
  ph_bytes_unref(h->env, c->fields);
  ph_bytes_unref(h->env, c->lineage);
  ph__release_records(h, &c->records);
  ph_free(h->env, c);
}

void ph__copy_changed(ph_hub *h, const ph_copy *c) {
  if (c->reg) ph__unstored(h, PH_RECORD_COPIES, c->reg->row->id, c->reg->row->id_len);
}

void ph__copy_records_changed(ph_hub *h, const ph_copy *c) {
  ph_index_iter it = {0};
  if (!c->reg || !h->registry.unstored.noted) return;
  for (const ph_keyed_record *x; (x = ph__keyed_next(&c->records, &it));)
    ph__record_unstored(h, ph__register_id(c->reg), c->records.seed, x);
}

/* Raises this node's horizon beyond the starts of the import's child.
 * If a damaged storage has lost the start, the current time is used instead of its clock. */
void ph__horizon_cover(ph_hub *h, const ph_copy *c) {
  if (!ph__is_import(c)) return;
  ph_row *r = c->reg->row;
  uint64_t latest = ph__intent_find(r, c->num) ? 0 : ph__clock(h);
  for (const ph_intent *in = r->live; in; in = in->next)
    if (in->clock > latest) latest = in->clock;
  uint64_t *horizon = &h->durable.registers.horizon;
  if (latest + SPEC_CHANGES > *horizon) *horizon = latest + SPEC_CHANGES;
}

static void count_import(ph_hub *h, const ph_copy *c) {
  if (!ph__is_import(c)) return;
  ph_registers *table = &h->durable.registers;
  if (table->imports++ == 0) table->horizon = PH_NO_HORIZON;
  ph__horizon_cover(h, c);
}

void ph__copy_keep(ph_hub *h, ph_reg *reg, ph_copy *c) {
  c->reg = reg;
  c->next = reg->copies;
  reg->copies = c;
  count_import(h, c);
  ph__copy_changed(h, c);
  if (c->evicted.bytes) return; /* the storage has all of its records already */
  c->is_loose ? ph__staging_end(h, c) : ph__copy_records_changed(h, c);
}

void ph__copy_drop(ph_hub *h, ph_copy *c) {
  ph_reg *reg = c->reg;
  if (reg->writer) h->durable.events->copy_dropped(h, reg->writer, c);
  ph__copy_changed(h, c);
  (void)ph__copy_discard_records(h, c);
  ph_copy **at = &reg->copies;
  while (*at != c) at = &(*at)->next;
  *at = c->next;
  c->reg = NULL;
  h->durable.registers.imports -= ph__is_import(c);
  ph__copy_free(h, c);
  ph__row_dirty(h, reg->row);
}

/* The seed goes along, so the storage keeps the records as they are. */
void ph__copy_succeed(ph_hub *h, ph_copy *c, ph_copy *old) {
  PH_ASSERT(ph__keyed_count(&c->records) == 0);
  ph_keyed none = c->records;
  c->records = old->records;
  c->evicted = old->evicted;
  c->keeps_summary = old->keeps_summary;
  old->records = none;
  old->evicted = (ph_bulk){0};
  ph__copy_drop(h, old);
}

void ph__copy_set_kind(ph_hub *h, ph_copy *c, ph_copy_kind kind) {
  if (c->reg) h->durable.registers.imports -= ph__is_import(c);
  c->kind = kind;
  if (c->reg) count_import(h, c);
  ph__copy_changed(h, c);
}

ph_copy *ph__copy_find(const ph_reg *reg, ph_epoch e) {
  ph_copy *c = reg->copies;
  while (c && (ph__is_import(c) || ph__epoch_compare(c->epoch, e) != 0)) c = c->next;
  return c;
}

ph_copy *ph__copy_by_seed(const ph_reg *reg, uint64_t seed) {
  ph_copy *c = reg ? reg->copies : NULL;
  while (c && c->records.seed != seed) c = c->next;
  return c;
}

/* ---- Fields */

bool ph__is_actor(const ph_spec *spec) {
  return ph_same(spec->module, spec->module_len, PH_ACTOR_MODULE, sizeof PH_ACTOR_MODULE - 1);
}

int ph__copy_cache_fields(ph_hub *h, ph_copy *c) {
  if (c->has_fields) return 0;
  int err = ph__copy_load_state(h, c);
  if (!err && c->state)
    err = ph_fields_pack(h->env, (ph_key){c->state->data, c->state->len}, &c->fields);
  c->has_fields = !err;
  return err;
}

void ph__copy_forget_fields(ph_hub *h, ph_copy *c) {
  ph_bytes_unref(h->env, c->fields);
  c->fields = NULL;
  c->has_fields = false;
}

/* ---- Values */

typedef struct touch {
  ph_hub *h;
  const ph_copy *copy;
} touch;

static void touched(void *ctx, const ph_keyed_record *x) {
  const touch *t = ctx;
  const ph_copy *c = t->copy;
  if (c->reg) ph__record_unstored(t->h, ph__register_id(c->reg), c->records.seed, x);
}

int ph__copy_update(ph_hub *h, ph_copy *c, ph_key state, ph_key changes) {
  PH_ASSERT(changes.n == 0 || c->evicted.bytes == 0);
  /* Nearly all states have the length that they had before. */
  bool in_place = state.p && c->state && c->state->refs == 1 && c->state->len == state.n;
  ph_bytes *next = state.p && !in_place ? ph_bytes_new(h->env, state.p, state.n) : NULL;
  if (state.p && !in_place && !next) return PH_ENOMEM;
  int changed =
      changes.n ? ph__keyed_apply(h->env, &c->records, changes, touched, &(touch){h, c}) : 0;
  if (changed < 0) {
    ph_bytes_unref(h->env, next);
    return changed;
  }
  if (state.p && c->has_fields) ph__copy_forget_fields(h, c);
  if (in_place) memmove(c->state->data, state.p, state.n);
  if (next) {
    ph_bytes_unref(h->env, c->state);
    c->state = next;
    c->is_evicted = false;
  }
  if (!changed && !state.p) return 0;
  ph__copy_changed(h, c);
  return 1;
}

void ph__copy_erase(ph_hub *h, ph_copy *c) {
  if (ph__copy_discard_records(h, c)) c->records.seed = ph__next_seed(h);
  ph__copy_forget_fields(h, c);
  ph_bytes_unref(h->env, c->state);
  c->state = NULL;
  c->is_evicted = false;
  ph__copy_set_health(c, PH_COPY_INTACT);
  c->wake_at = 0;
  ph__copy_changed(h, c);
}

bool ph__copy_mark(ph_hub *h, ph_copy *c, uint64_t wake_at) {
  if (c->wake_at == wake_at) return false;
  c->wake_at = wake_at;
  h->durable.registers.has_marks = true;
  ph__copy_changed(h, c);
  return true;
}

/* The new state is in the hub's scratch buffer. */
static int patch_state(ph_hub *h, const ph_bytes *old, const ph_patch *p, ph_key *out) {
  if (!old || (uint64_t)p->head + p->tail > old->len) return PH_EMALFORMED;
  ph_buf *b = &h->durable.registers.scratch;
  ph_buf_reset(b);
  ph_w_raw(b, old->data, p->head);
  ph_w_raw(b, p->middle.p, p->middle.n);
  ph_w_raw(b, old->data + old->len - p->tail, p->tail);
  *out = (ph_key){ph_buf_at(b), ph_buf_size(b)};
  return b->oom ? PH_ENOMEM : ph_value_check(out->p, out->n) ? PH_EMALFORMED : 0;
}

int ph__copy_patch(ph_hub *h, ph_copy *c, const ph_patch *p) {
  ph_key state = {0};
  int err = p->middle.p ? patch_state(h, c->state, p, &state) : 0;
  if (err) return err;
  if (ph__copy_update(h, c, state, p->changes) < 0) return PH_ENOMEM;
  if (c->version != p->to && !state.p) ph__copy_changed(h, c);
  c->version = p->to;
  c->may_be_fork = p->may_be_fork;
  (void)ph__copy_mark(h, c, p->wake_at);
  return 0;
}

ph_bytes *ph__copy_read(ph_hub *h, ph_copy *c) {
  if (ph__copy_load_state(h, c)) return NULL;
  if (ph__keyed_count(&c->records) == 0) return ph_bytes_ref(c->state);
  return ph__keyed_join(h->env, (ph_key){c->state->data, c->state->len}, &c->records);
}

size_t ph__size_of_states(const ph_reg *reg) {
  size_t size = 0;
  for (const ph_copy *c = reg->copies; c; c = c->next)
    size += ph__copy_size(c) - ph__records_size(c);
  return size;
}

/* ---- In rows: epoch, version, since, start, kind, the sleep mark if the kind has HAS_MARK, spec,
 * metadata, lineage, state, records */

enum { KIND = 7, HAS_MARK = 8, MAY_BE_FORK = 16 }; /* bits of the kind's field */

static void w_bytes(ph_buf *b, const ph_bytes *x) {
  ph__w_bytes(b, x ? x->data : NULL, x ? x->len : 0);
}

void ph__w_copy_fields(ph_hub *h, ph_batch *b, const ph_copy *c) {
  ph_buf *body = &b->body;
  PH_ASSERT(!c->is_evicted);
  ph__w_epoch(body, c->epoch);
  ph_w_uint(body, c->version);
  ph_w_uint(body, c->since);
  ph__w_number(b, c->num);
  ph_w_uint(body, c->kind | (c->wake_at ? HAS_MARK : 0) | (c->may_be_fork ? MAY_BE_FORK : 0));
  if (c->wake_at) ph_w_uint(body, c->wake_at);
  if (c->spec)
    ph_w_uint(body, ph__batch_spec(h, b, c->spec));
  else
    ph_w_nil(body);
  w_bytes(body, c->meta);
  w_bytes(body, c->lineage);
  w_bytes(body, c->state);
}

void ph__w_copy(ph_hub *h, ph_batch *b, const ph_copy *c, bool records) {
  PH_ASSERT(!records || (c->evicted.bytes == 0 && ph__evicted_body_bytes(&c->records) == 0));
  ph__w_copy_fields(h, b, c);
  ph_w_map(&b->body, records ? (uint32_t)ph__keyed_count(&c->records) : 0);
  if (records) ph__keyed_write(&c->records, &b->body);
}

static int read_records(ph_reader *r, ph_key *out) {
  uint32_t count;
  if (ph_r_map(r, &count)) return PH_EMALFORMED;
  const uint8_t *first = r->p;
  for (uint64_t i = 0; i < 2 * (uint64_t)count; i++)
    if (ph_r_skip(r)) return PH_EMALFORMED;
  *out = (ph_key){first, (size_t)(r->p - first)};
  return ph__keyed_check(*out);
}

static int read_copy(ph_hub *h, ph_rows *in, ph_copy *c) {
  ph_reader *r = &in->r;
  ph_spec *spec = NULL;
  ph_key lineage, state, records;
  ph_lineage parsed;
  uint64_t kind, wake_at = 0;
  if (ph__r_epoch(h, r, &c->epoch) || ph_r_uint(r, &c->version) || ph_r_uint(r, &c->since) ||
      ph__r_number(in, &c->num) || ph_r_uint(r, &kind) ||
      (kind & ~(uint64_t)(HAS_MARK | MAY_BE_FORK)) > PH_COPY_CONTESTED ||
      (kind & HAS_MARK && ph_r_uint(r, &wake_at)) || (!ph_r_is_nil(r) && ph__r_spec(in, &spec)))
    return PH_EMALFORMED;
  c->kind = kind & KIND;
  c->may_be_fork = kind & MAY_BE_FORK;
  (void)ph__copy_mark(h, c, wake_at);
  c->spec = ph_spec_ref(spec);
  int err = ph__r_meta(h, r, &c->meta);
  if (err) return err;
  if (ph__r_bytes(r, &lineage) || ph__lineage_parse(lineage, &parsed) || ph__r_bytes(r, &state) ||
      (state.p && ph_value_check(state.p, state.n)) || read_records(r, &records))
    return PH_EMALFORMED;
  if (lineage.p && !(c->lineage = ph_bytes_new(h->env, lineage.p, lineage.n))) return PH_ENOMEM;
  return ph__copy_update(h, c, state, records) < 0 ? PH_ENOMEM : 0;
}

int ph__r_copy(ph_hub *h, ph_rows *in, ph_copy **out) {
  ph_copy *c = ph__copy_new(h);
  int err = c ? read_copy(h, in, c) : PH_ENOMEM;
  if (err) ph__copy_free(h, c);
  *out = err ? NULL : c;
  return err;
}
