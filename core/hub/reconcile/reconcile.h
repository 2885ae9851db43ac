/* The centre of a hub: makes what runs on this node equal to what should run here.
 *
 * Each turn compares the two for the rows that are dirty, and for all children of this node after a
 * change of the view. It then starts, stops or moves children. The rules are in reconcile.c. */
#ifndef PH_HUB_RECONCILE_H
#define PH_HUB_RECONCILE_H

#include "hub/registry/registry.h"

typedef struct ph_reconcile {
  bool all_due;     /* all children are to be checked again, once the view is agreed */
  ph_cursor scan;   /* own facts that remain to be checked after a change of the ring */
  size_t look_from; /* the next bucket for look_for_lacks */
  size_t undecided; /* so many rows at the front of registry.undecided remain to be marked dirty */
} ph_reconcile;

bool ph__place_slice(ph_hub *h);  /* does a bounded part of the work; true: more remains */
void ph__place_agreed(ph_hub *h); /* the view is agreed: checks all children */
/* The member is gone. If it has a grace, its running children lose their facts and wait for it. */
void ph__await_children(ph_hub *h, ph_member *m);
void ph__place_undecided(ph_hub *h); /* checks children that run nowhere, or have two starts */

#endif
