/* The peers: who is a member of the hub, or was, and what each of them says of itself.
 *
 * A member is a storage, or one run of a hub without one. So an emptied node is another member, and
 * cannot vote for what it has forgotten. A member is dead once its hub has ended without a storage,
 * its name has returned with another identity, or the operator has forgotten it. Deaths are stored,
 * and each status passes them on for as long as a claim or the roster names the member. */
#include <string.h>

#include "hub/internal.h"
#include "wire/proto.h"

enum {
  DOSE = 256 * 1024,   /* bytes of values to one peer in a turn */
  UNNAMED_MS = 600000, /* so long an absent peer is kept that nothing names */
  FORGOTTEN_MOST = 256,
  LISTED_MOST = 1 << 16,
  STATUS_FIELDS = 9
};

enum { LISTED_DEAD = 1, LISTED_FORGOTTEN = 2, LISTED_IMPORTS = 4 };

/* A zone is sent and stored as the upper half of a peer's flags. */
static uint64_t with_zone(uint64_t flags, uint32_t zone) {
  return flags | (uint64_t)zone << 32;
}

static uint32_t zone_in(uint64_t flags) {
  return (uint32_t)(flags >> 32);
}

/* ---- The directory */

static bool has_id(const void *item, const void *id) {
  return ((const ph_peer *)item)->status.id == *(const uint64_t *)id;
}

static uint64_t id_hash(const ph_hub *h, uint64_t id) {
  return ph_hash64(id ^ h->seed);
}

ph_peer *ph__peer(const ph_hub *h, uint64_t id) {
  return ph_index_find(&h->durable.peers.by_id, id_hash(h, id), has_id, &id);
}

static bool is_named(const ph_peer *p, const char *name, size_t n) {
  return ph_same(p->name, strlen(p->name), name, n);
}

static bool has_non_voter(const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (ph__runs_hub(m) && !(m->peer && m->peer->voter)) return true;
  return !h->self.peer || !h->self.peer->voter;
}

void ph__membership_changed(ph_hub *h) {
  h->durable.peers.has_non_voter = has_non_voter(h);
  ph__zones_update(h);
  h->durable.changed = h->durable.writers.recheck = true;
  ph__kick(h);
}

ph_peer *ph__peer_get(ph_hub *h, uint64_t id, const char *name, size_t n) {
  ph_peers *all = &h->durable.peers;
  ph_peer *p = ph__peer(h, id);
  if (p) return p;
  char *copy = ph_strndup(h->env, name, n);
  if (!copy || !(p = ph_index_new(&all->by_id, id_hash(h, id), sizeof *p))) {
    ph_free(h->env, copy);
    return NULL;
  }
  p->status.id = id;
  p->name = copy;
  p->slot = all->slots++;
  p->named_at = ph_now(h->env);
  p->voter = ph__is_in_roster(h, id);
  p->named = p->voter;
  ph_list_init(&p->busy);
  ph_list_init(&p->responses);
  ph_list_init(&p->backlog);
  ph_list_push(&all->all, &p->all);
  ph__cluster_unstored(h);
  return p;
}

/* Not while a claim is under way: its answers are kept by slot. */
void ph__peer_drop(ph_hub *h, ph_peer *p) {
  ph_peers *all = &h->durable.peers;
  ph__responses_drop(h, p);
  ph_index_remove(&all->by_id, id_hash(h, p->status.id), p);
  ph_list_remove(&p->busy);
  ph_list_remove(&p->all);
  all->slots--;
  PH_EACH(ph_peer, last, &all->all, all)
    if (last->slot == all->slots) last->slot = p->slot;
  ph_free(h->env, p->name);
  ph_free(h->env, p);
  ph__cluster_unstored(h);
}

ph_peer *ph__peer_of(const ph_hub *h, const ph_member *m) {
  ph_peer *p = m->peer;
  return p && !p->dead && p->status.cluster && p->status.cluster == h->durable.cluster.id ? p
                                                                                          : NULL;
}

bool ph__is_ready(const ph_hub *h, const ph_peer *p) {
  if (p == h->durable.peers.self) return true;
  return p->member && ph__peer_of(h, p->member) &&
         (p->status.roster == h->durable.roster.number || PH_BROKEN(SAME_ROSTER));
}

bool ph__is_responsive(const ph_peer *p) {
  return p->member && p->member->phase == PH_INCLUDED && !ph__left_out(p->member);
}

bool ph__has_room(const ph_hub *h, const ph_peer *p) {
  return !p->member->node->xoff && (p->dose_turn != h->acks.flush || p->dose < DOSE);
}

void ph__use_room(const ph_hub *h, ph_peer *p, size_t bytes) {
  p->dose = bytes + (p->dose_turn == h->acks.flush ? p->dose : 0);
  p->dose_turn = h->acks.flush;
  p->lag.sent += bytes;
}

void ph__peer_busy(ph_hub *h, ph_peer *p) {
  if (ph_list_empty(&p->busy)) ph_list_push(&h->durable.peers.busy, &p->busy);
  ph__kick(h);
}

void ph__peers_sweep(ph_hub *h) {
  ph_peers *all = &h->durable.peers;
  size_t absent = 0, forgotten = 0;
  PH_EACH(const ph_peer, p, &all->all, all) {
    absent += !p->member;
    forgotten += p->forgotten;
  }
  if (absent == 0 || !h->durable.roster.number || h->durable.transfer.behind) return;
  bool keeps_importers = h->durable.writers.claiming > 0 || h->company.missed > 0;
  PH_EACH(ph_peer, p, &all->all, all)
    p->named = p->member || p->voter || (keeps_importers && p->status.flags & PH_HAS_IMPORTS) ||
               ph__claims_naming(h, p->status.id) > 0;
  uint64_t now = ph_now(h->env);
  PH_EACH_SAFE(ph_peer, p, &all->all, all) {
    if (p->named) p->named_at = now;
    if (p->forgotten && forgotten-- <= FORGOTTEN_MOST) continue;
    if (now - p->named_at >= PH_MS(UNNAMED_MS) && !h->durable.writers.claiming) ph__peer_drop(h, p);
  }
}

/* ---- Identities and deaths */

int ph__identity_new(ph_hub *h, uint64_t id) {
  ph_peers *all = &h->durable.peers;
  if (!id) id = (ph_random64(h->env) & ~UINT64_C(1)) | 2 | (h->cfg.store != NULL);
  ph_peer *old = all->self, *p = ph__peer_get(h, id, h->self.node->name, h->self.node->name_len);
  if (!p) return PH_ENOMEM;
  if (old) old->member = NULL;
  all->self = h->self.peer = p;
  p->member = &h->self;
  p->status.zone = h->node->zone;
  p->named = all->announces = true;
  return 0;
}

static void die(ph_hub *h, ph_peer *p, bool forgotten) {
  if (p->dead && p->forgotten >= forgotten) return;
  p->dead = true;
  p->forgotten |= forgotten;
  if (forgotten) ph__company_forget_storage(h, p->status.id);
  h->durable.peers.announces = true;
  ph__cluster_unstored(h);
  ph__membership_changed(h);
}

/* The others have gone on without this member's claims and votes. With a roster, they have all
 * that was acknowledged, or have reported its loss. Without one, a running node that was only
 * taken for dead is merged like the other side of a partition. */
static int be_reborn(ph_hub *h, bool forgotten) {
  ph_peer *old = h->durable.peers.self;
  if (ph__identity_new(h, 0)) return PH_ENOMEM;
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: the others have given this node up; it joins as a new member", h->id);
  if (h->cfg.store) ph__company_renew(h, h->durable.peers.self->status.id);
  if (ph__roster_size(h) || h->cfg.store || forgotten)
    ph__import_all(h, ph__roster_size(h) ? PH_COPY_IMPORTED : PH_COPY_CONTESTED);
  PH_EACH(ph_writer, w, &h->durable.writers.all, all)
    if (w->step != PH_WRITER_DONE) ph__writer_enter(h, w, PH_WRITER_WAITS);
  die(h, old, false);
  return 0;
}

void ph__peer_forget(ph_hub *h, ph_peer *p) {
  die(h, p, true);
}

void ph__durable_forget(ph_hub *h, const char *name, size_t n) {
  PH_EACH(const ph_fellow, f, &h->company.all, list) {
    bool fits = !f->member && (!name || ph_same(f->name, strlen(f->name), name, n));
    if (fits && ph__id_has_storage(f->storage) && f->storage != h->durable.peers.self->status.id &&
        !ph__peer_get(h, f->storage, f->name, strlen(f->name)))
      ph__oom(h);
  }
  PH_EACH(ph_peer, p, &h->durable.peers.all, all)
    if (!p->member && (!name || is_named(p, name, n))) die(h, p, true);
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

static bool is_listed(const ph_hub *h, const ph_peer *p, bool stored) {
  if (p == h->durable.peers.self) return false;
  return stored || ((p->dead || !p->member) && (p->named || p->forgotten));
}

void ph__w_peers(const ph_hub *h, ph_buf *b, bool stored) {
  uint32_t count = 0;
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) count += is_listed(h, p, stored);
  ph_w_array(b, 3 * count);
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all) {
    if (!is_listed(h, p, stored)) continue;
    ph_w_uint(b, p->status.id);
    ph_w_cstr(b, p->name);
    uint64_t flags = (p->dead ? LISTED_DEAD : 0) | (p->forgotten ? LISTED_FORGOTTEN : 0) |
                     (p->status.flags & PH_HAS_IMPORTS ? LISTED_IMPORTS : 0);
    ph_w_uint(b, with_zone(flags, p->status.zone));
  }
}

/* A new member may get the roster through another new one, before it meets a node that knows the
 * storage which had its name. bury_predecessors would then take it for an old member. */
static bool is_own_predecessor(const ph_hub *h, const ph_peer *p) {
  bool is_joining = !h->durable.roster.number;
  return is_joining && !p->member && strcmp(p->name, h->durable.peers.self->name) == 0;
}

static int learn_peer(ph_hub *h, uint64_t id, const char *name, size_t n, uint64_t flags) {
  if (id == h->durable.peers.self->status.id) {
    if (!(flags & LISTED_DEAD)) return 0;
    if (be_reborn(h, flags & LISTED_FORGOTTEN)) return PH_ENOMEM;
  }
  bool is_new = !ph__peer(h, id);
  if (is_new && h->durable.peers.slots >= LISTED_MOST) return 0;
  ph_peer *p = ph__peer_get(h, id, name, n);
  if (!p) return PH_ENOMEM;
  if (is_new && flags & LISTED_IMPORTS) p->status.flags = PH_HAS_IMPORTS;
  if (is_new) p->named |= !h->durable.roster.number; /* until the table is here, and is swept */
  if (zone_in(flags) && !p->member && !p->status.zone) {
    p->status.zone = zone_in(flags);
    ph__cluster_unstored(h);
    ph__membership_changed(h);
  }
  if (flags & LISTED_DEAD && !PH_BROKEN(FORGET)) die(h, p, flags & LISTED_FORGOTTEN);
  if (is_own_predecessor(h, p)) die(h, p, false);
  return 0;
}

int ph__r_peers(ph_hub *h, ph_reader *r) {
  uint32_t fields;
  int err = ph_r_array(r, &fields) || fields % 3 ? PH_EMALFORMED : 0;
  for (; !err && fields > 0; fields -= 3) {
    uint64_t id, flags;
    const char *name;
    size_t n;
    if (ph_r_uint(r, &id) || !id || ph_r_str(r, &name, &n, PH_MAX_NAME) || ph_r_uint(r, &flags))
      return PH_EMALFORMED;
    if (!ph__observes(h)) err = learn_peer(h, id, name, n, flags);
  }
  return err;
}

/* ---- The status: an array in HELLO, and in a message of its own when it changes */

static bool is_catching_up(const ph_hub *h) {
  return h->durable.repair.step != PH_CATCH_UP_DONE && h->cfg.store;
}

ph_status ph__own_status(ph_hub *h, const ph_member *to) {
  const ph_durable *d = &h->durable;
  ph_status s = {.id = ph__observes(h) ? 0 : d->peers.self->status.id,
                 .cluster = d->cluster.id,
                 .founded = d->cluster.at,
                 .previous = d->cluster.previous,
                 .roster = d->roster.number,
                 .counter = d->registers.counter,
                 .digest = d->registers.top,
                 .flags = d->cluster.flags | ph__restore_flags(h),
                 .zone = h->node->zone};
  if (ph__roster_size(h)) s.flags |= PH_IS_STRICT;
  if (is_catching_up(h)) s.flags |= PH_IS_CATCHING_UP;
  if (d->cluster.used) s.flags |= PH_IS_USED;
  if (d->cluster.id && !d->cluster.grown) s.flags |= PH_IS_SOLO;
  if (d->cluster.previous_lost) s.flags |= PH_PREVIOUS_LOST;
  if (h->cfg.store && !h->cfg.store->always) s.flags |= PH_IS_LAZY;
  if (ph__disk(h) < 0) s.flags |= PH_IS_LAZY | PH_IS_FAILING;
  if (d->damage.is_present && ph__may_lack_copies(h)) s.flags |= PH_MAY_LACK_COPIES;
  if (d->registers.imports || d->format_1_rows) s.flags |= PH_HAS_IMPORTS;
  if (to) s.flags |= ph__flags_for(h, to) | ph__clone_flags(h, to);
  return s;
}

void ph__w_status(ph_hub *h, ph_member *to, ph_buf *b) {
  ph_status s = ph__own_status(h, to);
  uint64_t flags = with_zone(s.flags, s.zone);
  const uint64_t fields[STATUS_FIELDS - 1] = {s.id,     s.cluster, s.founded, s.previous,
                                              s.roster, s.counter, s.digest,  flags};
  ph_w_array(b, STATUS_FIELDS);
  for (size_t i = 0; i < STATUS_FIELDS - 1; i++) ph_w_uint(b, fields[i]);
  ph__w_peers(h, b, false);
  to->status_serial = h->durable.peers.serial;
}

int ph__r_status(ph_hub *h, ph_reader *r, ph_status *s) {
  uint32_t fields;
  if (ph_r_array(r, &fields) || fields < STATUS_FIELDS || ph_r_uint(r, &s->id) ||
      ph_r_uint(r, &s->cluster) || ph_r_uint(r, &s->founded) || ph_r_uint(r, &s->previous) ||
      ph_r_uint(r, &s->roster) || ph__r_counter(h, r, &s->counter) || ph_r_uint(r, &s->digest) ||
      ph_r_uint(r, &s->flags))
    return PH_EMALFORMED;
  s->zone = zone_in(s->flags);
  s->flags &= UINT32_MAX;
  return 0;
}

static void send_status(ph_hub *h, ph_member *to) {
  ph_buf b;
  if (ph__observes(h)) return;
  ph__head(h, &b, PH_H_STATUS, 1 + (ph__has_had_losses(h) ? PH_LOSSES_FIELDS : 0));
  ph__w_status(h, to, &b);
  if (ph__has_had_losses(h)) ph__w_losses(h, &b);
  if (ph__send(h, to, &b)) ph__oom(h);
}

void ph__status_announce(ph_hub *h) {
  ph_peers *all = &h->durable.peers;
  ph_status now = ph__own_status(h, NULL), *last = &all->self->status;
  bool changed = now.cluster != last->cluster || now.roster != last->roster ||
                 now.flags != last->flags || now.zone != last->zone;
  if ((!changed && !all->announces) || ph__observes(h)) return;
  *last = now;
  if (changed) ph__membership_changed(h);
  all->announces = false;
  all->serial++;
  PH_EACH(ph_member, m, &h->members.all, all)
    if (ph__hears(m)) send_status(h, m);
}

static void detach(ph_hub *h, ph_member *m) {
  ph_peer *p = m->peer;
  m->peer = NULL;
  p->member = NULL;
  p->last_release = m->release;
  p->run++;
  p->lag = (ph_peer_lag){0};
  p->named_at = ph_now(h->env);
  ph__responses_drop(h, p);
  ph_list_move(&h->durable.writers.due, &p->backlog);
  ph_list_remove(&p->busy);
  ph__membership_changed(h);
  /* A node that was kept out may have the same storage. */
  if (ph__id_has_storage(p->status.id) && !h->durable.cluster.greets)
    h->durable.cluster.greets = PH_GREET_OUTSIDERS;
}

void ph__durable_gone(ph_hub *h, ph_member *m, bool ended) {
  ph_peer *p = m->peer;
  ph__membership_changed(h);
  if (!p) return;
  p->lost = !ended && !m->leaving;
  h->durable.peers.may_be_split |= p->lost;
  detach(h, m);
  if (!h->durable.cluster.id && !p->forgotten)
    ph__peer_drop(h, p);
  else if (ended && !ph__id_has_storage(p->status.id))
    die(h, p, false);
}

/* A storage may return under another name. So a name takes the place of a storage only when it
 * comes with an identity that is new. One that has a roster is not: this node was away when it
 * joined, and may not know the present name of the storage. The members pass its death on. */
static void bury_predecessors(ph_hub *h, const ph_peer *p, bool is_new) {
  PH_EACH(ph_peer, old, &h->durable.peers.all, all)
    if (!old->member && strcmp(old->name, p->name) == 0 &&
        (is_new || !ph__id_has_storage(old->status.id)))
      die(h, old, false);
}

static bool has_lost_peer(const ph_hub *h) {
  PH_EACH(const ph_peer, p, &h->durable.peers.all, all)
    if (p->lost && !p->member && !p->dead) return true;
  return false;
}

static int attach(ph_hub *h, ph_member *m, const ph_status *s) {
  uint64_t id = s->id;
  const ph_nodeent *node = m->node;
  ph_peer *known = ph__peer(h, id);
  if (known && known == m->peer) return 0;
  if (known == h->durable.peers.self) return PH_EMALFORMED; /* see clones.c */
  ph_peer *p = ph__peer_get(h, id, node->name, node->name_len);
  char *name = p ? ph_strndup(h->env, node->name, node->name_len) : NULL;
  if (!name) return PH_ENOMEM;
  if (m->peer) ph__durable_gone(h, m, true);
  if (p->member) detach(h, p->member);
  ph_key last_name = {p->name, strlen(p->name)};
  if (!ph__member_named(h, p->name, last_name.n)) ph__forget_vote(h, last_name); /* it is renamed */
  ph_free(h->env, p->name);
  p->name = name;
  p->member = m;
  p->named = true;
  m->peer = p;
  if (p->dead) m->status_serial = UINT64_MAX; /* it has yet to hear of that */
  bury_predecessors(h, p, !known && (!(s->flags & PH_IS_STRICT) || PH_BROKEN(RENAMED)));
  h->durable.peers.may_be_split = has_lost_peer(h);
  ph__cluster_unstored(h);
  return 0;
}

/* After a greeting, or with another roster, the peer may lack what it was sent or has ignored. */
static int take_status(ph_hub *h, ph_member *m, const ph_status *s, bool greets) {
  ph_durable *d = &h->durable;
  if (!s->id) return 0;
  const ph_peer *before = m->peer;
  int err = attach(h, m, s);
  if (err) return err;
  ph_peer *p = m->peer;
  bool is_other = p != before || s->cluster != p->status.cluster;
  if (greets || is_other || s->roster != p->status.roster) p->generation = ++d->peers.generation;
  if (greets || is_other) p->pull_due = true;
  if ((s->flags ^ p->status.flags) & PH_HAS_IMPORTS) ph__cluster_unstored(h);
  if (s->zone != p->status.zone) ph__cluster_unstored(h);
  if (p->status.flags & ~s->flags & PH_IS_CATCHING_UP) h->reconcile.all_due = true;
  p->status = *s;
  bool is_used = d->cluster.used || s->flags & PH_IS_USED;
  bool has_grown = d->cluster.grown || !(s->flags & PH_IS_SOLO);
  if (ph__peer_of(h, m) && (has_grown != d->cluster.grown || is_used != d->cluster.used)) {
    d->cluster.grown = has_grown;
    d->cluster.used = is_used;
    ph__cluster_unstored(h);
  }
  ph__membership_changed(h);
  return 0;
}

int ph__durable_greeted(ph_hub *h, ph_member *m, ph_reader *r) {
  ph_status s;
  ph__membership_changed(h);
  int err = ph__r_status(h, r, &s);
  if (!err) err = take_status(h, m, &s, true);
  if (!err) err = ph__r_peers(h, r);
  bool is_outdated = m->status_serial != h->durable.peers.serial;
  if (!err && (is_outdated || ph__has_had_losses(h))) send_status(h, m);
  return err;
}

int ph__on_status(ph_hub *h, ph_member *m, ph_reader *r) {
  ph_status s;
  ph_reader losses = *r;
  if (ph__r_status(h, r, &s) || ph_r_skip(&losses)) return PH_EMALFORMED;
  if (!ph__runs_hub(m)) return 0;
  ph_admission verdict = ph__clusters_meet(h, m, &s);
  if (verdict == PH_REFUSE) ph__link_reset(h, m); /* both decide again by their greetings */
  int err = take_status(h, m, &s, false);
  if (err || verdict > PH_ADMIT_ANEW) return err;
  err = ph__r_peers(h, r);
  return err || !ph__peer_of(h, m) ? err : ph__r_losses(h, &losses);
}
