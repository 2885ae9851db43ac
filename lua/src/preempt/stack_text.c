/* luaL_traceback searches all loaded modules for the name of each function, and phub has hundreds
 * of modules. That would be most of the cost of an error. Here an index gives the module. */
#include "preempt/stack_text.h"

#include "values/loaded.h"

enum { FIRST = 10, LAST = 11 }; /* levels that are shown of a longer stack */
/* Counting more levels takes seconds after a recursion without end, and cannot be preempted. */
enum { DEEP = 10000, FIRST_OF_DEEP = 20 };

static int count_levels(lua_State *co, int from) {
  lua_Debug ar;
  int low = from, high = DEEP; /* the first missing level is in low..high */
  while (low < high) {
    int middle = low + (high - low) / 2;
    if (lua_getstack(co, middle, &ar))
      low = middle + 1;
    else
      high = middle;
  }
  return low - from;
}

/* Pushes the name of the table's field that holds the function, if there is one. */
static bool push_field_name(lua_State *L, int table, int function) {
  if (!lua_istable(L, table)) return false;
  for (lua_pushnil(L); lua_next(L, table); lua_pop(L, 1)) {
    if (!lua_rawequal(L, -1, function) || lua_type(L, -2) != LUA_TSTRING) continue;
    lua_pop(L, 1);
    return true;
  }
  return false;
}

/* The function's name as a global or in a module, which stays on the stack with other values.
 * Globals are searched directly, because programs define them at any time. */
static const char *find_name(lua_State *L, int index, lua_Debug *ar) {
  int function = lua_gettop(L) + 1, loaded = function + 1, globals = function + 2;
  int key = function + 3, module = function + 4;
  lua_getinfo(L, "f", ar);
  lua_getfield(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
  lua_pushliteral(L, LUA_GNAME);
  lua_rawget(L, loaded);
  if (push_field_name(L, globals, function)) return lua_tostring(L, -1);
  lua_pushvalue(L, function);
  if (lua_rawget(L, index) != LUA_TSTRING) return NULL;
  lua_pushvalue(L, key);
  lua_rawget(L, loaded);
  if (lua_rawequal(L, module, function)) return lua_tostring(L, key);
  if (!push_field_name(L, module, function)) return NULL;
  return lua_pushfstring(L, "%s.%s", lua_tostring(L, key), lua_tostring(L, -1));
}

static void push_function(lua_State *L, int index, lua_Debug *ar) {
  int result = lua_gettop(L) + 1;
  const char *name = find_name(L, index, ar);
  if (name)
    lua_pushfstring(L, "function '%s'", name);
  else if (*ar->namewhat)
    lua_pushfstring(L, "%s '%s'", ar->namewhat, ar->name);
  else if (*ar->what == 'm')
    lua_pushliteral(L, "main chunk");
  else if (*ar->what != 'C')
    lua_pushfstring(L, "function <%s:%d>", ar->short_src, ar->linedefined);
  else
    lua_pushliteral(L, "?");
  lua_replace(L, result);
  lua_settop(L, result);
}

static void add_level(luaL_Buffer *b, int index, lua_State *co, int level) {
  lua_State *L = b->L;
  lua_Debug ar;
  lua_getstack(co, level, &ar);
  lua_getinfo(co, "Slnt", &ar);
  if (ar.currentline > 0)
    lua_pushfstring(L, "\n\t%s:%d: in ", ar.short_src, ar.currentline);
  else
    lua_pushfstring(L, "\n\t%s: in ", ar.short_src);
  luaL_addvalue(b);
  push_function(L, index, &ar);
  luaL_addvalue(b);
  if (ar.istailcall) luaL_addstring(b, "\n\t(...tail calls...)");
}

void lph_traceback(lua_State *L, lua_State *co, int level) {
  lua_Debug ar;
  bool is_deep = lua_getstack(co, DEEP, &ar);
  int levels = is_deep ? FIRST_OF_DEEP : count_levels(co, level);
  int skipped = levels > FIRST + 1 + LAST ? levels - FIRST - LAST : 0;
  luaL_checkstack(L, 12, NULL);
  lph_loaded_push(L);
  int index = lua_gettop(L);
  luaL_Buffer b;
  luaL_buffinit(L, &b);
  luaL_addstring(&b, "stack traceback:");
  for (int i = 0; i < levels; i++) {
    if (i == FIRST && skipped) {
      lua_pushfstring(L, "\n\t...\t(skipping %d levels)", skipped);
      luaL_addvalue(&b);
      i += skipped;
    }
    add_level(&b, index, co, level + i);
  }
  if (is_deep) luaL_addstring(&b, "\n\t...\t(more than 10000 levels)");
  luaL_pushresult(&b);
  lua_remove(L, index);
}

/* traceback(level): as debug.traceback(nil, level) */
static int core_traceback(lua_State *L) {
  lua_Integer level = luaL_checkinteger(L, 1);
  luaL_argcheck(L, level >= 0 && level < DEEP, 1, "out of range");
  lph_traceback(L, L, (int)level);
  return 1;
}

const luaL_Reg lph_stack_text_functions[] = {{"traceback", core_traceback}, {NULL, NULL}};
