/* Zones: sets of nodes that fail together. The two nodes of a pair should be in different ones.
 *
 * The core knows a zone only as a hash of its name. A node without one, 0, is a zone by itself.
 * Zones decide which second a claim names, and which absent voters stay in the roster. The
 * register's safety depends on neither, so nodes need not agree on them. */
#ifndef PH_HUB_ZONES_H
#define PH_HUB_ZONES_H

#include "hub/durable/peers/peers.h"

typedef enum ph_zone_rule {
  PH_ZONES_IGNORED,   /* no voter names a zone, or all name the same */
  PH_ZONES_PREFERRED, /* a pair is within one zone only if no other zone has a healthy node */
  PH_ZONES_REQUIRED   /* all voters name a zone, and none has a majority */
} ph_zone_rule;

typedef enum ph_zone_share { PH_MINORITY, PH_HALF, PH_MAJORITY } ph_zone_share;

typedef struct ph_zones {
  ph_zone_rule rule;
  uint64_t digest;         /* of the rule and the peers' zones */
  bool needs_count;        /* false: no state has a pair within one zone */
  size_t same_zone_states; /* at the last count */
  uint64_t count_at;       /* not again before, ns */
} ph_zones;

void ph__zones_update(ph_hub *h); /* after a change of the peers or the roster */
/* These two are false while zones are ignored. NULL allowed */
bool ph__is_same_zone(const ph_hub *h, const ph_peer *a, const ph_peer *b);
bool ph__is_pair_in_one_zone(const ph_hub *h, const ph_epoch *e);
ph_zone_share ph__largest_zone_share(const ph_hub *h, const ph_buf *roster);
void ph__zones_note_pair(ph_hub *h, const ph_epoch *e);             /* of a claim in the table */
void ph__zones_counted(ph_hub *h, size_t states, uint64_t next_at); /* see ph_zones */

#endif
