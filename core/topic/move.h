/* Subscriptions that move to another process, which then gets each message once and in order.
 *
 * 1. The source packs its subscriptions. A *relay* on its node takes a copy of its unread messages,
 *    and collects all that follow. The relay subscribes with a hidden pid and outlives the source.
 * 2. The target subscribes, discards what it has received, and sends REQUEST to every node.
 * 3. Each node, once it knows these subscriptions, puts a MARK into its message streams to both.
 *    What it published before the mark is the relay's to collect, the rest goes to the target.
 * 4. With all marks the relay sends its EVENTs and END. The target gets them first, and then what
 *    has arrived for it meanwhile.
 *
 * A process that saves its state names its relay in each save, and the relay starts when it ends.
 *
 * A relay lives as long as the state that names it may be installed (ph_relay_owners). A target
 * that is not complete yet can *feed* other relays, which get what it gets, and end only after it:
 *
 * - A process moves on before step 4. Its target feeds its new relay.
 * - The state waits on another node, and the relay's node leaves. A target without a process feeds
 *   a new relay on the state's node, and the state then names that one.
 *
 * When the relay is gone or a step times out, the target gets a `topic_missed` with the count 1, as
 * the true number is unknown. Presence events do not move. */
#ifndef PH_TOPIC_MOVE_H
#define PH_TOPIC_MOVE_H

#include "topic/internal.h"

/* Local nodes use the same messages without packing them. */
typedef enum { PH__MOVE_REQUEST, PH__MOVE_MARK, PH__MOVE_EVENT, PH__MOVE_END } ph__transfer_kind;

typedef struct ph__transfer_message {
  ph__transfer_kind kind;
  ph_pid relay, target;
  /* REQUEST: the marks to expect. EVENT: missed messages, 0 with a value. END: the EVENTs sent. */
  uint64_t count;
  uint64_t changes; /* REQUEST: the number of the change that completes the subscriptions */
  bool complete;    /* END: the relay has had all marks */
  const char *name; /* EVENT: the topic, and the published value */
  const uint8_t *value;
  size_t name_len, len;
} ph__transfer_message;

/* One end of a move: the relay, or the target while it waits for the relay. */
typedef struct ph__transfer {
  ph_list all; /* in ph_topics.transfers */
  ph_topics *ts;
  bool is_relay;
  ph_pid key; /* in ph_topics.transfer_index: `relay` at the relay, `target` at the target */
  ph_pid relay, target; /* at the relay, target is 0 until the REQUEST */
  ph_timer timeout;
  uint64_t expected_until;     /* relay: a leaving node waits that long for the REQUEST, ns */
  ph_bytes *owner;             /* relay: see ph_relay_owners; may be NULL */
  struct ph__transfer *feeder; /* relay: the target that feeds it; NULL: none does */
  ph_list fed;                 /* relay: in the feeder's list; target: the relays that it feeds */
  ph_list subscriptions;       /* ph__moving.list */
  ph_list held;                /* ph__held.list */
  /* Nodes whose messages belong to the other end. The relay adds a node at its mark, and the target
   * removes it. */
  uint32_t *skipped;
  size_t skipped_count;
  uint64_t count; /* relay: the marks to expect, 0 until the REQUEST; target: the EVENTs received */
  bool ended;     /* target: END has arrived */
  bool uncertain; /* messages may be missing that nobody has counted */
} ph__transfer;

typedef struct ph__moving { /* a subscription in a transfer */
  ph_list list;
  ph__transfer *transfer;
  ph__own *own; /* NULL: unsubscribed meanwhile */
  struct ph__moving
      *onward;        /* in a feeder: the relay's entry for `own`; NULL: `own` has a process */
  size_t held, bytes; /* bounded like a mailbox */
  uint64_t missed;    /* behind the held messages, for which there was no room */
} ph__moving;

typedef struct ph__held {
  ph_list list;
  ph__moving *subscription;
  ph_bytes *event; /* NULL: so many were missed: */
  uint64_t missed;
} ph__held;

/* transfer.c: what both ends share */
ph__transfer *ph__transfer_new(ph_topics *ts, ph_pid key, void (*timeout)(ph_timer *), uint64_t ms);
bool ph__transfer_skips(const ph__transfer *x, uint32_t node);
ph__transfer *ph__transfer_find(const ph_topics *ts, ph_pid key);
bool ph__transfer_add(ph__transfer *x, ph__own *o);       /* false: no memory */
bool ph__transfer_skip(ph__transfer *x, uint32_t node);   /* false: no memory */
void ph__transfer_unskip(ph__transfer *x, uint32_t node); /* harmless if it is not skipped */
void ph__transfer_catch_up(ph__transfer *x); /* with deferred events, before `skipped` changes */
void ph__transfer_hold(ph__moving *s, ph_bytes *event, uint64_t missed);
void ph__transfer_free(ph__transfer *x); /* the hidden subscriptions of a relay end with it */

/* marks.c: the messages, and the part that every node plays */
int ph__transfer_send(ph_topics *ts, uint32_t node, const ph__transfer_message *m) PH_MUST_CHECK;

/* packed.c: the subscriptions in a state */
typedef struct ph__packed {
  ph_pid relay;
  const uint8_t *relay_at, *relay_end; /* its bytes in the state */
  uint32_t count;                      /* of subscriptions that are still to be read */
  ph_reader in;
} ph__packed;
void ph__pack(ph_topics *ts, const ph_proc *p, ph_pid relay, ph_buf *out);
/* PH_ENOTFOUND: the state has no subscriptions */
int ph__packed_open(ph_topics *ts, const uint8_t *state, size_t n, ph__packed *out) PH_MUST_CHECK;
int ph__packed_next(ph__packed *from, const char **name, size_t *n,
                    ph_topic_options *options) PH_MUST_CHECK;

/* relay.c */
void ph__relay_check(ph__transfer *x); /* finishes and frees x if it has all its messages */
void ph__relay_request(ph_topics *ts, const ph__transfer_message *m);
void ph__relay_mark(ph_topics *ts, uint32_t from, const ph__transfer_message *m);

/* target.c */
void ph__target_receive(ph_topics *ts, uint32_t from, const ph__transfer_message *m);
void ph__target_finish(ph__transfer *x); /* delivers what is held, and frees x */
ph__transfer *ph__target_begin(ph_topics *ts, ph_pid target, ph_pid relay); /* NULL: no memory */
bool ph__target_request(ph__transfer *x); /* false: the relay is unreachable, or no memory */
/* x feeds the relay, for the topics of x, or for all if x has no process. False: no memory. */
bool ph__target_feed(ph__transfer *x, ph__transfer *relay);

#endif
