/* Reads the records of a server that are not loaded with its state. Idempotency keys exist only in
 * the register, so they cost Lua no memory and a restart no time. */
#include "app/hubs/key_queue.h"
#include "app/hubs/once.h"
#include "hub/host/once.h"
#include "hub/host/uptime.h"
#include "hubs/hubs.h"
#include "proc/pacer.h"
#include "process/lsched.h"
#include "storage/keys/key_record.h"

static void push_value(lua_State *L, ph_key value) {
  ph_reader r;
  ph_reader_init(&r, value.p, value.n);
  int err = lph_unpack(lph_get(L), L, &r);
  if (err) lph_raise(L, err, "a saved record cannot be read");
}

/* add_messages(pid, records) -> records, with the journal's entries, the outbox and the receipts */
static int add_messages(lua_State *L) {
  const ph_child *c = lph_once_child(L);
  ph_index_iter it = {0};
  luaL_checktype(L, 2, LUA_TTABLE);
  if (!c) return lph_raise(L, PH_EEXIT, NULL);
  lua_settop(L, 2);
  for (ph_named x; ph_child_next_message(c, &it, &x); lua_rawset(L, 2)) {
    lua_pushlstring(L, x.name.p, x.name.n);
    push_value(L, x.value);
  }
  return 1;
}

/* saved_record(pid, name) -> its value as last saved, or nil; false: the records cannot be read */
static int saved_record(lua_State *L) {
  size_t n;
  const char *name = luaL_checklstring(L, 2, &n);
  const ph_child *c = lph_once_child(L);
  ph_buf *key = &lph_get(L)->packed;
  lua_pushboolean(L, false);
  if (!c) return 1;
  ph_buf_reset(key);
  ph_w_bin(key, name, n);
  if (key->oom) return lph_raise(L, PH_ENOMEM, NULL);
  ph_key value = ph_child_record(c, (ph_key){ph_buf_at(key), ph_buf_size(key)});
  value.n ? push_value(L, value) : lua_pushnil(L);
  return 1;
}

/* count_keys(pid) -> the numbers of the unsealed keys and of the sealed ones */
static int count_keys(lua_State *L) {
  const ph_child *c = lph_once_child(L);
  ph_key_counts keys = c ? ph_child_count_keys(c) : (ph_key_counts){0};
  lua_pushinteger(L, (lua_Integer)keys.unsealed);
  lua_pushinteger(L, (lua_Integer)keys.sealed);
  return 2;
}

/* Appends the key to the list on the top, without the first byte of the record's name. */
static void append_key(lua_State *L, const ph_named *x) {
  lua_pushlstring(L, (const char *)x->name.p + 1, x->name.n - 1);
  lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
}

/* unanswered_keys(pid) -> the keys whose call has no outcome */
static int unanswered_keys(lua_State *L) {
  const ph_child *c = lph_once_child(L);
  ph_index_iter it = {0};
  lua_newtable(L);
  uint64_t hash;
  for (ph_named x; c && ph_child_next_key(c, &it, &x, &hash);)
    if (!lph_key_summarise(x.value).is_answered) append_key(L, &x);
  return 1;
}

static int key_queue(lua_State *L) {
  lph_key_queue_new(L);
  return 1;
}

/* scan_keys(pid, queue, most, now, cursor) queues the expired ones among the next keys. Returns the
 * earliest and the latest expiry of the others, and the next cursor unless the scan is complete.
 * The first cursor is 0. */
static int scan_keys(lua_State *L) {
  lua_Integer most = luaL_checkinteger(L, 3);
  uint64_t now = (uint64_t)luaL_checkinteger(L, 4), earliest = LUA_MAXINTEGER, latest = 0;
  size_t cursor = (size_t)luaL_checkinteger(L, 5);
  const ph_child *c = lph_once_child(L);
  ph_index_iter it = {.table = (int)(cursor & 1), .slot = cursor >> 1};
  uint64_t hash;
  for (ph_named x; most > 0 && c && ph_child_next_key(c, &it, &x, &hash); most--) {
    uint64_t expires = lph_key_summarise(x.value).expires;
    if (expires <= now) {
      lph_key_queue_push(L, 2, (lph_queued_key){expires, hash});
    } else {
      if (expires < earliest) earliest = expires;
      if (expires > latest) latest = expires;
    }
  }
  lua_pushinteger(L, (lua_Integer)earliest);
  lua_pushinteger(L, (lua_Integer)latest);
  if (most > 0) return 2;
  lua_pushinteger(L, (lua_Integer)(it.slot << 1 | (size_t)it.table));
  return 3;
}

/* take_keys(pid, queue, most) -> the oldest keys of the queue, and the number of the remaining
 * ones. Leaves out a key that a call has used again since the scan. */
static int take_keys(lua_State *L) {
  lua_Integer most = luaL_checkinteger(L, 3);
  const ph_child *c = lph_once_child(L);
  lua_newtable(L);
  for (lph_queued_key key; most > 0 && lph_key_queue_pop(L, 2, &key); most--) {
    ph_named x;
    bool exists = c && ph_child_find_key(c, key.hash, &x);
    if (exists && lph_key_summarise(x.value).expires == key.expires) append_key(L, &x);
  }
  lua_pushinteger(L, (lua_Integer)lph_key_queue_count(L, 2));
  return 2;
}

static int credit_wakeup(lua_State *L) {
  ph_pacer_add_credit(lph_get(L)->sys);
  return 0;
}

/* last_use(pid) -> ph_child_last_use */
static int last_use(lua_State *L) {
  const ph_child *c = lph_once_child(L);
  lua_pushinteger(L, c ? (lua_Integer)ph_child_last_use(c) : 0);
  return 1;
}

/* restore_last_use(pid, time) */
static int restore_last_use(lua_State *L) {
  const ph_child *c = lph_once_child(L);
  if (c) ph_child_restore_last_use(c, (uint64_t)luaL_checkinteger(L, 2));
  return 0;
}

/* key_holders(hub, part) -> the numbers of those keys by child id, for a page of the registry; and
 * the next part, unless that page was the last one */
static int key_holders(lua_State *L) {
  enum { PAGE_ROWS = 1000 };
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  unsigned part = (unsigned)luaL_checkinteger(L, 2);
  lua_newtable(L);
  for (size_t rows = 0; hub && part < PH_HUB_PARTS && rows < PAGE_ROWS; part++)
    for (ph_row *r = NULL; (r = ph_hub_next_in(hub->h, part, r)); rows++) {
      size_t count = ph_row_count_keys(r), n;
      if (!count) continue;
      const char *id = ph_row_id(r, &n);
      lua_pushlstring(L, id, n);
      lua_pushinteger(L, (lua_Integer)count);
      lua_rawset(L, -3);
    }
  if (!hub || part >= PH_HUB_PARTS) return 1;
  lua_pushinteger(L, part);
  return 2;
}

/* hub_uptime(hub) -> the era, ms and lag of hub/host/uptime.h; zeros if the hub has ended */
static int hub_uptime(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  ph_uptime_reading uptime = hub ? ph_hub_uptime(hub->h) : (ph_uptime_reading){0};
  lua_pushinteger(L, (lua_Integer)uptime.era);
  lua_pushinteger(L, (lua_Integer)uptime.ms);
  lua_pushinteger(L, (lua_Integer)uptime.lag);
  return 3;
}

/* hub_measure_uptime(hub, ms) */
static int measure_uptime(lua_State *L) {
  lua_Integer ms = luaL_checkinteger(L, 2);
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  if (hub && ms > 0) ph_hub_measure_uptime(hub->h, (uint64_t)ms);
  return 0;
}

/* hub_declare_type(hub, name, version) -> see ph_hub_declare_type; 0 if the hub has ended */
static int declare_type(lua_State *L) {
  size_t n;
  const char *name = luaL_checklstring(L, 2, &n);
  uint64_t version = (uint64_t)luaL_checkinteger(L, 3);
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  uint64_t since = hub ? ph_hub_declare_type(hub->h, (ph_key){name, n}, version) : 0;
  lua_pushinteger(L, (lua_Integer)since);
  return 1;
}

/* once_take_hold_up(pid) -> nil, "brief" or "lasting": see ph_child_take_hold_up */
static int take_hold_up(lua_State *L) {
  static const char *const names[] = {
      [PH_HOLD_UP_BRIEF] = "brief", [PH_HOLD_UP_LASTING] = "lasting"};
  const ph_child *c = lph_once_child(L);
  lua_pushstring(L, c ? names[ph_child_take_hold_up(c)] : NULL);
  return 1;
}

const luaL_Reg lph_record_functions[] = {{"hub_declare_type", declare_type},
                                         {"hub_measure_uptime", measure_uptime},
                                         {"hub_uptime", hub_uptime},
                                         {"once_take_hold_up", take_hold_up},
                                         {"key_holders", key_holders},
                                         {"once_add_messages", add_messages},
                                         {"once_count_keys", count_keys},
                                         {"once_credit_wakeup", credit_wakeup},
                                         {"once_key_queue", key_queue},
                                         {"once_last_use", last_use},
                                         {"once_restore_last_use", restore_last_use},
                                         {"once_scan_keys", scan_keys},
                                         {"once_take_keys", take_keys},
                                         {"once_saved_record", saved_record},
                                         {"once_unanswered_keys", unanswered_keys},
                                         {NULL, NULL}};
