/* For which nodes children wait, and what an operator can do about that.
 *
 * Errors, the log and `phub status` all take their words from here. Nothing in a hub depends on
 * them. They state what this node knows, and an observer repeats what a member has told it. */
#ifndef PH_HUB_BLOCKAGE_H
#define PH_HUB_BLOCKAGE_H

#include "hub/host/hub.h"

enum { PH_BLOCKAGE_TEXT = 1100 };

typedef struct ph_blockage {
  const char *kind;            /* of the problem in `phub status` */
  size_t nodes;                /* how many are awaited */
  char text[PH_BLOCKAGE_TEXT]; /* who waits, for whom and why; then ". " and the advice */
  size_t cause_len;            /* of the part before ". " */
} ph_blockage;

/* Each returns false if nothing waits for another node, and then leaves `out` undefined. */

bool ph_hub_blockage(ph_hub *h, ph_blockage *out); /* of any child */
/* Of the first child that will save, on a node that keeps states in memory. */
bool ph_hub_coming_blockage(ph_hub *h, ph_blockage *out);
/* Too few nodes are in view for the quorum strategy. */
bool ph_hub_quorum_blockage(ph_hub *h, ph_blockage *out);
/* Of one child, which need not exist yet. is_durable: the request has a durable spec.
 * An observer sets only `text`. */
bool ph_child_blockage(ph_hub *h, ph_key id, bool is_durable, ph_blockage *out);

#endif
