/* The environment of a real process. */
#include <errno.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "base/env.h"
#include "base/log.h"

/* CLOCK_MONOTONIC stands still while the machine is suspended: what others do meanwhile would go
 * unnoticed. */
static uint64_t real_now(void *) {
  struct timespec ts;
  clock_gettime(CLOCK_BOOTTIME, &ts);
  return (uint64_t)ts.tv_sec * 1000000000u + (uint64_t)ts.tv_nsec;
}

static uint64_t real_wall(void *) {
  struct timespec ts;
  clock_gettime(CLOCK_REALTIME, &ts);
  return (uint64_t)ts.tv_sec * 1000u + (uint64_t)ts.tv_nsec / 1000000u;
}

/* How long this thread was ready to run, but got no CPU: on a busy machine a node that works all
 * the time uses little. */
static uint64_t delayed(void) {
  unsigned long long ran, waited = 0;
  FILE *f = fopen("/proc/thread-self/schedstat", "re"); /* ns; missing in some kernels */
  if (f && fscanf(f, "%llu %llu", &ran, &waited) != 2) waited = 0;
  if (f) fclose(f);
  return waited;
}

static void real_usage(void *, ph_usage *out) {
  struct timespec ts;
  unsigned long long size, resident = 0;
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &ts);
  FILE *f = fopen("/proc/self/statm", "re"); /* in pages */
  if (f && fscanf(f, "%llu %llu", &size, &resident) != 2) resident = 0;
  if (f) fclose(f);
  long pages = sysconf(_SC_PHYS_PAGES);
  out->cpu = (uint64_t)ts.tv_sec * 1000000000u + (uint64_t)ts.tv_nsec + delayed();
  out->memory = pages > 0 ? (double)resident / (double)pages : 0;
}

static void real_random(void *, void *out, size_t n) {
  for (char *p = out; n;) {
    ssize_t got = getrandom(p, n, 0);
    if (got < 0) {
      if (errno == EINTR) continue;
      abort(); /* nonces and seeds must never be guessable */
    }
    p += got;
    n -= (size_t)got;
  }
}

static void *real_realloc(void *, void *p, size_t n) {
  if (n) return realloc(p, n);
  free(p);
  return NULL;
}

void ph_env_trim(void) {
#ifdef __GLIBC__
  malloc_trim(0);
#endif
}

static void real_log(void *ctx, int level, const char *line) {
  ph_log_write(real_now(ctx), level, line);
}

/* The value of a variable is one of `words`, in any case and with white space around it. Returns
 * the word's index, `unset` for an empty variable, or -1. strcasecmp would depend on the locale. */
static int choice_of(const char *variable, const char *const *words, int unset) {
  static const char blanks[] = " \t\r\n";
  const char *s = getenv(variable);
  if (s) s += strspn(s, blanks);
  if (!s || !*s) return unset;
  for (int i = 0; words[i]; i++) {
    size_t n = 0;
    while (words[i][n] && (s[n] | ('a' - 'A')) == words[i][n]) n++;
    if (!words[i][n] && !s[n + strspn(s + n, blanks)]) return i;
  }
  return -1;
}

static void warn_of_unknown(const ph_env *env, bool level, bool format) {
  static atomic_flag warned = ATOMIC_FLAG_INIT;
  if (!(level || format) || atomic_flag_test_and_set(&warned)) return;
  if (level) ph_logf(env, PH_LOG_WARN, "PHUB_LOG is ignored: error, warn, info or debug expected");
  if (format) ph_logf(env, PH_LOG_WARN, "PHUB_LOG_FORMAT is ignored: text or json expected");
}

void ph_env_real(ph_env *out) {
  static const char *const levels[] = {"error", "warn", "info", "debug", "warning", NULL};
  static const char *const formats[] = {"text", "json", NULL};
  enum { WARNING = PH_LOG_DEBUG + 1, UNSET };
  int level = choice_of("PHUB_LOG", levels, UNSET);
  if (level == WARNING) level = PH_LOG_WARN;
  bool is_chosen = level >= 0 && level != UNSET;
  ph_log_set_program_level(is_chosen ? level : PH_LOG_INFO);
  int format = choice_of("PHUB_LOG_FORMAT", formats, 0);
  ph_log_json(format == 1);
  ph_log_journal(getenv("JOURNAL_STREAM"));
  *out = (ph_env){.ctx = NULL,
                  .now = real_now,
                  .wall = real_wall,
                  .random = real_random,
                  .usage = real_usage,
                  .realloc = real_realloc,
                  .log = real_log,
                  .log_level = is_chosen ? level : PH_LOG_WARN};
  warn_of_unknown(out, level < 0, format < 0);
}
