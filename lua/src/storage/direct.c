/* Lua's access to a hub's rows in the database: reads through a running hub, for `phub why` and
 * `phub state export`, and connections of their own, for the contract test. */
#include "hub/memdb/memdb.h"
#include "storage/client.h"
#include "storage/import.h"
#include "storage/postgres/postgres.h"
#include "wire/writer.h"

/* ---- Reads through a hub */

typedef struct reading {
  ph_query query;
  lph_ctx *ctx;
  uint32_t future, count;
  int err;
  const char *problem; /* the server's message */
  ph_buf rows;
  char id[];
} reading;

static int take_row(ph_hub *, ph_query *q, const ph_db_row *row) {
  reading *x = PH_CONTAINER(q, reading, query);
  ph_db_w_row(&x->rows, row);
  x->count++;
  return x->rows.oom ? PH_ENOMEM : 0;
}

static int make_rows(lua_State *L) {
  const reading *x = lua_touserdata(L, 1);
  ph_reader r;
  if (x->problem) return lph_error(L, x->err, "%s", x->problem);
  if (x->err) return lph_error(L, x->err, NULL);
  ph_reader_init(&r, ph_buf_at(&x->rows), ph_buf_size(&x->rows));
  lua_createtable(L, (int)x->count, 0);
  for (uint32_t i = 1; i <= x->count && lph_unpack(x->ctx, L, &r) == 0; i++) lua_rawseti(L, -2, i);
  return 1;
}

static void has_read(ph_hub *h, ph_query *q, int err) {
  reading *x = PH_CONTAINER(q, reading, query);
  x->err = err;
  if (err == PH_ESTORAGE) x->problem = ph_hub_row_problem(h, q->op.id);
  if (!lph_closing(x->ctx)) lph_future_resolve(x->ctx, x->future, make_rows, x);
  ph_buf_deinit(&x->rows);
  ph_free(lph_env(x->ctx), x);
}

/* database_read(hub, "find"|"load"|"list"|"token"|"sessions", id[, "timers"|"all"|"bare"[, n]]) ->
 * a future of the rows, as in hub/host/database.h; or nil, err. */
static int database_read(lua_State *L) {
  static const char *const names[] = {"find", "load", "list", "token", "sessions", NULL};
  static const int64_t kinds[] = {PH_DB_FIND, PH_DB_LOAD, PH_DB_LIST, PH_DB_TOKEN, PH_DB_SESSIONS};
  static const char *const extents[] = {
      [PH_DB_TIMERS] = "timers", [PH_DB_ALL_RECORDS] = "all", [PH_DB_BARE] = "bare", NULL};
  lph_ctx *ctx = lph_get(L);
  size_t n;
  int64_t kind = kinds[luaL_checkoption(L, 2, NULL, names)];
  const char *id = luaL_checklstring(L, 3, &n);
  int extent = luaL_checkoption(L, 4, "timers", extents);
  int64_t count = luaL_optinteger(L, 5, 0);
  uint32_t future = lph_future_new(ctx, L);
  const lph_hub *hub = lph_hub_to(L, ctx, 1);
  int err = !hub                           ? PH_ENOTALIVE
            : !ph_hub_has_database(hub->h) ? PH_ENOTSUP
                                           : ph_hub_storage_error(hub->h);
  reading *x = err ? NULL : ph_zalloc(lph_env(ctx), sizeof *x + n);
  if (!x) {
    lph_future_drop(ctx, future);
    bool is_down = err == PH_ESTORAGE;
    return is_down ? lph_error(L, err, "the database cannot be reached: %s",
                               ph_hub_database_cause(hub->h))
                   : lph_error(L, err ? err : PH_ENOMEM, NULL);
  }
  memcpy(x->id, id, n);
  x->ctx = ctx;
  x->future = future;
  ph_buf_init(&x->rows, lph_env(ctx));
  x->query = (ph_query){.op = {.kind = kind, .id = {x->id, n}, .n = count, .m = extent},
                        .row = take_row,
                        .done = has_read};
  ph_hub_query(hub->h, &x->query);
  return 1;
}

/* hub_database(hub) -> whether it has a database, whether this node alone has lost that, and
 * the encoding of a real database */
static int hub_database(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushboolean(L, hub && ph_hub_has_database(hub->h));
  lua_pushboolean(L, hub && ph_hub_is_cut_off(hub->h));
  lua_pushstring(L, hub ? lph_client_encoding(hub) : NULL);
  return 3;
}

/* row_problem(hub, id) -> why this node cannot write or read the child's rows, or nil */
static int row_problem(lua_State *L) {
  ph_key id;
  id.p = luaL_checklstring(L, 2, &id.n);
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushstring(L, hub && ph_hub_has_database(hub->h) ? ph_hub_row_problem(hub->h, id) : NULL);
  return 1;
}

/* ---- Connections, whose methods block */

#define CONNECTION "phub.database"

typedef struct connection {
  lph_pg pg;
  ph_memdb *memory; /* instead of `pg` */
  ph_buf reply;
} connection;

static int connection_close(lua_State *L) {
  connection *c = luaL_checkudata(L, 1, CONNECTION);
  ph_buf_deinit(&c->reply);
  if (c->pg.target) lph_pg_deinit(&c->pg);
  ph_memdb_free(c->memory);
  c->memory = NULL;
  return 0;
}

static connection *check_open(lua_State *L) {
  connection *c = luaL_checkudata(L, 1, CONNECTION);
  luaL_argcheck(L, c->pg.target || c->memory, 1, "the connection is closed");
  return c;
}

static int results(lua_State *L, const connection *c, int err, int count) {
  return err ? lph_client_refuse(L, err, c->pg.why) : count;
}

static ph_key check_bytes(lua_State *L, int arg) {
  ph_key bytes;
  bytes.p = luaL_checklstring(L, arg, &bytes.n);
  return bytes;
}

/* attach(hub_id) -> whether the hub is new */
static int connection_attach(lua_State *L) {
  connection *c = check_open(L);
  ph_key hub = check_bytes(L, 2);
  bool is_new = true;
  int err = c->memory ? 0 : lph_pg_attach(&c->pg, hub, &is_new);
  if (c->memory) c->pg.identity = ph_memdb_identity(hub, hub);
  lua_pushboolean(L, is_new);
  return results(L, c, err, 1);
}

/* exchange(request) -> reply */
static int connection_exchange(lua_State *L) {
  connection *c = check_open(L);
  ph_key request = check_bytes(L, 2);
  ph_buf_reset(&c->reply);
  int err = c->memory ? ph_memdb_execute(c->memory, c->pg.identity, request, &c->reply)
                      : lph_pg_execute(&c->pg, request, &c->reply);
  if (!err) lua_pushlstring(L, (const char *)ph_buf_at(&c->reply), ph_buf_size(&c->reply));
  return results(L, c, err, 1);
}

static const luaL_Reg methods[] = {{"attach", connection_attach}, {"exchange", connection_exchange},
                                   {"close", connection_close},   {"__close", connection_close},
                                   {"__gc", connection_close},    {NULL, NULL}};

/* database_connect([target]) -> a connection, or nil, err. Without a target it leads to a simulated
 * database of its own. */
static int database_connect(lua_State *L) {
  lph_get(L);
  const char *target = luaL_optstring(L, 1, NULL);
  connection *c = lua_newuserdatauv(L, sizeof *c, 0);
  memset(c, 0, sizeof *c);
  ph_env_real(&c->pg.env);
  ph_buf_init(&c->reply, &c->pg.env);
  if (luaL_newmetatable(L, CONNECTION)) {
    luaL_setfuncs(L, methods, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
  }
  lua_setmetatable(L, -2);
  if (!target) return results(L, c, (c->memory = ph_memdb_new(&c->pg.env, 0)) ? 0 : PH_ENOMEM, 1);
  int err = lph_pg_init(&c->pg, target);
  if (!err) err = lph_pg_connect(&c->pg);
  return results(L, c, err ? err : lph_pg_set_up(&c->pg), 1);
}

const luaL_Reg lph_client_functions[] = {{"database_read", database_read},
                                         {"hub_database", hub_database},
                                         {"row_problem", row_problem},
                                         {"database_connect", database_connect},
                                         {"client_open", lph_opening_new},
                                         {"client_connects", lph_opening_connects},
                                         {"storage_import", lph_storage_import},
                                         {"storage_export", lph_storage_export},
                                         {"backup_import", lph_backup_import},
                                         {"backup_mark", lph_backup_mark},
                                         {"snapshots_export", lph_snapshots_export},
                                         {NULL, NULL}};
