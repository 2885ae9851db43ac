/* A non-blocking socket that has left the HTTP server. Lua writes the response itself. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "httpd/httpd.h"

static const char *const detached_name = "phub.detached";

struct lph_detached {
  int fd; /* -1: closed, so that every system call fails */
};

static int check_fd(lua_State *L) {
  return ((lph_detached *)luaL_checkudata(L, 1, detached_name))->fd;
}

static int detached_getfd(lua_State *L) {
  lua_pushinteger(L, check_fd(L));
  return 1;
}

/* send(text, offset) -> the new offset, or nothing if the connection is broken */
static int detached_send(lua_State *L) {
  size_t size;
  const char *text = luaL_checklstring(L, 2, &size);
  size_t offset = (size_t)luaL_checkinteger(L, 3);
  luaL_argcheck(L, offset <= size, 3, "out of range");
  ssize_t sent = send(check_fd(L), text + offset, size - offset, MSG_NOSIGNAL);
  if (sent < 0 && errno != EAGAIN) return 0;
  lua_pushinteger(L, (lua_Integer)offset + (sent < 0 ? 0 : sent));
  return 1;
}

/* discard() drops some input -> false once the input has ended */
static int detached_discard(lua_State *L) {
  char input[32 * 1024];
  ssize_t n = recv(check_fd(L), input, sizeof input, 0);
  lua_pushboolean(L, n > 0 || (n < 0 && errno == EAGAIN));
  return 1;
}

/* shutdown("w" or "rw") */
static int detached_shutdown(lua_State *L) {
  static const char *const modes[] = {"w", "rw", NULL};
  shutdown(check_fd(L), luaL_checkoption(L, 2, NULL, modes) == 0 ? SHUT_WR : SHUT_RDWR);
  return 0;
}

/* set_timeout(ms): the connection breaks when sent bytes stay unacknowledged for that long. By
 * default the kernel repeats them for a quarter of an hour. */
static int detached_set_timeout(lua_State *L) {
  unsigned ms = (unsigned)luaL_checkinteger(L, 2);
  setsockopt(check_fd(L), IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
  return 0;
}

static int detached_close(lua_State *L) {
  lph_detached *socket = luaL_checkudata(L, 1, detached_name);
  if (socket->fd >= 0) close(socket->fd);
  socket->fd = -1;
  return 0;
}

lph_detached *lph_detached_push(lua_State *L) {
  static const luaL_Reg methods[] = {{"getfd", detached_getfd},
                                     {"send", detached_send},
                                     {"discard", detached_discard},
                                     {"shutdown", detached_shutdown},
                                     {"set_timeout", detached_set_timeout},
                                     {"close", detached_close},
                                     {"__gc", detached_close},
                                     {NULL, NULL}};
  lph_detached *socket = lua_newuserdatauv(L, sizeof *socket, 0);
  socket->fd = -1;
  if (luaL_newmetatable(L, detached_name)) {
    luaL_setfuncs(L, methods, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
  }
  lua_setmetatable(L, -2);
  return socket;
}

/* The kernel would otherwise queue megabytes of outdated events for a slow client. */
void lph_detached_adopt(lph_detached *socket, int fd) {
  static const int on = 1, unsent_bytes = 16 * 1024;
  socket->fd = fd;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes, sizeof unsent_bytes);
}
