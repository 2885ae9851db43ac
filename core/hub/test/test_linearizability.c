/* The linearizability checker accepts correct histories, and rejects each kind of planted fault. */
#include "hubsim.h"
#include "linearizability.h"

enum { NONE = 0, RANDOM_OPS = 7, RANDOM_HISTORIES = 20000 };

/* Operations by their interval. Calls add the state in the reply: the count, and the number of the
 * writer, where the first operation of the history is number 1. */
/* clang-format off */
#define START(from, to)               {LIN_START, false, LIN_OK, from, to, {0, 0}}
#define STOP(from, to)                {LIN_STOP, false, LIN_OK, from, to, {0, 0}}
#define READ(from, to, n, by)         {LIN_READ, false, LIN_OK, from, to, {n, by}}
#define INCREMENT(from, to, n, by)    {LIN_INCREMENT, false, LIN_OK, from, to, {n, by}}
#define FINISH(from, to, n, by)       {LIN_FINISH, false, LIN_OK, from, to, {n, by}}
#define ON_DEMAND(from, to, n, by)    {LIN_INCREMENT, true, LIN_OK, from, to, {n, by}}
#define REFUSED(kind, from, to)       {LIN_##kind, false, LIN_REFUSED, from, to, {0, 0}}
#define UNKNOWN(kind, from, to)       {LIN_##kind, false, LIN_UNKNOWN, from, to, {0, 0}}
#define UNKNOWN_ON_DEMAND(from, to)   {LIN_INCREMENT, true, LIN_UNKNOWN, from, to, {0, 0}}
/* clang-format on */

/* `culprit` is the number of the operation that the checker must name, or NONE. */
#define EXPECT(culprit, ...)                                                                       \
  do {                                                                                             \
    const lin_op ops[] = {__VA_ARGS__};                                                            \
    const lin_op *found = lin_check(ops, sizeof ops / sizeof *ops);                                \
    assert_int_equal(found ? found - ops + 1 : NONE, culprit);                                     \
  } while (0)

static void accepts_a_sequential_life_cycle(void **) {
  assert_null(lin_check(NULL, 0));
  EXPECT(NONE, REFUSED(READ, 1, 2), START(3, 4), REFUSED(START, 5, 6), INCREMENT(7, 8, 0, 0),
         READ(9, 10, 1, 4), STOP(11, 12), REFUSED(STOP, 13, 14), START(15, 16), READ(17, 18, 0, 0));
}

static void accepts_overlapping_operations_in_either_order(void **) {
  EXPECT(NONE, START(1, 2), INCREMENT(3, 6, 1, 3), INCREMENT(4, 5, 0, 0));
  EXPECT(NONE, START(1, 2), INCREMENT(3, 8, 0, 0), READ(4, 5, 0, 0), READ(6, 7, 1, 2));
}

static void rejects_a_lost_write(void **) {
  EXPECT(3, START(1, 2), INCREMENT(3, 4, 0, 0), INCREMENT(5, 6, 0, 0));
}

static void rejects_a_lost_write_that_an_unknown_one_has_replaced(void **) {
  EXPECT(4, START(1, 2), INCREMENT(3, 4, 0, 0), UNKNOWN(INCREMENT, 5, 6), READ(7, 8, 1, 3));
}

static void rejects_two_instances_that_both_acknowledge(void **) {
  EXPECT(3, START(1, 2), INCREMENT(3, 5, 0, 0), INCREMENT(4, 6, 0, 0));
}

static void rejects_a_stale_read(void **) {
  EXPECT(3, START(1, 2), INCREMENT(3, 4, 0, 0), READ(5, 6, 0, 0));
  EXPECT(4, START(1, 2), INCREMENT(3, 8, 0, 0), READ(4, 5, 1, 2), READ(6, 7, 0, 0));
}

static void rejects_a_state_that_nobody_has_written_yet(void **) {
  EXPECT(2, START(1, 2), READ(3, 4, 1, 3), UNKNOWN(INCREMENT, 5, 6));
  EXPECT(2, START(1, 2), READ(3, 4, 1, 99));
  EXPECT(3, START(1, 2), UNKNOWN(READ, 3, 4), READ(5, 6, 1, 2));
}

static void an_unknown_write_takes_effect_late_or_never(void **) {
  EXPECT(NONE, START(1, 2), UNKNOWN(INCREMENT, 3, 4), READ(5, 6, 0, 0));
  EXPECT(NONE, START(1, 2), UNKNOWN(INCREMENT, 3, 4), READ(5, 6, 0, 0), READ(7, 8, 1, 2));
  EXPECT(NONE, START(1, 2), UNKNOWN(INCREMENT, 3, 4), UNKNOWN(INCREMENT, 5, 6), READ(7, 8, 2, 2));
}

static void rejects_an_unknown_write_that_counts_twice_or_is_undone(void **) {
  EXPECT(3, START(1, 2), UNKNOWN(INCREMENT, 3, 4), READ(5, 6, 2, 2));
  EXPECT(4, START(1, 2), UNKNOWN(INCREMENT, 3, 4), READ(5, 6, 1, 2), READ(7, 8, 0, 0));
}

static void rejects_a_child_that_returns_after_its_stop(void **) {
  EXPECT(3, START(1, 2), STOP(3, 4), READ(5, 6, 0, 0));
  EXPECT(5, START(1, 2), INCREMENT(3, 4, 0, 0), STOP(5, 6), START(7, 8), READ(9, 10, 1, 2));
}

static void rejects_a_child_that_vanishes(void **) {
  EXPECT(2, START(1, 2), REFUSED(READ, 3, 4));
  EXPECT(2, START(1, 2), REFUSED(STOP, 3, 4));
  EXPECT(2, START(1, 3), START(2, 4));
  EXPECT(3, UNKNOWN(START, 1, 2), INCREMENT(3, 4, 0, 0), REFUSED(READ, 5, 6));
}

static void an_unknown_start_or_stop_takes_effect_once(void **) {
  EXPECT(NONE, UNKNOWN(START, 1, 2), REFUSED(READ, 3, 4), READ(5, 6, 0, 0));
  EXPECT(3, UNKNOWN(START, 1, 2), STOP(3, 4), READ(5, 6, 0, 0));
  EXPECT(NONE, START(1, 2), UNKNOWN(STOP, 3, 4), READ(5, 6, 0, 0), START(7, 8));
  EXPECT(4, START(1, 2), UNKNOWN(STOP, 3, 4), START(5, 6), START(7, 8));
}

static void a_call_on_demand_starts_only_an_absent_child(void **) {
  EXPECT(NONE, ON_DEMAND(1, 2, 0, 0), ON_DEMAND(3, 4, 1, 1));
  EXPECT(2, ON_DEMAND(1, 2, 0, 0), ON_DEMAND(3, 4, 0, 0));
  EXPECT(3, ON_DEMAND(1, 2, 0, 0), UNKNOWN_ON_DEMAND(3, 4), READ(5, 6, 0, 0));
}

static void a_call_on_demand_starts_again_only_while_it_waits(void **) {
  EXPECT(NONE, ON_DEMAND(1, 6, 0, 0), STOP(2, 3), STOP(4, 5));
  EXPECT(3, ON_DEMAND(1, 2, 0, 0), STOP(3, 4), READ(5, 6, 0, 0));
  EXPECT(NONE, UNKNOWN_ON_DEMAND(1, 6), STOP(2, 3), STOP(4, 5), STOP(7, 8));
  EXPECT(3, UNKNOWN_ON_DEMAND(1, 2), STOP(3, 4), STOP(5, 6));
}

static void a_child_that_has_finished_never_falls_back(void **) {
  EXPECT(NONE, START(1, 2), FINISH(3, 4, 0, 0), READ(5, 6, 1, 2), ON_DEMAND(7, 8, 0, 0));
  EXPECT(4, START(1, 2), INCREMENT(3, 4, 0, 0), FINISH(5, 6, 1, 2), FINISH(7, 8, 1, 2));
  EXPECT(4, START(1, 2), FINISH(3, 4, 0, 0), REFUSED(READ, 5, 6), READ(7, 8, 1, 2));
  EXPECT(4, START(1, 2), FINISH(3, 4, 0, 0), INCREMENT(5, 6, 1, 2), REFUSED(READ, 7, 8));
}

/* ---- Random histories without calls on demand, against a search through all orders */

typedef struct model {
  bool present;
  lin_state state;
} model;

/* Performs operation i, and returns it with the result that the model gives. */
static lin_op perform(model *m, const lin_op *ops, int i) {
  lin_op op = ops[i];
  op.outcome = m->present == (op.kind != LIN_START) ? LIN_OK : LIN_REFUSED;
  op.seen = (lin_state){0, 0};
  if (op.outcome == LIN_REFUSED) return op;
  if (op.kind == LIN_START || op.kind == LIN_STOP) {
    *m = (model){.present = op.kind == LIN_START};
    return op;
  }
  op.seen = m->state;
  if (op.kind != LIN_READ) m->state = (lin_state){m->state.count + 1, (uint32_t)i + 1};
  return op;
}

static bool has_finished(const model *m, const lin_op *ops) {
  return m->state.writer && ops[m->state.writer - 1].kind == LIN_FINISH;
}

static bool has_order(const lin_op *ops, unsigned done, model m) {
  uint32_t first_return = LIN_PENDING;
  for (int i = 0; i < RANDOM_OPS; i++)
    if (!(done >> i & 1) && ops[i].outcome != LIN_UNKNOWN && ops[i].returned < first_return)
      first_return = ops[i].returned;
  if (first_return == LIN_PENDING) return true;
  if (has_finished(&m, ops) && has_order(ops, done, (model){.present = false})) return true;
  for (int i = 0; i < RANDOM_OPS; i++) {
    if (done >> i & 1 || ops[i].invoked > first_return) continue;
    model next = m;
    lin_op result = perform(&next, ops, i);
    bool same = result.outcome == ops[i].outcome && result.seen.count == ops[i].seen.count &&
                result.seen.writer == ops[i].seen.writer;
    if ((same || ops[i].outcome == LIN_UNKNOWN) && has_order(ops, done | 1u << i, next))
      return true;
  }
  return false;
}

/* A correct history, but for a rollback to an earlier state now and then. */
static void draw_history(te *t, lin_op *ops) {
  model past[RANDOM_OPS], m = {.present = false};
  for (uint32_t i = 0; i < RANDOM_OPS; i++) {
    uint32_t at = 8 + 2 * i; /* The last digit keeps all positions distinct. */
    ops[i] = (lin_op){.kind = i ? (lin_kind)te_below(t, LIN_READ + 1) : LIN_START,
                      .invoked = 10 * (at - 1 - (uint32_t)te_below(t, 3)) + i,
                      .returned = 10 * (at + (uint32_t)te_below(t, 3)) + i};
    past[i] = m;
    if (te_below(t, 4) == 0) m = past[te_below(t, i + 1)];
    if (has_finished(&m, ops) && te_below(t, 2)) m = (model){.present = false};
    ops[i] = perform(&m, ops, (int)i);
    if (te_below(t, 4) == 0) ops[i].outcome = LIN_UNKNOWN;
  }
}

static void agrees_with_an_exhaustive_search(void **) {
  int verdicts[2] = {0, 0};
  for (uint64_t seed = 1; seed <= RANDOM_HISTORIES; seed += te_stride()) {
    te t;
    lin_op ops[RANDOM_OPS];
    te_init(&t, seed);
    draw_history(&t, ops);
    bool linearizable = has_order(ops, 0, (model){.present = false});
    if (linearizable != !lin_check(ops, RANDOM_OPS))
      fail_msg("seed %d: the search says %d, and the checker does not", (int)seed, linearizable);
    verdicts[linearizable]++;
  }
  assert_true(20 * verdicts[false] > verdicts[true] && 20 * verdicts[true] > verdicts[false]);
}

/* A search through their subsets would not end. */
static void handles_hundreds_of_unknown_outcomes(void **) {
  enum { UNKNOWNS = 800 };
  static lin_op ops[UNKNOWNS + 2] = {START(1, 2)};
  for (uint32_t i = 1; i <= UNKNOWNS; i++)
    ops[i] = (lin_op){.kind = (lin_kind)(i % 4), .invoked = 2 * i + 1, .returned = 2 * i + 2};
  lin_op *read = &ops[UNKNOWNS + 1];
  *read = (lin_op)READ(3 * UNKNOWNS, 3 * UNKNOWNS + 1, UNKNOWNS / 2, 3);
  assert_null(lin_check(ops, UNKNOWNS + 2));
  read->seen.count++;
  assert_ptr_equal(lin_check(ops, UNKNOWNS + 2), read);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(accepts_a_sequential_life_cycle),
      cmocka_unit_test(accepts_overlapping_operations_in_either_order),
      cmocka_unit_test(rejects_a_lost_write),
      cmocka_unit_test(rejects_a_lost_write_that_an_unknown_one_has_replaced),
      cmocka_unit_test(rejects_two_instances_that_both_acknowledge),
      cmocka_unit_test(rejects_a_stale_read),
      cmocka_unit_test(rejects_a_state_that_nobody_has_written_yet),
      cmocka_unit_test(an_unknown_write_takes_effect_late_or_never),
      cmocka_unit_test(rejects_an_unknown_write_that_counts_twice_or_is_undone),
      cmocka_unit_test(rejects_a_child_that_returns_after_its_stop),
      cmocka_unit_test(rejects_a_child_that_vanishes),
      cmocka_unit_test(an_unknown_start_or_stop_takes_effect_once),
      cmocka_unit_test(a_call_on_demand_starts_only_an_absent_child),
      cmocka_unit_test(a_call_on_demand_starts_again_only_while_it_waits),
      cmocka_unit_test(a_child_that_has_finished_never_falls_back),
      cmocka_unit_test(agrees_with_an_exhaustive_search),
      cmocka_unit_test(handles_hundreds_of_unknown_outcomes),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
