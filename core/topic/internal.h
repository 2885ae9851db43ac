/* What the files of this folder share.
 *
 *   topic.c    topics, and who subscribes on this node
 *   events.c   events as packed values
 *   deliver.c  events on their way to the subscribers of this node
 *   tell.c     what other nodes are told: who subscribes here, and messages for their subscribers
 *   hear.c     what they tell
 *   early.c    messages for nodes that have just come
 *   gaps.c     which of those nodes may have missed earlier messages
 *   move.h     subscriptions that move to another process: relay.c, target.c, marks.c, transfer.c,
 *              packed.c
 *
 * A node asks each other one for its subscribers, in a *session*: TOPIC_HEARD has the session's
 * number, and how much was heard of that node before. The other one goes on from there, and labels
 * all that it sends with the session. When the link was made again a new session begins, and what
 * is still on its way from an old one is ignored. So within a session nothing is lost, and both
 * ends know exactly what was lost before. The same message, with the number of the session under
 * way, acknowledges. */
#ifndef PH_TOPIC_INTERNAL_H
#define PH_TOPIC_INTERNAL_H

#include "topic/topic.h"

enum {
  PH__UNREAD_BYTES = 1024 * 1024, /* in the mailbox of a subscriber that takes no more */
  PH__HIDDEN_SERIALS = 1 << 30
};

/* Relays subscribe with the highest serials. Programs never see these subscribers. */
static inline bool ph__is_hidden(ph_pid pid) {
  return ph_id_serial(pid) > PH_SERIAL_MASK - PH__HIDDEN_SERIALS;
}

typedef struct ph__topic {
  ph_topics *ts;
  ph_bytes *name;
  size_t uses;    /* subscribers, crowds, events ... that refer to it. The last one frees it. */
  ph_list own;    /* ph__member.at: subscribers of this node, those with `presence` first */
  ph_list crowds; /* ph__crowd.topic: those of other nodes */
  size_t own_count;
  /* Events that wait, as there are too many subscribers to give each to all of them at once. */
  ph_list busy;       /* in ph_topics.busy while there are any */
  ph_list events;     /* ph__event.list */
  size_t event_count; /* and their bytes: */
  size_t event_bytes;
  ph_list *next;      /* in `own`: who gets the first event next; NULL: nobody has it yet */
  uint64_t missed[2]; /* events that there was no memory for: of messages, of presence */
} ph__topic;

/* What ph_topics.members has, by these two. */
typedef struct ph__key {
  ph__topic *topic;
  ph_pid pid; /* of a crowd: with serial 0 */
} ph__key;

typedef struct ph__member { /* a subscriber; one of another node is no more than this */
  ph__key key;
  ph_list at;     /* in ph__topic.own or ph__crowd.members; one that has left: in ph_topics.ended */
  ph_bytes *info; /* NULL: `true` */
} ph__member;

typedef struct ph__entry { /* in ph_topics.log */
  ph_list list;
  uint64_t number; /* 0: the place of a peer */
} ph__entry;

typedef struct ph__own { /* a subscriber of this node */
  ph__member m;
  ph__entry log;
  ph_proc *proc;             /* NULL: it has left, or is hidden */
  struct ph__moving *moving; /* takes its messages during a move; else NULL */
  ph_end_hook end;
  ph_bytes *missed;   /* the notice of the current gap; it grows while it is unread */
  uint64_t untold;    /* missed as well, but there was no memory to say so */
  uint64_t had;       /* number of the last event that it was given, or that came before it */
  uint64_t behind_at; /* ph_proc.busy when its unread messages last passed a mark */
  size_t limit;
  size_t byte_limit; /* of the mailbox of `proc` */
  bool presence, initial, left;
  bool is_saved;      /* the last save has it, and none of that save's subscriptions has ended */
  bool is_superseded; /* only an entry of the log, with a former info of a subscriber */
} ph__own;

typedef struct ph__peer { /* another node */
  ph_list all;            /* in ph_topics.peers */
  ph_topics *ts;
  ph_nodeent *node;

  /* hear.c: what it tells */
  uint64_t asked;    /* the session that it was asked for last */
  uint64_t heard;    /* its changes up to this number, */
  uint64_t messages; /* and so many messages */
  uint64_t since;    /* messages since it was last told how many */
  bool asks, acks;   /* a TOPIC_HEARD is due: of a new session, or of this one */
  bool forgets;      /* its subscribers are being removed, some at a time */
  bool told_all;     /* it has said who subscribes there */
  ph_list crowds;    /* ph__crowd.peer_list */

  /* tell.c: what it is told */
  uint64_t session;  /* 0: it has not asked yet */
  uint64_t told;     /* changes up to this number, */
  uint64_t acked;    /* of which it has confirmed so many */
  uint64_t gap_ends; /* when it has confirmed this change, all subscribers get a notice; 0: never */
  ph__entry place;   /* in ph_topics.log, behind the last one that it was told */
  int frames;        /* sent since it had confirmed all */
  bool answers;      /* it waits for a first answer, even if there is nothing to tell */
  bool synced;       /* it was sent the whole log once in this session */
  ph_list sent;      /* ph__sent.list: messages that it has yet to confirm */
  size_t sent_count;
  uint64_t confirmed; /* those before them */
  bool is_new;        /* see early.c. Messages after this number are for it: */
  uint64_t early;
  ph_list dropped; /* early.c: counts by topic of messages that were not kept for it */
  size_t dropped_count;
  bool uncounted; /* its subscribers were unknown for a time, or a count had no room */
  ph_list owed;   /* ph__crowd.owed */
} ph__peer;

typedef struct ph__crowd { /* the subscribers of a topic on another node */
  ph__key key;
  ph__peer *peer;
  ph_list topic, peer_list;
  ph_list members; /* ph__member.at */
  uint64_t missed; /* messages that did not reach them, which they have yet to hear of */
  uint64_t merged; /* likewise: changes of presence that the log had no room for */
  ph_list owed;    /* in ph__peer.owed while there are any */
} ph__crowd;

/* topic.c */
ph__topic *ph__topic_get(ph_topics *ts, const char *name,
                         size_t n); /* a use more; NULL: no memory */
ph__topic *ph__topic_find(const ph_topics *ts, const char *name, size_t n);
void ph__topic_put(ph_topics *ts, ph__topic *t); /* a use less */
void *ph__member_find(const ph_topics *ts, const ph__topic *t, ph_pid pid);
[[nodiscard]] int ph__member_add(ph_topics *ts, ph__key *k);
void ph__member_remove(ph_topics *ts, ph__key *k);
bool ph__same_info(const ph_bytes *a, const ph_bytes *b);
void ph__own_free(ph_topics *ts, ph__own *o);
ph__own *ph__subscribe_hidden(ph__topic *t, ph_pid pid, size_t limit); /* NULL: no memory */
void ph__own_leave(ph__own *o);
ph__own *ph__next_subscription(const ph_proc *p,
                               const ph__own *last); /* NULL: the first, or none */
void ph__topics_kick(ph_topics *ts);                 /* a turn is due */
void ph__topics_retry(ph_topics *ts);                /* later: there is no memory now */

/* deliver.c: where there is no memory for an event, its subscribers have missed it */
/* from: the index of the publishing node */
void ph__post_message(ph__topic *t, uint32_t from, const void *value, size_t n);
void ph__post_missed(ph__topic *t, uint32_t from, uint64_t count);
void ph__post_missed_presence(ph__topic *t, uint64_t count); /* to those with `presence` */
/* Puts an event into the mailbox. Without an event, or without room, `missed` are reported. */
void ph__deliver_event(ph__own *o, ph_bytes *event, uint64_t missed, ph_ref ref);
/* "topic_joined" or "topic_left" */
void ph__post_presence(ph__topic *t, const char *what, const ph__member *m);
void ph__catch_up(ph__own *o); /* is given the events that wait, before it changes its place */
void ph__deliver_turn(ph_topics *ts);
void ph__drop_events(ph__topic *t); /* those that wait; may free it */

/* events.c: events as packed values. Those that return one return NULL for lack of memory. */
ph_bytes *ph__message_event(const ph__topic *t, const void *value, size_t n);
ph_bytes *ph__presence_event(const ph__topic *t, const char *what, const ph__member *m);
ph_bytes *ph__missed_event(const ph__topic *t);
void ph__missed_add(ph_bytes *event, uint64_t n);
typedef struct ph__parsed { /* a "topic" or "topic_missed" event */
  const char *name;
  const uint8_t *value; /* NULL: "topic_missed" */
  size_t name_len, len;
  uint64_t missed;  /* the messages that the event stands for */
  ph__topic *topic; /* set by ph__parse_message */
} ph__parsed;
bool ph__parse_event(const ph_bytes *event, ph__parsed *out);
/* False for any other message, and for a topic that has ended. */
bool ph__parse_message(const ph_topics *ts, const ph_msg *m, ph__parsed *out);

/* transfer.c and marks.c: see move.h */
void ph__moving_take(struct ph__moving *s, uint32_t from, ph_bytes *event, uint64_t missed);
void ph__moving_left(struct ph__moving *s);
void ph__transfers_free(ph_topics *ts);
void ph__transfers_note_session(const ph__peer *p); /* before this node asks for a new one */
void ph__transfers_note_leave(const ph__peer *p);
[[nodiscard]] int ph__hear_move(ph__peer *p, bool current_session, ph_reader *r);
[[nodiscard]] int ph__read_pid(ph_topics *ts, ph_reader *r, ph_pid *out);
void ph__marks_turn(ph_topics *ts);
void ph__marks_free(ph_topics *ts);

/* tell.c */
void ph__tell_joined(void *ts); /* sends new subscriptions now: ph_sys.before_send */
void ph__tell_missed(ph__crowd *c, uint64_t n);
void ph__tell_message(const ph__topic *t, const void *value, size_t n);
/* Call it before the info of o changes, or o leaves: other nodes are still told the present one. */
void ph__tell_supersede(ph_topics *ts, ph__own *o);
void ph__tell_left(ph_topics *ts, ph__own *o); /* frees it once all know that */
void ph__tell_turn(ph__peer *p);
/* it has heard so many of this node's changes and messages */
void ph__tell_from(ph__peer *p, uint64_t session, uint64_t changes, uint64_t messages);
void ph__tell_end(ph__peer *p); /* the node went down */
[[nodiscard]] int ph__peer_send(const ph__peer *p, const ph_buf *b);

/* to its subscribers, if it has any; packed */
void ph__tell_late(const ph__peer *p, const ph_bytes *name, const ph_bytes *value);

/* early.c */
void ph__early_begin(ph__peer *p);
void ph__early_keep(ph_topics *ts, const char *name, size_t n, const void *value, size_t len);
void ph__early_end(
    ph__peer *p); /* its subscribers are known, and it takes messages; or it has gone */

void ph__early_free(ph_topics *ts);

/* gaps.c */
void ph__gaps_suspect(ph_topics *ts); /* Unknown nodes may be running, until one is met. */
void ph__gaps_lose(ph_topics *ts, const ph_nodeent *node); /* It may still be running. */
void ph__gaps_meet(ph_topics *ts, const ph_nodeent *node);
bool ph__may_have_missed(const ph_topics *ts, const ph_nodeent *node);  /* at the first meeting */
bool ph__was_out_of_reach(const ph_topics *ts, const ph_nodeent *node); /* likewise */
/* All subscribers of this node may have missed messages of that one. */
void ph__gaps_report(ph_topics *ts, const ph_nodeent *node);
void ph__gaps_free(ph_topics *ts);

/* hear.c */
void ph__hear_turn(ph__peer *p); /* may free it */
void ph__peer_free(ph__peer *p); /* nobody is told of its subscribers' end */

#endif
