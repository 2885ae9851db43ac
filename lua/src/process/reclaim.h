/* Returns memory to the system after a burst. A quiet node allocates too little to start Lua's
 * collector, and the allocators keep what has been freed. */
#ifndef LPH_RECLAIM_H
#define LPH_RECLAIM_H

#include "context/context.h"

/* Sets ctx->reclaim, unless the state has an allocator other than phub's. Raises for lack of
 * memory. */
void lph_reclaim_start(lph_ctx *ctx, lua_State *L);
/* After each step of the event loop, if ctx->reclaim is set. */
void lph_reclaim_check(lph_reclaim *r);
size_t lph_resident_kb(const lph_ctx *ctx); /* of this OS process; 0 if it cannot be read */

#endif
