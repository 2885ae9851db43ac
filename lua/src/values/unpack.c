/* Makes Lua values of packed ones (msgpack), which may be malformed. */
#include <string.h>

#include "values/keys.h"
#include "values/nulls.h"
#include "values/values.h"
#include "values/versioned.h"

/* levels that phub puts around values of the user's at most, as in the data of hooks */
enum { WRAPPED = 8 };

/* The maps in a long array mostly have the same keys in the same order. The first keys of the last
 * map stay on the stack, where they are cheaper to find than among all strings. */
enum { RECENT_KEYS = 8, LONG_ARRAY = 8 };

typedef struct recent_keys {
  int first; /* stack index */
  struct {
    const uint8_t *packed;
    size_t size; /* 0: none */
  } keys[RECENT_KEYS];
} recent_keys;

static int unpack_item(lph_ctx *ctx, lua_State *L, ph_reader *r, int depth, recent_keys *recent);

static int unpack_value(lph_ctx *ctx, lua_State *L, ph_reader *r, int depth) {
  return unpack_item(ctx, L, r, depth, NULL);
}

static __attribute__((noinline)) int unpack_array(lph_ctx *ctx, lua_State *L, ph_reader *r,
                                                  uint32_t n, int depth) {
  luaL_checkstack(L, RECENT_KEYS + 6, NULL);
  lua_createtable(L, (int)n, 0);
  int at = lua_gettop(L);
  recent_keys keys, *recent = NULL;
  if (n >= LONG_ARRAY) {
    keys = (recent_keys){.first = at + 1};
    recent = &keys;
    lua_settop(L, at + RECENT_KEYS);
  }
  for (uint32_t i = 1; i <= n; i++) {
    int rc = unpack_item(ctx, L, r, depth + 1, recent);
    if (rc < 0) {
      lua_settop(L, at - 1);
      return rc;
    }
    lua_rawseti(L, at, i);
  }
  if (recent) lua_settop(L, at);
  return 0;
}

static bool good_key(lua_State *L, int idx) {
  int type = lua_type(L, idx);
  if (type != LUA_TNUMBER) return lph_is_key(L, idx, type);
  lua_Number v = lua_tonumber(L, idx);
  return v == v; /* a NaN is no key */
}

static bool is_index(lua_State *L, int idx, lua_Integer size) {
  return lua_isinteger(L, idx) && (lua_Unsigned)lua_tointeger(L, idx) - 1 < (lua_Unsigned)size;
}

/* Lua 5.5 searches the hash part for a table's length in random steps, so a list with holes would
 * have different lengths on different nodes, and in a replay. Such a list, which is on the top, is
 * replaced by one with an array part of this size. Lua 5.4 needs none of this, and stored journals
 * depend on the lengths that it finds in the hash part. */
static void move_to_array(lua_State *L, lua_Integer size) {
  int source = lua_gettop(L), others = 0;
  for (lua_pushnil(L); lua_next(L, source); lua_pop(L, 1)) others += !is_index(L, -2, size);
  lua_createtable(L, (int)size, others);
  for (lua_pushnil(L); lua_next(L, source); lua_rawset(L, source + 1)) {
    lua_pushvalue(L, -2);
    lua_insert(L, -2);
  }
  lua_replace(L, source);
}

static int unpack_key(lph_ctx *ctx, lua_State *L, ph_reader *r, int depth) {
  int rc = unpack_value(ctx, L, r, depth);
  return rc == 0 && !good_key(L, -1) ? PH_EMALFORMED : rc;
}

/* The same for key number i of a map in a long array. */
static int unpack_recent_key(lph_ctx *ctx, lua_State *L, ph_reader *r, int depth,
                             recent_keys *recent, int i) {
  const uint8_t *packed = r->p;
  size_t size = recent->keys[i].size;
  if (size && size <= ph_reader_left(r) && memcmp(packed, recent->keys[i].packed, size) == 0) {
    r->p += size;
    lua_pushvalue(L, recent->first + i);
    return 0;
  }
  int rc = unpack_key(ctx, L, r, depth);
  if (rc < 0) return rc;
  recent->keys[i].packed = packed;
  recent->keys[i].size = (size_t)(r->p - packed);
  lua_copy(L, -1, recent->first + i);
  return 0;
}

static __attribute__((noinline)) int unpack_map(lph_ctx *ctx, lua_State *L, ph_reader *r,
                                                uint32_t n, int depth, recent_keys *recent) {
  luaL_checkstack(L, 6, NULL);
  lua_createtable(L, 0, (int)n);
  int at = lua_gettop(L);
  lua_Integer reach = 2 * (lua_Integer)n + 2; /* of a list that is at most half holes */
  bool has_index = false;
  for (uint32_t i = 0; i < n; i++) {
    int rc = recent && i < RECENT_KEYS ? unpack_recent_key(ctx, L, r, depth + 1, recent, (int)i)
                                       : unpack_key(ctx, L, r, depth + 1);
    if (rc == 0) rc = unpack_value(ctx, L, r, depth + 1);
    if (rc < 0) {
      lua_settop(L, at - 1);
      return rc;
    }
    if (LUA_VERSION_NUM >= 505 && is_index(L, at + 1, reach)) has_index = true;
    lua_rawset(L, at);
  }
  if (has_index) move_to_array(L, reach);
  return 0;
}

/* Its content was bytes to all who have looked at the message so far. It must be a table, for only
 * these count as levels. */
static int unpack_object(lph_ctx *ctx, lua_State *L, const ph_token *t, int depth) {
  ph_reader r;
  ph_token inner;
  uint64_t kind, version;
  ph_reader_init(&r, t->ptr, t->len);
  if (ph_r_uint(&r, &kind) || (kind == LPH_KIND_VERSIONED && ph_r_uint(&r, &version)) ||
      ph_value_check(r.p, ph_reader_left(&r)))
    return PH_EMALFORMED;
  if (kind == LPH_KIND_VERSIONED) return unpack_value(ctx, L, &r, depth + 1);
  if (kind == 0) {
    lua_pushlightuserdata(L, NULL);
    return 0;
  }
  ph_reader look = r;
  if (ph_r_next(&look, &inner) || (inner.type != PH_T_ARRAY && inner.type != PH_T_MAP))
    return PH_EMALFORMED;
  int rc = unpack_value(ctx, L, &r, depth);
  if (rc < 0) return rc;
  /* one of a kind that this version does not know stays a plain table */
  if (kind < LPH_KIND_COUNT) {
    lph_kind_push(ctx, L, (int)kind);
    lua_setmetatable(L, -2);
  }
  return 0;
}

static int unpack_ext(lph_ctx *ctx, lua_State *L, const ph_token *t, int depth) {
  if (t->ext == PH_EXT_OBJECT) return unpack_object(ctx, L, t, depth);
  uint64_t id;
  int rc = ph_id_from_ext(ctx->sys, t->ext, t->ptr, t->len, &id);
  if (rc == 0) lph_push_pid(L, id);
  return rc;
}

static int unpack_item(lph_ctx *ctx, lua_State *L, ph_reader *r, int depth, recent_keys *recent) {
  ph_token t;
  const uint8_t *tag = r->p;
  int rc = ph_r_next(r, &t);
  if (rc < 0) return rc;
  if (depth > PH_MAX_DEPTH + WRAPPED) return PH_EMALFORMED;
  switch (t.type) {
  case PH_T_NIL:
    lua_pushnil(L);
    return 0;
  case PH_T_BOOL:
    lua_pushboolean(L, t.b);
    return 0;
  case PH_T_UINT:
    if (t.u > INT64_MAX) return PH_EMALFORMED;
    lua_pushinteger(L, (lua_Integer)t.u);
    return 0;
  case PH_T_INT:
    lua_pushinteger(L, t.i);
    return 0;
  case PH_T_DOUBLE:
    lua_pushnumber(L, t.d);
    return 0;
  case PH_T_STR:
  case PH_T_BIN:
    lua_pushlstring(L, (const char *)t.ptr, t.len);
    return 0;
  case PH_T_ARRAY:
    return unpack_array(ctx, L, r, t.len, depth);
  case PH_T_MAP:
    rc = unpack_map(ctx, L, r, t.len, depth, recent);
    if (rc == 0 && *tag == LPH_MAP32 && t.len <= LPH_MAX_DECODED_PAIRS) {
      lph_kind_push(ctx, L, LPH_KIND_JSON_DECODED);
      lua_setmetatable(L, -2);
      ph_reader pairs;
      ph_reader_init(&pairs, tag, (size_t)(r->p - tag));
      if (ph_r_next(&pairs, &t) == 0) lph_nulls_unpack(L, pairs, t.len);
    }
    return rc;
  case PH_T_EXT:
    return unpack_ext(ctx, L, &t, depth);
  }
  return PH_EMALFORMED;
}

int lph_unpack(lph_ctx *ctx, lua_State *L, ph_reader *r) {
  luaL_checkstack(L, 6, NULL);
  return unpack_value(ctx, L, r, 1);
}

void lph_unpack_bytes(lph_ctx *ctx, lua_State *L, const ph_bytes *b) {
  ph_reader r;
  if (b) ph_reader_init(&r, b->data, b->len);
  if (!b || lph_unpack(ctx, L, &r) < 0) lua_pushnil(L);
}

void lph_take_reason(lph_ctx *ctx, lua_State *L, ph_bytes *reason) {
  ph_bytes_unref(ctx->env, ctx->taken); /* of one that raised */
  ctx->taken = reason;
  lph_unpack_bytes(ctx, L, reason);
  ctx->taken = NULL;
  ph_bytes_unref(ctx->env, reason);
}

int lph_unpack_each(lph_ctx *ctx, lua_State *L, int list, const ph_buf *values) {
  int err = values->oom ? PH_ENOMEM : 0;
  if (err || ph_buf_size(values) == 0) return err;
  ph_reader r;
  ph_reader_init(&r, ph_buf_at(values), ph_buf_size(values));
  while (ph_reader_left(&r) && !(err = lph_unpack(ctx, L, &r)))
    lua_rawseti(L, list, (lua_Integer)lua_rawlen(L, list) + 1);
  return err;
}
