/* Nothing that a durable server sends overtakes the states of its earlier callbacks.
 *
 * While those states are not committed, operations that return at once (send, cast, publish, spawn)
 * leave an effect in the queue of the server's held replies, so all of them keep their order.
 * Operations that wait anyway (call, start, stop) wait for the commit first. Nothing waits for the
 * state of the running callback, or a call from that callback would deadlock. If the commit fails,
 * the effects are dropped and the instance is killed.
 *
 * Messages from a server to itself are not held: they end with the instance. */
#ifndef LPH_OUTBOX_H
#define LPH_OUTBOX_H

#include "hub/host/hub.h"
#include "process/lsched.h"

typedef struct lph_effect lph_effect;
/* Performs the effect if `committed`, and releases what the effect holds either way. It is called
 * from the core, so it must not run Lua. */
typedef void lph_effect_end(lph_effect *e, bool committed);

struct lph_effect { /* the first member of each kind of effect */
  ph_commit commit;
  lph_ctx *ctx;
  ph_pid server;
  size_t cost; /* its share of lph_rare.held_bytes */
  lph_effect_end *end;
};

/* True if the running code belongs to a durable server whose saved states are not all committed. */
static inline bool lph_must_hold(const lph_ctx *ctx) {
  const lph_proc *lp = ctx->cur->proc;
  return lp && lp->p && lp->p->saves && lp->module && lp->p->parent && !ph_hub_is_committed(lp->p);
}

/* The following need lph_must_hold. */

/* Queues a zeroed effect of `size` bytes, which keeps `payload` more bytes alive. The caller fills
 * it in. NULL: no memory. */
void *lph_hold(lph_ctx *ctx, size_t size, size_t payload, lph_effect_end *end);
/* Holds a message as ph_send or ph_send_named would send it, with their errors. */
[[nodiscard]] int lph_hold_message(lph_ctx *ctx, const lph_dest *to, ph_msg *m);
[[nodiscard]] int lph_hold_publication(lph_ctx *ctx, const char *topic, size_t len,
                                       const ph_buf *message);
/* Keeps a process that lph_spawn has just made from running. */
[[nodiscard]] int lph_hold_process(lph_ctx *ctx, lph_proc *spawned);
/* As lph_wait. k finds the result in its task's `err`, and `due` in its `user`. */
int lph_await_commit(lua_State *L, lph_ctx *ctx, uint64_t due, lua_KFunction k);

/* Calls f(L) now, or after the commit if lph_must_hold and the caller can wait. */
int lph_after_commit(lua_State *L, lua_CFunction f);
/* The same for an f that holds an effect: it waits only if too much is held already. `name` is for
 * lph_intercept. */
int lph_when_room(lua_State *L, const char *name, lua_CFunction f);
bool lph_has_held_effects(const lph_proc *lp);

#endif
