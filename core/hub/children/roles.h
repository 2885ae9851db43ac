/* Roles of a child's instances: one is active and reads the child's messages, the others stand by.
 * Only some redundancy strategies have roles (role.c). */
#ifndef PH_HUB_ROLES_H
#define PH_HUB_ROLES_H

#include "hub/members/ack.h"

typedef struct ph_role { /* of an instance here: ph_extra.role */
  ph_fence claim;        /* it is to be active once every member knows */
  ph_row *row;
  uint64_t serial; /* of the process that was told */
  bool active;     /* what it was told */
  uint64_t heir;   /* of the process that has got the state of an active one; 0: none */
} ph_role;

/* The lower, the sooner an instance is the active one. f: its fact, or NULL; place: of its node
 * among those named for the child, or their number. */
size_t ph__role_rank(const ph_fact *f, size_t place, size_t homes);
/* Under other strategies than before: children that have one instance keep that as the active one.
 */
void ph__roles_begin(ph_hub *h);
void ph__role_look(ph_hub *h, ph_row *r); /* the row has changed */
/* The active one is here, and ends. Where is the next one? NULL: none runs. */
ph_member *ph__role_heir(ph_hub *h, const ph_row *r);
/* The instance here has come with the state of the active one, and takes its role. ph__role_claim:
 * it has run here before that, and the active one has just given up the role. */
void ph__role_comes(ph_hub *h, ph_row *r);
void ph__role_claim(ph_hub *h, ph_row *r);
void ph__role_end(ph_child *c); /* it has gone, or runs no longer */
/* True if another instance is active, and this one has no state that is worth merging. */
bool ph__has_only_stood_by(const ph_child *c);
bool ph__is_surplus(const ph_child *c);      /* such a standby, after replication has ended */
bool ph__may_have_standbys(const ph_hub *h); /* also such ones */
/* Marks a standby, which stays recognisable as one when replication has ended. */
void ph__role_mark_standby(ph_child *c);
/* True if a running replica waits for this instance to start: for its state, or for its end. */
bool ph__delays_replica(const ph_child *c);
/* True if the instance has claimed the role, but has neither acted nor inherited a state. */
bool ph__has_only_claimed(const ph_child *c);

#endif
