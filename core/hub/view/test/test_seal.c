/* quick: seals */
/* A node whose Lua stands still holds nobody up: the others go on without it, and it comes back. */
#include "hub/test/hubsim.h"

enum { STILL_MS = 20000, SOON_MS = 2500, KIDS = 60 };

static bool each_runs(hs *s, void *arg) {
  for (int i = 0; i < *(int *)arg; i++)
    if (s->runs[i] != 1) return false;
  return true;
}

static void never_twice(const hs *s, int n) {
  for (int i = 0; i < n; i++) assert_true(s->most[i] <= 1);
}

/* Four nodes with children, of which one has just begun to stand still. */
static hs *beside_within(uint64_t seed, int still, size_t window) {
  hs *s = hs_new(seed);
  s->window = window;
  hs_form(s, 4);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_rest(s, KIDS);
  hs_mark(s);
  hs_away(s, still, STILL_MS);
  hs_ms(s, 100);
  return s;
}

static hs *beside(uint64_t seed, int still) {
  return beside_within(seed, still, 0);
}

/* The node comes back, and all is as if nothing had been. */
static void comes_back(hs *s, int kids) {
  hs_ms(s, STILL_MS);
  hs_rest(s, kids);
  never_twice(s, kids);
  hs_free(s);
}

static void starts_are_answered(hs *s) {
  hs_op o;
  assert_int_equal(hs_start(s, 0, &o, KIDS, KIDS, "ok", "permanent"), 0);
  hs_op_wait(s, &o, SOON_MS);
  assert_int_equal(o.started, KIDS);
  hs_op_end(&o);
}

static void leaves_soon(hs *s, int node) {
  hs_leave(s, node);
  hs_ms(s, SOON_MS);
  assert_true(s->n[node].stopped);
}

static void children_of_a_dead_node_start_beside_it(void **) {
  for (uint64_t seed = 1; seed <= 20; seed += te_stride()) {
    int n = KIDS;
    hs *s = beside(seed, 3);
    hs_crash(s, 1);
    assert_true(hs_until(s, each_runs, &n, SOON_MS));
    comes_back(s, n);
  }
}

static hs *beside_full_windows(uint64_t seed) {
  enum { WINDOW = 16384, MESSAGES = 1000, FREE = 3 };
  int id = 0;
  hs *s = beside_within(seed, 3, WINDOW);
  while (!s->live[3][id]) id++;
  for (int i = 0; i < FREE * MESSAGES; i++) hs_cast(s, i % FREE, id, (uint64_t)i);
  hs_ms(s, 100);
  return s;
}

static void messages_may_have_filled_its_window(void **) {
  for (uint64_t seed = 1; seed <= 5; seed += te_stride()) {
    int n = KIDS;
    hs *s = beside_full_windows(seed);
    hs_crash(s, 1);
    assert_true(hs_until(s, each_runs, &n, SOON_MS));
    comes_back(s, n);
  }
}

/* The leave itself waits, as the node has messages for the one that stands still. */
static void children_move_though_its_window_is_full(void **) {
  for (uint64_t seed = 1; seed <= 5; seed += te_stride()) {
    int n = KIDS;
    hs *s = beside_full_windows(seed);
    hs_leave(s, 1);
    hs_ms(s, SOON_MS);
    assert_int_equal(hs_live_on(s, 1, KIDS), 0);
    assert_true(each_runs(s, &n));
    assert_false(s->n[1].stopped);
    comes_back(s, n);
  }
}

static void starts_and_stops_are_answered_beside_it(void **) {
  for (uint64_t seed = 1; seed <= 20; seed += te_stride()) {
    int n = 2 * KIDS;
    hs *s = beside(seed, 3);
    starts_are_answered(s);
    assert_true(each_runs(s, &n));
    comes_back(s, n);
  }
}

static void a_node_leaves_beside_it(void **) {
  for (uint64_t seed = 1; seed <= 20; seed += te_stride()) {
    int n = KIDS;
    hs *s = beside(seed, 3);
    leaves_soon(s, 1);
    assert_true(each_runs(s, &n));
    comes_back(s, n);
  }
}

static void two_stand_still_and_one_dies(void **) {
  for (uint64_t seed = 1; seed <= 20; seed += te_stride()) {
    int n = KIDS;
    hs *s = beside(seed, 3);
    hs_away(s, 2, STILL_MS / 2);
    hs_ms(s, 100);
    hs_crash(s, 1);
    assert_true(hs_until(s, each_runs, &n, SOON_MS));
    comes_back(s, n);
  }
}

static void it_may_be_all_that_is_left(void **) {
  for (uint64_t seed = 1; seed <= 20; seed += te_stride()) {
    hs *s = beside(seed, 3);
    hs_crash(s, 1);
    hs_ms(s, SOON_MS);
    hs_crash(s, 0);
    hs_crash(s, 2);
    comes_back(s, KIDS);
  }
}

/* The hub that joins has run alone before, or waits for its join. */
static void a_node_that_joins_beside_it_holds_nobody_up(void **) {
  for (uint64_t seed = 1; seed <= 6; seed += te_stride()) {
    int n = KIDS;
    hs *s = beside(seed, 3);
    int newcomer = hs_add(s);
    if (seed % 2) assert_int_equal(ph_node_joining(&s->n[newcomer].node, 1), 0);
    hs_ms(s, 1000);
    ph_node_event(&s->n[newcomer].node, PH_EV_CONNECTED, 1, 0, NULL, 0);
    hs_crash(s, 1);
    assert_true(hs_until(s, each_runs, &n, SOON_MS));
    starts_are_answered(s);
    assert_true(hs_live_on(s, newcomer, 2 * KIDS) > 0);
    leaves_soon(s, 2);
    assert_true(each_runs(s, &n));
    comes_back(s, 2 * KIDS);
  }
}

static void a_node_joins_beside_one_without_the_hub(void **) {
  hs *s = hs_world(1, 3);
  int shell = hs_add_bare(s);
  hs_join(s, shell, 0);
  hs_ms(s, 1000);
  hs_away(s, shell, STILL_MS);
  int newcomer = hs_add(s);
  assert_int_equal(ph_node_joining(&s->n[newcomer].node, 1), 0);
  hs_ms(s, 500);
  ph_node_event(&s->n[newcomer].node, PH_EV_CONNECTED, 1, 0, NULL, 0);
  assert_true(hs_until(s, hs_formed, NULL, SOON_MS));
  hs_free(s);
}

static bool is_met(hs *s, void *arg) {
  return s->n[0].hub->members.hellos == *(size_t *)arg;
}

static void one_that_stands_still_while_it_joins_holds_nobody_up(void **) {
  for (uint64_t seed = 1; seed <= 5; seed += te_stride()) {
    int n = KIDS;
    hs *s = hs_world(seed, 4);
    hs_start_all(s, 0, 0, KIDS, "ok");
    hs_rest(s, KIDS);
    int newcomer = hs_add(s);
    assert_true(hs_until(s, is_met, &(size_t){4}, SOON_MS));
    hs_away(s, newcomer, STILL_MS);
    hs_ms(s, 100);
    hs_crash(s, 1);
    assert_true(hs_until(s, each_runs, &n, SOON_MS));
    leaves_soon(s, 2);
    comes_back(s, n);
  }
}

/* It has not heard of the newcomer's children. The others do not leave it alone without them. */
static void it_gets_the_children_of_those_that_come_and_go(void **) {
  hs *s = hs_world(1, 2);
  int newcomer = hs_add_alone(s);
  s->n[0].lacks = HS_KIND('o'); /* so no child keeps it from leaving */
  hs_start_all(s, newcomer, 0, KIDS, "ok");
  hs_away(s, 1, 2 * SOON_MS + 3000);
  hs_join(s, newcomer, 0);
  hs_ms(s, SOON_MS);
  hs_crash(s, newcomer);
  hs_ms(s, SOON_MS);
  hs_leave(s, 0);
  comes_back(s, KIDS);
}

static void cut_off(hs *s, int node, bool cut) {
  for (int i = 0; i < s->count; i++)
    if (i != node) hs_cut(s, node, i, cut);
}

static bool is_linked(hs *s, void *arg) {
  ph_cluster_stats x;
  ph_cluster_stats_get(s->n[*(int *)arg].c, &x);
  return (int)x.links == s->count - 1;
}

/* Four nodes with children. One of them was cut off, and has run all children for a while. */
static hs *apart(uint64_t seed, int node) {
  hs *s = hs_world(seed, 4);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_rest(s, KIDS);
  cut_off(s, node, true);
  hs_ms(s, 2 * s->hb_timeout);
  return s;
}

/* A node that stands still cannot end an instance. */
static bool each_runs_but_on(hs *s, void *arg) {
  for (int i = 0; i < KIDS; i++)
    if (!s->runs[i] || s->runs[i] > 1u + s->live[*(int *)arg][i]) return false;
  return true;
}

static void a_cut_heals_beside_it(void **) {
  for (uint64_t seed = 1; seed <= 5; seed += te_stride()) {
    int node = 2;
    hs *s = apart(seed, node);
    hs_away(s, 3, STILL_MS);
    cut_off(s, node, false);
    assert_true(hs_until(s, is_linked, &node, STILL_MS / 2));
    assert_true(hs_until(s, each_runs_but_on, &(int){3}, 2 * SOON_MS));
    starts_are_answered(s);
    leaves_soon(s, 1);
    hs_ms(s, STILL_MS);
    hs_rest(s, 2 * KIDS);
    hs_free(s);
  }
}

static void a_cut_heals_beside_one_without_the_hub(void **) {
  for (uint64_t seed = 1; seed <= 5; seed += te_stride()) {
    int node = 2, n = KIDS;
    hs *s = apart(seed, node);
    int shell = hs_add_bare(s);
    hs_cut(s, node, shell, true);
    hs_join(s, shell, 0);
    hs_ms(s, 1000);
    hs_away(s, shell, STILL_MS);
    cut_off(s, node, false);
    assert_true(hs_until(s, is_linked, &node, STILL_MS / 2));
    assert_true(hs_until(s, each_runs, &n, SOON_MS));
    hs_free(s);
  }
}

static hs *with_leases(uint64_t seed) {
  hs *s = hs_new(seed);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=3 startup_confirm=true");
  hs_form(s, 5);
  hs_ms(s, s->hb_timeout);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_rest(s, KIDS);
  return s;
}

/* All its links are made anew, so its last messages may have reached nobody. */
static void only_leases_wait_if_nobody_knows_what_it_runs(void **) {
  for (int leases = 0; leases < 2; leases++) {
    int n = KIDS;
    hs *s = leases ? with_leases(1) : beside(1, 3);
    hs_away(s, 3, STILL_MS);
    for (int i = 0; i < s->count; i++) {
      ph_hub *h = s->n[i].hub;
      if (i != 3) ph__link_reset(h, ph__member_named(h, s->n[3].name, strlen(s->n[3].name)));
    }
    hs_ms(s, 100);
    hs_crash(s, 1);
    assert_int_equal(hs_until(s, each_runs, &n, leases ? s->hb_timeout + SOON_MS : SOON_MS),
                     !leases);
    comes_back(s, n);
  }
}

/* Children begin on node 3 while node 2 is stopped. When node 2 wakes, node 3 stands still. */
static void a_node_that_was_stopped_starts_none_of_its_children(void **) {
  for (uint64_t seed = 1; seed <= 6; seed += te_stride()) {
    int n = KIDS;
    hs *s = with_leases(seed);
    if (seed % 2) { /* Node 2 has an earlier promise. */
      hs_away(s, 3, 3000);
      hs_start_all(s, 0, KIDS, KIDS, "ok");
    }
    hs_pause(s, 2, true);
    hs_ms(s, 3 * s->hb_timeout);
    hs_away(s, 3, STILL_MS);
    hs_ms(s, 100);
    hs_pause(s, 2, false);
    hs_ms(s, 100); /* Its lease is over: its children end. */
    hs_mark(s);
    hs_ms(s, 2 * SOON_MS);
    assert_true(each_runs(s, &n));
    never_twice(s, KIDS);
    hs_crash(s, 1);
    assert_true(hs_until(s, each_runs, &n, s->hb_timeout + SOON_MS));
    comes_back(s, seed % 2 ? 2 * KIDS : KIDS);
  }
}

static void hears_in_order(void *last, hs_kid *, ph_msg *m) {
  ph_reader r;
  uint64_t number;
  if (m->cls != PH_C_CAST) return;
  ph_reader_init(&r, m->data, m->len);
  assert_int_equal(ph_r_uint(&r, &number), 0);
  assert_int_equal(number, ++*(uint64_t *)last);
}

/* The child is slow to end there. It is to go on elsewhere, or there with what it has not read. */
static void a_leaver_has_mail_for_a_child_that_ends_there(void **) {
  for (uint64_t seed = 1; seed <= 20; seed += te_stride()) {
    uint64_t heard = 0;
    int id = 0;
    char name[16];
    hs *s = hs_world(seed, 4);
    s->hooks = (hs_hooks){.ctx = &heard, .message = hears_in_order};
    while (hs_home(s, name, (size_t)snprintf(name, sizeof name, "c%d", id), 'd') != 3) id++;
    hs_start_all(s, 0, id, 1, "deaf");
    ph_child *c = hs_row(s, 3, id)->child;
    ((hs_kid *)c->proc->data)->kind = 'h'; /* this instance reads nothing */
    hs_cast(s, 1, id, 1);
    hs_ms(s, 10);
    if (seed % 2) {
      hs_leave(s, 3);
    } else {
      ph__child_stop(c->hub, c);
      ph__child_then(c, PH_THEN_HERE);
    }
    hs_ms(s, 500);
    hs_away(s, 3, SOON_MS + 500);
    hs_cast(s, 1, id, 2);
    leaves_soon(s, 1);
    hs_ms(s, STILL_MS);
    assert_int_equal(s->runs[id], 1);
    assert_int_equal(heard, 2);
    hs_free(s);
  }
}

typedef struct blocking { /* a start function */
  hs *s;
  bool over;
} blocking;

/* Another node dies while it blocks. */
static void blocks(blocking *x, int host) {
  int n = KIDS;
  x->over = true;
  hs_away(x->s, host, 2 * STILL_MS); /* longer than it blocks: this turn comes to its end first */
  hs_ms(x->s, 100);
  hs_crash(x->s, 1);
  assert_true(hs_until(x->s, each_runs, &n, SOON_MS));
  hs_ms(x->s, STILL_MS);
  hs_away(x->s, host, 0);
}

static void begins(void *ctx, hs_node *n, int id, ph_number) {
  blocking *x = ctx;
  if (id >= KIDS && n->host == 3 && !x->over) blocks(x, n->host);
}

static void start_functions_may_block(void **) {
  for (uint64_t seed = 1; seed <= 20; seed += te_stride()) {
    hs_op o;
    hs *s = hs_world(seed, 4);
    blocking x = {.s = s};
    hs_start_all(s, 0, 0, KIDS, "ok");
    hs_rest(s, KIDS);
    hs_mark(s);
    s->hooks = (hs_hooks){.ctx = &x, .begins = begins};
    assert_int_equal(hs_start(s, 0, &o, KIDS, KIDS, "ok", "permanent"), 0);
    hs_op_wait(s, &o, 30000);
    assert_true(x.over);
    assert_true(o.started > KIDS / 2); /* those on the other nodes */
    int n = KIDS + o.started;
    hs_op_end(&o);
    hs_rest(s, n);
    never_twice(s, 2 * KIDS);
    hs_free(s);
  }
}

static void event(void *ctx, ph_hub *, uint32_t, const uint8_t *, size_t) {
  hs_node *n = ctx;
  blocking *x = n->s->hooks.ctx;
  if (!x->over) blocks(x, n->host);
}

static void hooks_may_block(void **) {
  for (uint64_t seed = 1; seed <= 20; seed += te_stride()) {
    hs_op o;
    hs *s = hs_world(seed, 4);
    blocking x = {.s = s};
    hs_start_all(s, 0, 0, KIDS, "ok");
    hs_rest(s, KIDS);
    hs_mark(s);
    s->hooks.ctx = &x;
    s->n[3].node.hub_host.event = event;
    ph_hub_events(s->n[3].hub,
                  UINT32_C(1) << (seed % 2 ? PH_E_PRE_CHILDREN_START : PH_E_POST_CHILDREN_START));
    assert_int_equal(hs_start(s, 0, &o, KIDS, KIDS, "ok", "permanent"), 0);
    hs_op_wait(s, &o, 30000);
    assert_true(x.over);
    assert_true(o.started > KIDS / 2);
    int n = KIDS + o.started;
    hs_op_end(&o);
    hs_rest(s, n);
    never_twice(s, 2 * KIDS);
    hs_free(s);
  }
}

/* It has just lost its last peer. So it answers the waiting greetings before it finds itself
 * sealed, and then drops the snapshots that it has begun. */
static void an_observer_meets_nodes_that_have_sealed_it(void **) {
  for (uint64_t seed = 1; seed <= 8; seed++) {
    hs *s = hs_world(seed, 1);
    int observer = hs_observer(s), first = hs_add_alone(s);
    hs_join(s, hs_add_alone(s), first);
    hs_ms(s, 1000);
    hs_start_all(s, first, 0, KIDS, "ok");
    hs_crash(s, 0);
    hs_ms(s, 10);
    hs_away(s, observer, 2 * SOON_MS);
    hs_join(s, first, observer);
    hs_ms(s, SOON_MS);
    ph__seals_wanted(s->n[first].hub);
    hs_ms(s, 2 * SOON_MS);
    const ph_hub *h = s->n[observer].hub;
    assert_int_equal(h->self.seals, 1);
    assert_int_equal(h->members.others, 2);
    assert_true(h->view.agreed);
    hs_free(s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(children_of_a_dead_node_start_beside_it),
      cmocka_unit_test(messages_may_have_filled_its_window),
      cmocka_unit_test(children_move_though_its_window_is_full),
      cmocka_unit_test(starts_and_stops_are_answered_beside_it),
      cmocka_unit_test(a_node_leaves_beside_it),
      cmocka_unit_test(a_leaver_has_mail_for_a_child_that_ends_there),
      cmocka_unit_test(two_stand_still_and_one_dies),
      cmocka_unit_test(it_may_be_all_that_is_left),
      cmocka_unit_test(a_node_that_joins_beside_it_holds_nobody_up),
      cmocka_unit_test(a_node_joins_beside_one_without_the_hub),
      cmocka_unit_test(one_that_stands_still_while_it_joins_holds_nobody_up),
      cmocka_unit_test(it_gets_the_children_of_those_that_come_and_go),
      cmocka_unit_test(a_cut_heals_beside_it),
      cmocka_unit_test(a_cut_heals_beside_one_without_the_hub),
      cmocka_unit_test(only_leases_wait_if_nobody_knows_what_it_runs),
      cmocka_unit_test(a_node_that_was_stopped_starts_none_of_its_children),
      cmocka_unit_test(start_functions_may_block),
      cmocka_unit_test(hooks_may_block),
      cmocka_unit_test(an_observer_meets_nodes_that_have_sealed_it),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
