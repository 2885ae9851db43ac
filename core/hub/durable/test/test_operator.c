/* The procedures of an operator: replacing, forgetting, renaming and cloning nodes. */
#include "scenario.h"

enum { FIRST_OTHER = 1900, OTHERS = 40 };

#define MAJORITY_OF_THREE "majority_quorum initial_cluster_size=3"

static ph_hub *hub_of(const sc *s, int node) {
  return s->w->n[node].hub;
}

static bool are_ready(hs *w, void *nodes) {
  for (const char *at = nodes; *at; at++) {
    const ph_hub *h = w->n[*at - '0'].hub;
    if (h->members.others + 1 != strlen(nodes) || ph_hub_partitioned(h)) return false;
    if (ph_hub_readiness(h) != PH_READY) return false;
  }
  return true;
}

static void await_ready(sc *s, const char *nodes) {
  assert_true(hs_until(s->w, are_ready, (void *)(uintptr_t)nodes, SC_PATIENCE_MS));
}

static sc *with_a_count(int nodes, const char *strategy) {
  sc *s = sc_new(nodes, strategy, SC_ALWAYS);
  hs_ms(s->w, SC_SILENCE_MS); /* for votes */
  sc_found(s);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 5);
  return s;
}

static void replace_disk(sc *s, const char *node) {
  sc_crash(s, node);
  hs_disk_wipe(&s->w->n[*node - '0'].disk);
  sc_restart(s, node);
}

static void assert_nothing_is_lost(sc *s, int node) {
  assert_int_equal(sc_read(s, node, SC_PATIENCE_MS), 5);
  assert_int_equal(s->replicas_lost + s->majority_lost + s->conflicts, 0);
}

/* ---- States with one copy */

static void disks_are_replaced_as_fast_as_readiness_allows(void **) {
  static const char *const strategies[] = {SC_TWO_OF_THREE, MAJORITY_OF_THREE, SC_DEFAULT};
  for (size_t i = 0; i < sizeof strategies / sizeof *strategies; i++) {
    sc *s = with_a_count(3, strategies[i]);
    hs_start_all(s->w, 0, FIRST_OTHER, OTHERS, "ok");
    for (char node[] = "0"; *node < '3'; ++*node) {
      replace_disk(s, node);
      await_ready(s, "012");
      assert_int_equal(ph_hub_single_copies(hub_of(s, *node - '0')), 0);
    }
    assert_nothing_is_lost(s, 0);
    sc_free(s);
  }
}

static bool counts_single_copies(hs *w, void *) {
  assert_int_equal(ph_hub_readiness(w->n[2].hub), PH_READY);
  return ph_hub_single_copies(w->n[2].hub) > 0;
}

static void a_ready_node_counts_single_copies_and_stays_ready(void **) {
  sc *s = with_a_count(3, SC_TWO_OF_THREE);
  assert_int_equal(ph_hub_single_copies(hub_of(s, 2)), 0);
  sc_crash(s, "0");
  assert_true(hs_until(s->w, counts_single_copies, NULL, SC_PATIENCE_MS));
  hs_ms(s->w, SC_SILENCE_MS);
  assert_false(counts_single_copies(s->w, NULL));
  sc_free(s);
}

static void a_failing_disk_is_counted_and_delays_no_readiness(void **) {
  sc *s = with_a_count(2, SC_DEFAULT);
  s->w->n[0].disk.fails = PH_EDISKFULL;
  assert_int_equal(sc_call(s, 0, SC_INCREMENT, SC_SILENCE_MS), SC_NO_ANSWER);
  sc_crash(s, "1");
  sc_restart(s, "1");
  await_ready(s, "01");
  assert_true(ph_hub_single_copies(hub_of(s, 1)) > 0);
  sc_free(s);
}

static void a_slow_disk_is_reported_until_it_is_fast_again(void **) {
  sc *s = with_a_count(2, SC_DEFAULT);
  uint64_t count = 5;
  s->w->n[0].disk.ms = 2000;
  for (; !ph_hub_slow_write(hub_of(s, 0)) && count < 50; count++)
    sc_count_to(s, 0, count, count + 1);
  assert_in_range(ph_hub_slow_write(hub_of(s, 0)), 500, 2001);
  assert_int_equal(ph_hub_slow_write(hub_of(s, 1)), 0);
  s->w->n[0].disk.ms = 0;
  sc_count_to(s, 0, count, count + 1);
  assert_int_equal(ph_hub_slow_write(hub_of(s, 0)), 0);
  sc_free(s);
}

static void nodes_that_start_in_sequence_are_ready_while_they_wait(void **) {
  sc *s = with_a_count(3, SC_DEFAULT);
  sc_crash(s, "012");
  sc_restart(s, "2");
  await_ready(s, "2");
  sc_restart(s, "1");
  await_ready(s, "12");
  assert_true(sc_awaits(s, 1, 0));
  sc_restart(s, "0");
  await_ready(s, "012");
  assert_nothing_is_lost(s, 0);
  sc_free(s);
}

/* The roster keeps three voters, of which one is dead and one is absent. */
static void a_roster_that_waits_for_an_absent_node_delays_no_readiness(void **) {
  sc *s = with_a_count(3, SC_TWO_OF_THREE);
  sc_crash(s, "1");
  hs_ms(s->w, SC_SILENCE_MS);
  replace_disk(s, "2");
  await_ready(s, "02");
  assert_true(ph_hub_single_copies(hub_of(s, 2)) > 0);
  sc_free(s);
}

/* ---- Names */

static void an_old_forget_does_not_hit_the_replacement(void **) {
  sc *s = with_a_count(3, SC_TWO_OF_THREE);
  int observer = hs_observer(s->w); /* which has no storage, and so sends reminders */
  hs_start_all(s->w, 1, FIRST_OTHER, 1, "ok");
  hs_stop_all(s->w, 1, FIRST_OTHER, 1);
  hs_ms(s->w, 1000);
  sc_crash(s, "1");
  hs_ms(s->w, 1000);
  sc_forget(s, observer, "1");
  hs_ms(s->w, 100);
  hs_disk_wipe(&s->w->n[1].disk);
  sc_restart(s, "1");
  await_ready(s, "012");
  uint64_t replacement = hub_of(s, 1)->self.footing.storage;
  sc_crash(s, "012");
  sc_restart(s, "02");
  hs_ms(s->w, 5000);
  assert_true(sc_awaits(s, 0, 1));
  sc_restart(s, "1");
  await_ready(s, "012");
  assert_true(hub_of(s, 1)->self.footing.storage == replacement);
  assert_nothing_is_lost(s, 0);
  sc_free(s);
}

static void a_delayed_forget_does_not_hit_the_replacement(void **) {
  sc *s = with_a_count(3, SC_DEFAULT);
  sc_crash(s, "1");
  hs_ms(s->w, 1000);
  ph_memnet_delay(s->w->net, 2, 0, 1000000, 1000000);
  sc_forget(s, 2, "1");
  hs_ms(s->w, 10);
  hs_disk_wipe(&s->w->n[1].disk);
  s->w->n[1].incarnation = ph_wall(&s->w->n[0].env);
  sc_restart(s, "1");
  uint64_t replacement = hub_of(s, 1)->self.footing.storage;
  hs_ms(s->w, 100);
  sc_crash(s, "1");
  hs_ms(s->w, SC_SILENCE_MS);
  const ph_peer *p = ph__peer(hub_of(s, 0), replacement);
  assert_true(p && !ph__is_dead(p));
  sc_free(s);
}

static void a_node_that_was_away_does_not_give_up_a_renamed_storage(void **) {
  sc *s = with_a_count(4, SC_TWO_OF_THREE);
  uint64_t renamed = hub_of(s, 1)->self.footing.storage;
  sc_crash(s, "3");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_crash(s, "12");
  snprintf(s->w->n[1].name, sizeof s->w->n[1].name, "new@sim");
  sc_restart(s, "1");
  await_ready(s, "01");
  snprintf(s->w->n[2].name, sizeof s->w->n[2].name, "n1@sim");
  s->w->n[2].incarnation += 10;
  hs_disk_wipe(&s->w->n[2].disk);
  sc_restart(s, "2");
  await_ready(s, "012");
  for (int node = 0; node < 3; node += 2) ph_memnet_delay(s->w->net, node, 1, 100000, 100000);
  ph_memnet_delay(s->w->net, 3, 1, 100000, 100000);
  sc_restart(s, "3");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_true(hub_of(s, 1)->self.footing.storage == renamed);
  assert_nothing_is_lost(s, 3);
  sc_free(s);
}

/* ---- Votes */

static int missing_voters(const sc *s, int node) {
  ph_index_iter it = {0};
  int count = 0;
  for (ph_key name; ph_hub_missing_voter(hub_of(s, node), &it, &name);) count++;
  return count;
}

static void a_forgotten_node_loses_its_vote_once_there_is_a_quorum(void **) {
  sc *s = with_a_count(5, "majority_quorum initial_cluster_size=5");
  sc_crash(s, "34");
  sc_partition(s, "01|2");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_forget(s, 1, "34");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_true(ph_hub_partitioned(hub_of(s, 0)));
  assert_int_equal(missing_voters(s, 0), 3);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  for (int node = 0; node < 3; node++) assert_int_equal(missing_voters(s, node), 0);
  sc_crash(s, "2");
  assert_nothing_is_lost(s, 0);
  sc_free(s);
}

static void a_replacement_under_a_forgotten_name_keeps_its_vote(void **) {
  sc *s = with_a_count(3, MAJORITY_OF_THREE);
  sc_crash(s, "2");
  hs_ms(s->w, 1000);
  sc_forget(s, 1, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(missing_voters(s, 0), 0);
  sc_restart(s, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_crash(s, "2");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(missing_voters(s, 0), 1);
  sc_free(s);
}

/* ---- Copies of a storage */

/* Node 3 has never joined, and is down. Its disk is a copy of that of node 0. */
static sc *with_a_clone(const char *strategy) {
  sc *s = sc_apart(4, strategy, SC_ALWAYS);
  sc_crash(s, "3");
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  hs_disk_copy(&s->w->n[3].disk, &s->w->n[0].disk);
  sc_count_to(s, 0, 2, 5);
  return s;
}

static void assert_only_the_clone_has_ended(sc *s) {
  hs_ms(s->w, SC_SILENCE_MS);
  assert_true(s->w->n[3].disk.is_copy);
  assert_null(hub_of(s, 3));
  assert_false(s->w->n[0].disk.is_copy);
  await_ready(s, "012");
  assert_nothing_is_lost(s, 1);
}

static void a_copy_of_a_running_members_storage_is_marked(void **) {
  static const char *const strategies[] = {SC_TWO_OF_THREE, SC_DEFAULT};
  for (size_t i = 0; i < sizeof strategies / sizeof *strategies; i++) {
    sc *s = with_a_clone(strategies[i]);
    uint32_t starts = s->w->starts[s->id];
    sc_restart(s, "3");
    assert_only_the_clone_has_ended(s);
    assert_int_equal(s->w->starts[s->id], starts);
    sc_free(s);
  }
}

static void a_torn_copy_leaves_the_original_its_id(void **) {
  for (int has_quorum = 0; has_quorum < 2; has_quorum++) {
    sc *s = with_a_clone(has_quorum ? SC_TWO_OF_THREE : SC_DEFAULT);
    const ph_peers *original = &hub_of(s, 0)->durable.peers;
    uint64_t id = original->self->status.id;
    s->w->n[3].disk.store.is_incomplete = true;
    sc_restart(s, "3");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(original->self->status.id, id);
    await_ready(s, "0123");
    assert_nothing_is_lost(s, 1);
    sc_free(s);
  }
}

static void a_moved_storage_with_a_short_log_gives_up_its_id(void **) {
  sc *s = with_a_clone(SC_TWO_OF_THREE);
  uint64_t id = hub_of(s, 0)->durable.peers.self->status.id;
  sc_crash(s, "0");
  s->w->n[3].disk.store.is_incomplete = true;
  sc_restart(s, "3");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_true(ph__is_dead(ph__peer(hub_of(s, 1), id)));
  assert_nothing_is_lost(s, 1);
  sc_free(s);
}

static void a_copy_waits_for_a_member_that_is_stalled(void **) {
  sc *s = with_a_clone(SC_TWO_OF_THREE);
  hs_away(s->w, 0, 3000);
  sc_restart(s, "3");
  hs_ms(s->w, 2500);
  assert_false(s->w->n[3].disk.is_copy);
  assert_int_not_equal(ph_hub_readiness(hub_of(s, 3)), PH_READY);
  assert_only_the_clone_has_ended(s);
  sc_free(s);
}

static void the_original_name_keeps_the_storage_when_all_start_together(void **) {
  sc *s = with_a_clone(SC_TWO_OF_THREE);
  sc_crash(s, "012");
  sc_restart(s, "3");
  hs_ms(s->w, 100);
  sc_restart(s, "012");
  assert_only_the_clone_has_ended(s);
  sc_free(s);
}

/* The old machine hangs, and the members notice that only after the new one has greeted them. */
static void a_storage_that_was_moved_joins_when_its_old_node_is_down(void **) {
  sc *s = with_a_clone(SC_TWO_OF_THREE);
  hs_pause(s->w, 0, true);
  hs_disk_copy(&s->w->n[3].disk, &s->w->n[0].disk);
  sc_restart(s, "3");
  await_ready(s, "123");
  assert_false(s->w->n[3].disk.is_copy);
  assert_nothing_is_lost(s, 3);
  hs_pause(s->w, 0, false);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(disks_are_replaced_as_fast_as_readiness_allows),
      cmocka_unit_test(a_ready_node_counts_single_copies_and_stays_ready),
      cmocka_unit_test(a_failing_disk_is_counted_and_delays_no_readiness),
      cmocka_unit_test(a_slow_disk_is_reported_until_it_is_fast_again),
      cmocka_unit_test(nodes_that_start_in_sequence_are_ready_while_they_wait),
      cmocka_unit_test(a_roster_that_waits_for_an_absent_node_delays_no_readiness),
      cmocka_unit_test(an_old_forget_does_not_hit_the_replacement),
      cmocka_unit_test(a_delayed_forget_does_not_hit_the_replacement),
      cmocka_unit_test(a_node_that_was_away_does_not_give_up_a_renamed_storage),
      cmocka_unit_test(a_forgotten_node_loses_its_vote_once_there_is_a_quorum),
      cmocka_unit_test(a_replacement_under_a_forgotten_name_keeps_its_vote),
      cmocka_unit_test(a_copy_of_a_running_members_storage_is_marked),
      cmocka_unit_test(a_torn_copy_leaves_the_original_its_id),
      cmocka_unit_test(a_moved_storage_with_a_short_log_gives_up_its_id),
      cmocka_unit_test(a_copy_waits_for_a_member_that_is_stalled),
      cmocka_unit_test(the_original_name_keeps_the_storage_when_all_start_together),
      cmocka_unit_test(a_storage_that_was_moved_joins_when_its_old_node_is_down),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
