/* With a storage, the state of a sleeping child leaves memory on both nodes of its pair, and so
 * does its bulk: its keys and rows.
 *
 * A copy is evicted only while the storage has its records as they are. Whatever needs the state or
 * the bulk reads it back synchronously, and marks the row dirty, so that it is evicted again. The
 * records may be written again meanwhile, but with the same contents, since a change needs them in
 * memory. The copy keeps a digest of its bulk, so a missing record is never taken for an absent
 * one.
 *
 * An actor's fields stay if they are small, so that a find need not read every sleeper back.
 */
#include "hub/internal.h"

enum { KEPT_FIELDS_MOST = 512 }; /* bytes */

/* ---- Loading */

int ph__copy_load_state(ph_hub *h, ph_copy *c) {
  if (!c->is_evicted) return 0;
  int err = ph__stored_state(h, c, &c->state);
  if (err) ph__report_unreadable(h, c->reg->row, err);
  if (err == PH_EDAMAGED) ph__copy_state_damaged(h, c);
  if (err) return err;
  c->is_evicted = false;
  ph__row_dirty(h, c->reg->row);
  return 0;
}

static void clear_irreparable(ph_hub *h, ph_copy *c) {
  if (!ph__is_irreparable(c)) return;
  ph__copy_set_health(c, ph__is_condemned(c) ? PH_COPY_TO_DROP : PH_COPY_INTACT);
  h->storage.verifier.due = 0; /* it counts such copies for the operator */
  ph__kick(h);
}

int ph__copy_load_bulk(ph_hub *h, ph_copy *c) {
  if (!c->evicted.bytes) return 0;
  ph_keyed bulk = {.seed = c->records.seed};
  int err = ph__stored_bulk(h, c, &bulk);
  if (!err) ph__bulk_move(&bulk, &c->records, c->evicted.bytes);
  ph__release_records(h, &bulk);
  if (err) ph__report_unreadable(h, c->reg->row, err);
  if (err == PH_EDAMAGED) ph__copy_bulk_damaged(h, c);
  if (err) return err;
  c->evicted = (ph_bulk){0};
  c->keeps_summary = false;
  clear_irreparable(h, c);
  /* The write under way may fail to carry the records over, and no digest would show that now. */
  if (h->storage.writing && h->storage.anew) {
    ph__copy_changed(h, c);
    ph__copy_records_changed(h, c);
  }
  ph__row_dirty(h, c->reg->row);
  return 0;
}

int ph__copy_load(ph_hub *h, ph_copy *c) {
  int err = ph__copy_load_state(h, c);
  return err ? err : ph__copy_load_bulk(h, c);
}

/* ---- Deleting */

bool ph__copy_discard_records(ph_hub *h, ph_copy *c) {
  bool knows_names = !c->evicted.bytes && !c->is_loose;
  bool has_segments = ph__section_count(&c->records, PH_SECTION_SEGMENTS) > 0;
  bool needs_erasure =
      !knows_names || has_segments || !ph__budget_is_negligible(h, c->records.bytes);
  if (needs_erasure)
    ph__erase_records(h, ph__register_id(c->reg), c->records.seed);
  else
    ph__copy_records_changed(h, c);
  if (ph__is_irreparable(c)) ph__unstored_all(h); /* the store cannot erase what it cannot read */
  ph__release_records(h, &c->records);
  c->evicted = (ph_bulk){0};
  c->keeps_summary = false;
  c->is_loose = false;
  clear_irreparable(h, c);
  return needs_erasure;
}

/* ---- Evicting */

static bool may_evict(const ph_hub *h, const ph_copy *c) {
  const ph_store *store = h->cfg.store;
  return store && store->get && (c->wake_at || store->is_snapshot);
}

bool ph__has_bulk_in_memory(const ph_copy *c) {
  return ph__keyed_count(&c->records) > ph__count_without_bulk(&c->records);
}

void ph__copy_evict_bulk(ph_hub *h, ph_copy *c) {
  if (!may_evict(h, c) || !ph__has_bulk_in_memory(c)) return;
  ph__note(h, "a sleeper's keys and rows leave memory", c->reg->row);
  ph_keyed bulk = {.seed = c->records.seed};
  c->evicted = ph__bulk_of(&c->records);
  ph__bulk_move(&c->records, &bulk, c->evicted.bytes);
  ph__release_records(h, &bulk);
}

/* Without memory for them, the next find loads the state. */
static void keep_small_fields(ph_hub *h, ph_copy *c) {
  if (c->has_fields || !c->spec || !ph__is_actor(c->spec)) return;
  if (ph__copy_cache_fields(h, c)) return;
  if (c->fields && c->fields->len > KEPT_FIELDS_MOST) ph__copy_forget_fields(h, c);
}

void ph__copy_evict_state(ph_hub *h, ph_copy *c) {
  if (!may_evict(h, c) || !c->state) return;
  bool is_snapshot = h->cfg.store->is_snapshot; /* A backup needs each state, and no fields. */
  if (is_snapshot && c->state->len <= KEPT_FIELDS_MOST) return;
  ph__note(h, "a sleeper's state leaves memory", c->reg->row);
  if (!is_snapshot) keep_small_fields(h, c);
  c->state_len = (uint32_t)c->state->len;
  c->state_hash = ph__state_hash(c->state);
  ph_bytes_unref(h->env, c->state);
  c->state = NULL;
  c->is_evicted = true;
}

bool ph__is_record_stored(const ph_hub *h, ph_key key) {
  const ph_unstored *unstored = &h->registry.unstored;
  if (!unstored->noted || unstored->all || ph__record_keys_have(h, &unstored->keys, key))
    return PH_BROKEN(EVICT);
  return !h->storage.writing ||
         !(h->storage.anew || ph__record_keys_have(h, &h->storage.keys, key));
}
