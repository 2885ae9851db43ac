/* For requests that return only when all registries know their outcome. */
#ifndef PH_HUB_NEWS_H
#define PH_HUB_NEWS_H

#include "hub/host/hub.h"

/* Tells all members of the child's starts and recent ends, whoever has written these. A later
 * survey thus shows that they know. */
void ph_hub_repeat_row(ph_hub *h, const char *id, size_t len);

#endif
