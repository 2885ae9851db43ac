/* The text of a traceback, in the form of Lua 5.4's. */
#ifndef LPH_STACK_TEXT_H
#define LPH_STACK_TEXT_H

#include "lphub.h"

void lph_traceback(lua_State *L, lua_State *co, int level); /* of co, as a string [-0, +1] */
extern const luaL_Reg lph_stack_text_functions[];

#endif
