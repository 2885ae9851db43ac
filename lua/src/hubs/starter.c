#include "hubs/starter.h"

#include "process/lsched.h"
#include "values/advice.h"
#include "values/describe.h"

#include <stdio.h>
#include <string.h>

/* A message handler: the line that has failed is gone once the error is raised again. */
static int explain_load_error(lua_State *L) {
  lua_pushvalue(L, 1);
  lph_advise(L, "load_failed", 1);
  return 1;
}

/* Pushes the module [-0, +1]; false, with nothing pushed, when there is none. */
static bool push_module(lua_State *L, const char *name, size_t n, char why[LPH_TEXT]) {
  luaL_getsubtable(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
  lua_pushlstring(L, name, n);
  lua_rawget(L, -2);
  if (lua_toboolean(L, -1)) { /* as for require, false is not loaded */
    lua_remove(L, -2);
    return true;
  }
  lua_pop(L, 2);
  lua_getglobal(L, "require");
  lua_pushlstring(L, name, n);
  lua_pushliteral(L, "module '"); /* what require says when no searcher knows the module */
  lua_pushvalue(L, -2);
  lua_pushliteral(L, "' not found:");
  lua_concat(L, 3);
  lua_insert(L, -3);
  lua_pushcfunction(L, explain_load_error);
  lua_insert(L, -3);
  int status = lua_pcall(L, 1, 1, -3);
  lua_remove(L, -2);
  if (status == LUA_OK) {
    lua_remove(L, -2);
    return true;
  }
  const char *said = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
  const char *missing = lua_tostring(L, -2);
  if (strncmp(said, missing, strlen(missing)) != 0) lua_error(L);
  lph_one_line(why, LPH_TEXT, said);
  lua_pop(L, 2);
  return false;
}

int lph_start_push(lua_State *L, const char *module, size_t module_len, const char *function,
                   size_t function_len, char why[LPH_TEXT]) {
  int top = lua_gettop(L);
  luaL_checkstack(L, 8, NULL);
  if (!push_module(L, module, module_len, why)) return PH_ENOMODULE;
  bool is_table = lua_istable(L, -1);
  lua_pushlstring(L, function, function_len);
  if (is_table && lua_gettable(L, -2) != LUA_TNIL && lph_is_callable(L, -1)) {
    lua_replace(L, top + 1);
    lua_settop(L, top + 1);
    return 0;
  }
  lua_settop(L, top);
  snprintf(why, LPH_TEXT, "module %.*s has no function '%.*s'%s", (int)module_len, module,
           (int)function_len, function, is_table ? "" : ": its file must return a table");
  return PH_ENOFUNCTION;
}

void lph_check_start_function(lua_State *L, int nargs) {
  luaL_checkstack(L, 2, "too many arguments");
  lua_pushvalue(L, -nargs - 1);
  const char *first = lua_getlocal(L, NULL, 1);
  if (!first || strcmp(first, "self") != 0) {
    lua_pop(L, 1);
    return;
  }
  lua_pushinteger(L, nargs);
  lph_advise(L, "start_takes_self", 2);
}

int lph_start_refuse(lua_State *L, int err) {
  lua_pushnil(L);
  lua_pushstring(L, ph_err_code(err));
  return 2;
}

ph_bytes *lph_start_reason(lph_ctx *ctx, int err) {
  const char *code = ph_err_code(err);
  ph_bytes *b = ph_reason_str(lph_sys(ctx), code, strlen(code));
  return b ? b : ph_bytes_ref(ph_reason_get(lph_sys(ctx), PH_REASON_NOMEM));
}

/* The code bad_start_result does not say what was wrong. */
static ph_bytes *bad_result(lph_ctx *ctx, lua_State *L, int n) {
  char place[LPH_PLACE] = "?", value[100] = "nothing";
  if (lua_isfunction(L, n + 1)) lph_place(L, n + 1, place);
  if (n >= 1 && !lua_isnil(L, 1)) {
    ph_pid pid;
    int len = lph_to_pid(L, 1, &pid) ? snprintf(value, sizeof value, "a pid of another node, ") : 0;
    lph_describe(L, 1, value + len, sizeof value - (size_t)len);
  }
  ph_logf(
      ctx->env, PH_LOG_WARN,
      "the start function at %s returned %s; expected is a pid of this node, or nil and a reason",
      place, value);
  return lph_start_reason(ctx, PH_EBADRESULT);
}

/* a pid, a hub or nil, reason at the indices 1..n, and behind them the function */
static ph_pid judge(lph_ctx *ctx, lua_State *L, int n, lph_hub **hub, ph_bytes **reason) {
  ph_pid pid = 0;
  lph_hub *child;
  int err = 0;
  if (n >= 1 && lph_to_pid(L, 1, &pid)) {
    if (ph_id_node(pid) == PH_SELF) return pid;
    *reason = bad_result(ctx, L, n);
    return 0;
  }
  if (n >= 1 && (child = lph_hub_to(L, ctx, 1)) && lua_isuserdata(L, 1)) {
    if (hub) *hub = child;
    return ph_hub_pid(child->h);
  }
  if (n < 2 || !lua_isnil(L, 1) || lua_isnil(L, 2)) {
    *reason = bad_result(ctx, L, n);
    return 0;
  }
  *reason = lph_pack_reason(ctx, L, 2, NULL, 0, &err);
  if (*reason) return 0;
  char text[LPH_TEXT]; /* of one that cannot travel */
  size_t len = lph_text(L, 2, text, sizeof text);
  if (err != PH_ENOMEM) *reason = ph_reason_str(ctx->sys, text, len);
  if (!*reason) *reason = lph_start_reason(ctx, PH_ENOMEM);
  return 0;
}

ph_pid lph_start_result(lph_ctx *ctx, lua_State *L, int status, int n, lph_hub **hub,
                        ph_bytes **reason) {
  int err = 0;
  if (hub) *hub = NULL;
  *reason = NULL;
  if (status == LPH_DONE) return judge(ctx, L, n, hub, reason);
  if (status == LPH_FAILED) {
    *reason = lua_istable(L, 1) ? lph_error_pack(ctx, L, 1, &err)
                                : lph_pack_reason(ctx, L, 1, NULL, 0, &err);
    if (!*reason) *reason = lph_start_reason(ctx, err);
  } else {
    *reason = ph_bytes_ref(ph_reason_get(lph_sys(ctx), PH_REASON_SHUTDOWN));
  }
  return 0;
}
