/* What a hub reports to operators: counters, latencies, and a few facts about its members. Nothing
 * in a hub depends on these numbers. */
#ifndef PH_HUB_STATS_H
#define PH_HUB_STATS_H

#include "base/histogram.h"
#include "hub/host/hub.h"

/* X(name, help). A line here is all that a new counter needs: count with `h->stats.name++`, and
 * /metrics has it as phub_hub_<name>_total{hub="..."}. */
#define PH_HUB_COUNTERS(X)                                                                         \
  X(child_restarts, "Children of this node that have ended and were to start again.")              \
  X(child_moves, "Children that have come to this node after they had run on another one.")        \
  X(lost_handovers, "States of children that this node has lost in a handover.")                   \
  X(lost_states,                                                                                   \
    "Children that may have lost acknowledged writes, as all their replicas are gone.")            \
  X(dropped_states, "Saved states that this node has dropped in a conflict.")

enum { PH_ERROR_CODES = 24, PH_ERROR_CODE_SIZE = 32 };

typedef struct ph_error_count {
  char code[PH_ERROR_CODE_SIZE]; /* "": unused */
  uint64_t count;
} ph_error_count;

typedef struct ph_hub_stats {
#define PH_FIELD(name, help) uint64_t name;
  PH_HUB_COUNTERS(PH_FIELD)
#undef PH_FIELD
  bool has_agreed;      /* on a view, ever */
  ph_histogram commits; /* from a change of a durable state until that change is committed */
  ph_histogram calls;   /* by child id, from this node; the host adds these */
  ph_error_count call_errors[PH_ERROR_CODES];
} ph_hub_stats;

ph_hub_stats *ph_hub_stats_of(ph_hub *h);
/* Codes may come from peers, so their number is bounded: the rest counts as "other". */
void ph_count_call_error(ph_hub_stats *s, const char *code);

/* Has it yet to agree on its first view with the nodes that are up? A hub that waits for nodes that
 * are down, or that cannot work with the others, does not count as joining. */
bool ph_hub_is_joining(const ph_hub *h);
/* May an operator stop the next node, as far as this hub is concerned? A member is PH_JOINS or
 * PH_REPAIRS only after its start. One that waits for absent nodes counts as PH_READY. */
typedef enum ph_readiness {
  PH_READY,
  PH_JOINS,   /* it has yet to get the children, the claims and a place in the roster */
  PH_REPAIRS, /* states that have only one copy are getting another one */
  PH_REFUSED  /* it runs nothing, because the nodes that it reaches are of another cluster */
} ph_readiness;
ph_readiness ph_hub_readiness(const ph_hub *h);
/* True if a hub with a storage has never met another member, although `join` names nodes that have
 * not answered. This node may be a replacement that has none of its cluster's data. */
bool ph_hub_is_isolated(const ph_hub *h);
/* Calls `each` with the name of each member that is gone: one that was lost, or that the roster
 * still counts. A name may come twice. `each` must not change the hub. */
void ph_hub_each_absent(ph_hub *h, void (*each)(void *ctx, ph_key name), void *ctx);
/* How many saved states have fewer than two copies on members in view with a working disk, although
 * the hub has other members. Observers do not know. With many children, it may be seconds old. */
size_t ph_hub_single_copies(ph_hub *h);
typedef struct ph_zone_stats {
  bool is_strict;          /* no new pair is within one zone */
  size_t same_zone_states; /* with both copies in one zone. Unless 0, it may be seconds old. */
  size_t voters, majority, quorum; /* all 0 without a roster */
  size_t own_voters;               /* in this node's zone */
  size_t present_elsewhere;        /* voters in view, in other zones */
} ph_zone_stats;
bool ph_hub_zone_stats(ph_hub *h, ph_zone_stats *out); /* false: there are not several zones */
/* While the disk counts as slow, how long its latest slow write has taken, in ms; else 0. */
uint64_t ph_hub_slow_write(const ph_hub *h);
/* The next node in view that runs the hub in another cluster; prev NULL: the first. */
const ph_nodeent *ph_hub_next_foreign(ph_hub *h, const ph_nodeent *prev);
/* The same for the nodes that the hub refuses because their release is too old. */
const ph_nodeent *ph_hub_next_outdated(ph_hub *h, const ph_nodeent *prev);
/* The hub runs nothing, because members of 0.10.0 have yet to get their first voters. */
bool ph_hub_awaits_upgrade(const ph_hub *h);
/* ph_hub_config.founding_size while there is no cluster and too few members for one; else 0. */
uint32_t ph_hub_founders_needed(const ph_hub *h);
/* How many members this node must reach, itself included; 0: it needs no quorum. */
size_t ph_hub_quorum(const ph_hub *h);
/* True if the hub has no quorum because too few of the nodes that count for it are in view. */
bool ph_hub_lacks_nodes(ph_hub *h, size_t *present, size_t *needed);
bool ph_hub_is_drained(ph_hub *h, const ph_nodeent *member); /* by its program or an operator */
/* How many children are on this node although it is drained, and the id of one of them. */
size_t ph_hub_kept(ph_hub *h, ph_key *example);
/* While this node takes no children because it keeps dropping out: what it loses. Else NULL. */
const char *ph_hub_keeps_losing(const ph_hub *h);
/* The next node that has a vote under majority_quorum and does not run the hub in view, in no
 * order. `it` begins as 0. False: there is no other. */
bool ph_hub_missing_voter(ph_hub *h, ph_index_iter *it, ph_key *name);
/* Has this node been connected to a node of that name, does one of its hubs remember one, or does
 * `join` name one in vain? */
bool ph_node_remembers(ph_node *n, const char *name, size_t len);

#endif
