/* Processes that wait for each other's replies in a circle. None of them can answer, so each waits
 * until its time is over. It then hears who they are; where no call has a time limit, the log says
 * so as the circle closes.
 *
 * A process of another node does not tell for whom it waits. But if it waits for this one, its call
 * is here: unread, or being handled. */
#include <stdio.h>
#include <string.h>

#include "process/lsched.h"

enum {
  MOST = 8,     /* processes in a circle that is found */
  UNREAD = 1000 /* messages that are looked at */
};

/* The call that this process of this node waits for as a whole; NULL: it does not. One whose time
 * was over in the same moment has yet to go on, and counts. */
static const lph_task *calling(ph_sys *s, ph_pid pid) {
  const ph_proc *p = ph_proc_find(s, pid);
  const lph_task *t = p && lph_is_lua(p) ? ((const lph_proc *)p->data)->task : NULL;
  if (!t) return NULL;
  bool waits = t->state == LPH_WAITING || (t->state == LPH_WOKEN && t->err == PH_ETIMEOUT);
  return waits && t->w.obj.target_pid ? t : NULL;
}

static bool is_call_of(ph_sys *s, const ph_msg *m, ph_pid from) {
  return m->cls == PH_C_CALL && m->from == from && ph_is_awaited(s, m->ref);
}

/* Does that process of another node wait for the one of t? */
static bool waits_for(const lph_task *t, ph_pid other) {
  ph_sys *s = t->ctx->sys;
  const ph_proc *p = ph_proc_find(s, t->self);
  if (!p || ph_id_node(other) == PH_SELF) return false;
  if (t->request && is_call_of(s, t->request, other)) return true;
  const ph_msg *m = p->mailbox.head;
  for (int n = 0; m && n < UNREAD; n++, m = m->next)
    if (is_call_of(s, m, other)) return true;
  return false;
}

/* The processes of the circle that the call of t closes, its own first; 0: there is none.
 * for_ever: no call of the others has a time limit. */
static int find(const lph_task *t, bool for_ever, ph_pid out[MOST]) {
  const lph_task *at = t;
  int n = 0;
  if (!t->w.obj.target_pid || !lph_waits_itself(t)) return 0;
  for (out[n++] = t->self; at->w.obj.target_pid != t->self; n++) {
    if (n == MOST) return 0;
    ph_pid next = out[n] = at->w.obj.target_pid;
    at = calling(t->ctx->sys, next);
    if (!at) return !for_ever && waits_for(t, next) ? n + 1 : 0;
    if (for_ever && ph_timer_armed(&at->w.timer)) return 0;
  }
  return n;
}

static void describe(lph_ctx *ctx, const ph_pid *pids, int n, char *out, size_t size) {
  char who[PH_PROC_TEXT];
  size_t len = 0;
  for (int i = 0; i < n && len < size; i++) {
    int more = snprintf(out + len, size - len, "%s%s", i ? ", " : "",
                        ph_proc_show(ctx->sys, pids[i], who));
    if (more > 0) len += (size_t)more;
  }
}

static const char explains[] = "these processes wait for each other's replies: ";

bool lph_circle_error(lua_State *L, const lph_task *t) {
  ph_pid pids[MOST];
  char text[sizeof explains + MOST * PH_PROC_TEXT];
  int n = find(t, false, pids);
  if (!n) return false;
  memcpy(text, explains, sizeof explains);
  describe(t->ctx, pids, n, text + sizeof explains - 1, sizeof text - sizeof explains + 1);
  lua_pushnil(L);
  lph_push_error_code(L, "circular_call", text);
  return true;
}

void lph_circle_log(const lph_task *t) {
  ph_pid pids[MOST];
  char text[700];
  int n = find(t, true, pids);
  if (!n) return;
  describe(t->ctx, pids, n, text, sizeof text);
  ph_logf(t->ctx->env, PH_LOG_WARN, "without a time limit %s%s", explains, text);
}
