/* A set of numbers, kept as sorted ranges that neither overlap nor touch: dense numbers cost next
 * to nothing, however many there are. The ranges follow from the numbers alone, not from the order
 * in which they came, so equal sets have equal ranges.
 *
 * Ranges stand in chunks of bounded size. An addition moves the ranges of one chunk, and the table
 * of chunks once for many additions. */
#ifndef PH_BASE_RANGES_H
#define PH_BASE_RANGES_H

#include "base/env.h"

typedef struct ph_range {
  uint64_t first, last;
} ph_range;

struct ph_ranges_chunk;

typedef struct ph_ranges {
  const ph_env *env;
  struct ph_ranges_chunk **chunks;
  uint32_t count, cap; /* of chunks */
} ph_ranges;

/* Called for each range that goes or comes, so that a digest can follow; NULL: nobody. */
typedef void (*ph_range_changed)(void *ctx, ph_range r);

void ph_ranges_init(ph_ranges *s, const ph_env *env); /* allocates nothing */
void ph_ranges_deinit(ph_ranges *s);
/* 1: some of these numbers are new; 0: none is; PH_ENOMEM: nothing has changed. UINT64_MAX is no
 * number of a set (PH_EINVAL), so that there is always a next one to go on from. */
[[nodiscard]] int ph_ranges_add(ph_ranges *s, ph_range r, ph_range_changed changed, void *ctx);
bool ph_ranges_has(const ph_ranges *s, uint64_t n);
/* The first range that ends at `from` or later; false: there is none. */
bool ph_ranges_next(const ph_ranges *s, uint64_t from, ph_range *out);
size_t ph_ranges_count(const ph_ranges *s);

#endif
