/* Copies a child's records ahead of a planned claim, while the child still serves.
 *
 * The move, or the claim for a new second, waits until the feeds (feed.h) of the nodes that are
 * about to join the pair have caught up. */
#include "hub/durable/paxos/feed.h"
#include "hub/durable/paxos/stand_in.h"
#include "hub/internal.h"

/* A leaver keeps the second half of its time for the moves themselves. */
static uint64_t leave_due(const ph_hub *h) {
  if (!h->self.leaving) return PH_NEVER;
  uint64_t reserve = PH_MS(h->cfg.shutdown_timeout) / 2;
  return h->life.children_due > reserve ? h->life.children_due - reserve : 0;
}

uint64_t ph__feeds_due(const ph_hub *h) {
  uint64_t due = leave_due(h);
  PH_EACH(const ph_drain, d, &h->moves.drains, list)
    if (d->due < due && !PH_BROKEN(FEED_DRAIN)) due = d->due;
  return due;
}

static bool is_worth_feeding(const ph_hub *h, const ph_writer *w) {
  if (w->step != PH_WRITER_WRITES || w->handle->dormant || PH_BROKEN(AHEAD)) return false;
  if (w->own->records.bytes <= h->node->piece_bytes) return false;
  return ph_now(h->env) < ph__feeds_due(h) && !ph__is_erasing(w);
}

static bool may_begin(const ph_hub *h, const ph_feed *f) {
  return ph__can_be_fed(h, ph__peer(h, f->peer)) && is_worth_feeding(h, f->writer);
}

void ph__feeds_drop_needless(ph_hub *h) {
  ph_list *queued = &h->durable.feeds.queued;
  for (ph_feed *f; (f = PH_FIRST(ph_feed, queued, list)) && !may_begin(h, f);) ph__feed_free(h, f);
}

static void begin(ph_hub *h, ph_job *job) {
  ph_feed *f = PH_CONTAINER(job, ph_feed, job);
  if (!may_begin(h, f)) {
    ph__feed_free(h, f);
    return;
  }
  ph__job_hold(h, &f->job, ph__copy_size(f->writer->own));
  ph__feed_begin(h, f);
}

/* The new feed resumes from the cache of a standing one, and brings that cache into memory. */
static void add_feed(ph_hub *h, ph_writer *w, const ph_peer *to) {
  if (to == h->durable.peers.self || !ph__can_be_fed(h, to) || to->status.id == w->epoch.second)
    return;
  ph_feed *f = ph__feed_find(w, to);
  if (f && !ph__feed_is_standing(f)) return;
  if (f) ph__feed_free(h, f);
  f = ph__feed_new(h, w, to, w->is_large ? PH_PART_OFFER_LARGE : PH_PART_OFFER);
  if (!f) return;
  ph_list_push(&h->durable.feeds.queued, &f->list);
  ph__job_submit(h, &f->job, PH_JOB_COPY, PH_NEEDS_BYTES, begin);
}

void ph__feeds_promote(ph_hub *h, const ph_writer *w) {
  for (ph_feed *f = w->feeds; f; f = f->next)
    if (f->step == PH_FEED_QUEUED && !ph__feed_is_standing(f) &&
        ph__job_promote(h, &f->job, PH_JOB_SOUGHT))
      ph__job_submit(h, &f->job, PH_JOB_COPY, PH_NEEDS_BYTES, begin);
}

/* The claim would end the feeds of a move too, so it waits for all of them. */
bool ph__feeds_delay_claim(ph_hub *h, ph_writer *w) {
  const ph_peer *next = is_worth_feeding(h, w) ? ph__planned_second(h, w) : NULL;
  if (!next) return false;
  add_feed(h, w, next);
  return ph__has_awaited_feed(w);
}

bool ph__durable_delays_move(ph_hub *h, const ph_row *r) {
  ph_writer *w = r->reg ? r->reg->writer : NULL;
  const ph_member *member = w && is_worth_feeding(h, w) ? ph__next_holder(h, r) : NULL;
  const ph_peer *owner = member ? ph__peer_of(h, member) : NULL;
  if (!owner) return false;
  add_feed(h, w, owner);
  add_feed(h, w, ph__likely_second(h, r, owner));
  bool is_requested = r->live && ph__pinned(r, member);
  if (is_requested) ph__writer_promote(h, w, PH_JOB_SOUGHT);
  return ph__has_awaited_feed(w);
}

bool ph__may_await_feed(const ph_hub *h, const ph_copy *c) {
  if (c->wake_at || ph__records_size(c) <= h->node->piece_bytes) return false;
  const ph_peer *owner = ph__peer(h, c->epoch.owner);
  if (!owner || owner == h->durable.peers.self || !ph__is_responsive(owner)) return false;
  return !PH_BROKEN(FEED_LEAVER);
}
