/* Nodes of different releases in one hub: see hub/host/release.h. */
#include "scenario.h"

static void restart_behind(sc *s, const char *nodes, uint8_t releases) {
  s->w->releases_behind = releases;
  sc_crash(s, nodes);
  sc_restart(s, nodes);
  s->w->releases_behind = 0;
  hs_ms(s->w, SC_SILENCE_MS);
}

static ph_hub *hub(sc *s, int node) {
  return s->w->n[node].hub;
}

static void a_gate_is_closed_only_by_members_before_its_release(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  restart_behind(s, "2", 1);
  sc_await_view(s, "012");
  assert_true(ph_hub_has_members_before(hub(s, 0), PH_RELEASE));
  assert_false(ph_hub_has_members_before(hub(s, 0), PH_RELEASE - 1));
  assert_false(ph_hub_require_release(hub(s, 0), PH_RELEASE));
  assert_true(ph_hub_require_release(hub(s, 0), PH_RELEASE - 1));
  restart_behind(s, "2", 0);
  assert_false(ph_hub_has_members_before(hub(s, 0), PH_RELEASE));
  restart_behind(s, "2", 1); /* a rollback */
  sc_await_view(s, "012");
  assert_int_equal(s->errors, 0);
  sc_free(s);
}

static void a_required_release_is_stored(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  restart_behind(s, "2", 1);
  sc_found(s);
  sc_crash(s, "2");
  sc_await_view(s, "01");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_false(ph_hub_require_release(hub(s, 0), PH_RELEASE)); /* node 2 may return as it is */
  assert_true(ph_hub_expects_members_before(hub(s, 0), PH_RELEASE));
  sc_forget(s, 0, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_false(ph_hub_expects_members_before(hub(s, 0), PH_RELEASE));
  assert_true(ph_hub_require_release(hub(s, 0), PH_RELEASE));
  hs_ms(s->w, SC_SILENCE_MS);
  sc_crash(s, "01");
  sc_restart(s, "1");
  assert_int_equal(hub(s, 1)->members.required_release, PH_RELEASE);
  sc_free(s);
}

static void an_observer_closes_a_gate(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  s->w->releases_behind = 1;
  hs_observer(s->w);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_true(ph_hub_has_members_before(hub(s, 1), PH_RELEASE));
  sc_free(s);
}

static void count_refusals(void *ctx, hs_node *, int level, const char *line) {
  if (level != PH_LOG_ERROR) return;
  assert_non_null(strstr(line, "upgrade all nodes to " PH_RELEASED_VERSION " first"));
  ((sc *)ctx)->errors++;
}

static void a_node_that_is_two_releases_behind_is_refused(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  s->w->hooks.log = count_refusals;
  restart_behind(s, "2", 2);
  assert_int_equal(hub(s, 0)->members.hellos, 1);
  assert_int_equal(hub(s, 2)->members.hellos, 0);
  assert_int_equal(s->errors, 2);
  const ph_nodeent *outdated = ph_hub_next_outdated(hub(s, 0), NULL);
  assert_string_equal(outdated->name, "n2@sim");
  assert_null(ph_hub_next_outdated(hub(s, 0), outdated));
  sc_start(s, 0);
  sc_count_to(s, 1, 0, 2);
  restart_behind(s, "2", 1);
  assert_null(ph_hub_next_outdated(hub(s, 0), NULL));
  sc_free(s);
}

static void all_nodes_refuse_the_previous_release_once_one_requires_this_one(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  assert_true(ph_hub_require_release(hub(s, 0), PH_RELEASE));
  hs_ms(s->w, 100);
  restart_behind(s, "0", 0); /* it learns the requirement back from the others */
  restart_behind(s, "2", 1);
  assert_int_equal(hub(s, 2)->members.hellos, 0);
  assert_int_equal(s->errors, 2);
  sc_start(s, 0);
  sc_count_to(s, 1, 0, 2);
  restart_behind(s, "2", 0);
  sc_await_view(s, "012");
  sc_free(s);
}

static void a_member_is_put_out_when_the_requirement_arrives_after_it(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  restart_behind(s, "2", 1);
  ph__refuse_before(hub(s, 0), PH_RELEASE);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_false(ph_hub_has_members_before(hub(s, 1), PH_RELEASE));
  sc_start(s, 0);
  sc_count_to(s, 1, 0, 2);
  sc_free(s);
}

static void a_minority_cannot_require_a_release(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  restart_behind(s, "1", 1);
  restart_behind(s, "2", 1);
  sc_partition(s, "0|12");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_false(ph_hub_require_release(hub(s, 0), PH_RELEASE));
  sc_heal(s);
  sc_await_view(s, "012");
  sc_free(s);
}

static void an_old_node_with_a_new_disk_counts_before_all_have_met_it(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  restart_behind(s, "2", 1);
  sc_found(s);
  sc_crash(s, "2");
  sc_await_view(s, "01");
  hs_disk_wipe(&s->w->n[2].disk);
  s->w->releases_behind = 1;
  sc_restart(s, "2");
  s->w->releases_behind = 0;
  hs_cut(s->w, 1, 2, true);
  for (int step = 0; step < 100; step++) {
    hs_ms(s->w, 20);
    assert_false(ph_hub_require_release(hub(s, 1), PH_RELEASE));
  }
  hs_cut(s->w, 1, 2, false);
  sc_await_view(s, "012");
  restart_behind(s, "2", 0);
  assert_true(ph_hub_require_release(hub(s, 1), PH_RELEASE));
  sc_free(s);
}

static void a_replaced_storage_does_not_hold_up_the_upgrade_for_good(void **) {
  enum { ELEVEN_MINUTES_MS = 660000 };
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  restart_behind(s, "2", 1);
  sc_found(s);
  sc_crash(s, "2");
  hs_disk_wipe(&s->w->n[2].disk);
  sc_restart(s, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_crash(s, "2");
  snprintf(s->w->n[2].name, sizeof s->w->n[2].name, "renamed@sim");
  sc_restart(s, "2");
  hs_ms(s->w, ELEVEN_MINUTES_MS);
  assert_true(ph_hub_require_release(hub(s, 0), PH_RELEASE));
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_gate_is_closed_only_by_members_before_its_release),
      cmocka_unit_test(a_required_release_is_stored),
      cmocka_unit_test(an_observer_closes_a_gate),
      cmocka_unit_test(a_node_that_is_two_releases_behind_is_refused),
      cmocka_unit_test(all_nodes_refuse_the_previous_release_once_one_requires_this_one),
      cmocka_unit_test(a_member_is_put_out_when_the_requirement_arrives_after_it),
      cmocka_unit_test(a_minority_cannot_require_a_release),
      cmocka_unit_test(an_old_node_with_a_new_disk_counts_before_all_have_met_it),
      cmocka_unit_test(a_replaced_storage_does_not_hold_up_the_upgrade_for_good),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
