/* The seam between a hub and its strategies: a table of functions for each kind.
 *
 * phub's own strategies are files in strategies/. The host may bring others (ph_hub_config.own).
 * One of these begins as a copy of its kind's table in ph_host_strategies, with a name and a
 * version of its own, and adds the functions marked "host". The rest of the table is for phub's own
 * ones.
 *
 * The functions are called in the hub's turns, for messages of other hubs, and when the host reads
 * where a child is. They answer at once, from what this node knows, and keep no pointer to a row, a
 * child or a member. They may read the hub, and never free it.
 *
 * `self` is the strategy's state in one hub. It begins with the values of the options, each a
 * double, in the order in which they are declared; that of a host's strategy with a ph_raw. When
 * other options apply, another state begins before this one ends. */
#ifndef PH_HUB_STRATEGY_H
#define PH_HUB_STRATEGY_H

#include "hub/host/hub.h"

typedef struct ph_redundancy { /* how many nodes have a child */
  ph_strategy is;
  size_t (*copies)(void *self); /* host: At least 1; with fewer nodes each has one */
  /* The next two are given together, or are both NULL: then instances have no roles.
   * Does one of several act, while the others are passive? */
  bool (*one_active)(void *self);
  bool (*signals)(void *self, bool active); /* host: Is one told that it is active, or passive? */
  /* host: Which of these nodes has the instance that is to be active? Its place in `at`; n: no
   * answer. As long as not all nodes say the same, none may be. NULL: the one that is, or else the
   * first that the distribution names. */
  size_t (*master)(void *self, ph_hub *h, const ph_row *r, size_t n, const ph_nodeent *const *at);
} ph_redundancy;

typedef struct ph_migration { /* how a child gets to another node */
  ph_strategy is;
  /* host: This running child belongs to another node: the host takes it there by ph_hub_move, at
   * once or later. Called again until it has gone. PH_ENOMEM: it could not be noted. */
  int (*depart)(void *self, ph_hub *h, const ph_row *r, const ph_nodeent *to);
  /* The same, at once by ph__move_cold or ph__move_with_state. It may stay for now. */
  void (*move)(void *self, ph_hub *h, ph_child *c);
  /* After a heal another instance stays, and this one ends. */
  void (*give_way)(void *self, ph_hub *h, ph_child *c, ph_member *to);
  bool (*keeps_state)(const void *self); /* host: Does its state then reach the other one? */
  /* For how long may a process put its move off (ph_stay)? ms; NULL: 10 minutes */
  uint64_t (*patience)(const void *self);
} ph_migration;

typedef struct ph_synchronization { /* how others learn what should run */
  ph_strategy is; /* its first option is sync_interval, unless it has `interval` */
  /* host: Gives these changes to the others, which take them by ph_hub_sync_apply. Those that have
   * not got them in a while ask this hub. adds: they say more than that something has ended. */
  void (*propagate)(void *self, const ph_buf *changes, bool adds);
  int (*spread)(void *self, ph_hub *h, ph_buf *changes); /* the same as a message; and frees it */
  void (*tick)(void *self, ph_hub *h);                   /* each sync_interval */
  /* With how many others a hub compares all rows; the rest tell it a digest first. NULL: with all
   */
  size_t (*compares)(void *self);
  uint64_t (*interval)(void *self); /* host: ms */
  /* host: What its like has sent by ph_hub_sync_send. NULL: nothing is expected. */
  int (*receive)(void *self, ph_hub *h, const ph_nodeent *from, ph_reader *r);
} ph_synchronization;

typedef struct ph_headcount { /* of the nodes that count for a quorum, with this one */
  size_t present, needed;
} ph_headcount;

typedef struct ph_partition_tolerance { /* what a hub may do while nodes are out of view */
  ph_strategy is;
  /* host: This node has come into the view, or was lost: is the hub partitioned no longer, or from
   * now on? False: nothing changes. Called before any child starts or moves for that. */
  bool (*toggle)(void *self, ph_hub *h, const char *node, bool lost);
  bool leases; /* Its answer is good until quorum.ask_at, and no callback begins later. */
  /* Asked in each turn, and at quorum.ask_at. False: the hub is partitioned. It runs no child,
   * and no other node places one there. */
  bool (*may_run)(void *self, ph_hub *h);
  /* For a strategy of the host's that asks, from the options and the view: are there enough nodes?
   * NULL: it takes more than that. */
  bool (*enough)(void *self, ph_hub *h);
  /* The others may be NULL. When can no node that has gone run children any more? ns */
  uint64_t (*free_at)(void *self, ph_hub *h);
  /* A node is about to come into the view (PH_ENOMEM: not yet). Or one that ran the hub has gone,
   * which cannot fail. */
  int (*node)(void *self, ph_hub *h, ph_member *m, bool up);
  /* What this member of the view was told may have been lost with its link. */
  void (*again)(void *self, ph_hub *h, ph_member *m);
  bool (*must_stay)(void *self, ph_hub *h); /* this hub leaves, has no child any more, and waits */
  size_t (*quorum)(void *self); /* how many nodes it needs at least; NULL: it is no quorum */
  ph_headcount (*count)(void *self, ph_hub *h);            /* for operators */
  int (*reset)(void *self, ph_hub *h, uint64_t size);      /* see ph_hub_votes_reset */
  void (*forget)(void *self, ph_hub *h, ph_key name);      /* see ph_node_forget */
  bool (*expects_vote)(const void *self, const ph_hub *h); /* This node has yet to get its vote. */
  /* See ph_hub_missing_voter. */
  bool (*missing_voter)(void *self, ph_hub *h, ph_index_iter *it, ph_key *name);
} ph_partition_tolerance;

typedef struct ph_ask { /* a child whose nodes are asked for */
  const char *id;
  size_t id_len;
  bool wrong; /* ph_ask_refuse was called */
  size_t n;   /* how many nodes ph_ask_node has added */
  /* placement/answers.c's own: */
  ph_bytes *why;
  uint64_t hash, start;
  size_t room;
  uint16_t *at;
} ph_ask;

typedef struct ph_distribution { /* which nodes a child belongs to */
  ph_strategy is;
  /* host: Answers about many children at once, by ph_ask_node for each node, the best one first, or
   * by ph_ask_refuse. False: it has failed. The answers are kept while the view lasts. */
  bool (*ask)(void *self, ph_hub *h, ph_ask *asks, size_t n);
  bool sticky;  /* host: ... only about children that have too few instances; the others stay */
  bool on_join; /* host: ... and, if it is sticky, all others, for the node that has joined last */
  /* The nodes of h->placement.ring for this child (see ph__ring_ready), in the order in which it
   * would have them: the first one takes it, the next one if the first cannot, and so on. Writes at
   * most `max` distinct nodes, and returns how many; fewer than `max`: there are no others.
   * r->live, what was asked for, may be NULL.
   * All nodes that act on one view must come to the same answer. A `single` strategy may answer by
   * what this node alone knows, such as loads, as long as a child has no node (ph__holder_of): only
   * the arbiter's answer counts then.
   * A strategy of the host's may ask, too (ph_hub_places): then `self` has the options alone. */
  size_t (*place)(void *self, ph_hub *h, const ph_row *r, size_t max, ph_member **out);
  /* This node is to have another child. Is it full, and can another one take the child? What the
   * others know of this node may be old. NULL: never. */
  bool (*declines)(void *self, ph_hub *h, const ph_row *r);
  /* True if the first node for every child is its arbiter. NULL: false. */
  bool (*prefers_arbiter)(void *self, const ph_hub *h);
  void (*agreed)(void *self, ph_hub *h); /* all members act on another view; may be NULL */
  bool single; /* It places one instance of each child, so `singularity` must go with it. */
  bool guided; /* Each start names the nodes of its children (ph_spec.nodes). */
} ph_distribution;

/* ---- For strategies that the host brings ---------------------------------------------------- */

typedef union ph_any_strategy {
  ph_strategy is;
  ph_redundancy redundancy;
  ph_migration migration;
  ph_synchronization synchronization;
  ph_partition_tolerance partition_tolerance;
  ph_distribution distribution;
} ph_any_strategy;

/* By kind: what those of the host begin with. A function that replaces one of these calls it, too.
 */
extern const ph_any_strategy ph_host_strategies[PH_KINDS];

/* The child can run on this node, too. False: ph_hub_target does not name that node. */
bool ph_ask_node(ph_hub *h, ph_ask *a, const char *name, size_t n);
void ph_ask_refuse(ph_hub *h, ph_ask *a, const char *why); /* the child can have no place */

const ph_nodeent *ph_hub_target(ph_hub *h, size_t i); /* the i-th node by name that children may
                                                         run on now; NULL: past the last */
/* The strategies may answer otherwise than before. Those that ask for this while they are asked
 * would be asked for ever: then nothing happens. */
void ph_hub_ask_again(ph_hub *h);
/* The hub is partitioned, or no longer. PH_ENOTSUP: one of phub's strategies decides that. */
[[nodiscard]] int ph_hub_partition(ph_hub *h, bool partitioned);

/* A child that runs here, and belongs to another node, goes there now: as this migration strategy
 * of phub's does it, packed as in option.h. NULL: by the default one, and only if this hub leaves.
 * PH_EAGAIN: it stays for now, and has to be tried again. */
[[nodiscard]] int ph_hub_move(ph_hub *h, const char *id, size_t len, const void *how, size_t n);
/* Is it on its way from here? A refused state on a leaving node does not count, because it must not
 * delay the strategy's next batch. */
bool ph_hub_moves(ph_hub *h, const char *id, size_t len);
/* May a guided child have so many nodes? Under "cluster_size", drained ones may be among them. */
bool ph_hub_fits_factor(ph_hub *h, size_t nodes);
/* Call it before ph_hub_started. `implies`: the instance moves with its state even if the strategy
 * lacks `handover`. Its own node decides that, so the hub's strategies stay the same on all nodes.
 */
void ph_hub_start_implies_handover(ph_hub *h, uint64_t token, bool implies);
void ph_hub_decline_handover(ph_hub *h, const char *id,
                             size_t len); /* revokes that for an instance */
/* False if the instance does not expect a state, although its predecessor has handed one over. */
bool ph_child_takes_state(const ph_child *c);
/* Such a child ends here now, and begins nowhere before ph_hub_move is called for it. Its messages
 * wait. handover: so does its state. *pid: its process; 0: it stays, as with ph_hub_move.
 * A replica moves on without that call. */
[[nodiscard]] int ph_hub_part(ph_hub *h, const char *id, size_t len, bool handover, ph_pid *pid,
                              bool *is_replica);

/* To its like on another node, a packed value. PH_ENOCONN: that node does not run the hub. */
[[nodiscard]] int ph_hub_sync_send(ph_hub *h, const char *node, size_t len, const void *value,
                                   size_t n);
enum { PH_SYNC_DIGEST = 8192 };
void ph_hub_sync_digest(const ph_hub *h, uint8_t out[PH_SYNC_DIGEST]); /* of all that is to run */
/* Writes the changes that the holder of that digest lacks; NULL: all. */
[[nodiscard]] int ph_hub_sync_data(ph_hub *h, const uint8_t *digest, ph_buf *out);
/* Changes that another hub has written, in any order. Those that are known do no harm.
 * PH_EMALFORMED; PH_ECANNOTWAIT: not now, for the hub is in the middle of something. */
[[nodiscard]] int ph_hub_sync_apply(ph_hub *h, const void *p, size_t n);
/* Gives such changes to so many members, and these pass them on to the others. PH_EMALFORMED */
[[nodiscard]] int ph_hub_sync_spread(ph_hub *h, const void *p, size_t n, size_t recipients);

/* ---- They may ask phub's own strategies (strategies/consult.c). `how` is one of these, packed
 * as in option.h. It need not be the one that the hub goes by. */

/* It is going to be asked. So that it can answer it begins to gather loads, or which nodes were
 * seen. One of each kind does at a time. */
[[nodiscard]] int ph_hub_consult(ph_hub *h, ph_kind kind, const void *how, size_t n);
/* Can it be consulted, and has to be before it answers? */
bool ph_strategy_gathers(const ph_strategy *t, ph_kind kind);
bool ph_hub_asks(const ph_hub *h, ph_kind kind, const ph_strategy *t); /* goes by it, or consults */

/* The nodes where a distribution strategy would have this child, the best one first: how many. Room
 * for all that ph_hub_target names. */
[[nodiscard]] int ph_hub_places(ph_hub *h, const void *how, size_t n, const char *id, size_t len,
                                const ph_nodeent **out);
/* How many instances a redundancy strategy would have; SIZE_MAX: one on each node */
[[nodiscard]] int ph_strategy_copies(const ph_env *env, const void *how, size_t n, size_t *copies);
/* Of these nodes, at least one, the one whose instance is active, or else the first that the
 * distribution names: as it is when no strategy chooses. */
size_t ph_hub_active(ph_hub *h, const char *id, size_t len, size_t count, const char *const *nodes);
/* May children run, by a partition tolerance strategy? 1, 0, or PH_ENOTSUP: this hub cannot know.
 */
[[nodiscard]] int ph_hub_enough(ph_hub *h, const void *how, size_t n);

#endif
