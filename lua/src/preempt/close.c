/* Closing coroutines, with those that have stopped inside them. */
#include <stdlib.h>
#include <string.h>

#include "preempt/preempt.h"

/* phub may run under another Lua 5.4 than it was built with. 5.4.6 has brought lua_closethread;
 * lua_resetthread takes `from` in 5.4.5 alone, and the others ignore a second argument. 5.5 has
 * only the first. */
extern int close_thread(lua_State *co, lua_State *from) __asm__("lua_closethread")
    __attribute__((weak));
extern int reset_thread(lua_State *co, lua_State *from) __asm__("lua_resetthread")
    __attribute__((weak));

int lph_closethread(lua_State *co, lua_State *from) {
  return close_thread ? close_thread(co, from) : reset_thread(co, from);
}

int lph_close_chain(lph_ctx *ctx, lua_State *co, lua_State *from) {
  lua_State *inner = NULL;
  if (lua_status(co) == LUA_YIELD)
    inner = ctx->loops ? lph_resumed_by_thread(co) : lph_resumed_by(co);
  if (inner && lua_status(inner) == LUA_YIELD && lua_checkstack(co, 1)) {
    lph_level level;
    lph_mark_in_use(co); /* the <close> variables of `inner` may know it */
    lph_level_enter(ctx, &level, inner, co);
    (void)lph_close_and_log(ctx, inner, co);
    (void)lph_level_leave(ctx, &level);
  }
  return lph_closethread(co, from);
}

/* Before Lua 5.4.8, closing a coroutine keeps the stack position of xpcall's message handler. An
 * error in a <close> variable then calls whatever stands there. */
static bool keeps_message_handler(void) {
  extern const char lua_ident[] __attribute__((weak));
  static const char prefix[] = "$LuaVersion: Lua 5.4.";
  if (!lua_ident) return LUA_VERSION_RELEASE_NUM < 50408;
  if (strncmp(lua_ident, prefix, sizeof prefix - 1) != 0) return false;
  return strtol(lua_ident + sizeof prefix - 1, NULL, 10) < 8;
}

/* The search takes quadratic time, so a very deep stack is assumed to have an xpcall. */
static bool may_be_in_xpcall(lua_State *co) {
  enum { FRAMES = 200 };
  lua_Debug ar;
  if (!lua_checkstack(co, 1)) return true;
  for (int level = 0; level < FRAMES; level++) {
    if (!lua_getstack(co, level, &ar)) return false;
    lua_getinfo(co, "f", &ar);
    lua_CFunction f = lua_tocfunction(co, -1);
    lua_pop(co, 1);
    if (lph_is_xpcall(f)) return true;
  }
  return true;
}

typedef struct raised {
  lua_State *co;
  const char *note;
} raised;

static int log_raised(lua_State *L) {
  const raised *r = lua_touserdata(L, 1);
  char text[LPH_TEXT];
  lua_xmove(r->co, L, 1);
  lph_text(L, -1, text, sizeof text);
  ph_logf(lph_of(L)->env, PH_LOG_ERROR, "an error in a <close> variable%s: %s", r->note, text);
  return 0;
}

bool lph_close_and_log(lph_ctx *ctx, lua_State *co, lua_State *from) {
  bool is_suspended = lua_status(co) == LUA_YIELD;
  bool has_handler = is_suspended && keeps_message_handler() && may_be_in_xpcall(co);
  raised r = {co, has_handler ? " (Lua before 5.4.8 may lose its text inside xpcall)" : ""};
  bool has_raised = lph_close_chain(ctx, co, from) != LUA_OK && is_suspended;
  if (has_raised && lua_gettop(co)) (void)lph_protected(ctx, log_raised, &r);
  return !has_handler;
}
