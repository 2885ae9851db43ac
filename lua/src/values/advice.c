#include "values/advice.h"

#include <string.h>

#include "base/index.h"
#include "context/context.h"

static const char rules_key = 0, judged_key = 0;

/* A failure that the rules have seen. They decide by the same facts, so forgetting one costs only
 * time. Addresses stay out of the hash, or simulated nodes would not repeat their runs exactly. */
typedef struct judged {
  uint64_t hash; /* of the caller's file and line, and the error */
  lua_CFunction callee;
} judged;

enum { JUDGED_COUNT = 256 };

/* stack: the rule's name as light userdata, its arguments */
static int call_rule(lua_State *L) {
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &rules_key) != LUA_TTABLE) return 0;
  lua_getfield(L, -1, lua_touserdata(L, 1));
  lua_replace(L, 1);
  lua_pop(L, 1);
  lua_call(L, lua_gettop(L) - 1, 1);
  return 1;
}

void lph_consult(lua_State *L, const char *rule, int nargs) {
  int base = lua_gettop(L) - nargs;
  if (lua_status(L) == LUA_OK && lua_checkstack(L, 2) && !lph_of(L)->closing) {
    lua_pushcfunction(L, call_rule);
    lua_pushlightuserdata(L, (void *)(uintptr_t)rule);
    lua_rotate(L, base + 1, 2);
    if (lua_pcall(L, nargs + 1, 1, 0) == LUA_OK) return;
  }
  lua_settop(L, base);
  lua_pushnil(L);
}

void lph_advise(lua_State *L, const char *rule, int nargs) {
  lph_consult(L, rule, nargs);
  lua_pop(L, 1);
}

/* False if no Lua code has called the running function, directly or through pcall. */
static bool describe_failure(lua_State *L, int err, judged *out) {
  lua_Debug ar;
  if (!lua_getstack(L, 0, &ar)) return false;
  lua_getinfo(L, "f", &ar);
  out->callee = lua_tocfunction(L, -1);
  lua_pop(L, 1);
  for (int level = 1; level <= 2 && lua_getstack(L, level, &ar); level++) {
    lua_getinfo(L, "Sl", &ar);
    if (ar.currentline <= 0) continue;
    uint64_t seed = (uint64_t)ar.currentline << 32 | (uint32_t)err;
    out->hash = ph_hash(ar.short_src, strlen(ar.short_src), seed);
    return true;
  }
  return false;
}

void lph_note_failure(lua_State *L, int err) {
  const lph_ctx *ctx = lph_of(L);
  judged failure;
  if (ctx->leaves) return; /* receivers go away while the program ends */
  if (!lua_checkstack(L, 2) || !describe_failure(L, err, &failure)) return;
  lua_rawgetp(L, LUA_REGISTRYINDEX, &judged_key);
  judged *all = lua_touserdata(L, -1), *entry = all ? &all[failure.hash % JUDGED_COUNT] : NULL;
  if (!entry || (entry->hash == failure.hash && entry->callee == failure.callee)) {
    lua_pop(L, 1);
    return;
  }
  lua_pushvalue(L, -2);
  lph_consult(L, "failed", 1);
  /* In a callback with exactly_once, one line of phub's serves many of the program's. */
  if (lua_toboolean(L, -1) && !lph_is_intercepted(ctx)) *entry = failure;
  lua_pop(L, 2);
}

static int call_first_argument(lua_State *L) {
  lua_call(L, lua_gettop(L) - 1, LUA_MULTRET);
  return lua_gettop(L);
}

/* The additional frame puts the calling Lua code out of the reach of describe_failure. */
void lph_call_without_advice(lua_State *L, int nargs, int nresults) {
  lua_pushcfunction(L, call_first_argument);
  lua_insert(L, -nargs - 2);
  lua_call(L, nargs + 1, nresults);
}

/* set_advice(rules): a copy of phub that is loaded later warns afresh */
static int set_advice(lua_State *L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 1);
  size_t size = JUDGED_COUNT * sizeof(judged);
  memset(lua_newuserdatauv(L, size, 0), 0, size);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &judged_key);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &rules_key);
  return 0;
}

void lph_open_advice(lph_ctx *ctx, lua_State *L) {
  static const luaL_Reg functions[] = {{"set_advice", set_advice}, {NULL, NULL}};
  lph_setfuncs(ctx, L, functions);
}
