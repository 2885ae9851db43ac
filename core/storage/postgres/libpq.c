#include "storage/postgres/libpq.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/stdio.h"

struct lph_pq lph_pq;
static bool is_loaded;

static void load(void) {
  ph_stdio_hold();
  void *library = dlopen("libpq.so.5", RTLD_NOW | RTLD_LOCAL);
  ph_stdio_release();
  if (!library) return;
  is_loaded = true;
#define FIND(name)                                                                                 \
  *(void **)&lph_pq.name = dlsym(library, #name);                                                  \
  is_loaded = is_loaded && lph_pq.name;
  LPH_PQ_FUNCTIONS(FIND)
#undef FIND
  *(void **)&lph_pq.SSL_pending = dlsym(library, "SSL_pending");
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
  if (pg->conn) lph_pq.PQfinish(pg->conn);
  pg->conn = NULL;
  return err;
}

int lph_pg_fail_connection(lph_pg *pg) {
  return lph_pg_fail(pg, PH_ESTORAGE, lph_pq.PQerrorMessage(pg->conn));
}

/* ---- Connections */

int lph_pg_init(lph_pg *pg, const char *target) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  *pg = (lph_pg){.interrupt = -1};
  ph_env_real(&pg->env);
  snprintf(pg->tag, sizeof pg->tag, "/* %016llx */", (unsigned long long)ph_random64(&pg->env));
  for (int i = 0; i < LPH_PG_COLUMNS; i++) ph_buf_init(&pg->columns[i], &pg->env);
  if (!(pg->target = ph_strndup(&pg->env, target, strlen(target)))) return PH_ENOMEM;
  pthread_once(&once, load);
  if (!is_loaded)
    return lph_pg_fail(
        pg, PH_ESTORAGE,
        "libpq.so.5, version 14 or later, cannot be loaded; on Debian, install libpq5");
  if (!is_url(target) && !strchr(target, '=') && !strchr(target, ':')) return 0; /* a dbname */
  PQconninfoOption *options =
      lph_pq.PQconninfoParse(target, NULL); /* Its message may show a password. */
  if (!options)
    return lph_pg_fail(pg, PH_ECONFIG,
                       "libpq cannot read the connection string; special characters in a URL need "
                       "percent-encoding");
  lph_pq.PQconninfoFree(options);
  return 0;
}

void lph_pg_deinit(lph_pg *pg) {
  if (pg->conn) lph_pq.PQfinish(pg->conn);
  pg->conn = NULL;
  for (int i = 0; i < LPH_PG_COLUMNS; i++) ph_buf_deinit(&pg->columns[i]);
  ph_free(&pg->env, pg->target);
  pg->target = NULL;
}

/* The warning about a cancelled wait has no code of its own, and its text is translated. */
static void take_notice(void *arg, const PGresult *notice) {
  const char *severity = lph_pq.PQresultErrorField(notice, PG_DIAG_SEVERITY_NONLOCALIZED);
  const char *file = lph_pq.PQresultErrorField(notice, PG_DIAG_SOURCE_FILE);
  bool is_warning = !severity || strcmp(severity, "WARNING") == 0;
  if (is_warning && (!file || strstr(file, "syncrep"))) ((lph_pg *)arg)->is_unreplicated = true;
}

bool lph_pg_configure(lph_pg *pg, PGconn *conn) {
  lph_pq.PQsetNoticeReceiver(conn, take_notice, pg);
  return lph_pq.PQsetnonblocking(conn, 1) == 0;
}

/* libpq may leave the end of a TLS record in OpenSSL's buffer, where poll does not see it. */
bool lph_pq_receive(PGconn *conn) {
  while (lph_pq.PQconsumeInput(conn)) {
    const void *ssl = lph_pq.SSL_pending ? lph_pq.PQsslStruct(conn, "OpenSSL") : NULL;
    if (!ssl || lph_pq.SSL_pending(ssl) <= 0) return true;
  }
  return false;
}

/* The options from the string, the service file and the environment. Only a connection merges all
 * three, and the invalid sslmode ends this one before it uses the network. */
PQconninfoOption *lph_pg_options(const lph_pg *pg) {
  const char *keys[] = {"dbname", "sslmode", NULL}, *values[] = {pg->target, "-", NULL};
  PGconn *conn = lph_pq.PQconnectStartParams(keys, values, 1);
  PQconninfoOption *options = lph_pq.PQconninfo(conn);
  lph_pq.PQfinish(conn);
  return options;
}

static bool is_chosen(const PQconninfoOption *o, const char *keyword) {
  while (o && o->keyword && strcmp(o->keyword, keyword) != 0) o++;
  if (!o || !o->val) return false;
  return !o->compiled || strcmp(o->val, o->compiled) != 0 || (o->envvar && getenv(o->envvar));
}

/* The connection string overrides the values before it, and those after it override the string. */
static PGconn *open_connection(const lph_pg *pg, const PGconn *beside) {
  enum { DEFAULTS = 3 };
  const char *keys[] = {"fallback_application_name",
                        "connect_timeout",
                        "target_session_attrs",
                        "dbname",
                        "host",
                        "hostaddr",
                        "port",
                        NULL};
  const char *values[] = {"phub",
                          "5",
                          "read-write",
                          pg->target,
                          lph_pq.PQhost(beside),
                          lph_pq.PQhostaddr(beside),
                          lph_pq.PQport(beside),
                          NULL};
  ph_stdio_hold();
  PQconninfoOption *options = lph_pg_options(pg);
  for (int i = 0; i < DEFAULTS; i++)
    if (is_chosen(options, keys[i])) values[i] = NULL;
  lph_pq.PQconninfoFree(options);
  PGconn *conn = (beside ? lph_pq.PQconnectStartParams : lph_pq.PQconnectdbParams)(keys, values, 1);
  ph_stdio_release();
  return conn;
}

PGconn *lph_pg_connect_beside(const lph_pg *pg) {
  return open_connection(pg, pg->conn);
}

int lph_pg_connect(lph_pg *pg) {
  if (pg->conn) return 0;
  if (!(pg->conn = open_connection(pg, NULL))) return lph_pg_fail(pg, PH_ENOMEM, "out of memory");
  bool is_usable = lph_pq.PQstatus(pg->conn) == CONNECTION_OK && lph_pg_configure(pg, pg->conn);
  return is_usable ? 0 : lph_pg_fail_connection(pg);
}
