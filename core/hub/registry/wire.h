/* Messages between hubs: [type, hub id, fields ...]. A receiver ignores trailing fields that it
 * does not know, so messages gain fields at their end.
 *
 * Rows about many children travel in one message, with tables of the nodes and specs that they
 * name, so that a bulk operation carries each once:
 *
 *   [type, hub id, [name, incarnation ...], [spec ...], unused, bin(rows), bin(more),
 *    [places of durable specs ...]]
 *
 * The fields of a row stand bare in `rows`, one row after the other. A field that rows gain goes
 * into `more`, which nodes that do not know it skip: an array of such fields a row, in the order of
 * the rows, and none after the last row that has any. A node passes rows on without what it did not
 * understand, so a missing field means "not known", never "none".
 *
 * Storages hold some of these messages, for any number of releases: see storage/records.c.
 *
 * wire.c: the messages with rows, and their tables. rows.c: each kind of row, written and read. */
#ifndef PH_HUB_WIRE_H
#define PH_HUB_WIRE_H

#include "hub/registry/registry.h"

enum {
  PH_H_HELLO = 64, /* two that are unused, started, answer wanted, strategies, since when it counts
                      as running, its age in ms, leaving */
  PH_H_NOHUB = 65, /* may have the fields of BYE */
  PH_H_FACTS = 66, /* rows */
  PH_H_CHANGES = 67, /* rows */
  PH_H_VIEW = 68,   /* view hash, leaving, whose strategies apply, ph_member.partitions, how many ms
                        nodes that it has lost may have leases from it, ph_member.drains;
                        the fields of members/company.h; ph_member.will_return, .refuses_returns
                        and .blockage */
  PH_H_SNAP = 69,   /* a snapshot of the sender's facts: begin (true) or end (false), registry
                       empty */
  PH_H_ACKREQ = 70, /* flush, it is to be on disk */
  PH_H_ACK = 71,    /* flush, nobody has read it, ph__w_disk or nil: it is not on disk yet */
  PH_H_START = 72,  /* rows, to an arbiter */
  PH_H_STOP = 73,   /* rows, to an arbiter */
  PH_H_RESULT = 74, /* rows, to a requester */
  PH_H_DIGEST = 75, /* top digest, answer wanted, top digest of ended numbers */
  PH_H_BUCKETS = 76,  /* bin(digests), answer wanted, round; version, clock and hash of the list of
                         static children; bin(digests of ended numbers) */
  PH_H_SYNCED = 77,   /* round, asks: all rows asked for by that BUCKETS were sent; if it asks, one
                         of its own follows */
  PH_H_READY = 78,    /* the sender has everything of everyone it knows */
  PH_H_ASK = 79,      /* child id, number of the question: to its arbiter */
  PH_H_ASKED = 80,    /* child id, ms since the last one was stopped (0: not); what the arbiter knew
                         came before */
  PH_H_BYE = 81,      /* the hub has left; ph_life.handed_on, ph_member.will_return */
  PH_H_SETTLED = 82,  /* rows: starts answered `started`, so their failures wait in backoff */
  PH_H_UNSURE = 83,   /* rows: are these starts settled? */
  PH_H_MAIL = 84,     /* rows: messages to children, kept by the receiver until these run */
  PH_H_SURVEY = 85,   /* token */
  PH_H_SURVEYED = 86, /* token: all that the sender had to tell came before */
  /* 87 was used */
  PH_H_ABLE = 88,     /* module, function, what the sender lacks of them: 0 or the error's number;
                         that of `again`: it has forgotten */
  PH_H_ABLE_ASK = 89, /* module, function, child id: asks for that */
  PH_H_PASSED = 90,   /* rows, as in FACTS: children that the sender could not start */
  PH_H_PERMIT = 91,   /* rows: the receiver may start these children */
  PH_H_PERMIT_BACK = 92, /* the same rows, to the arbiter */
  PH_H_LIST = 93,    /* version, clock, hash, count: a list of static children, whose rows follow */
  PH_H_STATICS = 94, /* rows */
  PH_H_MOVE = 95,    /* rows: what the two places of a child that moves tell each other */
  PH_H_ENDED = 96,   /* ended numbers: see sync/ended.c */
  PH_H_STRATEGY = 97, /* name of a strategy, and what it tells its like */
  PH_H_RELAYED = 98,  /* writer, number, recipients, names of the first and the last node that the
                         receiver is to tell, bin(CHANGES) */
  PH_H_TOLD = 99,     /* number: such changes of the sender's come before what follows */
  PH_H_WANT = 100,    /* number: they have not come */
  PH_H_SYNC = 101,    /* a value: what a synchronisation strategy of the host's tells its like */
  PH_H_WHY = 102,     /* child id: to the node where it waits after a failure */
  PH_H_BECAUSE = 103, /* child id, the reason for that */
  PH_H_SEAL = 104,    /* the asker's seals: see standby.h */
  PH_H_SEALED = 105,  /* the answerer's seals, the asker's when it asked */
  PH_H_WAITS = 106,   /* a number: an observer does, and a member stands still */
  PH_H_STATE = 107,   /* only in storages of format 1: see durable/store/format_1.c */
  PH_H_PIN = 108,     /* see `order` in children/pin.c */
  PH_H_PINNED = 109,  /* token, 0 or the error's number, bin(reason): it runs there, or cannot */
  PH_H_INQUIRY =
      110, /* name, incarnation and seals of a node that stands still: what does it run? */
  PH_H_HEARSAY = 111,  /* the same; started, since, leaving, partitions, drains, ms of leases,
                         bin(strategies), as in its HELLO and VIEW; rows, as in its FACTS */
  PH_H_REGISTER = 112, /* rows: see ph_register_row */
  PH_H_STATUS = 113,   /* see durable/membership/status.c; also the last field of HELLO */
  PH_H_BALLOT = 114,   /* see durable/membership/roster.c */
  PH_H_VOTE = 115,
  PH_H_PULL = 116, /* see durable/membership/transfer.c */
  PH_H_PULLED = 117,
  PH_H_REMOVE = 118,  /* rows: see requests/remove.c */
  PH_H_WAKE = 119,    /* child id: to the node where it sleeps or is queued */
  PH_H_LISTING = 120, /* see requests/publish.h */
  PH_H_LISTED = 121,
  PH_H_UPTIME = 124,     /* see view/probe.c */
  PH_H_SESSION = 125,    /* see durable/database/watch.c */
  PH_H_RANGES_SENT = 126 /* after all ENDED that answer a BUCKETS: see sync/early.c */
};

/* ---- wire.c */

enum { PH_BATCH_BYTES = 48 * 1024, PH_BATCH_SPECS = 4 };

typedef struct ph_batch { /* a message with rows under construction */
  uint64_t type;
  uint32_t rows, more_rows; /* how many; how many have an array in `more` */
  ph_buf body, more;
  ph_buf node_ids;       /* uint32_t */
  ph_buf specs, durable; /* durable: the places of those that are, packed */
  uint32_t node_count, spec_count, durable_count;
  ph_spec *recent[PH_BATCH_SPECS]; /* the specs last put in, and where */
  uint32_t recent_at[PH_BATCH_SPECS];
} ph_batch;

void ph__head(ph_hub *h, ph_buf *b, uint64_t type, uint32_t fields); /* fields after the hub id */
/* the batch behind *slot, made if need be; NULL: no memory (ph__oom mends what is lost) */
ph_batch *ph__batch(ph_hub *h, ph_batch **slot, uint64_t type);
void ph__batch_reset(ph_hub *h, ph_batch *b);
void ph__batch_free(ph_hub *h, ph_batch *b); /* NULL allowed */
size_t ph__batch_size(const ph_batch *b);
[[nodiscard]] int ph__batch_pack(ph_hub *h, ph_batch *b, ph_buf *out);
void ph__w_batch(ph_hub *h, const ph_batch *b, ph_buf *out);    /* appends that message */
uint32_t ph__batch_node(ph_batch *b, uint32_t node);            /* its place in the table */
uint32_t ph__batch_spec(ph_hub *h, ph_batch *b, ph_spec *spec); /* likewise */
/* Begins the fields of the row last written that stand in `more`: write so many into the buffer. */
ph_buf *ph__batch_more(ph_batch *b, uint32_t fields);

typedef struct ph_rows { /* a received message with rows */
  uint32_t node_count, spec_count;
  uint32_t *nodes;
  ph_spec **specs;
  ph_reader r, more;    /* at the next row, and at its fields in `more` */
  uint32_t more_fields; /* how many of these are left: count down as they are read */
} ph_rows;

[[nodiscard]] int ph__rows_read(ph_hub *h, ph_reader *r, ph_rows *out);
[[nodiscard]] int ph__rows_next(ph_rows *in); /* 1: there is a row; 0: none is left; or an error */
void ph__rows_free(ph_hub *h, ph_rows *in);

/* ---- rows.c: PH_EMALFORMED, PH_ENOMEM; ids and bytes that were read stand in the message */

typedef struct ph_request { /* a row of START or STOP, at the arbiter of its id */
  ph_op_kind kind;
  bool proposal; /* a static child's start */
  ph_number num;
  const char *id;
  size_t id_len;
  ph_spec *spec;
  ph_bytes *meta;
  uint64_t clock; /* a stop ends no younger start */
  ph_member *from;
} ph_request;

enum {                     /* answers to a stop that the arbiter has not carried out */
       PH_MET_YOUNGER = 1, /* a start is younger than the stop; `clock` is that start's */
       PH_NEEDS_TOMBSTONE  /* the child has a register: see requests/remove.c */
};

typedef struct ph_answer { /* a row of RESULT */
  uint64_t counter, clock;
  int64_t code; /* 0: a stop is done; < 0: an error; else see above */
  bool failed;  /* the start function failed (the holder waits for the requester's word) */
  const char *id;
  size_t id_len;
  ph_pid pid;
  ph_nodeent *where, *from;
  const uint8_t *reason; /* a packed value or NULL */
  size_t reason_len;
} ph_answer;

typedef struct ph_letter { /* a row of MAIL */
  const char *id;
  size_t id_len;
  uint64_t kind; /* ph_msg_kind */
  const uint8_t *value;
  size_t len;
  ph_spec *spec;  /* how to start the child, if the message needs it; else NULL */
  ph_bytes *meta; /* likewise */
  uint64_t start; /* without a spec: see ph_mail */
} ph_letter;

typedef struct ph_moving { /* a row of MOVE */
  uint64_t word;           /* ph_move_word */
  const char *id;
  size_t id_len;
  ph_number num;        /* of the child's start */
  uint64_t number;      /* of the move, by the old place */
  uint64_t data_wait;   /* ms that the new instance has to take its state in */
  bool confirm;         /* it is to confirm that */
  bool hands;           /* BEGIN: a state will follow; true if the old place does not say */
  bool stands_by;       /* the sender is a standby */
  uint64_t since;       /* STATE: see ph_fact */
  const uint8_t *value; /* a packed state or reason; NULL: none */
  size_t len;
  const uint8_t *timers; /* what goes with a state, another value; NULL: none */
  size_t timers_len;
} ph_moving;

void ph__w_bytes(ph_buf *b, const void *p, size_t n); /* p is NULL: nil */

void ph__w_number(ph_batch *b, ph_number num);
[[nodiscard]] int ph__r_number(ph_rows *in, ph_number *out);
[[nodiscard]] int ph__r_spec(ph_rows *in, ph_spec **out);              /* borrowed */
[[nodiscard]] int ph__r_meta(ph_hub *h, ph_reader *r, ph_bytes **out); /* with a reference */

void ph__w_fact(ph_batch *b, const ph_fact *f);
void ph__w_fact_with(ph_batch *b, const ph_fact *f, ph_testimony testimony, bool is_crashing);
ph_testimony ph__r_testimony(ph_rows *in); /* after ph__r_fact */
bool ph__r_is_crashing(ph_rows *in);       /* the same */
[[nodiscard]] int ph__r_fact(ph_rows *in, const char **id, size_t *n, ph_fact *out);

void ph__w_row(ph_hub *h, ph_batch *b, const ph_row *r, bool live); /* with all tombstones */
/* The live starts, and the last ones that have ended. The receiver may have missed such an end, and
 * would take that start for a rival of its successor. */
void ph__w_starts(ph_hub *h, ph_batch *b, const ph_row *r);
/* A row with that number alone. `is_durable`: the start is known to have had a durable spec. */
void ph__w_ended(ph_batch *b, const ph_row *r, ph_number num, bool is_durable);
/* A row of CHANGES: its id, a count and so many intents, a count and so many ended numbers, and
 * whether it is a static child that was stopped. */
[[nodiscard]] int ph__r_id(ph_rows *in, const char **id, size_t *n);
[[nodiscard]] int ph__r_intent(ph_hub *h, ph_rows *in, ph_intent *out); /* with a ref. on meta */
[[nodiscard]] int ph__r_ended(ph_rows *in, ph_number *num, uint64_t *cause);
[[nodiscard]] int ph__r_stopped(ph_rows *in, ph_stopped *out); /* 1: there was one; 0: none */

void ph__w_request(ph_hub *h, ph_batch *b, const ph_request *q);
[[nodiscard]] int ph__r_request(ph_hub *h, ph_rows *in, ph_request *out); /* likewise */
void ph__w_answer(ph_hub *h, ph_batch *b, const ph_answer *a);
[[nodiscard]] int ph__r_answer(ph_hub *h, ph_rows *in, ph_answer *out);
void ph__w_numbered(ph_batch *b, const ph_row *r, ph_number num); /* SETTLED, UNSURE */
[[nodiscard]] int ph__r_numbered(ph_rows *in, const char **id, size_t *n, ph_number *num);
struct ph_static;
void ph__w_static(ph_hub *h, ph_batch *b, const struct ph_static *x);
[[nodiscard]] int ph__r_static(ph_hub *h, ph_rows *in, const char **id, size_t *n, ph_spec **spec,
                               ph_bytes **meta); /* with a reference on meta */
struct ph_permit;
void ph__w_permit(ph_batch *b, const struct ph_permit *p);
[[nodiscard]] int ph__r_permit(ph_rows *in, const char **id, size_t *n, struct ph_permit *out);
void ph__w_letter(ph_hub *h, ph_batch *b, const ph_letter *x);
[[nodiscard]] int ph__r_letter(ph_hub *h, ph_rows *in, ph_letter *out); /* owns out->meta */
void ph__w_moving(ph_batch *b, const ph_moving *x);
[[nodiscard]] int ph__r_moving(ph_rows *in, ph_moving *out);

#endif
