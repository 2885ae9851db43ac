/* skip: valgrind (too slow there) */
/* What has ended stays so, whoever comes back after whatever time, and costs little. */
#include <time.h>

#include "hub/test/sessions.h"

static int tombs(hs *s, int node) {
  int n = 0;
  const ph_hub *h = s->n[node].hub;
  for (ph_list *l = h->registry.tombs.next; l != &h->registry.tombs; l = l->next) n++;
  return n;
}

static void nobody_runs(hs *s, int from, int n) {
  for (int i = from; i < from + n; i++) {
    assert_int_equal(s->runs[i], 0);
    assert_int_equal(s->most[i], 0);
  }
}

static void they_go_after_a_while(void **) {
  hs *s = hs_world(1, 3);
  hs_start_all(s, 0, 0, 5000, "ok");
  hs_rest(s, 5000); /* node 1 knows them all */
  hs_stop_all(s, 1, 0, 5000);
  hs_ms(s, 55000);
  for (int i = 0; i < 3; i++) assert_int_equal(tombs(s, i), 5000);
  hs_ms(s, 60000);
  for (int i = 0; i < 3; i++) {
    assert_int_equal(tombs(s, i), 0);
    assert_int_equal(ph_index_count(&s->n[i].hub->registry.rows), 0);
    for (size_t b = 0; b < PH_BUCKETS; b++)
      assert_int_equal(s->n[i].hub->registry.bucket_tombs[b], 0);
  }
  hs_free(s);
}

/* under starts and stops without end, when no two digests are ever equal */
static void they_go_while_others_come(void **) {
  hs *s = hs_world(2, 2);
  int most = 0;
  for (int round = 0; round < 120; round++) {
    int from = round % 40 * 100;
    hs_start_all(s, 0, from, 100, "ok");
    hs_op o;
    hs_ms(s, 1990);
    assert_int_equal(hs_stop(s, 1, &o, from, 100), 0);
    hs_start_all(s, 0, 10000 + round, 1, "ok"); /* so that something is always under way */
    hs_op_wait(s, &o, 1000);
    hs_op_end(&o);
    if (tombs(s, 0) > most) most = tombs(s, 0);
  }
  assert_in_range(most, 2900, 5000);
  hs_free(s);
}

static void a_crashed_node_that_comes_back_brings_nothing(void **) {
  hs *s = hs_world(3, 3);
  hs_start_all(s, 0, 0, 300, "ok");
  hs_ms(s, 100);
  hs_crash(s, 2);
  hs_stop_all(s, 0, 0, 100);
  hs_mark(s);
  hs_ms(s, 1000);
  hs_restart(s, 2);
  hs_join(s, 2, 0);
  hs_rest(s, 200);
  nobody_runs(s, 0, 100);
  hs_free(s);
}

/* behind a cut, for longer than tombstones are kept */
static void a_node_that_is_cut_off_for_long_brings_nothing(void **) {
  for (int restart = 0; restart < 2; restart++) {
    hs *s = hs_world(4, 3);
    hs_start_all(s, 0, 0, 100, "ok");
    hs_rest(s, 100);
    hs_cut(s, 2, 0, true);
    hs_cut(s, 2, 1, true);
    hs_ms(s, 20000);
    hs_stop_all(s, 0, 0, 50);
    hs_ms(s, 600000);
    for (int i = 0; i < 50; i++) assert_int_equal(s->runs[i], 1); /* there */
    if (restart) { /* it dies there; what comes back has nothing */
      hs_crash(s, 2);
      hs_restart(s, 2);
      hs_join(s, 2, 1);
    }
    hs_cut(s, 2, 0, false);
    hs_cut(s, 2, 1, false);
    hs_rest(s, 50);
    hs_mark(s);
    hs_ms(s, 100000);
    nobody_runs(s, 0, 50);
    for (int i = 0; i < 3; i++) assert_int_equal(tombs(s, i), 0);
    hs_free(s);
  }
}

/* node 1, which was cut off, still runs all that has been stopped, and meets node 2 */
static void brings_nothing_back(hs *s) {
  for (int i = 0; i < 60; i++) assert_int_equal(s->live[1][i], 1);
  hs_cut(s, 2, 1, false);
  hs_cut(s, 0, 1, false);
  hs_join(s, 2, 1);
  hs_rest(s, 0);
  for (int i = 0; i < 60; i++) assert_int_equal(s->live[2][i], 0);
}

/* A node that joined after the stop, and after its tombstones, knows what has ended: also when it
 * alone is left to meet the one that was cut off. */
static void a_newcomer_knows_what_ended_before_it_came(void **) {
  for (int how = 0; how < 3; how++) {
    hs *s = hs_world(5, 2);
    hs_start_all(s, 0, 0, 60, "ok");
    hs_rest(s, 60);
    hs_cut(s, 0, 1, true);
    hs_ms(s, 20000);
    hs_stop_all(s, 0, 0, 60);
    hs_ms(s, 200000);
    assert_int_equal(tombs(s, 0), 0);
    hs_add_alone(s);
    hs_cut(s, 2, 1, true);
    hs_join(s, 2, 0);
    hs_ms(s, 200000);
    if (how == 1) hs_leave(s, 0);
    if (how == 2) hs_crash(s, 0);
    hs_ms(s, 200000);
    brings_nothing_back(s);
    hs_free(s);
  }
}

/* All that the lost node has met are gone before they have noticed that it is lost. Those that are
 * left have never heard of it, and stop what it runs. */
static void nobody_needs_to_know_who_is_lost(void **) {
  for (int how = 0; how < 2; how++) {
    hs *s = hs_world(8, 2);
    hs_start_all(s, 0, 0, 60, "ok");
    hs_rest(s, 60);
    hs_cut(s, 0, 1, true);
    hs_add_alone(s);
    hs_cut(s, 2, 1, true);
    hs_join(s, 2, 0);
    hs_ms(s, 3000);
    hs_crash(s, 0);
    hs_ms(s, 20000);
    if (how == 1) { /* and begins anew */
      hs_restart(s, 0);
      hs_join(s, 0, 2);
      hs_ms(s, 1000);
    }
    hs_stop_all(s, 2, 0, 60);
    hs_ms(s, 200000);
    brings_nothing_back(s);
    hs_free(s);
  }
}

/* An arbiter dies when only one node has heard of its starts, and its successors have yet to hear
 * of them when they hear of a stop: it stops them all the same. */
static void a_stop_ends_what_its_arbiter_does_not_know(void **) {
  hs *s = hs_world(6, 4);
  hs_op o, x;
  hs_cut_way(s, 3, 1, true);
  hs_cut_way(s, 3, 2, true);
  hs_options.timeout = 30000;
  assert_int_equal(hs_start(s, 0, &o, 0, 60, "ok", "permanent"), 0);
  hs_ms(s, 2);
  hs_cut_way(s, 3, 0, true); /* so that it sees the crash last, by its heartbeats */
  hs_crash(s, 3);
  int alone = 0;
  for (int i = 0; i < 60; i++) alone += hs_row(s, 0, i)->live && !hs_row(s, 1, i);
  assert_in_range(alone, 5, 60);
  assert_int_equal(hs_stop(s, 0, &x, 0, 60), 0);
  hs_op_wait(s, &x, 30000);
  hs_options.timeout = 10000;
  assert_int_equal(x.stopped, 60);
  hs_op_wait(s, &o, 30000);
  hs_mark(s);
  hs_rest(s, 0);
  hs_ms(s, 60000);
  nobody_runs(s, 0, 60);
  hs_op_end(&o);
  hs_op_end(&x);
  hs_free(s);
}

/* CPU time, in clock ticks, of starting and stopping one child again and again */
static double churn(hs *s, int id, int rounds) {
  clock_t from = clock();
  for (int i = 0; i < rounds; i++) {
    hs_start_all(s, 0, id, 1, "ok");
    hs_stop_all(s, 0, id, 1);
  }
  return (double)(clock() - from);
}

static void the_tenthousandth_stop_of_a_child_costs_no_more_than_the_first(void **) {
  hs *s = hs_world(7, 1);
  (void)churn(s, 0, 12000);
  assert_int_equal(tombs(s, 0), 12000);
  double before = churn(s, 1, 1000), after = churn(s, 0, 1000);
  if (after > 5 * before) print_message("%.0f ticks a thousand times, then %.0f\n", before, after);
  assert_true(after <= 5 * before);
  hs_ms(s, 120000);
  assert_int_equal(tombs(s, 0), 0);
  hs_free(s);
}

static uint64_t bytes_sent(const hs *s) {
  uint64_t n = 0;
  for (int i = 0; i < s->count; i++) {
    ph_cluster_stats st;
    ph_cluster_stats_get(s->n[i].c, &st);
    n += st.bytes_out;
  }
  return n;
}

/* what all send when a cut heals during which so many children have come and gone on each side */
static uint64_t bytes_of_a_heal(int ended) {
  hs *s = hs_world(10, 2);
  hs_cut(s, 0, 1, true);
  hs_ms(s, 20000);
  for (int i = 0; i < 2; i++) {
    hs_start_all(s, i, 0, ended, "ok");
    hs_stop_all(s, i, 0, ended);
  }
  hs_ms(s, 100000);
  uint64_t before = bytes_sent(s);
  hs_cut(s, 0, 1, false);
  hs_ms(s, 30000);
  hs_rest(s, 0);
  assert_true(s->n[0].hub->registry.ended_top == s->n[1].hub->registry.ended_top);
  assert_int_equal(ph_index_count(&s->n[0].hub->registry.requester_at), 1);
  uint64_t sent = bytes_sent(s) - before;
  hs_free(s);
  return sent;
}

static void after_a_cut_ranges_are_told(void **) {
  uint64_t few = bytes_of_a_heal(100), many = bytes_of_a_heal(10000);
  if (many > few + few / 10)
    print_message("%d bytes, %d for 100 times as many\n", (int)few, (int)many);
  assert_true(many <= few + few / 10);
}

/* Memory follows the children that live, not those that have ended, whoever has started them. */
static void what_has_ended_takes_little_memory(void **) {
  static const int requesters[] = {1, 10, 100};
  for (int i = 0; i < 3; i++) {
    hs *s = hs_world(9, 1);
    sessions few = sessions_run(s, 100000, requesters[i]);
    hs_free(s);
    s = hs_world(9, 1);
    sessions many = sessions_run(s, 1000000, requesters[i]);
    hs_free(s);
    assert_true(many.ended > 9 * few.ended);
    assert_true(many.ranges <= many.live + (size_t)requesters[i]);
    assert_true(many.bytes <= 40 * many.live + 2048 * (size_t)requesters[i]);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(they_go_after_a_while),
      cmocka_unit_test(they_go_while_others_come),
      cmocka_unit_test(a_crashed_node_that_comes_back_brings_nothing),
      cmocka_unit_test(a_node_that_is_cut_off_for_long_brings_nothing),
      cmocka_unit_test(a_newcomer_knows_what_ended_before_it_came),
      cmocka_unit_test(nobody_needs_to_know_who_is_lost),
      cmocka_unit_test(a_stop_ends_what_its_arbiter_does_not_know),
      cmocka_unit_test(after_a_cut_ranges_are_told),
      cmocka_unit_test(what_has_ended_takes_little_memory),
      cmocka_unit_test(the_tenthousandth_stop_of_a_child_costs_no_more_than_the_first),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
