/* The binding of the application layer. Outside that layer only core.c includes this header, and
 * only if the folder exists (LPH_HAS_APP). */
#ifndef LPH_APP_H
#define LPH_APP_H

#include "process/once.h"

/* Pushes a table of the functions that only the application layer calls, and replaces the globals
 * `pairs` and `next`, and `table.sort` [-0, +1]. */
void lph_app_open(lph_ctx *ctx, lua_State *L);

extern const lph_once_handler lph_app_handler; /* handler.c */
extern const luaL_Reg lph_row_functions[];     /* rows.c */

#endif
