/* Supervisors: what is started, in which order, and what is started again. */
#include "supworld.h"

/* ---- order ----------------------------------------------------------------------------------- */

static void starts_in_order_and_stops_in_reverse(void **) {
  world w;
  asked q;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_kids(&w, "abc", "PTt");
  JOURNAL(&w, ""); /* nothing before it is asked */
  assert_int_equal(asks(&w, &q, PH_SUP_INIT, NULL), 0);
  JOURNAL(&w, "+a+b+c");
  ph_msg *m = ph_msg_bytes(w.sys, PH_C_STOP, NULL, 0);
  m->reason = reason_text(w.sys, "enough");
  ph_ref ref;
  w.parent.p->trap_exit = 1;
  assert_int_equal(ph_monitor(w.parent.p, w.pid, &ref), 0);
  assert_int_equal(ph_send(w.sys, w.pid, m, false), 0);
  rig_run(&w.r);
  JOURNAL(&w, "-c-b-a");
  assert_false(alive(&w));
  assert_int_equal(w.parent.count, 2);
  CHECK_MSG(&w.parent, 0, PH_C_EXIT, "enough");
  CHECK_MSG(&w.parent, 1, PH_C_DOWN, "enough");
  for (int i = 0; i < 3; i++) {
    assert_int_equal(w.kids[i].released, 1);
    assert_int_equal(w.kids[i].dropped, 1);
  }
  world_end(&w);
}

static void a_first_start_that_fails_takes_the_others_back(void **) {
  world w;
  asked q;
  world_init(&w, PH_ONE_FOR_ALL, 3, 5000);
  world_kids(&w, "abcd", "PttP");
  kid_of(&w, 'c')->refusals = 1;
  assert_int_equal(asks(&w, &q, PH_SUP_INIT, NULL), PH_ESTARTFAILED);
  assert_string_equal(q.id, "c");
  assert_string_equal(q.reason, "no");
  JOURNAL(&w, "+a+b!c-b-a");
  assert_false(alive(&w));
  assert_int_equal(w.parent.ended, 0); /* linked, and spared all the same */
  world_end(&w);
}

/* ---- restarts -------------------------------------------------------------------------------- */

typedef struct restart_case {
  ph_sup_strategy strategy;
  const char *types; /* of a, b, c */
  char dies;
  const char *reason, *journal;
} restart_case;

static const restart_case restart_table[] = {
    {PH_ONE_FOR_ONE, "PPP", 'b', "boom", "-b+b"},
    {PH_ONE_FOR_ONE, "PPP", 'b', "normal", "-b+b"},
    {PH_ONE_FOR_ONE, "PPP", 'b', "shutdown", "-b+b"},
    {PH_ONE_FOR_ONE, "PTP", 'b', "boom", "-b+b"},
    {PH_ONE_FOR_ONE, "PTP", 'b', "kill", "-b+b"},
    {PH_ONE_FOR_ONE, "PTP", 'b', "normal", "-b"},
    {PH_ONE_FOR_ONE, "PTP", 'b', "shutdown", "-b"},
    {PH_ONE_FOR_ONE, "PtP", 'b', "boom", "-b"},
    {PH_ONE_FOR_ALL, "PPP", 'b', "boom", "-b-c-a+a+b+c"},
    {PH_ONE_FOR_ALL, "PPP", 'a', "boom", "-a-c-b+a+b+c"},
    {PH_ONE_FOR_ALL, "PTP", 'b', "normal", "-b"},
    {PH_ONE_FOR_ALL, "tPt", 'b', "boom", "-b-c-a+b"},
    {PH_ONE_FOR_ALL, "TPT", 'b', "boom", "-b-c-a+a+b+c"},
    {PH_ONE_FOR_ALL, "PtP", 'b', "boom", "-b"},
    {PH_REST_FOR_ONE, "PPP", 'a', "boom", "-a-c-b+a+b+c"},
    {PH_REST_FOR_ONE, "PPP", 'b', "boom", "-b-c+b+c"},
    {PH_REST_FOR_ONE, "PPP", 'c', "boom", "-c+c"},
    {PH_REST_FOR_ONE, "PPt", 'b', "boom", "-b-c+b"},
    {PH_REST_FOR_ONE, "PtP", 'b', "boom", "-b"},
    {PH_REST_FOR_ONE, "PTP", 'b', "shutdown", "-b"},
};

static void restarts_by_strategy_and_type(void **) {
  for (size_t i = 0; i < sizeof restart_table / sizeof *restart_table; i++) {
    const restart_case *c = &restart_table[i];
    world w;
    asked q;
    world_init(&w, c->strategy, 3, 5000);
    world_kids(&w, "abc", c->types);
    world_up(&w);
    crash(&w, c->dies, c->reason);
    rig_run(&w.r);
    JOURNAL(&w, c->journal);
    assert_int_equal(asks(&w, &q, PH_SUP_COUNT, NULL), 0);
    int temporary = 0; /* ended ones are no children any more */
    for (int k = 0; k < 3; k++) temporary += w.kids[k].dropped;
    assert_int_equal(w.specs, 3 - temporary);
    for (int k = 0; k < 3; k++) assert_int_equal(w.kids[k].dropped && c->types[k] != 't', 0);
    world_end(&w);
  }
}

static void ends_shutdown_shaped_are_clean(void **) {
  world w;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  static const struct {
    const char *bytes;
    size_t n;
    bool clean;
  } table[] = {{"\x92\xa8shutdown\x01", 11, true},
               {"\x91\xa8shutdown", 10, false},
               {"\x93\xa8shutdown\x01\x01", 12, false},
               {"\x92\xa5other\x01", 8, false},
               {"\xa6normal", 7, true},
               {"\xa6killed", 7, false}};
  for (size_t i = 0; i < sizeof table / sizeof *table; i++) {
    ph_bytes *b = ph_bytes_new(w.sys->env, table[i].bytes, table[i].n);
    assert_int_equal(ph_reason_clean(b), table[i].clean);
    ph_bytes_unref(w.sys->env, b);
  }
  world_end(&w);
}

static void two_ends_at_once_are_one_restart_of_all(void **) {
  world w;
  world_init(&w, PH_ONE_FOR_ALL, 1, 5000);
  world_kids(&w, "abc", "PPP");
  world_up(&w);
  crash(&w, 'a', "boom");
  crash(&w, 'c', "boom");
  rig_run(&w.r);
  JOURNAL(&w, "-a-c-b+a+b+c");
  assert_true(alive(&w)); /* a second restart would have been one too many */
  world_end(&w);
}

static void too_many_restarts_end_it(void **) {
  world w;
  world_init(&w, PH_ONE_FOR_ONE, 2, 1000);
  world_kids(&w, "abc", "PPP");
  world_up(&w);
  w.parent.p->trap_exit = 1;
  for (int i = 0; i < 5; i++) { /* two in any second are allowed */
    crash(&w, 'b', "boom");
    rig_run(&w.r);
    w.r.t.now += PH_MS(501);
  }
  JOURNAL(&w, "-b+b-b+b-b+b-b+b-b+b");
  w.r.t.now += PH_MS(1001);
  for (int i = 0; i < 2; i++) {
    crash(&w, 'b', "boom");
    rig_run(&w.r);
  }
  JOURNAL(&w, "-b+b-b+b");
  assert_true(alive(&w));
  crash(&w, 'b', "boom");
  rig_run(&w.r);
  JOURNAL(&w, "-b-c-a");
  assert_false(alive(&w));
  CHECK_MSG(&w.parent, 0, PH_C_EXIT, "shutdown");
  world_end(&w);
}

static void no_restart_at_all_with_a_limit_of_zero(void **) {
  world w;
  world_init(&w, PH_ONE_FOR_ONE, 0, 5000);
  world_kids(&w, "ab", "TP");
  world_up(&w);
  crash(&w, 'a', "normal");
  rig_run(&w.r);
  assert_true(alive(&w));
  crash(&w, 'b', "boom");
  rig_run(&w.r);
  JOURNAL(&w, "-a-b");
  assert_false(alive(&w));
  world_end(&w);
}

static void many_restarts_are_all_counted(void **) {
  world w;
  world_init(&w, PH_ONE_FOR_ONE, 100, 1000);
  world_kids(&w, "a", "P");
  world_up(&w);
  for (int i = 0; i < 300; i++) { /* the ring goes round, and grows on the way */
    crash(&w, 'a', "boom");
    rig_run(&w.r);
    w.journal[0] = '\0';
    w.r.t.now += PH_MS(11);
    assert_true(alive(&w));
  }
  for (int i = 0; i < 100; i++) {
    w.r.t.now += PH_MS(1);
    if (kid_of(&w, 'a')->p) crash(&w, 'a', "boom");
    rig_run(&w.r);
    w.journal[0] = '\0';
  }
  assert_false(alive(&w));
  world_end(&w);
}

/* ---- restarts that fail ---------------------------------------------------------------------- */

static void a_failed_restart_is_tried_again_and_counted(void **) {
  world w;
  world_init(&w, PH_ONE_FOR_ONE, 3, 5000);
  world_kids(&w, "ab", "PP");
  world_up(&w);
  kid_of(&w, 'a')->refusals = 2;
  crash(&w, 'a', "boom");
  rig_run(&w.r);
  JOURNAL(&w, "-a!a!a+a");
  kid_of(&w, 'a')->refusals = 1;
  crash(&w, 'a', "boom");
  rig_run(&w.r);
  JOURNAL(&w, "-a-b"); /* the fourth */
  assert_false(alive(&w));
  world_end(&w);
}

static void what_waits_comes_before_the_next_try(void **) {
  world w;
  asked look, restart, delete_, add, end;
  world_init(&w, PH_ONE_FOR_ONE, 9, 5000);
  world_kids(&w, "ab", "PP");
  world_up(&w);
  kid *a = kid_of(&w, 'a');
  a->later = true;
  crash(&w, 'a', "boom");
  rig_run(&w.r); /* its start is under way */
  ask(&w, &look, PH_SUP_WHICH, NULL);
  ask(&w, &restart, PH_SUP_RESTART, "a");
  ask(&w, &delete_, PH_SUP_DELETE, "a");
  ph_sup_child *c;
  assert_int_equal(ph_sup_child_new(w.sup, &a->spec, &c), 0);
  assert_int_equal(try_ask(&w, &add, PH_SUP_ADD, NULL, c), 0);
  ask(&w, &end, PH_SUP_TERMINATE, "a");
  rig_run(&w.r);
  assert_int_equal(look.calls, 0); /* as OTP, it does one thing at a time */
  a->later = false;
  a->refusals = 1;
  kid_answer(a, w.sup, a->token);
  rig_run(&w.r);
  assert_int_equal(look.calls, 1);
  assert_non_null(w.restarting);
  assert_int_equal(restart.err, PH_ERESTARTING);
  assert_int_equal(delete_.err, PH_ERESTARTING);
  assert_int_equal(add.err, PH_EPRESENT);
  assert_true(add.a.pid == 0);
  assert_int_equal(end.err, 0);
  JOURNAL(&w, "-a!a"); /* ended for good: no further try */
  assert_int_equal(asks(&w, &restart, PH_SUP_RESTART, "a"), 0);
  JOURNAL(&w, "+a");
  world_end(&w);
}

static void a_failed_restart_of_several_goes_on_where_it_failed(void **) {
  world w;
  world_init(&w, PH_REST_FOR_ONE, 3, 5000);
  world_kids(&w, "abcd", "PPPP");
  world_up(&w);
  kid_of(&w, 'c')->refusals = 1;
  crash(&w, 'b', "boom");
  rig_run(&w.r);
  JOURNAL(&w, "-b-d-c+b!c+c+d");
  world_end(&w);
  world_init(&w, PH_ONE_FOR_ALL, 3, 5000);
  world_kids(&w, "abcd", "PPPP");
  world_up(&w);
  kid_of(&w, 'c')->refusals = 1;
  crash(&w, 'b', "boom");
  rig_run(&w.r);
  JOURNAL(&w, "-b-d-c-a+a+b!c-b-a+a+b+c+d");
  world_end(&w);
}

static void those_that_had_ended_run_again_with_the_others(void **) {
  world w;
  asked q;
  world_init(&w, PH_ONE_FOR_ALL, 3, 5000);
  world_kids(&w, "abc", "TPP");
  world_up(&w);
  crash(&w, 'a', "normal");
  assert_int_equal(asks(&w, &q, PH_SUP_TERMINATE, "c"), 0);
  JOURNAL(&w, "-a-c");
  crash(&w, 'b', "boom");
  rig_run(&w.r);
  JOURNAL(&w, "-b+a+b+c");
  world_end(&w);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(starts_in_order_and_stops_in_reverse),
      cmocka_unit_test(a_first_start_that_fails_takes_the_others_back),
      cmocka_unit_test(restarts_by_strategy_and_type),
      cmocka_unit_test(ends_shutdown_shaped_are_clean),
      cmocka_unit_test(two_ends_at_once_are_one_restart_of_all),
      cmocka_unit_test(too_many_restarts_end_it),
      cmocka_unit_test(no_restart_at_all_with_a_limit_of_zero),
      cmocka_unit_test(many_restarts_are_all_counted),
      cmocka_unit_test(a_failed_restart_is_tried_again_and_counted),
      cmocka_unit_test(what_waits_comes_before_the_next_try),
      cmocka_unit_test(a_failed_restart_of_several_goes_on_where_it_failed),
      cmocka_unit_test(those_that_had_ended_run_again_with_the_others),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
