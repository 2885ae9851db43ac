#include "hub/internal.h"

enum { FOLLOWS_MS = 1000, SAME_OUTAGE_MS = 2000 };

void ph__dropout(ph_hub *h, ph_symptom symptom) {
  ph_dropouts *d = &h->dropouts;
  if (ph__observes(h) || h->life.stage != PH_WORKS) return;
  if (d->counts[symptom] < PH_DROPOUTS) d->counts[symptom]++;
  if (d->counts[symptom] == PH_DROPOUTS) d->is_fresh = true;
  d->steady_at = ph_due(h->env, PH_STEADY_MS);
  ph__kick(h);
}

void ph__dropouts_parted(ph_hub *h) {
  ph_dropouts *d = &h->dropouts;
  d->parted_at = ph_now(h->env);
  d->stayed = h->members.others + 1;
  d->returned = 0;
}

/* The smaller side of a partition has dropped out. A member that has restarted does not count,
 * because its absence was not this node's fault. */
void ph__dropouts_met(ph_hub *h, const ph_member *m) {
  ph_dropouts *d = &h->dropouts;
  if (!d->stayed || m->born >= d->parted_at || ++d->returned <= d->stayed) return;
  d->stayed = 0;
  ph__dropout(h, PH_LOST_MEMBERS);
}

/* If members have just left, only their return can show whose fault that was. And a node that
 * returns may lose its quorum once more, before its leases are renewed. */
void ph__dropouts_lost_quorum(ph_hub *h) {
  const ph_dropouts *d = &h->dropouts;
  uint64_t now = ph_now(h->env);
  bool follows_parting = d->parted_at && now - d->parted_at < PH_MS(FOLLOWS_MS);
  bool is_same_outage = d->steady_at > now + PH_MS(PH_STEADY_MS - SAME_OUTAGE_MS);
  if (h->stats.has_agreed && !follows_parting && !is_same_outage) ph__dropout(h, PH_LOST_LEASES);
}
