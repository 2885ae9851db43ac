/* A record has one row for each node that wrote a state of the child: id, the start's number, two
 * unused numbers, the writer, the version, when the lineage began, the ancestors, the state, the
 * base, and two unused fields.
 *
 * Versions follow the wall clock, so the highest one is normally the latest. But a writer's own
 * disk may hold a version that was never acknowledged, while its successor went on from an earlier
 * one with a clock that was behind. The ancestors (name, incarnation and version of earlier
 * writers) show that: a state that descends from the base or a later version lacks no acknowledged
 * write. */
#include "hub/internal.h"

typedef struct stored_state {
  const char *id;
  size_t id_len;
  ph_number num;
  uint32_t writer;
  uint64_t version, since, base;
  ph_key state; /* a value, and maybe a map of timers */
  ph_lineage ancestors;
} stored_state;

static uint64_t owner_of(const char *name, size_t n, uint64_t incarnation) {
  return ph_hash64(ph_ring_hash(name, n) + incarnation) | 2;
}

/* The key of an earlier writer in a lineage, which no claim or change has. */
static uint64_t ancestor_key(uint64_t owner) {
  return ph_hash64(~owner);
}

/* ---- Reading */

static int read_ancestors(ph_key packed, ph_lineage *out) {
  ph_reader r;
  uint32_t fields;
  out->count = 0;
  if (!packed.p) return 0;
  ph_reader_init(&r, packed.p, packed.n);
  if (ph_r_array(&r, &fields) || fields % 3 || fields > 3 * PH_LINEAGE_MOST) return PH_EMALFORMED;
  while (out->count < fields / 3) {
    const char *name;
    size_t n;
    uint64_t incarnation, version;
    if (ph_r_str(&r, &name, &n, PH_MAX_NAME) || ph_r_uint(&r, &incarnation) ||
        ph_r_uint(&r, &version))
      return PH_EMALFORMED;
    out->at[out->count++] = (struct ph_lineage_entry){
        .owner = ancestor_key(owner_of(name, n, incarnation)), .claimed = version};
  }
  return 0;
}

static int check_state(ph_key state) {
  ph_reader r;
  const uint8_t *value;
  size_t len;
  ph_reader_init(&r, state.p, state.n);
  for (int i = 0; i < 2 && ph_reader_left(&r); i++)
    if (ph_r_value(&r, &value, &len) || ph_value_check(value, len)) return PH_EMALFORMED;
  return state.n == 0 || ph_reader_left(&r) ? PH_EMALFORMED : 0;
}

static int read_row(ph_rows *in, stored_state *x) {
  ph_reader *r = &in->r;
  ph_key ancestors;
  if (ph__r_numbered(in, &x->id, &x->id_len, &x->num) || ph_r_skip(r) || ph_r_skip(r) ||
      ph_r_u32(r, &x->writer) || x->writer >= in->node_count || ph_r_uint(r, &x->version) ||
      ph_r_uint(r, &x->since) || ph__r_bytes(r, &ancestors) || ph__r_bytes(r, &x->state) ||
      ph_r_uint(r, &x->base) || ph_r_skip(r) || ph_r_skip(r))
    return PH_EMALFORMED;
  x->writer = in->nodes[x->writer];
  return read_ancestors(ancestors, &x->ancestors) ? PH_EMALFORMED : check_state(x->state);
}

typedef int state_visitor(ph_hub *h, const stored_state *x, ph_key message);

static int each_state(ph_hub *h, ph_key message, state_visitor *visit) {
  ph_reader r;
  ph_rows in;
  uint32_t fields;
  ph_reader_init(&r, message.p, message.n);
  if (ph_r_array(&r, &fields) || ph_r_skip(&r) || ph_r_skip(&r)) return PH_EMALFORMED;
  int err = ph__rows_read(h, &r, &in);
  for (stored_state x; !err && (err = ph__rows_next(&in)) > 0;) {
    err = read_row(&in, &x);
    if (!err) err = visit(h, &x, message);
  }
  ph__rows_free(h, &in);
  return err;
}

static int keep(ph_hub *h, const stored_state *x, ph_key message) {
  ph_row *r = ph__row_get(h, x->id, x->id_len);
  if (!r) return PH_ENOMEM;
  ph__row_dirty(h, r);
  if (r->format_1) return 0; /* an earlier row of the same message */
  if (!(r->format_1 = ph_bytes_new(h->env, message.p, message.n))) return PH_ENOMEM;
  h->durable.registers.format_1_rows++;
  return 0;
}

int ph__format_1_read(ph_hub *h, ph_key message) {
  return each_state(h, message, keep);
}

/* ---- Importing */

static int fill(ph_hub *h, ph_copy *c, const stored_state *x) {
  ph_key state, records;
  ph_bytes *joined = ph_bytes_new(h->env, x->state.p, x->state.n);
  if (!joined) return PH_ENOMEM;
  ph__keyed_split(joined, &state, &records);
  if (ph__keyed_check(records)) records = (ph_key){0};
  int err = ph__copy_update(h, c, state, records);
  ph_bytes_unref(h->env, joined);
  return err < 0 ? err : ph__lineage_pack(h->env, &x->ancestors, &c->lineage);
}

static int import(ph_hub *h, const stored_state *x, ph_key) {
  const ph_nodeent *writer = h->sys->nodes[x->writer];
  ph_epoch epoch = {x->version & (PH_COUNTER_MOST - 1),
                    owner_of(writer->name, writer->name_len, writer->incarnation), 0};
  ph_reg *reg = ph__register_get(h, (ph_key){x->id, x->id_len});
  if (!reg) return PH_ENOMEM;
  for (const ph_copy *c = reg->copies; c; c = c->next)
    if (ph__epoch_compare(c->epoch, epoch) == 0) return 0; /* an earlier attempt imported it */
  ph_copy *c = ph__copy_new(h);
  if (!c || fill(h, c, x)) {
    ph__copy_free(h, c);
    return PH_ENOMEM;
  }
  const ph_intent *in = ph__intent_find(reg->row, x->num);
  c->kind = PH_COPY_IMPORTED;
  c->epoch = epoch;
  c->version = x->base;
  c->num = x->num;
  c->since = x->since;
  c->spec = in ? ph_spec_ref(in->spec) : NULL;
  c->meta = in ? ph_bytes_ref(in->meta) : NULL;
  ph__copy_keep(h, reg, c);
  return 0;
}

static void drop(ph_hub *h, ph_row *r) {
  ph_bytes_unref(h->env, r->format_1);
  r->format_1 = NULL;
  h->durable.registers.format_1_rows--;
  ph__row_dirty(h, r);
}

int ph__format_1_import(ph_hub *h) {
  if (h->durable.registers.format_1_rows == 0) return 0;
  ph__membership_changed(h);
  for (size_t i = 0; i < PH_BUCKETS; i++)
    PH_EACH(ph_row, r, &h->registry.buckets[i], bucket) {
      if (!r->format_1) continue;
      int err = each_state(h, (ph_key){r->format_1->data, r->format_1->len}, import);
      if (err) return err;
      ph__unstored(h, PH_RECORD_STATES, r->id, r->id_len);
      drop(h, r);
    }
  return 0;
}

bool ph__format_1_continues(const ph_copy *c, const ph_copy *import) {
  ph_lineage l;
  if (c->epoch.owner == import->epoch.owner || !ph_number_eq(c->num, import->num)) return false;
  ph__lineage_of(c->lineage, &l);
  for (uint32_t i = 0; i < l.count; i++)
    if (l.at[i].owner == ancestor_key(import->epoch.owner))
      return import->version && import->version <= l.at[i].claimed;
  return false;
}

void ph__format_1_end(ph_hub *h) {
  for (size_t i = 0; h->durable.registers.format_1_rows && i < PH_BUCKETS; i++)
    PH_EACH(ph_row, r, &h->registry.buckets[i], bucket)
      if (r->format_1) drop(h, r);
}
