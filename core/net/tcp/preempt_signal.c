/* The path of SIGURG to the interpreter's thread: its disposition, and that thread's mask.
 *
 * Both belong to the host, which may change them at any time, so preempt.c checks them again and
 * again. A handler that phub displaces gets every SIGURG that is not phub's.
 *
 * A displaced handler may have displaced phub's earlier, and call it in turn. That nested call goes
 * on to the handler before, so the chain has no cycle. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "net/tcp/tcp_int.h"

enum { KEPT = 8 };

static struct {
  pthread_mutex_t mutex;          /* of those who add one; the signal's handler takes no lock */
  struct sigaction actions[KEPT]; /* a ring */
  atomic_uint count;
} displaced = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static PH__IN_THREAD unsigned depth; /* calls of displaced handlers that this thread is in */

void ph__sigurg_forward(int signum, siginfo_t *info, void *context) {
  unsigned count = atomic_load(&displaced.count);
  if (depth >= count || depth >= KEPT - 1) return;
  const struct sigaction *action = &displaced.actions[(count - 1 - depth) % KEPT];
  if (action->sa_handler == SIG_DFL || action->sa_handler == SIG_IGN) return;
  depth++;
  if (action->sa_flags & SA_SIGINFO)
    action->sa_sigaction(signum, info, context);
  else
    action->sa_handler(signum);
  depth--;
}

static void lock(void) {
  pthread_mutex_lock(&displaced.mutex);
}

static void unlock(void) {
  pthread_mutex_unlock(&displaced.mutex);
}

static void watch_forks(void) {
  pthread_atfork(lock, unlock, unlock);
}

static void keep_displaced(const struct sigaction *action) {
  unsigned count = atomic_load(&displaced.count);
  if (count && displaced.actions[(count - 1) % KEPT].sa_handler == action->sa_handler) return;
  displaced.actions[count % KEPT] = *action;
  atomic_store(&displaced.count, count + 1);
}

void ph__sigurg_claim(void (*handler)(int signum, siginfo_t *info, void *context)) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  struct sigaction found;
  struct sigaction ours = {.sa_sigaction = handler,
                           .sa_flags = SA_SIGINFO | SA_RESTART | SA_ONSTACK};
  sigemptyset(&ours.sa_mask);
  pthread_once(&once, watch_forks);
  lock();
  if (sigaction(SIGURG, NULL, &found) == 0) {
    bool is_ours = found.sa_sigaction == handler;
    if (!is_ours) keep_displaced(&found); /* before the handler may need it */
    /* A host that saves and restores the handler with signal() loses its flags. */
    if (!is_ours || !(found.sa_flags & SA_SIGINFO)) sigaction(SIGURG, &ours, NULL);
  }
  unlock();
}

void ph__sigurg_unblock(void) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGURG);
  pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}

bool ph__sigurg_is_blocked(pid_t thread) {
  static const char field[] = "SigBlk:";
  char text[4096];
  ph__thread_file(thread, "status", text, sizeof text);
  const char *line = strstr(text, field);
  if (!line) return false;
  unsigned long long mask = strtoull(line + strlen(field), NULL, 16);
  return mask >> (SIGURG - 1) & 1;
}

void ph__thread_file(pid_t thread, const char *name, char *text, size_t size) {
  char path[64];
  snprintf(path, sizeof path, "/proc/self/task/%d/%s", (int)thread, name);
  text[0] = '\0';
  ph_stdio_hold();
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  ph_stdio_release();
  if (fd < 0) return;
  ssize_t n = read(fd, text, size - 1);
  close(fd);
  text[n > 0 ? n : 0] = '\0';
}
