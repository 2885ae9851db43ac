#include "proc/pacer.h"

#include "base/backoff.h"
#include "base/invariant.h"

enum {
  WINDOW = 32,
  DOUBLING_MS = 10000, /* of an uninterrupted backlog */
  MOST_DOUBLINGS = 4,
  MOST_WINDOW = WINDOW << MOST_DOUBLINGS,
  WORK_MS = 200,     /* for which a process keeps its place while it computes or commits */
  WAIT_MS = 20,      /* the same while it waits for others, which may be working for it */
  STORAGE_MS = 1000, /* the same while it commits, and no later process has finished either */
  SHORT_QUEUE = 2 * PH_PACER_BATCH
};

typedef struct entry {
  ph_pid pid;
  ph_ref waiter;
} entry;

typedef struct place {
  ph_pid pid;
  uint64_t since; /* ns */
} place;

typedef struct ph_pacer {
  ph_sys *sys;
  ph_buf queue;           /* of entries */
  ph_timer timer;         /* armed while the queue has any */
  uint64_t backlog_since; /* when the queue was last empty, ns */
  uint64_t admitted;      /* from the queue */
  uint64_t last_done;     /* the latest `since` of a process that has finished */
  uint64_t credits;       /* ever added */
  size_t count;
  place places[MOST_WINDOW];
} ph_pacer;

static size_t queue_length(const ph_pacer *x) {
  return ph_buf_size(&x->queue) / sizeof(entry);
}

/* ---- The window */

static size_t window_of(const ph_pacer *x, uint64_t now) {
  uint64_t doublings = queue_length(x) ? (now - x->backlog_since) / PH_MS(DOUBLING_MS) : 0;
  return (size_t)ph_backoff(WINDOW, doublings, MOST_WINDOW);
}

/* For how long the process keeps its place, in ms; 0: it has finished. If all commits are slow,
 * more timers would only delay the commits of calls. */
static uint64_t patience_for(const ph_pacer *x, const ph_proc *p, uint64_t since) {
  if (!p) return 0;
  if (p->queued || p->running) return WORK_MS;
  if (!p->parent || !p->parent->progress) return 0;
  ph_progress progress = p->parent->progress(p);
  if (progress == PH_PROGRESS_COMMITS) return since < x->last_done ? WORK_MS : STORAGE_MS;
  return progress == PH_PROGRESS_WAITS ? WAIT_MS : 0;
}

/* Returns how many of the processes that stay in the window wait for the CPU. */
static size_t free_places(ph_pacer *x, uint64_t now) {
  size_t kept = 0, runnable = 0;
  for (size_t i = 0; i < x->count; i++) {
    const ph_proc *p = ph_proc_find(x->sys, x->places[i].pid);
    uint64_t since = x->places[i].since, patience = patience_for(x, p, since);
    if (!patience && since > x->last_done) x->last_done = since;
    if (!patience || now - since >= PH_MS(patience)) continue;
    runnable += p->queued;
    x->places[kept++] = x->places[i];
  }
  x->count = kept;
  return runnable;
}

/* On a busy node, timers get a third of the run queue, so that calls cannot starve them. */
static size_t make_room(ph_pacer *x, uint64_t now) {
  size_t runnable = free_places(x, now), window = window_of(x, now);
  size_t most_runnable = PH_PACER_BATCH + x->sys->ready.count / 3;
  if (runnable >= most_runnable || x->count >= window) return 0;
  size_t for_cpu = most_runnable - runnable, in_window = window - x->count;
  return for_cpu < in_window ? for_cpu : in_window;
}

static void take_place(ph_pacer *x, ph_pid pid, uint64_t now) {
  for (size_t i = 0; i < x->count; i++)
    if (x->places[i].pid == pid) return;
  PH_ASSERT(x->count < MOST_WINDOW);
  x->places[x->count++] = (place){pid, now};
}

/* ---- The queue */

static ph_pid resume_next(ph_pacer *x) {
  entry e;
  memcpy(&e, ph_buf_at(&x->queue), sizeof e);
  ph_buf_consume(&x->queue, sizeof e);
  x->admitted++;
  if (e.waiter) {
    ph_waiter *w = ph_waiter_find(x->sys, e.waiter);
    if (w) ph_wake(w, 0, NULL);
  } else {
    ph_proc *p = ph_proc_find(x->sys, e.pid);
    if (p) p->paced = false;
    if (p && p->mailbox.count) ph_ready(p);
  }
  return e.pid;
}

static void admit(ph_timer *t) {
  ph_pacer *x = PH_CONTAINER(t, ph_pacer, timer);
  uint64_t now = ph_now(x->sys->env);
  size_t room = make_room(x, now);
  for (size_t i = 0; i < room && queue_length(x); i++) take_place(x, resume_next(x), now);
  uint64_t next = room ? now : now + PH_MS(PH_PACER_POLL_MS);
  if (queue_length(x) && ph_timer_start(&x->sys->timers, t, next) == 0) return;
  while (queue_length(x)) (void)resume_next(x);
  ph_buf_reset(&x->queue);
}

/* NULL: no memory */
static ph_pacer *pacer_of(ph_sys *s) {
  if (s->pacer) return s->pacer;
  ph_pacer *x = ph_zalloc(s->env, sizeof *x);
  if (!x) return NULL;
  x->sys = s;
  ph_buf_init(&x->queue, s->env);
  ph_timer_init(&x->timer, admit);
  return s->pacer = x;
}

bool ph_pacer_enter(ph_proc *p, ph_ref waiter) {
  if (p->paced && !waiter) return false;
  ph_pacer *x = pacer_of(p->sys);
  if (!x) return true;
  if (!queue_length(x)) {
    uint64_t now = ph_now(p->sys->env);
    /* A waiter is running already, so its work would escape the limit on the run queue. */
    if (!waiter && make_room(x, now)) {
      take_place(x, p->pid, now);
      return true;
    }
    if (ph_timer_start(&p->sys->timers, &x->timer, now)) return true;
    x->backlog_since = now;
  }
  if (ph_buf_append(&x->queue, &(entry){p->pid, waiter}, sizeof(entry))) return true;
  if (!waiter) p->paced = true;
  return false;
}

bool ph_pacer_take_batch(const ph_sys *s, uint64_t *mark) {
  const ph_pacer *x = s->pacer;
  if (!x) return true;
  if (queue_length(x) >= SHORT_QUEUE && x->admitted - *mark < SHORT_QUEUE) return false;
  *mark = x->admitted;
  return true;
}

void ph_pacer_add_credit(ph_sys *s) {
  ph_pacer *x = pacer_of(s);
  if (x) x->credits++;
}

size_t ph_pacer_take_credits(const ph_sys *s, uint64_t *mark) {
  if (!s->pacer) return 0;
  uint64_t credits = s->pacer->credits - *mark;
  *mark = s->pacer->credits;
  return credits < MOST_WINDOW ? (size_t)credits : MOST_WINDOW;
}

void ph__pacer_free(ph_sys *s) {
  if (!s->pacer) return;
  ph_timer_stop(&s->timers, &s->pacer->timer);
  ph_buf_deinit(&s->pacer->queue);
  ph_free(s->env, s->pacer);
  s->pacer = NULL;
}
