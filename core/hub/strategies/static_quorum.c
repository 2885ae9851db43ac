/* Static quorum: a hub runs children while it has leases from a fixed number of nodes, itself among
 * them.
 *
 * Without startup_confirm it runs them from its start on. Once a node has gone it does so only
 * while enough are in view, until their leases have come. */
#include <math.h>

#include "hub/internal.h"

typedef struct static_quorum {
  double quorum_size, startup_confirm; /* the options */
  ph_leases leases;
  bool assumed; /* it has had no quorum yet, and runs children all the same */
  bool lost;    /* a node has gone */
} static_quorum;

static const ph_option options[] = {
    {.name = "quorum_size", .type = PH_OPTION_COUNT, .normal = NAN, .least = 1, .most = INT32_MAX},
    {.name = "startup_confirm", .type = PH_OPTION_BOOLEAN},
    {.name = NULL},
};

static int begin(void *self, ph_hub *h) {
  static_quorum *s = self;
  const static_quorum *before = ph__partition_before(h, "static_quorum");
  s->assumed = s->startup_confirm == 0 && (!before || before->assumed);
  s->lost = before && before->lost;
  return ph__leases_begin(h, &s->leases, before ? &before->leases : NULL, !s->assumed);
}

static void end(void *self, ph_hub *h) {
  ph__leases_end(h, &((static_quorum *)self)->leases);
}

static bool enough(void *self, ph_hub *h) {
  return (double)h->members.others + 1 >= ((const static_quorum *)self)->quorum_size;
}

static bool may_run(void *self, ph_hub *h) {
  static_quorum *s = self;
  bool holds = ph__leases_hold(h, &s->leases, (size_t)s->quorum_size);
  if (holds || (s->lost && !enough(s, h))) s->assumed = false;
  return holds || s->assumed;
}

static uint64_t free_at(void *self, ph_hub *h) {
  static_quorum *s = self;
  bool alone = s->assumed && !s->lost;
  return alone ? 0 : ph__leases_over(h, &s->leases, (size_t)s->quorum_size);
}

static int node(void *self, ph_hub *h, ph_member *m, bool up) {
  static_quorum *s = self;
  if (!up) s->lost = true;
  return ph__leases_node(h, &s->leases, m, up);
}

static bool must_stay(void *self, ph_hub *h) {
  static_quorum *s = self;
  return ph__leases_carry(h, &s->leases, (size_t)s->quorum_size);
}

static size_t quorum(void *self) {
  return (size_t)((const static_quorum *)self)->quorum_size;
}

static ph_headcount count(void *self, ph_hub *h) {
  return (ph_headcount){.present = h->members.others + 1, .needed = quorum(self)};
}

const ph_partition_tolerance ph__static_quorum = {
    .is = {.name = "static_quorum",
           .version = 1,
           .options = options,
           .size = sizeof(static_quorum),
           .begin = begin,
           .end = end},
    .leases = true,
    .may_run = may_run,
    .quorum = quorum,
    .count = count,
    .enough = enough,
    .free_at = free_at,
    .node = node,
    .must_stay = must_stay,
};
