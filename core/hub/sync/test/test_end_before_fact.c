/* A node that hears late of a start's end does not replace the instances that stop because of it.
 */
#include "hub/test/hubsim.h"

enum { SEEDS = 8, IDS = 30, SLOW_US = 20000, REST_MS = 5000 };

static const char *preferred; /* the name of a node; NULL: none */

/* The preferred node, and then all others by name. */
static bool ask(void *, ph_hub *h, ph_ask *asks, size_t n) {
  for (size_t i = 0; i < n; i++) {
    if (preferred) assert_true(ph_ask_node(h, &asks[i], preferred, strlen(preferred)));
    for (size_t k = 0; k < h->placement.ring.node_count; k++) {
      const char *name = h->placement.ring.nodes[k].name;
      if (preferred && strcmp(name, preferred) == 0) continue;
      assert_true(ph_ask_node(h, &asks[i], name, strlen(name)));
    }
  }
  return true;
}

static const ph_distribution sticky = {
    .is = {.name = "sticky", .version = 1}, .place = ph__place_asked, .ask = ask, .sticky = true};

static hs *world(uint64_t seed, const char *synchronization, const char *redundancy) {
  hs *s = hs_new(seed);
  preferred = NULL;
  s->config.own[PH_DISTRIBUTION] = &sticky.is;
  hs_strategy(s, PH_DISTRIBUTION, "sticky");
  hs_strategy(s, PH_SYNCHRONIZATION, synchronization);
  hs_strategy(s, PH_REDUNDANCY, redundancy);
  hs_form(s, 4);
  return s;
}

/* Any further instance would start on the last node, which has a slow link to `writer`. */
static void prefer_late_node(hs *s, int writer) {
  int late = s->count - 1;
  preferred = s->n[late].name;
  for (int i = 0; i < s->count; i++) ph_hub_ask_again(s->n[i].hub);
  ph_memnet_delay(s->net, writer, late, SLOW_US, SLOW_US);
}

static void check_ended(hs *s, uint32_t instances) {
  hs_ms(s, REST_MS);
  for (int id = 0; id < IDS; id++) {
    assert_int_equal(s->runs[id], 0);
    assert_int_equal(s->starts[id], instances);
  }
}

static void stop_replicas(uint64_t seed, const char *synchronization) {
  hs *s = world(seed, synchronization, "replication replication_factor=2");
  hs_start_all(s, 0, 0, IDS, "ok");
  hs_ms(s, REST_MS);
  prefer_late_node(s, 2);
  hs_stop_all(s, 0, 0, IDS);
  check_ended(s, 2);
  hs_free(s);
}

static void a_stop_starts_no_replica(void **) {
  stop_replicas(1, "pubsub");
}

/* Changes take a random path. */
static void a_stop_starts_no_replica_with_gossip(void **) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) stop_replicas(seed, "gossip recipients=1");
}

static bool all_run(hs *s, void *) {
  return s->running == IDS;
}

/* The requester ends these starts, so their arbiter may hear from the holder first. */
static void a_rollback_starts_no_child_again(void **) {
  enum { REQUESTER = 2 };
  hs *s = world(1, "pubsub", "singularity");
  hs_op earlier, op;
  const ph_op_options usual = hs_options;
  assert_int_equal(hs_start(s, REQUESTER, &earlier, IDS, 1, "never", "permanent"), 0);
  hs_options.rollback = true;
  hs_options.check_existing = false;
  assert_int_equal(hs_start(s, REQUESTER, &op, 0, IDS + 1, "ok", "permanent"), 0);
  hs_options = usual;
  assert_true(hs_until(s, all_run, NULL, REST_MS));
  hs_ms(s, 100);
  prefer_late_node(s, REQUESTER);
  hs_op_wait(s, &op, usual.await_timeout);
  assert_true(ph_op_rolled_back(op.op));
  check_ended(s, 1);
  hs_op_end(&op);
  hs_op_wait(s, &earlier, usual.await_timeout);
  hs_op_end(&earlier);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_stop_starts_no_replica),
      cmocka_unit_test(a_stop_starts_no_replica_with_gossip),
      cmocka_unit_test(a_rollback_starts_no_child_again),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
