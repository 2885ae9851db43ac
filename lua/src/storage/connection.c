/* A further connection to a hub's PostgreSQL database. Each transaction runs in a thread of its
 * own, which makes a descriptor readable when it is done. */
#include "storage/connection.h"

#include <stdatomic.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/thread.h"
#include "context/context.h"
#include "net/tcp/loop.h"
#include "storage/backup.h"
#include "storage/client.h"
#include "storage/postgres/libpq.h"
#include "wire/writer.h"

#define CONNECTION "phub.hub.connection"

enum { STACK = 1 << 20, STATEMENTS = 2, STRINGS = 64 };

typedef enum state {
  IDLE,     /* there is no thread */
  CONNECTS, /* the thread cannot be interrupted */
  EXECUTES, /* the thread can be interrupted, or has ended and is yet to be joined */
  ABANDONED /* closed while it connects: the thread frees the connection */
} state;

typedef struct connection {
  _Atomic state state;
  pthread_t thread;
  int done;
  /* The rest belongs to the thread unless the state is IDLE. */
  lph_pg pg;
  lph_pg_statement statements[STATEMENTS];
  char *strings[STRINGS]; /* to which the statements point */
  size_t statement_count, string_count, most_bytes;
  ph_buf request; /* of a restore, instead of the statements */
  ph_buf rows;    /* a packed array for each */
  int err;
} connection;

static void clear_statements(connection *c) {
  while (c->string_count > 0) ph_free(&c->pg.env, c->strings[--c->string_count]);
  c->statement_count = 0;
  ph_buf_deinit(&c->request);
}

static void connection_free(connection *c) {
  ph_env env = c->pg.env;
  if (c->done >= 0) close(c->done);
  if (c->pg.interrupt >= 0) close(c->pg.interrupt);
  clear_statements(c);
  ph_buf_deinit(&c->rows);
  lph_pg_deinit(&c->pg);
  ph_free(&env, c);
}

/* ---- The thread */

static void take_row(void *ctx, size_t statement, const ph_key *columns, int count) {
  connection *c = ctx;
  if (statement + 1 != c->statement_count || ph_buf_size(&c->rows) > c->most_bytes) return;
  ph_w_array(&c->rows, (uint32_t)count);
  for (int i = 0; i < count; i++)
    ph_w_str(&c->rows, columns[i].n ? columns[i].p : "", columns[i].n);
}

static int run(connection *c) {
  ph_key request = {ph_buf_at(&c->request), ph_buf_size(&c->request)};
  if (!request.n) return lph_pg_query(&c->pg, c->statements, c->statement_count, take_row, c);
  int err = lph_pg_import(&c->pg, request, &c->rows);
  ph_buf_reset(&c->rows);
  return err;
}

static void *execute(void *arg) {
  connection *c = arg;
  c->err = lph_pg_connect(&c->pg);
  if (atomic_exchange(&c->state, EXECUTES) == ABANDONED) {
    connection_free(c);
    return NULL;
  }
  if (!c->err) c->err = run(c);
  (void)eventfd_write(c->done, 1);
  return NULL;
}

/* ---- Methods */

static connection *check_connection(lua_State *L, state expected) {
  connection *c = *(connection **)luaL_checkudata(L, 1, CONNECTION);
  luaL_argcheck(L, c && c->state == expected, 1, "the connection is closed or in use");
  return c;
}

static int connection_close(lua_State *L) {
  connection **box = luaL_checkudata(L, 1, CONNECTION), *c = *box;
  if (!c) return 0;
  *box = NULL;
  pthread_t thread = c->thread;
  state current = CONNECTS;
  if (atomic_compare_exchange_strong(&c->state, &current, ABANDONED)) {
    pthread_detach(thread);
    return 0;
  }
  if (current == EXECUTES) {
    (void)eventfd_write(c->pg.interrupt, 1);
    pthread_join(thread, NULL);
  }
  connection_free(c);
  return 0;
}

/* Copies the list of strings on the top: the text, and then the parameters. */
static void add_statement(lua_State *L, connection *c) {
  size_t first = c->string_count, count = lua_istable(L, -1) ? lua_rawlen(L, -1) : 0;
  bool fits = count > 0 && first + count <= STRINGS && c->statement_count < STATEMENTS;
  luaL_argcheck(L, fits, 2, "a short list of statements expected");
  for (size_t i = 1, n; i <= count; i++, lua_pop(L, 1)) {
    lua_rawgeti(L, -1, (lua_Integer)i);
    const char *text = luaL_checklstring(L, -1, &n);
    if (!(c->strings[c->string_count++] = ph_strndup(&c->pg.env, text, n)))
      lph_raise(L, PH_ENOMEM, NULL);
  }
  c->statements[c->statement_count++] = (lph_pg_statement){
      c->strings[first], (int)count - 1, (const char *const *)c->strings + first + 1};
}

/* connection:send(statements) -> a descriptor, or nil, err. A string is a request of an export. */
static int connection_send(lua_State *L) {
  connection *c = check_connection(L, IDLE);
  size_t n = 0;
  const char *request = lua_istable(L, 2) ? NULL : luaL_checklstring(L, 2, &n);
  clear_statements(c);
  ph_buf_reset(&c->rows);
  if (request && ph_buf_append(&c->request, request, n)) return lph_error(L, PH_ENOMEM, NULL);
  for (lua_Integer i = 1; !request && lua_rawgeti(L, 2, i) != LUA_TNIL; i++) add_statement(L, c);
  c->state = c->pg.conn ? EXECUTES : CONNECTS;
  int err = ph_thread_start(&c->thread, STACK, execute, c);
  if (err) {
    c->state = IDLE;
    return lph_error(L, err, NULL);
  }
  lua_pushinteger(L, c->done);
  return 1;
}

/* connection:receive() -> the rows of the last statement, or nil, err. The descriptor must be
 * readable. */
static int connection_receive(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  connection *c = check_connection(L, EXECUTES);
  pthread_join(c->thread, NULL);
  (void)eventfd_read(c->done, &(eventfd_t){0});
  c->state = IDLE;
  if (c->err) return lph_error(L, c->err, "the database has failed the query: %s", c->pg.why);
  if (ph_buf_size(&c->rows) > c->most_bytes) return lph_error(L, PH_ETOOLARGE, NULL);
  lua_newtable(L);
  int err = lph_unpack_each(ctx, L, lua_gettop(L), &c->rows);
  return err ? lph_error(L, err, NULL) : 1;
}

/* connection:backend() -> the process id that the server or the pooler has announced */
static int connection_backend(lua_State *L) {
  const connection *c = check_connection(L, IDLE);
  lua_pushinteger(L, c->pg.conn ? PQbackendPID(c->pg.conn) : 0);
  return 1;
}

/* ---- Functions */

typedef struct address {
  const char *target;
  uint64_t hub, place;
} address;

static bool get_address(lua_State *L, address *out) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  return hub && lph_client_address(hub, &out->target, &out->hub, &out->place);
}

/* find_database(hub) -> the arguments of phub.verify; nothing without a real database */
static int find_database(lua_State *L) {
  address at;
  if (!get_address(L, &at)) return 0;
  lua_pushinteger(L, (lua_Integer)at.hub);
  lua_pushinteger(L, (lua_Integer)at.place);
  return 2;
}

/* find_connect(hub[, most bytes of a result]) -> a connection, which connects when it is used; or
 * nil, err */
static int find_connect(lua_State *L) {
  ph_env env;
  address at;
  lua_Integer most_bytes = luaL_optinteger(L, 2, (lua_Integer)lph_get(L)->max_message);
  connection **box = lua_newuserdatauv(L, sizeof(connection *), 0);
  *box = NULL;
  luaL_setmetatable(L, CONNECTION);
  if (!get_address(L, &at)) return lph_no_hub(L);
  ph_env_real(&env);
  connection *c = *box = ph_zalloc(&env, sizeof *c);
  if (!c) return lph_error(L, PH_ENOMEM, NULL);
  int err = lph_pg_init(&c->pg, at.target);
  ph_buf_init(&c->rows, &c->pg.env);
  ph_buf_init(&c->request, &c->pg.env);
  c->most_bytes = (size_t)most_bytes;
  c->pg.identity = at.hub;
  c->pg.is_patient = true; /* Lua has the timeout */
  ph_stdio_hold();
  c->done = eventfd(0, EFD_CLOEXEC);
  c->pg.interrupt = eventfd(0, EFD_CLOEXEC);
  ph_stdio_release();
  if (!err && (c->done < 0 || c->pg.interrupt < 0)) err = PH_EFILES;
  return err ? lph_error(L, err, NULL) : 1;
}

void lph_open_connection(lph_ctx *ctx, lua_State *L) {
  static const luaL_Reg functions[] = {
      {"find_database", find_database}, {"find_connect", find_connect}, {NULL, NULL}};
  static const luaL_Reg methods[] = {
      {"send", connection_send},   {"receive", connection_receive}, {"backend", connection_backend},
      {"close", connection_close}, {"__gc", connection_close},      {NULL, NULL}};
  lph_setfuncs(ctx, L, functions);
  lua_pushliteral(L, LPH_PG_LIFT_TIMEOUTS("$1::bool"));
  lua_setfield(L, -2, "LIFT_TIMEOUTS");
  lph_new_class(ctx, L, CONNECTION, methods);
}
