/* A hub: what should run, what runs where, and the work of making the two agree.
 *
 * This header is for those who host a hub: its life, reads of its registry, starts and stops,
 * messages by child id. strategy.h: strategies that the host brings. internal.h has a map of the
 * files behind it. */
#ifndef PH_HUB_HUB_H
#define PH_HUB_HUB_H

#include "base/blocker.h"
#include "base/buf.h"
#include "hub/base/spec.h"
#include "hub/host/node.h"
#include "hub/strategies/option.h"

enum { PH_MAX_ID = 1024 };

typedef struct ph_hub ph_hub;
typedef struct ph_row ph_row;       /* one child id in the registry */
typedef struct ph_child ph_child;   /* one that is on this node */
typedef struct ph_member ph_member; /* another node, or this one */

enum {
  PH_SEGMENTS_FORMAT = 4, /* the first format of a store that may have segments */
  PH_LABELS_FORMAT = 8    /* the next one, which may have specs with `requires` */
};

/* Where a hub keeps what is to outlive all nodes: records, each a key and a value. The host brings
 * it. */
typedef struct ph_store {
  bool always;    /* answers wait for the disk; else it is written within a second */
  bool is_backup; /* a copy of a running node's storage, which no hub has written to since */
  bool repairs;   /* it belongs to a running hub, which verifies and repairs it */
  /* These two are known when all is read. */
  bool is_salvaged;   /* it has what was readable of damaged files, and needs a write with `anew` */
  bool is_incomplete; /* it lacks records or writes that it had synced */
  /* These two are set by the hub for the next write. */
  bool is_damaged; /* the files that a write with `anew` replaces are worth keeping */
  bool verifies;   /* the store first checks all that belongs to no child: PH_EDAMAGED */
  /* The value of the next record, in any order, good until the next call: 1. 0: there is no other.
   * Records PH_RECORD_SEGMENT are left out. Or an error, with which ph_hub_new fails. */
  int (*read)(struct ph_store *s, ph_key *value);
  /* All of these changes are to be synced to disk, or none: each a packed bin with the key, and one
   * with the value or nil. anew: all other records go, except those that a key of the kind
   * PH_RECORD_EVICTED or PH_RECORD_EVICTED_SEGMENT names. The bytes stay until ph_hub_stored is
   * called, which happens later. */
  void (*write)(struct ph_store *s, const uint8_t *changes, size_t n, bool anew);
  /* The last changes of a write may be erasures: keys of the kind PH_RECORD_ERASURE, each named
   * like a mark of loose records. In their order, the store deletes the records and segments with
   * that seed and id, and then the mark. It stops after about `erase_bytes`, which the hub sets,
   * and sets `erased` to the number of erasures that are complete. */
  size_t erase_bytes, erased;
  /* The value of one record as it was last written, good until the next call: 1. 0: there is none.
   * Or an error. During a write it may be either version. NULL: the hub keeps all in memory. */
  int (*get)(struct ph_store *s, ph_key key, ph_key *value);
  /* Passes the value of each record PH_RECORD_KEYED with this seed and id to `each`, whose error
   * ends the call. A record that is missing may go unnoticed. Needed if `get` is given. */
  int (*get_keyed)(struct ph_store *s, uint64_t seed, ph_key id,
                   int (*each)(void *ctx, ph_key value), void *ctx);
  /* The same for about `bytes` of them, from *cursor on, which begins at 0. 1: there may be more.
   * If the child is written between two calls, records may be missed or repeated. May be NULL. */
  int (*get_keyed_slice)(struct ph_store *s, uint64_t seed, ph_key id, uint64_t *cursor,
                         size_t bytes, int (*each)(void *ctx, ph_key value), void *ctx);
  /* The bytes of the file system. False: they are unknown. May be NULL. */
  bool (*get_space)(struct ph_store *s, uint64_t *available, uint64_t *total);
  /* Set by the hub for `read`, which may ask once it has returned a child's other records and its
   * marks of loose records. False: the child's remaining keyed records may be left out. */
  bool (*needs_keyed)(struct ph_hub *h, ph_key id);
  /* Likewise. A salvaged store calls it after a child's last record, if keyed ones are missing. */
  void (*keyed_lost)(struct ph_hub *h, ph_key id);
  struct ph_hub *hub;
  /* The hub ends, also during a write. Not called if ph_hub_new fails. */
  void (*close)(struct ph_store *s);
  /* The format that the next write needs, set by the hub: 1 (or 0) to 4. The host
   * sets it to 4 for a storage that has this format. A higher format converts
   * the storage with that write, for good. A key of 'x', 8 bytes of serial and a child's id is no
   * record: its value is a discarded state, which is kept for the operator and never read. */
  unsigned format;
  /* The storage is a copy of that of this running node, and must never be opened again. The hub
   * ends in its next turn, by ph_hub_host.end. */
  void (*mark_copy)(struct ph_store *s, const char *original);
  /* Only for ph_hub_export: the storage of another node, which is read too. NULL: there is none. */
  struct ph_store *next;
  bool is_snapshot; /* of a paused node, with all that the node had acknowledged */
  uint64_t id;      /* of the storage; set by the hub when it has read the records */
} ph_store;

typedef struct ph_hub_config { /* times in ms */
  const char *hub_id;
  size_t hub_id_len;
  const void *strategies; /* as data: see option.h. NULL: the default ones */
  size_t strategies_len;
  /* those that the host has besides phub's (strategy.h); they outlive the hub */
  const ph_strategy *own[PH_KINDS];
  bool observes;         /* it runs no children, and has no say: members/members.h */
  bool waives_leases;    /* `leases = false`: see quorum/waiver.c */
  bool has_vote_count;   /* `initial_cluster_size` is given, so its default of 1 is no guess */
  bool needs_storage;    /* nobody has chosen memory instead: see durable/peers/guests.c */
  uint32_t max_restarts; /* dsup_* */
  uint64_t max_seconds;
  bool restart_all; /* dsup_limit_action */
  uint64_t shutdown_timeout;
  uint64_t grace; /* nodedown_grace_period: see members/absent.h */
  uint32_t max_concurrent_starts;
  uint64_t founding_timeout; /* longest wait for ph_node_all_joined; UINT64_MAX: for ever */
  /* A cluster is founded only with so many members, and always with a majority. 0: not given.
   * 1: the silent targets of `join` do not count against that majority. */
  uint32_t founding_size;
  void *user; /* the host's own pointer: ph_hub_user */
  /* The hub is there, and has yet to meet others. Not 0: ph_hub_new fails with that. May be NULL.
   */
  int (*begun)(ph_hub *h, void *ctx);
  void *begun_ctx;
  const void *votes; /* what ph_hub_host.keep_votes was last given; NULL: nothing */
  size_t votes_len;
  ph_store *store;              /* NULL: none */
  struct ph_database *database; /* instead of a store: see database.h. NULL: none */
} ph_hub_config;

/* PH_EALREADY: this node runs a hub of this id. */
[[nodiscard]] int ph_hub_new(ph_node *n, const ph_hub_config *cfg, ph_hub **out);
/* A graceful leave: children are stopped and taken over by the others, then `done(ctx)` is called
 * and the hub is gone. A second call does nothing, and its `done` is not called. */
void ph_hub_stop(ph_hub *h, void (*done)(void *ctx), void *ctx);
/* At once: children are killed, operations answered with PH_ENOTALIVE. */
void ph_hub_free(ph_hub *h);

/* The host answers ph_store.write. err: PH_EDISKFULL, PH_EDAMAGED, PH_ESTORAGE, PH_ENOMEM, and then
 * `why` is a line for the log. */
void ph_hub_stored(ph_hub *h, int err, const char *why);
/* The storage is damaged: the hub writes all records again, and verifies its copies. */
void ph_hub_damaged(ph_hub *h, const char *why);
int ph_hub_storage_error(const ph_hub *h); /* of the last write or request; 0: none */
/* When the oldest hub of its cluster began, ms of the wall clock. A storage carries that on. */
uint64_t ph_hub_founded(const ph_hub *h);
bool ph_hub_restores(const ph_hub *h); /* Do all children wait for the storages of others? */
/* The next node whose storage some children wait for; prev NULL: the first. NULL: past the last. */
const char *ph_hub_awaited(const ph_hub *h, const char *prev);

/* its supervisor, a C process: the parent of the children */
ph_pid ph_hub_pid(const ph_hub *h);
const char *ph_hub_id(const ph_hub *h, size_t *len);
ph_specs *ph_hub_specs(ph_hub *h);
void *ph_hub_user(const ph_hub *h);
/* All children of this node go to others, as far as these can run them, and it gets no new ones.
 * Children that ask to stay (ph_stay) are not moved before `due`. `done` is called once, from
 * the loop, at most 5 s after `due`. PH_ENOTARGET, PH_EPARTITIONED,
 * PH_ENOTALIVE, now or in d->err: the node is drained only if another drain has succeeded. */
typedef struct ph_drain {
  ph_list list; /* the hub's */
  ph_timer timer;
  ph_hub *hub;
  uint64_t due;
  uint64_t quiet_ms; /* set by the caller: for so long the moved children must not crash */
  uint64_t quiet_at; /* when that time is over, ns; 0: it has not begun */
  size_t left_before, forced_before; /* ph_moves.left and .forced as it began */
  size_t moved, forced, kept; /* kept: no other node can run them; forced: they asked to stay */
  size_t down;                /* they have left this node, and run nowhere */
  ph_buf lost; /* in done: the ids of the children that have lost their state, packed one by one */
  bool over;
  int err; /* in done. PH_EUNDRAINED: ph_hub_undrain was called */
  void (*done)(struct ph_drain *d);
} ph_drain;
[[nodiscard]] int ph_hub_drain(ph_hub *h, uint64_t due, ph_drain *d);
void ph_hub_undrain(ph_hub *h); /* It gets children again. */
typedef struct ph_origin {      /* how a child is started; spec NULL: it is not known */
  ph_spec *spec;
  ph_bytes *meta;
} ph_origin;
/* A route waits until ph_hub_where would answer. Routes to one id are answered in their order. */
typedef struct ph_route {
  ph_list list; /* the hub's */
  ph_timer timer;
  ph_hub *hub;
  struct ph_pending *pending;
  bool needs;       /* If there is no such child, one is started: see ph_hub_need. */
  bool probes;      /* It waits only until the registry lists the child, and gets no pid. */
  ph_origin origin; /* the hub's: the spec that ph_hub_need has given to this route */
  /* As ph_msg.tries, before and in done. For a call: see ph_attempt. */
  uint8_t tries;
  ph_bytes *why; /* In done, borrowed. After PH_ETIMEOUT: the child waits after a failure with this
                    reason; NULL: it does not, or the reason is unknown. After PH_ESTARTFAILED: why
                    it could not be started. */
  /* pid != 0: send there; else err: PH_ENOCHILD, PH_ETIMEOUT, PH_ENOTALIVE. If it `needs` the child
   * also PH_ESTARTFAILED, and PH_EEXIT: each instance has ended before it read such a message.
   * PH_ESPEC: the child has gone, so the sender has to begin again and give its spec. The function
   * must not free the hub. */
  void (*done)(struct ph_route *r, int err, ph_pid pid);
} ph_route;
/* The child moves to this node, and stays there while the node is in view and not drained. n 0: it
 * belongs again where the strategy wants it. `done` is called once, from the loop. */
typedef struct ph_pin {
  ph_list list; /* the hub's */
  ph_timer timer;
  ph_hub *hub;
  char *id; /* and the node's name behind it */
  size_t id_len, node_len;
  uint64_t due, asked_at, token;
  ph_route probe; /* while the registry lacks the child */
  /* In done. 0: it runs there. PH_ENOCHILD, PH_ENOMEMBER, PH_EPARTITIONED, PH_ETIMEOUT,
   * PH_EINCOMPATIBLE, PH_ENOTALIVE, or why it cannot start there: PH_ENOMODULE,
   * PH_ENOFUNCTION, PH_ESTARTFAILED. */
  int err;
  ph_bytes *why; /* of PH_ESTARTFAILED; borrowed */
  void (*done)(struct ph_pin *p);
} ph_pin;
[[nodiscard]] int ph_hub_pin(ph_hub *h, const char *id, size_t len, const char *node, size_t n,
                             uint64_t due, ph_pin *p);
bool ph_hub_stopping(const ph_hub *h);
bool ph_hub_locked(const ph_hub *h);      /* this node has moves under way */
bool ph_hub_partitioned(const ph_hub *h); /* it runs no child for lack of a quorum */
/* Has it come to rest? No request or move is under way here, and there is nothing left to tell the
 * others. Hubs that are connected and rest have the same `seen`: how many others, which nodes, how
 * many children, and the last change. */
typedef struct ph_rest {
  uint64_t others, seen[3];
  bool observes; /* then it is not among the others of any hub */
} ph_rest;
bool ph_hub_rests(const ph_hub *h, ph_rest *out);
/* True while the hub waits for leases, a saved state is getting a new replica, or a child starts or
 * stops. These end without a request, and may do so long after the hub has come to rest. */
bool ph_hub_recovers(const ph_hub *h);
/* For children that run on when this process is stopped or busy: programs. `moved` is called with
 * the time, ns, at which they have to end unless it is called again; PH_NEVER: there is none. The
 * caller may be any thread that holds the loop. The first call comes in the hub's next turn, and
 * the last one, with 0, when the hub ends. moved NULL: now. Once a hub */
void ph_hub_deadline(ph_hub *h, void (*moved)(void *ctx, uint64_t at), void *ctx);
/* Can this be given as ph_hub_config.votes? PH_EMALFORMED, PH_EVERSION */
[[nodiscard]] int ph_votes_check(const void *p, size_t n);
/* majority_quorum: from now on there are so many votes, and the nodes in view have theirs.
 * PH_EINVAL: more are in view; PH_ENOTSUP: the hub has another strategy. */
[[nodiscard]] int ph_hub_votes_reset(ph_hub *h, uint64_t size);
/* 0, or why this hub works with no other. PH_EMISMATCH: it lacks a strategy of the node that `why`
 * names. The text is good until the
 * hub's next turn. */
int ph_hub_state(const ph_hub *h, const char **why);
/* The member that may run children and whose name follows that of `prev` (NULL: the first), this
 * node included; or NULL. */
const ph_nodeent *ph_hub_next_member(ph_hub *h, const ph_nodeent *prev);

/* The host answers a `start`: pid != 0 a local live process, else a packed reason (taken over). */
void ph_hub_started(ph_hub *h, uint64_t token, ph_pid pid, ph_bytes *reason);
/* True if a failure of this start would be neither logged nor tried again. */
bool ph_hub_is_first_start(ph_hub *h, uint64_t token);
/* Or this: the start function is not on this node. err: PH_ENOMODULE or PH_ENOFUNCTION; why: a line
 * for the log. The hub itself passes PH_EPLACEMENT for missing labels. */
void ph_hub_lacks(ph_hub *h, uint64_t token, int err, const char *why);
/* The host answers a `check`: err 0, as above, or PH_ESTARTFAILED if the module raises an error. */
void ph_hub_checked(ph_hub *h, uint64_t token, int err, const char *why);
bool ph_is_child(const ph_proc *p); /* of any hub of this node */
typedef struct ph_child_name {
  const char *hub, *id;
  size_t hub_len, id_len;
} ph_child_name;
/* What it is known by; false: it is no child. The strings are the hub's. */
bool ph_child_name_of(const ph_proc *p, ph_child_name *out);
/* The process asks not to be moved to another node, or no longer: see children/stay.c. It may be a
 * child already, or become one. */
void ph_stay(ph_proc *p, bool on);

/* ---- Events: what hooks are called for (event.h) --------------------------------------------- */

const char *ph_event_key(uint32_t type); /* the key of its hook; NULL: past the last */
/* The host's `event` is called for these types from now on: a bit for each. */
void ph_hub_events(ph_hub *h, uint32_t wanted);
/* Where a child of this id would belong: the i-th node; NULL: past the last. */
const ph_nodeent *ph_hub_place(ph_hub *h, const char *id, size_t len, size_t i);

/* ---- Reads: this node's registry, no network ------------------------------------------------ */

ph_row *ph_hub_find(ph_hub *h, const char *id, size_t len); /* a live child, or NULL */
/* What is read most of a live child, at less than looking at its row costs. */
typedef struct ph_looked {
  ph_row *row;
  const char *id;
  size_t id_len;
  ph_spec *spec;
  ph_pid pid; /* of its instance; 0: it has none, or `several` */
  const ph_nodeent *node;
  bool several; /* the row has to be asked for instances */
} ph_looked;
/* as ph_row_pid, of a live child; 0: there is none */
ph_pid ph_hub_child_pid(ph_hub *h, const char *id, size_t len);
bool ph_hub_look(ph_hub *h, const char *id, size_t len, ph_looked *out); /* false: not live */
bool ph_row_look(ph_hub *h, const ph_row *r, ph_looked *out);
const char *ph_row_id(const ph_row *r, size_t *len);
ph_spec *ph_row_spec(const ph_row *r);
ph_bytes *ph_row_metadata(const ph_row *r); /* a packed map, NULL: {} */
/* the i-th running instance: pid and node, sorted by node name; false past the end */
bool ph_row_instance(ph_hub *h, const ph_row *r, size_t i, ph_pid *pid, const ph_nodeent **node);
/* Does this node hold the child? It runs here, is being started, or waits. */
bool ph_row_is_here(const ph_row *r);
/* True if this node has requested the child's start, and no node holds the child yet. */
bool ph_hub_is_placing(ph_hub *h, const char *id, size_t n);
/* a local instance first, else by node name; 0: none */
ph_pid ph_row_pid(ph_hub *h, const ph_row *r);
/* "backoff", "moving", "partitioned", "node_down", "labels", "blocked", "state", "asleep"; NULL: it
 * runs */
const char *ph_row_waiting(ph_hub *h, const ph_row *r);
/* The node that the child has blocked, or during whose grace it waits; NULL: there is none. */
const char *ph_row_awaited_node(const ph_hub *h, const ph_row *r);
/* Children that have blocked their nodes: see placement/blockers.h. */
ph_blocker ph_child_as_blocker(const struct ph_child *c); /* only reads */
void ph_hub_each_blocker(ph_hub *h, void (*each)(void *ctx, ph_key id), void *ctx);
void ph_hub_unblock(ph_hub *h, const ph_row *r); /* ends the child's marks on this node */
typedef struct ph_holder { /* a node that has the child; it may be about to enter the view */
  const ph_nodeent *node;
  const char *state; /* "running", "starting", "stopping"; as above "backoff", "state", "asleep" */
  ph_pid pid;        /* if it is running */
  ph_bytes *reason;  /* of its last failure on this node, until it runs again; borrowed, or NULL */
} ph_holder;
bool ph_row_holder(ph_hub *h, const ph_row *r, size_t i, ph_holder *out); /* false: past the last */
/* 0, or why none of the nodes where it may run can start it: PH_ENOMODULE, PH_ENOFUNCTION, or
 * PH_EPLACEMENT for its labels. */
int ph_row_lacks(ph_hub *h, const ph_row *r);
/* Says in `out` which of the labels that the spec requires are missing, and returns `out`. */
enum { PH_LABELS_TEXT = 600 };
const char *ph_hub_explain_labels(ph_hub *h, const ph_spec *s, char out[PH_LABELS_TEXT]);
const ph_bytes *ph_hub_labels(ph_hub *h, const ph_nodeent *member); /* a packed map; NULL: none */
/* The next node that the start of a guided child has named; `in` reads its spec's `nodes`, past the
 * count. False: there is no other. */
bool ph_row_guide(const ph_hub *h, const ph_row *r, ph_reader *in, const char **name, size_t *n);
/* All live children, while the hub does not change; false: past the last. */
bool ph_hub_next(ph_hub *h, ph_index_iter *it, ph_looked *out);
/* those whose metadata.tag is this string; prev NULL: the first. Costs what it finds. */
ph_row *ph_hub_next_tagged(ph_hub *h, const char *tag, size_t len, ph_row *prev);
size_t ph_hub_tagged(ph_hub *h, const char *tag, size_t len); /* how many there are */
/* Those that run on a node of the hub, and the pid; prev NULL: the first. */
ph_row *ph_hub_next_on(ph_hub *h, const ph_nodeent *node, ph_row *prev, ph_pid *pid);
size_t ph_hub_count(const ph_hub *h);
size_t ph_hub_here(const ph_hub *h);    /* children that this node runs, or is to */
size_t ph_hub_waiting(const ph_hub *h); /* those of them that wait after a failure */
/* The live children in parts, for whoever lists them while the hub changes; prev NULL: the first of
 * a part. It must not change between the first call for a part and the last. It may change between
 * parts: a child never leaves its part, so going through all parts finds each child that lives all
 * the while, once. */
enum { PH_HUB_PARTS = 1024 };
ph_row *ph_hub_next_in(ph_hub *h, unsigned part, ph_row *prev);
/* How many rows all parts have: live children, and others that are remembered for a while. */
size_t ph_hub_rows(const ph_hub *h);
/* The first part from this one on that has rows; PH_HUB_PARTS: there is none. */
unsigned ph_hub_part_from(const ph_hub *h, unsigned part);
uint64_t ph_row_spec_version(const ph_row *r); /* rises with each new spec of one start */
bool ph_row_has_tag(const ph_row *r, const char *tag, size_t len); /* of a live child */

/* the one that the hub goes by */
const ph_strategy *ph_hub_strategy(const ph_hub *h, ph_kind kind);
/* Ends the instance here, in whatever state, if the child has or is due to have one on another
 * node. The hub then starts the next. *pid: its process, or 0. False: nothing has ended. */
bool ph_hub_end_instance(ph_hub *h, const char *id, size_t len, ph_pid *pid);
double ph_hub_score(ph_hub *h, const ph_nodeent *member); /* by centralized_load_balancer */
/* Does each start say on which nodes its children are to run? */
bool ph_hub_is_guided(const ph_hub *h);
bool ph_hub_has_node(ph_hub *h, const char *name, size_t n); /* Can it run children now? */
size_t ph_hub_instances(ph_hub *h);     /* how many each child is to have now */
bool ph_hub_is_single(const ph_hub *h); /* Is that always one? */
size_t ph_hub_factor(ph_hub *h);        /* the same, as soon as there are enough nodes */
/* ---- Starts and stops: one operation over many ids ------------------------------------------ */

typedef enum { PH_OP_START, PH_OP_STOP } ph_op_kind;
typedef struct ph_op ph_op;

typedef struct ph_op_options {
  uint64_t timeout, await_timeout; /* ms; UINT64_MAX: for ever */
  bool check_existing;             /* start: an id known here refuses the whole call */
  bool rollback;                   /* start: on_failure = "rollback" */
  bool existing_counts;            /* start: a child that exists counts as started */
  bool is_repetition; /* stop: a start that it is bound to, and that has ended, counts as stopped */
  uint64_t asker;     /* a pid or ref for ph_is_asking; 0: nobody will ask */
} ph_op_options;

typedef enum ph_op_status : uint8_t { PH_ROW_WAITS, PH_ROW_DONE, PH_ROW_ERROR } ph_op_status;
typedef struct ph_op_row { /* read it after done, or when submit refused */
  ph_op_status status;
  const char *id;
  size_t id_len;
  ph_pid pid;             /* DONE start: the instance; ERROR: of an already_started one, else 0 */
  const ph_nodeent *node; /* DONE: where it runs, or ran; ERROR: where it runs already, or failed,
                             or was to be answered; NULL when submit refused */
  int err;                /* ERROR: a PH_E* code, or 0 when `reason` says why */
  ph_bytes *reason;       /* ERROR: a packed reason, or a text that explains the code; borrowed */
  const char *waiting;    /* PH_EALREADY without a pid: see ph_row_waiting. May be NULL */
} ph_op_row;

ph_op *ph_op_new(ph_hub *h, ph_op_kind kind, size_t rows); /* NULL: out of memory */
/* Adds an id (at most PH_MAX_ID bytes). PH_EDUPID when it is in the op already. Start: the spec's
 * reference is taken over on success; metadata NULL or a packed map, referenced. */
[[nodiscard]] int ph_op_add(ph_op *op, const char *id, size_t len, ph_spec *spec,
                            ph_bytes *metadata);
bool ph_op_has(const ph_op *op, const char *id, size_t len); /* Was it added? */
/* The child added last is to run on these nodes, a packed array of names: for a strategy that
 * ph_hub_is_guided. */
[[nodiscard]] int ph_op_place(ph_op *op, const void *nodes, size_t n);
/* The start that was added last only waits for an existing child, and fails if there is none. */
void ph_op_follow(ph_op *op);
/* With check_existing: looks up the next n ids, which ph_op_submit would otherwise do all at once.
 * True: more remain. */
bool ph_op_look_up(ph_op *op, size_t n);
/* Runs it. On success `done(ctx, op)` comes once, later, from the loop (never from inside); the op
 * is the caller's and ends with ph_op_free. Errors: PH_EALREADY (the rows concerned have status
 * ERROR, err PH_EALREADY), PH_EMISMATCH, PH_EPARTITIONED, PH_ENOTALIVE (stopping), PH_ENOMEM;
 * the op is then the caller's, unsubmitted. */
[[nodiscard]] int ph_op_submit(ph_op *op, const ph_op_options *o,
                               void (*done)(void *ctx, ph_op *op), void *ctx);
/* Is an operation with this `asker` under way, in any hub of the node? */
bool ph_is_asking(ph_node *n, uint64_t asker);
size_t ph_op_count(const ph_op *op);
void ph_op_row_get(const ph_op *op, size_t i, ph_op_row *out); /* in the order added */
/* A start of several instances: what became of the k-th one. False: past the last; with k = 0, the
 * row has said all. */
bool ph_op_instance(const ph_op *op, size_t i, size_t k, ph_op_row *out);
const ph_spec *ph_op_spec(const ph_op *op, size_t i); /* of a start whose hub runs */
bool ph_op_rolled_back(const ph_op *op);
bool ph_op_began_rollback(const ph_op *op); /* also if that was not confirmed in time */
/* Its children were meant for that node: hooks hear which ones are only elsewhere. */
void ph_op_meant_for(const ph_op *op, const ph_nodeent *node);
/* While it runs, this only says that nobody wants the answer: it goes on, and is freed at its end.
 */
void ph_op_free(ph_op *op);
/* Frees the last n rows of an op that is done, so that ph_op_free is quick. True: more remain. */
bool ph_op_trim(ph_op *op, size_t n);
/* Static children: a start that yields to what is there or was stopped. Takes the op over. */
void ph_hub_propose(ph_hub *h, ph_op *op);
/* A list of the same children, with a version above 0: also what has changed since a lower one is
 * changed, and what the list lacks ends. Empty at first, and the hub's; it counts once these
 * children are proposed. NULL: no memory. */
typedef struct ph_statics ph_statics;
ph_statics *ph_hub_statics(ph_hub *h, uint64_t version);
/* Takes references of its own. PH_EDUPID. */
[[nodiscard]] int ph_statics_add(ph_statics *l, const char *id, size_t len, ph_spec *spec,
                                 ph_bytes *metadata);

/* ---- Restarts on demand: of the instance on this node ---------------------------------------- */

/* Stops the instance as its spec says and starts the next one, or ends the child's backoff. If no
 * node has the child, there is nothing to do. PH_EAGAIN: the child starts, ends or moves, or
 * another node has it, or this node does not know it. PH_EPARTITIONED, PH_ENOTALIVE. */
[[nodiscard]] int ph_hub_restart(ph_hub *h, const char *id, size_t len);
/* The same with the id and the spec of an operation of one start, which is freed. Also PH_ENOMEM,
 * and PH_ESPEC with *why. */
[[nodiscard]] int ph_hub_restart_as(ph_op *op, const char **why);

/* ---- Updates: a new spec or new metadata, with the state kept -------------------------------- */

/* Gives the child the spec and the metadata of that operation. Errors as of ph_hub_restart_as, and
 * PH_ENOMODULE or PH_ENOFUNCTION. After an error, nothing has changed. */
[[nodiscard]] int ph_hub_update(ph_op *op, const char **why);

typedef enum ph_update_stage : uint8_t {
  PH_UPDATE_UNDER_WAY,
  /* In the other stages the change is stored, and this node has no outdated instance. */
  PH_UPDATE_DOWN, /* the child, or one of its replicas, does not run */
  PH_UPDATE_ASLEEP,
  PH_UPDATE_RUNS,
  PH_UPDATE_RUNS_BLANK /* a running standby has refused the active state, which is lost */
} ph_update_stage;

/* Replaces an outdated replica or start on this node if that is safe now, and returns a stage.
 * The host calls it repeatedly, on one holder after the other. *reason: why the child has failed
 * last, or NULL; borrowed. PH_ESTARTFAILED: the update must be undone now, to save the state.
 * PH_EPARTITIONED. */
[[nodiscard]] int ph_hub_advance_update(ph_hub *h, const char *id, size_t len, ph_bytes **reason);

/* Hurries the registry's changes so far to this node's disk and to a second node. They are there
 * once ph_hub_are_updates_secure is true for the result. */
uint64_t ph_hub_secure_updates(ph_hub *h);
bool ph_hub_are_updates_secure(const ph_hub *h, uint64_t mark);

/* ---- Messages by child id ------------------------------------------------------------------- */

/* Where messages for this child go now. PH_EAGAIN, *pid = 0: it does not run at the moment, or
 * others wait for it already, or only its arbiter knows whether there is such a child. Also
 * PH_ENOCHILD, PH_ENOTALIVE. */
[[nodiscard]] int ph_hub_where(ph_hub *h, const char *id, size_t len, ph_pid *pid);
/* True if this node is stopping the child, so that a new message is for the next one. */
bool ph_hub_awaits_stop(ph_hub *h, const char *id, size_t n);
/* Sends a cast or an ordinary message to `pid`, as ph_hub_where has just said. pid = 0: the hub
 * keeps the message until the child runs. Those of one sender stay in order. Takes m over on
 * success. PH_EBUSY: no room on the way to pid (see ph_wait_room), or too many wait here;
 * PH_ENOCHILD, PH_ENOTALIVE, PH_ENOMEM. PH_EAGAIN, not with `surely`: the id is unknown here, or
 * the hub keeps PH_MAX_BY_ID_BYTES already. The sender waits for its route, and begins again. */
[[nodiscard]] int ph_hub_cast(ph_hub *h, const char *id, size_t len, ph_pid pid, ph_msg *m,
                              bool surely);
/* What a call by id keeps from one attempt to the next. `tries` and `dead` begin as 0.
 */
typedef struct ph_attempt {
  /* The timeout is extended while this hub awaits its founding (NULL: never), if the call began
   * before. */
  const ph_hub *hub;
  uint64_t began; /* ns */
  bool needs;     /* as ph_route.needs */
  uint8_t tries;  /* goes into ph_route.tries, and comes back from there in `done` */
  ph_pid dead;    /* for ph_hub_route: the process of the last attempt; 0: there was none */
} ph_attempt;
/* Sends a call to `pid`, as ph_hub_where or a route has just said. Otherwise as ph_call. */
[[nodiscard]] int ph_hub_call(const ph_attempt *a, ph_pid from, ph_pid pid, ph_msg *m, ph_waiter *w,
                              uint64_t due);
/* That call has ended with `err`. True if no process has seen it: `a` is then updated, and the
 * caller routes and sends the call again, within the same timeout. */
bool ph_hub_call_repeats(ph_attempt *a, const ph_waiter *w, int err);
/* PH_EAGAIN: r->done comes later; else the answer, as of ph_hub_where, or PH_ENOMEM.
 * dead: a call to this pid has said PH_ENOPROC, so nobody has seen it; 0: none has. The registry
 * will soon say where the child is instead. If it does not, that process is asked again. */
[[nodiscard]] int ph_hub_route(ph_hub *h, const char *id, size_t len, ph_pid dead, uint64_t due,
                               ph_route *r, ph_pid *pid);
void ph_route_cancel(ph_route *r); /* done will not be called */
/* For the route or message that needs its child, and has just begun to wait here: its spec, as an
 * operation of one start, which is not submitted, and is taken over. */
void ph_hub_need(ph_op *op);
/* The same with the spec of the child that ran when the message was accepted. */
void ph_hub_need_again(ph_op *op);

/* Does this node's registry list every child that exists? */
typedef enum ph_coverage {
  PH_COVERS_ALL,
  PH_COVERS_SOME,  /* members are out of reach, or a database has the sleepers */
  PH_SEEKS_CLUSTER /* the node has no cluster, and nodes that may have one have not answered */
} ph_coverage;
ph_coverage ph_hub_coverage(ph_hub *h);

/* ---- Durable children: for processes with ph_proc.saves ---------------------------------------
 */

/* Puts a keyed record beside the state, or removes it if value.p is NULL. Key and value are each a
 * packed value. The change is atomic with the next ph_hub_save. An instance gets the state followed
 * by a map of all records. PH_ENOMEM: the process has to end. */
[[nodiscard]] int ph_hub_record(ph_proc *p, ph_key key, ph_key value);
[[nodiscard]] int ph_hub_records(ph_proc *p, ph_key changes); /* several; a nil value removes */
/* Writes one record at once, for an instance that is restoring its state. The saved state and the
 * other records stay as they are. */
[[nodiscard]] int ph_hub_restore_record(ph_proc *p, ph_key key, ph_key value);
/* The state after a callback, a packed value. The next instance begins with it, on whichever node.
 * PH_ENOMEM: what it has answered goes to nobody. */
[[nodiscard]] int ph_hub_save(ph_proc *p, const void *state, size_t n);
/* Answers a call, as ph_reply: once the state of the next ph_hub_save is committed. Takes m. */
void ph_hub_reply(ph_proc *p, ph_ref ref, ph_msg *m);
/* What it has answered since the last ph_hub_save shows no later state than that one. */
void ph_hub_replied(ph_proc *p);
/* True if every state that the instance has passed to ph_hub_save is committed. */
bool ph_hub_is_committed(const ph_proc *p);
typedef struct ph_commit {
  /* err 0: the states are committed, or the child's end is. PH_EEXIT: the instance was given up
   * first. Otherwise the error of the storage. */
  void (*done)(struct ph_commit *c, int err);
} ph_commit;
/* Only while ph_hub_is_committed is false. Unless this fails with PH_ENOMEM, c->done is called
 * exactly once, later, and possibly after the process has ended: after the replies of earlier
 * callbacks have been sent, and before those of the running callback. */
[[nodiscard]] int ph_hub_await_commit(ph_proc *p, ph_commit *c);

/* ---- Any child may save by itself ---------------------------------------------------------- */

ph_child *ph_child_of(const ph_proc *p);                /* NULL: it is no child */
ph_child *ph_child_starting(ph_hub *h, uint64_t token); /* of that `start`; NULL: it is over */
bool ph_child_is_durable(const ph_child *c);
/* 0: *state is what the child has saved last (borrowed), or NULL; `state` may be NULL. PH_EAGAIN:
 * the waiter with that ref is woken when it is known. PH_EINCOMPATIBLE: the child has several
 * instances. PH_EEXIT: another instance has taken over. PH_ENOMEM */
[[nodiscard]] int ph_child_saved(ph_child *c, ph_ref waiter, ph_bytes **state);
/* Once ph_child_saved has said 0. The waiter is woken when this packed value is committed. */
[[nodiscard]] int ph_child_save(ph_child *c, ph_ref waiter, const void *state, size_t n);

/* ---- Surveys: are all members there? What a member knew when it answered is in this node's
 * registry from then on. */
typedef struct ph_survey_row {
  const ph_nodeent *node;
  int err; /* 0: it has answered; PH_ETIMEOUT, PH_ENOCONN (it went down), PH_ENOTALIVE (this hub
              ended); PH_EAGAIN: not yet */
} ph_survey_row;

typedef struct ph_survey {
  ph_list list; /* the hub's */
  ph_timer timer;
  ph_sys *sys;
  uint64_t token;
  size_t count, open;
  ph_survey_row *rows; /* by node name, this node included */
  void (*done)(struct ph_survey *s);
} ph_survey;
/* With s->done set: asks, and calls done once, later, from the loop, at the latest when `due` is
 * reached. PH_ENOMEM: nothing was asked. */
[[nodiscard]] int ph_hub_survey(ph_hub *h, uint64_t due, ph_survey *s);
void ph_survey_end(ph_survey *s); /* before or after done: frees the rows */

#endif
