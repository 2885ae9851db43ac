/* Which members are owed a share of the running children, under nodeup_redistribution.
 *
 * A member is owed its share when this hub meets its hub for the first time, so the end of a
 * partition moves nothing. The debt lasts across views until this node has given the share away,
 * or until a node leaves. Each node keeps its own account, for the children that it holds. */
#ifndef PH_HUB_NEWCOMERS_H
#define PH_HUB_NEWCOMERS_H

#include "hub/members/members.h"

typedef enum ph_sharing {
  PH_SHARING_OFF,    /* nobody has joined since a node last left */
  PH_SHARING_PAUSED, /* the ring lacks a node that it had at the last join */
  PH_SHARING_ON,
  PH_SHARING_DONE /* only children that defer their moves remain; the next view ends the debts */
} ph_sharing;

enum { PH_PARTED_HUBS = 128 };

typedef struct ph_newcomers {
  ph_sharing sharing;
  uint64_t view;                   /* the last one that was agreed on */
  size_t ring_size;                /* at the last join */
  uint32_t parted[PH_PARTED_HUBS]; /* hashes of the hubs that have gone last, and may return */
  uint32_t parted_count;
} ph_newcomers;

void ph__newcomers_met(ph_hub *h, ph_member *m);    /* The member enters the view. */
void ph__newcomers_parted(ph_hub *h, ph_member *m); /* It has left the view. */
void ph__newcomers_cancel(ph_hub *h);               /* A member begins to leave. */
void ph__newcomers_agreed(ph_hub *h);               /* The view is agreed on. */
void ph__newcomers_served(ph_hub *h); /* No child of this node is moving, or about to. */

/* True if this node has had the child since an earlier view, and owes that member a share. */
bool ph__is_owed(const ph_hub *h, const ph_row *r, const ph_member *m);
/* The member whose share has the child. NULL: no shares apply in this view. */
ph_member *ph__share_owner(const ph_hub *h, const ph_row *r);

#endif
