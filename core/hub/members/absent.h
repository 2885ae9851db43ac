/* For operators: the members that were lost without leaving. One stays in the list until it
 * returns, is forgotten, or a node of another name joins in its place.
 *
 * During the first ph_hub_config.grace ms in this list, the plain children that ran on the member
 * are not started elsewhere. Their rows have its mark. A mark only delays a start, so nodes need
 * not agree on it. */
#ifndef PH_HUB_MEMBERS_ABSENT_H
#define PH_HUB_MEMBERS_ABSENT_H

#include "hub/members/members.h"

typedef struct ph_absentee {
  ph_list list;        /* ph_members.absent, the oldest first */
  uint64_t grace_ends; /* ns; 0: it has no grace, or no longer */
  uint8_t mark;        /* see ph_row.awaits */
  size_t len;
  char name[]; /* with a NUL */
} ph_absentee;

void ph__absent_note_loss(ph_hub *h, const ph_member *m); /* Without memory, it goes unnoted. */
void ph__absent_note_join(ph_hub *h, const ph_member *m);
bool ph__absent_forget(ph_hub *h, ph_key name); /* False: it was not in the list. */
const ph_absentee *ph__absent_in_grace(const ph_hub *h, const ph_member *m); /* NULL: it is not */
const ph_absentee *ph__absent_awaited(const ph_hub *h, const ph_row *r);     /* NULL: none is */
uint64_t ph__absent_run(ph_hub *h); /* Ends the graces that are over. When to call again, ns. */
void ph__absent_end(ph_hub *h);

#endif
