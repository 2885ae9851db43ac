/* What a node holds in memory of a durable child, as its owner or as a replica. Nothing is counted
 * during a save: the sizes are worked out on request. */
#ifndef PH_HUB_MEMORY_H
#define PH_HUB_MEMORY_H

#include "hub/hub.h"

typedef struct ph_row_memory { /* approximate bytes */
  size_t state;                /* with timers */
  size_t journal;              /* with the outbox and receipts */
  size_t keys, rows;
  size_t examined; /* records; of many, only a sample */
} ph_row_memory;

ph_row_memory ph_row_measure(const ph_row *r);
/* True if this node has records which show that the child stays only for its keys or messages. */
bool ph_row_has_ended_state(const ph_row *r);
/* Deletes the records that this node keeps for a later move of the child, if there are any. */
void ph_hub_drop_cache(ph_hub *h, ph_key id);

#endif
