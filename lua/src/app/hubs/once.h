/* The primitives that lua/phub/app/once is built on: core.once_*. */
#ifndef LPH_HUBS_ONCE_H
#define LPH_HUBS_ONCE_H

#include "base/index.h"
#include "lphub.h"

void lph_once_open(lph_ctx *ctx, lua_State *L);
extern const luaL_Reg lph_record_functions[];  /* records.c */
extern const luaL_Reg lph_segment_functions[]; /* segments.c */
/* The child whose server has the pid at index 1. NULL: it has ended, or has lost its register. */
const struct ph_child *lph_once_child(lua_State *L);
/* As ph_hub_records for that server. Raises, and then the server saves nothing more. */
void lph_once_put(lua_State *L, ph_key changes);

#endif
