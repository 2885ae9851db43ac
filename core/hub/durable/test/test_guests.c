/* Members with neither a storage nor the wish to keep states in memory, beside one with a storage.
 * Node 0 is the counter's first choice and the first by name, so it would get every role. */
#include "hub/reports/stats.h"
#include "scenario.h"

enum { SETTLE_MS = 5000 };

static void start_without_storage(sc *s, const char *nodes) {
  s->w->disks = false;
  s->w->config.needs_storage = true;
  sc_restart(s, nodes);
  s->w->disks = true;
  s->w->config.needs_storage = false;
  hs_ms(s->w, SETTLE_MS);
}

/* Only the last node runs, with a storage. No `join` list names the others. */
static sc *with_a_server(int nodes) {
  sc *s = sc_apart(nodes, SC_DEFAULT, SC_ALWAYS);
  s->seeds = nodes == 2 ? "1" : "2";
  sc_crash(s, nodes == 2 ? "0" : "01");
  return s;
}

static void assert_only_server_keeps_states(sc *s, int server) {
  ph_hub *h = s->w->n[server].hub;
  const ph_row *r = hs_row(s->w, server, s->id);
  assert_int_equal(ph__roster_size(h), 1);
  assert_true(h->durable.peers.self->voter);
  assert_non_null(r->child);
  assert_int_equal(r->reg->claims->epoch.second, 0);
  assert_int_equal(ph_hub_single_copies(h), 0);
}

static void a_server_goes_on_after_a_guest_has_crashed(void **) {
  for (int is_founded = 0; is_founded < 2; is_founded++) {
    sc *s = with_a_server(2);
    if (is_founded) sc_start(s, 1);
    start_without_storage(s, "0");
    if (!is_founded) sc_start(s, 1);
    sc_count_to(s, 0, 0, 2);
    assert_only_server_keeps_states(s, 1);
    assert_int_equal(ph_hub_readiness(s->w->n[0].hub), PH_READY);
    sc_crash(s, "0");
    sc_count_to(s, 1, 2, 3);
    assert_int_equal(s->errors, 0);
    sc_free(s);
  }
}

static void a_guest_that_has_crashed_holds_up_no_founding(void **) {
  sc *s = with_a_server(2);
  start_without_storage(s, "0");
  sc_crash(s, "0");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_start(s, 1);
  sc_count_to(s, 1, 0, 1);
  sc_free(s);
}

static void guests_take_nothing_from_a_server_that_restarts(void **) {
  for (int is_graceful = 0; is_graceful < 2; is_graceful++) {
    sc *s = with_a_server(3);
    sc_start(s, 2);
    start_without_storage(s, "01");
    sc_count_to(s, 0, 0, 1);
    is_graceful ? sc_leave(s, "2") : sc_crash(s, "2");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(s->w->runs[s->id], 0);
    sc_restart(s, "2");
    hs_ms(s->w, SETTLE_MS);
    sc_count_to(s, 1, 1, 2);
    assert_only_server_keeps_states(s, 2);
    assert_int_equal(s->errors, 0);
    sc_free(s);
  }
}

static void a_guest_that_holds_a_register_claims_without_a_vote(void **) {
  sc *s = with_a_server(2);
  sc_start(s, 1);
  start_without_storage(s, "0");
  hs_stop_all(s->w, 1, s->id, 1);
  assert_int_equal(sc_get(s, 0, 1, SC_PATIENCE_MS), 0);
  sc_free(s);
}

static void a_node_that_has_got_its_vote_beside_0_10_keeps_it(void **) {
  sc *s = with_a_server(3);
  sc_start(s, 2);
  s->w->releases_behind = PH_RELEASE - PH_RELEASE_0_10;
  sc_restart(s, "1");
  s->w->releases_behind = 0;
  start_without_storage(s, "0");
  sc_leave(s, "1");
  sc_restart(s, "1");
  hs_ms(s->w, SETTLE_MS);
  assert_true(s->w->n[0].hub->durable.peers.self->voter);
  assert_non_null(hs_row(s->w, 0, s->id)->child);
  sc_count_to(s, 0, 0, 1);
  sc_free(s);
}

static const char DYNAMIC[] = "dynamic_quorum quorum_size=51 forget_leavers=true";

static void a_guest_keeps_no_leaver_in_the_roster(void **) {
  sc *s = sc_apart(3, DYNAMIC, SC_ALWAYS);
  s->seeds = "12";
  sc_crash(s, "0");
  sc_heal(s);
  sc_await_view(s, "12");
  sc_start(s, 1);
  start_without_storage(s, "0");
  sc_leave(s, "2");
  sc_count_to(s, 1, 0, 1);
  assert_only_server_keeps_states(s, 1);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_server_goes_on_after_a_guest_has_crashed),
      cmocka_unit_test(a_guest_that_has_crashed_holds_up_no_founding),
      cmocka_unit_test(guests_take_nothing_from_a_server_that_restarts),
      cmocka_unit_test(a_guest_that_holds_a_register_claims_without_a_vote),
      cmocka_unit_test(a_node_that_has_got_its_vote_beside_0_10_keeps_it),
      cmocka_unit_test(a_guest_keeps_no_leaver_in_the_roster),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
