#include "app/find/find.h"

#include "app/find/selection.h"
#include "arguments/arguments.h"
#include "context/context.h"
#include "hub/host/find.h"
#include "wire/writer.h"

#define SELECTION "phub.selection"

typedef struct finder {
  lph_selection selection;
  ph_scan scan;
  uint64_t counts[PH_SCAN_GROUPS]; /* with a limit of 0: the matches that the scan has visited */
  ph_buf deferred; /* packed: { name, sum of the id, sum of the epoch } for each actor */
} finder;

/* ---- Selections */

static ph_key check_key(lua_State *L, int arg) {
  size_t n;
  const char *p = luaL_checklstring(L, arg, &n);
  return (ph_key){p, n};
}

static finder *check_finder(lua_State *L) {
  finder *f = luaL_checkudata(L, 1, SELECTION);
  luaL_argcheck(L, f->selection.matches, 1, "the selection is closed");
  return f;
}

static int selection_close(lua_State *L) {
  finder *f = luaL_checkudata(L, 1, SELECTION);
  lph_selection_deinit(&f->selection);
  ph_buf_deinit(&f->deferred);
  return 0;
}

/* The fields of the packed state in argument 3, owned. NULL: the state is no table. */
static ph_bytes *check_fields(lua_State *L, const lph_selection *s) {
  ph_bytes *fields;
  if (ph_fields_pack(s->env, check_key(L, 3), &fields)) lph_raise(L, PH_ENOMEM, NULL);
  return fields;
}

/* selection:offer(name, packed state) */
static int selection_offer(lua_State *L) {
  lph_selection *s = &check_finder(L)->selection;
  ph_key name = check_key(L, 2);
  ph_bytes *fields = check_fields(L, s);
  int err = fields ? lph_selection_offer(s, name, fields) : 0;
  ph_bytes_unref(s->env, fields);
  return err ? lph_raise(L, err, NULL) : 0;
}

/* selection:ends_by(name, packed state) -> see lph_selection_ends_by */
static int selection_ends_by(lua_State *L) {
  const lph_selection *s = &check_finder(L)->selection;
  ph_key name = check_key(L, 2);
  ph_bytes *fields = check_fields(L, s);
  lua_pushboolean(L, fields && lph_selection_ends_by(s, name, fields));
  ph_bytes_unref(s->env, fields);
  return 1;
}

/* selection:row(number) -> name, fields; nothing after the last row */
static int selection_row(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const lph_selection *s = &check_finder(L)->selection;
  lua_Integer number = luaL_checkinteger(L, 2);
  if (number < 1 || number > s->count) return 0;
  const lph_match *match = &s->matches[number - 1];
  ph_reader r;
  (void)ph_fields_unpack(match->fields, &r);
  lua_pushlstring(L, (const char *)match->name->data, match->name->len);
  lua_newtable(L);
  while (ph_reader_left(&r)) {
    int err = lph_unpack(ctx, L, &r);
    if (err || (err = lph_unpack(ctx, L, &r))) return lph_raise(L, err, NULL);
    lua_rawset(L, -3);
  }
  return 2;
}

/* selection:oldest() -> the lowest version that was offered */
static int selection_oldest(lua_State *L) {
  lua_pushinteger(L, check_finder(L)->selection.oldest);
  return 1;
}

/* selection:total() -> the number of matches, if the limit is 0 */
static int selection_total(lua_State *L) {
  lua_pushinteger(L, (lua_Integer)check_finder(L)->selection.total);
  return 1;
}

/* ---- Scans */

static int visit(ph_scan *scan, unsigned group, ph_key name, ph_bytes *fields) {
  finder *f = PH_CONTAINER(scan, finder, scan);
  uint64_t before = f->selection.total;
  int err = lph_selection_offer(&f->selection, name, fields);
  f->counts[group] += f->selection.total - before;
  return err;
}

static int defer(ph_scan *scan, ph_key name, ph_checksum sum) {
  ph_buf *deferred = &PH_CONTAINER(scan, finder, scan)->deferred;
  ph_w_array(deferred, 3);
  ph_w_str(deferred, name.p, name.n);
  ph_w_int(deferred, (int64_t)sum.ids);
  ph_w_int(deferred, (int64_t)sum.epochs);
  return deferred->oom ? PH_ENOMEM : 0;
}

/* selection:begin_scan({ [group] = "scan" or "read" }) */
static int selection_begin_scan(lua_State *L) {
  finder *f = check_finder(L);
  luaL_checktype(L, 2, LUA_TTABLE);
  f->scan.visit = visit;
  f->scan.defer = defer;
  for (int i = 0; i < PH_SCAN_GROUPS; i++) {
    ph_scan_method method = PH_SCAN_SKIP;
    if (lua_rawgeti(L, 2, i + 1) == LUA_TSTRING)
      method = strcmp(lua_tostring(L, -1), "read") == 0 ? PH_SCAN_DEFER : PH_SCAN_COPIES;
    lua_pop(L, 1);
    f->scan.groups[i] = (ph_scan_group){.method = method};
    f->counts[i] = 0;
  }
  return 0;
}

/* A type and two ids, from the argument `first` on. */
static ph_scan_range check_range(lua_State *L, int first) {
  return (ph_scan_range){check_key(L, first), check_key(L, first + 1), check_key(L, first + 2)};
}

static int push_id_or_false(lua_State *L, ph_key id) {
  if (id.p)
    lua_pushlstring(L, id.p, id.n);
  else
    lua_pushboolean(L, false);
  return 1;
}

/* selection:scan(hub, type, after, last, list) -> the work, and the id after which to continue, or
 * false at the end; or nil, err. Appends the deferred actors to the list. */
static int selection_scan(lua_State *L) {
  enum { HUB = 2, RANGE, LIST = RANGE + 3 };
  lph_ctx *ctx = lph_get(L);
  finder *f = check_finder(L);
  ph_scan_range range = check_range(L, RANGE);
  luaL_argcheck(L, f->scan.visit, 1, "no scan has begun");
  luaL_checktype(L, LIST, LUA_TTABLE);
  ph_buf_reset(&f->deferred);
  const lph_hub *hub = lph_hub_arg(L, ctx, HUB);
  ph_key reached;
  int err = hub ? ph_hub_scan(hub->h, &range, &f->scan, &reached) : PH_ENOTALIVE;
  if (err) return lph_error(L, err, NULL);
  lua_pushinteger(L, (lua_Integer)f->scan.work);
  push_id_or_false(L, reached);
  err = lph_unpack_each(ctx, L, LIST, &f->deferred);
  return err ? lph_error(L, err, NULL) : 2;
}

/* selection:sums() -> five lists by group: the known ids and epochs, the read ids and epochs, and
 * the counts */
static int selection_sums(lua_State *L) {
  enum { LISTS = 5 };
  const finder *f = check_finder(L);
  luaL_argcheck(L, f->scan.visit, 1, "no scan has begun");
  lua_settop(L, 1);
  for (int list = 0; list < LISTS; list++) lua_createtable(L, PH_SCAN_GROUPS, 0);
  for (int i = 0; i < PH_SCAN_GROUPS; i++) {
    const ph_scan_group *g = &f->scan.groups[i];
    uint64_t sums[LISTS] = {g->known.ids, g->known.epochs, g->read.ids, g->read.epochs,
                            f->counts[i]};
    for (int list = 0; list < LISTS && g->method != PH_SCAN_SKIP; list++) {
      lua_pushinteger(L, (lua_Integer)sums[list]);
      lua_rawseti(L, 2 + list, i + 1);
    }
  }
  return LISTS;
}

/* ---- Functions */

/* find_ahead(hub, type, after, last, count) -> the id of the count-th row of that range, or false;
 * true if the call has to be repeated; or nil, err */
static int find_ahead(lua_State *L) {
  ph_scan_range range = check_range(L, 2);
  lua_Integer count = luaL_checkinteger(L, 5);
  luaL_argcheck(L, count > 0, 5, "a positive count expected");
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  ph_key id;
  int err = hub ? ph_hub_scan_ahead(hub->h, &range, (size_t)count, &id) : PH_ENOTALIVE;
  if (!err) return push_id_or_false(L, id);
  if (err != PH_EAGAIN) return lph_error(L, err, NULL);
  lua_pushboolean(L, true);
  return 1;
}

/* find_selection(packed query) -> an empty selection */
static int find_selection(lua_State *L) {
  const ph_env *env = lph_env(lph_get(L));
  ph_key query = check_key(L, 1);
  finder *f = lua_newuserdatauv(L, sizeof *f, 1);
  f->selection.matches = NULL;
  f->scan.visit = NULL;
  ph_buf_init(&f->deferred, env);
  luaL_setmetatable(L, SELECTION);
  lua_pushvalue(L, 1);
  lua_setiuservalue(L, -2, 1);
  int err = lph_selection_init(&f->selection, env, query);
  return err ? lph_raise(L, err, NULL) : 1;
}

/* find_group(child id) -> its group, from 1 */
static int find_group(lua_State *L) {
  lua_pushinteger(L, ph_hub_scan_group(check_key(L, 1)) + 1);
  return 1;
}

/* find_json(packed table) -> its fields, written as they are for PostgreSQL */
static int find_json(lua_State *L) {
  ph_buf *json = &lph_get(L)->packed;
  ph_key packed = check_key(L, 1);
  uint32_t version;
  ph_buf_reset(json);
  luaL_argcheck(L, ph_fields_json(packed, &version, json), 1, "a packed table expected");
  if (json->oom) return lph_raise(L, PH_ENOMEM, NULL);
  lua_pushlstring(L, (const char *)ph_buf_at(json), ph_buf_size(json));
  return 1;
}

void lph_open_find(lph_ctx *ctx, lua_State *L) {
  static const luaL_Reg functions[] = {{"find_selection", find_selection},
                                       {"find_group", find_group},
                                       {"find_ahead", find_ahead},
                                       {"find_json", find_json},
                                       {NULL, NULL}};
  static const luaL_Reg methods[] = {{"offer", selection_offer},
                                     {"ends_by", selection_ends_by},
                                     {"row", selection_row},
                                     {"oldest", selection_oldest},
                                     {"scan", selection_scan},
                                     {"__close", selection_close},
                                     {"begin_scan", selection_begin_scan},
                                     {"sums", selection_sums},
                                     {"total", selection_total},
                                     {"__gc", selection_close},
                                     {NULL, NULL}};
  lph_setfuncs(ctx, L, functions);
  lph_new_class(ctx, L, SELECTION, methods);
}
