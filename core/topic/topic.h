/* Topics: a message to all processes that have subscribed to a name, on any node, and who they are.
 *
 * Each node owns the truth about its own subscribers and tells all others. So every node knows
 * them all: whom a message is for, and who came and went, is decided without asking. A node that
 * goes down takes its subscribers with it.
 *
 * Guarantees: the messages that one process publishes to a topic keep their order. Nobody waits for
 * a subscriber. One that does not read misses messages, and so does one behind a slow node or a
 * link that breaks; it is told how many, by a message that stands where the first of them would.
 * Another node knows of a subscription before it gets any later message from the subscriber's node.
 * Once nodes that see each other are quiet, all know the same subscribers. Nothing here scans the
 * subscribers of other topics.
 *
 * Left out on purpose: messages are not kept for those who subscribe later, nor counted for nodes
 * that are not in view. When such a node comes into view, its subscribers get a count of 1. So do
 * all subscribers of this node when it loses another one.
 *
 * Events are INFO messages to the subscriber, packed lists: "topic", name, message; "topic_missed",
 * name, count; and for those with `presence` "topic_joined" or "topic_left", name, pid and info of
 * another one. The first kind has a number in ph_msg.ref, the same for all its subscribers on this
 * node; the others have 0. */
#ifndef PH_TOPIC_TOPIC_H
#define PH_TOPIC_TOPIC_H

#include "proc/proc.h"

enum { PH_MAX_TOPIC = 255, PH_MAX_INFO = 64 * 1024, PH_TOPIC_LIMIT = 1000 };

struct ph_topics;

/* Tells how long a relay (move.h) is needed. An *owner* is a name that the instances of one process
 * share, such as a child id. */
typedef struct ph_relay_owners {
  ph_bytes *(*name)(const ph_proc *p); /* NULL: it has no owner, or there is no memory */
  /* True if an instance may still install the owner's last state. */
  bool (*awaits_instance)(struct ph_topics *ts, const ph_bytes *owner);
} ph_relay_owners;

typedef struct ph_topics {
  ph_sys *sys;
  ph_index names;   /* ph__topic by name */
  ph_index members; /* ph__member by topic and pid */
  ph_list peers;    /* ph__peer.all */
  ph_list busy;     /* ph__topic.busy: some of their events wait */
  ph_waiter turn;   /* for events that wait, and what other nodes are yet to be told */
  ph_timer retry;   /* always armed, so that it can be moved without memory */
  ph_buf buf;       /* kept for the next event or frame */
  /* Subscribers of this node in the order of their numbers, which grow with each change, and behind
   * them ends that some node has yet to hear of (`ended`, of ph__member.at). What a node was told
   * stands before its place here. */
  ph_list log; /* ph__entry.list */
  ph_list ended;
  size_t own_count, ended_count;
  size_t superseded_count, superseded_bytes; /* former infos in `ended`, which are no ends */
  uint64_t number;                           /* of the last change */
  uint64_t joined;                           /* of the last change that added a subscriber */
  uint64_t forgotten;                        /* no end up to this one is in the log any more */
  uint64_t sessions;                         /* see ph__peer.asked */
  bool may_be_cut_off; /* a lost node may have gone on publishing, and none has come since */

  /* gaps.c */
  bool has_published;     /* as a node, a message that was not kept for the nodes yet to come */
  bool is_leaving;        /* this node ends its links itself */
  bool has_missed_join;   /* a part of the `join` list has not answered in time */
  ph_list absent;         /* nodes that were lost, and may be running */
  uint64_t suspect_until; /* a node that is met before then may come from behind a partition, ns */

  /* early.c */
  bool is_joining;  /* all messages are kept, for the nodes that this one is about to meet */
  size_t newcomers; /* nodes that have yet to say who subscribes there */
  ph_list early;    /* messages for them */
  size_t early_count, early_bytes;
  uint64_t early_last; /* number of the last one */
  uint64_t events;     /* so many were there, see ph__own.had */
  bool ahead;          /* see ph_topics_ahead */

  /* move.h */
  ph_list transfers;             /* ph__transfer.all */
  ph_index transfer_index;       /* the same, by key */
  ph_list requests;              /* for marks that cannot be sent yet */
  uint64_t relays;               /* created so far */
  const ph_relay_owners *owners; /* NULL: no process has one */
} ph_topics;

typedef struct ph_topic_options {
  const void *info; /* a packed value of at most PH_MAX_INFO bytes; n 0: `true` */
  size_t n;
  size_t limit;  /* it misses messages while so many are unread in its mailbox */
  bool presence; /* it is told who comes and goes */
  bool initial;  /* made by the process's `init`, which its successor runs too */
} ph_topic_options;

[[nodiscard]] int ph_topics_init(ph_topics *ts, ph_sys *s);
void ph_topics_deinit(ph_topics *ts); /* before the process system */

/* Names have 1 to PH_MAX_TOPIC bytes. p subscribes until it ends; again: with other options. */
[[nodiscard]] int ph_subscribe(ph_topics *ts, ph_proc *p, const char *name, size_t n,
                               const ph_topic_options *o);
bool ph_unsubscribe(ph_topics *ts, const ph_proc *p, const char *name,
                    size_t n); /* false: it had not */
void ph_unsubscribe_all(const ph_proc *p);
/* to all who are subscribed now, one packed value */
void ph_publish(ph_topics *ts, const char *name, size_t n, const void *value, size_t len);
/* Has somebody who publishes got ahead of a subscriber here since this was last asked? Then it
 * should have a turn before more is published. So one that reads misses nothing, and finds its
 * messages in the cache. */
bool ph_topics_ahead(ph_topics *ts);

/* Moves (move.h). A packed state may be followed by a map, whose entry PH_SUBSCRIPTIONS_KEY holds
 * the subscriptions. ph_topics_hand_over appends that entry's value. The process that is given the
 * state takes them over, with the messages that p has not read. That works only once. */
enum { PH_SUBSCRIPTIONS_KEY = 1 };
bool ph_is_subscriber(const ph_proc *p);
[[nodiscard]] int ph_topics_hand_over(ph_topics *ts, const ph_proc *p, ph_buf *out);
void ph_topics_take_over(ph_topics *ts, ph_proc *p, const uint8_t *state, size_t n);
/* Moves the relay of a state to this node, because its own node leaves. Returns the state that
 * replaces the given one. NULL: the state has no subscriptions, or the relay stays where it is. */
ph_bytes *ph_topics_adopt(ph_topics *ts, ph_bytes *owner, const ph_bytes *state);
/* True if a relay that no successor has asked yet has an owner which passes the test. */
bool ph_topics_has_idle_relay(const ph_topics *ts, bool (*test)(void *ctx, const ph_bytes *owner),
                              void *ctx);
/* For a process that saves its state: ph_topics_save appends such a value, which stays the same
 * while the subscriptions do. The messages are kept from ph_topics_saver_ends on. `interrupted`:
 * the process has read a message whose effect is not in its last save. */
void ph_topics_save(ph_topics *ts, const ph_proc *p, ph_buf *out);
void ph_topics_saver_ends(ph_topics *ts, const ph_proc *p, bool interrupted);
/* True while a successor waits for messages from this node, which should not leave before. */
bool ph_topics_relay_pending(const ph_topics *ts);

/* Those of a topic, one after the other, in no particular order:
 *   ph_subscribers it = {0}; while (ph_subscribers_next(ts, name, n, &it)) ... it.pid, it.info
 * Between first and last call nothing else of this header may be called. */
typedef struct ph_subscribers {
  ph_pid pid;
  const ph_bytes *info; /* NULL: `true` */
  const struct ph__topic *topic;
  const ph_list *crowd, *at; /* where it stands */
} ph_subscribers;
bool ph_subscribers_next(ph_topics *ts, const char *name, size_t n, ph_subscribers *it);

/* The cluster's events. */
void ph_topics_named(ph_topics *ts);            /* this node has started */
void ph_topics_leave(ph_topics *ts);            /* it leaves, or stops */
void ph_topics_joining(ph_topics *ts, bool on); /* it looks for the nodes of its `join` list */
void ph_topics_join_expires(ph_topics *ts);     /* ... and has not found all of them in time */
bool ph_topics_have_early(const ph_topics *ts); /* True while messages wait for other nodes. */
void ph_topics_forget(ph_topics *ts, const char *name, size_t n); /* that node will not return */
void ph_topics_up(ph_topics *ts, ph_nodeent *node);               /* or its link was made again */
/* has_ended: its address refuses connections. */
void ph_topics_down(ph_topics *ts, const ph_nodeent *node, bool graceful, bool has_ended);
void ph_topics_room(ph_topics *ts,
                    const ph_nodeent *node); /* there is room again on the way there */
/* a frame of type PH_M_TOPIC_...: `r` stands after the type. PH_EMALFORMED: it was skipped. */
[[nodiscard]] int ph_topics_frame(ph_topics *ts, ph_nodeent *node, uint64_t type, ph_reader *r);

#endif
