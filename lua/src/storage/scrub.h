/* An SQLite VFS that writes the unallocated part of a table's leaf pages as zeros.
 *
 * `secure_delete` overwrites a row where it is at its deletion. But when SQLite rebalances pages,
 * it may leave an earlier copy of a row between a page's cell pointers and its cells. Only the
 * database is scrubbed: the write-ahead log and the page cache keep such copies. */
#ifndef LPH_SCRUB_H
#define LPH_SCRUB_H

/* The name for sqlite3_open_v2. The VFS is the default one in all other respects. */
const char *lph_scrubbing_vfs(void);

#endif
