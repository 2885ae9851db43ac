/* Members come and go: greeting, other strategies, nodes that go down, links that are made anew. */
#include "hub/host/release.h"
#include "hub/internal.h"
#include "hub/mail/succession.h"

enum { AHEAD_MS = 1000, NEW_MS = 100 };

/* ---- Greetings */

static void forget_strategies(ph_hub *h, ph_member *m) {
  ph_bytes_unref(h->env, m->strategies);
  m->strategies = NULL;
}

static uint64_t age(const ph_hub *h) {
  return (ph_now(h->env) - h->born) / PH_MS(1);
}

static void hello(ph_hub *h, ph_member *m, bool answer) {
  ph_buf b;
  if (h->life.stage == PH_APART) {
    ph__head(h, &b, PH_H_NOHUB, 2);
    ph_w_bool(&b, false); /* it has handed nothing on */
    ph_w_bool(&b, ph__will_return(h));
  } else {
    ph__head(h, &b, PH_H_HELLO, 16 + PH_UPTIME_FIELDS + PH_FREEZE_FIELDS);
    ph_w_uint(&b, 0); /* two unused fields; readers skip them */
    ph_w_cstr(&b, "");
    ph_w_uint(&b, h->started);
    ph_w_bool(&b, answer);
    ph_w_bin(&b, h->rules.given.data->data, h->rules.given.data->len);
    ph_w_uint(&b, h->self.since);
    ph_w_uint(&b, age(h));
    ph_w_bool(&b, h->self.leaving);
    ph_w_uint(&b, h->self.seals);
    ph_w_bool(&b, ph__observes(h));
    ph__w_status(h, m, &b);
    ph_w_uint(&b, ph__database_identity(h));
    ph_w_uint(&b, h->node->release);
    ph_w_bool(&b, h->cfg.waives_leases);
    ph_w_uint(&b, ph_hub_oldest_admitted(h));
    ph__uptime_write(h, &b);
    ph__freeze_write(h, &b);
    ph__labels_write(h, &b);
  }
  if (ph__send(h, m, &b)) ph__oom(h);
}

void ph__node_up(ph_hub *h, ph_nodeent *n) {
  if (ph__member(h, n)) return;
  if (n->losses > 0) ph__mail_pin(h); /* for the messages that were accepted in its absence */
  ph_member *m = ph__member_new(h, n);
  if (!m) {
    ph__oom(h);
    return;
  }
  ph__join_target_up(h);
  hello(h, m, true);
}

/* An observer's last member has gone, and the children with it. What should have run is not to
 * begin again with the next members because this hub still knew it. */
static void forget_children(ph_hub *h) {
  for (size_t b = 0; b < PH_BUCKETS; b++)
    PH_EACH(ph_row, r, &h->registry.buckets[b], bucket) ph__forget_unless_stopping(h, r);
  ph__stops_forget(h);
  ph__statics_forget(h);
  PH_EACH_SAFE(ph_node_listing, x, &h->listings.all, all)
    if (x != h->listings.own) ph__listing_drop(h, x);
}

/* The member no longer runs the hub, though its node may still be there. */
static void hub_gone(ph_hub *h, ph_member *m, bool handed_on) {
  bool was = m->phase == PH_INCLUDED, known = ph__runs_hub(m), told = m->sent_rows;
  ph__deferred_drop(h, m);
  ph__listings_parted(h, m);
  ph__durable_gone(h, m, false);
  if (known) h->members.hellos--;
  if (m->phase == PH_OBSERVES) h->members.observers--;
  if (was) ph__event_gone(h, m);
  if (was) ph__newcomers_parted(h, m);
  if (was && !m->leaving) ph__absent_note_loss(h, m);
  if (was) h->quorum.left_at = m->leaving ? ph_now(h->env) : 0;
  m->phase = PH_UNKNOWN;
  m->standing = PH_AWAKE;
  m->snap_ok = m->rows_ok = m->ready = m->ready_sent = false;
  m->sent_rows = m->waives_leases = false;
  m->view = m->promised = m->drains = m->partitions = m->leases_over = m->owes_since = 0;
  ph__fence_end(&m->second);
  ph__company_gone(h, m, handed_on);
  ph__await_ranges(m);
  ph__exchange_end(h, m);
  ph__note_departure(h, m);
  if (!m->leaving) ph__await_children(h, m); /* also if it was lost again while it returned */
  ph__facts_drop_all(h, m);
  ph__able_forget(h, m);
  ph__permits_gone(h, m);
  ph__surveys_gone(h, m->node);
  ph__acks_lost(h, m);
  ph__meeting_check(h);
  /* If it had met others before, it may run children with a lease from here. Members do not say how
   * long they vouch for it. */
  if (known && !was && m->leased_until && m->age > NEW_MS)
    h->quorum.strays_end = ph_now(h->env) + ph__lease_from(h, &h->self).wait;
  if (known) (void)ph__partition_node(h, m, false); /* cannot fail */
  /* The strategy reads this flag in the call above, so it is cleared last. */
  m->leaving = false;
  h->quorum.lost = m->node;
  if (known && ph__observes(h) && h->members.hellos == 0) forget_children(h);
  if (was || told) ph__compare_registries(h);
  if (was) ph__view_changed(h);
  if (was) ph__dropouts_parted(h);
  if (known && !was && (ph__stores(h) || ph__restores(h))) ph__footing_check(h);
  h->quorum.lost = NULL;
}

/* It stands apart: do the hubs that stay still go by what it lacks? */
static void come_back(ph_hub *h) {
  if (h->life.stage != PH_APART || h->life.stops || ph__lacks_theirs(h)) return;
  ph__work_again(h);
  h->view.settled = false;
  PH_EACH(ph_member, m, &h->members.all, all) m->phase = PH_UNKNOWN; /* children may run there */
  ph__view_changed(h);
  PH_EACH(ph_member, m, &h->members.all, all) hello(h, m, true);
}

void ph__node_down(ph_hub *h, ph_nodeent *n, uint64_t leased_until, bool has_ended) {
  ph_member *m = ph__member(h, n);
  if (!m || m == &h->self) return;
  size_t quorum = ph__durable_cluster_id(&h->durable) || h->session ? 0 : ph__quorum_size(h);
  ph__join_target_down(h, m, quorum > 1 && 2 * quorum <= h->members.others + 1);
  if (m->phase == PH_INCLUDED && !m->leaving) ph__mail_pin(h);
  ph__waiver_lost(h, m, leased_until);
  if (has_ended) ph__durable_ended(h, m);
  hub_gone(h, m, false);
  forget_strategies(h, m);
  ph__relay_end(m);
  ph__member_free(h, m);
  come_back(h);
  ph__include_check(h);
  ph__settle_check(h);
}

/* A greeting makes both sides send what the other lacks. */
void ph__meet_again(ph_hub *h, ph_member *m) {
  m->snap_ok = m->rows_ok = m->ready = m->ready_sent = m->unreadable = false;
  m->promised = 0;
  ph__exchange_end(h, m);
  ph__relay_end(m);
  ph__able_forget(h, m); /* it says all of that again */
  ph__permits_reset(h, m);
  ph__acks_lost(h, m);
  ph__view_check(h); /* not agreed on until its facts and rows are here again */
  hello(h, m, true);
  if (m->phase == PH_INCLUDED) ph__partition_again(h, m);
  ph__route_view(h);
  ph__surveys_again(h);
  ph__kick(h); /* members may wait for this one's exchange to end */
}

/* Frames may have been lost either way. */
void ph__node_reset(ph_hub *h, ph_nodeent *n) {
  ph_member *m = ph__member(h, n);
  if (!m) {
    ph__node_up(h, n);
    return;
  }
  m->gap = true;
  ph__dropouts_link_reset(h, m);
  ph__moves_reset(h, n);
  ph__await_ranges(m);
  if (ph__runs_hub(m)) ph__mail_pin(h);
  ph__meet_again(h, m);
}

/* A freeze that is too short to break a link may still have cost the members their leases. */
void ph__node_resumed(ph_hub *h, uint64_t frozen_at, uint64_t resumed_at) {
  ph__dropouts_resumed(h, frozen_at, resumed_at);
  if (!ph__uses_leases(h)) return;
  PH_EACH(ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED) hello(h, m, false);
}

void ph__greet(ph_hub *h) {
  for (uint32_t i = 1; i < h->sys->node_count; i++)
    if (h->sys->nodes[i]->peer) ph__node_up(h, h->sys->nodes[i]);
}

/* All is given away: the others hear that this hub has gone. */
void ph__step_aside(ph_hub *h) {
  ph__ops_withdraw(h);
  ph__ops_end(h, ph__refusal(h));
  ph__routes_end(h);
  ph__unattended_end(h);
  ph__flush(h);
  ph__tell_bye(h, ph__will_return(h));
  h->life.heir = h->life.handed_on = false;
  ph__enter(h, PH_APART);
  PH_EACH(ph_member, m, &h->members.all, all) {
    hub_gone(h, m, false);
    ph__relay_end(m);
    m->phase = PH_ABSENT;
  }
  if (h->cfg.store) { /* What is stored is not to be lost by a wrong strategy. */
    ph__company_restores(h);
  } else {
    ph__registry_forget(h);
    ph__durable_reset(h);
  }
  ph__view_changed(h);
}

void ph__greet_clusters(ph_hub *h) {
  ph_greeting whom = ph__durable_greets(h);
  if (whom == PH_GREET_NOBODY) return;
  PH_EACH(ph_member, m, &h->members.all, all)
    if (whom == PH_GREET_ALL || ph__is_outsider(h, m)) hello(h, m, true);
}

bool ph__call_others(ph_hub *h, bool last) {
  bool any = false;
  PH_EACH(ph_member, m, &h->members.all, all) {
    if (m->phase != PH_ABSENT) continue;
    if (last) m->phase = PH_UNKNOWN;
    hello(h, m, last);
    any = true;
  }
  return any;
}

/* ---- What others say of themselves */

/* Most members were given the same strategies: these share their memory. */
int ph__keep_strategies(ph_hub *h, ph_member *m, const uint8_t *p, size_t n) {
  ph_bytes *known[] = {h->rules.given.data, h->rules.apply.data}, *own = NULL;
  for (size_t i = 0; i < 2 && !own; i++)
    if (ph_same(known[i]->data, known[i]->len, p, n)) own = ph_bytes_ref(known[i]);
  if (!own) own = ph_bytes_new(h->env, p, n);
  if (!own) return PH_ENOMEM; /* it keeps those it had: they may apply */
  forget_strategies(h, m);
  m->strategies = own;
  return 0;
}

/* A member has run longer than this hub, and this node's clock says otherwise: then its strategies
 * would not apply any more. No clock gains a thousandth on another one: hubs that differ by less
 * keep their order. A hub that joins goes by the others' time, also if its own clock is ahead: else
 * those that join after it would not seem to be new. */
static void counts_as_younger(ph_hub *h, const ph_member *than, uint64_t their_age) {
  uint64_t own = age(h), since = than->since + their_age - own;
  bool ahead = h->members.others == 0 && h->self.since > since + AHEAD_MS;
  if (own + their_age / 1000 >= their_age || (h->self.since > than->since && !ahead)) return;
  h->self.since = since;
  PH_EACH(ph_member, m, &h->members.all, all) hello(h, m, false);
  ph__view_changed(h);
}

void ph__meeting_begins(ph_hub *h, ph_member *m) {
  h->members.hellos++;
  m->phase = PH_MEETING;
  ph__event_node(h, PH_E_PRE_CLUSTER_JOIN, m->node);
}

/* The member is too old, or its saved states cannot be combined with this hub's, or not yet. */
static void keep_out(ph_hub *h, ph_member *m, ph_admission verdict, bool answer) {
  ph_buf b;
  bool is_news = answer || m->phase != PH_ABSENT;
  if (ph__hears(m)) hub_gone(h, m, false);
  if (is_news) hello(h, m, false);
  if (verdict == PH_REFUSE) {
    ph__head(h, &b, PH_H_NOHUB, 0);
    if (ph__send(h, m, &b)) ph__oom(h);
  }
  forget_strategies(h, m);
  m->phase = PH_ABSENT;
  m->kept_out = true;
  m->will_return = false;
  ph__include_check(h);
  ph__settle_check(h);
  ph__view_check(h);
}

void ph__greet_releases(ph_hub *h) {
  if (!h->members.announces_release) return;
  h->members.announces_release = false;
  PH_EACH(ph_member, m, &h->members.all, all) {
    if (!ph__hears(m)) continue;
    if (ph__admits_release(h, m))
      hello(h, m, false);
    else
      keep_out(h, m, PH_REFUSE, false);
  }
}

/* `r` is at the status of a greeting. Earlier releases end their greetings before some of these
 * fields. Returns the release that the member requires, or 0. */
static uint64_t read_additions(ph_member *m, ph_reader *r) {
  uint64_t required;
  if (ph_r_skip(r) || ph_r_skip(r) || ph_r_uint(r, &m->release)) m->release = 0;
  if (!m->release || ph_r_bool(r, &m->waives_leases)) m->waives_leases = false;
  return ph__runs_before(m, PH_RELEASE_OLDEST) || ph_r_uint(r, &required) ? 0 : required;
}

/* `r` is at the fields of members/uptime.h. */
static void read_freeze(ph_hub *h, ph_member *m, ph_reader r) {
  for (int i = 0; i < PH_UPTIME_FIELDS; i++)
    if (ph_r_skip(&r)) return;
  ph__freeze_read(h, m, &r);
}

/* Likewise. A greeting of 0.10.0 ends before the labels. */
static int read_labels(ph_hub *h, ph_member *m, ph_reader r) {
  for (int i = 0; i < PH_UPTIME_FIELDS + PH_FREEZE_FIELDS; i++)
    if (ph_r_skip(&r)) return 0;
  return ph__labels_read(h, m, &r);
}

int ph__on_hello(ph_hub *h, ph_member *m, ph_reader *r) {
  uint64_t started, since, their_age, seals;
  const uint8_t *data;
  size_t len;
  bool answer, leaving, observes;
  if (ph_r_skip(r) || ph_r_skip(r) || ph_r_uint(r, &started) || ph_r_bool(r, &answer) ||
      ph_r_bin(r, &data, &len, PH_STRATEGIES_MAX) || ph_value_check(data, len) ||
      ph_r_uint(r, &since) || ph_r_uint(r, &their_age) || ph_r_bool(r, &leaving) ||
      ph_r_uint(r, &seals) || ph_r_bool(r, &observes) || since >= PH_MS_MOST ||
      their_age >= PH_MS_MOST)
    return PH_EMALFORMED;
  if (ph__hears(m) && m->started != started) { /* another hub than the one we knew */
    ph__durable_ended(h, m);
    ph__durable_gone(h, m, true);
    hub_gone(h, m, false);
  }
  m->started = started;
  ph_reader additions = *r;
  uint64_t required_release = read_additions(m, &additions);
  m->promised = 0;
  bool is_compatible = ph__admits_release(h, m) && ph__shares_database(h, m, r);
  ph_admission verdict = is_compatible ? PH_ADMIT : PH_REFUSE;
  bool is_decided = verdict == PH_REFUSE || observes || h->life.stage == PH_APART;
  int err = is_decided ? 0 : ph__durable_admits(h, m, r, &verdict);
  if (err) return err;
  if (verdict > PH_ADMIT_ANEW) {
    keep_out(h, m, verdict, answer);
    return 0;
  }
  if (m->kept_out) ph__link_reset(h, m); /* what it has sent meanwhile was dropped */
  m->kept_out = false;
  ph__refuse_before(h, required_release);
  if (observes) m->will_return = false;
  read_freeze(h, m, additions);
  if ((err = read_labels(h, m, additions))) return err;
  if (!observes) (void)ph__uptime_merge(h, &additions);      /* the next probe brings it too */
  err = observes ? 0 : ph__keep_strategies(h, m, data, len); /* an observer's never apply */
  if (err) return err;
  bool other_rank = m->phase == PH_INCLUDED && m->since != since;
  m->since = since;
  m->age = their_age;
  m->born = their_age < ph_now(h->env) / PH_MS(1) ? ph_now(h->env) - PH_MS(their_age) : 0;
  if (other_rank) ph__view_changed(h);
  if (h->life.stage == PH_APART) {
    m->leaving = leaving;
    come_back(h);
  } else if (!observes && !ph__observes(h)) {
    counts_as_younger(h, m, their_age);
  }
  bool back = ph__is_back(h, m, seals, answer);
  bool apart = h->life.stage == PH_APART;
  if (apart && leaving) return 0; /* this hub comes back when it has heard that all others leave */
  if (answer || verdict == PH_ADMIT_ANEW) hello(h, m, back || verdict == PH_ADMIT_ANEW);
  if (apart) return 0;
  bool known = ph__hears(m);
  if (known) ph_note(h->env, "a member greets again", m->node->name, m->node->name_len);
  if (!known && observes) {
    h->members.observers++;
    m->phase = PH_OBSERVES;
    ph__include_check(h); /* others may have waited for this word */
    ph__settle_check(h);
  } else if (!known) {
    ph__meeting_begins(h, m);
  }
  if ((err = ph__durable_greeted(h, m, r))) return err;
  if (answer) ph__permits_reset(h, m); /* it may have taken this node for lost */
  ph__meeting_check(h);
  if (observes && ph__observes(h)) return 0; /* both have what members tell them */
  /* A mere answer starts no exchange: the sender's own greeting has asked for one. */
  if (!known || (answer && !ph__exchanging(h, m))) ph__exchange(h, m);
  return 0;
}

int ph__on_nohub(ph_hub *h, ph_member *m, ph_reader *r) {
  bool handed_on = false, will_return = false;
  if (ph_reader_left(r) && ph_r_bool(r, &handed_on)) return PH_EMALFORMED;
  if (ph_reader_left(r) && ph_r_bool(r, &will_return)) return PH_EMALFORMED;
  bool has_missed_leave = will_return && m->phase != PH_ABSENT && h->life.stops;
  m->will_return = will_return;
  if (ph__hears(m)) ph__durable_ended(h, m);
  if (ph__hears(m)) ph__durable_gone(h, m, true);
  if (ph__hears(m)) hub_gone(h, m, handed_on);
  forget_strategies(h, m);
  m->phase = PH_ABSENT;
  m->gap = false;
  m->twin = PH_NO_TWIN;
  m->promised = 0;
  if (has_missed_leave) hello(h, m, false);
  come_back(h);
  ph__include_check(h);
  ph__settle_check(h);
  return 0;
}

/* Nodes that run no hub, or did not answer, are asked again; so are exchanges that were put off. */
void ph__greet_again(ph_hub *h) {
  PH_EACH(ph_member, m, &h->members.all, all) {
    if (m->phase == PH_UNKNOWN) hello(h, m, true);
    if (m->sync.greeted) ph__exchange(h, m);
  }
}

void ph__view_end(ph_hub *h) {
  for (ph_member *m; (m = PH_FIRST(ph_member, &h->members.all, all));) {
    ph__facts_drop_all(h, m);
    ph__able_forget(h, m);
    ph__exchange_end(h, m);
    forget_strategies(h, m);
    ph__relay_end(m);
    ph__member_free(h, m);
  }
}
