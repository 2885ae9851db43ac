/* Keeps a server from working on the state of its `init` while the child's real state is on its
 * way.
 *
 * The hub holds such a server once the start function has returned it. Until then nobody knows
 * which server is the child, and the start function may wait for any of them. So each server that
 * the function starts is gated: it reads only the messages of insiders. These are the start
 * function and all processes that descend from it. Timers, publications and other messages stay in
 * the mailbox, in their order.
 *
 * The start may depend on one of those, and must still succeed. So a server reads them, with a
 * warning, once its start is evidently waiting for it:
 * - an insider's call has stayed unanswered for half of its timeout;
 * - the process that the start function calls is calling the server;
 * - the start has polled for a second. Each round of a loop counts only for a limited time, so a
 *   few slow steps are no polling. */
#ifndef LPH_GATE_H
#define LPH_GATE_H

#include "process/lsched.h"

typedef struct lph_gate {
  lph_task *start; /* runs the start function; NULL: the gate is not in use */
  ph_ref sender;   /* ph_msg.from of its casts and sends: all starts of a hub share one pid */
  struct lph_insider *insiders; /* a list, which keeps those that have exited */
  uint64_t round_at;            /* when the current round began, ns */
  uint64_t patience;            /* how much longer the start may poll, ns; 0: the gate is open */
  bool has_timed_out;           /* a round has ended by a timeout, such as that of a sleep */
  bool has_server;
  bool has_held_mail;
  bool is_known_to_poll;
} lph_gate;

/* The current task is about to run a start function for a child that has a state elsewhere.
 * If the function is known to poll, its first sleep opens the gate. */
void lph_gate_begin(lph_gate *gate, lph_ctx *ctx, bool is_known_to_poll);
/* True if the start has polled, but not for long enough, while messages were held. */
bool lph_gate_has_starved_poll(const lph_gate *gate);
/* The start is over. Its servers read all messages again, unless the hub holds them. */
void lph_gate_end(lph_gate *gate);
/* The current task has made a process. It is an insider if its maker is one. PH_ENOMEM */
int lph_gate_add(lph_ctx *ctx, ph_proc *p) PH_MUST_CHECK;
/* A wait of this task has ended by its timeout. */
void lph_gate_on_timeout(const lph_task *t);
/* The start function is about to wait, perhaps for a process that waits for one of its servers. */
void lph_gate_on_wait(lph_gate *gate);
/* Moves the next message that a gated server may read to the front. False: there is none. */
bool lph_gate_admit(lph_proc *lp);

/* The ph_msg.from of a cast or send of this task. */
static inline ph_pid lph_gate_sender(const lph_task *t) {
  return t->gate ? t->gate->sender : t->self;
}

#endif
