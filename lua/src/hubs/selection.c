#include "hubs/selection.h"

#include <string.h>

#include "context/context.h"
#include "hub/host/listing.h"

static int return_all(lua_State *L, int, lua_KContext) {
  return lua_gettop(L);
}

int lph_selection_call(lua_State *L, const char *name) {
  luaL_checkstack(L, 2, NULL);
  lua_getglobal(L, "require");
  lua_pushliteral(L, "phub.hub.selection");
  lua_call(L, 1, 1);
  lua_getfield(L, -1, name);
  lua_insert(L, 1);
  lua_pop(L, 1);
  lua_callk(L, lua_gettop(L) - 1, LUA_MULTRET, 0, return_all);
  return lua_gettop(L);
}

/* ---- Ids in their order */

enum { MOST_ROWS = 2000, MOST_BYTES = 16 * 1024 };

/* Ids are copied first, because Lua may run a finaliser that changes the hub when it allocates. */
typedef struct batch {
  ph_hub *hub;
  ph_key prefix, tag; /* tag.p NULL: any */
  lua_Integer wanted; /* further ids */
  size_t rows;        /* visited so far */
  size_t len;
  char ids[MOST_BYTES]; /* each follows its length, a size_t */
  size_t last_len;      /* 0: the walk has reached the end of the prefix */
  char last[PH_MAX_ID];
} batch;

static bool visit(void *ctx, const ph_row *r) {
  batch *b = ctx;
  ph_looked child;
  size_t n;
  const char *id = ph_row_id(r, &n);
  if (n < b->prefix.n || memcmp(id, b->prefix.p, b->prefix.n) != 0) return false;
  bool is_live = ph_row_look(b->hub, r, &child);
  if (is_live && (!b->tag.p || ph_row_has_tag(r, b->tag.p, b->tag.n))) {
    memcpy(b->ids + b->len, &n, sizeof n);
    memcpy(b->ids + b->len + sizeof n, id, n);
    b->len += sizeof n + n;
    b->wanted--;
  }
  bool has_room = b->len + sizeof n + PH_MAX_ID <= MOST_BYTES;
  if (++b->rows < MOST_ROWS && b->wanted > 0 && has_room) return true;
  memcpy(b->last, id, n);
  b->last_len = n;
  return false;
}

/* sorted_ids(hub, after, prefix, count[, tag]) -> up to `count` ids with that prefix and tag, and
 * the `after` of the next batch unless this is the last. It ends at the first id without the
 * prefix, so no such id may lie between `after` and the prefix. */
static int sorted_ids(lua_State *L) {
  batch b = {.wanted = luaL_checkinteger(L, 4)};
  ph_key after;
  after.p = luaL_checklstring(L, 2, &after.n);
  b.prefix.p = luaL_checklstring(L, 3, &b.prefix.n);
  b.tag.p = luaL_optlstring(L, 5, NULL, &b.tag.n);
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  if (!hub) return lph_no_hub(L);
  b.hub = hub->h;
  int err = ph_hub_walk(b.hub, after, visit, &b);
  if (err && err != PH_EAGAIN) return lph_error(L, err, NULL);
  lua_newtable(L);
  lua_Integer count = 0;
  for (size_t at = 0, n; at < b.len; at += sizeof n + n) {
    memcpy(&n, b.ids + at, sizeof n);
    lua_pushlstring(L, b.ids + at + sizeof n, n);
    lua_rawseti(L, -2, ++count);
  }
  if (err)
    lua_pushvalue(L, 2);
  else if (b.last_len)
    lua_pushlstring(L, b.last, b.last_len);
  else
    lua_pushnil(L);
  return 2;
}

/* hub_has_met(hub) -> boolean, see ph_hub_has_met; or nil, err */
static int hub_has_met(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  if (!hub) return lph_no_hub(L);
  lua_pushboolean(L, ph_hub_has_met(hub->h));
  return 1;
}

/* is_journalled() -> true in a callback of an exactly_once child */
static int is_journalled(lua_State *L) {
  lua_pushboolean(L, lph_is_journalled(lph_get(L)));
  return 1;
}

const luaL_Reg lph_selection_functions[] = {{"sorted_ids", sorted_ids},
                                            {"hub_has_met", hub_has_met},
                                            {"is_journalled", is_journalled},
                                            {NULL, NULL}};
