/* The deaths of peers, and the new id of this node after its own.
 *
 * A member is a storage, or one run of a hub without one. So an emptied node is another member, and
 * cannot vote for what it has forgotten. A member is dead once its hub has ended without a storage,
 * its name has returned with another identity, or the operator has forgotten it. Deaths are stored,
 * and each status passes them on for as long as a claim or the roster names the member.
 *
 * A forgotten or replaced storage may return much later, so its death is kept beyond that. If its
 * id lived again, any other old directory could still bring the news of that death, at any moment.
 */
#include <string.h>

#include "hub/durable/membership/private.h"
#include "hub/internal.h"

enum {
  UNNAMED_MS = 600000, /* so long an absent peer is kept that nothing names */
  AWAIT_ORIGINAL_MS = 10000,
  LOST_MOST = 1024, /* without a cluster: more than any minority outnumbers */
  FORGOTTEN_MOST = 256,
  REPLACED_MOST = 64, /* for older ones, see was_replaced in status.c */
  LISTED_MOST = 1 << 16
};
enum { LISTED_DEAD = 1, LISTED_FORGOTTEN = 2, LISTED_IMPORTS = 4 };

static bool is_named(const ph_peer *p, const char *name, size_t n) {
  return ph_same(p->name, strlen(p->name), name, n);
}

static bool is_replaced(const ph_peer *p) {
  return p->life == PH_PEER_DEAD && ph__id_has_storage(p->status.id);
}

static size_t count_replaced(const ph_hub *h) {
  size_t count = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) count += is_replaced(p);
  return count;
}

/* For each peer of a walk in the list's order. `left` begins as count_replaced. */
static bool is_recently_replaced(const ph_peer *p, size_t *left) {
  return is_replaced(p) && (*left)-- <= REPLACED_MOST;
}

/* Without voters, only the lost peers tell a minority that it is one. The majority gives them up,
 * so that the crashes of years do not add up. */
static bool may_give_up_lost(const ph_hub *h) {
  if (ph__has_voters(h) || PH_BROKEN(KEEP_LOST)) return true;
  return h->view.agreed && ph__outnumbers_absent(h);
}

void ph__lost_peers_sweep(ph_hub *h) {
  size_t lost = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) lost += ph__is_lost(p);
  bool gives_up = lost > 0 && may_give_up_lost(h);
  PH_EACH_SAFE(ph_peer, p, &h->durable.peers.all, all) {
    if (p->member || !p->lost || p->life == PH_PEER_FORGOTTEN) continue;
    bool has_expired = gives_up && ph_now(h->env) - p->named_at >= PH_MS(UNNAMED_MS);
    if (ph__is_dead(p) || lost-- > LOST_MOST || has_expired) ph__peer_drop(h, p);
  }
}

void ph__peers_sweep(ph_hub *h) {
  const ph_peers *all = &h->durable.peers;
  size_t absent = 0, forgotten = 0;
  PH_EACH(const ph_peer, p, &all->all, all) {
    absent += !p->member;
    forgotten += p->life == PH_PEER_FORGOTTEN;
  }
  if (absent == 0 || !h->durable.roster.number || ph__is_behind(h)) return;
  bool keeps_importers = h->durable.writers.claiming > 0 || h->company.missed > 0;
  uint64_t now = ph_now(h->env);
  PH_EACH(ph_peer, p, &all->all, all) {
    bool is_needed = p->member || p->voter || (keeps_importers && p->status.flags & PH_HAS_IMPORTS);
    ph__peer_swept(p, is_needed || ph__claims_naming(h, p->status.id) > 0, now);
  }
  size_t replaced = count_replaced(h);
  bool keeps_lost = !may_give_up_lost(h);
  PH_EACH_SAFE(ph_peer, p, &all->all, all) {
    if (keeps_lost && ph__is_lost(p)) continue;
    bool has_expired = now - p->named_at >= PH_MS(UNNAMED_MS);
    if (has_expired && ph__is_dead(p)) ph__peer_expire_release(p);
    if (is_recently_replaced(p, &replaced)) continue;
    if (p->life == PH_PEER_FORGOTTEN && forgotten-- <= FORGOTTEN_MOST) continue;
    if (has_expired && !h->durable.writers.claiming) ph__peer_drop(h, p);
  }
}

/* ---- Identities and deaths */

/* The others have gone on without this member's claims and votes. With voters, they have all that
 * was acknowledged, or have reported its loss. */
static int be_reborn(ph_hub *h) {
  ph_peer *old = h->durable.peers.self;
  if (ph__identity_new(h, 0)) return PH_ENOMEM;
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: the others have given this node up; it joins as a new member", h->id);
  if (h->cfg.store) ph__company_renew(h, h->durable.peers.self->status.id);
  ph__import_all(h, ph__has_voters(h) ? PH_COPY_IMPORTED : PH_COPY_CONTESTED);
  ph__peer_bury(h, old, PH_PEER_DEAD);
  return 0;
}

void ph__durable_forget(ph_hub *h, const char *name, size_t n) {
  PH_EACH(const ph_fellow, f, &h->company.all, list) {
    bool fits = !f->member && (!name || ph_same(f->name, strlen(f->name), name, n));
    if (fits && ph__id_has_storage(f->storage) && f->storage != h->durable.peers.self->status.id &&
        !ph__peer_get(h, f->storage, f->name, strlen(f->name)))
      ph__oom(h);
  }
  PH_EACH(ph_peer, p, &h->durable.peers.all, all)
    if (!p->member && (!name || is_named(p, name, n))) ph__peer_bury(h, p, PH_PEER_FORGOTTEN);
}

static void forget_vote(ph_hub *h, const ph_acting *strategy, ph_key name) {
  const ph_partition_tolerance *t = (const ph_partition_tolerance *)strategy->is;
  if (t && t->forget) t->forget(strategy->self, h, name);
}

void ph__forget_vote(ph_hub *h, ph_key name) {
  forget_vote(h, &h->rules.apply.of[PH_PARTITION_TOLERANCE], name);
  forget_vote(h, &h->rules.consulted[PH_PARTITION_TOLERANCE], name);
}

/* ---- Lists of peers: id, name, flags */

/* A dead peer's copies may have become imports under a new id. A node that heard only of the death
 * would go on without them. */
bool ph__lists_all_importers(const ph_hub *h) {
  if (PH_BROKEN(NAME_IMPORTERS)) return false;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (ph__is_dead(p) && p->named) return true;
  return false;
}

static bool is_listed(const ph_hub *h, const ph_peer *p, ph_listing listing, bool lists_importers) {
  if (p == h->durable.peers.self) return false;
  if (lists_importers && p->status.flags & PH_HAS_IMPORTS && !ph__is_dead(p)) return true;
  if (listing == PH_LIST_ALL) return true;
  if (listing == PH_LIST_NAMED && (p->voter || ph__claims_naming(h, p->status.id) > 0)) return true;
  return (ph__is_dead(p) || !p->member) && (p->named || p->life == PH_PEER_FORGOTTEN);
}

void ph__w_peers(const ph_hub *h, ph_buf *b, ph_listing listing) {
  bool lists_importers = ph__lists_all_importers(h);
  uint32_t count = 0;
  size_t replaced = count_replaced(h);
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    count += is_recently_replaced(p, &replaced) || is_listed(h, p, listing, lists_importers);
  ph_w_array(b, 3 * count);
  replaced = count_replaced(h);
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (!is_recently_replaced(p, &replaced) && !is_listed(h, p, listing, lists_importers)) continue;
    ph_w_uint(b, p->status.id);
    ph_w_cstr(b, p->name);
    uint64_t flags = (ph__is_dead(p) ? LISTED_DEAD : 0) |
                     (p->life == PH_PEER_FORGOTTEN ? LISTED_FORGOTTEN : 0) |
                     (p->status.flags & PH_HAS_IMPORTS ? LISTED_IMPORTS : 0);
    ph_w_uint(b, ph__with_zone(flags, p->status.zone));
  }
}

/* A new member may get the roster through another new one, before it meets a node that knows the
 * storage which had its name. bury_predecessors would then take it for an old member.
 * The former id of a torn copy bears this name too, but may belong to a running node. */
static bool is_own_predecessor(const ph_hub *h, const ph_peer *p) {
  if (p->status.id == h->durable.founding.former_id) return false;
  bool is_joining = !h->durable.roster.number || h->durable.founding.is_newcomer;
  return is_joining && !p->member && strcmp(p->name, h->durable.peers.self->name) == 0;
}

static int learn_peer(ph_hub *h, uint64_t id, const char *name, size_t n, uint64_t flags) {
  if (id == h->durable.peers.self->status.id) {
    if (!(flags & LISTED_DEAD)) return 0;
    if (be_reborn(h)) return PH_ENOMEM;
  }
  bool is_new = !ph__peer(h, id);
  if (is_new && h->durable.peers.slots >= LISTED_MOST) return 0;
  ph_peer *p = ph__peer_get(h, id, name, n);
  if (!p) return PH_ENOMEM;
  bool learns_name =
      ph__is_placeholder(id, p->name, strlen(p->name)) && !ph__is_placeholder(id, name, n);
  if (learns_name && ph__peer_rename(h, p, name, n)) return PH_ENOMEM;
  if (is_new || learns_name) ph__peer_introduced(h, p, flags & LISTED_IMPORTS);
  ph__peer_learn_zone(h, p, ph__zone_in(flags));
  if (flags & LISTED_DEAD && !PH_BROKEN(FORGET))
    ph__peer_bury(h, p, flags & LISTED_FORGOTTEN ? PH_PEER_FORGOTTEN : PH_PEER_DEAD);
  /* A node that was away may have reported this storage as missed after its successor had come. */
  if (ph__is_dead(p) && ph__member_named(h, name, n)) ph__company_forget_storage(h, id);
  if (is_own_predecessor(h, p)) ph__peer_bury(h, p, PH_PEER_DEAD);
  return 0;
}

typedef struct listed_peer {
  uint64_t id, flags;
  const char *name;
  size_t n;
} listed_peer;

static int read_listed(ph_reader *r, listed_peer *x) {
  if (ph_r_uint(r, &x->id) || !x->id) return PH_EMALFORMED;
  return ph_r_str(r, &x->name, &x->n, PH_MAX_NAME) || ph_r_uint(r, &x->flags) ? PH_EMALFORMED : 0;
}

int ph__r_peers(ph_hub *h, ph_reader *r) {
  uint32_t fields;
  int err = ph_r_array(r, &fields) || fields % 3 ? PH_EMALFORMED : 0;
  for (; !err && fields > 0; fields -= 3) {
    listed_peer x;
    if (read_listed(r, &x)) return PH_EMALFORMED;
    if (!ph__observes(h)) err = learn_peer(h, x.id, x.name, x.n, x.flags);
  }
  return err;
}

bool ph__lists_known_peer(const ph_hub *h, ph_reader peers, const char *name) {
  uint32_t fields;
  if (ph_r_array(&peers, &fields)) return false;
  for (listed_peer x; fields >= 3 && !read_listed(&peers, &x); fields -= 3) {
    const ph_peer *p = ph__peer(h, x.id);
    if (p && p != h->durable.peers.self && ph_same(x.name, x.n, name, strlen(name))) return true;
  }
  return false;
}

/* ---- A storage that has lost claims or promises: see store/damage.h */

/* A storage under another name may be a torn copy of that of a running node, which keeps its id. */
static int change_id(ph_hub *h) {
  ph_peer *former = h->durable.peers.self;
  if (ph__identity_new(h, 0)) return PH_ENOMEM;
  ph__company_renew(h, h->durable.peers.self->status.id);
  if (ph__is_renamed(h))
    h->durable.founding.former_id = former->status.id;
  else
    ph__peer_bury(h, former, PH_PEER_FORGOTTEN);
  return 0;
}

void ph__former_id_look(ph_hub *h) {
  ph_peer *former = ph__peer(h, h->durable.founding.former_id);
  bool is_absent = former && !former->member;
  if (is_absent && ph_now(h->env) - h->born < PH_MS(AWAIT_ORIGINAL_MS)) return;
  h->durable.founding.former_id = 0;
  if (is_absent) ph__peer_bury(h, former, PH_PEER_FORGOTTEN);
}

/* An empty roster has no votes that could be lost, and its forks must keep their claims in order to
 * be reported. */
static int become_new_member(ph_hub *h) {
  ph_durable *d = &h->durable;
  if (change_id(h)) return PH_ENOMEM;
  /* The record of the cluster is lost. A node without a roster joins any cluster that has one. */
  if (!d->cluster.id && d->registers.count)
    ph__cluster_enter(h, ph_random64(h->env) | 1, ph_wall(h->env));
  ph__cluster_loaded(h, d->cluster.id != 0, false);
  for (ph_reg *reg = NULL; (reg = ph__register_next(h, reg));) ph__fragments_tidy(h, reg);
  if (!ph__has_empty_roster(h)) ph__import_all(h, PH_COPY_IMPORTED);
  return 0;
}

int ph__damage_recover(ph_hub *h) {
  const ph_store *store = h->cfg.store;
  bool is_incomplete = store->repairs && store->is_incomplete && !PH_BROKEN(NEW_ID);
  if (is_incomplete)
    ph__damage_note(h,
                    "it lacks writes that it had synced, so this node continues as a new member");
  if (store->is_salvaged) ph_hub_damaged(h, "some of its pages were unreadable");
  return is_incomplete ? become_new_member(h) : 0;
}
