/* What the holder of a child can tell a node that joins: that the child fails on the holder too, or
 * that it has worked on an earlier node of that name. It also tells whether the child has been
 * crashing, because the next node may restart before the new one has seen a crash itself.
 *
 * A row remembers only the name of the last node that the child has had to leave. That is enough
 * for a rolling restart, and takes no memory. */
#include "hub/internal.h"

enum { RECOVERY_MS = 10000 }; /* a child that has run for so long since a crash works */

static uint64_t name_hash(const ph_member *m) {
  return ph_ring_hash(m->node->name, m->node->name_len);
}

uint8_t ph__departed_number(const ph_hub *h, ph_key name) {
  const ph_rejections *all = &h->children.rejections;
  uint64_t hash = ph_ring_hash(name.p, name.n);
  for (uint8_t i = 0; i < all->departed_count; i++)
    if (all->departed[i] == hash) return (uint8_t)(i + 1);
  return 0;
}

static void forget_names(ph_hub *h) {
  h->children.rejections.departed_count = 0;
  for (size_t i = 0; i < PH_BUCKETS; i++)
    PH_EACH(ph_row, r, &h->registry.buckets[i], bucket) r->worked_on = 0;
}

static uint8_t number_name(ph_hub *h, const ph_member *m) {
  ph_rejections *all = &h->children.rejections;
  uint8_t number = ph__departed_number(h, (ph_key){m->node->name, m->node->name_len});
  if (number) return number;
  if (all->departed_count == PH_DEPARTED_NAMES) forget_names(h);
  all->departed[all->departed_count] = name_hash(m);
  return ++all->departed_count;
}

bool ph__has_crashed_within(const ph_hub *h, const ph_fact *f, uint64_t ms) {
  return f->has_crashed && ph__has_restarted_within(h, f, ms);
}

/* A sleeper may have come there asleep. A child that keeps crashing runs now and then. */
static bool has_worked(const ph_hub *h, const ph_fact *f) {
  bool is_recovering = f->row->has_crashed && ph__has_restarted_within(h, f, RECOVERY_MS);
  return ph__has_run(f) && f->last != 0 && !is_recovering;
}

void ph__note_departure(ph_hub *h, const ph_member *m) {
  if (ph_list_empty(&m->facts)) return;
  uint8_t number = number_name(h, m);
  PH_EACH(const ph_fact, f, &m->facts, in_owner) {
    f->row->was_crashing = f->row->has_crashed = ph__is_crashing(f);
    if (has_worked(h, f)) f->row->worked_on = number & PH_DEPARTED_NAMES;
  }
}

ph_testimony ph__testimony_for(ph_hub *h, const ph_row *r, const ph_member *m) {
  if (ph__has_rejection(h, r)) return PH_FAILS_ELSEWHERE;
  if (!r->worked_on) return PH_NO_TESTIMONY;
  bool is_that_name = h->children.rejections.departed[r->worked_on - 1] == name_hash(m);
  return is_that_name ? PH_HAS_WORKED_HERE : PH_NO_TESTIMONY;
}
