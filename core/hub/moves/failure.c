#include "hub/moves/failure.h"

#include "hub/internal.h"
#include "hub/moves/destination.h"

bool ph__can_commit_early(const ph_move *m) {
  const ph_member *to = ph__move_peer(m);
  return to && !ph__is_silent(to) && !ph__is_merge(m) && !m->owes_state;
}

bool ph__must_commit(const ph_move *m) {
  return m->hub->self.leaving && !ph__leave_left(m->hub) && ph__can_commit_early(m);
}

bool ph__is_commit_immediate(const ph_move *m) {
  return m->refusals > 0 && ph__can_commit_early(m);
}

/* The new place has the state, and this leaving node does not wait for the start there. */
static ph_move_outcome outcome_of_slow_start(const ph_move *m) {
  if (ph__can_commit_early(m)) return COMMITS;
  return ph__has_starting_successor(m) ? STATE_STAYS : GOES_AHEAD;
}

ph_move_outcome ph__failure_outcome(ph_hub *h, const ph_move *m, ph_move_problem p) {
  const ph_child *c = m->child;
  bool is_leaving = h->self.leaving;
  bool is_unanswered = p == LATE && m->step == PH_AWAITS_PREPARED;
  if (p == LATE && m->step == PH_AWAITS_TAKEN) return ASKED_AGAIN;
  if (is_unanswered && ph__is_merge(m) && !ph__has_other_successor(h, m))
    return is_leaving && m->insists ? GOES_AHEAD : ASKED_AGAIN;
  if (ph__is_over(c)) return OVER;
  if (m->step == PH_AWAITS_READY) return is_leaving && p != GONE ? ENDS_FIRST : WORKS_ON;
  if (is_unanswered && ph__must_commit(m)) return COMMITS;
  bool instance_ends = is_leaving || !c->proc;
  if (instance_ends && m->state && ph__successor(h, c)) return STATE_STAYS; /* for that standby */
  bool is_slow_start = is_unanswered && ph__move_peer(m) && ph__is_peer_destination(h, m);
  if (is_leaving && is_slow_start) return outcome_of_slow_start(m);
  if (c->proc) return WORKS_ON;
  if (!is_leaving) return BEGINS_AGAIN;
  return m->state ? STATE_STAYS : GOES_AHEAD;
}
