#include "hub/durable/peers/zones.h"

#include "hub/internal.h"

void ph_node_set_zone(ph_node *n, const char *name, size_t len) {
  n->zone = name ? (uint32_t)(ph_ring_hash(name, len) % UINT32_MAX) + 1 : 0;
  PH_EACH(ph_hub, h, &n->hubs, all) ph__kick(h);
}

/* ---- The rule */

static size_t voters_in(const ph_hub *h, const ph_buf *roster, uint32_t zone) {
  size_t count = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    count += p->status.zone == zone && ph__ids_have(roster, p->status.id);
  return count;
}

/* In ascending order. 0: there is no other. */
static uint32_t next_zone(const ph_hub *h, uint32_t prev) {
  uint32_t next = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (p->status.zone > prev && (!next || p->status.zone < next)) next = p->status.zone;
  return next;
}

ph_zone_share ph__largest_zone_share(const ph_hub *h, const ph_buf *roster) {
  size_t size = ph_buf_size(roster) / sizeof(uint64_t);
  ph_zone_share share = PH_MINORITY;
  for (uint32_t zone = 0; (zone = next_zone(h, zone));) {
    size_t voters = voters_in(h, roster, zone);
    if (2 * voters > size) return PH_MAJORITY;
    if (2 * voters == size) share = PH_HALF;
  }
  return share;
}

static bool may_be_in_pair(const ph_hub *h, const ph_peer *p) {
  return ph__has_voters(h) ? p->voter : p->member && !p->is_guest;
}

static ph_zone_rule choose_rule(const ph_hub *h) {
  const ph_peer *first = NULL;
  bool has_several = false;
  size_t with_zone = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (!may_be_in_pair(h, p)) continue;
    if (!first) first = p;
    has_several |= p->status.zone != first->status.zone;
    with_zone += p->status.zone != 0;
  }
  if (!has_several) return PH_ZONES_IGNORED;
  if (with_zone != ph__roster_size(h)) return PH_ZONES_PREFERRED;
  bool is_dominated = ph__largest_zone_share(h, &h->durable.roster.members) == PH_MAJORITY;
  return is_dominated ? PH_ZONES_PREFERRED : PH_ZONES_REQUIRED;
}

void ph__zones_update(ph_hub *h) {
  ph_zone_rule rule = choose_rule(h);
  if (rule == PH_ZONES_IGNORED) {
    h->durable.zones = (ph_zones){0};
    return;
  }
  uint64_t digest = rule;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    digest += ph_hash64(p->status.id + p->status.zone);
  if (digest != h->durable.zones.digest)
    h->durable.zones = (ph_zones){.rule = rule, .digest = digest, .needs_count = true};
}

/* ---- Pairs */

bool ph__is_same_zone(const ph_hub *h, const ph_peer *a, const ph_peer *b) {
  if (h->durable.zones.rule == PH_ZONES_IGNORED || !a || !b) return false;
  return a->status.zone && a->status.zone == b->status.zone;
}

bool ph__is_pair_in_one_zone(const ph_hub *h, const ph_epoch *e) {
  if (h->durable.zones.rule == PH_ZONES_IGNORED) return false;
  return ph__is_same_zone(h, ph__peer(h, e->owner), ph__peer(h, e->second));
}

void ph__zones_note_pair(ph_hub *h, const ph_epoch *e) {
  if (ph__is_pair_in_one_zone(h, e)) h->durable.zones.needs_count = true;
}

void ph__zones_counted(ph_hub *h, size_t states, uint64_t next_at) {
  ph_zones *z = &h->durable.zones;
  z->same_zone_states = states;
  z->needs_count = states > 0;
  z->count_at = next_at;
}
