/* A linearizability checker for the history of one durable child, as its callers saw it.
 *
 * The sequential model: the child is absent, or present with a state. A start creates it with the
 * state {0, 0}, and a stop removes it. A call replies with the state that it found. An increment
 * then adds 1 to the count and records itself as the writer, so every state names the operation
 * that produced it, and a lost write cannot hide behind another one with the same count.
 *
 * A finishing call is an increment after which the child ends by itself. The end is a step of its
 * own, which no caller is told of: it may happen at any time while that state is the current one.
 *
 * A call on demand may start the child at any time until it takes effect, or its caller gives up.
 * An operation with an unknown outcome takes effect at most once, at any time after its invocation.
 */
#ifndef PH_HUB_TEST_LINEARIZABILITY_H
#define PH_HUB_TEST_LINEARIZABILITY_H

#include <stddef.h>
#include <stdint.h>

typedef enum lin_kind { LIN_START, LIN_STOP, LIN_INCREMENT, LIN_FINISH, LIN_READ } lin_kind;

typedef enum lin_outcome {
  LIN_UNKNOWN, /* a timeout, a crash of the caller, or any error that leaves the effect open */
  LIN_OK,
  LIN_REFUSED /* a start found the child present; any other operation found it absent */
} lin_outcome;

typedef struct lin_state {
  uint32_t count;
  uint32_t writer; /* 1 + the index of the last increment in the history; 0: there was none */
} lin_state;

typedef struct lin_op {
  lin_kind kind;
  bool on_demand;
  lin_outcome outcome;
  uint32_t invoked, returned; /* distinct positions in the real-time order of all events */
  lin_state seen;             /* the reply to a call whose outcome is LIN_OK */
} lin_op;

#define LIN_PENDING UINT32_MAX /* lin_op.returned while the caller still waits */

/* NULL if the history is linearizable. Otherwise the first operation whose result no order of the
 * operations explains. At most 64 operations that took effect may overlap. */
const lin_op *lin_check(const lin_op *ops, size_t count);

#endif
