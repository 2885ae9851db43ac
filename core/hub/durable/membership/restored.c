/* Storages that `phub restore` has filled, and the cluster that they found.
 *
 * Such a storage has every state as an import, under new starts, and no claims. Mixed into another
 * cluster, its starts would compete with the real ones, and its old states would replace lost ones.
 *
 * The id of its cluster comes from the file, and is the restore's origin. The founders draw a new
 * id, and keep the origin as that of their previous cluster. */
#include "hub/durable/membership/private.h"
#include "hub/host/backup.h"
#include "hub/internal.h"

enum {
  STALLED_MS = 10000, /* without a pair taking an import over */
  LOG_FIRST_MS = 5000,
  LOG_AGAIN_MS = 60000
};

static bool is_pending(const ph_hub *h) {
  return h->durable.founding.restore.step == PH_RESTORE_PENDING;
}

void ph__restore_enter(ph_hub *h, ph_restore_step step) {
  ph_restore *r = &h->durable.founding.restore;
  if (r->step == step) return;
  PH_ASSERT(step != PH_RESTORE_PENDING || !h->durable.roster.number);
  r->step = step;
  h->durable.founding.grown |= step == PH_RESTORE_DONE;
  ph__cluster_unstored(h);
  ph__membership_changed(h);
}

/* Release 0.4.0 has stored no mark, but has derived the epochs and the id from the same number. */
void ph__restore_recognise(ph_hub *h) {
  if (h->durable.roster.number) return;
  const ph_reg *reg = ph__register_next(h, NULL);
  const ph_copy *c = reg ? reg->copies : NULL;
  if (c && (c->epoch.owner | 3) == (h->durable.cluster.id | 3))
    ph__restore_enter(h, PH_RESTORE_PENDING);
}

/* Without its quorum, a cluster may be the survivor of one that is being restored again. */
static bool admits_late_founder(const ph_hub *h) {
  if (!h->durable.founding.restore.lacks_founders || !h->durable.roster.number) return false;
  return !ph__partitioned(&h->self) && 2 * (h->members.others + 1) > h->cfg.founding_size;
}

bool ph_hub_is_from_backup(const ph_hub *h) {
  return h->durable.founding.restore.step != PH_RESTORE_NONE;
}

uint64_t ph__restore_flags(const ph_hub *h) {
  uint64_t flags = ph__load_flags(h);
  if (ph_hub_is_from_backup(h)) flags |= PH_IS_FROM_BACKUP;
  if (is_pending(h)) flags |= PH_RESTORE_IS_PENDING;
  if (admits_late_founder(h)) flags |= PH_ADMITS_LATE_FOUNDER;
  return flags;
}

/* ---- Other clusters */

static uint64_t origin_of(const ph_status *s) {
  if (!(s->flags & PH_IS_FROM_BACKUP)) return 0;
  return s->previous ? s->previous : s->cluster;
}

uint64_t ph__restore_leave_cluster(ph_hub *h) {
  ph_status mine = ph__own_status(h, NULL);
  h->durable.founding.restore.lacks_founders = is_pending(h); /* until they are counted */
  if (is_pending(h)) return origin_of(&mine);
  ph__restore_enter(h, PH_RESTORE_NONE);
  return 0;
}

void ph__restore_learn(ph_hub *h, const ph_status *member) {
  if (member->flags & PH_IS_FROM_BACKUP && !is_pending(h)) ph__restore_enter(h, PH_RESTORE_DONE);
}

/* A storage that was a peer before the founding is a founder, even if it has missed that moment.
 * A founder that has lost the founding with its log takes a new id. Both sides still list its
 * former id, which a directory that was restored again does not know.
 *
 * A node's current id in the other's list is no evidence. That node may be a copy from before the
 * first start, or a late founder that has crashed before it stored its entry. */
static bool is_founder(const ph_hub *h, const ph_member *m, const ph_status *theirs,
                       ph_reader peers) {
  if (ph__peer(h, theirs->id)) return true;
  const ph_member *entrant = theirs->roster ? &h->self : m;
  return ph__lists_known_peer(h, peers, entrant->node->name);
}

bool ph__restore_conflicts(const ph_hub *h, const ph_member *m, const ph_status *mine,
                           const ph_status *theirs, ph_reader peers) {
  uint64_t either = mine->flags | theirs->flags, both = mine->flags & theirs->flags;
  if (origin_of(mine) && origin_of(mine) == origin_of(theirs)) {
    if (mine->roster && theirs->roster) return both & PH_IS_USED;
    return either & PH_IS_USED && !is_founder(h, m, theirs, peers) && !PH_BROKEN(RESTORE_FOUNDERS);
  }
  if (either & PH_RESTORE_IS_PENDING) return !PH_BROKEN(RESTORE_APART);
  const ph_status *younger = mine->founded > theirs->founded ? mine : theirs;
  return both & PH_IS_USED && younger->flags & PH_IS_FROM_BACKUP && !PH_BROKEN(RESTORE_ORIGINAL);
}

static void log_conflict(const ph_hub *h, const ph_member *m) {
  if (is_pending(h))
    ph_logf(
        h->env, PH_LOG_ERROR,
        "hub %s: this node's directory was restored from a backup, and is refused by the "
        "cluster of %s. To join that cluster, restart this node with an empty directory. To "
        "return to the backup, stop all nodes, and restore one file into a new directory on each",
        h->id, m->node->name);
  else
    ph_logf(h->env, PH_LOG_ERROR,
            "hub %s: %s is refused, because a restore from a backup separates its data from this "
            "node's. Restart the node that does not belong here with an empty directory",
            h->id, m->node->name);
}

/* A restored node must not stop a working one, and an unused cluster gives way later. */
static ph_admission refuse(ph_hub *h, ph_member *m, const ph_status *theirs) {
  m->refuses = true;
  if (is_pending(h))
    m->refuses_for_good = theirs->flags & (PH_IS_USED | PH_IS_FROM_BACKUP);
  else
    m->refuses_for_good = !(theirs->flags & (PH_RESTORE_IS_PENDING | PH_IS_RESTORING));
  m->foreign = (ph_foreign){.cluster = theirs->cluster};
  h->durable.founding.restore.was_refused |= ph__restore_is_refused(h);
  return PH_REFUSE;
}

ph_admission ph__restore_refuse(ph_hub *h, ph_member *m, const ph_status *theirs) {
  if (!m->refuses) log_conflict(h, m);
  h->durable.founding.restore.is_late = false;
  return refuse(h, m, theirs);
}

bool ph__restore_is_refused(const ph_hub *h) {
  if (!is_pending(h) || h->durable.roster.number) return false;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->refuses_for_good) return true;
  return false;
}

bool ph__restore_excludes_empty(uint64_t flags) {
  return flags & PH_RESTORE_IS_PENDING && !PH_BROKEN(RESTORE_EMPTY);
}

/* ---- Founders that start late */

/* A storage that has never left its origin has nothing but the file's data. */
bool ph__restore_is_late(const ph_status *node, const ph_status *cluster) {
  bool is_untouched = node->flags & PH_RESTORE_IS_PENDING && !node->previous && !node->roster;
  bool has_same_origin = origin_of(node) == origin_of(cluster);
  return is_untouched && has_same_origin && cluster->flags & PH_ADMITS_LATE_FOUNDER;
}

ph_admission ph__restore_defer(ph_hub *h, ph_member *m, const ph_status *theirs) {
  h->durable.founding.restore.is_late = true;
  return refuse(h, m, theirs);
}

/* The starts stay: they are those of the cluster, which also knows which of them have ended. */
void ph__restore_discard(ph_hub *h, const ph_member *m) {
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: the cluster of %s was founded from the same backup without this node, which "
          "deletes its restored states and joins as an empty node",
          h->id, m->node->name);
  for (ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) {
    while (reg->copies) ph__copy_drop(h, reg->copies);
    ph__row_dirty(h, reg->row);
  }
}

static size_t count_missing_founders(const ph_hub *h) {
  size_t members = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    members += p->voter || p == h->durable.peers.self || (p->member && ph__peer_of(h, p->member));
  return members < h->cfg.founding_size ? h->cfg.founding_size - members : 0;
}

size_t ph_hub_missing_founders(const ph_hub *h) {
  if (!h->durable.founding.restore.lacks_founders || !h->durable.roster.number) return 0;
  return count_missing_founders(h);
}

/* A late founder that crashes before it has caught up may return with its restored states. */
static bool has_peer_catching_up(const ph_hub *h) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (p != h->durable.peers.self && !ph__is_dead(p) && p->status.flags & PH_IS_CATCHING_UP)
      return true;
  return false;
}

static void look_at_founders(ph_hub *h) {
  ph_founding *c = &h->durable.founding;
  if (!c->restore.lacks_founders) return;
  bool is_complete = count_missing_founders(h) == 0 && !has_peer_catching_up(h);
  if (is_complete && !PH_BROKEN(RESTORE_LATE)) {
    c->restore.lacks_founders = false;
    ph__cluster_unstored(h);
  }
  bool admits = admits_late_founder(h);
  if (admits && !c->restore.admitted_late_founder && !c->greets) ph__greet_outsiders(h);
  c->restore.admitted_late_founder = admits;
}

/* ---- From the founding until the states have their pairs */

/* A node that is still away may be a survivor. */
bool ph__restore_awaits_founders(const ph_hub *h) {
  if (!is_pending(h)) return false;
  if ((ph_now(h->env) - h->born) / PH_MS(1) >= h->cfg.founding_timeout) return false;
  size_t nodes = h->members.others + 1;
  PH_EACH(const ph_member, m, &h->members.all, all) nodes += m->kept_out;
  return nodes < h->cfg.founding_size || !ph__all_joined(h);
}

/* If the founders make no progress, an empty node may have to replace one of them. The remaining
 * imports have been on two nodes then, and claims wait for importers. */
static bool has_two_copies_of_all(ph_hub *h) {
  ph_restore *r = &h->durable.founding.restore;
  size_t imports = h->durable.registers.imports;
  if (imports == 0) return true;
  if (imports != r->imports) r->stalls_at = ph_due(h->env, STALLED_MS);
  r->imports = imports;
  return h->durable.peers.slots > 1 && ph_now(h->env) >= r->stalls_at;
}

static void log_wait(ph_hub *h) {
  ph_restore *r = &h->durable.founding.restore;
  if (!r->log_at) r->log_at = ph_due(h->env, LOG_FIRST_MS);
  if (ph_now(h->env) < r->log_at) return;
  r->log_at = ph_due(h->env, LOG_AGAIN_MS);
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: this node's directory was restored from a backup, and waits for more nodes with "
          "that backup. Restore the same file into the directory of each node, and start them",
          h->id);
}

void ph__restore_look(ph_hub *h) {
  ph_founding *c = &h->durable.founding;
  if (c->restore.was_refused && !ph__restore_is_refused(h)) {
    c->restore.was_refused = false;
    h->company.changed = true; /* the view may be agreed now */
    ph__kick(h);
  }
  if (ph_hub_restore_wait(h) == PH_RESTORE_AWAITS_FOUNDERS) log_wait(h);
  look_at_founders(h);
  if (!is_pending(h) || !h->durable.roster.number || !has_two_copies_of_all(h)) return;
  ph__restore_enter(h, PH_RESTORE_DONE);
  if (!c->greets) c->greets = PH_GREET_OUTSIDERS;
}

ph_restore_wait ph_hub_restore_wait(const ph_hub *h) {
  const ph_founding *c = &h->durable.founding;
  if (c->choose_at && c->restore.is_awaited) return PH_RESTORE_EXCLUDES_NODE;
  if (ph__load_blocks(h)) return ph__load_wait(h);
  if (!is_pending(h)) return PH_RESTORE_NO_WAIT;
  if (ph__restore_is_refused(h))
    return c->restore.is_late ? PH_RESTORE_IS_LATE : PH_RESTORE_IS_REFUSED;
  if (!h->durable.roster.number) return PH_RESTORE_AWAITS_FOUNDERS;
  return h->members.others ? PH_RESTORE_AWAITS_PAIRS : PH_RESTORE_NO_WAIT;
}
