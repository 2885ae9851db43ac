/* A durable child that is a gen_server: its state is packed after each callback, and what the
 * callback has answered waits until two nodes have it (core/hub/durable/saver.h). Other children
 * call process.save. */
#include "process/save.h"

#include <stdio.h>
#include <string.h>

#include "hub/host/once.h"
#include "process/handover.h"
#include "process/once.h"
#include "values/sharing.h"
#include "values/versioned.h"

void lph_push_module_name(lua_State *L, int idx) {
  lua_getfield(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
  for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
    if (!lua_rawequal(L, -1, idx) || lua_type(L, -2) != LUA_TSTRING) continue;
    lua_pushfstring(L, " %s", lua_tostring(L, -2));
    return;
  }
  lua_pushliteral(L, "");
}

/* ---- The result of lph_save_pack. If the state shares tables, it is preceded by SHARES and the
 * record of values/sharing.h. */

enum { SHARES = 0xc1 }; /* begins no packed value */

typedef struct packed_state {
  ph_key state;
  ph_key sharing; /* p NULL: there is none */
} packed_state;

static packed_state split(const uint8_t *p, size_t n) {
  ph_reader r;
  const uint8_t *record;
  size_t len;
  if (n == 0 || *p != SHARES) return (packed_state){.state = {p, n}};
  ph_reader_init(&r, p + 1, n - 1);
  if (ph_r_value(&r, &record, &len)) PH_ASSERT(false);
  return (packed_state){.state = {r.p, ph_reader_left(&r)}, .sharing = {record, len}};
}

static int prepend_sharing(ph_buf *state, const ph_buf *record) {
  ph_buf both;
  ph_buf_init(&both, state->env);
  ph_w_raw(&both, &(uint8_t){SHARES}, 1);
  ph_w_raw(&both, ph_buf_at(record), ph_buf_size(record));
  ph_w_raw(&both, ph_buf_at(state), ph_buf_size(state));
  int err = both.oom ? PH_ENOMEM : 0;
  ph_buf_swap(state, &both);
  ph_buf_deinit(&both);
  return err;
}

/* ---- Saving */

static const lph_rare *rare_of(const lph_proc *lp) {
  return lp->foreign ? PH_CONTAINER(lp->foreign, lph_rare, foreign) : NULL;
}

/* An actor's state is replaced by a tree after each method, so it has no sharing to keep. */
static bool is_actor(const lph_proc *lp) {
  return lp->foreign && rare_of(lp)->is_actor;
}

/* The saved bytes of an exactly_once server, or NULL. */
static const ph_bytes *saved_bytes(const lph_proc *lp) {
  return lp->has_records && lp->p->exactly_once ? rare_of(lp)->saved : NULL;
}

/* True if the state still has the contents of those bytes. A state that was unpacked from them may
 * pack to other bytes, which must not count as a change. */
static bool is_unchanged(lua_State *L, lph_proc *lp, int idx) {
  const ph_bytes *saved = saved_bytes(lp);
  if (!saved) return false;
  lph_versioned last = lph_versioned_read(saved->data, saved->len);
  if (last.version != lp->module->version) return false;
  return lph_equals_packed(lph_proc_ctx(lp), L, idx, last.value, last.len);
}

static int pack_saved(lph_proc *lp) {
  ph_buf *b = &lph_proc_ctx(lp)->packed;
  const ph_bytes *saved = saved_bytes(lp);
  ph_buf_reset(b);
  return ph_buf_append(b, saved->data, saved->len);
}

static int pack_actor(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  if (is_unchanged(L, lp, idx)) return pack_saved(lp);
  ph_buf_reset(&ctx->packed);
  lph_versioned_begin(&ctx->packed, lp->module->version);
  int err = lph_pack(ctx, L, idx, &ctx->packed, path, path_len);
  if (!err) lph_versioned_end(&ctx->packed, lp->module->version);
  return err;
}

/* The comparison comes first, because a finalizer may use ctx->packed meanwhile. */
static int pack_server(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len) {
  lph_ctx *ctx = lph_proc_ctx(lp);
  bool has_saved_contents = is_unchanged(L, lp, idx);
  ph_buf sharing;
  ph_buf_init(&sharing, ctx->env);
  ph_buf_reset(&ctx->packed);
  int err =
      lph_pack_state(ctx, L, idx, lp->module->version, &ctx->packed, &sharing, path, path_len);
  if (!err && ph_buf_size(&sharing))
    err = prepend_sharing(&ctx->packed, &sharing);
  else if (!err && has_saved_contents)
    err = pack_saved(lp);
  ph_buf_deinit(&sharing);
  return err;
}

int lph_save_pack(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len) {
  return (is_actor(lp) ? pack_actor : pack_server)(L, lp, idx, path, path_len);
}

bool lph_is_saved(const lph_proc *lp, const void *packed, size_t n) {
  const ph_bytes *saved = rare_of(lp)->saved;
  packed_state x = split(packed, n);
  if (!saved || !ph_same(saved->data, saved->len, x.state.p, x.state.n)) return false;
  if (!x.sharing.p) return !lp->has_sharing;
  const ph_child *c = ph_child_of(lp->p);
  ph_key last = ph_child_has_register(c) ? ph_child_record(c, lph_sharing_key()) : (ph_key){0};
  return ph_same(last.p, last.n, x.sharing.p, x.sharing.n);
}

static int save_sharing(lph_proc *lp, ph_key record) {
  if (!record.p && !lp->has_sharing) return 0;
  lp->has_sharing = record.p != NULL;
  return ph_hub_record(lp->p, lph_sharing_key(), record);
}

static int save_attachments(lua_State *L, lph_proc *lp) {
  int err = lph_timers_save(L, lp);
  return err ? err : lph_save_subscriptions(lp);
}

int lph_save_packed(lua_State *L, lph_proc *lp, const void *packed, size_t n) {
  packed_state x = split(packed, n);
  int err = save_attachments(L, lp);
  if (!err) err = save_sharing(lp, x.sharing);
  if (!err) err = ph_hub_save(lp->p, x.state.p, x.state.n);
  if (!err && lp->has_records) lph_once_saved(lp, x.state.p, x.state.n);
  return err;
}

int lph_save_unchanged(lua_State *L, lph_proc *lp) {
  int err = save_attachments(L, lp);
  if (err) return err;
  const ph_bytes *saved = rare_of(lp)->saved;
  return saved ? ph_hub_save(lp->p, saved->data, saved->len) : PH_ENOMEM;
}

void lph_take_sharing(lua_State *L, lph_proc *lp, const ph_msg *m) {
  if (is_actor(lp)) return;
  if (lph_restore_sharing(lph_proc_ctx(lp), L, (ph_key){m->data, m->len})) lp->has_sharing = true;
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
