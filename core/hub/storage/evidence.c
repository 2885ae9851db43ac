#include "hub/storage/evidence.h"

#include <stdio.h>
#include <string.h>

#include "hub/internal.h"

enum { SHOWN_ID_BYTES = 200 };

/* ---- Nodes */

static bool is_read(const ph_hub *h, uint64_t id) {
  const ph_store *store = h->cfg.store;
  while (store && store->id != id) store = store->next;
  return store != NULL;
}

static bool is_dead(const ph_hub *h, uint64_t id) {
  const ph_peer *p = ph__peer(h, id);
  return p && ph__is_dead(p);
}

static bool is_missing(const ph_hub *h, uint64_t id) {
  return ph__id_has_storage(id) && !is_read(h, id) && !is_dead(h, id);
}

static void append_name(ph_export *to, const ph_peer *p) {
  size_t used = strlen(to->why);
  snprintf(to->why + used, sizeof to->why - used, "; the data of %s is %s", p->name,
           ph__is_dead(p) ? "lost" : "missing");
}

/* ---- The hub */

/* Every claim is stored by a majority. Half of the voters overlap each majority too, but only the
 * paused members can have confirmed that the roster is the latest. */
static int check_voters(const ph_hub *h, ph_export *to) {
  size_t voters = ph__roster_size(h), read = 0;
  PH_EACH(const ph_peer, p, ph__durable_peers(&h->durable), all)
    read += p->voter && !ph__is_dead(p) && is_read(h, p->status.id);
  size_t needed = to->left_out ? (voters + 1) / 2 : voters / 2 + 1;
  if (read >= needed || PH_BROKEN(BACKUP_VOTERS)) return 0;
  snprintf(to->why, sizeof to->why, "only %zu of %zu voters were read", read, voters);
  PH_EACH(const ph_peer, p, ph__durable_peers(&h->durable), all)
    if (p->voter && (ph__is_dead(p) || !is_read(h, p->status.id))) append_name(to, p);
  return PH_ECONFLICT;
}

/* As after a full outage, every member that one of the storages names is needed. A member that was
 * paused with the others has not gone on alone. */
static int check_members(const ph_hub *h, ph_export *to) {
  size_t unread = 0;
  PH_EACH(const ph_fellow, f, &h->company.all, list) {
    unread += !is_read(h, f->storage) && !is_dead(h, f->storage);
    if (unread <= to->left_out) continue;
    snprintf(to->why, sizeof to->why, "%s %s, and may have newer data", f->name,
             h->cfg.store->is_snapshot ? "is still a member"
                                       : "was still a member when this node stopped");
    return PH_ECONFLICT;
  }
  return 0;
}

/* No claim names the two nodes that have an import. */
static int check_importers(const ph_hub *h, ph_export *to) {
  const ph_peer *first = NULL;
  PH_EACH(const ph_peer, p, ph__durable_peers(&h->durable), all) {
    if (!(p->status.flags & PH_HAS_IMPORTS) || !is_missing(h, p->status.id)) continue;
    if (first) {
      snprintf(to->why, sizeof to->why, "some states may be only on %s and %s", first->name,
               p->name);
      return PH_ECONFLICT;
    }
    first = p;
  }
  return 0;
}

/* A claim that has not committed may be waiting for the import. */
static bool may_be_imported_elsewhere(const ph_row *r) {
  if (!r->live || !r->live->spec->durable) return false;
  return !r->reg || (!r->reg->copies && !ph__highest_committed(r->reg));
}

static bool may_lack_imports(const ph_hub *h) {
  for (size_t i = 0; i < PH_BUCKETS; i++)
    PH_EACH(const ph_row, r, &h->registry.buckets[i], bucket)
      if (may_be_imported_elsewhere(r)) return true;
  return false;
}

/* A marked storage may have the starts of a backup without their states. */
static int check_stopped_nodes(const ph_hub *h, ph_export *to) {
  if (!ph__load_flags(h)) return check_members(h, to);
  snprintf(to->why, sizeof to->why,
           "a restore is unfinished; start the nodes, and follow the advice of `phub status`");
  return PH_ECONFLICT;
}

int ph__evidence_check_hub(const ph_hub *h, ph_export *to) {
  if (!h->cfg.store->is_snapshot) return check_stopped_nodes(h, to);
  int err = ph__has_voters(h) ? check_voters(h, to) : check_members(h, to);
  if (err || !may_lack_imports(h)) return err;
  return check_importers(h, to);
}

/* ---- One child */

/* A lazy node that has crashed, or has dropped a damaged copy, may lack acknowledged writes. */
static bool is_settled(const ph_hub *h, const ph_claim *c) {
  if (c->flags & PH_CLAIM_WITNESSED) return true;
  unsigned lazy = h->cfg.store->is_snapshot && !PH_BROKEN(BACKUP_SETTLED) ? c->flags : 0;
  if (is_read(h, c->epoch.owner) && !(lazy & PH_CLAIM_LAZY_OWNER)) return true;
  return is_read(h, c->epoch.second) && !(lazy & PH_CLAIM_LAZY_SECOND);
}

/* A node that has returned under a new id keeps its copies as imports. The next claim decides
 * whether such a copy counts. */
static bool has_later_import(const ph_copy *latest) {
  for (const ph_copy *c = latest->reg->copies; c; c = c->next)
    if (c->kind == PH_COPY_IMPORTED && ph_number_eq(c->num, latest->num) &&
        ph__copy_compare(c, latest) > 0)
      return true;
  return false;
}

/* A claim may be committed although no other node has heard of that. */
static bool may_hide_write(const ph_hub *h, const ph_claim *c, const ph_copy *latest) {
  bool has_copy = latest && !ph__is_import(latest);
  int order = has_copy ? ph__epoch_compare(c->epoch, latest->epoch) : 1;
  if (c->flags & PH_CLAIM_DELETED) return false;
  if (order > 0 && c->flags & PH_CLAIM_COMMITTED) return true;
  if (order < 0) return false;
  bool has_dead_node = is_dead(h, c->epoch.owner) || is_dead(h, c->epoch.second);
  if (has_dead_node && has_copy && has_later_import(latest)) return true;
  if (is_settled(h, c)) return false;
  return is_missing(h, c->epoch.owner) || is_missing(h, c->epoch.second);
}

static int refuse_claim(const ph_hub *h, const ph_row *r, const ph_claim *c, ph_export *to) {
  const uint64_t pair[] = {c->epoch.owner, c->epoch.second};
  bool is_pair_read = is_read(h, pair[0]) && is_read(h, pair[1]);
  snprintf(to->why, sizeof to->why, "child %.*s has %s",
           r->id_len < SHOWN_ID_BYTES ? r->id_len : SHOWN_ID_BYTES, r->id,
           is_pair_read ? "no intact copy of its latest state"
                        : "its latest state in another node's folder");
  for (size_t i = 0; i < 2; i++) {
    const ph_peer *p = ph__peer(h, pair[i]);
    if (p && !is_read(h, pair[i])) append_name(to, p);
  }
  return PH_ECONFLICT;
}

bool ph__evidence_shows_ruin(ph_hub *h, const ph_reg *reg) {
  const ph_claim *last = ph__highest_committed(reg);
  bool has_damaged_copy = false;
  for (ph_copy *c = reg->copies; c; c = c->next) {
    bool is_retired = last && !ph__is_import(c) && ph__epoch_compare(c->epoch, last->epoch) < 0;
    if (is_retired || ph__is_obsolete(h, reg, c->num)) continue;
    if (ph__copy_load(h, c) != PH_EDAMAGED) return false;
    has_damaged_copy = true;
  }
  return has_damaged_copy;
}

int ph__evidence_check_copy(const ph_hub *h, const ph_reg *reg, const ph_copy *latest,
                            ph_export *to) {
  for (const ph_claim *c = reg->claims; c; c = c->next)
    if (may_hide_write(h, c, latest) && !ph__is_obsolete(h, reg, c->num))
      return refuse_claim(h, reg->row, c, to);
  return 0;
}
