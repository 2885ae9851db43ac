#include "preempt/sampler.h"

#include <string.h>

#include "net/tcp/sampling.h"

enum { MAX_COROUTINES = 8 };

/* A userdata in the registry, whose user value anchors `thread`. */
typedef struct sampler {
  lph_ctx *ctx;
  lua_State *thread;      /* holds and runs the function, apart from the program's debug hooks */
  atomic_int due;         /* intervals; several may pass inside one function of C */
  _Atomic uint64_t slice; /* in which they have passed. A later one belongs to other code */
} sampler;

static const char sampler_key = 0;

static void on_interval(void *p, int count) {
  sampler *s = p;
  if (!lph_arm_for_sample(s->ctx)) return;
  uint64_t slice = ph_slice_number(s->ctx->loop);
  if (s->slice != slice) s->due = 0;
  s->slice = slice;
  s->due += count;
}

/* Pushes the innermost coroutines of the task and its own, and returns their number. */
static int push_coroutines(lua_State *L, const lph_level *v) {
  for (int count = 0;; v = v->up) {
    bool is_wanted = v == v->base || count < MAX_COROUTINES;
    if (is_wanted && lua_checkstack(v->L, 1)) {
      lua_pushthread(v->L);
      lua_xmove(v->L, L, 1);
      count++;
    }
    if (v == v->base) return count;
  }
}

void lph_take_sample(lph_ctx *ctx, const lph_level *v) {
  lua_State *L = v->L;
  int top = lua_gettop(L);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &sampler_key);
  sampler *s = lua_touserdata(L, -1);
  int count = s ? atomic_exchange(&s->due, 0) : 0;
  if (count > 0 && v->base && s->slice == ph_slice_number(ctx->loop)) {
    lua_pushvalue(s->thread, 1);
    lua_pushinteger(s->thread, count);
    (void)lua_pcall(s->thread, 1 + push_coroutines(s->thread, v), 0, 0);
    lua_settop(s->thread, 1); /* an error loses only the sample */
    s->due = 0;               /* or each sample of a very deep stack would cause the next one */
  }
  lua_settop(L, top);
}

/* sampler_stop() */
static int stop(lua_State *L) {
  ph_sampling_stop(lph_get(L)->loop);
  lua_pushnil(L);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &sampler_key);
  return 0;
}

/* sampler_start(ms, fn) -> true, or nil, err. Calls fn(intervals, innermost coroutine, ...) */
static int start(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_Integer ms = luaL_checkinteger(L, 1);
  luaL_argcheck(L, ms > 0 && ms < 1000, 1, "1 to 999 expected");
  luaL_checktype(L, 2, LUA_TFUNCTION);
  if (ctx->simulated) return lph_error(L, PH_ENOTSUP, "a simulated node has no CPU time");
  stop(L);
  sampler *s = lua_newuserdatauv(L, sizeof *s, 1);
  *s = (sampler){.ctx = ctx, .thread = lua_newthread(L)};
  lua_sethook(s->thread, NULL, 0, 0);
  lua_pushvalue(L, 2);
  lua_xmove(L, s->thread, 1);
  lua_setiuservalue(L, -2, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &sampler_key);
  int err = ph_sampling_start(ctx->loop, (long)PH_MS(ms), on_interval, s);
  if (err) return lph_error(L, PH_ENOTSUP, "cannot start a timer of CPU time: %s", strerror(err));
  lua_pushboolean(L, 1);
  return 1;
}

/* sampler_clock() -> ms of CPU time of this thread */
static int read_clock(lua_State *L) {
  lua_pushinteger(L, (lua_Integer)(ph_slice_cpu() / PH_MS(1)));
  return 1;
}

const luaL_Reg lph_sampler_functions[] = {
    {"sampler_start", start}, {"sampler_stop", stop}, {"sampler_clock", read_clock}, {NULL, NULL}};
