/* Directories whose roster is empty, as 0.9.0 has left them without a quorum strategy.
 * spec/durable/samples_without_quorum_spec.lua opens real ones. */
#include "hub/reports/stats.h"
#include "scenario.h"

enum { MINUTE_MS = 60000, GIVEN_UP_MS = 11 * MINUTE_MS, SETTLE_MS = 3000 };

static ph_hub *hub_of(sc *s, char node) {
  return s->w->n[node - '0'].hub;
}

static size_t voters(sc *s, char node) {
  return ph__roster_size(hub_of(s, node));
}

/* The nodes get a roster of `members`, and keep its number. */
static void force_roster(sc *s, const char *nodes, const char *members) {
  for (; *nodes; nodes++) {
    ph_hub *h = hub_of(s, *nodes);
    ph_buf ids;
    ph_buf_init(&ids, h->env);
    for (const char *at = members; *at; at++)
      ph_w_raw(&ids, &hub_of(s, *at)->durable.peers.self->status.id, sizeof(uint64_t));
    if (*members) ph__ids_sort(&ids);
    ph__roster_replace(h, h->durable.roster.number, 0, &ids);
    ph_buf_deinit(&ids);
    ph__writers_restart(h);
    ph__cluster_unstored(h);
    ph__membership_changed(h);
  }
}

/* A closed cluster proposes no roster, so the disks get the empty one. */
static void leave_empty_rosters(sc *s, const char *nodes) {
  force_roster(s, nodes, "");
  for (const char *at = nodes; *at; at++) {
    ph__durable_closes(hub_of(s, *at));
    ph__kick(hub_of(s, *at));
  }
  hs_ms(s->w, SETTLE_MS);
  sc_crash(s, nodes);
}

static sc *with_a_count(int nodes) {
  sc *s = sc_new(nodes, SC_DEFAULT, SC_ALWAYS);
  sc_found(s);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  return s;
}

/* Each side takes itself for all voters, so both can write. */
static void split(sc *s) {
  sc_partition(s, "02|1");
  sc_await_view(s, "1");
  sc_await_view(s, "02");
  force_roster(s, "02", "02");
  force_roster(s, "1", "1");
}

/* Both sides continue from the count 1. Node 1 counts to 3, and nodes 0 and 2 later to 10. */
static sc *with_a_fork(void) {
  sc *s = with_a_count(3);
  split(s);
  sc_count_to(s, 1, 1, 3);
  hs_ms(s->w, SETTLE_MS);
  force_roster(s, "02", "02"); /* for a higher epoch */
  sc_count_to(s, 0, 1, 10);
  return s;
}

static void start(sc *s, const char *nodes) {
  sc_restart(s, nodes);
  hs_ms(s->w, SC_SILENCE_MS);
}

static void assert_no_report(sc *s) {
  assert_int_equal(s->conflicts + s->replicas_lost + s->majority_lost + s->errors, 0);
}

static void directories_without_forks_get_voters_and_report_nothing(void **) {
  sc *s = with_a_count(3);
  leave_empty_rosters(s, "012");
  start(s, "012");
  for (char node = '0'; node <= '2'; node++) assert_int_equal(voters(s, node), 3);
  sc_count_to(s, 2, 1, 2);
  assert_no_report(s);
  sc_free(s);
}

/* The side that has claimed last continues. Node 0 proposes the roster. */
static void a_fork_is_reported_and_kept(void **) {
  for (int is_on_proposer = 0; is_on_proposer < 2; is_on_proposer++) {
    sc *s = with_a_fork();
    if (is_on_proposer) {
      force_roster(s, "1", "1");
      sc_count_to(s, 1, 3, 4);
    }
    leave_empty_rosters(s, "012");
    sc_heal(s);
    start(s, "012");
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), is_on_proposer ? 4 : 10);
    assert_true(s->conflicts > 0);
    assert_int_equal(sc_discarded(s, is_on_proposer ? 0 : 1), is_on_proposer ? 10 : 3);
    sc_free(s);
  }
}

/* The hub resumes without a node that was lost before its last members went down. */
static void a_node_that_has_missed_the_first_roster_reports_its_fork(void **) {
  sc *s = with_a_fork();
  leave_empty_rosters(s, "012");
  sc_heal(s);
  start(s, "02");
  assert_int_equal(voters(s, '0'), 2);
  sc_count_to(s, 0, 10, 11);
  assert_no_report(s);
  start(s, "1");
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 11);
  assert_int_equal(s->conflicts, 1);
  assert_int_equal(sc_discarded(s, 1), 3);
  sc_free(s);
}

static void a_node_that_was_only_down_reports_nothing(void **) {
  sc *s = with_a_count(3);
  leave_empty_rosters(s, "1");
  sc_count_to(s, 0, 1, 2);
  hs_ms(s->w, SC_SILENCE_MS);
  leave_empty_rosters(s, "02");
  start(s, "02");
  start(s, "1");
  sc_count_to(s, 1, 2, 3);
  assert_no_report(s);
  sc_free(s);
}

static void a_minority_gets_no_first_roster_and_names_the_absent_nodes(void **) {
  sc *s = with_a_fork();
  leave_empty_rosters(s, "012");
  start(s, "1");
  hs_ms(s->w, GIVEN_UP_MS);
  assert_true(ph__has_empty_roster(hub_of(s, '1')));
  assert_true(sc_call(s, 1, SC_INCREMENT, SC_SILENCE_MS) < 0);
  assert_true(sc_awaits(s, 1, 0) && sc_awaits(s, 1, 2));
  sc_forget(s, 1, "02");
  sc_count_to(s, 1, 3, 4);
  sc_free(s);
}

/* Such an end was all that a stop left of a child: no claim was marked as deleted. */
static void a_child_whose_start_has_ended_stays_stopped(void **) {
  sc *s = with_a_count(3);
  force_roster(s, "012", "");
  for (char node = '0'; node <= '2'; node++) ph__durable_closes(hub_of(s, node));
  ph_row *r = ph__row_find(hub_of(s, '2'), s->name, strlen(s->name));
  assert_int_equal(ph__end_for(hub_of(s, '2'), r, r->live->num, PH_CAUSE_STOP), 0);
  leave_empty_rosters(s, "012");
  start(s, "012");
  assert_int_equal(voters(s, '0'), 3);
  assert_int_equal(s->w->runs[s->id], 0);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), PH_ENOCHILD);
  assert_no_report(s);
  sc_free(s);
}

/* Node 2 runs 0.10.0, which would write under its empty roster. The others would be a majority. */
static void nodes_wait_beside_a_member_of_0_10_without_voters(void **) {
  sc *s = with_a_count(3);
  leave_empty_rosters(s, "012");
  s->w->releases_behind = PH_RELEASE - PH_RELEASE_0_10;
  sc_restart(s, "2");
  s->w->releases_behind = 0;
  start(s, "01");
  hs_ms(s->w, MINUTE_MS);
  for (char node = '0'; node <= '1'; node++) {
    assert_true(ph_hub_awaits_upgrade(hub_of(s, node)));
    assert_int_equal(ph_hub_readiness(hub_of(s, node)), PH_REFUSED);
    assert_int_equal(voters(s, node), 0);
  }
  assert_int_equal(s->errors, 2);
  sc_crash(s, "2");
  start(s, "2");
  sc_count_to(s, 0, 1, 2);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(directories_without_forks_get_voters_and_report_nothing),
      cmocka_unit_test(a_fork_is_reported_and_kept),
      cmocka_unit_test(a_node_that_has_missed_the_first_roster_reports_its_fork),
      cmocka_unit_test(a_node_that_was_only_down_reports_nothing),
      cmocka_unit_test(a_minority_gets_no_first_roster_and_names_the_absent_nodes),
      cmocka_unit_test(a_child_whose_start_has_ended_stays_stopped),
      cmocka_unit_test(nodes_wait_beside_a_member_of_0_10_without_voters),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
