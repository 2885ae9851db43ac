/* An index of the loaded modules, of which phub alone has hundreds. */
#ifndef LPH_LOADED_H
#define LPH_LOADED_H

#include "lphub.h"

/* Pushes a table that must not be changed. Its keys are package.loaded, the tables and functions in
 * it, and the functions in those tables. The value of a function is the key of its module. It is
 * made again when a module has been added or replaced, but not when one has gained a function.
 * [-0, +1] */
void lph_loaded_push(lua_State *L);

#endif
