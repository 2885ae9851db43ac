/* The entry points that concern several layers, or both backends. */
#include "hub/host/verify.h"
#include "hub/internal.h"

static uint64_t earlier(uint64_t a, uint64_t b) {
  return a < b ? a : b;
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

void ph__durable_receive(ph_hub *h) {
  if (h->session) ph__session_receive(h);
}

uint64_t ph__durable_run(ph_hub *h) {
  uint64_t next = h->session ? ph__poll_run(h) : PH_NEVER;
  next = earlier(next, ph__membership_run(h));
  next = earlier(next, ph__pause_run(h));
  next = earlier(next, ph__feeds_run(h));
  next = earlier(next, ph__writers_run(h));
  ph__shipments_run(h);
  next = earlier(next, ph__caches_run(h));
  next = earlier(next, ph__scheduler_run(h));
  ph__deliveries_run(h, ph__is_claiming);
  next = earlier(next, ph__inventories_run(h));
  ph__erasures_run(h);
  next = earlier(next, ph__lag_run(h));
  next = earlier(next, ph__membership_poll_at(h));
  next = earlier(next, ph__unattended_run(h));
  next = earlier(next, ph__catch_up_run(h));
  next = earlier(next, ph__session_run(h));
  next = earlier(next, ph__blockage_run(h));
  return earlier(next, ph__reports_run(h));
}

void ph__durable_view(ph_hub *h) {
  if (h->view.agreed && h->session) ph__session_view_agreed(h);
  ph__membership_view(h);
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
  if (ph__writers_recover(h)) return true;
  return ph__is_behind(h) || d->round.step != PH_PAXOS_IDLE || ph__session_recovers(h);
}

void ph__durable_use_nodes(ph_hub *h) {
  ph_nodeent **nodes = h->sys->nodes;
  ph__deliveries_use_nodes(h);
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    for (const ph_claim *c = reg->claims; c; c = c->next) nodes[c->num.node]->used = true;
    for (const ph_copy *c = reg->copies; c; c = c->next) nodes[c->num.node]->used = true;
    if (reg->writer) ph__writer_use_nodes(h, reg->writer);
  }
}

bool ph__durable_leaves(ph_hub *h) {
  return !h->session || ph__session_leaves(h);
}

/* ---- Beginning and end */

void ph__durable_init(ph_hub *h) {
  h->directory = h->cfg.database ? &ph__database_directory : &ph__registry_directory;
  ph__scheduler_init(h);
  ph__peers_init(h);
  ph__roster_init(h);
  ph__store_init(h, &ph__paxos_events);
  ph__ship_init(h);
  ph__paxos_init(h);
  ph__membership_init(h);
}

int ph__durable_begin(ph_hub *h) {
  /* A hub without a storage has no id that must outlive it, so its seed will do. */
  uint64_t id = h->cfg.store ? h->self.footing.storage : (ph_hash64(h->seed) & ~UINT64_C(1)) | 2;
  if (PH_BROKEN(IDENTITY)) id = ph_ring_hash(h->self.node->name, h->self.node->name_len) << 1;
  int err = ph__identity_new(h, id);
  return err ? err : ph__session_begin(h);
}

void ph__durable_end(ph_hub *h) {
  ph__session_end(h);
  ph__membership_end(h);
  ph__paxos_end(h);
  ph__inventories_end(h);
  ph__store_end(h);
  ph__peers_end(h);
  ph__scheduler_end(h);
}

void ph_hub_accept_losses(ph_hub *h) {
  if (h->session) ph__audit_accept_losses(h);
  ph__losses_accept(h);
}
