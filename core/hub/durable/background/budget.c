#include "hub/internal.h"

enum { SLICE_MS = 2, PIECES = 16, NEGLIGIBLE_SHARE = 256 };
enum { YIELD_MS = 200 };

bool ph__budget_has_time(ph_hub *h) {
  ph_budget *b = &h->durable.budget;
  if (!b->slice_ends_at) b->slice_ends_at = ph_due(h->env, SLICE_MS);
  if (ph_now(h->env) < b->slice_ends_at) return true;
  ph__kick(h);
  return false;
}

void ph__budget_yield(ph_hub *h) {
  h->durable.budget.resumes_at = ph_due(h->env, YIELD_MS);
}

bool ph__budget_is_yielding(const ph_hub *h) {
  return h->durable.budget.resumes_at != 0;
}

size_t ph__budget_bytes(const ph_hub *h) {
  return h->node->piece_bytes * PIECES;
}

bool ph__budget_is_negligible(const ph_hub *h, uint64_t bytes) {
  return bytes <= ph__budget_bytes(h) / NEGLIGIBLE_SHARE;
}

bool ph__budget_has_room(const ph_hub *h) {
  return h->durable.budget.held < ph__budget_bytes(h) || PH_BROKEN(BUDGET);
}

void ph__budget_hold(ph_hub *h, ph_budget_hold *hold, uint64_t bytes) {
  ph_budget *b = &h->durable.budget;
  ph__budget_release(h, hold);
  hold->bytes = bytes < UINT32_MAX ? (uint32_t)bytes : UINT32_MAX;
  hold->round = b->round;
  b->held += hold->bytes;
  b->progress_at = ph_now(h->env);
}

void ph__budget_release(ph_hub *h, ph_budget_hold *hold) {
  ph_budget *b = &h->durable.budget;
  if (hold->bytes && hold->round == b->round) {
    PH_ASSERT(b->held >= hold->bytes);
    b->held -= hold->bytes;
    b->progress_at = ph_now(h->env);
    ph__kick(h);
  }
  hold->bytes = 0;
}

uint64_t ph__budget_end_turn(ph_hub *h) {
  ph_budget *b = &h->durable.budget;
  b->slice_ends_at = 0;
  if (b->resumes_at) {
    if (ph_now(h->env) < b->resumes_at) return b->resumes_at;
    b->resumes_at = 0;
    ph__kick(h);
  }
  if (!b->held) return PH_NEVER;
  uint64_t stalls_at = b->progress_at + PH_MS(PH_STALLED_MS);
  if (ph_now(h->env) < stalls_at) return stalls_at;
  b->round++;
  b->held = 0;
  ph__kick(h);
  return PH_NEVER;
}
