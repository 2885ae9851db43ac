/* `phub import`: copies a hub from the folders of its storages into PostgreSQL, in one transaction.
 *
 * Opening a storage writes to it, so temporary copies are opened instead. The hub that reads the
 * copies ends before its first turn, and starts no child. */
#include "storage/import.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "hub/release.h"
#include "storage/client.h"
#include "storage/files.h"
#include "storage/postgres.h"
#include "storage/storage.h"

typedef struct source {
  lph_file_name copy; /* "": it has not been made */
  lph_storage *storage;
} source;

typedef struct import {
  ph_export export;
  lph_ctx *ctx;
  lph_pg pg;
  ph_buf reply;
  source *sources;
  size_t count;
  char hub[PH_MAX_ID];
  size_t hub_len;
  bool has_begun;
  bool needs_format_3; /* the hub may have records that 0.3.0 would misread */
} import;

static int fail(import *x, int err, const char *why) {
  snprintf(x->export.why, sizeof x->export.why, "%s", why);
  return err;
}

static int begin(import *x) {
  bool is_new = false;
  int err = lph_pg_connect(&x->pg);
  x->pg.is_patient = x->has_begun = true;
  if (!err) err = lph_pg_set_up(&x->pg);
  if (!err && x->needs_format_3) err = lph_pg_convert(&x->pg);
  if (!err && x->needs_format_3 && x->pg.format < 3)
    return fail(x, PH_ESTORAGEUSED,
                "the hub needs format 3 of the schema phub, which waits for the nodes of 0.3.0 in "
                "the view phub.old_sessions");
  if (!err) err = lph_pg_command(&x->pg, "begin");
  if (!err) err = lph_pg_attach(&x->pg, (ph_key){x->hub, x->hub_len}, &is_new);
  if (err) return fail(x, err, x->pg.why);
  return is_new ? 0 : fail(x, PH_ESTORAGEUSED, "the database has a hub of this id already");
}

/* The database is touched only once the storage has passed its checks. */
static int write_batch(ph_export *export, ph_key request) {
  import *x = PH_CONTAINER(export, import, export);
  int err = x->has_begun ? 0 : begin(x);
  if (err) return err;
  err = lph_pg_execute(&x->pg, request, &x->reply);
  if (err) return fail(x, err == PH_EREFUSED ? PH_ESTORAGE : err, x->pg.why);
  return ph_buf_size(&x->reply) > 1 ? 0 : fail(x, PH_ESTORAGE, "the session was closed");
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
  int err = copy_folder(x, s, folder);
  if (err) return err;
  if (!(s->storage = lph_storage_new(x->ctx, true))) return PH_ENOMEM;
  if ((err = lph_storage_open(s->storage, s->copy.text, NULL, 0)))
    return fail_at(x, err, folder, lph_storage_why(s->storage));
  ph_key id = lph_storage_hub(s->storage);
  if (s == x->sources) {
    memcpy(x->hub, id.p, x->hub_len = id.n);
    return 0;
  }
  lph_storage_store(s[-1].storage)->next = lph_storage_store(s->storage);
  if (ph_key_is(&id, x->hub, x->hub_len)) return 0;
  return fail_at(x, PH_ESTORAGEUSED, folder, "the folder belongs to another hub than the first");
}

static int fail_to_read(import *x, int err, lua_State *L) {
  if (err == PH_ECONFLICT) return fail(x, PH_ESTORAGEUSED, "the folders are of different clusters");
  for (size_t i = 0; i < x->count; i++) {
    const char *why = lph_storage_why(x->sources[i].storage);
    if (*why) return fail_at(x, err, lua_tostring(L, (int)i + 1), why);
  }
  return err;
}

static int export_sources(import *x, lua_State *L) {
  ph_hub_config config = {
      .hub_id = x->hub, .hub_id_len = x->hub_len, .store = lph_storage_store(x->sources->storage)};
  ph_hub *h;
  int err = ph_hub_new(lph_node(x->ctx), &config, &h);
  if (err) return fail_to_read(x, err, L);
  x->needs_format_3 = ph_hub_refuses_before(h, PH_RELEASE_0_4);
  err = ph_hub_export(h, &x->export);
  ph_hub_free(h);
  x->sources->storage = NULL; /* the hub has closed it */
  if (err || !(err = lph_pg_command(&x->pg, "commit"))) return err;
  return fail(x, err, x->pg.why);
}

/* The names of the folders are at the bottom of the stack. */
static int import_folders(import *x, lua_State *L) {
  int err = 0;
  for (size_t i = 0; i < x->count && !err; i++)
    err = open_source(x, &x->sources[i], lua_tostring(L, (int)i + 1));
  if (!err) err = export_sources(x, L);
  for (const source *s = x->sources; s < x->sources + x->count; s++) {
    lph_storage_close(s->storage);
    if (*s->copy.text) lph_files_remove(s->copy.text);
  }
  return err;
}

/* storage_import(folder..., target) -> hub id, children, states; or nil, err */
int lph_storage_import(lua_State *L) {
import x = {.export.write = write_batch, .ctx = lph_get(L) };
  int last = lua_gettop(L);
  for (int i = 1; i <= last || i <= 2; i++) luaL_checkstring(L, i);
  x.count = (size_t)last - 1;
  x.sources =
      memset(lua_newuserdatauv(L, x.count * sizeof(source), 0), 0, x.count * sizeof(source));
  int err = lph_pg_init(&x.pg, lua_tostring(L, last));
  ph_buf_init(&x.reply, &x.pg.env);
  err = err ? fail(&x, err, x.pg.why) : import_folders(&x, L);
  ph_buf_deinit(&x.reply);
  lph_pg_deinit(&x.pg);
  if (err) {
    lua_pushnil(L);
    lph_push_error_code(L, err == PH_ECONFLICT ? "storage_incomplete" : ph_err_code(err),
                        *x.export.why ? x.export.why : ph_err_text(err));
    return 2;
  }
  lua_pushlstring(L, x.hub, x.hub_len);
  lua_pushinteger(L, (lua_Integer)x.export.children);
  lua_pushinteger(L, (lua_Integer)x.export.states);
  return 3;
}
