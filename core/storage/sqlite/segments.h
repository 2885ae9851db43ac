/* The table `segments` of storage format 4, with the records PH_RECORD_SEGMENT.
 *
 * A start does not read it, and no total covers it. The stubs among a child's keyed records say
 * which rows must exist. */
#ifndef LPH_STORAGE_SEGMENTS_H
#define LPH_STORAGE_SEGMENTS_H

#include "storage/sqlite/sql.h"

typedef struct lph_segments {
  sqlite3_stmt *insert, *erase, *first;
} lph_segments;

[[nodiscard]] int lph_segments_create(struct lph_db *db);  /* the table */
[[nodiscard]] int lph_segments_prepare(struct lph_db *db); /* the statements that are NULL */
[[nodiscard]] int lph_segments_check(struct lph_db *db);   /* the checksum of every row */

/* ---- In a transaction */

[[nodiscard]] int lph_segments_write(struct lph_db *db, ph_key key,
                                     ph_key value); /* p NULL: none */
/* Continues an erasure, and takes the bytes that it has deleted off *room. 1: none is left. */
[[nodiscard]] int lph_segments_erase(struct lph_db *db, ph_key erasure, int64_t *room);

#endif
