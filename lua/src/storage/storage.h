/* The `storage` of a hub: its ph_store. A thread of its own writes to the database (database.h), so
 * Lua waits for the disk only while the hub begins and ends. Simulated nodes have no such thread.
 */
#ifndef LPH_STORAGE_H
#define LPH_STORAGE_H

#include "arguments/arguments.h"
#include "storage/sqlite/database.h"

typedef struct lph_storage lph_storage;

lph_storage *lph_storage_new(lph_ctx *ctx, bool always); /* NULL: no memory */
/* Before the opening, for a hub that is to run: see ph_store.repairs and lph_db_open_salvaged. */
void lph_storage_allow_repairs(lph_storage *s, lph_repair_options options);
[[nodiscard]] int lph_storage_open(lph_storage *s, const char *path, const char *hub, size_t n);
ph_key lph_storage_hub(const lph_storage *s);      /* of one that was opened with the hub NULL */
const char *lph_storage_why(const lph_storage *s); /* it could not be opened or read */
const char *lph_storage_path(const lph_storage *s);
void lph_storage_mark_snapshot(lph_storage *s); /* It is only read: see ph_store.is_snapshot. */
ph_store *lph_storage_store(lph_storage *s);

typedef struct lph_storage_reader { /* another connection, which must not outlive the storage's lock
                                     */
  ph_list link;
  void (*close)(struct lph_storage_reader *reader); /* removes the link */
} lph_storage_reader;

void lph_storage_add_reader(lph_storage *s, lph_storage_reader *reader);

/* The hub has begun with it, and closes it when it ends. */
void lph_storage_serves(lph_storage *s, lph_hub *hub);
void lph_storage_close(lph_storage *s); /* and frees it; NULL is allowed */
/* nil, and the error with which it could not be opened or read: returns 2 */
int lph_storage_refuse(lua_State *L, ph_store *store, int err);
void lph_storages_ready(lph_ctx *ctx); /* writes may be over: their hubs are told */

extern const luaL_Reg lph_storage_functions[];

#endif
