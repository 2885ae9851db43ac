/* What an operator sees of caches, and of large copies on their way to other nodes. */
#ifndef PH_HUB_COPIES_H
#define PH_HUB_COPIES_H

#include "hub/host/hub.h"

typedef struct ph_cache_stats {
  uint64_t bytes;   /* of all caches on this node */
  bool lacks_space; /* it has recently declined or dropped one for that reason */
} ph_cache_stats;

ph_cache_stats ph_hub_cache_stats(const ph_hub *h);
size_t
ph_hub_cached_key_memory(const ph_hub *h); /* their approximate share of ph_key_totals.bytes */

typedef struct ph_copy_progress {
  ph_key id;
  const char *to; /* a node */
  uint64_t done, bytes;
} ph_copy_progress;

/* The n-th large copy that this node sends, and for which a claim waits. False: there are fewer. */
bool ph_hub_copy_progress(const ph_hub *h, size_t n, ph_copy_progress *out);

/* The n-th node with a filled cache of a child that this node owns. NULL: there are fewer. */
const char *ph_hub_cache_holder(ph_hub *h, ph_key id, size_t n);

#endif
