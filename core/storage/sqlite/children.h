/* The tables `children` and `parts` of storage format 3, which keep each child's records together.
 * doc/dev/storage_format.md describes them.
 *
 * SQLite writes whole pages. A child's row, its *head*, therefore has all that a typical commit
 * changes: the state, the claims, and the keyed records that were written last. When the head
 * outgrows a page, the older keyed records move to a new *part*, at the end of their table.
 *
 * Invariants: each record is in exactly one row. Parts have only keyed records, and are not empty.
 * A head's checksum covers the checksums of its parts, so one child can be read and verified alone.
 */
#ifndef LPH_CHILDREN_H
#define LPH_CHILDREN_H

#include "hub/host/hub.h"
#include "storage/sqlite/bundle.h"
#include "storage/sqlite/heads.h"
#include "storage/sqlite/locator.h"
#include "storage/sqlite/sql.h"

typedef enum lph_children_statement {
  LPH_SCAN_HEADS,
  LPH_SELECT_HEAD,
  LPH_INSERT_HEAD,
  LPH_UPDATE_HEAD,
  LPH_DELETE_HEAD,
  LPH_SCAN_PARTS,
  LPH_SELECT_PART,
  LPH_NEXT_PART,
  LPH_INSERT_PART,
  LPH_UPDATE_PART,
  LPH_DELETE_PART,
  LPH_CHILDREN_STATEMENTS
} lph_children_statement;

typedef struct lph_children {
  sqlite3_stmt *statements[LPH_CHILDREN_STATEMENTS];
  lph_locator locator;
  lph_heads heads;
  ph_buf changes;                   /* of the write under way */
  ph_buf head, older, newer, other; /* bundles that are being put together */
  /* An unfinished erasure: no part up to this number has records with that seed. */
  uint64_t erased_part, erased_seed;
  /* The reading of all records */
  lph_head reading; /* `parts` has the checksums that are yet to be seen */
  bool is_at_head, reads_parts;
  ph_key unread; /* the rest of the current bundle */
} lph_children;

void lph_children_init(lph_children *c, const ph_env *env);
void lph_children_deinit(lph_children *c);
[[nodiscard]] int lph_children_create(struct lph_db *db);  /* the tables */
[[nodiscard]] int lph_children_prepare(struct lph_db *db); /* the statements that are NULL */
/* As ph_store.read. The checksums of the heads go into lph_db.read. */
[[nodiscard]] int lph_children_read(struct lph_db *db, const ph_store *store, ph_key *value);

/* ---- In a transaction */

/* Queues a change; value.p NULL deletes the record. The bytes stay until lph_children_write.
 * large_key.p not NULL: unless the head has the old value, that key leaves the table `records`. */
void lph_children_change(lph_children *c, ph_key id, lph_entry change, ph_key large_key);
/* Applies the queued changes, and updates the XOR of all checksums. */
[[nodiscard]] int lph_children_write(struct lph_db *db, uint64_t *sum);
/* Continues an erasure, and takes the bytes that it has read off *room. 1: it is complete. */
[[nodiscard]] int lph_children_erase(struct lph_db *db, ph_key erasure, int64_t *room,
                                     uint64_t *sum);
void lph_children_rolled_back(lph_children *c); /* or the files were replaced */

#endif
