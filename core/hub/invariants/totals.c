/* The invariants of a whole hub: each counter equals a recount, and each list has the right items.
 */
#include <string.h>

#include "hub/internal.h"
#include "hub/invariants/invariants.h"

#define CHECK_COUNT(counter, recount)                                                              \
  PH_VERIFYF((size_t)(counter) == (size_t)(recount), "%s is %zu, and a recount gives %zu",         \
             #counter, (size_t)(counter), (size_t)(recount))

typedef struct recount {
  size_t rows, live, dirty, undecided, facts, permits;
  size_t children, starting, waiting, asleep, reading, leaving, moves;
} recount;

static size_t length(const ph_list *list) {
  size_t n = 0;
  for (const ph_list *l = list->next; l != list; l = l->next) n++;
  return n;
}

static void count_child(const ph_child *c, recount *n) {
  n->children++;
  n->starting += c->state == PH_CH_STARTING;
  n->waiting += ph__has_failed(c);
  n->asleep += c->state == PH_CH_ASLEEP;
  n->reading += c->reads;
  n->leaving += c->then == PH_THEN_THERE;
  n->moves += ph__move_of(c) != NULL;
}

static void count_row(const ph_row *r, recount *n) {
  n->rows++;
  n->live += r->live != NULL;
  n->dirty += r->dirty;
  n->undecided += !ph_list_empty(&r->undecided);
  n->permits += r->permits;
  for (const ph_fact *f = r->facts; f; f = f->next) n->facts++;
  for (const ph_fact *f = r->passes; f; f = f->next) n->facts++;
  if (r->child) count_child(r->child, n);
}

static void check_bucket(const ph_hub *h, size_t bucket, recount *n) {
  uint64_t digest = 0;
  PH_EACH(const ph_row, r, &h->registry.buckets[bucket], bucket) {
    PH_VERIFY(ph__bucket(r->hash) == bucket);
    ph__check_row(h, r);
    count_row(r, n);
    for (const ph_intent *in = r->live; in; in = in->next) digest ^= ph__intent_hash(h, r, in);
    if (r->stopped) digest ^= ph__stopped_hash(h, r);
  }
  PH_VERIFY(h->registry.digest[bucket] == digest);
}

static void check_registry(const ph_hub *h, recount *n) {
  uint64_t top = ph__statics_digest(h->statics.highest);
  size_t dirty = 0;
  for (size_t b = 0; b < PH_BUCKETS; b++) {
    check_bucket(h, b, n);
    top ^= h->registry.digest[b];
  }
  for (const ph_row *r = h->registry.dirty; r; r = r->next_dirty) dirty++;
  PH_VERIFY(h->registry.top == top);
  CHECK_COUNT(dirty, n->dirty);
  CHECK_COUNT(ph_index_count(&h->registry.rows), n->rows);
  CHECK_COUNT(h->registry.live_count, n->live);
  CHECK_COUNT(length(&h->registry.undecided), n->undecided);
  CHECK_COUNT(h->registry.undecided_count, n->undecided);
  CHECK_COUNT(length(&h->permits.all), n->permits);
}

/* Returns the length of the list. */
static size_t check_child_list(const ph_hub *h, const ph_list *list) {
  PH_EACH(const ph_child, c, list, list) {
    /* A queued durable child leaves the queue while it waits for its saved state. */
    bool restores = c->state == PH_CH_QUEUED && list == &h->children.all && ph__saver_of(c);
    PH_VERIFYF(restores || ph__child_list(c->hub, c->state) == list,
               "child %.*s is not on the list of its state %d", c->row->id_len, c->row->id,
               c->state);
  }
  return length(list);
}

static void check_children(const ph_hub *h, const recount *n) {
  size_t listed = check_child_list(h, &h->children.all) + check_child_list(h, &h->children.queue) +
                  check_child_list(h, &h->moves.holding);
  uint64_t flush = 0;
  CHECK_COUNT(listed, n->children);
  CHECK_COUNT(h->children.count, n->children);
  CHECK_COUNT(h->children.starting, n->starting);
  CHECK_COUNT(ph_index_count(&h->children.tokens), n->starting);
  CHECK_COUNT(h->children.waiting, n->waiting);
  CHECK_COUNT(h->children.asleep, n->asleep);
  CHECK_COUNT(h->children.reading, n->reading);
  CHECK_COUNT(h->moves.count, n->leaving);
  CHECK_COUNT(length(&h->moves.all), n->moves);
  PH_EACH(const ph_child, c, &h->moves.holding, list) {
    PH_VERIFY(c->flush >= flush);
    flush = c->flush;
  }
}

/* Returns the number of the member's facts. */
static size_t check_facts_of(const ph_member *m) {
  size_t held = 0;
  PH_EACH(const ph_fact, f, &m->facts, in_owner) {
    PH_VERIFY(f->owner == m);
    held += f->held;
  }
  CHECK_COUNT(m->held, held);
  return length(&m->facts);
}

static void check_members(const ph_hub *h, const recount *n) {
  size_t hellos = 0, observers = 0, included = 0, facts = check_facts_of(&h->self);
  const char *name = "";
  PH_EACH(const ph_member, m, &h->members.all, all) {
    PH_VERIFY(strcmp(name, m->node->name) <= 0);
    name = m->node->name;
    hellos += ph__runs_hub(m);
    observers += m->phase == PH_OBSERVES;
    included += m->phase == PH_INCLUDED;
    facts += check_facts_of(m);
  }
  CHECK_COUNT(ph_index_count(&h->members.by_node), length(&h->members.all));
  CHECK_COUNT(h->members.hellos, hellos);
  CHECK_COUNT(h->members.observers, observers);
  CHECK_COUNT(h->members.others, included);
  CHECK_COUNT(facts, n->facts);
}

static void check_claims_naming(const ph_hub *h, uint64_t member) {
  size_t claims = 0;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    for (const ph_claim *c = reg->claims; c; c = c->next)
      claims += (size_t)(c->epoch.owner == member) + (size_t)(c->epoch.second == member);
  CHECK_COUNT(ph__claims_naming(h, member), claims);
}

void ph__check_hub(const ph_hub *h) {
  recount n = {0};
  check_registry(h, &n);
  check_children(h, &n);
  check_members(h, &n);
  ph__peers_check(h);
  ph__store_check(h);
  ph__paxos_check(h);
}

/* A peer that uses one start number for two ids could break this rule, so the hub itself does not
 * assert it. Buckets from `sweep` on have yet to be compared with newly learnt ranges. */
void ph__check_idle_hub(const ph_hub *h) {
  ph__check_hub(h);
  PH_EACH(const ph_peer, p, ph__durable_peers(&h->durable), all)
    check_claims_naming(h, p->status.id);
  for (size_t b = 0; b < h->registry.sweep; b++)
    PH_EACH(const ph_row, r, &h->registry.buckets[b], bucket)
      for (const ph_intent *in = r->live; in; in = in->next)
        PH_VERIFYF(!ph__is_ended(h, in->num), "child %.*s: a live start has ended", r->id_len,
                   r->id);
}
