#include "hub/internal.h"

static uint64_t name_hash(const ph_member *m) {
  return ph_ring_hash(m->node->name, m->node->name_len);
}

static uint32_t hub_hash(const ph_member *m) {
  return (uint32_t)ph_hash64(name_hash(m) ^ m->started);
}

static bool has_parted(const ph_newcomers *n, const ph_member *m) {
  uint32_t hash = hub_hash(m);
  for (uint32_t i = 0; i < PH_PARTED_HUBS && i < n->parted_count; i++)
    if (n->parted[i] == hash) return true;
  return false;
}

static void end_debts(ph_hub *h) {
  PH_EACH(ph_member, m, &h->members.all, all)
    if (m->share == PH_SHARE_OWED) m->share = PH_SHARE_NONE;
}

void ph__newcomers_met(ph_hub *h, ph_member *m) {
  m->share = has_parted(&h->placement.newcomers, m) ? PH_SHARE_NONE : PH_SHARE_AWAITED;
}

void ph__newcomers_cancel(ph_hub *h) {
  end_debts(h);
  h->placement.newcomers.sharing = PH_SHARING_OFF;
}

void ph__newcomers_parted(ph_hub *h, ph_member *m) {
  ph_newcomers *n = &h->placement.newcomers;
  if (!has_parted(n, m)) n->parted[n->parted_count++ % PH_PARTED_HUBS] = hub_hash(m);
  m->share = PH_SHARE_NONE;
  if (!m->leaving) ph__newcomers_cancel(h);
}

void ph__newcomers_agreed(ph_hub *h) {
  ph_newcomers *n = &h->placement.newcomers;
  size_t ring_size = h->placement.ring.node_count;
  if (n->view == h->view.hash) return;
  n->view = h->view.hash;
  if (n->sharing == PH_SHARING_DONE) end_debts(h);
  PH_EACH(ph_member, m, &h->members.all, all) {
    if (m->share != PH_SHARE_AWAITED || !ph__takes_children(h, m)) continue;
    m->share = PH_SHARE_OWED;
    n->sharing = PH_SHARING_ON;
    n->ring_size = ring_size;
  }
  if (n->sharing == PH_SHARING_OFF) return;
  n->sharing = ring_size < n->ring_size ? PH_SHARING_PAUSED : PH_SHARING_ON;
}

void ph__newcomers_served(ph_hub *h) {
  ph_newcomers *n = &h->placement.newcomers;
  if (n->sharing == PH_SHARING_ON && !ph__able_asks(h)) n->sharing = PH_SHARING_DONE;
}

static bool is_sharing(const ph_hub *h) {
  const ph_newcomers *n = &h->placement.newcomers;
  bool is_on = n->sharing == PH_SHARING_ON || n->sharing == PH_SHARING_DONE;
  return is_on && n->view == h->view.hash && !h->placement.reserve.is_asked;
}

bool ph__is_owed(const ph_hub *h, const ph_row *r, const ph_member *m) {
  bool was_here_before = r->child && r->child->placed != (uint32_t)h->view.hash;
  return was_here_before && m->share == PH_SHARE_OWED && is_sharing(h);
}

/* The result is that of joins one after the other, in which the k-th node has taken one child in
 * k. So all shares are equal, and a join takes children only for the node that joins. */
ph_member *ph__share_owner(const ph_hub *h, const ph_row *r) {
  for (size_t k = is_sharing(h) ? h->placement.ring.node_count : 0; k > 0; k--) {
    ph_member *m = h->placement.by_age[k - 1];
    if (ph_hash64(r->hash ^ name_hash(m)) % k == 0) return m;
  }
  return NULL;
}
