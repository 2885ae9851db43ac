#include "preempt/switch_point.h"

#include <string.h>

#include "net/tcp/loop.h"

/* Instructions since the search began. A hooked one takes about 100 ns. */
enum {
  SHORT = 500,     /* before these, no recursion is long, whatever a C function has cost */
  LONG = 20000,    /* after these, every recursion is */
  ENDLESS = 200000 /* after these, every call counts: is_recursive does not see all cycles */
};
enum { LONGEST_CYCLE = 16 }; /* calls */

/* The beginning of CallInfo in lstate.h, which is the same in all releases of Lua 5.4 and 5.5. The
 * API tells only lines, and these cannot tell a loop from a statement that spans several lines. */
typedef struct call_info {
  const void *func, *top, *previous, *next;
  uintptr_t savedpc;
} call_info;

#if LUA_VERSION_NUM != 504 && LUA_VERSION_NUM != 505
#error "compare call_info with CallInfo in lstate.h of this version of Lua"
#endif

static void note_position(lph_search *s, const lua_Debug *ar) {
  s->frame = ar->i_ci;
  memcpy(&s->pc, (const char *)ar->i_ci + offsetof(call_info, savedpc), sizeof s->pc);
}

void lph_search_begin(lph_ctx *ctx, lph_level *v) {
  v->base->searched = 0;
  v->base->search_cpu = ctx->simulated ? 0 : ph_slice_cpu();
}

void lph_search_lose_track(lph_level *v) {
  v->search = (lph_search){0};
}

static const void *function_of(lua_State *L, lua_Debug *ar) {
  lua_getinfo(L, "f", ar);
  const void *function = lua_topointer(L, -1);
  lua_pop(L, 1);
  return function;
}

/* A tail call has left no frame to compare with, so it counts too. */
static bool is_recursive(lua_State *L, lua_Debug *ar) {
  lua_Debug caller;
  const void *function = function_of(L, ar);
  lua_getinfo(L, "t", ar);
  if (ar->istailcall) return true;
  for (int level = 1; level <= LONGEST_CYCLE && lua_getstack(L, level, &caller); level++)
    if (function_of(L, &caller) == function) return true;
  return false;
}

static bool has_lasted_a_slice(const lph_ctx *ctx, const lph_level *base) {
  return !ctx->simulated && ph_slice_cpu() - base->search_cpu >= ph_slice_length(ctx->loop);
}

/* At the first instruction of a function. */
static bool is_long_recursion(const lph_ctx *ctx, const lph_level *v, lua_Debug *ar) {
  const lph_level *base = v->base;
  if (base->searched < SHORT) return false;
  if (base->searched >= ENDLESS) return true;
  return is_recursive(v->L, ar) && (base->searched >= LONG || has_lasted_a_slice(ctx, base));
}

static void follow_instruction(const lph_ctx *ctx, lph_level *v, lua_Debug *ar) {
  lph_search *s = &v->search, last = *s;
  note_position(s, ar);
  v->base->searched++;
  bool has_jumped_back = s->frame == last.frame && s->pc <= last.pc;
  s->is_found = has_jumped_back || (last.is_entering && is_long_recursion(ctx, v, ar));
  s->is_entering = false;
}

void lph_search_follow(lph_ctx *ctx, lph_level *v, lua_Debug *ar) {
  lua_Debug caller;
  switch (ar->event) {
  case LUA_HOOKCOUNT:
    follow_instruction(ctx, v, ar);
    break;
  case LUA_HOOKCALL:
  case LUA_HOOKTAILCALL: /* which reuses the frame for other code */
    v->search = (lph_search){.is_entering = true};
    break;
  case LUA_HOOKRET: /* A generic `for` jumps back in the instruction that has called its iterator.
                     */
    lph_search_lose_track(v);
    if (!lua_getstack(v->L, 1, &caller)) break;
    note_position(&v->search, &caller);
    break;
  default:
    break;
  }
}
