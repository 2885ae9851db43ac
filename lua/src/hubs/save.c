/* process.save and process.saved: children that save their state themselves. */
#include "hub/host/state.h"
#include "hubs/hubs.h"
#include "hubs/in_memory.h"
#include "process/lsched.h"
#include "values/sharing.h"
#include "values/versioned.h"

static int refuse(lua_State *L, const char *function, int err) {
  if (err == PH_ENOCHILD)
    return lph_error(L, err, "process.%s: the caller is no child of a hub", function);
  if (err != PH_EINCOMPATIBLE) return lph_error(L, err, NULL);
  return lph_error(L, err, "process.%s: with replication a child has several instances", function);
}

/* Begins a wait of the caller's, which the hub ends. NULL: no memory */
static lph_task *waiter(lua_State *L, lph_ctx *ctx) {
  lph_task *t = lph_wait_begin(L, ctx);
  if (ph_wait(lph_waiter(t), PH_NEVER) == 0) return t;
  lph_wait_drop(t);
  return NULL;
}

/* Calls then(L, child, its last state) once that is known. Before, `again` goes on after a wait. */
static int when_known(lua_State *L, const char *function, lua_KFunction again,
                      int (*then)(lua_State *L, lph_task *t, ph_child *c, const ph_bytes *state)) {
  lph_ctx *ctx = lph_get(L);
  ph_bytes *state;
  if (!lph_child_self(ctx)) return refuse(L, function, PH_ENOCHILD);
  lph_task *t = waiter(L, ctx); /* a finalizer may have stopped the hub */
  ph_child *c = t ? lph_child_self(ctx) : NULL;
  int err = !t ? PH_ENOMEM : c ? ph_child_saved(c, t->w.obj.ref, &state) : PH_ENOCHILD;
  if (err == PH_EAGAIN) return lph_wait(L, t, again);
  if (!err) return then(L, t, c, state);
  if (t) lph_wait_drop(t);
  return refuse(L, function, err);
}

static int failure(lua_KContext k) { /* of a wait; 0: none */
  return k ? ((lph_task *)k)->err : 0;
}

static int push_saved(lua_State *L, lph_task *t, ph_child *, const ph_bytes *state) {
  lph_ctx *ctx = t->ctx;
  ph_reader r;
  lph_wait_drop(t);
  if (!state) {
    lua_pushnil(L);
    return 1;
  }
  size_t n = state->len; /* Finalizers that run meanwhile may save another one. */
  const char *copy = lua_pushlstring(L, (const char *)state->data, n);
  ph_reader_init(&r, copy, n);
  int err = lph_unpack(ctx, L, &r);
  if (err) return lph_error(L, err, NULL);
  (void)lph_restore_sharing(ctx, L, (ph_key){copy, n});
  return 1;
}

static int saved_again(lua_State *L, int, lua_KContext k) {
  return failure(k) ? refuse(L, "saved", failure(k))
                    : when_known(L, "saved", saved_again, push_saved);
}

static int saved(lua_State *L) {
  return saved_again(L, LUA_OK, 0);
}

static int is_saved(lua_State *L, int, lua_KContext k) {
  if (failure(k)) return lph_error(L, failure(k), NULL);
  lua_pushboolean(L, true);
  return 1;
}

/* True if this value would make the child a saving one, and its hub takes no new ones. */
static bool is_refused_saver(const ph_child *c, const ph_bytes *state) {
  return !state && !ph_child_is_durable(c) && lph_refuses_savers(ph_hub_user(ph_child_hub(c)));
}

static int save_value(lua_State *L, lph_task *t, ph_child *c, const ph_bytes *state) {
  lph_ctx *ctx = t->ctx;
  ph_buf *b = &ctx->packed;
  char path[LPH_PATH] = "value";
  if (is_refused_saver(c, state)) {
    lph_wait_drop(t);
    return lph_refuse_saver(L, ph_hub_user(ph_child_hub(c)));
  }
  if (ph_child_is_durable(c) && ctx->cur->proc && ctx->cur->proc->module) {
    lph_wait_drop(t);
    return lph_error(L, PH_EINVAL,
                     "process.save: the state of a durable gen_server is saved for it");
  }
  ph_buf sharing;
  ph_buf_init(&sharing, ctx->env);
  ph_buf_reset(b);
  int err = lph_pack_state(ctx, L, 1, LPH_FIRST_VERSION, b, &sharing, path, sizeof path);
  ph_key record = {ph_buf_at(&sharing), ph_buf_size(&sharing)};
  if (!err) err = ph_child_put_record(c, lph_sharing_key(), record);
  ph_buf_deinit(&sharing);
  if (!err) err = ph_child_save(c, t->w.obj.ref, ph_buf_at(b), ph_buf_size(b));
  if (!err) return lph_wait(L, t, is_saved);
  lph_wait_drop(t);
  return err == PH_ENOMEM ? lph_error(L, err, NULL) : lph_error(L, err, "process.save: %s", path);
}

static int save_again(lua_State *L, int, lua_KContext k) {
  return failure(k) ? refuse(L, "save", failure(k)) : when_known(L, "save", save_again, save_value);
}

static int save(lua_State *L) {
  luaL_checkany(L, 1);
  lua_settop(L, 1);
  return save_again(L, LUA_OK, 0);
}

const luaL_Reg lph_save_functions[] = {{"save", save}, {"saved", saved}, {NULL, NULL}};
