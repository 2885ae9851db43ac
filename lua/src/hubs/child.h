/* What lua/src/node reads of the starts of children. */
#ifndef LPH_HUBS_CHILD_H
#define LPH_HUBS_CHILD_H

#include "hubs/hubs.h"

/* The task that runs the start function of that child, or NULL. Of a long id only the first
 * PH_SHOWN_ID bytes are compared. */
const lph_task *lph_child_start_task(const lph_hub *hub, const char *id, size_t n);
/* Calls `each` with the shown id of each child whose start function has run for at least so long.
 */
void lph_children_starting(const lph_hub *hub, uint64_t least_ms,
                           void (*each)(void *ctx, ph_key id), void *ctx);

#endif
