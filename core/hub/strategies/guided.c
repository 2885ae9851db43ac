/* Guided: a child runs on the nodes that its start has named, and nowhere else. While such a node
 * is away, the child waits for it. Drained nodes have the child only if no other named node can.
 * Children that were started under another strategy have no such nodes, and run where consistent
 * hashing puts them. */
#include "hub/internal.h"

/* A drained node that has the child goes first, so that no child moves between drained nodes. */
typedef enum rank { TAKES_CHILDREN, DRAINED_HOLDER, DRAINED } rank;

static rank rank_of(const ph_hub *h, const ph_row *r, const ph_member *m) {
  if (!ph__drained(m) || !h->placement.spares_drained) return TAKES_CHILDREN;
  return ph__fact_find(r, m) ? DRAINED_HOLDER : DRAINED;
}

/* Writes the named nodes of that rank, and returns their number. */
static size_t named(ph_hub *h, const ph_row *r, rank wanted, size_t max, ph_member **out) {
  const char *name;
  uint32_t names;
  size_t n, found = 0;
  ph_reader in;
  ph_reader_init(&in, r->live->spec->nodes, r->live->spec->nodes_len);
  if (ph_r_array(&in, &names)) return 0;
  while (found < max && ph_row_guide(h, r, &in, &name, &n)) {
    ph_member *m = ph__runner_named(h, name, n);
    if (m && rank_of(h, r, m) == wanted) out[found++] = m;
  }
  return found;
}

static size_t place(void *, ph_hub *h, const ph_row *r, size_t max, ph_member **out) {
  const ph_spec *s = r->live ? r->live->spec : NULL;
  if (!ph__ring_ready(h)) return 0;
  if (!s || !s->nodes) return ph_ring_firsts(&h->placement.ring, r->hash, max, (void **)out);
  size_t found = named(h, r, TAKES_CHILDREN, max, out);
  if (found == 0 && !PH_BROKEN(GUIDED_DRAINED)) {
    found = named(h, r, DRAINED_HOLDER, max, out);
    found += named(h, r, DRAINED, max - found, out + found);
  }
  if (found == 0 && PH_BROKEN(GUIDED))
    return ph_ring_firsts(&h->placement.ring, r->hash, max, (void **)out);
  return found;
}

const ph_distribution ph__guided = {
    .is = {.name = "guided", .version = 1},
    .place = place,
    .guided = true,
};
