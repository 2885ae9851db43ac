/* Calls of handlers, for the hooks of a hub.
 *
 * lua/phub/hub/hook_handlers.lua keeps the handlers: by key a list, the first one to be called
 * first, of { id =, key =, call = function(data) }. A list is never changed, only replaced. Each
 * handler runs on a coroutine of its own, in the name of the hub: one that waits goes on by itself,
 * and one that raises is logged.
 *
 * The event goes on when each handler has returned or waits: children start, for instance. So no
 * handler is preempted before its first wait. */
#include <stdlib.h>
#include <string.h>

#include "process/lsched.h"

#include "hubs/hubs.h"

static const char ALTER[] = "child_data_alter_hook"; /* its handlers change children to start */

typedef struct dispatch {
  lph_ctx *ctx;
  lph_hub *hub;
  const char *key;
  uint32_t handlers; /* the slot of their list; 0: there are none */
  lua_Integer count, at;
  uint32_t value; /* the slot of the data, ... */
  const uint8_t *data;
  size_t len; /* ... or the data, packed */
} dispatch;

typedef struct run { /* of one handler */
  lph_ctx *ctx;
  const dispatch *of; /* good until it is called */
  uint32_t handler;   /* its slot */
} run;

static int prepare(lua_State *L) {
  run *r = lua_touserdata(L, 1);
  const dispatch *d = r->of;
  lph_keep_slice(r->ctx);
  lph_slot_push(r->ctx, L, d->handlers);
  lua_rawgeti(L, -1, d->at);
  lua_getfield(L, -1, "call");
  lua_insert(L, -2);
  r->handler = lph_slot_new(r->ctx, L);
  if (d->value) {
    lph_slot_push(r->ctx, L, d->value);
    return 2;
  }
  ph_reader in;
  ph_reader_init(&in, d->data, d->len);
  if (lph_unpack(r->ctx, L, &in)) lua_pushnil(L);
  return 2;
}

/* the handler and its error [-0, +2] */
static void log_failure(lph_ctx *ctx, lua_State *L, int handler, int err) {
  char why[LPH_TEXT], id[100];
  lph_reason_text(L, err, why, sizeof why);
  handler = lua_absindex(L, handler);
  lua_getfield(L, handler, "key");
  lua_getfield(L, handler, "id");
  lph_text(L, -1, id, sizeof id);
  ph_logf(ctx->env, PH_LOG_ERROR, "%s: the handler %s has failed: %s", lua_tostring(L, -2), id,
          why);
}

/* A handler that has called process.exit has a reason instead of an error. */
static void ended(lph_ctx *ctx, void *arg, lua_State *L, int status, int n) {
  run r = *(run *)arg;
  ph_free(ctx->env, arg);
  if (!L || !r.handler) return;
  if (status == LPH_FAILED && n == 1 && lua_istable(L, 1)) {
    lph_slot_push(ctx, L, r.handler);
    log_failure(ctx, L, -1, 1);
  }
  lph_slot_drop(ctx, r.handler);
}

static void call_handlers(dispatch *d) {
  lph_ctx *ctx = d->ctx;
  for (d->at = 1; d->at <= d->count; d->at++) {
    run *r = ph_zalloc(ctx->env, sizeof *r);
    if (r) *r = (run){.ctx = ctx, .of = d};
    if (r && lph_start(ctx, ph_hub_pid(d->hub->h), prepare, r, ended, NULL) == 0) continue;
    ph_free(ctx->env, r);
    ph_logf(ctx->env, PH_LOG_ERROR, "hub %s: a handler of %s could not be called", d->hub->id,
            d->key);
  }
}

/* d->handlers: of the hub's table */
static int find(lua_State *L) {
  dispatch *d = lua_touserdata(L, 1);
  lph_slot_push(d->ctx, L, d->hub->hooks);
  if (lua_getfield(L, -1, d->key) != LUA_TTABLE) return 0;
  d->count = (lua_Integer)lua_rawlen(L, -1);
  d->handlers = lph_slot_new(d->ctx, L);
  return 0;
}

void lph_hook_event(void *arg, ph_hub *h, uint32_t type, const uint8_t *data, size_t len) {
  lph_ctx *ctx = arg;
  dispatch d = {
      .ctx = ctx, .hub = ph_hub_user(h), .key = ph_event_key(type), .data = data, .len = len};
  if (lph_closing(ctx) || !d.hub || !d.hub->hooks) return;
  if (lph_protected(ctx, find, &d) || !d.handlers) return;
  call_handlers(&d);
  lph_slot_drop(ctx, d.handlers);
}

/* ---- For hook_handlers.lua --------------------------------------------------------------------
 */

void lph_hooks_set(lua_State *L, lph_hub *hub) {
  const char *key;
  uint32_t wanted = 0; /* a bit for each type of event */
  hub->alters = lua_getfield(L, -1, ALTER) == LUA_TTABLE;
  lua_pop(L, 1);
  for (uint32_t type = 0; (key = ph_event_key(type)); type++) {
    if (lua_getfield(L, -1, key) == LUA_TTABLE && lua_rawlen(L, -1) > 0) wanted |= 1U << type;
    lua_pop(L, 1);
  }
  if (hub->hooks)
    lph_slot_set(hub->ctx, L, hub->hooks);
  else
    hub->hooks = lph_slot_new(hub->ctx, L);
  ph_hub_events(hub->h, wanted);
}

/* Between reading the table and setting another one nobody else may run, so both do without
 * lph_hub_arg, which lets the loop turn for the main chunk. */

/* hooks(hub) -> the table that was set, or nil */
static int hooks(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_hub *hub = lph_hub_to(L, ctx, 1);
  if (hub && hub->hooks)
    lph_slot_push(ctx, L, hub->hooks);
  else
    lua_pushnil(L);
  return 1;
}

/* hooks_set(hub, { [key] = handlers }) */
static int hooks_set(lua_State *L) {
  lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  luaL_checktype(L, 2, LUA_TTABLE);
  lua_settop(L, 2);
  if (hub) lph_hooks_set(L, hub);
  return 0;
}

/* A handler may dispatch hooks, whose handlers do the same: those too deep run a little later. */
static int call_later(lua_State *L, lph_ctx *ctx, lua_Integer count) {
  for (lua_Integer i = 1; i <= count; i++) {
    lua_rawgeti(L, 2, i);
    lua_getfield(L, -1, "call");
    lua_pushvalue(L, 3);
    if (!lph_spawn(ctx, L, 1)) return lph_error(L, PH_ENOMEM, NULL);
    lua_settop(L, 3);
  }
  return 0;
}

/* hooks_call(hub, handlers, data) */
static int hooks_call(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  dispatch d = {.ctx = ctx, .hub = lph_hub_arg(L, ctx, 1), .key = "a hook"};
  luaL_checktype(L, 2, LUA_TTABLE);
  lua_settop(L, 3);
  d.count = (lua_Integer)lua_rawlen(L, 2);
  if (!d.hub) return 0;
  if (ctx->depth >= LPH_MAX_NEST) return call_later(L, ctx, d.count);
  lua_pushvalue(L, 2);
  d.handlers = lph_slot_new(ctx, L);
  lua_pushvalue(L, 3);
  d.value = lph_slot_new(ctx, L);
  call_handlers(&d);
  lph_slot_drop(ctx, d.value);
  lph_slot_drop(ctx, d.handlers);
  return 0;
}

/* ---- Handlers that change the data
 * ---------------------------------------------------------------------------- */

/* Calls the function below the top with the value there; it cannot wait [-2, +1]. */
static int at_once(lph_ctx *ctx, lua_State *L) {
  lph_proc *lp = ctx->cur->proc;
  bool before = lp && lp->answers;
  int base = lua_gettop(L) - 1;
  lua_pushcfunction(L, lph_msgh);
  lua_insert(L, base);
  if (lp) lp->answers = true;
  int status = lua_pcall(L, 1, 1, base);
  if (lp) lp->answers = before;
  lua_remove(L, base);
  if (status != LUA_OK && lph_exiting(ctx)) return lua_error(L);
  return status;
}

/* Is the value on the top a table with a spec, or nil? Else says so there. */
static bool has_spec(lua_State *L) {
  bool is_table = lua_istable(L, -1);
  if (lua_isnil(L, -1)) return true;
  if (is_table) {
    lua_pushliteral(L, "spec");
    bool has = lua_rawget(L, -2) == LUA_TTABLE;
    lua_pop(L, 1);
    if (has) return true;
  }
  lua_pushfstring(L, "the data expected, returned a %s%s", luaL_typename(L, -1),
                  is_table ? " without spec" : "");
  return false;
}

/* The handlers in the list at `list` change the value on the top, one after the other. Each gets a
 * copy of what can travel, so that one that fails changes nothing. `child`: it stays the data of
 * one.
 */
static void alter(lph_ctx *ctx, lua_State *L, int list, bool child) {
  int data = lua_gettop(L);
  luaL_checkstack(L, 10, NULL);
  for (lua_Integer i = 1, n = (lua_Integer)lua_rawlen(L, list); i <= n; i++) {
    char path[LPH_PATH] = "data";
    lua_rawgeti(L, list, i);
    lua_getfield(L, -1, "fn");
    if (!lua_istable(L, data) || lph_copy(ctx, L, data, path, sizeof path)) lua_pushvalue(L, data);
    int status = at_once(ctx, L);
    if (status == LUA_OK && child && !has_spec(L)) status = LUA_ERRRUN;
    if (status != LUA_OK) {
      lph_failure(L, status);
      log_failure(ctx, L, data + 1, -1);
    } else if (!lua_isnil(L, -1)) {
      lua_replace(L, data);
    }
    lua_settop(L, data);
  }
}

/* hooks_alter(handlers, data) -> data */
static int hooks_alter(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 2);
  alter(ctx, L, 1, false);
  return 1;
}

static int by_text(const void *a, const void *b) {
  return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Sorts the list of names on the top, as all nodes sort them [-1, +1] */
static void sort(lua_State *L) {
  int list = lua_gettop(L);
  size_t n = lua_rawlen(L, list);
  const char **names = lua_newuserdatauv(L, n * sizeof *names, 0);
  for (size_t i = 0; i < n; i++) {
    lua_rawgeti(L, list, (lua_Integer)i + 1);
    names[i] = lua_tostring(L, -1); /* the list keeps it */
    lua_pop(L, 1);
  }
  if (n) qsort(names, n, sizeof *names, by_text);
  lua_createtable(L, (int)n, 0);
  for (size_t i = 0; i < n; i++) {
    lua_pushstring(L, names[i]);
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  lua_replace(L, list);
  lua_settop(L, list);
}

/* { spec =, metadata =, nodes = } of the spec at idx */
static void push_child(lph_ctx *ctx, lua_State *L, lph_hub *hub, int idx, const ph_bytes *metadata,
                       const ph_buf *nodes) {
  size_t n;
  const ph_nodeent *node;
  ph_reader mapped;
  lua_createtable(L, 0, 3);
  lua_pushvalue(L, idx);
  lua_setfield(L, -2, "spec");
  if (metadata)
    lph_unpack_bytes(ctx, L, metadata);
  else
    lua_newtable(L);
  lua_setfield(L, -2, "metadata");
  if (nodes) {
    ph_reader_init(&mapped, ph_buf_at(nodes), ph_buf_size(nodes));
    if (lph_unpack(ctx, L, &mapped)) lua_newtable(L);
  } else {
    lua_newtable(L);
    lua_getfield(L, idx, "id");
    const char *id = lua_tolstring(L, -1, &n);
    for (size_t i = 0; (node = ph_hub_place(hub->h, id, n, i)); i++) {
      lua_pushlstring(L, node->name, node->name_len);
      lua_rawseti(L, -3, (lua_Integer)i + 1);
    }
    lua_pop(L, 1);
  }
  sort(L);
  lua_setfield(L, -2, "nodes");
}

int lph_hook_alter(lua_State *L, lph_hub *hub, ph_bytes **metadata, const ph_buf *nodes,
                   ph_buf *scratch) {
  lph_ctx *ctx = hub->ctx;
  const char *key, *wrong;
  int spec = lua_gettop(L), refused = 0;
  char path[LPH_PATH] = "spec";
  if (!hub->alters || !lua_istable(L, spec)) return 0;
  int err = lph_copy(ctx, L, spec, path, sizeof path);
  if (err == PH_ENOTSERIAL) return 0; /* refused as a spec */
  if (err) return lph_refuse(L, err, "spec", err == PH_ENOMEM ? ph_err_text(err) : path);
  lua_replace(L, spec); /* the caller's own stays as it is */
  lua_getfield(L, spec, "id");
  size_t len = lua_type(L, -1) == LUA_TSTRING ? lua_rawlen(L, -1) : 0;
  lph_slot_push(ctx, L, hub->hooks);
  lua_getfield(L, -1, ALTER);
  if (lph_id_fits(len) && lua_istable(L, -1)) {
    push_child(ctx, L, hub, spec, *metadata, nodes);
    alter(ctx, L, spec + 3, true);
    lua_pushliteral(L, "metadata");
    if (lua_rawget(L, -2) == LUA_TNIL) lua_newtable(L);
    wrong = lph_metadata_wrong(L, -1, &key);
    ph_bytes *changed = NULL;
    lua_pushnil(L);
    bool empty = !wrong && lua_next(L, -2) == 0;
    if (!empty) lua_settop(L, spec + 5);
    refused = empty   ? 0
              : wrong ? lph_refuse(L, PH_EOPTION, key, wrong)
                      : lph_metadata_pack(ctx, L, lua_gettop(L), "metadata", scratch, &changed);
    if (refused) return refused;
    ph_bytes_unref(lph_env(ctx), *metadata);
    *metadata = changed;
    lua_getfield(L, spec + 4, "spec");
    if (lua_istable(L, -1)) {
      lua_pushvalue(L, spec + 1); /* the id stays */
      lua_setfield(L, -2, "id");
      lua_replace(L, spec);
    }
  }
  lua_settop(L, spec);
  return 0;
}

const luaL_Reg lph_hook_functions[] = {{"hooks", hooks},
                                       {"hooks_set", hooks_set},
                                       {"hooks_call", hooks_call},
                                       {"hooks_alter", hooks_alter},
                                       {NULL, NULL}};
