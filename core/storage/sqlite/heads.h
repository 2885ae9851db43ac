/* Copies of the heads that were written last, which spare a busy child's commit the query for its
 * row. They take at most 1 MiB, and all are dropped when that is full.
 *
 * An outdated copy cannot overwrite a row: each update compares the row with the copy. */
#ifndef LPH_HEADS_H
#define LPH_HEADS_H

#include "base/index.h"

typedef struct lph_head {
  ph_key id;
  uint64_t number; /* 0: the child has no row */
  uint64_t sum;    /* its checksum */
  uint64_t parts;  /* the XOR of the checksums of its parts; 0: it has none */
} lph_head;

typedef struct lph_heads {
  ph_index by_id;
  uint64_t seed;
  size_t bytes;
} lph_heads;

void lph_heads_init(lph_heads *h, const ph_env *env);
void lph_heads_clear(lph_heads *h); /* also frees all memory */
/* Completes a head that has its id. The bundle is valid until the next change. False: no copy. */
bool lph_heads_get(const lph_heads *h, lph_head *head, ph_key *bundle);
/* Replaces the child's copy. Without a row, or without memory, the child has none afterwards. */
void lph_heads_put(lph_heads *h, const lph_head *head, ph_key bundle);

#endif
