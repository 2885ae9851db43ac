/* Nodes that are only heard of: requesters and writers of starts, long gone maybe. */
#include "hub/internal.h"

enum { UNUSED_LEAST = 4096 };

static void use_batch(ph_sys *s, const ph_batch *b) {
  const uint32_t *ids = b ? (const uint32_t *)(const void *)ph_buf_at(&b->node_ids) : NULL;
  for (uint32_t i = 0; b && i < b->node_count; i++) s->nodes[ids[i]]->used = true;
}

static void use_row(ph_sys *s, const ph_row *r) {
  for (const ph_intent *in = r->live; in; in = in->next)
    s->nodes[in->num.node]->used = s->nodes[in->writer]->used = true;
  for (const ph_ended *e = r->ended; e; e = e->next) s->nodes[e->num.node]->used = true;
  if (r->stopped) s->nodes[r->stopped->num.node]->used = true;
  for (const ph_req *q = r->reqs; q; q = ph__req_older(q)) s->nodes[q->target.node]->used = true;
  for (const ph_fact *f = r->facts; f; f = f->next) s->nodes[f->num.node]->used = true;
  for (const ph_fact *f = r->passes; f; f = f->next) s->nodes[f->num.node]->used = true;
}

static size_t use_all(ph_hub *h) {
  for (size_t b = 0; b < PH_BUCKETS; b++)
    PH_EACH(const ph_row, r, &h->registry.buckets[b], bucket) use_row(h->sys, r);
  use_batch(h->sys, h->members.changes);
  use_batch(h->sys, h->members.facts);
  use_batch(h->sys, h->members.passes);
  ph__durable_use_nodes(h);
  ph__stops_use_nodes(h);
  PH_EACH(const ph_permit, p, &h->permits.all, list) h->sys->nodes[p->num.node]->used = true;
  PH_EACH(const ph_member, m, &h->members.all, all)
    for (int i = 0; i < PH_OUT_COUNT; i++) use_batch(h->sys, m->out[i]);
  return ph_index_count(&h->registry.rows);
}

bool ph__has_unused_nodes(const ph_node *n) {
  return n->sys.heard > UNUSED_LEAST + n->unused_more;
}

/* As rarely as there are rows to look at, so that no peer can keep this node busy with it. */
void ph__unused_nodes_forget(ph_node *n) {
  size_t rows = 0;
  if (!ph__has_unused_nodes(n)) return;
  PH_EACH(ph_hub, h, &n->hubs, all) rows += use_all(h);
  ph_sys_nodes_forget(&n->sys);
  n->unused_more = 2 * n->sys.heard + rows / 4;
}
