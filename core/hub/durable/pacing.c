/* Limits the claims of dormant handles.
 *
 * When a node comes or goes, every sleeping child on it needs a new claim and a new replica. All at
 * once, these would queue ahead of the children that are being called, and bring all their states
 * into memory. So only WINDOW of them are under way at a time. A claim that waits for absent nodes
 * does not count. Should the others make no progress for STALLED_MS, a new round begins without
 * them; that is longer than a slow disk takes, which more claims would only slow down further. */
#include "hub/internal.h"

enum { WINDOW = 256, STALLED_MS = 10000 };

uint64_t ph__pacing_due(const ph_hub *h) {
  return h->durable.writers.pacing.progress_at + PH_MS(STALLED_MS);
}

bool ph__pacing_has_room(ph_hub *h) {
  ph_pacing *p = &h->durable.writers.pacing;
  if (p->under_way < WINDOW) return true;
  if (ph_now(h->env) < ph__pacing_due(h)) return false;
  p->round++;
  p->under_way = 0;
  return true;
}

void ph__pacing_begin(ph_hub *h, ph_writer *w) {
  ph_pacing *p = &h->durable.writers.pacing;
  ph__pacing_end(h, w);
  if (!p->round) p->round = 1;
  w->paced = p->round;
  p->under_way++;
  p->progress_at = ph_now(h->env);
}

void ph__pacing_end(ph_hub *h, ph_writer *w) {
  ph_pacing *p = &h->durable.writers.pacing;
  if (w->paced && w->paced == p->round) {
    p->under_way--;
    p->progress_at = ph_now(h->env);
    ph__kick(h);
  }
  w->paced = 0;
}
