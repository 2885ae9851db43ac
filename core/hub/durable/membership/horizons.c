/* The horizons (store/imports.h) that a node knows, as an array of ids and clocks.
 *
 * It is a field of a status and of the cluster's record. Records from before 0.7.0 lack it. */
#include "hub/durable/membership/private.h"
#include "hub/internal.h"

static bool is_listed(const ph_hub *h, const ph_peer *p, bool lists_all) {
  return p != h->durable.peers.self && ph__has_horizon(p) && (lists_all || !p->member);
}

void ph__w_horizons(const ph_hub *h, ph_buf *b, bool stored) {
  const ph_peers *peers = &h->durable.peers;
  bool lists_all = stored || ph__lists_all_importers(h);
  bool lists_own = !stored && ph__own_horizon(h) != PH_NO_HORIZON;
  uint32_t count = lists_own;
  PH_EACH(const ph_peer, p, &peers->all, all) count += is_listed(h, p, lists_all);
  ph_w_array(b, 2 * count);
  if (lists_own) {
    ph_w_uint(b, peers->self->status.id);
    ph_w_uint(b, ph__own_horizon(h));
  }
  PH_EACH(const ph_peer, p, &peers->all, all) {
    if (!is_listed(h, p, lists_all)) continue;
    ph_w_uint(b, p->status.id);
    ph_w_uint(b, p->status.horizon);
  }
}

int ph__r_horizons(ph_hub *h, ph_reader *r) {
  uint32_t fields;
  if (ph_r_array(r, &fields) || fields % 2) return PH_EMALFORMED;
  for (; fields > 0; fields -= 2) {
    uint64_t id, horizon;
    if (ph_r_uint(r, &id) || ph_r_uint(r, &horizon)) return PH_EMALFORMED;
    ph_peer *p = ph__peer(h, id);
    bool is_other_peer = p && p != h->durable.peers.self;
    bool has_later_clocks = horizon < INT64_MAX;
    if (is_other_peer && has_later_clocks) ph__peer_learn_horizon(h, p, horizon);
  }
  return 0;
}
