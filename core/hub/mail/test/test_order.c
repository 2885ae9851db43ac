/* A stop that a node asks for after a start: it stops that start, whether it is known yet or not.
 */
#include "hub/test/hubsim.h"

static hs *world(uint64_t seed, int nodes) {
  hs *s = malloc(sizeof *s);
  assert_non_null(s);
  hs_init(s, seed);
  for (int i = 0; i < nodes; i++) hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  return s;
}

static void end(hs *s) {
  hs_end(s);
  free(s);
}

static void a_stop_right_behind_the_start(void **) {
  for (int nodes = 1; nodes <= 3; nodes += 2) {
    hs *s = world(1, nodes);
    hs_op a, b;
    assert_int_equal(hs_start(s, 0, &a, 0, 5000, "ok", "permanent"), 0);
    assert_int_equal(hs_stop(s, 0, &b, 2500, 2500), 0);
    hs_op_wait(s, &a, 10000);
    hs_op_wait(s, &b, 10000);
    assert_int_equal(b.stopped, 2500);
    for (int i = 0; i < 2500; i++) assert_int_equal(a.ok[i], 1);
    hs_op_end(&a);
    hs_op_end(&b);
    assert_true(hs_until(s, hs_quiet, NULL, 60000));
    assert_int_equal(hs_known(s, 0), 2500);
    for (int i = 2500; i < 5000; i++) assert_int_equal(s->runs[i], 0);
    end(s);
  }
}

static void a_stop_of_a_start_that_takes_its_time(void **) {
  hs *s = world(2, 3);
  hs_op a, b;
  assert_int_equal(hs_start(s, 1, &a, 0, 20, "never", "permanent"), 0);
  assert_int_equal(hs_stop(s, 1, &b, 0, 20), 0);
  hs_op_wait(s, &b, 1000); /* long before the start's timeout */
  hs_op_wait(s, &a, 1000);
  assert_int_equal(b.stopped, 20);
  assert_int_equal(a.failed, 20);
  hs_op_end(&a);
  hs_op_end(&b);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  assert_int_equal(hs_known(s, 2), 0);
  end(s);
}

/* the start's failure may come first: then there is nothing to stop; either way it is gone */
static void a_stop_of_a_start_that_fails(void **) {
  hs *s = world(3, 3);
  hs_op a, b;
  assert_int_equal(hs_start(s, 0, &a, 0, 30, "fail", "permanent"), 0);
  assert_int_equal(hs_stop(s, 0, &b, 0, 30), 0);
  hs_op_wait(s, &a, 1000);
  hs_op_wait(s, &b, 1000);
  assert_int_equal(a.failed, 30);
  for (int i = 0; i < 30; i++) {
    ph_op_row r;
    ph_op_row_get(b.op, (size_t)i, &r);
    if (r.status == PH_ROW_ERROR) assert_int_equal(r.err, PH_ENOTFOUND);
  }
  hs_op_end(&a);
  hs_op_end(&b);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  assert_int_equal(hs_known(s, 1), 0);
  end(s);
}

static void a_start_behind_the_stop_is_not_its_business(void **) {
  hs *s = world(4, 3);
  hs_op a, b;
  assert_int_equal(hs_stop(s, 0, &b, 0, 10), 0);
  assert_int_equal(hs_start(s, 0, &a, 0, 10, "ok", "permanent"), 0);
  hs_op_wait(s, &a, 1000);
  hs_op_wait(s, &b, 1000);
  assert_int_equal(a.started, 10);
  assert_int_equal(b.failed, 10);
  hs_op_end(&a);
  hs_op_end(&b);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  assert_int_equal(hs_known(s, 1), 10);
  end(s);
}

static void expect(hs *s, int node, int id, bool start, bool ok) {
  hs_op o;
  if (start)
    assert_int_equal(hs_start(s, node, &o, id, 1, "ok", "permanent"), 0);
  else
    assert_int_equal(hs_stop(s, node, &o, id, 1), 0);
  hs_op_wait(s, &o, 1000);
  assert_int_equal(o.failed, !ok);
  hs_op_end(&o);
}

/* What one node has been told holds for what another is asked then, though it may not have heard of
 * it. */
static void each_answer_holds_for_the_next_request(void **) {
  hs *s = world(6, 3);
  hs_options.check_existing = false;
  for (int i = 0; i < 300; i++) {
    int a = i % 3, b = (i + 1) % 3, c = (i + 2) % 3;
    expect(s, a, i, true, true);
    expect(s, b, i, true, false);
    expect(s, c, i, false, true);
    expect(s, a, i, true, true);
    expect(s, b, i, false, true);
    expect(s, c, i, false, false);
  }
  hs_options.check_existing = true;
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  assert_int_equal(hs_known(s, 0), 0);
  end(s);
}

static void what_is_known_does_not_wait_for_a_silent_node(void **) {
  hs *s = world(7, 3);
  hs_op a, b;
  hs_start_all(s, 1, 0, 30, "ok");
  hs_ms(s, 10);
  hs_pause(s, 2, true);
  hs_options.check_existing = false;
  assert_int_equal(hs_start(s, 0, &a, 0, 30, "ok", "permanent"), 0);
  hs_options.check_existing = true;
  assert_int_equal(hs_stop(s, 0, &b, 30, 30), 0);
  hs_op_wait(s, &a, 3400);
  hs_op_wait(s, &b, 100);
  for (int i = 0; i < 30; i++) {
    assert_int_equal(a.err[i], PH_EALREADY);
    assert_int_equal(b.err[i], PH_ENOTFOUND);
  }
  hs_op_end(&a);
  hs_op_end(&b);
  hs_pause(s, 2, false);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  assert_int_equal(hs_known(s, 0), 30);
  end(s);
}

/* The stop hangs on its way to n2, whose clock is behind: it comes when the ids are started there.
 */
static void a_stop_that_comes_late_ends_nothing_that_was_started_since(void **) {
  hs *s = world(8, 3);
  hs_op a, b;
  ph_memnet_skew(s->net, 0, 10000);
  hs_cut_way(s, 0, 2, true);
  assert_int_equal(hs_stop(s, 0, &a, 0, 30), 0);
  hs_op_wait(s, &a, 3100);
  assert_int_equal(a.failed, 30);
  assert_int_equal(hs_start(s, 2, &b, 0, 30, "ok", "permanent"), 0);
  hs_ms(s, 500);
  hs_cut_way(s, 0, 2, false);
  hs_op_wait(s, &b, 5000);
  assert_int_equal(b.started, 30);
  assert_true(hs_until(s, hs_quiet, NULL, 60000));
  assert_int_equal(hs_known(s, 0), 30);
  hs_op_end(&a);
  hs_op_end(&b);
  end(s);
}

static bool decides(hs *s, int node, int id) {
  char text[16];
  size_t n = (size_t)snprintf(text, sizeof text, "c%d", id);
  ph_hub *h = s->n[node].hub;
  return ph__arbiter_of(h, ph_ring_hash(text, n)) == &h->self;
}

/* Node 2 decides about a child that runs elsewhere, and is stopped before it reads a stop. The
 * child ends by itself, so the others answer the stop without it, and node 0, whose clock is
 * behind, starts the child anew. Node 2 wakes and reads the stop while it has no quorum. */
static void a_stop_of_an_earlier_view_ends_nothing(void **) {
  enum { IDS = 30 };
  hs *s = hs_new(9);
  hs_op o;
  int id = 0;
  s->hb_timeout = 2000;
  hs_mirror(s, true);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=2");
  hs_strategy(s, PH_MIGRATION, "cold_swap max_defer_time=1000"); /* for the temporary children */
  hs_form(s, 3);
  assert_int_equal(hs_start(s, 0, &o, 0, IDS, "ok", "temporary"), 0);
  hs_op_wait(s, &o, 10000);
  assert_int_equal(o.started, IDS);
  hs_op_end(&o);
  hs_ms(s, 10000); /* they have leases by then */
  while (!decides(s, 2, id) || s->live[2][id]) assert_true(++id < IDS);
  ph_memnet_skew(s->net, 0, -60000);
  hs_pause(s, 2, true);
  assert_int_equal(hs_stop(s, 1, &o, id, 1), 0);
  hs_ms(s, 10);
  hs_kill_child(s, id, "oops");
  hs_op_wait(s, &o, 10000);
  assert_int_equal(o.stopped, 1);
  hs_op_end(&o);
  assert_true(decides(s, 0, id));
  hs_start_all(s, 0, id, 1, "ok");
  for (int i = 0; i < 2; i++) { /* it has a quorum again before all act on one view */
    ph_memnet_delay(s->net, i, 2, 150000, 150000);
    ph_memnet_delay(s->net, 2, i, 150000, 150000);
  }
  hs_pause(s, 2, false);
  hs_rest(s, IDS);
  hs_free(s);
}

/* deaf children take 5 s to end, longer than it takes to repeat a request that has no answer */
static void a_start_behind_a_stop_that_takes_its_time(void **) {
  for (int nodes = 1; nodes <= 3; nodes += 2) {
    hs *s = world(5, nodes);
    hs_op a, b;
    hs_start_all(s, 0, 0, 10, "deaf");
    assert_int_equal(hs_stop(s, 0, &b, 0, 10), 0);
    hs_ms(s, 500);
    assert_int_equal(hs_start(s, nodes - 1, &a, 0, 10, "ok", "permanent"), 0);
    hs_op_wait(s, &b, 6000);
    hs_op_wait(s, &a, 1000);
    assert_int_equal(b.stopped, 10);
    assert_int_equal(a.started, 10);
    hs_op_end(&a);
    hs_op_end(&b);
    assert_true(hs_until(s, hs_quiet, NULL, 60000));
    assert_int_equal(hs_known(s, 0), 10);
    end(s);
  }
}

/* Node 2 is in a long call: it finds a stop, a start from another node, and the stop once more, as
 * it had no answer. */
static void a_stop_that_comes_twice_counts_once(void **) {
  hs *s = world(8, 3);
  hs_op a, b;
  hs_start_all(s, 0, 0, 30, "deaf");
  hs_ms(s, 10);
  hs_away(s, 2, 4000);
  assert_int_equal(hs_stop(s, 0, &b, 0, 30), 0);
  hs_ms(s, 2900);
  hs_options.check_existing = false;
  assert_int_equal(hs_start(s, 1, &a, 0, 30, "ok", "permanent"), 0);
  hs_options.check_existing = true;
  hs_op_wait(s, &b, 10000);
  hs_op_wait(s, &a, 10000);
  assert_int_equal(b.stopped, 30);
  assert_int_equal(a.started, 30);
  hs_op_end(&a);
  hs_op_end(&b);
  end(s);
}

static void the_node_that_decides_dies_between(void **) {
  for (uint64_t seed = 0; seed < 20; seed += te_stride()) {
    hs *s = world(10 + seed, 3);
    hs_op a, b;
    assert_int_equal(hs_start(s, 0, &a, 0, 200, "ok", "permanent"), 0);
    hs_ms(s, seed % 2);
    assert_int_equal(hs_stop(s, 0, &b, 0, 200), 0);
    hs_ms(s, seed % 3);
    hs_crash(s, 1);
    hs_op_wait(s, &a, 15000);
    hs_op_wait(s, &b, 15000);
    hs_op_end(&a);
    assert_true(hs_until(s, hs_quiet, NULL, 60000));
    for (int i = 0; i < 200; i++)
      if (b.ok[i] == 1) assert_int_equal(s->runs[i], 0);
    hs_op_end(&b);
    end(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_stop_right_behind_the_start),
      cmocka_unit_test(a_stop_of_a_start_that_takes_its_time),
      cmocka_unit_test(a_stop_of_a_start_that_fails),
      cmocka_unit_test(a_start_behind_the_stop_is_not_its_business),
      cmocka_unit_test(each_answer_holds_for_the_next_request),
      cmocka_unit_test(what_is_known_does_not_wait_for_a_silent_node),
      cmocka_unit_test(a_stop_that_comes_late_ends_nothing_that_was_started_since),
      cmocka_unit_test(a_stop_of_an_earlier_view_ends_nothing),
      cmocka_unit_test(a_start_behind_a_stop_that_takes_its_time),
      cmocka_unit_test(a_stop_that_comes_twice_counts_once),
      cmocka_unit_test(the_node_that_decides_dies_between),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
