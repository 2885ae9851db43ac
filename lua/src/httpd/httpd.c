/* The binding of net/tcp/httpd.h, for phub/httpd/server.lua alone. A request's handle is a light
 * userdata, which that module passes to `reply` or `detach` at most once. */
#include "net/tcp/httpd.h"

#include <string.h>

#include "httpd/httpd.h"

static const char *const httpd_name = "phub.httpd";

typedef struct server {
  ph_httpd *httpd; /* NULL: closed */
  int fork_generation;
  ph_buf headers; /* of the request that is being taken: pairs of pointers */
  ph_env env;
} server;

static server *check_open(lua_State *L) {
  server *s = luaL_checkudata(L, 1, httpd_name);
  luaL_argcheck(L, s->httpd, 1, "the server is closed");
  return s;
}

static ph_httpd_request *check_handle(lua_State *L) {
  luaL_checktype(L, 2, LUA_TLIGHTUSERDATA);
  return lua_touserdata(L, 2);
}

/* ---- Requests -------------------------------------------------------------------------------- */

enum { HEADERS = 8, REPEATED }; /* on the stack of httpd_read */

/* Lua may raise an error, so it is not called from inside the library. */
static void collect_header(void *buf, const char *name, const char *value) {
  const char *pair[] = {name, value};
  (void)ph_buf_append(buf, pair, sizeof pair);
}

static void push_lower(lua_State *L, const char *text) {
  luaL_Buffer b;
  luaL_buffinit(L, &b);
  for (; *text; text++) luaL_addchar(&b, *text >= 'A' && *text <= 'Z' ? *text - 'A' + 'a' : *text);
  luaL_pushresult(&b);
}

/* Appends the value on the top to the list of the name below it, in the table at REPEATED [-1, +0]
 */
static void add_repetition(lua_State *L) {
  if (lua_isnil(L, REPEATED)) {
    lua_newtable(L);
    lua_replace(L, REPEATED);
  }
  luaL_getsubtable(L, REPEATED, lua_tostring(L, -2));
  lua_insert(L, -2);
  lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
  lua_pop(L, 1);
}

/* Adds a header to the table at HEADERS. A repeated header becomes false. [-0, +0] */
static void set_header(lua_State *L, const char *name, const char *value) {
  size_t n = strlen(value);
  while (n > 0 && (value[n - 1] == ' ' || value[n - 1] == '\t')) n--;
  push_lower(L, name);
  lua_pushvalue(L, -1);
  int earlier = lua_rawget(L, HEADERS);
  if (earlier == LUA_TSTRING)
    add_repetition(L);
  else
    lua_pop(L, 1);
  lua_pushlstring(L, value, n);
  if (earlier != LUA_TNIL) {
    add_repetition(L);
    lua_pushboolean(L, false);
  }
  lua_rawset(L, HEADERS);
}

/* take() -> the handle of a complete request, or nothing */
static int httpd_take(lua_State *L) {
  ph_httpd_request *r = ph_httpd_take(check_open(L)->httpd);
  if (r) lua_pushlightuserdata(L, r);
  return r ? 1 : 0;
}

/* read(handle) -> method, target, body, version, the peer's address, headers by their names in
 * lower case, and lists of the values of repeated headers or nil */
static int httpd_read(lua_State *L) {
  server *s = check_open(L);
  ph_httpd_request *r = check_handle(L);
  const char *pair[2];
  lua_settop(L, 2);
  lua_pushstring(L, r->method);
  lua_pushstring(L, r->target);
  lua_pushlstring(L, (const char *)ph_buf_at(&r->body), ph_buf_size(&r->body));
  lua_pushstring(L, r->version);
  lua_pushstring(L, r->peer);
  ph_buf_deinit(&r->body);
  ph_buf_reset(&s->headers);
  ph_httpd_each_header(r, collect_header, &s->headers);
  if (s->headers.oom) return lph_raise(L, PH_ENOMEM, NULL);
  lua_createtable(L, 0, (int)(ph_buf_size(&s->headers) / sizeof pair));
  lua_pushnil(L);
  for (size_t at = 0; at < ph_buf_size(&s->headers); at += sizeof pair) {
    memcpy(pair, ph_buf_at(&s->headers) + at, sizeof pair);
    set_header(L, pair[0], pair[1]);
  }
  return REPEATED - 2;
}

/* is_own_user(handle) -> whether the peer belongs to this OS user or to root */
static int httpd_is_own_user(lua_State *L) {
  check_open(L);
  lua_pushboolean(L, ph_httpd_is_own_user(check_handle(L)));
  return 1;
}

/* take_rejection() -> socket, status; or nothing. The socket is made in advance, so that a lack of
 * memory leaks no descriptor. */
static int httpd_take_rejection(lua_State *L) {
  ph_httpd *h = check_open(L)->httpd;
  ph_httpd_rejection r;
  if (lua_getiuservalue(L, 1, 1) == LUA_TNIL) {
    lph_detached_push(L);
    lua_pushvalue(L, -1);
    lua_setiuservalue(L, 1, 1);
  }
  if (!ph_httpd_take_rejection(h, &r)) return 0;
  lph_detached_adopt(lua_touserdata(L, -1), r.fd);
  lua_pushnil(L);
  lua_setiuservalue(L, 1, 1);
  lua_pushinteger(L, r.status);
  return 2;
}

/* Adds the header whose name is at `name`, and whose value is on the top. */
static void add_header(lua_State *L, ph_httpd_response *r, int name) {
  bool is_text = lua_type(L, name) == LUA_TSTRING && lua_type(L, -1) == LUA_TSTRING;
  luaL_argcheck(L, is_text && r->header_count < PH_HTTPD_HEADERS, 4, "invalid headers");
  r->headers[r->header_count][0] = lua_tostring(L, name);
  r->headers[r->header_count++][1] = lua_tostring(L, -1);
}

/* Reads the phub.httpd.file_part at `index`. [-0, +0] */
static ph_httpd_file check_file(lua_State *L, int index) {
  lua_getfield(L, index, "handle");
  lua_getfield(L, index, "offset");
  lua_getfield(L, index, "size");
  const luaL_Stream *stream = luaL_testudata(L, -3, LUA_FILEHANDLE);
  ph_httpd_file file = {.fd = stream && stream->closef ? fileno(stream->f) : -1,
                        .offset = (uint64_t)lua_tointeger(L, -2),
                        .size = (uint64_t)lua_tointeger(L, -1)};
  lua_pop(L, 3);
  return file;
}

/* reply(handle, status, headers, body[, file[, owner]]); without a status the connection is closed.
 * A header's value is a string, or a list of strings. */
static int httpd_reply(lua_State *L) {
  ph_httpd *h = check_open(L)->httpd;
  ph_httpd_response r = {.status = (unsigned)luaL_optinteger(L, 3, 0)};
  ph_httpd_file file;
  if (r.status) {
    luaL_checktype(L, 4, LUA_TTABLE);
    r.body = luaL_checklstring(L, 5, &r.size);
    if (lua_istable(L, 6)) {
      file = check_file(L, 6);
      r.file = &file;
    }
    r.owner = (uint64_t)luaL_optinteger(L, 7, 0);
    for (lua_pushnil(L); lua_next(L, 4); lua_pop(L, 1)) {
      if (!lua_istable(L, -1)) {
        add_header(L, &r, -2);
        continue;
      }
      for (lua_Integer i = 1; lua_rawgeti(L, -1, i) != LUA_TNIL; lua_pop(L, 1), i++)
        add_header(L, &r, -3);
      lua_pop(L, 1);
    }
  }
  ph_httpd_reply(h, check_handle(L), r.status ? &r : NULL);
  return 0;
}

/* unsent(owner) -> bytes of the owner's responses that are being written; 0 after `close` */
static int httpd_unsent(lua_State *L) {
  const ph_httpd *h = ((server *)luaL_checkudata(L, 1, httpd_name))->httpd;
  uint64_t owner = (uint64_t)luaL_checkinteger(L, 2);
  lua_pushinteger(L, h ? (lua_Integer)ph_httpd_unsent(h, owner) : 0);
  return 1;
}

/* detach(handle) -> socket, which is closed if no descriptor was free */
static int httpd_detach(lua_State *L) {
  ph_httpd *h = check_open(L)->httpd;
  ph_httpd_request *r = check_handle(L);
  lph_detached *socket = lph_detached_push(L);
  lph_detached_adopt(socket, ph_httpd_detach(h, r));
  return 1;
}

/* ---- The server ------------------------------------------------------------------------------ */

/* accept(most) -> false if the system lacks resources */
static int httpd_accept(lua_State *L) {
  lua_pushboolean(L, ph_httpd_accept(check_open(L)->httpd, (size_t)luaL_checkinteger(L, 2)));
  return 1;
}

/* run() -> ms until the next run */
static int httpd_run(lua_State *L) {
  lua_pushinteger(L, (lua_Integer)((ph_httpd_run(check_open(L)->httpd) + PH_MS(1) - 1) / PH_MS(1)));
  return 1;
}

/* load() -> descriptors, exchanges */
static int httpd_load(lua_State *L) {
  const ph_httpd_info *info = ph_httpd_get_info(check_open(L)->httpd);
  lua_pushinteger(L, (lua_Integer)info->descriptors);
  lua_pushinteger(L, (lua_Integer)info->exchanges);
  return 2;
}

/* endpoints() -> address, the listener's descriptor, the descriptor of events */
static int httpd_endpoints(lua_State *L) {
  const ph_httpd_info *info = ph_httpd_get_info(check_open(L)->httpd);
  lua_pushstring(L, info->address);
  lua_pushinteger(L, info->listener);
  lua_pushinteger(L, info->events);
  return 3;
}

static int httpd_drain(lua_State *L) {
  ph_httpd_drain(check_open(L)->httpd);
  return 0;
}

/* A forked process shares the sockets and the epoll set with its parent, and leaves them alone. */
static int httpd_close(lua_State *L) {
  server *s = luaL_checkudata(L, 1, httpd_name);
  if (s->httpd && s->fork_generation == lph_fork_generation) ph_httpd_free(s->httpd);
  s->httpd = NULL;
  ph_buf_deinit(&s->headers);
  return 0;
}

/* httpd_start(address, max_body, max_buffered, timeout, reuse_port) -> server, or nil, err */
static int httpd_start(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_httpd_config cfg = {.listen = luaL_checkstring(L, 1),
                         .reuses_port = lua_toboolean(L, 5),
                         .max_body = (size_t)luaL_checkinteger(L, 2),
                         .max_buffered = (size_t)luaL_checkinteger(L, 3),
                         .timeout = PH_MS(luaL_checkinteger(L, 4))};
  if (ctx->simulated) return lph_error(L, PH_ENOTSUP, "a simulated node cannot run a gateway");
  server *s = lua_newuserdatauv(L, sizeof *s, 1);
  *s = (server){.fork_generation = lph_fork_generation, .env = *ctx->env};
  ph_buf_init(&s->headers, &s->env);
  luaL_setmetatable(L, httpd_name);
  int rc = ph_httpd_new(ctx->loop, &cfg, &s->httpd);
  if (rc < 0) return lph_error(L, rc, "cannot listen on %s: %s", cfg.listen, ph_err_text(rc));
  return 1;
}

void lph_open_httpd(lph_ctx *ctx, lua_State *L) {
  static const luaL_Reg functions[] = {{"httpd_start", httpd_start}, {NULL, NULL}};
  static const luaL_Reg methods[] = {{"take", httpd_take},
                                     {"read", httpd_read},
                                     {"is_own_user", httpd_is_own_user},
                                     {"take_rejection", httpd_take_rejection},
                                     {"reply", httpd_reply},
                                     {"unsent", httpd_unsent},
                                     {"detach", httpd_detach},
                                     {"accept", httpd_accept},
                                     {"run", httpd_run},
                                     {"load", httpd_load},
                                     {"endpoints", httpd_endpoints},
                                     {"drain", httpd_drain},
                                     {"close", httpd_close},
                                     {"__gc", httpd_close},
                                     {NULL, NULL}};
  lph_setfuncs(ctx, L, functions);
  lph_new_class(ctx, L, httpd_name, methods);
}
