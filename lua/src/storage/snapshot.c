/* Copies a running storage to another host, without files on the node.
 *
 * A snapshot is a read transaction on a connection of its own. Its dump is a sequence of packed
 * values: a string is an SQL statement, and an array has parameters for the last statement. The
 * dump follows the database's own schema, so it works for every format.
 *
 * The dump leaves out the rows of the table `parts` that cannot be read. The checksums in the heads
 * show which children have lost any, and the other children stay usable. In the table `segments`,
 * one row without a checksum stands for such rows. */

#include "hub/host/backup.h"
#include "net/tcp/loop.h"
#include "storage/backup.h"
#include "storage/sqlite/database.h"
#include "storage/sqlite/files.h"
#include "storage/sqlite/sql.h"
#include "storage/storage.h"
#include "wire/writer.h"

#define DUMP "phub.storage.dump"

enum { PART_BYTES = 256 << 10, BUSY_MS = 100, WRITE_HEAD_BYTES = 2 };

typedef struct dump { /* either end */
  lph_storage_reader reader;
  sqlite3 *sql;
  sqlite3_stmt *schema; /* of a snapshot: the statements that remain */
  sqlite3_stmt *rows;   /* the SELECT of the current table, or its INSERT */
  bool has_ended;
  enum { OTHER_TABLE, PARTS, SEGMENTS } table;
  bool has_skipped;  /* some of its rows */
  int64_t last_part; /* the highest number that was read or skipped */
  ph_buf part;
} dump;

static void disconnect(lph_storage_reader *reader) {
  dump *d = PH_CONTAINER(reader, dump, reader);
  ph_list_remove(&reader->link);
  sqlite3_finalize(d->schema);
  sqlite3_finalize(d->rows);
  sqlite3_close(d->sql);
  ph_buf_deinit(&d->part);
  d->schema = d->rows = NULL;
  d->sql = NULL;
}

static int dump_close(lua_State *L) {
  dump *d = luaL_checkudata(L, 1, DUMP);
  disconnect(&d->reader);
  return 0;
}

static dump *check_open(lua_State *L) {
  dump *d = luaL_checkudata(L, 1, DUMP);
  luaL_argcheck(L, d->sql, 1, "the dump is closed");
  return d;
}

static int fail(lua_State *L, int code) {
  code &= 0xff;
  /* The last three come from a statement or a row that damage has changed. */
  bool is_damage = code == SQLITE_CORRUPT || code == SQLITE_NOTADB || code == SQLITE_ERROR ||
                   code == SQLITE_MISMATCH || code == SQLITE_RANGE;
  int err = code == SQLITE_FULL ? PH_EDISKFULL : is_damage ? PH_EDAMAGED : PH_ESTORAGE;
  return lph_error(L, err, LPH_DATABASE ": %s", sqlite3_errstr(code));
}

/* ---- Reading */

static void pack_row(sqlite3_stmt *s, ph_buf *out) {
  int count = sqlite3_column_count(s);
  ph_w_array(out, (uint32_t)count);
  for (int i = 0; i < count; i++) {
    int type = sqlite3_column_type(s, i);
    if (type == SQLITE_NULL) {
      ph_w_nil(out);
    } else if (type == SQLITE_INTEGER) {
      ph_w_int(out, sqlite3_column_int64(s, i));
    } else {
      ph_key bytes = lph_bytes_at(s, i);
      (type == SQLITE_BLOB ? ph_w_bin : ph_w_str)(out, bytes.n ? bytes.p : "", bytes.n);
    }
  }
}

static int begin_table(dump *d, const unsigned char *name) {
  d->table = strcmp((const char *)name, "parts") == 0      ? PARTS
             : strcmp((const char *)name, "segments") == 0 ? SEGMENTS
                                                           : OTHER_TABLE;
  d->has_skipped = false;
  d->last_part = 0;
  char *select = sqlite3_mprintf("SELECT * FROM \"%w\"%s", name,
                                 d->table != OTHER_TABLE ? " WHERE rowid > coalesce(?, 0)" : "");
  int code = select ? sqlite3_prepare_v2(d->sql, select, -1, &d->rows, NULL) : SQLITE_NOMEM;
  sqlite3_free(select);
  if (code) return code;
  char *insert = sqlite3_mprintf("INSERT OR IGNORE INTO \"%w\" VALUES (?", name);
  for (int i = 1; insert && i < sqlite3_column_count(d->rows); i++)
    insert = sqlite3_mprintf("%z, ?", insert);
  if (!insert || !(insert = sqlite3_mprintf("%z)", insert))) return SQLITE_NOMEM;
  ph_w_cstr(&d->part, insert);
  sqlite3_free(insert);
  return SQLITE_OK;
}

/* Seeks past a damaged page in strides that double. An I/O error may end the transaction, after
 * which the statement would see later writes. */
static int step_to_part(dump *d) {
  int code;
  int64_t stride = 1;
  while ((code = sqlite3_step(d->rows)) == SQLITE_CORRUPT || code == SQLITE_IOERR) {
    sqlite3_reset(d->rows);
    if (sqlite3_get_autocommit(d->sql)) return code;
    d->has_skipped = true;
    if (d->last_part > INT64_MAX / 4) return SQLITE_DONE;
    d->last_part += stride;
    stride *= 2;
    sqlite3_bind_int64(d->rows, 1, d->last_part);
  }
  if (code == SQLITE_ROW && sqlite3_column_int64(d->rows, 0) > d->last_part)
    d->last_part = sqlite3_column_int64(d->rows, 0);
  return code;
}

static int step(dump *d) {
  if (!d->rows) return sqlite3_step(d->schema);
  return d->table != OTHER_TABLE ? step_to_part(d) : sqlite3_step(d->rows);
}

static int read_next(dump *d) {
  int code = step(d);
  if (code != SQLITE_ROW && code != SQLITE_DONE) return code;
  if (d->rows && code == SQLITE_ROW) {
    pack_row(d->rows, &d->part);
  } else if (d->rows) {
    if (d->table == SEGMENTS && d->has_skipped) ph_w_array(&d->part, 0);
    sqlite3_finalize(d->rows);
    d->rows = NULL;
  } else if (code == SQLITE_DONE) {
    ph_w_cstr(&d->part, "COMMIT");
    d->has_ended = true;
  } else {
    ph_key statement = lph_bytes_at(d->schema, 0);
    const unsigned char *table = sqlite3_column_text(d->schema, 1);
    ph_w_str(&d->part, statement.p, statement.n);
    if (table) return begin_table(d, table);
  }
  return SQLITE_OK;
}

/* snapshot:read() -> the next part of the dump, false at its end, or nil, err */
static int dump_read(lua_State *L) {
  dump *d = luaL_checkudata(L, 1, DUMP);
  if (!d->sql) return lph_error(L, PH_ENOTALIVE, "the hub has stopped");
  int code = d->schema ? SQLITE_OK : SQLITE_MISUSE;
  ph_buf_reset(&d->part);
  while (!code && !d->has_ended && !d->part.oom && ph_buf_size(&d->part) < PART_BYTES)
    code = read_next(d);
  if (code || d->part.oom) return fail(L, code ? code : SQLITE_NOMEM);
  if (ph_buf_size(&d->part))
    lua_pushlstring(L, (const char *)ph_buf_at(&d->part), ph_buf_size(&d->part));
  else
    lua_pushboolean(L, false);
  return 1;
}

/* ---- Writing */

static int run(sqlite3_stmt *s) {
  sqlite3_step(s);
  return sqlite3_reset(s);
}

static int write_statement(dump *d, const ph_token *text) {
  sqlite3_finalize(d->rows);
  int code = sqlite3_prepare_v2(d->sql, (const char *)text->ptr, (int)text->len, &d->rows, NULL);
  return code || sqlite3_bind_parameter_count(d->rows) > 0 ? code : run(d->rows);
}

static int bind(sqlite3_stmt *s, int i, const ph_token *t) {
  if (t->type == PH_T_NIL) return sqlite3_bind_null(s, i);
  if (t->type == PH_T_INT || t->type == PH_T_UINT) return sqlite3_bind_int64(s, i, t->i);
  if (t->type == PH_T_BIN) return sqlite3_bind_blob64(s, i, t->ptr, t->len, SQLITE_STATIC);
  if (t->type != PH_T_STR) return SQLITE_CORRUPT;
  return sqlite3_bind_text(s, i, (const char *)t->ptr, (int)t->len, SQLITE_STATIC);
}

static int write_row(const dump *d, ph_reader *r, uint32_t count) {
  int code = SQLITE_OK;
  ph_token t;
  if (count == 0) sqlite3_clear_bindings(d->rows);
  for (uint32_t i = 1; !code && i <= count; i++)
    code = ph_r_next(r, &t) ? SQLITE_CORRUPT : bind(d->rows, (int)i, &t);
  return code ? code : run(d->rows);
}

/* copy:write(part) -> true, or nil, err */
static int dump_write(lua_State *L) {
  dump *d = check_open(L);
  size_t n;
  const char *part = luaL_checklstring(L, 2, &n);
  int code = SQLITE_OK;
  ph_reader r;
  ph_reader_init(&r, part, n);
  for (ph_token t; !code && ph_reader_left(&r);)
    code = ph_r_next(&r, &t)                 ? SQLITE_CORRUPT
           : t.type == PH_T_STR              ? write_statement(d, &t)
           : t.type == PH_T_ARRAY && d->rows ? write_row(d, &r, t.len)
                                             : SQLITE_CORRUPT;
  if (code) return fail(L, code);
  lua_pushboolean(L, true);
  return 1;
}

/* ---- Opening */

static dump *push_dump(lua_State *L) {
  static const luaL_Reg methods[] = {{"read", dump_read},   {"write", dump_write},
                                     {"close", dump_close}, {"__close", dump_close},
                                     {"__gc", dump_close},  {NULL, NULL}};
  dump *d = memset(lua_newuserdatauv(L, sizeof *d, 0), 0, sizeof *d);
  d->reader.close = disconnect;
  ph_list_init(&d->reader.link);
  ph_buf_init(&d->part, lph_env(lph_get(L)));
  if (luaL_newmetatable(L, DUMP)) {
    luaL_setfuncs(L, methods, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
  }
  lua_setmetatable(L, -2);
  return d;
}

static int connect_to(dump *d, const char *folder, int flags, const char *script) {
  ph_stdio_hold();
  int code = sqlite3_open_v2(lph_file(folder, LPH_DATABASE).text, &d->sql,
                             flags | SQLITE_OPEN_NOMUTEX, NULL);
  if (!code) code = sqlite3_busy_timeout(d->sql, BUSY_MS);
  if (!code) code = sqlite3_exec(d->sql, script, NULL, NULL, NULL);
  ph_stdio_release();
  return code;
}

/* A byte for the format, one for `anew`, and the changes. */
static void push_write(lua_State *L, const ph_failed_write *w) {
  luaL_Buffer b;
  luaL_buffinit(L, &b);
  luaL_addchar(&b, (char)w->format);
  luaL_addchar(&b, (char)w->anew);
  luaL_addlstring(&b, w->changes.p, w->changes.n);
  luaL_pushresult(&b);
}

/* snapshot_open(hub, is_unflushed) -> a snapshot of its directory as it is now, or nil, err. With
 * `is_unflushed` the third result is the write that the snapshot lacks; nothing if that is unknown.
 */
static int snapshot_open(lua_State *L) {
  static const char schema[] =
      "SELECT 'PRAGMA application_id = ' || application_id, NULL FROM pragma_application_id "
      "UNION ALL SELECT 'PRAGMA user_version = ' || user_version, NULL FROM pragma_user_version "
      "UNION ALL SELECT sql, CASE type WHEN 'table' THEN name END FROM sqlite_master "
      "WHERE sql NOT NULL AND tbl_name <> 'discarded' AND name NOT LIKE 'sqlite%'";
  bool is_unflushed = lua_toboolean(L, 2);
  dump *d = push_dump(L);
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  if (!hub || !hub->storage) return lph_no_hub(L);
  ph_failed_write failed = {0};
  if (is_unflushed && !ph_hub_failed_write(hub->h, &failed)) return 0;
  lph_storage_add_reader(hub->storage, &d->reader);
  int code = connect_to(d, lph_storage_path(hub->storage), SQLITE_OPEN_READONLY,
                        "BEGIN; SELECT writes FROM storage");
  if (!code) code = sqlite3_prepare_v2(d->sql, schema, -1, &d->schema, NULL);
  if (code) return fail(L, code);
  if (!is_unflushed) return 1;
  lua_pushnil(L);         /* snapshot, nil */
  push_write(L, &failed); /* snapshot, nil, write */
  return 3;
}

/* snapshot_copy(folder) -> a new database in that folder, which takes a dump; or nil, err */
static int snapshot_copy(lua_State *L) {
  const char *folder = luaL_checkstring(L, 1);
  int code = connect_to(push_dump(L), folder, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE,
                        "PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = OFF;"
                        "PRAGMA synchronous = OFF; BEGIN");
  return code ? fail(L, code) : 1;
}

/* ---- Checking */

static bool needs_all_records(ph_hub *, ph_key) {
  return true;
}

/* snapshot_check(folder, hub id) -> true if all checksums of the copy are right; false, err if some
 * records are damaged; nil, err if it cannot be opened */
static int snapshot_check(lua_State *L) {
  const char *folder = luaL_checkstring(L, 1);
  const ph_store all = {.needs_keyed = needs_all_records};
  ph_key hub, value;
  hub.p = luaL_checklstring(L, 2, &hub.n);
  lph_db db;
  int err = lph_db_open(&db, folder, (ph_key){0}, false);
  if (!err && !ph_key_is(&hub, db.hub, db.hub_len))
    err = lph_db_fail(&db, PH_EDAMAGED, LPH_DATABASE " names another hub");
  bool is_open = !err;
  while (is_open && (err = lph_db_read(&db, &all, &value)) > 0) continue;
  if (!err && db.version >= PH_SEGMENTS_FORMAT) err = lph_segments_check(&db);
  lph_db_close(&db);
  if (is_open)
    lua_pushboolean(L, !err);
  else
    lua_pushnil(L);
  if (!err) return 1;
  const char *without_path = strstr(db.why + strlen(db.path), ": ");
  lph_push_error_code(L, ph_err_code(err), without_path ? without_path + 2 : ph_err_text(err));
  return 2;
}

/* ---- Completing */

static bool needs_no_records(ph_hub *h, ph_key id) {
  return !needs_all_records(h, id);
}

/* snapshot_apply(folder, write) -> true, or nil, err. Makes a write from snapshot_open in the copy.
 */
static int snapshot_apply(lua_State *L) {
  const char *folder = luaL_checkstring(L, 1);
  size_t n;
  const uint8_t *bytes = (const uint8_t *)luaL_checklstring(L, 2, &n);
  if (n < WRITE_HEAD_BYTES) return lph_error(L, PH_EMALFORMED, NULL);
  const ph_store heads = {.needs_keyed = needs_no_records};
  ph_key value;
  lph_db db;
  int err = lph_db_open(&db, folder, (ph_key){0}, false);
  bool is_open = !err;
  while (is_open && (err = lph_db_read(&db, &heads, &value)) > 0) continue;
  if (!err)
    err = lph_db_write(&db, bytes + WRITE_HEAD_BYTES, n - WRITE_HEAD_BYTES, bytes[1], bytes[0]);
  lph_db_close(&db);
  if (err) return lph_error(L, err, "%s", db.why);
  lua_pushboolean(L, true);
  return 1;
}

const luaL_Reg lph_snapshot_functions[] = {{"snapshot_open", snapshot_open},
                                           {"snapshot_copy", snapshot_copy},
                                           {"snapshot_check", snapshot_check},
                                           {"snapshot_apply", snapshot_apply},
                                           {NULL, NULL}};
