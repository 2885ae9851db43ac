#include "hub/placement/blockers.h"

#include <string.h>

#include "hub/internal.h"

typedef struct mark {
  ph_list list; /* ph_node.blockers */
  ph_blocker blocker;
  char stalled[]; /* the node's name, with a NUL */
} mark;

static uint64_t hub_key(const ph_hub *h) {
  return ph_ring_hash(h->id, h->id_len);
}

/* The upper half is that of the row's hash, and so leads to the row's bucket. */
static uint64_t child_key(const ph_row *r, ph_number start) {
  return r->hash ^ (uint32_t)ph_hash64(start.counter);
}

ph_blocker ph_child_as_blocker(const ph_child *c) {
  const ph_fact *own = ph__fact_find(c->row, &c->hub->self);
  return (ph_blocker){hub_key(c->hub), child_key(c->row, own->num)};
}

static bool is_about(const mark *x, const ph_hub *h, const ph_row *r) {
  for (const ph_intent *in = r->live; in; in = in->next)
    if (child_key(r, in->num) == x->blocker.child) return hub_key(h) == x->blocker.hub;
  return false;
}

/* NULL: this hub does not know that start. */
static ph_row *row_of(ph_hub *h, const mark *x) {
  PH_EACH(ph_row, r, &h->registry.buckets[ph__bucket(x->blocker.child)], bucket)
    if (is_about(x, h, r)) return r;
  return NULL;
}

static bool has_name(const mark *x, ph_key stalled) {
  return ph_key_is(&stalled, x->stalled, strlen(x->stalled));
}

static void drop(ph_node *n, mark *x) {
  ph_list_remove(&x->list);
  PH_EACH(ph_hub, h, &n->hubs, all) {
    ph_row *r = row_of(h, x);
    if (r) ph__row_dirty(h, r);
  }
  ph_free(n->env, x);
}

void ph__blocker_add(ph_node *n, ph_blocker blocker, ph_key stalled) {
  PH_EACH_SAFE(mark, old, &n->blockers, list)
    if (has_name(old, stalled)) drop(n, old);
  mark *x = ph_zalloc(n->env, sizeof *x + stalled.n + 1);
  if (!x) return;
  x->blocker = blocker;
  memcpy(x->stalled, stalled.p, stalled.n);
  ph_list_push(&n->blockers, &x->list);
  PH_EACH(ph_hub, h, &n->hubs, all) {
    ph_row *r = row_of(h, x);
    if (!r) continue;
    ph_logf(h->env, PH_LOG_ERROR, "hub %s: child %.*s has blocked %s, and is not started elsewhere",
            h->id, (int)r->id_len, r->id, x->stalled);
    ph__note(h, "a child has blocked its node", r);
    ph__row_dirty(h, r);
  }
}

const char *ph__blocked_node(const ph_hub *h, const ph_row *r) {
  PH_EACH(const mark, x, &h->node->blockers, list)
    if (is_about(x, h, r) && !PH_BROKEN(BLOCKER)) return x->stalled;
  return NULL;
}

/* The stalled node's own fact stays until that node is down, which follows its report. */
static bool is_held_elsewhere(const ph_row *r, const mark *x) {
  for (const ph_fact *f = r->facts; f; f = f->next) {
    bool is_elsewhere = strcmp(f->owner->node->name, x->stalled) != 0;
    bool may_go = f->state == PH_FACT_STOPPING || f->state == PH_FACT_ARRIVING;
    if (is_elsewhere && !may_go) return true;
  }
  return false;
}

void ph__blocker_look(ph_hub *h, const ph_row *r) {
  PH_EACH_SAFE(mark, x, &h->node->blockers, list)
    if (is_about(x, h, r) && !ph__has_replicas(h, r) && is_held_elsewhere(r, x)) drop(h->node, x);
}

void ph__blockers_forget(ph_hub *h, ph_key stalled) {
  PH_EACH_SAFE(mark, x, &h->node->blockers, list)
    if (has_name(x, stalled) && x->blocker.hub == hub_key(h)) drop(h->node, x);
}

void ph_hub_unblock(ph_hub *h, const ph_row *r) {
  PH_EACH_SAFE(mark, x, &h->node->blockers, list)
    if (is_about(x, h, r)) drop(h->node, x);
}

void ph_hub_each_blocker(ph_hub *h, void (*each)(void *ctx, ph_key id), void *ctx) {
  PH_EACH(const mark, x, &h->node->blockers, list) {
    const ph_row *r = row_of(h, x);
    if (r) each(ctx, (ph_key){r->id, r->id_len});
  }
}

void ph__blockers_end(ph_node *n) {
  PH_EACH_SAFE(mark, x, &n->blockers, list) drop(n, x);
}
