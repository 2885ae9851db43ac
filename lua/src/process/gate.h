/* Keeps a server from working on the state of its `init` while the child's real state is on its
 * way.
 *
 * The hub holds such a server once the start function has returned it. Until then nobody knows
 * which server is the child, and the start function may wait for any of them. So each server that
 * the function starts is gated: it reads only the messages of insiders. These are the start
 * function and all processes that descend from it. Timers, publications and other messages stay in
 * the mailbox, in their order.
 *
 * A server may need one of those to answer an insider's call. It then reads them after a delay,
 * since its start would otherwise fail for ever. */
#ifndef LPH_GATE_H
#define LPH_GATE_H

#include "process/lsched.h"

typedef struct lph_gate {
  lph_task *start; /* runs the start function; NULL: the gate is not in use */
  ph_ref sender;   /* ph_msg.from of its casts and sends: all starts of a hub share one pid */
  struct lph_insider *insiders; /* a list, which keeps those that have exited */
} lph_gate;

/* The current task is about to run a start function for a child that has a state elsewhere. */
void lph_gate_begin(lph_gate *gate, lph_ctx *ctx);
/* The start is over. Its servers read all messages again, unless the hub holds them. */
void lph_gate_end(lph_gate *gate);
/* The current task has made a process. It is an insider if its maker is one. PH_ENOMEM */
int lph_gate_add(lph_ctx *ctx, ph_proc *p) PH_MUST_CHECK;
/* Moves the next message that a gated server may read to the front. False: there is none. */
bool lph_gate_admit(lph_proc *lp);

/* The ph_msg.from of a cast or send of this task. */
static inline ph_pid lph_gate_sender(const lph_task *t) {
  return t->gate ? t->gate->sender : t->self;
}

#endif
