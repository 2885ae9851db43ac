#include "hub/durable/store/imports.h"

#include <string.h>

#include "hub/internal.h"

bool ph__is_restored_start(const ph_hub *h, ph_number start) {
  return strcmp(h->sys->nodes[start.node]->name, PH_RESTORER) == 0;
}

static bool has_importer_from_other_cluster(const ph_hub *h) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    bool is_importer = p->status.flags & PH_HAS_IMPORTS && !ph__is_dead(p);
    if (is_importer && p->status.flags & PH_PREVIOUS_LOST) return true;
  }
  return false;
}

/* Without a founding size, a provisional cluster may have brought states without their claims.
 * While a member runs 0.6.0, a founder with imports does not set `refounded`. */
static bool has_claims_of_all_states(const ph_hub *h) {
  if (h->cfg.founding_size <= 1 || ph_hub_has_members_before(h, PH_RELEASE_0_7)) return false;
  if (h->durable.roster.refounded && !PH_BROKEN(LOST_CLAIMS)) return false;
  return !has_importer_from_other_cluster(h);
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
