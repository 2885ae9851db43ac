/* Which children may have an import on an absent node.
 *
 * An import is the state of a start that has run before, here or in another cluster. So a child
 * that counts as new does not wait for one. doc/dev/register.md has the rule and its limits. */
#ifndef PH_HUB_IMPORTS_H
#define PH_HUB_IMPORTS_H

#include "hub/durable/store/store.h"

#define PH_RESTORER "restore@backup" /* the node to which the numbers of restored starts belong */

bool ph__is_restored_start(const ph_hub *h, ph_number start);
/* False if the child counts as new. Call it only after a majority has granted the claim. */
bool ph__may_have_import(const ph_hub *h, const ph_reg *reg);

#endif
