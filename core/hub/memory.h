/* What a node holds in memory of a durable child, as its owner or as a replica. */
#ifndef PH_HUB_MEMORY_H
#define PH_HUB_MEMORY_H

#include "hub/hub.h"

typedef struct ph_row_memory { /* approximate bytes */
  size_t state;                /* with timers */
  size_t journal;              /* with the outbox and receipts */
  size_t keys, rows;
} ph_row_memory;

ph_row_memory ph_row_measure(const ph_row *r);
/* True if this node has records which show that the child stays only for its keys or messages. */
bool ph_row_has_ended_state(const ph_row *r);
/* Deletes the records that this node keeps for a later move of the child, and its discarded states.
 * For those, the store gets the key of a discarded state with the serial 0, and no value. */
void ph_hub_forget_erased(ph_hub *h, ph_key id);

#endif
