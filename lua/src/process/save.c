/* A durable child that is a gen_server: its state is packed after each callback, and what the
 * callback has answered waits until two nodes have it (core/hub/durable/saver.h). Other children
 * call process.save. */
#include "process/save.h"

#include <stdio.h>
#include <string.h>

#include "process/handover.h"
#include "process/once.h"
#include "values/values.h"
#include "values/versioned.h"

/* Its address is the registry's key for the set of modules that have got that warning. */
static const char sharing_warned = 0;

void lph_push_module_name(lua_State *L, int idx) {
  lua_getfield(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
  for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
    if (!lua_rawequal(L, -1, idx) || lua_type(L, -2) != LUA_TSTRING) continue;
    lua_pushfstring(L, " %s", lua_tostring(L, -2));
    return;
  }
  lua_pushliteral(L, "");
}

/* True the first time on this node for the server's code, which is known by the place of its init
 * function: a module's table may be made anew for each server. */
static bool is_first_warning(lua_State *L, const lph_proc *lp) {
  char place[LPH_PLACE] = "?";
  int top = lua_gettop(L);
  luaL_checkstack(L, 6, NULL);
  lph_slot_push(lph_proc_ctx(lp), L, lp->module->slot);
  if (lua_getfield(L, -1, "init") == LUA_TFUNCTION) lph_place(L, -1, place);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &sharing_warned) != LUA_TTABLE) {
    lua_newtable(L);
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &sharing_warned);
  }
  int warned = lua_gettop(L);
  bool is_first = lua_getfield(L, warned, place) == LUA_TNIL;
  lua_pushboolean(L, true);
  lua_setfield(L, warned, place);
  lua_settop(L, top);
  return is_first;
}

bool lph_accepts_state(lph_ctx *ctx, lua_State *L, int idx) {
  luaL_checkstack(L, 8, NULL);
  if (!lua_istable(L, idx) || lph_table_kind(ctx, L, idx) != LPH_KIND_ERROR) return true;
  lua_pushfstring(L,
                  "the callback has returned an error as its new state, as `return phub.call(...)` "
                  "does if the call fails. To pass it on, return gen_server.refusing(err): %s",
                  luaL_tolstring(L, idx, NULL));
  return false;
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

/* The saved bytes of an exactly_once server, if the state still has their contents. A state that
 * was unpacked from them may pack to other bytes, which must not count as a change. */
static const ph_bytes *unchanged_bytes(lua_State *L, lph_proc *lp, int idx) {
  if (!lp->has_records || !lp->p->exactly_once) return NULL;
  const ph_bytes *saved = PH_CONTAINER(lp->foreign, lph_rare, foreign)->saved;
  if (!saved) return NULL;
  lph_versioned last = lph_versioned_read(saved->data, saved->len);
  if (last.version != lp->module->version) return NULL;
  return lph_equals_packed(lph_proc_ctx(lp), L, idx, last.value, last.len) ? saved : NULL;
}

int lph_save_pack(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len) {
  ph_buf *b = &lph_proc_ctx(lp)->packed;
  const ph_bytes *saved = unchanged_bytes(L, lp, idx);
  if (saved) {
    ph_buf_reset(b);
    return ph_buf_append(b, saved->data, saved->len);
  }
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

void lph_request_save(ph_proc *p) {
  const ph_msg *last = p->mailbox.head ? PH_CONTAINER(p->mailbox.tail, ph_msg, next) : NULL;
  if (last && last->cls == PH_C_SAVE) return;
  ph_msg *m = ph_msg_bytes(p->sys, PH_C_SAVE, NULL, 0);
  if (m) ph_deliver(p, m);
}

/* With exactly_once, only journalled callbacks may change the state. */
static bool saves_background_work(const lph_proc *lp) {
  return lp && lp->module && lp->p->saves && !lp->p->exactly_once;
}

void lph_save_background_work(const lph_proc *lp) {
  if (saves_background_work(lp)) lph_request_save(lp->p);
}

/* The durable server whose commit an answer to this call waits for, or NULL. */
static inline lph_proc *holder_of(const lph_task *t, ph_ref from) {
  ph_sys *s = t->ctx->sys;
  lph_proc *lp = t->proc;
  if (!s->some_save) return NULL;
  if (lp && lp->module && lp->p->saves) return lp;
  const ph_proc *p = ph_call_target(s, from);
  lp = p && p->saves && lph_is_lua(p) ? p->data : NULL;
  return lp && lp->module ? lp : NULL;
}

/* A background coroutine may have changed the state, so its answer waits for the next save. No save
 * follows `terminate`: the call then fails, like any whose state was not committed. */
static void hold_background_answer(lph_proc *holder, ph_ref from, ph_msg *m) {
  if (holder->phase == LPH_G_TERM) {
    ph_sys *s = holder->p->sys;
    ph_refuse(s, from, PH_EEXIT, ph_reason_get(s, PH_REASON_SHUTDOWN));
    ph_msg_free(s, m);
    return;
  }
  ph_hub_reply(holder->p, from, m);
  holder->unsaved = true;
  lph_request_save(holder->p);
}

static inline void hold_answer(const lph_task *t, lph_proc *holder, ph_ref from, ph_msg *m) {
  bool is_background = t->proc == holder && t != holder->task;
  bool follows_background = holder->unsaved && !holder->task; /* an answer of another process */
  if ((is_background || follows_background) && saves_background_work(holder)) {
    hold_background_answer(holder, from, m);
    return;
  }
  ph_hub_reply(holder->p, from, m);
  if (!holder->task) ph_hub_replied(holder->p); /* otherwise the end of its callback saves */
}

int lph_save_reply(const lph_task *t, ph_ref from, ph_msg *m) {
  lph_proc *holder = holder_of(t, from);
  if (!holder) return ph_reply(t->ctx->sys, 0, from, m);
  hold_answer(t, holder, from, m);
  return 0;
}

int lph_save_refusal(const lph_task *t, ph_ref from, ph_bytes *error) {
  lph_proc *holder = holder_of(t, from);
  if (!holder) {
    ph_refuse(t->ctx->sys, from, PH_EREFUSED, error);
    return 0;
  }
  ph_msg *m = ph_msg_shared(t->ctx->sys, PH_C_REFUSAL, error);
  if (!m) return PH_ENOMEM;
  hold_answer(t, holder, from, m);
  return 0;
}
