/* Changes of the roster: no acknowledged write and no deletion is lost in one. */
#include "scenario.h"

enum { BRIEFLY_MS = 300, REPAIR_MS = 1000, PURGE_MS = 20000 };

static ph_durable *durable_at(hs *w, int node) {
  return &w->n[node].hub->durable;
}

static bool has_roster_of_three(hs *w, void *) {
  return ph__roster_size(w->n[0].hub) == 3;
}

static void await_roster_of_three(sc *s) {
  assert_true(sc_until(s, has_roster_of_three, NULL, SC_PATIENCE_MS));
}

/* Node 0 installs the roster 012, which node 2 has accepted. Before node 2 hears of that, it is
 * with the nodes 3 and 4 instead, and these three are a majority of the previous roster. */
static void a_later_proposer_completes_the_accepted_roster(void **) {
  sc *s = sc_new(5, SC_ANY_SIDE, SC_MEMORY);
  sc_found(s);
  sc_partition(s, "012|34");
  await_roster_of_three(s);
  sc_partition(s, "01|234");
  sc_ms(s, SC_SILENCE_MS);
  assert_null(sc_put(s, 3, 4, 2, SC_SILENCE_MS));
  assert_non_null(sc_put(s, 0, 1, 1, SC_PATIENCE_MS));
  sc_heal(s);
  sc_await_view(s, "01234");
  assert_int_equal(sc_get(s, 3, 4, SC_PATIENCE_MS), 1);
  sc_free(s);
}

static bool begins_to_purge(hs *w, void *) {
  return durable_at(w, 0)->purge.step != PH_PURGE_IDLE;
}

static bool has_next_roster(hs *w, void *) {
  return durable_at(w, 0)->roster.number > durable_at(w, 2)->roster.number;
}

/* A purge renumbers the roster. The nodes 3 and 4 miss that, and node 2 misses its outcome. A claim
 * that these three took now would be lost when they replace their tables. */
static void a_voter_takes_no_claim_after_its_promise(void **) {
  sc *s = sc_new(5, SC_THREE_OF_FIVE, SC_MEMORY);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  assert_true(sc_until(s, begins_to_purge, NULL, SC_PATIENCE_MS));
  sc_blackhole(s, "01|34");
  assert_true(sc_until(s, has_next_roster, NULL, BRIEFLY_MS));
  sc_blackhole(s, "01|234");
  assert_null(sc_put(s, 3, 4, 1, BRIEFLY_MS));
  sc_heal(s);
  assert_int_equal(sc_get(s, 0, 1, SC_PATIENCE_MS), 0);
  sc_free(s);
}

static void a_new_roster_has_the_claims_that_its_proposer_missed(void **) {
  sc *s = sc_new(5, SC_ANY_SIDE, SC_MEMORY);
  sc_found(s);
  sc_blackhole(s, "01|34");
  sc_handle *owner = sc_put(s, 3, 4, 1, BRIEFLY_MS);
  assert_non_null(owner);
  sc_close(owner);
  sc_partition(s, "012|34");
  await_roster_of_three(s);
  assert_int_equal(sc_get(s, 0, 1, SC_SILENCE_MS), SC_NO_ANSWER);
  sc_heal(s);
  assert_int_equal(sc_get(s, 0, 1, SC_PATIENCE_MS), 1);
  sc_free(s);
}

static bool is_in_step(hs *w, void *step) {
  return durable_at(w, 0)->round.step == *(ph_paxos_step *)step;
}

/* The round that removes node 3 begins with three living voters of four. Node 1, the replica, dies
 * before it has answered. All claims are frozen until another round has replaced that one. */
static void a_state_is_copied_again_when_half_of_the_voters_die_during_a_round(void **) {
  for (ph_paxos_step step = PH_PAXOS_PREPARES; step <= PH_PAXOS_ACCEPTS; step++) {
    sc *s = sc_new(4, SC_TWO_OF_THREE, SC_MEMORY);
    sc_start(s, 0);
    sc_count_to(s, 0, 0, 2);
    sc_crash(s, "3");
    assert_true(sc_until(s, is_in_step, &step, SC_PATIENCE_MS));
    sc_crash(s, "1");
    sc_restart(s, "13");
    hs_ms(s->w, REPAIR_MS);
    sc_crash(s, "0");
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 2);
    assert_int_equal(s->replicas_lost + s->majority_lost, 0);
    sc_free(s);
  }
}

static bool prepares_unanimously(hs *w, void *) {
  const ph_roster_round *round = &durable_at(w, 0)->round;
  return round->step == PH_PAXOS_PREPARES && round->unanimous;
}

/* Node 0 has missed a claim. Its round begins when half of the voters are dead, and relies on the
 * table of node 1, which dies before it has answered. */
static void a_loss_is_reported_when_a_majority_dies_during_a_round(void **) {
  sc *s = sc_new(4, SC_THREE_OF_FIVE, SC_MEMORY);
  sc_found(s);
  sc_blackhole(s, "0|123");
  assert_non_null(sc_put(s, 2, 3, 1, BRIEFLY_MS));
  sc_crash(s, "23");
  sc_partition(s, "0|123");
  sc_heal(s);
  sc_restart(s, "23");
  assert_true(sc_until(s, prepares_unanimously, NULL, SC_PATIENCE_MS));
  sc_crash(s, "1");
  sc_restart(s, "1");
  sc_ms(s, SC_SILENCE_MS);
  assert_int_equal(sc_get(s, 0, 1, SC_PATIENCE_MS), 0);
  assert_true(s->majority_lost > 0);
  sc_free(s);
}

static bool has_accepted(hs *w, void *) {
  return durable_at(w, 1)->round.accepted.counter > 0;
}

/* Only the nodes 0, 3 and 4 have a claim. They die after node 1 has accepted the roster 012 from
 * node 0, and before it has copied that node's table. */
static void a_loss_is_reported_when_a_minority_completes_the_accepted_roster(void **) {
  sc *s = sc_new(5, SC_ANY_SIDE, SC_MEMORY);
  sc_found(s);
  sc_blackhole(s, "12|34");
  assert_non_null(sc_put(s, 3, 4, 1, BRIEFLY_MS));
  sc_partition(s, "012|34");
  assert_true(sc_until(s, has_accepted, NULL, SC_PATIENCE_MS));
  sc_crash(s, "034");
  sc_heal(s);
  sc_restart(s, "034");
  sc_ms(s, SC_SILENCE_MS);
  assert_int_equal(sc_get(s, 1, 2, SC_PATIENCE_MS), 0);
  assert_true(s->majority_lost > 0);
  sc_free(s);
}

static bool is_copying_a_table(hs *w, void *) {
  return ph__is_behind(w->n[2].hub);
}

/* Node 2 has missed a roster. A vote that it gave now would be lost when it replaces its table. */
static void a_node_with_an_older_roster_does_not_vote(void **) {
  sc *s = sc_new(5, SC_THREE_OF_FIVE, SC_MEMORY);
  sc_found(s);
  sc_partition(s, "0134|2");
  sc_ms(s, SC_SILENCE_MS);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  sc_ms(s, PURGE_MS);
  assert_true(has_next_roster(s->w, NULL));
  sc_heal(s);
  assert_true(sc_until(s, is_copying_a_table, NULL, SC_PATIENCE_MS));
  const char *name = ph__peer(s->w->n[2].hub, durable_at(s->w, 2)->transfer.source)->name;
  int source = hs_node_at(s->w, name, s->w->n[0].incarnation), owner = source < 2 ? 3 : 0;
  sc_blackhole(s, "01|34");
  hs_cut(s->w, source, 2, true);
  assert_null(sc_put(s, owner, owner + 1, 1, BRIEFLY_MS));
  assert_true(is_copying_a_table(s->w, NULL));
  sc_heal(s);
  assert_int_equal(sc_get(s, source, 2, SC_PATIENCE_MS), 0);
  sc_free(s);
}

/* The second node misses the tombstone, which is purged before that node returns. */
static void a_stopped_child_stays_deleted_after_its_tombstone_is_purged(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  sc_crash(s, "1");
  sc_await_view(s, "02");
  hs_stop_all(s->w, 0, s->id, 1);
  hs_ms(s->w, PURGE_MS);
  for (int node = 0; node < 3; node += 2)
    assert_int_equal(durable_at(s->w, node)->registers.count, 0);
  sc_restart(s, "1");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), PH_ENOCHILD);
  sc_start(s, 1);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 0);
  sc_free(s);
}

static bool has_left(hs *w, void *) {
  return w->n[1].stopped;
}

static void a_leaving_node_waits_until_its_replicas_have_moved(void **) {
  sc *s = sc_new(5, SC_THREE_OF_FIVE, SC_MEMORY);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  hs_leave(s->w, 1);
  assert_true(hs_until(s->w, has_left, NULL, SC_PATIENCE_MS));
  sc_crash(s, "01");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 2);
  sc_free(s);
}

/* Node 0 runs the counter, so its replica on node 1 has no child that would keep it. */
static sc *with_count_of_two(void) {
  sc *s = sc_new(5, SC_THREE_OF_FIVE, SC_MEMORY);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  return s;
}

static void assert_count_outlives_the_leaver(sc *s) {
  assert_true(hs_until(s->w, has_left, NULL, SC_PATIENCE_MS));
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 2);
  assert_int_equal(s->replicas_lost, 0);
  sc_free(s);
}

static void a_leaving_replica_outlasts_the_leases_of_a_lost_owner(void **) {
  sc *s = with_count_of_two();
  sc_partition(s, "0|1234");
  sc_crash(s, "0");
  hs_leave(s->w, 1);
  assert_count_outlives_the_leaver(s);
}

static void a_leaving_replica_hands_over_once_a_silent_owner_is_down(void **) {
  sc *s = with_count_of_two();
  sc_blackhole(s, "0|1234");
  sc_crash(s, "0");
  hs_leave(s->w, 1);
  assert_count_outlives_the_leaver(s);
}

static bool has_stopped(hs *, void *node) {
  return ((const hs_node *)node)->stopped;
}

static void a_leaving_node_gives_up_a_stop_that_waits_for_absent_nodes(void **) {
  sc *s = sc_new(5, SC_ANY_SIDE, SC_ALWAYS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  sc_crash(s, "01");
  hs_ms(s->w, 5000);
  hs_op stop;
  assert_int_equal(hs_stop(s->w, 2, &stop, s->id, 1), 0);
  hs_op_wait(s->w, &stop, SC_PATIENCE_MS);
  hs_op_end(&stop);
  assert_int_equal(hs_row(s->w, 2, s->id)->child->state, PH_CH_COMMITTING);
  hs_leave(s->w, 2);
  assert_true(hs_until(s->w, has_stopped, &s->w->n[2], SC_SILENCE_MS));
  sc_free(s);
}

/* Node 0 begins to leave before the cluster is founded, so the voters are 1, 2 and 3. A plain child
 * that ignores its stop keeps the node there. */
static sc *with_leaver_outside_the_roster(sc_storage storage) {
  sc *s = sc_new(4, SC_TWO_OF_THREE, storage);
  char name[16];
  int id = s->id;
  do snprintf(name, sizeof name, "c%d", ++id);
  while (hs_home(s->w, name, strlen(name), 0) != 0);
  s->w->durable = false;
  s->w->shutdown = "infinity";
  hs_start_all(s->w, 0, id, 1, "deaf");
  hs_leave(s->w, 0);
  sc_ms(s, BRIEFLY_MS);
  ph_hub_want_cluster(s->w->n[0].hub);
  await_roster_of_three(s);
  sc_ms(s, BRIEFLY_MS);
  assert_false(durable_at(s->w, 0)->peers.self->voter);
  return s;
}

static void a_leaver_outside_the_roster_commits_a_write(void **) {
  sc *s = with_leaver_outside_the_roster(SC_ALWAYS);
  assert_non_null(sc_put(s, 0, 1, 1, SC_SILENCE_MS));
  sc_crash(s, "0");
  assert_int_equal(sc_get(s, 2, 3, SC_PATIENCE_MS), 1);
  sc_free(s);
}

static void a_leaver_outside_the_roster_has_no_vote_for_its_own_claim(void **) {
  sc *s = with_leaver_outside_the_roster(SC_MEMORY);
  sc_blackhole(s, "01|23");
  assert_null(sc_put(s, 0, 1, 1, BRIEFLY_MS));
  assert_int_equal(sc_get(s, 2, 3, BRIEFLY_MS), 0);
  sc_free(s);
}

static void a_leaver_outside_the_roster_is_fenced_by_a_later_claim(void **) {
  sc *s = with_leaver_outside_the_roster(SC_MEMORY);
  sc_handle *old = sc_put(s, 0, 1, 1, BRIEFLY_MS);
  assert_non_null(old);
  sc_blackhole(s, "0|23");
  assert_int_equal(sc_get(s, 2, 3, BRIEFLY_MS), 1);
  sc_write(old, 2);
  assert_false(sc_commits(s, old, BRIEFLY_MS));
  sc_free(s);
}

static void dead_peers_take_no_turns_in_the_comparison_of_tables(void **) {
  enum { DEAD_PEERS = 64, TICKS = 300 };
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  ph_hub *h = s->w->n[0].hub;
  for (uint64_t id = 1; id <= DEAD_PEERS; id++)
    ph__peer_bury(h, ph__peer_ensure(h, id), PH_PEER_DEAD);
  ph_peer *member = ph__peer(h, s->w->n[1].hub->durable.peers.self->status.id);
  int comparisons = 0;
  for (int i = 0; i < TICKS; i++) {
    ph__peer_settle_pull(member);
    ph__durable_tick(h);
    comparisons += member->pull_due;
  }
  assert_in_range(comparisons, TICKS / 6, TICKS / 2);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_later_proposer_completes_the_accepted_roster),
      cmocka_unit_test(a_voter_takes_no_claim_after_its_promise),
      cmocka_unit_test(a_new_roster_has_the_claims_that_its_proposer_missed),
      cmocka_unit_test(a_state_is_copied_again_when_half_of_the_voters_die_during_a_round),
      cmocka_unit_test(a_loss_is_reported_when_a_majority_dies_during_a_round),
      cmocka_unit_test(a_loss_is_reported_when_a_minority_completes_the_accepted_roster),
      cmocka_unit_test(a_node_with_an_older_roster_does_not_vote),
      cmocka_unit_test(a_stopped_child_stays_deleted_after_its_tombstone_is_purged),
      cmocka_unit_test(a_leaving_node_waits_until_its_replicas_have_moved),
      cmocka_unit_test(a_leaving_replica_outlasts_the_leases_of_a_lost_owner),
      cmocka_unit_test(a_leaving_replica_hands_over_once_a_silent_owner_is_down),
      cmocka_unit_test(a_leaving_node_gives_up_a_stop_that_waits_for_absent_nodes),
      cmocka_unit_test(a_leaver_outside_the_roster_commits_a_write),
      cmocka_unit_test(a_leaver_outside_the_roster_has_no_vote_for_its_own_claim),
      cmocka_unit_test(a_leaver_outside_the_roster_is_fenced_by_a_later_claim),
      cmocka_unit_test(dead_peers_take_no_turns_in_the_comparison_of_tables),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
