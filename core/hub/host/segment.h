/* Segments: immutable keyed records that leave memory once they are stored, even while their child
 * is awake. The host keeps sealed idempotency keys in them (doc/dev/keys.md).
 *
 * A segment's key is a MessagePack binary with the letter PH_SEGMENT_LETTER, a number that grows
 * from segment to segment, and the checksum of its *body*, which is the packed value. So a key
 * names one body, and each read is checked.
 *
 * Memory keeps only a *stub*, with the length of the body. An empty binary stands for a body that
 * all copies have lost. */
#ifndef PH_HUB_SEGMENT_H
#define PH_HUB_SEGMENT_H

#include "base/index.h"

enum {
  PH_SEGMENT_LETTER = 's',
  PH_INDEX_LETTER = 'x', /* of the host's records about segments: arrays that begin with a count */
  PH_SEGMENT_KEY = 19,   /* bytes */
  PH_SEGMENT_STUB = 5    /* bytes: a MessagePack uint 32 */
};

#define PH_LOST_SEGMENT ((ph_key){"\xc4", 2})

typedef struct ph_segment_name {
  uint64_t number, checksum;
} ph_segment_name;

bool ph_is_segment_key(ph_key key);
ph_key ph_segment_key(ph_segment_name name, uint8_t out[PH_SEGMENT_KEY]);
ph_segment_name ph_segment_name_of(ph_key key);
ph_segment_name ph_segment_name_for(uint64_t number, ph_key body);
bool ph_is_lost_segment(ph_key body);
bool ph_is_body_of(ph_key key, ph_key body); /* A lost body fits every key. */

ph_key ph_segment_stub(size_t length, uint8_t out[PH_SEGMENT_STUB]);
bool ph_is_segment_stub(ph_key value);
size_t ph_segment_length(ph_key value); /* of the body, from the body or its stub */

#endif
