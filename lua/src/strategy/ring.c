/* Rings of nodes, for strategies in Lua that choose among some of a hub's nodes. */
#include "strategy/strategy.h"

#define RING "phub.ring"
enum { SPARE = 3 }; /* further nodes of a child, that may be asked if the first cannot start it */

static int ring_gc(lua_State *L) {
  ph_ring_deinit(luaL_checkudata(L, 1, RING));
  return 0;
}

static void read_names(lua_State *L, int idx, ph_ring_node *out, size_t n) {
  for (size_t i = 0; i < n; i++) {
    lua_rawgeti(L, idx, (lua_Integer)i + 1);
    if (lua_type(L, -1) != LUA_TSTRING) luaL_error(L, "nodes are a list of names");
    out[i] = (ph_ring_node){lua_tostring(L, -1), NULL};
    lua_pop(L, 1); /* the list keeps it */
  }
}

static ph_ring *push_new_ring(lua_State *L) {
  ph_ring *r = lua_newuserdatauv(L, sizeof *r, 0);
  ph_ring_init(r, lph_env(lph_get(L)));
  if (luaL_newmetatable(L, RING)) {
    lua_pushcfunction(L, ring_gc);
    lua_setfield(L, -2, "__gc");
  }
  lua_setmetatable(L, -2);
  return r;
}

/* ring(nodes, ring?) -> that ring or a new one, with these names */
static int ring(lua_State *L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 2);
  size_t n = lua_rawlen(L, 1);
  ph_ring_node *nodes = lua_newuserdatauv(L, (n + 1) * sizeof *nodes, 0);
  read_names(L, 1, nodes, n);
  lua_pushvalue(L, 2);
  ph_ring *r = lua_isnil(L, 2) ? push_new_ring(L) : luaL_checkudata(L, 2, RING);
  return ph_ring_set(r, nodes, n) ? lph_error(L, PH_ENOMEM, NULL) : 1;
}

typedef struct candidate { /* ph_ring_node.user */
  const char *name;
  bool is_listed;
  lua_Integer taken_for; /* the position of the last id that has got this node */
} candidate;

static bool is_free(const void *position, const void *node) {
  const candidate *c = node;
  return c->is_listed && c->taken_for != *(const lua_Integer *)position;
}

/* Pushes the candidates, and returns how many the list at `idx` names. */
static size_t push_candidates(lua_State *L, const ph_ring *r, int idx) {
  candidate *all = lua_newuserdatauv(L, (r->node_count + 1) * sizeof *all, 0);
  for (size_t i = 0; i < r->node_count; i++) {
    all[i] = (candidate){.name = r->nodes[i].name};
    r->nodes[i].user = &all[i];
  }
  size_t count = 0, len;
  for (lua_Integer i = 1; lua_rawgeti(L, idx, i) == LUA_TSTRING; i++) {
    const char *name = lua_tolstring(L, -1, &len);
    candidate *c = ph_ring_named(r, name, len);
    if (c && !c->is_listed) count++;
    if (c) c->is_listed = true;
    lua_pop(L, 1);
  }
  lua_pop(L, 1);
  return count;
}

/* ring_places(ring, ids, instances, nodes) -> { [id] = { names } }, as on a ring of only those of
 * its nodes */
static int ring_places(lua_State *L) {
  const ph_ring *r = luaL_checkudata(L, 1, RING);
  luaL_checktype(L, 2, LUA_TTABLE);
  luaL_checktype(L, 4, LUA_TTABLE);
  size_t most = (size_t)luaL_checkinteger(L, 3) + SPARE, len;
  size_t listed = push_candidates(L, r, 4);
  if (most > listed) most = listed;
  lua_newtable(L);
  for (lua_Integer i = 1; lua_rawgeti(L, 2, i) == LUA_TSTRING; i++) {
    const char *id = lua_tolstring(L, -1, &len);
    uint64_t hash = ph_ring_hash(id, len);
    lua_createtable(L, (int)most, 0);
    for (size_t k = 0; k < most; k++) {
      candidate *c = ph_ring_seek(r, hash, is_free, &i);
      c->taken_for = i;
      lua_pushstring(L, c->name);
      lua_rawseti(L, -2, (lua_Integer)k + 1);
    }
    lua_rawset(L, -3);
  }
  lua_pop(L, 1);
  return 1;
}

const luaL_Reg lph_ring_functions[] = {{"ring", ring}, {"ring_places", ring_places}, {NULL, NULL}};
