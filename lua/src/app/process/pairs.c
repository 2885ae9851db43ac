#include "app/process/pairs.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/process/sort.h"
#include "base/index.h"
#include "process/once.h"

/* ---- The order: by the name of the type, then by value, or by what `tostring` gives.
 * An address differs in a replay, so the text of a table without __tostring is a digest of its
 * fields. Journals depend on the order, so it must not change. */

enum { BOOLEAN, FUNCTION, NUMBER, STRING, TABLE, THREAD, USERDATA };

typedef struct key {
  union {
    lua_Integer integer;
    lua_Number number;
    const char *text; /* anchored in the list of keys */
  };
  size_t len;
  const void *object; /* orders the keys whose texts are equal */
  uint32_t place;     /* in the list of keys */
  uint8_t rank;
  bool is_float;
} key;

typedef struct traversal {
  size_t count, next;
  key keys[];
} traversal;

/* Exact, although an integer may have no float that equals it. */
static bool is_below(lua_Integer i, lua_Number f) {
  if (f < (lua_Number)LUA_MININTEGER || f >= -(lua_Number)LUA_MININTEGER) return f > 0;
  lua_Integer whole = (lua_Integer)f;
  return i != whole ? i < whole : (lua_Number)whole < f;
}

static bool is_smaller(const key *a, const key *b) {
  if (a->is_float == b->is_float)
    return a->is_float ? a->number < b->number : a->integer < b->integer;
  return a->is_float ? !is_below(b->integer, a->number) : is_below(a->integer, b->number);
}

static int compare(const void *left, const void *right) {
  const key *a = left, *b = right;
  if (a->rank != b->rank) return a->rank < b->rank ? -1 : 1;
  if (a->rank == NUMBER) return is_smaller(a, b) ? -1 : is_smaller(b, a);
  int order = memcmp(a->text, b->text, a->len < b->len ? a->len : b->len);
  if (order == 0) order = (a->len > b->len) - (a->len < b->len);
  uintptr_t x = (uintptr_t)a->object, y = (uintptr_t)b->object;
  return order ? order : (x > y) - (x < y);
}

static uint8_t rank_of(int type) {
  switch (type) {
  case LUA_TBOOLEAN:
    return BOOLEAN;
  case LUA_TFUNCTION:
    return FUNCTION;
  case LUA_TNUMBER:
    return NUMBER;
  case LUA_TSTRING:
    return STRING;
  case LUA_TTABLE:
    return TABLE;
  case LUA_TTHREAD:
    return THREAD;
  default:
    return USERDATA;
  }
}

static bool needs_anchor(const key *k) {
  return k->rank != STRING && k->rank != NUMBER;
}

/* ---- Keys that are objects. phub.app.once.replay.key_order decides for each run. */

static const char decide_key = 0, note_key = 0; /* its functions, in the registry */

typedef enum rule {
  UNDECIDED,
  NOT_REPLAYED, /* by address, without a note */
  BY_ADDRESS,
  BY_FIELDS,
} rule;

/* For one call of `pairs` or `next`. */
typedef struct ordering {
  lph_ctx *ctx;
  rule rule;
  bool keeps_digests; /* `next` must find its place again after the loop has changed a key */
} ordering;

static bool is_called_by_phub(const lph_ctx *ctx, lua_State *L) {
  lua_Debug ar;
  if (!ctx->own_len || !lua_getstack(L, 1, &ar) || !lua_getinfo(L, "S", &ar)) return false;
  return ar.srclen >= ctx->own_len && memcmp(ar.source, ctx->own, ctx->own_len) == 0;
}

static rule rule_of(lua_State *L, ordering *o) {
  if (o->rule != UNDECIDED) return o->rule;
  o->rule = NOT_REPLAYED;
  if (is_called_by_phub(o->ctx, L)) return o->rule;
  if (!lph_is_journalled(o->ctx)) return o->rule = BY_FIELDS; /* a reader */
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &decide_key) == LUA_TFUNCTION) lua_call(L, 0, 1);
  const char *name = lua_tostring(L, -1);
  if (name) o->rule = strcmp(name, "fields") == 0 ? BY_FIELDS : BY_ADDRESS;
  lua_pop(L, 1);
  return o->rule;
}

/* Equal on all nodes. Of an object it has only the type. */
static uint64_t digest_value(lua_State *L, int idx) {
  int type = lua_type(L, idx);
  if (type == LUA_TSTRING) {
    size_t n;
    const char *text = lua_tolstring(L, idx, &n);
    return ph_hash(text, n, 0);
  }
  uint64_t bits = (uint64_t)lua_toboolean(L, idx);
  if (lua_isinteger(L, idx)) {
    bits = (uint64_t)lua_tointeger(L, idx);
  } else if (type == LUA_TNUMBER) {
    double x = lua_tonumber(L, idx);
    if (!isnan(x)) memcpy(&bits, &x, sizeof bits);
  }
  return ph_hash64(ph_hash64(bits) + (uint64_t)type);
}

/* [-0, +1] */
static void push_digest(lua_State *L, int table) {
  char text[17];
  uint64_t sum = 0;
  for (lua_pushnil(L); lua_next(L, table); lua_pop(L, 1))
    sum += ph_hash64(3 * digest_value(L, -2) + digest_value(L, -1));
  snprintf(text, sizeof text, "%016" PRIx64, sum);
  lua_pushstring(L, text);
}

static void push_weak_table(lua_State *L) {
  lua_newtable(L);
  lua_createtable(L, 0, 1);
  lua_pushliteral(L, "k");
  lua_setfield(L, -2, "__mode");
  lua_setmetatable(L, -2);
}

static lph_rare *rare_of(const lph_ctx *ctx) { /* a callback and a reader have one */
  return PH_CONTAINER(ctx->cur->proc->foreign, lph_rare, foreign);
}

/* The callback's traversals by their tables, and at DIGESTS the digests by their keys. [-0, +1] */
enum { DIGESTS = 1 };
static void push_cursors(lph_ctx *ctx, lua_State *L) {
  lph_rare *rare = rare_of(ctx);
  if (!rare->cursors) {
    push_weak_table(L);
    rare->cursors = lph_slot_new(ctx, L);
  }
  lph_slot_push(ctx, L, rare->cursors);
}

/* The digest that the table had when `next` first met it in this callback. [-0, +1] */
static void push_kept_digest(lph_ctx *ctx, lua_State *L, int table) {
  push_cursors(ctx, L);
  int cursors = lua_gettop(L), digests = cursors + 1;
  if (lua_rawgeti(L, cursors, DIGESTS) == LUA_TNIL) {
    lua_pop(L, 1);
    push_weak_table(L);
    lua_pushvalue(L, digests);
    lua_rawseti(L, cursors, DIGESTS);
  }
  lua_pushvalue(L, table);
  if (lua_rawget(L, digests) == LUA_TNIL) {
    push_digest(L, table);
    lua_pushvalue(L, table);
    lua_pushvalue(L, -2);
    lua_rawset(L, digests);
  }
  lua_replace(L, cursors);
  lua_settop(L, cursors);
}

static bool has_own_text(lua_State *L, int idx) {
  if (luaL_getmetafield(L, idx, "__tostring") == LUA_TNIL) return false;
  lua_pop(L, 1);
  return true;
}

/* [-0, +1] */
static const char *push_text(lua_State *L, ordering *o, int idx, size_t *len) {
  luaL_checkstack(L, 8, NULL);
  bool has_digest = lua_istable(L, idx) && !has_own_text(L, idx) && rule_of(L, o) == BY_FIELDS;
  if (!has_digest) return luaL_tolstring(L, idx, len);
  o->keeps_digests ? push_kept_digest(o->ctx, L, idx) : push_digest(L, idx);
  return lua_tolstring(L, -1, len);
}

static bool has_address(const key *k) {
  return strstr(k->text, ": 0x") != NULL;
}

static bool is_ordered_by_address(const key *a, const key *b) {
  if (!a->object || a->rank != b->rank) return false;
  if (has_address(a) && has_address(b)) return true;
  return a->len == b->len && memcmp(a->text, b->text, a->len) == 0;
}

/* `loop` is the absolute index of the traversal of `pairs`, or of the table of `next`. */
static void note_addresses(lua_State *L, ordering *o, int loop) {
  if (!lph_is_journalled(o->ctx) || rule_of(L, o) == NOT_REPLAYED) return;
  lua_rawgetp(L, LUA_REGISTRYINDEX, &note_key);
  lua_pushvalue(L, loop);
  lua_call(L, 1, 0);
}

/* ---- Traversals */

/* Describes the key at idx. Pushes the text of a key that needs an anchor. */
static key describe(lua_State *L, ordering *o, int idx) {
  key k = {.rank = rank_of(lua_type(L, idx))};
  if (k.rank == STRING) {
    k.text = lua_tolstring(L, idx, &k.len);
  } else if (k.rank != NUMBER) {
    k.object = lua_topointer(L, idx);
    k.text = push_text(L, o, lua_absindex(L, idx), &k.len);
  } else if (lua_isinteger(L, idx)) {
    k.integer = lua_tointeger(L, idx);
  } else {
    k.number = lua_tonumber(L, idx);
    k.is_float = true;
  }
  return k;
}

/* Pushes the list of the keys of the table at index 1, which anchors their texts at -place, and a
 * traversal of that list. [-0, +2] */
static traversal *push_traversal(lua_State *L, ordering *o) {
  uint32_t count = 0;
  lua_createtable(L, 8, 0);
  int list = lua_gettop(L);
  for (lua_pushnil(L); lua_next(L, 1);) {
    lua_copy(L, -2, -1);
    lua_rawseti(L, list, ++count);
  }
  traversal *t = lua_newuserdatauv(L, sizeof *t + count * sizeof(key), 1);
  t->count = count;
  t->next = 0;
  bool is_sorted = true; /* as a list is */
  bool has_objects = false;
  for (uint32_t i = 0; i < count; i++) {
    lua_rawgeti(L, list, i + 1);
    t->keys[i] = describe(L, o, -1);
    has_objects = has_objects || t->keys[i].object;
    t->keys[i].place = i + 1;
    if (needs_anchor(&t->keys[i])) lua_rawseti(L, list, -(lua_Integer)i - 1);
    lua_pop(L, 1);
    is_sorted = is_sorted && (i == 0 || compare(&t->keys[i - 1], &t->keys[i]) <= 0);
  }
  if (!is_sorted) qsort(t->keys, count, sizeof(key), compare);
  for (uint32_t i = 1; has_objects && i < count; i++) {
    if (!is_ordered_by_address(&t->keys[i - 1], &t->keys[i])) continue;
    bool is_next = o->keeps_digests;
    note_addresses(L, o, is_next ? 1 : lua_gettop(L));
    break;
  }
  return t;
}

/* Pushes the next key and its value, and leaves out the keys that were removed meanwhile. Returns
 * 2, or 0 at the end. */
static int advance(lua_State *L, traversal *t, int source, int list) {
  while (t->next < t->count) {
    lua_rawgeti(L, list, t->keys[t->next++].place);
    lua_pushvalue(L, -1);
    if (lua_rawget(L, source) != LUA_TNIL) return 2;
    lua_pop(L, 2);
  }
  return 0;
}

/* ---- pairs */

/* upvalues: the table, its keys, the traversal, which once/replay/unordered_loops.lua looks for */
static int next_sorted(lua_State *L) {
  traversal *t = lua_touserdata(L, lua_upvalueindex(3));
  return advance(L, t, lua_upvalueindex(1), lua_upvalueindex(2));
}

/* The stack holds only the table. */
static int sorted_pairs(lph_ctx *ctx, lua_State *L) {
  lua_pushvalue(L, 1);
  push_traversal(L, &(ordering){.ctx = ctx});
  lua_pushcclosure(L, next_sorted, 3);
  lua_insert(L, 1);
  lua_pushnil(L);
  return 3;
}

/* NEXT: what Lua's own `pairs` returns for a plain table; nil if the former one is another. */
enum { CONTEXT = 1, FORMER, NEXT };

static int returned(lua_State *L, int, lua_KContext) {
  return lua_gettop(L);
}

static int pairs(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(CONTEXT));
  luaL_checkany(L, 1);
  bool is_plain = lua_istable(L, 1) && luaL_getmetafield(L, 1, "__pairs") == LUA_TNIL;
  lua_settop(L, 1);
  if (is_plain && ctx->has_once && !ctx->closing && (lph_is_journalled(ctx) || lph_is_reader(ctx)))
    return sorted_pairs(ctx, L);
  if (is_plain && !lua_isnil(L, lua_upvalueindex(NEXT))) {
    lua_pushvalue(L, lua_upvalueindex(NEXT));
    lua_pushvalue(L, 1);
    lua_pushnil(L);
    return 3;
  }
  lua_pushvalue(L, lua_upvalueindex(FORMER));
  lua_insert(L, 1);
  lua_callk(L, 1, LUA_MULTRET, 0, returned);
  return returned(L, LUA_OK, 0);
}

/* Lua's own `pairs` is a C function without upvalues. */
static void push_next(lua_State *L, int former) {
  bool is_own = lua_iscfunction(L, former) && !lua_getupvalue(L, former, 1);
  lua_settop(L, former);
  if (!is_own) {
    lua_pushnil(L);
    return;
  }
  lua_pushvalue(L, former);
  lua_newtable(L);
  lua_call(L, 1, 1);
}

/* ---- next
 *
 * next(t) searches for the smallest key. next(t, k) continues a traversal, which the callback keeps
 * for t until it begins another or reaches the end. So a loop sorts the keys once. */

enum { SOURCE = 1, PREVIOUS, CURSORS };

static void forget_traversal(lph_ctx *ctx, lua_State *L) {
  if (!rare_of(ctx)->cursors) return;
  push_cursors(ctx, L);
  lua_pushvalue(L, SOURCE);
  lua_pushnil(L);
  lua_rawset(L, -3);
  lua_pop(L, 1);
}

static int first_key(lua_State *L, ordering *o) {
  enum { BEST = PREVIOUS, BEST_TEXT, KEY };
  key best = {0};
  bool is_found = false, is_by_address = false;
  lua_settop(L, KEY);
  while (lua_next(L, SOURCE)) {
    key k = describe(L, o, KEY);
    bool is_tie = k.object && is_found && is_ordered_by_address(&k, &best);
    if (is_tie) is_by_address = true;
    if (!is_found || compare(&k, &best) < 0) {
      is_by_address = is_tie;
      best = k;
      is_found = true;
      lua_copy(L, KEY, BEST);
      lua_copy(L, -1, BEST_TEXT);
    }
    lua_settop(L, KEY);
  }
  lua_settop(L, BEST);
  if (!is_found) return 1;
  if (is_by_address) note_addresses(L, o, SOURCE);
  lua_pushvalue(L, BEST);
  lua_rawget(L, SOURCE);
  return 2;
}

/* Moves the traversal behind a key. False if the traversal does not have that key. */
static bool seek(traversal *t, const key *k) {
  if (t->next > 0 && compare(&t->keys[t->next - 1], k) == 0) return true;
  size_t low = 0, high = t->count;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    if (compare(&t->keys[middle], k) <= 0)
      low = middle + 1;
    else
      high = middle;
  }
  t->next = low;
  return low > 0 && compare(&t->keys[low - 1], k) == 0;
}

static int following_key(lua_State *L, ordering *o) {
  push_cursors(o->ctx, L);
  key previous = describe(L, o, PREVIOUS);
  lua_pushvalue(L, SOURCE);
  lua_rawget(L, CURSORS);
  traversal *t = lua_touserdata(L, -1);
  if (!t || !seek(t, &previous)) {
    t = push_traversal(L, o);
    lua_insert(L, -2);
    lua_setiuservalue(L, -2, 1);
    lua_pushvalue(L, SOURCE);
    lua_pushvalue(L, -2);
    lua_rawset(L, CURSORS);
    seek(t, &previous);
  }
  lua_getiuservalue(L, -1, 1);
  if (advance(L, t, SOURCE, lua_gettop(L))) return 2;
  forget_traversal(o->ctx, L);
  lua_pushnil(L);
  return 1;
}

/* upvalue: the context */
static int next(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(CONTEXT));
  if (!lph_is_ordered(ctx)) return lph_unordered_next(L);
  luaL_checktype(L, SOURCE, LUA_TTABLE);
  lua_settop(L, PREVIOUS);
  ordering o = {.ctx = ctx, .keeps_digests = true};
  if (!lua_isnil(L, PREVIOUS)) return following_key(L, &o);
  forget_traversal(ctx, L);
  return first_key(L, &o);
}

/* ---- Installation */

/* begin_order(has_stable_values, has_json_labels), before each attempt at a callback */
static int begin_order(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_proc *lp = ctx->cur->proc;
  if (!lp || !lp->has_records) return luaL_error(L, "the caller is no durable server");
  lp->old_values = !lua_toboolean(L, 1);
  lp->old_labels = !lua_toboolean(L, 2);
  lph_slot_drop(ctx, rare_of(ctx)->cursors);
  rare_of(ctx)->cursors = 0;
  return 0;
}

/* begin_reader(): while the calling process is intercepted, it gets the order of a callback */
static int begin_reader(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_proc *lp = ctx->cur->proc;
  if (!lp) return luaL_error(L, "the caller is no process");
  if (!lph_foreign(ctx, lp)) return lph_raise(L, PH_ENOMEM, NULL);
  lp->is_reader = ctx->has_once = true;
  return 0;
}

/* set_key_order(decide, note) */
static int set_key_order(lua_State *L) {
  lua_settop(L, 2);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &note_key);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &decide_key);
  return 0;
}

static int has_stable_values(lua_State *L) {
  lua_pushboolean(L, lph_has_stable_values(lph_get(L)));
  return 1;
}

static void replace_pairs(lph_ctx *ctx, lua_State *L, int globals) {
  lua_pushliteral(L, "pairs");
  lua_pushlightuserdata(L, ctx);
  lua_pushliteral(L, "pairs");
  if (lua_rawget(L, globals) == LUA_TFUNCTION && lua_tocfunction(L, -1) != pairs) {
    push_next(L, lua_gettop(L));
    lua_pushcclosure(L, pairs, 3);
    lua_rawset(L, globals);
  }
  lua_settop(L, globals);
}

/* A `next` that the program has installed stays. */
static void replace_next(lph_ctx *ctx, lua_State *L, int globals) {
  lua_pushliteral(L, "next");
  lua_rawget(L, globals);
  if (lua_iscfunction(L, -1) && !lua_getupvalue(L, -1, 1)) {
    lua_pushliteral(L, "next");
    lua_pushlightuserdata(L, ctx);
    lua_pushcclosure(L, next, 1);
    lua_rawset(L, globals);
  }
  lua_settop(L, globals);
}

void lph_pairs_open(lph_ctx *ctx, lua_State *L) {
  static const luaL_Reg functions[] = {{"once_begin_order", begin_order},
                                       {"once_begin_reader", begin_reader},
                                       {"once_has_stable_values", has_stable_values},
                                       {"once_set_key_order", set_key_order},
                                       {NULL, NULL}};
  luaL_checkstack(L, 8, NULL);
  lph_setfuncs(ctx, L, functions);
  lua_pushglobaltable(L);
  replace_pairs(ctx, L, lua_gettop(L));
  replace_next(ctx, L, lua_gettop(L));
  lua_pop(L, 1);
  lph_sort_open(ctx, L);
}
