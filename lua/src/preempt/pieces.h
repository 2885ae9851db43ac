/* Long work of C functions that Lua calls, done in pieces.
 *
 * Preemption strikes between two instructions of Lua, so nothing stops a function of C. One whose
 * work grows with what it is given does it in pieces of less than a millisecond, and between two of
 * them other processes have their turn. Where Lua cannot yield, the pieces follow each other at
 * once. */
#ifndef LPH_PIECES_H
#define LPH_PIECES_H

#include "lphub.h"

enum { LPH_GO_ON = -1 };

typedef struct lph_pieces {
  /* Does the next piece, on the calling function's stack as the last one has left it. Returns
   * LPH_GO_ON, or the number of results once all is done. Between two pieces a hub may end and the
   * tables of the caller may change. */
  int (*piece)(lua_State *L, struct lph_pieces *p);
  /* The collector rests during each piece: no finaliser changes the hub that it looks at, and a
   * table that grows is not marked again and again. Then the stack must hold a value that is to be
   * closed, and closing it calls lph_pieces_end. */
  bool rests;
  bool stopped;
} lph_pieces;

/* An empty function of Lua: the hook of preemption strikes in it when it is armed. [-0, +1] */
void lph_push_pause(lua_State *L);
/* True for a frame of that function, which is a switch point. `ar` has the fields of "S". */
bool lph_is_pause(const lua_Debug *ar);
/* Does all pieces; its result must be the calling function's own. When the process is killed in
 * between, the function does not go on: its stack has to hold what frees the rest. */
int lph_in_pieces(lua_State *L, lph_pieces *p);
void lph_pieces_end(lua_State *L, lph_pieces *p);
/* Makes the metatable of that name, for userdata that such a stack holds: `close` frees it when it
 * is closed, or collected. */
void lph_closable(lua_State *L, const char *name, lua_CFunction close);

#endif
