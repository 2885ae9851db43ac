/* Lua code that blocks the node: the log says for how long, and where that code is.
 *
 * The standby sees that the interpreter has neither come to the loop nor begun another slice. After
 * FIND_MS it finds out where Lua is. That is logged when the block is over, and of one that lasts
 * longer than TELL_MS also meanwhile, again and again after growing pauses.
 *
 * Only the interpreter's thread can read Lua's stack. It may wait in the system, and a signal would
 * end such a wait early (preempt.c). So the standby copies the OS process, as fork does. In the
 * copy no other thread runs, and what happens there has no effect here, not even a crash. */
#include <errno.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "net/tcp/tcp_int.h"

enum { FIND_MS = 1000, TELL_MS = 5000, PAUSE_GROWS = 4, COPY_S = 1 };

/* ---- The copy ---- */

/* ThreadSanitizer does not know that no other thread runs in the copy. */
#if defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define UNDER_TSAN 1
#endif
#endif
#if defined(__SANITIZE_THREAD__) || defined(UNDER_TSAN)
void AnnotateIgnoreReadsBegin(const char *file, int line);
void AnnotateIgnoreReadsEnd(const char *file, int line);
#else
#define AnnotateIgnoreReadsBegin(file, line) ((void)0)
#define AnnotateIgnoreReadsEnd(file, line)   ((void)0)
#endif

/* Ends it after COPY_S, should it wait for a lock that the interpreter's thread had. All other
 * signals stay blocked: a fault ends the copy without any handler. */
static void limit_copy(void) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGALRM);
  signal(SIGALRM, SIG_DFL);
  pthread_sigmask(SIG_UNBLOCK, &set, NULL);
  alarm(COPY_S);
  prctl(PR_SET_DUMPABLE, 0); /* no core file */
}

/* The copy shares the offsets of open files. Under valgrind, its exit would rewind the program's
 * input streams. */
static void close_files(void) {
  syscall(SYS_close_range, 0, ~0U, 0);
}

/* As fork, but the program hears nothing of it: no SIGCHLD, no end that its wait() would find. */
static pid_t copy_process(void) {
  return (pid_t)syscall(SYS_clone, 0, NULL, NULL, NULL, NULL);
}

/* What `find` has written into `shared` in a copy: 0, or an errno. */
static int ask_copy(const ph__blocked *b, ph_block *shared) {
  int status, rc;
  pid_t pid = copy_process();
  if (pid < 0) return errno;
  if (pid == 0) {
    limit_copy();
    close_files();
    AnnotateIgnoreReadsBegin(__FILE__, __LINE__);
    b->find(b->ctx, shared);
    AnnotateIgnoreReadsEnd(__FILE__, __LINE__);
    syscall(SYS_exit_group, 0); /* ThreadSanitizer sleeps in _exit */
  }
  do rc = waitpid(pid, &status, __WCLONE);
  while (rc < 0 && errno == EINTR);
  return rc == pid && status != 0 ? EFAULT : 0;
}

static int find(ph__blocked *b) {
  ph_block *shared =
      mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared == MAP_FAILED) return errno;
  int err = ask_copy(b, shared);
  if (!err) b->by = *shared;
  munmap(shared, sizeof *shared);
  return err;
}

/* ---- The standby's look ---- */

/* The time is rounded up: nobody has measured a longer block than the log tells. */
static void say(const ph_loop *l, const char *was, uint64_t ns) {
  const ph__blocked *b = &l->blocked;
  unsigned long long tenths = (ns + PH_MS(100) - 1) / PH_MS(100);
  ph_logf(l->env, PH_LOG_WARN, "the node %s blocked for %llu.%llu s by %s", was, tenths / 10,
          tenths % 10, b->by.text[0] ? b->by.text : "Lua code that could not be found");
}

static uint64_t last_step(const ph_loop *l) {
  return l->hooks.stepped ? l->hooks.stepped(l->hooks.ctx) : 0;
}

/* The block may have begun at any time since the last look, but not before the interpreter's last
 * step. */
static void begin(ph_loop *l, uint64_t last, uint64_t now) {
  ph__blocked *b = &l->blocked;
  uint64_t step = last_step(l);
  b->since = last > step ? last : step;
  if (b->since > now) b->since = now;
  b->next = PH_MS(FIND_MS);
  b->blocks = false;
  b->by.text[0] = '\0';
}

/* Where no copy can be made, a slice is surely Lua's. Otherwise the program may wait for work. */
static void look(ph_loop *l, uint64_t lasts) {
  ph__blocked *b = &l->blocked;
  int err = b->by.text[0] ? 0 : find(b);
  b->blocks = err ? b->slice & 1 : b->by.text[0] != '\0';
  b->next = b->blocks ? PH_MS(TELL_MS) : 2 * lasts;
  if (!b->blocks || lasts < PH_MS(TELL_MS)) return;
  say(l, "has been", lasts);
  b->next = PAUSE_GROWS * lasts;
}

void ph__blocked_begin(ph_loop *l, uint64_t now) {
  l->blocked.looked = now;
  l->blocked.seq = UINT64_MAX; /* the first look finds something new */
  l->blocked.blocks = false;
}

void ph__blocked_look(ph_loop *l, uint64_t now) {
  ph__blocked *b = &l->blocked;
  if (!b->find) return;
  uint64_t seq = atomic_load(&l->seq), slice = ph_slice_number(l);
  bool rested = b->rests;
  uint64_t last = rested ? now : b->looked;
  b->rests = ph__outer_rests(l);
  b->looked = now;
  if (seq != b->seq || slice != b->slice || rested || b->rests) {
    if (b->blocks) say(l, "was", now - b->since);
    b->seq = seq;
    b->slice = slice;
    begin(l, last, now);
    return;
  }
  if (now - last >= PH_MS(FIND_MS)) b->since += now - last; /* the whole OS process stood still */
  if (seq & 1 && now - b->since >= b->next) look(l, now - b->since);
}

/* Code that has begun later than that is not the cause of the whole stall. */
ph_blocker ph_loop_blocker(const ph_loop *l) {
  const ph__blocked *b = &l->blocked;
  bool is_cause = b->by.text[0] && b->since < last_step(l) + PH_MS(FIND_MS);
  return is_cause ? b->by.blocker : (ph_blocker){0};
}

void ph_loop_tell_blocked(ph_loop *l, void (*find_blocker)(void *ctx, ph_block *out), void *ctx) {
  l->blocked.find = find_blocker;
  l->blocked.ctx = ctx;
}
