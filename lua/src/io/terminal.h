/* The terminal of `phub shell`. */
#ifndef LPH_IO_TERMINAL_H
#define LPH_IO_TERMINAL_H

#include "lphub.h"

extern const luaL_Reg lph_terminal_functions[];

#endif
