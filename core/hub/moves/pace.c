#include "hub/internal.h"

enum { FIRST_BYTES = 128 << 10, MOST_BYTES = 1 << 30 };
enum { UNKNOWN_BYTES = 8 << 10 }; /* of a handover, until some state has been captured */
enum { QUICK_MS = 400, LONGEST_MS = 1500 };
enum { OVERDUE_MS = 1000, MOST_OVERDUE_MS = 8000, SLOWEST_BYTES_PER_MS = 128 };
/* The new node may have a child's state already, so few children prove little about the link. */
enum { GROWTH_PER_CHILD = 4, MOST_GROWTH = 32 };

static void next_batch(ph_batches *b) {
  ph__fence_end(&b->behind);
  b->number = b->number % UINT8_MAX + 1;
  b->bytes = b->children = b->arrived = 0;
}

void ph__batches_reset(ph_hub *h) {
  ph_batches *b = &h->moves.batches;
  next_batch(b);
  b->budget = FIRST_BYTES;
  b->quickest = PH_NEVER;
  b->handed = b->handed_bytes = 0;
}

bool ph__batch_is_full(const ph_hub *h) {
  return h->moves.batches.bytes >= h->moves.batches.budget && !ph__are_moves_forced(h);
}

static size_t handover_size(const ph_batches *b) {
  return b->handed ? b->handed_bytes / b->handed : UNKNOWN_BYTES;
}

static size_t state_size(const ph_hub *h, const ph_child *c) {
  const ph_saver *s = ph__saver_of(c);
  if (s) return s->handle.state == PH_HANDLE_OPEN ? s->handle.backend->size(&s->handle) : 0;
  return ph__has_unsaved_state(h, c) ? handover_size(&h->moves.batches) : 0;
}

bool ph__batch_admits(ph_hub *h, ph_child *c) {
  ph_batches *b = &h->moves.batches;
  ph_row *r = c->row;
  size_t bytes = state_size(h, c);
  if (!bytes || !r->live || r->live->batch == b->number || ph__has_replicas(h, r)) return true;
  const ph_member *home = r->passes ? ph__home_of(h, r) : NULL;
  if (home && ph__pinned(r, home)) return true;
  if (ph__batch_is_full(h)) {
    b->has_deferred = true;
    return false;
  }
  if (b->children++ == 0) b->began = ph_now(h->env);
  b->bytes += bytes;
  r->live->batch = b->number;
  return true;
}

void ph__batch_captured(ph_hub *h, const ph_child *c, size_t bytes) {
  ph_batches *b = &h->moves.batches;
  if (!c->row->live || c->row->live->batch != b->number) return;
  b->handed++;
  b->handed_bytes += bytes;
  size_t likely = b->children * handover_size(b);
  if (likely > b->bytes) b->bytes = likely;
}

static bool has_arrived(const ph_hub *h, const ph_row *r) {
  for (const ph_fact *f = r->facts; f; f = f->next) {
    bool is_settled = f->state == PH_FACT_RUNNING || f->state == PH_FACT_BACKOFF;
    if (is_settled && f->owner != &h->self) return true;
  }
  return false;
}

void ph__batch_look(ph_hub *h, ph_row *r) {
  ph_batches *b = &h->moves.batches;
  if (!r->live || !r->live->batch || !has_arrived(h, r)) return;
  b->arrived += r->live->batch == b->number;
  r->live->batch = 0;
}

/* Round trips, syncs and start functions take their time whatever the size is. So a batch may take
 * twice as long as the quickest one. */
static void resize(ph_batches *b, size_t delivered, uint64_t took) {
  if (took < b->quickest) b->quickest = took;
  double allowed = 2.0 * (double)b->quickest;
  if (allowed < (double)PH_MS(QUICK_MS)) allowed = (double)PH_MS(QUICK_MS);
  if (allowed > (double)PH_MS(LONGEST_MS)) allowed = (double)PH_MS(LONGEST_MS);
  double growth = allowed / (double)(took + 1);
  if (growth > MOST_GROWTH) growth = MOST_GROWTH;
  if (growth > GROWTH_PER_CHILD * (double)b->children)
    growth = GROWTH_PER_CHILD * (double)b->children;
  double bytes = growth * (double)delivered;
  b->budget = bytes < FIRST_BYTES ? FIRST_BYTES : bytes > MOST_BYTES ? MOST_BYTES : (size_t)bytes;
}

static size_t mean_size(const ph_batches *b) {
  return b->bytes / b->children;
}

/* The barrier shows that whole states have arrived. It passes those that travel in pieces. */
static void end_batch(ph_hub *h, ph_fence *behind) {
  ph_batches *b = &h->moves.batches;
  bool has_delivered_all = behind && mean_size(b) <= h->node->piece_bytes;
  size_t delivered = has_delivered_all ? b->bytes : b->arrived * mean_size(b);
  if (b->bytes >= b->budget) resize(b, delivered, ph_now(h->env) - b->began);
  next_batch(b);
  ph__kick(h);
}

/* All but a quarter, or all but one. */
static bool have_most_arrived(const ph_batches *b) {
  size_t late = b->arrived < b->children ? b->children - b->arrived : 0;
  return b->arrived > 0 && (late <= 1 || late <= b->children / 4);
}

uint64_t ph__batch_due(const ph_hub *h) {
  const ph_batches *b = &h->moves.batches;
  if (!b->children || ph__fence_waits(&b->behind)) return PH_NEVER;
  uint64_t ms = mean_size(b) / SLOWEST_BYTES_PER_MS;
  if (ms < OVERDUE_MS) ms = OVERDUE_MS;
  if (ms > MOST_OVERDUE_MS) ms = MOST_OVERDUE_MS;
  return b->began + PH_MS(ms);
}

void ph__batch_run(ph_hub *h) {
  ph_batches *b = &h->moves.batches;
  if (!b->children) return;
  if (have_most_arrived(b))
    end_batch(h, NULL);
  else if (ph_now(h->env) >= ph__batch_due(h))
    ph__fence(h, &b->behind, PH_ACTORS, end_batch);
}
