/* Finds the child that keeps most of Lua's memory alive.
 *
 * A child's own data are what nothing else refers to, and so what its end frees. They begin at its
 * state and its coroutines. Its mailbox does not count. Unlike process/size.c, this follows every
 * reference, so it takes longer than a full collection. */
#ifndef LPH_HOLDER_H
#define LPH_HOLDER_H

#include "process/lsched.h"

typedef struct lph_holder {
  ph_pid pid; /* 0: no child holds that much */
  size_t bytes;
} lph_holder;

/* The child with the most own data, if these are at least `least` bytes. The collector must rest
 * meanwhile. Raises for lack of memory. */
lph_holder lph_find_holder(lph_ctx *ctx, lua_State *L, size_t least);

#endif
