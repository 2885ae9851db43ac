/* Operations: when their arbiters go, when their hub goes, when they come in thousands. */
#include "hub/test/hubsim.h"

static hs *world(uint64_t seed, int nodes) {
  hs *s = malloc(sizeof *s);
  assert_non_null(s);
  hs_init(s, seed);
  for (int i = 0; i < nodes; i++) hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  hs_options.check_existing = false;
  return s;
}

static void end(hs *s) {
  hs_options.check_existing = true;
  hs_end(s);
  free(s);
}

static bool all_done(hs *, void *arg) {
  for (hs_op *o = arg; o->s; o++)
    if (!o->done) return false;
  return true;
}

static int error_of(hs_op *o, size_t i) {
  ph_op_row r;
  ph_op_row_get(o->op, i, &r);
  assert_int_equal(r.status, PH_ROW_ERROR);
  return r.err;
}

/* Node 0's requests are stuck on their way to node 2, which has started the same ids for node 1 and
 * dies: what node 0 is then the arbiter of, it refuses to itself. */
static void a_requester_becomes_the_arbiter(void **) {
  enum { N = 60 };
  hs *s = world(1, 3);
  hs_op o[N + 1] = {{0}}, theirs;
  hs_cut_way(s, 0, 2, true);
  for (int i = 0; i < N; i++) assert_int_equal(hs_start(s, 0, &o[i], i, 1, "ok", "permanent"), 0);
  hs_ms(s, 1);
  assert_int_equal(hs_start(s, 1, &theirs, 0, N, "ok", "permanent"), 0);
  hs_op_wait(s, &theirs, 5000);
  hs_ms(s, 10);
  hs_crash(s, 2);
  assert_true(hs_until(s, all_done, o, 20000));
  int mine = 0;
  for (int i = 0; i < N; i++) {
    assert_int_equal(o[i].ok[0] + theirs.ok[i], 3);
    if (o[i].ok[0] == 2) assert_int_equal(error_of(&o[i], 0), PH_EALREADY);
    mine += o[i].ok[0] == 1;
    hs_op_end(&o[i]);
  }
  assert_in_range(mine, 1, N - 1);
  hs_op_end(&theirs);
  assert_true(hs_until(s, hs_quiet, NULL, 20000));
  assert_int_equal(hs_known(s, 0), N);
  end(s);
}

static void thousands_of_operations_at_once(void **) {
  enum { N = 3000 };
  hs *s = world(2, 3);
  hs_op *o = calloc(N + 1, sizeof *o);
  for (int i = 0; i < N; i++)
    assert_int_equal(hs_start(s, i % 3, &o[i], i, 1, "ok", "permanent"), 0);
  assert_true(hs_until(s, all_done, o, 5000));
  for (int i = 0; i < N; i++) {
    assert_int_equal(o[i].started, 1);
    hs_op_end(&o[i]);
  }
  for (int i = 0; i < N; i++) assert_int_equal(hs_stop(s, (i + 1) % 3, &o[i], i, 1), 0);
  assert_true(hs_until(s, all_done, o, 5000));
  for (int i = 0; i < N; i++) {
    assert_int_equal(o[i].stopped, 1);
    hs_op_end(&o[i]);
  }
  free(o);
  assert_true(hs_until(s, hs_quiet, NULL, 5000));
  assert_int_equal(hs_known(s, 1), 0);
  end(s);
}

/* a small operation does not wait behind a large one */
static void operations_take_turns(void **) {
  hs *s = world(3, 1);
  hs_op large, small;
  assert_int_equal(hs_start(s, 0, &large, 100, 19000, "ok", "permanent"), 0);
  assert_int_equal(hs_start(s, 0, &small, 0, 10, "ok", "permanent"), 0);
  while (!small.done) {
    assert_false(large.done);
    (void)ph_sys_run(&s->n[0].node.sys, 1);
    ph_memnet_advance(s->net, ph_memnet_now(s->net) + 1);
  }
  assert_false(large.done);
  assert_in_range(s->n[0].hub->children.count, 10, 6000);
  hs_op_wait(s, &large, 5000);
  assert_int_equal(large.started, 19000);
  hs_op_end(&large);
  hs_op_end(&small);
  end(s);
}

/* Node 0 waits for the children that node 1 starts, and has asked for them twice. So its answers
 * need a second holder as it is asked for two stops. */
static void two_stops_answer_a_start_once(void **) {
  enum { N = 20 };
  hs *s = world(5, 3);
  hs_op theirs, o[4] = {{0}};
  assert_int_equal(hs_start(s, 1, &theirs, 0, N, "never", "permanent"), 0);
  hs_ms(s, 10);
  assert_int_equal(hs_start(s, 0, &o[0], 0, N, "ok", "permanent"), 0);
  hs_ms(s, 4000);
  assert_false(o[0].done);
  for (int i = 1; i < 3; i++) assert_int_equal(hs_stop(s, 0, &o[i], 0, N), 0);
  assert_true(hs_until(s, all_done, o, 5000));
  assert_int_equal(o[0].failed, N);
  assert_int_equal(error_of(&o[0], 0), PH_EALREADY);
  hs_op_wait(s, &theirs, 20000);
  for (int i = 0; i < 3; i++) hs_op_end(&o[i]);
  hs_op_end(&theirs);
  assert_true(hs_until(s, hs_quiet, NULL, 5000));
  end(s);
}

static bool has_left(hs *, void *arg) {
  return ((hs_node *)arg)->stopped;
}

/* What is not answered within 5 s gets not_alive, and runs nowhere. */
static void a_leaver_finishes_its_operations_or_gives_them_up(void **) {
  hs *s = world(4, 3);
  hs_op slow, never, stop;
  assert_int_equal(hs_start(s, 0, &slow, 0, 30, "slow", "permanent"), 0);
  assert_int_equal(hs_start(s, 0, &never, 100, 30, "never", "permanent"), 0);
  hs_ms(s, 50);
  assert_int_equal(hs_stop(s, 0, &stop, 0, 10), 0);
  hs_leave(s, 0);
  assert_true(hs_until(s, has_left, &s->n[0], 5000));
  assert_int_equal(stop.failed, 0);
  assert_int_equal(never.failed, 30);
  assert_true(slow.failed <= 10); /* those that were stopped before they ran */
  for (size_t i = 0; i < 30; i++) assert_int_equal(error_of(&never, i), PH_ENOTALIVE);
  hs_ms(s, 60000);
  assert_true(hs_quiet(s, NULL));
  assert_int_equal(hs_known(s, 1), 20);
  for (int i = 0; i < 200; i++) assert_int_equal(s->runs[i], i >= 10 && i < 30);
  hs_op_end(&slow); /* they outlive their hub */
  hs_op_end(&never);
  hs_op_end(&stop);
  end(s);
}

/* Node 1 is in a long call: what was to run there does not, and whose word was to back the answers
 * is silent. */
static void a_busy_node_holds_up_no_answer(void **) {
  for (int nodes = 2; nodes <= 4; nodes++) {
    hs *s = world(8, nodes);
    hs_op o;
    hs_options.timeout = 800;
    hs_away(s, 1, 20000);
    for (int i = 0; i < nodes; i++) {
      if (i == 1) continue;
      assert_int_equal(hs_start(s, i, &o, i * 30, 30, "ok", "permanent"), 0);
      hs_op_wait(s, &o, nodes > 2 ? 950 : 1150);
      assert_in_range(o.started, 1, i == 0 ? 29 : 30); /* later ones do without the busy node */
      for (int k = 0; k < 30; k++)
        if (o.ok[k] == 2) assert_int_equal(o.err[k], PH_ENODETIMEOUT);
      hs_op_end(&o);
    }
    hs_options.timeout = 10000;
    end(s);
  }
}

static void a_node_whose_link_was_reset_holds_up_no_answer(void **) {
  hs *s = world(8, 2);
  hs_op o;
  hs_options.timeout = 800;
  hs_away(s, 1, 20000);
  ph_memnet_break(s->net, s->n[0].host, s->n[1].host);
  hs_ms(s, 100);
  assert_int_equal(s->n[0].hub->members.others, 1);
  assert_int_equal(hs_start(s, 0, &o, 0, 30, "ok", "permanent"), 0);
  hs_op_wait(s, &o, 1750);
  hs_op_end(&o);
  hs_options.timeout = 10000;
  end(s);
}

/* deaf children take 5 s to end */
static void a_leaver_takes_no_longer_than_it_may(void **) {
  for (int nodes = 1; nodes <= 2; nodes++) {
    hs *s = malloc(sizeof *s);
    assert_non_null(s);
    hs_init(s, 7);
    s->config.shutdown_timeout = 1000;
    for (int i = 0; i < nodes; i++) hs_add(s);
    assert_true(hs_until(s, hs_formed, NULL, 30000));
    hs_start_all(s, 0, 0, 20, "deaf");
    hs_mark(s);
    hs_leave(s, 0);
    assert_true(hs_until(s, has_left, &s->n[0], 1100));
    if (nodes > 1) {
      assert_true(hs_until(s, hs_quiet, NULL, 10000));
      assert_int_equal(hs_known(s, 1), 20);
    }
    for (int i = 0; i < 20; i++) assert_int_equal(s->most[i], 1);
    end(s);
  }
}

static void operations_outlive_their_hub(void **) {
  hs *s = world(5, 2);
  hs_op done, waits;
  ph_hub *h = s->n[0].hub;
  ph_spec *spec = hs_spec(s, h, "ok", "permanent");
  ph_op *never = ph_op_new(h, PH_OP_START, 2);
  assert_int_equal(ph_op_add(never, "c500", 4, spec, NULL), 0);
  assert_int_equal(hs_start(s, 0, &done, 0, 3, "fail", "permanent"), 0);
  hs_op_wait(s, &done, 1000);
  assert_int_equal(hs_start(s, 0, &waits, 10, 3, "never", "permanent"), 0);
  hs_ms(s, 10);
  hs_hub_free(s, 0);
  assert_true(waits.done);
  assert_int_equal(error_of(&waits, 2), PH_ENOTALIVE);
  ph_op_row r;
  ph_op_row_get(done.op, 1, &r);
  assert_int_equal(r.status, PH_ROW_ERROR);
  assert_memory_equal(r.id, "c1", 2);
  assert_true(ph_reason_is(r.reason, "will not"));
  assert_int_equal(ph_op_add(never, "c501", 4, NULL, NULL), PH_ENOTALIVE);
  assert_int_equal(ph_op_submit(never, &hs_options, NULL, NULL), PH_ENOTALIVE);
  ph_op_free(never);
  hs_op_end(&done);
  hs_op_end(&waits);
  end(s);
}

static bool has_child_c0(hs *s, void *node) {
  const ph_row *r = hs_row(s, *(int *)node, 0);
  return r && r->child;
}

static bool drop_changes(void *, hs_node *, uint64_t, const uint8_t *p, size_t len) {
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  ph_reader_init(&r, p, len);
  return !ph_r_array(&r, &fields) && !ph_r_uint(&r, &type) && type == PH_H_CHANGES;
}

/* The requester's node stays in the cluster, but has no hub that could confirm or withdraw. The
 * withdrawal that the hub has sent as it ended is lost. */
static void a_failed_start_is_repeated_once_its_requester_has_ended(void **) {
  hs *s = world(7, 2);
  hs_op op;
  int home = hs_home(s, "c0", 2, 0);
  s->n[home].refuses = HS_KIND('o');
  assert_int_equal(hs_start(s, 1 - home, &op, 0, 1, "ok", "permanent"), 0);
  hs_ms(s, 0);
  hs_cut_way(s, home, 1 - home, true);
  assert_true(hs_until(s, has_child_c0, &home, 1000));
  s->hooks.frame = drop_changes;
  hs_hub_free(s, 1 - home);
  hs_op_end(&op);
  hs_cut_way(s, home, 1 - home, false);
  s->n[home].refuses = 0;
  hs_ms(s, 30000);
  assert_int_equal(s->runs[0], 1);
  end(s);
}

/* Each side of a partition starts the child. One of the starts times out after the heal. */
static void a_withdrawn_start_leaves_the_acknowledged_one(void **) {
  for (int withdraws = 0; withdraws < 2; withdraws++) {
    hs *s = hs_new(8);
    hs_op op;
    for (int i = 0; i < 2; i++) hs_add_alone(s);
    hs_start_all(s, 1 - withdraws, 0, 1, "ok");
    assert_int_equal(hs_start(s, withdraws, &op, 0, 1, "never", "permanent"), 0);
    hs_ms(s, 100);
    hs_join(s, 1, 0);
    hs_op_wait(s, &op, 60000);
    assert_int_equal(op.failed, 1);
    hs_op_end(&op);
    hs_rest(s, 1);
    hs_free(s);
  }
}

/* Only the crashed node could confirm the start that wins, so both starts stay. */
static void a_child_with_two_lasting_starts_can_be_restarted(void **) {
  hs *s = hs_new(8);
  int winner = 2, loser = 0;
  for (int i = 0; i < 3; i++) hs_add_alone(s);
  hs_join(s, 1, winner);
  hs_ms(s, 1000);
  hs_start_all(s, winner, 0, 1, "ok");
  hs_start_all(s, loser, 0, 1, "slow");
  hs_crash(s, winner);
  hs_join(s, 1, loser);
  hs_ms(s, 30000);
  hs_rest(s, 1);
  int holder = s->live[1][0] ? 1 : loser;
  uint32_t starts = s->starts[0];
  assert_non_null(hs_row(s, holder, 0)->live->next);
  assert_int_equal(ph_hub_restart(s->n[holder].hub, "c0", 2), 0);
  hs_ms(s, 1000);
  hs_rest(s, 1);
  assert_int_equal(s->starts[0], starts + 1);

  ph_hub *h = s->n[holder].hub;
  const ph_row *r = hs_row(s, holder, 0);
  const char *why;
  ph_op *op = ph_op_new(h, PH_OP_START, 1);
  assert_int_equal(ph_op_add(op, "c0", 2, ph_spec_ref(r->live->spec), NULL), 0);
  assert_ptr_not_equal(r->live->next->spec, r->live->spec);
  assert_int_equal(ph_hub_restart_as(op, &why), 0);
  assert_ptr_equal(r->live->next->spec, r->live->spec);

  ph_spec *spec = hs_spec(s, h, "slow", "permanent");
  assert_int_equal(ph__change_spec(h, hs_row(s, holder, 0), spec, NULL), 0);
  assert_ptr_equal(hs_row(s, holder, 0)->live->spec, spec);
  assert_ptr_equal(hs_row(s, holder, 0)->live->next->spec, spec);
  ph_spec_unref(&h->specs, spec);
  hs_free(s);
}

/* nobody wants the answer: it goes on, and frees itself */
static void an_operation_may_be_left_alone(void **) {
  hs *s = world(6, 2);
  hs_op o, empty;
  assert_int_equal(hs_start(s, 0, &o, 0, 20, "slow", "permanent"), 0);
  ph_op_free(o.op);
  o.op = NULL;
  hs_op_end(&o);
  assert_int_equal(hs_start(s, 0, &empty, 0, 0, "ok", "permanent"), 0);
  hs_op_wait(s, &empty, 10);
  hs_op_end(&empty);
  assert_true(hs_until(s, hs_quiet, NULL, 1000));
  assert_int_equal(hs_known(s, 1), 20);
  end(s);
}

enum { LONG_ROWS = 4000 };

/* One pass over the rows takes longer than the intervals of the operation's timer. Returns the
 * number of children that have started. */
static int start_on_a_busy_node(uint64_t timeout) {
  hs *s = malloc(sizeof *s);
  hs_op o;
  assert_non_null(s);
  hs_init_sized(s, 7, 1, LONG_ROWS);
  hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  s->n[0].slowness = PH_MS(400);
  ph_op_options before = hs_options;
  hs_options.timeout = hs_options.await_timeout = timeout;
  assert_int_equal(hs_start(s, 0, &o, 0, LONG_ROWS, "ok", "permanent"), 0);
  hs_options = before;
  hs_op_wait(s, &o, 120000);
  int started = o.started;
  hs_op_end(&o);
  s->n[0].slowness = 0;
  end(s);
  return started;
}

static void a_long_operation_on_a_busy_node_ends(void **) {
  assert_int_equal(start_on_a_busy_node(60000), LONG_ROWS);
}

static void a_long_operation_on_a_busy_node_times_out(void **) {
  assert_in_range(start_on_a_busy_node(2000), 1, LONG_ROWS - 1);
}

/* The children that move to the newcomer start twice, and the second start ends too late. */
static void a_start_succeeds_if_its_child_moves_at_once(void **) {
  enum { N = 60 };
  static const char *const swaps[] = {"cold_swap", "cold_swap handover=true", "hot_swap"};
  for (size_t k = 0; k < sizeof swaps / sizeof *swaps; k++) {
    hs *s = hs_new(1);
    hs_strategy(s, PH_MIGRATION, swaps[k]);
    hs_form(s, 2);
    hs_start_all(s, 0, N, N, "slow"); /* their moves show that the newcomer has the function */
    s->slow_start_ms = hs_options.timeout * 2 / 3;
    hs_op o;
    assert_int_equal(hs_start(s, 0, &o, 0, N, "slow", "permanent"), 0);
    hs_ms(s, 100);
    int newcomer = hs_add(s);
    hs_op_wait(s, &o, 2 * hs_options.timeout);
    for (int i = 0; i < N; i++) assert_int_equal(o.ok[i], 1);
    hs_op_end(&o);
    hs_rest(s, 2 * N);
    assert_true(hs_live_on(s, newcomer, N) > 0);
    hs_free(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_requester_becomes_the_arbiter),
      cmocka_unit_test(thousands_of_operations_at_once),
      cmocka_unit_test(two_stops_answer_a_start_once),
      cmocka_unit_test(operations_take_turns),
      cmocka_unit_test(a_long_operation_on_a_busy_node_ends),
      cmocka_unit_test(a_long_operation_on_a_busy_node_times_out),
      cmocka_unit_test(a_leaver_finishes_its_operations_or_gives_them_up),
      cmocka_unit_test(a_busy_node_holds_up_no_answer),
      cmocka_unit_test(a_node_whose_link_was_reset_holds_up_no_answer),
      cmocka_unit_test(a_leaver_takes_no_longer_than_it_may),
      cmocka_unit_test(operations_outlive_their_hub),
      cmocka_unit_test(a_failed_start_is_repeated_once_its_requester_has_ended),
      cmocka_unit_test(a_withdrawn_start_leaves_the_acknowledged_one),
      cmocka_unit_test(a_child_with_two_lasting_starts_can_be_restarted),
      cmocka_unit_test(an_operation_may_be_left_alone),
      cmocka_unit_test(a_start_succeeds_if_its_child_moves_at_once),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
