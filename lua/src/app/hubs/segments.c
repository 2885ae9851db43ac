/* The functions of lua/phub/app/once/delivery/segments.lua. Argument 1 is the pid of a server. Lua
 * names a segment by the packed key of its record.
 *
 * A server that has lost its register has no records. Its functions then return false. */
#include "app/hubs/once.h"
#include "hubs/hubs.h"
#include "process/lsched.h"
#include "storage/keys/sealing.h"
#include "wire/reader.h"

enum {
  SEALED_PER_UNSEALED = 64, /* a child with many keys has larger segments, */
  MOST_GROWTH = 4,          /* by up to this factor */
  LEAST_INDEX_BYTES = 32 << 10,
  MOST_INDEX_BYTES = 400 << 10,
  ERASED_AT_ONCE = 16 /* segments */
};

static int fail(lua_State *L, int err) {
  return lph_raise(L, err, "sealed idempotency keys: %s", ph_err_text(err));
}

static int push_false(lua_State *L) {
  lua_pushboolean(L, false);
  return 1;
}

static ph_key check_bytes(lua_State *L, int arg) {
  ph_key bytes;
  bytes.p = luaL_checklstring(L, arg, &bytes.n);
  return bytes;
}

static void append_name(lua_State *L, ph_segment_name name) {
  uint8_t key[PH_SEGMENT_KEY];
  lua_pushlstring(L, ph_segment_key(name, key).p, sizeof key);
  lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
}

static ph_buf *begin_changes(lua_State *L) {
  ph_buf *changes = &lph_get(L)->packed;
  ph_buf_reset(changes);
  return changes;
}

/* Makes the changes atomic with the next save. */
static void put_changes(lua_State *L, int err, const ph_buf *changes) {
  if (err) fail(L, err);
  if (ph_buf_size(changes)) lph_once_put(L, (ph_key){ph_buf_at(changes), ph_buf_size(changes)});
}

/* ---- Sealing */

static size_t index_bytes(const lph_ctx *ctx) {
  size_t bytes = LEAST_INDEX_BYTES + ctx->max_message / 2; /* a commit is one message */
  return bytes < MOST_INDEX_BYTES ? bytes : MOST_INDEX_BYTES;
}

/* seal_keys(pid, now, least weight, cursor or nil) -> the weight of the new keys after which to
 * call again, whether records have changed, and the next cursor */
static int seal_keys(lua_State *L) {
  const lph_ctx *ctx = lph_get(L);
  uint64_t now = (uint64_t)luaL_checkinteger(L, 2);
  size_t least = (size_t)luaL_checkinteger(L, 3);
  size_t cursor = (size_t)luaL_optinteger(L, 4, 0);
  const ph_child *c = lph_once_child(L);
  ph_key_counts keys = c ? ph_child_count_keys(c) : (ph_key_counts){0};
  size_t weight = keys.unsealed + keys.unsealed_bytes / LPH_WEIGHT_BYTES;
  size_t due = keys.sealed / SEALED_PER_UNSEALED;
  due = due < least ? least : due > MOST_GROWTH * least ? MOST_GROWTH * least : due;
  if (weight < due || !ph_child_may_seal(c)) {
    lua_pushinteger(L, weight < due ? (lua_Integer)(due - weight) : 0);
    return 1;
  }
  ph_buf *changes = begin_changes(L);
  lph_seal seal = {now, .least = (due + 1) / 2, .index_bytes = index_bytes(ctx),
                   .next = {.table = (int)(cursor & 1), .slot = cursor >> 1}};
  put_changes(L, lph_keys_seal(c, &seal, changes), changes);
  bool has_changed = seal.weight >= seal.least;
  /* Large replies are sealed one at a time, so each call that seals none would add to a backlog. */
  if (!has_changed && cursor) {
    lua_settop(L, 3);
    return seal_keys(L);
  }
  bool others_await_replies = !has_changed;
  lua_pushinteger(L, others_await_replies ? (lua_Integer)seal.least : 0);
  lua_pushboolean(L, has_changed);
  if (seal.next.table > 1) return 2;
  lua_pushinteger(L, (lua_Integer)(seal.next.slot << 1 | (size_t)seal.next.table));
  return 3;
}

/* ---- Lookups */

/* Appends to the list on the top, which it first creates in place of nil. */
static int add_candidates(lua_State *L, const lph_key_index *x, uint32_t tag, uint64_t now) {
  for (size_t i = lph_index_search(x, tag); i < lph_index_count_keys(x); i++) {
    lph_key_pair pair = lph_index_pair(x, i);
    if (pair.tag != tag) break;
    if (pair.position >= lph_index_count_segments(x)) return PH_EDAMAGED;
    lph_listed_segment s = lph_index_segment(x, pair.position);
    if (s.latest <= now) continue;
    if (lua_isnil(L, -1)) lua_newtable(L);
    append_name(L, s.name);
  }
  return 0;
}

/* find_segments(pid, key, now) -> a list of the segments that may have the key, or nil */
static int find_segments(lua_State *L) {
  uint8_t digest[LPH_KEY_DIGEST];
  uint64_t now = (uint64_t)luaL_checkinteger(L, 3);
  int more = lph_key_digest(check_bytes(L, 2), digest);
  const ph_child *c = lph_once_child(L);
  if (!c) return push_false(L);
  ph_index_iter it = {0};
  lph_key_index x;
  lua_pushnil(L);
  while (more >= 0 && (more = lph_next_index(c, &it, &x)) > 0)
    more = add_candidates(L, &x, lph_key_tag(digest, x.salt), now);
  return more < 0 ? fail(L, more) : 1;
}

static int push_body(lua_State *L) {
  const ph_bytes *body = lua_touserdata(L, 1);
  lua_pushlstring(L, (const char *)body->data, body->len);
  return 1;
}

static int read_again(lua_State *L, int, lua_KContext) {
  lph_ctx *ctx = lph_get(L);
  ph_key key = check_bytes(L, 2);
  ph_bytes *body = NULL;
  luaL_argcheck(L, ph_is_segment_key(key), 2, "a segment expected");
  lph_task *t = lph_wait_begin(L, ctx);
  const ph_child *c = lph_once_child(L);
  int err = c ? ph_wait(lph_waiter(t), PH_NEVER) : PH_EEXIT;
  if (!err) err = ph_child_read_segment(c, key, t->w.obj.ref, &body);
  if (err == PH_EAGAIN) return lph_wait(L, t, read_again);
  lph_wait_drop(t);
  if (err == PH_ENOTFOUND) { /* an index names it, so somebody has deleted its row */
    lua_pushlstring(L, PH_LOST_SEGMENT.p, PH_LOST_SEGMENT.n);
    return 1;
  }
  if (err) return push_false(L);
  lua_pushcfunction(L, push_body);
  lua_pushlightuserdata(L, body);
  err = lua_pcall(L, 1, 1, 0);
  ph_bytes_unref(ctx->env, body);
  return err == LUA_OK ? 1 : lua_error(L);
}

/* read_segment(pid, segment) -> its body; false also if it cannot be read at the moment */
static int read_segment(lua_State *L) {
  lua_settop(L, 2);
  return read_again(L, LUA_OK, 0);
}

/* search_segment(body, key) -> the packed value of the key's record, or nil; false: the body is
 * lost. After an erasure, a key that was used again may have two entries. */
static int search_segment(lua_State *L) {
  ph_key body = check_bytes(L, 1), entries, latest = {0};
  uint8_t digest[LPH_KEY_DIGEST];
  lph_key_entry e;
  if (ph_is_lost_segment(body)) return push_false(L);
  int more = lph_key_digest(check_bytes(L, 2), digest);
  if (!more) more = lph_segment_entries(body, &entries);
  while (more >= 0 && (more = lph_take_entry(&entries, &e)) > 0)
    if (memcmp(e.digest, digest, sizeof digest) == 0) latest = e.value;
  if (more < 0) return fail(L, more);
  if (latest.p) lua_pushlstring(L, latest.p, latest.n);
  return latest.p != NULL;
}

/* ---- Expiry */

/* survey_segments(pid, now) -> bounds of the expiries in the segments that stay, as for scan_keys,
 * and the number of the expired segments */
static int survey_segments(lua_State *L) {
  uint64_t now = (uint64_t)luaL_checkinteger(L, 2), earliest = LUA_MAXINTEGER, latest = 0;
  const ph_child *c = lph_once_child(L);
  ph_index_iter it = {0};
  lua_Integer expired = 0;
  int more = 0;
  for (lph_key_index x; c && (more = lph_next_index(c, &it, &x)) > 0;)
    for (size_t i = 0; i < lph_index_count_segments(&x); i++) {
      lph_listed_segment s = lph_index_segment(&x, i);
      expired += s.latest <= now;
      if (s.latest <= now) continue;
      if (s.earliest < earliest) earliest = s.earliest;
      if (s.latest > latest) latest = s.latest;
    }
  if (more < 0) return fail(L, more);
  lua_pushinteger(L, (lua_Integer)earliest);
  lua_pushinteger(L, (lua_Integer)latest);
  lua_pushinteger(L, expired);
  return 3;
}

/* expire_segments(pid, now, most) -> the numbers of the segments and the keys that it has removed
 */
static int expire_segments(lua_State *L) {
  uint64_t now = (uint64_t)luaL_checkinteger(L, 2);
  size_t most = (size_t)luaL_checkinteger(L, 3);
  const ph_child *c = lph_once_child(L);
  ph_buf *changes = begin_changes(L);
  lph_expiry expiry = {.now = now, .most = most, .index_bytes = index_bytes(lph_get(L))};
  if (c) put_changes(L, lph_segments_expire(c, &expiry, changes), changes);
  lua_pushinteger(L, (lua_Integer)expiry.segments);
  lua_pushinteger(L, (lua_Integer)expiry.keys);
  return 2;
}

/* ---- Erasure */

/* unerased_segments(pid) -> a list of some that have replies, all of one index; nil if none has */
static int unerased_segments(lua_State *L) {
  const ph_child *c = lph_once_child(L);
  if (!c) return push_false(L);
  ph_index_iter it = {0};
  size_t count = 0;
  int more = 0;
  lua_newtable(L);
  for (lph_key_index x; !count && (more = lph_next_index(c, &it, &x)) > 0;)
    for (size_t i = 0; i < lph_index_count_segments(&x) && count < ERASED_AT_ONCE; i++) {
      lph_listed_segment s = lph_index_segment(&x, i);
      if (s.is_erased) continue;
      append_name(L, s.name);
      count++;
    }
  return more < 0 ? fail(L, more) : count > 0;
}

/* erase_segments(pid, that list, a list of their bodies) */
static int erase_segments(lua_State *L) {
  lph_segment_body bodies[ERASED_AT_ONCE];
  size_t count = (size_t)luaL_len(L, 2);
  luaL_argcheck(L, count <= ERASED_AT_ONCE, 2, "too many segments");
  for (size_t i = 0; i < count; i++) {
    lua_geti(L, 2, (lua_Integer)i + 1); /* key */
    lua_geti(L, 3, (lua_Integer)i + 1); /* key, body */
    ph_key key = check_bytes(L, -2);
    luaL_argcheck(L, ph_is_segment_key(key), 2, "segments expected");
    bodies[i] = (lph_segment_body){ph_segment_name_of(key), check_bytes(L, -1)};
    lua_pop(L, 2); /* the lists keep both */
  }
  const ph_child *c = lph_once_child(L);
  ph_buf *changes = begin_changes(L);
  if (c) put_changes(L, lph_segments_erase_replies(c, bodies, count, changes), changes);
  return 0;
}

/* ---- Repairs. PostgreSQL has no checksums of phub for the other records. */

/* Adds its segments to the set on the top. */
static void note_listed(lua_State *L, const lph_key_index *x) {
  uint8_t key[PH_SEGMENT_KEY];
  for (size_t i = 0; i < lph_index_count_segments(x); i++) {
    lua_pushlstring(L, ph_segment_key(lph_index_segment(x, i).name, key).p, sizeof key);
    lua_pushboolean(L, true);
    lua_rawset(L, -3);
  }
}

/* check_indexes(pid) -> a list of the segments that no intact index has; nil if all is well.
 * Removes the damaged indexes. */
static int check_indexes(lua_State *L) {
  const ph_child *c = lph_once_child(L);
  if (!c) return 0;
  ph_buf *changes = begin_changes(L);
  ph_index_iter it = {0};
  lua_newtable(L); /* listed */
  for (ph_named record; ph_child_next_index(c, &it, &record);) {
    lph_key_index x;
    if (lph_index_parse(record.name, record.value, &x) == 0 && lph_index_is_intact(&x)) {
      note_listed(L, &x);
      continue;
    }
    ph_w_bin(changes, record.name.p, record.name.n);
    ph_w_nil(changes);
  }
  lua_newtable(L); /* listed, others */
  it = (ph_index_iter){0};
  for (ph_key key; ph_child_next_segment(c, &it, &key);) {
    lua_pushlstring(L, key.p, key.n);
    bool is_listed = lua_rawget(L, -3) != LUA_TNIL;
    lua_pop(L, 1);
    if (!is_listed) append_name(L, ph_segment_name_of(key));
  }
  bool has_damage = ph_buf_size(changes) > 0 || lua_rawlen(L, -1) > 0;
  put_changes(L, changes->oom ? PH_ENOMEM : 0, changes);
  return has_damage;
}

/* index_segment(pid, segment, body) */
static int index_segment(lua_State *L) {
  const lph_ctx *ctx = lph_get(L);
  ph_key key = check_bytes(L, 2);
  luaL_argcheck(L, ph_is_segment_key(key), 2, "a segment expected");
  lph_segment_body segment = {ph_segment_name_of(key), check_bytes(L, 3)};
  const ph_child *c = lph_once_child(L);
  ph_buf *changes = begin_changes(L);
  if (c) put_changes(L, lph_segment_index(c, &segment, index_bytes(ctx), changes), changes);
  return 0;
}

const luaL_Reg lph_segment_functions[] = {{"once_check_indexes", check_indexes},
                                          {"once_index_segment", index_segment},
                                          {"once_seal_keys", seal_keys},
                                          {"once_find_segments", find_segments},
                                          {"once_read_segment", read_segment},
                                          {"once_search_segment", search_segment},
                                          {"once_survey_segments", survey_segments},
                                          {"once_expire_segments", expire_segments},
                                          {"once_unerased_segments", unerased_segments},
                                          {"once_erase_segments", erase_segments},
                                          {NULL, NULL}};
