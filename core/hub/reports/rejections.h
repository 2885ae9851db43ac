/* For operators: the children that fail on this node. children/rejections.c keeps the records.
 * trial.h decides whether they stop a deploy. */
#ifndef PH_HUB_REJECTIONS_H
#define PH_HUB_REJECTIONS_H

#include "hub/host/hub.h"

typedef enum ph_fault {
  PH_FAULT_INSTALL,   /* a new instance has refused the state */
  PH_FAULT_MIGRATION, /* the same, for a state of an older version */
  PH_FAULT_NEWER,     /* the same, for a state of a newer version */
  PH_FAULT_CAPTURE,   /* the callback that hands the state over has failed */
  PH_FAULT_START,
  PH_FAULT_CRASH,
  PH_FAULT_HANDOVER, /* it times out, or the state cannot be serialised */
  PH_FAULTS
} ph_fault;

typedef enum ph_effect { /* of a fault */
                         PH_EFFECT_NONE,
                         PH_EFFECT_NO_MOVE, /* the child runs, but not where it belongs */
                         PH_EFFECT_OUTAGE,  /* the child runs nowhere, or keeps crashing */
                         PH_EFFECTS
} ph_effect;

typedef struct ph_rejection {
  ph_key id;
  ph_fault fault;
  ph_effect effect;
  const ph_bytes *reason; /* may be NULL */
} ph_rejection;

/* The next fault with an effect, in no order. `it` begins as 0. False: there is no other. */
bool ph_hub_next_rejection(ph_hub *h, ph_index_iter *it, ph_rejection *out);
bool ph_hub_rejection_of(ph_hub *h, const char *id, size_t len, ph_rejection *out);

/* Calls `each` for the children that run nowhere, and whose start function this node cannot load.
 * `each` must not change the hub. */
void ph_hub_each_unloadable(ph_hub *h, void (*each)(void *ctx, ph_key id, const char *why),
                            void *ctx);

/* The host's server is given a state whose version differs from that of its code. */
void ph_hub_meets_version(const ph_proc *p, bool is_newer);
/* True if this node may have given states a version that the code before its own cannot read. */
bool ph_hub_has_raised_versions(ph_hub *h);

#endif
