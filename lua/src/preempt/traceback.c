/* Protected calls, and the tracebacks of the errors that they catch. */
#include <string.h>

#include "preempt/preempt.h"
#include "preempt/stack_text.h"

/* ---- Tracebacks that are put aside -------------------------------------------------------------
 *
 * Lua runs the message handler where the error is raised, and for more errors than the uncaught
 * ones: functions of C that make a protected call of their own, as `load` does for its reader, keep
 * the handler of the pcall around them and then return the error to the program. So the handler
 * gives each error back as it is. Its traceback waits here until that pcall has really failed.
 *
 * Of each coroutine the last error is remembered: when the pcall returns another one, as after a
 * lack of memory, there is no traceback for it. Both tables are weak, by coroutine and by value. */
static const char values_key = 0, traces_key = 0;

/* table[L] = the value on the top, for the table in the registry at that key [-1, +0] */
static void put_aside(lua_State *L, const char *key) {
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, key) != LUA_TTABLE) {
    lua_pop(L, 1);
    lua_newtable(L);
    lua_createtable(L, 0, 1);
    lua_pushliteral(L, "kv");
    lua_setfield(L, -2, "__mode");
    lua_setmetatable(L, -2);
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, key);
  }
  lua_pushthread(L);
  lua_rotate(L, -3, -1);
  lua_rawset(L, -3);
  lua_pop(L, 1);
}

/* takes it out again [-0, +1] */
static void take_back(lua_State *L, const char *key) {
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, key) != LUA_TTABLE) return;
  lua_pushthread(L);
  lua_pushvalue(L, -1);
  lua_rawget(L, -3);
  lua_insert(L, -3);
  lua_pushnil(L);
  lua_rawset(L, -3);
  lua_pop(L, 1);
}

/* (error), called by the handler */
static int remember(lua_State *L) {
  lph_traceback(L, L, 2);
  put_aside(L, &traces_key);
  put_aside(L, &values_key);
  return 0;
}

int lph_msgh(lua_State *L) {
  lua_settop(L, 1);
  lua_pushcfunction(L, remember);
  lua_pushvalue(L, 1);
  (void)lua_pcall(L, 1, 0, 0); /* without memory it has no traceback */
  lua_settop(L, 1);
  return 1;
}

/* ---- { "error", message, traceback } -----------------------------------------------------------
 */

static int own_text(lua_State *L) {
  luaL_tolstring(L, 1, NULL);
  return 1;
}

/* The message for the error at idx: itself where it can travel, as far as can be seen without
 * looking into tables, else its text [-0, +1]. */
static void push_message(lua_State *L, int idx) {
  int type = lua_type(L, idx);
  char text[LPH_TEXT];
  if (type == LUA_TSTRING || type == LUA_TNUMBER || type == LUA_TBOOLEAN ||
      type == LUA_TLIGHTUSERDATA ||
      (type == LUA_TTABLE && lph_table_kind(lph_of(L), L, idx) >= 0)) {
    lua_pushvalue(L, idx);
    return;
  }
  lua_pushcfunction(L, own_text);
  lua_pushvalue(L, idx);
  if (lua_pcall(L, 1, 1, 0) == LUA_OK) return;
  lua_pop(L, 1); /* its __tostring has failed */
  lua_pushlstring(L, text, lph_text(L, idx, text, sizeof text));
}

void lph_make_failure(lua_State *L) {
  int trace = lua_gettop(L), value = trace - 1, made = trace + 1;
  lua_createtable(L, 3, 1);
  lua_pushliteral(L, "error");
  lua_rawseti(L, made, 1);
  push_message(L, value);
  lua_rawseti(L, made, 2);
  lua_pushvalue(L, trace);
  lua_rawseti(L, made, 3);
  lua_pushvalue(L, value);
  lua_rawseti(L, made, 0);
  lph_mark_unyieldable(L, value, made);
  lua_replace(L, value);
  lua_settop(L, value);
}

/* (error) */
static int failure_of(lua_State *L) {
  take_back(L, &values_key);
  take_back(L, &traces_key);
  if (!lua_rawequal(L, 1, 2) || !lua_isstring(L, 3)) {
    lua_pushliteral(L, "");
    lua_replace(L, 3);
  }
  lua_remove(L, 2);
  lph_make_failure(L);
  return 1;
}

void lph_failure(lua_State *L, int status) {
  if (status == LUA_ERRMEM) return;
  lua_pushcfunction(L, failure_of);
  lua_insert(L, -2);
  (void)lua_pcall(L, 1, 1, 0); /* it can only fail for lack of memory, and says so then */
}

void lph_one_line(char *out, size_t size, const char *text) {
  size_t n = 0;
  for (; *text && n + 5 < size; text++) {
    if (*text != '\n') {
      out[n++] = *text;
      continue;
    }
    while (text[1] == '\t' || text[1] == ' ') text++;
    memcpy(out + n, " <- ", 4);
    n += 4;
  }
  out[n] = '\0';
}

static void field_text(lua_State *L, int idx, int field, char *out, size_t size) {
  char text[LPH_TEXT];
  lua_rawgeti(L, idx, field);
  lph_text(L, -1, text, sizeof text);
  lua_pop(L, 1);
  lph_one_line(out, size, text);
}

void lph_log_failure(lph_ctx *ctx, lua_State *L, int idx, int level, const char *process) {
  if (!lua_checkstack(L, 3)) return;
  idx = lua_absindex(L, idx);
  char message[300], trace[700];
  if (!lua_istable(L, idx)) {
    lph_text(L, idx, message, sizeof message);
    ph_logf(ctx->env, level, "%s%s: %s", process ? process : "an error", process ? " crashed" : "",
            message);
    return;
  }
  field_text(L, idx, 2, message, sizeof message);
  field_text(L, idx, 3, trace, sizeof trace);
  ph_logf(ctx->env, level, "%s%s: %s; %s", process ? process : "an error in a callback",
          process ? " crashed" : "", message, trace);
}

/* ---- The way in for callbacks of the core ------------------------------------------------------
 */

int lph_protected(lph_ctx *ctx, lua_CFunction fn, void *arg) {
  lua_State *L = ctx->service;
  if (!lua_checkstack(L, 8)) return PH_ENOMEM;
  lph_task *cur = ctx->cur;
  ctx->cur = &ctx->main_task;
  lua_pushcfunction(L, lph_msgh);
  int base = lua_gettop(L);
  lua_pushcfunction(L, fn);
  lua_pushlightuserdata(L, arg);
  int status = lua_pcall(L, 1, 0, base);
  ctx->cur = cur;
  if (status != LUA_OK && status != LUA_ERRMEM) {
    lph_failure(L, status);
    lph_log_failure(ctx, L, -1, PH_LOG_ERROR, NULL);
  }
  lua_settop(L, base - 1);
  return status == LUA_OK ? 0 : status == LUA_ERRMEM ? PH_ENOMEM : PH_EINVAL;
}
