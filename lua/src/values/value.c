/* Values between Lua and the core: copied from Lua to Lua, and packed (msgpack). */
#include <stdio.h>
#include <string.h>

#include "values/describe.h"
#include "values/keys.h"
#include "values/nulls.h"
#include "values/values.h"
#include "values/versioned.h"

/* ---- Where a value that cannot travel stands ------------------------------------------------- */

static int refuse(lph_ctx *ctx, int err, const char *what) {
  ctx->what = what;
  ctx->trail[0] = '\0';
  return err;
}

/* puts one more step before the trail; a trail that is too long loses its end */
static void trail_prepend(lph_ctx *ctx, const char *step) {
  size_t n = strlen(step), old = strlen(ctx->trail), max = sizeof ctx->trail - 1;
  if (n > max) n = max;
  if (old > max - n) old = max - n;
  memmove(ctx->trail + n, ctx->trail, old);
  memcpy(ctx->trail, step, n);
  ctx->trail[n + old] = '\0';
}

bool lph_is_name(const char *s, size_t n) {
  if (n == 0 || n > 64 || (*s >= '0' && *s <= '9')) return false;
  for (; n; n--, s++) {
    bool letter = (*s >= 'a' && *s <= 'z') || (*s >= 'A' && *s <= 'Z');
    if (!letter && *s != '_' && !(*s >= '0' && *s <= '9')) return false;
  }
  return true;
}

/* the key at idx as a step of the trail; the key is not converted in place */
static void trail_key(lph_ctx *ctx, lua_State *L, int idx) {
  char step[LPH_STEP];
  lph_describe_step(L, idx, lph_shows_values(L), step);
  trail_prepend(ctx, step);
}

void lph_path_error(lph_ctx *ctx, int err, char *path, size_t path_size) {
  if (!path || (err != PH_ENOTSERIAL && err != PH_ETOOLARGE)) {
    if (path) snprintf(path, path_size, "%s", ph_err_text(err));
    return;
  }
  char text[LPH_PATH];
  snprintf(text, sizeof text, "%.180s: %.70s", ctx->trail, ctx->what);
  size_t n = strlen(path);
  snprintf(path + n, path_size - n, "%s", text);
}

/* ---- Tables ---------------------------------------------------------------------------------- */

/* JSON libraries (cjson among them) have the light userdata NULL for a null. Other light userdata
 * mean something to their makers alone. */
static bool is_null(lua_State *L, int idx) {
  return lua_touserdata(L, idx) == NULL;
}

static const char transparent_key = 0;

void lph_set_transparent(lua_State *L) {
  lua_pushboolean(L, true);
  lua_rawsetp(L, -2, &transparent_key);
}

/* The kind of the tables with the metatable on the top. -1 if it makes them objects, rather than
 * only labelling them as JSON libraries do. Allocates nothing [-0, +0]. */
static int kind_by_labels(lua_State *L) {
  int kind = LPH_KIND_PLAIN;
  for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
    const char *key = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "";
    if (lua_isfunction(L, -1) || strcmp(key, "__index") == 0 || strcmp(key, "__newindex") == 0) {
      lua_pop(L, 2);
      return -1;
    }
    bool is_json_type = strcmp(key, "__jsontype") == 0 && lua_type(L, -1) == LUA_TSTRING;
    if (is_json_type && strcmp(lua_tostring(L, -1), "object") == 0) kind = LPH_KIND_JSON_DECODED;
  }
  return kind;
}

/* The kind of the table at idx, whose metatable is that of no kind. */
static int foreign_kind(const lph_ctx *ctx, lua_State *L, int idx) {
  if (!lua_checkstack(L, 3) || !lua_getmetatable(L, idx)) return -1;
  bool is_marked = lua_rawgetp(L, -1, &transparent_key) != LUA_TNIL;
  lua_pop(L, 1);
  int kind = is_marked ? LPH_KIND_PLAIN : kind_by_labels(L);
  lua_pop(L, 1);
  return kind == LPH_KIND_JSON_DECODED && !lph_has_json_labels(ctx) ? LPH_KIND_PLAIN : kind;
}

int lph_table_kind(lph_ctx *ctx, lua_State *L, int idx) {
  if (!lua_getmetatable(L, idx)) return 0;
  const void *mt = lua_topointer(L, -1);
  lua_pop(L, 1);
  for (int k = LPH_KIND_PLAIN; k < LPH_KIND_COUNT; k++)
    if (ctx->kinds[k] == mt) return k;
  return mt == ctx->stopping ? -1 : foreign_kind(ctx, L, idx);
}

static const char too_deep[] = "nested deeper than 64 levels, or in a cycle";
static const char has_meta[] = "table with a metatable";

/* What no copy of the value at idx can be made of. */
static int refuse_value(lph_ctx *ctx, lua_State *L, int idx) {
  return refuse(ctx, PH_ENOTSERIAL, lua_typename(L, lua_type(L, idx)));
}

void lph_kind_set(lph_ctx *ctx, lua_State *L, int kind) {
  ctx->kinds[kind] = lua_topointer(L, -1);
  if (ctx->kind_slots[kind])
    lph_slot_set(ctx, L, ctx->kind_slots[kind]);
  else
    ctx->kind_slots[kind] = lph_slot_new(ctx, L);
}

void lph_kind_push(lph_ctx *ctx, lua_State *L, int kind) {
  if (kind > 0 && kind < LPH_KIND_COUNT && ctx->kind_slots[kind])
    lph_slot_push(ctx, L, ctx->kind_slots[kind]);
  else
    lua_pushnil(L);
}

/* ---- Copying --------------------------------------------------------------------------------- */

static int copy_table(lph_ctx *ctx, lua_State *L, int src, int depth);

/* Each value counts at least a byte of max_message, a table 16: so a graph of shared tables, which
 * becomes a tree here, cannot grow without bound. */
enum { TABLE_COST = 16 };

/* What Lua allocates for a table, for an element of its array, and on average for another field. */
enum { TABLE_BYTES = 56, ELEMENT_BYTES = 16, FIELD_BYTES = 36 };

/* Makes the value on the top a copy of itself: only a table has to be replaced. */
static inline int copy_top(lph_ctx *ctx, lua_State *L, int top, int depth) {
  switch (lua_type(L, top)) {
  case LUA_TTABLE:
    return copy_table(ctx, L, top, depth);
  case LUA_TSTRING:
    ctx->copied -= (int64_t)lua_rawlen(L, top);
    break;
  case LUA_TNIL:
  case LUA_TBOOLEAN:
  case LUA_TNUMBER:
    break;
  case LUA_TLIGHTUSERDATA:
    if (lph_is_id(L, top) || is_null(L, top)) break; /* fall through */
  default:
    return refuse_value(ctx, L, top);
  }
  return --ctx->copied < 0 ? refuse(ctx, PH_ETOOLARGE, "larger than max_message") : 0;
}

/* stack: ..., key, value -> ..., key, copy. `type` is that of the key. */
static inline int copy_pair(lph_ctx *ctx, lua_State *L, int key, int type, int depth) {
  int rc;
  if (type == LUA_TSTRING) ctx->copied -= (int64_t)lua_rawlen(L, key);
  if (lph_is_key(L, key, type))
    rc = copy_top(ctx, L, key + 1, depth);
  else
    rc = refuse(ctx, PH_ENOTSERIAL, "a key of this type");
  if (rc < 0) trail_key(ctx, L, key);
  return rc;
}

/* Counts the pairs that follow the key on the top [-0, +0]. */
static int count_rest(lua_State *L, int src) {
  int n = 0;
  for (lua_pushvalue(L, -1); lua_next(L, src); lua_pop(L, 1)) n++;
  return n;
}

/* stack: source, ..., copy, key -> source, ..., copy; adds the pairs that follow that key */
static int copy_rest(lph_ctx *ctx, lua_State *L, int src, int dst, int depth) {
  while (lua_next(L, src)) {
    int rc = copy_pair(ctx, L, dst + 1, lua_type(L, dst + 1), depth);
    if (rc < 0) return rc;
    lua_pushvalue(L, dst + 1);
    lua_pushvalue(L, dst + 2);
    lua_rawset(L, dst);
    lua_pop(L, 1);
  }
  return 0;
}

/* Replaces the table on the top, at `src`, by its copy. After an error, the stack holds leftovers.
 *
 * Lua does not tell the size of a table, and a table that grows is rehashed. So the first pairs
 * wait on the stack until their number is known, and a small table is traversed only once. */
static int copy_table(lph_ctx *ctx, lua_State *L, int src, int depth) {
  enum { HELD = 8, TRUSTED_LENGTH = 1024 };
  if (depth > PH_MAX_DEPTH) return refuse(ctx, PH_ENOTSERIAL, too_deep);
  if (!lua_checkstack(L, 2 * HELD + 5)) return PH_ENOMEM;
  int kind = lph_table_kind(ctx, L, src);
  if (kind < 0) return refuse(ctx, PH_ENOTSERIAL, has_meta);
  if ((ctx->copied -= TABLE_COST) < 0) return refuse(ctx, PH_ETOOLARGE, "larger than max_message");
  int array = (int)(lua_rawlen(L, src) & 0x7fffffff), held = 0, named = 0, rc;
  for (lua_pushnil(L); held < HELD && lua_next(L, src); lua_pushvalue(L, -2)) {
    int key = src + 1 + 2 * held++, type = lua_type(L, key);
    named += type != LUA_TNUMBER || !array;
    if ((rc = copy_pair(ctx, L, key, type, depth + 1)) < 0) return rc;
  }
  if (held == HELD && array < HELD) named += count_rest(L, src);
  if (array > TRUSTED_LENGTH) { /* The keys 1, 2, 4, ..., 2^30 give a length of 2^30. */
    int pairs = held + (held == HELD ? count_rest(L, src) : 0);
    if (pairs < array / 2) array = 0, named = pairs;
  }
  lua_createtable(L, array, named);
  ctx->copied_tables += TABLE_BYTES + (size_t)array * ELEMENT_BYTES + (size_t)named * FIELD_BYTES;
  if (held == HELD) {
    lua_insert(L, -2);
    if ((rc = copy_rest(ctx, L, src, src + 1 + 2 * HELD, depth + 1)) < 0) return rc;
  }
  if (lph_is_json_kind(kind) && lph_nulls_push(L, src)) lph_nulls_set(L, lua_gettop(L) - 1);
  lua_replace(L, src);
  while (held--) lua_rawset(L, src);
  if (kind) {
    lph_kind_push(ctx, L, kind);
    lua_setmetatable(L, src);
  }
  return 0;
}

int lph_copy(lph_ctx *ctx, lua_State *L, int idx, char *path, size_t path_size) {
  luaL_checkstack(L, 3, NULL);
  ctx->copied = (int64_t)ctx->max_message;
  lua_pushvalue(L, idx);
  int top = lua_gettop(L), rc = copy_top(ctx, L, top, 1);
  if (rc == 0) return 0;
  lua_settop(L, top - 1);
  lph_path_error(ctx, rc, path, path_size);
  return rc;
}

/* ---- Packing --------------------------------------------------------------------------------- */

/* The tables of a value, numbered from 0 as they first appear. */
typedef struct table_set {
  const void *first[8]; /* most values have few tables, and need no index */
  size_t count;
  ph_index others; /* items: their numbers. ph_hash64 is a bijection, so a hash is an identity */
  ph_buf *repeats;
} table_set;

static bool is_any(const void *, const void *) {
  return true;
}

static int note_repeat(table_set *set, size_t number) {
  ph_w_uint(set->repeats, set->count);
  ph_w_uint(set->repeats, number);
  return set->repeats->oom ? PH_ENOMEM : 1;
}

/* 0: the table is new. 1: it is a repeat. PH_ENOMEM */
static int table_set_add(table_set *set, const void *table) {
  size_t room = sizeof set->first / sizeof *set->first;
  for (size_t i = 0; i < set->count && i < room; i++)
    if (set->first[i] == table) return note_repeat(set, i);
  if (set->count < room) {
    set->first[set->count++] = table;
    return 0;
  }
  uint64_t hash = ph_hash64((uintptr_t)table);
  const void *known = ph_index_find(&set->others, hash, is_any, NULL);
  if (known) return note_repeat(set, (uintptr_t)known);
  return ph_index_put(&set->others, hash, (void *)(uintptr_t)set->count++);
}

typedef struct packer {
  lph_ctx *ctx;
  lua_State *L;
  ph_buf *out;
  size_t limit;    /* of out->len */
  table_set *seen; /* NULL: repeats are not noted */
} packer;

static inline int pack_value(packer *pk, int idx, int type, int depth);

static int check_room(packer *pk, size_t more) {
  if (pk->out->oom) return PH_ENOMEM;
  if (more > pk->limit || pk->out->len > pk->limit - more)
    return refuse(pk->ctx, PH_ETOOLARGE, "larger than max_message");
  return 0;
}

/* True if the keys of the table at idx are exactly 1..len. */
static bool is_array(lua_State *L, int idx, lua_Unsigned len) {
  lua_Unsigned n = 0;
  for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1), n++) {
    if (lua_isinteger(L, -2) && (lua_Unsigned)lua_tointeger(L, -2) - 1 < len) continue;
    lua_pop(L, 2);
    return false;
  }
  return n == len;
}

static int pack_array(packer *pk, int idx, uint32_t n, int depth) {
  ph_w_array(pk->out, n);
  int top = lua_gettop(pk->L);
  for (uint32_t i = 1; i <= n; i++) {
    int rc = pack_value(pk, top + 1, lua_rawgeti(pk->L, idx, i), depth);
    if (rc < 0) {
      lua_pushinteger(pk->L, i);
      trail_key(pk->ctx, pk->L, -1);
    }
    lua_settop(pk->L, top);
    if (rc < 0) return rc;
  }
  return 0;
}

/* Writes the header of a map of n pairs over the one byte that was kept for it at offset `at`. */
static int put_map_header(packer *pk, size_t at, uint32_t n, bool is_decoded) {
  enum { FIXMAP = 0x80, MOST_FIXED = 15, EMPTY_ARRAY = 0x90, LONGEST = 5 };
  ph_buf *out = pk->out;
  if (out->oom) return PH_ENOMEM;
  if (n == 0 && !lph_has_stable_values(pk->ctx))
    is_decoded = false; /* a replay compares messages */
  if (!is_decoded && n <= MOST_FIXED) {
    ph_buf_at(out)[at] = n ? (uint8_t)(FIXMAP | n) : EMPTY_ARRAY;
    return 0;
  }
  size_t end = ph_buf_size(out);
  if (is_decoded && n <= LPH_MAX_DECODED_PAIRS)
    ph_w_raw(out, (const uint8_t[]){LPH_MAP32, 0, 0, (uint8_t)(n >> 8), (uint8_t)n}, LONGEST);
  else
    ph_w_map(out, n);
  if (out->oom) return PH_ENOMEM;
  uint8_t header[LONGEST], *bytes = ph_buf_at(out);
  size_t size = ph_buf_size(out) - end;
  memcpy(header, bytes + end, size);
  memmove(bytes + at + size, bytes + at + 1, end - at - 1);
  memcpy(bytes + at, header, size);
  out->len--;
  return check_room(pk, 0);
}

/* Packs the pairs that begin a JSON object (values/nulls.h), and counts them in *n. */
static int pack_nulls(packer *pk, int idx, uint32_t *n) {
  int top = lua_gettop(pk->L), rc = 0;
  *n = lph_nulls_push(pk->L, idx);
  for (uint32_t i = 1; i <= *n && rc == 0; i++) {
    size_t size;
    lua_rawgeti(pk->L, top + 1, i);
    const char *name = lua_tolstring(pk->L, -1, &size);
    if ((rc = check_room(pk, size)) == 0) ph_w_str(pk->out, name, size);
    ph_w_nil(pk->out);
    lua_pop(pk->L, 1);
  }
  lua_settop(pk->L, top);
  return rc;
}

/* Lua does not tell the number of pairs. The header is written last, which saves a traversal. */
static int pack_map(packer *pk, int idx, bool is_decoded, int depth) {
  lua_State *L = pk->L;
  int key = lua_gettop(L) + 1, rc = check_room(pk, 1);
  if (rc < 0) return rc;
  size_t at = ph_buf_size(pk->out);
  uint32_t n = 0;
  ph_w_nil(pk->out);
  if (is_decoded && (rc = pack_nulls(pk, idx, &n)) < 0) return rc;
  for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1), n++) {
    int type = lua_type(L, key);
    if (lph_is_key(L, key, type))
      rc = pack_value(pk, key, type, depth);
    else
      rc = refuse(pk->ctx, PH_ENOTSERIAL, "a key of this type");
    if (rc == 0) rc = pack_value(pk, key + 1, lua_type(L, key + 1), depth);
    if (rc < 0) {
      trail_key(pk->ctx, L, key);
      lua_settop(L, key - 1);
      return rc;
    }
  }
  return put_map_header(pk, at, n, is_decoded);
}

static int pack_plain(packer *pk, int idx, bool is_decoded, int depth) {
  lua_Unsigned len = lua_rawlen(pk->L, idx);
  if (len == 0 || !is_array(pk->L, idx, len)) return pack_map(pk, idx, is_decoded, depth);
  int rc = check_room(pk, len);
  return rc < 0 ? rc : pack_array(pk, idx, (uint32_t)len, depth);
}

/* An object: its length comes first, so it is packed apart. */
static int pack_object(packer *pk, int idx, int kind, int depth) {
  ph_buf inner, *out = pk->out;
  size_t limit = pk->limit;
  ph_buf_init(&inner, out->env);
  pk->out = &inner;
  pk->limit = limit > out->len ? limit - out->len : 0;
  ph_w_uint(&inner, (uint64_t)kind);
  bool has_nulls = kind == LPH_KIND_JSON_OBJECT && lph_nulls_push(pk->L, idx);
  if (has_nulls) lua_pop(pk->L, 1);
  int rc = pack_plain(pk, idx, has_nulls, depth);
  pk->out = out;
  pk->limit = limit;
  if (rc == 0 && inner.oom) rc = PH_ENOMEM;
  if (rc == 0) ph_w_ext(out, PH_EXT_OBJECT, ph_buf_at(&inner), ph_buf_size(&inner));
  ph_buf_deinit(&inner);
  return rc;
}

static int pack_table(packer *pk, int idx, int depth);

/* The tables inside a repeat belong to it, and are not noted again. */
static int pack_repeat(packer *pk, int idx, int depth) {
  table_set *seen = pk->seen;
  pk->seen = NULL;
  int rc = pack_table(pk, idx, depth);
  pk->seen = seen;
  return rc;
}

static __attribute__((noinline)) int pack_table(packer *pk, int idx, int depth) {
  if (depth > PH_MAX_DEPTH) return refuse(pk->ctx, PH_ENOTSERIAL, too_deep);
  if (!lua_checkstack(pk->L, 8)) return PH_ENOMEM;
  int kind = lph_table_kind(pk->ctx, pk->L, idx);
  if (kind < 0) return refuse(pk->ctx, PH_ENOTSERIAL, has_meta);
  int found = pk->seen ? table_set_add(pk->seen, lua_topointer(pk->L, idx)) : 0;
  if (found) return found < 0 ? found : pack_repeat(pk, idx, depth);
  bool is_decoded = kind == LPH_KIND_JSON_DECODED;
  if (kind == LPH_KIND_PLAIN || is_decoded) return pack_plain(pk, idx, is_decoded, depth + 1);
  return pack_object(pk, idx, kind, depth + 1);
}

static int pack_null(packer *pk) {
  static const uint8_t null[] = {0, 0x90};
  ph_w_ext(pk->out, PH_EXT_OBJECT, null, sizeof null);
  return check_room(pk, 0);
}

static inline __attribute__((always_inline)) int pack_value(packer *pk, int idx, int type,
                                                            int depth) {
  lua_State *L = pk->L;
  size_t n = 0;
  const char *s;
  switch (type) {
  case LUA_TTABLE:
    return pack_table(pk, idx, depth);
  case LUA_TSTRING:
    s = lua_tolstring(L, idx, &n);
    if (check_room(pk, n) < 0) return check_room(pk, n);
    ph_w_str(pk->out, s, n);
    break;
  case LUA_TNUMBER:
    if (lua_isinteger(L, idx))
      ph_w_int(pk->out, lua_tointeger(L, idx));
    else
      ph_w_double(pk->out, lua_tonumber(L, idx));
    break;
  case LUA_TBOOLEAN:
    ph_w_bool(pk->out, lua_toboolean(L, idx));
    break;
  case LUA_TNIL:
    ph_w_nil(pk->out);
    break;
  case LUA_TLIGHTUSERDATA:
    if (is_null(L, idx)) return pack_null(pk);
    if (!lph_is_id(L, idx)) return refuse_value(pk->ctx, L, idx);
    ph_w_id(pk->ctx->sys, pk->out, (uint64_t)(uintptr_t)lua_touserdata(L, idx));
    break;
  default:
    return refuse_value(pk->ctx, L, idx);
  }
  return check_room(pk, 0);
}

static int pack(lph_ctx *ctx, lua_State *L, int idx, ph_buf *out, size_t max_size, table_set *seen,
                char *path, size_t path_size) {
  packer pk = {ctx, L, out, out->len + max_size, seen};
  int rc =
      lua_checkstack(L, 8) ? pack_value(&pk, lua_absindex(L, idx), lua_type(L, idx), 1) : PH_ENOMEM;
  if (rc == 0 && out->oom) rc = PH_ENOMEM;
  if (rc < 0) lph_path_error(ctx, rc, path, path_size);
  return rc;
}

int lph_pack(lph_ctx *ctx, lua_State *L, int idx, ph_buf *out, char *path, size_t path_size) {
  return pack(ctx, L, idx, out, ctx->max_message, NULL, path, path_size);
}

int lph_pack_envelope(lph_ctx *ctx, lua_State *L, int idx, ph_buf *out, char *path,
                      size_t path_size) {
  enum { ENVELOPE = 128 * 1024 }; /* half of FRAME_OVERHEAD in core/phub.c */
  return pack(ctx, L, idx, out, ctx->max_message + ENVELOPE, NULL, path, path_size);
}

int lph_pack_with_repeats(lph_ctx *ctx, lua_State *L, int idx, ph_buf *out, ph_buf *repeats,
                          char *path, size_t path_size) {
  table_set seen = {.repeats = repeats};
  ph_index_init(&seen.others, ctx->env);
  int rc = pack(ctx, L, idx, out, ctx->max_message, &seen, path, path_size);
  ph_index_deinit(&seen.others);
  return rc;
}

static bool is_kill(lua_State *L, int idx) {
  size_t n;
  const char *text = lua_type(L, idx) == LUA_TSTRING ? lua_tolstring(L, idx, &n) : NULL;
  return text && ph_same(text, n, "kill", strlen("kill"));
}

/* "kill" needs no memory, so killing a local process cannot fail. */
ph_bytes *lph_pack_reason(lph_ctx *ctx, lua_State *L, int idx, char *path, size_t path_size,
                          int *err) {
  *err = 0;
  if (lua_isnoneornil(L, idx)) return ph_bytes_ref(ph_reason_get(ctx->sys, PH_REASON_NORMAL));
  if (is_kill(L, idx)) return ph_bytes_ref(ph_reason_get(ctx->sys, PH_REASON_KILL));
  ph_buf b;
  ph_buf_init(&b, ctx->env);
  *err = lph_pack(ctx, L, idx, &b, path, path_size);
  ph_bytes *reason = NULL;
  if (*err == 0) {
    reason = ph_bytes_new(ctx->env, ph_buf_at(&b), ph_buf_size(&b));
    if (!reason) *err = PH_ENOMEM;
  }
  ph_buf_deinit(&b);
  return reason;
}
