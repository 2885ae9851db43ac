/* Under a quorum, the results of starts, stops and calls agree with the register. */
#include "hub/test/hubsim.h"

enum { IDS = 24, PATIENCE_MS = 30000 };

static const char *const STATIC_QUORUM = "static_quorum quorum_size=2 startup_confirm=true";
static const char *const DYNAMIC_QUORUM = "dynamic_quorum quorum_size=51";

static void count_call(void *, hs_kid *k, ph_msg *m) {
  if (m->cls == PH_C_CALL)
    ph_hub_reply(k->proc, m->ref, hs_number_msg(k->proc->sys, PH_C_REPLY, ++k->heard));
}

static hs *cluster(uint64_t seed, int nodes, const char *quorum) {
  hs *s = hs_new(seed);
  s->durable = true;
  s->hb_timeout = 2000;
  s->hooks.message = count_call;
  hs_options.check_existing = false;
  hs_strategy(s, PH_PARTITION_TOLERANCE, quorum);
  hs_form(s, nodes);
  hs_ms(s, 3000);
  return s;
}

static bool is_answered(hs *, void *call) {
  return !((hs_call *)call)->busy;
}

/* The child's count, or an error. */
static int64_t increment(hs *s, int node, int id, uint64_t ms) {
  hs_call c = {.s = s, .node = node, .id = id, .number = 1};
  hs_call_begin(&c);
  if (hs_until(s, is_answered, &c, ms)) return c.err ? c.err : (int64_t)c.result;
  hs_call_cancel(&c);
  return PH_ETIMEOUT;
}

static void of_concurrent_stops_one_succeeds(void **) {
  hs *s = cluster(1, 4, DYNAMIC_QUORUM);
  hs_start_all(s, 0, 0, IDS, "ok");
  hs_op stops[3];
  for (int node = 0; node < 3; node++) assert_int_equal(hs_stop(s, node, &stops[node], 0, IDS), 0);
  hs_crash(s, 3); /* so that all stops are sent again */
  for (int node = 0; node < 3; node++) hs_op_wait(s, &stops[node], PATIENCE_MS);
  for (int id = 0; id < IDS; id++)
    assert_int_equal((stops[0].ok[id] == 1) + (stops[1].ok[id] == 1) + (stops[2].ok[id] == 1), 1);
  for (int node = 0; node < 3; node++) hs_op_end(&stops[node]);
  hs_free(s);
}

static bool has_ended(hs *s, void *id) {
  return !ph_hub_find(s->n[0].hub, id, strlen(id));
}

static void a_repeated_stop_spares_the_next_start(void **) {
  hs *s = cluster(2, 3, STATIC_QUORUM);
  int id = 0;
  char name[16] = "c0";
  while (hs_home(s, name, strlen(name), 0) != 1) snprintf(name, sizeof name, "c%d", ++id);
  hs_start_all(s, 0, id, 1, "ok");
  hs_ms(s, 100);
  hs_op stop;
  assert_int_equal(hs_stop(s, 2, &stop, id, 1), 0);
  hs_ms(s, 0);
  hs_cut_way(s, 1, 2, true); /* the requester hears nothing of the end */
  assert_true(hs_until(s, has_ended, name, PATIENCE_MS));
  hs_start_all(s, 0, id, 1, "ok");
  assert_int_equal(increment(s, 0, id, PATIENCE_MS), 1);
  hs_crash(s, 1);
  hs_op_wait(s, &stop, PATIENCE_MS);
  hs_op_end(&stop);
  hs_restart(s, 1);
  hs_cut_way(s, 1, 2, false);
  hs_join(s, 1, 0);
  assert_int_equal(increment(s, 0, id, PATIENCE_MS), 2);
  hs_free(s);
}

static void a_start_follows_an_earlier_stop_of_its_node(void **) {
  hs *s = cluster(3, 3, STATIC_QUORUM);
  hs_start_all(s, 0, 0, IDS, "ok");
  for (int id = 0; id < IDS; id++) assert_int_equal(increment(s, 1, id, PATIENCE_MS), 1);
  hs_op stop, start;
  assert_int_equal(hs_stop(s, 1, &stop, 0, IDS), 0);
  assert_int_equal(hs_start(s, 1, &start, 0, IDS, "ok", "permanent"), 0);
  hs_op_wait(s, &start, PATIENCE_MS);
  assert_int_equal(stop.stopped, IDS);
  assert_int_equal(start.started, IDS);
  for (int id = 0; id < IDS; id++) assert_int_equal(increment(s, 2, id, PATIENCE_MS), 1);
  hs_op_end(&stop);
  hs_op_end(&start);
  hs_free(s);
}

static void a_node_that_was_paused_denies_no_new_child(void **) {
  hs *s = cluster(4, 3, DYNAMIC_QUORUM);
  hs_start_all(s, 0, IDS, 1, "ok");
  hs_ms(s, 100);
  for (int node = 0; node < 2; node++) hs_cut(s, node, 2, true);
  hs_ms(s, 1000);
  hs_pause(s, 2, true);
  hs_ms(s, 1500);
  hs_start_all(s, 0, 0, IDS, "ok");
  hs_pause(s, 2, false);
  for (int id = 0; id < IDS; id++) assert_int_equal(increment(s, 2, id, 20), PH_ETIMEOUT);
  hs_free(s);
}

/* Node 2 has accepted the first starts, and is paused before its claims are decided. Each further
 * start and stop replaces the tombstone, so the register does not show the end of the first start.
 */
static void stop_while_claimant_is_paused(uint64_t seed, const char *quorum, int further_starts) {
  hs *s = cluster(seed, 3, quorum);
  hs_op start;
  hs_start_all(s, 0, IDS, 1, "ok");
  hs_ms(s, 100);
  hs_cut_way(s, 2, 0, true);
  assert_int_equal(hs_start(s, 0, &start, 0, IDS, "ok", "permanent"), 0);
  hs_ms(s, seed % 4);
  hs_pause(s, 2, true);
  hs_op_wait(s, &start, PATIENCE_MS);
  hs_op_end(&start);
  hs_stop_all(s, 0, 0, IDS);
  for (int i = 0; i < further_starts; i++) {
    hs_start_all(s, 0, 0, IDS, "ok");
    hs_stop_all(s, 0, 0, IDS);
  }
  hs_ms(s, 200 * seed); /* up to two heartbeat timeouts */
  hs_cut_way(s, 2, 0, false);
  hs_pause(s, 2, false);
  hs_ms(s, PATIENCE_MS);
  for (int id = 0; id < IDS; id++) assert_int_equal(increment(s, 1, id, PATIENCE_MS), PH_ENOCHILD);
  hs_free(s);
}

static void a_node_that_was_paused_brings_back_no_stopped_child(void **) {
  const char *const quorums[] = {STATIC_QUORUM, DYNAMIC_QUORUM, "dynamic_quorum quorum_size=1"};
  for (size_t i = 0; i < sizeof quorums / sizeof *quorums; i++)
    for (uint64_t seed = 1; seed <= 20; seed++)
      for (int further_starts = 0; further_starts <= 1; further_starts++)
        stop_while_claimant_is_paused(seed, quorums[i], further_starts);
}

/* Two of four nodes keep a dynamic quorum if they lose the others one by one. */
static void a_side_without_a_majority_denies_no_child(void **) {
  hs *s = cluster(5, 4, "dynamic_quorum quorum_size=50");
  hs_start_all(s, 0, IDS, 1, "ok");
  hs_ms(s, 100);
  assert_int_equal(increment(s, 3, 0, PATIENCE_MS), PH_ENOCHILD);
  for (int node = 0; node < 4; node++) hs_cut(s, node / 2, 2 + node % 2, true);
  hs_ms(s, 5000);
  assert_false(ph_hub_partitioned(s->n[3].hub));
  for (int id = 0; id < IDS; id++) assert_int_equal(increment(s, 3, id, 100), PH_ETIMEOUT);
  hs_free(s);
}

/* A node that joins the minority gives it the strategy's quorum, and leases, but no vote. */
static void leases_of_a_new_member_justify_no_denial(void **) {
  hs *s = cluster(6, 3, STATIC_QUORUM);
  hs_start_all(s, 0, IDS, 1, "ok");
  hs_ms(s, 100);
  int newcomer = hs_add_alone(s);
  for (int node = 0; node < 4; node++) hs_cut(s, node / 2, 2 + node % 2, true);
  hs_join(s, newcomer, 2);
  hs_ms(s, 10000);
  assert_false(ph_hub_partitioned(s->n[2].hub));
  hs_start_all(s, 0, 0, IDS, "ok");
  for (int id = 0; id < IDS; id++) assert_int_equal(increment(s, 2, id, 100), PH_ETIMEOUT);
  hs_free(s);
}

/* The only member that the observer reaches is stalled, and so cannot say that its quorum is gone.
 */
static void an_observer_without_an_arbiter_denies_no_child(void **) {
  hs *s = cluster(7, 3, STATIC_QUORUM);
  hs_start_all(s, 0, IDS, 1, "ok");
  int observer = hs_observer(s);
  hs_ms(s, 1000);
  assert_int_equal(increment(s, observer, 0, PATIENCE_MS), PH_ENOCHILD);
  for (int node = 0; node < 4; node++) hs_cut(s, node / 2, 2 + node % 2, true);
  hs_away(s, 2, 60000);
  hs_ms(s, 10000);
  hs_start_all(s, 0, 0, IDS, "ok");
  assert_false(ph_hub_partitioned(s->n[observer].hub));
  for (int id = 0; id < IDS; id++) assert_int_equal(increment(s, observer, id, 100), PH_ETIMEOUT);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(of_concurrent_stops_one_succeeds),
      cmocka_unit_test(a_repeated_stop_spares_the_next_start),
      cmocka_unit_test(a_start_follows_an_earlier_stop_of_its_node),
      cmocka_unit_test(a_node_that_was_paused_denies_no_new_child),
      cmocka_unit_test(a_node_that_was_paused_brings_back_no_stopped_child),
      cmocka_unit_test(a_side_without_a_majority_denies_no_child),
      cmocka_unit_test(leases_of_a_new_member_justify_no_denial),
      cmocka_unit_test(an_observer_without_an_arbiter_denies_no_child),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
