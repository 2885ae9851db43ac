/* The functions behind phub.json. json_read.c reads the text and json_write.c writes it, both
 * several times faster than through a tree. jansson makes one for two rare jobs: it describes
 * syntax errors, and writes the texts of 0.3.0.
 *
 * A userdata on the stack owns the tree, so a Lua error frees everything. */
#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "modules/json_read.h"
#include "modules/json_text.h"
#include "modules/json_write.h"
#include "modules/modules.h"
#include "preempt/pieces.h"
#include "process/once.h"
#include "values/describe.h"
#include "values/nulls.h"
#include "values/values.h"

/* ---- jansson's trees */

/* Opens /dev/urandom. */
static void seed_hashes(void) {
  ph_stdio_hold();
  json_object_seed(0);
  ph_stdio_release();
}

static const char tree_name[] = "phub.json.tree";

typedef struct tree {
  json_t *root;
  char *text;
} tree;

static int tree_close(lua_State *L) {
  tree *t = lua_touserdata(L, 1);
  json_decref(t->root);
  free(t->text);
  *t = (tree){0};
  return 0;
}

/* [-0, +1] */
static tree *push_tree(lua_State *L) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, seed_hashes);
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

/* Jansson ends a message with the token that it has been reading. */
static void remove_token(char *message) {
  char *token = strstr(message, " near '");
  if (token) *token = '\0';
}

static int fail(lua_State *L, const char *code, const char *message) {
  lua_pushnil(L);
  lph_push_error_code(L, code, message);
  return 2;
}

/* ---- Null members */

static const char null_rule_key = 0;

/* The rule `json_nulls` of lua/phub/app/once/replay/rules.lua. */
static bool keeps_nulls(lph_ctx *ctx, lua_State *L) {
  bool keeps = true;
  if (!lph_is_journalled(ctx)) return true;
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &null_rule_key) == LUA_TFUNCTION) {
    lua_call(L, 0, 1);
    keeps = lua_toboolean(L, -1);
  }
  lua_pop(L, 1);
  return keeps;
}

/* set_null_rule(decide) */
static int set_null_rule(lua_State *L) {
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &null_rule_key);
  return 0;
}

/* nulls(object) -> the list of its null members, which must not be changed; or nothing */
static int nulls(lua_State *L) {
  return lph_nulls_push(L, 1) ? 1 : 0;
}

/* set_nulls(object, list or nil) -> the object */
static int set_nulls(lua_State *L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 2);
  if (!lua_isnil(L, 2)) luaL_checktype(L, 2, LUA_TTABLE);
  for (lua_Unsigned i = lua_rawlen(L, 2); i > 0; i--, lua_pop(L, 1))
    luaL_argcheck(L, lua_rawgeti(L, 2, (lua_Integer)i) == LUA_TSTRING, 2, "names expected");
  if (lua_rawlen(L, 2) > 0) lph_nulls_set(L, 1);
  lua_settop(L, 1);
  return 1;
}

/* ---- Decoding */

/* Pops what lph_json_read has pushed above the value. */
static void remember_nulls(lph_ctx *ctx, lua_State *L) {
  int pairs = lua_gettop(L);
  bool keeps = !lua_isnil(L, pairs) && keeps_nulls(ctx, L);
  lua_Integer count = keeps ? (lua_Integer)lua_rawlen(L, pairs) : 0;
  for (lua_Integer i = 1; i < count; i += 2) {
    lua_rawgeti(L, pairs, i);
    lua_rawgeti(L, pairs, i + 1);
    lph_nulls_set(L, pairs + 1);
    lua_settop(L, pairs);
  }
  lua_pop(L, 1);
}

/* Returns nil, err for a text that lph_json_read has refused. A syntax error comes first. */
static int refuse(lua_State *L, const char *text, size_t n, const lph_json_reading *how) {
  enum { FLAGS = JSON_DECODE_ANY | JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL };
  tree *t = push_tree(L);
  json_error_t e;
  t->root = json_loadb(text, n, FLAGS, &e);
  if (t->root && !how->path[0]) return fail(L, "invalid_json", how->problem);
  if (t->root) {
    const char *path = how->path + (how->path[0] == '.');
    return fail(L, "invalid_json", lua_pushfstring(L, "%s: %s", path, how->problem));
  }
  if (!e.text[0] || json_error_code(&e) == json_error_out_of_memory)
    return lph_raise(L, PH_ENOMEM, NULL);
  if (!lph_errors_quote(L)) remove_token(e.text);
  return fail(L, "invalid_json",
              lua_pushfstring(L, "line %d, column %d: %s", e.line, e.column, repair_utf8(e.text)));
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
  if (!lph_has_stable_values(ctx)) return LUA_MAXINTEGER;
  lua_Integer by_size = (lua_Integer)(text_size / BYTES_PER_VALUE);
  return by_size > AT_LEAST ? by_size : AT_LEAST;
}

/* decode(text, max_depth, allows_null[, max_values, rounds]) -> value; or nil, err */
static int decode(lua_State *L) {
  static const char bom[] = "\xEF\xBB\xBF";
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *text = luaL_checklstring(L, 1, &n);
  lua_Integer depth = luaL_checkinteger(L, 2);
  luaL_argcheck(L, depth >= 0 && depth <= LPH_JSON_MAX_DEPTH, 2, "out of range");
  size_t skipped = strncmp(text, bom, sizeof bom - 1) == 0 ? sizeof bom - 1 : 0;
  lua_Integer most = luaL_optinteger(L, 4, default_max_values(ctx, n));
  const char *nul = memchr(text, 0, n);
  if (nul) return refuse_nul(L, text + skipped, nul);
  char path[LPH_PATH];
  lph_json_reading how = {.max_values = (size_t)most,
                          .max_depth = (int)depth,
                          .allows_null = lua_toboolean(L, 3),
                          .rounds = lua_toboolean(L, 5),
                          .path = path};
  if (!lph_json_read(ctx, L, text + skipped, n - skipped, &how)) {
    lua_settop(L, 1);
    if (n > (size_t)most && lph_json_count_values(text, n) > (size_t)most)
      return fail(L, "too_large",
                  lua_pushfstring(L, "the JSON text has more than %I values", most));
    return refuse(L, text + skipped, n - skipped, &how);
  }
  remember_nulls(ctx, L);
  return 1;
}

/* ---- Encoding */

/* Pushes the text as 0.3.0 has written it, with one precision for all floats, and a tree below it.
 * False and only the tree if the text is no JSON or has no floats. */
static bool push_old_text(lua_State *L, const char *text, size_t n) {
  enum { FLAGS = JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY };
  tree *t = push_tree(L);
  json_error_t e;
  t->root = json_loadb(text, n, JSON_DECODE_ANY | JSON_ALLOW_NUL, &e);
  unsigned digits = t->root ? lph_json_common_digits(text) : 0;
  if (!digits) return false;
  t->text = json_dumps(t->root, FLAGS | JSON_REAL_PRECISION(digits));
  if (!t->text) lph_raise(L, PH_ENOMEM, NULL);
  lua_pushstring(L, t->text);
  return true;
}

static int push_text(lua_State *L, bool is_public) {
  lph_ctx *ctx = lph_get(L);
  lph_json_writing w = {.hides_causes = is_public, .repairs_text = is_public};
  lua_settop(L, 1);
  lua_pushvalue(L, 1);
  int err = lph_json_write(ctx, L, &w);
  if (w.has_nulls && !keeps_nulls(ctx, L)) {
    w.drops_nulls = true;
    lua_settop(L, 1);
    err = lph_json_write(ctx, L, &w);
  }
  if (err) return lph_error(L, err, "value%s: %s", repair_utf8(w.path), w.problem);
  bool needs_old_text = w.has_floats && !lph_has_stable_values(ctx);
  if (needs_old_text && !push_old_text(L, lua_tostring(L, -1), lua_rawlen(L, -1)))
    return lph_raise(L, PH_ENOMEM, NULL);
  if (!w.has_hidden) return 1;
  lua_pushnil(L);
  lua_pushboolean(L, true);
  return 3;
}

/* encode(value) -> text; or nil, err */
static int encode(lua_State *L) {
  return push_text(L, false);
}

/* encode_public(value): the same without the causes of errors, and with U+FFFD for bytes that are
 * not UTF-8. A third result is true if the value has a cause. */
static int encode_public(lua_State *L) {
  return push_text(L, true);
}

/* encode_small(value) -> the text that encode_public would write for a copy of the value from a
 * reply; nothing unless the value is small, plain data that JSON can hold */
static int encode_small(lua_State *L) {
  lua_settop(L, 1);
  return lph_json_write(lph_get(L), L, &(lph_json_writing){.is_small_data = true}) ? 0 : 1;
}

/* old_text(text) -> what 0.3.0 has written for the value that `encode` writes as this text; nothing
 * if it is no JSON or has no floats */
static int old_text(lua_State *L) {
  size_t n;
  const char *text = luaL_checklstring(L, 1, &n);
  if (lph_json_count_values(text, n) > (size_t)default_max_values(lph_get(L), n)) return 0;
  return push_old_text(L, text, n) ? 1 : 0;
}

static int is_object(lua_State *L) {
  lua_pushboolean(L, lua_istable(L, 1) && !lph_json_is_array(lph_get(L), L, 1));
  return 1;
}

static const luaL_Reg functions[] = {{"json_decode", decode},
                                     {"json_encode", encode},
                                     {"json_encode_public", encode_public},
                                     {"json_encode_small", encode_small},
                                     {"json_is_object", is_object},
                                     {"json_old_text", old_text},
                                     {"json_nulls", nulls},
                                     {"json_set_nulls", set_nulls},
                                     {"json_set_null_rule", set_null_rule},
                                     {NULL, NULL}};

/* (metatable, key): dkjson writes an empty table as an object if its metatable has this field. It
 * is computed, because the replay of a run of 0.9.0 has to write what that release wrote. */
static int index_metatable(lua_State *L) {
  bool is_label = lua_type(L, 2) == LUA_TSTRING && strcmp(lua_tostring(L, 2), "__jsontype") == 0;
  if (!is_label || !lph_has_json_labels(lph_of(L))) return 0;
  lua_pushliteral(L, "object");
  return 1;
}

static void add_kind(lph_ctx *ctx, lua_State *L, int kind, const char *name) {
  if (!ctx->kind_slots[kind]) {
    lua_newtable(L);
    lua_createtable(L, 0, 1);
    lua_pushcfunction(L, index_metatable);
    lua_setfield(L, -2, "__index");
    lua_setmetatable(L, -2);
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
