/* Durable state: one fenced register for each child that saves.
 *
 * The rest of the hub sees only this header and directory.h. A node opens a handle on a child's
 * register, which fences the previous owner, and then writes through the handle. A write is
 * committed when no failure that the configuration tolerates can lose it (doc/guarantees.md).
 * Results arrive by the handle's callback.
 *
 * A backend implements handles. register.h describes the one that replicates between the hub's
 * nodes, and database/session.h the one in a database. saver.h holds a child's
 * replies until its writes are committed. */
#ifndef PH_HUB_DURABLE_H
#define PH_HUB_DURABLE_H

#include "hub/members/members.h"

/* ---- Handles */

typedef enum ph_handle_state {
  PH_HANDLE_CLOSED,
  PH_HANDLE_OPENING,    /* the stored value is not known yet */
  PH_HANDLE_OPEN,       /* the value can be read and written */
  PH_HANDLE_FENCED,     /* another owner has taken over; uncommitted writes may be lost */
  PH_HANDLE_SUPERSEDED, /* the register belongs to another live start of the same id */
  PH_HANDLE_DELETED,    /* the tombstone of this start is committed */
  PH_HANDLE_STATES
} ph_handle_state;

/* A sleep mark says that the child needs no process until `wake_at`, in ms of the wall clock. */
#define PH_WAKE_NEVER UINT64_MAX

typedef struct ph_handle {
  ph_hub *hub;
  ph_row *row;
  ph_number num;  /* the start on whose behalf the handle is open */
  uint64_t since; /* when the state's lineage began (ph_fact.since); updated when it opens */
  /* Called when a field below has changed. The callback must not close the handle. */
  void (*changed)(struct ph_handle *handle);

  /* Writes are numbered. Opening counts as a write, since the value read may be uncommitted. */
  uint64_t written, committed;
  int error;     /* of the write `committed`: 0, or why no disk has it */
  uint8_t state; /* ph_handle_state */
  bool blocked;  /* progress needs nodes that are unreachable: see ph_hub_awaited */
  bool has_state, removes;
  bool is_stopped;     /* a stop has marked the row in the directory, and waits for `remove` */
  bool was_held_up;    /* its row was locked or failing; the user clears this */
  bool dormant;        /* set by the user: nobody waits for the handle, so others may go first */
  uint64_t wake_at;    /* the sleep mark of the last write; 0: there is none */
  uint64_t cause;      /* of the tombstone (ph_ended.cause). That of an earlier one replaces it. */
  ph_origin successor; /* set by the user: the value goes to this child, and is not removed */

  const struct ph_backend *backend;
  void *impl;
} ph_handle;

typedef struct ph_write {
  ph_key state;   /* a packed value */
  ph_key changes; /* pairs of packed key and value; a nil value removes the record */
  bool restores;  /* the instance has only just read the stored state, and served nobody yet */
  /* Not 0: the write only sets the sleep mark. Other writes clear it if they change something. */
  uint64_t wake_at;
} ph_write;

typedef struct ph_fork { /* a state from the other side of a partition, to be merged */
  ph_bytes *state;       /* borrowed; laid out as for `read` */
  bool takes_over;       /* it has precedence over the instance's own state */
} ph_fork;

typedef struct ph_backend {
  bool excludes; /* True: no other node can open a handle until this one is closed. */
  int (*open)(ph_handle *handle);
  void (*close)(ph_handle *handle);
  /* The rest needs an open handle, except for `hurry` and `remove`.
   * Optional: brings what `read` needs into memory, and optionally all other records too.
   * PH_ENOMEM, or the error of the storage. */
  int (*load)(ph_handle *handle, bool with_records);
  /* The state, laid out by ph__keyed_join. NULL: `load` has failed. */
  ph_bytes *(*read)(ph_handle *handle);
  /* As last written; borrowed. Keys and rows are there only after `load`, but then for as long as
   * the child has a process. */
  const struct ph_keyed *(*records)(ph_handle *handle);
  /* Atomic. NULL, or an unchanged value, only checks the fence; `written` does not advance if the
   * fence is known to hold. After an error, as of `load`, nothing has changed. */
  int (*write)(ph_handle *handle, const ph_write *w);
  void (*hurry)(ph_handle *handle);   /* somebody waits for `written` */
  void (*remove)(ph_handle *handle);  /* writes a tombstone: DELETED, or FENCED */
  void (*refresh)(ph_handle *handle); /* looks for newer states and forks; counts as a write */
  /* Optional: the child sleeps, and nothing waits for it. Removes its start from the registry. */
  void (*unload)(ph_handle *handle);
  /* The next fork; false: there is none. `merged` follows once the instance has seen it. */
  bool (*fork)(ph_handle *handle, ph_fork *out);
  void (*merged)(ph_handle *handle, bool dropped);
} ph_backend;

/* With the first five fields set and the handle CLOSED. PH_ENOMEM: it stays closed. */
int ph__handle_open(ph_handle *handle) PH_MUST_CHECK;
void ph__handle_close(ph_handle *handle);                  /* also if it is closed already */
void ph__handle_remove(ph_handle *handle, uint64_t cause); /* once, unless the handle has ended */
/* For backends: the only way to change the state. Calls `changed`. */
void ph__handle_enter(ph_handle *handle, ph_handle_state state);
void ph__handle_block(ph_handle *handle, bool blocked);
static inline bool ph__handle_is_committed(const ph_handle *handle) {
  return handle->committed == handle->written;
}

/* ---- Where the registry meets the registers */

/* True if the row's start must end through a tombstone, written by the node that holds the child.
 */
bool ph__has_register(const ph_hub *h, const ph_row *r);
bool ph__has_claims(const ph_row *r); /* some node has opened the register, which is not deleted */
bool ph__is_claimed_for(const ph_row *r, ph_number num); /* that start has a committed claim */
bool ph__has_copy(const ph_row *r);                      /* this node keeps a state of the child */
/* True if the row has a register that no node has held a child for, for a second or more. */
bool ph__is_unattended(const ph_row *r);
void ph__attended(ph_hub *h, ph_row *r);                  /* restarts that time */
bool ph__claimed_start(const ph_row *r, ph_number *num);  /* the start of the highest claim */
bool ph__is_replicated(const ph_hub *h, const ph_row *r); /* on a pair that stays in view */
/* Another node holds the child too, and has precedence for the register. */
bool ph__has_rival(const ph_hub *h, const ph_row *r);
/* The spec and metadata stored with the state of an open handle; borrowed. */
void ph__handle_origin(const ph_handle *handle, ph_spec **spec, ph_bytes **meta);
/* True while the running child should keep serving here, because its home is not prepared for it.
 * The row is looked at again when that changes. */
bool ph__durable_delays_move(ph_hub *h, const ph_row *r);
void ph__durable_look(ph_hub *h, ph_row *r); /* the row is dirty */

/* ---- Refusals: certainty.c */

/* How far an arbiter's registry can be trusted to say that a child with a register exists, or not.
 */
typedef enum ph_certainty {
  PH_CERTAIN,       /* no other side of a partition can have changed a register */
  PH_NEEDS_BARRIER, /* the same once all members have answered, and the view is unchanged */
  PH_UNCERTAIN,     /* the child may exist on nodes that are out of view */
  PH_NEEDS_LOOKUP   /* not at all: the child may exist outside the registry */
} ph_certainty;

ph_certainty ph__certainty(const ph_hub *h);
/* True if a majority of the voters is in view with this node's roster, and this node has promised
 * no other. If that holds on all members, no later roster exists. */
bool ph__views_latest_roster(const ph_hub *h);
/* True if an operation on an unlisted child may fail without a question to the arbiter. */
bool ph__trusts_own_registry(const ph_hub *h);
/* True with a quorum strategy or a database. An observer remembers that of its last members. */
bool ph__is_linearizable(const ph_hub *h);
/* True if the child's live start may still be withdrawn without having taken effect, so that
 * already_started would not be linearizable. */
bool ph__is_undecided(const ph_hub *h, const ph_row *r);
bool ph__durable_is_drained(const ph_hub *h); /* No copy is left here that other nodes can take. */
bool ph__holds_leases(const ph_hub *h); /* from a majority: no other node starts its children */

/* ---- The hub's life */

void ph__durable_init(ph_hub *h);
int ph__durable_begin(ph_hub *h) PH_MUST_CHECK; /* before the storage is read */
void ph__durable_end(ph_hub *h);                /* after init, once all handles are closed */
void ph__durable_reset(ph_hub *h);   /* a hub without a storage stands apart, and forgets all */
void ph__durable_receive(ph_hub *h); /* early in each turn */
uint64_t ph__durable_run(ph_hub *h); /* in each turn, before the flush; when to call again, ns */
void ph__durable_tick(ph_hub *h);    /* each sync_interval */
void ph__durable_view(ph_hub *h);    /* the view has changed, or is agreed on now */
bool ph__durable_waits(const ph_hub *h);    /* Is an answer of another node outstanding? */
bool ph__durable_recovers(const ph_hub *h); /* a claim or a roster is under way, and not blocked */
void ph__durable_use_nodes(ph_hub *h);      /* see unused_nodes.c */
/* A leaving hub without children. True once no register needs this node, or waiting is futile. */
bool ph__durable_handed_over(ph_hub *h);
void ph__durable_closes(ph_hub *h); /* the leaving hub writes to its storage for the last time */
bool ph__durable_leaves(ph_hub *h); /* the last step of a stop; true once the backend is done */
int ph__durable_error(const ph_hub *h); /* see ph_hub_storage_error */
/* Timeouts do not run while the first claim waits for the nodes that `join` names. For a timeout
 * that began at `began` and is due now: the new due time, or 0 if it stands. All in ns. */
uint64_t ph__founding_delay(const ph_hub *h, uint64_t began);

/* ---- The uptime: service.c */

bool ph__durable_can_serve(const ph_hub *h); /* every child, as far as this node knows */
void ph__durable_store_uptime(ph_hub *h);    /* PH_PROOF_WRITTEN follows, also after a failure */
void ph__durable_load_uptime(ph_hub *h);     /* from a database; a directory's is in its records */

/* ---- Members */

typedef enum ph_admission {
  PH_ADMIT,
  PH_ADMIT_ANEW, /* this hub has moved to the member's cluster, and has to greet it again */
  PH_IGNORE,     /* the member will move to this cluster, and then greet again */
  PH_REFUSE
} ph_admission;

typedef enum ph_greeting {
  PH_GREET_NOBODY,
  PH_GREET_OUTSIDERS, /* nodes of other clusters: the decision about them is due */
  PH_GREET_ALL        /* this hub has moved to another cluster, whose members may have ignored it */
} ph_greeting;

ph_greeting ph__durable_greets(ph_hub *h); /* once */
bool ph__is_outsider(const ph_hub *h, const ph_member *m);
void ph__w_status(ph_hub *h, ph_member *to, ph_buf *b); /* a field of HELLO */
uint64_t ph__database_identity(const ph_hub *h); /* the next field of HELLO; 0 with replicas */
/* True if a member that greets has the same identity. r is at the status in its HELLO. */
bool ph__shares_database(ph_hub *h, ph_member *m, const ph_reader *r);
/* Decides on a member that greets with this field. */
int ph__durable_admits(ph_hub *h, ph_member *m, const ph_reader *r,
                       ph_admission *out) PH_MUST_CHECK;
int ph__durable_greeted(ph_hub *h, ph_member *m, ph_reader *r) PH_MUST_CHECK; /* once admitted */
void ph__durable_gone(ph_hub *h, ph_member *m, bool ended); /* ended: its hub, and not the link */
void ph__durable_ended(ph_hub *h, const ph_member *m); /* its hub or its OS process has ended */
bool ph__is_refused(const ph_hub *h); /* its storage belongs to another cluster: it runs nothing */
/* The absent node of this name will not come back; name NULL: no absent node will. */
void ph__durable_forget(ph_hub *h, const char *name, size_t n);
/* The quorum strategy no longer counts the absent node of that name. */
void ph__forget_vote(ph_hub *h, ph_key name);

ph_on_row ph__on_register;
ph_on_message ph__on_status, ph__on_ballot, ph__on_vote, ph__on_pull, ph__on_pulled;

/* ---- Storage: stored.c */

/* Appends the messages of a record to `value`; none if the record is to be removed. */
void ph__durable_pack(ph_hub *h, ph_record_kind kind, const char *name, size_t n, ph_buf *value);
bool ph__needs_keyed(ph_hub *h, ph_key id); /* see ph_store */
void ph__durable_each_record(ph_hub *h, void (*each)(void *, ph_record_kind, const char *, size_t),
                             void *ctx);
int ph__durable_read(ph_hub *h, uint64_t type, ph_reader *r) PH_MUST_CHECK; /* one such message */
int ph__durable_loaded(ph_hub *h) PH_MUST_CHECK;         /* all records have been read */
void ph__durable_stored(ph_hub *h, uint64_t flush);      /* all up to this flush is on disk */
void ph__durable_evict(ph_hub *h, const ph_index *keys); /* these records are; NULL: all are */
unsigned ph__storage_format(const ph_hub *h);

#endif
