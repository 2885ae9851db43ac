#include "app/gateway/gateway.h"

#include "app/gateway/public_key.h"

void lph_open_gateway(lph_ctx *ctx, lua_State *L) {
  static const luaL_Reg functions[] = {
      {"public_key", lph_public_key}, {"verify_signature", lph_verify_signature}, {NULL, NULL}};
  lph_setfuncs(ctx, L, functions);
  lph_setfuncs(ctx, L, lph_fingerprint_functions);
  lph_setfuncs(ctx, L, lph_frame_functions);
  lph_setfuncs(ctx, L, lph_poll_set_functions);
  lph_setfuncs(ctx, L, lph_target_functions);
}
