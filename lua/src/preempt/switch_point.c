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

/* Only ever compared, so another layout cannot lead to a wrong access. */
static uintptr_t program_counter(const lua_Debug *ar) {
  uintptr_t pc;
  memcpy(&pc, (const char *)ar->i_ci + offsetof(call_info, savedpc), sizeof pc);
  return pc;
}

static int callers_counter(lua_State *L) {
  lua_Debug caller;
  lua_pushinteger(L, lua_getstack(L, 1, &caller) ? (lua_Integer)program_counter(&caller) : 0);
  return 1;
}

void lph_check_call_info(lua_State *L) {
  enum { DISTANCE = 2 * sizeof(uint32_t) }; /* of the two calls: a MOVE and a CALL */
  static const char probe[] = "local pc = ... local first = pc() return pc() - first";
  if (luaL_loadbufferx(L, probe, sizeof probe - 1, "=phub", "t") != LUA_OK) lua_error(L);
  lua_pushcfunction(L, callers_counter);
  lua_call(L, 1, 1);
  if (lua_tointeger(L, -1) != DISTANCE)
    luaL_error(L, "phub needs an unmodified " LUA_VERSION ": this build has another CallInfo");
  lua_pop(L, 1);
}

static void note_position(lph_search *s, const lua_Debug *ar) {
  s->frame = ar->i_ci;
  s->pc = program_counter(ar);
}

/* The place of the frame in `tails`; else the first free one. */
static int find_frame(const lph_tail_calls *tails, const lua_Debug *ar) {
  int i = 0;
  while (i < tails->depth && tails->at[i].frame != ar->i_ci) i++;
  return i;
}

static uint32_t tail_calls_of(const lph_tail_calls *tails, const lua_Debug *ar) {
  int i = find_frame(tails, ar);
  return i < tails->depth ? tails->at[i].count : 0;
}

/* These two also drop the frames above, which an error may have ended without an event. */
static void forget_frame(lph_tail_calls *tails, const lua_Debug *ar) {
  tails->depth = find_frame(tails, ar);
}

static void count_tail_call(lph_tail_calls *tails, const lua_Debug *ar) {
  int i = find_frame(tails, ar);
  if (i == LPH_TAIL_FRAMES) i--;
  tails->at[i].count = tail_calls_of(tails, ar) + 1;
  tails->at[i].frame = ar->i_ci;
  tails->depth = i + 1;
}

void lph_search_begin(lph_ctx *ctx, lph_level *v) {
  v->base->searched = 0;
  v->base->tails.depth = 0;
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

/* Tail calls leave no frames to compare with, so a long chain of them counts too. */
static bool is_recursive(const lph_level *v, lua_Debug *ar) {
  lua_State *L = v->L;
  lua_Debug caller;
  if (tail_calls_of(&v->base->tails, ar) > LONGEST_CYCLE) return true;
  const void *function = function_of(L, ar);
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
  return is_recursive(v, ar) && (base->searched >= LONG || has_lasted_a_slice(ctx, base));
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
    forget_frame(&v->base->tails, ar);
    v->search = (lph_search){.is_entering = true};
    break;
  case LUA_HOOKTAILCALL: /* which reuses the frame for other code */
    count_tail_call(&v->base->tails, ar);
    v->search = (lph_search){.is_entering = true};
    break;
  case LUA_HOOKRET:
    forget_frame(&v->base->tails, ar);
    lph_search_lose_track(v);
    /* A generic `for` jumps back in the instruction that has called its iterator. */
    if (!lua_getstack(v->L, 1, &caller)) break;
    note_position(&v->search, &caller);
    break;
  default:
    break;
  }
}
