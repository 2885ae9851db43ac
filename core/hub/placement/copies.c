/* Which nodes have an instance of a child that is to have several.
 *
 * The strategies name these nodes; with fewer nodes than instances, each has one. All instances
 * serve one start, and count for each other: a node that lacks one starts it while there are fewer
 * than there should be. So there are never too many, whichever news comes first. An instance on a
 * node that is not named moves to one that is, while enough others run on. */
#include <stdlib.h>
#include <string.h>

#include "hub/internal.h"

void ph__copies_ask(ph_hub *h) {
  h->placement.asking = true;
  h->placement.copies = ph__redundancy(h)->copies(ph__self(h, PH_REDUNDANCY));
  h->placement.asking = false;
}

/* Only what all members learn counts, so that they come to the same result. */
static bool saves_state(const ph_row *r) {
  for (const ph_intent *in = r->live; in; in = in->next)
    if (in->spec->durable) return true;
  return ph__has_claims(r) || r->format_1;
}

bool ph__has_replicas(const ph_hub *h, const ph_row *r) {
  return h->placement.copies > 1 && !(r && saves_state(r));
}

size_t ph__instances_of(ph_hub *h, const ph_row *r) {
  size_t n = ph_hub_instances(h);
  if (n <= 1) return n;
  if (saves_state(r)) return 1;
  if (!r->live || !r->live->spec->required.p) return n;
  size_t qualified = ph__count_qualified(h, r->live->spec);
  if (qualified == 0) return 1;
  return qualified < n ? qualified : n;
}

size_t ph__homes(ph_hub *h, const ph_row *r, ph_member *const **out) {
  size_t n = ph__instances_of(h, r);
  *out = h->placement.homes;
  return n ? ph__homes_of(h, r, n, h->placement.homes) : 0;
}

size_t ph__homes_by_name(ph_hub *h, const ph_row *r, ph_member *const **out) {
  size_t n = ph__homes(h, r, out);
  if (n > 1) qsort(h->placement.homes, n, sizeof *h->placement.homes, ph__by_name);
  return n;
}

bool ph__is_among(const ph_member *m, size_t n, ph_member *const *of) {
  for (size_t i = 0; i < n; i++)
    if (of[i] == m) return true;
  return false;
}

bool ph__is_home(ph_hub *h, const ph_row *r) {
  ph_member *const *home;
  size_t n = ph__homes(h, r, &home);
  return ph__is_among(&h->self, n, home);
}

static bool holds(const ph_row *r, const ph_member *m) {
  return ph__fact_find(r, m) != NULL;
}

static size_t holders(const ph_row *r) {
  size_t n = 0;
  for (const ph_fact *f = r->facts; f; f = f->next) n++;
  return n;
}

bool ph__copy_lacks(ph_hub *h, const ph_row *r) {
  return holders(r) < ph__instances_of(h, r);
}

bool ph__copy_full(ph_hub *h, const ph_row *r) {
  if (!ph__has_replicas(h, r)) return r->facts->next != NULL;
  return holders(r) > ph__instances_of(h, r);
}

/* Those of an earlier start end first. */
static bool has_earlier(const ph_row *r) {
  const ph_fact *f = r->facts;
  while (f && ph_number_eq(f->num, r->live->num)) f = f->next;
  return f != NULL;
}

/* Of the named nodes without an instance, those that the strategy names first go first. */
static bool has_turn(ph_hub *h, const ph_row *r, size_t have) {
  ph_member *const *home;
  size_t n = ph__homes(h, r, &home), before = 0;
  for (size_t i = 0; i < n; i++) {
    if (home[i] == &h->self) return have + before < n;
    before += !holds(r, home[i]);
  }
  return false;
}

bool ph__copy_due(ph_hub *h, const ph_row *r) {
  return ph__copy_lacks(h, r) && !has_earlier(r) && has_turn(h, r, holders(r));
}

/* The others have not heard of it. */
bool ph__copy_fits(ph_hub *h, const ph_row *r) {
  return has_turn(h, r, holders(r) - 1);
}

/* Of those on nodes that are not named: does this one go before that one? */
static bool goes_first(const ph_member *a, const ph_member *b) {
  if (a->leaving != b->leaving) return a->leaving;
  return strcmp(a->node->name, b->node->name) > 0;
}

/* One that ends makes room. If two go to the same node, it refuses the second, which asks again. */
static bool keeps(const ph_row *r, const ph_member *m) {
  const ph_fact *f = ph__fact_find(r, m);
  return f && f->state != PH_FACT_STOPPING;
}

bool ph__is_active_leaver(const ph_fact *f) {
  return f && f->role && f->owner->leaving;
}

/* A standby must not take the place that the active state needs. */
static bool chooses_first(const ph_hub *h, const ph_fact *f, const ph_fact *own) {
  if (f == own || f->state == PH_FACT_STOPPING || ph__is_active_leaver(own)) return false;
  return ph__is_active_leaver(f) || goes_first(f->owner, &h->self);
}

/* Those that go first take the first nodes that lack one. */
ph_member *ph__copy_target(ph_hub *h, const ph_row *r) {
  ph_member *const *home;
  size_t n = ph__homes(h, r, &home), before = 0;
  const ph_fact *own = ph__fact_find(r, &h->self);
  for (const ph_fact *f = r->facts; f; f = f->next)
    before += chooses_first(h, f, own) && !ph__is_among(f->owner, n, home);
  for (size_t i = 0; i < n; i++)
    if (!keeps(r, home[i]) && before-- == 0) return home[i];
  return NULL;
}

static bool has_active_state(const ph_hub *h, const ph_row *r) {
  const ph_fact *own = ph__fact_find(r, &h->self);
  return own && own->role && r->child && ph__keeps_state_of(h, r->child);
}

/* True if only stalled nodes could take the active state, and no standby runs to receive it. */
static bool awaits_stalled_node(ph_hub *h, const ph_row *r) {
  if (!ph__some_sealed(h) || ph__home_of(h, r)) return false;
  if (ph__is_homeless(h, r) && !ph__has_stalled_home(h, r)) return false;
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (f->owner != &h->self && f->state == PH_FACT_RUNNING) return false;
  return has_active_state(h, r);
}

bool ph__copy_goes(ph_hub *h, const ph_row *r) {
  ph_member *const *home;
  size_t n = ph__homes(h, r, &home), run = 0;
  /* A leaver without a successor in its view waits for the one that is joining. */
  bool goes =
      (n > 0 || (h->self.leaving && ph__others_stay(h))) && !ph__is_among(&h->self, n, home);
  if (goes && awaits_stalled_node(h, r)) return false;
  /* A replica that is on a leaving node, or has no process, does not wait for others to run. */
  if (h->self.leaving || (r->child && !r->child->proc)) return goes;
  for (const ph_fact *f = r->facts; f; f = f->next) {
    bool before = !ph__is_among(f->owner, n, home) && goes_first(f->owner, &h->self);
    if (f->owner != &h->self && !before) run += f->state == PH_FACT_RUNNING;
  }
  if (!goes || run + 1 < n) return false;
  if (has_active_state(h, r) && run == 0 && !ph__copy_target(h, r))
    return false; /* until a standby runs */
  for (size_t i = 0; i < n; i++)
    if (!holds(r, home[i]) && !ph__has(h, home[i], r)) return false;
  return true;
}
