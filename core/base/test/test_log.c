#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/log.h"
#include "base/test/testenv.h"

static int lines_with(const char *text, const char *word) {
  int n = 0;
  for (const char *s = text; (s = strstr(s, word)); s++) n++;
  return n;
}

static void logs_repeated(ph_env *e) {
  for (int i = 0; i < 5; i++) ph_logf(e, PH_LOG_WARN, "the same line");
  ph_logf(e, PH_LOG_ERROR, "the same line"); /* another level is another line */
  ph_logf(e, PH_LOG_WARN, "another line");
  for (int i = 8; i < 12; i++) ph_logf(e, PH_LOG_WARN, "process <a@b.%d> ended: x.%d", i, 1);
  ph_logf(e, PH_LOG_WARN, "process <a@c.8> ended: x.1");
  ph_logf(e, PH_LOG_INFO, "too detailed");
  /* more different lines than are remembered: the count must come out before it is forgotten */
  for (int i = 0; i < 10; i++) ph_logf(e, PH_LOG_WARN, "filler %d", i);
}

/* stderr goes to a file meanwhile */
static void real_log_limits_repeated_lines(void **) {
  unsetenv("PHUB_LOG");
  ph_env e;
  ph_env_real(&e);
  FILE *f = tmpfile();
  assert_non_null(f);
  int saved = dup(STDERR_FILENO);
  dup2(fileno(f), STDERR_FILENO);
  logs_repeated(&e);
  dup2(saved, STDERR_FILENO);
  close(saved);
  char text[8192];
  rewind(f);
  text[fread(text, 1, sizeof text - 1, f)] = '\0';
  fclose(f);
  assert_int_equal(lines_with(text, "\n"), 17);
  assert_int_equal(lines_with(text, "process <a@b.8> ended: x.1\n"), 1);
  assert_int_equal(lines_with(text, "process <a@b.8> ended: x.1 (repeated 3 times)\n"), 1);
  assert_int_equal(lines_with(text, "process <a@c.8> ended: x.1\n"), 1);
  assert_int_equal(lines_with(text, "phub warn: the same line\n"), 1);
  assert_int_equal(lines_with(text, "phub warn: the same line (repeated 4 times)\n"), 1);
  assert_int_equal(lines_with(text, "phub error: the same line\n"), 1);
  assert_int_equal(lines_with(text, "another line"), 1);
  assert_int_equal(lines_with(text, "too detailed"), 0);
}

static void a_closed_stderr_does_not_kill(void **) {
  pid_t pid = fork();
  assert_true(pid >= 0);
  if (pid == 0) {
    int fds[2];
    if (pipe(fds) != 0) _exit(2);
    signal(SIGPIPE, SIG_DFL);
    close(fds[0]);
    dup2(fds[1], STDERR_FILENO);
    ph_env e;
    ph_env_real(&e);
    e.log(e.ctx, PH_LOG_WARN, "nobody reads this");
    _exit(0);
  }
  int status;
  assert_int_equal(waitpid(pid, &status, 0), pid);
  assert_true(WIFEXITED(status));
  assert_int_equal(WEXITSTATUS(status), 0);
}

static void a_reader_that_stopped_is_not_waited_for(void **) {
  enum { LINES = 2000 }; /* more than a pipe holds */
  static char text[LINES * 128];
  int fds[2], saved = dup(STDERR_FILENO), said = -1;
  ph_env e;
  unsetenv("PHUB_LOG");
  ph_env_real(&e);
  assert_int_equal(pipe(fds), 0);
  dup2(fds[1], STDERR_FILENO);
  close(fds[1]);
  for (int i = 0; i < LINES; i++) ph_logf(&e, PH_LOG_WARN, "line %d", i);
  ssize_t n = read(fds[0], text, sizeof text - 1);
  ph_logf(&e, PH_LOG_WARN, "the reader is back");
  dup2(saved, STDERR_FILENO);
  close(saved);
  assert_true(n > 0);
  int written = lines_with(text, "\n");
  n = read(fds[0], text, sizeof text - 1);
  close(fds[0]);
  assert_true(n > 0);
  text[n] = '\0';
  assert_int_equal(sscanf(text, "%*s phub error: %d lines are missing here\n", &said), 1);
  assert_non_null(strstr(text, "the reader is back\n"));
  assert_int_equal(written + said, LINES);
}

/* What is logged while stderr is `full` (a file), and then while it is a pipe; then `more`. */
static void log_through(const char *full, void (*more)(ph_env *e), char *text, size_t size) {
  int fds[2], saved = dup(STDERR_FILENO), fd = open(full, O_WRONLY);
  ph_env e;
  unsetenv("PHUB_LOG");
  ph_env_real(&e);
  assert_true(fd >= 0 && pipe(fds) == 0);
  dup2(fd, STDERR_FILENO);
  close(fd);
  ph_logf(&e, PH_LOG_WARN, "first of %s", full);
  dup2(fds[1], STDERR_FILENO);
  close(fds[1]);
  more(&e);
  dup2(saved, STDERR_FILENO);
  close(saved);
  ssize_t n = read(fds[0], text, size - 1);
  close(fds[0]);
  assert_true(n > 0);
  text[n] = '\0';
}

static void one_more(ph_env *e) {
  ph_logf(e, PH_LOG_WARN, "there is room again");
}

static void lines_that_a_full_disk_lacks_are_counted(void **) {
  char text[1024];
  log_through("/dev/full", one_more, text, sizeof text);
  assert_non_null(strstr(text, "phub error: 1 lines are missing here\n"));
  assert_non_null(strstr(text, "there is room again\n"));
}

static void idle(ph_env *e) {
  ph_log_rest(ph_now(e));
}

static void missing_lines_are_reported_without_a_later_line(void **) {
  char text[1024];
  log_through("/dev/./full", idle, text, sizeof text);
  assert_non_null(strstr(text, "phub error: 1 lines are missing here\n"));
}

static void missing_lines_are_reported_at_exit_to_a_reader_that_pauses(void **) {
  enum { LINES = 2000 };
  static char text[LINES * 128];
  int fds[2], saved = dup(STDERR_FILENO), said = -1;
  ph_env e;
  ph_env_real(&e);
  assert_int_equal(pipe(fds), 0);
  dup2(fds[1], STDERR_FILENO);
  close(fds[1]);
  for (int i = 0; i < LINES; i++) ph_logf(&e, PH_LOG_WARN, "burst %d", i);
  ph_log_rest(ph_now(&e));
  uint64_t now = ph_now(&e), due = ph_log_due();
  ph_log_rest(PH_NEVER);
  dup2(saved, STDERR_FILENO);
  close(saved);
  assert_true(read(fds[0], text, sizeof text - 1) > 0);
  close(fds[0]);
  assert_true(due != PH_NEVER && due + PH_MS(1000) > now);
  const char *note = strstr(text, "phub error: ");
  assert_non_null(note);
  assert_int_equal(sscanf(note, "phub error: %d lines are missing here\n", &said), 1);
  assert_int_equal(lines_with(text, "burst") + said, LINES);
}

static void to_the_journal(ph_env *e) {
  struct stat st;
  char stream[48];
  fstat(STDERR_FILENO, &st);
  for (unsigned other = 0; other < 2; other++) {
    snprintf(stream, sizeof stream, "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino + other);
    setenv("JOURNAL_STREAM", stream, 1);
    ph_env_real(e);
    for (int level = 0; level <= PH_LOG_DEBUG; level++)
      e->log(e->ctx, level, other ? "inherited" : "own");
    ph_log_json(true);
    e->log(e->ctx, PH_LOG_WARN, other ? "inherited json" : "own json");
  }
  unsetenv("JOURNAL_STREAM");
  ph_env_real(e);
}

static void lines_for_the_journal_have_their_priority(void **) {
  char text[2048];
  log_through("/dev/./null", to_the_journal, text, sizeof text);
  assert_non_null(strstr(text, "<3>phub error: own\n<4>phub warn: own\n<6>phub info: own\n"
                               "<7>phub debug: own\n<4>{\"time\":"));
  assert_int_equal(lines_with(text, "<"), 5);
  assert_int_equal(lines_with(text, "inherited"), 5);
}

static void three_times(ph_env *e) {
  for (int i = 0; i < 3; i++) ph_logf(e, PH_LOG_WARN, "the same");
  ph_log_rest(ph_now(e));
  ph_log_rest(ph_now(e) + PH_MS(1100));
}

static void repeats_are_told_though_nothing_else_is_logged(void **) {
  char text[1024];
  log_through("/dev/null", three_times, text, sizeof text);
  assert_int_equal(lines_with(text, "the same"), 2);
  assert_non_null(strstr(text, "the same (repeated 2 times)\n"));
}

static void quoted(ph_env *e) {
  setenv("PHUB_LOG_FORMAT", "json", 1);
  ph_env_real(e);
  ph_logf(e, PH_LOG_WARN, "a \"b\" \\ \xc3\xa4 \xe2\x82\xac \xf0\x9f\x98\x80");
  ph_logf(e, PH_LOG_WARN, "bad \xff\xc3 \xc0\xaf \xed\xa0\x80 \xe2\x82");
  e->log(e->ctx, PH_LOG_ERROR, "tab\there");
  for (int i = 0; i < 3; i++) ph_logf(e, PH_LOG_WARN, "the same");
  ph_log_rest(ph_now(e) + PH_MS(1100));
  unsetenv("PHUB_LOG_FORMAT");
  ph_env_real(e);
}

static void lines_can_be_json(void **) {
  char text[4096];
  log_through("/dev/null", quoted, text, sizeof text);
  assert_non_null(strstr(text, "\",\"level\":\"warn\",\"message\":\"a \\\"b\\\" \\\\ \xc3\xa4 "
                               "\xe2\x82\xac \xf0\x9f\x98\x80\"}\n"));
  assert_non_null(strstr(text, "\"bad \\ufffd\\ufffd \\ufffd\\ufffd \\ufffd\\ufffd\\ufffd "
                               "\\ufffd\\ufffd\"}\n"));
  assert_non_null(strstr(text, "\"level\":\"error\",\"message\":\"tab\\u0009here\"}\n"));
  assert_non_null(strstr(text, "\"message\":\"the same\",\"repeated\":2}\n"));
  assert_int_equal(lines_with(text, "{\"time\":\"20"), 5);
}

static void count(void *ctx) {
  ++*(int *)ctx;
}

static int told;

static void to_a_reader(ph_env *e) {
  ph_log_line l;
  uint64_t before = ph_log_last();
  ph_log_to(count, &told);
  ph_logf(e, PH_LOG_WARN, "read");
  ph_logf(e, PH_LOG_WARN, "left");
  assert_int_equal(told, 2);
  assert_true(ph_log_next(before, &l));
  assert_int_equal(l.number, before + 1);
  assert_string_equal(l.text, "read");
  assert_int_equal(l.level, PH_LOG_WARN);
  ph_log_read(l.number);
  ph_log_back(e); /* it is another one's */
  ph_logf(e, PH_LOG_WARN, "left, too");
  ph_log_back(&told);
  ph_logf(e, PH_LOG_WARN, "to stderr");
  assert_int_equal(told, 3);
}

static void a_reader_has_the_lines_until_it_goes(void **) {
  char text[1024];
  log_through("/dev/null", to_a_reader, text, sizeof text);
  assert_int_equal(lines_with(text, "\n"), 3);
  assert_null(strstr(text, "read\n"));
  assert_non_null(strstr(text, "left\n"));
  assert_non_null(strstr(text, "left, too\n"));
  assert_non_null(strstr(text, "to stderr\n"));
}

static void the_last_lines_are_kept(void **) {
  ph_log_line l;
  ph_env e;
  ph_env_real(&e);
  uint64_t before = ph_log_last();
  ph_log_to(count, &told);
  for (int i = 1; i <= PH_LOG_KEPT + 5; i++) ph_logf(&e, PH_LOG_WARN, "line %d", i);
  assert_true(ph_log_next(before, &l));
  assert_string_equal(l.text, "line 6");
  assert_int_equal(l.number, before + 6);
  assert_true(ph_log_next(ph_log_last() - 1, &l));
  assert_false(ph_log_next(ph_log_last(), &l));
  ph_log_read(ph_log_last());
  ph_log_back(&told);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(real_log_limits_repeated_lines),
      cmocka_unit_test(a_closed_stderr_does_not_kill),
      cmocka_unit_test(a_reader_that_stopped_is_not_waited_for),
      cmocka_unit_test(lines_that_a_full_disk_lacks_are_counted),
      cmocka_unit_test(missing_lines_are_reported_without_a_later_line),
      cmocka_unit_test(missing_lines_are_reported_at_exit_to_a_reader_that_pauses),
      cmocka_unit_test(lines_for_the_journal_have_their_priority),
      cmocka_unit_test(repeats_are_told_though_nothing_else_is_logged),
      cmocka_unit_test(lines_can_be_json),
      cmocka_unit_test(a_reader_has_the_lines_until_it_goes),
      cmocka_unit_test(the_last_lines_are_kept),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
