#include <stdlib.h>
#include <string.h>

#include "hub/host/release.h"
#include "hub/host/state.h"
#include "hubs/hubs.h"
#include "hubs/in_memory.h"
#include "hubs/once_base.h"
#include "values/values.h"

/* The fields of a spec in the order in which they are packed: equal specs give equal bytes. */
enum {
  F_ID,
  F_START,
  F_RESTART,
  F_SHUTDOWN,
  F_TYPE,
  F_MODULES,
  F_SLEEP_AFTER,
  F_EXACTLY_ONCE,
  F_KEY_LIFETIME,
  F_REQUIRES,
  F_DURABLE, /* the last one, where ph_spec_durable puts it */
  F_COUNT = LPH_SPEC_FIELDS
};
static const char *const field_names[F_COUNT] = {
    "id",          "start",        "restart",      "shutdown", "type",   "modules",
    "sleep_after", "exactly_once", "key_lifetime", "requires", "durable"};

/* Modules whose functions run commands, read files or reach into the interpreter: no start. */
static const char *const forbidden[] = {"_G",    "bit",     "bit32",  "coroutine", "debug",
                                        "ffi",   "io",      "jit",    "math",      "os",
                                        "posix", "package", "string", "table",     "utf8"};

static int wrong(lph_spec_error *e, int err, const char *key, const char *message) {
  e->err = err;
  e->key = key;
  snprintf(e->message, sizeof e->message, "%s", message);
  return err;
}

/* what the fields may be that ph_spec_get checks */
static const char *may_be(const char *key) {
  if (strcmp(key, "restart") == 0)
    return "restart must be \"permanent\", \"transient\" or \"temporary\"";
  if (strcmp(key, "shutdown") == 0)
    return "shutdown must be milliseconds, \"brutal_kill\" or \"infinity\"";
  if (strcmp(key, "type") == 0) return "type must be \"worker\" or \"supervisor\"";
  if (strcmp(key, "modules") == 0)
    return "modules must be a list of module names of at most 1,024 bytes";
  if (strcmp(key, "durable") == 0) return "durable must be true or false, of a supervisor false";
  if (strcmp(key, "sleep_after") == 0)
    return "sleep_after must be a number of milliseconds, at least 1,000";
  if (strcmp(key, "exactly_once") == 0) return "exactly_once must be true or false";
  if (strcmp(key, "key_lifetime") == 0)
    return "key_lifetime must be a number of milliseconds, at least 1";
  if (strcmp(key, "requires") == 0)
    return "requires must have up to 16 labels, whose values are strings, as in { gpu = \"yes\" }";
  if (strcmp(key, "spec") == 0)
    return "a spec has at most 64 levels of tables, its arguments included";
  return key;
}

/* The first letter comes first, for each spec is looked at. */
bool lph_module_forbidden(const char *name, size_t n) {
  const char *dot = memchr(name, '.', n);
  if (dot) n = (size_t)(dot - name);
  for (size_t i = 0; i < sizeof forbidden / sizeof *forbidden; i++)
    if (n > 0 && forbidden[i][0] == *name && strlen(forbidden[i]) == n &&
        memcmp(forbidden[i], name, n) == 0)
      return true;
  return false;
}

static int field_of(const char *key, size_t n) {
  for (int f = 0; f < F_COUNT; f++)
    if (field_names[f][0] == *key && strlen(field_names[f]) == n &&
        memcmp(field_names[f], key, n) == 0)
      return f;
  return -1;
}

/* Spreads the table at idx over the F_COUNT slots that begin at `base`. *given gets a bit for each.
 */
static int spread(lua_State *L, int idx, int base, unsigned *given, lph_spec_error *e) {
  lua_pushnil(L);
  while (lua_next(L, idx)) {
    size_t n;
    const char *key = lua_type(L, -2) == LUA_TSTRING ? lua_tolstring(L, -2, &n) : NULL;
    int f = key ? field_of(key, n) : -1;
    if (f < 0) {
      if (key)
        snprintf(e->unknown, sizeof e->unknown, "%s", key);
      else if (lua_isinteger(L, -2))
        snprintf(e->unknown, sizeof e->unknown, LUA_INTEGER_FMT, lua_tointeger(L, -2));
      else
        snprintf(e->unknown, sizeof e->unknown, "a %s", luaL_typename(L, -2));
      lua_pop(L, 2);
      (void)wrong(e, PH_ESPEC, e->unknown, "");
      snprintf(e->message, sizeof e->message, "a child spec has no field %s", e->unknown);
      return e->err;
    }
    lua_replace(L, base + f);
    *given |= 1u << f;
  }
  return 0;
}

static size_t count_pairs(lua_State *L, int idx) {
  size_t n = 0;
  for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1)) n++;
  return n;
}

/* Arguments are a list, or a table with a field `n` (it may have holes). */
static int pack_args(lph_ctx *ctx, lua_State *L, int idx, ph_buf *out, lph_spec_error *e) {
  char path[LPH_PATH] = "args";
  size_t from = ph_buf_size(out);
  int err = lph_pack(ctx, L, idx, out, path, sizeof path);
  if (err) return wrong(e, err, "start", err == PH_ENOMEM ? ph_err_text(err) : path);
  ph_reader r;
  ph_token t;
  ph_reader_init(&r, ph_buf_at(out) + from, ph_buf_size(out) - from);
  if (ph_r_next(&r, &t)) return wrong(e, PH_ENOMEM, NULL, ph_err_text(PH_ENOMEM));
  if (t.type == PH_T_ARRAY || (t.type == PH_T_MAP && t.len == 0)) return 0;
  lua_pushliteral(L, "n");
  int kind = lua_rawget(L, idx);
  bool counted = kind == LUA_TNUMBER && lua_isinteger(L, -1) && lua_tointeger(L, -1) >= 0 &&
                 lua_tointeger(L, -1) <= 250;
  lua_pop(L, 1);
  if (counted) return 0;
  return wrong(e, PH_ESPEC, "start",
               "the arguments must be a list, as in { { first = 0 } }; use table.pack for nils");
}

static int pack_start(lph_ctx *ctx, lua_State *L, int idx, ph_buf *out, lph_spec_error *e) {
  static const char want[] = "start must be { \"module\", \"function\", {args...} }";
  if (!lua_istable(L, idx)) return wrong(e, PH_ESPEC, "start", want);
  if (lph_table_kind(ctx, L, idx) != LPH_KIND_PLAIN)
    return wrong(e, PH_ENOTSERIAL, "start", "start: a table with a metatable");
  int base = lua_gettop(L);
  size_t given = lua_rawgeti(L, idx, 3) == LUA_TNIL ? 2 : 3;
  lua_rawgeti(L, idx, 1);
  lua_rawgeti(L, idx, 2);
  int err = 0;
  size_t mlen = 0, flen = 0;
  const char *m = lua_type(L, base + 2) == LUA_TSTRING ? lua_tolstring(L, base + 2, &mlen) : NULL;
  const char *f = lua_type(L, base + 3) == LUA_TSTRING ? lua_tolstring(L, base + 3, &flen) : NULL;
  if (!m || !f || mlen == 0 || flen == 0 || mlen > PH_MAX_ID || flen > PH_MAX_ID ||
      (given == 3 && !lua_istable(L, base + 1)) || count_pairs(L, idx) != given)
    err = wrong(e, PH_ESPEC, "start", want);
  else if (lph_module_forbidden(m, mlen)) {
    err = wrong(e, PH_ESPEC, "start", "");
    snprintf(e->message, sizeof e->message, "the module %s cannot start children", m);
  } else {
    ph_w_array(out, (uint32_t)given);
    ph_w_str(out, m, mlen);
    ph_w_str(out, f, flen);
    if (given == 3) err = pack_args(ctx, L, base + 1, out, e);
  }
  lua_settop(L, base);
  return err;
}

/* restart, shutdown, type, durable: which values they may have, ph_spec_get knows. */
static int pack_scalar(lua_State *L, int idx, ph_buf *out, lph_spec_error *e, const char *key) {
  size_t n;
  if (lua_type(L, idx) == LUA_TSTRING) {
    const char *s = lua_tolstring(L, idx, &n);
    ph_w_str(out, s, n);
  } else if (lua_isboolean(L, idx)) {
    ph_w_bool(out, lua_toboolean(L, idx));
  } else if (lua_isinteger(L, idx)) {
    ph_w_int(out, lua_tointeger(L, idx));
  } else if (lua_type(L, idx) == LUA_TNUMBER) {
    ph_w_double(out, lua_tonumber(L, idx));
  } else {
    return wrong(e, PH_ESPEC, key, may_be(key));
  }
  return 0;
}

static int pack_modules(lua_State *L, int idx, ph_buf *out, lph_spec_error *e) {
  const char *want = may_be("modules");
  size_t n = lua_istable(L, idx) ? lua_rawlen(L, idx) : 0;
  if (!lua_istable(L, idx) || count_pairs(L, idx) != n || n > UINT16_MAX)
    return wrong(e, PH_ESPEC, "modules", want);
  ph_w_array(out, (uint32_t)n);
  for (size_t i = 1; i <= n; i++) {
    size_t len;
    if (lua_rawgeti(L, idx, (lua_Integer)i) != LUA_TSTRING) {
      lua_pop(L, 1);
      return wrong(e, PH_ESPEC, "modules", want);
    }
    const char *s = lua_tolstring(L, -1, &len);
    ph_w_str(out, s, len);
    lua_pop(L, 1);
  }
  return 0;
}

typedef struct label {
  ph_key name, value; /* the table keeps them */
} label;

static int by_name(const void *a, const void *b) {
  return strcmp(((const label *)a)->name.p, ((const label *)b)->name.p);
}

/* The case of a zone does not count, and nodes have it in lower case. */
static void write_label(ph_buf *out, const label *x) {
  char value[PH_MAX_LABEL];
  bool is_zone = ph_key_is(&x->name, "zone", strlen("zone"));
  memcpy(value, x->value.p, x->value.n);
  for (size_t i = 0; is_zone && i < x->value.n; i++)
    if (value[i] >= 'A' && value[i] <= 'Z') value[i] += 'a' - 'A';
  ph_w_str(out, x->name.p, x->name.n);
  ph_w_str(out, value, x->value.n);
}

static bool read_label_text(lua_State *L, int idx, ph_key *out) {
  if (lua_type(L, idx) != LUA_TSTRING) return false;
  out->p = lua_tolstring(L, idx, &out->n);
  return out->n > 0 && out->n <= PH_MAX_LABEL;
}

static int pack_requires(lua_State *L, int idx, ph_buf *out, lph_spec_error *e) {
  label labels[PH_MAX_LABELS];
  uint32_t n = 0;
  if (!lua_istable(L, idx)) return wrong(e, PH_ESPEC, "requires", may_be("requires"));
  for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1), n++) {
    bool is_valid = n < PH_MAX_LABELS && read_label_text(L, -2, &labels[n].name) &&
                    read_label_text(L, -1, &labels[n].value);
    if (is_valid) continue;
    lua_pop(L, 2);
    return wrong(e, PH_ESPEC, "requires", may_be("requires"));
  }
  qsort(labels, n, sizeof *labels, by_name);
  ph_w_map(out, n);
  for (uint32_t i = 0; i < n; i++) write_label(out, &labels[i]);
  return 0;
}

static int pack_fields(lph_ctx *ctx, lua_State *L, int base, unsigned given, ph_buf *out,
                       lph_spec_error *e) {
  if (!lua_isnil(L, base + F_SLEEP_AFTER) && !lua_toboolean(L, base + F_DURABLE))
    return wrong(e, PH_ESPEC, "sleep_after", "sleep_after needs durable = true");
  if (lua_toboolean(L, base + F_EXACTLY_ONCE) && !lua_toboolean(L, base + F_DURABLE))
    return wrong(e, PH_ESPEC, "exactly_once", "exactly_once needs durable = true");
  if (!lua_isnil(L, base + F_KEY_LIFETIME) && !lua_toboolean(L, base + F_DURABLE))
    return wrong(e, PH_ESPEC, "key_lifetime", "key_lifetime needs durable = true");
  given &= ~(1u << F_ID);
  bool has_table = given & 1u << F_REQUIRES && lua_istable(L, base + F_REQUIRES);
  if (has_table && count_pairs(L, base + F_REQUIRES) == 0) given &= ~(1u << F_REQUIRES);
  ph_w_map(out, (uint32_t)__builtin_popcount(given));
  for (int f = F_START; f < F_COUNT; f++) {
    if (!(given & 1u << f)) continue;
    ph_w_cstr(out, field_names[f]);
    int err = f == F_START      ? pack_start(ctx, L, base + f, out, e)
              : f == F_REQUIRES ? pack_requires(L, base + f, out, e)
              : f == F_MODULES  ? pack_modules(L, base + f, out, e)
                                : pack_scalar(L, base + f, out, e, field_names[f]);
    if (err) return err;
  }
  return out->oom ? wrong(e, PH_ENOMEM, NULL, ph_err_text(PH_ENOMEM)) : 0;
}

static const char *check_id(lua_State *L, int idx, size_t *n, lph_spec_error *e) {
  if (lua_type(L, idx) != LUA_TSTRING) {
    wrong(e, PH_ESPEC, "id", "a child id is a string");
    return NULL;
  }
  const char *id = lua_tolstring(L, idx, n);
  if (!lph_id_fits(*n)) {
    wrong(e, PH_ESPEC, "id", "a child id has 1 to 1,024 bytes");
    return NULL;
  }
  e->has_id = true;
  return id;
}

/* An error about a spec with an unknown field names its child all the same, if it can. */
static void named(lua_State *L, int idx, int slot, lph_spec_error *e) {
  lua_pushliteral(L, "id");
  e->has_id = lua_rawget(L, idx) == LUA_TSTRING && lph_id_fits(lua_rawlen(L, -1));
  lua_replace(L, slot);
}

/* Stack: [spec fields: F_COUNT] while it runs; the id stays. */
const char *lph_spec_pack(lph_ctx *ctx, lua_State *L, int idx, ph_buf *out, size_t *id_len,
                          lph_spec_error *e) {
  int top = lua_gettop(L), base = top + 1;
  e->err = 0;
  e->has_id = false;
  if (!lua_istable(L, idx)) {
    wrong(e, PH_ESPEC, NULL, "a child spec is a table");
    return NULL;
  }
  int kind = lph_table_kind(ctx, L, idx);
  if (kind != LPH_KIND_PLAIN && kind != LPH_KIND_JSON_DECODED) {
    wrong(e, PH_ENOTSERIAL, NULL, "a child spec has no metatable");
    return NULL;
  }
  luaL_checkstack(L, F_COUNT + 12, "child spec");
  lua_settop(L, top + F_COUNT);
  ph_buf_reset(out);
  unsigned given = 0;
  int err = spread(L, idx, base, &given, e);
  if (err) named(L, idx, base + F_ID, e);
  const char *id = err ? NULL : check_id(L, base + F_ID, id_len, e);
  if (id && lua_isnil(L, base + F_START)) wrong(e, PH_ESPEC, "start", "start is missing");
  if (id && !e->err) pack_fields(ctx, L, base, given, out, e);
  lua_settop(L, base);
  if (!e->err) return id;
  if (!e->has_id) lua_pop(L, 1); /* else the id stays for the error */
  return NULL;
}

/* ---- Lists of specs ------------------------------------------------------------------------ */

int lph_list_length(lua_State *L, int idx, size_t *n) {
  *n = lua_rawlen(L, idx);
  size_t pairs = count_pairs(L, idx);
  if (pairs == 0) return PH_ENOCHILDREN;
  return pairs == *n ? 0 : PH_ENOTLIST;
}

/* nil, err for what lph_spec_pack found; index 0: not from a list. With e->has_id the id is on the
 * top of the stack. */
static int refuse_spec(lua_State *L, const lph_spec_error *e, size_t index) {
  int id = e->has_id ? lua_gettop(L) : 0;
  char child[100] = "";
  if (id && index) lph_text(L, id, child, sizeof child);
  lua_pushnil(L);
  lph_push_error(L, e->err, "%s: %s%s%s", ph_err_text(e->err), e->message, *child ? "; child " : "",
                 child);
  lph_field(L, "key", e->key);
  if (index) {
    lua_pushinteger(L, (lua_Integer)index);
    lua_setfield(L, -2, "index");
  }
  if (id) {
    lua_pushvalue(L, id);
    lua_setfield(L, -2, "id");
  }
  return 2;
}

static int refuse_duplicate(lua_State *L, const char *id, size_t n, size_t index) {
  char child[100];
  lua_pushlstring(L, id, n);
  lph_text(L, -1, child, sizeof child);
  lua_pop(L, 1);
  lua_pushnil(L);
  lph_push_error(L, PH_EDUPID, "%s: %s", ph_err_text(PH_EDUPID), child);
  lua_pushlstring(L, id, n);
  lua_setfield(L, -2, "id");
  lua_pushinteger(L, (lua_Integer)index);
  lua_setfield(L, -2, "index");
  return 2;
}

/* The spec on the top of the stack: packed, checked and interned; its id is left on the top. */
static const char *take_spec(lph_ctx *ctx, lua_State *L, int idx, ph_specs *specs, ph_buf *scratch,
                             size_t *id_len, ph_spec **spec, lph_spec_error *e) {
  const char *id = lph_spec_pack(ctx, L, idx, scratch, id_len, e);
  if (!id) return NULL;
  const char *key = NULL;
  int err = ph_spec_get(specs, ph_buf_at(scratch), ph_buf_size(scratch), spec, &key);
  if (!err) return id;
  wrong(e, err, err == PH_ESPEC ? key : NULL,
        err == PH_ESPEC && key ? may_be(key) : ph_err_text(err));
  return NULL;
}

static const char static_sleeps[] = "a static child cannot have sleep_after";

int lph_specs_check_at(lph_ctx *ctx, lua_State *L, int seen, ph_specs *specs, ph_buf *scratch,
                       size_t index) {
  lph_spec_error e;
  ph_spec *s;
  size_t id_len;
  const char *id = take_spec(ctx, L, lua_gettop(L), specs, scratch, &id_len, &s, &e);
  if (!id) return refuse_spec(L, &e, index);
  if (s->sleep_after) wrong(&e, PH_ESPEC, "sleep_after", static_sleeps);
  ph_spec_unref(specs, s);
  if (e.err) return refuse_spec(L, &e, index);
  lua_pushvalue(L, -1);
  if (lua_rawget(L, seen) != LUA_TNIL) return refuse_duplicate(L, id, id_len, index);
  lua_pushvalue(L, -2);
  lua_pushboolean(L, true);
  lua_rawset(L, seen);
  lua_pop(L, 2);
  return 0;
}

/* A hub with replication keeps the durable children that it has, and takes no new ones. */
static bool may_be_durable(ph_hub *h, const char *id, size_t id_len) {
  if (ph_hub_is_single(h)) return true;
  const ph_row *r = ph_hub_find(h, id, id_len);
  return r && ph_row_spec(r)->durable;
}

int lph_specs_add_at(lua_State *L, lph_hub *hub, ph_op *op, ph_statics *list, ph_bytes *metadata,
                     ph_buf *scratch, size_t index) {
  if (!hub->h) return lph_error(L, PH_ENOTALIVE, NULL); /* a handler of a hook has stopped it */
  lph_spec_error e;
  ph_specs *specs = ph_hub_specs(hub->h);
  ph_spec *spec;
  size_t id_len;
  int at = lua_gettop(L);
  const char *id = take_spec(hub->ctx, L, at, specs, scratch, &id_len, &spec, &e);
  if (!id) return refuse_spec(L, &e, index);
  if (list && spec->sleep_after) { /* a handler of child_data_alter has added it */
    ph_spec_unref(specs, spec);
    wrong(&e, PH_ESPEC, "sleep_after", static_sleeps);
    return refuse_spec(L, &e, index);
  }
  if (spec->durable && !may_be_durable(hub->h, id, id_len)) {
    ph_spec_unref(specs, spec);
    return lph_refuse(L, PH_EINCOMPATIBLE, "durable", "a durable child has one instance");
  }
  if (spec->required.p && !list && ph_hub_expects_members_before(hub->h, PH_RELEASE_0_11)) {
    ph_spec_unref(specs, spec);
    return lph_refuse(L, PH_ENOTSUP, "requires", "upgrade or forget the nodes of 0.10.0 first");
  }
  const char *refusal = spec->exactly_once ? lph_once_refuses_hub(hub->ctx, hub->h) : NULL;
  if (refusal) {
    ph_spec_unref(specs, spec);
    return lph_refuse(L, PH_EINCOMPATIBLE, "exactly_once", refusal);
  }
  if (spec->durable && lph_refuses_savers(hub) && !ph_hub_is_durable(hub->h, id, id_len)) {
    ph_spec_unref(specs, spec);
    return lph_refuse_saver(L, hub);
  }
  int err = list ? ph_statics_add(list, id, id_len, spec, metadata) : 0;
  if (!err) err = ph_op_add(op, id, id_len, spec, metadata);
  if (err) ph_spec_unref(specs, spec);
  if (err == PH_EDUPID) return refuse_duplicate(L, id, id_len, index);
  if (err) return lph_error(L, err, NULL);
  lua_settop(L, at - 1);
  return 0;
}

/* ---- Back to Lua ---------------------------------------------------------------------------- */

enum { KEPT_MODULE = F_COUNT, KEPT_FUNCTION }; /* of the last spec: most have the same */
static_assert(KEPT_FUNCTION + 1 == LPH_SPEC_KEYS, "see hubs.h");

void lph_spec_push_keys(lua_State *L) {
  luaL_checkstack(L, LPH_SPEC_KEYS, "child spec");
  for (int f = 0; f < F_COUNT; f++) lua_pushstring(L, field_names[f]);
  for (int k = F_COUNT; k < LPH_SPEC_KEYS; k++) lua_pushliteral(L, "");
}

void lph_push_kept(lua_State *L, int kept, const char *s, size_t n) {
  size_t last_n = 0;
  const char *last = lua_tolstring(L, kept, &last_n);
  if (last && last_n == n && memcmp(last, s, n) == 0) {
    lua_pushvalue(L, kept);
  } else {
    lua_pushlstring(L, s, n);
    lua_copy(L, -1, kept);
  }
}

static int key_index(int keys, int k) {
  return keys > 0 ? keys + k : keys - k;
}

/* { module, function[, args] } */
static int push_start(lph_ctx *ctx, lua_State *L, ph_reader *r, int keys) {
  uint32_t n;
  ph_token t;
  if (ph_r_array(r, &n) || n < 2) return PH_EMALFORMED;
  lua_createtable(L, (int)n, 0);
  for (int i = 0; i < 2; i++) {
    if (ph_r_next(r, &t) || t.type != PH_T_STR) return PH_EMALFORMED;
    lph_push_kept(L, key_index(keys, KEPT_MODULE + i), (const char *)t.ptr, t.len);
    lua_rawseti(L, -2, i + 1);
  }
  if (n < 3) return 0;
  int err = lph_unpack(ctx, L, r);
  if (err == 0) lua_rawseti(L, -2, 3);
  return err;
}

/* Into the table at `at`; a spec that came from a peer may name its fields in any order. */
static int push_field(lph_ctx *ctx, lua_State *L, ph_reader *r, int keys, int at) {
  ph_token t;
  if (ph_r_next(r, &t)) return PH_EMALFORMED;
  int f = t.type == PH_T_STR ? field_of((const char *)t.ptr, t.len) : -1;
  if (f < 0) return ph_r_skip(r); /* ph_spec.nodes: not the user's */
  lua_pushvalue(L, key_index(keys, f));
  int err = f == F_START ? push_start(ctx, L, r, keys) : lph_unpack(ctx, L, r);
  if (!err) lua_rawset(L, at);
  return err;
}

void lph_spec_push(lph_ctx *ctx, lua_State *L, int id, ph_reader *r, int keys) {
  uint32_t n = 0;
  luaL_checkstack(L, 6, "child spec");
  if (ph_r_map(r, &n)) n = 0;
  lua_createtable(L, 0, (int)n + 1);
  int at = lua_gettop(L);
  lua_pushvalue(L, key_index(keys, F_ID));
  lua_pushvalue(L, id);
  lua_rawset(L, at);
  while (n-- && push_field(ctx, L, r, keys, at) == 0) lua_settop(L, at);
  lua_settop(L, at);
}

void lph_spec_push_modules(lph_ctx *ctx, lua_State *L, const ph_spec *s) {
  ph_reader r;
  if (s->modules) {
    ph_reader_init(&r, s->modules, s->modules_len);
    if (lph_unpack(ctx, L, &r)) lua_newtable(L);
    return;
  }
  lua_createtable(L, 1, 0);
  lua_pushlstring(L, s->module, s->module_len);
  lua_rawseti(L, -2, 1);
}
