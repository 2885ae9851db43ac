/* A hub is whole when it needs no lost node any more: each state that it keeps has a second node in
 * view, or there is no other node, and all is on disk. It finds that out once in each view, and
 * says so. When all members are whole, nobody is missed any more (members/company.h). */
#include "hub/internal.h"

enum { FIRST_MS = 20, LONGEST_MS = 2000 }; /* between two looks */

/* A child that has yet to begin may find that all its states are on nodes that are missed. */
static bool some_begin(const ph_hub *h) {
  return !ph_list_empty(&h->registry.undecided) || !ph_list_empty(&h->children.queue) ||
         h->children.starting > 0;
}

static bool is_whole(const ph_hub *h) {
  if (ph__durable_cluster_id(&h->durable))
    return ph__durable_roster_number(&h->durable) != 0; /* claims name their nodes */
  return !(ph__misses_states(h) && some_begin(h)) && ph__durable_format_1_rows(&h->durable) == 0;
}

static void say_so(ph_hub *h, ph_fence *) {
  if (ph__disk(h) < 0 || ph__restores(h)) return;
  h->self.footing.step = PH_WHOLE;
  (void)ph__company_look(h, ph__views_latest_roster);
  ph__tell_view(h, NULL);
}

void ph__whole_again(ph_hub *h) {
  ph_storage *s = &h->storage;
  if (h->self.footing.step == PH_WHOLE) h->self.footing.step = PH_STANDS;
  ph__fence_end(&s->whole);
  s->pause = PH_MS(FIRST_MS);
  s->look_at = ph_now(h->env) + s->pause;
}

uint64_t ph__whole_look(ph_hub *h) {
  ph_storage *s = &h->storage;
  if (!ph__stores(h) || h->self.footing.step != PH_STANDS || !h->view.agreed ||
      h->life.stage != PH_WORKS || ph__partitioned(&h->self))
    return PH_NEVER;
  if (ph_now(h->env) < s->look_at) return s->look_at;
  if (!ph__fence_waits(&s->whole) && is_whole(h)) ph__fence(h, &s->whole, PH_DISK, say_so);
  s->pause = ph_backoff(s->pause, 1, PH_MS(LONGEST_MS));
  return s->look_at = ph_now(h->env) + s->pause;
}
