/* Runs one program for phub.os_process, and ends with it all that it started.
 *
 *     keeper STOP_SIGNAL all|main STOP_TIMEOUT_MS DIRECTORY OUTPUT FILES PROGRAM [ARGUMENT...]
 *
 * FILES is the soft limit on open files, or 0 for that of the node.
 *
 * Descriptor 3 is a socket (SOCK_SEQPACKET) whose other end only the node holds. The keeper sends:
 *     F text       the program could not be started
 *     S            it runs
 *     O bytes      what it has written, unless OUTPUT is a file for that
 *     W text       something that the log should say
 *     X status     it has ended with this wait status, and so has all that it started
 * The node sends:
 *     T            stop it: the stop signal goes to all, or to the program alone
 *     S number     a signal for the program alone
 * When the node closes the socket, or the kernel does so after `kill -9`, everything is killed at
 * once. So it is when descriptor 4, a timer, fires: the node has not put that off in time. It is
 * stopped, or cut off, and others may start the program.
 *
 * The keeper is the subreaper of all that the program starts: a process whose parent ends becomes a
 * child of the keeper, whatever session or group it is in. So none gets out of reach, and all is
 * over when no child is left. The keeper has a session of its own: Ctrl-C reaches the node alone,
 * which then stops the program. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "keeper.h"

enum { AGAIN_MS = 10 };

static int stop_signal, stop_timeout;
static bool stop_main;      /* it goes to the program alone */
static pid_t node, program; /* 0: it has ended */
static pid_t group;         /* the program's, and that of most processes that it starts */
static int status;          /* of the program */
static bool stops;          /* all have to end, */
static long long kill_at;   /* ... and what is left then is killed, ms */

static long long now(void) {
  struct timespec ts;
  clock_gettime(CLOCK_MONOTONIC, &ts);
  return ts.tv_sec * 1000LL + ts.tv_nsec / 1000000;
}

static void send_packet(char what, const void *p, size_t n, int flags) {
  struct iovec parts[] = {{&what, 1}, {(void *)p, n}};
  struct msghdr m = {.msg_iov = parts, .msg_iovlen = 2};
  (void)sendmsg(NODE, &m, flags | MSG_NOSIGNAL); /* a poll shows that the node has gone */
}

void say(char what, const void *p, size_t n) {
  send_packet(what, p, n, 0);
}

void warn(const char *format, ...) {
  char text[1000];
  va_list args;
  va_start(args, format);
  vsnprintf(text, sizeof text, format, args);
  va_end(args);
  send_packet('W', text, strlen(text), MSG_DONTWAIT);
}

static void refuse(const char *what, const char *name) {
  char text[600];
  snprintf(text, sizeof text, "%s %.500s: %s", what, name, strerror(errno));
  say('F', text, strlen(text));
  exit(1);
}

/* ---- Ending ------------------------------------------------------------------------------------
 */

/* true: no child is left */
static bool reap(void) {
  int st;
  pid_t pid;
  while ((pid = waitpid(-1, &st, WNOHANG)) > 0) {
    if (pid != program) continue;
    program = 0;
    status = st;
  }
  return pid < 0 && errno == ECHILD;
}

static void kill_all(void) {
  do {
    signal_family(group, SIGKILL);
    usleep(1000);
  } while (!reap());
  output_end(false);
  exit(0);
}

static void stop_with(int signum) {
  if (!stop_main)
    signal_family(group, signum);
  else if (program)
    kill(program, signum);
}

static void stop(void) {
  kill_at = now() + stop_timeout;
  stops = true;
  output_hurry();
  stop_with(stop_signal);
  stop_with(SIGCONT); /* SIGSTOP may have halted some, which would not notice */
}

/* The program has ended, and processes that it has started are left. They end, too. */
static void ended(void) {
  bool by_itself = !stops && WIFEXITED(status) && WEXITSTATUS(status) == 0;
  if (by_itself && signal_family(group, 0)) /* as a daemon does */
    warn("it has ended with 0 and left other processes running, which are stopped now. If it goes "
         "to the background, tell it to stay in the foreground");
  if (!stops) stop();
  if (stop_main) kill_at = 0;
}

/* ---- Starting ----------------------------------------------------------------------------------
 */

/* In the new process. What fails is told by `failed`, which a program that begins closes. */
static void begin(char **argv, int output, int failed) {
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  setpgid(0, 0);
  if (output == 0 || (dup2(output, 1) >= 0 && dup2(output, 2) >= 0)) execvp(argv[0], argv);
  int err = errno;
  (void)!write(failed, &err, sizeof err);
  _exit(127);
}

/* A start that was under way while the node was paused may come after another node's. */
static bool has_timer_fired(void) {
  struct pollfd timer = {TIMER, POLLIN, 0};
  return poll(&timer, 1, 0) > 0;
}

static void start(char **argv, int output) {
  int failed[2], err;
  if (has_timer_fired()) {
    errno = ETIME;
    refuse("the hub has no lease to start", argv[0]);
  }
  if (pipe2(failed, O_CLOEXEC) != 0 || !output_run()) refuse("cannot start", argv[0]);
  program = fork();
  if (program < 0) refuse("cannot start", argv[0]);
  if (program == 0) begin(argv, output, failed[1]);
  group = program;
  close(failed[1]);
  if (output) close(output);
  if (read(failed[0], &err, sizeof err) == sizeof err) {
    waitpid(program, NULL, 0);
    errno = err;
    refuse("cannot run", argv[0]);
  }
  close(failed[0]);
  say('S', NULL, 0);
}

/* The program gets none of the node's descriptors. Those that the node itself lacks, stdout for
 * example, are open here: else the next pipe would take their place. */
static void tidy_descriptors(void) {
  DIR *open_ones = opendir("/proc/self/fd");
  for (const struct dirent *e; open_ones && (e = readdir(open_ones));)
    if (atoi(e->d_name) > TIMER && atoi(e->d_name) != dirfd(open_ones)) close(atoi(e->d_name));
  if (open_ones) closedir(open_ones);
  for (int fd; (fd = open("/dev/null", O_RDWR)) >= 0;) {
    if (fd < NODE) continue;
    close(fd);
    break;
  }
  fcntl(NODE, F_SETFD, FD_CLOEXEC);
  fcntl(TIMER, F_SETFD, FD_CLOEXEC);
}

static void limit_files(int count) {
  struct rlimit limit;
  if (count == 0 || getrlimit(RLIMIT_NOFILE, &limit) < 0) return;
  limit.rlim_cur = (rlim_t)count;
  (void)setrlimit(RLIMIT_NOFILE, &limit);
}

/* Signals that the keeper hears: of its children, and that the node has ended. */
static int hear(void) {
  sigset_t set;
  sigfillset(&set);
  sigprocmask(SIG_SETMASK, &set, NULL);
  return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* ---- Running -----------------------------------------------------------------------------------
 */

static void look_at_node(short events) {
  struct {
    char what, number;
  } word = {0, 0};
  if (events & (POLLHUP | POLLERR) || getppid() != node) kill_all();
  if (!(events & POLLIN)) return;
  if (recv(NODE, &word, sizeof word, MSG_DONTWAIT) == 0) kill_all();
  if (word.what == 'T' && !stops) stop();
  if (word.what == 'S' && program && kill(program, word.number) != 0)
    warn("it cannot be sent a signal: %s", strerror(errno));
}

static int time_left(void) {
  long long left = kill_at - now();
  return !stops ? -1 : left > 0 ? (int)left : 0;
}

/* until no process is left */
static void watch(int signals) {
  for (;;) {
    struct pollfd p[] = {{NODE, POLLIN, 0}, {signals, POLLIN, 0}, {TIMER, POLLIN, 0}};
    poll(p, 3, time_left());
    if (p[2].revents) kill_all();
    look_at_node(p[0].revents);
    struct signalfd_siginfo info[8];
    while (read(signals, info, sizeof info) > 0) {
    }
    bool ran = program != 0;
    if (reap()) return;
    if (ran && !program) ended();
    if (stops && now() >= kill_at) {
      signal_family(group, SIGKILL);
      kill_at = now() + AGAIN_MS;
    }
  }
}

int main(int argc, char **argv) {
  if (argc < 8) {
    fprintf(stderr, "phub starts this program for phub.os_process\n");
    return 2;
  }
  node = getppid();
  prctl(PR_SET_NAME, "phub-keeper");
  stop_signal = atoi(argv[1]);
  stop_main = strcmp(argv[2], "main") == 0;
  stop_timeout = atoi(argv[3]);
  tidy_descriptors();
  limit_files(atoi(argv[6]));
  setsid();
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  int signals = hear();
  if (*argv[4] && chdir(argv[4]) != 0) refuse("cannot enter", argv[4]);
  int output = output_begin(argv[5]);
  if (output < 0) refuse("cannot write to", argv[5]);
  start(argv + 7, output);
  watch(signals);
  output_end(true);
  say('X', &status, sizeof status);
  return 0;
}
