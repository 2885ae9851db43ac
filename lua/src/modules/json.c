/* Converts between Lua values and jansson's tree, for phub.json. jansson reads and writes the text,
 * and is loaded on first use.
 *
 * A userdata on the stack owns the tree, and each value is attached to its parent before it is
 * filled, so a Lua error frees everything. */
#include <dlfcn.h>
#include <jansson.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "modules/json_text.h"
#include "modules/modules.h"
#include "preempt/pieces.h"
#include "process/once.h"
#include "values/values.h"

/* ---- The library */

#define FUNCTIONS(X)                                                                               \
  X(loadb)                                                                                         \
  X(dumps)                                                                                         \
  X(delete)                                                                                        \
  X(null)                                                                                          \
  X(integer)                                                                                       \
  X(integer_value)                                                                                 \
  X(real)                                                                                          \
  X(real_value)                                                                                    \
  X(stringn)                                                                                       \
  X(string_value)                                                                                  \
  X(string_length)                                                                                 \
  X(array)                                                                                         \
  X(array_size)                                                                                    \
  X(array_get)                                                                                     \
  X(array_append_new)                                                                              \
  X(object)                                                                                        \
  X(object_seed)                                                                                   \
  X(object_size)                                                                                   \
  X(object_getn)                                                                                   \
  X(object_setn_new)                                                                               \
  X(object_iter)                                                                                   \
  X(object_iter_next)                                                                              \
  X(object_iter_key)                                                                               \
  X(object_iter_value)

static struct {
#define FIELD(name) __typeof__(json_##name) *name;
  FUNCTIONS(FIELD)
#undef FIELD
  json_t *(*boolean[2])(void);
  bool complete;
} jansson;

static void load(void) {
  ph_stdio_hold();
  void *library = dlopen("libjansson.so.4", RTLD_NOW | RTLD_LOCAL);
  if (library) {
    *(void **)&jansson.boolean[0] = dlsym(library, "json_false");
    *(void **)&jansson.boolean[1] = dlsym(library, "json_true");
    jansson.complete = jansson.boolean[0] && jansson.boolean[1];
#define FIND(name)                                                                                 \
  *(void **)&jansson.name = dlsym(library, "json_" #name);                                         \
  jansson.complete = jansson.complete && jansson.name;
    FUNCTIONS(FIND)
#undef FIND
  }
  if (jansson.complete) jansson.object_seed(0); /* opens /dev/urandom */
  ph_stdio_release();
}

static const char tree_name[] = "phub.json.tree";

typedef struct tree {
  json_t *root;
  char *text;
} tree;

static int tree_close(lua_State *L) {
  tree *t = lua_touserdata(L, 1);
  if (t->root) jansson.delete(t->root);
  free(t->text);
  *t = (tree){0};
  return 0;
}

/* [-0, +1] */
static tree *push_tree(lua_State *L) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, load);
  if (!jansson.complete)
    luaL_error(L, "phub.json needs jansson 2.14 or later (Debian package libjansson4)");
  tree *t = lua_newuserdatauv(L, sizeof *t, 0);
  *t = (tree){0};
  luaL_setmetatable(L, tree_name);
  lua_toclose(L, -1);
  return t;
}

/* A message may quote invalid text, or may have been cut inside a character. */
static char *repair_utf8(char *text) {
  for (char *at = text; *at;) {
    size_t n = ph_utf8_length(at);
    if (n == 0) *at = '?';
    at += n;
  }
  return text;
}

static int fail(lua_State *L, const char *code, const char *message) {
  lua_pushnil(L);
  lph_push_error_code(L, code, message);
  return 2;
}

/* ---- Decoding */

typedef struct decoder {
  lph_ctx *ctx;
  lua_State *L;
  bool allows_null;
  const char *problem;
  bool has_path; /* the problem is reported with `path` */
  char *path;    /* LPH_PATH bytes: that of the value with the problem, built from its end */
} decoder;

/* Puts a step before the path: the name, or else the index. A long path loses its end. */
static bool add_step(decoder *d, const char *name, size_t index) {
  char rest[LPH_PATH];
  snprintf(rest, sizeof rest, "%s", d->path);
  if (!name)
    snprintf(d->path, LPH_PATH, "[%zu]%.180s", index, rest);
  else if (lph_is_name(name, strlen(name)))
    snprintf(d->path, LPH_PATH, ".%.64s%.180s", name, rest);
  else
    snprintf(d->path, LPH_PATH, "[...]%.180s", rest);
  return false;
}

static const char *describe_problem(const decoder *d) {
  if (!d->has_path || !d->path[0]) return d->problem;
  return lua_pushfstring(d->L, "%s: %s", d->path + (d->path[0] == '.'), d->problem);
}

static bool push_value(decoder *d, json_t *value, lua_Integer levels);

static bool push_array(decoder *d, const json_t *array, lua_Integer levels) {
  size_t n = jansson.array_size(array);
  lua_createtable(d->L, (int)n, 0);
  for (size_t i = 0; i < n; i++) {
    if (!push_value(d, jansson.array_get(array, i), levels)) return add_step(d, NULL, i);
    lua_rawseti(d->L, -2, (lua_Integer)i + 1);
  }
  return true;
}

static bool push_object(decoder *d, json_t *object, lua_Integer levels) {
  bool is_empty = true;
  lua_createtable(d->L, 0, (int)jansson.object_size(object));
  for (void *at = jansson.object_iter(object); at; at = jansson.object_iter_next(object, at)) {
    json_t *value = jansson.object_iter_value(at);
    if (json_is_null(value)) continue;
    if (!push_value(d, value, levels)) return add_step(d, jansson.object_iter_key(at), 0);
    lua_setfield(d->L, -2, jansson.object_iter_key(at));
    is_empty = false;
  }
  lph_kind_push(d->ctx, d->L, is_empty ? LPH_KIND_JSON_OBJECT : LPH_KIND_JSON_DECODED);
  lua_setmetatable(d->L, -2);
  return true;
}

/* `levels`: how many more arrays and objects may be nested. [-0, +1], or false and a problem. */
static bool push_value(decoder *d, json_t *value, lua_Integer levels) {
  lua_State *L = d->L;
  switch (json_typeof(value)) {
  case JSON_ARRAY:
  case JSON_OBJECT:
    if (levels == 0) {
      d->problem = "arrays and objects are nested too deeply";
      return false;
    }
    luaL_checkstack(L, 6, NULL);
    return json_is_array(value) ? push_array(d, value, levels - 1)
                                : push_object(d, value, levels - 1);
  case JSON_STRING:
    lua_pushlstring(L, jansson.string_value(value), jansson.string_length(value));
    return true;
  case JSON_INTEGER:
    lua_pushinteger(L, jansson.integer_value(value));
    return true;
  case JSON_REAL:
    lua_pushnumber(L, jansson.real_value(value));
    return true;
  case JSON_NULL:
    lua_pushlightuserdata(L, NULL);
    if (d->allows_null) return true;
    d->problem = "null is allowed only as the value of a name in an object";
    d->has_path = true;
    return false;
  default:
    lua_pushboolean(L, json_is_true(value));
    return true;
  }
}

/* jansson takes a NUL after a number or a word for the end of that token, and skips it. */
static int refuse_nul(lua_State *L, const char *text, const char *nul) {
  int line = 1, column = 1;
  for (; text < nul; text++) {
    line += *text == '\n';
    column = *text == '\n' ? 1 : column + ((*text & 0xC0) != 0x80);
  }
  return fail(L, "invalid_json",
              lua_pushfstring(L, "line %d, column %d: a NUL byte", line, column));
}

/* An empty object takes 3 bytes of text, and 300 of memory. */
static lua_Integer default_max_values(const lph_ctx *ctx, size_t text_size) {
  enum { AT_LEAST = 1 << 20, BYTES_PER_VALUE = 8 };
  if (lph_has_old_rules(ctx)) return LUA_MAXINTEGER;
  lua_Integer by_size = (lua_Integer)(text_size / BYTES_PER_VALUE);
  return by_size > AT_LEAST ? by_size : AT_LEAST;
}

/* decode(text, max_depth, allows_null[, max_values]) -> value; or nil, err */
static int decode(lua_State *L) {
  enum { FLAGS = JSON_DECODE_ANY | JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL };
  static const char bom[] = "\xEF\xBB\xBF";
  char path[LPH_PATH];
  path[0] = '\0';
  decoder d = {.ctx = lph_get(L), .L = L, .allows_null = lua_toboolean(L, 3), .path = path};
  size_t n;
  const char *text = luaL_checklstring(L, 1, &n);
  lua_Integer levels = luaL_checkinteger(L, 2);
  size_t skipped = strncmp(text, bom, sizeof bom - 1) == 0 ? sizeof bom - 1 : 0;
  lua_Integer most = luaL_optinteger(L, 4, default_max_values(d.ctx, n));
  const char *nul = memchr(text, 0, n);
  if (nul) return refuse_nul(L, text + skipped, nul);
  if (n > (size_t)most && lph_json_count_values(text, n) > (size_t)most)
    return fail(L, "too_large", lua_pushfstring(L, "the JSON text has more than %I values", most));
  tree *t = push_tree(L);
  json_error_t e;
  t->root = jansson.loadb(text + skipped, n - skipped, FLAGS, &e);
  if (t->root)
    return push_value(&d, t->root, levels) ? 1 : fail(L, "invalid_json", describe_problem(&d));
  if (!e.text[0] || json_error_code(&e) == json_error_out_of_memory)
    return lph_raise(L, PH_ENOMEM, NULL);
  return fail(L, "invalid_json",
              lua_pushfstring(L, "line %d, column %d: %s", e.line, e.column, repair_utf8(e.text)));
}

/* ---- Encoding */

enum {
  MAX_DEPTH = 128,
  MAX_BYTES = 256 << 20, /* of the tree: tables that are shared would multiply without a limit */
  VALUE_BYTES = 64,
};

typedef struct encoder {
  lph_ctx *ctx;
  lua_State *L;
  size_t bytes;
  bool has_floats;
  bool hides_causes, has_hidden;
  int err;             /* with `problem` */
  const char *problem; /* static */
  char path[LPH_PATH]; /* of the value with the problem, built from its end */
} encoder;

static bool refuse(encoder *e, int err, const char *problem) {
  e->err = err;
  e->problem = problem;
  return false;
}

/* Puts the key at `idx` before the path. A long path loses its end. */
static bool add_to_path(encoder *e, int idx) {
  char key[64], rest[LPH_PATH];
  size_t n;
  const char *name = lua_type(e->L, idx) == LUA_TSTRING ? lua_tolstring(e->L, idx, &n) : NULL;
  bool is_name = name && lph_is_name(name, n);
  is_name ? lph_text(e->L, idx, key, sizeof key) : lph_show(e->L, idx, key, sizeof key);
  memcpy(rest, e->path, sizeof rest);
  snprintf(e->path, sizeof e->path, "%s%s%s%.180s", is_name ? "." : "[", key, is_name ? "" : "]",
           rest);
  return false;
}

static bool is_array(lph_ctx *ctx, lua_State *L, int idx) {
  lua_Integer count = 0, highest = 0;
  int kind = lph_table_kind(ctx, L, idx);
  if (kind == LPH_KIND_JSON_OBJECT) return false;
  for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1), count++) {
    lua_Integer key = lua_isinteger(L, -2) ? lua_tointeger(L, -2) : 0;
    if (key < 1) {
      lua_pop(L, 2);
      return false;
    }
    if (key > highest) highest = key;
  }
  if (count == 0 && kind == LPH_KIND_JSON_DECODED) return lph_has_old_rules(ctx);
  return count == highest;
}

static json_t *new_number(encoder *e, int idx) {
  if (lua_isinteger(e->L, idx)) return jansson.integer(lua_tointeger(e->L, idx));
  double x = lua_tonumber(e->L, idx);
  e->has_floats = true;
  if (!isfinite(x)) refuse(e, PH_ENOTSERIAL, "a number that is not finite");
  return jansson.real(x);
}

/* The value at `idx`; a table is still empty. NULL and a problem if JSON cannot hold it. */
static json_t *new_value(encoder *e, int idx) {
  lua_State *L = e->L;
  int type = lua_type(L, idx);
  size_t n = 0;
  const char *text = type == LUA_TSTRING ? lua_tolstring(L, idx, &n) : NULL;
  if ((e->bytes += VALUE_BYTES + n) > MAX_BYTES) {
    refuse(e, PH_ETOOLARGE, "too large for JSON");
    return NULL;
  }
  e->err = PH_ENOMEM;
  if (type == LUA_TTABLE) return is_array(e->ctx, L, idx) ? jansson.array() : jansson.object();
  if (type == LUA_TNUMBER) return new_number(e, idx);
  if (type == LUA_TBOOLEAN) return jansson.boolean[lua_toboolean(L, idx)]();
  if (type == LUA_TNIL || (type == LUA_TLIGHTUSERDATA && !lua_touserdata(L, idx)))
    return jansson.null();
  refuse(e, PH_ENOTSERIAL, text ? "a string that is not UTF-8" : lua_typename(L, type));
  return text ? jansson.stringn(text, n) : NULL;
}

static bool fill(encoder *e, json_t *value, int idx, int depth);

/* Adds the key and the value on the top of the stack. An integer key becomes its digits. */
static bool add_member(encoder *e, json_t *object, int depth) {
  lua_State *L = e->L;
  char digits[24];
  size_t n;
  const char *name = digits;
  if (lua_type(L, -2) == LUA_TSTRING)
    name = lua_tolstring(L, -2, &n);
  else if (lua_isinteger(L, -2))
    n = (size_t)snprintf(digits, sizeof digits, "%lld", (long long)lua_tointeger(L, -2));
  else
    return refuse(e, PH_ENOTSERIAL, "a key that is neither a string nor an integer");
  if (memchr(name, 0, n)) return refuse(e, PH_ENOTSERIAL, "a key with a NUL byte");
  if (jansson.object_getn(object, name, n))
    return refuse(e, PH_ENOTSERIAL, "a key that exists both as a string and as an integer");
  e->bytes += n;
  json_t *value = new_value(e, lua_gettop(L));
  if (!value) return false;
  if (jansson.object_setn_new(object, name, n, value))
    return refuse(e, PH_ENOTSERIAL, "a key that is not UTF-8");
  return fill(e, value, lua_gettop(L), depth);
}

static bool add_element(encoder *e, json_t *array, int depth) {
  json_t *value = new_value(e, lua_gettop(e->L));
  if (!value) return false;
  if (jansson.array_append_new(array, value)) return refuse(e, PH_ENOMEM, NULL);
  return fill(e, value, lua_gettop(e->L), depth);
}

static bool is_text(lua_State *L, int idx, const char *text) {
  return lua_type(L, idx) == LUA_TSTRING && strcmp(lua_tostring(L, idx), text) == 0;
}

/* True if the key at idx + 1 is the `reason` of an error, which may have the text and the traceback
 * of what a callback has raised. The reason of a refusal is meant for the caller. */
static bool is_cause(encoder *e, int idx) {
  lua_State *L = e->L;
  if (!is_text(L, idx + 1, "reason") || lph_table_kind(e->ctx, L, idx) != LPH_KIND_ERROR)
    return false;
  lua_pushliteral(L, "code");
  lua_rawget(L, idx);
  bool is_refusal = is_text(L, -1, "refused");
  lua_pop(L, 1);
  return !is_refusal;
}

static bool fill(encoder *e, json_t *value, int idx, int depth) {
  lua_State *L = e->L;
  if (!json_is_array(value) && !json_is_object(value)) return true;
  if (depth == MAX_DEPTH)
    return refuse(e, PH_ENOTSERIAL, "nested deeper than 128 levels, or in a cycle");
  luaL_checkstack(L, 12, NULL);
  if (json_is_object(value)) {
    for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1)) {
      if (e->hides_causes && is_cause(e, idx))
        e->has_hidden = true;
      else if (!add_member(e, value, depth + 1))
        return add_to_path(e, idx + 1);
    }
    return true;
  }
  for (lua_Integer i = 1;; i++) {
    lua_pushinteger(L, i);
    bool is_end = lua_rawgeti(L, idx, i) == LUA_TNIL;
    if (!is_end && !add_element(e, value, depth + 1)) return add_to_path(e, idx + 1);
    lua_pop(L, 2);
    if (is_end) return true;
  }
}

static const char *dump(lua_State *L, tree *t, unsigned digits) {
  size_t flags = JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY | JSON_REAL_PRECISION(digits);
  free(t->text);
  t->text = jansson.dumps(t->root, flags);
  if (!t->text) lph_raise(L, PH_ENOMEM, NULL);
  return t->text;
}

static int push_text(lua_State *L, bool hides_causes) {
  encoder e = {.ctx = lph_get(L), .L = L, .hides_causes = hides_causes};
  lua_settop(L, 1);
  tree *t = push_tree(L);
  lua_pushvalue(L, 1); /* `fill` keeps each key right above its table */
  t->root = new_value(&e, 3);
  if (!t->root || !fill(&e, t->root, 3, 0)) {
    if (e.err == PH_ENOMEM) return lph_raise(L, PH_ENOMEM, NULL);
    return lph_error(L, e.err, "value%s: %s", repair_utf8(e.path), e.problem);
  }
  const char *text = dump(L, t, LPH_JSON_EXACT_DIGITS);
  if (e.has_floats && !lph_has_old_rules(e.ctx))
    lph_json_push_shortest(L, text);
  else
    lua_pushstring(L, e.has_floats ? dump(L, t, lph_json_common_digits(text)) : text);
  if (!e.has_hidden) return 1;
  lua_pushnil(L);
  lua_pushboolean(L, true);
  return 3;
}

/* encode(value) -> text; or nil, err */
static int encode(lua_State *L) {
  return push_text(L, false);
}

/* encode_public(value): the same without the causes of errors. A third result is true if the value
 * has one. */
static int encode_public(lua_State *L) {
  return push_text(L, true);
}

/* old_text(text) -> what 0.3.0 has written for the value that `encode` writes as this text; nothing
 * if it is no JSON or has no floats */
static int old_text(lua_State *L) {
  size_t n;
  const char *text = luaL_checklstring(L, 1, &n);
  if (lph_json_count_values(text, n) > (size_t)default_max_values(lph_get(L), n)) return 0;
  tree *t = push_tree(L);
  json_error_t e;
  t->root = jansson.loadb(text, n, JSON_DECODE_ANY | JSON_ALLOW_NUL, &e);
  unsigned digits = t->root ? lph_json_common_digits(text) : 0;
  if (digits) lua_pushstring(L, dump(L, t, digits));
  return digits ? 1 : 0;
}

static int is_object(lua_State *L) {
  lua_pushboolean(L, lua_istable(L, 1) && !is_array(lph_get(L), L, 1));
  return 1;
}

static const luaL_Reg functions[] = {{"json_decode", decode},
                                     {"json_encode", encode},
                                     {"json_encode_public", encode_public},
                                     {"json_is_object", is_object},
                                     {"json_old_text", old_text},
                                     {NULL, NULL}};

static void add_kind(lph_ctx *ctx, lua_State *L, int kind, const char *name) {
  if (!ctx->kind_slots[kind]) {
    lua_newtable(L);
    lph_kind_set(ctx, L, kind);
  }
  lph_kind_push(ctx, L, kind);
  lua_setfield(L, -2, name);
}

/* The metatables of objects exist on every node, because messages and states may hold them. */
void lph_open_json(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  lph_closable(L, tree_name, tree_close);
  add_kind(ctx, L, LPH_KIND_JSON_OBJECT, "json_object");
  add_kind(ctx, L, LPH_KIND_JSON_DECODED, "json_decoded");
  lua_pushlightuserdata(L, NULL);
  lua_setfield(L, -2, "json_null");
}
