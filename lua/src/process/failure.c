/* Uncaught errors of processes: the log, and the reason that a process ends with. */
#include <stdio.h>
#include <string.h>

#include "preempt/stack_text.h"
#include "process/lsched.h"

void lph_place(lua_State *L, int idx, char out[LPH_PLACE]) {
  lua_Debug ar;
  lua_pushvalue(L, idx);
  lua_getinfo(L, ">S", &ar);
  snprintf(out, LPH_PLACE, ar.linedefined > 0 ? "%s:%d" : "%s", ar.short_src, ar.linedefined);
}

const ph_proc *lph_supervised_ancestor(lph_ctx *ctx, ph_pid pid) {
  enum { ANCESTORS = 8 };
  const ph_proc *p = ph_proc_find(ctx->sys, pid);
  for (int i = 0; p && !p->parent && lph_is_lua(p) && i < ANCESTORS; i++)
    p = ph_proc_find(ctx->sys, ((const lph_proc *)p->data)->parent);
  return p && p->parent ? p : NULL;
}

void lph_process_text(lph_ctx *ctx, ph_pid pid, char out[LPH_PROCESS_TEXT]) {
  char own[PH_PROC_TEXT], other[PH_PROC_TEXT];
  const ph_proc *p = lph_supervised_ancestor(ctx, pid);
  bool by_child = p && p->pid != pid;
  ph_proc_show(ctx->sys, pid, own);
  if (by_child)
    snprintf(out, LPH_PROCESS_TEXT, "process %s, started by %s,", own,
             ph_proc_show(ctx->sys, p->pid, other));
  else
    snprintf(out, LPH_PROCESS_TEXT, "process %s", own);
}

void lph_log_error(lph_ctx *ctx, lua_State *L, int idx, ph_pid pid, bool received) {
  char who[LPH_PROCESS_TEXT];
  if (pid) lph_process_text(ctx, pid, who);
  lph_log_failure(ctx, L, idx, received ? PH_LOG_INFO : PH_LOG_ERROR, pid ? who : NULL);
}

void lph_reason_text(lua_State *L, int idx, char *out, size_t size) {
  idx = lua_absindex(L, idx);
  size_t n = lph_text(L, idx, out, size);
  if (!lua_istable(L, idx) || lua_rawlen(L, idx) != 3 || n + 3 > size) return;
  lua_rawgeti(L, idx, 1);
  lua_rawgeti(L, idx, 3);
  const char *first = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "";
  const char *trace = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
  if (strcmp(first, "error") == 0 && *trace) {
    memcpy(out + n, "; ", 2);
    lph_one_line(out + n + 2, size - n - 2, trace);
  }
  lua_pop(L, 2);
}

/* ---- Errors that end a task --------------------------------------------------------------------
 */

/* { "error", message, trace } */
static ph_bytes *error_reason(lph_ctx *ctx, const char *message, size_t message_len,
                              const char *trace, size_t trace_len) {
  ph_buf b;
  ph_buf_init(&b, ctx->env);
  ph_w_array(&b, 3);
  ph_w_cstr(&b, "error");
  ph_w_str(&b, message, message_len);
  ph_w_str(&b, trace, trace_len);
  ph_bytes *reason = b.oom ? NULL : ph_bytes_new(ctx->env, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  return reason;
}

/* An error that lph_failure has made no table of: a lack of memory. */
static ph_bytes *bare_reason(lph_ctx *ctx, lua_State *L) {
  char text[LPH_TEXT];
  size_t n = lph_text(L, -1, text, sizeof text);
  return strcmp(text, "not enough memory") == 0 ? NULL : error_reason(ctx, text, n, "", 0);
}

/* { "error", text, traceback } of one whose message cannot travel */
static ph_bytes *text_reason(lph_ctx *ctx, lua_State *L, int idx) {
  char message[LPH_TEXT], trace[4 * LPH_TEXT];
  lua_rawgeti(L, idx, 2);
  size_t message_len = lph_text(L, -1, message, sizeof message);
  lua_rawgeti(L, idx, 3);
  size_t trace_len = lph_text(L, -1, trace, sizeof trace);
  lua_pop(L, 2);
  return error_reason(ctx, message, message_len, trace, trace_len);
}

ph_bytes *lph_error_pack(lph_ctx *ctx, lua_State *L, int idx, int *err) {
  *err = PH_ENOMEM;
  if (!lua_checkstack(L, 2)) return NULL;
  idx = lua_absindex(L, idx);
  bool unyieldable = lua_rawgeti(L, idx, LPH_UNYIELDABLE) != LUA_TNIL;
  lua_pop(L, 1);
  if (unyieldable) return ph_bytes_ref(ph_reason_get(ctx->sys, PH_REASON_UNYIELDABLE));
  lua_pushnil(L);
  lua_rawseti(L, idx, 0); /* the error value itself stays here */
  ph_bytes *reason = lph_pack_reason(ctx, L, idx, NULL, 0, err);
  if (*err != PH_ENOTSERIAL && *err != PH_ETOOLARGE) return reason;
  reason = text_reason(ctx, L, idx);
  *err = reason ? 0 : PH_ENOMEM;
  return reason;
}

ph_bytes *lph_error_reason(lph_ctx *ctx, lua_State *L, ph_pid pid, bool received) {
  int err;
  lph_log_error(ctx, L, -1, pid, received);
  ph_bytes *reason = lua_istable(L, -1) ? lph_error_pack(ctx, L, -1, &err) : bare_reason(ctx, L);
  return reason ? reason : ph_bytes_ref(ph_reason_get(ctx->sys, PH_REASON_NOMEM));
}

typedef struct dead {
  lph_task *task;
  ph_bytes *reason;
} dead;

static int describe_dead(lua_State *L) {
  dead *d = lua_touserdata(L, 1);
  lua_State *co = d->task->L;
  luaL_checkstack(L, 8, NULL);
  lua_xmove(co, L, 1);
  lph_traceback(L, co, 0);
  lph_make_failure(L);
  d->reason = lph_error_reason(d->task->ctx, L, d->task->self, false);
  return 0;
}

ph_bytes *lph_dead_reason(lph_task *t, int status) {
  lph_ctx *ctx = t->ctx;
  dead d = {t, NULL};
  if (status != LUA_ERRMEM) (void)lph_protected(ctx, describe_dead, &d);
  return d.reason ? d.reason : ph_bytes_ref(ph_reason_get(ctx->sys, PH_REASON_NOMEM));
}
