/* The binding of `phub backup` and `phub restore`: see doc/dev/backup_design.md. */
#ifndef LPH_BACKUP_H
#define LPH_BACKUP_H

#include "arguments/arguments.h"
#include "hub/host/backup.h"
#include "storage/postgres/postgres.h"

/* The id of hubs that only hold data and get no turn. A hub greets the nodes that the command is
 * connected to, and must not be taken for a member of their hub. */
#define LPH_OFFLINE_HUB "phub.offline"

extern const luaL_Reg lph_snapshot_functions[];      /* snapshot.c */
extern const luaL_Reg lph_backup_functions[];        /* backup.c */
extern const luaL_Reg lph_entries_functions[];       /* entries.c */
extern const luaL_Reg lph_segment_match_functions[]; /* segment_match.c */

/* A zeroed userdata with these methods [-0, +1] */
void *lph_push_object(lua_State *L, size_t size, const char *type, const luaL_Reg *methods);
int lph_raise_temporary_error(lua_State *L, int code); /* of SQLite, in a temporary file */

/* entries_bodies() -> bodies, in the directory of the last sorter. Its methods raise if the disk
 * fails. */
int lph_bodies_new(lua_State *L);
ph_bodies *lph_opt_bodies(lua_State *L, int arg); /* NULL for nil; raises */

/* The children of a backup. The Lua value is a string with all entries, or a function that returns
 * those of the next children, and nil at the end. */
typedef struct lph_batches {
  lua_State *L;
  int index; /* of that value */
  uint64_t identity;
  uint64_t count, starts; /* so far */
  char why[400];          /* what the function has raised */
} lph_batches;

/* Makes a hub without turns that has the next batch. 1: done, at least once; 0: there is no more.
 * `store` must outlive the hub, and needs no functions but those that the caller makes the hub use.
 */
[[nodiscard]] int lph_backup_load(lph_ctx *ctx, lph_batches *from, ph_store *store, ph_hub **out);
/* Executes a request of ph_hub_export. PH_ESTORAGEUSED: one of its children exists already. */
[[nodiscard]] int lph_pg_import(lph_pg *pg, ph_key request, ph_buf *reply);

#endif
