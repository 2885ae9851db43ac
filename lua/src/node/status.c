/* The HTTP server of phub/inspect/status.lua.
 *
 * Health is answered here, on whichever thread holds the loop: it is the question whether Lua still
 * runs. All else is Lua's to answer. */
#include <string.h>

#include "io/terminal.h"
#include "net/tcp/http.h"
#include "node/node.h"
#include "process/observe.h"

static const char asked_key = 0;

struct lph_status {
  lph_ctx *ctx;
  ph_http *http;
  uint64_t patience;  /* so long Lua may stand still and the node is healthy, ns */
  bool has_token;     /* who asks can log in */
  atomic_bool asked;  /* requests wait for Lua */
  ph_http_request at; /* the one that Lua is about to get */
};

/* ---- Requests --------------------------------------------------------------------------------
 */

static bool say(ph_http_answer *out, unsigned status, const char *text) {
  *out = (ph_http_answer){status, "text/plain; charset=utf-8", text, strlen(text)};
  return true;
}

/* Those who look after the node's process know no token. */
static bool ask(void *p, const ph_http_request *r, ph_http_answer *out) {
  lph_status *s = p;
  if (strcmp(r->path, "/health") == 0) {
    uint64_t now = ph_now(s->ctx->env), alive = ph_rt_alive(s->ctx->rt);
    bool well = now < alive + s->patience;
    return say(out, well ? 200 : 503, well ? "ok\n" : "Lua stands still\n");
  }
  if (!r->trusted && strcmp(r->path, "/ready") != 0)
    return s->has_token ? say(out, 401, "a token is needed\n")
                        : say(out, 403, "ask for localhost, or start the node with a token\n");
  atomic_store(&s->asked, true);
  ph_rt_ready(s->ctx->rt);
  return false;
}

static int call_asked(lua_State *L) {
  lph_status *s = lua_touserdata(L, 1);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &asked_key) != LUA_TFUNCTION) return 0;
  lua_pushinteger(L, (lua_Integer)s->at.number);
  lua_pushstring(L, s->at.path);
  lua_call(L, 2, 0);
  return 0;
}

void lph_status_ready(lph_status *s) {
  if (!s || !atomic_load(&s->asked)) return;
  atomic_store(&s->asked, false);
  while (ph_http_take(s->http, &s->at))
    (void)lph_protected(s->ctx, call_asked, s); /* a failure is logged; who asks hears of it late */
}

void lph_status_free(lph_status *s) {
  if (!s) return;
  lph_ctx *ctx = s->ctx;
  ph_http_free(s->http);
  ctx->status = NULL;
  ph_free(ctx->env, s);
}

/* status_start(address, token or nil, ms that Lua may be stalled, fn): fn(number, path) for
 * each request, from the loop: it must not wait */
static int status_start(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_http_config cfg = {.listen = luaL_checkstring(L, 1), .token = luaL_optstring(L, 2, NULL)};
  uint64_t patience = lph_check_ms(L, 3, 0);
  luaL_checktype(L, 4, LUA_TFUNCTION);
  lph_status_free(ctx->status);
  lph_status *s = ph_zalloc(ctx->env, sizeof *s);
  if (!s) return lph_error(L, PH_ENOMEM, NULL);
  *s = (lph_status){.ctx = ctx, .patience = PH_MS(patience), .has_token = cfg.token};
  cfg.ctx = s;
  cfg.ask = ask;
  int rc = ph_http_new(ph_rt_loop(ctx->rt), &cfg, &s->http);
  if (rc < 0) {
    ph_free(ctx->env, s);
    return lph_error(L, rc, "status: cannot listen on %s: %s", cfg.listen, ph_err_text(rc));
  }
  ctx->status = s;
  lua_settop(L, 4);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &asked_key);
  lua_pushboolean(L, 1);
  return 1;
}

static int status_stop(lua_State *L) {
  lph_status_free(lph_get(L)->status);
  return 0;
}

/* status_reply(number, status, type, body) */
static int status_reply(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_http_answer a = {.status = (unsigned)luaL_checkinteger(L, 2), .type = luaL_checkstring(L, 3)};
  a.body = luaL_checklstring(L, 4, &a.n);
  if (ctx->status) ph_http_reply(ctx->status->http, (uint64_t)luaL_checkinteger(L, 1), &a);
  return 0;
}

static const luaL_Reg functions[] = {{"status_start", status_start},
                                     {"status_stop", status_stop},
                                     {"status_reply", status_reply},
                                     {NULL, NULL}};

void lph_open_status(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  lph_setfuncs(ctx, L, lph_inspect_functions);
  lph_setfuncs(ctx, L, lph_rejection_functions);
  lph_setfuncs(ctx, L, lph_trial_functions);
  lph_setfuncs(ctx, L, lph_processes_functions);
  lph_setfuncs(ctx, L, lph_trouble_functions);
  lph_setfuncs(ctx, L, lph_observe_functions);
  lph_setfuncs(ctx, L, lph_terminal_functions);
  lph_setfuncs(ctx, L, lph_notify_functions);
  lph_setfuncs(ctx, L, lph_memory_limit_functions);
}
