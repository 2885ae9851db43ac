/* The consistent-hash ring: 1,024 points a node; XXH3-64, seed 0, of name, NUL, index (4 bytes
 * little-endian); ids are hashed alike; ties go to the lower name. Changing any of this is a
 * protocol version. (Karger et al., "Consistent Hashing and Random Trees", 1997.) */
#ifndef PH_HUB_RING_H
#define PH_HUB_RING_H

#include "base/env.h"
#include "base/list.h"

enum { PH_RING_POINTS = 1024 };

typedef struct ph_ring_node {
  const char *name; /* NUL-terminated */
  void *user;
} ph_ring_node;

/* The points of a set of names: 10 KiB a node. Rings of one pool that have the same nodes have one
 * table. */
typedef struct ph_ring_table ph_ring_table;

typedef struct ph_ring_pool {
  const ph_env *env; /* the tables' memory; outlives them */
  ph_list tables;
} ph_ring_pool;

typedef struct ph_ring {
  const ph_env *env;
  ph_ring_pool *pool; /* NULL: shares with nobody */
  ph_ring_table *table;
  const uint64_t *hash;  /* the table's: sorted points */
  const uint16_t *owner; /* index in nodes, of each point */
  size_t count;
  ph_ring_node *nodes; /* sorted by name */
  size_t node_count;
} ph_ring;

static inline void ph_ring_pool_init(ph_ring_pool *p, const ph_env *env) {
  p->env = env;
  ph_list_init(&p->tables);
}
void ph_ring_init(ph_ring *r, const ph_env *env); /* with no pool; set one while it is empty */
void ph_ring_deinit(ph_ring *r);
/* Makes the ring of these nodes (in any order, at most 65,534; names are copied); on failure the
 * old ring stays. Costs nothing but a sort of the names if a ring of the pool has the same; else a
 * merge over all points, and computing and sorting those of new nodes alone. */
[[nodiscard]] int ph_ring_set(ph_ring *r, const ph_ring_node *nodes, size_t n);
uint64_t ph_ring_hash(const void *id, size_t n);
/* the first node for a hash, NULL when the ring is empty */
void *ph_ring_first(const ph_ring *r, uint64_t hash);
/* the first one that fits; NULL: none does */
void *ph_ring_seek(const ph_ring *r, uint64_t hash, bool (*fits)(const void *ctx, const void *node),
                   const void *ctx);
/* the node of this name; NULL: it is not on the ring */
void *ph_ring_named(const ph_ring *r, const char *name, size_t n);
/* the first `max` distinct nodes for a hash, in the ring's order; returns how many */
size_t ph_ring_firsts(const ph_ring *r, uint64_t hash, size_t max, void **out);

#endif
