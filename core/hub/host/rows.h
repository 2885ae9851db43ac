/* The rows of actors, as hosts read them. Rows are keyed records in a section of their own, so an
 * instance or a reader of the state never loads them. The host decides what their names mean. */
#ifndef PH_HUB_ROWS_H
#define PH_HUB_ROWS_H

#include "hub/host/once.h"

/* Like ph_child_next_message. The order is that of a hash table. */
bool ph_child_next_row(const ph_child *c, ph_index_iter *it, ph_named *out);

#endif
