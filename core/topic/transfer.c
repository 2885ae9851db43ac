/* What both ends of a move share: the subscriptions, and the messages that are held for them. */
#include <string.h>

#include "base/broken.h"
#include "topic/move.h"

static bool has_key(const void *item, const void *key) {
  return ((const ph__transfer *)item)->key == *(const ph_pid *)key;
}

ph__transfer *ph__transfer_find(const ph_topics *ts, ph_pid key) {
  return ph_index_find(&ts->transfer_index, ph_hash64(key), has_key, &key);
}

ph__transfer *ph__transfer_new(ph_topics *ts, ph_pid key, void (*timeout)(ph_timer *),
                               uint64_t ms) {
  ph_sys *s = ts->sys;
  ph__transfer *x = ph_zalloc(s->env, sizeof *x);
  if (!x) return NULL;
  x->ts = ts;
  x->key = key;
  ph_list_init(&x->subscriptions);
  ph_list_init(&x->held);
  ph_list_init(&x->fed);
  ph_timer_init(&x->timeout, timeout);
  if (ph_timer_start(&s->timers, &x->timeout, ph_due(s->env, ms)) ||
      ph_index_put(&ts->transfer_index, ph_hash64(key), x)) {
    ph_timer_stop(&s->timers, &x->timeout);
    ph_free(s->env, x);
    return NULL;
  }
  ph_list_push(&ts->transfers, &x->all);
  return x;
}

bool ph__transfer_add(ph__transfer *x, ph__own *o) {
  ph__moving *s = ph_zalloc(x->ts->sys->env, sizeof *s);
  if (!s) return false;
  s->transfer = x;
  s->own = o;
  s->onward = o->moving;
  o->moving = s;
  ph_list_push(&x->subscriptions, &s->list);
  return true;
}

void ph__transfer_free(ph__transfer *x) {
  ph_topics *ts = x->ts;
  const ph_env *env = ts->sys->env;
  for (ph__held *h; (h = PH_POP(ph__held, &x->held, list)); ph_free(env, h))
    ph_bytes_unref(env, h->event);
  for (ph__moving *s; (s = PH_POP(ph__moving, &x->subscriptions, list)); ph_free(env, s)) {
    if (!s->own) continue;
    if (x->is_relay)
      ph__own_leave(s->own);
    else
      s->own->moving = s->onward;
  }
  if (x->is_relay) ph_list_remove(&x->fed);
  for (ph__transfer *relay; (relay = PH_POP(ph__transfer, &x->fed, fed));) relay->feeder = NULL;
  ph_bytes_unref(env, x->owner);
  ph_timer_stop(&ts->sys->timers, &x->timeout);
  ph_index_remove(&ts->transfer_index, ph_hash64(x->key), x);
  ph_list_remove(&x->all);
  ph_free(env, x->publishers);
  ph_free(env, x);
}

void ph__transfers_free(ph_topics *ts) {
  for (ph__transfer *x; (x = PH_FIRST(ph__transfer, &ts->transfers, all));) ph__transfer_free(x);
}

/* ---- Publishers */

/* The number of publishers that precede that node. */
static size_t position_of(const ph__transfer *x, uint32_t node) {
  size_t low = 0;
  size_t high = x->publisher_count;
  while (low < high) {
    size_t middle = (low + high) / 2;
    if (x->publishers[middle].node < node)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

static ph__publisher *find_publisher(const ph__transfer *x, uint32_t node) {
  size_t at = position_of(x, node);
  return at < x->publisher_count && x->publishers[at].node == node ? &x->publishers[at] : NULL;
}

ph__mark_state ph__publisher_state(const ph__transfer *x, uint32_t node) {
  const ph__publisher *p = find_publisher(x, node);
  return p ? p->state : PH__UNLISTED;
}

/* Deferred events arrived before this change, so the previous state decides about them. */
bool ph__publisher_set(ph__transfer *x, uint32_t node, ph__mark_state state) {
  ph__publisher *p = find_publisher(x, node);
  ph__transfer_catch_up(x);
  if (!p) {
    p = ph_realloc(x->ts->sys->env, x->publishers, (x->publisher_count + 1) * sizeof *p);
    if (!p) return false;
    x->publishers = p;
    size_t at = position_of(x, node);
    p += at;
    memmove(p + 1, p, (x->publisher_count++ - at) * sizeof *p);
  }
  *p = (ph__publisher){node, state};
  return true;
}

size_t ph__publishers_in(const ph__transfer *x, ph__mark_state state) {
  size_t count = 0;
  for (size_t i = 0; i < x->publisher_count; i++) count += x->publishers[i].state == state;
  return count;
}

bool ph__is_awaited(ph__mark_state state) {
  return state == PH__UNASKED || state == PH__ASKED || state == PH__RESUMED;
}

void ph__transfers_note_session(const ph__peer *p) {
  uint32_t node = p->node->index;
  bool is_resumed = p->asked || p->node->losses;
  PH_EACH(ph__transfer, x, &p->ts->transfers, all) {
    ph__publisher *publisher = find_publisher(x, node);
    if (x->phase == PH__SKIPPING) {
      ph__target_ask(x, node);
      continue;
    }
    if (!publisher || !ph__is_awaited(publisher->state)) continue;
    if (!x->is_relay && publisher->state == PH__UNASKED)
      ph__target_ask(x, node);
    else if (is_resumed)
      publisher->state = PH__RESUMED;
  }
}

/* A transfer that becomes complete is ended by its timer: ending it in this loop could free other
 * transfers of the list. */
void ph__transfers_note_leave(const ph__peer *p) {
  ph_sys *s = p->ts->sys;
  uint32_t node = p->node->index;
  bool has_broken_session = p->asked && (p->asks || p->forgets);
  if (has_broken_session) return;
  PH_EACH(ph__transfer, x, &p->ts->transfers, all) {
    ph__mark_state state = ph__publisher_state(x, node);
    bool may_be_listed = state == PH__UNLISTED && x->phase == PH__IDLE;
    if (state != PH__UNASKED && state != PH__ASKED && !may_be_listed) continue;
    if (!ph__publisher_set(x, node, PH__LEFT)) continue;
    if (x->is_relay ? ph__relay_is_complete(x) : ph__target_is_complete(x))
      (void)ph_timer_start(&s->timers, &x->timeout, ph_now(s->env)); /* it is armed */
  }
}

void ph__transfer_catch_up(ph__transfer *x) {
  PH_EACH(ph__moving, s, &x->subscriptions, list)
    if (s->own) ph__catch_up(s->own);
}

/* ---- Held messages */

void ph__transfer_hold(ph__moving *s, uint32_t from, ph_bytes *event, uint64_t missed) {
  ph__transfer *x = s->transfer;
  bool room = !s->missed && s->held < s->own->limit && s->bytes < PH__UNREAD_BYTES;
  ph__held *h = room ? ph_alloc(x->ts->sys->env, sizeof *h) : NULL;
  if (!h) {
    s->missed += missed;
    return;
  }
  *h = (ph__held){.subscription = s, .event = ph_bytes_ref(event), .missed = missed, .from = from};
  ph_list_push(&x->held, &h->list);
  s->held++;
  s->bytes += event ? event->len : 0;
}

void ph__transfer_drop(ph__transfer *x, uint32_t from) {
  const ph_env *env = x->ts->sys->env;
  PH_EACH_SAFE(ph__held, h, &x->held, list) {
    if (h->from != from) continue;
    h->subscription->held--;
    h->subscription->bytes -= h->event ? h->event->len : 0;
    ph_list_remove(&h->list);
    ph_bytes_unref(env, h->event);
    ph_free(env, h);
  }
}

/* The rule of move.h. As an exception, the relay keeps `topic_missed` from an unlisted node: the
 * gap may be on the link to the relay's node only, and then the target gets no notice of it. */
static bool is_responsible(const ph__transfer *x, uint32_t from, bool is_notice) {
  ph__mark_state state = ph__publisher_state(x, from);
  if (!x->is_relay) return !ph__is_awaited(state);
  if (state != PH__UNLISTED) return state != PH__MARKED;
  bool has_list = x->phase == PH__REQUESTED || x->phase == PH__LISTED;
  return !has_list || is_notice || PH_BROKEN(TOPIC_UNLISTED);
}

void ph__moving_take(ph__moving *s, uint32_t from, ph_bytes *event, uint64_t missed) {
  if (s->onward && !is_responsible(s->onward->transfer, from, !event)) return;
  if (s->transfer->phase == PH__SKIPPING)
    ph__target_filter(s, from, event, missed);
  else if (is_responsible(s->transfer, from, !event))
    ph__transfer_hold(s, from, event, missed);
}

void ph__moving_left(ph__moving *s) {
  s->own = NULL;
  s->onward = NULL;
}
