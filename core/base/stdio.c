/* Descriptors 0, 1 and 2 belong to the program, also when it runs without stdin, stdout or stderr
 * or closes them: what the program prints must not go to a peer, because a connection was given the
 * free number.
 *
 * Whatever opens a descriptor for phub does it between ph_stdio_hold and ph_stdio_release.
 * Meanwhile the free ones of the three are taken by descriptors of O_PATH. Reading and writing
 * these fails with EBADF, as it does with closed ones, and a program that is started meanwhile does
 * not get them. */
#include "base/stdio.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

enum { STDIO = 3 };

static struct {
  pthread_mutex_t mutex;
  int holders;
  bool taken[STDIO];
} stdio = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void take_free(void) {
  for (int i = 0; i < STDIO; i++) {
    if (fcntl(i, F_GETFD) >= 0) continue;
    int fd = open("/", O_PATH | O_CLOEXEC);
    if (fd >= STDIO)
      close(fd); /* another thread of the program was faster */
    else if (fd >= 0)
      stdio.taken[fd] = true;
  }
}

/* but not what the program has put there meanwhile, by dup2 */
static void give_back(void) {
  for (int i = 0; i < STDIO; i++) {
    if (!stdio.taken[i]) continue;
    stdio.taken[i] = false;
    int flags = fcntl(i, F_GETFL);
    if (flags >= 0 && (flags & O_PATH)) close(i);
  }
}

void ph_stdio_hold(void) {
  int saved = errno;
  pthread_mutex_lock(&stdio.mutex);
  stdio.holders++;
  take_free();
  pthread_mutex_unlock(&stdio.mutex);
  errno = saved;
}

void ph_stdio_release(void) {
  int saved = errno;
  pthread_mutex_lock(&stdio.mutex);
  if (--stdio.holders == 0) give_back();
  pthread_mutex_unlock(&stdio.mutex);
  errno = saved;
}

/* ---- forks ---- */

/* A forked child makes descriptors too: libuv opens a pipe in it. */
static void before_fork(void) {
  ph_stdio_hold();
  pthread_mutex_lock(&stdio.mutex);
}

static void after_fork(void) {
  pthread_mutex_unlock(&stdio.mutex);
  ph_stdio_release();
}

static void in_child(void) {
  stdio.holders = 1; /* no other thread is there any more */
  after_fork();
}

static void watch_forks(void) {
  pthread_atfork(before_fork, after_fork, in_child);
}

void ph__stdio_watch_forks(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, watch_forks);
}
