/* A treap: a search tree by id, and a heap by a seeded hash of the id. Its depth is logarithmic
 * with high probability, whatever the ids. (Seidel and Aragon, "Randomized Search Trees", 1996.) */
#include "hub/registry/sorted.h"

#include "hub/internal.h"

enum { ROWS_A_STEP = 2000 };

typedef struct ph_sorted_row {
  struct ph_sorted_row *below, *above;
  const ph_row *row;
  uint64_t priority;
} node;

int ph__sorted_compare(const ph_row *r, ph_key id) {
  int order = memcmp(r->id, id.p, r->id_len < id.n ? r->id_len : id.n);
  return order ? order : (r->id_len > id.n) - (r->id_len < id.n);
}

static bool is_below(const node *n, const ph_row *r) {
  return ph__sorted_compare(n->row, (ph_key){r->id, r->id_len}) < 0;
}

static bool insert(ph_hub *h, const ph_row *r) { /* false: no memory */
  node *added = ph_alloc(h->env, sizeof *added);
  if (!added) return false;
  *added = (node){.row = r, .priority = ph_hash(r->id, r->id_len, h->seed)};
  node **at = &h->registry.sorted;
  while (*at && (*at)->priority > added->priority)
    at = is_below(*at, r) ? &(*at)->above : &(*at)->below;
  node **below = &added->below, **above = &added->above;
  for (node *n = *at; n;) { /* splits the subtree whose place it takes */
    if (is_below(n, r)) {
      *below = n;
      below = &n->above;
      n = n->above;
    } else {
      *above = n;
      above = &n->below;
      n = n->below;
    }
  }
  *below = *above = NULL;
  *at = added;
  return true;
}

static bool is_covered(const ph_hub *h, const ph_row *r) {
  return ph__bucket(r->hash) < h->registry.sorted_buckets;
}

void ph__sorted_add(ph_hub *h, const ph_row *r) {
  if (is_covered(h, r) && !insert(h, r)) ph__sorted_drop(h);
}

void ph__sorted_remove(ph_hub *h, const ph_row *r) {
  if (!is_covered(h, r)) return;
  node **at = &h->registry.sorted;
  while ((*at)->row != r) at = is_below(*at, r) ? &(*at)->above : &(*at)->below;
  node *below = (*at)->below, *above = (*at)->above;
  ph_free(h->env, *at);
  while (below && above) { /* merges its subtrees */
    if (below->priority > above->priority) {
      *at = below;
      at = &below->above;
      below = below->above;
    } else {
      *at = above;
      at = &above->below;
      above = above->below;
    }
  }
  *at = below ? below : above;
}

static void free_tree(const ph_env *env, node *n) {
  if (!n) return;
  free_tree(env, n->below);
  free_tree(env, n->above);
  ph_free(env, n);
}

void ph__sorted_drop(ph_hub *h) {
  free_tree(h->env, h->registry.sorted);
  h->registry.sorted = NULL;
  h->registry.sorted_buckets = 0;
}

int ph__sorted_build(ph_hub *h) {
  ph_registry *registry = &h->registry;
  for (size_t rows = 0; registry->sorted_buckets < PH_BUCKETS; registry->sorted_buckets++) {
    if (rows >= ROWS_A_STEP) return PH_EAGAIN;
    PH_EACH(const ph_row, r, &registry->buckets[registry->sorted_buckets], bucket) {
      rows++;
      if (insert(h, r)) continue;
      ph__sorted_drop(h);
      return PH_ENOMEM;
    }
  }
  return 0;
}

/* `after` is NULL if the whole subtree follows the id. False: the walk is over. */
static bool walk(const node *n, const ph_key *after, bool (*visit)(void *, const ph_row *),
                 void *ctx) {
  for (; n; n = n->above) {
    if (after && ph__sorted_compare(n->row, *after) <= 0) continue;
    if (!walk(n->below, after, visit, ctx) || !visit(ctx, n->row)) return false;
    after = NULL;
  }
  return true;
}

void ph__sorted_walk(const ph_hub *h, ph_key id, bool (*visit)(void *ctx, const ph_row *r),
                     void *ctx) {
  PH_ASSERT(h->registry.sorted_buckets == PH_BUCKETS);
  (void)walk(h->registry.sorted, &id, visit, ctx);
}
