/* Reads of a hub's children on this node, for people who debug them. */
#ifndef PH_HUB_INSPECT_H
#define PH_HUB_INSPECT_H

#include "hub/hub.h"

/* The process of this node's instance of the child, also while it is being stopped; or 0. */
ph_pid ph_hub_instance(ph_hub *h, const char *id, size_t n);

#endif
