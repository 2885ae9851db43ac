/* When the log tells of code that blocks the node. The looks of the standby come from the test. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "net/tcp/tcp_int.h"
#include "net/test/netenv.h"
#include "net/test/newloop.h"

static te t;
static ph_loop *loop;
static uint64_t now;

/* In the copy: what it changes stays there. */
static void find(void *ctx, ph_block *out) {
  char *what = ctx;
  if (strcmp(what, "crash") == 0) raise(SIGKILL);
  memcpy(out->text, what, strlen(what) + 1);
  out->blocker = (ph_blocker){.hub = 1, .child = 2};
  memcpy(what, "changed", sizeof "changed");
}

static void begin(char *what) {
  te_init(&t, 1);
  loop = ne_loop(&t.env);
  assert_non_null(loop);
  ph_loop_tell_blocked(loop, find, what);
  now = PH_MS(1000000);
  ph__blocked_begin(loop, now);
}

static void end(void) {
  ph_loop_free(loop);
  TE_END(&t);
}

static void look_for(uint64_t ms) {
  for (uint64_t until = now + PH_MS(ms); now < until; ph__blocked_look(loop, now)) now += PH_MS(5);
}

static void a_block_is_told_when_it_is_over(void **) {
  char what[16] = "x at a.lua:1";
  begin(what);
  look_for(3000);
  assert_int_equal(t.logs[PH_LOG_WARN], 0);
  atomic_fetch_add(&loop->seq, 2);
  look_for(5);
  assert_string_equal(t.last_log, "the node was blocked for 3.1 s by x at a.lua:1");
  look_for(900);
  atomic_fetch_add(&loop->seq, 2);
  look_for(900);
  assert_int_equal(t.logs[PH_LOG_WARN], 1);
  assert_string_equal(what, "x at a.lua:1");
  end();
}

static uint64_t stepped_at;

static uint64_t stepped(void *) {
  return stepped_at;
}

static void a_child_is_the_blocker_only_if_it_has_blocked_since_the_last_step(void **) {
  char what[16] = "x";
  begin(what);
  loop->hooks.stepped = stepped;
  stepped_at = now;
  look_for(900);
  assert_int_equal(ph_loop_blocker(loop).child, 0);
  look_for(2000);
  assert_int_equal(ph_loop_blocker(loop).child, 2);
  atomic_fetch_add(&loop->seq, 2); /* other code blocks now, without a step in between */
  look_for(5000);
  assert_int_equal(ph_loop_blocker(loop).child, 0);
  end();
}

static void one_that_lasts_is_told_in_growing_pauses(void **) {
  char what[16] = "x";
  begin(what);
  look_for(5000);
  assert_string_equal(t.last_log, "the node has been blocked for 5.0 s by x");
  look_for(14995);
  assert_int_equal(t.logs[PH_LOG_WARN], 1);
  look_for(5);
  assert_string_equal(t.last_log, "the node has been blocked for 20.0 s by x");
  look_for(59000);
  assert_int_equal(t.logs[PH_LOG_WARN], 2);
  end();
}

static void where_nothing_is_blocked_nothing_is_told(void **) {
  char what[16] = "";
  begin(what);
  look_for(30000);
  atomic_fetch_add(&loop->seq, 1); /* the interpreter waits in the loop */
  look_for(30000);
  ph_slice_begin(loop, PH_NEVER);
  for (int i = 0; i < 10; i++) {
    look_for(900);
    ph_slice_renew(loop);
  }
  ph_slice_end(loop);
  assert_int_equal(t.logs[PH_LOG_WARN], 0);
  end();
}

static void time_in_which_the_os_process_was_stopped_does_not_count(void **) {
  char what[16] = "x";
  begin(what);
  look_for(500);
  now += PH_MS(100000);
  look_for(495);
  atomic_fetch_add(&loop->seq, 2);
  look_for(5);
  assert_int_equal(t.logs[PH_LOG_WARN], 0);
  end();
}

static void a_program_with_a_loop_of_its_own_may_wait(void **) {
  char what[16] = "x";
  begin(what);
  atomic_store(&loop->outer.away, true);
  look_for(30000);
  now += PH_MS(900); /* no look is needed meanwhile */
  atomic_store(&loop->outer.called, true);
  look_for(900);
  atomic_store(&loop->outer.called, false);
  look_for(5);
  assert_int_equal(t.logs[PH_LOG_WARN], 0);
  atomic_store(&loop->outer.called, true);
  look_for(2000);
  atomic_store(&loop->outer.away, false);
  atomic_fetch_add(&loop->seq, 2);
  look_for(5);
  assert_string_equal(t.last_log, "the node was blocked for 2.0 s by x");
  end();
}

static void time_without_a_standby_does_not_count(void **) {
  char what[16] = "x";
  begin(what);
  look_for(900);
  now += PH_MS(100000);
  ph__blocked_begin(loop, now);
  look_for(900);
  atomic_fetch_add(&loop->seq, 2);
  look_for(5);
  assert_int_equal(t.logs[PH_LOG_WARN], 0);
  end();
}

static void a_copy_that_crashes_does_no_harm(void **) {
  char what[16] = "crash";
  begin(what);
  look_for(2000);
  ph_slice_begin(loop, PH_NEVER);
  look_for(5);
  assert_int_equal(t.logs[PH_LOG_WARN], 0); /* the program may have waited for work */
  look_for(2000);
  ph_slice_end(loop);
  look_for(5);
  assert_string_equal(t.last_log,
                      "the node was blocked for 2.1 s by Lua code that could not be found");
  assert_int_equal(waitpid(-1, NULL, __WALL), -1); /* nothing is left of it */
  end();
}

/* Under valgrind, a process that exits rewinds its streams to the last byte that was taken. */
static void the_copy_leaves_the_position_of_open_files_alone(void **) {
  char what[16] = "x";
  FILE *file = tmpfile();
  assert_non_null(file);
  assert_true(fputs("ab", file) >= 0);
  rewind(file);
  assert_int_equal(fgetc(file), 'a');
  begin(what);
  look_for(2000);
  assert_int_equal(fgetc(file), 'b');
  assert_int_equal(fgetc(file), EOF);
  assert_int_equal(fclose(file), 0);
  end();
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_block_is_told_when_it_is_over),
      cmocka_unit_test(a_child_is_the_blocker_only_if_it_has_blocked_since_the_last_step),
      cmocka_unit_test(one_that_lasts_is_told_in_growing_pauses),
      cmocka_unit_test(where_nothing_is_blocked_nothing_is_told),
      cmocka_unit_test(time_in_which_the_os_process_was_stopped_does_not_count),
      cmocka_unit_test(a_program_with_a_loop_of_its_own_may_wait),
      cmocka_unit_test(time_without_a_standby_does_not_count),
      cmocka_unit_test(a_copy_that_crashes_does_no_harm),
      cmocka_unit_test(the_copy_leaves_the_position_of_open_files_alone),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
