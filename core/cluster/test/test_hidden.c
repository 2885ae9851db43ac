/* Nodes that only ask: they talk with one node, and no other hears of them. */
#include "raw.h"

enum { ASKER = 3, BIG = 3 * 1024 * 1024 };

static int hidden_named(sim *s, const char *name) {
  int i = sim_host(s);
  s->cfg.listen = NULL;
  assert_int_equal(sim_start(s, i, name, 7, NULL), 0);
  s->cfg.listen = "127.0.0.1:0";
  return i;
}

static int answer_of(sim *s, int i, uint64_t request) {
  for (size_t k = 0; k < s->n[i].event_count; k++) {
    const sim_event *e = &s->n[i].events[k];
    if (e->type == PH_EV_CONNECTED && e->a == request) return -(int)e->b;
  }
  return 1; /* not answered */
}

/* Three members and a hidden node that has connected to the first one. */
static void ask_one(sim *s, uint64_t seed) {
  sim_world(s, seed, ASKER);
  assert_int_equal(hidden_named(s, sim_name(ASKER)), ASKER);
  sim_connect(s, ASKER, 1, 0, 1000);
  sim_ms(s, 10);
  assert_int_equal(answer_of(s, ASKER, 1), 0);
  sim_connect(s, ASKER, 2, 0, 1000);
  sim_ms(s, 10);
  assert_int_equal(answer_of(s, ASKER, 2), 0);
}

/* What the members have been told, and know, is as if it had never been there. */
static void nobody_has_noticed(sim *s) {
  const char *name = sim_name(ASKER);
  for (int i = 0; i < ASKER; i++) {
    assert_int_equal(sim_told(s, i, PH_EV_NODE_UP, name), 0);
    assert_int_equal(sim_told(s, i, PH_EV_NODE_DOWN, NULL), 0);
    assert_int_equal(sim_ups(s, i), ASKER - 1);
    assert_int_equal(sim_stats(s, i).members, ASKER);
    assert_int_equal(s->n[i].warnings, 0);
    if (i) assert_null(sim_node_at(s, i, ASKER));
  }
}

static void it_talks_with_one_node_and_no_other_hears_of_it(void **) {
  sim s;
  ask_one(&s, 1);
  assert_int_equal(sim_ups(&s, ASKER), 1);
  assert_non_null(sim_peer_of(&s, ASKER, sim_name(0)));
  uint8_t *big = calloc(1, BIG);
  assert_non_null(big);
  /* more than one window each way, and the members go on changing meanwhile */
  for (int k = 0; k < 3; k++) {
    assert_int_equal(sim_send(&s, ASKER, sim_name(0), big, BIG), 0);
    sim_ms(&s, 1000);
    assert_int_equal(sim_command(&s, 0, PH_CMD_SEND, s.n[0].asker, 0, big, BIG), 0);
    ph_memnet_break(s.net, 0, 1);
    sim_ms(&s, 30000);
  }
  assert_in_range(s.n[0].asked, 3 * BIG, 3 * BIG + 10000);
  assert_int_equal(s.n[ASKER].frame_bytes, 3 * BIG);
  free(big);
  nobody_has_noticed(&s);
  assert_int_equal(sim_ups(&s, ASKER), 1);
  sim_end(&s);
}

static void it_leaves_nothing_behind(void **) {
  for (int how = 0; how < 3; how++) {
    sim s;
    ask_one(&s, 2);
    assert_non_null(sim_node_at(&s, 0, ASKER));
    if (how == 0) sim_crash(&s, ASKER);
    if (how == 1) assert_int_equal(sim_command(&s, ASKER, PH_CMD_LEAVE, 0, 0, NULL, 0), 0);
    if (how == 2) sim_cut(&s, 0, ASKER, true);
    sim_ms(&s, 20000);
    if (how == 1) assert_true(ph_cluster_left(s.n[ASKER].c));
    assert_null(sim_node_at(&s, 0, ASKER));
    assert_int_equal(sim_links(&s, 0), ASKER - 1);
    nobody_has_noticed(&s);
    sim_end(&s);
  }
}

static void it_hears_that_the_node_is_gone_and_may_come_again(void **) {
  sim s;
  ask_one(&s, 3);
  sim_crash(&s, 0);
  sim_ms(&s, 20000);
  assert_int_equal(sim_told(&s, ASKER, PH_EV_NODE_DOWN, sim_name(0)), 1);
  sim_restart(&s, 0, sim_name(0), 900);
  sim_connect(&s, ASKER, 3, 0, 1000);
  sim_ms(&s, 10);
  assert_int_equal(answer_of(&s, ASKER, 3), 0);
  assert_int_equal(sim_ups(&s, ASKER), 1);
  sim_end(&s);
}

static void it_takes_no_name_from_a_member(void **) {
  sim s;
  sim_world(&s, 4, ASKER);
  for (int k = 0; k < 2; k++) { /* of the one that it asks, and of another */
    int i = hidden_named(&s, sim_name(k));
    sim_connect(&s, i, 1, 0, 1000);
    sim_ms(&s, 1000);
    assert_int_equal(answer_of(&s, i, 1), PH_ECONFLICT);
  }
  nobody_has_noticed(&s);
  sim_end(&s);
}

static void a_member_takes_no_name_from_it(void **) {
  sim s;
  ask_one(&s, 5);
  int i = sim_host(&s);
  assert_int_equal(sim_start(&s, i, sim_name(ASKER), 100, NULL), 0);
  sim_connect(&s, i, 1, 0, 1000);
  sim_ms(&s, 1000);
  assert_int_equal(answer_of(&s, i, 1), PH_ECONFLICT);
  sim_crash(&s, i);
  assert_int_equal(sim_ups(&s, ASKER), 1);
  sim_end(&s);
}

/* n1 starts again with a clock that was set back. As no member knows it yet, it can still take a
 * later incarnation. */
static void to_be_asked_is_not_to_be_known(void **) {
  sim s;
  sim_world(&s, 8, 2);
  sim_ms(&s, 2000);
  sim_crash(&s, 1);
  sim_cut(&s, 0, 1, true);
  sim_restart(&s, 1, sim_name(1), 50);
  int i = hidden_named(&s, "asker@sim");
  sim_connect(&s, i, 1, 1, 1000);
  sim_ms(&s, 10);
  assert_int_equal(answer_of(&s, i, 1), 0);
  sim_cut(&s, 0, 1, false);
  sim_join(&s, 1, 0);
  sim_ms(&s, 15000);
  assert_int_equal(sim_told(&s, 1, PH_EV_RENEWED, NULL), 1);
  assert_int_equal(sim_told(&s, 1, PH_EV_REPLACED, NULL), 0);
  assert_non_null(sim_peer_of(&s, 0, sim_name(1)));
  sim_end(&s);
}

static void memory_may_be_lacking(void **) {
  bool tripped = true;
  for (long n = 1; tripped; n++) {
    sim s;
    sim_world(&s, 7, ASKER);
    hidden_named(&s, sim_name(ASKER));
    te_fail_in(&s.n[0].te, n);
    sim_connect(&s, ASKER, 1, 0, 1000);
    sim_ms(&s, 2000);
    tripped = te_tripped(&s.n[0].te);
    te_fail_in(&s.n[0].te, 0);
    sim_connect(&s, ASKER, 2, 0, 1000); /* whatever became of the first try */
    sim_ms(&s, 2000);
    assert_int_equal(answer_of(&s, ASKER, 2), 0);
    assert_int_equal(sim_ups(&s, ASKER), 1);
    sim_end(&s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(it_talks_with_one_node_and_no_other_hears_of_it),
      cmocka_unit_test(it_leaves_nothing_behind),
      cmocka_unit_test(it_hears_that_the_node_is_gone_and_may_come_again),
      cmocka_unit_test(it_takes_no_name_from_a_member),
      cmocka_unit_test(a_member_takes_no_name_from_it),
      cmocka_unit_test(to_be_asked_is_not_to_be_known),
      cmocka_unit_test(memory_may_be_lacking),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
