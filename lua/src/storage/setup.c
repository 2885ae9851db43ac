/* Creates the schema phub, or brings an earlier one to format 3. */
#include <stdio.h>

#include "storage/libpq.h"
#include "wire/writer.h"

__asm__(".section .rodata\n"
        ".globl lph_schema\n" /* with -flto its user may be in another file */
        ".hidden lph_schema\n"
        "lph_schema: .incbin \"lua/src/storage/schema.sql\"\n"
        ".incbin \"lua/src/storage/sql/states.sql\"\n"
        ".byte 0\n"
        ".globl lph_functions\n"
        ".hidden lph_functions\n"
        "lph_functions: .incbin \"lua/src/storage/sql/write.sql\"\n"
        ".incbin \"lua/src/storage/sql/apply.sql\"\n"
        ".incbin \"lua/src/storage/sql/read.sql\"\n"
        ".incbin \"lua/src/storage/sql/convert.sql\"\n"
        ".byte 0\n"
        ".previous\n");
__attribute__((visibility("hidden"))) extern const char lph_schema[], lph_functions[];

enum { CONVERT_MS = 2000 };

#define HAS_TABLE(name)                                                                            \
  "exists (select from pg_tables where schemaname = 'phub' and tablename = '" name "')"
#define HAS_CURRENT_FUNCTIONS                                                                      \
  "exists (select from pg_proc p join pg_namespace n on n.oid = pronamespace where nspname = "     \
  "'phub' and proname = 'admit')"

/* The advisory lock orders nodes that start together. CREATE SCHEMA IF NOT EXISTS would need the
 * right to create schemas even if the schema exists. lock_timeout leaves autovacuum time to yield.
 */
static const char INSTALL_BEGIN[] =
    "begin isolation level read committed;"
    "set local statement_timeout = 0; set local lock_timeout = 0;"
    "set local standard_conforming_strings = on;"
    "select pg_advisory_xact_lock(1885893986);"
    "set local lock_timeout = '2s';"
    "do $install$ begin "
    "if not exists (select from pg_namespace where nspname = 'phub') then "
    "create schema phub; end if;"
    "if not " HAS_TABLE("batch") " then\n";
/* A user who does not own the functions of 0.3.0 goes on with them, in format 2. */
static const char INSTALL_FUNCTIONS[] = "end if; if not " HAS_CURRENT_FUNCTIONS " then begin\n";
static const char INSTALL_END[] =
    "exception when insufficient_privilege then end; end if; end $install$; commit";

static int install(lph_pg *pg) {
  ph_buf sql;
  ph_buf_init(&sql, &pg->env);
  ph_w_raw(&sql, INSTALL_BEGIN, strlen(INSTALL_BEGIN));
  ph_w_raw(&sql, lph_schema, strlen(lph_schema));
  ph_w_raw(&sql, INSTALL_FUNCTIONS, strlen(INSTALL_FUNCTIONS));
  ph_w_raw(&sql, lph_functions, strlen(lph_functions));
  ph_w_raw(&sql, INSTALL_END, sizeof INSTALL_END);
  int err = sql.oom ? lph_pg_fail(pg, PH_ENOMEM, "out of memory")
                    : lph_pg_command(pg, (const char *)ph_buf_at(&sql));
  ph_buf_deinit(&sql);
  return err;
}

static int select_numbers(lph_pg *pg, const char *sql, const lph_pg_parameters *p, int count,
                          int64_t *out) {
  PGresult *result;
  int err = lph_pg_run(pg, sql, p ? p : &(lph_pg_parameters){0}, count, &result);
  for (int i = 0; i < count && !err; i++) out[i] = lph_pq_number(result, 0, i);
  lph_pq.PQclear(result);
  return lph_pg_hard_error(pg, err);
}

static int check_server(lph_pg *pg) {
  char message[100];
  const char *encoding = lph_pq.PQparameterStatus(pg->conn, "server_encoding");
  snprintf(pg->encoding, sizeof pg->encoding, "%s", encoding ? encoding : "UTF8");
  int major = lph_pq.PQserverVersion(pg->conn) / 10000;
  if (major >= LPH_PG_OLDEST) return 0;
  snprintf(message, sizeof message, "phub needs PostgreSQL %d or later, and the server runs %d",
           LPH_PG_OLDEST, major);
  return lph_pg_fail(pg, PH_ESTORAGE, message);
}

static int read_format(lph_pg *pg) {
  char message[100];
  int err =
      select_numbers(pg, "select max(version)::bigint from phub.format", NULL, 1, &pg->format);
  if (err || (pg->format >= 1 && pg->format <= LPH_PG_FORMAT)) return err;
  snprintf(message, sizeof message,
           "the schema phub has format %lld, and this release reads formats 1 to %d",
           (long long)pg->format, LPH_PG_FORMAT);
  return lph_pg_fail(pg, pg->format > LPH_PG_FORMAT ? PH_ESTORAGENEWER : PH_EDAMAGED, message);
}

int lph_pg_set_up(lph_pg *pg) {
  enum { READS_COMMITTED, HAS_SCHEMA, IS_INSTALLED, FACTS };
  static const char survey[] = "select current_setting('default_transaction_isolation') like "
                               "'read %', " HAS_TABLE("format") ", " HAS_CURRENT_FUNCTIONS;
  int64_t facts[FACTS] = {0};
  int err = check_server(pg);
  if (err || (err = select_numbers(pg, survey, NULL, FACTS, facts))) return err;
  if (!facts[READS_COMMITTED])
    return lph_pg_fail(pg, PH_ESTORAGE,
                       "default_transaction_isolation must be read committed for this user");
  if (facts[HAS_SCHEMA] && (err = read_format(pg))) return err;
  if (facts[IS_INSTALLED] || (err = install(pg))) return err;
  if ((err = select_numbers(pg, survey, NULL, FACTS, facts))) return err;
  pg->has_old_functions = !facts[IS_INSTALLED];
  return read_format(pg);
}

/* A command is one message, so the server cannot be left waiting for its end with the locks. */
int lph_pg_convert(lph_pg *pg) {
  if (pg->format == LPH_PG_FORMAT || ph_now(&pg->env) < pg->convert_at) return 0;
  int err = lph_pg_command(pg, "select phub.convert()");
  pg->convert_at = ph_due(&pg->env, CONVERT_MS);
  return err ? err : read_format(pg);
}

int lph_pg_attach(lph_pg *pg, ph_key hub, bool *is_new) {
  lph_pg_parameters p = {0};
  int64_t row[3] = {0};
  lph_pg_add(&p, LPH_PG_BYTEA, hub);
  int err = select_numbers(pg, "select * from phub.attach($1)", &p, 3, row);
  if (err) return err;
  pg->identity = (uint64_t)row[0];
  *is_new = row[1] != 0;
  pg->place = (uint64_t)row[2];
  return 0;
}
