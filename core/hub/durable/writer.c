/* This node as the owner of registers: the backend's handles, and the writes to the pair. */
#include "hub/durable/ahead.h"
#include "hub/internal.h"

enum {
  SLICE = 256,
  RECHECKS = SLICE / 2,    /* a turn, which leaves room for writers that have something to write */
  DORMANT_RECHECKS = 4096, /* a turn: they only change their queue */
  RETRY_MS = 10, /* and as much again at random, so that two claimants do not stay in step */
  RETRY_DOUBLINGS = 7,
  UNHURRIED_MS = 10,
  UNHURRIED_FEW = 64, /* at a time, while children wait for their turn to start */
  CHANGES_LEAST = 4096
};

/* ---- Steps and queues */

static void cancel_write(ph_hub *h, ph_writer *w) {
  if (!w->sent) return;
  h->durable.writers.writing--;
  w->sent = 0;
  w->awaits_second = false;
  w->sends_whole = true;
  ph__fence_end(&w->stored);
}

void ph__writer_enter(ph_hub *h, ph_writer *w, ph_writer_step step) {
  static const uint8_t permitted[PH_WRITER_STEPS] = {
      [PH_WRITER_WAITS] = 1 << PH_WRITER_WAITS | 1 << PH_WRITER_CLAIMS | 1 << PH_WRITER_DONE,
      [PH_WRITER_CLAIMS] = 1 << PH_WRITER_WAITS | 1 << PH_WRITER_WRITES | 1 << PH_WRITER_DONE,
      [PH_WRITER_WRITES] = 1 << PH_WRITER_WAITS | 1 << PH_WRITER_CLAIMS | 1 << PH_WRITER_DONE};
  PH_ASSERT(permitted[w->step] >> step & 1);
  PH_ASSERT(step != PH_WRITER_WRITES || w->own);
  h->durable.writers.claiming += (size_t)(step <= PH_WRITER_CLAIMS);
  h->durable.writers.claiming -= (size_t)(w->step <= PH_WRITER_CLAIMS);
  if (step != PH_WRITER_CLAIMS) ph__attempt_end(h, w);
  if (step != PH_WRITER_WRITES) ph__pacing_end(h, w);
  if (w->feeds) ph__feeds_end(h, w);
  cancel_write(h, w);
  w->step = (uint8_t)step;
}

static void enqueue(ph_hub *h, ph_writer *w, ph_list *queue) {
  ph_writers *all = &h->durable.writers;
  w->unhurried = queue == &all->unhurried;
  w->delayed = queue == &all->delayed;
  w->deferred = queue == &all->deferred;
  w->awaits_room = queue == &all->awaiting_room;
  ph_list_remove(&w->due);
  bool goes_first = w->priority != PH_BACKGROUND && (w->deferred || w->awaits_room);
  ph_list_push(goes_first ? queue->next : queue, &w->due);
  ph__kick(h);
}

void ph__writer_wake(ph_hub *h, ph_writer *w) {
  if (!w->delayed && w->step != PH_WRITER_DONE) enqueue(h, w, &h->durable.writers.due);
}

void ph__writer_delay(ph_hub *h, ph_writer *w) {
  ph_writers *all = &h->durable.writers;
  ph__writer_enter(h, w, PH_WRITER_WAITS);
  enqueue(h, w, &all->delayed);
  uint64_t ms = (uint64_t)RETRY_MS << w->retries;
  w->retries += w->retries < RETRY_DOUBLINGS;
  w->retry_at = ph_due(h->env, ms) + ph_random64(h->env) % PH_MS(ms);
  if (!all->retry_at || w->retry_at < all->retry_at) all->retry_at = w->retry_at;
}

void ph__writer_block(ph_hub *h, ph_writer *w, bool blocked) {
  h->durable.writers.blocked += (size_t)blocked - (size_t)w->handle->blocked;
  if (blocked) ph__pacing_end(h, w);
  ph__handle_block(w->handle, blocked);
}

static void stop(ph_hub *h, ph_writer *w) {
  ph__writer_enter(h, w, PH_WRITER_DONE);
  ph__writer_block(h, w, false);
  ph__pacing_demote(h, w);
  ph_list_remove(&w->due);
  ph_list_remove(&w->lag.list);
  w->deferred = w->awaits_room = false;
  w->own = NULL;
}

void ph__writer_end(ph_hub *h, ph_writer *w, ph_handle_state state) {
  if (w->step == PH_WRITER_DONE) return;
  stop(h, w);
  ph__handle_enter(w->handle, state);
}

void ph__forks_free(ph_hub *h, ph_unmerged *forks) {
  for (ph_unmerged *x; (x = forks); ph_free(h->env, x)) {
    forks = x->next;
    ph_bytes_unref(h->env, x->state);
    ph_bytes_unref(h->env, x->lineage);
  }
}

static bool is_outbid(const ph_writer *w) {
  return w->outbid || !w->reg->claims || ph__epoch_compare(w->reg->claims->epoch, w->epoch) != 0;
}

/* ---- Commits */

/* While the owner is alone, a stalled node's copy is all that would be left without it. So only
 * leaving nodes drop theirs, since they wait for that. */
void ph__send_retire(ph_hub *h, const ph_reg *reg, const ph_claim *c, const ph_bytes *lineage) {
  bool is_alone = !c->epoch.second && ph__roster_size(h) == 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (p == h->durable.peers.self || !p->member || !ph__peer_of(h, p->member)) continue;
    if (is_alone && !p->member->leaving) continue;
    ph_batch *b = ph__register_row(h, p, PH_R_RETIRE, ph__register_id(reg));
    if (!b) continue;
    ph__w_claim(b, c, PH_CLAIM_SHARED);
    ph__w_bytes(&b->body, lineage ? lineage->data : NULL, lineage ? lineage->len : 0);
  }
}

/* Tells all nodes, this one included. False: no memory */
static bool retire(ph_hub *h, ph_writer *w, unsigned flags) {
  const ph_claim *known = ph__claim_find(w->reg, w->epoch);
  if (!known) return true;
  ph_claim claim = *known;
  claim.flags |= (uint8_t)flags;
  if (ph__claim_learn(h, w->reg, &claim)) return false;
  const ph_bytes *packed = w->own ? w->own->lineage : NULL;
  ph_lineage lineage;
  ph__lineage_of(packed, &lineage);
  ph__send_retire(h, w->reg, &claim, packed);
  if (ph__retire_below(h, w->reg, w->epoch, &lineage)) w->refreshes = true;
  return true;
}

static void commit(ph_hub *h, ph_writer *w, int error) {
  ph_handle *handle = w->handle;
  handle->committed = w->sent;
  handle->error = error;
  h->durable.writers.writing--;
  w->sent = 0;
  w->retries = 0;
  ph__pacing_end(h, w);
  if (w->priority != PH_BACKGROUND && ph__handle_is_committed(handle)) ph__pacing_demote(h, w);
  w->acked_version = w->sent_version;
  w->unstored = error != 0;
  w->dirty = w->own->version != w->acked_version || w->unstored;
  if (w->own->kind == PH_COPY_TOMBSTONE && ph__handle_is_committed(handle)) {
    ph__writer_end(h, w, PH_HANDLE_DELETED);
    return;
  }
  if (w->sent_retires && !error) w->retires = !retire(h, w, PH_CLAIM_COMMITTED);
  if (!ph__handle_is_committed(handle) || w->refreshes || w->reg->claims->next)
    ph__writer_wake(h, w);
  handle->changed(handle);
}

static void check_commit(ph_hub *h, ph_writer *w);

static void own_disk_done(ph_hub *h, ph_fence *f) {
  check_commit(h, PH_CONTAINER(f, ph_writer, stored));
}

/* One failing disk holds no write up, once a claim has recorded that its node is lazy. */
static bool breaks_claim(const ph_writer *w, int own_disk) {
  return (own_disk < 0 && !(w->lazy & PH_CLAIM_LAZY_OWNER)) ||
         (w->second_disk < 0 && !(w->lazy & PH_CLAIM_LAZY_SECOND));
}

static void check_commit(ph_hub *h, ph_writer *w) {
  if (!w->sent || w->awaits_second || ph__fence_waits(&w->stored)) return;
  if (h->durable.writers.pause.until) return;
  int own = w->sync == PH_SYNC_NONE ? 0 : ph__disk(h);
  int disk = ph__either_disk(own, w->second_disk);
  if (is_outbid(w)) {
    ph__writer_wake(h, w);
  } else if (!w->synced && (disk < 0 || ph__must_sync(h, w->sync))) {
    w->synced = true; /* the disk failed when the write was sent, and may have recovered */
    ph__fence(h, &w->stored, PH_DISK, own_disk_done);
  } else if (disk >= 0 && breaks_claim(w, own)) {
    ph__writer_delay(h, w);
  } else {
    commit(h, w, disk < 0 ? disk : 0);
  }
}

/* ---- Sending writes */

static ph_key key_of(const ph_bytes *b) {
  return (ph_key){b ? b->data : NULL, b ? b->len : 0};
}

static ph_patch patch_of(const ph_writer *w) {
  ph_patch p = {.from = w->acked_version,
                .to = w->own->version,
                .wake_at = w->own->wake_at,
                .may_be_fork = w->own->may_be_fork};
  p.changes = (ph_key){ph_buf_at(&w->changes), ph_buf_size(&w->changes)};
  if (w->sends_lineage) p.lineage = key_of(w->own->lineage);
  if (w->head == SIZE_MAX) return p;
  const ph_bytes *state = w->own->state;
  p.head = (uint32_t)(w->head < state->len ? w->head : state->len);
  p.tail = (uint32_t)(w->tail < state->len - p.head ? w->tail : state->len - p.head);
  p.middle = (ph_key){state->data + p.head, state->len - p.head - p.tail};
  return p;
}

static void send_copy(ph_hub *h, const ph_writer *w, ph_peer *second) {
  ph_cargo cargo = {.to = second,
                    .kind = PH_R_WRITE,
                    .id = ph__register_id(w->reg),
                    .counter = w->epoch.counter,
                    .size = ph__copy_size(w->own),
                    .records = ph__records_size(w->own)};
  ph_batch *b = ph__cargo_begin(h, &cargo);
  if (!b) return;
  ph_w_uint(&b->body, w->sent);
  ph_w_uint(&b->body, w->sync);
  ph__cargo_add(h, &cargo, w->own);
  ph__cargo_end(h, &cargo);
}

static void send_renewal(ph_hub *h, const ph_writer *w, ph_peer *second) {
  ph_batch *b = ph__register_row(h, second, PH_R_RENEW, ph__register_id(w->reg));
  if (!b) return;
  size_t before = ph_buf_size(&b->body);
  ph_w_uint(&b->body, w->sent);
  ph_w_uint(&b->body, w->sync);
  ph__w_epoch(&b->body, w->base.epoch);
  ph_w_uint(&b->body, w->base.version);
  ph__w_copy_fields(h, b, w->own);
  ph_w_map(&b->body, 0);
  ph__use_room(h, second, ph_buf_size(&b->body) - before);
}

static void send_patch(ph_hub *h, const ph_writer *w, ph_peer *second) {
  ph_batch *b = ph__register_row(h, second, PH_R_PATCH, ph__register_id(w->reg));
  if (!b) return;
  size_t before = ph_buf_size(&b->body);
  ph_patch patch = patch_of(w);
  ph_w_uint(&b->body, w->sent);
  ph_w_uint(&b->body, w->sync);
  ph_w_uint(&b->body, w->epoch.counter);
  ph__w_patch(&b->body, &patch);
  ph__use_room(h, second, ph_buf_size(&b->body) - before);
}

static void send_to_second(ph_hub *h, ph_writer *w, ph_peer *second) {
  w->awaits_second = !PH_BROKEN(SAVED);
  w->second_generation = second->generation;
  if (w->renews)
    send_renewal(h, w, second);
  else
    w->sends_whole ? send_copy(h, w, second) : send_patch(h, w, second);
  w->renews = false;
}

static bool can_renew(ph_hub *h, const ph_writer *w, const ph_peer *second) {
  if (!w->renews || w->own->version != 1) return false;
  if (!second->member) return false;
  return !ph__copy_load_state(h, w->own) && ph__fits_one_message(h, w->own->state->len);
}

/* False: the write waits. Only a whole copy can go in pieces. */
static bool prepare_for_second(ph_hub *h, ph_writer *w, const ph_peer *second) {
  if ((w->renews = can_renew(h, w, second))) return true;
  size_t changes = ph_buf_size(&w->changes);
  if (!w->sends_whole && changes && !ph__fits_one_message(h, changes + patch_of(w).middle.n))
    w->sends_whole = true;
  if (!w->sends_whole) return true;
  if (!ph__pacing_admit(h, w, ph__copy_size(w->own))) {
    enqueue(h, w, &h->durable.writers.awaiting_room);
    return false;
  }
  if (!ph__cargo_load(h, second, w->own)) return true;
  ph__writer_delay(h, w);
  return false;
}

/* The next change of an instance would turn the renewal into a whole copy. */
static bool must_renew_now(const ph_writer *w) {
  return w->renews && !w->handle->dormant;
}

static void send_write(ph_hub *h, ph_writer *w) {
  ph_peer *second = w->epoch.second ? ph__peer(h, w->epoch.second) : NULL;
  if (second && !ph__has_room(h, second) && !must_renew_now(w)) {
    enqueue(h, w, &second->backlog);
    ph__peer_busy(h, second);
    ph__lag_watch(h, w, second);
    return;
  }
  if (second && !prepare_for_second(h, w, second)) return;
  bool changed = w->sends_whole || w->dirty;
  w->sent = w->handle->written;
  w->sent_version = w->own->version;
  w->sent_retires = w->retires && !w->forks;
  w->sync = w->sent_retires ? PH_SYNC_ALWAYS : changed ? PH_SYNC_USUAL : PH_SYNC_NONE;
  w->second_disk = 0;
  h->durable.writers.writing++;
  if (second) send_to_second(h, w, second);
  ph__lag_watch(h, w, second);
  w->sends_whole = w->sends_lineage = false;
  w->head = w->tail = SIZE_MAX;
  ph_buf_deinit(&w->changes);
  w->synced = w->sync == PH_SYNC_NONE || ph__disk(h) >= 0;
  if (ph__must_sync(h, w->sync) && !PH_BROKEN(OWN_DISK))
    ph__fence(h, &w->stored, PH_DISK, own_disk_done);
  check_commit(h, w);
}

/* ---- Looking at a writer */

static bool can_answer(const ph_hub *h, uint64_t id) {
  const ph_peer *p = id ? ph__peer(h, id) : NULL;
  return p && !p->dead && ph__is_responsive(p);
}

/* Without a roster, a lower claim that turns up is an ancestor or may have a fork. */
static void look_at_lower_claims(ph_hub *h, ph_writer *w) {
  if (w->retires || !w->reg->claims->next || ph__roster_size(h) > 0) return;
  ph_lineage lineage;
  ph__lineage_of(w->own->lineage, &lineage);
  bool has_ancestor = false;
  for (const ph_claim *c = w->reg->claims->next; c; c = c->next) {
    if (ph__is_obsolete(h, w->reg, c->num)) continue;
    if (ph__lineage_has_claim(&lineage, c->epoch))
      has_ancestor = true;
    else if (can_answer(h, c->epoch.owner) || can_answer(h, c->epoch.second))
      w->refreshes = true;
  }
  if (has_ancestor) (void)retire(h, w, PH_CLAIM_COMMITTED);
}

/* Without a process there is nothing to keep running: whoever needs the register opens it anew. */
static void lose(ph_hub *h, ph_writer *w) {
  const ph_child *c = w->reg->row->child;
  if (w->own && !w->handle->removes && !(c && c->proc))
    ph__writer_end(h, w, PH_HANDLE_FENCED);
  else
    ph__writer_delay(h, w);
}

/* False: the writer may not claim now. */
static bool claim(ph_hub *h, ph_writer *w) {
  if (h->durable.writers.pause.until) return false;
  if (!ph__is_paced(w)) return ph__claim_begin(h, w);
  if (!ph__pacing_has_room(h, w)) {
    enqueue(h, w, &h->durable.writers.deferred);
    return false;
  }
  bool began = ph__claim_begin(h, w);
  bool is_under_way = w->step == PH_WRITER_CLAIMS || w->step == PH_WRITER_WRITES;
  if (began && is_under_way && !w->handle->blocked) ph__pacing_begin(h, w);
  return began;
}

static void claim_anew(ph_hub *h, ph_writer *w) {
  ph__writer_enter(h, w, PH_WRITER_WAITS);
  (void)claim(h, w);
}

static bool wants_claim(ph_hub *h, ph_writer *w) {
  if (w->forks) return false;
  return w->refreshes || (ph__has_better_pair(h, w) && !ph__feeds_delay_claim(h, w));
}

static void keep_writing(ph_hub *h, ph_writer *w) {
  look_at_lower_claims(h, w);
  if (wants_claim(h, w) && claim(h, w)) return;
  if (w->awaits_second && ph__peer(h, w->epoch.second)->generation != w->second_generation)
    cancel_write(h, w);
  if (w->sent)
    check_commit(h, w); /* a pause may have held the commit back */
  else if (w->sends_whole || !ph__handle_is_committed(w->handle))
    send_write(h, w);
}

static bool is_claim_outdated(ph_hub *h, const ph_writer *w) {
  if (w->attempt->roster != h->durable.roster.number) return true;
  return ph__is_held_up(h, w) && ph__has_better_pair(h, w);
}

static void keep_claiming(ph_hub *h, ph_writer *w) {
  if (ph__pacing_fetch(h, w))
    ph__claim_advance(h, w);
  else
    enqueue(h, w, &h->durable.writers.awaiting_room);
}

static void advance(ph_hub *h, ph_writer *w) {
  w->unhurried = w->delayed = w->deferred = w->awaits_room = false;
  if (w->step == PH_WRITER_WAITS)
    (void)claim(h, w);
  else if (is_outbid(w))
    lose(h, w);
  else if (ph__pair_is_broken(h, w))
    claim_anew(h, w);
  else if (w->step == PH_WRITER_WRITES)
    keep_writing(h, w);
  else if (is_claim_outdated(h, w))
    claim_anew(h, w);
  else if (!h->durable.transfer.behind)
    keep_claiming(h, w);
}

static void begin_recheck(ph_hub *h) {
  h->durable.writers.recheck = false;
  h->durable.writers.round++;
  PH_EACH(ph_peer, p, &h->durable.peers.all, all) p->awaited = false;
}

bool ph__writers_are_rechecked(const ph_hub *h) {
  const ph_writers *all = &h->durable.writers;
  return ph_list_empty(&all->all) ||
         PH_CONTAINER(all->all.next, ph_writer, all)->round == all->round;
}

/* A writer goes to the end of the list once it is queued. So those that are left come first, also
 * when the next round begins before this one is over. */
static void recheck_some(ph_hub *h) {
  ph_writers *all = &h->durable.writers;
  int due = 0;
  for (int i = 0; i < DORMANT_RECHECKS && due < RECHECKS && !ph__writers_are_rechecked(h); i++) {
    ph_writer *w = PH_POP(ph_writer, &all->all, all);
    ph_list_push(&all->all, &w->all);
    w->round = all->round;
    bool can_wait = ph__is_paced(w) && !w->paced && !w->sent && !w->attempt;
    due += !can_wait;
    if (w->unhurried || w->delayed || w->step == PH_WRITER_DONE) continue;
    enqueue(h, w, can_wait ? &all->deferred : &all->due);
  }
  if (!ph__writers_are_rechecked(h)) ph__kick(h);
}

static void advance_awaiting_room(ph_hub *h) {
  ph_list *queue = &h->durable.writers.awaiting_room;
  while (!ph_list_empty(queue) && ph__pacing_has_bytes(h, PH_FIRST(ph_writer, queue, due))) {
    advance(h, PH_POP(ph_writer, queue, due));
    if (!ph__budget_has_time(h)) return;
  }
}

/* Returns when to call again, ns. */
static uint64_t advance_deferred(ph_hub *h) {
  ph_list *deferred = &h->durable.writers.deferred;
  for (int i = 0; i < SLICE && !ph_list_empty(deferred); i++) {
    const ph_writer *next = PH_FIRST(ph_writer, deferred, due);
    if (!ph__pacing_has_room(h, next)) return ph__pacing_due(h, next);
    advance(h, PH_POP(ph_writer, deferred, due));
    if (!ph__budget_has_time(h)) break;
  }
  if (!ph_list_empty(deferred)) ph__kick(h);
  return PH_NEVER;
}

/* To write again what an instance has begun with costs more than its start. */
static void release_unhurried(ph_hub *h) {
  ph_writers *all = &h->durable.writers;
  size_t n = ph_list_empty(&h->children.queue) ? SLICE : UNHURRIED_FEW;
  for (ph_writer *w; n > 0 && (w = PH_FIRST(ph_writer, &all->unhurried, due)); n--)
    ph__writer_wake(h, w);
  all->unhurried_at = ph_list_empty(&all->unhurried) ? 0 : ph_due(h->env, UNHURRIED_MS);
}

/* At most once in RETRY_MS, as there may be many. */
static void release_delayed(ph_hub *h, uint64_t now) {
  ph_writers *all = &h->durable.writers;
  PH_EACH_SAFE(ph_writer, w, &all->delayed, due)
    if (w->retry_at <= now) enqueue(h, w, &all->due);
  all->retry_at = ph_list_empty(&all->delayed) ? 0 : now + PH_MS(RETRY_MS);
}

static void serve_busy_peers(ph_hub *h) {
  PH_EACH_SAFE(ph_peer, p, &h->durable.peers.busy, busy) {
    ph__responses_send(h, p);
    for (ph_writer *w; ph__has_room(h, p) && (w = PH_POP(ph_writer, &p->backlog, due));)
      advance(h, w);
    if (ph_list_empty(&p->responses) && ph_list_empty(&p->backlog))
      ph_list_remove(&p->busy);
    else if (!ph__has_room(h, p) && !p->member->node->xoff)
      ph__kick(h);
  }
}

uint64_t ph__writers_run(ph_hub *h) {
  ph_writers *all = &h->durable.writers;
  uint64_t now = all->retry_at || all->unhurried_at ? ph_now(h->env) : 0;
  if (all->recheck) begin_recheck(h);
  recheck_some(h);
  if (all->retry_at && now >= all->retry_at) release_delayed(h, now);
  if (all->unhurried_at && now >= all->unhurried_at) release_unhurried(h);
  serve_busy_peers(h);
  ph_writer *w;
  for (int i = 0; i < SLICE && (w = PH_POP(ph_writer, &all->due, due)); i++) advance(h, w);
  advance_awaiting_room(h);
  uint64_t next = advance_deferred(h);
  if (!ph_list_empty(&all->due)) ph__kick(h);
  if (all->retry_at && all->retry_at < next) next = all->retry_at;
  return all->unhurried_at && all->unhurried_at < next ? all->unhurried_at : next;
}

/* ---- Values */

static void note_change(ph_writer *w) {
  w->own->version++;
  w->dirty = true;
  w->handle->written++;
  w->handle->has_state = ph__has_state(w->own);
  w->handle->wake_at = w->own->wake_at;
}

/* A stop ends only the writer's start. If the state of a second live start was merged into this
 * state, the second start loses it, and the loss is reported. */
static void make_tombstone(ph_hub *h, ph_writer *w) {
  static const char why[] = "a stop has ended one of the two starts that shared it";
  if (w->absorbed.counter && !ph__is_ended(h, w->absorbed) && !ph__report_copy(h, w->own, why))
    ph__report_dropped(h, w->reg->row, NULL, why);
  ph__copy_erase(h, w->own);
  ph__copy_set_kind(h, w->own, PH_COPY_TOMBSTONE);
  w->own->cause = w->handle->cause;
  ph__forks_free(h, w->forks);
  w->forks = NULL;
  w->sends_whole = true;
  note_change(w);
  ph__writer_wake(h, w);
}

static void renew_now(ph_hub *h, ph_writer *w) {
  if (!must_renew_now(w)) return;
  w->renews = can_renew(h, w, ph__peer(h, w->epoch.second));
  if (!w->renews) return;
  ph__note(h, "an awake child's copy is renewed", w->reg->row);
  send_write(h, w);
}

void ph__writer_won(ph_hub *h, ph_writer *w) {
  ph_writers *all = &h->durable.writers;
  ph_handle *handle = w->handle;
  ph__writer_enter(h, w, PH_WRITER_WRITES);
  w->sends_whole = w->retires = true;
  w->acked_version = 0;
  if (PH_BROKEN(RETIRE)) (void)retire(h, w, PH_CLAIM_COMMITTED);
  if (handle->removes) {
    make_tombstone(h, w);
  } else if (handle->state == PH_HANDLE_OPEN) {
    ph__writer_wake(h, w);
    renew_now(h, w);
    if (w->forks) ph__row_dirty(h, handle->row);
  } else {
    bool keeps_others_waiting = w->hold.bytes || w->priority != PH_BACKGROUND;
    enqueue(h, w, keeps_others_waiting ? &all->due : &all->unhurried);
    if (!all->unhurried_at) all->unhurried_at = ph_due(h->env, UNHURRIED_MS);
    handle->written++;
    handle->since = w->own->since;
    handle->has_state = ph__has_state(w->own);
    handle->wake_at = w->own->wake_at;
    renew_now(h, w);
    ph__handle_enter(handle, PH_HANDLE_OPEN);
  }
}

/* How many bytes are the same in both, from the first ones on, or (step -1) up to the last ones? */
static size_t common(const uint8_t *a, const uint8_t *b, size_t most, ptrdiff_t step) {
  size_t n = 0;
  for (size_t run = 64; run > 0; run /= 8)
    while (n + run <= most) {
      ptrdiff_t at = step > 0 ? (ptrdiff_t)n : -(ptrdiff_t)(n + run);
      if (memcmp(a + at, b + at, run) != 0) break;
      n += run;
    }
  return n;
}

bool ph__narrow_patch(const ph_bytes *old, ph_key state, size_t *head, size_t *tail) {
  const uint8_t *p = state.p;
  size_t most = state.n < old->len ? state.n : old->len, first = common(old->data, p, most, 1);
  if (first == state.n && state.n == old->len) return false;
  size_t last = common(old->data + old->len, p + state.n, most - first, -1);
  if (first < *head) *head = first;
  if (last < *tail) *tail = last;
  return true;
}

/* The lineage with a fork's, and with a change under this epoch. */
static int extend_lineage(const ph_writer *w, const ph_bytes *fork, ph_bytes **out) {
  ph_lineage l;
  ph__lineage_of(w->own->lineage, &l);
  ph__lineage_merge(&l, fork);
  ph__lineage_add_change(&l, w->own->epoch);
  return ph__lineage_pack(w->handle->hub->env, &l, out);
}

static void set_lineage(ph_hub *h, ph_writer *w, ph_bytes *lineage) {
  ph_bytes_unref(h->env, w->own->lineage);
  w->own->lineage = lineage;
  w->in_lineage = w->sends_lineage = true;
  ph__copy_changed(h, w->own);
}

/* Changes of records wait for the next patch, unless all records would be less to send. */
static void keep_changes(ph_writer *w, ph_key changes) {
  if (w->sends_whole || !w->epoch.second) return;
  bool is_long = ph_buf_size(&w->changes) + changes.n > w->own->records.bytes + CHANGES_LEAST;
  if (is_long || ph_buf_append(&w->changes, changes.p, changes.n)) w->sends_whole = true;
}

/* 1: the value has changed; 0: it has not; or an error. A sleep mark is no change for the lineage,
 * or a child that only falls asleep during a partition would fork. */
static int apply(ph_hub *h, ph_writer *w, const ph_write *x) {
  ph_copy *own = w->own;
  if (x->wake_at) return ph__copy_mark(h, own, x->wake_at);
  int err = x->changes.n ? ph__copy_load(h, own) : ph__copy_load_state(h, own);
  if (err) return err;
  bool had_state = own->state != NULL;
  bool differs = !had_state || ph__narrow_patch(own->state, x->state, &w->head, &w->tail);
  if (!differs && x->changes.n == 0) return 0;
  ph_bytes *lineage = NULL;
  bool marks = !w->in_lineage && !x->restores && ph__roster_size(h) == 0;
  if (marks && extend_lineage(w, NULL, &lineage)) return PH_ENOMEM;
  int changed = ph__copy_update(h, own, differs ? x->state : (ph_key){0}, x->changes);
  if (changed <= 0) {
    ph_bytes_unref(h->env, lineage);
    return changed;
  }
  if (marks) set_lineage(h, w, lineage);
  if (!x->restores) own->may_be_fork = h->durable.peers.may_be_split && ph__roster_size(h) == 0;
  if (!PH_BROKEN(MARK)) (void)ph__copy_mark(h, own, 0);
  if (!had_state) w->sends_whole = true;
  if (x->changes.n) keep_changes(w, x->changes);
  if (w->feeds && x->changes.n) ph__feeds_add(h, w, x->changes);
  return 1;
}

static bool fence_holds(const ph_hub *h, const ph_writer *w) {
  if (w->step != PH_WRITER_WRITES || w->unstored || is_outbid(w)) return false;
  if (ph__roster_size(h) == 0 || PH_BROKEN(READ_CHECK)) return true;
  const ph_fact *f = w->reg->row->facts;
  return f && !f->next && ph__holds_leases(h);
}

/* ---- The backend */

static int open_handle(ph_handle *handle) {
  ph_hub *h = handle->hub;
  ph_reg *reg = ph__register_get(h, (ph_key){handle->row->id, handle->row->id_len});
  ph_writer *w = reg ? ph_zalloc(h->env, sizeof *w) : NULL;
  if (!w) return PH_ENOMEM;
  PH_ASSERT(!reg->writer);
  w->handle = handle;
  w->reg = reg;
  w->head = w->tail = SIZE_MAX;
  ph_buf_init(&w->changes, h->env);
  ph_list_init(&w->due);
  ph_list_init(&w->lag.list);
  ph_list_push(&h->durable.writers.all, &w->all);
  w->round = h->durable.writers.round;
  h->durable.writers.claiming++;
  handle->impl = reg->writer = w;
  if (!h->durable.cluster.id) h->durable.changed = true;
  ph__writer_wake(h, w);
  return 0;
}

/* The end of the start has been announced by now, so no node learns of the tombstone alone. */
static void close_handle(ph_handle *handle) {
  ph_hub *h = handle->hub;
  ph_writer *w = handle->impl;
  bool deleted = handle->state == PH_HANDLE_DELETED && !handle->error && ph__roster_size(h) > 0;
  if (w->step != PH_WRITER_DONE) stop(h, w);
  if (deleted && h->life.stage != PH_ENDS)
    (void)retire(h, w, PH_CLAIM_COMMITTED | PH_CLAIM_DELETED);
  ph__forks_free(h, w->forks);
  ph_bytes_unref(h->env, w->offered);
  ph_buf_deinit(&w->changes);
  ph_list_remove(&w->all);
  w->reg->writer = NULL;
  ph__row_dirty(h, handle->row);
  ph_free(h->env, w);
}

static int load_value(ph_handle *handle, bool with_records) {
  ph_copy *own = ((const ph_writer *)handle->impl)->own;
  return with_records ? ph__copy_load(handle->hub, own) : ph__copy_load_state(handle->hub, own);
}

static ph_bytes *read_value(ph_handle *handle) {
  return ph__copy_read(handle->hub, ((const ph_writer *)handle->impl)->own);
}

static const ph_keyed *records_of(ph_handle *handle) {
  return &((const ph_writer *)handle->impl)->own->records;
}

static bool has_work(const ph_handle *handle) {
  return handle->state == PH_HANDLE_OPENING || !ph__handle_is_committed(handle);
}

static void hurry(ph_handle *handle) {
  ph_writer *w = handle->impl;
  if (handle->dormant && has_work(handle)) ph__pacing_promote(handle->hub, w, PH_AWAITED);
  bool may_stop_waiting = handle->blocked && w->step == PH_WRITER_CLAIMS && !w->own;
  if (w->unhurried || w->deferred || w->awaits_room || may_stop_waiting ||
      (!w->sent && ph_list_empty(&w->due) && w->step == PH_WRITER_WRITES))
    ph__writer_wake(handle->hub, w);
}

static int write_value(ph_handle *handle, const ph_write *x) {
  ph_hub *h = handle->hub;
  ph_writer *w = handle->impl;
  /* What an instance begins with can share the commit of its first message. Whoever waits for that
   * state calls `hurry`. */
  bool can_wait = w->unhurried && x && (x->restores || !handle->has_state);
  int changed = x ? apply(h, w, x) : 0;
  if (changed < 0) return changed;
  bool is_unsent = handle->written > (w->sent ? w->sent : handle->committed);
  if (changed)
    note_change(w);
  else if (is_unsent || fence_holds(h, w))
    return 0;
  else
    handle->written++;
  if (!can_wait) hurry(handle);
  return 0;
}

static void remove_value(ph_handle *handle) {
  ph_writer *w = handle->impl;
  if (w->own && !ph__is_import(w->own))
    make_tombstone(handle->hub, w);
  else
    handle->written++;
  ph__writer_wake(handle->hub, w);
}

static void refresh(ph_handle *handle) {
  ph_writer *w = handle->impl;
  handle->written++;
  ph__writer_enter(handle->hub, w, PH_WRITER_WAITS);
  ph__writer_wake(handle->hub, w);
}

static bool is_offered(const ph_writer *w, const ph_unmerged *fork) {
  ph_key a = key_of(fork->lineage), b = key_of(w->offered);
  return ph_same(a.p ? a.p : "", a.n, b.p ? b.p : "", b.n);
}

/* A fork stays in the list until it is merged, also if its instance fails over it. A claim may have
 * made the list anew since the fork was offered. */
static void merged(ph_handle *handle, bool dropped) {
  ph_hub *h = handle->hub;
  ph_writer *w = handle->impl;
  ph_unmerged **at = &w->forks;
  ph_bytes *lineage;
  while (*at && !is_offered(w, *at)) at = &(*at)->next;
  ph_unmerged *fork = *at;
  if (extend_lineage(w, w->offered, &lineage)) {
    ph__writer_end(h, w, PH_HANDLE_FENCED);
    return;
  }
  if (dropped && fork && fork->state)
    ph__report_dropped(h, handle->row, fork->state, "both sides of a partition have changed it");
  set_lineage(h, w, lineage);
  if (fork) *at = fork->next;
  if (fork) fork->next = NULL;
  ph__forks_free(h, fork);
  note_change(w);
  hurry(handle);
}

static bool next_fork(ph_handle *handle, ph_fork *out) {
  ph_writer *w = handle->impl;
  while (w->step == PH_WRITER_WRITES && w->forks) {
    ph_bytes_unref(handle->hub->env, w->offered);
    w->offered = ph_bytes_ref(w->forks->lineage);
    *out = (ph_fork){.state = w->forks->state};
    if (out->state) return true;
    merged(handle, false);
  }
  return false;
}

const ph_backend ph__register_backend = {.open = open_handle,
                                         .close = close_handle,
                                         .load = load_value,
                                         .read = read_value,
                                         .records = records_of,
                                         .write = write_value,
                                         .hurry = hurry,
                                         .remove = remove_value,
                                         .refresh = refresh,
                                         .fork = next_fork,
                                         .merged = merged};

/* ---- Answers */

static ph_writer *writer_of(ph_hub *h, const ph_peer *from, ph_key id, uint64_t counter) {
  const ph_reg *reg = from ? ph__register_find(h, id) : NULL;
  ph_writer *w = reg ? reg->writer : NULL;
  bool is_active = w && (w->step == PH_WRITER_CLAIMS || w->step == PH_WRITER_WRITES);
  return is_active && w->epoch.counter == counter ? w : NULL;
}

int ph__on_refuse(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  uint64_t counter, highest;
  if (ph_r_uint(&in->r, &counter) || ph__r_counter(h, &in->r, &highest)) return PH_EMALFORMED;
  ph_writer *w = writer_of(h, from, id, counter);
  /* Once the claim is decided, only the pair's fence counts. */
  if (!w || (w->step == PH_WRITER_WRITES && from->status.id != w->epoch.second)) return 0;
  w->outbid = true;
  ph__writer_wake(h, w);
  return 0;
}

int ph__on_wrote(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  uint64_t counter, number;
  int disk;
  if (ph_r_uint(&in->r, &counter) || ph_r_uint(&in->r, &number) || ph__r_disk(&in->r, &disk))
    return PH_EMALFORMED;
  ph_writer *w = writer_of(h, from, id, counter);
  if (!w || !w->awaits_second || w->sent != number || from->status.id != w->epoch.second ||
      from->run != w->second_run)
    return 0;
  if (disk < 0) from->status.flags |= PH_IS_LAZY | PH_IS_FAILING; /* its status will say so */
  ph__lag_confirm(from, w->lag.sent);
  w->awaits_second = false;
  w->second_disk = (int16_t)(w->sync == PH_SYNC_NONE ? 0 : disk);
  check_commit(h, w);
  return 0;
}

int ph__on_forked(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  uint64_t counter;
  if (ph_r_uint(&in->r, &counter)) return PH_EMALFORMED;
  ph_writer *w = writer_of(h, from, id, counter);
  if (!w) return 0;
  w->refreshes = true;
  ph__writer_wake(h, w);
  return 0;
}
