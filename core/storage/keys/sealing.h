/* Works out the changes of records by which idempotency keys are sealed, expire and are erased
 * (doc/dev/keys.md). The functions read a child's records as last saved, so the caller has to save
 * the changes before it asks for further ones.
 *
 * Errors: PH_ENOMEM, PH_ECRYPTO, and PH_EDAMAGED for a record that is malformed. */
#ifndef LPH_SEALING_H
#define LPH_SEALING_H

#include "hub/host/once.h"
#include "storage/keys/key_record.h"

/* 1: *out is the next index. 0: there is no other. */
[[nodiscard]] int lph_next_index(const ph_child *c, ph_index_iter *it, lph_key_index *out);

/* A key weighs 1, and 1 more for each LPH_WEIGHT_BYTES of its record. */
enum { LPH_WEIGHT_BYTES = 256 };

typedef struct lph_seal {
  uint64_t now;       /* by the child's clock */
  size_t least;       /* weight of the answered keys, below which nothing is sealed */
  size_t index_bytes; /* beyond which indexes are not merged */
  ph_index_iter next; /* in and out: where to look for keys */
  size_t weight;      /* result: of the answered keys that were looked at */
} lph_seal;

/* Replaces answered keys by segments, and removes expired ones. Of very many, it takes only some.
 */
[[nodiscard]] int lph_keys_seal(const ph_child *c, lph_seal *seal, ph_buf *changes);

typedef struct lph_expiry {
  uint64_t now;
  size_t most; /* segments */
  size_t index_bytes;
  size_t segments, keys; /* results: the numbers of those removed */
} lph_expiry;

/* Removes segments of one index whose keys have expired. */
[[nodiscard]] int lph_segments_expire(const ph_child *c, lph_expiry *expiry, ph_buf *changes);

typedef struct lph_segment_body {
  ph_segment_name name;
  ph_key body;
} lph_segment_body;

/* Adds a segment that no index has. PH_EDAMAGED: also for a lost body. */
[[nodiscard]] int lph_segment_index(const ph_child *c, const lph_segment_body *segment,
                                    size_t index_bytes, ph_buf *changes);

/* Writes these segments of one index again, with only the digest and the expiry of each key. */
[[nodiscard]] int lph_segments_erase_replies(const ph_child *c, const lph_segment_body *bodies,
                                             size_t count, ph_buf *changes);

#endif
