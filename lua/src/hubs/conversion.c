#include "hubs/conversion.h"

#include "hub/host/conversion.h"
#include "hubs/in_memory.h"
#include "process/conversion.h"
#include "process/lsched.h"

static void push_function(lua_State *L, const char *name) {
  luaL_checkstack(L, 6, NULL);
  lua_getglobal(L, "require");
  lua_pushliteral(L, "phub.hub.conversion");
  lua_call(L, 1, 1);
  lua_getfield(L, -1, name);
  lua_remove(L, -2);
}

void lph_push_conversion(lua_State *L) {
  push_function(L, "await");
}

typedef struct child_name {
  ph_key hub, id;
} child_name;

static int begin_conversion(lua_State *L) {
  const child_name *name = lua_touserdata(L, 1);
  lua_pushlstring(L, name->hub.p, name->hub.n);
  lua_pushlstring(L, name->id.p, name->id.n);
  push_function(L, "in_background");
  lua_insert(L, -3);
  lua_call(L, 2, 0);
  return 0;
}

void lph_convert_in_background(void *arg, ph_hub *h, const char *id, size_t len) {
  lph_ctx *ctx = arg;
  child_name name = {.id = {id, len}};
  name.hub.p = ph_hub_id(h, &name.hub.n);
  if (!ctx->closing) (void)lph_protected(ctx, begin_conversion, &name); /* a failure is logged */
}

/* ---- For conversion.lua */

static int answered(lua_State *L, int, lua_KContext k) {
  lph_task *t = (lph_task *)k;
  bool has_ended = t->err == PH_EEXIT || t->err == PH_ENOPROC;
  if (!has_ended) return lph_wait_reply(L, t);
  lua_pushboolean(L, false);
  return 1;
}

static int ask_server(lua_State *L, lph_task *t, ph_pid server, uint64_t due) {
  ph_sys *sys = t->ctx->sys;
  ph_msg *m = ph_msg_bytes(sys, PH_C_SAVE, NULL, 0);
  int err = m ? ph_call(sys, lph_self(t->ctx), server, m, lph_waiter(t), due) : PH_ENOMEM;
  if (!err) return lph_wait(L, t, answered);
  ph_msg_free(sys, m);
  lph_wait_drop(t);
  return lph_error(L, err, NULL);
}

/* child_convert(hub, id, ms) -> true if the instance on this node is durable, false if it has to be
 * asked again; nil, err */
static int child_convert(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t len;
  (void)lph_hub_arg(L, ctx, 1);
  const char *id = lph_id_arg(L, 2, &len), *why = NULL;
  uint64_t due = lph_due(ctx, lph_check_ms(L, 3, 0));
  lph_task *t = lph_wait_begin(L, ctx);
  lph_hub *hub = lph_hub_to(L, ctx, 1); /* a finalizer may have stopped it */
  ph_child *c;
  ph_pid server;
  int err = hub ? ph_hub_find_convertible(hub->h, id, len, &c, &server, &why) : PH_ENOTALIVE;
  bool lacks_storage = !err && lph_refuses_savers(hub);
  if (!err && server && !lacks_storage) return ask_server(L, t, server, due);
  lph_wait_drop(t);
  if (lacks_storage) return lph_refuse_saver(L, hub);
  if (!err) err = ph_child_convert(c, &why);
  return lph_push_conversion_result(L, err, why);
}

/* child_trust_holders(hub, id) */
static int trust_holders(lua_State *L) {
  size_t len;
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  const char *id = lph_id_arg(L, 2, &len);
  if (hub) ph_hub_trust_holders(hub->h, id, len);
  return 0;
}

const luaL_Reg lph_conversion_functions[] = {
    {"child_convert", child_convert}, {"child_trust_holders", trust_holders}, {NULL, NULL}};
