/* Hubs as Lua sees them: objects, their start and end. */
#include <stdio.h>
#include <string.h>

#include "hubs/conversion.h"
#include "hubs/hubs.h"
#include "hubs/in_memory.h"
#include "hubs/selection.h"
#include "proc/supervisor.h"
#include "process/sleep.h"
#include "storage/backup.h"
#include "storage/client.h"
#include "storage/storage.h"
#include "strategy/own.h"

/* ---- Objects --------------------------------------------------------------------------------- */

/* hub.hub_id, hub.pid, and the methods in upvalue 1 */
static int hub_index(lua_State *L) {
  lua_settop(L, 2);
  lua_pushvalue(L, 2);
  if (lua_rawget(L, lua_upvalueindex(1)) != LUA_TNIL || lua_type(L, 2) != LUA_TSTRING) return 1;
  const lph_hub *hub = luaL_checkudata(L, 1, LPH_HUB);
  const char *key = lua_tostring(L, 2);
  if (strcmp(key, "hub_id") == 0) {
    lua_pushlstring(L, hub->id, hub->id_len);
    return 1;
  }
  if (strcmp(key, "pid") == 0) {
    lph_push_pid(L, hub->h ? ph_hub_pid(hub->h) : hub->pid);
    return 1;
  }
  lua_pushnil(L);
  return 1;
}

static int hub_tostring(lua_State *L) {
  lph_hub *hub = luaL_checkudata(L, 1, LPH_HUB);
  lua_pushfstring(L, "phub.hub: %s%s", hub->id, hub->h ? "" : " (ended)");
  return 1;
}

/* An object that has ended, or any in lua_close: the hubs themselves go with the runtime, later. */
static int hub_gc(lua_State *L) {
  lph_hub *hub = luaL_checkudata(L, 1, LPH_HUB);
  lph_hub_timer_end(hub);
  ph_free(lph_env(hub->ctx), hub->votes_file);
  hub->votes_file = NULL;
  ph_free(lph_env(hub->ctx), hub->waiting);
  hub->waiting = NULL;
  hub->waiting_count = 0;
  if (!hub->h) lph_own_forget(hub);
  return 0;
}

/* ---- Start ----------------------------------------------------------------------------------- */

static void hub_ended(lph_hub *hub);

static lph_hub *new_object(lua_State *L, lph_ctx *ctx, ph_hub_config *c, int config) {
  lph_hub *hub = lua_newuserdatauv(L, sizeof *hub + c->hub_id_len + 1, 1);
  memset(hub, 0, sizeof *hub);
  hub->ctx = ctx;
  ph_list_init(&hub->starts);
  hub->id_len = c->hub_id_len;
  memcpy(hub->id, c->hub_id, c->hub_id_len);
  hub->id[hub->id_len] = '\0';
  luaL_setmetatable(L, LPH_HUB);
  lph_own_read(L, config, hub, c->own);
  lua_getfield(L, config, "declines_handover");
  hub->declines_handover = lua_toboolean(L, -1);
  lua_pop(L, 1);
  lua_getfield(L, config, "needs_storage");
  hub->needs_storage = lua_toboolean(L, -1);
  lua_pop(L, 1);
  lua_getfield(L, config, "callback_timeout");
  hub->callback_timeout = lph_check_ms(L, -1, 0);
  lua_pop(L, 1);
  if (lua_getfield(L, config, "hooks") == LUA_TTABLE)
    hub->hooks = lph_slot_new(ctx, L);
  else
    lua_pop(L, 1);
  lua_pushvalue(L, -1);
  hub->slot = lph_slot_new(ctx, L);
  return hub;
}

static int set_hooks(lua_State *L) {
  lph_hub *hub = lua_touserdata(L, 1);
  lph_slot_push(hub->ctx, L, hub->hooks);
  lph_hooks_set(L, hub);
  return 0;
}

typedef struct beginning {
  lph_hub *hub;
  int failed; /* the kind of a strategy whose init has failed, and why; PH_KINDS: none */
  char why[LPH_TEXT];
} beginning;

static int begun(ph_hub *h, void *arg) {
  beginning *b = arg;
  b->hub->h = h;
  b->hub->pid = ph_hub_pid(h);
  int err = b->hub->hooks ? lph_protected(b->hub->ctx, set_hooks, b->hub) : 0;
  if (!err) b->failed = lph_own_init(b->hub, b->why);
  return b->failed < PH_KINDS ? PH_ECONFIG : err;
}

static void drop_slots(lph_hub *hub) {
  uint32_t slot = hub->slot, hooks = hub->hooks;
  hub->hooks = 0;
  lph_own_forget(hub);
  lph_slot_drop(hub->ctx, hooks);
  lph_slot_drop(hub->ctx, slot);
}

lph_hub *lph_hub_new(lua_State *L, lph_ctx *ctx, const ph_hub_config *given, int config) {
  ph_hub_config c = *given;
  lph_hub *hub = new_object(L, ctx, &c, config);
  beginning b = {.hub = hub, .failed = PH_KINDS};
  char key[64];
  c.user = hub;
  c.begun = begun;
  c.begun_ctx = &b;
  int err = ph_hub_new(lph_node(ctx), &c, &hub->h);
  if (!err) return hub;
  hub->h = NULL;
  drop_slots(hub);
  if (b.failed < PH_KINDS) {
    snprintf(key, sizeof key, "%s_strategy.init", ph_kind_names[b.failed]);
    (void)lph_refuse(L, err, key, b.why);
  } else if (err == PH_EALREADY) {
    (void)lph_error(L, err, "a hub %s runs on this node", hub->id);
  } else if (c.store && err != PH_ENOMEM) {
    (void)lph_storage_refuse(L, c.store, err);
  } else {
    (void)lph_error(L, err, NULL);
  }
  return NULL;
}

/* ---- End ------------------------------------------------------------------------------------- */

static int make_true(lua_State *L) {
  lua_pushboolean(L, true);
  return 1;
}

static void hub_ended(lph_hub *hub) {
  lph_ctx *ctx = hub->ctx;
  hub->h = NULL; /* its routes are answered, its children gone */
  lph_hub_timer_end(hub);
  if (lph_closing(ctx)) return;
  lph_run_leave(ctx);
  lph_children_forget(hub);
  uint32_t *waiting = hub->waiting;
  size_t n = hub->waiting_count;
  hub->waiting = NULL;
  hub->waiting_count = 0;
  for (size_t i = 0; i < n; i++) lph_future_resolve(ctx, waiting[i], make_true, NULL);
  ph_free(lph_env(ctx), waiting);
  drop_slots(hub);
}

static void stop_done(void *arg) {
  hub_ended(arg);
}

void lph_hub_leave(lph_hub *hub) {
  if (!ph_hub_stopping(hub->h)) ph_hub_stop(hub->h, stop_done, hub);
}

void lph_hub_kill(lph_hub *hub) {
  ph_hub_free(hub->h);
  hub_ended(hub);
}

/* a supervisor that has it as a child is not to start it again */
static void hold(lph_ctx *ctx, const lph_hub *hub) {
  ph_proc *p = ph_proc_find(lph_sys(ctx), ph_hub_pid(hub->h));
  ph_sup_child *c = p ? ph_sup_child_of(p) : NULL;
  if (c) ph_sup_hold(c);
}

/* hub_stop(hub[, with_node]) -> a future of its end, or nil, err */
static int hub_stop(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_hub *hub = lph_hub_arg(L, ctx, 1);
  bool with_node = lua_toboolean(L, 2);
  if (!hub) return lph_no_hub(L);
  uint32_t future = lph_future_new(ctx, L); /* a finalizer may ask for the same meanwhile */
  size_t n = hub->waiting_count;
  uint32_t *more = ph_realloc(lph_env(ctx), hub->waiting, (n + 1) * sizeof *more);
  if (!more) {
    lph_future_drop(ctx, future);
    return lph_error(L, PH_ENOMEM, NULL);
  }
  more[n] = future;
  hub->waiting = more;
  hub->waiting_count = n + 1;
  if (with_node) {
    ph_node_leaves(lph_node(ctx));
    hold(ctx, hub);
  }
  lph_hub_leave(hub);
  return 1;
}

/* hub_decline_start() -> true if the caller is the start function of a supervisor's child, which
 * is then left without a process */
static int hub_decline_start(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_sup *sup = ph_sup_find(lph_sys(ctx), lph_self(ctx));
  if (sup) ph_sup_hold_starting(sup);
  lua_pushboolean(L, sup != NULL);
  return 1;
}

/* ---- Opening --------------------------------------------------------------------------------- */

/* another node has taken this one's place */
static void end_at_once(void *arg, ph_hub *h) {
  lph_hub *hub = ph_hub_user(h);
  hold(arg, hub);
  lph_hub_kill(hub);
}

static void leave(void *, ph_hub *h) {
  lph_hub_leave(ph_hub_user(h));
}

void lph_hub_host(lph_ctx *ctx, ph_hub_host *out) {
  out->ctx = ctx;
  out->end = end_at_once;
  out->leave = leave;
  out->keep_votes = lph_votes_keep;
  out->start = lph_child_start;
  out->check = lph_child_check;
  out->abandon = lph_child_abandon;
  out->waiting = lph_children_waiting;
  out->is_idle = lph_server_is_idle;
  out->is_in_callback = lph_server_is_in_callback;
  out->convert = lph_convert_in_background;
  out->event = lph_hook_event;
}

/* fields given as errors to Lua code: refuse(code, key, message) -> nil, err */
static int refuse(lua_State *L) {
  lph_get(L);
  const char *code = luaL_checkstring(L, 1);
  const char *key = luaL_optstring(L, 2, NULL);
  return lph_refuse(L, ph_err_number(code), key, luaL_checkstring(L, 3));
}

static int is_hub(lua_State *L) {
  lua_pushboolean(L, lph_hub_is(L, 1));
  return 1;
}

/* hubs() -> a list of the hubs of this node */
static int hubs(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_Integer n = 0;
  lua_newtable(L);
  for (ph_hub *h = NULL; (h = ph_node_hub_next(lph_node(ctx), h));) {
    lph_hub *hub = ph_hub_user(h);
    if (!hub) continue;
    lph_hub_push(L, hub);
    lua_rawseti(L, -2, ++n);
  }
  return 1;
}

static const luaL_Reg functions[] = {{"hub_start", lph_hub_start},
                                     {"hub_stop", hub_stop},
                                     {"hub_decline_start", hub_decline_start},
                                     {"hubs", hubs},
                                     {"refuse", refuse},
                                     {"is_hub", is_hub},
                                     {NULL, NULL}};

/* `hub_methods` in the module table: Lua adds what is written there. */
static void open_objects(lph_ctx *ctx, lua_State *L) {
  lua_newtable(L);
  luaL_newmetatable(L, LPH_HUB);
  ctx->hub_class = lua_topointer(L, -1);
  lua_pushvalue(L, -2);
  lua_pushcclosure(L, hub_index, 1);
  lua_setfield(L, -2, "__index");
  lua_pushcfunction(L, hub_tostring);
  lua_setfield(L, -2, "__tostring");
  lua_pushcfunction(L, hub_gc);
  lua_setfield(L, -2, "__gc");
  lua_pop(L, 1);
  lua_setfield(L, -2, "hub_methods");
}

void lph_hub_open(lph_ctx *ctx, lua_State *L) {
  luaL_checkstack(L, 8, NULL);
  lph_op_open(L);
  lph_result_open(ctx, L);
  lph_msg_open(L);
  lph_list_open(L);
  lph_page_open(L);
  open_objects(ctx, L);
  lph_setfuncs(ctx, L, functions);
  lph_setfuncs(ctx, L, lph_op_functions);
  lph_read_open(ctx, L);
  lph_setfuncs(ctx, L, lph_list_functions);
  lph_setfuncs(ctx, L, lph_page_functions);
  lph_setfuncs(ctx, L, lph_selection_functions);
  lph_setfuncs(ctx, L, lph_move_functions);
  lph_setfuncs(ctx, L, lph_msg_functions);
  lph_setfuncs(ctx, L, lph_strategy_functions);
  lph_setfuncs(ctx, L, lph_votes_functions);
  lph_setfuncs(ctx, L, lph_storage_functions);
  lph_setfuncs(ctx, L, lph_client_functions);
  lph_setfuncs(ctx, L, lph_backup_functions);
  lph_setfuncs(ctx, L, lph_snapshot_functions);
  lph_setfuncs(ctx, L, lph_entries_functions);
  lph_setfuncs(ctx, L, lph_segment_match_functions);
  lph_setfuncs(ctx, L, lph_save_functions);
  lph_setfuncs(ctx, L, lph_in_memory_functions);
  lph_setfuncs(ctx, L, lph_hook_functions);
  lph_setfuncs(ctx, L, lph_conversion_functions);
  lph_setfuncs(ctx, L, lph_ring_functions);
  lph_setfuncs(ctx, L, lph_answer_functions);
  lph_setfuncs(ctx, L, lph_own_functions);
  lph_setfuncs(ctx, L, lph_migration_functions);
  lph_setfuncs(ctx, L, lph_partition_functions);
  lph_setfuncs(ctx, L, lph_synchronization_functions);
}
