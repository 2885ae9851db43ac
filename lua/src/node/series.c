/* For phub/meter/series.lua. */
#include <float.h>

#include "node/node.h"
#include "process/outbox.h"

/* ---- The common case of a measurement. Lua would need five calls for it. */

enum { INDEX = 1, LABELS, VALUE, LEAST, NODE };

/* Replaces the node of the index by its entry for the key at `key`. False: there is none. */
static bool descend(lua_State *L, int key) {
  lua_pushvalue(L, key);
  if (lua_rawget(L, NODE) != LUA_TTABLE) return false;
  lua_replace(L, NODE);
  return true;
}

/* The last node of a path has its series under itself, a key that no table of labels can have. */
static bool find_series(lua_State *L) {
  if (lua_isnil(L, LABELS)) return descend(L, NODE);
  if (!lua_istable(L, LABELS)) return false;
  for (lua_pushnil(L); lua_next(L, LABELS); lua_pop(L, 1))
    if (!descend(L, -2) || !descend(L, -1)) return false;
  return descend(L, NODE);
}

/* meter_find(index, labels, value, least) -> the series, or false if the index lacks it; whether
 * the value is a finite number of at least `least`; whether the caller may be a callback */
static int meter_find(lua_State *L) {
  luaL_checktype(L, INDEX, LUA_TTABLE);
  lua_settop(L, LEAST);
  lua_pushvalue(L, INDEX);
  if (find_series(L))
    lua_settop(L, NODE);
  else
    lua_pushboolean(L, false);
  lua_Number value = lua_tonumber(L, VALUE);
  bool is_in_range = value >= lua_tonumber(L, LEAST) && value <= DBL_MAX;
  lua_pushboolean(L, lua_type(L, VALUE) == LUA_TNUMBER && is_in_range);
  lua_pushboolean(L, lph_is_intercepted(lph_get(L)));
  return 3;
}

/* ---- Batches that wait for a commit */

/* The registry has the queue: a list of the tickets whose commit has succeeded or failed. Its user
 * value is a table that keeps each ticket alive until it is taken. The context ends in a finalizer
 * at the latest, so both outlive every effect. */
static const char queue_key = 0;

typedef struct ticket { /* its user value is the batch */
  ph_list link;
  bool is_committed;
} ticket;

typedef struct held_batch {
  lph_effect effect;
  ph_list *queue;
  ticket *ticket;
} held_batch;

static void enqueue(ph_list *queue, ticket *t, bool is_committed) {
  t->is_committed = is_committed;
  ph_list_push(queue, &t->link);
}

static void end_hold(lph_effect *e, bool committed) {
  const held_batch *held = (held_batch *)e;
  enqueue(held->queue, held->ticket, committed);
}

/* Pushes the queue and the table of tickets. */
static ph_list *push_queue(lua_State *L) {
  lua_rawgetp(L, LUA_REGISTRYINDEX, &queue_key);
  lua_getiuservalue(L, -1, 1);
  return lua_touserdata(L, -2);
}

/* meter_hold(batch): meter_take returns it once the calling server's saves are committed, and never
 * if that fails. Returns nil and an error without memory. */
static int meter_hold(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  luaL_checktype(L, 1, LUA_TTABLE);
  ph_list *queue = push_queue(L);
  ticket *t = lua_newuserdatauv(L, sizeof *t, 1);
  lua_pushvalue(L, 1);
  lua_setiuservalue(L, -2, 1);
  lua_rawsetp(L, -2, t);
  bool must_hold = lph_must_hold(ctx);
  held_batch *held = must_hold ? lph_hold(ctx, sizeof *held, 0, end_hold) : NULL;
  if (held) {
    held->queue = queue;
    held->ticket = t;
    return 0;
  }
  enqueue(queue, t, !must_hold);
  return must_hold ? lph_error(L, PH_ENOMEM, NULL) : 0;
}

/* meter_take(): the next batch in the order of the commits, or nothing */
static int meter_take(lua_State *L) {
  ph_list *queue = push_queue(L);
  int tickets = lua_gettop(L);
  for (ph_list *link; (link = ph_list_pop(queue)); lua_settop(L, tickets)) {
    const ticket *t = PH_CONTAINER(link, ticket, link);
    lua_rawgetp(L, tickets, t);
    lua_pushnil(L);
    lua_rawsetp(L, tickets, t);
    lua_getiuservalue(L, -1, 1);
    if (t->is_committed) return 1;
  }
  return 0;
}

static const luaL_Reg functions[] = {{"meter_find", meter_find},
                                     {"meter_hold", meter_hold},
                                     {"meter_take", meter_take},
                                     {NULL, NULL}};

void lph_open_series(lph_ctx *ctx, lua_State *L) {
  ph_list_init(lua_newuserdatauv(L, sizeof(ph_list), 1));
  lua_newtable(L);
  lua_setiuservalue(L, -2, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &queue_key);
  lph_setfuncs(ctx, L, functions);
}
