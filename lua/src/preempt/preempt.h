/* Tasks, and how the coroutines in them are resumed, preempted and closed. */
#ifndef LPH_PREEMPT_H
#define LPH_PREEMPT_H

#include "preempt/suspended.h"
#include "preempt/task_state.h"
#include "values/values.h"

/* task.c */
lph_task *lph_task_get(lph_ctx *ctx, lph_kind kind); /* with a fresh coroutine; NULL: no memory */
void lph_task_put(lph_task *t, bool clean);          /* clean: its coroutine may be used again */
void lph_task_clear(lph_task *t);                    /* what its last wait left */
/* Why the coroutine of a task has come back to the scheduler. */
typedef enum lph_why {
  LPH_WAITS,
  LPH_GIVES_WAY, /* it was preempted, or a coroutine of phub's has made a bare yield */
  LPH_YIELDS,    /* a coroutine of the user's has yielded values of its own */
  LPH_EXITS,     /* it has yielded, and must not go on: its process ends, or it was abandoned */
  LPH_RETURNS,
  LPH_DIES /* of an error that nothing has caught */
} lph_why;

typedef struct lph_outcome {
  uint16_t why;
  uint16_t status; /* of lua_resume */
  int count;       /* YIELDS, RETURNS: the values on its stack */
} lph_outcome;

/* The one place where phub resumes a coroutine, with t->nargs arguments. Never raises. */
lph_outcome lph_resume(lph_task *t, lua_State *from);
/* Does co belong to a task, and does the program know it? */
bool lph_is_task(const lph_ctx *ctx, lua_State *co);
void lph_open_task(lph_ctx *ctx, lua_State *L);
void lph_close(lph_task *t); /* ends its coroutine where it stands; <close> variables run */
/* The program is about to close the coroutine of t, and then calls lph_task_put. */
void lph_begin_close(lph_task *t);
bool lph_exiting(lph_ctx *ctx); /* what runs now has to end */
/* ... and gives way to the scheduler; where it cannot it raises, which no pcall keeps (coroutine.c)
 */
int lph_yield_exit(lua_State *L);
lua_State *lph_resumer(lph_ctx *ctx); /* `from` of a resume out of the loop */
ph_list *lph_foreign(lph_ctx *ctx,
                     lph_proc *lp); /* lp->foreign, made if need be; NULL: no memory */

/* preempt.c: levels are entered and left in pairs, around lua_resume and closes of coroutines */
void lph_preempt_start(lph_ctx *ctx);
void lph_task_enter(lph_task *t, lph_level *v, bool fixed);
void lph_task_leave(lph_task *t, lph_level *v); /* sets t->stopped if it was preempted */
void lph_task_thaw(lph_task *t); /* what was stopped with it goes on, or never will */
/* Releases a preempted FOREIGN task, whose coroutine L is about to resume. */
void lph_take_over(lph_task *t, const lua_State *L);
void lph_level_enter(lph_ctx *ctx, lph_level *v, lua_State *L, lua_State *from);
/* After lph_level_enter for a resume: v continues its resumer's search for a switch point. */
void lph_level_inherit_search(lph_ctx *ctx, lph_level *v);
/* true: it was preempted, or waits with what has resumed it (v->waits): that yields too, and
 * resumes it again */
bool lph_level_leave(lph_ctx *ctx, lph_level *v);
void lph_lose_slice(lph_ctx *ctx, lua_State *L); /* what runs in L gives way soon, if it can */
/* The same for whatever runs now. As safe as the handler of a signal, so also for the allocator. */
void lph_interrupt(lph_ctx *ctx);
/* The task that runs now is not preempted before it waits, but held to unyieldable_timeout. */
void lph_keep_slice(lph_ctx *ctx);
bool lph_has_code(lua_State *L, int idx, int err); /* is it an error of phub's with that code? */
/* What runs now does so for others, whose slices do not count for it: between these two it has
 * none.
 */
int lph_slice_rest(lph_ctx *ctx);
void lph_slice_again(lph_ctx *ctx, int slices);
/* Is the value at `idx` the error of preemption? Then the table at `t`, as lph_failure makes it,
 * says so at [LPH_UNYIELDABLE]. May raise. */
enum { LPH_UNYIELDABLE = -1 };
void lph_mark_unyieldable(lua_State *L, int idx, int t);
void lph_on_hook(lua_State *L, lua_Debug *ar); /* phub's own hook */
/* phub's hook makes room for the user's in L, until lph_hook_back. The level of L, or NULL. */
lph_level *lph_hook_aside(lph_ctx *ctx, lua_State *L);
void lph_hook_back(lph_ctx *ctx, lph_level *v);
/* A call of process.undisturbed in L is over: it gives way soon if it should have before. */
void lph_undisturbed_over(lph_ctx *ctx, lua_State *L);
/* After a call into Lua that could not yield. True if the time slice is over and L can give way,
 * which it then does at its next switch point. */
bool lph_preempt_again(lph_ctx *ctx, lua_State *L);
/* Does the program let what runs in v give way, and can it? */
bool lph_may_stop(lph_ctx *ctx, const lph_level *v);
void lph_open_preempt(lph_ctx *ctx, lua_State *L);

/* traceback.c */
/* The message handler of phub's own protected calls. It returns the error as it is, as programs may
 * see that, and keeps the traceback for lph_failure. */
int lph_msgh(lua_State *L);
/* Such a call of L has failed with that status: the error on the top becomes { "error", message,
 * traceback, [0] = error }; the message is the error itself where that can travel, else its text. A
 * lack of memory stays the string that Lua made of it. Never raises. [-1, +1] */
void lph_failure(lua_State *L, int status);
/* text on one line: a traceback's lines become "a <- b" */
void lph_one_line(char *out, size_t size, const char *text);
void lph_make_failure(lua_State *L); /* an error and its traceback become such a table [-2, +1] */
/* Logs such a table. `process` names the process that it has ended; NULL: a callback has failed. */
void lph_log_failure(lph_ctx *ctx, lua_State *L, int idx, int level, const char *process);

/* userhook.c */
[[nodiscard]] int lph_hook_copy(lph_ctx *ctx, lua_State *from, lua_State *to); /* PH_ENOMEM */
/* the count hook that phub's stands in for in co, or NULL */
lph_userhook *lph_hook_counted(lph_ctx *ctx, lua_State *co);
/* phub's hook takes the place of the one in co, which has a count; raises */
lph_userhook *lph_hook_stand_in(lua_State *L, lua_State *co);
bool lph_hook_counts(lph_userhook *h); /* a step is over: is the count full? */
/* the next step, of at most `most` instructions (0: any number), with `mask` besides the user's */
void lph_hook_step(lph_userhook *h, lua_State *co, int most, int mask);
void lph_open_userhook(lph_ctx *ctx, lua_State *L);

/* undisturbed.c */
bool lph_undisturbed(lph_ctx *ctx, lua_State *co); /* is co inside process.undisturbed? */
void lph_open_undisturbed(lph_ctx *ctx, lua_State *L);

/* close.c */
int lph_closethread(lua_State *co, lua_State *from);
/* Closes the coroutines that have stopped with co, innermost first, and then co. Logs the errors of
 * the inner ones. */
int lph_close_chain(lph_ctx *ctx, lua_State *co, lua_State *from);
/* The same for phub's own reasons, so it also logs an error of co's <close> variables. Returns
 * false if co must not be used again. */
bool lph_close_and_log(lph_ctx *ctx, lua_State *co, lua_State *from);

/* coroutine.c */
/* L has resumed another coroutine in that manner. Does it wait with that one, as a whole? So it
 * does where a generic `for` asks the other one for values, and with those that process.wrap makes.
 */
bool lph_waits_along(lua_State *L, lph_manner manner);
int lph_wrap(lua_State *L); /* process.wrap */
/* What co, which has yielded, was resuming when it did; or NULL. */
lua_State *lph_resumed_by(lua_State *co);
/* The same if co may be a thread of another library's loop, which yields inside its `pause`. */
lua_State *lph_resumed_by_thread(lua_State *co);
bool lph_is_xpcall(lua_CFunction f);
void lph_open_coroutine(lph_ctx *ctx, lua_State *L);

#endif
