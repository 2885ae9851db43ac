#include "storage/identity.h"

#include <string.h>
#include <uv.h>

#include "context/context.h"
#include "hub/host/backup.h"
#include "storage/client.h"
#include "storage/postgres/libpq.h"
#include "storage/sqlite/files.h"
#include "storage/storage.h"

/* A copy on another host may have the same path, so the location is the lock file's inode. */
static int push_directory(lua_State *L, const lph_hub *hub) {
  ph_pause_status status = ph_hub_pause_status(hub->h);
  if (!status.is_founded) return 0; /* until then, all restores of one backup have the same id */
  lua_pushinteger(L, (lua_Integer)status.cluster);
  lph_file_name lock = lph_file(lph_storage_path(hub->storage), LPH_LOCK);
  uv_fs_t request;
  int err = uv_fs_stat(NULL, &request, lock.text, NULL);
  uv_fs_req_cleanup(&request);
  if (err) return 1;
  const uv_stat_t *file = &request.statbuf;
  lua_pushfstring(L, "%I.%I", (lua_Integer)file->st_ino, (lua_Integer)file->st_birthtim.tv_sec);
  return 2;
}

static bool is_server_keyword(const char *keyword) {
  static const char *const keywords[] = {"host", "hostaddr", "port", "service"};
  for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++)
    if (strcmp(keyword, keywords[i]) == 0) return true;
  return false;
}

static int push_database(lua_State *L, const lph_hub *hub) {
  const char *target;
  uint64_t id, place;
  if (!lph_client_address(hub, &target, &id, &place)) return 0;
  lua_pushinteger(L, (lua_Integer)(id ^ place));
  PQconninfoOption *options = PQconninfoParse(target, NULL);
  if (!options) return 1;
  char server[1024] = "";
  for (const PQconninfoOption *o = options; o->keyword; o++) {
    size_t n = strlen(server);
    if (o->val && is_server_keyword(o->keyword))
      snprintf(server + n, sizeof server - n, "%s ", o->val);
  }
  PQconninfoFree(options);
  lua_pushstring(L, server);
  return 2;
}

int lph_storage_identity(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  if (!hub) return 0;
  return hub->storage ? push_directory(L, hub) : push_database(L, hub);
}
