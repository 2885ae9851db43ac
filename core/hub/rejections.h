/* For operators: the children that fail on this node although other nodes can run them, as after a
 * bad deploy. children/rejections.c keeps the records, and trial.c says when they are complete. */
#ifndef PH_HUB_REJECTIONS_H
#define PH_HUB_REJECTIONS_H

#include "hub/hub.h"

typedef enum ph_fault {
  PH_FAULT_INSTALL,   /* a new instance has refused the state */
  PH_FAULT_MIGRATION, /* the same, for a state of an older version */
  PH_FAULT_CAPTURE,   /* the callback that hands the state over has failed */
  PH_FAULT_START,
  PH_FAULT_CRASH,    /* right after each start */
  PH_FAULT_HANDOVER, /* it times out, or the state cannot be serialised */
  PH_FAULTS
} ph_fault;

typedef enum ph_blame {
  PH_BLAME_NONE,    /* the fault is over, or the child fails on other nodes too */
  PH_BLAME_WARNING, /* the fault may be meant, or may be due to load */
  PH_BLAME_NODE     /* a deploy must not go on to the next node */
} ph_blame;

typedef struct ph_rejection {
  ph_key id;
  ph_fault fault;
  ph_blame blame;
  const ph_bytes *reason; /* may be NULL */
} ph_rejection;

/* The next fault with a blame, in no order. `it` begins as 0. False: there is no other. */
bool ph_hub_next_rejection(ph_hub *h, ph_index_iter *it, ph_rejection *out);
bool ph_hub_rejection_of(ph_hub *h, const char *id, size_t len, ph_rejection *out);

/* The host's server is given a state whose version differs from that of its code. */
void ph_hub_meets_version(const ph_proc *p, bool is_newer);
/* True if this node may have given states a version that the code before its own cannot read. */
bool ph_hub_has_raised_versions(ph_hub *h);

/* True for a few seconds after this node has joined its cluster, while its first children arrive
 * and have yet to show that they run. */
bool ph_hub_is_on_trial(ph_hub *h);

#endif
