/* Links that fail while no node does: hubs go on over the others' links; and a node that another
 * one has replaced. */
#include "hub/test/hubsim.h"

/* Requests that were on the broken link wait until it is known to be broken. */
static const uint64_t patient = 40000;

static void pair_is_cut_while_children_start(void **) {
  uint64_t before = hs_options.timeout;
  hs_options.timeout = patient;
  for (uint64_t seed = 0; seed < 5; seed += te_stride()) {
    hs *s = hs_world(100 + seed, 3);
    hs_op o[60];
    hs_cut(s, 0, 1, true);
    for (int i = 0; i < 60; i++) {
      assert_int_equal(hs_start(s, i % 3, &o[i], i * 10, 10, i % 2 ? "ok" : "slow", "permanent"),
                       0);
      hs_ms(s, 1000);
    }
    for (int i = 0; i < 60; i++) {
      hs_op_wait(s, &o[i], patient);
      assert_int_equal(o[i].started, 10);
      hs_op_end(&o[i]);
    }
    hs_rest(s, 600); /* still cut */
    hs_cut(s, 0, 1, false);
    hs_ms(s, 30000);
    hs_rest(s, 600);
    for (int i = 0; i < 600; i++) assert_int_equal(s->starts[i], 1);
    for (int i = 0; i < 3; i++) assert_int_equal(s->n[i].hub->members.others, 2);
    hs_free(s);
  }
  hs_options.timeout = before;
}

/* a chain: whoever is at its ends knows the other end only over two others */
static void hubs_in_a_chain(void **) {
  hs *s = hs_world(2, 4);
  for (int a = 0; a < 4; a++) {
    for (int b = 0; b + 1 < a; b++) hs_cut(s, a, b, true);
  }
  hs_ms(s, 15000);
  for (int i = 0; i < 4; i++) {
    hs_start_all(s, i, i * 500, 500, "ok");
  }
  hs_rest(s, 2000);
  hs_stop_all(s, 3, 0, 700);
  hs_rest(s, 1300);
  hs_crash(s, 3); /* an end: the others take its children over */
  hs_rest(s, 1300);
  hs_crash(s, 1); /* the middle: two that run everything, until they meet again */
  hs_ms(s, 20000);
  for (int i = 700; i < 2000; i++) assert_int_equal(s->runs[i], 2);
  hs_cut(s, 0, 2, false);
  hs_rest(s, 1300);
  hs_free(s);
}

/* Pairs are cut and healed at random, but all stay connected over one node: no child is ever
 * started a second time. */
static void random_pairs(void **) {
  const char *from_seed = getenv("HUB_SEED"), *seeds = getenv("HUB_SEEDS");
  uint64_t first = from_seed ? strtoull(from_seed, NULL, 10) : 0;
  uint64_t count = seeds ? strtoull(seeds, NULL, 10) : te_seeds(40), before = hs_options.timeout;
  hs_options.timeout = patient;
  for (uint64_t seed = first; seed < first + count; seed += te_stride()) {
    if (seeds) fprintf(stderr, "seed %d\n", (int)seed);
    hs *s = hs_world(2000 + seed, 3 + (int)(seed % 3));
    int nodes = s->count, middle = (int)te_below(&s->te, (uint64_t)nodes), should = 0;
    hs_op o[20];
    bool ok[200];
    for (int round = 0; round < 20; round++) {
      int a = (int)te_below(&s->te, (uint64_t)nodes), b = (int)te_below(&s->te, (uint64_t)nodes);
      if (a != b && a != middle && b != middle) hs_cut(s, a, b, te_below(&s->te, 3) > 0);
      if (a != b && te_below(&s->te, 4) == 0) ph_memnet_break(s->net, a, b);
      const char *fn = te_below(&s->te, 2) ? "ok" : "slow";
      assert_int_equal(hs_start(s, (int)te_below(&s->te, (uint64_t)nodes), &o[round], round * 10,
                                10, fn, "permanent"),
                       0);
      hs_ms(s, te_below(&s->te, 3) ? te_below(&s->te, 1000) : te_below(&s->te, 12000));
    }
    for (int round = 0; round < 20; round++) {
      hs_op_wait(s, &o[round], 60000);
      for (int i = 0; i < 10; i++) should += ok[round * 10 + i] = o[round].ok[i] == 1;
      hs_op_end(&o[round]);
    }
    assert_int_equal(should, 200);
    hs_rest(s, should);
    for (int a = 0; a < nodes; a++) {
      for (int b = 0; b < a; b++) hs_cut(s, a, b, false);
    }
    hs_ms(s, 30000);
    hs_rest(s, should);
    for (int i = 0; i < 200; i++) {
      assert_int_equal(s->runs[i], ok[i]);
      assert_true(s->most[i] <= 1);
      if (ok[i]) assert_int_equal(s->starts[i], 1);
    }
    hs_free(s);
  }
  hs_options.timeout = before;
}

static bool two_was_replaced(hs *s, void *) {
  return s->n[2].replaced;
}

static void replaced_node_runs_nothing(void **) {
  hs *s = hs_world(3, 3);
  hs_start_all(s, 0, 0, 300, "ok");
  hs_ms(s, 1000);
  hs_pause(s, 2, true);
  int other = hs_add_named(s, "n2@sim", 200);
  hs_hub(s, other);
  hs_join(s, other, 0);
  hs_ms(s, 30000);
  hs_pause(s, 2, false);
  assert_true(hs_until(s, two_was_replaced, NULL, 15000));
  assert_null(s->n[2].hub);
  for (int i = 0; i < 300; i++) assert_int_equal(s->live[2][i], 0);
  hs_ms(s, 20000);
  for (int i = 0; i < 300; i++) assert_int_equal(s->runs[i], 1);
  assert_int_equal(s->n[other].hub->members.others, 2);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(pair_is_cut_while_children_start),
      cmocka_unit_test(hubs_in_a_chain),
      cmocka_unit_test(random_pairs),
      cmocka_unit_test(replaced_node_runs_nothing),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
