/* A pause of this node's commits and claims: see hub/host/backup.h.
 *
 * Writes still reach seconds and disks, but no reply or message that depends on them leaves. So
 * while all members pause, their storages can be read at different moments. */
#include "hub/durable/paxos/writer.h"
#include "hub/host/backup.h"
#include "hub/internal.h"

/* Without voters, a stalled member could resume and found a cluster, unnoticed by the others. */
bool ph__may_miss_pause(const ph_hub *h, const ph_peer *p) {
  return ph__has_voters(h) && p->member && ph__left_out(p->member);
}

uint64_t ph_hub_pause(ph_hub *h, uint64_t ms) {
  ph_pause *pause = &h->durable.writers.pause;
  if (pause->until) return 0;
  pause->until = ph_due(h->env, ms);
  pause->generation = h->durable.peers.generation;
  pause->is_bypassed = false;
  PH_EACH(ph_peer, p, &h->durable.peers.all, all) p->paxos.misses_pause = ph__may_miss_pause(h, p);
  ph__kick(h);
  return pause->number = ph_random64(h->env) | 1;
}

/* Writes that wait for their commit overtake the check of all writers, most of which may sleep. */
static void resume(ph_hub *h) {
  ph_writers *all = &h->durable.writers;
  all->pause.until = all->pause.number = 0;
  if (all->pause.has_held_claim) ph__peers_signal(h, PH_SIGNAL_RECHECK);
  all->pause.has_held_claim = false;
  PH_EACH(ph_writer, w, &all->all, all)
    if (w->sent || (w->step == PH_WRITER_WAITS && !ph__is_paced(w))) ph__writer_wake(h, w);
  ph__kick(h);
}

bool ph_hub_resume(ph_hub *h, uint64_t number) {
  const ph_pause *pause = &h->durable.writers.pause;
  if (!pause->until || pause->number != number) return false;
  resume(h);
  return !pause->is_bypassed && pause->generation == h->durable.peers.generation;
}

uint64_t ph__pause_run(ph_hub *h) {
  const ph_pause *pause = &h->durable.writers.pause;
  if (pause->until && ph_now(h->env) >= pause->until) resume(h);
  return pause->until ? pause->until : PH_NEVER;
}

void ph_hub_flush(ph_hub *h) {
  ph__fence(h, &h->durable.writers.pause.flushed, PH_DISK, NULL);
  ph__kick(h);
}

static bool has_enough_working_disks(const ph_hub *h) {
  size_t present = 0;
  size_t working = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (!p->member || !p->status.id || ph__may_miss_pause(h, p)) continue;
    present++;
    working += !(p->status.flags & PH_IS_FAILING);
  }
  size_t all = ph__has_voters(h) ? ph__roster_size(h) : present;
  bool may_lack_pair = working + 2 <= all;
  return 2 * working > all && !may_lack_pair;
}

static bool has_outdated_intact_files(const ph_hub *h) {
  return h->storage.err && !h->durable.damage.is_present;
}

bool ph_hub_backs_up_unflushed(const ph_hub *h) {
  return has_outdated_intact_files(h) && !has_enough_working_disks(h);
}

bool ph_hub_failed_write(const ph_hub *h, ph_failed_write *out) {
  const ph_storage *s = &h->storage;
  if (!has_outdated_intact_files(h)) return false;
  if (s->packed < h->durable.writers.pause.flushed.flush) return false;
  *out = (ph_failed_write){.changes = {ph_buf_at(&s->changes), ph_buf_size(&s->changes)},
                           .anew = s->anew,
                           .format = h->cfg.store->format};
  return true;
}

int ph_hub_flushed(const ph_hub *h) {
  return ph__fence_waits(&h->durable.writers.pause.flushed) ? PH_EAGAIN : h->storage.err;
}
