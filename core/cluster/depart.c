/* Leaving the cluster, and disconnecting one name from it. */
#include <string.h>

#include "cluster/internal.h"

enum { LEAVE_WAIT = 1500, SILENT_WAIT = 300, REMEMBER_LEAVERS = 10 /* heartbeat timeouts */ };

/* ---- disconnect ---- */

static void end_meetings(ph_cluster *c, const ph__node *node) {
  PH_EACH_SAFE(ph__link, l, &c->pending, in_all) {
    if (l->hand->name_len == node->name_len &&
        memcmp(l->hand->name, node->name, node->name_len) == 0)
      ph__link_end(l, PH_ECLOSED, false);
  }
}

int ph__disconnect(ph_cluster *c, const char *name, size_t n) {
  if (!name || !ph__name_valid(name, n) || ph__is_self(c, name, n)) return PH_EINVAL;
  ph__node *node = ph__node_get(c, name, n);
  if (!node) return PH_ENOMEM;
  node->disconnected = true;
  ph__lost_over(node);
  ph__targets_over(node, NULL, PH_ECLOSED);
  end_meetings(c, node);
  if (node->link) {
    ph__control(c, PH_M_DISCONNECT, 0);
    (void)ph__control_end(node->link);
    ph__link_end(node->link, 0, true);
  }
  ph__edge_down(node);
  return 0;
}

bool ph_cluster_is_disconnected(ph_cluster *c, const char *name, size_t n) {
  const ph__node *node = ph__node_find(c, name, n);
  return node && node->disconnected;
}

void ph__disconnected(ph__node *node) {
  if (node->link) return; /* someone has connected meanwhile */
  node->disconnected = true;
  ph__lost_over(node);
  ph__targets_over(node, NULL, PH_ECLOSED);
  ph__edge_down(node);
  ph__challenge_over(node);
}

/* ---- leave ---- */

void ph__peer_left(ph__node *node) {
  ph_cluster *c = node->c;
  if (node->hidden) return;
  node->left = true; /* late hearsay of it must not have it dialled */
  node->forget = c->seen + REMEMBER_LEAVERS * c->timeout;
  ph__lost_over(node);
  ph__want(c, node->forget);
  ph__targets_over(node, NULL, PH_ECLOSED);
  ph__edge_down(node);
  ph__challenge_over(node);
}

void ph__leave_start(ph_cluster *c) {
  if (c->leaving) return;
  c->leaving = true;
  c->leave_due = c->seen + PH_MS(LEAVE_WAIT);
  ph__want(c, c->leave_due);
  if (c->announced) (void)c->t->ops->announce(c->t, NULL, NULL);
  c->t->ops->unlisten(c->t);
  c->announced = c->listening = false;
  while (!ph_list_empty(&c->targets))
    ph__target_drop(PH_CONTAINER(c->targets.next, ph__target, in_all), PH_ECLOSED);
  ph__arrive_end(c);
  while (!ph_list_empty(&c->pending))
    ph__link_end(PH_CONTAINER(c->pending.next, ph__link, in_all), 0, false);
  PH_EACH(ph__node, node, &c->nodes, in_all)
    if (!node->link) ph__edge_down(node);
  c->between = ph__view_between(c);
  ph__state_leaving(c);
  PH_EACH(ph__link, l, &c->links, in_all) {
    l->leaving = true; /* LEAVE follows what is queued; then the other side closes */
    ph__link_dirty(l);
  }
}

/* what it was to send, and what it was to relay for this node, is on its way; and all who stay have
 * another way to each other */
bool ph__leave_may(ph__link *l) {
  if (l->c->between || !ph_list_empty(&l->queue)) return false;
  PH_EACH(const ph__link, s, &l->c->streams, in_all)
    if (s->node->hop == l && (!ph_list_empty(&s->queue) || ph_buf_size(&s->out))) return false;
  return true;
}

void ph__leave_say(ph__link *l) {
  ph__control(l->c, PH_M_LEAVE, 0);
  (void)ph__control_end(l);
  l->said_leave = true;
}

static void end_link(ph__link *l) {
  ph__node *node = l->node;
  if (!l->said_leave) ph__leave_say(l);
  ph__link_end(l, 0, true);
  ph__edge_down(node);
}

/* The others close their links as soon as they read LEAVE. One that is stopped reads it later. */
static void end_silent(ph_cluster *c, uint64_t now) {
  uint64_t began = c->leave_due - PH_MS(LEAVE_WAIT);
  if (now < began + PH_MS(SILENT_WAIT)) {
    ph__want(c, began + PH_MS(SILENT_WAIT));
    return;
  }
  for (ph_list *e = c->links.next, *next; e != &c->links; e = next) {
    ph__link *l = PH_CONTAINER(e, ph__link, in_all);
    next = e->next;
    if (l->said_leave && l->heard < began) end_link(l);
  }
}

void ph__leave_scan(ph_cluster *c, uint64_t now) {
  if (!c->leaving) return;
  if (now < c->leave_due) {
    ph__want(c, c->leave_due);
    end_silent(c, now);
    if (!c->between || (c->between = ph__view_between(c))) return;
    PH_EACH(ph__link, l, &c->links, in_all) ph__link_dirty(l);
    return;
  }
  while (!ph_list_empty(&c->links)) end_link(PH_CONTAINER(c->links.next, ph__link, in_all));
}
