/* Copies of a register's value: how they change, how long they are kept, and how they are sent. */
#include "hub/fields.h"
#include "hub/internal.h"

static uint64_t next_seed(ph_hub *h) {
  return ph_hash64(h->seed + ++h->durable.registers.next_seed);
}

ph_copy *ph__copy_new(ph_hub *h) {
  ph_copy *c = ph_zalloc(h->env, sizeof *c);
  if (c) c->records.seed = next_seed(h);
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
    ph__record_unstored(h, c, x->hash);
}

void ph__copy_keep(ph_hub *h, ph_reg *reg, ph_copy *c) {
  c->reg = reg;
  c->next = reg->copies;
  reg->copies = c;
  h->durable.registers.imports += ph__is_import(c);
  ph__copy_changed(h, c);
  if (c->evicted.bytes) return; /* the storage has all of its records already */
  c->is_loose ? ph__staging_end(h, c) : ph__copy_records_changed(h, c);
}

void ph__copy_drop(ph_hub *h, ph_copy *c) {
  ph_reg *reg = c->reg;
  if (reg->writer && reg->writer->own == c) {
    reg->writer->own = NULL;
    ph__writer_end(h, reg->writer, PH_HANDLE_FENCED);
  }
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
  size_t *imports = &h->durable.registers.imports;
  if (c->reg) *imports -= ph__is_import(c);
  c->kind = (uint8_t)kind;
  if (c->reg) *imports += ph__is_import(c);
  ph__copy_changed(h, c);
}

ph_copy *ph__copy_find(const ph_reg *reg, ph_epoch e) {
  ph_copy *c = reg->copies;
  while (c && (ph__is_import(c) || ph__epoch_compare(c->epoch, e) != 0)) c = c->next;
  return c;
}

int ph__copy_compare(const ph_copy *a, const ph_copy *b) {
  int order = ph__epoch_compare(a->epoch, b->epoch);
  return order ? order : (a->version > b->version) - (a->version < b->version);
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

static void touched(void *ctx, uint64_t hash) {
  const touch *t = ctx;
  if (t->copy->reg) ph__record_unstored(t->h, t->copy, hash);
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
  if (ph__copy_discard_records(h, c)) c->records.seed = next_seed(h);
  ph__copy_forget_fields(h, c);
  ph_bytes_unref(h->env, c->state);
  c->state = NULL;
  c->is_evicted = c->is_damaged = false;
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
  ph_buf *b = &h->durable.scratch;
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
  ph_bytes *lineage = p->lineage.p ? ph_bytes_new(h->env, p->lineage.p, p->lineage.n) : NULL;
  if ((p->lineage.p && !lineage) || ph__copy_update(h, c, state, p->changes) < 0) {
    ph_bytes_unref(h->env, lineage);
    return PH_ENOMEM;
  }
  if (lineage) {
    ph_bytes_unref(h->env, c->lineage);
    c->lineage = lineage;
  }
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

size_t ph__copy_size(const ph_copy *c) {
  if (c->is_evicted) return c->state_len + ph__records_size(c);
  return (c->state ? c->state->len : 0) + ph__records_size(c);
}

size_t ph__size_of_states(const ph_reg *reg) {
  size_t size = 0;
  for (const ph_copy *c = reg->copies; c; c = c->next)
    size += ph__copy_size(c) - ph__records_size(c);
  return size;
}

/* ---- How long they are kept */

static bool is_superseded(const ph_hub *h, const ph_row *r, ph_number num) {
  const ph_ended *e = ph__roster_size(h) ? NULL : ph__ended_find(r, num);
  return e && e->cause == PH_CAUSE_SUPERSEDED;
}

static bool has_tombstone(const ph_reg *reg, ph_number num) {
  const ph_copy *c = reg->copies;
  while (c && !(c->kind == PH_COPY_TOMBSTONE && ph_number_eq(c->num, num))) c = c->next;
  return c != NULL;
}

/* True for an ended child with exactly_once that has no tombstone: see ph__once_pass_on. */
static bool is_passed_on(const ph_reg *reg, ph_number num) {
  static const char end_record[] = "\xc4\x01"
                                   "E";
  const ph_copy *c = reg->copies;
  while (c && !(c->kind == PH_COPY_VALUE && ph_number_eq(c->num, num))) c = c->next;
  return c && ph__keyed_get(&c->records, (ph_key){end_record, sizeof end_record - 1});
}

/* Another start inherits or merges the state if the start was withdrawn or superseded, and if it
 * was a static child whose spec has changed. A tombstone leaves nothing to merge. */
bool ph__is_obsolete(const ph_hub *h, const ph_reg *reg, ph_number num) {
  const ph_row *r = reg->row;
  if (!ph__is_ended(h, num)) return false;
  if (r->live && !ph__roster_size(h) && has_tombstone(reg, num)) return true;
  if (ph__is_withdrawn(r, num)) return false;
  if (r->live && is_superseded(h, r, num)) return false;
  if (r->live && !ph__roster_size(h) && is_passed_on(reg, num)) return false;
  if (!r->live || !r->live->proposed || (r->stopped && ph_number_eq(r->stopped->num, num)))
    return true;
  const ph_claim *last = ph__highest_committed(reg);
  return (last && !ph__is_ended(h, last->num)) || PH_BROKEN(SPEC);
}

static bool is_present(const ph_hub *h, uint64_t id) {
  const ph_peer *p = ph__peer(h, id);
  return p && p->member && !p->dead;
}

/* An absent node may return without its copy, too. */
static bool may_be_last_resort(const ph_hub *h, const ph_copy *import) {
  if (import->kind != PH_COPY_IMPORTED || PH_BROKEN(LAST_RESORT)) return false;
  for (const ph_claim *c = import->reg->claims; c; c = c->next) {
    if (!is_present(h, c->epoch.owner)) return true;
    if (c->epoch.second && !is_present(h, c->epoch.second)) return true;
    if (c->flags & PH_CLAIM_COMMITTED) break;
  }
  return false;
}

static void tidy_import(ph_hub *h, ph_copy *c) {
  const ph_claim *last = ph__highest_committed(c->reg);
  /* The others may know no later claim than the one under which this node wrote the copy. */
  bool has_lost = last && !(last->flags & PH_CLAIM_DELETED) && !ph__is_ended(h, last->num) &&
                  ph__epoch_compare(last->epoch, c->epoch) != 0 && !may_be_last_resort(h, c);
  bool is_unwanted = !c->reg->row->live && ph__is_unattended(c->reg->row);
  if (!has_lost && !is_unwanted && !ph__is_obsolete(h, c->reg, c->num)) return;
  if (c->kind != PH_COPY_CONTESTED || ph__report_copy(h, c, "another cluster has the same child"))
    ph__copy_drop(h, c);
}

/* Without a roster the registry's ended starts serve as tombstones, which are kept for good. */
static void drop_ended(ph_hub *h, ph_reg *reg) {
  for (ph_claim *c = reg->claims, *next; c; c = next) {
    next = c->next;
    ph_copy *copy = ph__copy_find(reg, c->epoch);
    /* The ended numbers of a forgotten requester may go before the orphan's time is over. */
    bool has_expired = copy && copy->is_orphan && !ph__ended_find(reg->row, c->num);
    if (!has_expired && !ph__is_obsolete(h, reg, c->num)) continue;
    bool is_loss = copy && (copy->is_orphan || (copy->may_be_fork && !has_tombstone(reg, c->num)));
    if (is_loss &&
        !ph__report_copy(h, copy, "its start was ended by a node that had not reached this one"))
      continue;
    ph__claim_drop(h, reg, c);
  }
}

/* Without a roster, nothing depends on the claims of a start that no member in view knows. A node
 * that returns with the start also brings its claims. */
static void drop_unknown(ph_hub *h, ph_reg *reg) {
  const ph_row *r = reg->row;
  if (r->live || ph__has_copy(r) || reg->writer || !ph__is_unattended(r)) return;
  while (reg->claims && !ph__is_ended(h, reg->claims->num)) ph__claim_drop(h, reg, reg->claims);
}

static void mark_orphans(const ph_hub *h, const ph_reg *reg) {
  const ph_writer *w = reg->writer;
  for (ph_copy *c = reg->copies; c; c = c->next) {
    bool is_in_use = w && w->own == c && !w->handle->removes;
    bool is_kept = is_superseded(h, reg->row, c->num) || ph__is_withdrawn(reg->row, c->num);
    if (is_in_use ? ph__is_ended(h, c->num) : is_kept) c->is_orphan = true;
  }
}

void ph__copies_tidy(ph_hub *h, ph_reg *reg) {
  /* Until the view is agreed on, a later start that inherits the state may be unknown. */
  bool knows_starts = h->durable.roster.number && (h->view.agreed || reg->writer);
  if (!ph__roster_size(h)) mark_orphans(h, reg);
  if (knows_starts && !ph__roster_size(h)) drop_unknown(h, reg);
  if (knows_starts && !ph__roster_size(h) && !PH_BROKEN(ENDED_STATES)) drop_ended(h, reg);
  for (ph_copy *c = reg->copies, *next; c; c = next) {
    next = c->next;
    if (ph__is_import(c)) tidy_import(h, c);
  }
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
  PH_ASSERT(!records || c->evicted.bytes == 0);
  ph__w_copy_fields(h, b, c);
  ph_w_map(&b->body, records ? (uint32_t)ph__keyed_count(&c->records) : 0);
  if (records) ph__keyed_write(&c->records, &b->body);
}

int ph__r_bytes(ph_reader *r, ph_key *out) {
  const uint8_t *p = NULL;
  out->n = 0;
  int err = ph_r_is_nil(r) ? 0 : ph_r_bin(r, &p, &out->n, UINT32_MAX);
  out->p = p;
  return err;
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

void ph__w_patch(ph_buf *b, const ph_patch *p) {
  ph_w_uint(b, p->from);
  ph_w_uint(b, p->to);
  ph_w_uint(b, p->wake_at);
  ph_w_bool(b, p->may_be_fork);
  ph_w_uint(b, p->head);
  ph_w_uint(b, p->tail);
  ph__w_bytes(b, p->middle.p, p->middle.n);
  ph__w_bytes(b, p->changes.p, p->changes.n);
  ph__w_bytes(b, p->lineage.p, p->lineage.n);
}

int ph__r_patch(ph_reader *r, ph_patch *out) {
  ph_lineage parsed;
  if (ph_r_uint(r, &out->from) || ph_r_uint(r, &out->to) || ph_r_uint(r, &out->wake_at) ||
      ph_r_bool(r, &out->may_be_fork) || ph_r_u32(r, &out->head) || ph_r_u32(r, &out->tail) ||
      ph__r_bytes(r, &out->middle) || ph__r_bytes(r, &out->changes) ||
      ph__r_bytes(r, &out->lineage))
    return PH_EMALFORMED;
  return ph__keyed_check(out->changes) ? PH_EMALFORMED : ph__lineage_parse(out->lineage, &parsed);
}
