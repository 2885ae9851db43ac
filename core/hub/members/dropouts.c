#include "hub/internal.h"

enum {
  FOLLOWS_MS = 1000,
  SAME_OUTAGE_MS = 2000,
  RECONNECT_MS = 5000 /* after a freeze, the links that peers have closed are back by then */
};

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

/* The smaller side of a partition has dropped out. A member that has restarted or was frozen does
 * not count, because its absence was not this node's fault. */
void ph__dropouts_met(ph_hub *h, const ph_member *m) {
  ph_dropouts *d = &h->dropouts;
  bool was_frozen = m->resumed_at + PH_MS(FOLLOWS_MS) >= d->parted_at && m->resumed_at;
  if (!d->stayed || m->born >= d->parted_at || was_frozen || ++d->returned <= d->stayed) return;
  d->stayed = 0;
  ph__dropout(h, PH_LOST_MEMBERS);
}

/* If members have just left, only their return can show whose fault that was. And a node that
 * returns may lose its quorum once more, before its leases are renewed. */
void ph__dropouts_lost_quorum(ph_hub *h) {
  ph_dropouts *d = &h->dropouts;
  uint64_t now = ph_now(h->env);
  bool follows_parting = d->parted_at && now - d->parted_at < PH_MS(FOLLOWS_MS);
  bool is_same_outage = d->steady_at > now + PH_MS(PH_STEADY_MS - SAME_OUTAGE_MS);
  if (!h->stats.has_agreed || follows_parting || is_same_outage) return;
  d->quorum_lost_at = now;
  ph__dropout(h, PH_LOST_LEASES);
}

/* ---- Freezes
 *
 * A node that resumes gives its peers time to answer, so it sees nobody leave. But a peer that has
 * given it up has closed their link. If all nodes were frozen together, no link was closed. */

void ph__dropouts_resumed(ph_hub *h, uint64_t frozen_at, uint64_t resumed_at) {
  h->self.resumed_at = resumed_at;
  h->dropouts.frozen_at = frozen_at;
  h->dropouts.may_count_freeze = true;
}

void ph__dropouts_link_reset(ph_hub *h, const ph_member *m) {
  ph_dropouts *d = &h->dropouts;
  if (!d->may_count_freeze || m->phase != PH_INCLUDED) return;
  d->may_count_freeze = false;
  if (ph_now(h->env) - h->self.resumed_at < PH_MS(RECONNECT_MS)) ph__dropout(h, PH_FROZEN);
}

void ph__freeze_write(const ph_hub *h, ph_buf *b) {
  uint64_t now = ph_now(h->env);
  bool was_frozen = h->self.resumed_at != 0;
  ph_w_uint(b, was_frozen ? (now - h->dropouts.frozen_at) / PH_MS(1) : 0);
  ph_w_uint(b, was_frozen ? (now - h->self.resumed_at) / PH_MS(1) : 0);
}

static uint64_t time_before(const ph_hub *h, uint64_t ms) {
  uint64_t now = ph_now(h->env);
  return ms < now / PH_MS(1) ? now - PH_MS(ms) : 0;
}

/* A quorum that was lost while a member was frozen does not count against this node. */
void ph__freeze_read(ph_hub *h, ph_member *m, ph_reader *r) {
  ph_dropouts *d = &h->dropouts;
  uint64_t began_ms, ended_ms;
  m->resumed_at = 0;
  if (ph_r_uint(r, &began_ms) || ph_r_uint(r, &ended_ms) || began_ms == 0) return;
  m->resumed_at = time_before(h, ended_ms);
  bool explains_loss = d->quorum_lost_at > time_before(h, began_ms) &&
                       d->quorum_lost_at < m->resumed_at + PH_MS(FOLLOWS_MS);
  uint8_t *losses = &d->counts[PH_LOST_LEASES];
  if (!explains_loss || *losses == 0 || *losses == PH_DROPOUTS) return;
  --*losses;
  d->quorum_lost_at = 0;
}
