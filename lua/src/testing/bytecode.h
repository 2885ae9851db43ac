/* Compiles each Lua module once for all simulated nodes of a test program.
 *
 * A node always loads bytecode, also if it is the first to need a module. Compiling in the node
 * would move its objects, so a seed's run would depend on the tests before it.
 *
 * Each `require` still reads the file, so it sees every edit.
 *
 * The names of chunks are in the texts of errors, so they affect a run, and must not depend on a
 * directory. A module is named by its path below the entry of package.path, and any other file by
 * the last part of its path. Programs find their files by the field `source` of debug.getinfo,
 * which therefore still has the path. */
#ifndef LPH_TESTING_BYTECODE_H
#define LPH_TESTING_BYTECODE_H

#include <lua.h>

typedef struct lph_bytecode lph_bytecode;

/* The cache of the test's state, which owns it. Raises for lack of memory. [-0, +0] */
lph_bytecode *lph_bytecode_of(lua_State *L);
/* Makes `require` and `loadfile` use the cache in a node's new state. [-0, +0] */
void lph_bytecode_use(lph_bytecode *cache, lua_State *L);

#endif
