/* A durable child that is a gen_server: its state is packed after each callback, and what the
 * callback has answered waits until two nodes have it (core/hub/saves/saves.h). Other children
 * call process.save. */
#include "process/save.h"

#include <stdio.h>
#include <string.h>

#include "process/handover.h"
#include "process/once.h"
#include "values/versioned.h"

static const char warned_key = 0;

/* True the first time on this node for the server's code, which is known by the place of its init
 * function: a module's table may be made anew for each server. */
static bool is_first_warning(lua_State *L, const lph_proc *lp) {
  char place[LPH_PLACE] = "?";
  int top = lua_gettop(L);
  luaL_checkstack(L, 6, NULL);
  lph_slot_push(lph_proc_ctx(lp), L, lp->module->slot);
  if (lua_getfield(L, -1, "init") == LUA_TFUNCTION) lph_place(L, -1, place);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &warned_key) != LUA_TTABLE) {
    lua_newtable(L);
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &warned_key);
  }
  int warned = lua_gettop(L);
  bool is_first = lua_getfield(L, warned, place) == LUA_TNIL;
  lua_pushboolean(L, true);
  lua_setfield(L, warned, place);
  lua_settop(L, top);
  return is_first;
}

static void begin_state(ph_buf *b, const lph_proc *lp) {
  ph_buf_reset(b);
  lph_versioned_begin(b, lp->module->version);
}

/* Packs the state into ctx->packed. The next instance gets a copy of a shared table for each place,
 * so a program that relies on the sharing would go wrong only after a restart. */
static int pack_state(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  ph_buf *b = &ctx->packed;
  char shared[LPH_PATH], name[PH_PROC_TEXT];
  memcpy(shared, "state", sizeof "state");
  begin_state(b, lp);
  if (lp->module->shares_tables) return lph_pack(ctx, L, idx, b, path, path_len);
  int err = lph_pack_tree(ctx, L, idx, b, shared, sizeof shared);
  if (err == 0) return 0;
  bool may_share = err == PH_ENOTSERIAL;
  begin_state(b, lp);
  err = lph_pack(ctx, L, idx, b, path, path_len);
  if (err || !may_share) return err;
  lp->module->shares_tables = true;
  if (is_first_warning(L, lp))
    ph_logf(ctx->env, PH_LOG_WARN,
            "%s: %s. After a restart or a move each place has a copy of its own",
            ph_proc_show(ctx->sys, lp->p->pid, name), shared);
  return pack_state(L, lp, idx, path, path_len); /* a finalizer may have used the buffer */
}

int lph_save_pack(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len) {
  ph_buf *b = &lph_proc_ctx(lp)->packed;
  int err = pack_state(L, lp, idx, path, path_len);
  if (!err) lph_versioned_end(b, lp->module->version);
  return !err && b->oom ? PH_ENOMEM : err;
}

int lph_save_packed(lua_State *L, lph_proc *lp, const void *state, size_t n) {
  int err = lph_timers_save(L, lp);
  if (!err) err = lph_save_subscriptions(lp);
  if (!err) err = ph_hub_save(lp->p, state, n);
  if (!err && lp->has_records) lph_once_saved(lp, state, n);
  return err;
}

int lph_save(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len) {
  const ph_buf *b = &lph_proc_ctx(lp)->packed;
  int err = lph_save_pack(L, lp, idx, path, path_len);
  if (!err) err = lph_save_packed(L, lp, ph_buf_at(b), ph_buf_size(b));
  if (err == PH_ENOMEM) snprintf(path, path_len, "%s", ph_err_text(err));
  return err;
}

int lph_save_reply(const lph_task *t, ph_ref from, ph_msg *m) {
  ph_sys *s = t->ctx->sys;
  const lph_proc *lp = t->proc;
  if (!s->some_save) return ph_reply(s, 0, from, m);
  if (!lp || !lp->module || !lp->p->saves) {
    const ph_proc *p = ph_call_target(s, from);
    lp = p && p->saves && lph_is_lua(p) ? p->data : NULL;
  }
  if (!lp || !lp->module) return ph_reply(s, 0, from, m);
  ph_hub_reply(lp->p, from, m);
  if (!lp->task) ph_hub_replied(lp->p); /* else its callback may have changed more */
  return 0;
}
