/* A restore into running nodes serves all of the backup, or nothing.
 *
 * Its *loaders* are the members that get the backup. Each one stores a mark, and no loader loads
 * anything before all of them have seen all marks. A marked node runs no child, also after a
 * restart, and admits no empty node. It removes its mark without a coordinator:
 *
 *  1. It has stored the backup, and so have the other loaders. A minority of them may be lost.
 *  2. It has stored the backup, and another loader has no mark any more.
 *  3. It was interrupted, and a loader without a mark has states. Either the restore has finished,
 *     or that loader was never marked, and then nothing was loaded anywhere.
 *
 * So no child can have run if all remaining peers are loaders, present and marked. Any other peer
 * may have missed the restore, or may have replaced a loader that had finished it. */
#include <stdio.h>
#include <string.h>

#include "hub/durable/membership/private.h"
#include "hub/host/backup.h"
#include "hub/internal.h"

enum { LOG_FIRST_MS = 2000, LOG_AGAIN_MS = 60000 };
enum { IS_MARKED = PH_LOAD_IS_UNDER_WAY | PH_LOAD_IS_INTERRUPTED | PH_LOAD_IS_STORED };

static ph_load_step step_of(const ph_hub *h) {
  return h->durable.founding.load.step;
}

static void enter(ph_hub *h, ph_load_step step) {
  static const unsigned permitted[] = {
      [PH_LOAD_NONE] = 1 << PH_LOAD_UNDER_WAY,
      [PH_LOAD_UNDER_WAY] = 1 << PH_LOAD_NONE | 1 << PH_LOAD_INTERRUPTED | 1 << PH_LOAD_STORED,
      [PH_LOAD_INTERRUPTED] = 1 << PH_LOAD_NONE,
      [PH_LOAD_STORED] = 1 << PH_LOAD_NONE};
  PH_ASSERT(permitted[step_of(h)] & 1u << step);
  h->durable.founding.load.step = step;
  h->company.changed = true; /* the view is agreed only without a mark */
  ph__cluster_unstored(h);
  ph__membership_changed(h);
  if (step != PH_LOAD_NONE) return;
  PH_EACH(ph_peer, p, &h->durable.peers.all, all) p->membership.is_loader = false;
  if (!h->durable.founding.greets) ph__greet_outsiders(h);
}

uint64_t ph__load_flags(const ph_hub *h) {
  static const uint64_t flags[] = {[PH_LOAD_UNDER_WAY] = PH_LOAD_IS_UNDER_WAY,
                                   [PH_LOAD_INTERRUPTED] = PH_LOAD_IS_INTERRUPTED,
                                   [PH_LOAD_STORED] = PH_LOAD_IS_STORED};
  return step_of(h) == PH_LOAD_NONE ? 0 : flags[step_of(h)] | PH_RESTORE_IS_PENDING;
}

/* ---- The other loaders */

/* After a restart, the status of a peer is unknown until that peer greets. */
static bool has_status(const ph_hub *h, const ph_peer *p) {
  return p->status.cluster == h->durable.cluster.id;
}

static bool has_flags(const ph_hub *h, const ph_peer *p, uint64_t flags) {
  return has_status(h, p) && p->status.flags & flags;
}

/* The node that has returned under the loader's name, with another storage. NULL: none. */
static const ph_member *successor_of(const ph_hub *h, const ph_peer *p) {
  if (p->member) return NULL;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->kept_out && strcmp(m->node->name, p->name) == 0) return m;
  return NULL;
}

static bool is_lost(const ph_hub *h, const ph_peer *p) {
  return ph__is_dead(p) || successor_of(h, p);
}

static bool is_absent_loader(const ph_hub *h, const ph_peer *p) {
  return p->membership.is_loader && !is_lost(h, p) && !ph__is_responsive(p);
}

typedef struct census { /* of the loaders except this node */
  size_t all, lost, absent;
  size_t marked, loading, stored;
  size_t unmarked, unmarked_with_states;
  size_t in_other_cluster;
} census;

static census count_loaders(const ph_hub *h) {
  census n = {0};
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (!p->membership.is_loader) continue;
    n.all++;
    if (is_lost(h, p)) {
      const ph_member *successor = successor_of(h, p);
      n.lost++;
      n.in_other_cluster += successor && successor->foreign.cluster;
      continue;
    }
    n.absent += is_absent_loader(h, p);
    n.marked += has_flags(h, p, IS_MARKED);
    n.loading += p->member && has_flags(h, p, PH_LOAD_IS_UNDER_WAY);
    n.stored += has_flags(h, p, PH_LOAD_IS_STORED);
    if (!has_status(h, p) || has_flags(h, p, IS_MARKED)) continue;
    n.unmarked++;
    n.unmarked_with_states += has_flags(h, p, PH_IS_USED | PH_HAS_IMPORTS);
  }
  return n;
}

static bool has_peer_besides_loaders(const ph_hub *h) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    bool is_other_peer = p != h->durable.peers.self && !ph__is_dead(p);
    if (is_other_peer && !p->membership.is_loader) return true;
  }
  return false;
}

static bool may_remove_mark(const ph_hub *h) {
  census n = count_loaders(h);
  if (step_of(h) == PH_LOAD_INTERRUPTED) return n.unmarked_with_states > 0;
  bool have_all_stored = n.stored + n.lost == n.all && n.stored + 1 > n.lost;
  return step_of(h) == PH_LOAD_STORED && (have_all_stored || n.unmarked > 0);
}

/* ---- Waiting */

/* A member without a mark may have missed the restore, so it waits too. The last status of an
 * absent peer may be outdated, and counts only on a node without states. A present peer always
 * counts: its vote could complete a claim, and a cluster may have been used before it was emptied.
 */
bool ph__load_blocks(const ph_hub *h) {
  if (PH_BROKEN(RESTORE_MARK)) return false;
  if (step_of(h) != PH_LOAD_NONE) return true;
  bool has_states = h->durable.cluster.used || h->durable.registers.imports;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    bool is_other_peer = p != h->durable.peers.self && !ph__is_dead(p);
    bool counts = p->member || !has_states;
    if (is_other_peer && counts && has_flags(h, p, IS_MARKED)) return true;
  }
  return false;
}

ph_restore_wait ph__load_wait(const ph_hub *h) {
  if (step_of(h) == PH_LOAD_NONE) return PH_RESTORE_AWAITS_OTHERS;
  census n = count_loaders(h);
  if (step_of(h) == PH_LOAD_UNDER_WAY || n.loading || may_remove_mark(h))
    return PH_RESTORE_IS_UNDER_WAY;
  if (n.in_other_cluster) return PH_RESTORE_IS_REFUSED;
  if (n.absent) return PH_RESTORE_AWAITS_LOADERS;
  return has_peer_besides_loaders(h) ? PH_RESTORE_IS_UNCERTAIN : PH_RESTORE_IS_INTERRUPTED;
}

const char *ph_hub_absent_loader(const ph_hub *h, size_t n) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (is_absent_loader(h, p) && n-- == 0) return p->name;
  return NULL;
}

static void log_absent_loaders(const ph_hub *h) {
  char names[512] = "";
  const char *name;
  for (size_t i = 0, n = 0; n < sizeof names && (name = ph_hub_absent_loader(h, i)); i++)
    n += (size_t)snprintf(names + n, sizeof names - n, "%s%s", n ? ", " : "", name);
  ph_logf(h->env, PH_LOG_ERROR,
          "hub %s runs no children, because a restore is unfinished. Start %s. If a directory is "
          "lost, start its node with an empty one",
          h->id, names);
}

static void log_wait(ph_hub *h, ph_restore_wait wait) {
  ph_load *load = &h->durable.founding.load;
  if (wait != load->wait) load->log_at = ph_due(h->env, LOG_FIRST_MS);
  if (ph_now(h->env) < load->log_at) return;
  load->log_at = ph_due(h->env, LOG_AGAIN_MS);
  if (wait == PH_RESTORE_AWAITS_LOADERS) log_absent_loaders(h);
  if (wait == PH_RESTORE_IS_INTERRUPTED)
    ph_logf(h->env, PH_LOG_ERROR,
            "hub %s runs no children, because a restore was interrupted. Stop all nodes, empty "
            "their directories, and restore again",
            h->id);
  if (wait == PH_RESTORE_IS_UNCERTAIN)
    ph_logf(h->env, PH_LOG_ERROR,
            "hub %s runs no children, because this node has not seen the end of a restore, and "
            "other members may have newer data. Stop only the nodes that log this, and start all "
            "others. If those serve your data, restart the stopped nodes with empty directories. "
            "Otherwise stop all nodes, move their directories away, and restore again",
            h->id);
  if (wait == PH_RESTORE_AWAITS_OTHERS)
    ph_logf(h->env, PH_LOG_WARN,
            "hub %s runs no children, because other members have an unfinished restore. Start "
            "all nodes, and see `phub status`",
            h->id);
}

void ph__load_look(ph_hub *h) {
  ph_load *load = &h->durable.founding.load;
  if (step_of(h) != PH_LOAD_NONE && may_remove_mark(h)) enter(h, PH_LOAD_NONE);
  ph_restore_wait wait = ph__load_blocks(h) ? ph__load_wait(h) : PH_RESTORE_NO_WAIT;
  if (wait != PH_RESTORE_NO_WAIT) log_wait(h, wait);
  if ((wait == PH_RESTORE_NO_WAIT) != (load->wait == PH_RESTORE_NO_WAIT)) {
    h->company.changed = true;
    ph__kick(h);
  }
  load->wait = wait;
}

/* ---- The coordinator's steps */

bool ph_hub_is_empty(const ph_hub *h) {
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    for (const ph_copy *c = reg->copies; c; c = c->next)
      if (ph__has_state(c) && !ph__is_ended(h, c->num)) return false;
  return h->registry.live_count == 0 && ph__durable_format_1_rows(&h->durable) == 0;
}

int ph_hub_begin_load(ph_hub *h, const uint64_t *loaders, size_t count) {
  if (step_of(h) != PH_LOAD_NONE || !h->durable.roster.number) return PH_EBUSY;
  if (!ph_hub_is_empty(h)) return PH_ESTORAGEUSED;
  for (size_t i = 0; i < count; i++)
    if (!ph__peer(h, loaders[i])) return PH_EBUSY;
  for (size_t i = 0; i < count; i++) {
    ph_peer *p = ph__peer(h, loaders[i]);
    p->membership.is_loader = p != h->durable.peers.self;
  }
  enter(h, PH_LOAD_UNDER_WAY);
  return 0;
}

bool ph_hub_may_load(const ph_hub *h) {
  census n = count_loaders(h);
  return step_of(h) == PH_LOAD_UNDER_WAY && n.marked == n.all;
}

bool ph_hub_end_load(ph_hub *h, ph_load_outcome outcome) {
  static const ph_load_step steps[] = {[PH_LOAD_WAS_CANCELLED] = PH_LOAD_NONE,
                                       [PH_LOAD_HAS_FAILED] = PH_LOAD_INTERRUPTED,
                                       [PH_LOAD_HAS_SUCCEEDED] = PH_LOAD_STORED};
  if (step_of(h) != PH_LOAD_UNDER_WAY) return false;
  enter(h, steps[outcome]);
  return true;
}

/* ---- The stored mark: whether the backup is stored, and the ids of the other loaders */

void ph__w_load_mark(const ph_hub *h, ph_buf *b) {
  ph_w_bool(b, step_of(h) == PH_LOAD_STORED);
  ph_w_array(b, (uint32_t)count_loaders(h).all);
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (p->membership.is_loader) ph_w_uint(b, p->status.id);
}

int ph__r_load_mark(ph_hub *h, ph_reader *r) {
  bool is_stored;
  uint32_t count;
  if (ph_r_bool(r, &is_stored) || ph_r_array(r, &count)) return PH_EMALFORMED;
  for (uint64_t id; count > 0; count--) {
    ph_peer *p = ph_r_uint(r, &id) ? NULL : ph__peer(h, id);
    if (!p) return PH_EMALFORMED;
    p->membership.is_loader = true;
  }
  h->durable.founding.load.step = is_stored ? PH_LOAD_STORED : PH_LOAD_INTERRUPTED;
  return 0;
}

/* A storage that lacks some of its writes may lack a part of the backup. */
void ph__load_recognise(ph_hub *h) {
  if (step_of(h) == PH_LOAD_STORED && h->cfg.store->is_incomplete)
    h->durable.founding.load.step = PH_LOAD_INTERRUPTED;
}
