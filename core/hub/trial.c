/* The trial of a node that has joined its cluster: the time in which its first children arrive.
 * A bad deploy shows only then, so `phub ready` waits for the trial to end.
 *
 * It begins when the hub is ready. It ends once no child has moved or begun to fail for longer than
 * an early crash takes, and after LONGEST_MS in any case. */
#include "hub/internal.h"

enum { QUIET_MS = PH_EARLY_CRASH_MS + 200, LONGEST_MS = 10000 };

static bool can_take_children(const ph_hub *h) {
  bool has_joined = h->view.agreed && h->members.others > 0 && !ph__partitioned(&h->self);
  return has_joined && ph__is_free(h) && ph_hub_readiness(h) == PH_READY;
}

void ph__trial_look(ph_hub *h) {
  ph_rejections *all = &h->children.rejections;
  if (all->trial != PH_TRIAL_AWAITED || !can_take_children(h)) return;
  all->trial = h->registry.live_count > 0 && !ph__observes(h) ? PH_TRIAL_RUNS : PH_TRIAL_OVER;
  all->active_at = ph_now(h->env);
  all->trial_ends_at = ph_due(h->env, LONGEST_MS);
}

static bool may_have_peers(const ph_hub *h) {
  return h->members.hellos > 0 || !h->view.settled || !ph__all_met(h);
}

static bool may_children_arrive(const ph_hub *h) {
  if (!h->view.agreed || h->children.starting > 0) return true;
  PH_EACH(const ph_move, m, &h->moves.all, all)
    if (ph__arrives(m) && m->child->state == PH_CH_PARKED) return true;
  PH_EACH(const ph_member, m, &h->members.all, all)
    PH_EACH(const ph_fact, f, &m->facts, in_owner)
      if (f->state == PH_FACT_STOPPING) return true;
  return false;
}

bool ph_hub_is_on_trial(ph_hub *h) {
  ph_rejections *all = &h->children.rejections;
  uint64_t now = ph_now(h->env);
  ph__trial_look(h);
  if (all->trial == PH_TRIAL_AWAITED) return may_have_peers(h) && !ph__observes(h);
  if (all->trial == PH_TRIAL_OVER) return false;
  if (now < all->trial_ends_at && may_children_arrive(h)) all->active_at = now;
  if (now >= all->trial_ends_at || now >= all->active_at + PH_MS(QUIET_MS))
    all->trial = PH_TRIAL_OVER;
  return all->trial == PH_TRIAL_RUNS;
}
