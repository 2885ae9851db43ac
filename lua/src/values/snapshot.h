/* Copies the entries of a graph of tables, and later lists those that have changed.
 *
 * These are the two loops of lua/phub/app/once/replay/snapshots.lua, which run at each step over
 * the whole state. The copy is a flat array in C, in which an object is its address. Lua lists
 * keep those objects alive, so an equal address means the same object.
 *
 * A comparison takes half the time of a copy. So a snapshot that is used again keeps the copy of
 * each table that has not changed. */
#ifndef LPH_SNAPSHOT_H
#define LPH_SNAPSHOT_H

#include "lphub.h"

void lph_open_snapshot(lph_ctx *ctx, lua_State *L);

#endif
