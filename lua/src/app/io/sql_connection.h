/* The connections of phub.sql: libpq in pipeline mode. No function blocks, and
 * lua/phub/app/sql/connection.lua does the waiting.
 *
 * A short-lived thread establishes each connection, because libpq's nonblocking form still blocks
 * on name servers, and never gives up a silent host for the next one. */
#ifndef LPH_SQL_CONNECTION_H
#define LPH_SQL_CONNECTION_H

#include "lphub.h"

void lph_open_sql_connection(lph_ctx *ctx, lua_State *L);

#endif
