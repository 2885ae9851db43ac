/* What registries say of a child is what was asked for, on every node: its spec and metadata, and
 * the tag that it is found by. All starts but those by "ok" have one, the name of their function.
 */
#include "sim.h"

static bool same_bytes(const ph_bytes *a, const ph_bytes *b) {
  if (!a || !b) return a == b;
  return a->len == b->len && memcmp(a->data, b->data, a->len) == 0;
}

/* The wire moves the field `durable` to the end of a spec. */
static bool same_spec(const ph_spec *a, const ph_spec *b) {
  if (a->durable || b->durable) return a->durable == b->durable && a->plain_hash == b->plain_hash;
  return a->blob_len == b->blob_len && memcmp(a->blob, b->blob, a->blob_len) == 0;
}

static bool bears(ph_hub *h, const ph_row *r, const char *tag, size_t len) {
  ph_row *x = NULL;
  while ((x = ph_hub_next_tagged(h, tag, len, x)) && x != r) continue;
  return x != NULL;
}

static const char *child_wrong(sim *s, const hs_node *n, const hs_node *other, int id) {
  ph_row *r = hs_row(s->w, n->host, id), *o = hs_row(s->w, other->host, id);
  if (!r || !r->live) return NULL;
  const ph_spec *spec = r->live->spec;
  const sim_num *x = sim_num_of(s, n, id, r->live->num);
  if (x && spec->function[0] != x->kind) return "has another spec than was asked for";
  if (!o || !o->live || !same_spec(spec, o->live->spec)) return "has two specs";
  if (!same_bytes(r->live->meta, o->live->meta)) return "has two sorts of metadata";
  if (x && (r->live->meta != NULL) != (x->kind != 'o')) return "has lost its metadata";
  bool found = bears(n->hub, r, spec->function, spec->function_len);
  return found == (r->live->meta != NULL) ? NULL : "is not found by its tag";
}

void sim_same(sim *s) {
  const hs_node *first = NULL;
  for (int i = 0; i < s->w->count; i++) {
    const hs_node *n = &s->w->n[i];
    if (!sim_hub(s, i)) continue;
    if (!first) first = n;
    for (int id = 0; id < SIM_IDS + SIM_STATIC; id++) {
      const char *why = child_wrong(s, n, first, id);
      if (why) sim_fail(s, "node %d: c%d %s", i, id, why);
    }
  }
}
