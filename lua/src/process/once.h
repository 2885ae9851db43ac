/* The scheduler's only way into the application layer, which implements `exactly_once` and
 * idempotency keys (doc/dev/once_protocol.md). That layer registers an lph_once_handler. In a build
 * without it, both features are refused. */
#ifndef LPH_ONCE_H
#define LPH_ONCE_H

#include "process/lsched.h"

#define LPH_KEYS_TIMER "\0phub.keys" /* the name of the timer that expires keys */

#define LPH_NO_APP "this build of phub has no exactly_once and no idempotency keys"

/* ---- The handler */

struct ph_hub;

typedef struct lph_once_handler {
  /* Pushes the dispatcher and its arguments in place of a callback, and returns their number.
   * `value` is the index of the request's value, or 0 if that has not been pushed. -1: the message
   * is ignored. */
  int (*push_dispatch)(lua_State *L, lph_task *t, int module, int state, int value);
  /* The same after the exit of a linked process has ended a callback. It takes t->stop, the reason.
   * Only after lph_once_begin. */
  int (*push_interruption)(lua_State *L, lph_task *t);
  /* A server that may become a child with `exactly_once` keeps the argument of `init`, which is at
   * idx, for a new state after its end. Never raises. PH_ENOMEM. Only if lph_ctx.has_once. */
  int (*keep_args)(lua_State *L, lph_proc *lp, int idx);
  /* Calls the function `name` of phub.app.once.effects.intercept with f, followed by the arguments.
   * As lph_wait. */
  int (*intercept)(lua_State *L, const char *name, lua_CFunction f);
  /* May add to the timeout on the top. The id of the called child is at the index `child`. */
  void (*explain_timeout)(lua_State *L, const struct ph_hub *h, int child);
} lph_once_handler;

extern const lph_once_handler *lph_once; /* never NULL */
/* At most once in an OS process, before its first context is made. */
void lph_once_register(const lph_once_handler *handler);
bool lph_once_is_registered(void);

/* ---- Messages to a server */

static inline lph_rare *lph_rare_of(const lph_proc *lp) {
  return lp->foreign ? PH_CONTAINER(lp->foreign, lph_rare, foreign) : NULL;
}

/* A table of this kind is a message of the protocol, which no callback of the user's sees. */
static inline bool lph_is_envelope(const lph_ctx *ctx, lua_State *L, int idx) {
  if (!lua_getmetatable(L, idx)) return false;
  bool is_envelope = lua_topointer(L, -1) == ctx->kinds[LPH_KIND_ENVELOPE];
  lua_pop(L, 1);
  return is_envelope;
}

bool lph_is_keys_timer(lph_ctx *ctx, lua_State *L, ph_msg *m);
/* True for the state that an ended child has saved, which is not for the module's callbacks. */
bool lph_is_ended_state(const lph_proc *lp, const ph_msg *m);
void lph_once_saved(lph_proc *lp, const void *state, size_t n); /* for lph_proc.has_records */
void lph_once_release(lph_proc *lp);

/* ---- Functions that a callback calls */

static inline bool lph_is_reader(const lph_ctx *ctx) {
  return lph_is_intercepted(ctx) && ctx->cur->proc->is_reader;
}

/* True if `next` and `table.sort` have to give the same results on every node. */
static inline bool lph_is_ordered(const lph_ctx *ctx) {
  if (!ctx->has_once || ctx->closing) return false;
  return lph_is_journalled(ctx) ? !ctx->cur->proc->old_values : lph_is_reader(ctx);
}

static inline int lph_intercept(lua_State *L, const char *name, lua_CFunction f) {
  return lph_once->intercept(L, name, f);
}

/* Lua's own `next`, whatever the global of that name is. */
int lph_unordered_next(lua_State *L);
/* A child with exactly_once is about to start on this node. */
void lph_once_begin(lph_ctx *ctx);

#endif
