/* Limits the start of a child that has come from another node. The child runs nowhere meanwhile,
 * so a start that hangs is abandoned and counts as failed, and the next node tries at once.
 *
 * The limit doubles each time that it has passed for the child on this node, and once more if
 * another node has passed the child over. So a start that is only slow succeeds in the end.
 * A first start has its requester's timeout instead, and an arrival has that of its move.
 *
 * Most starts end at once. A start gets its timer only when a periodic check finds it running. */
#include "hub/internal.h"

enum {
  LIMIT_MS = 60000,
  CHECK_MS = 1000,
  STALL_MS = LIMIT_MS / 2 /* without a new start, after which the queue counts as blocked */
};

static bool has_limit(const ph_child *c) {
  bool has_come_here = !c->is_first && !c->ran && !ph__is_secret(c);
  return has_come_here && c->then != PH_THEN_NONE;
}

static bool was_passed_over_elsewhere(const ph_hub *h, const ph_row *r) {
  for (const ph_fact *f = r->passes; f; f = f->next)
    if (f->serial && f->owner != &h->self) return true;
  return false;
}

static void arm(ph_hub *h, ph_child *c) {
  unsigned doublings = ph__count_hangs(h, c->row) + was_passed_over_elsewhere(h, c->row);
  uint64_t ms = ph_backoff(LIMIT_MS, doublings, UINT32_MAX);
  (void)ph__child_set_timer(c, PH_USE_SLOW_START, ms); /* the next check repeats a failure */
}

void ph__slow_starts_watch(ph_hub *h) {
  if (h->children.slow_starts.check_at == PH_NEVER)
    h->children.slow_starts.check_at = ph_due(h->env, CHECK_MS);
}

uint64_t ph__slow_starts_run(ph_hub *h) {
  ph_slow_starts *watch = &h->children.slow_starts;
  if (watch->check_at == PH_NEVER || ph_now(h->env) < watch->check_at) return watch->check_at;
  watch->check_at = PH_NEVER;
  if (watch->token != h->children.next_token) watch->progress_at = ph_now(h->env);
  watch->token = h->children.next_token;
  ph_index_iter it = {0};
  for (ph_child *c; (c = ph_index_next(&h->children.tokens, &it));) {
    if (!has_limit(c)) continue;
    if (ph__timer_use(c) == PH_USE_NONE) arm(h, c);
    ph__slow_starts_watch(h);
  }
  return watch->check_at;
}

static bool can_return(ph_hub *h, const ph_child *c) {
  return c->row->live && has_limit(c) && ph__may_run_elsewhere(h, c->row);
}

static bool is_queue_blocked(const ph_hub *h) {
  const ph_slow_starts *watch = &h->children.slow_starts;
  bool is_full = h->children.starting >= h->cfg.max_concurrent_starts;
  return is_full && ph_now(h->env) - watch->progress_at >= PH_MS(STALL_MS);
}

/* These would wait for the limit once for each round of max_concurrent_starts. */
static void return_queued(ph_hub *h) {
  ph_list queued;
  ph_list_init(&queued);
  ph_list_move(&queued, &h->children.queue);
  for (ph_child *c; (c = PH_POP(ph_child, &queued, list));) {
    ph_list_push(&h->children.queue, &c->list);
    if (!can_return(h, c) || !ph__child_extra(c)) continue;
    c->extra->has_hung = true;
    ph__child_failed(h, c);
  }
}

void ph__slow_start_expires(ph_hub *h, ph_child *c) {
  if (!can_return(h, c)) return; /* the next check arms the timer again */
  if (is_queue_blocked(h)) return_queued(h);
  c->extra->has_hung = true;
  ph__child_abandon_start(h, c);
}
