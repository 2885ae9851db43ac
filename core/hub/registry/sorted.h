/* The rows in the order of their ids, compared as bytes.
 *
 * A hub has this order only after ph__sorted_build, and loses it if memory is lacking for a new
 * row. So a hub that never walks its ids in order pays nothing. */
#ifndef PH_HUB_SORTED_H
#define PH_HUB_SORTED_H

#include "hub/registry/registry.h"

/* Adds some thousand rows. 0: all rows are in order. PH_EAGAIN: call again. PH_ENOMEM */
[[nodiscard]] int ph__sorted_build(ph_hub *h);
void ph__sorted_drop(ph_hub *h);
void ph__sorted_add(ph_hub *h, const ph_row *r);    /* a row that has been made */
void ph__sorted_remove(ph_hub *h, const ph_row *r); /* a row that is about to be freed */

/* Below, at or above 0, as the row's id sorts before, with or after `id`. */
int ph__sorted_compare(const ph_row *r, ph_key id);

/* Visits the rows whose ids sort after `id`, until `visit` returns false. It must not make or free
 * rows. Only after ph__sorted_build has returned 0. */
void ph__sorted_walk(const ph_hub *h, ph_key id, bool (*visit)(void *ctx, const ph_row *r),
                     void *ctx);

#endif
