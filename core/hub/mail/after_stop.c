/* A message that follows a stop of this node is for the next child of that id.
 *
 * It waits apart from the earlier messages, until the stop has taken effect or has failed. Then it
 * is routed as if it had just been sent.
 *
 * A child with exactly_once needs its messages to finish its work after a stop, and passes the
 * others on to its successor (lua/phub/app/once/delivery/succession.lua). */
#include "hub/internal.h"

bool ph_hub_awaits_stop(ph_hub *h, const char *id, size_t n) {
  if (h->mail.own_stops == 0 || PH_BROKEN(AFTER_STOP)) return false;
  const ph_row *r = ph_hub_find(h, id, n);
  if (r && r->live->spec->exactly_once) return false;
  return h->mail.is_stopping(h, id, n);
}

void ph__after_stop_add(ph_hub *h, ph_pending *p, ph_route *r) {
  ph_mail *x = ph__mail_of(r);
  if (x) x->start = 0;
  if (x) x->next_op = h->requests.op_count;
  ph_list_push(&p->after_stop, &r->list);
  ph__pending_look(h, p);
}

void ph__after_stop_done(ph_hub *h, const char *id, size_t n, uint64_t op) {
  ph_pending *p = ph__pending_find(h, id, n);
  if (p && p->after_last_stop <= op) p->after_last_stop = op + 1;
}

static bool has_follower(const ph_list *routes) {
  PH_EACH(ph_route, r, routes, list)
    if (ph__mail_of(r) && ph__mail_of(r)->next_op) return true;
  return false;
}

bool ph__after_stop_has_mail(ph_hub *h, const char *id, size_t n) {
  const ph_pending *p = ph__pending_find(h, id, n);
  return p && (has_follower(&p->after_stop) || has_follower(&p->routes) || has_follower(&p->late));
}

/* Drops the casts that a second stop has followed. Calls stay: their callers still wait, so they
 * are concurrent with that stop. */
static void drop_stopped_mail(ph_pending *p) {
  PH_EACH_SAFE(ph_route, r, &p->after_stop, list) {
    const ph_mail *x = ph__mail_of(r);
    if (!x || x->next_op >= p->after_last_stop) continue;
    ph_timer_stop(&p->hub->sys->timers, &r->timer);
    ph_list_remove(&r->list);
    r->done(r, PH_ENOCHILD, 0);
  }
}

/* Nothing that was learned about the stopped child holds for the next one. */
static void forget_child(ph_hub *h, ph_pending *p) {
  ph__fence_end(&p->barrier);
  ph__origin_end(h, &p->previous);
  ph_bytes_unref(h->env, p->why);
  p->why = NULL;
  p->question = ph__question(h);
  p->inquiry = PH_UNASKED;
  p->since = ph_now(h->env);
  p->lived = p->stopped = p->starts = false;
  p->tries = 0;
}

/* Earlier messages that find no child get their answer first, since they must not start one. */
bool ph__after_stop_admit(ph_hub *h, ph_pending *p) {
  if (ph_list_empty(&p->after_stop)) return true;
  bool has_earlier = ph__pending_has_routable(p);
  if (p->answering || (has_earlier && !ph_hub_find(h, p->id, p->id_len))) return has_earlier;
  if (ph_hub_awaits_stop(h, p->id, p->id_len)) {
    if (!has_earlier) p->inquiry = PH_AWAITS_OWN_REQUEST;
    return has_earlier;
  }
  drop_stopped_mail(p);
  if (ph__pending_is_empty(p)) {
    ph__pending_check(h, p);
    return false;
  }
  if (!has_earlier) forget_child(h, p);
  PH_EACH(const ph_route, r, &p->after_stop, list) p->has_probes |= r->probes;
  ph_list_move(has_earlier ? &p->late : &p->routes, &p->after_stop);
  return true;
}
