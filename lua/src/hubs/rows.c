#include "hubs/rows.h"

#include <stdlib.h>
#include <string.h>

#include "hub/host/rows.h"
#include "hubs/hubs.h"
#include "hubs/once.h"
#include "values/values.h"
#include "wire/writer.h"

/* See lua/phub/rows/format.lua. */
enum { INCARNATION = 'I', SUMMARY = 'W', ROW = 'w', STRING_KEY = 's', INTEGER_KEY = 'i' };
enum { INTEGER_BYTES = 8 };

/* ---- Order */

static int compare_bytes(ph_key a, ph_key b) {
  int order = memcmp(a.p, b.p, a.n < b.n ? a.n : b.n);
  return order ? order : (a.n > b.n) - (a.n < b.n);
}

typedef struct row_key {
  ph_key text; /* p is NULL for an integer */
  int64_t integer;
} row_key;

static int compare_keys(const void *left, const void *right) {
  const row_key *a = left, *b = right;
  if (a->text.p && b->text.p) return compare_bytes(a->text, b->text);
  if (a->text.p || b->text.p) return a->text.p ? 1 : -1;
  return (a->integer > b->integer) - (a->integer < b->integer);
}

static row_key check_key(lua_State *L, int arg) {
  row_key key = {0};
  if (lua_type(L, arg) == LUA_TSTRING)
    key.text.p = lua_tolstring(L, arg, &key.text.n);
  else
    key.integer = luaL_checkinteger(L, arg);
  return key;
}

static int row_key_is_less(lua_State *L) {
  row_key a = check_key(L, 1), b = check_key(L, 2);
  lua_pushboolean(L, compare_keys(&a, &b) < 0);
  return 1;
}

static bool parse_key(ph_key name, ph_key prefix, row_key *key) {
  if (name.n <= prefix.n || memcmp(name.p, prefix.p, prefix.n) != 0) return false;
  const uint8_t *kind = (const uint8_t *)name.p + prefix.n;
  *key = (row_key){.text = {kind + 1, name.n - prefix.n - 1}};
  if (*kind == STRING_KEY) return true;
  if (key->text.n != INTEGER_BYTES) return false;
  uint64_t bits = 0;
  for (int i = 1; i <= INTEGER_BYTES; i++) bits = bits << 8 | kind[i];
  *key = (row_key){.integer = (int64_t)bits};
  return true;
}

/* Counts the keys with this prefix, and the bytes of those that are strings. With `keys`, also
 * stores up to `room` of them there, and their bytes behind them. */
static size_t collect_keys(const ph_child *c, ph_key prefix, row_key *keys, size_t room,
                           size_t *bytes) {
  ph_index_iter it = {0};
  size_t count = 0, used = 0;
  row_key key;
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
  row_key *keys = lua_newuserdatauv(L, count * sizeof *keys + bytes, 0);
  c = lph_once_child(L);
  if (!c || collect_keys(c, prefix, keys, count, &copied) != count || copied != bytes) {
    lua_pushboolean(L, false);
    return 1;
  }
  qsort(keys, count, sizeof *keys, compare_keys);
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
  row_key key = check_key(L, -1);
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

/* ---- Saved states */

static ph_reader records_of(ph_key saved) {
  ph_reader r;
  uint32_t count;
  ph_reader_init(&r, saved.p, saved.n);
  if (ph_r_skip(&r) || ph_r_map(&r, &count)) ph_reader_init(&r, NULL, 0);
  return r;
}

/* The next record with a binary name. */
static bool next_record(ph_reader *r, ph_named *out) {
  const uint8_t *key, *value;
  size_t key_len, value_len;
  while (!ph_r_value(r, &key, &key_len) && !ph_r_value(r, &value, &value_len)) {
    ph_reader name;
    ph_token t;
    ph_reader_init(&name, key, key_len);
    if (ph_r_next(&name, &t) || t.type != PH_T_BIN || t.len == 0) continue;
    *out = (ph_named){{t.ptr, t.len}, {value, value_len}};
    return true;
  }
  return false;
}

static int kind_of(const ph_named *x) {
  return *(const char *)x->name.p;
}

static ph_key find_record(ph_key saved, int kind) {
  ph_reader r = records_of(saved);
  for (ph_named x; next_record(&r, &x);)
    if (kind_of(&x) == kind) return x.value;
  return (ph_key){0};
}

ph_key lph_rows_summary(ph_key saved) {
  return find_record(saved, SUMMARY);
}

static int push_value(lua_State *L, ph_key packed) {
  ph_reader r;
  ph_reader_init(&r, packed.p, packed.n);
  return lph_unpack(lph_get(L), L, &r);
}

int lph_rows_unpack(lua_State *L, ph_key saved) {
  int top = lua_gettop(L), err = 0;
  ph_reader r = records_of(saved);
  for (ph_named x; !err && next_record(&r, &x);) {
    if (kind_of(&x) != ROW && kind_of(&x) != SUMMARY) continue;
    if (lua_gettop(L) == top) lua_newtable(L);
    if (kind_of(&x) == SUMMARY) {
      if (!(err = push_value(L, x.value))) lua_setfield(L, top, "summary");
    } else {
      lua_pushlstring(L, x.name.p, x.name.n);
      if (!(err = push_value(L, x.value))) lua_rawset(L, top + 1);
    }
  }
  lua_settop(L, top + 1); /* nil without rows */
  lua_setfield(L, top, "rows");
  return err;
}

static int push_record(lua_State *L, int kind) {
  ph_key saved;
  saved.p = luaL_checklstring(L, 1, &saved.n);
  ph_key value = find_record(saved, kind);
  int err = value.n ? push_value(L, value) : 0;
  return err ? lph_raise(L, err, NULL) : value.n != 0;
}

/* state_incarnation(packed) -> the actor's incarnation; nothing if it has none */
static int state_incarnation(lua_State *L) {
  return push_record(L, INCARNATION);
}

/* state_record(packed, letter) -> the only record of that kind; nothing if there is none */
static int state_record(lua_State *L) {
  return push_record(L, *luaL_checkstring(L, 2));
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

static const luaL_Reg functions[] = {{"state_incarnation", state_incarnation},
                                     {"state_record", state_record},
                                     {"once_row_keys", row_keys},
                                     {"once_row_values", row_values},
                                     {"once_row_names", row_names},
                                     {"row_key_is_less", row_key_is_less},
                                     {NULL, NULL}};

void lph_open_rows(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
