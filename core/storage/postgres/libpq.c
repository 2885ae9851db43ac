#include "storage/postgres/libpq.h"

#include <openssl/ssl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/stdio.h"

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
void lph_pg_explain(lph_pg *pg, const char *message) {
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
}

int lph_pg_fail(lph_pg *pg, int err, const char *message) {
  lph_pg_explain(pg, message);
  if (pg->conn) PQfinish(pg->conn);
  pg->conn = NULL;
  return err;
}

int lph_pg_fail_connection(lph_pg *pg) {
  return lph_pg_fail(pg, PH_ESTORAGE, PQerrorMessage(pg->conn));
}

/* ---- Connections */

int lph_pg_init(lph_pg *pg, const char *target) {
  *pg = (lph_pg){.interrupt = -1, .connect_seconds = 5};
  ph_env_real(&pg->env);
  snprintf(pg->tag, sizeof pg->tag, "/* %016llx */", (unsigned long long)ph_random64(&pg->env));
  for (int i = 0; i < LPH_PG_COLUMNS; i++) {
    ph_buf_init(&pg->columns[i], &pg->env);
    ph_buf_init(&pg->load_columns[i], &pg->env);
  }
  ph_buf_init(&pg->load_ops, &pg->env);
  if (!(pg->target = ph_strndup(&pg->env, target, strlen(target)))) return PH_ENOMEM;
  if (!is_url(target) && !strchr(target, '=') && !strchr(target, ':')) return 0; /* a dbname */
  PQconninfoOption *options = PQconninfoParse(target, NULL); /* Its message may show a password. */
  if (!options)
    return lph_pg_fail(pg, PH_ECONFIG,
                       "libpq cannot read the connection string; special characters in a URL need "
                       "percent-encoding");
  PQconninfoFree(options);
  return 0;
}

void lph_pg_deinit(lph_pg *pg) {
  if (pg->conn) PQfinish(pg->conn);
  pg->conn = NULL;
  for (int i = 0; i < LPH_PG_COLUMNS; i++) {
    ph_buf_deinit(&pg->columns[i]);
    ph_buf_deinit(&pg->load_columns[i]);
  }
  ph_buf_deinit(&pg->load_ops);
  ph_free(&pg->env, pg->target);
  pg->target = NULL;
}

/* The warning about a cancelled wait has no code of its own, and its text is translated. */
static void take_notice(void *arg, const PGresult *notice) {
  lph_pg *pg = arg;
  pg->has_notice = true;
  const char *severity = PQresultErrorField(notice, PG_DIAG_SEVERITY_NONLOCALIZED);
  const char *file = PQresultErrorField(notice, PG_DIAG_SOURCE_FILE);
  bool is_warning = !severity || strcmp(severity, "WARNING") == 0;
  if (is_warning && (!file || strstr(file, "syncrep"))) pg->is_unreplicated = true;
}

bool lph_pg_configure(lph_pg *pg, PGconn *conn) {
  PQsetNoticeReceiver(conn, take_notice, pg);
  return PQsetnonblocking(conn, 1) == 0;
}

/* libpq may leave the end of a TLS record in OpenSSL's buffer, where poll does not see it. */
bool lph_pq_receive(PGconn *conn) {
  while (PQconsumeInput(conn)) {
    const SSL *ssl = PQsslStruct(conn, "OpenSSL");
    if (!ssl || SSL_pending(ssl) <= 0) return true;
  }
  return false;
}

/* The options from the string, the service file and the environment. Only a connection merges all
 * three, and the invalid sslmode ends this one before it uses the network. */
PQconninfoOption *lph_pg_options(const lph_pg *pg) {
  const char *keys[] = {"dbname", "sslmode", NULL}, *values[] = {pg->target, "-", NULL};
  PGconn *conn = PQconnectStartParams(keys, values, 1);
  PQconninfoOption *options = PQconninfo(conn);
  PQfinish(conn);
  return options;
}

static const PQconninfoOption *find_option(const PQconninfoOption *o, const char *keyword) {
  while (o && o->keyword && strcmp(o->keyword, keyword) != 0) o++;
  return o && o->val ? o : NULL;
}

static bool is_chosen(const PQconninfoOption *options, const char *keyword) {
  const PQconninfoOption *o = find_option(options, keyword);
  if (!o) return false;
  return !o->compiled || strcmp(o->val, o->compiled) != 0 || (o->envvar && getenv(o->envvar));
}

/* Overrides the connection string, except where a field is NULL or empty. */
typedef struct server {
  const char *host, *address, *port, *session_attrs;
} server;

/* The connection string overrides the values before it, and those after it override the string. */
static PGconn *open_connection(const lph_pg *pg, server to, bool blocks) {
  char seconds[16];
  snprintf(seconds, sizeof seconds, "%d", pg->connect_seconds);
  const char *const pairs[][2] = {{"fallback_application_name", "phub"},
                                  {"connect_timeout", seconds},
                                  {"target_session_attrs", "read-write"},
                                  {"keepalives_idle", pg->keepalive},
                                  {"keepalives_interval", pg->keepalive},
                                  {"dbname", pg->target},
                                  {"host", to.host},
                                  {"hostaddr", to.address},
                                  {"port", to.port},
                                  {"target_session_attrs", to.session_attrs},
                                  {NULL, NULL}};
  enum { DEFAULTS = 5, COUNT = sizeof pairs / sizeof *pairs };
  const char *keys[COUNT], *values[COUNT];
  ph_stdio_hold();
  PQconninfoOption *options = lph_pg_options(pg);
  for (int i = 0; i < COUNT; i++) {
    keys[i] = pairs[i][0];
    values[i] = i < DEFAULTS && is_chosen(options, keys[i]) ? NULL : pairs[i][1];
  }
  PQconninfoFree(options);
  PGconn *conn = (blocks ? PQconnectdbParams : PQconnectStartParams)(keys, values, 1);
  ph_stdio_release();
  return conn;
}

PGconn *lph_pg_connect_beside(const lph_pg *pg) {
  server same = {PQhost(pg->conn), PQhostaddr(pg->conn), PQport(pg->conn),
                 pg->is_promoted ? "any" : NULL};
  return open_connection(pg, same, false);
}

/* ---- Promoted standbys
 *
 * libpq judges a server by the parameters of the login. PgBouncer repeats those of its first
 * connection, also after a promotion. So the hosts that libpq has refused are asked. */

enum { ITEM_SIZE = 256 };

/* A query that has a row on a suitable server. NULL if libpq has refused none as a standby. */
static const char *question_after(const PGconn *refused) {
  const char *message = PQerrorMessage(refused);
  if (strstr(message, "session is read-only"))
    return "select where current_setting('transaction_read_only') = 'off'";
  return strstr(message, "is in hot standby mode") ? "select where not pg_is_in_recovery()" : NULL;
}

static bool await_result(const lph_pg *pg, PGconn *conn) {
  while (PQisBusy(conn)) {
    struct pollfd fd = {.fd = PQsocket(conn), .events = POLLIN};
    if (poll(&fd, 1, pg->connect_seconds * 1000) == 0 || !lph_pq_receive(conn)) return false;
  }
  return true;
}

static bool has_row(const lph_pg *pg, PGconn *conn, const char *question) {
  if (PQstatus(conn) != CONNECTION_OK || !PQsendQuery(conn, question)) return false;
  int rows = 0;
  while (await_result(pg, conn)) {
    PGresult *result = PQgetResult(conn);
    if (!result) return rows > 0;
    rows += PQntuples(result);
    PQclear(result);
  }
  return false;
}

/* Copies an item of a list with commas. If there is none, `out` stays as it is. */
static bool copy_item(const PQconninfoOption *list, int index, char out[ITEM_SIZE]) {
  const char *item = list ? list->val : NULL;
  for (; item && index > 0; index--) {
    const char *comma = strchr(item, ',');
    item = comma ? comma + 1 : NULL;
  }
  if (item) snprintf(out, ITEM_SIZE, "%.*s", (int)strcspn(item, ","), item);
  return item != NULL;
}

static PGconn *find_promoted(const lph_pg *pg, const char *question) {
  char host[ITEM_SIZE] = "", address[ITEM_SIZE] = "", port[ITEM_SIZE] = "";
  PQconninfoOption *options = PQconninfo(pg->conn);
  PGconn *conn = NULL;
  for (int i = 0; options; i++) {
    bool has_host = copy_item(find_option(options, "host"), i, host);
    bool has_address = copy_item(find_option(options, "hostaddr"), i, address);
    if (i > 0 && !has_host && !has_address) break;
    copy_item(find_option(options, "port"), i, port); /* a single port holds for all hosts */
    conn = open_connection(pg, (server){host, address, *port ? port : "5432", "any"}, true);
    if (has_row(pg, conn, question)) break;
    PQfinish(conn);
    conn = NULL;
  }
  PQconninfoFree(options);
  return conn;
}

int lph_pg_connect(lph_pg *pg) {
  if (pg->conn) return 0;
  pg->conn = open_connection(pg, (server){0}, true);
  if (!pg->conn) return lph_pg_fail(pg, PH_ENOMEM, "out of memory");
  const char *question = PQstatus(pg->conn) == CONNECTION_OK ? NULL : question_after(pg->conn);
  PGconn *promoted = question ? find_promoted(pg, question) : NULL;
  pg->is_promoted = promoted != NULL;
  if (promoted) {
    PQfinish(pg->conn);
    pg->conn = promoted;
  }
  bool is_usable = PQstatus(pg->conn) == CONNECTION_OK && lph_pg_configure(pg, pg->conn);
  return is_usable ? 0 : lph_pg_fail_connection(pg);
}
