/* What both ends of a move share: the subscriptions, and the messages that are held for them. */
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
  ph_free(env, x->skipped);
  ph_free(env, x);
}

void ph__transfers_free(ph_topics *ts) {
  for (ph__transfer *x; (x = PH_FIRST(ph__transfer, &ts->transfers, all));) ph__transfer_free(x);
}

/* ---- Whose messages belong to the other end */

static uint32_t *find_skipped(const ph__transfer *x, uint32_t node) {
  for (size_t i = 0; i < x->skipped_count; i++)
    if (x->skipped[i] == node) return &x->skipped[i];
  return NULL;
}

bool ph__transfer_skips(const ph__transfer *x, uint32_t node) {
  return find_skipped(x, node) != NULL;
}

bool ph__transfer_skip(ph__transfer *x, uint32_t node) {
  if (find_skipped(x, node)) return true;
  uint32_t *all = ph_realloc(x->ts->sys->env, x->skipped, (x->skipped_count + 1) * sizeof *all);
  if (!all) return false;
  all[x->skipped_count++] = node;
  x->skipped = all;
  return true;
}

void ph__transfer_unskip(ph__transfer *x, uint32_t node) {
  uint32_t *at = find_skipped(x, node);
  if (at) *at = x->skipped[--x->skipped_count];
}

void ph__transfer_catch_up(ph__transfer *x) {
  PH_EACH(ph__moving, s, &x->subscriptions, list)
    if (s->own) ph__catch_up(s->own);
}

/* ---- Held messages */

void ph__transfer_hold(ph__moving *s, ph_bytes *event, uint64_t missed) {
  ph__transfer *x = s->transfer;
  bool room = !s->missed && s->held < s->own->limit && s->bytes < PH__UNREAD_BYTES;
  ph__held *h = room ? ph_alloc(x->ts->sys->env, sizeof *h) : NULL;
  if (!h) {
    s->missed += missed;
    return;
  }
  *h = (ph__held){.subscription = s, .event = ph_bytes_ref(event), .missed = missed};
  ph_list_push(&x->held, &h->list);
  s->held++;
  s->bytes += event ? event->len : 0;
}

void ph__moving_take(ph__moving *s, uint32_t from, ph_bytes *event, uint64_t missed) {
  if (find_skipped(s->transfer, from)) return;
  if (s->onward && find_skipped(s->onward->transfer, from)) return;
  ph__transfer_hold(s, event, missed);
}

void ph__moving_left(ph__moving *s) {
  s->own = NULL;
  s->onward = NULL;
}
