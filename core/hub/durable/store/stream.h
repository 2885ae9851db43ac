/* Reads an evicted bulk from the storage piece by piece, so that sending a sleeper neither blocks
 * the node nor brings the sleeper into its memory. Of a bulk in memory, it reads the segments.
 *
 * The child may wake and change meanwhile. So the last piece is withheld unless the records have
 * the digest that the copy had when the stream began. */
#ifndef PH_HUB_STREAM_H
#define PH_HUB_STREAM_H

#include "hub/durable/store/store.h"

typedef struct ph_bulk_stream {
  uint64_t seed, cursor;
  ph_bulk expected, found;
  uint64_t pieces, taken; /* numbers of pieces */
  size_t piece_bytes;
  ph_buf unread;     /* changes that no piece has taken yet, with stubs in place of bodies */
  uint64_t position; /* of the first of them, in the bytes of the bulk */
  ph_buf piece;      /* the latest one, and the rest of a split record */
  size_t piece_size;
  bool is_at_end;
  bool may_omit;       /* segments that have gone or cannot be read */
  bool skips_removed;  /* only segments that have gone */
  bool splits_records; /* at the end of a piece */
} ph_bulk_stream;

bool ph__can_stream_bulk(const ph_hub *h, const ph_copy *c);
bool ph__can_stream_segments(const ph_hub *h, const ph_copy *c);
[[nodiscard]] int ph__stream_init(ph_hub *h, ph_bulk_stream *s, const ph_copy *c); /* PH_ENOMEM */
/* The same for some of the copy's segments, in this order. */
[[nodiscard]] int ph__stream_init_segments(ph_hub *h, ph_bulk_stream *s, const ph_copy *c,
                                           const ph_keyed_record *const *segments, size_t count);
/* 1: *changes is the next piece, which may be empty, and is good until the next call. 0: call
 * again. PH_EDAMAGED, PH_ENOTFOUND: the storage has other records. Or the storage's error. */
[[nodiscard]] int ph__stream_next(ph_hub *h, ph_bulk_stream *s, ph_key id, ph_key *changes);
void ph__stream_deinit(ph_bulk_stream *s); /* also of a zeroed one */

#endif
