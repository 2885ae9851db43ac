#include "hub/durable/store/imports.h"

#include <string.h>

#include "hub/internal.h"

bool ph__is_restored_start(const ph_hub *h, ph_number start) {
  return strcmp(h->sys->nodes[start.node]->name, PH_RESTORER) == 0;
}

/* Without a founding size, a provisional cluster may have brought states without their claims. */
static bool has_claims_of_all_states(const ph_hub *h) {
  return h->cfg.founding_size > 1 && (!h->durable.roster.refounded || PH_BROKEN(LOST_CLAIMS));
}

/* A static child inherits the state of an earlier start. */
static bool is_new_start(const ph_hub *h, const ph_intent *in) {
  if (in->proposed || ph__is_restored_start(h, in->num)) return false;
  return in->unrun || has_claims_of_all_states(h);
}

bool ph__may_have_import(const ph_hub *h, const ph_reg *reg) {
  if (!ph__roster_size(h) || !reg->row->live || PH_BROKEN(NEW_CHILD)) return true;
  const ph_claim *last = ph__highest_committed(reg);
  if (last && !(last->flags & PH_CLAIM_DELETED)) return true;
  for (const ph_intent *in = reg->row->live; in; in = in->next)
    if (!is_new_start(h, in)) return true;
  return false;
}
