/* skip: valgrind (takes minutes there; ASan runs it) */
/* Plays the histories of pairs.h: a move with every pair of events at every pair of points.
 * doc/dev/testing.md has the variables that choose the histories.
 *
 * Each event comes with a cast, which the child counts. Every history must keep these rules:
 *  - A child that has finished or was stopped does not run again, and no other child disappears.
 *  - Where a state is kept, it counts each cast once, unless a plain child has exited or was
 *    restarted. A saved value stays.
 *  - A child that saves never has two processes, apart from those of a hot move that has begun
 *    before the first save.
 *  - No instance takes over beside one that saves, unless that one has begun to save after its
 *    handover, with a row that it holds in a database.
 *  - No instance is killed before its `shutdown` has passed, unless it lacks the child's state or
 *    its node must go.
 *  - A restart of a running child is accepted within 5 s, and it then runs with the new spec.
 *  - The child comes to rest on a node that is not drained. A drain that has kept it is
 *    repeated. */
#include <signal.h>
#include <unistd.h>

#include "pairs.h"

enum { USUAL_SAMPLE = 5, MOST_FAILURES = 30 };
enum { HOT_TEMPORARY = 34 }; /* a configuration */

static const char *const STORAGE_NAMES[] = {"plain", "durable", "plain in a database",
                                            "durable in a database"};

static char current[200]; /* the history that is being played, as HISTORY names it */
static int played, failures;

static uint64_t variable(const char *name, uint64_t otherwise) {
  const char *text = getenv(name);
  return text && *text ? strtoull(text, NULL, 10) : otherwise;
}

static uint64_t seed(void) {
  return variable("PHUB_SPEC_SEED", PH_RELEASE);
}

static void name_aborted_history(int) {
  (void)!write(STDERR_FILENO, current, strlen(current));
  (void)!write(STDERR_FILENO, "\n", 1);
}

static void name_history(const pairs_plan *plan) {
  int n = snprintf(current, sizeof current, "HISTORY='%d", plan->config);
  for (int i = 0; i < plan->count; i++)
    n += snprintf(current + n, sizeof current - (size_t)n, " %s %d",
                  pairs_events[plan->steps[i].event].name, plan->steps[i].point);
  snprintf(current + n, sizeof current - (size_t)n, "'");
}

static pairs_result play(const pairs_plan *plan) {
  name_history(plan);
  pairs_result result = pairs_play(plan);
  played += result.is_played;
  if (!result.failure[0]) return result;
  pairs_config config = pairs_config_at(plan->config);
  print_error("%s (%s%s, %s, %s): %s\n", current, config.is_hot ? "hot" : "cold",
              config.has_handover ? " with handover" : "", STORAGE_NAMES[config.storage],
              pairs_restart_names[config.restart], result.failure);
  if (++failures == MOST_FAILURES) fail_msg("too many histories fail");
  return result;
}

static int event_named(const char *name) {
  for (int i = 0; i < pairs_event_count; i++)
    if (strcmp(pairs_events[i].name, name) == 0) return i;
  fail_msg("there is no event '%s'", name);
  return 0;
}

/* True unless WITH names an event that the pair lacks. */
static bool is_wanted_pair(const pairs_plan *plan) {
  if (!getenv("WITH")) return true;
  int required = event_named(getenv("WITH"));
  return plan->steps[0].event == required || plan->steps[1].event == required;
}

/* Plays the plan, and all that extend it to two events. */
static void play_extensions(pairs_plan plan) {
  if (plan.count == 2 && !is_wanted_pair(&plan)) return;
  pairs_result result = play(&plan);
  if (!result.is_played || result.failure[0] || plan.count == 2) return;
  pairs_step *step = &plan.steps[plan.count++];
  for (step->point = 0; step->point <= result.points; step->point++)
    for (step->event = 0; step->event < pairs_event_count; step->event++) play_extensions(plan);
}

/* Adds one event at a time, so that each point is drawn from those that the history has.
 * The history ends early if the event that WITH requires has nothing to act on. */
static void play_sample(int config, int points, int events, te *random) {
  const char *required = getenv("WITH");
  int required_at = required ? (int)te_below(random, (uint64_t)events) : -1;
  pairs_plan plan = {.config = config};
  while (plan.count < events) {
    bool is_required = plan.count == required_at;
    pairs_step *step = &plan.steps[plan.count++];
    step->event =
        is_required ? event_named(required) : (int)te_below(random, (uint64_t)pairs_event_count);
    step->point = (int)te_below(random, (uint64_t)points + 1);
    pairs_result result = play(&plan);
    if (result.failure[0] || (is_required && !result.is_played)) return;
    if (result.is_played)
      points = result.points;
    else
      plan.count--;
  }
}

static void replay(const char *history) {
  pairs_plan plan = {0};
  char name[32];
  int length, point;
  assert_int_equal(sscanf(history, "%d%n", &plan.config, &length), 1);
  assert_in_range(plan.config, 0, PAIRS_CONFIGS - 1);
  for (history += length; sscanf(history, "%31s %d%n", name, &point, &length) == 2;
       history += length) {
    assert_true(plan.count < PAIRS_MOST_EVENTS);
    plan.steps[plan.count++] = (pairs_step){event_named(name), point};
  }
  pairs_result result = play(&plan);
  assert_true(result.is_played || result.failure[0]);
}

static void conclude(void) {
  print_message("%d histories\n", played);
  int failed = failures;
  played = 0;
  failures = 0;
  assert_int_equal(failed, 0);
}

static void sampled_histories_keep_the_rules(void **) {
  te random;
  te_init(&random, seed());
  for (int config = 0; config < PAIRS_CONFIGS; config++) {
    int points = play(&(pairs_plan){.config = config}).points;
    for (uint64_t i = 0; i < variable("SAMPLE", USUAL_SAMPLE); i++)
      play_sample(config, points, (int)variable("EVENTS", 2), &random);
  }
  conclude();
}

static void all_pairs_of_one_configuration_keep_the_rules(void **) {
  play_extensions((pairs_plan){.config = (int)(variable("ALL_PAIRS", 0) % PAIRS_CONFIGS)});
  conclude();
}

/* The first event comes at each point, because a change of the code shifts the points. */
static void a_new_spec_waits_for_the_claim_of_a_moved_child(void **) {
  enum { HOT_TRANSIENT_IN_DATABASE = 26 };
  const char *const firsts[] = {"first_save", "slow_finish"};
  int points = play(&(pairs_plan){.config = HOT_TRANSIENT_IN_DATABASE}).points;
  for (size_t i = 0; i < sizeof firsts / sizeof *firsts; i++)
    for (int point = 0; point <= points; point++)
      (void)play(
          &(pairs_plan){.config = HOT_TRANSIENT_IN_DATABASE,
                        .count = 2,
                        .steps = {{event_named(firsts[i]), point}, {event_named("new_spec"), 0}}});
  conclude();
}

static void a_first_save_does_not_outlast_a_hot_move(void **) {
  enum { HOT_WITH_INFINITE_SHUTDOWN = 18 };
  int points = play(&(pairs_plan){.config = HOT_WITH_INFINITE_SHUTDOWN}).points;
  for (int point = 0; point <= points; point++)
    (void)play(&(pairs_plan){.config = HOT_WITH_INFINITE_SHUTDOWN,
                             .count = 1,
                             .steps = {{event_named("first_save"), point}}});
  conclude();
}

static void a_child_that_has_saved_moves_on_cold_before_its_claim(void **) {
  enum { HOT_HANDOVER_IN_DATABASE = 11 };
  pairs_plan plan = {
      .config = HOT_HANDOVER_IN_DATABASE, .count = 1, .steps = {{event_named("first_save"), 0}}};
  int points = play(&plan).points;
  plan.count = 2;
  for (int point = 0; point <= points; point++) {
    plan.steps[1] = (pairs_step){event_named("target_leaves"), point};
    (void)play(&plan);
  }
  conclude();
}

/* Plays the two events at all points, because a change of the code shifts the points. */
static void play_everywhere(int config, const char *first, const char *second) {
  int points = play(&(pairs_plan){.config = config}).points;
  for (int point = 0; point <= points; point++) {
    pairs_plan plan = {.config = config, .count = 1, .steps = {{event_named(first), point}}};
    pairs_result result = play(&plan);
    plan.count = 2;
    for (int later = 0; result.is_played && later <= result.points; later++) {
      plan.steps[1] = (pairs_step){event_named(second), later};
      (void)play(&plan);
    }
  }
}

static void a_first_save_calls_a_hot_move_off(void **) {
  enum { HOT_HANDOVER_PERMANENT = 3 };
  play_everywhere(HOT_HANDOVER_PERMANENT, "first_save", "finish");
  conclude();
}

static void a_child_that_crashes_after_its_first_save_has_ended(void **) {
  play_everywhere(HOT_TEMPORARY, "first_save", "crash");
  conclude();
}

static void a_replaced_instance_claims_no_register(void **) {
  play_everywhere(HOT_TEMPORARY, "held_save", "crash");
  conclude();
}

static void the_given_history_keeps_the_rules(void **) {
  replay(getenv("HISTORY"));
  conclude();
}

int main(void) {
  const struct CMUnitTest sample[] = {
      cmocka_unit_test(sampled_histories_keep_the_rules),
      cmocka_unit_test(a_new_spec_waits_for_the_claim_of_a_moved_child),
      cmocka_unit_test(a_child_that_has_saved_moves_on_cold_before_its_claim),
      cmocka_unit_test(a_first_save_does_not_outlast_a_hot_move),
      cmocka_unit_test(a_first_save_calls_a_hot_move_off),
      cmocka_unit_test(a_child_that_crashes_after_its_first_save_has_ended),
      cmocka_unit_test(a_replaced_instance_claims_no_register)};
  const struct CMUnitTest all[] = {cmocka_unit_test(all_pairs_of_one_configuration_keep_the_rules)};
  const struct CMUnitTest one[] = {cmocka_unit_test(the_given_history_keeps_the_rules)};
  signal(SIGABRT, name_aborted_history);
  if (getenv("HISTORY")) return cmocka_run_group_tests(one, NULL, NULL);
  if (getenv("ALL_PAIRS")) return cmocka_run_group_tests(all, NULL, NULL);
  return cmocka_run_group_tests(sample, NULL, NULL);
}
