/* The target's end of a move (move.h): holds new messages back until the relay has sent its own. */
#include "base/log.h"
#include "topic/move.h"

enum { END_MS = 2000 }; /* longer than the relay waits for marks */

static void pass_on(const ph__moving *s, ph_bytes *event, uint64_t missed) {
  if (s->onward)
    ph__transfer_hold(s->onward, event, missed);
  else if (s->own)
    ph__deliver_event(s->own, event, missed, 0);
}

void ph__target_finish(ph__transfer *x) {
  ph__transfer_catch_up(x);
  if (x->uncertain || !x->ended || x->skipped_count)
    PH_EACH(const ph__moving, s, &x->subscriptions, list) pass_on(s, NULL, 1);
  PH_EACH(const ph__held, h, &x->held, list) pass_on(h->subscription, h->event, h->missed);
  PH_EACH(const ph__moving, s, &x->subscriptions, list)
    if (s->missed) pass_on(s, NULL, s->missed);
  ph_list fed;
  ph_list_init(&fed);
  ph_list_move(&fed, &x->fed);
  PH_EACH(ph__transfer, relay, &fed, fed) relay->feeder = NULL;
  ph__transfer_free(x);
  for (ph__transfer *relay; (relay = PH_POP(ph__transfer, &fed, fed));) ph__relay_check(relay);
}

static void time_out(ph_timer *t) {
  ph__target_finish(PH_CONTAINER(t, ph__transfer, timeout));
}

/* The entry of x for that subscriber; NULL: it has none. */
static ph__moving *find_entry(const ph__transfer *x, const ph__topic *t, ph_pid subscriber) {
  const ph__own *o = ph__member_find(x->ts, t, subscriber);
  return o && o->moving && o->moving->transfer == x ? o->moving : NULL;
}

/* Relayed messages precede all that are held, so they are passed on at once. */
static void deliver_relayed(const ph__transfer *x, const ph__transfer_message *m) {
  ph__topic *t = ph__topic_find(x->ts, m->name, m->name_len);
  if (!t) return;
  ph_bytes *event = m->count ? NULL : ph__message_event(t, m->value, m->len);
  uint64_t missed = m->count ? m->count : 1;
  const ph__moving *s = find_entry(x, t, x->target);
  if (s) pass_on(s, event, missed);
  if (s && s->own->proc->mailbox.count == (s->own->limit + 1) / 2) x->ts->ahead = true;
  PH_EACH(const ph__transfer, relay, &x->fed, fed)
    if ((s = find_entry(x, t, relay->key))) pass_on(s, event, missed);
  ph_bytes_unref(x->ts->sys->env, event);
}

void ph__target_receive(ph_topics *ts, uint32_t from, const ph__transfer_message *m) {
  ph__transfer *x = ph__transfer_find(ts, m->target);
  if (!x || x->is_relay || x->relay != m->relay) return;
  if (m->kind == PH__MOVE_MARK) {
    ph__transfer_catch_up(x);
    ph__transfer_unskip(x, from);
  } else if (m->kind == PH__MOVE_EVENT) {
    x->count++;
    deliver_relayed(x, m);
  } else {
    x->ended = true;
    x->uncertain |= !m->complete || m->count != x->count;
  }
  if (x->ended && !x->skipped_count) ph__target_finish(x);
}

/* ---- Feeding a relay */

bool ph__target_feed(ph__transfer *x, ph__transfer *relay) {
  bool has_process = !ph__is_hidden(x->target);
  relay->feeder = x;
  ph_list_push(&x->fed, &relay->fed);
  PH_EACH(const ph__moving, s, &relay->subscriptions, list) {
    bool is_moving = !has_process || find_entry(x, s->own->m.key.topic, x->target);
    if (is_moving && !ph__transfer_add(x, s->own)) return false;
  }
  /* The relay gets a copy of what is held for the process. The copies are appended to the list. */
  PH_EACH(const ph__held, h, &x->held, list) {
    const ph__moving *s = h->subscription;
    if (!s->own || s->onward) continue;
    ph__transfer_hold(find_entry(x, s->own->m.key.topic, relay->key), h->event, h->missed);
  }
  PH_EACH(const ph__moving, s, &x->subscriptions, list)
    if (s->own && !s->onward) find_entry(x, s->own->m.key.topic, relay->key)->missed += s->missed;
  return true;
}

/* ---- Beginning */

ph__transfer *ph__target_begin(ph_topics *ts, ph_pid target, ph_pid relay) {
  ph__transfer *x = ph__transfer_new(ts, target, time_out, END_MS);
  if (!x) return NULL;
  x->relay = relay;
  x->target = target;
  return x;
}

/* Takes the unread messages of the moving subscriptions out of the mailbox. A relay has them too,
 * unless the source has handled them. Without a relay they are held, to follow `topic_missed`. */
static void withdraw_unread(const ph__transfer *x, ph_proc *p, bool has_relay) {
  ph__parsed event;
  for (ph_msg *before = NULL, *m; (m = before ? before->next : p->mailbox.head);) {
    const ph__own *o =
        ph__parse_message(x->ts, m, &event) ? ph__member_find(x->ts, event.topic, p->pid) : NULL;
    if (!o || !o->moving) {
      before = m;
      continue;
    }
    if (!has_relay) ph__transfer_hold(o->moving, event.value ? m->value : NULL, event.missed);
    ph_msg_free(p->sys, ph_recv_at(p, before));
    p->taken++;
  }
}

/* The target's `init` replaces the subscriptions that the source's `init` has made. Those that the
 * source has made or changed later replace those of the target's `init`. */
static int take_subscription(ph__transfer *x, ph_proc *p, ph__packed *from) {
  ph_topics *ts = x->ts;
  ph_topic_options options;
  const char *name;
  size_t n;
  int err = ph__packed_next(from, &name, &n, &options);
  if (err) return err;
  const ph__topic *t = ph__topic_find(ts, name, n);
  ph__own *o = t ? ph__member_find(ts, t, p->pid) : NULL;
  if (!o && options.initial) return 0;
  bool applies = !options.initial && (!o || o->initial);
  if (applies && (err = ph_subscribe(ts, p, name, n, &options))) return err;
  o = ph__member_find(ts, ph__topic_find(ts, name, n), p->pid);
  return o->moving || ph__transfer_add(x, o) ? 0 : PH_ENOMEM;
}

static bool is_reachable(ph_topics *ts, ph_pid relay) {
  const ph_nodeent *node = ph_sys_node_at(ts->sys, ph_id_node(relay));
  return ph_id_node(relay) == PH_SELF || (node->peer && node->topics);
}

/* A node that has only just connected is asked too. It sends its marks once it is ready. */
bool ph__target_request(ph__transfer *x) {
  ph_topics *ts = x->ts;
  if (!is_reachable(ts, x->relay) || !ph__transfer_skip(x, PH_SELF)) return false;
  PH_EACH(const ph__peer, p, &ts->peers, all)
    if (p->node->peer && !ph__transfer_skip(x, p->node->index)) return false;
  ph__transfer_message m = {.kind = PH__MOVE_REQUEST,
                            .relay = x->relay,
                            .target = x->target,
                            .count = x->skipped_count,
                            .changes = ts->number};
  /* Marks are sent in a later turn, so `skipped` does not change here. A lost request times out. */
  for (size_t i = 0; i < x->skipped_count; i++) (void)!ph__transfer_send(ts, x->skipped[i], &m);
  return true;
}

static int take_subscriptions(ph_topics *ts, ph_proc *p, ph__packed *from) {
  ph__transfer *x = ph__transfer_find(ts, p->pid);
  if (x) ph__target_finish(x);
  x = ph__target_begin(ts, p->pid, from->relay);
  if (!x) return PH_ENOMEM;
  int err = 0;
  while (!err && from->count > 0) err = take_subscription(x, p, from);
  bool has_relay = !err && ph__target_request(x);
  withdraw_unread(x, p, has_relay);
  if (!has_relay) ph__target_finish(x);
  return err;
}

void ph_topics_take_over(ph_topics *ts, ph_proc *p, const uint8_t *state, size_t n) {
  ph__packed from;
  char who[PH_PROC_TEXT];
  int err = ph__packed_open(ts, state, n, &from);
  if (err == PH_ENOTFOUND) return;
  if (!err) err = take_subscriptions(ts, p, &from);
  if (err)
    ph_logf(ts->sys->env, PH_LOG_WARN, "%s could not take over its subscriptions: %s",
            ph_proc_show(ts->sys, p->pid, who), ph_err_text(err));
}
