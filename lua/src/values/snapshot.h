/* Copies the entries of a graph of tables, and later lists those that have changed.
 *
 * These are the two loops of lua/phub/app/once/replay/snapshots.lua, which run at each step over
 * the whole state. All copies share one flat list, so a table costs no allocation of its own. */
#ifndef LPH_SNAPSHOT_H
#define LPH_SNAPSHOT_H

#include "lphub.h"

void lph_open_snapshot(lph_ctx *ctx, lua_State *L);

#endif
