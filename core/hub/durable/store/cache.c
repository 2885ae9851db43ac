/* Keeps cached records in the storage and in memory: see cache.h. */
#include "hub/durable/value/delta.h"
#include "hub/internal.h"
#include "hub/reports/copies.h"

enum {
  PIECE_FRACTION = 32, /* fewer bytes than this part of a piece are simply sent again */
  RETURN_IDLE_MS = 30000,
  UNSTORED_BUDGETS = 16, /* of bodies that may wait for a slow disk */
  RESERVE_SHARE = 10,    /* of the file system */
  SPACE_CHECK_MS = 1000,
  SPACE_WARNING_MS = 30000
};

#define LEAST_RESERVE (UINT64_C(16) << 20) /* half of it holds the storage's write-ahead log */
#define MOST_RESERVE  (UINT64_C(2) << 30)

typedef enum cache_state {
  ON_DISK,  /* no write of its records is pending, and none of them is in memory */
  READING,  /* the same, but those before `cursor` are in memory */
  READ,     /* the same, but they were read for a delta */
  FLUSHING, /* in memory until the storage has the mark, and so all earlier changes */
  IN_MEMORY /* until its child is idle */
} cache_state;

typedef struct cache {
  ph_list by_age, flushing, loaded; /* in ph_caches */
  cache_state state;
  bool is_from_last_run;
  bool is_standing;    /* no claim is planned for it */
  bool is_fed;         /* it has had every update since its last delta */
  uint64_t expires_at; /* ns */
  uint64_t bytes;      /* of the records */
  uint64_t cursor;     /* see ph_store.get_keyed_slice */
  ph_keyed records;    /* its seed names them in the storage */
  ph_digests *digests; /* NULL: not computed yet */
  ph_hub *hub;
  size_t id_len;
  char id[];
} cache;

static void forget_digests(ph_hub *h, cache *x) {
  ph_free(h->env, x->digests);
  x->digests = NULL;
}

static void enter(ph_hub *h, cache *x, cache_state state) {
  static const uint8_t permitted[] = {[ON_DISK] = 1 << READING | 1 << READ | 1 << FLUSHING,
                                      [READING] = 1 << READ | 1 << ON_DISK,
                                      [READ] = 1 << IN_MEMORY | 1 << ON_DISK,
                                      [FLUSHING] = 1 << ON_DISK | 1 << IN_MEMORY,
                                      [IN_MEMORY] = 1 << IN_MEMORY | 1 << FLUSHING};
  PH_ASSERT(permitted[x->state] >> state & 1);
  x->state = state;
  ph_list_remove(&x->flushing);
  if (state == FLUSHING) ph_list_push(&h->durable.caches.flushing, &x->flushing);
  ph_list_remove(&x->loaded);
  if (state == ON_DISK) {
    ph__release_records(h, &x->records);
    forget_digests(h, x);
  } else {
    ph_list_push(&h->durable.caches.loaded, &x->loaded);
  }
}

/* ---- The table */

static ph_key id_of(const cache *x) {
  return (ph_key){x->id, x->id_len};
}

static uint64_t hash_id(const ph_hub *h, ph_key id) {
  return ph_hash(id.p, id.n, h->seed);
}

static bool has_id(const void *item, const void *id) {
  const cache *x = item;
  return ph_key_is(id, x->id, x->id_len);
}

static cache *find(const ph_hub *h, ph_key id) {
  const ph_caches *all = &h->durable.caches;
  if (ph_list_empty(&all->by_age)) return NULL;
  return ph_index_find(&all->by_id, hash_id(h, id), has_id, &id);
}

bool ph__has_cache(const ph_hub *h, ph_key id) {
  return find(h, id) != NULL;
}

size_t ph__cache_size(const ph_hub *h, ph_key id) {
  const cache *x = find(h, id);
  return x ? x->bytes : 0;
}

static void renew(ph_hub *h, cache *x) {
  x->expires_at = ph_due(h->env, PH_CACHE_MS);
  ph_list_remove(&x->by_age);
  ph_list_push(&h->durable.caches.by_age, &x->by_age);
}

static cache *cache_new(ph_hub *h, ph_key id, uint64_t seed, uint64_t bytes) { /* NULL: no memory */
  PH_ASSERT(!find(h, id));
  cache *x = ph_index_new(&h->durable.caches.by_id, hash_id(h, id), sizeof *x + id.n);
  if (!x) return NULL;
  ph_list_init(&x->by_age);
  ph_list_init(&x->flushing);
  ph_list_init(&x->loaded);
  x->bytes = bytes;
  x->records.seed = seed;
  x->hub = h;
  x->id_len = id.n;
  memcpy(x->id, id.p, id.n);
  renew(h, x);
  return x;
}

static void cache_free(ph_hub *h, cache *x) {
  ph_index_remove(&h->durable.caches.by_id, hash_id(h, id_of(x)), x);
  ph_list_remove(&x->by_age);
  ph_list_remove(&x->flushing);
  ph_list_remove(&x->loaded);
  ph__release_records(h, &x->records);
  ph_free(h->env, x->digests);
  ph_free(h->env, x);
}

static void drop(ph_hub *h, cache *x) {
  ph__erase_records(h, id_of(x), x->records.seed);
  cache_free(h, x);
}

void ph__cache_drop(ph_hub *h, ph_key id) {
  cache *x = find(h, id);
  if (x) drop(h, x);
}

/* ---- The storage */

static void touch(void *ctx, const ph_keyed_record *record) {
  const cache *x = ctx;
  ph__record_unstored(x->hub, id_of(x), x->records.seed, record);
}

static void touch_mark(const cache *x) {
  char name[PH_RECORD_NAME];
  size_t n = ph__name_keyed(x->records.seed, PH_LOOSE_MARK, id_of(x), name);
  ph__unstored(x->hub, PH_RECORD_KEYED, name, n);
}

static bool is_mark_stored(const ph_hub *h, const cache *x) {
  char name[PH_RECORD_NAME], key[1 + PH_RECORD_NAME];
  size_t n = ph__name_keyed(x->records.seed, PH_LOOSE_MARK, id_of(x), name);
  return ph__is_record_stored(h, ph__record_key(PH_RECORD_KEYED, name, n, key));
}

ph_keyed *ph__cached_records(const ph_hub *h, ph_key id, uint64_t seed) {
  cache *x = find(h, id);
  return x && x->records.seed == seed ? &x->records : NULL;
}

/* The size is exact, because the mark is stored with every change. */
void ph__w_cache_mark(const ph_hub *h, ph_key id, ph_buf *b) {
  const cache *x = find(h, id);
  ph_w_bin(b, "#", 1);
  ph_w_uint(b, x->bytes);
}

void ph__r_cache_mark(ph_hub *h, ph_key id, uint64_t seed, ph_key fields) {
  ph_reader r;
  uint64_t bytes;
  ph_reader_init(&r, fields.p, fields.n);
  if (ph_r_skip(&r) || ph_r_uint(&r, &bytes)) return;
  bool serves = h->cfg.store->repairs && h->cfg.store->get; /* unlike the hub of a backup */
  cache *x = serves && !find(h, id) ? cache_new(h, id, seed, bytes) : NULL;
  if (x) x->is_from_last_run = true;
}

/* While the storage is read, a copy without a state stands for each set of loose records. */
void ph__caches_loaded(ph_hub *h) {
  PH_EACH_SAFE(cache, x, &h->durable.caches.by_age, by_age) {
    ph_copy *c = ph__copy_by_seed(ph__register_find(h, id_of(x)), x->records.seed);
    if (!c || !c->is_loose) {
      cache_free(h, x);
      continue;
    }
    ph__note(h, "a storage has cached records", c->reg->row);
    c->is_loose = false;
    ph__release_records(h, &c->records);
    ph__copy_drop(h, c);
  }
}

typedef struct scan { /* of the stored records */
  cache *cache;
  bool loads;
} scan;

static int scan_record(void *ctx, ph_key message) {
  enum { NAME_FIELDS = 3 }; /* hub, child and seed */
  const scan *s = ctx;
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  ph_reader_init(&r, message.p, message.n);
  if (ph_r_array(&r, &fields) || ph_r_uint(&r, &type)) return PH_EDAMAGED;
  if (type != PH_S_KEYED) return 0;
  for (int i = 0; i < NAME_FIELDS; i++)
    if (ph_r_skip(&r)) return PH_EDAMAGED;
  const uint8_t *key, *value;
  size_t key_len, value_len;
  if (ph_r_value(&r, &key, &key_len) || ph_r_value(&r, &value, &value_len)) return PH_EDAMAGED;
  bool may_repeat = s->cache->state == READING;
  if (may_repeat && ph__keyed_get(&s->cache->records, (ph_key){key, key_len})) return 0;
  ph__digests_add(s->cache->digests, (ph_key){key, key_len}, (ph_key){value, value_len});
  if (!s->loads) return 0;
  ph_key change = {key, key_len + value_len};
  int result = ph__keyed_apply(s->cache->hub->env, &s->cache->records, change, NULL, NULL);
  return result < 0 ? result : 0;
}

/* Damage here loses nothing, but the next copy of the child would share the damaged pages. */
static int scan_storage(ph_hub *h, cache *x, bool loads) {
  PH_ASSERT(x->state == ON_DISK);
  ph_store *store = h->cfg.store;
  if (!store) return PH_ENOTALIVE;
  int err = store->get_keyed(store, x->records.seed, id_of(x), scan_record, &(scan){x, loads});
  if (err == PH_EDAMAGED) ph_hub_damaged(h, "cached records are unreadable");
  return err;
}

static int compute_digests(ph_hub *h, cache *x, bool loads) {
  ph_free(h->env, x->digests);
  x->digests = ph__digests_new(h->env, x->records.seed, x->bytes);
  if (!x->digests) return PH_ENOMEM;
  if (x->state == ON_DISK) return scan_storage(h, x, loads);
  ph__digests_add_all(x->digests, &x->records);
  return 0;
}

static void cancel_reading(ph_hub *h, cache *x) {
  if (x->state == READING) enter(h, x, ON_DISK);
}

static void begin_reading(ph_hub *h, cache *x) {
  if (!h->cfg.store || !h->cfg.store->get_keyed_slice) return;
  ph_free(h->env, x->digests);
  x->digests = ph__digests_new(h->env, x->records.seed, x->bytes);
  x->cursor = 0;
  if (x->digests) enter(h, x, READING);
}

/* Slices may miss a record, which no delta would then delete from the disk. The size shows that. */
bool ph__cache_read_some(ph_hub *h, ph_key id) {
  cache *x = find(h, id);
  if (x && x->state == ON_DISK) begin_reading(h, x);
  if (!x || x->state != READING) return false;
  ph_store *store = h->cfg.store;
  int more = store->get_keyed_slice(store, x->records.seed, id, &x->cursor, h->node->piece_bytes,
                                    scan_record, &(scan){x, true});
  if (more > 0) return true;
  bool is_whole = more == 0 && (x->records.bytes == x->bytes || PH_BROKEN(CACHE_SIZE));
  is_whole ? enter(h, x, READ) : cancel_reading(h, x);
  return false;
}

/* Afterwards the digests are those of the records in memory, whatever the disk had before. */
static int load(ph_hub *h, cache *x) {
  cancel_reading(h, x);
  if (x->state != ON_DISK && x->digests) return 0;
  int err = compute_digests(h, x, true);
  if (!err && x->state == ON_DISK) enter(h, x, READ);
  return err;
}

static ph_delta_target target_of(cache *x) {
  return (ph_delta_target){x->hub->env, &x->records, x->digests, touch, x};
}

static void note_change(ph_hub *h, cache *x) {
  enter(h, x, IN_MEMORY);
  x->bytes = x->records.bytes;
  touch_mark(x);
}

/* ---- Verification */

typedef struct listing {
  uint64_t bytes;
  ph_buf *segments;
} listing;

static bool is_mark(ph_key message) {
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  ph_reader_init(&r, message.p, message.n);
  return !ph_r_array(&r, &fields) && !ph_r_uint(&r, &type) && type == PH_S_LOOSE;
}

static int list_record(void *ctx, ph_key message) {
  listing *l = ctx;
  ph_key packed;
  ph_keyed_change record;
  if (is_mark(message)) return 0;
  if (ph__stored_change(message, &packed) || !ph__keyed_take_change(&packed, &record))
    return PH_EDAMAGED;
  l->bytes += ph__change_size(record);
  return ph_is_segment_key(record.key) ? ph_buf_append(l->segments, record.key.p, record.key.n) : 0;
}

static int drop_damaged(ph_hub *h, cache *x) {
  drop(h, x);
  ph_hub_damaged(h, "cached records are unreadable");
  return PH_EDAMAGED;
}

int ph__cache_verify(ph_hub *h, ph_key id, uint64_t *seed, ph_buf *segments) {
  cache *x = find(h, id);
  if (!x) return 0;
  listing l = {.segments = segments};
  *seed = x->records.seed;
  int err = h->cfg.store->get_keyed(h->cfg.store, *seed, id, list_record, &l);
  bool is_incomplete = !err && is_mark_stored(h, x) && l.bytes != x->bytes;
  return err == PH_EDAMAGED || is_incomplete ? drop_damaged(h, x) : err;
}

int ph__cache_note_missing_body(ph_hub *h, ph_key id, uint64_t seed, ph_key key) {
  cache *x = find(h, id);
  if (!x || x->records.seed != seed) return PH_ENOTFOUND;
  if (load(h, x)) {
    drop(h, x);
    return PH_ENOTFOUND;
  }
  const ph_keyed_record *stub = ph__keyed_get(&x->records, key);
  return stub && !ph__segment_body(stub) ? drop_damaged(h, x) : PH_ENOTFOUND;
}

/* ---- From a copy to the cache */

bool ph__is_worth_caching(const ph_hub *h, const ph_copy *c) {
  if (c->kind != PH_COPY_VALUE || c->health != PH_COPY_INTACT) return false;
  return ph__records_size(c) > h->node->piece_bytes / PIECE_FRACTION;
}

bool ph__may_be_large(const ph_hub *h, const ph_copy *c) {
  return ph__records_size(c) > h->node->large_bytes / 2;
}

/* One write replaces the copy with the mark. NULL: no memory, and the copy keeps its records. */
static cache *take_records(ph_hub *h, ph_copy *c) {
  ph_key id = ph__register_id(c->reg);
  ph__cache_drop(h, id);
  cache *x = cache_new(h, id, c->records.seed, ph__records_size(c));
  if (!x) return NULL;
  x->records = c->records;
  enter(h, x, FLUSHING);
  if (c->evicted.bytes) enter(h, x, ON_DISK);
  c->records = (ph_keyed){0};
  c->evicted = (ph_bulk){0};
  c->keeps_summary = false;
  touch_mark(x);
  return x;
}

/* During a rewrite, a read would show the old files, and not what the new ones have. */
static bool has_usable_storage(const ph_hub *h) {
  if (!h->registry.unstored.noted || !h->cfg.store->get) return false;
  return !(h->storage.writing && h->storage.anew);
}

void ph__copy_retire(ph_hub *h, ph_copy *c) {
  bool is_last_copy = c->reg->copies == c && !c->next;
  bool may_return = is_last_copy && c->reg->row->live;
  if (may_return && has_usable_storage(h) && ph__is_worth_caching(h, c)) (void)take_records(h, c);
  ph__copy_drop(h, c);
}

/* ---- Feeds */

bool ph__cache_create(ph_hub *h, ph_key id) {
  if (find(h, id)) return true;
  cache *x = has_usable_storage(h) ? cache_new(h, id, ph__next_seed(h), 0) : NULL;
  if (!x) return false;
  enter(h, x, READ);
  note_change(h, x);
  return true;
}

void ph__cache_set_standing(ph_hub *h, ph_key id, bool is_standing) {
  cache *x = find(h, id);
  if (x) x->is_standing = is_standing;
}

/* A standing cache may be used weeks after the node's return. */
static void confirm(ph_hub *h, cache *x) {
  if (x->is_standing) x->is_from_last_run = false;
  renew(h, x);
}

bool ph__cache_put(ph_hub *h, ph_reg *reg, ph_copy *c) {
  cache *x = NULL;
  if (c->delta) {
    if (ph__cache_complete(h, reg, c)) x = find(h, ph__register_id(reg));
    ph__copy_free(h, c);
  } else {
    ph__copy_keep(h, reg, c); /* which stores the records */
    if (!ph__copy_load_bulk(h, c)) x = take_records(h, c);
    ph__copy_drop(h, c);
  }
  if (!x) return false;
  x->is_fed = true;
  return ph__cache_update(h, ph__register_id(reg), (ph_key){0});
}

static size_t unstored_bodies(const cache *x) {
  const ph_keyed_section *segments = x->records.sections[PH_SECTION_SEGMENTS];
  return segments ? segments->body_bytes : 0;
}

bool ph__cache_update(ph_hub *h, ph_key id, ph_key changes) {
  cache *x = find(h, id);
  if (!x) return false;
  bool is_disk_behind = unstored_bodies(x) > UNSTORED_BUDGETS * ph__budget_bytes(h);
  if (x->is_standing && is_disk_behind) x->is_fed = false;
  if (!x->is_fed) return false;
  int result = load(h, x);
  if (x->is_standing && x->records.bytes != x->bytes) result = PH_EDAMAGED;
  ph_delta_target target = target_of(x);
  if (!result) result = ph__changes_apply(&target, changes);
  if (result < 0) {
    drop(h, x);
    return false;
  }
  note_change(h, x);
  confirm(h, x);
  if (unstored_bodies(x) > ph__budget_bytes(h)) ph__disk_spend(h, 0); /* keeps the writes short */
  return true;
}

bool ph__cache_confirm(ph_hub *h, ph_key id) {
  cache *x = find(h, id);
  if (!x || !x->is_fed || !h->cfg.store) return false;
  confirm(h, x);
  if (x->state == IN_MEMORY) enter(h, x, FLUSHING);
  if (x->state == READ) enter(h, x, ON_DISK);
  return true;
}

/* ---- From the cache to a copy */

ph_bytes *ph__cache_inventory(ph_hub *h, ph_key id) {
  cache *x = find(h, id);
  if (!x) return NULL;
  cancel_reading(h, x);
  if (x->digests && ph__are_digests_coarse(x->digests, x->bytes)) forget_digests(h, x);
  if (x->digests || compute_digests(h, x, false) == 0)
    return ph__inventory_pack(h->env, x->digests);
  drop(h, x);
  return NULL;
}

static int apply_delta(ph_hub *h, cache *x, const ph_bytes *delta) {
  int result = load(h, x);
  ph_delta_target target = target_of(x);
  if (!result) result = ph__delta_apply(&target, delta);
  if (result <= 0) return result;
  ph_note(h->env, "a delta changes cached records", x->id, x->id_len);
  note_change(h, x);
  return 0;
}

bool ph__cache_prune(ph_hub *h, ph_key id, const ph_bytes *delta) {
  cache *x = find(h, id);
  if (!x) return false;
  if (apply_delta(h, x, delta)) {
    drop(h, x);
    return false;
  }
  x->is_fed = true;
  confirm(h, x);
  return true;
}

bool ph__cache_complete(ph_hub *h, const ph_reg *reg, const ph_copy *c) {
  if (!c->delta) return true;
  cache *x = find(h, ph__register_id(reg));
  if (x && apply_delta(h, x, c->delta) == 0) return true;
  if (x) drop(h, x);
  return false;
}

/* One write replaces the mark with the copy. */
void ph__copy_accept(ph_hub *h, ph_reg *reg, ph_copy *c) {
  cache *x = find(h, ph__register_id(reg));
  ph__copy_keep(h, reg, c);
  if (!c->delta) {
    if (x) drop(h, x);
    return;
  }
  PH_ASSERT(x && x->state != ON_DISK);
  ph__note(h, "cached records become a copy", reg->row);
  ph_bytes_unref(h->env, c->delta);
  c->delta = NULL;
  touch_mark(x);
  c->records = x->records;
  x->records = (ph_keyed){0};
  if (x->state == READ) ph__copy_evict_bulk(h, c);
  if (x->is_from_last_run) h->durable.caches.returns_until = ph_due(h->env, RETURN_IDLE_MS);
  cache_free(h, x);
}

/* ---- Free space */

/* The bytes that the disk lacks for `bytes` and so many halves of its reserve. */
static uint64_t lacking_space(ph_hub *h, uint64_t bytes, unsigned halves) {
  ph_store *store = h->cfg.store;
  uint64_t available, total;
  if (!store || !store->get_space || !store->get_space(store, &available, &total)) return 0;
  uint64_t reserve = total / RESERVE_SHARE < MOST_RESERVE ? total / RESERVE_SHARE : MOST_RESERVE;
  if (reserve < LEAST_RESERVE) reserve = LEAST_RESERVE;
  uint64_t needed = bytes + reserve / 2 * halves;
  return needed > available ? needed - available : 0;
}

static void warn_of_space(ph_hub *h) {
  ph_caches *all = &h->durable.caches;
  if (ph_now(h->env) >= all->lacks_space_until)
    ph_logf(h->env, PH_LOG_WARN,
            "hub %s: its disk has too little free space for caches, so large children will fail "
            "over slowly",
            h->id);
  all->lacks_space_until = ph_due(h->env, SPACE_WARNING_MS);
}

/* The margin keeps a node from filling and dropping the same cache over and over. */
bool ph__caches_admit(ph_hub *h, uint64_t bytes) {
  bool fits = lacking_space(h, bytes + bytes / 4, 3) == 0;
  if (!fits) warn_of_space(h);
  return fits;
}

/* Other caches expire soon, or stand for a copy that is coming anyway. */
static void keep_reserve(ph_hub *h) {
  ph_caches *all = &h->durable.caches;
  all->space_check_at = ph_due(h->env, SPACE_CHECK_MS);
  bool is_freeing_space = !ph_list_empty(&h->durable.erasures.all);
  uint64_t lacking = lacking_space(h, 0, is_freeing_space ? 1 : 2);
  PH_EACH_SAFE(cache, x, &all->by_age, by_age) {
    if (lacking == 0) return;
    if (!x->is_standing) continue;
    lacking -= x->bytes < lacking ? x->bytes : lacking;
    drop(h, x);
    warn_of_space(h);
  }
}

/* ---- For operators */

ph_cache_stats ph_hub_cache_stats(const ph_hub *h) {
  const ph_caches *all = &h->durable.caches;
  ph_cache_stats stats = {.lacks_space = ph_now(h->env) < all->lacks_space_until};
  PH_EACH(const cache, x, &all->by_age, by_age) stats.bytes += x->bytes;
  return stats;
}

size_t ph_hub_cached_key_memory(const ph_hub *h) {
  size_t bytes = 0;
  PH_EACH(const cache, x, &h->durable.caches.loaded, loaded)
    bytes += ph__estimate_key_memory(&x->records);
  return bytes;
}

/* ---- Lifetime */

void ph__cache_look(ph_hub *h, const ph_row *r) {
  if (!r->live && !PH_BROKEN(CACHE_STOP)) ph__cache_drop(h, (ph_key){r->id, r->id_len});
}

/* A node with much data may take longer to leave, or to get its copies back, than a cache lasts. */
static uint64_t expiry(const ph_hub *h, const cache *x) {
  if (ph__disk(h) < 0) return 0; /* the disk may be full */
  if (h->self.leaving || PH_BROKEN(CACHE_EXPIRY)) return PH_NEVER;
  uint64_t returns_until = h->durable.caches.returns_until;
  return x->expires_at > returns_until ? x->expires_at : returns_until;
}

static cache *first_flushed(const ph_hub *h) {
  cache *x = PH_FIRST(cache, &h->durable.caches.flushing, flushing);
  return x && is_mark_stored(h, x) ? x : NULL;
}

static void clean_up(ph_hub *h, ph_job *job) {
  cache *oldest = PH_FIRST(cache, &h->durable.caches.by_age, by_age);
  cache *flushed = first_flushed(h);
  if (flushed)
    enter(h, flushed, ON_DISK);
  else if (oldest && ph_now(h->env) >= expiry(h, oldest))
    drop(h, oldest);
  else
    return;
  ph__job_submit(h, job, PH_JOB_CLEANUP, PH_NEEDS_TIME, clean_up);
}

uint64_t ph__caches_run(ph_hub *h) {
  ph_caches *all = &h->durable.caches;
  if (ph_list_empty(&all->by_age)) return PH_NEVER;
  if (ph_now(h->env) >= all->space_check_at)
    keep_reserve(h); /* each write or confirmation takes a turn */
  const cache *oldest = PH_FIRST(cache, &all->by_age, by_age);
  if (!oldest) return PH_NEVER;
  if (!first_flushed(h) && ph_now(h->env) < expiry(h, oldest)) return expiry(h, oldest);
  if (ph_list_empty(&all->cleanup.list))
    ph__job_submit(h, &all->cleanup, PH_JOB_CLEANUP, PH_NEEDS_TIME, clean_up);
  ph__kick(h); /* for the next expiry */
  return PH_NEVER;
}

void ph__caches_init(ph_hub *h) {
  ph_caches *all = &h->durable.caches;
  ph_index_init(&all->by_id, h->env);
  ph_list_init(&all->by_age);
  ph_list_init(&all->flushing);
  ph_list_init(&all->loaded);
  ph_list_init(&all->cleanup.list);
}

void ph__caches_forget(ph_hub *h) {
  ph_caches *all = &h->durable.caches;
  PH_EACH_SAFE(cache, x, &all->by_age, by_age) cache_free(h, x);
  ph_index_deinit(&all->by_id);
  ph_index_init(&all->by_id, h->env);
}
