/* Which of several connections to one name is kept.
 *
 * 1. Another incarnation of a linked name gets in only when the old link does not answer a probe,
 *    and of a name that only others link, when they do not any more. One with a lower number is
 *    told that the other is gone, and if nobody has known it yet (a process was started again, and
 *    its clock had been set back) it takes a higher incarnation and comes again. If others know it
 *    already it cannot do that, for what it has begun bears its incarnation: it gets in as it is,
 *    unless this node has seen another process take its place.
 * 2. The same incarnation of a linked name: a client that finds it linked gives up. A server probes
 *    too: mostly the client has lost its link and the probe finds that out at once; but a PROOF may
 *    also be old, sent before the client took this node's own connection and gave up its one.
 * 3. Two connections made at once, none up: a server that has sent its PROOF as a client elsewhere
 *    keeps that one if its own name is the lower, else gives it up for this one. Having sent its
 *    PROOF, the lower never takes another, so both keep the same.
 *
 * Incarnations come from wall clocks, so the higher one may belong to a dead predecessor, of which
 * a node that was paused or cut off still reports. Therefore no report ends a link (state.c), and a
 * node gives up its name only when a peer has seen the other process alive: see has_witnessed.
 * Where two of one name live, each in a group that did not know of the other, each dials the other
 * group and is refused after a probe. The numbers then only break the tie: the lower one gives up.
 */
#include <string.h>

#include "cluster/internal.h"

static void challenge(ph__link *l, ph__node *node) {
  ph_cluster *c = l->c;
  ph__link *before = node->challenger;
  node->challenger = NULL;
  if (before) ph__reject(before, PH_EDUPLICATE);
  node->challenger = l;
  l->node = node;
  ph_note(&c->env, "an old link is probed for a newcomer", node->name, node->name_len);
  l->state = PH__PROBING;
  node->probe_seq = ++c->probe_seq;
  node->probe_due = c->seen + PH_MS(PH__PROBE_WAIT);
  ph__want(c, node->probe_due);
  ph__control_number(node->link, PH_M_PROBE, node->probe_seq);
}

/* Rule 3; false: l was rejected. */
static bool beats_rivals(ph__link *l) {
  ph_cluster *c = l->c;
  const ph__hand *h = l->hand;
  bool lower = ph__name_less(c->name, c->name_len, h->name, h->name_len);
  PH_EACH_SAFE(ph__link, x, &c->pending, in_all) {
    if (x == l || x->state != PH__WELCOME || x->hand->name_len != h->name_len ||
        memcmp(x->hand->name, h->name, h->name_len) != 0)
      continue;
    bool same = x->hand->incarnation == h->incarnation;
    if (x->hand->incarnation > h->incarnation || (same && (l->client || lower))) {
      ph__reject(l, same ? PH_EDUPLICATE : PH_ECONFLICT);
      return false;
    }
    ph__link_end(x, PH_EDUPLICATE, false);
  }
  return true;
}

/* others link it, and this node does not */
static bool lives_elsewhere(const ph__node *node) {
  return node->peer && node->in_view && !node->link && !node->edge && !node->refused;
}

/* Of a lower incarnation: the higher one is a predecessor, as far as is known here. */
static bool is_later(const ph__link *l, const ph__node *node) {
  bool is_free = !node->link && !node->challenger && !lives_elsewhere(node);
  return l->hand->known && is_free && !ph__was_replaced(node, l->hand->incarnation);
}

/* True if l is of an older incarnation, and the redial of the newer one has yet to show whether
 * that node is gone. A process at the same address is proof of that. */
static bool is_undecided(const ph__link *l, const ph__node *node) {
  return node && l->hand->incarnation < node->incarnation && !node->link && node->peer &&
         !node->refused && node->address && strcmp(node->address, l->hand->address) != 0;
}

/* has_answered: the node of that name has just answered a probe. */
static void conflict(ph__link *l, bool has_answered) {
  ph_cluster *c = l->c;
  const ph__hand *h = l->hand;
  ph_note(&c->env, "a stale or double incarnation is refused", h->name, h->name_len);
  /* who is older than a node of its name may be one that others have replaced */
  const ph__node *node = ph__node_find(c, h->name, h->name_len);
  bool gone = node && h->incarnation < node->incarnation && !node->link && !lives_elsewhere(node);
  if (!gone && ph__once(c, "conflict", h->name, h->name_len))
    ph_logf(&c->env, PH_LOG_WARN, "cluster: %s: another live node has this name", h->name);
  /* Without an incarnation in the answer, l only waits and dials again. */
  bool has_witnessed = node && (has_answered || ph__was_replaced(node, h->incarnation));
  ph__reject_conflict(l, gone || has_witnessed ? node->incarnation : 0, gone);
}

void ph__admit(ph__link *l) {
  ph_cluster *c = l->c;
  const ph__hand *h = l->hand;
  ph__node *node = ph__node_find(c, h->name, h->name_len);
  bool older = node && h->incarnation < node->incarnation && !is_later(l, node);
  bool newer = node && h->incarnation > node->incarnation;
  if (l->target) ph__target_met(l->target, h->name, h->name_len);
  if (node && l->client && h->incarnation == node->incarnation) node->found_at = h->dialled;
  if (c->leaving || c->replaced) {
    ph__link_end(l, 0, false);
  } else if (ph__hidden(l) || (node && node->hidden)) {
    ph__hidden_admit(l, node);
  } else if (ph__is_self(c, h->name, h->name_len) || (older && (!node->link || node->challenger)) ||
             (newer && lives_elsewhere(node))) {
    conflict(l, false);
  } else if (is_undecided(l, node)) {
    ph__link_end(l, PH_ECLOSED, false); /* it dials again */
  } else if (node && node->disconnected && !h->wanted) {
    ph__reject(l, PH_ECLOSED);
  } else if (node && node->link && l->client && !older && !newer) {
    ph__reject(l, PH_EDUPLICATE);
  } else if (node && node->link) {
    challenge(l, node);
  } else if (beats_rivals(l)) {
    ph__proceed(l);
  }
}

/* Their HELLOs told the old incarnation: all are made anew. */
static void dial_again(ph_cluster *c) {
  while (!ph_list_empty(&c->pending)) {
    ph__link *l = PH_CONTAINER(c->pending.next, ph__link, in_all);
    ph__target *t = l->target;
    ph__link_end(l, 0, false);
    if (!t || t->dead) continue;
    t->due = c->seen;
    ph__want(c, t->due);
  }
}

bool ph__is_known(const ph_cluster *c) {
  return c->known;
}

/* Two successors in a row may be told of the same predecessor, by different peers. The offset keeps
 * them from taking the same incarnation. */
void ph__renew(ph_cluster *c, uint64_t newest) {
  enum { SPREAD = 1 << 14 };
  if (ph__is_known(c) || c->leaving || newest > PH__INCARNATION_MAX - SPREAD) return;
  c->incarnation = newest + 1 + c->incarnation % SPREAD;
  c->key = ph__key(c->name, c->name_len, c->incarnation);
  ph__edges_renew(c);
  c->own_whole = c->view_dirty = true;
  ph_logf(&c->env, PH_LOG_INFO, "cluster: this node is a later %s than one that is gone", c->name);
  ph__tell(c, PH_EV_RENEWED, c->incarnation, 0, NULL, 0);
  dial_again(c);
}

int ph__probe_message(ph__link *l, uint32_t type, uint64_t seq) {
  if (type == PH_M_PROBE) {
    ph__control_number(l, PH_M_PROBE_ACK, seq);
    return 0;
  }
  ph__node *node = l->node;
  ph__link *x = node->challenger;
  ph__state_confirm(node);
  if (!x || seq != node->probe_seq) return 0;
  node->challenger = NULL;
  x->node = NULL;
  if (x->hand->incarnation == node->incarnation) {
    ph__reject(x, PH_EDUPLICATE);
  } else {
    conflict(x, true);
  }
  return 0;
}

void ph__challenge_over(ph__node *node) {
  ph__link *x = node->challenger;
  if (!x) return;
  node->challenger = NULL;
  x->node = NULL;
  ph__admit(x);
}
