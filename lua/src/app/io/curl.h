/* Outgoing HTTP for phub.http, on libcurl's multi interface.
 *
 * A client keeps libcurl's sockets and its timer in one epoll set. Nothing here waits:
 * lua/phub/app/http/exchange.lua waits for that set, and then has the client do what is due, for a
 * few milliseconds at most. A transfer is one request and its response: it follows no redirect. */
#ifndef LPH_CURL_H
#define LPH_CURL_H

#include "lphub.h"

void lph_open_curl(lph_ctx *ctx, lua_State *L);

#endif
