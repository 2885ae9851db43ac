/* The tables of the simulated database, and the operations of hub/host/database.h on them. They
 * mirror core/storage/postgres/sql, and spec/hub/database_contract_spec.lua compares the two. */
#ifndef PH_HUB_MEMDB_TABLES_H
#define PH_HUB_MEMDB_TABLES_H

#include "hub/memdb/memdb.h"

typedef struct ph_memdb_tables {
  const ph_env *env;
  const ph_memdb_faults *faults;
  ph_list sessions;
  ph_list entries; /* one for each hub and child id that was ever written */
  ph_index by_id;  /* the same */
} ph_memdb_tables;

void ph__memdb_tables_init(ph_memdb_tables *t, const ph_env *env);
void ph__memdb_tables_deinit(ph_memdb_tables *t);
bool ph__memdb_contains(const ph_memdb_tables *t, ph_key text);
/* Writes outcomes: CREATED for each PH_DB_TAKE whose row is missing now, and NO for the others.
 * False if there is no such operation. */
bool ph__memdb_preview(ph_memdb_tables *t, uint64_t hub, ph_key request, ph_buf *outcomes);
[[nodiscard]] int ph__memdb_execute(ph_memdb_tables *t, uint64_t hub, ph_key request,
                                    ph_buf *reply);

#endif
