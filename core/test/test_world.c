/* Runtimes in simulated time: they meet, call each other and miss each other, all by the seed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/test/testenv.h"
#include "world.h"

enum { NODES = 3, CALL_MS = 1000 };

typedef struct node {
  struct cluster *c;
  ph_rt *rt;
  ph_proc *server;
  ph_waiter call; /* each second, to the next node */
  int host, steps, answers, errors;
  bool calls;
} node;

typedef struct cluster {
  te te;
  ph_world *w;
  node n[NODES];
  uint64_t trace; /* a hash of who made a step when */
} cluster;

/* ---- what runs there: a server that answers, and somebody who asks the next node's ---- */

static ph_run serve(ph_sys *s, ph_proc *p) {
  for (ph_msg *m; (m = ph_recv(p)); ph_msg_free(s, m)) {
    if (m->cls != PH_C_CALL) continue;
    ph_msg *a = ph_msg_bytes(s, PH_C_REPLY, m->data, m->len);
    assert_int_equal(ph_reply(s, m->from, m->ref, a), 0);
  }
  return PH_RUN_WAIT;
}

static void served(ph_sys *, ph_proc *p, ph_bytes *) {
  ((node *)p->data)->server = NULL;
}

static const ph_behaviour serving = {"server", serve, served};

static const char *name_of(int i) {
  static const char *const names[NODES] = {"a@sim", "b@sim", "c@sim"};
  return names[i];
}

static ph_nodeent *see(const node *n, int other) {
  return ph_sys_node_named(ph_rt_sys(n->rt), name_of(other), strlen(name_of(other)));
}

static bool sees(const node *n, int other) {
  const ph_nodeent *e = see(n, other);
  return e && e->peer;
}

static void ask(node *n);

static void answered(ph_waiter *w, int err, ph_msg *m, ph_bytes *) {
  node *n = PH_CONTAINER(w, node, call);
  if (m) ph_msg_free(w->sys, m);
  if (n->calls) { /* the answer; then a pause */
    n->answers += err == 0;
    n->errors += err != 0;
    n->calls = false;
    ph_waiter_init(ph_rt_sys(n->rt), &n->call, answered);
    assert_int_equal(ph_wait(&n->call, ph_due(ph_rt_env(n->rt), CALL_MS)), 0);
  } else {
    ask(n);
  }
}

static void ask(node *n) {
  static const uint8_t seven = 7;
  ph_sys *s = ph_rt_sys(n->rt);
  ph_msg *m = ph_msg_bytes(s, PH_C_CALL, &seven, 1);
  ph_waiter_init(s, &n->call, answered);
  n->calls = true;
  int next = (n->host + 1) % NODES;
  if (sees(n, next) && ph_call_named(s, 0, "srv", 3, see(n, next), m, &n->call, PH_NEVER) == 0)
    return;
  ph_msg_free(s, m);
  answered(&n->call, PH_ENOCONN, NULL, NULL);
}

/* ---- nodes ---- */

static void step(void *ctx) {
  node *n = ctx;
  n->steps++;
  n->c->trace = (n->c->trace ^ ph_world_now(n->c->w) ^ (uint64_t)n->host) * 1099511628211u;
  ph_rt_step(n->rt, 0);
}

static void no_start(void *, struct ph_hub *, const char *, size_t, const struct ph_spec *,
                     uint64_t) {}

static void no_abandon(void *, struct ph_hub *, uint64_t) {}

static int begin(cluster *c, int i) {
  node *n = &c->n[i];
  ph_sys_host sys_host = {0};
  ph_hub_host hub_host = {.start = no_start, .abandon = no_abandon};
  ph_cluster_config config = {.name = name_of(i),
                              .listen = "127.0.0.1:0",
                              .cookie = "secret",
                              .cookie_len = 6,
                              .heartbeat_interval = 1000,
                              .heartbeat_timeout = 5000,
                              .stall_timeout = 60000,
                              .max_message = 1024 * 1024};
  *n = (node){.c = c, .host = i};
  int rc = ph_world_begin(c->w, i, &c->te.env, step, n);
  if (rc == 0) rc = ph_world_rt(c->w, i, &sys_host, &hub_host, &n->rt);
  if (rc == 0) rc = ph_rt_start(n->rt, &config);
  for (int k = 0; k < NODES && rc == 0; k++)
    if (k != i) rc = ph_rt_join(n->rt, name_of(k));
  return rc;
}

static void serve_and_ask(node *n) {
  n->server = ph_spawn(ph_rt_sys(n->rt), &serving, n);
  assert_int_equal(ph_register(n->server, "srv", 3), 0);
  ask(n);
}

static void end(cluster *c, int i) {
  ph_world_crash(c->w, i);
  ph_rt_free(c->n[i].rt);
  c->n[i].rt = NULL;
}

static int open_world(cluster *c, uint64_t seed) {
  c->w = ph_world_new(&c->te.env, seed);
  int rc = c->w ? 0 : PH_ENOMEM;
  for (int i = 0; i < NODES && rc == 0; i++) {
    rc = ph_world_host(c->w);
    if (rc >= 0) rc = begin(c, i);
  }
  return rc;
}

static void close_world(cluster *c) {
  for (int i = 0; i < NODES && c->w; i++)
    if (c->n[i].rt) end(c, i);
  ph_world_free(c->w);
  TE_END(&c->te);
}

static void form(cluster *c, uint64_t seed) {
  memset(c, 0, sizeof *c);
  te_init(&c->te, 1);
  assert_int_equal(open_world(c, seed), 0);
  for (int i = 0; i < NODES; i++) serve_and_ask(&c->n[i]);
}

static void pass(cluster *c, uint64_t ms) {
  ph_world_run(c->w, ph_world_now(c->w) + PH_MS(ms));
}

/* ---- tests ---- */

static void an_hour_passes_in_no_time(void **) {
  static cluster c;
  form(&c, 1);
  uint64_t before = ph_world_now(c.w);
  pass(&c, 3600 * 1000);
  assert_int_equal(ph_world_now(c.w) - before, PH_MS(3600 * 1000));
  for (int i = 0; i < NODES; i++) {
    assert_in_range(c.n[i].answers, 3550, 3600);
    assert_in_range(c.n[i].errors, 0, 2);               /* before they have met */
    assert_in_range(c.n[i].steps, 2 * 3550, 20 * 3600); /* and nobody spins */
  }
  close_world(&c);
}

static uint64_t trace_of(uint64_t seed) {
  static cluster c;
  form(&c, seed);
  pass(&c, 60000);
  end(&c, 1);
  pass(&c, 60000);
  uint64_t trace = c.trace;
  close_world(&c);
  return trace;
}

static void a_seed_repeats_a_run(void **) {
  uint64_t one = trace_of(1);
  assert_true(one == trace_of(1));
  assert_true(one != trace_of(2));
}

static void a_node_that_crashes_is_missed_and_may_begin_again(void **) {
  static cluster c;
  form(&c, 3);
  pass(&c, 10000);
  end(&c, 1);
  pass(&c, 10000);
  assert_false(sees(&c.n[0], 1));
  assert_true(sees(&c.n[0], 2));
  assert_in_range(c.n[0].errors, 9, 13);
  assert_int_equal(begin(&c, 1), 0);
  pass(&c, 10000);
  assert_true(sees(&c.n[0], 1));
  close_world(&c);
}

/* Nobody calls anybody: only heartbeats tell. */
static void idle_nodes_notice_a_cut(void **) {
  static cluster c;
  te_init(&c.te, 1);
  assert_int_equal(open_world(&c, 6), 0);
  pass(&c, 10000);
  assert_true(sees(&c.n[0], 1) && sees(&c.n[1], 0));
  for (int i = 1; i < NODES; i++) {
    ph_memnet_cut(ph_world_net(c.w), 0, i);
    ph_memnet_cut(ph_world_net(c.w), i, 0);
  }
  pass(&c, 10000);
  assert_false(sees(&c.n[0], 1) || sees(&c.n[1], 0));
  assert_true(sees(&c.n[1], 2));
  close_world(&c);
}

static void a_paused_node_does_nothing(void **) {
  static cluster c;
  form(&c, 4);
  pass(&c, 10000);
  int steps = c.n[2].steps;
  ph_world_pause(c.w, 2, true);
  pass(&c, 20000);
  assert_int_equal(c.n[2].steps, steps);
  assert_false(sees(&c.n[0], 2));
  ph_world_pause(c.w, 2, false);
  pass(&c, 20000);
  assert_true(c.n[2].steps > steps);
  assert_true(sees(&c.n[0], 2));
  close_world(&c);
}

/* Its own clock runs ahead, and it makes no step before the others are there. */
static void work_takes_time(void **) {
  static cluster c;
  form(&c, 5);
  pass(&c, 10000);
  int steps = c.n[0].steps;
  ph_world_spend(c.w, 0, PH_MS(3000));
  assert_true(ph_now(ph_rt_env(c.n[0].rt)) >= ph_world_now(c.w) + PH_MS(3000));
  pass(&c, 2900);
  assert_int_equal(c.n[0].steps, steps);
  assert_true(c.n[1].steps > 0);
  pass(&c, 1000);
  assert_true(c.n[0].steps > steps);
  close_world(&c);
}

static void each_allocation_may_fail(void **) {
  static cluster c;
  bool tripped = true;
  for (long n = 1; tripped; n++) {
    memset(&c, 0, sizeof c);
    te_init(&c.te, 1);
    te_fail_in(&c.te, n);
    int rc = open_world(&c, 1);
    tripped = te_tripped(&c.te);
    te_fail_in(&c.te, 0);
    if (rc) assert_int_equal(rc, PH_ENOMEM);
    if (rc == 0) pass(&c, 5000);
    if (!tripped) assert_true(rc == 0 && sees(&c.n[0], 1));
    close_world(&c);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(an_hour_passes_in_no_time),
      cmocka_unit_test(a_seed_repeats_a_run),
      cmocka_unit_test(a_node_that_crashes_is_missed_and_may_begin_again),
      cmocka_unit_test(idle_nodes_notice_a_cut),
      cmocka_unit_test(a_paused_node_does_nothing),
      cmocka_unit_test(work_takes_time),
      cmocka_unit_test(each_allocation_may_fail),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
