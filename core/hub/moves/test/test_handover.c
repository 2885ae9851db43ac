/* skip: valgrind (too slow there) */
/* Children that move with their state. */
#include "hub/test/counters.h"

enum { SEEDS = 40, STILL_MS = 20000, SOON_MS = 2000 };

static void a_node_joins(bool hot) {
  for (uint64_t seed = 1; seed <= te_seeds(19); seed++) {
    hs *s = ct_world(seed, 2, hot);
    uint32_t seq = 0;
    for (; seq < 5; seq++) ct_all_send(s, 2, seq);
    int n = ct_add(s);
    for (; seq < 200; seq++) {
      ct_all_send(s, 2, seq);
      ct_some_time(s);
    }
    hs_ms(s, 3000);
    assert_true(ct_on_node(n) > CT_KIDS / 6);
    ct_expect(s, 2, seq);
    hs_free(s);
  }
}

static void a_node_leaves(bool hot) {
  for (uint64_t seed = 1; seed <= te_seeds(19); seed++) {
    hs *s = ct_world(100 + seed, 3, hot);
    uint32_t seq = 0;
    for (; seq < 5; seq++) ct_all_send(s, 2, seq);
    hs_leave(s, 2);
    for (; seq < 100; seq++) {
      ct_all_send(s, 2, seq);
      ct_some_time(s);
    }
    hs_ms(s, 3000);
    assert_true(s->n[2].stopped);
    ct_expect(s, 2, seq);
    hs_free(s);
  }
}

static void hot_children_move_to_one_that_joins(void **) {
  a_node_joins(true);
}
static void cold_children_move_to_one_that_joins(void **) {
  a_node_joins(false);
}
static void hot_children_leave_with_their_state(void **) {
  a_node_leaves(true);
}
static void cold_children_leave_with_their_state(void **) {
  a_node_leaves(false);
}

static void a_busy_node_loses_no_state(void **) {
  for (int i = 0; i < 4; i++) {
    hs *s = ct_world(30, 3, i % 2);
    ct_all_send(s, 2, 0);
    hs_ms(s, 10);
    ct.busy.s = s;
    ct.busy.with = i < 2 ? PH_C_CAPTURE : PH_C_ALTER;
    ct.busy.until = 0;
    hs_leave(s, 2);
    hs_ms(s, 30000);
    ct.busy.s = NULL;
    assert_int_not_equal(ct.busy.until, 0);
    assert_true(s->n[2].stopped);
    ct_expect(s, 2, 1);
    hs_free(s);
  }
}

/* One after the other, which takes several times as long as a single one may take. */
static void a_leaver_has_time_for_all_states(void **) {
  for (uint64_t seed = 0; seed < 40; seed++) {
    ct.work = 50 + 5 * seed;
    hs *s = ct_world(seed, 2, seed % 2);
    ct_all_send(s, 2, 0);
    hs_ms(s, 10);
    memset(ct.free, 0, sizeof ct.free);
    s->n[0].slowness = s->n[1].slowness = PH_MS(50); /* the time of one turn */
    hs_leave(s, 1);
    hs_ms(s, 60000);
    s->n[0].slowness = ct.work = 0;
    assert_true(s->n[1].stopped);
    ct_expect(s, 2, 1);
    hs_free(s);
  }
}

/* One of the nodes dies while children move. What moves between others keeps its state. */
static void a_node_dies(int victim, bool hot) {
  for (uint64_t seed = 1; seed <= te_seeds(59); seed++) {
    hs *s = ct_world(400 + seed, 3, hot);
    ct_all_send(s, 1, 0);
    hs_ms(s, 10);
    ct_add(s);
    assert_true(hs_until(s, ct_moves, &victim, 5000));
    for (uint64_t i = te_below(&s->te, 30); i > 0; i--) ct_some_time(s);
    hs_crash(s, victim);
    hs_ms(s, 30000);
    int seen[CT_KIDS] = {0};
    PH_EACH(ct_counter, x, &ct.all, list) seen[x->id]++;
    for (int id = 0; id < CT_KIDS; id++) assert_int_equal(seen[id], 1);
    for (int i = 0; i < s->count; i++)
      if (s->n[i].hub) assert_true(ph_list_empty(&s->n[i].hub->moves.all));
    hs_free(s);
  }
}

static void either_place_may_die(void **) {
  for (int hot = 0; hot < 2; hot++) {
    a_node_dies(1, hot);
    a_node_dies(3, hot);
  }
}

static bool is_starting(hs *s, void *arg) {
  return s->n[*(int *)arg].hub->children.starting > 0;
}

/* The old place has gone while the new one starts the child, which takes time. The new place goes
 * on, and nodes that come meanwhile do not start the child. */
static void a_child_on_its_way_runs_once_when_its_old_place_dies(void **) {
  hs *s = hs_new(1);
  hs_strategy(s, PH_MIGRATION, "cold_swap handover=true");
  hs_form(s, 2);
  hs_start_all(s, 0, 0, CT_KIDS, "slow");
  int third = hs_add(s);
  assert_true(hs_until(s, is_starting, &third, 5000));
  hs_ms(s, 50);
  hs_crash(s, 1);
  hs_mark(s);
  hs_ms(s, 10);
  for (int i = 0; i < 3; i++) hs_add(s);
  hs_rest(s, CT_KIDS);
  for (int id = 0; id < CT_KIDS; id++) assert_int_equal(s->most[id], 1);
  hs_free(s);
}

static bool one_commits(hs *s, void *) {
  const ph_list *moves = &s->n[1].hub->moves.all;
  PH_EACH(const ph_move, m, moves, all)
    if (m->step == PH_AWAITS_TAKEN) return true;
  return false;
}

static bool is_at_step(hs *s, void *step) { /* a move from node 1 to node 0 */
  for (int node = 0; node < 2; node++)
    PH_EACH(const ph_move, m, &s->n[node].hub->moves.all, all)
      if (m->step == *(ph_move_step *)step && ph__is_outgoing(m) == (node == 1) && m->peer &&
          !strcmp(m->peer->name, s->n[!node].name))
        return true;
  return false;
}

/* Node 1 leaves. Node 0 stands still from that step on, and then comes back. */
static void leave_beside(hs *s, ph_move_step step, uint64_t still_ms) {
  hs_ms(s, 10);
  hs_leave(s, 1);
  assert_true(hs_until(s, is_at_step, &step, 5000));
  hs_away(s, 0, still_ms);
  hs_ms(s, SOON_MS);
  assert_true(s->n[1].stopped);
  hs_ms(s, STILL_MS);
}

/* It has yet to read the state, or COMMIT, or it runs children and has not said TAKEN. */
static void a_new_place_that_stands_still_holds_up_no_leave(void **) {
  const ph_move_step steps[] = {PH_AWAITS_PREPARED, PH_AWAITS_TAKEN, PH_AWAITS_ACKS};
  for (uint64_t seed = 0; seed < 6 * SEEDS; seed++) {
    hs *s = ct_world(seed, 2 + (seed % 5 > 0), seed % 2);
    ct_all_send(s, 1, 0);
    leave_beside(s, steps[seed % 3], seed < 3 * SEEDS ? STILL_MS : 300 + te_below(&s->te, 1500));
    ct_all_send(s, 1, 1);
    hs_ms(s, 1000);
    ct_expect(s, 1, 2);
    assert_int_equal(ct.merged, 0);
    hs_free(s);
  }
}

/* Node 1 has sent COMMIT to the newcomer, and stalls before it reads TAKEN. */
static void a_stalled_old_place_holds_up_no_leave(void **) {
  for (uint64_t seed = 0; seed < SEEDS; seed++) {
    hs *s = ct_world(seed, 2, seed % 2);
    ct_all_send(s, 1, 0);
    hs_ms(s, 10);
    int newcomer = ct_add(s);
    assert_true(hs_until(s, one_commits, NULL, 5000));
    hs_away(s, 1, seed % 4 < 2 ? STILL_MS : 1000 + te_below(&s->te, 1500));
    hs_ms(s, te_below(&s->te, 1000));
    hs_leave(s, newcomer);
    hs_ms(s, SOON_MS);
    assert_true(s->n[newcomer].stopped);
    if (seed % 8 < 4)
      while (!hs_depart(s, newcomer)) hs_ms(s, 10);
    hs_ms(s, STILL_MS);
    ct_all_send(s, 1, 1);
    hs_ms(s, 1000);
    ct_expect(s, 1, 2);
    assert_int_equal(ct.merged, 0);
    hs_free(s);
  }
}

static void children_without_a_state_leave_for_one_that_stands_still(void **) {
  const ph_move_step steps[] = {PH_AWAITS_READY, PH_AWAITS_BARRIER, PH_AWAITS_TAKEN,
                                PH_AWAITS_ACKS};
  for (uint64_t seed = 0; seed < SEEDS; seed++) {
    hs *s = hs_new(seed);
    hs_strategy(s, PH_MIGRATION, "hot_swap");
    hs_form(s, seed / 4 % 2 && seed % 4 ? 2 : 3); /* No move begins towards the only other one. */
    hs_start_all(s, 0, 0, CT_KIDS, "ok");
    leave_beside(s, steps[seed % 4], STILL_MS);
    hs_rest(s, CT_KIDS);
    hs_free(s);
  }
}

static bool one_waits_for_node_0(hs *s, void *arg) {
  PH_EACH(const ph_move, m, &s->n[*(int *)arg].hub->moves.all, all)
    if (m->step == PH_AWAITS_STATE && !strcmp(m->peer->name, s->n[0].name)) return true;
  return false;
}

/* The leaver has the other instance of that child, which belongs on the same node now. */
static void an_instance_from_one_that_stands_still_makes_room(void **) {
  for (uint64_t seed = 0; seed < SEEDS; seed++) {
    hs *s = ct_new(seed, true);
    hs_strategy(s, PH_REDUNDANCY, "replication replication_factor=2");
    ct_form(s, 3);
    hs_ms(s, 1000);
    int n = ct_add(s);
    assert_true(hs_until(s, one_waits_for_node_0, &n, 5000));
    hs_away(s, 0, STILL_MS);
    hs_leave(s, 1);
    hs_ms(s, SOON_MS);
    assert_true(s->n[1].stopped);
    hs_free(s);
  }
}

/* Each node has an instance, so the state of an active one goes to one that stood by. */
static void an_heir_that_stands_still_holds_up_no_leave(void **) {
  for (uint64_t seed = 0; seed < SEEDS; seed++) {
    hs *s = ct_new(seed, seed % 2);
    hs_strategy(s, PH_REDUNDANCY, CT_EACH_NODE);
    ct_form(s, 2 + (int)(seed / 2 % 2));
    hs_ms(s, 1000);
    ct_all_send(s, 1, 0);
    leave_beside(s, seed / 4 % 2 ? PH_AWAITS_PREPARED : PH_AWAITS_BARRIER, STILL_MS);
    int heard[CT_KIDS] = {0};
    PH_EACH(const ct_counter, k, &ct.all, list) heard[k->id] += (int)k->got[0];
    for (int id = 0; id < CT_KIDS; id++) assert_true(heard[id] > 0);
    assert_int_equal(ct.merged, 0);
    hs_free(s);
  }
}

/* They are stopped and started on node 2, and their new place, node 3, hears that late. */
static void children_that_are_started_anew_as_their_moves_commit_run_once(void **) {
  hs *s = hs_new(2);
  hs_op anew[2];
  hs_strategy(s, PH_DISTRIBUTION, "guided");
  hs_strategy(s, PH_MIGRATION, "cold_swap handover=true");
  hs_form(s, 3);
  int new_place = hs_add_bare(s);
  hs_join(s, new_place, 0);
  hs_guide(s, (int[]){new_place, 1}, 2);
  hs_start_all(s, 0, 0, CT_KIDS, "ok");
  hs_hub(s, new_place);
  assert_true(hs_until(s, one_commits, NULL, 5000));
  for (int i = 0; i < 3; i += 2) ph_memnet_delay(s->net, i, new_place, 100000, 100000);
  hs_mark(s);
  hs_guide(s, (int[]){2}, 1);
  assert_int_equal(hs_stop(s, 0, &anew[0], 0, CT_KIDS), 0);
  hs_options.check_existing = false;
  assert_int_equal(hs_start(s, 0, &anew[1], 0, CT_KIDS, "ok", "permanent"), 0);
  hs_options.check_existing = true;
  for (int i = 0; i < 2; i++) {
    hs_op_wait(s, &anew[i], 10000);
    assert_int_equal(anew[i].failed, 0);
    hs_op_end(&anew[i]);
  }
  hs_ms(s, 1000);
  for (int id = 0; id < CT_KIDS; id++) {
    assert_int_equal(s->most[id], 1);
    assert_int_equal(s->live[2][id], 1);
  }
  hs_free(s);
}

static void kill_one(hs *s) {
  int n = (int)te_below(&s->te, CT_KIDS);
  ph_list *l = ct.all.next;
  while (n-- > 0 && l->next != &ct.all) l = l->next;
  if (l == &ct.all) return;
  ph_proc *p = PH_CONTAINER(l, ct_counter, list)->proc;
  ph_bytes *why = ph_reason_str(p->sys, "oops", 4);
  (void)ph_signal(p->sys, p->pid, p->pid, why, true);
  ph_bytes_unref(p->sys->env, why);
}

static void something_happens(hs *s) {
  int a = (int)te_below(&s->te, (uint64_t)s->count), b = (int)te_below(&s->te, (uint64_t)s->count);
  bool can_go = a > 1 && s->n[a].up && s->n[a].hub;
  switch (te_below(&s->te, 8)) {
  case 0:
  case 1:
    if (s->count < 9) ct_add(s);
    break;
  case 2:
    if (can_go) hs_leave(s, a);
    break;
  case 3:
    if (can_go) hs_crash(s, a);
    break;
  case 4:
    if (a != b) hs_cut(s, a, b, true);
    break;
  case 5:
    if (a != b) hs_cut(s, a, b, false);
    break;
  case 6:
    kill_one(s);
    break;
  default:
    hs_ms(s, te_below(&s->te, 3000));
  }
  for (uint64_t i = te_below(&s->te, 60); i > 0; i--) ct_some_time(s);
}

/* Whatever happens while children move, in the end each runs once, where it belongs. */
static void random_moves(void **) {
  const char *one = getenv("SEED");
  uint64_t first = one ? strtoull(one, NULL, 0) : 1, last = one ? first : te_seeds(SEEDS);
  for (uint64_t seed = first; seed <= last; seed++) {
    hs *s = ct_world(1000 + seed, 3, seed % 2);
    for (int i = 0; i < 12; i++) something_happens(s);
    for (int a = 0; a < s->count; a++)
      for (int b = 0; b < a; b++) hs_cut(s, a, b, false);
    hs_ms(s, 90000);
    int seen[CT_KIDS] = {0};
    PH_EACH(const ct_counter, k, &ct.all, list) {
      ph_row *r = hs_row(s, k->node, k->id);
      if (!r || ph__home_of(s->n[k->node].hub, r) != &s->n[k->node].hub->self)
        fail_msg("seed %d: c%d runs on node %d", (int)seed, k->id, k->node);
      seen[k->id]++;
    }
    for (int id = 0; id < CT_KIDS; id++)
      if (seen[id] != 1) fail_msg("seed %d: c%d runs %d times", (int)seed, id, seen[id]);
    for (int i = 0; i < s->count; i++)
      if (s->n[i].up && s->n[i].hub && !ph_list_empty(&s->n[i].hub->moves.all))
        fail_msg("seed %d: node %d has moves that do not end", (int)seed, i);
    hs_free(s);
  }
}

/* Each child has one instance that has counted all that any of them has heard. */
static void expect_all_counted(uint64_t seed) {
  int right[CT_KIDS] = {0};
  PH_EACH(const ct_counter, k, &ct.all, list) right[k->id] += k->got[0] == ct.heard[k->id];
  for (int id = 0; id < CT_KIDS; id++)
    if (right[id] != 1) fail_msg("seed %d: c%d has lost its state", (int)seed, id);
}

/* No node dies, and none is cut off. */
static void something_harmless(hs *s) {
  int a = 1 + (int)te_below(&s->te, (uint64_t)s->count - 1);
  hs_node *n = &s->n[a];
  bool runs = n->hub && !n->hub->self.leaving;
  int others = -1;
  for (int i = 1; i < s->count; i++) others += s->n[i].hub && !s->n[i].hub->self.leaving;
  switch (te_below(&s->te, 8)) {
  case 0:
  case 1:
    if (s->count < 9) ct_add(s);
    break;
  case 2:
  case 3:
    if (runs && others > 0) hs_leave(s, a);
    break;
  case 4:
  case 5:
    ph_memnet_break(s->net, (int)te_below(&s->te, (uint64_t)a), a);
    break;
  case 6:
    if (runs) te_fail_in(&n->mem, 1 + (int)te_below(&s->te, 200));
    break;
  default:
    if (runs) hs_away(s, a, te_below(&s->te, 3000));
  }
}

/* What is on its way over a link that breaks may be lost, but nothing that a child has counted. */
static void no_state_is_lost_without_need(void **) {
  static const char *const redundancy[] = {"singularity", CT_ACTIVE_PASSIVE, CT_EACH_NODE,
                                           CT_ONE_ACTIVE};
  const char *one = getenv("SEED");
  uint64_t first = one ? strtoull(one, NULL, 0) : 1, last = one ? first : te_seeds(4 * SEEDS);
  for (uint64_t seed = first; seed <= last; seed++) {
    hs *s = ct_new(5000 + seed, seed % 8 < 4);
    hs_strategy(s, PH_REDUNDANCY, redundancy[seed % 4]);
    ct_form(s, 3);
    hs_ms(s, 3000);
    for (uint32_t i = 0, seq = 0; i < 12; i++) {
      something_harmless(s);
      for (uint64_t k = te_below(&s->te, 60); k > 0; k--) {
        if (k % 4 == 0) ct_all_send(s, 1, seq++);
        ct_some_time(s);
      }
      if (te_below(&s->te, 3) == 0) hs_ms(s, te_below(&s->te, 3000));
    }
    for (int i = 1; i < s->count; i++) te_fail_in(&s->n[i].mem, 0);
    hs_ms(s, 60000);
    expect_all_counted(seed);
    if (ct.merged) fail_msg("seed %d: one that stood by had a state", (int)seed);
    hs_free(s);
  }
}

/* A node's n-th allocation fails while children move: all of them move in the end, with their
 * state. */
static void each_allocation_may_fail(void **) {
  for (int i = 0; i < 4; i++) {
    bool tripped = true;
    for (int n = 1; tripped && n < 3000; n += 1 + n / 20) {
      hs *s = ct_world(1, 2, i % 2);
      s->hb_timeout = 2000;
      ct_all_send(s, 2, 0);
      hs_ms(s, 10);
      int third = ct_add(s);
      assert_true(hs_until(s, ct_moves, NULL, 5000));
      te *mem = &s->n[i < 2 ? 1 : third].mem;
      te_fail_in(mem, n);
      hs_ms(s, 2000);
      tripped = te_tripped(mem);
      te_fail_in(mem, 0);
      hs_ms(s, 30000);
      if (ct_on_node(third) < CT_KIDS / 6) fail_msg("i = %d, n = %d: they do not move", i, n);
      ct_expect(s, 2, 1);
      hs_free(s);
    }
  }
}

static bool one_ends(hs *s, void *arg) {
  PH_EACH(ph_move, m, &s->n[0].hub->moves.all, all)
    if (m->step == PH_AWAITS_EXIT) *(ph_move **)arg = m;
  return *(ph_move **)arg != NULL;
}

/* The old instances take seconds to exit. Meanwhile the members go on without the new place. */
static void an_instance_that_is_exiting_keeps_its_state_when_its_move_fails(void **) {
  ct.work = 90;
  hs *s = ct_world(901, 1, false);
  ph_move *m = NULL;
  hs_op op;
  ct_all_send(s, 1, 0);
  hs_ms(s, 100);
  memset(ct.free, 0, sizeof ct.free);
  s->n[0].slowness = PH_MS(20); /* the time of one turn */
  int new_place = ct_add(s);
  assert_true(hs_until(s, one_ends, &m, 10000));
  hs_away(s, new_place, 10000);
  assert_int_equal(hs_stop(s, 0, &op, CT_KIDS, 1), 0); /* an operation that waits for that node */
  hs_ms(s, 9000);
  assert_true(ph__some_sealed(s->n[0].hub));
  s->n[0].slowness = ct.work = 0;
  hs_ms(s, 30000);
  hs_op_end(&op);
  ct_expect(s, 1, 1);
  hs_free(s);
}

/* The new place was stopped in an earlier move, which was given up. It hears the state of that one
 * when it wakes, while the child ends at its old place in order to come there after all. */
static void an_earlier_move_does_not_stop_a_later_one(void **) {
  hs *s = hs_new(900);
  ph_move *m = NULL;
  hs_strategy(s, PH_MIGRATION, "cold_swap handover=true");
  hs_form(s, 1);
  hs_start_all(s, 0, 0, 10, "deaf");
  hs_add(s);
  assert_true(hs_until(s, one_ends, &m, 10000));
  ph_bytes *earlier = ph_bytes_new(m->hub->env, "\x00", 1);
  m->number--;
  ph__move_says(m, PH_MOVE_STATE, earlier);
  m->number++;
  ph_bytes_unref(m->hub->env, earlier);
  hs_ms(s, 10000);
  assert_true(hs_quiet(s, NULL));
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(hot_children_move_to_one_that_joins),
      cmocka_unit_test(cold_children_move_to_one_that_joins),
      cmocka_unit_test(hot_children_leave_with_their_state),
      cmocka_unit_test(cold_children_leave_with_their_state),
      cmocka_unit_test(a_busy_node_loses_no_state),
      cmocka_unit_test(a_leaver_has_time_for_all_states),
      cmocka_unit_test(either_place_may_die),
      cmocka_unit_test(a_child_on_its_way_runs_once_when_its_old_place_dies),
      cmocka_unit_test(children_that_are_started_anew_as_their_moves_commit_run_once),
      cmocka_unit_test(a_new_place_that_stands_still_holds_up_no_leave),
      cmocka_unit_test(a_stalled_old_place_holds_up_no_leave),
      cmocka_unit_test(children_without_a_state_leave_for_one_that_stands_still),
      cmocka_unit_test(an_instance_from_one_that_stands_still_makes_room),
      cmocka_unit_test(an_heir_that_stands_still_holds_up_no_leave),
      cmocka_unit_test(each_allocation_may_fail),
      cmocka_unit_test(random_moves),
      cmocka_unit_test(no_state_is_lost_without_need),
      cmocka_unit_test(an_instance_that_is_exiting_keeps_its_state_when_its_move_fails),
      cmocka_unit_test(an_earlier_move_does_not_stop_a_later_one),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
