#include "storage/sqlite/rebuild.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/stdio.h"

#define WORKSPACE "rebuilding"

enum {
  PROBES_PER_STRIDE = 128, /* more than the rows of a page */
  BATCH_BYTES = 1 << 20
};

typedef struct rebuild {
  lph_db *old;
  lph_db target;
  lph_file_name workspace;
  uint64_t intact; /* records and heads that were salvaged */
} rebuild;

/* ---- The new database */

static int begin(rebuild *x, lph_db *old, unsigned format) {
  x->old = old;
  x->intact = 0;
  x->workspace = lph_file(old->path, WORKSPACE);
  lph_files_remove(x->workspace.text);
  ph_stdio_hold();
  int err = lph_db_open(&x->target, x->workspace.text, (ph_key){old->hub, old->hub_len}, false);
  ph_stdio_release();
  if (!err) err = lph_sql_run(&x->target, "PRAGMA journal_mode = OFF");
  if (!err) err = lph_db_apply(&x->target, (ph_key){"", 0}, format, 0);
  x->target.is_converting = false;
  return err;
}

static uint64_t size_of(const lph_db *db, const char *name) {
  struct stat st;
  return stat(lph_file(db->path, name).text, &st) ? 0 : (uint64_t)st.st_size;
}

/* A repair builds the database several times, also after other nodes have sent what it lacks. */
static bool has_room_to_keep_files(const lph_db *db) {
  struct statvfs disk;
  if (fstatvfs(db->lock, &disk) || disk.f_blocks == 0) return true;
  uint64_t built = size_of(db, LPH_REPLACEMENT);
  uint64_t old = size_of(db, LPH_DATABASE) + size_of(db, LPH_LOG);
  uint64_t whole = db->has_replicas && old > built ? old : built;
  uint64_t next_copy = whole + whole / 2; /* with a margin for the log */
  return (uint64_t)disk.f_bavail * disk.f_frsize >= whole - built + next_copy;
}

/* The rename is the commit: see lph_files_install. */
static int commit(rebuild *x) {
  lph_db *db = x->old;
  lph_file_name built = lph_file(x->workspace.text, LPH_DATABASE);
  if (db->syncs && lph_sync_file(built.text)) return lph_db_system_error(db);
  if (rename(built.text, lph_file(db->path, LPH_REPLACEMENT).text)) return lph_db_system_error(db);
  db->version = x->target.version;
  db->sum = x->target.sum;
  db->writes = x->target.writes;
  db->large_kinds |= x->target.large_kinds;
  db->needs_rewrite = true;
  if (!db->is_damaged || db->has_kept_files) return lph_db_install(db, false);
  bool keeps = has_room_to_keep_files(db);
  db->has_kept_files = true;
  db->has_deleted_files = !keeps;
  return lph_db_install(db, keeps);
}

static int finish(rebuild *x, int err) {
  if (!err) err = lph_sql_run(&x->target, "PRAGMA journal_mode = WAL");
  if (err && *x->target.why) memcpy(x->old->why, x->target.why, sizeof x->old->why);
  lph_db_close(&x->target);
  if (!err) err = commit(x);
  lph_files_remove(x->workspace.text);
  return err;
}

/* ---- Copying what is readable. Columns are taken by position, as their names may be damaged. */

typedef struct table {
  const char *select, *insert;
  bool (*is_intact)(sqlite3_stmt *row); /* NULL: the rows are checked when they are used */
} table;

static bool is_record_intact(sqlite3_stmt *row) {
  return lph_number_at(row, 2) == lph_record_checksum(lph_bytes_at(row, 1), lph_bytes_at(row, 3));
}

static bool is_head_intact(sqlite3_stmt *row) {
  ph_key id = lph_bytes_at(row, 2);
  return lph_number_at(row, 3) ==
         lph_bundle_checksum(id, lph_number_at(row, 4), lph_bytes_at(row, 5));
}

#define STATEMENTS(name, values)                                                                   \
  "SELECT rowid, * FROM " name " WHERE rowid >= ?",                                                \
      "INSERT OR IGNORE INTO " name " VALUES (" values ")"

static const table RECORDS = {STATEMENTS("records", "CAST(?2 AS BLOB), ?3, ?4"), is_record_intact};
static const table HEADS = {STATEMENTS("children", "?1, CAST(?3 AS BLOB), ?4, ?5, ?6"),
                            is_head_intact};
static const table PARTS = {STATEMENTS("parts", "?1, ?3, ?4, ?5"), NULL};
static const table SEGMENTS = {STATEMENTS("segments", "?1, CAST(?3 AS BLOB), ?4, ?5"), NULL};
static const table DISCARDED = {STATEMENTS("discarded", "?2, ?3, ?4, ?5"), NULL};

static int copy_row(rebuild *x, const table *t, sqlite3_stmt *row, sqlite3_stmt *insert) {
  if (t->is_intact && !t->is_intact(row)) return 0;
  x->intact += t->is_intact != NULL;
  for (int i = 0; i < sqlite3_bind_parameter_count(insert); i++)
    if (sqlite3_bind_value(insert, i + 1, sqlite3_column_value(row, i)))
      return lph_sql_error(&x->target);
  return lph_sql_finish(&x->target, insert);
}

/* A scan ends at a damaged page, so it begins again at each later row number until one is on a
 * readable page. The stride grows, since the rest of the table may be gone. */
static int copy_rows(rebuild *x, const table *t, sqlite3_stmt *select, sqlite3_stmt *insert) {
  uint64_t failures = 0;
  for (uint64_t from = 0; from <= INT64_MAX;) {
    int found;
    sqlite3_reset(select);
    lph_bind_number(select, 1, from);
    while ((found = lph_sql_step(x->old, select)) > 0) {
      int err = copy_row(x, t, select, insert);
      if (err) return err;
      if (lph_number_at(select, 0) <= from) continue;
      from = lph_number_at(select, 0);
      failures = 0;
    }
    if (found != PH_EDAMAGED) return found;
    if (from <= INT64_MAX) from += UINT64_C(1) << (failures++ / PROBES_PER_STRIDE);
  }
  return 0;
}

static int copy_table(rebuild *x, const table *t) {
  sqlite3_stmt *select = NULL;
  sqlite3_stmt *insert = NULL;
  int err = lph_sql_prepare(x->old, t->select, &select);
  if (err) return err == PH_EDAMAGED ? 0 : err; /* the table is gone */
  err = lph_sql_prepare(&x->target, t->insert, &insert);
  if (!err) err = lph_sql_run(&x->target, "BEGIN");
  if (!err) err = copy_rows(x, t, select, insert);
  sqlite3_finalize(select);
  sqlite3_finalize(insert);
  return err ? err : lph_sql_run(&x->target, "COMMIT");
}

/* The version in the file's header has no checksum. */
static unsigned format_of(lph_db *db) {
  bool has_heads = lph_sql_run(db, "SELECT 1 FROM children LIMIT 0") == 0;
  bool has_segments = lph_sql_run(db, "SELECT 1 FROM segments LIMIT 0") == 0;
  if (db->version >= PH_SEGMENTS_FORMAT) return db->version;
  if (has_segments) return PH_SEGMENTS_FORMAT;
  return has_heads ? LPH_BUNDLED_FORMAT : db->version;
}

int lph_db_salvage(lph_db *db) {
  rebuild x;
  db->is_damaged = true;
  lph_sql_tolerate_damage(db);
  db->stops_at_read_error = !atomic_exchange(&db->may_skip_read_errors, false);
  unsigned format = format_of(db);
  int err = begin(&x, db, format);
  errno = 0;
  if (!err) err = copy_table(&x, &RECORDS);
  if (!err && format > 1) err = copy_table(&x, &DISCARDED);
  if (!err && format >= LPH_BUNDLED_FORMAT) err = copy_table(&x, &HEADS);
  if (!err && format >= LPH_BUNDLED_FORMAT) err = copy_table(&x, &PARTS);
  if (!err && format >= PH_SEGMENTS_FORMAT) err = copy_table(&x, &SEGMENTS);
  if (!err && !x.intact && !db->has_read_records)
    err = lph_db_fail(db, PH_EDAMAGED, LPH_DATABASE " has no intact record");
  db->stops_at_read_error = false;
  x.target.sum = db->sum;
  if (!err) err = lph_db_apply(&x.target, (ph_key){"", 0}, format, db->writes);
  return finish(&x, err);
}

/* ---- A new connection, which has cached neither pages nor the schema */

static int fail_to_read(lph_db *db, int err) {
  return lph_db_fail(db, err, LPH_DATABASE " cannot be read back");
}

/* The reader is to be deinitialised in any case. */
static int open_reader(lph_db *db, lph_lookup *reader) {
  lph_lookup_init(reader, &db->env);
  ph_stdio_hold();
  int err = lph_lookup_connect(reader, db->path);
  ph_stdio_release();
  lph_totals expected = {{db->hub, db->hub_len}, db->version, db->sum, db->writes};
  if (!err) err = lph_lookup_check(reader, &expected);
  return err ? fail_to_read(db, err) : 0;
}

static int check_shared_parts(lph_db *db) {
  lph_lookup reader;
  int err = open_reader(db, &reader);
  lph_lookup_deinit(&reader);
  return err;
}

/* After the checkpoint nothing depends on the log, whose checksums only a recovery would check. */
int lph_db_verify(lph_db *db) {
  int err = lph_db_check_files(db);
  if (err) return err;
  if (sqlite3_wal_checkpoint(db->sql, NULL) && lph_sql_error(db) == PH_EDAMAGED) return PH_EDAMAGED;
  (void)posix_fadvise(db->files.database, 0, 0, POSIX_FADV_DONTNEED); /* or the cache is verified */
  lph_db_request_scrub(db); /* this node may have been absent at an erasure */
  /* Other errors, such as a lack of descriptors, must not fail the write. */
  return check_shared_parts(db) == PH_EDAMAGED ? PH_EDAMAGED : 0;
}

/* ---- Writing all records */

typedef struct carrier { /* takes the keyed records that are not in memory to the new database */
  rebuild *rebuild;
  ph_key id;
  ph_buf changes;
} carrier;

static int flush(carrier *c) {
  lph_db *target = &c->rebuild->target;
  if (c->changes.oom) return lph_db_fail(target, PH_ENOMEM, "%s", ph_err_text(PH_ENOMEM));
  ph_key changes = {ph_buf_at(&c->changes), ph_buf_size(&c->changes)};
  int err = changes.n ? lph_db_apply(target, changes, target->version, 0) : 0;
  lph_locator_clear(&target->children.locator);
  ph_buf_reset(&c->changes);
  return err;
}

static int carry_record(void *ctx, lph_entry e) {
  carrier *c = ctx;
  char key[LPH_KEYED_NAME + PH_MAX_ID];
  memcpy(key, e.name.p, LPH_KEYED_NAME);
  memcpy(key + LPH_KEYED_NAME, c->id.p, c->id.n);
  ph_w_bin(&c->changes, key, LPH_KEYED_NAME + c->id.n);
  ph_w_bin(&c->changes, e.value.p, e.value.n);
  return 0;
}

static int carry_segment(void *ctx, lph_entry e) {
  carrier *c = ctx;
  ph_w_bin(&c->changes, e.name.p, e.name.n);
  ph_w_bin(&c->changes, e.value.p, e.value.n);
  return ph_buf_size(&c->changes) >= BATCH_BYTES ? flush(c) : 0;
}

/* Those whose names begin with the first `n` bytes of the mark's. */
static int carry_segments(carrier *c, lph_lookup *reader, ph_key mark, size_t n) {
  char prefix[LPH_KEYED_NAME + PH_MAX_ID];
  memcpy(prefix, mark.p, n);
  prefix[0] = LPH_SEGMENT;
  int err = lph_lookup_segments(reader, (ph_key){prefix, n}, carry_segment, c);
  return err ? fail_to_read(c->rebuild->old, err) : 0;
}

static int carry_copy(carrier *c, lph_lookup *reader, ph_key key) {
  const uint8_t *name = key.p;
  uint64_t seed = 0;
  for (size_t i = 1; i <= sizeof seed; i++) seed = seed << 8 | name[i];
  c->id = (ph_key){name + LPH_KEYED_NAME, key.n - LPH_KEYED_NAME};
  int err = lph_lookup_entries(reader, seed, c->id, carry_record, c);
  bool lacks_some = err == PH_EDAMAGED && !reader->is_corrupt; /* which the hub's digest shows */
  if (err && !lacks_some) return fail_to_read(c->rebuild->old, err);
  err = ph_buf_size(&c->changes) >= BATCH_BYTES ? flush(c) : 0;
  return err ? err : carry_segments(c, reader, key, 1 + LPH_SEED);
}

static int carry_evicted(rebuild *x, ph_key changes) {
  carrier c = {.rebuild = x};
  lph_lookup reader;
  ph_buf_init(&c.changes, &x->old->env);
  int err = open_reader(x->old, &reader);
  for (ph_key key, value; !err && lph_next_change(&changes, &key, &value);) {
    if (lph_is_evicted_mark(key)) err = carry_copy(&c, &reader, key);
    if (lph_has_kind(key, LPH_EVICTED_SEGMENT)) err = carry_segments(&c, &reader, key, key.n);
  }
  if (!err) err = flush(&c);
  lph_lookup_deinit(&reader);
  ph_buf_deinit(&c.changes);
  return err;
}

static int rewrite(lph_db *db, ph_key changes, unsigned format, uint64_t writes) {
  rebuild x;
  int err = begin(&x, db, format);
  if (!err) err = carry_evicted(&x, changes);
  if (!err && format > 1) err = copy_table(&x, &DISCARDED);
  if (!err) err = lph_db_apply(&x.target, changes, format, writes);
  if ((err = finish(&x, err))) return err;
  db->needs_rewrite = false;
  db->is_converting = false;
  return 0;
}

int lph_db_rewrite(lph_db *db, ph_key changes, unsigned format, uint64_t writes) {
  int err = rewrite(db, changes, format, writes);
  if (err != PH_EDAMAGED) return err;
  err = lph_db_salvage(db);
  return err ? err : rewrite(db, changes, format, writes);
}
