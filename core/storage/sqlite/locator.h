/* Remembers which part holds each of a child's records, so that the database needs no index with
 * an entry for every record. It is only a cache: a child's map is built from its parts when a write
 * needs it, and is dropped when the child has not been written for a while.
 *
 * Records are identified by a 64-bit hash of their name, as in the hub. */
#ifndef LPH_LOCATOR_H
#define LPH_LOCATOR_H

#include "base/index.h"
#include "base/list.h"

typedef struct lph_part_map lph_part_map;

typedef struct lph_locator {
  ph_index by_child;
  ph_list maps;
  uint64_t expire_at; /* ns */
} lph_locator;

void lph_locator_init(lph_locator *l, const ph_env *env);
void lph_locator_clear(lph_locator *l);  /* also frees all memory */
void lph_locator_expire(lph_locator *l); /* cheap enough to call after every write */

lph_part_map *lph_locator_find(lph_locator *l, uint64_t child); /* NULL: there is none */
lph_part_map *lph_locator_add(lph_locator *l, uint64_t child);  /* NULL: no memory */
void lph_locator_drop(lph_locator *l, lph_part_map *map);

/* Adds the records of a part. After PH_ENOMEM the map is incomplete, and must be dropped. */
[[nodiscard]] int lph_part_map_add(lph_part_map *map, uint64_t part, ph_key bundle);
uint64_t lph_part_map_find(const lph_part_map *map, ph_key name); /* 0: no part has the record */
void lph_part_map_remove(lph_part_map *map, ph_key name);

#endif
