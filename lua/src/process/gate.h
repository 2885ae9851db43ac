/* Keeps a server from working on the state of its `init` while the child's real state is on its
 * way.
 *
 * The hub holds such a server once the start function has returned it. Until then nobody knows
 * which server is the child, and the start function may wait for any of them. So each server that
 * the function starts is gated: it reads only the messages of insiders. These are the start
 * function and all processes that descend from it. Timers, publications and other messages stay in
 * the mailbox, in their order.
 *
 * No message from outside ever passes. The server's own timers pass if the start would otherwise
 * fail or hang:
 * - an insider's call has stayed unanswered for half of its timeout;
 * - a timer has waited for 5 s, and the start function is in a loop or waits without a timeout;
 * - the function has failed before while a timer waited. */
#ifndef LPH_GATE_H
#define LPH_GATE_H

#include "process/lsched.h"

typedef enum lph_gate_timers {
  LPH_TIMERS_WAIT,
  LPH_TIMERS_NEEDED, /* they pass as soon as the start function sleeps */
  LPH_TIMERS_PASS
} lph_gate_timers;

typedef struct lph_gate {
  lph_task *start; /* runs the start function; NULL: the gate is not in use */
  ph_ref sender;   /* ph_msg.from of its casts and sends: all starts of a hub share one pid */
  struct lph_insider *insiders; /* a list, which keeps those that have exited */
  lph_gate_timers timers;
  ph_timer patience;      /* runs from the first held message */
  uint64_t waits, sleeps; /* of the function, since it has a server; a sleep has a timeout */
  const char *held;       /* the kind of the first held message from outside; NULL: none */
  ph_pid held_from, held_by;
  bool has_server;
  bool has_held_timer;
  bool is_late; /* `patience` has fired */
  bool has_explained;
  bool warns_of_timer; /* a state follows, and no timer has passed yet */
} lph_gate;

/* The current task is about to run a start function for a child whose state is kept. */
void lph_gate_begin(lph_gate *gate, lph_ctx *ctx, lph_gate_timers timers);
/* True if the failure of the start may be due to a timer that was held. */
bool lph_gate_may_have_lacked_timer(const lph_gate *gate);
/* Logs, once, which held message the start may be waiting for. Does nothing if none is held. */
void lph_gate_explain(lph_gate *gate, const char *outcome);
/* The start is over. Its servers read all messages again, unless the hub holds them. */
void lph_gate_end(lph_gate *gate);
/* The current task has made a process. It is an insider if its maker is one. PH_ENOMEM */
[[nodiscard]] int lph_gate_add(lph_ctx *ctx, ph_proc *p);
/* The start function is about to wait. */
void lph_gate_on_wait(lph_gate *gate);
/* Moves the next message that a gated server may read to the front. False: there is none. */
bool lph_gate_admit(lph_proc *lp);

/* The ph_msg.from of a cast or send of this task. */
static inline ph_pid lph_gate_sender(const lph_task *t) {
  return t->gate ? t->gate->sender : t->self;
}

#endif
