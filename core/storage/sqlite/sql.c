#include "storage/sqlite/sql.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "storage/sqlite/database.h"

/* SQLite's memory statistics take a process-wide lock for each allocation. This has no effect if
 * the program has used SQLite before it loads phub. */
__attribute__((constructor)) static void disable_memory_statistics(void) {
  sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
}

/* ---- Errors */

int lph_db_fail(lph_db *db, int err, const char *fmt, ...) {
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

int lph_db_system_error(lph_db *db) {
  return lph_db_fail(db, is_full(errno) ? PH_EDISKFULL : PH_ESTORAGE, "%s", strerror(errno));
}

static bool is_failed_read(int code) {
  return code == SQLITE_IOERR_READ || code == SQLITE_IOERR_CORRUPTFS;
}

bool lph_sql_is_read_error(int code) {
  bool is_disguised = errno == EIO || errno == ENXIO || errno == ERANGE;
  return is_failed_read(code) || (is_disguised && lph_sql_is_corruption(code));
}

bool lph_sql_is_corruption(int code) {
  if (is_failed_read(code)) return true;
  if (code == SQLITE_CONSTRAINT_UNIQUE) return true; /* an index disagrees with its table */
  switch (code & 0xff) {
  case SQLITE_CORRUPT:
  case SQLITE_NOTADB:
  case SQLITE_ERROR: /* a table or column is not there */
    return true;
  default:
    return code == SQLITE_IOERR_SHORT_READ; /* the log was cut short while it was open */
  }
}

void lph_sql_tolerate_damage(lph_db *db) {
  sqlite3_db_config(db->sql, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1, NULL);
}

static int fail_on_read_error(lph_db *db) {
  int err = db->stops_at_read_error ? PH_EIO : PH_EDAMAGED;
  return lph_db_fail(db, err, LPH_DATABASE " cannot be read: %s", strerror(errno));
}

int lph_sql_error(lph_db *db) {
  if (lph_sql_is_read_error(sqlite3_extended_errcode(db->sql))) return fail_on_read_error(db);
  int last = errno, code = sqlite3_errcode(db->sql) & 0xff;
  int number = code == SQLITE_IOERR || code == SQLITE_CANTOPEN ? sqlite3_system_errno(db->sql) : 0;
  if (code == SQLITE_IOERR && !number) number = last;
  bool damaged = lph_sql_is_corruption(sqlite3_extended_errcode(db->sql));
  if (damaged) number = 0;
  int err = code == SQLITE_NOMEM                     ? PH_ENOMEM
            : code == SQLITE_FULL || is_full(number) ? PH_EDISKFULL
            : damaged                                ? PH_EDAMAGED
                                                     : PH_ESTORAGE;
  return lph_db_fail(db, err, LPH_DATABASE ": %s",
                     number ? strerror(number) : sqlite3_errmsg(db->sql));
}

int lph_db_wrong_checksum(lph_db *db, ph_key id) {
  return lph_db_fail(db, PH_EDAMAGED,
                     LPH_DATABASE ": the record of the child %.*s has a wrong checksum",
                     (int)(id.n < 200 ? id.n : 200), (const char *)id.p);
}

/* ---- Statements */

int lph_sql_run(lph_db *db, const char *text) {
  return sqlite3_exec(db->sql, text, NULL, NULL, NULL) ? lph_sql_error(db) : 0;
}

int lph_sql_prepare(lph_db *db, const char *text, sqlite3_stmt **out) {
  return sqlite3_prepare_v2(db->sql, text, -1, out, NULL) ? lph_sql_error(db) : 0;
}

int lph_sql_step(lph_db *db, sqlite3_stmt *s) {
  int code = sqlite3_step(s);
  return code == SQLITE_ROW ? 1 : code == SQLITE_DONE ? 0 : lph_sql_error(db);
}

int lph_sql_finish(lph_db *db, sqlite3_stmt *s) {
  int err = lph_sql_step(db, s);
  sqlite3_reset(s);
  return err;
}
