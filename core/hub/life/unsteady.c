/* A node that keeps dropping out would cost a failover each time. So it drains itself until it has
 * been steady for a minute. It keeps its vote, and the children that can run nowhere else.
 *
 * It does so only while the others can do without it. Once they cannot, it takes children until it
 * drops out again, so nodes that are all unsteady do not take turns for ever. */
#include "hub/internal.h"

static const char *const REASONS[PH_SYMPTOMS] = {
    [PH_LOST_MEMBERS] = "its connection to the other members",
    [PH_LOST_LEASES] = "its quorum",
    [PH_FROZEN] = "its connection to the other members, because its process freezes",
    [PH_LOST_SESSION] = "its session in the database",
};

const char *ph_hub_keeps_losing(const ph_hub *h) {
  for (int i = 0; h->life.is_unsteady && i < PH_SYMPTOMS; i++)
    if (h->dropouts.counts[i] == PH_DROPOUTS) return REASONS[i];
  return NULL;
}

/* A member without a quorum counts, because it may be about to get its leases. Until then the ring
 * falls back on drained nodes by itself. */
static bool is_substitute(const ph_member *m) {
  return m->phase == PH_INCLUDED && !m->leaving && !ph__drained(m);
}

/* If most nodes are unsteady, the fault is not theirs, and the few others could not do the work. */
static bool is_needed(const ph_hub *h) {
  size_t substitutes = 0, unsteady = 1;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    substitutes += is_substitute(m);
    unsteady += m->phase == PH_INCLUDED && ph__has_stepped_aside(m);
  }
  return substitutes < unsteady;
}

/* A part of the cluster, which this node sees while it returns, decides nothing. */
static bool sees_cluster(const ph_hub *h) {
  bool is_returning = h->members.others < h->members.hellos;
  return h->view.agreed && h->members.others > 0 && !is_returning && !ph__partitioned(&h->self);
}

static void set_unsteady(ph_hub *h, bool on, const char *why) {
  if (h->life.is_unsteady == on) return;
  h->life.is_unsteady = on;
  if (on)
    ph_logf(h->env, PH_LOG_WARN,
            "hub %s: this node keeps losing %s, and takes no children until it is steady", h->id,
            ph_hub_keeps_losing(h));
  else
    ph_logf(h->env, PH_LOG_WARN, "hub %s: this node may take children again, because %s", h->id,
            why);
  ph__drain_announce(h);
}

uint64_t ph__unsteady_look(ph_hub *h) {
  ph_dropouts *d = &h->dropouts;
  if (!d->steady_at || h->life.stage != PH_WORKS) return PH_NEVER;
  if (d->is_fresh) set_unsteady(h, true, NULL);
  d->is_fresh = false;
  if (h->life.is_unsteady && sees_cluster(h) && is_needed(h))
    set_unsteady(h, false, "the other nodes cannot do without it");
  if (ph_now(h->env) < d->steady_at) return d->steady_at;
  if (ph__partitioned(&h->self)) return d->steady_at = ph_due(h->env, PH_STEADY_MS);
  set_unsteady(h, false, "it is steady");
  for (int i = 0; i < PH_SYMPTOMS; i++) d->counts[i] = 0;
  d->steady_at = 0;
  return PH_NEVER;
}
