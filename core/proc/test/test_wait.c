/* Waiting and calls on one node. */
#include "rig.h"

static void a_call_is_answered(void **) {
  rig r;
  probe a, b;
  noted n;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  assert_true(probe_start(&a, s) && probe_start(&b, s));
  b.echo = true;
  CALL_TEXT(s, a.pid, b.pid, "ping", &n, PH_NEVER);
  assert_int_equal(n.calls, 0); /* never from inside ph_call */
  rig_run(&r);
  assert_int_equal(n.calls, 1);
  assert_int_equal(n.err, 0);
  assert_string_equal(n.text, "ping");
  CHECK_MSG(&b, 0, PH_C_CALL, "ping");
  assert_true(b.log[0]->from == a.pid && ph_is_ref(b.log[0]->ref));
  /* a second reply is dropped, as is one to a ref of nothing */
  assert_int_equal(ph_reply(s, a.pid, b.log[0]->ref, msg_text(s, PH_C_REPLY, "again")), 0);
  assert_int_equal(ph_reply(s, a.pid, 5, msg_text(s, PH_C_REPLY, "again")), 0);
  rig_run(&r);
  assert_int_equal(n.calls, 1);
  assert_int_equal(ph_index_count(&s->refs), 0);
  probe_clear(&b);
  rig_end(&r);
}

static void a_call_may_be_refused(void **) {
  rig r;
  probe a, b;
  noted n, slept;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  assert_true(probe_start(&a, s) && probe_start(&b, s));
  CALL_TEXT(s, a.pid, b.pid, "ping", &n, PH_NEVER);
  noted_init(&slept, s);
  assert_int_equal(ph_wait(&slept.w, PH_NEVER), 0);
  rig_run(&r);
  ph_bytes *why = reason_text(s, "it cannot travel");
  ph_refuse(s, slept.w.obj.ref, PH_ETOOLARGE, why); /* no call */
  ph_refuse(s, b.log[0]->ref, PH_ETOOLARGE, why);
  ph_refuse(s, b.log[0]->ref, PH_ETOOLARGE, why);
  ph_bytes_unref(s->env, why);
  rig_run(&r);
  assert_int_equal(n.calls, 1);
  assert_int_equal(n.err, PH_ETOOLARGE);
  assert_string_equal(n.text, "it cannot travel");
  assert_int_equal(slept.calls, 0);
  assert_null(b.p->killed);
  ph_wait_cancel(&slept.w);
  assert_int_equal(ph_index_count(&s->refs), 0);
  probe_clear(&b);
  rig_end(&r);
}

static void a_call_to_nobody_fails_later(void **) {
  rig r;
  noted n, named;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  CALL_TEXT(s, 0, ph_pid_make(PH_SELF, 77), "ping", &n, PH_NEVER);
  noted_init(&named, s);
  ph_msg *m = msg_text(s, PH_C_CALL, "ping");
  assert_int_equal(ph_call_named(s, 0, "nobody", 6, NULL, m, &named.w, PH_NEVER), 0);
  assert_int_equal(n.calls, 0);
  rig_run(&r);
  assert_int_equal(n.calls, 1);
  assert_int_equal(n.err, PH_ENOPROC);
  assert_int_equal(named.err, PH_ENOPROC);
  m = msg_text(s, PH_C_INFO, "no call");
  assert_int_equal(ph_call(s, 0, ph_pid_make(PH_SELF, 77), m, &n.w, PH_NEVER), PH_EINVAL);
  m->cls = PH_C_CALL;
  assert_int_equal(ph_call(s, 0, 3, m, &n.w, PH_NEVER), PH_EINVAL);
  ph_msg_free(s, m);
  rig_end(&r);
}

static void a_target_that_ends_gives_its_reason(void **) {
  rig r;
  probe a, b;
  noted n, stop;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  assert_true(probe_start(&a, s) && probe_start(&b, s));
  assert_int_equal(ph_register(b.p, "srv", 3), 0);
  CALL_TEXT(s, a.pid, b.pid, "ping", &n, PH_NEVER);
  noted_init(&stop, s);
  ph_msg *m = ph_msg_bytes(s, PH_C_STOP, NULL, 0);
  m->reason = reason_text(s, "please");
  assert_int_equal(ph_call_named(s, a.pid, "srv", 3, NULL, m, &stop.w, PH_NEVER), 0);
  rig_run(&r);
  CHECK_MSG(&b, 1, PH_C_STOP, "please");
  assert_int_equal(n.calls, 0);
  b.exit_with = reason_text(s, "please");
  ph_ready(b.p);
  rig_run(&r);
  assert_int_equal(n.calls, 1);
  assert_int_equal(n.err, PH_EEXIT);
  assert_string_equal(n.text, "please");
  assert_int_equal(stop.err, PH_EEXIT);
  assert_string_equal(stop.text, "please");
  probe_clear(&b);
  rig_end(&r);
}

static void a_call_times_out_and_a_late_reply_is_dropped(void **) {
  rig r;
  probe b;
  noted n;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  assert_true(probe_start(&b, s));
  CALL_TEXT(s, 0, b.pid, "ping", &n, r.t.now + PH_MS(50));
  rig_run(&r);
  r.t.now += PH_MS(49);
  rig_run(&r);
  assert_int_equal(n.calls, 0);
  r.t.now += PH_MS(1);
  rig_run(&r);
  assert_int_equal(n.calls, 1);
  assert_int_equal(n.err, PH_ETIMEOUT);
  assert_int_equal(ph_reply(s, 0, b.log[0]->ref, msg_text(s, PH_C_REPLY, "late")), 0);
  rig_run(&r);
  assert_int_equal(n.calls, 1);
  assert_true(ph_list_empty(&b.p->watched));
  probe_clear(&b);
  rig_end(&r);
}

static void a_cancelled_wait_is_never_done(void **) {
  rig r;
  probe b;
  noted call, woken, idle;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  assert_true(probe_start(&b, s));
  CALL_TEXT(s, 0, b.pid, "ping", &call, r.t.now + PH_MS(50));
  ph_wait_cancel(&call.w);
  ph_wait_cancel(&call.w);
  noted_init(&woken, s);
  assert_int_equal(ph_wait(&woken.w, PH_NEVER), 0);
  assert_ptr_equal(ph_waiter_find(s, woken.w.obj.ref), &woken.w);
  ph_wake(&woken.w, 0, msg_text(s, PH_C_REPLY, "answer"));
  assert_null(ph_waiter_find(s, woken.w.obj.ref));
  ph_wait_cancel(&woken.w); /* its answer is freed */
  noted_init(&idle, s);
  ph_wait_cancel(&idle.w);
  ph_wake(&idle.w, 0, msg_text(s, PH_C_REPLY, "nobody waits"));
  r.t.now += PH_MS(100);
  rig_run(&r);
  assert_int_equal(call.calls + woken.calls + idle.calls, 0);
  assert_true(ph_list_empty(&b.p->watched));
  assert_true(ph_sys_next(s) == PH_NEVER);
  probe_clear(&b);
  rig_end(&r);
}

static void only_the_first_wake_counts(void **) {
  rig r;
  noted n;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  noted_init(&n, s);
  assert_int_equal(ph_wait(&n.w, r.t.now + PH_MS(5)), 0);
  assert_int_equal(ph_wait(&n.w, PH_NEVER), PH_EINVAL); /* it waits already */
  ph_wake(&n.w, 0, msg_text(s, PH_C_REPLY, "one"));
  ph_wake(&n.w, 0, msg_text(s, PH_C_REPLY, "two"));
  r.t.now += PH_MS(50);
  rig_run(&r);
  assert_int_equal(n.calls, 1);
  assert_string_equal(n.text, "one");
  rig_end(&r);
}

/* ---- done may free its waiter or wait again ---- */

typedef struct again {
  ph_waiter w;
  te *t;
  int left, *calls;
} again;

static void again_done(ph_waiter *w, int err, ph_msg *, ph_bytes *) {
  again *x = (again *)(void *)w;
  ++*x->calls;
  if (x->left-- == 0) {
    ph_free(w->sys->env, x);
    return;
  }
  assert_int_equal(err, PH_ETIMEOUT);
  assert_int_equal(ph_wait(w, x->t->now + PH_MS(10)), 0);
}

static void done_may_wait_again_and_at_last_free_its_waiter(void **) {
  rig r;
  int calls = 0;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  again *x = ph_alloc(&r.t.env, sizeof *x);
  ph_waiter_init(s, &x->w, again_done);
  x->t = &r.t;
  x->left = 3;
  x->calls = &calls;
  assert_int_equal(ph_wait(&x->w, r.t.now), 0); /* due at once: still from the loop */
  assert_int_equal(calls, 0);
  for (int i = 0; i < 10; i++) {
    rig_run(&r);
    r.t.now += PH_MS(10);
  }
  assert_int_equal(calls, 4);
  rig_end(&r);
}

static ph_waiter *victim;
static void cancel_victim(ph_waiter *, int, ph_msg *, ph_bytes *) {
  ph_wait_cancel(victim);
}

static void done_may_cancel_another_that_is_due(void **) {
  rig r;
  ph_waiter first;
  noted second;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  ph_waiter_init(s, &first, cancel_victim);
  noted_init(&second, s);
  victim = &second.w;
  assert_int_equal(ph_wait(&first, r.t.now), 0);
  assert_int_equal(ph_wait(&second.w, r.t.now), 0);
  rig_run(&r);
  assert_int_equal(second.calls, 0);
  rig_end(&r);
}

static void many_waits_end_over_several_runs(void **) {
  enum { MANY = 2000 };
  rig r;
  noted *n = malloc(MANY * sizeof *n);
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  for (int i = 0; i < MANY; i++) {
    noted_init(&n[i], s);
    assert_int_equal(ph_wait(&n[i].w, PH_NEVER), 0);
    ph_wake(&n[i].w, 0, NULL);
  }
  assert_true(ph_sys_run(s, PH_NEVER)); /* bounded */
  int done = 0;
  while (done < MANY && n[done].calls) done++;
  assert_in_range(done, 1, MANY - 1);
  for (int i = done; i < MANY; i++) assert_int_equal(n[i].calls, 0); /* in order */
  while (ph_sys_run(s, PH_NEVER)) {
  }
  for (int i = 0; i < MANY; i++) assert_int_equal(n[i].calls, 1);
  rig_end(&r);
  free(n);
}

static void one_waiter_has_its_turn_in_a_run(void **) {
  enum { MANY = 5 };
  rig r;
  noted n[MANY], woken;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  for (int i = 0; i < MANY; i++) {
    noted_init(&n[i], s);
    ph_wait_turn(&n[i].w);
  }
  ph_wait_cancel(&n[3].w);
  noted_init(&woken, s);
  assert_int_equal(ph_wait(&woken.w, r.t.now), 0);
  for (int i = 0; i < 3; i++) {
    assert_true(ph_sys_run(s, PH_NEVER));
    assert_int_equal(woken.calls, 1);
    for (int k = 0; k < MANY; k++) assert_int_equal(n[k].calls, k <= i);
  }
  rig_end(&r); /* the last one waits yet */
  assert_int_equal(n[3].calls + n[4].calls, 0);
}

static void cancel_for_good(ph_sys *s) {
  s->guard_at = PH_NEVER;
  ph_wait_cancel(victim);
}

/* Somebody waits for 5 ms, and the guard is due before that. */
static ph_sys *begin_guarded(rig *r, noted *n) {
  rig_init(r, 1);
  ph_sys *s = &r->node[0].sys;
  noted_init(n, s);
  victim = &n->w;
  assert_int_equal(ph_wait(&n->w, r->t.now + PH_MS(5)), 0);
  s->guard = cancel_for_good;
  s->guard_at = r->t.now + PH_MS(1);
  return s;
}

/* After a pause a start function does not go on before the hubs have looked at their leases. */
static void the_guard_comes_before_whoever_waits(void **) {
  rig r;
  noted n;
  (void)begin_guarded(&r, &n);
  r.t.now += PH_MS(10);
  rig_run(&r);
  assert_int_equal(n.calls, 0);
  rig_end(&r);
}

static ph_run computes(ph_sys *, ph_proc *p) {
  te *t = p->data;
  t->now += PH_MS(10);
  return PH_RUN_AGAIN;
}

static void forget(ph_sys *, ph_proc *, ph_bytes *) {}

/* The pause falls into the turn of a process that wants another one. */
static void the_guard_comes_before_whoever_waits_beside_one_that_computes(void **) {
  static const ph_behaviour busy = {.run = computes, .ended = forget};
  rig r;
  noted n;
  ph_sys *s = begin_guarded(&r, &n);
  ph_ready(ph_spawn(s, &busy, &r.t));
  (void)ph_sys_run(s, PH_MS(1));
  assert_int_equal(n.calls, 0);
  rig_end(&r);
}

typedef struct pausing {
  ph_waiter w;
  te *t;
} pausing;

static void pauses(ph_waiter *w, int, ph_msg *, ph_bytes *) {
  ((pausing *)(void *)w)->t->now += PH_MS(10);
}

/* The pause falls into what another one does that was woken at the same time. */
static void the_guard_comes_between_two_that_were_woken(void **) {
  for (int turns = 0; turns < 2; turns++) {
    rig r;
    noted n;
    ph_sys *s = begin_guarded(&r, &n);
    pausing first = {.t = &r.t};
    ph_waiter_init(s, &first.w, pauses);
    assert_int_equal(ph_wait(&first.w, PH_NEVER), 0);
    ph_wake(&first.w, 0, NULL);
    if (turns) ph_wait_cancel(&n.w);
    turns ? ph_wait_turn(&n.w) : ph_wake(&n.w, 0, NULL);
    rig_run(&r);
    assert_int_equal(n.calls, 0);
    rig_end(&r);
  }
}

static void waits_under_way_do_not_outlive_the_system(void **) {
  rig r;
  noted waits, woken;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  noted_init(&waits, s);
  noted_init(&woken, s);
  assert_int_equal(ph_wait(&waits.w, r.t.now + PH_MS(5)), 0);
  assert_int_equal(ph_wait(&woken.w, PH_NEVER), 0);
  ph_wake(&woken.w, 0, msg_text(s, PH_C_REPLY, "x"));
  rig_end(&r);
  assert_int_equal(waits.calls + woken.calls, 0);
  ph_wait_cancel(&waits.w);
  ph_wait_cancel(&woken.w);
}

static void a_held_process_reads_nothing(void **) {
  rig r;
  probe a;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  assert_true(probe_start(&a, s));
  ph_hold(a.p, true);
  SEND_TEXT(s, a.pid, "one");
  rig_run(&r);
  assert_int_equal(a.count, 0);
  ph_hold(a.p, false);
  rig_run(&r);
  CHECK_MSG(&a, 0, PH_C_INFO, "one");
  probe_clear(&a);
  ph_hold(a.p, true);
  SEND_TEXT(s, a.pid, "never read");
  rig_end(&r);
}

static ph_msg *capture(ph_sys *s) {
  ph_msg *m = msg_text(s, PH_C_CAPTURE, "capture");
  assert_non_null(m);
  m->holds = true;
  return m;
}

static void a_capture_is_read_next_and_holds_its_process(void **) {
  rig r;
  probe a;
  noted n;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  assert_true(probe_start(&a, s));
  SEND_TEXT(s, a.pid, "one");
  noted_init(&n, s);
  assert_int_equal(ph_call(s, a.pid, a.pid, capture(s), &n.w, PH_NEVER), 0);
  rig_run(&r);
  assert_int_equal(a.count, 1);
  CHECK_MSG(&a, 0, PH_C_CAPTURE, "capture");
  ph_wait_cancel(&n.w);
  ph_hold(a.p, false);
  rig_run(&r);
  assert_int_equal(a.count, 2);
  /* one that nobody awaits any more holds nobody */
  a.leave = true;
  assert_int_equal(ph_call(s, a.pid, a.pid, capture(s), &n.w, PH_NEVER), 0);
  ph_wait_cancel(&n.w);
  SEND_TEXT(s, a.pid, "two");
  a.leave = false;
  rig_run(&r);
  assert_int_equal(a.count, 4);
  probe_clear(&a);
  rig_end(&r);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_call_is_answered),
      cmocka_unit_test(a_call_may_be_refused),
      cmocka_unit_test(a_call_to_nobody_fails_later),
      cmocka_unit_test(a_target_that_ends_gives_its_reason),
      cmocka_unit_test(a_call_times_out_and_a_late_reply_is_dropped),
      cmocka_unit_test(a_cancelled_wait_is_never_done),
      cmocka_unit_test(only_the_first_wake_counts),
      cmocka_unit_test(done_may_wait_again_and_at_last_free_its_waiter),
      cmocka_unit_test(done_may_cancel_another_that_is_due),
      cmocka_unit_test(many_waits_end_over_several_runs),
      cmocka_unit_test(a_held_process_reads_nothing),
      cmocka_unit_test(a_capture_is_read_next_and_holds_its_process),
      cmocka_unit_test(one_waiter_has_its_turn_in_a_run),
      cmocka_unit_test(the_guard_comes_before_whoever_waits),
      cmocka_unit_test(the_guard_comes_before_whoever_waits_beside_one_that_computes),
      cmocka_unit_test(the_guard_comes_between_two_that_were_woken),
      cmocka_unit_test(waits_under_way_do_not_outlive_the_system),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
