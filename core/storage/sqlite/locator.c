#include "storage/sqlite/locator.h"

#include "storage/sqlite/bundle.h"

/* A larger map is kept for longer, so rebuilding maps takes a small share of the time. */
enum { IDLE_MS = 60000, IDLE_MS_PER_RECORD = 10, EXPIRE_EVERY_MS = 10000 };

typedef struct part {
  uint64_t number;
  size_t records; /* that refer to it */
} part;

struct lph_part_map {
  ph_list list;
  uint64_t child;
  uint64_t used_at; /* ns */
  ph_index parts;   /* by the hash of a record's name */
};

static bool any(const void *, const void *) {
  return true;
}

static uint64_t hash_of(ph_key name) {
  return ph_hash(name.p, name.n, 0);
}

static void release(const lph_part_map *map, part *p) {
  if (--p->records == 0) ph_free(map->parts.env, p);
}

int lph_part_map_add(lph_part_map *map, uint64_t number, ph_key bundle) {
  part *p = ph_alloc(map->parts.env, sizeof *p);
  int err = 0;
  if (!p) return PH_ENOMEM;
  *p = (part){.number = number, .records = 1};
  for (lph_entry e; !err && lph_bundle_next(&bundle, &e); p->records += !err)
    err = ph_index_put(&map->parts, hash_of(e.name), p);
  release(map, p);
  return err;
}

uint64_t lph_part_map_find(const lph_part_map *map, ph_key name) {
  const part *p = ph_index_find(&map->parts, hash_of(name), any, NULL);
  return p ? p->number : 0;
}

void lph_part_map_remove(lph_part_map *map, ph_key name) {
  uint64_t hash = hash_of(name);
  part *p = ph_index_find(&map->parts, hash, any, NULL);
  if (p && ph_index_remove(&map->parts, hash, p)) release(map, p);
}

void lph_locator_init(lph_locator *l, const ph_env *env) {
  ph_index_init(&l->by_child, env);
  ph_list_init(&l->maps);
  l->expire_at = 0;
}

/* ph_hash64 is a bijection, so equal hashes mean equal children. */
lph_part_map *lph_locator_find(lph_locator *l, uint64_t child) {
  lph_part_map *map = ph_index_find(&l->by_child, ph_hash64(child), any, NULL);
  if (map) map->used_at = ph_now(l->by_child.env);
  return map;
}

lph_part_map *lph_locator_add(lph_locator *l, uint64_t child) {
  lph_part_map *map = ph_index_new(&l->by_child, ph_hash64(child), sizeof *map);
  if (!map) return NULL;
  map->child = child;
  map->used_at = ph_now(l->by_child.env);
  ph_index_init(&map->parts, l->by_child.env);
  ph_list_push(&l->maps, &map->list);
  return map;
}

void lph_locator_drop(lph_locator *l, lph_part_map *map) {
  ph_index_iter it = {0};
  for (part *p; (p = ph_index_next(&map->parts, &it));) release(map, p);
  ph_index_deinit(&map->parts);
  ph_list_remove(&map->list);
  ph_index_remove(&l->by_child, ph_hash64(map->child), map);
  ph_free(l->by_child.env, map);
}

void lph_locator_clear(lph_locator *l) {
  PH_EACH_SAFE(lph_part_map, map, &l->maps, list) lph_locator_drop(l, map);
  ph_index_deinit(&l->by_child);
}

void lph_locator_expire(lph_locator *l) {
  uint64_t now = ph_now(l->by_child.env);
  if (now < l->expire_at) return;
  l->expire_at = now + PH_MS(EXPIRE_EVERY_MS);
  PH_EACH_SAFE(lph_part_map, map, &l->maps, list) {
    uint64_t idle_ms = IDLE_MS + IDLE_MS_PER_RECORD * (uint64_t)ph_index_count(&map->parts);
    if (now - map->used_at > PH_MS(idle_ms)) lph_locator_drop(l, map);
  }
}
