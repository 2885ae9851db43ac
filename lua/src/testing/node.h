/* A simulated node: a Lua state in a world (core/world.h), for phub.testing.
 *
 * Its own Lua code runs in processes only. From outside, functions of phub.testing.inside are
 * called between its steps, and these cannot wait. */
#ifndef LPH_TESTING_NODE_H
#define LPH_TESTING_NODE_H

#include "process/lsched.h"
#include "testing/memory.h"
#include "world.h"

typedef struct lph_sim_node {
  lph_simulated at;
  void (*log)(struct lph_sim_node *n, const char *line);
  ph_buf *trace; /* of the cluster: see trace.h */
  ph_env env;    /* its memory and log */
  lua_State *L;  /* NULL: it is down */
  lph_arena *arena;
  lph_ctx *ctx;
  uint64_t seed;
  uint32_t starts; /* each gives Lua another hash seed, as a new OS process does */
  ph_buf values;   /* packed: arguments, then results */
  bool paused, exits;
  bool collects;     /* false after collectgarbage "stop" */
  uint32_t refused;  /* this part of 2^32 allocations fails in its steps */
  bool is_metered;   /* see meter.h */
  size_t collect_at; /* bytes at which a metered node collects within a step */
  int exit_code;
  char why[LPH_PATH];
} lph_sim_node;

/* at, log, trace, seed: given. Starts it, with the package.path and cpath of L. 0, or an error and
 * n->why. */
[[nodiscard]] int lph_sim_begin(lph_sim_node *n, lua_State *L);
/* Killed: no finalizer runs. */
void lph_sim_kill(lph_sim_node *n);
/* Calls that function of phub.testing.inside with the `count` values at the top of L, which stay
 * there, and pushes its results: their number. An error, and n->why: it has raised one, or a value
 * cannot travel. [-0, +result] */
int lph_sim_call(lph_sim_node *n, lua_State *L, lph_ctx *ctx, const char *name, int count);

#endif
