/* May children run here, while other nodes are out of view? The partition tolerance strategy
 * decides that, and partition.c does what follows. Quorum strategies share which nodes were seen
 * lately (seen.c), leases (lease.c, waiver.c), and who has a vote (votes.c).
 *
 * A hub that has a lease from enough nodes may run children: these nodes start nothing that may run
 * there before the lease is over. So of two sides of a cut one has stopped before the other begins,
 * also when a node was stopped, or has not noticed the cut. Clocks may differ by 10 %. */
#ifndef PH_HUB_QUORUM_H
#define PH_HUB_QUORUM_H

#include "cluster/cluster.h"
#include "hub/members/members.h"

/* May another node rely on a lease from this one? The states follow each other in a cycle. */
typedef enum ph_grants {
  PH_GRANTS_POSSIBLE,
  PH_GRANTS_NONE,     /* The storage records this, so the next run need not wait at start-up. */
  PH_GRANTS_RESUMING, /* No member enters the view until that record is withdrawn. */
  PH_GRANTS_STATES
} ph_grants;

typedef struct ph_waiver { /* see waiver.c */
  bool applies;            /* all members waive leases */
  uint64_t blocked_until;  /* a lost member may rely on its lease until then, ns */
  ph_grants grants;
  ph_fence stored; /* for the last change of `grants` */
} ph_waiver;

/* Has a starting hub found its cluster? See ph__has_found_cluster. */
typedef enum ph_startup {
  PH_STARTUP_UNASKED, /* the strategy has not asked, or the answer was yes, in the last look */
  PH_STARTUP_SEEKS,   /* the answer is no, but others may be about to answer: requests wait */
  PH_STARTUP_LACKS,   /* the answer is no: requests are refused */
  PH_STARTUP_OVER     /* it has had a quorum on a started node. This step is final */
} ph_startup;

typedef struct ph_quorum { /* times in ns */
  ph_waiver waiver;
  ph_startup startup;
  /* When the partition tolerance strategy is asked again. Without a quorum, PH_NEVER: too few nodes
   * are in view. Else it comes with their leases. */
  uint64_t ask_at;
  uint64_t free_at;     /* no child begins here before, for a lost node may run it; 0: none waits */
  uint64_t strays_end;  /* nodes that have gone before they were in the view have no lease then */
  uint64_t left_at;     /* when the last member went; 0: it has not left gracefully */
  uint64_t warn_at;     /* the lack of a quorum is logged as a warning then; 0: that is not due */
  bool had_quorum;      /* at some time since the hub has started */
  bool has_warned;      /* of the last lack of a quorum */
  bool stopped_some;    /* the last lack of a quorum has stopped children here */
  bool lacked_database; /* that is why it is partitioned */
  bool announce;        /* self.leases_over changes within a view, which must be sent again */
  ph_bytes *votes;      /* the last list of votes, as data; NULL: none */
  /* The node that leaves the view at this moment; another strategy may take over. NULL: nobody */
  const ph_nodeent *lost;
  /* The leases that allow children to run, for the host (ph_hub_deadline). NULL: none are needed */
  const struct ph_leases *by;
  ph_deadline deadline; /* `moved` is NULL: nobody wants to know */
} ph_quorum;

/* ---- partition.c */
[[nodiscard]] int ph__quorum_begin(ph_hub *h);
void ph__quorum_end(ph_hub *h);
[[nodiscard]] bool ph__partition_look(ph_hub *h); /* true: it is partitioned, or no longer */
void ph__partition_when_free(ph_hub *h);          /* renews free_at */
bool ph__awaits_leases(const ph_hub *h); /* for those of other nodes to arrive, or to end */
/* For the `may_run` of strategies that count only the nodes which the hub has met. After a restart
 * these are none, so the hub would be a quorum of one behind any partition. True once it has met a
 * member with a quorum, or a majority of itself and the targets of `join`. */
bool ph__has_found_cluster(ph_hub *h);
[[nodiscard]] int ph__partition_node(ph_hub *h, ph_member *m, bool up);
void ph__partition_again(ph_hub *h, ph_member *m);
/* May children run, as far as the strategy says that one of the host's consults? */
bool ph__partition_consulted(ph_hub *h);
/* For the `begin` of a strategy that takes over from itself with other options: its state under the
 * old ones. NULL: it neither applies nor is consulted. */
void *ph__partition_before(const ph_hub *h, const char *name);

/* ---- waiver.c */
void ph__waiver_update(ph_hub *h);  /* before the strategy is asked */
uint64_t ph__waiver_run(ph_hub *h); /* after that; returns when to call again, ns */
void ph__waiver_lost(ph_hub *h, ph_member *m, uint64_t leased_until); /* sets m->leased_until */

/* ---- seen.c */
typedef struct ph_seen { /* a node of the view, or one that has gone */
  ph_list list;
  bool gone;
  uint64_t at; /* of one that has gone, ns: for its strategy */
  size_t len;
  char name[]; /* and a NUL */
} ph_seen;

typedef struct ph_seen_list {
  ph_list all; /* ph_seen.list */
  ph_index at; /* the same, by name */
} ph_seen_list;

/* A list of those in the view, who are known before they go, so that this takes no memory. Those
 * that have gone are taken over from the list `before`, or NULL. */
[[nodiscard]] int ph__seen_begin(ph_hub *h, ph_seen_list *s, const ph_seen_list *before);
void ph__seen_end(ph_hub *h, ph_seen_list *s);
/* NULL: unknown */
ph_seen *ph__seen_find(const ph_hub *h, const ph_seen_list *s, const char *name, size_t len);
/* NULL: no memory */
ph_seen *ph__seen_get(ph_hub *h, ph_seen_list *s, const char *name, size_t len);
/* This node comes or goes. NULL: no memory, or it goes and was never there. */
ph_seen *ph__seen_node(ph_hub *h, ph_seen_list *s, const ph_nodeent *n, bool up);
void ph__seen_forget(ph_hub *h, ph_seen_list *s, ph_seen *x);

/* ---- lease.c */
typedef struct ph_leases {
  /* Does a lease from this member count? NULL: from all */
  bool (*counts)(const struct ph_leases *l, const ph_member *m);
  ph_seen_list seen; /* `at`: until when one that has gone may have a lease from here */
  uint64_t until;    /* there is a quorum until then, by what is known; 0: there is none */
  size_t needed;     /* ... of so many */
  uint64_t gone;     /* as ph_seen.at, for nodes that are not in the list */
  uint64_t began;    /* when this began, if leases from before may be forgotten; 0: they are not */
  size_t witnesses;  /* so many other members have shown that forgotten leases are harmless */
  bool lent;         /* others may have run children by this node's vote alone, before its start */
  uint64_t trust;    /* another strategy applied before: all in view have leases until then */
  uint64_t carries;  /* until when a leave waits at most, see ph__leases_wait; 0: it has not */
  ph_vouch *room;    /* for one of each node in the view */
  size_t cap;
  size_t others, others_needed; /* after ph__leases_hold: leases from other nodes in `room` */
} ph_leases;

/* Those of `before` go on. NULL: there are none; forgetful: some may have been forgotten. */
[[nodiscard]] int ph__leases_begin(ph_hub *h, ph_leases *l, const ph_leases *before,
                                   bool forgetful);
void ph__leases_end(ph_hub *h, ph_leases *l);
[[nodiscard]] int ph__leases_node(ph_hub *h, ph_leases *l, const ph_member *m, bool up);
/* Waits for forgotten leases again, until a quorum of other members shows them to be harmless. */
void ph__leases_drop_witnesses(ph_hub *h, ph_leases *l);
ph_vouch ph__lease_from(const ph_hub *h, const ph_member *m);
/* Heartbeats have gone both ways for a while, so all others have leases from this member, too. */
bool ph__lease_steady(const ph_hub *h, const ph_member *m);
/* Has the hub leases from so many nodes, itself among them, and has had them since it was last
 * asked? Says in quorum.ask_at when to ask again. */
bool ph__leases_hold(ph_hub *h, ph_leases *l, size_t needed);
/* This node leaves, and waits for something: false once that has taken as long as a lease. */
bool ph__leases_wait(const ph_hub *h, ph_leases *l);
/* This node leaves. May one of those that stay lose its quorum without the lease from here? Leases
 * from and for nodes that have just joined have yet to come. */
bool ph__leases_carry(ph_hub *h, ph_leases *l, size_t needed);
/* When no node that has gone can have so many leases any more, ns. */
uint64_t ph__leases_over(ph_hub *h, ph_leases *l, size_t needed);

/* ---- votes.c */
typedef struct ph_vote {
  uint64_t changes; /* odd: it has a vote */
  size_t len;
  char name[];
} ph_vote;

typedef struct ph_votes {
  /* Rises with each reset: their number, and from bit 16 on how many votes were needed before. Of
   * related lists the highest replaces the others. */
  uint64_t resets;
  /* Tells lists apart that have begun with one node each; 0: one of a given size. */
  uint64_t founder;
  uint64_t places; /* so many votes there are at first; names take them one by one */
  uint64_t taken;  /* names that have a vote */
  uint64_t seed;   /* of the hashes in `names` */
  ph_index names;  /* ph_vote: also those that have lost their vote, or older lists would give it
                      back */
} ph_votes;

void ph__votes_init(const ph_hub *h, ph_votes *v, uint64_t places, uint64_t founder);
void ph__votes_deinit(ph_votes *v);
bool ph__votes_has(const ph_votes *v, const char *name, size_t len);
/* Is this name in the list, or is there room for it? */
bool ph__votes_fits(const ph_votes *v, const char *name, size_t len);
uint64_t ph__votes_free(const ph_votes *v);   /* places that nobody has taken */
uint64_t ph__votes_needed(const ph_votes *v); /* more than half */
[[nodiscard]] int ph__votes_set(ph_votes *v, const char *name, size_t len, bool on);
/* 1: v has changed. PH_ENOMEM: it may have, too. PH_ETOOLARGE: too many names, and it has not. */
[[nodiscard]] int ph__votes_merge(ph_votes *v, const ph_votes *from);
/* Of two lists that did not begin as one, which replaces the other? */
bool ph__votes_wins(const ph_votes *a, const ph_votes *b);
bool ph__votes_same(const ph_votes *a, const ph_votes *b);
/* Have those with a vote in `a` one in `b`, too, and are no votes free in either? */
bool ph__votes_within(const ph_votes *a, const ph_votes *b);
void ph__votes_write(const ph_votes *v, ph_buf *b);
[[nodiscard]] int ph__votes_read(ph_hub *h, ph_reader *r, ph_votes *out);

#endif
