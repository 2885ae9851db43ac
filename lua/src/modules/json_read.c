/* The stack holds, for each open array or object: its table, the list of its null members, and the
 * items that are not in the table yet. A container with few items gets its table when it is closed,
 * so that the table has the right size at once. */
#include "modules/json_read.h"

#include <errno.h>
#include <glib.h>
#include <math.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yajl/yajl_parse.h>

#include "modules/json_text.h"
#include "values/describe.h"
#include "values/values.h"

enum { TABLE, NULL_NAMES, FIRST_ITEM }; /* stack slots of a level, from its base */
enum { BATCH = 64 };                    /* slots for items. Even, because members take two */
enum { SPARE_SLOTS = 8 };               /* for the work on a full batch */

typedef struct level {
  int base;
  int waiting; /* slots in use from FIRST_ITEM on */
  bool is_object;
  lua_Integer stored; /* items in the table */
} level;

typedef union block_head {
  size_t size;
  max_align_t alignment;
} block_head;

typedef struct reader {
  lph_ctx *ctx;
  lua_State *L;
  lph_json_reading *how;
  int blocks, nulls; /* stack indices of two lists, which are nil while they are empty */
  size_t values;
  bool is_complete;
  int depth;
  level levels[LPH_JSON_MAX_DEPTH];
  size_t arena_used;
  block_head arena[4096 / sizeof(block_head)]; /* enough unless a long string has an escape */
} reader;

/* Pops a value, and appends it to the list at that index, which may be nil. */
static void append(lua_State *L, int list) {
  if (lua_isnil(L, list)) {
    lua_newtable(L);
    lua_replace(L, list);
  }
  lua_rawseti(L, list, (lua_Integer)lua_rawlen(L, list) + 1);
}

/* ---- yajl's memory
 *
 * yajl does not check its allocations, and a Lua error in a callback skips the rest of its work.
 * So its blocks come from the arena or from Lua, which raises, and need not be freed. */

static void *allocate(void *self, size_t size) {
  reader *r = self;
  size_t units = 1 + (size + sizeof(block_head) - 1) / sizeof(block_head);
  block_head *head = r->arena + r->arena_used;
  if (units <= sizeof r->arena / sizeof *head - r->arena_used) {
    r->arena_used += units;
  } else {
    char *bytes = lua_newuserdatauv(r->L, (units + 1) * sizeof *head, 0);
    append(r->L, r->blocks);
    head = (void *)(bytes + -(uintptr_t)bytes % alignof(block_head));
  }
  head->size = size;
  return head + 1;
}

static void *grow(void *self, void *block, size_t size) {
  void *grown = allocate(self, size);
  if (block) memcpy(grown, block, MIN(size, ((block_head *)block)[-1].size));
  return grown;
}

static void forget(void *, void *) {}

/* ---- Tables */

static void store_elements(lua_State *L, level *v) {
  for (int i = 0; i < v->waiting; i++) {
    lua_pushvalue(L, v->base + FIRST_ITEM + i);
    lua_rawseti(L, v->base + TABLE, ++v->stored);
  }
}

/* False if a name occurs twice. To find that out, nulls stay in the table until it is closed. */
static bool store_members(lua_State *L, level *v) {
  for (int name = v->base + FIRST_ITEM, end = name + v->waiting; name < end; name += 2) {
    lua_pushvalue(L, name);
    if (lua_rawget(L, v->base + TABLE) != LUA_TNIL) return false;
    lua_copy(L, name, -1);
    lua_pushvalue(L, name + 1);
    lua_rawset(L, v->base + TABLE);
    v->stored++;
    if (!lua_islightuserdata(L, name + 1)) continue;
    lua_pushvalue(L, name);
    append(L, v->base + NULL_NAMES);
  }
  return true;
}

static bool store_items(lua_State *L, level *v) {
  if (v->stored == 0) {
    lua_createtable(L, v->is_object ? 0 : v->waiting, v->is_object ? v->waiting / 2 : 0);
    lua_replace(L, v->base + TABLE);
  }
  if (!v->is_object)
    store_elements(L, v);
  else if (!store_members(L, v))
    return false;
  v->waiting = 0;
  lua_settop(L, v->base + NULL_NAMES);
  return true;
}

/* Returns their number. */
static lua_Integer remove_nulls(reader *r, const level *v) {
  lua_State *L = r->L;
  lua_Integer count = (lua_Integer)lua_rawlen(L, v->base + NULL_NAMES);
  if (count == 0) return 0;
  for (lua_Integer i = 1; i <= count; i++) {
    lua_rawgeti(L, v->base + NULL_NAMES, i);
    lua_pushnil(L);
    lua_rawset(L, v->base + TABLE);
  }
  lua_pushvalue(L, v->base + TABLE);
  append(L, r->nulls);
  lua_pushvalue(L, v->base + NULL_NAMES);
  append(L, r->nulls);
  return count;
}

/* ---- The path of a value */

/* Puts the step to the level's next item before the path. A long path loses its end. */
static void prepend_step(const reader *r, const level *v) {
  char *path = r->how->path, rest[LPH_PATH];
  snprintf(rest, sizeof rest, "%s", path);
  if (!v->is_object) {
    snprintf(path, LPH_PATH, "[%lld]%.180s", (long long)v->stored + v->waiting, rest);
    return;
  }
  const char *name = lua_tostring(r->L, v->base + FIRST_ITEM + v->waiting - 1);
  if (lph_is_public_name(name, strlen(name), lph_errors_quote(r->L)))
    snprintf(path, LPH_PATH, ".%.64s%.180s", name, rest);
  else
    snprintf(path, LPH_PATH, "[...]%.180s", rest);
}

/* ---- Events, which return 0 to refuse the text */

/* Counts the value or name on the top of the stack. */
static int add_item(reader *r) {
  level *v = &r->levels[r->depth - 1];
  return ++v->waiting < BATCH || store_items(r->L, v);
}

static int add_value(reader *r) {
  if (r->values++ == r->how->max_values) return 0;
  r->is_complete = r->depth == 0;
  return r->is_complete || add_item(r);
}

static int on_null(void *self) {
  reader *r = self;
  bool is_member = r->depth > 0 && r->levels[r->depth - 1].is_object;
  if (is_member || r->how->allows_null) {
    lua_pushlightuserdata(r->L, NULL);
    return add_value(r);
  }
  r->how->problem = "null is allowed only as the value of a name in an object";
  for (int i = r->depth - 1; i >= 0; i--) prepend_step(r, &r->levels[i]);
  return 0;
}

static int on_boolean(void *self, int value) {
  reader *r = self;
  lua_pushboolean(r->L, value);
  return add_value(r);
}

/* yajl's own conversions depend on the locale, and refuse the smallest integer. */
static int on_number(void *self, const char *text, size_t n) {
  reader *r = self;
  size_t digits = text[0] == '-';
  while (digits < n && text[digits] >= '0' && text[digits] <= '9') digits++;
  if (digits == n) {
    errno = 0;
    long long integer = strtoll(text, NULL, 10);
    if (errno != ERANGE) {
      lua_pushinteger(r->L, integer);
      return add_value(r);
    }
    if (!r->how->rounds) return 0;
  }
  double real = lph_json_read_float(text);
  if (isinf(real)) return 0;
  lua_pushnumber(r->L, real);
  return add_value(r);
}

static int on_string(void *self, const unsigned char *text, size_t n) {
  reader *r = self;
  lua_pushlstring(r->L, (const char *)text, n);
  return add_value(r);
}

static int on_name(void *self, const unsigned char *text, size_t n) {
  reader *r = self;
  if (memchr(text, 0, n)) return 0;
  lua_pushlstring(r->L, (const char *)text, n);
  return add_item(r);
}

static int open_level(reader *r, bool is_object) {
  if (r->depth == r->how->max_depth) {
    r->how->problem = "arrays and objects are nested too deeply";
    return 0;
  }
  luaL_checkstack(r->L, FIRST_ITEM + BATCH + SPARE_SLOTS, NULL);
  int base = lua_gettop(r->L) + 1;
  lua_settop(r->L, base + NULL_NAMES);
  r->levels[r->depth++] = (level){.base = base, .is_object = is_object};
  return 1;
}

static int on_object(void *self) {
  return open_level(self, true);
}

static int on_array(void *self) {
  return open_level(self, false);
}

static int on_end(void *self) {
  reader *r = self;
  level *v = &r->levels[--r->depth];
  if (!store_items(r->L, v)) return 0;
  if (v->is_object) {
    bool is_empty = remove_nulls(r, v) == v->stored;
    lph_kind_push(r->ctx, r->L, is_empty ? LPH_KIND_JSON_OBJECT : LPH_KIND_JSON_DECODED);
    lua_setmetatable(r->L, v->base + TABLE);
  }
  lua_settop(r->L, v->base + TABLE);
  return add_value(r);
}

/* ---- Where yajl is more lenient than JSON */

/* For an escape \uXXXX: 'H' for a high surrogate, 'L' for a low one, and else 0. */
static char surrogate_at(const char *at) {
  if (at[0] != '\\' || at[1] != 'u' || g_ascii_xdigit_value(at[2]) != 0xD) return 0;
  int digit = g_ascii_xdigit_value(at[3]);
  if (digit < 0x8 || !g_ascii_isxdigit(at[4]) || !g_ascii_isxdigit(at[5])) return 0;
  return digit < 0xC ? 'H' : 'L';
}

/* Searches for the u, because the texts that take longest are full of backslashes. */
static bool may_have_code_point(const char *text) {
  for (const char *at = strchr(text, '\\'); at && (at = strchr(at, 'u')); at++)
    if (at[-1] == '\\') return true;
  return false;
}

/* yajl must not see one: it skips the byte after a lone high surrogate, which may begin an escape,
 * and then misreads the rest of the string. */
static bool has_lone_surrogate(const char *text) {
  enum { ESCAPE = sizeof "\\uXXXX" - 1 };
  if (!may_have_code_point(text)) return false;
  for (const char *at = text; (at = strchr(at, '\\')) && at[1]; at += 2) {
    char half = surrogate_at(at);
    if (!half) continue;
    at += ESCAPE;
    if (half == 'L' || surrogate_at(at) != 'L') return true;
  }
  return false;
}

static bool is_utf8(const char *text, size_t n) {
  size_t ascii = 0; /* GLib takes a byte at a time */
  for (uint64_t word; ascii + sizeof word <= n; ascii += sizeof word) {
    memcpy(&word, text + ascii, sizeof word);
    if (word & 0x8080808080808080u) break;
  }
  return g_utf8_validate_len(text + ascii, n - ascii, NULL);
}

/* yajl takes \v and \f for white space, and would accept overlong UTF-8 and half of a character. */
static bool is_strict(const char *text, size_t n) {
  if (memchr(text, '\v', n) || memchr(text, '\f', n)) return false;
  return is_utf8(text, n) && !has_lone_surrogate(text);
}

bool lph_json_read(lph_ctx *ctx, lua_State *L, const char *text, size_t n, lph_json_reading *how) {
  static const yajl_callbacks events = {.yajl_null = on_null,
                                        .yajl_boolean = on_boolean,
                                        .yajl_number = on_number,
                                        .yajl_string = on_string,
                                        .yajl_start_map = on_object,
                                        .yajl_map_key = on_name,
                                        .yajl_end_map = on_end,
                                        .yajl_start_array = on_array,
                                        .yajl_end_array = on_end};
  reader r; /* not cleared, because it is large */
  r.ctx = ctx;
  r.L = L;
  r.how = how;
  r.blocks = lua_gettop(L) + 1;
  r.nulls = r.blocks + 1;
  r.is_complete = false;
  r.values = 0;
  r.depth = 0;
  r.arena_used = 0;
  how->problem = "the text is not JSON";
  how->path[0] = '\0';
  if (!is_strict(text, n)) return false;
  luaL_checkstack(L, SPARE_SLOTS, NULL);
  lua_settop(L, r.nulls);

  yajl_handle parser = yajl_alloc(&events, &(yajl_alloc_funcs){allocate, grow, forget, &r}, &r);
  yajl_config(parser, yajl_dont_validate_strings, 1);
  yajl_config(parser, yajl_allow_trailing_garbage, 1); /* its check misses an unfinished string */
  /* With the NUL, which ends a number at the top. */
  yajl_status status = yajl_parse(parser, (const unsigned char *)text, n + 1);
  if (status != yajl_status_ok || !r.is_complete) return false;
  const char *rest = text + yajl_get_bytes_consumed(parser);
  if (rest[strspn(rest, " \t\r\n")] != '\0') return false;
  lua_replace(L, r.blocks);
  return true;
}
