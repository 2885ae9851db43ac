/* The binding of `phub backup` and `phub restore`: see doc/dev/backup_design.md. */
#ifndef LPH_BACKUP_H
#define LPH_BACKUP_H

#include "arguments/arguments.h"
#include "storage/postgres.h"

/* The id of hubs that only hold data and get no turn. A hub greets the nodes that the command is
 * connected to, and must not be taken for a member of their hub. */
#define LPH_OFFLINE_HUB "phub.offline"

extern const luaL_Reg lph_snapshot_functions[]; /* snapshot.c */
extern const luaL_Reg lph_backup_functions[];   /* backup.c */

/* Makes a hub without turns that has the children of a backup. `store` must outlive the hub, and
 * needs no functions but those that the caller makes the hub use. */
int lph_backup_load(lph_ctx *ctx, ph_key entries, uint64_t identity, ph_store *store,
                    ph_hub **out) PH_MUST_CHECK;
/* Executes a request of ph_hub_export. PH_ESTORAGEUSED: one of its children exists already. */
int lph_pg_import(lph_pg *pg, ph_key request, ph_buf *reply) PH_MUST_CHECK;

#endif
