/* One write is under way at a time. What changes meanwhile goes into the next one, so many answers
 * share a sync of the disk.
 *
 * Group commit: a fast disk would still make many small writes under load. So after a write that
 * many have waited for, the next one waits briefly until there are as many again. The waiters
 * are the saves and claims of awake children: a call must not wait for a group of repairs. */
#include "hub/internal.h"

enum {
  UNHURRIED_MS = 500,
  MANY = 8192,      /* records that have changed: a write begins, before packing them takes long */
  HANGS_MS = 10000, /* and 1 ms for each KB: a write that takes longer counts as failed meanwhile */
  SLOW_MS = 500,    /* and 1 ms for each 10 KB */
  SLOW_WRITES = 2,  /* in a row: a single one may only seem slow, because the node was busy */
  SLOW_AT_ONCE = 6, /* times the limit: a write that is still under way needs no second one */
  SLOW_REMEMBERED_MS = 60000,
  REST_MS = 20,
  REST_NS_A_BYTE = 100, /* writes that fail take a small part of the node's time */
  REWRITE_REST = 4,     /* times the duration of a failed write of all records */
  LOG_MS = 60000
};

enum {
  LEAST_GROUP = 6,           /* waiters; the calls of a lone caller have fewer */
  GROUP_NS_A_WAITER = 50000, /* less than the CPU time of its call */
  MOST_GROUP_MS = 2
};

void ph__storage_begin(ph_hub *h) {
  ph_buf_init(&h->storage.changes, h->env);
  ph_buf_init(&h->storage.verifier.ids, h->env);
  ph_buf_init(&h->storage.verifier.segments, h->env);
  ph_index_init(&h->storage.keys, h->env);
}

void ph__storage_end(ph_hub *h) {
  h->registry.unstored.noted = false;
  if (h->cfg.store) h->cfg.store->close(h->cfg.store);
  h->cfg.store = NULL;
  ph__fence_end(&h->storage.whole);
  ph_buf_deinit(&h->storage.changes);
  ph_buf_deinit(&h->storage.verifier.ids);
  ph_buf_deinit(&h->storage.verifier.segments);
  ph__record_keys_free(&h->storage.keys);
}

static void say(ph_hub *h, int err, const char *why) {
  ph_storage *s = &h->storage;
  if (!err && s->err) ph_logf(h->env, PH_LOG_WARN, "hub %s: its storage is written again", h->id);
  if (!err || (s->err && ph_now(h->env) < s->log_at)) return;
  s->log_at = ph_due(h->env, LOG_MS);
  ph_logf(h->env, PH_LOG_ERROR, "hub %s: its storage cannot be written: %s", h->id, why);
}

uint64_t ph_hub_slow_write(const ph_hub *h) {
  const ph_storage *s = &h->storage;
  uint64_t now = ph_now(h->env), so_far = s->writing ? now - s->slow.began : 0;
  if (so_far > s->slow.limit * (s->slow.writes ? 1 : SLOW_AT_ONCE)) return so_far / PH_MS(1);
  return s->slow.writes >= SLOW_WRITES && now < s->slow.until ? s->slow.took / PH_MS(1) : 0;
}

static void time_write(ph_hub *h) {
  ph_storage *s = &h->storage;
  uint64_t now = ph_now(h->env);
  s->slow.took = now - s->slow.began;
  s->slow.writes = s->slow.took > s->slow.limit ? s->slow.writes + 1 : 0;
  s->slow.until = now + PH_MS(SLOW_REMEMBERED_MS);
  if (s->slow.writes < SLOW_WRITES || now < s->slow.log_at) return;
  s->slow.log_at = now + PH_MS(LOG_MS);
  ph_logf(h->env, PH_LOG_WARN, "hub %s: its disk is slow: a write has taken %llu ms", h->id,
          (unsigned long long)(s->slow.took / PH_MS(1)));
}

static void open_group(ph_hub *h) {
  ph_storage *s = &h->storage;
  uint64_t delay = (uint64_t)s->group.expected * GROUP_NS_A_WAITER;
  if (delay > PH_MS(MOST_GROUP_MS)) delay = PH_MS(MOST_GROUP_MS);
  s->group.until = s->group.expected >= LEAST_GROUP ? ph_now(h->env) + delay : 0;
}

void ph_hub_stored(ph_hub *h, int err, const char *why) {
  ph_storage *s = &h->storage;
  ph_index_iter it = {0};
  say(h, err, why);
  if (!err && !s->anew) time_write(h);
  for (const ph_record_key *k; err && (k = ph_index_next(&s->keys, &it));)
    ph__unstored(h, (ph_record_kind)k->bytes[0], k->bytes + 1, k->len - 1u);
  if (err == PH_EDAMAGED) ph_hub_damaged(h, why);
  if (err && s->anew) ph__unstored_all(h);
  if (!err && h->cfg.store->verifies) ph__verify_files_checked(h);
  s->rest_until = err ? ph_due(h->env, REST_MS) + ph_buf_size(&s->changes) * REST_NS_A_BYTE : 0;
  if (err && s->anew) s->rest_until += REWRITE_REST * (ph_now(h->env) - s->slow.began);
  s->err = err;
  if (!err) s->written = s->writing;
  if (!err) ph__durable_stored(h, s->writing);
  if (s->writing > s->tried) s->tried = s->writing;
  s->writing = 0;
  open_group(h);
  ph__erasures_stored(h, err);
  if (!err) ph__segments_stored(h, s->anew ? NULL : &s->keys);
  if (!err) ph__durable_evict(h, s->anew ? NULL : &s->keys);
  ph__record_keys_free(&s->keys);
  if (!err) ph_buf_reset(&s->changes);
  ph__kick(h);
}

static void write(ph_hub *h) {
  ph_storage *s = &h->storage;
  ph_unstored *u = &h->registry.unstored;
  s->keys = u->keys;
  s->anew = u->all;
  s->writing = h->acks.flush;
  s->due = 0;
  s->group.expected = s->group.waiters;
  s->group.waiters = 0;
  ph_index_init(&u->keys, h->env);
  u->all = false;
  h->cfg.store->format = ph__storage_format(h);
  h->cfg.store->is_damaged = ph__durable_is_damaged(&h->durable);
  h->cfg.store->verifies = s->verifier.step == PH_VERIFY_FILES;
  uint64_t findings = ph__durable_damage_findings(&h->durable);
  if (s->err) ph_buf_reset(&s->changes);
  int err = ph__records_pack(h, s->anew ? NULL : &s->keys, &s->changes);
  s->packed = err ? 0 : s->writing;
  if (err && ph__durable_damage_findings(&h->durable) != findings)
    err = PH_EDAMAGED; /* in an evicted state */
  s->slow.began = ph_now(h->env);
  s->slow.limit = PH_MS(SLOW_MS + ph_buf_size(&s->changes) / 10240);
  s->hangs_at = ph_due(h->env, HANGS_MS + ph_buf_size(&s->changes) / 1024);
  if (err)
    ph_hub_stored(h, err, ph_err_text(err));
  else
    h->cfg.store->write(h->cfg.store, ph_buf_at(&s->changes), ph_buf_size(&s->changes), s->anew);
}

uint64_t ph__storage_run(ph_hub *h) {
  ph_storage *s = &h->storage;
  if (!h->cfg.store) return PH_NEVER;
  if (s->writing && ph_now(h->env) < s->hangs_at) return s->hangs_at;
  if (ph__durable_cluster_id(&h->durable) && ph__storage_format(h) > h->cfg.store->format)
    ph__unstored(h, PH_RECORD_CLUSTER, "", 0); /* an idle hub changes its format too */
  bool awaited = !ph_list_empty(&h->acks.fences[PH_DISK]);
  if (s->writing) {
    say(h, PH_ESTORAGE, "the disk does not answer");
    s->err = PH_ESTORAGE;
  }
  if (s->writing || !ph__is_unstored(h)) { /* there is nothing to wait for */
    s->tried = h->acks.flush;
    s->group.waiters = 0;
    if (awaited) ph__kick(h);
    return PH_NEVER;
  }
  if (!s->due) s->due = ph_due(h->env, UNHURRIED_MS);
  bool many = ph_index_count(&h->registry.unstored.keys) >= MANY && !s->err;
  uint64_t at = awaited || many || s->due < s->rest_until ? s->rest_until : s->due;
  bool is_gathering = !many && s->group.waiters < s->group.expected;
  if (is_gathering && at < s->group.until) at = s->group.until;
  if (ph_now(h->env) < at) return at;
  write(h);
  return s->writing ? s->hangs_at : PH_NEVER;
}
