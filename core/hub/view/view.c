/* The view that this hub acts on: who is in it, the ring of those, and whether all of them act on
 * the same one.
 *
 * A member enters it once both sides have everything of each other's. Until then the old views go
 * on acting, so a big registry's journey stops nobody. */
#include "hub/internal.h"

enum { INCLUDE_WAIT = 2, INCLUDE_WAIT_MAX = 500 }; /* ms */

/* What others said of earlier views must not count for this one: so each loss of a quorum makes it
 * another one, and so do each drain and another hub on the same node. */
static uint64_t member_hash(const ph_member *m) {
  uint64_t x = ph_ring_hash(m->node->name, m->node->name_len) ^ m->node->incarnation;
  x ^= ph_hash64(m->started ^ ph_hash64(m->since));
  if (m->seals) x += ph_hash64(2 * m->seals + ph__left_out(m));
  if (m->drains) x = ph_hash64(x + m->drains);
  return ph_hash64(ph_hash64(x) + (m->leaving ? 1 : 0) + 2 * m->partitions);
}

static uint64_t view_hash(const ph_hub *h) {
  uint64_t hash = ph__observes(h) ? 0 : member_hash(&h->self);
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED) hash += member_hash(m);
  return hash;
}

void ph__view_changed(ph_hub *h) {
  h->view.agreed = false;
  h->placement.ring_due = true;
  h->placement.ring_stale = false;
  int changed = ph__strategies_view(h);
  ph__placement_view(h);
  h->view.hash = view_hash(h);
  h->members.others = 0;
  PH_EACH(const ph_member, m, &h->members.all, all) h->members.others += m->phase == PH_INCLUDED;
  if (changed < 0) { /* acts on nothing until there is memory */
    h->placement.ring_due = false;
    h->placement.ring_stale = true;
    ph__oom(h);
  }
  if (changed > 0 || h->rules.mismatch) ph__roles_begin(h);
  if (changed > 0) {
    ph__answers_free(h);
    ph__arm(h, &h->turns.interval, 0); /* from now on by their interval */
    ph__kick(h);                       /* there may be a quorum under these */
  }
  ph__copies_ask(h);
  ph__permits_view(h);
  ph__pacing_yield(h);
  ph__durable_view(h);
  ph__whole_again(h);
  (void)ph__company_look(h, ph__views_latest_roster);
  ph__flush(h); /* what was done under the old view is told before the new one */
  ph__tell_view(h, NULL);
  ph__route_view(h);
  ph__settle_check(h);
  ph__view_check(h);
}

static void tell_distribution(ph_hub *h) {
  const ph_acting *c = &h->rules.consulted[PH_DISTRIBUTION];
  const ph_distribution *d = ph__distribution(h), *asked = (const ph_distribution *)c->is;
  if (d->agreed) d->agreed(ph__self(h, PH_DISTRIBUTION), h);
  if (asked && asked->agreed) asked->agreed(c->self, h);
}

/* With a roster, an arbiter's refusals rely on its registry having the starts of all members, also
 * those that a lost node has told only to some. */
static bool awaits_rows(const ph_hub *h, const ph_member *m) {
  return m->sync.is_behind && !h->view.agreed && ph__has_voters(h);
}

static bool agrees(const ph_hub *h, const ph_member *m) {
  if (ph__left_out(m)) return !m->gap;
  if (awaits_rows(h, m)) return false;
  return m->standing != PH_UNMET && m->view == h->view.hash && m->rule == h->rules.leader &&
         m->snap_ok && m->rows_ok;
}

/* A member that returns has no quorum until it has met the others. */
static void note_returns(ph_hub *h) {
  PH_EACH(ph_member, m, &h->members.all, all) {
    bool takes_children = m->phase == PH_INCLUDED && !m->leaving && !ph__partitioned(m);
    if (!m->will_return || !takes_children) continue;
    m->will_return = false;
    ph__search_advance(h, PH_ON_RETURN);
  }
}

void ph__view_check(ph_hub *h) {
  bool agreed = h->view.settled && !h->placement.ring_stale && !h->turns.lossy;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && !agrees(h, m)) agreed = false;
  if (agreed && ph__is_refused(h)) agreed = false;
  if (agreed && !(ph__ring_ready(h) && ph__company_allows(h))) agreed = false;
  if (agreed == h->view.agreed) return;
  h->view.agreed = agreed;
  h->stats.has_agreed |= agreed;
  ph__kick(h);
  if (!agreed) return; /* the next turn looks who holds that up: seal.c */
  note_returns(h);
  PH_EACH(ph_member, m, &h->members.all, all) m->may_have_standbys = false; /* roles are known */
  ph__newcomers_agreed(h);
  ph__reserve_look_at_all(h);
  tell_distribution(h);
  ph__pacing_yield(h);
  ph__durable_view(h);
  ph__partition_when_free(h);
  ph__deferred_run(h);
  ph__ops_view(h);
  ph__route_view(h);
  ph__place_agreed(h);
}

void ph__footing_check(ph_hub *h) {
  if (ph__company_look(h, ph__views_latest_roster)) ph__tell_view(h, NULL);
  ph__view_check(h);
}

/* First synchronised, or nobody there: who was to be joined has been reached or does not answer,
 * and all are met. */
void ph__settle_check(ph_hub *h) {
  bool early = !h->view.greeted || (h->node->join_count > 0 && !PH_BROKEN(JOINS));
  if (h->view.settled || early || h->turns.lossy || !ph__all_met(h))
    return; /* lossy: it may lack a member */
  h->view.settled = true;
  ph__view_check(h);
  ph__kick(h);
}

/* May children begin though it has yet to enter the view? It stands still, or another node does for
 * which it may wait. Then what it has told must do. */
static bool stays_outside(const ph_hub *h, const ph_member *m, bool some_stand_still) {
  if (m->promised) return m->snap_ok || !ph__uses_leases(h);
  return some_stand_still && m->snap_ok && m->rows_ok;
}

void ph__meeting_check(ph_hub *h) {
  bool was = h->view.meeting, some_stand_still = false;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->promised) some_stand_still = true;
  h->view.meeting = false;
  PH_EACH(ph_member, m, &h->members.all, all) {
    if (h->members.hellos || m->phase != PH_OBSERVES) m->sees_others = false;
    if (m->sees_others || (m->phase == PH_MEETING && !stays_outside(h, m, some_stand_still)))
      h->view.meeting = true;
  }
  if (was && !h->view.meeting && h->view.agreed) ph__place_agreed(h);
}

int ph__let_in(ph_hub *h, ph_member *m) {
  int err = ph__partition_node(h, m, true);
  if (err) return err;
  m->phase = PH_INCLUDED;
  ph__absent_note_join(h, m);
  ph__blockers_forget(h, (ph_key){m->node->name, m->node->name_len});
  ph__dropouts_met(h, m);
  ph__newcomers_met(h, m);
  ph__children_retry_kept(h);
  ph__event_joined(h, m);
  return 0;
}

/* Many come at once when a cluster starts or heals: each change of view is told to all, so those of
 * some time enter together, of a longer time while they go on coming. */
static bool include(ph_hub *h) {
  uint64_t now = ph_now(h->env);
  bool changed = false, later = false;
  PH_EACH(ph_member, m, &h->members.all, all) {
    bool back = m->phase == PH_INCLUDED && m->standing != PH_AWAKE;
    if (!(back || m->phase == PH_MEETING) || !m->snap_ok || !m->rows_ok || !m->ready) continue;
    if (back) {
      m->standing = PH_AWAKE;
      changed = true;
      continue;
    }
    if (now < h->view.include_at) {
      later = true;
      continue;
    }
    if (ph__let_in(h, m))
      ph__oom(h);
    else
      changed = true;
  }
  h->view.include_due = later;
  if (!changed) return false;
  bool again = now < h->view.include_at + h->view.include_wait;
  h->view.include_wait =
      again ? ph_backoff(h->view.include_wait, 1, PH_MS(INCLUDE_WAIT_MAX)) : PH_MS(INCLUDE_WAIT);
  h->view.include_at = now + h->view.include_wait;
  return true;
}

/* Is everything of that member here? A hub that joins does not say so as long as a node has yet to
 * say whether it runs the hub, too: that one may stand still, and the others would wait for both.
 */
static bool is_known(const ph_hub *h, const ph_member *m) {
  if (m->phase == PH_UNKNOWN) return h->view.settled;
  return !ph__runs_hub(m) || ph__left_out(m) || (m->snap_ok && m->rows_ok);
}

void ph__include(ph_hub *h) {
  bool all = true;
  if (ph__fence_waits(&h->company.fence) && !PH_BROKEN(FELLOW_STORED))
    h->view.include_due = false; /* until then */
  if (h->quorum.waiver.grants == PH_GRANTS_RESUMING) h->view.include_due = false;
  if (!h->view.include_due || h->registry.sweep < PH_BUCKETS) return;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (!is_known(h, m)) all = false;
  PH_EACH(ph_member, m, &h->members.all, all) {
    bool here = (!ph__left_out(m) && m->phase != PH_OBSERVES) || (m->snap_ok && m->rows_ok);
    if (!all || !ph__hears(m) || m->ready_sent || !here) continue;
    ph__flush(h); /* it may have rows whose starts have ended */
    ph_buf b;
    ph__head(h, &b, PH_H_READY, 0);
    m->ready_sent = ph__send(h, m, &b) == 0;
    if (!m->ready_sent) ph__oom(h);
  }
  if (include(h))
    ph__view_changed(h);
  else
    ph__view_check(h);
  ph__meeting_check(h);
}

/* A member that has met only an observer gets the children of those that the observer sees, and
 * would start them all again. So these count as being met from now on. */
static void observer_sees(ph_hub *h, ph_member *m, uint64_t view) {
  bool first = !m->view || m->sees_others;
  m->sees_others = first && view && view != h->view.hash;
  ph__meeting_check(h);
}

/* `r` is at the fields of company.h, which ph__r_company does not always read to their end. */
static int read_leave(ph_reader r, ph_member *m) {
  for (int i = 0; i < PH_COMPANY_FIELDS; i++)
    if (ph_r_skip(&r)) return PH_EMALFORMED;
  if (ph_r_bool(&r, &m->will_return)) return PH_EMALFORMED;
  return ph_r_bool(&r, &m->refuses_returns);
}

/* `r` is as for read_leave. */
static int read_blockage(ph_hub *h, ph_reader r, ph_member *m) {
  enum { FIELDS_BEFORE = PH_COMPANY_FIELDS + 2 };
  for (int i = 0; i < FIELDS_BEFORE; i++)
    if (ph_r_skip(&r)) return PH_EMALFORMED;
  return ph__r_blockage(h, m, &r);
}

int ph__on_view(ph_hub *h, ph_member *m, ph_reader *r) {
  uint64_t view, rule, partitions, left, drains;
  bool leaving;
  if (ph_r_uint(r, &view) || ph_r_bool(r, &leaving) || ph_r_uint(r, &rule) ||
      ph_r_uint(r, &partitions) || ph_r_uint(r, &left) || ph_r_uint(r, &drains))
    return PH_EMALFORMED;
  m->refuses_returns = false;
  if (leaving && read_leave(*r, m)) return PH_EMALFORMED;
  if (ph__observes(h) && read_blockage(h, *r, m)) return PH_EMALFORMED;
  if (m->refuses_returns) ph__flush(h); /* returned messages go before the acknowledgement */
  int err = ph__r_company(h, m, r);
  if (err) return err;
  m->leases_over = left ? ph_due(h->env, left) : 0;
  if (view != m->view) ph__deferred_drop(h, m); /* it asks again */
  if (m->phase == PH_OBSERVES && !ph__observes(h)) observer_sees(h, m, view);
  m->view = view;
  m->rule = rule;
  if (leaving && !m->leaving && m->phase == PH_INCLUDED) {
    ph__event_goes(h, m);
    ph__newcomers_cancel(h);
  }
  bool was_drained = ph__drained(m);
  bool has_new_drains = drains != m->drains;
  if ((leaving && !m->leaving) || drains != m->drains) ph__note_departure(h, m);
  if (leaving != m->leaving || drains != m->drains || partitions != m->partitions) {
    m->leaving = leaving;
    m->drains = drains;
    m->partitions = partitions;
    if (ph__is_drained_by_user(m) && has_new_drains) ph__reserve_drained(h, m);
    if (was_drained && !ph__drained(m)) ph__children_retry_kept(h);
    ph__acks_lost(h, m); /* another one's word is better */
    if (m->phase == PH_INCLUDED) ph__view_changed(h);
  }
  ph__footing_check(h);
  return 0;
}
