/* The order of the rows of actors, and rows in saved states. lua/phub/app/rows/format.lua defines
 * the names of their records. */
#ifndef LPH_HUBS_ROWS_H
#define LPH_HUBS_ROWS_H

#include "lphub.h"

typedef struct lph_row_key {
  ph_key text; /* p is NULL for an integer */
  int64_t integer;
} lph_row_key;

/* Integers precede strings, which are ordered by their bytes. For qsort. */
int lph_row_keys_compare(const void *left, const void *right);
lph_row_key lph_check_row_key(lua_State *L, int arg);

/* The packed summary of the rows, in a state that is followed by its records. Empty: no rows. */
ph_key lph_rows_summary(ph_key saved);
/* Sets the fields `summary` and `rows` of the table on the top, from such a state [-0, +0]. */
[[nodiscard]] int lph_rows_unpack(lua_State *L, ph_key saved);

void lph_open_rows(lph_ctx *ctx, lua_State *L);

#endif
