/* The reserve: drained and unsteady members, for the children that can run nowhere else.
 *
 * These members are not in the ring. They have a ring of their own, with which the distribution
 * strategy is asked a second time, so its restrictions hold there too.
 *
 * A node that an operator has drained may be about to be switched off. So the other members keep
 * withdrawing their passes of its children, which then try those members again. A try that
 * would cost a state waits for a reason: see children/stay.c. */
#ifndef PH_HUB_RESERVE_H
#define PH_HUB_RESERVE_H

#include "hub/members/members.h"

typedef struct ph_reserve {
  size_t size; /* how many members it has in this view */
  /* While is_asked, the next three are swapped with the fields of that name in ph_placement. */
  bool is_asked;
  ph_ring ring;
  ph_index answers;
  ph_member **order;
  uint64_t retry_at; /* when this node withdraws its passes, ns; PH_NEVER: it has none */
  uint8_t retries;   /* since a member was last drained */
} ph_reserve;

/* Appends the reserve's nodes for the child to the n nodes in placement.order. Returns how many
 * there are then. */
size_t ph__reserve_append(ph_hub *h, const ph_row *r, size_t n);
/* An operator has drained the member. Earlier failures of its children on this node are void. */
void ph__reserve_drained(ph_hub *h, const ph_member *m);
void ph__reserve_look(ph_hub *h, const ph_fact *own_pass); /* Its row is dirty. */
void ph__reserve_look_at_all(ph_hub *h);                   /* The view is agreed on. */
uint64_t ph__reserve_run(ph_hub *h);                       /* returns when to call again, ns */

#endif
