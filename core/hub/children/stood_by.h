/* Standbys that are left when replication ends. */
#ifndef PH_HUB_STOOD_BY_H
#define PH_HUB_STOOD_BY_H

#include "hub/children/children.h"

/* True if another instance is active, and this one has no state that is worth merging. */
bool ph__has_only_stood_by(const ph_child *c);

#endif
