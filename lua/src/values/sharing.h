/* Keeps a table that is in several places of a state one table.
 *
 * The state itself is packed as a tree, with a copy in each place, so every reader of packed values
 * can read it. A record beside the state says which copies were one table. The record has the hash
 * of the state's bytes, and is void once a writer that ignores it has changed them.
 * doc/dev/storage_format.md has its layout. */
#ifndef LPH_SHARING_H
#define LPH_SHARING_H

#include "values/values.h"

enum { LPH_SHARING_KEY = 2 }; /* in the map that follows a state, like PH_SUBSCRIPTIONS_KEY */

/* That key, packed. */
ph_key lph_sharing_key(void);

/* Packs the state at idx with its version into `out`, and its record into `record`. Both are empty
 * at first, and `record` stays so if no table is shared. Errors as of lph_pack. */
[[nodiscard]] int lph_pack_state(lph_ctx *ctx, lua_State *L, int idx, uint32_t version, ph_buf *out,
                                 ph_buf *record, char *path, size_t path_size);

/* `saved` is a packed state followed by its records, and the value on the top was just unpacked
 * from it. Joins the copies of each shared table. Returns true if there is a record, even a void
 * one. The caller keeps the bytes alive. Raises for lack of memory [-0, +0]. */
bool lph_restore_sharing(lph_ctx *ctx, lua_State *L, ph_key saved);

#endif
