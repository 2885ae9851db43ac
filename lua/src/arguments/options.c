/* Options of starts and stops: what Lua gives, checked. */
#include <string.h>

#include "arguments/arguments.h"
#include "preempt/pieces.h"
#include "process/once.h"
#include "values/describe.h"

#define CHILD_METADATA "child_metadata"

static void refuse(lph_options *o, int err, const char *key, const char *message) {
  if (o->err) return;
  o->err = err;
  snprintf(o->key, sizeof o->key, "%s", key);
  snprintf(o->message, sizeof o->message, "%s", message);
}

/* the value on the top */
static void wrong(lua_State *L, lph_options *o, int err, const char *key, const char *message) {
  char value[100], text[sizeof o->message];
  lph_describe(L, -1, value, sizeof value);
  snprintf(text, sizeof text, "%s, got %s", message, value);
  refuse(o, err, key, text);
}

static void read_bool(lua_State *L, lph_options *o, const char *key, bool *out) {
  if (lua_isboolean(L, -1))
    *out = lua_toboolean(L, -1);
  else
    wrong(L, o, PH_EOPTION, key, "a boolean expected");
}

static void read_ms(lua_State *L, lph_options *o, const char *key, uint64_t *out) {
  if (lph_to_ms(L, -1, out)) wrong(L, o, PH_EOPTION, key, "milliseconds (a number >= 0) expected");
}

static void read_failure(lua_State *L, lph_options *o) {
  const char *s = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
  o->op.rollback = strcmp(s, "rollback") == 0;
  if (!o->op.rollback && strcmp(s, "continue") != 0)
    wrong(L, o, PH_EOPTION, "on_failure", "\"continue\" or \"rollback\" expected");
}

const char *lph_metadata_wrong(lua_State *L, int idx, const char **key) {
  *key = "metadata";
  if (!lua_istable(L, idx)) return "a table expected";
  idx = lua_absindex(L, idx);
  lua_pushliteral(L, "tag");
  int type = lua_rawget(L, idx);
  lua_pop(L, 1);
  *key = "metadata.tag";
  return type == LUA_TNIL || type == LUA_TSTRING ? NULL : "a string expected";
}

int lph_metadata_pack(lph_ctx *ctx, lua_State *L, int idx, const char *name, ph_buf *scratch,
                      ph_bytes **out) {
  char path[LPH_PATH];
  snprintf(path, sizeof path, "%s", name);
  ph_buf_reset(scratch);
  int err = lph_pack(ctx, L, idx, scratch, path, sizeof path);
  *out = err ? NULL : ph_bytes_new(lph_env(ctx), ph_buf_at(scratch), ph_buf_size(scratch));
  if (*out) return 0;
  if (!err) err = PH_ENOMEM;
  return lph_refuse(L, err, name, err == PH_ENOMEM ? ph_err_text(err) : path);
}

/* nil, err about the id at idx in child_metadata, [+2]; got: the stack index of the value, or 0 */
static int refuse_id(lua_State *L, int code, int idx, const char *message, int got) {
  char id[100], value[100] = "", text[300];
  lph_text(L, idx, id, sizeof id);
  if (got) lph_describe(L, got, value, sizeof value);
  snprintf(text, sizeof text, "child %s: %s%s%s", id, message, got ? ", got " : "", value);
  int n = lph_refuse(L, code, CHILD_METADATA, text);
  lua_pushvalue(L, idx);
  lua_setfield(L, -2, "id");
  return n;
}

/* the metadata at idx of the child whose id is below it */
static int refuse_child(lua_State *L, int code, int idx) {
  const char *key, *message = lph_metadata_wrong(L, idx, &key);
  if (!message) return 0;
  if (!lua_istable(L, idx)) return refuse_id(L, code, idx - 1, message, idx);
  lua_pushliteral(L, "tag");
  lua_rawget(L, idx);
  return refuse_id(L, code, idx - 1, "tag: a string expected", lua_gettop(L));
}

int lph_child_metadata(lph_ctx *ctx, lua_State *L, int from, int code, ph_buf *scratch,
                       ph_bytes **out, bool *given) {
  int top = lua_gettop(L), id = top + 1, value = top + 2;
  *given = false;
  *out = NULL;
  if (!lua_istable(L, top)) return 0; /* refused as a spec */
  lua_pushliteral(L, "id");
  if (lua_rawget(L, top) != LUA_TNIL) {
    lua_pushvalue(L, id);
    lua_rawget(L, from);
    *given = !lua_isnil(L, value);
  }
  int refused = *given ? refuse_child(L, code, value) : 0;
  if (refused) return refused;
  lua_pushnil(L);
  bool empty = !*given || (lua_next(L, value) == 0 && !lua_getmetatable(L, value));
  if (!empty) {
    char name[LPH_PATH], text[100];
    lua_settop(L, value);
    lph_text(L, id, text, sizeof text);
    snprintf(name, sizeof name, CHILD_METADATA "[%s]", text);
    refused = lph_metadata_pack(ctx, L, value, name, scratch, out);
    if (refused) lph_field(L, "key", CHILD_METADATA);
  }
  if (!refused) lua_settop(L, top);
  return refused;
}

int lph_metadata_ids(lua_State *L, int from, size_t most, int code, const ph_op *op, int seen) {
  for (; most > 0 && lua_next(L, from); most--) {
    size_t n = 0;
    lua_pop(L, 1);
    const char *id = lua_type(L, -1) == LUA_TSTRING ? lua_tolstring(L, -1, &n) : NULL;
    bool known = id && op && ph_op_has(op, id, n);
    if (id && !op) {
      lua_pushvalue(L, -1);
      known = lua_rawget(L, seen) != LUA_TNIL;
      lua_pop(L, 1);
    }
    if (!known) return refuse_id(L, code, lua_gettop(L), "there is no such child in the list", 0);
  }
  return most == 0 ? LPH_GO_ON : 0;
}

static void read_metadata(lua_State *L, lph_options *o, int slot) {
  const char *key, *message = lph_metadata_wrong(L, -1, &key);
  if (message) {
    wrong(L, o, PH_EOPTION, key, message);
    return;
  }
  lua_pushnil(L);
  bool empty = lua_next(L, -2) == 0;
  if (!empty) lua_pop(L, 2);
  if (empty && !lua_getmetatable(L, -1)) return;
  if (empty) lua_pop(L, 1); /* refused as it is packed */
  lua_copy(L, -1, slot);
  o->metadata = slot;
}

static void read_child_metadata(lua_State *L, lph_options *o, const char *key, int slot) {
  if (!lua_istable(L, -1)) {
    wrong(L, o, PH_EOPTION, key, "a table { [child id] = metadata } expected");
    return;
  }
  lua_copy(L, -1, slot);
  o->child_metadata = slot;
}

static void read_child_mapping(lua_State *L, lph_options *o, const char *key, int slot) {
  if (!lua_istable(L, -1)) {
    wrong(L, o, PH_EBADMAPPING, key, "a table { [child id] = { node names } } expected");
    return;
  }
  lua_copy(L, -1, slot);
  o->child_mapping = slot;
}

/* Options that a start alone has; false: there is no such option. */
static bool read_start_option(lua_State *L, lph_options *o, const char *key, int slot) {
  if (strcmp(key, "check_existing") == 0)
    read_bool(L, o, key, &o->op.check_existing);
  else if (strcmp(key, "on_failure") == 0)
    read_failure(L, o);
  else if (strcmp(key, "metadata") == 0)
    read_metadata(L, o, slot);
  else if (strcmp(key, "child_metadata") == 0)
    read_child_metadata(L, o, key, slot + 1);
  else if (strcmp(key, "disable_logging") == 0)
    read_bool(L, o, key, &o->quiet);
  else if (strcmp(key, "init_cids") == 0) { /* the call sets it by itself */
    if (!lua_istable(L, -1)) wrong(L, o, PH_EOPTION, key, "a table expected");
  } else if (strcmp(key, "child_mapping") == 0)
    read_child_mapping(L, o, key, slot + 2);
  else if (strcmp(key, "redistribution") == 0 && lph_is_envelope(lph_get(L), L, -1))
    o->is_redistribution = true;
  else
    return false;
  return true;
}

/* lua/phub/app/once/effects/starts_and_stops.lua adds this option to the starts and stops of a
 * journal. lua/phub/strategy/departures.lua uses it to bind a stop to one start of a child.
 */
static void read_journal(lua_State *L, lph_options *o, int slot) {
  lua_getfield(L, -1, "is_repetition");
  o->op.is_repetition = lua_toboolean(L, -1);
  if (lua_getfield(L, -2, "starts") == LUA_TTABLE) lua_copy(L, -1, o->starts = slot);
  lua_pop(L, 2);
}

static bool read_option(lua_State *L, lph_options *o, const char *key, int slot, ph_op_kind kind) {
  if (strcmp(key, "awaitable") == 0)
    read_bool(L, o, key, &o->awaitable);
  else if (strcmp(key, "async_wait") == 0)
    read_bool(L, o, key, &o->formatted);
  else if (strcmp(key, "timeout") == 0)
    read_ms(L, o, key, &o->op.timeout);
  else if (strcmp(key, "await_timeout") == 0)
    read_ms(L, o, key, &o->op.await_timeout);
  else if (strcmp(key, "journal") == 0 && lph_is_envelope(lph_get(L), L, -1))
    read_journal(L, o, slot);
  else
    return kind == PH_OP_START && read_start_option(L, o, key, slot);
  return true;
}

static void refuse_unknown(lua_State *L, lph_options *o, const char *key) {
  luaL_checkstack(L, 3, NULL);
  lua_getglobal(L, "require");
  lua_pushliteral(L, "phub.internal.processhub_names");
  lua_call(L, 1, 1);
  lua_getfield(L, -1, "explain");
  lua_pushstring(L, key);
  lua_call(L, 1, 1);
  refuse(o, PH_EOPTION, key, lua_isnil(L, -1) ? "there is no such option" : lua_tostring(L, -1));
  lua_pop(L, 2);
}

void lph_options_read(lua_State *L, int idx, int slot, ph_op_kind kind, lph_options *o) {
  memset(o, 0, sizeof *o);
  o->op.timeout = 10000;
  o->op.await_timeout = 60000;
  o->op.check_existing = true;
  if (lua_isnil(L, idx)) return;
  for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1)) {
    const char *key = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : NULL;
    if (!key)
      refuse(o, PH_EOPTION, "?", "names of options are strings");
    else if (!read_option(L, o, key, slot, kind))
      refuse_unknown(L, o, key);
  }
  o->op.existing_counts = kind == PH_OP_START && (o->op.is_repetition || o->is_redistribution);
  if (o->op.existing_counts) o->op.check_existing = false;
}
