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

typedef struct ph_scan {
  ph_key type;
  bool defers_all; /* Every actor on this node goes to `defer`. */
  /* An actor with a committed state. `fields` is from ph_fields_pack, and is borrowed. */
  int (*visit)(struct ph_scan *scan, ph_key name, ph_bytes *fields);
  /* An actor whose state only ph_hub_read_state can tell. The host then adds `sum` to `read`. */
  int (*defer)(struct ph_scan *scan, ph_key name, ph_checksum sum);
  ph_checksum known, read;
  size_t work; /* in units of one visit to a row */
} ph_scan;

/* Scans one of the PH_HUB_PARTS, and adds to the last three fields. Wakes no child. PH_EBUSY: this
 * node may not know of all children. Also PH_ENOMEM, and the errors of the callbacks. */
int ph_hub_scan(ph_hub *h, unsigned part, ph_scan *scan) PH_MUST_CHECK;
unsigned ph_hub_part_of(ph_key id);

typedef struct ph_scan_roster {
  uint64_t id; /* of the cluster and its roster */
  size_t size; /* 0: the hub has no quorum strategy, or has yet to found a cluster */
  bool is_voter;
} ph_scan_roster;

ph_scan_roster ph_hub_scan_roster(const ph_hub *h);

#endif
