/* What a member can tell a node on trial (trial.h).
 *
 * Testimony travels with a holder's facts, so a child that had no holder when the node joined has
 * none. And only its holder knows whether a plain child would keep its state in a move. */
#include "hub/host/trial.h"
#include "hub/internal.h"

typedef struct search {
  ph_ranges seen; /* pairs of a start function and a hint */
  ph_on_hint *each;
  void *ctx;
} search;

static int report(search *s, ph_hint hint, const ph_row *r) {
  const ph_entry *entry = r->live->spec->entry;
  uint64_t key = ph_hash64(entry->hash + hint) >> 1; /* UINT64_MAX is not allowed */
  int is_new = ph_ranges_add(&s->seen, (ph_range){key, key}, NULL, NULL);
  if (is_new > 0) s->each(s->ctx, hint, entry, (ph_key){r->id, r->id_len}, r->live->proposed);
  return is_new < 0 ? is_new : 0;
}

static bool is_spare(const ph_hub *h, const ph_child *c) {
  if (!c || c->state != PH_CH_RUNNING || c->spec->durable || c->proc->stays) return false;
  bool hands_over = ph__keeps_state_of(h, c) && c->proc->handover == PH_HANDS_CALLS;
  return hands_over && !c->row->passes && !ph__own_fact(c)->has_crashed;
}

int ph_hub_each_hint(ph_hub *h, ph_key name, ph_on_hint *each, void *ctx) {
  search s = {.each = each, .ctx = ctx};
  int err = 0;
  ph_ranges_init(&s.seen, h->env);
  uint8_t number = ph__departed_number(h, name);
  for (size_t i = 0; i < PH_BUCKETS && !err; i++)
    PH_EACH(const ph_row, r, &h->registry.buckets[i], bucket) {
      if (!r->live) continue;
      bool has_worked = number && r->worked_on == number;
      if (!err && has_worked && r->was_crashing) err = report(&s, PH_HINT_CRASHED, r);
      if (ph__has_rejection(h, r)) continue;
      if (!err && has_worked) err = report(&s, PH_HINT_WORKED, r);
      if (!err && is_spare(h, r->child)) err = report(&s, PH_HINT_SPARE, r);
    }
  ph_ranges_deinit(&s.seen);
  return err;
}

void ph_hub_forget_testimony(ph_hub *h, ph_key name) {
  uint8_t number = ph__departed_number(h, name);
  for (size_t i = 0; number && i < PH_BUCKETS; i++)
    PH_EACH(ph_row, r, &h->registry.buckets[i], bucket)
      if (r->worked_on == number) r->worked_on = 0;
}
