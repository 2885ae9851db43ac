/* The queue of rows that reconcile.c has yet to look at. */
#include "hub/internal.h"

static bool is_urgent(const ph_row *r) {
  const ph_intent *in = r->live;
  if (!in || !in->spec->sleep_after || in->is_active || in->unrun) return true;
  return r->reqs || r->permits || (r->child && r->child->wanted) || PH_BROKEN(SLEEPERS_LAST);
}

static void link_at(ph_registry *g, ph_row **at, ph_row *r) {
  r->dirty = true;
  r->dirty_link = at;
  r->next_dirty = *at;
  *at = r;
  if (r->next_dirty)
    r->next_dirty->dirty_link = &r->next_dirty;
  else
    g->last_dirty = &r->next_dirty;
}

static ph_row *unlink_row(ph_registry *g, ph_row *r) {
  if (!r) return NULL;
  r->dirty = false;
  *r->dirty_link = r->next_dirty;
  if (r->next_dirty)
    r->next_dirty->dirty_link = r->dirty_link;
  else
    g->last_dirty = r->dirty_link;
  if (g->after_urgent == &r->next_dirty) g->after_urgent = r->dirty_link;
  return r;
}

void ph__row_dirty(ph_hub *h, ph_row *r) {
  ph_registry *g = &h->registry;
  if (r->dirty && (r->is_urgent || !is_urgent(r))) return;
  if (r->dirty) unlink_row(g, r);
  r->is_urgent = is_urgent(r);
  link_at(g, r->is_urgent ? g->after_urgent : g->last_dirty, r);
  if (r->is_urgent) g->after_urgent = &r->next_dirty;
  ph__kick(h);
}

void ph__row_called(ph_hub *h, ph_row *r) {
  if (!r->live) return;
  r->live->is_active = true;
  if (r->dirty) ph__row_dirty(h, r);
}

ph_row *ph__row_clean(ph_hub *h) {
  return unlink_row(&h->registry, h->registry.dirty);
}

ph_row *ph__row_clean_sleeper(ph_hub *h) {
  return unlink_row(&h->registry, *h->registry.after_urgent);
}
