/* The nodes that may be running behind a partition, for decisions that have no roster to count. */
#include <string.h>

#include "hub/internal.h"

static bool has_lost_peer_named(const ph_hub *h, const char *name) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (ph__is_lost(p) && strcmp(p->name, name) == 0) return true;
  return false;
}

/* With `founding_size = 1` the operator has said that `join` may name nodes which do not exist yet.
 * That says nothing about a member which this hub has met and lost. */
static bool ignores_targets(const ph_hub *h) {
  return h->cfg.founding_size == 1 || PH_BROKEN(SILENT_TARGETS);
}

static size_t count_silent_targets(const ph_hub *h) {
  if (ignores_targets(h)) return 0;
  size_t count = 0;
  const char *target;
  for (size_t i = 0; (target = ph_node_silent_target(h->node, i)); i++)
    count += !has_lost_peer_named(h, target);
  return count;
}

/* ---- The majority of a `join` list
 *
 * A member that no list names counts as present on its side of a partition, but may never count as
 * absent on the other. So each member also needs a majority of its own targets and itself. One that
 * lacks it lists its silent targets in its status, which holds up all others. */

/* The loss of seeds must not hold up the first save of a majority that has seen it. An empty roster
 * gets no such exception, since those seeds may have states. */
static size_t count_excused_targets(const ph_hub *h) {
  return h->durable.roster.number ? 0 : ph_node_lost_targets(h->node);
}

static bool reaches_own_targets(const ph_hub *h) {
  if (ignores_targets(h) || PH_BROKEN(OWN_SEEDS)) return true;
  return ph__reaches_join_majority(h, count_excused_targets(h));
}

static const ph_bytes *unreached_by_other(const ph_hub *h, const ph_peer *p) {
  return p->member && p != h->durable.peers.self ? p->unreached : NULL;
}

static bool is_listed_already(const ph_peer *p, const char *names, size_t len) {
  const ph_bytes *old = p->unreached;
  return old ? ph_same((const char *)old->data, old->len, names, len) : len == 0;
}

int ph__peer_take_unreached(ph_hub *h, ph_peer *p, const char *names, size_t len) {
  if (len > 0 && names[len - 1] != 0) return PH_EMALFORMED;
  if (is_listed_already(p, names, len)) return 0;
  ph_bytes *list = len ? ph_bytes_new(h->env, names, len) : NULL;
  if (len && !list) return PH_ENOMEM;
  ph_bytes_unref(h->env, p->unreached);
  p->unreached = list;
  return 0;
}

bool ph__unreached_look(ph_hub *h, bool is_asked) {
  ph_peer *self = h->durable.peers.self;
  bool objects = is_asked && !reaches_own_targets(h);
  if (!objects && !self->unreached) return false;
  const char *target;
  int err = 0;
  ph_buf list;
  ph_buf_init(&list, h->env);
  for (size_t i = 0; objects && !err && (target = ph_node_silent_target(h->node, i)); i++)
    err = ph_buf_append(&list, target, strlen(target) + 1);
  const char *names = (const char *)list.data;
  bool changes = !is_listed_already(self, names, list.len);
  if (err || ph__peer_take_unreached(h, self, names, list.len)) {
    ph__oom(h);
    changes = false;
  }
  ph_buf_deinit(&list);
  return changes;
}

const char *ph__absent_target(const ph_hub *h, size_t i) {
  const char *target;
  for (size_t own = 0; (target = ph_node_silent_target(h->node, own)); own++)
    if (i-- == 0) return target;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    const ph_bytes *list = unreached_by_other(h, p);
    for (size_t at = 0; list && at < list->len; at += strlen(target) + 1) {
      target = (const char *)list->data + at;
      if (i-- == 0) return target;
    }
  }
  return NULL;
}

static bool do_all_reach_their_targets(const ph_hub *h) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (unreached_by_other(h, p)) return false;
  return reaches_own_targets(h);
}

/* ---- Questions */

/* This holds on at most one side of a partition if each side counts the other one as absent, or if
 * all members have the same targets and none is excused. */
bool ph__outnumbers_absent(const ph_hub *h) {
  if (!do_all_reach_their_targets(h)) return false;
  size_t absent = count_silent_targets(h);
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    absent += ph__is_lost(p) && !PH_BROKEN(LOST_MEMBERS);
  return ph__count_residents(h) > absent;
}

/* A peer that has just returned may yet bring the end of the copy's start. Under a quorum strategy,
 * a minority ends no start. */
bool ph__may_be_split(const ph_hub *h, const ph_copy *c) {
  bool misses_peer = h->durable.peers.may_be_split || (c->may_be_fork && !ph__all_met(h));
  return misses_peer && !ph__quorum_size(h);
}
