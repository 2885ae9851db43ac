#include "values/snapshot.h"

/* The stack of snapshot_add: its arguments, the snapshot's fields, and the table being copied. */
enum { SNAPSHOT = 1, VALUE, PARENT, KEY, SKIPPED, MEMBERS, POSITIONS, ENTRIES, CLOSURES, OPAQUE };
enum { UNREAD = OPAQUE + 1, TABLE };
enum { MEMBER_SLOTS = 3 };

static lua_Integer length_of(lua_State *L, int list) {
  return (lua_Integer)lua_rawlen(L, list);
}

static void append(lua_State *L, int list, lua_Integer *length, int value) {
  lua_pushvalue(L, value);
  lua_rawseti(L, list, ++*length);
}

static bool has_key(lua_State *L, int table, int key) {
  lua_pushvalue(L, key);
  bool has = lua_rawget(L, table) != LUA_TNIL;
  lua_pop(L, 1);
  return has;
}

static bool is_plain(int type) {
  return type == LUA_TNIL || type == LUA_TBOOLEAN || type == LUA_TNUMBER || type == LUA_TSTRING;
}

/* Notes the first place of a value that has an identity. All indices are absolute. */
static void add_member(lua_State *L, lua_Integer *members, int value, int parent, int key) {
  if (is_plain(lua_type(L, value)) || !is_plain(lua_type(L, key))) return;
  if (has_key(L, POSITIONS, value)) return;
  if (lua_istable(L, SKIPPED) && has_key(L, SKIPPED, value)) return;
  lua_pushvalue(L, value);
  lua_pushinteger(L, *members + 1);
  lua_rawset(L, POSITIONS);
  append(L, MEMBERS, members, value);
  append(L, MEMBERS, members, parent);
  append(L, MEMBERS, members, key);
}

static bool is_readable(lua_State *L) {
  if (!lua_istable(L, TABLE) || lua_rawequal(L, TABLE, UNREAD)) return false;
  if (!lua_getmetatable(L, TABLE)) return true;
  lua_gettable(L, OPAQUE);
  bool is_opaque = lua_toboolean(L, -1);
  lua_pop(L, 1);
  return !is_opaque;
}

static void copy_table(lua_State *L, lua_Integer *members, lua_Integer *entries) {
  append(L, ENTRIES, entries, TABLE);
  append(L, ENTRIES, entries, TABLE); /* reserves the slot of the record's end */
  lua_Integer end_slot = *entries;
  for (lua_pushnil(L); lua_next(L, TABLE);) {
    add_member(L, members, TABLE + 2, TABLE, TABLE + 1);
    append(L, ENTRIES, entries, TABLE + 1);
    lua_rawseti(L, ENTRIES, ++*entries);
  }
  lua_pushinteger(L, *entries);
  lua_rawseti(L, ENTRIES, end_slot);
}

/* snapshot_add(snapshot, value, parent, key, skipped?) adds the value and what its tables hold,
 * except for the keys of `skipped`. `parent` and `key` are not nil. */
static int snapshot_add(lua_State *L) {
  static const char *const fields[] = {"members", "positions", "entries", "closures", "opaque"};
  luaL_checktype(L, SNAPSHOT, LUA_TTABLE);
  lua_settop(L, SKIPPED);
  for (int i = MEMBERS; i <= OPAQUE; i++) {
    luaL_argcheck(L, lua_getfield(L, SNAPSHOT, fields[i - MEMBERS]) == LUA_TTABLE, 1, "snapshot");
  }
  lua_getfield(L, SNAPSHOT, "unread");
  lua_Integer members = length_of(L, MEMBERS), entries = length_of(L, ENTRIES);
  lua_Integer closures = length_of(L, CLOSURES), at = members + 1;
  add_member(L, &members, VALUE, PARENT, KEY);
  for (; at <= members; at += MEMBER_SLOTS) {
    if (lua_rawgeti(L, MEMBERS, at) == LUA_TFUNCTION) append(L, CLOSURES, &closures, TABLE);
    if (is_readable(L)) copy_table(L, &members, &entries);
    lua_pop(L, 1);
  }
  return 0;
}

/* ---- Comparing */

/* The stack of snapshot_changes. REST has the old entries that the traversal has yet to meet. */
enum { COPIES = 1, CHANGES, CONTAINER, REST, NEW_KEY, NEW_VALUE, OLD };

/* 1 differs from 1.0, and NaN equals NaN. */
static bool is_same(lua_State *L, int a, int b) {
  if (lua_rawequal(L, a, b)) return lua_isinteger(L, a) == lua_isinteger(L, b);
  return !lua_rawequal(L, a, a) && !lua_rawequal(L, b, b);
}

/* snapshot_is_same(a, b) */
static int snapshot_is_same(lua_State *L) {
  lua_settop(L, 2);
  lua_pushboolean(L, is_same(L, 1, 2));
  return 1;
}

static void add_change(lua_State *L, bool is_removed) {
  lua_createtable(L, 0, 4);
  lua_pushvalue(L, is_removed ? NEW_VALUE : OLD);
  lua_setfield(L, -2, "old");
  lua_pushvalue(L, CONTAINER);
  lua_setfield(L, -2, "container");
  lua_pushvalue(L, NEW_KEY);
  lua_setfield(L, -2, "key");
  if (!is_removed) {
    lua_pushvalue(L, NEW_VALUE);
    lua_setfield(L, -2, "value");
  }
  lua_rawseti(L, CHANGES, length_of(L, CHANGES) + 1);
}

static void fill_rest(lua_State *L, lua_Integer at, lua_Integer last) {
  lua_createtable(L, 0, (int)((last - at + 1) / 2));
  for (; at < last; at += 2) {
    lua_rawgeti(L, COPIES, at);
    lua_rawgeti(L, COPIES, at + 1);
    lua_rawset(L, -3);
  }
  lua_replace(L, REST);
}

/* Pushes the old value of NEW_KEY, and returns where the old entries go on. A table usually keeps
 * its order, so REST is made only at the first key that is out of place. */
static lua_Integer push_old_value(lua_State *L, lua_Integer at, lua_Integer last) {
  if (at < last) {
    lua_rawgeti(L, COPIES, at);
    bool is_in_order = lua_rawequal(L, NEW_KEY, OLD);
    lua_pop(L, 1);
    if (is_in_order) {
      lua_rawgeti(L, COPIES, at + 1);
      return at + 2;
    }
    fill_rest(L, at, last);
  }
  if (lua_isnil(L, REST)) {
    lua_pushnil(L);
    return last;
  }
  lua_pushvalue(L, NEW_KEY);
  lua_rawget(L, REST);
  lua_pushvalue(L, NEW_KEY);
  lua_pushnil(L);
  lua_rawset(L, REST);
  return last;
}

static void compare_table(lua_State *L, lua_Integer at, lua_Integer last) {
  lua_pushnil(L); /* REST */
  for (lua_pushnil(L); lua_next(L, CONTAINER); lua_settop(L, NEW_KEY)) {
    at = push_old_value(L, at, last);
    if (!is_same(L, NEW_VALUE, OLD)) add_change(L, false);
  }
  if (at < last) fill_rest(L, at, last);
  if (lua_isnil(L, REST)) return;
  for (lua_pushnil(L); lua_next(L, REST); lua_settop(L, NEW_KEY)) add_change(L, true);
}

/* snapshot_changes(entries) -> a list of { container, key, value, old } */
static int snapshot_changes(lua_State *L) {
  luaL_checktype(L, COPIES, LUA_TTABLE);
  lua_settop(L, COPIES);
  lua_newtable(L);
  for (lua_Integer at = 1; lua_rawgeti(L, COPIES, at) == LUA_TTABLE; lua_settop(L, CHANGES)) {
    lua_rawgeti(L, COPIES, at + 1);
    lua_Integer last = lua_tointeger(L, -1);
    lua_pop(L, 1);
    compare_table(L, at + 2, last);
    at = last + 1;
  }
  lua_settop(L, CHANGES);
  return 1;
}

static const luaL_Reg functions[] = {{"snapshot_add", snapshot_add},
                                     {"snapshot_changes", snapshot_changes},
                                     {"snapshot_is_same", snapshot_is_same},
                                     {NULL, NULL}};

void lph_open_snapshot(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
