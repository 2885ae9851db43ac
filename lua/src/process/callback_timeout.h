/* callback_timeout: a gen_server crashes if one of its callbacks takes too long, waits included.
 * Only `init` has no limit.
 *
 * The server ends as by process.exit, so no pcall can catch that, and `terminate` runs. A timer
 * does this, so the callback has to wait or to be preempted first. */
#ifndef LPH_CALLBACK_TIMEOUT_H
#define LPH_CALLBACK_TIMEOUT_H

#include "process/once.h"

/* Timeouts are in ms. 0: none is given. UINT64_MAX: long callbacks are intended. */

/* That of the module at idx. Raises an argument error if it is invalid. */
uint64_t lph_module_timeout(lua_State *L, int idx);
uint64_t lph_timeout_of(const lph_proc *server);
/* For a server that has none yet. It also applies to a callback that is under way. PH_ENOMEM */
[[nodiscard]] int lph_timeout_set(lph_proc *server, uint64_t ms);
void lph_timeout_start(struct lph_timeout *timeout);
void lph_timeout_release(lph_proc *server);

/* The task of a server is about to handle a message, or to call `terminate`. */
static inline void lph_callback_begins(lph_task *t) {
  const lph_rare *rare = lph_rare_of(t->proc);
  t->callback_since = t->ctx->sys->began;
  if (rare && rare->timeout) lph_timeout_start(rare->timeout);
}

static inline void lph_callback_ends(lph_task *t) {
  t->callback_since = 0;
}

static inline bool lph_is_in_callback(const lph_task *t) {
  return t && t->callback_since;
}

#endif
