/* The entries of a backup: made from the requests of an export, and loaded into a hub. */
#include <string.h>

#include "hub/host/backup.h"
#include "hub/host/once.h"
#include "hub/internal.h"

/* These letters are part of the file format. */
enum { CHILD = 'C', STATE = 'S', RECORD = 'R', SLEEP = 'W', STOPPED = 'X' };
enum { NUMBER_BYTES = 8, LENGTH_BYTES = 4 };

#define REQUESTER "restore@backup" /* the node to which the numbers of restored starts belong */

typedef ph_backup_entry entry;

/* ---- Encoding */

static void write_number(ph_buf *out, uint64_t x, size_t bytes) {
  char big_endian[NUMBER_BYTES];
  ph__name_serial(x, big_endian);
  ph_w_raw(out, big_endian + NUMBER_BYTES - bytes, bytes);
}

void ph_backup_write_entry(ph_buf *out, entry e) {
  const ph_key fields[] = {e.id, e.a, e.b};
  write_number(out, e.kind, 1);
  write_number(out, (uint64_t)e.n, NUMBER_BYTES);
  for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
    write_number(out, fields[i].n, LENGTH_BYTES);
    if (fields[i].n) ph_w_raw(out, fields[i].p, fields[i].n);
  }
}

static bool take_bytes(ph_key *in, size_t n, ph_key *out) {
  if (n > in->n) return false;
  *out = (ph_key){in->p, n};
  *in = (ph_key){(const uint8_t *)in->p + n, in->n - n};
  return true;
}

static bool take_number(ph_key *in, size_t n, uint64_t *out) {
  ph_key bytes;
  if (!take_bytes(in, n, &bytes)) return false;
  *out = 0;
  for (size_t i = 0; i < n; i++) *out = *out << 8 | ((const uint8_t *)bytes.p)[i];
  return true;
}

static bool take_field(ph_key *in, ph_key *out) {
  uint64_t n;
  return take_number(in, LENGTH_BYTES, &n) && take_bytes(in, n, out);
}

bool ph_backup_take_entry(ph_key *in, entry *e) {
  uint64_t kind, n;
  if (!take_number(in, 1, &kind) || !take_number(in, NUMBER_BYTES, &n)) return false;
  *e = (entry){.kind = (uint8_t)kind, .n = (int64_t)n};
  return take_field(in, &e->id) && take_field(in, &e->a) && take_field(in, &e->b);
}

/* ---- From an export */

static void translate(const ph_db_op *op, ph_buf *out) {
  char hash[NUMBER_BYTES];
  bool is_static = op->kind == PH_DB_DECLARE;
  if (is_static && ph_key_is(&op->a, "\xc0", 1)) { /* no spec: a PH_DB_STOP follows */
    ph__name_serial((uint64_t)op->m, hash);
    ph_backup_write_entry(out, (entry){STOPPED, op->n, op->id, {hash, sizeof hash}, {0}});
  } else if (is_static || op->kind == PH_DB_CREATE || op->kind == PH_DB_IMPORT) {
    ph_backup_write_entry(out, (entry){CHILD, is_static, op->id, op->a, op->b});
  } else if (op->kind == PH_DB_SAVE && op->a.n) {
    ph_backup_write_entry(out, (entry){STATE, 0, op->id, op->a, {0}});
  } else if (op->kind == PH_DB_RECORD) {
    ph_backup_write_entry(out, (entry){RECORD, 0, op->id, op->a, op->b});
  }
  if ((op->kind == PH_DB_IMPORT || op->kind == PH_DB_RELEASE) && op->n > 0)
    ph_backup_write_entry(out, (entry){.kind = SLEEP, .n = op->n, .id = op->id});
}

int ph_backup_translate(ph_key request, ph_buf *entries) {
  ph_reader r;
  ph_db_head head;
  ph_reader_init(&r, request.p, request.n);
  int err = ph_db_r_head(&r, &head);
  for (ph_db_op op; !err && ph_reader_left(&r) && !(err = ph_db_r_op(&r, &op));)
    translate(&op, entries);
  return err ? err : entries->oom ? PH_ENOMEM : 0;
}

/* ---- Into a hub */

typedef struct loader {
  ph_hub *h;
  uint64_t identity;
  ph_number last; /* of the starts so far */
  bool announces;
  bool is_running; /* the hub has staged the bodies; otherwise they follow */
  ph_buf change;
} loader;

static bool is_value(ph_key bytes) {
  return bytes.n > 0 && ph_value_check(bytes.p, bytes.n) == 0;
}

static bool has_stub(const entry *e) {
  return e->n == PH_ENTRY_HAS_STUB && ph_is_segment_key(e->a) && ph_is_segment_stub(e->b);
}

static bool is_staged(const loader *x, const entry *e) {
  const ph_copy *c = ph__restored_copy(x->h, x->identity, e->id);
  return c && ph__keyed_get(&c->records, e->a);
}

/* A backup of PostgreSQL has its rows as they are, even a damaged segment. */
static ph_key change_of(loader *x, const entry *e) {
  bool is_damaged = ph_is_segment_key(e->a) && !has_stub(e) && !ph_is_body_of(e->a, e->b);
  ph_key value = is_damaged ? PH_LOST_SEGMENT : e->b;
  ph_buf_reset(&x->change);
  ph_w_raw(&x->change, e->a.p, e->a.n);
  ph_w_raw(&x->change, value.p, value.n);
  return (ph_key){ph_buf_at(&x->change), ph_buf_size(&x->change)};
}

static int read_spec(const loader *x, const entry *e, ph_spec **out) {
  const char *field;
  int err = is_value(e->a) ? ph_spec_get(&x->h->specs, e->a.p, e->a.n, out, &field) : PH_ESPEC;
  return err == PH_ESPEC ? PH_EMALFORMED : err;
}

static int check_entry(loader *x, const entry *e) {
  ph_spec *spec;
  int err;
  if (e->id.n == 0 || e->id.n > PH_MAX_ID || e->n < 0) return PH_EMALFORMED;
  switch (e->kind) {
  case CHILD:
    if (e->b.n && !is_value(e->b)) return PH_EMALFORMED;
    if ((err = read_spec(x, e, &spec))) return err;
    if (spec->required.p && ph_hub_expects_members_before(x->h, PH_RELEASE_0_11)) err = PH_ENOTSUP;
    ph_spec_unref(&x->h->specs, spec);
    return err;
  case STATE:
    return is_value(e->a) ? 0 : PH_EMALFORMED;
  case RECORD: {
    if (x->is_running && has_stub(e) && !is_staged(x, e)) return PH_EMALFORMED;
    ph_key change = change_of(x, e);
    return x->change.oom ? PH_ENOMEM : ph__keyed_check(change);
  }
  case SLEEP:
    return 0;
  case STOPPED:
    return e->a.n == NUMBER_BYTES ? 0 : PH_EMALFORMED;
  default:
    return PH_EMALFORMED;
  }
}

static int add_start(loader *x, ph_row *r, const entry *e) {
  ph_hub *h = x->h;
  x->last.counter++;
  ph_intent in = {.num = x->last,
                  .writer = x->last.node & ((1u << PH_NODE_BITS) - 1),
                  .confirmed = true,
                  .proposed = e->n != 0,
                  .clock = e->n == 0};
  int err = read_spec(x, e, &in.spec);
  if (err) return err;
  if (in.spec->required.p) ph__refuse_before(h, PH_RELEASE_0_11);
  ph__able_look(h, in.spec->entry);
  if (e->b.n && !(in.meta = ph__meta_get(h, e->b.p, e->b.n))) err = PH_ENOMEM;
  if (!err) err = ph__intent_add(h, r, &in);
  if (err > 0 && x->announces) ph__tell_row(h, r);
  ph_spec_unref(&h->specs, in.spec);
  ph_bytes_unref(h->env, in.meta);
  return err < 0 ? err : 0;
}

/* The entry has the hash of the spec as ph__static_hash shortens it. */
static int add_stop(loader *x, ph_row *r, const entry *e) {
  x->last.counter++;
  ph_stopped stop = {
      .version = (uint64_t)e->n, .spec = ph__named_serial(e->a.p) << 1, .num = x->last};
  int err = ph__stopped_add(x->h, r, &stop);
  if (err > 0 && x->announces) ph__tell_stopped(x->h, r);
  return err < 0 ? err : 0;
}

static int find_or_add_copy(const loader *x, ph_row *r, const ph_intent *in, ph_copy **out) {
  ph_epoch epoch = {.counter = 1, .owner = x->identity | 2};
  ph_reg *reg = ph__register_get(x->h, (ph_key){r->id, r->id_len});
  if (!reg) return PH_ENOMEM;
  for (*out = reg->copies; *out; *out = (*out)->next)
    if (ph__epoch_compare((*out)->epoch, epoch) == 0) return 0;
  ph_copy *staged = ph__restored_copy(x->h, x->identity, ph__register_id(reg));
  ph_copy *c = *out = staged ? staged : ph__copy_new(x->h);
  if (!c) return PH_ENOMEM;
  c->kind = PH_COPY_IMPORTED;
  c->epoch = epoch;
  c->version = 1;
  c->num = in->num;
  c->spec = ph_spec_ref(in->spec);
  c->meta = ph_bytes_ref(in->meta);
  ph__copy_keep(x->h, reg, c);
  return 0;
}

static int add_to_copy(loader *x, ph_row *r, const entry *e) {
  const ph_intent *in = r->live;
  ph_copy *c;
  while (in && in->num.node != x->last.node) in = in->next;
  if (!in) return 0; /* another member has restored the child, and has stopped it since */
  int err = find_or_add_copy(x, r, in, &c);
  if (err) return err;
  if (e->kind == SLEEP) {
    (void)ph__copy_mark(x->h, c, e->n == PH_DB_NEVER ? PH_WAKE_NEVER : (uint64_t)e->n);
    return 0;
  }
  err = e->kind == STATE ? ph__copy_update(x->h, c, e->a, (ph_key){0})
                         : ph__copy_update(x->h, c, (ph_key){0}, change_of(x, e));
  return err < 0 ? err : 0;
}

static int add_entry(loader *x, const entry *e) {
  if (e->kind != CHILD && e->kind != STOPPED) {
    ph_row *known = ph__row_find(x->h, e->id.p, e->id.n);
    return known ? add_to_copy(x, known, e) : PH_EMALFORMED;
  }
  ph_row *r = ph__row_get(x->h, e->id.p, e->id.n);
  if (!r) return PH_ENOMEM;
  ph__row_dirty(x->h, r);
  return e->kind == CHILD ? add_start(x, r, e) : add_stop(x, r, e);
}

static int each_entry(loader *x, ph_key entries, int (*visit)(loader *, const entry *)) {
  int err = 0;
  for (entry e; !err && entries.n > 0;)
    err = ph_backup_take_entry(&entries, &e) ? visit(x, &e) : PH_EMALFORMED;
  return err;
}

bool ph_row_is_requested(const ph_hub *h, const ph_row *r) {
  const ph_nodeent *requester = h->sys->nodes[r->live->num.node];
  return !r->live->proposed && strcmp(requester->name, REQUESTER) != 0;
}

static int restore(loader x, ph_key entries, uint64_t *starts) {
  ph_hub *h = x.h;
  uint64_t identity = x.identity;
  const ph_nodeent *requester =
      ph_sys_node(h->sys, REQUESTER, sizeof REQUESTER - 1, identity >> 12 | 1);
  if (!requester) return PH_ENOMEM;
  x.last = (ph_number){(identity >> 24) + *starts, requester->index};
  ph_buf_init(&x.change, h->env);
  int err = each_entry(&x, entries, check_entry);
  if (!err) err = each_entry(&x, entries, add_entry);
  ph_buf_deinit(&x.change);
  *starts = x.last.counter - (identity >> 24);
  if (!err && ph__durable_roster_number(&h->durable)) ph__restore_enter(h, PH_RESTORE_DONE);
  ph__membership_changed(h); /* the status says that this node has imports */
  ph__kick(h);
  return err;
}

int ph_hub_restore(ph_hub *h, ph_key entries, uint64_t identity, bool announces) {
  loader x = {.h = h, .identity = identity, .announces = announces, .is_running = true};
  return restore(x, entries, &(uint64_t){0});
}

int ph_hub_restore_batch(ph_hub *h, ph_key entries, uint64_t identity, uint64_t *starts) {
  return restore((loader){.h = h, .identity = identity}, entries, starts);
}

int ph_hub_store_restored(ph_hub *h, uint64_t identity) {
  ph_store *store = h->cfg.store;
  ph__cluster_enter(h, identity | 1, ph_wall(h->env));
  ph__restore_enter(h, PH_RESTORE_PENDING);
  store->format = ph__storage_format(h);
  ph_buf *all = &h->storage.changes;
  int err = ph__records_pack(h, NULL, all);
  if (!err) store->write(store, ph_buf_at(all), ph_buf_size(all), true);
  return err;
}
