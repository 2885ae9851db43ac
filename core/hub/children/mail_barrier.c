/* A child that is about to leave this node: nobody is to send to it by id any more.
 *
 * Its node says that the child is about to stop (the fact STOPPING): from then on everyone keeps
 * its messages by id for later. Once every member has acknowledged that (the fence), no such
 * message can be on its way here any more. The unread ones go back to the hubs that sent them
 * (pending.c), and wait there. Calls that nobody has seen go back to their callers, which ask
 * again. Then the child goes (move.c), or it stays after all. */
#include "hub/internal.h"

void ph__move_fence(ph_hub *h, ph_child *c) {
  ph__fence(h, &h->moves.hold, PH_ACTORS, NULL);
  c->flush = h->moves.hold.flush;
  ph_list_remove(&c->list);
  ph_list_push(&h->moves.holding, &c->list);
}

void ph__move_cold(ph_hub *h, ph_child *c) {
  ph__child_then(c, PH_THEN_THERE);
  ph__child_becomes(c, PH_CH_HOLDING);
  ph__move_fence(h, c);
}

void ph__end_cold(ph_hub *h, ph_child *c) {
  bool waits = c->state == PH_CH_QUEUED || c->state == PH_CH_BACKOFF || c->state == PH_CH_ASLEEP;
  if (c->state == PH_CH_RUNNING || (waits && c->ran))
    ph__move_cold(h, c);
  else if (c->state != PH_CH_HOLDING)
    ph__child_stop(h, c);
}

void ph__move_resume(ph_hub *h, ph_child *c) {
  ph__child_then(c, PH_THEN_OPEN);
  if (!c->proc) {
    ph__child_again(c);
    return;
  }
  c->proc->replaced = false;
  ph_hold(c->proc, false);
  ph__child_runs(h, c);
}

void ph__move_cancel(ph_hub *h, ph_child *c) {
  bool was_to_end = h->life.dropped_states > 0 && !ph__move_of(c); /* see last.c */
  if (was_to_end) h->life.dropped_states -= ph__has_unsaved_state(h, c);
  ph__note(h, "a move is called off", c->row);
  ph__move_resume(h, c);
}
