#include "testing/bytecode.h"

#include <lauxlib.h>
#include <lualib.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

struct lph_bytecode {
  /* Runs no Lua code. Its registry maps each chunk name to an entry. NULL: closed. */
  lua_State *compiler;
};

enum { SOURCE = 1, CODE }; /* the fields of an entry */

static const char cache_key = 0;

/* ---- In the compiler's state ---- */

static void push_contents(lua_State *L, FILE *file) {
  luaL_Buffer text;
  luaL_buffinit(L, &text);
  while (!feof(file)) {
    size_t size = fread(luaL_prepbuffsize(&text, BUFSIZ), 1, BUFSIZ, file);
    if (ferror(file)) luaL_error(L, "the file cannot be read");
    luaL_addsize(&text, size);
  }
  luaL_pushresult(&text);
}

typedef struct dump {
  char *bytes; /* NULL: only the size is wanted */
  size_t size;
} dump;

static int append(lua_State *L, const void *piece, size_t size, void *context) {
  (void)L;
  dump *to = context;
  if (to->bytes && size) memcpy(to->bytes + to->size, piece, size);
  to->size += size;
  return 0;
}

/* Pushes a userdata with the bytecode of the text at `source`. [-0, +1] */
static void push_compiled(lua_State *L, int source, const char *chunk_name) {
  size_t size;
  const char *text = lua_tolstring(L, source, &size);
  if (luaL_loadbufferx(L, text, size, chunk_name, "t") != LUA_OK) lua_error(L);
  dump measured = {NULL, 0};
  lua_dump(L, append, &measured, false);
  dump code = {lua_newuserdatauv(L, measured.size, 0), 0};
  lua_insert(L, -2); /* code function */
  lua_dump(L, append, &code, false);
  lua_pop(L, 1);
}

/* (file, path), as pointers -> its bytecode */
static int find_code(lua_State *L) {
  const char *chunk_name = lua_pushfstring(L, "@%s", (const char *)lua_touserdata(L, 2));
  push_contents(L, lua_touserdata(L, 1));
  int source = lua_gettop(L);
  luaL_getsubtable(L, LUA_REGISTRYINDEX, chunk_name);
  int entry = lua_gettop(L);
  lua_rawgeti(L, entry, SOURCE);
  if (!lua_rawequal(L, -1, source)) {
    push_compiled(L, source, chunk_name);
    lua_rawseti(L, entry, CODE);
    lua_pushvalue(L, source);
    lua_rawseti(L, entry, SOURCE);
  }
  lua_rawgeti(L, entry, CODE);
  return 1;
}

/* ---- In a node's state ---- */

/* True: has pushed the file's function. */
static bool load_cached(const lph_bytecode *cache, lua_State *L, const char *path) {
  lua_State *compiler = cache->compiler;
  FILE *file = compiler ? fopen(path, "rbe") : NULL;
  if (!file) return false;
  lua_pushcfunction(compiler, find_code);
  lua_pushlightuserdata(compiler, file);
  lua_pushlightuserdata(compiler, (void *)path);
  int status = lua_pcall(compiler, 2, 1, 0);
  fclose(file);
  if (status == LUA_OK)
    status = luaL_loadbufferx(L, lua_touserdata(compiler, -1), lua_rawlen(compiler, -1), path, "b");
  lua_pop(compiler, 1);
  return status == LUA_OK;
}

enum { CACHE = 1, PACKAGE, SEARCHPATH, LUA_SEARCHER }; /* the upvalues of `search` */

/* Lua's own searcher reports every failure, and loads files that begin with a BOM or with `#`. */
static int search(lua_State *L) {
  lua_settop(L, 1);
  lua_pushvalue(L, lua_upvalueindex(SEARCHPATH));
  lua_pushvalue(L, 1);
  lua_getfield(L, lua_upvalueindex(PACKAGE), "path");
  lua_call(L, 2, 1); /* name path */
  const char *path = lua_tostring(L, 2);
  if (path && load_cached(lua_touserdata(L, lua_upvalueindex(CACHE)), L, path)) {
    lua_pushvalue(L, 2);
    return 2;
  }
  lua_pushvalue(L, lua_upvalueindex(LUA_SEARCHER));
  lua_pushvalue(L, 1);
  lua_call(L, 1, 2);
  return 2;
}

void lph_bytecode_use(lph_bytecode *cache, lua_State *L) {
  enum { FOR_LUA_FILES = 2 };
  lua_getglobal(L, LUA_LOADLIBNAME);
  int package = lua_gettop(L);
  lua_getfield(L, package, "searchers");
  int searchers = lua_gettop(L);
  lua_pushlightuserdata(L, cache);
  lua_pushvalue(L, package);
  lua_getfield(L, package, "searchpath");
  lua_rawgeti(L, searchers, FOR_LUA_FILES);
  lua_pushcclosure(L, search, 4);
  lua_rawseti(L, searchers, FOR_LUA_FILES);
  lua_pop(L, 2);
}

/* ---- In the test's state ---- */

static int close_cache(lua_State *L) {
  lph_bytecode *cache = lua_touserdata(L, 1);
  if (cache->compiler) lua_close(cache->compiler);
  cache->compiler = NULL;
  return 0;
}

lph_bytecode *lph_bytecode_of(lua_State *L) {
  lua_rawgetp(L, LUA_REGISTRYINDEX, &cache_key);
  lph_bytecode *cache = lua_touserdata(L, -1);
  lua_pop(L, 1);
  if (cache) return cache;
  cache = lua_newuserdatauv(L, sizeof *cache, 0);
  cache->compiler = NULL;
  lua_newtable(L);
  lua_pushcfunction(L, close_cache);
  lua_setfield(L, -2, "__gc");
  lua_setmetatable(L, -2);
  cache->compiler = luaL_newstate();
  if (!cache->compiler) luaL_error(L, "not enough memory");
  lua_rawsetp(L, LUA_REGISTRYINDEX, &cache_key);
  return cache;
}
