/* Migration strategies written in Lua: the children that are to go are gathered, and handed to a
 * process in batches (lua/phub/strategy/departures.lua). */
#include "hub/host/once.h"
#include "strategy/own.h"

enum { MAX_DEFER_MS = 600000 };

typedef struct state {
  ph_raw raw;
  bool handover; /* after a cut, states of instances that give way are kept */
  uint64_t max_defer_time;
} state;

typedef struct departure {
  const lph_own *own;
  const ph_row *row;
  const ph_nodeent *to;
} departure;

static int hand(lua_State *L) {
  const departure *d = lua_touserdata(L, 1);
  size_t n;
  const char *id = ph_row_id(d->row, &n);
  lph_slot_push(d->own->hub->ctx, L, d->own->handler);
  lph_hub_push(L, d->own->hub);
  lua_pushlstring(L, id, n);
  lua_pushlstring(L, d->to->name, d->to->name_len);
  lua_call(L, 3, 0);
  return 0;
}

static int depart(void *self, ph_hub *, const ph_row *r, const ph_nodeent *to) {
  departure d = {lph_own_of(self), r, to};
  return lph_protected(d.own->hub->ctx, hand, &d);
}

static bool keeps_state(const void *self) {
  return ((const state *)self)->handover;
}

static uint64_t patience(const void *self) {
  return ((const state *)self)->max_defer_time;
}

static int read_fields(lua_State *L) {
  state *s = lua_touserdata(L, 1);
  (void)lph_own_field(L, lph_own_of(s), "handover");
  s->handover = lua_toboolean(L, -1);
  bool is_given = lph_own_field(L, lph_own_of(s), "max_defer_time") != LUA_TNIL;
  if (!is_given || lph_to_ms(L, -1, &s->max_defer_time)) s->max_defer_time = MAX_DEFER_MS;
  return 0;
}

static int begin(void *self, ph_hub *h) {
  int err = lph_own_begin(self, h);
  return err ? err : lph_protected(lph_own_of(self)->hub->ctx, read_fields, self);
}

void lph_own_migration(lua_State *L, lph_own *o) {
  lua_getfield(L, -2, "depart");
  o->handler = lph_slot_new(o->hub->ctx, L);
  o->is.size = sizeof(state);
  o->is.begin = begin;
  o->table.migration.depart = depart;
  o->table.migration.keeps_state = keeps_state;
  o->table.migration.patience = patience;
}

/* move_child(hub, id, strategy, declines_handover) -> true, or false: it has to be tried again.
 * strategy: a packed one of phub's; nil: the default one */
static int move_child(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t len, n = 0;
  const char *id = lph_id_arg(L, 2, &len), *how = luaL_optlstring(L, 3, NULL, &n);
  if (!hub) return lph_no_hub(L);
  if (lua_toboolean(L, 4)) ph_hub_decline_handover(hub->h, id, len);
  int err = ph_hub_move(hub->h, id, len, how, n);
  if (err && err != PH_EAGAIN) return lph_error(L, err, NULL);
  lua_pushboolean(L, !err);
  return 1;
}

/* child_moves(hub, id) -> is it on its way from here? */
static int child_moves(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t len;
  const char *id = lph_id_arg(L, 2, &len);
  lua_pushboolean(L, hub && ph_hub_moves(hub->h, id, len));
  return 1;
}

/* part_child(hub, id, handover) -> the pid of its process, which ends; false: it has to be tried
 * again; nil: it stays. move_child lets it go on to another node.
 * A second result is true for a replica, which goes on by itself.
 * A third one is true if the hub stops or leaves. */
static int part_child(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t len;
  const char *id = lph_id_arg(L, 2, &len);
  ph_pid pid = 0;
  if (!hub) return lph_no_hub(L);
  bool is_replica;
  int err = ph_hub_part(hub->h, id, len, lua_toboolean(L, 3), &pid, &is_replica);
  if (err)
    lua_pushboolean(L, 0);
  else if (pid)
    lph_push_pid(L, pid);
  else
    lua_pushnil(L);
  lua_pushboolean(L, is_replica);
  lua_pushboolean(L, ph_hub_is_stopping(hub->h));
  return 3;
}

const luaL_Reg lph_migration_functions[] = {{"move_child", move_child},
                                            {"child_moves", child_moves},
                                            {"part_child", part_child},
                                            {NULL, NULL}};
