/* Hubs that come and go on nodes that stay; hubs that do not fit together; several on a node. */
#include "hub/test/counters.h"

static bool has_left(hs *, void *arg) {
  return ((hs_node *)arg)->stopped;
}

/* ---- Strategies: those of the hub that has run longest apply */

static void restart_hub(hs *s, int i) {
  hs_leave(s, i);
  assert_true(hs_until(s, has_left, &s->n[i], 20000));
  hs_hub(s, i);
  hs_ms(s, 1000);
}

/* None ended, and none ran twice. */
static void ran_on(const hs *s, int n) {
  for (int i = 0; i < n; i++) assert_int_equal(s->most[i], 1);
}

static void a_rolling_restart_changes_strategies(void **) {
  hs *s = hs_new(1);
  hs_mirror(s, false);
  hs_form(s, 3);
  hs_start_all(s, 0, 0, 60, "ok");
  hs_rest(s, 60);
  hs_mirror(s, true);
  hs_mark(s);
  for (int i = 0; i < 3; i++) {
    restart_hub(s, i);
    hs_rest(s, 60); /* with the last one, where the new strategy says */
  }
  ran_on(s, 60);
  for (int i = 0; i < 3; i++) assert_int_equal(ph_hub_state(s->n[i].hub, NULL), 0);
  hs_free(s);
}

static void a_cluster_goes_by_an_older_hub_that_appears(void **) {
  hs *s = hs_new(2);
  hs_mirror(s, true);
  hs_add_alone(s);
  hs_ms(s, 100);
  hs_mirror(s, false);
  for (int i = 1; i < 4; i++) hs_add_alone(s);
  for (int i = 2; i < 4; i++) hs_join(s, i, 1);
  hs_ms(s, 1000);
  hs_start_all(s, 1, 0, 60, "ok");
  hs_mark(s);
  hs_join(s, 3, 0);
  hs_ms(s, 1000);
  hs_rest(s, 60);
  ran_on(s, 60);
  hs_crash(s, 0);
  hs_rest(s, 60); /* where the others' own strategy says */
  hs_free(s);
}

static bool stands_apart(hs *, void *arg) {
  return ((hs_node *)arg)->hub->life.stage == PH_APART;
}

/* It cannot know where the children of that cluster belong. */
static void a_hub_that_lacks_a_strategy_runs_nothing(void **) {
  hs *s = hs_new(3);
  hs_mirror(s, true);
  hs_add_alone(s);
  hs_ms(s, 100);
  hs_mirror(s, false);
  s->config.own[PH_DISTRIBUTION] = NULL;
  for (int i = 1; i < 4; i++) hs_add_alone(s);
  for (int i = 2; i < 4; i++) hs_join(s, i, 1);
  hs_ms(s, 1000);
  hs_start_all(s, 1, 0, 60, "ok");
  hs_mark(s);
  hs_join(s, 3, 0);
  for (int i = 1; i < 4; i++) {
    const char *why;
    hs_op late;
    assert_true(hs_until(s, stands_apart, &s->n[i], 20000));
    assert_int_equal(ph_hub_state(s->n[i].hub, &why), PH_EMISMATCH);
    assert_non_null(strstr(why, "n0@sim"));
    assert_non_null(strstr(why, "mirror, version 1"));
    assert_int_equal(hs_known(s, i), 0);
    assert_int_equal(s->n[i].hub->children.count, 0);
    assert_int_equal(hs_start(s, i, &late, 400, 1, "ok", "permanent"), PH_EMISMATCH);
    hs_op_end(&late);
  }
  hs_ms(s, 1000);
  for (int i = 0; i < 60; i++) assert_int_equal(s->live[0][i], 1);
  ran_on(s, 60);
  hs_mirror(s, false); /* with the code they take part */
  for (int i = 1; i < 4; i++) restart_hub(s, i);
  hs_rest(s, 60);
  hs_free(s);
}

/* A rolling restart to a strategy that the old nodes lack, and the other way round. */
static void children_outlive_the_last_hub_with_their_strategy(void **) {
  hs *s = hs_new(5);
  hs_mirror(s, true);
  hs_form(s, 3);
  hs_start_all(s, 0, 0, 60, "ok");
  hs_rest(s, 60);
  hs_mirror(s, false);
  s->config.own[PH_DISTRIBUTION] = NULL;
  for (int i = 0; i < 2; i++) {
    restart_hub(s, i);
    assert_true(hs_until(s, stands_apart, &s->n[i], 20000));
  }
  hs_mark(s);
  restart_hub(s, 2);
  hs_rest(s, 60);
  ran_on(s, 60);
  for (int i = 0; i < 3; i++) {
    assert_int_equal(ph_hub_state(s->n[i].hub, NULL), 0);
    hs_cast(s, i, 0, 1);
  }
  hs_free(s);
}

/* Two have the strategy, and one lacks it and was given static children. */
static hs *one_apart(uint64_t seed) {
  hs *s = hs_new(seed);
  hs_mirror(s, true);
  hs_form(s, 2);
  hs_start_all(s, 0, 0, 60, "ok");
  hs_mirror(s, false);
  s->config.own[PH_DISTRIBUTION] = NULL;
  hs_add(s);
  hs_propose(s, 2, 55, 10, "ok", "permanent"); /* some run already */
  assert_true(hs_until(s, stands_apart, &s->n[2], 20000));
  hs_mark(s);
  return s;
}

static void the_last_ones_leave_their_children_to_one_that_stands_apart(void **) {
  static const uint64_t ms[] = {0, 1, 2, 50, 200, 950};
  for (uint64_t seed = 1; seed <= 60; seed += te_stride()) {
    hs *s = one_apart(seed);
    hs_leave(s, 0);
    hs_ms(s, ms[seed % 6]); /* that hub may have ended, and its node stays */
    hs_leave(s, 1);
    hs_rest(s, 65);
    ran_on(s, 65);
    for (int id = 0; id < 65; id++) assert_int_equal(s->live[2][id], 1);
    hs_free(s);
  }
}

static bool knows_all_nodes(hs *s, void *arg) {
  int known = 1;
  PH_EACH(const ph_member, m, &((hs_node *)arg)->hub->members.all, all) known++;
  return known == s->count;
}

static bool lacks_strategy(hs *, void *arg) {
  return ((hs_node *)arg)->hub->rules.mismatch;
}

static bool counts_down(hs *, void *arg) {
  int *steps = arg;
  return (*steps)-- <= 0;
}

/* Counters on `old` nodes with the strategy. The first heir has found that it lacks it. */
static void add_counters_and_heirs(hs *s, int old, int heirs) {
  hs_mirror(s, true);
  ct_form(s, old);
  ct_all_send(s, 1, 0);
  hs_mirror(s, false);
  s->config.own[PH_DISTRIBUTION] = NULL;
  for (int i = 0; i < heirs; i++) hs_join(s, ct_add(s), old - 1);
  assert_true(hs_until(s, knows_all_nodes, &s->n[old - 1], 20000));
  assert_true(hs_until(s, lacks_strategy, &s->n[old], 20000));
}

static void leave_and_expect_states(hs *s, int old) {
  for (int i = 0; i < old; i++) hs_leave(s, i);
  for (int i = 0; i < old; i++) assert_true(hs_until(s, has_left, &s->n[i], 10000));
  hs_ms(s, 1000);
  ct_expect(s, 1, 1);
  hs_free(s);
}

/* The last hubs begin to leave at each step of the others' own leave. */
static void states_outlive_the_last_hub_while_another_steps_aside(void **) {
  for (uint64_t seed = 0; seed < 240; seed += te_stride()) {
    int old = 1 + (int)(seed % 2), heirs = 1 + (int)(seed / 2 % 2), steps = (int)(seed / 4 % 60);
    hs *s = ct_new(seed, true);
    add_counters_and_heirs(s, old, heirs);
    assert_true(hs_until(s, counts_down, &steps, 60000));
    leave_and_expect_states(s, old);
  }
}

static void the_last_hub_waits_for_a_busy_one_that_stands_apart(void **) {
  hs *s = ct_new(1, true);
  add_counters_and_heirs(s, 1, 1);
  assert_true(hs_until(s, stands_apart, &s->n[1], 20000));
  hs_ms(s, 2 * PH_ANSWER_MS);
  hs_away(s, 1, 3 * PH_ANSWER_MS);
  leave_and_expect_states(s, 1);
}

static void the_last_hubs_wait_for_all_heirs_that_a_quorum_needs(void **) {
  for (uint64_t seed = 0; seed < 8; seed++) {
    hs *s = ct_new(seed, true);
    hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=2");
    add_counters_and_heirs(s, 2, 2);
    hs_ms(s, 3 * PH_ANSWER_MS);
    hs_away(s, 2, 3 * PH_ANSWER_MS);
    leave_and_expect_states(s, 2);
  }
}

static bool has_seen_return(hs *, void *arg) {
  return ((hs_node *)arg)->hub->life.search == PH_SEARCH_RETURNED;
}

/* Only a call makes the last hub wait for node 2, which is too busy to announce its new hub. */
static void the_last_hub_calls_again_when_a_returned_heir_leaves(void **) {
  for (uint64_t seed = 0; seed < 8; seed++) {
    hs *s = ct_new(seed, true);
    add_counters_and_heirs(s, 1, 1);
    hs_join(s, ct_add(s), 0);
    hs_hub_free(s, 2);
    hs_ms(s, 3 * PH_ANSWER_MS);
    hs_away(s, 1, 2 * PH_ANSWER_MS); /* outlasts the first call */
    hs_leave(s, 0);
    assert_true(hs_until(s, has_seen_return, &s->n[0], 10000));
    hs_hub_free(s, 1);
    hs_away(s, 2, PH_ANSWER_MS / 2);
    hs_hub(s, 2);
    assert_true(hs_until(s, has_left, &s->n[0], 10000));
    hs_ms(s, 1000);
    ct_expect(s, 1, 1);
    hs_free(s);
  }
}

static void count_warnings_of_states(void *count, hs_node *, int level, const char *line) {
  if (level == PH_LOG_WARN && strstr(line, "ended without a handover")) ++*(int *)count;
}

static bool ends_children(hs *, void *arg) {
  return ((hs_node *)arg)->hub->children.end;
}

static bool holds_no_child(hs *, void *arg) {
  return ph_list_empty(&((hs_node *)arg)->hub->moves.holding);
}

static void the_last_hub_warns_of_lost_states_if_a_node_joins_too_late(void **) {
  enum { NEVER, IN_TIME, TOO_LATE };
  for (int joins = NEVER; joins <= TOO_LATE; joins++) {
    int warnings = 0;
    ct.exit_work = 20;
    hs *s = ct_world(1, 1, true);
    ct_all_send(s, 1, 0);
    s->n[0].slowness = PH_MS(1);
    s->hooks.log = count_warnings_of_states;
    s->hooks.ctx = &warnings;
    hs_leave(s, 0);
    assert_true(hs_until(s, ends_children, &s->n[0], 10000));
    if (joins == TOO_LATE) assert_true(hs_until(s, holds_no_child, &s->n[0], 10000));
    if (joins != NEVER) hs_join(s, ct_add(s), 0);
    assert_true(hs_until(s, has_left, &s->n[0], 10000));
    ct.exit_work = 0;
    hs_ms(s, 1000);
    if (joins != NEVER) ct_expect(s, 1, joins == IN_TIME);
    assert_int_equal(warnings, joins == TOO_LATE);
    hs_free(s);
  }
}

static void count_warnings_of_heirs(void *count, hs_node *, int level, const char *line) {
  if (level == PH_LOG_WARN && strstr(line, "has not taken over in time")) ++*(int *)count;
}

static void the_last_hub_leaves_in_time_if_that_one_stays_busy(void **) {
  int warnings = 0;
  const uint64_t timeout = 3 * PH_ANSWER_MS;
  hs *s = ct_new(1, true);
  s->config.shutdown_timeout = timeout;
  add_counters_and_heirs(s, 1, 1);
  assert_true(hs_until(s, stands_apart, &s->n[1], 20000));
  hs_ms(s, 100);
  hs_away(s, 1, 2 * timeout);
  s->hooks.log = count_warnings_of_heirs;
  s->hooks.ctx = &warnings;
  hs_leave(s, 0);
  assert_true(hs_until(s, has_left, &s->n[0], timeout / 2));
  assert_int_equal(warnings, 1);
  hs_free(s);
}

/* It has run longer than one that was restarted. */
static void one_that_stands_apart_leads_nobody_with_the_strategy(void **) {
  hs *s = one_apart(8);
  hs_mirror(s, true);
  restart_hub(s, 0);
  hs_leave(s, 1);
  hs_ms(s, 5000);
  assert_int_equal(ph_hub_state(s->n[2].hub, NULL), PH_EMISMATCH);
  for (int id = 0; id < 60; id++) assert_int_equal(s->live[0][id], 1);
  hs_free(s);
}

/* After a crash of the last one they work again, and know nothing of its children. */
static void hubs_work_again_without_the_one_whose_strategy_they_lack(void **) {
  hs *s = hs_new(6);
  hs_mirror(s, true);
  hs_add(s);
  hs_mirror(s, false);
  s->config.own[PH_DISTRIBUTION] = NULL;
  for (int i = 1; i < 3; i++) {
    hs_add(s);
    assert_true(hs_until(s, stands_apart, &s->n[i], 20000));
  }
  hs_crash(s, 0);
  hs_ms(s, 100);
  hs_start_all(s, 1, 0, 60, "ok");
  hs_rest(s, 60);
  hs_free(s);
}

static void keep_warning(void *ctx, hs_node *, int level, const char *line) {
  if (level == PH_LOG_WARN) snprintf(ctx, 200, "%s", line);
}

/* Options are compared by their values, and a change of one is taken over, too. */
static void hubs_may_be_given_other_intervals(void **) {
  hs *s = hs_new(4);
  char warning[200] = "";
  s->hooks = (hs_hooks){.ctx = warning, .log = keep_warning};
  hs_strategy(s, PH_SYNCHRONIZATION, "pubsub sync_interval=5000");
  hs_add(s);
  hs_ms(s, 100);
  hs_strategy(s, PH_SYNCHRONIZATION, "pubsub sync_interval=15000");
  hs_add(s);
  hs_ms(s, 1000);
  assert_string_equal(warning, "hub h: uses strategy pubsub/1{sync_interval=5000} of the older "
                               "node n0@sim, instead of the configured pubsub/1{}");
  hs_start_all(s, 0, 0, 60, "ok");
  hs_rest(s, 60);
  for (int i = 0; i < 2; i++) assert_int_equal(ph__sync_interval(s->n[i].hub), 5000);
  hs_crash(s, 0);
  hs_rest(s, 60);
  assert_int_equal(ph__sync_interval(s->n[1].hub), 15000);
  hs_free(s);
}

static int ticks;

static void count_tick(void *, ph_hub *) {
  ticks++;
}

/* Another interval counts at once, also if the last one was endless. */
static void an_interval_may_end_before_its_time(void **) {
  hs *s = hs_new(5);
  hs_strategy(s, PH_SYNCHRONIZATION, "pubsub sync_interval=1000000000000000");
  hs_add(s);
  hs_ms(s, 100);
  hs_strategy(s, PH_SYNCHRONIZATION, "pubsub sync_interval=1000");
  hs_add(s);
  hs_ms(s, 10000);
  hs_crash(s, 0);
  hs_ms(s, 1000);
  ph_hub *h = s->n[1].hub;
  ph_synchronization counting = *ph__synchronization(h);
  counting.tick = count_tick;
  h->rules.apply.of[PH_SYNCHRONIZATION].is = &counting.is;
  ticks = 0;
  hs_ms(s, 10000);
  assert_in_range(ticks, 9, 11);
  hs_free(s);
}

static void a_hub_starts_later_on_a_node_of_the_cluster(void **) {
  hs *s = hs_new(3);
  for (int i = 0; i < 4; i++) hs_add_bare(s);
  for (int i = 1; i < 4; i++) hs_join(s, i, 0);
  hs_ms(s, 2000);
  hs_hub(s, 2);
  hs_op o;
  assert_int_equal(hs_start(s, 2, &o, 0, 100, "ok", "permanent"), 0);
  hs_ms(s, 5); /* it asks, is told that nobody has it, and does not wait any longer */
  assert_true(o.done);
  assert_int_equal(o.started, 100);
  hs_op_end(&o);
  for (int i = 0; i < 4; i++) {
    if (i == 2) continue;
    hs_mark(s);
    hs_hub(s, i);
    hs_rest(s, 100);
    for (int k = 0; k < 100; k++) assert_int_equal(s->most[k], 1);
    assert_int_equal(s->n[i].node.unknown_frames, 0);
  }
  hs_free(s);
}

/* by leaving, or at once; after a while, or in the same moment */
static void a_hub_ends_and_another_begins_on_its_node(void **) {
  for (int how = 0; how < 8; how++) {
    hs *s = hs_world(10 + (uint64_t)how, 3);
    bool leave = how & 1, wait = how & 2, busy = how & 4;
    hs_op o;
    hs_start_all(s, 0, 0, 200, "ok");
    hs_rest(s, 200);
    hs_mark(s);
    for (int round = 0; round < 3; round++) {
      int i = round;
      if (busy) assert_int_equal(hs_start(s, i, &o, 1000, 50, "slow", "permanent"), 0);
      if (busy) hs_ms(s, 1);
      if (leave) {
        hs_leave(s, i);
        assert_true(hs_until(s, has_left, &s->n[i], 20000));
      } else {
        hs_hub_free(s, i);
      }
      if (busy) {
        assert_true(o.done);
        assert_int_equal(o.failed, leave ? 0 : 50); /* a leaver completes its requests */
        hs_op_end(&o);
      }
      if (wait) hs_ms(s, 5000);
      hs_hub(s, i);
      bool ok = hs_until(s, hs_quiet, NULL, 30000);
      if (!ok) hs_dump(s);
      assert_true(ok);
      for (int k = 0; k < 200; k++) assert_int_equal(s->runs[k], 1);
      for (int k = 0; k < 200; k++) assert_int_equal(s->most[k], 1);
      if (busy && leave) hs_stop_all(s, i, 1000, 50); /* failed starts were withdrawn */
      hs_rest(s, 200);
    }
    hs_free(s);
  }
}

static void a_hub_freed_at_once_is_taken_over_at_once(void **) {
  hs *s = hs_world(20, 3);
  hs_start_all(s, 0, 0, 100, "ok");
  hs_rest(s, 100);
  hs_hub_free(s, 1);
  hs_ms(s, 20);
  assert_true(hs_quiet(s, NULL));
  assert_int_equal(hs_known(s, 0), 100);
  hs_free(s);
}

/* its BYE is lost: whoever speaks to it is told */
static void a_hub_that_went_unheard_is_noticed(void **) {
  hs *s = hs_world(21, 3);
  hs_start_all(s, 0, 0, 100, "ok");
  hs_rest(s, 100);
  ph_cluster *c = s->n[1].c;
  s->n[1].c = NULL;
  hs_hub_free(s, 1);
  s->n[1].c = c;
  assert_true(hs_until(s, hs_quiet, NULL, 20000));
  assert_int_equal(hs_known(s, 0), 100);
  hs_free(s);
}

static void two_hubs_on_a_node_are_independent(void **) {
  hs *s = hs_world(22, 3);
  ph_hub *first[3], *again;
  for (int i = 0; i < 3; i++) first[i] = s->n[i].hub;
  assert_int_equal(ph_hub_new(&s->n[0].node, &s->config, &again), PH_EALREADY);
  hs_start_all(s, 0, 0, 100, "ok");
  hs_rest(s, 100);
  s->config.hub_id = "other";
  s->config.hub_id_len = 5;
  hs_strategy(s, PH_SYNCHRONIZATION, "pubsub sync_interval=7"); /* its own business */
  for (int i = 0; i < 3; i++) s->n[i].hub = NULL;
  hs_hub(s, 1);
  hs_hub(s, 2);
  ph_hub *second[] = {NULL, s->n[1].hub, s->n[2].hub};
  hs_start_all(s, 1, 1000, 100, "ok");
  hs_ms(s, 1000);
  assert_int_equal(hs_known(s, 2), 100);
  assert_null(hs_row(s, 1, 5));
  assert_ptr_equal(ph_node_hub(&s->n[1].node, "other", 5), second[1]);
  assert_ptr_equal(ph_node_hub(&s->n[1].node, "h", 1), first[1]);
  assert_null(ph_node_hub(&s->n[0].node, "other", 5));
  hs_hub_free(s, 1);
  hs_ms(s, 1000);
  for (int i = 1000; i < 1100; i++) assert_int_equal(s->live[2][i], 1);
  for (int i = 0; i < 100; i++) assert_int_equal(s->starts[i], 1);
  hs_hub_free(s, 2);
  hs_ms(s, 100);
  for (int i = 0; i < 3; i++) s->n[i].hub = first[i];
  hs_rest(s, 100);
  hs_free(s);
}

static void a_node_gets_its_name_while_its_hub_runs(void **) {
  hs *s = hs_world(23, 2);
  hs_start_all(s, 0, 0, 50, "ok");
  s->nameless = true;
  int late = hs_add_alone(s);
  hs_start_all(s, late, 100, 50, "ok");
  hs_stop_all(s, late, 100, 10);
  hs_propose(s, late, 200, 10, "ok", "permanent");
  hs_ms(s, 10);
  hs_op slow;
  assert_int_equal(hs_start(s, late, &slow, 150, 10, "slow", "permanent"), 0);
  hs_ms(s, 10);
  hs_node *n = &s->n[late];
  assert_string_equal(n->hub->self.node->name, "nonode@nohost");
  assert_int_equal(ph_node_name(&n->node, n->name, strlen(n->name), n->incarnation), 0);
  hs_join(s, late, 0);
  hs_op_wait(s, &slow, 1000);
  assert_int_equal(slow.started, 10);
  hs_op_end(&slow);
  hs_rest(s, 50 + 40 + 10 + 10);
  for (int i = 100; i < 110; i++) assert_int_equal(s->runs[i], 0);
  hs_crash(s, 0);
  hs_rest(s, 110);
  hs_free(s);
}

static void its_process_is_killed_from_outside(void **) {
  hs *s = hs_world(24, 2);
  hs_start_all(s, 0, 0, 50, "ok");
  hs_rest(s, 50);
  hs_node *n = &s->n[0];
  ph_pid before = ph_hub_pid(n->hub);
  ph_bytes *kill = ph_reason_get(&n->node.sys, PH_REASON_KILL);
  assert_int_equal(ph_signal(&n->node.sys, 0, before, kill, true), 0);
  hs_ms(s, 10);
  assert_int_not_equal(ph_hub_pid(n->hub), before);
  assert_non_null(ph_proc_find(&n->node.sys, ph_hub_pid(n->hub)));
  hs_rest(s, 50);
  for (int i = 0; i < 50; i++) assert_int_equal(s->starts[i], 1);
  hs_start_all(s, 0, 100, 50, "ok");
  hs_rest(s, 100);
  hs_leave(s, 0);
  assert_true(hs_until(s, has_left, n, 5000));
  hs_rest(s, 100);
  hs_free(s);
}

/* all leave in one moment: nobody waits for another to take over */
static void all_leave_at_once(void **) {
  hs *s = hs_world(25, 4);
  hs_start_all(s, 0, 0, 100, "ok");
  for (int i = 0; i < 4; i++) hs_leave(s, i);
  for (int i = 0; i < 4; i++) assert_true(hs_until(s, has_left, &s->n[i], 2000));
  for (int i = 0; i < 100; i++) assert_int_equal(s->runs[i], 0);
  hs_free(s);
}

static bool has_company(hs *s, void *) {
  return !ph_list_empty(&s->n[0].hub->members.all);
}

/* Two nodes are restarted, one right behind the other. */
static void the_last_one_leaves_its_children_to_one_that_comes(void **) {
  for (uint64_t ms = 0; ms < 10; ms++) {
    hs *s = hs_world(80 + ms, 2);
    hs_start_all(s, 0, 0, 100, "ok");
    hs_crash(s, 1);
    hs_restart(s, 1);
    hs_join(s, 1, 0);
    assert_true(hs_until(s, has_company, NULL, 30000));
    hs_ms(s, ms);
    hs_leave(s, 0);
    assert_true(hs_until(s, has_left, &s->n[0], 5000));
    hs_rest(s, 100);
    hs_free(s);
  }
}

/* Its Lua computes, so it does not say whether it runs the hub. */
static void a_leaver_waits_for_no_busy_node(void **) {
  hs *s = hs_world(79, 1);
  hs_start_all(s, 0, 0, 10, "ok");
  int busy = hs_add_bare(s);
  hs_away(s, busy, 60000);
  hs_join(s, busy, 0);
  assert_true(hs_until(s, has_company, NULL, 30000));
  hs_leave(s, 0);
  assert_true(hs_until(s, has_left, &s->n[0], 2000));
  assert_int_equal(s->running, 0);
  hs_free(s);
}

/* The requester of many starts was cut off from one of the others, and has crashed after the
 * answers: only the other one knows of them. It runs nothing and could go at once, but goes no
 * sooner than all that it tells has arrived, over a link that takes it slowly. */
static void a_leaver_tells_what_it_alone_knows(void **) {
  hs *s = hs_new(26);
  int started[1000], n = 0;
  char text[16];
  s->window = 4096;
  hs_form(s, 3);
  hs_cut(s, 0, 2, true);
  for (int id = 0; n < 1000; id++) {
    snprintf(text, sizeof text, "c%d", id);
    if (hs_home(s, text, strlen(text), 0) != 0) continue;
    hs_start_all(s, 0, id, 1, "ok");
    started[n++] = id;
  }
  ph_memnet_delay(s->net, 1, 2, 5000, 5000);
  ph_memnet_break(s->net, 0, 2); /* so that node 2 does not wait for it any longer */
  hs_cut(s, 0, 2, false);
  hs_crash(s, 0);
  for (int i = 0; i < n; i++) assert_null(hs_row(s, 2, started[i]));
  hs_leave(s, 1);
  assert_true(hs_until(s, has_left, &s->n[1], 20000));
  for (int i = 0; i < n; i++) assert_non_null(hs_row(s, 2, started[i]));
  hs_rest(s, n);
  hs_free(s);
}

static int at_home(hs *s, int node) {
  char text[16];
  int id = 0;
  do snprintf(text, sizeof text, "c%d", ++id);
  while (hs_home(s, text, strlen(text), 0) != node);
  return id;
}

static bool runs_there(hs *s, void *id) {
  return s->live[1][*(int *)id] == 1;
}

static bool knows_another_holder(hs *s, void *id) {
  const ph_row *r = hs_row(s, 0, *(int *)id);
  return r && r->facts && r->facts->next;
}

/* Nobody withdraws it, for its requester has gone. */
static void a_leaver_gives_up_a_start_that_never_ends(void **) {
  hs *s = hs_world(27, 3);
  hs_op o;
  int id = at_home(s, 1);
  assert_int_equal(hs_start(s, 0, &o, id, 1, "never", "permanent"), 0);
  hs_ms(s, 100);
  assert_int_equal(s->n[1].hub->children.starting, 1);
  hs_crash(s, 0);
  hs_op_end(&o);
  hs_ms(s, 100);
  hs_leave(s, 1);
  assert_true(hs_until(s, has_left, &s->n[1], 10000));
  assert_int_equal(s->n[2].hub->children.starting, 1);
  hs_free(s);
}

/* The same nodes run the hub as before, and one of them has not been heard since. */
static void what_was_said_before_a_hub_began_counts_no_more(void **) {
  hs *s = hs_world(71, 3);
  hs_cut_way(s, 1, 0, true);
  restart_hub(s, 2);
  assert_true(s->n[1].hub->view.agreed);
  assert_false(s->n[0].hub->view.agreed);
  hs_cut_way(s, 1, 0, false);
  assert_true(hs_until(s, hs_formed, NULL, 10000));
  hs_free(s);
}

/* The member that has run longest greets again, and there is no memory for what it says. The view
 * changes before it greets again. */
static void a_greeting_without_memory_leaves_the_last_one(void **) {
  bool tripped = true;
  for (int failing = 1; tripped; failing++) {
    hs *s = hs_world(73, 2);
    hs_node *n = &s->n[1];
    ph_hub *first = s->n[0].hub;
    ph_buf b;
    hs_greeting(first, "\x95\xc0\xc0\xc0\xc0\xc0", 6, false, &b); /* the defaults, written anew */
    const ph_nodeent *e = ph_sys_node_named(&n->node.sys, s->n[0].name, strlen(s->n[0].name));
    te_fail_in(&n->mem, failing);
    ph_node_event(&n->node, PH_EV_FRAME, e->peer, 0, ph_buf_at(&b), ph_buf_size(&b));
    tripped = te_tripped(&n->mem);
    te_fail_in(&n->mem, 0);
    ph_buf_deinit(&b);
    ph__view_changed(n->hub);
    if (tripped) hs_form(s, 0);
    hs_free(s);
  }
}

static bool counts_from_later(hs *s, void *arg) {
  return s->n[1].hub->self.since != *(uint64_t *)arg;
}

/* A member says that it counts as younger, and another one has no memory for what it says. */
static void a_new_rank_without_memory_splits_no_view(void **) {
  bool tripped = true;
  for (int failing = 1; tripped; failing++) {
    hs *s = hs_new(83);
    const char *intervals[] = {"pubsub sync_interval=5000", "pubsub sync_interval=6000",
                               "pubsub sync_interval=7000"};
    for (int i = 0; i < 3; i++) {
      hs_strategy(s, PH_SYNCHRONIZATION, intervals[i]);
      hs_add(s);
      hs_ms(s, 1000);
    }
    hs_form(s, 0);
    uint64_t since = s->n[1].hub->self.since;
    s->n[1].hub->born += PH_MS(1700); /* its clock has run slower */
    ph_memnet_break(s->net, s->n[1].host, s->n[0].host);
    ph_memnet_break(s->net, s->n[1].host, s->n[2].host);
    assert_true(hs_until(s, counts_from_later, &since, 20000));
    te_fail_in(&s->n[2].mem, failing);
    hs_ms(s, 5);
    tripped = te_tripped(&s->n[2].mem);
    te_fail_in(&s->n[2].mem, 0);
    assert_true(hs_until(s, hs_formed, NULL, 60000));
    hs_free(s);
  }
}

/* Its clock is an hour behind, and it has a strategy that the others lack, or know. */
static void a_newcomer_with_a_wrong_clock_does_not_lead(void **) {
  for (int knows = 0; knows < 2; knows++) {
    hs *s = hs_world(79, 3);
    hs_start_all(s, 0, 0, 300, "ok");
    hs_ms(s, 60000);
    uint64_t kids = s->kids;
    int i = hs_add_bare(s);
    ph_memnet_skew(s->net, i, -3600000);
    if (knows)
      hs_strategy(s, PH_REDUNDANCY, "replication replication_factor=2");
    else
      hs_mirror(s, true);
    hs_hub(s, i);
    hs_join(s, i, 0);
    hs_rest(s, 300);
    assert_in_range(s->kids - kids, 300 / 4 - 40, 300 / 4 + 40); /* its share has moved */
    int next = hs_add(s);                                        /* with the right clock */
    hs_rest(s, 300);
    for (int k = 0; k < 3; k++) {
      assert_true(s->n[k].hub->self.since < s->n[i].hub->self.since);
      assert_int_equal(s->n[k].hub->rules.mismatch, 0);
    }
    assert_true(s->n[i].hub->self.since < s->n[next].hub->self.since);
    hs_free(s);
  }
}

/* A start waits for its turn on the child's home. Another node, which was cut off, has started the
 * child meanwhile. The turn comes when the home has heard of that, and does not act on it yet: a
 * third node has yet to say that it sees the same nodes. */
static void a_queued_start_meets_another_holder(void **) {
  hs *s = hs_new(1);
  hs_op o;
  s->config.max_concurrent_starts = 0;
  hs_add(s);
  s->config.max_concurrent_starts = 1000;
  hs_form(s, 3);
  ph_hub *h = s->n[0].hub;
  int id = at_home(s, 0);
  hs_options.timeout = 60000;
  assert_int_equal(hs_start(s, 1, &o, id, 1, "ok", "permanent"), 0);
  hs_options.timeout = 10000;
  hs_ms(s, 100);
  for (int i = 0; i < 4; i++)
    if (i != 1) hs_cut(s, i, 1, true);
  assert_true(hs_until(s, runs_there, &id, 30000));
  hs_ms(s, 1000);
  hs_pause(s, 2, true);
  hs_hub_free(s, 3);
  hs_cut(s, 0, 1, false);
  hs_join(s, 1, 0);
  assert_true(hs_until(s, knows_another_holder, &id, 5000));
  assert_false(h->view.agreed);
  h->cfg.max_concurrent_starts = 1000;
  ph__kick(h);
  hs_ms(s, 100);
  hs_pause(s, 2, false);
  hs_cut(s, 2, 1, false);
  hs_op_wait(s, &o, 10000);
  hs_op_end(&o);
  hs_rest(s, 1);
  assert_int_equal(s->most[id], 1);
  hs_free(s);
}

/* Something is wrong with what one knows, and stays so: they go on, and compare it now and then. */
static void two_hubs_that_never_agree_compare_with_pauses(void **) {
  hs *s = hs_world(15, 2);
  hs_start_all(s, 0, 0, 60, "ok");
  hs_rest(s, 60);
  const ph_member *other = PH_CONTAINER(s->n[0].hub->members.all.next, ph_member, all);
  uint64_t rounds = other->sync.round;
  s->n[0].hub->registry.ended_top ^= 1;
  for (int i = 0; i < 2; i++) ph__send_digest(s->n[i].hub, NULL, true); /* the two cross */
  hs_ms(s, 60000);
  rounds = other->sync.round - rounds;
  s->n[0].hub->registry.ended_top ^= 1;
  assert_in_range(rounds, 1, 60);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_rolling_restart_changes_strategies),
      cmocka_unit_test(a_cluster_goes_by_an_older_hub_that_appears),
      cmocka_unit_test(a_hub_that_lacks_a_strategy_runs_nothing),
      cmocka_unit_test(children_outlive_the_last_hub_with_their_strategy),
      cmocka_unit_test(the_last_ones_leave_their_children_to_one_that_stands_apart),
      cmocka_unit_test(states_outlive_the_last_hub_while_another_steps_aside),
      cmocka_unit_test(the_last_hub_waits_for_a_busy_one_that_stands_apart),
      cmocka_unit_test(the_last_hubs_wait_for_all_heirs_that_a_quorum_needs),
      cmocka_unit_test(the_last_hub_calls_again_when_a_returned_heir_leaves),
      cmocka_unit_test(the_last_hub_warns_of_lost_states_if_a_node_joins_too_late),
      cmocka_unit_test(the_last_hub_leaves_in_time_if_that_one_stays_busy),
      cmocka_unit_test(one_that_stands_apart_leads_nobody_with_the_strategy),
      cmocka_unit_test(hubs_work_again_without_the_one_whose_strategy_they_lack),
      cmocka_unit_test(hubs_may_be_given_other_intervals),
      cmocka_unit_test(an_interval_may_end_before_its_time),
      cmocka_unit_test(a_hub_starts_later_on_a_node_of_the_cluster),
      cmocka_unit_test(a_hub_ends_and_another_begins_on_its_node),
      cmocka_unit_test(a_hub_freed_at_once_is_taken_over_at_once),
      cmocka_unit_test(a_hub_that_went_unheard_is_noticed),
      cmocka_unit_test(what_was_said_before_a_hub_began_counts_no_more),
      cmocka_unit_test(a_greeting_without_memory_leaves_the_last_one),
      cmocka_unit_test(a_newcomer_with_a_wrong_clock_does_not_lead),
      cmocka_unit_test(a_new_rank_without_memory_splits_no_view),
      cmocka_unit_test(a_queued_start_meets_another_holder),
      cmocka_unit_test(two_hubs_on_a_node_are_independent),
      cmocka_unit_test(a_node_gets_its_name_while_its_hub_runs),
      cmocka_unit_test(its_process_is_killed_from_outside),
      cmocka_unit_test(all_leave_at_once),
      cmocka_unit_test(the_last_one_leaves_its_children_to_one_that_comes),
      cmocka_unit_test(a_leaver_waits_for_no_busy_node),
      cmocka_unit_test(a_leaver_tells_what_it_alone_knows),
      cmocka_unit_test(a_leaver_gives_up_a_start_that_never_ends),
      cmocka_unit_test(two_hubs_that_never_agree_compare_with_pauses),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
