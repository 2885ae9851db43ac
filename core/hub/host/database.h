/* A database that holds the children of a hub, for hosts that bring one.
 *
 * The hub sends one request at a time. Requests and replies are self-contained MessagePack, so an
 * implementation only executes them: core/storage/postgres/postgres.c with the SQL of schema.sql,
 * and memdb.c in memory. doc/dev/database.md has the rules.
 *
 * A request is a sequence of values: type, session, batch, node name, start time of the hub, and
 * then six values for each operation: kind, child id, n, m, a, b. A reply is an array of rows, each
 * [operation, kind, x, y, z, a, b]. Operations count from 1, and absent bytes are empty.
 *
 * An empty reply means that the session is closed, and that this transmission has had no effect.
 * Any other reply has a row PH_DB_OPEN. */
#ifndef PH_HUB_DATABASE_H
#define PH_HUB_DATABASE_H

#include "base/buf.h"
#include "base/index.h"
#include "base/list.h"
#include "wire/reader.h"

typedef enum ph_db_type {
  /* One transaction, which requires that the session's last batch is `batch` - 1. A repetition of
   * the last batch returns the same outcomes again. Batch 0 opens the session. A batch has at most
   * one operation for each child, apart from those that belong to a PH_DB_SAVE. */
  PH_DB_WRITE = 1,
  PH_DB_READ /* requires that the session's last batch is `batch`, unless the session is 0 */
} ph_db_type;

/* The column `due` of a child. Positive values are a sleeper's earliest timer, in wall-clock ms. */
#define PH_DB_NEVER INT64_MAX /* a sleeper without timers */
enum {
  PH_DB_RUNS = 0,       /* the child must run */
  PH_DB_STOPPED = -1,   /* a stop waits for the holder to delete the row */
  PH_DB_WITHDRAWN = -2, /* the row is deleted when it is released, unless it has a state by then */
  PH_DB_NEW = -3        /* its owner has created the row, and any session may claim it */
};
enum { PH_DB_DYNAMIC = -1 }; /* in place of a version of child_specs: the child is not static */
enum { PH_DB_CLOSED = -2 };  /* in place of a batch: the session is closed, but still has rows */
enum {
  PH_DB_SEGMENTS_FORMAT = 4,
  PH_DB_LABELS_FORMAT = 5
}; /* the first ones that may have these */
enum { PH_DB_PAGE = 1000, PH_DB_WHY = 600 };

typedef enum ph_db_outcome {
  PH_DB_NO,
  PH_DB_DONE,
  PH_DB_BUSY,
  PH_DB_MARKED,
  PH_DB_ASLEEP,
  /* With the next two the operation has had no effect, and the session repeats it. */
  PH_DB_LOCKED, /* another transaction has locked the row */
  PH_DB_AGAIN,  /* the records of an earlier child of this id are being deleted */
  PH_DB_CREATED /* by PH_DB_TAKE */
} ph_db_outcome;

/* The numbers are part of the format: see core/storage/postgres/sql. */
typedef enum ph_db_kind {
  PH_DB_ACCEPT = -3, /* forgets the hub's losses up to number n. Always DONE */
  /* Has batch m of the earlier session n been committed here? DONE: yes. MARKED: no, and the loss
   * is recorded. */
  PH_DB_AUDIT,
  /* A claim of a free row that is not being stopped. A missing row is created as held and
   * PH_DB_WITHDRAWN; n, a, b: as for CREATE. DONE, CREATED or BUSY. */
  PH_DB_TAKE = -1,
  /* n: a token for this start; a: spec; b: metadata. NO: the child exists. ASLEEP: it exists and
   * sleeps. BUSY: it is being created or stopped.
   * m = 1: no node lists the id, so a static row of version 0 is taken over once it is free. */
  PH_DB_CREATE = 1,
  /* The creator gives up the start with token n. m = 1: the row is withdrawn; 0: it is to run. */
  PH_DB_ABANDON,
  /* n: only the start with this token (see PH_DB_TOKEN); 0: any. DONE: deleted. MARKED: the holder
   * is to delete the row. BUSY: another stop has marked it. NO: there is no such child. */
  PH_DB_STOP,
  PH_DB_CLAIM, /* BUSY: another session holds the row. NO: there is no such child. */
  /* A claim for a static child, whose row is created once for each spec. n: version of child_specs;
   * m: hash of the spec, negated if it replaces another of version 0; a: spec; b: metadata. */
  PH_DB_PROPOSE,
  PH_DB_SAVE,   /* a: state; m = 1: only a holder may delete the row. NO: the row is not held. */
  PH_DB_RECORD, /* Part of an earlier SAVE. a: key; b: value, or empty to remove the record */
  /* a: spec; m = 1: b is the metadata. NO: no such child, or another session holds the row. */
  PH_DB_RESPEC,
  PH_DB_RELEASE, /* n: due */
  PH_DB_DELETE,  /* of a held row. n > 0: also PH_DB_UNLIST. MARKED: done, and a stop waited */
  /* Version n of child_specs lacks the child, so a later one may create it again. m = 1: the same
   * for version 0, whose free row is retired: it is never due, and a CREATE takes it over. */
  PH_DB_UNLIST,
  /* Closes session n, if its last batch is m or m is -1, and frees some of its rows. DONE: all are
   * free. BUSY: more can be freed. MARKED: the rest is locked or fails. NO: try again later. */
  PH_DB_CLOSE,
  PH_DB_DECLARE, /* PH_DB_PROPOSE without the claim */
  /* The next operation, a SAVE whose state may be empty, creates a free row for a new id. n: due;
   * m: a token, which is negative and differs between imports; a: spec; b: metadata. */
  PH_DB_IMPORT,
  /* Part of an earlier SAVE. n: state version; a: type; b: JSON, or empty to remove the fields */
  PH_DB_FIELDS,
  /* Frees a held row for a new start, which inherits state and records. n, a, b: as for CREATE */
  PH_DB_RENEW,
  PH_DB_KEEP,       /* a SAVE without `a`: the state stays as it is */
  PH_DB_SET_UPTIME, /* a replaces the stored uptime, unless that has a higher n. Always NO */
  /* Raises the format to n, if every open session of every hub reads that. DONE: the database has
   * that format. BUSY: a lock is taken. m = 1: any outcome but DONE rejects the request. */
  PH_DB_CONVERT,

  PH_DB_FIND = 20, /* a row CHILD, if there is such a child */
  /* The same, its row STATE, and rows KEYED, of which one may come twice. A segment comes as its
   * stub. m: a ph_db_extent; n: 0, or the position from a row MORE. */
  PH_DB_LOAD,
  PH_DB_SESSIONS, /* a row SESSION for each session of the hub */
  PH_DB_MARKS,    /* a row ID for each child of this session that is PH_DB_STOPPED */
  /* Rows ID: a page of the free children with due <= m, in the order of (due, id), after (n, id).
   */
  PH_DB_DUE,
  /* Rows ID: a page of all children, in the order of their ids, after this id. n > 0: at most n
   * children and about 4 MB, and a row CHILD follows each row ID. */
  PH_DB_LIST,
  /* Rows ID: the stopped static children whose last list is below version n. x: that version */
  PH_DB_STOPS,
  PH_DB_TOKEN,   /* a row ID, if there is such a child. x: the token of its start, or -1 for none */
  PH_DB_UPTIME,  /* a row STATE, if one is stored */
  PH_DB_SEGMENT, /* a row STATE with the body, if there is one. n, m: its ph_segment_name */
  PH_DB_LOSSES /* a row ID. x: how many losses of the hub are recorded; y: the number of the last */
} ph_db_kind;

/* As m of a CLAIM or TAKE: whatever the outcome, a second transaction loads the child with all
 * records after the commit. Its rows follow in the reply, unless it fails or cannot be pipelined.
 */
enum { PH_DB_AND_LOAD = 1 };
static inline bool ph_db_is_claim_with_load(int64_t kind, int64_t m) {
  return (kind == PH_DB_CLAIM || kind == PH_DB_TAKE) && m == PH_DB_AND_LOAD;
}

/* The records of a PH_DB_LOAD. Each extent has an actor's incarnation "I" and the summary "W" of
 * its rows. */
typedef enum ph_db_extent {
  PH_DB_TIMERS, /* also those without binary keys */
  PH_DB_ALL_RECORDS,
  PH_DB_BARE /* no others */
} ph_db_extent;

typedef enum ph_db_row_kind {
  PH_DB_OPEN,    /* a: one ph_db_outcome for each operation of a write */
  PH_DB_CHILD,   /* x: due; y: version of child_specs; z: owner, or 0; a: spec; b: metadata */
  PH_DB_STATE,   /* a: state */
  PH_DB_KEYED,   /* a: key; b: value */
  PH_DB_SESSION, /* x: id; y: last batch; z: start time of its hub; a: node name */
  PH_DB_ID,      /* x: due; a: child id */
  PH_DB_MORE     /* The reply is full. The session repeats the operation with n = x. */
} ph_db_row_kind;

typedef struct ph_db_head {
  int64_t type, session, batch;
  ph_key node;
  int64_t started;
} ph_db_head;

typedef struct ph_db_op {
  int64_t kind;
  ph_key id;
  int64_t n, m;
  ph_key a, b;
} ph_db_op;

typedef struct ph_db_row {
  int64_t op, kind, x, y, z;
  ph_key a, b;
} ph_db_row;

void ph_db_w_head(ph_buf *b, const ph_db_head *head);
void ph_db_w_op(ph_buf *b, const ph_db_op *op);
void ph_db_w_row(ph_buf *b, const ph_db_row *row);
/* PH_EMALFORMED. Bytes stay in the reader's input. */
[[nodiscard]] int ph_db_r_head(ph_reader *r, ph_db_head *out);
[[nodiscard]] int ph_db_r_op(ph_reader *r, ph_db_op *out);
[[nodiscard]] int ph_db_r_row(ph_reader *r, ph_db_row *out);

typedef struct ph_database {
  /* Of the hub in this database, not 0. Hubs meet only if they have the same. A reply may change
   * it. */
  uint64_t identity;
  /* ph_hub_database_replied follows, later and exactly once. The bytes stay valid until then. */
  void (*send)(struct ph_database *db, ph_key request);
  /* The hub ends, also during a request. Not called if ph_hub_new fails. */
  void (*close)(struct ph_database *db);
} ph_database;

struct ph_hub;
/* err 0: `reply` stays valid until the next request. Otherwise the request may or may not take
 * effect, now or later, and `why` is a line for the log. PH_EREFUSED: the server has rejected this
 * transmission, perhaps because of one of its operations. */
void ph_hub_database_replied(struct ph_hub *h, int err, const char *why, ph_key reply);
/* The request is slow. `obstacle` says what blocks it; NULL: it makes progress. */
void ph_hub_database_waits(struct ph_hub *h, const char *obstacle);
/* Optional: the outcomes of a write before its commit. They are only a hint, since it may fail. */
void ph_hub_database_previewed(struct ph_hub *h, ph_key outcomes);

/* An operation of the hub's session. Operations on one child are executed in their order. */
typedef struct ph_query {
  ph_db_op op; /* its bytes must stay valid until the query is sent or cancelled */
  /* For each row that a read returns, before `done`. An error fails the query. May be NULL. The
   * load of a write also passes its row MORE, and leaves an error in `err`. */
  int (*row)(struct ph_hub *h, struct ph_query *q, const ph_db_row *row);
  /* A ph_db_outcome for a write, and 0 for a read. PH_ESTORAGE: the server has rejected the read,
   * or the session was closed and the write may have taken effect. PH_ENOTALIVE: the hub ends. May
   * free or submit the query. */
  void (*done)(struct ph_hub *h, struct ph_query *q, int result);
  /* Called just before the query is sent. May change `op`, and append records. May be NULL. */
  void (*prepare)(struct ph_hub *h, struct ph_query *q, ph_buf *records);
  /* The write waits, because its row is locked or fails. May submit the query. May be NULL. */
  void (*postponed)(struct ph_hub *h, struct ph_query *q, bool is_lasting);
  /* See ph_hub_database_previewed. May be NULL. */
  void (*previewed)(struct ph_hub *h, struct ph_query *q, int outcome);
  ph_list list; /* this field and the rest are the hub's, and begin as 0 */
  uint64_t due;
  uint32_t place; /* its number in the request under way; 0: it is not part of that */
  int err;
} ph_query;

bool ph_hub_has_database(const struct ph_hub *h);
/* The rest needs a hub with a database. A query that is under way is cancelled first. */
void ph_hub_query(struct ph_hub *h, ph_query *q);
void ph_hub_query_cancel(struct ph_hub *h, ph_query *q); /* A write may still take effect. */
/* True while this node has lost the database and other nodes have it. It runs no children then. */
bool ph_hub_is_cut_off(const struct ph_hub *h);
const char *ph_hub_database_cause(const struct ph_hub *h); /* of ph_hub_storage_error */
/* The sessions that have lost acknowledged writes, as last read, until ph_hub_accept_losses. */
size_t ph_hub_database_losses(const struct ph_hub *h);
/* Why this node cannot write or read the rows of a child; NULL: it knows of no problem. */
const char *ph_hub_row_problem(const struct ph_hub *h, ph_key id);

typedef struct ph_export {
  int (*write)(struct ph_export *e,
               ph_key request); /* executes it at once; an error ends the export */
  size_t left_out;              /* members that were paused too, and whose snapshots are missing */
  size_t children, states;      /* so far */
  /* Gets the ids of the children whose copies are all damaged, which are left out. NULL: such a
   * child fails the export. */
  int (*omit)(struct ph_export *e, ph_key id);
  char why[600];
} ph_export;
/* Writes the children of a hub that has just read its stores, and has had no turn, to a database
 * that lacks them. PH_ECONFLICT, before any write: the stores are not the whole hub, and `why`
 * explains. */
[[nodiscard]] int ph_hub_export(struct ph_hub *h, ph_export *to);

#endif
