/* Processes that wait for each other's replies in a circle. None of them can answer, so each waits
 * until its time is over. It then hears who they are; where no call has a time limit, the log says
 * so as the circle closes. A process that awaits a future.async waits for its worker.
 *
 * A process of another node does not tell for whom it waits. But if it waits for this one, its call
 * is here: unread, or being handled. */
#include <stdio.h>
#include <string.h>

#include "process/async.h"

enum {
  MOST = 8,     /* calls in a circle that is found */
  LONGEST = 32, /* processes in it, with the workers of future.async */
  STEPS = 1000, /* processes that are looked at */
  UNREAD = 1000 /* messages that are looked at */
};

typedef struct search {
  const lph_task *start;
  bool for_ever; /* no wait of the others has a time limit */
  int steps, calls, length;
  ph_pid path[LONGEST]; /* begins with the process of `start` */
} search;

/* The task of this process of this node, if the process waits as a whole for a call or for workers.
 * A call whose time was over in the same moment has yet to go on, and counts. */
static const lph_task *blocked(ph_sys *s, ph_pid pid) {
  const ph_proc *p = ph_proc_find(s, pid);
  const lph_task *t = p && lph_is_lua(p) ? ((const lph_proc *)p->data)->task : NULL;
  if (!t) return NULL;
  bool waits = t->state == LPH_WAITING || (t->state == LPH_WOKEN && t->err == PH_ETIMEOUT);
  return waits && (t->w.obj.target_pid || lph_async_awaited(t).count) ? t : NULL;
}

static bool is_call_of(ph_sys *s, const ph_msg *m, ph_pid from) {
  return m->cls == PH_C_CALL && m->from == from && ph_is_awaited(s, m->ref);
}

/* Does that process of another node wait for the one of t? */
static bool waits_for(const lph_task *t, ph_pid other) {
  ph_sys *s = t->ctx->sys;
  const ph_proc *p = ph_proc_find(s, t->self);
  if (!p) return false;
  if (lph_async_client(p) == other) return true;
  if (t->request && is_call_of(s, t->request, other)) return true;
  const ph_msg *m = p->mailbox.head;
  for (int n = 0; m && n < UNREAD; n++, m = m->next)
    if (is_call_of(s, m, other)) return true;
  return false;
}

/* The same, also through the processes that await the one of t. These are added to the path. */
static bool is_awaited_by(search *x, const lph_task *t, ph_pid other, int room) {
  if (waits_for(t, other)) return true;
  const lph_task *awaiter = room > 0 ? lph_async_awaiter(t->ctx->sys, t->self) : NULL;
  if (!awaiter || !is_awaited_by(x, awaiter, other, room - 1)) return false;
  x->path[x->length++] = awaiter->self;
  return true;
}

static bool leads_back(search *x, ph_pid pid);

static int count_living(ph_sys *s, lph_awaited awaited) {
  int count = 0;
  for (uint32_t i = 0; i < awaited.count && count < 2; i++)
    count += ph_proc_find(s, awaited.workers[i]) != NULL;
  return count;
}

/* True if the wait of t depends on the process at which the search has begun. */
static bool follow(search *x, const lph_task *t) {
  if (t->w.obj.target_pid) {
    bool is_found = ++x->calls <= MOST && leads_back(x, t->w.obj.target_pid);
    x->calls--;
    return is_found;
  }
  lph_awaited awaited = lph_async_awaited(t);
  if (awaited.is_any && count_living(t->ctx->sys, awaited) > 1) return false;
  for (uint32_t i = 0; i < awaited.count && x->steps < STEPS; i++)
    if (leads_back(x, awaited.workers[i])) return true;
  return false;
}

static bool leads_back(search *x, ph_pid pid) {
  if (pid == x->start->self) return true;
  if (x->length == LONGEST || ++x->steps > STEPS) return false;
  x->path[x->length++] = pid;
  bool is_found;
  if (ph_id_node(pid) != PH_SELF) {
    bool has_room = x->calls < MOST; /* for the call of that process */
    is_found = !x->for_ever && has_room && is_awaited_by(x, x->start, pid, LONGEST - x->length);
  } else {
    const lph_task *t = blocked(x->start->ctx->sys, pid);
    is_found = t && !(x->for_ever && ph_timer_armed(&t->w.timer)) && follow(x, t);
  }
  if (!is_found) x->length--;
  return is_found;
}

static bool is_awaited_worker(const search *x, int i) {
  const lph_task *awaiter = lph_async_awaiter(x->start->ctx->sys, x->path[i]);
  return awaiter && awaiter->self == x->path[(i + x->length - 1) % x->length];
}

/* Each worker is named by the process that awaits it, unless the circle has only workers. */
static void drop_workers(search *x) {
  ph_pid kept[LONGEST];
  int first = x->length, count = 0;
  while (first > 0 && is_awaited_worker(x, first % x->length)) first--;
  if (first == 0) return;
  for (int k = 0; k < x->length; k++) {
    int i = (first + k) % x->length;
    if (!is_awaited_worker(x, i)) kept[count++] = x->path[i];
  }
  memcpy(x->path, kept, (size_t)count * sizeof *kept);
  x->length = count;
}

static void drop(search *x, ph_pid pid) {
  int count = 0;
  for (int i = 0; i < x->length; i++)
    if (x->path[i] != pid) x->path[count++] = x->path[i];
  x->length = count;
}

static void begin(search *x, const lph_task *t, bool for_ever) {
  x->start = t;
  x->for_ever = for_ever;
  x->steps = x->calls = 0;
  x->path[0] = t->self;
  x->length = 1;
}

bool lph_is_in_circle(const lph_task *t) {
  search x;
  begin(&x, t, false);
  return t == blocked(t->ctx->sys, t->self) && follow(&x, t);
}

/* True if the wait of t closes a circle, whose processes are then the path of x.
 * worker: for which t has waited until now, or 0 for its current wait. */
static bool find(search *x, const lph_task *t, ph_pid worker, bool for_ever) {
  if (!lph_waits_itself(t) || worker == t->self) return false;
  begin(x, t, for_ever);
  if (!(worker ? leads_back(x, worker) : follow(x, t))) return false;
  drop_workers(x);
  drop(x, worker);
  return true;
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

enum { TEXT_SIZE = sizeof explains + MOST * PH_PROC_TEXT };

static bool explain(const lph_task *t, ph_pid worker, char text[TEXT_SIZE]) {
  search x;
  if (!find(&x, t, worker, false)) return false;
  memcpy(text, explains, sizeof explains);
  describe(t->ctx, x.path, x.length, text + sizeof explains - 1, TEXT_SIZE - sizeof explains + 1);
  return true;
}

bool lph_circle_error(lua_State *L, const lph_task *t) {
  char text[TEXT_SIZE];
  if (!explain(t, 0, text)) return false;
  lua_pushnil(L);
  lph_push_error_code(L, "circular_call", text);
  return true;
}

bool lph_circle_push_text(lua_State *L, const lph_task *t, ph_pid worker) {
  char text[TEXT_SIZE];
  if (!explain(t, worker, text)) return false;
  lua_pushstring(L, text);
  return true;
}

void lph_circle_log(const lph_task *t) {
  search x;
  char text[700];
  if (!find(&x, t, 0, true)) return;
  describe(t->ctx, x.path, x.length, text, sizeof text);
  ph_logf(t->ctx->env, PH_LOG_WARN, "without a time limit %s%s", explains, text);
}
