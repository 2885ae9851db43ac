/* Supervisors: how they stop, what they answer, how they end, and when memory runs out. */
#include "supworld.h"

/* ---- stopping -------------------------------------------------------------------------------- */

static void shutdown_times_are_kept(void **) {
  world w;
  asked q;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_kids(&w, "abcd", "PPPP");
  world_up(&w);
  ph_sup_child *c = ph_sup_next(w.sup, NULL);
  for (int i = 0; i < 4; i++, c = ph_sup_next(w.sup, c)) {
    kid *k = c->user;
    k->traps = true;
    k->p->trap_exit = 1;
    k->stubborn = i != 1;
    c->shutdown = i == 0 ? PH_SHUTDOWN_INFINITY : i == 1 ? 5000 : i == 2 ? 100 : PH_SHUTDOWN_BRUTAL;
  }
  assert_int_equal(asks(&w, &q, PH_SUP_TERMINATE, "d"), 0);
  JOURNAL(&w, "-d");
  ask(&w, &q, PH_SUP_TERMINATE, "c");
  rig_run(&w.r);
  w.r.t.now += PH_MS(99);
  rig_run(&w.r);
  JOURNAL(&w, "");
  assert_int_equal(q.calls, 0);
  w.r.t.now += PH_MS(1);
  rig_run(&w.r);
  JOURNAL(&w, "-c");
  assert_int_equal(q.calls, 1);
  assert_int_equal(asks(&w, &q, PH_SUP_TERMINATE, "b"), 0);
  JOURNAL(&w, "-b");
  ask(&w, &q, PH_SUP_TERMINATE, "a"); /* the time that b was given is not its */
  rig_run(&w.r);
  w.r.t.now += PH_MS(1000000000);
  rig_run(&w.r);
  assert_int_equal(q.calls, 0);
  assert_true(ph_sys_next(w.sys) == PH_NEVER);
  kid_of(&w, 'a')->stubborn = false;
  signal_from(&w, 0, kid_of(&w, 'a')->p->pid, "go");
  rig_run(&w.r);
  assert_int_equal(q.calls, 1);
  JOURNAL(&w, "-a");
  world_end(&w);
}

static void the_host_may_stop_a_child_in_its_own_way(void **) {
  world w;
  asked q;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_kids(&w, "a", "P");
  world_up(&w);
  kid *a = kid_of(&w, 'a');
  a->own_way = true;
  ask(&w, &q, PH_SUP_TERMINATE, "a");
  rig_run(&w.r);
  JOURNAL(&w, "~a");
  assert_int_equal(a->released, 0);
  crash(&w, 'a', "normal");
  rig_run(&w.r);
  JOURNAL(&w, "-a");
  assert_int_equal(a->released, 1);
  assert_int_equal(q.calls, 1);
  assert_int_equal(asks(&w, &q, PH_SUP_RESTART, "a"), 0);
  ask(&w, &q, PH_SUP_TERMINATE, "a"); /* its way takes too long */
  rig_run(&w.r);
  w.r.t.now += PH_MS(5000);
  rig_run(&w.r);
  JOURNAL(&w, "+a~a-a");
  world_end(&w);
}

static void a_held_child_stays_ended(void **) {
  world w;
  asked q;
  world_init(&w, PH_ONE_FOR_ALL, 3, 5000);
  world_kids(&w, "ab", "PP");
  world_up(&w);
  ph_sup_child *c = ph_sup_child_of(kid_of(&w, 'a')->p);
  assert_ptr_equal(c, ph_sup_next(w.sup, NULL));
  assert_null(ph_sup_child_of(w.parent.p));
  ph_sup_hold(c);
  crash(&w, 'a', "boom");
  rig_run(&w.r);
  JOURNAL(&w, "-a");
  assert_int_equal(asks(&w, &q, PH_SUP_RESTART, "a"), 0);
  crash(&w, 'a', "boom"); /* held once */
  rig_run(&w.r);
  JOURNAL(&w, "+a-a-b+a+b");
  world_end(&w);
}

/* ---- requests -------------------------------------------------------------------------------- */

static void answers_requests_as_otp(void **) {
  world w;
  asked q;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_up(&w);
  assert_int_equal(adds(&w, &q, 'a', PH_RESTART_PERMANENT), 0);
  assert_true(q.a.pid == kid_of(&w, 'a')->p->pid);
  assert_int_equal(adds(&w, &q, 'a', PH_RESTART_PERMANENT), PH_EALREADY);
  assert_true(q.a.pid == kid_of(&w, 'a')->p->pid);
  assert_int_equal(asks(&w, &q, PH_SUP_RESTART, "a"), PH_ERUNNING);
  assert_int_equal(asks(&w, &q, PH_SUP_DELETE, "a"), PH_ERUNNING);
  assert_int_equal(asks(&w, &q, PH_SUP_TERMINATE, "a"), 0);
  assert_int_equal(asks(&w, &q, PH_SUP_TERMINATE, "a"), 0); /* again: nothing to do */
  assert_int_equal(adds(&w, &q, 'a', PH_RESTART_PERMANENT), PH_EPRESENT);
  kid_of(&w, 'a')->refusals = 1;
  assert_int_equal(asks(&w, &q, PH_SUP_RESTART, "a"), PH_ESTARTFAILED);
  assert_string_equal(q.reason, "no");
  assert_int_equal(asks(&w, &q, PH_SUP_RESTART, "a"), 0);
  assert_true(q.a.pid == kid_of(&w, 'a')->p->pid);
  assert_int_equal(asks(&w, &q, PH_SUP_TERMINATE, "a"), 0);
  assert_int_equal(asks(&w, &q, PH_SUP_DELETE, "a"), 0);
  static const ph_sup_op ops[] = {PH_SUP_TERMINATE, PH_SUP_RESTART, PH_SUP_DELETE};
  for (int i = 0; i < 3; i++) assert_int_equal(asks(&w, &q, ops[i], "a"), PH_ENOTFOUND);
  JOURNAL(&w, "+a-a!a+a-a");
  world_end(&w);
}

static void a_temporary_child_leaves_with_its_end(void **) {
  world w;
  asked q;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_up(&w);
  assert_int_equal(adds(&w, &q, 'a', PH_RESTART_TEMPORARY), 0);
  assert_int_equal(asks(&w, &q, PH_SUP_TERMINATE, "a"), 0);
  assert_int_equal(asks(&w, &q, PH_SUP_RESTART, "a"), PH_ENOTFOUND);
  assert_int_equal(kid_of(&w, 'a')->dropped, 1);
  world_end(&w);
}

static void an_added_child_whose_start_fails_is_not_kept(void **) {
  world w;
  asked q;
  world_init(&w, PH_ONE_FOR_ONE, 0, 5000);
  world_up(&w);
  kid_set(&w, 'a', PH_RESTART_PERMANENT, 5000)->refusals = 1;
  assert_int_equal(adds(&w, &q, 'a', PH_RESTART_PERMANENT), PH_ESTARTFAILED);
  assert_string_equal(q.reason, "no");
  assert_int_equal(kid_of(&w, 'a')->dropped, 1);
  assert_int_equal(adds(&w, &q, 'a', PH_RESTART_PERMANENT), 0); /* no restart was counted */
  kid_set(&w, 'b', PH_RESTART_PERMANENT, 5000)->foreign = kid_of(&w, 'a')->p->pid;
  assert_int_equal(adds(&w, &q, 'b', PH_RESTART_PERMANENT), PH_ESTARTFAILED);
  assert_string_equal(q.reason, "already_started"); /* another's child */
  kid_of(&w, 'b')->foreign = w.pid;
  assert_int_equal(adds(&w, &q, 'b', PH_RESTART_PERMANENT), PH_ESTARTFAILED);
  assert_string_equal(q.reason, "bad_start_result"); /* itself */
  world_end(&w);
}

static void one_that_has_ended_before_it_is_known_is_treated_as_ended(void **) {
  world w;
  asked q;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_up(&w);
  kid_set(&w, 'a', PH_RESTART_TRANSIENT, 5000)->gone = true;
  assert_int_equal(adds(&w, &q, 'a', PH_RESTART_TRANSIENT), 0);
  JOURNAL(&w, "+a-a+a");
  assert_int_equal(kid_of(&w, 'a')->released, 1);
  kid_set(&w, 'b', PH_RESTART_TEMPORARY, 5000)->gone = true;
  assert_int_equal(adds(&w, &q, 'b', PH_RESTART_TEMPORARY), 0);
  JOURNAL(&w, "+b-b");
  assert_int_equal(kid_of(&w, 'b')->dropped, 1);
  world_end(&w);
}

static void calls_of_others_are_ignored(void **) {
  world w;
  asked q;
  noted n;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_up(&w);
  CALL_TEXT(w.sys, w.parent.pid, w.pid, "hello", &n, w.r.t.now + PH_MS(10));
  SEND_TEXT(w.sys, w.pid, "hello");
  assert_int_equal(asks(&w, &q, PH_SUP_COUNT, NULL), 0);
  w.r.t.now += PH_MS(10);
  rig_run(&w.r);
  assert_int_equal(n.err, PH_ETIMEOUT);
  assert_null(ph_sup_find(w.sys, w.parent.pid));
  world_end(&w);
}

/* ---- waiting, and ends from outside ---------------------------------------------------------- */

static void while_a_start_is_under_way_all_else_waits(void **) {
  world w;
  asked init, q;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_kids(&w, "abc", "PPP");
  kid *b = kid_of(&w, 'b');
  b->later = true;
  ask(&w, &init, PH_SUP_INIT, NULL);
  ask(&w, &q, PH_SUP_COUNT, NULL);
  rig_run(&w.r);
  crash(&w, 'a', "boom");
  rig_run(&w.r);
  JOURNAL(&w, "+a-a");
  b->later = false;
  ph_sup_started(w.sup, b->token + 1, 0, no(w.sys)); /* some other start's answer */
  rig_run(&w.r);
  JOURNAL(&w, "");
  kid_answer(b, w.sup, b->token);
  ph_sup_started(w.sup, b->token, 0, no(w.sys)); /* a second answer */
  rig_run(&w.r);
  JOURNAL(&w, "+b+c+a");
  assert_int_equal(init.calls, 1);
  assert_int_equal(w.active, 3);
  world_end(&w);
}

static void its_parent_ends_it_and_nobody_else(void **) {
  world w;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_kids(&w, "ab", "PP");
  world_up(&w);
  signal_from(&w, ph_pid_make(PH_SELF, 999), w.pid, "shutdown");
  signal_from(&w, kid_of(&w, 'a')->p->pid, w.pid, "boom");
  rig_run(&w.r);
  assert_true(alive(&w));
  ph_ref ref;
  probe other;
  assert_true(probe_start(&other, w.sys));
  assert_int_equal(ph_monitor(other.p, w.pid, &ref), 0);
  signal_from(&w, 0, w.parent.pid, "tired"); /* it dies: the link tells */
  rig_run(&w.r);
  JOURNAL(&w, "-b-a");
  assert_false(alive(&w));
  CHECK_MSG(&other, 0, PH_C_DOWN, "tired");
  probe_clear(&other);
  world_end(&w);
}

static void killed_it_lets_go_of_everything(void **) {
  world w;
  asked init, q;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_kids(&w, "ab", "PP");
  kid_of(&w, 'b')->later = true;
  ask(&w, &init, PH_SUP_INIT, NULL);
  rig_run(&w.r);
  kid *c = kid_set(&w, 'c', PH_RESTART_PERMANENT, 5000);
  ph_sup_child *child;
  assert_int_equal(ph_sup_child_new(w.sup, &c->spec, &child), 0);
  assert_int_equal(try_ask(&w, &q, PH_SUP_ADD, NULL, child), 0);
  kid *a = kid_of(&w, 'a');
  assert_int_equal(ph_link_procs(a->p, w.pid), 0);
  signal_from(&w, 0, w.pid, "kill");
  rig_run(&w.r);
  JOURNAL(&w, "+a-a"); /* by its link */
  assert_int_equal(init.err, PH_EEXIT);
  assert_string_equal(init.reason, "killed");
  assert_int_equal(q.err, PH_EEXIT);
  assert_int_equal(a->released, 1);
  assert_int_equal(kid_of(&w, 'b')->abandoned, 1);
  for (int i = 0; i < 3; i++) assert_int_equal(w.kids[i].dropped, 1);
  world_end(&w);
}

static void a_system_that_ends_takes_it_along(void **) {
  for (int what = 0; what < 3; what++) {
    world w;
    asked q;
    world_init(&w, PH_ONE_FOR_ALL, 3, 5000);
    world_kids(&w, "abc", "PPP");
    if (what > 0) world_up(&w);
    if (what == 2) {
      kid_of(&w, 'b')->p->trap_exit = 1;
      kid_of(&w, 'b')->stubborn = true;
      ask(&w, &q, PH_SUP_TERMINATE, "b");
      rig_run(&w.r);
    }
    world_end(&w);
  }
}

/* ---- out of memory --------------------------------------------------------------------------- */

/* a waiter that has been armed is answered, once */
typedef struct scene {
  world w;
  bool made, has_init, has_add, has_end;
  asked init, add, end;
} scene;

static ph_sup_child *may_child(world *w, char name, ph_restart restart) {
  kid *k = kid_set(w, name, restart, 100);
  ph_sup_child *c = NULL;
  int rc = ph_sup_child_new(w->sup, &k->spec, &c);
  if (rc) assert_int_equal(rc, PH_ENOMEM);
  if (rc) k->w = NULL;
  return rc ? NULL : c;
}

static void may_add(world *w, char name, ph_restart restart) {
  ph_sup_child *c = may_child(w, name, restart);
  if (c && ph_sup_add(w->sup, c)) ph_sup_child_free(c);
}

static void may_run(world *w) {
  for (int i = 0; i < 60; i++) ph_sys_run(w->sys, PH_NEVER);
}

static void may_crash(world *w, char name, const char *reason) {
  kid *k = kid_of(w, name);
  ph_bytes *b = k->p ? ph_reason_str(w->sys, reason, strlen(reason)) : NULL;
  if (b) (void)ph_signal(w->sys, 0, k->p->pid, b, true);
  ph_bytes_unref(w->sys->env, b);
}

static void play(scene *x) {
  world *w = &x->w;
  ph_sup_config cfg = {PH_REST_FOR_ONE, 40, PH_MS(1000)};
  ph_sup_host host = {w, host_start, host_abandon, host_stop, host_release, host_drop, host_look};
  if (!probe_start(&w->parent, w->sys)) return;
  if (ph_sup_new(w->sys, &cfg, &host, w->parent.pid, &w->sup)) return;
  x->made = true;
  w->pid = ph_sup_proc(w->sup)->pid;
  (void)ph_link_procs(ph_sup_proc(w->sup), w->parent.pid);
  may_add(w, 'a', PH_RESTART_PERMANENT);
  may_add(w, 'b', PH_RESTART_TRANSIENT);
  x->has_init = try_ask(w, &x->init, PH_SUP_INIT, NULL, NULL) == 0;
  may_run(w);
  if (!alive(w)) return;
  ph_sup_child *c = may_child(w, 'c', PH_RESTART_PERMANENT);
  if (c) {
    x->has_add = try_ask(w, &x->add, PH_SUP_ADD, NULL, c) == 0;
    if (!x->has_add) ph_sup_child_free(c);
  }
  may_run(w);
  for (int i = 0; i < 12 && alive(w); i++) { /* past the first ring of times */
    may_crash(w, 'b', "boom");
    may_run(w);
  }
  kid *b = kid_of(w, 'b');
  if (b->p) b->p->trap_exit = 1;
  if (alive(w)) x->has_end = try_ask(w, &x->end, PH_SUP_TERMINATE, "b", NULL) == 0;
  may_run(w);
  w->r.t.now += PH_MS(100);
  may_run(w);
}

static void scene_check(scene *x) {
  world *w = &x->w;
  if (x->made && alive(w)) signal_from(w, 0, w->pid, "kill");
  rig_run(&w->r);
  if (x->has_init) assert_int_equal(x->init.calls, 1);
  if (x->has_add) assert_int_equal(x->add.calls, 1);
  if (x->has_end) assert_int_equal(x->end.calls, 1);
  for (int i = 0; i < 3; i++) {
    if (w->kids[i].w) assert_int_equal(w->kids[i].dropped, 1);
    if (w->kids[i].p) signal_from(w, 0, w->kids[i].p->pid, "kill");
  }
  rig_run(&w->r);
}

static void any_allocation_may_fail(void **) {
  for (int rest = 0; rest < 2; rest++) {
    for (long n = 1;; n++) {
      static scene x;
      memset(&x, 0, sizeof x);
      rig_init(&x.w.r, 1);
      x.w.sys = &x.w.r.node[0].sys;
      x.w.r.t.fail_rest = rest;
      te_fail_in(&x.w.r.t, n);
      play(&x);
      bool tripped = te_tripped(&x.w.r.t);
      te_fail_in(&x.w.r.t, 0);
      x.w.r.t.fail_rest = false;
      scene_check(&x);
      probe_clear(&x.w.parent);
      rig_end(&x.w.r);
      if (!tripped) break;
      assert_true(n < 1000);
    }
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(shutdown_times_are_kept),
      cmocka_unit_test(the_host_may_stop_a_child_in_its_own_way),
      cmocka_unit_test(a_held_child_stays_ended),
      cmocka_unit_test(answers_requests_as_otp),
      cmocka_unit_test(a_temporary_child_leaves_with_its_end),
      cmocka_unit_test(an_added_child_whose_start_fails_is_not_kept),
      cmocka_unit_test(one_that_has_ended_before_it_is_known_is_treated_as_ended),
      cmocka_unit_test(calls_of_others_are_ignored),
      cmocka_unit_test(while_a_start_is_under_way_all_else_waits),
      cmocka_unit_test(its_parent_ends_it_and_nobody_else),
      cmocka_unit_test(killed_it_lets_go_of_everything),
      cmocka_unit_test(a_system_that_ends_takes_it_along),
      cmocka_unit_test(any_allocation_may_fail),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
