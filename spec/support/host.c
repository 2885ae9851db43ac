/* host CODE: a C program that embeds Lua, and runs that chunk. Each of its Lua states has the table
 * `host`, through which a spec does what hosts do. */
#include <lauxlib.h>
#include <lualib.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static lua_Alloc stock_allocator;

static lua_State *new_state(void);

static void run(lua_State *L, const char *code) {
  if (luaL_dostring(L, code)) {
    fprintf(stderr, "%s\n", lua_tostring(L, -1));
    _exit(2);
  }
  lua_settop(L, 0);
}

/* open() -> a new Lua state */
static int host_open(lua_State *L) {
  lua_pushlightuserdata(L, new_state());
  return 1;
}

/* run(state, code) */
static int host_run(lua_State *L) {
  run(lua_touserdata(L, 1), luaL_checkstring(L, 2));
  return 0;
}

/* close(state) */
static int host_close(lua_State *L) {
  lua_close(lua_touserdata(L, 1));
  return 0;
}

static void *run_in_new_state(void *code) {
  lua_State *L = new_state();
  run(L, code);
  lua_close(L);
  free(code);
  return NULL;
}

/* start_thread(code) -> a thread that runs the code in a new state */
static int host_start_thread(lua_State *L) {
  pthread_t *thread = lua_newuserdatauv(L, sizeof *thread, 0);
  if (pthread_create(thread, NULL, run_in_new_state, strdup(luaL_checkstring(L, 1)))) abort();
  return 1;
}

/* join(thread) */
static int host_join(lua_State *L) {
  pthread_join(*(pthread_t *)lua_touserdata(L, 1), NULL);
  return 0;
}

/* fork() returns in the child. The parent exits when the child has. */
static int host_fork(lua_State *) {
  int status;
  if (fork() == 0) return 0;
  _exit(wait(&status) > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : 2);
}

static int host_block_signals(lua_State *) {
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, NULL);
  return 0;
}

static int host_reset_signals(lua_State *) {
  for (int signum = 1; signum < SIGRTMIN; signum++) signal(signum, SIG_DFL);
  return 0;
}

/* sleep(ms) */
static int host_sleep(lua_State *L) {
  usleep((useconds_t)luaL_checkinteger(L, 1) * 1000);
  return 0;
}

static void *own_allocator(void *, void *block, size_t, size_t size) {
  if (size) return realloc(block, size);
  free(block);
  return NULL;
}

static int host_set_allocator(lua_State *L) {
  lua_setallocf(L, own_allocator, NULL);
  return 0;
}

static int host_has_stock_allocator(lua_State *L) {
  lua_pushboolean(L, lua_getallocf(L, NULL) == stock_allocator);
  return 1;
}

static lua_State *new_state(void) {
  static const luaL_Reg functions[] = {{"open", host_open},
                                       {"run", host_run},
                                       {"close", host_close},
                                       {"start_thread", host_start_thread},
                                       {"join", host_join},
                                       {"fork", host_fork},
                                       {"block_signals", host_block_signals},
                                       {"reset_signals", host_reset_signals},
                                       {"sleep", host_sleep},
                                       {"set_allocator", host_set_allocator},
                                       {"has_stock_allocator", host_has_stock_allocator},
                                       {NULL, NULL}};
  lua_State *L = luaL_newstate();
  luaL_openlibs(L);
  luaL_newlib(L, functions);
  lua_setglobal(L, "host");
  return L;
}

int main(int argc, char **argv) {
  if (argc != 2) return 2;
  setvbuf(stdout, NULL, _IOLBF, 0);
  lua_State *L = new_state();
  stock_allocator = lua_getallocf(L, NULL);
  run(L, argv[1]);
  lua_close(L);
  return 0;
}
