/* Cuts that are over before anybody takes the other side for dead. As a fault they come beside
 * anything else. At rest they change no view and break no link, and calls that have waited are
 * answered soon after. */
#include "sim.h"

enum { CALLS = 10, CALLS_MS = 4000 /* A call waits longer. */, SOON_MS = 500 };

/* Two heartbeats less than a lease, if children need one, and a margin */
static uint64_t draw_length(sim *s) {
  int hb = (int)s->w->hb_timeout, most = s->leases ? hb * 7 / 16 : hb * 3 / 4;
  return 1 + (uint64_t)sim_below(s, most < CALLS_MS ? most : CALLS_MS);
}

/* One that answers at once, and does not end by itself; -1: there is none. */
static int child(sim *s) {
  int first = sim_below(s, SIM_IDS);
  for (int i = 0; i < SIM_IDS; i++) {
    int id = (first + i) % SIM_IDS;
    if (s->nums[id] && s->w->runs[id] == 1 && sim_kid_of(s, id)->kind == 'o') return id;
  }
  return -1;
}

void sim_short_cut(sim *s) {
  if (sim_is_cut(s)) return; /* Those cuts are to last. */
  uint64_t ms = draw_length(s);
  sim_draw_cut(s);
  for (int i = 0; i < CALLS; i++) {
    int node = sim_some(s), id = child(s);
    if (node >= 0 && id >= 0) sim_call(s, node, id);
    sim_run(s, ms / CALLS);
  }
  sim_heal(s);
  sim_count(s, "a short cut");
}

static uint64_t resets(const sim *s) {
  uint64_t n = 0;
  for (int i = 0; i < s->w->count; i++) n += s->w->n[i].resets;
  return n;
}

static bool is_answered(hs *, void *arg) {
  return !sim_msgs_open(arg);
}

void sim_short_cut_at_rest(sim *s) {
  uint64_t views[SIM_HOSTS], before = resets(s);
  for (int i = 0; i < s->w->count; i++) views[i] = sim_hub(s, i) ? sim_hub(s, i)->view.hash : 0;
  sim_short_cut(s);
  uint64_t copy_ms = s->w->durable ? 2 * (uint64_t)s->far_us / 1000 : 0;
  if (!sim_until(s, is_answered, s, SOON_MS + copy_ms)) {
    sim_msgs_tell(s);
    sim_fail(s, "calls have no answer %.1f s after a short cut", SOON_MS / 1e3);
  }
  for (int i = 0; i < s->w->count; i++)
    if (sim_hub(s, i) && sim_hub(s, i)->view.hash != views[i])
      sim_fail(s, "node %d has another view after a short cut", i);
  if (resets(s) != before) sim_fail(s, "a link breaks in a short cut");
}
