/* Losses that no protocol can avoid are reported, and the child then continues. */
#include "hub/host/verify.h"
#include "scenario.h"

static sc *with_count(int nodes, const char *strategy, sc_storage storage) {
  sc *s = sc_new(nodes, strategy, storage);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  hs_ms(s->w, 2000); /* for every disk to have that */
  return s;
}

static void a_forgotten_pair_is_reported_by_hook_log_and_metric(void **) {
  sc *s = with_count(5, SC_THREE_OF_FIVE, SC_ALWAYS);
  sc_crash(s, "01");
  assert_int_equal(sc_read(s, 2, SC_SILENCE_MS), SC_NO_ANSWER);
  sc_forget(s, 3, "0");
  assert_int_equal(sc_read(s, 2, SC_SILENCE_MS), SC_NO_ANSWER);
  assert_int_equal(s->replicas_lost + s->errors, 0);
  sc_forget(s, 3, "1");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 0);
  assert_int_equal(s->replicas_lost, 1);
  assert_int_equal(s->errors, 1);
  assert_int_equal(s->w->n[2].hub->stats.lost_states, 1);
  sc_free(s);
}

static void a_node_that_was_down_learns_who_was_forgotten(void **) {
  sc *s = with_count(5, SC_THREE_OF_FIVE, SC_ALWAYS);
  sc_crash(s, "012");
  sc_await_view(s, "34");
  sc_forget(s, 3, "01");
  hs_ms(s->w, 1000);
  sc_crash(s, "34");
  sc_restart(s, "234");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 0);
  assert_int_equal(s->replicas_lost, 1);
  sc_free(s);
}

static void a_dead_majority_is_reported_and_restarts_every_instance(void **) {
  sc *s = with_count(3, SC_ANY_SIDE, SC_MEMORY);
  uint32_t starts = s->w->starts[s->id];
  sc_crash(s, "12");
  sc_restart(s, "12");
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_int_equal(sc_read(s, 1, SC_PATIENCE_MS), 2);
  assert_true(s->majority_lost > 0);
  assert_true(s->w->starts[s->id] > starts);
  sc_free(s);
}

static bool has_roster(hs *w, void *) {
  return w->n[3].hub->durable.roster.number > 0;
}

static bool drop_status(void *, hs_node *n, uint64_t, const uint8_t *p, size_t len) {
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  ph_reader_init(&r, p, len);
  return n->host == 3 && !ph_r_array(&r, &fields) && !ph_r_uint(&r, &type) && type == PH_H_STATUS;
}

/* Node 3 gets the table from node 2, and never meets the counter's pair, the nodes 0 and 1.
 * A storage from before 0.8.0 may have a table without their names. */
static sc *with_unmet_pair(const char *strategy, sc_storage storage, bool gets_names) {
  sc *s = sc_apart(4, strategy, storage);
  sc_crash(s, "3");
  sc_heal(s);
  sc_await_view(s, "012");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_start(s, 0);
  sc_count_to(s, 0, 0, 2);
  hs_ms(s->w, 2000);
  sc_blackhole(s, "01|3");
  sc_restart(s, "3");
  if (!gets_names) s->w->hooks.frame = drop_status;
  assert_true(hs_until(s->w, has_roster, NULL, SC_PATIENCE_MS));
  s->w->hooks.frame = NULL;
  sc_crash(s, "2");
  return s;
}

static void a_pair_that_was_never_met_is_awaited_by_name(void **) {
  sc *s = with_unmet_pair(SC_ANY_SIDE, SC_MEMORY, true);
  sc_restart(s, "2");
  sc_partition(s, "01|23");
  assert_int_equal(sc_read(s, 3, SC_SILENCE_MS), SC_NO_ANSWER);
  assert_true(sc_awaits(s, 3, 0) || sc_awaits(s, 2, 0));
  sc_heal(s);
  assert_int_equal(sc_read(s, 3, SC_PATIENCE_MS), 2);
  assert_int_equal(s->replicas_lost + s->majority_lost, 0);
  sc_free(s);
}

static void a_pair_that_was_never_met_dies_when_its_names_return(void **) {
  sc *s = with_unmet_pair(SC_ANY_SIDE, SC_MEMORY, true);
  sc_crash(s, "01");
  sc_heal(s);
  sc_restart(s, "012");
  assert_int_equal(sc_read(s, 3, SC_PATIENCE_MS), 0);
  assert_true(s->majority_lost > 0 && s->replicas_lost > 0);
  sc_free(s);
}

static void forget_unnamed_pair(const char *strategy) {
  sc *s = with_unmet_pair(strategy, SC_ALWAYS, false);
  sc_crash(s, "01");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_forget(s, 3, "012");
  assert_int_equal(sc_read(s, 3, SC_SILENCE_MS), SC_NO_ANSWER);
  for (int i = 0; i < 2; i++) {
    const char *name = ph_hub_awaited(s->w->n[3].hub, NULL);
    assert_true(name && strncmp(name, "unknown@", 8) == 0);
    assert_int_equal(ph_node_forget(&s->w->n[3].node, name, strlen(name)), 0);
    hs_ms(s->w, 1000);
    if (!ph_hub_awaited(s->w->n[3].hub, NULL)) break;
  }
  assert_int_equal(sc_read(s, 3, 4 * SC_PATIENCE_MS), 0);
  assert_int_equal(s->replicas_lost, 1);
  sc_free(s);
}

static void voters_whose_names_are_unknown_can_be_forgotten(void **) {
  forget_unnamed_pair(SC_ANY_SIDE);
  forget_unnamed_pair(SC_DEFAULT);
}

static void a_placeholder_takes_the_name_that_a_member_sends_later(void **) {
  sc *s = with_unmet_pair(SC_ANY_SIDE, SC_ALWAYS, false);
  sc_crash(s, "01");
  sc_restart(s, "2");
  assert_int_equal(sc_read(s, 3, SC_SILENCE_MS), SC_NO_ANSWER);
  PH_EACH(const ph_peer, p, &s->w->n[3].hub->durable.peers.all, all)
    assert_null(strstr(p->name, "unknown@"));
  sc_free(s);
}

/* The old owner has the best copy that is left, but its write precedes the lost one. */
static void an_owner_is_fenced_by_a_later_pair_that_is_lost(void **) {
  sc *s = sc_new(5, SC_THREE_OF_FIVE, SC_MEMORY);
  sc_found(s);
  sc_handle *old = sc_put(s, 0, 1, 1, SC_PATIENCE_MS);
  assert_non_null(old);
  sc_partition(s, "0|1234");
  sc_await_view(s, "1234");
  sc_write(old, 3);
  assert_non_null(sc_put(s, 3, 4, 2, SC_PATIENCE_MS));
  sc_partition(s, "0|12|34");
  sc_crash(s, "34");
  sc_await_view(s, "12");
  sc_forget(s, 1, "34");
  sc_partition(s, "012|34");
  assert_false(sc_commits(s, old, SC_PATIENCE_MS));
  assert_int_equal(old->handle.state, PH_HANDLE_FENCED);
  sc_close(old);
  int value = sc_get(s, 0, 1, SC_PATIENCE_MS);
  assert_true(value == 1 || value == 3); /* the outcome of a fenced write is unknown */
  assert_int_equal(s->replicas_lost, 1);
  sc_free(s);
}

static void lazy_disks_are_awaited_together_and_their_loss_is_reported(void **) {
  sc *s = with_count(5, SC_THREE_OF_FIVE, SC_INTERVAL);
  sc_count_to(s, 0, 2, 3);
  sc_crash(s, "01");
  sc_restart(s, "1");
  assert_int_equal(sc_read(s, 2, SC_SILENCE_MS), SC_NO_ANSWER);
  assert_true(sc_awaits(s, 1, 0));
  sc_restart(s, "0");
  assert_in_range(sc_read(s, 2, SC_PATIENCE_MS), 2, 3);
  assert_true(s->replicas_lost > 0);
  sc_free(s);
}

static void a_lazy_node_that_has_not_crashed_is_enough(void **) {
  sc *s = with_count(3, SC_TWO_OF_THREE, SC_INTERVAL);
  sc_count_to(s, 0, 2, 3);
  sc_crash(s, "0");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 3);
  assert_int_equal(s->replicas_lost, 0);
  sc_free(s);
}

static void lose(sc *s, int node, const char *child) {
  ph__losses_add(s->w->n[node].hub, (ph_key){child, strlen(child)});
  hs_ms(s->w, 2000);
}

static void accept_losses(sc *s, int node) {
  ph_hub_accept_losses(s->w->n[node].hub);
  hs_ms(s->w, 2000);
}

static void an_acceptance_spares_an_earlier_loss_that_only_an_absent_node_knows(void **) {
  sc *s = with_count(3, SC_TWO_OF_THREE, SC_ALWAYS);
  lose(s, 2, "known");
  sc_partition(s, "01|2");
  sc_await_view(s, "01");
  lose(s, 2, "unseen");
  lose(s, 0, "later");
  accept_losses(s, 0);
  sc_crash(s, "012");
  sc_partition(s, "012");
  sc_restart(s, "012");
  sc_await_view(s, "012");
  hs_ms(s->w, 2000);
  for (int i = 0; i < 3; i++) {
    const ph_bytes *id = ph_hub_lost_child(s->w->n[i].hub, 0);
    assert_non_null(id);
    assert_true(ph_key_is(&(ph_key){"unseen", 6}, id->data, id->len));
    assert_null(ph_hub_lost_child(s->w->n[i].hub, 1));
  }
  sc_free(s);
}

static void losses_are_accepted_any_number_of_times(void **) {
  sc *s = with_count(3, SC_TWO_OF_THREE, SC_ALWAYS);
  for (int i = 0; i < 160; i++) {
    lose(s, 0, (char[]){(char)('!' + i / 2), 0});
    assert_non_null(ph_hub_lost_child(s->w->n[2].hub, 0));
    accept_losses(s, 1);
    assert_null(ph_hub_lost_child(s->w->n[2].hub, 0));
  }
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_forgotten_pair_is_reported_by_hook_log_and_metric),
      cmocka_unit_test(a_node_that_was_down_learns_who_was_forgotten),
      cmocka_unit_test(a_dead_majority_is_reported_and_restarts_every_instance),
      cmocka_unit_test(a_pair_that_was_never_met_is_awaited_by_name),
      cmocka_unit_test(a_pair_that_was_never_met_dies_when_its_names_return),
      cmocka_unit_test(voters_whose_names_are_unknown_can_be_forgotten),
      cmocka_unit_test(a_placeholder_takes_the_name_that_a_member_sends_later),
      cmocka_unit_test(an_owner_is_fenced_by_a_later_pair_that_is_lost),
      cmocka_unit_test(lazy_disks_are_awaited_together_and_their_loss_is_reported),
      cmocka_unit_test(a_lazy_node_that_has_not_crashed_is_enough),
      cmocka_unit_test(an_acceptance_spares_an_earlier_loss_that_only_an_absent_node_knows),
      cmocka_unit_test(losses_are_accepted_any_number_of_times),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
