#include "hub/internal.h"

enum { FIRST_RETRY_MS = 1000, LONGEST_RETRY_MS = 30000 };

/* ---- The order of a child */

static void swap_rings(ph_placement *p) {
  const ph_reserve other = p->reserve;
  p->reserve.is_asked = !other.is_asked;
  p->reserve.ring = p->ring;
  p->reserve.answers = p->answers;
  p->reserve.order = p->order;
  p->ring = other.ring;
  p->answers = other.answers;
  p->order = other.order;
}

/* A guided child's order may have drained nodes already. */
static size_t append(ph_member **order, size_t n, ph_member *m) {
  if (ph__is_among(m, n, order)) return n;
  order[n] = m;
  return n + 1;
}

/* Nodes that have the child go first, so that it does not move between drained nodes. */
size_t ph__reserve_append(ph_hub *h, const ph_row *r, size_t n) {
  ph_placement *p = &h->placement;
  swap_rings(p);
  void *strategy = ph__self(h, PH_DISTRIBUTION);
  size_t found = ph__distribution(h)->place(strategy, h, r, p->ring.node_count, p->order);
  swap_rings(p);
  for (size_t i = 0; i < found; i++)
    if (ph__fact_find(r, p->reserve.order[i])) n = append(p->order, n, p->reserve.order[i]);
  for (size_t i = 0; i < found; i++) n = append(p->order, n, p->reserve.order[i]);
  return n;
}

/* ---- Trying again */

/* A child is down for as long as its start hangs, so the clock alone does not repeat that. */
static bool is_retried(const ph_hub *h, const ph_fact *own_pass) {
  if (!own_pass->serial || h->placement.reserve.size == 0) return false;
  if (ph__pass_of(own_pass)->has_hung) return false;
  if (!ph__takes_children(h, &h->self)) return false;
  for (const ph_fact *f = own_pass->row->facts; f; f = f->next)
    if (ph__has_run(f) && ph__is_drained_by_user(f->owner)) return true;
  return false;
}

static void withdraw(ph_hub *h, ph_fact *own_pass) {
  ph__row_dirty(h, own_pass->row);
  ph__own_pass_over(h, own_pass);
}

void ph__reserve_drained(ph_hub *h, const ph_member *m) {
  h->placement.reserve.retries = 0;
  h->placement.reserve.retry_at = PH_NEVER;
  PH_EACH_SAFE(ph_fact, f, &h->self.facts, in_owner) {
    const ph_fact *theirs = f->state == PH_FACT_PASSED ? ph__fact_find(f->row, m) : NULL;
    if (theirs && ph__has_run(theirs)) withdraw(h, f);
  }
}

void ph__reserve_look(ph_hub *h, const ph_fact *own_pass) {
  ph_reserve *reserve = &h->placement.reserve;
  if (reserve->retry_at != PH_NEVER || !is_retried(h, own_pass)) return;
  uint64_t delay = ph_backoff(FIRST_RETRY_MS, reserve->retries, LONGEST_RETRY_MS);
  reserve->retry_at = ph_due(h->env, delay);
}

void ph__reserve_look_at_all(ph_hub *h) {
  if (h->placement.reserve.size == 0) return;
  PH_EACH(const ph_fact, f, &h->self.facts, in_owner)
    if (f->state == PH_FACT_PASSED) ph__reserve_look(h, f);
}

uint64_t ph__reserve_run(ph_hub *h) {
  ph_reserve *reserve = &h->placement.reserve;
  if (reserve->retry_at == PH_NEVER || ph_now(h->env) < reserve->retry_at) return reserve->retry_at;
  reserve->retry_at = PH_NEVER;
  if (reserve->retries < UINT8_MAX) reserve->retries++;
  PH_EACH_SAFE(ph_fact, f, &h->self.facts, in_owner)
    if (f->state == PH_FACT_PASSED && is_retried(h, f)) withdraw(h, f);
  return PH_NEVER;
}
