/* phub.topic: core/topic for processes of Lua. */
#include "topic/topic.h"

#include <string.h>

#include "hubs/hubs.h"
#include "modules/modules.h"
#include "process/handover.h"
#include "process/once.h"
#include "process/outbox.h"
#include "topic/deliver.h"

enum { MAX_LIMIT = 1000 * 1000 };

static const char *check_name(lua_State *L, size_t *n) {
  if (lua_type(L, 1) != LUA_TSTRING) {
    lph_check_dot(L, 1);
    luaL_typeerror(L, 1, "string");
  }
  const char *name = lua_tolstring(L, 1, n);
  luaL_argcheck(L, *n > 0 && *n <= PH_MAX_TOPIC, 1, "the name of a topic has 1 to 255 bytes");
  return name;
}

/* The process that subscribes is the one that will receive. */
static ph_proc *subscriber(lua_State *L, lph_ctx *ctx) {
  if (ctx->cur->proc == &ctx->main_proc) lph_main_check(ctx, L);
  return ctx->cur->proc ? ctx->cur->proc->p : NULL;
}

/* packs it into ctx->packed */
static int read_info(lua_State *L, lph_ctx *ctx) {
  char path[LPH_PATH] = "info";
  if (lua_isboolean(L, -1) && lua_toboolean(L, -1)) return 0; /* the default, which has no bytes */
  int rc = lph_pack(ctx, L, -1, &ctx->packed, path, sizeof path);
  if (rc == 0 && ph_buf_size(&ctx->packed) > PH_MAX_INFO) {
    rc = PH_ETOOLARGE;
    snprintf(path, sizeof path, "info: more than %d bytes", PH_MAX_INFO);
  }
  if (rc == 0) return 0;
  (void)lph_refuse(L, rc, NULL, path);
  lph_field(L, "key", "info");
  return 2;
}

/* The option whose name and value are on the top: 0, or nil, err [+2]. */
static int read_option(lua_State *L, lph_ctx *ctx, ph_topic_options *o) {
  const char *key = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "?";
  if (strcmp(key, "info") == 0) return read_info(L, ctx);
  if (strcmp(key, "presence") == 0) {
    if (!lua_isboolean(L, -1)) return lph_refuse(L, PH_EOPTION, key, "a boolean expected");
    o->presence = lua_toboolean(L, -1);
    return 0;
  }
  if (strcmp(key, "limit") == 0) {
    int is = 0;
    lua_Integer n = lua_type(L, -1) == LUA_TNUMBER ? lua_tointegerx(L, -1, &is) : 0;
    if (!is || n < 1 || n > MAX_LIMIT)
      return lph_refuse(L, PH_EOPTION, key, "an integer from 1 to 1000000 expected");
    o->limit = (size_t)n;
    return 0;
  }
  return lph_refuse(L, PH_EOPTION, key, "there is no such option");
}

static int topic_subscribe(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_topic_options o = {.limit = PH_TOPIC_LIMIT};
  size_t n;
  const char *name = check_name(L, &n);
  if (!lua_isnoneornil(L, 2)) luaL_checktype(L, 2, LUA_TTABLE);
  lua_settop(L, 2);
  ph_buf_reset(&ctx->packed);
  for (lua_pushnil(L); lua_istable(L, 2) && lua_next(L, 2); lua_pop(L, 1)) {
    int refused = read_option(L, ctx, &o);
    if (refused) return refused;
  }
  ph_proc *p = subscriber(L, ctx);
  if (!p) return lph_error(L, PH_ENOPROC, "only a process can subscribe");
  o.initial = ctx->cur->proc->module && ctx->cur->proc->phase == LPH_G_INIT;
  o.info = ph_buf_at(&ctx->packed);
  o.n = ph_buf_size(&ctx->packed);
  int rc = ph_subscribe(&ctx->node->topics, p, name, n, &o);
  if (rc) return lph_error(L, rc, NULL);
  lua_pushboolean(L, 1);
  return 1;
}

static int topic_subscribe_checked(lua_State *L) {
  size_t n;
  if (!lph_is_journalled(lph_get(L))) return topic_subscribe(L);
  (void)check_name(L, &n); /* here, an error names the caller and not the interceptor */
  return lph_intercept(L, "subscribe", topic_subscribe);
}

/* (name, options, bytes): with another limit on unread bytes, for a process that never moves. */
static int topic_subscribe_buffered(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *name = check_name(L, &n);
  lua_Integer bytes = luaL_checkinteger(L, 3);
  luaL_argcheck(L, bytes > 0, 3, "a positive integer expected");
  int results = topic_subscribe(L);
  if (results == 1)
    ph_topic_set_byte_limit(&ctx->node->topics, subscriber(L, ctx), name, n, (size_t)bytes);
  return results;
}

static int topic_unsubscribe(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *name = check_name(L, &n);
  const ph_proc *p = subscriber(L, ctx);
  const lph_proc *lp = ctx->cur->proc;
  /* Nothing that `terminate` does is saved, so the next instance still has this subscription. */
  if (p && lp->module && lp->phase == LPH_G_TERM) lph_keep_subscriptions(lp);
  lua_pushboolean(L, p && ph_unsubscribe(&ctx->node->topics, p, name, n));
  return 1;
}

/* The main chunk has no time slice to lose. It queues its process behind the subscribers, and runs
 * the loop until that has had its turn. Messages may queue it again, so the runs are counted. */
static void yield_main_chunk(lph_ctx *ctx, lua_State *L) {
  const lph_proc *own = &ctx->main_proc;
  if (own->p) ph_ready(own->p);
  for (size_t runs = ctx->sys->runnable; runs && own->p && own->p->queued; runs--) {
    ctx->looked = 0; /* lifts the limit of one run in a millisecond */
    lph_main_turn(ctx, L);
    if (!ctx->looked) return; /* no process may run here */
  }
}

static int publish(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *name = check_name(L, &n);
  if (lua_isnoneornil(L, 2)) luaL_argerror(L, 2, "a message cannot be nil");
  char path[LPH_PATH] = "message";
  ph_buf *b = &ctx->packed;
  ph_buf_reset(b);
  int rc = lph_pack(ctx, L, 2, b, path, sizeof path);
  if (rc) return lph_error(L, rc, "%s", path);
  if (lph_must_hold(ctx))
    rc = lph_hold_publication(ctx, name, n, b);
  else
    ph_publish(&ctx->node->topics, name, n, ph_buf_at(b), ph_buf_size(b));
  if (rc) return lph_error(L, rc, NULL);
  if (ph_topics_ahead(&ctx->node->topics)) {
    ph_yield(ctx->sys); /* a preempted process would go on before all subscribers have read */
    if (ctx->cur == &ctx->main_task)
      yield_main_chunk(ctx, L);
    else
      lph_lose_slice(ctx, L);
  }
  lua_pushboolean(L, 1);
  return 1;
}

static int topic_publish(lua_State *L) {
  return lph_when_room(L, "send", publish);
}

/* Pushes a string with the packed pid and info of each subscriber. A finaliser may change the
 * subscribers, so Lua allocates nothing during the iteration. Stopping the collector instead would
 * cost a minor collection for each call, since its restart drops its credit. */
static void push_snapshot(lph_ctx *ctx, lua_State *L, const char *name, size_t n) {
  ph_buf *b = &ctx->packed;
  ph_subscribers it = {0};
  ph_buf_reset(b);
  while (ph_subscribers_next(&ctx->node->topics, name, n, &it)) {
    ph_w_uint(b, it.pid);
    it.info ? ph_w_raw(b, it.info->data, it.info->len) : ph_w_bool(b, true);
  }
  if (b->oom) lph_raise(L, PH_ENOMEM, NULL);
  lua_pushlstring(L, (const char *)ph_buf_at(b), ph_buf_size(b));
}

static int topic_subscribers(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *name = check_name(L, &n);
  lph_main_turn(ctx, L);
  push_snapshot(ctx, L, name, n);
  const char *snapshot = lua_tolstring(L, -1, &n);
  ph_reader r, info;
  ph_reader_init(&r, snapshot, n);
  lua_newtable(L);
  uint64_t pid;
  for (const uint8_t *value; ph_r_uint(&r, &pid) == 0 && ph_r_value(&r, &value, &n) == 0;) {
    ph_reader_init(&info, value, n);
    lph_push_pid(L, pid);
    if (lph_unpack(ctx, L, &info) < 0) lua_pushnil(L);
    lua_rawset(L, -3);
  }
  return 1;
}

static int topic_has_subscribers(lua_State *L) {
  size_t n;
  const char *name = check_name(L, &n);
  lua_pushboolean(L, ph_subscribers_next(&lph_get(L)->node->topics, name, n, &(ph_subscribers){0}));
  return 1;
}

static const luaL_Reg functions[] = {{"subscribe", topic_subscribe_checked},
                                     {"subscribe_buffered", topic_subscribe_buffered},
                                     {"unsubscribe", topic_unsubscribe},
                                     {"publish", topic_publish},
                                     {"subscribers", topic_subscribers},
                                     {"has_subscribers", topic_has_subscribers},
                                     {NULL, NULL}};

void lph_open_topic(lph_ctx *ctx, lua_State *L) {
  ctx->packed.env = ctx->env;
  lph_setfuncs(ctx, L, functions);
}
