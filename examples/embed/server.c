/* A game server in C that embeds Lua and phub, and keeps its own main loop and its own signals.
 *
 *   cc -o server examples/embed/server.c $(pkg-config --cflags --libs lua5.4)
 *   ./server examples/embed/world.lua one                   type "ada 5" to give ada 5 points
 *   ./server examples/embed/world.lua two one@127.0.0.1     a second node, with the same players
 *
 * Ctrl-C or the end of the input stops a server, whose players then move to the other one. */
#include <lauxlib.h>
#include <lualib.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { FRAME_MS = 50 };
enum { PHUB = 1, WORLD }; /* the places of these two modules on Lua's stack */

static volatile sig_atomic_t is_stopping;

static void stop(int) {
  is_stopping = 1;
}

static long long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

/* announce(text): a function of the server that Lua calls */
static int announce(lua_State *L) {
  puts(luaL_checkstring(L, 1));
  fflush(stdout);
  return 0;
}

/* Calls a function of a module with the arguments on the top of the stack. */
static void call(lua_State *L, int module, const char *name, int arguments, int results) {
  lua_getfield(L, module, name);
  lua_insert(L, -arguments - 1);
  lua_call(L, arguments, results);
}

static void read_input(lua_State *L) {
  char bytes[4096];
  ssize_t count = read(STDIN_FILENO, bytes, sizeof bytes);
  if (count <= 0) {
    is_stopping = 1;
    return;
  }
  lua_pushlstring(L, bytes, (size_t)count);
  call(L, WORLD, "input", 1, 0);
}

static void run_loop(lua_State *L, int phub_fd) {
  struct pollfd fds[] = {{.fd = phub_fd, .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN}};
  long long next_frame = now_ms();
  while (!is_stopping) {
    if (now_ms() >= next_frame) {
      call(L, WORLD, "frame", 0, 0);
      next_frame = now_ms() + FRAME_MS;
    }
    long long left = next_frame - now_ms();
    if (poll(fds, 2, left > 0 ? (int)left : 0) <= 0) continue;
    if (fds[0].revents) call(L, PHUB, "turn", 0, 0);
    if (fds[1].revents) read_input(L);
  }
}

/* Runs in protected mode. Its argument is argv. */
static int serve(lua_State *L) {
  char **argv = lua_touserdata(L, 1);
  lua_settop(L, 0);
  luaL_openlibs(L);
  lua_register(L, "announce", announce);

  lua_getglobal(L, "require");
  lua_pushliteral(L, "phub");
  lua_call(L, 1, 1);
  lua_pushboolean(L, 0);
  call(L, PHUB, "handle_signals", 1, 0);

  if (luaL_loadfile(L, argv[1]) != LUA_OK) return lua_error(L);
  lua_pushstring(L, argv[2]);
  lua_pushstring(L, argv[3]); /* NULL becomes nil */
  lua_call(L, 2, 1);

  call(L, PHUB, "fd", 0, 2);
  if (lua_isnil(L, -2)) return lua_error(L);
  int phub_fd = (int)lua_tointeger(L, -2);
  lua_settop(L, WORLD);
  run_loop(L, phub_fd);
  return 0;
}

int main(int argc, char **argv) {
  if (argc < 3) {
    fprintf(stderr, "usage: %s WORLD.lua NAME [OTHER_NODE]\n", argv[0]);
    return EXIT_FAILURE;
  }
  signal(SIGINT, stop);
  signal(SIGTERM, stop);
  lua_State *L = luaL_newstate();
  if (!L) return EXIT_FAILURE;
  lua_pushcfunction(L, serve);
  lua_pushlightuserdata(L, argv);
  int status = lua_pcall(L, 1, 0, 0);
  if (status != LUA_OK) fprintf(stderr, "%s\n", luaL_tolstring(L, -1, NULL));
  lua_close(L); /* the node leaves gracefully */
  return status == LUA_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
