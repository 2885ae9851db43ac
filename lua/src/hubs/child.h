/* What lua/src/node reads of the starts of children. */
#ifndef LPH_HUBS_CHILD_H
#define LPH_HUBS_CHILD_H

#include "hubs/hubs.h"

/* The task that runs the start function of that child, or NULL. Of a long id only the first
 * PH_SHOWN_ID bytes are compared. */
const lph_task *lph_child_start_task(const lph_hub *hub, const char *id, size_t n);

#endif
