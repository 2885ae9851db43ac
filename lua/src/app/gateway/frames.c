/* Reads WebSocket frames from a non-blocking socket with wslay.
 *
 * Only wslay's frame layer is used. Its message layer takes 8 KiB for each idle connection,
 * allocates the length that a frame claims, and queues pongs without a limit. The frame layer's
 * context has 4 KiB, and a reader keeps one only while it holds unread input. */
#include <errno.h>
#include <sys/socket.h>
#include <wslay/wslay.h>

#include "app/gateway/gateway.h"

static const char *const reader_name = "phub.frame_reader";

typedef struct reader {
  wslay_frame_context_ptr context;
  uint64_t received;  /* bytes from the beginning of the current frame on */
  uint64_t delivered; /* of that frame's payload */
  int fd;
  bool has_ended;
} reader;

static ssize_t receive(uint8_t *buffer, size_t size, int, void *user) {
  reader *r = user;
  ssize_t n = recv(r->fd, buffer, size, 0);
  if (n > 0) r->received += (uint64_t)n;
  r->has_ended = n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
  return n;
}

static void release(reader *r) {
  if (r->context) wslay_frame_context_free(r->context);
  r->context = NULL;
}

/* wslay accepts only the shortest form of a length. This frame is masked. */
static uint64_t frame_size(uint64_t payload) {
  return 2 + (payload < 126 ? 0 : payload <= UINT16_MAX ? 2 : 8) + 4 + payload;
}

static int push_outcome(lua_State *L, reader *r, const char *outcome) {
  if (r->received == 0) release(r);
  lua_pushnil(L);
  lua_pushstring(L, outcome);
  return 2;
}

/* read(fd) -> a piece of a frame's payload, the opcode, FIN, the bytes of the payload that are
 * still to come, and whether to read on without a wait; or nil and "wait", "ended" or "invalid" */
static int reader_read(lua_State *L) {
  static const struct wslay_frame_callbacks callbacks = {.recv_callback = receive};
  reader *r = luaL_checkudata(L, 1, reader_name);
  struct wslay_frame_iocb frame;
  r->fd = (int)luaL_checkinteger(L, 2);
  if (!r->context && wslay_frame_context_init(&r->context, &callbacks, r) != 0)
    return lph_raise(L, PH_ENOMEM, NULL);
  ssize_t n = wslay_frame_recv(r->context, &frame);
  if (n == WSLAY_ERR_WANT_READ) return push_outcome(L, r, r->has_ended ? "ended" : "wait");
  if (n < 0 || frame.rsv || !frame.mask) return push_outcome(L, r, "invalid");
  lua_pushlstring(L, (const char *)frame.data, frame.data_length);
  r->delivered += frame.data_length;
  uint64_t missing = frame.payload_length - r->delivered;
  if (missing == 0) {
    r->received -= frame_size(frame.payload_length);
    r->delivered = 0;
  }
  if (r->received == 0) release(r);
  lua_pushinteger(L, frame.opcode);
  lua_pushboolean(L, frame.fin);
  lua_pushinteger(L, (lua_Integer)missing);
  lua_pushboolean(L, r->received > 0);
  return 5;
}

static int reader_close(lua_State *L) {
  release(luaL_checkudata(L, 1, reader_name));
  return 0;
}

/* frame_reader() -> a reader for one connection */
static int frame_reader(lua_State *L) {
  static const luaL_Reg methods[] = {
      {"read", reader_read}, {"close", reader_close}, {"__gc", reader_close}, {NULL, NULL}};
  reader *r = lua_newuserdatauv(L, sizeof *r, 0);
  *r = (reader){.fd = -1};
  if (luaL_newmetatable(L, reader_name)) {
    lph_setfuncs(lph_get(L), L, methods);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
  }
  lua_setmetatable(L, -2);
  return 1;
}

const luaL_Reg lph_frame_functions[] = {{"frame_reader", frame_reader}, {NULL, NULL}};
