#include "hub/host/find.h"
#include "hub/internal.h"
#include "hub/registry/sorted.h"

enum { WORK_OF_SLICE = 2000, WORK_OF_LOAD = 50, BYTES_PER_WORK = 64 };

typedef struct slice {
  ph_hub *hub;
  const ph_scan_range *range;
  ph_scan *scan;
  size_t work, most_work;
  ph_key reached;
  int err;
} slice;

static unsigned group_of(uint64_t hash) {
  return (unsigned)ph__bucket(hash) / (PH_BUCKETS / PH_SCAN_GROUPS);
}

unsigned ph_hub_scan_group(ph_key id) {
  return group_of(ph_ring_hash(id.p, id.n));
}

ph_scan_roster ph_hub_scan_roster(const ph_hub *h) {
  const ph_peer *self = ph__durable_self(&h->durable);
  return (ph_scan_roster){.id = ph_hash64(ph__durable_cluster_id(&h->durable)) +
                                ph__durable_roster_number(&h->durable),
                          .size = ph__roster_size(h),
                          .is_voter = self && self->voter};
}

/* A frozen voter misses the claims of the next roster, which may be in use already. Without
 * voters, the caller has no majority to count, so this node's own view has to be complete. */
static bool can_answer(ph_hub *h) {
  if (h->session || ph__observes(h) || ph__is_frozen(h)) return false;
  if (ph__has_voters(h)) return ph__certainty(h) != PH_UNCERTAIN;
  return ph_hub_coverage(h) == PH_COVERS_ALL;
}

static ph_checksum checksum_of(const ph_row *r) {
  ph_epoch e = r->reg && r->reg->claims ? r->reg->claims->epoch : (ph_epoch){0};
  uint64_t id = ph_hash64(r->hash);
  return (ph_checksum){id, ph_hash64(ph_hash64(ph_hash64(id + e.counter) + e.owner) + e.second)};
}

static void add(ph_checksum *to, ph_checksum sum) {
  to->ids += sum.ids;
  to->epochs += sum.epochs;
}

static bool has_prefix(const ph_row *r, ph_key type) {
  return r->id_len > type.n && r->id[type.n] == ':' && memcmp(r->id, type.p, type.n) == 0;
}

static bool is_actor(const ph_spec *spec, ph_key type) {
  return ph__is_actor(spec) && ph_key_is(&type, spec->function, spec->function_len);
}

/* True if no write can have been acknowledged under the claim without reaching this node's copy. */
static bool has_all_writes(const ph_hub *h, const ph_claim *c) {
  uint64_t self = ph__durable_self(&h->durable)->status.id;
  if (h->company.is_from_backup || (h->cfg.store && h->cfg.store->is_backup)) return false;
  return c->flags & PH_CLAIM_WITNESSED ||
         (c->epoch.owner == self && !(c->flags & PH_CLAIM_LAZY_OWNER)) ||
         (c->epoch.second == self && !(c->flags & PH_CLAIM_LAZY_SECOND));
}

/* The copy of a sleeper that waits for its turn to claim, if that has the last state which was
 * committed under the only claim. A sleep mark is written only after all changes are committed. */
static ph_copy *unclaimed_sleeper(const ph_hub *h, const ph_row *r) {
  const ph_claim *last = r->reg->claims;
  ph_copy *c = r->reg->copies;
  if (!last || last->next || !(last->flags & PH_CLAIM_COMMITTED) || !has_all_writes(h, last))
    return NULL;
  if (!c || c->next || c->kind != PH_COPY_VALUE || !c->wake_at) return NULL;
  bool is_current = ph__epoch_compare(c->epoch, last->epoch) == 0;
  return is_current && ph_number_eq(c->num, r->live->num) ? c : NULL;
}

static bool stays(const ph_hub *h, uint64_t id) {
  const ph_peer *p = ph__peer(h, id);
  return p && p->member && !p->member->leaving && !ph__drained(p->member);
}

/* True if both replicas stay where they are, so that nothing depends on the next claim. */
static bool has_whole_pair(const ph_hub *h, const ph_copy *c) {
  return stays(h, c->epoch.owner) && (!c->epoch.second || stays(h, c->epoch.second));
}

static int cache_fields(ph_hub *h, ph_copy *c, size_t *work) {
  if (c->has_fields) return 0;
  int err = ph__copy_cache_fields(h, c);
  *work += WORK_OF_LOAD + (c->state ? c->state->len / BYTES_PER_WORK : 0);
  return err;
}

/* An actor that is neither read nor deferred makes the checksums differ, so the caller asks again.
 */
static int scan_actor(slice *x, const ph_row *r, ph_checksum sum) {
  ph_hub *h = x->hub;
  ph_scan *scan = x->scan;
  unsigned group = group_of(r->hash);
  bool defers_all = scan->groups[group].method == PH_SCAN_DEFER;
  ph_key name = {r->id + x->range->type.n + 1, r->id_len - x->range->type.n - 1};
  ph_saver *s = ph__saver_of(r->child);
  ph_copy *c;
  bool awaits_turn = s && s->handle.state == PH_HANDLE_OPENING && s->handle.dormant;
  if (awaits_turn && !ph__is_ruined(r->reg)) { /* see pacing.c */
    c = defers_all ? NULL : unclaimed_sleeper(h, r);
    if (!c && !defers_all) ph__writer_promote(h, r->reg->writer, PH_JOB_SOUGHT);
    if (!c) return 0;
    if (has_whole_pair(h, c)) ph__pacing_pause(h);
  } else if (defers_all || !s || !ph__is_committed_under_highest_claim(&s->handle)) {
    return scan->defer(scan, name, sum);
  } else {
    c = ph__own_copy(r->reg);
  }
  int err = cache_fields(h, c, &x->work);
  if (err) return err == PH_ENOMEM ? err : 0;
  add(&scan->groups[group].read, sum);
  if (!c->fields) return 0;
  x->work += c->fields->len / BYTES_PER_WORK;
  return scan->visit(scan, group, name, c->fields);
}

/* Other children may have such ids too. Those with a register are counted, because a node that
 * knows only the claims cannot tell them from actors. */
static int scan_row(slice *x, const ph_row *r) {
  ph_scan_group *group = &x->scan->groups[group_of(r->hash)];
  if (group->method == PH_SCAN_SKIP) return 0;
  bool is_live_actor = r->live && is_actor(r->live->spec, x->range->type);
  if (!is_live_actor && !ph__has_claims(r)) return 0;
  ph_checksum sum = checksum_of(r);
  add(&group->known, sum);
  bool is_sole_holder = r->child && r->live && !r->live->next && r->facts && !r->facts->next;
  if (!is_sole_holder) return 0;
  if (is_live_actor) return scan_actor(x, r, sum);
  add(&group->read, sum);
  return 0;
}

static bool visit_row(void *ctx, const ph_row *r) {
  slice *x = ctx;
  if (ph__sorted_compare(r, x->range->last) > 0) return false;
  if (x->scan && has_prefix(r, x->range->type)) x->err = scan_row(x, r);
  if (++x->work < x->most_work) return !x->err;
  x->reached = (ph_key){r->id, r->id_len};
  return false;
}

int ph_hub_scan(ph_hub *h, const ph_scan_range *range, ph_scan *scan, ph_key *reached) {
  if (!can_answer(h)) return PH_EBUSY;
  int err = ph__sorted_build(h);
  *reached = range->after;
  scan->work = 0;
  if (err) return err == PH_EAGAIN ? 0 : err;
  slice x = {.hub = h, .range = range, .scan = scan, .most_work = WORK_OF_SLICE};
  ph__sorted_walk(h, range->after, visit_row, &x);
  *reached = x.reached;
  scan->work = x.work;
  return x.err;
}

int ph_hub_scan_ahead(ph_hub *h, const ph_scan_range *range, size_t count, ph_key *id) {
  int err = ph__sorted_build(h);
  if (err) return err;
  slice x = {.hub = h, .range = range, .most_work = count};
  ph__sorted_walk(h, range->after, visit_row, &x);
  *id = x.reached;
  return 0;
}
