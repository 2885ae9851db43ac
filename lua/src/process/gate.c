#include "process/gate.h"

#include <stdio.h>

enum {
  MAX_DELAY_MS = 5000, /* of a timer: half of the time that hot_swap allows for a start */
  MOST_SLEEPS = 3,     /* a start function with more of them is taken to be in a loop, */
  MOST_WAITS = 1000    /* and so is one with more waits of any kind */
};

/* How far the mailbox of a gated server holds only messages that must wait. */
typedef struct cursor {
  ph_msg *last;     /* NULL: nothing has been looked at */
  uint64_t removed; /* `last` is valid until another message has left the mailbox */
  bool timers;      /* ... and while timers pass, or wait, as they did then */
} cursor;

typedef struct lph_insider {
  struct lph_insider *next;
  lph_gate *gate;
  ph_pid pid;
  /* Of a gated server */
  cursor scanned;
  ph_ref call;     /* an insider's call that it has read */
  ph_timer delay;  /* for the reply to that call */
  bool is_overdue; /* that time has passed */
} insider;

static bool has_pid(const void *item, const void *key) {
  return ((const insider *)item)->pid == *(const ph_pid *)key;
}

static insider *find_insider(const lph_ctx *ctx, ph_pid pid) {
  return ph_index_find(&ctx->insiders, ph_hash64(pid), has_pid, &pid);
}

/* ---- Insiders */

static void on_patience(ph_timer *t);

void lph_gate_begin(lph_gate *gate, lph_ctx *ctx, lph_gate_timers timers) {
  PH_ASSERT(ctx->cur->kind == LPH_T_START && !gate->start);
  *gate = (lph_gate){.start = ctx->cur, .sender = ph_ref_new(ctx->sys), .timers = timers};
  gate->warns_of_timer = timers != LPH_TIMERS_PASS;
  ph_timer_init(&gate->patience, on_patience);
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
  ph_timer_stop(&ctx->sys->timers, &gate->patience);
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
  if (!maker->gate || p->bh != &lph_server_bh) return 0;
  ((lph_proc *)p->data)->is_gated = true;
  gate->has_server = true;
  return 0;
}

static void wake_servers(const lph_gate *gate) {
  for (const insider *x = gate->insiders; x; x = x->next) {
    ph_proc *p = ph_proc_find(gate->start->ctx->sys, x->pid);
    if (p && p->bh == &lph_server_bh && p->mailbox.head) ph_ready(p);
  }
}

/* ---- Starts that seem to wait for a held message */

static const char *name_class(const ph_msg *m) {
  if (m->form == PH_F_SHARED) return "a publication";
  if (m->cls == PH_C_CALL) return "a call";
  if (m->cls == PH_C_CAST) return "a cast";
  return m->cls == PH_C_DOWN ? "a monitor's DOWN" : "a message";
}

/* The servers may have ended by the time that the message is named. */
static void note_held(lph_gate *gate, const ph_proc *p, const ph_msg *m) {
  bool is_first = !gate->held && !gate->has_held_timer;
  if (is_first)
    (void)ph_timer_start(&p->sys->timers, &gate->patience, ph_due(p->sys->env, MAX_DELAY_MS));
  gate->has_held_timer |= m->cls == PH_C_TIMER;
  if (gate->held || m->cls == PH_C_TIMER) return;
  gate->held = name_class(m);
  gate->held_from = ph_is_pid(m->from) && ph_id_serial(m->from) ? m->from : 0;
  gate->held_by = p->pid;
}

void lph_gate_explain(lph_gate *gate, const char *outcome) {
  char server[PH_PROC_TEXT], sender[PH_PROC_TEXT];
  if (!gate->held || gate->has_explained) return;
  ph_sys *sys = gate->start->ctx->sys;
  gate->has_explained = true;
  ph_logf(sys->env, PH_LOG_WARN,
          "a start function %s while its server %s holds %s from %s; a server handles nothing "
          "from outside until the function has returned, so wait for that in init or in a process "
          "of its own",
          outcome, ph_proc_show(sys, gate->held_by, server), gate->held,
          gate->held_from ? ph_proc_show(sys, gate->held_from, sender) : "outside");
}

static void pass_timers(lph_gate *gate) {
  gate->timers = LPH_TIMERS_PASS;
  wake_servers(gate);
}

/* A few slow steps end by themselves. A loop, or a wait without a timeout, may never end. */
static void check_progress(lph_gate *gate) {
  const ph_waiter *wait = &gate->start->w;
  bool is_endless = wait->state == PH_W_WAITING && !ph_timer_armed(&wait->timer);
  bool is_loop = gate->sleeps > MOST_SLEEPS || gate->waits > MOST_WAITS;
  if (!is_endless && !is_loop) return;
  if (gate->timers != LPH_TIMERS_PASS) pass_timers(gate);
  lph_gate_explain(gate, "keeps waiting");
}

static void on_patience(ph_timer *t) {
  lph_gate *gate = PH_CONTAINER(t, lph_gate, patience);
  gate->is_late = true;
  check_progress(gate);
}

void lph_gate_on_wait(lph_gate *gate) {
  const ph_waiter *wait = &gate->start->w;
  if (!gate->has_server) return;
  bool is_sleep = !wait->obj.target_pid && ph_timer_armed(&wait->timer);
  gate->waits++;
  gate->sleeps += is_sleep;
  if (is_sleep && gate->timers == LPH_TIMERS_NEEDED) pass_timers(gate);
  if (gate->is_late) check_progress(gate);
}

bool lph_gate_may_have_lacked_timer(const lph_gate *gate) {
  return gate->has_held_timer && gate->sleeps > 0 && gate->timers == LPH_TIMERS_WAIT;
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

/* Half of the caller's timeout may pass before the server handles timers to answer it. */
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

static bool passes_timers(const insider *server, ph_sys *sys) {
  bool owes_reply = server->is_overdue && ph_waiter_find(sys, server->call);
  return owes_reply || server->gate->timers == LPH_TIMERS_PASS;
}

/* That the start needs the timer is a guess: a function that retries a connection looks alike. */
static void warn_of_timer(lph_gate *gate, const ph_proc *p) {
  char server[PH_PROC_TEXT];
  if (!gate->warns_of_timer) return;
  gate->warns_of_timer = false;
  ph_logf(p->sys->env, PH_LOG_WARN,
          "%s handles a timer before it has the child's state, because its start function seems to "
          "wait for it; use process.send_after for such a timer, or let the function wait in init",
          ph_proc_show(p->sys, p->pid, server));
}

bool lph_gate_admit(lph_proc *lp) {
  ph_proc *p = lp->p;
  insider *server = find_insider(lph_proc_ctx(lp), p->pid);
  PH_ASSERT(server && p->mailbox.head);
  cursor *at = &server->scanned;
  uint64_t removed = p->received - p->mailbox.count;
  bool timers = passes_timers(server, p->sys);
  if (at->removed != removed || at->timers != timers)
    *at = (cursor){.removed = removed, .timers = timers};
  for (ph_msg *m; (m = ph_unread(p, at->last)); at->last = m) {
    bool passes = m->cls == PH_C_TIMER ? timers : is_from_insider(server->gate, m);
    if (!passes) {
      note_held(server->gate, p, m);
      continue;
    }
    if (m->cls == PH_C_TIMER) warn_of_timer(server->gate, p);
    if (m->cls == PH_C_CALL) watch_call(p->sys, server, m->ref);
    move_to_front(p, at->last);
    at->last = NULL;
    return true;
  }
  return false;
}
