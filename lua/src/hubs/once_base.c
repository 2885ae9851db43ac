#include "hubs/once_base.h"

#include <string.h>

#include "hub/host/once.h"
#include "hubs/hubs.h"
#include "process/once.h"
#include "process/readings.h"

enum { MARGIN = 4096 }; /* of max_message: for what an envelope or a record adds to a body */

static const char needs_quorum[] =
    "exactly_once needs a hub with a quorum strategy or with PostgreSQL as its storage";

const char *lph_once_refuses_hub(lph_ctx *ctx, ph_hub *h) {
  if (!lph_once_is_registered()) return LPH_NO_APP;
  if (!ph_rt_started(ctx->rt) || ph_hub_is_linearizable(h)) return NULL;
  if (ctx->quorum_check == LPH_QUORUM_REQUIRED) return needs_quorum;
  ctx->quorum_check = LPH_QUORUM_WAIVER_USED;
  return NULL;
}

/* waive_quorum(bool): whether this simulated node stands for a program without a node.
 * Returns the refusal that has been waived since the last call, if any. */
static int waive_quorum(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  if (!ctx->simulated) return luaL_error(L, "only a simulated node can waive the quorum");
  bool was_used = ctx->quorum_check == LPH_QUORUM_WAIVER_USED;
  ctx->quorum_check = lua_toboolean(L, 1) ? LPH_QUORUM_WAIVED : LPH_QUORUM_REQUIRED;
  lua_pushstring(L, was_used ? needs_quorum : NULL);
  return 1;
}

/* The names are those of lua/phub/app/once/base/instance.lua. */
const char *lph_once_refuses_replacement(const ph_bytes *saved) {
  ph_reader r;
  ph_token key;
  uint32_t count;
  ph_reader_init(&r, saved->data, saved->len);
  if (ph_r_skip(&r) || ph_r_map(&r, &count)) return NULL;
  while (count-- > 0 && ph_r_next(&r, &key) == 0 && ph_r_skip(&r) == 0) {
    if (key.type != PH_T_BIN) continue;
    if (ph_same(key.ptr, key.len, "J", 1))
      return "a callback of the child has made calls and is not committed: try again later, or "
             "discard a suspended one with phub abandon";
    if (ph_same(key.ptr, key.len, "E", 1))
      return "the child has ended: a message with its spec gives it a new state";
  }
  return NULL;
}

/* ---- Servers */

static int instance(lua_State *L) {
  const lph_proc *lp = lph_live_server(L);
  if (lp) lph_slot_push(lph_get(L), L, lph_rare_of(lp)->instance);
  return lp != NULL;
}

/* saved_state(pid) -> the packed state as last saved; nothing if the server has ended */
static int saved_state(lua_State *L) {
  const lph_proc *lp = lph_live_server(L);
  const ph_bytes *saved = lp ? lph_rare_of(lp)->saved : NULL;
  if (saved) lua_pushlstring(L, (const char *)saved->data, saved->len);
  return saved != NULL;
}

/* key_memory() -> the bytes and the number of the keys in this node's memory */
static int key_memory(lua_State *L) {
  const ph_key_totals *keys = lph_get(L)->sys->env->keys;
  lua_pushinteger(L, (lua_Integer)keys->bytes);
  lua_pushinteger(L, (lua_Integer)keys->count);
  return 2;
}

/* ---- Values */

/* pack(value, name) -> string; or nil, err */
static int pack(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_buf *b = &ctx->packed;
  char path[LPH_PATH];
  size_t n;
  const char *name = luaL_checklstring(L, 2, &n);
  luaL_argcheck(L, n < sizeof path, 2, "a short name expected");
  memcpy(path, name, n + 1);
  ph_buf_reset(b);
  int err = lph_pack(ctx, L, 1, b, path, sizeof path);
  if (err == PH_ENOMEM || b->oom) return lph_raise(L, PH_ENOMEM, NULL);
  if (err) return lph_error(L, err, "%s", path);
  if (ph_buf_size(b) + MARGIN > ctx->max_message && ph_buf_size(b) > ctx->max_message / 2)
    return lph_error(L, PH_ETOOLARGE, "%s: larger than max_message, less %d bytes", name, MARGIN);
  lua_pushlstring(L, (const char *)ph_buf_at(b), ph_buf_size(b));
  return 1;
}

static int unpack(lua_State *L) {
  ph_key packed;
  packed.p = luaL_checklstring(L, 1, &packed.n);
  ph_reader r;
  ph_reader_init(&r, packed.p, packed.n);
  int err = lph_unpack(lph_get(L), L, &r);
  return err ? lph_raise(L, err, NULL) : 1;
}

static int random_integer(lua_State *L) {
  lua_pushinteger(L, (lua_Integer)ph_random64(lph_get(L)->env));
  return 1;
}

/* ---- Callbacks */

static int intercept(lua_State *L) {
  lph_proc *lp = lph_get(L)->cur->proc;
  if (lp) lp->intercepted = lua_toboolean(L, 1);
  return 0;
}

static int is_intercepted(lua_State *L) {
  lua_pushboolean(L, lph_is_intercepted(lph_get(L)));
  return 1;
}

/* gen_server.step([name,] fn) */
static int step(lua_State *L) {
  enum { MOST_NAME = 255 };
  bool is_named = lua_type(L, 1) == LUA_TSTRING;
  int fn = is_named ? 2 : 1;
  if (is_named)
    luaL_argcheck(L, lua_rawlen(L, 1) > 0 && lua_rawlen(L, 1) <= MOST_NAME, 1,
                  "a name of 1 to 255 bytes expected");
  lph_check_callable(L, fn);
  luaL_argcheck(L, lua_gettop(L) == fn, fn + 1,
                "a step takes no arguments: wrap the call in a function");
  if (!is_named) {
    lua_pushnil(L);
    lua_insert(L, 1);
  }
  return lph_intercept(L, "step", NULL);
}

/* ---- Hubs */

const ph_row *lph_row_arg(lua_State *L) {
  size_t n;
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  const char *id = luaL_checklstring(L, 2, &n);
  return hub && lph_id_fits(n) ? ph_hub_find(hub->h, id, n) : NULL;
}

static int push_kind(lua_State *L, const ph_spec *s) {
  lua_pushstring(L, s->exactly_once ? "exactly_once" : s->durable ? "durable" : "plain");
  return 1;
}

/* kind(hub, id) -> "exactly_once", "durable" or "plain"; likewise */
static int kind(lua_State *L) {
  const ph_row *row = lph_row_arg(L);
  return row ? push_kind(L, ph_row_spec(row)) : 0;
}

static const luaL_Reg functions[] = {{"key_memory", key_memory},
                                     {"once_instance", instance},
                                     {"once_intercept", intercept},
                                     {"once_is_intercepted", is_intercepted},
                                     {"once_kind", kind},
                                     {"once_pack", pack},
                                     {"once_random", random_integer},
                                     {"once_saved_state", saved_state},
                                     {"once_unpack", unpack},
                                     {"once_wrap_reading", lph_wrap_reading},
                                     {"server_step", step},
                                     {"unordered_next", lph_unordered_next},
                                     {"waive_quorum", waive_quorum},
                                     {NULL, NULL}};

void lph_open_once_base(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  lua_pushlstring(L, LPH_KEYS_TIMER, sizeof LPH_KEYS_TIMER - 1);
  lua_setfield(L, -2, "once_timer");
  if (!ctx->kind_slots[LPH_KIND_ENVELOPE]) {
    lua_newtable(L);
    lph_kind_set(ctx, L, LPH_KIND_ENVELOPE);
  }
  lph_kind_push(ctx, L, LPH_KIND_ENVELOPE);
  lua_setfield(L, -2, "once_envelope");
}
