#include "hub/durable/store/stream.h"

#include "hub/internal.h"

bool ph__can_stream(const ph_hub *h, const ph_copy *c) {
  bool is_large = c->evicted.bytes > h->node->piece_bytes;
  bool is_only_copy = c->reg->copies == c && !c->next;
  if (!is_large || !is_only_copy || c->health != PH_COPY_INTACT) return false;
  return h->cfg.store && h->cfg.store->get_keyed_slice;
}

void ph__stream_init(ph_hub *h, ph_bulk_stream *s, const ph_copy *c) {
  *s = (ph_bulk_stream){.seed = c->records.seed, .expected = c->evicted};
  s->piece_bytes = h->node->piece_bytes;
  s->pieces = (c->evicted.bytes + s->piece_bytes - 1) / s->piece_bytes;
  ph_buf_init(&s->unread, h->env);
}

void ph__stream_deinit(ph_bulk_stream *s) {
  if (s->pieces) ph_buf_deinit(&s->unread);
}

static int append_record(void *ctx, ph_key value) {
  ph_bulk_stream *s = ctx;
  ph_key change;
  int err = ph__stored_change(value, &change);
  if (err || !ph__is_in_bulk(change)) return err;
  ph__bulk_add(&s->found, s->seed, change);
  return ph_buf_append(&s->unread, change.p, change.n);
}

static int read_slice(ph_hub *h, ph_bulk_stream *s, ph_key id) {
  ph_store *store = h->cfg.store;
  int more =
      store->get_keyed_slice(store, s->seed, id, &s->cursor, s->piece_bytes, append_record, s);
  if (more < 0) return more;
  s->is_at_end = !more;
  if (PH_BROKEN(STREAM_DIGEST)) return 0;
  if (more) return s->found.bytes > s->expected.bytes ? PH_EDAMAGED : 0;
  return s->found.bytes == s->expected.bytes && s->found.digest == s->expected.digest ? 0
                                                                                      : PH_EDAMAGED;
}

/* Piece n has the records that begin within the n-th `piece_bytes` of the bulk. */
int ph__stream_next(ph_hub *h, ph_bulk_stream *s, ph_key id, ph_key *changes) {
  PH_ASSERT(s->taken < s->pieces);
  bool is_last = s->taken + 1 == s->pieces;
  uint64_t end = (s->taken + 1) * s->piece_bytes;
  if (!s->is_at_end && (is_last || s->found.bytes < end)) return read_slice(h, s, id);
  size_t size = ph_buf_size(&s->unread);
  const void *first = size ? (const void *)ph_buf_at(&s->unread) : "";
  ph_reader r;
  ph_reader_init(&r, first, size);
  while (ph_reader_left(&r) && s->found.bytes - ph_reader_left(&r) < end)
    for (int field = 0; field < 2; field++)
      if (ph_r_skip(&r)) return PH_EDAMAGED;
  *changes = (ph_key){first, size - ph_reader_left(&r)};
  ph_buf_consume(&s->unread, changes->n);
  s->taken++;
  return 1;
}
