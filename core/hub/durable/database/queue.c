/* The queues in which queries wait for a request of the session, or for the end of a delay. */
#include "hub/internal.h"

enum { LOOK_NS = 1000 };

void ph_hub_query_cancel(ph_hub *h, ph_query *q) {
  if (q->place) h->session->sent[q->place - 1] = NULL;
  q->place = 0;
  if (q->list.next) ph_list_remove(&q->list);
}

static ph_list *queue_for(ph_session *s, const ph_query *q) {
  if (q->op.kind == PH_DB_CHECK) return &s->checks;
  return q->op.kind < PH_DB_FIND ? &s->writes : &s->reads;
}

void ph_hub_query(ph_hub *h, ph_query *q) {
  ph_hub_query_cancel(h, q);
  ph_list_push(queue_for(h->session, q), &q->list);
  if (h->session->step == PH_SESSION_IDLE) ph__kick(h);
}

void ph__query_later(ph_hub *h, ph_query *q, uint8_t *tries, uint64_t most_ms) {
  ph_session *s = h->session;
  uint64_t ms = ph_backoff(2, *tries, most_ms);
  *tries += ms < most_ms;
  ph_hub_query_cancel(h, q);
  q->due = ph_due(h->env, ms);
  ph_list_push(&s->delayed, &q->list);
  if (q->due < s->delayed_at) s->delayed_at = q->due;
  ph__kick(h);
}

/* The more queries wait, the less often they are looked at. */
void ph__queries_end_delays(ph_hub *h, uint64_t until) {
  ph_session *s = h->session;
  uint64_t not_before = ph_now(h->env);
  s->delayed_at = PH_NEVER;
  PH_EACH_SAFE(ph_query, q, &s->delayed, list) {
    if (q->due <= until)
      ph_hub_query(h, q);
    else if (q->due < s->delayed_at)
      s->delayed_at = q->due;
    not_before += LOOK_NS;
  }
  if (s->delayed_at < not_before) s->delayed_at = not_before;
}

void ph__query_put_back(ph_hub *h, ph_query *q) {
  ph_list *queue = queue_for(h->session, q);
  ph_list *own = queue == &h->session->writes ? ph__setback_queue(h, q->op.id) : NULL;
  ph_list_push((own ? own : queue)->next, &q->list);
}
