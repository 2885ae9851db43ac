/* Saved states in storages of format 1, which release 0.1.0 wrote.
 *
 * Such states become imported copies (value/value.h) when the hub enters a cluster. Until then the
 * storage keeps format 1, and each record stays in its row as it was read. */
#ifndef PH_HUB_FORMAT_1_H
#define PH_HUB_FORMAT_1_H

#include "hub/durable/store/store.h"

/* Checks a message PH_H_STATE from the storage, and keeps it. PH_EMALFORMED, PH_ENOMEM */
[[nodiscard]] int ph__format_1_read(ph_hub *h, ph_key message);
[[nodiscard]] int ph__format_1_import(ph_hub *h); /* PH_ENOMEM: some states are left */
/* True if `c` descends from a state that includes every acknowledged write of `import`. */
bool ph__format_1_continues(const ph_copy *c, const ph_copy *import);
void ph__format_1_end(ph_hub *h);

#endif
