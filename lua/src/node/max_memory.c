/* The node's option max_memory.
 *
 * Resident memory is read after each 1/64 of the limit that Lua allocates, and once a second while
 * the event loop has work. The allocator must not collect, so it only makes the running
 * process give way, and the event loop checks. A process that cannot yield is checked in its hook.
 *
 * A check collects, returns free memory, and then looks for a child to blame. It stalls the node,
 * so the next one waits until memory has grown by an eighth, or for many times as long. */
#include <stdlib.h>

#include "arguments/arguments.h"
#include "node/holder.h"
#include "node/node.h"
#include "preempt/stack_text.h"
#include "process/reclaim.h"

enum { MIB = 1 << 20, SAMPLE_MS = 1000 };
enum { READINGS = 64, CRASH_MARGIN = 32, LARGE_BLOCK = 16, SLACK = 8 }; /* parts of the limit */
enum { REQUESTS = 3 };     /* after so many, the check no longer waits for the process to yield */
enum { ENDING_MS = 1000 }; /* for which a child that has crashed may keep its data */
enum { RECHECK_MS = 10000, RECHECK_PER_CHECK = 100 }; /* their sum */
enum { PAUSE_PER_CHECK = 9 };

/* Of the limit. Free blocks between live ones stay resident, and are no child's fault. So nobody is
 * blamed while all live data of Lua are below LEAST_LIVE. */
static const double LEAST_OWN = 0.25, LEAST_LIVE = 0.4;

typedef enum verdict : uint8_t { WITHIN, CHILD_CRASHED, EXCEEDED } verdict;

struct lph_memory_limit {
  lph_alloc_meter meter;
  lph_ctx *ctx;
  size_t bytes;
  verdict last;
  bool is_checking;
  int requests;        /* of the allocator, since the last check */
  size_t heap_left;    /* Lua's data after the last check */
  size_t crash_heap;   /* CHILD_CRASHED: Lua's live data at that moment, and a margin */
  size_t mark;         /* more resident memory is a reason to check, ... */
  uint64_t pause_end;  /* ... but not before this time, ns */
  uint64_t recheck_at; /* from then on, any excess is a reason, and so is the last one, ns */
};

static const char report_key = 0;

static size_t heap(const lph_ctx *ctx) {
  return lph_alloc_meter_used(ctx->service, &ctx->memory_limit->meter);
}

/* Simulated nodes share one OS process. */
static size_t resident(const lph_ctx *ctx) {
  return ctx->simulated ? heap(ctx) : lph_resident_kb(ctx) * 1024;
}

/* ---- The check ---- */

static size_t with_slack(const lph_memory_limit *limit) {
  return limit->bytes + limit->bytes / SLACK;
}

/* Garbage leaves gaps between live blocks. They stay resident, but Lua uses them again. So a node
 * that has reached the limit by garbage alone may stay a little above it. */
static bool is_within(const lph_memory_limit *limit) {
  size_t bytes = resident(limit->ctx);
  if (bytes <= limit->bytes) return true;
  if (limit->ctx->simulated || bytes > with_slack(limit)) return false;
  return bytes <= limit->bytes + lph_memory_gaps();
}

/* True if that has been enough. In the generational mode, a step collects the young objects. */
static bool collect(const lph_memory_limit *limit, lua_State *L, bool is_full) {
  long delay = lph_memory_trim_begin();
  if (is_full) lua_gc(L, LUA_GCCOLLECT);
  if (lua_gc(L, LUA_GCISRUNNING) == 1) lua_gc(L, LUA_GCSTEP, (size_t)0); /* see process/reclaim.c */
  if (!limit->ctx->simulated) lph_memory_trim();
  lph_memory_trim_end(delay);
  return is_within(limit);
}

/* A server gets to run `terminate`, and a callback with exactly_once fails as by an error. Any
 * other child is killed, as is one that is blamed again meanwhile. Takes the reason. */
static void end_child(ph_proc *p, ph_bytes *reason) {
  lph_proc *lp = p->data;
  bool is_serving = lp->module && lp->phase == LPH_G_RUN && !p->interrupted;
  if (is_serving && !p->exactly_once)
    lp->exit_reason = reason;
  else if (is_serving && lp->intercepted && p->sys->interrupt(p, p->pid, reason))
    ph_bytes_unref(p->sys->env, reason);
  else
    p->killed = reason;
  ph_ready(p);
}

static void crash(const lph_memory_limit *limit, lua_State *L, lph_holder holder) {
  ph_proc *p = ph_proc_find(limit->ctx->sys, holder.pid);
  const lph_proc *lp = p->data;
  if (p->killed || lp->exit_reason) return; /* it ends in its next turn */
  lua_pushfstring(L, "the child holds %I MiB, and its node has exceeded the max_memory of %I MiB",
                  (LUAI_UACINT)(holder.bytes / MIB), (LUAI_UACINT)(limit->bytes / MIB));
  if (lp->task)
    lph_traceback(L, lp->task->L, 0);
  else
    lua_pushliteral(L, "");
  lph_make_failure(L);
  end_child(p, lph_error_reason(limit->ctx, L, p->pid, false));
}

static int crash_holder(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_memory_limit *limit = ctx->memory_limit;
  lph_holder holder = lph_find_holder(ctx, L, (size_t)(LEAST_OWN * (double)limit->bytes));
  if (!holder.pid) return 0;
  crash(limit, L, holder);
  limit->last = CHILD_CRASHED;
  limit->crash_heap = heap(ctx) + limit->bytes / CRASH_MARGIN;
  limit->recheck_at = ph_due(ctx->env, ENDING_MS);
  return 0;
}

/* The child that has crashed may still hold its data, unless they keep growing. */
static bool awaits_ending(const lph_memory_limit *limit) {
  if (limit->last != CHILD_CRASHED || ph_now(limit->ctx->env) >= limit->recheck_at) return false;
  return heap(limit->ctx) <= limit->crash_heap;
}

/* Sets limit->last. A node that is almost full reaches the limit before each of Lua's own minor
 * collections, so the first round must be as cheap as those. An object with a finalizer is freed by
 * the second full collection. */
static int judge(lua_State *L) {
  lph_memory_limit *limit = lua_touserdata(L, 1);
  lph_ctx *ctx = limit->ctx;
  bool is_reported = limit->last == EXCEEDED;
  for (int round = 0; round < 3; round++) {
    if (!collect(limit, L, round > 0)) continue;
    limit->last = WITHIN;
    return 0;
  }
  if (awaits_ending(limit)) return 0;
  limit->last = EXCEEDED;
  if ((double)heap(ctx) > LEAST_LIVE * (double)limit->bytes) lph_resting(ctx, L, crash_holder);
  if (limit->last != EXCEEDED || is_reported) return 0;
  lua_rawgetp(L, LUA_REGISTRYINDEX, &report_key);
  lua_pushinteger(L, (lua_Integer)heap(ctx));
  (void)lph_spawn(ctx, L, 1);
  return 0;
}

/* Checks that keep finding nobody to blame take at most a tenth of the time. But there is no pause
 * while Lua's live data grow, because a leak may be about to become large enough for the blame. */
static void check(lph_memory_limit *limit) {
  lph_ctx *ctx = limit->ctx;
  verdict before = limit->last;
  uint64_t began = ph_now(ctx->env);
  limit->is_checking = true;
  (void)lph_protected(ctx, judge, limit);
  limit->is_checking = false;
  uint64_t now = ph_now(ctx->env), took = now - began;
  size_t left = resident(ctx);
  bool has_grown = heap(ctx) > limit->heap_left + limit->bytes / CRASH_MARGIN;
  limit->heap_left = heap(ctx);
  limit->mark = left + left / 8;
  limit->pause_end = 0;
  switch (limit->last) {
  case WITHIN:
    if (limit->mark < limit->bytes) limit->mark = limit->bytes;
    if (limit->mark > with_slack(limit)) limit->mark = with_slack(limit);
    break;
  case CHILD_CRASHED: /* its data become garbage, and its next instance may leak at once */
    limit->mark = left + limit->bytes / CRASH_MARGIN;
    break;
  case EXCEEDED:
    if (before == EXCEEDED && !has_grown) limit->pause_end = now + took * PAUSE_PER_CHECK;
    break;
  }
  if (limit->last != CHILD_CRASHED)
    limit->recheck_at = now + PH_MS(RECHECK_MS) + took * RECHECK_PER_CHECK;
}

/* ---- What triggers it ---- */

static bool is_due(const lph_memory_limit *limit, size_t bytes) {
  uint64_t now = ph_now(limit->ctx->env);
  if (now >= limit->recheck_at) return bytes > limit->bytes || limit->last != WITHIN;
  return bytes > limit->mark && now >= limit->pause_end;
}

/* lph_ctx.check_memory. In a hook, the process would end at an arbitrary instruction. */
static void check_if_due(lph_ctx *ctx, bool is_in_hook) {
  lph_memory_limit *limit = ctx->memory_limit;
  if (is_in_hook && limit->requests < REQUESTS) return;
  limit->requests = 0;
  /* A program may end in a finalizer, where lua_gc gives -1: see process/run.c. */
  bool can_collect = lua_gc(ctx->service, LUA_GCCOUNT) > 0;
  if (can_collect && is_due(limit, resident(ctx))) check(limit);
  ctx->memory_due = ph_due(ctx->env, SAMPLE_MS);
}

/* True if a check would come too late for that block. The kernel ends a node at five quarters of
 * the default limit. A node that is past that mark already must have more room. */
static bool is_too_large(const lph_memory_limit *limit, size_t growth) {
  if (growth <= limit->bytes / LARGE_BLOCK) return false;
  size_t bytes = resident(limit->ctx), fatal = limit->bytes + limit->bytes / 4;
  if (growth > limit->bytes / 2) return bytes + growth > limit->bytes;
  return bytes <= fatal && bytes + growth > fatal;
}

/* Lua answers a refusal with a collection, and asks again. The garbage is still resident then. */
static bool refuses(const lph_memory_limit *limit, size_t growth) {
  if (!is_too_large(limit, growth)) return false;
  if (limit->ctx->simulated) return true;
  long delay = lph_memory_trim_begin();
  lph_memory_trim();
  lph_memory_trim_end(delay);
  return is_too_large(limit, growth);
}

/* lph_alloc_meter.allows */
static bool allows(lph_alloc_meter *meter, size_t growth) {
  lph_memory_limit *limit = PH_CONTAINER(meter, lph_memory_limit, meter);
  meter->credit = (ptrdiff_t)(limit->bytes / READINGS);
  if (limit->is_checking) return true;
  if (refuses(limit, growth)) return false;
  if (!is_due(limit, resident(limit->ctx) + growth)) return true;
  if (limit->requests < REQUESTS) limit->requests++;
  limit->ctx->memory_due = 0;
  lph_interrupt(limit->ctx);
  ph_rt_wake(limit->ctx->rt); /* ends the step */
  return true;
}

/* ---- For Lua ---- */

/* The record is not freed if Lua may still call its meter. */
void lph_memory_limit_end(lph_ctx *ctx) {
  lph_memory_limit *limit = ctx->memory_limit;
  if (limit && lph_alloc_meter_remove(ctx->main, &limit->meter)) free(limit);
  ctx->memory_limit = NULL;
  ctx->memory_due = PH_NEVER;
}

/* limit_memory(bytes or false, report): `report` is spawned when no child is to blame.
 * It gets the size of Lua's data in bytes. */
static int limit_memory(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_memory_limit_end(ctx);
  if (!lua_toboolean(L, 1)) return 0;
  size_t bytes = (size_t)luaL_checkinteger(L, 1);
  lua_settop(L, 2);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &report_key);
  lph_memory_limit *limit = malloc(sizeof *limit);
  if (!limit) return luaL_error(L, "not enough memory");
  *limit = (lph_memory_limit){.meter.allows = allows, .ctx = ctx, .bytes = bytes};
  lph_alloc_meter_install(L, &limit->meter);
  ctx->memory_limit = limit;
  ctx->check_memory = check_if_due;
  ctx->memory_due = 0;
  return 0;
}

/* memory_excess() -> the bytes in use, while they exceed the limit and no child is to blame */
static int memory_excess(lua_State *L) {
  const lph_ctx *ctx = lph_get(L);
  const lph_memory_limit *limit = ctx->memory_limit;
  if (!limit || limit->last != EXCEEDED) return 0;
  size_t bytes = resident(ctx);
  lua_pushinteger(L, (lua_Integer)bytes);
  return bytes > limit->bytes;
}

/* has_own_allocator() -> false on a simulated node, and where the host sees to Lua's memory */
static int has_own_allocator(lua_State *L) {
  lua_pushboolean(L, lph_memory_is_own(L));
  return 1;
}

const luaL_Reg lph_memory_limit_functions[] = {{"limit_memory", limit_memory},
                                               {"memory_excess", memory_excess},
                                               {"has_own_allocator", has_own_allocator},
                                               {NULL, NULL}};
