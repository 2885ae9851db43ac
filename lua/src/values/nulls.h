/* The names that were null in a decoded JSON object. They read as nil, and `encode` writes those
 * that are still unset. The names of an object never change, so a copy, a save and a replay agree.
 *
 * A packed object begins with a pair of each name and nil, also if the name has a value later on.
 * Older releases read such pairs as no field, and ph_value_hash skips them. */
#ifndef LPH_NULLS_H
#define LPH_NULLS_H

#include "values/values.h"

static inline bool lph_is_json_kind(int kind) {
  return kind == LPH_KIND_JSON_DECODED || kind == LPH_KIND_JSON_OBJECT;
}

/* Pushes the list of the names of the object at idx, which is absolute, and returns its length.
 * Pushes nothing if that is 0. Needs two slots, and allocates nothing. */
uint32_t lph_nulls_push(lua_State *L, int idx);
/* The list on the top becomes that of the object at idx, which is absolute [-1, +0]. */
void lph_nulls_set(lua_State *L, int idx);
/* Gives the object on the top the names of the first pairs, of which there are at most `count`. */
void lph_nulls_unpack(lua_State *L, ph_reader pairs, uint32_t count);

#endif
