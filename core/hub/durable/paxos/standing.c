/* Keeps *standing* caches of large children on the nodes that would join their pairs after a
 * failure.
 *
 * A periodic review gives each large writer a feed (feed.h) for each such node, and ends all other
 * standing feeds. Their caches then expire. So no change of members or zones needs an event here.
 *
 * These feeds hold nothing of the scheduler's budget. Each peer has its own queues instead, so a
 * slow one delays only its own caches. *Checks* of existing caches do not queue behind *fills* of
 * new ones, since those caches would expire meanwhile. */
#include "hub/durable/paxos/feed.h"
#include "hub/internal.h"
#include "hub/reports/copies.h"

enum {
  REVIEW_MS = 1000, /* and 1 ms for each writer, */
  MOST_REVIEW_MS = 10000,
  CHECKS = 8, /* under way to one peer */
  FILLS = 1,
  NO_ROOM_MS = 2000
};

/* ---- Large writers */

void ph__standing_watch(ph_hub *h, ph_writer *w) {
  if (!ph_list_empty(&w->large) || w->step != PH_WRITER_WRITES) return;
  if (!h->cfg.store || !h->cfg.store->get || !w->epoch.second) return;
  ph_list_push(&h->durable.feeds.large, &w->large);
  h->durable.feeds.large_count++;
}

void ph__standing_unwatch(ph_hub *h, ph_writer *w) {
  if (ph_list_empty(&w->large)) return;
  ph_list_remove(&w->large);
  h->durable.feeds.large_count--;
}

static bool is_large(const ph_hub *h, const ph_writer *w) {
  if (w->is_large) return ph__may_be_large(h, w->own);
  return ph__records_size(w->own) > h->node->large_bytes;
}

/* ---- Reviews */

/* An owner without a quorum may have missed an erasure. */
static bool wants_caches(const ph_hub *h, const ph_writer *w) {
  if (!w->is_large || !w->reg->row->live || w->own->health != PH_COPY_INTACT) return false;
  if (w->retirement != PH_RETIREMENT_NONE || ph__partitioned(&h->self)) return false;
  return !ph__is_erasing(w);
}

static void add_feed(ph_hub *h, ph_writer *w, ph_peer *to) {
  if (h->self.leaving || ph__feed_find(w, to) || !ph__can_be_fed(h, to)) return;
  if (!ph__id_has_storage(to->status.id)) return;
  ph_feed *f = ph__feed_new(h, w, to, PH_PART_OFFER_CHECK);
  if (f) ph_list_push(&to->paxos.checks, &f->list);
}

static void review(ph_hub *h, ph_writer *w) {
  w->is_large = is_large(h, w);
  const ph_peer *successors[PH_SUCCESSORS];
  size_t count = wants_caches(h, w) ? ph__successors(h, w, successors) : 0;
  for (ph_feed *f = w->feeds, *next; f; f = next) {
    next = f->next;
    if (!ph__feed_is_standing(f)) continue;
    bool is_wanted = false;
    for (size_t i = 0; i < count; i++) is_wanted |= successors[i]->status.id == f->peer;
    is_wanted ? ph__feed_poll(h, f) : ph__feed_free(h, f);
  }
  for (size_t i = 0; i < count; i++) add_feed(h, w, ph__peer(h, successors[i]->status.id));
  if (!w->is_large) ph__standing_unwatch(h, w);
}

static void review_next(ph_hub *h, ph_job *job) {
  ph_feeds *all = &h->durable.feeds;
  ph_writer *w = PH_POP(ph_writer, &all->large, large);
  if (!w) return;
  ph_list_push(&all->large, &w->large);
  review(h, w);
  if (--all->unvisited > 0) ph__job_submit(h, job, PH_JOB_CLEANUP, PH_NEEDS_TIME, review_next);
}

const char *ph_hub_cache_holder(ph_hub *h, ph_key id, size_t n) {
  const ph_reg *reg = h->durable.feeds.large_count ? ph__register_find(h, id) : NULL;
  for (const ph_feed *f = reg && reg->writer ? reg->writer->feeds : NULL; f; f = f->next) {
    const ph_peer *to = ph__peer(h, f->peer);
    if (f->step == PH_FEED_FOLLOWS && ph__can_be_fed(h, to) && n-- == 0) return to->name;
  }
  return NULL;
}

/* ---- Queues */

void ph__standing_queue_fill(ph_hub *h, ph_feed *f, ph_peer *to) {
  if (f->offer == PH_PART_OFFER_FILL) to->paxos.fills_at = ph_due(h->env, NO_ROOM_MS);
  f->offer = PH_PART_OFFER_FILL;
  ph_list_remove(&f->list);
  ph_list_push(&to->paxos.fills, &f->list);
}

void ph__standing_drop_peer(ph_hub *h, ph_peer *p) {
  PH_EACH_SAFE(ph_feed, f, &p->paxos.checks, list) ph__feed_free(h, f);
  PH_EACH_SAFE(ph_feed, f, &p->paxos.fills, list) ph__feed_free(h, f);
}

static size_t count_under_way(const ph_hub *h, const ph_feed *like) {
  size_t count = 0;
  PH_EACH(const ph_feed, f, &h->durable.feeds.begun, list)
    count += f->peer == like->peer && f->offer == like->offer && ph__feed_is_under_way(f);
  return count;
}

static void begin_some(ph_hub *h, const ph_peer *to, ph_list *queue, size_t most) {
  for (ph_feed *f; (f = PH_FIRST(ph_feed, queue, list)); ph__feed_begin(h, f))
    if (!ph__can_be_fed(h, to) || count_under_way(h, f) >= most) return;
}

static bool has_urgent_copies(const ph_hub *h) {
  return h->self.leaving || h->durable.feeds.under_way || ph__has_jobs(h, PH_NEEDS_BYTES);
}

uint64_t ph__standing_run(ph_hub *h) {
  ph_feeds *all = &h->durable.feeds;
  if (!all->large_count) return PH_NEVER;
  uint64_t now = ph_now(h->env);
  PH_EACH(ph_peer, p, &h->durable.peers.all, all) {
    begin_some(h, p, &p->paxos.checks, CHECKS);
    if (ph_list_empty(&p->paxos.fills) || now < p->paxos.fills_at) continue;
    if (!has_urgent_copies(h)) begin_some(h, p, &p->paxos.fills, FILLS);
  }
  if (now < all->review_at) return all->review_at;
  uint64_t period = REVIEW_MS + all->large_count;
  all->review_at = now + PH_MS(period < MOST_REVIEW_MS ? period : MOST_REVIEW_MS);
  all->unvisited = all->large_count;
  ph__job_submit(h, &all->review, PH_JOB_CLEANUP, PH_NEEDS_TIME, review_next);
  return all->review_at;
}
