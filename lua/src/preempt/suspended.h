/* What a coroutine is to phub while Lua calls it suspended. It may wait in phub, be preempted, or
 * belong to a caller that waits with it. Marks on the top of its stack tell these cases apart.
 *
 * The frame in which a coroutine of the user's waits refers to its task by a *ticket*, never by a
 * bare pointer. The ticket becomes void when the task ends first, so no later resume can reach a
 * task that was freed. It is a light userdata if the task anchors that very coroutine, and
 * otherwise a guard (process/guard.c). */
#ifndef LPH_SUSPENDED_H
#define LPH_SUSPENDED_H

#include "context/context.h"

typedef enum lph_suspension {
  LPH_CO_YIELDED,  /* by the program's own yield */
  LPH_CO_WAITS,    /* it has yielded phub.future.waiting */
  LPH_CO_IN_USE,   /* it is a task's own, or its caller waits with it: "normal" to the program */
  LPH_CO_EXITED,   /* it has ended its process: "dead" to the program */
  LPH_CO_PREEMPTED /* it, or a coroutine that it has resumed */
} lph_suspension;

lph_suspension lph_suspension_of(const lph_ctx *ctx, lua_State *co); /* its status is LUA_YIELD */
bool lph_is_preempted(const lph_ctx *ctx, lua_State *co);
bool lph_is_active(lua_State *co); /* it runs, or has resumed a coroutine that runs */
lua_CFunction lph_innermost_function(lua_State *co); /* NULL: it is not a C function */

void lph_mark_in_use(lua_State *co);
void lph_unmark_in_use(lua_State *co);
void lph_mark_exited(lua_State *co);
/* Yields from L, the coroutine of a FOREIGN task, to whoever has resumed that; then k goes on, with
 * a mark on the top of the stack unless the coroutine is a thread of some loop. */
int lph_yield_waiting(lua_State *L, const lph_task *t, lua_KContext ctx, lua_KFunction k);

#define LPH_GUARD "phub.guard"                    /* the metatable of guards */
lph_task *lph_ticket_task(lua_State *L, int idx); /* NULL: the ticket is void */
void lph_void_ticket(lph_task *t);
void lph_wake_joiner(lph_task *t);
/* The FOREIGN task of a coroutine that has yielded phub.future.waiting, or NULL. */
lph_task *lph_waiting_task(lua_State *co);
/* The FOREIGN task of the current process that was preempted in co after a wait, or NULL. */
lph_task *lph_preempted_task(const lph_ctx *ctx, const lua_State *co);

#endif
