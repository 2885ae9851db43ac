/* The last fault of each child that has failed on this node. A record outlasts the child's stay
 * here, and ends when the failed step succeeds or the child is stopped. hub/rejections.h reads
 * them.
 *
 * A node that has just restarted knows nothing of the past. So the holder of a child gives
 * testimony with its snapshot (testimony.c). */
#ifndef PH_HUB_CHILDREN_REJECTIONS_H
#define PH_HUB_CHILDREN_REJECTIONS_H

#include "hub/members/members.h"
#include "hub/rejections.h"

typedef enum ph_trial { PH_TRIAL_AWAITED, PH_TRIAL_RUNS, PH_TRIAL_OVER } ph_trial;

enum { PH_DEPARTED_NAMES = 63 }; /* ph_row.worked_on is the place of one, plus 1 */
enum { PH_EARLY_CRASH_MS = 2000 };

typedef struct ph_rejections {
  ph_index records;  /* by the hash of the child's id */
  bool has_migrated; /* a state to the version of this node's code */
  /* trial.c; ns */
  ph_trial trial;
  uint64_t trial_ends_at;
  uint64_t active_at; /* when a child last arrived here, or began to fail */
  /* testimony.c: hashes of the names of members that have left, crashed or were drained */
  uint64_t departed[PH_DEPARTED_NAMES];
  uint8_t departed_count;
} ph_rejections;

/* ---- rejections.c. Without memory, a fault goes unrecorded. */
void ph__rejections_begin(ph_hub *h);
void ph__rejections_end(ph_hub *h);
void ph__rejections_tick(ph_hub *h);                 /* drops the records that are over */
void ph__rejection_look(ph_hub *h, const ph_row *r); /* The row is dirty. */
void ph__record_fault(const ph_child *c, ph_fault fault, ph_bytes *reason);
void ph__record_hang(const ph_child *c, ph_bytes *reason); /* a fault of the start */
unsigned ph__count_hangs(const ph_hub *h, const ph_row *r);
bool ph__may_run_elsewhere(ph_hub *h, const ph_row *r); /* The row has a live start. */
void ph__record_crash(ph_child *c, const ph_proc *p, ph_bytes *reason);
void ph__rejection_runs(const ph_child *c);
/* The child's process has answered the request of its move, or has failed to. */
void ph__rejection_captured(const ph_child *c);
void ph__rejection_installed(const ph_child *c);
void ph__rejection_exited(const ph_child *c); /* The process of an incoming move has ended. */
bool ph__crashes_at_once(const ph_child *c);  /* after each start */
bool ph__has_rejection(ph_hub *h, const ph_row *r);

/* ---- testimony.c */
/* True if the child has crashed on the fact's node, and was restarted less than `ms` ago. */
bool ph__has_crashed_within(const ph_hub *h, const ph_fact *f, uint64_t ms);
void ph__note_departure(ph_hub *h, const ph_member *m); /* Its children are about to go. */
ph_testimony ph__testimony_for(ph_hub *h, const ph_row *r, const ph_member *m);

#endif
