/* Nodes in simulated time: whole runtimes in one OS process, over net/memnet.
 *
 * A world has one clock, which ph_world_run moves from event to event: a node's step is one, the
 * arrival of bytes another. Nothing waits, and a seed repeats a run exactly, as long as the nodes
 * do.
 *
 * Work takes time: each look at a node's clock moves that clock a little, and ph_world_spend moves
 * it further. A node makes its next step when the world has caught up with it. So a node that polls
 * the clock sees time go on, and a busy one answers late.
 *
 * Not simulated: descriptors, signals, threads, TLS. */
#ifndef PH_WORLD_H
#define PH_WORLD_H

#include "net/memnet.h"
#include "phub.h"

typedef struct ph_world ph_world;

ph_world *ph_world_new(const ph_env *env, uint64_t seed); /* env: memory; NULL: there is none */
/* After the runtimes. */
void ph_world_free(ph_world *w);
uint64_t ph_world_now(const ph_world *w); /* ns */
/* For cuts and delays. Hosts are made, crashed and paused by the functions below. */
ph_memnet *ph_world_net(ph_world *w);

/* Adds a host where nothing runs yet; its number, or PH_ENOMEM. */
[[nodiscard]] int ph_world_host(ph_world *w);
/* An OS process begins there, with memory and log of `env`. step(ctx) is called whenever the
 * runtime is due, and calls ph_rt_step(rt, 0); it may crash its own host, and free the runtime. */
[[nodiscard]] int ph_world_begin(ph_world *w, int host, const ph_env *env, void (*step)(void *ctx),
                                 void *ctx);
/* ... and its runtime, one a process */
[[nodiscard]] int ph_world_rt(ph_world *w, int host, const ph_sys_host *sys_host,
                              const ph_hub_host *hub_host, ph_rt **out);
/* Its process was killed. The runtime is the caller's, who frees it; nobody hears of that. */
void ph_world_crash(ph_world *w, int host);
void ph_world_pause(ph_world *w, int host, bool paused); /* as SIGSTOP and SIGCONT do */
void ph_world_spend(ph_world *w, int host, uint64_t ns); /* it has worked for so long */

/* Goes on until that time, ns, or until ph_world_halt was called in a step. */
void ph_world_run(ph_world *w, uint64_t until);
void ph_world_halt(ph_world *w);

#endif
