/* sim PROFILE SEED COUNT [NODES [FAULTS]]: histories of seeds SEED, SEED + 1, ...; 0: as drawn.
 * sim profiles SEED PERCENT: every profile, with that part of its share of seeds.
 * sim breakages [NAME]: each deliberate breakage must be found, by its C test (broken.c) or within
 * MOST_SEEDS.
 *
 * Two workers take a chunk of seeds after the other. What they count is in memory shared with this
 * process, which goes on after a seed that fails and prints how to replay it. TRACE=1: one seed, in
 * this process, with all that happens. WORKERS=1: one worker. BREAKAGE=name, with -DPH_BREAKABLE:
 * with that breakage; the profile `breakage` then has the histories in which it is sought.
 * DIGESTS=1: prints the digest of each history, which a pure refactoring leaves as it is. */
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broken.h"
#include "sim.h"

enum { WORKERS = 2, CHUNK = 5, NODES_MOST = 50, MOST_SEEDS = 1000 };
/* CPU time for one history, with and without a breakage. CI gives the simulator only idle time. */
enum { HANG_SECONDS = 20, HISTORY_SECONDS = 600 };

typedef struct job {
  uint64_t seed, count, next; /* next: not yet given to a worker */
  int nodes, faults;
  sim_profile profile;
  uint64_t failed, first; /* the first that failed */
  uint64_t missed;        /* rare states that the profile is meant to reach, and has not */
  char why[160];          /* it did; empty: it crashed */
  bool quiet;             /* what fails is sought: nothing is said, and the first one ends it */
} job;

typedef struct worker {
  pid_t pid;
  uint64_t end; /* of its chunk */
  sim_totals *sum;
} worker;

static void history(const job *j, sim_totals *sum, uint64_t seed, bool trace) {
  sim_history(sum, seed, j->nodes, j->faults ? j->faults : j->profile.faults,
              sim_profile_features(&j->profile, seed), trace);
}

static bool is_one(const char *variable) {
  const char *value = getenv(variable);
  return value && strcmp(value, "1") == 0;
}

/* The same seed gives the same history, event by event. */
static void again(const job *j, const sim_totals *sum, uint64_t seed) {
  sim_totals second = *sum;
  history(j, &second, seed, false);
  if (second.digest == sum->digest) return;
  fprintf(stderr, "seed %llu: its history is not the same the second time\n",
          (unsigned long long)seed);
  _exit(1);
}

static void work(const job *j, sim_totals *sum, uint64_t from, uint64_t end) {
  for (uint64_t seed = from; seed < end; seed++) {
    sum->now = seed;
    int seconds = j->quiet ? HANG_SECONDS : HISTORY_SECONDS;
    setitimer(ITIMER_PROF, &(struct itimerval){.it_value = {seconds, 0}}, NULL);
    history(j, sum, seed, false);
    if (is_one("DIGESTS"))
      fprintf(stderr, "digest %s %llu %016llx\n", j->profile.name, (unsigned long long)seed,
              (unsigned long long)sum->digest);
    if (seed == j->seed && !j->quiet) again(j, sum, seed);
  }
  sum->now = end;
}

static void begin(job *j, worker *w, uint64_t from, uint64_t end) {
  fflush(stdout);
  w->end = end;
  w->sum->now = from;
  w->pid = fork();
  if (w->pid < 0) {
    perror("fork");
    exit(2);
  }
  if (w->pid > 0) return;
  if (j->quiet) (void)!freopen("/dev/null", "w", stderr);
  work(j, w->sum, from, end);
  _exit(0);
}

static void give(job *j, worker *w) {
  uint64_t end = j->seed + j->count;
  w->pid = 0;
  if (j->next >= end) return;
  uint64_t from = j->next;
  j->next = end - from > CHUNK ? from + CHUNK : end;
  begin(j, w, from, j->next);
}

/* What is sought has been found: the others need not go on. */
static void end_all(job *j, worker *all) {
  j->next = j->seed + j->count;
  for (int i = 0; i < WORKERS; i++) {
    if (all[i].pid > 0) kill(all[i].pid, SIGKILL);
    all[i].pid = 0;
  }
}

static void failed(job *j, const worker *w, int status) {
  if (j->failed == 0 || w->sum->now < j->first) {
    j->first = w->sum->now;
    snprintf(j->why, sizeof j->why, "%s", WIFSIGNALED(status) ? "" : w->sum->why);
  }
  j->failed++;
  if (j->quiet) return;
  printf("FAILED seed %llu", (unsigned long long)w->sum->now);
  if (WIFSIGNALED(status)) printf(" (signal %d)", WTERMSIG(status));
  printf(": make sim PROFILE=%s SEED=%llu SEEDS=1", j->profile.name,
         (unsigned long long)w->sum->now);
  if (j->nodes) printf(" NODES=%d", j->nodes);
  if (j->faults) printf(" FAULTS=%d", j->faults);
  printf(" TRACE=1\n");
}

static void all(job *j, worker *w) {
  j->next = j->seed;
  for (int i = 0; i < (is_one("WORKERS") ? 1 : WORKERS); i++) give(j, &w[i]);
  for (;;) {
    int status, i = 0;
    pid_t pid = wait(&status);
    if (pid < 0) return;
    while (i < WORKERS && w[i].pid != pid) i++;
    if (i == WORKERS) continue;
    w[i].pid = 0;
    if (status != 0) {
      failed(j, &w[i], status);
      if (j->quiet) end_all(j, w);
      if (!j->quiet && w[i].sum->now + 1 < w[i].end) {
        begin(j, &w[i], w[i].sum->now + 1, w[i].end);
        continue;
      }
    }
    give(j, &w[i]);
  }
}

static void add_rare(sim_totals *to, const sim_rare *r) {
  for (int i = 0; i < SIM_RARE; i++) {
    sim_rare *t = &to->rare[i];
    if (strcmp(t->what, r->what) != 0) continue;
    t->count += r->count;
    t->seeds += r->seeds;
    return;
  }
}

static void add(sim_totals *to, const sim_totals *x) {
  to->seeds += x->seeds;
  to->faults += x->faults;
  to->acts += x->acts;
  to->ids += x->ids;
  to->msgs += x->msgs;
  to->heard += x->heard;
  to->quiets += x->quiets;
  to->events += x->events;
  to->simulated_ms += x->simulated_ms;
  if (x->slowest_quiet_ms > to->slowest_quiet_ms) to->slowest_quiet_ms = x->slowest_quiet_ms;
  if (x->longest_leave_ms > to->longest_leave_ms) to->longest_leave_ms = x->longest_leave_ms;
  for (int i = 0; i < SIM_RARE && x->rare[i].what[0]; i++) add_rare(to, &x->rare[i]);
}

static int by_count(const void *a, const void *b) {
  const sim_rare *x = a, *y = b;
  return (x->count < y->count) - (x->count > y->count);
}

/* Of all workers that have ended. */
static double cpu_seconds(void) {
  struct rusage u;
  getrusage(RUSAGE_CHILDREN, &u);
  return (double)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) +
         (double)(u.ru_utime.tv_usec + u.ru_stime.tv_usec) / 1e6;
}

static void report(sim_totals *t, const job *j, double took) {
  qsort(t->rare, SIM_RARE, sizeof *t->rare, by_count);
  printf("%12s %8s  rare states\n", "times", "seeds");
  for (int i = 0; i < SIM_RARE && t->rare[i].what[0]; i++)
    printf("%12llu %8llu  %s\n", (unsigned long long)t->rare[i].count,
           (unsigned long long)t->rare[i].seeds, t->rare[i].what);
  double simulated = (double)t->simulated_ms / 1e3;
  printf(
      "%llu faults, %llu operations over %llu ids, %llu messages (%llu heard), %llu quiet times, "
      "%llu events; %.0f s simulated in %.1f s of CPU: %.0f times faster\n",
      (unsigned long long)t->faults, (unsigned long long)t->acts, (unsigned long long)t->ids,
      (unsigned long long)t->msgs, (unsigned long long)t->heard, (unsigned long long)t->quiets,
      (unsigned long long)t->events, simulated, took, simulated / took);
  printf("slowest quiet %.1f s, longest leave %.1f s\n", (double)t->slowest_quiet_ms / 1e3,
         (double)t->longest_leave_ms / 1e3);
  printf("%llu passed, %llu failed\n", (unsigned long long)(j->count - j->failed),
         (unsigned long long)(j->failed + j->missed));
}

static sim_totals *shared(void) {
  void *p =
      mmap(NULL, sizeof(sim_totals), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (p == MAP_FAILED) {
    perror("mmap");
    exit(2);
  }
  sim_rares(p);
  return p;
}

/* Fewer or shorter histories than the profile's share may miss a state by chance. */
static void count_missed(job *j, const sim_totals *t) {
  const sim_profile *p = &j->profile;
  if (j->count < (uint64_t)p->share || j->nodes || j->faults) return;
  for (size_t i = 0; i < sizeof p->reaches / sizeof *p->reaches && p->reaches[i]; i++) {
    uint64_t count = 0;
    for (int k = 0; k < SIM_RARE; k++)
      if (strcmp(t->rare[k].what, p->reaches[i]) == 0) count = t->rare[k].count;
    if (!count) printf("FAILED %s: no history has reached \"%s\"\n", p->name, p->reaches[i]);
    j->missed += !count;
  }
}

static void run(job *j, sim_totals *total) {
  if (total) sim_rares(total);
  worker w[WORKERS];
  for (int i = 0; i < WORKERS; i++) w[i] = (worker){.sum = shared()};
  all(j, w);
  for (int i = 0; i < WORKERS; i++) {
    if (total) add(total, w[i].sum);
    munmap(w[i].sum, sizeof *w[i].sum);
  }
  if (total) count_missed(j, total);
}

/* ---- All profiles */

/* Returns the exit status: 1 if a profile has a failing seed. */
static int run_profiles(uint64_t seed, uint64_t percent) {
  unsigned long long passed = 0, failures = 0;
  for (const sim_profile *p = sim_profiles; p->name; p++) {
    job j = {.seed = seed, .count = ((uint64_t)p->share * percent + 99) / 100, .profile = *p};
    double from = cpu_seconds();
    run(&j, &(sim_totals){0});
    printf("%-8s%s: %llu of %llu seeds pass, %.0f s of CPU\n",
           j.failed || j.missed ? "FAILED" : "ok", p->name,
           (unsigned long long)(j.count - j.failed), (unsigned long long)j.count,
           cpu_seconds() - from);
    passed += j.count - j.failed;
    failures += j.failed + j.missed;
  }
  printf("%llu passed, %llu failed\n", passed, failures);
  return failures != 0;
}

/* ---- Breakages */

static sim_profile breakage_profile(int breakage) {
  const sim_breakage *x = &sim_breakages[breakage];
  return (sim_profile){.name = "breakage",
                       .features = x->weather,
                       .draw = x->weather ? NULL : sim_profiles[0].draw,
                       .faults = x->faults};
}

static bool histories_find(int breakage) {
  const char *name = breakage_name(breakage);
  job j = {.seed = 1, .count = MOST_SEEDS, .profile = breakage_profile(breakage), .quiet = true};
  breakage_choose(breakage);
  run(&j, NULL);
  breakage_choose(PH_BREAK_NOTHING);
  job unbroken = {.seed = j.first, .count = j.failed != 0, .profile = j.profile, .quiet = true};
  run(&unbroken, NULL);
  if (unbroken.failed)
    printf("FAILED  %s: seed %llu fails unbroken too\n", name, (unsigned long long)j.first);
  else if (j.failed)
    printf("ok      %s: found by seed %llu: %s\n", name, (unsigned long long)j.first,
           j.why[0] ? j.why : "a crash");
  else
    printf("FAILED  %s: not found in %d seeds\n", name, MOST_SEEDS);
  return j.failed && !unbroken.failed;
}

static int breakages(const char *simulator, const char *name) {
  int n = 0, bad = 0;
  int only = name ? breakage_named(name) : PH_BREAK_NOTHING;
  for (int i = PH_BREAK_NOTHING + 1; i < PH_BREAK_COUNT; i++) {
    if (only && i != only) continue;
    n++;
    bad += !(sim_breakages[i].test ? sim_test_finds(i, simulator) : histories_find(i));
  }
  printf("%d passed, %d failed\n", n - bad, bad);
  return bad != 0;
}

static void __attribute__((noreturn)) usage(void) {
  fprintf(stderr,
          "usage: sim PROFILE SEED COUNT [NODES [FAULTS]]   at most %d nodes\n"
          "       sim profiles SEED PERCENT\n"
          "       sim breakages [NAME]\n"
          "PROFILE is one of these, or several joined by +:\n",
          NODES_MOST);
  sim_profiles_print(stderr);
  exit(2);
}

static void __attribute__((noreturn)) refuse(const char *value, const char *problem) {
  fprintf(stderr, "sim: '%s' %s\n", value, problem);
  usage();
}

static uint64_t arg(int argc, char **argv, int i) {
  if (argc <= i) return 0;
  if (!argv[i][0] || argv[i][strspn(argv[i], "0123456789")])
    refuse(argv[i], "is not a whole number of 0 or more");
  return strtoull(argv[i], NULL, 10);
}

int main(int argc, char **argv) {
  setvbuf(stdout, NULL, _IOLBF, 0);
  if (argc > 1 && strcmp(argv[1], "breakages") == 0) return breakages(argv[0], argv[2]);
  if (argc < 4) usage();
  if (arg(argc, argv, 3) == 0) refuse(argv[3], "seeds would test nothing");
  if (arg(argc, argv, 4) > NODES_MOST) refuse(argv[4], "nodes are too many");
  job j = {.seed = arg(argc, argv, 2),
           .count = arg(argc, argv, 3),
           .nodes = (int)arg(argc, argv, 4),
           .faults = (int)arg(argc, argv, 5)};
  int breakage = breakage_wanted();
  breakage_choose(breakage);
  if (strcmp(argv[1], "profiles") == 0) return run_profiles(j.seed, j.count);
  if (breakage && strcmp(argv[1], "breakage") == 0)
    j.profile = breakage_profile(breakage);
  else if (!sim_profile_parse(argv[1], &j.profile))
    refuse(argv[1], "is not a profile, or a combination of profiles");
  if (is_one("TRACE")) {
    history(&j, shared(), j.seed, true);
    return 0;
  }
  sim_totals total = {0};
  run(&j, &total);
  report(&total, &j, cpu_seconds());
  return j.failed || j.missed;
}
