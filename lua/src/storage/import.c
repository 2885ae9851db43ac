/* `phub import`: copies a hub from the folder of a storage into PostgreSQL, in one transaction.
 *
 * Opening a storage writes to it, so a temporary copy is opened instead. The hub that reads the
 * copy ends before its first turn, and starts no child. */
#include "storage/import.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/client.h"
#include "storage/files.h"
#include "storage/postgres.h"
#include "storage/storage.h"

typedef struct import {
  ph_export export;
  lph_ctx *ctx;
  lph_pg pg;
  ph_buf reply;
  char hub[PH_MAX_ID];
  size_t hub_len;
  bool has_begun;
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
  if ((err = lph_pg_execute(&x->pg, request, &x->reply))) return fail(x, err, x->pg.why);
  return ph_buf_size(&x->reply) > 1 ? 0 : fail(x, PH_ESTORAGE, "the session was closed");
}

static int export_storage(import *x, const char *folder) {
  lph_storage *s = lph_storage_new(x->ctx, true);
  ph_hub *h;
  if (!s) return PH_ENOMEM;
  int err = lph_storage_open(s, folder, NULL, 0);
  ph_key id = lph_storage_hub(s);
  memcpy(x->hub, id.p, x->hub_len = id.n);
  ph_hub_config config = {
      .hub_id = x->hub, .hub_id_len = x->hub_len, .store = lph_storage_store(s)};
  if (!err) err = ph_hub_new(lph_node(x->ctx), &config, &h);
  if (err) {
    fail(x, err, lph_storage_why(s));
    lph_storage_close(s);
    return err;
  }
  err = ph_hub_export(h, &x->export);
  ph_hub_free(h);
  if (err || !(err = lph_pg_command(&x->pg, "commit"))) return err;
  return fail(x, err, x->pg.why);
}

static int import_folder(import *x, const char *folder) {
  const char *temporary = getenv("TMPDIR");
  lph_file_name copy = lph_file(temporary && *temporary ? temporary : "/tmp", "phub-import-XXXXXX");
  if (!mkdtemp(copy.text)) return fail(x, PH_ESTORAGE, strerror(errno));
  int err = lph_files_copy(folder, copy.text) ? errno : 0;
  if (err == EWOULDBLOCK)
    err = fail(x, PH_ESTORAGEUSED, "a running hub has the folder open");
  else if (err == ENOENT)
    err = fail(x, PH_ESTORAGE, "the folder has no " LPH_DATABASE);
  else
    err = err ? fail(x, PH_ESTORAGE, strerror(err)) : export_storage(x, copy.text);
  lph_files_remove(copy.text);
  return err;
}

int lph_storage_import(lua_State *L) {
import x = {.export.write = write_batch, .ctx = lph_get(L) };
  const char *folder = luaL_checkstring(L, 1);
  int err = lph_pg_init(&x.pg, luaL_checkstring(L, 2));
  ph_buf_init(&x.reply, &x.pg.env);
  err = err ? fail(&x, err, x.pg.why) : import_folder(&x, folder);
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
