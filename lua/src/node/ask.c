/* Questions to other nodes, for phub/peer/ask.lua. Nodes that are in no view ask by them, too.
 */
#include "node/node.h"
#include "wire/proto.h"

static const char handler_key = 0;

/* [type, number, (more,) value]: the value is on the top, and begins in `b` with what is before it.
 * true, or nil, err. */
static int send_value(lua_State *L, lph_ctx *ctx, uint64_t peer, ph_buf *b) {
  const ph_port *port = &ctx->sys->port;
  char path[LPH_PATH] = "value";
  int err = lph_pack_envelope(ctx, L, -1, b, path, sizeof path);
  bool wrong = err == PH_ENOTSERIAL || err == PH_ETOOLARGE;
  if (!err) err = port->command(port->ctx, PH_CMD_SEND, peer, 0, ph_buf_at(b), ph_buf_size(b));
  if (err) return wrong ? lph_error(L, err, "%s", path) : lph_error(L, err, NULL);
  lua_pushboolean(L, 1);
  return 1;
}

/* ask(node, number, question) */
static int ask(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *name = luaL_checklstring(L, 1, &n);
  uint64_t number = (uint64_t)luaL_checkinteger(L, 2);
  const ph_nodeent *to = ph_sys_node_named(ctx->sys, name, n);
  if (!to || !to->peer) return lph_error(L, PH_ENOCONN, NULL);
  ph_buf *b = &ctx->packed;
  ph_buf_reset(b);
  ph_w_array(b, 3);
  ph_w_uint(b, PH_M_ASK);
  ph_w_uint(b, number);
  lua_settop(L, 3);
  return send_value(L, ctx, to->peer, b);
}

/* answer(peer, number, more, value); more: others follow. To one that has gone it does nothing. */
static int answer(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_buf *b = &ctx->packed;
  ph_buf_reset(b);
  ph_w_array(b, 4);
  ph_w_uint(b, PH_M_ANSWER);
  ph_w_uint(b, (uint64_t)luaL_checkinteger(L, 2));
  ph_w_bool(b, lua_toboolean(L, 3));
  lua_settop(L, 4);
  return send_value(L, ctx, (uint64_t)luaL_checkinteger(L, 1), b);
}

typedef struct message {
  lph_ctx *ctx;
  uint64_t peer, type;
  ph_reader *r;
} message;

static int call_handler(lua_State *L) {
  const message *m = lua_touserdata(L, 1);
  uint64_t number;
  bool more = false, answers = m->type == PH_M_ANSWER;
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &handler_key) != LUA_TFUNCTION) return 0;
  if (ph_r_uint(m->r, &number) < 0 || (answers && ph_r_bool(m->r, &more) < 0)) return 0;
  if (answers)
    lua_pushnil(L);
  else
    lua_pushinteger(L, (lua_Integer)m->peer);
  lua_pushinteger(L, (lua_Integer)number);
  lua_pushboolean(L, more);
  if (lph_unpack(m->ctx, L, m->r) < 0) return 0;
  lua_call(L, 4, 0);
  return 0;
}

static void on_ask(void *p, uint64_t peer, uint64_t type, ph_reader *r) {
  lph_ctx *ctx = p;
  message m = {ctx, peer, type, r};
  if (!ctx->closing) (void)lph_protected(ctx, call_handler, &m); /* a failure is logged */
}

/* on_ask(fn): fn(peer, number, false, question) for each question, fn(nil, number, more, value) for
 * each answer, from the loop: it must not wait */
static int set_handler(lua_State *L) {
  luaL_checktype(L, 1, LUA_TFUNCTION);
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &handler_key);
  return 0;
}

static const luaL_Reg functions[] = {
    {"ask", ask}, {"answer", answer}, {"on_ask", set_handler}, {NULL, NULL}};

void lph_open_ask(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  ctx->node->on_ask = on_ask;
  ctx->node->on_ask_ctx = ctx;
}
