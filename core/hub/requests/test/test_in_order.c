/* Requests of one node for one id are executed in order, although large operations take turns. */
#include "hub/test/hubsim.h"

enum { MANY = 1000, LAST = MANY - 1 };

static void finish(hs *s, hs_op *o, int failed) {
  hs_op_wait(s, o, 10000);
  assert_int_equal(o->failed, failed);
  hs_op_end(o);
}

static void a_start_follows_the_last_stop_of_a_batch(void **) {
  for (int nodes = 1; nodes <= 3; nodes += 2) {
    hs *s = hs_world(1, nodes);
    hs_op stop, start;
    hs_start_all(s, 0, 0, MANY, "ok");
    assert_int_equal(hs_stop(s, 0, &stop, 0, MANY), 0);
    assert_int_equal(hs_start(s, 0, &start, LAST, 1, "ok", "permanent"), 0);
    finish(s, &stop, 0);
    finish(s, &start, 0);
    hs_rest(s, 1);
    assert_int_equal(s->starts[LAST], 2);
    hs_free(s);
  }
}

static void a_stop_follows_the_last_start_of_a_batch_after_a_stop(void **) {
  hs *s = hs_world(2, 3);
  hs_op first, start, second;
  hs_start_all(s, 0, LAST, 1, "ok");
  assert_int_equal(hs_stop(s, 0, &first, LAST, 1), 0);
  assert_int_equal(hs_start(s, 0, &start, 0, MANY, "ok", "permanent"), 0);
  assert_int_equal(hs_stop(s, 0, &second, LAST, 1), 0);
  finish(s, &first, 0);
  finish(s, &second, 0);
  hs_op_wait(s, &start, 10000);
  hs_op_end(&start);
  hs_rest(s, MANY - 1);
  assert_int_equal(s->runs[LAST], 0);
  hs_free(s);
}

static void the_first_of_two_starts_wins(void **) {
  hs *s = hs_world(3, 3);
  hs_op batch, single;
  assert_int_equal(hs_start(s, 0, &batch, 0, MANY, "ok", "permanent"), 0);
  assert_int_equal(hs_start(s, 0, &single, LAST, 1, "ok", "permanent"), 0);
  finish(s, &batch, 0);
  finish(s, &single, 1);
  hs_free(s);
}

static void a_stop_of_another_id_excuses_no_existing_child(void **) {
  hs *s = hs_world(4, 1);
  hs_op stop, start;
  hs_start_all(s, 0, 0, 2, "ok");
  assert_int_equal(hs_stop(s, 0, &stop, 0, 1), 0);
  assert_int_equal(hs_start(s, 0, &start, 0, 2, "ok", "permanent"), PH_EALREADY);
  hs_op_end(&start);
  finish(s, &stop, 0);
  hs_rest(s, 1);
  hs_free(s);
}

static const hs_kid *only_kid(hs *s) {
  assert_int_equal(s->running, 1);
  int i = 0;
  while (ph_list_empty(&s->n[i].kids)) i++;
  return PH_FIRST(hs_kid, &s->n[i].kids, list);
}

static void count(void *, hs_kid *k, ph_msg *m) {
  k->heard += hs_number_of(m);
}

static void a_message_after_a_stop_goes_to_the_next_child(void **) {
  hs *s = hs_world(5, 3);
  s->hooks.message = count;
  for (int node = 0; node < 3; node++) {
    hs_op stop, start;
    hs_start_all(s, node, 0, 1, "ok");
    hs_cast(s, node, 0, 1);
    assert_int_equal(hs_stop(s, node, &stop, 0, 1), 0);
    assert_int_equal(hs_start(s, node, &start, 0, 1, "ok", "permanent"), 0);
    hs_cast(s, node, 0, 2);
    finish(s, &stop, 0);
    finish(s, &start, 0);
    hs_rest(s, 1);
    hs_ms(s, 100);
    assert_int_equal(only_kid(s)->heard, 2);
    hs_stop_all(s, node, 0, 1);
    hs_rest(s, 0);
  }
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_start_follows_the_last_stop_of_a_batch),
      cmocka_unit_test(a_stop_follows_the_last_start_of_a_batch_after_a_stop),
      cmocka_unit_test(a_message_after_a_stop_goes_to_the_next_child),
      cmocka_unit_test(the_first_of_two_starts_wins),
      cmocka_unit_test(a_stop_of_another_id_excuses_no_existing_child),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
