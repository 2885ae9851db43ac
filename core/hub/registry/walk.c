/* The registry in parts, for those outside. */
#include "hub/internal.h"

static_assert((int)PH_HUB_PARTS == (int)PH_BUCKETS, "a part is a bucket");

size_t ph_hub_rows(const ph_hub *h) {
  return ph_index_count(&h->registry.rows);
}

unsigned ph_hub_part_from(const ph_hub *h, unsigned part) {
  while (part < PH_HUB_PARTS && h->registry.buckets[part].next == &h->registry.buckets[part])
    part++;
  return part;
}

/* Rows lie all over the memory: what the next one needs is on its way while this one is read. */
static void fetch(const ph_list *next, const ph_list *end) {
  if (next == end) return;
  __builtin_prefetch(next->next);
  __builtin_prefetch(PH_CONTAINER(next, ph_row, bucket)->id);
}

ph_row *ph_hub_next_in(ph_hub *h, unsigned part, ph_row *prev) {
  const ph_list *end = &h->registry.buckets[part];
  for (const ph_list *l = prev ? prev->bucket.next : end->next; l != end; l = l->next) {
    ph_row *r = PH_CONTAINER(l, ph_row, bucket);
    fetch(l->next, end);
    if (r->live) return r;
  }
  return NULL;
}

bool ph_row_has_tag(const ph_row *r, const char *tag, size_t len) {
  if (!r->live->tagged) return false;
  const ph_tag *t = ((const ph_tagged *)(const void *)(r->live + 1))->tag;
  return ph_same(t->text, t->len, tag, len);
}
