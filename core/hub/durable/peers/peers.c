#include "hub/internal.h"

enum { DOSE = 256 * 1024 }; /* bytes of values to one peer in a turn */

static bool has_id(const void *item, const void *id) {
  return ((const ph_peer *)item)->status.id == *(const uint64_t *)id;
}

static uint64_t id_hash(const ph_hub *h, uint64_t id) {
  return ph_hash64(id ^ h->seed);
}

ph_peer *ph__peer(const ph_hub *h, uint64_t id) {
  return ph_index_find(&h->durable.peers.by_id, id_hash(h, id), has_id, &id);
}

static bool has_non_voter(const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (ph__runs_hub(m) && !(m->peer && m->peer->voter)) return true;
  return !h->self.peer || !h->self.peer->voter;
}

void ph__membership_changed(ph_hub *h) {
  h->durable.peers.has_non_voter = has_non_voter(h);
  ph__guests_update(h);
  ph__zones_update(h);
  h->durable.peers.signals |= PH_SIGNAL_REVIEW | PH_SIGNAL_RECHECK;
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
  ph_list_init(&p->paxos.busy);
  ph_list_init(&p->paxos.responses);
  ph_list_init(&p->paxos.backlog);
  ph_list_init(&p->paxos.checks);
  ph_list_init(&p->paxos.fills);
  ph_list_push(&all->all, &p->all);
  ph__cluster_unstored(h);
  return p;
}

/* Not while a claim is under way: its answers are kept by slot. */
void ph__peer_drop(ph_hub *h, ph_peer *p) {
  ph_peers *all = &h->durable.peers;
  PH_ASSERT(ph_list_empty(&p->paxos.responses) && ph_list_empty(&p->paxos.backlog));
  ph_index_remove(&all->by_id, id_hash(h, p->status.id), p);
  ph_list_remove(&p->paxos.busy);
  ph_list_remove(&p->all);
  all->slots--;
  PH_EACH(ph_peer, last, &all->all, all)
    if (last->slot == all->slots) last->slot = p->slot;
  ph_bytes_unref(h->env, p->unreached);
  ph_free(h->env, p->name);
  ph_free(h->env, p);
  ph__cluster_unstored(h);
}

ph_peer *ph__peer_of(const ph_hub *h, const ph_member *m) {
  ph_peer *p = m->peer;
  return p && !ph__is_dead(p) && p->status.cluster && p->status.cluster == h->durable.cluster.id
             ? p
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
  p->bytes_sent += bytes;
}

void ph__peers_signal(ph_hub *h, ph_peers_signal signal) {
  h->durable.peers.signals |= signal;
}

bool ph__peers_take_signal(ph_hub *h, ph_peers_signal signal) {
  if (!(h->durable.peers.signals & signal)) return false;
  h->durable.peers.signals &= ~(unsigned)signal;
  return true;
}

int ph__identity_new(ph_hub *h, uint64_t id) {
  ph_peers *all = &h->durable.peers;
  if (!id) id = (ph_random64(h->env) & ~UINT64_C(1)) | 2 | (h->cfg.store != NULL);
  ph_peer *old = all->self, *p = ph__peer_get(h, id, h->self.node->name, h->self.node->name_len);
  if (!p) return PH_ENOMEM;
  if (old) old->member = NULL;
  all->self = h->self.peer = p;
  p->member = &h->self;
  p->status.zone = h->node->zone;
  p->named = true;
  ph__peers_signal(h, PH_SIGNAL_ANNOUNCE);
  return 0;
}

ph_batch *ph__register_row(ph_hub *h, const ph_peer *to, ph_register_row kind, ph_key id) {
  PH_ASSERT(to->member && to != h->durable.peers.self);
  ph_batch *b = ph__out(h, to->member, PH_OUT_REGISTER);
  if (!b) return NULL;
  b->rows++;
  ph_w_uint(&b->body, kind);
  ph_w_str(&b->body, id.p, id.n);
  return b;
}

void ph__peers_init(ph_hub *h) {
  ph_list_init(&h->durable.peers.all);
  ph_index_init(&h->durable.peers.by_id, h->env);
  ph_buf_init(&h->durable.roster.members, h->env);
}

void ph__peers_end(ph_hub *h) {
  PH_EACH_SAFE(ph_peer, p, &h->durable.peers.all, all) ph__peer_drop(h, p);
  ph_index_deinit(&h->durable.peers.by_id);
  ph_buf_deinit(&h->durable.roster.members);
}

void ph__peers_check(const ph_hub *h) {
  const ph_peers *all = &h->durable.peers;
  uint32_t count = 0;
  PH_VERIFY(all->self->member == &h->self && !ph__is_dead(all->self));
  PH_EACH(const ph_peer, p, &all->all, all) {
    PH_VERIFY(ph__peer(h, p->status.id) == p);
    PH_VERIFY(p->slot < all->slots);
    PH_VERIFY(p->voter == ph__is_in_roster(h, p->status.id));
    PH_VERIFY(p->member ? p->member->peer == p : ph_list_empty(&p->paxos.busy));
    count++;
  }
  PH_VERIFY(count == all->slots);
}
