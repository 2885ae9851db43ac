/* The view: the connected component of the link states that this node is in, and the way to each
 * of its members.
 *
 * A link between two others counts when both say that they have it, with the incarnations that are
 * known. This node's own count as it sees them itself: those that are being made again (ph__node
 * edge without link) keep a member in view, but lead nowhere. The way is the shortest, of these the
 * first by the names on it; so each node on the way chooses the same one, and it suffices to know
 * its first link.
 *
 * A node that refuses this one has ended, or only this one cannot reach it. So all others are
 * probed: those that do not answer may not know that it has ended, and lead to it no more.
 *
 * A node that returns to the view through a relay is dialled at once, whatever the back-off. The
 * partition has probably healed, and until the direct link is made, the crash of that one relay
 * would split the cluster again. A node that is lost with its relay is dialled at once too.
 *
 * A member is down when it leaves the view. This process was stopped: nobody is, before all have
 * answered, refused or timed out (`woken`), for a view of that age tells nothing. */
#include "cluster/internal.h"

enum {
  OPEN_AFTER = 500, /* ms without a link; before that one is made again, mostly */
  DOUBT = 100       /* ms */
};

static void reach(ph__node *node, ph_list *walk, ph__link *hop, uint64_t path) {
  ph_list_remove(&node->in_walk);
  ph_list_push(walk, &node->in_walk);
  node->reached = true;
  node->hop = hop;
  node->path = ph_hash64(path ^ node->key);
}

static bool leads_to(const ph__node *node, const ph__node *next) {
  return !next->refused || next->c->doubt || !node->hop || !node->hop->node->asked;
}

/* breadth first; each node's in the order of names, so `walk` is in the order of ways */
static void spread(ph_cluster *c, ph_list *walk, const ph_list *rest) {
  for (ph_list *e = walk->next; e != walk && !ph_list_empty(rest); e = e->next) {
    const ph__node *node = PH_CONTAINER(e, ph__node, in_walk);
    ph__node **found;
    uint32_t n = ph__edges_next(node, &found);
    for (uint32_t i = 0; i < n; i++) {
      if (!leads_to(node, found[i])) continue;
      ph__edges_rest(c, found[i], false);
      reach(found[i], walk, node->hop, node->path);
    }
  }
}

static void walk_all(ph_cluster *c) {
  ph_list walk, being_made, rest;
  uint32_t rank = 0;
  ph_list_init(&walk);
  ph_list_init(&being_made);
  ph_list_init(&rest);
  PH_EACH(ph__node, node, &c->nodes, in_all) {
    ph_list_remove(&node->in_walk);
    ph__edges_rest(c, node, false);
    node->rank = rank++;
    node->reached = false;
    node->hop = NULL;
    if (node->left || node->hidden) continue;
    if (node->link) {
      reach(node, &walk, node->link, 0);
    } else if (node->number || node->edge) {
      ph_list_push(&rest, &node->in_walk);
      ph__edges_rest(c, node, true);
    }
  }
  spread(c, &walk, &rest);
  PH_EACH_SAFE(ph__node, node, &rest, in_walk) {
    if (!node->edge) continue;
    ph__edges_rest(c, node, false);
    reach(node, &being_made, NULL, 0);
  }
  spread(c, &being_made, &rest);
  for (ph_list *e; (e = ph_list_pop(&walk));) ph_list_init(e);
  for (ph_list *e; (e = ph_list_pop(&being_made));) ph_list_init(e);
  for (ph_list *e; (e = ph_list_pop(&rest));) ph_list_init(e);
}

static bool stays(const ph__node *node) {
  return node->in_view && node->number && !node->leaver && !node->left;
}

bool ph__view_between(ph_cluster *c) {
  ph_list walk, rest;
  ph_list_init(&walk);
  ph_list_init(&rest);
  PH_EACH(ph__node, node, &c->nodes, in_all) {
    bool first = ph_list_empty(&walk);
    ph_list_remove(&node->in_walk);
    ph__edges_rest(c, node, stays(node) && !first);
    if (stays(node)) ph_list_push(first ? &walk : &rest, &node->in_walk);
  }
  for (ph_list *e = walk.next; e != &walk && !ph_list_empty(&rest); e = e->next) {
    ph__node **found;
    uint32_t n = ph__edges_next(PH_CONTAINER(e, ph__node, in_walk), &found);
    for (uint32_t i = 0; i < n; i++) {
      ph__edges_rest(c, found[i], false);
      ph_list_remove(&found[i]->in_walk);
      ph_list_push(&walk, &found[i]->in_walk);
    }
  }
  bool between = !ph_list_empty(&rest);
  for (ph_list *e; (e = ph_list_pop(&walk));) ph_list_init(e);
  for (ph_list *e; (e = ph_list_pop(&rest));) ph_list_init(e);
  return between;
}

/* ---- what follows for one node ---- */

static void look(ph__node *node, bool hold) {
  ph_cluster *c = node->c;
  bool was = node->in_view;
  node->in_view = node->reached;
  if (was && !node->in_view) {
    node->state_due = c->seen + 10 * c->timeout;
    ph__lost_from_view(node);
    ph__dial_joins(c);
    if (node->refused) ph__state_forget(node); /* who did not answer may still say to link it */
  }
  bool has_returned = !was && node->in_view;
  bool has_lost_relay = was && !node->in_view && node->apart_due == PH_NEVER;
  if (has_returned || has_lost_relay) ph__reset_backoff(node);
  if (node->in_view) {
    c->members++;
    if (node->number) c->digest ^= ph_hash64(node->key ^ ph_hash64(node->number));
  }
  if (!node->in_view || node->link || node->leaver) {
    ph__stream_want(node, PH_NEVER);
    if (!node->in_view || node->link) ph__stream_end(node);
  } else if (!node->stream) {
    ph__stream_want(node, c->seen + PH_MS(OPEN_AFTER));
  }
  if (node->stream && node->stream_path != node->path && !PH_BROKEN(STREAM)) ph__stream_reset(node);
  if (node->peer && !node->in_view && !hold) ph__member_down(node, node->left || node->leaver);
}

void ph__view_doubt(ph__node *node) {
  ph_cluster *c = node->c;
  if (node->refused) return;
  node->refused = true;
  c->doubt = c->seen + PH_MS(DOUBT);
  for (ph_list *e = c->links.next; e != &c->links; e = e->next) {
    ph__link *l = PH_CONTAINER(e, ph__link, in_all);
    l->node->asked = true;
    ph__control_number(l, PH_M_PROBE, 0);
  }
  ph__want(c, c->doubt);
}

static bool held(ph_cluster *c) {
  if (!c->woken) return false;
  bool asked = false;
  for (ph_list *e = c->nodes.next; e != &c->nodes && c->seen < c->woken; e = e->next)
    asked |= PH_CONTAINER(e, ph__node, in_all)->asked;
  if (!asked) c->woken = 0;
  return asked;
}

void ph__view_now(ph_cluster *c) {
  c->view_dirty |= c->view_late;
  ph__view_update(c);
}

void ph__view_update(ph_cluster *c) {
  if (c->woken && c->seen >= c->woken) c->view_dirty = true;
  if (c->doubt && c->seen >= c->doubt) {
    c->doubt = 0;
    c->view_dirty = true;
  }
  if (c->doubt) ph__want(c, c->doubt);
  if (!c->view_dirty) return;
  c->view_dirty = c->view_late = false;
  bool hold = held(c);
  if (hold) ph__want(c, c->woken);
  walk_all(c);
  c->members = 1;
  c->digest = ph_hash64(c->key ^ ph_hash64(c->number));
  PH_EACH(ph__node, node, &c->nodes, in_all) {
    if (node->hidden)
      ph__hidden_look(node);
    else
      look(node, hold);
  }
  ph__want(c, c->seen); /* for the scans that dial and open */
}

void ph__answered(ph__node *node) {
  if (!node->asked) return;
  node->asked = false;
  node->c->view_dirty = true;
}

void ph__edge_down(ph__node *node) {
  node->down_due = PH_NEVER;
  ph__edge_set(node, false);
  ph__answered(node);
  node->c->view_dirty = true;
}
