/* An observer that reaches the members of two clusters. */
#include "scenario.h"

enum { OBSERVER = 4, ONLY_IN_FIRST = 2000, ONLY_IN_SECOND, FIRST_COUNT = 2, SECOND_COUNT = 5 };

static const sc_storage storages[] = {SC_MEMORY, SC_ALWAYS};

/* Nodes 0 and 1 are the first cluster, 2 and 3 the second. Each cluster has the counter and a child
 * of its own. The observer has not joined yet. */
static void found_both(sc *s) {
  sc_partition(s, "01|23");
  sc_await_view(s, "01");
  sc_await_view(s, "23");
  hs_ms(s->w, SC_SILENCE_MS); /* for leases */
  sc_start(s, 0);
  sc_start(s, 2);
  sc_count_to(s, 0, 0, FIRST_COUNT);
  sc_count_to(s, 2, 0, SECOND_COUNT);
  hs_start_all(s->w, 0, ONLY_IN_FIRST, 1, "ok");
  hs_start_all(s->w, 2, ONLY_IN_SECOND, 1, "ok");
  s->w->config.observes = true;
  assert_int_equal(hs_add_alone(s->w), OBSERVER);
  s->w->config.observes = false;
}

static sc *with_two_clusters(sc_storage storage) {
  sc *s = sc_apart(4, SC_TWO_OF_THREE, storage);
  for (int node = 0; node < 4; node++) s->w->n[node].node.join_hooks = (ph_join_hooks){0};
  found_both(s);
  return s;
}

static void assert_clusters_are_untouched(sc *s) {
  assert_int_equal(s->w->starts[s->id], 2);
  assert_int_equal(s->w->starts[ONLY_IN_FIRST], 1);
  assert_int_equal(s->w->starts[ONLY_IN_SECOND], 1);
  for (int node = 0; node < OBSERVER; node++) {
    assert_int_equal(hs_known(s->w, node), 2);
    assert_int_equal(sc_read(s, node, SC_PATIENCE_MS), node < 2 ? FIRST_COUNT : SECOND_COUNT);
  }
}

static void reconnect(sc *s, const char *sides) {
  sc_partition(s, sides);
  hs_ms(s->w, SC_SILENCE_MS);
}

static void an_observer_without_members_reports_that_it_cannot_forget(void **) {
  sc *s = with_two_clusters(SC_ALWAYS);
  ph_node *observer = &s->w->n[OBSERVER].node;
  hs_join(s->w, OBSERVER, 0);
  reconnect(s, "014|23");
  assert_int_equal(ph_node_forget(observer, "gone@sim", 8), 0);
  reconnect(s, "01|23|4");
  assert_int_equal(ph_node_forget(observer, "gone@sim", 8), PH_ENOCONN);
  sc_free(s);
}

static void an_observer_carries_nothing_between_clusters_that_refuse_each_other(void **) {
  for (size_t i = 0; i < sizeof storages / sizeof *storages; i++) {
    sc *s = with_two_clusters(storages[i]);
    reconnect(s, "");
    assert_clusters_are_untouched(s);
    int64_t count = sc_read(s, OBSERVER, SC_PATIENCE_MS);
    assert_true(count == FIRST_COUNT || count == SECOND_COUNT);

    hs_stop_all(s->w, OBSERVER, s->id, 1);
    hs_ms(s->w, SC_SILENCE_MS);
    int other = count == FIRST_COUNT ? 2 : 0;
    assert_int_equal(sc_read(s, other, SC_PATIENCE_MS), FIRST_COUNT + SECOND_COUNT - count);
    assert_int_equal(sc_read(s, 2 - other, SC_PATIENCE_MS), PH_ENOCHILD);
    sc_free(s);
  }
}

static void an_observer_does_not_change_to_the_refused_cluster_in_a_partition(void **) {
  sc *s = with_two_clusters(SC_ALWAYS);
  reconnect(s, "014|23");
  reconnect(s, "");
  reconnect(s, "01|23|4");
  reconnect(s, "01|234");
  assert_true(sc_read(s, OBSERVER, SC_SILENCE_MS) < 0);
  reconnect(s, "");
  assert_int_equal(sc_read(s, OBSERVER, SC_PATIENCE_MS), FIRST_COUNT);
  assert_clusters_are_untouched(s);
  sc_free(s);
}

static void an_observer_follows_a_cluster_that_is_founded_anew(void **) {
  sc *s = with_two_clusters(SC_MEMORY);
  reconnect(s, "014|23");
  reconnect(s, "");
  sc_crash(s, "01");
  hs_ms(s->w, SC_SILENCE_MS); /* the observer notices, and forgets the children */
  sc_partition(s, "014|23");
  for (int node = 0; node < 2; node++) hs_restart(s->w, node);
  reconnect(s, "014|23");
  sc_start(s, OBSERVER);
  sc_count_to(s, OBSERVER, 0, 1);
  reconnect(s, "");
  sc_count_to(s, OBSERVER, 1, 2);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SECOND_COUNT);
  assert_int_equal(hs_known(s->w, 0), 1);
  sc_free(s);
}

/* A node without a storage restarts without a cluster. The observer must not give it the children
 * of the first cluster just before it enters the second one, nor lose it if it enters the first. */
static void an_observer_waits_until_a_restarted_node_has_entered_a_cluster(void **) {
  for (int node = 1; node < OBSERVER; node += 2) {
    sc *s = with_two_clusters(SC_MEMORY);
    reconnect(s, "014|23");
    reconnect(s, "");
    hs_crash(s->w, node);
    hs_ms(s->w, SC_SILENCE_MS);
    int partner = node - 1, other = (node + 1) % OBSERVER;
    hs_restart(s->w, node);
    for (int i = 0; i < OBSERVER; i++) {
      uint32_t us = i == partner ? 5000 : 100000;
      if (i != node) ph_memnet_delay(s->w->net, node, i, us, us);
    }
    hs_join(s->w, OBSERVER, node);
    hs_join(s->w, node, partner);
    hs_ms(s->w, 2 * SC_SILENCE_MS);
    assert_int_equal(hs_known(s->w, partner), 2);
    assert_int_equal(hs_known(s->w, other), 2);
    assert_int_equal(s->w->n[OBSERVER].hub->members.others, 2);
    assert_int_equal(sc_read(s, OBSERVER, SC_PATIENCE_MS), FIRST_COUNT);
    assert_int_equal(sc_read(s, 3, SC_PATIENCE_MS), SECOND_COUNT);
    sc_free(s);
  }
}

/* Node 3 founds its cluster alone, so that cluster is provisional. */
static void an_observer_follows_a_cluster_that_gives_way(void **) {
  sc *s = sc_apart(4, SC_ANY_SIDE, SC_ALWAYS);
  for (int node = 0; node < 4; node++) s->w->n[node].node.join_hooks = (ph_join_hooks){0};
  reconnect(s, "012|3");
  sc_start(s, 0);
  sc_start(s, 3);
  sc_count_to(s, 0, 0, FIRST_COUNT);
  sc_count_to(s, 3, 0, SECOND_COUNT);
  s->w->config.observes = true;
  assert_int_equal(hs_add_alone(s->w), OBSERVER);
  reconnect(s, "012|34");
  assert_int_equal(sc_read(s, OBSERVER, SC_PATIENCE_MS), SECOND_COUNT);
  reconnect(s, "");
  sc_await_view(s, "0123");
  assert_int_equal(s->w->n[OBSERVER].hub->members.others, 4);
  assert_int_equal(sc_read(s, OBSERVER, SC_PATIENCE_MS), FIRST_COUNT);
  sc_free(s);
}

/* The resumed observer still has the members of the former cluster when the new one greets it. */
static void a_paused_observer_follows_a_cluster_that_has_replaced_its_own(void **) {
  for (int has_new_names = 0; has_new_names < 2; has_new_names++) {
    sc *s = sc_apart(4, SC_TWO_OF_THREE, SC_MEMORY);
    for (int node = 0; node < 4; node++) s->w->n[node].node.join_hooks = (ph_join_hooks){0};
    reconnect(s, "01|23");
    sc_start(s, 0);
    sc_count_to(s, 0, 0, FIRST_COUNT);
    s->w->config.observes = true;
    assert_int_equal(hs_add_alone(s->w), OBSERVER);
    s->w->config.observes = false;
    reconnect(s, "014|23");
    assert_int_equal(sc_read(s, OBSERVER, SC_PATIENCE_MS), FIRST_COUNT);

    hs_pause(s->w, OBSERVER, true);
    for (int node = 0; node < 2; node++) hs_cut(s->w, node, OBSERVER, true);
    for (int node = 0; node < 2; node++) hs_hub_free(s->w, node);
    for (int node = 0; node < 2 && !has_new_names; node++) hs_hub(s->w, node);
    hs_ms(s->w, SC_SILENCE_MS);
    int first = has_new_names ? 2 : 0;
    sc_start(s, first);
    sc_count_to(s, first, 0, SECOND_COUNT);
    hs_ms(s->w, SC_SILENCE_MS);

    hs_pause(s->w, OBSERVER, false);
    for (int node = first; node < first + 2; node++) hs_cut(s->w, node, OBSERVER, false);
    hs_join(s->w, first, OBSERVER);
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(sc_read(s, OBSERVER, SC_PATIENCE_MS), SECOND_COUNT);
    sc_free(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(an_observer_without_members_reports_that_it_cannot_forget),
      cmocka_unit_test(an_observer_carries_nothing_between_clusters_that_refuse_each_other),
      cmocka_unit_test(an_observer_does_not_change_to_the_refused_cluster_in_a_partition),
      cmocka_unit_test(an_observer_follows_a_cluster_that_is_founded_anew),
      cmocka_unit_test(an_observer_waits_until_a_restarted_node_has_entered_a_cluster),
      cmocka_unit_test(an_observer_follows_a_cluster_that_gives_way),
      cmocka_unit_test(a_paused_observer_follows_a_cluster_that_has_replaced_its_own),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
