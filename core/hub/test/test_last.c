/* The end of a whole cluster: nobody is left to take over what a child has. So each child is to do
 * all that it can before it ends. */
#include "hub/test/hubsim.h"

enum { KIDS = 60, SEEDS = 60 };

typedef struct saved { /* by instances that ended in good order, as `terminate` would */
  int right[KIDS], wrong[KIDS];
} saved;

/* The first instance of each child has a state. Others have one once they have taken it over. */
static void save(void *ctx, hs_kid *k, const ph_bytes *ended) {
  saved *x = ctx;
  if (!ended)
    k->heard = k->n->s->starts[k->id] == 1;
  else if (ph_reason_is(ended, "shutdown"))
    (k->heard ? x->right : x->wrong)[k->id]++;
}

static bool all_stopped(hs *s, void *) {
  for (int i = 0; i < s->count; i++)
    if (!s->n[i].stopped) return false;
  return true;
}

static bool has_stopped(hs *, void *arg) {
  return ((hs_node *)arg)->stopped;
}

static bool one_moves(hs *s, void *) {
  return s->n[1].hub->moves.count > 0;
}

/* Children are on their way to a third node when all three leave. */
static void only_those_with_a_state_save_it(void **) {
  for (uint64_t seed = 1; seed <= SEEDS; seed += te_stride()) {
    hs *s = hs_new(seed);
    saved x = {0};
    hs_strategy(s, PH_MIGRATION, seed % 2 ? "hot_swap handover=true" : "cold_swap handover=true");
    hs_form(s, 2);
    s->hooks = (hs_hooks){.ctx = &x, .kid = save};
    hs_start_all(s, 0, 0, KIDS, "ok");
    hs_add(s);
    assert_true(hs_until(s, one_moves, NULL, 5000));
    for (uint64_t i = te_below(&s->te, 30); i > 0; i--) {
      hs_ms(s, 0);
      ph_memnet_advance(s->net, ph_memnet_now(s->net) + te_below(&s->te, 100000));
    }
    for (int i = 0; i < 3; i++) hs_leave(s, i);
    assert_true(hs_until(s, all_stopped, NULL, 10000));
    for (int id = 0; id < KIDS; id++) {
      if (x.wrong[id]) fail_msg("seed %d: c%d is saved without its state", (int)seed, id);
      if (!x.right[id]) fail_msg("seed %d: c%d is not saved", (int)seed, id);
    }
    hs_free(s);
  }
}

typedef struct heard {
  int by[KIDS];
  hs *s;
  bool passes_on; /* each child tells the next one */
} heard;

static void hear(void *ctx, hs_kid *k, ph_msg *m) {
  heard *x = ctx;
  if (m->cls != PH_C_CAST) return;
  x->by[k->id]++;
  if (x->passes_on && k->id + 1 < KIDS) hs_cast(x->s, k->n->host, k->id + 1, 0);
}

/* They read now and then only. */
static void all_that_was_accepted_is_read(void **) {
  for (int nodes = 1; nodes <= 3; nodes++) {
    hs *s = hs_world(100 + (uint64_t)nodes, nodes);
    heard x = {.s = s};
    s->hooks = (hs_hooks){.ctx = &x, .message = hear};
    hs_start_all(s, 0, 0, KIDS, "lazy");
    for (int id = 0; id < KIDS; id++)
      for (int i = 0; i < 6; i++) hs_cast(s, i % nodes, id, 0);
    for (int i = 0; i < nodes; i++) hs_leave(s, i);
    assert_true(hs_until(s, all_stopped, NULL, 10000));
    for (int id = 0; id < KIDS; id++) assert_int_equal(x.by[id], 6);
    hs_free(s);
  }
}

static void what_follows_from_that_is_read_too(void **) {
  hs *s = hs_world(110, 1);
  heard x = {.s = s, .passes_on = true};
  s->hooks = (hs_hooks){.ctx = &x, .message = hear};
  hs_start_all(s, 0, 0, 1, "lazy");
  hs_start_all(s, 0, 1, KIDS - 1, "ok");
  hs_cast(s, 0, 0, 0);
  hs_leave(s, 0);
  assert_true(hs_until(s, all_stopped, NULL, 10000));
  for (int id = 0; id < KIDS; id++) assert_int_equal(x.by[id], 1);
  hs_free(s);
}

/* One that does not read is given its `shutdown` of 5 s, and that once. */
static void nobody_waits_twice_for_a_hung_one(void **) {
  hs *s = hs_world(120, 1);
  hs_start_all(s, 0, 0, KIDS, "hung");
  for (int id = 0; id < KIDS; id++) hs_cast(s, 0, id, 0);
  hs_leave(s, 0);
  assert_false(hs_until(s, all_stopped, NULL, 4500));
  assert_true(hs_until(s, all_stopped, NULL, 1500));
  hs_free(s);
}

/* The end of its reading must not signal the dead process, whose stage would then outlive it. */
static void a_child_may_exit_while_it_stops_and_reads(void **) {
  hs *s = hs_world(121, 1);
  hs_start_all(s, 0, 0, 1, "hung");
  hs_cast(s, 0, 0, 0);
  hs_leave(s, 0);
  hs_ms(s, 100);
  ph_hub *h = s->n[0].hub;
  ph_child *c = hs_row(s, 0, 0)->child;
  ph__child_restart(h, c, PH_MANNER_PLAIN);
  assert_true(c->reads);
  ph_exit(c->proc, ph_reason_get(h->sys, PH_REASON_NORMAL));
  assert_int_equal(c->stage, PH_INSTANCE_NONE);
  assert_true(hs_until(s, all_stopped, NULL, 20000));
  hs_free(s);
}

static bool sees_one_or_has_stopped(hs *s, void *arg) {
  return has_stopped(s, arg) || !ph_list_empty(&((hs_node *)arg)->hub->members.all);
}

/* Until the other node has said that it has no hub, this one is not the last. */
static void a_node_that_passes_by_does_not_end_the_limit_for_a_hung_one(void **) {
  hs *s = hs_world(125, 1);
  hs_start_all(s, 0, 0, 1, "hung");
  hs_cast(s, 0, 0, 0);
  hs_leave(s, 0);
  hs_ms(s, 1000);
  int other = hs_add_bare(s);
  hs_away(s, other, 300);
  hs_join(s, other, 0);
  assert_true(hs_until(s, sees_one_or_has_stopped, &s->n[0], 200));
  assert_false(ph__is_last(s->n[0].hub));
  ph__row_dirty(s->n[0].hub, hs_row(s, 0, 0));
  assert_true(hs_until(s, has_stopped, &s->n[0], 6000));
  hs_free(s);
}

/* The leave takes 5 s, for the children ignore `shutdown`. In its last moments another node comes.
 */
static void a_node_that_comes_into_view_is_waited_for(void **) {
  int seen = 0;
  for (uint64_t ms = 4700; ms < 5000; ms += 10) {
    hs *s = hs_world(ms, 1);
    hs_node *leaver = &s->n[0];
    hs_add_alone(s);
    ph_memnet_delay(s->net, 0, 1, 20000, 20000);
    hs_start_all(s, 0, 0, KIDS, "deaf");
    hs_leave(s, 0);
    hs_ms(s, ms);
    hs_join(s, 1, 0);
    assert_true(hs_until(s, sees_one_or_has_stopped, leaver, 1000));
    if (!leaver->stopped) {
      seen++;
      assert_true(hs_until(s, has_stopped, leaver, 10000));
      assert_int_equal(hs_known(s, 1), KIDS);
    }
    hs_free(s);
  }
  assert_in_range(seen, 10, 29); /* some have come too late */
}

/* The Lua of one node is busy, so it never says whether it has the hub. Others say so at once. */
static void nodes_that_come_do_not_renew_the_wait_for_a_busy_one(void **) {
  hs *s = hs_world(130, 1);
  hs_start_all(s, 0, 0, KIDS, "ok");
  int busy = hs_add_bare(s);
  hs_away(s, busy, 60000);
  hs_join(s, 0, busy);
  hs_ms(s, 100);
  hs_leave(s, 0);
  for (int i = 0; i < 4; i++) {
    hs_ms(s, 600);
    hs_join(s, hs_add_bare(s), 0);
  }
  assert_true(s->n[0].stopped);
  hs_free(s);
}

typedef struct lines {
  const char *about;
  int count;
  char last[160];
} lines;

static void keep(void *ctx, hs_node *, int level, const char *line) {
  lines *x = ctx;
  if (level > PH_LOG_WARN || !strstr(line, x->about)) return;
  x->count++;
  snprintf(x->last, sizeof x->last, "%s", line);
}

/* Static children start again with the next node whose program names them. If all leave at once,
 * each of them may be the last one. */
static void the_last_node_says_how_many_it_forgets(void **) {
  for (uint64_t seed = 1; seed <= SEEDS; seed += te_stride()) {
    hs *s = hs_world(200 + seed, 3);
    lines x = {.about = "will not be restarted"};
    bool one_by_one = seed % 2;
    s->hooks = (hs_hooks){.ctx = &x, .log = keep};
    hs_propose(s, 0, KIDS, 5, "ok", "permanent");
    hs_start_all(s, 0, 0, KIDS, "ok");
    hs_stop_all(s, 0, 0, 10);
    for (int i = 0; i < 3; i++) {
      hs_leave(s, i);
      if (!one_by_one) continue;
      assert_int_equal(x.count, 0);
      assert_true(hs_until(s, has_stopped, &s->n[i], 10000));
    }
    assert_true(hs_until(s, all_stopped, NULL, 10000));
    assert_in_range(x.count, 1, one_by_one ? 1 : 3);
    assert_string_equal(
        x.last,
        "hub h: the last node has stopped; without a storage, 50 children will not be restarted");
    hs_free(s);
  }
}

static bool some_hold(hs *s, void *) {
  return !ph_list_empty(&s->n[1].hub->moves.holding);
}

/* Two hubs meet that have the same static children. One is about to give way when both leave. */
static void children_that_give_way_end_with_the_last_node(void **) {
  int held = 0;
  for (uint64_t seed = 1; seed <= SEEDS; seed += te_stride()) {
    hs *s = hs_new(300 + seed);
    for (int i = 0; i < 2; i++) {
      hs_add_alone(s);
      hs_propose(s, i, 0, KIDS, "ok", "permanent");
    }
    hs_ms(s, 1000);
    hs_join(s, 1, 0);
    if (hs_until(s, some_hold, NULL, 2000)) held++;
    for (int i = 0; i < 2; i++) hs_leave(s, i);
    assert_true(hs_until(s, all_stopped, NULL, 30000));
    hs_free(s);
  }
  assert_true(held > 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(only_those_with_a_state_save_it),
      cmocka_unit_test(all_that_was_accepted_is_read),
      cmocka_unit_test(what_follows_from_that_is_read_too),
      cmocka_unit_test(nobody_waits_twice_for_a_hung_one),
      cmocka_unit_test(a_child_may_exit_while_it_stops_and_reads),
      cmocka_unit_test(a_node_that_passes_by_does_not_end_the_limit_for_a_hung_one),
      cmocka_unit_test(a_node_that_comes_into_view_is_waited_for),
      cmocka_unit_test(nodes_that_come_do_not_renew_the_wait_for_a_busy_one),
      cmocka_unit_test(the_last_node_says_how_many_it_forgets),
      cmocka_unit_test(children_that_give_way_end_with_the_last_node),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
