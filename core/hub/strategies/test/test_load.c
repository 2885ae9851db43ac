/* consistent_hashing{ max_load = }: no node gets more than its share, whoever starts children, and
 * only another view moves those that run. */
#include <math.h>

#include "hub/test/hubsim.h"

enum { NODES = 4, ROUNDS = 12, KIDS = 240 };

static const char *const migrations[] = {"cold_swap", "hot_swap handover=true",
                                         "cold_swap handover=true"};

typedef struct counts {
  int of[NODES + ROUNDS];
} counts;

static int nodes_up(const hs *s) {
  int n = 0;
  for (int i = 0; i < s->count; i++) n += s->n[i].up && s->n[i].hub && !s->n[i].hub->self.leaving;
  return n;
}

static counts count(const hs *s) {
  counts c = {{0}};
  for (int i = 0; i < s->count; i++)
    for (int id = 0; id < KIDS; id++) c.of[i] += s->live[i][id];
  return c;
}

/* Each child that should run does so once, and nothing is under way. */
static bool at_rest(hs *s, void *arg) {
  if (!hs_formed(s, arg)) return false;
  for (int i = 0; i < s->count; i++) {
    const ph_hub *h = s->n[i].up ? s->n[i].hub : NULL;
    if (!h) continue;
    if (h->moves.count || h->children.starting || h->registry.dirty || h->reconcile.scan.at ||
        !ph_list_empty(&h->permits.all) || (int)h->registry.live_count != s->running)
      return false;
  }
  for (int id = 0; id < KIDS; id++)
    if (s->runs[id] > 1) return false;
  return true;
}

static void rest(hs *s) {
  assert_true(hs_until(s, at_rest, NULL, 60000));
  hs_ms(s, 100);
  assert_true(hs_until(s, at_rest, NULL, 60000));
}

/* What a node has above the limit it had before. */
static void expect_within(const hs *s, const counts *before) {
  int most = (int)ceil(1.02 * s->running / nodes_up(s) - 1e-9);
  counts now = count(s);
  for (int i = 0; i < s->count; i++) {
    int limit = before->of[i] > most ? before->of[i] : most;
    if (now.of[i] > limit)
      fail_msg("node %d has %d children of %d, and %d are allowed", i, now.of[i], s->running,
               limit);
  }
}

/* Several nodes ask at the same time. */
static void start(hs *s, int from, int n) {
  hs_op o[NODES];
  int each = n / NODES, asked = 0;
  for (int i = 0; i < s->count && asked < NODES; i++)
    if (s->n[i].up) {
      assert_int_equal(hs_start(s, i, &o[asked], from + asked * each, each, "ok", "permanent"), 0);
      asked++;
    }
  for (int i = 0; i < asked; i++) {
    hs_op_wait(s, &o[i], 20000);
    assert_int_equal(o[i].started, each);
    hs_op_end(&o[i]);
  }
}

static void others_were_not_moved(const hs *s, const uint32_t *starts, int from, int to) {
  for (int id = 0; id < KIDS; id++)
    if (id < from || id >= to) assert_int_equal(s->starts[id], starts[id]);
}

static void no_node_gets_more_than_its_share(void **) {
  for (uint64_t seed = 1; seed <= 60; seed += te_stride()) {
    hs *s = hs_new(seed);
    counts before = {{0}};
    uint32_t starts[KIDS];
    hs_strategy(s, PH_DISTRIBUTION, "consistent_hashing max_load=1.02");
    hs_strategy(s, PH_MIGRATION, migrations[seed % 3]);
    hs_form(s, NODES);
    start(s, 0, 200);
    rest(s);
    expect_within(s, &before);

    before = count(s);
    memcpy(starts, s->starts, sizeof starts);
    hs_stop_all(s, 1, 40, 60);
    start(s, 200, 40);
    rest(s);
    expect_within(s, &before);
    others_were_not_moved(s, starts, 200, KIDS);

    before = count(s);
    hs_crash(s, 2);
    rest(s);
    expect_within(s, &before);

    before = count(s);
    int joined = hs_add(s);
    rest(s);
    expect_within(s, &before);
    assert_in_range(count(s).of[joined], s->running / 8, KIDS);

    before = count(s);
    hs_leave(s, 1);
    rest(s);
    expect_within(s, &before);
    hs_free(s);
  }
}

static hs *two_nodes(const char *migration, const char *fn) {
  hs *s = hs_new(1);
  hs_strategy(s, PH_DISTRIBUTION, "consistent_hashing max_load=1.1");
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, 2);
  hs_start_all(s, 0, 0, 200, fn);
  rest(s);
  return s;
}

static uint64_t permits(const hs *s) {
  uint64_t n = 0;
  for (int i = 0; i < s->count; i++) n += s->n[i].hub->permits.next;
  return n;
}

/* 10 starts, so many ms after a node has joined, take no longer than that, and few permits. */
static void join_and_start(const char *migration, const char *fn, uint64_t after, uint64_t ms) {
  hs_op o;
  hs *s = two_nodes(migration, fn);
  hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  hs_ms(s, after);
  uint64_t before = permits(s);
  assert_int_equal(hs_start(s, 0, &o, 200, 10, "ok", "permanent"), 0);
  hs_op_wait(s, &o, 20000);
  assert_in_range(o.t[1] - o.t[0], 0, PH_MS(ms));
  assert_in_range(permits(s) - before, 0, 100);
  hs_op_end(&o);
  hs_free(s);
}

/* A node has joined, and children on their way there take 5 s to end. If both old nodes counted
 * them as their own, but not as each other's, each would take the other one for the one with room.
 */
static void starts_do_not_wait_for_children_that_leave(void **) {
  join_and_start("cold_swap", "deaf", 200, 100);
}

/* Only the new node knows of children on their way there, and each of them takes 200 ms to start.
 * Old nodes find that it has room, and it refuses. */
static void a_full_node_is_not_asked_again_at_once(void **) {
  join_and_start("hot_swap", "slow", 2, 300);
}

/* How many run where the ring says? */
static int at_home(hs *s, int children) {
  int n = 0;
  for (int id = 0; id < children; id++) {
    char name[16];
    int len = snprintf(name, sizeof name, "c%d", id);
    n += s->live[hs_home(s, name, (size_t)len, 0)][id];
  }
  return n;
}

/* During a cut each side has all children. The older ones stay, and copies that are about to end
 * take no room. */
static void after_a_cut_children_go_where_they_belong(void **) {
  for (int i = 0; i < 3; i++) {
    hs *s = two_nodes(migrations[i], "ok");
    int before = at_home(s, 200);
    hs_cut(s, 0, 1, true);
    hs_ms(s, 30000);
    assert_int_equal(s->running, 400);
    hs_cut(s, 0, 1, false);
    hs_ms(s, 30000);
    rest(s);
    assert_int_equal(at_home(s, 200), before);
    hs_free(s);
  }
}

/* There is room for all of them, but at first an arbiter knows only its own part. */
static void many_that_start_at_once_begin_where_they_belong(void **) {
  hs *s = hs_new(1);
  hs_strategy(s, PH_DISTRIBUTION, "consistent_hashing max_load=1.5");
  hs_form(s, 8);
  hs_start_all(s, 0, 0, 3000, "ok");
  assert_int_equal(at_home(s, 3000), 3000);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(no_node_gets_more_than_its_share),
      cmocka_unit_test(starts_do_not_wait_for_children_that_leave),
      cmocka_unit_test(a_full_node_is_not_asked_again_at_once),
      cmocka_unit_test(after_a_cut_children_go_where_they_belong),
      cmocka_unit_test(many_that_start_at_once_begin_where_they_belong),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
