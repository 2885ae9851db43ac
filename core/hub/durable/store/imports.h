/* Which children may have an import on an absent node.
 *
 * An import is known if the other members can tell that its start had a state: that start has a
 * committed claim under a roster, or is from a backup. A node whose imports are all known says so
 * in its status. It then has no state of a new child, so that child need not wait for it. */
#ifndef PH_HUB_IMPORTS_H
#define PH_HUB_IMPORTS_H

#include "hub/durable/store/store.h"

#define PH_RESTORER "restore@backup" /* the node to which the numbers of restored starts belong */

/* ---- copy.c */
bool ph__is_restored_start(const ph_hub *h, ph_number start);
bool ph__is_known_import(const ph_hub *h, const ph_copy *import);

/* ---- imports.c */
/* PH_HAS_IMPORTS and PH_IMPORTS_ARE_KNOWN, for the status of this node. */
uint64_t ph__import_flags(ph_hub *h);
/* True if `p` may have an import of the child that no claim would show. */
bool ph__may_hide_import(const ph_hub *h, const ph_peer *p, const ph_row *r);

#endif
