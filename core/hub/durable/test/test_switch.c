/* Upgrades from 0.9.0 under the default strategy: the switch from the old mode to a roster, and the
 * way back. The counter merges a fork by adding. */
#include "scenario.h"

enum { MINUTE_MS = 60000, GIVEN_UP_MS = 11 * MINUTE_MS, SETTLE_MS = 3000 };
typedef enum release { NEW, OLD } release;

static size_t voters(sc *s, int node) {
  return ph__roster_size(s->w->n[node].hub);
}

static void start_as(sc *s, const char *nodes, release r) {
  s->w->releases_behind = r == OLD;
  sc_restart(s, nodes);
  hs_ms(s->w, SETTLE_MS);
}

/* One node after the other. */
static void replace(sc *s, const char *nodes, release r) {
  for (char node[2] = ""; (*node = *nodes); nodes++) {
    sc_leave(s, node);
    start_as(s, node, r);
  }
}

static sc *with_a_count(int nodes, sc_storage storage) {
  sc *s = sc_new(nodes, SC_OLD_MODE, storage);
  sc_found(s);
  hs_stop_all(s->w, 0, SC_FOUNDING_CHILD, 1);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  return s;
}

static void assert_no_report(sc *s) {
  assert_int_equal(s->conflicts + s->replicas_lost + s->majority_lost + s->errors, 0);
}

static void the_rule_begins_with_the_last_node_and_ends_on_a_rollback(void **state) {
  static const struct {
    const char *node;
    release to;
    size_t voters;
  } steps[] = {{"0", NEW, 0}, {"1", NEW, 0}, {"2", NEW, 3}, {"1", OLD, 0},
               {"1", NEW, 3}, {"0", OLD, 0}, {"1", OLD, 0}, {"2", OLD, 0}};
  (void)state;
  for (sc_storage storage = SC_MEMORY; storage <= SC_ALWAYS; storage++) {
    sc *s = with_a_count(3, storage);
    for (int i = 0; i < (int)(sizeof steps / sizeof *steps); i++) {
      replace(s, steps[i].node, steps[i].to);
      sc_count_to(s, i % 3, i + 1, i + 2);
      for (int node = 0; node < 3; node++) assert_int_equal(voters(s, node), steps[i].voters);
    }
    assert_no_report(s);
    sc_free(s);
  }
}

static void an_old_member_with_a_storage_counts_after_it_has_left(void **state) {
  (void)state;
  sc *s = with_a_count(3, SC_ALWAYS);
  replace(s, "01", NEW);
  sc_leave(s, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(voters(s, 0), 0);
  sc_forget(s, 0, "2");
  hs_ms(s->w, SETTLE_MS);
  assert_int_equal(voters(s, 0), 2);
  sc_count_to(s, 0, 1, 2);
  sc_free(s);
}

/* ---- Upgrades during a partition */

/* Both sides continue from the count 1. Node 1 counts to 3, and nodes 0 and 2 to 10. */
static sc *with_a_fork(sc_storage storage) {
  sc *s = with_a_count(3, storage);
  sc_partition(s, "02|1");
  sc_await_view(s, "1");
  sc_count_to(s, 1, 1, 3);
  sc_count_to(s, 0, 1, 10);
  return s;
}

static void meet_again(sc *s) {
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
}

static void the_switch_waits_for_a_lost_member_and_for_its_fork(void **state) {
  (void)state;
  sc *s = with_a_fork(SC_ALWAYS);
  replace(s, "021", NEW);
  hs_ms(s->w, MINUTE_MS);
  assert_int_equal(voters(s, 0), 0);
  meet_again(s);
  assert_int_equal(voters(s, 0), 3);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 10 + 3);
  assert_no_report(s);
  sc_free(s);
}

static void forked_directories_are_merged_before_the_switch(void **state) {
  (void)state;
  sc *s = with_a_fork(SC_ALWAYS);
  sc_crash(s, "012");
  sc_heal(s);
  start_as(s, "012", NEW);
  meet_again(s);
  assert_int_equal(voters(s, 0), 3);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 10 + 3);
  assert_no_report(s);
  sc_free(s);
}

/* Node 0 leads the roster, and has forgotten node 1 with its memory. */
static void the_switch_waits_while_any_member_misses_a_node(void **state) {
  (void)state;
  sc *s = with_a_count(3, SC_MEMORY);
  replace(s, "2", NEW);
  sc_partition(s, "02|1");
  hs_ms(s->w, MINUTE_MS);
  replace(s, "0", NEW);
  hs_ms(s->w, MINUTE_MS);
  assert_int_equal(voters(s, 0), 0);
  sc_free(s);
}

/* In memory, only their `join` lists tell them of the others. */
static void a_minority_never_switches(void **state) {
  (void)state;
  sc *s = with_a_count(5, SC_MEMORY);
  sc_partition(s, "01|234");
  hs_ms(s->w, MINUTE_MS);
  replace(s, "01", NEW);
  hs_ms(s->w, GIVEN_UP_MS);
  assert_true(s->w->n[0].hub->durable.roster.number > 0);
  assert_int_equal(voters(s, 0), 0);
  sc_free(s);
}

/* Each side has one of the two seeds, and has never met the other side in this run. */
static void nodes_outside_the_join_list_make_no_majority_for_the_switch(void **state) {
  (void)state;
  sc *s = with_a_count(5, SC_MEMORY);
  s->seeds = "01";
  sc_partition(s, "02|134");
  hs_ms(s->w, MINUTE_MS);
  replace(s, "01234", NEW);
  hs_ms(s->w, GIVEN_UP_MS);
  for (int node = 0; node < 5; node++) assert_int_equal(voters(s, node), 0);
  sc_heal(s);
  sc_await_view(s, "01234");
  hs_ms(s->w, 2 * MINUTE_MS);
  assert_int_equal(voters(s, 0), 5);
  sc_free(s);
}

static void a_fork_that_cannot_be_merged_is_reported_and_delays_the_switch_no_longer(void **state) {
  (void)state;
  sc *s = with_a_fork(SC_ALWAYS);
  sc_crash(s, "012");
  sc_heal(s);
  for (int node = 0; node < 3; node++) s->w->n[node].lacks = HS_KIND('o');
  start_as(s, "012", NEW);
  hs_ms(s->w, 2 * MINUTE_MS);
  assert_int_equal(voters(s, 0), 3);
  assert_true(s->conflicts > 0);
  int dropped = sc_discarded(s, hs_disk_discarded(&s->w->n[1].disk, 0) ? 1 : 0);
  sc_crash(s, "012");
  for (int node = 0; node < 3; node++) s->w->n[node].lacks = 0;
  start_as(s, "012", NEW);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 10 + 3 - dropped);
  sc_free(s);
}

/* Nodes 0 and 2 give node 1 up, and switch. Their epoch is higher than that of its fork. */
static void switch_without_node_1(sc *s) {
  replace(s, "02", NEW);
  hs_ms(s->w, GIVEN_UP_MS);
  assert_int_equal(voters(s, 0), 2);
}

static void a_node_that_has_missed_the_switch_reports_its_fork(void **state) {
  (void)state;
  sc *s = with_a_fork(SC_ALWAYS);
  switch_without_node_1(s);
  replace(s, "1", NEW);
  replace(s, "0", NEW);
  sc_count_to(s, 0, 10, 11);
  meet_again(s);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 11);
  assert_int_equal(s->conflicts, 1);
  assert_int_equal(sc_discarded(s, 1), 3);
  sc_free(s);
}

static void a_node_that_was_only_down_during_the_switch_reports_nothing(void **state) {
  (void)state;
  sc *s = with_a_count(3, SC_ALWAYS);
  sc_crash(s, "1");
  sc_count_to(s, 0, 1, 2);
  switch_without_node_1(s);
  start_as(s, "1", NEW);
  meet_again(s);
  sc_count_to(s, 1, 2, 3);
  assert_no_report(s);
  sc_free(s);
}

/* A real node of 0.9.0 reports its fork only then: see spec/upgrade/upgrade_partition.lua. */
static void an_old_node_that_has_missed_the_switch_returns_as_a_new_member(void **state) {
  (void)state;
  sc *s = with_a_fork(SC_ALWAYS);
  uint64_t id = s->w->n[1].hub->durable.peers.self->status.id;
  switch_without_node_1(s);
  meet_again(s);
  assert_int_not_equal(s->w->n[1].hub->durable.peers.self->status.id, id);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 10);
  assert_int_equal(sc_discarded(s, 1), 3);
  sc_free(s);
}

/* ---- Rollbacks, after which the child does not write again */

static void writes_under_a_roster_survive_a_partition_after_a_rollback(void **state) {
  (void)state;
  sc *s = with_a_count(3, SC_MEMORY);
  replace(s, "0120", NEW);
  sc_count_to(s, 0, 1, 10);
  replace(s, "2", OLD);
  sc_partition(s, "01|2");
  sc_await_view(s, "2");
  sc_count_to(s, 2, 0, 3);
  meet_again(s);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 10 + 3);
  assert_int_equal(s->conflicts, 0);
  sc_free(s);
}

/* The writes are under a claim from before the switch, or under a later one. Node 3 is not
 * in the pair. */
static void a_fork_that_has_missed_the_switch_and_the_rollback_is_merged(void **state) {
  static const char *const replaced[] = {"", "0"};
  (void)state;
  for (size_t i = 0; i < sizeof replaced / sizeof *replaced; i++) {
    sc *s = with_a_count(4, SC_ALWAYS);
    sc_partition(s, "023|1");
    sc_await_view(s, "1");
    sc_count_to(s, 1, 1, 3);
    replace(s, "023", NEW);
    hs_ms(s->w, GIVEN_UP_MS);
    assert_int_equal(voters(s, 0), 3);
    replace(s, replaced[i], NEW);
    sc_count_to(s, 0, 1, 10);
    replace(s, "3", OLD);
    assert_int_equal(voters(s, 0), 0);
    sc_heal(s);
    sc_await_view(s, "0123");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 10 + 3);
    assert_no_report(s);
    sc_free(s);
  }
}

/* ---- Two switches */

/* The real 0.9.0 does that after ten minutes, even without a majority. */
static void give_up_lost_peers(ph_hub *h) {
  PH_EACH_SAFE(ph_peer, p, &h->durable.peers.all, all)
    if (ph__is_lost(p)) ph__peer_drop(h, p);
  ph__cluster_unstored(h);
}

/* No `join` list names the other side, and each side has given the other one up. */
static sc *with_two_rosters(sc_storage storage) {
  sc *s = with_a_count(4, storage);
  s->seeds = "";
  sc_partition(s, "02|13");
  hs_ms(s->w, MINUTE_MS);
  sc_count_to(s, 0, 1, 3);
  sc_count_to(s, 1, 1, 10);
  hs_ms(s->w, MINUTE_MS);
  for (int node = 0; node < 4; node++) give_up_lost_peers(s->w->n[node].hub);
  replace(s, "0123", NEW);
  hs_ms(s->w, GIVEN_UP_MS);
  for (int node = 0; node < 4; node++) assert_int_equal(voters(s, node), 2);
  return s;
}

static uint64_t lost_states(sc *s) {
  uint64_t sum = 0;
  for (int node = 0; node < s->w->count; node++) sum += s->w->n[node].hub->stats.lost_states;
  return sum;
}

static void restart_all(sc *s) {
  sc_crash(s, "0123");
  start_as(s, "0123", NEW);
}

static void a_switch_on_both_sides_is_reported_once(void **state) {
  static const char *const replaced[] = {"", "0", "1"}; /* which raises that side's number */
  (void)state;
  for (size_t i = 0; i < sizeof replaced / sizeof *replaced; i++) {
    sc *s = with_two_rosters(SC_ALWAYS);
    replace(s, replaced[i], NEW);
    restart_all(s);
    assert_int_equal(s->majority_lost, 0);
    sc_heal(s);
    sc_await_view(s, "0123");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(s->majority_lost, 2);
    assert_int_equal(lost_states(s), 2);
    restart_all(s);
    hs_ms(s->w, SC_SILENCE_MS);
    for (int node = 0; node < 4; node++) assert_int_equal(voters(s, node), 4);
    assert_true(sc_read(s, 0, SC_PATIENCE_MS) > 0);
    assert_int_equal(s->majority_lost, 2);
    sc_free(s);
  }
}

static void a_node_that_has_missed_a_rollback_and_the_next_switch_reports_nothing(void **state) {
  (void)state;
  sc *s = with_a_count(5, SC_ALWAYS);
  replace(s, "01234", NEW);
  uint64_t first = s->w->n[4].hub->durable.roster.switch_id;
  sc_crash(s, "4");
  replace(s, "3", OLD);
  assert_int_equal(voters(s, 0), 0);
  replace(s, "3", NEW);
  hs_ms(s->w, GIVEN_UP_MS);
  assert_true(first > 0 && s->w->n[0].hub->durable.roster.switch_id > first);
  start_as(s, "4", NEW);
  hs_ms(s->w, SC_SILENCE_MS);
  sc_count_to(s, 4, 1, 2);
  assert_no_report(s);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_rule_begins_with_the_last_node_and_ends_on_a_rollback),
      cmocka_unit_test(an_old_member_with_a_storage_counts_after_it_has_left),
      cmocka_unit_test(the_switch_waits_for_a_lost_member_and_for_its_fork),
      cmocka_unit_test(forked_directories_are_merged_before_the_switch),
      cmocka_unit_test(the_switch_waits_while_any_member_misses_a_node),
      cmocka_unit_test(a_minority_never_switches),
      cmocka_unit_test(nodes_outside_the_join_list_make_no_majority_for_the_switch),
      cmocka_unit_test(a_fork_that_cannot_be_merged_is_reported_and_delays_the_switch_no_longer),
      cmocka_unit_test(a_node_that_has_missed_the_switch_reports_its_fork),
      cmocka_unit_test(a_node_that_was_only_down_during_the_switch_reports_nothing),
      cmocka_unit_test(an_old_node_that_has_missed_the_switch_returns_as_a_new_member),
      cmocka_unit_test(writes_under_a_roster_survive_a_partition_after_a_rollback),
      cmocka_unit_test(a_fork_that_has_missed_the_switch_and_the_rollback_is_merged),
      cmocka_unit_test(a_switch_on_both_sides_is_reported_once),
      cmocka_unit_test(a_node_that_has_missed_a_rollback_and_the_next_switch_reports_nothing),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
