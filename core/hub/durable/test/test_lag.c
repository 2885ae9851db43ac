/* Replicas move away from nodes that are slow, silent or drained. Times are simulated. */
#include "scenario.h"

enum { PROMPT_MS = 800, SLOW_DISK_MS = 3000, IDLE = 40, FIRST_IDLE = 1000 };

static sc *begin(const char *strategy) {
  sc *s = sc_new(3, strategy, SC_ALWAYS);
  sc_found(s);
  hs_start_all(s->w, 0, FIRST_IDLE, IDLE, "ok");
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 1);
  hs_ms(s->w, 1000);
  return s;
}

static uint64_t id_of(const sc *s, int node) {
  return s->w->n[node].hub->durable.peers.self->status.id;
}

static ph_epoch epoch(sc *s) {
  return hs_row(s->w, 0, s->id)->reg->claims->epoch;
}

static size_t copies_on(const sc *s, int node) {
  return ph__claims_naming(s->w->n[0].hub, id_of(s, node));
}

static void a_slow_or_silent_second_is_replaced_for_children_that_are_written(void **) {
  for (int is_silent = 0; is_silent < 2; is_silent++) {
    sc *s = begin(SC_TWO_OF_THREE);
    size_t before = copies_on(s, 1);
    if (is_silent) sc_blackhole(s, "02|1");
    s->w->n[1].disk.least_ms = is_silent ? 0 : SLOW_DISK_MS;
    assert_int_equal(sc_call(s, 0, SC_INCREMENT, PROMPT_MS), 2);
    ph__membership_changed(s->w->n[0].hub); /* all writers reconsider their pairs */
    hs_ms(s->w, 500);
    assert_int_equal(copies_on(s, 1), before - 1);
    sc_crash(s, "0");
    sc_heal(s);
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 2);
    sc_free(s);
  }
}

static void a_claim_does_not_wait_for_a_silent_second(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  sc_blackhole(s, "02|1");
  assert_non_null(sc_put(s, 0, 1, 7, PROMPT_MS));
  sc_free(s);
}

/* Node 2 has nothing to write, so only a probe that reaches its disk shows that it is no faster. */
static void a_pair_stays_while_no_other_disk_is_faster(void **) {
  for (int first_slow = 0; first_slow < 2; first_slow++) {
    sc *s = begin(SC_TWO_OF_THREE);
    uint64_t counter = epoch(s).counter;
    for (int i = first_slow; i < 3; i++) s->w->n[i].disk.least_ms = 900 - 100 * (uint64_t)i;
    sc_count_to(s, 0, 1, 30);
    assert_int_equal(epoch(s).counter, counter);
    sc_free(s);
  }
}

static void a_large_copy_is_not_taken_for_slowness(void **) {
  enum { SIZE = 3 << 20 };
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_ALWAYS);
  sc_found(s);
  sc_handle *x = sc_put(s, 0, 1, 7, PROMPT_MS);
  uint8_t *bytes = calloc(1, SIZE);
  ph_buf value;
  ph_buf_init(&value, x->handle.hub->env);
  ph_w_bin(&value, bytes, SIZE);
  s->w->n[1].disk.least_ms = 1000;
  ph_write write = {.state = {ph_buf_at(&value), ph_buf_size(&value)}};
  assert_int_equal(x->handle.backend->write(&x->handle, &write), 0);
  assert_true(sc_commits(s, x, SC_PATIENCE_MS));
  assert_int_equal(epoch(s).second, id_of(s, 1));
  ph_buf_deinit(&value);
  free(bytes);
  sc_free(s);
}

static void a_node_that_has_recovered_is_used_again(void **) {
  sc *s = begin(SC_TWO_OF_THREE);
  s->w->n[1].disk.least_ms = SLOW_DISK_MS;
  sc_count_to(s, 0, 1, 2);
  s->w->n[1].disk.least_ms = 0;
  hs_ms(s->w, 2 * SLOW_DISK_MS);
  s->w->n[2].disk.least_ms = SLOW_DISK_MS;
  assert_int_equal(sc_call(s, 0, SC_INCREMENT, PROMPT_MS), 3);
  assert_int_equal(epoch(s).second, id_of(s, 1));
  sc_free(s);
}

/* Node 2 asks for the start, and nodes 0 and 1 have committed a write before all disks slow down.
 */
static void a_start_that_outlasts_slow_disks_keeps_its_writes(void **) {
  for (int has_quorum = 0; has_quorum < 2; has_quorum++) {
    sc *s = sc_new(3, has_quorum ? SC_TWO_OF_THREE : SC_DEFAULT, SC_ALWAYS);
    ph_op_options usual = hs_options;
    hs_op op;
    sc_found(s);
    ph_memnet_delay(s->w->net, 0, 2, 100000, 100000);
    s->w->n[2].disk.least_ms = SLOW_DISK_MS;
    hs_options.timeout = hs_options.await_timeout = 1000;
    assert_int_equal(hs_start(s->w, 2, &op, s->id, 1, "ok", "transient"), 0);
    hs_options = usual;
    hs_ms(s->w, 110);
    sc_count_to(s, 0, 0, 1);
    for (int i = 0; i < 2; i++) {
      s->w->n[i].disk.least_ms = SLOW_DISK_MS;
      ph__cluster_unstored(s->w->n[i].hub);
    }
    hs_op_wait(s->w, &op, SC_PATIENCE_MS);
    assert_int_equal(op.err[0], 0);
    hs_op_end(&op);
    hs_ms(s->w, SC_SILENCE_MS);
    assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 1);
    sc_free(s);
  }
}

static void on_drained(ph_drain *d) {
  d->done = NULL;
}

static bool is_drained(hs *, void *drain) {
  return !((ph_drain *)drain)->done;
}

static void drain(sc *s, int node) {
  ph_drain d = {.done = on_drained};
  assert_int_equal(ph_hub_drain(s->w->n[node].hub, PH_NEVER, &d), 0);
  assert_true(hs_until(s->w, is_drained, &d, SC_PATIENCE_MS));
  assert_int_equal(d.err, 0);
}

static void a_drain_moves_all_replicas_if_two_nodes_are_left(void **) {
  for (int has_quorum = 0; has_quorum < 2; has_quorum++) {
    sc *s = begin(has_quorum ? SC_TWO_OF_THREE : SC_DEFAULT);
    s->w->n[1].disk.least_ms = SLOW_DISK_MS;
    s->w->n[2].disk.least_ms = 100;
    drain(s, 1);
    assert_int_equal(copies_on(s, 1), 0);
    assert_int_equal(sc_call(s, 0, SC_INCREMENT, 300), 2);
    s->w->n[1].disk.least_ms = 0;
    drain(s, 2);
    sc_count_to(s, 0, 2, 3);
    assert_int_not_equal(epoch(s).second, 0);
    sc_free(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_slow_or_silent_second_is_replaced_for_children_that_are_written),
      cmocka_unit_test(a_claim_does_not_wait_for_a_silent_second),
      cmocka_unit_test(a_pair_stays_while_no_other_disk_is_faster),
      cmocka_unit_test(a_large_copy_is_not_taken_for_slowness),
      cmocka_unit_test(a_node_that_has_recovered_is_used_again),
      cmocka_unit_test(a_start_that_outlasts_slow_disks_keeps_its_writes),
      cmocka_unit_test(a_drain_moves_all_replicas_if_two_nodes_are_left),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
