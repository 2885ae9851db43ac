/* Finds damage before the other copy is needed.
 *
 * A pass lets the store check its files, and then reads each child's records in the way that a
 * wake-up would. The weekly pass is slow, and its position is stored. A pass is urgent if an
 * operator has asked for it, or if damage is known. A child's segments follow in further steps.
 *
 * Damage makes the hub write new files (durable/store/damage.h). The storage counts as repaired
 * when a whole pass over these has found nothing, and the node has all of its copies again. */
#include "hub/host/verify.h"

#include <string.h>

#include "hub/internal.h"

#define WEEK_MS (UINT64_C(7) * 24 * 3600 * 1000)

enum {
  AFTER_START_MS = 60000,
  CLOCK_CHECK_MS = 3600000, /* the wall clock may jump */
  CHILD_COST = 4096,        /* bytes that a child counts for, in addition to its records */
  STEP_COST = 64 << 10,
  SLOW_COST_PER_MS = 1024,
  URGENT_PAUSE_MS = 1,
  RETRY_MS = 250,
  COUNT_NS = 4000, /* for each register, between two counts of the missing copies */
  STORE_EVERY_MS = 10000
};

static void enter(ph_hub *h, ph_verify_step step) {
  static const uint8_t permitted[] = {
      [PH_VERIFY_IDLE] = 1 << PH_VERIFY_WAITS,
      [PH_VERIFY_WAITS] = 1 << PH_VERIFY_WAITS | 1 << PH_VERIFY_FILES,
      [PH_VERIFY_FILES] = 1 << PH_VERIFY_WAITS | 1 << PH_VERIFY_CHILDREN,
      [PH_VERIFY_CHILDREN] = 1 << PH_VERIFY_WAITS | 1 << PH_VERIFY_IDLE};
  ph_verifier *v = &h->storage.verifier;
  PH_ASSERT(permitted[v->step] >> step & 1);
  v->step = step;
  v->due = 0;
  if (step == PH_VERIFY_WAITS) v->copies = 0;
  ph_buf_deinit(&v->ids);
  ph_buf_deinit(&v->segments);
  ph__kick(h);
}

void ph_hub_verify(ph_hub *h) {
  h->storage.verifier.is_urgent = true;
  h->storage.verifier.bucket = 0;
  enter(h, PH_VERIFY_WAITS);
}

static bool has_new_findings(const ph_hub *h) {
  return h->storage.verifier.findings != ph__durable_damage_findings(&h->durable);
}

static bool is_being_rewritten(const ph_hub *h) {
  return h->registry.unstored.all || (h->storage.writing && h->storage.anew);
}

static void store_progress(ph_hub *h) {
  h->storage.verifier.store_at = ph_due(h->env, STORE_EVERY_MS);
  ph__unstored(h, PH_RECORD_COMPANY, "", 0);
}

/* ---- One child. An error means that the storage cannot tell at the moment. */

static int verify_record(ph_hub *h, const ph_row *r, ph_record_kind kind, size_t *cost) {
  char bytes[1 + PH_RECORD_NAME];
  ph_key key = ph__record_key(kind, r->id, r->id_len, bytes);
  ph_key value;
  int found = h->cfg.store->get(h->cfg.store, key, &value);
  if (found > 0) *cost += value.n;
  bool is_missing = found == 0 && ph__is_record_stored(h, key);
  if (!is_missing && found != PH_EDAMAGED) return found < 0 ? found : 0;
  ph_hub_damaged(h, "a child's record is unreadable");
  return 0;
}

typedef struct pending_segment { /* in ph_verifier.segments */
  uint64_t seed;
  uint8_t key[PH_SEGMENT_KEY];
} pending_segment;

static int queue_segments(ph_hub *h, uint64_t seed, const ph_buf *keys) {
  int err = 0;
  for (size_t at = 0; !err && at < ph_buf_size(keys); at += PH_SEGMENT_KEY) {
    pending_segment x = {.seed = seed};
    memcpy(x.key, ph_buf_at(keys) + at, sizeof x.key);
    err = ph_buf_append(&h->storage.verifier.segments, &x, sizeof x);
  }
  return err;
}

static int verify_keyed(ph_hub *h, const ph_copy *c) {
  ph_buf keys;
  ph_buf_init(&keys, h->env);
  int err = ph__stored_keyed_check(h, c, &keys);
  if (!err) err = queue_segments(h, c->records.seed, &keys);
  ph_buf_deinit(&keys);
  return err;
}

static int verify_cache(ph_hub *h, ph_key id, size_t *cost) {
  ph_buf keys;
  uint64_t seed = 0;
  ph_buf_init(&keys, h->env);
  int err = ph__cache_verify(h, id, &seed, &keys);
  if (!err) err = queue_segments(h, seed, &keys);
  *cost += ph__cache_size(h, id);
  ph_buf_deinit(&keys);
  return err == PH_EDAMAGED ? 0 : err;
}

/* A read reports damage by itself. */
static int verify_next_segment(ph_hub *h, ph_key id) {
  ph_buf *segments = &h->storage.verifier.segments;
  pending_segment x;
  ph_key body = {0};
  memcpy(&x, ph_buf_at(segments), sizeof x);
  int err = ph__segment_recall(h, id, x.seed, (ph_key){x.key, sizeof x.key}, &body);
  if (err && err != PH_ENOTFOUND && err != PH_EDAMAGED) return err;
  ph_buf_consume(segments, err == PH_EDAMAGED ? ph_buf_size(segments) : sizeof x);
  return 0;
}

static int verify_copy(ph_hub *h, ph_copy *c, size_t *cost) {
  ph_bytes *state = NULL;
  int err = c->is_evicted ? ph__stored_state(h, c, &state) : 0;
  ph_bytes_unref(h->env, state);
  if (!err && ph__records_size(c)) err = verify_keyed(h, c);
  *cost += ph__records_size(c);
  if (err != PH_EDAMAGED) return err;
  err = ph__copy_load(h, c); /* which succeeds if the damaged part is in memory */
  if (!err) ph_hub_damaged(h, "a child's record is unreadable");
  return err == PH_EDAMAGED ? 0 : err;
}

static int verify_child(ph_hub *h, const ph_row *r, size_t *cost) {
  const ph_reg *reg = r->reg;
  int err = r->live ? verify_record(h, r, PH_RECORD_CHILD, cost) : 0;
  if (!reg) return err;
  if (!err && reg->claims) err = verify_record(h, r, PH_RECORD_CLAIMS, cost);
  if (!err && reg->copies) err = verify_record(h, r, PH_RECORD_COPIES, cost);
  for (ph_copy *c = reg->copies; c && !err; c = c->next) err = verify_copy(h, c, cost);
  if (!err) err = verify_cache(h, ph__register_id(reg), cost);
  if (!err && reg->copies) h->storage.verifier.copies++;
  if (!ph__durable_is_damaged(&h->durable) && ph__lacks_copy(h, reg))
    ph__damage_note(h, "a saved state is missing");
  return err;
}

/* ---- A pass. These functions return when to continue, ns. */

static uint64_t begin_pass(ph_hub *h) {
  ph_verifier *v = &h->storage.verifier;
  if (is_being_rewritten(h)) return ph_due(h->env, RETRY_MS);
  v->findings = ph__durable_damage_findings(&h->durable);
  store_progress(h);
  h->storage.due = ph_now(h->env);
  enter(h, PH_VERIFY_FILES);
  return PH_NEVER;
}

void ph__verify_files_checked(ph_hub *h) {
  if (h->storage.verifier.step == PH_VERIFY_FILES) enter(h, PH_VERIFY_CHILDREN);
}

static uint64_t end_pass(ph_hub *h) {
  ph_verifier *v = &h->storage.verifier;
  v->bucket = 0;
  v->is_urgent = false;
  v->verified_at = ph_wall(h->env);
  store_progress(h);
  enter(h, PH_VERIFY_IDLE);
  return 0;
}

/* Rows come and go between two steps, so the pass keeps their ids. */
static int list_bucket(ph_hub *h) {
  ph_verifier *v = &h->storage.verifier;
  ph_buf_reset(&v->ids);
  PH_EACH(const ph_row, r, &h->registry.buckets[v->bucket], bucket)
    ph_w_str(&v->ids, r->id, r->id_len);
  if (!v->ids.oom) return 0;
  ph_buf_reset(&v->ids);
  return PH_ENOMEM;
}

static int verify_next_child(ph_hub *h, size_t *cost) {
  ph_buf *ids = &h->storage.verifier.ids, *segments = &h->storage.verifier.segments;
  ph_reader reader;
  const char *id;
  size_t n;
  ph_reader_init(&reader, ph_buf_at(ids), ph_buf_size(ids));
  int err = ph_r_str(&reader, &id, &n, PH_MAX_ID);
  const ph_row *r = err ? NULL : ph__row_find(h, id, n);
  bool has_begun = ph_buf_size(segments) > 0;
  if (r) err = has_begun ? verify_next_segment(h, (ph_key){id, n}) : verify_child(h, r, cost);
  if (r && err) ph__report_unreadable(h, r, err);
  if (!r || (err && !has_begun)) ph_buf_reset(segments);
  if (!err && !ph_buf_size(segments))
    ph_buf_consume(ids, ph_buf_size(ids) - ph_reader_left(&reader));
  *cost += CHILD_COST;
  return err;
}

static uint64_t continue_pass(ph_hub *h) {
  ph_verifier *v = &h->storage.verifier;
  size_t cost = 0;
  while (cost < STEP_COST && v->bucket < PH_BUCKETS) {
    int err = ph_buf_size(&v->ids) ? verify_next_child(h, &cost) : list_bucket(h);
    if (err) return ph_due(h->env, RETRY_MS);
    if (!ph_buf_size(&v->ids)) v->bucket++;
  }
  if (v->bucket == PH_BUCKETS) return end_pass(h);
  if (ph_now(h->env) >= v->store_at) store_progress(h);
  return ph_due(h->env, v->is_urgent ? URGENT_PAUSE_MS : cost / SLOW_COST_PER_MS);
}

/* ---- Between passes */

static bool has_rejoined(const ph_hub *h) {
  if (ph__durable_cluster_id(&h->durable) && !ph__durable_roster_number(&h->durable)) return false;
  return ph__durable_catch_up_step(&h->durable) == PH_CATCH_UP_DONE;
}

static uint64_t await_repair(ph_hub *h) {
  ph_bad_copies bad = ph__request_missing_copies(h);
  h->storage.verifier.bad = bad;
  if (bad.missing || bad.irreparable || !has_rejoined(h))
    return ph_due(h->env, RETRY_MS) + ph__durable_registers(&h->durable) * COUNT_NS;
  ph__damage_repaired(h);
  store_progress(h);
  ph_logf(h->env, PH_LOG_WARN, "hub %s: its storage is repaired", h->id);
  return ph_due(h->env, CLOCK_CHECK_MS);
}

static bool is_pass_due(const ph_hub *h) {
  const ph_verifier *v = &h->storage.verifier;
  uint64_t now = ph_wall(h->env);
  bool was_interrupted = v->bucket > 0;
  bool has_clock_gone_back = now < v->verified_at;
  return was_interrupted || has_clock_gone_back || now - v->verified_at >= WEEK_MS;
}

static uint64_t idle(ph_hub *h) {
  if (is_pass_due(h) && !PH_BROKEN(VERIFY)) {
    enter(h, PH_VERIFY_WAITS);
    return 0;
  }
  return ph__durable_is_damaged(&h->durable) ? await_repair(h) : ph_due(h->env, CLOCK_CHECK_MS);
}

/* The hub is leaving, and its last write is to have the position. */
static uint64_t suspend(ph_hub *h) {
  ph_verifier *v = &h->storage.verifier;
  if (v->step == PH_VERIFY_CHILDREN && v->store_at) store_progress(h);
  v->store_at = 0;
  return PH_NEVER;
}

uint64_t ph__verify_run(ph_hub *h) {
  ph_verifier *v = &h->storage.verifier;
  if (!h->cfg.store->repairs) return PH_NEVER;
  if (h->life.stage != PH_WORKS) return suspend(h);
  if (has_new_findings(h) && !v->is_urgent) ph_hub_verify(h);
  if (ph_now(h->env) < v->due) return v->due;
  switch (v->step) {
  case PH_VERIFY_IDLE:
    return v->due = idle(h);
  case PH_VERIFY_WAITS:
    return v->due = begin_pass(h);
  case PH_VERIFY_CHILDREN:
    return v->due = continue_pass(h);
  default:
    return PH_NEVER;
  }
}

ph_verify_status ph_hub_verify_status(const ph_hub *h) {
  const ph_verifier *v = &h->storage.verifier;
  return (ph_verify_status){.is_running = v->step != PH_VERIFY_IDLE || has_new_findings(h),
                            .is_damaged = ph__durable_is_damaged(&h->durable),
                            .percent = 100 * v->bucket / PH_BUCKETS,
                            .run = h->started,
                            .copies = v->copies,
                            .findings = ph__durable_damage_findings(&h->durable),
                            .losses = h->stats.lost_states,
                            .verified_at = v->verified_at,
                            .missing_copies = v->bad.missing,
                            .irreparable_copies = v->bad.irreparable + ph__count_ruined(h)};
}

static bool is_absent(const ph_hub *h, const ph_peer *p) {
  if (p == ph__durable_self(&h->durable) || p->member || ph__is_dead(p)) return false;
  return ph__id_has_storage(p->status.id);
}

const char *ph_hub_next_absent(const ph_hub *h, const char *prev) {
  const char *next = NULL;
  PH_EACH(const ph_peer, p, ph__durable_peers(&h->durable), all) {
    if (!is_absent(h, p) || strcmp(p->name, prev ? prev : "") <= 0) continue;
    if (!next || strcmp(p->name, next) < 0) next = p->name;
  }
  return next;
}

/* ---- In the storage */

void ph__w_verifier(const ph_hub *h, ph_buf *b) {
  ph_w_uint(b, h->storage.verifier.verified_at);
  ph_w_uint(b, h->storage.verifier.bucket);
  ph_w_bool(b, ph__durable_is_damaged(&h->durable));
}

int ph__r_verifier(ph_hub *h, ph_reader *r) {
  ph_verifier *v = &h->storage.verifier;
  if (ph_r_uint(r, &v->verified_at) || ph_r_u32(r, &v->bucket) || v->bucket >= PH_BUCKETS)
    return PH_EMALFORMED;
  return ph__r_damage(h, r);
}

/* A storage that was never verified is at most as old as its cluster. */
void ph__verify_loaded(ph_hub *h) {
  ph_verifier *v = &h->storage.verifier;
  if (!v->verified_at) v->verified_at = h->self.footing.founded;
  v->due = ph_due(h->env, AFTER_START_MS);
  if (ph__durable_is_damaged(&h->durable)) ph_hub_verify(h);
}
