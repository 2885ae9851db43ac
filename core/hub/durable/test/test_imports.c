/* The rule for two absent nodes with imports, over generated histories:
 *
 *  - a child that had a state never starts without it;
 *  - a child that is created after the two have failed never waits for them.
 *
 * SIM_SEED=n draws other histories. */
#include "hub/host/backup.h"
#include "scenario.h"

enum { SAVED = 3, HISTORIES = 24, HOUR_MS = 3600000 };

static struct {
  sc *s;
  te dice;
  uint32_t founding_size;
} run;

static uint64_t below(uint64_t n) {
  return te_below(&run.dice, n);
}

static ph_hub *hub(int node) {
  return run.s->w->n[node].hub;
}

/* ---- Faults */

/* Nodes follow a clock that is an hour ahead, but not one that is a year ahead. */
static void set_clock(int node) {
  static const int64_t hours[] = {0, 0, 0, 1, -1, 365 * 24, -365 * 24};
  ph_memnet_skew(run.s->w->net, node, hours[below(sizeof hours / sizeof *hours)] * HOUR_MS);
}

static void restart(const char *nodes) {
  for (const char *n = nodes; *n; n++) set_clock(*n - '0');
  sc_restart(run.s, nodes);
  for (const char *n = nodes; *n; n++) hub(*n - '0')->cfg.founding_size = run.founding_size;
}

/* The nodes return under new ids, and their copies become imports. */
static void restart_damaged(const char *nodes) {
  for (const char *n = nodes; *n; n++) run.s->w->n[*n - '0'].disk.store.is_incomplete = true;
  restart(nodes);
}

static void damage(const char *nodes) {
  sc_crash(run.s, nodes);
  restart_damaged(nodes);
}

static void restart_others(void) {
  sc_crash(run.s, "234");
  restart("234");
  hs_ms(run.s->w, SC_SILENCE_MS); /* for the view and the leases */
}

static void await(bool (*condition)(hs *, void *)) {
  assert_true(hs_until(run.s->w, condition, NULL, SC_PATIENCE_MS));
}

static bool others_vote(hs *, void *) {
  for (int i = 2; i < 5; i++)
    if (!hub(i)->durable.peers.self->voter) return false;
  return true;
}

/* ---- How nodes 0 and 1 come to have the counter's state as imports */

static void count(void) {
  sc_start(run.s, 0);
  sc_count_to(run.s, 0, 0, SAVED);
  hs_ms(run.s->w, 2000); /* all disks have the start */
}

static void damage_pair(void) {
  count();
  damage("01");
}

static void damage_pair_long_after_a_loss(void) {
  damage("01234");
  hs_ms(run.s->w, SC_PATIENCE_MS);
  damage_pair();
}

/* No claim shows that the counter had a state. */
static void damage_all(void) {
  count();
  sc_crash(run.s, "01234");
  for (int i = 0; i < 2; i++)
    if (below(2)) hs_disk_lose_start(&run.s->w->n[i].disk, run.s->name);
  restart_damaged("01234");
  await(others_vote);
}

/* Nodes 2 and 3 see the counter's start accepted, and are cut off before its claim. */
static void damage_majority_that_ran_it(void) {
  sc *s = run.s;
  hs_op op;
  uint64_t pause = ph_hub_pause(hub(0), SC_PATIENCE_MS);
  assert_int_equal(hs_start(s->w, 0, &op, s->id, 1, "ok", "transient"), 0);
  hs_ms(s->w, 100);
  sc_partition(s, "014|23");
  assert_true(ph_hub_resume(hub(0), pause));
  hs_op_wait(s->w, &op, SC_PATIENCE_MS);
  hs_op_end(&op);
  sc_count_to(s, 0, 0, SAVED);
  sc_crash(s, "014");
  sc_heal(s);
  restart_damaged("014");
  await(others_vote);
}

static bool has_met_pair(hs *, void *) {
  for (int i = 0; i < 2; i++)
    if (!ph__peer(hub(2), hub(i)->durable.peers.self->status.id)) return false;
  return true;
}

static bool has_registries_of_pair(hs *, void *) {
  for (int i = 0; i < 2; i++) {
    const ph_peer *p = ph__peer(hub(2), hub(i)->durable.peers.self->status.id);
    if (!p || !p->member || !p->member->rows_ok) return false;
  }
  return true;
}

/* Emptied nodes have founded another cluster by the time that the pair returns. */
static void return_to_another_cluster(void) {
  run.founding_size = 3; /* without one, the registry waits for all members of the older cluster */
  count();
  sc_crash(run.s, "01234");
  for (int i = 2; i < 5; i++) hs_disk_wipe(&run.s->w->n[i].disk);
  restart("234");
  for (int i = 2; i < 5; i++) hub(i)->cfg.founding_timeout = 0;
  await(others_vote);
  restart_damaged("01");
}

static void join_another_cluster(void) {
  return_to_another_cluster();
  await(has_registries_of_pair);
}

/* Node 2 hears of the imports only from nodes 3 and 4. */
static void damage_pair_unseen(void) {
  count();
  sc_crash(run.s, "2");
  damage("01");
}

/* ---- What follows */

static void fail_pair(void) {
  hs_ms(run.s->w, below(UINT64_C(2) << below(7)));
  sc_crash(run.s, "01");
  if (!run.s->w->n[2].up) restart("2");
  hs_ms(run.s->w, SC_SILENCE_MS);
}

static void change_spec(void) {
  ph_row *r = ph_hub_find(hub(2), run.s->name, strlen(run.s->name));
  assert_int_equal(ph__change_spec(hub(2), r, r->live->spec, r->live->meta), 0);
  hs_ms(run.s->w, 2000);
}

static void create_across_outage(int node) {
  sc *s = run.s;
  hs_op op;
  assert_int_equal(hs_start(s->w, node, &op, s->id, 1, "ok", "transient"), 0);
  hs_ms(s->w, below(24));
  hs_op_end(&op);
  restart_others();
  int err = hs_start(s->w, node, &op, s->id, 1, "ok", "transient");
  assert_true(err == 0 || err == PH_EALREADY);
  if (!err) hs_op_wait(s->w, &op, SC_PATIENCE_MS);
  hs_op_end(&op);
}

static void assert_new_child_runs(void) {
  sc *s = run.s;
  int counter = s->id;
  int node = 2 + (int)below(3);
  s->id += 1 + (int)below(8); /* for another arbiter */
  below(3) ? create_across_outage(node) : sc_start(s, node);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), 0);
  sc_count_to(s, 2, 0, 1);
  s->id = counter;
}

/* False if it runs with its state. */
static bool counter_waits(void) {
  int64_t answer = sc_read(run.s, 2, SC_SILENCE_MS);
  if (answer == SAVED) return false;
  assert_true(answer < 0);
  assert_true(sc_awaits(run.s, 2, 0) || sc_awaits(run.s, 2, 1));
  return true;
}

static void assert_counter_returns(void) {
  restart("01");
  assert_int_equal(sc_read(run.s, 2, SC_PATIENCE_MS), SAVED);
  sc_free(run.s);
}

static sc *found(void) {
  sc *s = run.s = sc_new(5, SC_THREE_OF_FIVE, SC_ALWAYS);
  sc_found(s);
  run.founding_size = below(3) ? 3 : 0;
  for (int i = 0; i < 5; i++) hub(i)->cfg.founding_size = run.founding_size;
  for (int i = 0; i < 5; i++) set_clock(i);
  return s;
}

/* True if the counter had to wait for its pair. */
static bool check_history(void (*make_imports)(void)) {
  found();
  make_imports();
  fail_pair();
  if (below(3) == 0) change_spec();
  if (below(2)) restart_others();
  bool waits = counter_waits();
  assert_new_child_runs();
  assert_counter_returns();
  return waits;
}

static void check_histories(void (*make_imports)(void)) {
  const char *seed = getenv("SIM_SEED");
  int waited = 0;
  for (uint64_t i = 0; i < HISTORIES; i += te_stride()) {
    run.dice.seed = (seed ? strtoull(seed, NULL, 10) : 1) * HISTORIES + i;
    waited += check_history(make_imports);
  }
  assert_true(waited > 0);
}

static void the_pair_is_damaged(void **) {
  check_histories(damage_pair);
}

static void the_claiming_node_has_not_met_the_importers(void **) {
  check_histories(damage_pair_unseen);
}

static void the_cluster_has_lost_claims_before(void **) {
  check_histories(damage_pair_long_after_a_loss);
}

static void all_claims_are_lost(void **) {
  check_histories(damage_all);
}

static void a_lost_majority_has_run_an_accepted_start(void **) {
  check_histories(damage_majority_that_ran_it);
}

static void the_importers_come_from_another_cluster(void **) {
  check_histories(join_another_cluster);
}

/* The others may not know the counter's start then, and give it a new one. */
static void the_importers_fail_before_their_registry_arrives(void **) {
  int unknown = 0;
  for (uint64_t i = 0; i < HISTORIES; i += te_stride()) {
    hs_op op;
    run.dice.seed = i;
    sc *s = found();
    return_to_another_cluster();
    await(has_met_pair);
    hs_ms(s->w, i % 3);
    sc_crash(s, "01");
    hs_ms(s->w, SC_SILENCE_MS);
    if (below(2)) restart_others();
    const ph_row *r = hs_row(s->w, 2, s->id);
    unknown += !r || !r->live;
    int err = hs_start(s->w, 2, &op, s->id, 1, "ok", "transient");
    assert_true(err == 0 || err == PH_EALREADY);
    assert_true(counter_waits());
    hs_op_end(&op);
    restart("01");
    assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SAVED);
    sc_free(s);
  }
  assert_true(unknown > 0);
}

/* As in a record from before 0.7.0. */
static void importers_without_a_horizon_may_have_any_child(void **) {
  sc *s = found();
  count();
  damage("01234");
  for (int i = 0; i < 2; i++) hub(i)->durable.registers.horizon = PH_NO_HORIZON;
  await(others_vote);
  sc_crash(s, "01");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_true(counter_waits());
  assert_counter_returns();
}

/* Node 2 claims the counter, and hears from the others that both ids of its pair are dead. */
static void the_news_of_a_death_names_the_importers(void **) {
  sc *s = found();
  count();
  sc_crash(s, "01");
  hs_ms(s->w, SC_SILENCE_MS);
  sc_blackhole(s, "01|2");
  restart_damaged("01");
  hs_ms(s->w, 100);
  sc_heal(s);
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SAVED);
  sc_free(s);
}

/* Node 0 has the counter's only copy, and node 4 has only older children. */
static void one_horizon_of_two_is_enough_to_wait(void **) {
  sc *s = found();
  for (int i = 0; i < 5; i++) ph_memnet_skew(s->w->net, i, 0);
  int counter = s->id;
  for (s->id += 8; s->id > counter; s->id--) count();
  count();
  sc_crash(s, "01234");
  hs_disk_wipe(&s->w->n[1].disk);
  restart_damaged("0234");
  restart("1");
  assert_in_range(ph__own_horizon(hub(4)), 1, ph__own_horizon(hub(0)) - 1);
  await(others_vote);
  sc_crash(s, "04");
  hs_ms(s->w, SC_SILENCE_MS);
  assert_true(sc_read(s, 2, SC_SILENCE_MS) < 0);
  restart("0");
  assert_int_equal(sc_read(s, 2, SC_PATIENCE_MS), SAVED);
  sc_free(s);
}

/* The import has no start, so node 0 takes its horizon from its fast clock. */
static void an_arbiter_learns_a_horizon_that_it_has_missed(void **) {
  sc *s = found();
  count();
  ph_memnet_skew(s->w->net, 0, INT64_C(2) * 365 * 24 * HOUR_MS);
  uint64_t fast_clock = ph__clock(hub(0));
  sc_blackhole(s, "0|2");
  ph_copy *import = ph__copy_new(hub(0));
  import->kind = PH_COPY_IMPORTED;
  ph__copy_keep(hub(0), ph__register_get(hub(0), (ph_key){"c2000", 5}), import);
  ph__membership_changed(hub(0));
  hs_ms(s->w, 100);
  const ph_spec *spec = hs_row(s->w, 2, s->id)->live->spec;
  assert_true(ph__start_clock(hub(2), spec) < fast_clock);
  sc_crash(s, "0");
  sc_await_view(s, "1234");
  assert_true(ph__start_clock(hub(2), spec) > fast_clock);
  sc_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_pair_is_damaged),
      cmocka_unit_test(the_claiming_node_has_not_met_the_importers),
      cmocka_unit_test(the_cluster_has_lost_claims_before),
      cmocka_unit_test(all_claims_are_lost),
      cmocka_unit_test(a_lost_majority_has_run_an_accepted_start),
      cmocka_unit_test(the_importers_come_from_another_cluster),
      cmocka_unit_test(the_importers_fail_before_their_registry_arrives),
      cmocka_unit_test(importers_without_a_horizon_may_have_any_child),
      cmocka_unit_test(the_news_of_a_death_names_the_importers),
      cmocka_unit_test(one_horizon_of_two_is_enough_to_wait),
      cmocka_unit_test(an_arbiter_learns_a_horizon_that_it_has_missed),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
