/* Whom to dial: all in view are to be linked. The log tells of those that cannot be for long. */
#include <string.h>

#include "cluster/internal.h"

enum { HIGHER_WAITS = 100 };

static bool meeting(const ph_cluster *c, const char *name, size_t n) {
  PH_EACH(const ph__link, l, &c->pending, in_all)
    if (l->hand->name_len == n && memcmp(l->hand->name, name, n) == 0) return true;
  return false;
}

/* Only others connect it with this node. */
static bool apart(const ph__node *node) {
  return node->in_view && !node->link && !node->disconnected && !node->left && !node->leaver;
}

static bool missing(const ph__node *node) {
  return apart(node) && !node->target && !node->lost && node->address;
}

static void tell(ph__node *node) {
  ph_cluster *c = node->c;
  if (!apart(node)) {
    if (node->link && node->apart_due == PH_NEVER)
      ph_logf(&c->env, PH_LOG_WARN, "cluster: %s is linked to this node again", node->name);
    node->apart_due = 0;
  } else if (!node->apart_due) {
    node->apart_due = c->seen + c->timeout / 2;
  } else if (c->seen >= node->apart_due && node->apart_due != PH_NEVER) {
    node->apart_due = PH_NEVER;
    ph_logf(&c->env, PH_LOG_WARN,
            "cluster: no direct connection to %s; relaying through other nodes", node->name);
  }
  if (node->apart_due) ph__want(c, node->apart_due);
}

bool ph_cluster_is_relayed(ph_cluster *c, const char *name) {
  const ph__node *node = ph__node_find(c, name, strlen(name));
  return node && apart(node) && node->apart_due == PH_NEVER;
}

ph_protection ph_cluster_protection(ph_cluster *c, const char *name) {
  const ph__node *node = ph__node_find(c, name, strlen(name));
  return node && node->link ? node->link->protection : PH_NO_LINK;
}

bool ph_cluster_are_linked(ph_cluster *c, const char *a, const char *b) {
  const ph__node *x = ph__node_find(c, a, strlen(a)), *y = ph__node_find(c, b, strlen(b));
  if (strcmp(a, c->name) == 0) return y && y->link;
  if (strcmp(b, c->name) == 0) return x && x->link;
  return x && y && ph__edge(x, y) && ph__edge(y, x);
}

/* Without memory for a target the next scan tries again. */
static void dial(ph__node *node) {
  ph_cluster *c = node->c;
  size_t n = strlen(node->address);
  if (meeting(c, node->name, node->name_len) || c->hearsay >= PH__HEARSAY) return;
  ph__target *t = ph__target_find(c, node->address, n);
  if (t && (t->node || t->link || t->why != PH__JOIN)) return;
  if (t) {
    t->why |= PH__HEARD;
    c->hearsay++;
  } else if (!(t = ph__target_new(c, node->address, n, PH__HEARD))) {
    return;
  }
  t->node = node;
  node->target = t;
  /* Both ends hear of each other at once; the lower's connection would win anyway. */
  t->due = c->seen;
  if (!ph__name_less(c->name, c->name_len, node->name, node->name_len))
    t->due += PH_MS(HIGHER_WAITS) + ph_random64(&c->env) % PH_MS(HIGHER_WAITS);
  ph__want(c, t->due);
}

void ph__peers_scan(ph_cluster *c) {
  if (c->leaving) return;
  PH_EACH(ph__node, node, &c->nodes, in_all) {
    if (missing(node)) dial(node);
    tell(node);
  }
}
