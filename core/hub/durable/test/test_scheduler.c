/* The scheduler alone, with jobs that only take their resources. */
#include "scenario.h"

enum { MANY = 1000 };

static ph_job jobs[MANY];
static ph_job *last;
static size_t steps;

static ph_hub *hub_of(void **state) {
  return ((sc *)*state)->w->n[0].hub;
}

static void pass(void **state, uint64_t ms) {
  hs_ms(((sc *)*state)->w, ms);
}

static int set_up(void **state) {
  *state = sc_new(1, SC_DEFAULT, SC_ALWAYS);
  memset(jobs, 0, sizeof jobs);
  for (int i = 0; i < MANY; i++) ph_list_init(&jobs[i].list);
  steps = 0;
  return 0;
}

static int tear_down(void **state) {
  for (int i = 0; i < MANY; i++) {
    ph_list_remove(&jobs[i].list);
    ph__job_release(hub_of(state), &jobs[i]);
    ph__job_demote(hub_of(state), &jobs[i]);
  }
  sc_free(*state);
  return 0;
}

static void take_slot(ph_hub *h, ph_job *job) {
  ph__job_begin(h, job);
  last = job;
  steps++;
}

static void take_budget(ph_hub *h, ph_job *job) {
  take_slot(h, job);
  ph__job_hold(h, job, ph__budget_bytes(h));
}

static void repairs_go_before_moves_without_starving_them(void **state) {
  ph_hub *h = hub_of(state);
  for (int i = 0; i < MANY; i++)
    ph__job_submit(h, &jobs[i], i < MANY / 2 ? PH_JOB_MOVE : PH_JOB_REPAIR, PH_NEEDS_SLOT,
                   take_budget);
  int moves = 0;
  for (size_t i = 1; i <= 100; i++) {
    pass(state, 5);
    assert_int_equal(steps, i);
    moves += last < jobs + MANY / 2;
    ph__job_release(h, last);
  }
  assert_in_range(moves, 5, 25);
}

static void a_promoted_job_overtakes_a_full_budget(void **state) {
  ph_hub *h = hub_of(state);
  for (int i = 0; i < MANY; i++)
    ph__job_submit(h, &jobs[i], PH_JOB_REPAIR, PH_NEEDS_SLOT, take_budget);
  pass(state, 5);
  ph_job *sought = &jobs[MANY - 1];
  assert_true(ph__job_promote(h, sought, PH_JOB_SOUGHT));
  ph__job_submit(h, sought, PH_JOB_REPAIR, PH_NEEDS_SLOT, take_budget);
  pass(state, 5);
  assert_int_equal(steps, 2);
  assert_ptr_equal(last, sought);
}

static void only_a_few_jobs_are_exempt(void **state) {
  for (int i = 0; i < MANY; i++) {
    assert_true(ph__job_promote(hub_of(state), &jobs[i], PH_JOB_AWAITED));
    assert_int_equal(jobs[i].promotion, i < 64 ? PH_JOB_AWAITED : PH_JOB_SOUGHT);
  }
}

static void the_slots_of_stalled_jobs_expire(void **state) {
  ph_hub *h = hub_of(state);
  for (int i = 0; i < MANY; i++)
    ph__job_submit(h, &jobs[i], PH_JOB_REPAIR, PH_NEEDS_SLOT, take_slot);
  pass(state, 9000);
  assert_int_equal(steps, 256);
  pass(state, 2000);
  assert_int_equal(steps, 512);
  ph__job_release(h, &jobs[0]); /* frees nothing a second time */
  pass(state, 5);
  assert_int_equal(steps, 512);
}

static void a_pause_holds_only_new_work_back(void **state) {
  ph_hub *h = hub_of(state);
  ph__scheduler_pause(h, PH_JOB_REPAIR, ph_due(h->env, 200));
  ph__job_submit(h, &jobs[0], PH_JOB_REPAIR, PH_NEEDS_SLOT, take_slot);
  ph__job_submit(h, &jobs[1], PH_JOB_REPAIR, PH_NEEDS_BYTES, take_slot);
  pass(state, 190);
  assert_int_equal(steps, 1);
  pass(state, 20);
  assert_ptr_equal(last, &jobs[0]);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(repairs_go_before_moves_without_starving_them),
      TEST(a_promoted_job_overtakes_a_full_budget),
      TEST(only_a_few_jobs_are_exempt),
      TEST(the_slots_of_stalled_jobs_expire),
      TEST(a_pause_holds_only_new_work_back),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
