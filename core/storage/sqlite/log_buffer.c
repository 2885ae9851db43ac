#include "storage/sqlite/log_buffer.h"

#include <pthread.h>
#include <string.h>

#include "storage/sqlite/scrub.h"

enum { CAPACITY = 64 << 10 }; /* The unix VFS takes less than 128 KiB in one write. */

typedef struct buffer {
  sqlite3_int64 offset; /* in the file */
  int size;
  char bytes[CAPACITY];
} buffer;

typedef struct log_file {
  sqlite3_file base;
  buffer *buffer;       /* NULL: no commit is under way */
  sqlite3_int64 real[]; /* the underlying VFS's file. SQLite aligns files to 8 bytes. */
} log_file;

static sqlite3_vfs vfs, *real_vfs;

static log_file *log_of(sqlite3_file *file) {
  return (log_file *)(void *)file;
}

static sqlite3_file *real_of(sqlite3_file *file) {
  return (sqlite3_file *)(void *)log_of(file)->real;
}

static int flush(sqlite3_file *file) {
  buffer *b = log_of(file)->buffer;
  if (!b || b->size == 0) return SQLITE_OK;
  int size = b->size;
  b->size = 0;
  return real_of(file)->pMethods->xWrite(real_of(file), b->bytes, size, b->offset);
}

static int log_write(sqlite3_file *file, const void *bytes, int n, sqlite3_int64 offset) {
  buffer *b = log_of(file)->buffer;
  bool continues = b && offset == b->offset + b->size && n <= CAPACITY - b->size;
  int code = continues ? SQLITE_OK : flush(file);
  if (code) return code;
  if (!b || n > CAPACITY) return real_of(file)->pMethods->xWrite(real_of(file), bytes, n, offset);
  if (!continues) b->offset = offset;
  memcpy(b->bytes + b->size, bytes, (size_t)n);
  b->size += n;
  return SQLITE_OK;
}

static int log_read(sqlite3_file *file, void *bytes, int n, sqlite3_int64 offset) {
  int code = flush(file);
  return code ? code : real_of(file)->pMethods->xRead(real_of(file), bytes, n, offset);
}

static int log_truncate(sqlite3_file *file, sqlite3_int64 size) {
  int code = flush(file);
  return code ? code : real_of(file)->pMethods->xTruncate(real_of(file), size);
}

static int log_sync(sqlite3_file *file, int flags) {
  int code = flush(file);
  return code ? code : real_of(file)->pMethods->xSync(real_of(file), flags);
}

static int log_size(sqlite3_file *file, sqlite3_int64 *size) {
  int code = flush(file);
  return code ? code : real_of(file)->pMethods->xFileSize(real_of(file), size);
}

static int log_close(sqlite3_file *file) {
  return real_of(file)->pMethods->xClose(real_of(file));
}

static int log_lock(sqlite3_file *file, int level) {
  return real_of(file)->pMethods->xLock(real_of(file), level);
}

static int log_unlock(sqlite3_file *file, int level) {
  return real_of(file)->pMethods->xUnlock(real_of(file), level);
}

static int log_is_reserved(sqlite3_file *file, int *out) {
  return real_of(file)->pMethods->xCheckReservedLock(real_of(file), out);
}

static int log_control(sqlite3_file *file, int op, void *arg) {
  return real_of(file)->pMethods->xFileControl(real_of(file), op, arg);
}

static int log_sector_size(sqlite3_file *file) {
  return real_of(file)->pMethods->xSectorSize(real_of(file));
}

static int log_characteristics(sqlite3_file *file) {
  return real_of(file)->pMethods->xDeviceCharacteristics(real_of(file));
}

static const sqlite3_io_methods LOG_METHODS = {.iVersion = 1,
                                               .xClose = log_close,
                                               .xRead = log_read,
                                               .xWrite = log_write,
                                               .xTruncate = log_truncate,
                                               .xSync = log_sync,
                                               .xFileSize = log_size,
                                               .xLock = log_lock,
                                               .xUnlock = log_unlock,
                                               .xCheckReservedLock = log_is_reserved,
                                               .xFileControl = log_control,
                                               .xSectorSize = log_sector_size,
                                               .xDeviceCharacteristics = log_characteristics};

static int open_file(sqlite3_vfs *, const char *name, sqlite3_file *file, int flags, int *out) {
  if (!(flags & SQLITE_OPEN_WAL)) return real_vfs->xOpen(real_vfs, name, file, flags, out);
  int code = real_vfs->xOpen(real_vfs, name, real_of(file), flags, out);
  file->pMethods = real_of(file)->pMethods ? &LOG_METHODS : NULL;
  log_of(file)->buffer = NULL;
  return code;
}

static void register_vfs(void) {
  if (!(real_vfs = sqlite3_vfs_find(lph_scrubbing_vfs()))) return;
  vfs = *real_vfs;
  vfs.zName = "phub";
  vfs.szOsFile += (int)sizeof(log_file);
  vfs.xOpen = open_file;
  if (sqlite3_vfs_register(&vfs, false)) vfs.zName = NULL;
}

const char *lph_buffered_vfs(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, register_vfs);
  return vfs.zName;
}

/* Without power-safe overwrite, SQLite pads a commit with frames that it writes after the sync. */
static bool can_buffer(sqlite3_file *log, sqlite3_file *database) {
  return log && log->pMethods == &LOG_METHODS &&
         database->pMethods->xDeviceCharacteristics(database) & SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

/* What a failed commit leaves in the buffer is dropped: another writer may have the log by now. */
int lph_buffered_commit(sqlite3_stmt *commit) {
  sqlite3_file *log = NULL, *database = NULL;
  buffer b;
  sqlite3_file_control(sqlite3_db_handle(commit), NULL, SQLITE_FCNTL_JOURNAL_POINTER, &log);
  sqlite3_file_control(sqlite3_db_handle(commit), NULL, SQLITE_FCNTL_FILE_POINTER, &database);
  if (!can_buffer(log, database)) return sqlite3_step(commit);
  b.offset = b.size = 0;
  log_of(log)->buffer = &b;
  int code = sqlite3_step(commit);
  log_of(log)->buffer = NULL;
  return code;
}
