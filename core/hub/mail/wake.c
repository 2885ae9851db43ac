/* Messages that wait for a sleeping child ask its holder to wake it: each new holder, and again
 * after a while, since a request may be lost with its link. A request that is not needed any more
 * does no harm. The same request moves a child to the front of its holder's start queue. */
#include "hub/internal.h"

enum { OVERTAKE_MS = 20 }; /* Most children start sooner, and then need no request. */

/* A holder that is opening the register may be about to find the sleep mark. If the register is out
 * of reach, the holder may wait for a request, also when this node has missed the child's sleep. */
static bool may_be_asleep(const ph_row *r, const ph_fact *f) {
  if (f->state == PH_FACT_STARTING) return !r->live->awake && !r->live->unrun;
  return ph__is_asleep(f) || (f->state == PH_FACT_BACKOFF && f->serial == PH_STUCK);
}

/* A sleeper that has lost its holder overtakes the others that its arbiter has to place. */
static void hurry_arbiter(ph_hub *h, const ph_row *r) {
  if (r->facts || r->live->unrun || !h->view.agreed || h->session) return;
  ph_member *arbiter = ph__arbiter_of(h, r->hash);
  if (!arbiter || arbiter == &h->self) return;
  if (ph__send_id(h, arbiter, PH_H_WAKE, r->id, r->id_len)) ph__oom(h);
}

bool ph__wake(ph_hub *h, const ph_row *r) {
  bool has_asked = false;
  if (!r->live || !r->live->spec->sleep_after) return false;
  ph__row_called(h, ph__row_find(h, r->id, r->id_len));
  hurry_arbiter(h, r);
  if (r->child) ph__child_wanted(r->child);
  for (const ph_fact *f = r->facts; f; f = f->next) {
    if (f->owner == &h->self || !may_be_asleep(r, f) || !ph__runs_hub(f->owner)) continue;
    has_asked = true;
    if (ph__send_id(h, f->owner, PH_H_WAKE, r->id, r->id_len)) ph__oom(h);
  }
  return has_asked;
}

void ph__overtake(ph_hub *h, ph_pending *p, const ph_row *r) {
  uint64_t due = p->since + PH_MS(OVERTAKE_MS);
  for (const ph_fact *f = r->facts; f; f = f->next) {
    if (f->state != PH_FACT_STARTING) continue;
    if (ph_now(h->env) < due)
      ph__pending_look_at(p, due);
    else if (f->owner == &h->self)
      ph__child_overtakes(r->child);
    else if (ph__runs_hub(f->owner) && ph__send_id(h, f->owner, PH_H_WAKE, r->id, r->id_len))
      ph__oom(h);
  }
}

void ph__wake_unlisted(ph_hub *h, const char *id, size_t n) {
  ph_member *to = ph_hub_find(h, id, n) ? NULL : ph__arbiter_of(h, ph_ring_hash(id, n));
  if (to) (void)(to == &h->self ? h->directory->find : ph__ask)(h, to, id, n, ph__question(h));
}

int ph__on_wake(ph_hub *h, ph_member *, ph_reader *r) {
  const char *id;
  size_t n;
  if (ph_r_str(r, &id, &n, PH_MAX_ID)) return PH_EMALFORMED;
  ph_row *row = ph_hub_find(h, id, n);
  if (row) ph__row_called(h, row);
  if (!row || !row->child) return 0;
  if (row->child->spec->sleep_after) ph__child_wanted(row->child);
  ph__child_overtakes(row->child);
  return 0;
}
