/* Counts how often this node has dropped out of a cluster that went on without it. unsteady.c acts
 * on the counts.
 *
 * One outage may have several symptoms, so each has a count of its own. */
#ifndef PH_HUB_DROPOUTS_H
#define PH_HUB_DROPOUTS_H

#include "hub/members/members.h"

typedef enum ph_symptom {
  PH_LOST_MEMBERS,
  PH_LOST_LEASES, /* its quorum, although no member had left the view */
  PH_FROZEN,      /* its process was stopped, and members have given it up meanwhile */
  PH_LOST_SESSION,
  PH_SYMPTOMS
} ph_symptom;

enum { PH_DROPOUTS = 3, PH_STEADY_MS = 60000 };

typedef struct ph_dropouts {
  uint8_t counts[PH_SYMPTOMS]; /* since the node was last steady; at most PH_DROPOUTS */
  uint64_t steady_at;          /* when they are forgotten, ns; 0: all are 0 */
  bool is_fresh;               /* a count has reached the limit, or has risen at it */
  uint64_t parted_at;          /* when the last member left the view, ns; 0: none has */
  size_t stayed;               /* members that remained then, with this node; 0: it was counted */
  size_t returned;             /* members that ran then, and have entered the view since */
  uint64_t quorum_lost_at;     /* the last of the PH_LOST_LEASES, ns; 0: it cannot be withdrawn */
  uint64_t frozen_at;          /* when this node's last freeze began, ns: see self.resumed_at */
  bool may_count_freeze;       /* that freeze has not been counted */
} ph_dropouts;

void ph__dropout(ph_hub *h, ph_symptom symptom);
void ph__dropouts_parted(ph_hub *h);                  /* a member has left the view */
void ph__dropouts_met(ph_hub *h, const ph_member *m); /* the member enters the view */
void ph__dropouts_lost_quorum(ph_hub *h);
void ph__dropouts_resumed(ph_hub *h, uint64_t frozen_at, uint64_t resumed_at); /* this process */
void ph__dropouts_link_reset(ph_hub *h, const ph_member *m);

/* A greeting tells of its node's last freeze, so that the others do not blame themselves for it. */
enum { PH_FREEZE_FIELDS = 2 };
void ph__freeze_write(const ph_hub *h, ph_buf *b);
void ph__freeze_read(ph_hub *h, ph_member *m, ph_reader *r);

#endif
