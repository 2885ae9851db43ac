/* For operators: the members that were lost without leaving. One stays in the list until it
 * returns, is forgotten, or a node of another name joins in its place. */
#ifndef PH_HUB_MEMBERS_ABSENT_H
#define PH_HUB_MEMBERS_ABSENT_H

#include "hub/members/members.h"

typedef struct ph_absentee {
  ph_list list; /* ph_members.absent, the oldest first */
  size_t len;
  char name[];
} ph_absentee;

void ph__absent_note_loss(ph_hub *h, const ph_member *m); /* Without memory, it goes unnoted. */
void ph__absent_note_join(ph_hub *h, const ph_member *m);
bool ph__absent_forget(ph_hub *h, ph_key name); /* False: it was not in the list. */
void ph__absent_end(ph_hub *h);

#endif
