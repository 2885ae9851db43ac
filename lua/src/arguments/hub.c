/* Hubs and child ids as arguments, and the errors that refuse them. */
#include "arguments/arguments.h"
#include "context/context.h"
#include "values/advice.h"

lph_hub *lph_hub_to(lua_State *L, lph_ctx *ctx, int idx) {
  int type = lua_type(L, idx);
  if (type == LUA_TSTRING) {
    size_t n;
    const char *id = lua_tolstring(L, idx, &n);
    ph_hub *h = ph_node_hub(lph_node(ctx), id, n);
    return h ? ph_hub_user(h) : NULL;
  }
  if (type != LUA_TUSERDATA || !lua_getmetatable(L, idx)) return NULL;
  bool is_hub = lua_topointer(L, -1) == ctx->hub_class; /* luaL_testudata would look its name up */
  lua_pop(L, 1);
  lph_hub *hub = lua_touserdata(L, idx);
  return is_hub && hub->h ? hub : NULL;
}

bool lph_hub_is(lua_State *L, int idx) {
  return luaL_testudata(L, idx, LPH_HUB) != NULL;
}

/* `hub.call(id, message)` lacks its first argument, and `phub:call(...)` has one too many. */
static bool lacks_hub(lua_State *L) {
  return !lph_hub_is(L, 1) && !lph_hub_to(L, lph_of(L), 1);
}

void lph_refuse_argument(lua_State *L, int arg, const char *expected) {
  if (!lacks_hub(L)) luaL_typeerror(L, arg, expected);
  const char *got = luaL_getmetafield(L, arg, "__name") == LUA_TSTRING ? lua_tostring(L, -1)
                                                                       : luaL_typename(L, arg);
  luaL_argerror(L, arg,
                lua_pushfstring(L,
                                "%s expected, got %s) (write hub:name(...) with a colon, or "
                                "phub.name(hub, ...) with a dot",
                                expected, got));
}

lph_hub *lph_hub_arg(lua_State *L, lph_ctx *ctx, int arg) {
  lph_main_turn(ctx, L);
  lph_hub *hub = lph_hub_to(L, ctx, arg);
  if (!hub && lua_type(L, arg) != LUA_TSTRING && !lph_hub_is(L, arg))
    lph_refuse_argument(L, arg, "hub or its id");
  return hub;
}

static bool is_child_id(lua_State *L, int idx) {
  size_t n;
  const char *id = lua_type(L, idx) == LUA_TSTRING ? lua_tolstring(L, idx, &n) : NULL;
  ph_node *node = lph_node(lph_of(L));
  for (ph_hub *h = NULL; id && (h = ph_node_hub_next(node, h));)
    if (ph_hub_find(h, id, n)) return true;
  return false;
}

int lph_no_hub(lua_State *L) {
  const lph_hub *ended = luaL_testudata(L, 1, LPH_HUB);
  if (ended) return lph_error(L, PH_ENOTALIVE, "no such hub: %.255s", ended->id);
  lph_error(L, PH_ENOTALIVE, "no such hub: %.255s%s", lua_tostring(L, 1),
            is_child_id(L, 1) ? ". That is a child: call a hub's methods with a colon" : "");
  lph_note_failure(L, PH_ENOTALIVE);
  return 2;
}

int lph_ruined_error(lua_State *L, const char *id) {
  lua_pushnil(L);
  lua_pushfstring(L,
                  "all copies of child %s are damaged. `phub stop %s` gives it up, so that it can "
                  "be restored. Its idempotency keys and receipts go too: a repeated call or cast "
                  "then runs again",
                  id, id);
  lph_push_error_code(L, ph_err_code(PH_ERUINED), lua_tostring(L, -1)); /* nil, message, err */
  lua_remove(L, -2);
  lph_field(L, "id", id);
  return 2;
}

int lph_hub_error(lua_State *L, const lph_hub *hub, int err) {
  const char *why = NULL;
  bool runs = hub && hub->h && !ph_hub_stopping(hub->h);
  int refusal = runs ? ph_hub_state(hub->h, &why) : 0;
  if (!refusal || (err != refusal && err != PH_ENOTALIVE)) return lph_error(L, err, NULL);
  return why ? lph_error(L, refusal, "%s", why) : lph_error(L, refusal, NULL);
}

void lph_hub_push(lua_State *L, lph_hub *hub) {
  lph_slot_push(hub->ctx, L, hub->slot);
}

const char *lph_id_arg(lua_State *L, int arg, size_t *len) {
  if (lua_type(L, arg) != LUA_TSTRING) lph_refuse_argument(L, arg, "string"); /* also a number */
  return lua_tolstring(L, arg, len);
}

void lph_field(lua_State *L, const char *key, const char *value) {
  if (!value) return;
  lua_pushstring(L, value);
  lua_setfield(L, -2, key);
}

int lph_refuse(lua_State *L, int err, const char *key, const char *message) {
  lua_pushnil(L);
  if (key)
    lph_push_error(L, err, "%s: %s: %s", ph_err_text(err), key, message);
  else
    lph_push_error(L, err, "%s: %s", ph_err_text(err), message);
  lph_field(L, "key", key);
  return 2;
}

int lph_resting(lph_ctx *ctx, lua_State *L, lua_CFunction fn) {
  bool runs = lua_gc(L, LUA_GCISRUNNING, 0);
  lph_pushfunction(ctx, L, fn);
  lua_insert(L, 1);
  if (runs) lua_gc(L, LUA_GCSTOP, 0);
  int rc = lua_pcall(L, lua_gettop(L) - 1, LUA_MULTRET, 0);
  if (runs) lua_gc(L, LUA_GCRESTART, 0);
  return rc == LUA_OK ? lua_gettop(L) : lua_error(L);
}
