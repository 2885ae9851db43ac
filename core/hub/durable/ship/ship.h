/* Moves copies between nodes: in one row, as a delta, or in pieces.
 *
 * A WRITE or a GRANT with large copies becomes a shipment: a snapshot in pieces, of which only a
 * few are unacknowledged at a time. The row itself goes last, with nil in place of each copy. Until
 * it arrives, the pieces change nothing at the receiver, so to the rest of the protocol a shipment
 * is one message that was delayed.
 *
 * The exception is a difference (delta.h), whose pieces go straight into the receiver's cache. So
 * the next shipment resumes where an interrupted one has ended.
 *
 * shipment.c: the sender. delivery.c: the receiver. inventory.c: deltas. */
#ifndef PH_HUB_DURABLE_SHIP_H
#define PH_HUB_DURABLE_SHIP_H

#include "hub/durable/store/store.h"

/* A row PH_R_PIECE has a token, the kind of the shipped row, the counter of its claim, the number
 * of the piece, and one of these parts. */
typedef enum ph_piece_part {
  PH_PIECE_RECORDS, /* some records of the next copy */
  PH_PIECE_COPY,    /* the rest of that copy */
  PH_PIECE_ROW,     /* the fields of the shipped row; sent when all other pieces are acknowledged */
  PH_PIECE_PRUNE    /* begins a difference; since 0.7.0 */
} ph_piece_part;

typedef struct ph_cargo { /* a WRITE or a GRANT that is being built */
  ph_peer *to;
  ph_register_row kind;
  ph_key id;
  uint64_t counter;     /* of the claim */
  size_t size, records; /* bytes of all of its copies, and of their records alone */
  struct ph_shipment *shipment;
  ph_batch *row;
  ph_bytes *delta;                  /* replaces the records of the only copy: see cache.h */
  struct ph_difference *difference; /* likewise, if a delta would be too large */
} ph_cargo;

typedef struct ph_pieces {
  ph_list shipments, deliveries;
  struct ph_delivery *current; /* its row is being handled */
  uint64_t token;
  ph_index inventories; /* that peers have sent */
  ph_list inventories_by_age;
} ph_pieces;

typedef bool ph_register_test(const ph_reg *reg);
ph_on_register_row ph__on_piece, ph__on_taken, ph__on_inventory;

/* ---- shipment.c */
void ph__ship_init(ph_hub *h);
uint64_t ph__ship_token(ph_hub *h); /* a new one, for a shipment or a feed */
bool ph__fits_one_message(const ph_hub *h, size_t size);
bool ph__is_being_shipped(const ph_hub *h, const ph_cargo *x);
/* As ph__copy_load, with the bodies of the segments. What can be sent from the storage stays there.
 */
[[nodiscard]] int ph__cargo_load(ph_hub *h, const ph_peer *to, ph_copy *c);
/* As ph__register_row, which it is for small copies. Unless NULL, ph__cargo_end must follow. */
ph_batch *ph__cargo_begin(ph_hub *h, ph_cargo *x);
void ph__cargo_add(ph_hub *h, ph_cargo *x, const ph_copy *c); /* after ph__cargo_load */
void ph__cargo_end(ph_hub *h, ph_cargo *x);
void ph__shipments_cancel_feed(ph_hub *h, ph_peer *to, ph_key id); /* if there is one */
void ph__shipments_run(ph_hub *h);
void ph__shipments_drop(ph_hub *h, const ph_peer *to);

/* ---- delivery.c */
[[nodiscard]] int ph__r_cargo(ph_hub *h, ph_rows *in, ph_copy **out); /* see ph__cargo_add */
bool ph__is_being_delivered(const ph_hub *h, ph_key id);
bool ph__is_grant_arriving(const ph_hub *h, ph_peer *from, ph_key id); /* its pieces keep coming */
void ph__deliveries_run(ph_hub *h, ph_register_test *awaits_grants);
void ph__deliveries_drop(ph_hub *h, const ph_peer *from);
void ph__deliveries_use_nodes(ph_hub *h);

/* ---- inventory.c */
/* Lets the peer send its next copy of the child as a delta, if this node has a cache. */
void ph__inventory_send(ph_hub *h, const ph_reg *reg, ph_peer *to);
void ph__inventory_send_to_voter(ph_hub *h, const ph_reg *reg, ph_peer *to, const ph_claim *claim);
/* True: the claimant was told that its copy under `have` is retired, and has to claim again. */
bool ph__retire_claimants_copy(ph_hub *h, const ph_reg *reg, const ph_peer *to, ph_epoch have);
bool ph__has_inventory(const ph_hub *h, const ph_peer *from, ph_key id);
/* Uses up the peer's inventory, and may set `delta` or `difference` if the register has one copy.
 */
void ph__cargo_compare(ph_hub *h, ph_cargo *x);
void ph__inventory_forget(ph_hub *h, const ph_peer *from, ph_key id);
/* As ph__r_copy, for a copy that may be preceded by its delta. */
[[nodiscard]] int ph__r_copy_or_delta(ph_hub *h, ph_rows *in, ph_copy **out);
uint64_t ph__inventories_run(ph_hub *h);
void ph__inventories_end(ph_hub *h);

#endif
