#include "io/command.h"

#include <errno.h>
#include <fcntl.h>
#include <lauxlib.h>
#include <lualib.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/file_limit.h"

extern char **environ;

/* glibc has it since 2.34, musl does not. */
extern int close_from(posix_spawn_file_actions_t *files,
                      int from) __asm__("posix_spawn_file_actions_addclosefrom_np")
    __attribute__((weak));

static thread_local const sigset_t *blocked; /* NULL: another thread */

void lph_command_forked(void) {
  if (blocked) pthread_sigmask(SIG_SETMASK, blocked, NULL);
}

/* The command gets `fd` as its descriptor `as`; -1: none. It inherits no others but the standard
 * ones: a socket that it had would stay open when the program closes it. Returns 0, or what errno
 * says. */
static int begin(const char *command, int fd, int as, pid_t *pid) {
  char *const args[] = {"sh", "-c", (char *)command, NULL};
  posix_spawnattr_t attr;
  posix_spawn_file_actions_t files;
  int err = posix_spawnattr_init(&attr);
  if (err) return err;
  err = posix_spawn_file_actions_init(&files);
  if (err == 0) {
    posix_spawnattr_setsigmask(&attr, blocked);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK);
    if (fd >= 0) err = posix_spawn_file_actions_adddup2(&files, fd, as);
    if (err == 0 && close_from) err = close_from(&files, STDERR_FILENO + 1);
    if (err == 0) err = posix_spawn(pid, "/bin/sh", &files, &attr, args, environ);
    posix_spawn_file_actions_destroy(&files);
  }
  posix_spawnattr_destroy(&attr);
  return err;
}

/* Waits for its end: the results of os.execute. */
static int end(lua_State *L, pid_t pid) {
  int status;
  while (waitpid(pid, &status, 0) < 0)
    if (errno != EINTR) return luaL_fileresult(L, 0, NULL);
  errno = 0; /* of which luaL_execresult makes an error */
  return luaL_execresult(L, status);
}

/* execute([command]) */
static int execute(lua_State *L) {
  const char *command = luaL_optstring(L, 1, NULL);
  pid_t pid;
  if (!command) {
    lua_pushboolean(L, access("/bin/sh", X_OK) == 0);
    return 1;
  }
  errno = begin(command, -1, -1, &pid);
  return errno ? luaL_fileresult(L, 0, NULL) : end(L, pid);
}

typedef struct command_file { /* a file of Lua's */
  luaL_Stream stream;
  pid_t pid;
} command_file;

static int close_command(lua_State *L) {
  const command_file *c = luaL_checkudata(L, 1, LUA_FILEHANDLE);
  fclose(c->stream.f);
  return end(L, c->pid);
}

/* popen(command[, mode]) */
static int popen_command(lua_State *L) {
  const char *command = luaL_checkstring(L, 1), *mode = luaL_optstring(L, 2, "r");
  bool reads = strcmp(mode, "r") == 0;
  luaL_argcheck(L, reads || strcmp(mode, "w") == 0, 2, "invalid mode");
  command_file *c = lua_newuserdatauv(L, sizeof *c, 0);
  c->stream.closef = NULL; /* it is closed */
  luaL_setmetatable(L, LUA_FILEHANDLE);
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return luaL_fileresult(L, 0, command);
  int own = ends[reads ? 0 : 1], its = ends[reads ? 1 : 0];
  c->stream.f = fdopen(own, mode);
  int err = c->stream.f ? 0 : errno;
  fflush(NULL); /* as Lua's own, so that the command finds what was written before */
  if (err == 0) err = begin(command, its, reads ? STDOUT_FILENO : STDIN_FILENO, &c->pid);
  close(its);
  if (err == 0) {
    c->stream.closef = close_command;
    return 1;
  }
  if (c->stream.f)
    fclose(c->stream.f);
  else
    close(own);
  errno = err;
  return luaL_fileresult(L, 0, command);
}

static void replace(lua_State *L, const char *library, const char *name, lua_CFunction f) {
  lua_getglobal(L, library);
  lua_pushcfunction(L, f);
  lua_setfield(L, -2, name);
  lua_pop(L, 1);
}

void lph_command_open(lua_State *L, const sigset_t *signals) {
  blocked = signals;
  replace(L, LUA_OSLIBNAME, "execute", execute);
  replace(L, LUA_IOLIBNAME, "popen", popen_command);
  lph_file_limit_wrap_commands(L);
}
