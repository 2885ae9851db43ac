#include <string.h>

#include "hub/internal.h"

enum {
  MOST_RECORDS = 10000, /* a bad deploy shows in far fewer */
  CRASHES = 3,          /* early ones in a row make a fault */
  FIRST_CRASH_S = 10,   /* from the spawn, so it includes `init` */
  WARNING_MS = 600000   /* a warning ends so long after the last failure */
};

typedef struct record {
  uint64_t hash;
  uint64_t start; /* the counter of the child's number */
  ph_bytes *reason;
  uint64_t failed_at; /* ns */
  uint64_t ran_at;    /* when the next instance began to run here, ns; 0: none has */
  ph_fault fault;
  uint32_t count;       /* of failures in a row */
  uint8_t hangs;        /* starts that were abandoned as too slow, since the child last ran here */
  bool fails_elsewhere; /* by the last news of other nodes */
  bool has_worked_here; /* see ph_testimony */
  bool is_testified;    /* a holder has said that the child fails there too */
  bool sleeps_unlisted; /* while it sleeps, only a database knows the child */
  bool has_moved_in;    /* from another node */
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
  return fault == PH_FAULT_INSTALL || fault == PH_FAULT_MIGRATION;
}

/* ---- What other nodes show */

bool ph__may_run_elsewhere(ph_hub *h, const ph_row *r) {
  if (r->live->spec->nodes && ph_hub_is_guided(h)) {
    ph_member *homes[2];
    size_t n = ph__homes_of(h, r, 2, homes);
    return n > 1 || (n == 1 && homes[0] != &h->self);
  }
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && !ph__lacks(m, r->live->spec->entry)) return true;
  return false;
}

/* While the child is between two nodes, or asleep, the last answer stays. */
static void update(const ph_hub *h, record *x, const ph_row *r) {
  x->has_worked_here = r->testimony == PH_HAS_WORKED_HERE;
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

static record *record_new(ph_hub *h, const ph_row *r) {
  ph_index *records = &h->children.rejections.records;
  if (ph_index_count(records) >= MOST_RECORDS) return NULL;
  record *x = ph_index_new(records, r->hash, sizeof *x + r->id_len);
  if (!x) return NULL;
  x->hash = r->hash;
  x->len = r->id_len;
  memcpy(x->id, r->id, x->len);
  return x;
}

void ph__record_fault(const ph_child *c, ph_fault fault, ph_bytes *reason) {
  ph_hub *h = c->hub;
  record *x = find(h, c->row);
  if (!x && !(x = record_new(h, c->row))) return;
  if (x->fault != fault || x->start != ph__child_num(c).counter) x->count = 0;
  x->fault = fault;
  x->start = ph__child_num(c).counter;
  x->count++;
  x->failed_at = ph_now(h->env);
  x->ran_at = 0;
  x->has_moved_in = c->has_moved_in;
  x->sleeps_unlisted = h->session && c->spec->sleep_after;
  ph_bytes_unref(h->env, x->reason);
  x->reason = ph_bytes_ref(reason);
  update(h, x, c->row);
  if (x->count <= CRASHES) h->children.rejections.active_at = x->failed_at;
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

static bool has_outlived_crashes(const ph_hub *h, const record *x) {
  return x->ran_at && ph_now(h->env) - x->ran_at > PH_MS(PH_EARLY_CRASH_MS);
}

/* The child has worked with this node's code, so later failures are not due to a deploy. */
static void clear_suspicion(ph_row *r) {
  r->testimony = PH_NO_TESTIMONY;
  if (r->child) r->child->has_moved_in = false;
}

void ph__record_crash(ph_child *c, const ph_proc *p, ph_bytes *reason) {
  ph_hub *h = c->hub;
  if (ph_reason_clean(reason)) return;
  record *x = find(h, c->row);
  uint64_t age_s = ph_now(h->env) / PH_MS(1000) - p->born;
  if (x && x->ran_at ? !has_outlived_crashes(h, x) : age_s <= FIRST_CRASH_S) {
    ph__record_fault(c, PH_FAULT_CRASH, reason);
    return;
  }
  clear_suspicion(c->row);
  if (x) drop(h, x);
}

bool ph__crashes_at_once(const ph_child *c) {
  const record *x = find(c->hub, c->row);
  return x && x->fault == PH_FAULT_CRASH && x->count > CRASHES;
}

void ph__rejection_runs(const ph_child *c) {
  record *x = find(c->hub, c->row);
  if (x && x->fault == PH_FAULT_START)
    drop(c->hub, x);
  else if (x)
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
  if (m->version == PH_VERSION_NEWER || is_for_lack_of_resources(m)) return;
  ph_fault fault = m->version == PH_VERSION_OLDER ? PH_FAULT_MIGRATION : PH_FAULT_INSTALL;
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
  bool outlasts_sleep = x->sleeps_unlisted && is_of_state(x->fault);
  if (!outlasts_sleep && (!r || r->live->num.counter != x->start)) return true;
  if (x->fault == PH_FAULT_CAPTURE) return !r->child || !ph__move_of(r->child);
  return x->fault == PH_FAULT_CRASH && has_outlived_crashes(h, x);
}

bool ph__has_rejection(ph_hub *h, const ph_row *r) {
  const record *x = r->live ? find(h, r) : NULL;
  return x && x->fault != PH_FAULT_HANDOVER && !is_over(h, x, r);
}

void ph__rejections_tick(ph_hub *h) {
  enum { AT_ONCE = 256 };
  record *over[AT_ONCE];
  size_t n = 0;
  ph_index_iter it = {0};
  for (record *x; n < AT_ONCE && (x = ph_index_next(&h->children.rejections.records, &it));) {
    ph_row *r = ph_hub_find(h, x->id, x->len);
    if (!is_over(h, x, r)) continue;
    if (r && x->fault == PH_FAULT_CRASH) clear_suspicion(r);
    over[n++] = x;
  }
  while (n > 0) drop(h, over[--n]);
}

static ph_blame warn_if_recent(const ph_hub *h, const record *x) {
  return ph_now(h->env) - x->failed_at < PH_MS(WARNING_MS) ? PH_BLAME_WARNING : PH_BLAME_NONE;
}

static ph_blame blame(ph_hub *h, const record *x) {
  const ph_row *r = ph_hub_find(h, x->id, x->len);
  if (is_over(h, x, r) || x->fails_elsewhere || x->is_testified) return PH_BLAME_NONE;
  if (r && !ph__may_run_elsewhere(h, r)) return PH_BLAME_NONE;
  switch (x->fault) {
  case PH_FAULT_INSTALL:
  case PH_FAULT_MIGRATION:
    return x->ran_at ? PH_BLAME_NONE : PH_BLAME_NODE; /* ran_at: the state was given up */
  case PH_FAULT_CAPTURE:
    return PH_BLAME_NODE;
  case PH_FAULT_CRASH:
    if (x->count < CRASHES || !x->has_moved_in) return PH_BLAME_NONE;
    return x->has_worked_here ? PH_BLAME_NODE : warn_if_recent(h, x);
  case PH_FAULT_START:
    return x->has_worked_here ? PH_BLAME_NODE : warn_if_recent(h, x);
  default:
    return x->count > 1 && !x->ran_at ? warn_if_recent(h, x) : PH_BLAME_NONE;
  }
}

static bool describe(ph_hub *h, const record *x, ph_rejection *out) {
  *out = (ph_rejection){{x->id, x->len}, x->fault, blame(h, x), x->reason};
  return out->blame != PH_BLAME_NONE;
}

bool ph_hub_next_rejection(ph_hub *h, ph_index_iter *it, ph_rejection *out) {
  for (const record *x; (x = ph_index_next(&h->children.rejections.records, it));)
    if (describe(h, x, out)) return true;
  return false;
}

bool ph_hub_rejection_of(ph_hub *h, const char *id, size_t len, ph_rejection *out) {
  const record *x = find_id(h, ph_ring_hash(id, len), (ph_key){id, len});
  return x && describe(h, x, out);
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
