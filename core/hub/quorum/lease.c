/* Leases from the other nodes of the view, which come with their heartbeats
 * (core/cluster/vouch.c). */
#include <stdlib.h>

#include "hub/internal.h"

enum { POLL_MS = 100 };

static uint64_t later(uint64_t a, uint64_t b) {
  return a > b ? a : b;
}

ph_vouch ph__lease_from(const ph_hub *h, const ph_member *m) {
  const ph_port *port = &h->sys->port;
  ph_vouch v = {.peer = m->node->peer};
  if (port->vouch) port->vouch(port->ctx, &v, 1);
  return v;
}

bool ph__lease_steady(const ph_hub *h, const ph_member *m) {
  if (h->quorum.waiver.applies) return true;
  ph_vouch v = ph__lease_from(h, m);
  uint64_t now = ph_now(h->env);
  return v.until > now && v.since + v.wait / 4 <= now;
}

/* for all members and this node */
static int make_room(ph_hub *h, ph_leases *l) {
  size_t n = ph_index_count(&h->members.by_node) + 1;
  if (n <= l->cap) return 0;
  ph_vouch *more = ph_realloc(h->env, l->room, 2 * n * sizeof *more);
  if (!more) return PH_ENOMEM;
  l->room = more;
  l->cap = 2 * n;
  return 0;
}

int ph__leases_begin(ph_hub *h, ph_leases *l, const ph_leases *before, bool forgetful) {
  l->began = !forgetful ? 0 : before ? h->born : ph_now(h->env);
  if (before && before->began) l->began = before->began;
  l->until = before ? before->until : 0;
  l->needed = before ? before->needed : 0;
  l->gone = before ? before->gone : 0;
  l->witnesses = before ? before->witnesses : 0;
  /* The others have begun just now, too, and start nothing for longer than that. */
  l->trust =
      !before && h->members.others > 0 ? ph_now(h->env) + ph__lease_from(h, &h->self).wait / 2 : 0;
  int err = ph__seen_begin(h, &l->seen, before ? &before->seen : NULL);
  if (!err && make_room(h, l)) {
    ph__leases_end(h, l);
    err = PH_ENOMEM;
  }
  return err;
}

void ph__leases_end(ph_hub *h, ph_leases *l) {
  ph__seen_end(h, &l->seen);
  ph_free(h->env, l->room);
}

static void set_witnesses(ph_hub *h, ph_leases *l, size_t witnesses) {
  if (witnesses != l->witnesses) h->quorum.announce = true;
  l->witnesses = witnesses;
}

void ph__leases_drop_witnesses(ph_hub *h, ph_leases *l) {
  set_witnesses(h, l, 0);
}

int ph__leases_node(ph_hub *h, ph_leases *l, const ph_member *m, bool up) {
  /* The witnesses spoke only of nodes outside the view. A member that is lost without leaving may
   * still run children on a forgotten lease. */
  if (!up && !m->node->peer) ph__leases_drop_witnesses(h, l);
  ph_seen *x = up && make_room(h, l) ? NULL : ph__seen_node(h, &l->seen, m->node, up);
  if (x)
    x->at = m->leased_until;
  else if (!up)
    l->gone = later(l->gone, m->leased_until);
  return up && !x ? PH_ENOMEM : 0;
}

static bool counts(const ph_leases *l, const ph_member *m) {
  return !l->counts || l->counts(l, m);
}

static int by_end(const void *a, const void *b) {
  uint64_t x = ((const ph_vouch *)a)->until, y = ((const ph_vouch *)b)->until;
  return (x > y) - (x < y);
}

/* Copies the leases from all members that count into l->room: how many. */
static size_t copy(ph_hub *h, ph_leases *l) {
  const ph_port *port = &h->sys->port;
  size_t n = 0;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && counts(l, m)) l->room[n++] = (ph_vouch){.peer = m->node->peer};
  if (port->vouch) port->vouch(port->ctx, l->room, n);
  return n;
}

/* When the leases that this node may have granted before its start have expired; 0: it has none. */
static uint64_t forgotten_until(const ph_hub *h, const ph_leases *l) {
  return l->began ? l->began + ph__lease_from(h, &h->self).wait : 0;
}

/* True if this member acts on the current view, and no node outside the view has a lease from the
 * member that matters. A sealed member's announcement belongs to an earlier view. */
static bool is_witness(const ph_leases *l, const ph_member *m, uint64_t now) {
  return m->phase == PH_INCLUDED && !ph__left_out(m) && counts(l, m) && m->leases_over <= now;
}

static size_t count_in_view(const ph_hub *h, const ph_leases *l) {
  size_t n = counts(l, &h->self);
  PH_EACH(const ph_member, m, &h->members.all, all) n += m->phase == PH_INCLUDED && counts(l, m);
  return n;
}

/* True if no node is left that could rely on a lease: all in view waive leases, no known node is
 * missing, and with one more node `needed` would be no majority. */
static bool does_whole_cluster_waive(const ph_hub *h, const ph_leases *l, size_t needed) {
  if (!h->quorum.waiver.applies || h->company.missed || !ph_node_all_joined(h->node)) return false;
  PH_EACH(const ph_peer, p, ph__durable_peers(&h->durable), all)
    if (p->voter && !ph__is_dead(p) && !p->member) return false;
  return count_in_view(h, l) + 1 >= 2 * needed;
}

/* Ends the wait for forgotten leases once `needed` other members are witnesses. They intersect
 * every quorum, so no node outside the view has one. Such a node cannot start children again with
 * a forgotten lease either: the hub that granted the lease no longer agrees to any view.
 *
 * A member that still waits for its own forgotten leases is no witness, so nodes that restart
 * together cannot end each other's wait. Where one vote is enough, quorums need not intersect. */
static void find_witnesses(ph_hub *h, ph_leases *l, size_t needed, uint64_t now) {
  if (l->witnesses == needed || now >= forgotten_until(h, l)) return;
  size_t n = 0;
  if (needed > 1 && h->view.agreed && h->quorum.strays_end <= now) {
    PH_EACH(const ph_member, m, &h->members.all, all) n += is_witness(l, m, now);
    if (does_whole_cluster_waive(h, l, needed)) n = needed;
  }
  set_witnesses(h, l, n >= needed ? needed : 0);
}

/* Without leases, a quorum is a count of members, which says nothing about any later moment. */
static bool has_enough_members(const ph_hub *h, ph_leases *l, size_t needed, uint64_t now) {
  bool is_enough = count_in_view(h, l) >= needed;
  if (h->quorum.waiver.grants == PH_GRANTS_NONE) l->began = 0;
  l->until = is_enough ? now : 0;
  l->needed = needed;
  return is_enough;
}

bool ph__leases_hold(ph_hub *h, ph_leases *l, size_t needed) {
  uint64_t now = ph_now(h->env);
  find_witnesses(h, l, needed, now);
  if (h->quorum.waiver.applies) return has_enough_members(h, l, needed, now);
  size_t n = 0, all = copy(h, l);
  for (size_t i = 0; i < all; i++) {
    ph_vouch v = l->room[i];
    if (v.until < l->trust && now < l->trust) v = (ph_vouch){.until = l->trust};
    if (PH_BROKEN(LAPSED) && l->until) v = (ph_vouch){.until = now + PH_MS(POLL_MS)};
    bool kept = !l->until || v.since <= l->until;
    if (v.until > now && kept) l->room[n++] = v;
  }
  l->others = n;
  l->others_needed = needed - counts(l, &h->self);
  if (counts(l, &h->self)) {
    l->room[n++] = (ph_vouch){.until = PH_NEVER}; /* the last one, also once they are sorted */
    all++;
  }
  if (n >= needed) {
    h->quorum.by = l;
    qsort(l->room, n, sizeof *l->room, by_end);
    h->quorum.ask_at = l->until = l->room[n - needed].until;
    l->needed = needed;
    return true;
  }
  uint64_t again = all >= needed ? now + PH_MS(POLL_MS) : PH_NEVER;
  /* Enough are in view, and some have just joined: their leases come soon. Those of nodes that have
   * gone hold until then, unless votes may have changed. */
  if (all >= needed && !l->counts && l->needed == needed && now < l->until) {
    h->quorum.by = l;
    h->quorum.ask_at = l->until < again ? l->until : again;
    return true;
  }
  h->quorum.ask_at = all >= needed && l->until ? now : again;
  l->until = 0;
  return false;
}

bool ph__leases_wait(const ph_hub *h, ph_leases *l) {
  uint64_t now = ph_now(h->env);
  if (l->carries == 0) l->carries = now + ph__lease_from(h, &h->self).wait;
  return now < l->carries;
}

bool ph__leases_carry(ph_hub *h, ph_leases *l, size_t needed) {
  size_t stay = 0;
  bool steady = true;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    if (m->phase != PH_INCLUDED || m->leaving) continue;
    stay += counts(l, m);
    if (!ph__lease_steady(h, m)) steady = false;
  }
  return !steady && l->until != 0 && needed > 1 && stay >= needed && ph__leases_wait(h, l);
}

/* until when a node that has gone may have a lease from here; `before`: or from before the start */
static uint64_t own_over(ph_hub *h, ph_leases *l, uint64_t now, bool before) {
  uint64_t at = l->gone;
  if (before) at = later(at, forgotten_until(h, l));
  PH_EACH_SAFE(ph_seen, x, &l->seen.all, list) {
    if (x->gone && x->at <= now)
      ph__seen_forget(h, &l->seen, x);
    else if (x->gone)
      at = later(at, x->at);
  }
  return at;
}

/* Usually all times are 0, and each turn would sort them. */
static bool is_sorted(const ph_leases *l, size_t n) {
  for (size_t i = 1; i < n; i++)
    if (l->room[i - 1].until > l->room[i].until) return false;
  return true;
}

/* Each member has said this about itself together with its view. Any so many nodes from which one
 * that has gone could have leases have a node in common with any so many here.
 *
 * Where one vote is enough, nobody waits for leases from before the start, unless others had no
 * vote: a node runs alone at once.
 *
 * Nodes that leave count only if the others are too few: they may leave before they are free. */
uint64_t ph__leases_over(ph_hub *h, ph_leases *l, size_t needed) {
  size_t n = 0;
  if ((needed == 1 && !l->counts) || PH_BROKEN(GRANTED)) return 0; /* each one runs alone */
  bool forgotten_matter = (needed > 1 || l->lent) && l->witnesses != needed;
  h->self.leases_over = own_over(h, l, ph_now(h->env), forgotten_matter);
  for (int leaving = 0; leaving < 2 && n < needed; leaving++) {
    if (counts(l, &h->self) && h->self.leaving == leaving) l->room[n++].until = h->self.leases_over;
    PH_EACH(const ph_member, m, &h->members.all, all)
      if (m->phase == PH_INCLUDED && m->leaving == leaving && counts(l, m))
        l->room[n++].until = m->leases_over;
  }
  if (n < needed) return PH_NEVER;
  if (!is_sorted(l, n)) qsort(l->room, n, sizeof *l->room, by_end);
  return later(l->room[needed - 1].until, h->quorum.strays_end);
}
