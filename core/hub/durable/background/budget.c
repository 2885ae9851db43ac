#include "hub/internal.h"

enum { YIELD_MS = 200 };

void ph__budget_yield(ph_hub *h) {
  h->durable.budget.resumes_at = ph_due(h->env, YIELD_MS);
}

bool ph__budget_is_yielding(const ph_hub *h) {
  return h->durable.budget.resumes_at != 0;
}

uint64_t ph__budget_end_turn(ph_hub *h) {
  ph_budget *b = &h->durable.budget;
  if (b->resumes_at) {
    if (ph_now(h->env) < b->resumes_at) return b->resumes_at;
    b->resumes_at = 0;
    ph__kick(h);
  }
  return PH_NEVER;
}
