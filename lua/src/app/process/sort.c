#include "app/process/sort.h"

#include <limits.h>
#include <string.h>

#include "process/once.h"

/* A merge sort of the places of the elements, which are copied first. An error therefore leaves the
 * list unchanged. Journals depend on the result, also with a comparator that is no strict order, so
 * the sequence of comparisons must not change. */

enum { LIST = 1, COMPARATOR, ELEMENTS }; /* the stack */
enum { CONTEXT = 1, FORMER };            /* upvalues */

static bool is_before(lua_State *L, int a, int b) {
  bool has_comparator = !lua_isnil(L, COMPARATOR);
  if (has_comparator) lua_pushvalue(L, COMPARATOR);
  lua_rawgeti(L, ELEMENTS, a);
  lua_rawgeti(L, ELEMENTS, b);
  if (has_comparator) lua_call(L, 2, 1);
  bool result = has_comparator ? lua_toboolean(L, -1) : lua_compare(L, -2, -1, LUA_OPLT);
  lua_pop(L, has_comparator ? 1 : 2);
  return result;
}

/* `spare` has room for half of the places. */
static void sort_places(lua_State *L, int *places, int *spare, int count) {
  if (count < 2) return;
  int half = count / 2;
  sort_places(L, places, spare, half);
  sort_places(L, places + half, spare, count - half);
  if (count > 2 && !is_before(L, places[half], places[half - 1])) return;
  memcpy(spare, places, (size_t)half * sizeof *places);
  for (int left = 0, right = half, to = 0; left < half; to++) {
    bool takes_right = right < count && is_before(L, places[right], spare[left]);
    places[to] = takes_right ? places[right++] : spare[left++];
  }
}

static int stable_sort(lua_State *L) {
  if (!lua_isuserdata(L, LIST)) luaL_checktype(L, LIST, LUA_TTABLE);
  lua_Integer length = luaL_len(L, LIST);
  if (length < 2) return 0;
  luaL_argcheck(L, length < INT_MAX, LIST, "array too big");
  if (!lua_isnoneornil(L, COMPARATOR)) luaL_checktype(L, COMPARATOR, LUA_TFUNCTION);
  int count = (int)length;
  lua_settop(L, COMPARATOR);
  lua_createtable(L, count, 0);
  int *places = lua_newuserdatauv(L, ((size_t)count + (size_t)count / 2) * sizeof *places, 0);
  for (int i = 0; i < count; i++) {
    places[i] = i + 1;
    lua_geti(L, LIST, i + 1);
    lua_rawseti(L, ELEMENTS, i + 1);
  }
  sort_places(L, places, places + count, count);
  for (int i = 0; i < count; i++) {
    lua_rawgeti(L, ELEMENTS, places[i]);
    lua_seti(L, LIST, i + 1);
  }
  return 0;
}

/* Lua's own function runs in this frame, so that its errors name the caller's line. */
static int sort(lua_State *L) {
  const lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(CONTEXT));
  return lph_is_ordered(ctx) ? stable_sort(L) : lua_tocfunction(L, lua_upvalueindex(FORMER))(L);
}

/* Lua's own is a C function without upvalues. One that the program has installed stays. */
void lph_sort_open(lph_ctx *ctx, lua_State *L) {
  int top = lua_gettop(L);
  lua_getfield(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
  if (lua_istable(L, -1) && lua_getfield(L, -1, "table") == LUA_TTABLE) {
    lua_pushlightuserdata(L, ctx);
    lua_getfield(L, -2, "sort");
    if (lua_iscfunction(L, -1) && !lua_getupvalue(L, -1, 1)) {
      lua_pushcclosure(L, sort, FORMER);
      lua_setfield(L, -2, "sort");
    }
  }
  lua_settop(L, top);
}
