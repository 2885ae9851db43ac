/* Children that are none of the history's: they start and stop at rest. */
#include "sim.h"

enum { FIRST = SIM_IDS + SIM_STATIC };

static bool is_done(hs *, void *arg) {
  return ((hs_op *)arg)->done;
}

static void ask(sim *s, int node, int n, uint64_t ms, bool start) {
  hs *w = s->w;
  hs_op o;
  w->hooks.done = NULL;
  w->tag = NULL;
  int err =
      start ? hs_start(w, node, &o, FIRST, n, "ok", "permanent") : hs_stop(w, node, &o, FIRST, n);
  if (err || !sim_until(s, is_done, &o, ms) || o.failed)
    sim_fail(s, "node %d: %d children are not %s within %.1f s", node, n,
             start ? "started" : "stopped", (double)ms / 1e3);
  hs_op_end(&o);
  sim_hooks(s);
}

void sim_guests_come(sim *s, int node, int n, uint64_t ms) {
  TELL(s, node, "starts %d guests", n);
  ask(s, node, n, ms, true);
}

void sim_guests_go(sim *s, int node, int n, uint64_t ms) {
  TELL(s, node, "stops %d guests", n);
  ask(s, node, n, ms, false);
}

int sim_guests_at(const sim *s, int host, int n) {
  int at = 0;
  for (int id = FIRST; id < FIRST + n; id++) at += s->w->live[host][id];
  return at;
}
