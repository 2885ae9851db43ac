/* Limits the claims of dormant handles.
 *
 * When a node comes or goes, every sleeping child on it needs a new claim and a new replica. All at
 * once, these would queue ahead of the children that are being called, and bring all their states
 * into memory. So only WINDOW of them are under way at a time. A claim that waits for absent nodes
 * does not count. Should the others make no progress for STALLED_MS, a new round begins without
 * them; that is longer than a slow disk takes, which more claims would only slow down further.
 *
 * A find reads most sleepers without these claims, which only disturb its checksums. So they pause
 * while finds go on, for at most half of the time. */
#include "hub/internal.h"

enum { WINDOW = 256, STALLED_MS = 10000, PAUSE_MS = 10000, MOST_PAUSE_MS = 30000 };

static uint64_t stalls_at(const ph_pacing *p) {
  return p->progress_at + PH_MS(STALLED_MS);
}

static bool is_paused(const ph_hub *h, const ph_writer *w) {
  return !w->is_sought && !h->self.leaving && ph_now(h->env) < h->durable.writers.pacing.resumes_at;
}

uint64_t ph__pacing_due(const ph_hub *h, const ph_writer *w) {
  const ph_pacing *p = &h->durable.writers.pacing;
  return is_paused(h, w) ? p->resumes_at : stalls_at(p);
}

void ph__pacing_pause(ph_hub *h) {
  ph_pacing *p = &h->durable.writers.pacing;
  uint64_t now = ph_now(h->env), lasted = p->resumes_at - p->paused_at;
  if (now >= p->resumes_at + lasted) p->paused_at = p->resumes_at = now;
  if (now > p->resumes_at) return;
  uint64_t latest = p->paused_at + PH_MS(MOST_PAUSE_MS), wanted = now + PH_MS(PAUSE_MS);
  p->resumes_at = wanted < latest ? wanted : latest;
}

void ph__pacing_prefer(ph_hub *h, ph_writer *w) {
  if (!w->deferred) return;
  w->is_sought = true;
  ph_list_remove(&w->due);
  ph_list_push(h->durable.writers.deferred.next, &w->due);
  ph__kick(h);
}

bool ph__pacing_has_room(ph_hub *h, const ph_writer *w) {
  ph_pacing *p = &h->durable.writers.pacing;
  if (is_paused(h, w)) return false;
  if (p->under_way < WINDOW) return true;
  if (ph_now(h->env) < stalls_at(p)) return false;
  p->round++;
  p->under_way = 0;
  return true;
}

void ph__pacing_begin(ph_hub *h, ph_writer *w) {
  ph_pacing *p = &h->durable.writers.pacing;
  ph__pacing_end(h, w);
  if (!p->round) p->round = 1;
  w->paced = p->round;
  w->is_sought = false;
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
