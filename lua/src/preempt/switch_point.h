/* Where a task whose time slice is over gives way: at the head of a loop, or at a call in a long
 * recursion. Code that has neither is never interrupted, so `t[#t + 1] = x` loses nothing. Every
 * computation that does not end reaches such a point.
 *
 * preempt.c hooks each instruction, call and return of the program until then, and reports them
 * here. */
#ifndef LPH_SWITCH_POINT_H
#define LPH_SWITCH_POINT_H

#include "context/context.h"

/* Raises an error unless this interpreter keeps the program counter where the search reads it. */
void lph_check_call_info(lua_State *L);
/* The task of v begins to look for a switch point. */
void lph_search_begin(lph_ctx *ctx, lph_level *v);
/* Instructions of v may have run unseen. */
void lph_search_lose_track(lph_level *v);
/* An event of v, whose hook sees each instruction. Sets v->search.is_found at an instruction. */
void lph_search_follow(lph_ctx *ctx, lph_level *v, lua_Debug *ar);

#endif
