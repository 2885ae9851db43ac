#include "hub/memory.h"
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
