/* The difference between two sets of keyed records that are on different nodes.
 *
 * The receiver spreads its records over buckets by the hashes of their keys. Its *inventory* has
 * the digest of each bucket. The sender answers with a *delta*: all of its records in the buckets
 * that differ, and the digest of all of its records. Every hash has the random seed of the
 * receiver's records, so an application's users cannot construct a collision.
 *
 * A delta has the body of a segment only if its number is higher than any that both nodes have.
 * For the others it has the stub, and is refused unless the receiver has that segment.
 *
 * Both are sequences of MessagePack values:
 *   inventory: the seed; a binary with 8 bytes for each bucket, whose number is a power of two;
 *              the highest number of a segment, if there is one; since 0.7.0 also its checksum
 *   delta:     the digest; a binary with one bit for each bucket; then keys and values */
#ifndef PH_HUB_DELTA_H
#define PH_HUB_DELTA_H

#include "hub/durable/value/keyed.h"

typedef struct ph_digests { /* an unpacked inventory */
  uint64_t seed;
  ph_segment_name newest_segment; /* zeroed if there is none */
  size_t buckets;
  uint64_t of[];
} ph_digests;

/* For records of about so many bytes. NULL: no memory. Free it with ph_free. */
ph_digests *ph__digests_new(const ph_env *env, uint64_t seed, uint64_t bytes);
bool ph__are_digests_coarse(const ph_digests *d, uint64_t bytes); /* for records that have grown */
void ph__digests_add(ph_digests *d, ph_key key, ph_key value);
void ph__digests_add_all(ph_digests *d, const ph_keyed *records);
ph_bytes *ph__inventory_pack(const ph_env *env, const ph_digests *d); /* NULL: no memory */
/* The number up to which the receiver should have all segments of these records. */
uint64_t ph__newest_shared_segment(const ph_env *env, const ph_keyed *records,
                                   const ph_bytes *inventory);

/* The bodies of later segments than that one have to be in memory.
 * NULL: the delta would have more than `most` bytes of records, the inventory is malformed, or
 * there is no memory. */
ph_bytes *ph__delta_new(const ph_env *env, const ph_keyed *records, const ph_bytes *inventory,
                        size_t most);

/* A difference of any size, in three parts. The receiver may stop anywhere after the first. It then
 * has only records of the sender, and no gap below its newest segment. */
typedef struct ph_difference {
  ph_bytes *prune; /* a delta that leaves only what both nodes have */
  ph_bytes *check; /* a delta that changes nothing, once `missing` has been added */
  size_t count, segments;
  const ph_keyed_record *missing[]; /* borrowed; the segments first, by their numbers */
} ph_difference;

/* NULL: the inventory is malformed, or there is no memory. */
ph_difference *ph__difference_new(const ph_env *env, const ph_keyed *records,
                                  const ph_bytes *inventory);
void ph__difference_free(const ph_env *env, ph_difference *d); /* NULL allowed */

typedef struct ph_delta_target {
  const ph_env *env;
  ph_keyed *records;
  ph_digests *digests; /* of these records; kept up to date */
  ph_keyed_touched *touched;
  void *ctx;
} ph_delta_target;

/* These two return as ph__keyed_apply does, but after an error the target is good for nothing. */
[[nodiscard]] int ph__changes_apply(const ph_delta_target *target, ph_key changes);
/* Makes the records equal to those of the sender. PH_ECONFLICT: they lack the sender's digest. */
[[nodiscard]] int ph__delta_apply(const ph_delta_target *target, const ph_bytes *delta);

#endif
