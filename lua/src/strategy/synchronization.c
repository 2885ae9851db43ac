/* Synchronisation strategies written in Lua: how the changes of this hub get to the others.
 *
 * To them the changes are a string. The hub makes sure that all get them in the end, and before
 * what rests on them (core/hub/members/relay.h). */
#include "strategy/own.h"

typedef struct state {
  ph_raw raw;
  uint64_t interval;
} state;

/* ---- What the strategy is asked */

typedef struct news {
  lph_own *own;
  const ph_buf *changes;
  bool adds;
} news;

static int give_changes(lua_State *L, void *arg) {
  const news *n = arg;
  lua_pushlstring(L, (const char *)ph_buf_at(n->changes), ph_buf_size(n->changes));
  lua_pushstring(L, lph_sys(n->own->hub->ctx)->nodes[PH_SELF]->name);
  lua_pushstring(L, n->adds ? "add" : "rem");
  lua_newtable(L);
  return 4;
}

static void propagate(void *self, const ph_buf *changes, bool adds) {
  news n = {lph_own_of(self), changes, adds};
  lph_method m = {.own = n.own, .name = "propagate", .give = give_changes, .arg = &n};
  (void)lph_own_ask(&m);
}

static int give_others(lua_State *L, void *arg) {
  ph_hub *h = arg;
  lua_Integer i = 0;
  lua_newtable(L);
  for (const ph_nodeent *n = NULL; (n = ph_hub_next_member(h, n));) {
    if (n->index == PH_SELF) continue;
    lua_pushlstring(L, n->name, n->name_len);
    lua_rawseti(L, -2, ++i);
  }
  return 1;
}

static void tick(void *self, ph_hub *h) {
  lph_method m = {.own = lph_own_of(self), .name = "init_sync", .give = give_others, .arg = h};
  if (m.own->begun) (void)lph_own_ask(&m);
  ph_host_strategies[PH_SYNCHRONIZATION].synchronization.tick(self, h);
}

static uint64_t interval(void *self) {
  return ((const state *)self)->interval;
}

/* ---- What its like on other nodes says goes to a process: lua/phub/strategy/own.lua */

typedef struct message {
  const lph_own *own;
  const ph_nodeent *from;
  ph_reader *r;
  int err;
} message;

static int hear(lua_State *L) {
  message *m = lua_touserdata(L, 1);
  const lph_own *o = m->own;
  lph_slot_push(o->hub->ctx, L, o->handler);
  lph_hub_push(L, o->hub);
  m->err = lph_unpack(o->hub->ctx, L, m->r);
  if (m->err) return 0;
  lua_pushlstring(L, m->from->name, m->from->name_len);
  lua_call(L, 3, 0);
  return 0;
}

static int receive(void *self, ph_hub *, const ph_nodeent *from, ph_reader *r) {
  message m = {lph_own_of(self), from, r, 0};
  int err = lph_protected(m.own->hub->ctx, hear, &m);
  return m.err ? m.err : err == PH_ENOMEM ? err : 0;
}

/* ---- The table of functions */

static int read_interval(lua_State *L) {
  state *s = lua_touserdata(L, 1);
  if (lph_own_field(L, lph_own_of(s), "sync_interval") == LUA_TNIL ||
      lph_to_ms(L, -1, &s->interval))
    s->interval = 15000;
  return 0;
}

static int begin(void *self, ph_hub *h) {
  int err = lph_own_begin(self, h);
  return err ? err : lph_protected(lph_own_of(self)->hub->ctx, read_interval, self);
}

void lph_own_synchronization(lua_State *L, lph_own *o) {
  lua_getfield(L, -2, "hear");
  o->handler = lph_slot_new(o->hub->ctx, L);
  o->is.size = sizeof(state);
  o->is.begin = begin;
  o->table.synchronization.propagate = propagate;
  o->table.synchronization.tick = tick;
  o->table.synchronization.interval = interval;
  o->table.synchronization.receive = receive;
}

/* ---- Its tools */

static int push_buffer(lua_State *L) {
  const ph_buf *b = lua_touserdata(L, 1);
  lua_pushlstring(L, (const char *)ph_buf_at(b), ph_buf_size(b));
  return 1;
}

/* The buffer as a string, and frees it; or nil, err. */
static int answer(lua_State *L, ph_buf *b, int err) {
  lua_pushcfunction(L, push_buffer);
  lua_pushlightuserdata(L, b);
  int status = err ? LUA_OK : lua_pcall(L, 1, 1, 0);
  ph_buf_deinit(b);
  if (status != LUA_OK) return lua_error(L);
  return err ? lph_error(L, err, NULL) : 1;
}

/* sync_digest(hub) */
static int sync_digest(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  uint8_t digest[PH_SYNC_DIGEST];
  if (!hub) return lph_no_hub(L);
  ph_hub_sync_digest(hub->h, digest);
  lua_pushlstring(L, (const char *)digest, sizeof digest);
  return 1;
}

/* sync_data(hub[, digest]) */
static int sync_data(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t n = PH_SYNC_DIGEST;
  const char *digest = luaL_optlstring(L, 2, NULL, &n);
  luaL_argcheck(L, !digest || n == PH_SYNC_DIGEST, 2, "what sync_digest has given expected");
  if (!hub) return lph_no_hub(L);
  ph_buf b;
  ph_buf_init(&b, lph_env(hub->ctx));
  return answer(L, &b, ph_hub_sync_data(hub->h, (const uint8_t *)digest, &b));
}

/* sync_send(hub, node, data) -> true */
static int sync_send(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t n;
  luaL_checktype(L, 2, LUA_TSTRING);
  luaL_checkany(L, 3);
  const char *node = lua_tolstring(L, 2, &n);
  if (!hub) return lph_no_hub(L);
  char path[LPH_PATH] = "data";
  ph_buf b;
  ph_buf_init(&b, lph_env(hub->ctx));
  int err = lph_pack(hub->ctx, L, 3, &b, path, sizeof path);
  bool sends = !err;
  if (sends) err = ph_hub_sync_send(hub->h, node, n, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  if (err) return sends ? lph_error(L, err, NULL) : lph_error(L, err, "%s", path);
  lua_pushboolean(L, true);
  return 1;
}

/* sync_apply(hub, changes) -> true */
static int sync_apply(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t n;
  luaL_checktype(L, 2, LUA_TSTRING);
  const char *changes = lua_tolstring(L, 2, &n);
  if (!hub) return lph_no_hub(L);
  int err = ph_hub_sync_apply(hub->h, changes, n);
  if (err) return lph_error(L, err, NULL);
  lua_pushboolean(L, true);
  return 1;
}

/* sync_spread(hub, changes, recipients) -> true: to so many members, which tell the others */
static int sync_spread(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t n;
  const char *changes = luaL_checklstring(L, 2, &n);
  lua_Integer recipients = luaL_checkinteger(L, 3);
  if (!hub) return lph_no_hub(L);
  int err = ph_hub_sync_spread(hub->h, changes, n, (size_t)recipients);
  if (err) return lph_error(L, err, NULL);
  lua_pushboolean(L, true);
  return 1;
}

const luaL_Reg lph_synchronization_functions[] = {
    {"sync_digest", sync_digest}, {"sync_data", sync_data},     {"sync_send", sync_send},
    {"sync_apply", sync_apply},   {"sync_spread", sync_spread}, {NULL, NULL}};
