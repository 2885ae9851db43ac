/* Majority quorum: a hub runs children while it has leases from the larger part of those that have
 * a vote.
 *
 * Votes belong to names, so nodes that join the smaller side of a cut give it no quorum. One member
 * changes the list, with a quorum, by one name at a time: the next change waits until all members
 * have the last one. Any quorum by the old list then has a node in common
 * with any by the new one. */
#include <string.h>

#include "hub/internal.h"

enum { AGAIN_MS = 100, KEEP_MS = 10000 };

typedef struct majority_quorum {
  double initial_cluster_size, track_max_size, forget_leavers; /* the options */
  ph_leases leases;
  ph_votes votes;
  ph_votes forgotten; /* a set: the absent voters that are to lose their votes */
  ph_fence told;      /* until all have the last change */
  bool lapsed;        /* another list has replaced it: all children stop */
  bool unkept;        /* there was no memory to keep it with */
  uint64_t keep_at;   /* the host could not keep it, and is asked again; PH_NEVER: it has */
  uint64_t hurry_at;  /* see watch_leavers, ns; 0: the quorum does not depend on leavers */
} majority_quorum;

static const ph_option options[] = {
    {.name = "initial_cluster_size",
     .type = PH_OPTION_COUNT,
     .normal = 1,
     .least = 1,
     .most = INT32_MAX},
    {.name = "track_max_size", .type = PH_OPTION_BOOLEAN, .normal = 1},
    {.name = "forget_leavers", .type = PH_OPTION_BOOLEAN},
    {.name = NULL},
};

static bool has_vote(const majority_quorum *s, const ph_member *m) {
  return ph__votes_has(&s->votes, m->node->name, m->node->name_len);
}

/* Places that nobody has are taken by whoever comes first. */
static bool counts(const ph_leases *l, const ph_member *m) {
  const majority_quorum *s = PH_CONTAINER(l, majority_quorum, leases);
  return has_vote(s, m) || ph__votes_free(&s->votes) > 0;
}

/* Is it this hub that changes the list? The first one by name of those with a vote; as long as no
 * node has had one, the hub that has run longest. */
static bool leads(const majority_quorum *s, ph_hub *h) {
  if (ph_index_count(&s->votes.names) == 0) return ph__leader(h) == &h->self && !h->self.leaving;
  const ph_member *first = &h->self;
  if (!has_vote(s, first)) return false;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    if (m->phase != PH_INCLUDED || !has_vote(s, m)) continue;
    if (m->leaving != first->leaving ? first->leaving
                                     : strcmp(m->node->name, first->node->name) < 0)
      first = m;
  }
  return first == &h->self;
}

/* The file is as old as what the others were told, or newer. */
static void keep(majority_quorum *s, ph_hub *h) {
  const ph_hub_host *host = &h->node->hub_host;
  ph_buf b;
  ph_buf_init(&b, h->env);
  ph__votes_write(&s->votes, &b);
  ph_bytes *kept = b.oom ? NULL : ph_bytes_new(h->env, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  s->unkept = !kept;
  if (!kept) {
    ph__oom(h); /* nothing is acknowledged until then */
    return;
  }
  ph_bytes_unref(h->env, h->quorum.votes);
  h->quorum.votes = kept;
  bool written = !host->keep_votes || host->keep_votes(host->ctx, h, kept);
  s->keep_at = written ? PH_NEVER : ph_due(h->env, KEEP_MS);
}

static void tell(const majority_quorum *s, ph_hub *h, ph_member *to) {
  ph_buf b;
  ph__strategy_says(h, "majority_quorum", &b, 1);
  ph__votes_write(&s->votes, &b);
  if (ph__send(h, to, &b)) ph__oom(h);
}

/* All have to know before the next change. */
static void changed(majority_quorum *s, ph_hub *h) {
  keep(s, h);
  tell(s, h, NULL);
  ph__fence(h, &s->told, PH_ALL, NULL);
}

/* A hub that runs alone begins a list of its own. When a cluster changes to this strategy, all its
 * hubs begin the same list, for children stop when another one replaces it. So a hub then drops a
 * list by which it could run alone. It keeps one by which it needs others: it may have been cut off
 * from them. A hub that was given another strategy, and joins, has heard no list yet: whoever has
 * one answers. */
static int begin_list(majority_quorum *s, ph_hub *h, bool changes) {
  const ph_member *first = ph__leader(h);
  const ph_nodeent *n = first->node;
  uint64_t places = (uint64_t)s->initial_cluster_size;
  uint64_t founder = first->started << 16 | (ph_ring_hash(n->name, n->name_len) & UINT16_MAX);
  if (h->quorum.votes) {
    ph_reader r;
    ph_reader_init(&r, h->quorum.votes->data, h->quorum.votes->len);
    int err = ph__votes_read(h, &r, &s->votes);
    bool alone = !err && ph__votes_needed(&s->votes) == 1 && counts(&s->leases, &h->self);
    if (err || !changes || !alone) return err;
    ph__votes_deinit(&s->votes);
  }
  ph__votes_init(h, &s->votes, places, places > 1 ? 0 : founder);
  return 0;
}

static int begin(void *self, ph_hub *h) {
  majority_quorum *s = self;
  const majority_quorum *before = ph__partition_before(h, "majority_quorum");
  int err = begin_list(s, h, !before && h->rules.apply.data);
  ph__votes_init(h, &s->forgotten, 0, 0);
  s->leases.counts = counts;
  s->leases.lent = before ? before->leases.lent : h->quorum.votes && s->track_max_size == 0;
  s->keep_at = before ? before->keep_at : PH_NEVER;
  s->lapsed = before && before->lapsed;
  s->hurry_at = before ? before->hurry_at : 0;
  if (!err) err = ph__leases_begin(h, &s->leases, before ? &before->leases : NULL, true);
  if (err)
    ph__votes_deinit(&s->votes);
  else if (h->members.hellos > 0)
    tell(s, h, NULL);
  if (!err && before && ph__fence_waits(&before->told)) ph__fence(h, &s->told, PH_ALL, NULL);
  return err;
}

static void end(void *self, ph_hub *h) {
  majority_quorum *s = self;
  ph__fence_end(&s->told);
  ph__leases_end(h, &s->leases);
  ph__votes_deinit(&s->votes);
  ph__votes_deinit(&s->forgotten);
}

/* ---- Changes of the list */

/* May it have a vote, too? Those that have lost theirs leave room for others. */
static bool has_room(const majority_quorum *s, const ph_member *m) {
  /* One that leaves, and changes the list, gives its own place away. */
  uint64_t places = s->votes.places + (m->hub->self.leaving && s->forget_leavers != 0);
  return ph__votes_fits(&s->votes, m->node->name, m->node->name_len) &&
         (s->track_max_size != 0 || s->votes.taken < places);
}

/* A member that has just joined may have a bare quorum of leases. A change of the list could cost
 * it that quorum, and so its children. */
static bool are_leases_steady(const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && !m->leaving && !ph__lease_steady(h, m)) return false;
  return true;
}

typedef struct census {
  uint64_t staying, leaving; /* voters in the view, with this node */
  uint64_t absent;           /* the other voters, and the free places */
  uint64_t candidates;       /* nodes that stay, and are to get a vote */
} census;

static void add_to_census(census *c, const majority_quorum *s, const ph_member *m) {
  if (!has_vote(s, m)) {
    c->candidates += !m->leaving && has_room(s, m);
    return;
  }
  c->absent--;
  c->leaving += m->leaving;
  c->staying += !m->leaving;
}

static census take_census(const majority_quorum *s, const ph_hub *h) {
  census c = {.absent = s->votes.taken + ph__votes_free(&s->votes)};
  add_to_census(&c, s, &h->self);
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED) add_to_census(&c, s, m);
  return c;
}

/* True if the voters that stay are no quorum, but changes of the list can make them one. */
static bool depends_on_leavers(const majority_quorum *s, const ph_hub *h) {
  if (s->forget_leavers == 0 || PH_BROKEN(LEAVERS_VOTES)) return false;
  census c = take_census(s, h);
  bool can_recover = c.staying + c.candidates > c.absent;
  return c.leaving > 0 && c.staying < ph__votes_needed(&s->votes) && can_recover;
}

/* Invariant: the voters that stay are a quorum before the leavers have gone. A leaver exits at its
 * deadline, with or without a vote, and nobody can change the list without a quorum. So while the
 * quorum depends on leavers, a change does not wait for their children, and waits for steady leases
 * only until `hurry_at`. The leavers' shutdown timeout is taken to be that of this hub.
 *
 * Neither wait is needed for safety: a node without a vote runs children by the voters' leases. */
static void watch_leavers(majority_quorum *s, const ph_hub *h) {
  if (!depends_on_leavers(s, h))
    s->hurry_at = 0;
  else if (!s->hurry_at)
    s->hurry_at = ph_due(h->env, h->cfg.shutdown_timeout / 4);
}

static bool loses_vote(const majority_quorum *s, const ph_hub *h, const ph_member *m) {
  if (s->forget_leavers == 0 || !m->leaving || !has_vote(s, m)) return false;
  if (!s->hurry_at) return ph_list_empty(&m->facts);
  /* If removals alone leave no majority, candidates get their votes first. A candidate that has
   * just started needs the leavers as its witnesses (lease.c), or the next change has to wait. */
  census c = take_census(s, h);
  return c.staying > c.absent;
}

/* A hurried change may cost a newcomer its quorum for a moment. It must not cost the voters theirs,
 * since a leaver then exits with its vote. So it needs a lease from each voter of the next list. */
static bool can_hurry(const majority_quorum *s, const ph_hub *h, const ph_member *changes) {
  uint64_t now = ph_now(h->env);
  if (!s->hurry_at || now < s->hurry_at) return false;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    bool will_vote = m->phase == PH_INCLUDED && has_vote(s, m) != (m == changes);
    if (will_vote && ph__lease_from(h, m).until <= now) return false;
  }
  return true;
}

/* The next member that gets a vote, or loses it; NULL: none does. */
static const ph_member *next_change(majority_quorum *s, ph_hub *h, bool *waits) {
  if (!has_vote(s, &h->self)) return has_room(s, &h->self) ? &h->self : NULL;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    if (m->phase != PH_INCLUDED) continue;
    bool loses = loses_vote(s, h, m);
    bool gets = !has_vote(s, m) && !m->leaving && has_room(s, m);
    if (!loses && !gets) continue;
    bool lowers_quorum = loses && (ph__votes_free(&s->votes) + s->votes.taken) % 2 == 0;
    if (lowers_quorum || are_leases_steady(h) || can_hurry(s, h, m)) return m;
    *waits = true;
  }
  return NULL;
}

/* The next voter that loses its vote for being forgotten; p NULL: there is none. */
static ph_key next_forgotten(const majority_quorum *s) {
  ph_index_iter it = {0};
  for (const ph_vote *x; (x = ph_index_next(&s->forgotten.names, &it));)
    if (ph__votes_has(&s->forgotten, x->name, x->len) && ph__votes_has(&s->votes, x->name, x->len))
      return (ph_key){x->name, x->len};
  return (ph_key){0};
}

static void change(majority_quorum *s, ph_hub *h) {
  bool waits = false;
  watch_leavers(s, h);
  if (!h->view.agreed || !ph__is_free(h) || !leads(s, h)) return;
  /* One that stands still has yet to read the last list, though it was acknowledged. */
  bool told = !ph__fence_waits(&s->told) && !ph__some_sealed(h);
  ph_key name = told ? next_forgotten(s) : (ph_key){0};
  const ph_member *m = told && !name.p ? next_change(s, h, &waits) : NULL;
  if (m) name = (ph_key){m->node->name, m->node->name_len};
  if (name.p) {
    if (ph__votes_set(&s->votes, name.p, name.n, m && !has_vote(s, m)))
      ph__oom(h);
    else
      changed(s, h);
  }
  uint64_t again = ph_due(h->env, AGAIN_MS);
  if ((!told || waits || name.p) && again < h->quorum.ask_at) h->quorum.ask_at = again;
}

/* Whoever leads sees to it that all have the list before the next change. */
static void learned(majority_quorum *s, ph_hub *h) {
  if (leads(s, h))
    changed(s, h);
  else
    keep(s, h);
}

/* Does this hub keep its quorum when the list is reset to `to`? Nodes that have lost their vote
 * then are dead, and no other has got one. So any quorum has a node in common with any by the old
 * list. */
static bool goes_on(const majority_quorum *s, const ph_hub *h, const ph_votes *to) {
  const ph_nodeent *n = h->self.node;
  return !s->lapsed && s->leases.until != 0 && !ph__partitioned(&h->self) &&
         to->founder == s->votes.founder && to->resets > s->votes.resets &&
         ph__votes_has(to, n->name, n->name_len) && ph__votes_within(to, &s->votes);
}

static void replace(majority_quorum *s, ph_hub *h, const ph_votes *by) {
  s->lapsed = !goes_on(s, h, by);
  ph__leases_drop_witnesses(h, &s->leases);
  ph__votes_deinit(&s->votes);
  s->votes = *by;
  ph__fence_end(&s->told);
}

static int heard(void *self, ph_hub *h, ph_member *from, ph_reader *r) {
  majority_quorum *s = self;
  ph_votes list;
  int err = ph__votes_read(h, r, &list);
  if (err) return err;
  if (list.resets != s->votes.resets || list.founder != s->votes.founder) {
    if (ph__votes_wins(&list, &s->votes)) {
      replace(s, h, &list);
      learned(s, h);
      return 0;
    }
    tell(s, h, from);
  } else {
    bool only_removes = ph__votes_within(&list, &s->votes);
    err = ph__votes_merge(&s->votes, &list);
    /* Witnesses that were counted by an outdated list may not intersect the quorums of this one. */
    if (err && !only_removes) ph__leases_drop_witnesses(h, &s->leases);
    if (err > 0) learned(s, h);
    /* A list without names teaches nobody, and another one would be the answer. */
    bool teaches = ph_index_count(&s->votes.names) > 0 && !ph__votes_same(&s->votes, &list);
    if (err >= 0 && teaches) tell(s, h, from);
  }
  ph__votes_deinit(&list);
  return err < 0 ? err : 0;
}

/* It rises with each reset, and says how many votes were needed before, at most: nodes that have
 * been away may have an older list, with names that have lost their vote since. */
static uint64_t next_reset(const ph_votes *v) {
  uint64_t all = ph_index_count(&v->names) + ph__votes_free(v), needed = all / 2 + 1;
  return (needed > v->resets >> 16 ? needed << 16 : v->resets) + 1;
}

static int reset(void *self, ph_hub *h, uint64_t size) {
  majority_quorum *s = self;
  ph_votes next;
  if (size <= h->members.others) return PH_EINVAL;
  ph__votes_init(h, &next, size, s->votes.founder);
  next.resets = s->votes.resets;
  int err = ph__votes_set(&next, h->self.node->name, h->self.node->name_len, true);
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (!err && m->phase == PH_INCLUDED)
      err = ph__votes_set(&next, m->node->name, m->node->name_len, true);
  if (err) {
    ph__votes_deinit(&next);
    return err;
  }
  if (ph__votes_same(&next, &s->votes)) { /* nobody is given up: it wins over no other list */
    ph__votes_deinit(&next);
    return 0;
  }
  next.resets = next_reset(&s->votes);
  replace(s, h, &next);
  changed(s, h);
  return 0;
}

/* ---- The table */

/* True if nothing says how large the cluster is: no size was given, and no node has had a vote.
 * The hub must not take the only place then, or its file would let the next run go on alone. */
static bool lacks_size(const majority_quorum *s, const ph_hub *h) {
  return s->votes.places <= 1 && !h->cfg.has_vote_count && ph_index_count(&s->votes.names) == 0;
}

static bool may_run(void *self, ph_hub *h) {
  majority_quorum *s = self;
  if (s->unkept || ph_now(h->env) >= s->keep_at) keep(s, h);
  if (s->lapsed) {
    s->lapsed = false;
    s->leases.until = 0;
    h->quorum.ask_at = ph_now(h->env);
    return false;
  }
  if (lacks_size(s, h) && !ph__has_found_cluster(h)) return false;
  bool holds = ph__leases_hold(h, &s->leases, (size_t)ph__votes_needed(&s->votes));
  if (holds) change(s, h);
  return holds;
}

static uint64_t free_at(void *self, ph_hub *h) {
  majority_quorum *s = self;
  return ph__leases_over(h, &s->leases, (size_t)ph__votes_needed(&s->votes));
}

/* Every member takes note, because any of them may be the one that next has a quorum and leads. */
static void forget(void *self, ph_hub *h, ph_key name) {
  majority_quorum *s = self;
  if (!ph__votes_has(&s->votes, name.p, name.n)) return;
  if (ph__votes_set(&s->forgotten, name.p, name.n, true)) ph__oom(h);
  ph__kick(h);
}

static int node(void *self, ph_hub *h, ph_member *m, bool up) {
  majority_quorum *s = self;
  /* A node that has the name now keeps the vote, also if it goes before the list is changed. */
  if (up && ph__votes_set(&s->forgotten, m->node->name, m->node->name_len, false)) return PH_ENOMEM;
  if (up && leads(s, h)) tell(s, h, m);
  /* A stop may run out of time before the node has lost its vote. */
  bool has_left = !up && m->leaving;
  if (has_left && s->forget_leavers != 0) forget(s, h, (ph_key){m->node->name, m->node->name_len});
  return ph__leases_node(h, &s->leases, m, up);
}

static void again(void *self, ph_hub *h, ph_member *m) {
  tell(self, h, m);
}

/* The voters that stay are no quorum, and a new member has yet to get its vote. */
static bool awaits_vote(const majority_quorum *s, const ph_hub *h) {
  census c = take_census(s, h);
  return c.candidates > 0 && c.staying < ph__votes_needed(&s->votes) && !ph__partitioned(&h->self);
}

/* True if a leaver has lost its vote before its children, which run by the voters' leases. */
static bool has_dependent_leaver(const majority_quorum *s, const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all) {
    if (m->phase != PH_INCLUDED || !m->leaving || has_vote(s, m)) continue;
    if (!ph_list_empty(&m->facts)) return true;
  }
  return false;
}

/* Once it has gone, the others may be too few to take its vote away, or to have a quorum. If it
 * lacks a strategy of theirs, they may not go by this one any more. */
static bool must_stay(void *self, ph_hub *h) {
  majority_quorum *s = self;
  bool is_forgettable = s->forget_leavers != 0 && has_vote(s, &h->self);
  bool is_needed = ph__others_stay(h) || has_dependent_leaver(s, h);
  bool keeps_vote = is_forgettable && is_needed && !ph__partitioned(&h->self);
  if (keeps_vote && h->rules.mismatch) keeps_vote = ph__leases_wait(h, &s->leases);
  if (awaits_vote(s, h) && ph__leases_wait(h, &s->leases)) return true;
  return keeps_vote || ph__leases_carry(h, &s->leases, (size_t)ph__votes_needed(&s->votes));
}

static size_t quorum(void *self) {
  return (size_t)ph__votes_needed(&((const majority_quorum *)self)->votes);
}

static ph_headcount count_voters(void *self, ph_hub *h) {
  const majority_quorum *s = self;
  ph_headcount count = {.present = counts(&s->leases, &h->self), .needed = quorum(self)};
  PH_EACH(const ph_member, m, &h->members.all, all)
    count.present += m->phase == PH_INCLUDED && counts(&s->leases, m);
  return count;
}

static bool expects_vote(const void *self, const ph_hub *h) {
  return !has_vote(self, &h->self) && has_room(self, &h->self);
}

static bool missing_voter(void *self, ph_hub *h, ph_index_iter *it, ph_key *name) {
  const majority_quorum *s = self;
  for (const ph_vote *x; (x = ph_index_next(&s->votes.names, it));) {
    const ph_member *m = ph__member_named(h, x->name, x->len);
    if (!ph__votes_has(&s->votes, x->name, x->len) || (m && ph__runs_hub(m))) continue;
    *name = (ph_key){x->name, x->len};
    return true;
  }
  return false;
}

const ph_partition_tolerance ph__majority_quorum = {
    .is = {.name = "majority_quorum",
           .version = 1,
           .options = options,
           .size = sizeof(majority_quorum),
           .begin = begin,
           .end = end,
           .heard = heard},
    .leases = true,
    .may_run = may_run,
    .quorum = quorum,
    .count = count_voters,
    .free_at = free_at,
    .node = node,
    .again = again,
    .must_stay = must_stay,
    .reset = reset,
    .forget = forget,
    .expects_vote = expects_vote,
    .missing_voter = missing_voter,
};
