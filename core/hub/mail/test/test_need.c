/* Messages that need their child: it is started for them, also after it has ended by itself. */
#include "hub/test/hubsim.h"
#include "net/test/netenv.h"

static int heard; /* messages, by all children */

static void on_message(void *, hs_kid *k, ph_msg *m) {
  heard++;
  ph_msg *reply = m->cls == PH_C_CALL ? ph_msg_bytes(k->proc->sys, PH_C_REPLY, "\x01", 1) : NULL;
  if (reply) assert_int_equal(ph_reply(k->proc->sys, m->from, m->ref, reply), 0);
}

static hs *world(uint64_t seed, int nodes) {
  hs *s = hs_world(seed, nodes);
  heard = 0;
  s->hooks.message = on_message;
  return s;
}

static void call(hs *s, hs_call *c, int node, int id, const char *fn) {
  *c = (hs_call){.s = s, .node = node, .id = id, .fn = fn, .value = {0x91, 1}};
  hs_call_begin(c);
}

static void cast(hs *s, int node, int id) { /* to a child that is known there */
  char text[16];
  ph_pid pid;
  size_t len = (size_t)snprintf(text, sizeof text, "c%d", id);
  int err = ph_hub_where(s->n[node].hub, text, len, &pid);
  assert_true(err == 0 || err == PH_EAGAIN);
  ph_msg *m = ph_msg_bytes(&s->n[node].node.sys, PH_C_CAST, "\x01", 1);
  m->needs = true;
  assert_int_equal(ph_hub_cast(s->n[node].hub, text, len, pid, m, true), 0);
}

static bool all_done(hs *, void *arg) {
  for (const hs_call *c = arg; c->s; c++)
    if (c->busy) return false;
  return true;
}

static bool has_heard(hs *, void *arg) {
  return heard == *(const int *)arg;
}

static bool runs(hs *s, void *arg) {
  return s->runs[*(const int *)arg] == 1;
}

static void a_child_is_started_once_however_many_need_it(void **) {
  enum { IDS = 20, NODES = 3, EACH = 4, N = IDS * NODES * EACH };
  static hs_call c[N + 1];
  hs *s = world(1, NODES);
  for (int i = 0; i < N; i++) call(s, &c[i], i % NODES, i / NODES % IDS, "ok");
  assert_true(hs_until(s, all_done, c, 5000));
  for (int i = 0; i < N; i++) assert_int_equal(c[i].err, 0);
  for (int id = 0; id < IDS; id++) assert_int_equal(s->starts[id], 1);
  assert_int_equal(heard, N);
  hs_rest(s, IDS);
  hs_free(s);
}

/* It reads its mailbox every 400 ms only, and ends before that. */
static void one_that_ends_before_it_has_read_them_begins_anew(void **) {
  for (int nodes = 1; nodes <= 3; nodes += 2) {
    hs *s = world(2, nodes);
    static hs_call c[7];
    int id = 0, all = 6 + nodes;
    memset(c, 0, sizeof c);
    for (int i = 0; i < 6; i++) call(s, &c[i], i % nodes, id, "lazy");
    assert_true(hs_until(s, runs, &id, 5000));
    hs_ms(s, 100);
    for (int i = 0; i < nodes; i++) cast(s, i, id);
    hs_ms(s, 100);
    hs_kill_child(s, id, "shutdown");
    assert_true(hs_until(s, has_heard, &all, 5000));
    assert_true(hs_until(s, all_done, c, 5000));
    for (int i = 0; i < 6; i++) assert_int_equal(c[i].err, 0);
    assert_int_equal(s->starts[id], 2);
    assert_int_equal(s->runs[id], 1);
    hs_free(s);
  }
}

/* They were on their way as it ended. */
static void what_comes_too_late_begins_it_anew(void **) {
  hs *s = world(3, 3);
  static hs_call first[2], c[2];
  int id = 0, all = 3;
  memset(c, 0, sizeof c);
  call(s, &first[0], 0, id, "ok");
  assert_true(hs_until(s, all_done, first, 5000));
  hs_ms(s, 100);
  int at = 0;
  while (!s->live[at][id]) at++;
  int other = (at + 1) % 3;
  ph_memnet_delay(s->net, at, other, 20000, 20000);
  call(s, &c[0], other, id, "ok");
  cast(s, other, id);
  hs_kill_child(s, id, "shutdown");
  assert_true(hs_until(s, has_heard, &all, 5000));
  assert_true(hs_until(s, all_done, c, 5000));
  assert_int_equal(c[0].err, 0);
  assert_int_equal(s->starts[id], 2);
  hs_rest(s, 1);
  hs_free(s);
}

/* It has failed, begun again and ended for good while a cast to its first instance was on its way.
 */
static void what_comes_two_instances_late_begins_it_anew(void **) {
  hs *s = world(9, 2);
  static hs_call first[2];
  int id = 0, all = 2;
  call(s, &first[0], 0, id, "ok");
  assert_true(hs_until(s, all_done, first, 5000));
  hs_ms(s, 100);
  ph_memnet_delay(s->net, 0, 1, 50000, 50000);
  cast(s, s->live[0][id] ? 1 : 0, id);
  hs_kill_child(s, id, "oops");
  hs_ms(s, 10);
  assert_int_equal(s->starts[id], 2);
  hs_kill_child(s, id, "shutdown");
  assert_true(hs_until(s, has_heard, &all, 5000));
  hs_free(s);
}

/* The returned cast carries the spec of its child. */
static void a_cast_that_needs_its_child_follows_a_move(void **) {
  hs *s = world(13, 2);
  int id = 0, all = 1;
  hs_start_all(s, 0, id, 1, "lazy");
  hs_rest(s, 1);
  int from = s->live[0][id] ? 0 : 1;
  cast(s, 1 - from, id);
  hs_ms(s, 1);
  assert_int_equal(heard, 0);
  hs_leave(s, from);
  assert_true(hs_until(s, has_heard, &all, 5000));
  assert_int_equal(s->live[1 - from][id], 1);
  hs_free(s);
}

/* ---- Several nodes start one child */

typedef struct places {
  int id, arbiter, home, other;
} places;

/* Three nodes, and a child whose arbiter is not its home. */
static hs *apart(uint64_t seed, places *p) {
  hs *s = hs_new(seed);
  hs_mirror(s, true);
  hs_form(s, 3);
  heard = 0;
  s->hooks.message = on_message;
  for (p->id = 0;; p->id++) {
    char id[16];
    size_t len = (size_t)snprintf(id, sizeof id, "c%d", p->id);
    const ph_nodeent *e = ph__arbiter_of(s->n[0].hub, ph_ring_hash(id, len))->node;
    p->arbiter = hs_node_at(s, e->name, e->incarnation);
    p->home = hs_home(s, id, len, 0);
    p->other = 3 - p->arbiter - p->home;
    if (p->arbiter != p->home) return s;
  }
}

static void ends_after_one(void *ctx, hs_kid *k, ph_msg *m) {
  on_message(ctx, k, m);
  hs_kid_end(k, "shutdown");
}

static void ends_after_two(void *ctx, hs_kid *k, ph_msg *m) {
  on_message(ctx, k, m);
  if (++k->heard == 2) hs_kid_end(k, "shutdown");
}

/* The far node hears of the arbiter's own start just after it has asked for one. Its call could be
 * heard, and the child end, before its start reaches the arbiter. */
static void none_begins_for_a_message_that_was_heard(void **) {
  places p;
  hs *s = apart(10, &p);
  static hs_call c[3];
  s->hooks.message = ends_after_two;
  ph_memnet_delay(s->net, p.other, p.arbiter, 50000, 50000);
  call(s, &c[0], p.other, p.id, "ok");
  hs_ms(s, 55); /* The arbiter has said that there is no such child. */
  call(s, &c[1], p.arbiter, p.id, "ok");
  assert_true(hs_until(s, all_done, c, 5000));
  hs_ms(s, 5000);
  assert_int_equal(heard, 2);
  assert_int_equal(s->starts[p.id], 1);
  assert_int_equal(s->runs[p.id], 0);
  hs_free(s);
}

static int calls_left;
static void call_again(hs_call *c) {
  if (calls_left-- > 0) hs_call_begin(c);
}

/* Others are first again and again. Once they are done, the far node's call goes on at once: it
 * does not wait until its start is repeated, which is after 3 seconds. */
static void a_start_that_others_forestall_is_asked_for_again_at_once(void **) {
  for (int calls = 10; calls <= 60; calls++) {
    places p;
    hs *s = apart(11, &p);
    static hs_call c[3];
    s->hooks.message = ends_after_one;
    ph_memnet_delay(s->net, p.arbiter, p.home, 2000, 2000);
    ph_memnet_delay(s->net, p.other, p.arbiter, 20000, 20000);
    s->n[p.other].slowness = PH_MS(10); /* it misses whole lives of the child */
    calls_left = calls;
    call(s, &c[0], p.other, p.id, "ok");
    call(s, &c[1], p.arbiter, p.id, "ok");
    c[1].over = call_again;
    assert_true(hs_until(s, all_done, c, 2000));
    assert_int_equal(c[0].err, 0);
    hs_free(s);
  }
}

/* The child runs, and others use it, but the node that has started it does not know yet. */
static void a_hub_that_leaves_does_not_take_its_start_back(void **) {
  places p;
  hs *s = apart(12, &p);
  static hs_call c[2];
  ph_memnet_delay(s->net, p.other, p.home, 50000, 50000);
  call(s, &c[0], p.other, p.id, "ok");
  assert_true(hs_until(s, runs, &p.id, 5000));
  hs_leave(s, p.other);
  assert_true(hs_until(s, all_done, c, 5000));
  hs_ms(s, 1000);
  assert_true(s->n[p.other].stopped);
  assert_int_equal(s->runs[p.id], 1);
  assert_int_equal(c[0].err, 0);
  hs_free(s);
}

static int lost;
static void on_log(void *, hs_node *, int, const char *line) {
  lost += strstr(line, "was lost") != NULL;
}

static void one_that_never_reads_is_started_three_times(void **) {
  for (int nodes = 1; nodes <= 3; nodes += 2) {
    hs *s = world(4, nodes);
    static hs_call c[2];
    int id = 0;
    lost = 0;
    memset(c, 0, sizeof c);
    s->hooks.log = on_log;
    call(s, &c[0], 0, id, "hung");
    for (int i = 0; i < 3; i++) {
      assert_true(hs_until(s, runs, &id, 5000));
      hs_ms(s, 100);
      if (i == 0) cast(s, 0, id);
      hs_ms(s, 100);
      assert_true(c[0].busy);
      hs_kill_child(s, id, "shutdown");
      hs_ms(s, 50);
    }
    assert_true(hs_until(s, all_done, c, 5000));
    assert_int_equal(c[0].err, PH_EEXIT);
    hs_ms(s, 1000);
    assert_in_range(s->starts[id], 3, 4); /* the cast had come later */
    if (s->runs[id]) hs_kill_child(s, id, "shutdown");
    hs_ms(s, 1000);
    assert_int_equal(lost, 1);
    assert_int_equal(s->runs[id], 0);
    hs_free(s);
  }
}

static void a_stop_answers_them(void **) {
  for (int nodes = 1; nodes <= 3; nodes += 2) {
    hs *s = world(5, nodes);
    static hs_call c[7];
    int id = 0;
    memset(c, 0, sizeof c);
    for (int i = 0; i < 6; i++) call(s, &c[i], i % nodes, id, "hung");
    assert_true(hs_until(s, runs, &id, 5000));
    hs_ms(s, 100);
    hs_stop_all(s, nodes - 1, id, 1);
    assert_true(hs_until(s, all_done, c, 1000));
    for (int i = 0; i < 6; i++) assert_int_equal(c[i].err, PH_ENOCHILD);
    hs_ms(s, 1000);
    assert_int_equal(s->starts[id], 1);
    hs_free(s);
  }
}

/* also while it fails, and waits for its next start */
static void a_stop_answers_those_that_wait_for_its_next_start(void **) {
  hs *s = world(6, 3);
  static hs_call c[4], later[2];
  int id = 0;
  memset(c, 0, sizeof c);
  memset(later, 0, sizeof later);
  hs_start_all(s, 0, id, 1, "ok");
  for (int i = 0; i < 5; i++) { /* the hub waits before it starts the child again */
    if (s->runs[id]) hs_kill_child(s, id, "oops");
    hs_ms(s, 50);
  }
  assert_int_equal(s->runs[id], 0);
  for (int i = 0; i < 3; i++) call(s, &c[i], i, id, "ok");
  hs_ms(s, 50);
  hs_stop_all(s, 0, id, 1);
  assert_true(hs_until(s, all_done, c, 1000));
  for (int i = 0; i < 3; i++) assert_int_equal(c[i].err, PH_ENOCHILD);
  call(s, &later[0], 1, id, "ok"); /* the stop is over */
  assert_true(hs_until(s, all_done, later, 1000));
  assert_int_equal(later[0].err, 0);
  hs_free(s);
}

static void one_that_cannot_start_says_why(void **) {
  hs *s = world(7, 3);
  static hs_call c[4];
  memset(c, 0, sizeof c);
  for (int i = 0; i < 3; i++) call(s, &c[i], i, 0, "fail");
  assert_true(hs_until(s, all_done, c, 5000));
  for (int i = 0; i < 3; i++) {
    assert_int_equal(c[i].err, PH_ESTARTFAILED);
    assert_string_equal(c[i].why, "will not");
  }
  hs_rest(s, 0);
  hs_free(s);
}

/* The n-th allocation of node 0 fails: each call gets an answer, and the next one finds its child.
 */
static bool without_memory(long n) {
  enum { N = 6 };
  hs *s = world(8, 2);
  static hs_call c[N + 1];
  memset(c, 0, sizeof c);
  te_fail_in(&s->n[0].mem, n);
  for (int i = 0; i < N; i++) call(s, &c[i], i % 2, i / 2, "lazy");
  hs_ms(s, 100);
  for (int id = 0; id < N / 2; id++) hs_kill_child(s, id, "shutdown");
  hs_ms(s, 100);
  bool tripped = te_tripped(&s->n[0].mem);
  te_fail_in(&s->n[0].mem, 0);
  if (!hs_until(s, all_done, c, 70000)) fail_msg("n = %ld: a call has no answer", n);
  hs_ms(s, 3000); /* links are made again */
  for (int i = 0; i < N; i++) call(s, &c[i], i % 2, i / 2, "ok");
  if (!hs_until(s, all_done, c, 70000)) fail_msg("n = %ld: a later call has no answer", n);
  for (int i = 0; i < N; i++)
    if (c[i].err) fail_msg("n = %ld: a later call fails: %s", n, ph_err_code(c[i].err));
  hs_free(s);
  return tripped;
}

static void each_allocation_may_fail(void **) {
  long step = te_slower() > 3 ? 7 : 1; /* valgrind sees a part of them */
  for (long n = 1; without_memory(n); n += step) continue;
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_child_is_started_once_however_many_need_it),
      cmocka_unit_test(one_that_ends_before_it_has_read_them_begins_anew),
      cmocka_unit_test(what_comes_too_late_begins_it_anew),
      cmocka_unit_test(what_comes_two_instances_late_begins_it_anew),
      cmocka_unit_test(a_cast_that_needs_its_child_follows_a_move),
      cmocka_unit_test(none_begins_for_a_message_that_was_heard),
      cmocka_unit_test(a_start_that_others_forestall_is_asked_for_again_at_once),
      cmocka_unit_test(a_hub_that_leaves_does_not_take_its_start_back),
      cmocka_unit_test(one_that_never_reads_is_started_three_times),
      cmocka_unit_test(a_stop_answers_them),
      cmocka_unit_test(a_stop_answers_those_that_wait_for_its_next_start),
      cmocka_unit_test(one_that_cannot_start_says_why),
      cmocka_unit_test(each_allocation_may_fail),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
