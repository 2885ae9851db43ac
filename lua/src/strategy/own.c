/* Strategies written in Lua: a hub's copies of them, and calls of their methods.
 *
 * A hub has a copy of each strategy that it was given: `self` of its methods. Its field `options`
 * holds those that apply, which are another node's if that has run the hub longer.
 *
 * A method runs on a coroutine of its own, in the name of the hub, and cannot wait. One that raises
 * is logged, and what it was asked for fails. */
#include <stdio.h>
#include <string.h>

#include "strategy/own.h"

/* So many methods that compute for ever, one after the other, and the next ones fail for a while
 * without a call: the node has other things to do. */
enum { LATE_MOST = 3, REST_MS = 60000 };

/* ---- Calls of methods ------------------------------------------------------------------------ */

static int run(lua_State *L) {
  const lph_method *m = lua_touserdata(L, 1);
  lph_ctx *ctx = m->own->hub->ctx;
  luaL_checkstack(L, 16, NULL);
  lph_slot_push(ctx, L, m->own->self);
  lua_getfield(L, -1, m->name);
  lua_insert(L, -2);
  lph_hub_push(L, m->own->hub);
  lua_call(L, 2 + (m->give ? m->give(L, m->arg) : 0), 2);
  if (m->take) m->take(L, m->arg);
  lph_push_pid(L, ph_hub_pid(m->own->hub->h)); /* processes that it has begun go on */
  return 1;
}

/* Have so many in a row been ended for that, the last one lately? */
static bool were_late(const lph_own *o, int methods) {
  return o->late >= methods && ph_now(lph_env(o->hub->ctx)) - o->late_at < PH_MS(REST_MS);
}

static void note_late(lph_own *o, lua_State *L) { /* the error is at 1 */
  bool late = lua_istable(L, 1) && lua_rawgeti(L, 1, LPH_UNYIELDABLE) != LUA_TNIL;
  lua_settop(L, 1);
  if (!late) return;
  o->late = were_late(o, 1) ? o->late + 1 : 1;
  o->late_at = ph_now(lph_env(o->hub->ctx));
}

static void ended(lph_ctx *ctx, void *arg, lua_State *L, int status, int n) {
  lph_method *m = arg;
  char text[LPH_TEXT] = "it was ended";
  m->over = status == LPH_DONE;
  if (m->over) {
    m->own->late = 0;
    return;
  }
  if (L && n == 1) note_late(m->own, L);
  if (L && n == 1 && m->why) lph_text(L, 1, m->why, LPH_TEXT);
  if (L && n == 1) lph_reason_text(L, 1, text, sizeof text);
  if (!m->quiet)
    ph_logf(ctx->env, PH_LOG_ERROR, "hub %s: %s.%s has failed: %s", m->own->hub->id, m->own->name,
            m->name, text);
}

/* A method may ask a hub for something about which the hub asks a method again. */
bool lph_own_ask(lph_method *m) {
  const lph_hub *hub = m->own->hub;
  lph_ctx *ctx = hub->ctx;
  const char *text = "too many methods of strategies run inside one another";
  if (lph_closing(ctx)) return false;
  if (were_late(m->own, LATE_MOST)) {
    text = "its methods have timed out three times; the strategy is disabled for 60 s";
  } else if (ctx->methods < LPH_MAX_NEST) {
    ctx->methods++;
    int err = lph_start(ctx, ph_hub_pid(hub->h), run, m, ended, NULL);
    ctx->methods--;
    if (!err) return m->over;
    text = ph_err_text(err);
  }
  if (m->why) snprintf(m->why, LPH_TEXT, "%s", text);
  ph_logf(lph_env(ctx), PH_LOG_ERROR, "hub %s: %s.%s could not be called: %s", hub->id,
          m->own->name, m->name, text);
  return false;
}

int lph_own_wrong(lua_State *L, int idx, const char *expected) {
  char text[LPH_TEXT];
  lph_show(L, idx, text, sizeof text);
  return luaL_error(L, "it returned %s instead of %s", text, expected);
}

/* ---- Options --------------------------------------------------------------------------------- */

typedef struct change {
  const lph_own *own;
  const ph_bytes *options;
} change;

static int set_options(lua_State *L) {
  const change *c = lua_touserdata(L, 1);
  lph_ctx *ctx = c->own->hub->ctx;
  lph_slot_push(ctx, L, c->own->self);
  lph_unpack_bytes(ctx, L, c->options);
  lua_setfield(L, -2, "options");
  return 0;
}

int lph_own_begin(void *state, ph_hub *) {
  change c = {lph_own_of(state), ((const ph_raw *)state)->options};
  return lph_protected(c.own->hub->ctx, set_options, &c);
}

int lph_own_field(lua_State *L, const lph_own *o, const char *name) {
  lph_slot_push(o->hub->ctx, L, o->self);
  if (lua_getfield(L, -1, name) == LUA_TNIL) {
    lua_getfield(L, -2, "options");
    lua_getfield(L, -1, name);
    lua_replace(L, -3);
    lua_pop(L, 1);
  }
  lua_remove(L, -2);
  return lua_type(L, -1);
}

/* ---- Those of a hub ---------------------------------------------------------------------------
 */

void lph_own_forget(lph_hub *hub) {
  for (int kind = 0; hub->own && kind < PH_KINDS; kind++) {
    uint32_t self = hub->own[kind].self, handler = hub->own[kind].handler;
    hub->own[kind].self = hub->own[kind].handler = 0;
    lph_slot_drop(hub->ctx, handler);
    lph_slot_drop(hub->ctx, self);
  }
}

/* the strategy on the top [-1, +0] */
static void make(lua_State *L, lph_hub *hub, ph_kind kind) {
  static void (*const makes[PH_KINDS])(lua_State *,
                                       lph_own *) = {[PH_REDUNDANCY] = lph_own_redundancy,
                                                     [PH_MIGRATION] = lph_own_migration,
                                                     [PH_SYNCHRONIZATION] = lph_own_synchronization,
                                                     [PH_PARTITION_TOLERANCE] = lph_own_partition,
                                                     [PH_DISTRIBUTION] = lph_own_distribution};
  lph_own *o = &hub->own[kind];
  o->table = ph_host_strategies[kind];
  lua_getfield(L, -1, "name");
  snprintf(o->name, sizeof o->name, "%s", luaL_checkstring(L, -1));
  lua_getfield(L, -2, "version");
  o->is.version = (uint32_t)luaL_checkinteger(L, -1);
  lua_pop(L, 2);
  o->hub = hub;
  o->is.name = o->name;
  makes[kind](L, o);
  o->self = lph_slot_new(hub->ctx, L);
}

void lph_own_read(lua_State *L, int config, lph_hub *hub, const ph_strategy *own[PH_KINDS]) {
  int object = lua_gettop(L);
  if (lua_getfield(L, config, "own") != LUA_TTABLE) {
    lua_pop(L, 1);
    return;
  }
  hub->own = lua_newuserdatauv(L, PH_KINDS * sizeof *hub->own, 0);
  memset(hub->own, 0, PH_KINDS * sizeof *hub->own);
  lua_setiuservalue(L, object, 1);
  for (int kind = 0; kind < PH_KINDS; kind++) {
    if (lua_getfield(L, -1, ph_kind_names[kind]) != LUA_TTABLE) {
      lua_pop(L, 1);
      continue;
    }
    make(L, hub, (ph_kind)kind);
    own[kind] = &hub->own[kind].is;
  }
  lua_pop(L, 1);
}

/* ask_again(hub) -> true */
static int ask_again(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  if (!hub) return lph_no_hub(L);
  ph_hub_ask_again(hub->h);
  lua_pushboolean(L, true);
  return 1;
}

const luaL_Reg lph_own_functions[] = {{"ask_again", ask_again}, {NULL, NULL}};

int lph_own_init(lph_hub *hub, char why[LPH_TEXT]) {
  for (int kind = 0; hub->own && kind < PH_KINDS; kind++) {
    lph_method m = {.own = &hub->own[kind], .name = "init", .why = why};
    snprintf(why, LPH_TEXT, "it was ended");
    if (!m.own->hub) continue;
    if (!lph_own_ask(&m)) return kind;
    m.own->begun = true;
  }
  return PH_KINDS;
}
