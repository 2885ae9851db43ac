/* What the strategies that a host brings have from the core: the functions that call the host's own
 * `depart`, `propagate` and `toggle`. For `ask` see placement/answers.c. */
#include "hub/internal.h"

static bool one_active(void *) {
  return true;
}

/* ---- Migration */

static void move(void *self, ph_hub *h, ph_child *c) {
  const ph_member *to = ph__move_goal(h, c);
  int err = to ? ph__migration(h)->depart(self, h, c->row, to->node) : 0;
  if (!to && ph__own_fact(c)->role) ph__state_lost(h, c, "no other node can have it");
  if (!to || (err && h->life.stops))
    ph__move_cold(h, c);
  else if (err)
    ph__oom(h); /* reconcile.c looks at it again */
}

static void give_way(void *, ph_hub *h, ph_child *c, ph_member *to) {
  if (ph__keeps_state_of(h, c))
    ph__merge_with_state(h, c, to, &ph__hot_with_state);
  else
    ph__end_cold(h, c);
}

/* ---- Synchronisation */

static int spread(void *self, ph_hub *h, ph_buf *changes) {
  return ph__relay_by(h, changes, ph__synchronization(h)->propagate, self);
}

/* A few bytes tell each member whether something is missing after all. */
static void tick(void *, ph_hub *h) {
  ph__send_digest(h, NULL, false);
}

/* ---- Partition tolerance
 *
 * Nodes come and go at any time. The strategy hears of them in the hub's next turn, when the hub's
 * view has changed, and before any child starts or moves for that. */

enum { TOLD = 1 };

typedef struct toggled {
  ph_raw raw;
  ph_seen_list seen; /* `at`: TOLD, or 0: the strategy has yet to hear that this node is there */
  bool partitioned, news;
  bool lacks; /* what it consults says that there is no quorum */
} toggled;

static void end(void *self, ph_hub *h) {
  ph__seen_end(h, &((toggled *)self)->seen);
}

/* The node whose strategy or options applied before may be the one that has gone. */
static int begin(void *self, ph_hub *h) {
  toggled *s = self;
  const toggled *before = ph__partition_before(h, s->raw.is->name);
  const ph_nodeent *lost = before ? NULL : h->quorum.lost;
  int err = ph__seen_begin(h, &s->seen, before ? &before->seen : NULL);
  if (err) return err;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    ph_seen *x = m->leaving ? ph__seen_find(h, &s->seen, m->node->name, m->node->name_len) : NULL;
    if (x) ph__seen_forget(h, &s->seen, x);
  }
  if (lost) {
    ph_seen *x = ph__seen_get(h, &s->seen, lost->name, lost->name_len);
    if (!x) {
      end(self, h);
      return PH_ENOMEM;
    }
    x->gone = true;
    x->at = TOLD;
  }
  s->partitioned = ph__partitioned(&h->self) && h->quorum.startup != PH_STARTUP_SEEKS;
  s->news = true;
  return 0;
}

static int node(void *self, ph_hub *h, ph_member *m, bool up) {
  toggled *s = self;
  s->news = true;
  return !ph__seen_node(h, &s->seen, m->node, up) && up ? PH_ENOMEM : 0;
}

static void toggle(toggled *s, ph_hub *h, const char *name, bool lost) {
  if (ph__partition_tolerance(h)->toggle(s, h, name, lost)) s->partitioned = lost;
}

static void tell(toggled *s, ph_hub *h) {
  bool came = false, went = false;
  s->news = false;
  PH_EACH_SAFE(ph_seen, x, &s->seen.all, list) {
    if (x->at != TOLD) {
      came = true;
      toggle(s, h, x->name, false);
      x->at = TOLD;
    }
    if (x->gone) {
      went = true;
      toggle(s, h, x->name, true);
      ph__seen_forget(h, &s->seen, x);
    }
  }
  bool lacks = !ph__partition_consulted(h);
  if (lacks ? went : came) s->lacks = lacks; /* the strategy has just been asked about that */
}

static bool may_run(void *self, ph_hub *h) {
  toggled *s = self;
  if (s->news) tell(s, h);
  bool has_quorum = ph__partition_consulted(h);
  if (h->quorum.startup == PH_STARTUP_SEEKS) return false; /* That is no answer yet. */
  /* What it consults may have another answer without a change of the nodes: then it hears of this
   * one. */
  if (has_quorum == s->lacks) {
    s->lacks = !s->lacks;
    toggle(s, h, h->self.node->name, s->lacks);
  }
  return !s->partitioned;
}

int ph_hub_partition(ph_hub *h, bool partitioned) {
  if (!ph__partition_tolerance(h)->toggle) return PH_ENOTSUP;
  ((toggled *)ph__self(h, PH_PARTITION_TOLERANCE))->partitioned = partitioned;
  ph__kick(h);
  return 0;
}

/* ---- The tables */

const ph_any_strategy ph_host_strategies[PH_KINDS] = {
    [PH_REDUNDANCY] = {.redundancy = {.is = {.raw = true}, .one_active = one_active}},
    [PH_MIGRATION] = {.migration = {.is = {.raw = true}, .move = move, .give_way = give_way}},
    [PH_SYNCHRONIZATION] = {.synchronization = {.is = {.raw = true},
                                                .spread = spread,
                                                .tick = tick}},
    [PH_PARTITION_TOLERANCE] = {.partition_tolerance = {.is = {.raw = true,
                                                               .size = sizeof(toggled),
                                                               .begin = begin,
                                                               .end = end},
                                                        .may_run = may_run,
                                                        .node = node}},
    [PH_DISTRIBUTION] = {.distribution = {.is = {.raw = true}, .place = ph__place_asked}},
};
