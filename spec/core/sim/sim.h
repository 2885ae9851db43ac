/* The simulator: random histories of a whole cluster, drawn by seed.
 *
 * The world (core/hub/test/hubsim.h) holds nodes of the real core over a simulated network. A
 * history draws faults (faults.c), operations (ops.c) and messages (messages.c); from time to time
 * all is healed, and what was answered is compared with what is there (check.c). What can be seen
 * to be wrong at once is seen where it happens.
 *
 * What must be is judged by the numbers of starts, not by times: each start of an id is a sim_num,
 * which was answered somehow and may, or must, have ended. */
#ifndef PH_SIM_H
#define PH_SIM_H

#include "base/broken.h"
#include "hub/test/hubsim.h"

enum { SIM_RELEASES = 12 };
enum { SIM_OBSERVER_HOSTS = 2 };
enum { SIM_LOOK_MS = 32000 }; /* in that time a node finds the start functions that it lacked */
enum { SIM_COPIES_MOST = 3 }; /* instances of a child */
enum {
  SIM_HOSTS = 64,
  SIM_IDS = 120,
  SIM_STATIC = 8,
  SIM_GUESTS = 200,
  SIM_KNOWN = 4,
  SIM_RARE = 144,
  SIM_WHAT = 80
};

/* what a history may contain; profiles.c names the combinations */
enum {
  SIM_CUTS = 1 << 0,
  SIM_CRASHES = 1 << 1,
  SIM_BREAKS = 1 << 2,
  SIM_PAUSES = 1 << 3,
  SIM_AWAY = 1 << 4, /* upper machines that are away, or slow */
  SIM_DELAYS = 1 << 5,
  SIM_SKEW = 1 << 6,
  SIM_TWINS = 1 << 7, /* two processes under one name */
  SIM_OOM = 1 << 8,
  SIM_LEAVES = 1 << 9,
  SIM_HUBS = 1 << 10, /* hubs that end while their node stays */
  SIM_FLOODS = 1 << 11,
  SIM_SEEDS = 1 << 12,   /* all join one name, which leads to other machines as time goes on */
  SIM_OPTIONS = 1 << 13, /* hubs are given different strategies */
  SIM_STATES = 1 << 14,  /* children move with their state */
  SIM_ALL = (1 << 15) - 1,
  SIM_COPIES = 1 << 15,  /* children have several instances; no messages are sent */
  SIM_QUORUM = 1 << 16,  /* hubs run children only with a quorum */
  SIM_LACKS = 1 << 17,   /* nodes lack some start functions */
  SIM_REFUSED = 1 << 18, /* processes under a name in use run nothing until they join */
  SIM_EACH = 1 << 19,    /* each seed has another combination of strategies */
  SIM_GOSSIP = 1 << 20,  /* changes reach most hubs through others */
  SIM_SHORT_CUTS = 1 << 21,
  SIM_BLOCKS = 1 << 22,    /* start functions that block */
  SIM_OBSERVERS = 1 << 23, /* hubs that run no children come */
  SIM_LOBBIES = 1 << 24,   /* messages start their children: lobbies.c */
  SIM_DRAINS = 1 << 25,    /* moves on demand: demand.c */
  SIM_DURABLE = 1 << 26,   /* children are durable: durable.c */
  SIM_LINEARIZABLE =
      1 << 27,            /* another kind of history: linearizable.c. It heeds SIM_DATABASE alone */
  SIM_SLEEP = 1 << 28,    /* durable children sleep: sleep.c */
  SIM_DISKS = 1 << 29,    /* another kind of history: outages.c. It heeds SIM_CUTS alone */
  SIM_DATABASE = 1 << 30, /* a database in place of the storages */
  SIM_GRACE = 1u << 31,   /* children wait for lost and blocked nodes: grace.c */
  /* another kind of history: operator.c */
  SIM_OPERATOR = SIM_LINEARIZABLE | SIM_DISKS,
  /* the histories of linearizable.c without a quorum strategy */
  SIM_DIVERGENCE = SIM_LINEARIZABLE | SIM_CUTS,
  /* in each history whose weather is drawn */
  SIM_ALWAYS = SIM_AWAY | SIM_SHORT_CUTS | SIM_BLOCKS
};

/* of a static child; MAYBE: nobody has heard whether it was stopped, or all who have are gone */
typedef enum sim_static { SIM_LIVES, SIM_MAYBE, SIM_STOPPED } sim_static;

typedef enum sim_fate { SIM_PENDING, SIM_DONE, SIM_ERROR, SIM_UNKNOWN } sim_fate;

typedef struct sim_num { /* one start of one id */
  struct sim_num *next;  /* of the id */
  uint64_t counter, incarnation;
  char name[16]; /* of its requester */
  int id, host;
  int end_host; /* where its child ended for good, -1: nowhere */
  sim_fate fate;
  char kind;                      /* the first letter of its start function */
  int8_t guided[SIM_COPIES_MOST]; /* hosts whose nodes its start has named; -1: no further one */
  bool ran;                       /* somewhere, once */
  uint64_t called_at;             /* when its start function was last called, ns; 0: never */
  uint64_t done_at;               /* when its start was answered, ns */
  bool may_end;                   /* a stop, or its child's own end, may have ended it */
  const struct sim_act *ender; /* the only stop that may, asked for after done_at; NULL: another */
  bool has_ended;              /* one of its instances has ended with it */
  bool has_finished;           /* one of its instances has ended by itself during a move */
  bool has_failed_in_fault;    /* its function failed, or its outcome was open, in a fault */
  bool must_end;               /* has ended it: it never lives again */
  bool lost;                   /* all that knew what became of it crashed: either is right */
  /* Starts of the id that had ended in the requester's view when it asked for this one. */
  const struct sim_num *follows[SIM_KNOWN];
} sim_num;

typedef struct sim_act { /* a start or a stop of ids [from, from + n), under way */
  hs_op op;
  ph_op_kind kind;
  int from, n, node;
  uint64_t losses, faults; /* so far, when it began */
  bool calm;               /* when it began */
  uint64_t at;             /* then, ns */
  sim_num **nums;          /* start: n; stop: n * SIM_KNOWN that its node knew as live */
  struct sim_act *next;
} sim_act;

typedef struct sim_range { /* a stop that may still come, of ids [from, from + n) */
  int from, n;
  struct sim_range *next;
} sim_range;

typedef struct sim_msg sim_msg;

typedef struct sim_last { /* the last cast heard, the process that heard it, and its sender */
  uint64_t number, serial, hub;
} sim_last;

typedef struct sim_state { /* of a child, when it last heard a message */
  uint64_t heard, faults;  /* by it; in the world so far, 0: it was not calm */
  uint64_t start;          /* the counter of its number */
} sim_state;

typedef struct sim_told { /* by a durable child, to callers */
  uint64_t start;         /* sim_start_hash */
  uint64_t count;
} sim_told;

typedef struct sim_node {
  uint64_t wake;      /* paused until, ns; 0: not */
  uint64_t alone;     /* fault_count while all others have been well since it was paused; or 0 */
  uint64_t leave_at;  /* since when its hub stops; 0: it does not */
  uint64_t starts_at; /* its hub leaves, and had starts under way then, ns */
  uint64_t agreed_at; /* when all last acted on its view, ns */
  size_t heirs;       /* of those in its view, while it leaves, how many live */
  bool departs;       /* with its whole node */
  bool departing;     /* its hub has stopped */
  bool joined;        /* has met others */
  bool held;          /* its hub runs nothing before that */
  bool met;           /* all that are `met` have once been in one view */
  bool by_move[SIM_IDS + SIM_STATIC + SIM_GUESTS]; /* has the child here begun on its way here? */
  /* It began to leave with a copy of the child, and has lacked its quorum or majority since. */
  bool stranded[SIM_IDS];
} sim_node;

typedef struct sim_seen { /* what a process, of the incarnation `by`, has had in view */
  uint64_t by, view;
  uint64_t in[SIM_HOSTS];     /* the incarnation of a name that is there; 0: none */
  uint64_t newest[SIM_HOSTS]; /* that was ever there, */
  uint64_t last[SIM_HOSTS];   /* and when it was last there, ns */
  uint64_t before[SIM_HOSTS]; /* the one that it has replaced */
  uint64_t awake;             /* when its hub was last not away, ns */
} sim_seen;

typedef struct sim_event { /* the last one of a child on a host */
  uint64_t at;             /* ns */
  uint64_t failure; /* a hash of the reason for which it has ended or not begun; 0: it has not */
  bool put_off;     /* its next start was, for another node has it, too */
} sim_event;

typedef struct sim_rare {
  char what[SIM_WHAT];
  uint64_t count, seeds; /* how often, in how many seeds */
  uint64_t seed;         /* the first one */
} sim_rare;

typedef struct sim_totals { /* over many histories; in memory shared with the parent */
  uint64_t seeds, faults, acts, ids, msgs, heard, quiets, events;
  uint64_t simulated_ms, slowest_quiet_ms, longest_leave_ms;
  uint64_t now;    /* the seed that runs */
  uint64_t digest; /* of the last one */
  char why[160];   /* the last that failed */
  sim_rare rare[SIM_RARE];
} sim_totals;

/* What a round draws. Each has a stream of its own, begun anew each round: when one of them draws
 * more, the others stay as they were, and so do most histories that have found something. */
typedef enum sim_draws {
  SIM_PLAN,
  SIM_OPERATIONS,
  SIM_MESSAGES,
  SIM_WATCHES,
  SIM_FAULTS,
  SIM_WAITS
} sim_draws;

typedef struct sim {
  hs *w;
  te draws;
  uint64_t seed, digest, events;
  int nodes, faults, limit; /* to begin with; to be drawn; most names */
  unsigned weather;
  uint64_t variant; /* of what is not drawn: the seed, or with SIM_EACH the round of combinations */
  const char *chosen[PH_KINDS];              /* strategies; NULL: the default one */
  char tolerance[96];                        /* one of them */
  int copies;                                /* instances of each child that there are to be */
  bool one_active, guided, balanced, leases; /* by those strategies */
  bool start_blocks;                         /* a start function stands still */
  bool careful; /* likewise: a child stays where it is, if it cannot begin at its place */
  bool trace;
  bool few; /* children: some nodes run none, and the same ids are asked for again and again */
  sim_node n[SIM_HOSTS];
  sim_seen seen[SIM_HOSTS];
  bool cut[SIM_HOSTS][SIM_HOSTS];
  int far_us;     /* how far all nodes are from each other, unless a fault says otherwise */
  int delayed_us; /* how far some are by such a fault, 0: none */
  sim_num *nums[SIM_IDS];
  sim_static statics[SIM_STATIC];
  char releases[SIM_RELEASES][SIM_STATIC + 1]; /* lists of static children, by version: the first
                                                  letters of their start functions; '-': none */
  int newest, came_with[SIM_HOSTS];            /* of them; each node's hub */
  int stop_asked[SIM_STATIC]; /* how many releases there were when a stop was last under way */
  uint64_t picks;
  uint64_t forgets_at; /* see sim_forget_awaited: not again before, ns */
  bool sides_deny;     /* SIM_LINEARIZABLE: each side of a partition may deny a child */
  uint64_t founded;    /* SIM_DISKS: sim_cluster_of the first cluster */
  sim_act *acts;
  sim_range *open; /* stops that nobody heard the answer of, since all was last compared */
  sim_msg **msgs;
  size_t msg_count, msg_cap;
  int talker, talks_to;              /* of the last message: its node and child */
  int kept[SIM_IDS];                 /* messages that waited for it when all was at rest */
  uint64_t msg_base;                 /* the number of msgs[0] */
  uint64_t heard_at;                 /* when any was heard last, ns */
  sim_last last[SIM_HOSTS][SIM_IDS]; /* by sender and child */
  sim_state states[SIM_IDS];
  sim_told told[SIM_IDS];
  uint64_t given_up[SIM_HOSTS][SIM_IDS]; /* it is told to drop its copies up to this version */
  sim_event last_event[SIM_HOSTS][SIM_IDS + SIM_STATIC];
  uint8_t instances[1 << 16]; /* a bit for each that has run, by a hash */
  /* When its child last did, and the others could hear of it, ns */
  uint64_t began_at[SIM_IDS + SIM_STATIC + SIM_GUESTS];
  uint64_t lost_starts[SIM_IDS]; /* sim_start_bit of those that were lost with all who knew them */
  uint64_t most_told[SIM_IDS];   /* the highest count of any start since all was last compared */
  bool majority_lost;            /* reported since all was last compared */
  bool dropped[SIM_IDS];         /* a node has reported since then that it has dropped a state */
  bool shaken[SIM_IDS];          /* its child has ended, or may have, since all was last compared */
  bool calm;                     /* views were equal and agreed once since the last fault */
  uint64_t fault_count;
  uint64_t fault_at;  /* the last one, ns */
  uint64_t lacked_at; /* when a hub was last without its quorum or majority, ns */
  uint64_t losses;    /* nodes and hubs that ended, so far */
  uint64_t came_at;   /* when a node last came, or got start functions that it had lacked, ns */
  uint64_t looked_at; /* ns; of the expensive part of sim_is_quiet */
  int ending;         /* the host that goes down just now, -1: none */
  bool oom;           /* memory has failed, or may fail, since all was last compared */
  bool resting;       /* no fault is drawn now */
  bool finale;        /* all hubs leave */
  bool kill;          /* a node that an answer rests on crashes in this turn */
  int kill_host;
  const hs_kid *finishing;     /* endings.c: it is exiting of its own accord; NULL: none */
  struct sim_lobbies *lobbies; /* NULL: there are none */
  int heir;                    /* alone knows a start that a crashed node asked for, -1: none */
  int asked; /* the child that some node asks for as soon as its start is answered, -1: none */
  sim_totals *sum;
  const char *noted[SIM_RARE]; /* where the text of sum->rare[i] was last */
} sim;

/* ---- trace.c */
void sim_say(sim *s, int node, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
void sim_mix(sim *s, int node, int line);
/* An event: enters the digest of the history, and the trace. node -1: of the world. */
#define TELL(s, node, ...)                                                                         \
  (sim_mix(s, node, __LINE__), (s)->trace ? sim_say(s, node, __VA_ARGS__) : (void)0)
/* something is wrong: says so, with the seed, and ends the process */
void sim_fail(sim *s, const char *fmt, ...) __attribute__((format(printf, 2, 3), noreturn));

/* ---- rare.c */
#define SIM_SEEKS_CLUSTER     "a client uses a node that seeks its cluster"
#define SIM_LONE_OBSERVER     "a client uses an observer without members"
#define SIM_COMMAND_REFUSED   "restart_child or migrate_child finds no child"
#define SIM_LOSS_CHECKED      "an acknowledged count is checked for an unreported loss"
#define SIM_LOSS_EXCUSED      "a lower count is excused by a report"
#define SIM_FORGETS_AWAITED   "children wait, so nodes that are down are forgotten"
#define SIM_DROPPED           "a dropped state is reported"
#define SIM_MERGES            "holders of one start merge after a heal"
#define SIM_MOVES             "a running child is to move"
#define SIM_STAYS             "a child on its way runs, as its old place has gone"
#define SIM_REVIVED           "the state of an ended start gets a new start"
#define SIM_PUT_OFF           "a start that was queued meets another holder"
#define SIM_FORWARDS          "mail of another node is forwarded"
#define SIM_HOMELESS          "a node says why a child has no place"
#define SIM_ENDS_MOVING       "a child ends by itself during a move"
#define SIM_ENDS_SIGNALLED    "a child ends before it has read the hub's signal"
#define SIM_ENDS_CUT_SHORT    "a child that has begun to end is killed"
#define SIM_EXITS_HANDED_OVER "an instance exits after it has handed over its state"
#define SIM_OBEYS             "an instance obeys the hub's signal with a normal exit"
#define SIM_CUT_IN_GRACE      "a cut within the grace period starts no child"
#define SIM_BLOCKER_WAITS     "a child that blocks its node starts on no other"
void sim_rares(sim_totals *t);            /* names all that are known */
void sim_count(sim *s, const char *what); /* something rare has happened */
void sim_rare_crash(sim *s, int i);       /* what a crash of that node now interrupts */

/* ---- world.c */
static inline int sim_below(sim *s, int n) {
  return (int)te_below(&s->draws, (uint64_t)n);
}
static inline uint64_t sim_now(const sim *s) {
  return ph_memnet_now(s->w->net);
}
static inline ph_hub *sim_hub(const sim *s, int i) { /* of a node that is up; NULL: none */
  return s->w->n[i].up ? s->w->n[i].hub : NULL;
}
static inline ph_hub *sim_member(const sim *s, int i) { /* ... that may run children */
  ph_hub *h = sim_hub(s, i);
  return h && !ph__observes(h) ? h : NULL;
}
bool sim_able(const sim *s, int i); /* can be asked now */
int sim_running(sim *s);            /* some id, mostly of a child that runs */
int sim_some(sim *s);               /* one that is able and has met others, or -1 */
int sim_ables(const sim *s);        /* how many members are */
void sim_run(sim *s, uint64_t ms);
bool sim_until(sim *s, bool (*cond)(hs *w, void *arg), void *arg, uint64_t ms);
bool sim_calm(sim *s); /* messages must arrive */
bool sim_is_cut(const sim *s);
uint64_t sim_extra_start_ms(const sim *s); /* by which a slow start exceeds the usual 200 ms */
bool sim_whole(const sim *s);              /* nothing is cut, paused, away or slow */
void sim_fault(sim *s);                    /* one happens now */
void sim_crash(sim *s, int i);
void sim_restart(sim *s, int i, int to);
int sim_join(sim *s, int to);
/* Under a quorum the first sim.nodes hosts are the members, and further ones are observers. This
 * adds such a host, which joins `to`; -1: there is no room. */
int sim_add_observer(sim *s, int to);
void sim_leave(sim *s, int i, bool node);
void sim_hub_free(sim *s, int i);
void sim_hub_new(sim *s, int i);
void sim_pause(sim *s, int i, uint64_t ms);
void sim_cut(sim *s, int a, int b, bool on);
void sim_heal(sim *s);
void sim_place(sim *s, int i);           /* as far from the others as all are */
int sim_twin(sim *s, int of, bool held); /* held: it runs nothing before it has joined */
void sim_release(sim *s, int i);         /* no longer */
int sim_new_seed(sim *s);                /* SIM_SEEDS: it joins nobody, and the name leads to it */
void sim_meet(sim *s, int i, int to);    /* it joins that one */
uint64_t sim_newest(const sim *s, const char *name); /* incarnation */
void sim_hooks(sim *s);

/* ---- faults.c */
void sim_draw_fault(sim *s);
void sim_draw_cut(sim *s);
void sim_end_faults(sim *s, bool heal); /* no node is paused, or slow; heal: nor anything cut */

/* ---- guests.c: at most SIM_GUESTS */
void sim_guests_come(sim *s, int node, int n, uint64_t ms); /* within that time */
void sim_guests_go(sim *s, int node, int n, uint64_t ms);
int sim_guests_at(const sim *s, int host, int n); /* Of n, how many run there? */

/* ---- lobbies.c */
void sim_lobbies(sim *s); /* at rest */
void sim_lobby_hears(sim *s, hs_kid *k, const ph_msg *m);

/* ---- short_cut.c */
void sim_short_cut(sim *s); /* and its heal */
void sim_short_cut_at_rest(sim *s);

/* ---- demand.c */
void sim_drain(sim *s);   /* some node, or ends that */
void sim_migrate(sim *s); /* some child */

/* ---- endings.c */
void sim_endings_begins(sim *s, hs_kid *k);
void sim_endings_reads(sim *s, hs_kid *k, const ph_msg *m);
void sim_endings_step(sim *s);

/* ---- beside.c */
void sim_beside(sim *s); /* at rest: one node stands still, and the others go on */

/* ---- grace.c: SIM_GRACE */
void sim_grace_enable(sim *s);
uint64_t sim_grace_ms(const sim *s); /* for which children may wait for a node that stays away */
void sim_child_blocks(sim *s);       /* some node, beyond its stall_timeout */
void sim_restart_blockers(sim *s);   /* as an operator does, if their nodes stay away */
void sim_grace(sim *s);              /* at rest: a node is cut off, crashes or is blocked */

/* ---- strategies.c */
enum { SIM_COMBINATIONS = 112 }; /* of strategies */
void sim_choose(sim *s);         /* before anything else is drawn */
void sim_strategies(sim *s);     /* hubs to come have them */

/* ---- homes.c */
/* A start that is asked for there names nodes: which hosts'. false: there is none to name. */
bool sim_guide(sim *s, int node, int8_t *to);
/* The hosts where this child belongs now, the first one first: how many. x NULL: it is static. */
int sim_homes(const sim *s, const ph_row *r, const sim_num *x, int *out);
bool sim_belongs(const sim *s, const ph_row *r, const sim_num *x, int host);
void sim_moves(sim *s, const hs_node *n, const char *id, size_t len); /* to a node that can? */

/* ---- durable.c */
uint64_t sim_start_hash(const ph_sys *sys, ph_number num); /* the same on every node */
void sim_durable_told(sim *s, int id, uint64_t start, uint64_t count);
void sim_durable_step(sim *s);
void sim_durable_crash(sim *s, int node); /* it is about to */
/* what is left of that count if the node goes */
uint64_t sim_durable_without(const sim *s, int node, int id, sim_told x);
static inline uint64_t sim_start_bit(uint64_t counter) {
  return UINT64_C(1) << ph_hash64(counter) % 64;
}
void sim_durable_leave(sim *s, int node);       /* its hub begins to leave */
void sim_durable_left(sim *s, int node);        /* its hub has left */
const hs_kid *sim_kid_of(const sim *s, int id); /* any instance; NULL: none runs */
void sim_durable_check(sim *s);                 /* at rest */

/* ---- replicas.c */
/* The highest count of that start among the node's replicas; 0: it has none. Replicas that the node
 * has been told to drop count only `with_dropped`. */
uint64_t sim_replica_count(const sim *s, int node, int id, uint64_t start, bool with_dropped);
void sim_replicas_note_deleted(sim *s, int node, int id); /* sets sim_num.has_ended */
void sim_replicas_note_dropped(sim *s, int node, int id); /* which ones this primary has given up */
/* The start of a replica that the node keeps though it knows no such child; NULL: there is none. */
const ph_number *sim_replica_without_child(const sim *s, int node, int id);
/* True if none of these nodes belongs to a pair that may have the child's latest state. */
bool sim_pair_is_outside(const sim *s, const bool *nodes, int id);
/* True if claims wait for a quorum, or for nodes that are unreachable. */
bool sim_replicas_lack_nodes(const sim *s);
/* True if the hub has its quorum, and reaches a majority of its roster. */
bool sim_replicas_can_move(const ph_hub *h);
bool sim_replicas_are_complete(const ph_hub *h); /* It waits for no other node's storage. */
uint64_t sim_cluster_of(const ph_hub *h);        /* differs between clusters founded apart */
uint64_t sim_replica_own_count(const ph_row *r); /* of the state that this owner has in memory */
void sim_replicas_trace(sim *s, int id);

/* ---- sleep.c */
void sim_sleep_enable(sim *s);                             /* for children that start from now on */
bool sim_is_idle(void *ctx, hs_kid *k, uint64_t *wake_at); /* hs_hooks.is_idle */
bool sim_is_asleep(const sim *s, int id);
void sim_wake_all(sim *s); /* when all is healed */

/* ---- outages.c */
void sim_outages(sim *s); /* a whole history */

/* ---- linearizable.c */
void sim_linearizable(sim *s); /* a whole history */
/* Sets up the world of such a history, with room for four more nodes, and draws its strategies. */
void sim_configure_durable(sim *s);

/* ---- operator.c */
void sim_operator(sim *s); /* a whole history */

/* ---- share.c */
void sim_share(sim *s); /* at rest: does an idle node get more children than busy ones? */

/* ---- role.c */
void sim_role(sim *s, hs_kid *k, const ph_msg *m); /* An instance is told its role. */
int sim_active(const sim *s, int id);              /* How many instances act? */

/* ---- ops.c */
void sim_draw_ops(sim *s);
void sim_start(sim *s, int node, int from, int n, const char *fn, const char *restart);
void sim_stop(sim *s, int node, int from, int n);
void sim_child_ends(sim *s);
sim_num *sim_num_of(const sim *s, const hs_node *n, int id, ph_number num); /* NULL: unknown */
bool sim_is_sealed(const sim *s, int i);
/* Do so many nodes do for what this one is answered? */
bool sim_enough(const sim *s, const sim_act *a, int holders);
bool sim_is(const sim *s, int id, char kind); /* Has a start of this child that kind (HS_KIND)? */
bool sim_holds(ph_hub *h, const sim_num *x, bool ended); /* as live, or as ended */
bool sim_displaces(const sim *s, const sim_num *a, const sim_num *b);
bool sim_may_supersede(const sim *s, const sim_num *a, const sim_num *b);
bool sim_must_be_known(const sim *s, int id, uint64_t at); /* to all in view, since that time */
void sim_op_done(sim *s, hs_op *o);
bool sim_roomy(const sim *s);                       /* as many may start at once as there are */
void sim_lost(sim *s, int i);                       /* what this hub alone knows goes with it */
void sim_left(sim *s, int i);                       /* it has gone, and had time to tell */
void sim_own_end(sim *s, const hs_kid *k);          /* its child has ended for good */
void sim_revived(sim *s, const hs_node *n, int id); /* under a new start of that node */
void sim_num_free(sim *s, sim_num *x);

/* ---- static.c */
void sim_propose(sim *s, int i); /* its hub has just come up */
void sim_static_stop(sim *s, int node, int k, int n);
void sim_static_stop_over(sim *s, int id);                     /* it is under way no more */
void sim_static_stopped(sim *s, const sim_act *a, int id);     /* that was answered */
void sim_static_lost(sim *s, int but);                         /* that host ends; -1: has ended */
const char *sim_static_wrong(const sim *s, int host, int *id); /* NULL: nothing */
void sim_static_settle(sim *s, int host);                      /* what may be is what is */
size_t sim_static_tombs(const sim *s, int host);               /* rows that must stay */

/* ---- messages.c */
void sim_cast(sim *s, int node, int id, size_t bytes);
void sim_call(sim *s, int node, int id);
void sim_heard(sim *s, hs_kid *k, const ph_msg *m);
void sim_msgs_gone(sim *s, int node);         /* its calls and casts end with it */
void sim_msgs_doubt(sim *s, int id);          /* -1: all that have not arrived may be lost */
void sim_msgs_lower_counts(sim *s, int node); /* of answers on their way, to what outlives it */
void sim_msgs_split(sim *s, int id);          /* two holders of the child have met */
void sim_msgs_back(sim *s, int host, int id); /* that node gives unread ones back */
/* That node sends unread messages of other nodes to the child's next instance. */
void sim_msgs_forwarded(sim *s, int host, int id);
void sim_shaken(sim *s, int id);
bool sim_msgs_open(const sim *s); /* some call has no answer yet */
void sim_msgs_tell(const sim *s); /* to stderr: which */
void sim_msgs_check(sim *s);      /* at rest: and forgets them */

void sim_msgs_free(sim *s);
void sim_msgs_heard(sim *s); /* all that were accepted: nobody is left */

/* ---- finale.c */
void sim_finale(sim *s);
void sim_finale_ended(sim *s, const hs_kid *k, const ph_bytes *reason);

/* ---- lacks.c: SIM_LACKS */
void sim_process(sim *s, int i); /* It begins, and lacks what its files lack. */
void sim_file_comes(sim *s);     /* to some node */
void sim_deploy(sim *s);         /* at rest: each start function is somewhere */
/* Some node that may start the child has that function, and all know. */
bool sim_is_there(const sim *s, char kind);

/* ---- state.c */
void sim_state_seen(sim *s, const hs_kid *k); /* it hears one more message */

/* ---- quorum.c: SIM_QUORUM */
void sim_quorum_heard(sim *s, const hs_kid *k); /* a message: is it the latest instance? */
void sim_quorum_begins(sim *s, const hs_kid *k);
void sim_quorum_cut(sim *s);             /* from rest: which side runs children? */
void sim_quorum_wait(sim *s);            /* until all nodes may run children */
bool sim_quorum_has_spare(const sim *s); /* Does the quorum outlast one more member? */

/* ---- watch.c */
void sim_watch(sim *s); /* some node watches some child, and another one that node */
/* does anybody wait for news of what has ended? tell: to stderr, who */
bool sim_watch_waits(const sim *s, bool tell);

/* ---- check.c */
void sim_quiet(sim *s); /* heals all, waits and compares */
void sim_merges(sim *s, const hs_node *n, const char *id, size_t len); /* its child there stops */
void sim_begins(sim *s, hs_node *n, int id, ph_number num);            /* may it, here and now? */
void sim_over(sim *s); /* stops everything: nothing may be left */

/* ---- why.c */
void sim_why_begins(sim *s, const hs_node *n, int id);
void sim_why_put_off(sim *s, const hs_node *n, int id);
void sim_why_kid(sim *s, const hs_kid *k, const ph_bytes *ended);
void sim_why(sim *s, bool rests);                   /* at any time */
void sim_why_sides(sim *s, const bool *has_quorum); /* by host, well after a cut */

/* ---- forget.c */
void sim_forget(sim *s); /* at rest */
/* The operator does what the logs ask for. The first: nodes of another cluster end. The second:
 * nodes that are down are forgotten, if children wait for them. */
bool sim_end_foreign(sim *s); /* false: there are none */
void sim_forget_awaited(sim *s);

/* ---- same.c */
void sim_same(sim *s); /* at rest: all registries say the same of each child, to the byte */

/* ---- profiles.c */
typedef struct sim_profile {
  const char *name, *about;
  unsigned features;               /* SIM_* bits that every seed has */
  unsigned (*draw)(uint64_t seed); /* further ones for this seed; may be NULL */
  int faults;                      /* per history; 0: the usual number */
  int share;                       /* seeds in `make sim-profiles` */
  const char *reaches[24]; /* rare states: a run of at least `share` seeds fails without one */
} sim_profile;
extern const sim_profile sim_profiles[]; /* ends with a NULL name */
/* One name, or several joined by "+" for the union of their features. False: a name is unknown. */
bool sim_profile_parse(const char *names, sim_profile *out);
unsigned sim_profile_features(const sim_profile *p, uint64_t seed);
void sim_profiles_print(FILE *to);
static inline unsigned sim_draw_weather(uint64_t seed) {
  return (unsigned)(ph_hash64(seed) & SIM_ALL) | SIM_ALWAYS;
}

/* ---- history.c */
/* nodes 0: drawn; faults 0: the usual number */
void sim_history(sim_totals *sum, uint64_t seed, int nodes, int faults, unsigned weather,
                 bool trace);

#endif
