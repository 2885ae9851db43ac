/* Writes Lua values as compact JSON with sorted names.
 *
 * Journals and idempotency keys compare these texts, so the order of names, the escapes and the
 * digits must never change. They are those of jansson 2.14, apart from the precision of floats. */
#ifndef LPH_JSON_WRITE_H
#define LPH_JSON_WRITE_H

#include "lphub.h"

typedef struct lph_json_writing {
  bool is_small_data; /* refuses much work, and what a message would refuse or treat specially */
  bool hides_causes;  /* leaves out the `reason` of errors, except that of a refusal */
  bool repairs_text;  /* writes U+FFFD for each byte that is not UTF-8 */
  bool drops_nulls;   /* leaves out the members of values/nulls.h */
  bool has_hidden;    /* the results begin here */
  bool has_floats, has_nulls;
  const char *problem; /* static; with an error, as is `path` */
  char path[LPH_PATH]; /* of the value with the problem */
} lph_json_writing;

/* Replaces the value on the top of the stack by its text. After PH_ENOTSERIAL or PH_ETOOLARGE,
 * other values are there instead. Raises for lack of memory. */
[[nodiscard]] int lph_json_write(lph_ctx *ctx, lua_State *L, lph_json_writing *writing);

/* True if the table at `idx`, which is absolute, is written as an array. */
bool lph_json_is_array(lph_ctx *ctx, lua_State *L, int idx);

#endif
