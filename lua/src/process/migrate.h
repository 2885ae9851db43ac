/* state_version and migrate_state: a gen_server takes over a state that other code has left.
 *
 * Every state reaches an instance in a PH_C_ALTER or PH_C_MERGE message, whether it was saved, is
 * handed over in a move, or is merged. If its version is not the module's, the callback for that
 * message migrates it first, or fails. */
#ifndef LPH_MIGRATE_H
#define LPH_MIGRATE_H

#include "process/lsched.h"

/* The state_version of the module at idx. Raises an argument error if it is invalid. */
uint32_t lph_module_version(lua_State *L, int idx);
/* True if the message brings a state whose version is not that of the server's module. */
bool lph_needs_migration(const lph_proc *lp, const ph_msg *m);
bool lph_is_state_newer(const lph_proc *lp, const ph_msg *m); /* than the code of the server */
/* If t->request needs a callback that migrates its state, pushes that and returns true. The
 * callback has the arguments and the result of alter_handover_state, which it calls if the module
 * has it. */
bool lph_push_migration(lua_State *L, lph_task *t);

#endif
