/* The ph_database of a hub. A thread of its own talks to PostgreSQL (postgres.h). Simulated nodes
 * get the database of their cluster instead. */
#ifndef LPH_CLIENT_H
#define LPH_CLIENT_H

#include "arguments/arguments.h"
#include "hub/host/database.h"

/* client_open(target, hub_id) -> a client that connects and creates the schema if need be; nothing
 * if the node is simulated or has that hub. client_connects(client) -> whether it still does. */
int lph_opening_new(lua_State *L);
int lph_opening_connects(lua_State *L);
typedef struct lph_opening lph_opening;
lph_opening *lph_opening_at(lua_State *L, int idx); /* NULL: it is none */
/* Takes that client, or a new one if it is NULL, and blocks until it has connected. 0, or 2 with
 * nil, err pushed. */
int lph_client_open(lua_State *L, lph_ctx *ctx, lph_opening *opening, const char *target,
                    ph_key hub, ph_database **out);
/* The hub has begun with the database, and closes it when it ends. */
void lph_client_serves(ph_database *db, lph_hub *hub);
void lph_clients_ready(lph_ctx *ctx); /* requests may be over: their hubs are told */
/* For a second connection: the string, and the arguments of phub.verify. `place` may change while
 * the hub runs. False: the hub has no real database. */
bool lph_client_address(const lph_hub *hub, const char **target, uint64_t *hub_id, uint64_t *place);
const char *lph_client_encoding(const lph_hub *hub); /* NULL: the hub has no real database */
/* nil, and the error of a connection: returns 2 */
int lph_client_refuse(lua_State *L, int err, const char *why);

extern const luaL_Reg lph_client_functions[]; /* direct.c */

#endif
