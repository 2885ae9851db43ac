#include "storage/postgres.h"

#include <dlfcn.h>
#include <errno.h>
#include <libpq-fe.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "net/tcp/loop.h"
#include "wire/writer.h"

__asm__(".section .rodata\n"
        ".globl lph_schema\n" /* with -flto its user may be in another file */
        ".hidden lph_schema\n"
        "lph_schema: .incbin \"lua/src/storage/schema.sql\"\n"
        ".byte 0\n"
        ".previous\n");
__attribute__((visibility("hidden"))) extern const char lph_schema[];

enum { PATIENCE_MS = 5000, MOST_DOUBLINGS = 4, MOST_PARAMETERS = 11, BINARY = 1 };
enum { BYTEA = 17, INT8 = 20, BYTEA_ARRAY = 1001, INT8_ARRAY = 1016 }; /* the types' OIDs */

/* ---- libpq */

/* clang-format off */
#define FUNCTIONS(X) \
  X(PQconninfoParse) X(PQconninfoFree) X(PQconnectdbParams) X(PQstatus) X(PQerrorMessage) \
  X(PQfinish) X(PQsetnonblocking) X(PQsetNoticeProcessor) X(PQsocket) X(PQsendQuery) \
  X(PQsendQueryParams) X(PQflush) X(PQconsumeInput) X(PQisBusy) X(PQgetResult) X(PQresultStatus) \
  X(PQresultErrorField) X(PQntuples) X(PQnfields) X(PQgetvalue) X(PQgetlength) X(PQgetisnull) \
  X(PQclear)
/* clang-format on */

static struct {
#define FIELD(name) __typeof__(name) *name;
  FUNCTIONS(FIELD)
#undef FIELD
  bool complete;
} pq;

static void load(void) {
  ph_stdio_hold();
  void *library = dlopen("libpq.so.5", RTLD_NOW | RTLD_LOCAL);
  ph_stdio_release();
  if (!library) return;
  pq.complete = true;
#define FIND(name)                                                                                 \
  *(void **)&pq.name = dlsym(library, #name);                                                      \
  pq.complete = pq.complete && pq.name;
  FUNCTIONS(FIND)
#undef FIND
}

/* ---- Errors */

static bool is_url(const char *target) {
  return strncmp(target, "postgresql://", 13) == 0 || strncmp(target, "postgres://", 11) == 0;
}

/* libpq takes the rest of a password with an unescaped @ or / for a host, port or database. */
static bool may_be_misread(const char *target) {
  if (!is_url(target)) return false;
  const char *user = strstr(target, "//") + 2, *at = strrchr(user, '@');
  return at && user + strcspn(user, "@/?") < at;
}

/* Keeps the message on one line. Messages quote the parts of the string that they are about. */
static int fail(lph_pg *pg, int err, const char *message) {
  size_t n = 0, hidden = may_be_misread(pg->target) ? strcspn(message, "\"'") : SIZE_MAX;
  const char *after = hidden < strlen(message) ? strrchr(message, message[hidden]) + 1 : NULL;
  for (const char *p = message; *p && n + 4 < sizeof pg->why; p++) {
    if (after && p == message + hidden) {
      memcpy(pg->why + n, "...", 3);
      n += 3;
      p = after - 1;
    } else if ((uint8_t)*p > ' ') {
      pg->why[n++] = *p;
    } else if (n && pg->why[n - 1] != ' ') {
      pg->why[n++] = ' ';
    }
  }
  n -= n && pg->why[n - 1] == ' ';
  snprintf(pg->why + n, sizeof pg->why - n, "%s",
           after ? " (an @, / or ? in a password needs percent-encoding)" : "");
  if (pg->conn) pq.PQfinish(pg->conn);
  pg->conn = NULL;
  return err;
}

static int fail_connection(lph_pg *pg) {
  return fail(pg, PH_ESTORAGE, pq.PQerrorMessage(pg->conn));
}

/* The detail of an error may show a row, so only the main message is used. */
static int fail_statement(lph_pg *pg, const PGresult *result) {
  const char *state = pq.PQresultErrorField(result, PG_DIAG_SQLSTATE);
  const char *message = pq.PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
  if (!message) return fail_connection(pg);
  return fail(pg, state && strcmp(state, "53100") == 0 ? PH_EDISKFULL : PH_ESTORAGE, message);
}

/* ---- Connections */

int lph_pg_init(lph_pg *pg, const char *target) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  *pg = (lph_pg){.interrupt = -1};
  ph_env_real(&pg->env);
  for (int i = 0; i < LPH_PG_COLUMNS; i++) ph_buf_init(&pg->columns[i], &pg->env);
  if (!(pg->target = ph_strndup(&pg->env, target, strlen(target)))) return PH_ENOMEM;
  pthread_once(&once, load);
  if (!pq.complete)
    return fail(pg, PH_ESTORAGE, "libpq.so.5 cannot be loaded; on Debian, install libpq5");
  if (!is_url(target) && !strchr(target, '=') && !strchr(target, ':')) return 0; /* a dbname */
  PQconninfoOption *options =
      pq.PQconninfoParse(target, NULL); /* Its message may show a password. */
  if (!options)
    return fail(pg, PH_ECONFIG,
                "libpq cannot read the connection string; special characters in a URL need "
                "percent-encoding");
  pq.PQconninfoFree(options);
  return 0;
}

void lph_pg_deinit(lph_pg *pg) {
  if (pg->conn) pq.PQfinish(pg->conn);
  pg->conn = NULL;
  for (int i = 0; i < LPH_PG_COLUMNS; i++) ph_buf_deinit(&pg->columns[i]);
  ph_free(&pg->env, pg->target);
  pg->target = NULL;
}

static void ignore_notice(void *arg, const char *message) {
  (void)arg, (void)message;
}

/* The connection string overrides the values before it. */
int lph_pg_connect(lph_pg *pg) {
  const char *keys[] = {"fallback_application_name", "connect_timeout", "target_session_attrs",
                        "dbname", NULL};
  const char *values[] = {"phub", getenv("PGCONNECT_TIMEOUT") ? "" : "5",
                          getenv("PGTARGETSESSIONATTRS") ? "" : "read-write", pg->target, NULL};
  if (pg->conn) return 0;
  ph_stdio_hold();
  pg->conn = pq.PQconnectdbParams(keys, values, 1);
  ph_stdio_release();
  if (!pg->conn) return fail(pg, PH_ENOMEM, "out of memory");
  if (pq.PQstatus(pg->conn) != CONNECTION_OK || pq.PQsetnonblocking(pg->conn, 1))
    return fail_connection(pg);
  pq.PQsetNoticeProcessor(pg->conn, ignore_notice, NULL);
  return 0;
}

/* ---- Statements */

static int await_server(lph_pg *pg, bool writes) {
  struct pollfd fds[] = {{pq.PQsocket(pg->conn), POLLIN | (writes ? POLLOUT : 0), 0},
                         {pg->interrupt, POLLIN, 0}};
  int ready = poll(fds, 2, pg->is_patient ? -1 : PATIENCE_MS << pg->timeouts);
  if (ready < 0) return errno == EINTR ? 0 : fail(pg, PH_ENOMEM, "out of memory");
  pg->timeouts += ready == 0 && pg->timeouts < MOST_DOUBLINGS;
  if (!fds[0].revents || fds[1].revents) return fail(pg, PH_ESTORAGE, "the server does not answer");
  return fds[0].revents == POLLOUT || pq.PQconsumeInput(pg->conn) ? 0 : fail_connection(pg);
}

/* The result of the last statement, once the server has ended the transaction too. A commit can
 * fail after the rows have arrived. */
static int finish(lph_pg *pg, PGresult **out) {
  int err = 0;
  *out = NULL;
  for (int unsent; !err && (unsent = pq.PQflush(pg->conn));)
    err = unsent < 0 ? fail_connection(pg) : await_server(pg, true);
  while (!err) {
    if (pq.PQisBusy(pg->conn)) {
      err = await_server(pg, false);
      continue;
    }
    PGresult *result = pq.PQgetResult(pg->conn);
    if (!result) break;
    pq.PQclear(*out);
    ExecStatusType status = pq.PQresultStatus(*out = result);
    if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK) err = fail_statement(pg, result);
  }
  if (!err && !*out) err = fail_connection(pg);
  if (!err) pg->timeouts = 0;
  if (err) pq.PQclear(*out);
  if (err) *out = NULL;
  return err;
}

static int run_text(lph_pg *pg, const char *sql, PGresult **out) {
  *out = NULL;
  if (!pg->conn) return PH_ESTORAGE;
  return pq.PQsendQuery(pg->conn, sql) ? finish(pg, out) : fail_connection(pg);
}

int lph_pg_command(lph_pg *pg, const char *sql) {
  PGresult *result;
  int err = run_text(pg, sql, &result);
  pq.PQclear(result);
  return err;
}

typedef struct parameters {
  int count;
  Oid types[MOST_PARAMETERS];
  const char *values[MOST_PARAMETERS];
  int lengths[MOST_PARAMETERS], formats[MOST_PARAMETERS];
  uint8_t numbers[MOST_PARAMETERS][8];
} parameters;

static void put_big_endian(uint8_t *out, uint64_t x, int bytes) {
  for (int i = 0; i < bytes; i++) out[i] = (uint8_t)(x >> 8 * (bytes - 1 - i));
}

static void add(parameters *p, Oid type, ph_key value) {
  p->types[p->count] = type;
  p->values[p->count] = value.n ? value.p : "";
  p->lengths[p->count] = (int)value.n;
  p->formats[p->count++] = BINARY;
}

static void add_number(parameters *p, int64_t x) {
  put_big_endian(p->numbers[p->count], (uint64_t)x, 8);
  add(p, INT8, (ph_key){p->numbers[p->count], 8});
}

static int run(lph_pg *pg, const char *sql, const parameters *p, int columns, PGresult **out) {
  *out = NULL;
  if (!pg->conn) return PH_ESTORAGE;
  if (!pq.PQsendQueryParams(pg->conn, sql, p->count, p->types, p->values, p->lengths, p->formats,
                            BINARY))
    return fail_connection(pg);
  int err = finish(pg, out);
  if (err || pq.PQnfields(*out) == columns) return err;
  return fail(pg, PH_ESTORAGE, "the schema phub is not as phub has created it");
}

static ph_key bytes_at(const PGresult *result, int row, int column) {
  if (row >= pq.PQntuples(result)) return (ph_key){0};
  return (ph_key){pq.PQgetvalue(result, row, column), (size_t)pq.PQgetlength(result, row, column)};
}

static int64_t number_at(const PGresult *result, int row, int column) {
  ph_key bytes = bytes_at(result, row, column);
  uint64_t x = 0;
  for (size_t i = 0; i < bytes.n; i++) x = x << 8 | ((const uint8_t *)bytes.p)[i];
  return (int64_t)x;
}

/* ---- The schema */

/* The lock orders nodes that start together. CREATE SCHEMA IF NOT EXISTS would need the right to
 * create schemas even if the schema exists. */
static const char SET_UP_BEGIN[] =
    "begin isolation level read committed;"
    "select pg_advisory_xact_lock(1885893986);"
    "do $set_up$ begin "
    "if current_setting('default_transaction_isolation') not like 'read %' then "
    "raise 'default_transaction_isolation must be read committed for this user'; end if;"
    "if not exists (select from pg_namespace where nspname = "
    "'phub') then create schema phub; end if;"
    "if not exists (select from pg_tables where schemaname = 'phub' "
    "and tablename = 'format') then\n";
static const char SET_UP_END[] = "end if; end $set_up$; commit";

int lph_pg_set_up(lph_pg *pg) {
  ph_buf sql;
  PGresult *result = NULL;
  ph_buf_init(&sql, &pg->env);
  ph_w_raw(&sql, SET_UP_BEGIN, strlen(SET_UP_BEGIN));
  ph_w_raw(&sql, lph_schema, strlen(lph_schema));
  ph_w_raw(&sql, SET_UP_END, sizeof SET_UP_END);
  int err = sql.oom ? fail(pg, PH_ENOMEM, "out of memory")
                    : lph_pg_command(pg, (const char *)ph_buf_at(&sql));
  ph_buf_deinit(&sql);
  if (!err)
    err = run(pg, "select max(version)::bigint from phub.format", &(parameters){0}, 1, &result);
  long long format = err ? 0 : number_at(result, 0, 0);
  pq.PQclear(result);
  if (err || format == LPH_PG_FORMAT) return err;
  char message[100];
  snprintf(message, sizeof message,
           "the schema phub has format %lld, and this release reads format %d", format,
           LPH_PG_FORMAT);
  return fail(pg, format > LPH_PG_FORMAT ? PH_ESTORAGENEWER : PH_EDAMAGED, message);
}

int lph_pg_attach(lph_pg *pg, ph_key hub, bool *is_new) {
  parameters p = {0};
  PGresult *result;
  add(&p, BYTEA, hub);
  int err = run(pg, "select * from phub.attach($1)", &p, 3, &result);
  if (!err) pg->identity = (uint64_t)number_at(result, 0, 0);
  if (!err) pg->place = (uint64_t)number_at(result, 0, 2);
  if (!err) *is_new = number_at(result, 0, 1) != 0;
  pq.PQclear(result);
  return err;
}

/* ---- Requests: each field of the operations becomes an array, in PostgreSQL's binary format */

static const bool holds_bytes[LPH_PG_COLUMNS] = {false, true, false, false, true, true};
enum { ARRAY_COUNT_AT = 12 };

static void append_big_endian(ph_buf *b, uint64_t x, int bytes) {
  uint8_t out[8];
  put_big_endian(out, x, bytes);
  ph_w_raw(b, out, (size_t)bytes);
}

static void append_number(ph_buf *column, int64_t x) {
  append_big_endian(column, 8, 4);
  append_big_endian(column, (uint64_t)x, 8);
}

static void append_bytes(ph_buf *column, ph_key bytes) {
  append_big_endian(column, bytes.n, 4);
  if (bytes.n) ph_w_raw(column, bytes.p, bytes.n);
}

static int fill_columns(lph_pg *pg, ph_reader *r) {
  ph_buf *c = pg->columns;
  uint32_t count = 0;
  for (int i = 0; i < LPH_PG_COLUMNS; i++) {
    /* dimensions, flags, type of the elements, count, first index */
    const uint32_t header[] = {1, 0, holds_bytes[i] ? BYTEA : INT8, 0, 1};
    ph_buf_reset(&c[i]);
    for (size_t k = 0; k < sizeof header / sizeof *header; k++)
      append_big_endian(&c[i], header[k], 4);
  }
  for (ph_db_op op; ph_reader_left(r); count++) {
    if (ph_db_r_op(r, &op)) return PH_EMALFORMED;
    append_number(&c[0], op.kind);
    append_bytes(&c[1], op.id);
    append_number(&c[2], op.n);
    append_number(&c[3], op.m);
    append_bytes(&c[4], op.a);
    append_bytes(&c[5], op.b);
  }
  for (int i = 0; i < LPH_PG_COLUMNS; i++) {
    if (c[i].oom) return PH_ENOMEM;
    put_big_endian(ph_buf_at(&c[i]) + ARRAY_COUNT_AT, count, 4);
  }
  return 0;
}

static void pack_outcomes(const PGresult *result, ph_buf *reply) {
  bool is_open = pq.PQntuples(result) == 1 && !pq.PQgetisnull(result, 0, 0);
  ph_w_array(reply, is_open);
  if (is_open) ph_db_w_row(reply, &(ph_db_row){.kind = PH_DB_OPEN, .a = bytes_at(result, 0, 0)});
}

static void pack_rows(const PGresult *result, ph_buf *reply) {
  int count = pq.PQntuples(result);
  ph_w_array(reply, (uint32_t)count);
  for (int i = 0; i < count; i++)
    ph_db_w_row(reply, &(ph_db_row){number_at(result, i, 0), number_at(result, i, 1),
                                    number_at(result, i, 2), number_at(result, i, 3),
                                    number_at(result, i, 4), bytes_at(result, i, 5),
                                    bytes_at(result, i, 6)});
}

int lph_pg_execute(lph_pg *pg, ph_key request, ph_buf *reply) {
  ph_reader r;
  ph_db_head head;
  parameters p = {0};
  PGresult *result;
  ph_reader_init(&r, request.p, request.n);
  int err = ph_db_r_head(&r, &head);
  if (err || (err = fill_columns(pg, &r))) return fail(pg, err, ph_err_text(err));
  bool writes = head.type == PH_DB_WRITE;
  add_number(&p, (int64_t)pg->identity);
  add_number(&p, head.session);
  add_number(&p, head.batch);
  if (writes) add(&p, BYTEA, head.node);
  if (writes) add_number(&p, head.started);
  for (int i = 0; i < (writes ? LPH_PG_COLUMNS : 4); i++)
    add(&p, holds_bytes[i] ? BYTEA_ARRAY : INT8_ARRAY,
        (ph_key){ph_buf_at(&pg->columns[i]), ph_buf_size(&pg->columns[i])});
  err = writes ? run(pg, "select phub.write($1,$2,$3,$4,$5,$6,$7,$8,$9,$10,$11)", &p, 1, &result)
               : run(pg, "select * from phub.read($1,$2,$3,$4,$5,$6,$7)", &p, 7, &result);
  ph_buf_reset(reply);
  if (!err) writes ? pack_outcomes(result, reply) : pack_rows(result, reply);
  pq.PQclear(result);
  return !err && reply->oom ? fail(pg, PH_ENOMEM, "out of memory") : err;
}
