/* Events on their way to the subscribers of this node.
 *
 * A topic with few subscribers gives them an event at once. One with many gives it to PIECE of them
 * a turn, so that processes run in between, and later events wait in their order. */
#include "topic/internal.h"
#include "wire/writer.h"

enum {
  PIECE = 1000,
  AHEAD = 32,                 /* unread messages */
  UNREAD_BYTES = 1024 * 1024, /* in the mailbox of a subscriber that takes no more */
  WAITING = 1000,             /* events of one topic */
  WAITING_BYTES = 16 * 1024 * 1024,
  COUNT_BYTES = 9 /* of the number at the end of a `topic_missed` */
};

typedef struct ph__event {
  ph_list list;
  ph_bytes *value; /* NULL: they have missed so many: */
  uint64_t missed;
  uint64_t number;
  bool presence;
  ph_pid about; /* It tells others of this one; 0: it is for all. */
} ph__event;

/* ---- Events as packed values. They are built in ts->buf. */

static ph_buf *begin(const ph__topic *t, const char *what, uint32_t fields) {
  ph_buf *b = &t->ts->buf;
  ph_buf_reset(b);
  ph_w_array(b, fields + 2);
  ph_w_cstr(b, what);
  ph_w_str(b, t->name->data, t->name->len);
  return b;
}

static ph_bytes *end(const ph_buf *b) {
  return b->oom ? NULL : ph_bytes_new(b->env, ph_buf_at(b), ph_buf_size(b));
}

/* The count always has all of its bytes, so that it can grow in place. */
static ph_bytes *missed_event(const ph__topic *t) {
  static const uint8_t count[COUNT_BYTES] = {0xcf};
  ph_buf *b = begin(t, "topic_missed", 1);
  ph_w_raw(b, count, sizeof count);
  return end(b);
}

static void add_missed(ph_bytes *event, uint64_t n) {
  uint8_t *p = event->data + event->len;
  for (uint64_t carry = n; carry; carry >>= 8) {
    carry += *--p;
    *p = (uint8_t)carry;
  }
}

/* ---- To one subscriber */

/* The one in the mailbox grows while it is unread: then that has a reference, too. */
static void miss(ph__own *o, uint64_t n) {
  ph__topic *t = o->m.key.topic;
  ph_sys *s = t->ts->sys;
  if (!o->missed || o->missed->refs == 1) {
    ph_bytes_unref(s->env, o->missed);
    o->missed = missed_event(t);
    ph_msg *m = o->missed ? ph_msg_shared(s, PH_C_INFO, o->missed) : NULL;
    if (!m) {
      o->untold += n;
      return;
    }
    ph_deliver(o->proc, m);
  }
  add_missed(o->missed, n + o->untold);
  o->untold = 0;
}

static void give(ph__own *o, const ph__event *e) {
  if (e->number <= o->had) return;
  o->had = e->number;
  if (e->about == o->m.key.pid || (e->presence && !o->presence)) return;
  const ph_msgq *unread = &o->proc->mailbox;
  bool room = unread->count < o->limit && unread->bytes < UNREAD_BYTES;
  if (o->untold && room) miss(o, 0);
  ph_msg *m = room && e->value ? ph_msg_shared(o->proc->sys, PH_C_INFO, e->value) : NULL;
  if (m) {
    m->ref = e->presence ? 0 : e->number;
    ph_deliver(o->proc, m);
  } else {
    miss(o, e->missed);
  }
  if (unread->count == AHEAD || unread->count == (o->limit + 1) / 2)
    o->m.key.topic->ts->ahead = true;
}

bool ph_topics_ahead(ph_topics *ts) {
  bool ahead = ts->ahead;
  ts->ahead = false;
  return ahead;
}

/* ---- To all */

/* From t->next on, to at most n of them. True: all have it. */
static bool give_round(ph__topic *t, const ph__event *e, size_t n) {
  for (; n && t->next != &t->own; n--) {
    ph__own *o = PH_CONTAINER(t->next, ph__own, m.at);
    if (e->presence && !o->presence) break;
    t->next = t->next->next;
    give(o, e);
  }
  return n > 0;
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

static void post(ph__topic *t, const ph__event *e) {
  if (ph_list_empty(&t->busy) && t->own_count < PIECE) {
    t->next = t->own.next;
    (void)give_round(t, e, PIECE);
    t->next = NULL;
    return;
  }
  if (!put_off(t, e)) t->missed[e->presence] += e->missed;
  wait_turn(t);
}

/* takes the value */
static void post_value(ph__topic *t, ph_bytes *value, ph_pid about) {
  post(t, &(ph__event){.value = value,
                       .missed = 1,
                       .number = ++t->ts->events,
                       .presence = about != 0,
                       .about = about});
  ph_bytes_unref(t->ts->sys->env, value);
}

void ph__post_message(ph__topic *t, const void *value, size_t n) {
  if (ph_list_empty(&t->own)) return;
  ph_buf *b = begin(t, "topic", 1);
  ph_w_raw(b, value, n);
  post_value(t, end(b), 0);
}

void ph__post_missed(ph__topic *t, uint64_t count) {
  if (!ph_list_empty(&t->own)) post(t, &(ph__event){.missed = count, .number = ++t->ts->events});
}

void ph__post_presence(ph__topic *t, const char *what, const ph__member *m) {
  if (ph_list_empty(&t->own) || !PH_CONTAINER(t->own.next, ph__own, m.at)->presence) return;
  ph_buf *b = begin(t, what, 2);
  ph_w_id(t->ts->sys, b, m->key.pid);
  if (m->info)
    ph_w_raw(b, m->info->data, m->info->len);
  else
    ph_w_bool(b, true);
  post_value(t, end(b), m->key.pid);
}

/* ---- Those that wait */

static void event_free(ph__topic *t, ph__event *e) {
  ph_list_remove(&e->list);
  t->event_count--;
  t->event_bytes -= e->value ? e->value->len : 0;
  ph_bytes_unref(t->ts->sys->env, e->value);
  ph_free(t->ts->sys->env, e);
}

/* What found no room is told behind the events that did. */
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
  if (!ph_list_empty(&t->events)) {
    ph__event *e = PH_CONTAINER(t->events.next, ph__event, list);
    if (!t->next) t->next = t->own.next;
    if (give_round(t, e, PIECE)) {
      event_free(t, e);
      t->next = NULL;
    }
  }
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
