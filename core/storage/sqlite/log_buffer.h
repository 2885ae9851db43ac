/* An SQLite VFS that passes a commit to the write-ahead log in a few large writes. SQLite itself
 * makes two system calls for each page, which cost more than the rest of a small commit.
 *
 * Only the writes of lph_buffered_commit are buffered. They reach the file before the log is
 * synced, and so before any other connection can know of them. That needs `synchronous = FULL`.
 *
 * A redo log in front of SQLite would save more bytes. But it would be a second file that has to
 * survive a power cut, and that lookups and backups have to read. */
#ifndef LPH_LOG_BUFFER_H
#define LPH_LOG_BUFFER_H

#include <sqlite3.h>

/* The name for sqlite3_open_v2. The VFS is that of scrub.h in all other respects. */
const char *lph_buffered_vfs(void);
/* sqlite3_step for a COMMIT. On a connection with another VFS nothing is buffered. */
int lph_buffered_commit(sqlite3_stmt *commit);

#endif
