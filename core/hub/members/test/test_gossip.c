/* quick: gossip */
/* skip: valgrind (too slow there) */
/* What gossip sends: never more than a few times what pubsub does. */
#include "hub/test/hubsim.h"

static double sent(hs *s, bool bytes) {
  double sum = 0;
  for (int i = 0; i < s->count; i++) {
    ph_cluster_stats st;
    ph_cluster_stats_get(s->n[i].c, &st);
    sum += bytes ? (double)st.bytes_out : (double)st.frames_out;
  }
  return sum;
}

static hs *world(const char *strategy, int nodes) {
  hs *s = hs_new(1);
  hs_strategy(s, PH_SYNCHRONIZATION, strategy);
  hs_form(s, nodes);
  hs_ms(s, 2000);
  return s;
}

/* ---- The halves of a cluster meet again */

static void cut(hs *s, bool now) {
  for (int i = 0; i < s->count / 2; i++)
    for (int k = s->count / 2; k < s->count; k++) hs_cut(s, i, k, now);
}

static bool apart(hs *s, void *) {
  for (int i = 0; i < s->count; i++)
    if (s->n[i].hub->members.others != (size_t)s->count / 2 - 1 || !s->n[i].hub->view.agreed)
      return false;
  return true;
}

static double heal(const char *strategy) {
  enum { NODES = 12 };
  int kids = (int)te_size(400, 1500);
  hs *s = world(strategy, NODES);
  cut(s, true);
  assert_true(hs_until(s, apart, NULL, 60000));
  hs_start_all(s, 0, 0, kids, "ok");
  hs_start_all(s, NODES / 2, kids, kids, "ok");
  hs_ms(s, 2000);
  double before = sent(s, true);
  cut(s, false);
  hs_rest(s, 2 * kids);
  double bytes = sent(s, true) - before;
  hs_free(s);
  return bytes;
}

static void halves_meet(void **) {
  double pubsub = heal("pubsub"), gossip = heal("gossip");
  print_message("%.0f KB, with gossip %.0f KB\n", pubsub / 1024, gossip / 1024);
  assert_true(gossip < pubsub * 1.5);
}

/* ---- All nodes call a child that has just started */

static void done(ph_route *, int err, ph_pid pid) {
  assert_int_equal(err, 0);
  assert_true(pid != 0);
}

static bool is_done(hs *, void *arg) {
  const hs_op *o = arg;
  return o->done;
}

static bool is_time(hs *s, void *arg) {
  return ph_memnet_now(s->net) >= *(uint64_t *)arg;
}

static double frames_a_child(int nodes, bool call) {
  enum { KIDS = 20 };
  hs *s = world("gossip", nodes);
  ph_route *r = calloc((size_t)(KIDS * nodes), sizeof *r);
  assert_non_null(r);
  double before = sent(s, false);
  for (int k = 0; k < KIDS; k++) {
    hs_op o;
    char id[16];
    size_t n = (size_t)snprintf(id, sizeof id, "c%d", k);
    assert_int_equal(hs_start(s, 0, &o, k, 1, "ok", "permanent"), 0);
    assert_true(hs_until(s, is_done, &o, 5000));
    uint64_t heard = ph_memnet_now(s->net) + 125000; /* a message says that it runs */
    (void)hs_until(s, is_time, &heard, 5);
    for (int i = 1; call && i < nodes; i++) {
      ph_pid pid;
      r[k * nodes + i].done = done;
      int err = ph_hub_route(s->n[i].hub, id, n, 0, PH_NEVER - 1, &r[k * nodes + i], &pid);
      assert_true(err == 0 || err == PH_EAGAIN);
    }
    hs_ms(s, 20);
    hs_op_end(&o);
  }
  double frames = (sent(s, false) - before) / KIDS;
  hs_free(s);
  free(r);
  return frames;
}

static void all_call_a_new_child(void **) {
  double silent = frames_a_child(24, false), calls = frames_a_child(24, true);
  print_message("%.0f messages a child, %.0f if all call it\n", silent, calls);
  assert_true(calls < silent * 2);
}

/* ---- One node is busy for long, and nothing else happens */

static double frames_a_second(hs *s) {
  double before = sent(s, false);
  hs_ms(s, 10000);
  return (sent(s, false) - before) / 10 / s->count;
}

static void a_busy_node(void **) {
  hs_op o;
  hs *s = world("gossip", 24);
  double quiet = frames_a_second(s);
  hs_away(s, 23, 50000);
  assert_int_equal(hs_start(s, 0, &o, 0, 400, "ok", "permanent"), 0);
  hs_ms(s, 12000);
  double busy = frames_a_second(s);
  print_message("%.0f messages a second and node, %.0f while one is busy\n", quiet, busy);
  assert_true(busy < quiet * 2);
  hs_op_end(&o);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(halves_meet),
      cmocka_unit_test(all_call_a_new_child),
      cmocka_unit_test(a_busy_node),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
