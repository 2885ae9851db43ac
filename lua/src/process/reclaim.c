/* A full collection stalls the node, so it needs a reason, and then waits until the node is idle.
 * There are three reasons, and each becomes rarer as collections become longer:
 *
 * 1. Resident memory has grown by half since the last collection.
 * 2. That collection left much, and half of the processes, messages and timers have gone since.
 * 3. It left much, and a pause has passed that doubles each time. This finds what the program
 * itself has dropped, and what the core frees later.
 *
 * Only steps that the event loop takes anyway look for the first two. So no timer runs on a node
 * that has had no burst, or has returned its memory. */
#include "process/reclaim.h"

#include <time.h>
#include <unistd.h>

#include "values/values.h"

enum { BURST_KB = 16 * 1024, BURST_SLOTS = 256 };
enum { SAMPLE_MS = 1000, SLICE_MS = 1 };
enum { IDLE_MS = 2000, IDLE_SHARE = 4 };              /* idle: under 1/4 of a core for that long */
enum { PAUSE_MS = 8000, PAUSE_PER_COLLECTION = 200 }; /* the first pause is the longer of the two */

typedef enum reclaim_state {
  SETTLED,    /* the last collection, if any, has left little */
  DUE,        /* there is a reason. The timer checks whether the node is idle */
  COLLECTING, /* in incremental mode. The timer runs the next slice */
  PAUSED      /* the last collection has left much. The timer ends the pause */
} reclaim_state;

struct lph_reclaim {
  lph_ctx *ctx;
  reclaim_state state;
  ph_timer timer;
  size_t base_kb;       /* resident when phub was loaded */
  size_t kept_kb;       /* the least that was resident since the last collection */
  uint32_t kept_slots;  /* in use at that collection */
  uint64_t next_sample; /* of resident memory, ns */
  int sampled_heap_kb;  /* Lua's, at the last sample */
  uint64_t since, cpu;  /* DUE: the clock and the CPU time when the timer was started, ns */
  int cycles;           /* of the incremental collector, that have yet to end */
  uint64_t took;        /* CPU time of the last collection, ns */
  uint64_t pause;       /* the last one, ns; 0: the reason is 1 or 2 */
};

static const char reclaim_key = 0;

static ph_usage read_usage(const lph_ctx *ctx) {
  ph_usage usage;
  ctx->env->usage(ctx->env->ctx, &usage);
  return usage;
}

size_t lph_resident_kb(const lph_ctx *ctx) {
  double machine = (double)sysconf(_SC_PHYS_PAGES) * (double)sysconf(_SC_PAGESIZE);
  return (size_t)(read_usage(ctx).memory * machine / 1024);
}

static uint64_t thread_cpu(void) {
  struct timespec t;
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
  return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

/* Without memory for the timer, the next sample finds the reason again. */
static void become(lph_reclaim *r, reclaim_state state) {
  uint64_t now = ph_now(r->ctx->env), due = PH_NEVER;
  if (state == COLLECTING) due = now + PH_MS(SLICE_MS);
  if (state == PAUSED) due = now + r->pause;
  if (state == DUE) {
    due = now + PH_MS(IDLE_MS);
    r->since = now;
    r->cpu = read_usage(r->ctx).cpu;
  }
  r->state = ph_timer_start(&r->ctx->sys->timers, &r->timer, due) == 0 ? state : SETTLED;
}

/* Lua tells its mode only when it is changed. The way back to the generational one is a full
 * collection, after which Lua 5.4.4 would wait until as much has been allocated as it has freed. A
 * step corrects that. A program that has chosen short pauses gets a slice of steps. */
static int collect_garbage(lua_State *L) {
  lph_reclaim *r = lua_touserdata(L, 1);
  int cycles = r->cycles;
  r->cycles = 0; /* also if this raises */
  if (lua_gc(L, LUA_GCISRUNNING) != 1) return 0;
  if (lua_gc(L, LUA_GCINC, 0, 0, 0) == LUA_GCGEN) {
    lua_gc(L, LUA_GCGEN, 0, 0);
    lua_gc(L, LUA_GCSTEP, (size_t)0);
    return 0;
  }
  uint64_t end = ph_due(r->ctx->env, SLICE_MS);
  while (cycles > 0 && ph_now(r->ctx->env) < end) cycles -= lua_gc(L, LUA_GCSTEP, (size_t)0) != 0;
  r->cycles = cycles;
  return 0;
}

static void settle(lph_reclaim *r) {
  uint64_t pause = r->pause ? 2 * r->pause : PH_MS(PAUSE_MS);
  uint64_t least = r->took * PAUSE_PER_COLLECTION;
  r->pause = pause > least ? pause : least;
  r->kept_kb = lph_resident_kb(r->ctx);
  r->kept_slots = r->ctx->slots_used;
  r->sampled_heap_kb = lua_gc(r->ctx->service, LUA_GCCOUNT);
  become(r, r->kept_kb >= r->base_kb + BURST_KB ? PAUSED : SETTLED);
}

static void collect(lph_reclaim *r) {
  uint64_t began = thread_cpu();
  long delay = lph_memory_trim_begin();
  bool is_over = lph_protected(r->ctx, collect_garbage, r) < 0 || r->cycles == 0;
  r->took += thread_cpu() - began;
  if (is_over) lph_memory_trim();
  lph_memory_trim_end(delay);
  if (is_over)
    settle(r);
  else
    become(r, COLLECTING);
}

static bool is_idle(const lph_reclaim *r) {
  uint64_t cpu = read_usage(r->ctx).cpu;
  uint64_t used = cpu > r->cpu ? cpu - r->cpu : 0; /* a host may have changed threads */
  return used < (ph_now(r->ctx->env) - r->since) / IDLE_SHARE;
}

static void on_timer(ph_timer *timer) {
  lph_reclaim *r = PH_CONTAINER(timer, lph_reclaim, timer);
  if (r->state == COLLECTING) {
    collect(r);
  } else if (r->state == DUE && is_idle(r)) {
    r->cycles = 2; /* the one under way may have marked what is garbage now */
    r->took = 0;
    collect(r);
  } else {
    become(r, DUE);
  }
}

/* Reading resident memory takes system calls. A burst that is over before the next sample shows in
 * Lua's heap. */
static bool has_grown(lph_reclaim *r) {
  uint64_t now = r->ctx->sys->began;
  int heap_kb = lua_gc(r->ctx->service, LUA_GCCOUNT);
  if (now < r->next_sample && heap_kb - r->sampled_heap_kb < BURST_KB / 4) return false;
  r->next_sample = now + PH_MS(SAMPLE_MS);
  r->sampled_heap_kb = heap_kb;
  size_t kb = lph_resident_kb(r->ctx);
  if (kb == 0) return false;
  if (kb < r->kept_kb) r->kept_kb = kb;
  size_t growth = kb - r->kept_kb;
  return growth >= BURST_KB && growth >= r->kept_kb / 2;
}

static bool has_shrunk(const lph_reclaim *r) {
  bool kept_many = r->state == PAUSED && r->kept_slots >= 2 * BURST_SLOTS;
  return kept_many && r->ctx->slots_used <= r->kept_slots / 2;
}

void lph_reclaim_check(lph_reclaim *r) {
  bool is_under_way = r->state == DUE || r->state == COLLECTING;
  if (is_under_way || !(has_shrunk(r) || has_grown(r))) return;
  r->pause = 0;
  become(r, DUE);
}

void lph_reclaim_start(lph_ctx *ctx, lua_State *L) {
  if (ctx->simulated || !lph_memory_is_own(L)) return;
  lph_reclaim *r = lua_newuserdatauv(L, sizeof *r, 0);
  *r = (lph_reclaim){.ctx = ctx, .state = SETTLED};
  lua_rawsetp(L, LUA_REGISTRYINDEX, &reclaim_key);
  ph_timer_init(&r->timer, on_timer);
  r->base_kb = lph_resident_kb(r->ctx);
  r->kept_kb = r->base_kb;
  ctx->reclaim = r;
}
