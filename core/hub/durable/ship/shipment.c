/* Sends large copies in pieces: see ship.h. */
#include "hub/durable/store/stream.h"
#include "hub/durable/value/delta.h"
#include "hub/internal.h"
#include "hub/reports/copies.h"

enum {
  WINDOW = 8,          /* pieces without an acknowledgement */
  NOTEWORTHY = 4 << 20 /* bytes: callers may notice how long such a copy takes */
};

typedef struct piece {
  ph_list list;
  ph_buf message;
} piece;

typedef struct ph_shipment {
  ph_list list;   /* in ph_pieces.shipments */
  ph_list unsent; /* the row is the last piece */
  ph_peer *to;
  ph_register_row kind;
  uint64_t token, counter, generation;
  uint64_t packed, sent, taken; /* numbers of pieces */
  ph_bulk_stream stream;        /* the first pieces, which are packed only when they can be sent */
  uint64_t bytes;               /* of all pieces, roughly */
  ph_paced_piece paced[WINDOW]; /* the unacknowledged pieces of a feed, by number */
  bool is_difference;           /* its stream follows a PH_PIECE_PRUNE */
  bool is_cancelled;
  bool lacks_memory;
  size_t id_len;
  char id[];
} shipment;

/* ---- Windows */

static bool is_paced(const shipment *s) {
  return s->kind == PH_R_FEED;
}

static uint64_t paced_bytes(const shipment *s) {
  uint64_t bytes = 0;
  for (uint64_t i = s->taken; i < s->sent; i++) bytes += s->paced[i % WINDOW].bytes;
  return bytes;
}

static bool may_send(const shipment *s) {
  if (s->sent - s->taken >= WINDOW || s->to->member->node->xoff) return false;
  return !is_paced(s) || ph__pace_allows(&s->to->pace, paced_bytes(s));
}

static void count_sent(ph_hub *h, shipment *s, size_t bytes) {
  PH_ASSERT(s->sent - s->taken < WINDOW);
  ph__use_room(h, s->to, bytes);
  if (is_paced(s)) s->paced[s->sent % WINDOW] = ph__pace_sent(&s->to->pace, bytes, ph_now(h->env));
  s->sent++;
}

static void count_taken(ph_hub *h, shipment *s) {
  const ph_paced_piece *oldest = &s->paced[s->taken++ % WINDOW];
  if (is_paced(s)) ph__pace_acknowledged(&s->to->pace, oldest, ph_now(h->env));
}

/* ---- The list of shipments */

static void piece_free(ph_hub *h, piece *p) {
  ph_list_remove(&p->list);
  ph_buf_deinit(&p->message);
  ph_free(h->env, p);
}

static void shipment_free(ph_hub *h, shipment *s) {
  PH_EACH_SAFE(piece, p, &s->unsent, list) piece_free(h, p);
  if (is_paced(s)) ph__pace_leave(&s->to->pace, paced_bytes(s));
  ph__stream_deinit(&s->stream);
  ph_list_remove(&s->list);
  ph_free(h->env, s);
}

static shipment *find(const ph_hub *h, const ph_cargo *x) {
  PH_EACH(shipment, s, &h->durable.pieces.shipments, list)
    if (s->to == x->to && s->kind == x->kind && ph_key_is(&x->id, s->id, s->id_len)) return s;
  return NULL;
}

/* ---- Sizes */

bool ph__fits_one_message(const ph_hub *h, size_t size) {
  return size <= PH_MESSAGE_SLACK || size - PH_MESSAGE_SLACK <= h->node->max_message;
}

bool ph__is_being_shipped(const ph_hub *h, const ph_cargo *x) {
  const shipment *s = find(h, x);
  return s && s->counter == x->counter && s->generation == s->to->generation;
}

/* ---- Packing */

/* A delta needs the records in memory. */
int ph__cargo_load(ph_hub *h, const ph_peer *to, ph_copy *c) {
  if (ph__can_stream_bulk(h, c) && !ph__has_inventory(h, to, ph__register_id(c->reg)))
    return ph__copy_load_state(h, c);
  int err = ph__copy_load(h, c);
  return err || ph__can_stream_segments(h, c) ? err : ph__segments_load(h, c, 0);
}

static ph_batch *begin_numbered(ph_hub *h, shipment *s, ph_piece_part part, uint64_t number) {
  ph_batch *b = NULL;
  if (s->lacks_memory || !ph__batch(h, &b, PH_H_REGISTER)) {
    s->lacks_memory = true;
    return NULL;
  }
  b->rows++;
  ph_w_uint(&b->body, PH_R_PIECE);
  ph_w_str(&b->body, s->id, s->id_len);
  ph_w_uint(&b->body, s->token);
  ph_w_uint(&b->body, s->kind);
  ph_w_uint(&b->body, s->counter);
  ph_w_uint(&b->body, number);
  ph_w_uint(&b->body, part);
  return b;
}

static ph_batch *begin_piece(ph_hub *h, shipment *s, ph_piece_part part) {
  return begin_numbered(h, s, part, s->packed);
}

static void end_piece(ph_hub *h, shipment *s, ph_batch *b) {
  piece *p = b ? ph_alloc(h->env, sizeof *p) : NULL;
  if (p) ph_list_push(&s->unsent, &p->list);
  if (!p || ph__batch_pack(h, b, &p->message)) s->lacks_memory = true;
  ph__batch_free(h, b);
  s->packed++;
}

static void pack_changes(ph_hub *h, shipment *s, ph_buf *changes) {
  s->lacks_memory |= changes->oom;
  if (ph_buf_size(changes) == 0) return;
  ph_batch *b = begin_piece(h, s, PH_PIECE_RECORDS);
  if (b) ph_w_bin(&b->body, ph_buf_at(changes), ph_buf_size(changes));
  end_piece(h, s, b);
  ph_buf_reset(changes);
}

/* A record that is larger than a piece goes alone. */
static size_t pack_record(ph_hub *h, shipment *s, const ph_keyed_record *x, ph_buf *changes) {
  size_t size = ph__change_size((ph_keyed_change){{x->key, x->key_len}, ph__record_value(x)});
  if (ph_buf_size(changes) + size > h->node->piece_bytes) pack_changes(h, s, changes);
  ph__record_write(x, changes);
  return size;
}

static void pack_records(ph_hub *h, shipment *s, const ph_keyed *records) {
  ph_buf changes;
  ph_index_iter it = {0};
  ph_buf_init(&changes, h->env);
  for (const ph_keyed_record *x; !s->lacks_memory && (x = ph__keyed_next(records, &it));)
    if (x->section != PH_SECTION_SEGMENTS || !s->stream.pieces) pack_record(h, s, x, &changes);
  pack_changes(h, s, &changes);
  ph_buf_deinit(&changes);
}

static int send_at_once(ph_hub *h, shipment *s, ph_piece_part part, ph_key bytes) {
  ph_batch *b = begin_numbered(h, s, part, s->sent);
  if (!b) return PH_ENOMEM;
  ph_w_bin(&b->body, bytes.p, bytes.n);
  count_sent(h, s, bytes.n);
  int err = ph__batch_send(h, &b, s->to->member);
  ph__batch_free(h, b);
  return err;
}

/* A feed's row gets no copy. Its child runs on, so segments may expire before they are read. */
static void add_difference(ph_hub *h, ph_cargo *x, const ph_copy *c) {
  shipment *s = x->shipment;
  const ph_difference *d = x->difference;
  if (ph__stream_init_segments(h, &s->stream, c, d->missing, d->segments)) s->lacks_memory = true;
  if (send_at_once(h, s, PH_PIECE_PRUNE, ph__bytes_key(d->prune))) s->lacks_memory = true;
  s->is_difference = true;
  s->stream.skips_removed = s->kind == PH_R_FEED;
  s->stream.splits_records = is_paced(s); /* a whole segment would hold up the link */
  s->packed = s->sent + s->stream.pieces;
  s->bytes = s->stream.expected.bytes;
  ph_buf changes;
  ph_buf_init(&changes, h->env);
  for (size_t i = d->segments; i < d->count && !s->lacks_memory; i++)
    s->bytes += pack_record(h, s, d->missing[i], &changes);
  pack_changes(h, s, &changes);
  ph_buf_deinit(&changes);
  if (s->kind == PH_R_FEED) return;
  ph_w_bin(&x->row->body, d->check->data, d->check->len);
  ph__w_copy(h, x->row, c, false);
}

static ph_batch *begin_shipment(ph_hub *h, ph_cargo *x) {
  shipment *s = find(h, x);
  if (s) shipment_free(h, s);
  if (!(s = ph_alloc(h->env, sizeof *s + x->id.n))) {
    ph__oom(h);
    return NULL;
  }
  *s = (shipment){.to = x->to,
                  .kind = x->kind,
                  .token = ph__ship_token(h),
                  .counter = x->counter,
                  .bytes = x->size,
                  .generation = x->to->generation,
                  .id_len = x->id.n};
  memcpy(s->id, x->id.p, x->id.n);
  ph_list_init(&s->unsent);
  if (is_paced(s)) ph__pace_join(&s->to->pace);
  ph_list_push(&h->durable.pieces.shipments, &s->list);
  x->row = begin_piece(h, s, PH_PIECE_ROW);
  if (x->row)
    x->shipment = s;
  else
    shipment_free(h, s);
  return x->row;
}

static void release_cargo(ph_hub *h, ph_cargo *x) {
  ph_bytes_unref(h->env, x->delta);
  ph__difference_free(h->env, x->difference);
}

ph_batch *ph__cargo_begin(ph_hub *h, ph_cargo *x) {
  ph__cargo_compare(h, x);
  bool is_small = x->records <= h->node->piece_bytes && ph__fits_one_message(h, x->size);
  bool is_one_row = x->delta || (is_small && !x->difference);
  x->row = is_one_row ? ph__register_row(h, x->to, x->kind, x->id) : begin_shipment(h, x);
  if (!x->row) release_cargo(h, x);
  return x->row;
}

void ph__cargo_add(ph_hub *h, ph_cargo *x, const ph_copy *c) {
  shipment *s = x->shipment;
  if (x->difference) {
    add_difference(h, x, c);
    return;
  }
  if (x->delta) {
    ph_w_bin(&x->row->body, x->delta->data, x->delta->len);
    ph__w_copy(h, x->row, c, false);
    ph__use_room(h, x->to, x->size - ph__evicted_body_bytes(&c->records)); /* which was read */
    return;
  }
  if (!s) {
    size_t before = ph_buf_size(&x->row->body);
    ph__w_copy(h, x->row, c, true);
    ph__use_room(h, x->to, ph_buf_size(&x->row->body) - before);
    return;
  }
  if (c->evicted.bytes || ph__evicted_body_bytes(&c->records)) {
    PH_ASSERT(s->packed == 0);
    if (ph__stream_init(h, &s->stream, c)) s->lacks_memory = true;
    s->stream.may_omit = s->kind == PH_R_FEED; /* which only fills a cache, while the child runs */
    s->packed = s->stream.pieces;
  }
  pack_records(h, s, &c->records);
  ph_batch *b = begin_piece(h, s, PH_PIECE_COPY);
  if (b) ph__w_copy(h, b, c, false);
  end_piece(h, s, b);
  ph_w_nil(&x->row->body);
}

/* ---- Sending */

/* Frees a shipment that will not arrive. */
static void fail(ph_hub *h, shipment *s) {
  const ph_reg *reg = ph__register_find(h, (ph_key){s->id, s->id_len});
  const ph_peer *to = s->to;
  bool has_feed = s->is_difference && s->kind == PH_R_FEED && !s->is_cancelled;
  shipment_free(h, s);
  if (has_feed && reg && reg->writer) h->durable.events->feed_failed(h, reg->writer, to);
}

/* The writer claims again, and a claimant asks again. Loading tells damage from a change. */
static void abandon_stream(ph_hub *h, shipment *s) {
  const ph_reg *reg = ph__register_find(h, (ph_key){s->id, s->id_len});
  ph_writer *w = reg && s->kind == PH_R_WRITE ? reg->writer : NULL;
  if (reg && reg->copies) (void)ph__copy_load_bulk(h, reg->copies);
  if (w) h->durable.events->shipment_failed(h, w, s->counter);
  fail(h, s);
}

/* True: all streamed pieces are sent. Otherwise the shipment waits, or has been freed. */
static bool pump_stream(ph_hub *h, shipment *s) {
  while (s->stream.taken < s->stream.pieces) {
    if (!may_send(s)) return false;
    ph_key changes;
    int result = ph__stream_next(h, &s->stream, (ph_key){s->id, s->id_len}, &changes);
    if (result > 0) result = send_at_once(h, s, PH_PIECE_RECORDS, changes);
    if (result < 0) {
      abandon_stream(h, s);
      return false;
    }
    /* The pieces of one turn may be acknowledged together, and the link would idle meanwhile. */
    if (is_paced(s) && s->to->pace.is_congested) {
      ph__kick(h);
      return false;
    }
    if (!ph__budget_has_time(h)) return false;
  }
  return true;
}

static void pump(ph_hub *h, shipment *s) {
  PH_ASSERT(s->taken <= s->sent && s->sent < s->packed);
  if (!pump_stream(h, s)) return;
  for (piece *p; (p = PH_FIRST(piece, &s->unsent, list));) {
    bool is_row = s->sent + 1 == s->packed;
    if (!may_send(s) || (is_row && s->taken < s->sent)) return;
    if (!ph__has_room(h, s->to)) {
      ph__kick(h);
      return;
    }
    if (is_row) ph__flush(h); /* what the row rests on goes first */
    count_sent(h, s, ph_buf_size(&p->message));
    if (ph__send(h, s->to->member, &p->message)) ph__oom(h);
    piece_free(h, p);
  }
  /* A claimant that has asked again meanwhile has described a cache that was still being filled. */
  if (s->is_difference) ph__inventory_forget(h, s->to, (ph_key){s->id, s->id_len});
  shipment_free(h, s);
}

static const char *role_of_receiver(const shipment *s) {
  if (s->kind == PH_R_FEED) return "next node or replica";
  return s->kind == PH_R_WRITE ? "replica on" : "new node";
}

/* The first pieces use up the turn's room, so that not all copies are packed at once. */
void ph__cargo_end(ph_hub *h, ph_cargo *x) {
  shipment *s = x->shipment;
  release_cargo(h, x);
  if (!s) return;
  end_piece(h, s, x->row);
  ph_logf(h->env, s->bytes < NOTEWORTHY ? PH_LOG_DEBUG : PH_LOG_INFO,
          "hub %s: child %.*s is copied to its %s %s: %zu bytes", h->id, (int)s->id_len, s->id,
          role_of_receiver(s), s->to->name, (size_t)s->bytes);
  if (s->lacks_memory) ph__oom(h);
  if (s->lacks_memory)
    shipment_free(h, s);
  else if (s->stream.pieces)
    ph__kick(h); /* a stream that fails would change the calling writer */
  else
    pump(h, s);
}

/* A gap in the numbers makes the receiver discard the pieces that are not in its cache. */
static void send_cancellation(ph_hub *h, shipment *s) {
  ph_batch *b = begin_numbered(h, s, PH_PIECE_RECORDS, s->sent + 1);
  if (b) ph_w_bin(&b->body, "", 0);
  if (!b || ph__batch_send(h, &b, s->to->member)) ph__oom(h);
  ph__batch_free(h, b);
}

/* After a loss of messages, the writer sends its copy again, and the claimant asks again. */
void ph__shipments_run(ph_hub *h) {
  PH_EACH_SAFE(shipment, s, &h->durable.pieces.shipments, list) {
    bool is_link_intact = s->generation == s->to->generation;
    if (is_link_intact && s->is_cancelled) send_cancellation(h, s);
    is_link_intact && !s->is_cancelled ? pump(h, s) : shipment_free(h, s);
  }
}

/* The shipment is only marked, since ph__shipments_run may be under way. */
void ph__shipments_cancel_feed(ph_hub *h, ph_peer *to, ph_key id) {
  shipment *s = find(h, &(ph_cargo){.to = to, .kind = PH_R_FEED, .id = id});
  if (s) s->is_cancelled = true;
}

bool ph_hub_copy_progress(const ph_hub *h, size_t n, ph_copy_progress *out) {
  PH_EACH(const shipment, s, &h->durable.pieces.shipments, list) {
    if (s->kind == PH_R_FEED || s->bytes < ph__budget_bytes(h) || n-- > 0) continue;
    *out = (ph_copy_progress){
        {s->id, s->id_len}, s->to->name, s->bytes / s->packed * s->taken, s->bytes};
    return true;
  }
  return false;
}

void ph__shipments_drop(ph_hub *h, const ph_peer *to) {
  PH_EACH_SAFE(shipment, s, &h->durable.pieces.shipments, list)
    if (s->to == to) shipment_free(h, s);
}

int ph__on_taken(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  uint64_t token, taken;
  if (ph_r_uint(&in->r, &token) || ph_r_uint(&in->r, &taken)) return PH_EMALFORMED;
  PH_EACH(shipment, s, &h->durable.pieces.shipments, list) {
    if (s->to != from || s->token != token) continue;
    if (taken > s->sent) return PH_EMALFORMED;
    while (s->taken < taken) count_taken(h, s);
    ph_reg *reg = s->kind == PH_R_WRITE ? ph__register_find(h, id) : NULL;
    if (reg && reg->writer) h->durable.events->shipment_advanced(h, reg->writer);
    if (taken == 0) fail(h, s);
    ph__kick(h);
    break;
  }
  return 0;
}

void ph__ship_init(ph_hub *h) {
  ph_pieces *all = &h->durable.pieces;
  ph_list_init(&all->shipments);
  ph_list_init(&all->deliveries);
  ph_list_init(&all->inventories_by_age);
  ph_index_init(&all->inventories, h->env);
}

uint64_t ph__ship_token(ph_hub *h) {
  return ++h->durable.pieces.token;
}
