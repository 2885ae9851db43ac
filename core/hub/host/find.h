/* One node's part of a query over all actors of a type, in a hub without a database.
 *
 * The node reports the fields of the actors that it holds, and checksums of the actors that it
 * knows of. The fields may be stale. They count only once the caller has compared the checksums of
 * a majority, as doc/dev/find.md describes. */
#ifndef PH_HUB_FIND_H
#define PH_HUB_FIND_H

#include "hub/host/hub.h"

typedef struct ph_checksum { /* of a set of children: sums of hashes, modulo 2^64 */
  uint64_t ids;
  uint64_t epochs; /* of each id together with the epoch of its highest claim */
} ph_checksum;

enum { PH_SCAN_GROUPS = 256 }; /* ids fall into these by their hash */

typedef enum ph_scan_method {
  PH_SCAN_SKIP,
  PH_SCAN_COPIES,
  PH_SCAN_DEFER /* Every actor on this node goes to `defer`. */
} ph_scan_method;

typedef struct ph_scan_group {
  ph_scan_method method;
  ph_checksum known, read;
} ph_scan_group;

/* The children of a type whose ids sort after `after`, and not after `last`. */
typedef struct ph_scan_range {
  ph_key type, after, last;
} ph_scan_range;

typedef struct ph_scan {
  /* An actor with a committed state. `fields` is from ph_fields_pack, and is borrowed. */
  int (*visit)(struct ph_scan *scan, unsigned group, ph_key name, ph_bytes *fields);
  /* An actor whose state only ph_hub_read_state can tell. The host then adds `sum` to `read`. */
  int (*defer)(struct ph_scan *scan, ph_key name, ph_checksum sum);
  ph_scan_group groups[PH_SCAN_GROUPS];
  size_t work; /* of the last call, in units of one visit to a row */
} ph_scan;

/* Scans the beginning of a range for a bounded time, and adds to the sums of the groups. Wakes no
 * child. The next call continues after `*reached`, which is borrowed, and whose `p` is NULL at the
 * end. PH_EBUSY: this node may not know of all children. Also PH_ENOMEM, and the errors of the
 * callbacks. */
[[nodiscard]] int ph_hub_scan(ph_hub *h, const ph_scan_range *range, ph_scan *scan,
                              ph_key *reached);
/* The id of the count-th row of the range, borrowed. Its `p` is NULL if the range has fewer rows.
 * PH_EAGAIN: call again. PH_ENOMEM */
[[nodiscard]] int ph_hub_scan_ahead(ph_hub *h, const ph_scan_range *range, size_t count,
                                    ph_key *id);
unsigned ph_hub_scan_group(ph_key id);

typedef struct ph_scan_roster {
  uint64_t id; /* of the cluster and its roster */
  size_t size; /* 0: the hub has no quorum strategy, or has yet to found a cluster */
  bool is_voter;
} ph_scan_roster;

ph_scan_roster ph_hub_scan_roster(const ph_hub *h);

#endif
