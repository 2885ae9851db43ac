/* The option child_mapping of a start, { [child id] = { node names } }: on which nodes its children
 * are to run. Hubs with the strategy `guided` need it, others refuse it. */
#include <string.h>

#include "arguments/arguments.h"
#include "hub/host/strategy.h"

static const char name[] = "child_mapping";

/* nil, and an error about the child with the id at idx */
static int refuse(lua_State *L, int err, int idx, const char *message) {
  char child[100], text[300];
  lph_text(L, idx, child, sizeof child);
  snprintf(text, sizeof text, "%s; child %s", message, child);
  lua_pushvalue(L, idx);
  int id = lua_gettop(L), n = lph_refuse(L, err, name, text);
  lua_pushvalue(L, id);
  lua_setfield(L, -2, "id");
  return n;
}

int lph_mapping_check(lua_State *L, ph_hub *h, const lph_options *o) {
  if (!ph_hub_is_guided(h))
    return o->child_mapping ? lph_refuse(L, PH_EOPTION, name, "only guided hubs take it") : 0;
  return o->child_mapping ? 0 : lph_refuse(L, PH_ENOMAPPING, name, "missing");
}

/* The name on the top, number i of the list at idx. NULL: it is right. */
static const char *wrong_node(lua_State *L, ph_hub *h, int idx, lua_Integer i, char *text,
                              size_t size) {
  size_t n;
  const char *node = lua_type(L, -1) == LUA_TSTRING ? lua_tolstring(L, -1, &n) : NULL;
  if (!node) return "a list of node names expected";
  if (!ph_hub_has_node(h, node, n)) {
    char shown[100];
    lph_text(L, -1, shown, sizeof shown);
    snprintf(text, size, "the hub runs no children on node %s", shown);
    return text;
  }
  for (lua_Integer k = 1; k < i; k++) {
    lua_rawgeti(L, idx, k);
    bool same = lua_rawequal(L, -1, -2);
    lua_pop(L, 1);
    if (same) return "a node is named twice";
  }
  return NULL;
}

int lph_mapping_pack(lua_State *L, ph_hub *h, int from, ph_buf *out) {
  char text[160];
  int top = lua_gettop(L), id = top + 1, list = top + 2;
  ph_buf_reset(out);
  if (ph_hub_partitioned(h)) return lph_error(L, PH_EPARTITIONED, NULL); /* it has no nodes */
  if (!lua_istable(L, top)) return 0;                                    /* refused as a spec */
  luaL_checkstack(L, 12, name);
  lua_pushliteral(L, "id");
  if (lua_rawget(L, top) != LUA_TSTRING) {
    lua_settop(L, top);
    return 0;
  }
  lua_pushvalue(L, id);
  if (lua_rawget(L, from) == LUA_TNIL) return refuse(L, PH_EOTHERIDS, id, "no nodes are given");
  size_t n = lua_istable(L, list) ? lua_rawlen(L, list) : 0, want = ph_hub_factor(h);
  if (n == 0) return refuse(L, PH_EBADMAPPING, id, "a list of node names expected");
  if (n <= UINT16_MAX) ph_w_array(out, (uint32_t)n);
  for (size_t i = 1; i <= n && i <= UINT16_MAX; i++) {
    size_t len;
    lua_rawgeti(L, list, (lua_Integer)i);
    const char *message = wrong_node(L, h, list, (lua_Integer)i, text, sizeof text);
    if (message) return refuse(L, PH_EBADMAPPING, id, message);
    const char *node = lua_tolstring(L, -1, &len);
    ph_w_str(out, node, len);
    lua_pop(L, 1);
  }
  if (!ph_hub_fits_factor(h, n)) {
    snprintf(text, sizeof text, "%zu nodes are given, and it is to have %zu instances", n, want);
    return refuse(L, PH_EOTHERCOUNT, id, text);
  }
  lua_settop(L, top);
  return out->oom ? lph_error(L, PH_ENOMEM, NULL) : 0;
}
