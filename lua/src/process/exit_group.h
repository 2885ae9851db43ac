/* The Lua states of one OS process that handle shutdown signals. After a signal each of them
 * leaves, and only the last one ends the program.
 *
 * A state that the host drives with phub.turn goes on returning from it meanwhile, because the same
 * thread may turn the others. Any other state is closed, and its thread then waits.
 *
 * A state that cannot leave is not waited for: one that has had no turn for a while, and one whose
 * thread is the waiting one. */
#ifndef LPH_EXIT_GROUP_H
#define LPH_EXIT_GROUP_H

#include "context/context.h"

void lph_exit_group_join(lph_ctx *ctx);   /* the state handles signals, on the calling thread */
void lph_exit_group_quit(lph_ctx *ctx);   /* ... and no longer. One that has had a signal stays */
void lph_exit_group_remove(lph_ctx *ctx); /* the context ends */

void lph_exit_group_note_turn(lph_ctx *ctx); /* after a signal: the state's loop runs */
/* The state has left. false: it has to go on, and its loop is woken to ask again. */
bool lph_exit_group_may_close(lph_ctx *ctx);
void lph_exit_group_note_exit(lph_ctx *ctx); /* os.exit is about to close the state */
/* In lua_close, after that. Returns when the others have left, and only in one of the states. */
void lph_exit_group_wait(lph_ctx *ctx);

#endif
