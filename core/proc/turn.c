/* The run queues, and the order in which timers, waiters and processes take turns.
 *
 * A call takes three turns: the caller's, the server's, and the caller's again. In a single queue
 * each of them would wait for a turn of every process that computes. So long work is followed by a
 * period in which short work has priority:
 *
 * - A process that wants to go on after a long turn waits in a second queue, `preempted`. That
 *   queue is served when nobody else waits, and otherwise gets up to half of the time. A process
 *   that yields never waits there, so that the order of cooperating processes does not depend on
 *   the clock.
 * - After long work of timers, waiters or events, processes get several rounds instead of one, for
 *   at most as long as that work took. */
#include "proc/proc_int.h"

enum {
  TIMERS_A_RUN = 512,
  LONG_NS = 200000,   /* from this duration on, work counts as long */
  SHARE_NS = 5000000, /* neither queue gets further ahead of the other than this */
  ROUNDS = 16         /* after long work, at most */
};

/* ---- Queues ---- */

void ph__queues_init(ph_sys *s) {
  s->ready.tail = &s->ready.head;
  s->preempted.tail = &s->preempted.head;
}

static void push(ph_runq *q, ph_proc *p) {
  p->queued = 1;
  p->rq_next = NULL;
  *q->tail = p;
  q->tail = &p->rq_next;
  q->count++;
  p->sys->runnable++;
  ph_sys_stir(p->sys);
}

static ph_proc *pop(ph_sys *s, ph_runq *q) {
  ph_proc *p = q->head;
  q->head = p->rq_next;
  if (!q->head) q->tail = &q->head;
  q->count--;
  s->runnable--;
  p->queued = 0;
  return p;
}

static void ready_preempted(ph_sys *s) {
  if (!s->preempted.head) return;
  *s->ready.tail = s->preempted.head;
  s->ready.tail = s->preempted.tail;
  s->ready.count += s->preempted.count;
  s->preempted = (ph_runq){.tail = &s->preempted.head};
}

void ph_yield(ph_sys *s) {
  ready_preempted(s);
  s->yielded = true;
}

/* A process that was killed ends before any process that becomes runnable later has its turn. */
void ph_ready(ph_proc *p) {
  if (!p->queued)
    push(&p->sys->ready, p);
  else if (p->killed)
    ready_preempted(p->sys);
}

ph_proc *ph__rq_pop(ph_sys *s) {
  if (!s->ready.head) ready_preempted(s);
  return pop(s, &s->ready);
}

/* ---- One turn ---- */

/* NULL, or the process when it wants another turn; *ran: it, unless it has ended */
static ph_proc *run_one(ph_sys *s, ph_proc *p, ph_proc **ran) {
  if (!p->bh) { /* it ended while it was queued */
    ph_free(s->env, p);
    return NULL;
  }
  if (p->killed) {
    ph_exit(p, p->killed);
    return NULL;
  }
  s->current = p;
  s->yielded = false;
  p->running = 1;
  ph_run result = p->bh->run(s, p);
  if (s->current != p) return NULL; /* it has ended itself */
  s->current = NULL;
  p->running = 0;
  *ran = p->killed ? NULL : p;
  if (!p->killed) return result == PH_RUN_AGAIN ? p : NULL;
  ph_exit(p, p->killed);
  return NULL;
}

/* The clock is read once a turn: this one's end is the next one's beginning. */
static uint64_t turn_over(ph_sys *s, ph_proc *ran) {
  uint64_t now = ph_now(s->env), took = now - s->began;
  s->began = now;
  s->busy += took;
  if (took > 2 * SHARE_NS) s->overrun += took - 2 * SHARE_NS;
  if (ran) ran->busy += took;
  return took;
}

uint64_t ph_proc_busy(const ph_proc *p) {
  return p->busy + (p->sys->current == p ? ph_now(p->sys->env) - p->sys->began : 0);
}

static uint64_t least(uint64_t a, uint64_t b) {
  return a < b ? a : b;
}

/* A process that yields, or gives way after a short turn, waits for all others: it may have filled
 * the mailbox of a preempted one. */
static void requeue(ph_sys *s, ph_proc *p, uint64_t took) {
  if (p->queued) return;
  if (s->yielded || took < LONG_NS) {
    ready_preempted(s);
    push(&s->ready, p);
    return;
  }
  if (!s->preempted.head) s->preempted_due = s->began + least(took, SHARE_NS);
  push(&s->preempted, p);
}

/* The first process of the queue has its turn. Returns how long that took, or 0 if not `timed`. */
static uint64_t take_turn(ph_sys *s, ph_runq *q, bool timed) {
  ph_proc *ran = NULL, *again = run_one(s, pop(s, q), &ran);
  uint64_t took = timed ? turn_over(s, ran) : 0;
  if (again) requeue(s, again, took);
  return took;
}

/* ---- A run ---- */

static void look_at_guard(ph_sys *s) {
  if (s->began >= s->guard_at) s->guard(s);
}

/* Each process that is ready now has one turn, until `end`; the first one in any case. */
static void run_ready(ph_sys *s, uint64_t end) {
  for (size_t n = s->ready.count; n; n--) {
    look_at_guard(s);
    (void)take_turn(s, &s->ready, end != PH_NEVER);
    if (s->began >= end) return;
  }
}

static bool has_short_work(const ph_sys *s) {
  return s->ready.head || !ph_list_empty(&s->woken);
}

static void run_more_rounds(ph_sys *s, uint64_t end) {
  for (int i = 1; i < ROUNDS && s->began < end && has_short_work(s); i++) {
    if (!ph_list_empty(&s->woken)) {
      (void)ph__run_woken(s);
      s->began = ph_now(s->env);
    }
    run_ready(s, end);
  }
}

static bool do_others_wait(const ph_sys *s) {
  return has_short_work(s) || !ph_list_empty(&s->turns) || ph_sys_next(s) <= s->began;
}

/* At most n turns. `idle`: nothing else has run in this run. Otherwise the caller gets to send what
 * that work has produced before a long turn begins. Each turn puts off the queue's next one by its
 * own length, less the time by which it was overdue. */
static void run_preempted(ph_sys *s, size_t n, bool idle, uint64_t end) {
  for (; n; n--) {
    look_at_guard(s); /* it may kill processes, which empties the queue */
    bool is_due = s->began >= s->preempted_due;
    if (!s->preempted.head || !(is_due || (idle && !do_others_wait(s)))) return;
    uint64_t overdue = is_due ? least(s->began - s->preempted_due, SHARE_NS) : 0;
    uint64_t took = take_turn(s, &s->preempted, end != PH_NEVER);
    s->preempted_due = least(s->began + took - overdue, s->began + SHARE_NS);
    if (s->began >= end) return;
  }
}

/* Timers, woken waiters, and one waiter of ph_wait_turn. Returns false if there was none. */
static bool run_due(ph_sys *s, uint64_t now) {
  if (now >= s->guard_at) s->guard(s); /* start functions wait for timers, too */
  bool has_timers = ph_sys_next(s) <= now;
  if (has_timers) ph_timers_run(&s->timers, now, TIMERS_A_RUN);
  bool has_woken = !ph_list_empty(&s->woken);
  if (has_woken) (void)ph__run_woken(s);
  bool has_turns = !ph_list_empty(&s->turns);
  if (has_turns) ph__run_turn(s);
  return has_timers || has_woken || has_turns;
}

bool ph_sys_run_after(ph_sys *s, uint64_t since, uint64_t now, uint64_t budget_ns) {
  if (!ph_list_empty(&s->lossy)) ph__reset_lossy(s);
  s->began = run_due(s, now) ? ph_now(s->env) : now;
  uint64_t start = s->began; /* what is due uses up none of the processes' time */
  uint64_t end = budget_ns == PH_NEVER ? PH_NEVER : start + budget_ns, other = start - since;
  size_t preempted = s->preempted.count;
  bool is_long = other >= LONG_NS, idle = !is_long && !s->ready.head;
  bool skips_ready = s->preempted_skipped && preempted;
  if (!skips_ready) run_ready(s, end);
  if (!skips_ready && is_long && end != PH_NEVER) run_more_rounds(s, least(end, start + other));
  bool is_over = s->began > start && s->began >= end;
  s->preempted_skipped = is_over && preempted && s->began >= s->preempted_due;
  if (!is_over) run_preempted(s, preempted, idle, end);
  return ph_sys_waits(s) || !ph_list_empty(&s->lossy);
}

bool ph_sys_run(ph_sys *s, uint64_t budget_ns) {
  uint64_t now = ph_now(s->env);
  return ph_sys_run_after(s, now, now, budget_ns);
}
