/* Static children: those that the configurations of hubs name (child_specs).
 *
 * Such a list has a version. With version 0, the default, each hub proposes its children, and the
 * listings of all nodes decide about changes (registry/listings.h). A list of a higher version
 * replaces them all. The highest list is on every node, and is kept while the hub has one.
 * The arbiter of each id compares the list with the row of that id: it starts what is missing,
 * unless it was stopped, replaces what has another spec or other metadata, and ends what the list
 * lacks.
 */
#ifndef PH_HUB_STATICS_H
#define PH_HUB_STATICS_H

#include "hub/members/members.h"
#include "hub/registry/listed.h"

typedef struct ph_static_lists {
  ph_statics *highest; /* of all hubs; NULL: no list has a version */
  ph_statics *own;     /* this hub's, until it is published */
  bool own_listed;     /* it is complete */
  bool is_withheld;    /* nodes of 0.10.0 could not read it */
  ph_statics *durable; /* the durable children that this hub has proposed, with any version */
  /* How far the highest list was compared with the rows: first child by child of the list, then
   * bucket by bucket of the rows. */
  ph_index_iter compared;
  uint32_t compared_bucket;
} ph_static_lists;

void ph__statics_row(ph_hub *h, ph_row *r); /* at its arbiter: makes the row what the list says */
bool ph__statics_slice(ph_hub *h);  /* takes this hub's own list, compares; true: there is more */
void ph__statics_forget(ph_hub *h); /* the highest list */
void ph__statics_free(ph_hub *h);
/* True if this hub's own list may leave the node. Otherwise it may set `is_withheld`. */
bool ph__statics_may_send_own(ph_hub *h);
/* Sends some of the list to a member that is to have it; true: there is more. */
bool ph__statics_send(ph_hub *h, ph_member *m);
void ph__w_list(ph_hub *h, ph_buf *b);          /* begins `b` with the message LIST */
void ph__w_statics(const ph_hub *h, ph_buf *b); /* which list this is: 3 fields */
[[nodiscard]] int ph__r_statics(ph_hub *h, ph_member *m, ph_reader *r); /* those of a member */
ph_on_message ph__on_list;
ph_on_row ph__on_static;

#endif
