/* Copies a child's records ahead of a planned claim, while the child still serves.
 *
 * A *feed* ships the owner's copy into the cache of a node that is about to join the pair, and then
 * forwards every change of the records. The move, or the claim for a new second, waits until that
 * node has caught up, so the claim finds next to nothing to send.
 *
 * A feed only saves time. The old pair keeps both copies, no write waits for a feed, and the cache
 * is checked against the owner's digest like any other. So a feed that fails is simply given up. */
#include "hub/durable/paxos/stand_in.h"
#include "hub/durable/paxos/writer.h"
#include "hub/internal.h"

enum {
  WINDOW = 8,             /* rows without an answer */
  PATIENCE_MS = 5000,     /* for a step, */
  COPY_BYTES = 1000,      /* and 1 ms for so many bytes */
  LINGER_MS = 30000,      /* for a claim that does not come */
  READS = 16,             /* of the cache, for one offer */
  BACKLOG_LEAST = 1 << 20 /* bytes: so many changes may wait beside even the smallest copy */
};

/* A row PH_R_FEED has the feed's token and one of these parts. PH_R_FED answers each row. */
typedef enum feed_part {
  PART_OFFER,  /* the counter of the owner's claim */
  PART_COPY,   /* a cargo */
  PART_CHANGES /* of records */
} feed_part;

typedef enum feed_answer {
  DECLINED,
  TAKEN,
  REPEAT /* the offer: the peer reads some more of its cache each time */
} feed_answer;

typedef enum feed_step {
  QUEUED,     /* until the budget has room */
  OFFERS,     /* until the peer has said what it has */
  SHIPS,      /* until the peer has stored the copy */
  CATCHES_UP, /* until it has the changes that were made meanwhile */
  FOLLOWS,    /* from here on, nothing waits for the feed */
  GIVEN_UP
} feed_step;

typedef struct ph_feed {
  ph_list list;         /* in a list of ph_feeds */
  struct ph_feed *next; /* of the same writer */
  ph_writer *writer;
  feed_step step;
  uint64_t peer, generation, token;
  uint64_t due;      /* of the step, ns */
  size_t unanswered; /* rows */
  ph_buf backlog;    /* unsent changes since the copy was packed */
  ph_job job;
} feed;

/* ---- Steps */

static bool is_under_way(const feed *f) {
  return f->step < FOLLOWS;
}

static void stop_waiting(ph_hub *h, feed *f) {
  h->durable.feeds.under_way--;
  ph_list_remove(&f->job.list);
  ph__job_release(h, &f->job);
  ph__writer_wake(h, f->writer);
  ph__row_dirty(h, f->writer->reg->row);
}

static void enter(ph_hub *h, feed *f, feed_step step) {
  PH_ASSERT(step == f->step + 1 || step == GIVEN_UP);
  if (is_under_way(f) && step >= FOLLOWS) stop_waiting(h, f);
  f->step = step;
  uint64_t patience = PATIENCE_MS + ph__copy_size(f->writer->own) / COPY_BYTES;
  f->due = ph_due(h->env, is_under_way(f) ? patience : LINGER_MS);
  ph__kick(h);
}

static void give_up(ph_hub *h, feed *f) {
  ph__note(h, "a feed is given up", f->writer->reg->row);
  ph_buf_deinit(&f->backlog);
  enter(h, f, GIVEN_UP);
}

static void feed_free(ph_hub *h, feed *f) {
  feed **at = &f->writer->feeds;
  while (*at && *at != f) at = &(*at)->next;
  PH_ASSERT(*at);
  *at = f->next;
  if (is_under_way(f)) stop_waiting(h, f);
  ph_list_remove(&f->list);
  ph_buf_deinit(&f->backlog);
  ph_free(h->env, f);
}

/* ---- What waits for a feed */

/* A leaver keeps the second half of its time for the moves themselves. */
static uint64_t leave_due(const ph_hub *h) {
  if (!h->self.leaving) return PH_NEVER;
  uint64_t reserve = PH_MS(h->cfg.shutdown_timeout) / 2;
  return h->life.children_due > reserve ? h->life.children_due - reserve : 0;
}

/* From then on, nothing waits for a feed. */
static uint64_t feeds_due(const ph_hub *h) {
  uint64_t due = leave_due(h);
  PH_EACH(const ph_drain, d, &h->moves.drains, list)
    if (d->due < due && !PH_BROKEN(FEED_DRAIN)) due = d->due;
  return due;
}

static bool can_receive(const ph_hub *h, const ph_peer *p) {
  if (!p || !ph__is_responsive(p) || !ph__peer_of(h, p->member)) return false;
  return !p->member->leaving;
}

static bool is_worth_feeding(const ph_hub *h, const ph_writer *w) {
  if (w->step != PH_WRITER_WRITES || w->handle->dormant || PH_BROKEN(AHEAD)) return false;
  return w->own->records.bytes > h->node->piece_bytes && ph_now(h->env) < feeds_due(h);
}

static feed *find(const ph_writer *w, const ph_peer *to) {
  feed *f = w->feeds;
  while (f && f->peer != to->status.id) f = f->next;
  return f;
}

static bool has_feed_under_way(const ph_writer *w) {
  const feed *f = w->feeds;
  while (f && !is_under_way(f)) f = f->next;
  return f != NULL;
}

static ph_job_step begin;

static void add_feed(ph_hub *h, ph_writer *w, const ph_peer *to) {
  ph_feeds *all = &h->durable.feeds;
  if (to == h->durable.peers.self || !can_receive(h, to)) return;
  if (to->status.id == w->epoch.second || find(w, to)) return;
  feed *f = ph_alloc(h->env, sizeof *f);
  if (!f) return;
  *f = (feed){.next = w->feeds, .writer = w, .peer = to->status.id};
  ph_buf_init(&f->backlog, h->env);
  w->feeds = f;
  ph_list_push(&all->queued, &f->list);
  all->under_way++;
  ph_list_init(&f->job.list);
  ph__job_submit(h, &f->job, PH_JOB_COPY, PH_NEEDS_BYTES, begin);
  ph__kick(h);
}

void ph__feeds_promote(ph_hub *h, const ph_writer *w) {
  for (feed *f = w->feeds; f; f = f->next)
    if (f->step == QUEUED && ph__job_promote(h, &f->job, PH_JOB_SOUGHT))
      ph__job_submit(h, &f->job, PH_JOB_COPY, PH_NEEDS_BYTES, begin);
}

/* The claim would end the feeds of a move too, so it waits for all of them. */
bool ph__feeds_delay_claim(ph_hub *h, ph_writer *w) {
  const ph_peer *next = is_worth_feeding(h, w) ? ph__planned_second(h, w) : NULL;
  if (!next) return false;
  add_feed(h, w, next);
  return has_feed_under_way(w);
}

bool ph__durable_delays_move(ph_hub *h, const ph_row *r) {
  ph_writer *w = r->reg ? r->reg->writer : NULL;
  const ph_member *member = w && is_worth_feeding(h, w) ? ph__next_holder(h, r) : NULL;
  const ph_peer *owner = member ? ph__peer_of(h, member) : NULL;
  if (!owner) return false;
  add_feed(h, w, owner);
  add_feed(h, w, ph__likely_second(h, r, owner));
  bool is_requested = r->live && ph__pinned(r, member);
  if (is_requested) ph__writer_promote(h, w, PH_JOB_SOUGHT);
  return has_feed_under_way(w);
}

bool ph__may_await_feed(const ph_hub *h, const ph_copy *c) {
  if (c->wake_at || ph__records_size(c) <= h->node->piece_bytes) return false;
  const ph_peer *owner = ph__peer(h, c->epoch.owner);
  if (!owner || owner == h->durable.peers.self || !ph__is_responsive(owner)) return false;
  return !PH_BROKEN(FEED_LEAVER);
}

/* ---- Sending */

/* NULL: the peer may have missed a row. */
static ph_peer *receiver_of(const ph_hub *h, const feed *f) {
  ph_peer *p = ph__peer(h, f->peer);
  return can_receive(h, p) && p->generation == f->generation ? p : NULL;
}

static void write_head(ph_batch *b, feed *f, feed_part part) {
  ph_w_uint(&b->body, f->token);
  ph_w_uint(&b->body, part);
  f->unanswered++;
}

static void send_offer(ph_hub *h, feed *f, const ph_peer *to) {
  ph_batch *b = ph__register_row(h, to, PH_R_FEED, ph__register_id(f->writer->reg));
  if (!b) return;
  write_head(b, f, PART_OFFER);
  ph_w_uint(&b->body, f->writer->epoch.counter);
}

static void dequeue(ph_hub *h, feed *f, const ph_peer *to) {
  f->generation = to->generation;
  ph_list_remove(&f->list);
  ph_list_push(&h->durable.feeds.begun, &f->list);
}

static bool may_begin(const ph_hub *h, const feed *f) {
  return can_receive(h, ph__peer(h, f->peer)) && is_worth_feeding(h, f->writer);
}

static void begin(ph_hub *h, ph_job *job) {
  feed *f = PH_CONTAINER(job, feed, job);
  if (!may_begin(h, f)) {
    feed_free(h, f);
    return;
  }
  const ph_peer *to = ph__peer(h, f->peer);
  dequeue(h, f, to);
  f->token = ph__ship_token(h);
  ph__job_hold(h, &f->job, ph__copy_size(f->writer->own));
  enter(h, f, OFFERS);
  send_offer(h, f, to);
}

static bool send_copy(ph_hub *h, feed *f, ph_peer *to) {
  const ph_writer *w = f->writer;
  if (ph__cargo_load(h, to, w->own)) return false;
  ph_cargo cargo = {.to = to,
                    .kind = PH_R_FEED,
                    .id = ph__register_id(w->reg),
                    .counter = w->epoch.counter,
                    .size = ph__copy_size(w->own),
                    .records = ph__records_size(w->own)};
  ph_batch *b = ph__cargo_begin(h, &cargo);
  if (!b) return false;
  write_head(b, f, PART_COPY);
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

static void send_backlog(ph_hub *h, feed *f, ph_peer *to) {
  if (f->step != CATCHES_UP && f->step != FOLLOWS) return;
  while (ph_buf_size(&f->backlog) && (f->unanswered < WINDOW || f->step == FOLLOWS)) {
    if (to->member->node->xoff) return;
    ph_batch *b = ph__register_row(h, to, PH_R_FEED, ph__register_id(f->writer->reg));
    if (!b) return;
    size_t size = first_piece(h, &f->backlog);
    PH_ASSERT(size > 0);
    write_head(b, f, PART_CHANGES);
    ph_w_bin(&b->body, ph_buf_at(&f->backlog), size);
    ph_buf_consume(&f->backlog, size);
    ph__use_room(h, to, size);
  }
}

void ph__feeds_add(ph_hub *h, const ph_writer *w, ph_key changes) {
  size_t most = w->own->records.bytes + BACKLOG_LEAST;
  for (feed *f = w->feeds; f; f = f->next) {
    if (f->step < SHIPS || f->step == GIVEN_UP || PH_BROKEN(FOLLOW)) continue;
    bool is_long = ph_buf_size(&f->backlog) + changes.n > most;
    if (is_long || ph_buf_append(&f->backlog, changes.p, changes.n)) give_up(h, f);
  }
  ph__kick(h);
}

void ph__feeds_end(ph_hub *h, ph_writer *w) {
  for (feed *f; (f = w->feeds); feed_free(h, f)) {
    ph_peer *to = h->life.stage == PH_ENDS ? NULL : receiver_of(h, f);
    if (to) send_backlog(h, f, to);
  }
}

/* ---- Turns */

static void advance(ph_hub *h, feed *f, ph_peer *to) {
  if (f->step == OFFERS && !f->unanswered) send_copy(h, f, to) ? enter(h, f, SHIPS) : give_up(h, f);
  if (f->step == SHIPS && !f->unanswered) enter(h, f, CATCHES_UP);
  send_backlog(h, f, to);
  if (f->step == CATCHES_UP && ph_buf_size(&f->backlog) == 0) {
    ph__note(h, "records are copied ahead of a claim", f->writer->reg->row);
    enter(h, f, FOLLOWS);
  }
}

/* Each of them would wait for the late peer in its turn. */
static void give_up_queued(ph_hub *h, const ph_peer *to) {
  PH_EACH_SAFE(feed, f, &h->durable.feeds.queued, list) {
    if (f->peer != to->status.id || PH_BROKEN(FEED_QUEUE)) continue;
    dequeue(h, f, to);
    give_up(h, f);
  }
}

/* Returns when to look again, ns. Whoever still needs a freed feed begins another one. */
static uint64_t look(ph_hub *h, feed *f, uint64_t now) {
  ph_peer *to = receiver_of(h, f);
  if (!to || (now >= f->due && !has_feed_under_way(f->writer))) {
    feed_free(h, f);
    return PH_NEVER;
  }
  if (is_under_way(f) && (now >= f->due || now >= feeds_due(h))) {
    give_up(h, f);
    give_up_queued(h, to);
  }
  if (now >= f->due) f->due = now + PH_MS(LINGER_MS); /* the claim waits for another feed */
  advance(h, f, to);
  return f->due;
}

uint64_t ph__feeds_run(ph_hub *h) {
  ph_feeds *all = &h->durable.feeds;
  if (!all->under_way && ph_list_empty(&all->begun)) return PH_NEVER;
  for (feed *f; (f = PH_FIRST(feed, &all->queued, list)) && !may_begin(h, f);) feed_free(h, f);
  uint64_t now = ph_now(h->env), next = PH_NEVER;
  PH_EACH_SAFE(feed, f, &all->begun, list) {
    uint64_t due = look(h, f, now);
    if (due < next) next = due;
  }
  return all->under_way && feeds_due(h) < next ? feeds_due(h) : next;
}

int ph__on_fed(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  uint64_t token, answer;
  if (ph_r_uint(&in->r, &token) || ph_r_uint(&in->r, &answer)) return PH_EMALFORMED;
  const ph_reg *reg = from ? ph__register_find(h, id) : NULL;
  feed *f = reg && reg->writer ? find(reg->writer, from) : NULL;
  if (!f || f->token != token || !f->unanswered || f->step == GIVEN_UP) return 0;
  f->unanswered--;
  if (answer == REPEAT && f->step == OFFERS)
    send_offer(h, f, from);
  else if (answer != TAKEN)
    give_up(h, f);
  ph__kick(h);
  return 0;
}

/* ---- The receiver keeps nothing but its cache. These return a feed_answer, or an error.
 * reg NULL: the part is read and ignored. */

static int take_offer(ph_hub *h, ph_peer *from, ph_reg *reg, ph_rows *in) {
  uint64_t counter;
  if (ph_r_uint(&in->r, &counter)) return PH_EMALFORMED;
  if (!reg || reg->claims->epoch.counter != counter) return DECLINED;
  for (int reads = 1; ph__cache_read_some(h, ph__register_id(reg)); reads++)
    if (reads == READS || !ph__budget_has_time(h)) return REPEAT;
  ph__inventory_send(h, reg, from);
  return TAKEN;
}

static int take_copy(ph_hub *h, ph_reg *reg, ph_rows *in) {
  ph_copy *c;
  int err = ph__r_cargo(h, in, &c);
  if (err) return err;
  if (reg) return ph__cache_put(h, reg, c) ? TAKEN : DECLINED;
  ph__copy_free(h, c);
  return DECLINED;
}

static int take_changes(ph_hub *h, const ph_reg *reg, ph_rows *in) {
  ph_key changes;
  if (ph__r_bytes(&in->r, &changes) || ph__keyed_check(changes)) return PH_EMALFORMED;
  return reg && ph__cache_update(h, ph__register_id(reg), changes) ? TAKEN : DECLINED;
}

/* NULL unless the peer has the highest claim: a later one may be using the cache already. */
static ph_reg *register_owned_by(ph_hub *h, const ph_peer *p, ph_key id) {
  ph_reg *reg = p && !h->durable.cluster.is_closed ? ph__register_find(h, id) : NULL;
  return reg && reg->claims && reg->claims->epoch.owner == p->status.id ? reg : NULL;
}

int ph__on_feed(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  uint64_t token, part;
  if (ph_r_uint(&in->r, &token) || ph_r_uint(&in->r, &part)) return PH_EMALFORMED;
  ph_reg *reg = register_owned_by(h, from, id);
  int answer = PH_EMALFORMED;
  if (part == PART_OFFER) answer = take_offer(h, from, reg, in);
  if (part == PART_COPY) answer = take_copy(h, reg, in);
  if (part == PART_CHANGES) answer = take_changes(h, reg, in);
  if (answer < 0) return answer;
  ph_batch *b = from ? ph__register_row(h, from, PH_R_FED, id) : NULL;
  if (b) ph_w_uint(&b->body, token);
  if (b) ph_w_uint(&b->body, (uint64_t)answer);
  return 0;
}
