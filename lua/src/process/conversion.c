#include "process/conversion.h"

#include "hub/host/conversion.h"
#include "process/lsched.h"
#include "process/save.h"

int lph_push_conversion_result(lua_State *L, int err, const char *why) {
  bool is_durable = err == 0 || err == PH_EALREADY;
  if (!is_durable && err != PH_EAGAIN)
    return why ? lph_error(L, err, "%s", why) : lph_error(L, err, NULL);
  lua_pushboolean(L, is_durable);
  return 1;
}

/* The answer does not wait for a commit. Without memory there is none. */
static void answer(lua_State *L, const lph_task *t, int err, const char *why) {
  lph_ctx *ctx = t->ctx;
  ph_ref from = t->request->ref;
  int count = lph_push_conversion_result(L, err, why), failure;
  if (count == 1) {
    ph_msg *m = lph_msg(ctx, L, lua_gettop(L), PH_C_REPLY, false, NULL, 0, &failure);
    if (m && ph_reply(ctx->sys, 0, from, m)) ph_msg_free(ctx->sys, m);
  } else {
    ph_bytes *error = lph_pack_reason(ctx, L, -1, NULL, 0, &failure);
    ph_refuse(ctx->sys, from, err, error);
    ph_bytes_unref(ctx->env, error);
  }
  lua_pop(L, count);
}

bool lph_convert(lua_State *L, lph_task *t, int idx) {
  char path[LPH_PATH] = "state";
  const char *why = NULL;
  int err = lph_save_pack(L, t->proc, idx, path, sizeof path);
  ph_child *c = ph_child_of(t->proc->p);
  if (err)
    why = path;
  else
    err = c ? ph_child_convert(c, &why) : PH_EAGAIN;
  answer(L, t, err, why);
  return c && t->proc->p->saves;
}

void lph_conversion_raised(lua_State *L, lph_task *t, int status) {
  char text[PH_REASON_TEXT];
  lph_failure(L, status);
  ph_bytes *reason = lph_error_reason(t->ctx, L, 0, true);
  ph_reason_show(t->ctx->sys, reason, text);
  ph_bytes_unref(t->ctx->env, reason);
  answer(L, t, PH_ENOTSERIAL, lua_pushfstring(L, "prepare_handover_state has failed: %s", text));
}
