/* Founding a cluster, and what happens when two clusters meet. */
#include "hub/host/backup.h"
#include "scenario.h"

enum { FOUNDING_TIMEOUT_MS = 10000 }; /* of hs_init */
enum { LONG_PARTITION_MS = 660000 };

static void increment_on_demand(sc *s, int node, hs_call *c) {
  *c = (hs_call){.s = s->w, .node = node, .id = s->id, .fn = "ok", .number = SC_INCREMENT};
  hs_call_begin(c);
}

/* Node 2 loses its storage, and restarts behind a partition. */
static sc *with_an_emptied_node(void) {
  sc *s = sc_new(3, SC_ANY_SIDE, SC_ALWAYS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 5);
  sc_crash(s, "2");
  hs_disk_wipe(&s->w->n[2].disk);
  sc_partition(s, "01|2");
  sc_restart(s, "2");
  return s;
}

static void an_empty_node_waits_for_the_nodes_that_it_is_to_join(void **) {
  hs_call c;
  sc *s = with_an_emptied_node();
  increment_on_demand(s, 2, &c);
  hs_ms(s->w, FOUNDING_TIMEOUT_MS / 2);
  assert_true(c.busy);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_false(c.busy);
  assert_int_equal(c.err, 0);
  assert_int_equal(c.result, 6);
  assert_int_equal(s->errors, 0);
  sc_free(s);
}

static void an_empty_seed_waits_for_the_nodes_that_join_it(void **) {
  hs_call c;
  sc *s = sc_new(3, SC_DEFAULT, SC_ALWAYS);
  s->seeds = "2";
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 5);
  sc_crash(s, "2");
  hs_disk_wipe(&s->w->n[2].disk);
  sc_partition(s, "01|2");
  sc_restart(s, "2");
  s->w->n[2].node.found_by = ph_due(&s->w->n[2].env, 3000);
  increment_on_demand(s, 2, &c);
  hs_ms(s->w, 2000);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_false(c.busy);
  assert_int_equal(c.result, 6);
  sc_free(s);
}

static void two_halves_that_are_both_quorums_found_no_clusters(void **) {
  hs_call calls[2];
  sc *s = sc_new(4, SC_TWO_OF_THREE, SC_ALWAYS);
  for (int i = 0; i < 4; i++) {
    s->w->n[i].node.join_hooks.all_joined = NULL; /* all have answered */
    s->w->n[i].hub->cfg.founding_timeout = UINT64_MAX;
  }
  sc_partition(s, "01|23");
  for (int i = 0; i < 2; i++) increment_on_demand(s, 2 * i, &calls[i]);
  hs_ms(s->w, FOUNDING_TIMEOUT_MS / 2);
  assert_true(calls[0].busy && calls[1].busy);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(calls[0].result + calls[1].result, 1 + 2);
  sc_free(s);
}

static bool node_1_has_a_link(hs *w, void *) {
  return ph_sys_node_named(&w->n[1].node.sys, w->n[0].name, strlen(w->n[0].name)) != NULL;
}

static void a_node_that_is_lost_before_the_hubs_have_met_has_not_answered(void **) {
  sc *s = sc_new(2, SC_ANY_SIDE, SC_ALWAYS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 5);
  sc_crash(s, "1");
  hs_disk_wipe(&s->w->n[1].disk);
  sc_restart(s, "1");
  assert_true(hs_until(s->w, node_1_has_a_link, NULL, SC_PATIENCE_MS));
  s->w->n[1].node.join_hooks.all_joined = NULL; /* A real node remembers who has answered. */
  sc_partition(s, "0|1");
  hs_call c;
  increment_on_demand(s, 1, &c);
  hs_ms(s->w, FOUNDING_TIMEOUT_MS / 2);
  assert_true(c.busy);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(c.result, 6);
  sc_free(s);
}

static void a_cluster_founded_by_timeout_gives_way_and_keeps_its_state(void **) {
  hs_call c;
  sc *s = with_an_emptied_node();
  s->w->n[2].hub->cfg.founding_size = 1;
  increment_on_demand(s, 2, &c);
  hs_ms(s->w, 2 * FOUNDING_TIMEOUT_MS);
  assert_int_equal(c.result, 1);
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 5);
  assert_int_equal(s->conflicts, 1);
  assert_int_equal(sc_discarded(s, 2), 1);
  sc_free(s);
}

static void forget_join_lists(sc *s) {
  for (int node = 0; node < s->w->count; node++) s->w->n[node].node.join_hooks = (ph_join_hooks){0};
}

/* ---- No minority founds a cluster */

static bool has_roster(sc *s, int node) {
  return s->w->n[node].hub->durable.roster.number != 0;
}

static void want_cluster(sc *s, const char *nodes) {
  for (; *nodes; nodes++) ph_hub_want_cluster(s->w->n[*nodes - '0'].hub);
  hs_ms(s->w, 3 * FOUNDING_TIMEOUT_MS);
}

static void a_node_that_restarts_while_it_is_cut_off_founds_no_cluster(void **) {
  static const char *const strategies[] = {SC_DEFAULT, SC_ANY_SIDE, "static_quorum quorum_size=2",
                                           "majority_quorum"};
  for (size_t i = 0; i < sizeof strategies / sizeof *strategies; i++) {
    sc *s = sc_new(3, strategies[i], SC_MEMORY);
    sc_start(s, 0);
    sc_count_to(s, 0, 0, 5);
    sc_crash(s, "2");
    sc_partition(s, "01|2");
    sc_restart(s, "2");
    want_cluster(s, "2");
    assert_false(has_roster(s, 2));
    sc_heal(s);
    sc_await_view(s, "012");
    sc_count_to(s, 2, 5, 6);
    assert_int_equal(s->conflicts + s->errors, 0);
    sc_free(s);
  }
}

static void half_of_the_join_list_founds_only_if_the_operator_says_so(void **) {
  for (uint32_t size = 0; size <= 2; size++) {
    sc *s = sc_apart(4, SC_DEFAULT, SC_MEMORY);
    for (int i = 0; i < 2; i++) s->w->n[i].hub->cfg.founding_size = size;
    sc_crash(s, "23");
    sc_heal(s);
    want_cluster(s, "0");
    assert_int_equal(has_roster(s, 0), size == 1);
    sc_forget(s, 0, "3");
    want_cluster(s, "0");
    assert_true(has_roster(s, 0));
    sc_free(s);
  }
}

/* The nodes have never met those of the other side. */
static sc *split_from_the_start(const char *seeds, const char *sides, uint32_t founding_size) {
  sc *s = sc_apart(5, SC_DEFAULT, SC_MEMORY);
  s->seeds = seeds;
  sc_crash(s, "01234");
  sc_partition(s, sides);
  sc_restart(s, "01234");
  for (int i = 0; i < 5; i++) s->w->n[i].hub->cfg.founding_size = founding_size;
  want_cluster(s, "01234");
  return s;
}

static void nodes_outside_the_join_list_make_no_majority(void **) {
  static const struct {
    const char *seeds, *sides, *founders;
  } cases[] = {{"01", "02|134", ""},    {"34", "03|124", ""},   {"0", "01|234", "01"},
               {"012", "01|234", "01"}, {"0123", "01|234", ""}, {"01234", "01|234", "234"}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    for (uint32_t size = 0; size <= 2; size += 2) {
      sc *s = split_from_the_start(cases[i].seeds, cases[i].sides, size);
      for (int node = 0; node < 5; node++)
        assert_int_equal(has_roster(s, node), strchr(cases[i].founders, '0' + node) != NULL);
      sc_heal(s);
      sc_await_view(s, "01234");
      sc_start(s, 4);
      sc_count_to(s, 0, 0, 1);
      assert_int_equal(s->conflicts + s->errors, 0);
      sc_free(s);
    }
  }
}

static void a_stale_seed_is_forgotten_at_any_member(void **) {
  sc *s = split_from_the_start("01", "0234|1", 0);
  sc_crash(s, "1");
  assert_false(has_roster(s, 0));
  sc_forget(s, 4, "1");
  want_cluster(s, "4");
  assert_true(has_roster(s, 0));
  sc_free(s);
}

/* The partition outlasts the time for which the majority counts its lost members. */
static void of_a_partition_only_the_majority_founds_whatever_the_founding_size(void **) {
  for (uint32_t size = 0; size <= 2; size++) {
    sc *s = sc_new(5, SC_DEFAULT, SC_MEMORY);
    sc_partition(s, "01|234");
    hs_ms(s->w, LONG_PARTITION_MS);
    for (int i = 0; i < 5; i++) s->w->n[i].hub->cfg.founding_size = size;
    want_cluster(s, "02");
    assert_false(has_roster(s, 0));
    assert_true(has_roster(s, 2));
    sc_heal(s);
    sc_await_view(s, "01234");
    sc_free(s);
  }
}

static void crashes_that_are_far_apart_do_not_add_up(void **) {
  sc *s = sc_new(5, SC_DEFAULT, SC_MEMORY);
  forget_join_lists(s);
  sc_crash(s, "34");
  hs_ms(s->w, LONG_PARTITION_MS);
  sc_crash(s, "2");
  want_cluster(s, "0");
  assert_true(has_roster(s, 0));
  sc_free(s);
}

static bool node_2_knows_the_cluster(hs *w, void *) {
  return w->n[2].hub->durable.cluster.id != 0;
}

static void a_minority_does_not_replace_a_founder_whose_roster_it_has_missed(void **) {
  sc *s = sc_new(3, SC_DEFAULT, SC_MEMORY);
  ph_hub_want_cluster(s->w->n[0].hub);
  assert_true(hs_until(s->w, node_2_knows_the_cluster, NULL, SC_PATIENCE_MS));
  sc_partition(s, "01|2");
  want_cluster(s, "2");
  assert_true(has_roster(s, 0));
  assert_false(has_roster(s, 2));
  sc_heal(s);
  sc_await_view(s, "012");
  sc_start(s, 2);
  sc_free(s);
}

/* ---- Two clusters meet */

static void two_established_clusters_refuse_each_other(void **) {
  sc *s = sc_apart(4, SC_ANY_SIDE, SC_ALWAYS);
  forget_join_lists(s);
  sc_partition(s, "01|23");
  sc_await_view(s, "01");
  sc_await_view(s, "23");
  sc_start(s, 0);
  sc_start(s, 2);
  sc_count_to(s, 0, 0, 2);
  sc_count_to(s, 2, 0, 5);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 2);
  assert_int_equal(sc_read(s, 3, SC_PATIENCE_MS), 5);
  assert_true(s->errors > 0);
  sc_free(s);
}

static int frames_before_use[2];

static bool use_at_frame(void *, hs_node *n, uint64_t, const uint8_t *, size_t) {
  if (frames_before_use[n - n->s->n]-- == 0) ph__cluster_use(n->hub);
  return false;
}

/* Each may have decided that the other one gives way. */
static void two_new_clusters_merge_if_they_are_first_used_while_they_meet(void **) {
  for (int i = 0; i < 16; i++) {
    sc *s = sc_apart(2, SC_ANY_SIDE, SC_ALWAYS);
    forget_join_lists(s);
    sc_partition(s, "0|1");
    for (int n = 0; n < 2; n++) ph_hub_want_cluster(s->w->n[n].hub);
    hs_ms(s->w, 2 * FOUNDING_TIMEOUT_MS);
    for (int n = 0; n < 2; n++) assert_true(s->w->n[n].hub->durable.roster.number > 0);
    frames_before_use[0] = i % 4;
    frames_before_use[1] = i / 4;
    s->w->hooks.frame = use_at_frame;
    sc_heal(s);
    sc_await_view(s, "01");
    sc_free(s);
  }
}

static void a_cluster_with_a_quorum_and_writes_never_gives_way(void **) {
  sc *s = sc_new(5, SC_ANY_SIDE, SC_MEMORY);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  sc_crash(s, "34");
  sc_partition(s, "012|34");
  sc_restart(s, "34");
  forget_join_lists(s);
  sc_await_view(s, "34");
  sc_start(s, 3);
  sc_count_to(s, 3, 0, 5);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 2);
  assert_int_equal(sc_read(s, 3, SC_PATIENCE_MS), 5);
  assert_int_equal(s->conflicts, 0);
  assert_string_equal(ph_hub_next_foreign(s->w->n[0].hub, NULL)->name, "n3@sim");
  sc_free(s);
}

/* Node 0 has counted to 2 alone. Nodes 1 and 2 wait for it in vain, and then count to 5. */
static sc *with_a_missed_node(sc_storage storage) {
  sc *s = sc_apart(3, SC_DEFAULT, storage);
  s->w->n[0].node.join_hooks = (ph_join_hooks){0};
  sc_partition(s, "0|12");
  sc_await_view(s, "12");
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  want_cluster(s, "1");
  sc_start(s, 1);
  sc_count_to(s, 1, 0, 5);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  return s;
}

static void a_single_node_keeps_its_states_if_others_have_founded_without_it(void **) {
  sc *s = with_a_missed_node(SC_ALWAYS);
  assert_int_equal(ph_hub_readiness(s->w->n[0].hub), PH_REFUSED);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 5);
  assert_int_equal(s->conflicts, 0);
  sc_crash(s, "12"); /* the remedy that the log names */
  for (int node = 1; node <= 2; node++) hs_disk_wipe(&s->w->n[node].disk);
  sc_restart(s, "12");
  sc_await_view(s, "012");
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 2);
  sc_free(s);
}

static void without_a_storage_nodes_give_way_to_the_one_that_they_have_missed(void **) {
  sc *s = with_a_missed_node(SC_MEMORY);
  sc_await_view(s, "012");
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 2);
  assert_true(s->conflicts > 0);
  sc_free(s);
}

/* Nodes 1 and 2 return empty behind a partition, with or without node 0 in their `join` lists. */
static void without_a_storage_the_younger_of_two_established_clusters_gives_way(void **) {
  for (int i = 0; i < 4; i++) {
    bool has_join_lists = i & 1, is_graceful = i & 2;
    sc *s = sc_new(3, SC_DEFAULT, SC_MEMORY);
    sc_start(s, 0);
    sc_count_to(s, 0, 0, 2);
    is_graceful ? sc_leave(s, "21") : sc_crash(s, "21");
    sc_partition(s, "0|12");
    sc_restart(s, "12");
    if (!has_join_lists) forget_join_lists(s);
    sc_await_view(s, "12");
    want_cluster(s, "1");
    sc_start(s, 1);
    sc_count_to(s, 1, 0, 5);
    assert_int_equal(s->conflicts, 0);
    sc_heal(s);
    sc_await_view(s, "012");
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 2);
    assert_true(s->conflicts > 0);
    sc_free(s);
  }
}

/* Nodes 0 and 1 have counted to 2, and nodes 2 and 3 to 5. Node 4 is down, and has never joined. */
static sc *with_rivals(void) {
  sc *s = sc_apart(5, SC_ANY_SIDE, SC_MEMORY);
  forget_join_lists(s);
  sc_crash(s, "4");
  sc_partition(s, "01|23");
  sc_await_view(s, "01");
  sc_await_view(s, "23");
  sc_start(s, 0);
  sc_start(s, 2);
  sc_count_to(s, 0, 0, 2);
  sc_count_to(s, 2, 0, 5);
  sc_heal(s);
  hs_ms(s->w, SC_SILENCE_MS);
  return s;
}

/* Its `join` list names both clusters, and the other one answers first. */
static void a_restarted_node_returns_to_its_own_of_two_clusters(void **) {
  sc *s = with_rivals();
  ph_memnet_delay(s->w->net, 0, 1, 50000, 50000);
  for (char node[] = "0"; *node < '2'; ++*node) {
    sc_crash(s, node);
    hs_ms(s->w, 1000);
    sc_restart(s, node);
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(sc_read(s, *node - '0', SC_PATIENCE_MS), 2);
  }
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 5);
  sc_free(s);
}

static bool joins_node_2(void *, const ph_nodeent *other) {
  return strcmp(other->name, "n2@sim") == 0;
}

static void a_new_node_stays_out_until_it_can_tell_its_cluster(void **) {
  sc *s = with_rivals();
  sc_restart(s, "4");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(ph_hub_readiness(s->w->n[4].hub), PH_REFUSED);
  s->w->n[4].node.join_hooks.joins = joins_node_2;
  sc_await_view(s, "234");
  assert_int_equal(sc_read(s, 4, SC_PATIENCE_MS), 5);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 2);
  sc_free(s);
}

static void a_provisional_cluster_gives_way_also_to_that_of_a_former_member(void **) {
  sc *s = sc_apart(4, SC_ANY_SIDE, SC_MEMORY);
  forget_join_lists(s);
  sc_await_view(s, "0");
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  sc_partition(s, "01|23");
  sc_await_view(s, "01");
  hs_ms(s->w, 100);
  sc_crash(s, "1");
  sc_partition(s, "0|123");
  sc_restart(s, "1");
  forget_join_lists(s);
  sc_await_view(s, "123");
  sc_start(s, 2);
  sc_count_to(s, 2, 0, 50);
  hs_ms(s->w, SC_SILENCE_MS);
  sc_partition(s, "0|23"); /* node 1 meets node 0 first */
  hs_ms(s->w, 500);
  sc_heal(s);
  sc_await_view(s, "0123");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 50);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_node_that_is_lost_before_the_hubs_have_met_has_not_answered),
      cmocka_unit_test(an_empty_seed_waits_for_the_nodes_that_join_it),
      cmocka_unit_test(two_halves_that_are_both_quorums_found_no_clusters),
      cmocka_unit_test(an_empty_node_waits_for_the_nodes_that_it_is_to_join),
      cmocka_unit_test(a_cluster_founded_by_timeout_gives_way_and_keeps_its_state),
      cmocka_unit_test(a_node_that_restarts_while_it_is_cut_off_founds_no_cluster),
      cmocka_unit_test(half_of_the_join_list_founds_only_if_the_operator_says_so),
      cmocka_unit_test(nodes_outside_the_join_list_make_no_majority),
      cmocka_unit_test(a_stale_seed_is_forgotten_at_any_member),
      cmocka_unit_test(of_a_partition_only_the_majority_founds_whatever_the_founding_size),
      cmocka_unit_test(crashes_that_are_far_apart_do_not_add_up),
      cmocka_unit_test(a_minority_does_not_replace_a_founder_whose_roster_it_has_missed),
      cmocka_unit_test(two_established_clusters_refuse_each_other),
      cmocka_unit_test(two_new_clusters_merge_if_they_are_first_used_while_they_meet),
      cmocka_unit_test(a_cluster_with_a_quorum_and_writes_never_gives_way),
      cmocka_unit_test(a_single_node_keeps_its_states_if_others_have_founded_without_it),
      cmocka_unit_test(without_a_storage_nodes_give_way_to_the_one_that_they_have_missed),
      cmocka_unit_test(without_a_storage_the_younger_of_two_established_clusters_gives_way),
      cmocka_unit_test(a_restarted_node_returns_to_its_own_of_two_clusters),
      cmocka_unit_test(a_new_node_stays_out_until_it_can_tell_its_cluster),
      cmocka_unit_test(a_provisional_cluster_gives_way_also_to_that_of_a_former_member),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
