#include "process/results.h"

#include "process/reply.h"
#include "values/values.h"

static const char interpreter_key = 0;

/* A saved state of older code may be no table, whatever `init` returns today. */
static bool keeps_table(lua_State *L, const lph_task *t, int state) {
  return t->proc->began_table && lua_istable(L, state);
}

/* True if the value at idx, in the place of the new state, is simply that. */
static bool is_ordinary(lua_State *L, const lph_task *t, int idx, int state) {
  if (lua_istable(L, idx)) {
    bool follows_nil = idx == state + 2 && lua_isnil(L, idx - 1);
    if (follows_nil && !lua_rawequal(L, idx, state)) return false; /* it may be meant as a reason */
    int kind = lph_table_kind(t->ctx, L, idx);
    return kind < 0 ? !lph_is_refusal(L, idx) : kind != LPH_KIND_ERROR;
  }
  bool may_be_tag = idx == state + 1 && !lua_isnil(L, idx + 1);
  return !may_be_tag && !keeps_table(L, t, state);
}

int lph_interpret_results(lua_State *L, const lph_task *t, const char *callback, int msgh,
                          int module, int state) {
  enum { CONTEXT = 5 }; /* arguments before the results */
  int idx = t->request->cls == PH_C_CALL ? state + 2 : state + 1;
  if (is_ordinary(L, t, idx, state)) return LUA_OK;
  luaL_checkstack(L, CONTEXT + 1, NULL);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &interpreter_key);
  lua_pushvalue(L, module);
  lua_pushstring(L, callback);
  lua_pushboolean(L, keeps_table(L, t, state));
  lua_pushboolean(L, t->proc->p->saves);
  lua_pushvalue(L, state);
  lua_rotate(L, state + 1, CONTEXT + 1);
  return lua_pcall(L, CONTEXT + LPH_RESULTS, LPH_RESULTS, msgh);
}

/* set_result_interpreter(fn) */
static int set_interpreter(lua_State *L) {
  luaL_checktype(L, 1, LUA_TFUNCTION);
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &interpreter_key);
  return 0;
}

/* server_began_table() -> true if the `init` of the calling server has returned a table */
static int began_table(lua_State *L) {
  const lph_proc *lp = lph_get(L)->cur->proc;
  lua_pushboolean(L, lp && lp->began_table);
  return 1;
}

void lph_open_results(lph_ctx *ctx, lua_State *L) {
  static const luaL_Reg functions[] = {{"set_result_interpreter", set_interpreter},
                                       {"server_began_table", began_table},
                                       {NULL, NULL}};
  lph_setfuncs(ctx, L, functions);
}
