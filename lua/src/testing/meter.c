#include "testing/meter.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "preempt/work.h"

enum { IDLE_MS = 5, END_OF_STEP_MS = 100 };
enum { CALL_WORK = 20, BYTES_PER_WORK = 64, LARGE_BLOCK = 8192 };
enum { MAX_BYTES = 256 << 20, MAX_GARBAGE = 64 << 20, MAX_STACK_BYTES = 32 << 20 };
enum { MAX_CPU_SECONDS = 15, FATAL_CPU_SECONDS = 20 };
enum { MAX_FRAMES = 200 };

typedef struct place {
  char file[LUA_IDSIZE];
  int line; /* 0: unknown */
} place;

static struct {
  uint64_t limit;
  uint64_t work; /* since the nodes were idle */
  uint64_t total, total_before_step;
  uint64_t busy_until;
  const char *overrun; /* "work", "memory" or "cpu" */
  place where;         /* of the overrun; until then, the last function of the program that began */
} meter;

static lph_sim_node *volatile stepping;
static volatile sig_atomic_t cpu_seconds; /* since the nodes were idle */
static int metered_nodes;
static struct sigaction former_action;
static const char functions_key = 0;

/* ---- Overruns ---- */

static bool is_program(const lua_Debug *ar) {
  const lph_ctx *ctx = stepping->ctx;
  return ar->source[0] == '@' && strncmp(ar->source, ctx->own, ctx->own_len) != 0;
}

static void set_place(const lua_Debug *ar, int line) {
  memcpy(meter.where.file, ar->short_src, sizeof meter.where.file);
  meter.where.line = line;
}

/* An overrun that a seed repeats is at the current line. Any other is at the outermost function,
 * which does not depend on the moment. */
static void note_overrun(const char *what, bool is_repeatable) {
  if (meter.overrun) return;
  meter.overrun = what;
  ph_world_spend(stepping->at.world, stepping->at.host, PH_MS(END_OF_STEP_MS));
  lua_Debug ar;
  for (const lph_level *v = stepping->ctx->level; v; v = v->up) {
    for (int i = 0; i < MAX_FRAMES && lua_getstack(v->L, i, &ar); i++) {
      lua_getinfo(v->L, "Sl", &ar);
      if (!is_program(&ar)) continue;
      set_place(&ar, is_repeatable ? ar.currentline : ar.linedefined);
      if (is_repeatable) return;
    }
  }
}

/* ---- Work ---- */

static void add_work(lua_State *L, uint64_t instructions) {
  if (!stepping) return;
  meter.work += instructions;
  meter.total += instructions;
  if (meter.work > meter.limit) note_overrun("work", true);
  if (cpu_seconds >= MAX_CPU_SECONDS) note_overrun("cpu", false);
  if (!meter.overrun) return;
  lua_pushboolean(L, false);
  lua_error(L);
}

static void note_function(lua_State *L, const lua_Debug *ar) {
  lua_Integer key =
      (lua_Integer)((uint64_t)ar->linedefined << 32 | (uint32_t)(uintptr_t)ar->source);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &functions_key);
  if (lua_rawgeti(L, -1, key) == LUA_TNIL) {
    lua_pushfstring(L, "%s:%d", ar->source + 1, ar->linedefined);
    lua_rawseti(L, -3, key);
  }
  lua_pop(L, 2);
}

static void on_call(lua_State *L, lua_Debug *ar) {
  if (!stepping) return;
  add_work(L, CALL_WORK);
  lua_getinfo(L, "S", ar);
  if (!is_program(ar)) return;
  set_place(ar, ar->linedefined);
  note_function(L, ar);
}

/* ---- Memory ---- */

/* Nodes collect only between steps. But if an object is refused, Lua collects and asks again. */
static bool may_allocate(lph_block_kind kind, size_t size, size_t used) {
  lph_sim_node *n = stepping;
  if (!n) return true;
  if (kind == LPH_NEW_OBJECT && used > n->collect_at) {
    n->collect_at = SIZE_MAX;
    return false;
  }
  if (n->collect_at == SIZE_MAX) n->collect_at = used + MAX_GARBAGE;
  if (size > LARGE_BLOCK) meter.work += size / BYTES_PER_WORK;
  bool may_be_stack = kind == LPH_RESIZED && size <= MAX_STACK_BYTES; /* unreadable as it moves */
  if (may_be_stack || used + size <= MAX_BYTES) return true;
  note_overrun("memory", true);
  return size <= LARGE_BLOCK;
}

/* ---- CPU time ---- */

/* The interrupted code has been in one loop of Lua's library for seconds, and never continues. */
static void on_cpu_second(int) {
  if (!stepping || ++cpu_seconds < FATAL_CPU_SECONDS) return;
  char text[LUA_IDSIZE + 128];
  int size = snprintf(text, sizeof text,
                      "error: endless: %s:%d: a library function or a finalizer does not return\n",
                      meter.where.file, meter.where.line);
  (void)!write(STDOUT_FILENO, text, (size_t)size);
  _exit(1);
}

static void set_cpu_timer(time_t seconds) {
  struct itimerval timer = {.it_interval.tv_sec = seconds, .it_value.tv_sec = seconds};
  setitimer(ITIMER_VIRTUAL, &timer, NULL);
}

/* ---- Steps ---- */

void lph_meter_enter(lph_sim_node *n) {
  if (!n->is_metered) return;
  if (ph_world_now(n->at.world) > meter.busy_until + PH_MS(IDLE_MS)) {
    meter.work = 0;
    cpu_seconds = 0;
  }
  meter.total_before_step = meter.total;
  stepping = n;
}

void lph_meter_leave(lph_sim_node *n) {
  if (!n->is_metered) return;
  stepping = NULL;
  uint64_t now = ph_now(n->ctx->env);
  if (meter.total > meter.total_before_step && now > meter.busy_until) meter.busy_until = now;
  if (!meter.overrun) return;
  n->paused = true;
  ph_world_pause(n->at.world, n->at.host, true);
}

void lph_meter_stop(lph_sim_node *n) {
  if (!n->is_metered) return;
  n->is_metered = false;
  if (--metered_nodes > 0) return;
  set_cpu_timer(0);
  sigaction(SIGVTALRM, &former_action, NULL);
}

/* ---- For Lua ---- */

/* start_meter(limit) -> a table, whose values become the "FILE:LINE" of each function that runs */
static int start_meter(lua_State *L) {
  lph_sim_node *n = lua_touserdata(L, lua_upvalueindex(1));
  uint64_t limit = (uint64_t)luaL_checkinteger(L, 1);
  if (n->is_metered) return luaL_error(L, "the node is metered already");
  lua_newtable(L);
  lua_pushvalue(L, -1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &functions_key);
  if (metered_nodes++ == 0) {
    memset(&meter, 0, sizeof meter);
    cpu_seconds = 0;
    struct sigaction action = {.sa_handler = on_cpu_second, .sa_flags = SA_RESTART};
    sigaction(SIGVTALRM, &action, &former_action);
    set_cpu_timer(1);
  }
  meter.limit = limit;
  n->is_metered = true;
  n->collect_at = MAX_GARBAGE;
  lph_on_simulated_work = add_work;
  lph_arena_guard(n->arena, may_allocate);
  lua_sethook(n->L, on_call, LUA_MASKCALL, 0); /* processes inherit it */
  return 1;
}

/* read_meter() -> work, total work[, overrun, file, line] */
static int read_meter(lua_State *L) {
  lua_pushinteger(L, (lua_Integer)meter.work);
  lua_pushinteger(L, (lua_Integer)meter.total);
  if (!meter.overrun) return 2;
  lua_pushstring(L, meter.overrun);
  lua_pushstring(L, meter.where.file);
  lua_pushinteger(L, meter.where.line);
  return 5;
}

/* rewind_meter(work): what was done since that reading has come to an end */
static int rewind_meter(lua_State *L) {
  uint64_t work = (uint64_t)luaL_checkinteger(L, 1);
  if (work >= meter.work) return 0;
  if (work < meter.work / 2) cpu_seconds = 0;
  meter.work = work;
  return 0;
}

const luaL_Reg lph_meter_functions[] = {{"start_meter", start_meter},
                                        {"read_meter", read_meter},
                                        {"rewind_meter", rewind_meter},
                                        {NULL, NULL}};
