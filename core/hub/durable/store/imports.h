/* Which children may have an import on an absent node.
 *
 * A node with imports announces its *horizon*: no start of those children has a later clock.
 * An arbiter gives a durable start a clock beyond every horizon, so it waits for no importer.
 * doc/dev/register.md has the limits of this rule. */
#ifndef PH_HUB_IMPORTS_H
#define PH_HUB_IMPORTS_H

#include "hub/durable/store/store.h"

uint64_t ph__own_horizon(const ph_hub *h);
uint64_t ph__start_clock(ph_hub *h, const ph_spec *spec); /* for a start that is accepted now */
bool ph__may_have_import(const ph_peer *importer, const ph_reg *reg);

#endif
