/* The ph_database of a hub. A thread of its own talks to PostgreSQL (postgres.h), so Lua waits for
 * the server only while the hub begins. Simulated nodes get the database of their cluster instead.
 */
#ifndef LPH_CLIENT_H
#define LPH_CLIENT_H

#include "arguments/arguments.h"
#include "hub/database.h"

/* Connects, and creates the schema if need be. 0, or 2 with nil, err pushed. */
int lph_client_open(lua_State *L, lph_ctx *ctx, const char *target, ph_key hub, ph_database **out);
/* The hub has begun with the database, and closes it when it ends. */
void lph_client_serves(ph_database *db, lph_hub *hub);
void lph_clients_ready(lph_ctx *ctx); /* requests may be over: their hubs are told */
/* nil, and the error of a connection: returns 2 */
int lph_client_refuse(lua_State *L, int err, const char *why);

extern const luaL_Reg lph_client_functions[]; /* direct.c */

#endif
