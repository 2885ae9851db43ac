/* A connection to PostgreSQL that executes the requests of hub/host/database.h with schema.sql.
 *
 * All functions block, and one thread at a time may use a connection. Statements are unnamed and
 * keep nothing in the server's session, so they pass through poolers in transaction mode. `why`
 * never contains a password.
 *
 * libpq.c connects, statement.c runs statements, patience.c decides how long to wait for them,
 * setup.c creates the schema, and postgres.c translates requests. */
#ifndef LPH_POSTGRES_H
#define LPH_POSTGRES_H

#include "hub/host/database.h"

enum {
  LPH_PG_FORMAT = PH_DB_LABELS_FORMAT,
  LPH_PG_OLDEST = 14,
  LPH_PG_WHY = PH_DB_WHY,
  LPH_PG_COLUMNS = 6
};

#define LPH_PG_HAS_HUB "the database has a hub of this id already"

/* Every long operation begins with this statement, which takes a snapshot. Older servers lack some
 * of the settings. `is_local` is SQL: whether they return at the end of the transaction. */
#define LPH_PG_LIFT_TIMEOUTS(is_local)                                                             \
  "select set_config(name, '0', " is_local                                                         \
  ") from pg_settings where name in ('statement_timeout', "                                        \
  "'lock_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout')"
#define LPH_PG_WITHOUT_TIMEOUTS LPH_PG_LIFT_TIMEOUTS("true") ";"

typedef struct lph_pg {
  ph_env env;
  char *target; /* the connection string */
  struct pg_conn *conn;
  int interrupt;         /* a descriptor: a wait fails when it can be read. -1: none */
  bool is_patient;       /* waits have no time limit */
  int connect_seconds;   /* the default of connect_timeout */
  const char *keepalive; /* optional: that of keepalives_idle and keepalives_interval */
  /* Optional: reports on a slow statement, like ph_hub_database_waits. */
  void (*waits)(struct lph_pg *pg, const char *obstacle);
  /* Optional: gets the outcomes of a write that creates a row, like ph_hub_database_previewed. */
  void (*previews)(struct lph_pg *pg, ph_key outcomes);
  uint64_t identity, place; /* of the hub, and of its database: see phub.attach */
  char encoding[16];        /* of the database; set by lph_pg_set_up */
  char why[LPH_PG_WHY];     /* of the last error */

  char tag[32];         /* a comment that marks this client's statements in pg_stat_activity */
  unsigned timeouts;    /* in a row; each one doubles the patience */
  int abandoned;        /* the backend of a connection that was dropped during a statement, or 0 */
  bool is_unreplicated; /* the server has stopped waiting for its standby */
  bool has_notice;      /* set by each notice */
  bool is_promoted;     /* a pooler still announces the server as a standby */
  int probed_pid;       /* PQbackendPID of the connection for which `is_pooled` was found out */
  bool is_pooled;       /* statements run in a backend with another pid */
  int64_t format;
  ph_buf columns[LPH_PG_COLUMNS];
  ph_buf load_columns[LPH_PG_COLUMNS]; /* of the loads that follow a write */
  ph_buf load_ops;                     /* uint32_t: the number of each one's claim */
} lph_pg;

/* PH_ECONFIG: libpq refuses the string. PH_ENOMEM. lph_pg_deinit follows in any case. */
[[nodiscard]] int lph_pg_init(lph_pg *pg, const char *target);
void lph_pg_deinit(lph_pg *pg);

/* The rest fails with PH_ESTORAGE, PH_EDISKFULL or PH_ENOMEM, and may then need a new connection.
 */
[[nodiscard]] int lph_pg_connect(lph_pg *pg); /* unless it is connected */
[[nodiscard]] int lph_pg_set_up(lph_pg *pg);  /* creates the schema. Also PH_ESTORAGENEWER */
/* Sets `identity`. PH_ESTORAGEUSED: the hub is marked. */
[[nodiscard]] int lph_pg_attach(lph_pg *pg, ph_key hub, bool *is_new);
/* The mark of an unfinished restore. PH_ESTORAGEUSED: the database has the hub already. */
[[nodiscard]] int lph_pg_mark(lph_pg *pg, ph_key hub, bool *is_new);
[[nodiscard]] int lph_pg_unmark(lph_pg *pg, ph_key hub);
/* Also PH_EREFUSED: see ph_hub_database_replied. Updates `place`. */
[[nodiscard]] int lph_pg_execute(lph_pg *pg, ph_key request, ph_buf *reply);
[[nodiscard]] int lph_pg_command(lph_pg *pg, const char *sql); /* a constant, such as "begin" */

typedef struct lph_pg_statement {
  const char *sql;
  int count;
  const char *const *values; /* as text; NULL is null */
} lph_pg_statement;

enum { LPH_PG_ROW = 16 }; /* the most columns that a query may return */
/* The columns are in binary format; p is NULL for null. */
typedef void lph_pg_row_fn(void *ctx, size_t statement, const ph_key *columns, int count);
/* Sends the statements at once, as one transaction whose text is UTF-8. A single statement runs
 * outside a transaction block. `row` may be NULL. */
[[nodiscard]] int lph_pg_query(lph_pg *pg, const lph_pg_statement *list, size_t n,
                               lph_pg_row_fn *row, void *ctx);

#endif
