/* Decides what becomes of a child and its state when an outgoing move fails, without side effects.
 *
 * No outcome drops a state. A leaving node cannot keep one for long, so it commits early: the new
 * place then owns the state, and retries the start. */
#ifndef PH_HUB_MOVES_FAILURE_H
#define PH_HUB_MOVES_FAILURE_H

#include "hub/moves/moves.h"

typedef enum ph_move_problem {
  GONE,    /* the new place is unreachable, has no room now, or is no longer the right one */
  REFUSES, /* the child cannot start there, or cannot install its state */
  LATE
} ph_move_problem;

typedef enum ph_move_outcome {
  ASKED_AGAIN,  /* the new place may have taken the child, so only its answer ends the move */
  COMMITS,      /* the new place takes the child over while it is still starting */
  GOES_AHEAD,   /* the child ends here; its state, if any, waits at a stalled new place */
  OVER,         /* the child was stopped */
  ENDS_FIRST,   /* the hot swap becomes a cold one */
  WORKS_ON,     /* the instance continues here */
  BEGINS_AGAIN, /* the child restarts here with its state */
  STATE_STAYS   /* the state waits here until another node takes it */
} ph_move_outcome;

ph_move_outcome ph__failure_outcome(ph_hub *h, const ph_move *m, ph_move_problem p);
bool ph__can_commit_early(const ph_move *m);
bool ph__must_commit(const ph_move *m); /* no time is left to wait, or to try a better place */
bool ph__is_commit_immediate(const ph_move *m); /* STATE and COMMIT are sent together */

#endif
