/* The decision of a claim: which copy the owner continues, and which forks it has to merge.
 *
 * The candidates are the copies here and those that came with the answers. A lower claim may have
 * later writes than any of them. So each such claim has to be settled first: by the answer of a
 * node of its pair, which is fenced from then on and has returned all that it acknowledged. */
#include "hub/durable/paxos/writer.h"
#include "hub/internal.h"

typedef struct choice {
  ph_hub *h;
  ph_writer *w;
  ph_reg *reg;
  bool strict;
  ph_copy *base;      /* NULL: the register is empty */
  ph_copy *demoted;   /* the base, if that is an import which keeps its lineage */
  ph_copy *voided;    /* the highest copy, if its start has ended */
  ph_lineage lineage; /* of the base; grows by the claims that are settled */
  bool waits, blocked, lost;
  bool has_read_error; /* which may pass, so the claim is repeated */
} choice;

static ph_copy *next_candidate(const choice *x, const ph_copy *prev) {
  ph_copy *next = prev ? prev->next : x->reg->copies;
  return next || (prev && !prev->reg) ? next : x->w->attempt->offers;
}

#define EACH_CANDIDATE(c, x) for (ph_copy *c = NULL; (c = next_candidate(x, c));)

/* ---- With a roster, the highest epoch and version win */

static ph_copy *highest(const choice *x) {
  const ph_claim *floor = ph__highest_committed(x->reg);
  ph_copy *best = NULL;
  EACH_CANDIDATE(c, x) {
    int order = floor ? ph__epoch_compare(c->epoch, floor->epoch) : 1;
    if (ph__is_import(c) || order < 0 || (order == 0 && floor->flags & PH_CLAIM_DELETED)) continue;
    if (!best || (ph__copy_compare(c, best) > 0 && !PH_BROKEN(HIGHEST))) best = c;
  }
  return best;
}

/* ---- Without one, every copy counts that no other one includes */

static const ph_copy *find_tombstone(const choice *x, ph_number num) {
  EACH_CANDIDATE(c, x)
  if (c->kind == PH_COPY_TOMBSTONE && ph_number_eq(c->num, num)) return c;
  return NULL;
}

/* A start from the other side of a partition may outlive the stop that this claim writes. The
 * tombstone must not continue its copy, which would retire that copy. */
static bool outlives_stop(const choice *x, const ph_copy *c) {
  const ph_handle *handle = x->w->handle;
  return !ph_number_eq(c->num, handle->num) && !ph__is_ended(x->h, c->num) &&
         (handle->removes || find_tombstone(x, handle->num));
}

static bool is_live_value(const choice *x, const ph_copy *c) {
  return c->kind == PH_COPY_VALUE && !ph__is_obsolete(x->h, x->reg, c->num) &&
         !find_tombstone(x, c->num) && !outlives_stop(x, c);
}

static bool includes(const ph_copy *a, const ph_copy *b) {
  ph_lineage l;
  ph__lineage_of(a->lineage, &l);
  return ph__lineage_includes(&l, b);
}

/* Of two copies with the same changes the later one stays, and of two equal ones the first. */
static bool is_head(const choice *x, const ph_copy *c) {
  if (!is_live_value(x, c)) return false;
  if (x->demoted && includes(x->demoted, c)) return false;
  bool is_before = true;
  EACH_CANDIDATE(other, x) {
    if (other == c) is_before = false;
    if (other == c || !is_live_value(x, other) || !includes(other, c)) continue;
    int order = ph__copy_compare(other, c);
    if (order > 0 || (order == 0 && is_before) || !includes(c, other)) return false;
  }
  return true;
}

/* Like the instances after a partition: the one whose lineage began first stays. */
static bool goes_before(const choice *x, const ph_copy *a, const ph_copy *b) {
  ph_number num = x->w->handle->num;
  if (ph__has_state(a) != ph__has_state(b)) return ph__has_state(a);
  if (ph_number_eq(a->num, num) != ph_number_eq(b->num, num)) return ph_number_eq(a->num, num);
  if (a->since != b->since) return a->since < b->since;
  if (a == x->w->own || b == x->w->own) return a == x->w->own;
  return ph__copy_compare(a, b) > 0;
}

static ph_copy *first_head(const choice *x) {
  ph_copy *best = NULL;
  EACH_CANDIDATE(c, x)
  if (is_head(x, c) && (!best || goes_before(x, c, best))) best = c;
  return best;
}

/* ---- Claims that may hide later writes */

static bool is_witnessed(const choice *x, const ph_claim *c) {
  const ph_buf *all = &x->w->attempt->witnessed;
  for (size_t at = 0; at < ph_buf_size(all); at += sizeof c->epoch)
    if (memcmp(ph_buf_at(all) + at, &c->epoch, sizeof c->epoch) == 0) return true;
  return c->flags & PH_CLAIM_WITNESSED;
}

static bool has_answered(const choice *x, uint64_t id) {
  const ph_peer *p = id ? ph__peer(x->h, id) : NULL;
  return p == x->h->durable.peers.self || ph__has_answered(x->w->attempt, p);
}

/* A lazy node that has crashed since may have lost writes that it had acknowledged. */
static bool is_settled(const choice *x, const ph_claim *c) {
  unsigned lazy = PH_BROKEN(UNSURE) ? 0 : c->flags;
  return is_witnessed(x, c) || (has_answered(x, c->epoch.owner) && !(lazy & PH_CLAIM_LAZY_OWNER)) ||
         (has_answered(x, c->epoch.second) && !(lazy & PH_CLAIM_LAZY_SECOND));
}

static void await(choice *x, ph_peer *p) {
  x->waits = true;
  if (p && ph__is_responsive(p)) return;
  x->blocked = true;
  if (p) p->paxos.awaited = true;
}

/* Without a roster both sides of a partition go on, unless an absent storage has the state, or the
 * child sleeps and nobody needs it on this side. */
static bool awaits_node(choice *x, uint64_t id) {
  if (!id || has_answered(x, id)) return false;
  ph_peer *p = ph__peer(x->h, id);
  if (p && ph__is_dead(p)) return false;
  const ph_handle *handle = x->w->handle;
  bool is_worth_waiting =
      !handle->removes && (ph__id_has_storage(id) || (handle->dormant && !x->base));
  if (!x->strict && !(p && p->member) && !is_worth_waiting) return false;
  await(x, ph__peer_ensure(x->h, id));
  return true;
}

static void await_pair(choice *x, const ph_claim *c) {
  if (PH_BROKEN(PAIR)) return;
  if (PH_BROKEN(CACHE_SETTLES) && ph__has_cache(x->h, ph__register_id(x->reg))) return;
  bool owner = awaits_node(x, c->epoch.owner), second = awaits_node(x, c->epoch.second);
  if (!owner && !second && !ph__is_ended(x->h, c->num)) x->lost = true;
}

static bool has_copy_of(const choice *x, const ph_claim *claim) {
  EACH_CANDIDATE(c, x)
  if (!ph__is_import(c) && ph__epoch_compare(c->epoch, claim->epoch) >= 0) return true;
  return false;
}

static void settle_strict(choice *x) {
  for (const ph_claim *c = x->reg->claims->next; c; c = c->next) {
    if (c->flags & PH_CLAIM_DELETED || (x->base && ph__epoch_compare(c->epoch, x->base->epoch) < 0))
      return;
    bool committed = c->flags & PH_CLAIM_COMMITTED;
    /* A committed claim without a copy means that a storage was restored from an older backup. */
    if (!is_settled(x, c) || (committed && !has_copy_of(x, c))) await_pair(x, c);
    if (committed) return;
  }
}

/* Might a node that has not answered hold a change under this claim that the other node lacks? */
static bool may_have_unacknowledged_change(const choice *x, const ph_claim *c) {
  if (x->w->own && ph__epoch_compare(x->w->own->epoch, c->epoch) == 0) return false;
  return c->epoch.second && !(has_answered(x, c->epoch.owner) && has_answered(x, c->epoch.second));
}

static bool has_copy_under(const choice *x, ph_epoch e) {
  EACH_CANDIDATE(c, x)
  if (!ph__is_import(c) && ph__epoch_compare(c->epoch, e) == 0) return true;
  return false;
}

/* While all claims from the highest down are settled, the candidates have every change that was
 * acknowledged under them. Any other change must not become a fork when its node returns. */
static void exclude_unacknowledged(choice *x, const ph_lineage *known) {
  for (const ph_claim *c = x->reg->claims->next; c && is_settled(x, c); c = c->next)
    if (may_have_unacknowledged_change(x, c) && !ph__lineage_has_epoch(known, c->epoch))
      ph__lineage_add_unchanged(&x->lineage, c->epoch, !has_copy_under(x, c->epoch));
}

static void settle_all(choice *x) {
  ph_lineage known = {0};
  EACH_CANDIDATE(c, x)
  if (!ph__is_import(c)) ph__lineage_merge(&known, c->lineage);
  if (!PH_BROKEN(UNACKNOWLEDGED)) exclude_unacknowledged(x, &known);
  for (const ph_claim *c = x->reg->claims->next; c; c = c->next) {
    if (ph__is_obsolete(x->h, x->reg, c->num)) continue;
    if (!ph__lineage_has_claim(&known, c->epoch) && !is_settled(x, c)) {
      await_pair(x, c);
      /* Its nodes may be behind a partition. What they hold is merged when they are back. */
      if (!has_answered(x, c->epoch.owner) && !has_answered(x, c->epoch.second) &&
          (!ph__peer(x->h, c->epoch.owner) || !ph__is_dead(ph__peer(x->h, c->epoch.owner))))
        continue;
    }
    if (!PH_BROKEN(COVER)) ph__lineage_add_claim(&x->lineage, c->epoch);
  }
}

/* ---- Imports, which count only while this cluster has no value of its own */

static bool is_continued(const choice *x, const ph_copy *import) {
  EACH_CANDIDATE(c, x)
  if (ph__format_1_continues(c, import)) return true;
  return false;
}

/* After a restart, only reading an import shows that it is the remains of a damaged copy. */
static bool is_unusable(const choice *x, ph_copy *import) {
  if (x->strict && import->reg && !ph__is_irreparable(import))
    (void)!ph__copy_load_bulk(x->h, import);
  return ph__is_remains(x->h, import);
}

static ph_copy *best_import(const choice *x) {
  ph_copy *best = NULL;
  EACH_CANDIDATE(c, x) {
    if (!ph__is_import(c) || ph__is_obsolete(x->h, x->reg, c->num)) continue;
    if (c == x->w->own && c->kind == PH_COPY_IMPORTED) return c; /* its instance is running */
    if (is_unusable(x, c)) continue;
    if ((!best || ph__copy_compare(c, best) > 0) && !is_continued(x, c)) best = c;
  }
  return best;
}

/* Each imported state is on two nodes, so one absent node takes none along, unless a pair has
 * been lost. */
static void await_importers(choice *x, bool found) {
  size_t absent = 0;
  bool is_within_horizon = false;
  PH_EACH(ph_peer, p, &x->h->durable.peers.all, all) {
    if (!(p->status.flags & PH_HAS_IMPORTS) || ph__is_dead(p) || has_answered(x, p->status.id))
      continue;
    if (ph__is_responsive(p)) await(x, p);
    bool may_return = !ph__is_responsive(p) && (x->strict || ph__id_has_storage(p->status.id));
    absent += may_return;
    is_within_horizon |= may_return && ph__may_have_import(x->h, p, x->reg);
  }
  bool may_miss_import = x->lost || (absent > 1 && is_within_horizon);
  if (found || !may_miss_import) return;
  PH_EACH(ph_peer, p, &x->h->durable.peers.all, all)
    if (p->status.flags & PH_HAS_IMPORTS) (void)awaits_node(x, p->status.id);
}

static bool is_dead(const choice *x, uint64_t id) {
  const ph_peer *p = ph__peer(x->h, id);
  return p && ph__is_dead(p);
}

/* After a loss, a node that has returned under a new id may have a later value than the members.
 * If a majority has died, the claim of that value may be unknown. */
static void prefer_later_import(choice *x) {
  ph_epoch pair = x->base->epoch;
  bool has_dead_node = is_dead(x, pair.owner) || is_dead(x, pair.second);
  bool has_lost_majority = x->h->durable.roster.refounded > 0;
  bool may_lack_claims = has_lost_majority && has_dead_node;
  if (!x->lost && !may_lack_claims) return;
  await_importers(x, true);
  ph_copy *import = best_import(x);
  if (!import || import->kind != PH_COPY_IMPORTED) return;
  bool is_accounted_for = !x->lost && ph__claim_find(x->reg, import->epoch);
  if (!is_accounted_for && ph__copy_compare(import, x->base) > 0) x->base = import;
}

/* A rollback brings the old mode back, in which any copy includes one without changes. So all
 * writes between a switch and the next rollback count as one change, which the epochs order. */
static void add_roster_change(choice *x) {
  const ph_durable *d = &x->h->durable;
  if (ph__quorum_size(x->h)) return;
  ph__lineage_add_change(&x->lineage, (ph_epoch){1, d->cluster.id, d->roster.switch_id});
}

static void settle(choice *x) {
  if (x->strict) add_roster_change(x);
  if (x->base && !x->strict) ph__lineage_after(x->base, &x->lineage);
  ph__lineage_keep_last_change(&x->lineage, x->w->epoch.counter);
  x->strict ? settle_strict(x) : settle_all(x);
}

/* True for an import that a pair of this cluster wrote, and that lacks at most some segments. */
static bool is_demoted(choice *x, ph_copy *import) {
  if (import->kind != PH_COPY_IMPORTED || !import->epoch.second) return false;
  if (!ph__claim_find(x->reg, import->epoch)) return false;
  int err = import->reg ? ph__copy_load_bulk(x->h, import) : 0; /* which finds other damage */
  x->has_read_error = err && err != PH_EDAMAGED;
  return !err && import->health == PH_COPY_INTACT;
}

/* After a loss without a roster, a demoted copy wins against its ancestors. It keeps its lineage,
 * so an ancestor that returns later is no fork. */
static void prefer_demoted(choice *x) {
  ph_copy *import = best_import(x);
  if (!import || !ph_number_eq(import->num, x->w->handle->num)) return;
  if (find_tombstone(x, import->num) || !is_demoted(x, import)) return;
  bool is_latest = !x->base || (ph__copy_compare(import, x->base) > 0 && includes(import, x->base));
  if (!is_latest) return;
  await_importers(x, true);
  x->demoted = import;
  x->base = import;
  settle(x);
}

/* A fresh state would replace the last copy, so that takes the operator's stop of the child. A
 * ruined child stays ruined while a node with its remains is absent. */
static void protect_remains(choice *x, bool is_deleted) {
  ph_candidacy *a = x->w->attempt;
  const ph_handle *handle = x->w->handle;
  if (a->remains == PH_REMAINS_NONE && !ph__has_remains(x->h, x->reg, handle->num)) return;
  bool may_get_copy = x->waits && !(x->blocked && x->reg->was_ruined);
  bool starts_afresh = !x->base && !may_get_copy && !is_deleted && !handle->removes;
  ph_remains found = starts_afresh ? PH_REMAINS_ONLY : PH_REMAINS_SOME;
  if (starts_afresh) await(x, NULL);
  if (found == a->remains) return;
  a->remains = found;
  if (starts_afresh) ph__report_remains(x->h, x->reg->row);
  ph__row_dirty(x->h, x->reg->row); /* callers or a stop may be waiting */
}

/* ---- The outcome */

/* The cause of the start's tombstone; PH_CAUSE_PLAIN: there is none. */
static uint64_t deletion(const choice *x) {
  ph_number num = x->w->handle->num;
  const ph_copy *last = x->strict ? x->base : find_tombstone(x, num);
  if (last && (last->kind != PH_COPY_TOMBSTONE || !ph_number_eq(last->num, num)))
    return PH_CAUSE_PLAIN;
  if (last) return last->cause == PH_CAUSE_PLAIN ? PH_CAUSE_UNKNOWN : last->cause;
  const ph_claim *floor = x->strict ? ph__highest_committed(x->reg) : NULL;
  bool deleted = floor && floor->flags & PH_CLAIM_DELETED && ph_number_eq(floor->num, num);
  return deleted ? PH_CAUSE_UNKNOWN : PH_CAUSE_PLAIN;
}

/* What a plain child has saved ends with its start. A durable state ends only by a tombstone. */
static bool is_void(const choice *x, const ph_copy *c) {
  bool is_durable = c->spec && c->spec->durable;
  return c->kind == PH_COPY_TOMBSTONE || (!is_durable && ph__is_obsolete(x->h, x->reg, c->num));
}

/* The minority of a partition can stop a child whose first save it has missed, and then writes no
 * tombstone. The child may have saved after that stop. */
static void report_void(const choice *x, ph_copy *c) {
  if (!ph__has_state(c) || !c->may_be_fork || PH_BROKEN(MISSED_SAVE)) return;
  ph_bytes *state = ph__copy_read(x->h, c);
  ph__report_dropped(x->h, x->reg->row, state,
                     "its start was ended by a node that had not reached this one");
  ph_bytes_unref(x->h->env, state);
}

static int collect_forks(const choice *x, ph_unmerged **out) {
  *out = NULL;
  if (x->strict || PH_BROKEN(FORKS)) return 0;
  EACH_CANDIDATE(c, x) {
    if (c == x->base || !is_head(x, c)) continue;
    ph_unmerged *fork = ph_zalloc(x->h->env, sizeof *fork);
    if (!fork) return PH_ENOMEM;
    fork->next = *out;
    *out = fork;
    ph_lineage lineage;
    ph__lineage_after(c, &lineage);
    if (ph__lineage_pack(x->h->env, &lineage, &fork->lineage)) return PH_ENOMEM;
    if (ph__has_state(c) && !(fork->state = ph__copy_read(x->h, c))) return PH_ENOMEM;
  }
  return 0;
}

static void note_absorbed(const choice *x) {
  EACH_CANDIDATE(c, x) {
    if (ph_number_eq(c->num, x->w->handle->num) || !ph__has_state(c)) continue;
    if (is_head(x, c) && !ph__is_ended(x->h, c->num)) x->w->absorbed = c->num;
  }
}

/* The cache can complete only the base. False: it is dropped, so the next claim gets whole copies.
 */
static bool complete_offers(const choice *x) {
  EACH_CANDIDATE(c, x) {
    bool is_partial_fork = c->delta && c != x->base && !x->strict && is_head(x, c);
    if (!is_partial_fork || PH_BROKEN(CACHE_FORK)) continue;
    ph__cache_drop(x->h, ph__register_id(x->reg));
    return false;
  }
  return !x->base || ph__cache_complete(x->h, x->reg, x->base);
}

static void take_offer(const choice *x, ph_copy *c) {
  ph_copy **at = &x->w->attempt->offers;
  while (*at != c) at = &(*at)->next;
  *at = c->next;
  ph__copy_accept(x->h, x->reg, c);
}

static void relabel(const choice *x, ph_copy *own, ph_bytes *lineage) {
  ph_hub *h = x->h;
  const ph_intent *in = ph__intent_find(x->reg->row, x->w->handle->num);
  if (in) {
    ph_spec *spec = ph_spec_ref(in->spec);
    ph_bytes *meta = ph_bytes_ref(in->meta);
    ph_spec_unref(&h->specs, own->spec);
    ph_bytes_unref(h->env, own->meta);
    own->spec = spec;
    own->meta = meta;
  }
  ph_bytes_unref(h->env, own->lineage);
  own->lineage = lineage;
  own->epoch = x->w->epoch;
  own->num = x->w->handle->num;
  own->version = 1;
  own->is_orphan = false;
  own->may_be_fork = own->may_be_fork && ph__may_be_split(h, own);
  if (own->kind != PH_COPY_TOMBSTONE) ph__copy_set_kind(h, own, PH_COPY_VALUE);
  ph__copy_changed(h, own);
}

/* A few records cost less than the claim that follows a refused renewal. */
static bool is_worth_renewing(const ph_hub *h, const ph_copy *c, const ph_peer *second) {
  enum { PIECE_FRACTION = 16 };
  if (PH_BROKEN(RENEW)) return false;
  if (c->evicted.bytes) return true;
  if (!second->member) return false;
  return c->records.bytes > h->node->piece_bytes / PIECE_FRACTION;
}

/* The owner of a claim has its copy before the commit. After a refusal, the base is this node's own
 * uncommitted copy, so the next claim sends everything. */
static bool should_second_have(const choice *x, const ph_copy *c) {
  const ph_writer *w = x->w;
  const ph_claim *last = ph__claim_find(x->reg, c->epoch);
  bool is_written_by_second = w->epoch.second == c->epoch.owner;
  if (!last || !(last->flags & PH_CLAIM_COMMITTED || is_written_by_second)) return false;
  if (c == w->own && c->version != w->sent_version) return false;
  return w->epoch.second == c->epoch.second || is_written_by_second;
}

/* The records need not be read and sent if the second was of the last pair too. The second checks
 * that it has the same version. */
static void plan_first_write(const choice *x) {
  ph_writer *w = x->w;
  const ph_copy *c = x->base;
  const ph_peer *second = w->epoch.second ? ph__peer(x->h, w->epoch.second) : NULL;
  bool has_value = c && c->kind == PH_COPY_VALUE && ph__has_state(c);
  bool renews =
      has_value && second && should_second_have(x, c) && is_worth_renewing(x->h, c, second);
  ph__writer_plan(w, renews ? PH_NEXT_RENEWAL : PH_NEXT_WHOLE);
  w->base = renews ? (ph_version){c->epoch, c->version} : (ph_version){0};
}

/* The base becomes the writer's own copy, under the new epoch. */
static int take_over(choice *x) {
  ph_hub *h = x->h;
  ph_writer *w = x->w;
  ph_copy *fresh = x->base ? NULL : ph__copy_new(h);
  ph_unmerged *forks = NULL;
  ph_bytes *lineage = NULL;
  bool imports = x->base && ph__is_import(x->base);
  if (imports) ph__lineage_add_import(&x->lineage, x->base);
  /* Changes that the last second lacks are acknowledged under this epoch. A child writes its sleep
   * mark only when all changes are committed. */
  bool has_changes = w->own && w->dirty && (!w->own->wake_at || w->unstored);
  w->in_lineage = !x->strict && (imports || has_changes);
  w->had_voters = x->strict;
  if (w->in_lineage) ph__lineage_add_change(&x->lineage, w->epoch);
  if ((!x->base && !fresh) || collect_forks(x, &forks) ||
      ph__lineage_pack(h->env, &x->lineage, &lineage)) {
    ph__forks_free(h, forks);
    ph__copy_free(h, fresh);
    return PH_ENOMEM;
  }
  if (!x->strict) note_absorbed(x);
  if (x->voided) report_void(x, x->voided);
  if (fresh) fresh->since = w->handle->since;
  if (fresh) ph__copy_keep(h, x->reg, fresh);
  if (x->base && !x->base->reg) take_offer(x, x->base);
  plan_first_write(x);
  w->own = fresh ? fresh : x->base;
  relabel(x, w->own, lineage);
  ph__forks_free(h, w->forks);
  w->forks = forks;
  (void)ph__retire_below(h, x->reg, w->epoch, &x->lineage);
  return 0;
}

/* Without a roster, the other start's holder may be ending this one at the same moment. There the
 * start that the registry prefers takes the state over instead. */
static bool belongs_to_other_start(const choice *x) {
  const ph_handle *handle = x->w->handle;
  return x->strict && x->base && ph__has_state(x->base) &&
         !ph_number_eq(x->base->num, handle->num) && ph__intent_find(x->reg->row, x->base->num);
}

void ph__claim_decide(ph_hub *h, ph_writer *w) {
  choice x = {.h = h, .w = w, .reg = w->reg, .strict = ph__roster_size(h) > 0};
  PH_ASSERT(ph__epoch_compare(w->reg->claims->epoch, w->epoch) == 0);
  x.base = x.strict ? highest(&x) : first_head(&x);
  settle(&x);
  if (x.lost && !x.strict) prefer_demoted(&x);
  bool removed = !x.strict && w->own && w->own->kind == PH_COPY_TOMBSTONE;
  bool continues = w->own && (x.base == w->own || removed || PH_BROKEN(GO_ON));
  uint64_t cause = continues ? PH_CAUSE_PLAIN : deletion(&x);
  bool deleted = cause != PH_CAUSE_PLAIN;
  if (continues) {
    x.base = w->own;
  } else if (deleted || (x.base && is_void(&x, x.base))) {
    x.voided = x.strict && !deleted ? x.base : NULL;
    x.base = NULL;
  }
  if (!x.base && !deleted) {
    x.base = best_import(&x);
    await_importers(&x, x.base != NULL);
  } else if (x.base && x.strict && !PH_BROKEN(LATER_IMPORT)) {
    prefer_later_import(&x);
  }
  protect_remains(&x, deleted);
  ph__writer_block(h, w, x.blocked);
  if (x.waits) return;
  /* The tombstone that was found may be uncommitted, so it is written again. */
  if (deleted && !w->own) {
    w->handle->removes = true;
    w->handle->cause = cause;
  }
  if (w->own && (x.base != w->own || (x.lost && x.strict && !PH_BROKEN(AFTER_LOSS)))) {
    ph__writer_end(h, w, PH_HANDLE_FENCED);
  } else if (belongs_to_other_start(&x)) {
    ph__writer_end(h, w, PH_HANDLE_SUPERSEDED);
  } else if (x.has_read_error || !complete_offers(&x) || take_over(&x)) {
    ph__writer_delay(h, w);
  } else {
    if (x.lost && !w->handle->removes) ph__report_lost(h, w->reg->row);
    ph__writer_won(h, w);
  }
}
