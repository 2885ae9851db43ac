/* The entry points of durable.h, but for those about members and the storage. */
#include "hub/durable/ahead.h"
#include "hub/internal.h"

enum {
  POLL_MS = 250, /* while a claim, a round or a transfer is under way */
  AGE_MS = 1000,
  UNATTENDED_AGE = 2,
  LEAVE_PATIENCE_MS = 3000, /* for the next replica to move away from a leaver */
  LEAVE_STALLED_MS = 500,   /* the same while a member is stalled, which may be what it waits for */
  LEAVE_FEED_MS = 30000,    /* more for a feed, which may be queued, and then time out */
  LEAVE_COPY_BYTES = 1000,  /* in a ms: records take no longer than that to reach another disk */
  LEAVE_COUNT_FEW = 1024,   /* registers that can be counted without a noticeable pause */
  LEAVE_COUNT_NS = 4000     /* a register: counting takes a small part of a leaver's time */
};

static uint64_t earlier(uint64_t a, uint64_t b) {
  return a < b ? a : b;
}

/* ---- Handles */

void ph__handle_enter(ph_handle *handle, ph_handle_state state) {
  enum { ENDS = 1 << PH_HANDLE_FENCED | 1 << PH_HANDLE_DELETED };
  static const uint8_t permitted[PH_HANDLE_STATES] = {
      [PH_HANDLE_OPENING] = 1 << PH_HANDLE_OPEN | 1 << PH_HANDLE_SUPERSEDED | ENDS,
      [PH_HANDLE_OPEN] = ENDS};
  PH_ASSERT(permitted[handle->state] >> state & 1);
  handle->state = (uint8_t)state;
  ph__row_dirty(handle->hub, handle->row);
  handle->changed(handle);
}

void ph__handle_block(ph_handle *handle, bool blocked) {
  if (handle->blocked == blocked) return;
  handle->blocked = blocked;
  ph__row_dirty(handle->hub, handle->row);
}

int ph__handle_open(ph_handle *handle) {
  PH_ASSERT(handle->state == PH_HANDLE_CLOSED);
  handle->backend = handle->hub->session ? &ph__database_backend : &ph__register_backend;
  handle->written = handle->committed = handle->wake_at = 0;
  handle->error = 0;
  handle->blocked = handle->has_state = handle->removes = handle->is_stopped = false;
  handle->state = PH_HANDLE_OPENING;
  int err = handle->backend->open(handle);
  if (err) handle->state = PH_HANDLE_CLOSED;
  return err;
}

void ph__handle_close(ph_handle *handle) {
  if (handle->state == PH_HANDLE_CLOSED) return;
  handle->backend->close(handle);
  handle->state = PH_HANDLE_CLOSED;
  handle->blocked = handle->has_state = false;
}

void ph__handle_remove(ph_handle *handle, uint64_t cause) {
  if (handle->removes || handle->state == PH_HANDLE_CLOSED || handle->state > PH_HANDLE_OPEN)
    return;
  handle->removes = true;
  handle->dormant = false;
  handle->cause = cause;
  handle->backend->remove(handle);
}

void ph__handle_origin(const ph_handle *handle, ph_spec **spec, ph_bytes **meta) {
  const ph_copy *own = ((const ph_writer *)handle->impl)->own;
  PH_ASSERT(handle->backend == &ph__register_backend);
  *spec = own->spec;
  *meta = own->meta;
}

/* ---- Rows */

bool ph__has_claims(const ph_row *r) {
  const ph_reg *reg = r->reg;
  if (reg && reg->claims) return !(reg->claims->flags & PH_CLAIM_DELETED);
  return reg && reg->copies;
}

bool ph__is_claimed_for(const ph_row *r, ph_number num) {
  const ph_claim *c = r->reg ? ph__highest_committed(r->reg) : NULL;
  return c && ph_number_eq(c->num, num);
}

bool ph__has_copy(const ph_row *r) {
  const ph_copy *c = r->reg ? r->reg->copies : NULL;
  while (c && !ph__has_state(c)) c = c->next;
  return c != NULL;
}

bool ph__has_register(const ph_hub *h, const ph_row *r) {
  if (h->placement.copies > 1) return false;
  if (h->session) return true;
  bool saves = ph__has_claims(r) || (r->reg && r->reg->writer) || r->format_1;
  for (const ph_intent *in = r->live; in; in = in->next) saves |= in->spec->durable;
  return saves;
}

bool ph__is_unattended(const ph_row *r) {
  return r->reg && r->reg->listed == PH_UNATTENDED && r->reg->age >= UNATTENDED_AGE;
}

bool ph__claimed_start(const ph_row *r, ph_number *num) {
  if (!ph__has_claims(r)) return false;
  *num = r->reg->claims ? r->reg->claims->num : r->reg->copies->num;
  return true;
}

void ph__attended(ph_hub *h, ph_row *r) {
  ph__register_list(h, r->reg, PH_UNLISTED);
}

static bool stays(const ph_hub *h, uint64_t id) {
  const ph_peer *p = ph__peer(h, id);
  if (!p || p->dead || !p->member || p->member->leaving) return false;
  return !ph__drained(p->member) || !ph__has_undrained_pair(h);
}

bool ph__is_replicated(const ph_hub *h, const ph_row *r) {
  const ph_claim *c = r->reg->claims;
  if (!c || !(c->flags & PH_CLAIM_COMMITTED) || !stays(h, c->epoch.owner)) return false;
  if (ph__is_pair_in_one_zone(h, &c->epoch) && ph__has_two_fit_zones(h)) return false;
  return c->epoch.second ? stays(h, c->epoch.second) : !ph__others_stay(h);
}

static ph_register_list list_for(const ph_hub *h, const ph_reg *reg) {
  const ph_row *r = reg->row;
  if (reg->claims && !ph__has_claims(r) && ph__roster_size(h))
    return reg->listed == PH_PURGING ? PH_PURGING : PH_TOMBSTONES;
  return !r->facts && (reg->claims || reg->copies) ? PH_UNATTENDED : PH_UNLISTED;
}

void ph__durable_look(ph_hub *h, ph_row *r) {
  ph_reg *reg = r->reg;
  if (!reg) return;
  if (ph__is_known_ruined(r)) reg->was_ruined = true;
  ph__copies_drop_damaged(h, reg);
  ph__copies_tidy(h, reg);
  ph__copies_evict(h, reg);
  ph__cache_look(h, r);
  ph__due_timers_look(h, reg);
  ph_writer *w = reg->writer;
  if (w && w->absorbed.counter && ph__is_ended(h, w->absorbed)) w->absorbed = (ph_number){0};
  bool is_settled = w && w->step == PH_WRITER_WRITES && reg->claims && !reg->claims->next &&
                    !w->refreshes && ph__epoch_compare(reg->claims->epoch, w->epoch) == 0;
  if (w && !is_settled && !w->unhurried && !w->deferred) ph__writer_wake(h, w);
  ph__register_list(h, reg, list_for(h, reg));
  ph__register_release(h, reg);
}

int ph__on_register(ph_hub *h, ph_member *m, ph_rows *in) {
  static ph_on_register_row *const handlers[] = {[PH_R_CLAIM] = ph__on_claim,
                                                 [PH_R_GRANT] = ph__on_grant,
                                                 [PH_R_REFUSE] = ph__on_refuse,
                                                 [PH_R_WRITE] = ph__on_write,
                                                 [PH_R_PATCH] = ph__on_patch,
                                                 [PH_R_WROTE] = ph__on_wrote,
                                                 [PH_R_RETIRE] = ph__on_retire,
                                                 [PH_R_FORKED] = ph__on_forked,
                                                 [PH_R_TABLE] = ph__on_table_row,
                                                 [PH_R_BARRIER] = ph__on_barrier,
                                                 [PH_R_STORED] = ph__on_stored,
                                                 [PH_R_PURGE] = ph__on_purge,
                                                 [PH_R_PIECE] = ph__on_piece,
                                                 [PH_R_TAKEN] = ph__on_taken,
                                                 [PH_R_RENEW] = ph__on_renew,
                                                 [PH_R_SIZE] = ph__on_size,
                                                 [PH_R_INVENTORY] = ph__on_inventory,
                                                 [PH_R_FEED] = ph__on_feed,
                                                 [PH_R_FED] = ph__on_fed};
  const size_t kinds = sizeof handlers / sizeof *handlers;
  uint64_t kind;
  const char *id;
  size_t n;
  if (ph_r_uint(&in->r, &kind) || kind < PH_R_CLAIM || kind >= kinds || ph__r_id(in, &id, &n))
    return PH_EMALFORMED;
  return handlers[kind](h, ph__peer_of(h, m), (ph_key){id, n}, in);
}

/* ---- Turns */

static uint64_t age_unattended(ph_hub *h) {
  ph_durable *d = &h->durable;
  const ph_list *all = &d->registers.lists[PH_UNATTENDED];
  bool may_start =
      h->view.agreed && !h->view.meeting && !ph__partitioned(&h->self) && ph__is_free(h);
  if (ph_list_empty(all) || !may_start) {
    d->age_at = 0;
    return PH_NEVER;
  }
  if (d->age_at && ph_now(h->env) < d->age_at) return d->age_at;
  PH_EACH(ph_reg, reg, all, list) {
    reg->age += d->age_at && reg->age < UNATTENDED_AGE;
    if (reg->age == UNATTENDED_AGE && !reg->writer) ph__row_dirty(h, reg->row);
  }
  return d->age_at = ph_due(h->env, AGE_MS);
}

static bool is_under_way(const ph_hub *h) {
  const ph_durable *d = &h->durable;
  return d->writers.claiming || d->transfer.source || d->roster.promised.counter ||
         d->roster.dead_since || d->cluster.wanted_at || d->cluster.grows_at ||
         d->cluster.choose_at || (d->cluster.id && !d->roster.number) ||
         h->members.observed.greet_at || d->cluster.restore.step == PH_RESTORE_PENDING ||
         d->damage.former_id;
}

/* Claims ask again by themselves when their time has come. */
static void poll(ph_hub *h) {
  ph_durable *d = &h->durable;
  uint64_t now = ph_now(h->env);
  d->poll_at = 0;
  d->changed = true;
  PH_EACH(const ph_candidacy, a, &d->writers.attempts, list)
    if (now >= a->ask_at) ph__writer_wake(h, a->writer);
}

void ph__durable_receive(ph_hub *h) {
  if (h->session) ph__session_receive(h);
}

uint64_t ph__durable_run(ph_hub *h) {
  ph_durable *d = &h->durable;
  uint64_t next = h->session ? ph__poll_run(h) : PH_NEVER;
  if (d->poll_at && ph_now(h->env) >= d->poll_at) poll(h);
  next = earlier(next, ph__purge_look(h));
  if (d->changed) {
    d->changed = false;
    if (d->damage.former_id) ph__former_id_look(h);
    ph__founding_look(h);
    ph__status_announce(h); /* peers answer only a member of their cluster */
    ph__roster_look(h);
    ph__transfer_look(h);
  }
  ph__status_announce(h);
  next = earlier(next, ph__pause_run(h));
  next = earlier(next, ph__feeds_run(h)); /* before sleepers take the budget */
  next = earlier(next, ph__writers_run(h));
  ph__shipments_run(h);
  ph__sweeps_run(h);
  ph__deliveries_run(h);
  next = earlier(next, ph__caches_run(h));
  next = earlier(next, ph__inventories_run(h));
  ph__erasures_run(h);
  next = earlier(next, ph__lag_run(h));
  if (!d->poll_at && is_under_way(h)) d->poll_at = ph_due(h->env, POLL_MS);
  next = earlier(next, d->poll_at ? d->poll_at : PH_NEVER);
  next = earlier(next, age_unattended(h));
  next = earlier(next, ph__catch_up_run(h));
  next = earlier(next, ph__session_run(h));
  next = earlier(next, ph__budget_end_turn(h));
  return earlier(next, ph__reports_run(h));
}

/* The end of a start may be learnt without the child's id, and then marks no row. */
static void look_at_unattended(ph_hub *h) {
  PH_EACH(const ph_reg, reg, &h->durable.registers.lists[PH_UNATTENDED], list)
    ph__row_dirty(h, reg->row);
}

/* A message may have been lost without a greeting to follow: tables are compared now and then. */
void ph__durable_tick(ph_hub *h) {
  ph_peers *all = &h->durable.peers;
  look_at_unattended(h);
  if (!h->durable.roster.number || h->self.leaving) return;
  ph__peers_sweep(h);
  uint32_t slot = (uint32_t)(ph_random64(h->env) % all->slots);
  PH_EACH(ph_peer, p, &all->all, all) {
    if (p->slot != slot || p == all->self) continue;
    p->pull_due = true;
    p->status.digest = ~h->durable.registers.top; /* the last one that it has sent is old */
  }
  ph__membership_changed(h);
}

/* An import is kept while a node of the child's pair is absent. */
static void look_at_imports(ph_hub *h) {
  if (!h->durable.registers.imports) return;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    for (const ph_copy *c = reg->copies; c; c = c->next)
      if (ph__is_import(c)) ph__row_dirty(h, reg->row);
}

void ph__durable_view(ph_hub *h) {
  if (h->view.agreed) look_at_imports(h);
  if (h->view.agreed) look_at_unattended(h);
  if (h->view.agreed && h->session) h->session->watch.survey_at = 0;
  ph__membership_changed(h);
}

void ph__durable_ended(ph_hub *h, const ph_member *m) {
  if (h->session) ph__session_ended(h, m);
}

int ph__durable_error(const ph_hub *h) {
  return h->session ? ph__session_error(h) : h->storage.err;
}

bool ph__durable_waits(const ph_hub *h) {
  return h->durable.writers.claiming || h->durable.writers.writing || h->durable.feeds.under_way;
}

bool ph__durable_recovers(const ph_hub *h) {
  const ph_durable *d = &h->durable;
  if (!ph__writers_are_rechecked(h) || d->feeds.under_way) return true;
  PH_EACH(const ph_writer, w, &d->writers.all, all) {
    if (w->deferred || (w->step == PH_WRITER_CLAIMS && !w->handle->blocked)) return true;
    if (w->step == PH_WRITER_WRITES && w->retires && !w->unstored) return true;
  }
  return d->transfer.behind || d->roster.step != PH_PAXOS_IDLE || ph__session_recovers(h);
}

void ph__durable_use_nodes(ph_hub *h) {
  ph_nodeent **nodes = h->sys->nodes;
  ph__deliveries_use_nodes(h);
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    const ph_writer *w = reg->writer;
    for (const ph_claim *c = reg->claims; c; c = c->next) nodes[c->num.node]->used = true;
    for (const ph_copy *c = reg->copies; c; c = c->next) nodes[c->num.node]->used = true;
    for (const ph_copy *c = w && w->attempt ? w->attempt->offers : NULL; c; c = c->next)
      nodes[c->num.node]->used = true;
    if (w) nodes[w->handle->num.node]->used = true;
    if (w && w->absorbed.counter) nodes[w->absorbed.node]->used = true;
  }
}

/* ---- Leaving */

/* A stalled owner chooses another second when it runs again, and nobody waits for that. */
static bool has_stalled_owner(const ph_reg *reg) {
  for (const ph_fact *f = reg->row->facts; f; f = f->next)
    if (ph__left_out(f->owner)) return true;
  return false;
}

/* Without a roster, a transfer of tables may bring a claim back after its copies were retired. */
static bool is_retired(const ph_reg *reg, const ph_claim *c) {
  const ph_claim *floor = ph__highest_committed(reg);
  return floor && ph__epoch_compare(c->epoch, floor->epoch) < 0 && !ph__copy_find(reg, c->epoch);
}

/* The claims that name this node and could do without it. `partner` is the only node that stays,
 * if that one cannot be alone. */
static size_t count_needs(const ph_hub *h, uint64_t partner) {
  uint64_t self = h->durable.peers.self->status.id;
  size_t count = h->durable.registers.imports;
  if (count == 0 && ph__claims_naming(h, self) == 0) return 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    if (ph__is_known_ruined(reg->row)) { /* no other node takes its remains */
      for (const ph_copy *c = reg->copies; c; c = c->next) count -= ph__is_import(c);
      continue;
    }
    for (const ph_claim *c = reg->claims; c && !(c->flags & PH_CLAIM_DELETED); c = c->next) {
      bool names_self = c->epoch.owner == self || c->epoch.second == self;
      bool names_partner = partner && (c->epoch.owner == partner || c->epoch.second == partner);
      count += names_self && !has_stalled_owner(reg) && !is_retired(reg, c) &&
               !(names_partner && c->flags & PH_CLAIM_COMMITTED && !c->next);
    }
  }
  return count;
}

/* What this node is still needed for: replicas, and its vote for a roster without it. */
static size_t needs(ph_hub *h) {
  const ph_peer *stayer = NULL;
  size_t stayers = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (ph__is_responsive(p) && !p->member->leaving && !ph__partitioned(p->member) && !p->dead) {
      stayer = p;
      stayers++;
    }
  ph_buf next;
  ph_buf_init(&next, h->env);
  int err = stayer ? ph__roster_propose(h, &next) : 0;
  bool votes =
      h->durable.peers.self->voter && !ph__ids_have(&next, h->durable.peers.self->status.id);
  bool may_be_alone = ph_buf_size(&next) <= sizeof(uint64_t);
  ph_buf_deinit(&next);
  if (!stayer || err) return err != 0;
  return votes + count_needs(h, stayers == 1 && !may_be_alone ? stayer->status.id : 0);
}

/* A leaver sees no progress while two other nodes copy a child with many records. */
static uint64_t longest_copy_ms(const ph_hub *h) {
  if (ph__partitioned(&h->self)) return 0;
  bool can_be_replaced = ph__has_undrained_pair(h) && !ph__some_sealed(h);
  uint64_t longest = 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    for (const ph_copy *c = reg->copies; c; c = c->next) {
      uint64_t ms = ph__records_size(c) / LEAVE_COPY_BYTES;
      if (can_be_replaced && ph__may_await_feed(h, c)) ms += LEAVE_FEED_MS;
      if (ms > longest) longest = ms;
    }
  return longest;
}

bool ph__durable_handed_over(ph_hub *h) {
  ph_durable *d = &h->durable;
  uint64_t now = ph_now(h->env);
  if (!d->cluster.id || PH_BROKEN(LEAVE)) return true;
  if (now < d->leave_count_at)
    return d->leave_needed == 0; /* only a count shows a lack of progress */
  size_t named = ph__claims_naming(h, d->peers.self->status.id);
  bool is_moving = named > 0 && named != d->leave_named && d->registers.count > LEAVE_COUNT_FEW;
  size_t needed = is_moving ? named : needs(h); /* which looks at every register */
  d->leave_named = named;
  if (needed != d->leave_needed) d->leave_moved_at = now;
  d->leave_needed = needed;
  d->leave_count_at = now + d->registers.count * LEAVE_COUNT_NS;
  uint64_t patience = ph__some_sealed(h) ? LEAVE_STALLED_MS : LEAVE_PATIENCE_MS;
  uint64_t due = d->leave_moved_at + PH_MS(patience);
  return needed == 0 || (now >= due && now >= due + PH_MS(longest_copy_ms(h)));
}

static bool will_move_copy(const ph_hub *h, const ph_reg *reg) {
  const ph_row *r = reg->row;
  if (r->child || has_stalled_owner(reg) || ph__is_known_ruined(r)) return false;
  uint64_t self = h->durable.peers.self->status.id;
  for (const ph_claim *c = reg->claims; c && !(c->flags & PH_CLAIM_DELETED); c = c->next)
    if ((c->epoch.owner == self || c->epoch.second == self) && !is_retired(reg, c)) return true;
  return false;
}

bool ph__durable_is_drained(const ph_hub *h) {
  if (ph__claims_naming(h, h->durable.peers.self->status.id) == 0) return true;
  if (h->placement.copies > 1 || !ph__has_undrained_pair(h)) return true;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    if (will_move_copy(h, reg)) return false;
  return true;
}

void ph__durable_closes(ph_hub *h) {
  h->durable.closed = true;
  ph__cluster_unstored(h);
}

bool ph__durable_leaves(ph_hub *h) {
  return !h->session || ph__session_leaves(h);
}

/* ---- Beginning and end */

void ph__durable_init(ph_hub *h) {
  ph_durable *d = &h->durable;
  h->directory = h->cfg.database ? &ph__database_directory : &ph__registry_directory;
  ph_list *lists[] = {&d->writers.all,
                      &d->writers.attempts,
                      &d->writers.due,
                      &d->writers.unhurried,
                      &d->writers.delayed,
                      &d->writers.deferred,
                      &d->writers.awaiting_room,
                      &d->lags.watched,
                      &d->feeds.queued,
                      &d->feeds.begun,
                      &d->pieces.shipments,
                      &d->pieces.deliveries,
                      &d->pieces.sweeps,
                      &d->pieces.garbage,
                      &d->peers.all,
                      &d->peers.busy,
                      &d->reports.discarded,
                      &d->registers.lists[PH_UNATTENDED],
                      &d->registers.lists[PH_TOMBSTONES],
                      &d->registers.lists[PH_PURGING]};
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) ph_list_init(lists[i]);
  ph__erasures_init(h);
  ph__caches_init(h);
  ph_index_init(&d->peers.by_id, h->env);
  ph_index_init(&d->registers.tallies, h->env);
  ph_index_init(&d->reports.by_serial, h->env);
  ph_buf_init(&d->roster.members, h->env);
  ph_buf_init(&d->roster.value.members, h->env);
  ph_buf_init(&d->roster.proposal.members, h->env);
  ph_buf_init(&d->scratch, h->env);
}

int ph__durable_begin(ph_hub *h) {
  /* A hub without a storage has no id that must outlive it, so its seed will do. */
  uint64_t id = h->cfg.store ? h->self.footing.storage : (ph_hash64(h->seed) & ~UINT64_C(1)) | 2;
  if (PH_BROKEN(IDENTITY)) id = ph_ring_hash(h->self.node->name, h->self.node->name_len) << 1;
  int err = ph__identity_new(h, id);
  return err ? err : ph__session_begin(h);
}

static void drop_registers(ph_hub *h) {
  for (ph_reg *reg = ph__register_next(h, NULL), *next; reg; reg = next) {
    next = ph__register_next(h, reg);
    ph__register_clear(h, reg);
    ph__row_dirty(h, reg->row);
    ph__register_release(h, reg);
  }
}

void ph__durable_reset(ph_hub *h) {
  drop_registers(h);
  ph__import_all(h, PH_COPY_IMPORTED);
  h->durable.cluster = (ph_founding){0};
  if (ph__identity_new(h, 0)) ph__oom(h); /* else the others will say that it is dead */
}

void ph__durable_end(ph_hub *h) {
  ph_durable *d = &h->durable;
  PH_ASSERT(ph_list_empty(&d->writers.all));
  ph__session_end(h);
  ph__format_1_end(h);
  drop_registers(h);
  ph__reports_end(h);
  for (ph_peer *p; (p = PH_FIRST(ph_peer, &d->peers.all, all));) {
    ph__peer_drop(h, p);
  }
  ph__caches_forget(h);
  ph__inventories_end(h);
  ph__sweeps_end(h);
  ph__erasures_end(h);
  ph__fence_end(&d->roster.stored);
  ph__fence_end(&d->repair.stored);
  ph__fence_end(&d->damage.announced);
  ph__fence_end(&d->responses_stored);
  ph__fence_end(&d->transfer_stored);
  ph__batch_free(h, d->stored_rows);
  ph_index_deinit(&d->peers.by_id);
  ph_index_deinit(&d->registers.tallies);
  ph_buf_deinit(&d->roster.members);
  ph_buf_deinit(&d->roster.value.members);
  ph_buf_deinit(&d->roster.proposal.members);
  ph_buf_deinit(&d->scratch);
}
