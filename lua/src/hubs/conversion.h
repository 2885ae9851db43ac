/* The binding's part of hub/host/conversion.h. lua/phub/hub/conversion.lua has the requests. */
#ifndef LPH_HUBS_CONVERSION_H
#define LPH_HUBS_CONVERSION_H

#include "hubs/hubs.h"

/* Pushes the function that waits until a child is durable: (hub id, id, ms) -> true, or nil and an
 * error. Raises [-0, +1]. */
void lph_push_conversion(lua_State *L);
/* ph_hub_host.convert */
void lph_convert_in_background(void *ctx, ph_hub *h, const char *id, size_t len);

extern const luaL_Reg lph_conversion_functions[];

#endif
