/* The registry: what should run (intents), what runs where (running facts), and what has ended.
 *
 * There is a row for each child id that any of these is about. Whatever changes a row marks it
 * dirty; reconcile/reconcile.c looks at the dirty rows in each turn.
 *
 * Invariants
 *  - row->live is sorted by ph__row_compare, the intent shown first; no number in it has ended.
 *  - The digests cover live intents, and static children that were stopped.
 *  - hub->registry.undecided has every row that is to be looked at again when the view is agreed: a
 * child that should run and runs nowhere, one that has two live intents, or one that differs from
 * the list of static children.
 *
 * registry.c: rows, intents, running facts, digests, the clock of versions. ended.c: what has
 * ended. stopped.c: static children that were stopped. tag.c: children by metadata.tag. walk.c:
 * all rows, in parts. unstored.c: what the storage lacks. listed.h: lists of static children.
 * wire.h: messages. */
#ifndef PH_HUB_REGISTRY_H
#define PH_HUB_REGISTRY_H

#include "base/pool.h"
#include "base/ranges.h"
#include "hub/host/hub.h"
#include "hub/reports/inspect.h"

enum { PH_BUCKETS = 1024, PH_ENDED_BUCKETS = 256, PH_SPOT_POOLS = 4, PH_SPOT_LEAST = 32 };

/* The number of a start or stop. Packed, as each child has several on each node: next to it there
 * is room for 32 bits more. */
typedef struct __attribute__((packed, aligned(4))) ph_number {
  uint64_t counter;
  uint32_t node; /* index in sys.nodes: the requester's name and incarnation */
} ph_number;
static inline bool ph_number_eq(ph_number a, ph_number b) {
  return a.counter == b.counter && a.node == b.node;
}

typedef struct ph_intent {
  struct ph_intent *next; /* a smaller one */
  ph_number num;
  uint32_t writer : PH_NODE_BITS; /* node index */
  uint32_t fresh : 1;             /* written here, in the view acted on, and not yet started */
  uint32_t confirmed : 1;
  uint32_t
      proposed : 1;    /* a static child's: yields to any stop, and to a start that was asked for */
  uint32_t tagged : 1; /* a ph_tagged follows */
  uint32_t waited : 1; /* see `awaits_others` in reconcile.c */
  uint32_t is_converted : 1; /* it was plain, and a holder may not know: hub/host/conversion.h */
  uint32_t left : 1;         /* its child has moved away from this node: drain.c */
  uint32_t unrun : 1; /* this node has heard of it as it was accepted, and has never seen it run */
  uint32_t awake : 1; /* this node has seen it run, and not asleep since */
  uint32_t has_run : 1;        /* this node has seen an instance of this very start run */
  uint32_t is_active : 1;      /* it has run or was called since this node last saw it asleep */
  uint32_t tried_stand_in : 1; /* since it last ran: see ph__choose_holder */
  uint32_t
      is_new : 1; /* it arrived unconfirmed: a request creates its child, and no sleeper wakes */
  uint32_t is_late : 1; /* it arrived while its writer was out of view */
  uint32_t batch : 8;   /* its child is moving away in this batch: moves/pace.h; 0: it is not */
  /* For operators: the index of the node whose fact has gone, until another node has a new one. */
  uint32_t source : PH_NODE_BITS; /* PH_SELF: none */
  uint32_t source_cause : 3;      /* ph_move_cause */
  /* When its arbiter accepted the start; nothing raises it later, for a stop ends no younger start.
   * 0 if it is proposed: other nodes know it by that. */
  uint64_t clock;
  ph_spec *spec;
  ph_bytes *meta;
} ph_intent;

typedef struct ph_tag { /* a value of metadata.tag */
  ph_list bearers;      /* ph_tagged.list of the intents shown */
  size_t refs, count;
  uint32_t len;
  char text[];
} ph_tag;

typedef struct ph_tagged { /* behind an intent with a tag, in its allocation */
  ph_list list;            /* in tag->bearers while the intent is its row's first */
  ph_row *row;
  ph_tag *tag;
} ph_tagged;

typedef struct ph_requester { /* a node that has asked for starts */
  ph_list list;               /* in hub->registry.requesters */
  const char *name;
  size_t name_len;
  uint64_t incarnation;
  uint64_t hash;      /* of name and incarnation, the same on every node */
  ph_ranges ended;    /* counters of those that never live again */
  uint64_t forgotten; /* when that is dropped, ns; 0: it is kept */
} ph_requester;

/* Why a start has ended. When nodes know different causes, the highest one stays. */
enum {
  PH_CAUSE_PLAIN,      /* without a register's tombstone */
  PH_CAUSE_UNKNOWN,    /* it had a register, and its end was learnt without the cause */
  PH_CAUSE_WITHDRAWN,  /* its requester has given up, and knew of no saved state */
  PH_CAUSE_SUPERSEDED, /* the register belongs to another start */
  PH_CAUSE_UNASKED,    /* a tombstone for which no request waits */
  PH_CAUSE_FAILED,     /* a tombstone because the first start function has failed */
  PH_CAUSE_UNLISTED,   /* a tombstone because the list of static children lacks the child */
  PH_CAUSE_MARKED,     /* no end, but the hint that a stop has marked the row in the directory */
  PH_CAUSE_STOP = 8    /* this value and all higher ones identify a stop request */
};

typedef struct ph_ended {        /* a tombstone: the same with the id, for a while */
  struct ph_ended *next, **prev; /* of the row, the newest first */
  ph_list tombs;                 /* in hub->registry.tombs, by arrival */
  ph_row *row;
  ph_number num;
  uint64_t at; /* local arrival, ns */
  uint64_t cause;
  bool lived;   /* this node has known the start: it is not just a number that was withdrawn */
  bool stopped; /* by a stop that this node, its arbiter, has accepted */
} ph_ended;

/* A static child was stopped, or ended for good. It stays so, whoever comes and proposes it: this
 * is kept while the hub has a node. Of two the larger one stays (stopped.c has the order). */
typedef struct ph_stopped {
  ph_list all; /* hub->registry.stops */
  ph_row *row;
  uint64_t version; /* of the list of static children that was in force */
  uint64_t spec;    /* ph_value_hash of the spec that it had then; 0: not known */
  ph_number num;    /* of the start that was ended */
  bool over;        /* a later list has changed or dropped the spec: it may run again */
  /* Under listings (listings.h), where `version` is 0: */
  uint32_t round;   /* orders the stops and removals of one id, as `version` does otherwise */
  bool keeps_state; /* it is no stop, but a removal after which the register stays; with `over` */
} ph_stopped;

typedef enum ph_fact_state {
  PH_FACT_STARTING = 1,
  PH_FACT_RUNNING,
  PH_FACT_STOPPING,
  PH_FACT_BACKOFF,     /* ran and failed; waits at its holder */
  PH_FACT_FAILED,      /* a first start failed; its requester has yet to say */
  PH_FACT_PASSED,      /* it could not be started there, so often that another node is to try */
  PH_FACT_ARRIVING = 7 /* it is on its way here: nobody else is told */
} ph_fact_state;

/* The serial of a fact STOPPING while messages may still come back from there, or the state of the
 * child is still there: messages wait for that. */
enum { PH_GIVES_BACK = 1 };
/* The serial of a fact BACKOFF when the child's saved state is out of reach, or the last instance
 * could not take it over. */
enum { PH_STUCK = 1 };
enum { PH_ASLEEP = 2 }; /* the serial of a fact BACKOFF of a sleeper: see children/sleep.c */
enum {
  PH_RUINED = 3
}; /* and of a child whose copies are all damaged: see durable/store/damage.h */
/* The serial of a fact that is gone, if its process had read messages that need their child. */
enum { PH_HAS_SERVED = 1 };

typedef enum ph_fact_role { /* of one of several instances: see role.c */
                            PH_STANDS_BY,
                            PH_CLAIMS, /* it is about to be the active one */
                            PH_ACTS    /* it is, and reads the messages to the child */
} ph_fact_role;

enum { PH_LAST = (1 << 24) - 1 }; /* see ph_fact.last */

typedef struct ph_fact {
  ph_row *row;
  ph_list in_owner;
  ph_number num;
  uint32_t gen : 8;   /* snapshot generation that last named it */
  uint32_t last : 24; /* the last bits of the serial with which it last ran; 0: it has not */
  ph_member *owner;
  struct ph_fact *next; /* of the row */
  /* When the state of the instance began, by the clock of versions. 0: with the first start.
   * PASSED: when the child was given to this node by choice (children/pin.c); 0: it was not. */
  uint64_t since;
  uint64_t serial : PH_SERIAL_BITS; /* of the pid, 0: none; STOPPING: PH_GIVES_BACK or 0;
                                     PASSED: how many times */
  uint64_t state : 8;               /* ph_fact_state */
  uint64_t ran : 1;         /* PASSED, this node's own: it has run here, and nowhere else since */
  uint64_t held : 1;        /* it is among owner->held */
  uint64_t role : 2;        /* ph_fact_role */
  uint64_t has_crashed : 1; /* an instance has ended on that node without being stopped */
  uint64_t moves_in : 1;    /* this node's own, from ARRIVING until it ends or is the only fact */
} ph_fact;

static inline bool ph__is_asleep(const ph_fact *f) {
  return f->state == PH_FACT_BACKOFF && f->serial == PH_ASLEEP;
}
static inline bool ph__shows_ruin(const ph_fact *f) {
  return f->state == PH_FACT_BACKOFF && f->serial == PH_RUINED;
}
static inline bool ph__has_run(const ph_fact *f) {
  return f->state == PH_FACT_RUNNING || ph__is_asleep(f);
}

typedef struct ph_pass { /* what a fact PASSED is part of */
  ph_fact fact;
  ph_bytes *reason;    /* this node's own: why the child could not be started here; may be NULL */
  bool restore_failed; /* this node's own: as in ph_extra */
  bool has_hung;       /* as in ph_extra */
} ph_pass;

static inline ph_pass *ph__pass_of(const ph_fact *f) {
  return PH_CONTAINER(f, ph_pass, fact);
}

/* A place among this node's own facts that stays good while they come and go. */
typedef struct ph_cursor { /* all 0: past the last */
  ph_list all;             /* in hub->registry.cursors, unless it is past the last */
  ph_fact *at;             /* NULL: past the last */
} ph_cursor;

/* What most reads need of a row, two to a cache line when ids have up to 12 bytes: what a registry
 * of 100,000 children takes of the cache decides how fast it is read. It is the first part of an
 * item of a pool, its row the rest; too long a one stands behind its row. Kept equal to the row by
 * registry.c. */
typedef struct ph_spot {
  ph_spec *spec; /* of the intent shown; NULL: none */
  /* Of the row's fact; state 0: it has none. Of several, that of an instance that runs: one here,
   * or the first one by node name. */
  uint64_t serial : PH_SERIAL_BITS;
  uint64_t owner : PH_NODE_BITS; /* node index: see ph_registry.owners */
  uint32_t id_len : 11;
  uint32_t state : 3; /* ph_fact_state */
  uint32_t several : 1;
  uint32_t place : 7; /* in its pool */
  char id[];          /* and a NUL */
} ph_spot;
static_assert(PH_MAX_ID < 1 << 11 && PH_FACT_ARRIVING < 1 << 3 && PH_POOL_ITEMS <= 1 << 7,
              "ph_spot's bits");
static_assert(offsetof(ph_spot, id) + 13 == PH_SPOT_LEAST, "an id of 12 bytes fits");

/* What the holder of a child has told this node as it joined: see children/testimony.c. */
typedef enum ph_testimony {
  PH_NO_TESTIMONY,
  PH_HAS_WORKED_HERE, /* on an earlier node of this name */
  PH_FAILS_ELSEWHERE
} ph_testimony;

/* Most rows have one intent, without a tag, and one fact: there is room for these in the row. */
struct ph_row {
  /* What lists need comes first, in one cache line. */
  uint64_t hash; /* ph_ring_hash(id) */
  ph_list bucket;
  ph_intent *live;
  ph_fact *facts; /* by node name */
  const char *id; /* in its ph_spot */
  uint16_t id_len;
  bool dirty, is_urgent; /* see ph_registry.dirty */
  bool first_intent_used : 1, first_fact_used : 1;
  bool has_crashed : 1;  /* on any node, and has not been seen to run for PH_SETTLED_MS since */
  bool was_crashing : 1; /* when it last had to leave a node, or when this node joined */
  uint8_t permits;       /* how many of hub->permits.all are about it */
  uint8_t worked_on : 6; /* see PH_DEPARTED_NAMES; 0: no name */
  uint8_t testimony : 2; /* ph_testimony */
  uint8_t awaits;        /* ph_absentee.mark of its lost node; 0 unless it is live without facts */
  ph_list undecided;     /* in hub->registry.undecided */
  ph_row *next_dirty;    /* while it is dirty: something is to be looked at */
  ph_row **dirty_link;   /* what points to it in that queue */
  ph_child *child;       /* local */
  ph_bytes *format_1;    /* stored states that have yet to be imported: durable/store/format_1.h */
  struct ph_reg *reg;    /* NULL: this node knows of no register of it */
  struct ph_req *reqs;   /* the newest local request that waits for this row */
  ph_ended *ended;
  ph_stopped *stopped; /* NULL: it is no static child, or was not stopped */
  ph_fact *passes;     /* PASSED, of the nodes that could not start it, or have it by choice */
  ph_intent first_intent;
  ph_fact first_fact;
};

/* What a storage holds. The key of a record is this letter, and a name. */
typedef enum ph_record_kind {
  PH_RECORD_CHILD = 'c',   /* by id: what should run, or that it is static and was stopped */
  PH_RECORD_STATES = 's',  /* by id: saved states in storage format 1 */
  PH_RECORD_ENDED = 'e',   /* a range of ended numbers: see ph__ended_name */
  PH_RECORD_LIST = 'l',    /* the highest list of static children */
  PH_RECORD_COMPANY = 'n', /* members/company.h */
  /* Since format 2: see durable/store/stored.c */
  PH_RECORD_CLUSTER = 'm',
  PH_RECORD_CLAIMS = 'r',    /* by id */
  PH_RECORD_COPIES = 'v',    /* by id */
  PH_RECORD_KEYED = 'k',     /* one keyed record of a copy */
  PH_RECORD_EVICTED = 'K',   /* no record: the stored records and segments of this copy stay */
  PH_RECORD_ERASURE = 'E',   /* no record: see ph_store.erase_bytes */
  PH_RECORD_IDLE = 'I',      /* no record; by id: the store may drop what it caches for writes */
  PH_RECORD_DISCARDED = 'x', /* a state that has lost a conflict; it is never read */
  /* Since format 4: see durable/store/segments.h */
  PH_RECORD_SEGMENT = 'g',
  PH_RECORD_EVICTED_SEGMENT = 'G' /* no record: the stored segment of this name is to stay */
} ph_record_kind;

enum { PH_RECORD_NAME = 16 + PH_MAX_ID }; /* the longest name */

typedef struct ph_record_key {
  uint16_t len;
  char bytes[];
} ph_record_key;

typedef struct ph_unstored {
  bool noted;    /* there is a storage, and it was read */
  bool all;      /* it is to be written anew */
  ph_index keys; /* of ph_record_key */
} ph_unstored;

typedef struct ph_registry {
  ph_index rows;                /* of ph_spot */
  ph_pool spots[PH_SPOT_POOLS]; /* of PH_SPOT_LEAST bytes, twice that, ...; longer ones are
                                   allocated one by one */
  ph_member **owners;           /* by node index: good for nodes that have facts */
  uint32_t owner_cap;
  size_t live_count;
  ph_list buckets[PH_BUCKETS];  /* ph_row.bucket: all rows, by their hash */
  struct ph_sorted_row *sorted; /* the rows of the first `sorted_buckets`, by id: see sorted.h */
  size_t sorted_buckets;
  uint64_t digest[PH_BUCKETS], top;
  uint8_t filling[PH_BUCKETS / 8]; /* buckets that were empty when a round of synchronisation
                                      began that has yet to be answered */
  ph_list undecided;               /* ph_row.undecided */
  size_t undecided_count;
  /* The rows to be looked at: first the urgent ones, and from `after_urgent` on those of sleepers
   * that nobody waits for. A node that comes or goes may make millions of these dirty. */
  ph_row *dirty, **after_urgent, **last_dirty;
  ph_list cursors; /* ph_cursor.all */
  uint64_t clock;  /* the last hybrid logical clock that was given out or seen */
  ph_index tags;
  ph_bytes *last_meta; /* the metadata last seen, and its tag */
  ph_tag *last_tag;

  /* what has ended */
  ph_list requesters;    /* of starts that have ended: ph_requester.list */
  ph_index requester_at; /* the same by name and incarnation, without `own` */
  ph_requester own;      /* this node */
  uint64_t ended_digest[PH_ENDED_BUCKETS], ended_top;
  size_t sweep;  /* the next bucket of rows to compare with ended numbers; PH_BUCKETS: none */
  ph_list tombs; /* ph_ended.tombs */
  uint32_t bucket_tombs[PH_BUCKETS]; /* how many each bucket has */
  ph_list stops;                     /* ph_stopped.all */

  ph_unstored unstored;
} ph_registry;

/* ---- registry.c */
void ph__registry_begin(ph_hub *h);
void ph__registry_end(ph_hub *h);
ph_spot *ph__spot_find(const ph_hub *h, const char *id, size_t n); /* NULL: none */
ph_row *ph__spot_row(ph_hub *h, const ph_spot *s);
ph_row *ph__row_find(ph_hub *h, const char *id, size_t n);
ph_row *ph__row_get(ph_hub *h, const char *id, size_t n); /* NULL: no memory */
/* Frees the row when nothing is left in it; a dirty one is freed once it has been looked at. */
void ph__row_release(ph_hub *h, ph_row *r);
void ph__row_dirty(ph_hub *h, ph_row *r);
void ph__row_decided(ph_hub *h, ph_row *r); /* is it to be in hub->registry.undecided? */
void ph__row_called(ph_hub *h, ph_row *r);  /* A message waits for its sleeper. */
ph_row *ph__row_clean_sleeper(ph_hub *h); /* as the next one, but of the rows that are not urgent */
ph_row *ph__row_clean(ph_hub *h);         /* the first that is dirty, now clean; NULL: none */
static inline size_t ph__bucket(uint64_t hash) {
  return (size_t)(hash >> 54);
}

uint64_t ph__clock(ph_hub *h);                 /* the next hybrid logical clock */
void ph__clock_saw(ph_hub *h, uint64_t clock); /* a peer's is followed, but not a day ahead */

/* 1: something changed, 0: not, < 0: error. Takes references of its own. */
int ph__intent_add(ph_hub *h, ph_row *r, const ph_intent *in);
void ph__intent_drop(ph_hub *h, ph_row *r, ph_intent *in);
void ph__intent_confirm(ph_hub *h, ph_row *r, ph_intent *in);
ph_intent *ph__intent_find(ph_row *r, ph_number num);
int ph__row_compare(const ph_hub *h, const ph_intent *a, const ph_intent *b);
/* < 0: a is the earlier number */
int ph__number_compare(const ph_hub *h, ph_number a, ph_number b);

ph_fact *ph__fact_find(const ph_row *r, const ph_member *owner);
int ph__fact_set(ph_hub *h, ph_row *r, ph_member *owner, ph_number num, uint8_t state,
                 uint64_t serial);
/* Only for a child that has crashed: true if it last began to run less than `ms` ago. */
bool ph__has_restarted_within(const ph_hub *h, const ph_fact *f, uint64_t ms);
/* True if the child has crashed on any node, and has not run for PH_SETTLED_MS since. */
bool ph__is_crashing(const ph_fact *f);
void ph__fact_update(ph_fact *f, uint8_t state, uint64_t serial);
ph_fact *ph__pass_find(const ph_row *r, const ph_member *owner);
int ph__pass_set(ph_hub *h, ph_row *r, ph_member *owner, ph_number num, uint64_t times,
                 uint64_t since);
void ph__fact_drop(ph_hub *h, ph_fact *f); /* of either kind */
ph_move_cause ph__cause_of_departure(const ph_row *r, const ph_member *from);
void ph__facts_drop_all(ph_hub *h, ph_member *m);
void ph__cursor_begin(ph_hub *h, ph_cursor *c); /* at the first */
void ph__cursor_next(ph_hub *h, ph_cursor *c);
void ph__cursor_end(ph_cursor *c);

uint64_t ph__intent_hash(const ph_hub *h, const ph_row *r, const ph_intent *in); /* in digests */
void ph__digest_flip(ph_hub *h, const ph_row *r, uint64_t x);
void ph__digests_renew(ph_hub *h);   /* this node has another name: names enter the digests */
void ph__registry_forget(ph_hub *h); /* what should run */

/* ---- ended.c */
void ph__ended_init(ph_hub *h);
void ph__ended_deinit(ph_hub *h);
void ph__ended_rename(ph_hub *h); /* this node has another name */
bool ph__is_ended(const ph_hub *h, ph_number num);
int ph__ended_add(ph_hub *h, ph_row *r, ph_number num, uint64_t cause); /* as ph__intent_add */
bool ph__is_withdrawn(const ph_row *r, ph_number num);
bool ph__is_superseded(const ph_row *r, ph_number num);
ph_ended *ph__ended_find(const ph_row *r, ph_number num); /* NULL: it has no tombstone here */
/* The same for counters of that node, without their ids: ph__ended_sweep then looks for those that
 * live here, some rows at a time. True: there are more rows. */
int ph__ended_learn(ph_hub *h, const char *name, size_t n, uint64_t incarnation, ph_range r);
bool ph__ended_sweep(ph_hub *h);
/* The same for one row. Call it before the row gets a start, which must meet no ended rival. */
[[nodiscard]] int ph__row_sweep(ph_hub *h, ph_row *r);
ph_requester *ph__requester_after(const ph_hub *h, const ph_requester *q); /* NULL: the first */
/* Forgets what that node has asked for, in its incarnations up to this one */
[[nodiscard]] int ph__ended_forget(ph_hub *h, const char *name, size_t n, uint64_t incarnation);
void ph__ended_tick(ph_hub *h);
size_t ph__ended_bucket(const ph_requester *q, uint64_t first); /* of the range that begins there */
void ph__ended_free(ph_hub *h, ph_ended *e);
bool ph__tombs_slice(ph_hub *h); /* drops old ones; true: there are more */
/* The name of a range's record, and its length. */
enum { PH_ENDED_NAME = 16 + 255 };
size_t ph__ended_name(const ph_requester *q, ph_range r, char out[PH_ENDED_NAME]);
bool ph__ended_named(const ph_hub *h, const char *name, size_t n, const ph_requester **q,
                     ph_range *r); /* false: there is no such range any more */

/* ---- unstored.c */
void ph__unstored(ph_hub *h, ph_record_kind kind, const void *name, size_t n); /* it has changed */
/* out has room for 1 + PH_RECORD_NAME bytes. */
ph_key ph__record_key(ph_record_kind kind, const void *name, size_t n, char *out);
bool ph__record_keys_have(const ph_hub *h, const ph_index *keys, ph_key key);
void ph__unstored_all(ph_hub *h);
void ph__record_keys_free(ph_index *keys); /* it is empty then */
static inline void ph__row_unstored(ph_hub *h, const ph_row *r) {
  ph__unstored(h, PH_RECORD_CHILD, r->id, r->id_len);
}

/* ---- stopped.c */
int ph__stopped_add(ph_hub *h, ph_row *r, const ph_stopped *s); /* as ph__intent_add */
void ph__stopped_free(ph_hub *h, ph_row *r);
void ph__stops_forget(ph_hub *h); /* all */
/* There is another list: does it end the stop? `previous` is the one that it replaces, or NULL. */
bool ph__stop_judge(ph_hub *h, ph_stopped *s, const ph_statics *previous);
uint64_t ph__stopped_hash(const ph_hub *h, const ph_row *r); /* of r->stopped, in the digests */
/* Was that static child stopped, and does the stop still count? */
static inline bool ph__is_stopped(const ph_row *r) {
  return r->stopped && !r->stopped->over;
}

/* Has the child left the lists, and is its saved state kept for its next start? */
static inline bool ph__is_retired(const ph_row *r) {
  return r->stopped && r->stopped->keeps_state;
}
static inline uint32_t ph__next_round(const ph_row *r) {
  return r->stopped ? r->stopped->round + r->stopped->over : 0;
}

/* ---- tag.c */
/* the tag in that metadata, a reference more; NULL: none */
[[nodiscard]] int ph__tag_of(ph_hub *h, ph_bytes *meta, ph_tag **out);
void ph__tag_unref(ph_hub *h, ph_tag *t);
/* A new intent's record, which takes the reference over; t NULL: it has none. */
void ph__tag_put(ph_intent *in, ph_row *r, ph_tag *t);
void ph__tag_drop(ph_hub *h, ph_intent *in); /* it goes */
void ph__tag_show(ph_intent *in, bool shown);
/* Metadata as it came, the same blob when it came last time too; NULL: no memory. */
ph_bytes *ph__meta_get(ph_hub *h, const void *p, size_t n);
void ph__meta_tick(ph_hub *h); /* forgets it when nobody else has it */
void ph__meta_forget(ph_hub *h);

/* ---- upgraded.c */
/* As ph_hub_require_release, whoever is reachable: for a storage that holds newer data. */
void ph__refuse_before(ph_hub *h, uint64_t release);
/* ph_spec_get for a spec from a member or a storage. One with `requires` shows that the upgrade has
 * ended, so this node's storage gets its new format no later than that spec. */
[[nodiscard]] int ph__spec_receive(ph_hub *h, ph_key blob, ph_spec **out);

#endif
