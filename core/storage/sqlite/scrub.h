/* An SQLite VFS that writes the unallocated part of a table's leaf pages as zeros.
 *
 * `secure_delete` overwrites a row where it is at its deletion. But when SQLite rebalances pages,
 * it may leave an earlier copy of a row between a page's cell pointers and its cells. Only the
 * database is scrubbed: the write-ahead log and the page cache keep such copies. */
#ifndef LPH_SCRUB_H
#define LPH_SCRUB_H

#include <sqlite3.h>

/* The name for sqlite3_open_v2. The VFS is the default one in all other respects. */
const char *lph_scrubbing_vfs(void);

/* Scrubs some pages of a database in WAL mode in place, from *offset on, and advances *offset.
 * SQLITE_OK: there are more. SQLITE_DONE, SQLITE_BUSY during a checkpoint, or the file's error.
 * An unreadable page is skipped, and sets *read_error. */
int lph_scrub_step(sqlite3 *sql, int page_size, sqlite3_int64 *offset, int *read_error);

#endif
