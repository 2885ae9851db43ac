/* Children with several instances: where they run, and which one is active. */
#include "hub/test/hubsim.h"

enum { IDS = 60, MANY = 16, ALL = 100 };

typedef struct world {
  hs s;                    /* first: hs_until hands it over */
  uint8_t role[MANY][ALL]; /* [node][id]: what the instance was last told: 'a', 'p', or 0 */
  int copies;
  bool one_active;
} world;

/* Two active instances are right only while their nodes see different views. */
static void check_alone(const world *w, const hs_kid *k) {
  const ph_hub *here = k->n->hub;
  for (int i = 0; w->one_active && i < w->s.count; i++) {
    const hs_node *n = &w->s.n[i];
    if (n == k->n || !n->up || !n->hub || w->role[i][k->id] != 'a') continue;
    if (n->hub->view.agreed && here->view.agreed && n->hub->view.hash == here->view.hash)
      fail_msg("c%d is active on node %d and on node %d", k->id, i, k->n->host);
  }
}

/* { "process_hub", "redundancy_signal", role } */
static void message(void *ctx, hs_kid *k, ph_msg *m) {
  world *w = ctx;
  ph_reader r;
  uint32_t n;
  const char *text = "";
  size_t len;
  ph_reader_init(&r, m->data, m->len);
  assert_int_equal(ph_r_array(&r, &n), 0);
  assert_int_equal(n, 3);
  for (uint32_t i = 0; i < n; i++) assert_int_equal(ph_r_str(&r, &text, &len, 100), 0);
  assert_int_not_equal(w->role[k->n->host][k->id], *text); /* only changes are told */
  w->role[k->n->host][k->id] = (uint8_t)*text;
  if (*text == 'a') check_alone(w, k);
}

static void kid(void *ctx, hs_kid *k, const ph_bytes *ended) {
  world *w = ctx;
  w->role[k->n->host][k->id] = 0;
  if (!ended && hs_formed(&w->s, NULL)) /* there are never too many */
    assert_true(w->s.runs[k->id] <= (uint32_t)w->copies);
}

/* Each child has its instances where they belong, and the right number of them is active. */
static bool is_right(hs *s, void *) {
  const world *w = (const world *)s;
  if (!hs_formed(s, NULL)) return false;
  for (int id = 0; id < IDS; id++) {
    int home[MANY], active = 0;
    char text[16];
    int len = snprintf(text, sizeof text, "c%d", id);
    int n = hs_homes(s, text, (size_t)len, 0, w->copies, home);
    if ((int)s->runs[id] != n) return false;
    for (int i = 0; i < n; i++) {
      if (!s->live[home[i]][id]) return false;
      if (!w->role[home[i]][id]) return false;
      active += w->role[home[i]][id] == 'a';
    }
    if (active != (w->one_active ? 1 : n)) return false;
  }
  return true;
}

static void right_within(world *w, uint64_t ms) {
  bool ok = hs_until(&w->s, is_right, NULL, ms);
  if (!ok) hs_dump(&w->s);
  for (int id = 0; !ok && id < IDS; id++) {
    fprintf(stderr, "c%d:", id);
    for (int i = 0; i < w->s.count; i++)
      fprintf(stderr, " %c", w->role[i][id] ? w->role[i][id] : '-');
    fprintf(stderr, "\n");
  }
  assert_true(ok);
  for (int i = 0; i < w->s.count; i++)
    if (w->s.n[i].up && w->s.n[i].hub) hs_check_reads(w->s.n[i].hub);
}

static void until_right(world *w) {
  right_within(w, 30000);
}

static world *make(uint64_t seed, int nodes, int copies, bool one_active) {
  char text[100];
  world *w = calloc(1, sizeof *w);
  hs_init(&w->s, seed);
  w->copies = copies;
  w->one_active = one_active;
  w->s.hooks = (hs_hooks){.ctx = w, .message = message, .kid = kid};
  snprintf(text, sizeof text, "replication replication_factor=%d replication_model=%s %s", copies,
           one_active ? "active_passive" : "active_active", "redundancy_signal=all");
  hs_strategy(&w->s, PH_REDUNDANCY, text);
  for (int i = 0; i < nodes; i++) hs_add(&w->s);
  assert_true(hs_until(&w->s, hs_formed, NULL, 30000));
  hs_op o;
  assert_int_equal(hs_start(&w->s, nodes - 1, &o, 0, IDS, "ok", "permanent"), 0);
  hs_op_wait(&w->s, &o, 10000);
  assert_int_equal(o.started, IDS);
  for (int id = 0; id < IDS; id++) assert_int_equal(w->s.runs[id], copies < nodes ? copies : nodes);
  hs_op_end(&o);
  until_right(w);
  return w;
}

static void end(world *w) {
  hs_op o;
  int node = 0;
  while (!w->s.n[node].up || !w->s.n[node].hub) node++;
  assert_int_equal(hs_stop(&w->s, node, &o, 0, IDS), 0);
  hs_op_wait(&w->s, &o, 10000);
  assert_int_equal(o.stopped, IDS);
  assert_int_equal(w->s.running, 0);
  hs_op_end(&o);
  hs_end(&w->s);
  free(w);
}

static bool has_left(hs *, void *arg) {
  return ((hs_node *)arg)->stopped;
}

static void come_and_go(bool one_active) {
  for (int copies = 2; copies < 4; copies++) {
    world *w = make((uint64_t)copies, 1, copies, one_active);
    for (int i = 0; i < 4; i++) { /* topped up, then moved */
      hs_add(&w->s);
      until_right(w);
    }
    hs_crash(&w->s, 1);
    until_right(w);
    hs_leave(&w->s, 2);
    assert_true(hs_until(&w->s, has_left, &w->s.n[2], 20000));
    until_right(w);
    hs_crash(&w->s, 3);
    until_right(w);
    end(w);
  }
}

static void instances_follow_the_nodes(void **) {
  come_and_go(false);
}

static void one_of_them_is_active(void **) {
  come_and_go(true);
}

static void end_instance(world *w, int node, int id) {
  hs_node *n = &w->s.n[node];
  PH_EACH(hs_kid, k, &n->kids, list) {
    if (k->id != id) continue;
    k->ends = true;
    ph_bytes *why = ph_reason_str(&n->node.sys, "oops", 4);
    assert_int_equal(ph_signal(&n->node.sys, 0, k->proc->pid, why, true), 0);
    ph_bytes_unref(&n->env, why);
    return;
  }
  fail_msg("c%d has no instance on node %d", id, node);
}

/* Nothing else happens that would make a hub look again. */
static void an_active_one_fails(void **) {
  world *w = make(7, 3, 3, true);
  for (int round = 0; round < 3; round++)
    for (int id = 0; id < IDS; id += 7) {
      int active = 0;
      while (w->role[active][id] != 'a') active++;
      hs_ms(&w->s, 100);
      end_instance(w, active, id);
      hs_ms(&w->s, 1);                /* it has ended */
      right_within(w, 1000 << round); /* at last it restarts after a while */
    }
  end(w);
}

/* What an instance wants to know of the others is lost with a link. */
static void links_break_meanwhile(void **) {
  world *w = make(16, 3, 3, true);
  for (int id = 0; id < IDS; id++) {
    int active = 0;
    while (w->role[active][id] != 'a') active++;
    end_instance(w, active, id);
    for (int k = 0; k <= id % 4; k++) hs_ms(&w->s, 1);
    for (int a = 0; a < 3; a++) ph_memnet_break(w->s.net, a, (a + 1) % 3);
    hs_ms(&w->s, 1);
    right_within(w, 3000);
  }
  end(w);
}

static void a_node_with_active_ones_dies(void **) {
  for (uint64_t seed = 11; seed < 16; seed += te_stride()) {
    world *w = make(seed, 4, 2, true);
    for (int node = 3; node > 1; node--) {
      hs_ms(&w->s, 100);
      hs_crash(&w->s, node);
      right_within(w, 1000);
    }
    end(w);
  }
}

static void halves_meet_again(void **) {
  for (int one_active = 0; one_active < 2; one_active++) {
    world *w = make(8, 5, 3, one_active);
    for (int a = 0; a < 2; a++)
      for (int b = 2; b < 5; b++) hs_cut(&w->s, a, b, true);
    hs_ms(&w->s, 20000);
    for (int id = 0; id < IDS; id++) assert_int_equal(w->s.runs[id], 5);
    for (int a = 0; a < 2; a++)
      for (int b = 2; b < 5; b++) hs_cut(&w->s, a, b, false);
    until_right(w);
    end(w);
  }
}

static void refuse(void *, ph_hub *h, const char *, size_t, const ph_spec *, uint64_t token) {
  ph_hub_started(h, token, 0, NULL);
}

/* Instances on node 1 fail and cannot start again; so nothing there can take over from a leaver. */
static void a_leaver_waits_for_no_start(void **) {
  world *w = make(10, 3, 2, false);
  hs_node *n = &w->s.n[1];
  n->node.hub_host.start = refuse;
  ph_bytes *why = ph_reason_str(&n->node.sys, "oops", 4);
  PH_EACH(hs_kid, k, &n->kids, list) {
    k->ends = true;
    assert_int_equal(ph_signal(&n->node.sys, 0, k->proc->pid, why, true), 0);
  }
  ph_bytes_unref(&n->env, why);
  hs_ms(&w->s, 1000);
  assert_true(ph_list_empty(&n->kids));
  hs_leave(&w->s, 0);
  assert_true(hs_until(&w->s, has_left, &w->s.n[0], 10000));
  hs_ms(&w->s, 1000);
  for (int id = 0; id < IDS; id++) assert_int_equal(w->s.live[2][id], 1);
  hs_end(&w->s);
  free(w);
}

/* None of the nodes that run a child can start it again. */
static void instances_that_cannot_start_again_begin_elsewhere(void **) {
  world *w = make(19, 4, 2, true);
  int home[2];
  assert_int_equal(hs_homes(&w->s, "c0", 2, 0, 2, home), 2);
  for (int i = 0; i < 2; i++) w->s.n[home[i]].refuses = HS_KIND('o');
  hs_kill_child(&w->s, 0, "oops");
  hs_ms(&w->s, 10000);
  assert_int_equal(w->s.runs[0], 2);
  for (int i = 0; i < 2; i++) assert_int_equal(w->s.live[home[i]][0], 0);
  end(w);
}

/* What has failed there takes no other node's place. */
static void a_node_leaves_where_a_first_start_has_failed(void **) {
  world *w = make(18, 4, 3, false);
  hs_op o;
  w->s.n[0].node.hub_host.start = refuse;
  assert_int_equal(hs_start(&w->s, 3, &o, IDS, 30, "slow", "permanent"), 0);
  hs_ms(&w->s, 100);
  hs_leave(&w->s, 0);
  hs_op_wait(&w->s, &o, 1000);
  assert_int_equal(o.started, 30);
  for (int id = IDS; id < IDS + 30; id++) assert_int_equal(w->s.runs[id], 3);
  assert_true(hs_until(&w->s, has_left, &w->s.n[0], 1000));
  hs_op_end(&o);
  hs_end(&w->s);
  free(w);
}

/* While a node joins, instances fail on nodes that the new view does not name any more. */
static void start_as_nodes_join(int copies, const char *fn) {
  world *w = make(9, 3, copies, true);
  for (int n = 0; n < 5; n++) {
    hs_op o[ALL - IDS];
    int joins = hs_add_alone(&w->s);
    for (int a = 0; a <= joins; a++)
      for (int b = 0; b < a; b++) ph_memnet_delay(w->s.net, a, b, 1000, 5000);
    hs_join(&w->s, joins, 0);
    for (int i = 0; i < ALL - IDS; i++) {
      assert_int_equal(hs_start(&w->s, i % 3, &o[i], IDS + i, 1, fn, "permanent"), 0);
      hs_ms(&w->s, 1);
    }
    for (int i = 0; i < ALL - IDS; i++) {
      hs_op_wait(&w->s, &o[i], 2000);
      assert_int_equal(o[i].err[0], 0); /* it runs, or gave a reason */
      hs_op_end(&o[i]);
    }
    assert_int_equal(hs_stop(&w->s, 0, &o[0], IDS, ALL - IDS), 0);
    hs_op_wait(&w->s, &o[0], 10000);
    hs_op_end(&o[0]);
  }
  end(w);
}

static void a_start_that_fails_as_a_node_joins_is_answered(void **) {
  start_as_nodes_join(2, "fail");
  start_as_nodes_join(3, "maybe"); /* in part */
}

static void a_start_tells_each_failure(void **) {
  world *w = make(9, 3, 3, false);
  hs_op o;
  assert_int_equal(hs_start(&w->s, 0, &o, IDS, 30, "maybe", "permanent"), 0);
  hs_op_wait(&w->s, &o, 10000);
  int partly = 0;
  for (int i = 0; i < 30; i++) {
    ph_op_row whole, part;
    int run = 0, failed = 0;
    ph_op_row_get(o.op, (size_t)i, &whole);
    for (size_t k = 0; ph_op_instance(o.op, (size_t)i, k, &part); k++)
      part.status == PH_ROW_DONE ? run++ : failed++;
    assert_int_equal(run > 0, whole.status == PH_ROW_DONE);
    if (run > 0) assert_int_equal(run + failed, 3);
    partly += run > 0 && failed > 0;
  }
  assert_true(partly > 0);
  hs_op_end(&o);
  assert_int_equal(hs_stop(&w->s, 1, &o, IDS, 30), 0);
  hs_op_wait(&w->s, &o, 10000);
  hs_op_end(&o);
  end(w);
}

static void a_start_in_part_is_rolled_back(void **) {
  world *w = make(17, 3, 3, false);
  hs_op o;
  w->s.n[1].node.hub_host.start = refuse;
  hs_options.rollback = true;
  assert_int_equal(hs_start(&w->s, 0, &o, IDS, 5, "ok", "permanent"), 0);
  hs_op_wait(&w->s, &o, 10000);
  hs_options.rollback = false;
  assert_int_equal(o.started, 5);
  assert_true(ph_op_rolled_back(o.op));
  for (int id = IDS; id < IDS + 5; id++) assert_int_equal(w->s.runs[id], 0);
  hs_op_end(&o);
  end(w);
}

/* The node that asked hears of the instances before it hears from the arbiter that there is such a
 * start. */
static void a_start_that_is_stopped_at_once_has_ended(void **) {
  hs *s = hs_new(20);
  hs_strategy(s, PH_REDUNDANCY, "replication replication_factor=2");
  hs_strategy(s, PH_DISTRIBUTION, "guided");
  hs_form(s, 4);
  const ph_member *m = ph__arbiter_of(s->n[0].hub, ph_ring_hash("c0", 2));
  int arbiter = hs_node_at(s, m->node->name, m->node->incarnation), asker = (arbiter + 1) % 4;
  int home[] = {(arbiter + 2) % 4, (arbiter + 3) % 4};
  hs_op start, stop;
  ph_memnet_delay(s->net, arbiter, asker, 20000, 20000);
  hs_guide(s, home, 2);
  assert_int_equal(hs_start(s, asker, &start, 0, 1, "deaf", "permanent"), 0);
  while (s->runs[0] < 2) hs_ms(s, 1);
  assert_int_equal(hs_stop(s, home[0], &stop, 0, 1), 0);
  hs_op_wait(s, &start, 1000);
  assert_int_equal(start.err[0], PH_ENOTFOUND);
  hs_op_wait(s, &stop, 10000);
  hs_op_end(&start);
  hs_op_end(&stop);
  hs_free(s);
}

static bool all_are_read(hs *s, void *) {
  char text[16];
  ph_pid pid;
  for (int id = 0; id < IDS; id++) {
    int len = snprintf(text, sizeof text, "c%d", id);
    if (ph_hub_where(s->n[0].hub, text, (size_t)len, &pid)) return false;
  }
  return true;
}

/* Those of a leaver take 5 s to end. The next active ones have their state long before. */
static void messages_do_not_wait_for_the_end_of_the_last_instance(void **) {
  hs *s = hs_new(60);
  hs_strategy(s, PH_REDUNDANCY, "replication replication_model=active_passive");
  hs_strategy(s, PH_MIGRATION, "hot_swap handover=true");
  hs_form(s, 3);
  hs_start_all(s, 0, 0, IDS, "deaf");
  hs_ms(s, 1000);
  assert_true(all_are_read(s, NULL));
  hs_leave(s, 2);
  hs_ms(s, 100);
  assert_true(hs_until(s, all_are_read, NULL, 2000));
  assert_false(s->n[2].stopped);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(messages_do_not_wait_for_the_end_of_the_last_instance),
      cmocka_unit_test(instances_follow_the_nodes),
      cmocka_unit_test(one_of_them_is_active),
      cmocka_unit_test(an_active_one_fails),
      cmocka_unit_test(a_node_with_active_ones_dies),
      cmocka_unit_test(links_break_meanwhile),
      cmocka_unit_test(halves_meet_again),
      cmocka_unit_test(a_leaver_waits_for_no_start),
      cmocka_unit_test(instances_that_cannot_start_again_begin_elsewhere),
      cmocka_unit_test(a_node_leaves_where_a_first_start_has_failed),
      cmocka_unit_test(a_start_that_fails_as_a_node_joins_is_answered),
      cmocka_unit_test(a_start_tells_each_failure),
      cmocka_unit_test(a_start_in_part_is_rolled_back),
      cmocka_unit_test(a_start_that_is_stopped_at_once_has_ended),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
