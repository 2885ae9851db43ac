/* Copies a hub from directories or from a backup, to PostgreSQL or to a backup. */
#ifndef LPH_IMPORT_H
#define LPH_IMPORT_H

#include "lphub.h"

/* storage_import(folder, connection string) -> the hub's id, and how many children and states it
 * has; or nil, err. It blocks. */
int lph_storage_import(lua_State *L);
/* storage_export(fn, folder...) -> the same. Calls fn(entries) for each part of a backup, as long
 * as fn returns true. Opens the folders themselves, which changes them. */
int lph_storage_export(lua_State *L);
/* snapshots_export(fn, omit, left_out, folder...) -> the same and the cluster's id, for copies of
 * snapshots; see ph_export. omit(id) returns true. If one of them cannot be read, its number
 * follows the error, and fn has not been called. */
int lph_snapshots_export(lua_State *L);
/* backup_import(batches, hub id, target[, bodies[, sql]]) -> as storage_import; see lph_batches.
 * `target` is a connection string, and `sql` then precedes the commit. Or it is a function that
 * gets each request for the database instead, with its stubs, and returns true. */
int lph_backup_import(lua_State *L);
/* backup_mark(connection string, hub id, is_set) -> whether it has added a mark; or nil, err. See
 * lph_pg_mark. It blocks. */
int lph_backup_mark(lua_State *L);

#endif
