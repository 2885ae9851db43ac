/* The walk creates no Lua object and raises no error. So no finalizer can change a table, free a
 * key or use the buffer meanwhile. Each key stays on the stack between its table and its value,
 * which is how a failure leaves its path behind. */
#include "modules/json_write.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "modules/json_text.h"
#include "process/once.h"
#include "values/describe.h"
#include "values/nulls.h"
#include "values/values.h"

enum {
  MAX_DEPTH = 128,
  MAX_BYTES = 256 << 20, /* tables that are shared would multiply without a limit */
  VALUE_BYTES = 64,      /* what each value counts against that, besides a string's bytes */
  FEW_MEMBERS = 16,
  SMALL_DEPTH = PH_MAX_DEPTH - 1, /* a reply is one more level */
  SMALL_BYTES = 256 << 10,
};

typedef struct writer {
  lph_ctx *ctx;
  lua_State *L;
  lph_json_writing *writing;
  ph_buf *out;
  ph_buf members; /* of the objects that are open */
  size_t bytes, max_bytes;
  int err;
} writer;

static bool refuse(writer *w, int err, const char *problem) {
  w->err = err;
  w->writing->problem = problem;
  return false;
}

/* Room for n more bytes at the end. NULL and a problem without memory. */
static inline char *reserve(writer *w, ph_buf *b, size_t n) {
  if (b->cap - b->len >= n) return (char *)b->data + b->len;
  char *room = (char *)ph_buf_reserve(b, n);
  if (!room) refuse(w, PH_ENOMEM, NULL);
  return room;
}

static inline bool put(writer *w, const char *text, size_t n) {
  char *room = reserve(w, w->out, n);
  if (!room) return false;
  memcpy(room, text, n);
  w->out->len += n;
  return true;
}

/* ---- Strings and numbers */

static bool is_plain(unsigned char c) {
  return c >= ' ' && c < 0x80 && c != '"' && c != '\\';
}

/* The same for eight bytes. Subtracting from a byte sets its high bit if the byte is too small. */
static bool are_plain(const char *at) {
  const uint64_t each = 0x0101010101010101;
  uint64_t bytes;
  memcpy(&bytes, at, sizeof bytes);
  uint64_t controls = bytes - each * ' ';
  uint64_t quotes = (bytes ^ each * '"') - each;
  uint64_t backslashes = (bytes ^ each * '\\') - each;
  return ((bytes | controls | quotes | backslashes) & each * 0x80) == 0;
}

/* The first byte that needs an escape or is not UTF-8, or `end`, at which there is a NUL. */
static inline const char *skip_literal(const char *at, const char *end) {
  for (;;) {
    while (end - at >= 8 && are_plain(at)) at += 8;
    while (is_plain((unsigned char)*at)) at++;
    size_t length = *at & 0x80 ? ph_utf8_length(at) : 0;
    if (length == 0) return at;
    at += length;
  }
}

static bool put_escape(writer *w, char c) {
  static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
  static const char hex[] = "0123456789ABCDEF";
  const char *found = memchr(special, c, sizeof special - 1);
  if (found) return put(w, (char[]){'\\', letters[found - special]}, 2);
  return put(w, (char[]){'\\', 'u', '0', '0', hex[c >> 4], hex[c & 15]}, 6);
}

/* A NUL follows the text. */
static bool put_string(writer *w, const char *text, size_t n, const char *problem) {
  if (!put(w, "\"", 1)) return false;
  for (const char *end = text + n;;) {
    const char *at = skip_literal(text, end);
    if (at > text && !put(w, text, (size_t)(at - text))) return false;
    if (at == end) return put(w, "\"", 1);
    bool is_invalid = *at & 0x80;
    if (is_invalid && !w->writing->repairs_text) return refuse(w, PH_ENOTSERIAL, problem);
    if (!(is_invalid ? put(w, "\xEF\xBF\xBD", 3) : put_escape(w, *at))) return false;
    text = at + 1;
  }
}

static bool put_number(writer *w, int idx) {
  char *room = reserve(w, w->out, LPH_JSON_NUMBER_TEXT);
  if (!room) return false;
  if (lua_isinteger(w->L, idx)) {
    w->out->len += lph_json_write_integer(room, lua_tointeger(w->L, idx));
    return true;
  }
  double x = lua_tonumber(w->L, idx);
  if (!isfinite(x)) return refuse(w, PH_ENOTSERIAL, "a number that is not finite");
  w->writing->has_floats = true;
  w->out->len += lph_json_write_float(room, x);
  return true;
}

/* ---- Objects. Their members are written in Lua's order, and then the texts are sorted. */

typedef struct member {
  const char *name; /* of an integer key: NULL until the sort, and then its digits in the text */
  uint32_t length;
  uint32_t at, size; /* of its text, with the comma */
  bool is_integer;
  lua_Integer integer;
} member;

static_assert(MAX_BYTES < UINT32_MAX / sizeof "\\u0000", "positions in the text have 32 bits");

static bool put_value(writer *w, int idx, int depth);

static bool put_name(writer *w, int idx, member *m) {
  char digits[LPH_JSON_NUMBER_TEXT];
  const char *name = digits;
  size_t n;
  if (lua_type(w->L, idx) == LUA_TSTRING) {
    name = m->name = lua_tolstring(w->L, idx, &n);
    if (strlen(name) < n) return refuse(w, PH_ENOTSERIAL, "a key with a NUL byte");
  } else if (lua_isinteger(w->L, idx)) {
    m->is_integer = true;
    m->integer = lua_tointeger(w->L, idx);
    n = lph_json_write_integer(digits, m->integer);
    digits[n] = '\0';
  } else {
    return refuse(w, PH_ENOTSERIAL, "a key that is neither a string nor an integer");
  }
  if ((w->bytes += n) > w->max_bytes) return refuse(w, PH_ETOOLARGE, "too large for JSON");
  m->length = (uint32_t)n;
  return put_string(w, name, n, "a key that is not UTF-8");
}

/* Writes the key at `idx` and the value above it. */
static bool put_member(writer *w, int idx, int depth) {
  member m = {.at = (uint32_t)w->out->len};
  if (!put_name(w, idx, &m) || !put(w, ":", 1)) return false;
  if (!put_value(w, idx + 1, depth) || !put(w, ",", 1)) return false;
  m.size = (uint32_t)w->out->len - m.at;
  char *room = reserve(w, &w->members, sizeof m);
  if (!room) return false;
  memcpy(room, &m, sizeof m);
  w->members.len += sizeof m;
  return true;
}

static inline int compare_members(const void *left, const void *right) {
  const member *a = left, *b = right;
  int order = (unsigned char)a->name[0] - (unsigned char)b->name[0];
  if (order == 0) order = memcmp(a->name, b->name, a->length < b->length ? a->length : b->length);
  return order ? order : (a->length > b->length) - (a->length < b->length);
}

/* For the usual record, qsort would cost a quarter of the whole work. */
static void sort_members(member *all, size_t count) {
  if (count > FEW_MEMBERS) {
    qsort(all, count, sizeof *all, compare_members);
    return;
  }
  for (size_t i = 1; i < count; i++) {
    member m = all[i];
    size_t to = i;
    for (; to > 0 && compare_members(&m, &all[to - 1]) < 0; to--) all[to] = all[to - 1];
    all[to] = m;
  }
}

static bool is_key_of(lua_State *L, int idx, const member *m) {
  if (lua_type(L, idx) == LUA_TSTRING) return lua_tostring(L, idx) == m->name;
  return m->is_integer && lua_tointeger(L, idx) == m->integer;
}

/* Leaves the member of the table at `idx` on the stack, for the path. */
static bool refuse_duplicate(writer *w, int idx, const member *m) {
  lua_pushnil(w->L);
  while (lua_next(w->L, idx) && !is_key_of(w->L, idx + 1, m)) lua_pop(w->L, 1);
  return refuse(w, PH_ENOTSERIAL, "a key that exists both as a string and as an integer");
}

/* Rearranges the text from `start` on, which has these members of the table at `idx`. */
static bool order_members(writer *w, int idx, size_t start, member *all, size_t count) {
  size_t size = w->out->len - start;
  char *sorted = reserve(w, w->out, size), *end = sorted;
  if (!sorted) return false;
  char *text = (char *)w->out->data;
  for (size_t i = 0; i < count; i++)
    if (all[i].is_integer) all[i].name = text + all[i].at + 1;
  sort_members(all, count);
  for (const member *m = all; m < all + count; m++) {
    bool follows_other_type = m > all && m->is_integer != m[-1].is_integer;
    if (follows_other_type && compare_members(m, m - 1) == 0)
      return refuse_duplicate(w, idx, m->at > m[-1].at ? m : m - 1);
    end = mempcpy(end, text + m->at, m->size);
  }
  memcpy(text + start, sorted, size);
  return true;
}

static bool is_text(lua_State *L, int idx, const char *text) {
  return lua_type(L, idx) == LUA_TSTRING && strcmp(lua_tostring(L, idx), text) == 0;
}

/* The `reason` of an error may have the text and the traceback of what a callback has raised. That
 * of a refusal is meant for the caller. */
static bool may_have_cause(lua_State *L, int idx, int kind) {
  if (kind != LPH_KIND_ERROR) return false;
  bool is_refusal = false;
  for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1))
    if (is_text(L, -2, "code")) is_refusal = is_text(L, -1, "refused");
  return !is_refusal;
}

/* The message of an error from a database or another service names its address, user or tables. So
 * the error's code replaces that message, which is on the top. */
static void hide_outside_message(writer *w, int idx) {
  static const char *const codes[] = {"noconnection", "timeout", "bad_response", "sql"};
  lua_State *L = w->L;
  int message = lua_gettop(L);
  for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1)) {
    if (!is_text(L, -2, "code")) continue;
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
      if (!is_text(L, -1, codes[i])) continue;
      lua_copy(L, -1, message);
      w->writing->has_hidden = true;
    }
  }
}

/* Writes the null members of the object on the top that have no value. A name stays valid without
 * its place on the stack, because the object keeps its list alive. */
static bool put_nulls(writer *w, int idx, int depth) {
  lua_State *L = w->L;
  for (uint32_t i = 1; lph_nulls_push(L, idx) >= i; i++) {
    lua_rawgeti(L, idx + 1, i);
    lua_replace(L, idx + 1);
    lua_pushvalue(L, idx + 1);
    bool is_unset = lua_rawget(L, idx) == LUA_TNIL;
    w->writing->has_nulls |= is_unset;
    if (is_unset && !put_member(w, idx + 1, depth)) return false;
    lua_settop(L, idx);
  }
  lua_settop(L, idx);
  return true;
}

static bool put_members(writer *w, int idx, int kind, int depth) {
  lua_State *L = w->L;
  size_t start = w->out->len, first = w->members.len;
  bool hides_reason = w->writing->hides_causes && may_have_cause(L, idx, kind);
  if (lph_is_json_kind(kind) && !w->writing->drops_nulls && !put_nulls(w, idx, depth)) return false;
  for (lua_pushnil(L); lua_next(L, idx); lua_settop(L, idx + 1)) {
    if (hides_reason && is_text(L, idx + 1, "message")) hide_outside_message(w, idx);
    if (hides_reason && is_text(L, idx + 1, "reason"))
      w->writing->has_hidden = true;
    else if (!put_member(w, idx + 1, depth))
      return false;
  }
  size_t count = (w->members.len - first) / sizeof(member);
  w->members.len = first;
  return count < 2 || order_members(w, idx, start, (member *)(w->members.data + first), count);
}

/* ---- Values */

static bool is_array(lph_ctx *ctx, lua_State *L, int idx, int kind) {
  lua_Integer count = 0, highest = 0;
  if (kind == LPH_KIND_JSON_OBJECT) return false;
  for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1), count++) {
    lua_Integer key = lua_isinteger(L, -2) ? lua_tointeger(L, -2) : 0;
    if (key < 1) {
      lua_pop(L, 2);
      return false;
    }
    if (key > highest) highest = key;
  }
  if (count == 0 && kind == LPH_KIND_JSON_DECODED) return !lph_has_stable_values(ctx);
  return count == highest;
}

bool lph_json_is_array(lph_ctx *ctx, lua_State *L, int idx) {
  return is_array(ctx, L, idx, lph_table_kind(ctx, L, idx));
}

static bool put_elements(writer *w, int idx, int depth) {
  for (lua_Integer i = 1;; i++) {
    lua_pushinteger(w->L, i);
    bool is_end = lua_rawgeti(w->L, idx, i) == LUA_TNIL;
    if (!is_end && !(put_value(w, idx + 2, depth) && put(w, ",", 1))) return false;
    lua_settop(w->L, idx);
    if (is_end) return true;
  }
}

/* The bracket replaces the comma behind the last element or member. */
static bool put_end(writer *w, const char *bracket) {
  if (w->out->data[w->out->len - 1] == ',') w->out->len--;
  return put(w, bracket, 1);
}

static bool is_data(int kind) {
  return kind == LPH_KIND_PLAIN || kind == LPH_KIND_JSON_OBJECT || kind == LPH_KIND_JSON_DECODED;
}

static bool put_table(writer *w, int idx, int depth) {
  if (depth == MAX_DEPTH)
    return refuse(w, PH_ENOTSERIAL, "nested deeper than 128 levels, or in a cycle");
  if (!lua_checkstack(w->L, 12)) return refuse(w, PH_ENOMEM, NULL);
  int kind = lph_table_kind(w->ctx, w->L, idx);
  if (w->writing->is_small_data && (depth == SMALL_DEPTH || !is_data(kind)))
    return refuse(w, PH_ENOTSERIAL, "no plain data");
  if (is_array(w->ctx, w->L, idx, kind))
    return put(w, "[", 1) && put_elements(w, idx, depth + 1) && put_end(w, "]");
  return put(w, "{", 1) && put_members(w, idx, kind, depth + 1) && put_end(w, "}");
}

/* Writes the value on the top, at `idx`. False and a problem if JSON cannot hold it. */
static bool put_value(writer *w, int idx, int depth) {
  lua_State *L = w->L;
  int type = lua_type(L, idx);
  size_t n = 0;
  const char *text = type == LUA_TSTRING ? lua_tolstring(L, idx, &n) : NULL;
  if ((w->bytes += VALUE_BYTES + n) > w->max_bytes)
    return refuse(w, PH_ETOOLARGE, "too large for JSON");
  if (text) return put_string(w, text, n, "a string that is not UTF-8");
  if (type == LUA_TNUMBER) return put_number(w, idx);
  if (type == LUA_TTABLE) return put_table(w, idx, depth);
  if (type == LUA_TBOOLEAN) return lua_toboolean(L, idx) ? put(w, "true", 4) : put(w, "false", 5);
  bool is_null = type == LUA_TNIL || (type == LUA_TLIGHTUSERDATA && !lua_touserdata(L, idx));
  return is_null ? put(w, "null", 4) : refuse(w, PH_ENOTSERIAL, lua_typename(L, type));
}

/* Puts the key at `idx` before the path. A long path loses its end. */
static void add_to_path(lua_State *L, int idx, char path[LPH_PATH]) {
  char step[LPH_STEP], rest[LPH_PATH];
  lph_describe_step(L, idx, lph_errors_quote(L), step);
  memcpy(rest, path, sizeof rest);
  snprintf(path, LPH_PATH, "%s%.180s", step, rest);
}

int lph_json_write(lph_ctx *ctx, lua_State *L, lph_json_writing *writing) {
  int root = lua_gettop(L);
  writer w = {.ctx = ctx, .L = L, .writing = writing, .out = &ctx->packed};
  w.max_bytes = writing->is_small_data ? SMALL_BYTES : MAX_BYTES;
  ph_buf_reset(w.out);
  ph_buf_init(&w.members, w.out->env);
  bool is_written = put_value(&w, root, 0);
  ph_buf_deinit(&w.members);
  if (is_written) {
    lua_pushlstring(L, (const char *)w.out->data, w.out->len);
    lua_replace(L, root);
  }
  ph_buf_reset(w.out); /* frees a large one */
  if (w.err == PH_ENOMEM) return lph_raise(L, PH_ENOMEM, NULL);
  writing->path[0] = '\0';
  if (writing->is_small_data) return w.err; /* its caller reports no error */
  for (int key = lua_gettop(L) - 1; key > root; key -= 2) add_to_path(L, key, writing->path);
  return w.err;
}
