/* Makes a hub take its next turn, and mend what was lost for lack of memory. Says when hubs act.
 *
 * Its timers are armed when the hub is made and, first thing, when they fire: so there is always
 * room for them, and arming them never fails. */
#include "hub/internal.h"

enum { MEND_MS = 500 };

void ph_node_acts(ph_node *n) {
  if (n->sys.guard_at == PH_NEVER) return;
  if (ph_now(n->env) >= n->sys.guard_at) n->sys.guard(&n->sys);
  ph_seal_act(&n->seal);
  if (!ph_seal_is_set(&n->seal)) return;
  n->sys.guard(&n->sys); /* sealed just now: this thread was held up */
  ph_seal_act(&n->seal);
}

void ph_node_rests(ph_node *n) {
  if (n->sys.guard_at != PH_NEVER) ph_seal_rest(&n->seal, ph_now(n->env));
}

void ph__arm(ph_hub *h, ph_timer *t, uint64_t due) {
  if (due == PH_NEVER) due--; /* or there might be no room for it later */
  if (h->life.stage != PH_ENDS) (void)ph_timer_start(&h->sys->timers, t, due);
}

void ph__kick(ph_hub *h) {
  if (h->turns.kicked) return;
  h->turns.kicked = true;
  ph__arm(h, &h->turns.next, 0);
}

void ph__oom(ph_hub *h) {
  if (h->turns.lossy) return;
  ph_note(h->env, "something is lost for lack of memory", NULL, 0);
  h->turns.lossy = true;
  ph__arm(h, &h->turns.mend, ph_due(h->env, MEND_MS));
}
