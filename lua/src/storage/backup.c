/* Pauses of a running hub, and restores: into that hub, into a directory, and into a database. */
#include "storage/backup.h"

#include <dirent.h>
#include <errno.h>
#include <glib.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "context/context.h"
#include "hub/host/backup.h"
#include "storage/identity.h"
#include "storage/password.h"
#include "storage/postgres/libpq.h"
#include "storage/sqlite/database.h"
#include "storage/storage.h"

static ph_key check_bytes(lua_State *L, int arg) {
  ph_key bytes;
  bytes.p = luaL_checklstring(L, arg, &bytes.n);
  return bytes;
}

/* The hub of argument 1; NULL unless it runs here with a directory. */
static ph_hub *hub_with_directory(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  return hub && hub->storage ? hub->h : NULL;
}

static int result(lua_State *L, int err) {
  if (err) return lph_error(L, err, NULL);
  lua_pushboolean(L, true);
  return 1;
}

/* ---- A running hub: see hub/host/backup.h */

static void set_boolean(lua_State *L, const char *name, bool value) {
  lua_pushboolean(L, value);
  lua_setfield(L, -2, name);
}

static void set_integer(lua_State *L, const char *name, uint64_t value) {
  lua_pushinteger(L, (lua_Integer)value);
  lua_setfield(L, -2, name);
}

/* backup_status(hub) -> a phub.backup.status, or nil, err */
static int backup_status(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const lph_hub *hub = lph_hub_to(L, ctx, 1);
  if (!hub) return lph_no_hub(L);
  lua_newtable(L);
  set_integer(L, "max_message", ctx->max_message);
  set_boolean(L, "has_database", ph_hub_has_database(hub->h));
  set_boolean(L, "has_directory", hub->storage != NULL);
  if (!hub->storage) return 1;
  ph_pause_status s = ph_hub_pause_status(hub->h);
  set_boolean(L, "is_ready", s.is_ready);
  set_boolean(L, "is_current", s.is_current);
  set_boolean(L, "backs_up_unflushed", ph_hub_backs_up_unflushed(hub->h));
  set_boolean(L, "is_converted", true); /* nodes and commands of 0.10.0 read it */
  set_boolean(L, "is_founded", s.is_founded);
  set_boolean(L, "is_empty", ph_hub_is_empty(hub->h));
  set_integer(L, "id", s.id);
  set_integer(L, "members", s.members);
  set_integer(L, "needed", s.needed);
  return 1;
}

/* backup_want_cluster(hub) */
static int backup_want_cluster(lua_State *L) {
  ph_hub *h = hub_with_directory(L);
  if (h) ph_hub_want_cluster(h);
  return 0;
}

/* backup_seal_stalled(hub) */
static int backup_seal_stalled(lua_State *L) {
  ph_hub *h = hub_with_directory(L);
  if (h) ph_hub_seal_stalled(h);
  return 0;
}

/* backup_pause(hub, ms) -> the number of the pause, or nil, err */
static int backup_pause(lua_State *L) {
  ph_hub *h = hub_with_directory(L);
  if (!h) return lph_no_hub(L);
  uint64_t number = ph_hub_pause(h, (uint64_t)luaL_checkinteger(L, 2));
  if (!number) return lph_error(L, PH_EBUSY, "another backup or restore is under way");
  lua_pushinteger(L, (lua_Integer)number);
  return 1;
}

/* backup_resume(hub, number) -> whether the pause has held until now */
static int backup_resume(lua_State *L) {
  ph_hub *h = hub_with_directory(L);
  lua_pushboolean(L, h && ph_hub_resume(h, (uint64_t)luaL_checkinteger(L, 2)));
  return 1;
}

/* backup_flush(hub) */
static int backup_flush(lua_State *L) {
  ph_hub *h = hub_with_directory(L);
  if (h) ph_hub_flush(h);
  return 0;
}

/* backup_flushed(hub) -> whether the flush is done, or nil, err */
static int backup_flushed(lua_State *L) {
  const ph_hub *h = hub_with_directory(L);
  if (!h) return lph_no_hub(L);
  int err = ph_hub_flushed(h);
  if (err != PH_EAGAIN) return result(L, err);
  lua_pushboolean(L, false);
  return 1;
}

/* restore_hub(hub, entries, identity, announces) -> true, or nil, err */
static int restore_hub(lua_State *L) {
  ph_key entries = check_bytes(L, 2);
  uint64_t identity = (uint64_t)luaL_checkinteger(L, 3);
  bool announces = lua_toboolean(L, 4);
  ph_hub *h = hub_with_directory(L);
  if (!h) return lph_no_hub(L);
  if (!ph_hub_pause_status(h).is_founded)
    return lph_error(L, PH_EBUSY, "the node has no cluster yet");
  return result(L, ph_hub_restore(h, entries, identity, announces));
}

/* restore_stage(hub, entries, identity) -> true, or nil, err */
static int restore_stage(lua_State *L) {
  ph_key entries = check_bytes(L, 2);
  uint64_t identity = (uint64_t)luaL_checkinteger(L, 3);
  ph_hub *h = hub_with_directory(L);
  if (!h) return lph_no_hub(L);
  if (!ph_hub_pause_status(h).is_founded)
    return lph_error(L, PH_EBUSY, "the node has no cluster yet");
  return result(L, ph_hub_stage_bodies(h, entries, identity));
}

/* restore_discard(hub, identity) */
static int restore_discard(lua_State *L) {
  ph_hub *h = hub_with_directory(L);
  if (h) ph_hub_discard_bodies(h, (uint64_t)luaL_checkinteger(L, 2));
  return 0;
}

/* restore_begin_load(hub, ids of the loaders) -> true, or nil, err */
static int restore_begin_load(lua_State *L) {
  luaL_checktype(L, 2, LUA_TTABLE);
  size_t count = lua_rawlen(L, 2);
  uint64_t *ids = lua_newuserdatauv(L, count * sizeof *ids, 0);
  for (size_t i = 0; i < count; i++) {
    lua_rawgeti(L, 2, (lua_Integer)i + 1); /* hub, list, ids, id */
    ids[i] = (uint64_t)lua_tointeger(L, -1);
    lua_pop(L, 1);
  }
  ph_hub *h = hub_with_directory(L);
  return h ? result(L, ph_hub_begin_load(h, ids, count)) : lph_no_hub(L);
}

/* restore_may_load(hub) -> boolean */
static int restore_may_load(lua_State *L) {
  const ph_hub *h = hub_with_directory(L);
  lua_pushboolean(L, h && ph_hub_may_load(h));
  return 1;
}

/* restore_end_load(hub, outcome) -> false if the load had ended already */
static int restore_end_load(lua_State *L) {
  static const char *const names[] = {[PH_LOAD_WAS_CANCELLED] = "cancelled",
                                      [PH_LOAD_HAS_FAILED] = "failed",
                                      [PH_LOAD_HAS_SUCCEEDED] = "succeeded",
                                      NULL};
  ph_load_outcome outcome = (ph_load_outcome)luaL_checkoption(L, 2, NULL, names);
  ph_hub *h = hub_with_directory(L);
  lua_pushboolean(L, h && ph_hub_end_load(h, outcome));
  return 1;
}

/* is_from_backup(hub) -> true if its directory has been restored */
static int is_from_backup(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushboolean(L, hub && ph_hub_is_from_backup(hub->h));
  return 1;
}

/* restore_wait(hub) -> the name of its ph_restore_wait or nil, and the names of absent loaders */
static int restore_wait(lua_State *L) {
  static const char *const names[] = {
      [PH_RESTORE_IS_REFUSED] = "refused",     [PH_RESTORE_AWAITS_FOUNDERS] = "founders",
      [PH_RESTORE_AWAITS_PAIRS] = "pairs",     [PH_RESTORE_EXCLUDES_NODE] = "excluded",
      [PH_RESTORE_IS_LATE] = "late",           [PH_RESTORE_IS_UNDER_WAY] = "loading",
      [PH_RESTORE_AWAITS_LOADERS] = "loaders", [PH_RESTORE_IS_INTERRUPTED] = "interrupted",
      [PH_RESTORE_IS_UNCERTAIN] = "uncertain", [PH_RESTORE_AWAITS_OTHERS] = "others"};
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushstring(L, hub ? names[ph_hub_restore_wait(hub->h)] : NULL);
  lua_newtable(L); /* wait, loaders */
  const char *name;
  for (size_t i = 0; hub && (name = ph_hub_absent_loader(hub->h, i)); i++) {
    lua_pushstring(L, name);
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  return 2;
}

/* missing_founders(hub) -> see ph_hub_missing_founders */
static int missing_founders(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushinteger(L, hub ? (lua_Integer)ph_hub_missing_founders(hub->h) : 0);
  return 1;
}

/* ---- Hubs without turns */

static int read_nothing(ph_store *, ph_key *) {
  return 0;
}

static void close_nothing(ph_store *) {}

static int load_batch(lph_ctx *ctx, lph_batches *from, ph_key entries, ph_store *store,
                      ph_hub **out) {
  ph_hub_config config = {
      .hub_id = LPH_OFFLINE_HUB, .hub_id_len = sizeof LPH_OFFLINE_HUB - 1, .store = store};
  store->read = read_nothing;
  store->close = close_nothing;
  int err = ph_hub_new(lph_node(ctx), &config, out);
  if (err) return err;
  err = ph_hub_restore_batch(*out, entries, from->identity, &from->starts);
  if (err) ph_hub_free(*out);
  return err ? err : 1;
}

int lph_backup_load(lph_ctx *ctx, lph_batches *from, ph_store *store, ph_hub **out) {
  lua_State *L = from->L;
  bool is_first = from->count++ == 0;
  bool is_function = lua_isfunction(L, from->index);
  if (!is_first && !is_function) return 0;
  lua_pushvalue(L, from->index);
  int result = is_function && lua_pcall(L, 0, 1, 0) != LUA_OK ? PH_EIO : 0; /* entries or error */
  ph_key text = {"", 0};
  if (lua_type(L, -1) == LUA_TSTRING) text.p = lua_tolstring(L, -1, &text.n);
  if (result)
    snprintf(from->why, sizeof from->why, "%s", (const char *)text.p);
  else if (is_first || text.n > 0)
    result = load_batch(ctx, from, text, store, out);
  lua_pop(L, 1);
  return result;
}

typedef struct directory {
  ph_store store;
  lph_db db;
  ph_bodies *bodies;
  int err; /* of the first write that has failed */
} directory;

static void write_directory(ph_store *store, const uint8_t *changes, size_t n, bool anew) {
  directory *d = PH_CONTAINER(store, directory, store);
  if (d->err) return;
  d->err = lph_db_write(&d->db, changes, n, anew && d->db.writes == 0, store->format);
  lph_locator_clear(&d->db.children.locator); /* no child is written twice */
}

/* Each batch adds its children, and replaces the records that belong to no child. */
static int fill_directory(lph_ctx *ctx, directory *d, lph_batches *from) {
  ph_hub *h;
  ph_key none;
  int err = lph_db_read(&d->db, &d->store, &none);
  if (err) return err < 0 ? err : PH_ESTORAGEUSED;
  while ((err = lph_backup_load(ctx, from, &d->store, &h)) > 0) {
    err = ph_hub_store_restored(h, from->identity);
    if (!err && !d->err) err = ph_hub_store_bodies(h, d->bodies);
    ph_hub_free(h);
    if (err || (err = d->err)) break;
  }
  return err;
}

/* restore_directory(path, hub id, batches, identity[, bodies]) -> true, or nil, err.
 * The directory is new. Afterwards its database has no log, so that the file can be synced and
 * moved alone. */
static int restore_directory(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const char *path = luaL_checkstring(L, 1);
  ph_key hub = check_bytes(L, 2);
  lph_batches from = {.L = L, .index = 3, .identity = (uint64_t)luaL_checkinteger(L, 4)};
  directory d = {.store.write = write_directory, .bodies = lph_opt_bodies(L, 5)};
  int err = lph_db_open(&d.db, path, hub, false);
  if (!err) err = fill_directory(ctx, &d, &from);
  lph_db_close(&d.db);
  if (!err && access(lph_file(path, LPH_LOG).text, F_OK) == 0) err = PH_EDISKFULL;
  const char *why = *from.why ? from.why : d.db.why;
  return err && *why ? lph_error(L, err, "%s", why) : result(L, err);
}

/* ---- Databases */

/* The operations that create or save a child must all have been done. */
static bool has_created_all(ph_key request, ph_key outcomes) {
  ph_reader r;
  ph_db_head head;
  ph_db_op op;
  ph_reader_init(&r, request.p, request.n);
  if (ph_db_r_head(&r, &head)) return false;
  for (size_t i = 0; ph_reader_left(&r); i++) {
    if (ph_db_r_op(&r, &op) || i >= outcomes.n) return false;
    bool must_be_done = op.kind == PH_DB_CREATE || op.kind == PH_DB_SAVE;
    if (must_be_done && ((const uint8_t *)outcomes.p)[i] != PH_DB_DONE) return false;
  }
  return true;
}

int lph_pg_import(lph_pg *pg, ph_key request, ph_buf *reply) {
  ph_reader r;
  ph_db_row row;
  uint32_t rows;
  int err = lph_pg_hard_error(pg, lph_pg_execute(pg, request, reply));
  if (err) return err;
  ph_reader_init(&r, ph_buf_at(reply), ph_buf_size(reply));
  if (ph_r_array(&r, &rows) || rows == 0 || ph_db_r_row(&r, &row))
    return lph_pg_fail(pg, PH_ESTORAGE, "the session was closed");
  if (has_created_all(request, row.a)) return 0;
  return lph_pg_fail(pg, PH_ESTORAGEUSED, "a child of the same id was started meanwhile");
}

/* ---- Files */

/* storage_directory(hub) -> its absolute path, or nil */
static int storage_directory(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushstring(L, hub && hub->storage ? lph_storage_path(hub->storage) : NULL);
  return 1;
}

/* make_private_directory(template) -> the path, in which XXXXXX is replaced; or nil, message */
static int make_private_directory(lua_State *L) {
  ph_key template = check_bytes(L, 1);
  char *path = memcpy(lua_newuserdatauv(L, template.n + 1, 0), template.p, template.n + 1);
  if (!mkdtemp(path)) return luaL_fileresult(L, 0, NULL);
  lua_pushstring(L, path);
  return 1;
}

/* make_storage_directory(path) -> true, or nil, message. Fails if a hub has it open. */
static int make_storage_directory(lua_State *L) {
  int lock = -1;
  if (lph_lock_folder(luaL_checkstring(L, 1), &lock)) return luaL_fileresult(L, 0, NULL);
  lph_unlock_and_close(lock);
  return result(L, 0);
}

/* remove_storage_directory(path) removes the files of a storage, and the directory if it is empty
 */
static int remove_storage_directory(lua_State *L) {
  lph_files_remove(luaL_checkstring(L, 1));
  return 0;
}

/* publish_file(from, to) -> true, or nil, message. Gives a complete file its mode and its name. */
static int publish_file(lua_State *L) {
  const char *from = luaL_checkstring(L, 1), *to = luaL_checkstring(L, 2);
  g_autofree char *folder = g_path_get_dirname(to);
  bool failed =
      chmod(from, 0600) || lph_sync_file(from) || rename(from, to) || lph_sync_file(folder);
  return luaL_fileresult(L, !failed, NULL);
}

/* make_directory(path) -> true, or nil, message. It is private and synced, and may exist. */
static int make_directory(lua_State *L) {
  const char *path = luaL_checkstring(L, 1);
  if (mkdir(path, 0700)) return luaL_fileresult(L, errno == EEXIST, path);
  return luaL_fileresult(L, lph_sync_file(lph_file(path, "..").text) == 0, path);
}

/* (directory as a DIR) */
static int push_names(lua_State *L) {
  DIR *dir = lua_touserdata(L, 1);
  lua_newtable(L);
  for (lua_Integer count = 0;;) {
    errno = 0;
    const struct dirent *e = readdir(dir);
    if (!e) return errno ? luaL_fileresult(L, 0, NULL) : 1;
    if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..")) continue;
    lua_pushstring(L, e->d_name);
    lua_rawseti(L, -2, ++count);
  }
}

/* list_directory(path) -> the names except "." and "..", or nil, message */
static int list_directory(lua_State *L) {
  DIR *dir = opendir(luaL_checkstring(L, 1));
  if (!dir) return luaL_fileresult(L, 0, NULL);
  lua_pushcfunction(L, push_names);
  lua_pushlightuserdata(L, dir);
  int status = lua_pcall(L, 1, 2, 0);
  closedir(dir);
  return status == LUA_OK ? 2 : lua_error(L);
}

/* lock_file(file) -> false if somebody else has the lock, which lasts until the file is closed */
static int lock_file(lua_State *L) {
  const luaL_Stream *file = luaL_checkudata(L, 1, LUA_FILEHANDLE);
  luaL_argcheck(L, file->closef, 1, "the file is closed");
  lua_pushboolean(L, flock(fileno(file->f), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK);
  return 1;
}

const luaL_Reg lph_backup_functions[] = {{"backup_status", backup_status},
                                         {"backup_want_cluster", backup_want_cluster},
                                         {"backup_seal_stalled", backup_seal_stalled},
                                         {"backup_pause", backup_pause},
                                         {"backup_resume", backup_resume},
                                         {"backup_flush", backup_flush},
                                         {"backup_flushed", backup_flushed},
                                         {"restore_hub", restore_hub},
                                         {"restore_stage", restore_stage},
                                         {"restore_discard", restore_discard},
                                         {"restore_begin_load", restore_begin_load},
                                         {"restore_may_load", restore_may_load},
                                         {"restore_end_load", restore_end_load},
                                         {"restore_wait", restore_wait},
                                         {"is_from_backup", is_from_backup},
                                         {"missing_founders", missing_founders},
                                         {"restore_directory", restore_directory},
                                         {"make_private_directory", make_private_directory},
                                         {"make_storage_directory", make_storage_directory},
                                         {"remove_storage_directory", remove_storage_directory},
                                         {"publish_file", publish_file},
                                         {"make_directory", make_directory},
                                         {"list_directory", list_directory},
                                         {"lock_file", lock_file},
                                         {"storage_directory", storage_directory},
                                         {"storage_identity", lph_storage_identity},
                                         {"storage_has_password", lph_storage_has_password},
                                         {NULL, NULL}};
