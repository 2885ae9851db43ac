/* What another node is told: who subscribes on this one, and messages for its subscribers. */
#include "cluster/cluster.h"
#include "topic/internal.h"
#include "wire/proto.h"
#include "wire/writer.h"

enum {
  FRAME = 32 * 1024,  /* bytes of changes after which a frame is sent */
  FRAMES = 8,         /* sent before the first of them is confirmed */
  MESSAGES = 100000,  /* likewise: the node is slow */
  ENDS = 100000,      /* kept for nodes that are slow, beyond as many as there are subscribers */
  SUPERSEDED = 10000, /* likewise: former infos */
  SUPERSEDED_BYTES = 4 * 1024 * 1024
};

typedef struct ph__sent { /* messages to a topic, one after the other */
  ph_list list;
  ph__topic *topic;
  size_t frames;
  uint64_t messages; /* more than frames: the one frame says that others were missed before it */
} ph__sent;

int ph__peer_send(const ph__peer *p, const ph_buf *b) {
  const ph_port *port = &p->ts->sys->port;
  if (b->oom) return PH_ENOMEM;
  return port->command(port->ctx, PH_CMD_SEND, p->node->peer, 0, ph_buf_at(b), ph_buf_size(b));
}

/* ---- Who subscribes here */

static ph__entry *after(const ph_topics *ts, const ph__entry *e) {
  ph_list *l = e->list.next;
  while (l != &ts->log && !PH_CONTAINER(l, ph__entry, list)->number) l = l->next;
  return l == &ts->log ? NULL : PH_CONTAINER(l, ph__entry, list);
}

static void put_behind(ph__peer *p, ph_list *l) {
  ph_list_remove(&p->place.list);
  ph_list_push(l->next, &p->place.list);
}

static size_t info_size(const ph__own *o) {
  return o->m.info ? o->m.info->len : 0;
}

/* No node needs ends any more that all have confirmed. */
static void forget_ends(ph_topics *ts, uint64_t upto) {
  while (!ph_list_empty(&ts->ended)) {
    ph__own *o = PH_CONTAINER(ts->ended.next, ph__own, m.at);
    if (o->log.number > upto) break;
    if (o->is_superseded) {
      ts->superseded_count--;
      ts->superseded_bytes -= info_size(o);
    } else {
      ts->forgotten = o->log.number;
      ts->ended_count--;
    }
    ph_list_remove(&o->m.at);
    ph__own_free(ts, o);
  }
}

static void forget_confirmed(ph_topics *ts) {
  uint64_t all = ts->number;
  if (ph_list_empty(&ts->ended)) return;
  PH_EACH(const ph__peer, p, &ts->peers, all)
    if (p->session && p->acked < all) all = p->acked;
  forget_ends(ts, all);
}

/* A node that has yet to hear of an end that is forgotten is told everything anew. */
static void forget_slow(ph_topics *ts) {
  forget_ends(ts, ts->number);
  PH_EACH(ph__peer, p, &ts->peers, all) {
    if (p->told >= ts->forgotten) continue;
    put_behind(p, &ts->log);
    p->told = p->acked = 0;
    p->frames = 0;
    p->synced = false;
  }
}

static bool may_lack(const ph__peer *p, const ph__own *o) {
  return p->session && p->acked < o->log.number;
}

static bool is_unconfirmed(const ph_topics *ts, const ph__own *o) {
  PH_EACH(const ph__peer, p, &ts->peers, all)
    if (may_lack(p, o)) return true;
  return false;
}

/* Leaves a copy at the place of o in the log. It is forgotten like an end. False: no room. */
static bool keep_superseded(ph_topics *ts, ph__own *o) {
  bool has_room =
      ts->superseded_count < SUPERSEDED + ts->own_count && ts->superseded_bytes < SUPERSEDED_BYTES;
  ph__own *copy = has_room ? ph_zalloc(ts->sys->env, sizeof *copy) : NULL;
  if (!copy) return false;
  copy->is_superseded = true;
  copy->m.key = o->m.key;
  copy->m.key.topic->uses++;
  copy->m.info = ph_bytes_ref(o->m.info);
  copy->log.number = o->log.number;
  ph_list_push(&o->log.list, &copy->log.list);
  ph_list_push(&ts->ended, &copy->m.at);
  ts->superseded_count++;
  ts->superseded_bytes += info_size(copy);
  return true;
}

static void owe(ph__crowd *c) {
  if (ph_list_empty(&c->owed)) ph_list_push(&c->peer->owed, &c->owed);
}

void ph__tell_supersede(ph_topics *ts, ph__own *o) {
  if (ph__is_hidden(o->m.key.pid) || !is_unconfirmed(ts, o) || keep_superseded(ts, o)) return;
  PH_EACH(ph__crowd, c, &o->m.key.topic->crowds, topic) {
    if (!may_lack(c->peer, o)) continue;
    c->merged += 2; /* a "topic_joined" and its "topic_left" */
    owe(c);
  }
}

void ph__tell_left(ph_topics *ts, ph__own *o) {
  o->log.number = ++ts->number;
  ph_list_remove(&o->log.list);
  ph_list_push(&ts->log, &o->log.list);
  ph_list_push(&ts->ended, &o->m.at);
  ts->ended_count++;
  forget_confirmed(ts);
  if (ts->ended_count > ENDS + ts->own_count) forget_slow(ts);
  ph__topics_kick(ts);
}

static void w_change(ph_buf *b, const ph__own *o) {
  const ph_bytes *name = o->m.key.topic->name, *info = o->m.info;
  ph_w_str(b, name->data, name->len);
  ph_w_uint(b, ph_id_serial(o->m.key.pid));
  ph_w_bool(b, !o->left);
  if (info)
    ph_w_bin(b, info->data, info->len);
  else
    ph_w_nil(b);
}

static int tell_changes(ph__peer *p) {
  ph_topics *ts = p->ts;
  ph_buf *rows = &ts->buf, b;
  ph__entry *last = &p->place, *e;
  ph_buf_reset(rows);
  while (ph_buf_size(rows) < FRAME && (e = after(ts, last))) {
    w_change(rows, PH_CONTAINER(e, ph__own, log));
    last = e;
  }
  bool more = after(ts, last) != NULL;
  uint64_t upto = more ? last->number : ts->number;
  ph_buf_init(&b, ts->sys->env);
  ph_w_array(&b, 6);
  ph_w_uint(&b, PH_M_TOPIC_CHANGES);
  ph_w_uint(&b, p->session);
  ph_w_uint(&b, p->told);
  ph_w_uint(&b, upto);
  ph_w_bin(&b, ph_buf_at(rows), ph_buf_size(rows));
  ph_w_bool(&b, more);
  int rc = rows->oom ? PH_ENOMEM : ph__peer_send(p, &b);
  ph_buf_deinit(&b);
  if (rc) return rc;
  if (last != &p->place) put_behind(p, &last->list);
  p->told = upto;
  p->frames++;
  p->answers = false;
  p->synced |= !more;
  return 0;
}

static bool has_news(const ph__peer *p) {
  return p->session && !p->node->xoff && p->frames < FRAMES &&
         (p->answers || p->told < p->ts->number);
}

/* A message must not overtake its sender's subscription, so the limits of has_news do not apply. A
 * node that has yet to get the whole log keeps its messages until then (early.c). */
void ph__tell_joined(void *topics) {
  ph_topics *ts = topics;
  int rc = 0;
  PH_EACH(ph__peer, p, &ts->peers, all)
    while (rc == 0 && p->session && p->synced && p->told < ts->joined) rc = tell_changes(p);
  if (rc == 0) ts->sys->before_send = NULL;
}

/* ---- Messages */

static void sent_free(ph__peer *p, ph__sent *s) {
  p->sent_count -= s->frames;
  ph_list_remove(&s->list);
  ph__topic_put(p->ts, s->topic);
  ph_free(p->ts->sys->env, s);
}

/* the record that one more frame about t belongs to; NULL: no memory */
static ph__sent *sent_at(ph__peer *p, ph__topic *t, uint64_t missed) {
  ph__sent *s = PH_CONTAINER(p->sent.prev, ph__sent, list);
  bool fits = !ph_list_empty(&p->sent) && s->topic == t && s->messages == s->frames;
  if (fits && !missed) return s;
  s = ph_zalloc(p->ts->sys->env, sizeof *s);
  if (!s) return NULL;
  s->topic = t;
  t->uses++;
  ph_list_push(&p->sent, &s->list);
  return s;
}

/* A message, or with n 0 only how many the crowd has missed. */
static int send_message(ph__crowd *c, const void *value, size_t n) {
  ph__peer *p = c->peer;
  ph__topic *t = c->key.topic;
  ph_buf *b = &p->ts->buf;
  if (p->node->xoff || p->sent_count >= MESSAGES) return PH_EBUSY;
  ph__sent *s = sent_at(p, t, c->missed + c->merged);
  if (!s) return PH_ENOMEM;
  ph_buf_reset(b);
  ph_w_array(b, c->merged ? 6 : 5);
  ph_w_uint(b, PH_M_TOPIC_MESSAGE);
  ph_w_uint(b, p->session);
  ph_w_str(b, t->name->data, t->name->len);
  ph_w_uint(b, c->missed);
  if (n)
    ph_w_raw(b, value, n);
  else
    ph_w_nil(b);
  if (c->merged) ph_w_uint(b, c->merged);
  int rc = ph__peer_send(p, b);
  if (rc == 0) {
    s->frames++;
    s->messages += c->missed + c->merged + (n > 0);
    p->sent_count++;
    c->missed = c->merged = 0;
    ph_list_remove(&c->owed);
  } else if (!s->frames) {
    sent_free(p, s);
  }
  return rc;
}

void ph__tell_missed(ph__crowd *c, uint64_t n) {
  c->missed += n;
  owe(c);
}

/* Changes go first: others hear of a subscriber before they hear what it says. */
static void tell_crowd(ph__crowd *c, const void *value, size_t n) {
  ph_sys_before_send(c->peer->ts->sys);
  while (has_news(c->peer) && tell_changes(c->peer) == 0) continue;
  if (send_message(c, value, n)) ph__tell_missed(c, 1);
}

void ph__tell_message(const ph__topic *t, const void *value, size_t n) {
  PH_EACH(ph__crowd, c, &t->crowds, topic)
    if (c->peer->session && !c->peer->is_new) tell_crowd(c, value, n);
}

void ph__tell_late(const ph__peer *p, const ph_bytes *name, const ph_bytes *value) {
  const ph__topic *t = ph__topic_find(p->ts, (const char *)name->data, name->len);
  ph__crowd *c = t ? ph__member_find(p->ts, t, ph_pid_make(p->node->index, 0)) : NULL;
  if (c) tell_crowd(c, value->data, value->len);
}

static void confirm(ph__peer *p, uint64_t messages) {
  uint64_t n = messages > p->confirmed ? messages - p->confirmed : 0;
  while (n && !ph_list_empty(&p->sent)) {
    ph__sent *s = PH_CONTAINER(p->sent.next, ph__sent, list);
    if (s->frames <= n) {
      n -= s->frames;
      sent_free(p, s);
    } else {
      s->frames -= n;
      s->messages -= n;
      p->sent_count -= n;
      n = 0;
    }
  }
  p->confirmed = messages;
}

/* What was not confirmed has not arrived, and never will. */
static void lose(ph__peer *p) {
  while (!ph_list_empty(&p->sent)) {
    ph__sent *s = PH_CONTAINER(p->sent.next, ph__sent, list);
    ph__crowd *c = ph__member_find(p->ts, s->topic, ph_pid_make(p->node->index, 0));
    if (c) ph__tell_missed(c, s->messages);
    sent_free(p, s);
  }
}

/* ---- Sessions */

static bool is_upto(const ph__entry *e, uint64_t number) {
  return e->number && e->number <= number;
}

static void begin(ph__peer *p, uint64_t session, uint64_t changes) {
  ph_topics *ts = p->ts;
  if (changes > p->told || changes < ts->forgotten) changes = 0;
  ph_list *l = changes ? p->place.list.prev : &ts->log;
  while (l != &ts->log && !is_upto(PH_CONTAINER(l, ph__entry, list), changes)) l = l->prev;
  put_behind(p, l);
  p->session = session;
  p->told = changes;
  p->answers = true;
  p->synced = false;
}

void ph__tell_from(ph__peer *p, uint64_t session, uint64_t changes, uint64_t messages) {
  confirm(p, messages);
  if (session != p->session) {
    lose(p);
    begin(p, session, changes);
    p->acked = p->told;
  } else if (changes > p->acked && changes <= p->told) {
    p->acked = changes;
  }
  if (p->acked == p->told) p->frames = 0;
  if (p->gap_ends && p->acked >= p->gap_ends) {
    p->gap_ends = 0;
    ph__gaps_report(p->ts, p->node);
  }
  if (p->told_all) ph__early_end(p);
  forget_confirmed(p->ts);
  ph__topics_kick(p->ts);
}

void ph__tell_end(ph__peer *p) {
  while (!ph_list_empty(&p->sent)) sent_free(p, PH_CONTAINER(p->sent.next, ph__sent, list));
  for (ph__crowd *c; (c = PH_POP(ph__crowd, &p->owed, owed));) c->missed = c->merged = 0;
  ph_list_remove(&p->place.list);
  p->session = p->told = 0;
  ph__early_end(p);
  forget_confirmed(p->ts);
}

void ph__tell_turn(ph__peer *p) {
  int rc = 0;
  while (rc == 0 && has_news(p)) rc = tell_changes(p);
  while (rc == 0 && p->session && !ph_list_empty(&p->owed))
    rc = send_message(PH_CONTAINER(p->owed.next, ph__crowd, owed), NULL, 0);
  if (rc == PH_ENOMEM) ph__topics_retry(p->ts);
}
