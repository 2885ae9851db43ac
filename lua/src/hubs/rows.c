#include "hubs/rows.h"

#include <string.h>

#include "hub/host/rows.h"
#include "hubs/hubs.h"
#include "values/values.h"

/* See lua/phub/app/rows/format.lua. */
enum { INCARNATION = 'I', SUMMARY = 'W', ROW = 'w' };

/* ---- Order */

static int compare_bytes(ph_key a, ph_key b) {
  int order = memcmp(a.p, b.p, a.n < b.n ? a.n : b.n);
  return order ? order : (a.n > b.n) - (a.n < b.n);
}

int lph_row_keys_compare(const void *left, const void *right) {
  const lph_row_key *a = left, *b = right;
  if (a->text.p && b->text.p) return compare_bytes(a->text, b->text);
  if (a->text.p || b->text.p) return a->text.p ? 1 : -1;
  return (a->integer > b->integer) - (a->integer < b->integer);
}

lph_row_key lph_check_row_key(lua_State *L, int arg) {
  lph_row_key key = {0};
  if (lua_type(L, arg) == LUA_TSTRING)
    key.text.p = lua_tolstring(L, arg, &key.text.n);
  else
    key.integer = luaL_checkinteger(L, arg);
  return key;
}

static int row_key_is_less(lua_State *L) {
  lph_row_key a = lph_check_row_key(L, 1), b = lph_check_row_key(L, 2);
  lua_pushboolean(L, lph_row_keys_compare(&a, &b) < 0);
  return 1;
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

static const luaL_Reg functions[] = {{"state_incarnation", state_incarnation},
                                     {"state_record", state_record},
                                     {"row_key_is_less", row_key_is_less},
                                     {NULL, NULL}};

void lph_open_rows(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
