#include "testing/bytecode.h"

#include <lauxlib.h>
#include <lualib.h>
#include <stdio.h>
#include <string.h>

struct lph_bytecode {
  /* Runs no Lua code. Its registry maps each chunk name and path to an entry. NULL: closed. */
  lua_State *compiler;
};

enum { SOURCE = 1, CODE }; /* the fields of an entry */

static const char cache_key = 0;
static const char sources_key = 0; /* in a node: "@" and the path, by the name of the chunk */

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

static int append(lua_State *, const void *piece, size_t size, void *context) {
  dump *to = context;
  if (to->bytes && size) memcpy(to->bytes + to->size, piece, size);
  to->size += size;
  return 0;
}

/* Pushes a userdata with the bytecode of the text at `source`. [-0, +1] */
static void push_compiled(lua_State *L, int source, const char *chunk_name) {
  size_t size;
  const char *text = lua_tolstring(L, source, &size);
  size_t skipped = text[0] == '#' ? strcspn(text, "\n") : 0;
  if (luaL_loadbufferx(L, text + skipped, size - skipped, chunk_name, "t") != LUA_OK) lua_error(L);
  dump measured = {NULL, 0};
  lua_dump(L, append, &measured, false);
  dump code = {lua_newuserdatauv(L, measured.size, 0), 0};
  lua_insert(L, -2); /* code function */
  lua_dump(L, append, &code, false);
  lua_pop(L, 1);
}

/* (file, path, name of the chunk), as pointers -> its bytecode */
static int find_code(lua_State *L) {
  const char *chunk_name = lua_touserdata(L, 3);
  const char *key = lua_pushfstring(L, "%s %s", chunk_name, (const char *)lua_touserdata(L, 2));
  push_contents(L, lua_touserdata(L, 1));
  int source = lua_gettop(L);
  luaL_getsubtable(L, LUA_REGISTRYINDEX, key);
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

/* The last `parts` components of a path. */
static const char *tail_of(const char *path, int parts) {
  for (const char *at = path + strlen(path); at > path; at--)
    if (at[-1] == '/' && --parts == 0) return at;
  return path;
}

/* Pushes the name of a file's chunk. While another file has that name, "./" is put before it. */
static const char *push_chunk_name(lua_State *L, const char *path, int parts) {
  int name = lua_gettop(L) + 1, source = name + 1, sources = name + 2;
  lua_pushfstring(L, "@%s", tail_of(path, parts));
  lua_pushfstring(L, "@%s", path);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &sources_key);
  for (;;) {
    lua_pushvalue(L, name);
    if (lua_rawget(L, sources) == LUA_TNIL || lua_rawequal(L, -1, source)) break;
    lua_pushfstring(L, "@./%s", lua_tostring(L, name) + 1);
    lua_replace(L, name);
    lua_pop(L, 1);
  }
  lua_pushvalue(L, name);
  lua_pushvalue(L, source);
  lua_rawset(L, sources);
  lua_settop(L, name);
  return lua_tostring(L, name);
}

/* True: the file's function is on the top. The path's last `parts` components name the chunk. */
static bool load_cached(const lph_bytecode *cache, lua_State *L, const char *path, int parts) {
  const char *chunk_name = push_chunk_name(L, path, parts);
  lua_State *compiler = cache->compiler;
  FILE *file = compiler ? fopen(path, "rbe") : NULL;
  if (!file) return false;
  lua_pushcfunction(compiler, find_code);
  lua_pushlightuserdata(compiler, file);
  lua_pushlightuserdata(compiler, (void *)path);
  lua_pushlightuserdata(compiler, (void *)chunk_name);
  int status = lua_pcall(compiler, 3, 1, 0);
  fclose(file);
  if (status == LUA_OK)
    status = luaL_loadbufferx(L, lua_touserdata(compiler, -1), lua_rawlen(compiler, -1), path, "b");
  lua_pop(compiler, 1);
  return status == LUA_OK;
}

/* The number of components of the path that lie below the entry of package.path. */
static int count_parts(const char *module, const char *path) {
  int parts = 1;
  const char *last = module;
  for (const char *at = module; *at; at++) {
    if (*at != '.' && *at != '/') continue;
    parts++;
    last = at + 1;
  }
  bool is_folder = strcmp(tail_of(path, 1), "init.lua") == 0 && strcmp(last, "init") != 0;
  return is_folder ? parts + 1 : parts;
}

/* The upvalues of the next three functions. Only `search` has the last two. */
enum { CACHE = 1, ORIGINAL, PACKAGE, SEARCHPATH };

/* Lua's own searcher reports every failure, and loads files that begin with a BOM. */
static int search(lua_State *L) {
  lua_settop(L, 1);
  lua_pushvalue(L, lua_upvalueindex(SEARCHPATH));
  lua_pushvalue(L, 1);
  lua_getfield(L, lua_upvalueindex(PACKAGE), "path");
  lua_call(L, 2, 1); /* name path */
  const char *path = lua_tostring(L, 2);
  const lph_bytecode *cache = lua_touserdata(L, lua_upvalueindex(CACHE));
  if (path && load_cached(cache, L, path, count_parts(luaL_checkstring(L, 1), path))) {
    lua_pushvalue(L, 2);
    return 2;
  }
  lua_pushvalue(L, lua_upvalueindex(ORIGINAL));
  lua_pushvalue(L, 1);
  lua_call(L, 1, 2);
  return 2;
}

/* Runs the replaced function without a new frame, so stack levels and error texts do not change. */
static int call_original(lua_State *L) {
  return lua_tocfunction(L, lua_upvalueindex(ORIGINAL))(L);
}

/* loadfile([path[, mode[, env]]]) */
static int load_file(lua_State *L) {
  enum { PATH = 1, MODE, ENV };
  int count = lua_gettop(L);
  const char *path = luaL_optstring(L, PATH, NULL);
  bool takes_text = strchr(luaL_optstring(L, MODE, "t"), 't') != NULL;
  const lph_bytecode *cache = lua_touserdata(L, lua_upvalueindex(CACHE));
  if (!(path && takes_text && load_cached(cache, L, path, 1))) {
    lua_settop(L, count);
    return call_original(L);
  }
  if (count >= ENV) {
    lua_pushvalue(L, ENV);
    lua_setupvalue(L, -2, 1);
  }
  return 1;
}

/* Replaces the chunk name at the top by "@" and its path, or by nil if that is unknown. */
static void replace_by_path(lua_State *L) {
  size_t size;
  const char *name = lua_tolstring(L, -1, &size);
  bool is_from_test = name && name[0] == '=' && strlen(name) < size; /* see file_names.lua */
  if (is_from_test) {
    lua_pushfstring(L, "@%s/%s", name + strlen(name) + 1, name + 1);
  } else {
    lua_rawgetp(L, LUA_REGISTRYINDEX, &sources_key);
    lua_pushvalue(L, -2);
    lua_rawget(L, -2);
    lua_remove(L, -2);
  }
  lua_remove(L, -2);
}

/* debug.getinfo, with the path as `source` */
static int get_info(lua_State *L) {
  call_original(L);
  int info = lua_gettop(L);
  if (!lua_istable(L, info)) return 1;
  lua_getfield(L, info, "source");
  replace_by_path(L);
  if (!lua_isnil(L, -1)) lua_setfield(L, info, "source");
  lua_settop(L, info);
  return 1;
}

static void replace(lph_bytecode *cache, lua_State *L, const char *library, const char *name,
                    lua_CFunction replacement) {
  lua_getglobal(L, library);
  lua_pushlightuserdata(L, cache);
  lua_getfield(L, -2, name);
  lua_pushcclosure(L, replacement, 2);
  lua_setfield(L, -2, name);
  lua_pop(L, 1);
}

void lph_bytecode_use(lph_bytecode *cache, lua_State *L) {
  enum { FOR_LUA_FILES = 2 };
  lua_newtable(L);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &sources_key);
  replace(cache, L, LUA_GNAME, "loadfile", load_file);
  replace(cache, L, LUA_DBLIBNAME, "getinfo", get_info);
  lua_getglobal(L, LUA_LOADLIBNAME);
  int package = lua_gettop(L);
  lua_getfield(L, package, "searchers");
  int searchers = lua_gettop(L);
  lua_pushlightuserdata(L, cache);
  lua_rawgeti(L, searchers, FOR_LUA_FILES);
  lua_pushvalue(L, package);
  lua_getfield(L, package, "searchpath");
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
