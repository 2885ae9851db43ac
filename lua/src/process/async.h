/* What the scheduler knows about the functions of future.async. Their rules are in
 * lua/phub/internal/async.lua.
 *
 * A worker is the process that runs such a function. Lua learns of the end of each worker and of
 * each owner of one, without a message. A wait for a future is recorded as a wait for its worker.
 * Only the waits of whole processes are recorded, as only these can be part of a deadlock. */
#ifndef LPH_ASYNC_H
#define LPH_ASYNC_H

#include "process/lsched.h"

typedef struct lph_awaited {
  const ph_pid *workers; /* some of which may have ended */
  uint32_t count;
  bool is_any; /* one result ends the wait */
} lph_awaited;

/* t has begun to wait for the worker, or the list of workers, at idx. Without memory the wait is
 * not recorded. [-0, +0] */
void lph_async_note_wait(lua_State *L, const lph_task *t, int idx, bool is_any);
/* The workers for which t waits now; none if it waits for something else. */
lph_awaited lph_async_awaited(const lph_task *t);
/* The task that has last begun to wait for this worker, if it cannot go on without it; or NULL. */
const lph_task *lph_async_awaiter(ph_sys *sys, ph_pid worker);
/* The outermost process that waits for t's process, at least until `due`; or that process. */
ph_pid lph_async_principal(const lph_task *t, uint64_t due);

/* The ph_msg.from of a call. Another node cannot see who waits for a worker, so its search for
 * deadlocks gets the process that is blocked by the call. */
static inline ph_pid lph_call_sender(const lph_task *t, bool is_remote, uint64_t due) {
  return is_remote ? lph_async_principal(t, due) : t->self;
}

/* The process of another node that waits for p, the guard of its node.async; or 0. */
ph_pid lph_async_client(const ph_proc *p);
/* Pushes the text for the circle that t has been part of while it awaited this worker, if there is
 * one. [-0, +(0|1)] */
bool lph_circle_push_text(lua_State *L, const lph_task *t, ph_pid worker);

bool lph_async_has_workers(const ph_proc *owner);
void lph_async_note_return(const ph_proc *p); /* its body has returned without an error */
void lph_async_note_exit(const ph_proc *p, const ph_bytes *reason); /* from ph_behaviour.ended */
void lph_open_async(lph_ctx *ctx, lua_State *L);

#endif
