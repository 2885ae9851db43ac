/* phub.fd and phub.turn: phub as a guest in the loop of another program. */
#include <math.h>

#include "io/io.h"

static int core_fd(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_refuse_if_simulated(L, ctx, "phub.fd");
  int fd = ph_rt_fd(ctx->rt);
  if (fd < 0) return lph_error(L, fd, NULL);
  ctx->outer = true;
  lua_pushinteger(L, fd);
  return 1;
}

/* ms until then, rounded up */
static void push_ms(lua_State *L, const lph_ctx *ctx, uint64_t due) {
  uint64_t now = ph_now(ctx->env);
  if (due == PH_NEVER)
    lua_pushnumber(L, HUGE_VAL);
  else
    lua_pushinteger(L, due > now ? (lua_Integer)((due - now + PH_MS(1) - 1) / PH_MS(1)) : 0);
}

static int core_outer_turn(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(1)); /* not lph_get: this is the turn */
  lph_check_fork(L, ctx);
  lph_refuse_if_simulated(L, ctx, "phub.turn");
  if (!lph_may_drive(ctx))
    return luaL_error(L, "phub.turn: phub's loop runs already, and a process cannot turn it");
  ctx->ran = true;
  ctx->exit_member.is_turned = true;
  ctx->driving = L;
  ph_rt_turn(ctx->rt);
  do {
    (void)lph_futures_settle(ctx);
    ph_rt_step(ctx->rt, 0);
    lph_drive_turn(ctx);
  } while (ph_rt_turn_goes_on(ctx->rt) && !lph_drive_ends(ctx));
  uint64_t next = lph_away(ctx);
  ctx->driving = NULL;
  lph_signals_rest(ctx);
  if (lph_drive_ends(ctx)) lph_os_exit(ctx, L, ctx->exit_code);
  lph_end_later(ctx);
  lph_main_check(ctx, L);
  push_ms(L, ctx, next);
  return 1;
}

static const luaL_Reg functions[] = {
    {"fd", core_fd}, {"outer_turn", core_outer_turn}, {NULL, NULL}};

void lph_open_outer(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
