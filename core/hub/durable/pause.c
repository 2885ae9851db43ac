/* A pause of this node's commits and claims: see hub/backup.h.
 *
 * Writes still reach seconds and disks, but no reply or message that depends on them leaves. So
 * while all members pause, their storages can be read at different moments. */
#include "hub/backup.h"
#include "hub/internal.h"

/* The strategy's quorum proves nothing here, because emptied nodes count towards it. */
static bool is_current(const ph_hub *h) {
  if (ph__roster_size(h)) return ph__views_latest_roster(h);
  if (h->durable.cluster.id) return h->durable.roster.number != 0;
  if (ph__lacks_founders(h) || !ph__all_met(h)) return false;
  bool has_children = h->registry.live_count > 0;
  return has_children ? ph__join_is_over(h, h->born) : ph__all_joined(h);
}

/* Without a roster, a stalled member could resume and commit alone, unnoticed by the others. */
static bool may_miss_pause(const ph_hub *h, const ph_peer *p) {
  return ph__roster_size(h) && p->member && ph__left_out(p->member);
}

ph_pause_status ph_hub_pause_status(const ph_hub *h) {
  const ph_peers *peers = &h->durable.peers;
  bool works = h->life.stage == PH_WORKS && !ph__restores(h);
  ph_pause_status s = {.is_ready = works && h->view.agreed && !ph__partitioned(&h->self),
                       .is_current = is_current(h) || PH_BROKEN(BACKUP_ROSTER),
                       .is_founded = h->durable.roster.number != 0,
                       .cluster = h->durable.cluster.id,
                       .id = peers->self->status.id,
                       .members = peers->self->status.id,
                       .needed = peers->self->status.id};
  PH_EACH(const ph_peer, p, &peers->all, all) {
    if (p == peers->self || !p->member) continue;
    s.members += p->status.id; /* 0 for an observer */
    if (!may_miss_pause(h, p)) s.needed += p->status.id;
  }
  return s;
}

void ph_hub_want_cluster(ph_hub *h) {
  h->durable.cluster.is_wanted = h->durable.changed = true;
  ph__kick(h);
}

uint64_t ph_hub_pause(ph_hub *h, uint64_t ms) {
  ph_pause *pause = &h->durable.writers.pause;
  if (pause->until) return 0;
  pause->until = ph_due(h->env, ms);
  pause->generation = h->durable.peers.generation;
  pause->is_bypassed = false;
  PH_EACH(ph_peer, p, &h->durable.peers.all, all) p->misses_pause = may_miss_pause(h, p);
  ph__kick(h);
  return pause->number = ph_random64(h->env) | 1;
}

/* Writes that wait for their commit overtake the check of all writers, most of which may sleep. */
static void resume(ph_hub *h) {
  ph_writers *all = &h->durable.writers;
  all->pause.until = all->pause.number = 0;
  all->recheck = true;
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
    if (!p->member || !p->status.id || may_miss_pause(h, p)) continue;
    present++;
    working += !(p->status.flags & PH_IS_FAILING);
  }
  size_t all = ph__roster_size(h) ? ph__roster_size(h) : present;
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
