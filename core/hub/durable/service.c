/* What the storages contribute to the uptime (members/uptime.h): whether they can serve, and the
 * write that proves it. That write also stores the count. */
#include "hub/internal.h"

/* Claims need the disks of a majority, and a founding needs one disk. */
static bool has_enough_disks(const ph_hub *h) {
  size_t healthy = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (!p->member || ph__is_dead(p) || p->status.flags & PH_IS_FAILING) continue;
    healthy += p->voter || !ph__has_voters(h);
  }
  return 2 * healthy > ph__roster_size(h);
}

/* A sleeper whose claim is deferred may turn out to be blocked. A ruined child never returns. */
static bool may_lack_states(const ph_hub *h) {
  const ph_writers *writers = &h->durable.writers;
  if (ph__has_jobs(h, PH_NEEDS_SLOT)) return true;
  return writers->blocked && writers->blocked > ph__count_ruined(h);
}

/* The verification cannot end while a page is unreadable. */
static bool may_have_unreadable_copy(const ph_hub *h) {
  const ph_damage *damage = &h->durable.damage;
  if (!damage->is_present || damage->read_error != PH_READ_ERROR_WAITS) return false;
  return h->storage.verifier.step != PH_VERIFY_IDLE;
}

bool ph__durable_can_serve(const ph_hub *h) {
  if (h->session) return h->session->id && !ph__session_error(h) && !ph__watch_suspects(h);
  return has_enough_disks(h) && !may_lack_states(h) && !may_have_unreadable_copy(h);
}

/* ---- The stored count */

/* A disk that has failed shows in the node's status. */
static void on_flushed(ph_hub *h, ph_fence *) {
  h->uptime.proof.step = PH_PROOF_WRITTEN;
}

static void on_written(ph_hub *h, ph_query *, int result) {
  if (result < 0) h->uptime.doubted_at = ph__uptime_now(h);
  h->uptime.proof.step = PH_PROOF_WRITTEN;
}

static void pack_count(ph_hub *h, ph_query *q, ph_buf *records) {
  ph_buf *value = &h->uptime.proof.value;
  ph_buf_reset(value);
  ph__uptime_write(h, value);
  records->oom |= value->oom;
  q->op.n = (int64_t)h->uptime.count.ms;
  q->op.a = (ph_key){ph_buf_at(value), ph_buf_size(value)};
  if (value->oom) q->op.a = (ph_key){0};
}

void ph__durable_store_uptime(ph_hub *h) {
  ph_proof *proof = &h->uptime.proof;
  proof->step = PH_PROOF_WRITES;
  if (!h->session) {
    ph__cluster_unstored(h);
    ph__fence(h, &proof->stored, PH_DISK, on_flushed);
    return;
  }
  ph_hub_query_cancel(h, &proof->query);
  proof->query = (ph_query){.op.kind = PH_DB_SET_UPTIME, .prepare = pack_count, .done = on_written};
  ph_hub_query(h, &proof->query);
}
