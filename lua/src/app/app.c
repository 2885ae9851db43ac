#include "app/app.h"

#include "app/find/find.h"
#include "app/gateway/gateway.h"
#include "app/hubs/once.h"
#include "app/io/curl.h"
#include "app/io/http_text.h"
#include "app/io/sql_connection.h"

void lph_app_open(lph_ctx *ctx, lua_State *L) {
  lua_newtable(L);
  lph_once_open(ctx, L);
  lph_setfuncs(ctx, L, lph_row_functions);
  lph_open_find(ctx, L);
  lph_open_curl(ctx, L);
  lph_setfuncs(ctx, L, lph_http_text_functions);
  lph_open_sql_connection(ctx, L);
  lph_open_gateway(ctx, L);
}
