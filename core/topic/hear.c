/* What another node tells: who subscribes there, and messages for the subscribers of this one.
 *
 * Every number is checked. A node speaks for its own processes only. */
#include "cluster/cluster.h"
#include "topic/internal.h"
#include "wire/proto.h"
#include "wire/writer.h"

enum {
  PIECE = 1000,               /* subscribers of a node that is gone are removed so many a turn */
  MESSAGES = 1000,            /* after so many it is told that they have come */
  MISSED = 1000 * 1000 * 1000 /* more than a node can have sent: it does not count any further */
};

/* ---- Subscribers of other nodes */

static ph__crowd *crowd_get(ph__peer *p, ph__topic *t) {
  ph_topics *ts = p->ts;
  ph_pid all = ph_pid_make(p->node->index, 0);
  ph__crowd *c = ph__member_find(ts, t, all);
  if (c) return c;
  c = ph_zalloc(ts->sys->env, sizeof *c);
  if (!c) return NULL;
  c->key = (ph__key){t, all};
  if (ph__member_add(ts, &c->key)) {
    ph_free(ts->sys->env, c);
    return NULL;
  }
  c->peer = p;
  ph_list_init(&c->members);
  ph_list_init(&c->owed);
  ph_list_push(&t->crowds, &c->topic);
  ph_list_push(&p->crowds, &c->peer_list);
  t->uses++;
  return c;
}

static void crowd_free_empty(ph__crowd *c) {
  ph__topic *t = c->key.topic;
  ph_topics *ts = t->ts;
  if (!ph_list_empty(&c->members)) return;
  ph__member_remove(ts, &c->key);
  ph_list_remove(&c->topic);
  ph_list_remove(&c->peer_list);
  ph_list_remove(&c->owed);
  ph_free(ts->sys->env, c);
  ph__topic_put(ts, t);
}

static void member_free(ph_topics *ts, ph__member *m) {
  ph__member_remove(ts, &m->key);
  ph_list_remove(&m->at);
  ph_bytes_unref(ts->sys->env, m->info);
  ph_free(ts->sys->env, m);
}

static ph__member *member_new(ph_topics *ts, ph__crowd *c, ph_pid pid) {
  ph__member *m = ph_zalloc(ts->sys->env, sizeof *m);
  if (!m) return NULL;
  m->key = (ph__key){c->key.topic, pid};
  if (ph__member_add(ts, &m->key)) {
    ph_free(ts->sys->env, m);
    return NULL;
  }
  ph_list_push(&c->members, &m->at);
  return m;
}

static int joined(ph__peer *p, ph__topic *t, ph_pid pid, const uint8_t *info, size_t n) {
  ph_topics *ts = p->ts;
  ph_bytes *b = info ? ph_bytes_new(ts->sys->env, info, n) : NULL;
  ph__crowd *c = info && !b ? NULL : crowd_get(p, t);
  ph__member *old = c ? ph__member_find(ts, t, pid) : NULL;
  ph__member *m = old || !c ? old : member_new(ts, c, pid);
  if (!m || (old && ph__same_info(old->info, b))) {
    ph_bytes_unref(ts->sys->env, b);
    if (c) crowd_free_empty(c);
    return m ? 0 : PH_ENOMEM;
  }
  if (old) ph__post_presence(t, "topic_left", m);
  ph_bytes_unref(ts->sys->env, m->info);
  m->info = b;
  ph__post_presence(t, "topic_joined", m);
  return 0;
}

static void left(ph__crowd *c, ph__member *m) {
  ph__post_presence(c->key.topic, "topic_left", m);
  member_free(c->peer->ts, m);
  crowd_free_empty(c);
}

/* ---- Frames */

static int on_change(ph__peer *p, ph_reader *r) {
  const char *name;
  size_t n, len = 0;
  uint64_t serial;
  bool here;
  const uint8_t *info = NULL;
  if (ph_r_str(r, &name, &n, PH_MAX_TOPIC) || n == 0 || ph_r_uint(r, &serial) || serial == 0 ||
      serial > PH_SERIAL_MASK || ph_r_bool(r, &here))
    return PH_EMALFORMED;
  if (!ph_r_is_nil(r) && (ph_r_bin(r, &info, &len, PH_MAX_INFO) || ph_value_check(info, len)))
    return PH_EMALFORMED;
  ph__topic *t = ph__topic_get(p->ts, name, n);
  if (!t) return PH_ENOMEM;
  int rc = 0;
  ph_pid pid = ph_pid_make(p->node->index, serial);
  ph__member *m = here ? NULL : ph__member_find(p->ts, t, pid);
  if (here)
    rc = joined(p, t, pid, info, len);
  else if (m)
    left(ph__member_find(p->ts, t, ph_pid_make(p->node->index, 0)), m);
  ph__topic_put(p->ts, t);
  return rc;
}

/* Subscribers of any topic may have come and gone unnoticed. */
static void report_presence_gap(ph_topics *ts) {
  ph_index_iter it = {0};
  for (ph__topic *t; (t = ph_index_next(&ts->names, &it));) ph__post_missed_presence(t, 1);
}

/* A change that there is no memory for is asked for again. */
static int on_changes(ph__peer *p, ph_reader *r) {
  uint64_t from, upto;
  const uint8_t *rows;
  size_t n;
  bool more;
  int rc = 0;
  if (ph_r_uint(r, &from) || ph_r_uint(r, &upto) || upto < from ||
      ph_r_bin(r, &rows, &n, UINT32_MAX) || ph_r_bool(r, &more))
    return PH_EMALFORMED;
  if (from != p->heard) { /* it no longer knows what has changed since */
    report_presence_gap(p->ts);
    p->forgets = true;
    ph__topics_kick(p->ts);
    return 0;
  }
  ph_reader each;
  ph_reader_init(&each, rows, n);
  while (rc == 0 && ph_reader_left(&each)) rc = on_change(p, &each);
  if (rc == 0) p->heard = upto;
  if (rc == 0 && !more) p->told_all = true;
  if (p->told_all && p->session) ph__early_end(p);
  p->asks |= rc == PH_ENOMEM;
  p->acks = true;
  ph__topics_kick(p->ts);
  return rc == PH_ENOMEM ? 0 : rc;
}

static int on_message(ph__peer *p, ph_reader *r) {
  const char *name;
  size_t n, len;
  uint64_t missed, merged = 0;
  const uint8_t *value;
  if (ph_r_str(r, &name, &n, PH_MAX_TOPIC) || n == 0 || ph_r_uint(r, &missed) ||
      ph_r_value(r, &value, &len) || (ph_reader_left(r) && ph_r_uint(r, &merged)))
    return PH_EMALFORMED;
  p->messages++;
  if (++p->since >= MESSAGES) {
    p->acks = true;
    ph__topics_kick(p->ts);
  }
  ph__topic *t = ph__topic_find(p->ts, name, n);
  if (!t) return 0;
  if (missed) ph__post_missed(t, p->node->index, missed < MISSED ? missed : MISSED);
  if (merged) ph__post_missed_presence(t, merged < MISSED ? merged : MISSED);
  ph_reader nil;
  ph_reader_init(&nil, value, len);
  if (!ph_r_is_nil(&nil)) ph__post_message(t, p->node->index, value, len);
  return 0;
}

static int on_heard(ph__peer *p, uint64_t session, ph_reader *r) {
  uint64_t changes, messages;
  if (session == 0 || ph_r_uint(r, &changes) || ph_r_uint(r, &messages)) return PH_EMALFORMED;
  ph__tell_from(p, session, changes, messages);
  return 0;
}

int ph_topics_frame(ph_topics *ts, ph_nodeent *node, uint64_t type, ph_reader *r) {
  uint64_t session;
  if (!node->topics) { /* there was no memory for it, so no messages were kept for it either */
    ph_topics_up(ts, node);
    if (node->topics) node->topics->uncounted = true;
  }
  ph__peer *p = node->topics;
  if (!p || ph_r_uint(r, &session)) return PH_EMALFORMED;
  if (type == PH_M_TOPIC_HEARD) return on_heard(p, session, r);
  bool current = session == p->asked && !p->asks && !p->forgets;
  if (type == PH_M_TOPIC_MOVE) return ph__hear_move(p, current, r);
  if (!current) return 0;
  return type == PH_M_TOPIC_CHANGES ? on_changes(p, r) : on_message(p, r);
}

/* ---- Sessions */

static int say_heard(const ph__peer *p) {
  ph_buf *b = &p->ts->buf;
  ph_buf_reset(b);
  ph_w_array(b, 5);
  ph_w_uint(b, PH_M_TOPIC_HEARD);
  ph_w_uint(b, p->asked);
  ph_w_uint(b, p->heard);
  ph_w_uint(b, p->messages);
  ph_w_bool(b, true); /* unused; a message keeps its fields (doc/dev/protocol.md) */
  return ph__peer_send(p, b);
}

/* true: some are left */
static bool forget_some(ph__peer *p) {
  for (int n = 0; n < PIECE && !ph_list_empty(&p->crowds); n++) {
    ph__crowd *c = PH_CONTAINER(p->crowds.next, ph__crowd, peer_list);
    left(c, PH_CONTAINER(c->members.next, ph__member, at));
  }
  return !ph_list_empty(&p->crowds);
}

void ph__hear_turn(ph__peer *p) {
  if (p->forgets) {
    if (forget_some(p)) {
      ph__topics_kick(p->ts);
      return;
    }
    p->forgets = false;
    p->uncounted = true;
    p->heard = 0;
    p->asks = true;
    if (p->node->peer) ph__early_begin(p);
  }
  if (!p->node->peer) {
    ph__peer_free(p);
    return;
  }
  if (!p->asks && !p->acks) return;
  if (p->asks) {
    ph__transfers_note_session(p);
    p->asked = ++p->ts->sessions;
  }
  if (say_heard(p)) {
    ph__topics_retry(p->ts);
    return;
  }
  p->asks = p->acks = false;
  p->since = 0;
}

static ph__peer *peer_new(ph_topics *ts, ph_nodeent *node) {
  ph__peer *p = ph_zalloc(ts->sys->env, sizeof *p);
  if (!p) return NULL;
  p->ts = ts;
  p->node = node;
  p->uncounted = node->losses > 0 || ph__may_have_missed(ts, node);
  ph_list_init(&p->crowds);
  ph_list_init(&p->place.list);
  ph_list_init(&p->sent);
  ph_list_init(&p->owed);
  ph_list_init(&p->dropped);
  ph_list_push(&ts->peers, &p->all);
  return p;
}

void ph__peer_free(ph__peer *p) {
  ph__tell_end(p);
  while (!ph_list_empty(&p->crowds)) {
    ph__crowd *c = PH_CONTAINER(p->crowds.next, ph__crowd, peer_list);
    while (!ph_list_empty(&c->members))
      member_free(p->ts, PH_CONTAINER(c->members.next, ph__member, at));
    crowd_free_empty(c);
  }
  p->node->topics = NULL;
  ph_list_remove(&p->all);
  ph_free(p->ts->sys->env, p);
}

/* A node that has lost this one reports the gap when both meet again. A node that has started in
 * the meantime knows of no gap, so this node reports the gap itself. */
static void report_gap(ph_topics *ts, const ph_nodeent *node) {
  ts->may_be_cut_off = false;
  if (node->losses == 0) ph__gaps_report(ts, node);
}

void ph_topics_up(ph_topics *ts, ph_nodeent *node) {
  if (!node->features) return; /* this node is hidden: see cluster/hidden.c */
  node->has_left = false;
  bool is_first_meeting = !node->topics && node->losses == 0;
  ph__gaps_meet(ts, node);
  if (!node->topics) node->topics = peer_new(ts, node);
  if (!node->topics) return;
  bool is_met_late = is_first_meeting && ph__was_out_of_reach(ts, node);
  if (ts->may_be_cut_off || is_met_late) report_gap(ts, node);
  ph__early_begin(node->topics);
  if (is_first_meeting && ts->is_joining) node->topics->early = 0; /* all are kept for it */
  node->topics->asks = true;
  ph__topics_kick(ts);
}

void ph_topics_down(ph_topics *ts, const ph_nodeent *node, bool graceful, bool has_ended) {
  ph__peer *p = node->topics;
  if (!p) return;
  /* The node may never return to report what it has not sent. Its first message to a topic can be
   * among that, so all topics have a gap. */
  if (!graceful && !ts->is_leaving) ph__gaps_report(ts, node);
  if (!graceful && !has_ended) {
    ts->may_be_cut_off = true;
    ph__gaps_lose(ts, node);
  }
  /* Its subscribers may have had the kept messages, and move unseen to a node that is met next. */
  if (!graceful && ts->is_joining) {
    ph_topics_joining(ts, false);
    ph__gaps_suspect(ts);
  }
  p->node->has_left = graceful;
  if (graceful) ph__transfers_note_leave(p);
  ph__tell_end(p);
  p->forgets = true;
  ph__topics_kick(ts);
}

void ph_topics_room(ph_topics *ts, const ph_nodeent *node) {
  if (node->topics) ph__topics_kick(ts);
}
