/* quick: observers */
/* Members that run no children: they see and ask for everything, and nobody depends on them. */
#include "hub/test/counters.h"
#include "hub/test/sides.h"
#include "wire/proto.h"

enum { KIDS = 60, STILL_MS = 20000, SEEDS = 10 };

static uint32_t all_starts(const hs *s) {
  uint32_t n = 0;
  for (int i = 0; i < s->ids; i++) n += s->starts[i];
  return n;
}

static hs *with_children(uint64_t seed, int nodes) {
  hs *s = hs_world(seed, nodes);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_rest(s, KIDS);
  return s;
}

static void coming_and_going_moves_no_child(void **) {
  hs *s = with_children(1, 3);
  uint64_t view = s->n[0].hub->view.hash;
  int left = hs_observer(s), crashed = hs_observer(s);
  hs_rest(s, KIDS);
  hs_leave(s, left);
  hs_ms(s, 1000);
  assert_true(s->n[left].stopped);
  hs_crash(s, crashed);
  hs_ms(s, 10000);
  hs_rest(s, KIDS);
  assert_int_equal(all_starts(s), KIDS);
  assert_true(s->n[0].hub->view.hash == view);
  hs_free(s);
}

/* It has all children from the observer before it hears of the members that run them. */
static void a_member_that_joins_through_it_starts_no_child_twice(void **) {
  for (uint64_t seed = 1; seed <= SEEDS; seed += te_stride()) {
    hs *s = with_children(seed, 2);
    int o = hs_observer(s);
    hs_rest(s, KIDS);
    int member = hs_add_alone(s);
    for (int i = 0; i < o; i++) {
      ph_memnet_delay(s->net, i, o, 50000, 50000);
      ph_memnet_delay(s->net, i, member, 50000, 50000);
    }
    hs_mark(s);
    hs_join(s, member, o);
    hs_rest(s, KIDS);
    for (int id = 0; id < KIDS; id++) assert_int_equal(s->most[id], 1);
    hs_free(s);
  }
}

static void it_starts_reaches_and_stops_children_elsewhere(void **) {
  for (uint64_t seed = 1; seed <= SEEDS; seed += te_stride()) {
    hs *s = with_children(seed, 3);
    int o = hs_observer(s);
    hs_rest(s, KIDS);
    hs_start_all(s, o, KIDS, KIDS, "ok");
    hs_rest(s, 2 * KIDS);
    for (int id = 0; id < 2 * KIDS; id++) {
      char text[16];
      ph_pid pid;
      int len = snprintf(text, sizeof text, "c%d", id);
      assert_int_equal(s->live[o][id], 0);
      assert_int_equal(ph_hub_where(s->n[o].hub, text, (size_t)len, &pid), 0);
    }
    hs_stop_all(s, o, 0, KIDS);
    hs_rest(s, KIDS);
    hs_free(s);
  }
}

static bool each_runs(hs *s, void *arg) {
  for (int i = 0; i < *(int *)arg; i++)
    if (s->runs[i] != 1) return false;
  return true;
}

/* How long does it take until all children of a node that dies, or leaves, run elsewhere, and a
 * start is answered? ms */
static uint64_t time_of(hs *s, bool dies) {
  hs_op o;
  uint64_t from = ph_memnet_now(s->net);
  if (dies)
    hs_crash(s, 2);
  else
    hs_leave(s, 2);
  assert_int_equal(hs_start(s, 0, &o, KIDS, KIDS, "ok", "permanent"), 0);
  hs_op_wait(s, &o, 60000);
  assert_int_equal(o.started, KIDS);
  hs_op_end(&o);
  int all = 2 * KIDS;
  assert_true(hs_until(s, each_runs, &all, 60000));
  return (ph_memnet_now(s->net) - from) / PH_MS(1);
}

static void one_that_stands_still_or_dies_holds_nobody_up(void **) {
  for (int how = 0; how < 8; how++) {
    bool dies = how & 1;
    uint64_t took[2];
    for (int with = 0; with < 2; with++) {
      hs *s = with_children(7, 3);
      int o = hs_observer(s);
      hs_rest(s, KIDS);
      if (!with) hs_leave(s, o);
      hs_ms(s, 1000);
      if (with && how / 2 == 0) hs_crash(s, o);
      if (with && how / 2 == 1) hs_pause(s, o, true);
      if (with && how / 2 == 2) hs_away(s, o, STILL_MS);
      if (with && how / 2 == 3) s->n[o].slowness = PH_MS(3000);
      took[with] = time_of(s, dies);
      hs_free(s);
    }
    if (took[1] > took[0] + 150) fail_msg("%d: %d ms, not %d", how, (int)took[1], (int)took[0]);
  }
}

/* The members answer for the stalled observer that it runs nothing. */
static void a_member_joins_beside_a_stalled_one_and_resets_no_link(void **) {
  hs *s = with_children(12, 2);
  int o = hs_observer(s), member = hs_add_bare(s);
  hs_join(s, member, 0);
  hs_ms(s, 1000);
  hs_away(s, o, STILL_MS);
  hs_hub(s, member);
  hs_ms(s, STILL_MS / 4);
  assert_int_equal(s->n[member].resets, 0);
  assert_true(hs_live_on(s, member, KIDS) > 0);
  hs_ms(s, STILL_MS);
  hs_rest(s, KIDS);
  hs_start_all(s, o, KIDS, KIDS, "ok");
  hs_rest(s, 2 * KIDS);
  hs_free(s);
}

static bool is_answered(hs *, void *arg) {
  return ((const hs_op *)arg)->done;
}

/* The arbiters of some ids are on a node whose Lua stands still. */
static void its_starts_are_answered_beside_a_busy_member(void **) {
  for (uint64_t seed = 1; seed <= SEEDS; seed += te_stride()) {
    hs *s = with_children(seed, 4);
    int o = hs_observer(s);
    (void)hs_observer(s);
    hs_op op;
    hs_rest(s, KIDS);
    hs_away(s, 3, STILL_MS);
    hs_ms(s, 100);
    assert_int_equal(hs_start(s, o, &op, KIDS, KIDS, "ok", "permanent"), 0);
    hs_op_wait(s, &op, 2500);
    assert_int_equal(op.started, KIDS);
    hs_op_end(&op);
    hs_leave(s, o);
    hs_ms(s, 2500);
    assert_true(s->n[o].stopped);
    hs_free(s);
  }
}

/* What it was told that it has started, two members know: it counts for none of them. */
static void its_starts_outlive_it_and_the_node_that_runs_them(void **) {
  for (uint64_t seed = 1; seed <= 3 * SEEDS; seed += te_stride()) {
    hs *s = hs_world(seed, 3);
    hs_op op;
    int o = hs_observer(s), at = 0, one = 1;
    assert_true(hs_until(s, hs_formed, NULL, 10000));
    for (int i = 0; i < 3; i++) /* the observer hears of everything first */
      for (int k = 0; k < i; k++) ph_memnet_delay(s->net, i, k, 10000, 20000);
    assert_int_equal(hs_start(s, o, &op, 0, 1, "ok", "permanent"), 0);
    assert_true(hs_until(s, is_answered, &op, 5000));
    assert_int_equal(op.started, 1);
    hs_op_end(&op);
    while (!s->live[at][0]) at++;
    for (int i = 0; i < 3; i++)
      if (i != at) ph_memnet_break(s->net, i, at); /* what is under way is lost */
    hs_crash(s, at);
    hs_crash(s, o);
    assert_true(hs_until(s, each_runs, &one, 20000));
    hs_free(s);
  }
}

/* ---- Before the first member, and after the last */

static void one_that_is_there_first_waits_for_members(void **) {
  hs *s = hs_new(3);
  hs_op o;
  s->config.observes = true;
  int first = hs_add_alone(s);
  s->config.observes = false;
  hs_ms(s, 1000);
  assert_int_equal(hs_start(s, first, &o, 0, KIDS, "ok", "permanent"), 0);
  hs_ms(s, 2000);
  assert_false(o.done);
  assert_int_equal(s->running, 0);
  hs_add(s);
  hs_op_wait(s, &o, 8000);
  assert_int_equal(o.started, KIDS);
  hs_op_end(&o);
  hs_rest(s, KIDS);
  hs_free(s);
}

static bool knows_none(hs *s, void *arg) {
  return hs_known(s, *(int *)arg) == 0;
}

/* Whether they leave or die, their children have ended, and no later member is to run them. */
static void it_says_that_children_have_ended_with_the_last_member(void **) {
  for (int dies = 0; dies < 2; dies++) {
    hs *s = with_children(4, 3);
    hs_release(s, 0, 70, 1, "oo");
    int o = hs_observer(s), other = hs_observer(s);
    hs_rest(s, KIDS + 2);
    hs_stop_all(s, 1, 70, 1);
    for (int i = 0; i < 3; i++)
      if (dies)
        hs_crash(s, i);
      else
        hs_leave(s, i);
    assert_true(hs_until(s, knows_none, &o, 10000));
    assert_true(hs_until(s, knows_none, &other, 10000));
    assert_int_equal(s->running, 0);
    int new = hs_add_alone(s);
    hs_join(s, new, o);
    hs_ms(s, 20000);
    assert_int_equal(s->running, 0);
    hs_release(s, new, 70, 1, "oo");
    hs_rest(s, 2);
    hs_free(s);
  }
}

/* Its hub begins when the two nodes are connected already. */
static void a_member_may_be_alone_with_it(void **) {
  hs *s = hs_new(11);
  (void)hs_observer(s);
  int member = hs_add_bare(s);
  hs_join(s, member, 0);
  hs_ms(s, 1000);
  hs_hub(s, member);
  hs_start_all(s, member, 0, KIDS, "ok");
  hs_rest(s, KIDS);
  hs_free(s);
}

/* Their answers take longer than a hub waits before it asks others, too. */
static void many_of_them_far_away_come_to_rest(void **) {
  enum { NODES = 8, FAR_US = 60000 };
  hs *s = with_children(1, 2);
  while (s->count < NODES) hs_observer(s);
  hs_rest(s, KIDS);
  for (int a = 0; a < NODES; a++)
    for (int b = 0; b < NODES; b++)
      if (a != b) ph_memnet_delay(s->net, a, b, FAR_US, FAR_US);
  hs_start_all(s, NODES - 1, KIDS, 1, "ok");
  hs_ms(s, 10000);
  uint64_t before = s->n[NODES - 1].hub->acks.flush;
  hs_ms(s, 1000);
  assert_true(s->n[NODES - 1].hub->acks.flush <= before + 3);
  hs_free(s);
}

/* ---- Messages */

/* Children move with their state while an observer sends to them. */
static void its_messages_keep_their_order_while_children_move(void **) {
  for (uint64_t seed = 1; seed <= 2 * SEEDS; seed += te_stride()) {
    uint32_t sent = 0;
    hs *s = ct_world(seed, 2, seed % 2);
    s->config.observes = true;
    int o = ct_add(s);
    s->config.observes = false;
    assert_int_equal(o, 2);
    assert_true(hs_until(s, hs_formed, NULL, 10000));
    for (int round = 0; round < 4; round++) {
      if (round < 2)
        ct_add(s);
      else
        hs_leave(s, round + 1);
      for (int i = 0; i < 40; i++) {
        for (int id = 0; id < CT_KIDS; id++) ct_cast(s, o, id, sent);
        sent++;
        ct_some_time(s);
        if (i % 10 == 0) hs_ms(s, 20);
      }
      hs_ms(s, 2000);
    }
    int seen = 0;
    assert_int_equal(ct.wrong, 0);
    for (ph_list *l = ct.all.next; l != &ct.all; l = l->next, seen++)
      assert_int_equal(PH_CONTAINER(l, ct_counter, list)->got[o], sent);
    assert_int_equal(seen, CT_KIDS);
    hs_free(s);
  }
}

/* Moves do not wait for this observer. Its messages to the children's old node are still on their
 * way when it learns of the new instances. With half of the seeds, the old ones end slowly. */
static void its_messages_keep_their_order_if_the_old_node_is_far_away(void **) {
  enum { MESSAGES = 150 };
  for (uint64_t seed = 1; seed <= 2 * SEEDS; seed += te_stride()) {
    ct.exit_work = seed % 4 < 2 ? 300 : 0;
    memset(ct.free, 0, sizeof ct.free);
    hs *s = ct_world(seed, 2, seed % 2);
    s->config.observes = true;
    int o = ct_add(s);
    s->config.observes = false;
    assert_true(hs_until(s, hs_formed, NULL, 10000));
    s->n[0].slowness = s->n[1].slowness = PH_MS(5); /* the time of one turn */
    uint64_t far_us = 100000 + 15000 * seed;
    ph_memnet_delay(s->net, o, 1, far_us, far_us);
    ph_memnet_delay(s->net, 1, o, far_us, far_us);
    for (uint32_t sent = 0; sent < MESSAGES; sent++) {
      if (sent == 10) ct_add(s);
      for (int id = 0; id < CT_KIDS; id++) ct_cast(s, o, id, sent);
      hs_ms(s, 30);
    }
    hs_ms(s, 20000);
    ct.exit_work = 0;
    assert_true(ct_on_node(o + 1) > 0);
    assert_int_equal(ct.wrong, 0);
    for (int id = 0; id < CT_KIDS; id++) assert_int_equal(ct.heard[id], MESSAGES);
    hs_free(s);
  }
}

static bool has_moved(hs *s, void *id) {
  return s->live[3][*(int *)id] == 1;
}

/* Moves a child from node 1 to node 3, while node 0 does not answer the observer, node 2. */
static hs *with_a_moved_child(int *id) {
  hs *s = with_children(1, 2);
  int o = hs_observer(s);
  hs_rest(s, KIDS);
  bool was_on_node_1[KIDS];
  for (int i = 0; i < KIDS; i++) was_on_node_1[i] = s->live[1][i];
  int added = hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 10000));
  ph_memnet_delay(s->net, 0, o, 1800000, 1800000);
  char text[16];
  for (*id = 0;; ++*id) {
    size_t len = (size_t)snprintf(text, sizeof text, "c%d", *id);
    if (was_on_node_1[*id] && hs_home(s, text, len, 'o') == added) break;
  }
  assert_true(hs_until(s, has_moved, id, 10000));
  hs_ms(s, 10);
  assert_non_null(ph__pending_find(s->n[o].hub, text, strlen(text)));
  return s;
}

static bool call_is_over(hs *, void *call) {
  return !((const hs_call *)call)->busy;
}

static void answer_call(void *, hs_kid *k, ph_msg *m) {
  ph_msg *reply = hs_number_msg(k->proc->sys, PH_C_REPLY, 1);
  assert_int_equal(ph_reply(k->proc->sys, m->from, m->ref, reply), 0);
}

static void a_slow_member_delays_a_call_to_a_moved_child_only_briefly(void **) {
  int id;
  hs *s = with_a_moved_child(&id);
  s->hooks.message = answer_call;
  hs_call call = {.s = s, .node = 2, .id = id, .number = 1};
  hs_call_begin(&call);
  assert_true(hs_until(s, call_is_over, &call, 1100));
  assert_int_equal(call.err, 0);
  hs_free(s);
}

static void a_call_with_a_spec_starts_a_child_that_was_stopped_after_its_move(void **) {
  int id;
  hs *s = with_a_moved_child(&id);
  s->hooks.message = answer_call;
  hs_stop_all(s, 1, id, 1);
  hs_ms(s, 10);
  hs_call call = {.s = s, .node = 2, .id = id, .fn = "ok", .number = 1};
  hs_call_begin(&call);
  assert_true(hs_until(s, call_is_over, &call, 20000));
  assert_int_equal(call.err, 0);
  hs_free(s);
}

/* Each turn of its takes longer than the others wait. */
static void none_of_its_messages_is_lost_if_it_is_slow(void **) {
  for (uint64_t seed = 1; seed <= 2 * SEEDS; seed += te_stride()) {
    uint32_t sent = 0;
    hs *s = ct_world(seed, 2, seed % 2);
    int o = hs_observer(s);
    assert_true(hs_until(s, hs_formed, NULL, 10000));
    s->n[o].slowness = PH_MS(250);
    for (int round = 0; round < 2; round++) {
      ct_add(s);
      for (; sent < 20u * (uint32_t)(round + 1); sent++) {
        for (int id = 0; id < CT_KIDS; id++) ct_cast(s, o, id, sent);
        hs_ms(s, 40);
      }
    }
    s->n[o].slowness = 0;
    hs_ms(s, 5000);
    assert_int_equal(ct.wrong, 0);
    for (int id = 0; id < CT_KIDS; id++) assert_int_equal(ct.heard[id], sent);
    hs_free(s);
  }
}

/* ---- Strategies */

static void it_is_no_part_of_a_quorum(void **) {
  static const char *const all[] = {"dynamic_quorum quorum_size=51", "static_quorum quorum_size=2",
                                    "majority_quorum"};
  for (int i = 0; i < 3; i++) {
    hs *s = sides_begin(5, 3, all[i]);
    int o[3];
    for (int k = 0; k < 3; k++) o[k] = hs_observer(s);
    hs_rest(s, SIDES_CHILDREN);
    for (int k = 0; k < 3; k++) hs_crash(s, o[k]); /* half of all nodes */
    hs_ms(s, 15000);
    sides_expect(s, 7);
    for (int k = 0; k < 2; k++) (void)hs_observer(s);
    hs_rest(s, SIDES_CHILDREN);
    sides_cut(s, 1u | 3u << 6, true); /* one member and two observers */
    hs_ms(s, 30000);
    sides_expect(s, 6);
    sides_refuse(s, 0);
    sides_refuse(s, 6);
    sides_cut(s, 1u | 3u << 6, false);
    sides_rest(s, 7);
    hs_free(s);
  }
}

/* It lacks the distribution strategy of the members, and was given others than they. */
static void its_strategies_do_not_matter(void **) {
  hs *s = hs_new(6);
  hs_mirror(s, true);
  hs_strategy(s, PH_REDUNDANCY, "replication replication_factor=2");
  hs_form(s, 3);
  hs_ms(s, 1000);
  ph_hub_config members = s->config;
  s->config.own[PH_DISTRIBUTION] = NULL;
  s->config.strategies = NULL;
  s->config.strategies_len = 0;
  int o = hs_observer(s);
  s->config = members;
  assert_true(hs_until(s, hs_formed, NULL, 10000));
  hs_start_all(s, o, 0, KIDS, "ok");
  for (int id = 0; id < KIDS; id++) assert_int_equal(s->runs[id], 2);
  for (int i = 0; i < 3; i++) hs_leave(s, i);
  hs_ms(s, 10000);
  assert_int_equal(s->running, 0);
  hs_free(s);
}

static void gossip_reaches_it(void **) {
  hs *s = hs_new(8);
  hs_strategy(s, PH_SYNCHRONIZATION, "gossip recipients=1 sync_interval=600000");
  hs_form(s, 5);
  int o = hs_observer(s);
  assert_true(hs_until(s, hs_formed, NULL, 10000));
  hs_start_all(s, 1, 0, KIDS, "ok");
  hs_start_all(s, o, KIDS, KIDS, "ok");
  hs_stop_all(s, 2, 0, 10);
  hs_stop_all(s, o, KIDS, 10);
  hs_ms(s, 1000);
  hs_rest(s, 2 * KIDS - 20);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(coming_and_going_moves_no_child),
      cmocka_unit_test(a_member_that_joins_through_it_starts_no_child_twice),
      cmocka_unit_test(it_starts_reaches_and_stops_children_elsewhere),
      cmocka_unit_test(one_that_stands_still_or_dies_holds_nobody_up),
      cmocka_unit_test(a_member_joins_beside_a_stalled_one_and_resets_no_link),
      cmocka_unit_test(its_starts_are_answered_beside_a_busy_member),
      cmocka_unit_test(its_starts_outlive_it_and_the_node_that_runs_them),
      cmocka_unit_test(one_that_is_there_first_waits_for_members),
      cmocka_unit_test(it_says_that_children_have_ended_with_the_last_member),
      cmocka_unit_test(a_member_may_be_alone_with_it),
      cmocka_unit_test(many_of_them_far_away_come_to_rest),
      cmocka_unit_test(its_messages_keep_their_order_while_children_move),
      cmocka_unit_test(its_messages_keep_their_order_if_the_old_node_is_far_away),
      cmocka_unit_test(a_slow_member_delays_a_call_to_a_moved_child_only_briefly),
      cmocka_unit_test(a_call_with_a_spec_starts_a_child_that_was_stopped_after_its_move),
      cmocka_unit_test(none_of_its_messages_is_lost_if_it_is_slow),
      cmocka_unit_test(it_is_no_part_of_a_quorum),
      cmocka_unit_test(its_strategies_do_not_matter),
      cmocka_unit_test(gossip_reaches_it),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
