#include "storage/database.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "wire/reader.h"

enum {
  VERSION = 1,
  APPLICATION = 0x70687562, /* "phub" */
  PAGE = 4096,
  LOG_HEAD = 32,    /* bytes before the pages of SQLite's log, */
  PAGE_HEAD = 24,   /* and before each of them */
  LOG_PAGES = 8192, /* then they are copied into the database */
  BUSY_MS = 2000
};

#define DATABASE "hub.db"
#define LOG      DATABASE "-wal"
#define LOCK     "lock"

typedef struct file_name {
  char text[PATH_MAX];
} file_name;

static file_name file(const char *folder, const char *name) {
  file_name f;
  snprintf(f.text, sizeof f.text, "%.*s/%s", LPH_DB_PATH, folder, name);
  return f;
}

/* ---- Errors */

__attribute__((format(printf, 3, 4))) static int fail(lph_db *db, int err, const char *fmt, ...) {
  va_list ap;
  int n = snprintf(db->why, sizeof db->why, "%s: ", db->path);
  va_start(ap, fmt);
  vsnprintf(db->why + n, sizeof db->why - (size_t)n, fmt, ap);
  va_end(ap);
  return err;
}

static bool is_full(int number) {
  return number == ENOSPC || number == EDQUOT || number == EFBIG;
}

static int system_fails(lph_db *db) {
  return fail(db, is_full(errno) ? PH_EDISKFULL : PH_ESTORAGE, "%s", strerror(errno));
}

/* SQLITE_ERROR: a table or column is not there. */
static int sql_fails(lph_db *db) {
  int last = errno, code = sqlite3_errcode(db->sql) & 0xff;
  int number = code == SQLITE_IOERR || code == SQLITE_CANTOPEN ? sqlite3_system_errno(db->sql) : 0;
  if (code == SQLITE_IOERR && !number) number = last;
  bool damaged = code == SQLITE_CORRUPT || code == SQLITE_NOTADB || code == SQLITE_ERROR;
  int err = code == SQLITE_NOMEM                     ? PH_ENOMEM
            : code == SQLITE_FULL || is_full(number) ? PH_EDISKFULL
            : damaged                                ? PH_EDAMAGED
                                                     : PH_ESTORAGE;
  return fail(db, err, DATABASE ": %s", number ? strerror(number) : sqlite3_errmsg(db->sql));
}

/* ---- Statements */

static int run(lph_db *db, const char *text) {
  return sqlite3_exec(db->sql, text, NULL, NULL, NULL) ? sql_fails(db) : 0;
}

static int prepare(lph_db *db, const char *text, sqlite3_stmt **out) {
  return sqlite3_prepare_v2(db->sql, text, -1, out, NULL) ? sql_fails(db) : 0;
}

/* 1: there is a row; 0: it is done */
static int step(lph_db *db, sqlite3_stmt *s) {
  int code = sqlite3_step(s);
  return code == SQLITE_ROW ? 1 : code == SQLITE_DONE ? 0 : sql_fails(db);
}

static int finish(lph_db *db, sqlite3_stmt *s) {
  int err = step(db, s);
  sqlite3_reset(s);
  return err;
}

static void bind_bytes(sqlite3_stmt *s, int at, ph_key bytes) {
  sqlite3_bind_blob64(s, at, bytes.p, bytes.n, SQLITE_STATIC);
}

static ph_key bytes_at(sqlite3_stmt *s, int at) {
  const void *p = sqlite3_column_blob(s, at);
  return (ph_key){p ? p : "", (size_t)sqlite3_column_bytes(s, at)};
}

static uint64_t number_at(sqlite3_stmt *s, int at) {
  return (uint64_t)sqlite3_column_int64(s, at);
}

static uint64_t checksum(ph_key key, ph_key value) {
  return ph_hash(value.p, value.n, ph_hash(key.p, key.n, 0));
}

/* ---- Opening */

static int sync_folder(const char *path) {
  int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return errno == EACCES ? 0 : -1;
  int err = fsync(fd) && errno != EINVAL ? -1 : 0;
  close(fd);
  return err;
}

/* with those above it */
static int make_folder(const char *path) {
  char part[LPH_DB_PATH + 1];
  for (size_t n = 1, end = strlen(path); n <= end; n++) {
    if (n < end && path[n] != '/') continue;
    snprintf(part, sizeof part, "%.*s", (int)n, path);
    if (access(part, F_OK) == 0) continue;
    if ((mkdir(part, 0700) && errno != EEXIST) || sync_folder(file(part, "..").text)) return -1;
  }
  return 0;
}

static int take_lock(lph_db *db) {
  if (make_folder(db->path)) return system_fails(db);
  db->lock = open(file(db->path, LOCK).text, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (db->lock < 0) return system_fails(db);
  if (flock(db->lock, LOCK_EX | LOCK_NB) == 0) return 0;
  return errno == EWOULDBLOCK ? fail(db, PH_ESTORAGEUSED, "it is open already") : system_fails(db);
}

static int make_tables(lph_db *db, ph_key hub) {
  char text[400];
  sqlite3_stmt *s = NULL;
  snprintf(text, sizeof text,
           "PRAGMA page_size = %d; PRAGMA journal_mode = WAL; BEGIN;"
           "PRAGMA application_id = %d; PRAGMA user_version = %d;"
           "CREATE TABLE storage (hub BLOB, sum INTEGER, writes INTEGER);"
           "CREATE TABLE records (key BLOB UNIQUE, sum INTEGER, value BLOB)",
           PAGE, APPLICATION, VERSION);
  int err = run(db, text);
  if (!err) err = prepare(db, "INSERT INTO storage VALUES (?, 0, 0)", &s);
  if (!err) bind_bytes(s, 1, hub);
  if (!err) err = step(db, s);
  sqlite3_finalize(s);
  if (!err) err = run(db, "COMMIT");
  return err ? err : sync_folder(db->path) ? system_fails(db) : 0;
}

/* 1: it is empty */
static int check_version(lph_db *db) {
  sqlite3_stmt *s = NULL;
  int err = prepare(db,
                    "SELECT application_id, user_version, (SELECT count(*) FROM sqlite_master) "
                    "FROM pragma_application_id, pragma_user_version",
                    &s);
  if (!err && (err = step(db, s)) > 0) {
    uint64_t application = number_at(s, 0), version = number_at(s, 1);
    if (!application && !version && !number_at(s, 2))
      err = 1;
    else if (application != APPLICATION || version == 0)
      err = fail(db, PH_EDAMAGED, DATABASE " is no storage of phub's");
    else if (version > VERSION)
      err = fail(db, PH_ESTORAGENEWER, "version %" PRIu64 ", and this release reads up to %d",
                 version, VERSION);
    else
      err = 0;
  }
  sqlite3_finalize(s);
  return err;
}

static int check_hub(lph_db *db, ph_key hub) {
  sqlite3_stmt *s = NULL;
  int err = prepare(db, "SELECT hub, sum, writes FROM storage", &s);
  if (!err && (err = step(db, s)) == 0) err = fail(db, PH_EDAMAGED, DATABASE " names no hub");
  if (err > 0) {
    ph_key owner = bytes_at(s, 0);
    db->sum = number_at(s, 1);
    db->writes = number_at(s, 2);
    err = ph_key_is(&hub, owner.p, owner.n)
              ? 0
              : fail(db, PH_ESTORAGEUSED, "it belongs to the hub %.*s", (int)owner.n,
                     (const char *)owner.p);
  }
  sqlite3_finalize(s);
  return err;
}

/* Runs a statement that is to give this word. */
static int expect(lph_db *db, const char *text, const char *word, int otherwise) {
  sqlite3_stmt *s = NULL;
  int err = prepare(db, text, &s);
  if (!err && (err = step(db, s)) > 0) {
    ph_key said = bytes_at(s, 0);
    err = ph_key_is(&said, word, strlen(word))
              ? step(db, s)
              : fail(db, otherwise, DATABASE ": %s: %.*s", text, (int)said.n, (const char *)said.p);
  }
  sqlite3_finalize(s);
  return err;
}

/* The locked file names only writes that were synced, and the size of the log that has them. */
static int note_writes(lph_db *db) {
  char text[64];
  int len =
      snprintf(text, sizeof text, "%020" PRIu64 " %020" PRIu64 "\n", db->writes, db->log_size);
  return pwrite(db->lock, text, (size_t)len, 0) == len ? 0 : -1;
}

/* If the database lacks some of them, its log was cut short, or is damaged before its end. log: its
 * size before SQLite has looked; -1: there was none. */
static int check_writes(lph_db *db, off_t log) {
  char text[64] = "", *rest;
  if (pread(db->lock, text, sizeof text - 1, 0) < 0) return system_fails(db);
  uint64_t writes = strtoull(text, &rest, 10), needed = strtoull(rest, &rest, 10);
  if (*rest != '\n' || writes <= db->writes) return 0;
  db->cut_off = writes - db->writes;
  if (log >= 0 && (uint64_t)log < needed) return 0;
  return fail(db, PH_EDAMAGED,
              "the last %" PRIu64 " of %" PRIu64 " writes are not in " DATABASE " or " LOG,
              db->cut_off, writes);
}

/* Makes the database's file, for this user alone, and checks that it can be written. An empty one
 * is judged before SQLite sees it, for SQLite would remove its log. */
static int make_file(lph_db *db) {
  int fd = open(file(db->path, DATABASE).text, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return system_fails(db);
  bool empty = lseek(fd, 0, SEEK_END) == 0;
  close(fd);
  return empty ? check_writes(db, -1) : 0;
}

/* The log must leave the room that its pages may need in the database. */
static bool log_is_long(const lph_db *db, int pages) {
  struct statvfs disk;
  if (pages >= LOG_PAGES) return true;
  return fstatvfs(db->lock, &disk) == 0 && disk.f_blocks > 0 &&
         (uint64_t)disk.f_bavail * disk.f_frsize < 2 * db->log_size;
}

static int has_committed(void *arg, sqlite3 *sql, const char *name, int pages) {
  lph_db *db = arg;
  db->log_size = LOG_HEAD + (uint64_t)pages * (PAGE_HEAD + PAGE);
  if (log_is_long(db, pages)) sqlite3_wal_checkpoint(sql, name); /* may fail, and is tried again */
  return SQLITE_OK;
}

static int connect_to(lph_db *db, bool syncs) {
  int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX;
  if (sqlite3_open_v2(file(db->path, DATABASE).text, &db->sql, flags, NULL)) return sql_fails(db);
  sqlite3_db_config(db->sql, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL); /* until all is read */
  sqlite3_busy_timeout(db->sql, BUSY_MS);
  sqlite3_wal_hook(db->sql, has_committed, db);
  int err = run(db, "PRAGMA cache_size = -16384; PRAGMA journal_size_limit = 67108864");
  return err ? err : run(db, syncs ? "PRAGMA synchronous = FULL" : "PRAGMA synchronous = OFF");
}

static int prepare_all(lph_db *db) {
  const struct {
    sqlite3_stmt **s;
    const char *text;
  } all[] = {{&db->scan, "SELECT key, sum, value FROM records"},
             {&db->find, "SELECT rowid, sum FROM records WHERE key = ?"},
             {&db->insert, "INSERT INTO records VALUES (?1, ?2, ?3)"},
             {&db->update, "UPDATE records SET sum = ?2, value = ?3 WHERE rowid = ?1"},
             {&db->erase, "DELETE FROM records WHERE rowid = ?"},
             {&db->count, "UPDATE storage SET sum = ?, writes = ?"}};
  int err = 0;
  for (size_t i = 0; !err && i < sizeof all / sizeof *all; i++)
    err = prepare(db, all[i].text, all[i].s);
  return err;
}

int lph_db_open(lph_db *db, const char *path, ph_key hub, bool syncs) {
  struct stat log;
  char whole[PATH_MAX];
  *db = (lph_db){.lock = -1};
  snprintf(db->path, sizeof db->path, "%s", path);
  int err = take_lock(db);
  if (err) return err;
  /* The program may change its directory, and SQLite may take "file:" for the start of a URI. */
  if (!realpath(path, whole)) return system_fails(db);
  if (snprintf(db->path, sizeof db->path, "%s", whole) > LPH_DB_PATH)
    return fail(db, PH_ESTORAGE, "%s", strerror(ENAMETOOLONG));
  if (stat(file(db->path, LOG).text, &log)) log.st_size = -1;
  db->lacks_log = log.st_size < 0;
  err = make_file(db);
  if (!err) err = connect_to(db, syncs);
  if (!err) err = check_version(db);
  bool empty = err > 0;
  if (!err) err = check_hub(db, hub);
  if (!err) err = expect(db, "PRAGMA integrity_check(1)", "ok", PH_EDAMAGED); /* with the index */
  if (!err || empty) err = check_writes(db, log.st_size);
  if (!err && empty) err = make_tables(db, hub);
  return err ? err : prepare_all(db);
}

void lph_db_close(lph_db *db) {
  for (sqlite3_stmt *s; db->sql && (s = sqlite3_next_stmt(db->sql, NULL));) sqlite3_finalize(s);
  sqlite3_close(db->sql);
  /* The empty one that SQLite has made would pass for one that was cut off. */
  if (db->sql && db->lacks_log && db->cut_off) unlink(file(db->path, LOG).text);
  if (db->lock >= 0) close(db->lock);
  db->sql = NULL;
  db->lock = -1;
}

/* ---- Reading */

int lph_db_read(lph_db *db, ph_key *value) {
  int more = step(db, db->scan);
  if (more < 0) return more;
  if (!more) {
    sqlite3_reset(db->scan);
    if (db->read != db->sum) return fail(db, PH_EDAMAGED, DATABASE ": records are missing, or old");
    sqlite3_db_config(db->sql, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 0, NULL);
    return expect(db, "PRAGMA journal_mode = WAL", "wal", PH_ESTORAGE); /* a back-up has no log */
  }
  ph_key key = bytes_at(db->scan, 0);
  *value = bytes_at(db->scan, 2);
  uint64_t sum = checksum(key, *value);
  db->read ^= sum;
  if (sum == number_at(db->scan, 1)) return 1;
  const char *name = key.p;
  if (key.n > 1 && (*name == 'c' || *name == 's'))
    return fail(db, PH_EDAMAGED, DATABASE ": the record of the child %.*s has a wrong checksum",
                (int)(key.n < 200 ? key.n - 1 : 200), name + 1);
  return fail(db, PH_EDAMAGED, DATABASE ": a record has a wrong checksum");
}

/* ---- Writing */

/* value.p NULL: the record goes */
static int change(lph_db *db, ph_key key, ph_key value, uint64_t *total) {
  bind_bytes(db->find, 1, key);
  int found = step(db, db->find);
  uint64_t row = found > 0 ? number_at(db->find, 0) : 0,
           old = found > 0 ? number_at(db->find, 1) : 0;
  uint64_t sum = value.p ? checksum(key, value) : 0;
  sqlite3_reset(db->find);
  if (found < 0 || (!found && !value.p)) return found;
  sqlite3_stmt *s = !value.p ? db->erase : found ? db->update : db->insert;
  if (found)
    sqlite3_bind_int64(s, 1, (sqlite3_int64)row);
  else
    bind_bytes(s, 1, key);
  if (value.p) {
    sqlite3_bind_int64(s, 2, (sqlite3_int64)sum);
    bind_bytes(s, 3, value);
  }
  *total ^= old ^ sum;
  return finish(db, s);
}

static bool read_bytes(ph_reader *r, ph_key *out) {
  const uint8_t *p = NULL;
  bool ok = ph_r_is_nil(r) || ph_r_bin(r, &p, &out->n, UINT32_MAX) == 0;
  out->p = p;
  return ok;
}

static int transact(lph_db *db, const uint8_t *changes, size_t n, bool anew, uint64_t *sum) {
  ph_reader r;
  ph_key key, value;
  ph_reader_init(&r, changes, n);
  int err = run(db, anew ? "BEGIN IMMEDIATE; DELETE FROM records" : "BEGIN IMMEDIATE");
  while (!err && ph_reader_left(&r) && read_bytes(&r, &key) && read_bytes(&r, &value))
    err = change(db, key, value, sum);
  if (err) return err;
  sqlite3_bind_int64(db->count, 1, (sqlite3_int64)*sum);
  sqlite3_bind_int64(db->count, 2, (sqlite3_int64)db->writes + 1);
  err = finish(db, db->count);
  return err ? err : run(db, "COMMIT");
}

int lph_db_write(lph_db *db, const uint8_t *changes, size_t n, bool anew) {
  uint64_t sum = anew ? 0 : db->sum;
  errno = 0;
  int err = transact(db, changes, n, anew, &sum);
  if (err) { /* The log may take the room that the next write needs. */
    sqlite3_exec(db->sql, "ROLLBACK", NULL, NULL, NULL);
    sqlite3_wal_checkpoint_v2(db->sql, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
    return err;
  }
  db->sum = sum;
  db->writes++;
  if (db->works) (void)note_writes(db); /* a count that is too low does no harm */
  return 0;
}

/* ---- Files that are damaged */

static const char *const files[] = {LOG, DATABASE "-shm", DATABASE, LOCK};

uint64_t lph_db_written(const char *path) {
  struct stat st;
  bool counts = stat(file(path, LOCK).text, &st) == 0 && st.st_size > 0;
  if (!counts && stat(file(path, DATABASE).text, &st)) return 0;
  return (uint64_t)st.st_mtim.tv_sec * 1000 + (uint64_t)st.st_mtim.tv_nsec / 1000000;
}

int lph_db_set_aside(const char *path, const char *to) {
  if (mkdir(to, 0700)) return -1;
  for (size_t i = 0; i < sizeof files / sizeof *files; i++)
    if (rename(file(path, files[i]).text, file(to, files[i]).text) && errno != ENOENT) return -1;
  return sync_folder(path);
}
