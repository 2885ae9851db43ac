/* Which targets of a node's join list have answered: whole runtimes in simulated time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/test/testenv.h"
#include "world.h"

enum { A, B, C, NODES, POLL_MS = 250, LONG_MS = 30000 };

static const char *const names[NODES] = {"a@sim", "b@sim", "c@sim"};
static te memory;
static ph_world *world;
static ph_rt *rts[NODES];
static int probes; /* connects of A that have been answered */

static void step(void *rt) {
  ph_rt_step(*(ph_rt **)rt, 0);
}

static void count_probe(void *, uint64_t, int, const char *, size_t) {
  probes++;
}

static void start_node(int i, const char *cookie) {
  ph_cluster_config config = {.name = names[i],
                              .listen = "127.0.0.1:0",
                              .cookie = cookie,
                              .cookie_len = strlen(cookie),
                              .heartbeat_interval = 1000,
                              .heartbeat_timeout = 5000,
                              .stall_timeout = 60000,
                              .max_message = 1024 * 1024};
  assert_int_equal(ph_rt_start(rts[i], &config), 0);
}

static void boot(int i, const char *cookie) {
  ph_sys_host sys_host = {0};
  ph_hub_host hub_host = {0};
  assert_int_equal(ph_world_begin(world, i, &memory.env, step, &rts[i]), 0);
  assert_int_equal(ph_world_rt(world, i, &sys_host, &hub_host, &rts[i]), 0);
  start_node(i, cookie);
}

static void crash(int i) {
  ph_world_crash(world, i);
  ph_rt_free(rts[i]);
  rts[i] = NULL;
}

static void join(int i, const char *target) {
  assert_int_equal(ph_rt_join(rts[i], target), 0);
}

static void pass(uint64_t ms) {
  ph_world_run(world, ph_world_now(world) + PH_MS(ms));
}

static bool has_joined_all(void) {
  return ph_node_all_joined(ph_rt_node(rts[A]));
}

static bool poll_for(uint64_t ms) {
  for (uint64_t t = 0; t < ms && !has_joined_all(); t += POLL_MS) pass(POLL_MS);
  return has_joined_all();
}

static bool joins(int other) {
  const ph_nodeent *e = ph_sys_node_named(ph_rt_sys(rts[A]), names[other], strlen(names[other]));
  assert_non_null(e);
  return ph_node_joins(ph_rt_node(rts[A]), e);
}

static void add_dns_name(const char *name, const int *hosts, int n) {
  assert_int_equal(ph_memnet_name(ph_world_net(world), name, hosts, n), 0);
}

static int setup(void **) {
  te_init(&memory, 1);
  world = ph_world_new(&memory.env, 1);
  for (int i = 0; i < NODES; i++) assert_int_equal(ph_world_host(world), i);
  boot(A, "secret");
  ph_rt_node(rts[A])->on_connected = count_probe;
  probes = 0;
  return 0;
}

static int teardown(void **) {
  for (int i = 0; i < NODES; i++)
    if (rts[i]) crash(i);
  ph_world_free(world);
  TE_END(&memory);
  return 0;
}

static void a_node_without_a_list_has_joined_all(void **) {
  boot(B, "secret");
  join(B, names[A]);
  pass(LONG_MS);
  assert_true(has_joined_all());
  assert_false(joins(B));
}

static void the_node_itself_counts_as_answered(void **) {
  add_dns_name("self", (int[]){A}, 1);
  join(A, names[A]);
  assert_true(has_joined_all());
  join(A, ph_rt_address(rts[A]));
  join(A, "self:7000");
  assert_true(poll_for(LONG_MS));
}

static void every_target_must_answer_once(void **) {
  join(A, names[B]);
  join(A, "mem:2");
  assert_int_equal(ph_rt_join_wait(rts[A], names[B], 100), 0); /* the list outlives the wait */
  boot(B, "secret");
  assert_false(poll_for(LONG_MS));
  assert_true(joins(B));
  crash(B);
  boot(C, "secret");
  assert_true(poll_for(LONG_MS));
  assert_true(joins(C));
}

static void answers_count_without_polls_or_probes(void **) {
  add_dns_name("db", (int[]){C}, 1);
  join(A, names[B]);
  join(A, "db:7000");
  pass(LONG_MS);
  boot(B, "secret");
  boot(C, "secret");
  pass(LONG_MS);
  assert_true(joins(B) && joins(C));
  crash(B);
  crash(C);
  pass(LONG_MS);
  assert_true(has_joined_all());
  assert_int_equal(probes, 0);
}

static void a_probe_identifies_a_node_that_dialled_first(void **) {
  join(A, "db:7000");
  boot(B, "secret");
  boot(C, "secret");
  join(B, names[A]);
  join(C, names[A]);
  assert_false(poll_for(LONG_MS));
  assert_false(joins(B));
  add_dns_name("db", (int[]){B}, 1);
  assert_true(poll_for(LONG_MS));
  assert_true(joins(B));
  assert_false(joins(C));
}

static void a_dns_name_needs_one_answer(void **) {
  add_dns_name("all", (int[]){B, C}, 2);
  join(A, "all:7000");
  assert_false(poll_for(LONG_MS));
  boot(C, "secret");
  assert_true(poll_for(LONG_MS));
}

static void a_refusal_is_no_answer(void **) {
  boot(B, "another cookie");
  join(A, ph_rt_address(rts[B]));
  assert_false(poll_for(LONG_MS));
  assert_in_range(probes, 1, LONG_MS / 1000 + 1);
}

static void one_probe_is_outstanding_at_most(void **) {
  boot(B, "secret");
  ph_world_pause(world, B, true);
  join(A, ph_rt_address(rts[B]));
  assert_false(poll_for(4000));
  pass(LONG_MS);
  assert_int_equal(probes, 1);
}

static void a_restarted_node_has_a_new_list(void **) {
  join(A, names[B]);
  ph_rt_node_end(rts[A]);
  assert_false(has_joined_all());
  start_node(A, "secret");
  assert_true(has_joined_all());
}

static const char *silent_target(size_t i) {
  return ph_node_silent_target(ph_rt_node(rts[A]), i);
}

static void a_target_is_silent_until_it_answers_and_while_it_is_lost(void **) {
  join(A, "all:7000");
  assert_string_equal(silent_target(0), "all:7000");
  assert_null(silent_target(1));
  add_dns_name("all", (int[]){B, C}, 2);
  boot(B, "secret");
  assert_true(poll_for(LONG_MS));
  assert_null(silent_target(0));
  crash(B);
  pass(LONG_MS);
  assert_string_equal(silent_target(0), names[B]);
  assert_true(has_joined_all());
  boot(C, "secret");
  for (uint64_t t = 0; t < LONG_MS && silent_target(0); t += POLL_MS) pass(POLL_MS);
  assert_null(silent_target(0));
}

static void a_target_that_has_left_or_is_forgotten_is_not_silent(void **) {
  boot(B, "secret");
  join(A, ph_rt_address(rts[B]));
  assert_true(poll_for(LONG_MS));
  join(A, names[C]);
  assert_int_equal(ph_rt_leave(rts[B]), 0);
  pass(LONG_MS);
  assert_string_equal(silent_target(0), names[C]);
  assert_int_equal(ph_node_forget(ph_rt_node(rts[A]), names[C], strlen(names[C])), 0);
  assert_null(silent_target(0));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_node_without_a_list_has_joined_all),
      TEST(the_node_itself_counts_as_answered),
      TEST(every_target_must_answer_once),
      TEST(answers_count_without_polls_or_probes),
      TEST(a_probe_identifies_a_node_that_dialled_first),
      TEST(a_dns_name_needs_one_answer),
      TEST(a_refusal_is_no_answer),
      TEST(one_probe_is_outstanding_at_most),
      TEST(a_restarted_node_has_a_new_list),
      TEST(a_target_is_silent_until_it_answers_and_while_it_is_lost),
      TEST(a_target_that_has_left_or_is_forgotten_is_not_silent),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
