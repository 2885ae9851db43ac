#include "values/snapshot.h"

#include <string.h>

#define SNAPSHOT "phub.snapshot"

typedef enum : uint8_t { NIL, BOOLEAN, INTEGER, FLOAT, STRING, LIGHT, OBJECT } kind;

typedef struct cell {
  uint64_t bits;   /* the value, or its address */
  uint32_t anchor; /* from STRING on: where the list of anchors has it */
  kind kind;
} cell;

typedef struct entry {
  cell key, value;
} entry;

/* A value with an identity, and its first place. */
typedef struct member {
  cell value, parent, key;
  uint32_t slot;
  uint32_t end; /* of its entries, which follow those of the member before */
  bool is_copied;
} member;

/* The user values of a snapshot. Its arrays are userdata, so the collector counts them. */
enum { ANCHOR_LIST = 1, ENTRY_ARRAY, MEMBER_ARRAY, SLOT_ARRAY };

typedef struct snapshot {
  entry *entries;
  member *members;
  uint32_t *slots; /* a hash table of positions in `members`, from 1, with twice their room */
  uint32_t entry_count, entry_room, member_count, member_room, anchor_count;
} snapshot;

enum { LEAST_ROOM = 16, MOST_ROOM = 1 << 30, KNOWN_KEYS = 32 };

/* ---- Cells */

static uint64_t address_of(lua_State *L, int index) {
  return (uintptr_t)lua_topointer(L, index);
}

[[gnu::always_inline]] static inline cell cell_of(lua_State *L, int index) {
  switch (lua_type(L, index)) {
  case LUA_TNIL:
    return (cell){.kind = NIL};
  case LUA_TBOOLEAN:
    return (cell){.kind = BOOLEAN, .bits = (uint64_t)lua_toboolean(L, index)};
  case LUA_TNUMBER: {
    if (lua_isinteger(L, index))
      return (cell){.kind = INTEGER, .bits = (uint64_t)lua_tointeger(L, index)};
    double number = lua_tonumber(L, index);
    cell c = {.kind = FLOAT};
    memcpy(&c.bits, &number, sizeof c.bits);
    return c;
  }
  case LUA_TSTRING:
    return (cell){.kind = STRING, .bits = address_of(L, index)};
  case LUA_TLIGHTUSERDATA:
    return (cell){.kind = LIGHT, .bits = address_of(L, index)};
  default:
    return (cell){.kind = OBJECT, .bits = address_of(L, index)};
  }
}

static bool is_plain(cell c) {
  return c.kind <= STRING;
}

/* False also for equal long strings at two addresses, and for 0.0 and -0.0. */
[[gnu::always_inline]] static inline bool is_identical(lua_State *L, int index, const cell *c) {
  if (c->kind == STRING || c->kind == OBJECT) return address_of(L, index) == c->bits;
  if (c->kind == INTEGER)
    return lua_isinteger(L, index) && (uint64_t)lua_tointeger(L, index) == c->bits;
  cell now = cell_of(L, index);
  return now.kind == c->kind && now.bits == c->bits;
}

/* Each method has the list of anchors at this index, after its arguments. */
enum { SELF = 1, ANCHORS = 6 };

static snapshot *begin_method(lua_State *L) {
  snapshot *s = luaL_checkudata(L, SELF, SNAPSHOT);
  lua_settop(L, ANCHORS - 1);
  lua_getiuservalue(L, SELF, ANCHOR_LIST);
  return s;
}

static void push_cell(lua_State *L, const cell *c) {
  double number;
  memcpy(&number, &c->bits, sizeof number);
  if (c->kind == NIL) lua_pushnil(L);
  if (c->kind == BOOLEAN) lua_pushboolean(L, (int)c->bits);
  if (c->kind == INTEGER) lua_pushinteger(L, (lua_Integer)c->bits);
  if (c->kind == FLOAT) lua_pushnumber(L, number);
  if (c->kind >= STRING) lua_rawgeti(L, ANCHORS, c->anchor);
}

/* [-1, +0] */
[[gnu::always_inline]] static inline cell keep_top(lua_State *L, snapshot *s) {
  cell c = cell_of(L, -1);
  if (c.kind < STRING) {
    lua_pop(L, 1);
    return c;
  }
  c.anchor = ++s->anchor_count;
  lua_rawseti(L, ANCHORS, c.anchor);
  return c;
}

static cell keep(lua_State *L, snapshot *s, int index) {
  lua_pushvalue(L, index);
  return keep_top(L, s);
}

/* ---- Members */

/* Replaces an array by one of `size` bytes, which begins with its first `used` bytes. */
static void *replace_array(lua_State *L, int which, const void *old, size_t used, size_t size) {
  void *array = lua_newuserdatauv(L, size, 0);
  if (used) memcpy(array, old, used);
  lua_setiuservalue(L, SELF, which);
  return array;
}

static uint32_t doubled(lua_State *L, uint32_t room) {
  if (room >= MOST_ROOM) lph_raise(L, PH_ENOMEM, NULL);
  return room ? 2 * room : LEAST_ROOM;
}

/* The slot with this value's position, or else the free one for it. */
static uint32_t *slot_of(const snapshot *s, cell value) {
  uint32_t mask = 2 * s->member_room - 1;
  for (uint32_t i = (uint32_t)(value.bits * 0x9E3779B97F4A7C15 >> 32);; i++) {
    uint32_t *slot = &s->slots[i & mask];
    if (!*slot) return slot;
    const cell *known = &s->members[*slot - 1].value;
    if (known->bits == value.bits && known->kind == value.kind) return slot;
  }
}

static void index_member(snapshot *s, uint32_t *slot, uint32_t position) {
  *slot = position;
  s->members[position - 1].slot = (uint32_t)(slot - s->slots);
}

static void grow_members(lua_State *L, snapshot *s) {
  size_t room = doubled(L, s->member_room), slot_bytes = 2 * room * sizeof *s->slots;
  s->members = replace_array(L, MEMBER_ARRAY, s->members, s->member_count * sizeof(member),
                             room * sizeof(member));
  s->slots = memset(replace_array(L, SLOT_ARRAY, NULL, 0, slot_bytes), 0, slot_bytes);
  s->member_room = (uint32_t)room;
  for (uint32_t i = 0; i < s->member_count; i++)
    index_member(s, slot_of(s, s->members[i].value), i + 1);
}

/* ---- Copying */

/* The stack of `add`: its arguments, the anchors, its options, and the table being copied. */
enum { VALUE = 2, PARENT, KEY, OPTIONS, SKIPPED = ANCHORS + 1, OPAQUE, UNREAD, CLOSURES, TABLE };

typedef struct walk {
  snapshot *s;
  bool skips;
  cell keys[KNOWN_KEYS]; /* Records share their keys, which need only one anchor. */
} walk;

static bool is_skipped(lua_State *L, cell value) {
  lua_rawgeti(L, ANCHORS, value.anchor);
  bool has = lua_rawget(L, SKIPPED) != LUA_TNIL;
  lua_pop(L, 1);
  return has;
}

static void add_member(lua_State *L, walk *w, cell value, cell parent, cell key) {
  snapshot *s = w->s;
  if (s->member_count == s->member_room) grow_members(L, s);
  uint32_t *slot = slot_of(s, value);
  if (*slot || (w->skips && is_skipped(L, value))) return;
  s->members[s->member_count] = (member){.value = value, .parent = parent, .key = key};
  index_member(s, slot, ++s->member_count);
}

static cell keep_key(lua_State *L, walk *w) {
  uint64_t address = address_of(L, -1);
  if (!address) {
    cell key = cell_of(L, -1);
    return is_plain(key) ? key : keep(L, w->s, -1);
  }
  cell *known = &w->keys[address / 16 % KNOWN_KEYS];
  if (known->bits != address) *known = keep(L, w->s, -1);
  return *known;
}

static bool is_readable(lua_State *L) {
  if (!lua_getmetatable(L, TABLE)) return true;
  lua_gettable(L, OPAQUE);
  bool is_opaque = lua_toboolean(L, -1);
  lua_pop(L, 1);
  return !is_opaque;
}

static void copy_table(lua_State *L, walk *w, cell table) {
  snapshot *s = w->s;
  for (lua_pushnil(L); lua_next(L, TABLE);) {
    cell value = keep_top(L, s), key = keep_key(L, w);
    if (s->entry_count == s->entry_room) {
      size_t room = doubled(L, s->entry_room);
      s->entries = replace_array(L, ENTRY_ARRAY, s->entries, s->entry_count * sizeof(entry),
                                 room * sizeof(entry));
      s->entry_room = (uint32_t)room;
    }
    s->entries[s->entry_count++] = (entry){key, value};
    if (!is_plain(value) && is_plain(key)) add_member(L, w, value, table, key);
  }
}

/* snapshot:add(value, parent, key, options) adds the value and what its tables hold, and returns
 * the number of members. The options:
 *
 *   opaque    by metatable: true if such tables are not copied
 *   unread    nor is this table
 *   skipped   nil, or a set of values that are no members
 *   closures  a list, to which the functions are appended */
static int add(lua_State *L) {
  static const char *const options[] = {"skipped", "opaque", "unread", "closures"};
  walk w = {.s = begin_method(L)};
  snapshot *s = w.s;
  for (int i = SKIPPED; i <= CLOSURES; i++) lua_getfield(L, OPTIONS, options[i - SKIPPED]);
  luaL_argcheck(L, lua_istable(L, CLOSURES), OPTIONS, "closures expected");
  w.skips = lua_istable(L, SKIPPED);
  uint64_t unread = address_of(L, UNREAD);
  uint32_t at = s->member_count;
  cell root = keep(L, s, VALUE), parent = keep(L, s, PARENT), key = keep(L, s, KEY);
  if (!is_plain(root)) add_member(L, &w, root, parent, key);
  for (; at < s->member_count; at++) {
    cell value = s->members[at].value;
    int type = lua_rawgeti(L, ANCHORS, value.anchor);
    bool is_copied = type == LUA_TTABLE && value.bits != unread && is_readable(L);
    if (is_copied) copy_table(L, &w, value);
    s->members[at].is_copied = is_copied;
    s->members[at].end = s->entry_count;
    if (type == LUA_TFUNCTION)
      lua_rawseti(L, CLOSURES, (lua_Integer)lua_rawlen(L, CLOSURES) + 1);
    else
      lua_pop(L, 1);
  }
  lua_pushinteger(L, s->member_count);
  return 1;
}

/* ---- Comparing */

/* The stack of `changes`. REST has the old entries that the traversal has yet to meet. */
enum { CHANGES = ANCHORS + 1, CONTAINER, NEW_KEY, NEW_VALUE, OLD, REST = ANCHORS - 1 };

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
  lua_rawseti(L, CHANGES, (lua_Integer)lua_rawlen(L, CHANGES) + 1);
}

/* Compares the table's entries from the one on the stack on, if there is one, in any order. */
static void compare_rest(lua_State *L, const entry *at, const entry *end, bool has_entry) {
  lua_createtable(L, 0, (int)(end - at));
  lua_replace(L, REST);
  for (; at < end; at++) {
    push_cell(L, &at->key);
    push_cell(L, &at->value);
    lua_rawset(L, REST);
  }
  for (; has_entry; has_entry = lua_next(L, CONTAINER)) {
    lua_pushvalue(L, NEW_KEY);
    lua_rawget(L, REST);
    if (!is_same(L, NEW_VALUE, OLD)) add_change(L, false);
    lua_pushvalue(L, NEW_KEY);
    lua_pushnil(L);
    lua_rawset(L, REST);
    lua_settop(L, NEW_KEY);
  }
  for (lua_pushnil(L); lua_next(L, REST); lua_settop(L, NEW_KEY)) add_change(L, true);
}

/* A table usually keeps its order, so REST is made only at the first key that is out of place. */
static void compare_table(lua_State *L, const entry *at, const entry *end) {
  for (lua_pushnil(L); lua_next(L, CONTAINER); lua_settop(L, NEW_KEY), at++) {
    if (at == end || !is_identical(L, NEW_KEY, &at->key)) {
      compare_rest(L, at, end, true);
      return;
    }
    if (is_identical(L, NEW_VALUE, &at->value)) continue;
    push_cell(L, &at->value);
    if (!is_same(L, NEW_VALUE, OLD)) add_change(L, false);
  }
  if (at < end) compare_rest(L, at, end, false);
}

/* snapshot:changes() -> a list of { container, key, value, old } */
static int changes(lua_State *L) {
  const snapshot *s = begin_method(L);
  uint32_t first = 0;
  lua_newtable(L);
  for (uint32_t i = 0; i < s->member_count; first = s->members[i++].end) {
    const member *m = &s->members[i];
    if (!m->is_copied) continue;
    lua_rawgeti(L, ANCHORS, m->value.anchor);
    compare_table(L, &s->entries[first], &s->entries[m->end]);
    lua_settop(L, CHANGES);
  }
  return 1;
}

/* ---- The object */

/* snapshot:find(value) -> its position among the members, its parent and its key; or nothing */
static int find(lua_State *L) {
  const snapshot *s = begin_method(L);
  uint32_t position = *slot_of(s, cell_of(L, VALUE));
  if (!position) return 0;
  lua_pushinteger(L, position);
  push_cell(L, &s->members[position - 1].parent);
  push_cell(L, &s->members[position - 1].key);
  return 3;
}

/* snapshot:member(position) */
static int get_member(lua_State *L) {
  const snapshot *s = begin_method(L);
  lua_Integer position = luaL_checkinteger(L, VALUE);
  luaL_argcheck(L, position >= 1 && position <= s->member_count, VALUE, "no such member");
  push_cell(L, &s->members[position - 1].value);
  return 1;
}

/* snapshot:clear() keeps the memory, and the old objects until new ones take their anchors. */
static int clear(lua_State *L) {
  snapshot *s = begin_method(L);
  for (uint32_t i = 0; i < s->member_count; i++) s->slots[s->members[i].slot] = 0;
  s->entry_count = s->member_count = s->anchor_count = 0;
  return 0;
}

static int snapshot_new(lua_State *L) {
  lua_settop(L, 0);
  snapshot *s = lua_newuserdatauv(L, sizeof *s, SLOT_ARRAY);
  *s = (snapshot){.entry_room = LEAST_ROOM};
  luaL_setmetatable(L, SNAPSHOT);
  lua_newtable(L);
  lua_setiuservalue(L, SELF, ANCHOR_LIST);
  s->entries = replace_array(L, ENTRY_ARRAY, NULL, 0, LEAST_ROOM * sizeof(entry));
  grow_members(L, s);
  return 1;
}

void lph_open_snapshot(lph_ctx *ctx, lua_State *L) {
  static const luaL_Reg functions[] = {
      {"snapshot_new", snapshot_new}, {"snapshot_is_same", snapshot_is_same}, {NULL, NULL}};
  static const luaL_Reg methods[] = {{"add", add},           {"changes", changes}, {"find", find},
                                     {"member", get_member}, {"clear", clear},     {NULL, NULL}};
  lph_setfuncs(ctx, L, functions);
  lph_new_class(ctx, L, SNAPSHOT, methods);
}
