/* Programs that phub.os_process runs: each has a keeper (lua/keeper/keeper.c), which starts it and
 * ends all that it has started. The keeper is a program of its own that is part of this library: it
 * is run from memory, so nothing else has to be installed.
 *
 * The two talk through a socket, one packet a message. When the socket is closed the keeper kills
 * everything and ends. A thread waits for that end, as nobody else may be there any more. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/thread.h"
#include "hubs/hubs.h"
#include "io/file_limit.h"
#include "io/io.h"
#include "net/tcp/loop.h"

static const unsigned char keeper_image[] = {
#embed "keeper"
};

extern char **environ;

static const char program_name[] = "phub.program";

enum { KEEPER_SOCKET = 3, KEEPER_TIMER = 4, ABOVE = 10, PACKET = 32 * 1024 + 1 };
enum { STACK_SIZE = 128 * 1024 }; /* of the thread, which only waits */

typedef struct program {
  int fd; /* -1: closed */
  pid_t keeper;
} program;

/* ---- Signals by name ---------------------------------------------------------------------------
 */

static const struct {
  const char *name;
  int number;
} signals[] = {{"TERM", SIGTERM}, {"INT", SIGINT},   {"HUP", SIGHUP},       {"QUIT", SIGQUIT},
               {"KILL", SIGKILL}, {"USR1", SIGUSR1}, {"USR2", SIGUSR2},     {"ABRT", SIGABRT},
               {"ALRM", SIGALRM}, {"BUS", SIGBUS},   {"CONT", SIGCONT},     {"FPE", SIGFPE},
               {"ILL", SIGILL},   {"PIPE", SIGPIPE}, {"SEGV", SIGSEGV},     {"SYS", SIGSYS},
               {"TRAP", SIGTRAP}, {"XCPU", SIGXCPU}, {"XFSZ", SIGXFSZ},     {"WINCH", SIGWINCH},
               {"STOP", SIGSTOP}, {"TSTP", SIGTSTP}, {"TTIN", SIGTTIN},     {"TTOU", SIGTTOU},
               {"URG", SIGURG},   {"CHLD", SIGCHLD}, {"VTALRM", SIGVTALRM}, {"PROF", SIGPROF},
               {"IO", SIGIO},     {"PWR", SIGPWR}};
enum { SIGNALS = sizeof signals / sizeof *signals };

static int signal_number(const char *name) {
  for (int i = 0; i < SIGNALS; i++)
    if (strcmp(signals[i].name, name) == 0) return signals[i].number;
  return 0;
}

/* ---- Starting ----------------------------------------------------------------------------------
 */

#ifndef MFD_EXEC /* Linux 6.3 */
#define MFD_EXEC 0x0010U
#endif

static int write_keeper(int fd) {
  const unsigned char *end = keeper_image + sizeof keeper_image;
  for (const unsigned char *at = keeper_image; at < end;) {
    ssize_t n = write(fd, at, (size_t)(end - at));
    if (n < 0) return errno;
    at += n;
  }
  return 0;
}

/* The keeper as a file that can be executed: in memory, or in a folder. 0, or what errno says */
static int in_memory(int *fd) {
  *fd = memfd_create("phub-keeper", MFD_CLOEXEC | MFD_EXEC);
  if (*fd < 0 && errno == EINVAL) *fd = memfd_create("phub-keeper", MFD_CLOEXEC);
  return *fd < 0 ? errno : write_keeper(*fd);
}

static int in_folder(const char *folder, int *fd) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/phub-keeper-XXXXXX", folder);
  int writer = mkostemp(path, O_CLOEXEC);
  if (writer < 0) return errno;
  int err = fchmod(writer, 0700) != 0 ? errno : write_keeper(writer);
  if (!err && (*fd = open(path, O_RDONLY | O_CLOEXEC)) < 0) err = errno;
  unlink(path);
  close(writer); /* what is open for writing cannot be executed */
  return err;
}

typedef struct keeper_files { /* both above KEEPER_TIMER */
  int socket, timer;
} keeper_files;

/* in the keeper: these are descriptors 3 and 4, standard input is empty, signals are as in a new
 * shell */
static int prepare(posix_spawn_file_actions_t *files, posix_spawnattr_t *attr, keeper_files its) {
  sigset_t none, all;
  sigemptyset(&none);
  sigfillset(&all);
  posix_spawnattr_setsigmask(attr, &none);
  posix_spawnattr_setsigdefault(attr, &all);
  posix_spawnattr_setflags(attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  int err = posix_spawn_file_actions_addopen(files, 0, "/dev/null", O_RDONLY, 0);
  if (!err) err = posix_spawn_file_actions_adddup2(files, its.socket, KEEPER_SOCKET);
  return err ? err : posix_spawn_file_actions_adddup2(files, its.timer, KEEPER_TIMER);
}

/* err: why there is no file; closes it */
static int spawn_file(program *p, int err, int fd, keeper_files its, char **argv, char **env) {
  posix_spawn_file_actions_t files;
  posix_spawnattr_t attr;
  char path[40];
  snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
  posix_spawn_file_actions_init(&files);
  posix_spawnattr_init(&attr);
  if (!err) err = prepare(&files, &attr, its);
  if (!err) err = posix_spawn(&p->keeper, path, &files, &attr, argv, env);
  posix_spawnattr_destroy(&attr);
  posix_spawn_file_actions_destroy(&files);
  if (fd >= 0) close(fd);
  return err;
}

/* A system may forbid to execute what is in memory (vm.memfd_noexec = 2, a security module), and
 * mount some folders with noexec. */
static int spawn(program *p, keeper_files its, char **argv, char **env) {
  const char *folders[] = {getenv("XDG_RUNTIME_DIR"), getenv("TMPDIR"), "/tmp", "/var/tmp",
                           "/dev/shm"};
  int fd, err = in_memory(&fd), first = spawn_file(p, err, fd, its, argv, env);
  if (first != EACCES && first != EPERM && first != ENOSYS) return first;
  for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
    fd = -1;
    err = folders[i] ? in_folder(folders[i], &fd) : ENOENT;
    if (spawn_file(p, err, fd, its, argv, env) == 0) return 0;
  }
  return first;
}

static int run(lph_ctx *ctx, program *p, char **argv, char **env) {
  int fds[2], err = 0;
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0) return errno;
  keeper_files its = {.socket = fcntl(fds[1], F_DUPFD_CLOEXEC, ABOVE), .timer = -1};
  if (its.socket < 0 || (its.timer = lph_deadline_timer(ctx, lph_self(ctx))) < 0) err = errno;
  close(fds[1]);
  if (!err) err = spawn(p, its, argv, env);
  if (its.socket >= 0) close(its.socket);
  if (its.timer >= 0) close(its.timer);
  if (err) {
    close(fds[0]);
    return err;
  }
  fcntl(fds[0], F_SETFL, O_NONBLOCK);
  p->fd = fds[0];
  return 0;
}

/* the list of strings at idx, behind those that are there, as execve wants it [-0, +1] */
static char **strings(lua_State *L, int idx, int before, int after) {
  int n = (int)luaL_len(L, idx);
  luaL_checkstack(L, 4, NULL);
  char **list = lua_newuserdatauv(L, (size_t)(before + n + after + 1) * sizeof *list, 0);
  for (int i = 0; i < n; i++) {
    lua_rawgeti(L, idx, i + 1);
    list[before + i] = (char *)luaL_checkstring(L, -1); /* the table keeps it */
    lua_pop(L, 1);
  }
  list[before + n] = NULL;
  return list;
}

/* "NAME=value" and "NAME", which takes it away, at idx; before what this program has [-0, +1] */
static char **environment(lua_State *L, int idx) {
  int have = 0, given = (int)luaL_len(L, idx), n = 0;
  while (environ[have]) have++;
  char **changes = strings(L, idx, 0, 0);
  char **env = lua_newuserdatauv(L, (size_t)(given + have + 1) * sizeof *env, 0);
  for (int i = 0; i < given; i++)
    if (strchr(changes[i], '=')) env[n++] = changes[i];
  for (int i = 0; i < have; i++) {
    bool changed = false;
    for (int j = 0; j < given && !changed; j++) {
      size_t len = strcspn(changes[j], "=");
      changed = strncmp(environ[i], changes[j], len) == 0 && environ[i][len] == '=';
    }
    if (!changed) env[n++] = environ[i];
  }
  env[n] = NULL;
  lua_remove(L, -2);
  return env;
}

/* program_start(command, environment, directory, output, stop signal, "all" or "main" to get it,
 * stop timeout) */
static int program_start(lua_State *L) {
  char signal[12], timeout[12], files[12];
  lph_ctx *ctx = lph_get(L);
  if (ctx->simulated) return lph_error(L, PH_ENOTSUP, LPH_NOT_SIMULATED, "os_process");
  if (ctx->forbids_effects) return lph_refuse_effect(L);
  luaL_checktype(L, 1, LUA_TTABLE);
  luaL_checktype(L, 2, LUA_TTABLE);
  snprintf(signal, sizeof signal, "%d", signal_number(luaL_checkstring(L, 5)));
  snprintf(timeout, sizeof timeout, "%d", (int)luaL_checkinteger(L, 7));
  snprintf(files, sizeof files, "%d", lph_file_limit_original());
  enum { FIRST = 7 };
  char **argv = strings(L, 1, FIRST, 0);
  argv[0] = "phub-keeper";
  argv[1] = signal;
  argv[2] = (char *)luaL_checkstring(L, 6);
  argv[3] = timeout;
  argv[4] = (char *)luaL_checkstring(L, 3);
  argv[5] = (char *)luaL_checkstring(L, 4);
  argv[6] = files;
  char **env = environment(L, 2);
  program *p = lua_newuserdatauv(L, sizeof *p, 0);
  p->fd = -1;
  luaL_setmetatable(L, program_name);
  ph_stdio_hold();
  int err = run(ctx, p, argv, env);
  ph_stdio_release();
  if (err == EMFILE || err == ENFILE) return lph_error(L, PH_EFILES, NULL);
  return err ? lph_error(L, PH_EIO, "no program can be started: %s", strerror(err)) : 1;
}

/* ---- A program that runs -----------------------------------------------------------------------
 */

static program *check(lua_State *L) {
  return luaL_checkudata(L, 1, program_name);
}

static void *wait_for_end(void *arg) {
  pid_t keeper = (pid_t)(intptr_t)arg;
  while (waitpid(keeper, NULL, 0) < 0 && errno == EINTR) {
  }
  return NULL;
}

static int program_close(lua_State *L) {
  program *p = check(L);
  if (p->fd < 0) return 0;
  close(p->fd);
  p->fd = -1;
  void *keeper = (void *)(intptr_t)p->keeper;
  if (ph_thread_start(NULL, STACK_SIZE, wait_for_end, keeper) < 0) wait_for_end(keeper);
  return 0;
}

/* Everything is killed. Once that is done, `receive` says "killed". */
static int program_kill(lua_State *L) {
  shutdown(check(L)->fd, SHUT_WR);
  return 0;
}

static int program_getfd(lua_State *L) {
  lua_pushinteger(L, check(L)->fd);
  return 1;
}

static int program_stop(lua_State *L) {
  (void)send(check(L)->fd, "T", 1, MSG_NOSIGNAL);
  return 0;
}

/* signal(name): to the program alone */
static int program_signal(lua_State *L) {
  char word[] = {'S', (char)signal_number(luaL_checkstring(L, 2))};
  (void)send(check(L)->fd, word, sizeof word, MSG_NOSIGNAL);
  return 0;
}

/* "exited", code, or "killed", signal */
static int ended(lua_State *L, const char *status, size_t n) {
  int st = 0;
  memcpy(&st, status, n < sizeof st ? n : sizeof st);
  if (!WIFSIGNALED(st)) {
    lua_pushliteral(L, "exited");
    lua_pushinteger(L, WEXITSTATUS(st));
    return 2;
  }
  int i = 0;
  while (i < SIGNALS && signals[i].number != WTERMSIG(st)) i++;
  lua_pushliteral(L, "killed");
  if (i < SIGNALS)
    lua_pushstring(L, signals[i].name);
  else
    lua_pushfstring(L, "%d", WTERMSIG(st));
  return 2;
}

/* receive(): nil when there is nothing, else "failed", text; "started"; "output", bytes; "warning",
 * text; "exited", code; "killed", signal */
static int program_receive(lua_State *L) {
  char packet[PACKET];
  ssize_t n = recv(check(L)->fd, packet, sizeof packet, 0);
  if (n < 0 && (errno == EAGAIN || errno == EINTR)) return 0;
  if (n <= 0) { /* somebody has killed the keeper */
    lua_pushliteral(L, "killed");
    lua_pushliteral(L, "KILL");
    return 2;
  }
  if (packet[0] == 'X') return ended(L, packet + 1, (size_t)n - 1);
  lua_pushstring(L, packet[0] == 'F'   ? "failed"
                    : packet[0] == 'S' ? "started"
                    : packet[0] == 'W' ? "warning"
                                       : "output");
  lua_pushlstring(L, packet + 1, (size_t)n - 1);
  return 2;
}

/* is_signal(name) */
static int program_is_signal(lua_State *L) {
  lph_get(L);
  lua_pushboolean(L, lua_type(L, 1) == LUA_TSTRING && signal_number(lua_tostring(L, 1)));
  return 1;
}

/* environment() -> { "NAME=value", ... } of this OS process */
static int program_environment(lua_State *L) {
  lph_get(L);
  lua_newtable(L);
  for (int i = 0; environ[i]; i++) {
    lua_pushstring(L, environ[i]);
    lua_rawseti(L, -2, i + 1);
  }
  return 1;
}

static const luaL_Reg methods[] = {
    {"getfd", program_getfd},   {"stop", program_stop},       {"kill", program_kill},
    {"signal", program_signal}, {"receive", program_receive}, {"close", program_close},
    {"__close", program_close}, {"__gc", program_close},      {NULL, NULL}};

static const luaL_Reg functions[] = {{"program_start", program_start},
                                     {"is_signal", program_is_signal},
                                     {"environment", program_environment},
                                     {NULL, NULL}};

void lph_open_program(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  if (luaL_newmetatable(L, program_name)) {
    luaL_setfuncs(L, methods, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
  }
  lua_pop(L, 1);
}
