/* Situations in which the nodes know too little, and must still go on or report a loss. */
#include "hub/test/hubsim.h"

static void count_cast(void *, hs_kid *k, ph_msg *m) {
  k->heard += m->cls == PH_C_CAST;
}

static hs *cluster(uint64_t seed, int nodes, const char *quorum, bool disks) {
  hs *s = hs_new(seed);
  s->durable = true;
  s->disks = s->always = disks;
  s->hb_timeout = 2000;
  s->hooks.message = count_cast;
  if (quorum) hs_strategy(s, PH_PARTITION_TOLERANCE, quorum);
  hs_form(s, nodes);
  hs_ms(s, 3000);
  return s;
}

static bool knows_cluster(hs *s, void *) {
  return s->n[1].hub->durable.cluster.id || s->n[2].hub->durable.cluster.id;
}

static void the_others_go_on_when_the_founder_crashes_at_once(void **) {
  for (int kind = 0; kind < 4; kind++) {
    hs *s =
        cluster(1 + (uint64_t)kind, 3, kind & 1 ? "static_quorum quorum_size=2" : NULL, kind & 2);
    hs_op start;
    assert_int_equal(hs_start(s, 1, &start, 0, 10, "ok", "permanent"), 0);
    assert_true(hs_until(s, knows_cluster, NULL, 5000));
    hs_crash(s, 0);
    hs_op_wait(s, &start, 30000);
    assert_int_equal(start.started, 10);
    hs_op_end(&start);
    hs_restart(s, 0);
    hs_join(s, 0, 1);
    hs_rest(s, 10);
    assert_int_equal(s->n[0].hub->durable.cluster.id, s->n[1].hub->durable.cluster.id);
    hs_free(s);
  }
}

static bool have_one_roster(hs *s, void *arg) {
  for (int i = 0; i < s->count; i++) {
    const ph_durable *d = &s->n[i].hub->durable;
    if (!d->roster.number || d->cluster.id != s->n[0].hub->durable.cluster.id) return false;
  }
  return hs_formed(s, arg);
}

static void nodes_that_have_each_founded_a_cluster_end_up_in_one(void **) {
  static const char *const quorums[] = {"dynamic_quorum quorum_size=51",
                                        "static_quorum quorum_size=2 startup_confirm=false", NULL};
  for (uint64_t seed = 1; seed <= te_seeds(60); seed++) {
    hs *s = hs_new(seed);
    uint64_t draw = ph_hash64(seed);
    int nodes = 3 + (int)(draw % 5);
    s->durable = true;
    s->hb_timeout = 2000;
    if (quorums[seed % 3]) hs_strategy(s, PH_PARTITION_TOLERANCE, quorums[seed % 3]);
    for (int i = 0; i < nodes; i++) hs_propose(s, hs_add_alone(s), 0, 3, "ok", "permanent");
    for (int i = 0; i < nodes * nodes; i++)
      ph_memnet_delay(s->net, i / nodes, i % nodes, 50, 100 + (draw = ph_hash64(draw)) % 20000);
    hs_ms(s, (draw = ph_hash64(draw)) % 3);
    for (int i = 1; i < nodes; i++) hs_join(s, i, (int)((draw = ph_hash64(draw)) % (uint64_t)i));
    assert_true(hs_until(s, have_one_roster, NULL, 30000));
    hs_free(s);
  }
}

static uint64_t dropped(const hs *s) {
  uint64_t sum = 0;
  for (int i = 0; i < s->count; i++) sum += s->n[i].up ? s->n[i].hub->stats.dropped_states : 0;
  return sum;
}

static bool has_stopped(hs *, void *node) {
  return ((const hs_node *)node)->stopped;
}

/* The hubs of these two nodes restart in turn. */
static void move_often(hs *s, int a, int b, bool changes) {
  for (int i = 0; i < 40; i++) {
    hs_node *n = &s->n[i % 2 ? a : b];
    hs_leave(s, n->host);
    assert_true(hs_until(s, has_stopped, n, 30000));
    if (n->hub) hs_hub_free(s, n->host);
    hs_hub(s, n->host);
    hs_ms(s, 500);
    if (changes) hs_cast(s, a, 0, 1);
    hs_ms(s, 50);
  }
}

static void a_child_that_moves_often_drops_no_state(void **) {
  for (int changes = 0; changes < 2; changes++) {
    hs *s = cluster(6, 2, NULL, false);
    hs_start_all(s, 0, 0, 1, "ok");
    hs_cast(s, 0, 0, 1);
    move_often(s, 0, 1, changes);
    assert_int_equal(dropped(s), 0);
    hs_free(s);
  }
}

enum { PAUSED_KIDS = 12 };

static bool all_run_once(hs *s, void *) {
  for (int id = 0; id < PAUSED_KIDS; id++) {
    int instances = 0;
    for (int i = 0; i < s->count; i++) instances += s->live[i][id];
    if (instances != 1) return false;
  }
  return true;
}

/* Its fenced children wait for the instances that have replaced them, which is no failure. */
static void a_node_that_is_paused_again_and_again_restarts_its_children_at_once(void **) {
  hs *s = cluster(7, 3, "dynamic_quorum quorum_size=1", false);
  hs_start_all(s, 0, 0, PAUSED_KIDS, "ok");
  for (int i = 0; i < 8; i++) {
    hs_pause(s, 2, true);
    hs_ms(s, 6000);
    hs_pause(s, 2, false);
    hs_ms(s, 500);
    assert_true(all_run_once(s, NULL));
    hs_ms(s, 3000);
  }
  hs_free(s);
}

/* A transfer of tables may bring a claim back after it was retired. */
static void a_leaver_does_not_wait_for_a_retired_claim(void **) {
  hs *s = cluster(8, 3, NULL, false);
  hs_start_all(s, 0, 0, 1, "ok");
  hs_ms(s, 1000); /* until the replica has its first copy */
  hs_node *n = s->n;
  while (hs_row(s, n->host, 0)->reg->copies) n++;
  ph_reg *reg = hs_row(s, n->host, 0)->reg;
  ph_claim old = {.epoch = {1, n->hub->durable.peers.self->status.id, reg->claims->epoch.owner},
                  .num = reg->claims->num,
                  .flags = PH_CLAIM_COMMITTED};
  assert_int_equal(ph__claim_learn(n->hub, reg, &old), 0);
  hs_leave(s, n->host);
  assert_true(hs_until(s, has_stopped, n, 1000));
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_others_go_on_when_the_founder_crashes_at_once),
      cmocka_unit_test(nodes_that_have_each_founded_a_cluster_end_up_in_one),
      cmocka_unit_test(a_child_that_moves_often_drops_no_state),
      cmocka_unit_test(a_node_that_is_paused_again_and_again_restarts_its_children_at_once),
      cmocka_unit_test(a_leaver_does_not_wait_for_a_retired_claim),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
