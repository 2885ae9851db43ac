/* The event loop of a real process: libuv under one mutex, run by the interpreter's thread whenever
 * Lua is idle and by a standby thread when the interpreter has been away for PH_AWAY_MS.
 *
 * Rules (doc/dev/architecture.md): libuv calls but uv_async_send need the mutex; core callbacks
 * run on whichever thread holds it and touch no Lua state; the standby sleeps without timeout while
 * the interpreter rests in the loop, and ticks only while Lua runs. After traffic the interpreter
 * polls for up to 50 us, as long as such polls find something. Otherwise neither thread busy-waits.
 */
#ifndef PH_NET_TCP_LOOP_H
#define PH_NET_TCP_LOOP_H

#include <stdatomic.h>

#include "base/blocker.h"
#include "base/stdio.h"
#include "net/transport.h"

enum { PH_AWAY_MS = 50 };

typedef struct ph_loop ph_loop;

/* Called by the loop's holder, with the mutex held. */
typedef struct ph_loop_hooks {
  void *ctx;
  void (*turn)(void *ctx); /* before each poll and after each: flush outboxes, run due timers */
  uint64_t (*next_due)(void *ctx); /* when `turn` is wanted again at the latest, ns, PH_NEVER */
  bool (*work)(void *ctx); /* the interpreter has something to do: its poll returns at once */
  /* the same, while Lua runs: asked on any thread, without the mutex */
  bool (*waits)(void *ctx);
  void (*readable)(void *ctx);    /* the descriptor of ph_loop_watch can be read: any thread */
  uint64_t (*stepped)(void *ctx); /* when the interpreter last looked for work, ns: any thread */
} ph_loop_hooks;

[[nodiscard]] int ph_loop_new(const ph_env *env, ph_loop **out); /* PH_ENOMEM, PH_EFILES */
/* A loop in simulated time (core/world.h), over that transport: without thread, signal or
 * descriptor. ph_loop_poll makes one turn and never waits, whatever `until` says. */
[[nodiscard]] int ph_loop_new_simulated(const ph_env *env, ph_transport *t, ph_loop **out);
bool ph_loop_simulated(const ph_loop *l);
/* Limits the TCP segments of later dials, node listeners and gateways, except on loopback.
 * A new loop has the limit 1220. */
void ph_loop_max_segment(ph_loop *l, int bytes);
/* takes the mutex; a field may be NULL */
void ph_loop_hooks_set(ph_loop *l, const ph_loop_hooks *h);
/* Starts the standby thread (all signals blocked in it) unless it is there. Without it the loop
 * only runs inside ph_loop_poll. */
[[nodiscard]] int ph_loop_standby(ph_loop *l);
bool ph_loop_has_standby(const ph_loop *l); /* true: it needs none, or has one */
void ph_loop_standby_stop(ph_loop *l);      /* joins it, if there is one */
/* Stops and joins the standby, closes everything, frees. After it no thread, file or socket is
 * left, but a thread that waits for a name server ends later, by itself. Calls no hook and no
 * event; connections closed with flush get their second to send what is queued. */
void ph_loop_free(ph_loop *l);

/* The interpreter's thread only: takes the loop (asking the standby to give it back if need be),
 * runs turn, polls until there is work for the interpreter, `until` (ns, PH_NEVER) has come or the
 * loop was woken; then leaves the loop. until = 0: one turn without waiting. */
void ph_loop_poll(ph_loop *l, uint64_t until);
/* From any thread, also from a signal handler: ends the poll under way, or the next one. */
void ph_loop_wake(ph_loop *l);
/* For a program with a loop of its own (outer.c): a descriptor that can be read while this loop has
 * something to do. It is made when it is first asked for, and closed with the loop. PH_EFILES,
 * PH_ENOMEM, PH_ENOTSUP: it is simulated */
[[nodiscard]] int ph_loop_fd(ph_loop *l);
/* Any thread: the descriptor can be read until the next ph_loop_answer. */
void ph_loop_call(ph_loop *l);
void ph_loop_answer(ph_loop *l); /* the program has come; what there is to do is looked up later */
/* The interpreter's thread goes back to the program, where it runs no slice before ph_loop_back.
 * The descriptor can be read from `due` on, ns; PH_NEVER: not for that reason. */
void ph_loop_rest(ph_loop *l, uint64_t due);
void ph_loop_back(ph_loop *l);
/* When the loop wants a turn that the standby thread would not come to in time, ns; 0: now */
uint64_t ph_loop_due(ph_loop *l);
bool ph_loop_woken(const ph_loop *l);

/* The mutex, for calls into transport and cluster from the interpreter's thread. Asks the standby
 * to give it back. Recursive locking is not allowed. */
void ph_loop_lock(ph_loop *l);
void ph_loop_unlock(ph_loop *l);

/* Watches one descriptor for the interpreter, as long as the loop lives: once it can be read,
 * hooks.readable is called until it cannot, and a slice of Lua that lasts too long is interrupted.
 * It stays the caller's, who closes it after the loop. Once a loop. PH_EINVAL: it cannot be
 * watched. PH_ENOTSUP: the loop is simulated. */
[[nodiscard]] int ph_loop_watch(ph_loop *l, int fd);

/* The TCP transport on this loop (owned by the loop; one per loop), or the one that a simulated
 * loop was given; its calls need the mutex. `listen` on a host's name waits for the resolver,
 * `dial` does not. Discovery files live in
 * `$XDG_RUNTIME_DIR/phub`, else `/tmp/phub-<uid>` (0700, owner checked). */
ph_transport *ph_loop_tcp(ph_loop *l);

/* SIGTERM, SIGINT, and SIGHUP where its action is the default one: fn(ctx, signum), under the
 * mutex, on whichever thread runs the loop then; the interpreter's poll ends. fn NULL: leave them
 * to the program. It gets back the actions that it had, and keeps those that it has set meanwhile.
 */
[[nodiscard]] int ph_loop_signals(ph_loop *l, void (*fn)(void *ctx, int signum), void *ctx);
/* For a program that never gives phub a turn. If is_ignored holds two seconds after a signal, the
 * program gets its signals back, and this one is raised again on the calling thread. In place of
 * the default action `exit_soon` handles it, and has another two seconds to make is_ignored false.
 */
typedef struct ph_signal_fallback {
  bool (*is_ignored)(void *ctx); /* on any thread; ctx is that of ph_loop_signals */
  void (*prepare)(void *ctx);    /* likewise, before exit_soon is installed */
  void (*exit_soon)(int signum); /* a signal handler */
} ph_signal_fallback;
void ph_loop_signal_fallback(ph_loop *l, const ph_signal_fallback *fallback);

/* Preemption (preempt.c; doc/dev/architecture.md): while a slice of Lua lasts too long and somebody
 * waits for the interpreter, the standby sends SIGURG to the thread that runs the slice. The
 * signal's handler calls `interrupt` there, which may only do what is safe in a signal handler. Now
 * and then that also happens when nobody waits. No signal is sent outside slices, to a thread that
 * waits in the system, or before the last interrupt is over. The process's handler of SIGURG is
 * replaced whenever it is not phub's, and is then called for the signals that phub has not sent.
 *
 * Before the standby starts. */
void ph_loop_preempt(ph_loop *l, void (*interrupt)(void *ctx), void *ctx);
/* Code of the host has run, and may have blocked SIGURG: the next slice unblocks it. */
void ph_loop_recheck_thread(ph_loop *l);
void ph_loop_time_slice(ph_loop *l, uint64_t ms); /* default 5 */
uint64_t ph_slice_length(const ph_loop *l);       /* that time, in ns */
/* A slice on this thread. due: when somebody else wants the interpreter (ns; 0: now). Slices of one
 * loop do not nest. */
void ph_slice_begin(ph_loop *l, uint64_t due);
void ph_slice_end(ph_loop *l);
/* The slice could have ended, but nobody else wants the interpreter: it begins anew. */
void ph_slice_renew(ph_loop *l);
/* of the slice under way; an even number: there is none */
uint64_t ph_slice_number(const ph_loop *l);
/* An interrupt is under way: no signal is sent. */
void ph_slice_armed(ph_loop *l, bool armed);
/* To be set (relaxed) by whatever may change `due`. */
atomic_bool *ph_slice_stir(ph_loop *l);
/* Does anybody wait? due: as it is now. */
bool ph_slice_wanted(ph_loop *l, uint64_t due);
uint64_t ph_slice_cpu(void); /* CPU time of this thread, ns */

typedef struct ph_local_node {
  char name[256]; /* several nodes may have the same */
  char address[256];
  bool is_stopped; /* by a signal */
} ph_local_node;

/* The nodes of this user on this host, in no order; returns how many there are. */
size_t ph_nodes_here(ph_local_node *nodes, size_t most);

/* The log tells of Lua code that blocks the node (blocked.c). `find` says whose code that is and
 * where, as "process ... at file.lua:12", or leaves the text empty: nothing is blocked. It runs in
 * a copy of the OS process, which may stand anywhere: so it may read all, and must not need memory
 * or a lock. Before the standby starts. */
enum { PH_BLOCKER = 950 };
typedef struct ph_block { /* all 0 before `find` */
  char text[PH_BLOCKER];
  ph_blocker blocker;
} ph_block;
void ph_loop_tell_blocked(ph_loop *l, void (*find)(void *ctx, ph_block *out), void *ctx);
/* The child that has blocked the interpreter since its last step, or none. On the standby only. */
ph_blocker ph_loop_blocker(const ph_loop *l);

#endif
