/* An epoll set for descriptors that no process waits for. One process waits for the whole set. */
#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "app/gateway/gateway.h"
#include "net/tcp/loop.h"

static const char *const set_name = "phub.poll_set";

enum { EVENTS = 64 };

static int *check_set(lua_State *L) {
  return luaL_checkudata(L, 1, set_name);
}

static int set_getfd(lua_State *L) {
  lua_pushinteger(L, *check_set(L));
  return 1;
}

/* arm(fd) asks for one report when the descriptor can be read -> false if that fails */
static int set_arm(lua_State *L) {
  int set = *check_set(L), fd = (int)luaL_checkinteger(L, 2);
  struct epoll_event event = {.events = EPOLLIN | EPOLLONESHOT, .data.fd = fd};
  bool is_armed = epoll_ctl(set, EPOLL_CTL_MOD, fd, &event) == 0 ||
                  (errno == ENOENT && epoll_ctl(set, EPOLL_CTL_ADD, fd, &event) == 0);
  lua_pushboolean(L, is_armed);
  return 1;
}

/* take() -> some of the descriptors that are ready */
static int set_take(lua_State *L) {
  struct epoll_event events[EVENTS];
  int set = *check_set(L);
  luaL_checkstack(L, EVENTS, NULL);
  int count = epoll_wait(set, events, EVENTS, 0);
  for (int i = 0; i < count; i++) lua_pushinteger(L, events[i].data.fd);
  return count < 0 ? 0 : count;
}

static int set_close(lua_State *L) {
  int *set = check_set(L);
  if (*set >= 0) close(*set);
  *set = -1;
  return 0;
}

/* poll_set() -> a set, or nil, err */
static int poll_set(lua_State *L) {
  static const luaL_Reg methods[] = {{"getfd", set_getfd}, {"arm", set_arm},    {"take", set_take},
                                     {"close", set_close}, {"__gc", set_close}, {NULL, NULL}};
  int *set = lua_newuserdatauv(L, sizeof *set, 0);
  *set = -1;
  if (luaL_newmetatable(L, set_name)) {
    luaL_setfuncs(L, methods, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
  }
  lua_setmetatable(L, -2);
  ph_stdio_hold();
  *set = epoll_create1(EPOLL_CLOEXEC);
  ph_stdio_release();
  return *set < 0 ? lph_error(L, PH_EFILES, NULL) : 1;
}

const luaL_Reg lph_poll_set_functions[] = {{"poll_set", poll_set}, {NULL, NULL}};
