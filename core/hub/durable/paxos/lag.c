/* Finds peers that are slow or silent, so that their writers can claim another second.
 *
 * When a write is overdue, this node probes all voters at once. A voter answers after a write to
 * its disk. A voter is slow if its answer takes about half a second, and several times as long as
 * the fastest one. So no voter is slow if all are. The verdict affects only the choice of pairs,
 * and never their safety.
 *
 * Time is counted in ticks that this node has really run, so its own pauses blame no peer. */
#include "hub/durable/paxos/writer.h"
#include "hub/internal.h"

enum {
  TICK_MS = 50,
  OVERDUE_TICKS = 3,
  SLOW_TICKS = 9,
  SLOW_FACTOR = 4,      /* equal disks differ by up to 2, if one of them has just begun a write */
  RECOVERY_TICKS = 40,  /* between rounds that only ask whether a slow peer has recovered */
  ROUND_TICKS = 600,    /* a round without any answer is given up */
  ALLOWANCE_TICKS = 60, /* at most: unconfirmed bytes may have arrived long ago */
  LINK_BYTES = 50000,   /* in a tick: what even a poor link and disk take */
  COPY_BYTES = 500000   /* in a tick: what a usual one takes */
};

/* ---- Writers */

void ph__lag_watch(ph_hub *h, ph_writer *w, const ph_peer *second) {
  w->lag.asked_at = ph_now(h->env);
  if (!second || ph__roster_size(h) < 3) return;
  w->lag.tick = h->durable.lags.tick;
  w->lag.sent = second->bytes_sent;
  if (ph_list_empty(&w->lag.list)) ph_list_push(&h->durable.lags.watched, &w->lag.list);
}

void ph__lag_confirm(ph_peer *p, uint64_t sent) {
  if (sent > p->paxos.lag.confirmed && sent <= p->bytes_sent) p->paxos.lag.confirmed = sent;
}

/* NULL: the writer needs no answer from its second. */
static const ph_peer *awaited_second(const ph_hub *h, const ph_writer *w) {
  const ph_peer *second = ph__peer(h, w->epoch.second);
  if (w->step == PH_WRITER_CLAIMS) return ph__has_answered(w->attempt, second) ? NULL : second;
  bool waits = w->sent ? w->awaits_second : !ph__handle_is_committed(w->handle);
  return w->step == PH_WRITER_WRITES && waits ? second : NULL;
}

static uint64_t ticks_waited(const ph_hub *h, const ph_writer *w) {
  return ph_list_empty(&w->lag.list) ? 0 : h->durable.lags.tick - w->lag.tick;
}

/* Such a copy slows its receiver down, and would begin again with the next second. */
static bool is_copied_in_pieces(const ph_hub *h, const ph_writer *w) {
  ph_cargo write = {.to = ph__peer(h, w->epoch.second),
                    .kind = PH_R_WRITE,
                    .id = ph__register_id(w->reg),
                    .counter = w->epoch.counter};
  return ph__is_being_shipped(h, &write) || ph__is_being_delivered(h, write.id);
}

bool ph__is_held_up(const ph_hub *h, const ph_writer *w) {
  const ph_peer *second = awaited_second(h, w);
  if (!second || !second->paxos.lag.is_slow || is_copied_in_pieces(h, w)) return false;
  if (!w->own || ph__has_filled_cache(w)) return true;
  return ticks_waited(h, w) >= ph__copy_size(w->own) / COPY_BYTES;
}

/* Returns true if a write is overdue. */
static bool check_writers(ph_hub *h) {
  bool is_overdue = false;
  PH_EACH_SAFE(ph_writer, w, &h->durable.lags.watched, lag.list) {
    if (!awaited_second(h, w))
      ph_list_remove(&w->lag.list);
    else if (ph__is_held_up(h, w) && w->queue != PH_QUEUE_DEFERRED && ph__has_better_pair(h, w))
      ph__writer_wake(h, w);
    else if (ticks_waited(h, w) >= OVERDUE_TICKS)
      is_overdue = true;
  }
  return is_overdue;
}

/* ---- Probes */

static bool is_candidate(const ph_hub *h, const ph_peer *p) {
  return p != h->durable.peers.self && p->voter && ph__is_responsive(p) && ph__is_ready(h, p);
}

/* A probe queues behind the copies that go to the peer, and its answer behind those that come. */
static uint64_t bytes_under_way(const ph_hub *h, const ph_peer *p) {
  uint64_t bytes = p->bytes_sent - p->paxos.lag.confirmed;
  PH_EACH(const ph_candidacy, a, &h->durable.writers.attempts, list)
    if (ph__awaits_copies(a, p)) bytes += a->announced;
  return bytes;
}

static void begin_round(ph_hub *h) {
  ph_lags *lags = &h->durable.lags;
  lags->round = lags->tick;
  lags->fastest = UINT64_MAX;
  PH_EACH(ph_peer, p, &h->durable.peers.all, all) {
    if (!is_candidate(h, p)) continue;
    ph_batch *b = ph__register_row(h, p, PH_R_BARRIER, (ph_key){PH_PROBE_ID, 1});
    if (!b) continue;
    ph_w_uint(&b->body, h->durable.roster.number);
    ph_w_uint(&b->body, lags->round);
    p->paxos.lag.is_probed = true;
    p->paxos.lag.generation = p->generation;
    p->paxos.lag.before_probe = p->bytes_sent;
    p->paxos.lag.allowance = bytes_under_way(h, p) / LINK_BYTES;
    if (p->paxos.lag.allowance > ALLOWANCE_TICKS) p->paxos.lag.allowance = ALLOWANCE_TICKS;
  }
}

static void judge(ph_hub *h, ph_peer *p, bool is_slow) {
  p->paxos.lag.is_probed = false;
  if (is_slow == p->paxos.lag.is_slow) return;
  p->paxos.lag.is_slow = is_slow;
  if (!is_slow) ph__membership_changed(h); /* a drained or failing node may have stood in */
  ph_logf(h->env, PH_LOG_INFO,
          is_slow ? "hub %s: %s answers slowly, so writes use other replicas"
                  : "hub %s: %s answers in time again",
          h->id, p->name);
}

void ph__lag_answered(ph_hub *h, ph_peer *p, uint64_t token) {
  ph_lags *lags = &h->durable.lags;
  if (token != lags->round || !p->paxos.lag.is_probed) return;
  if (lags->fastest == UINT64_MAX) lags->fastest = lags->tick - lags->round;
  ph__lag_confirm(p, p->paxos.lag.before_probe);
  judge(h, p, false);
}

static bool is_late(const ph_lags *lags, const ph_peer *p) {
  uint64_t age = lags->tick - lags->round;
  return age >= SLOW_TICKS + p->paxos.lag.allowance && age / SLOW_FACTOR >= lags->fastest;
}

/* Returns true while the round lasts. */
static bool check_probes(ph_hub *h) {
  const ph_lags *lags = &h->durable.lags;
  bool lasts = false, is_given_up = lags->tick - lags->round >= ROUND_TICKS;
  PH_EACH(ph_peer, p, &h->durable.peers.all, all) {
    bool may_be_lost = !is_candidate(h, p) || p->generation != p->paxos.lag.generation;
    if (may_be_lost || is_given_up) p->paxos.lag.is_probed = false;
    if (p->paxos.lag.is_probed && is_late(lags, p)) judge(h, p, true);
    lasts |= p->paxos.lag.is_probed;
  }
  return lasts;
}

static bool is_round_due(const ph_hub *h, bool is_overdue) {
  uint64_t age = h->durable.lags.tick - h->durable.lags.round;
  if (is_overdue) return age >= OVERDUE_TICKS;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (p->paxos.lag.is_slow && is_candidate(h, p)) return age >= RECOVERY_TICKS;
  return false;
}

uint64_t ph__lag_run(ph_hub *h) {
  ph_lags *lags = &h->durable.lags;
  if (!lags->tick_at && ph_list_empty(&lags->watched)) return PH_NEVER;
  if (!lags->tick_at) lags->tick_at = ph_due(h->env, TICK_MS);
  if (ph_now(h->env) < lags->tick_at) return lags->tick_at;
  lags->tick++;
  bool is_probing = check_probes(h), is_overdue = check_writers(h);
  if (!is_probing && is_round_due(h, is_overdue)) {
    begin_round(h);
    is_probing = true;
  }
  lags->tick_at = is_probing || !ph_list_empty(&lags->watched) ? ph_due(h->env, TICK_MS) : 0;
  return lags->tick_at ? lags->tick_at : PH_NEVER;
}
