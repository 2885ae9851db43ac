/* Events on their way to the subscribers of this node.
 *
 * A topic with few subscribers gives them an event at once. One with many makes PIECE deliveries
 * a turn, so that processes run in between, and later events wait in their order. A subscriber with
 * room gets some of those later events early, and handles them all in one turn of its own. When
 * too many wait, the publisher completes the oldest one itself, and then gives way. */
#include "topic/deliver.h"

#include "topic/internal.h"

enum {
  PIECE = 1000,
  AHEAD = 32, /* unread messages */
  AHEAD_BYTES = PH__UNREAD_BYTES / 4,
  BURST = 16000, /* these two stay below the sizes at which a mailbox suspends remote senders */
  BURST_BYTES = 7 * 1024 * 1024,
  WAITING = 1000, /* events of one topic */
  WAITING_BYTES = 16 * 1024 * 1024
};

typedef struct ph__event {
  ph_list list;
  ph_bytes *value; /* NULL: they have missed so many: */
  uint64_t missed;
  uint64_t number;
  uint32_t from; /* the publishing node */
  bool presence;
  ph_pid about; /* It tells others of this one; 0: it is for all. */
} ph__event;

/* ---- To one subscriber */

void ph_topic_set_byte_limit(ph_topics *ts, const ph_proc *p, const char *name, size_t n,
                             size_t bytes) {
  const ph__topic *t = ph__topic_find(ts, name, n);
  ph__own *o = t ? ph__member_find(ts, t, p->pid) : NULL;
  if (o) o->byte_limit = bytes;
}

/* The last notice grows while it is unread: then the mailbox has a reference, too. */
static void miss(ph__own *o, uint64_t n) {
  ph__topic *t = o->m.key.topic;
  ph_sys *s = t->ts->sys;
  if (!o->missed || o->missed->refs == 1) {
    ph_bytes_unref(s->env, o->missed);
    o->missed = ph__missed_event(t);
    ph_msg *m = o->missed ? ph_msg_shared(s, PH_C_INFO, o->missed) : NULL;
    if (!m) {
      o->untold += n;
      return;
    }
    ph_deliver(o->proc, m);
  }
  ph__missed_add(o->missed, n + o->untold);
  o->untold = 0;
}

/* The next gap gets a notice of its own. A subscriber that resynchronises at a notice would not
 * learn otherwise that the events behind it are incomplete. */
static void end_gap(ph__own *o) {
  ph_bytes_unref(o->proc->sys->env, o->missed);
  o->missed = NULL;
}

/* For a message that is about to be delivered. Publishers give way from a mark on, until the
 * subscriber has had a turn: one run of the scheduler may not reach all subscribers. One that does
 * not read in its turn delays nobody before the next mark. */
static void note_backlog(ph__own *o, size_t len) {
  const ph_proc *p = o->proc;
  size_t count = p->mailbox.count + 1;
  size_t bytes = p->mailbox.bytes + len;
  if (count < AHEAD && 2 * count < o->limit && bytes < AHEAD_BYTES) return;
  bool passes_count = count == AHEAD || count == (o->limit + 1) / 2;
  bool passes_mark = passes_count || bytes / AHEAD_BYTES > p->mailbox.bytes / AHEAD_BYTES;
  bool awaits_turn = p->queued && p->busy == o->behind_at;
  if (passes_mark) o->behind_at = p->busy;
  if (passes_mark || awaits_turn) o->m.key.topic->ts->ahead = true;
}

/* A subscriber is not slow if it has waited for any message, and has had no turn since. Its
 * behaviour says so in ph_proc.waiting_msg. Yielding cannot protect it from many publishers, or
 * from a commit. A limit that the program has lowered is strict. */
static bool has_room_for_burst(const ph__own *o) {
  const ph_proc *p = o->proc;
  if (!p->waiting_msg || p->held) return false;
  size_t limit = o->limit;
  if (limit >= PH_TOPIC_LIMIT && limit < BURST) limit = BURST;
  return p->mailbox.count < limit && p->mailbox.bytes < BURST_BYTES;
}

void ph__deliver_event(ph__own *o, ph_bytes *event, uint64_t missed, ph_ref ref) {
  const ph_msgq *unread = &o->proc->mailbox;
  bool is_below_limit = unread->count < o->limit && unread->bytes < o->byte_limit;
  bool room = is_below_limit || has_room_for_burst(o);
  if (o->untold && room) miss(o, 0);
  if (o->untold) room = false; /* no message may overtake the notice */
  ph_msg *m = room && event ? ph_msg_shared(o->proc->sys, PH_C_INFO, event) : NULL;
  if (m) {
    m->ref = ref;
    if (o->missed) end_gap(o);
    note_backlog(o, event->len);
    ph_deliver(o->proc, m);
  } else {
    miss(o, missed);
  }
}

static void give(ph__own *o, const ph__event *e) {
  if (e->number <= o->had) return;
  o->had = e->number;
  if (e->about == o->m.key.pid || (e->presence && !o->presence)) return;
  if (o->moving && !e->presence)
    ph__moving_take(o->moving, e->from, e->value, e->missed);
  else if (o->proc)
    ph__deliver_event(o, e->value, e->missed, e->presence ? 0 : e->number);
}

bool ph_topics_ahead(ph_topics *ts) {
  bool ahead = ts->ahead;
  ts->ahead = false;
  return ahead;
}

/* ---- To all */

/* True if one more event leaves the mailbox below the sizes at which a publisher has to yield. */
static bool has_room_for_batch(const ph__own *o, const ph__event *e) {
  if (!o->proc || o->moving || !e->value) return false;
  const ph_msgq *unread = &o->proc->mailbox;
  return unread->count + 1 < AHEAD && unread->count + 1 < (o->limit + 1) / 2 &&
         unread->bytes + e->value->len < AHEAD_BYTES;
}

/* Delivers the events that wait behind `first`, as far as there is room, and returns their number.
 * Their own rounds skip this subscriber, because of ph__own.had. */
static size_t give_batch(ph__own *o, const ph__event *first) {
  const ph_list *end = &o->m.key.topic->events;
  size_t count = 0;
  for (const ph_list *at = first->list.next; at != end && count < AHEAD; at = at->next, count++) {
    const ph__event *e = PH_CONTAINER(at, ph__event, list);
    if (!has_room_for_batch(o, e)) break;
    give(o, e);
  }
  return count;
}

/* Continues from t->next for about n deliveries. `batches`: e is in t->events, and later events may
 * be delivered with it. True: all subscribers have e. */
static bool give_round(ph__topic *t, const ph__event *e, size_t n, bool batches) {
  for (size_t count = 0; t->next != &t->own; count++) {
    ph__own *o = PH_CONTAINER(t->next, ph__own, m.at);
    if (e->presence && !o->presence) break;
    if (count >= n) return false;
    t->next = t->next->next;
    if (e->number <= o->had) continue;
    give(o, e);
    if (batches) count += give_batch(o, e);
  }
  return true;
}

static bool has_room(const ph__topic *t) {
  return t->event_count < WAITING && t->event_bytes < WAITING_BYTES;
}

static void wait_turn(ph__topic *t) {
  if (ph_list_empty(&t->busy)) {
    ph_list_push(&t->ts->busy, &t->busy);
    t->uses++;
  }
  ph__topics_kick(t->ts);
}

static bool put_off(ph__topic *t, const ph__event *e) {
  ph__event *copy = has_room(t) ? ph_alloc(t->ts->sys->env, sizeof *copy) : NULL;
  if (!copy) return false;
  *copy = *e;
  ph_bytes_ref(e->value);
  ph_list_push(&t->events, &copy->list);
  t->event_count++;
  t->event_bytes += e->value ? e->value->len : 0;
  return true;
}

static void event_free(ph__topic *t, ph__event *e) {
  ph_list_remove(&e->list);
  t->event_count--;
  t->event_bytes -= e->value ? e->value->len : 0;
  ph_bytes_unref(t->ts->sys->env, e->value);
  ph_free(t->ts->sys->env, e);
}

/* Continues the round of the oldest event. */
static void give_oldest(ph__topic *t, size_t n, bool batches) {
  ph__event *e = PH_CONTAINER(t->events.next, ph__event, list);
  if (!t->next) t->next = t->own.next;
  if (!give_round(t, e, n, batches)) return;
  event_free(t, e);
  t->next = NULL;
}

static void post(ph__topic *t, const ph__event *e) {
  if (ph_list_empty(&t->busy) && t->own_count < PIECE) {
    t->next = t->own.next;
    (void)give_round(t, e, PIECE, false);
    t->next = NULL;
    return;
  }
  while (!has_room(t)) {
    give_oldest(t, SIZE_MAX, false);
    t->ts->ahead = true;
  }
  if (!put_off(t, e)) t->missed[e->presence] += e->missed;
  wait_turn(t);
}

/* takes the value */
static void post_value(ph__topic *t, uint32_t from, ph_bytes *value, ph_pid about) {
  post(t, &(ph__event){.value = value,
                       .missed = 1,
                       .from = from,
                       .number = ++t->ts->events,
                       .presence = about != 0,
                       .about = about});
  ph_bytes_unref(t->ts->sys->env, value);
}

void ph__post_message(ph__topic *t, uint32_t from, const void *value, size_t n) {
  if (!ph_list_empty(&t->own)) post_value(t, from, ph__message_event(t, value, n), 0);
}

void ph__post_missed(ph__topic *t, uint32_t from, uint64_t count) {
  if (!ph_list_empty(&t->own))
    post(t, &(ph__event){.missed = count, .from = from, .number = ++t->ts->events});
}

static bool has_watchers(const ph__topic *t) {
  return !ph_list_empty(&t->own) && PH_CONTAINER(t->own.next, ph__own, m.at)->presence;
}

void ph__post_missed_presence(ph__topic *t, uint64_t count) {
  if (has_watchers(t))
    post(t, &(ph__event){.missed = count, .number = ++t->ts->events, .presence = true});
}

void ph__post_presence(ph__topic *t, const char *what, const ph__member *m) {
  if (!has_watchers(t) || ph__is_hidden(m->key.pid)) return;
  post_value(t, ph_id_node(m->key.pid), ph__presence_event(t, what, m), m->key.pid);
}

/* ---- Those that wait */

/* What there was no memory for is reported behind the other events. */
static void tell_missed(ph__topic *t) {
  for (int presence = 0; presence < 2; presence++) {
    ph__event e = {.missed = t->missed[presence], .number = ++t->ts->events, .presence = presence};
    if (e.missed && put_off(t, &e)) t->missed[presence] = 0;
  }
}

void ph__catch_up(ph__own *o) {
  PH_EACH(ph__event, e, &o->m.key.topic->events, list) give(o, e);
}

/* true: that was all */
static bool go_on(ph__topic *t) {
  if (!ph_list_empty(&t->events)) give_oldest(t, PIECE, true);
  if (ph_list_empty(&t->events)) tell_missed(t);
  return ph_list_empty(&t->events) && !t->missed[0] && !t->missed[1];
}

void ph__deliver_turn(ph_topics *ts) {
  if (ph_list_empty(&ts->busy)) return;
  ph__topic *t = PH_CONTAINER(ts->busy.next, ph__topic, busy);
  bool over = go_on(t), stuck = !over && ph_list_empty(&t->events);
  ph_list_remove(&t->busy);
  if (over)
    ph__topic_put(ts, t);
  else
    ph_list_push(&ts->busy, &t->busy);
  if (ph_list_empty(&ts->busy)) return;
  if (stuck)
    ph__topics_retry(ts);
  else
    ph__topics_kick(ts);
}

void ph__drop_events(ph__topic *t) {
  while (!ph_list_empty(&t->events)) event_free(t, PH_CONTAINER(t->events.next, ph__event, list));
  ph_list_remove(&t->busy);
  ph__topic_put(t->ts, t);
}
