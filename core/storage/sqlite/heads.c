#include "storage/sqlite/heads.h"

#include <string.h>

enum { MOST_BYTES = 1 << 20, SPARE_BYTES = 256 /* most heads grow */ };

typedef struct copy {
  lph_head head;
  size_t bundle_size, room;
  char bytes[]; /* the id, and then the bundle */
} copy;

static bool has_id(const void *item, const void *id) {
  const copy *c = item;
  return ph_key_is(id, c->bytes, c->head.id.n);
}

void lph_heads_init(lph_heads *h, const ph_env *env) {
  *h = (lph_heads){.seed = ph_random64(env)};
  ph_index_init(&h->by_id, env);
}

void lph_heads_clear(lph_heads *h) {
  ph_index_iter it = {0};
  for (copy *c; (c = ph_index_next(&h->by_id, &it));) ph_free(h->by_id.env, c);
  ph_index_deinit(&h->by_id);
  h->bytes = 0;
}

bool lph_heads_get(const lph_heads *h, lph_head *head, ph_key *bundle) {
  ph_key id = head->id;
  const copy *c = ph_index_find(&h->by_id, ph_hash(id.p, id.n, h->seed), has_id, &id);
  if (!c) return false;
  *head = c->head;
  head->id = id;
  *bundle = (ph_key){c->bytes + id.n, c->bundle_size};
  return true;
}

static copy *add(lph_heads *h, uint64_t hash, size_t room) {
  if (h->bytes + sizeof(copy) + room > MOST_BYTES) lph_heads_clear(h);
  copy *c = ph_index_new(&h->by_id, hash, sizeof *c + room);
  if (!c) return NULL;
  c->room = room;
  h->bytes += sizeof *c + room;
  return c;
}

void lph_heads_put(lph_heads *h, const lph_head *head, ph_key bundle) {
  ph_key id = head->id;
  uint64_t hash = ph_hash(id.p, id.n, h->seed);
  copy *c = ph_index_find(&h->by_id, hash, has_id, &id);
  if (c && (!head->number || c->room < id.n + bundle.n)) {
    h->bytes -= sizeof *c + c->room;
    ph_index_remove(&h->by_id, hash, c);
    ph_free(h->by_id.env, c);
    c = NULL;
  }
  if (!c && head->number) c = add(h, hash, id.n + bundle.n + SPARE_BYTES);
  if (!c) return;
  c->head = *head;
  c->head.id.p = memcpy(c->bytes, id.p, id.n);
  c->bundle_size = bundle.n;
  memcpy(c->bytes + id.n, bundle.p, bundle.n);
}
