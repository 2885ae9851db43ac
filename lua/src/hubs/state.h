/* Saved states for the command `phub state`: the functions behind phub/hub/states.lua and
 * phub/command/state/json.lua.
 *
 * States travel packed, as the register has them, so nodes unpack nothing for a read. A revision is
 * a hash of a state and its version, which does not depend on the order of keys. */
#ifndef LPH_HUBS_STATE_H
#define LPH_HUBS_STATE_H

#include "lphub.h"

void lph_open_state(lph_ctx *ctx, lua_State *L);

#endif
