/* Partition tolerance strategies written in Lua. */
#include "strategy/own.h"

static int begin(void *self, ph_hub *h) {
  int err = lph_own_begin(self, h);
  return err ? err : ph_host_strategies[PH_PARTITION_TOLERANCE].is.begin(self, h);
}

typedef struct question {
  const char *node;
  bool yes;
} question;

static int give_node(lua_State *L, void *arg) {
  const question *q = arg;
  lua_pushstring(L, q->node);
  return 1;
}

/* nil is false: a function may return nothing. */
static void take_word(lua_State *L, void *arg) {
  int top = lua_gettop(L) - 1;
  if (!lua_isnil(L, top) && !lua_isboolean(L, top)) lph_own_wrong(L, top, "true or false");
  ((question *)arg)->yes = lua_toboolean(L, top);
}

static bool toggle(void *self, ph_hub *, const char *node, bool lost) {
  question q = {node, false};
  lph_method m = {.own = lph_own_of(self),
                  .name = lost ? "toggle_lock" : "toggle_unlock",
                  .give = give_node,
                  .take = take_word,
                  .arg = &q};
  return lph_own_ask(&m) && q.yes;
}

void lph_own_partition(lua_State *, lph_own *o) {
  o->is.begin = begin;
  o->table.partition_tolerance.toggle = toggle;
}

/* set_partitioned(hub, boolean) -> true, or nil, err */
static int set_partitioned(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  luaL_checktype(L, 2, LUA_TBOOLEAN);
  if (!hub) return lph_no_hub(L);
  if (ph_hub_partition(hub->h, lua_toboolean(L, 2)))
    return lph_error(L, PH_ENOTSUP, "the partition tolerance strategy %s decides that",
                     ph_hub_strategy(hub->h, PH_PARTITION_TOLERANCE)->name);
  lua_pushboolean(L, true);
  return 1;
}

const luaL_Reg lph_partition_functions[] = {{"set_partitioned", set_partitioned}, {NULL, NULL}};
