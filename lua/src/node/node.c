/* phub.node: the C side of phub/node.lua, which checks and completes the options. */
#include <string.h>

#include "hubs/starter.h"
#include "net/tcp/loop.h"
#include "node/node.h"
#include "values/values.h"

static const char event_key = 0;

/* ---- start ---- */

static uint64_t field_ms(lua_State *L, const char *key) {
  uint64_t ms = 0;
  lua_getfield(L, 1, key);
  if (lph_to_ms(L, -1, &ms) < 0) luaL_error(L, "%s must be milliseconds", key);
  lua_pop(L, 1);
  return ms;
}

static size_t field_size(lua_State *L, const char *key) {
  lua_getfield(L, 1, key);
  size_t n = (size_t)luaL_checkinteger(L, -1);
  lua_pop(L, 1);
  return n;
}

/* the string stays in the table at index 1; NULL when there is none */
static const char *field_text(lua_State *L, const char *key, size_t *n) {
  lua_getfield(L, 1, key);
  const char *s = lua_type(L, -1) == LUA_TSTRING ? lua_tolstring(L, -1, n) : NULL;
  lua_pop(L, 1);
  return s;
}

/* A string, or a list of at most PH_MAX_COOKIES. They stay in the table at index 1. */
static void field_cookies(lua_State *L, ph_cluster_config *c, ph_cookie old[PH_MAX_COOKIES - 1]) {
  c->cookie = field_text(L, "cookie", &c->cookie_len);
  if (!c->cookie) c->cookie = "";
  if (lua_getfield(L, 1, "cookie") == LUA_TTABLE) {
    lua_Integer n = luaL_len(L, -1);
    for (lua_Integer i = 1; i <= n && i <= PH_MAX_COOKIES; i++) {
      ph_cookie k = {0};
      if (lua_rawgeti(L, -1, i) == LUA_TSTRING) k.p = lua_tolstring(L, -1, &k.n);
      lua_pop(L, 1);
      if (!k.p) luaL_error(L, "cookie[%d] must be a string", (int)i);
      if (i > 1) {
        old[c->old_cookie_count++] = k;
      } else {
        c->cookie = k.p;
        c->cookie_len = k.n;
      }
    }
    c->old_cookies = old;
  }
  lua_pop(L, 1);
}

/* tls = { cert, key, ca, required, check_name }, false, or nothing. 0, or an error on the stack. */
static int field_tls(lua_State *L, lph_ctx *ctx) {
  ph_tls_config c = {0};
  char why[PH_TLS_WHY];
  bool given = lua_getfield(L, 1, "tls") == LUA_TTABLE;
  bool is_off = lua_isboolean(L, -1);
  const char *const keys[] = {"cert", "key", "ca"};
  const char **const to[] = {&c.cert, &c.key, &c.ca};
  for (int i = 0; i < 3 && given; i++) {
    if (lua_getfield(L, -1, keys[i]) == LUA_TSTRING) *to[i] = lua_tostring(L, -1);
    if (!*to[i]) return luaL_error(L, "tls.%s must be a string", keys[i]);
    lua_pop(L, 1); /* stays in the table */
  }
  if (given) {
    lua_getfield(L, -1, "required");
    lua_getfield(L, -2, "check_name");
    c.required = lua_toboolean(L, -2);
    c.check_name = lua_toboolean(L, -1);
    lua_pop(L, 2);
  }
  int rc = ph_rt_tls(ctx->rt, is_off ? NULL : &c, why);
  lua_pop(L, 1);
  if (rc == PH_ECONFIG) return lph_error(L, PH_EOPTION, "tls: %s", why);
  return rc < 0 ? lph_error(L, rc, NULL) : 0;
}

static int set_labels(lua_State *L, lph_ctx *ctx) {
  char path[LPH_PATH] = "labels";
  int top = lua_gettop(L), err = 0;
  ph_buf packed;
  ph_buf_init(&packed, lph_env(ctx));
  bool is_table = lua_getfield(L, 1, "labels") == LUA_TTABLE;
  lua_pushnil(L);
  if (is_table && lua_next(L, top + 1)) err = lph_pack(ctx, L, top + 1, &packed, path, sizeof path);
  if (!err) err = ph_node_set_labels(ctx->node, (ph_key){ph_buf_at(&packed), ph_buf_size(&packed)});
  ph_buf_deinit(&packed);
  lua_settop(L, top);
  return err;
}

/* node_start(config): name, listen, advertise, cookie, times, limits; all checked. Without `listen`
 * the node is hidden: it only asks others (core/cluster/hidden.c). */
static int node_start(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_cluster_config c = {0};
  ph_cookie old[PH_MAX_COOKIES - 1];
  size_t n;
  luaL_checktype(L, 1, LUA_TTABLE);
  c.name = field_text(L, "name", &n);
  c.listen = field_text(L, "listen", &n);
  c.advertise = field_text(L, "advertise", &n);
  field_cookies(L, &c, old);
  c.heartbeat_interval = field_ms(L, "heartbeat_interval");
  c.heartbeat_timeout = field_ms(L, "heartbeat_timeout");
  c.stall_timeout = field_ms(L, "stall_timeout");
  c.handshake_timeout = field_ms(L, "handshake_timeout");
  c.max_message = field_size(L, "max_message");
  c.max_queue = field_size(L, "max_queue");
  c.max_unproven = (uint32_t)field_size(L, "max_unproven");
  if (!c.name) return luaL_error(L, "name must be a string");
  int failed = field_tls(L, ctx);
  if (failed) return failed;
  const char *zone = field_text(L, "zone", &n);
  ph_node_set_zone(ctx->node, zone, n);
  ph_loop_max_segment(ph_rt_loop(ctx->rt), (int)field_size(L, "max_segment"));
  int rc = ph_rt_start(ctx->rt, &c);
  if (rc == PH_EIO || rc == PH_EINUSE || rc == PH_EUNREACHABLE || rc == PH_ENOTFOUND)
    return lph_error(L, rc, "cannot listen on %s: %s", c.listen, ph_err_text(rc));
  if (rc < 0) return lph_error(L, rc, NULL);
  ctx->max_message = c.max_message;
  ctx->most_threads = (unsigned)field_size(L, "offload_threads");
  ph_loop_time_slice(ph_rt_loop(ctx->rt), field_ms(L, "time_slice"));
  ctx->unyieldable = PH_MS(field_ms(L, "unyieldable_timeout"));
  if ((rc = set_labels(L, ctx))) {
    ph_rt_node_end(ctx->rt);
    return lph_error(L, rc, NULL);
  }
  rc = lph_signals(ctx);
  if (rc < 0) {
    ph_rt_node_end(ctx->rt);
    return lph_error(L, rc, "signals cannot be handled: %s", ph_err_text(rc));
  }
  lua_pushboolean(L, 1);
  return 1;
}

static int node_started(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_pushboolean(L, ph_rt_started(ctx->rt));
  return 1;
}

/* certificate_expiry() -> the earliest end or 0; and of one that is near: end, subject, is_ca */
static int certificate_expiry(lua_State *L) {
  ph_tls_expiry expiry;
  ph_rt_tls_expiry(lph_get(L)->rt, &expiry);
  lua_pushinteger(L, expiry.earliest);
  if (!expiry.near) return 1;
  lua_pushinteger(L, expiry.near);
  lua_pushstring(L, expiry.subject);
  lua_pushboolean(L, expiry.is_ca);
  return 4;
}

/* node_join(target, ms): dials again and again; hubs hold their first start back for that long */
static int node_join(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const char *target = luaL_checkstring(L, 1);
  int rc = ph_rt_join(ctx->rt, target);
  if (rc == 0) rc = ph_rt_join_wait(ctx->rt, target, lph_check_ms(L, 2, 0));
  if (rc < 0) return lph_error(L, rc, NULL);
  lua_pushboolean(L, 1);
  return 1;
}

/* Do hubs hold their first start back, as nobody of `join` was met yet? */
static int node_joins(lua_State *L) {
  lua_pushboolean(L, ph_rt_joins(lph_get(L)->rt));
  return 1;
}

/* For test clusters: `join` names all other nodes, so none of them has yet to find this one. */
static int node_knows_all(lua_State *L) {
  lph_get(L)->node->found_by = 0;
  return 0;
}

/* ---- what there is ---- */

static int node_self(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const ph_nodeent *e = ph_sys_node_at(ctx->sys, PH_SELF);
  lua_pushlstring(L, e->name, e->name_len);
  return 1;
}

static int node_address(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_pushstring(L, ph_rt_address(ctx->rt)); /* NULL: nil */
  return 1;
}

/* unsorted; Lua sorts */
static int node_list(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_main_turn(ctx, L);
  ph_index_iter it = {0};
  lua_Integer n = 0;
  lua_createtable(L, (int)ph_index_count(&ctx->sys->ups), 0);
  for (ph_nodeent *e; (e = ph_index_next(&ctx->sys->ups, &it));) {
    lua_pushlstring(L, e->name, e->name_len);
    lua_rawseti(L, -2, ++n);
  }
  return 1;
}

/* local_nodes(): a list of { name, address, is_stopped }, for this user on this host; unsorted */
static int local_nodes(lua_State *L) {
  enum { MOST = 64 };
  ph_local_node nodes[MOST];
  size_t n = ph_nodes_here(nodes, MOST);
  lua_createtable(L, (int)n, 0);
  for (size_t i = 0; i < n; i++) {
    lua_createtable(L, 0, 3); /* list node */
    lua_pushstring(L, nodes[i].name);
    lua_setfield(L, -2, "name");
    lua_pushstring(L, nodes[i].address);
    lua_setfield(L, -2, "address");
    lua_pushboolean(L, nodes[i].is_stopped);
    lua_setfield(L, -2, "is_stopped");
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  return 1;
}

/* ---- connect ---- */

static void on_connected(void *p, uint64_t request, int err, const char *, size_t) {
  lph_ctx *ctx = p;
  for (size_t i = 0; i < ctx->nconnects; i++) {
    if (ctx->connects[i].request != request) continue;
    ph_waiter *w = ph_waiter_find(ctx->sys, ctx->connects[i].ref);
    ctx->connects[i] = ctx->connects[--ctx->nconnects];
    if (w) ph_wake(w, err, NULL);
    return;
  }
}

static int room_for_connect(lph_ctx *ctx) {
  if (ctx->nconnects < ctx->connects_cap) return 0;
  size_t cap = ctx->connects_cap ? ctx->connects_cap * 2 : 8;
  void *grown = ph_realloc(ctx->env, ctx->connects, cap * sizeof *ctx->connects);
  if (!grown) return PH_ENOMEM;
  ctx->connects = grown;
  ctx->connects_cap = cap;
  return 0;
}

static const char *why(int err, const char *target) {
  if (err == PH_EMALFORMED) return "what answers is no node";
  if (err != PH_ENOTFOUND) return ph_err_text(err);
  return strchr(target, '@') ? "no such node on this host" : "no such host";
}

static int connected(lua_State *L, int, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  const char *target = lua_tostring(L, 1);
  if (t->err < 0) return lph_error(L, t->err, "%s: %s", target, why(t->err, target));
  lua_pushboolean(L, 1);
  return 1;
}

/* node_connect(target, timeout): the cluster answers at the latest after the timeout */
static int node_connect(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  luaL_checktype(L, 1, LUA_TSTRING);
  const char *target = lua_tostring(L, 1);
  uint64_t request, ms = lph_check_ms(L, 2, 5000);
  lph_task *t = lph_wait_begin(L, ctx);
  int rc = room_for_connect(ctx);
  if (rc == 0) rc = ph_rt_connect(ctx->rt, target, ms, &request);
  if (rc == 0) rc = ph_wait(lph_waiter(t), PH_NEVER);
  if (rc < 0) {
    lph_wait_drop(t);
    return lph_error(L, rc, NULL);
  }
  ctx->connects[ctx->nconnects].request = request;
  ctx->connects[ctx->nconnects++].ref = t->w.obj.ref;
  return lph_wait(L, t, connected);
}

static int node_forget(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *name = luaL_checklstring(L, 1, &n);
  lph_main_turn(ctx, L);
  int rc = ph_node_forget(ctx->node, name, n);
  if (rc == PH_EINVIEW) return lph_error(L, rc, "%s is still connected", name);
  if (rc == PH_ENOCONN) return lph_error(L, rc, "this observer reaches no member: ask a member");
  if (rc < 0) return lph_error(L, rc, NULL);
  lua_pushboolean(L, 1);
  return 1;
}

static int node_disconnect(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  int rc = ph_rt_disconnect(ctx->rt, luaL_checkstring(L, 1));
  if (rc < 0) return lph_error(L, rc, NULL);
  lua_pushboolean(L, 1);
  return 1;
}

/* ---- events ---- */

typedef struct event {
  const char *kind;
  const char *name;
  size_t n;
  bool has_left; /* gracefully */
} event;

static int call_event(lua_State *L) {
  const event *e = lua_touserdata(L, 1);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &event_key) != LUA_TFUNCTION) return 0;
  lua_pushstring(L, e->kind);
  lua_pushlstring(L, e->name, e->n);
  lua_pushboolean(L, e->has_left);
  lua_call(L, 3, 0);
  return 0;
}

static void on_node(void *p, bool up, bool left, const char *name, size_t n) {
  lph_ctx *ctx = p;
  event e = {up ? "nodeup" : "nodedown", name, n, !up && left};
  if (ctx->closing) return;
  (void)lph_protected(ctx, call_event, &e); /* a failure is logged */
}

static void on_replaced(void *p, uint64_t) {
  lph_ctx *ctx = p;
  const ph_nodeent *self = ph_sys_node_at(ctx->sys, PH_SELF);
  event e = {"replaced", self->name, self->name_len, false};
  if (ctx->closing) return;
  (void)lph_protected(ctx, call_event, &e);
}

/* node_events(fn): fn(event, name, has_left) for each nodeup and nodedown, and "replaced" when
 * another process is known by this node's name, from the loop: it must not wait */
static int node_events(lua_State *L) {
  lph_get(L);
  luaL_checktype(L, 1, LUA_TFUNCTION);
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &event_key);
  return 0;
}

/* ---- leave ---- */

/* node_calls() -> the number of calls to other nodes that have no answer yet */
static int node_calls(lua_State *L) {
  lua_pushinteger(L, (lua_Integer)lph_get(L)->sys->calls);
  return 1;
}

/* node_calls_over(late): see ph_node_calls_over */
static int node_calls_over(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_pushboolean(L, ph_node_calls_over(ctx->node, lua_toboolean(L, 1)));
  return 1;
}

static int node_leave(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  int rc = ph_rt_leave(ctx->rt);
  if (rc < 0) return lph_error(L, rc, NULL);
  lua_pushboolean(L, 1);
  return 1;
}

static int node_left(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_pushboolean(L, ph_rt_left(ctx->rt));
  return 1;
}

static int ended(lua_State *L, int, lua_KContext) {
  lua_pushboolean(L, 1);
  return 1;
}

/* Ends the cluster machine: outside the loop's step, so whoever asks waits for that. node.stop and
 * the end of the program may ask at once. */
static int node_end(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_task *t = lph_wait_begin(L, ctx);
  int rc = ph_wait(lph_waiter(t), PH_NEVER);
  if (rc < 0) return lph_error(L, rc, NULL);
  ctx->end_node = true;
  ph_list_push(&ctx->enders, &lph_waiter(t)->blocked);
  lph_main_woken(ctx);
  if (!ctx->driving) ph_rt_wake(ctx->rt);
  return lph_wait(L, t, ended);
}

/* start_function(module, name): the function that a child spec with these names would call, or nil
 * and an error. Raises the error of a module that fails to load. */
static int start_function(lua_State *L) {
  size_t module_len, name_len;
  const char *module = luaL_checklstring(L, 1, &module_len);
  const char *name = luaL_checklstring(L, 2, &name_len);
  char why[LPH_TEXT];
  if (lph_module_forbidden(module, strlen(module))) /* require stops at a zero byte */
    return lph_error(L, PH_ENOMODULE, "the module %s is refused, as in a child spec", module);
  int err = lph_start_push(L, module, module_len, name, name_len, why);
  return err ? lph_error(L, err, "%s", why) : 1;
}

static const luaL_Reg functions[] = {{"node_start", node_start},
                                     {"node_started", node_started},
                                     {"certificate_expiry", certificate_expiry},
                                     {"node_join", node_join},
                                     {"node_joins", node_joins},
                                     {"node_knows_all", node_knows_all},
                                     {"node_self", node_self},
                                     {"node_address", node_address},
                                     {"node_list", node_list},
                                     {"local_nodes", local_nodes},
                                     {"node_connect", node_connect},
                                     {"node_disconnect", node_disconnect},
                                     {"node_forget", node_forget},
                                     {"node_events", node_events},
                                     {"node_calls", node_calls},
                                     {"node_calls_over", node_calls_over},
                                     {"node_leave", node_leave},
                                     {"node_left", node_left},
                                     {"node_end", node_end},
                                     {"start_function", start_function},
                                     {NULL, NULL}};

void lph_open_node(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  ctx->node->on_node = on_node;
  ctx->node->on_node_ctx = ctx;
  ctx->node->on_replaced = on_replaced;
  ctx->node->on_replaced_ctx = ctx;
  ctx->node->on_connected = on_connected;
  ctx->node->on_connected_ctx = ctx;
}
