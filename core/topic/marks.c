/* The messages of a move (move.h), and the marks that every node sends for it. */
#include "topic/move.h"
#include "wire/proto.h"
#include "wire/writer.h"

enum { REQUEST_MS = 2000 }; /* after that both ends have timed out */

typedef struct request { /* for a mark that this node cannot send yet */
  ph_list list;          /* in ph_topics.requests */
  ph__transfer_message m;
  uint64_t expires;
} request;

static ph__peer *peer_at(ph_topics *ts, uint32_t index) {
  const ph_nodeent *node = ph_sys_node_at(ts->sys, index);
  return node && node->peer ? node->topics : NULL;
}

/* ---- Marks */

/* True if all that was published for that node so far, or its count, precedes the next frame. */
static bool is_streaming(ph_topics *ts, uint32_t node) {
  const ph__peer *p = peer_at(ts, node);
  return node == PH_SELF || (p && p->session && !p->is_new && ph_list_empty(&p->owed));
}

static bool can_mark(ph_topics *ts, const ph__transfer_message *m) {
  uint32_t target = ph_id_node(m->target);
  return is_streaming(ts, ph_id_node(m->relay)) && is_streaming(ts, target) &&
         (target == PH_SELF || peer_at(ts, target)->heard >= m->changes);
}

static void send_marks(ph_topics *ts, ph__transfer_message m) {
  uint32_t relay = ph_id_node(m.relay), target = ph_id_node(m.target);
  m.kind = PH__MOVE_MARK;
  /* A lost mark times out. If only the target got one, both ends would deliver what follows. */
  if (ph__transfer_send(ts, relay, &m)) return;
  if (target != relay) (void)ph__transfer_send(ts, target, &m);
}

void ph__marks_turn(ph_topics *ts) {
  PH_EACH_SAFE(request, r, &ts->requests, list) {
    bool expired = ph_now(ts->sys->env) >= r->expires;
    if (!expired && !can_mark(ts, &r->m)) continue;
    if (!expired) send_marks(ts, r->m);
    ph_list_remove(&r->list);
    ph_free(ts->sys->env, r);
  }
}

void ph__marks_free(ph_topics *ts) {
  for (request *r; (r = PH_POP(request, &ts->requests, list));) ph_free(ts->sys->env, r);
}

void ph__marks_queue(ph_topics *ts, const ph__transfer_message *m) {
  request *r = ph_alloc(ts->sys->env, sizeof *r);
  if (!r) return;
  /* The other fields of m point into the frame, which is gone by the next turn. */
  *r = (request){.m = {.relay = m->relay, .target = m->target, .changes = m->changes},
                 .expires = ph_due(ts->sys->env, REQUEST_MS)};
  ph_list_push(&ts->requests, &r->list);
  ph__topics_kick(ts);
}

/* ---- Lists of publishers. A pid stands for its node, and the sender's node is left out. */

int ph__list_send(const ph__transfer *x, ph__transfer_kind kind) {
  ph_sys *s = x->ts->sys;
  ph_buf list;
  ph_buf_init(&list, s->env);
  ph_w_array(&list,
             (uint32_t)(x->publisher_count - (ph__publisher_state(x, PH_SELF) != PH__UNLISTED)));
  for (size_t i = 0; i < x->publisher_count; i++)
    if (x->publishers[i].node != PH_SELF) ph_w_id(s, &list, ph_pid_make(x->publishers[i].node, 1));
  ph__transfer_message m = {.kind = kind,
                            .relay = x->relay,
                            .target = x->target,
                            .changes = x->changes,
                            .value = ph_buf_at(&list),
                            .len = ph_buf_size(&list)};
  uint32_t to = ph_id_node(x->is_relay ? x->target : x->relay);
  int err = list.oom ? PH_ENOMEM : ph__transfer_send(x->ts, to, &m);
  ph_buf_deinit(&list);
  return err;
}

bool ph__list_read(ph__transfer *x, const ph__transfer_message *m,
                   bool (*add)(ph__transfer *x, uint32_t node)) {
  ph_reader r;
  uint32_t count;
  ph_reader_init(&r, m->value, m->len);
  if (ph_r_array(&r, &count)) return false;
  for (ph_pid pid; count > 0; count--)
    if (ph__read_pid(x->ts, &r, &pid) || !add(x, ph_id_node(pid))) return false;
  return true;
}

/* ---- Messages */

static void receive(ph_topics *ts, uint32_t from, const ph__transfer_message *m) {
  if (m->kind == PH__MOVE_REQUEST) {
    if (ph_id_node(m->relay) == PH_SELF)
      ph__relay_request(ts, m);
    else
      ph__marks_queue(ts, m);
    return;
  }
  if (m->kind == PH__MOVE_MARK) ph__relay_mark(ts, from, m);
  ph__target_receive(ts, from, m);
}

int ph__transfer_send(ph_topics *ts, uint32_t node, const ph__transfer_message *m) {
  if (node == PH_SELF) {
    receive(ts, PH_SELF, m);
    return 0;
  }
  const ph__peer *p = peer_at(ts, node);
  if (!p) return PH_ENOCONN;
  ph_buf *b = &ts->buf;
  ph_buf_reset(b);
  ph_w_array(b, 10);
  ph_w_uint(b, PH_M_TOPIC_MOVE);
  ph_w_uint(b, p->session);
  ph_w_uint(b, m->kind);
  ph_w_id(ts->sys, b, m->relay);
  ph_w_id(ts->sys, b, m->target);
  ph_w_uint(b, m->count);
  ph_w_uint(b, m->changes);
  ph_w_bool(b, m->complete);
  ph_w_str(b, m->name, m->name_len);
  if (m->len)
    ph_w_raw(b, m->value, m->len);
  else
    ph_w_nil(b);
  return ph__peer_send(p, b);
}

int ph__read_pid(ph_topics *ts, ph_reader *r, ph_pid *out) {
  ph_token t;
  if (ph_r_next(r, &t) || t.type != PH_T_EXT || t.ext != PH_EXT_PID) return PH_EMALFORMED;
  return ph_id_from_ext(ts->sys, t.ext, t.ptr, t.len, out);
}

static void note_lost_mark(const ph__peer *p, ph_pid end) {
  ph__transfer *x = ph__transfer_find(p->ts, end);
  if (x && ph__is_awaited(ph__publisher_state(x, p->node->index)))
    (void)ph__publisher_set(x, p->node->index, PH__RESUMED); /* it is listed: needs no memory */
}

int ph__hear_move(ph__peer *p, bool current_session, ph_reader *r) {
  ph__transfer_message m = {0};
  uint64_t kind;
  if (ph_r_uint(r, &kind) || kind > PH__MOVE_PUBLISHERS || ph__read_pid(p->ts, r, &m.relay) ||
      ph__read_pid(p->ts, r, &m.target) || ph_r_uint(r, &m.count) || ph_r_uint(r, &m.changes) ||
      ph_r_bool(r, &m.complete) || ph_r_str(r, &m.name, &m.name_len, PH_MAX_TOPIC) ||
      ph_r_value(r, &m.value, &m.len))
    return PH_EMALFORMED;
  m.kind = (ph__transfer_kind)kind;
  ph_pid sender = m.kind == PH__MOVE_REQUEST ? m.target : m.relay;
  if (m.kind != PH__MOVE_MARK && ph_id_node(sender) != p->node->index) return PH_EMALFORMED;
  /* A mark vouches for the messages before it, and those of an earlier session were ignored. */
  if (m.kind != PH__MOVE_MARK || current_session) {
    receive(p->ts, p->node->index, &m);
  } else {
    note_lost_mark(p, m.relay);
    note_lost_mark(p, m.target);
  }
  return 0;
}
