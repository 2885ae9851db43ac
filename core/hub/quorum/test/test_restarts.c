/* A restarted node has forgotten the leases that it granted. These tests check when the cluster
 * waits for those leases to expire, and when it need not, also while `leases = false` comes or
 * goes. */
#include "hub/test/sides.h"

enum { SETTLE_MS = 20000 }; /* until all nodes have votes and leases, and no node waits */

typedef enum strategy { STATIC, MAJORITY, STRATEGIES } strategy;

static const char *describe(strategy which, int nodes) {
  static char text[64];
  if (which == STATIC)
    snprintf(text, sizeof text, "static_quorum quorum_size=%d startup_confirm=true", nodes / 2 + 1);
  else
    snprintf(text, sizeof text, "majority_quorum initial_cluster_size=%d", nodes);
  return text;
}

static hs *begin_cluster(uint64_t seed, int nodes, strategy which) {
  hs *s = sides_begin(seed, nodes, describe(which, nodes));
  hs_ms(s, SETTLE_MS);
  hs_mark(s);
  return s;
}

/* Starts new children through this node, in much less simulated time than a lease lasts. */
static void start_promptly(hs *s, int node, int *next_id) {
  enum { COUNT = 10 };
  hs_op op;
  assert_int_equal(hs_start(s, node, &op, *next_id, COUNT, "ok", "permanent"), 0);
  hs_op_wait(s, &op, SETTLE_MS);
  assert_int_equal(op.started, COUNT);
  assert_in_range(op.t[1] - op.t[0], 0, PH_MS(s->hb_timeout) / 4);
  hs_op_end(&op);
  *next_id += COUNT;
}

static void restart_one_by_one(hs *s) {
  int next_id = SIDES_CHILDREN;
  for (int i = 0; i < s->count; i++) {
    int other = (i + 1) % s->count;
    hs_leave(s, i);
    start_promptly(s, other, &next_id);
    assert_true(hs_until(s, sides_has_stopped, &i, SETTLE_MS));
    while (!hs_depart(s, i)) hs_ms(s, 10);
    start_promptly(s, other, &next_id);
    hs_restart(s, i);
    hs_join(s, i, other);
    assert_true(hs_until(s, hs_formed, NULL, SETTLE_MS));
  }
  hs_rest(s, next_id);
}

static void new_children_start_during_a_rolling_restart(void **) {
  for (strategy which = 0; which < STRATEGIES; which++)
    for (int nodes = 3; nodes <= 5; nodes++) {
      hs *s = begin_cluster((uint64_t)nodes, nodes, which);
      restart_one_by_one(s);
      sides_once_at_most(s);
      hs_free(s);
    }
}

/* While the cluster waits for the leases of the crashed node 4, node 0 comes back and node 1
 * leaves. The others then depend on the time that node 0 announces, which changes within one view.
 */
static void a_restart_does_not_prolong_the_wait_after_a_crash(void **) {
  for (strategy which = 0; which < STRATEGIES; which++)
    for (uint64_t down_ms = 1000; down_ms <= 4000; down_ms += 1000) {
      hs *s = begin_cluster(down_ms, 5, which);
      sides_leave(s, 0);
      uint64_t crashed = ph_memnet_now(s->net);
      hs_op op;
      hs_crash(s, 4);
      hs_ms(s, down_ms);
      hs_restart(s, 0);
      hs_join(s, 0, 2);
      assert_true(hs_until(s, hs_formed, NULL, SETTLE_MS));
      hs_leave(s, 1);
      assert_int_equal(hs_start(s, 2, &op, SIDES_CHILDREN, 10, "ok", "permanent"), 0);
      hs_op_wait(s, &op, SETTLE_MS);
      assert_int_equal(op.started, 10);
      assert_in_range(op.t[1] - crashed, 0, PH_MS(s->hb_timeout));
      hs_op_end(&op);
      sides_once_at_most(s);
      hs_free(s);
    }
}

/* Node 0 runs children with leases from nodes 1 to `grantors`, and the rest are partitioned. The
 * grantors then restart on the other side of the partition, where no node knows of these leases. */
static void restart_grantors_across_a_partition(hs *s, int grantors, int slow) {
  unsigned majority = (2u << grantors) - 1, all = (1u << s->count) - 1;
  sides_cut(s, majority, true);
  hs_ms(s, SETTLE_MS);
  sides_expect(s, majority);
  sides_cut(s, majority, false);
  sides_cut(s, 1, true);
  for (int i = 1; i <= grantors; i++) hs_crash(s, i);
  for (int i = 1; i <= grantors; i++) {
    hs_restart(s, i);
    hs_join(s, i, s->count - 1);
  }
  s->n[slow].slowness = PH_MS(20);
  hs_ms(s, SETTLE_MS);
  sides_expect(s, all & ~1u);
}

static void a_forgotten_lease_is_waited_for(void **) {
  for (strategy which = 0; which < STRATEGIES; which++) {
    hs *s = begin_cluster(10, 3, which);
    restart_grantors_across_a_partition(s, 1, 2);
    sides_once_at_most(s);
    hs_free(s);
  }
}

/* Each restarted node sees a quorum of other members, but one of those has just restarted, too. */
static void nodes_that_restart_together_do_not_end_each_others_wait(void **) {
  for (strategy which = 0; which < STRATEGIES; which++)
    for (int slow = 1; slow < 5; slow++) { /* this node announces its views late */
      hs *s = begin_cluster(11, 5, which);
      restart_grantors_across_a_partition(s, 2, slow);
      sides_once_at_most(s);
      hs_free(s);
    }
}

/* Node 0 has ended its wait early. Node 1 then seems dead to the others, and keeps running. */
static void a_member_lost_just_after_a_restart_is_waited_for(void **) {
  for (strategy which = 0; which < STRATEGIES; which++)
    for (uint64_t ms = 0; ms < 3000; ms = 4 * ms + 10) {
      hs *s = begin_cluster(ms, 3, which);
      sides_leave(s, 0);
      hs_restart(s, 0);
      hs_join(s, 0, 2);
      assert_true(hs_until(s, hs_formed, NULL, SETTLE_MS));
      hs_ms(s, ms);
      ph_memnet_reject(s->net, 0, 1);
      ph_memnet_reject(s->net, 2, 1);
      hs_ms(s, SETTLE_MS);
      sides_expect(s, 5);
      sides_once_at_most(s);
      hs_free(s);
    }
}

/* ---- leases = false */

/* Three nodes with storages. Those of `waivers`, a bit each, waive leases. */
static hs *form_with_waivers(strategy which, unsigned waivers) {
  hs *s = hs_new(waivers);
  hs_strategy(s, PH_PARTITION_TOLERANCE, describe(which, 3));
  s->disks = s->always = true;
  for (int i = 0; i < 3; i++) {
    s->config.waives_leases = waivers >> i & 1;
    hs_add(s);
  }
  assert_true(hs_until(s, sides_all_may_run, NULL, SETTLE_MS));
  return s;
}

static hs *begin_with_waivers(strategy which, unsigned waivers) {
  hs *s = form_with_waivers(which, waivers);
  hs_ms(s, SETTLE_MS);
  hs_start_all(s, 0, 0, SIDES_CHILDREN, "ok");
  hs_mark(s);
  return s;
}

static uint64_t failover_ms(hs *s, int node, unsigned survivors) {
  uint64_t crashed = ph_memnet_now(s->net);
  hs_crash(s, node);
  sides_expect(s, survivors);
  return (ph_memnet_now(s->net) - crashed) / PH_MS(1);
}

static void restart_as(hs *s, int node, bool waives) {
  s->config.waives_leases = waives;
  hs_restart(s, node);
  hs_join(s, node, (node + 1) % s->count);
}

static void without_leases_neither_a_first_start_nor_a_failover_waits(void **) {
  for (strategy which = 0; which < STRATEGIES; which++) {
    hs *s = form_with_waivers(which, 7);
    for (int next_id = 0; next_id < SIDES_CHILDREN;) start_promptly(s, 0, &next_id);
    assert_in_range(failover_ms(s, 0, 6), 0, s->hb_timeout / 16);
    hs_crash(s, 1);
    sides_expect(s, 0);
    sides_refuse(s, 2);
    hs_free(s);
  }
}

static void a_storage_that_has_granted_no_lease_spares_the_wait(void **) {
  for (int is_wiped = 0; is_wiped < 2; is_wiped++) {
    hs *s = begin_with_waivers(STATIC, 7);
    (void)failover_ms(s, 0, 6);
    (void)failover_ms(s, 1, 0);
    if (is_wiped) hs_disk_wipe(&s->n[1].disk);
    restart_as(s, 1, true);
    hs_ms(s, s->hb_timeout / 2);
    assert_int_equal(sides_running(s), is_wiped ? 0 : SIDES_CHILDREN);
    sides_expect(s, 6);
    hs_free(s);
  }
}

/* The lost node seems dead to the others, and keeps running. */
static void all_use_leases_while_one_member_does(void **) {
  for (strategy which = 0; which < STRATEGIES; which++)
    for (int lost = 0; lost < 2; lost++) {
      hs *s = begin_with_waivers(which, 6);
      ph_memnet_reject(s->net, !lost, lost);
      ph_memnet_reject(s->net, 2, lost);
      hs_ms(s, s->hb_timeout / 2);
      assert_true(ph__uses_leases(s->n[2].hub));
      hs_ms(s, SETTLE_MS);
      sides_expect(s, 7 & ~(1u << lost));
      sides_once_at_most(s);
      assert_int_equal(ph__uses_leases(s->n[2].hub), lost != 0);
      hs_free(s);
    }
}

static void a_rolling_restart_changes_the_option(void **) {
  for (strategy which = 0; which < STRATEGIES; which++)
    for (int waives = 0; waives < 2; waives++) {
      hs *s = begin_with_waivers(which, waives ? 0 : 7);
      s->config.waives_leases = waives;
      restart_one_by_one(s);
      sides_once_at_most(s);
      hs_ms(s, s->hb_timeout / 4);
      assert_int_equal(failover_ms(s, 0, 6) < s->hb_timeout / 2, waives);
      hs_free(s);
    }
}

/* Node 1 has recorded that it grants no lease, and then grants one to node 0. */
static void a_waiving_node_waits_for_the_leases_of_its_last_run(void **) {
  hs *s = begin_with_waivers(STATIC, 7);
  sides_leave(s, 0);
  restart_as(s, 0, false);
  sides_rest(s, 7);
  s->config.waives_leases = true;
  restart_grantors_across_a_partition(s, 1, 2);
  sides_once_at_most(s);
  hs_free(s);
}

static void no_lease_is_granted_while_the_storage_denies_it(void **) {
  hs *s = begin_with_waivers(STATIC, 7);
  sides_leave(s, 0);
  hs_crash(s, 2);
  s->n[1].disk.fails = PH_ESTORAGE;
  restart_as(s, 0, false);
  hs_ms(s, SETTLE_MS);
  sides_refuse(s, 0);
  s->n[1].disk.fails = 0;
  sides_expect(s, 3);
  hs_free(s);
}

/* The hub starts after its node has got its `join` list, as in a program. */
static void restart_joining_all(hs *s, int node) {
  hs_restart(s, node);
  hs_hub_free(s, node);
  for (int other = 0; other < s->count; other++)
    if (other != node) hs_join(s, node, other);
  hs_hub(s, node);
}

static void nodes_that_restart_behind_a_partition_run_nothing(void **) {
  static const char *const strategies[] = {"dynamic_quorum quorum_size=51", "majority_quorum"};
  for (size_t i = 0; i < sizeof strategies / sizeof *strategies; i++) {
    hs *s = sides_begin(20, 5, strategies[i]);
    hs_ms(s, 3 * SETTLE_MS);
    s->has_join_lists = true;
    sides_cut(s, 3, true);
    for (int node = 0; node < 2; node++) hs_crash(s, node);
    for (int node = 0; node < 2; node++) restart_joining_all(s, node);
    hs_ms(s, 3 * SETTLE_MS);
    for (int node = 0; node < 2; node++) sides_refuse(s, node);
    sides_expect(s, 28);
    sides_cut(s, 3, false);
    sides_rest(s, 31);
    hs_free(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(new_children_start_during_a_rolling_restart),
      cmocka_unit_test(a_restart_does_not_prolong_the_wait_after_a_crash),
      cmocka_unit_test(a_forgotten_lease_is_waited_for),
      cmocka_unit_test(nodes_that_restart_together_do_not_end_each_others_wait),
      cmocka_unit_test(a_member_lost_just_after_a_restart_is_waited_for),
      cmocka_unit_test(without_leases_neither_a_first_start_nor_a_failover_waits),
      cmocka_unit_test(a_storage_that_has_granted_no_lease_spares_the_wait),
      cmocka_unit_test(all_use_leases_while_one_member_does),
      cmocka_unit_test(a_rolling_restart_changes_the_option),
      cmocka_unit_test(a_waiving_node_waits_for_the_leases_of_its_last_run),
      cmocka_unit_test(no_lease_is_granted_while_the_storage_denies_it),
      cmocka_unit_test(nodes_that_restart_behind_a_partition_run_nothing),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
