/* The log of this OS process for Lua: writing to it, reading its last lines, and having them
 * instead of stderr (phub/internal/log.lua). */
#include "base/log.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "hub/host/hub.h"
#include "node/node.h"

static const char reader_key = 0, tagger_key = 0;

static const char *const levels[] = {"error", "warn", "info", "debug", NULL};

static int core_log(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  int level = luaL_checkoption(L, 1, NULL, levels);
  char line[1000];
  const char *text = luaL_checkstring(L, 2);
  lua_settop(L, 3);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &tagger_key) == LUA_TFUNCTION) {
    lua_pushvalue(L, 2);
    lua_pushvalue(L, 1);
    lua_pushvalue(L, 3);
    lua_call(L, 3, 1);
    text = luaL_checkstring(L, -1);
  }
  lph_one_line(line, sizeof line, text);
  ph_logf(ctx->env, level, "%s", line);
  return 0;
}

/* log_is_shown(level): whether lines of the program with that level are to be written */
static int log_is_shown(lua_State *L) {
  const lph_ctx *ctx = lph_get(L);
  int level = luaL_checkoption(L, 1, NULL, levels);
  lua_pushboolean(L, ctx->simulated || level <= ph_log_program_level());
  return 1;
}

/* log_program(level, message, fields): a line of the program, whose fields are a JSON object */
static int log_program(lua_State *L) {
  const lph_ctx *ctx = lph_get(L);
  int level = luaL_checkoption(L, 1, NULL, levels);
  size_t message_len, fields_len;
  const char *message = luaL_checklstring(L, 2, &message_len);
  const char *fields = luaL_checklstring(L, 3, &fields_len);
  char line[PH_LOG_TEXT];
  luaL_argcheck(L, message_len + 1 + fields_len < sizeof line, 2, "a shorter line expected");
  if (ctx->simulated) { /* a test must not take it for a warning of phub's */
    ph_logf(ctx->env, PH_LOG_INFO, "app %s: %s %s", levels[level], message, fields);
    return 0;
  }
  memcpy(line, message, message_len + 1);
  ph_blank_controls(line);
  char *end = line + strlen(line);
  *end++ = PH_LOG_SEPARATOR;
  memcpy(end, fields, fields_len + 1);
  ph_blank_controls(end);
  ctx->env->log(ctx->env->ctx, level, line);
  return 0;
}

/* log_child(pid): the id of the child that this process is; nothing for any other */
static int log_child(lua_State *L) {
  const ph_proc *p = ph_proc_find(lph_get(L)->sys, lph_check_pid(L, 1));
  ph_child_name name;
  if (!p || !ph_child_name_of(p, &name)) return 0;
  lua_pushlstring(L, name.id, name.id_len);
  return 1;
}

/* log_tag_with(fn): log(level, text[, kind]) writes fn(text, level, kind) in place of its text. fn
 * must not wait. */
static int log_tag_with(lua_State *L) {
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &tagger_key);
  return 0;
}

/* log_sign(node): see ph_log_sign */
static int log_sign(lua_State *L) {
  const char *node = luaL_checkstring(L, 1);
  if (!lph_get(L)->simulated) ph_log_sign(node);
  return 0;
}

/* log_text(text): as it would appear in a line of the log */
static int log_text(lua_State *L) {
  char line[PH_LOG_TEXT];
  lph_get(L);
  snprintf(line, sizeof line, "%s", luaL_checkstring(L, 1));
  ph_blank_controls(line);
  lua_pushstring(L, line);
  return 1;
}

/* log_next(after): the first line that is kept after the one of that number, or nil */
static int log_next(lua_State *L) {
  ph_log_line l;
  char stamp[PH_LOG_STAMP];
  lph_get(L);
  if (!ph_log_next((uint64_t)luaL_checkinteger(L, 1), &l)) return 0;
  ph_log_stamp(l.wall, stamp);
  lua_createtable(L, 0, 5);
  lua_pushinteger(L, (lua_Integer)l.number);
  lua_setfield(L, -2, "number");
  lua_pushstring(L, stamp);
  lua_setfield(L, -2, "time");
  lua_pushstring(L, levels[l.level]);
  lua_setfield(L, -2, "level");
  lua_pushstring(L, ph_log_split(&l)); /* nil for a line of phub's */
  lua_setfield(L, -2, "fields");
  lua_pushstring(L, l.text);
  lua_setfield(L, -2, "message");
  if (l.repeats) {
    lua_pushinteger(L, l.repeats);
    lua_setfield(L, -2, "repeated");
  }
  return 1;
}

static int log_last(lua_State *L) {
  lph_get(L);
  lua_pushinteger(L, (lua_Integer)ph_log_last());
  return 1;
}

/* log_read(number): lines up to this one need not go to stderr any more */
static int log_read(lua_State *L) {
  lph_get(L);
  ph_log_read((uint64_t)luaL_checkinteger(L, 1));
  return 0;
}

/* any thread */
static void told(void *p) {
  lph_ctx *ctx = p;
  atomic_store(&ctx->logged, true);
  ph_rt_ready(ctx->rt);
}

static int call_reader(lua_State *L) {
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &reader_key) == LUA_TFUNCTION) lua_call(L, 0, 0);
  return 0;
}

void lph_log_ready(lph_ctx *ctx) {
  if (atomic_load(&ctx->logged) && atomic_exchange(&ctx->logged, false))
    (void)lph_protected(ctx, call_reader, NULL); /* a failure is logged */
}

/* log_to(fn): lines do not go to stderr, and fn() is called from the loop when there are some: it
 * must not wait. log_to(nil): they go to stderr again */
static int log_to(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (ctx->simulated) return 0; /* the node's lines go to the test */
  bool on = !lua_isnoneornil(L, 1);
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &reader_key);
  if (on)
    ph_log_to(told, ctx);
  else
    ph_log_back(ctx);
  return 0;
}

static const luaL_Reg functions[] = {{"log", core_log},
                                     {"log_next", log_next},
                                     {"log_last", log_last},
                                     {"log_read", log_read},
                                     {"log_to", log_to},
                                     {"log_tag_with", log_tag_with},
                                     {"log_text", log_text},
                                     {"log_sign", log_sign},
                                     {"log_is_shown", log_is_shown},
                                     {"log_program", log_program},
                                     {"log_child", log_child},
                                     {NULL, NULL}};

void lph_open_log(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
