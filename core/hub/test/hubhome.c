/* Where each child belongs, worked out apart from the core: of all nodes that run the hub and have
 * the start function, the one with the first point at or after that of the id, or of its mirror
 * image, if the hub that has run longest was given that strategy. Drained nodes count for a child
 * only if no other node has its start function, and then a child stays on the one that runs it,
 * also during the backoff after a crash. */
#include <xxhash.h>

#include "hubsim.h"

static int by_value(const void *a, const void *b) {
  uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
  return (x > y) - (x < y);
}

static void make_points(hs_node *n) {
  uint8_t text[sizeof n->name + 4];
  size_t len = strlen(n->name);
  memcpy(text, n->name, len + 1);
  n->points = calloc(PH_RING_POINTS, sizeof *n->points);
  for (uint32_t i = 0; i < PH_RING_POINTS; i++) {
    for (size_t k = 0; k < 4; k++) text[len + 1 + k] = (uint8_t)(i >> (8 * k));
    n->points[i] = XXH3_64bits(text, len + 5);
  }
  qsort(n->points, PH_RING_POINTS, sizeof *n->points, by_value);
}

/* how far the node's next point is from `at`, all the way round if need be */
static uint64_t distance(hs_node *n, uint64_t at) {
  size_t lo = 0, hi = PH_RING_POINTS;
  if (!n->points) make_points(n);
  while (lo < hi) {
    size_t mid = (lo + hi) / 2;
    if (n->points[mid] < at)
      lo = mid + 1;
    else
      hi = mid;
  }
  return n->points[lo % PH_RING_POINTS] - at;
}

static bool is_one_of(int i, const int *of, int n) {
  while (n > 0 && of[n - 1] != i) n--;
  return n > 0;
}

static bool is_member(const hs_node *n) {
  return n->up && n->hub && !n->hub->self.leaving && !ph__observes(n->hub);
}

static bool has_function(const hs_node *n, char kind) {
  return !kind || !(n->lacks & HS_KIND(kind));
}

bool hs_may_run(const hs *s, const hs_node *n, char kind) {
  if (!is_member(n) || !has_function(n, kind)) return false;
  for (int i = 0; i < s->count && !hs_takes_children(s, n); i++)
    if (hs_takes_children(s, &s->n[i]) && has_function(&s->n[i], kind)) return false;
  return true;
}

bool hs_takes_children(const hs *s, const hs_node *n) {
  bool member = is_member(n);
  if (!member || !ph__drained(&n->hub->self)) return member;
  for (int i = 0; i < s->count; i++)
    if (!(s->n[i].hub && ph__drained(&s->n[i].hub->self)) && hs_takes_children(s, &s->n[i]))
      return false;
  return true;
}

/* the nearest one that has the start function and is not among the n taken */
static int nearest(hs *s, uint64_t at, char kind, const int *taken, int n_taken) {
  uint64_t least = UINT64_MAX;
  int best = -1;
  for (int i = 0; i < s->count; i++) {
    hs_node *n = &s->n[i];
    if (!hs_may_run(s, n, kind) || is_one_of(i, taken, n_taken)) continue;
    uint64_t d = distance(n, at);
    if (best >= 0 && (d > least || (d == least && strcmp(n->name, s->n[best].name) > 0))) continue;
    best = i;
    least = d;
  }
  return best;
}

/* Was the hub that has run longest given hs_mirror? */
static bool is_mirrored(const hs *s) {
  const hs_node *first = NULL;
  for (int i = 0; i < s->count; i++) {
    const hs_node *n = &s->n[i];
    if (!n->up || !n->hub || n->hub->self.leaving || ph__observes(n->hub)) continue;
    if (!first || n->hub->self.since < first->hub->self.since ||
        (n->hub->self.since == first->hub->self.since && strcmp(n->name, first->name) < 0))
      first = n;
  }
  return first && first->mirror;
}

static uint64_t point_of(const hs *s, const char *id, size_t len) {
  uint64_t at = XXH3_64bits(id, len);
  return is_mirrored(s) ? ~at : at;
}

/* The node that was last chosen for the child (ph_hub_pin); -1: none */
static int chosen(const hs *s, const char *id, size_t len) {
  uint64_t last = 0;
  int best = -1;
  for (int i = 0; i < s->count; i++) {
    const hs_node *n = &s->n[i];
    const ph_row *r = hs_takes_children(s, n) ? ph_hub_find(n->hub, id, len) : NULL;
    uint64_t at = r && r->passes ? ph__pinned(r, &n->hub->self) : 0;
    if (at <= last) continue;
    last = at;
    best = i;
  }
  return best;
}

static bool runs_or_backs_off(const hs *s, int node, const char *id, size_t len) {
  if (s->live[node][hs_id_of(id, len)]) return true;
  const ph_row *r = ph_hub_find(s->n[node].hub, id, len);
  return r && r->child && r->child->state == PH_CH_BACKOFF;
}

int hs_homes(hs *s, const char *id, size_t len, char kind, int max, int *out) {
  int n = 0, undrained = 0, by_choice = chosen(s, id, len);
  if (by_choice >= 0) out[n++] = by_choice;
  for (int i = 0; i < s->count; i++) undrained += hs_takes_children(s, &s->n[i]);
  if (max > undrained) max = undrained;
  for (int i = 0; i < s->count && n < max; i++) {
    bool is_last_resort = !hs_takes_children(s, &s->n[i]) && hs_may_run(s, &s->n[i], kind);
    if (is_last_resort && runs_or_backs_off(s, i, id, len)) out[n++] = i;
  }
  while (n < max && (out[n] = nearest(s, point_of(s, id, len), kind, out, n)) >= 0) n++;
  return n;
}

int hs_live_on(const hs *s, int node, int children) {
  int n = 0;
  for (int id = 0; id < children; id++) n += s->live[node][id];
  return n;
}

int hs_home(hs *s, const char *id, size_t len, char kind) {
  int home;
  return hs_homes(s, id, len, kind, 1, &home) ? home : -1;
}
