/* Futures for C: phub.future's objects, made and resolved by the hub's binding. */
#include "process/lsched.h"

enum { FIELDS = 3 }; /* of a future: waiters, state, and value, err or make */

static const char class_key = 0, settle_key = 0, expect_key = 0;

/* future_class(Future, settle, expect_read), from phub/future.lua: the metatable of all futures,
 * and settle(f, value, second), which resolves one with value; with nil and an error rejects it;
 * with something to call and true keeps that, to make a value for each await; and the function
 * behind lph_future_expect_read */
static int future_class(lua_State *L) {
  lph_get(L);
  luaL_checktype(L, 1, LUA_TTABLE);
  luaL_checktype(L, 2, LUA_TFUNCTION);
  luaL_checktype(L, 3, LUA_TFUNCTION);
  lua_settop(L, 3);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &expect_key);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &settle_key);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &class_key);
  return 0;
}

/* [-0, +1] */
static void push_new(lua_State *L) {
  lua_createtable(L, 0, FIELDS);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &class_key) != LUA_TTABLE)
    luaL_error(L, "phub.future is not loaded");
  lua_setmetatable(L, -2);
}

static int future_new(lua_State *L) {
  push_new(L);
  return 1;
}

/* Is there room to remember all that are open, if none can be resolved at once? */
static bool reserve(lph_ctx *ctx) {
  if (ctx->futures <= ctx->owed_cap) return true;
  uint32_t cap = ctx->owed_cap ? ctx->owed_cap * 2 : 16;
  struct lph_owed *grown = ph_realloc(ctx->env, ctx->owed, cap * sizeof *grown);
  if (!grown) return false;
  ctx->owed = grown;
  ctx->owed_cap = cap;
  return true;
}

uint32_t lph_future_new(lph_ctx *ctx, lua_State *L) {
  luaL_checkstack(L, 4, NULL);
  push_new(L);
  lua_pushvalue(L, -1);
  uint32_t future = lph_slot_new(ctx, L); /* a finalizer may have made others */
  ctx->futures++;
  if (reserve(ctx)) return future;
  lph_future_drop(ctx, future);
  return (uint32_t)luaL_error(L, "not enough memory");
}

void lph_future_drop(lph_ctx *ctx, uint32_t future) {
  if (!future) return;
  lph_slot_drop(ctx, future);
  ctx->futures--;
}

typedef struct settling {
  lph_ctx *ctx;
  uint32_t slot;
  lua_CFunction make;
  void *arg;
} settling;

static int settle(lua_State *L) {
  settling *s = lua_touserdata(L, 1);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &settle_key);
  lph_slot_push(s->ctx, L, s->slot);
  int n = lua_gettop(L);
  lua_pushcfunction(L, s->make);
  lua_pushlightuserdata(L, s->arg);
  lua_call(L, 1, LUA_MULTRET);
  lua_settop(L, n + 2);
  lua_call(L, 3, 0);
  return 0;
}

static int make_nomem(lua_State *L) {
  return lph_error(L, PH_ENOMEM, NULL);
}

static bool resolve(lph_ctx *ctx, uint32_t future, lua_CFunction make, void *arg) {
  settling s = {ctx, future, make, arg};
  if (!ctx->closing && lph_protected(ctx, settle, &s) == PH_ENOMEM) return false;
  lph_future_drop(ctx, future);
  return true;
}

void lph_future_resolve(lph_ctx *ctx, uint32_t future, lua_CFunction make, void *arg) {
  if (resolve(ctx, future, make, arg)) return;
  if (arg) make = make_nomem;
  if (!resolve(ctx, future, make, NULL))
    ctx->owed[ctx->owed_count++] = (struct lph_owed){future, make};
}

typedef struct expectation {
  uint32_t slot;
  ph_pid owner;
  const char *failure;
} expectation;

static int expect_read(lua_State *L) {
  const expectation *e = lua_touserdata(L, 1);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &expect_key);
  lph_slot_push(lph_of(L), L, e->slot);
  lph_push_pid(L, e->owner);
  lua_pushstring(L, e->failure);
  lua_call(L, 3, 0);
  return 0;
}

void lph_future_expect_read(lph_ctx *ctx, uint32_t future, ph_pid owner, const char *failure) {
  expectation e = {future, owner, failure};
  (void)lph_protected(ctx, expect_read, &e); /* without memory, only the log line is lost */
}

bool lph_futures_settle(lph_ctx *ctx) {
  while (ctx->owed_count) {
    struct lph_owed o = ctx->owed[--ctx->owed_count];
    if (resolve(ctx, o.future, o.make, NULL)) continue;
    ctx->owed[ctx->owed_count++] = o;
    return false;
  }
  return true;
}

static const luaL_Reg functions[] = {
    {"future_class", future_class}, {"future_new", future_new}, {NULL, NULL}};

void lph_open_future(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
