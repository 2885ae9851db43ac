/* Statements on the connection of a database. Errors are those of lph_db_open, and leave their
 * description in lph_db.why. */
#ifndef LPH_SQL_H
#define LPH_SQL_H

#include <sqlite3.h>

#include "base/index.h"

enum { LPH_APPLICATION = 0x70687562 /* "phub" */, LPH_BUNDLED_FORMAT = 3 };

struct lph_db;

/* These three return the error. */
__attribute__((format(printf, 3, 4))) int lph_db_fail(struct lph_db *db, int err, const char *fmt,
                                                      ...);
int lph_db_system_error(struct lph_db *db); /* from errno */
int lph_sql_error(struct lph_db *db);       /* from the last call of SQLite */
/* PH_EDAMAGED, for a wrong checksum in a record of that child */
int lph_db_wrong_checksum(struct lph_db *db, ph_key id);

/* True if this extended result code means that SQLite's own structures are damaged. */
bool lph_sql_is_corruption(int code);
/* True if the system has refused a read, which may pass. That counts as corruption too. SQLite
 * reports EIO during a statement as SQLITE_CORRUPT, so this also looks at errno. */
bool lph_sql_is_read_error(int code);
/* Lets the connection read a file that is cut short, or has a damaged schema. */
void lph_sql_tolerate_damage(struct lph_db *db);

int lph_sql_run(struct lph_db *db, const char *text);
int lph_sql_prepare(struct lph_db *db, const char *text, sqlite3_stmt **out);
int lph_sql_step(struct lph_db *db, sqlite3_stmt *s);   /* 1: there is a row; 0: it is done */
int lph_sql_finish(struct lph_db *db, sqlite3_stmt *s); /* one step, then a reset */

/* The bytes are not copied. They may be empty. */
static inline void lph_bind_bytes(sqlite3_stmt *s, int at, ph_key bytes) {
  sqlite3_bind_blob64(s, at, bytes.p ? bytes.p : "", bytes.n, SQLITE_STATIC);
}

static inline void lph_bind_number(sqlite3_stmt *s, int at, uint64_t number) {
  sqlite3_bind_int64(s, at, (sqlite3_int64)number);
}

static inline ph_key lph_bytes_at(sqlite3_stmt *s, int at) {
  const void *p = sqlite3_column_blob(s, at);
  return p ? (ph_key){p, (size_t)sqlite3_column_bytes(s, at)} : (ph_key){"", 0};
}

static inline uint64_t lph_number_at(sqlite3_stmt *s, int at) {
  return (uint64_t)sqlite3_column_int64(s, at);
}

#endif
