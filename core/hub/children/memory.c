#include "hub/memory.h"
#include "hub/internal.h"

enum { SAMPLE = 2048, RECORD_OVERHEAD = 60 };

/* The bytes of keys and values. The order is that of hashes, so the first records are a sample. */
static size_t estimate(const ph_keyed *k, ph_section s, ph_row_memory *m) {
  ph_index_iter it = {0};
  size_t seen = 0;
  uint64_t bytes = 0;
  for (const ph_keyed_record *x; seen < SAMPLE && (x = ph__section_next(k, s, &it)); seen++)
    bytes += x->key_len + ph__record_value(x).n;
  m->examined += seen;
  return seen ? (size_t)(bytes * ph__section_count(k, s) / seen) : 0;
}

/* The total is exact. The section with the most records gets what the others leave of it. */
static void add_records(ph_row_memory *m, const ph_keyed *k) {
  size_t *sums[PH_SECTIONS] = {[PH_SECTION_STATE] = &m->state,
                               [PH_SECTION_MESSAGES] = &m->journal,
                               [PH_SECTION_KEYS] = &m->keys,
                               [PH_SECTION_ROWS] = &m->rows};
  ph_section longest = PH_SECTION_STATE;
  size_t rest = k->bytes;
  for (ph_section s = 0; s < PH_SECTIONS; s++)
    if (ph__section_count(k, s) > ph__section_count(k, longest)) longest = s;
  for (ph_section s = 0; s < PH_SECTIONS; s++) {
    size_t bytes = s == longest ? 0 : estimate(k, s, m);
    if (bytes > rest) bytes = rest;
    rest -= bytes;
    *sums[s] += bytes + RECORD_OVERHEAD * ph__section_count(k, s);
  }
  *sums[longest] += rest;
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
