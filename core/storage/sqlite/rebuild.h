/* Replaces the files of a database, because SQLite cannot change or even delete a damaged page.
 *
 * The new database is built in a subdirectory, and replaces the old one only when it is complete
 * and synced. After a crash or an error, such as a full disk, one of the two is there as a whole.
 * Damaged files are moved to a subdirectory `damaged-TIME`, once for each repair, unless the
 * rest of the repair needs their room. */
#ifndef LPH_REBUILD_H
#define LPH_REBUILD_H

#include "storage/sqlite/database.h"

/* Copies all readable rows, and builds the indexes again. The sums and the count of writes stay as
 * they are, so whatever is missing can still be detected. The next write has to be a rewrite.
 * PH_EDAMAGED: the database is being opened, and has no intact record.
 * PH_EIO: nothing has changed, because of a read error: see lph_db.may_skip_read_errors. */
[[nodiscard]] int lph_db_salvage(lph_db *db);
/* A write with `anew`: see ph_store.write. */
[[nodiscard]] int lph_db_rewrite(lph_db *db, ph_key changes, unsigned format, uint64_t writes);
/* See ph_store.verifies. */
[[nodiscard]] int lph_db_verify(lph_db *db);

#endif
