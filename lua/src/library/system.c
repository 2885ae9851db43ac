/* What Lua cannot ask the system itself: for static files, limits, overload and reloading. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <netdb.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <time.h>
#include <unistd.h>

#include "io/file_limit.h"
#include "library/library.h"
#include "net/tcp/loop.h"

/* real_path(path) -> the absolute path without links, and "file" or "directory"; nothing for what
 * is neither, or cannot be read */
static int real_path(lua_State *L) {
  size_t n;
  const char *path = luaL_checklstring(L, 1, &n);
  char resolved[PATH_MAX];
  struct stat st;
  if (strlen(path) != n || !realpath(path, resolved)) return 0;
  if (stat(resolved, &st) < 0 || access(resolved, R_OK) < 0) return 0;
  if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode)) return 0;
  lua_pushstring(L, resolved);
  lua_pushstring(L, S_ISDIR(st.st_mode) ? "directory" : "file");
  return 2;
}

/* file_owner(path) -> the user's id, and the name or else that id as text; or nothing */
static int file_owner(lua_State *L) {
  struct stat st;
  if (stat(luaL_checkstring(L, 1), &st) < 0) return 0;
  struct passwd user, *found = NULL;
  char strings[4096];
  lua_pushinteger(L, st.st_uid);
  if (getpwuid_r(st.st_uid, &user, strings, sizeof strings, &found) == 0 && found)
    lua_pushstring(L, found->pw_name);
  else
    lua_pushfstring(L, "%I", (lua_Integer)st.st_uid);
  return 2;
}

/* give_to_owner_of(directory, name) -> true; or nil and the cause. Root gives a file that it has
 * written in another user's directory to that user. A symbolic link is not followed. */
static int give_to_owner_of(lua_State *L) {
  const char *directory = luaL_checkstring(L, 1);
  const char *path = lua_pushfstring(L, "%s/%s", directory, luaL_checkstring(L, 2));
  struct stat st;
  bool ok = stat(directory, &st) == 0;
  if (ok && geteuid() == 0 && st.st_uid != 0) ok = lchown(path, st.st_uid, st.st_gid) == 0;
  return luaL_fileresult(L, ok, NULL);
}

/* read_from_terminal() replaces the exhausted standard input with the terminal, if there is one */
static int read_from_terminal(lua_State *) {
  int fd = open("/dev/tty", O_RDONLY | O_CLOEXEC);
  if (fd <= STDIN_FILENO) return 0;
  if (dup2(fd, STDIN_FILENO) >= 0) clearerr(stdin);
  close(fd);
  return 0;
}

/* may_be_tmpfs_mount(directory) -> false if it is known not to be the mount point of a tmpfs */
static int may_be_tmpfs_mount(lua_State *L) {
  const char *path = luaL_checkstring(L, 1), *above = lua_pushfstring(L, "%s/..", path);
  struct statfs system;
  struct stat own, parent;
  bool is_known = statfs(path, &system) == 0 && stat(path, &own) == 0 && stat(above, &parent) == 0;
  lua_pushboolean(L, !is_known || (system.f_type == TMPFS_MAGIC && own.st_dev != parent.st_dev));
  return 1;
}

static int close_file(lua_State *L) {
  const luaL_Stream *stream = luaL_checkudata(L, 1, LUA_FILEHANDLE);
  return luaL_fileresult(L, fclose(stream->f) == 0, NULL);
}

static void push_seconds(lua_State *L, struct timespec t) {
  lua_pushnumber(L, (lua_Number)t.tv_sec + (lua_Number)t.tv_nsec / 1e9);
}

/* open_file(path without links) -> a file of Lua, its size, and its mtime and ctime in seconds; or
 * nothing. These describe the open file, even if a deploy replaces the path. */
static int open_file(lua_State *L) {
  const char *path = luaL_checkstring(L, 1);
  luaL_Stream *stream = lua_newuserdatauv(L, sizeof *stream, 0);
  *stream = (luaL_Stream){0};
  luaL_setmetatable(L, LUA_FILEHANDLE);
  ph_stdio_hold();
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  ph_stdio_release();
  if (fd < 0) return 0;
  struct stat st;
  if (fstat(fd, &st) < 0 || !(stream->f = fdopen(fd, "r"))) {
    close(fd);
    return 0;
  }
  stream->closef = close_file;
  lua_pushinteger(L, st.st_size);
  push_seconds(L, st.st_mtim);
  push_seconds(L, st.st_ctim);
  return 4;
}

static int raise_files_limit(lua_State *L) {
  lph_file_limit_raise();
  lph_file_limit_wrap_commands(L);
  return 0;
}

static int open_files_limit(lua_State *L) {
  struct rlimit limit;
  bool is_limited = getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < INT_MAX;
  lua_pushinteger(L, is_limited ? (lua_Integer)limit.rlim_cur : INT_MAX);
  return 1;
}

/* is_terminal(descriptor) */
static int is_terminal(lua_State *L) {
  lua_pushboolean(L, isatty((int)luaL_checkinteger(L, 1)));
  return 1;
}

/* cpu_time() -> ms that all threads have run; nothing on a simulated node */
static int cpu_time(lua_State *L) {
  struct timespec t;
  if (lph_get(L)->simulated || clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t) < 0) return 0;
  lua_pushnumber(L, (lua_Number)t.tv_sec * 1e3 + (lua_Number)t.tv_nsec / 1e6);
  return 1;
}

/* turn_time() -> ms that the turns of processes have taken, without the pauses in overlong ones */
static int turn_time(lua_State *L) {
  const ph_sys *sys = lph_sys(lph_get(L));
  lua_pushnumber(L, (lua_Number)(sys->busy - sys->overrun) / 1e6);
  return 1;
}

/* Only the scheduler frees a queued process, so a finalizer cannot invalidate the walk. [-0, +0] */
static void add_runnable(lua_State *L, const ph_runq *queue) {
  for (const ph_proc *p = queue->head; p; p = p->rq_next) {
    if (!p->bh) continue; /* it has ended */
    lph_push_pid(L, p->pid);
    lua_createtable(L, 0, 2);
    lua_pushinteger(L, (lua_Integer)p->received);
    lua_setfield(L, -2, "received");
    lua_pushinteger(L, (lua_Integer)p->mailbox.count);
    lua_setfield(L, -2, "unread");
    lua_rawset(L, -3);
  }
}

/* runnable() -> by pid, the messages of each process that waits for a turn: { received, unread } */
static int runnable(lua_State *L) {
  const ph_sys *sys = lph_sys(lph_get(L));
  lua_newtable(L);
  add_runnable(L, &sys->ready);
  add_runnable(L, &sys->preempted);
  return 1;
}

/* set_variable(name, value) changes the environment, for `exec`. That is not thread-safe, so the
 * node must have stopped. */
static int set_variable(lua_State *L) {
  lua_pushboolean(L, setenv(luaL_checkstring(L, 1), luaL_checkstring(L, 2), 1) == 0);
  return 1;
}

/* exec(program, argument...) replaces this OS process, or returns nil, err */
static int exec(lua_State *L) {
  const char *program = luaL_checkstring(L, 1);
  int count = lua_gettop(L);
  const char **words = lua_newuserdatauv(L, ((size_t)count + 1) * sizeof *words, 0);
  for (int i = 0; i < count; i++) words[i] = luaL_checkstring(L, i + 1);
  words[count] = NULL;
  fflush(NULL);
  lph_file_limit_restore();
  execvp(program, (char *const *)words);
  return lph_error(L, PH_EIO, "cannot run %s: %s", program, strerror(errno));
}

/* is_port_taken(host, port) -> true if a server could not listen there because another one does */
static int is_port_taken(lua_State *L) {
  struct addrinfo hints = {.ai_flags = AI_PASSIVE, .ai_socktype = SOCK_STREAM}, *list;
  if (getaddrinfo(luaL_checkstring(L, 1), luaL_checkstring(L, 2), &hints, &list)) return 0;
  bool is_taken = true; /* a server uses the first address of the name that works */
  for (const struct addrinfo *ai = list; ai && is_taken; ai = ai->ai_next) {
    int fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    is_taken = fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) &&
               bind(fd, ai->ai_addr, ai->ai_addrlen) && errno == EADDRINUSE;
    if (fd >= 0) close(fd);
  }
  freeaddrinfo(list);
  lua_pushboolean(L, is_taken);
  return 1;
}

const luaL_Reg lph_system_functions[] = {{"is_port_taken", is_port_taken},
                                         {"real_path", real_path},
                                         {"file_owner", file_owner},
                                         {"give_to_owner_of", give_to_owner_of},
                                         {"read_from_terminal", read_from_terminal},
                                         {"may_be_tmpfs_mount", may_be_tmpfs_mount},
                                         {"open_file", open_file},
                                         {"raise_files_limit", raise_files_limit},
                                         {"open_files_limit", open_files_limit},
                                         {"is_terminal", is_terminal},
                                         {"cpu_time", cpu_time},
                                         {"turn_time", turn_time},
                                         {"runnable", runnable},
                                         {"set_variable", set_variable},
                                         {"exec", exec},
                                         {NULL, NULL}};
