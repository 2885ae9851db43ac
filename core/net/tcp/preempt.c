/* Preemption, the part that knows threads and signals: the standby looks at each tick whether one
 * slice of Lua goes on too long, and signals the thread that runs it; the handler calls back there.
 *
 * The interpreter's thread publishes a slice's number, its thread, and when others want the
 * interpreter, as relaxed atomics. An old value costs a needless signal or a tick, but never a
 * wrong yield: the handler compares numbers, and the hook that it arms asks again.
 *
 * Races:
 * 1. A slice ends while a signal is on its way. Signals carry the number of the slice that they are
 *    for (`asked`); the handler drops one of another slice.
 * 2. The thread ends while the standby signals it. It is named by its id, not by its pthread_t: an
 *    id that is gone gives an error, and one used again gets a signal that means nothing to it.
 * 3. SIGURG of somebody else: `here`, of the thread that the handler runs on, has asked for
 *    nothing. Then whoever handled SIGURG before gets it.
 * 4. Slices of two loops inside each other on one thread: the handler knows the inner one. What the
 *    outer one has asked for meanwhile is lost, and asked for again after AGAIN_MS.
 * 5. The host changes the signal's disposition or the thread's mask (preempt_signal.c). The
 *    disposition is checked before each signal. The mask is checked when the host calls phub's
 *    loop, and after a signal that was not answered. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "net/tcp/sampling.h"
#include "net/tcp/tcp_int.h"

enum {
  TICK_MS = 5,
  SLACK_US = 500,   /* a tick may come that early */
  PROGRESS_US = 50, /* CPU time since the last tick, below which the thread rather waits */
  ALONE_MS = 100,   /* how often a slice that nobody waits for is looked into */
  STARVED_MS = 300, /* ... at least, by the clock, as long as it runs at all */
  AGAIN_MS = 100,   /* CPU time after which a signal counts as lost */
  NEAR_MS = 100,    /* how long after a signal slices are watched closely */
  CLOSER = 5        /* times as often */
};

static PH__IN_THREAD ph__preempt *here; /* the slice that this thread is in */
static PH__IN_THREAD pid_t thread_id;

#define LOAD(x)     atomic_load_explicit(&(x), memory_order_relaxed)
#define STORE(x, v) atomic_store_explicit(&(x), v, memory_order_relaxed)
#define HANDLER()   atomic_signal_fence(memory_order_seq_cst)

/* ---- the handler ---- */

static char sample_mark; /* its address is the value of a sampling timer's signal */

static void on_signal(int signum, siginfo_t *info, void *context) {
  int saved = errno;
  ph__preempt *p = here;
  uint64_t asked = p ? atomic_exchange(&p->asked, 0) : 0;
  /* Two pending signals may arrive as one, so a sample serves `asked` too. */
  bool is_sample = info && info->si_code == SI_TIMER && info->si_value.sival_ptr == &sample_mark;
  if (asked && asked == LOAD(p->slice)) p->interrupt(p->ctx);
  if (is_sample && p && p->sample) p->sample(p->sample_ctx, 1 + info->si_overrun);
  if (!asked && !is_sample) ph__sigurg_forward(signum, info, context);
  errno = saved;
}

/* The only thread of a forked process has a new id, and no standby watches it. */
static void forked(void) {
  thread_id = 0;
  here = NULL;
}

static void watch_forks(void) {
  pthread_atfork(NULL, NULL, forked);
}

void ph__preempt_install(ph_loop *l) {
  if (l->preempt.interrupt) ph__sigurg_claim(on_signal);
}

/* ---- the interpreter's side ---- */

void ph_loop_preempt(ph_loop *l, void (*interrupt)(void *ctx), void *ctx) {
  l->preempt.interrupt = interrupt;
  l->preempt.ctx = ctx;
  STORE(l->preempt.length, PH_MS(TICK_MS));
}

void ph_loop_time_slice(ph_loop *l, uint64_t ms) {
  STORE(l->preempt.length, ms < UINT32_MAX ? PH_MS(ms) : PH_MS(UINT32_MAX));
}

uint64_t ph_slice_length(const ph_loop *l) {
  return LOAD(l->preempt.length);
}

static void know_thread(ph_loop *l) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  ph__preempt *p = &l->preempt;
  clockid_t clock;
  pthread_once(&once, watch_forks);
  if (!thread_id) thread_id = gettid();
  if (pthread_getcpuclockid(pthread_self(), &clock) != 0) clock = CLOCK_MONOTONIC;
  STORE(p->clock, clock);
  STORE(p->thread, thread_id);
  STORE(p->known, thread_id);
  if (p->interrupt && !l->simulated) ph__sigurg_unblock();
}

void ph_loop_recheck_thread(ph_loop *l) {
  STORE(l->preempt.known, 0);
}

void ph_slice_begin(ph_loop *l, uint64_t due) {
  ph__preempt *p = &l->preempt;
  STORE(p->due, due);
  STORE(p->stirred, false);
  p->outer = here;
  here = p;
  HANDLER();
  /* A signal that was blocked arrives in there, and has to find `here`. */
  if (!thread_id || LOAD(p->known) != thread_id) know_thread(l);
  STORE(p->slice, LOAD(p->slice) + 1);
}

void ph_slice_end(ph_loop *l) {
  ph__preempt *p = &l->preempt;
  STORE(p->slice, LOAD(p->slice) + 1);
  HANDLER();
  here = p->outer;
}

void ph_slice_renew(ph_loop *l) {
  STORE(l->preempt.slice, LOAD(l->preempt.slice) + 2);
}

uint64_t ph_slice_number(const ph_loop *l) {
  return LOAD(l->preempt.slice);
}

void ph_slice_armed(ph_loop *l, bool armed) {
  STORE(l->preempt.armed, armed);
}

atomic_bool *ph_slice_stir(ph_loop *l) {
  return &l->preempt.stirred;
}

bool ph_slice_wanted(ph_loop *l, uint64_t due) {
  STORE(l->preempt.stirred, false);
  STORE(l->preempt.due, due);
  return ph__preempt_waits(l, ph_now(l->env));
}

uint64_t ph_slice_cpu(void) {
  struct timespec ts;
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts);
  return (uint64_t)ts.tv_sec * 1000000000u + (uint64_t)ts.tv_nsec;
}

void ph__preempt_forget(ph_loop *l) {
  ph_sampling_stop(l);
  if (here == &l->preempt) here = NULL;
}

/* ---- sampling ---- */

#ifndef sigev_notify_thread_id /* older versions of glibc lack the documented name */
#define sigev_notify_thread_id _sigev_un._tid
#endif

int ph_sampling_start(ph_loop *l, long interval, ph_sample_fn sample, void *ctx) {
  ph__preempt *p = &l->preempt;
  if (p->sample) return EBUSY;
  ph__preempt_install(l);
  struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGURG};
  event.sigev_value.sival_ptr = &sample_mark;
  event.sigev_notify_thread_id = gettid();
  if (timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &p->sample_timer) != 0) return errno;
  p->sample_ctx = ctx;
  p->sample = sample;
  struct itimerspec times = {.it_interval.tv_nsec = interval, .it_value.tv_nsec = interval};
  int err = timer_settime(p->sample_timer, 0, &times, NULL) == 0 ? 0 : errno;
  if (err) ph_sampling_stop(l);
  return err;
}

void ph_sampling_stop(ph_loop *l) {
  if (!l->preempt.sample) return;
  l->preempt.sample = NULL;
  timer_delete(l->preempt.sample_timer);
}

/* ---- the standby's side ---- */

bool ph__preempt_waits(ph_loop *l, uint64_t now) {
  if (LOAD(l->preempt.due) <= now || LOAD(l->preempt.stirred)) return true;
  if (atomic_load(&l->woken) || LOAD(l->preempt.unread)) return true;
  return (l->hooks.waits && l->hooks.waits(l->hooks.ctx)) || ph__watch_readable(l);
}

static bool cpu_of(ph__preempt *p, uint64_t *out) {
  struct timespec ts;
  if (clock_gettime(LOAD(p->clock), &ts) != 0) return false;
  *out = (uint64_t)ts.tv_sec * 1000000000u + (uint64_t)ts.tv_nsec;
  return true;
}

/* A signal, or the hook that it armed, is on its way. One that was lost (the user has set a hook of
 * his own in the moment between) is sent again. */
static bool under_way(ph__preempt *p, uint64_t cpu) {
  if (!LOAD(p->armed) && atomic_load(&p->asked) != p->seen) return false;
  return cpu - p->asked_cpu < PH_MS(AGAIN_MS);
}

/* Nobody reads the sockets until the standby takes over the loop, many slices later. */
static void look_at_sockets(const ph_loop *l, ph__preempt *p) {
  struct pollfd set = {.fd = uv_backend_fd(&l->uv), .events = POLLIN};
  if (poll(&set, 1, 0) == 1) STORE(p->unread, true);
}

static bool too_long(ph_loop *l, ph__preempt *p, uint64_t now, uint64_t cpu) {
  if (now - p->since + SLACK_US * 1000 < LOAD(p->length)) return false;
  look_at_sockets(l, p);
  if (ph__preempt_waits(l, now) || cpu - p->looked_cpu >= PH_MS(ALONE_MS)) return true;
  /* Under a CPU quota that much CPU time takes seconds, and the slice would count as blocked. */
  return now - (p->asked_at > p->since ? p->asked_at : p->since) >= PH_MS(STARVED_MS);
}

/* SA_RESTART does not keep usleep and its like from ending early: so a thread that waits in the
 * system must not be signalled. Its CPU time says that it has run since the last tick, the kernel
 * whether it does now; where /proc cannot be read, the first must do. */
static bool sleeps(pid_t thread) {
  char text[128];
  ph__thread_file(thread, "stat", text, sizeof text);
  const char *name_end = strrchr(text, ')'); /* id (name) state ... */
  return name_end && name_end[1] && name_end[2] != 'R';
}

static void warn_once(ph_loop *l, const char *problem, const char *detail) {
  if (l->preempt.has_warned) return;
  l->preempt.has_warned = true;
  ph_logf(l->env, PH_LOG_WARN, "processes cannot be preempted: %s: %s", problem, detail);
}

/* Only a thread itself can change its mask, which it does when its next slice begins. */
static void check_mask(ph_loop *l, pid_t thread) {
  uint64_t unanswered = atomic_load(&l->preempt.asked);
  if (!unanswered) return;
  ph_loop_recheck_thread(l);
  bool has_waited_long = unanswered == l->preempt.seen; /* for AGAIN_MS */
  if (has_waited_long && ph__sigurg_is_blocked(thread))
    warn_once(l, "SIGURG is blocked", "the program has changed the signal mask of Lua's thread");
}

static void ask(ph_loop *l, uint64_t now, uint64_t cpu) {
  ph__preempt *p = &l->preempt;
  pid_t thread = LOAD(p->thread);
  if (sleeps(thread)) return;
  check_mask(l, thread);
  ph__sigurg_claim(on_signal);
  p->asked_at = now;
  p->looked_cpu = p->asked_cpu = cpu;
  atomic_store(&p->asked, p->seen);
  long rc = syscall(SYS_tgkill, getpid(), thread, SIGURG); /* musl has no function for it */
  bool has_failed = rc < 0 && errno != ESRCH;              /* race 2 */
  if (has_failed) warn_once(l, "SIGURG cannot be sent", strerror(errno));
}

/* The age of a slice counts from the first tick that sees it, so a slice may last up to one tick
 * too long. Beside a process that has to be interrupted in each slice, all others would wait that
 * much longer each time. So slices are watched more closely for a while after a signal. */
static uint64_t next_tick(const ph__preempt *p, uint64_t now) {
  uint64_t length = LOAD(p->length), tick = length < PH_MS(TICK_MS) ? length : PH_MS(TICK_MS);
  return now - p->asked_at < PH_MS(NEAR_MS) ? tick / CLOSER : tick;
}

uint64_t ph__preempt_tick(ph_loop *l, uint64_t now) {
  ph__preempt *p = &l->preempt;
  if (!p->interrupt) return PH_NEVER;
  uint64_t slice = LOAD(p->slice), cpu;
  if (!(slice & 1) || !cpu_of(p, &cpu)) return next_tick(p, now);
  if (slice != p->seen) {
    p->seen = slice;
    p->since = now;
    p->last_cpu = p->looked_cpu = cpu;
    return next_tick(p, now);
  }
  bool ran = cpu - p->last_cpu >= PROGRESS_US * 1000;
  p->last_cpu = cpu;
  if (!under_way(p, cpu) && ran && too_long(l, p, now, cpu)) ask(l, now, cpu);
  return next_tick(p, now);
}
