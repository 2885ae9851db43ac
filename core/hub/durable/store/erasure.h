/* Deletes the stored records of a copy over many writes, without reading them into the hub.
 *
 * The write that removes the copy marks its records as loose. Each write then names the oldest
 * erasures, and the store deletes as much as that write has room for. The mark goes with the last
 * record, so a node that has crashed finds the mark and continues. */
#ifndef PH_HUB_ERASURE_H
#define PH_HUB_ERASURE_H

#include "hub/durable/store/store.h"

typedef struct ph_erasures {
  ph_list all; /* the oldest first */
  ph_index by_seed;
  size_t in_write; /* so many of the first ones are named in the write under way */
} ph_erasures;

/* No copy may have this seed afterwards. */
void ph__erase_records(ph_hub *h, ph_key id, uint64_t seed);
bool ph__is_being_erased(const ph_hub *h, uint64_t seed);
void ph__erasures_each_mark(ph_hub *h, ph_record_fn *each, void *ctx);

void ph__erasures_pack(ph_hub *h, ph_buf *changes); /* into a write without `anew` */
void ph__erasures_stored(ph_hub *h, int err);       /* after every write */
void ph__erasures_run(ph_hub *h);
void ph__erasures_init(ph_hub *h);
void ph__erasures_end(ph_hub *h);

#endif
