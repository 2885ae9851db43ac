#include "values/describe.h"

#include <stdio.h>

#include "values/values.h"

enum { MAX_NAME = 32, MAX_NAME_WITH_DIGITS = 5, MAX_CAPITALS = 3, MAX_POSITION = 9999 };

static const char shows_values_key = 0, error_quoting_key = 0;

bool lph_shows_values(lua_State *L) {
  if (!lua_checkstack(L, 1)) return false;
  bool is_set = lua_rawgetp(L, LUA_REGISTRYINDEX, &shows_values_key) != LUA_TNIL;
  lua_pop(L, 1);
  return is_set;
}

bool lph_errors_quote(lua_State *L) {
  bool quotes = lph_shows_values(L);
  if (!lph_is_journalled(lph_of(L))) return quotes;
  luaL_checkstack(L, 2, NULL);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &error_quoting_key) == LUA_TFUNCTION) {
    lua_pushboolean(L, quotes);
    lua_call(L, 1, 1);
    quotes = lua_toboolean(L, -1);
  }
  lua_pop(L, 1);
  return quotes;
}

void lph_describe(lua_State *L, int idx, char *out, size_t size) {
  int type = lua_type(L, idx);
  bool is_data =
      type == LUA_TSTRING || type == LUA_TNUMBER || type == LUA_TBOOLEAN || type == LUA_TTABLE;
  bool is_nil_or_id = type == LUA_TNIL || type == LUA_TLIGHTUSERDATA;
  if (is_nil_or_id || (is_data && lph_shows_values(L)))
    lph_show(L, idx, out, size);
  else
    snprintf(out, size, "a %s", lua_typename(L, type));
}

static bool looks_like_field(const char *name, size_t n) {
  int capitals = 0;
  for (size_t i = 0; i < n; i++) {
    bool is_digit = name[i] >= '0' && name[i] <= '9';
    if (is_digit && n > MAX_NAME_WITH_DIGITS) return false; /* line1 and utf8 pass */
    capitals += name[i] >= 'A' && name[i] <= 'Z';
  }
  return n <= MAX_NAME && capitals <= MAX_CAPITALS;
}

bool lph_is_public_name(const char *name, size_t n, bool reveals) {
  return lph_is_name(name, n) && (looks_like_field(name, n) || reveals);
}

static bool looks_like_position(lua_State *L, int idx) {
  if (!lua_isinteger(L, idx)) return false;
  lua_Integer key = lua_tointeger(L, idx);
  return key >= 0 && key <= MAX_POSITION;
}

void lph_describe_step(lua_State *L, int idx, bool reveals, char out[LPH_STEP]) {
  int type = lua_type(L, idx);
  size_t n = 0;
  const char *name = type == LUA_TSTRING ? lua_tolstring(L, idx, &n) : NULL;
  if (name && lph_is_public_name(name, n, reveals)) {
    snprintf(out, LPH_STEP, ".%.64s", name);
    return;
  }
  char key[64] = "...";
  bool is_data = type == LUA_TSTRING || type == LUA_TNUMBER;
  if (type == LUA_TTABLE)
    snprintf(key, sizeof key, "table");
  else if (!is_data || looks_like_position(L, idx) || reveals)
    lph_show(L, idx, key, sizeof key);
  snprintf(out, LPH_STEP, "[%s]", key);
}

/* describe(value) -> text */
static int core_describe(lua_State *L) {
  char text[LPH_TEXT];
  lua_settop(L, 1);
  lph_describe(L, 1, text, sizeof text);
  lua_pushstring(L, text);
  return 1;
}

/* describe_key(key) -> "name", "[3]" or "[...]" */
static int core_describe_key(lua_State *L) {
  char step[LPH_STEP];
  lua_settop(L, 1);
  lph_describe_step(L, 1, lph_shows_values(L), step);
  lua_pushstring(L, step + (step[0] == '.'));
  return 1;
}

/* errors_quote() -> whether an error that a program may catch quotes the wrong value */
static int core_errors_quote(lua_State *L) {
  lua_pushboolean(L, lph_errors_quote(L));
  return 1;
}

/* show_values(): for the rest of this node's life */
static int core_show_values(lua_State *L) {
  lua_pushboolean(L, true);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &shows_values_key);
  return 0;
}

/* set_error_quoting(decide) */
static int core_set_error_quoting(lua_State *L) {
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &error_quoting_key);
  return 0;
}

static const luaL_Reg functions[] = {
    {"describe", core_describe},         {"describe_key", core_describe_key},
    {"errors_quote", core_errors_quote}, {"set_error_quoting", core_set_error_quoting},
    {"show_values", core_show_values},   {NULL, NULL}};

void lph_open_describe(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
