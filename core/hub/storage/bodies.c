/* Takes the bodies of segments out of a backup's entries, and passes them on to their storage. */
#include "hub/host/backup.h"
#include "hub/internal.h"

enum { WRITE_BYTES = 2 << 20 };

bool ph_backup_has_body(const ph_backup_entry *e) {
  if (e->kind != 'R' || !ph_is_segment_key(e->a)) return false;
  return e->b.n > PH_SEGMENT_STUB && ph_is_body_of(e->a, e->b);
}

int ph_backup_extract_bodies(ph_key entries, ph_bodies *to, ph_buf *rest) {
  for (ph_backup_entry e; ph_backup_take_entry(&entries, &e);) {
    uint8_t stub[PH_SEGMENT_STUB];
    if (ph_backup_has_body(&e)) {
      int err = to->put(to, e.id, e.a, e.b);
      if (err) return err;
      e.n = PH_ENTRY_HAS_STUB;
      e.b = ph_segment_stub(e.b.n, stub);
    }
    ph_backup_write_entry(rest, e);
  }
  return rest->oom ? PH_ENOMEM : 0;
}

static int get_body(ph_bodies *from, ph_key id, ph_key key, ph_key *body) {
  return from ? from->get(from, id, key, body) : PH_EMALFORMED;
}

int ph_backup_fill_request(ph_key request, ph_bodies *from, ph_buf *out) {
  ph_reader r;
  ph_db_head head;
  ph_reader_init(&r, request.p, request.n);
  int err = ph_db_r_head(&r, &head);
  if (err) return err;
  ph_db_w_head(out, &head);
  for (ph_db_op op; ph_reader_left(&r); ph_db_w_op(out, &op)) {
    if ((err = ph_db_r_op(&r, &op))) return err;
    bool has_stub = op.kind == PH_DB_RECORD && ph_is_segment_key(op.a) && ph_is_segment_stub(op.b);
    if (has_stub && (err = get_body(from, op.id, op.a, &op.b))) return err;
  }
  return out->oom ? PH_ENOMEM : 0;
}

static int write_changes(ph_hub *h) {
  ph_buf *changes = &h->storage.changes;
  if (changes->oom) return PH_ENOMEM;
  if (ph_buf_size(changes) == 0) return 0;
  h->cfg.store->write(h->cfg.store, ph_buf_at(changes), ph_buf_size(changes), false);
  ph_buf_reset(changes);
  return 0;
}

static int store_bodies_of(ph_hub *h, const ph_copy *c, ph_bodies *from) {
  ph_buf *changes = &h->storage.changes;
  ph_key id = ph__register_id(c->reg);
  ph_index_iter it = {0};
  for (const ph_keyed_record *x; (x = ph__section_next(&c->records, PH_SECTION_SEGMENTS, &it));) {
    char key[1 + PH_RECORD_NAME] = {PH_RECORD_SEGMENT};
    ph_key body;
    if (ph__segment_body(x)) continue;
    int err = get_body(from, id, (ph_key){x->key, x->key_len}, &body);
    if (err) return err;
    ph_w_bin(changes, key, 1 + ph__name_keyed(c->records.seed, x->hash, id, key + 1));
    ph_w_bin(changes, body.p, body.n);
    if (ph_buf_size(changes) >= WRITE_BYTES && (err = write_changes(h))) return err;
  }
  return 0;
}

int ph_hub_store_bodies(ph_hub *h, ph_bodies *from) {
  int err = 0;
  ph_buf_reset(&h->storage.changes);
  for (const ph_reg *reg = NULL; !err && (reg = ph__register_next(h, reg));)
    if (reg->copies) err = store_bodies_of(h, reg->copies, from);
  return err ? err : write_changes(h);
}

static int stage_body(ph_hub *h, const ph_backup_entry *e, uint64_t identity, ph_buf *change) {
  if (e->id.n == 0 || e->id.n > PH_MAX_ID || !ph_backup_has_body(e)) return PH_EMALFORMED;
  ph_buf_reset(change);
  ph_w_raw(change, e->a.p, e->a.n);
  ph_w_raw(change, e->b.p, e->b.n);
  ph_key packed = {ph_buf_at(change), ph_buf_size(change)};
  int err = change->oom ? PH_ENOMEM : ph__keyed_check(packed);
  return err ? err : ph__restored_stage(h, identity, e->id, packed);
}

int ph_hub_stage_bodies(ph_hub *h, ph_key entries, uint64_t identity) {
  ph_buf change;
  int err = 0;
  ph_buf_init(&change, h->env);
  for (ph_backup_entry e; !err && entries.n > 0;)
    err = ph_backup_take_entry(&entries, &e) ? stage_body(h, &e, identity, &change) : PH_EMALFORMED;
  ph_buf_deinit(&change);
  ph__kick(h);
  return err;
}

void ph_hub_discard_bodies(ph_hub *h, uint64_t identity) {
  ph__restored_discard(h, identity);
  ph__kick(h);
}
