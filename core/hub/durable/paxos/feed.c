/* The sender of feeds: see feed.h. */
#include "hub/durable/paxos/feed.h"

#include "hub/internal.h"

enum {
  WINDOW = 8,             /* rows without an answer */
  PATIENCE_MS = 5000,     /* for a step, */
  COPY_BYTES = 1000,      /* and 1 ms for so many bytes */
  LINGER_MS = 30000,      /* for a claim that does not come */
  BACKLOG_LEAST = 1 << 20 /* bytes: so many changes may wait beside even the smallest copy */
};

/* Of standing feeds. */
enum {
  BATCH_PIECES = 8, /* of changes, most of which a later one replaces */
  STANDING_WINDOW = 32,
  BACKLOG_BODIES = 16 << 20, /* bytes: the next feed reads any further ones from the disk */
  CONFIRM_MS = PH_CACHE_MS / 6,
  RETRY_MS = 2000
};

/* ---- Queries */

bool ph__can_be_fed(const ph_hub *h, const ph_peer *p) {
  if (!p || !ph__is_responsive(p) || !ph__peer_of(h, p->member)) return false;
  return !p->member->leaving;
}

/* The record of the state's end has this field meanwhile: see doc/dev/once_protocol.md. */
bool ph__is_erasing(const ph_writer *w) {
  static const ph_key ended = {"\xc4\001E", 3}, field = {"erasure", 7};
  const ph_keyed_record *x = ph__keyed_get(&w->own->records, ended);
  if (!x) return false;
  ph_reader r;
  uint32_t count;
  ph_reader_init(&r, ph__record_value(x).p, ph__record_value(x).n);
  if (ph_r_map(&r, &count)) return true;
  for (ph_token name; count > 0; count--) {
    if (ph_r_next(&r, &name) || ph_r_skip(&r)) return true;
    bool is_text = name.type == PH_T_STR || name.type == PH_T_BIN;
    if (!is_text || ph_key_is(&field, name.ptr, name.len)) return true;
  }
  return false;
}

ph_feed *ph__feed_find(const ph_writer *w, const ph_peer *to) {
  ph_feed *f = w->feeds;
  while (f && f->peer != to->status.id) f = f->next;
  return f;
}

static bool is_awaited(const ph_feed *f) {
  return ph__feed_is_under_way(f) && !ph__feed_is_standing(f);
}

bool ph__has_awaited_feed(const ph_writer *w) {
  const ph_feed *f = w->feeds;
  while (f && !is_awaited(f)) f = f->next;
  return f != NULL;
}

bool ph__has_filled_cache(const ph_writer *w) {
  const ph_feed *f = w->feeds;
  while (f && f->step != PH_FEED_FOLLOWS) f = f->next;
  return f != NULL;
}

/* ---- Steps */

static void stop_waiting(ph_hub *h, ph_feed *f) {
  h->durable.feeds.under_way--;
  ph_list_remove(&f->job.list);
  ph__job_release(h, &f->job);
  ph__writer_wake(h, f->writer);
  ph__row_dirty(h, f->writer->reg->row);
}

static uint64_t duration_of_step(const ph_feed *f) {
  if (ph__feed_is_under_way(f)) return PATIENCE_MS + ph__copy_size(f->writer->own) / COPY_BYTES;
  if (!ph__feed_is_standing(f)) return LINGER_MS;
  if (f->step == PH_FEED_GIVEN_UP) return RETRY_MS;
  return f->writer->own->wake_at ? 0 : CONFIRM_MS; /* a sleeper's cache leaves memory at once */
}

static void enter(ph_hub *h, ph_feed *f, ph_feed_step step) {
  static const uint8_t permitted[] = {[PH_FEED_QUEUED] = 1 << PH_FEED_OFFERS,
                                      [PH_FEED_OFFERS] = 1 << PH_FEED_SHIPS | 1 << PH_FEED_QUEUED,
                                      [PH_FEED_SHIPS] = 1 << PH_FEED_CATCHES_UP,
                                      [PH_FEED_CATCHES_UP] = 1 << PH_FEED_FOLLOWS,
                                      [PH_FEED_GIVEN_UP] = 0};
  PH_ASSERT(permitted[f->step] >> step & 1 || step == PH_FEED_GIVEN_UP);
  if (is_awaited(f) && step >= PH_FEED_FOLLOWS) stop_waiting(h, f);
  f->step = step;
  f->due = ph_due(h->env, duration_of_step(f));
  ph__kick(h);
}

static void stop_sending(ph_hub *h, ph_feed *f) {
  if (f->step == PH_FEED_SHIPS)
    ph__shipments_cancel_feed(h, ph__peer(h, f->peer), ph__register_id(f->writer->reg));
  ph_buf_deinit(&f->backlog);
  f->batch = 0;
}

static void give_up(ph_hub *h, ph_feed *f) {
  ph__note(h, "a feed is given up", f->writer->reg->row);
  stop_sending(h, f);
  enter(h, f, PH_FEED_GIVEN_UP);
}

void ph__feed_failed(ph_hub *h, ph_writer *w, const ph_peer *to) {
  ph_feed *f = ph__feed_find(w, to);
  if (f && f->step == PH_FEED_SHIPS) give_up(h, f);
}

ph_feed *ph__feed_new(ph_hub *h, ph_writer *w, const ph_peer *to, ph_feed_part offer) {
  ph_feed *f = ph_alloc(h->env, sizeof *f);
  if (!f) return NULL;
  *f = (ph_feed){.next = w->feeds, .writer = w, .offer = offer, .peer = to->status.id};
  ph_buf_init(&f->backlog, h->env);
  ph_list_init(&f->job.list);
  w->feeds = f;
  h->durable.feeds.under_way += is_awaited(f);
  ph__kick(h);
  return f;
}

void ph__feed_free(ph_hub *h, ph_feed *f) {
  ph_feed **at = &f->writer->feeds;
  while (*at && *at != f) at = &(*at)->next;
  PH_ASSERT(*at);
  *at = f->next;
  if (is_awaited(f)) stop_waiting(h, f);
  stop_sending(h, f);
  ph_list_remove(&f->list);
  ph_free(h->env, f);
}

static void wake(ph_hub *h, ph_feed *f) {
  if (ph_list_empty(&f->list)) ph_list_push(&h->durable.feeds.begun, &f->list);
  ph__kick(h);
}

/* ---- Sending */

/* NULL: the peer may have missed a row. */
static ph_peer *receiver_of(const ph_hub *h, const ph_feed *f) {
  ph_peer *p = ph__peer(h, f->peer);
  return ph__can_be_fed(h, p) && p->generation == f->generation ? p : NULL;
}

static void write_head(ph_batch *b, ph_feed *f, ph_feed_part part) {
  ph_w_uint(&b->body, f->token);
  ph_w_uint(&b->body, part);
  f->unanswered++;
}

static void send_offer(ph_hub *h, ph_feed *f, const ph_peer *to) {
  ph_batch *b = ph__register_row(h, to, PH_R_FEED, ph__register_id(f->writer->reg));
  if (!b) return;
  write_head(b, f, f->offer);
  ph_w_uint(&b->body, f->writer->epoch.counter);
  if (f->offer != PH_PART_OFFER) ph_w_uint(&b->body, ph__records_size(f->writer->own));
}

static void dequeue(ph_hub *h, ph_feed *f, const ph_peer *to) {
  f->generation = to->generation;
  ph_list_remove(&f->list);
  ph_list_push(&h->durable.feeds.begun, &f->list);
}

void ph__feed_begin(ph_hub *h, ph_feed *f) {
  const ph_peer *to = ph__peer(h, f->peer);
  dequeue(h, f, to);
  f->token = ph__ship_token(h);
  enter(h, f, PH_FEED_OFFERS);
  send_offer(h, f, to);
}

static bool send_copy(ph_hub *h, ph_feed *f, ph_peer *to) {
  const ph_writer *w = f->writer;
  bool can_resume = !w->reg->copies->next && ph__has_inventory(h, to, ph__register_id(w->reg));
  if (ph__feed_is_standing(f) && !can_resume) return false;
  if (ph__is_erasing(w) || ph__cargo_load(h, to, w->own)) return false;
  ph_cargo cargo = {.to = to,
                    .kind = PH_R_FEED,
                    .id = ph__register_id(w->reg),
                    .counter = w->epoch.counter,
                    .size = ph__copy_size(w->own),
                    .records = ph__records_size(w->own)};
  ph_batch *b = ph__cargo_begin(h, &cargo);
  if (!b) return false;
  write_head(b, f, cargo.difference ? PH_PART_SHIPPED : PH_PART_COPY);
  ph__cargo_add(h, &cargo, w->own);
  ph__cargo_end(h, &cargo);
  return true;
}

/* The size of the first changes that fit a piece. A larger one goes alone. */
static size_t first_piece(const ph_hub *h, const ph_buf *changes) {
  ph_reader r;
  ph_reader_init(&r, ph_buf_at(changes), ph_buf_size(changes));
  size_t size = 0;
  for (size_t values = 1; ph_r_skip(&r) == 0; values++) {
    size_t end = ph_buf_size(changes) - ph_reader_left(&r);
    if (size > 0 && end > h->node->piece_bytes) break;
    if (values % 2 == 0) size = end;
  }
  return size;
}

static bool has_full_batch(const ph_hub *h, const ph_feed *f) {
  return !ph__feed_is_standing(f) ||
         ph_buf_size(&f->backlog) >= BATCH_PIECES * h->node->piece_bytes;
}

static void close_batch(ph_feed *f) {
  if (ph__feed_is_standing(f) && ph_buf_size(&f->backlog)) (void)ph__changes_coalesce(&f->backlog);
  f->batch = ph_buf_size(&f->backlog);
}

static bool may_send(const ph_feed *f, const ph_peer *to) {
  if (to->member->node->xoff) return false;
  if (f->step == PH_FEED_CATCHES_UP) return f->unanswered < WINDOW;
  return f->step == PH_FEED_FOLLOWS &&
         (!ph__feed_is_standing(f) || f->unanswered < STANDING_WINDOW);
}

static void send_load(ph_hub *h, ph_feed *f, const ph_peer *to) {
  ph_batch *b = ph__register_row(h, to, PH_R_FEED, ph__register_id(f->writer->reg));
  if (b) write_head(b, f, PH_PART_LOAD);
  f->memory = PH_FEED_LOADS;
}

static void send_backlog(ph_hub *h, ph_feed *f, ph_peer *to) {
  while (may_send(f, to)) {
    if (!f->batch && (f->step == PH_FEED_CATCHES_UP || has_full_batch(h, f))) close_batch(f);
    if (!f->batch) return;
    if (f->memory == PH_FEED_UNLOADED) send_load(h, f, to);
    if (f->memory == PH_FEED_LOADS && f->unanswered) return;
    f->memory = PH_FEED_LOADED;
    ph_batch *b = ph__register_row(h, to, PH_R_FEED, ph__register_id(f->writer->reg));
    if (!b) return;
    size_t size = first_piece(h, &f->backlog);
    if (size > f->batch) size = f->batch;
    PH_ASSERT(size > 0);
    write_head(b, f, PH_PART_CHANGES);
    ph_w_bin(&b->body, ph_buf_at(&f->backlog), size);
    ph_buf_consume(&f->backlog, size);
    f->batch -= size;
    ph__use_room(h, to, size);
    if (ph__feed_is_standing(f)) f->due = ph_due(h->env, duration_of_step(f));
  }
}

static void send_confirmation(ph_hub *h, ph_feed *f, const ph_peer *to) {
  if (ph_buf_size(&f->backlog) || !may_send(f, to)) return;
  ph_batch *b = ph__register_row(h, to, PH_R_FEED, ph__register_id(f->writer->reg));
  if (b) write_head(b, f, PH_PART_IDLE);
  f->memory = PH_FEED_UNLOADED;
  ph_buf_deinit(&f->backlog);
  f->due = ph_due(h->env, CONFIRM_MS);
}

static size_t longest_backlog(const ph_feed *f) {
  const ph_keyed *records = &f->writer->own->records;
  if (!ph__feed_is_standing(f)) return records->bytes + BACKLOG_LEAST;
  return records->bytes - ph__section_bytes(records, PH_SECTION_SEGMENTS) + BACKLOG_BODIES;
}

void ph__feeds_add(ph_hub *h, const ph_writer *w, ph_key changes) {
  bool is_erasing = ph__is_erasing(w);
  for (ph_feed *f = w->feeds; f; f = f->next) {
    if (f->step < PH_FEED_SHIPS || f->step == PH_FEED_GIVEN_UP || PH_BROKEN(FOLLOW)) continue;
    bool is_long = ph_buf_size(&f->backlog) + changes.n > longest_backlog(f);
    if (is_erasing || is_long || ph_buf_append(&f->backlog, changes.p, changes.n)) give_up(h, f);
    if (has_full_batch(h, f)) wake(h, f);
  }
}

/* What a standing feed has not sent goes with the next delta. */
void ph__feeds_end(ph_hub *h, ph_writer *w) {
  for (ph_feed *f; (f = w->feeds); ph__feed_free(h, f)) {
    ph_peer *to = h->life.stage == PH_ENDS || ph__feed_is_standing(f) ? NULL : receiver_of(h, f);
    if (to) send_backlog(h, f, to);
  }
}

/* ---- Turns */

static void advance(ph_hub *h, ph_feed *f, ph_peer *to) {
  if (f->step == PH_FEED_OFFERS && !f->unanswered)
    send_copy(h, f, to) ? enter(h, f, PH_FEED_SHIPS) : give_up(h, f);
  if (f->step == PH_FEED_SHIPS && !f->unanswered) enter(h, f, PH_FEED_CATCHES_UP);
  send_backlog(h, f, to);
  if (f->step == PH_FEED_CATCHES_UP && ph_buf_size(&f->backlog) == 0) {
    ph__note(h,
             ph__feed_is_standing(f) ? "a standing cache is filled"
                                     : "records are copied ahead of a claim",
             f->writer->reg->row);
    enter(h, f, PH_FEED_FOLLOWS);
  }
}

/* Each of them would wait for the late peer in its turn. */
static void give_up_queued(ph_hub *h, const ph_peer *to) {
  PH_EACH_SAFE(ph_feed, f, &h->durable.feeds.queued, list) {
    if (f->peer != to->status.id || PH_BROKEN(FEED_QUEUE)) continue;
    dequeue(h, f, to);
    give_up(h, f);
  }
}

/* Returns when to look again, ns. Whoever still needs a freed feed begins another one. */
static uint64_t look(ph_hub *h, ph_feed *f, uint64_t now) {
  ph_peer *to = receiver_of(h, f);
  if (!to || (now >= f->due && !ph__has_awaited_feed(f->writer))) {
    ph__feed_free(h, f);
    return PH_NEVER;
  }
  if (ph__feed_is_under_way(f) && (now >= f->due || now >= ph__feeds_due(h))) {
    give_up(h, f);
    give_up_queued(h, to);
  }
  if (now >= f->due) f->due = now + PH_MS(LINGER_MS); /* the claim waits for another feed */
  advance(h, f, to);
  return f->due;
}

/* The same for a standing feed. */
static uint64_t look_at_standing(ph_hub *h, ph_feed *f, uint64_t now) {
  ph_peer *to = receiver_of(h, f);
  if (!to || (f->step == PH_FEED_GIVEN_UP && now >= f->due)) {
    ph__feed_free(h, f);
    return PH_NEVER;
  }
  if (ph__feed_is_under_way(f) && now >= f->due) give_up(h, f);
  advance(h, f, to);
  if (ph__feed_is_under_way(f)) return f->due;
  if (ph_now(h->env) >= f->due) send_confirmation(h, f, to);
  ph_list_remove(&f->list);
  return PH_NEVER;
}

void ph__feed_poll(ph_hub *h, ph_feed *f) {
  if (ph__feed_is_under_way(f)) return;
  if (!f->batch) close_batch(f);
  if (f->batch || ph_now(h->env) >= f->due || !receiver_of(h, f)) wake(h, f);
}

uint64_t ph__feeds_run(ph_hub *h) {
  ph_feeds *all = &h->durable.feeds;
  if (!all->under_way && !all->large_count && ph_list_empty(&all->begun)) return PH_NEVER;
  ph__feeds_drop_needless(h);
  uint64_t now = ph_now(h->env), next = ph__standing_run(h);
  PH_EACH_SAFE(ph_feed, f, &all->begun, list) {
    uint64_t due = ph__feed_is_standing(f) ? look_at_standing(h, f, now) : look(h, f, now);
    if (due < next) next = due;
  }
  return all->under_way && ph__feeds_due(h) < next ? ph__feeds_due(h) : next;
}

int ph__on_fed(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  uint64_t token, answer;
  if (ph_r_uint(&in->r, &token) || ph_r_uint(&in->r, &answer)) return PH_EMALFORMED;
  const ph_reg *reg = from ? ph__register_find(h, id) : NULL;
  ph_feed *f = reg && reg->writer ? ph__feed_find(reg->writer, from) : NULL;
  if (!f || f->token != token || !f->unanswered || f->step == PH_FEED_GIVEN_UP) return 0;
  f->unanswered--;
  if (answer == PH_FED_REPEAT && f->step == PH_FEED_OFFERS) {
    send_offer(h, f, from);
  } else if (answer == PH_FED_REPEAT && f->memory == PH_FEED_LOADS) {
    send_load(h, f, from);
  } else if (answer == PH_FED_NO_CACHE && f->step == PH_FEED_OFFERS && ph__feed_is_standing(f)) {
    enter(h, f, PH_FEED_QUEUED);
    ph__standing_queue_fill(h, f, from);
  } else if (answer != PH_FED_TAKEN) {
    give_up(h, f);
  }
  wake(h, f);
  return 0;
}
