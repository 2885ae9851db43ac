#include "process/reply.h"

#include <stdio.h>
#include <string.h>

#include "process/lsched.h"
#include "process/save.h"

bool lph_is_refusal(lua_State *L, int idx) {
  if (!lua_istable(L, idx)) return false;
  luaL_checkstack(L, 2, NULL);
  int type = luaL_getmetafield(L, idx, "__name");
  if (type == LUA_TNIL) return false;
  bool is_refusal =
      type == LUA_TSTRING && strcmp(lua_tostring(L, -1), "phub.gen_server.refusing") == 0;
  lua_pop(L, 1);
  return is_refusal;
}

/* On an error, `path` says why the refusal at idx cannot be sent. */
static int send_refusal(lph_ctx *ctx, lua_State *L, int idx, ph_ref from, char path[LPH_PATH]) {
  int err;
  memcpy(path, "reply", sizeof "reply");
  lua_rawgeti(L, idx, 1);
  ph_bytes *error = lph_pack_reason(ctx, L, lua_gettop(L), path, LPH_PATH, &err);
  lua_pop(L, 1);
  if (!error) return err;
  err = lph_save_refusal(ctx->cur, from, error);
  ph_bytes_unref(ctx->env, error);
  if (err) snprintf(path, LPH_PATH, "%s", ph_err_text(err));
  return err;
}

int lph_reply(lph_ctx *ctx, lua_State *L, int idx, ph_ref from) {
  char path[LPH_PATH];
  memcpy(path, "reply", sizeof "reply"); /* an initialiser would clear the rest, for each reply */
  int err, unpacked;
  bool remote = ph_id_node(from) != PH_SELF;
  ph_msg *m = lph_msg(ctx, L, idx, PH_C_REPLY, remote, path, sizeof path, &err);
  if (m && (err = lph_save_reply(ctx->cur, from, m)) == 0) return 0;
  /* A refusal is no serialisable value, so other replies pay nothing for this test. */
  if (!m && lph_is_refusal(L, idx) && (err = send_refusal(ctx, L, idx, from, path)) == 0) return 0;
  if (m) snprintf(path, sizeof path, "%s", ph_err_text(err));
  ph_msg_free(ctx->sys, m);
  lph_push_error(L, err, "%s", path);
  ph_bytes *why = lph_pack_reason(ctx, L, -1, NULL, 0, &unpacked);
  if (!why) luaL_error(L, "not enough memory");
  ph_refuse(ctx->sys, from, err, why);
  ph_bytes_unref(ctx->env, why);
  return err;
}
