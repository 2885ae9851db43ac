/* Compares a Lua value with a packed one. Equal values may pack to different bytes, because the
 * order of a table's keys depends on its past and on the node. */
#include <string.h>

#include "values/nulls.h"
#include "values/values.h"

static bool equals(lph_ctx *ctx, lua_State *L, ph_reader *r, int depth);

static bool has_pairs(lua_State *L, int table, uint32_t expected) {
  uint64_t count = 0;
  for (lua_pushnil(L); lua_next(L, table); lua_pop(L, 1)) count++;
  return count == expected;
}

/* Compares the table on the top with the items that follow the header. */
static bool equals_items(lph_ctx *ctx, lua_State *L, ph_reader *r, const ph_token *header,
                         int depth) {
  int table = lua_gettop(L);
  for (uint32_t i = 0; i < header->len; i++) {
    if (header->type == PH_T_ARRAY)
      lua_pushinteger(L, (lua_Integer)i + 1);
    else if (lph_unpack(ctx, L, r))
      return false;
    bool is_equal = lua_rawget(L, table) != LUA_TNIL && equals(ctx, L, r, depth + 1);
    lua_settop(L, table);
    if (!is_equal) return false;
  }
  return has_pairs(L, table, header->len);
}

/* Compares the null members of the object on the top with the first pairs, and takes those off the
 * header's count. */
static bool equals_nulls(lph_ctx *ctx, lua_State *L, ph_reader *r, ph_token *header) {
  int table = lua_gettop(L);
  uint32_t count = lph_nulls_push(L, table);
  bool is_equal = count <= header->len;
  for (uint32_t i = 1; i <= count && is_equal; i++) {
    ph_token value;
    lua_rawgeti(L, table + 1, i);
    is_equal = equals(ctx, L, r, 1) && ph_r_next(r, &value) == 0 && value.type == PH_T_NIL;
    lua_pop(L, 1);
    header->len--;
  }
  lua_settop(L, table);
  return is_equal;
}

/* Decoded JSON objects are marked by the width of their map's header, where that is possible. */
static int packed_kind(const lph_ctx *ctx, int kind, const ph_token *header) {
  bool can_mark = header->type == PH_T_MAP ? header->len <= LPH_MAX_DECODED_PAIRS
                                           : !header->len && lph_has_stable_values(ctx);
  return kind == LPH_KIND_JSON_DECODED && !can_mark ? LPH_KIND_PLAIN : kind;
}

static bool equals_table(lph_ctx *ctx, lua_State *L, ph_reader *r, int depth) {
  ph_token header;
  ph_reader object;
  uint64_t kind = LPH_KIND_PLAIN;
  const uint8_t *tag = r->p;
  luaL_checkstack(L, 8, NULL);
  if (depth > PH_MAX_DEPTH || ph_r_next(r, &header)) return false;
  if (header.type == PH_T_EXT && header.ext == PH_EXT_OBJECT) {
    ph_reader_init(&object, header.ptr, header.len);
    r = &object;
    if (ph_r_uint(r, &kind) || kind == LPH_KIND_PLAIN || ph_r_next(r, &header)) return false;
  }
  if (header.type != PH_T_ARRAY && header.type != PH_T_MAP) return false;
  if (*tag == LPH_MAP32 && header.len <= LPH_MAX_DECODED_PAIRS) kind = LPH_KIND_JSON_DECODED;
  int table_kind = lph_table_kind(ctx, L, -1), own_kind = packed_kind(ctx, table_kind, &header);
  if (own_kind < 0 || (uint64_t)own_kind != kind) return false;
  bool is_list = header.type == PH_T_ARRAY && header.len > 0; /* it is packed without its nulls */
  if (lph_is_json_kind(table_kind) && !is_list && !equals_nulls(ctx, L, r, &header)) return false;
  return equals_items(ctx, L, r, &header, depth);
}

static bool equals_string(lua_State *L, ph_reader *r) {
  size_t n;
  ph_token t;
  const char *text = lua_tolstring(L, -1, &n);
  return ph_r_next(r, &t) == 0 && t.type == PH_T_STR && ph_same(text, n, t.ptr, t.len);
}

static bool equals_integer(lua_State *L, ph_reader *r) {
  ph_token t;
  lua_Integer number = lua_tointeger(L, -1);
  if (ph_r_next(r, &t)) return false;
  return number < 0 ? t.type == PH_T_INT && t.i == number
                    : t.type == PH_T_UINT && t.u == (uint64_t)number;
}

/* By its bits, so that 1.0 differs from 1, -0.0 differs from 0.0, and a NaN equals itself. */
static bool equals_float(lua_State *L, ph_reader *r) {
  ph_token t;
  double number = lua_tonumber(L, -1);
  uint64_t bits;
  memcpy(&bits, &number, sizeof bits);
  return ph_r_next(r, &t) == 0 && t.type == PH_T_DOUBLE && t.u == bits;
}

/* Compares the value on the top with the next one of the reader [-0, +0]. */
static bool equals(lph_ctx *ctx, lua_State *L, ph_reader *r, int depth) {
  int type = lua_type(L, -1);
  if (type == LUA_TTABLE) return equals_table(ctx, L, r, depth);
  if (type == LUA_TSTRING) return equals_string(L, r);
  if (type == LUA_TNUMBER) return lua_isinteger(L, -1) ? equals_integer(L, r) : equals_float(L, r);
  if (lph_unpack(ctx, L, r)) return false;
  bool is_equal = lua_rawequal(L, -1, -2);
  lua_pop(L, 1);
  return is_equal;
}

bool lph_equals_packed(lph_ctx *ctx, lua_State *L, int idx, const void *packed, size_t n) {
  ph_reader r;
  ph_reader_init(&r, packed, n);
  luaL_checkstack(L, 1, NULL);
  lua_pushvalue(L, idx);
  bool is_equal = equals(ctx, L, &r, 1);
  lua_pop(L, 1);
  return is_equal;
}
