/* The bodies of segments (hub/host/segment.h) in the storage.
 *
 * A segment's stub is stored like any keyed record. The same write stores its body as a record
 * PH_RECORD_SEGMENT of the same name, which no start and no wake-up reads. A body leaves memory as
 * soon as the storage has it. */
#ifndef PH_HUB_SEGMENTS_H
#define PH_HUB_SEGMENTS_H

#include "hub/durable/store/store.h"

/* These need the copy's bulk in memory. PH_EDAMAGED: see ph__copy_segment_damaged. PH_ENOMEM, or
 * the storage's error. */
[[nodiscard]] int ph__segment_read(ph_hub *h, ph_copy *c, ph_key key, ph_bytes **body); /* owned */
/* The bodies with a higher number than `after` are in memory until the row is next looked at. */
[[nodiscard]] int ph__segments_load(ph_hub *h, ph_copy *c, uint64_t after);

/* Replaces the damaged bodies by PH_LOST_SEGMENT. False: there was none. */
bool ph__segments_give_up(ph_hub *h, ph_copy *c);

/* Reads a body whose stub was seen earlier, in the records with this seed. It is good until the
 * next read. PH_ENOTFOUND: those records have changed since. Otherwise as above. */
[[nodiscard]] int ph__segment_recall(ph_hub *h, ph_key id, uint64_t seed, ph_key key, ph_key *body);

void ph__segments_evict(ph_hub *h, ph_copy *c);
void ph__segments_stored(ph_hub *h, const ph_index *keys); /* of a write; NULL: it had all */
void ph__segment_pack(ph_hub *h, const char *name, size_t n, ph_buf *value);

#endif
