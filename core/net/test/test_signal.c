/* SIGTERM, SIGINT and SIGHUP are the program's again once phub no longer handles them. */
#include <signal.h>
#include <stdatomic.h>
#include <sys/wait.h>
#include <uv.h>

#include "net/tcp/loop.h"
#include "net/test/netenv.h"
#include "net/test/newloop.h"

static te t;
static atomic_int told, called;

static ph_loop *begin(void) {
  ne_init(&t);
  ph_loop *l = ne_loop(&t.env);
  assert_non_null(l);
  return l;
}

static void end(ph_loop *l) {
  ph_loop_free(l);
  TE_END(&t);
}

/* ---- who gets a signal ---- */

static void on_told(void *, int signum) {
  told = signum;
}

static void take(ph_loop *l) {
  assert_int_equal(ph_loop_signals(l, on_told, NULL), 0);
}

static void leave(ph_loop *l) {
  assert_int_equal(ph_loop_signals(l, NULL, NULL), 0);
}

static void assert_told(ph_loop *l, int signum) {
  told = called = 0;
  raise(signum);
  while (!told) ph_loop_poll(l, PH_NEVER);
  assert_int_equal(told, signum);
  assert_int_equal(called, 0);
}

static void host_handler(int signum, siginfo_t *, void *) {
  called = signum;
}

static void other_handler(int signum) {
  called = -signum;
}

/* with flags and a mask that nobody sets by chance */
static void install_host_handler(int signum) {
  struct sigaction sa = {.sa_sigaction = host_handler, .sa_flags = SA_SIGINFO | SA_NODEFER};
  sigemptyset(&sa.sa_mask);
  sigaddset(&sa.sa_mask, SIGUSR2);
  assert_int_equal(sigaction(signum, &sa, NULL), 0);
}

static void assert_host_handler(int signum) {
  struct sigaction sa;
  assert_int_equal(sigaction(signum, NULL, &sa), 0);
  assert_true(sa.sa_sigaction == host_handler);
  assert_int_equal(sa.sa_flags & (SA_SIGINFO | SA_NODEFER | SA_RESTART), SA_SIGINFO | SA_NODEFER);
  assert_true(sigismember(&sa.sa_mask, SIGUSR2));
  assert_false(sigismember(&sa.sa_mask, SIGUSR1));
  called = 0;
  raise(signum);
  assert_int_equal(called, signum);
}

static int restore(void **) {
  signal(SIGTERM, SIG_DFL);
  signal(SIGINT, SIG_DFL);
  signal(SIGHUP, SIG_DFL);
  return 0;
}

/* ---- tests ---- */

static void the_programs_handlers_come_back(void **) {
  install_host_handler(SIGTERM);
  install_host_handler(SIGINT);
  ph_loop *l = begin();
  for (int i = 0; i < 2; i++) {
    take(l);
    assert_told(l, SIGTERM);
    assert_told(l, SIGINT);
    leave(l);
    assert_host_handler(SIGTERM);
    assert_host_handler(SIGINT);
  }
  take(l);
  end(l);
  assert_host_handler(SIGTERM);
  assert_host_handler(SIGINT);
}

static void one_that_was_set_meanwhile_stays(void **) {
  install_host_handler(SIGINT);
  ph_loop *l = begin();
  take(l);
  signal(SIGINT, other_handler);
  leave(l);
  raise(SIGINT);
  assert_int_equal(called, -SIGINT);
  take(l); /* from the new one too */
  assert_told(l, SIGINT);
  signal(SIGINT, other_handler);
  take(l); /* and when it was set again */
  assert_told(l, SIGINT);
  end(l);
  raise(SIGINT);
  assert_int_equal(called, -SIGINT);
}

static void a_forked_child_has_the_programs_handlers(void **) {
  int status;
  install_host_handler(SIGTERM);
  ph_loop *l = begin();
  take(l);
  signal(SIGINT, other_handler);
  pid_t child = fork();
  if (child == 0) {
    raise(SIGTERM);
    bool came_back = called == SIGTERM;
    raise(SIGINT);
    _exit(came_back && called == -SIGINT ? 0 : 1);
  }
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_true(WIFEXITED(status));
  assert_int_equal(WEXITSTATUS(status), 0);
  end(l);
}

static void they_come_back_with_the_last_loop(void **) {
  install_host_handler(SIGTERM);
  ph_loop *first = begin(), *second = ne_loop(&t.env);
  assert_non_null(second);
  take(first);
  take(second);
  ph_loop_free(first);
  assert_told(second, SIGTERM);
  end(second);
  assert_host_handler(SIGTERM);
}

static void on_uv(uv_signal_t *, int signum) {
  called = signum;
}

static void another_user_of_libuv_goes_on_watching(void **) {
  uv_loop_t uv;
  uv_signal_t watcher;
  install_host_handler(SIGINT);
  ph_loop *l = begin();
  take(l);
  assert_int_equal(uv_loop_init(&uv), 0);
  assert_int_equal(uv_signal_init(&uv, &watcher), 0);
  assert_int_equal(uv_signal_start(&watcher, on_uv, SIGINT), 0);
  end(l);
  called = 0;
  raise(SIGINT);
  uv_run(&uv, UV_RUN_ONCE);
  assert_int_equal(called, SIGINT);
  uv_close((uv_handle_t *)&watcher, NULL);
  uv_run(&uv, UV_RUN_DEFAULT);
  assert_int_equal(uv_loop_close(&uv), 0);
}

static void sighup_is_taken_only_where_it_would_end_the_program(void **) {
  ph_loop *l = begin();
  take(l);
  assert_told(l, SIGHUP);
  leave(l);
  struct sigaction sa;
  assert_int_equal(sigaction(SIGHUP, NULL, &sa), 0);
  assert_true(sa.sa_handler == SIG_DFL);

  signal(SIGHUP, SIG_IGN);
  take(l);
  assert_int_equal(sigaction(SIGHUP, NULL, &sa), 0);
  assert_true(sa.sa_handler == SIG_IGN);
  leave(l);

  install_host_handler(SIGHUP);
  take(l);
  assert_host_handler(SIGHUP);
  end(l);
  assert_host_handler(SIGHUP);
}

int main(void) {
  if (ne_warm_up() != 0) return 1;
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_teardown(the_programs_handlers_come_back, restore),
      cmocka_unit_test_teardown(one_that_was_set_meanwhile_stays, restore),
      cmocka_unit_test_teardown(a_forked_child_has_the_programs_handlers, restore),
      cmocka_unit_test_teardown(they_come_back_with_the_last_loop, restore),
      cmocka_unit_test_teardown(another_user_of_libuv_goes_on_watching, restore),
      cmocka_unit_test_teardown(sighup_is_taken_only_where_it_would_end_the_program, restore),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
