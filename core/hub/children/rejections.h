/* The last fault of each child that has failed on this node. A record outlasts the child's stay
 * here, and ends when the failed step succeeds or the child is stopped. hub/reports/rejections.h
 * reads them.
 *
 * A node that has just restarted knows nothing of the past. So the holder of a child gives
 * testimony with its snapshot (testimony.c). */
#ifndef PH_HUB_CHILDREN_REJECTIONS_H
#define PH_HUB_CHILDREN_REJECTIONS_H

#include "hub/members/members.h"
#include "hub/reports/rejections.h"

enum { PH_DEPARTED_NAMES = 63 }; /* ph_row.worked_on is the place of one, plus 1 */
enum {
  PH_STABLE_MS = 5000,  /* an instance that has run for so long has stayed up */
  PH_SETTLED_MS = 30000 /* and from then on its crash continues no series */
};

typedef struct ph_rejections {
  ph_index records;       /* by the hash of the child's id */
  bool has_migrated;      /* a state to the version of this node's code */
  uint64_t arrived_at;    /* when a child from another node last began to run here, ns */
  struct ph_trial *trial; /* trial.c; NULL: the host wants none */
  /* testimony.c: hashes of the names of members that have left, crashed or were drained */
  uint64_t departed[PH_DEPARTED_NAMES];
  uint8_t departed_count;
} ph_rejections;

/* A child has not come up on this node, or has crashed. Valid until its record changes. */
typedef struct ph_failure {
  ph_key id;
  ph_entry *entry;
  ph_fault fault;
  const ph_bytes *reason; /* may be NULL */
  uint64_t at;            /* ns */
  bool is_late;           /* a crash of an instance older than PH_STABLE_MS */
  bool is_down;           /* no instance has run here since */
  bool has_recovered;     /* one has stayed up, and for longer than those that kept crashing */
  bool fails_elsewhere;   /* or no other node has its start function */
  bool had_state;         /* that an earlier instance had saved */
} ph_failure;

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
bool ph__failure_of(ph_hub *h, ph_key id, ph_failure *out);
bool ph__next_failure(ph_hub *h, ph_index_iter *it, ph_failure *out); /* `it` begins as 0 */
void ph__forget_failure(ph_hub *h, ph_key id);
/* Forgets the earlier failures of that start function's children that other nodes have now. */
void ph__forget_failures(ph_hub *h, const ph_entry *entry, uint64_t before);

/* ---- testimony.c */
/* True if the child has crashed on the fact's node, and was restarted less than `ms` ago. */
bool ph__has_crashed_within(const ph_hub *h, const ph_fact *f, uint64_t ms);
void ph__note_departure(ph_hub *h, const ph_member *m);    /* Its children are about to go. */
uint8_t ph__departed_number(const ph_hub *h, ph_key name); /* as in ph_row.worked_on; 0: none */
ph_testimony ph__testimony_for(ph_hub *h, const ph_row *r, const ph_member *m);

#endif
