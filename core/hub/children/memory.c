#include "hub/reports/memory.h"
#include "hub/internal.h"

enum { RECORD_OVERHEAD = 60 };

static void add_records(ph_row_memory *m, const ph_keyed *k) {
  size_t *sums[PH_SECTIONS] = {[PH_SECTION_STATE] = &m->state,  [PH_SECTION_MESSAGES] = &m->journal,
                               [PH_SECTION_KEYS] = &m->keys,    [PH_SECTION_ROWS] = &m->rows,
                               [PH_SECTION_INDEXES] = &m->keys, [PH_SECTION_SEGMENTS] = &m->keys};
  for (ph_section s = 0; s < PH_SECTIONS; s++)
    *sums[s] += ph__section_bytes(k, s) + RECORD_OVERHEAD * ph__section_count(k, s);
  m->keys -= ph__evicted_body_bytes(k);
}

/* With a database, only an instance has records. NULL: there is none */
static const ph_keyed *database_records(const ph_row *r) {
  ph_saver *s = r->child && r->child->hub->session ? ph__saver_of(r->child) : NULL;
  return s && s->handle.state == PH_HANDLE_OPEN ? s->handle.backend->records(&s->handle) : NULL;
}

ph_row_memory ph_row_measure(const ph_row *r) {
  ph_row_memory m = {0};
  const ph_keyed *records = database_records(r);
  if (records) add_records(&m, records);
  for (const ph_copy *c = r->reg ? r->reg->copies : NULL; c; c = c->next) {
    m.state += sizeof *c + (c->state ? c->state->len : 0) + (c->fields ? c->fields->len : 0);
    add_records(&m, &c->records);
  }
  return m;
}

static void add_stored(ph_row_stored *s, const ph_keyed *k) {
  size_t state = ph__section_bytes(k, PH_SECTION_STATE) + ph__section_bytes(k, PH_SECTION_MESSAGES);
  size_t rows = ph__section_bytes(k, PH_SECTION_ROWS);
  s->state += state;
  s->rows += rows;
  s->keys += k->bytes - state - rows;
}

ph_row_stored ph_row_measure_stored(const ph_row *r) {
  ph_row_stored s = {0};
  const ph_keyed *records = database_records(r);
  if (records) add_stored(&s, records);
  for (const ph_copy *c = r->reg ? r->reg->copies : NULL; c; c = c->next) {
    s.state += c->is_evicted ? c->state_len : ph__bytes_key(c->state).n;
    s.evicted += c->evicted.bytes;
    add_stored(&s, &c->records);
  }
  return s;
}

static int add_if_row(void *rows, ph_key value) {
  ph_key packed;
  ph_keyed_change change;
  if (ph__stored_change(value, &packed) || !ph__keyed_take_change(&packed, &change))
    return PH_EDAMAGED;
  ph_key name = ph__record_name(change.key);
  bool is_row = name.n > 0 && *(const char *)name.p == 'w'; /* see doc/dev/once_protocol.md */
  if (is_row) *(size_t *)rows += ph__change_size(change);
  return 0;
}

int ph_hub_measure_evicted(ph_hub *h, ph_key id, uint64_t *cursor, size_t *rows) {
  const ph_reg *reg = ph__register_find(h, id);
  const ph_copy *c = reg ? reg->copies : NULL;
  ph_store *store = h->cfg.store;
  if (!c || c->next || !c->evicted.bytes) return PH_ENOTFOUND;
  if (!store || !store->get_keyed_slice) return PH_ENOTFOUND;
  return store->get_keyed_slice(store, c->records.seed, id, cursor, h->node->piece_bytes,
                                add_if_row, rows);
}

bool ph_row_has_ended_state(const ph_row *r) {
  static const char name[] = {'\xc4', 1, 'E'}; /* see doc/dev/once_protocol.md */
  const ph_copy *c = r->reg ? r->reg->copies : NULL;
  const ph_keyed *records = c && !c->next ? &c->records : database_records(r);
  return records && ph__keyed_get(records, (ph_key){name, sizeof name});
}

void ph_hub_forget_erased(ph_hub *h, ph_key id) {
  char name[PH_RECORD_NAME] = {0};
  if (id.n > PH_MAX_ID) return;
  ph__cache_drop(h, id);
  memcpy(name + sizeof(uint64_t), id.p, id.n);
  if (ph__durable_cluster_id(&h->durable))
    ph__unstored(h, PH_RECORD_DISCARDED, name, sizeof(uint64_t) + id.n);
}
