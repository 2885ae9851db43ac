/* Runs the C test of a breakage, with and without the rule. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broken.h"

enum { CPU_SECONDS = 60 };

typedef struct outcome {
  bool passed;
  char failed_at[128]; /* file and line of the assertion; empty: none has failed */
} outcome;

static void __attribute__((noreturn))
exec_test(const char *path, const char *test, int breakage, int output) {
  dup2(output, STDOUT_FILENO);
  dup2(output, STDERR_FILENO);
  setrlimit(RLIMIT_CPU, &(struct rlimit){CPU_SECONDS, CPU_SECONDS});
  setenv("BREAKAGE", breakage_name(breakage), 1);
  setenv("ONLY_TEST", test, 1);
  setenv("CMOCKA_MESSAGE_OUTPUT", "stdout", 1);
  execl(path, path, (char *)NULL);
  _exit(127);
}

/* A test that does not exist neither passes nor fails. */
static outcome run_test(const char *path, const char *test, int breakage) {
  FILE *output = tmpfile();
  fflush(stdout);
  pid_t pid = output ? fork() : -1;
  if (pid == 0) exec_test(path, test, breakage, fileno(output));
  int status;
  if (pid < 0 || waitpid(pid, &status, 0) < 0) {
    perror(path);
    exit(2);
  }
  outcome x = {0};
  rewind(output);
  for (char line[512]; fgets(line, sizeof line, output);) {
    x.passed |= status == 0 && strstr(line, "[       OK ]");
    const char *place = strstr(line, "[   LINE   ]"); /* after fail_msg, it follows another tag */
    if (place && sscanf(place, "[   LINE   ] --- %127s", x.failed_at) == 1)
      x.failed_at[strlen(x.failed_at) - 1] = 0; /* the colon */
  }
  fclose(output);
  return x;
}

bool sim_test_finds(int breakage, const char *simulator) {
  const sim_breakage *x = &sim_breakages[breakage];
  const char *name = breakage_name(breakage), *slash = strrchr(simulator, '/');
  char path[4096];
  snprintf(path, sizeof path, "%.*stest/%s", slash ? (int)(slash - simulator) + 1 : 0, simulator,
           x->program);
  if (!run_test(path, x->test, PH_BREAK_NOTHING).passed) {
    printf("FAILED  %s: %s does not pass %s unbroken\n", name, path, x->test);
    return false;
  }
  outcome broken = run_test(path, x->test, breakage);
  if (broken.failed_at[0])
    printf("ok      %s: found by %s (%s)\n", name, x->test, broken.failed_at);
  else
    printf("FAILED  %s: %s %s\n", name, x->test, broken.passed ? "passes" : "crashes or hangs");
  return broken.failed_at[0] != 0;
}
