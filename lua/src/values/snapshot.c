#include "values/snapshot.h"

#include <string.h>

#define SNAPSHOT "phub.snapshot"

/* A NAME is a short string as a key, which many entries share. A STRING belongs to one entry. */
typedef enum : uint32_t { NIL, BOOLEAN, INTEGER, FLOAT, NAME, STRING, OBJECT, LIGHT } kind;

typedef struct cell {
  uint64_t bits;  /* the value, or its address */
  uint32_t index; /* from NAME on: in the Lua list that keeps it, and among the objects, from 1 */
  kind kind;
} cell;

typedef struct entry {
  cell key, value;
} entry;

/* A value with an identity. A member's object outlasts `clear`, with the copy of its entries. */
typedef struct object {
  cell value;          /* NIL once it is dropped */
  uint32_t first, end; /* those entries */
  uint32_t position;   /* among the members, from 1; or 0 */
  uint32_t passed;     /* the snapshot's `skipped`, once it is known not to be in that set */
} object;

/* An object that `add` has reached since `clear`, and its first place. */
typedef struct member {
  cell parent, key;
  uint32_t object;
  enum : uint32_t { UNCOPIED, COPIED, LEFT_OUT } state;
} member;

/* The user values of a snapshot. Its arrays are userdata, so the collector counts them. */
enum { STRING_LIST = 1, OBJECT_LIST, ENTRY_ARRAY, OBJECT_ARRAY, MEMBER_ARRAY, SLOT_ARRAY };

typedef struct snapshot {
  entry *entries;
  object *objects;
  member *members; /* with the room of the objects */
  uint32_t *slots; /* a hash table of the objects' indices, with twice their room */
  uint32_t entry_count, entry_room, object_count, object_room, member_count, string_count;
  uint32_t skipped;   /* the index of that option of the last `add`, or 0 */
  size_t fresh_count; /* of entries and objects, when none was outdated; 0 until the next `clear` */
  bool has_object_key; /* then an entry has an object that is no member */
} snapshot;

enum { LEAST_ROOM = 16, MOST_ROOM = 1 << 30, KNOWN_KEYS = 32, MAX_NAME = 40, SPARE = 128 };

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
  if (c->kind >= NAME && c->kind <= OBJECT) return address_of(L, index) == c->bits;
  if (c->kind == INTEGER)
    return lua_isinteger(L, index) && (uint64_t)lua_tointeger(L, index) == c->bits;
  if (c->kind == BOOLEAN && !c->bits) return !lua_toboolean(L, index); /* no key or value is nil */
  cell now = cell_of(L, index);
  return now.kind == c->kind && now.bits == c->bits;
}

/* Each method has the two lists at these indices, after its arguments. */
enum { SELF = 1, STRINGS = 6, OBJECTS };

static snapshot *begin_method(lua_State *L) {
  snapshot *s = luaL_checkudata(L, SELF, SNAPSHOT);
  lua_settop(L, STRINGS - 1);
  lua_getiuservalue(L, SELF, STRING_LIST);
  lua_getiuservalue(L, SELF, OBJECT_LIST);
  return s;
}

static void push_cell(lua_State *L, const cell *c) {
  double number;
  memcpy(&number, &c->bits, sizeof number);
  if (c->kind == NIL) lua_pushnil(L);
  if (c->kind == BOOLEAN) lua_pushboolean(L, (int)c->bits);
  if (c->kind == INTEGER) lua_pushinteger(L, (lua_Integer)c->bits);
  if (c->kind == FLOAT) lua_pushnumber(L, number);
  if (c->kind >= NAME) lua_rawgeti(L, is_plain(*c) ? STRINGS : OBJECTS, c->index);
}

/* Compares a table with the entries from *at on, in the order of lua_next. The stack ends with the
 * table and its previous key. At a difference, it leaves the key and value there, and returns true.
 * At the table's end, it returns false. */
[[gnu::always_inline]] static inline bool find_difference(lua_State *L, int table, const entry **at,
                                                          const entry *end) {
  for (; lua_next(L, table); lua_pop(L, 1), ++*at) {
    if (*at == end) return true;
    if (!is_identical(L, table + 1, &(*at)->key) || !is_identical(L, table + 2, &(*at)->value))
      return true;
  }
  return false;
}

/* ---- Objects */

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

/* The slot with this value's index, or else the free one for it. */
static uint32_t *slot_of(const snapshot *s, cell value) {
  uint32_t mask = 2 * s->object_room - 1;
  for (uint32_t i = (uint32_t)(value.bits * 0x9E3779B97F4A7C15 >> 32);; i++) {
    uint32_t *slot = &s->slots[i & mask];
    if (!*slot) return slot;
    const cell *known = &s->objects[*slot - 1].value;
    if (known->bits == value.bits && known->kind == value.kind) return slot;
  }
}

static void grow_objects(lua_State *L, snapshot *s) {
  size_t room = doubled(L, s->object_room), slot_bytes = 2 * room * sizeof *s->slots;
  s->objects = replace_array(L, OBJECT_ARRAY, s->objects, s->object_count * sizeof(object),
                             room * sizeof(object));
  s->members = replace_array(L, MEMBER_ARRAY, s->members, s->member_count * sizeof(member),
                             room * sizeof(member));
  s->slots = memset(replace_array(L, SLOT_ARRAY, NULL, 0, slot_bytes), 0, slot_bytes);
  s->object_room = (uint32_t)room;
  for (uint32_t i = 0; i < s->object_count; i++) *slot_of(s, s->objects[i].value) = i + 1;
}

/* [-1, +0] */
[[gnu::always_inline]] static inline cell keep_top(lua_State *L, snapshot *s) {
  cell c = cell_of(L, -1);
  if (c.kind == STRING) {
    lua_rawseti(L, STRINGS, c.index = ++s->string_count);
    return c;
  }
  if (!is_plain(c)) {
    if (s->object_count == s->object_room) grow_objects(L, s);
    uint32_t *slot = slot_of(s, c);
    if (!*slot) {
      lua_rawseti(L, OBJECTS, c.index = s->object_count + 1);
      s->objects[s->object_count++] = (object){.value = c};
      *slot = c.index;
      return c;
    }
    c.index = *slot;
  }
  lua_pop(L, 1);
  return c;
}

static cell keep(lua_State *L, snapshot *s, int index) {
  lua_pushvalue(L, index);
  return keep_top(L, s);
}

static void drop(lua_State *L, int list, uint32_t index) {
  lua_pushnil(L);
  lua_rawseti(L, list, index);
}

/* Shortens the copy of a table, and lets Lua collect the strings of the entries from `end` on. */
static void cut_copy(lua_State *L, const snapshot *s, object *table, uint32_t end) {
  while (table->end > end) {
    const entry *e = &s->entries[--table->end];
    if (e->key.kind == STRING) drop(L, STRINGS, e->key.index);
    if (e->value.kind == STRING) drop(L, STRINGS, e->value.index);
  }
}

/* ---- Copying */

/* The stack of `add`: its arguments, the lists, its options, and the table being copied. */
enum { VALUE = 2, PARENT, KEY, OPTIONS, SKIPPED = OBJECTS + 1, OPAQUE, UNREAD, CLOSURES, TABLE };

typedef struct walk {
  snapshot *s;
  cell keys[KNOWN_KEYS]; /* Records share their keys, which need to be kept only once. */
} walk;

static cell keep_key(lua_State *L, walk *w) {
  uint64_t address = address_of(L, -1);
  if (!address) {
    cell key = cell_of(L, -1);
    return is_plain(key) ? key : keep(L, w->s, -1);
  }
  cell *known = &w->keys[address / 16 % KNOWN_KEYS];
  if (known->bits == address) return *known;
  cell key = keep(L, w->s, -1);
  if (key.kind != STRING || lua_rawlen(L, -1) > MAX_NAME) return key;
  key.kind = NAME;
  return *known = key;
}

static void add_entry(lua_State *L, snapshot *s, entry e) {
  if (s->entry_count == s->entry_room) {
    size_t room = doubled(L, s->entry_room);
    s->entries = replace_array(L, ENTRY_ARRAY, s->entries, s->entry_count * sizeof(entry),
                               room * sizeof(entry));
    s->entry_room = (uint32_t)room;
  }
  s->entries[s->entry_count++] = e;
}

/* A table that has changed since its last copy gets a new one at the end. */
static void update_copy(lua_State *L, walk *w, uint32_t index) {
  snapshot *s = w->s;
  object *table = &s->objects[index - 1];
  const entry *at = &s->entries[table->first];
  lua_pushnil(L);
  bool has_entry = find_difference(L, TABLE, &at, &s->entries[table->end]);
  cut_copy(L, s, table, (uint32_t)(at - s->entries));
  if (!has_entry) return;
  uint32_t first = s->entry_count;
  for (uint32_t i = table->first; i < table->end; i++) add_entry(L, s, s->entries[i]);
  do {
    cell value = keep_top(L, s), key = keep_key(L, w);
    if (!is_plain(key)) s->has_object_key = true;
    add_entry(L, s, (entry){key, value});
  } while (lua_next(L, TABLE));
  s->objects[index - 1].first = first; /* the objects may have moved */
  s->objects[index - 1].end = s->entry_count;
}

[[gnu::always_inline]] static inline void add_member(snapshot *s, const cell *value,
                                                     const cell *parent, const cell *key) {
  if (is_plain(*value) || !is_plain(*key) || s->objects[value->index - 1].position) return;
  s->members[s->member_count] = (member){.parent = *parent, .key = *key, .object = value->index};
  s->objects[value->index - 1].position = ++s->member_count;
}

static void add_members_of(snapshot *s, const object *table) {
  const entry *end = &s->entries[table->end];
  for (const entry *e = &s->entries[table->first]; e < end; e++)
    add_member(s, &e->value, &table->value, &e->key);
}

static bool is_readable(lua_State *L) {
  if (!lua_getmetatable(L, TABLE)) return true;
  lua_gettable(L, OPAQUE);
  bool is_opaque = lua_toboolean(L, -1);
  lua_pop(L, 1);
  return !is_opaque;
}

static bool is_skipped(lua_State *L, object *o, uint32_t set) {
  if (!set || o->passed == set) return false;
  lua_pushvalue(L, TABLE);
  if (lua_rawget(L, SKIPPED) == LUA_TNIL) o->passed = set;
  lua_pop(L, 1);
  return o->passed != set;
}

/* snapshot:add(value, parent, key, options) adds the value and what its tables hold, and returns
 * the number of members. The options:
 *
 *   opaque    by metatable: true if such tables are not copied
 *   unread    nor is this table
 *   skipped   nil, or a set that never grows. Its values are not copied, and `find` omits them
 *   closures  a list, to which the other functions are appended */
static int add(lua_State *L) {
  static const char *const options[] = {"skipped", "opaque", "unread", "closures"};
  walk w = {.s = begin_method(L)};
  snapshot *s = w.s;
  for (int i = SKIPPED; i <= CLOSURES; i++) lua_getfield(L, OPTIONS, options[i - SKIPPED]);
  luaL_argcheck(L, lua_istable(L, CLOSURES), OPTIONS, "closures expected");
  s->skipped = keep(L, s, SKIPPED).index;
  uint64_t unread = address_of(L, UNREAD);
  uint32_t at = s->member_count;
  if (!is_plain(cell_of(L, VALUE))) {
    cell root = keep(L, s, VALUE), parent = keep(L, s, PARENT), key = keep(L, s, KEY);
    add_member(s, &root, &parent, &key);
  }
  for (; at < s->member_count; at++, lua_pop(L, 1)) {
    uint32_t index = s->members[at].object;
    int type = lua_rawgeti(L, OBJECTS, index);
    if (is_skipped(L, &s->objects[index - 1], s->skipped)) {
      s->members[at].state = LEFT_OUT;
    } else if (type == LUA_TFUNCTION) {
      lua_pushvalue(L, TABLE);
      lua_rawseti(L, CLOSURES, (lua_Integer)lua_rawlen(L, CLOSURES) + 1);
    } else if (type == LUA_TTABLE && s->objects[index - 1].value.bits != unread && is_readable(L)) {
      update_copy(L, &w, index);
      s->members[at].state = COPIED;
      add_members_of(s, &s->objects[index - 1]);
    }
  }
  lua_pushinteger(L, s->member_count);
  return 1;
}

/* ---- Comparing */

/* The stack of `changes`. REST has the old entries that the traversal has yet to meet. */
enum { CHANGES = OBJECTS + 1, CONTAINER, NEW_KEY, NEW_VALUE, OLD, REST = STRINGS - 1 };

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
  for (lua_pushnil(L); find_difference(L, CONTAINER, &at, end); lua_settop(L, NEW_KEY), at++) {
    if (at == end || !is_identical(L, NEW_KEY, &at->key)) {
      compare_rest(L, at, end, true);
      return;
    }
    push_cell(L, &at->value);
    if (!is_same(L, NEW_VALUE, OLD)) add_change(L, false);
  }
  if (at < end) compare_rest(L, at, end, false);
}

/* snapshot:changes() -> a list of { container, key, value, old } */
static int changes(lua_State *L) {
  const snapshot *s = begin_method(L);
  lua_newtable(L);
  for (uint32_t i = 0; i < s->member_count; i++) {
    if (s->members[i].state != COPIED) continue;
    const object *table = &s->objects[s->members[i].object - 1];
    lua_rawgeti(L, OBJECTS, table->value.index);
    compare_table(L, &s->entries[table->first], &s->entries[table->end]);
    lua_pop(L, 1);
  }
  return 1;
}

/* ---- The object */

/* snapshot:find(value) -> its position among the members, its parent and its key; or nothing */
static int find(lua_State *L) {
  const snapshot *s = begin_method(L);
  uint32_t index = *slot_of(s, cell_of(L, VALUE));
  uint32_t position = index ? s->objects[index - 1].position : 0;
  if (!position || s->members[position - 1].state == LEFT_OUT) return 0;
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
  lua_rawgeti(L, OBJECTS, s->members[position - 1].object);
  return 1;
}

/* Keeps the copies of the tables that the last use has reached, and
 * lets Lua collect the other objects. */
static void forget_members(lua_State *L, snapshot *s) {
  for (uint32_t index = 1; index <= s->object_count; index++) {
    object *o = &s->objects[index - 1];
    bool is_unused = !o->position && index != s->skipped;
    if (is_unused && o->value.kind != NIL) {
      o->value.kind = NIL;
      drop(L, OBJECTS, index);
    }
    if (!o->position || s->members[o->position - 1].state != COPIED) cut_copy(L, s, o, o->first);
    o->position = 0;
  }
  s->member_count = 0;
}

static void begin_afresh(lua_State *L, snapshot *s) {
  lua_createtable(L, (int)s->member_count, 0);
  lua_setiuservalue(L, SELF, STRING_LIST);
  lua_createtable(L, (int)s->member_count, 0);
  lua_setiuservalue(L, SELF, OBJECT_LIST);
  memset(s->slots, 0, 2 * (size_t)s->object_room * sizeof *s->slots);
  s->entry_count = s->object_count = s->member_count = s->string_count = s->skipped = 0;
  s->fresh_count = 0;
  s->has_object_key = false;
}

/* snapshot:clear() prepares the next use. It drops all copies once they have grown to twice
 * their first size, or if a key is an object, which forget_members would drop too early. */
static int clear(lua_State *L) {
  snapshot *s = begin_method(L);
  size_t count = (size_t)s->entry_count + s->object_count;
  if (!s->fresh_count) s->fresh_count = count;
  if (s->has_object_key || count > 2 * s->fresh_count + SPARE)
    begin_afresh(L, s);
  else
    forget_members(L, s);
  return 0;
}

static int snapshot_new(lua_State *L) {
  lua_settop(L, 0);
  snapshot *s = lua_newuserdatauv(L, sizeof *s, SLOT_ARRAY);
  *s = (snapshot){.entry_room = LEAST_ROOM};
  luaL_setmetatable(L, SNAPSHOT);
  s->entries = replace_array(L, ENTRY_ARRAY, NULL, 0, LEAST_ROOM * sizeof(entry));
  grow_objects(L, s);
  begin_afresh(L, s);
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
