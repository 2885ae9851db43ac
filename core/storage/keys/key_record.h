/* What C needs to know of the record of an idempotency key, and of its entry in a segment.
 * lua/phub/app/once/delivery/keys.lua writes the records. */
#ifndef LPH_KEY_RECORD_H
#define LPH_KEY_RECORD_H

#include "storage/keys/key_index.h"

typedef struct lph_key_summary {
  uint64_t expires;
  bool is_answered;
} lph_key_summary;

lph_key_summary lph_key_summarise(ph_key value);

[[nodiscard]] int lph_key_digest(ph_key key, uint8_t out[LPH_KEY_DIGEST]); /* PH_ECRYPTO */
/* The same from the name of the key's record, which has the digest after an erasure. */
[[nodiscard]] int lph_key_digest_of_record(ph_key name, uint8_t out[LPH_KEY_DIGEST]);

/* A segment's body is a binary with entries: the digest of a key, and the value of its record. */
typedef struct lph_key_entry {
  const uint8_t *digest;
  ph_key value;
} lph_key_entry;

[[nodiscard]] int lph_segment_entries(ph_key body, ph_key *entries);   /* PH_EDAMAGED */
[[nodiscard]] int lph_take_entry(ph_key *entries, lph_key_entry *out); /* 1; 0: the end; or that */
/* Appends the record of a segment with these entries, and returns its name. */
ph_segment_name lph_segment_pack(uint64_t number, const ph_buf *entries, ph_buf *changes);
void lph_segment_remove(ph_segment_name name, ph_buf *changes);

#endif
