#include "testing/node.h"

#include <lualib.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "testing/bytecode.h"
#include "testing/meter.h"
#include "testing/trace.h"

static const char inside_key = 0;

enum { LINE_SIZE = 1200 };
enum { EXIT_MS = 100 }; /* longer than any step: what has called os.exit is the last that runs */

static lph_sim_node *self(lua_State *L) {
  return lua_touserdata(L, lua_upvalueindex(1));
}

/* ---- What phub.testing.inside is given ---- */

static int inside_wall(lua_State *L) {
  lua_pushnumber(L, (lua_Number)ph_wall(self(L)->ctx->env) / 1000);
  return 1;
}

static int inside_exit(lua_State *L) {
  lph_sim_node *n = self(L);
  n->exits = true;
  n->exit_code = (int)luaL_checkinteger(L, 1);
  ph_world_spend(n->at.world, n->at.host, PH_MS(EXIT_MS));
  return 0;
}

static int inside_halt(lua_State *L) {
  ph_world_halt(self(L)->at.world);
  return 0;
}

static int inside_log(lua_State *L) {
  self(L)->log(self(L), luaL_checkstring(L, 1));
  return 0;
}

static int inside_set_collecting(lua_State *L) {
  self(L)->collects = lua_toboolean(L, 1);
  return 0;
}

static int inside_trace(lua_State *L) {
  return lph_trace_arguments(L, self(L));
}

static int inside_trace_saves(lua_State *L) {
  lph_trace_saves(self(L));
  return 0;
}

static const luaL_Reg functions[] = {{"wall", inside_wall},
                                     {"exit", inside_exit},
                                     {"halt", inside_halt},
                                     {"log", inside_log},
                                     {"trace", inside_trace},
                                     {"trace_saves", inside_trace_saves},
                                     {"set_collecting", inside_set_collecting},
                                     {NULL, NULL}};

/* ---- Life ---- */

static void step(void *p) {
  lph_sim_node *n = p;
  lph_meter_enter(n);
  lph_arena_refuse(n->arena, n->refused);
  (void)lph_futures_settle(n->ctx);
  ph_rt_step(n->ctx->rt, 0);
  lph_drive_turn(n->ctx);
  lph_arena_refuse(n->arena, 0);
  if (n->collects) lph_arena_collect(n->arena, n->L);
  lph_meter_leave(n);
  if (!n->exits && !lph_drive_ends(n->ctx)) return;
  char line[64];
  snprintf(line, sizeof line, "ends with exit code %d",
           n->exits ? n->exit_code : n->ctx->exit_code);
  n->log(n, line);
  lph_meter_stop(n);
  lua_State *L = n->L;
  n->L = NULL;
  lua_close(L); /* frees the runtime */
  ph_world_crash(n->at.world, n->at.host);
  lph_arena_free(n->arena);
}

/* C functions without upvalues are their addresses, which differ from run to run. With one they are
 * objects, and the order of a table that has them as keys is always the same. */
static void make_objects(lua_State *L, int table) {
  for (lua_pushnil(L); lua_next(L, table); lua_pop(L, 1)) {
    lua_CFunction f = lua_tocfunction(L, -1);
    if (!f || lua_getupvalue(L, -1, 1)) {
      if (f) lua_pop(L, 1);
      continue;
    }
    lua_pushvalue(L, -2);
    lua_pushnil(L);
    lua_pushcclosure(L, f, 1);
    lua_rawset(L, table); /* an existing field: lua_next goes on */
  }
}

static void make_libraries_objects(lua_State *L) {
  lua_getfield(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
  int loaded = lua_gettop(L);
  for (lua_pushnil(L); lua_next(L, loaded); lua_pop(L, 1))
    if (lua_istable(L, -1)) make_objects(L, lua_gettop(L));
  lua_pop(L, 1);
}

/* (node, package.path, package.cpath, cache of bytecode), as pointers */
static int begin(lua_State *L) {
  lph_sim_node *n = lua_touserdata(L, 1);
  luaL_openlibs(L);
  lph_bytecode_use(lua_touserdata(L, 4), L);
  lua_pushlightuserdata(L, &n->at);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &lph_simulated_key);
  lua_getglobal(L, LUA_LOADLIBNAME);
  lua_pushstring(L, lua_touserdata(L, 2));
  lua_setfield(L, -2, "path");
  lua_pushstring(L, lua_touserdata(L, 3));
  lua_setfield(L, -2, "cpath");
  luaL_requiref(L, "phub.core", luaopen_phub_core, 0);
  n->ctx = lph_of(L);
  n->ctx->driving = n->ctx->main; /* the main chunk never waits */
  n->ctx->ran = true;
  make_libraries_objects(L); /* phub has looked for Lua's own functions by now */
  lua_getglobal(L, "require");
  lua_pushliteral(L, "phub.testing.inside");
  lua_call(L, 1, 1);
  lua_newtable(L);
  lua_pushlightuserdata(L, n);
  luaL_setfuncs(L, functions, 1);
  lua_pushlightuserdata(L, n);
  luaL_setfuncs(L, lph_meter_functions, 1);
  lua_pushinteger(L, (lua_Integer)n->seed);
  lua_call(L, 2, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &inside_key);
  return 0;
}

static void *reallocate(void *ctx, void *block, size_t size) {
  const lph_sim_node *n = ctx;
  if (size && n->arena && lph_arena_refuses(n->arena, size)) return NULL;
  if (size) return realloc(block, size);
  free(block);
  return NULL;
}

/* Errors and warnings say so. */
static void write_log(void *ctx, int level, const char *line) {
  static const char *const names[] = {"error", "warn"};
  char text[LINE_SIZE];
  lph_sim_node *n = ctx;
  if (level <= PH_LOG_WARN) snprintf(text, sizeof text, "%s: %s", names[level], line);
  n->log(n, level <= PH_LOG_WARN ? text : line);
}

/* the string stays in `package` */
static void push_path(lua_State *to, lua_State *from, const char *field) {
  lua_getglobal(from, LUA_LOADLIBNAME);
  lua_getfield(from, -1, field);
  const char *s = lua_tostring(from, -1);
  lua_pushlightuserdata(to, (void *)(s ? s : ""));
  lua_pop(from, 2);
}

int lph_sim_begin(lph_sim_node *n, lua_State *L) {
  const char *why;
  lph_bytecode *cache = lph_bytecode_of(L);
  ph_env_real(&n->env);
  n->env.ctx = n;
  n->env.log = write_log;
  n->env.realloc = reallocate;
  n->env.log_level = PH_LOG_DEBUG;
  n->exits = n->paused = false;
  n->collects = true;
  n->refused = 0;
  n->arena = NULL;
  n->ctx = NULL;
  int rc = ph_world_begin(n->at.world, n->at.host, &n->env, step, n);
  if (rc < 0) return rc;
  n->L = lph_arena_state(&n->arena, (uint32_t)n->seed + n->starts++ * 0x9e3779b9, &why);
  if (!n->L) {
    ph_world_crash(n->at.world, n->at.host);
    snprintf(n->why, sizeof n->why, "%s", why);
    return PH_ENOTSUP;
  }
  lua_pushcfunction(n->L, begin);
  lua_pushlightuserdata(n->L, n);
  push_path(n->L, L, "path");
  push_path(n->L, L, "cpath");
  lua_pushlightuserdata(n->L, cache);
  if (lua_pcall(n->L, 4, 0, 0) == LUA_OK) return 0;
  lph_text(n->L, -1, n->why, sizeof n->why);
  lph_sim_kill(n);
  return PH_EINVAL;
}

void lph_sim_kill(lph_sim_node *n) {
  if (!n->L) return;
  lph_meter_stop(n);
  ph_world_crash(n->at.world, n->at.host);
  if (n->ctx) lph_context_end(n->ctx);
  lph_arena_free(n->arena);
  n->L = NULL;
}

/* ---- Calls ---- */

static int pack_all(lph_ctx *ctx, lua_State *L, int first, int count, lph_sim_node *n) {
  int rc = 0;
  ph_buf_reset(&n->values);
  for (int i = 0; i < count && rc == 0; i++) {
    snprintf(n->why, sizeof n->why, "value %d", i + 1);
    rc = lph_pack(ctx, L, first + i, &n->values, n->why, sizeof n->why);
  }
  return rc;
}

/* raises for lack of memory */
static void unpack_all(lph_ctx *ctx, lua_State *L, int count, const lph_sim_node *n) {
  ph_reader r;
  ph_reader_init(&r, ph_buf_at(&n->values), ph_buf_size(&n->values));
  luaL_checkstack(L, count + 8, "too many values");
  for (int i = 0; i < count; i++)
    if (lph_unpack(ctx, L, &r) < 0) lua_pushnil(L);
}

/* (node, name, count) -> number of results, which are packed */
static int call(lua_State *L) {
  lph_sim_node *n = lua_touserdata(L, 1);
  int count = (int)lua_tointeger(L, 3);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &inside_key);
  lua_getfield(L, -1, lua_touserdata(L, 2));
  lua_replace(L, -2);
  int base = lua_gettop(L);
  unpack_all(n->ctx, L, count, n);
  lua_call(L, count, LUA_MULTRET);
  int results = lua_gettop(L) - base + 1;
  int rc = pack_all(n->ctx, L, base, results, n);
  if (rc < 0) return lph_raise(L, rc, "%s", n->why);
  lua_pushinteger(L, results);
  return 1;
}

int lph_sim_call(lph_sim_node *n, lua_State *L, lph_ctx *ctx, const char *name, int count) {
  lua_State *N = n->L;
  int rc = pack_all(ctx, L, lua_gettop(L) - count + 1, count, n);
  if (rc < 0) return rc;
  lua_pushcfunction(N, call);
  lua_pushlightuserdata(N, n);
  lua_pushlightuserdata(N, (void *)name);
  lua_pushinteger(N, count);
  bool ok = lua_pcall(N, 3, 1, 0) == LUA_OK;
  int results = ok ? (int)lua_tointeger(N, -1) : PH_EINVAL;
  if (!ok) lph_text(N, -1, n->why, sizeof n->why);
  lua_pop(N, 1);
  if (ok) unpack_all(ctx, L, results, n);
  return results;
}
