/* The beginning and end of the store, and its invariants. */
#include "hub/internal.h"

void ph__store_init(ph_hub *h, const ph_register_events *events) {
  ph_registers *table = &h->durable.registers;
  h->durable.events = events;
  for (int i = PH_UNATTENDED; i <= PH_PURGING; i++) ph_list_init(&table->lists[i]);
  ph_index_init(&table->tallies, h->env);
  ph_buf_init(&table->scratch, h->env);
  ph_list_init(&h->durable.staging.sweeps);
  ph_index_init(&h->durable.staging.by_seed, h->env);
  ph_list_init(&h->durable.staging.garbage);
  ph_list_init(&h->durable.staging.job.list);
  ph_list_init(&h->durable.reports.discarded);
  ph_index_init(&h->durable.reports.by_serial, h->env);
  ph__erasures_init(h);
  ph__caches_init(h);
}

void ph__store_clear(ph_hub *h) {
  for (ph_reg *reg = ph__register_next(h, NULL), *next; reg; reg = next) {
    next = ph__register_next(h, reg);
    ph__register_clear(h, reg);
    ph__row_dirty(h, reg->row);
    ph__register_release(h, reg);
  }
}

void ph__store_end(ph_hub *h) {
  ph__format_1_end(h);
  ph__store_clear(h);
  ph__reports_end(h);
  ph__caches_forget(h);
  ph__sweeps_end(h);
  ph_index_deinit(&h->durable.staging.by_seed);
  ph__erasures_end(h);
  ph__fence_end(&h->durable.damage.announced);
  ph__batch_free(h, h->durable.registers.stored_rows);
  ph_index_deinit(&h->durable.registers.tallies);
  ph_buf_deinit(&h->durable.registers.scratch);
}

void ph__register_check(const ph_reg *reg) {
  PH_VERIFY(ph_list_empty(&reg->list) == (reg->listed == PH_UNLISTED));
  for (const ph_claim *c = reg->claims; c && c->next; c = c->next)
    PH_VERIFY(ph__epoch_compare(c->epoch, c->next->epoch) > 0);
  for (const ph_copy *c = reg->copies; c; c = c->next) {
    PH_VERIFY(c->reg == reg && !c->is_loose && !c->delta);
    PH_VERIFY(!c->is_evicted || !c->state);
    PH_VERIFY(ph__is_import(c) || ph__claim_find(reg, c->epoch));
  }
}

void ph__store_check(const ph_hub *h) {
  size_t claims = 0, imports = 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    ph__register_check(reg);
    for (const ph_claim *c = reg->claims; c; c = c->next) claims++;
    for (const ph_copy *c = reg->copies; c; c = c->next) imports += ph__is_import(c);
  }
  PH_VERIFY(claims == h->durable.registers.claims);
  PH_VERIFY(imports == h->durable.registers.imports);
}
