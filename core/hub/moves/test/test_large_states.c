/* skip: valgrind (too slow there) */
/* Handovers whose states together are several times what may wait for one node. */
#include "hub/test/counters.h"

enum { WINDOW = 16384, STATE_BYTES = 70000 };
/* The least and the default multiple of max_message. A link that changes between a relay and a
 * direct connection queues its unacknowledged messages again, and so needs more than the least. */
enum { LEAST_QUEUE = 2 * STATE_BYTES + 1000, USUAL_QUEUE = 4 * STATE_BYTES };
enum { LEAVER = 1, STEP_MS = 10, LONGEST_LEAVE_MS = 70000 };

typedef struct logged {
  int overflows;
  bool is_lost[CT_KIDS];
} logged;

static void note_line(void *ctx, hs_node *, int, const char *line) {
  logged *log = ctx;
  const char *child = strstr(line, "child c");
  log->overflows += strstr(line, "exceeds max_queue") != NULL;
  if (child && strstr(line, " lose")) log->is_lost[atoi(child + strlen("child c"))] = true;
}

/* Each child has counted one message of each sender. Odd seeds swap hot. */
static hs *large_world(uint64_t seed, int nodes, size_t queue, logged *log) {
  hs *s = ct_new(seed, seed % 2);
  *log = (logged){};
  s->hb_timeout = 4000;
  s->window = WINDOW;
  s->queue = queue;
  s->hooks = (hs_hooks){.ctx = log, .log = note_line};
  ct_form(s, nodes);
  ct_all_send(s, 2, 0);
  hs_ms(s, 10);
  ct.ballast = STATE_BYTES;
  for (int i = 0; i < nodes; i++) {
    uint64_t delay_us = 1000 + te_below(&s->te, 60000);
    if (i != LEAVER) ph_memnet_delay(s->net, i, LEAVER, delay_us, delay_us);
  }
  return s;
}

/* The leave, during which `trouble` is called about every `every_ms`, and at most `most` times. */
static void leave_under(hs *s, void (*trouble)(hs *s), uint64_t every_ms, int most) {
  hs_leave(s, LEAVER);
  for (int ms = 0; ms < LONGEST_LEAVE_MS && !s->n[LEAVER].stopped; ms += STEP_MS) {
    hs_ms(s, STEP_MS);
    if (most == 0 || te_below(&s->te, every_ms / STEP_MS) > 0) continue;
    most--;
    trouble(s);
  }
  assert_true(s->n[LEAVER].stopped);
  hs_ms(s, 30000);
}

static void expect_all_states(hs *s, const logged *log) {
  assert_int_equal(log->overflows, 0);
  ct_expect(s, 2, 1);
  for (int id = 0; id < CT_KIDS; id++) assert_false(log->is_lost[id]);
  hs_free(s);
}

static void states_pass_a_slow_link_one_by_one(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(4); seed++) {
    logged log;
    hs *s = large_world(seed, 2, LEAST_QUEUE, &log);
    leave_under(s, NULL, 0, 0);
    expect_all_states(s, &log);
  }
}

/* As a node does that unpacks a large state. Each stall changes the view twice. */
static void stall(hs *s) {
  hs_away(s, 0, 500 + te_below(&s->te, 3000));
}

static void states_wait_for_a_node_that_stalls(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(40); seed++) {
    logged log;
    hs *s = large_world(seed, 2 + seed / 2 % 2, LEAST_QUEUE, &log);
    leave_under(s, stall, 1000, 6);
    expect_all_states(s, &log);
  }
}

static void break_link(hs *s) {
  ph_hub *h = s->n[LEAVER].hub;
  const ph_member *to = h ? ph__member_named(h, s->n[0].name, strlen(s->n[0].name)) : NULL;
  if (to) ph__link_reset(h, to);
}

static void stall_or_break_link(hs *s) {
  te_below(&s->te, 2) ? stall(s) : break_link(s);
}

static void states_outlast_broken_links(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(100); seed++) {
    logged log;
    int nodes = 2 + seed / 2 % 2;
    hs *s = large_world(seed, nodes, nodes == 2 ? LEAST_QUEUE : USUAL_QUEUE, &log);
    leave_under(s, stall_or_break_link, 700, 10);
    assert_int_equal(log.overflows, 0);
    /* A stalled node whose link has broken may run a second instance, and the two are merged. */
    int instances = 0;
    PH_EACH(const ct_counter, k, &ct.all, list) {
      instances++;
      if (k->got[0] == 0) fail_msg("seed %d: c%d", (int)seed, k->id);
    }
    assert_int_equal(instances, CT_KIDS);
    hs_free(s);
  }
}

/* Returns how many states were lost, and ends the world. */
static int expect_losses_logged(hs *s, const logged *log, uint64_t seed) {
  int lost = 0;
  assert_int_equal(log->overflows, 0);
  PH_EACH(const ct_counter, k, &ct.all, list) {
    if (k->got[0] > 0) continue;
    lost++;
    if (!log->is_lost[k->id]) fail_msg("seed %d: c%d has lost its state", (int)seed, k->id);
  }
  hs_free(s);
  return lost;
}

static void each_state_that_a_short_leave_loses_is_logged(void **) {
  int lost = 0;
  for (uint64_t seed = 1; seed <= te_seeds(100); seed++) {
    logged log;
    int nodes = 2 + seed / 2 % 2;
    hs *s = large_world(seed, nodes, nodes == 2 ? LEAST_QUEUE : USUAL_QUEUE, &log);
    s->n[LEAVER].hub->cfg.shutdown_timeout = 1500 + te_below(&s->te, 4000);
    leave_under(s, stall_or_break_link, 700, 10);
    lost += expect_losses_logged(s, &log, seed);
  }
  assert_true(lost > 0);
}

static bool has_committed_early(hs *s, void *) {
  if (!s->n[LEAVER].hub) return false;
  PH_EACH(const ph_move, m, &s->n[LEAVER].hub->moves.all, all)
    if (m->committed_early) return true;
  return false;
}

/* At its deadline the leaver has sent COMMIT behind a state that is still on its way. */
static void a_state_that_is_lost_behind_its_commit_is_logged(void **) {
  for (uint64_t seed = 0; seed < 2; seed++) {
    logged log;
    hs *s = large_world(seed, 2, USUAL_QUEUE, &log);
    ph_memnet_delay(s->net, 0, LEAVER, 1000, 1000);
    ph_memnet_throttle(s->net, 7000); /* a state takes half a second */
    s->n[LEAVER].hub->cfg.shutdown_timeout = 10000;
    hs_leave(s, LEAVER);
    assert_true(hs_until(s, has_committed_early, NULL, 10000));
    break_link(s);
    ph_memnet_throttle(s->net, 0);
    hs_ms(s, 30000);
    expect_losses_logged(s, &log, seed);
  }
}

/* After a refusal, COMMIT follows the state at once. Both are lost, and the new place stalls. */
static void a_state_is_left_only_with_a_stalled_node_that_has_it(void **) {
  logged log;
  hs *s = large_world(0, 2, USUAL_QUEUE, &log);
  ct.refuses = true;
  ct.refusing = 0;
  hs_leave(s, LEAVER);
  assert_true(hs_until(s, has_committed_early, NULL, 10000));
  ct.refuses = false;
  break_link(s);
  hs_away(s, 0, 10000);
  hs_ms(s, LONGEST_LEAVE_MS);
  expect_all_states(s, &log);
}

static bool has_arrivals(hs *s, void *) {
  return !ph_list_empty(&s->n[0].hub->moves.all);
}

/* The new instances of an earlier try still wait, as they do if their ABORT is lost. So their node
 * cannot take the states that the leaver leaves with it. */
static void a_state_that_a_stalled_node_turns_down_is_logged(void **) {
  logged log;
  hs *s = large_world(1, 2, USUAL_QUEUE, &log);
  ct.ballast = 0;
  hs_leave(s, LEAVER);
  assert_true(hs_until(s, has_arrivals, NULL, 5000));
  PH_EACH(ph_move, m, &s->n[0].hub->moves.all, all) m->number -= CT_KIDS;
  hs_away(s, 0, 20000);
  hs_ms(s, 60000);
  assert_true(expect_losses_logged(s, &log, 1) > 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(states_pass_a_slow_link_one_by_one),
      cmocka_unit_test(states_wait_for_a_node_that_stalls),
      cmocka_unit_test(states_outlast_broken_links),
      cmocka_unit_test(each_state_that_a_short_leave_loses_is_logged),
      cmocka_unit_test(a_state_that_is_lost_behind_its_commit_is_logged),
      cmocka_unit_test(a_state_is_left_only_with_a_stalled_node_that_has_it),
      cmocka_unit_test(a_state_that_a_stalled_node_turns_down_is_logged),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
