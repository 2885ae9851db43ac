/* The replicated register: the backend that keeps durable state on the hub's own nodes.
 *
 * The protocol is vertical Paxos; doc/dev/register.md gives its rules and their reasons. Writes go
 * to a pair of nodes, the owner and its second, in one round trip. A claim records each pair with a
 * majority of the roster, and fences all lower claims. Without a quorum strategy the roster is
 * empty: a claim then asks all reachable members, and forks are merged by their lineages.
 *
 *   table.c     the claims that this node knows, by child
 *   copy.c      the values that this node keeps; keyed.h: their records
 *   pieces.h    large copies are sent and stored in pieces
 *   cache.h     records without a copy, which need not be sent again; delta.h: the difference
 *   ahead.h     fills the cache of the next pair before a planned claim
 *   eviction.c  the states, keys and rows of sleeping children leave memory
 *   damage.c    copies, claims and promises that the storage has lost
 *   lineage.c   which writes a copy includes
 *   acceptor.c  this node as a voter on claims, and as a second
 *   claim.c     this node as a claimant; choose.c: which copy a claim continues
 *   writer.c    this node as an owner: the implementation of handles
 *   budget.h    the bytes and time of background work; pacing.c: the claims that use them
 *   erasure.h   deletes stored records in small writes
 *   pause.c     holds commits and claims back for a backup or a restore
 *   lag.c       finds seconds that are slow or silent
 *   zones.c     which nodes fail together
 *   peers.c     the identities of members, their status, and their deaths
 *   clones.c    two nodes with copies of one storage
 *   founding.c  the cluster's id; meeting.c: what happens when two clusters meet
 *   restored.c  storages from `phub restore`, and the cluster that they found
 *   repair.c    states with only one copy, and the readiness of a new member
 *   roster.c    one round of Paxos for each change of the roster
 *   transfer.c  copies the table from another node
 *   purge.c     removes tombstones
 *   certainty.c when the registry may refuse a request
 *   report.c    losses, and the nodes that are waited for; losses.h: the unaccepted ones
 *   stored.c    the records of storage format 2
 *   durable.c   the hub's entry points */
#ifndef PH_HUB_REGISTER_H
#define PH_HUB_REGISTER_H

#include "hub/durable/budget.h"
#include "hub/durable/damage.h"
#include "hub/durable/durable.h"
#include "hub/durable/erasure.h"
#include "hub/durable/keyed.h"
#include "hub/durable/lag.h"
#include "hub/durable/losses.h"
#include "hub/durable/zones.h"

/* ---- Claims */

/* A member's id names its storage, if odd, or one run of a hub that has none. */
static inline bool ph__id_has_storage(uint64_t id) {
  return id & 1;
}

#define PH_COUNTER_MOST (UINT64_C(1) << 62)

/* Counters come from a Lamport clock that never falls behind the wall clock. The pair is part of
 * the epoch, so a counter that is used again after a crash cannot name two pairs. */
typedef struct ph_epoch {
  uint64_t counter, owner, second; /* second 0: the owner is alone */
} ph_epoch;

enum {
  /* That node acknowledges writes that its disk does not have yet. */
  PH_CLAIM_LAZY_OWNER = 1,
  PH_CLAIM_LAZY_SECOND = 2,
  PH_CLAIM_COMMITTED = 4,  /* its first write is; with a roster, lower claims are retired */
  PH_CLAIM_DELETED = 8,    /* its last write is a committed tombstone */
  PH_CLAIM_SHARED = 15,    /* the flags above are the same on all nodes */
  PH_CLAIM_WITNESSED = 16, /* this node is of the pair, and has not crashed since the claim */
  PH_CLAIM_REMAINS = 32,   /* only in a grant: the voter has the remains of a damaged copy */
  PH_CLAIM_SIZE_FIRST = 64 /* only in PH_R_CLAIM: see PH_R_SIZE */
};

typedef struct ph_claim {
  struct ph_claim *next; /* a lower one */
  ph_epoch epoch;
  ph_number num; /* the start for which it was made */
  uint8_t flags;
} ph_claim;

/* ---- Copies */

typedef enum ph_copy_kind {
  PH_COPY_VALUE, /* its state may be NULL: the child has saved nothing */
  PH_COPY_TOMBSTONE,
  /* A value from outside this cluster's claims. It loses against any value from inside. */
  PH_COPY_IMPORTED, /* from storage format 1, or of an identity that has died */
  PH_COPY_CONTESTED /* of a cluster that has given way: dropping it is reported */
} ph_copy_kind;

typedef struct ph_copy {
  struct ph_copy *next;
  struct ph_reg *reg; /* NULL: it is not kept, only offered to a claim */
  ph_epoch epoch;
  uint64_t version; /* within the epoch */
  union {           /* see ph_handle */
    uint64_t since; /* of a value */
    uint64_t cause; /* of a tombstone */
  };
  ph_number num;
  uint8_t kind;   /* ph_copy_kind */
  bool is_orphan; /* its start has ended without a tombstone: unless it is merged, that is a loss */
  bool may_be_fork;    /* without a roster, it was last changed while a peer was lost */
  bool is_evicted;     /* it has a state, which only the storage keeps: see ph__copy_load */
  bool is_damaged;     /* the storage has lost an evicted part; the copy is about to be dropped */
  bool keeps_summary;  /* its stored record must describe `evicted`, whose records may be missing */
  bool is_loose;       /* the storage has records of it, but not the copy: see staging.c */
  bool has_fields;     /* `fields` is derived from the current state */
  bool is_irreparable; /* its bulk is damaged, but it is kept: see ph__copy_bulk_damaged */
  uint32_t state_hash; /* while `is_evicted`: a disk may return an older state */
  uint32_t state_len;  /* while `is_evicted` */
  uint64_t wake_at;    /* see ph_handle */
  ph_spec *spec;       /* NULL: the start was not known */
  ph_bytes *meta, *state, *lineage;
  ph_bytes *fields; /* cached for finds, also while evicted; NULL if the state is no table */
  ph_bytes *delta;  /* of a received copy that lacks its records: see cache.h */
  ph_keyed records; /* its seed also names the copy in the storage */
  ph_bulk evicted;  /* the records that only the storage keeps */
} ph_copy;

typedef struct ph_patch { /* turns one version of a copy into a later one */
  uint64_t from, to, wake_at;
  bool may_be_fork;
  uint32_t head, tail;             /* so many bytes at the ends of the state stay */
  ph_key middle, changes, lineage; /* middle.p, lineage.p NULL: unchanged */
} ph_patch;

/* ---- Registers */

typedef struct ph_reg { /* ph_row.reg: freed by ph__durable_look once it is empty */
  ph_list list;         /* in one of the lists of ph_registers, or in none */
  ph_row *row;
  ph_claim *claims; /* the highest first */
  ph_copy *copies;  /* each one that is not imported has its claim */
  struct ph_writer *writer;
  uint32_t pulled; /* the last transfer that has named it */
  uint8_t listed;  /* ph_register_list */
  uint8_t age;     /* seconds in `unattended`, up to 2 */
  bool was_ruined; /* a holder has announced that, and no claim has committed since */
} ph_reg;

typedef enum ph_register_list {
  PH_UNLISTED,
  PH_UNATTENDED, /* no node holds a child for it */
  PH_TOMBSTONES,
  PH_PURGING
} ph_register_list;

/* ---- Writers */

typedef enum ph_writer_step {
  PH_WRITER_WAITS,  /* until it may claim */
  PH_WRITER_CLAIMS, /* for the answers to its claim */
  PH_WRITER_WRITES,
  PH_WRITER_DONE, /* fenced, superseded or deleted */
  PH_WRITER_STEPS
} ph_writer_step;

/* What a claim has found of damaged copies. */
typedef enum ph_remains {
  PH_REMAINS_NONE,
  PH_REMAINS_SOME, /* a usable copy may exist as well */
  PH_REMAINS_ONLY  /* the child is ruined, and the claim waits until the child is stopped */
} ph_remains;

typedef struct ph_candidacy { /* a claim under way */
  ph_list list;
  struct ph_writer *writer;
  uint64_t roster, generation; /* when the peers were last asked: see ph_peer.generation */
  uint64_t ask_at, pause;      /* when they are asked again, ns */
  ph_copy *offers;             /* the copies that have come with answers */
  ph_buf witnessed;            /* ph_epoch: a node of that pair has answered with all its writes */
  ph_buf answers;              /* a ph_answered for each ph_peer.slot */
  ph_fence stored;             /* until this node's own vote counts */
  uint64_t announced;          /* the largest size in a PH_R_SIZE */
  uint64_t source;             /* the only peer that is asked for large copies; 0: all are */
  bool wants_copies;           /* the budget has room for them */
  ph_remains remains;
} ph_candidacy;

typedef enum ph_answered { PH_SILENT, PH_HEARD, PH_VOTED } ph_answered;

typedef struct ph_unmerged { /* a fork that the instance has yet to see */
  struct ph_unmerged *next;
  ph_bytes *state, *lineage;
} ph_unmerged;

typedef struct ph_version { /* names a value: all copies with this epoch and version are equal */
  ph_epoch epoch;
  uint64_t version;
} ph_version;

/* Of the work of a dormant handle: see pacing.c. */
typedef enum ph_priority { PH_BACKGROUND, PH_PREFERRED, PH_AWAITED } ph_priority;

typedef struct ph_writer { /* ph_handle.impl */
  ph_list all;
  ph_list due; /* in a queue of ph_writers, or in a peer's backlog */
  ph_handle *handle;
  ph_reg *reg;
  ph_copy *own; /* the value as last written, in reg->copies; NULL until the handle is open */
  ph_candidacy *attempt;
  ph_unmerged *forks;
  struct ph_feed *feeds; /* only while it writes */
  ph_number absorbed;    /* a live start whose state it has taken over; counter 0: none */
  ph_bytes *offered;     /* the lineage of the fork that the instance was sent last */
  ph_epoch epoch;
  ph_version base; /* the copy that the claim has continued, while it `renews` */
  uint64_t second_run, second_generation; /* of that peer, when it was chosen and last written to */

  /* One write is under way at a time. Later ones wait, and then share a round trip. */
  uint64_t sent, sent_version; /* sent: its number (ph_handle.written); 0: there is none */
  uint64_t acked_version;      /* the second has this version */
  size_t head, tail;           /* bytes at the ends of the state that are as they were last sent */
  ph_buf changes;              /* of records, since the last write was sent */
  ph_fence stored;
  ph_writer_lag lag;
  int16_t second_disk; /* see ph__disk */
  uint8_t sync;        /* ph_sync, of the write under way */

  uint64_t retry_at; /* while it is delayed, ns */
  uint8_t retries;   /* since the last commit: each one doubles the delay */
  uint8_t step;      /* ph_writer_step */
  uint8_t lazy;      /* of the claim's flags */
  bool awaits_second : 1;
  bool sends_whole : 1;   /* the second may lack the version that a patch would need */
  bool renews : 1;        /* but it should have `base`, whose records then need not be sent */
  bool sends_lineage : 1; /* it has changed */
  bool in_lineage : 1;    /* the lineage records a change under this epoch */
  bool dirty : 1;         /* a change is not committed yet */
  bool unstored : 1;      /* the last write has reached no disk */
  bool synced : 1;        /* the disk here has had its turn with the write under way, or will */
  bool retires : 1;       /* the others are yet to hear that the claim is committed, */
  bool sent_retires : 1;  /* and they do when the write under way is */
  bool outbid : 1;        /* another node has refused this epoch */
  uint8_t priority : 2;   /* ph_priority, until its next commit */
  bool refreshes : 1;     /* a new claim is wanted */
  bool unhurried : 1, delayed : 1, deferred : 1; /* it is in that queue */
  bool awaits_room : 1;                          /* likewise */
  ph_budget_hold hold; /* for the copy that a dormant handle fetches or sends */
  uint32_t paced;      /* its claim counts in this ph_pacing.round; 0: in none */
  uint32_t round;      /* the last ph_writers.round that has queued it */
} ph_writer;

typedef struct ph_pacing { /* of the claims of dormant handles */
  uint32_t round;
  uint32_t awaited;               /* writers with that priority */
  uint64_t timer_due;             /* see due_timers.c; ms of the wall clock; 0: there is none */
  uint64_t timers_check_at;       /* not before, ns */
  size_t under_way;               /* of this round */
  uint64_t progress_at;           /* when one last began or ended, ns */
  uint64_t paused_at, resumes_at; /* of the last pause for a find, ns */
} ph_pacing;

typedef struct ph_pause { /* of commits and claims, for a backup or a restore */
  uint64_t until;         /* ns; 0: there is none */
  uint64_t number;
  uint64_t generation; /* of the peers when it began */
  ph_fence flushed;
  bool is_bypassed; /* by a member that was stalled then */
} ph_pause;

typedef struct ph_writers {
  ph_list all;
  ph_list attempts;      /* ph_candidacy.list */
  ph_list due;           /* to be looked at in this turn */
  ph_list unhurried;     /* nobody waits for their first write */
  ph_list delayed;       /* they were outbid, or lacked memory, and wait for `retry_at` */
  ph_list deferred;      /* their handles are dormant, and they wait for their turn to claim */
  ph_list awaiting_room; /* dormant ones that have claimed, and need bytes from the budget */
  ph_pacing pacing;
  ph_pause pause;
  uint64_t retry_at, unhurried_at;
  size_t claiming, writing, blocked;
  bool recheck;   /* members or the roster have changed: all are looked at */
  uint32_t round; /* counts these rechecks */
} ph_writers;

/* ---- Peers */

enum {                          /* flags of a status */
       PH_IS_STRICT = 1 << 0,   /* its roster has members */
       PH_IS_USED = 1 << 1,     /* its cluster has stored a state */
       PH_IS_SOLO = 1 << 2,     /* its cluster has not grown: see look_at_growth */
       PH_IS_LAZY = 1 << 3,     /* see PH_CLAIM_LAZY_OWNER */
       PH_IS_FAILING = 1 << 4,  /* its disk is */
       PH_HAS_IMPORTS = 1 << 5, /* imported copies, or states of storage format 1 */
       PH_WANTS_CLUSTER = 1 << 6,
       PH_AWAITS_JOIN = 1 << 7,      /* founding waits for nodes that it is to join */
       PH_MAY_FOUND = 1 << 8,        /* it has no objection to founding, */
       PH_GAVE_UP_JOIN = 1 << 9,     /* although such nodes are missing */
       PH_PREVIOUS_LOST = 1 << 10,   /* the states of its previous cluster were imported */
       PH_IS_RESTORING = 1 << 11,    /* in HELLO only, like the rest */
       PH_KNOWS_RECEIVER = 1 << 12,  /* a member of its cluster had the receiver's name */
       PH_MISSED_RECEIVER = 1 << 13, /* its cluster was founded without waiting for the receiver */
       PH_HAS_RIVAL = 1 << 14,       /* it knows of a cluster that refuses its own */
       PH_IS_ISOLATED = 1 << 15,     /* see ph__is_refused */
       PH_HAS_TWIN = 1 << 16,        /* the receiver has greeted it with the same storage id */
       PH_IS_STARTING = 1 << 17,     /* its hub has never agreed on a view */
       PH_IS_RENAMED = 1 << 18       /* its storage was last written under another name */
};

enum { /* further flags of a status: see ph_restore_step */
       PH_IS_FROM_BACKUP = 1 << 24,
       PH_RESTORE_IS_PENDING = 1 << 25
};

enum { PH_IS_CATCHING_UP = 1 << 26 };  /* likewise: see ph_catch_up */
enum { PH_MAY_LACK_COPIES = 1 << 27 }; /* likewise: see read_errors.c */

typedef struct ph_status {
  uint64_t id;
  uint64_t cluster, founded; /* 0: none yet; when, by the wall clock */
  uint64_t previous;         /* the cluster that it has left for this one; 0: none */
  uint64_t roster;           /* the number of the roster that it has installed; 0: none */
  uint64_t counter, digest;  /* of its epochs, and of its table */
  uint64_t flags;
  uint32_t zone; /* see zones.h */
} ph_status;

typedef enum ph_ballot_answer {
  PH_NO_VOTE,
  PH_PROMISED, /* its table has yet to be merged */
  PH_COUNTED
} ph_ballot_answer;

typedef struct ph_peer { /* a member of the hub, present or past; or this node */
  ph_list all;
  ph_status status;  /* as last heard */
  ph_member *member; /* NULL: it is absent */
  char *name;
  uint32_t slot;         /* peers are numbered densely */
  uint64_t run;          /* rises when it is lost: what it has promised in memory may be gone */
  uint64_t generation;   /* when messages to it may last have been lost or ignored */
  uint64_t named_at;     /* when a claim or the roster was last seen to name it, ns */
  uint64_t last_release; /* that it ran when this node last lost it; 0: unknown */
  bool named;            /* so it was at the last sweep, or it has been present since */
  bool dead, forgotten;
  bool lost;    /* it is absent, and has not said that it leaves */
  bool voter;   /* it is in the roster */
  bool awaited; /* a claim is blocked for it */
  bool pull_due;
  bool has_tombstones;         /* it has stored those of the purge under way, */
  uint64_t barrier_generation; /* which were sent in this generation */
  uint8_t vote;                /* ph_ballot_answer, in this node's round */

  /* Values go out in doses, so that the link's queue stays short. */
  ph_list busy;      /* in ph_peers.busy while one of the next two is not empty */
  ph_list responses; /* see acceptor.c */
  ph_list backlog;   /* ph_writer.due */
  uint64_t dose_turn;
  size_t dose;
  ph_peer_lag lag;
  bool misses_pause; /* it was stalled when the last pause began, and was not needed */
} ph_peer;

typedef struct ph_peers {
  ph_list all, busy;
  ph_index by_id;
  ph_peer *self;
  uint32_t slots;
  uint64_t generation;
  bool has_non_voter; /* among the members, this node included */
  bool may_be_split;  /* a peer was lost, and not all lost ones have returned */
  bool is_clone;      /* this node's storage is marked as a copy, and the hub is about to end */
  bool announces;     /* the status is to be sent although it has not changed */
  uint64_t serial;    /* of the last status that was announced */
} ph_peers;

/* ---- The cluster and its roster */

typedef enum ph_restore_step {
  PH_RESTORE_NONE,
  PH_RESTORE_PENDING, /* the storage is from `phub restore`, and its states have no pairs yet */
  PH_RESTORE_DONE     /* the cluster's data began with a backup */
} ph_restore_step;

typedef struct ph_restore {
  ph_restore_step step;       /* stored */
  bool was_refused;           /* see ph__restore_is_refused */
  bool is_awaited;            /* by this empty node */
  size_t imports;             /* at the last check */
  uint64_t stalls_at, log_at; /* ns */
} ph_restore;

typedef struct ph_founding {
  ph_restore restore;
  uint64_t id, at, previous;       /* see ph_status */
  uint64_t grows_at;               /* see look_at_growth, ns; 0: it is not about to */
  uint64_t entered_at, greeted_at; /* ns */
  uint64_t choose_at,
      greet_at;      /* while it has a choice of clusters, ns; choose_at 0: it has none */
  bool is_undecided; /* the log has said that it cannot choose */
  bool was_chosen;   /* this node entered it beside a rival */
  bool previous_lost;
  bool used, grown;
  bool is_wanted;       /* see ph_hub_want_cluster */
  bool is_fork;         /* founded again by a node that knows the children: its states can merge */
  bool hasty;           /* it was founded although nodes that `join` names were missing */
  uint8_t greets;       /* ph_greeting */
  uint64_t flags;       /* the part of the status that is about founding */
  uint64_t wanted_at;   /* since when founding is wanted, ns; 0: it is not */
  uint64_t waits_until; /* see ph__founding_delay, ns */
} ph_founding;

typedef struct ph_ballot {
  uint64_t counter, proposer; /* counter 0: none */
} ph_ballot;

typedef struct ph_proposal {
  ph_buf members; /* their ids, each a uint64_t, ascending */
  bool refounds;  /* a majority of the last roster is dead, so claims may be lost */
} ph_proposal;

typedef enum ph_paxos_step { PH_PAXOS_IDLE, PH_PAXOS_PREPARES, PH_PAXOS_ACCEPTS } ph_paxos_step;

typedef struct ph_roster {
  uint64_t number;    /* 0: none is installed, and this node takes no part in claims */
  uint64_t refounded; /* the number of the last roster that `refounds` */
  ph_buf members;     /* as in ph_proposal; empty without a quorum strategy */

  /* As a voter. From a promise until the next roster is installed, claims are frozen. */
  ph_ballot promised, accepted;
  ph_proposal value;
  uint64_t promised_at; /* ns */
  ph_fence stored;      /* the vote goes out then */

  /* As the proposer */
  ph_paxos_step step;
  ph_ballot ballot, highest; /* highest: the one under which `proposal` was accepted before */
  ph_proposal proposal;
  bool unanimous;      /* the round needs all members in view, instead of a majority */
  uint64_t progress;   /* when the round last advanced, ns */
  uint64_t asked_at;   /* ns */
  uint64_t dead_since; /* a majority is dead since then, ns; 0: it is not */
} ph_roster;

typedef struct ph_transfer {
  uint64_t source; /* a peer's id; 0: no transfer is under way */
  uint64_t roster; /* the source's */
  uint64_t generation, asked_at;
  uint32_t token, bucket;
  size_t dropped; /* bytes of the stored states that the current slice has retired */
  bool is_cut;    /* so its other rows are ignored, and asked for again after a write */
  bool replaces, for_vote;
  bool behind; /* some of the table may be of a later roster: claims are frozen */
} ph_transfer;

typedef enum ph_purge_step {
  PH_PURGE_IDLE,
  PH_PURGE_SPREADS, /* until a majority has stored the tombstones */
  PH_PURGE_ROTATES  /* until the next roster is installed */
} ph_purge_step;

typedef struct ph_purge {
  ph_purge_step step;
  uint64_t roster, token;
  uint64_t counter; /* no tombstone of the batch is higher */
  uint64_t due;     /* of the next purge, or of the step, ns; 0: there are no tombstones */
} ph_purge;

typedef struct ph_registers {
  uint64_t digest[PH_BUCKETS], top;
  ph_list lists[PH_PURGING + 1];
  size_t count, claims, tombstones, imports;
  ph_index tallies; /* for each member id that claims name: their number */
  uint64_t counter; /* the highest of any epoch or ballot */
  uint64_t next_seed;
  bool has_marks; /* some copy has had a sleep mark */
} ph_registers;

typedef struct ph_reports {
  ph_list discarded; /* states that the storage has yet to keep: see report.c */
  ph_index by_serial;
  uint64_t window_end; /* of the log's limit, ns */
  uint32_t in_window;
  uint64_t blocked_log_at, unreadable_log_at;
} ph_reports;

typedef enum ph_catch_up {                     /* of a hub that has just started */
                           PH_CATCH_UP_CHECKS, /* until it is synchronised, and sees no state to
                                                  repair */
                           PH_CATCH_UP_STORES, /* until its disk has what it has learnt by then */
                           PH_CATCH_UP_DONE
} ph_catch_up;

typedef struct ph_repair {
  ph_catch_up step;
  ph_fence stored;
  size_t single_copies;        /* at the last count */
  uint64_t check_at, count_at; /* not again before, ns */
} ph_repair;

typedef struct ph_pieces { /* see pieces.h */
  ph_list shipments, deliveries, sweeps, garbage;
  struct ph_delivery *current; /* its row is being handled */
  ph_fence stored;             /* until the disk has the last slice of a sweep */
  uint64_t token;
} ph_pieces;

typedef struct ph_caches { /* see cache.h */
  ph_index by_id, inventories;
  ph_list by_age, flushing, inventories_by_age;
  uint64_t returns_until; /* this node is still getting back the copies of its last run, ns */
} ph_caches;

typedef struct ph_feeds { /* see ahead.h */
  ph_list queued, begun;
  size_t under_way; /* those that a claim waits for */
} ph_feeds;

typedef struct ph_durable {
  ph_budget budget;
  ph_erasures erasures;
  ph_pieces pieces;
  ph_caches caches;
  ph_feeds feeds;
  ph_registers registers;
  ph_writers writers;
  ph_lags lags;
  ph_zones zones;
  ph_peers peers;
  ph_founding cluster;
  ph_roster roster;
  ph_transfer transfer;
  ph_purge purge;
  ph_reports reports;
  ph_losses losses;
  ph_repair repair;
  ph_damage damage;
  ph_fence responses_stored, transfer_stored;
  ph_buf scratch;
  ph_batch *stored_rows;
  bool changed;             /* membership is to be looked at in this turn */
  bool closed;              /* see ph__durable_closes */
  bool was_closed;          /* so it was when the storage was last written */
  uint64_t poll_at, age_at; /* ns */
  uint64_t leave_moved_at;  /* when a replica last moved away from this leaver, ns */
  uint64_t leave_count_at;
  size_t leave_named;   /* so many claims named it at the last look */
  size_t leave_needed;  /* so many claims needed it at the last count */
  size_t format_1_rows; /* rows with states that have yet to be imported: see format_1.h */
} ph_durable;

/* The rows of PH_H_REGISTER begin with one of these and the child's id. */
typedef enum ph_register_row {
  PH_R_CLAIM = 1, /* roster, claim; epoch and version of the claimant's best copy */
  PH_R_GRANT,     /* roster, counter, stored, the other claims, copies */
  PH_R_REFUSE,    /* counter, the highest counter */
  PH_R_WRITE,     /* number of the write, sync, copy */
  PH_R_PATCH,     /* number of the write, sync, counter, patch */
  PH_R_WROTE,     /* counter, number of the write, disk */
  PH_R_RETIRE,    /* claim, lineage */
  PH_R_FORKED,    /* counter: claim again, for the sender has a fork or has lost its copy */
  PH_R_TABLE,     /* token, claims */
  PH_R_BARRIER,   /* roster, token; the id is unused, or PH_PROBE_ID */
  PH_R_STORED,    /* roster, token: all before that barrier is on disk */
  PH_R_PURGE,     /* roster, counter */
  PH_R_PIECE,     /* see ph_piece_part */
  PH_R_TAKEN,     /* token, the number of pieces received; 0: the shipment is declined */
  PH_R_RENEW, /* as WRITE, but before the copy the epoch and version of the one with its records */
  PH_R_SIZE,  /* counter, bytes: replaces a GRANT with large copies if the claim has asked for that
               */
  PH_R_INVENTORY, /* a binary: see delta.h */
  PH_R_FEED,      /* token, and a part: see ahead.c */
  PH_R_FED        /* token, whether the part is taken */
} ph_register_row;

typedef enum ph_sync {
  PH_SYNC_NONE,  /* nothing has changed */
  PH_SYNC_USUAL, /* as the storage is configured */
  PH_SYNC_ALWAYS /* other copies are dropped for this write */
} ph_sync;

/* Handles the rest of a row: 0, PH_EMALFORMED or PH_ENOMEM. from is NULL if the sender is no live
 * member of this cluster; the row is then read and ignored. */
typedef int ph_on_register_row(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in);

/* ---- table.c */
int ph__epoch_compare(ph_epoch a, ph_epoch b);
uint64_t ph__next_counter(ph_hub *h);
int ph__r_counter(ph_hub *h, ph_reader *r, uint64_t *out) PH_MUST_CHECK; /* advances the clock */
void ph__w_epoch(ph_buf *b, ph_epoch e);
int ph__r_epoch(ph_hub *h, ph_reader *r, ph_epoch *out) PH_MUST_CHECK;
ph_reg *ph__register_find(ph_hub *h, ph_key id);
ph_reg *ph__register_get(ph_hub *h, ph_key id); /* NULL: no memory */
void ph__register_list(ph_hub *h, ph_reg *reg, ph_register_list list);
void ph__register_clear(ph_hub *h, ph_reg *reg);                /* of claims and copies */
void ph__register_release(ph_hub *h, ph_reg *reg);              /* frees it if it is empty */
size_t ph__claims_naming(const ph_hub *h, uint64_t member);     /* as the owner or the second */
ph_reg *ph__register_next(const ph_hub *h, const ph_reg *prev); /* NULL: the first */
ph_claim *ph__claim_find(const ph_reg *reg, ph_epoch e);
ph_claim *ph__highest_committed(const ph_reg *reg);
/* Inserts the claim, or adds its flags to the known one. PH_ENOMEM: nothing has changed. */
int ph__claim_insert(ph_hub *h, ph_reg *reg, const ph_claim *c) PH_MUST_CHECK;
/* The same, and with a roster a committed claim retires all lower claims and their copies. */
int ph__claim_learn(ph_hub *h, ph_reg *reg, const ph_claim *c) PH_MUST_CHECK;
void ph__claim_drop(ph_hub *h, ph_reg *reg, ph_claim *c);         /* with its copy */
void ph__w_claim(ph_batch *b, const ph_claim *c, unsigned flags); /* of its flags only these */
int ph__r_claim(ph_hub *h, ph_rows *in, ph_claim *out) PH_MUST_CHECK;
void ph__w_claims(ph_batch *b, const ph_reg *reg, const ph_claim *except, unsigned flags);
/* Begins a row to a present peer. NULL: no memory, and the link will be reset. */
ph_batch *ph__register_row(ph_hub *h, const ph_peer *to, ph_register_row kind, ph_key id);
static inline ph_key ph__register_id(const ph_reg *reg) {
  return (ph_key){reg->row->id, reg->row->id_len};
}

/* ---- copy.c */
static inline bool ph__is_import(const ph_copy *c) {
  return c->kind >= PH_COPY_IMPORTED;
}
static inline bool ph__has_state(const ph_copy *c) {
  return c->state || c->is_evicted;
}
ph_copy *ph__copy_new(ph_hub *h);          /* NULL: no memory */
void ph__copy_free(ph_hub *h, ph_copy *c); /* one that is not kept; NULL allowed */
void ph__copy_keep(ph_hub *h, ph_reg *reg, ph_copy *c);
void ph__copy_drop(ph_hub *h, ph_copy *c); /* fences the writer whose own copy this is */
/* A copy without records, which is about to be kept, takes those of a kept one, which is dropped.
 */
void ph__copy_succeed(ph_hub *h, ph_copy *c, ph_copy *old);
void ph__copy_set_kind(ph_hub *h, ph_copy *c, ph_copy_kind kind);
void ph__copy_changed(ph_hub *h, const ph_copy *c);
void ph__copy_records_changed(ph_hub *h, const ph_copy *c); /* all that are in memory */
ph_copy *ph__copy_find(const ph_reg *reg, ph_epoch e);      /* never an import */
int ph__copy_compare(const ph_copy *a, const ph_copy *b);   /* by epoch and version */
/* Atomic: 1 if something has changed, else 0 or PH_ENOMEM. state.p NULL: the state stays. Changes
 * need the records in memory. */
int ph__copy_update(ph_hub *h, ph_copy *c, ph_key state, ph_key changes) PH_MUST_CHECK;
void ph__copy_erase(ph_hub *h, ph_copy *c);                  /* its state and records */
bool ph__copy_mark(ph_hub *h, ph_copy *c, uint64_t wake_at); /* false: it had that mark */
int ph__copy_patch(ph_hub *h, ph_copy *c, const ph_patch *p) PH_MUST_CHECK; /* a loaded one */
bool ph__has_remains(const ph_hub *h, const ph_reg *reg, ph_number start);  /* see damage.h */
ph_bytes *ph__copy_read(ph_hub *h, ph_copy *c); /* see ph_backend.read */
static inline size_t ph__records_size(const ph_copy *c) {
  return c->records.bytes + c->evicted.bytes;
}
size_t ph__copy_size(const ph_copy *c);
size_t ph__size_of_states(const ph_reg *reg); /* of all its copies, without their records */
bool ph__is_actor(const ph_spec *spec);
/* Sets `fields`, which lasts until the state changes. Fails like ph__copy_load. */
int ph__copy_cache_fields(ph_hub *h, ph_copy *c) PH_MUST_CHECK;
void ph__copy_forget_fields(ph_hub *h, ph_copy *c);
/* True if the copy's start has ended, and no later start of the id is to inherit the state. */
bool ph__is_obsolete(const ph_hub *h, const ph_reg *reg, ph_number num);
void ph__copies_tidy(ph_hub *h, ph_reg *reg); /* drops those that are obsolete, or have lost */
void ph__w_copy(ph_hub *h, ph_batch *b, const ph_copy *c, bool records); /* a loaded one */
void ph__w_copy_fields(ph_hub *h, ph_batch *b,
                       const ph_copy *c); /* all before the map of records */
int ph__r_copy(ph_hub *h, ph_rows *in, ph_copy **out) PH_MUST_CHECK;
void ph__w_patch(ph_buf *b, const ph_patch *p);
int ph__r_patch(ph_reader *r, ph_patch *out) PH_MUST_CHECK;
int ph__r_bytes(ph_reader *r, ph_key *out) PH_MUST_CHECK; /* a bin, or nil: p NULL */

/* ---- eviction.c */
/* The state and all records are in memory until the row is next looked at. PH_ENOMEM, or the
 * storage's error. */
int ph__copy_load(ph_hub *h, ph_copy *c) PH_MUST_CHECK;
int ph__copy_load_state(ph_hub *h, ph_copy *c) PH_MUST_CHECK; /* The same without the bulk, */
int ph__copy_load_bulk(ph_hub *h, ph_copy *c) PH_MUST_CHECK;  /* and only the bulk. */
/* Deletes the records of a kept copy, here and in the storage. True: its seed is used up. */
bool ph__copy_discard_records(ph_hub *h, ph_copy *c);
/* These two do nothing unless the copy is asleep. The storage must have what leaves memory. */
void ph__copy_evict_state(ph_hub *h, ph_copy *c);
void ph__copy_evict_bulk(ph_hub *h, ph_copy *c);
void ph__copies_evict(ph_hub *h, ph_reg *reg);          /* those that nothing needs in memory */
bool ph__is_record_stored(const ph_hub *h, ph_key key); /* as it is in memory */
static inline uint32_t ph__state_hash(const ph_bytes *state) {
  return (uint32_t)ph_hash(state->data, state->len, 0);
}

/* ---- due_timers.c */
void ph__due_timers_look(ph_hub *h, const ph_reg *reg);
typedef bool ph_wake_fn(ph_hub *h, const ph_row *r); /* True: another node was asked. */
/* While there is a timer_due. Returns when to call again, ns. */
uint64_t ph__due_timers_run(ph_hub *h, ph_wake_fn *wake);

/* ---- pacing.c */
ph_on_register_row ph__on_size;
/* Holds bytes for a copy of this size, if the handle is dormant. False: there is no room. */
bool ph__pacing_admit(ph_hub *h, ph_writer *w, uint64_t bytes);
bool ph__pacing_fetch(ph_hub *h, ph_writer *w); /* the same for the copies that voters announce */
bool ph__pacing_has_room(ph_hub *h, const ph_writer *w);
void ph__pacing_pause(ph_hub *h); /* a find has read a sleeper that waits for its turn */
/* Somebody waits for the writer's next commit. */
void ph__pacing_promote(ph_hub *h, ph_writer *w, ph_priority priority);
void ph__pacing_demote(ph_hub *h, ph_writer *w);
bool ph__pacing_has_bytes(const ph_hub *h, const ph_writer *w);
static inline bool ph__is_paced(const ph_writer *w) {
  return w->handle->dormant && w->priority != PH_AWAITED;
}
void ph__pacing_begin(ph_hub *h, ph_writer *w); /* its claim has begun */
void ph__pacing_end(ph_hub *h, ph_writer *w);   /* it is committed or given up, if there was one */
uint64_t ph__pacing_due(const ph_hub *h,
                        const ph_writer *w); /* when there is room at the latest, ns */

/* ---- lineage.c */
enum { PH_LINEAGE_MOST = 32 };
typedef struct ph_lineage {
  uint32_t count;
  struct ph_lineage_entry {
    uint64_t owner;   /* a peer, or the hash of an epoch whose acknowledged changes are included */
    uint64_t claimed; /* a peer's claims up to this one are accounted for; also the entry's age */
    uint64_t changed; /* the epoch's counter, if the value has changed under it; else 0 */
    /* With a change: the version from which a later claim has continued, or 0 while none has.
     * Without one: 1 if nothing at all was acknowledged under the epoch. */
    uint64_t version;
  } at[PH_LINEAGE_MOST];
} ph_lineage;
int ph__lineage_parse(ph_key packed, ph_lineage *out) PH_MUST_CHECK; /* PH_EMALFORMED */
void ph__lineage_of(const ph_bytes *packed, ph_lineage *out);        /* NULL: empty */
int ph__lineage_pack(const ph_env *env, const ph_lineage *l, ph_bytes **out) PH_MUST_CHECK;
void ph__lineage_add_claim(ph_lineage *l, ph_epoch e);
void ph__lineage_add_change(ph_lineage *l, ph_epoch e);
/* No change was acknowledged under the epoch, so a copy that has one is no fork. */
void ph__lineage_add_unchanged(ph_lineage *l, ph_epoch e, bool is_unused);
/* The lineage of a value that continues from this copy, and may answer from all of its changes. */
void ph__lineage_after(const ph_copy *c, ph_lineage *out);
bool ph__lineage_has_epoch(const ph_lineage *l, ph_epoch e); /* It was added, or is forgotten. */
void ph__lineage_merge(ph_lineage *l, const ph_bytes *other);
void ph__lineage_add_import(ph_lineage *l, const ph_copy *import);
bool ph__lineage_has_claim(const ph_lineage *l, ph_epoch e);
bool ph__lineage_includes(const ph_lineage *l, const ph_copy *c);
/* For a copy that counts as included: true if only its age says so. */
bool ph__lineage_has_forgotten(const ph_lineage *l, const ph_copy *c);
/* Renews the entry of the last change, by which the copies of an idle child are recognised. */
void ph__lineage_keep_last_change(ph_lineage *l, uint64_t counter);

/* ---- acceptor.c */
ph_on_register_row ph__on_claim, ph__on_write, ph__on_renew, ph__on_patch, ph__on_retire,
    ph__on_barrier;
/* A write under this claim is committed. True: a lower copy here is not included in that write. */
bool ph__retire_below(ph_hub *h, ph_reg *reg, ph_epoch e, const ph_lineage *l);
bool ph__must_sync(const ph_hub *h, ph_sync sync); /* before an acknowledgement */
void ph__refuse_claim(ph_hub *h, const ph_peer *to, ph_key id, uint64_t counter);
void ph__responses_send(ph_hub *h, ph_peer *p);
void ph__responses_drop(ph_hub *h, ph_peer *p);

/* ---- claim.c */
ph_on_register_row ph__on_grant;
bool ph__claim_begin(ph_hub *h, ph_writer *w); /* false: it may not claim now */
void ph__claim_advance(ph_hub *h, ph_writer *w);
void ph__attempt_end(ph_hub *h, ph_writer *w);
bool ph__has_answered(const ph_candidacy *a, const ph_peer *p);
bool ph__pair_is_broken(const ph_hub *h, const ph_writer *w); /* It takes no more writes. */
bool ph__has_better_pair(ph_hub *h, const ph_writer *w);
/* For a writer that has a better pair: its next second. NULL if the change cannot wait. */
const ph_peer *ph__planned_second(ph_hub *h, const ph_writer *w);
/* The second that another node would choose, unless it finds that one slow. May be NULL. */
const ph_peer *ph__likely_second(ph_hub *h, const ph_row *r, const ph_peer *owner);
bool ph__has_undrained_pair(const ph_hub *h); /* Two healthy nodes can keep all copies. */
bool ph__has_two_fit_zones(const ph_hub *h);  /* The same, and they are in different zones. */

/* ---- choose.c */
void ph__claim_decide(ph_hub *h, ph_writer *w); /* enough peers have answered */

/* ---- writer.c */
extern const ph_backend ph__register_backend;
ph_on_register_row ph__on_refuse, ph__on_wrote, ph__on_forked;
void ph__writer_enter(ph_hub *h, ph_writer *w, ph_writer_step step);
void ph__writer_end(ph_hub *h, ph_writer *w, ph_handle_state state);
void ph__writer_wake(ph_hub *h, ph_writer *w);
void ph__writer_delay(ph_hub *h, ph_writer *w);
void ph__writer_block(ph_hub *h, ph_writer *w, bool blocked);
void ph__writer_won(ph_hub *h, ph_writer *w); /* its claim is decided, and w->own is its value */
void ph__forks_free(ph_hub *h, ph_unmerged *forks);
void ph__send_retire(ph_hub *h, const ph_reg *reg, const ph_claim *c, const ph_bytes *lineage);
bool ph__writers_are_rechecked(const ph_hub *h); /* has the last recheck reached all of them? */
uint64_t ph__writers_run(ph_hub *h);
uint64_t ph__pause_run(ph_hub *h); /* pause.c: ends a pause that is due; when to call again, ns */
/* Lowers *head and *tail to the bytes that both states have at their ends. False: they are equal.
 */
bool ph__narrow_patch(const ph_bytes *old, ph_key state, size_t *head, size_t *tail);

/* ---- peers.c */
ph_peer *ph__peer(const ph_hub *h, uint64_t id);
ph_peer *ph__peer_get(ph_hub *h, uint64_t id, const char *name, size_t n); /* NULL: no memory */
ph_peer *ph__peer_of(const ph_hub *h, const ph_member *m); /* NULL: no live one of this cluster */
bool ph__is_ready(const ph_hub *h, const ph_peer *p);      /* present, and on the same roster */
bool ph__is_responsive(const ph_peer *p);                  /* in the view, and not stalled */
bool ph__has_room(const ph_hub *h, const ph_peer *p);
void ph__use_room(const ph_hub *h, ph_peer *p, size_t bytes);
void ph__peer_busy(ph_hub *h, ph_peer *p);
void ph__peer_drop(ph_hub *h, ph_peer *p);
void ph__peers_sweep(ph_hub *h); /* forgets absent peers that nothing names */
void ph__membership_changed(ph_hub *h);
int ph__identity_new(ph_hub *h, uint64_t id) PH_MUST_CHECK; /* id 0: a random one */
void ph__peer_forget(ph_hub *h, ph_peer *p);                /* as by the operator */
ph_status ph__own_status(ph_hub *h, const ph_member *to);
int ph__r_status(ph_hub *h, ph_reader *r, ph_status *out) PH_MUST_CHECK; /* the absent follow */
void ph__w_peers(const ph_hub *h, ph_buf *b, bool stored);
int ph__r_peers(ph_hub *h, ph_reader *r) PH_MUST_CHECK;
void ph__status_announce(ph_hub *h); /* if it has changed */

/* ---- clones.c */
uint64_t ph__clone_flags(const ph_hub *h, const ph_member *to);
/* True if a node greets with the storage id of a present member, or with that of this node. */
bool ph__is_duplicate(ph_hub *h, ph_member *m, const ph_status *theirs);
bool ph__awaits_twin(const ph_hub *h); /* Its storage is a copy, unless the other node is dead. */

/* ---- meeting.c */
ph_admission ph__clusters_meet(ph_hub *h, ph_member *m, const ph_status *theirs);
uint64_t ph__flags_for(const ph_hub *h, const ph_member *to); /* those of HELLO only */
void ph__meeting_look(ph_hub *h);                             /* while this node has no cluster */

/* ---- restored.c */
void ph__restore_enter(ph_hub *h, ph_restore_step step);
void ph__restore_recognise(ph_hub *h);       /* once the storage is read */
uint64_t ph__restore_flags(const ph_hub *h); /* for the status */
/* Before the cluster's id changes. Returns the origin of a pending restore, which stays; else 0. */
uint64_t ph__restore_leave_cluster(ph_hub *h);
void ph__restore_learn(ph_hub *h, const ph_status *member); /* from a node of the same cluster */
/* True if a restore keeps the nodes of these two clusters apart. */
bool ph__restore_conflicts(const ph_hub *h, const ph_status *mine, const ph_status *theirs);
ph_admission ph__restore_refuse(ph_hub *h, ph_member *m, const ph_status *theirs);
bool ph__restore_is_refused(const ph_hub *h);    /* It founds no cluster, and runs no child. */
bool ph__restore_excludes_empty(uint64_t flags); /* A node with this status admits no empty one. */
bool ph__restore_awaits_founders(const ph_hub *h);
void ph__restore_look(ph_hub *h);

/* ---- repair.c */
size_t ph__single_copies(ph_hub *h);       /* see ph_hub_single_copies */
size_t ph__same_zone_states(ph_hub *h);    /* see ph_zone_stats */
bool ph__is_synchronised(const ph_hub *h); /* with the view, the claims and the roster */
uint64_t ph__catch_up_run(ph_hub *h);      /* when to call again, ns */
void ph__catch_up_again(ph_hub *h);        /* it has entered a cluster that has states */

/* ---- founding.c */
void ph__cluster_enter(ph_hub *h, uint64_t id, uint64_t founded);
void ph__roster_forget(ph_hub *h);
bool ph__lacks_founders(const ph_hub *h); /* see ph_hub_config.founding_size */
void ph__founding_look(ph_hub *h);
bool ph__join_is_over(const ph_hub *h, uint64_t since); /* all have answered, or time is up */
void ph__import_all(ph_hub *h, ph_copy_kind kind);      /* drops all claims, and keeps the values */

/* ---- roster.c */
size_t ph__quorum_size(const ph_hub *h); /* by the strategy; 0: it is no quorum strategy */
bool ph__ids_have(const ph_buf *ids, uint64_t id);
bool ph__is_in_roster(const ph_hub *h, uint64_t id);
bool ph__is_frozen(const ph_hub *h);
int ph__roster_propose(ph_hub *h, ph_buf *members) PH_MUST_CHECK; /* who should be in it now */
bool ph__leads_roster(const ph_hub *h);
void ph__roster_look(ph_hub *h);
void ph__roster_install(ph_hub *h, uint64_t number, uint64_t refounded, ph_buf *members);
void ph__roster_mark_voters(ph_hub *h);
void ph__table_merged(ph_hub *h, ph_peer *from);
enum { PH_VOTE_FIELDS = 6 }; /* promised, accepted, and the accepted proposal */
void ph__w_vote(const ph_hub *h, ph_buf *b);
int ph__r_vote(ph_hub *h, ph_reader *r, ph_ballot *promised, ph_ballot *accepted,
               ph_proposal *value) PH_MUST_CHECK;
void ph__w_ids(ph_buf *b, const ph_buf *ids);
int ph__r_ids(ph_reader *r, ph_buf *out) PH_MUST_CHECK;

/* ---- transfer.c */
ph_on_register_row ph__on_table_row;
void ph__transfer_look(ph_hub *h);

/* ---- purge.c */
ph_on_register_row ph__on_stored, ph__on_purge;
uint64_t ph__purge_look(ph_hub *h);
bool ph__purge_needs_round(const ph_hub *h);

/* ---- report.c */
void ph__report_lost(ph_hub *h, const ph_row *r); /* r NULL: states of any child may be */
void ph__report_dropped(ph_hub *h, const ph_row *r, const ph_bytes *state, const char *why);
void ph__report_remains(ph_hub *h, const ph_row *r);
void ph__report_unreadable(ph_hub *h, const ph_row *r, int err); /* an evicted state is */
/* False: the state cannot be read at the moment, so the copy has to stay. */
bool ph__report_copy(ph_hub *h, ph_copy *c, const char *why) PH_MUST_CHECK;
uint64_t ph__reports_run(ph_hub *h);
void ph__reports_end(ph_hub *h);
const ph_bytes *ph__discarded_state(ph_hub *h, const char *name, size_t n);
void ph__discarded_each(ph_hub *h, void (*each)(void *, ph_record_kind, const char *, size_t),
                        void *ctx);

/* ---- stored.c */
enum { PH_S_CLUSTER = 1, PH_S_CLAIMS, PH_S_COPIES, PH_S_KEYED, PH_S_LOOSE }; /* types of messages */
void ph__cluster_unstored(ph_hub *h);
void ph__name_serial(uint64_t serial, char out[8]); /* numbers in the names of records */
uint64_t ph__named_serial(const char *name);
/* Reads the state of the kept copy from the storage; owned. PH_EDAMAGED: it is not there. */
int ph__stored_state(ph_hub *h, const ph_copy *c, ph_bytes **out) PH_MUST_CHECK;
/* The same for its evicted records, which go into `out`. */
int ph__stored_bulk(ph_hub *h, const ph_copy *c, ph_keyed *out) PH_MUST_CHECK;
/* Reads all keyed records of the copy without keeping them, and fails in the same way. */
int ph__stored_keyed_check(ph_hub *h, const ph_copy *c) PH_MUST_CHECK;
int ph__stored_change(ph_key value, ph_key *change) PH_MUST_CHECK; /* in a PH_RECORD_KEYED */
size_t ph__name_keyed(uint64_t seed, uint64_t hash, ph_key id, char out[PH_RECORD_NAME]);
void ph__record_unstored(ph_hub *h, const ph_copy *c, uint64_t hash);

#endif
