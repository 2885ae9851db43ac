/* What a node holds of a durable child, as its owner or as a replica. */
#ifndef PH_HUB_MEMORY_H
#define PH_HUB_MEMORY_H

#include "hub/host/hub.h"

typedef struct ph_row_memory { /* approximate bytes */
  size_t state;                /* with timers */
  size_t journal;              /* with the outbox and receipts */
  size_t keys, rows;
} ph_row_memory;

ph_row_memory ph_row_measure(const ph_row *r);

typedef struct ph_row_stored { /* bytes in the storage, without its overhead */
  size_t state;                /* with timers, the journal, the outbox and receipts */
  size_t keys, rows;           /* keys: with their replies */
  size_t evicted; /* the keys and rows of a sleeper, of which memory has only the sum */
} ph_row_stored;

ph_row_stored ph_row_measure_stored(const ph_row *r);
/* Reads the next slice of the child's evicted records, and adds the bytes of its rows to *rows.
 * *cursor begins at 0. 1: there may be more. PH_ENOTFOUND: nothing is evicted, or the child has two
 * copies here. Or the storage's error. */
[[nodiscard]] int ph_hub_measure_evicted(ph_hub *h, ph_key id, uint64_t *cursor, size_t *rows);

/* True if this node has records which show that the child stays only for its keys or messages. */
bool ph_row_has_ended_state(const ph_row *r);
/* Deletes the records that this node keeps for a later move of the child, and its discarded states.
 * For those, the store gets the key of a discarded state with the serial 0, and no value. */
void ph_hub_forget_erased(ph_hub *h, ph_key id);

#endif
