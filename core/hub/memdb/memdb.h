/* A database in memory, for simulated hubs: the counterpart of PostgreSQL behind
 * hub/host/database.h.
 *
 * Requests and replies take a seeded time. A request that has left its node is executed even if the
 * node has crashed or has given the request up by then. Nothing that was executed is ever lost. */
#ifndef PH_HUB_MEMDB_H
#define PH_HUB_MEMDB_H

#include "base/timer.h"
#include "hub/host/database.h"
#include "hub/host/hub.h"

enum { PH_MEMDB_HOSTS = 128, PH_MEMDB_BAD_ROWS = 16 };

typedef struct ph_memdb ph_memdb;

typedef enum ph_memdb_row {
  PH_MEMDB_HEALTHY,
  PH_MEMDB_LOCKED,    /* writes skip the row */
  PH_MEMDB_FAILING,   /* a request that writes the row is rejected */
  PH_MEMDB_UNSAVABLE, /* a request that saves its state is rejected */
  PH_MEMDB_UNREADABLE /* a request that finds or loads the child is rejected */
} ph_memdb_row;

typedef struct ph_memdb_faults {
  bool is_down;                /* requests fail at once */
  bool is_full;                /* writes fail with PH_EDISKFULL, unless they have no operations */
  bool is_cut[PH_MEMDB_HOSTS]; /* requests and replies of this host are lost */
  bool is_pooled;              /* no load follows a claim in its request */
  double unreliable; /* the share of requests that are lost, lose their reply, or arrive late */
  double warns;      /* the share of commits with a warning; a failover loses half of those */
  struct {
    uint64_t id_hash;
    ph_memdb_row condition;
  } rows[PH_MEMDB_BAD_ROWS];
} ph_memdb_faults;

/* For the child of this id in every hub. False: too many rows are bad already. */
bool ph_memdb_set_row(ph_memdb_faults *faults, ph_key id, ph_memdb_row condition);

/* `env` gives memory, and a clock that all hosts share. NULL: no memory */
ph_memdb *ph_memdb_new(const ph_env *env, uint64_t seed);
void ph_memdb_free(ph_memdb *db);                  /* after its connections; NULL is allowed */
ph_memdb_faults *ph_memdb_faults_of(ph_memdb *db); /* to be changed at once */

/* For the requests from now on: the time of one way (0: a seeded time), and what a write adds. */
void ph_memdb_delay(ph_memdb *db, uint64_t trip_ns, uint64_t commit_ns);

typedef struct ph_memdb_counts { /* of the requests that were sent */
  uint64_t commits, reads, operations, written_bytes;
} ph_memdb_counts;
ph_memdb_counts ph_memdb_counts_of(const ph_memdb *db);

bool ph_memdb_contains(const ph_memdb *db, ph_key text); /* in any state or record */

/* The identity of a hub in the database with this name. */
uint64_t ph_memdb_identity(ph_key name, ph_key hub);
/* Executes a request at once, with no faults but those of rows. PH_EMALFORMED, PH_EREFUSED. Aborts
 * if memory runs out. */
[[nodiscard]] int ph_memdb_execute(ph_memdb *db, uint64_t identity, ph_key request, ph_buf *reply);

/* A connection for a hub of that node. PH_ESTORAGE: the database is out of reach. PH_ENOMEM */
[[nodiscard]] int ph_memdb_connect(ph_memdb *db, int host, ph_node *node, ph_key name, ph_key hub,
                                   ph_database **out);

#endif
