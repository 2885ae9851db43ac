#include <string.h>

#include "hub/internal.h"
#include "hub/reports/faults.h"

enum {
  MOST_RECORDS = 10000, /* a bad deploy shows in far fewer */
  CRASHES = 3,          /* in a row make a fault */
  EARLY_CRASH_MS = 2000,
  WARNING_MS = 600000 /* a warning ends so long after the last failure */
};

typedef struct record {
  uint64_t hash;
  uint64_t start; /* the counter of the child's number */
  ph_entry *entry;
  ph_bytes *reason;
  uint64_t failed_at; /* ns */
  uint64_t ran_at;    /* when the next instance began to run here, ns; 0: none has */
  uint64_t lived;     /* how long the instance ran before its crash, ns */
  ph_fault fault;
  uint32_t count;       /* of failures in a row */
  uint8_t hangs;        /* starts that were abandoned as too slow, since the child last ran here */
  uint32_t early_count; /* of crashes in a row, each right after its start */
  bool fails_elsewhere; /* by the last news of other nodes */
  bool is_testified;    /* a holder has said that the child fails there too */
  bool sleeps_unlisted; /* while it sleeps, only a database knows the child */
  bool had_state;       /* see ph_failure */
  bool is_outgoing;     /* the child has failed to leave this node */
  size_t len;
  char id[];
} record;

static bool has_id(const void *item, const void *key) {
  const record *x = item;
  return ph_key_is(key, x->id, x->len);
}

static record *find_id(const ph_hub *h, uint64_t hash, ph_key id) {
  return ph_index_find(&h->children.rejections.records, hash, has_id, &id);
}

static record *find(const ph_hub *h, const ph_row *r) {
  return find_id(h, r->hash, (ph_key){r->id, r->id_len});
}

static void record_free(ph_hub *h, record *x) {
  ph_bytes_unref(h->env, x->reason);
  ph_entry_unref(&h->specs, x->entry);
  ph_free(h->env, x);
}

static void drop(ph_hub *h, record *x) {
  ph_index_remove(&h->children.rejections.records, x->hash, x);
  record_free(h, x);
}

void ph__rejections_begin(ph_hub *h) {
  ph_index_init(&h->children.rejections.records, h->env);
}

void ph__rejections_end(ph_hub *h) {
  ph_index_iter it = {0};
  for (record *x; (x = ph_index_next(&h->children.rejections.records, &it));) record_free(h, x);
  ph_index_deinit(&h->children.rejections.records);
}

static bool is_of_state(ph_fault fault) {
  return fault == PH_FAULT_INSTALL || fault == PH_FAULT_MIGRATION || fault == PH_FAULT_NEWER;
}

/* ---- What other nodes show */

bool ph__may_run_elsewhere(ph_hub *h, const ph_row *r) {
  if (r->live->spec->nodes && ph_hub_is_guided(h)) {
    ph_member *homes[2];
    size_t n = ph__homes_of(h, r, 2, homes);
    return n > 1 || (n == 1 && homes[0] != &h->self);
  }
  return ph__others_may_run(h, r->live->spec);
}

/* While the child is between two nodes, or asleep, the last answer stays. */
static void update(const ph_hub *h, record *x, const ph_row *r) {
  x->is_testified |= r->testimony == PH_FAILS_ELSEWHERE;
  for (const ph_fact *f = r->passes; f; f = f->next)
    if (f->owner != &h->self && f->serial) x->fails_elsewhere = true;
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (f->owner != &h->self && f->state == PH_FACT_RUNNING) x->fails_elsewhere = false;
}

void ph__rejection_look(ph_hub *h, const ph_row *r) {
  record *x = r->live ? find(h, r) : NULL;
  if (x) update(h, x, r);
}

/* ---- Failures and successes */

static record *record_new(ph_hub *h, const ph_row *r, ph_entry *entry) {
  ph_index *records = &h->children.rejections.records;
  if (ph_index_count(records) >= MOST_RECORDS) return NULL;
  record *x = ph_index_new(records, r->hash, sizeof *x + r->id_len);
  if (!x) return NULL;
  x->hash = r->hash;
  x->entry = entry;
  entry->refs++;
  x->len = r->id_len;
  memcpy(x->id, r->id, x->len);
  return x;
}

void ph__record_fault(const ph_child *c, ph_fault fault, ph_bytes *reason) {
  ph_hub *h = c->hub;
  record *x = find(h, c->row);
  if (x && x->entry != c->spec->entry) {
    drop(h, x);
    x = NULL;
  }
  if (!x && !(x = record_new(h, c->row, c->spec->entry))) return;
  if (x->fault != fault || x->start != ph__child_num(c).counter) x->count = x->early_count = 0;
  x->fault = fault;
  x->start = ph__child_num(c).counter;
  x->count++;
  x->failed_at = ph_now(h->env);
  x->ran_at = 0;
  x->had_state = c->spec->durable && !ph__has_fresh_register(c);
  x->is_outgoing = false;
  x->sleeps_unlisted = h->session && c->spec->sleep_after;
  ph_bytes_unref(h->env, x->reason);
  x->reason = ph_bytes_ref(reason);
  update(h, x, c->row);
}

void ph__record_hang(const ph_child *c, ph_bytes *reason) {
  ph__record_fault(c, PH_FAULT_START, reason);
  record *x = find(c->hub, c->row);
  if (x && x->hangs < UINT8_MAX) x->hangs++;
}

unsigned ph__count_hangs(const ph_hub *h, const ph_row *r) {
  const record *x = find(h, r);
  return x && x->fault == PH_FAULT_START ? x->hangs : 0;
}

static uint64_t uptime(const ph_hub *h, const record *x) { /* since the failure, ns */
  return x->ran_at ? ph_now(h->env) - x->ran_at : 0;
}

/* An instance of a series of crashes has to outlive the last one by far. */
static bool has_recovered(const ph_hub *h, const record *x) {
  bool is_series = x->fault == PH_FAULT_CRASH && x->count > 1;
  bool has_outlived = !is_series || uptime(h, x) >= 2 * x->lived;
  return uptime(h, x) >= PH_MS(has_outlived ? PH_STABLE_MS : PH_SETTLED_MS);
}

/* Some permanent children end normally as a routine. That is a failure only if the child stayed up
 * under the code before, and has not done so since it came here. `lived` is in ns. */
static bool is_routine_end(const ph_child *c, const record *x, uint64_t lived) {
  bool must_stay_up =
      c->row->testimony == PH_HAS_WORKED_HERE && c->spec->restart == PH_RESTART_PERMANENT;
  bool has_stayed_up = lived >= PH_MS(PH_STABLE_MS) || (!x && ph__own_fact(c)->has_crashed);
  return !must_stay_up || has_stayed_up;
}

void ph__record_crash(ph_child *c, const ph_proc *p, ph_bytes *reason) {
  ph_hub *h = c->hub;
  record *x = find(h, c->row);
  uint64_t age_s = ph_now(h->env) / PH_MS(1000) - p->born;
  uint64_t lived = x && x->ran_at ? uptime(h, x) : PH_MS(1000) * age_s;
  if (ph_reason_clean(reason) && is_routine_end(c, x, lived)) return;
  if (lived >= PH_MS(PH_SETTLED_MS)) {
    if (x) drop(h, x);
    return;
  }
  ph__record_fault(c, PH_FAULT_CRASH, reason);
  x = find(h, c->row);
  if (!x) return;
  x->lived = lived;
  x->early_count = lived <= PH_MS(EARLY_CRASH_MS) || x->count == 1 ? x->early_count + 1 : 0;
}

bool ph__crashes_at_once(const ph_child *c) {
  const record *x = find(c->hub, c->row);
  return x && x->fault == PH_FAULT_CRASH && x->early_count > CRASHES;
}

void ph__rejection_runs(const ph_child *c) {
  record *x = find(c->hub, c->row);
  if (x && x->fault == PH_FAULT_START)
    drop(c->hub, x);
  else if (x && !x->ran_at)
    x->ran_at = ph_now(c->hub->env);
}

static bool is_for_lack_of_resources(const ph_move *m) {
  return ph__move_is_early(m) || !m->reason;
}

void ph__rejection_captured(const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  record *x = find(c->hub, c->row);
  if (!m->err && x && (x->fault == PH_FAULT_CAPTURE || x->fault == PH_FAULT_HANDOVER))
    drop(c->hub, x);
  if (!m->err || is_for_lack_of_resources(m)) return;
  ph__record_fault(c, m->err == PH_EBADRESULT ? PH_FAULT_CAPTURE : PH_FAULT_HANDOVER, m->reason);
  x = find(c->hub, c->row);
  if (x) x->is_outgoing = true;
}

void ph__rejection_installed(const ph_child *c) {
  ph_hub *h = c->hub;
  const ph_move *m = ph__move_of(c);
  record *x = find(h, c->row);
  if (c->proc && !m->err) {
    h->children.rejections.has_migrated |= m->version == PH_VERSION_OLDER;
    if (x && (is_of_state(x->fault) || x->fault == PH_FAULT_HANDOVER)) drop(h, x);
    return;
  }
  if (is_for_lack_of_resources(m)) return;
  ph_fault fault = m->version == PH_VERSION_OLDER ? PH_FAULT_MIGRATION : PH_FAULT_INSTALL;
  if (m->version == PH_VERSION_NEWER) fault = PH_FAULT_NEWER;
  ph__record_fault(c, c->proc && m->err == PH_ETIMEOUT ? PH_FAULT_HANDOVER : fault, m->reason);
}

/* A start function that has failed is recorded already. */
void ph__rejection_exited(const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  if (m->step == PH_AWAITS_ALTER)
    ph__rejection_installed(c);
  else if (m->step != PH_AWAITS_START && m->reason)
    ph__record_fault(c, PH_FAULT_START, m->reason);
}

void ph_hub_meets_version(const ph_proc *p, bool is_newer) {
  const ph_child *c = ph_child_of(p);
  ph_move *m = c ? ph__move_of(c) : NULL;
  if (m && m->step == PH_AWAITS_ALTER)
    m->version = is_newer ? PH_VERSION_NEWER : PH_VERSION_OLDER;
  else if (c && !is_newer) /* a merge, or a standby that takes over */
    c->hub->children.rejections.has_migrated = true;
}

/* ---- Reading */

/* `r` is NULL if the registry does not list the child. */
static bool is_over(const ph_hub *h, const record *x, const ph_row *r) {
  if (!x->sleeps_unlisted && (!r || r->live->num.counter != x->start)) return true;
  if (x->fault == PH_FAULT_CAPTURE) return !r || !r->child || !ph__move_of(r->child);
  return x->fault == PH_FAULT_CRASH && uptime(h, x) >= PH_MS(PH_SETTLED_MS);
}

bool ph__has_rejection(ph_hub *h, const ph_row *r) {
  const record *x = r->live ? find(h, r) : NULL;
  if (!x || x->fault == PH_FAULT_HANDOVER || x->fault == PH_FAULT_NEWER) return false;
  bool is_past = x->count == 1 ? uptime(h, x) > PH_MS(EARLY_CRASH_MS) : has_recovered(h, x);
  return !is_over(h, x, r) && !(x->fault == PH_FAULT_CRASH && is_past);
}

typedef bool record_test(ph_hub *h, const record *x, const void *arg);

/* An index must not change while it is read, so the records go in batches. */
static void drop_all(ph_hub *h, record_test *test, const void *arg) {
  enum { BATCH = 256 };
  record *batch[BATCH];
  for (size_t n = BATCH; n == BATCH;) {
    ph_index_iter it = {0};
    n = 0;
    for (record *x; n < BATCH && (x = ph_index_next(&h->children.rejections.records, &it));)
      if (test(h, x, arg)) batch[n++] = x;
    for (size_t i = 0; i < n; i++) drop(h, batch[i]);
  }
}

static bool has_ended(ph_hub *h, const record *x, const void *) {
  return is_over(h, x, ph_hub_find(h, x->id, x->len));
}

void ph__rejections_tick(ph_hub *h) {
  drop_all(h, has_ended, NULL);
}

/* ---- For the trial */

static bool to_failure(ph_hub *h, const record *x, ph_failure *out) {
  if (x->is_outgoing || has_ended(h, x, NULL)) return false;
  const ph_row *r = ph_hub_find(h, x->id, x->len);
  bool has_other_node =
      ph__others_may_have(h, x->entry) && (!r || ph__others_may_run(h, r->live->spec));
  bool is_excused = x->fails_elsewhere || x->is_testified || !has_other_node;
  *out = (ph_failure){.id = {x->id, x->len},
                      .entry = x->entry,
                      .fault = x->fault,
                      .reason = x->reason,
                      .at = x->failed_at,
                      .is_late = x->fault == PH_FAULT_CRASH && x->lived > PH_MS(PH_STABLE_MS),
                      .is_down = !x->ran_at,
                      .has_recovered = has_recovered(h, x),
                      .fails_elsewhere = is_excused,
                      .had_state = x->had_state};
  return true;
}

static record *find_key(const ph_hub *h, ph_key id) {
  bool may_exist = id.n > 0 && ph_index_count(&h->children.rejections.records) > 0;
  return may_exist ? find_id(h, ph_ring_hash(id.p, id.n), id) : NULL;
}

bool ph__failure_of(ph_hub *h, ph_key id, ph_failure *out) {
  const record *x = find_key(h, id);
  return x && to_failure(h, x, out);
}

bool ph__next_failure(ph_hub *h, ph_index_iter *it, ph_failure *out) {
  for (const record *x; (x = ph_index_next(&h->children.rejections.records, it));)
    if (to_failure(h, x, out)) return true;
  return false;
}

void ph__forget_failure(ph_hub *h, ph_key id) {
  record *x = find_key(h, id);
  if (x) drop(h, x);
}

typedef struct cause {
  const ph_entry *entry;
  uint64_t ended_at;
} cause;

static bool is_due_to(ph_hub *h, const record *x, const void *arg) {
  const cause *c = arg;
  const ph_row *r = ph_hub_find(h, x->id, x->len);
  return x->entry == c->entry && x->failed_at < c->ended_at && !(r && r->child);
}

void ph__forget_failures(ph_hub *h, const ph_entry *entry, uint64_t before) {
  drop_all(h, is_due_to, &(cause){entry, before});
}

/* ---- For operators */

static bool runs_anywhere(const ph_row *r) {
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (ph__has_run(f)) return true;
  return false;
}

static ph_effect effect_of(ph_hub *h, const record *x) {
  const ph_row *r = ph_hub_find(h, x->id, x->len);
  if (is_over(h, x, r)) return PH_EFFECT_NONE;
  if (x->fault == PH_FAULT_CRASH) {
    bool keeps_crashing = x->count >= CRASHES && !has_recovered(h, x);
    if (keeps_crashing && r && r->child) return PH_EFFECT_OUTAGE;
    if (!keeps_crashing) return PH_EFFECT_NONE;
  } else if (x->ran_at && x->fault != PH_FAULT_CAPTURE) {
    return PH_EFFECT_NONE;
  } else if (!x->is_outgoing && r && !runs_anywhere(r)) {
    return PH_EFFECT_OUTAGE;
  }
  if (x->fault == PH_FAULT_NEWER || x->fails_elsewhere || x->is_testified) return PH_EFFECT_NONE;
  if (r && !ph__may_run_elsewhere(h, r)) return PH_EFFECT_NONE;
  if (x->fault == PH_FAULT_HANDOVER && x->count == 1) return PH_EFFECT_NONE; /* may be load */
  bool is_recent = ph_now(h->env) - x->failed_at < PH_MS(WARNING_MS);
  return is_recent ? PH_EFFECT_NO_MOVE : PH_EFFECT_NONE;
}

static bool describe(ph_hub *h, const record *x, ph_rejection *out) {
  *out = (ph_rejection){{x->id, x->len}, x->fault, effect_of(h, x), x->reason};
  return out->effect != PH_EFFECT_NONE;
}

/* True if this node would have to run children with that spec, and has failed to load their code.
 */
static bool is_blocked_by(const ph_hub *h, const ph_spec *spec, const ph_able *a) {
  return spec->entry == a->entry && ph__qualifies(&h->self, spec) && !ph__others_may_run(h, spec);
}

void ph_hub_each_unloadable(ph_hub *h, void (*each)(void *ctx, ph_key id, const char *why),
                            void *ctx) {
  PH_EACH(const ph_able, a, &h->self.able, list) {
    if (!ph__lacks(&h->self, a->entry)) continue;
    PH_EACH(const ph_row, r, &h->registry.undecided, undecided) {
      bool is_waiting = r->live && !r->facts && is_blocked_by(h, r->live->spec, a);
      if (is_waiting) each(ctx, (ph_key){r->id, r->id_len}, a->why);
    }
    PH_EACH(const ph_child, c, &h->children.all, list) { /* One with a state keeps its holder. */
      bool is_waiting = c->state == PH_CH_BACKOFF && is_blocked_by(h, c->spec, a);
      if (is_waiting) each(ctx, (ph_key){c->row->id, c->row->id_len}, a->why);
    }
  }
}

bool ph_hub_next_rejection(ph_hub *h, ph_index_iter *it, ph_rejection *out) {
  for (const record *x; (x = ph_index_next(&h->children.rejections.records, it));)
    if (describe(h, x, out)) return true;
  return false;
}

bool ph_hub_rejection_of(ph_hub *h, const char *id, size_t len, ph_rejection *out) {
  const record *x = find_key(h, (ph_key){id, len});
  return x && describe(h, x, out);
}

bool ph_hub_last_fault(ph_hub *h, const char *id, size_t len, ph_last_fault *out) {
  const record *x = find_key(h, (ph_key){id, len});
  if (!x || has_ended(h, x, NULL)) return false;
  describe(h, x, &out->rejection);
  out->count = x->count;
  out->age = ph_now(h->env) - x->failed_at;
  return true;
}

static const ph_entry *find_failed_migration(ph_hub *h) {
  ph_index_iter it = {0};
  for (const record *x; (x = ph_index_next(&h->children.rejections.records, &it));) {
    const ph_row *r = x->fault == PH_FAULT_MIGRATION ? ph_hub_find(h, x->id, x->len) : NULL;
    if (r) return r->live->spec->entry;
  }
  return NULL;
}

/* Code whose migration fails still gives its version to the children that it creates. */
bool ph_hub_has_raised_versions(ph_hub *h) {
  if (h->children.rejections.has_migrated) return true;
  const ph_entry *entry = find_failed_migration(h);
  PH_EACH(const ph_fact, f, &h->self.facts, in_owner) {
    const ph_child *c = ph__has_run(f) && f->last ? f->row->child : NULL;
    if (c && c->spec->entry == entry && !ph__is_standby(c)) return true;
  }
  return false;
}
