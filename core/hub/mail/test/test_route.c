/* Where to send messages by child id: at once, or when the child runs; never nowhere for ever. */
#include "hub/test/hubsim.h"

static int order; /* of answers, over all ways */

typedef struct way {
  ph_route route;
  bool done;
  int err, at;
  ph_pid pid;
  struct way *cancel; /* what to cancel in done */
  struct way *more;   /* what to ask for in done */
} way;

static void ask(hs *s, int node, way *w, int id, uint64_t ms);

static void on_done(ph_route *r, int err, ph_pid pid) {
  way *w = PH_CONTAINER(r, way, route);
  assert_false(w->done);
  w->done = true;
  w->err = err;
  w->pid = pid;
  w->at = order++;
  if (w->cancel) ph_route_cancel(&w->cancel->route);
  if (w->more) {
    ph_hub *h = r->hub;
    w->more->route.done = on_done;
    int e = ph_hub_route(h, "c0", 2, 0, PH_NEVER, &w->more->route, &w->more->pid);
    assert_int_equal(e, PH_EAGAIN); /* behind those that waited before it */
  }
}

static void ask(hs *s, int node, way *w, int id, uint64_t ms) {
  char text[16];
  int n = snprintf(text, sizeof text, "c%d", id);
  uint64_t due = ms == UINT64_MAX ? PH_NEVER : ph_memnet_now(s->net) + PH_MS(ms);
  memset(w, 0, sizeof *w);
  w->route.done = on_done;
  w->err = ph_hub_route(s->n[node].hub, text, (size_t)n, 0, due, &w->route, &w->pid);
  w->done = w->err != PH_EAGAIN;
}

static bool is_done(hs *, void *arg) {
  return ((way *)arg)->done;
}

static ph_pid pid_of(hs *s, int node, int id) {
  ph_row *r = hs_row(s, node, id);
  return r && r->live ? ph_row_pid(s->n[node].hub, r) : 0;
}

/* a node's id that the ring gives to `owner` */
static int id_at(hs *s, int owner, int from) {
  for (int id = from;; id++) {
    char text[16];
    int n = snprintf(text, sizeof text, "c%d", id);
    ph_member *m = ph__arbiter_of(s->n[owner].hub, ph_ring_hash(text, (size_t)n));
    if (m == &s->n[owner].hub->self) return id;
  }
}

static void what_runs_is_known_at_once(void **) {
  hs *s = hs_world(1, 3);
  way w;
  hs_start_all(s, 0, 0, 30, "ok");
  hs_ms(s, 10);
  for (int node = 0; node < 3; node++)
    for (int i = 0; i < 30; i++) {
      ask(s, node, &w, i, 1000);
      assert_int_equal(w.err, 0);
      assert_true(ph_is_pid(w.pid));
      int host = 0;
      while (!s->live[host][i]) host++;
      assert_string_equal(s->n[node].node.sys.nodes[ph_id_node(w.pid)]->name, s->n[host].name);
    }
  ph_pid pid;
  char long_id[PH_MAX_ID + 2] = "";
  memset(long_id, 'x', sizeof long_id - 1);
  w.route.done = on_done;
  assert_int_equal(ph_hub_route(s->n[0].hub, "", 0, 0, 0, &w.route, &pid), PH_ENOCHILD);
  assert_int_equal(ph_hub_route(s->n[0].hub, long_id, PH_MAX_ID + 1, 0, 0, &w.route, &pid),
                   PH_ENOCHILD);
  hs_free(s);
}

/* also on the node that asked for the start, the moment it asks */
static void it_waits_for_a_slow_start(void **) {
  hs *s = hs_world(2, 3);
  way own, other;
  hs_op o;
  assert_int_equal(hs_start(s, 0, &o, 0, 1, "slow", "permanent"), 0);
  ask(s, 0, &own, 0, 5000);
  assert_false(own.done);
  hs_ms(s, 10);
  ask(s, 1, &other, 0, 5000);
  hs_ms(s, 150);
  assert_false(own.done || other.done);
  hs_ms(s, 60);
  assert_true(own.done && other.done);
  assert_int_equal(own.err, 0);
  assert_int_equal(own.pid, pid_of(s, 0, 0));
  assert_int_equal(other.pid, pid_of(s, 1, 0));
  hs_op_end(&o);
  /* a start that fails is no child */
  assert_int_equal(hs_start(s, 0, &o, 1, 1, "fail", "permanent"), 0);
  ask(s, 0, &own, 1, UINT64_MAX);
  assert_true(hs_until(s, is_done, &own, 100));
  assert_int_equal(own.err, PH_ENOCHILD);
  hs_op_end(&o);
  /* nor one refused before it was begun */
  hs_options.check_existing = false;
  assert_int_equal(hs_start(s, 0, &o, 0, 1, "ok", "permanent"), 0);
  ask(s, 0, &own, 0, 1000);
  assert_int_equal(own.err, 0);
  hs_options.check_existing = true;
  hs_op_wait(s, &o, 100);
  assert_int_equal(o.failed, 1);
  hs_op_end(&o);
  hs_free(s);
}

/* the signal is on its way, and the process still there */
static void it_waits_for_who_follows_a_killed_one(void **) {
  hs *s = hs_world(11, 1);
  way w;
  hs_start_all(s, 0, 0, 1, "ok");
  ph_pid before = pid_of(s, 0, 0);
  hs_kill_child(s, 0, "oops");
  assert_int_equal(pid_of(s, 0, 0), before);
  ask(s, 0, &w, 0, 5000);
  assert_false(w.done);
  assert_true(hs_until(s, is_done, &w, 1000));
  assert_int_equal(w.err, 0);
  assert_int_not_equal(w.pid, before);
  assert_int_equal(w.pid, pid_of(s, 0, 0));
  hs_free(s);
}

/* A child was about to move, and has not taken a call. Before the caller asks again, the move has
 * failed, and all know that the same process works on. */
static void a_process_that_seems_dead_may_work_on(void **) {
  hs *s = hs_world(12, 2);
  way w = {.route.done = on_done};
  hs_start_all(s, 0, 0, 1, "ok");
  ph_pid pid = pid_of(s, 0, 0);
  int err = ph_hub_route(s->n[0].hub, "c0", 2, pid, PH_NEVER, &w.route, &w.pid);
  assert_int_equal(err, PH_EAGAIN);
  assert_true(hs_until(s, is_done, &w, 200));
  assert_int_equal(w.err, 0);
  assert_int_equal(w.pid, pid);
  hs_free(s);
}

static void it_waits_while_a_child_moves(void **) {
  hs *s = hs_world(3, 2);
  way *w = calloc(200, sizeof *w);
  int waited = 0, moved = 0;
  hs_start_all(s, 0, 0, 200, "ok");
  hs_ms(s, 100); /* long enough after the others that the newcomer is taken into the view at once */
  hs_join(s, hs_add_alone(s), 0);
  for (int step = 0; step < 800; step++) {
    (void)hs_until(s, NULL, NULL, 0);
    ph_memnet_advance(s->net, ph_memnet_now(s->net) + 10000);
    for (int i = 0; i < 200; i++) {
      if (pid_of(s, 0, i) || !hs_row(s, 0, i)->live) continue;
      if (w[i].route.done) continue;
      ask(s, 0, &w[i], i, 5000);
      assert_false(w[i].done);
      waited++;
    }
  }
  hs_ms(s, 2000);
  for (int i = 0; i < 200; i++) {
    moved += s->live[2][i];
    if (!w[i].route.done) continue;
    assert_true(w[i].done);
    assert_int_equal(w[i].err, 0);
    assert_int_equal(w[i].pid, pid_of(s, 0, i));
  }
  assert_in_range(moved, 40, 100);
  assert_int_equal(waited, moved);
  free(w);
  hs_free(s);
}

static void an_unknown_id_is_asked_of_its_arbiter(void **) {
  hs *s = hs_world(4, 3);
  way w;
  int here = id_at(s, 0, 100), there = id_at(s, 1, 200), late = id_at(s, 1, 300);
  ask(s, 0, &w, here, UINT64_MAX); /* this node would know */
  hs_ms(s, 0);
  assert_true(w.done);
  assert_int_equal(w.err, PH_ENOCHILD);
  ask(s, 0, &w, there, UINT64_MAX);
  hs_ms(s, 0);
  assert_false(w.done);
  assert_true(hs_until(s, is_done, &w, 2));
  assert_int_equal(w.err, PH_ENOCHILD);
  hs_op o; /* known to its arbiter alone when it is asked */
  assert_int_equal(hs_start(s, 1, &o, late, 1, "slow", "permanent"), 0);
  ask(s, 0, &w, late, UINT64_MAX);
  hs_ms(s, 100);
  assert_false(w.done);
  assert_true(hs_until(s, is_done, &w, 200));
  assert_int_equal(w.err, 0);
  assert_int_equal(w.pid, pid_of(s, 0, late));
  hs_op_end(&o);
  assert_int_equal(ph_index_count(&s->n[0].hub->mail.pendings), 0);
  hs_free(s);
}

/* the question is lost, or its arbiter goes, or is another one by now */
static void a_question_that_is_lost_is_asked_again(void **) {
  hs *s = hs_world(5, 3);
  way w[30];
  for (int i = 0; i < 10; i++) ask(s, 0, &w[i], id_at(s, 1, 100 * i), UINT64_MAX);
  ph_memnet_break(s->net, 0, 1);
  hs_ms(s, 2000);
  for (int i = 0; i < 10; i++) {
    assert_true(w[i].done);
    assert_int_equal(w[i].err, PH_ENOCHILD);
  }
  for (int i = 0; i < 10; i++) ask(s, 0, &w[i], id_at(s, 2, 100 * i), UINT64_MAX);
  hs_crash(s, 2);
  hs_ms(s, 2000);
  for (int i = 0; i < 10; i++) {
    assert_true(w[i].done);
    assert_int_equal(w[i].err, PH_ENOCHILD);
  }
  hs_free(s);
}

/* while views differ nobody is the arbiter: then somebody is */
static void a_question_waits_for_one_view(void **) {
  hs *s = hs_world(6, 2);
  ph_hub *h = s->n[0].hub;
  way w[300];
  int n = 0;
  hs_join(s, hs_add_alone(s), 0);
  for (int step = 0; step < 4000 && n < 300; step++) {
    (void)hs_until(s, NULL, NULL, 0);
    if (!h->view.agreed)
      for (int k = 0; k < 20 && n < 300; k++, n++) ask(s, 0, &w[n], 1000 + n, UINT64_MAX);
    ph_memnet_advance(s->net, ph_memnet_now(s->net) + 10000);
  }
  assert_in_range(n, 20, 300);
  hs_ms(s, 1000);
  for (int i = 0; i < n; i++) {
    assert_true(w[i].done);
    assert_int_equal(w[i].err, PH_ENOCHILD);
  }
  hs_free(s);
}

/* Whom a new hub sees first may not have heard of what was started a moment ago: its word is no
 * answer. */
static void a_new_hub_finds_what_was_started_as_it_came(void **) {
  hs *s = hs_world(12, 4);
  way w[20];
  for (int far = 0; far < 2; far++) /* 0 and 1 are far from 2 and 3 */
    for (int i = 2; i < 4; i++) ph_memnet_delay(s->net, far, i, 50000, 50000);
  hs_hub_free(s, 3);
  hs_ms(s, 1000);
  hs_hub(s, 3);
  for (int i = 0, id = 0; i < 20; i++, id++) {
    id = id_at(s, 0, id);
    hs_start_all(s, 0, id, 1, "ok");
    ask(s, 3, &w[i], id, UINT64_MAX);
  }
  assert_false(s->n[3].hub->view.agreed);
  hs_ms(s, 2000);
  for (int i = 0; i < 20; i++) {
    assert_true(w[i].done);
    assert_int_equal(w[i].err, 0);
  }
  hs_free(s);
}

/* The arbiter's word is on its way as the child is started: it holds for who asked before. */
static void who_asks_after_a_start_finds_the_child(void **) {
  hs *s = hs_world(13, 3);
  way before, after;
  int id = id_at(s, 1, 0);
  ph_memnet_delay(s->net, 0, 1, 10000, 10000);
  ph_memnet_delay(s->net, 0, 2, 10000, 10000);
  ask(s, 0, &before, id, UINT64_MAX);
  hs_ms(s, 12);
  hs_start_all(s, 2, id, 1, "ok");
  ask(s, 0, &after, id, UINT64_MAX);
  assert_false(before.done);
  assert_true(hs_until(s, is_done, &before, 1000));
  assert_int_equal(before.err, PH_ENOCHILD);
  assert_true(hs_until(s, is_done, &after, 1000));
  assert_int_equal(after.err, 0);
  assert_int_equal(after.pid, pid_of(s, 0, id));
  hs_free(s);
}

/* The news of its end comes before that of the next start. */
static void a_child_that_was_started_anew_is_found(void **) {
  hs *s = hs_world(14, 3);
  way w;
  hs_op first, stop;
  int id = id_at(s, 1, 0);
  assert_int_equal(hs_start(s, 0, &first, id, 1, "never", "permanent"), 0);
  hs_ms(s, 10);
  for (int i = 0; i < 2; i++) ph_memnet_delay(s->net, i, 2, 10000, 10000);
  assert_int_equal(hs_stop(s, 0, &stop, id, 1), 0);
  hs_op_wait(s, &stop, 1000);
  hs_start_all(s, 0, id, 1, "ok");
  assert_non_null(hs_row(s, 2, id)->live); /* the first start */
  ask(s, 2, &w, id, UINT64_MAX);
  assert_true(hs_until(s, is_done, &w, 1000));
  assert_int_equal(w.err, 0);
  assert_int_equal(w.pid, pid_of(s, 2, id));
  hs_op_end(&first);
  hs_op_end(&stop);
  hs_free(s);
}

static void count_message(void *ctx, hs_kid *, ph_msg *m) {
  *(int *)ctx += m->cls == PH_C_CAST;
}

/* The cast arrives when the child has exited, and a caller on its node waits for the next start. If
 * the cast waited too, it could arrive after its sender's later messages. */
static void a_late_cast_does_not_wait_for_the_next_start(void **) {
  hs *s = hs_new(15);
  way w;
  hs_op first, second;
  int heard = 0;
  hs_strategy(s, PH_DISTRIBUTION, "guided");
  hs_form(s, 3);
  hs_guide(s, (int[]){2}, 1);
  int id = id_at(s, 0, 0);
  assert_int_equal(hs_start(s, 0, &first, id, 1, "ok", "temporary"), 0);
  hs_ms(s, 1000);
  s->hooks = (hs_hooks){.ctx = &heard, .message = count_message};
  ph_memnet_delay(s->net, 1, 2, 20000, 20000);
  ph_memnet_delay(s->net, 0, 2, 50000, 50000);
  hs_cast(s, 1, id, 1);
  hs_kill_child(s, id, "failed");
  hs_ms(s, 1);
  assert_int_equal(hs_start(s, 2, &second, id, 1, "ok", "temporary"), 0);
  ask(s, 2, &w, id, UINT64_MAX);
  hs_ms(s, 1000);
  assert_true(w.done);
  assert_int_equal(w.err, 0);
  assert_int_equal(heard, 0);
  hs_op_end(&first);
  hs_op_end(&second);
  hs_free(s);
}

static void a_route_may_time_out_or_be_cancelled(void **) {
  hs *s = hs_world(7, 2);
  way late, cancelled, patient;
  hs_op o;
  assert_int_equal(hs_start(s, 0, &o, 0, 1, "slow", "permanent"), 0);
  ask(s, 0, &late, 0, 100);
  ask(s, 0, &cancelled, 0, 100);
  ask(s, 0, &patient, 0, 1000);
  hs_ms(s, 50);
  ph_route_cancel(&cancelled.route);
  ph_route_cancel(&cancelled.route); /* harmless */
  hs_ms(s, 60);
  assert_true(late.done);
  assert_int_equal(late.err, PH_ETIMEOUT);
  assert_false(cancelled.done || patient.done);
  hs_ms(s, 100);
  assert_int_equal(patient.err, 0);
  assert_false(cancelled.done);
  ph_route_cancel(&late.route);
  hs_op_end(&o);
  assert_int_equal(ph_index_count(&s->n[0].hub->mail.pendings), 0);
  hs_free(s);
}

static void answers_come_in_the_order_of_the_questions(void **) {
  enum { N = 50 };
  hs *s = hs_world(8, 2);
  way w[N], more;
  hs_op o;
  order = 0;
  memset(&more, 0, sizeof more);
  assert_int_equal(hs_start(s, 0, &o, 0, 1, "slow", "permanent"), 0);
  for (int i = 0; i < N; i++) ask(s, 0, &w[i], 0, UINT64_MAX);
  w[3].cancel = &w[7];
  w[N - 1].cancel = &w[0]; /* it has its answer */
  w[5].more = &more;
  hs_ms(s, 300);
  for (int i = 0, expected = 0; i < N; i++) {
    if (i == 7) continue;
    assert_int_equal(w[i].at, expected++);
    assert_int_equal(w[i].err, 0);
    assert_int_equal(w[i].pid, w[0].pid);
  }
  assert_false(w[7].done);
  assert_true(more.done);
  assert_int_equal(more.at, N - 1);
  assert_int_equal(more.pid, w[0].pid);
  hs_op_end(&o);
  hs_free(s);
}

static void the_last_may_cancel_all_others(void **) {
  hs *s = hs_world(9, 1);
  way a, b;
  hs_op o;
  assert_int_equal(hs_start(s, 0, &o, 0, 1, "slow", "permanent"), 0);
  ask(s, 0, &a, 0, UINT64_MAX);
  ask(s, 0, &b, 0, UINT64_MAX);
  a.cancel = &b;
  hs_ms(s, 300);
  assert_true(a.done);
  assert_false(b.done);
  assert_int_equal(ph_index_count(&s->n[0].hub->mail.pendings), 0);
  hs_op_end(&o);
  hs_free(s);
}

/* At once, or, when it leaves, once its time is over: their child may yet run elsewhere. */
static void a_hub_that_ends_answers_all(void **) {
  enum { N = 2000 };
  for (int leaves = 0; leaves < 2; leaves++) {
    hs *s = hs_world(10, 2);
    way *w = calloc(N, sizeof *w);
    hs_op o;
    assert_int_equal(hs_start(s, 1, &o, 0, N, "never", "permanent"), 0);
    hs_ms(s, 10);
    for (int i = 0; i < N; i++) ask(s, 0, &w[i], i, UINT64_MAX);
    if (leaves) {
      s->n[0].hub->cfg.shutdown_timeout = 3000;
      hs_leave(s, 0);
      hs_ms(s, 2000);
      assert_false(w[0].done);
      hs_ms(s, 2000);
      assert_true(s->n[0].stopped);
    } else {
      hs_hub_free(s, 0);
    }
    for (int i = 0; i < N; i++) assert_int_equal(w[i].err, PH_ENOTALIVE);
    hs_op_end(&o);
    free(w);
    hs_free(s);
  }
}

static void nobody_waits_for_a_child_that_stops_for_good(void **) {
  for (int nodes = 1; nodes <= 2; nodes++) {
    hs *s = hs_world(12, nodes);
    way stops, runs;
    int id = id_at(s, 0, 0);
    hs_start_all(s, 0, id, 1, "deaf"); /* it takes its time to stop */
    ask(s, 0, &runs, id, UINT64_MAX);
    assert_int_equal(runs.err, 0);
    hs_leave(s, 0);
    hs_ms(s, 100);
    ask(s, 0, &stops, id, UINT64_MAX);
    if (nodes == 2) {
      assert_false(stops.done); /* the other node takes it over, */
      hs_leave(s, 1);           /* or does not */
      hs_ms(s, 500);
    }
    assert_true(stops.done);
    assert_int_equal(stops.err, PH_ENOTALIVE);
    assert_int_equal(s->runs[id], 1); /* and all that while it has not ended */
    hs_free(s);
  }
}

static void without_memory_nothing_waits(void **) {
  hs *s = hs_world(11, 2);
  way w;
  for (int known = 0; known < 2; known++) {
    hs_op o = {0};
    int id = id_at(s, 1, 50 * known);
    if (known) {
      assert_int_equal(hs_start(s, 0, &o, id, 1, "never", "permanent"), 0);
      hs_ms(s, 10);
    }
    for (long n = 1;; n++) {
      te_fail_in(&s->n[0].mem, n);
      ask(s, 0, &w, id, 1000);
      bool tripped = te_tripped(&s->n[0].mem);
      te_fail_in(&s->n[0].mem, 0);
      if (w.err == PH_EAGAIN) ph_route_cancel(&w.route);
      if (!tripped) break;
      assert_true(w.err == PH_ENOMEM || w.err == PH_EAGAIN);
      assert_int_equal(ph_index_count(&s->n[0].hub->mail.pendings), 0);
    }
    assert_int_equal(w.err, PH_EAGAIN);
    if (known) hs_op_end(&o);
  }
  hs_free(s);
}

/* Those that are there lack a quorum. */
static void a_leaver_does_not_say_that_a_child_is_unknown(void **) {
  hs *s = hs_world(31, 2);
  ph_hub *h = s->n[0].hub;
  ph_pid pid;
  hs_leave(s, 0);
  PH_CONTAINER(h->members.all.next, ph_member, all)->partitions = 1;
  assert_int_equal(ph_hub_where(h, "c1", 2, &pid), PH_ENOTALIVE);
  PH_CONTAINER(h->members.all.next, ph_member, all)->partitions = 0;
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(what_runs_is_known_at_once),
      cmocka_unit_test(it_waits_for_a_slow_start),
      cmocka_unit_test(it_waits_for_who_follows_a_killed_one),
      cmocka_unit_test(a_process_that_seems_dead_may_work_on),
      cmocka_unit_test(it_waits_while_a_child_moves),
      cmocka_unit_test(an_unknown_id_is_asked_of_its_arbiter),
      cmocka_unit_test(a_question_that_is_lost_is_asked_again),
      cmocka_unit_test(a_question_waits_for_one_view),
      cmocka_unit_test(a_new_hub_finds_what_was_started_as_it_came),
      cmocka_unit_test(who_asks_after_a_start_finds_the_child),
      cmocka_unit_test(a_child_that_was_started_anew_is_found),
      cmocka_unit_test(a_late_cast_does_not_wait_for_the_next_start),
      cmocka_unit_test(a_route_may_time_out_or_be_cancelled),
      cmocka_unit_test(answers_come_in_the_order_of_the_questions),
      cmocka_unit_test(the_last_may_cancel_all_others),
      cmocka_unit_test(a_hub_that_ends_answers_all),
      cmocka_unit_test(nobody_waits_for_a_child_that_stops_for_good),
      cmocka_unit_test(without_memory_nothing_waits),
      cmocka_unit_test(a_leaver_does_not_say_that_a_child_is_unknown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
