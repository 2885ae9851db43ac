/* Copies that are too large for one message, or for one write to the disk.
 *
 * A WRITE or a GRANT with such copies becomes a shipment: a snapshot in pieces, of which only a few
 * are unacknowledged at a time. The row itself goes last, with nil in place of each copy. Until it
 * arrives, the pieces change nothing at the receiver, so to the rest of the protocol a shipment is
 * one message that was delayed.
 *
 * shipment.c: the sender. delivery.c: the receiver. staging.c: the receiver's storage. */
#ifndef PH_HUB_PIECES_H
#define PH_HUB_PIECES_H

#include "hub/durable/cache.h"
#include "hub/durable/register.h"

/* A row PH_R_PIECE has a token, the kind of the shipped row, the counter of its claim, the number
 * of the piece, and one of these parts. */
typedef enum ph_piece_part {
  PH_PIECE_RECORDS, /* some records of the next copy */
  PH_PIECE_COPY,    /* the rest of that copy */
  PH_PIECE_ROW      /* the fields of the shipped row; sent when all other pieces are acknowledged */
} ph_piece_part;

/* ---- shipment.c */

typedef struct ph_cargo { /* a WRITE or a GRANT that is being built */
  ph_peer *to;
  ph_register_row kind;
  ph_key id;
  uint64_t counter;     /* of the claim */
  size_t size, records; /* bytes of all of its copies, and of their records alone */
  struct ph_shipment *shipment;
  ph_batch *row;
  ph_bytes *delta; /* replaces the records of the only copy: see cache.h */
} ph_cargo;

bool ph__fits_one_message(const ph_hub *h, size_t size);
bool ph__is_being_shipped(const ph_hub *h, const ph_cargo *x);
/* As ph__copy_load, but a large bulk stays in the storage if it can be sent from there. */
int ph__cargo_load(ph_hub *h, const ph_peer *to, ph_copy *c) PH_MUST_CHECK;
/* As ph__register_row, which it is for small copies. Unless NULL, ph__cargo_end must follow. */
ph_batch *ph__cargo_begin(ph_hub *h, ph_cargo *x);
void ph__cargo_add(ph_hub *h, ph_cargo *x, const ph_copy *c); /* after ph__cargo_load */
void ph__cargo_end(ph_hub *h, ph_cargo *x);
ph_on_register_row ph__on_taken;
void ph__shipments_run(ph_hub *h);
void ph__shipments_drop(ph_hub *h, const ph_peer *to);

/* ---- delivery.c */
ph_on_register_row ph__on_piece;
int ph__r_cargo(ph_hub *h, ph_rows *in, ph_copy **out) PH_MUST_CHECK; /* see ph__cargo_add */
bool ph__is_being_delivered(const ph_hub *h, ph_key id);
bool ph__is_grant_arriving(const ph_hub *h, ph_peer *from, ph_key id); /* its pieces keep coming */
void ph__deliveries_run(ph_hub *h);
void ph__deliveries_drop(ph_hub *h, const ph_peer *from);
void ph__deliveries_use_nodes(ph_hub *h);

/* ---- staging.c */
enum { PH_LOOSE_MARK = 0 }; /* in place of the hash in the name of a keyed record */
/* Begins to store the records of a copy that is not kept yet, if they are many. */
void ph__stage(ph_hub *h, ph_key id, ph_copy *c);
bool ph__is_staging(const ph_hub *h, const ph_copy *c);
void ph__staging_end(ph_hub *h, ph_copy *c); /* The loose copy is kept now, or about to be freed. */
/* False: the seed has no loose records. *records is NULL if they are being deleted. */
bool ph__loose_records(const ph_hub *h, uint64_t seed, const ph_keyed **records);
void ph__loose_each(ph_hub *h, void (*each)(void *, ph_record_kind, const char *, size_t),
                    void *ctx);
void ph__release_records(ph_hub *h, ph_keyed *k); /* as ph__keyed_clear; many are freed in turns */
void ph__sweeps_run(ph_hub *h);
void ph__sweeps_end(ph_hub *h);

#endif
