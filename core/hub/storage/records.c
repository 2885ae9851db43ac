/* The records of a storage (ph_record_kind). The value of each is one or more messages. */
#include <string.h>

#include "hub/internal.h"

enum { COMPANY = 0 }; /* the type of a message that only storages have */

typedef struct packer {
  ph_hub *h;
  ph_batch *rows;
  ph_buf value, *out;
} packer;

/* ---- Written */

/* Begins a message with rows. NULL: no memory */
static ph_batch *rows(packer *p, uint64_t type) {
  ph_batch *b = ph__batch(p->h, &p->rows, type);
  if (b) b->type = type;
  if (!b) p->out->oom = true;
  return b;
}

static void append(packer *p, ph_buf *message) {
  ph_w_raw(&p->value, ph_buf_at(message), ph_buf_size(message));
  p->value.oom |= message->oom;
  ph_buf_deinit(message);
}

static void append_rows(packer *p) {
  if (!p->rows || p->rows->rows == 0) return;
  ph__w_batch(p->h, p->rows, &p->value);
  ph__batch_reset(p->h, p->rows);
}

static void pack_child(packer *p, const ph_row *r) {
  ph_batch *b = r && (r->live || r->stopped) ? rows(p, PH_H_CHANGES) : NULL;
  if (b) ph__w_row(p->h, b, r, true);
}

static void pack_states(packer *p, const ph_row *r) {
  if (r && r->format_1) ph_w_raw(&p->value, r->format_1->data, r->format_1->len);
}

static void pack_ended(packer *p, const char *name, size_t n) {
  const ph_requester *q;
  ph_range r;
  ph_buf message, range;
  if (!ph__ended_named(p->h, name, n, &q, &r)) return;
  ph_buf_init(&range, p->h->env);
  ph_w_uint(&range, r.first);
  ph_w_uint(&range, r.last - r.first);
  ph__w_ranges(p->h, &message, q, &range);
  append(p, &message);
  ph_buf_deinit(&range);
}

/* They are stored as the additions of a message STATICS without rows, which 0.9.0 ignores. */
static void pack_listings(packer *p) {
  ph_buf message, listings;
  if (ph_list_empty(&p->h->listings.all)) return;
  ph_buf_init(&listings, p->h->env);
  ph__w_listings(p->h, &listings);
  ph__head(p->h, &message, PH_H_STATICS, 5);
  ph_w_array(&message, 0); /* nodes */
  ph_w_array(&message, 0); /* specs */
  ph_w_uint(&message, 0);
  ph_w_bin(&message, "", 0); /* rows */
  ph_w_bin(&message, ph_buf_at(&listings), ph_buf_size(&listings));
  message.oom |= listings.oom;
  append(p, &message);
  ph_buf_deinit(&listings);
}

static void pack_list(packer *p) {
  const ph_statics *l = p->h->statics.highest;
  ph_index_iter it = {0};
  ph_buf message;
  if (!l) return;
  ph__w_list(p->h, &message);
  append(p, &message);
  for (const ph_static *x; (x = ph_index_next(&l->at, &it));) {
    ph_batch *b = rows(p, PH_H_STATICS);
    if (b) ph__w_static(p->h, b, x);
  }
}

static void pack_company(packer *p) {
  ph_buf message;
  ph__head(p->h, &message, COMPANY, PH_COMPANY_FIELDS + 3 + PH_VERIFIER_FIELDS + PH_LOSSES_FIELDS);
  ph__w_company(p->h, &message, true);
  ph_w_cstr(&message, p->h->self.node->name);
  ph_w_bool(&message, p->h->quorum.waiver.grants == PH_GRANTS_NONE);
  ph_w_bool(&message, p->h->company.is_from_backup);
  ph__w_verifier(p->h, &message);
  ph__w_losses(p->h, &message);
  append(p, &message);
}

static void pack(packer *p, ph_record_kind kind, const char *name, size_t n) {
  char key[1 + PH_RECORD_NAME];
  key[0] = (char)kind;
  memcpy(key + 1, name, n);
  switch (kind) {
  case PH_RECORD_CHILD:
    pack_child(p, ph__row_find(p->h, name, n));
    break;
  case PH_RECORD_STATES:
    pack_states(p, ph__row_find(p->h, name, n));
    break;
  case PH_RECORD_ENDED:
    pack_ended(p, name, n);
    break;
  case PH_RECORD_LIST:
    pack_listings(p);
    pack_list(p);
    break;
  case PH_RECORD_COMPANY:
    pack_company(p);
    break;
  default:
    ph__durable_pack(p->h, kind, name, n, &p->value);
  }
  append_rows(p);
  ph_w_bin(p->out, key, 1 + n);
  ph__w_bytes(p->out, ph_buf_size(&p->value) ? ph_buf_at(&p->value) : NULL, ph_buf_size(&p->value));
  p->out->oom |= p->value.oom;
  ph_buf_reset(&p->value);
}

static void pack_one(void *p, ph_record_kind kind, const char *name, size_t n) {
  pack(p, kind, name, n);
}

static void pack_all(packer *p) {
  ph_hub *h = p->h;
  char name[PH_ENDED_NAME];
  ph_range x;
  pack(p, PH_RECORD_COMPANY, "", 0);
  pack(p, PH_RECORD_LIST, "", 0);
  ph__durable_each_record(h, pack_one, p);
  for (const ph_requester *q = NULL; (q = ph__requester_after(h, q));)
    for (uint64_t from = 0; ph_ranges_next(&q->ended, from, &x); from = x.last + 1)
      pack(p, PH_RECORD_ENDED, name, ph__ended_name(q, x, name));
  for (size_t i = 0; i < PH_BUCKETS; i++)
    PH_EACH(const ph_row, r, &h->registry.buckets[i], bucket) {
      if (r->live || r->stopped) pack(p, PH_RECORD_CHILD, r->id, r->id_len);
      if (r->format_1) pack(p, PH_RECORD_STATES, r->id, r->id_len);
    }
}

/* Repair writes each sleeper once, and must not leave memory for each record behind in the store.
 */
static void pack_if_idle(packer *p, ph_key id) {
  const ph_reg *reg = ph__register_find(p->h, id);
  const ph_copy *c = reg ? reg->copies : NULL;
  bool is_repaired_sleeper = c && c->wake_at && c->version == 1;
  if (is_repaired_sleeper && ph__records_size(c)) pack(p, PH_RECORD_IDLE, id.p, id.n);
}

int ph__records_pack(ph_hub *h, const ph_index *keys, ph_buf *out) {
  packer p = {.h = h, .out = out};
  ph_index_iter it = {0};
  ph_buf_init(&p.value, h->env);
  if (!keys) pack_all(&p);
  for (const ph_record_key *k; keys && (k = ph_index_next(keys, &it));) {
    pack(&p, (ph_record_kind)k->bytes[0], k->bytes + 1, k->len - 1u);
    if (ph__durable_has_sleep_marks(&h->durable) && k->bytes[0] == PH_RECORD_COPIES)
      pack_if_idle(&p, (ph_key){k->bytes + 1, k->len - 1u});
  }
  if (keys) ph__erasures_pack(h, out);
  ph__batch_free(h, p.rows);
  ph_buf_deinit(&p.value);
  return out->oom ? PH_ENOMEM : 0;
}

/* ---- Read: as if this hub had told it to itself */

static int read_company(ph_hub *h, ph_reader *r) {
  bool granted_none = false, is_from_backup = false;
  int err = ph__r_company(h, &h->self, r);
  if (!err && ph_reader_left(r) && ph_r_bool(r, &granted_none)) return PH_EMALFORMED;
  if (!err && ph_reader_left(r) && ph_r_bool(r, &is_from_backup)) return PH_EMALFORMED;
  if (!err && ph_reader_left(r)) err = ph__r_verifier(h, r);
  if (!err) err = ph__r_losses(h, r);
  h->company.is_from_backup |= is_from_backup;
  if (granted_none) h->quorum.waiver.grants = PH_GRANTS_NONE;
  return err;
}

static int read_messages(ph_hub *h, ph_reader *r);

static int read_statics(ph_hub *h, ph_reader *r) {
  ph_reader start = *r;
  ph_rows in;
  int err = ph__rows_read(h, r, &in);
  if (err) return err;
  bool has_rows = ph_reader_left(&in.r) > 0;
  ph_reader listings = in.more;
  ph__rows_free(h, &in);
  return has_rows ? ph__rows_each(h, &h->self, ph__on_static, &start) : read_messages(h, &listings);
}

static int read_message(ph_hub *h, const uint8_t *p, size_t n) {
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  ph_reader_init(&r, p, n);
  if (ph_r_array(&r, &fields) || ph_r_uint(&r, &type) || ph_r_skip(&r)) return PH_EMALFORMED;
  switch (type) {
  case PH_H_CHANGES:
    return ph__rows_each(h, &h->self, ph__on_change, &r);
  case PH_H_STATE:
    return ph__format_1_read(h, (ph_key){p, n});
  case PH_H_ENDED:
    return ph__on_ended(h, &h->self, &r);
  case PH_H_LIST:
    return ph__on_list(h, &h->self, &r);
  case PH_H_STATICS:
    return read_statics(h, &r);
  case PH_H_LISTING:
    return ph__on_listing(h, &h->self, &r);
  case COMPANY:
    return read_company(h, &r);
  default:
    return ph__durable_read(h, type, &r);
  }
}

static int read_messages(ph_hub *h, ph_reader *r) {
  const uint8_t *message;
  size_t n;
  int err = 0;
  while (!err && ph_reader_left(r))
    err = ph_r_value(r, &message, &n) ? PH_EMALFORMED : read_message(h, message, n);
  return err;
}

/* A node without a name is the same node in each run, and its clock may have been set back. */
static void go_on_counting(ph_hub *h) {
  uint64_t *next = &h->requests.next_start;
  ph_range x;
  while (ph_ranges_next(&h->registry.own.ended, *next, &x) && x.first >> 63 == 0)
    *next = x.last + 1;
  for (size_t i = 0; i < PH_BUCKETS; i++)
    PH_EACH(const ph_row, r, &h->registry.buckets[i], bucket)
      for (const ph_intent *in = r->live; in; in = in->next)
        if (in->num.node == PH_SELF && in->num.counter >= *next) *next = in->num.counter + 1;
}

static int read_store(ph_hub *h, ph_store *store) {
  ph_key value;
  int err;
  store->needs_keyed = ph__needs_keyed;
  store->keyed_lost = ph__keyed_lost;
  store->hub = h;
  while ((err = store->read(store, &value)) > 0) {
    ph_reader r;
    ph_reader_init(&r, value.p, value.n);
    err = read_messages(h, &r);
    if (err) break;
  }
  ph__exchange_end(h, &h->self);
  if (store->format >= PH_LABELS_FORMAT) ph__refuse_before(h, PH_RELEASE_0_11);
  store->id = h->self.footing.storage;
  return err;
}

int ph__records_read(ph_hub *h) {
  ph_waiver without_record = h->quorum.waiver;
  int err = 0;
  for (ph_store *store = h->cfg.store; store && !err; store = store->next)
    err = read_store(h, store);
  if (err) return err == PH_EMALFORMED ? PH_EDAMAGED : err;
  /* A lost write may have recorded that this node grants leases. */
  if (h->cfg.store->is_incomplete) h->quorum.waiver.grants = without_record.grants;
  ph__verify_loaded(h);
  go_on_counting(h);
  h->registry.unstored.noted = true;
  ph__unstored(h, PH_RECORD_COMPANY, "", 0);
  return ph__durable_loaded(h);
}
