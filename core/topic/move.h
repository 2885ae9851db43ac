/* Subscriptions that move to another process, which then gets each message once and in order.
 *
 * 1. The source packs its subscriptions. A *relay* on its node takes a copy of its unread messages,
 *    and collects all that follow. The relay subscribes with a hidden pid and outlives the source.
 * 2. The target subscribes, discards what it has received, and sends REQUEST to the relay, with the
 *    nodes that it is connected to.
 * 3. The relay adds the nodes that it is connected to, and replies with this list of PUBLISHERS.
 * 4. The target sends REQUEST to each of them, as soon as it is connected to that node.
 * 5. Each of them, once it knows these subscriptions, puts a MARK into its message streams to both.
 * 6. With all marks the relay sends its EVENTs and END. The target gets them first, and then what
 *    has arrived for it meanwhile.
 *
 * The rule: the relay delivers what a listed node has published before its mark, and the target
 * delivers everything else. So a node that connects after the first REQUEST, or restarts, is the
 * target's alone. A node that leaves without a mark is the relay's alone.
 *
 * If a mark or the list is missing, the move ends with a gap. The relay drops the messages that may
 * follow a lost mark. The target goes on *skipping* the messages of each node whose mark it lacks,
 * because the relay may have delivered them, and asks that node for a mark of its own.
 *
 * A process that saves its state names its relay in each save, and the relay starts when it ends.
 *
 * A relay lives as long as the state that names it may be installed (ph_relay_owners). A target
 * that is not complete yet can *feed* other relays, which get what it gets, and end only after it:
 *
 * - A process moves on before step 6. Its target feeds its new relay.
 * - The state waits on another node, and the relay's node leaves. A target without a process feeds
 *   a new relay on the state's node, and the state then names that one.
 *
 * Such a relay delays its reply in step 3 until its feeder has ended, so that no mark overtakes an
 * earlier one.
 *
 * When the relay is gone or a step times out, the target gets a `topic_missed` with the count 1, as
 * the true number is unknown. After the loss of a saver's node, that notice waits for the marks of
 * all connected nodes. Presence events do not move. */
#ifndef PH_TOPIC_MOVE_H
#define PH_TOPIC_MOVE_H

#include "topic/internal.h"

/* Local nodes use the same messages without packing them. */
typedef enum {
  PH__MOVE_REQUEST,
  PH__MOVE_MARK,
  PH__MOVE_EVENT,
  PH__MOVE_END,
  PH__MOVE_PUBLISHERS
} ph__transfer_kind;

typedef struct ph__transfer_message {
  ph__transfer_kind kind;
  ph_pid relay, target;
  /* EVENT: missed messages, 0 with a value. END: the EVENTs sent. */
  uint64_t count;
  uint64_t changes;     /* REQUEST: the number of the change that completes the subscriptions */
  bool complete;        /* END: the relay has had all marks */
  const char *name;     /* EVENT: the topic, and the published value */
  const uint8_t *value; /* also the list in PUBLISHERS, and in the REQUEST to the relay */
  size_t name_len, len;
} ph__transfer_message;

/* What one end of a move knows of a publishing node. */
typedef enum {
  PH__UNLISTED,
  PH__UNASKED, /* target: no REQUEST was sent to it yet. Relay: it is not in the target's list */
  PH__ASKED,
  PH__RESUMED, /* asked, but a session has ended since, so the mark may be lost */
  PH__MARKED,
  PH__LEFT /* it has left gracefully, and all its messages have arrived */
} ph__mark_state;

typedef struct ph__publisher {
  uint32_t node;
  ph__mark_state state;
} ph__publisher;

typedef enum {
  PH__IDLE,      /* before step 2 */
  PH__REQUESTED, /* before PUBLISHERS */
  PH__LISTED,
  PH__SKIPPING /* target: the move has ended with a gap, and marks are still missing */
} ph__transfer_phase;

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
  ph__transfer_phase phase;
  ph__publisher *publishers; /* sorted by node */
  size_t publisher_count;
  uint64_t changes;  /* of the REQUEST */
  uint64_t deadline; /* target: when it stops waiting for late marks or connections, ns */
  uint64_t count;    /* target: the EVENTs received */
  bool ended;        /* target: END has arrived */
  bool lacks_list;   /* `publishers` may lack a node whose messages the relay has */
  bool uncertain;    /* messages may be missing that nobody has counted */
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
  uint32_t from; /* the publishing node; PH_SELF also if that is unknown */
} ph__held;

/* transfer.c: what both ends share */
ph__transfer *ph__transfer_new(ph_topics *ts, ph_pid key, void (*timeout)(ph_timer *), uint64_t ms);
ph__transfer *ph__transfer_find(const ph_topics *ts, ph_pid key);
bool ph__transfer_add(ph__transfer *x, ph__own *o); /* false: no memory */
ph__mark_state ph__publisher_state(const ph__transfer *x, uint32_t node);
bool ph__publisher_set(ph__transfer *x, uint32_t node, ph__mark_state state); /* false: no memory */
size_t ph__publishers_in(const ph__transfer *x, ph__mark_state state);
bool ph__is_awaited(ph__mark_state state);   /* the node is listed, and its mark is outstanding */
void ph__transfer_catch_up(ph__transfer *x); /* with deferred events */
void ph__transfer_hold(ph__moving *s, uint32_t from, ph_bytes *event, uint64_t missed);
void ph__transfer_drop(ph__transfer *x, uint32_t from); /* the held messages of that node */
void ph__transfer_free(ph__transfer *x); /* the hidden subscriptions of a relay end with it */

/* marks.c: the messages, and the part that every node plays */
[[nodiscard]] int ph__transfer_send(ph_topics *ts, uint32_t node, const ph__transfer_message *m);
void ph__marks_queue(ph_topics *ts, const ph__transfer_message *request); /* this node's marks */
/* Sends a message of that kind with the publishers of x to the other end. */
[[nodiscard]] int ph__list_send(const ph__transfer *x, ph__transfer_kind kind);
/* Calls `add` for each node of the list. False: the list is malformed, or `add` has failed. */
bool ph__list_read(ph__transfer *x, const ph__transfer_message *m,
                   bool (*add)(ph__transfer *x, uint32_t node));

/* packed.c: the subscriptions in a state */
typedef struct ph__packed {
  ph_pid relay;
  const uint8_t *relay_at, *relay_end; /* its bytes in the state */
  uint32_t count;                      /* of subscriptions that are still to be read */
  ph_reader in;
} ph__packed;
void ph__pack(ph_topics *ts, const ph_proc *p, ph_pid relay, ph_buf *out);
/* PH_ENOTFOUND: the state has no subscriptions */
[[nodiscard]] int ph__packed_open(ph_topics *ts, const uint8_t *state, size_t n, ph__packed *out);
[[nodiscard]] int ph__packed_next(ph__packed *from, const char **name, size_t *n,
                                  ph_topic_options *options);

/* relay.c */
void ph__relay_check(ph__transfer *x); /* takes the next step that is due, and may free x */
bool ph__relay_is_complete(const ph__transfer *x);
bool ph__is_relay_of_save(ph_pid relay); /* and not of a handed-over state */
/* Lists a node whose messages may have reached x through its feeder. */
void ph__relay_include(ph__transfer *x, uint32_t node, ph__mark_state state);
void ph__relay_request(ph_topics *ts, const ph__transfer_message *m);
void ph__relay_mark(ph_topics *ts, uint32_t from, const ph__transfer_message *m);

/* target.c */
void ph__target_receive(ph_topics *ts, uint32_t from, const ph__transfer_message *m);
void ph__target_ask(ph__transfer *x, uint32_t node); /* for its marks, if that is due */
bool ph__target_is_complete(const ph__transfer *x);
void ph__target_finish(ph__transfer *x); /* delivers what is held, and may free x */
/* While the target skips: delivers or drops an event. */
void ph__target_filter(const ph__moving *s, uint32_t from, ph_bytes *event, uint64_t missed);
ph__transfer *ph__target_begin(ph_topics *ts, ph_pid target, ph_pid relay); /* NULL: no memory */
bool ph__target_request(ph__transfer *x); /* false: the relay is unreachable, or no memory */
/* x feeds the relay, for the topics of x, or for all if x has no process. False: no memory. */
bool ph__target_feed(ph__transfer *x, ph__transfer *relay);

#endif
