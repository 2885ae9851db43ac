/* The delay before a child that has failed starts again.
 *
 * A child that crashes is restarted at once, QUICK times in QUICK_MS. After that, and after a
 * failed start, it waits before each start: 1 s, doubling to 30 s. role.c shortens the delay
 * of a standby whose active replica leaves.
 *
 * The series of failures ends when the child has gone for more than 30 s without one. That time
 * runs from the first start or sleep after a failure, and across instances. */
#include "hub/host/state.h"
#include "hub/internal.h"

enum {
  QUICK = 3,
  QUICK_MS = 5000,
  FIRST_DELAY_MS = 1000,
  LONGEST_DELAY_MS = 30000,
  SERIES_GAP_MS = 30000
};

void ph__failures_pause(ph_child *c) {
  ph_extra *extra = c->extra;
  if (extra && !extra->series_ends_at) extra->series_ends_at = ph_due(c->hub->env, SERIES_GAP_MS);
}

void ph__failures_end(ph_child *c) {
  if (!c->extra) return;
  c->extra->backoffs = 0;
  c->extra->restarts = 0;
}

/* Begins a new series if the last one is over. NULL: no memory to count with. */
static ph_extra *note_failure(ph_child *c) {
  ph_extra *extra = ph__child_extra(c);
  if (!extra) return NULL;
  if (extra->series_ends_at && ph_now(c->hub->env) > extra->series_ends_at) ph__failures_end(c);
  extra->series_ends_at = 0;
  return extra;
}

bool ph__failures_count_crash(ph_child *c) {
  ph_extra *extra = note_failure(c);
  if (!extra) return true;
  if (extra->backoffs) return false;
  uint64_t now = ph_now(c->hub->env);
  if (now - extra->window_at > PH_MS(QUICK_MS)) {
    extra->window_at = now;
    extra->restarts = 0;
  }
  return ++extra->restarts <= QUICK;
}

uint64_t ph__failures_next_delay(ph_child *c) {
  ph_extra *extra = note_failure(c);
  if (!extra) return LONGEST_DELAY_MS;
  uint64_t delay = ph_backoff(FIRST_DELAY_MS, extra->backoffs, LONGEST_DELAY_MS);
  if (extra->backoffs < UINT8_MAX) extra->backoffs++;
  return delay;
}

void ph_hub_start_needs_timers(ph_hub *h, uint64_t token) {
  const ph_child *c = ph_child_starting(h, token);
  if (c) c->spec->entry->needs_timers = true;
}
