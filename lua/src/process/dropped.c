/* Coroutines of the user's whose values or work nobody gets. A yielded value is always meant for
 * somebody, so it is an error. The others may be background work, and get a warning for each place.
 */
#include <string.h>

#include "process/lsched.h"
#include "values/advice.h"

void lph_find_line(const lph_ctx *ctx, lua_State *co, lph_wait_place *out) {
  lua_Debug ar;
  for (int level = 0; lua_getstack(co, level, &ar); level++) {
    lua_getinfo(co, "S", &ar);
    bool is_own =
        ctx->own_len && ar.srclen >= ctx->own_len && memcmp(ar.source, ctx->own, ctx->own_len) == 0;
    if (is_own || ar.what[0] == 'C') continue;
    lua_getinfo(co, "l", &ar);
    out->line = ar.currentline;
    memcpy(out->source, ar.short_src, sizeof out->source);
    return;
  }
}

void lph_find_wait(const lph_task *t, lph_wait_place *out) {
  out->line = 0;
  lph_find_line(t->ctx, t->L, out);
}

typedef struct warning {
  const lph_wait_place *place;
  const char *what;
  lua_State *coroutine; /* which gets the text as its error */
} warning;

static const char *push_text(lua_State *L, const warning *w) {
  const lph_wait_place *at = w->place;
  if (at->line == 0)
    return lua_pushfstring(L, "a coroutine that waited in a tail call (`return f:await()`) %s",
                           w->what);
  return lua_pushfstring(L, "the coroutine that waited at %s:%d %s", at->source, at->line, w->what);
}

static void push_advice(lua_State *L, const warning *w) {
  push_text(L, w);
  lua_pushliteral(
      L, ". Wait for it with process.wrap or phub.coroutine, or poll it with phub.future.resume");
  lua_concat(L, 2);
}

/* stack: warning */
static int warn_once(lua_State *L) {
  push_advice(L, lua_touserdata(L, 1));
  lph_advise(L, "warn", 1);
  return 0;
}

/* Pops the values on the top of the coroutine of t. True if one of them is not nil. */
static bool pop_values(const lph_task *t, int count) {
  bool has_value = false;
  for (int i = 1; i <= count; i++) has_value = has_value || !lua_isnil(t->L, -i);
  lua_pop(t->L, count);
  return has_value;
}

void lph_drop_results(const lph_task *t, int count, const lph_wait_place *place) {
  warning w = {place, "has returned values to the event loop, which drops them", NULL};
  if (pop_values(t, count)) (void)lph_protected(t->ctx, warn_once, &w);
}

/* stack: warning */
static int give_error(lua_State *L) {
  const warning *w = lua_touserdata(L, 1);
  push_advice(L, w);
  lua_xmove(L, w->coroutine, 1);
  return 0;
}

int lph_refuse_yield(const lph_task *t, int count, const lph_wait_place *place) {
  warning w = {place, "has yielded a value to the event loop, where nobody gets it", t->L};
  if (!pop_values(t, count)) return LUA_OK;
  return lph_protected(t->ctx, give_error, &w) ? LUA_ERRMEM : LUA_ERRRUN;
}

static bool is_unfinished(const lph_task *t) {
  if (t->kind != LPH_T_FOREIGN) return false;
  if (t->state == LPH_PREEMPTED) return t->place != NULL;
  return lph_is_plain(t) && lph_waiting_task(t->L) == t;
}

/* A warning may run finalizers, which may change the list. So the places are collected first. */
void lph_warn_unfinished(lph_ctx *ctx, const lph_proc *lp) {
  size_t count = 0;
  if (!lp->foreign) return;
  PH_EACH(lph_task, t, lp->foreign, list) count += is_unfinished(t);
  lph_wait_place *places = count ? ph_alloc(ctx->env, count * sizeof *places) : NULL;
  if (!places) return;
  lph_wait_place *end = places;
  PH_EACH(lph_task, t, lp->foreign, list) {
    if (!is_unfinished(t)) continue;
    if (t->state == LPH_PREEMPTED)
      *end++ = *t->place;
    else
      lph_find_wait(t, end++);
  }
  for (const lph_wait_place *place = places; place < end; place++) {
    warning w = {place, "never continues, because its process has returned", NULL};
    (void)lph_protected(ctx, warn_once, &w);
  }
  ph_free(ctx->env, places);
}
