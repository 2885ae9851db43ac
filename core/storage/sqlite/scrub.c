#include "storage/sqlite/scrub.h"

#include <pthread.h>
#include <stdint.h>
#include <string.h>

enum { LEAST_PAGE = 512, MOST_PAGE = 4096 };
enum { TABLE_LEAF = 0x0d, CELL_COUNT_AT = 3, CELLS_AT = 5, HEADER = 8 }; /* of a b-tree page */

typedef struct override { /* follows the default VFS's file */
  sqlite3_io_methods methods;
  const sqlite3_io_methods *real;
} override;

static sqlite3_vfs vfs, *real_vfs;

static override *override_of(sqlite3_file *file) {
  return (override *)(void *)((char *)file + real_vfs->szOsFile);
}

static size_t read_16(const uint8_t *p) {
  return (size_t)p[0] << 8 | p[1];
}

static bool is_zero(const uint8_t *p, size_t n) {
  return p[0] == 0 && memcmp(p, p + 1, n - 1) == 0;
}

/* A checkpoint copies damaged pages too, and a salvage may still need their cells. */
static bool has_all_cells_within(const uint8_t *page, size_t from, size_t to) {
  size_t count = read_16(page + CELL_COUNT_AT);
  for (size_t i = 0; i < count; i++) {
    size_t cell = read_16(page + HEADER + 2 * i);
    if (cell < from || cell >= to) return false;
  }
  return true;
}

/* The first byte tells a leaf from other b-tree pages, from page 1 and from pointer maps (0 to 5).
 * Overflow pages and freelist trunks begin with a page number, which in a huge file can look like a
 * leaf's type. Half of that number leaves room for the pages that only the log has. */
static bool has_low_page_numbers(sqlite3_file *file, int page_size) {
  sqlite3_int64 size;
  if (file->pMethods->xFileSize(file, &size)) return false;
  return size / page_size < (TABLE_LEAF << 24) / 2;
}

/* Returns the size of the page's unallocated part, which begins at *at.
 * 0: the page needs no scrubbing. */
static size_t find_remains(sqlite3_file *file, const uint8_t *page, int n, size_t *at) {
  if (page[0] != TABLE_LEAF) return 0;
  size_t from = HEADER + 2 * read_16(page + CELL_COUNT_AT), to = read_16(page + CELLS_AT);
  bool has_remains = from < to && to <= (size_t)n && !is_zero(page + from, to - from);
  if (!has_remains || !has_all_cells_within(page, to, (size_t)n)) return 0;
  *at = from;
  return has_low_page_numbers(file, n) ? to - from : 0;
}

/* Returns the page or its scrubbed copy. */
static const void *scrub(sqlite3_file *file, const uint8_t *page, int n, uint8_t *copy) {
  size_t at = 0;
  size_t size = find_remains(file, page, n, &at);
  if (!size) return page;
  memcpy(copy, page, (size_t)n);
  memset(copy + at, 0, size);
  return copy;
}

static int write_page(sqlite3_file *file, const void *bytes, int n, sqlite3_int64 offset) {
  uint8_t copy[MOST_PAGE];
  bool is_page = n >= LEAST_PAGE && n <= MOST_PAGE && offset % n == 0;
  if (is_page) bytes = scrub(file, bytes, n, copy);
  return override_of(file)->real->xWrite(file, bytes, n, offset);
}

static int open_file(sqlite3_vfs *, const char *name, sqlite3_file *file, int flags, int *out) {
  int code = real_vfs->xOpen(real_vfs, name, file, flags, out);
  if (code || !(flags & SQLITE_OPEN_MAIN_DB)) return code;
  override *o = override_of(file);
  *o = (override){*file->pMethods, file->pMethods};
  o->methods.xWrite = write_page;
  file->pMethods = &o->methods;
  return SQLITE_OK;
}

static void register_vfs(void) {
  if (!(real_vfs = sqlite3_vfs_find(NULL))) return;
  vfs = *real_vfs;
  vfs.zName = "phub-scrub";
  vfs.szOsFile += (int)sizeof(override);
  vfs.xOpen = open_file;
  if (sqlite3_vfs_register(&vfs, false)) vfs.zName = NULL;
}

const char *lph_scrubbing_vfs(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, register_vfs);
  return vfs.zName;
}

/* ---- Pages that were written without this VFS */

enum { STEP_PAGES = 256 };
enum { CHECKPOINT_LOCK = 1 }; /* see "WAL-mode File Format" in SQLite's documentation */

/* Writes only unallocated bytes, so neither a reader nor a crash can meet a torn row.
 * Skips unreadable pages, which are the verification's job. */
static int scrub_in_place(sqlite3_file *file, int page_size, sqlite3_int64 *offset,
                          int *read_error) {
  static const uint8_t zeros[MOST_PAGE];
  const sqlite3_io_methods *io = file->pMethods;
  bool has_written = false;
  sqlite3_int64 end = 0;
  int code = io->xFileSize(file, &end);
  for (int i = 0; i < STEP_PAGES && !code; i++, *offset += page_size) {
    uint8_t page[MOST_PAGE];
    size_t at = 0;
    int unread = io->xRead(file, page, page_size, *offset);
    if (*offset >= end) code = SQLITE_DONE;
    if (unread && !code) *read_error = unread;
    size_t size = unread || code ? 0 : find_remains(file, page, page_size, &at);
    if (!size) continue;
    code = io->xWrite(file, zeros, (int)size, *offset + (sqlite3_int64)at);
    has_written = true;
  }
  if (has_written && io->xSync(file, SQLITE_SYNC_NORMAL)) return SQLITE_IOERR_FSYNC;
  return code;
}

/* Only a checkpoint writes to the file, but another process may run one. */
int lph_scrub_step(sqlite3 *sql, int page_size, sqlite3_int64 *offset, int *read_error) {
  sqlite3_file *file = NULL;
  if (page_size > MOST_PAGE) return SQLITE_DONE;
  int code = sqlite3_file_control(sql, NULL, SQLITE_FCNTL_FILE_POINTER, &file);
  if (code) return code;
  const sqlite3_io_methods *io = file->pMethods;
  code = io->xShmLock(file, CHECKPOINT_LOCK, 1, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE);
  if (code) return code;
  code = scrub_in_place(file, page_size, offset, read_error);
  io->xShmLock(file, CHECKPOINT_LOCK, 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
  return code;
}
