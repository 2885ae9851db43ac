/* A connection to PostgreSQL that executes the requests of hub/database.h with schema.sql.
 *
 * libpq is loaded on first use. All functions block, and one thread at a time may use a connection.
 * Statements are unnamed and keep nothing in the server's session, so they pass through poolers in
 * transaction mode. `why` never contains a password. */
#ifndef LPH_POSTGRES_H
#define LPH_POSTGRES_H

#include "hub/database.h"

enum { LPH_PG_FORMAT = 1, LPH_PG_WHY = 600, LPH_PG_COLUMNS = 6 };

typedef struct lph_pg {
  ph_env env;
  char *target; /* the connection string */
  struct pg_conn *conn;
  int interrupt;            /* a descriptor: a wait fails when it can be read. -1: none */
  bool is_patient;          /* waits have no time limit */
  unsigned timeouts;        /* in a row; each one doubles the patience */
  uint64_t identity, place; /* of the hub, and of its database: see phub.attach */
  ph_buf columns[LPH_PG_COLUMNS];
  char why[LPH_PG_WHY]; /* of the last error */
} lph_pg;

/* PH_ECONFIG: libpq refuses the string. PH_ESTORAGE: libpq is missing. PH_ENOMEM. lph_pg_deinit
 * follows in any case. */
int lph_pg_init(lph_pg *pg, const char *target) PH_MUST_CHECK;
void lph_pg_deinit(lph_pg *pg);

/* The rest fails with PH_ESTORAGE, PH_EDISKFULL or PH_ENOMEM, and then drops the connection. */
int lph_pg_connect(lph_pg *pg) PH_MUST_CHECK; /* unless it is connected */
int lph_pg_set_up(lph_pg *pg) PH_MUST_CHECK;  /* creates the schema. Also PH_ESTORAGENEWER */
int lph_pg_attach(lph_pg *pg, ph_key hub, bool *is_new) PH_MUST_CHECK; /* sets `identity` */
int lph_pg_execute(lph_pg *pg, ph_key request, ph_buf *reply) PH_MUST_CHECK;
int lph_pg_command(lph_pg *pg, const char *sql) PH_MUST_CHECK; /* a constant, such as "begin" */

#endif
