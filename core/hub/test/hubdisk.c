/* The disks of a simulated world. A write takes some time. If its node crashes meanwhile, it is
 * either there or torn, which a store takes as not there. */
#include "hubsim.h"

typedef struct record {
  ph_bytes *key, *value;
  uint64_t hash; /* of the key; memcmp is slow under the sanitizers and valgrind */
} record;

static hs_disk *of(ph_store *store) {
  return PH_CONTAINER(store, hs_disk, store);
}

static const ph_env *env_of(const hs_disk *d) {
  return &PH_CONTAINER(d, const hs_node, disk)->s->te.env;
}

static record *records(const hs_disk *d, size_t *n) {
  *n = ph_buf_size(&d->records) / sizeof(record);
  return (record *)(void *)ph_buf_at(&d->records);
}

static record *find(const hs_disk *d, const void *key, size_t len) {
  uint64_t hash = ph_hash(key, len, 0);
  size_t n;
  for (record *r = records(d, &n); n > 0; n--, r++)
    if (r->hash == hash && ph_same(r->key->data, r->key->len, key, len)) return r;
  return NULL;
}

static void erase(hs_disk *d, record *r) {
  size_t n;
  record *all = records(d, &n);
  ph_bytes_unref(env_of(d), r->key);
  ph_bytes_unref(env_of(d), r->value);
  *r = all[n - 1];
  d->records.len -= sizeof *r;
}

void hs_disk_wipe(hs_disk *d) {
  size_t n;
  for (record *all; (all = records(d, &n)) && n > 0;) erase(d, all);
  ph_buf_deinit(&d->records);
}

void hs_disk_copy(hs_disk *to, const hs_disk *from) {
  size_t n;
  hs_disk_wipe(to);
  to->records.env = env_of(to);
  for (const record *r = records(from, &n); n > 0; n--, r++) {
    record copy = {ph_bytes_ref(r->key), ph_bytes_ref(r->value), r->hash};
    assert_int_equal(ph_buf_append(&to->records, &copy, sizeof copy), 0);
  }
}

const ph_bytes *hs_disk_discarded(const hs_disk *d, size_t i) {
  size_t n;
  for (const record *r = records(d, &n); n > 0; n--, r++)
    if (r->key->data[0] == PH_RECORD_DISCARDED && i-- == 0) return r->value;
  return NULL;
}

size_t hs_disk_count(const hs_disk *d, ph_record_kind kind) {
  size_t n, count = 0;
  for (const record *r = records(d, &n); n > 0; n--, r++) count += r->key->data[0] == kind;
  return count;
}

void hs_disk_lose(hs_disk *d, const char *key) {
  size_t n, len = strlen(key);
  for (record *r = records(d, &n); n > 0; n--, r++)
    for (size_t at = 0; r->key->data[0] == PH_RECORD_KEYED && at + len <= r->value->len; at++)
      if (memcmp(r->value->data + at, key, len) == 0) {
        erase(d, r);
        return;
      }
  fail();
}

static bool is_segment(const record *r) {
  return r->key->data[0] == PH_RECORD_SEGMENT;
}

static bool has_seed(const record *r) {
  return r->key->data[0] == PH_RECORD_KEYED || is_segment(r);
}

void hs_disk_lose_start(hs_disk *d, const char *id) {
  size_t n;
  for (record *r = records(d, &n); n > 0; n--, r++) {
    const char *key = (const char *)r->key->data;
    if (key[0] != PH_RECORD_CHILD || !ph_same(key + 1, r->key->len - 1, id, strlen(id))) continue;
    erase(d, r);
    return;
  }
  fail_msg("the disk has no start of %s", id);
}

void hs_disk_lose_segment(hs_disk *d, ph_key body) {
  size_t n;
  for (record *r = records(d, &n); n > 0; n--, r++)
    if (is_segment(r) && ph_key_is(&body, r->value->data, r->value->len)) {
      erase(d, r);
      return;
    }
  fail();
}

/* Deletes records of the seed in `key` while there is room, and their mark last. */
static void erase_some(hs_disk *d, const uint8_t *key, size_t *room) {
  size_t n;
  if (*room == 0) return;
  for (int marks = 0; marks < 2; marks++)
    for (record *all = records(d, &n); n > 0; n--) {
      record *r = &all[n - 1];
      if (!has_seed(r) || memcmp(r->key->data + 1, key + 1, 8) != 0) continue;
      if (!marks && memcmp(r->key->data + 9, key + 9, 8) == 0) continue;
      if (!marks && *room == 0) return;
      *room -= r->value->len < *room ? r->value->len : *room;
      erase(d, r);
    }
  d->store.erased++;
}

static void change(hs_disk *d, ph_reader *in, size_t *room) {
  const uint8_t *key, *value;
  size_t key_len, len;
  assert_int_equal(ph_r_bin(in, &key, &key_len, UINT32_MAX), 0);
  record *old = find(d, key, key_len);
  if (old) erase(d, old);
  if (key[0] == PH_RECORD_ERASURE) erase_some(d, key, room);
  if (ph_r_is_nil(in)) return;
  assert_int_equal(ph_r_bin(in, &value, &len, UINT32_MAX), 0);
  record r = {ph_bytes_new(env_of(d), key, key_len), ph_bytes_new(env_of(d), value, len),
              ph_hash(key, key_len, 0)};
  d->records.env = env_of(d);
  assert_int_equal(ph_buf_append(&d->records, &r, sizeof r), 0);
}

static bool is_carried_over(const hs_disk *d, const record *r) {
  const uint8_t *key;
  size_t n;
  for (ph_reader in = d->changes; has_seed(r) && ph_reader_left(&in);) {
    assert_int_equal(ph_r_bin(&in, &key, &n, UINT32_MAX), 0);
    assert_int_equal(ph_r_skip(&in), 0);
    if (key[0] == PH_RECORD_EVICTED && memcmp(key + 1, r->key->data + 1, 8) == 0) return true;
    if (key[0] != PH_RECORD_EVICTED_SEGMENT || !is_segment(r)) continue;
    if (ph_same(key + 1, n - 1, r->key->data + 1, r->key->len - 1)) return true;
  }
  return false;
}

static void land(hs_disk *d) {
  size_t n;
  for (record *all = records(d, &n); d->anew && n > 0; n--)
    if (!is_carried_over(d, &all[n - 1])) erase(d, &all[n - 1]);
  size_t room = d->store.erase_bytes;
  d->store.erased = 0;
  while (ph_reader_left(&d->changes)) change(d, &d->changes, &room);
  d->store.is_incomplete = false;
  d->writes++;
}

static void written(ph_timer *t) {
  hs_node *n = PH_CONTAINER(t, hs_node, disk.timer);
  if (!n->disk.fails) land(&n->disk);
  ph_hub_stored(n->hub, n->disk.fails, "it fails");
}

enum { KEYED_NAME = 17 }; /* the kind, the seed and the hash */

static bool is_keyed(const record *r) {
  return r->key->data[0] == PH_RECORD_KEYED;
}

static ph_key child_of(const record *r) {
  return (ph_key){r->key->data + KEYED_NAME, r->key->len - KEYED_NAME};
}

/* Half of the keyed records, and no mark, are read last and only if the hub needs them. */
static bool is_read_last(const record *r) {
  return is_keyed(r) && r->key->data[KEYED_NAME - 1] & 1;
}

static int disk_read(ph_store *store, ph_key *value) {
  hs_disk *d = of(store);
  size_t n;
  for (const record *all = records(d, &n); d->read < 2 * n;) {
    bool is_second_pass = d->read >= n;
    const record *r = &all[d->read++ % n];
    if (r->key->data[0] == PH_RECORD_DISCARDED || is_read_last(r) != is_second_pass) continue;
    if (is_segment(r)) continue;
    if (is_second_pass && !store->needs_keyed(store->hub, child_of(r))) continue;
    *value = (ph_key){r->value->data, r->value->len};
    return 1;
  }
  return 0;
}

static int disk_get_keyed(ph_store *store, uint64_t seed, ph_key id,
                          int (*each)(void *ctx, ph_key value), void *ctx) {
  size_t n;
  int err = of(store)->unreadable ? PH_ESTORAGE : 0;
  for (const record *r = records(of(store), &n); n > 0 && !err; n--, r++)
    if (is_keyed(r) && ph__named_serial((const char *)r->key->data + 1) == seed &&
        ph_key_is(&id, child_of(r).p, child_of(r).n))
      err = each(ctx, (ph_key){r->value->data, r->value->len});
  return err;
}

/* In the order of the hashes. */
static int disk_get_keyed_slice(ph_store *store, uint64_t seed, ph_key, uint64_t *cursor,
                                size_t bytes, int (*each)(void *ctx, ph_key value), void *ctx) {
  if (of(store)->unreadable) return PH_ESTORAGE;
  for (size_t n, done = 0; done < bytes;) {
    const record *next = NULL;
    uint64_t least = UINT64_MAX;
    for (const record *r = records(of(store), &n); n > 0; n--, r++) {
      const char *name = (const char *)r->key->data + 1;
      uint64_t hash =
          is_keyed(r) && ph__named_serial(name) == seed ? ph__named_serial(name + 8) : 0;
      if (hash <= *cursor || hash >= least) continue;
      least = hash;
      next = r;
    }
    int err = next ? each(ctx, (ph_key){next->value->data, next->value->len}) : 0;
    if (err || !next) return err;
    *cursor = least;
    done += next->value->len;
  }
  return 1;
}

static int disk_get(ph_store *store, ph_key key, ph_key *value) {
  if (of(store)->unreadable) return PH_ESTORAGE;
  const record *r = find(of(store), key.p, key.n);
  if (r) *value = (ph_key){r->value->data, r->value->len};
  return r != NULL;
}

static bool disk_get_space(ph_store *store, uint64_t *available, uint64_t *total) {
  *available = of(store)->available;
  *total = of(store)->total;
  return *total > 0;
}

static void disk_write(ph_store *store, const uint8_t *changes, size_t size, bool anew) {
  hs_node *n = PH_CONTAINER(store, hs_node, disk.store);
  uint64_t ns = 100000 + PH_MS(n->disk.least_ms) + te_below(&n->s->te, PH_MS(n->disk.ms) + 1);
  ph_reader_init(&n->disk.changes, changes, size);
  n->disk.anew = anew;
  while (ph_timer_start(&n->node.sys.timers, &n->disk.timer, ph_now(&n->env) + ns))
    assert_true(n->mem.failed > 0);
}

void hs_disk_write_now(ph_store *store, const uint8_t *changes, size_t size, bool anew) {
  hs_disk *d = of(store);
  ph_reader_init(&d->changes, changes, size);
  d->anew = anew;
  land(d);
}

static void disk_close(ph_store *store) {
  hs_node *n = PH_CONTAINER(store, hs_node, disk.store);
  if (ph_timer_armed(&n->disk.timer) && !n->disk.fails && te_below(&n->s->te, 2)) land(&n->disk);
  ph_timer_stop(&n->node.sys.timers, &n->disk.timer);
}

static void disk_mark_copy(ph_store *store, const char *) {
  of(store)->is_copy = true;
}

ph_store *hs_disk_open(hs_disk *d, bool always) {
  d->store =
      (ph_store){.always = always,
                 .repairs = true,
                 .is_incomplete = d->store.is_incomplete, /* a test sets it, a write ends it */
                 .read = disk_read,
                 .write = disk_write,
                 .get = disk_get,
                 .get_keyed = disk_get_keyed,
                 .get_keyed_slice = disk_get_keyed_slice,
                 .get_space = disk_get_space,
                 .close = disk_close,
                 .mark_copy = disk_mark_copy};
  d->read = 0;
  ph_timer_init(&d->timer, written);
  return &d->store;
}
