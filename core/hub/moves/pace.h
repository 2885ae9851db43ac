/* Paces moves by the bytes of their states. A child serves until its move begins, and then waits
 * for all states that are ahead of its own on the link.
 *
 * So moves begin in batches. The first batch of a view is small, and each further one has what the
 * previous one has shown to arrive in a short time. A batch ends when most of its children run
 * again. Slow children hold it up for a second or a few, and a busy link while it is busy.
 *
 * Not paced: children without a state, sleepers, moves that a user has asked for, and those of a
 * node that leaves or whose drain is overdue. */
#ifndef PH_HUB_MOVES_PACE_H
#define PH_HUB_MOVES_PACE_H

#include "hub/members/members.h"

typedef struct ph_batches {
  uint8_t number;              /* of the current batch, never 0: see ph_intent.batch */
  size_t budget, bytes;        /* it is full when `bytes` has reached `budget` */
  size_t children, arrived;    /* of the current batch */
  uint64_t began;              /* its first move, ns */
  uint64_t quickest;           /* the time of the quickest full batch of this view, ns */
  ph_fence behind;             /* of an overdue batch: passes the links after its states */
  size_t handed, handed_bytes; /* the states that were captured for a handover in this view */
  bool has_deferred;           /* some child waits for a later batch */
} ph_batches;

void ph__batches_reset(ph_hub *h);
bool ph__batch_is_full(const ph_hub *h);
/* The running child is about to move. False: it has to wait for a later batch. */
bool ph__batch_admits(ph_hub *h, ph_child *c);
/* The size of a state that is handed over is known only now. */
void ph__batch_captured(ph_hub *h, const ph_child *c, size_t bytes);
void ph__batch_look(ph_hub *h, ph_row *r); /* the row is dirty */
void ph__batch_run(ph_hub *h);             /* ends the batch when that is due */
uint64_t ph__batch_due(const ph_hub *h);   /* when to call that again, ns */

#endif
