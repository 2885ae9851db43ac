#include "hub/durable/store/imports.h"

#include "hub/internal.h"

static bool are_all_known(const ph_hub *h) {
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    for (const ph_copy *c = reg->copies; c; c = c->next)
      if (ph__is_import(c) && !ph__is_known_import(h, c)) return false;
  return true;
}

/* Only a new import, or the table of another roster, can make an import unknown. */
uint64_t ph__import_flags(ph_hub *h) {
  ph_registers *table = &h->durable.registers;
  ph_import_review *review = &table->import_review;
  uint64_t roster = h->durable.roster.number;
  if (table->format_1_rows) return PH_HAS_IMPORTS;
  if (!table->imports) return 0;
  if (review->is_due || review->roster != roster)
    *review = (ph_import_review){.roster = roster, .are_all_known = are_all_known(h)};
  return PH_HAS_IMPORTS | (review->are_all_known ? PH_IMPORTS_ARE_KNOWN : 0);
}

/* A static child inherits the state of an earlier start. */
static bool may_have_had_state(const ph_hub *h, const ph_row *r) {
  const ph_claim *last = ph__highest_committed(r->reg);
  if (last && !(last->flags & PH_CLAIM_DELETED)) return true;
  for (const ph_intent *in = r->live; in; in = in->next)
    if (in->proposed || ph__is_restored_start(h, in->num)) return true;
  return !r->live;
}

/* A roster that has gone on without `p` may have lost the claims that `p` relied on. */
bool ph__may_hide_import(const ph_hub *h, const ph_peer *p, const ph_row *r) {
  if (!(p->status.flags & PH_HAS_IMPORTS)) return false;
  bool are_known = p->voter && p->status.flags & PH_IMPORTS_ARE_KNOWN;
  return !are_known || may_have_had_state(h, r);
}
