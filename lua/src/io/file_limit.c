#include "io/file_limit.h"

#include <limits.h>
#include <lualib.h>
#include <stdatomic.h>
#include <sys/resource.h>

static atomic_int original;

void lph_file_limit_raise(void) {
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) < 0) return;
  rlim_t before = limit.rlim_cur;
  if (before == limit.rlim_max || before > INT_MAX) return;
  limit.rlim_cur = limit.rlim_max;
  if (setrlimit(RLIMIT_NOFILE, &limit) == 0) original = (int)before;
}

int lph_file_limit_original(void) {
  return original;
}

void lph_file_limit_restore(void) {
  struct rlimit limit;
  if (!original || getrlimit(RLIMIT_NOFILE, &limit) < 0) return;
  limit.rlim_cur = (rlim_t)original;
  (void)setrlimit(RLIMIT_NOFILE, &limit);
}

/* posix_spawn cannot set a limit, and runs no handlers of fork, so the shell restores the limit.
 * The wrapped function runs in this frame, so that its errors have its name. */
static int run_command(lua_State *L) {
  if (lua_type(L, 1) == LUA_TSTRING) {
    lua_pushfstring(L, "ulimit -S -n %d; %s", lph_file_limit_original(), lua_tostring(L, 1));
    lua_replace(L, 1);
  }
  return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

/* A function that the program has replaced by a closure of its own is left alone. */
static void wrap(lua_State *L, const char *library, const char *name) {
  int top = lua_gettop(L);
  lua_getglobal(L, library);
  lua_getfield(L, -1, name);
  if (lua_iscfunction(L, -1) && !lua_getupvalue(L, -1, 1)) {
    lua_pushcclosure(L, run_command, 1);
    lua_setfield(L, -2, name);
  }
  lua_settop(L, top);
}

void lph_file_limit_wrap_commands(lua_State *L) {
  if (!original) return;
  wrap(L, LUA_OSLIBNAME, "execute");
  wrap(L, LUA_IOLIBNAME, "popen");
}
