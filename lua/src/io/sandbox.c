/* The switches with which phub check stops the clock and keeps a program from acting outside. */
#include "io/io.h"

static const char refusal_key = 0;

static int after_refusal(lua_State *L, int, lua_KContext) {
  return luaL_error(L, "effects are forbidden");
}

int lph_refuse_effect(lua_State *L) {
  lua_rawgetp(L, LUA_REGISTRYINDEX, &refusal_key);
  lua_callk(L, 0, 0, 0, after_refusal);
  return after_refusal(L, LUA_OK, 0);
}

/* forbid_effects(refuse): refuse() replaces each later effect. It raises, or waits for ever.
 * nil permits effects again. */
static int forbid_effects(lua_State *L) {
  bool forbids = !lua_isnil(L, 1);
  if (forbids) luaL_checktype(L, 1, LUA_TFUNCTION);
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &refusal_key);
  lph_get(L)->forbids_effects = forbids;
  return 0;
}

/* stop_wall(ms) */
static int stop_wall(lua_State *L) {
  lph_get(L)->stopped_wall = luaL_checkinteger(L, 1);
  return 0;
}

static const luaL_Reg functions[] = {
    {"forbid_effects", forbid_effects}, {"stop_wall", stop_wall}, {NULL, NULL}};

void lph_open_sandbox(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
