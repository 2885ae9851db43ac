#include "hub/internal.h"

static ph_key key_of(const ph_keyed_record *x) {
  return (ph_key){x->key, x->key_len};
}

static const ph_keyed_record *next_segment(const ph_copy *c, ph_index_iter *it) {
  return ph__section_next(&c->records, PH_SECTION_SEGMENTS, it);
}

static ph_key stored_key(ph_key id, uint64_t seed, ph_key key, char out[1 + PH_RECORD_NAME]) {
  out[0] = PH_RECORD_SEGMENT;
  return (ph_key){out, 1 + ph__name_keyed(seed, ph_hash(key.p, key.n, seed), id, out + 1)};
}

/* ---- Reading */

static int read_stored(const ph_hub *h, ph_key id, uint64_t seed, ph_key key, ph_key *body) {
  char bytes[1 + PH_RECORD_NAME];
  ph_key stored = stored_key(id, seed, key, bytes);
  for (ph_store *store = h->cfg.store; store; store = store->next) {
    int found = store->get(store, stored, body);
    if (found > 0 && ph_is_body_of(key, *body)) return 0;
    if (found < 0 && found != PH_EDAMAGED) return found;
  }
  return h->cfg.store ? PH_EDAMAGED : PH_ENOTALIVE;
}

static int borrow_body(const ph_hub *h, const ph_copy *c, const ph_keyed_record *x, ph_key *body) {
  *body = ph__bytes_key(ph__segment_body(x));
  if (body->p) return 0;
  return read_stored(h, ph__register_id(c->reg), c->records.seed, key_of(x), body);
}

/* This may change the copy's records, so an iteration over them has to end. */
static int fail(ph_hub *h, ph_copy *c, int err) {
  ph__report_unreadable(h, c->reg->row, err);
  if (err == PH_EDAMAGED) ph__copy_segment_damaged(h, c);
  return err;
}

int ph__segment_read(ph_hub *h, ph_copy *c, ph_key key, ph_bytes **body) {
  const ph_keyed_record *x = ph__keyed_get(&c->records, key);
  ph_key bytes;
  if (!x) return PH_ENOTFOUND;
  int err = borrow_body(h, c, x, &bytes);
  if (err) return fail(h, c, err);
  *body = ph_bytes_new(h->env, bytes.p, bytes.n);
  return *body ? 0 : PH_ENOMEM;
}

int ph__segments_load(ph_hub *h, ph_copy *c, uint64_t after) {
  ph_index_iter it = {0};
  for (const ph_keyed_record *x; (x = next_segment(c, &it));) {
    if (ph__segment_body(x) || ph_segment_name_of(key_of(x)).number <= after) continue;
    ph_bytes *body;
    int err = ph__segment_read(h, c, key_of(x), &body);
    if (err) return err;
    ph__segment_set_body(h->env, &c->records, x, body);
    ph__row_dirty(h, c->reg->row);
  }
  return 0;
}

/* A body that is missing is damage only if a copy or cache still has its stub. */
int ph__segment_recall(ph_hub *h, ph_key id, uint64_t seed, ph_key key, ph_key *body) {
  int err = read_stored(h, id, seed, key, body);
  if (err != PH_EDAMAGED) return err;
  ph_copy *c = ph__copy_by_seed(ph__register_find(h, id), seed);
  if (!c) return ph__cache_note_missing_body(h, id, seed, key);
  if ((err = ph__copy_load_bulk(h, c))) return err;
  const ph_keyed_record *x = ph__keyed_get(&c->records, key);
  if (!x) return PH_ENOTFOUND;
  *body = ph__bytes_key(ph__segment_body(x));
  return body->p ? 0 : fail(h, c, PH_EDAMAGED);
}

bool ph__segments_give_up(ph_hub *h, ph_copy *c) {
  ph_buf changes;
  ph_index_iter it = {0};
  if (ph__copy_load_bulk(h, c)) return false;
  ph_buf_init(&changes, h->env);
  for (const ph_keyed_record *x; (x = next_segment(c, &it));) {
    if (borrow_body(h, c, x, &(ph_key){0}) != PH_EDAMAGED) continue;
    ph_w_raw(&changes, x->key, x->key_len);
    ph_w_raw(&changes, PH_LOST_SEGMENT.p, PH_LOST_SEGMENT.n);
  }
  ph_key lost = {ph_buf_at(&changes), changes.oom ? 0 : ph_buf_size(&changes)};
  int changed = ph__copy_update(h, c, (ph_key){0}, lost);
  ph_buf_deinit(&changes);
  return changed > 0;
}

/* ---- Writing */

/* The record that has this name in the storage. NULL: there is none. */
static const ph_keyed_record *find_named(ph_hub *h, const char *name, size_t n, ph_keyed **in) {
  ph_key id = {name + 2 * PH_SERIAL, n - 2 * PH_SERIAL};
  *in = ph__records_by_seed(h, id, ph__named_serial(name));
  const ph_keyed_record *x =
      *in ? ph__keyed_by_hash(*in, ph__named_serial(name + PH_SERIAL)) : NULL;
  return x && x->section == PH_SECTION_SEGMENTS ? x : NULL;
}

void ph__segment_pack(ph_hub *h, const char *name, size_t n, ph_buf *value) {
  ph_keyed *records;
  const ph_keyed_record *x = find_named(h, name, n, &records);
  const ph_bytes *body = x ? ph__segment_body(x) : NULL;
  if (body) ph_w_raw(value, body->data, body->len);
}

/* ---- Evicting */

static void evict(ph_hub *h, ph_key id, ph_keyed *records, const ph_keyed_record *x) {
  char bytes[1 + PH_RECORD_NAME];
  if (!ph__segment_body(x) || !h->cfg.store || !h->cfg.store->get) return;
  if (ph__is_record_stored(h, stored_key(id, records->seed, key_of(x), bytes)))
    ph__segment_set_body(h->env, records, x, NULL);
}

void ph__segments_evict(ph_hub *h, ph_copy *c) {
  ph_index_iter it = {0};
  if (!h->cfg.store) return;
  for (const ph_keyed_record *x; ph__has_bodies(&c->records) && (x = next_segment(c, &it));)
    evict(h, ph__register_id(c->reg), &c->records, x);
}

static void evict_all(ph_hub *h) {
  for (ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    for (ph_copy *c = reg->copies; c; c = c->next) ph__segments_evict(h, c);
}

void ph__segments_stored(ph_hub *h, const ph_index *keys) {
  ph_index_iter it = {0};
  if (!h->durable.registers.has_segments) return;
  if (!keys) evict_all(h);
  for (const ph_record_key *k; keys && (k = ph_index_next(keys, &it));) {
    if (k->bytes[0] != PH_RECORD_SEGMENT) continue;
    const char *name = k->bytes + 1;
    size_t n = k->len - 1u;
    ph_keyed *records;
    const ph_keyed_record *x = find_named(h, name, n, &records);
    if (x) evict(h, (ph_key){name + 2 * PH_SERIAL, n - 2 * PH_SERIAL}, records, x);
  }
}
