/* A node whose Lua stands still for long. Beside it another one dies or leaves, or children are
 * started and stopped. Beside a node that is well each of these takes less than a second, if no
 * child is slow to end. Here it may take 2 s longer. */
#include "sim.h"

enum { STILL_MS = 55000, SOON_MS = 3000, DEAF_MS = 5000, TRIES_MS = 20000, GUESTS = 20 };
enum { LEAVE_STEPS = 80 }; /* about as many as its first moves take */
enum { LEAVE_HOPS = 20 };  /* messages in a row that a leave needs, also if no node is stalled */

static bool some_wait(const ph_hub *h) {
  const ph_list *all = &h->registry.undecided;
  PH_EACH(const ph_row, r, all, undecided)
    if (r->live && !r->facts && !r->awaits) return true;
  return !ph_list_empty(&h->children.queue);
}

/* Has each child that should run an instance, and do all act on one view, but for that node? */
static bool goes_on(hs *w, void *arg) {
  const ph_hub *first = NULL;
  for (int i = 0; i < w->count; i++) {
    const ph_hub *h = w->n[i].up && i != *(int *)arg ? w->n[i].hub : NULL;
    if (!h) continue;
    if (!first) first = h;
    if (!h->view.agreed || h->view.hash != first->view.hash || some_wait(h)) return false;
  }
  return true;
}

/* So long the node's slow children queue on one other node, also if no node is stalled. */
static uint64_t queue_ms(const sim *s, int node) {
  uint64_t slow = 0;
  for (int id = 0; id < SIM_IDS; id++) slow += s->w->live[node][id] && sim_is(s, id, 's');
  return slow / s->w->config.max_concurrent_starts * s->w->slow_start_ms;
}

static void dies(sim *s, int still, int other) {
  uint64_t soon = SOON_MS + queue_ms(s, other);
  sim_crash(s, other);
  if (!sim_until(s, goes_on, &still, soon))
    sim_fail(s, "node %d stands still, and holds up the children of %d for %d s", still, other,
             SOON_MS / 1000);
  sim_count(s, "a node dies beside one that stands still");
}

static bool no_leaves(hs *w, void *arg) {
  for (int i = 0; i < w->count; i++)
    if (((sim *)arg)->n[i].leave_at) return false;
  return true;
}

static void stands_still(sim *s, int still, int other) {
  TELL(s, still, "stands still beside %d", other);
  hs_away(s->w, still, STILL_MS);
  sim_fault(s);
}

static bool counts_down(hs *, void *steps) {
  return --*(int *)steps < 0;
}

/* The leaver has given all children away, and only waits for room on its narrow link to that node.
 */
static bool has_mail_for(const sim *s, int leaver, int still) {
  ph_hub *h = sim_hub(s, leaver);
  const char *name = s->w->n[still].name;
  const ph_member *m = h ? ph__member_named(h, name, strlen(name)) : NULL;
  return m && s->w->window && h->children.count == 0 && m->acked < h->life.fence.flush;
}

/* steps >= 0: the node begins to stand still only after so many steps of the leave */
static void leaves_within(sim *s, int still, int other, int steps) {
  uint64_t soon = SOON_MS;
  for (int id = 0; id < SIM_IDS; id++) {
    if (!s->w->live[other][id]) continue;
    if (sim_is(s, id, 'd') && soon < SOON_MS + DEAF_MS) soon = SOON_MS + DEAF_MS;
    if (sim_is(s, id, 'm')) soon = TRIES_MS; /* Its start fails at times, and is tried again. */
  }
  soon += queue_ms(s, other) + LEAVE_HOPS * (uint64_t)s->far_us / 1000;
  if (s->careful) soon += sim_extra_start_ms(s); /* a move waits for the new instance */
  sim_leave(s, other, sim_below(s, 2));
  if (steps >= 0) {
    (void)sim_until(s, counts_down, &steps, 10);
    stands_still(s, still, other);
  }
  bool left = sim_until(s, no_leaves, s, soon) || has_mail_for(s, other, still);
  if (!left || !sim_until(s, goes_on, &still, SOON_MS)) {
    hs_dump(s->w);
    sim_fail(s, "node %d stands still, and holds up the leave of %d", still, other);
  }
  sim_count(s, "a node leaves beside one that stands still");
}

static void leaves(sim *s, int still, int other) {
  leaves_within(s, still, other, -1);
}

static void starts(sim *s, int, int other) {
  sim_guests_come(s, other, GUESTS, SOON_MS);
  sim_guests_go(s, other, GUESTS, SOON_MS);
  sim_count(s, "children start and stop beside a node that stands still");
}

void sim_beside(sim *s) {
  static void (*const events[])(sim * s, int still, int other) = {dies, leaves, starts};
  int still = sim_some(s), other = sim_some(s);
  if (s->guided || other == still || other < 0 || sim_ables(s) < 3) return;
  if (s->variant % 4 == 3) {
    leaves_within(s, still, other, sim_below(s, LEAVE_STEPS));
    return;
  }
  stands_still(s, still, other);
  sim_run(s, (uint64_t)sim_below(s, 2000));
  events[sim_below(s, 3)](s, still, other);
}
