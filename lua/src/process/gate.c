#include "process/gate.h"

enum {
  MAX_DELAY_MS = 5000, /* of a reply: half of the time that hot_swap allows for a start */
  PATIENCE_MS = 1000,  /* for polling */
  SLEEP_ROUND_MS = PATIENCE_MS / 4, /* the most that a round with a timeout counts */
  CALL_ROUND_MS = 1,                /* ... and a call, so that only a busy loop of calls adds up */
  MAX_SEARCHED = 1000               /* held messages, for the call of the start function's callee */
};

/* How far the mailbox of a gated server holds only messages that must wait. */
typedef struct cursor {
  ph_msg *last;     /* NULL: nothing has been looked at */
  uint64_t removed; /* `last` is valid until another message has left the mailbox */
} cursor;

typedef struct lph_insider {
  struct lph_insider *next;
  lph_gate *gate;
  ph_pid pid;
  bool works_for_server; /* it is a gated server, or descends from one */
  bool has_called;       /* a gated server, since its own last timeout */
  /* Of a gated server */
  cursor scanned;
  ph_ref call;     /* an insider's call that it has read */
  ph_timer delay;  /* for the reply to that call */
  bool is_overdue; /* that time has passed */
  bool has_warned;
} insider;

static bool has_pid(const void *item, const void *key) {
  return ((const insider *)item)->pid == *(const ph_pid *)key;
}

static insider *find_insider(const lph_ctx *ctx, ph_pid pid) {
  return ph_index_find(&ctx->insiders, ph_hash64(pid), has_pid, &pid);
}

/* ---- Insiders */

void lph_gate_begin(lph_gate *gate, lph_ctx *ctx, bool is_known_to_poll) {
  PH_ASSERT(ctx->cur->kind == LPH_T_START && !gate->start);
  *gate = (lph_gate){.start = ctx->cur, .sender = ph_ref_new(ctx->sys)};
  gate->patience = PH_MS(PATIENCE_MS);
  gate->is_known_to_poll = is_known_to_poll;
  gate->start->gate = gate;
}

static void release_server(ph_sys *sys, ph_pid pid) {
  ph_proc *p = ph_proc_find(sys, pid);
  if (!p || p->bh != &lph_server_bh) return;
  ((lph_proc *)p->data)->is_gated = false;
  if (p->mailbox.head) ph_ready(p);
}

void lph_gate_end(lph_gate *gate) {
  if (!gate->start) return;
  lph_ctx *ctx = gate->start->ctx;
  for (insider *x; (x = gate->insiders); ph_free(ctx->env, x)) {
    gate->insiders = x->next;
    ph_timer_stop(&ctx->sys->timers, &x->delay);
    ph_index_remove(&ctx->insiders, ph_hash64(x->pid), x);
    release_server(ctx->sys, x->pid);
  }
  gate->start->gate = NULL;
  gate->start = NULL;
}

static void on_delay(ph_timer *t) {
  insider *server = PH_CONTAINER(t, insider, delay);
  ph_proc *p = ph_proc_find(server->gate->start->ctx->sys, server->pid);
  server->is_overdue = true;
  if (p) ph_ready(p);
}

int lph_gate_add(lph_ctx *ctx, ph_proc *p) {
  const lph_task *maker = ctx->cur;
  const insider *helper = maker->gate ? NULL : find_insider(ctx, maker->self);
  lph_gate *gate = helper ? helper->gate : maker->gate;
  if (!gate || find_insider(ctx, p->pid)) return 0;
  insider *x = ph_index_new(&ctx->insiders, ph_hash64(p->pid), sizeof *x);
  if (!x) return PH_ENOMEM;
  *x = (insider){.next = gate->insiders, .gate = gate, .pid = p->pid};
  ph_timer_init(&x->delay, on_delay);
  gate->insiders = x;
  bool is_gated = maker->gate && p->bh == &lph_server_bh;
  x->works_for_server = is_gated || (helper && helper->works_for_server);
  if (!is_gated) return 0;
  ((lph_proc *)p->data)->is_gated = true;
  gate->round_at = ph_now(ctx->env);
  gate->has_server = true;
  return 0;
}

static void wake_servers(const lph_gate *gate) {
  for (const insider *x = gate->insiders; x; x = x->next) {
    ph_proc *p = ph_proc_find(gate->start->ctx->sys, x->pid);
    if (p && p->bh == &lph_server_bh && p->mailbox.head) ph_ready(p);
  }
}

/* ---- Polling */

static void count_round(lph_gate *gate, uint64_t most) {
  uint64_t now = ph_now(gate->start->ctx->env);
  uint64_t counted = now - gate->round_at < most ? now - gate->round_at : most;
  gate->round_at = now;
  gate->patience -= counted < gate->patience ? counted : gate->patience;
}

/* A server's own helpers may run loops for ever, for which the start does not wait. It does wait
 * for an `init`, whose loop counts if it calls a gated server. */
static bool is_polling(const insider *helper, const lph_task *t) {
  if (!helper->works_for_server) return true;
  bool is_in_init = t->proc && t->proc->module && t->proc->phase == LPH_G_INIT;
  return is_in_init && helper->has_called;
}

void lph_gate_on_timeout(const lph_task *t) {
  insider *helper = t->gate ? NULL : find_insider(t->ctx, t->self);
  lph_gate *gate = helper ? helper->gate : t->gate;
  if (!gate || !gate->has_server) return;
  if (helper && !is_polling(helper, t)) return;
  if (helper) helper->has_called = false;
  gate->has_timed_out = true;
  count_round(gate, PH_MS(SLEEP_ROUND_MS));
  if (gate->is_known_to_poll) gate->patience = 0;
  if (!gate->patience) wake_servers(gate);
}

static void count_call(lph_gate *gate, ph_pid from) {
  insider *caller = find_insider(gate->start->ctx, from);
  if (caller) caller->has_called = true;
  if (!caller || !caller->works_for_server) count_round(gate, PH_MS(CALL_ROUND_MS));
}

/* A function that is known to poll may have only one round, so the gate opens as that begins. */
void lph_gate_on_wait(lph_gate *gate) {
  const ph_waiter *wait = &gate->start->w;
  bool is_call = wait->obj.target_pid != 0;
  bool begins_round = gate->has_server && !is_call && ph_timer_armed(&wait->timer);
  if (begins_round && gate->is_known_to_poll) gate->patience = 0;
  if (is_call || !gate->patience) wake_servers(gate);
}

bool lph_gate_has_starved_poll(const lph_gate *gate) {
  return gate->has_held_mail && gate->has_timed_out && gate->patience > 0;
}

/* ---- Messages */

/* True if the call comes from a hook or another start function of the hub. */
static bool is_call_of_other_task(const lph_gate *gate, const ph_msg *m) {
  const ph_waiter *w = ph_waiter_find(gate->start->ctx->sys, m->ref);
  if (!w || w == &gate->start->w || w->done != gate->start->w.done) return false;
  return ((const lph_task *)w)->kind != LPH_T_FOREIGN; /* a coroutine may be the function's own */
}

static bool is_from_insider(const lph_gate *gate, const ph_msg *m) {
  if (m->from == gate->sender) return true;
  if (m->from != gate->start->self) {
    const insider *sender = find_insider(gate->start->ctx, m->from);
    return sender && sender->gate == gate;
  }
  bool is_request = m->cls == PH_C_CALL || m->cls == PH_C_STOP;
  return is_request ? !is_call_of_other_task(gate, m) : m->cls == PH_C_EXIT;
}

static void move_to_front(ph_proc *p, ph_msg *previous) {
  p->taken++;
  ph_unrecv(p, ph_recv_at(p, previous));
}

/* Half of the caller's timeout may pass before the server reads other messages to answer it. */
static void watch_call(ph_sys *sys, insider *server, ph_ref call) {
  const ph_waiter *caller = ph_waiter_find(sys, call);
  if (!caller || ph_waiter_find(sys, server->call)) return; /* an earlier one is unanswered */
  uint64_t now = ph_now(sys->env);
  uint64_t delay = PH_MS(MAX_DELAY_MS);
  if (ph_timer_armed(&caller->timer)) {
    uint64_t timeout = ph_timer_due(&sys->timers, &caller->timer);
    uint64_t left = timeout > now ? timeout - now : 0;
    if (left / 2 < delay) delay = left / 2;
  }
  server->call = call;
  server->is_overdue = ph_timer_start(&sys->timers, &server->delay, now + delay) != 0;
}

static bool admit_from_insider(insider *server, ph_proc *p) {
  cursor *at = &server->scanned;
  uint64_t removed = p->received - p->mailbox.count;
  if (at->removed != removed) *at = (cursor){.removed = removed};
  for (ph_msg *m; (m = ph_unread(p, at->last)); at->last = m) {
    if (!is_from_insider(server->gate, m)) continue;
    if (m->cls == PH_C_CALL) {
      watch_call(p->sys, server, m->ref);
      count_call(server->gate, m->from);
    }
    move_to_front(p, at->last);
    at->last = NULL;
    return true;
  }
  return false;
}

/* Admits the message that follows `previous`, or the first one. */
static void admit_from_outside(insider *server, ph_proc *p, ph_msg *previous) {
  char who[PH_PROC_TEXT];
  move_to_front(p, previous);
  server->scanned.last = NULL;
  if (server->has_warned) return;
  server->has_warned = true;
  ph_logf(p->sys->env, PH_LOG_WARN,
          "%s handles a timer or an outside message before it has the child's state, because a "
          "start function waits for it; do that work in init or in a process of its own",
          ph_proc_show(p->sys, p->pid, who));
}

/* Timers and publications come last, because the state may bring them a second time. */
static void admit_any(insider *server, ph_proc *p) {
  ph_msg *previous = NULL;
  ph_msg *m = p->mailbox.head;
  for (; m && (m->cls == PH_C_TIMER || m->form == PH_F_SHARED); m = m->next) previous = m;
  admit_from_outside(server, p, m ? previous : NULL);
}

/* The process that the start function calls cannot reply while its own call waits here. */
static bool admit_from_callee(insider *server, ph_proc *p) {
  const ph_waiter *start = &server->gate->start->w;
  if (start->state != PH_W_WAITING || !start->obj.target_pid) return false;
  ph_msg *previous = NULL;
  ph_msg *m = p->mailbox.head;
  for (int n = 0; m && n < MAX_SEARCHED; n++, previous = m, m = m->next) {
    if (m->cls != PH_C_CALL || m->from != start->obj.target_pid) continue;
    admit_from_outside(server, p, previous);
    return true;
  }
  return false;
}

bool lph_gate_admit(lph_proc *lp) {
  ph_proc *p = lp->p;
  insider *server = find_insider(lph_proc_ctx(lp), p->pid);
  PH_ASSERT(server && p->mailbox.head);
  if (admit_from_insider(server, p) || admit_from_callee(server, p)) return true;
  bool owes_reply = server->is_overdue && ph_waiter_find(p->sys, server->call);
  bool is_awaited = owes_reply || !server->gate->patience;
  if (is_awaited)
    admit_any(server, p);
  else
    server->gate->has_held_mail = true;
  return is_awaited;
}
