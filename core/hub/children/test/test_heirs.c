/* skip: valgrind (too slow there) */
/* One instance takes another one's place, and its state: among replicas, and after a heal. */
#include "hub/test/counters.h"

/* A strategy of the host's: half of the nodes have an instance of each child. */
static int know_hub(void *self, ph_hub *h) {
  *(ph_hub **)self = h;
  return 0;
}

static size_t half(void *self) {
  ph_hub *h = *(ph_hub **)self;
  size_t n = 0;
  for (const ph_nodeent *m = NULL; (m = ph_hub_next_member(h, m));) n++;
  return (n + 1) / 2;
}

static size_t all_nodes(void *) {
  return SIZE_MAX;
}

static bool one_active(void *) {
  return true;
}

static bool signals(void *, bool) {
  return false;
}

static const ph_redundancy halves = {
    .is = {.name = "halves", .version = 1, .size = sizeof(ph_hub *), .begin = know_hub},
    .copies = half,
    .one_active = one_active,
    .signals = signals,
};

/* One of several instances is active, and has counted all messages of the first senders. */
static void expect_active(int senders, int instances, uint32_t n) {
  int all = 0, right = 0;
  assert_int_equal(ct.wrong, 0);
  for (ph_list *l = ct.all.next; l != &ct.all; l = l->next, all++) {
    const ct_counter *k = PH_CONTAINER(l, ct_counter, list);
    right += k->got[0] == n && k->got[senders - 1] == n;
  }
  assert_int_equal(all, instances * CT_KIDS);
  assert_int_equal(right, CT_KIDS);
}

static void active_ones_leave(const char *redundancy, int instances) {
  for (uint64_t seed = 1; seed <= te_seeds(19); seed++) {
    hs *s = ct_new(200 + seed, seed % 4 < 2);
    int leaver = 1 + (int)(seed % 2);
    uint32_t seq = 0;
    s->config.own[PH_REDUNDANCY] = &halves.is;
    hs_strategy(s, PH_REDUNDANCY, redundancy);
    ct_form(s, 3);
    for (; seq < 5; seq++) ct_all_send(s, 1, seq);
    hs_leave(s, leaver);
    for (; seq < 100; seq++) {
      ct_all_send(s, 1, seq);
      ct_some_time(s);
    }
    hs_ms(s, 3000);
    assert_true(s->n[leaver].stopped);
    expect_active(1, instances, seq);
    hs_free(s);
  }
}

static void standbys_read_nothing_that_comes_back(void **) {
  active_ones_leave(CT_ACTIVE_PASSIVE, 2);
}

/* The node that is to have them starts nothing for now. */
static void active_ones_leave_for_a_full_queue(void **) {
  for (uint64_t seed = 1; seed < 9; seed++) {
    hs *s = ct_new(800 + seed, seed % 2);
    uint32_t seq = 0;
    hs_strategy(s, PH_REDUNDANCY, CT_ACTIVE_PASSIVE);
    ct_form(s, 3);
    for (; seq < 5; seq++) ct_all_send(s, 1, seq);
    s->n[0].hub->cfg.max_concurrent_starts = s->n[2].hub->cfg.max_concurrent_starts = 0;
    hs_leave(s, 1);
    hs_ms(s, 30000);
    assert_true(s->n[1].stopped);
    s->n[0].hub->cfg.max_concurrent_starts = s->n[2].hub->cfg.max_concurrent_starts = 1000;
    for (; seq < 10; seq++) ct_all_send(s, 1, seq);
    hs_ms(s, 30000);
    expect_active(1, 2, seq);
    hs_free(s);
  }
}

/* The next active one may be about to leave itself. */
static void several_leave_at_once(void **) {
  for (uint64_t seed = 1; seed < 40; seed++) {
    hs *s = ct_new(600 + seed, seed % 2);
    uint32_t seq = 0;
    hs_strategy(s, PH_REDUNDANCY, CT_EACH_NODE);
    ct_form(s, 5);
    for (; seq < 5; seq++) ct_all_send(s, 1, seq);
    for (int leaver = 1; leaver < 4; leaver++) {
      hs_leave(s, leaver);
      for (uint64_t i = te_below(&s->te, seed); i > 0; i--) ct_some_time(s);
    }
    for (; seq < 50; seq++) {
      ct_all_send(s, 1, seq);
      ct_some_time(s);
    }
    hs_ms(s, 3000);
    expect_active(1, 2, seq);
    hs_free(s);
  }
}

/* The strategy names the last node by name as the active one. */
static size_t last_node(void *, ph_hub *, const ph_row *, size_t n, const ph_nodeent *const *at) {
  size_t last = 0;
  for (size_t i = 1; i < n; i++)
    if (strcmp(at[i]->name, at[last]->name) > 0) last = i;
  return last;
}

static const ph_redundancy last_one = {
    .is = {.name = "last_one", .version = 1, .size = sizeof(ph_hub *), .begin = know_hub},
    .copies = all_nodes,
    .one_active = one_active,
    .signals = signals,
    .master = last_node,
};

static bool all_active(hs *s, int at) {
  int n = 0;
  for (int id = 0; id < CT_KIDS; id++) {
    const ph_row *r = hs_row(s, at, id);
    n += r && r->child && ph__own_fact(r->child)->role;
  }
  return n == CT_KIDS;
}

static void a_role_takes_its_state_along(void **) {
  for (uint64_t seed = 1; seed < 20; seed++) {
    hs *s = ct_new(700 + seed, seed % 2);
    uint32_t seq = 0;
    s->config.own[PH_REDUNDANCY] = &last_one.is;
    hs_strategy(s, PH_REDUNDANCY, "last_one");
    ct_form(s, 2);
    for (; seq < 5; seq++) ct_all_send(s, 1, seq);
    int joined = ct_add(s);
    for (; seq < 100 || !all_active(s, joined); seq++) {
      ct_all_send(s, 1, seq);
      ct_some_time(s);
    }
    for (uint32_t end = seq + 50; seq < end; seq++) ct_all_send(s, 1, seq);
    hs_ms(s, 3000);
    expect_active(1, 3, seq);
    assert_int_equal(ct.merged, 0); /* a standby has no state of its own */
    hs_free(s);
  }
}

static void the_active_one_stays_when_one_is_enough(void **) {
  active_ones_leave("halves", 1);
}

/* The last node without replication leaves: the others begin standbys, and take its children over.
 */
static void children_keep_their_state_as_they_get_standbys(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(19); seed++) {
    hs *s = ct_new(400 + seed, seed % 2);
    uint32_t seq = 0;
    int right = 0;
    ct_form(s, 1);
    hs_strategy(s, PH_REDUNDANCY, "replication replication_model=active_passive");
    for (int i = 0; i < 3; i++) ct_add(s);
    assert_true(hs_until(s, hs_formed, NULL, 30000));
    for (; seq < 100; seq++) {
      for (int id = 0; id < CT_KIDS; id++) ct_cast(s, 1, id, seq);
      ct_some_time(s);
      if (seq == 30) hs_leave(s, 0);
    }
    hs_ms(s, 3000);
    assert_int_equal(ct.wrong, 0);
    assert_int_equal(ct_on_node(1) + ct_on_node(2) + ct_on_node(3), 2 * CT_KIDS);
    PH_EACH(ct_counter, x, &ct.all, list) right += x->got[1] == seq;
    assert_int_equal(right, CT_KIDS);
    hs_free(s);
  }
}

static void refused(bool hot, const char *redundancy, int instances) {
  for (uint64_t seed = 1; seed <= te_seeds(9); seed++) {
    hs *s = ct_new(200 + seed, hot);
    uint32_t seq = 0;
    hs_strategy(s, PH_REDUNDANCY, redundancy);
    ct_form(s, 2);
    ct_add(s); /* the active one is not the first in its ring any more */
    hs_ms(s, 3000);
    ct.refuses = true;
    ct.refusing = 3;
    int n = ct_add(s);
    for (; seq < 200; seq++) {
      ct_all_send(s, 2, seq);
      ct_some_time(s);
    }
    hs_ms(s, 3000);
    assert_int_equal(ct_on_node(n), 0);
    ct_all_send(s, 2, seq++);
    ct.refuses = false;
    hs_ms(s, 60000);
    assert_true(ct_on_node(n) > CT_KIDS / 6);
    instances > 1 ? expect_active(2, instances, seq) : ct_expect(s, 2, seq);
    hs_free(s);
  }
}

/* A hot one goes on all the time, a cold one begins again with its state. */
static void where_a_start_fails_the_child_stays(void **) {
  for (int hot = 0; hot < 2; hot++) {
    refused(hot, "singularity", 1);
    refused(hot, CT_ACTIVE_PASSIVE, 2);
  }
}

static bool is_active(hs *s, const ct_counter *k) {
  return ph__own_fact(hs_row(s, k->node, k->id)->child)->role;
}

static void kill_active(hs *s) {
  PH_EACH_SAFE(const ct_counter, k, &ct.all, list) {
    if (!is_active(s, k)) continue;
    ph_bytes *why = ph_reason_str(k->proc->sys, "oops", 4);
    assert_int_equal(ph_signal(k->proc->sys, 0, k->proc->pid, why, true), 0);
    ph_bytes_unref(k->proc->sys->env, why);
  }
}

/* Messages by id go to an instance that acts. */
static void expect_one_acts(hs *s) {
  int acting[CT_KIDS] = {0};
  PH_EACH(const ct_counter, k, &ct.all, list) {
    const ph_fact *f = ph__own_fact(hs_row(s, k->node, k->id)->child);
    if (f->state == PH_FACT_RUNNING && f->role == PH_ACTS) acting[k->id]++;
  }
  for (int id = 0; id < CT_KIDS; id++) assert_true(acting[id] < 2);
}

static void starts_wait(hs *s, bool wait) {
  for (int i = 0; i < s->count; i++) {
    s->n[i].hub->cfg.max_concurrent_starts = wait ? 0 : 1000;
    ph__kick(s->n[i].hub);
  }
}

/* Active instances crash, and their nodes have started them again before they hear that a standby
 * is about to take over. What either instance hears counts in the end. */
static void after_a_crash_one_acts_at_a_time(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(9); seed++) {
    hs *s = ct_new(1000 + seed, true);
    hs_strategy(s, PH_REDUNDANCY, CT_ACTIVE_PASSIVE);
    ct_form(s, 3);
    hs_ms(s, 3000);
    for (int i = 0; i < 3; i++) ph_memnet_delay(s->net, i, (i + 1) % 3, 3000, 3000);
    starts_wait(s, true);
    kill_active(s);
    hs_ms(s, 4);
    starts_wait(s, false);
    for (uint32_t seq = 0; seq < 300; seq++) {
      ct_all_send(s, 1, seq);
      ct_some_time(s);
      expect_one_acts(s);
    }
    hs_ms(s, 3000);
    PH_EACH(const ct_counter, k, &ct.all, list)
      if (is_active(s, k)) assert_int_equal(k->got[0], 300);
    hs_free(s);
  }
}

/* How many children does node 0 not reach by their id? */
static int unreached(hs *s) {
  int n = 0;
  for (int id = 0; id < CT_KIDS; id++) {
    char text[16];
    ph_pid pid;
    int len = snprintf(text, sizeof text, "c%d", id);
    n += ph_hub_where(s->n[0].hub, text, (size_t)len, &pid) != 0;
  }
  return n;
}

static bool one_comes(hs *s, void *) {
  return s->n[0].hub->view.meeting;
}

/* A node has greeted the others, and is busy for 20 s. Active instances crash, and children start.
 * Calls wait for 5 s at most. */
static void who_joins_holds_up_no_role(void **) {
  for (uint64_t seed = 1; seed < 4; seed++) {
    hs *s = ct_new(1100 + seed, seed % 2);
    hs_strategy(s, PH_REDUNDANCY, CT_ACTIVE_PASSIVE);
    ct_form(s, 3);
    hs_ms(s, 3000);
    assert_int_equal(unreached(s), 0);
    int joined = ct_add(s);
    assert_true(hs_until(s, one_comes, NULL, 5000));
    hs_away(s, joined, 20000);
    kill_active(s);
    hs_ms(s, 2000);
    assert_int_equal(unreached(s), 0);
    hs_free(s);
  }
}

static bool one_holds(hs *s, void *) {
  return !ph_list_empty(&s->n[1].hub->moves.holding);
}

/* Instances are about to move without a state. Node 2 is far away, and busy for 20 s before it has
 * heard of that. */
static void a_move_that_is_called_off_costs_no_role(void **) {
  for (uint64_t seed = 1; seed < 4; seed++) {
    hs *s = ct_new(1200 + seed, false);
    hs_strategy(s, PH_MIGRATION, "cold_swap");
    hs_strategy(s, PH_REDUNDANCY, CT_ACTIVE_PASSIVE);
    ct_form(s, 3);
    ct_add(s); /* some active ones are not the first in their ring any more */
    hs_ms(s, 3000);
    int joined = ct_add(s);
    for (int i = 0; i <= joined; i++)
      if (i != 2) ph_memnet_delay(s->net, i, 2, 20000, 20000);
    assert_true(hs_until(s, one_holds, NULL, 5000));
    hs_away(s, 2, 20000);
    for (int i = 0; i < 4; i++) {
      hs_ms(s, 4500);
      assert_int_equal(unreached(s), 0);
    }
    hs_free(s);
  }
}

static int ending(hs *s) { /* that have left their node */
  int n = 0;
  for (int i = 0; i < s->count; i++)
    for (int id = 0; id < CT_KIDS; id++) {
      const ph_row *r = hs_row(s, i, id);
      n += r && r->child && r->child->state == PH_CH_STOPPING;
    }
  return n;
}

/* They ignore that they are to end. */
static void the_next_one_waits_for_no_slow_end(void **) {
  hs *s = hs_new(1300);
  hs_strategy(s, PH_REDUNDANCY, CT_ACTIVE_PASSIVE);
  hs_form(s, 3);
  hs_start_all(s, 0, 0, CT_KIDS, "deaf");
  for (int i = 0; i < 2; i++) {
    hs_add(s);
    hs_ms(s, 1000);
    assert_true(ending(s) > 0);
    assert_int_equal(unreached(s), 0);
    hs_ms(s, 20000);
  }
  hs_free(s);
}

static void cut_all(hs *s, bool cut) {
  for (int i = 0; i < s->count; i++)
    for (int k = 0; k < i; k++) hs_cut(s, k, i, cut);
}

/* Of several holders of one child the one that had it before the cut stays: `at` has their nodes.
 */
static void expect_no_merge_from_oldest(hs *s, const int *at) {
  for (int i = 0; i < s->count; i++)
    PH_EACH(const ph_move, m, &s->n[i].hub->moves.all, all) {
      const ph_row *r = m->child->row;
      if (at[hs_id_of(r->id, r->id_len)] == i) assert_false(m->kind == PH_MV_MERGE);
    }
}

static void find_all(hs *s, int *at) {
  for (int id = 0; id < CT_KIDS; id++)
    for (int i = 0; i < s->count; i++)
      if (hs_row(s, i, id)->child) at[id] = i;
}

static void holders_merge(bool hot, int sides, const char *redundancy, int instances) {
  int at[CT_KIDS];
  for (uint64_t seed = 1; seed < 10; seed++) {
    hs *s = ct_new(300 + seed, hot);
    hs_strategy(s, PH_REDUNDANCY, redundancy);
    ct_form(s, sides);
    find_all(s, at);
    cut_all(s, true);
    hs_ms(s, 60000);
    assert_int_equal(s->running, 0); /* no children of hubkids.c */
    assert_int_equal(ct_on_node(0) + ct_on_node(1), 2 * CT_KIDS);
    for (uint32_t seq = 0; seq < 3; seq++)
      ct_all_send(s, sides, seq); /* each side counts its own */
    hs_ms(s, 10);
    cut_all(s, false);
    for (int i = 0; i < 1000; i++) {
      hs_ms(s, 1);
      if (instances == 1) expect_no_merge_from_oldest(s, at);
    }
    hs_ms(s, 60000);
    instances > 1 ? expect_active(sides, instances, 3) : ct_expect(s, sides, 3);
    hs_free(s);
  }
}

static bool sees_all(hs *s, void *) {
  return s->n[0].hub->members.others == 3 && s->n[1].hub->members.others == 3;
}

/* Node 3 is about to run children that have ended on the nodes 0 and 1, when these meet node 2
 * again, which has instances of its own. */
static void messages_follow_a_child_that_moves_during_a_heal(void **) {
  for (uint64_t seed = 1; seed < 10; seed++) {
    hs *s = ct_new(900 + seed, false);
    uint32_t seq = 0;
    ct_form(s, 3);
    for (int i = 0; i < 2; i++) hs_cut(s, i, 2, true);
    hs_ms(s, 20000);
    assert_int_equal(ct_on_node(2), CT_KIDS);
    for (; seq < 5; seq++) ct_all_send(s, 2, seq);
    hs_ms(s, 10);
    hs_cut(s, 2, ct_add(s), true);
    s->n[3].hub->cfg.max_concurrent_starts = 0;
    hs_ms(s, 200 * seed);
    assert_true(ct_moves(s, NULL));
    for (int i = 0; i < 4; i++)
      if (i != 2) hs_cut(s, 2, i, false);
    assert_true(hs_until(s, sees_all, NULL, 5000));
    for (; seq < 10; seq++) ct_all_send(s, 2, seq);
    hs_ms(s, 10);
    s->n[3].hub->cfg.max_concurrent_starts = 1000;
    for (; seq < 100; seq++) {
      ct_all_send(s, 2, seq);
      ct_some_time(s);
    }
    hs_ms(s, 30000);
    ct_expect(s, 2, seq);
    hs_free(s);
  }
}

/* Three nodes, each with an instance of each child. */
static hs *three_instances(uint64_t seed) {
  hs *s = ct_new(seed, false);
  hs_strategy(s, PH_REDUNDANCY, CT_EACH_NODE);
  ct_form(s, 3);
  hs_ms(s, 3000);
  return s;
}

/* Two of three were active, on both sides of a cut, and give way at once: neither can take the
 * other's state. */
static void one_that_runs_is_next(void **) {
  hs *s = three_instances(800);
  int looked = 0;
  for (int id = 0; id < CT_KIDS; id++) {
    ph_row *r = hs_row(s, 0, id);
    if (!ph__own_fact(r->child)->role) continue;
    ph_fact *other = r->facts;
    while (other->owner == &s->n[0].hub->self) other = other->next;
    other->state = PH_FACT_STOPPING;
    other->role = PH_CLAIMS;
    const ph_member *next = ph__role_heir(s->n[0].hub, r);
    assert_non_null(next);
    assert_ptr_not_equal(next, other->owner);
    looked++;
  }
  assert_true(looked > 0);
  hs_free(s);
}

/* Node 1 gives its state to node 0, and node 2 comes back from a cut, where it was active, too. */
static void an_heir_that_steps_back_hands_its_state_on(void **) {
  static const uint8_t none[] = {0x93, 0, 0, 0};
  hs *s = three_instances(801);
  int stepped_back = 0;
  for (int id = 0; id < CT_KIDS; id++) {
    ph_row *r = hs_row(s, 0, id);
    ph_fact *last = r->facts, *back = r->facts;
    while (strcmp(last->owner->node->name, s->n[1].name) != 0) last = last->next;
    while (strcmp(back->owner->node->name, s->n[2].name) != 0) back = back->next;
    if (!last->role) continue;
    last->state = PH_FACT_STOPPING;
    assert_int_equal(ph__child_merges(r->child, last->owner->node, 1, none, sizeof none), 0);
    back->role = PH_CLAIMS;
    ph__role_look(s->n[0].hub, r);
    const ph_move *m = ph__move_of(r->child);
    assert_true(ph__own_fact(r->child)->role);
    if (m) assert_ptr_equal(m->peer, back->owner->node);
    stepped_back += m != NULL;
  }
  assert_true(stepped_back > 0);
  hs_free(s);
}

static void after_a_heal_two_states_become_one(void **) {
  for (int hot = 0; hot < 2; hot++) {
    holders_merge(hot, 2, "singularity", 1);
    holders_merge(hot, 3, CT_ONE_ACTIVE, 1);
    holders_merge(hot, 2, CT_ACTIVE_PASSIVE, 2);
  }
}

static bool hands(hs *s, void *) {
  const ph_list *moves = &s->n[1].hub->moves.all;
  return !ph_list_empty(moves) &&
         PH_CONTAINER(moves->next, ph_move, all)->step == PH_AWAITS_PREPARED;
}

/* The node whose instances stay is busy, and answers late. */
static void a_state_that_is_taken_late_counts_once(void **) {
  hs *s = ct_world(9, 2, true);
  cut_all(s, true);
  hs_ms(s, 60000);
  for (uint32_t seq = 0; seq < 3; seq++) ct_all_send(s, 2, seq);
  hs_ms(s, 10);
  cut_all(s, false);
  assert_true(hs_until(s, hands, NULL, 60000));
  hs_away(s, 0, 9000);
  hs_ms(s, 60000);
  ct_expect(s, 2, 3);
  hs_free(s);
}

static void holders_without_a_state_merge(void **) {
  ct.stateless = true;
  hs *s = ct_world(10, 2, true);
  cut_all(s, true);
  hs_ms(s, 60000);
  cut_all(s, false);
  hs_ms(s, 60000);
  ct_expect(s, 2, 0);
  hs_free(s);
  ct.stateless = false;
}

/* Node 0 has all active replicas. The starts of their standbys on node 1 fail, or stay queued. */
static hs *without_running_standbys(bool hot, bool starts_fail) {
  hs *s = ct_new(1400, hot);
  hs_strategy(s, PH_REDUNDANCY, CT_ACTIVE_PASSIVE);
  ct_form(s, 1);
  ct_all_send(s, 1, 0);
  ct.refusing = ct_add(s);
  ct.refuses = starts_fail;
  starts_wait(s, !starts_fail);
  hs_ms(s, 3000);
  return s;
}

static void leave_beside_stall(hs *s, uint64_t after_ms, uint64_t stall_ms) {
  hs_leave(s, 0);
  if (after_ms) hs_ms(s, after_ms);
  hs_away(s, 1, stall_ms);
  hs_ms(s, stall_ms + 1000);
  ct.refuses = false;
  s->n[1].hub->cfg.max_concurrent_starts = 1000;
  ph__kick(s->n[1].hub);
  hs_ms(s, 60000);
  assert_true(s->n[0].stopped);
  expect_active(1, 1, 1);
  hs_free(s);
}

/* After 35 s the processes have ended, and only their states wait. */
static void a_leaver_waits_for_a_starting_standby_that_stalls(void **) {
  for (int hot = 0; hot < 2; hot++)
    for (int starts_fail = 0; starts_fail < 2; starts_fail++) {
      leave_beside_stall(without_running_standbys(hot, starts_fail), 0, 5000);
      leave_beside_stall(without_running_standbys(hot, starts_fail), 1100, 40000);
      leave_beside_stall(without_running_standbys(hot, starts_fail), 35000, 5000);
    }
}

static void a_stalled_standby_delays_a_leaver_only_until_its_deadline(void **) {
  hs *s = without_running_standbys(true, false);
  s->n[0].hub->cfg.shutdown_timeout = 8000;
  hs_away(s, 1, 20000);
  hs_leave(s, 0);
  hs_ms(s, 6000);
  assert_int_equal(ct_on_node(0), CT_KIDS);
  hs_ms(s, 3000);
  assert_true(s->n[0].stopped);
  hs_free(s);
}

/* The standbys have failed for so long that their next start would come after the deadline. */
static void a_leaver_does_not_wait_out_the_delay_of_a_failed_standby(void **) {
  for (int hot = 0; hot < 2; hot++)
    for (uint64_t fails_for_ms = 0; fails_for_ms <= 2500; fails_for_ms += 2500) {
      hs *s = without_running_standbys(hot, true);
      s->n[0].hub->cfg.shutdown_timeout = 10000;
      hs_ms(s, 32000);
      hs_leave(s, 0);
      if (fails_for_ms) hs_ms(s, fails_for_ms);
      ct.refuses = false;
      hs_ms(s, 2000);
      assert_true(s->n[0].stopped);
      expect_active(1, 1, 1);
      hs_free(s);
    }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(standbys_read_nothing_that_comes_back),
      cmocka_unit_test(active_ones_leave_for_a_full_queue),
      cmocka_unit_test(several_leave_at_once),
      cmocka_unit_test(the_active_one_stays_when_one_is_enough),
      cmocka_unit_test(a_role_takes_its_state_along),
      cmocka_unit_test(children_keep_their_state_as_they_get_standbys),
      cmocka_unit_test(where_a_start_fails_the_child_stays),
      cmocka_unit_test(after_a_crash_one_acts_at_a_time),
      cmocka_unit_test(who_joins_holds_up_no_role),
      cmocka_unit_test(a_move_that_is_called_off_costs_no_role),
      cmocka_unit_test(the_next_one_waits_for_no_slow_end),
      cmocka_unit_test(after_a_heal_two_states_become_one),
      cmocka_unit_test(messages_follow_a_child_that_moves_during_a_heal),
      cmocka_unit_test(one_that_runs_is_next),
      cmocka_unit_test(an_heir_that_steps_back_hands_its_state_on),
      cmocka_unit_test(a_state_that_is_taken_late_counts_once),
      cmocka_unit_test(holders_without_a_state_merge),
      cmocka_unit_test(a_leaver_waits_for_a_starting_standby_that_stalls),
      cmocka_unit_test(a_stalled_standby_delays_a_leaver_only_until_its_deadline),
      cmocka_unit_test(a_leaver_does_not_wait_out_the_delay_of_a_failed_standby),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
