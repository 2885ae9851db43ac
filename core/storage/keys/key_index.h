/* The index records of sealed idempotency keys, which doc/dev/keys.md describes.
 *
 * An index lists some segments, and has a *pair* for each of their keys: a tag that is derived from
 * the key's digest, and the position of its segment in that list. Pairs are sorted by tag. */
#ifndef LPH_KEY_INDEX_H
#define LPH_KEY_INDEX_H

#include "base/buf.h"
#include "hub/host/segment.h"

enum {
  LPH_KEY_DIGEST = 16,      /* bytes */
  LPH_INDEX_NAME = 9,       /* bytes: PH_INDEX_LETTER, and the number of its first segment */
  LPH_INDEX_SEGMENTS = 1024 /* the most that one lists */
};

typedef struct lph_listed_segment {
  ph_segment_name name;
  uint64_t earliest, latest; /* of the expiries of its keys */
  bool is_erased;
} lph_listed_segment;

typedef struct lph_key_pair {
  uint32_t tag;
  uint16_t position;
} lph_key_pair;

typedef struct lph_key_index { /* The bytes are borrowed. */
  uint64_t number, salt;
  ph_key segments, pairs;
  uint64_t checksum; /* as stored */
} lph_key_index;

[[nodiscard]] int lph_index_parse(ph_key name, ph_key value, lph_key_index *out); /* PH_EDAMAGED */
bool lph_index_is_intact(const lph_key_index *x);
size_t lph_index_count_segments(const lph_key_index *x);
size_t lph_index_count_keys(const lph_key_index *x);
lph_listed_segment lph_index_segment(const lph_key_index *x, size_t position);
lph_key_pair lph_index_pair(const lph_key_index *x, size_t i);
size_t lph_index_search(const lph_key_index *x,
                        uint32_t tag); /* the first pair that is not lower */
uint32_t lph_key_tag(const uint8_t digest[LPH_KEY_DIGEST], uint64_t salt);

/* ---- A new index. After a lack of memory, one of its buffers has `oom`. */

typedef struct lph_index_draft {
  uint64_t number, salt;
  ph_buf segments, pairs, spare;
} lph_index_draft;

void lph_draft_init(lph_index_draft *d, const ph_env *env);
void lph_draft_deinit(lph_index_draft *d);
lph_key_index lph_draft_view(const lph_index_draft *d);
void lph_draft_add_segment(lph_index_draft *d, lph_listed_segment s);
void lph_draft_add_pair(lph_index_draft *d, lph_key_pair pair); /* in their order */
/* Takes in an index with the same salt, and its number. PH_ENOMEM */
[[nodiscard]] int lph_draft_merge(lph_index_draft *d, const lph_key_index *older);
/* Appends the packed key of its record, and then the value: nil if it has no segment. */
void lph_draft_pack(const lph_index_draft *d, ph_buf *changes);
void lph_index_remove(uint64_t number, ph_buf *changes);

#endif
