/* For tests that an assertion fails. The violation happens in a copy of the OS process. */
#ifndef PH_BASE_TEST_VIOLATION_H
#define PH_BASE_TEST_VIOLATION_H

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

/* Runs the statements, and expects them to abort with a message that contains `text`. */
#define EXPECT_VIOLATION(text, ...)                                                                \
  do {                                                                                             \
    int from_child;                                                                                \
    pid_t child = violation_fork(&from_child);                                                     \
    if (child == 0) {                                                                              \
      __VA_ARGS__;                                                                                 \
      _exit(0);                                                                                    \
    }                                                                                              \
    violation_expect(child, from_child, text);                                                     \
  } while (0)

static inline pid_t violation_fork(int *from_child) {
  int ends[2];
  assert_int_equal(pipe(ends), 0);
  pid_t child = fork();
  assert_true(child >= 0);
  if (child == 0) {
    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    dup2(ends[1], STDERR_FILENO);
  }
  close(ends[1]);
  *from_child = ends[0];
  return child;
}

static inline void violation_expect(pid_t child, int from_child, const char *text) {
  char message[1024];
  size_t n = 0;
  int status;
  for (ssize_t got; (got = read(from_child, message + n, sizeof message - 1 - n)) > 0;)
    n += (size_t)got;
  message[n] = '\0';
  close(from_child);
  assert_int_equal(waitpid(child, &status, 0), child);
  bool aborted = WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
  if (!aborted || !strstr(message, "invariant violated") || !strstr(message, text))
    fail_msg("expected a violation of \"%s\", got status %d and \"%s\"", text, status, message);
}

#endif
