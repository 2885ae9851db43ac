/* The messages about single registers: see doc/dev/protocol.md. */
#ifndef PH_HUB_DURABLE_ROWS_H
#define PH_HUB_DURABLE_ROWS_H

#include "hub/durable/peers/peers.h"
#include "hub/registry/wire.h"

#define PH_PROBE_ID "?" /* in place of a child's id, makes a PH_R_BARRIER a probe */

/* The rows of PH_H_REGISTER begin with one of these and the child's id. */
typedef enum ph_register_row {
  PH_R_CLAIM = 1, /* roster, claim; epoch and version of the claimant's best copy */
  PH_R_GRANT,     /* roster, counter, stored, the other claims, copies */
  PH_R_REFUSE,    /* counter, the highest counter */
  PH_R_WRITE,     /* number of the write, sync, copy */
  PH_R_PATCH,     /* number of the write, sync, counter, patch */
  PH_R_WROTE,     /* counter, number of the write, disk */
  PH_R_RETIRE,    /* claim, lineage */
  PH_R_FORKED,    /* counter: claim again, for the sender has lost its copy */
  PH_R_TABLE,     /* token, claims */
  PH_R_BARRIER,   /* roster, token; the id is unused, or PH_PROBE_ID */
  PH_R_STORED,    /* roster, token: all before that barrier is on disk */
  PH_R_PURGE,     /* roster, counter */
  PH_R_PIECE,     /* see ph_piece_part */
  PH_R_TAKEN,     /* token, the number of pieces received; 0: the shipment is declined */
  PH_R_RENEW, /* as WRITE, but before the copy the epoch and version of the one with its records */
  PH_R_SIZE,  /* counter, bytes: replaces a GRANT with large copies if the claim has asked for that
               */
  PH_R_INVENTORY, /* a binary: see delta.h */
  PH_R_FEED,      /* token, and a part: see paxos/feed.h */
  PH_R_FED        /* token, whether the part is taken */
} ph_register_row;

typedef enum ph_sync : uint8_t {
  PH_SYNC_NONE,  /* nothing has changed */
  PH_SYNC_USUAL, /* as the storage is configured */
  PH_SYNC_ALWAYS /* other copies are dropped for this write */
} ph_sync;

/* Handles the rest of a row: 0, PH_EMALFORMED or PH_ENOMEM. from is NULL if the sender is no live
 * member of this cluster; the row is then read and ignored. */
typedef int ph_on_register_row(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in);

/* Begins a row to a present peer. NULL: no memory, and the link will be reset. */
ph_batch *ph__register_row(ph_hub *h, const ph_peer *to, ph_register_row kind, ph_key id);

#endif
