/* Uncaught errors in Lua: how they are logged, and the reason that a process
 * ends with. */
#ifndef FAILURE_H
#define FAILURE_H

#include "lphub.h"

/* Of a table of lph_failure. An error that ends a process is logged at the level error, unless some
 * call returns or raises it (`received`): then at info. */
void lph_log_error(lph_ctx *ctx, lua_State *L, int idx, ph_pid pid, bool received);
/* the reason for the error on the top of a coroutine that died outside its body's pcall; owned */
ph_bytes *lph_dead_reason(lph_task *t, int status);
/* the reason for the table of lph_failure at the top of L, which is logged for pid; owned */
ph_bytes *lph_error_reason(lph_ctx *ctx, lua_State *L, ph_pid pid, bool received);
/* the same for one at idx, without a log; NULL and *err. A message that cannot travel after all is
 * replaced by its text. */
ph_bytes *lph_error_pack(lph_ctx *ctx, lua_State *L, int idx, int *err);
/* A reason as one line for the log: of an error its message and traceback. */
void lph_reason_text(lua_State *L, int idx, char *out, size_t size);
/* The child that this process is, or that has started it; NULL: there is none. */
const ph_proc *lph_supervised_ancestor(lph_ctx *ctx, ph_pid pid);
/* "process <one@host.12> (child a of hub h)"; one that a child has started is named with that */
enum { LPH_PROCESS_TEXT = 2 * PH_PROC_TEXT };
void lph_process_text(lph_ctx *ctx, ph_pid pid, char out[LPH_PROCESS_TEXT]);
/* where the function at idx is defined, as "file.lua:12" */
enum { LPH_PLACE = LUA_IDSIZE + 16 };
void lph_place(lua_State *L, int idx, char out[LPH_PLACE]);

#endif
