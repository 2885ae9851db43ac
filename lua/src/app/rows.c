/* Reads the saved rows of a running actor from its register. */
#include "hub/host/rows.h"

#include <stdlib.h>
#include <string.h>

#include "app/app.h"
#include "app/hubs/once.h"
#include "hubs/hubs.h"
#include "hubs/rows.h"
#include "values/values.h"
#include "wire/writer.h"

/* See lua/phub/app/rows/format.lua. */
enum { STRING_KEY = 's', INTEGER_KEY = 'i', INTEGER_BYTES = 8 };

/* ---- Keys */

static bool parse_key(ph_key name, ph_key prefix, lph_row_key *key) {
  if (name.n <= prefix.n || memcmp(name.p, prefix.p, prefix.n) != 0) return false;
  const uint8_t *kind = (const uint8_t *)name.p + prefix.n;
  *key = (lph_row_key){.text = {kind + 1, name.n - prefix.n - 1}};
  if (*kind == STRING_KEY) return true;
  if (key->text.n != INTEGER_BYTES) return false;
  uint64_t bits = 0;
  for (int i = 1; i <= INTEGER_BYTES; i++) bits = bits << 8 | kind[i];
  *key = (lph_row_key){.integer = (int64_t)bits};
  return true;
}

/* Counts the keys with this prefix, and the bytes of those that are strings. With `keys`, also
 * stores up to `room` of them there, and their bytes behind them. */
static size_t collect_keys(const ph_child *c, ph_key prefix, lph_row_key *keys, size_t room,
                           size_t *bytes) {
  ph_index_iter it = {0};
  size_t count = 0, used = 0;
  lph_row_key key;
  for (ph_named x; ph_child_next_row(c, &it, &x);) {
    if (!parse_key(x.name, prefix, &key)) continue;
    if (keys && count < room && used + key.text.n <= *bytes) {
      if (key.text.p) key.text.p = memcpy((char *)(keys + room) + used, key.text.p, key.text.n);
      keys[count] = key;
    }
    count++;
    used += key.text.n;
  }
  *bytes = used;
  return count;
}

/* row_keys(pid, prefix) -> the keys of a collection's saved rows, in ascending order; false: the
 * records cannot be read. The keys are copied, since an allocation may run a finalizer. */
static int row_keys(lua_State *L) {
  ph_key prefix;
  prefix.p = luaL_checklstring(L, 2, &prefix.n);
  const ph_child *c = lph_once_child(L);
  size_t bytes = 0, count = c ? collect_keys(c, prefix, NULL, 0, &bytes) : 0, copied = bytes;
  lph_row_key *keys = lua_newuserdatauv(L, count * sizeof *keys + bytes, 0);
  c = lph_once_child(L);
  if (!c || collect_keys(c, prefix, keys, count, &copied) != count || copied != bytes) {
    lua_pushboolean(L, false);
    return 1;
  }
  qsort(keys, count, sizeof *keys, lph_row_keys_compare);
  lua_createtable(L, (int)count, 0);
  for (size_t i = 0; i < count; i++) {
    if (keys[i].text.p)
      lua_pushlstring(L, keys[i].text.p, keys[i].text.n);
    else
      lua_pushinteger(L, keys[i].integer);
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  return 1;
}

/* ---- Pages */

enum { A_PREFIX = 2, A_KEYS, A_VERSION, A_WRITTEN, A_ATTACHED, AT_VALUES, AT_KEY };

/* The record of the row whose key is on the top. Empty if it cannot be read. */
static ph_key find_row(lph_ctx *ctx, lua_State *L, ph_key prefix) {
  uint8_t name[512], digits[INTEGER_BYTES];
  lph_row_key key = lph_check_row_key(L, -1);
  for (int i = 0; i < INTEGER_BYTES; i++)
    digits[i] = (uint8_t)((uint64_t)key.integer >> 8 * (INTEGER_BYTES - 1 - i));
  ph_key rest = key.text.p ? key.text : (ph_key){digits, sizeof digits};
  size_t length = prefix.n + 1 + rest.n;
  const ph_child *c = lph_once_child(L); /* each time, since unpacking may run a finalizer */
  if (!c || length > sizeof name) return (ph_key){0};
  memcpy(name, prefix.p, prefix.n);
  name[prefix.n] = key.text.p ? STRING_KEY : INTEGER_KEY;
  memcpy(name + prefix.n + 1, rest.p, rest.n);
  ph_buf *b = &ctx->packed;
  ph_buf_reset(b);
  ph_w_bin(b, name, length);
  if (b->oom) return (ph_key){0};
  return ph_child_record(c, (ph_key){ph_buf_at(b), ph_buf_size(b)});
}

/* Pushes the value in a row's record. False if that is damaged, or has not this version (0: any).
 */
static bool push_row(lph_ctx *ctx, lua_State *L, ph_key record, uint64_t version) {
  ph_reader r;
  ph_token value;
  uint32_t count;
  uint64_t stored;
  ph_reader_init(&r, record.p, record.n);
  if (ph_r_array(&r, &count) || count < 2 || ph_r_uint(&r, &stored)) return false;
  if (version && stored != version) return false;
  if (ph_r_next(&r, &value) || value.type != PH_T_STR) return false;
  ph_reader_init(&r, value.ptr, value.len);
  return lph_unpack(ctx, L, &r) == 0;
}

static bool is_empty(lua_State *L, int idx) {
  lua_pushnil(L);
  if (!lua_next(L, idx)) return true;
  lua_pop(L, 2);
  return false;
}

static bool has_key(lua_State *L, int idx) {
  lua_pushvalue(L, AT_KEY);
  bool has = lua_rawget(L, idx) != LUA_TNIL;
  lua_pop(L, 1);
  return has;
}

/* row_values(pid, prefix, keys, version, written, attached): see Store:values */
static int row_values(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_key prefix;
  prefix.p = luaL_checklstring(L, A_PREFIX, &prefix.n);
  uint64_t version = (uint64_t)luaL_optinteger(L, A_VERSION, 0);
  luaL_checktype(L, A_KEYS, LUA_TTABLE);
  luaL_checktype(L, A_WRITTEN, LUA_TTABLE);
  luaL_checktype(L, A_ATTACHED, LUA_TTABLE);
  lua_settop(L, A_ATTACHED);
  int count = (int)lua_rawlen(L, A_KEYS);
  bool has_changes = !is_empty(L, A_WRITTEN) || !is_empty(L, A_ATTACHED), has_gaps = false;
  lua_createtable(L, count, 0);
  for (int i = 1; i <= count; i++, lua_settop(L, AT_VALUES)) {
    lua_rawgeti(L, A_KEYS, i);
    bool is_changed = has_changes && (has_key(L, A_WRITTEN) || has_key(L, A_ATTACHED));
    if (!is_changed && push_row(ctx, L, find_row(ctx, L, prefix), version))
      lua_rawseti(L, AT_VALUES, i);
    else
      has_gaps = true;
  }
  lua_pushboolean(L, has_gaps);
  return 2;
}

/* row_names(pid) -> the names of the records of all saved rows */
static int row_names(lua_State *L) {
  ph_index_iter it = {0};
  ph_named x;
  lua_newtable(L);
  for (const ph_child *c; (c = lph_once_child(L)) && ph_child_next_row(c, &it, &x);) {
    lua_pushlstring(L, x.name.p, x.name.n);
    lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
  }
  return 1;
}

const luaL_Reg lph_row_functions[] = {{"once_row_keys", row_keys},
                                      {"once_row_values", row_values},
                                      {"once_row_names", row_names},
                                      {NULL, NULL}};
