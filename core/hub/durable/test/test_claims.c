/* Writes and claims: whoever owns a register next continues from every acknowledged write. */
#include "scenario.h"

enum { BRIEFLY_MS = 300 }; /* too short for a node to notice a blackhole */

/* ---- As callers of a child see them */

static void a_reply_waits_for_the_second_node(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_MEMORY);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  sc_blackhole(s, "0|12");
  assert_int_equal(sc_call(s, 0, SC_INCREMENT, BRIEFLY_MS), SC_NO_ANSWER);
  sc_crash(s, "0");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 2);
  sc_free(s);
}

static void a_read_waits_for_earlier_writes(void **) {
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_MEMORY);
  sc_found(s);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  sc_blackhole(s, "0|12"); /* under its leases, node 0 answers reads alone */
  assert_int_equal(sc_read(s, 0, BRIEFLY_MS), 2);
  assert_int_equal(sc_call(s, 0, SC_INCREMENT, BRIEFLY_MS), SC_NO_ANSWER);
  assert_int_equal(sc_read(s, 0, BRIEFLY_MS), SC_NO_ANSWER);
  sc_free(s);
}

static void a_replaced_instance_answers_no_read(void **) {
  sc *s = sc_new(3, SC_ANY_SIDE, SC_MEMORY);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  for (int node = 1; node < 3; node++) ph_memnet_reject(s->w->net, node, 0); /* 0 sees nothing */
  sc_await_view(s, "12");
  sc_count_to(s, 1, 2, 3);
  assert_int_equal(s->w->runs[s->id], 2);
  assert_int_equal(sc_call(s, 0, SC_READ, BRIEFLY_MS), SC_NO_ANSWER);
  sc_heal(s);
  assert_int_equal(sc_read(s, 0, SC_PATIENCE_MS), 3);
  sc_free(s);
}

static void a_child_waits_for_its_pair_and_names_it(void **) {
  sc *s = sc_new(5, SC_THREE_OF_FIVE, SC_MEMORY);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  sc_partition(s, "01|234");
  assert_int_equal(sc_read(s, 2, SC_SILENCE_MS), SC_NO_ANSWER);
  assert_true(sc_awaits(s, 2, 0) && sc_awaits(s, 2, 1));
  sc_partition(s, "0|1234");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 2);
  assert_int_equal(s->replicas_lost, 0);
  sc_free(s);
}

/* The majority continues from the old second node, and would never ask the new one. */
static void a_minority_cannot_replace_the_second_node(void **) {
  sc *s = sc_new(5, SC_ANY_SIDE, SC_MEMORY);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  sc_partition(s, "02|134");
  assert_int_equal(sc_call(s, 0, SC_INCREMENT, SC_SILENCE_MS), SC_NO_ANSWER);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 2);
  sc_free(s);
}

/* ---- As owners of a register see them */

static sc *with_value(int nodes, sc_storage storage, sc_handle **owner) {
  sc *s = sc_new(nodes, nodes == 3 ? SC_TWO_OF_THREE : SC_THREE_OF_FIVE, storage);
  sc_found(s);
  *owner = sc_put(s, 0, 1, 1, SC_PATIENCE_MS);
  assert_non_null(*owner);
  sc_ms(s, 1000);
  return s;
}

static void a_claim_fences_the_previous_owner(void **) {
  sc_handle *old;
  sc *s = with_value(3, SC_MEMORY, &old);
  sc_blackhole(s, "0|2");
  sc_handle *next = sc_open(s, 2, 1);
  assert_true(sc_opens(s, next, BRIEFLY_MS));
  sc_write(old, 2);
  assert_false(sc_commits(s, old, BRIEFLY_MS));
  assert_int_equal(old->handle.state, PH_HANDLE_FENCED);
  assert_true(sc_commits(s, next, BRIEFLY_MS));
  sc_free(s);
}

static void a_claim_needs_a_majority(void **) {
  sc *s = sc_new(5, SC_THREE_OF_FIVE, SC_MEMORY);
  sc_found(s);
  sc_blackhole(s, "01|234");
  assert_null(sc_put(s, 0, 1, 1, BRIEFLY_MS));
  assert_int_equal(sc_get(s, 2, 3, BRIEFLY_MS), 0);
  sc_free(s);
}

/* Nodes 3 and 4 commit the value 2 with the vote of node 1, which then restarts. The other majority
 * must not continue from the value 1. */
static void expect_the_vote_to_count_after_a_restart(sc_storage storage) {
  sc_handle *old;
  sc *s = with_value(5, storage, &old);
  sc_close(old);
  sc_blackhole(s, "02|34");
  sc_handle *next = sc_put(s, 3, 4, 2, BRIEFLY_MS);
  assert_non_null(next);
  sc_close(next);
  sc_crash(s, "1");
  sc_partition(s, "012|34");
  sc_restart(s, "1");
  assert_int_equal(sc_get(s, 0, 2, SC_SILENCE_MS), SC_NO_ANSWER);
  sc_heal(s);
  assert_int_equal(sc_get(s, 0, 2, SC_PATIENCE_MS), 2);
  sc_free(s);
}

static void a_vote_survives_a_crash(void **) {
  expect_the_vote_to_count_after_a_restart(SC_ALWAYS);
}

static void an_emptied_node_does_not_vote_as_its_predecessor(void **) {
  expect_the_vote_to_count_after_a_restart(SC_MEMORY);
}

/* Node 2 commits the value 2, and is cut off before it can tell the others to retire the value 1.
 */
static void commit_unannounced(sc *s) {
  sc_blackhole(s, "0|2");
  assert_non_null(sc_put(s, 2, 1, 2, BRIEFLY_MS));
  sc_blackhole(s, "01|2");
  sc_ms(s, 10); /* so that the next epoch is higher */
}

static void the_copy_of_the_highest_epoch_wins(void **) {
  sc_handle *old;
  sc *s = with_value(3, SC_MEMORY, &old);
  sc_close(old);
  commit_unannounced(s);
  assert_int_equal(sc_get(s, 0, 1, BRIEFLY_MS), 2);
  sc_free(s);
}

static void an_owner_that_claims_again_is_fenced_by_a_later_copy(void **) {
  sc_handle *old;
  sc *s = with_value(3, SC_MEMORY, &old);
  commit_unannounced(s);
  old->handle.backend->refresh(&old->handle);
  sc_write(old, 3);
  assert_false(sc_commits(s, old, BRIEFLY_MS));
  assert_int_equal(old->handle.state, PH_HANDLE_FENCED);
  sc_close(old);
  assert_int_equal(sc_get(s, 0, 1, BRIEFLY_MS), 2);
  sc_free(s);
}

static void copies_outlive_a_claim_that_never_commits(void **) {
  sc_handle *old;
  sc *s = with_value(5, SC_MEMORY, &old);
  sc_close(old);
  assert_true(sc_opens(s, sc_open(s, 2, 3), BRIEFLY_MS));
  sc_blackhole(s, "2|3");
  sc_ms(s, BRIEFLY_MS);
  sc_crash(s, "2");
  sc_ms(s, BRIEFLY_MS);
  assert_int_equal(sc_get(s, 4, 3, SC_PATIENCE_MS), 1);
  assert_int_equal(s->replicas_lost, 0);
  sc_free(s);
}

/* Two nodes claim with the same counter, and the higher id wins. The loser's copy has the higher
 * version, and the loser claims again before it has heard of the winner's write. */
static void a_claim_gets_the_copy_of_another_owner_with_the_same_counter(void **) {
  sc *s = sc_new(3, SC_ANY_SIDE, SC_MEMORY);
  sc_found(s);
  ph_durable *d[] = {&s->w->n[0].hub->durable, &s->w->n[1].hub->durable};
  int winner = d[1]->peers.self->status.id > d[0]->peers.self->status.id, loser = !winner;
  d[loser]->registers.counter = PH_COUNTER_MOST / 2; /* ahead of all clocks */
  sc_handle *x = sc_put(s, loser, 2, 1, SC_PATIENCE_MS);
  assert_non_null(x);
  for (uint8_t value = 2; value < 5; value++) sc_write(x, value);
  assert_true(sc_commits(s, x, SC_PATIENCE_MS));
  sc_close(x);
  sc_blackhole(s, loser ? "1|02" : "0|12");
  d[winner]->registers.counter = PH_COUNTER_MOST / 2;
  x = sc_put(s, winner, 2, 9, BRIEFLY_MS);
  assert_non_null(x);
  sc_close(x);
  sc_heal(s);
  assert_int_equal(sc_get(s, loser, 2, SC_PATIENCE_MS), 9);
  assert_int_equal(s->replicas_lost, 0);
  sc_free(s);
}

/* ---- Large states */

/* The state takes longer than a claim waits before it asks again, or a probe before its verdict. */
enum { STATE_BYTES = 1000000, NARROW_NS_PER_BYTE = 1400 };

static bool knows_the_pair(hs *w, void *arg) {
  const sc *s = arg;
  const ph_reg *reg = ph__register_find(w->n[2].hub, (ph_key){s->name, strlen(s->name)});
  return reg && ph__highest_committed(reg);
}

/* Node 2 has no copy. It has heard of the commit, or it could not choose a source. */
static sc *with_a_large_state(void) {
  static uint8_t value[STATE_BYTES] = {0xdb, 0, (STATE_BYTES - 5) >> 16,
                                       (STATE_BYTES - 5) >> 8 & 255, (STATE_BYTES - 5) & 255};
  sc *s = sc_new(3, SC_TWO_OF_THREE, SC_MEMORY);
  sc_found(s);
  sc_handle *x = sc_put(s, 0, 1, 1, SC_PATIENCE_MS);
  ph_write write = {.state = {value, sizeof value}};
  assert_int_equal(x->handle.backend->write(&x->handle, &write), 0);
  assert_true(sc_commits(s, x, SC_PATIENCE_MS));
  assert_true(sc_until(s, knows_the_pair, s, SC_PATIENCE_MS));
  sc_close(x);
  return s;
}

static void a_state_crosses_a_narrow_link_once_each_way(void **) {
  sc *s = with_a_large_state();
  ph_memnet_throttle(s->w->net, NARROW_NS_PER_BYTE);
  uint64_t before = s->w->sent;
  assert_true(sc_get(s, 2, 1, SC_PATIENCE_MS) > 0);
  assert_in_range(s->w->sent - before, 2 * STATE_BYTES, 2 * STATE_BYTES + STATE_BYTES / 2);
  sc_free(s);
}

static bool drop_first_state(void *, hs_node *n, uint64_t, const uint8_t *, size_t len) {
  if (len > STATE_BYTES) n->s->hooks.frame = NULL;
  return len > STATE_BYTES;
}

static void a_claim_asks_again_for_a_state_that_never_comes(void **) {
  sc *s = with_a_large_state();
  s->w->hooks.frame = drop_first_state;
  assert_true(sc_get(s, 2, 1, SC_PATIENCE_MS) > 0);
  assert_null(s->w->hooks.frame);
  sc_free(s);
}

/* The purge would drop the value too, but only with a majority, and 15 s later at best. */
static void a_lazy_node_that_loses_a_tombstone_drops_the_value(void **) {
  sc *s = sc_new(3, SC_DEFAULT, SC_INTERVAL);
  sc_found(s);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 3);
  hs_ms(s->w, 2000);
  assert_true(ph__has_copy(hs_row(s->w, 1, s->id)));
  assert_true(sc_call(s, 0, SC_FINISH, 1000) >= 0);
  sc_crash(s, "1");
  sc_restart(s, "1");
  hs_ms(s->w, 3000);
  const ph_row *r = hs_row(s->w, 1, s->id);
  assert_false(r && ph__has_copy(r));
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_reply_waits_for_the_second_node),
      cmocka_unit_test(a_read_waits_for_earlier_writes),
      cmocka_unit_test(a_replaced_instance_answers_no_read),
      cmocka_unit_test(a_child_waits_for_its_pair_and_names_it),
      cmocka_unit_test(a_minority_cannot_replace_the_second_node),
      cmocka_unit_test(a_claim_fences_the_previous_owner),
      cmocka_unit_test(a_claim_needs_a_majority),
      cmocka_unit_test(a_vote_survives_a_crash),
      cmocka_unit_test(an_emptied_node_does_not_vote_as_its_predecessor),
      cmocka_unit_test(the_copy_of_the_highest_epoch_wins),
      cmocka_unit_test(an_owner_that_claims_again_is_fenced_by_a_later_copy),
      cmocka_unit_test(copies_outlive_a_claim_that_never_commits),
      cmocka_unit_test(a_claim_gets_the_copy_of_another_owner_with_the_same_counter),
      cmocka_unit_test(a_state_crosses_a_narrow_link_once_each_way),
      cmocka_unit_test(a_claim_asks_again_for_a_state_that_never_comes),
      cmocka_unit_test(a_lazy_node_that_loses_a_tombstone_drops_the_value),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
