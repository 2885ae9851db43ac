/* `phub import`: copies a hub from the folders of its storages into PostgreSQL, in one transaction.
 *
 * `phub backup` and `phub restore` replace one of the two ends with a backup.
 *
 * Opening a storage writes to it, so an import opens temporary copies instead. The hub that holds
 * the data ends before its first turn, and starts no child. */
#include "storage/import.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "hub/host/backup.h"
#include "storage/backup.h"
#include "storage/client.h"
#include "storage/postgres/postgres.h"
#include "storage/sqlite/files.h"
#include "storage/storage.h"

typedef struct source {
  lph_file_name copy; /* "": it has not been made */
  lph_storage *storage;
} source;

typedef struct import {
  ph_export export;
  lph_ctx *ctx;
  lua_State *L;
  int function;     /* the index of a Lua function that replaces the database; 0: there is none */
  int first_folder; /* the index of its name */
  lph_pg pg;
  ph_bodies *bodies;          /* of a restore; may be NULL */
  const char *last_statement; /* of the transaction; may be NULL */
  ph_buf filled, reply;
  source *sources;
  size_t count;
  char hub[PH_MAX_ID];
  size_t hub_len;
  uint64_t cluster;
  bool has_begun;
  bool has_snapshots;
  size_t unreadable; /* the number of the source that has failed, from 1; 0: none has */
} import;

static int fail(import *x, int err, const char *why) {
  snprintf(x->export.why, sizeof x->export.why, "%s", why);
  return err;
}

static const char CLOSE_CRASHED_SESSIONS[] =
    "begin;" LPH_PG_WITHOUT_TIMEOUTS "select phub.await_silent_sessions(); commit";

static int begin(import *x) {
  bool is_new = false;
  int err = lph_pg_connect(&x->pg);
  x->pg.is_patient = x->has_begun = true;
  if (!err) err = lph_pg_set_up(&x->pg);
  if (!err) err = lph_pg_command(&x->pg, CLOSE_CRASHED_SESSIONS);
  if (!err) err = lph_pg_command(&x->pg, "begin;" LPH_PG_WITHOUT_TIMEOUTS);
  if (!err) err = lph_pg_unmark(&x->pg, (ph_key){x->hub, x->hub_len});
  if (!err) err = lph_pg_attach(&x->pg, (ph_key){x->hub, x->hub_len}, &is_new);
  if (err) return fail(x, err, x->pg.why);
  return is_new ? 0 : fail(x, PH_ESTORAGEUSED, LPH_PG_HAS_HUB);
}

/* The database is touched only once the storage has passed its checks. */
static int write_batch(ph_export *export, ph_key request) {
  import *x = PH_CONTAINER(export, import, export);
  int err = x->has_begun ? 0 : begin(x);
  if (err) return err;
  err = lph_pg_import(&x->pg, request, &x->reply);
  return err ? fail(x, err, x->pg.why) : 0;
}

static int write_with_bodies(ph_export *export, ph_key request) {
  import *x = PH_CONTAINER(export, import, export);
  ph_buf_reset(&x->filled);
  int err = ph_backup_fill_request(request, x->bodies, &x->filled);
  return err ? err : write_batch(export, (ph_key){ph_buf_at(&x->filled), ph_buf_size(&x->filled)});
}

/* (function, bytes as a ph_key) */
static int call_with_bytes(lua_State *L) {
  const ph_key *bytes = lua_touserdata(L, 2);
  lua_pushvalue(L, 1);
  lua_pushlstring(L, bytes->p, bytes->n);
  lua_call(L, 1, 1);
  return 1;
}

static int call_function(import *x, int index, ph_key bytes) {
  lua_pushcfunction(x->L, call_with_bytes);
  lua_pushvalue(x->L, index);
  lua_pushlightuserdata(x->L, &bytes);
  bool goes_on = lua_pcall(x->L, 2, 1, 0) == LUA_OK && lua_toboolean(x->L, -1);
  bool has_message = lua_type(x->L, -1) == LUA_TSTRING;
  int err = goes_on ? 0 : fail(x, PH_EIO, has_message ? lua_tostring(x->L, -1) : "");
  lua_pop(x->L, 1);
  return err;
}

static int pass_bytes(ph_export *export, ph_key bytes) {
  import *x = PH_CONTAINER(export, import, export);
  return call_function(x, x->function, bytes);
}

static int pass_omitted(ph_export *export, ph_key id) {
  import *x = PH_CONTAINER(export, import, export);
  return call_function(x, x->function + 1, id);
}

static int pass_entries(ph_export *export, ph_key request) {
  ph_buf *entries = &PH_CONTAINER(export, import, export)->reply;
  ph_buf_reset(entries);
  int err = ph_backup_translate(request, entries);
  if (err || ph_buf_size(entries) == 0) return err;
  return pass_bytes(export, (ph_key){ph_buf_at(entries), ph_buf_size(entries)});
}

/* Frees the hub. */
static int export_hub(import *x, ph_hub *h) {
  int err = ph_hub_export(h, &x->export);
  x->cluster = ph_hub_pause_status(h).cluster;
  ph_hub_free(h);
  return err;
}

static const char *folder_name(const import *x, size_t i) {
  return lua_tostring(x->L, x->first_folder + (int)i);
}

static int fail_at(import *x, int err, const char *folder, const char *why) {
  if (x->count == 1) return fail(x, err, why);
  snprintf(x->export.why, sizeof x->export.why, "%.200s: %.380s", folder, why);
  return err;
}

static int copy_folder(import *x, source *s, const char *folder) {
  const char *temporary = getenv("TMPDIR");
  lph_file_name copy = lph_file(temporary && *temporary ? temporary : "/tmp", "phub-import-XXXXXX");
  char original[256];
  if (lph_files_are_copy(folder, original, sizeof original))
    return fail_at(x, PH_ESTORAGEUSED, folder, "the folder is a copy of another node's storage");
  if (!mkdtemp(copy.text)) return fail(x, PH_ESTORAGE, strerror(errno));
  s->copy = copy;
  int err = lph_files_copy(folder, copy.text) ? errno : 0;
  if (err == EWOULDBLOCK)
    return fail_at(x, PH_ESTORAGEUSED, folder, "a running hub has the folder open");
  if (err == ENOENT) return fail_at(x, PH_ESTORAGE, folder, "the folder has no " LPH_DATABASE);
  return err ? fail_at(x, PH_ESTORAGE, folder, strerror(err)) : 0;
}

static int open_source(import *x, source *s, const char *folder) {
  int err = x->function ? 0 : copy_folder(x, s, folder);
  if (err) return err;
  if (!(s->storage = lph_storage_new(x->ctx, true))) return PH_ENOMEM;
  if ((err = lph_storage_open(s->storage, x->function ? folder : s->copy.text, NULL, 0)))
    return fail_at(x, err, folder, lph_storage_why(s->storage));
  if (x->has_snapshots) lph_storage_mark_snapshot(s->storage);
  ph_key id = lph_storage_hub(s->storage);
  if (s == x->sources) {
    memcpy(x->hub, id.p, x->hub_len = id.n);
    return 0;
  }
  lph_storage_store(s[-1].storage)->next = lph_storage_store(s->storage);
  if (ph_key_is(&id, x->hub, x->hub_len)) return 0;
  return fail_at(x, PH_ESTORAGEUSED, folder, "the folder belongs to another hub than the first");
}

static int fail_to_read(import *x, int err) {
  if (err == PH_ECONFLICT) return fail(x, PH_ESTORAGEUSED, "the folders are of different clusters");
  for (size_t i = 0; i < x->count; i++) {
    const char *why = lph_storage_why(x->sources[i].storage);
    if (!*why) continue;
    x->unreadable = i + 1;
    return fail_at(x, err, folder_name(x, i), why);
  }
  return err;
}

static int export_sources(import *x) {
  ph_hub_config config = {.hub_id = LPH_OFFLINE_HUB,
                          .hub_id_len = sizeof LPH_OFFLINE_HUB - 1,
                          .store = lph_storage_store(x->sources->storage)};
  ph_hub *h;
  int err = ph_hub_new(lph_node(x->ctx), &config, &h);
  if (err) return fail_to_read(x, err);
  x->sources->storage = NULL; /* the hub closes it */
  return export_hub(x, h);
}

static int export_folders(import *x) {
  int err = 0;
  for (size_t i = 0; i < x->count && !err; i++)
    err = open_source(x, &x->sources[i], folder_name(x, i));
  if (!err) err = export_sources(x);
  for (const source *s = x->sources; s < x->sources + x->count; s++) {
    lph_storage_close(s->storage);
    if (*s->copy.text) lph_files_remove(s->copy.text);
  }
  return err;
}

static int export_batches(import *x) {
  lph_batches from = {.L = x->L, .index = 1, .identity = 1};
  ph_store empty = {0};
  ph_hub *h;
  int err;
  while ((err = lph_backup_load(x->ctx, &from, &empty, &h)) > 0)
    if ((err = export_hub(x, h))) return err;
  return err ? fail(x, err, from.why) : 0;
}

/* ---- Lua's functions */

static void check_folders(import *x, int first, int last) {
  for (int i = first; i <= last || i == first; i++) luaL_checkstring(x->L, i);
  x->first_folder = first;
  x->count = (size_t)(last - first) + 1;
  size_t size = x->count * sizeof(source);
  x->sources = memset(lua_newuserdatauv(x->L, size, 0), 0, size);
}

static int commit(import *x) {
  int err = x->last_statement ? lph_pg_command(&x->pg, x->last_statement) : 0;
  return err ? err : lph_pg_command(&x->pg, "commit");
}

/* `target` is NULL with a function. The source is argument 1, unless there are folders. */
static int run(import *x, const char *target) {
  lua_State *L = x->L;
  int err = target ? lph_pg_init(&x->pg, target) : 0;
  ph_buf_init(&x->filled, lph_env(x->ctx));
  ph_buf_init(&x->reply, lph_env(x->ctx));
  err = err ? fail(x, err, x->pg.why) : x->count ? export_folders(x) : export_batches(x);
  if (!err && target && (err = commit(x))) fail(x, err, x->pg.why);
  ph_buf_deinit(&x->filled);
  ph_buf_deinit(&x->reply);
  if (target) lph_pg_deinit(&x->pg);
  if (err) {
    lua_pushnil(L);
    lph_push_error_code(L, err == PH_ECONFLICT ? "storage_incomplete" : ph_err_code(err),
                        *x->export.why ? x->export.why : ph_err_text(err));
    if (!x->has_snapshots || !x->unreadable) return 2;
    lua_pushinteger(L, (lua_Integer)x->unreadable);
    return 3;
  }
  lua_pushlstring(L, x->hub, x->hub_len);
  lua_pushinteger(L, (lua_Integer)x->export.children);
  lua_pushinteger(L, (lua_Integer)x->export.states);
  if (!x->has_snapshots) return 3;
  lua_pushinteger(L, (lua_Integer)x->cluster);
  return 4;
}

int lph_storage_import(lua_State *L) {
  struct import x = {.export.write = write_batch, .ctx = lph_get(L), .L = L};
  int last = lua_gettop(L);
  const char *target = luaL_checkstring(L, last < 2 ? 2 : last);
  check_folders(&x, 1, last - 1);
  return run(&x, target);
}

int lph_storage_export(lua_State *L) {
  struct import x = {.export.write = pass_entries, .ctx = lph_get(L), .L = L, .function = 1};
  luaL_checktype(L, 1, LUA_TFUNCTION);
  check_folders(&x, 2, lua_gettop(L));
  return run(&x, NULL);
}

int lph_snapshots_export(lua_State *L) {
  struct import x = {.export.write = pass_entries, .ctx = lph_get(L), .L = L, .function = 1};
  luaL_checktype(L, 1, LUA_TFUNCTION);
  luaL_checktype(L, 2, LUA_TFUNCTION);
  x.has_snapshots = true;
  x.export.omit = pass_omitted;
  x.export.left_out = (size_t)luaL_checkinteger(L, 3);
  check_folders(&x, 4, lua_gettop(L));
  return run(&x, NULL);
}

int lph_backup_import(lua_State *L) {
  struct import x = {.ctx = lph_get(L), .L = L, .function = lua_isfunction(L, 3) ? 3 : 0};
  const char *hub = luaL_checklstring(L, 2, &x.hub_len);
  luaL_argcheck(L, x.hub_len > 0 && x.hub_len <= PH_MAX_ID, 2, "a hub's id expected");
  memcpy(x.hub, hub, x.hub_len);
  x.bodies = lph_opt_bodies(L, 4);
  x.last_statement = luaL_optstring(L, 5, NULL);
  x.export.write = x.function ? pass_bytes : write_with_bodies;
  return run(&x, x.function ? NULL : luaL_checkstring(L, 3));
}

int lph_backup_mark(lua_State *L) {
  lph_pg pg = {0};
  ph_key hub;
  bool is_new = false;
  const char *target = luaL_checkstring(L, 1);
  hub.p = luaL_checklstring(L, 2, &hub.n);
  int err = lph_pg_init(&pg, target);
  if (!err) err = lph_pg_connect(&pg);
  pg.is_patient = true;
  if (!err) err = lph_pg_set_up(&pg);
  if (!err) err = lua_toboolean(L, 3) ? lph_pg_mark(&pg, hub, &is_new) : lph_pg_unmark(&pg, hub);
  char why[LPH_PG_WHY];
  memcpy(why, pg.why, sizeof why);
  lph_pg_deinit(&pg);
  if (err) return lph_error(L, err, "%s", *why ? why : ph_err_text(err));
  lua_pushboolean(L, is_new);
  return 1;
}
