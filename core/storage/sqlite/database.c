#include "storage/sqlite/database.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/stdio.h"
#include "storage/sqlite/log_buffer.h"
#include "storage/sqlite/rebuild.h"
#include "storage/sqlite/scrub.h"
#include "wire/reader.h"

enum {
  FIRST_VERSION = 1, /* of a new database, until its hub belongs to a cluster */
  VERSION = PH_LABELS_FORMAT,
  NEW_PAGE = 1024,  /* bytes. Most records are small, and the log gets each changed page in full. */
  LOG_HEAD = 32,    /* bytes before the pages of SQLite's log, */
  PAGE_HEAD = 24,   /* and before each of them */
  LOG_PAGES = 8192, /* then they are copied into the database */
  LOG_COMMITS = 256, /* likewise: each commit searches past all earlier versions of its pages */
  SLACK = 4 << 20,   /* bytes by which the file may exceed its pages until the next checkpoint */
  BUSY_MS = 2000,
  PURGE_BUSY_MS = 10, /* enough for a lookup. Writes must not wait for a backup */
  STEP_RECORDS = 500, /* of one step of the conversion to format 3, which delays the hub's writes */
  STEP_BYTES = 256 << 10,
  SERIAL = 8 /* bytes in the key of a discarded state */
};

#define COPY LPH_DATABASE ".new"
#define CREATE_DISCARDED                                                                           \
  "CREATE TABLE IF NOT EXISTS discarded (serial INTEGER UNIQUE, child TEXT, time TEXT, state "     \
  "BLOB)"

/* ---- Opening */

static int take_lock(lph_db *db) {
  if (lph_lock_folder(db->path, &db->lock) == 0) return 0;
  return errno == EWOULDBLOCK
             ? lph_db_fail(db, PH_ESTORAGEUSED,
                           "another hub uses it, so it is locked; is the server already running?")
             : lph_db_system_error(db);
}

static int make_tables(lph_db *db, ph_key hub) {
  char text[400];
  sqlite3_stmt *s = NULL;
  snprintf(text, sizeof text,
           "PRAGMA page_size = %d; PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = WAL; BEGIN;"
           "PRAGMA application_id = %d; PRAGMA user_version = %d;"
           "CREATE TABLE storage (hub BLOB, sum INTEGER, writes INTEGER);"
           "CREATE TABLE records (key BLOB UNIQUE, sum INTEGER, value BLOB)",
           NEW_PAGE, LPH_APPLICATION, FIRST_VERSION);
  int err = lph_sql_run(db, text);
  if (!err) err = lph_sql_prepare(db, "INSERT INTO storage VALUES (?, 0, 0)", &s);
  if (!err) lph_bind_bytes(s, 1, hub);
  if (!err) err = lph_sql_step(db, s);
  sqlite3_finalize(s);
  if (!err) err = lph_sql_run(db, "COMMIT");
  return err ? err : lph_sync_file(db->path) ? lph_db_system_error(db) : 0;
}

static bool is_known_version(uint64_t version) {
  return version <= PH_SEGMENTS_FORMAT || version == PH_LABELS_FORMAT;
}

static bool is_one_bit_off(uint64_t version, uint64_t other) {
  uint64_t flipped = version ^ other;
  return (flipped & (flipped - 1)) == 0;
}

/* The header has no checksum, so no later format gets a number that damage is likely to produce. */
static bool is_possible_version(uint64_t version, bool has_segments) {
  if (version <= VERSION) return is_known_version(version);
  if (version > UINT16_MAX) return false;
  if (!has_segments) return !is_one_bit_off(version, LPH_BUNDLED_FORMAT);
  return !is_one_bit_off(version, PH_SEGMENTS_FORMAT) && !is_one_bit_off(version, PH_LABELS_FORMAT);
}

/* 1: it is empty */
static int check_version(lph_db *db) {
  sqlite3_stmt *s = NULL;
  int err =
      lph_sql_prepare(db,
                      "SELECT application_id, user_version, (SELECT count(*) FROM sqlite_master), "
                      "EXISTS (SELECT 1 FROM sqlite_master WHERE name = 'segments') "
                      "FROM pragma_application_id, pragma_user_version",
                      &s);
  if (!err && (err = lph_sql_step(db, s)) > 0) {
    uint64_t application = lph_number_at(s, 0), version = lph_number_at(s, 1);
    if (!application && !version && !lph_number_at(s, 2))
      err = 1;
    else if (application != LPH_APPLICATION || version == 0)
      err = lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE " is no storage of phub's");
    else if (!is_possible_version(version, lph_number_at(s, 3)))
      err = lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE ": the version in its header is damaged");
    else if (version > VERSION)
      err = lph_db_fail(db, PH_ESTORAGENEWER,
                        "version %" PRIu64 ", and this release reads up to %d", version, VERSION);
    else
      err = 0;
    db->version = version && is_known_version(version) ? (unsigned)version : FIRST_VERSION;
  }
  sqlite3_finalize(s);
  return err;
}

/* The table `storage` has no checksum, but the record `n` names the hub too. */
static bool has_record_of(lph_db *db, ph_key hub) {
  sqlite3_stmt *s = NULL;
  bool is_same = false;
  if (lph_sql_prepare(db, "SELECT value FROM records WHERE key = x'6e'", &s)) return false;
  if (lph_sql_step(db, s) > 0) {
    ph_key value = lph_bytes_at(s, 0);
    ph_reader r;
    uint32_t fields;
    const char *id;
    size_t n;
    ph_reader_init(&r, value.p, value.n);
    if (!ph_r_array(&r, &fields) && !ph_r_skip(&r) && !ph_r_str(&r, &id, &n, PH_MAX_ID))
      is_same = ph_key_is(&hub, id, n);
  }
  sqlite3_finalize(s);
  return is_same;
}

static int refuse_hub(lph_db *db, ph_key hub, ph_key owner) {
  /* SQLite fills the last page of a truncated file with zeros. */
  bool ends_in_zeros = owner.n == 0 || ((const char *)owner.p)[owner.n - 1] == 0;
  bool is_cut_off = ends_in_zeros && !has_record_of(db, owner);
  if (is_cut_off || (hub.p && has_record_of(db, hub)))
    return lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE ": the name of its hub is damaged");
  return lph_db_fail(db, PH_ESTORAGEUSED, "it belongs to the hub %.*s", (int)owner.n,
                     (const char *)owner.p);
}

static int check_hub(lph_db *db, ph_key hub) {
  sqlite3_stmt *s = NULL;
  int err = lph_sql_prepare(db, "SELECT hub, sum, writes FROM storage", &s);
  if (!err && (err = lph_sql_step(db, s)) == 0)
    err = lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE " names no hub");
  if (err > 0) {
    ph_key owner = lph_bytes_at(s, 0);
    db->sum = lph_number_at(s, 1);
    db->writes = lph_number_at(s, 2);
    if (!hub.p && owner.n > 0 && owner.n <= PH_MAX_ID) {
      memcpy(db->hub, owner.p, db->hub_len = owner.n);
      hub = owner;
    }
    err = hub.p && ph_key_is(&hub, owner.p, owner.n) ? 0 : refuse_hub(db, hub, owner);
  }
  sqlite3_finalize(s);
  return err;
}

/* Runs a statement that is to give this word. */
static int expect(lph_db *db, const char *text, const char *word, int otherwise) {
  sqlite3_stmt *s = NULL;
  int err = lph_sql_prepare(db, text, &s);
  if (!err && (err = lph_sql_step(db, s)) > 0) {
    ph_key said = lph_bytes_at(s, 0);
    err = ph_key_is(&said, word, strlen(word))
              ? lph_sql_step(db, s)
              : lph_db_fail(db, otherwise, LPH_DATABASE ": %s: %.*s", text, (int)said.n,
                            (const char *)said.p);
  }
  sqlite3_finalize(s);
  return err;
}

static void put_digits(char *last, uint64_t number) {
  for (; number; number /= 10) *last-- = (char)('0' + number % 10);
}

/* The locked file names only writes that were synced, and the size of the log that has them. A hub
 * also votes before it works, so these writes count too, but not for lph_files_written. */
static int note_writes(lph_db *db) {
  char text[] = "00000000000000000000 00000000000000000000\n";
  const int len = sizeof text - 1;
  uint64_t ms = db->works ? 0 : lph_files_written(db->path);
  put_digits(&text[len / 2 - 2], db->writes);
  put_digits(&text[len - 2], db->log_size);
  if (pwrite(db->lock, text, (size_t)len, 0) != len) return -1;
  struct timespec before = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
  return db->works ? 0 : futimens(db->lock, (struct timespec[]){before, before});
}

/* If the database lacks some of them, its log was cut short, or is damaged before its end. log: its
 * size before SQLite has looked; -1: there was none. */
static int check_writes(lph_db *db, off_t log) {
  char text[64] = "", *rest;
  if (pread(db->lock, text, sizeof text - 1, 0) < 0) return lph_db_system_error(db);
  uint64_t writes = strtoull(text, &rest, 10), needed = strtoull(rest, &rest, 10);
  if (*rest != '\n' || writes <= db->writes) return 0;
  db->cut_off = writes - db->writes;
  db->is_incomplete = true;
  if (db->is_salvaged || (log >= 0 && (uint64_t)log < needed)) return 0;
  return lph_db_fail(db, PH_EDAMAGED,
                     "the last %" PRIu64 " of %" PRIu64 " writes are not in " LPH_DATABASE
                     " or " LPH_LOG,
                     db->cut_off, writes);
}

/* Makes the database's file, for this user alone, and checks that it can be written. An empty one
 * is judged before SQLite sees it, for SQLite would remove its log. */
static int make_file(lph_db *db) {
  int fd = open(lph_file(db->path, LPH_DATABASE).text, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return lph_db_system_error(db);
  bool empty = lseek(fd, 0, SEEK_END) == 0;
  close(fd);
  return empty ? check_writes(db, -1) : 0;
}

/* The log must leave the room that its pages may need in the database. */
static bool log_is_long(const lph_db *db, int pages) {
  struct statvfs disk;
  if (pages >= LOG_PAGES || db->commits >= LOG_COMMITS) return true;
  return fstatvfs(db->lock, &disk) == 0 && disk.f_blocks > 0 &&
         (uint64_t)disk.f_bavail * disk.f_frsize < 2 * db->log_size;
}

static int has_committed(void *arg, sqlite3 *sql, const char *name, int pages) {
  lph_db *db = arg;
  db->log_size = LOG_HEAD + (uint64_t)pages * (PAGE_HEAD + db->page_size);
  db->commits++;
  if (!log_is_long(db, pages)) return SQLITE_OK;
  db->commits = 0;
  sqlite3_wal_checkpoint(sql, name); /* may fail, and is tried again */
  return SQLITE_OK;
}

static int connect_to(lph_db *db) {
  int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX;
  const char *vfs = db->syncs ? lph_buffered_vfs() : lph_scrubbing_vfs();
  if (sqlite3_open_v2(lph_file(db->path, LPH_DATABASE).text, &db->sql, flags, vfs))
    return lph_sql_error(db);
  sqlite3_db_config(db->sql, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL); /* until all is read */
  if (db->is_salvaged) lph_sql_tolerate_damage(db);
  sqlite3_busy_timeout(db->sql, BUSY_MS);
  sqlite3_wal_hook(db->sql, has_committed, db);
  /* The cache is small, because many commits scan all of its pages. */
  int err = lph_sql_run(db, "PRAGMA cache_size = 2000; PRAGMA journal_size_limit = 34000000");
  if (!err) err = lph_sql_run(db, "PRAGMA secure_delete = ON");
  return err ? err
             : lph_sql_run(db,
                           db->syncs ? "PRAGMA synchronous = FULL" : "PRAGMA synchronous = OFF");
}

/* A database keeps the size that it was created with, which was 4,096 up to 0.2.0. */
static int read_page_size(lph_db *db) {
  sqlite3_stmt *s = NULL;
  int err = lph_sql_prepare(db, "PRAGMA page_size", &s);
  if (!err && (err = lph_sql_step(db, s)) > 0) db->page_size = lph_number_at(s, 0);
  sqlite3_finalize(s);
  return err < 0 ? err : 0;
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
             {&db->begin, "BEGIN IMMEDIATE"},
             {&db->commit, "COMMIT"},
             {&db->pages, "PRAGMA page_count"},
             {&db->count, "UPDATE storage SET sum = ?, writes = ?"}};
  int err = read_page_size(db);
  for (size_t i = 0; !err && i < sizeof all / sizeof *all; i++)
    err = lph_sql_prepare(db, all[i].text, all[i].s);
  if (!err && db->version >= LPH_BUNDLED_FORMAT) err = lph_children_prepare(db);
  return err || db->version < PH_SEGMENTS_FORMAT ? err : lph_segments_prepare(db);
}

/* Includes the indexes. The tables `parts` and `segments` are left out, since a node reads only the
 * rows that it needs, and their checksums then show any damage. */
static int check_integrity(lph_db *db) {
  if (db->version < LPH_BUNDLED_FORMAT)
    return expect(db, "PRAGMA integrity_check(1)", "ok", PH_EDAMAGED);
  int err = expect(db, "PRAGMA integrity_check(storage)", "ok", PH_EDAMAGED);
  if (!err) err = expect(db, "PRAGMA integrity_check(records)", "ok", PH_EDAMAGED);
  return err ? err : expect(db, "PRAGMA integrity_check(children)", "ok", PH_EDAMAGED);
}

/* phub's own files are in WAL mode, and the result of VACUUM INTO is not. */
static void detect_backup(lph_db *db) {
  db->is_backup = expect(db, "PRAGMA journal_mode", "wal", PH_ESTORAGE) != 0;
  *db->why = '\0';
}

/* Of a database without tables. 1: it is new, or a crash has interrupted make_tables, which begins
 * with one of these two settings in every release. Any other one may be the backup of a wrong path,
 * and must not pass for a new storage. */
static int check_unfinished(lph_db *db) {
  bool is_own = expect(db, "PRAGMA page_count", "0", PH_ESTORAGE) == 0 ||
                expect(db, "PRAGMA auto_vacuum", "1", PH_ESTORAGE) == 0 ||
                expect(db, "PRAGMA journal_mode", "wal", PH_ESTORAGE) == 0;
  *db->why = '\0';
  if (is_own) return 1;
  return lph_db_fail(db, PH_EDAMAGED,
                     LPH_DATABASE " is an empty database without phub's tables, such as the backup "
                                  "of a wrong path. Remove it to start without data");
}

static int open_folder(lph_db *db, const char *path, ph_key hub, bool syncs) {
  char whole[PATH_MAX], original[256];
  *db = (lph_db){.lock = -1, .syncs = syncs};
  ph_env_real(&db->env);
  lph_children_init(&db->children, &db->env);
  ph_buf_init(&db->converted, &db->env);
  snprintf(db->path, sizeof db->path, "%s", path);
  if (hub.n > sizeof db->hub) return lph_db_fail(db, PH_ESTORAGE, "the hub's id is too long");
  if (hub.p) memcpy(db->hub, hub.p, db->hub_len = hub.n);
  int err = take_lock(db);
  if (err) return err;
  /* The program may change its directory, and SQLite may take "file:" for the start of a URI. */
  if (!realpath(path, whole)) return lph_db_system_error(db);
  if (snprintf(db->path, sizeof db->path, "%s", whole) > LPH_DB_PATH)
    return lph_db_fail(db, PH_ESTORAGE, "%s", strerror(ENAMETOOLONG));
  if (lph_files_install(db->path, &db->aside)) return lph_db_system_error(db);
  if (lph_files_await_restore(db->path))
    return lph_db_fail(db, PH_ESTORAGEUSED,
                       "a restore into it is unfinished. Repeat `phub restore` with --storage, or "
                       "empty the directory to start without the backup");
  if (lph_files_are_copy(db->path, original, sizeof original))
    return lph_db_fail(db, PH_ESTORAGEUSED,
                       "it is a copy of the storage of %s; start this node with an empty directory",
                       *original ? original : "another node");
  return 0;
}

int lph_db_open_salvaged(lph_db *db, const char *path, ph_key hub, bool syncs,
                         lph_repair_options options) {
  int err = open_folder(db, path, hub, syncs);
  if (!err) err = make_file(db);
  db->is_salvaged = true;
  db->has_replicas = options.has_replicas;
  db->may_skip_read_errors = options.skips_read_errors;
  db->stops_at_read_error = !options.skips_read_errors;
  errno = 0;
  if (!err) err = connect_to(db);
  if (!err) err = check_version(db);
  if (err == PH_EDAMAGED && db->version) err = 0; /* the records' checksums show whose file it is */
  if (err) return err < 0 ? err : lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE " is empty");
  err = check_hub(db, hub); /* without its row, the sum of the records will not match */
  if (!err || err == PH_EDAMAGED) err = lph_db_salvage(db);
  return err ? err : check_writes(db, -1);
}

int lph_db_open(lph_db *db, const char *path, ph_key hub, bool syncs) {
  struct stat log;
  int err = open_folder(db, path, hub, syncs);
  if (err) return err;
  if (stat(lph_file(db->path, LPH_LOG).text, &log)) log.st_size = -1;
  db->lacks_log = log.st_size < 0;
  err = make_file(db);
  if (!err) err = connect_to(db);
  if (!err) err = check_version(db);
  if (err > 0 && !hub.p) return lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE " names no hub");
  if (err > 0) err = check_unfinished(db);
  bool empty = err > 0;
  if (!err) err = check_hub(db, hub);
  if (!err) err = check_integrity(db);
  if (!err) detect_backup(db);
  if (!err || empty) err = check_writes(db, log.st_size);
  if (!err && empty) err = make_tables(db, hub);
  return err ? err : prepare_all(db);
}

static void disconnect(lph_db *db) {
  if (db->lookup) lph_lookup_disconnect(db->lookup);
  lph_files_unwatch(&db->files);
  for (sqlite3_stmt *s; db->sql && (s = sqlite3_next_stmt(db->sql, NULL));) sqlite3_finalize(s);
  memset(db->children.statements, 0, sizeof db->children.statements);
  db->segments = (lph_segments){0};
  sqlite3_close(db->sql);
  db->sql = NULL;
}

void lph_db_close(lph_db *db) {
  bool connected = db->sql != NULL;
  disconnect(db);
  /* The empty one that SQLite has made would pass for one that was cut off. */
  if (connected && db->lacks_log && db->cut_off) unlink(lph_file(db->path, LPH_LOG).text);
  if (db->lock >= 0) lph_unlock_and_close(db->lock);
  db->lock = -1;
  if (!db->converted.env) return; /* it was never opened */
  lph_children_deinit(&db->children);
  ph_buf_deinit(&db->converted);
}

/* A backup, and a copy of the database, have no log at first. The query makes SQLite open one. */
static int begin_writing(lph_db *db) {
  sqlite3_db_config(db->sql, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 0, NULL);
  int err = expect(db, "PRAGMA journal_mode = WAL", "wal", PH_ESTORAGE);
  if (!err) err = lph_sql_run(db, "SELECT writes FROM storage");
  ph_stdio_hold();
  if (!err && db->lookup && (err = lph_lookup_connect(db->lookup, db->path)))
    err = lph_db_fail(db, err, LPH_DATABASE " cannot be opened for reading");
  if (!err && lph_files_watch(&db->files, db->path)) err = lph_db_system_error(db);
  ph_stdio_release();
  return err;
}

/* ---- Shrinking */

/* Earlier releases made files that keep their free pages. Without room for the conversion the file
 * stays as it is. */
static void enable_auto_vacuum(lph_db *db) {
  if (expect(db, "PRAGMA auto_vacuum", "1", PH_ESTORAGE) == 0) return;
  (void)lph_sql_run(db, "PRAGMA auto_vacuum = FULL; VACUUM");
  *db->why = '\0';
}

/* A commit gives up its free pages, but only a checkpoint truncates the file. */
static void shrink(lph_db *db) {
  struct stat st;
  if (fstat(db->files.database, &st) < 0 || st.st_size <= SLACK) return;
  uint64_t used =
      sqlite3_step(db->pages) == SQLITE_ROW ? lph_number_at(db->pages, 0) * db->page_size : 0;
  sqlite3_reset(db->pages);
  if ((uint64_t)st.st_size > used + used / 2 + SLACK) sqlite3_wal_checkpoint(db->sql, NULL);
}

static bool is_in_doubt(const lph_db *db) {
  if (db->is_damaged || db->needs_rewrite || db->cut_off || !db->files.watched) return true;
  return lph_files_check(&db->files, db->path) != LPH_FILES_INTACT;
}

void lph_db_request_scrub(lph_db *db) {
  if (db->scrub != LPH_UNSCRUBBED && !db->scrub_error) return;
  db->repeats_scrub = db->scrub == LPH_SCRUBBING;
  if (db->repeats_scrub) return;
  db->scrub = LPH_SCRUBBING;
  db->scrub_offset = 0;
  db->scrub_error = 0;
}

/* 1: the next step can follow at once. A step that has failed is repeated later. */
static int scrub_step(lph_db *db) {
  if (db->scrub != LPH_SCRUBBING || is_in_doubt(db)) return 0;
  sqlite3_int64 offset = db->scrub_offset;
  int code = lph_scrub_step(db->sql, (int)db->page_size, &offset, &db->scrub_error);
  bool has_failed = code != SQLITE_OK && code != SQLITE_DONE && code != SQLITE_BUSY;
  if (has_failed) db->scrub_error = code;
  if (code == SQLITE_DONE) db->scrub = LPH_SCRUBBED;
  if (code == SQLITE_OK) db->scrub_offset = offset;
  bool repeats = code == SQLITE_DONE && db->repeats_scrub;
  if (repeats) lph_db_request_scrub(db);
  return code == SQLITE_OK || repeats;
}

bool lph_db_purge(lph_db *db) {
  if (is_in_doubt(db)) return false;
  sqlite3_busy_timeout(db->sql, PURGE_BUSY_MS);
  int code = sqlite3_wal_checkpoint_v2(db->sql, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
  sqlite3_busy_timeout(db->sql, BUSY_MS);
  if (code) return false;
  sqlite3_db_release_memory(db->sql); /* see scrub.h */
  return true;
}

/* ---- Copies */

/* Writes a synced copy of the database to a file of that name in its folder. */
static int copy_to(lph_db *db, const char *name) {
  lph_file_name copy = lph_file(db->path, name);
  sqlite3_stmt *s = NULL;
  int fd = open(copy.text, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return lph_db_system_error(db);
  close(fd);
  int err = lph_sql_prepare(db, "VACUUM INTO ?", &s);
  if (!err) sqlite3_bind_text(s, 1, copy.text, -1, SQLITE_STATIC);
  if (!err) err = lph_sql_step(db, s);
  sqlite3_finalize(s);
  if (!err && lph_sync_file(copy.text)) err = lph_db_system_error(db);
  if (err) unlink(copy.text);
  return err;
}

/* ---- Files that were removed */

/* The open descriptors still have all data. Empties the log, so that it can be removed safely. */
static int copy_database(lph_db *db) {
  if (sqlite3_wal_checkpoint_v2(db->sql, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL))
    return lph_sql_error(db);
  int err = copy_to(db, COPY);
  if (!err && rename(lph_file(db->path, COPY).text, lph_file(db->path, LPH_REPLACEMENT).text))
    return lph_db_system_error(db);
  return err;
}

int lph_db_install(lph_db *db, bool keeps_old_files) {
  ph_stdio_hold();
  if (db->lookup) lph_lookup_pause(db->lookup);
  if (db->sql) sqlite3_db_config(db->sql, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
  disconnect(db);
  lph_children_rolled_back(&db->children);
  db->log_size = 0;
  db->scrub_offset = 0; /* the size of a page may change */
  lph_file_name *aside = keeps_old_files ? &db->aside : NULL;
  int err = lph_files_install(db->path, aside) ? lph_db_system_error(db) : connect_to(db);
  if (!err) err = prepare_all(db);
  if (!err && db->has_read_records) err = begin_writing(db);
  if (db->lookup) lph_lookup_resume(db->lookup);
  ph_stdio_release();
  return err;
}

int lph_db_check_files(lph_db *db) {
  bool switches = !db->files.watched; /* the last attempt has failed */
  lph_files_state state = switches ? LPH_FILES_REMOVED : lph_files_check(&db->files, db->path);
  if (state == LPH_FILES_INTACT) return 0;
  /* On closing, SQLite would remove whatever has the name of its log. */
  if (db->sql) sqlite3_db_config(db->sql, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
  if (state == LPH_FILES_DISPLACED)
    return lph_db_fail(db, PH_ESTORAGE, LPH_DATABASE " was moved or replaced while the hub runs");
  ph_stdio_hold();
  int err = take_lock(db);
  if (!err && !switches) err = copy_database(db);
  if (!err) err = lph_db_install(db, false);
  if (!err && !db->cut_off) (void)note_writes(db);
  db->rewrites += !err;
  ph_stdio_release();
  return err == PH_ESTORAGEUSED ? PH_ESTORAGE : err;
}

/* ---- Reading */

/* Of a row of `records` with the columns key, sum and value. */
static int check_record(lph_db *db, sqlite3_stmt *s) {
  ph_key key = lph_bytes_at(s, 0);
  const char *name = key.p;
  if (lph_number_at(s, 1) == lph_record_checksum(key, lph_bytes_at(s, 2))) return 0;
  if (key.n > 1 && (*name == 'c' || *name == 's' || *name == 'r' || *name == 'v'))
    return lph_db_wrong_checksum(db, (ph_key){name + 1, key.n - 1});
  return lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE ": a record has a wrong checksum");
}

/* For lph_db.large_kinds. The names of records begin with different letters. */
static unsigned kind_bit(ph_key name) {
  return 1u << (*(const uint8_t *)name.p % 32);
}

/* Of a record in the table `records`. Notes if it is a child's record that stays there. */
static bool belongs_in_bundle(lph_db *db, ph_key key, ph_key value) {
  lph_entry e = {.value = value};
  ph_key id;
  if (!lph_split_key(key, &e.name, &id)) return false;
  if (!lph_is_bundled(e)) db->large_kinds |= kind_bit(e.name);
  return lph_is_bundled(e);
}

static int read_record(lph_db *db, ph_key *value) {
  int found = lph_sql_step(db, db->scan);
  db->has_read_records = found == 0;
  if (found <= 0) return found;
  *value = lph_bytes_at(db->scan, 2);
  db->read ^= lph_number_at(db->scan, 1);
  db->is_converting |=
      db->version >= LPH_BUNDLED_FORMAT && belongs_in_bundle(db, lph_bytes_at(db->scan, 0), *value);
  int err = check_record(db, db->scan);
  return err ? err : 1;
}

int lph_db_read(lph_db *db, const ph_store *store, ph_key *value) {
  int found = db->has_read_records ? 0 : read_record(db, value);
  if (!found && db->version >= LPH_BUNDLED_FORMAT) found = lph_children_read(db, store, value);
  if (found) return found;
  db->is_incomplete |= db->read != db->sum;
  if (db->read != db->sum && !db->is_salvaged)
    return lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE ": records are missing, or old");
  enable_auto_vacuum(db);
  return begin_writing(db);
}

/* ---- Format 2 */

/* 1: there are records of states in format 1, whose keys begin with 's' */
static int has_format_1_states(lph_db *db) {
  sqlite3_stmt *s = NULL;
  int err = lph_sql_prepare(db, "SELECT 1 FROM records WHERE key >= x'73' AND key < x'74'", &s);
  if (!err) err = lph_sql_step(db, s);
  sqlite3_finalize(s);
  return err;
}

/* The copy gets its name only when it is complete. A copy from an earlier attempt is out of date,
 * and may take the room that this one needs. */
static int copy_format_1(lph_db *db) {
  static const char partial[] = LPH_FORMAT_1 ".new";
  lph_file_name copy = lph_file(db->path, LPH_FORMAT_1);
  unlink(copy.text);
  ph_stdio_hold();
  int err = copy_to(db, partial);
  if (!err && (rename(lph_file(db->path, partial).text, copy.text) || lph_sync_file(db->path)))
    err = lph_db_system_error(db);
  ph_stdio_release();
  return err;
}

/* 1: the database has states, and a copy was made */
static int prepare_conversion(lph_db *db) {
  int has_states = has_format_1_states(db);
  if (has_states <= 0) return has_states;
  int err = copy_format_1(db);
  return err ? err : 1;
}

static bool is_discarded(ph_key key) {
  return key.n > SERIAL && *(const char *)key.p == 'x';
}

/* The copy in format 1 goes as a whole: after an erasure there is no way back to its release. */
static int forget_erased(lph_db *db, ph_key id) {
  sqlite3_stmt *s = NULL;
  unlink(lph_file(db->path, LPH_FORMAT_1).text);
  lph_db_request_scrub(db);
  errno = 0;
  int err = lph_sql_run(db, CREATE_DISCARDED);
  if (!err) err = lph_sql_prepare(db, "DELETE FROM discarded WHERE child = ?", &s);
  if (err) return err;
  sqlite3_bind_text(s, 1, id.p, (int)id.n, SQLITE_STATIC);
  err = lph_sql_step(db, s);
  sqlite3_finalize(s);
  return err;
}

/* The table is the operator's, who may have dropped it. */
static int discard(lph_db *db, ph_key key, ph_key state) {
  const uint8_t *name = (const uint8_t *)key.p + 1;
  sqlite3_stmt *s = NULL;
  uint64_t serial = 0;
  for (int i = 0; i < SERIAL; i++) serial = serial << 8 | name[i];
  if (!state.p) return serial ? 0 : forget_erased(db, (ph_key){name + SERIAL, key.n - 1 - SERIAL});
  int err = lph_sql_run(db, CREATE_DISCARDED);
  if (!err)
    err = lph_sql_prepare(db, "INSERT OR IGNORE INTO discarded VALUES (?, ?, datetime('now'), ?)",
                          &s);
  if (err) return err;
  sqlite3_bind_int64(s, 1, (sqlite3_int64)serial);
  sqlite3_bind_text(s, 2, (const char *)name + SERIAL, (int)(key.n - 1 - SERIAL), SQLITE_STATIC);
  lph_bind_bytes(s, 3, state);
  err = lph_sql_step(db, s);
  sqlite3_finalize(s);
  return err;
}

/* ---- Writing */

/* value.p NULL: the record goes */
static int change(lph_db *db, ph_key key, ph_key value, uint64_t *total) {
  lph_bind_bytes(db->find, 1, key);
  int found = lph_sql_step(db, db->find);
  uint64_t row = found > 0 ? lph_number_at(db->find, 0) : 0,
           old = found > 0 ? lph_number_at(db->find, 1) : 0;
  uint64_t sum = value.p ? lph_record_checksum(key, value) : 0;
  sqlite3_reset(db->find);
  if (found < 0 || (!found && !value.p)) return found;
  sqlite3_stmt *s = !value.p ? db->erase : found ? db->update : db->insert;
  if (found)
    sqlite3_bind_int64(s, 1, (sqlite3_int64)row);
  else
    lph_bind_bytes(s, 1, key);
  if (value.p) {
    sqlite3_bind_int64(s, 2, (sqlite3_int64)sum);
    lph_bind_bytes(s, 3, value);
  }
  *total ^= old ^ sum;
  return lph_sql_finish(db, s);
}

int lph_db_delete_record(lph_db *db, ph_key key, uint64_t *sum) {
  return change(db, key, (ph_key){0}, sum);
}

static bool read_bytes(ph_reader *r, ph_key *out) {
  const uint8_t *p = NULL;
  out->n = 0;
  bool ok = ph_r_is_nil(r) || ph_r_bin(r, &p, &out->n, UINT32_MAX) == 0;
  out->p = p;
  return ok;
}

bool lph_next_change(ph_key *changes, ph_key *key, ph_key *value) {
  ph_reader r;
  ph_reader_init(&r, changes->p, changes->n);
  if (!ph_reader_left(&r) || !read_bytes(&r, key) || !read_bytes(&r, value)) return false;
  *changes = (ph_key){r.p, ph_reader_left(&r)};
  return true;
}

/* In format 3. A record leaves the table `records` when it enters a bundle, and the reverse. */
static int route_change(lph_db *db, ph_key key, ph_key value, bool is_converting, uint64_t *sum) {
  lph_entry e = {.value = value};
  ph_key id, none = {0};
  if (lph_has_kind(key, LPH_SEGMENT)) return lph_segments_write(db, key, value);
  if (!lph_split_key(key, &e.name, &id)) return change(db, key, value, sum);
  bool is_bundled = lph_is_bundled(e);
  if (is_bundled && !is_converting) {
    bool may_be_large = db->large_kinds & kind_bit(e.name);
    lph_children_change(&db->children, id, e, may_be_large ? key : none);
    return 0;
  }
  lph_children_change(&db->children, id, (lph_entry){e.name, is_bundled ? value : none}, none);
  if (!is_bundled) db->large_kinds |= kind_bit(e.name);
  return change(db, key, is_bundled ? none : value, sum);
}

static bool begins_bundles(const lph_db *db, unsigned format) {
  return db->version < LPH_BUNDLED_FORMAT && format >= LPH_BUNDLED_FORMAT;
}

static int raise_version(lph_db *db, unsigned format) {
  char text[sizeof CREATE_DISCARDED + 40];
  snprintf(text, sizeof text, "PRAGMA user_version = %u;" CREATE_DISCARDED, format);
  int err = lph_sql_run(db, text);
  if (!err && begins_bundles(db, format)) err = lph_children_create(db);
  if (!err && begins_bundles(db, format)) err = lph_children_prepare(db);
  if (err || format < PH_SEGMENTS_FORMAT || db->version >= PH_SEGMENTS_FORMAT) return err;
  err = lph_segments_create(db);
  return err ? err : lph_segments_prepare(db);
}

typedef struct transaction {
  ph_key changes;
  unsigned format; /* that the database has afterwards, like the next two */
  uint64_t writes, sum;
} transaction;

/* Deletes one record of an erasure that the conversion has yet to move. The mark is none of them,
 * because the hub writes it when the erasure begins. 0: there is none. */
static int erase_unconverted(lph_db *db, ph_key erasure, int64_t *room, uint64_t *sum) {
  static const char text[] =
      "SELECT key, length(value) FROM records WHERE key <= ? ORDER BY key DESC LIMIT 1";
  char bytes[LPH_KEYED_NAME + PH_MAX_ID];
  ph_key key = {memcpy(bytes, erasure.p, erasure.n), erasure.n};
  sqlite3_stmt *s = NULL;
  bytes[0] = 'k';
  memset(bytes + 1 + LPH_SEED, 0xff, LPH_KEYED_NAME - 1 - LPH_SEED);
  int found = lph_sql_prepare(db, text, &s);
  if (found) return found;
  lph_bind_bytes(s, 1, key);
  found = lph_sql_step(db, s);
  if (found > 0) found = lph_is_erased_by(lph_bytes_at(s, 0), erasure);
  if (found > 0) {
    *room -= (int64_t)(lph_number_at(s, 1) + db->page_size);
    memcpy(bytes, lph_bytes_at(s, 0).p, LPH_KEYED_NAME);
  }
  sqlite3_finalize(s);
  int err = found > 0 ? change(db, key, (ph_key){0}, sum) : 0;
  return err ? err : found;
}

/* The log gets each deleted page, and each page that moves into the gap. A step that does not fit
 * would fail every write, and never free its space. */
static uint64_t erasure_step(const lph_db *db) {
  enum { FREE_SHARE = 8, LEAST = 16 << 10 };
  struct statvfs disk;
  if (fstatvfs(db->lock, &disk) < 0 || disk.f_blocks == 0) return db->erase_bytes;
  uint64_t fits = LEAST + (uint64_t)disk.f_bavail * disk.f_frsize / FREE_SHARE;
  return fits < db->erase_bytes ? fits : db->erase_bytes;
}

static int apply_erasures(lph_db *db, ph_key erasures, bool is_converting, uint64_t *sum) {
  int64_t room = erasures.n ? (int64_t)erasure_step(db) : 0;
  db->erased = 0;
  for (ph_key key, none; room > 0 && lph_next_change(&erasures, &key, &none); db->erased++) {
    for (int found = is_converting; found;) {
      found = erase_unconverted(db, key, &room, sum);
      if (found < 0) return found;
      if (room <= 0) return 0;
    }
    int complete = db->version >= PH_SEGMENTS_FORMAT ? lph_segments_erase(db, key, &room) : 1;
    if (complete > 0) complete = lph_children_erase(db, key, &room, sum);
    if (complete <= 0) return complete;
  }
  return 0;
}

static int apply_changes(lph_db *db, transaction *t) {
  bool has_bundles = t->format >= LPH_BUNDLED_FORMAT;
  bool is_converting = db->is_converting || begins_bundles(db, t->format);
  ph_key rest = t->changes, erasures = rest, key, value;
  int err = 0;
  for (; !err && lph_next_change(&rest, &key, &value) && !lph_is_erasure(key); erasures = rest)
    err = is_discarded(key) ? discard(db, key, value)
          : has_bundles     ? route_change(db, key, value, is_converting, &t->sum)
                            : change(db, key, value, &t->sum);
  if (err || !has_bundles) return err;
  err = lph_children_write(db, &t->sum);
  return err || !erasures.n ? err : apply_erasures(db, erasures, is_converting, &t->sum);
}

/* Also empties the log, which may take the room that the next write needs. */
static void roll_back(lph_db *db) {
  sqlite3_exec(db->sql, "ROLLBACK", NULL, NULL, NULL);
  sqlite3_wal_checkpoint_v2(db->sql, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
  lph_children_rolled_back(&db->children);
}

static int commit(lph_db *db) {
  int err = lph_buffered_commit(db->commit) == SQLITE_DONE ? 0 : lph_sql_error(db);
  sqlite3_reset(db->commit);
  return err;
}

static int transact(lph_db *db, transaction *t) {
  errno = 0;
  int err = lph_sql_finish(db, db->begin);
  if (!err && t->format > db->version) err = raise_version(db, t->format);
  if (!err) err = apply_changes(db, t);
  lph_bind_number(db->count, 1, t->sum);
  lph_bind_number(db->count, 2, t->writes);
  if (!err) err = lph_sql_finish(db, db->count);
  if (!err) err = commit(db);
  if (err) {
    roll_back(db);
    return err;
  }
  db->is_converting |= begins_bundles(db, t->format);
  db->version = t->format;
  db->sum = t->sum;
  db->writes = t->writes;
  return 0;
}

int lph_db_apply(lph_db *db, ph_key changes, unsigned format, uint64_t writes) {
  transaction t = {.changes = changes, .format = format, .writes = writes, .sum = db->sum};
  return transact(db, &t);
}

/* SQLite only reads a file whose header asks for a later version of SQLite's own format. */
static bool has_damaged_write_version(const lph_db *db) {
  enum { OFFSET = 18, WAL = 2 };
  uint8_t version;
  return pread(db->files.database, &version, 1, OFFSET) == 1 && version > WAL;
}

static int write_changes(lph_db *db, ph_key changes, bool anew, unsigned format) {
  uint64_t writes = db->writes + db->cut_off + 1; /* beyond the count in the locked file */
  bool is_empty = db->writes == 0 && !db->needs_rewrite;
  if (anew && !is_empty) return lph_db_rewrite(db, changes, format, writes);
  if (db->needs_rewrite) return lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE " had damaged pages");
  int err = lph_db_apply(db, changes, format, writes);
  if (err != PH_ESTORAGE || !has_damaged_write_version(db)) return err;
  return lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE ": its header is damaged");
}

int lph_db_write(lph_db *db, const uint8_t *changes, size_t n, bool anew, unsigned format) {
  bool leaves_format_1 = db->version == FIRST_VERSION && format > FIRST_VERSION;
  /* A copy needs a folder. */
  int err = db->files.watched && !leaves_format_1 && !anew ? 0 : lph_db_check_files(db);
  if (err) return err;
  errno = 0;
  int copied = leaves_format_1 ? prepare_conversion(db) : 0;
  if (copied < 0) {
    roll_back(db);
    return copied;
  }
  err = write_changes(db, (ph_key){changes, n}, anew, format > db->version ? format : db->version);
  if (err) return err;
  db->cut_off = 0;
  if (copied) db->kept_format_1 = true;
  (void)note_writes(db);
  shrink(db);
  return lph_db_check_files(db); /* after the commit, or that might have gone into removed files */
}

/* ---- The conversion to format 3 */

/* Collects the next records that belong in bundles, as changes that write them again. `last` gets
 * the key at which the step ends. 1: there may be further records. */
static int collect_step(lph_db *db, ph_buf *changes, ph_buf *last) {
  sqlite3_stmt *s = NULL;
  int found =
      lph_sql_prepare(db, "SELECT key, sum, value FROM records WHERE key > ? ORDER BY key", &s);
  if (found) return found;
  lph_bind_bytes(s, 1, (ph_key){ph_buf_at(&db->converted), ph_buf_size(&db->converted)});
  for (size_t count = 0, bytes = 0; count < STEP_RECORDS && bytes < STEP_BYTES; count++) {
    if ((found = lph_sql_step(db, s)) <= 0) break;
    ph_key key = lph_bytes_at(s, 0), value = lph_bytes_at(s, 2);
    bytes += value.n;
    ph_buf_reset(last);
    ph_w_raw(last, key.p, key.n);
    if (!belongs_in_bundle(db, key, value)) continue;
    if ((found = check_record(db, s))) break;
    ph_w_bin(changes, key.p, key.n);
    ph_w_bin(changes, value.p, value.n);
    found = 1;
  }
  sqlite3_finalize(s);
  return changes->oom || last->oom ? lph_db_fail(db, PH_ENOMEM, "%s", ph_err_text(PH_ENOMEM))
                                   : found;
}

/* A step changes no record, so it does not count as a write. */
static int convert_step(lph_db *db) {
  ph_buf changes, last;
  ph_buf_init(&changes, &db->env);
  ph_buf_init(&last, &db->env);
  int more = collect_step(db, &changes, &last);
  transaction t = {.changes = {ph_buf_at(&changes), ph_buf_size(&changes)},
                   .format = db->version,
                   .writes = db->writes,
                   .sum = db->sum};
  int err = more < 0 ? more : t.changes.n ? transact(db, &t) : 0;
  if (!err) {
    ph_buf_swap(&db->converted, &last);
    db->is_converting = more > 0;
  }
  ph_buf_deinit(&changes);
  ph_buf_deinit(&last);
  return err ? err : more;
}

int lph_db_maintain(lph_db *db) {
  lph_locator_expire(&db->children.locator);
  if (!db->files.watched) return 0;
  if (db->lookup && db->lookup->is_corrupt) {
    int err = lph_db_check_files(db);
    return err ? err : lph_db_salvage(db);
  }
  return db->is_converting && !db->needs_rewrite ? convert_step(db) : scrub_step(db);
}
