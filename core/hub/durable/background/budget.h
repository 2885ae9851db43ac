/* A hub's one budget for background work, which is work that no caller waits for.
 *
 * Time: all background work of a turn shares one short slice.
 * Bytes: a copy holds its size from before it is read until the other node has stored it. So the
 * copies in memory, on the links and in a write to the disk exceed the budget by at most one copy.
 *
 * Only the node that begins a transfer holds bytes for it, and it never waits for room while it
 * holds any. Two nodes therefore cannot wait for each other's budget. */
#ifndef PH_HUB_BUDGET_H
#define PH_HUB_BUDGET_H

#include "hub/hub.h"

/* Work that makes no progress for so long stops counting. That is longer than a slow disk takes,
 * which more work would only slow down further. */
enum { PH_STALLED_MS = 10000 };

typedef struct ph_budget_hold { /* zeroed: nothing is held */
  uint32_t bytes;
  uint32_t round;
} ph_budget_hold;

typedef struct ph_budget {
  uint64_t slice_ends_at; /* ns; 0: this turn has had no background work */
  uint64_t held;          /* the sum of the holds of this round */
  uint64_t progress_at;   /* when a hold last began or ended, ns */
  uint64_t resumes_at;    /* see ph__budget_yield, ns; 0: it does not yield */
  uint32_t round;         /* rises after a stall */
} ph_budget;

/* False: the slice is over, and the hub takes another turn. Take one step before asking, or earlier
 * work may use up every slice. A simulated clock stands still, so limit the steps too. */
bool ph__budget_has_time(ph_hub *h);

/* The members have changed. Sleepers wait for a moment, in which the awake children fail over. */
void ph__budget_yield(ph_hub *h);
bool ph__budget_is_yielding(const ph_hub *h); /* The hub takes a turn when that is over. */

size_t ph__budget_bytes(const ph_hub *h); /* also what one write stages, or erases */
bool ph__budget_is_negligible(const ph_hub *h, uint64_t bytes); /* Such a copy needs no hold. */
bool ph__budget_has_room(const ph_hub *h); /* False: the hub takes a turn when there is room. */
void ph__budget_hold(ph_hub *h, ph_budget_hold *hold, uint64_t bytes); /* replaces what it held */
void ph__budget_release(ph_hub *h, ph_budget_hold *hold);

uint64_t ph__budget_end_turn(ph_hub *h); /* when the next turn is needed, ns */

#endif
