/* quick: quorums */
/* skip: valgrind (too slow there) */
/* Hubs that run children only with a quorum: cut apart, paused, crashed, healed. */
#include "hub/test/sides.h"

/* ---- dynamic_quorum */

static void the_larger_side_runs_all(void **) {
  hs *s = sides_begin(1, 5, "dynamic_quorum quorum_size=51");
  for (unsigned side = 1; side < 1 << 5; side += 5) {
    unsigned larger = __builtin_popcount(side) > 2 ? side : ~side & 31;
    sides_cut(s, side, true);
    hs_ms(s, SIDES_SEEN_MS);
    sides_expect(s, larger);
    for (int i = 0; i < 5; i++) {
      if (larger >> i & 1)
        assert_false(ph_hub_partitioned(s->n[i].hub));
      else
        sides_refuse(s, i);
    }
    sides_cut(s, side, false);
    sides_rest(s, 31);
  }
  hs_free(s);
}

static void an_isolated_node_does_not_deny_a_child_that_it_has_not_heard_of(void **) {
  hs *s = sides_begin(3, 3, "dynamic_quorum quorum_size=51");
  sides_cut(s, 1, true);
  hs_ms(s, SIDES_SEEN_MS);
  hs_start_all(s, 1, SIDES_CHILDREN, 1, "ok");
  hs_call call = {.s = s, .node = 0, .id = SIDES_CHILDREN, .number = 1};
  hs_call_begin(&call);
  hs_ms(s, 1000);
  assert_true(call.busy);
  hs_call_cancel(&call);
  hs_free(s);
}

static void those_cut_off_wait_however_long(void **) {
  hs *s = sides_begin(2, 4, "dynamic_quorum quorum_size=51 threshold_time=1");
  sides_cut(s, 3, true);
  hs_ms(s, 600000);
  sides_expect(s, 0);
  sides_cut(s, 3, false);
  sides_rest(s, 15);
  sides_cut(s, 1, true);
  hs_ms(s, 60000);
  sides_expect(s, 14);
  for (int new = 4; new < 6; new ++) { /* which know nothing of the cut: 2 of 5, 3 of 6 */
    hs_join(s, hs_add_alone(s), 0);
    sides_cut(s, 1u | (15u << 4), true);
    hs_ms(s, 5000);
    sides_expect(s, 14);
    sides_refuse(s, 0);
    sides_refuse(s, new);
  }
  sides_cut(s, 1u | (15u << 4), false);
  sides_rest(s, 63);
  hs_free(s);
}

static bool first_has_company(hs *s, void *) {
  return s->n[0].hub->members.others == 1;
}

/* A newcomer is told of the lost nodes, and its link breaks before that has arrived. */
static void lost_nodes_that_are_lost_with_a_link_are_told_again(void **) {
  hs *s = sides_begin(32, 4, "dynamic_quorum quorum_size=51 threshold_time=1000");
  sides_cut(s, 1, true);
  hs_ms(s, SIDES_SEEN_MS);
  int new = hs_add_alone(s);
  sides_cut(s, 1u | 1u << new, true);
  hs_join(s, new, 0);
  assert_true(hs_until(s, first_has_company, NULL, 30000));
  ph_memnet_break(s->net, 0, new);
  hs_ms(s, 5000);
  sides_expect(s, 14);
  sides_refuse(s, new);
  hs_free(s);
}

static void nodes_may_go_one_after_the_other(void **) {
  hs *s = sides_begin(3, 5, "dynamic_quorum quorum_size=60 threshold_time=20");
  for (int i = 0; i < 3; i++) { /* of 5, 4, 3 */
    if (i % 2)
      hs_leave(s, i);
    else
      hs_crash(s, i);
    hs_ms(s, 30000);
    sides_expect(s, 31u << (i + 1) & 31);
  }
  hs_crash(s, 3);
  hs_ms(s, 60000);
  sides_expect(s, 0);
  sides_refuse(s, 4);
  hs_restart(s, 3);
  hs_join(s, 3, 4);
  sides_expect(s, 24);
  hs_free(s);
}

/* What was under way is refused, and does not run later. */
static void a_start_ends_with_the_quorum(void **) {
  hs *s = sides_begin(4, 3, "dynamic_quorum quorum_size=51");
  hs_op start, stop;
  assert_true(hs_until(s, hs_quiet, NULL, 60000)); /* so that node 0 knows the children */
  sides_cut(s, 1, true);
  assert_int_equal(hs_start(s, 0, &start, SIDES_CHILDREN, 10, "never", "permanent"), 0);
  assert_int_equal(hs_stop(s, 0, &stop, 0, 10), 0);
  hs_op_wait(s, &start, 9500); /* before its time is over */
  hs_op_wait(s, &stop, 9500);
  for (int i = 0; i < 10; i++) {
    assert_int_equal(start.err[i], PH_EPARTITIONED);
    if (stop.ok[i] != 1) assert_int_equal(stop.err[i], PH_EPARTITIONED);
  }
  sides_cut(s, 1, false);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  for (int i = 0; i < 10; i++) {
    assert_int_equal(s->runs[SIDES_CHILDREN + i], 0);
    if (stop.ok[i] == 1) assert_int_equal(s->runs[i], 0);
  }
  hs_op_end(&start);
  hs_op_end(&stop);
  hs_free(s);
}

static void a_short_loss_loses_no_child(void **) {
  hs *s = sides_begin(5, 3, "dynamic_quorum quorum_size=80");
  for (int ms = 5000; ms < 13000; ms += 500) {
    sides_cut(s, 1u << ms / 500 % 3, true);
    hs_ms(s, (uint64_t)ms);
    for (int i = 0; i < 3; i++) sides_cut(s, 1u << i, false);
    sides_rest(s, 7);
  }
  hs_free(s);
}

static void all_leave_while_partitioned(void **) {
  hs *s = sides_begin(6, 3, "dynamic_quorum quorum_size=80");
  hs_crash(s, 0);
  hs_ms(s, SIDES_SEEN_MS);
  sides_expect(s, 0);
  hs_leave(s, 1);
  hs_ms(s, 1000);
  assert_true(s->n[1].stopped);
  hs_leave(s, 2);
  hs_ms(s, 1000);
  assert_true(s->n[2].stopped);
  hs_free(s);
}

/* ---- static_quorum */

static hs *begin_static(uint64_t seed, int nodes, const char *strategy) {
  hs *s = sides_begin(seed, nodes, strategy);
  hs_ms(s, 5000); /* until there are leases */
  s->hooks.ctx = s;
  s->hooks.message = sides_is_latest;
  hs_mark(s);
  return s;
}

static void no_child_runs_on_both_sides(void **) {
  for (uint64_t seed = 10; seed < 20; seed++) {
    hs *s = begin_static(seed, 5, "static_quorum quorum_size=3 startup_confirm=true");
    for (unsigned side = 1 + (unsigned)seed % 5; side < 31; side += 7) {
      unsigned larger = __builtin_popcount(side) > 2 ? side : ~side & 31;
      uint64_t at = ph_memnet_now(s->net);
      sides_cut(s, side, true);
      for (int i = 0; i < 5; i++) { /* each says that itself, before the others begin */
        if (larger >> i & 1) continue;
        while (!ph_hub_partitioned(s->n[i].hub)) hs_ms(s, 10);
        sides_refuse(s, i);
      }
      uint64_t lapsed = ph_memnet_now(s->net);
      assert_true(lapsed - at < PH_MS(s->hb_timeout));
      sides_expect(s, larger);
      assert_true(ph_memnet_now(s->net) - lapsed < PH_MS(s->hb_timeout + 2000));
      sides_once_at_most(s);
      sides_cut(s, side, false);
      sides_rest(s, 31);
      sides_once_at_most(s);
    }
    hs_free(s);
  }
}

/* To the others it has ended at once, while it goes on and has noticed nothing. */
static void one_that_seems_dead_is_waited_for(void **) {
  for (int i = 0; i < 3; i++) {
    hs *s = begin_static(20 + (uint64_t)i, 3, "static_quorum quorum_size=2");
    unsigned others = 7u & ~(1u << i);
    hs_op o;
    for (int k = 0; k < 3; k++)
      if (k != i) ph_memnet_reject(s->net, k, i);
    hs_ms(s, 1000);
    int k = (i + 1) % 3;
    assert_int_equal(ph_node_hub_next(&s->n[k].node, NULL)->members.others, 1); /* it has gone */
    assert_int_equal(hs_start(s, k, &o, SIDES_CHILDREN, 10, "ok", "permanent"), 0);
    sides_expect(s, others);
    sides_once_at_most(s);
    hs_op_wait(s, &o, 1000);
    assert_int_equal(o.started, 10);
    hs_op_end(&o);
    for (k = 0; k < 3; k++) hs_cut(s, i, k, false);
    sides_rest(s, 7);
    sides_once_at_most(s);
    hs_free(s);
  }
}

static void cast_number(hs *s, int node, int id, uint8_t number) {
  hs_node *n = &s->n[node];
  ph_pid pid;
  char text[16];
  ph_msg *m = ph_msg_bytes(&n->node.sys, PH_C_CAST, &number, 1);
  size_t len = (size_t)snprintf(text, sizeof text, "c%d", id);
  int err = ph_hub_where(n->hub, text, len, &pid);
  assert_true(err == 0 || err == PH_EAGAIN);
  assert_int_equal(ph_hub_cast(n->hub, text, len, pid, m, true), 0);
}

static void cast(hs *s, int node, int id) {
  cast_number(s, node, id, 1);
}

/* Its children have messages when it wakes: `is_latest` looks at who handles them. */
static void one_that_was_stopped_runs_nothing(void **) {
  for (uint64_t ms = 1000; ms < 30000; ms += 1500) {
    hs *s = begin_static(ms, 3, "static_quorum quorum_size=2");
    int i = (int)(ms / 1500 % 3);
    for (int id = 0; id < SIDES_CHILDREN; id++) cast(s, i, id);
    hs_pause(s, i, true);
    for (int id = 0; id < SIDES_CHILDREN; id++) cast(s, (i + 1) % 3, id);
    hs_ms(s, ms);
    hs_pause(s, i, false);
    sides_rest(s, 7);
    hs_free(s);
  }
}

/* Those that are being stopped end at once, for other nodes may run them. */
static void the_time_to_end_is_over_with_the_quorum(void **) {
  hs *s = hs_new(7);
  hs_op o;
  s->hb_timeout = 2000; /* deaf ones have 5 s */
  hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=2");
  for (int i = 0; i < 2; i++) hs_add(s);
  assert_true(hs_until(s, sides_all_may_run, NULL, 60000));
  hs_start_all(s, 0, 0, 10, "deaf");
  assert_int_equal(hs_stop(s, 0, &o, 0, 10), 0);
  hs_ms(s, 100);
  sides_cut(s, 1, true);
  for (int ms = 0; !ph_hub_partitioned(s->n[0].hub) && ms < 4000; ms += 10) hs_ms(s, 10);
  assert_true(ph_hub_partitioned(s->n[0].hub));
  hs_ms(s, 10);
  for (int id = 0; id < 10; id++) assert_int_equal(s->live[0][id], 0);
  hs_op_end(&o);
  hs_free(s);
}

static bool one_is_partitioned(hs *s, void *arg) {
  return ph_hub_partitioned(s->n[*(int *)arg].hub);
}

typedef struct heard {
  uint8_t last[SIDES_CHILDREN]; /* numbers of the last messages */
  int second;                   /* how many have heard the second one */
} heard;

static void in_order(void *ctx, hs_kid *k, ph_msg *m) {
  heard *x = ctx;
  assert_true(m->data[0] >= x->last[k->id]);
  x->second += m->data[0] == 2 && x->last[k->id] < 2;
  x->last[k->id] = m->data[0];
}

/* A child has ended, and waits to be restarted, with messages that it has not read. Then its node
 * loses the quorum, and another node runs the child. */
static void messages_keep_their_order_without_a_quorum(void **) {
  hs *s = begin_static(8, 3, "static_quorum quorum_size=3");
  heard x = {0};
  int first = 0;
  s->hooks.ctx = &x;
  s->hooks.message = in_order;
  for (int i = 0; i < 4; i++) { /* it is restarted at once three times */
    hs_ms(s, 100);
    if (i == 3) hs_crash(s, 2);
    for (int id = 0; id < SIDES_CHILDREN; id++) hs_kill_child(s, id, "x");
    for (int id = 0; id < SIDES_CHILDREN; id++) cast_number(s, 0, id, 1);
  }
  assert_true(hs_until(s, one_is_partitioned, &first, 1000));
  for (int id = 0; id < SIDES_CHILDREN; id++) cast_number(s, 0, id, 2);
  s->n[1].slowness = PH_MS(20); /* what the second node sends comes later */
  for (int i = 0; i < 3; i++) hs_add(s);
  sides_rest(s, 59);
  assert_int_equal(x.second, SIDES_CHILDREN);
  hs_free(s);
}

/* Heartbeats go on without the upper machine, and so do leases. */
static void a_busy_node_costs_no_quorum(void **) {
  hs *s = begin_static(5, 2, "static_quorum quorum_size=2");
  uint64_t kids = s->kids;
  for (int i = 0; i < 4; i++) {
    hs_away(s, i % 2, 20000);
    for (int k = 0; k < 250; k++) {
      hs_ms(s, 100);
      assert_false(ph_hub_partitioned(s->n[0].hub));
      assert_false(ph_hub_partitioned(s->n[1].hub));
    }
  }
  assert_int_equal(s->kids, kids); /* none has begun anew */
  sides_rest(s, 3);
  hs_free(s);
}

static void refuse(hs *s, int node, uint64_t ms) { /* to the others it has ended, for a moment */
  for (int k = 0; k < s->count; k++)
    if (k != node) ph_memnet_reject(s->net, k, node);
  hs_ms(s, ms);
  sides_cut(s, 1u << node, false);
}

/* A child that is a program runs on while its node is stopped or busy, until the hub's deadline. */
static void runs_once(hs *s, int id) {
  int runs = 0;
  for (int i = 0; i < s->count; i++)
    runs += s->live[i][id] && s->n[i].until > ph_memnet_now(s->net);
  assert_true(runs <= 1);
}

static void begins_alone(void *ctx, hs_kid *k, const ph_bytes *ended) {
  if (!ended) runs_once(ctx, k->id);
}

enum { IS_BUSY, IS_STOPPED, SEEMS_DEAD, TROUBLES }; /* the last one is busy as well */

static void trouble(hs *s, int node, int what, uint64_t ms) {
  /* the least that is left of a lease, and stall_timeout */
  uint64_t lasts = what == IS_BUSY ? 60000 : what == IS_STOPPED ? 2900 : 0;
  hs_ms(s, 20000); /* until all have votes, and leases */
  what == IS_STOPPED ? hs_pause(s, node, true) : hs_away(s, node, ms);
  if (what == SEEMS_DEAD) refuse(s, node, 500);
  for (uint64_t k = 0; k < ms; k += 100) {
    hs_ms(s, 100);
    if (k < lasts) assert_true(s->n[node].until > ph_memnet_now(s->net));
    for (int id = 0; id < SIDES_CHILDREN; id++) runs_once(s, id);
  }
  if (what == IS_STOPPED) hs_pause(s, node, false);
  sides_rest(s, 7);
}

static void programs_end_before_others_begin(void **) {
  static const char *const strategies[] = {"static_quorum quorum_size=2 startup_confirm=true",
                                           "majority_quorum initial_cluster_size=3"};
  for (uint64_t ms = 1000; ms < 100000; ms += 4500) {
    hs *s = hs_new(ms);
    int i = (int)(ms / 4500 % 3);
    hs_strategy(s, PH_MIGRATION, "cold_swap");
    hs_strategy(s, PH_PARTITION_TOLERANCE, strategies[i % 2]);
    while (s->count < 3) hs_add(s);
    assert_true(hs_until(s, sides_all_may_run, NULL, 60000));
    hs_start_all(s, 0, 0, SIDES_CHILDREN, "ok");
    s->hooks = (hs_hooks){.ctx = s, .kid = begins_alone};
    for (int what = 0; what < TROUBLES; what++) trouble(s, i, what, ms);
    hs_free(s);
  }
}

/* Its Lua is busy meanwhile: others have its children when it has time for their messages. */
static void a_busy_node_that_seemed_dead_runs_nothing(void **) {
  for (int i = 0; i < 6; i++) {
    hs *s = begin_static(90 + (uint64_t)i, 3, "static_quorum quorum_size=2");
    int node = i % 3;
    uint64_t busy = 60000 + 1100 * (uint64_t)i;
    for (int id = 0; id < SIDES_CHILDREN; id++)
      if (s->live[node][id]) cast(s, node, id);
    if (i % 2) { /* for longer than stall_timeout, and again */
      hs_away(s, node, busy);
      hs_ms(s, busy + 1);
      for (int id = 0; id < SIDES_CHILDREN; id++)
        if (s->live[node][id]) cast(s, node, id);
    }
    hs_away(s, node, 30000);
    if (i % 2 == 0) refuse(s, node, 500);
    hs_ms(s, 40000);
    sides_rest(s, 7);
    hs_free(s);
  }
}

/* One that is not busy goes on, for the others hear at once that it is there. */
static void a_node_that_seemed_dead_keeps_its_children(void **) {
  for (int i = 0; i < 3; i++) {
    hs *s = begin_static(100 + (uint64_t)i, 3, "static_quorum quorum_size=2");
    uint64_t kids = s->kids;
    refuse(s, i, 500);
    hs_ms(s, 20000);
    assert_int_equal(s->kids, kids);
    sides_rest(s, 7);
    hs_free(s);
  }
}

/* It comes back with its leases, but not into the view, for one of the others is busy. */
static void one_that_seems_dead_twice_is_waited_for(void **) {
  for (uint64_t ms = 4000; ms < 6000; ms += 500) {
    hs *s = hs_new(1);
    hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=4 startup_confirm=true");
    while (s->count < 7) hs_add(s);
    hs_ms(s, 20000);
    hs_start_all(s, 0, 0, SIDES_CHILDREN, "ok");
    hs_ms(s, 20000);
    hs_mark(s);
    hs_away(s, 3, 6000);
    refuse(s, 6, 300);
    hs_ms(s, ms);
    refuse(s, 6, 20000);
    sides_once_at_most(s);
    hs_free(s);
  }
}

static bool has_been_greeted(hs *s, void *arg) {
  return s->n[0].hub->members.hellos > s->n[0].hub->members.others && s->n[*(int *)arg].up;
}

/* It is restarted every few seconds, and is never in the view. */
static void one_that_always_crashes_as_it_joins_stops_no_starts(void **) {
  hs *s = begin_static(110, 3, "static_quorum quorum_size=2");
  int new = hs_add_bare(s), id = SIDES_CHILDREN;
  hs_crash(s, new);
  for (int i = 0; i < 4; i++, id++) {
    hs_restart(s, new);
    hs_join(s, new, 0);
    assert_true(hs_until(s, has_been_greeted, &new, 5000));
    hs_away(s, new, 60000);
    hs_ms(s, 3000);
    hs_crash(s, new);
    hs_ms(s, 100);
    hs_start_all(s, 0, id, 1, "ok");
  }
  hs_free(s);
}

/* Each node leaves as soon as the one before it is back. Its children go on until others may start
 * them. */
static void a_rolling_restart_costs_no_quorum(void **) {
  static const char *const strategies[] = {"static_quorum quorum_size=2 startup_confirm=true",
                                           "majority_quorum initial_cluster_size=3"};
  for (int k = 0; k < 2; k++) {
    hs *s = begin_static(7, 3, strategies[k]);
    for (int i = 0; i < 3; i++) {
      int next = (i + 1) % 3;
      uint64_t partitions = s->n[next].hub->self.partitions;
      sides_leave(s, i);
      hs_restart(s, i);
      hs_join(s, i, next);
      assert_true(hs_until(s, hs_formed, NULL, 5000));
      assert_int_equal(s->n[next].hub->self.partitions, partitions);
      hs_ms(s, 500);
      assert_int_equal(sides_running(s), SIDES_CHILDREN);
    }
    sides_rest(s, 7);
    hs_free(s);
  }
}

static void count_killed(void *ctx, hs_kid *, const ph_bytes *ended) {
  *(int *)ctx += ended && memmem(ended->data, ended->len, "kill", 4);
}

/* A node has just crashed, so nobody may start its children before the time for the leave is over.
 */
static void a_leaver_without_time_kills_no_children(void **) {
  int killed = 0;
  hs *s = hs_new(77);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "majority_quorum");
  s->config.shutdown_timeout = 3000;
  while (s->count < 5) hs_add(s);
  assert_true(hs_until(s, sides_all_may_run, NULL, 30000));
  hs_start_all(s, 0, 0, SIDES_CHILDREN, "ok");
  hs_ms(s, 30000);
  hs_crash(s, 4);
  s->hooks = (hs_hooks){.ctx = &killed, .kid = count_killed};
  sides_leave(s, 0);
  assert_int_equal(killed, 0);
  s->hooks = (hs_hooks){0};
  sides_expect(s, 14);
  hs_free(s);
}

static bool many_move(hs *s, void *children) {
  return s->n[0].hub->moves.count >= (size_t) * (int *)children / 15;
}

/* They are about to go to a new node when another one crashes. Nobody may start them elsewhere as
 * long as that one may have leases. */
static void children_stop_only_once_others_may_start_them(void **) {
  int many = (int)te_size(3000, 15000);
  hs *s = hs_new(9);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=2");
  while (s->count < 3) hs_add(s);
  assert_true(hs_until(s, sides_all_may_run, NULL, 60000));
  hs_start_all(s, 0, 0, many, "ok");
  hs_ms(s, 20000);
  int here = hs_live_on(s, 0, many);
  hs_add(s);
  assert_true(hs_until(s, many_move, &many, 20000));
  hs_crash(s, 1);
  for (int i = 0; i < 50; i++) {
    hs_ms(s, 100);
    assert_int_equal(hs_live_on(s, 0, many), here);
  }
  hs_rest(s, many);
  assert_true(hs_live_on(s, 3, many) > many / 4);
  hs_free(s);
}

/* The new node has children of the old one as soon as that one leaves. */
static void a_node_that_replaces_another_keeps_its_quorum(void **) {
  hs *s = begin_static(8, 3, "static_quorum quorum_size=2");
  for (int i = 0; i < 3; i++) {
    int new = hs_add_alone(s);
    hs_join(s, new, new - 1);
    assert_true(hs_until(s, hs_quiet, NULL, 5000));
    uint64_t partitions = s->n[new].hub->self.partitions;
    sides_leave(s, i);
    hs_ms(s, 3000);
    assert_int_equal(s->n[new].hub->self.partitions, partitions);
  }
  hs_free(s);
}

/* A node is lost so many ms after the last one has joined, while leases from that one have yet to
 * come. Enough nodes are left: what runs on them goes on, and they take over what the lost one had.
 */
static void lose(hs *s, int lost, bool leaves) {
  uint64_t partitions[8] = {0};
  int ends = hs_live_on(s, lost, SIDES_CHILDREN);
  uint64_t kids = s->kids;
  for (int i = 0; i < s->count; i++) partitions[i] = s->n[i].hub->self.partitions;
  if (leaves)
    sides_leave(s, lost);
  else
    hs_crash(s, lost);
  hs_ms(s, 20000);
  sides_expect(s, ((1u << s->count) - 1) & ~(1u << lost));
  for (int i = 0; i < s->count; i++)
    if (i != lost) assert_int_equal(s->n[i].hub->self.partitions, partitions[i]);
  assert_int_equal(s->kids, kids + (uint64_t)ends);
}

static void a_loss_right_after_a_join_stops_nothing(void **) {
  for (uint64_t ms = 0; ms <= 2000; ms += 100) {
    bool leaves = ms / 100 % 2;
    hs *s = sides_begin(100 + ms, 5, "static_quorum quorum_size=3");
    hs_ms(s, ms);
    lose(s, 4, leaves);
    hs_free(s);
    s = hs_new(100 + ms);
    for (int i = 0; i < 2; i++) { /* the second one's options apply when the first has gone */
      hs_strategy(s, PH_PARTITION_TOLERANCE,
                  i ? "static_quorum quorum_size=2 startup_confirm=true"
                    : "static_quorum quorum_size=2");
      hs_add(s);
    }
    assert_true(hs_until(s, sides_all_may_run, NULL, 60000));
    hs_start_all(s, 0, 0, SIDES_CHILDREN, "ok");
    hs_ms(s, 20000);
    hs_add(s);
    assert_true(hs_until(s, hs_quiet, NULL, 5000));
    hs_ms(s, ms);
    lose(s, 0, leaves);
    hs_free(s);
  }
}

static void without_startup_confirm_one_node_begins(void **) {
  hs *s = begin_static(6, 1, "static_quorum quorum_size=2");
  sides_expect(s, 1);
  hs_join(s, hs_add_alone(s), 0);
  sides_rest(s, 3);
  hs_crash(s, 0);
  hs_ms(s, 1000);
  sides_refuse(s, 1);
  sides_expect(s, 0);
  hs_free(s);
  s = hs_new(7);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=2 startup_confirm=true");
  hs_add(s);
  sides_refuse(s, 0);
  hs_propose(s, 0, 0, SIDES_CHILDREN, "ok", "permanent");
  hs_ms(s, 60000);
  sides_expect(s, 0);
  hs_add(s);
  sides_expect(s, 3);
  hs_free(s);
}

/* ---- From one strategy to another */

/* Only the last node with the old strategies gives its children away. */
static void a_rolling_restart_brings_a_quorum(void **) {
  static const char *const strategies[] = {"majority_quorum", "static_quorum quorum_size=2",
                                           "dynamic_quorum quorum_size=51"};
  for (uint64_t seed = 0; seed < 12; seed++) {
    hs *s = sides_begin(70 + seed, 3, "divergence");
    hs_strategy(s, PH_PARTITION_TOLERANCE, strategies[seed % 3]);
    for (int k = 0; k < 3; k++) {
      int i = (k + (int)seed) % 3;
      uint64_t ends = 0, kids = s->kids;
      for (int id = 0; id < SIDES_CHILDREN; id++) ends += s->live[i][id];
      hs_leave(s, i);
      assert_true(hs_until(s, sides_has_stopped, &i, 12000));
      hs_ms(s, 20000);
      sides_expect(s, 7u & ~(1u << i));
      assert_int_equal(s->kids, kids + ends);
      hs_hub(s, i);
      sides_rest(s, 7);
    }
    hs_free(s);
  }
}

/* Each hub has run alone for a moment, with a list of votes and leases of its own. All go by the
 * quorum when the last node with the old strategy leaves, so many ms after the one before it is
 * back. */
static void changes_to(const char *strategy, uint64_t ms) {
  hs *s = sides_begin(35, 3, "divergence");
  hs_strategy(s, PH_PARTITION_TOLERANCE, strategy);
  for (int i = 0; i < 3; i++) {
    uint64_t ends = 0, kids = s->kids;
    for (int id = 0; id < SIDES_CHILDREN; id++) ends += s->live[i][id];
    sides_leave(s, i);
    hs_ms(s, 20000);
    assert_int_equal(s->kids, kids + ends);
    if (i == 2) break;
    hs_restart(s, i);
    hs_ms(s, 1000);
    hs_join(s, i, 2);
    assert_true(hs_until(s, hs_quiet, NULL, 60000));
    hs_ms(s, ms);
  }
  hs_free(s);
}

static void a_change_to_a_quorum_stops_nothing(void **) {
  changes_to("majority_quorum", 20000);
  changes_to("static_quorum quorum_size=2 startup_confirm=true", 0);
}

/* The others have been restarted with a strategy that it lacks, one right after the other. So only
 * it has a vote, and has to give them theirs, if they go on by votes. */
static void leaves_last(const char *next) {
  int last = 2;
  hs *s = sides_begin(36, 3, "majority_quorum forget_leavers=true");
  hs_ms(s, 20000);
  hs_mirror(s, true);
  hs_strategy(s, PH_PARTITION_TOLERANCE, next);
  for (int i = 0; i < last; i++) {
    sides_leave(s, i);
    hs_restart(s, i);
    hs_join(s, i, last);
    assert_true(hs_until(s, hs_formed, NULL, 30000));
  }
  uint64_t kids = s->kids, ends = (uint64_t)hs_live_on(s, last, SIDES_CHILDREN);
  sides_leave(s, last);
  hs_ms(s, 20000);
  sides_expect(s, 3);
  assert_int_equal(s->kids, kids + ends);
  hs_free(s);
}

static void one_that_lacks_a_strategy_leaves_a_quorum_behind(void **) {
  leaves_last("majority_quorum forget_leavers=true");
  leaves_last("divergence");
}

/* One that was cut off has no quorum. Another one joins it there that would have begun alone. */
static void the_options_of_the_cluster_begin_nothing_alone(void **) {
  hs *s = begin_static(37, 5, "static_quorum quorum_size=3 startup_confirm=true");
  hs_ms(s, 10000);
  sides_cut(s, 3, true);
  hs_ms(s, 30000);
  sides_expect(s, 28);
  hs_crash(s, 1);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=3");
  hs_restart(s, 1);
  hs_join(s, 1, 0);
  hs_ms(s, 30000);
  sides_expect(s, 28);
  hs_free(s);
}

/* The options of the node that has run longest apply. Without it the others go by theirs. */
static void other_options_forget_no_loss(void **) {
  static const char *const pairs[][2] = {
      {"dynamic_quorum quorum_size=51", "dynamic_quorum quorum_size=60"},
      {"static_quorum quorum_size=3", "static_quorum quorum_size=4"},
      {"majority_quorum", "majority_quorum forget_leavers=true"},
  };
  for (int i = 0; i < 3; i++) {
    hs *s = hs_new(40 + (uint64_t)i);
    hs_strategy(s, PH_PARTITION_TOLERANCE, pairs[i][0]);
    hs_add(s);
    hs_strategy(s, PH_PARTITION_TOLERANCE, pairs[i][1]);
    while (s->count < 5) hs_add(s);
    assert_true(hs_until(s, sides_all_may_run, NULL, 60000));
    hs_start_all(s, 4, 0, SIDES_CHILDREN, "ok");
    hs_ms(s, 30000); /* until all have votes, and leases */
    hs_mark(s);
    sides_cut(s, 6, true);
    hs_ms(s, SIDES_SEEN_MS);
    sides_expect(s, 25);
    sides_cut(s, 7, true);
    hs_ms(s, SIDES_SEEN_MS);
    for (int k = 3; k < 5; k++) sides_refuse(s, k);
    if (i > 0) sides_once_at_most(s);
    sides_cut(s, 7, false);
    sides_cut(s, 6, false);
    sides_rest(s, 31);
    hs_free(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_larger_side_runs_all),
      cmocka_unit_test(an_isolated_node_does_not_deny_a_child_that_it_has_not_heard_of),
      cmocka_unit_test(those_cut_off_wait_however_long),
      cmocka_unit_test(lost_nodes_that_are_lost_with_a_link_are_told_again),
      cmocka_unit_test(nodes_may_go_one_after_the_other),
      cmocka_unit_test(a_start_ends_with_the_quorum),
      cmocka_unit_test(a_short_loss_loses_no_child),
      cmocka_unit_test(all_leave_while_partitioned),
      cmocka_unit_test(no_child_runs_on_both_sides),
      cmocka_unit_test(one_that_seems_dead_is_waited_for),
      cmocka_unit_test(one_that_was_stopped_runs_nothing),
      cmocka_unit_test(the_time_to_end_is_over_with_the_quorum),
      cmocka_unit_test(messages_keep_their_order_without_a_quorum),
      cmocka_unit_test(a_busy_node_costs_no_quorum),
      cmocka_unit_test(programs_end_before_others_begin),
      cmocka_unit_test(a_busy_node_that_seemed_dead_runs_nothing),
      cmocka_unit_test(a_node_that_seemed_dead_keeps_its_children),
      cmocka_unit_test(one_that_seems_dead_twice_is_waited_for),
      cmocka_unit_test(one_that_always_crashes_as_it_joins_stops_no_starts),
      cmocka_unit_test(a_rolling_restart_costs_no_quorum),
      cmocka_unit_test(a_leaver_without_time_kills_no_children),
      cmocka_unit_test(children_stop_only_once_others_may_start_them),
      cmocka_unit_test(a_node_that_replaces_another_keeps_its_quorum),
      cmocka_unit_test(a_loss_right_after_a_join_stops_nothing),
      cmocka_unit_test(without_startup_confirm_one_node_begins),
      cmocka_unit_test(a_rolling_restart_brings_a_quorum),
      cmocka_unit_test(a_change_to_a_quorum_stops_nothing),
      cmocka_unit_test(one_that_lacks_a_strategy_leaves_a_quorum_behind),
      cmocka_unit_test(the_options_of_the_cluster_begin_nothing_alone),
      cmocka_unit_test(other_options_forget_no_loss),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
