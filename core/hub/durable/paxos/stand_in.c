#include "hub/durable/paxos/stand_in.h"

#include "hub/internal.h"

static bool is_awake_and_replicated(const ph_row *r) {
  return r->reg && r->live && r->live->awake && r->live->spec->durable;
}

static bool should_avoid(const ph_hub *h, const ph_row *r, const ph_member *home) {
  const ph_peer *p = home && is_awake_and_replicated(r) ? ph__peer_of(h, home) : NULL;
  if (!p || PH_BROKEN(CAUGHT_UP)) return false;
  return p->status.flags & PH_IS_CATCHING_UP && !ph__pinned(r, home);
}

bool ph__awaits_catch_up(ph_hub *h, const ph_row *r) {
  if (!r->reg || !ph__takes_children(h, &h->self)) return false;
  if (!should_avoid(h, r, ph__home_of(h, r))) return false;
  ph__note(h, "a child waits until its home has caught up", r);
  return true;
}

static bool can_stand_in(ph_hub *h, const ph_row *r, const ph_member *m) {
  const ph_peer *p = ph__peer_of(h, m);
  if (!p || !ph__is_responsive(p)) return false;
  if (p->status.flags & (PH_IS_CATCHING_UP | PH_IS_FAILING)) return false;
  if (!p->voter) return false;
  return m != &h->self || !ph__declines(h, r);
}

static ph_member *home_or_stand_in(ph_hub *h, const ph_row *r, ph_member *home) {
  if (!should_avoid(h, r, home) || PH_BROKEN(STAND_IN)) return home;
  size_t found = ph__homes_of(h, r, h->placement.ring.node_count, h->placement.homes);
  for (size_t i = 0; i < found; i++)
    if (can_stand_in(h, r, h->placement.homes[i])) return h->placement.homes[i];
  return home;
}

ph_member *ph__next_holder(ph_hub *h, const ph_row *r) {
  return home_or_stand_in(h, r, ph__home_of(h, r));
}

ph_member *ph__choose_holder(ph_hub *h, ph_row *r, ph_member *home) {
  if (r->live->tried_stand_in && !PH_BROKEN(STAND_IN_ONCE)) return home;
  ph_member *holder = home_or_stand_in(h, r, home);
  r->live->tried_stand_in = holder != home;
  return holder;
}
