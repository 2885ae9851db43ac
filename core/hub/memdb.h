/* A database in memory, for simulated hubs: the counterpart of PostgreSQL behind hub/database.h.
 *
 * Requests and replies take a seeded time. A request that has left its node is executed even if the
 * node has crashed or has given the request up by then. Nothing that was executed is ever lost. */
#ifndef PH_HUB_MEMDB_H
#define PH_HUB_MEMDB_H

#include "base/timer.h"
#include "hub/database.h"
#include "hub/hub.h"

enum { PH_MEMDB_HOSTS = 128 };

typedef struct ph_memdb ph_memdb;

typedef struct ph_memdb_faults {
  bool is_down;                /* requests fail at once */
  bool is_full;                /* writes fail with PH_EDISKFULL, unless they have no operations */
  bool is_cut[PH_MEMDB_HOSTS]; /* requests and replies of this host are lost */
  double unreliable; /* the share of requests that are lost, lose their reply, or arrive late */
} ph_memdb_faults;

/* `env` gives memory, and a clock that all hosts share. NULL: no memory */
ph_memdb *ph_memdb_new(const ph_env *env, uint64_t seed);
void ph_memdb_free(ph_memdb *db);                  /* after its connections; NULL is allowed */
ph_memdb_faults *ph_memdb_faults_of(ph_memdb *db); /* to be changed at once */

/* The identity of a hub in the database with this name. */
uint64_t ph_memdb_identity(ph_key name, ph_key hub);
/* Executes a request at once, without faults. PH_EMALFORMED. Aborts if memory runs out. */
int ph_memdb_execute(ph_memdb *db, uint64_t identity, ph_key request, ph_buf *reply) PH_MUST_CHECK;

/* A connection for a hub of that node. PH_ESTORAGE: the database is out of reach. PH_ENOMEM */
int ph_memdb_connect(ph_memdb *db, int host, ph_node *node, ph_key name, ph_key hub,
                     ph_database **out) PH_MUST_CHECK;

#endif
