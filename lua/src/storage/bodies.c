/* The ph_bodies of a restore: a table in a temporary file of SQLite, like that of a sorter. */
#include <string.h>

#include "context/context.h"
#include "hub/host/segment.h"
#include "storage/backup.h"
#include "storage/sqlite/sql.h"

#define BODIES "phub.backup.bodies"

typedef struct spool {
  ph_bodies bodies;
  sqlite3 *sql;
  sqlite3_stmt *insert, *select;
  int code; /* of the last statement */
  bool has_body;
  ph_buf result;
} spool;

static int put(ph_bodies *bodies, ph_key id, ph_key key, ph_key body) {
  spool *s = PH_CONTAINER(bodies, spool, bodies);
  lph_bind_bytes(s->insert, 1, id);
  lph_bind_bytes(s->insert, 2, key);
  lph_bind_bytes(s->insert, 3, body);
  sqlite3_step(s->insert);
  s->code = sqlite3_reset(s->insert);
  s->has_body = true;
  return s->code ? PH_EIO : 0;
}

static int get(ph_bodies *bodies, ph_key id, ph_key key, ph_key *body) {
  spool *s = PH_CONTAINER(bodies, spool, bodies);
  sqlite3_reset(s->select);
  lph_bind_bytes(s->select, 1, id);
  lph_bind_bytes(s->select, 2, key);
  s->code = sqlite3_step(s->select);
  if (s->code != SQLITE_ROW) return s->code == SQLITE_DONE ? PH_EMALFORMED : PH_EIO;
  *body = lph_bytes_at(s->select, 0);
  s->code = ph_is_body_of(key, *body) ? SQLITE_OK : SQLITE_CORRUPT;
  return s->code ? PH_EIO : 0;
}

static int spool_close(lua_State *L) {
  spool *s = luaL_checkudata(L, 1, BODIES);
  sqlite3_finalize(s->insert);
  sqlite3_finalize(s->select);
  sqlite3_close(s->sql);
  ph_buf_deinit(&s->result);
  s->insert = s->select = NULL;
  s->sql = NULL;
  return 0;
}

static spool *check_spool(lua_State *L, int arg) {
  spool *s = luaL_checkudata(L, arg, BODIES);
  luaL_argcheck(L, s->select, arg, "the bodies are closed");
  ph_buf_reset(&s->result);
  return s;
}

ph_bodies *lph_opt_bodies(lua_State *L, int arg) {
  return lua_isnoneornil(L, arg) ? NULL : &check_spool(L, arg)->bodies;
}

static ph_key check_bytes(lua_State *L, int arg) {
  ph_key bytes;
  bytes.p = luaL_checklstring(L, arg, &bytes.n);
  return bytes;
}

static int push_result(lua_State *L, const spool *s, int err) {
  if (err == PH_EIO) return lph_raise_temporary_error(L, s->code);
  if (err) return lph_raise(L, err, "the backup's sealed keys: %s", ph_err_text(err));
  lua_pushlstring(L, (const char *)ph_buf_at(&s->result), ph_buf_size(&s->result));
  return 1;
}

/* bodies:extract(entries) -> the entries with stubs */
static int spool_extract(lua_State *L) {
  spool *s = check_spool(L, 1);
  return push_result(L, s, ph_backup_extract_bodies(check_bytes(L, 2), &s->bodies, &s->result));
}

/* bodies:fill_request(request) -> the request without stubs */
static int spool_fill_request(lua_State *L) {
  spool *s = check_spool(L, 1);
  return push_result(L, s, ph_backup_fill_request(check_bytes(L, 2), &s->bodies, &s->result));
}

/* bodies:get(id, key) -> the body */
static int spool_get(lua_State *L) {
  spool *s = check_spool(L, 1);
  ph_key body;
  int err = get(&s->bodies, check_bytes(L, 2), check_bytes(L, 3), &body);
  return push_result(L, s, err ? err : ph_buf_append(&s->result, body.p, body.n));
}

static int spool_is_empty(lua_State *L) {
  lua_pushboolean(L, !check_spool(L, 1)->has_body);
  return 1;
}

int lph_bodies_new(lua_State *L) {
  static const luaL_Reg methods[] = {{"extract", spool_extract},
                                     {"fill_request", spool_fill_request},
                                     {"get", spool_get},
                                     {"is_empty", spool_is_empty},
                                     {"__close", spool_close},
                                     {"__gc", spool_close},
                                     {NULL, NULL}};
  static const char create[] = "PRAGMA journal_mode = OFF; PRAGMA temp_store = FILE; BEGIN;"
                               "CREATE TABLE bodies (id, key, body, UNIQUE (id, key))";
  static const char insert[] = "INSERT OR IGNORE INTO bodies VALUES (?, ?, ?)";
  static const char select[] = "SELECT body FROM bodies WHERE id = ? AND key = ?";
  spool *s = lph_push_object(L, sizeof *s, BODIES, methods);
  s->bodies = (ph_bodies){.put = put, .get = get};
  ph_buf_init(&s->result, lph_env(lph_get(L)));
  int code = sqlite3_open_v2("", &s->sql, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
  if (!code) code = sqlite3_exec(s->sql, create, NULL, NULL, NULL);
  if (!code) code = sqlite3_prepare_v2(s->sql, insert, -1, &s->insert, NULL);
  if (!code) code = sqlite3_prepare_v2(s->sql, select, -1, &s->select, NULL);
  return code ? lph_raise_temporary_error(L, code) : 1;
}
