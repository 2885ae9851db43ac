#include "storage/sqlite/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

/* The bytes on which each user of a database holds a shared lock. See "WAL-mode File Format" and
 * "The Lock-Byte Page" in SQLite's documentation. */
enum { SHARED_FIRST = 0x40000002, SHARED_SIZE = 510, INDEX_IN_USE = 128 };

enum { DATABASE_AT = 2 };
static const char *const names[LPH_FILE_COUNT] = {LPH_LOG, LPH_INDEX, [DATABASE_AT] = LPH_DATABASE,
                                                  LPH_LOCK};

/* Each commit checks its files, and snprintf would take 2,000 instructions for each name. */
static void join(lph_file_name *f, const char *folder, const char *name) {
  size_t at = strnlen(folder, LPH_DB_PATH), size = strnlen(name, sizeof f->text - at - 2);
  memcpy(f->text, folder, at);
  f->text[at++] = '/';
  memcpy(f->text + at, name, size);
  f->text[at + size] = '\0';
}

lph_file_name lph_file(const char *folder, const char *name) {
  lph_file_name f;
  join(&f, folder, name);
  return f;
}

static int close_and_fail(int fd) {
  int saved = errno;
  close(fd);
  errno = saved;
  return -1;
}

int lph_sync_file(const char *path) {
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return errno == EACCES ? 0 : -1;
  if (fsync(fd) && errno != EINVAL) return close_and_fail(fd);
  close(fd);
  return 0;
}

/* with those above it */
static int make_folder(const char *path) {
  char part[LPH_DB_PATH + 1];
  for (size_t n = 1, end = strlen(path); n <= end; n++) {
    if (n < end && path[n] != '/') continue;
    snprintf(part, sizeof part, "%.*s", (int)n, path);
    if (access(part, F_OK) == 0) continue;
    if ((mkdir(part, 0700) && errno != EEXIST) || lph_sync_file(lph_file(part, "..").text))
      return -1;
  }
  return 0;
}

static bool is_open_as(const char *path, int fd) {
  struct stat named, opened;
  return stat(path, &named) == 0 && fstat(fd, &opened) == 0 && named.st_dev == opened.st_dev &&
         named.st_ino == opened.st_ino;
}

void lph_unlock_and_close(int fd) {
  int saved = errno;
  struct flock whole = {.l_type = F_UNLCK, .l_whence = SEEK_SET};
  fcntl(fd, F_OFD_SETLK, &whole);
  flock(fd, LOCK_UN);
  close(fd);
  errno = saved;
}

int lph_lock_folder(const char *folder, int *lock) {
  lph_file_name name = lph_file(folder, LPH_LOCK);
  if (*lock >= 0 && is_open_as(name.text, *lock)) return 0;
  int fd = make_folder(folder) ? -1 : open(name.text, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return -1;
  if (flock(fd, LOCK_EX | LOCK_NB)) return close_and_fail(fd);
  if (*lock >= 0) lph_unlock_and_close(*lock);
  *lock = fd;
  return 0;
}

/* ---- The files of an open database */

/* Returns a descriptor, or -1. Where the system lacks such locks, those of SQLite have to do. */
static int open_shared(const char *folder, const char *name, off_t start, off_t length) {
  struct flock range = {.l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = start, .l_len = length};
  int fd = open(lph_file(folder, name).text, O_RDONLY | O_CLOEXEC);
  if (fd >= 0 && fcntl(fd, F_OFD_SETLK, &range) && errno != EINVAL) return close_and_fail(fd);
  return fd;
}

int lph_files_watch(lph_files *f, const char *folder) {
  for (size_t i = 0; i < LPH_FILE_COUNT; i++) {
    struct stat st;
    if (stat(lph_file(folder, names[i]).text, &st)) return -1;
    f->ids[i].device = st.st_dev;
    f->ids[i].inode = st.st_ino;
  }
  f->database = open_shared(folder, LPH_DATABASE, SHARED_FIRST, SHARED_SIZE);
  if (f->database < 0) return -1;
  f->index = open_shared(folder, LPH_INDEX, INDEX_IN_USE, 1);
  if (f->index < 0) return close_and_fail(f->database);
  f->watched = true;
  return 0;
}

void lph_files_unwatch(lph_files *f) {
  if (!f->watched) return;
  lph_unlock_and_close(f->database);
  lph_unlock_and_close(f->index);
  f->watched = false;
}

/* Fills in st_dev and st_ino, without asking for the file's times. Once these were read, Linux
 * gives the next write an exact time, and the next sync has to write the inode too. */
static int identify(const char *path, struct stat *st) {
#ifdef STATX_INO /* musl has statx only since 1.2.5 */
  struct statx x;
  if (statx(AT_FDCWD, path, 0, STATX_INO, &x) == 0) {
    st->st_dev = makedev(x.stx_dev_major, x.stx_dev_minor);
    st->st_ino = x.stx_ino;
    return 0;
  }
#endif
  return stat(path, st);
}

/* A folder that the process may no longer search, after it has given up privileges, is intact. */
lph_files_state lph_files_check(const lph_files *f, const char *folder) {
  lph_files_state state = LPH_FILES_INTACT;
  for (size_t i = 0; i < LPH_FILE_COUNT; i++) {
    struct stat st;
    lph_file_name file;
    join(&file, folder, names[i]);
    bool exists = identify(file.text, &st) == 0;
    if (!exists && errno != ENOENT && errno != ENOTDIR) continue;
    if (exists && st.st_dev == f->ids[i].device && st.st_ino == f->ids[i].inode) continue;
    if (i == DATABASE_AT && (exists || fstat(f->database, &st) || st.st_nlink > 0))
      return LPH_FILES_DISPLACED;
    state = LPH_FILES_REMOVED;
  }
  return state;
}

/* ---- Copies of another node's storage */

int lph_files_mark_copy(const char *folder, const char *original) {
  int fd = open(lph_file(folder, LPH_COPY_OF).text, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return -1;
  if (dprintf(fd, "%s\n", original) < 0 || fsync(fd)) return close_and_fail(fd);
  close(fd);
  return lph_sync_file(folder);
}

/* Without a database the mark is stale: the operator has emptied the storage. */
bool lph_files_are_copy(const char *folder, char *original, size_t size) {
  lph_file_name mark = lph_file(folder, LPH_COPY_OF);
  if (access(mark.text, F_OK)) return false;
  if (access(lph_file(folder, LPH_DATABASE).text, F_OK) && unlink(mark.text) == 0) return false;
  int fd = open(mark.text, O_RDONLY | O_CLOEXEC);
  ssize_t n = fd < 0 ? 0 : read(fd, original, size - 1);
  if (fd >= 0) close(fd);
  original[n > 0 ? n : 0] = '\0';
  original[strcspn(original, "\n")] = '\0';
  return true;
}

/* ---- Files that are damaged */

uint64_t lph_files_written(const char *folder) {
  struct stat st;
  bool counts = stat(lph_file(folder, LPH_LOCK).text, &st) == 0 && st.st_size > 0;
  if (!counts && stat(lph_file(folder, LPH_DATABASE).text, &st)) return 0;
  return (uint64_t)st.st_mtim.tv_sec * 1000 + (uint64_t)st.st_mtim.tv_nsec / 1000000;
}

static int make_aside_folder(const char *folder, lph_file_name *out) {
  for (time_t now = time(NULL);; now++) {
    char name[40];
    struct tm utc;
    strftime(name, sizeof name, "damaged-%Y%m%dT%H%M%SZ", gmtime_r(&now, &utc));
    *out = lph_file(folder, name);
    if (mkdir(out->text, 0700) == 0) return 0;
    if (errno != EEXIST) return -1;
  }
}

static int move_aside(const char *folder, size_t count, lph_file_name *to) {
  if (make_aside_folder(folder, to)) return -1;
  for (size_t i = 0; i < count; i++)
    if (rename(lph_file(folder, names[i]).text, lph_file(to->text, names[i]).text) &&
        errno != ENOENT)
      return -1;
  return lph_sync_file(folder);
}

int lph_files_set_aside(const char *folder, lph_file_name *to) {
  return move_aside(folder, LPH_FILE_COUNT, to);
}

/* The syncs keep a power cut from leaving either database with the wrong log. */
int lph_files_install(const char *folder, lph_file_name *aside) {
  lph_file_name replacement = lph_file(folder, LPH_REPLACEMENT);
  if (access(replacement.text, F_OK)) return errno == ENOENT ? 0 : -1;
  if (lph_sync_file(folder)) return -1;
  if (aside && move_aside(folder, DATABASE_AT + 1, aside)) return -1;
  for (size_t i = 0; i < DATABASE_AT; i++)
    if (unlink(lph_file(folder, names[i]).text) && errno != ENOENT) return -1;
  if (lph_sync_file(folder)) return -1;
  if (rename(replacement.text, lph_file(folder, LPH_DATABASE).text)) return -1;
  return lph_sync_file(folder);
}

static int copy_file(const char *from, const char *to) {
  ssize_t sent = -1;
  int in = open(from, O_RDONLY | O_CLOEXEC);
  if (in < 0) return -1;
  int out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  while (out >= 0 && (sent = sendfile(out, in, NULL, 1 << 30)) > 0) continue;
  if (out >= 0) (void)close_and_fail(out);
  (void)close_and_fail(in);
  return sent < 0 ? -1 : 0;
}

/* A backup has nothing but the database. */
int lph_files_copy(const char *folder, const char *to) {
  int lock = open(lph_file(folder, LPH_LOCK).text, O_RDONLY | O_CLOEXEC);
  int failed = lock < 0 ? errno != ENOENT : flock(lock, LOCK_SH | LOCK_NB) != 0;
  for (size_t i = 0; i < LPH_FILE_COUNT && !failed; i++)
    failed = copy_file(lph_file(folder, names[i]).text, lph_file(to, names[i]).text) &&
             (errno != ENOENT || i == DATABASE_AT);
  if (lock >= 0) lph_unlock_and_close(lock);
  return failed ? -1 : 0;
}

void lph_files_remove(const char *folder) {
  for (size_t i = 0; i < LPH_FILE_COUNT; i++) unlink(lph_file(folder, names[i]).text);
  unlink(lph_file(folder, LPH_DATABASE "-journal").text); /* of a kill while the tables are made */
  rmdir(folder);
}

/* ---- Restores */

bool lph_files_await_restore(const char *folder) {
  lph_file_name partial = lph_file(folder, LPH_PARTIAL);
  if (access(partial.text, F_OK)) return false;
  if (access(lph_file(folder, LPH_DATABASE).text, F_OK)) return true;
  lph_files_remove(partial.text);
  return false;
}
