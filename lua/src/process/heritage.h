/* What a process passes on to the processes that it starts: see lua/phub/internal/senders.lua. */
#ifndef LPH_HERITAGE_H
#define LPH_HERITAGE_H

#include "process/lsched.h"

/* The running process starts `child`. 0 stands for a server or a supervisor, which inherits
 * nothing. False if memory has run out. [-0, +0] */
bool lph_bequeath(lua_State *L, lph_ctx *ctx, ph_pid child);

#endif
