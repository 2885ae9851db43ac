#include "app/io/sql_connection.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "arguments/arguments.h"
#include "base/thread.h"
#include "net/tcp/loop.h"
#include "storage/postgres/libpq.h"

#define CONNECTION        "phub.sql.connection"
#define KEEPALIVE_SECONDS "10"

enum { STACK = 1 << 20, ROW_BYTES = 7, VALUE_BYTES = 4 /* of framing */ };

typedef struct connection {
  lph_pg pg; /* belongs to the thread while is_connecting */
  atomic_bool is_connecting;
  atomic_int references; /* of the userdata and the thread */
  int done;              /* an eventfd that the thread signals, or -1 */
  pid_t owner;           /* a forked child must not end its parent's session */
  /* Held here, so that a Lua error leaks nothing. */
  PGresult *result;
  PQconninfoOption *options;
} connection;

static void unref(connection *c) {
  if (atomic_fetch_sub(&c->references, 1) > 1) return;
  if (c->result) PQclear(c->result);
  if (c->options) PQconninfoFree(c->options);
  if (c->done >= 0) close(c->done);
  lph_pg_deinit(&c->pg);
  free(c);
}

static int connection_close(lua_State *L) {
  connection **c = luaL_checkudata(L, 1, CONNECTION);
  if (*c && (*c)->owner == getpid()) unref(*c);
  *c = NULL;
  return 0;
}

static connection *check_open(lua_State *L) {
  connection *c = *(connection **)luaL_checkudata(L, 1, CONNECTION);
  luaL_argcheck(L, c, 1, "the connection is closed");
  return c;
}

static connection *check_established(lua_State *L) {
  connection *c = check_open(L);
  luaL_argcheck(L, !c->is_connecting && c->pg.conn, 1, "the connection is not established");
  return c;
}

static int fail(lua_State *L, const char *message) {
  lua_pushnil(L);
  lua_pushstring(L, message);
  return 2;
}

static int fail_connection(lua_State *L, connection *c) {
  lph_pg_explain(&c->pg, PQerrorMessage(c->pg.conn));
  return fail(L, c->pg.why);
}

/* ---- Connecting */

/* option(keyword) -> the value that libpq would connect with */
static int connection_option(lua_State *L) {
  connection *c = check_open(L);
  const char *keyword = luaL_checkstring(L, 2);
  ph_stdio_hold();
  if (!c->options) c->options = lph_pg_options(&c->pg);
  ph_stdio_release();
  const PQconninfoOption *o = c->options;
  while (o && o->keyword && strcmp(o->keyword, keyword) != 0) o++;
  lua_pushstring(L, o && o->val ? o->val : "");
  return 1;
}

static void *establish(void *arg) {
  connection *c = arg;
  if (lph_pg_connect(&c->pg) == 0 && !PQenterPipelineMode(c->pg.conn))
    lph_pg_fail_connection(&c->pg);
  c->is_connecting = false;
  (void)eventfd_write(c->done, 1);
  unref(c);
  return NULL;
}

/* connect(seconds) -> a descriptor that can be read once `socket` has an answer | nil, message */
static int connection_connect(lua_State *L) {
  connection *c = check_open(L);
  luaL_argcheck(L, c->done < 0, 1, "the connection has been started");
  c->pg.connect_seconds = (int)luaL_checkinteger(L, 2);
  c->pg.keepalive = KEEPALIVE_SECONDS;
  ph_stdio_hold();
  c->done = eventfd(0, EFD_CLOEXEC);
  ph_stdio_release();
  if (c->done < 0) return fail(L, ph_err_text(PH_EFILES));
  c->is_connecting = true;
  c->references++;
  if (ph_thread_start(NULL, STACK, establish, c) != 0) {
    c->is_connecting = false;
    c->references--;
    return fail(L, "no thread can be started");
  }
  lua_pushinteger(L, c->done);
  return 1;
}

/* socket() -> descriptor | nil, message */
static int connection_socket(lua_State *L) {
  connection *c = check_open(L);
  if (c->is_connecting) return fail(L, "no connection to the database in time");
  if (!c->pg.conn) return fail(L, c->pg.why);
  lua_pushinteger(L, PQsocket(c->pg.conn));
  return 1;
}

/* pid() -> of the backend, as the peer has sent it at the login */
static int connection_pid(lua_State *L) {
  lua_pushinteger(L, PQbackendPID(check_established(L)->pg.conn));
  return 1;
}

/* is_stale() -> true if it has failed, or if the server has sent something unasked, as it does
 * before it closes an idle connection */
static int connection_is_stale(lua_State *L) {
  connection *c = check_open(L);
  if (c->is_connecting) return 0;
  struct pollfd p = {.fd = PQsocket(c->pg.conn), .events = POLLIN};
  lua_pushboolean(L, p.fd < 0 || poll(&p, 1, 0) > 0);
  return 1;
}

/* ---- Sending */

/* queue(text, values, types) -> true | nil, message. A value is a string, or false for NULL. Only
 * bytea is sent in binary. */
static int connection_queue(lua_State *L) {
  connection *c = check_established(L);
  const char *text = luaL_checkstring(L, 2);
  luaL_checktype(L, 3, LUA_TTABLE);
  luaL_checktype(L, 4, LUA_TTABLE);
  size_t count = lua_rawlen(L, 3);
  const char **values =
      lua_newuserdatauv(L, count * (sizeof(char *) + 2 * sizeof(int) + sizeof(Oid)), 0);
  int *lengths = (int *)(values + count), *formats = lengths + count;
  Oid *types = (Oid *)(formats + count);
  for (size_t i = 0; i < count; i++) {
    size_t length = 0;
    bool is_null = lua_rawgeti(L, 3, (lua_Integer)i + 1) != LUA_TSTRING;
    values[i] = is_null ? NULL : lua_tolstring(L, -1, &length);
    lengths[i] = (int)length;
    lua_rawgeti(L, 4, (lua_Integer)i + 1);
    types[i] = (Oid)lua_tointeger(L, -1);
    formats[i] = types[i] == LPH_PG_BYTEA ? LPH_PQ_BINARY : LPH_PQ_TEXT;
    lua_pop(L, 2);
  }
  if (!PQsendQueryParams(c->pg.conn, text, (int)count, types, values, lengths, formats,
                         LPH_PQ_TEXT))
    return fail_connection(L, c);
  lua_pushboolean(L, true);
  return 1;
}

/* sync() -> true | nil, message. Ends a batch of statements. */
static int connection_sync(lua_State *L) {
  connection *c = check_established(L);
  if (!PQpipelineSync(c->pg.conn)) return fail_connection(L, c);
  PQsetSingleRowMode(c->pg.conn);
  lua_pushboolean(L, true);
  return 1;
}

/* flush() -> the mode to wait for | nil, message */
static int connection_flush(lua_State *L) {
  connection *c = check_established(L);
  int rc = PQflush(c->pg.conn);
  if (rc < 0) return fail_connection(L, c);
  lua_pushstring(L, rc ? "rw" : "r");
  return 1;
}

/* ---- Receiving */

static int unread_bytes(const connection *c) {
  int count = 0;
  return ioctl(PQsocket(c->pg.conn), FIONREAD, &count) == 0 ? count : 0;
}

/* receive(counts) -> a lower bound of the bytes that it has read | nil, message. libpq does not
 * tell how large an incomplete row has become. */
static int connection_receive(lua_State *L) {
  connection *c = check_established(L);
  int before = lua_toboolean(L, 2) ? unread_bytes(c) : 0;
  if (!lph_pq_receive(c->pg.conn)) return fail_connection(L, c);
  int after = before ? unread_bytes(c) : 0;
  lua_pushinteger(L, before > after ? before - after : 0);
  return 1;
}

static int push_row(lua_State *L, const PGresult *result) {
  int count = PQnfields(result);
  lua_Integer bytes = ROW_BYTES;
  lua_pushliteral(L, "row");
  lua_createtable(L, count, 0);
  for (int i = 0; i < count; i++) {
    int length = PQgetlength(result, 0, i);
    bytes += VALUE_BYTES + (PQftype(result, i) == LPH_PG_BYTEA ? length / 2 : length);
    if (PQgetisnull(result, 0, i)) continue;
    lua_pushlstring(L, PQgetvalue(result, 0, i), (size_t)length);
    lua_rawseti(L, -2, i + 1);
  }
  lua_pushinteger(L, bytes);
  return 3;
}

static int push_done(lua_State *L, PGresult *result) {
  int count = PQnfields(result);
  lua_pushliteral(L, "done");
  lua_createtable(L, count, 0);
  for (int i = 0; i < count; i++) {
    lua_createtable(L, 0, 2);
    lph_field(L, "name", PQfname(result, i));
    lua_pushinteger(L, PQftype(result, i));
    lua_setfield(L, -2, "type");
    lua_rawseti(L, -2, i + 1);
  }
  lua_pushinteger(L, strtoll(PQcmdTuples(result), NULL, 10));
  return 3;
}

static int push_error(lua_State *L, connection *c) {
  const char *sqlstate = PQresultErrorField(c->result, PG_DIAG_SQLSTATE);
  if (!sqlstate) return fail_connection(L, c); /* the error is libpq's own */
  lua_pushliteral(L, "error");
  lua_createtable(L, 0, 3);
  lph_field(L, "sqlstate", sqlstate);
  lph_field(L, "message", PQresultErrorField(c->result, PG_DIAG_MESSAGE_PRIMARY));
  lph_field(L, "constraint", PQresultErrorField(c->result, PG_DIAG_CONSTRAINT_NAME));
  return 2;
}

/* next() -> "busy", whether a notice has arrived | "row", values, bytes | "done", columns, count |
 * "error", fields | "skipped" | "synced" | nil, message */
static int connection_next(lua_State *L) {
  connection *c = check_established(L);
  PGconn *conn = c->pg.conn;
  PQclear(c->result);
  c->result = NULL;
  for (int i = 0; i < 2 && !c->result; i++) { /* one NULL lies between two statements */
    if (PQisBusy(conn)) {
      lua_pushliteral(L, "busy");
      lua_pushboolean(L, c->pg.has_notice);
      c->pg.has_notice = false;
      return 2;
    }
    c->result = PQgetResult(conn);
    if (!c->result) PQsetSingleRowMode(conn);
  }
  if (c->pg.is_unreplicated) return fail(L, "the commit has not reached the synchronous standby");
  ExecStatusType status = PQresultStatus(c->result);
  if (status == PGRES_SINGLE_TUPLE) return push_row(L, c->result);
  if (PQntuples(c->result) > 0) return fail(L, "libpq has refused the single-row mode");
  if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK) return push_done(L, c->result);
  if (status != PGRES_PIPELINE_SYNC && status != PGRES_PIPELINE_ABORTED) return push_error(L, c);
  lua_pushstring(L, status == PGRES_PIPELINE_SYNC ? "synced" : "skipped");
  return 1;
}

/* sql_open(target) -> a connection that has not used the network | nil, message */
static int core_sql_open(lua_State *L) {
  static const luaL_Reg methods[] = {{"option", connection_option},
                                     {"connect", connection_connect},
                                     {"socket", connection_socket},
                                     {"is_stale", connection_is_stale},
                                     {"queue", connection_queue},
                                     {"sync", connection_sync},
                                     {"flush", connection_flush},
                                     {"receive", connection_receive},
                                     {"next", connection_next},
                                     {"close", connection_close},
                                     {"pid", connection_pid},
                                     {"__gc", connection_close},
                                     {NULL, NULL}};
  const char *target = luaL_checkstring(L, 1);
  connection **box = lua_newuserdatauv(L, sizeof *box, 0);
  *box = NULL;
  if (luaL_newmetatable(L, CONNECTION)) {
    luaL_setfuncs(L, methods, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
  }
  lua_setmetatable(L, -2);
  connection *c = *box = calloc(1, sizeof *c);
  if (!c) return fail(L, ph_err_text(PH_ENOMEM));
  c->references = 1;
  c->done = -1;
  c->owner = getpid();
  int err = lph_pg_init(&c->pg, target);
  if (err) return fail(L, err == PH_ENOMEM ? ph_err_text(err) : c->pg.why);
  return 1;
}

void lph_open_sql_connection(lph_ctx *ctx, lua_State *L) {
  static const luaL_Reg functions[] = {{"sql_open", core_sql_open}, {NULL, NULL}};
  lph_setfuncs(ctx, L, functions);
}
