/* Stores the records of a large copy over many writes, because all children of the node
 * wait for the write that is under way.
 *
 * Meanwhile the records are loose: the storage has no copy for them, but a mark. One atomic write
 * replaces the mark with the copy. Loose records that a crash has left are erased (erasure.h).
 *
 * Segments are stored as they arrive, so that the copy need not fit into memory. So are those of a
 * restore, whose partial copies belong to their sweeps until they are kept.
 *
 * Records are also listed and freed over many turns. A second that stalls as it replaces its copy
 * would be given up, and the next copy would stall it again. */
#include "hub/internal.h"

enum { RECORD_COST = 16 /* bytes of a piece for each record in a write */, ORDER_BITS = 12 };

typedef struct garbage {
  ph_list list; /* in ph_staging.garbage */
  ph_job job;
  ph_keyed records;
  ph_index_iter at;
} garbage;

/* COUNTS and PLACES are a counting sort by the first bits of the hashes, so that one write touches
 * few pages of the storage's index. */
typedef enum sweep_step { RECEIVES, COUNTS, PLACES, WRITES } sweep_step;

typedef struct sweep {
  ph_list list; /* in ph_staging.sweeps */
  ph_copy *copy;
  uint64_t seed, *hashes;
  uint64_t restore; /* its identity with the lowest bit set; 0: the copy comes from a peer */
  size_t count, done;
  sweep_step step;
  ph_index_iter at;
  uint32_t *starts; /* of the buckets; behind `hashes`, in their block */
  size_t id_len;
  char id[];
} sweep;

static size_t records_per_write(const ph_hub *h) {
  return h->node->piece_bytes / RECORD_COST + 1;
}

static bool needs_sweep(const ph_hub *h, const ph_keyed *k) {
  bool is_large = ph__keyed_count(k) > records_per_write(h) || k->bytes > ph__budget_bytes(h);
  return is_large && h->registry.unstored.noted;
}

static ph_key id_of(const sweep *s) {
  return (ph_key){s->id, s->id_len};
}

static void touch_mark(ph_hub *h, const sweep *s) {
  char name[PH_RECORD_NAME];
  ph__unstored(h, PH_RECORD_KEYED, name, ph__name_keyed(s->seed, PH_LOOSE_MARK, id_of(s), name));
}

static ph_keyed take(ph_keyed *k) {
  ph_keyed records = *k;
  *k = (ph_keyed){.seed = k->seed};
  return records;
}

static void free_some(ph_hub *h, ph_job *job) {
  garbage *g = PH_CONTAINER(job, garbage, job);
  if (!ph__keyed_clear_some(h->env, &g->records, &g->at, records_per_write(h))) {
    ph__job_submit(h, job, PH_JOB_CLEANUP, PH_NEEDS_TIME, free_some);
    return;
  }
  ph_list_remove(&job->list);
  ph_list_remove(&g->list);
  ph_free(h->env, g);
}

void ph__release_records(ph_hub *h, ph_keyed *k) {
  garbage *g = ph__keyed_count(k) > records_per_write(h) ? ph_zalloc(h->env, sizeof *g) : NULL;
  if (!g) {
    ph__keyed_clear(h->env, k);
    return;
  }
  g->records = take(k);
  ph_list_push(&h->durable.staging.garbage, &g->list);
  ph_list_init(&g->job.list);
  ph__job_submit(h, &g->job, PH_JOB_CLEANUP, PH_NEEDS_TIME, free_some);
}

static void list_some(ph_hub *h, sweep *s) {
  const ph_keyed *k = &s->copy->records;
  size_t left = records_per_write(h);
  for (const ph_keyed_record *x; (x = ph__keyed_next(k, &s->at));) {
    size_t bucket = x->hash >> (64 - ORDER_BITS);
    if (s->step == COUNTS)
      s->starts[bucket + 1]++;
    else
      s->hashes[s->starts[bucket]++] = x->hash;
    if (--left == 0) return;
  }
  for (size_t i = 0; s->step == COUNTS && i < 1 << ORDER_BITS; i++)
    s->starts[i + 1] += s->starts[i];
  s->at = (ph_index_iter){0};
  s->step++;
}

static void write_some(ph_hub *h, sweep *s) {
  size_t room = ph__disk_room(h, 1), bytes = 0;
  size_t least = ph__budget_bytes(h) / records_per_write(h); /* that a record counts for */
  for (; s->done < s->count && bytes < room; s->done++) {
    const ph_keyed_record *x = ph__keyed_by_hash(&s->copy->records, s->hashes[s->done]);
    size_t size = ph__record_value(x).n;
    ph__record_unstored(h, id_of(s), s->seed, x);
    bytes += size > least ? size : least;
  }
  ph__disk_spend(h, bytes);
}

/* The shortest goes first, so that a very large sleeper holds up no child that is being called. */
static sweep *most_urgent(const ph_hub *h) {
  sweep *best = NULL;
  PH_EACH(sweep, s, &h->durable.staging.sweeps, list) {
    if (s->done == s->count) continue;
    if (!best || s->copy->records.bytes < best->copy->records.bytes) best = s;
  }
  return best;
}

static void stage_some(ph_hub *h, ph_job *job) {
  sweep *s = h->durable.cluster.is_closed ? NULL : most_urgent(h);
  if (!s) return;
  s->step == WRITES ? write_some(h, s) : list_some(h, s);
  ph__job_submit(h, job, PH_JOB_COPY, PH_NEEDS_DISK, stage_some);
}

static sweep *sweep_new(ph_hub *h, ph_key id, ph_copy *c) { /* NULL: no memory */
  sweep *s =
      ph_index_new(&h->durable.staging.by_seed, ph_hash64(c->records.seed), sizeof *s + id.n);
  if (!s) return NULL;
  s->copy = c;
  s->seed = c->records.seed;
  s->id_len = id.n;
  memcpy(s->id, id.p, id.n);
  ph_list_push(&h->durable.staging.sweeps, &s->list);
  touch_mark(h, s);
  c->is_loose = true;
  return s;
}

static void sweep_free(ph_hub *h, sweep *s) {
  ph_list_remove(&s->list);
  ph_index_remove(&h->durable.staging.by_seed, ph_hash64(s->seed), s);
  ph_free(h->env, s->hashes);
  ph_free(h->env, s);
}

static void finish(ph_hub *h, sweep *s) {
  PH_ASSERT(s->restore || (s->step == WRITES && s->done == s->count));
  if (s->restore) ph__copy_records_changed(h, s->copy); /* a rewrite carries only the bodies over */
  touch_mark(h, s);
  sweep_free(h, s);
}

static bool has_seed(const void *item, const void *seed) {
  return ((const sweep *)item)->seed == *(const uint64_t *)seed;
}

static sweep *find(const ph_hub *h, uint64_t seed) {
  return ph_index_find(&h->durable.staging.by_seed, ph_hash64(seed), has_seed, &seed);
}

/* ---- Copies */

static sweep *sweep_for(ph_hub *h, ph_key id, ph_copy *c) { /* NULL: no memory */
  return c->is_loose ? find(h, c->records.seed) : sweep_new(h, id, c);
}

int ph__stage_segments(ph_hub *h, ph_key id, ph_copy *partial, ph_key changes) {
  if (!ph__has_bodies(&partial->records) || !h->registry.unstored.noted) return 0;
  const sweep *s = sweep_for(h, id, partial);
  if (!s) return PH_ENOMEM;
  for (ph_keyed_change change; ph__keyed_take_change(&changes, &change);) {
    const ph_keyed_record *x = ph__keyed_get(&partial->records, change.key);
    if (!x || !ph__segment_body(x)) continue;
    ph__record_unstored(h, id, s->seed, x);
    ph__disk_spend(h, change.value.n);
  }
  return 0;
}

void ph__staging_swap(ph_hub *h, ph_copy *partial, ph_copy *c) {
  ph_keyed none = c->records;
  c->records = partial->records;
  partial->records = none;
  c->is_loose = partial->is_loose;
  partial->is_loose = false;
  if (c->is_loose) find(h, c->records.seed)->copy = c;
}

int ph__stage(ph_hub *h, ph_key id, ph_copy *c) {
  if (!c->is_loose && !needs_sweep(h, &c->records)) return 0;
  sweep *s = sweep_for(h, id, c);
  size_t count = ph__keyed_count(&c->records);
  size_t starts_bytes = ((1 << ORDER_BITS) + 1) * sizeof *s->starts;
  if (!s || !(s->hashes = ph_alloc(h->env, count * sizeof *s->hashes + starts_bytes)))
    return PH_ENOMEM;
  s->starts = memset(s->hashes + count, 0, starts_bytes);
  s->count = count;
  s->step = count ? COUNTS : WRITES;
  ph__job_submit(h, &h->durable.staging.job, PH_JOB_COPY, PH_NEEDS_DISK, stage_some);
  return 0;
}

bool ph__is_staging(const ph_hub *h, const ph_copy *c) {
  const sweep *s = c->is_loose ? find(h, c->records.seed) : NULL;
  return s && s->done < s->count;
}

void ph__staging_end(ph_hub *h, ph_copy *c) {
  sweep *s = find(h, c->records.seed);
  PH_ASSERT(s && s->copy == c);
  c->is_loose = false;
  if (c->reg) {
    finish(h, s);
    return;
  }
  ph__erase_records(h, id_of(s), s->seed);
  sweep_free(h, s);
}

/* ---- Restores */

/* No two nodes may have the same seed, because an export merges their storages. */
static uint64_t restored_seed(const ph_hub *h, uint64_t identity, ph_key id) {
  return ph_hash(id.p, id.n, ph_hash64(h->seed) ^ identity);
}

ph_copy *ph__restored_copy(const ph_hub *h, uint64_t identity, ph_key id) {
  const sweep *s = find(h, restored_seed(h, identity, id));
  return s ? s->copy : NULL;
}

static ph_copy *restored_copy_new(ph_hub *h, uint64_t identity, ph_key id) { /* NULL: no memory */
  ph_copy *c = ph__copy_new(h);
  if (!c) return NULL;
  c->records.seed = restored_seed(h, identity, id);
  sweep *s = sweep_new(h, id, c);
  if (!s) {
    ph__copy_free(h, c);
    return NULL;
  }
  s->restore = identity | 1;
  return c;
}

int ph__restored_stage(ph_hub *h, uint64_t identity, ph_key id, ph_key changes) {
  ph_copy *c = ph__restored_copy(h, identity, id);
  if (!c) c = restored_copy_new(h, identity, id);
  if (!c || ph__copy_update(h, c, (ph_key){0}, changes) < 0) return PH_ENOMEM;
  return ph__stage_segments(h, id, c, changes);
}

void ph__restored_discard(ph_hub *h, uint64_t identity) {
  PH_EACH_SAFE(sweep, s, &h->durable.staging.sweeps, list)
    if (s->restore == (identity | 1)) ph__copy_free(h, s->copy);
}

/* ---- The storage */

bool ph__loose_records(const ph_hub *h, uint64_t seed, ph_keyed **records) {
  const sweep *s = find(h, seed);
  *records = s ? &s->copy->records : NULL;
  return s || ph__is_being_erased(h, seed);
}

void ph__loose_each(ph_hub *h, ph_record_fn *each, void *ctx) {
  char name[PH_RECORD_NAME];
  PH_EACH(const sweep, s, &h->durable.staging.sweeps, list) {
    ph_key id = id_of(s);
    ph__each_segment(&s->copy->records, id, each, ctx);
    each(ctx, PH_RECORD_KEYED, name, ph__name_keyed(s->seed, PH_LOOSE_MARK, id, name));
    for (size_t i = 0; i < s->done; i++)
      each(ctx, PH_RECORD_KEYED, name, ph__name_keyed(s->seed, s->hashes[i], id, name));
  }
  ph__erasures_each_mark(h, each, ctx);
}

void ph__sweeps_end(ph_hub *h) {
  PH_EACH_SAFE(sweep, s, &h->durable.staging.sweeps, list)
    if (s->restore) ph__copy_free(h, s->copy);
  for (garbage *g; (g = PH_FIRST(garbage, &h->durable.staging.garbage, list));)
    free_some(h, &g->job);
  PH_EACH_SAFE(sweep, s, &h->durable.staging.sweeps, list) sweep_free(h, s);
}
