/* The UTC offsets of time zones, for lua/phub/app/cron. GLib reads the system's tzdata.
 * The process's own time zone is neither read nor changed. */
#ifndef LPH_ZONES_H
#define LPH_ZONES_H

#include "lphub.h"

void lph_open_zones(lph_ctx *ctx, lua_State *L);

#endif
