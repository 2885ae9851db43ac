/* This OS process as a node: its connections, its log, and what it reports about itself. */
#ifndef LPH_NODE_H
#define LPH_NODE_H

#include "hub/reports/rejections.h"
#include "process/lsched.h"

/* node.c, ask.c */
void lph_open_node(lph_ctx *ctx, lua_State *L);
void lph_open_ask(lph_ctx *ctx, lua_State *L);

/* status.c; s may be NULL */
void lph_open_status(lph_ctx *ctx, lua_State *L);
void lph_status_ready(lph_status *s); /* there may be requests */
void lph_status_free(lph_status *s);

/* inspect.c, notify.c, processes.c */
extern const luaL_Reg lph_rejection_functions[], lph_trial_functions[];
/* rejections.c. Sets the fields `fault`, `example` and `reason` of the table on the top. */
void lph_set_rejection(lua_State *L, const ph_rejection *x);
extern const luaL_Reg lph_inspect_functions[], lph_notify_functions[], lph_processes_functions[];

/* troubles.c */
extern const luaL_Reg lph_trouble_functions[];

/* log.c */
void lph_open_log(lph_ctx *ctx, lua_State *L);
void lph_open_series(lph_ctx *ctx, lua_State *L);
void lph_log_ready(lph_ctx *ctx); /* there may be lines to read */

/* max_memory.c */
extern const luaL_Reg lph_memory_limit_functions[];
void lph_memory_limit_end(lph_ctx *ctx);

/* blocker.c: for ph_loop_tell_blocked */
void lph_find_blocker(void *ctx, ph_block *out);

#endif
